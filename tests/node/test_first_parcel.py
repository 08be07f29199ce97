"""A village that has only drives packs its first parcel for a neighbour."""

from pathlib import Path

import aiohttp
import pytest

from p2pmed import open_node
from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.drives.parcel import Parcel
from p2pmed.medical.exchange.couriers import formatters
from p2pmed.medical.exchange.couriers.service import Couriers
from p2pmed.node import county_questions
from p2pmed.replica.county_sync.copies import need_mode
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.testing import PASSPHRASE
from p2pmed.values import replace
from tests.node.test_by_need import knows_of, register
from tests.node.test_drive_rounds import county  # noqa: F401
from tests.node.test_neighbour_lists import parcel
from tests.node.test_sync_times import ask
from tests.web.pages.test_two_places import signed_in

LISTINGS_BYTES_MAX = 20_000


@pytest.fixture(autouse=True)
def only_drives_ask(monkeypatch):
    monkeypatch.setattr(county_questions, "VERDICTS_S", 3_600)


async def refer_by_parcel(mu, tam, folder):
    """The parcel's size, and whether Tam has learnt of a stranger."""
    *strangers, patient = [await register(mu, f"Sai{each}") for each in range(20)]
    sent = await mu.referrals.send(patient, "shan/tam", reason="A knee")
    size = await parcel(mu, tam, folder)
    await ask(tam, "refer.accept", referral=sent.receipt.id.hex())
    return size, any(knows_of(tam, each) for each in strangers)


@pytest.mark.parametrize("is_sender_new", [True, False])
async def test_the_drive_that_names_a_neighbour_says_that_it_takes_listings(
    county,  # noqa: F811
    is_sender_new,
    tmp_path,
):
    drives, office = county.drives, county.office
    mu, tam = [await county.open("clinic", place) for place in ("shan/mu", "shan/tam")]
    drive = drives.new()
    if not is_sender_new:
        await drives.visit(drive, *[mu, office] * 2, mu)
    await drives.visit(drives.new(), *[tam, office] * 2)
    await drives.visit(drive, mu, office, mu)
    size, has_stranger = await refer_by_parcel(mu, tam, tmp_path)
    assert size < LISTINGS_BYTES_MAX
    assert not has_stranger


async def awaiting_its_first_list(county, *, knows_county, own_part=True):  # noqa: F811
    """Mu and Tam. The county has listed Tam's place, and has seen it take nothing."""
    drives, office = county.drives, county.office
    mu = await county.open("clinic", "shan/mu")
    tam = await county.open("clinic", "shan/tam", own_part=own_part)
    await export_bundle(mu, met := drives.new() / "mu.bundle")
    await import_bundle(tam, met)  # so Tam can seal a parcel for Mu
    await drives.visit(drive := drives.new(), mu, office, mu)
    await drives.visit(drive if knows_county else drives.new(), tam, office)
    await drives.visit(drive, mu, office, mu)
    assert (tam.desk.scope.has_county, tam.desk.syncs_by_need) == (knows_county, False)
    return mu, tam


@pytest.mark.parametrize("knows_county", [True, False])
async def test_ten_times_the_strangers_make_a_first_parcel_no_larger(
    county,  # noqa: F811
    knows_county,
    tmp_path,
):
    mu, tam = await awaiting_its_first_list(county, knows_county=knows_county)
    *strangers, patient = [await register(mu, f"Sai{each}") for each in range(4)]
    sent = await mu.referrals.send(patient, "shan/tam", reason="A knee")
    before = await mu.service("couriers").pack("shan/tam", tmp_path)
    strangers += [await register(mu, f"Hla{each}") for each in range(27)]
    assert await parcel(mu, tam, tmp_path) <= 1.1 * before.size
    assert not any(knows_of(tam, each) for each in strangers)
    accepted = await ask(tam, "refer.accept", referral=sent.receipt.id.hex())
    stranger = await register(tam, "Stranger")
    await parcel(tam, mu, tmp_path)
    assert mu.find(bytes.fromhex(accepted["id"]))
    assert not knows_of(mu, stranger)


