"""Generated histories of a patient who has a restricted and an ordinary illness.

Each text is a marker. Both errors count: a marker of the restricted illness that another facility
reads, and one of the ordinary illness that it lacks.
"""

from datetime import date, timedelta
from itertools import count
from random import Random

import pytest
from served_pages import pages_of

from p2pmed.medical import ClinicVisit, MedicationOrder, VisitDiagnosis, replace
from p2pmed.medical.record.policy import ORDINARY

METFORMIN, DIABETES = "Metformin 500 mg tablet", "Type 2 diabetes"
ILLNESSES = [("Depression", "Sertraline 50 mg tablet"), ("HIV infection", "Riboflavin 5 mg tablet")]


def ago(days):
    return date.today() - timedelta(days)


def order(medicine, **more):
    return MedicationOrder(medicine=medicine, **{"dose": 1, "times": 1, "days": 30} | more)


def visit(illness="", *orders, **more):
    return ClinicVisit(diagnoses=(VisitDiagnosis(illness),) * bool(illness), orders=orders, **more)


async def read_at(node, patient):
    return b" ".join(e.resource or b"" for e in await node.patients.timeline(patient)).decode()


@pytest.fixture
async def places(opened_at, meet):
    """A clinic, its diabetic patient, and what a neighbour with an ordinary grant reads of her."""
    clinic, north = await opened_at("Mu"), await opened_at("north", "clinic", "shan/north")
    await meet(clinic, north)
    made = await clinic.registration.receive(
        family="Khin", given=["Su"], birth_date="1965-04-05", gender="female"
    )
    await clinic.consent.grant(made.patient, north.box_key, categories=ORDINARY)
    await clinic.visits.save(made.patient, visit(DIABETES, order(METFORMIN), at=ago(110)))

    async def elsewhere():
        await meet(clinic, north)
        return await read_at(north, made.patient)

    return clinic, made.patient, elsewhere


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.promise("privacy.md", "A refill or a changed dose")
async def test_nothing_leaks_and_nothing_is_restricted_without_need(places, seed):
    clinic, patient, elsewhere = places
    dice, numbers, secret, public = Random(seed), count(100), [], []
    illness, medicine = ILLNESSES[seed % 2]

    def marker(kind, is_secret):
        (secret if is_secret else public).append(text := f"zq{kind}{next(numbers)}")
        return text

    def again(name):
        way = dice.choice([{}, {"is_repeat": True}, {"replaces": name, "times": 2}])
        return order(name, directions=marker("order", name == medicine), **way)

    await clinic.visits.save(
        patient, visit(illness, order(medicine), again(METFORMIN), at=ago(100))
    )
    for days in (80, 60, 40, 20, 0):
        named, refills = dice.choice([illness, illness, DIABETES, ""]), dice.random() < 0.5
        is_secret = named == illness or refills
        orders = [again(METFORMIN), *([again(medicine)] if refills else [])]
        said = {"complaints": (marker("why", is_secret),), "note": marker("note", is_secret)}
        whole = visit(named, *orders, **said, at=ago(days), next_visit=ago(days - 20))
        if not days:
            await clinic.visits.arrive(patient, reasons=[marker("door", is_secret)])
        is_late = dice.random() < 0.4  # the diagnosis comes with a correction
        first = replace(whole, diagnoses=()) if is_late else whole
        saved = await clinic.visits.save(patient, first, happened=True)
        if is_late:
            saved = await clinic.visits.amend(saved.receipt.id, whole, happened=True)
        stored = (await clinic.visits.read(saved.receipt.id)).visit
        assert stored.complaints == whole.complaints
        assert (await clinic.visits.amend(saved.receipt.id, stored)).removed == ()
    await clinic.visits.plan(patient, (ago(-30) - date(1970, 1, 1)).days)
    read = await elsewhere()
    leaks = [each for each in (*secret, illness, medicine.split()[0]) if each in read]
    assert (leaks, [each for each in public if each not in read]) == ([], [])
    assert (await clinic.closing.exposed()).entries == ()


