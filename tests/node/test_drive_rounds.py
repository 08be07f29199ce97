"""A drive is a slow line: whatever happens to drives, rounds end in what a line would have brought.

``P2PMED_DRIVE_SEEDS=FIRST:END`` chooses the long run's seeds.
"""

from __future__ import annotations

import asyncio
import os
import shutil
from contextlib import AsyncExitStack
from pathlib import Path
from random import Random

import pytest

from p2pmed import open_node
from p2pmed.app.backup.backup_file import copy_home, restore_home
from p2pmed.app.drives import early_entries, exchange, notes, signed_file, space
from p2pmed.app.drives.addressees import own_seeds
from p2pmed.app.drives.contents import inspect_file
from p2pmed.app.drives.difference import Want, difference
from p2pmed.bench.load import records, registration
from p2pmed.errors import DiskFull
from p2pmed.functions.columns import answer_lines
from p2pmed.ledger.author_log import copy_log_of, is_side_log
from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.replica.county_sync.anchors import rounds
from p2pmed.replica.transfer.bundle import AuthorLogFrame, BundleReader
from p2pmed.storage.new_file import NewFile
from p2pmed.system.files import temporary_name
from p2pmed.testing import PASSPHRASE, local_network
from tests.harness.drive_contents import shown_by
from tests.node.test_own_part import GTIN, County, enrolled, knows

SMALL = 160_000
"""Bytes of a drive that is too small."""
CLUSTER = 4096


class Drives:
    """Folders as drives; those in ``sizes`` have so many bytes, which files fill by clusters."""

    def __init__(self, folder, monkeypatch):
        self.folder, self.sizes = folder, {}
        monkeypatch.setattr(space, "block_size", lambda at: CLUSTER)
        monkeypatch.setattr(space, "free_disk_bytes", lambda at: self.size(at) - used(at))
        write = NewFile.write

        def write_if_room(file, piece):
            drive, part = file.path.parent, temporary_name(file.path)
            if drive in self.sizes:
                others = used(drive) - clusters(part.stat().st_size)
                if others + clusters(file.size + len(piece)) > self.sizes[drive]:
                    raise DiskFull("no room")
            write(file, piece)

        monkeypatch.setattr(NewFile, "write", write_if_room)

    def size(self, drive):
        return self.sizes.get(drive, 2**40)

    def new(self, size=None):
        (drive := self.folder / str(len(list(self.folder.iterdir())))).mkdir()
        self.sizes |= {drive: size} if size else {}
        return drive

    async def visit(self, drive, *nodes):
        for node in nodes:
            told = await exchange.exchange(node, drive)
            assert used(drive) <= self.size(drive)
        return told


