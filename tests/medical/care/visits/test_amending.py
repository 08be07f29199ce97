"""The typed visit: its fields, its orders, and corrections that no random history makes."""

from __future__ import annotations

import json
import re
from datetime import date, timedelta
from decimal import Decimal

import pytest
from homes import PASSPHRASE
from served_pages import pages_of
from toy_scheme import Village

from p2pmed.errors import Conflict, Invalid, InvalidArgument, NotFound
from p2pmed.functions.answers import plain
from p2pmed.medical import (
    Additive,
    AllergyIntolerance,
    Certainty,
    ClinicVisit,
    DangerHandled,
    Demographics,
    DoseStep,
    LabTest,
    Measurements,
    MedicationOrder,
    PatientName,
    PrescriptionTerms,
    Quantity,
    UnitStatus,
    VisitDiagnosis,
)
from p2pmed.medical.care.prescriptions import open_papers
from p2pmed.medical.care.visits import formatters
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.orders.repeat_orders import repeated, repeats
from p2pmed.medical.care.visits.sheet import visit_sheet
from p2pmed.medical.insurance.scheme import formatters as scheme_words
from p2pmed.medical.supply.medicines.gate import Against
from p2pmed.medical.supply.medicines.parts import joined
from p2pmed.values import replace

SALINE, CEFTRIAXONE = "Sodium-chloride 0.9% 500 ml infusion", "Ceftriaxone 1 g injection"
ZINC = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, unit="tablet", times=1, days=10)
ADDED = Additive(medicine=CEFTRIAXONE, dose=1, unit="ampoule")
DRIP = MedicationOrder(medicine=SALINE, dose=500, unit="ml", times=1, days=3, additives=(ADDED,))
GTIN = "09506000134352"
PACK = f"(01){GTIN}(21)A0001"
TAPER = MedicationOrder(
    medicine="Prednisolone 5 mg tablet",
    dose=4,
    unit="tablet",
    times=1,
    days=3,
    steps=(DoseStep(dose=2, days=3), DoseStep(dose=0.5, days=4)),
    directions="after breakfast",
)


@pytest.fixture
async def mu(opened_at):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    return node


async def person(node, allergy="", born="1990-01-01", readers=()):
    patient, names = node.patients.new_pseudonym(), (PatientName(text="Mo"),)
    who = Demographics(patient=patient, names=names, birth_date=born, gender="female")
    await node.patients.register(who, readers=readers)
    if allergy:
        await node.patients.add(AllergyIntolerance(patient=patient, substance=allergy))
    return patient


async def save(node, patient, **fields):
    return (await node.visits.save(patient, ClinicVisit(**fields), because="known")).receipt.id


async def amend(node, record, because="", **fields):
    stored = await node.visits.read(record)
    return await node.visits.amend(stored.record, replace(stored.visit, **fields), because=because)


def stock(node, name):
    return node.medicines.find(name).medicines[0].stock


async def taken(node, patient):
    return sorted(each.name for each in (await node.charts.read(patient)).medicines.items)


@pytest.mark.parametrize(
    ("fields", "wrong"),
    [
        ({"pregnant": "false"}, "pregnant"),
        ({"complaint": "Cough"}, "visit"),
        ({"next_visit": "soon"}, "next_visit"),
        ({"measurements": {"weight": {"value": 9, "unit": "stone"}}}, "weight"),
        ({"measurements": {"pulse": float("nan")}}, "pulse"),
        ({"orders": [{"dose": 1}]}, "orders"),
        ({"orders": [{"medicine": "Zinc", "amount": -1}]}, "amount"),
        ({"orders": [{"medicine": "Zinc", "days": 1.5}]}, "days"),
        ({"orders": [{"medicine": "Zinc", "dose": 1, "steps": [{"dose": 2, "days": 1}]}]}, "steps"),
    ],
)
def test_a_wrong_field_is_named(fields, wrong):
    with pytest.raises(InvalidArgument) as raised:
        ClinicVisit.from_argument("visit", fields)
    assert raised.value.field == wrong


