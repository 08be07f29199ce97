"""An entry stores what it follows from; withdrawal, sheet, bill and reports go by that."""

from __future__ import annotations

import json
import random
import re
from datetime import date, timedelta

import pytest
from toy_scheme import Village

from p2pmed.errors import InvalidArgument, NotFound
from p2pmed.medical import (
    ClinicVisit,
    Demographics,
    MedicationOrder,
    PatientName,
    Procedure,
    VisitDiagnosis,
)
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.clinic_time import clinic_today, local_time
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.patient.chart import chart_origins
from p2pmed.medical.record.origins import NO_ORIGIN, EntryOrigin, resource_origin, with_origin
from p2pmed.values import replace
from tests.medical.care.visits.test_filled_form import rows
from tests.medical.care.visits.test_sheet import AMLODIPINE, DAILY, METFORMIN, words
from tests.medical.care.visits.test_sheet import desk as desk

PAIN, ZINC = "Paracetamol 500 mg tablet", "Zinc 20 mg tablet"
ONCE = {"medicine": "Ampicillin 500 mg injection", "dose": "1", "frequency": "once", "route": "im"}


def giving(medicine, *, times=1, dose=1, **more):
    order = MedicationOrder(medicine=medicine, dose=dose, times=times, days=5, **more)
    return ClinicVisit(orders=(order,))


async def saved(node, patient, visit, **more):
    return (await node.visits.save(patient, visit, **more)).receipt.id


async def sign(node, patient):
    for each in unsigned_orders.kept(node, patient)[0]:
        await each.order(node).issue(patient, "", (), extended=False)


async def of_kind(node, patient, kind):
    return [
        e for e, said in (await node.charts._open(patient)).records if said["resourceType"] == kind
    ]


def test_an_origin_comes_back_and_leaves_other_extensions():
    raw = b'{"extension":[{"url":"x"}],"resourceType":"Basic"}'
    origin = EntryOrigin(event="a" * 32, follows="b" * 32, order=bytes(32), referral=b"r" * 32)
    stored = with_origin(raw, origin)
    assert (resource_origin(json.loads(stored)), with_origin(stored, NO_ORIGIN)) == (origin, raw)
    odd = {"extension": [{"url": "urn:p2pmed:origin", "extension": [{"url": "order"}, 3]}]}
    assert resource_origin(odd) == NO_ORIGIN


def test_no_id_of_an_origin_is_taken_for_a_secret():
    raw = b'{"resourceType":"Basic","code":{"text":"Next"}}'
    ids = (random.Random(each).randbytes(16).hex() for each in range(400))
    stored = [with_origin(raw, EntryOrigin(event=each)) for each in (*ids, "b20", "f32")]
    assert {read_resource(each).category for each in stored} == {read_resource(raw).category}


async def test_a_later_treatment_is_counted_at_its_own_visit_and_is_none(desk):
    node, patient = desk.node, desk.patient
    await saved(node, patient, ClinicVisit(complaints=("Cough",)))
    second = await saved(node, patient, ClinicVisit(complaints=("Fever",)))
    later = await saved(node, patient, giving(ZINC), follows=second)
    await saved(node, patient, giving(METFORMIN, at_pharmacy=True), follows=later)
    await saved(node, patient, ClinicVisit(complaints=("Headache",)))
    await sign(node, patient)
    lines = (await node.reports.register(f"{clinic_today(node):%Y%m}")).lines
    found = [(ZINC in each.treatment, METFORMIN in each.prescribed) for each in lines]
    assert found == [(False, False), (True, True), (False, False)]
    other = (await node.patients.receive(family="Li", age="40")).patient
    with pytest.raises(InvalidArgument, match="another patient"):
        await node.visits.save(other, giving(ZINC), follows=second)


