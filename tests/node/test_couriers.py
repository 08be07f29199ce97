"""Parcels between a village and its county: real nodes that never connect."""

from __future__ import annotations

import re
import socket
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from terminal import work_as

from p2pmed.app.backup.backup_file import copy_home, restore_home
from p2pmed.app.drives import parcel
from p2pmed.app.web.server import serve_http
from p2pmed.errors import ConfigError, CredentialError, Invalid, NotFound
from p2pmed.ledger.author_log import copy_log_of
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.node.node import Node, open_node
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing import PASSPHRASE, LocalNetwork, local_network, until

GTIN, MU, COUNTY = "09506000134352", "shan/mu", "shan"


@pytest.fixture
async def network() -> AsyncIterator[LocalNetwork]:
    async with local_network() as made:
        yield made


async def alone(network: LocalNetwork, role: str, place: str, **mesh: Any) -> Node:
    home = network.home(role, place=place)
    node = await network.open(home, connect=False, mesh=MeshPolicy(follow=False, **mesh))
    await node.found_mesh(name=place)
    return node


async def introduce(node: Node, to: Node) -> None:
    await to.import_entries([node.desk.logs.entry(node.desk.own_log, 0).raw])
    await to.catch_up()


async def pair(network: LocalNetwork, **mesh: Any) -> tuple[Node, Node]:
    village = await alone(network, "clinic", MU, **mesh)
    county = await alone(network, "county", COUNTY)
    await introduce(county, village)
    return village, county


async def register(node: Node) -> tuple[bytes, Any]:
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Wang"),))
    patient, receipt = await node.patients.register(who)
    await receipt.final()
    return patient, receipt


async def pack(node: Node, to: str, folder: Path) -> Path:
    return Path((await node.service("couriers").pack(to, folder)).file)


def road(node: Node) -> Any:
    [only] = node.service("couriers").road().places
    return only


@pytest.mark.parametrize("mesh", [{}, {"hold": MU, "own_part": True}])
async def test_a_parcel_goes_there_and_anchor_and_recall_come_back(network, tmp_path, mesh) -> None:
    """Its carrier learns nothing; a village that holds its own part gets no other's records."""
    village, county = await pair(network, **mesh)
    other = await alone(network, "clinic", "shan/nam")
    _, foreign = await register(other)
    await introduce(county, other)
    await county.service("couriers").take(await pack(other, COUNTY, tmp_path))
    patient, receipt = await register(village)
    recall = await county.submit(Recall(gtin=GTIN, lot="L1", reason="sterility"))

    there = await pack(village, COUNTY, tmp_path)
    for secret in (patient, village.key, county.key, village.network, b"patient.", b"shan"):
        assert secret not in there.read_bytes()
    with pytest.raises(parcel.NotOurs):
        await other.service("couriers").take(there)
    assert len(road(village).out) == 1
    assert (await county.service("couriers").take(there)).whole
    assert county.service("couriers").road().places[0].awaits_answer

    assert (await village.service("couriers").take(await pack(county, MU, tmp_path))).whole
    await until(lambda: receipt.level == "anchored", "the anchor")
    assert village.receipt(recall.id).verdict.applied
    assert (village.find(foreign.id) is None) == bool(mesh)
    assert road(village).out == ()
    assert len(county.service("couriers").road().places[0].out) == 1

    again = await village.service("couriers").pack(COUNTY, tmp_path)
    takes = village.desk.logs.next_seq(copy_log_of(village.desk.own_log))
    assert (again.entries, bool(takes)) == (takes, bool(mesh))
    await county.service("couriers").take(Path(again.file))
    assert county.service("couriers").road().places[0].out == ()