async def test_a_visit_that_cannot_be_is_refused_and_nothing_is_written(mu):
    patient = await person(mu)
    for fields in (
        {"at": "0001-01-01"},
        {"at": "1900-01-01T10:00:00"},
        {"at": "9999-12-31T23:59:59"},
        {"next_visit": "9999-12-31"},
        {"diagnoses": [{"name": "Toe", "code": "big"}]},
        {"orders": [replace(ZINC, start=date(2072, 1, 1))]},
        {"orders": [replace(ZINC, times=25)]},
        {"orders": [replace(ZINC, medicine=" ")]},
        {"orders": [replace(ZINC, pack=PACK, amount=0)]},
        {"orders": [replace(ZINC, at_pharmacy=True, terms=PrescriptionTerms(repeats=-1))]},
    ):
        with pytest.raises(Invalid):
            await save(mu, patient, note="x", **fields)
    assert len(await mu.timelines.of(patient)) == 1


def test_a_measurement_is_a_quantity_in_its_usual_unit():
    measured = Measurements(
        temperature=Quantity(value=Decimal("101.3"), unit="[degF]"), weight=3.255
    )
    assert measured.temperature == Quantity(value=Decimal("38.5"), unit="Cel")
    assert measured.weight == Quantity(value=Decimal("3.255"), unit="kg")


async def test_every_field_comes_back_and_saving_it_again_changes_nothing(mu, ask):
    """By the command's JSON too, also without its empty fields."""
    patient, today = await person(mu), date.today()
    await save(mu, patient, takes=("Aspirin",), at=today - timedelta(9))
    visit = ClinicVisit(
        complaints=("Cough", "Raped"),
        measurements=Measurements(systolic=190, diastolic=125, weight=61.255, glucose="Lo"),
        diagnoses=(
            VisitDiagnosis("Malaria", certainty=Certainty.SUSPECTED),
            VisitDiagnosis("Toe", "M10"),
        ),
        tests=(
            LabTest("Haemoglobin", Quantity(value=Decimal("9.5"), unit="g/dL")),
            LabTest("Malaria test", "negative", restricted=True),
        ),
        procedures=("Wound dressing",),
        orders=(
            DRIP,
            replace(TAPER, start=today + timedelta(1)),
            replace(ZINC, amount=0, lasting=False),
        ),
        stopped=("Aspirin",),
        takes=("Ginger tea",),
        danger_signs=("Cannot stand",),
        danger_handled=DangerHandled.SENT,
        pregnant=True,
        pregnancy_status=True,
        last_period=today - timedelta(100),
        no_known_allergy=True,
        note="Two\nlines",
        next_visit=today + timedelta(7),
    )
    saved = await ask(mu, "visits.save", patient=patient.hex(), visit=plain(visit), happened=True)
    read = await ask(mu, "visits.read", record=saved["visit"])
    printed = json.loads("\n".join(formatters.stored(read)))
    assert ClinicVisit.from_argument("visit", {**printed, "at": None}) == visit
    again = await ask(mu, "visits.amend", record=saved["visit"], visit=printed)
    assert [again[each] for each in ("removed", "measured", "given", "to_do")] == [[]] * 4
    assert again["visit"] == saved["visit"]
    await mu.visits.amend(saved["visit"], replace(visit, note="One line"))
    with pytest.raises(Conflict, match="corrected in the meantime"):
        await mu.visits.amend(saved["visit"], visit)
    await mu.visits.withdraw(saved["visit"], reason="typing-error")
    assert await taken(mu, patient) == ["Aspirin"]
    with pytest.raises(NotFound):
        await mu.visits.read(again["visit"])


