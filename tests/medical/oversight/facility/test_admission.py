"""A clinic admits a laptop in one step, and a stolen laptop leaves no friend behind."""

import pytest
from one_clinic import place_of
from served_pages import pages_of

from p2pmed.app.web.pages.rights import may_write
from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.local import put_rows
from p2pmed.identity.revocation import RevocationReason
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import Layer
from p2pmed.medical import Category, ClinicVisit, Demographics, MedicationOrder, PatientName
from p2pmed.medical.oversight.facility.answers import clinic_lines
from p2pmed.medical.oversight.facility.rules import FacilityAdmit, FacilityJoin
from p2pmed.medical.patient.search.service import NAMES
from p2pmed.medical.record.access.parties import devices_at
from p2pmed.medical.record.cards import cards_of
from p2pmed.medical.record.consent import EPOCHS
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.policy import Audience
from p2pmed.medical.runtime.views.log_follower import RENEWAL_MS
from p2pmed.medical.supply.prices.rules import LoosePrice, LoosePrices
from p2pmed.medical.supply.stockbook.flows import measures, stock_changes
from p2pmed.mesh.colleagues import FacilityKeep, Joined, has_lost_admission, note_joined
from p2pmed.mesh.outdated_meshes import CountyOutdated, OutdatedMesh

TABLETS = "Paracetamol 500 mg tablet"
invited = pytest.mark.parametrize("way", ["invited"])


async def register(node, family="Khin"):
    person = {"given": ["Su"], "birth_date": "1985-04-05", "gender": "female"}
    return (await node.registration.receive(family=family, **person)).patient


async def names(node):
    return sorted(each.name for each in (await node.facility.show()).devices)


@pytest.mark.promise("privacy.md", "A laptop that a clinic")
async def test_a_laptop_that_worked_alone_brings_its_work_along(laptops):
    east, west = await laptops.open("East"), await laptops.open("West")
    ours, hers = await register(east), await register(west, "Moe")
    await east.search._patients(name="Khin")
    await west.search._patients(name="Moe")
    await west.medicines.country("general")
    await west.medicines.adopt()
    await west.stockbook.receive(TABLETS, "100", lot="L1", expiry="2039-01")
    order = MedicationOrder(medicine=TABLETS, dose=1, times=2, days=5)
    visit = await west.visits.save(hers, ClinicVisit(orders=(order,), no_known_allergy=True))
    await west.cashier.take(hers, prices=(f"{TABLETS}:0.10",), currency="CNY")
    await west.visits.record(hers, diagnoses=["HIV infection"])
    sheet = await west.prescriptions.issue(hers, "Amlodipine 5 mg", "1", times=1, days=5)
    await west.medicines.book()
    await laptops.admit(east, west)
    for each in (east, west):
        assert await names(each) == ["East", "West"]
        assert (await each.facility.show()).patients_to_come == 0
        found = await each.search._patients(birth="1985-04-05")
        assert {one.patient for one in found.patients} == {ours, hers}
        assert sum(lot.quantity for lot in each.stockbook.show().lying) == 90
        today = each.desk.days.this_day()
        [changes] = stock_changes(each.desk, (), today, today)[0].values()
        moved = measures(changes, today, today)
        assert [moved[e] for e in ("received", "used", "adjusted", "closing")] == [100, 10, 0, 90]
        assert (await each.cashier.month()).receipts == 1
        assert [e.patient for e in (await each.prescriptions.listed()).prescriptions] == ["Su Moe"]
        assert len((await each.cashier.bill_of(hers, visit.receipt.id)).receipts) == 1
        assert [e.name for e in (await each.charts.read(hers)).problems.items] == ["HIV infection"]
    for written in (
        await east.prescriptions.cancel(sheet.number, reason="mistake"),
        await east.visits.withdraw(visit.receipt.id, reason="typing-error"),
        await east.consent.rotate(hers),
    ):
        assert getattr(written, "receipt", written).verdict.applied


