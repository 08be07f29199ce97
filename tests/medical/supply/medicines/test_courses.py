"""Courses, doses in a product's own unit, what a page shows of them, and proposed regimens."""

from fractions import Fraction

import pytest
from typed_lines import planned

from p2pmed.medical import catalogue
from p2pmed.medical.patient.chart import Age
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import check_order_safety
from p2pmed.medical.supply.medicines.dosing.regimens import band_of, by_rule, suits
from p2pmed.medical.supply.medicines.entry import order_of_row
from p2pmed.medical.supply.medicines.order_figures import for_checks
from p2pmed.medical.supply.medicines.patient_facts import PatientMedicine
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.values import replace
from tests.medical.supply.medicines.guideline_doses import patient
from tests.medical.supply.medicines.measure import ADULT, checked, is_held

BOOK, ROWS = starter.substances("", "cn"), starter.medicines_by_code()
TODDLER = patient(12, 23)
RENAL = replace(ADULT, results={"egfr": replace(ADULT.weight, value=Fraction(20))})
REFLUX = replace(ADULT, illnesses=(catalogue.Diagnosis(words="Reflux", codes=("K21.9",)),))


def result(code, dose, known=ADULT, **more):
    wish = Wish(medicine=ROWS[code].name, dose=dose, **{"times": 1, "days": 3} | more)
    return checked(ROWS[code], wish, known, BOOK)


@pytest.mark.parametrize(
    ("code", "dose", "usual", "wrong"),
    [
        ("vitamin-a-200000-iu-capsule", "1", {}, {"days": 4}),
        ("vitamin-a-200000-iu-capsule", "1", {"days": 1}, {"days": 0, "quantity": 30}),
        ("vitamin-a-200000-iu-capsule", "1", {"days": 1}, {"days": 0, "lasting": True}),
        ("vitamin-a-200000-iu-capsule", "1", {"days": 1}, {"days": 56, "frequency": "weekly"}),
        ("vitamin-a-100000-iu-capsule", "1", {}, {"times": 2}),
        ("sulfadoxine-pyrimethamine-500-25-mg-tablet", "3", {"days": 1}, {"days": 2}),
        ("medroxyprogesterone-150-mg-ml-injection", "1", {"days": 180, "every": 90}, {}),
        ("artemether-lumefantrine-20-120-mg-tablet", "4", {"times": 2}, {"days": 30}),
        ("co-trimoxazole-400-80-mg-tablet", "2", {"days": 90}, {"times": 2, "days": 30}),
        ("ganmaoling-granules", "1", {"times": 3}, {"times": 3, "days": 30}),
        ("ganmaoling-granules", "2", {"times": 3}, {"times": 4}),
        ("xiaoke-pill", "10", {"times": 3, "days": 28}, {"times": 4}),
        ("huoxiang-zhengqi-tincture", "2 ampoules", {"times": 2}, {"times": 3}),
        ("dextrose-5-500-ml-infusion", "2 bags", {}, {"times": 5}),
    ],
)
def test_a_usual_order_is_quiet_and_a_longer_or_larger_one_is_held(code, dose, usual, wrong):
    """What is held for an adult is held for a child."""
    fine = result(code, dose, **usual)
    assert (fine.found, fine.to_check) == ((), ())
    assert all(is_held(result(code, dose, each, **wrong)) for each in (ADULT, TODDLER))


@pytest.mark.parametrize(
    ("code", "dose", "known", "more", "is_asked"),
    [
        ("prednisolone-5-mg-tablet", "12", ADULT, {}, False),
        ("prednisolone-5-mg-tablet", "10", ADULT, {}, True),
        ("prednisolone-5-mg-tablet", "15", ADULT, {}, True),
        ("prednisolone-5-mg-tablet", "12", RENAL, {}, True),
        ("prednisolone-5-mg-tablet", "12", patient(60, 180), {}, True),
        ("metronidazole-200-mg-tablet", "10", ADULT, {"days": 1}, False),
        ("sanjin-tablet", "12", ADULT, {}, True),
        ("epinephrine-1-mg-ml-injection", "1 mg", ADULT, {"route": "iv"}, True),
        ("epinephrine-1-mg-ml-injection", "0.5 mg", ADULT, {"route": "im"}, False),
        ("epinephrine-1-mg-ml-injection", "0.5 mg", ADULT, {}, False),
        ("dexamethasone-0.75-mg-tablet", "8", ADULT, {"times": 3}, True),
        ("isoniazid-300-mg-tablet", "3", ADULT, {"days": 30}, True),
        ("isoniazid-300-mg-tablet", "3", ADULT, {"days": 30, "every": 2}, False),
        ("ors-1-l-sachet", "4", patient(6, 4), {"times": 4}, True),
        ("ors-1-l-sachet", "100 ml", patient(6, 4), {"times": 8}, False),
        ("ors-1-l-sachet", "1", replace(TODDLER, weight=None), {}, False),
        ("benzylpenicillin-600-mg-injection", "6000000 IU", ADULT, {}, True),
        ("artemether-lumefantrine-20-120-mg-tablet", "4", patient(24, 228), {"times": 2}, True),
        ("fluconazole-50-mg-capsule", "3", ADULT, {"days": 30}, True),
        ("fluconazole-50-mg-capsule", "4", ADULT, {"days": 30}, True),
        ("fluconazole-50-mg-capsule", "8", ADULT, {"days": 56}, False),
        ("omeprazole-20-mg-capsule", "2", ADULT, {"days": 56}, True),
        ("omeprazole-20-mg-capsule", "2", REFLUX, {"days": 56}, False),
        ("ibuprofen-400-mg-tablet", "1", ADULT, {"days": 30}, True),
        ("ibuprofen-400-mg-tablet", "1", ADULT, {"days": 30, "lasting": True}, False),
        ("ibuprofen-400-mg-tablet", "1", ADULT, {"days": 30, "frequency": "as-needed"}, False),
        ("cefixime-200-mg-tablet", "1", ADULT, {"days": 30, "lasting": True}, True),
    ],
)
def test_a_dose_is_judged_by_its_count_route_interval_and_size(code, dose, known, more, is_asked):
    assert is_held(result(code, dose, known, **more)) is is_asked