async def test_steps_are_one_line_one_amount_and_each_is_checked(mu):
    patient, start = await person(mu), date.today() + timedelta(2)
    await save(mu, patient, orders=(replace(TAPER, start=start),))
    [given] = visit_sheet(mu, await mu.charts._open(patient)).given
    assert given.line.amount.split() == ["20", "tablets"]
    assert " ".join(given.line.directions.split()) == (
        f"from {start}, 4 tablets once a day for 3 days; then 2 tablets once a day for 3 days; "
        "then ½ tablet once a day for 4 days, after breakfast"
    )
    assert [*(await mu.visits.before(patient)).lasts.values()] == [str(start + timedelta(10))]
    rising = replace(ZINC, medicine="Paracetamol 500 mg tablet", days=1, times=3)
    rising = replace(rising, steps=(DoseStep(dose=9, days=2),))
    for order in (rising, replace(rising, at_pharmacy=True)):
        [verdict] = (await mu.visits._check(patient, ClinicVisit(orders=(order,)))).orders
        assert "13500" in "".join(verdict.against).replace(",", "")
    await save(mu, patient, orders=(replace(rising, at_pharmacy=True),))
    with pytest.raises(Against):
        await (
            unsigned_orders.kept(mu, patient)[0][0].order(mu).issue(patient, "", (), extended=False)
        )


@pytest.mark.parametrize(("lasting", "dose", "steps"), [(True, 0.5, 0), (False, 4, 2)])
async def test_a_lasting_treatment_is_repeated_at_its_last_step(mu, lasting, dose, steps):
    await save(mu, patient := await person(mu), orders=(replace(TAPER, lasting=lasting),))
    again = repeated(await mu.charts.read(patient), TAPER.medicine)
    assert (again.dose, len(again.steps), again.directions) == (dose, steps, TAPER.directions)


async def test_an_infusion_has_one_verdict_and_one_undo(mu):
    await mu.stock.receive(SALINE, "20")
    allergic, patient = await person(mu, "Ceftriaxone"), await person(mu)
    saved = await mu.visits.save(allergic, ClinicVisit(orders=(DRIP, ZINC)))
    assert (saved.held_orders, await taken(mu, allergic)) == ((DRIP,), [ZINC.medicine])
    other = replace(DRIP, additives=(replace(ADDED, medicine="Ampicillin 500 mg injection"),))
    record = await save(mu, patient, orders=(DRIP, other))
    assert stock(mu, SALINE) == 14
    same = joined(repeats(await mu.charts.read(patient), [SALINE]))
    assert sorted([e.medicine[:4] for e in one.additives] for one in same) == [["Ampi"], ["Ceft"]]
    await mu.medicines.undo(
        next(e for e in await mu.timelines.of(patient) if b"Ceftri" in e.resource).id
    )
    [left] = (await mu.visits.read(record)).visit.orders
    assert (left.additives[0].medicine, stock(mu, SALINE)) == (other.additives[0].medicine, 17)


async def test_a_held_order_stops_the_whole_correction(mu):
    await mu.stock.receive(ZINC.medicine, "20")
    patient = await person(mu, "Ceftriaxone")
    record = await save(mu, patient, orders=(ZINC,), note="first")
    with pytest.raises(Against):
        await amend(mu, record, orders=(DRIP,), note="second")
    stored = await mu.visits.read(record)
    assert (stored.record, stored.visit.note, stock(mu, ZINC.medicine)) == (record, "first", 10)
    checked = await mu.visits._check(patient, ClinicVisit(orders=(ZINC, DRIP)), corrects=record)
    assert [(e.is_unchanged, bool(e.against)) for e in checked.orders] == [
        (True, False),
        (False, True),
    ]


async def test_a_new_order_is_compared_with_the_visit_s_signed_prescription(mu):
    patient, warfarin = await person(mu), replace(ZINC, medicine="Warfarin 5 mg tablet")
    record = await save(mu, patient, orders=(replace(warfarin, at_pharmacy=True),))
    await (
        unsigned_orders.kept(mu, patient)[0][0]
        .order(mu)
        .issue(patient, "known", (), extended=False)
    )
    kept = (await mu.visits.read(record)).visit.orders
    with pytest.raises(Against, match=r"(?i)warfarin"):
        await amend(mu, record, orders=(*kept, replace(ZINC, medicine="Ibuprofen 400 mg tablet")))