async def test_each_event_cancels_only_its_own_prescription_on_any_device(desk, monkeypatch):
    """No local row helps, and the note with the origin is no closed entry of the record."""
    monkeypatch.setattr(unsigned_orders, "_signed", lambda *_: [])
    node, patient = desk.node, desk.patient
    first = await saved(node, patient, giving(AMLODIPINE, at_pharmacy=True))
    await saved(node, patient, giving(METFORMIN, at_pharmacy=True), follows=first)
    await sign(node, patient)
    assert not (await node.charts._open(patient)).has_closed
    undone = await node.visits.withdraw(first, reason="typing-error")
    assert await desk.takes() == [METFORMIN]
    assert [METFORMIN in each for each in undone.to_do] == [True]
    assert (METFORMIN in await desk.sheet(), AMLODIPINE in desk.papers()[0]) == (True, False)


async def test_same_counts_once_and_names_its_order_also_after_a_correction(desk):
    node, patient = desk.node, desk.patient
    await saved(node, patient, giving(PAIN, dose=2, times=2))
    await desk.save(await desk.open("/give") | {"give": [PAIN]})
    first, again = await of_kind(node, patient, "MedicationDispense")
    assert chart_origins(await node.charts._open(patient)).order == {again: first}
    form = await desk.open("/visit/saved")
    await desk.save(form | {"quantity": ["30", *form["quantity"][1:]], "proposed": [""]})
    corrected = (await of_kind(node, patient, "MedicationDispense"))[-1]
    assert chart_origins(await node.charts._open(patient)).order[corrected] == first != corrected
    assert not (await node.visits.save(patient, giving(PAIN, times=4))).held_because
    [against] = (
        await node.visits.save(patient, replace(giving(PAIN), note="More"))
    ).held_because.values()
    assert "4500 mg" in str(against).replace(",", "")


async def test_another_dose_than_yesterdays_is_a_question_unless_it_replaces_that(desk):
    node, patient = desk.node, desk.patient
    before = local_time(node.desk.now_ms() - 86_400_000)[:10]
    await saved(node, patient, replace(giving(PAIN, dose=2, times=4), at=before))
    order = {"medicine": PAIN, "dose": "2", "times": "3", "days": "3"}
    await desk.save(await desk.open("/give") | rows(order), 400)
    await node.visits._unfinished.drop(patient)
    [checked] = (await node.visits._check(patient, giving(PAIN, dose=2, times=3))).orders
    assert "7000 mg" in checked.parts[0].against[0]
    await desk.save(await desk.open("/give") | rows(order) | {"change": [PAIN]})


async def test_a_sheet_directs_nothing_that_was_changed_or_stopped_since(desk):
    await desk.save(
        await desk.open("/visit") | rows(*(DAILY | {"medicine": e} for e in (AMLODIPINE, ZINC)))
    )
    form = await desk.open("/give") | {"change": [AMLODIPINE], "stop": [ZINC]}
    await desk.save(form | rows(DAILY | {"medicine": AMLODIPINE, "dose": "2"}))
    sheet = desk.papers()[0]
    assert re.search(rf"{AMLODIPINE} 28 tablets \S+ Changed since", sheet)
    assert re.search(rf"{ZINC} 28 tablets \S+ Stop taking", sheet)
    assert (sheet.count("once a day"), sheet.count(f"Stop taking: {ZINC} Next")) == (1, 1)
    assert "Correct it: Added after the visit" in words(desk.page)


async def test_a_ticked_consultation_has_its_own_sheet(desk):
    await desk.save(await desk.open("/visit") | rows(DAILY | {"medicine": AMLODIPINE}))
    form = await desk.open("/give") | {"consultation": ["1"]}
    await desk.save(form | rows(DAILY | {"medicine": ZINC}))
    assert AMLODIPINE not in desk.papers()[0]