@invited
async def test_an_enrolled_laptop_that_joins_an_invited_one_is_no_rival(laptops, opened_at):
    east = await laptops.open("East")
    west = await opened_at("West", place=place_of(east))
    await laptops.admit(east, west)
    for each in (east, west):
        assert {*devices_at(each.desk, place_of(east))} == {east.key, west.key}
    assert "same_name" not in {each.code for each in east.findings.now()}
    stranger = await laptops.open("East", folder="stranger")
    await laptops.sync(east, west, stranger)
    assert {*devices_at(west.desk, place_of(east))} == {east.key, west.key}
    assert "same_name" in {each.code for each in east.findings.now()}


@pytest.mark.parametrize("way", ["one place"])
async def test_what_waits_from_an_earlier_release_reaches_the_colleagues_shelf(laptops):
    east, west = await laptops.open("East"), await laptops.open("West")
    await laptops.admit(east, west)
    await east.stock.item("gloves", "Gloves")
    await east.stock.receive("gloves", "100", lot="L1")
    loose, today = east.medicines.loose, east.desk.days.this_day()
    waiting, _ = loose.rows(b"n" * 12, "gloves", (("L1", 30),), source=loose.store, day=today)
    put_rows(east.desk.disk, [waiting])  # version 0.7 stored no time, and wrote no note
    await loose.notify_new_readers()
    await laptops.sync(east, west)
    for left in (70, 65):
        for each in (east, west):
            await each.medicines.loose.refresh()
            assert [lot.quantity for lot in each.stock.show().lying] == [left]
        await west.stock.count("gloves", "65", lot="L1")
        await loose.book()
        await laptops.sync(east, west)


async def test_both_laptops_say_who_waits_and_one_press_admits(laptops, way):
    east, west = await laptops.open("East"), await laptops.open("West")
    await laptops.sync(east, west)
    if way != "one place":
        assert (await east.facility.show()).waiting == ()
        with pytest.raises(NotFound, match="has not asked to join this clinic"):
            await east.facility.admit(west.key)
        await west.facility.join("East")
        await laptops.sync(east, west)
    short_id = (await west.facility.show()).short_id
    async with pages_of(east) as clinic, pages_of(west) as newcomer:
        assert "This computer is waiting to join" in await newcomer.get("/today")
        assert short_id in await clinic.get("/today")
        await clinic.post("/acts/facility.admit", device=west.key.hex())
        shown = await east.facility.show()
        assert sorted(each.name for each in (*shown.devices, *shown.arriving)) == ["East", "West"]
        await laptops.sync(east, west)
        assert await names(west) == ["East", "West"]
        assert all(["admitted" not in await each.get("/today") for each in (clinic, newcomer)])


@pytest.mark.parametrize("way", ["one place"])
@pytest.mark.parametrize(("first", "may"), [("clinic", True), ("hospital", False)])
async def test_without_a_county_each_laptop_sets_prices(laptops, opened_at, first, may):
    east, west = await opened_at("East", [first, "authority"]), await laptops.open("West")
    price = LoosePrices((LoosePrice("zinc", 1, "shan/mu", 10, "CNY", 0, 0),))
    assert (await west.submit(price)).verdict.code == "role_missing"
    await laptops.admit(east, west)
    assert (await west.submit(price)).verdict.applied == may == may_write(west, "price.list")
    assert not may_write(west, "drug.recall")


async def test_a_refused_laptop_stays_apart_and_may_ask_again(laptops):
    east, west = await laptops.open("East"), await laptops.open("West")
    patient = await register(east)
    await laptops.sync(east, west)
    await west.facility.join("East")
    await laptops.sync(east, west)
    assert (await east.facility.refuse(west.key)).waiting == ()
    await laptops.sync(east, west)
    assert not west.opener.grants(patient)
    shown = await west.facility.show()
    assert (shown.waits_for, shown.refused_by) == ("", place_of(east))
    async with pages_of(west) as pages:
        assert "has not admitted this computer" in await pages.get("/today")
        await pages.post("/acts/facility.withdraw", press="")
        assert "admitted" not in await pages.get("/today")
    await laptops.admit(east, west)
    assert west.opener.grants(patient)


@invited
async def test_nothing_follows_if_a_stranger_admits_the_clinic_or_joins_unadmitted(laptops):
    east, stranger = await laptops.open("East"), await laptops.open("Stranger")
    patient = await register(east)
    await laptops.sync(east, stranger)
    await stranger.facility.join("East")
    await laptops.sync(east, stranger)
    admission = Draft(body=lambda ids: FacilityAdmit(east.key, ids[0]))
    _, admit = await stranger.submit_drafts(
        [stranger.consent.facility.key_with(east.key), admission]
    )
    assert not (await stranger.submit(FacilityJoin(admit.id, was_last=True))).verdict.applied
    await laptops.sync(east, stranger)
    assert (await names(east), stranger.opener.grants(patient)) == (["East"], [])


