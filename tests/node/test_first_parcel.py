"""A village that has only drives packs its first parcel for a neighbour."""

import pytest

from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.drives.parcel import Parcel
from p2pmed.node import county_questions
from p2pmed.replica.county_sync.copies import need_mode
from tests.node.test_by_need import knows_of, register
from tests.node.test_drive_rounds import county  # noqa: F401
from tests.node.test_neighbour_lists import parcel
from tests.node.test_sync_times import ask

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


@pytest.mark.parametrize("holds_all", [True, False])
async def test_a_neighbour_that_needs_logs_unknown_to_its_county_says_so_and_then_gets_them(
    county,  # noqa: F811
    holds_all,
    monkeypatch,
    tmp_path,
):
    mu, tam = await awaiting_its_first_list(county, knows_county=False, own_part=not holds_all)
    if not holds_all:
        monkeypatch.setattr(Parcel, "annex", lambda _: None)
    sent = await mu.referrals.send(await register(mu, "Sai"), "shan/tam", reason="A knee")
    first = await ask(mu, "courier.pack", to="shan/tam", file=str(tmp_path))
    assert not (await ask(tam, "courier.take", file=first["file"]))["whole"]
    await parcel(tam, mu, tmp_path)
    await parcel(mu, tam, tmp_path)
    await ask(tam, "refer.accept", referral=sent.receipt.id.hex())