@pytest.mark.parametrize(("later", "is_asked"), [("1", False), ("6", True)])
def test_a_course_counts_the_days_of_the_steps_that_its_rule_covers(later, is_asked):
    row = ROWS["prednisolone-5-mg-tablet"]
    first, then = (
        planned(Wish(medicine=row.name, dose=dose, times=1, days=20), lambda *_: row).order
        for dose in ("8", later)
    )
    steps = replace(first, days=40, steps=(then,))
    order = for_checks(steps, row.name, row, is_new=False, is_direct=True)
    assert bool(check_order_safety(order, ADULT, BOOK).found) is is_asked


def test_a_course_limit_without_a_source_says_so():
    codes = "ibuprofen-200-mg-tablet", "metoclopramide-10-mg-tablet"
    texts = [result(code, "1", days=30).found[0].text for code in codes]
    assert ["has no source" in each for each in texts] == [True, False]


@pytest.mark.parametrize(
    ("taken", "code", "levels", "gaps"),
    [
        ("spironolactone", "enalapril-5-mg-tablet", [FindingLevel.ASK], 0),
        ("dolutegravir", "iron-60-mg-tablet", [FindingLevel.NOTE], 0),
        ("azithromycin", "simvastatin-20-mg-tablet", [FindingLevel.NOTE], 0),
        ("hydrochlorothiazide", "enalapril-5-mg-tablet", [], 0),
        ("lithium", "enalapril-5-mg-tablet", [], 1),
    ],
)
def test_a_precaution_is_a_note_and_a_medicine_without_rules_is_named(taken, code, levels, gaps):
    """With the general list."""
    known = replace(ADULT, taken=(PatientMedicine(words=(taken,), substances=(taken,), days=1),))
    wish = Wish(medicine=ROWS[code].name, dose="1", times=1, days=3)
    shown = checked(ROWS[code], wish, known, starter.substances())
    assert ([each.level for each in shown.found], len(shown.to_check)) == (levels, gaps)


@pytest.mark.parametrize("route", ["oral", "im", "iv"])
def test_each_opioid_of_either_list_has_an_adult_s_limits(route):
    """Also as a product that a clinic adds."""
    codes = [code for code, row in BOOK.items() if "opioid" in row.groups]
    assert {"morphine", "codeine", "tramadol", "pethidine", "oxycodone", "methadone"} < {*codes}
    form = "tablet" if route == "oral" else "injection"
    for code in codes:
        wishes = (
            Wish(medicine=f"{code} {mg} mg {form}", dose="1", times=2, days=2, route=route)
            for mg in (0.1, 500)
        )
        little, much = (checked(None, each, ADULT, BOOK) for each in wishes)
        assert ([e.text for e in little.found], is_held(much)) == ([], True), code


def test_a_child_s_infusion_is_judged_by_its_weight():
    """The limit has no source, so only a dose well within it needs no looking up."""
    code = "sodium-chloride-0.9-500-ml-infusion"
    [], [within], [over] = (result(code, ml, TODDLER).found for ml in ("240", "700", "2400"))
    assert ("No rule gives" in within.text, over.level) == (True, FindingLevel.STOP)