async def test_a_claim_that_no_longer_fits_is_listed(opened, meet, ask):
    """Also where the correction only adds a charge, and so withdraws nothing."""
    village = await Village.of(opened, meet)
    [patient], clinic = await village.family(), village.clinic
    record = await save(clinic, patient, complaints=("Cough",))
    claim = (await clinic.scheme.claim(patient)).receipt.id
    assert "claim" not in " ".join((await amend(clinic, record, note="same charges")).to_do)
    assert (await clinic.scheme.review()).changed == ()
    amended = await amend(clinic, record, orders=("Amlodipine 5 mg, 10 tablets",))
    assert ((await clinic.scheme.review()).changed, clinic.scheme.show().changed) == (
        (claim,),
        None,
    )
    for named in ({}, {"claim": claim.hex()}):
        assert "now differs" in scheme_words.shown(await ask(clinic, "scheme.show", **named))[-1]
    undone = await clinic.visits.withdraw(record, reason="typing-error")
    assert all("claim" in " ".join(each.to_do) for each in (amended, undone))
    assert (await clinic.scheme.review(claim)).is_undone


async def test_a_corrected_fact_is_compared_with_the_orders_that_stay(mu):
    patient, enalapril = await person(mu), replace(ZINC, medicine="Enalapril 5 mg tablet")
    record = await save(mu, patient, orders=(enalapril,), pregnancy_status=False)
    [told] = (await amend(mu, record, pregnancy_status=True)).to_do
    assert told.startswith("Check it again: Enalapril")
    assert "unborn child" in told


async def test_of_two_sugars_in_one_visit_the_last_written_is_shown(mu):
    """Their ids are random, so one patient alone would often pass by chance."""
    for _ in range(8):
        patient = await person(mu)
        await mu.visits.record(patient, tests=["Blood sugar: fasting 6.2"], sugar="6.0")
        [shown] = (await mu.visits.before(patient)).measured
        items = await mu.patients.timeline(patient)
        first, last = (each.id for each in items if each.kind == "Observation")
        assert shown.record == last != first


async def test_a_corrected_number_ends_or_raises_the_flag_and_may_be_confirmed(mu):
    patient = await person(mu)
    record = await save(mu, patient, measurements=Measurements(oxygen_saturation=79, weight=160))
    assert await mu.visits._dangers(patient)
    right = Measurements(oxygen_saturation=97, weight=160)
    assert [e.name for e in (await amend(mu, record, measurements=right)).measured] == ["oxygen"]
    assert not await mu.visits._dangers(patient)
    for measured in (replace(right, confirmed=("weight",)), replace(right, oxygen_saturation=80)):
        await amend(mu, record, measurements=measured)
        assert not any(each.doubted for each in (await mu.visits.before(patient)).measured[1:])
    assert await mu.visits._dangers(patient)


@pytest.mark.parametrize("booked", [False, True])
async def test_returned_goods_are_given_again_even_after_a_kill(mu, monkeypatch, booked):
    """The emptied lot is not passed over; and what follows the submission is made up for."""
    for lot, count, expiry in (("A", "10", "2090-01-31"), ("B", "50", "2099-01-31")):
        await mu.stock.receive(ZINC.medicine, count, lot=lot, expiry=expiry)
    record = await save(mu, await person(mu), orders=(ZINC,))
    if booked:
        await mu.medicines.book()
    submit = mu.submit_drafts

    async def killed(drafts, **more):
        receipts = await submit(drafts, **more)
        if more.get("local") and len(drafts) > 2:
            raise SystemError
        return receipts

    monkeypatch.setattr(mu, "submit_drafts", killed)
    with pytest.raises(SystemError):
        await amend(mu, record, orders=(replace(ZINC, days=4),))
    monkeypatch.undo()
    await mu.medicines.book_earlier_days()  # as at a start
    loose = mu.medicines.loose
    lots = loose.lying(loose.store)["zinc-20-mg-tablet"]
    assert {lot: left for lot, (left, _) in lots.items()} == {"A": 6, "B": 50}