def clusters(size):
    return -(-size // CLUSTER) * CLUSTER


def used(drive):
    return sum(clusters(file.stat().st_size) for file in drive.iterdir())


@pytest.fixture
async def county(monkeypatch):
    monkeypatch.setattr(exchange, "QUIET_S", 0.03)
    monkeypatch.setattr(rounds, "ANCHOR_MS", 5)
    async with local_network() as network, AsyncExitStack() as stack:
        county = County(network, stack, "drive")
        county.office = await county.open("county", "shan")
        county.drives = Drives(county.drive, monkeypatch)
        yield county


async def work(node, count):
    """The last of so many new transactions, once it is final."""
    patient = os.urandom(16)
    receipts = await node.submit_drafts([registration(patient), *records(patient, count - 1)])
    await receipts[-1].final(timeout=30)
    return node.find(receipts[-1].id)


def has_all(node, of):
    logs = (log for log in of.desk.logs.of_author(of.key) if not is_side_log(log.key))
    return all(node.desk.logs.next_seq(log.key) == log.next_seq for log in logs)


def has_all_facts(village, office):
    """Of an office's log a village has all that is about no patient, and nothing else."""
    written = office.desk.logs.entries(office.desk.own_log, 0, 2**20)
    return all(bool(village.find(each.id)) != bool(each.envelope.subject) for each in written)


async def entries_left(drives, drive, node):
    """How many entries a node's visit leaves in its bundle."""
    told = await drives.visit(drive, node)
    return inspect_file(Path(told["file"]), seeds=own_seeds(node)).entries


def authors(told, node):
    """Whose entries the bundle has that ``node`` wrote."""
    frames = BundleReader(node.network, seeds=own_seeds(node)).feed(Path(told["file"]).read_bytes())
    return {
        each.author
        for each in frames
        if isinstance(each, AuthorLogFrame) and each.log_key != COPIES_LOG_KEY
    }


async def refer(county, sender, receiver):
    """Each gets the other's logs from then on."""
    made, place = await enrolled(sender), receiver.desk.scope.own_place
    sent = await sender.referrals.send(made.patient, place, reason="cough")
    await county.drives.visit(county.drives.new(), receiver, sender, county.office, receiver)
    assert receiver.find(sent.receipt.id)
    return made


def mentions(drive, node, readers):
    """Whether anything on the drive names that device or its ledger, also once it is decrypted."""
    shown = (shown_by(file, *readers) for file in drive.iterdir())
    return any(name in raw for raw in shown for name in (node.key, node.ledger))


async def play(county, seed, steps):
    dice, drives, office = Random(seed), county.drives, county.office
    villages = [await county.open("clinic", f"shan/{name}") for name in ("mu", "tam")]
    absent = await county.open("clinic", "shan/lo")
    await work(absent, 5)
    await drives.visit(drives.new(), absent, office)
    await drives.visit(first := drives.new(), office, *villages)
    around, last = [first], {node: await work(node, 3) for node in villages}
    for _ in range(steps):
        drive, node = dice.choice(around[-3:]), dice.choice([*villages, office])
        match dice.choice(["lost", "small", "copied", "torn", "work", "work"]):
            case "lost":
                around.append(drive := drives.new())
            case "small":
                around.append(drive := drives.new(SMALL))
            case "copied":  # the copy turns up late
                around.append(shutil.copytree(drive, drives.new(), dirs_exist_ok=True))
            case "torn" if files := sorted(drive.iterdir()):
                file = dice.choice(files)
                raw = file.read_bytes()
                file.write_bytes(raw[: dice.randrange(len(raw))])
            case _:
                last[node] = await work(node, dice.choice([2, 150]))
        await drives.visit(drive, node, *dice.sample([*villages, office], 1))

    recall, drive = await office.drugs.recall(GTIN, "L1", "mould"), drives.new(SMALL)

    def is_as_by_line(village):
        is_heard = has_all(office, village) and village.is_anchored(last[village])
        return is_heard and village.find(recall.receipt.id) and has_all_facts(village, office)

    for _ in range(40):
        await drives.visit(drive, *villages, office, *villages)
        if all(map(is_as_by_line, villages)):
            break
    assert all(map(is_as_by_line, villages))
    assert not knows(villages[0], villages[1])
    assert not any(mentions(drive, absent, [office, *villages]) for drive in [*around, drive])


async def test_rounds_with_mishaps_end_as_a_line_would(county):
    """Drives are lost, late, copied, too small and half-written."""
    await play(county, 1, steps=10)


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", range(*map(int, os.environ.get("P2PMED_DRIVE_SEEDS", "2:12").split(":")))
)
async def test_many_rounds_with_mishaps(county, seed):
    """The same with other seeds."""
    await play(county, seed, steps=25)


@pytest.mark.parametrize("own_part", [True, False])
async def test_a_village_leaves_only_its_own_news(county, own_part):
    """Also in the first round, after a referral, and after a lost drive."""
    drives, office = county.drives, county.office
    mu, li, wang = villages = [
        await county.open("clinic", f"shan/{name}", own_part=own_part)
        for name in ("mu", "li", "wang")
    ]

    async def go_round(drive, *order):
        for node in order:
            told = await drives.visit(drive, node)
            assert node is office or authors(told, node) <= {node.key}

    await go_round(drive := drives.new(), *villages, office, *villages)
    assert knows(wang, mu) != own_part
    await refer(county, mu, li)
    await go_round(drive, office, *villages, office)
    entry = await work(mu, 20)
    await go_round(drive, *villages)
    assert bool(li.find(entry.id)) != own_part  # it is not about the referred patient
    await go_round(drives.new(), wang, li, mu, office, mu)
    assert mu.is_anchored(entry)


async def test_villages_without_a_county_and_a_carrier_pass_records_on(county):
    """Once the drive has been there and back."""
    drives, office = county.drives, county.office
    mu, li = [await county.open("clinic", f"shan/{name}") for name in ("mu", "li")]
    carrier = await county.open("clinic", "shan/carrier", own_part=False)
    told = await drives.visit(shuttle := drives.new(), mu, li)
    assert [row["more"] for row in told["imported"]] == [True]
    await drives.visit(shuttle, mu, li, carrier)
    assert has_all(li, mu)
    assert has_all(mu, li)
    await drives.visit(drives.new(), carrier, office, carrier, office, carrier)
    assert has_all(office, mu)
    await drives.visit(drives.new(), carrier, mu, carrier, mu)
    assert has_all_facts(mu, office)


