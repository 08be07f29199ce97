"""An interaction holds for the routes, amounts and days that its rule names."""

from datetime import timedelta
from fractions import Fraction

import pytest
from typed_lines import planned

from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.medical.catalogue import Diagnosis
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.order_figures import for_checks, taken_beside
from p2pmed.medical.supply.medicines.orders import IN_ALL
from p2pmed.medical.supply.medicines.patient_facts import (
    Allergy,
    PastSupply,
    PatientMedicine,
    known_of,
)
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.values import replace
from tests.medical.supply.medicines.guideline_doses import patient

BOOK = starter.substances("", "cn")


def level_of(found):
    """Of the one interaction; ``None`` without any."""
    [level] = [each.level for each in found if "interaction" in each.pair] or [None]
    return level


@pytest.fixture
async def mu(opened_at):
    node = await opened_at("Mu")
    await node.medicines.adopt()
    return node


async def test_a_rule_holds_for_the_route_and_the_course_that_the_record_has(mu):
    for at, (taken, days, new, is_held) in enumerate(
        [
            ("Betamethasone 0.1% cream", 21, "measles", False),
            ("Budesonide 200 mcg inhaler", 21, "measles", False),
            ("Prednisolone 5 mg tablet", 21, "measles", True),
            ("Prednisolone 5 mg tablet", 5, "measles", False),
            ("Budesonide 3 mg capsule", 21, "measles", True),
            ("Tetracycline 1% eye ointment", 5, "Vitamin A 200000 IU capsule", False),
            ("Gliclazide 80 mg tablet", 21, "Miconazole 2% cream", False),
            ("Gliclazide 80 mg tablet", 21, "Miconazole 2% oral gel", True),
            ("Warfarin 1 mg tablet", 21, "Miconazole 2% cream", True),
            ("Ibuprofen 200 mg tablet", 5, "Diclofenac 1% gel", False),
        ]
    ):
        born = f"19{50 + at}-01-01"
        who = await mu.patients.receive(family=chr(65 + at) * 3, gender="male", birth_date=born)
        await mu.medicines.give(who.patient, taken, "4", times=1, days=days, happened=True)
        order = mu.hooks.vaccine_order(new) if new == "measles" else new
        judged = await mu.medicines.screen(who.patient, order)
        assert bool(judged.against) is is_held, (taken, new)


@pytest.mark.parametrize(
    ("taken", "mg", "days", "new", "kg", "level"),
    [
        ("prednisolone", 10, 30, "measles-vaccine", 70, None),
        ("prednisolone", 11, 15, "measles-vaccine", 70, FindingLevel.STOP),
        ("prednisolone", 11, 14, "measles-vaccine", 70, None),
        ("prednisolone", 11, None, "measles-vaccine", 70, FindingLevel.ASK),
        ("prednisolone", None, 30, "measles-vaccine", 70, FindingLevel.ASK),
        ("prednisolone", 10, 30, "measles-vaccine", 4, FindingLevel.STOP),
        ("prednisolone", 8, 30, "measles-vaccine", 4, None),
        ("prednisolone", 11, 30, "measles-vaccine", 16, FindingLevel.STOP),
        ("dexamethasone", 6, 1, "measles-vaccine", 10, None),
        ("prednisolone", 20, 3, "measles-vaccine", 10, None),
        ("prednisolone", 500, 1, "measles-vaccine", 70, FindingLevel.STOP),
        ("aspirin", 100, None, "ibuprofen", 70, FindingLevel.NOTE),
        ("aspirin", 1500, 3, "ibuprofen", 70, FindingLevel.ASK),
        ("amitriptyline", 25, None, "metoclopramide", 70, FindingLevel.NOTE),
        ("amlodipine", 5, None, "clarithromycin", 70, FindingLevel.NOTE),
        ("diosmectite", 9000, 3, "norfloxacin", 70, FindingLevel.NOTE),
        ("rifampicin", 600, 30, "dolutegravir", 70, FindingLevel.NOTE),
        ("prednisolone", 20, 5, "clarithromycin", 70, None),
        ("prednisolone", 20, 15, "clarithromycin", 70, FindingLevel.ASK),
        ("fluconazole", 150, 1, "carbamazepine", 70, None),
        ("warfarin", 5, None, "metamizole", 70, FindingLevel.ASK),
        ("diosmectite", 9000, 3, "dolutegravir", 70, FindingLevel.ASK),
    ],
)
def test_the_level_is_that_of_the_clause_that_covers_the_pair(taken, mg, days, new, kg, level):
    """A condition that cannot be decided is a question. A child's threshold is lower."""
    daily = {IN_ALL: Fraction(mg * 1_000)} if mg else {}
    has = PatientMedicine(
        words=(taken,), substances=(taken,), days=1, daily=daily, course_days=days
    )
    known = patient(kg, 480 if kg > 40 else 13, taken=(has,))
    found = check_order_safety(
        CheckedOrder(medicine=new, substances=(new,), daily=None), known, BOOK
    ).found
    assert level_of(found) is level