async def test_a_pack_keeps_its_patient_with_another_dose_and_returns_without_its_order(mu):
    await mu.drugs.commission(GTIN, "L1", "2099-12-31", count=2, prefix="A")
    patient = await person(mu)
    record = await save(mu, patient, orders=(replace(ZINC, pack=PACK),))
    assert not (await amend(mu, record, note="same pack")).removed
    with pytest.raises(Conflict):
        await amend(mu, record, orders=(replace(ZINC, pack=PACK + "9"),))
    await amend(mu, record, orders=(replace(ZINC, pack=PACK, days=5),))
    [name] = await taken(mu, patient)
    assert name.endswith("for 5 days")
    assert mu.drugs.verify(PACK, patient=patient).handed.yours
    await amend(mu, record, orders=())
    assert (mu.drugs.verify(PACK).status, await taken(mu, patient)) == (UnitStatus.HELD, [])


async def test_an_infusion_of_packs_is_one_order_too(mu):
    await mu.drugs.commission(GTIN, "L1", "2099-12-31", count=2, prefix="A")
    drip = replace(DRIP, additives=(replace(ADDED, pack=PACK),))
    unknown = replace(DRIP, additives=(replace(ADDED, pack=PACK + "9"),))
    for allergy, order in (("Ceftriaxone", drip), ("", unknown)):
        await mu.visits.save(patient := await person(mu, allergy), ClinicVisit(orders=(order,)))
        assert await taken(mu, patient) == []
    [read] = (await mu.visits.read(await save(mu, patient, orders=(drip,)))).visit.orders
    assert (read.medicine, read.additives[0].pack) == (SALINE, PACK)


async def test_an_earlier_visit_s_signed_prescription_is_cancelled_and_waits_again(mu):
    patient = await person(mu)
    start, terms = date.today() + timedelta(1), PrescriptionTerms(fixed=True)
    order = replace(TAPER, at_pharmacy=True, terms=terms, start=start)
    record = await save(mu, patient, orders=(order,))
    await (
        unsigned_orders.kept(mu, patient)[0][0]
        .order(mu)
        .issue(patient, "known", (), extended=False)
    )
    await unsigned_orders.keep(mu, patient)
    await save(mu, patient, complaints=("Cough",))
    [paper] = await open_papers(mu, patient, lambda _: True)
    assert paper.lines[0].amount.split() == ["20", "tablets"]
    assert "for 3 days; then 2" in paper.lines[0].directions
    assert not (await amend(mu, record, note="the same order")).to_do
    [read] = (await mu.visits.read(record)).visit.orders
    assert (read.terms, read.start, str(start) in read.directions) == (terms, start, False)
    amended = await amend(mu, record, orders=(replace(order, dose=3),))
    assert [each.split()[0] for each in amended.to_do] == ["Sign", "Take", "Print"]
    assert [TAPER.medicine in each.text for each in amended.removed] == [True]
    assert await open_papers(mu, patient, lambda _: True) == []


async def test_a_restricted_diagnosis_closes_the_note_and_its_removal_opens_nothing(mu):
    patient = await person(mu)
    record = await save(mu, patient, note="Counselled", orders=(ZINC,))

    async def closed():
        items = [e for e in await mu.timelines.of(patient) if not (e.retracted or e.superseded)]
        return {e.kind for e in items if mu.closing.is_closed(e.id, patient)}

    await amend(mu, record, diagnoses=("HIV infection",))
    assert await closed() == {"Condition", "ClinicalImpression", "MedicationDispense"}
    amended = await amend(mu, record, diagnoses=(), note="Counselled twice")
    assert await closed() == {"ClinicalImpression", "MedicationDispense"}
    assert "stay confidential" in amended.to_do[0]
    assert (await mu.visits.read(record)).visit.orders == (ZINC,)


async def test_a_formula_outlasts_a_correction_and_is_named_with_it(mu):
    patient = await person(mu)
    herbs = {"ingredients": ("Gui Zhi 9 g", "Fu Zi 3 g"), "days": 7, "because": "known"}
    record = (await mu.traditional.record(patient, "Gui Zhi Tang", **herbs)).receipt.id
    assert len((await mu.visits.read(record)).others) == 3
    assert not (await amend(mu, record)).to_do
    amended = await amend(mu, record, note="Pale tongue")
    assert (amended.removed, ["Gui Zhi Tang" in each for each in amended.to_do]) == ((), [True])
    assert visit_sheet(mu, await mu.charts._open(patient), record).formulas
    [told] = (await mu.visits.withdraw(record, reason="typing-error")).to_do
    assert told.endswith("count the stock: Gui Zhi Tang")