async def test_a_village_sends_its_records_before_its_copy_log(county):
    """A log's name is random, and must not decide what a small drive carries. Blocks come last."""
    mu = await county.open("clinic", "shan/mu")
    await county.drives.visit(county.drives.new(), mu, county.office, mu)
    main = (await work(mu, 20)).log_key
    assert mu.desk.logs.next_seq(copy_log_of(main))
    order = [main.to_bytes(), copy_log_of(main).to_bytes(), mu.ledger, county.office.ledger]
    for room, expected in ((4096, order[:1]), (2**20, order)):
        found = await difference(mu, [Want({}, order[::-1])], room, room)
        assert [*found.spans.of] == expected


@pytest.mark.lengthy
@pytest.mark.parametrize(("size", "count"), [(96 * 1024, 2), (192 * 1024, 4)])
async def test_each_round_of_a_tiny_drive_brings_every_village_forward(county, size, count):
    """Nobody fails for want of room, and a good part of the drive carries news."""
    drives, office = county.drives, county.office
    villages = [await county.open("clinic", f"shan/v{number}") for number in range(count)]
    await drives.visit(drives.new(), *villages, office, *villages)
    await refer(county, *villages[:2])
    last = [await work(each, 60) for each in villages]
    drive = drives.new(size)
    for _ in range(20):
        before = [office.desk.logs.next_seq(each.log_key) for each in last]
        await drives.visit(drive, *villages, office)
        for entry, was in zip(last, before, strict=True):
            assert office.desk.logs.next_seq(entry.log_key) > min(was, entry.seq)
        if all(node.is_anchored(entry) for node, entry in zip(villages, last, strict=True)):
            return
    pytest.fail("not anchored")


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("size", "busy", "idle", "absent"),
    [(88 * 1024, 2, 1, 0), (256 * 1024, 1, 0, 3)],
    ids=["tiny", "stale"],
)
async def test_a_backlog_arrives_in_rounds_that_fit_its_size(county, size, busy, idle, absent):
    """B bytes need 2 + 4B/F rounds of a drive with F free bytes, whoever has left old notes."""
    drives, office = county.drives, county.office
    villages = [await county.open("clinic", f"shan/v{n}") for n in range(busy + idle + absent)]
    await drives.visit(large := drives.new(), *villages, office, *villages)
    await drives.visit(drive := drives.new(), *villages, office)
    drives.sizes[drive], present = size, villages[: busy + idle]
    for each in villages[busy + idle :]:  # so their notes seem to lack their own records
        await work(each, 60)
        await drives.visit(large, each, office)
    last = [await work(each, 360 // busy) for each in villages[:busy]]
    files = [(await drives.visit(drives.new(), each))["file"] for each in villages[:busy]]
    backlog = sum(Path(each).stat().st_size for each in files)
    for _ in range(2 + 4 * backlog // size):
        await drives.visit(drive, *present, office)
        if all(has_all(office, each) for each in present):
            return
    pytest.fail(
        f"{[(office.desk.logs.next_seq(e.log_key), e.seq) for e in last]} of {backlog} bytes"
    )


async def test_a_list_after_a_whole_round_gives_the_date_of_the_countys_news(county):
    """It names a patient of another place, whose record is still not checked."""
    drives, office = county.drives, county.office
    mu, li = [await county.open("clinic", f"shan/{name}") for name in ("mu", "li")]
    await drives.visit(drives.new(), mu, li, office, mu, li)
    await enrolled(li)
    made = await refer(county, mu, li)
    for name in ("refer.list", "patient.list"):
        told = await operation_of(li, name)(li, Arguments({}), lambda told: None)
        assert told["as_of"]["time"]
        assert answer_lines(told, lambda answer: []) == []
    assert li.timelines.is_awaited(made.patient)


async def test_one_round_serves_new_villages_and_the_next_carries_only_the_difference(county):
    """Also on a new drive, and also for a village that holds everything."""
    drives, office = county.drives, county.office
    mu = await county.open("clinic", "shan/mu")
    await work(office, 60)
    entry = await work(mu, 60)
    told = await drives.visit(drive := drives.new(), mu, office)
    assert (told["places"], told["fits"]) == (["shan/mu"], True)
    told = await drives.visit(drive, mu)
    assert [(row["whole"], row["more"]) for row in told["imported"]] == [(True, False)]
    assert mu.is_anchored(entry)
    assert has_all_facts(mu, office)

    entry = await work(mu, 5)
    drive = drives.new()
    assert await entries_left(drives, drive, mu) == 5 + 1 + 2  # and a copy log with one take
    assert await entries_left(drives, drive, office) == 0
    await drives.visit(drive, mu)
    assert mu.is_anchored(entry)

    everything = await county.open("clinic", "shan/all", own_part=False)
    await drives.visit(drive := drives.new(), everything, office, everything)
    assert has_all(everything, mu)
    await drives.visit(drive, office, everything)
    assert await entries_left(drives, drive, office) < 10


@pytest.mark.usefixtures("whole_logs")
async def test_a_village_that_never_returns_starves_no_other(county):
    """Its difference alone is too large for the drive, and stays so."""
    drives, office = county.drives, county.office
    gone, mu = [await county.open("clinic", f"shan/{name}") for name in ("gone", "mu")]
    await work(office, 400)
    await drives.visit(drives.new(), mu, office, mu)
    await drives.visit(drive := drives.new(SMALL), gone)
    recall = await office.drugs.recall(GTIN, "L1", "mould")
    assert not (await drives.visit(drive, mu, office))["fits"]
    await drives.visit(drive, mu)
    assert mu.desk.logs.place(recall.receipt.id)


async def test_a_drive_that_begins_at_the_county_brings_recalls_and_says_that_more_is_due(county):
    """The next round brings the rest. A full drive is refused, and loses nothing."""
    drives, office = county.drives, county.office
    mu = await county.open("clinic", "shan/mu")
    recall = await office.drugs.recall(GTIN, "L1", "mould")
    told = await drives.visit(drive := drives.new(), office, mu)
    assert [(row["whole"], row["more"]) for row in told["imported"]] == [(True, True)]
    assert recall.receipt.id in mu.desk.logs.ahead
    await drives.visit(drive, office, mu)
    assert has_all_facts(mu, office)
    drives.sizes[drive] = before = used(drive)
    with pytest.raises(DiskFull):
        await drives.visit(drive, mu)
    assert used(drive) == before


async def test_a_restored_village_gets_back_what_the_county_and_its_last_drive_hold(
    county, tmp_path, monkeypatch
):
    """That drive's entries do not connect, and the home has no room to keep them meanwhile."""
    monkeypatch.setattr(early_entries, "BYTES_MAX", 1)
    drives, office = county.drives, county.office
    mu = await county.open("clinic", "shan/mu")
    await asyncio.to_thread(copy_home, mu.sessions.folder, tmp_path / "backup")
    sent = await work(mu, 5)
    await drives.visit(drive := drives.new(), mu, office, mu)
    unsent = await work(mu, 5)
    await drives.visit(drive, mu)
    await county.stacks["shan/mu"].aclose()
    restore_home(tmp_path / "backup", tmp_path / "new")
    async with open_node(tmp_path / "new", passphrase=PASSPHRASE, network=False) as again:
        await drives.visit(drive, again, office, again)
        assert all(node.find(each.id) for node in (office, again) for each in (sent, unsent))


async def test_two_devices_of_counties_serve_each_other(county):
    """Each has to see the other's files first."""
    drives, office = county.drives, county.office
    other = await county.open("county", "kayah")
    await work(office, 3), await work(other, 3)
    await drives.visit(drives.new(), office, other, office, other, office)
    assert office.desk.logs.of_author(other.key)
    assert other.desk.logs.of_author(office.key)


@pytest.mark.promise("threats.md", "a stolen device, also one")
async def test_a_village_knows_a_revoked_signer_whose_log_it_lacks(county):
    mu, drive = await county.open("clinic", "shan/mu"), county.drives.new()
    hospital = await county.open("hospital", "shan", found=False)
    raw = signed_file.signed(hospital, notes.DOMAIN, notes.own_note(hospital, None))
    assert not signed_file.opened(mu, notes.DOMAIN, raw).is_revoked
    await (await county.office.service("itself").revoke(hospital.key)).receipt.final()
    await county.drives.visit(drive, mu, county.office, mu)
    assert not mu.desk.logs.of_author(hospital.key)
    assert signed_file.opened(mu, notes.DOMAIN, raw).is_revoked


async def test_a_bundle_without_a_note_gets_what_it_lacks(county):
    """As of 0.4.0, whose bundle has all that the village holds."""
    drives, office = county.drives, county.office
    mu, absent = [await county.open("clinic", f"shan/{name}") for name in ("mu", "lo")]
    await drives.visit(drives.new(), mu, office, mu)
    await drives.visit(drives.new(), absent, office)
    entry, made = await work(mu, 3), await enrolled(office)
    file = Path((await drives.visit(drive := drives.new(), mu))["file"])
    await mu.service("bundles").export(file, force=True)
    file.with_suffix(".note").unlink()
    assert await entries_left(drives, drive, office) < 15
    await drives.visit(drive, mu)
    assert mu.is_anchored(entry)
    assert mu.find(made.receipt.id)
    assert not mentions(drive, absent, [office, mu])