@pytest.mark.parametrize("name", ["amitriptyline", "imipramine", "三环类抗抑郁药"])
def test_an_allergy_to_a_tricyclic_bars_carbamazepine(name):
    said = {"reaction": "", "grave": False, "mild": False, "year": "", "to_medicine": True}
    known = patient(70, 480, allergies=(Allergy(words=(name,), concept={"text": name}, **said),))
    [found] = check_order_safety(
        CheckedOrder(medicine="carbamazepine", daily=None), known, BOOK
    ).found
    assert found.level is FindingLevel.STOP


@pytest.mark.parametrize(
    ("words", "told", "shown"),
    [
        ("amoxicillin", "", "Allergic to amoxicillin"),
        ("Allergy to amoxicillin", "", "Allergy to amoxicillin"),
        ("amoxicillin", "skin test: positive", "Allergy found (skin test: positive)"),
    ],
)
def test_a_stop_names_the_allergy_once(words, told, shown):
    said = {"reaction": "", "grave": False, "mild": False, "year": "", "to_medicine": True}
    allergy = Allergy(words=(words,), concept={"text": "amoxicillin"}, told=told, **said)
    known = patient(70, 480, allergies=(allergy,))
    [found] = check_order_safety(
        CheckedOrder(medicine="amoxicillin", daily=None), known, BOOK
    ).found
    assert found.text.startswith(shown)


@pytest.mark.parametrize(
    ("taken", "mg", "new", "code", "level"),
    [
        ("spironolactone", 25, "enalapril", "I10", FindingLevel.ASK),
        ("spironolactone", 50, "enalapril", "I50.9", FindingLevel.NOTE),
        ("spironolactone", 100, "enalapril", "I50.9", FindingLevel.ASK),
        ("spironolactone", 100, "losartan", "E87.6", FindingLevel.NOTE),
        ("potassium-chloride", 1000, "enalapril", "E87.6", None),
        ("aspirin", 100, "clopidogrel", "I21.9", FindingLevel.NOTE),
        ("rifampicin", 600, "dolutegravir", "U84.2", FindingLevel.ASK),
        ("methyldopa", 500, "bisoprolol", "I10", None),
    ],
)
def test_a_clause_may_need_or_except_an_illness(taken, mg, new, code, level):
    """An illness that is over, or only proposed, excepts nothing."""
    has = PatientMedicine(
        words=(taken,), substances=(taken,), days=1, daily={IN_ALL: Fraction(mg * 1_000)}
    )
    order, ill = (
        CheckedOrder(medicine=new, substances=(new,), daily=None),
        Diagnosis(words=code, codes=(code,)),
    )
    now = patient(70, 480, taken=(has,), illnesses=(ill,))
    assert level_of(check_order_safety(order, now, BOOK).found) is level
    earlier = replace(now, illnesses=(), past_codes=(code,), proposed_illnesses=(ill,))
    assert level_of(check_order_safety(order, earlier, BOOK).found) is (
        FindingLevel.ASK if code != "I10" else level
    )


ULCER = Diagnosis(words="Stomach ulcer", codes=("K25.9",))


@pytest.mark.parametrize(
    ("dose", "times", "other", "record", "level"),
    [
        ("1 g", 1, "prednisolone", {}, FindingLevel.ASK),
        ("500 mg", 2, "prednisolone", {}, FindingLevel.NOTE),
        ("500 mg", 6, "prednisolone", {}, FindingLevel.ASK),
        ("1 g", 1, "warfarin", {}, FindingLevel.STOP),
        ("500 mg", 2, "warfarin", {}, FindingLevel.ASK),
        ("500 mg", 2, "warfarin", {"past_codes": ("K26.4",)}, FindingLevel.STOP),
        ("500 mg", 2, "warfarin", {"closed": True}, FindingLevel.ASK),
        ("125 mg", 1, "warfarin", {"past_codes": ("K29.7",)}, FindingLevel.NOTE),
        ("125 mg", 1, "warfarin", {"illnesses": (ULCER,)}, FindingLevel.ASK),
        ("125 mg", 1, "warfarin", {"proposed_illnesses": (ULCER,)}, FindingLevel.ASK),
        ("125 mg", 1, "warfarin", {"closed": True}, FindingLevel.ASK),
    ],
)
def test_aspirin_s_clauses_go_by_the_single_dose_and_an_ulcer(dose, times, other, record, level):
    """Whichever of the two is ordered last."""
    one = planned(Wish(medicine="Aspirin 500 mg tablet", dose=dose, times=times), lambda *_: None)
    aspirin = for_checks(one.order, one.text, is_new=True, is_direct=True)
    second = CheckedOrder(medicine=other, substances=(other,), daily=None)
    first = PatientMedicine(words=(other,), substances=(other,), days=1)
    for order, has in ((aspirin, first), (second, taken_beside(one, aspirin))):
        found = check_order_safety(
            order, replace(patient(70, 480, taken=(has,)), **record), BOOK
        ).found
        assert level_of(found) is level