@pytest.mark.parametrize("given", [0, 4])
async def test_a_prescription_that_a_pharmacy_has_handed_out_is_named(mu, given):
    """Whether all of it was given, or a part."""
    patient, order = await person(mu), replace(ZINC, days=7, at_pharmacy=True)
    record = await save(mu, patient, orders=(order,))
    await (
        unsigned_orders.kept(mu, patient)[0][0]
        .order(mu)
        .issue(patient, "known", (), extended=False)
    )
    await unsigned_orders.keep(mu, patient)
    [line] = mu.prescriptions.unfinished(patient=patient).prescriptions
    await mu.prescriptions.give(line.number, given, box_empty=True)
    assert not (await amend(mu, record, orders=(order,), note="the same order")).to_do
    amended = await amend(mu, record, orders=())
    assert [each.split()[:2] for each in amended.to_do] == [["A", "pharmacy"], ["Print", "the"]]
    undone = await mu.visits.withdraw(record, reason="typing-error")
    assert (undone.to_do, line.prescription in [e.record for e in undone.stays]) == (
        amended.to_do[:1],
        True,
    )


@pytest.mark.parametrize("weight", [None, 63])
async def test_a_correction_settles_a_weight_that_was_corrected_apart(opened_at, meet, mu, weight):
    await meet(mu, laptop := await opened_at("Laptop"))
    patient = await person(mu, readers=[laptop.consent.own_key()])
    record = await save(mu, patient, measurements=Measurements(weight=60), note="First")
    await meet(mu, laptop)
    for node, kg in ((mu, 61), (laptop, 62)):
        await amend(node, record, measurements=Measurements(weight=kg), note=f"Says {kg}")
    await meet(mu, laptop)
    theirs = (await mu.visits.read(record)).other_versions
    async with pages_of(mu, PASSPHRASE) as clinic:
        [link] = re.findall(r'href="([^"]*/saved\?of=\w+)"', await clinic.get("/today"))
        assert theirs[1].text in await clinic.get(link)
    assert not (await amend(mu, record, tests=(LabTest(name="Hb", result="9 g/dL"),))).removed
    change = {"measurements": Measurements(weight=weight)} if weight else {}
    due = weight or (await mu.visits.read(record)).visit.measurements.weight.value
    assert {*theirs} <= {*(await amend(mu, record, **change)).removed}
    await meet(mu, laptop)
    for node in (mu, laptop):
        stored = await node.visits.read(record)
        assert (stored.visit.measurements.weight.value, stored.others) == (due, ())
        assert (await node.charts.show(patient)).grams == due * 1000
        assert stored.visit.note.startswith("Says")