@invited
async def test_two_that_admit_each_other_apart_both_stay_until_one_refuses(laptops):
    east, west = await laptops.open("East"), await laptops.open("West")
    await laptops.sync(east, west)
    await east.facility.join("West")
    await west.facility.join("East")
    await laptops.sync(east, west)
    await east.facility.admit(west.key)
    await west.facility.admit(east.key)
    await laptops.sync(east, west)
    assert place_of(east) != place_of(west)
    await west.facility.refuse(east.key)
    await laptops.sync(east, west)
    assert await names(west) == ["East", "West"]


@invited
async def test_three_laptops_of_one_name_become_one_clinic_once_two_have_asked(laptops):
    """As from one kit. Until the third asks, it may be the clinic that the second has meant."""
    every = first, second, third = [await laptops.open("Mu", folder=each) for each in "abc"]
    patient = await register(second)
    await laptops.admit(first, second, third)
    assert not first.opener.grants(patient)
    await third.facility.join(place_of(first))
    await laptops.sync(*every)
    assert [bool(each.opener.grants(patient)) for each in every] == [True, True, False]
    await second.facility.admit(third.key)
    await laptops.sync(*every)
    assert third.opener.grants(patient)
    shown = await third.facility.show()
    assert f"Mu ({shown.short_id})" in clinic_lines(plain(shown))[0]


@invited
async def test_two_admissions_that_were_made_apart_both_hold(laptops):
    every = east, west, north, south = [await laptops.open(each) for each in "EWNS"]
    await laptops.admit(east, west, north, south)
    for each in (north, south):
        await each.facility.join(place_of(east))
    await laptops.sync(*every)
    await east.facility.admit(north.key)
    await west.facility.admit(south.key)
    await laptops.sync(*every)
    patient = await register(north)
    await laptops.sync(*every)
    assert all(each.opener.grants(patient) for each in every)


@invited
async def test_a_policy_that_keeps_a_category_back_holds_at_an_admission(laptops):
    east, west = await laptops.open("East"), await laptops.open("West")
    await east.consent.facility.set_policy({Category.HIV_STI: (Audience.DEVICE,)})
    patient = await register(east)
    await east.visits.record(patient, diagnoses=["HIV infection"])
    sheet = await east.prescriptions.issue(patient, "Dolutegravir 50 mg", "1", times=1, days=5)
    await laptops.admit(east, west)
    assert Category.HIV_STI not in west.opener.ring(patient).categories
    assert "Dolutegravir" not in str(west.prescriptions.show(sheet.number).medicine)


@pytest.mark.parametrize("way", ["one place"])
@pytest.mark.parametrize("strict", [0, 1])
async def test_an_admission_shares_what_both_policies_allow_and_says_the_rest(laptops, strict):
    """Whichever laptop has the stricter policy, and although the other's is newer."""
    both = east, west = await laptops.open("East"), await laptops.open("West")
    await both[strict].consent.hand_out(category=Category.HIV_STI, audiences=["device"])
    await laptops.sync(*both)
    await both[1 - strict].consent.hand_out(category=Category.SURGERY, audiences=["facility"])
    ours, hers = await register(east), await register(west, "Moe")
    await laptops.sync(*both)
    shown = await east.facility.admit(west.key)
    assert shown.kept_back == (Category.HIV_STI,)
    assert "Not shared" in clinic_lines(plain(shown))[-2]
    await east.consent.own_place.run()
    await laptops.sync(*both)
    await east.consent.hand_out(category=Category.SURGERY, audiences=["facility"])
    await laptops.sync(*both)
    for node, patient in ((east, hers), (west, ours)):
        held = node.opener.ring(patient).categories
        assert (Category.GENERAL in held, Category.HIV_STI in held) == (True, False)
    await west.consent.share_restricted()
    await laptops.sync(*both)
    assert (Category.HIV_STI in east.opener.ring(hers).categories) == bool(strict)


