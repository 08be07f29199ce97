"""A pharmacy that shares a clinic's place fills its prescriptions, and gets none of its keys."""

import pytest
from homes import PASSPHRASE
from served_pages import pages_of

import p2pmed
from p2pmed.errors import Denied
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.blind_index import IndexUse
from p2pmed.medical.record.consent import EPOCHS
from p2pmed.mesh.places import treating
from p2pmed.node.home.config import Config
from p2pmed.node.joining.invitations import newcomer_home, read_invitation
from p2pmed.node.node import open_node

NOTICE = "/acts/patient.pharmacy"


async def register(node, family="Khin"):
    person = {"given": ["Su"], "birth_date": "1985-04-05", "gender": "female"}
    return (await node.registration.receive(family=family, **person)).patient


async def finds(node, name):
    return [each.patient for each in (await node.search._patients(name=name)).patients]


async def has_search_keys(node):
    await node.search._table.refresh()
    return node.search._keys.current(IndexUse.SEARCH, "shan/mu") is not None


@pytest.fixture
async def village(opened_at, meet):
    nodes = await opened_at("Desk"), await opened_at("Doctor"), await opened_at("Shop", "pharmacy")
    await meet(*nodes)
    return nodes


async def share_as_version_7(desk, *others):
    await desk.search._keys.begin(IndexUse.SEARCH, readers=[each.box_key for each in others])
    await desk.consent.facility.republish([desk.key, *(each.key for each in others)])


async def test_a_bare_renewal_and_the_first_search_leave_the_pharmacy_out(village, meet):
    desk, doctor, shop = village
    patient = await register(desk)
    assert await finds(desk, "Khin") == [patient]
    assert {each.name for each in (await desk.consent.renew()).devices} == {"Desk", "Doctor"}
    await meet(*village)
    assert await finds(doctor, "Khin") == [patient]
    assert not shop.opener.grants(patient)
    assert not await has_search_keys(shop)
    assert await desk.consent.pharmacy_keys.unnamed() == []


@pytest.mark.parametrize("has_key", [False, True])
async def test_the_pharmacy_fills_by_number_unless_the_medicine_is_restricted(
    village, meet, has_key
):
    desk, _, shop = village
    if has_key:
        await desk.consent.renew()
    patient, how = await register(desk), {"times": 1, "days": 5}
    plain = await desk.prescriptions.issue(patient, "Amlodipine 5 mg", "1", **how)
    closed = await desk.prescriptions.issue(patient, "Dolutegravir 50 mg", "1", **how)
    await meet(*village)
    await shop.stock.shop()
    assert (await shop.prescriptions.give(plain.number, box_empty=True)).receipt.verdict.applied
    assert "Dolutegravir" not in str(shop.prescriptions.show(closed.number).medicine)
    assert (await shop.prescriptions.give(closed.code, box_empty=True)).receipt.verdict.applied


async def test_what_others_send_to_the_place_is_not_for_the_pharmacy(village, opened_at, meet):
    desk, doctor, _ = village
    hospital = await opened_at("Town", "hospital", "shan/town")
    await meet(*village, hospital)
    places = treating(hospital.state(), lambda *_: None, lambda _: False, hospital.desk.logs)
    listed = places["shan/mu"]
    assert {*hospital.desk.readers_at("shan/mu")} == {*listed.keys} == {desk.box_key}
    assert doctor.desk.readers_at("shan/mu") == [doctor.box_key]  # it waits to be admitted


async def test_a_pharmacy_that_searches_first_gets_an_index_of_its_own(village, meet):
    desk, _, shop = village
    customer = await register(shop, "Moe")
    assert await finds(shop, "Moe") == [customer]
    with pytest.raises(Denied, match="a pharmacy cannot manage"):
        await shop.consent.renew()
    await meet(*village)
    patient = await register(desk)
    assert await finds(desk, "Khin") == [patient]
    await meet(*village)
    assert (await shop.search._patients(name="Khin Su")).closed == 0
    by_birth = await shop.search._patients(birth="1985-04-05")
    assert [each.patient for each in by_birth.patients] == [customer]


async def test_pharmacies_without_a_clinic_share_a_key_as_before(opened_at, meet):
    front, back = await opened_at("Front", "pharmacy"), await opened_at("Back", "pharmacy")
    await meet(front, back)
    customer = await register(front)
    await front.consent.renew()
    await meet(front, back)
    assert await finds(back, "Khin") == [customer]