@pytest.mark.parametrize("there", ["corrects", "withdraws"])
@pytest.mark.parametrize("then", ["corrects", "withdraws"])
async def test_a_visit_that_two_devices_changed_apart_is_listed(opened_at, meet, mu, there, then):
    await meet(mu, laptop := await opened_at("Laptop"))
    await mu.stock.receive(ZINC.medicine, "100")
    patient = await person(mu, readers=[laptop.consent.own_key()])
    record = await save(mu, patient, orders=(ZINC,))
    await mu.medicines.book()
    await meet(mu, laptop)
    await amend(mu, record, orders=(right := replace(ZINC, days=4),))
    if there == "corrects":
        other = await amend(laptop, record, orders=(replace(ZINC, days=7),))
    else:
        other = await laptop.visits.withdraw(record, reason="typing-error")
    assert any(each.endswith("signature on Mu.") for each in other.to_do)
    assert not (await mu.visits.today()).apart

    async def synced():
        for each in (mu, laptop):
            await each.medicines.book()
        await meet(mu, laptop)
        return [[e.record for e in (await each.visits.today()).apart] for each in (mu, laptop)]

    [listed], [_] = await synced()
    stored = await mu.visits.read(listed)
    days = [4, 7] if there == "corrects" else [4]
    assert (stored.is_changed_apart, sorted(e.days for e in stored.visit.orders)) == (True, days)
    assert [len(e.lines) for e in (await mu.cashier.unpaid()).bills] == [len(days) + 1]
    if there == then == "corrects":
        async with pages_of(mu, PASSPHRASE) as clinic:
            [link] = re.findall(r'href="([^"]*/saved\?of=\w+)"', await clinic.get("/today"))
            assert "changed on two computers" in await clinic.get(link)
    if then == "corrects":
        settled = await amend(mu, listed, orders=(right,))
        assert not (await mu.visits.read(settled.receipt.id)).is_changed_apart
    else:
        await mu.visits.withdraw(listed, reason="typing-error")
    assert await synced() == [[], []]
    opened, left = await laptop.charts._open(patient), int(then == "corrects")
    kinds = sorted(members["resourceType"] for _, members in opened.records)
    assert [e for e in kinds if e != "Patient"] == ["Encounter", "MedicationDispense"] * left
    assert stock(mu, ZINC.medicine) == 100 - 4 * left
    assert stock(laptop, ZINC.medicine) is None  # it is not admitted, so the shelf is not its own


async def test_a_visit_warns_of_what_is_left_to_do_and_of_nothing_else(mu):
    """A course ends before the next visit; a diagnosed complaint needs no code."""
    await mu.stock.receive(ZINC.medicine, "100")
    patient, today = await person(mu), date.today()
    earlier = ClinicVisit(
        complaints=("thirsty all the time, and odd",),
        diagnoses=("Diabetes",),
        tests=("Haemoglobin: 118 g/L",),
        orders=(ZINC,),
        next_visit=today + timedelta(28),
        at=today - timedelta(2),
    )
    saved = await mu.visits.save(patient, earlier)
    assert (saved.short, stock(mu, ZINC.medicine)) == ({}, 100)
    assert [each.split(",")[0] for each in saved.to_do] == ["The stock was received after that day"]
    assert visit_sheet(mu, await mu.charts._open(patient)).charges[0].result == "118 g/L"
    later = ClinicVisit(orders=(replace(ZINC, medicine="Metformin 500 mg tablet"),))
    for diagnoses in ((), ("Diabetes",)):
        unsaved = replace(later, complaints=("dry and giddy",), diagnoses=diagnoses)
        [[one]] = (each.parts for each in (await mu.visits._check(patient, unsaved)).orders)
        assert ("giddy" in str(one.to_check)) != bool(diagnoses)
    unchecked = " ".join((await mu.visits.save(patient, later, because="known")).unchecked)
    assert ("free words" in unchecked, "code it" in unchecked) == (True, False)


async def test_each_visit_has_its_own_danger_flag(mu):
    patient, low = await person(mu), Measurements(oxygen_saturation=79)
    first, second = [await save(mu, patient, measurements=low) for _ in range(2)]
    assert len((await mu.visits.before(patient)).danger) == 1
    await mu.visits.withdraw(first, reason="written-twice")
    assert await mu.visits._dangers(patient)
    await mu.visits.withdraw(second, reason="typing-error")
    assert not await mu.visits._dangers(patient)


async def test_an_overdue_birth_is_on_today_until_the_chart_or_a_call_ends_it(mu):
    today, women = date.today(), {}
    for days in (286, 287, 300, 314, 315):
        women[days] = await person(mu)
        await save(mu, women[days], last_period=today - timedelta(days), at=today - timedelta(90))

    async def listed():
        return [(e.late, e.level) for e in (await mu.visits.today()).missed if "preg" not in e.text]

    assert await listed() == [(7, "first"), (20, "first"), (34, "first")]
    await save(mu, women[300], diagnoses=(VisitDiagnosis("Birth", "O80"),))
    await mu.visits.call(women[314], "elsewhere")
    assert await listed() == [(7, "first")]