@pytest.mark.parametrize("is_closed_later", [False, True])
async def test_a_later_treatment_is_as_restricted_as_its_visit(desk, is_closed_later):
    node, patient = desk.node, desk.patient
    ill = VisitDiagnosis("Gout" if is_closed_later else "Depression")
    first = await saved(node, patient, ClinicVisit(diagnoses=(ill,)))
    await saved(node, patient, giving(ZINC), follows=first)
    if is_closed_later:
        await node.closing.close(patient, *await of_kind(node, patient, "Condition"))
    [given] = await of_kind(node, patient, "MedicationDispense")
    assert node.closing.is_closed(given, patient)


async def test_a_moved_event_names_nothing_of_the_wrong_patient(desk):
    node, patient = desk.node, desk.patient
    first = await saved(node, patient, giving(ZINC))
    visit = replace(
        giving(ZINC, is_repeat=True), next_visit=clinic_today(node).replace(year=2028, day=1)
    )
    later = await saved(node, patient, visit, follows=first)
    other = (await node.patients.receive(family="Li", age="40")).patient
    await node.visits.move(later, other)
    records = (await node.charts._open(other)).records
    [name] = {resource_origin(each).event for _, each in records} - {""}
    assert {resource_origin(each) for _, each in records} == {NO_ORIGIN, EntryOrigin(event=name)}
    assert (
        resource_origin(dict(records)[(await of_kind(node, other, "Appointment"))[0]]).event == name
    )


async def test_a_later_treatment_is_claimed_with_its_visit(opened, meet):
    village = await Village.of(opened, meet)
    node, [patient] = village.clinic, await village.family()
    first = await saved(node, patient, giving("Amlodipine 5 mg"))
    later = await saved(node, patient, giving("Amlodipine 5 mg"), follows=first, happened=True)
    await node.scheme.claim(patient, visit=later)
    claim = node.scheme.show((await node.cashier.bill_of(patient, later)).claim)
    assert sorted((each.item, each.units) for each in claim.lines) == [
        ("amlo5", 10),
        ("consult", 1),
    ]
    with pytest.raises(NotFound):
        await node.scheme.claim(patient)


async def test_what_the_receiver_of_a_referral_records_answers_it(opened, meet):
    village = await Village.of(opened, meet)
    patient, node = await village.person(), village.hospital
    referral = (
        await village.clinic.referrals.send(patient, "shan/county", reason="Pain")
    ).receipt.id
    await village.meet()
    await saved(node, patient, replace(giving(ZINC), diagnoses=(VisitDiagnosis("Gout"),)))
    await operated(node, patient)
    opened_record = await node.charts._open(patient)
    answers = chart_origins(opened_record).referral(node)
    kinds = {e["resourceType"] for at, e in opened_record.records if answers.get(at) == referral}
    assert kinds == {
        "Encounter",
        "Condition",
        "MedicationDispense",
        "Procedure",
        "DeviceUseStatement",
    }


async def operated(node, patient):
    plan = Procedure(patient=patient, code="80146002", performed=str(clinic_today(node)))
    surgery = (await node.surgery.plan(patient, plan)).id
    await node.surgery.implant(surgery, name="Mesh")
    return surgery


async def unpaid(node):
    return [
        (e.left, sorted(line.kind for line in e.lines)) for e in (await node.cashier.unpaid()).bills
    ]


@pytest.mark.parametrize("is_insured", [False, True])
async def test_an_operation_is_on_one_bill_and_is_paid_once(opened, meet, is_insured):
    village = await Village.of(opened, meet)
    node = village.clinic
    [patient, other] = (
        await village.family(2) if is_insured else [await village.person() for _ in "ab"]
    )
    surgery = await operated(node, patient)
    assert await unpaid(node) == [(0, ["device"])]
    await node.cashier.take(patient, prices=("Mesh:50.00",), currency="CNY")
    assert await unpaid(node) == []
    wrong = await operated(node, other)
    assert await unpaid(node) == [(5_000, ["device"])], "another's receipt does not pay it"
    await node.cashier.take(other)
    await node.patients.take_back(other, wrong, reason="wrong-patient")
    assert [left for left, _ in await unpaid(node)] == [-5_000]
    await node.cashier.take(other)
    visit = await saved(node, patient, ClinicVisit(complaints=("Cough",)))
    bill = await node.cashier.bill_of(patient, visit)
    assert [(e.paid, e.left) for e in bill.lines if e.kind == "device"] == [(5_000, 0)]
    with pytest.raises(NotFound):
        await node.cashier.bill_of(patient, surgery)