@pytest.mark.parametrize("way", ["one place"])
async def test_an_admission_says_that_the_shared_key_opens_to_a_stricter_laptop(laptops):
    east, west, north = [await laptops.open(each) for each in ("East", "West", "North")]
    await north.consent.hand_out(category=Category.HIV_STI, audiences=["device"])
    await laptops.sync(east, west, north)
    await east.consent.hand_out(category=Category.HIV_STI, audiences=["facility"])
    await laptops.admit(east, west)
    ours, hers = await register(east), await register(north, "Moe")
    shown = await east.facility.admit(north.key)
    await laptops.sync(east, west, north)
    assert Category.HIV_STI in north.opener.ring(ours).categories
    assert Category.HIV_STI not in east.opener.ring(hers).categories
    assert (
        "can read everything that the clinic as a whole may read" in clinic_lines(plain(shown))[-1]
    )


@invited
async def test_a_move_waits_for_no_older_village(laptops, opened_at):
    east, west = await laptops.open("East"), await laptops.open("West")
    county = await opened_at("Shan", "county", "shan")
    await county.submit(CountyOutdated((OutdatedMesh(bytes(32), "shan/tam"),)))
    await laptops.admit(east, west, county)
    assert county.desk.describe(west.key).place == place_of(east)


@pytest.mark.promise("threats.md", "a stolen laptop that admits")
async def test_only_those_stay_whom_the_revoker_keeps(laptops, opened_at):
    stolen, nurse, friend, further = [await laptops.open(each) for each in "SNFG"]
    county = await opened_at("Shan", "county", "shan")
    patient = await register(stolen)
    await laptops.admit(stolen, nurse)
    await laptops.admit(stolen, friend, nurse)
    await laptops.admit(friend, further, nurse, county)
    for author in (stolen, friend, further):
        kept = await author.submit(FacilityKeep(stolen.key, (friend.key,), ()))
        assert kept.verdict.code == "issuer_not_above"
    with pytest.raises(Invalid, match="no computer confirms itself"):
        await stolen.service("itself").revoke(stolen.key, keep=(friend.key,))
    revoked = await county.service("itself").revoke(stolen.key, keep=(nurse.key,))
    assert {each.name for each in revoked.held.admitted} == {*"NFG"}
    assert {each.name for each in revoked.dropped} == {*"FG"}
    await laptops.sync(county, nurse)
    await nurse.visits.record(patient, diagnoses=["Depression"])
    assert await names(nurse) == ["N"]
    assert friend.desk.secrets().keys().isdisjoint(EPOCHS.get(nurse.state(), patient).recipients)
    await laptops.sync(county, nurse, friend, further)
    assert friend.opener.grants(patient) == further.opener.grants(patient) == []
    assert all(each.was_dropped for each in (await nurse.facility.show()).waiting)


@invited
async def test_no_list_waits_while_the_keys_change_after_a_theft(
    laptops, opened_at, meet, monkeypatch
):
    stolen, nurse = await laptops.open("Stolen"), await laptops.open("Nurse")
    county = await opened_at("Shan", "county", "shan")
    await register(stolen)
    await laptops.admit(stolen, nurse, county)
    await county.service("itself").revoke(stolen.key, keep=(nurse.key,))
    await meet(county, nurse)
    await nurse.views.refresh(NAMES)
    now = nurse.desk.now_ms()
    monkeypatch.setattr(nurse.opener, "now_ms", lambda: now)
    assert await nurse.consent.turning.run() == 1
    queued = "SELECT count(*) FROM queued WHERE view = ?", (NAMES.name,)
    assert nurse.views.query(NAMES, *queued) == [(0,)]
    now += RENEWAL_MS
    assert nurse.views.query(NAMES, *queued) == [(1,)]


@invited
async def test_two_laptops_cannot_vouch_for_each_other(laptops):
    east, west = await laptops.open("East"), await laptops.open("West")
    await laptops.admit(east, west)
    view = Layer(east.state())
    assert not has_lost_admission(view, west.key)
    note_joined(view, east.key, Joined(1, bytes(32), west.key, place_of(east)), was_last=False)
    assert [has_lost_admission(view, each.key) for each in (east, west)] == [True, True]