async def test_a_named_pharmacy_reads_and_brings_no_notice(village, meet):
    desk, doctor, shop = village
    patient = await register(desk)
    await desk.search.begin()
    await desk.consent.renew(devices=[each.key for each in village])
    await meet(*village)
    assert await finds(shop, "Khin") == [patient]
    await doctor.consent.facility.republish([doctor.key, shop.key])  # as after a theft
    assert await doctor.consent.pharmacy_keys.unnamed() == []


async def test_one_press_takes_the_keys_back(village, meet):
    desk, doctor, shop = village
    await share_as_version_7(desk, doctor, shop)
    patient = await register(desk)
    issued = await desk.prescriptions.issue(patient, "Amlodipine 5 mg", "1", times=1, days=5)
    await meet(*village)
    assert await finds(shop, "Khin") == [patient]
    apart = await register(doctor, "Moe")  # encrypted to the key that is about to end
    async with pages_of(desk) as site:
        assert "The pharmacy Shop has access" in await site.get("/today")
        assert "can no longer read" in (await site.post(NOTICE, press=""))[2]
        assert NOTICE not in await site.get("/today")
    await meet(*village)
    await doctor.visits.record(apart, diagnoses=["HIV infection"])
    await meet(*village)
    for each in (patient, apart):
        recipients = EPOCHS.get(desk.state(), each).recipients
        assert shop.desk.secrets().keys().isdisjoint(recipients)
        assert public_key_id(desk.consent.own_key()) in recipients
    assert await finds(shop, "Khin") == []
    assert not await has_search_keys(shop)
    assert await finds(doctor, "Khin") == [patient]
    await shop.stock.shop()
    assert (await shop.prescriptions.give(issued.number, box_empty=True)).receipt.verdict.applied


async def test_the_other_button_keeps_the_pharmacy_and_ends_the_notice_everywhere(village, meet):
    desk, doctor, shop = village
    await share_as_version_7(desk, doctor, shop)
    async with pages_of(desk) as site:
        assert "keeps its access to this clinic" in (await site.post(NOTICE, keep="on"))[2]
    patient = await register(desk)
    await meet(*village)
    assert await doctor.consent.pharmacy_keys.unnamed() == []
    assert await finds(shop, "Khin") == [patient]


async def test_search_keys_alone_are_found_and_taken_back(village, meet):
    desk, _, shop = village
    await shop.search._keys.begin(IndexUse.SEARCH, "shan/mu", readers=[desk.box_key])
    await meet(*village)
    assert [each.name for each in (await desk.consent.separate_pharmacy()).pharmacies] == ["Shop"]
    await meet(*village)
    assert (await has_search_keys(desk), await has_search_keys(shop)) == (True, False)


async def test_a_later_laptop_searches_with_the_key_unless_it_was_expelled(opened_at, meet):
    desk = await opened_at("Desk")
    patient = await register(desk)
    await finds(desk, "Khin")
    doctor = await opened_at("Doctor")
    await meet(desk, doctor)
    await desk.consent.renew()
    await meet(desk, doctor)
    assert await finds(doctor, "Khin") == [patient]
    await desk.search.expel(doctor.key)
    await desk.consent.renew()
    await meet(desk, doctor)
    assert not await has_search_keys(doctor)


@pytest.mark.parametrize("is_first", [False, True])
async def test_an_invited_device_that_claims_the_place_shares_no_search_key(
    opened_at, care_authority, tmp_path, meet, is_first
):
    desk = await opened_at("Desk")
    text = p2pmed.invite(care_authority, role="clinic", place="shan", passphrase=PASSPHRASE)
    newcomer_home(tmp_path / "a", read_invitation(text), "mu", PASSPHRASE, config=Config(port=0))
    async with open_node(tmp_path / "a", passphrase=PASSPHRASE, network=False) as claimant:
        if is_first:
            await claimant.search._keys.begin(IndexUse.SEARCH, readers=[desk.box_key])
        await meet(desk, claimant)
        patient = await register(desk)
        assert await finds(desk, "Khin") == [patient]
        await meet(desk, claimant)
        assert (await claimant.search._patients(name="Khin Su")).closed == 0


@pytest.mark.parametrize("has_key", [False, True])
async def test_a_form_says_whether_the_pharmacy_reads(village, has_key):
    desk = village[0]
    await (share_as_version_7(*village) if has_key else desk.consent.renew())
    readers = desk.closing.audience(await register(desk)).closed_to
    assert "everybody at shan/mu" + ("" if has_key else ", except its pharmacy") in readers