async def test_a_withdrawn_visit_does_not_say_that_its_next_date_stays(desk):
    node, later = desk.node, clinic_today(desk.node) + timedelta(28)
    for _ in range(2):
        visit = await saved(node, desk.patient, ClinicVisit(note="Well", next_visit=later))
        later += timedelta(7)
    undone = await node.visits.withdraw(visit, reason="typing-error")
    opened = await node.charts._open(desk.patient)
    after = node.visits._whole(opened, next(each for each in opened.items if each.id == visit))
    assert (undone.stays, after.stays) == ((), ())


@pytest.mark.parametrize("has_visit_today", [False, True])
async def test_last_night_s_injection_joins_that_day_s_visit(desk, has_visit_today):
    node, day = desk.node, clinic_today(desk.node) - timedelta(1)
    first = await saved(node, desk.patient, ClinicVisit(complaints=("Cough",), at=day))
    if has_visit_today:
        await saved(node, desk.patient, ClinicVisit(complaints=("Fever",)))
    await desk.save(await desk.open("/give") | {"at": [f"{day}T20:00"]} | rows(ONCE))
    lines = (await node.cashier.bill_of(desk.patient, first)).lines
    assert [each.kind for each in lines] == ["medicine", "fee"]


async def test_same_prints_a_course_once_and_an_injection_twice(desk):
    await desk.save(await desk.open("/visit") | rows(DAILY | {"medicine": ZINC}, ONCE))
    await desk.save(await desk.open("/give") | {"give": [ZINC, ONCE["medicine"]]})
    sheet = desk.papers()[0]
    assert [*map(sheet.count, ("once a day", "Extra supply of the same", "once only"))] == [1, 1, 2]
    items = (await desk.node.charts.read(desk.patient)).medicines.items
    left = {e.name: (date.fromisoformat(e.until) - clinic_today(desk.node)).days for e in items}
    assert left == {ZINC: 56, ONCE["medicine"]: 1}


@pytest.mark.parametrize("is_counted", [False, True])
async def test_a_return_to_a_lot_that_was_counted_since_asks_for_a_count(desk, is_counted):
    node = desk.node
    await node.stock.receive(ZINC, "100", lot="A")
    await node.stock.count(ZINC, "100")
    visit = await saved(node, desk.patient, giving(ZINC))
    await (node.stock.count(ZINC, "100") if is_counted else node.medicines.book())
    undone = await node.visits.withdraw(visit, reason="never-happened")
    opened = await node.charts._open(desk.patient)
    after = node.visits._whole(opened, next(each for each in opened.items if each.id == visit))
    assert [*undone.to_do] == node.visits._left_to_do(opened, after, "never-happened")
    assert [f"Count it again: {ZINC}" in each for each in undone.to_do] == [True] * is_counted


@pytest.mark.parametrize(("medicine", "status"), [(PAIN, 400), (AMLODIPINE, 200)])
async def test_yesterday_s_course_typed_again_is_added_and_a_refill_is_not(desk, medicine, status):
    times, days = (3, 5) if medicine == PAIN else (1, 28)
    order = MedicationOrder(medicine=medicine, dose=2, times=times, days=days)
    await saved(
        desk.node,
        desk.patient,
        ClinicVisit(orders=(order,), at=clinic_today(desk.node) - timedelta(1)),
    )
    typed = {"medicine": medicine, "dose": "2", "times": str(times), "days": str(days)}
    await desk.save(await desk.open("/give") | rows(typed), status)


