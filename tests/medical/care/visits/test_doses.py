"""A dose is an entry under its order; a single extra dose is no treatment."""

from datetime import timedelta

import pytest

from p2pmed.errors import Invalid, InvalidTransaction
from p2pmed.medical import Additive, ClinicVisit, MedicationOrder
from p2pmed.medical.care.visits.charges import charged_visits, charges_of
from p2pmed.medical.care.visits.orders.course_doses import courses_of
from p2pmed.medical.care.visits.orders.medicine_fields import fields_of, orders_in
from p2pmed.medical.care.visits.orders.repeat_orders import repeated
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.values import replace

DRUG, BAG = "Ceftriaxone 1 g injection", "Sodium chloride 0.9% 500 ml infusion"
COURSE = MedicationOrder(medicine=DRUG, dose="2 g", times=2, days=3, route="iv")
DOSE = MedicationOrder(medicine=DRUG, is_dose=True)


@pytest.fixture
async def node(opened_at):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    await node.stock.delivery(f"name,unit,quantity,lot,expiry\n{DRUG},ampoule,100,A,2039-06\n")
    return node


@pytest.fixture
def hours_apart(monkeypatch):
    """Else a dose so soon after the last one is a question."""
    monkeypatch.setattr("p2pmed.medical.care.visits.orders.course_doses._just_given", lambda *_: ())


async def person(node, name="Li"):
    return (await node.patients.receive(family=name, age="40", gender="male")).patient


async def save(node, patient, *orders, ago=0, **more):
    at = clinic_today(node) - timedelta(ago) if ago else None
    return await node.visits.save(patient, ClinicVisit(orders=orders, at=at), **more)


async def tick(node, patient, *names, **more):
    typed = {"give": names, "running": names}
    orders = orders_in(typed, node.medicines.row_of, await node.charts.read(patient))
    return await save(node, patient, *orders, **more)


async def counts(node, patient):
    return [(len(each.given), each.total) for each in courses_of(await node.charts.read(patient))]


async def billed(node, patient):
    opened, catalogue = await node.charts._open(patient), node.codes.catalogue()
    visits = charged_visits(opened, opened.records)
    return sorted((e.kind.value, e.quantity) for v in visits for e in charges_of(v, catalogue))


def taken(node):
    return 100 - node.medicines.find(DRUG).medicines[0].stock


@pytest.mark.usefixtures("hours_apart")
async def test_a_dose_takes_nothing_counts_once_and_follows_its_order(node):
    li, ko = await person(node), await person(node, "Ko")
    visit = (await save(node, li, COURSE)).receipt.id
    before = await node.medicines.check(li, DRUG, "1 g", frequency="once", route="iv")
    dose = await tick(node, li, DRUG, follows=visit)
    assert (dose.given, await counts(node, li), taken(node)) == ((DRUG,), [(2, 6)], 12)
    after = await node.medicines.check(li, DRUG, "1 g", frequency="once", route="iv")
    assert after.against == before.against
    assert "5000 mg" in str(after.against)
    third = await node.visits._check(li, ClinicVisit(orders=(DOSE,)))
    assert third.orders[0].parts[0].against == ("All of today’s doses are given already: 2.",)

    back, row_of = (await node.visits.read(dose.receipt.id)).visit, node.medicines.row_of
    in_form = orders_in(fields_of(back.orders, row_of), row_of)
    assert not (await node.visits.amend(dose.receipt.id, replace(back, orders=in_form))).removed
    longer = await node.visits.amend(visit, ClinicVisit(orders=(replace(COURSE, days=4),)))
    assert await counts(node, li) == [(2, 8)]

    await node.visits.move(longer.receipt.id, ko)
    assert (await counts(node, ko), taken(node)) == ([(2, 8)], 16)
    assert await billed(node, ko) == [("fee", 1), ("medicine", 16)]
    assert {e["resourceType"] for _, e in (await node.charts._open(li)).records} <= {"Patient"}


async def test_a_drip_goes_on_without_a_fee_until_its_last_dose(node):
    li, mixed = await person(node), (Additive(medicine=DRUG, dose="2 g"),)
    drip = MedicationOrder(medicine=BAG, dose=500, unit="ml", times=1, days=3, additives=mixed)
    visit = await save(node, li, drip, ago=2)
    bill = await billed(node, li)
    await save(node, li, MedicationOrder(medicine=BAG, is_dose=True), ago=1)
    assert (await tick(node, li, BAG, DRUG)).given == (BAG, DRUG)
    assert (await counts(node, li), await billed(node, li)) == ([(3, 3)], bill)
    with pytest.raises(Invalid, match="have already been given"):
        await tick(node, li, BAG)
    undone = await node.visits.withdraw(visit.receipt.id, reason="typing-error")
    assert sum("Check that it is still right" in each for each in undone.to_do) == 4