async def test_a_refill_outside_the_form_follows_its_order_and_its_own_words(places):
    clinic, patient, elsewhere = places
    await clinic.visits.save(patient, visit("", order("Amlodipine 5 mg"), at=ago(30)))
    await clinic.prescriptions.issue(patient, "Metformin 250 mg", "1", days=30, because="checked")
    own = order("Amlodipine 10 mg", directions="with the HIV tablets")
    await clinic.visits.save(patient, visit("HIV infection", own), happened=True)
    await clinic.medicines.give(patient, "Metformin 850 mg", "1", times=1, days=9, happened=True)
    for name in ("Metformin 1000 mg", "Riboflavin 5 mg"):
        await clinic.prescriptions.issue(patient, name, "1", days=30, because="checked")
    read = await elsewhere()
    assert [e for e in (250, 850, 1000) if f"Metformin {e} mg" not in read] == []
    assert [e for e in ("Amlodipine 10", "Riboflavin") if e in read] == []


@pytest.mark.parametrize(
    ("medicine", "days", "stops"),
    [("Azithromycin 250 mg", 3, 0), ("Dolutegravir 50 mg", 28, 0), ("Riboflavin 5 mg", 30, 1)],
)
async def test_a_treatment_that_was_over_begins_again_as_restricted(places, medicine, days, stops):
    clinic, patient, elsewhere = places
    await clinic.visits.save(patient, visit("", order(medicine, days=days), at=ago(40)))
    await clinic.visits.save(patient, visit("Cough", stopped=(medicine,) * stops, at=ago(20)))
    again = order(medicine, directions="zqagain")
    await clinic.visits.save(patient, visit("HIV infection", again), happened=True)
    assert "zqagain" not in await elsewhere()


@pytest.mark.parametrize("illness", ["Gonorrhoea", "Leprosy"], ids=["at once", "afterwards"])
async def test_an_open_refills_warning_names_no_restricted_medicine(places, illness):
    clinic, patient, elsewhere = places
    await clinic.medicines.adopt()
    await clinic.visits.save(patient, visit("", order("Warfarin 5 mg"), at=ago(30)))
    orders = order("Ibuprofen 200 mg", days=3), order("Warfarin 5 mg", directions="zqrefill")
    await clinic.visits.save(patient, visit(illness, *orders), because="zqsores", happened=True)
    if illness == "Leprosy":
        problem = (await clinic.charts.read(patient)).problems.items[0]
        await clinic.closing.close(patient, problem.record)
    read = (await elsewhere()).casefold()
    assert [each in read for each in ("zqrefill", "ibuprofen", "zqsores")] == [True, False, False]
    assert "zqsores" in await read_at(clinic, patient)


@pytest.mark.parametrize("way", ["words", "hand", "door", "old"])
async def test_a_complaint_is_restricted_and_the_visit_still_counts(places, way, monkeypatch):
    clinic, patient, elsewhere = places
    complaints = ("Fever", "zqdischarge", DIABETES, "Allergic to penicillin")
    illness = {"hand": "Leprosy", "door": "Cough"}.get(way, "Gonorrhoea")
    if way == "door":
        await clinic.visits.arrive(patient, reasons=["HIV infection", "zqdoor"])
        assert "zqdoor" not in await elsewhere()
    whole = visit(illness, complaints=complaints, danger_signs=("Fits",), next_visit=ago(-7))
    with monkeypatch.context() as patch:
        if way == "old":
            patch.setattr("p2pmed.medical.patient.chart.complaints.stays_open", lambda _: True)
        saved = await clinic.visits.save(patient, whole)
    if way == "hand":
        problem = (await clinic.charts.read(patient)).problems.items[0]
        await clinic.closing.close(patient, problem.record)
    assert bool((await clinic.closing.exposed(close=True)).entries) is (way == "old")
    read = await elsewhere()
    assert [each for each in ("Fever", "zqdischarge") if each in read] == []
    assert [each for each in ("Fits", "Allergic to penicillin") if each not in read] == []
    assert {*(await clinic.visits.read(saved.receipt.id)).visit.complaints} >= {*complaints}
    if way == "words":
        assert {*saved.closed} == {illness, "Fever", "zqdischarge"}
    assert "fee" in [line.kind for line in (await clinic.cashier.bill_of(patient)).lines]
    assert len((await clinic.reports.register(str(ago(0))[:7])).lines) == 1