@pytest.mark.parametrize("knows_county", [True, False])
async def test_the_answer_to_a_neighbour_that_awaits_its_first_list_has_no_strangers(
    county,  # noqa: F811
    knows_county,
    tmp_path,
):
    mu, tam = await awaiting_its_first_list(county, knows_county=knows_county)
    await parcel(tam, mu, tmp_path)
    size, has_stranger = await refer_by_parcel(mu, tam, tmp_path)
    assert size < LISTINGS_BYTES_MAX
    assert not has_stranger


async def test_two_villages_without_a_county_complete_a_referral(
    county,  # noqa: F811
    tmp_path,
):
    mu, tam = [await county.open("clinic", place) for place in ("shan/mu", "shan/tam")]
    await export_bundle(tam, met := tmp_path / "tam.bundle")
    await import_bundle(mu, met)
    await mu.catch_up()
    sent = await mu.referrals.send(await register(mu, "Sai"), "shan/tam", reason="A knee")
    await parcel(mu, tam, tmp_path)
    accepted = await ask(tam, "refer.accept", referral=sent.receipt.id.hex())
    await parcel(tam, mu, tmp_path)
    assert mu.find(bytes.fromhex(accepted["id"]))


async def test_a_neighbour_with_an_older_edition_gets_whole_logs_at_once(
    county,  # noqa: F811
    monkeypatch,
    tmp_path,
):
    monkeypatch.setattr(need_mode, "ANNEXES_SINCE", 2**16)
    mu, tam = await awaiting_its_first_list(county, knows_county=False)
    monkeypatch.setattr(Parcel, "annex", lambda _: None)  # as 0.9.0 reads it
    _, has_stranger = await refer_by_parcel(mu, tam, tmp_path)
    assert has_stranger


async def test_a_neighbour_that_needs_logs_unknown_to_its_county_says_so_and_then_gets_them(
    county,  # noqa: F811
    monkeypatch,
    tmp_path,
):
    mu, tam = await awaiting_its_first_list(county, knows_county=False)
    monkeypatch.setattr(Parcel, "annex", lambda _: None)
    sent = await mu.referrals.send(await register(mu, "Sai"), "shan/tam", reason="A knee")
    first = await ask(mu, "courier.pack", to="shan/tam", file=str(tmp_path))
    assert not (await ask(tam, "courier.take", file=first["file"]))["whole"]
    await parcel(tam, mu, tmp_path)
    assert await deliveries(mu) == ["unconfirmed"]
    await parcel(mu, tam, tmp_path)
    await ask(tam, "refer.accept", referral=sent.receipt.id.hex())


async def changed_to_hold_all(county):  # noqa: F811
    """Mu and Tam. The county has seen Tam sync by need, and both have met it since."""
    drives, office = county.drives, county.office
    mu, tam = [await county.open("clinic", place) for place in ("shan/mu", "shan/tam")]
    await drives.visit(drive := drives.new(), *[mu, tam, office] * 3)
    assert tam.desk.syncs_by_need
    home, config = tam.sessions.folder, tam.desk.settings
    await county.stacks["shan/tam"].aclose()
    config = replace(config, mesh=replace(config.mesh, own_part=False))
    opening = open_node(home, passphrase=PASSPHRASE, config=config)
    tam = await county.stack.enter_async_context(opening)
    await drives.visit(drive, *[tam, office] * 2, mu, office, mu)
    return mu, tam


@pytest.mark.parametrize("synced_by_need", [True, False])
async def test_a_neighbour_that_holds_all_takes_its_part_and_later_the_logs(
    county,  # noqa: F811
    synced_by_need,
    tmp_path,
):
    if synced_by_need:
        mu, tam = await changed_to_hold_all(county)
    else:
        mu, tam = await awaiting_its_first_list(county, knows_county=False, own_part=False)
    stranger, patient = await register(mu, "Stranger"), await register(mu, "Sai")
    sent = await mu.referrals.send(patient, "shan/tam", reason="A knee")
    await parcel(mu, tam, tmp_path)
    assert not knows_of(tam, stranger)
    assert not tam.desk.syncs_by_need
    accepted = await tam.referrals.accept(sent.receipt.id)
    await accepted.final(timeout=30)
    assert [each["accepted"] for each in (await ask(tam, "refer.list"))["referrals"]] == [True]
    await parcel(tam, mu, tmp_path)
    assert mu.find(accepted.id)
    await parcel(mu, tam, tmp_path)
    assert knows_of(tam, stranger)
    assert [each["accepted"] for each in (await ask(tam, "refer.list"))["referrals"]] == [True]