@pytest.mark.parametrize("tick", ["give", "change"])
async def test_an_order_is_corrected_twice_without_being_added_to_its_successor(desk, tick):
    node, typed = desk.node, {"medicine": PAIN, "dose": "2", "times": "4", "days": "3"}
    await node.stock.receive(PAIN, "500", lot="A")
    first = await saved(node, desk.patient, giving(PAIN, dose=2, times=3))
    await desk.save(await desk.open("/give") | {tick: [PAIN]} | rows(*[typed] * (tick == "change")))
    await node.stock.count(PAIN, "400")
    for days in (4, 2):
        stored = await node.visits.read(first)
        orders = (replace(stored.visit.orders[0], days=days),)
        amended = await node.visits.amend(stored.record, replace(stored.visit, orders=orders))
        assert ("Count it again" in str(amended.to_do)) == (days == 4)
    successor, corrected = await of_kind(node, desk.patient, "MedicationDispense")
    assert chart_origins(await node.charts._open(desk.patient)).order == {successor: corrected}
    assert bool((await node.visits.save(desk.patient, giving(PAIN))).held_because) == (
        tick == "change"
    )


async def test_the_form_stops_what_an_allergy_has_ended_and_the_sheet_says_so(desk):
    name = "Amoxicillin 500 mg capsule"
    await desk.save(
        await desk.open("/visit") | rows({"medicine": name, "dose": "1", "times": "3", "days": "7"})
    )
    await desk.send(f"{desk.at}/allergy", [("to", "Amoxicillin"), ("reaction", "hives")])
    sheet = await desk.sheet()
    assert (f"Stop taking: {name} (Allergy)" in sheet, "3 times" in sheet) == (True, False)
    form = await desk.open("/give")
    assert f"Stop: {name} (Allergy)" in words(desk.page)
    await desk.save(form | {"stop": [name]})
    assert (f"Stop taking: {name}" in desk.papers()[0], "3 times" in desk.page) == (True, False)
    assert "to stop taking" not in await desk.clinic.get(desk.at)


@pytest.mark.parametrize("is_first_withdrawn", [False, True])
async def test_same_twice_is_still_one_course(desk, is_first_withdrawn):
    node, patient = desk.node, desk.patient
    visit = await saved(node, patient, ClinicVisit(note="Seen"))
    first = await saved(node, patient, giving(PAIN, dose=2, times=3), follows=visit)
    for _ in range(2):
        await desk.save(await desk.open("/give") | {"give": [PAIN]})
    if is_first_withdrawn:
        await node.visits.withdraw(first, reason="written-twice")
    assert (await desk.sheet()).count("3 times a day") == 1
    assert not (await node.visits.save(patient, giving(PAIN, dose=2))).held_because
    assert (await node.visits.save(patient, giving(PAIN))).held_because


@pytest.mark.parametrize(("reason", "named"), [("never-happened", 0), ("wrong-patient", 1)])
async def test_an_allergy_answer_of_its_own_is_doubted_only_for_the_wrong_patient(
    desk, reason, named
):
    await desk.send(f"{desk.at}/allergy", [("none", "1")])
    visit = await saved(desk.node, desk.patient, ClinicVisit(note="Seen"))
    assert len((await desk.node.visits.withdraw(visit, reason=reason)).stays) == named


async def test_an_allergy_from_before_an_earlier_visit_is_not_doubted(desk):
    await desk.send(f"{desk.at}/allergy", [("to", "Penicillin"), ("reaction", "hives")])
    await saved(desk.node, desk.patient, ClinicVisit(note="Seen"))
    mistake = await saved(desk.node, desk.patient, ClinicVisit(note="Somebody else"))
    assert not (await desk.node.visits.withdraw(mistake, reason="wrong-patient")).stays


