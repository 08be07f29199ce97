"""A drive or a bundle shows its carrier no content, and a village only what a line would."""

from __future__ import annotations

import shutil
from contextlib import contextmanager
from pathlib import Path

import pytest

from p2pmed.app.drives import addressees, exchange, notes, signed_file
from p2pmed.errors import NotFound
from p2pmed.identity.keys import public_key
from p2pmed.replica.transfer import bundle
from p2pmed.replica.transfer.bundle_encryption import FrameEncryption
from p2pmed.wire import cose
from tests.harness.drive_contents import shown_by, shown_on
from tests.node import test_drive_rounds
from tests.node.joining.test_later_county import Freezer, adopted, depot, quick  # noqa: F401
from tests.node.joining.test_later_county import county as adopting_county
from tests.node.test_drive_rounds import work
from tests.node.test_own_part import GTIN, enrolled

county = test_drive_rounds.county


def shows(raw, entry):
    """Whether these bytes have an entry; its signature is in no other."""
    return entry.signature in raw


@contextmanager
def older_program(monkeypatch):
    """A device that visits in this block leaves a note as 0.10.0 does, and tells no version."""
    with monkeypatch.context() as patch:
        patch.setattr(
            notes, "signed_note", lambda node, note: signed_file.signed(node, notes.DOMAIN, note)
        )
        patch.setattr("p2pmed.app.health.reports.running_version", lambda: "0.10.0")
        yield


def test_each_party_opens_only_its_frames():
    seeds = [bytes([each]) * 32 for each in range(4)]
    keys, network = [public_key(each) for each in seeds], b"n" * 32
    external = bundle.bundle_external(network)
    writer = bundle.BundleWriter(
        lambda said: cose.sign(said, seed=seeds[0], signer=keys[0], external=external),
        network=network,
        author=keys[0],
        created_ms=0,
        encryption=FrameEncryption(b"m" * 32, network, [[each] for each in keys[:3]]),
    )
    raw, large = writer.header(), b"large" * 39_000
    audiences = {b"own": (), b"first": (1,), large: (1, 2), b"clear": None, b"again": (1,)}
    for text, parties in audiences.items():
        writer.audience = None if parties is None else frozenset(parties)
        raw += writer.file(bytes(32), len(text), 0, text)
    raw += writer.finish()

    def opened(seed):
        reader = bundle.BundleReader(network, seeds=[seed])
        found = [each.data for each in reader.feed(raw) if isinstance(each, bundle.FileFrame)]
        assert reader.finish() is bundle.BundleStatus.COMPLETE
        return found

    assert [opened(each) for each in seeds] == [
        [*audiences],
        [b"first", large, b"clear", b"again"],
        [large, b"clear"],
        [b"clear"],
    ]
    assert [each for each in audiences if each in raw] == [b"clear"]


@pytest.mark.parametrize("purges", [False, True], ids=["entries", "snapshot"])
async def test_no_file_has_a_marker_of_a_mesh_without_medicine(purges):
    """Rows, messages, maps and files; in the first round, the next one, and an export."""
    (drive := Path("drive")).mkdir()
    async with depot() as first, adopting_county() as shan:
        office = await adopted(shan)
        for number in range(2):
            await first.machine(Freezer).store("A", f"MARKER row {number}")
            if purges:
                await first.machine(Freezer).purge()
            await first.map("vans", str).set("V1", "MARKER value")
            await (await first.topic("lab", str).publish("MARKER message")).final()
            file = await first.files.put(b"MARKER file %d" % number)
            told = await exchange.exchange(first, drive)
            assert told.get("open_to_network", False) == (number == 0)
            assert b"MARKER" not in shown_on(drive)
            await exchange.exchange(shan, drive)
            assert b"MARKER" not in shown_on(drive)
            assert await office.machine(Freezer).get("A") == f"MARKER row {number}"
            assert await office.files.get(file) == b"MARKER file %d" % number
        await first.service("bundles").export(drive / "all.bundle", attachments=True, snapshot=True)
        assert b"MARKER" not in shown_on(drive)
        assert b"MARKER row 1" in shown_by(drive / "all.bundle", office)


