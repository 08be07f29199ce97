"""Cases on both sides of a condition in the checks and in the rule book."""

from fractions import Fraction

import pytest
from msgspec.structs import replace as changed

from p2pmed.medical.catalogue import parse_lab_result
from p2pmed.medical.catalogue import shipped_catalogue as catalogue
from p2pmed.medical.patient.chart import Age
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.checks.portions import portions_of
from p2pmed.medical.supply.medicines.forms import Dose, DoseUnit, Route
from p2pmed.medical.supply.medicines.order_reader import product_of
from p2pmed.medical.supply.medicines.patient_facts import Allergy, Measured, PatientMedicine
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, RuleRoute, new_rule
from p2pmed.medical.supply.medicines.rulebook.shadowed_rules import stricter_than
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.values import replace
from tests.medical.supply.medicines.guideline_doses import order, patient

BOOK, ADULT = starter.substances("", "cn"), patient(60, 480)


def answer(name, wanted, known=ADULT, book=BOOK):
    return next(
        each for each in check_order_safety(wanted, known, book).checks if each.name == name
    )


def measured(value, day="2027-03-15"):
    return Measured(value=Fraction(value), day=day)


def taking(code):
    return replace(ADULT, taken=(PatientMedicine(words=(code,), substances=(code,), days=5),))


@pytest.mark.parametrize(("route", "portions"), [(Route.EYE, 20), (Route.EAR, 20), (Route.ORAL, 2)])
def test_ten_drops_are_one_portion_only_if_they_are_swallowed(route, portions):
    drops = Dose(Fraction(20), DoseUnit.DROP)
    assert portions_of(product_of(None, "Some drops"), drops, route) == portions


@pytest.mark.parametrize(("routes", "outcome"), [(1, "clear"), (2, "unknown")])
def test_a_dose_without_a_route_is_not_clear_if_the_routes_have_their_own_limits(routes, outcome):
    limits = {"most_once": 50_000, "most_day": 50_000, "source": "A formulary"}
    rules = [
        new_rule(kind=RuleKind.DOSE, of="zinc", route=each, **limits)
        for each in (RuleRoute.ORAL, RuleRoute.INJECTED)[:routes]
    ]
    assert answer("dose", order("zinc", "", 20, 1), book=RuleBook(BOOK, rules)).outcome == outcome


@pytest.mark.parametrize(("is_likely", "outcome"), [(True, "found"), (False, "unknown")])
def test_a_live_vaccine_asks_only_if_the_record_speaks_for_a_pregnancy(is_likely, outcome):
    known = replace(ADULT, pregnant=None, likely_pregnant=is_likely)
    vaccine = CheckedOrder(medicine="Measles", daily=None, is_vaccine=True, is_live=True)
    assert answer("pregnancy", vaccine, known).outcome == outcome


@pytest.mark.parametrize(("code", "outcome"), [("albendazole", "unknown"), ("metformin", "clear")])
def test_names_that_end_alike_keep_an_allergy_from_being_clear(code, outcome):
    told = {"reaction": "", "grave": False, "mild": False, "year": "", "to_medicine": True}
    allergy = Allergy(words=("clotrimazole",), concept={"text": "clotrimazole"}, **told)
    known = replace(ADULT, allergies=(allergy,))
    assert answer("allergies", order(code, "oral", 400, 1), known).outcome == outcome


@pytest.mark.parametrize(("code", "outcome"), [("ibuprofen", "found"), ("metformin", "clear")])
def test_a_medicine_named_by_its_class_doubles_a_member_of_that_class(code, outcome):
    named = CheckedOrder(medicine="nsaid", substances=("nsaid",), daily=None)
    assert answer("the same medicine twice", named, taking(code)).outcome == outcome


