"""The form proposes from what is typed in it, and pages say what a lone doctor needs to know."""

import re
from datetime import date, timedelta

import pytest
from served_pages import PASSPHRASE, pages_of

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import age_date
from p2pmed.medical import ClinicVisit, Measurements, MedicationOrder
from p2pmed.medical.catalogue import shipped_catalogue, typed_diagnosis
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.supply.medicines.entry import order_of_row

from .test_amending import amend
from .test_readings import words

METFORMIN = "Metformin 500 mg tablet"


@pytest.fixture
async def lone(opened_at):
    node = await opened_at("Desk", "clinic", "shan/mu")
    await node.medicines.adopt()
    who = {"birth_date": "1995-04-05", "gender": "female", "phones": ["13812345678"]}
    return node, (await node.registration.receive(family="Gao", **who)).patient


async def proposed(node, patient, **visit):
    day = (await node.visits._check(patient, ClinicVisit(**visit))).next_visit
    return day and (date.fromisoformat(day) - clinic_today(node)).days


async def test_the_proposal_follows_what_is_typed(lone):
    node, patient = lone
    diabetes, period = {"diagnoses": ("Diabetes",)}, clinic_today(node) - timedelta(weeks=9)
    fortnight = MedicationOrder(medicine=METFORMIN, dose=1, times=2, days=14)
    course = MedicationOrder(medicine="Amoxicillin 500 mg capsule", dose=1, times=3, days=5)
    for days, visit in [
        ("", {"diagnoses": ("Common cold",)}),
        ("", {"diagnoses": ("Suspected diabetes",)}),
        (28, diabetes),
        (14, diabetes | {"orders": (fortnight,)}),
        (28, diabetes | {"orders": (course,)}),
        (14, {"complaints": ("Pregnancy check",)}),
        (21, {"last_period": period}),
    ]:
        assert await proposed(node, patient, **visit) == days, visit


async def test_today_s_reading_counts_and_a_planned_date_stays(lone):
    node, patient = lone
    diabetes, day = {"diagnoses": ("Diabetes",)}, clinic_today(node)
    good = Measurements(glucose="6.1", meal="fasting")
    await node.visits.save(
        patient, ClinicVisit(**diabetes, measurements=good, at=day - timedelta(30))
    )
    assert await proposed(node, patient, diagnoses=("Common cold",)) == ""
    for days, numbers in [(84, good), (28, Measurements(glucose="6.1"))]:
        assert await proposed(node, patient, **diabetes, measurements=numbers) == days
    await node.visits.save(patient, ClinicVisit(**diabetes, next_visit=day + timedelta(84)))
    assert await proposed(node, patient, **diabetes) == ""
    assert await proposed(node, patient, diagnoses=("Hypertension",)) == 28
    async with pages_of(node) as site:
        top = words((await site.get(await site.find("Gao"))).partition('id="log"')[0])
    assert re.search(r"Next visit \d.* fasting goal: under 7 mmol/L .* 6.1 fasting", top)


@pytest.mark.parametrize(("ago", "ahead", "days"), [(25, 3, 28), (20, 8, ""), (2, 3, "")])
async def test_a_visit_a_few_days_early_is_the_planned_one(lone, ago, ahead, days):
    node, patient = lone
    diabetes, day = {"diagnoses": ("Diabetes",)}, clinic_today(node)
    plan = {"at": day - timedelta(ago), "next_visit": day + timedelta(ahead)}
    await node.visits.save(patient, ClinicVisit(**diabetes, **plan))
    assert await proposed(node, patient, diagnoses=("Common cold",)) == ""
    assert await proposed(node, patient, **diabetes) == days


async def test_a_planned_day_is_awaited_until_she_has_come(lone):
    node, patient = lone
    day, number, awaited = (
        clinic_today(node),
        node.desk.days.this_day(),
        node.visits._agenda.awaited,
    )
    assert (await awaited([patient])).day == 0
    for visit, expected in [
        ({"at": day - timedelta(30), "next_visit": day - timedelta(9)}, number - 9),
        ({}, 0),
        ({"next_visit": day + timedelta(7)}, number + 7),
    ]:
        await node.visits.save(patient, ClinicVisit(diagnoses=("Common cold",), **visit))
        assert (await awaited([patient])).day == expected


@pytest.mark.parametrize(
    ("earlier", "days"),
    [("Common cold", 84), ("Diabetes", 28), ("Pregnancy check", 14)],
)
async def test_a_saved_visit_s_proposal_counts_what_else_she_has(lone, earlier, days):
    node, patient = lone
    good, day = Measurements(systolic=120, diastolic=80), clinic_today(node)
    period = day - timedelta(weeks=10) if earlier == "Pregnancy check" else None
    first = {"diagnoses": (earlier,), "last_period": period, "at": day - timedelta(3)}
    await node.visits.save(patient, ClinicVisit(measurements=good, **first))
    course = MedicationOrder(medicine="Amoxicillin 500 mg capsule", dose=1, times=3, days=5)
    visit = ClinicVisit(diagnoses=("Hypertension",), measurements=good, orders=(course,))
    assert (await node.visits.save(patient, visit)).usually == days


@pytest.mark.parametrize(("was_proposed", "is_offered"), [("", True), ("chosen", False)])
async def test_a_date_is_offered_unless_she_chose_none(lone, was_proposed, is_offered):
    async with pages_of(lone[0]) as site:
        form = {"diagnosis": "Diabetes", "next": "", "next_proposed": was_proposed}
        *_, page = await site.post(f"{await site.find('Gao')}/visit", **form)
    assert ("no next visit is planned" in page) is is_offered