@pytest.mark.promise("threats.md", "a carrier, a neighbour or a revoked device")
async def test_a_neighbour_opens_only_what_concerns_it_and_a_revoked_one_nothing(county):
    drives, office = county.drives, county.office
    mu, li, lo = villages = [await county.open("clinic", f"shan/{e}") for e in ("mu", "li", "lo")]
    await drives.visit(drive := drives.new(), *villages, office, *villages)
    await (await office.service("itself").revoke(lo.key)).receipt.final()
    await drives.visit(drive, office)
    private, made = await work(mu, 3), await enrolled(mu)
    sent = (await mu.referrals.send(made.patient, "shan/li", reason="cough")).receipt.entry
    recall = (await office.drugs.recall(GTIN, "L1", "mould")).receipt.entry
    for node in (mu, office):
        told = await drives.visit(drive, node)
        assert not {"unencrypted_for", "open_to_network"} & told.keys()
        for onlookers in ((), (lo,)):
            shown = shown_on(drive, *onlookers)
            written = (e for log in mu.desk.logs for e in mu.desk.logs.entries(log.key, 1, 2**20))
            assert {e.kind for e in written if shows(shown, e)} <= {"credential.revoke"}
            assert made.patient not in shown
        assert not shows(shown_on(drive, li), private)
    assert shows(shown_on(drive), recall)
    await drives.visit(drive, li)
    assert li.find(sent.id)


async def test_only_an_older_readers_part_is_clear_and_never_again(county, monkeypatch):
    drives, office = county.drives, county.office
    mu, old, new = [await county.open("clinic", f"shan/{e}") for e in ("mu", "old", "new")]
    await drives.visit(drives.new(), mu, office, mu)

    async def send_to(place):
        made = await enrolled(mu)
        return (await mu.referrals.send(made.patient, place, reason="cough")).receipt.entry

    with older_program(monkeypatch):
        await drives.visit(drive := drives.new(), old)
    await drives.visit(drive, new, mu, office, mu, new)
    with older_program(monkeypatch):
        await drives.visit(drive, old)
    old_note = shutil.copytree(drive, drives.new(), dirs_exist_ok=True)
    to_old, to_new = await send_to("shan/old"), await send_to("shan/new")
    told = await drives.visit(drive, mu, office)
    assert told["unencrypted_for"] == ["shan/old"]
    assert any("shan/old is not encrypted" in each for each in exchange.exchanged(told))
    assert [shows(shown_on(drive), each) for each in (to_old, to_new)] == [True, False]

    assert "unencrypted_for" not in await drives.visit(drive, old, office)
    assert "unencrypted_for" not in await drives.visit(old_note, office)
    assert not shows(shown_on(old_note), to_old)
    assert shows(shown_on(old_note, old), to_old)


async def test_an_older_county_gets_clear_files_also_on_a_new_drive(county, monkeypatch):
    drives, office = county.drives, county.office
    mu = await county.open("clinic", "shan/mu")
    with older_program(monkeypatch):
        await drives.visit(drive := drives.new(), office)
    entry = await work(mu, 2)
    for each in (drive, drives.new()):
        assert (await drives.visit(each, mu))["unencrypted_for"]
        assert shows(shown_on(each), entry)
    assert "unencrypted_for" not in await drives.visit(drive, office, mu)
    assert not addressees.is_outdated(mu, office.key)


async def test_a_county_that_the_village_does_not_know_gets_all_with_the_next_round(county):
    drives, office = county.drives, county.office
    mu = await county.open("clinic", "shan/mu")
    await drives.visit(drives.new(), mu, office, mu)
    entry = await work(mu, 2)
    successor = await county.open("county", "shan", name="successor")
    told = await drives.visit(drive := drives.new(), mu, successor)
    assert [(row["whole"], row["more"]) for row in told["imported"]] == [(True, True)]
    await drives.visit(drive, mu, successor)
    assert test_drive_rounds.has_all(successor, mu)
    assert successor.find(entry.id)


async def test_an_export_says_who_can_open_it(county, tmp_path):
    office, file = county.office, tmp_path / "one.bundle"
    mu, li = [await county.open("clinic", f"shan/{e}") for e in ("mu", "li")]
    await county.drives.visit(county.drives.new(), mu, office)
    entry, bundles = await work(office, 2), office.service("bundles")

    async def readers(**options):
        told = await bundles.export(file, force=True, **options)
        shown = [shown_by(file, *nodes) for nodes in ((), (li,), (mu,))]
        return told.opened_by, [shows(each, entry) for each in shown]

    assert await readers() == ("network", [False, True, True])
    assert await readers(to="shan/mu") == ("addressee", [False, False, True])
    taken = await li.service("bundles").take_in(file)
    assert (taken.for_others, taken.whole) == (True, False)
    assert (await mu.service("bundles").take_in(file)).whole
    assert (await bundles.export(tmp_path / "rest.bundle", since=file)).entries == 0
    with pytest.raises(NotFound):
        await readers(to="shan/nowhere")
    listed = f'{{"network": "{office.network.hex()}", "reads": 3, "logs": [], "ledgers": []}}'
    (has := tmp_path / "has.json").write_text(listed)
    assert await readers(since=has) == ("anybody", [True, True, True])