@pytest.mark.parametrize("is_from_county", [True, False])
async def test_a_village_that_holds_all_is_asked_to_erase_though_it_took_a_part(
    county,  # noqa: F811
    is_from_county,
    tmp_path,
):
    mu, tam = await awaiting_its_first_list(county, knows_county=False, own_part=False)
    sender = county.office if is_from_county else mu
    await mu.referrals.send(await register(mu, "Sai"), "shan/tam", reason="A knee")
    await county.drives.visit(county.drives.new(), mu, county.office)
    await parcel(sender, tam, tmp_path)
    assert tam.desk.logs.copies.log_key.next_seq
    assert not tam.desk.sync_times.received_ms
    await county.drives.visit(county.drives.new(), *[tam, county.office] * 2)
    stranger = await register(county.office, "Stranger")
    assert "shan/tam" not in county.office.desk.scope.without_entries_of({stranger})


async def test_only_a_damaged_parcel_is_to_be_copied_again(
    county,  # noqa: F811
    monkeypatch,
    tmp_path,
):
    mu, tam = await awaiting_its_first_list(county, knows_county=False)
    await mu.referrals.send(await register(mu, "Sai"), "shan/tam", reason="A knee")
    file = Path((await ask(mu, "courier.pack", to="shan/tam", file=str(tmp_path)))["file"])
    (torn := tmp_path / "torn.parcel").write_bytes(file.read_bytes()[:-30])
    monkeypatch.setattr(CopyClient, "can_take", False)  # as under older rules
    for each, helps in ((torn, True), (file, False)):
        told = " ".join(formatters.taken(await ask(tam, "courier.take", file=str(each))))
        assert "INCOMPLETE" in told
        assert "send a records file back" in told
        assert ("copy the file again" in told) is helps
    (form := aiohttp.FormData()).add_field("parcel", file.read_bytes(), filename=file.name)
    async with signed_in(tam) as pages:
        answer = await pages.client.post("/couriers", data=form, headers={"Origin": pages.origin})
        page = await answer.text()
    assert "is incomplete" in page
    assert "Copy the file again" not in page


async def deliveries(node):
    return sorted(each["delivery"] for each in (await ask(node, "refer.list"))["referrals"])


async def test_a_parcel_back_confirms_the_referrals_that_went_and_no_others(
    county,  # noqa: F811
    monkeypatch,
    tmp_path,
):
    await county.drives.visit(
        county.drives.new(), await county.open("clinic", "shan/hol"), county.office
    )
    mu, tam = await awaiting_its_first_list(county, knows_county=True)

    async def refer(name, to="shan/tam"):
        await mu.referrals.send(await register(mu, name), to, reason="A knee")

    async def write_meanwhile(*given):
        part = await own_part(*given)
        await refer("Meanwhile")
        return part

    await refer("Elsewhere", "shan/hol")
    await refer("Sai")
    own_part = Couriers._own_part
    with monkeypatch.context() as patch:
        patch.setattr(Couriers, "_own_part", write_meanwhile)
        await parcel(mu, tam, tmp_path)
    await refer("Lost")
    await ask(mu, "courier.pack", to="shan/tam", file=str(tmp_path))
    assert await deliveries(mu) == ["unconfirmed"] * 4
    await parcel(tam, mu, tmp_path)
    assert await deliveries(mu) == ["received"] + ["unconfirmed"] * 3
    await parcel(mu, tam, tmp_path)
    await parcel(tam, mu, tmp_path)
    assert await deliveries(mu) == ["received"] * 3 + ["unconfirmed"]