async def test_what_is_written_outside_the_form_stores_the_visit_that_it_follows(desk):
    node, patient = desk.node, desk.patient
    await node.prescriptions.issue(patient, METFORMIN, "1", days=5)
    first = await saved(node, patient, ClinicVisit(note="Morning"))
    second = await saved(node, patient, ClinicVisit(note="Noon"))
    await node.visits.amend(first, ClinicVisit(note="Early"))
    await node.prescriptions.issue(patient, AMLODIPINE, "1", days=5)
    await node.medicines.give(patient, ZINC, "1", times=1, days=5)
    await operated(node, patient)
    await desk.send(f"{desk.at}/give", [("medicine", PAIN), ("quantity", "4"), ("act", "check")])
    assert re.search(rf"Given today \S+ {ZINC}", words(desk.page))
    lines = (await node.cashier.bill_of(patient, second)).lines
    assert sorted(each.kind for each in lines) == ["device", "fee", "medicine"]
    sheet = await desk.sheet()
    assert all(each in sheet for each in (ZINC, METFORMIN, AMLODIPINE))
    assert [each.medicine for each in (await node.visits.read(second)).visit.orders] == [AMLODIPINE]
    for visit in (second, first):
        await node.visits.withdraw(visit, reason="never-happened")
    assert await desk.takes() == [METFORMIN, ZINC]


async def test_same_is_not_asked_whether_it_is_meant_instead(desk):
    await saved(desk.node, desk.patient, giving(ZINC))
    for more, is_asked in (({}, True), ({"is_repeat": True}, False)):
        [order] = (await desk.node.visits._check(desk.patient, giving(ZINC, **more))).orders
        told = " ".join(order.parts[0].notes)
        assert ("is there already" in told, "on top?" in told) == (True, is_asked)


async def test_two_computers_agree_on_the_shelf_after_the_night(opened_at, meet):
    """One hands out, the other corrects that before it is booked, and the first withdraws it."""
    one, other = nodes = await opened_at("One"), await opened_at("Other")
    await meet(*nodes)
    await one.facility.admit(other.key)
    await meet(one, other)
    await one.medicines.adopt()
    await one.stock.receive(ZINC, "500", lot="A")
    who = Demographics(patient=one.patients.new_pseudonym(), names=(PatientName(text="Li"),))
    patient, _ = await one.patients.register(who, readers=[other.consent.own_key()])
    visit = await saved(one, patient, giving(ZINC, amount=18))
    await meet(*nodes)
    visit = (await other.visits.amend(visit, giving(ZINC, amount=12))).receipt.id
    await meet(*nodes)
    await one.visits.withdraw(visit, reason="never-happened")
    for _ in range(2):  # each books what it gave, and an hour later undoes what it took back
        for node in nodes:
            await node.medicines.book()
        await meet(*nodes)
    assert [[each.quantity for each in node.stock.show().lying] for node in nodes] == [[500]] * 2


async def test_a_clear_dose_names_the_day_s_sum_that_was_compared(desk):
    await saved(desk.node, desk.patient, giving(PAIN, dose=2, times=3))
    once = MedicationOrder(medicine=PAIN, dose=1, frequency="once")
    [verdict] = (await desk.node.visits._check(desk.patient, ClinicVisit(orders=(once,)))).orders
    [dose] = (each for each in verdict.parts[0].whole.checks if each.name == "dose")
    assert dose.fact == "500 mg a day; with what else is taken today, 3500 mg a day"


async def test_a_course_that_has_ended_adds_nothing_to_today_s(desk):
    long_ago = clinic_today(desk.node) - timedelta(6)
    await saved(desk.node, desk.patient, replace(giving(PAIN, dose=2, times=4), at=long_ago))
    once = MedicationOrder(medicine=PAIN, dose=2, frequency="once")
    [verdict] = (await desk.node.visits._check(desk.patient, ClinicVisit(orders=(once,)))).orders
    assert [each.fact for each in verdict.parts[0].whole.checks if each.name == "dose"] == [
        "1000 mg a day"
    ]