async def test_a_dose_is_stopped_by_a_later_allergy_or_recall(node):
    li, ko = await person(node), await person(node, "Ko")
    for each in (li, ko):
        await save(node, each, COURSE)
    await save(node, li, MedicationOrder(medicine=DRUG, skin_test="positive"))
    assert "positive skin test" in str((await tick(node, li, DRUG, because="ordered")).held_because)
    await node.medicines.recall(DRUG, "A", "contamination")
    assert "Lot A" in str((await tick(node, ko, DRUG, because="ordered")).held_because)
    assert await counts(node, li) == await counts(node, ko) == [(1, 6)]


@pytest.mark.usefixtures("hours_apart")
async def test_a_dose_beyond_the_orders_amount_takes_its_own_goods(node):
    li = await person(node)
    await save(node, li, replace(COURSE, times=3, amount=4), because="meningitis")
    for wanted in (4, 6):  # its warning was answered with the order
        assert ((await save(node, li, DOSE)).held_because, taken(node)) == ({}, wanted)
    assert await counts(node, li) == [(3, 9)]
    assert await billed(node, li) == [("fee", 1), ("medicine", 2), ("medicine", 4)]
    with pytest.raises(InvalidTransaction, match="no current order"):
        await save(node, li, replace(DOSE, dose="1 g"))


@pytest.mark.parametrize("ago", [0, 2])
async def test_an_extra_dose_leaves_the_treatment_as_it_is(node, ago):
    li, name = await person(node), "Amlodipine 5 mg tablet"
    await save(node, li, MedicationOrder(medicine=name, dose=1, times=1, days=30), ago=12)
    lasts = (await node.visits.before(li)).lasts
    assert (
        await save(node, li, MedicationOrder(medicine=name, dose=1, frequency="once"), ago=ago)
    ).given
    same = repeated(await node.charts.read(li), name, node.medicines.row_of)
    assert (same.times, same.days, (await node.visits.before(li)).lasts) == (1, 30, lasts)


@pytest.mark.usefixtures("hours_apart")
async def test_a_dose_that_was_ticked_for_the_wrong_patient_joins_the_right_course(node):
    li, ko = await person(node), await person(node, "Ko")
    await save(node, li, replace(COURSE, lasting=True), because="endocarditis")
    await save(node, ko, replace(COURSE, frequency="as-needed"))
    await node.visits.move((await tick(node, li, DRUG)).receipt.id, ko)
    assert await counts(node, li) == await counts(node, ko) == [(1, 6)]
    assert await billed(node, ko) == [("fee", 1), ("medicine", 12)]


async def test_a_dose_is_as_restricted_as_its_order(node):
    li, day = await person(node), clinic_today(node) - timedelta(1)
    await node.visits.save(li, ClinicVisit(diagnoses=("Syphilis",), orders=(COURSE,), at=day))
    await tick(node, li, DRUG)
    items = (await node.charts._open(li)).items
    assert [bool(e.restriction) for e in items if e.kind.startswith("Medication")] == [True, True]


@pytest.mark.usefixtures("hours_apart")
async def test_later_treatments_move_with_their_visit_and_an_own_course_stays(node):
    li, ko = await person(node), await person(node, "Ko")
    drip = MedicationOrder(medicine=BAG, dose=500, unit="ml", times=1, days=3)
    await save(node, li, drip, ago=1)
    bill, visit = await billed(node, li), (await save(node, li, COURSE)).receipt.id
    zinc = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, times=1, days=10)
    await save(node, li, DOSE, zinc, follows=visit)
    await save(
        node, li, replace(zinc, medicine="Loratadine 10 mg", at_pharmacy=True), follows=visit
    )
    await tick(node, li, BAG, follows=visit)
    moved = await node.visits.move(visit, ko)
    assert (await counts(node, li), await billed(node, li)) == ([(2, 3)], bill)
    assert (sorted(await counts(node, ko)), taken(node)) == ([(1, 10), (2, 6)], 12)
    assert await billed(node, ko) == [("fee", 1), ("medicine", 10), ("medicine", 12)]
    assert [each.split()[0] for each in moved.to_do] == ["This", "Sign"]


async def test_capsules_stay_capsules_where_the_list_has_tablets(opened_at):
    node = await opened_at("c", ("county", "clinic"), "shan")
    await node.medicines.adopt()
    li, name = await person(node), "Amoxicillin 250 mg capsule"
    await node.stock.receive("Amoxicillin 250 mg tablet", "100")
    await node.prices.set("Amoxicillin 250 mg tablet", "0.10", currency="CNY")
    visit = (
        await save(node, li, MedicationOrder(medicine=name, dose=2, times=3, days=5))
    ).receipt.id
    chart = await node.charts.read(li)
    given = chart.medicines.items[0].resource
    assert given["dosageInstruction"][0]["text"] == "2 capsules 3 times a day"
    assert (given["quantity"]["unit"], repeated(chart, name, node.medicines.row_of).dose) == (
        "capsules",
        2,
    )
    assert node.medicines.find("Amoxicillin 250 mg tablet").medicines[0].stock == 70
    bill = await node.cashier.bill_of(li, visit, await node.charts._open(li))
    assert sum(each.due or 0 for each in bill.lines) == 300