@pytest.mark.parametrize("is_prescribed", [False, True])
@pytest.mark.promise("privacy.md", "The chart marks")
@pytest.mark.promise("privacy.md", "To make a medicine ordinary")
@pytest.mark.promise("privacy.md", "The form of a referral")
async def test_the_sender_sees_what_a_letter_omits_and_opens_it(places, is_prescribed):
    clinic, patient, elsewhere = places
    name = "Amlodipine 5 mg"
    await clinic.visits.save(patient, visit("Depression", *[order(name)] * (not is_prescribed)))
    if is_prescribed:
        await clinic.prescriptions.issue(patient, name, "1", days=30, because="checked")
    chart = await clinic.charts.show(patient)
    [line] = [each for each in chart.medicines.lines if each.restricted]
    assert [each.restricted for each in chart.problems.lines] == [True, False]
    for along, omitted in (((), (name,)), (line.records, ())):
        sent = await clinic.referrals.send(patient, "shan/north", reason="Review", records=along)
        assert sent.left_out == (*omitted, "Depression")
        async with pages_of(clinic) as site:
            path = await site.find("Khin")
            assert (await site.get(path)).count('class="tag restricted"') == 4
            form = f"/refer?for={path[3:]}"
            assert name in await site.get(form)
    async with pages_of(clinic) as site:
        form = f"/refer?for={(await site.find('Khin'))[3:]}"
        for to in ("/paper", "shan/north"):
            *_, page = await site.post(
                form, to=to, name="Town", question="Why?", **{"with": "needed"}
            )
            screen, _, paper = page.partition('<article class="sheet"')
            assert "the letter leaves out" in screen
            assert (name in screen, name in paper) == (to != "/paper", False)

    await clinic.closing.open(patient, line.records[0])
    refill = order(name, directions="zqrefill", is_repeat=True)
    saved = await clinic.visits.save(patient, visit("Depression", refill), happened=True)
    assert saved.closed == ("Depression",)
    assert "zqrefill" in await elsewhere()
    assert not any(e.restricted for e in (await clinic.charts.show(patient)).medicines.lines)


@pytest.mark.parametrize(
    ("first", "again", "expected"),
    [
        ("草酸艾司西酞普兰片", "艾司西酞普兰片", "closed"),
        ("利培酮片 1mg", "利培酮口崩片 1mg", "closed"),
        ("Sertraline 50 mg", "舍曲林 50mg", "closed"),
        ("Sertraline 50 mg", "Zoloft 50 mg", "told"),
        ("Sertraline 50 mg", "Amlodipine 5 mg", "open"),
    ],
)
async def test_a_refill_under_another_name(places, first, again, expected):
    clinic, patient, _ = places
    await clinic.visits.save(patient, visit("Depression", order(first), at=ago(28)))
    saved = await clinic.visits.save(patient, visit("Cough", order(again)), happened=True)
    is_told = any("If it refills" in each for each in saved.to_do)
    assert (again in saved.closed, is_told) == (expected == "closed", expected == "told")


async def test_a_lasting_treatment_stays_open_however_late_its_refill(places):
    clinic, patient, _ = places
    await clinic.visits.save(patient, visit("", order("Amlodipine 5 mg"), at=ago(200)))
    late = visit("Depression", order("Amlodipine 5 mg"))
    assert (await clinic.visits.save(patient, late, happened=True)).closed == ("Depression",)


async def test_an_open_medicine_stays_open_under_the_name_of_its_salt(places):
    clinic, patient, _ = places
    for name in ("盐酸二甲双胍片0.5g", "Tab metformin HCl 500mg", METFORMIN):
        saved = await clinic.visits.save(patient, visit("Depression", order(name)), happened=True)
        assert (saved.given, saved.closed) == ((name,), ("Depression",))