@pytest.mark.parametrize(
    ("results", "outcome"),
    [
        ({"creatinine": measured(80)}, "clear"),
        ({"creatinine": measured(400)}, "unknown"),
        ({"creatinine": measured(400), "egfr": measured(90, "2027-01-01")}, "unknown"),
        ({"creatinine": measured(140), "egfr": measured(65)}, "clear"),
    ],
)
def test_a_high_creatinine_without_an_egfr_keeps_a_dose_from_being_clear(results, outcome):
    known = replace(ADULT, results=results)
    assert answer("dose", order("gentamicin", "im", 80, 2), known).outcome == outcome


@pytest.mark.parametrize(
    ("value", "months", "is_grave"),
    [(23, 480, True), (19, 480, False), (23, 0, False), (26, 0, True)],
)
def test_a_high_haemoglobin_is_grave_by_age(value, months, is_grave):
    result = parse_lab_result(catalogue(), f"Haemoglobin: {value} g/dL")
    assert BOOK.is_grave(result, Age(youngest=months, oldest=months)) is is_grave


def test_the_list_of_rules_names_the_rule_that_decides_a_pair():
    """Of every shipped pair, the check answers with the level that the list shows."""
    marked = []
    rules = BOOK.of_kind(RuleKind.INTERACTION)
    conditional = [
        {e.of, *e.others}
        for e in rules
        if e.day_over or e.days_over or e.route or e.ever_had or e.unless_has
    ]
    for rule in rules:
        stricter = stricter_than(rule, BOOK)
        marked += [rule.id] * bool(stricter)
        if {rule.of, *rule.others} in conditional:
            continue  # no one rule decides: test_interactions.py
        found = check_order_safety(order(rule.of, "", 1, 1), taking(rule.others[0]), BOOK)
        text = next(each.fact for each in found.checks if each.name == "interactions")
        levels = [each.level for each in found.found if each.text == text]
        assert levels in ([], [(stricter or rule).level]), rule.id
    assert "interaction.diazepam.morphine" in marked
    assert not [each for each in marked if "warfarin" in each and "aspirin" in each]


@pytest.mark.parametrize(
    ("kind", "fields", "narrower"),
    [
        (RuleKind.DOSE, {"most_day": 9, "months_to": 144}, {"months_to": 60}),
        (RuleKind.DOSE, {"most_day": 9}, {"route": RuleRoute.ORAL}),
        (RuleKind.DOSE, {"most_day": 9, "most_once": 5}, {"most_once": 6}),
        (RuleKind.AGE, {"months_from": 12}, {"months_from": 24}),
        (RuleKind.KIDNEYS, {"egfr_under": 45}, {"egfr_under": 30}),
        (RuleKind.ILLNESS, {"others": ("K25",)}, {"others": ("K25.0",)}),
        (RuleKind.RESULT, {"others": ("inr",), "over": 4}, {"over": 5}),
        (RuleKind.RESULT, {"others": ("inr",), "under": 4}, {"under": 3}),
    ],
)
def test_a_rule_is_outranked_only_by_one_for_all_of_its_patients(kind, fields, narrower):
    rule = new_rule(kind=kind, of="ibuprofen", **fields)
    harder = {"most_day": 8} if kind is RuleKind.DOSE else {"level": FindingLevel.STOP}
    wide = changed(rule, id="other", **harder)
    assert stricter_than(rule, RuleBook({}, [rule, wide])) == wide
    assert stricter_than(wide, RuleBook({}, [rule, wide])) is None
    assert stricter_than(rule, RuleBook({}, [rule, changed(wide, **narrower)])) is None


@pytest.mark.parametrize(
    ("codes", "level"),
    [(("isoniazid",), FindingLevel.NOTE), (("rifampicin", "isoniazid"), FindingLevel.ASK)],
)
def test_a_refill_is_a_note_and_a_part_of_a_combination_that_is_taken_asks(codes, level):
    taken = PatientMedicine(words=(" + ".join(codes),), substances=codes, days=5)
    more = CheckedOrder(medicine="isoniazid", substances=("isoniazid",), daily=None, is_new=False)
    found = check_order_safety(more, replace(ADULT, taken=(taken,)), BOOK).found
    assert [each.level for each in found if "there already" in each.text] == [level]