async def test_a_torn_parcel_loses_nothing_and_doubles_nothing(
    network, tmp_path, monkeypatch
) -> None:
    """Cut or changed anywhere, it gives what stands before; the next one brings just the rest."""
    monkeypatch.setattr(parcel, "PIECE_BYTES", 1_024)
    monkeypatch.setattr("p2pmed.app.drives.bundle_export.BATCH_ENTRIES_MAX", 2)
    village, county = await pair(network)
    receipts = [(await register(village))[1] for _ in range(12)]
    whole = (await pack(village, COUNTY, tmp_path)).read_bytes()
    torn, new = tmp_path / "torn", 0
    for size in (0, 5, 40, 200):
        torn.write_bytes(whole[:size])
        with pytest.raises(ConfigError, match="damaged"):
            await county.service("couriers").take(torn)
    for size in range(2_000, len(whole) // 2, 997):
        changed = whole[:size] + bytes([whole[size] ^ 1]) + whole[size + 1 :]
        for broken in (whole[:size], changed, whole[:size] + bytes(len(whole) - size)):
            torn.write_bytes(broken)
            [taken] = (await county.service("couriers").take(torn)).parcels
            assert not taken.whole
            new += taken.entries_new
    lacking, total = road(county).lacking, village.desk.logs.next_seq(village.desk.own_log)
    assert 0 < new < total
    assert new + lacking == total

    await village.service("couriers").take(await pack(county, MU, tmp_path))
    assert len(road(village).out) == 1
    await village.service("couriers").pack(COUNTY, tmp_path)  # this one is lost
    rest = await village.service("couriers").pack(COUNTY, tmp_path)
    assert rest.entries == lacking
    [taken] = (await county.service("couriers").take(Path(rest.file))).parcels
    assert (taken.whole, taken.entries_new, road(county).lacking) == (True, lacking, 0)
    torn.write_bytes(whole)  # the first one turns up after all
    assert (await county.service("couriers").take(torn)).parcels[0].entries_new == 0
    await village.service("couriers").take(await pack(county, MU, tmp_path))
    await until(lambda: all(each.level == "anchored" for each in receipts), "all anchored")
    assert road(village).out == ()


async def test_what_cannot_be_taken_says_why(network, tmp_path) -> None:
    """An unknown place, another file, a stick with others' parcels, a revoked sender."""
    village, county = await pair(network)
    with pytest.raises(NotFound, match="no computer of nowhere"):
        await village.service("couriers").pack("nowhere", tmp_path)
    with pytest.raises(NotFound, match="no records file in"):
        await county.service("couriers").take(tmp_path)
    await village.service("bundles").export(tmp_path / "bundle")
    with pytest.raises(ConfigError, match="is not a parcel"):
        await county.service("couriers").take(tmp_path / "bundle")
    there = await pack(village, COUNTY, tmp_path)
    with pytest.raises(ConfigError, match="is a parcel"):
        await county.service("bundles").take_in(there)
    await county.service("couriers").take(there)
    await pack(county, MU, tmp_path)
    taken = await county.service("couriers").take(tmp_path)
    assert (taken.whole, len(taken.parcels), len(taken.left)) == (True, 1, 1)
    await (await county.service("itself").revoke(village.key)).receipt.final()
    with pytest.raises(CredentialError, match="blocked"):
        await county.service("couriers").take(there)


async def test_a_phone_carries_a_parcel_by_the_pages(network, monkeypatch) -> None:
    """It fetches and hands in without signing in; only staff take the parcel in."""
    monkeypatch.setattr("p2pmed.medical.pages.couriers.square_for", lambda site, path: path)
    village, county = await pair(network)
    _, receipt = await register(village)

    async def send(client: aiohttp.ClientSession, port: int, path: str, form: Any) -> str:
        origin = f"http://127.0.0.1:{port}"
        async with client.post(origin + path, data=form, headers={"Origin": origin}) as page:
            return await page.text()

    def file(content: bytes) -> aiohttp.FormData:
        form = aiohttp.FormData()
        form.add_field("parcel", content, filename="a.parcel")
        return form

    signs_in = {"person": "keeper", "words": PASSPHRASE, "to": "/couriers"}
    async with (
        serve_http(village, 0) as here,
        serve_http(county, 0) as there,
        aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as staff,
        aiohttp.ClientSession() as phone,
    ):
        await send(staff, here, "/signin", signs_in)
        made = await send(staff, here, "/couriers", {"to": COUNTY})
        at = re.findall(r"/r/\w+\.parcel", made)[0]
        async with phone.get(f"http://127.0.0.1:{here}{at}") as fetched:
            carried = await fetched.read()
        with socket.create_server(("127.0.0.1", 0)) as free:
            shared = free.getsockname()[1]
        await county.pages.share(port=shared)
        [door] = re.findall(r"/hand-in/\w+", await send(staff, there, "/signin", signs_in))
        assert "Thank you" not in await send(phone, shared, "/hand-in/other", file(carried))
        assert "not a records file" in await send(phone, shared, door, file(b"a photograph"))
        assert "Thank you" in await send(phone, shared, door, file(carried))
        assert county.find(receipt.id) is None
        taken = await send(staff, there, "/couriers", {})
        assert "was imported" in taken
        assert "Waiting for that facility to send a records file back" in taken
        assert county.find(receipt.id) is not None
        assert "is incomplete" in await send(staff, there, "/couriers", file(carried[:-30]))


async def test_a_county_that_forgot_the_village_asks_for_all_again(network, tmp_path) -> None:
    """Its backup is older than their first parcel, so it knows the village by a label only."""
    village = await alone(network, "clinic", MU)
    home, restored = network.home("county", place=COUNTY), tmp_path / "restored"
    async with open_node(home, passphrase=PASSPHRASE, network=False) as county:
        await county.found_mesh(name=COUNTY)
    copy_home(home, tmp_path / "backup")
    async with open_node(home, passphrase=PASSPHRASE, network=False) as county:
        await introduce(county, village)
        _, first = await register(village)
        await county.service("couriers").take(await pack(village, COUNTY, tmp_path))
        await village.service("couriers").take(await pack(county, MU, tmp_path))
    restore_home(tmp_path / "backup", restored)
    county = await network.open(restored, connect=False)
    await register(village)
    assert not (await county.service("couriers").take(await pack(village, COUNTY, tmp_path))).whole
    await village.service("couriers").take(await pack(county, MU, tmp_path))
    assert (await county.service("couriers").take(await pack(village, COUNTY, tmp_path))).whole
    assert county.find(first.id) is not None


async def test_a_stick_as_people_leave_it_and_a_photograph_at_home(network, tmp_path) -> None:
    """Renamed or in a phone's folder it is found; a missing stick is named."""
    village, county = await pair(network)
    ours, theirs = village.service("couriers"), county.service("couriers")
    (tmp_path / "rash.jpg").write_bytes(bytes(1_000))
    await village.attachments.attach((await register(village))[0], tmp_path / "rash.jpg")
    with pytest.raises(NotFound, match="no folder"):
        await ours.pack(COUNTY, tmp_path / "stick")
    made = await ours.pack(COUNTY, tmp_path)
    assert made.left_behind == 0
    for number, name in enumerate(("A.PARCEL", "a.parcel.bin", "phone/Download/a.parcel")):
        copy = tmp_path / str(number) / name
        copy.parent.mkdir(parents=True)
        copy.write_bytes(Path(made.file).read_bytes())
        copy.with_name(f"._{copy.name}").write_bytes(b"a Mac's")
        assert (await theirs.take(tmp_path / str(number))).whole


async def test_a_small_parcel_takes_the_referrals_file_before_others(network, tmp_path) -> None:
    """A receptionist, who reads no record, makes it."""
    village, county = await alone(network, "clinic", MU), await alone(network, "hospital", COUNTY)
    await introduce(county, village)
    ours, theirs = village.service("couriers"), county.service("couriers")
    (tmp_path / "rash.jpg").write_bytes(bytes(400_000))
    patient, _ = await register(village)
    *_, (ticked, receipt) = [
        await village.attachments.attach(patient, tmp_path / "rash.jpg") for _ in range(3)
    ]
    await village.referrals.send(patient, COUNTY, reason="Rash", records=[receipt.id])
    words = "green river stone walks"
    await village.service("staff").add("Hla", words=words, roles=["reception"])
    await work_as(village.sessions, words, name="Hla")
    made = await ours.pack_at_most(COUNTY, tmp_path, size=700_000)
    assert (made.left_behind, (await theirs.take(Path(made.file))).whole) == (2, True)
    await until(lambda: [*county.desk.files.held] == [ticked.link.file], "the ticked file")


@pytest.mark.promise("attachments.md", "A node takes no copy")
async def test_images_without_room_are_named_at_both_ends(network, tmp_path, monkeypatch) -> None:
    """Until they have come or are deleted; and so are parcels beyond those that are read."""
    monkeypatch.setattr("p2pmed.replica.attachments.engine.SPACE_CHECK_MS", 10)
    village, county = await pair(network)
    county.desk.files.policy = AttachmentPolicy(store_mb=1)
    ours, theirs = village.service("couriers"), county.service("couriers")
    patient, _ = await register(village)
    (tmp_path / "rash.jpg").write_bytes(bytes(400_000))
    for _ in range(4):
        await village.attachments.attach(patient, tmp_path / "rash.jpg")
    made = Path((await ours.pack(COUNTY, tmp_path)).file)
    taken = await theirs.take(made)
    assert (taken.whole, taken.parcels[0].no_room) == (False, 2)
    await theirs.take(await pack(village, COUNTY, tmp_path))
    await ours.take(await pack(county, MU, tmp_path))
    assert (road(county).no_room_here, road(village).no_room_there) == (2, 2)
    county.desk.files.policy = AttachmentPolicy()
    assert (await theirs.take(made)).whole
    await until(lambda: not road(county).no_room_here, "all are here")
    await ours.take(await pack(county, MU, tmp_path))
    assert not road(village).no_room_there
    monkeypatch.setattr("p2pmed.medical.exchange.couriers.service.IN_A_FOLDER_MAX", 1)
    assert "not imported: 3" in (await ours.take(tmp_path)).left[0]


async def test_an_overtaken_parcel_and_one_that_is_too_large_change_nothing(network, tmp_path):
    """Nobody waits for an answer to the first; the second never left."""
    village, county = await pair(network)
    early = await pack(village, COUNTY, tmp_path)
    await register(village)
    await county.service("couriers").take(await pack(village, COUNTY, tmp_path))
    await village.service("couriers").take(await pack(county, MU, tmp_path))
    before = road(county)
    assert (await county.service("couriers").take(early)).whole
    assert road(county) == before
    with pytest.raises(Invalid, match="too large"):
        await village.service("couriers").pack_at_most(COUNTY, tmp_path / "a.parcel", size=9)
    assert not road(village).out
    assert not (tmp_path / "a.parcel").exists()


async def test_a_new_laptop_gets_all_or_says_what_it_lacks(network, tmp_path) -> None:
    """What the former laptop confirmed is not left out for one that it never met."""
    village, county = await pair(network)
    recall = await county.submit(Recall(gtin=GTIN, lot="L1", reason="sterility"))
    await county.service("couriers").take(await pack(village, COUNTY, tmp_path))
    await village.service("couriers").take(await pack(county, MU, tmp_path))
    await county.service("couriers").take(await pack(village, COUNTY, tmp_path))
    new, idle = [await network.open(network.home("clinic", place=MU), connect=False) for _ in "ab"]
    for each in (new, idle):
        await introduce(each, county)
    made = await pack(county, MU, tmp_path)
    assert (await new.service("couriers").take(made)).whole
    assert new.find(recall.id) is not None
    await county.service("couriers").take(await pack(new, COUNTY, tmp_path))
    again = await county.service("couriers").pack(MU, tmp_path)
    assert again.entries == 0
    assert not (await idle.service("couriers").take(Path(again.file))).whole
    assert road(idle).lacking
