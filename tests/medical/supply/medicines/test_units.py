"""No unit switches a dose rule off: every unit that the reader knows, on every shipped product."""

from itertools import cycle

import pytest
from typed_lines import planned

from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks.doses import check_dose
from p2pmed.medical.supply.medicines.checks.findings import route_of
from p2pmed.medical.supply.medicines.dosing.dosage import dosages_json
from p2pmed.medical.supply.medicines.forms import DoseUnit
from p2pmed.medical.supply.medicines.order_figures import for_checks, incomplete
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, RuleRoute
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.values import replace
from tests.medical.supply.medicines.guideline_doses import patient

ADULT = patient(60, 480)
PATIENTS = (ADULT, replace(ADULT, weight=None), patient(12, 24), patient(45, 156), patient(3, 0))
UNITS = (*DoseUnit, "万单位", "L", "mg/kg", "spoons")


def held(row, book, known, **fields):
    """What makes it wait; ``None`` if no dose rule is about the product."""
    one = planned(Wish(medicine=row.name, days=3, **fields), lambda *_: row)
    order = for_checks(one.order, row.name, row, is_new=True, is_direct=True)
    own = [book[code] for code in row.ingredients if code in book]
    rules = [rule for each in own for rule in book.own(RuleKind.DOSE, each.code)]
    if not rules or route_of(order) is RuleRoute.LOCAL:
        return None
    look = check_dose(order, own, known, dict.fromkeys(row.ingredients, ()), book)
    found = (*look.found, *look.questions, *incomplete(one, is_known=True)[0])
    return [each.text for each in found if each.level >= FindingLevel.ASK]


@pytest.mark.lengthy
@pytest.mark.parametrize("country", ["general", "cn"])
def test_a_huge_dose_waits_for_a_person_in_every_unit(country):
    """Also as the evening's, beside an ordinary morning dose."""
    book, passed = starter.substances("", country), set()
    patients = cycle(PATIENTS)
    for row in starter.medicines("", country):
        if held(row, book, ADULT) is None:
            continue
        for unit in UNITS:
            huge = f"900000000 {unit}"
            for known, fields in (
                (ADULT, {"dose": "1", "evening": huge}),
                (next(patients), {"dose": huge, "times": 2}),
            ):
                if held(row, book, known, **fields) == []:
                    passed.add((row.name, str(unit)))
    assert not passed, f"{len(passed)}: {sorted(passed)[:12]}"


def test_a_dose_that_is_not_compared_says_why():
    book = starter.substances("", "cn")
    row = next(each for each in starter.medicines("", "cn") if each.ingredients == ("gentamicin",))
    [why] = held(row, book, ADULT, dose="80万单位", times=2)
    assert ("800000 IU" in why.replace("\u00a0", " "), "to mg" in why) == (True, True)
    assert held(row, book, ADULT, dose="80 mg", times=2) == []


def test_an_unknown_strength_is_a_question_unless_the_dose_counts_sachets():
    book = starter.substances("", "cn")
    row = next(e for e in starter.medicines("", "cn") if "感冒灵颗粒" in {n.name for n in e.names})
    assert held(row, book, ADULT, dose="1", times=3) == []
    [why] = held(row, book, ADULT, dose="10 g", times=3)
    assert "not compared" in why


def order_for(name, country="cn", **fields):
    row = next(each for each in starter.medicines("", country) if each.name == name)
    return planned(Wish(medicine=name, times=2, days=3, **fields), lambda *_: row)


def test_a_percentage_is_an_injections_strength():
    assert order_for("Lidocaine 2% injection", dose="5 ml").order.at_once() == 100_000


@pytest.mark.parametrize(
    ("name", "dose", "asks"),
    [
        ("Nifedipine 30 mg slow-release tablet", "1/2", True),
        ("Omeprazole 20 mg capsule", "10 mg", True),
        ("Amoxicillin 250 mg capsule", "0.5", True),
        ("Amoxicillin 250 mg capsule", "0.5 g", False),
        ("Glyceryl-trinitrate 0.5 mg tablet", "1/2", False),
    ],
)
def test_part_of_a_form_that_is_taken_whole_is_a_question(name, dose, asks):
    found, _ = incomplete(order_for(name, dose=dose), is_known=True)
    assert ["taken whole" in each.text for each in found] == [True] * asks


def test_a_route_is_recorded_only_if_it_was_entered_or_the_form_has_no_other():
    for row in starter.medicines_by_code().values():
        order = planned(Wish(medicine=row.name, dose="1", times=1), lambda *_, row=row: row).order
        assert ("route" in dosages_json(order)[0]) is (len(order.product.routes) == 1), row.name
    said = order_for("Glyceryl-trinitrate 0.5 mg tablet", dose="1", route="oral").order
    assert dosages_json(said)[0]["route"]["text"] == "by mouth"


@pytest.mark.parametrize(
    ("dose", "ml", "asks"), [("1支", 60, False), ("10", 60, False), ("1", 6, True)]
)
def test_a_liquid_in_vials_is_dosed_by_the_vial(dose, ml, asks):
    one = order_for("Huoxiang Zhengqi tincture", dose=dose)
    assert (one.order.amount, bool(incomplete(one, is_known=True)[0])) == (ml, asks)