async def test_a_laptop_that_was_dropped_by_mistake_is_kept_later(laptops, opened_at):
    east, west = await laptops.open("East"), await laptops.open("West")
    county = await opened_at("Shan", "county", "shan")
    patient = await register(east)
    await laptops.admit(east, west, county)
    itself = county.service("itself")
    assert (await itself.revoke(east.key, reason=RevocationReason.SUPERSEDED)).dropped == ()
    assert len((await itself.revoke(east.key, keep_none=True)).dropped) == 1
    await laptops.sync(county, west)
    assert not west.opener.grants(patient)
    assert "with `--keep " in clinic_lines(plain(await west.facility.show()))[1]
    await itself.revoke(east.key, keep=(west.key,))
    await laptops.sync(county, west)
    assert (await west.visits.record(patient, diagnoses=["Cough"])).receipt.verdict.applied


@invited
async def test_a_replacement_may_have_any_name_once_it_names_the_clinic(laptops, opened_at):
    east, west, spare = [await laptops.open(each) for each in ("East", "West", "Spare")]
    county = await opened_at("Shan", "county", "shan")
    patient, itself = await register(east), county.service("itself")
    await laptops.admit(east, west, spare, county)
    await itself.revoke(east.key, keep=(west.key,))
    await itself.replace(east.key, spare.key)
    await laptops.sync(west, spare, county)
    assert place_of(spare) == "shan/mu/Spare"  # the county's word alone takes nobody's patients
    await spare.facility.join(place_of(west))
    await laptops.sync(west, spare, county)
    assert (await spare.visits.record(patient, diagnoses=["Cough"])).receipt.verdict.applied
    assert (await west.facility.show()).waiting == ()


@pytest.mark.parametrize("way", ["one place"])
async def test_a_laptop_that_is_to_leave_loses_a_key_that_came_without_a_join(laptops, opened_at):
    """The ledger may order the decision between a new key and the admission that goes with it."""
    stolen, nurse, friend = [await laptops.open(each) for each in "SNF"]
    county = await opened_at("Shan", "county", "shan")
    await laptops.admit(stolen, nurse, friend, county)
    await stolen.submit_drafts([stolen.consent.facility.key_with(friend.key)])
    await laptops.sync(stolen, nurse, friend, county)
    await county.submit(FacilityKeep(stolen.key, (nurse.key,), (friend.key,)))
    await county.service("itself").revoke(stolen.key, keep=(nurse.key,))
    await laptops.sync(county, nurse)
    assert await names(nurse) == ["N"]


@invited
async def test_a_colleague_fills_a_prescription_by_its_number(laptops):
    east, west = await laptops.open("East"), await laptops.open("West")
    sheet = await east.prescriptions.issue(await register(east), TABLETS, "1", times=2, days=5)
    await laptops.admit(east, west)
    assert (await west.prescriptions.give(sheet.number, box_empty=True)).receipt.verdict.applied


@invited
async def test_an_erased_patient_holds_up_no_admission_and_no_export(laptops, tmp_path):
    east, west = await laptops.open("East"), await laptops.open("West")
    who = Demographics(patient=east.patients.new_pseudonym(), names=(PatientName(text="Gus"),))
    card = await east.cards.open(
        (await east.cards.enrol(who, pin="582947")).card.text, pin="582947"
    )
    await east.erasure.erase_patient(
        who.patient, reason=ShredReason.PATIENT_WISH, for_good=True, by=card
    )
    await laptops.admit(east, west)
    assert (await west.facility.show()).patients_to_come == 0
    assert (await west.exports.fhir(tmp_path / "out")).unreadable == {"patients": 0, "records": 0}


@invited
async def test_a_colleague_makes_a_first_card_also_after_a_loss(laptops, opened_at):
    east, west = await laptops.open("East"), await laptops.open("West")
    await laptops.admit(east, west)
    first, second = await register(east), await register(east)
    await laptops.sync(east, west)
    await west.cards.make(first)
    county = await opened_at("Shan", "county", "shan")
    await laptops.sync(east, west, county)
    await county.service("itself").revoke(east.key, keep=(west.key,))
    await laptops.sync(west, county)
    await west.cards.make(second)
    await west.catch_up()
    assert all(cards_of(west.state(), each) for each in (first, second))