async def test_the_record_gives_a_healed_ulcer_and_a_single_dose(mu):
    who = (await mu.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    await mu.visits.record(who, diagnoses=("Stomach ulcer",))
    await mu.episodes.cure(who, "Stomach ulcer")
    await mu.medicines.give(who, "Aspirin 500 mg tablet", "2", times=2, days=3, happened=True)
    known = known_of(await mu.charts.read(who), closed=False)
    assert (known.illnesses, known.past_codes) == ((), ("K25.9",))
    assert [each.once for each in known.taken] == [{IN_ALL: 1_000_000}]


@pytest.mark.parametrize(
    ("had", "mg", "spans", "is_stopped", "level"),
    [
        ("prednisolone", 30, [(-106, -91)], False, FindingLevel.STOP),
        ("prednisolone", 30, [(-107, -92)], False, None),
        ("prednisolone", 30, [(-20, -6)], False, None),
        ("prednisolone", 10, [(-40, -6)], False, None),
        ("prednisolone", None, [(-40, -6)], False, None),
        ("prednisolone", 30, [(-40, -6)], True, FindingLevel.ASK),
        ("prednisolone", 30, [(-19, -10), (-30, -20)], False, FindingLevel.STOP),
        ("prednisolone", 30, [(-30, -20), (-18, -8)], False, None),
        ("prednisolone", 30, [(-60, -30), (-55, -50), (-5, -2)], False, FindingLevel.STOP),
        ("prednisolone", 500, [(-30, -29)], False, FindingLevel.STOP),
        ("methotrexate", None, [(-200, -170)], False, FindingLevel.STOP),
    ],
)
def test_a_live_vaccine_waits_for_months_after_a_treatment(had, mg, spans, is_stopped, level):
    """Supplies that follow one another are one treatment."""
    daily = {IN_ALL: Fraction(mg * 1_000)} if mg else {}
    has = PatientMedicine(words=(had,), substances=(had,), days=None, daily=daily)
    supplies = (PastSupply(taken=has, start=a, end=b, was_stopped=is_stopped) for a, b in spans)
    vaccine = CheckedOrder(medicine="measles-vaccine", substances=("measles-vaccine",), daily=None)
    assert (
        level_of(check_order_safety(vaccine, patient(70, 480, supplies=(*supplies,)), BOOK).found)
        is level
    )


async def test_the_record_gives_the_treatments_that_are_over(mu):
    who = (await mu.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    name, day, vaccine = (
        "Prednisolone 5 mg tablet",
        clinic_today(mu),
        mu.hooks.vaccine_order("measles"),
    )
    for ago, is_held in ((40, False), (30, True)):
        order = MedicationOrder(medicine=name, dose="6", times=1, days=10)
        await mu.visits.save(who, ClinicVisit(at=day - timedelta(ago), orders=(order,)))
        assert (await mu.medicines.screen(who, vaccine)).grave is is_held
    assert not (await mu.medicines.screen(who, vaccine, day=day + timedelta(72))).against


@pytest.mark.parametrize(
    ("courses", "is_held"),
    [
        pytest.param([(120, "8", 5), (10, "8", 5)], False, id="two short courses"),
        pytest.param([(40, "8", 5), (35, "1", 30)], False, id="a short high dose, then a low one"),
        pytest.param([(40, "8", 21), (19, "1", 30)], True, id="a long high dose, then a low one"),
        pytest.param([(40, "8", 21), (37, "1", 30)], False, id="a high dose that was soon lowered"),
        pytest.param([(40, "8", 10), (30, "6", 10)], True, id="two high doses in a row"),
    ],
)
async def test_each_supply_counts_with_its_own_days(mu, courses, is_held):
    who = (await mu.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    for ago, dose, days in courses:
        order = MedicationOrder(medicine="Prednisolone 5 mg tablet", dose=dose, times=1, days=days)
        await mu.visits.save(
            who, ClinicVisit(at=clinic_today(mu) - timedelta(ago), orders=(order,))
        )
    assert (await mu.medicines.screen(who, mu.hooks.vaccine_order("measles"))).grave is is_held


async def test_a_page_says_that_a_product_of_the_clinic_s_own_has_no_rules(mu):
    who = (await mu.patients.receive(family="Ko", gender="male", birth_date="1970")).patient
    for name in ("Tapentadol 50 mg tablet", "Tapentadol + Paracetamol 50/325 mg tablet"):
        await mu.medicines.add(name)
        [judged] = await mu.medicines.judge(
            who, [MedicationOrder(medicine=name, dose="1", times=2, days=3)]
        )
        assert any("look up" in each for each in judged.to_check), name
    await mu.medicines.add(name := "Oxycodone + Paracetamol 5/325 mg tablet")
    [judged] = await mu.medicines.judge(
        who, [MedicationOrder(medicine=name, dose="1", times=2, days=3)]
    )
    assert not any("look up" in each for each in judged.to_check)
    await mu.visits.record(who, diagnoses=("odd spots after penicillin",))
    for name in ("Zinc 20 mg tablet", "Cefalexin 250 mg capsule", "Tapentadol 50 mg tablet"):
        [judged] = await mu.medicines.judge(who, [MedicationOrder(medicine=name, dose="1", days=3)])
        assert ("odd spots" in str(judged.to_check)) != ("Zinc" in name)