async def test_a_red_stop_says_what_a_lone_doctor_can_do(lone):
    node, _ = lone
    for is_alone in (True, False):
        async with pages_of(node) as site:
            form = await site.get(f"{await site.find('Gao')}/visit")
        assert ("ask the hospital and refer" in form, 'name="second"' in form) == (
            is_alone,
            not is_alone,
        )
        if is_alone:
            await node.service("staff").add("Li", words=PASSPHRASE, roles=["prescriber"])


async def test_a_death_is_confirmed_with_its_day(lone):
    node, patient = lone
    await node.visits.call(patient, "died")
    async with pages_of(node) as site:
        who = re.search(r'"who" value="(\w+)">\s*<label>On which', await site.get("/today"))[1]
        await site.post("/today", who=who, died="1", died_on=str(clinic_today(node)))
    assert await node.people.died(patient) == str(clinic_today(node))


async def test_the_end_of_a_telephone_number_lists_her(lone):
    async with pages_of(lone[0]) as site:
        found = [await site.post("/find", who=each) for each in ("5678", "1234")]
    assert [(path, "Gao" in page) for _, path, page in found] == [("/find", True), ("/find", False)]


async def test_usual_ways_to_write_are_read(lone):
    node, patient = lone
    for typed, tablets in [
        ({"dose": "1片半", "times": "2", "days": "2周"}, 42),
        ({"dose": "1", "times": "1", "days": "1个月"}, 30),
        ({"dose": "1", "times": "q6h", "frequency": "as-needed", "days": "3"}, 12),
    ]:
        order = order_of_row({"medicine": "Paracetamol 500 mg tablet", **typed})
        visit = ClinicVisit(
            orders=(order,), measurements=Measurements.typed({"temperature": "38度5"})
        )
        found = await node.visits._check(patient, visit)
        [one] = found.orders[0].parts
        assert (one.amounts.quantity, one.ordered.unread_words, found.questions) == (
            tablets,
            (),
            (),
        )
    day = date(2027, 8, 15)
    assert [age_date(each, day) for each in ("1岁半", "2岁3个月", "2y 3m")] == [
        "2026-02",
        *["2025-05"] * 2,
    ]
    with pytest.raises(Invalid):
        age_date("2m3w", day)
    names = ("高血压（很高危）", "眩晕", "急性冠脉综合征", "高危")
    codes = [typed_diagnosis(shipped_catalogue(), each).codes[:1] for each in names]
    assert codes == [("I10",), ("R42",), ("I24.9",), ()]


async def test_three_more_medicines_have_rules(lone):
    node, woman = lone
    born = str(clinic_today(node) - timedelta(60))
    baby = (await node.registration.receive(family="Bao", birth_date=born, gender="male")).patient
    for patient, medicine, more, is_held in [
        (woman, "Propranolol 10 mg tablet", {"diagnoses": ("Asthma",)}, True),
        (woman, "Propranolol 10 mg tablet", {}, False),
        (woman, "Ribavirin 100 mg tablet", {"pregnancy_status": True}, True),
        (baby, "Vitamin D 400 IU capsule", {"measurements": Measurements(weight="5")}, False),
        (baby, "Vitamin D 5000 IU capsule", {"measurements": Measurements(weight="5")}, True),
    ]:
        order = MedicationOrder(medicine=medicine, dose=1, times=1, days=7)
        [found] = (await node.visits._check(patient, ClinicVisit(orders=(order,), **more))).orders
        assert bool(found.against) is is_held, (medicine, found.against)


@pytest.mark.parametrize("days", [(2, 30), (30, 2)])
async def test_of_two_dates_that_were_corrected_apart_the_earlier_holds(
    lone, opened_at, meet, days
):
    desk, laptop, today = lone[0], await opened_at("Laptop"), clinic_today(lone[0])
    await meet(desk, laptop)
    patient, _ = await desk.patients.register(family="Rai", readers=[laptop.consent.own_key()])
    visit = ClinicVisit(diagnoses=("Hypertension",), next_visit=today + timedelta(14))
    record = (await desk.visits.save(patient, visit)).receipt.id
    await meet(desk, laptop)
    for node, ahead in zip((desk, laptop), days, strict=True):
        await amend(node, record, next_visit=today + timedelta(ahead))
    await meet(desk, laptop)
    earlier = today + timedelta(2)
    for node in (desk, laptop):
        assert (await node.visits.read(record)).visit.next_visit == earlier
        due = await node.visits.due(end=today + timedelta(60))
        assert [each.day for each in due.patients] == [earlier]
        assert (await node.visits._agenda.awaited([patient])).day == node.desk.days.this_day() + 2


@pytest.mark.parametrize(("late", "came_for_a_cold"), [(1, False), (32, False), (32, True)])
async def test_her_page_calls_her_overdue_when_today_does(lone, late, came_for_a_cold):
    node, patient = lone
    planned = clinic_today(node) - timedelta(late)
    first = ClinicVisit(diagnoses=("Hypertension",), at=planned - timedelta(28), next_visit=planned)
    await node.visits.save(patient, first)
    if came_for_a_cold:
        await node.visits.save(patient, ClinicVisit(diagnoses=("Common cold",), at=planned))
    missed = (await node.visits.today()).missed
    async with pages_of(node) as site:
        page = await site.get(await site.find("Gao"))
    assert 'id="next"' in page
    assert ("Overdue since" in page) is bool(missed) is (late > 3)
    assert any("not measured" in each.text for each in missed) is came_for_a_cold
