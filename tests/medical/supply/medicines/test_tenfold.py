"""Ten or a hundred times a usual dose, of every product that ships."""

from fractions import Fraction

import pytest
from typed_lines import planned

from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import check_order_safety
from p2pmed.medical.supply.medicines.forms import INFUSION, INSULIN, DoseUnit
from p2pmed.medical.supply.medicines.order_figures import for_checks, incomplete
from p2pmed.medical.supply.medicines.order_reader import product_of
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.values import replace
from tests.medical.supply.medicines.guideline_doses import patient

ADULT, CHILD = patient(60, 480), patient(10, 18)
UNWEIGHED = replace(ADULT, weight=None)
PATIENTS = ((ADULT, 1), (UNWEIGHED, 1), (patient(45, 156), 1), (CHILD, Fraction(1, 2)))
"""Each with its share of an adult's usual amount."""


def judged(name, dose, known, times=1, *, row=None, country="general"):
    """The dose check's answer, and the gravest finding about the dose."""
    one = planned(Wish(medicine=name, dose=dose, times=times, days=3), lambda *_: row)
    order = for_checks(one.order, name, row, is_new=True, is_direct=True)
    checked = check_order_safety(order, known, starter.substances("", country))
    others = {each.fact for each in checked.checks if each.name != "dose"}
    found = [e for e in checked.found if e.text not in others] + incomplete(one, is_known=True)[0]
    dose = next(each for each in checked.checks if each.name == "dose")
    return dose, max((each.level for each in found), default=FindingLevel.NOTE)


def usual(row):
    """The least that an adult usually takes of a product's form; model-made."""
    product = product_of(row, row.name, "")
    unit = product.dose_units[0]
    if product.form is INSULIN:
        return 10, "IU"
    if product.form is INFUSION:
        return 250, "ml"
    return {DoseUnit.ML: 5, DoseUnit.PILL: 4}.get(unit, 1), unit.value


@pytest.mark.parametrize("country", ["general", "cn"])
def test_ten_or_a_hundred_times_a_usual_dose_is_never_clear_and_asks_on_a_page(country):
    """Combinations, fluids, inhalers and creams too. A child's cream is applied as an adult's."""
    passed = []
    for row in starter.medicines("", country):
        number, unit = usual(row)
        for known, share in PATIENTS:
            for factor in (10, 100):
                dose = (
                    f"{number * factor * (1 if unit in ('application', 'drop') else share)} {unit}"
                )
                if row.ingredients == ("ors",):  # a sachet is dissolved whole
                    dose = f"{factor} {unit}"
                answer, level = judged(row.name, dose, known, row=row, country=country)
                if answer.outcome == "clear" or not level:
                    passed.append((row.name, dose, known.months))
    assert not passed, str(passed)


@pytest.mark.parametrize(
    ("name", "dose", "times", "known", "expected"),
    [
        ("Isoniazid 100 mg tablet", "7", 1, patient(35, 132), FindingLevel.STOP),
        ("Isoniazid 100 mg tablet", "3", 1, patient(35, 132), FindingLevel.NOTE),
        ("Rifampicin 150 mg capsule", "675 mg", 1, patient(35, 132), FindingLevel.ASK),
        ("Rifampicin + Isoniazid 150/75 mg tablet", "9", 1, ADULT, FindingLevel.ASK),
        ("Rifampicin + Isoniazid 150/75 mg tablet", "4", 1, ADULT, FindingLevel.NOTE),
        ("Rifampicin + Isoniazid 75/50 mg tablet", "2", 1, CHILD, FindingLevel.NOTE),
        ("Isoniazid + Rifampicin 50/75 mg tablet", "3", 1, CHILD, FindingLevel.ASK),
        ("Isoniazid + Rifampicin 300/150 mg tablet", "4", 1, ADULT, FindingLevel.ASK),
        ("Rifampicin + Isoniazid 300/150 mg tablet", "3", 1, ADULT, FindingLevel.NOTE),
        ("Rifampicin + Isoniazid 75/50 mg tablet", "6", 1, CHILD, FindingLevel.STOP),
        ("Ringer-lactate 500 ml infusion", "700 ml", 1, CHILD, FindingLevel.ASK),
        ("Sodium chloride 0.9% 500 ml infusion", "200 ml", 1, patient(3, 0), FindingLevel.ASK),
        ("Dexamethasone 0.75 mg tablet", "7.5 mg", 3, ADULT, FindingLevel.ASK),
        ("Prednisolone 5 mg tablet", "100 mg", 1, ADULT, FindingLevel.ASK),
        ("Fluconazole 50 mg capsule", "1000 mg", 1, ADULT, FindingLevel.ASK),
        ("Ringer-lactate 500 ml infusion", "1000 ml", 1, ADULT, FindingLevel.NOTE),
        ("Salbutamol 100 mcg inhaler", "20 puffs", 4, CHILD, FindingLevel.STOP),
        ("Salbutamol 100 mcg inhaler", "2 puffs", 4, CHILD, FindingLevel.NOTE),
        ("Co-trimoxazole 400/80 mg tablet", "10", 4, UNWEIGHED, FindingLevel.ASK),
        ("Co-trimoxazole 400/80 mg tablet", "2", 2, UNWEIGHED, FindingLevel.NOTE),
        ("Praziquantel 600 mg tablet", "6", 3, UNWEIGHED, FindingLevel.ASK),
        ("Insulin 100 IU/ml soluble injection", "1000 IU", 1, ADULT, FindingLevel.STOP),
    ],
)
def test_each_ingredient_form_and_weight_has_its_limit(name, dose, times, known, expected):
    """Typed names. The children's ceilings for tuberculosis are the WHO's of 2010."""
    assert judged(name, dose, known, times)[1] is expected


def test_a_doubt_empties_no_field():
    """Ten tablets of prednisolone can be right."""
    answer, level = judged("Prednisolone 5 mg tablet", "10", ADULT)
    assert (answer.outcome, answer.rule, level) == (
        "unknown",
        "at most 100 mg a day",
        FindingLevel.ASK,
    )