def test_a_guessed_limit_in_a_product_s_own_unit_passes_no_child_and_no_weak_kidneys():
    rules = (e for e in BOOK.rules.values() if e.counted_in and e.limits_amount and not e.source)
    codes = {each.of for each in rules}
    rows = [e for e in ROWS.values() if e.code in codes or {*e.ingredients} <= codes]
    rows = [e for e in rows if e.code in codes or "infusion" in e.code]
    assert len(rows) > 10
    mild = ["banlangen-granules", "jianwei-xiaoshi-tablet"]
    for known, passing in ((patient(3, 0), []), (TODDLER, mild)):
        assert sorted(e.code for e in rows if not is_held(result(e.code, "1", known))) == passing
    for code in ("xiaoke-pill", "qutong-tablet", "ganmaoling-granules", "wei-c-yinqiao-tablet"):
        held = [is_held(result(code, "1", each)) for each in (ADULT, patient(41, 156), RENAL)]
        assert held == [False, True, True], code


def test_a_mixture_is_judged_by_what_is_in_it():
    takes = replace(ADULT, taken=(PatientMedicine(words=("paracetamol",), substances=(), days=1),))
    assert is_held(result("qutong-tablet", "2", takes))
    assert any("Kidney value 20" in e.text for e in result("xiaoke-pill", "10", RENAL).found)


@pytest.mark.parametrize(
    ("code", "known", "is_proposed"),
    [
        ("paracetamol-120-mg-5-ml-suspension", patient(9, 7), True),
        ("paracetamol-120-mg-5-ml-suspension", replace(patient(9, 7), weight=None), True),
        ("paracetamol-120-mg-5-ml-suspension", patient(4, 7), True),
        ("paracetamol-120-mg-5-ml-suspension", patient(3, 7), False),
        ("metformin-500-mg-tablet", ADULT, True),
        ("metformin-500-mg-tablet", RENAL, False),
    ],
)
def test_no_regimen_is_proposed_that_the_weight_or_the_kidneys_rule_out(code, known, is_proposed):
    usual = by_rule(ROWS[code], BOOK, known.age, known.weight and known.weight.value)
    assert suits(usual, ROWS[code], known, BOOK) is is_proposed


def test_a_page_names_a_missing_rule_only_for_a_patient_at_risk():
    pregnant = replace(ADULT, pregnant=True, likely_pregnant=True, weeks=12)
    renal = replace(ADULT, illnesses=(catalogue.Diagnosis(words="CKD", codes=("N18.4",)),))
    shown = [
        [each.partition(":")[0] for each in result("ambroxol-30-mg-tablet", "1", known).to_check]
        for known in (ADULT, replace(ADULT, pregnant=None), pregnant, renal)
    ]
    assert shown == [[], [], ["pregnancy"], ["kidneys"]]
    assert not result("folic-acid-0.4-mg-tablet", "1", pregnant).to_check
    assert is_held(result("yunnan-baiyao-capsule", "1", pregnant))
    assert "unknown" in {each.outcome for each in result("ambroxol-30-mg-tablet", "1").checks}


@pytest.mark.parametrize(
    ("kg", "months"), [(70, 480), (6, 4), (12, 30), (18, 66), (33, 150), (40, 150)]
)
def test_each_regimen_of_a_rule_passes_the_checks_for_its_patient(kg, months):
    known, count = patient(kg, months), 0
    for row in ROWS.values():
        if usual := by_rule(row, BOOK, known.age, Fraction(kg * 1_000)):
            fields = {name: getattr(usual, name) for name in usual.__struct_fields__}
            assert not checked(
                row, order_of_row(fields | {"medicine": row.name}), known, BOOK
            ).found, row.code
            assert usual.days or usual.frequency == "once", row.code
            count += 1
    assert count > 90 if kg == 70 else 0 < count < 22


def test_a_child_never_gets_an_adult_s_regimen():
    row, ages = ROWS["amlodipine-5-mg-tablet"], (Age(), Age(youngest=210, oldest=221))
    assert [by_rule(row, BOOK, age, Fraction(60_000)) for age in ages] == [None, None]
    sizes = ((ADULT.age, None), (ADULT.age, 35_000), (TODDLER.age, 12_000), (TODDLER.age, None))
    assert [band_of(*each) for each in sizes] == ["adult", "adult under 40", "child under 15", ""]


async def test_a_single_dose_on_each_of_several_visits_is_named(opened_at):
    node, name = await opened_at("Mu"), "Vitamin A 200000 IU capsule"
    await node.medicines.adopt()
    who = await node.patients.receive(family="Ko", gender="male", birth_date="1990-01-01")
    medicines, days, notes = node.medicines, node.desk.days, []
    for ago in (28, 27):
        at = days.begins_ms(days.this_day() - ago)
        await medicines.give(who.patient, name, "1", times=1, days=1, at=at)
        notes.append((await medicines.check(who.patient, name, "1", times=1, days=1)).against)
    assert [any("last given: 27" in e for e in each) for each in notes] == [False, True]
    assert not notes[0]
    for name in ("Artemether-lumefantrine 20/120 mg", "Cefixime 200 mg"):
        checked = await medicines.check(who.patient, name, "1", times=2, days=30)
        assert (bool(checked.against), bool(checked.notes)) == (True, False)
