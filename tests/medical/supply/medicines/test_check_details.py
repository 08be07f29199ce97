"""Single steps of the gate, by a few rules made for each: limits, gaps, orders and dosages."""

from __future__ import annotations

from fractions import Fraction
from types import SimpleNamespace

import pytest
import typed_lines

from p2pmed.errors import Invalid
from p2pmed.medical.countries import countries
from p2pmed.medical.supply.medicines import gate, order_figures, orders, starter, stored_medication
from p2pmed.medical.supply.medicines.checks import (
    Checked,
    CheckedOrder,
    SafetyFinding,
    check_order_safety,
    doses,
)
from p2pmed.medical.supply.medicines.checks.findings import Entered, rounded, unread
from p2pmed.medical.supply.medicines.checks.portions import portions_of
from p2pmed.medical.supply.medicines.dosing import dosage
from p2pmed.medical.supply.medicines.dosing.day_total import other_doses
from p2pmed.medical.supply.medicines.dosing.quantities import (
    Unit,
    is_formless,
    strength_of,
    unit_for,
)
from p2pmed.medical.supply.medicines.earlier import old_records
from p2pmed.medical.supply.medicines.forms import Dose, DoseUnit
from p2pmed.medical.supply.medicines.ingredients import planned_ingredient
from p2pmed.medical.supply.medicines.names import ConceptCatalogue, all_allergens, found_in
from p2pmed.medical.supply.medicines.order_reader import product_of
from p2pmed.medical.supply.medicines.orders import IN_ALL, Frequency
from p2pmed.medical.supply.medicines.patient_facts import Allergy, PatientFacts, PatientMedicine
from p2pmed.medical.supply.medicines.rulebook import in_force
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.facts import bare_row
from p2pmed.medical.supply.medicines.rulebook.in_force import book_of
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, RuleRoute, SafetyRule
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.values import replace
from tests.medical.supply.medicines.test_checks import TODAY, WOMAN, known_of

SUBSTANCE = "amoxicillin"


def known(*records, **changes):
    return replace(known_of(WOMAN, [("", e) for e in records], today=TODAY, closed=0), **changes)


def rule(kind, number=1, **fields):
    return SafetyRule(id=f"rule-{number}", kind=kind, of=SUBSTANCE, source="a book", **fields)


def book_with(rules):
    """These rules alone, without those that ship."""
    shipped, named = book_of([]), [code for each in rules for code in (each.of, *each.others)]
    return RuleBook({e: bare_row(e, shipped[e].names, "") for e in named if e in shipped}, rules)


def result(name, rules, patient=None, **order):
    """What one check says of 500 mg three times a day, if these rules are all that there is."""
    order = {"daily": Fraction(1_500_000), "once": Fraction(500_000)} | order
    checked = check_order_safety(
        CheckedOrder(medicine=SUBSTANCE, **order), patient or known(), book_with(rules)
    )
    [found] = [each for each in checked.checks if each.name == name]
    return found, checked


def planned(medicine, dose="", **fields):
    return typed_lines.planned(Wish(medicine=medicine, dose=dose, **fields), lambda *_: None)


# --- checks -----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("weeks", "level"), [(15, FindingLevel.NOTE), (16, FindingLevel.ASK), (20, FindingLevel.STOP)]
)
def test_harm_from_a_later_week_is_a_note_and_four_weeks_before_it_a_question(weeks, level):
    harm = rule(RuleKind.PREGNANCY, weeks_from=20, level=FindingLevel.STOP)
    _, checked = result("pregnancy", [harm], known(pregnant=True, weeks=weeks))
    assert [each.level for each in checked.found] == [level]


def test_a_rule_about_a_test_is_unknown_without_a_recent_result():
    found, _ = result("test results", [rule(RuleKind.RESULT, others=("potassium",), over=5_000)])
    assert (found.outcome, found.fact.startswith("no recent")) == ("unknown", True)


def test_a_dose_is_clear_only_by_a_sourced_limit_for_the_day_and_for_one_time():
    once, day = {"most_once": 1_000_000}, {"most_day": 3_000_000}
    assert result("dose", [rule(RuleKind.DOSE, **once, **day)])[0].outcome == "clear"
    found, checked = result("dose", [rule(RuleKind.DOSE, **once)])
    assert (found.outcome, "dose" in checked.checked) == ("unknown", False)
    unsourced = replace(rule(RuleKind.DOSE, 2, **day), source="")
    assert result("dose", [rule(RuleKind.DOSE, **once), unsourced])[0].outcome == "unknown"


def test_a_limit_by_mouth_says_nothing_of_a_cream():
    limit = rule(RuleKind.DOSE, route=RuleRoute.ORAL, most_once=1_000, most_day=1_000)
    entered = (Entered("500 mg", in_mg=True),)
    found, checked = result("dose", [limit], route="skin", entered=entered)
    assert (found.outcome, checked.found) == ("unknown", ())
    assert result("dose", [limit], route="oral", entered=entered)[0].outcome == "found"


def test_an_order_without_a_dose_raises_no_question_about_its_limit():
    for_infants = rule(RuleKind.DOSE, months_to=12, most_day=1_000)
    assert result("dose", [for_infants], daily=None, once=None)[1].found == ()


def test_too_much_for_a_patient_of_unknown_age_also_asks_for_the_age():
    limits = [rule(RuleKind.DOSE, most_day=1_000), rule(RuleKind.DOSE, 2, months_to=12, most_day=9)]
    ageless = known_of({"gender": "male"}, [], today=TODAY, closed=0)
    assert doses.HOW_OLD in [each.text for each in result("dose", limits, ageless)[1].found]


@pytest.mark.parametrize(("portions", "is_asked"), [(9, False), (10, True)])
def test_ten_usual_amounts_are_a_question_whatever_the_substance(portions, is_asked):
    _, checked = result("dose", [], portions=Fraction(portions))
    assert (doses.TENFOLD in [each.text for each in checked.found]) == is_asked


def allergy(words, reaction="", **more):
    fields = {"grave": False, "mild": False, "year": "", "to_medicine": True}
    return Allergy(words=(words,), concept={"text": words}, reaction=reaction, **fields | more)


def test_an_allergy_stops_a_product_of_that_name_which_no_table_knows():
    patient = known(allergies=(allergy("Rash after Zorbalin"),))
    [found] = check_order_safety(
        CheckedOrder(medicine="Zorbalin", daily=None), patient, book_of([])
    ).found
    assert (found.level, "By its name" in found.text) == (FindingLevel.STOP, True)


def test_a_reported_reaction_is_repeated_in_other_entries_without_its_words():
    patient = known(allergies=(allergy(SUBSTANCE, "a private rash", is_event=True),))
    _, checked = result("allergies", [rule(RuleKind.DOSE, most_day=9_000_000)], patient)
    assert "a private rash" in checked.found[0].text
    assert "a serious reaction" in checked.as_written().found[0].text


def test_a_reaction_to_a_vaccine_needs_no_comparing_with_a_known_medicine():
    patient = known(allergies=(allergy("measles vaccine", "fever", is_event=True),))
    assert (
        check_order_safety(
            CheckedOrder(medicine=SUBSTANCE, daily=None), patient, book_of([], "Aye")
        ).found
        == ()
    )


def test_records_whose_words_a_check_repeats_are_named():
    """So that their words stay out of other entries, if they are closed."""
    coding = {"system": "http://hl7.org/fhir/sid/icd-10", "code": "Z88.0"}
    diagnosis = {"resourceType": "Condition", "code": {"coding": [coding]}}
    test = {"resourceType": "Observation", "status": "final", "code": {"text": "Creatinine"}}
    test |= {"effectiveDateTime": TODAY, "valueString": "see the paper"}
    assert [len(known(each).quoted) for each in (diagnosis, test)] == [1, 1]


def test_filling_a_prescription_does_not_add_it_to_itself():
    taken = PatientMedicine(
        words=("Brand",), days=1, goes_on=True, is_prescribed=True, daily={IN_ALL: 5}
    )
    orders = [
        CheckedOrder(medicine="Generic", daily=None, is_new=is_new) for is_new in (False, True)
    ]
    assert [other_doses(each, [taken]) for each in orders] == [[], [("Brand", 5)]]


def test_small_amounts_keep_their_thousandths():
    assert [rounded(Fraction(each, 1_000)) for each in (25, 2_340, 120_600)] == [
        "0.025",
        "2.3",
        "121",
    ]


# --- orders -----------------------------------------------------------------------------------


def test_a_herb_is_a_row_of_the_list_only_by_its_whole_name_and_unit():
    herb = Medicine(code="gancao", name="Gan Cao", unit=Unit.GRAM)
    tablet = Medicine(code="gancao-tablet", name="Gan Cao", unit=Unit.TABLET)
    other = Medicine(code="baishao", name="Bai Shao", unit=Unit.GRAM)

    def ingredient(dose, rows):
        wish = Wish(medicine="gan cao", dose=dose, days=3, formula="Tea")
        read = typed_lines.read(wish, lambda *_: None)
        return planned_ingredient(read, read.portion, rows)

    one, order = ingredient("4.5 g", [herb, tablet, other])
    assert (one.row, one.order.quantity, order.daily) == (herb, 14, 4_500_000)
    assert order_figures.intake_of(one, order) == {IN_ALL: 4_500_000}
    one, order = ingredient("4 pieces", [herb])
    assert (one.row, order.daily) == (None, None)


def test_the_same_herb_in_another_preparation_comes_on_top():
    patient = known(taken=(PatientMedicine(words=("Zorbaherb (fried)",), days=3),))
    order = CheckedOrder(medicine="Zorbaherb", daily=None, is_ingredient=True, is_new=False)
    assert [each.level for each in check_order_safety(order, patient, book_of([])).found] == [
        FindingLevel.ASK
    ]


def test_once_only_for_several_days_is_a_contradiction():
    one = planned("Zinc 20 mg tablet", "1", frequency="stat", times=1, days=5)
    assert (one.order.unread, one.order.frequency) == (("stat",), None)


def test_milligrams_become_tablets_only_if_those_can_be_measured():
    doses = [planned("Zinc 20 mg tablet", each, times=1).order.dose for each in ("40 mg", "7 mg")]
    assert [(each.number, each.unit) for each in doses] == [(2, DoseUnit.TABLET), (7, DoseUnit.MG)]


def test_words_in_place_of_a_dose_stay_unchecked_and_count_as_entered():
    some = planned("Zorbalin tablet", "a few", times=2)
    assert order_figures.incomplete(some, is_known=False)[1] == ["dose: “a few” was not understood"]
    one = planned("Zorbalin cream", "thinly", times=2)
    assert order_figures.incomplete(one, is_known=False)[1] == []  # a cream's ordinary dose
    order = order_figures.for_checks(one.order, one.text, is_new=True, is_direct=False)
    assert order.entered == (Entered("thinly"),)
    bare = replace(one, order=replace(one.order, unread_dose="5", is_unsure=True))
    assert order_figures.incomplete(bare, is_known=False)[1] == [order_figures.NO_UNIT]
    line = replace(planned("Zorbalin tablet", "1"), unread_line="2 and so on")
    assert order_figures.incomplete(line, is_known=False)[1] == [
        "dose: “Zorbalin tablet” was not understood",
        order_figures.NO_AMOUNT,
    ]


def test_a_dose_that_was_read_only_in_part_is_never_clear():
    _, checked = result("dose", [rule(RuleKind.DOSE, most_once=1_000_000, most_day=3_000_000)])
    whole = planned("Amoxicillin 500 mg tablet", "1", times=3)
    assert order_figures.doubting(checked, whole) == checked
    assert "dose" not in order_figures.doubting(checked, replace(whole, unread_line="or 2")).checked


def test_a_refusal_asks_first_for_a_reason_and_then_for_a_second_person():
    _, checked = result("dose", [rule(RuleKind.DOSE, most_day=1_000)])
    one = replace(planned("Amoxicillin", "1"), whole=checked)
    assert str(one.refusal(" ")).startswith("CHECK FIRST")
    assert str(one.refusal("a specialist said so")).startswith(
        "DO NOT GIVE IT WITHOUT A SECOND PRESCRIBER"
    )


def test_a_vial_holds_its_millilitres_and_an_unknown_piece_uses_no_known_stock():
    product = planned("Zorbalin 10 mg/ml injection", "1 ml").order.product
    vial = replace(product, unit=Unit.ML, vial_ml=Fraction(5), holds=None)
    assert vial.micrograms(Dose(Fraction(1), DoseUnit.AMPOULE)) == 50_000
    unknown = product_of(Medicine(code="z", name="Zorbalin", unit=Unit.PIECE), "Zorbalin", "")
    assert unknown.uses(Dose(Fraction(1), DoseUnit.PIECE)) is None


def test_millilitres_of_what_cannot_be_counted_are_measured_in_bags():
    product = product_of(Medicine(code="z", name="Zorbalin", unit=Unit.PIECE), "Zorbalin", "")
    assert portions_of(product, Dose(Fraction(2_500), DoseUnit.ML), None) == 10


def test_a_solution_may_be_given_by_any_route_and_a_syrup_may_not():
    routes = [planned(f"Zorbalin {e}", "5 ml").order.product.routes for e in ("solution", "syrup")]
    assert [bool(each) for each in routes] == [False, True]


def test_a_brand_with_several_forms_needs_its_unit_and_no_strength_is_zero():
    brand = next(name for each in countries().values() for name in each.brands if is_formless(name))
    with pytest.raises(Invalid, match="several forms"):
        unit_for(brand, "2", None)
    assert strength_of("Zinc 0 mg") is None


# --- dosages ----------------------------------------------------------------------------------


def test_a_dosage_has_a_timing_only_as_far_as_the_order_says_one():
    once = planned("Zinc 20 mg tablet", "1", frequency=Frequency.ONCE).order
    needed = planned("Zinc 20 mg tablet", "1", frequency=Frequency.AS_NEEDED).order
    timings = [dosage.dosages_json(each)[0].get("timing") for each in (once, needed)]
    assert timings == [{"repeat": {"count": 1}}, None]


def step(value):
    return {"doseAndRate": [{"doseQuantity": {"value": value, "unit": "mg"}}]}


def test_a_stored_dosage_is_read_by_its_figures_or_else_by_its_words():
    def doses_in(*steps):
        read = stored_medication.doses_in({"dosageInstruction": [*steps]}, "Zinc", lambda *_: None)
        return [each.order.dose_words for each in read]

    assert doses_in(step(40), step(20)) == ["40 mg", "20 mg"]
    assert doses_in(step(0), step(10**10), step("many")) == []
    words = {"text": "2 tablets twice a day, one course, with food"}
    assert doses_in(words) == ["2 tablets"]
    assert old_records.further_directions({"dosageInstruction": [words]}).endswith("with food")


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        ({"timing": {"repeat": {"count": 1}}}, (Frequency.ONCE, 0, 1)),
        ({"timing": {"repeat": {"period": 8, "periodUnit": "h"}}}, ("", 3, 1)),
        ({"timing": {"repeat": {"period": 1, "periodUnit": "wk"}}}, (Frequency.WEEKLY, 1, 7)),
    ],
)
def test_a_dosages_timing_is_read_as_times_and_days(given, wanted):
    said = stored_medication.doses_in(
        {"dosageInstruction": [step(20) | given]}, "Zinc", lambda *_: None
    )
    assert [(e.entered.frequency, e.entered.times, e.entered.every) for e in said] == [wanted]


def test_directions_say_whether_a_treatment_lasts():
    texts = (orders.ONE_COURSE, orders.UNTIL_STOPPED, "with food")
    lasting = [old_records.with_directions(Wish(medicine="Zinc"), each).lasting for each in texts]
    assert lasting == [False, True, None]


# --- what is taken ----------------------------------------------------------------------------


def record(kind, status="completed", **members):
    medicine = {"medicationCodeableConcept": {"text": "Amoxicillin 500 mg tablet"}}
    return {"resourceType": f"Medication{kind}", "status": status, **medicine, **members}


def test_a_dose_counts_for_today_only_if_it_was_given_today():
    def given_today(*records):
        return [intake for each in known(*records).taken for intake in each.given_today]

    dose = {"dosage": {"dose": {"value": 500, "unit": "mg"}}}
    injected = record("Administration", effectiveDateTime=TODAY, **dose)
    assert [len(given_today(*[injected] * times)) for times in (1, 2)] == [1, 2]
    assert given_today(injected | {"effectiveDateTime": "2027-03-14"}) == []
    assert given_today(injected | {"status": "not-done"}) == []
    once = step(500) | {"timing": {"repeat": {"count": 1}}}
    assert len(given_today(record("Dispense", whenHandedOver=TODAY, dosageInstruction=[once]))) == 1


def test_a_course_goes_on_while_days_are_left_and_a_prescription_until_it_ends():
    daily = step(500) | {"timing": {"repeat": {"frequency": 3, "period": 1, "periodUnit": "d"}}}
    course = {"dosageInstruction": [daily], "daysSupply": dosage.days_json(5)}
    [handed] = known(record("Dispense", whenHandedOver=TODAY, **course)).taken
    assert (handed.goes_on, handed.is_prescribed, handed.given_today) == (True, False, ())
    assert handed.rest.days == handed.days > 0
    fields = {"intent": "order", "authoredOn": TODAY, "dosageInstruction": [daily]}
    [ordered] = known(record("Request", "active", **fields)).taken
    assert (ordered.goes_on, ordered.is_prescribed) == (True, True)


def test_an_allergy_to_food_alone_is_none_to_a_medicine():
    base = {"resourceType": "AllergyIntolerance", "code": {"text": "Zorbalin"}}
    kinds = (["food"], ["food", "medication"], ["medication"])
    found = [known(base | {"category": each}).allergies[0].to_medicine for each in kinds]
    assert found == [False, True, True]


def test_the_days_other_doses_of_the_same_substance_add_to_the_order():
    fields = {"days": 3, "goes_on": True, "daily": {IN_ALL: Fraction(2_000_000)}}
    limit = [rule(RuleKind.DOSE, most_once=1_000_000, most_day=3_000_000)]
    patients = [
        known(taken=(PatientMedicine(words=(e,), **fields),)) for e in (SUBSTANCE, "paracetamol")
    ]
    assert [result("dose", limit, each)[0].outcome for each in patients] == ["found", "clear"]


def test_findings_name_milligrams_a_day_or_at_one_time():
    texts = [
        result("dose", [rule(RuleKind.DOSE, **{e: 400_000})])[0].fact
        for e in ("most_day", "most_once")
    ]
    assert [each.partition(" is ")[0] for each in texts] == ["1500 mg a day", "500 mg at one time"]


def test_closed_records_leave_the_dose_clear_and_the_allergies_unknown():
    limit = [rule(RuleKind.DOSE, most_once=1_000_000, most_day=3_000_000)]
    patient = known(missing=True, asked=True)
    outcomes = [result(name, limit, patient)[0].outcome for name in ("dose", "allergies")]
    assert (outcomes, result("dose", limit, patient)[1].checked) == (
        ["clear", "unknown"],
        ("dose",),
    )


def test_others_learn_that_a_closed_record_was_considered_and_not_what_it_says():
    public, secret = (
        SafetyFinding(level=FindingLevel.ASK, text=text) for text in ("public", "secret")
    )
    of_open = Checked(found=(public,), checked=("dose",), unchecked=("open gap",))
    whole = Checked(found=(public, secret), checked=("dose", "age"), unchecked=("secret gap",))
    told = gate.for_others(whole, of_open)
    assert [each.text for each in told.found] == ["public", gate.CONSIDERED]
    assert (told.checked, told.unchecked) == (("dose",), (gate.ASK_OTHERS, "open gap"))
    assert gate.for_others(of_open, of_open).unchecked == ("open gap",)
    one = replace(planned("Zinc"), whole=replace(whole, unchecked=("a", "b"), caveats=("b",)))
    assert one.unchecked == ("a",)


@pytest.mark.parametrize(
    ("fields", "is_daily"),
    [({"days": 5}, True), ({"days": 1}, False), ({"days": 28, "every": 7}, False)],
)
def test_an_order_is_daily_if_it_is_taken_on_several_days_of_a_week(fields, is_daily):
    order = planned("Zinc 20 mg tablet", "1", times=2, **fields).order
    assert (
        order_figures.for_checks(order, "Zinc", is_new=True, is_direct=False).is_daily == is_daily
    )


def test_a_dose_that_nobody_can_measure_and_a_long_run_of_injections_are_slips():
    def slips(*given, **fields):
        return [
            each.text[:20] for each in order_figures.slips(planned(*given, times=1, **fields).order)
        ]

    assert slips("Zinc 20 mg tablet", "7 mg", days=5) == ["One dose comes to 0."]
    injection = "Zorbalin 10 mg/ml injection", "1 ml"
    assert [slips(*injection, days=60, every=e) for e in (1, 7)] == [["An injection every d"], []]


def test_a_later_publication_of_a_rule_counts_wherever_its_row_stands():
    rules = [rule(RuleKind.DOSE, number, most_day=number) for number in (1, 2)]
    rows = [SimpleNamespace(hlc=-e.most_day, id=e.id, rule=e) for e in rules]
    with pytest.MonkeyPatch.context() as patch:
        for name, found in (("DETAILED_RULES", rows), ("RULES", []), ("SUBSTANCES", [])):
            table = SimpleNamespace(scan=lambda state, found=found: enumerate(found))
            patch.setattr(in_force, name, table)
        assert in_force.publications(None) == [[rules[1]], [rules[0]]]


def test_the_shipped_rules_are_the_lowest_layer_and_unconfirmed():
    [limit, *_] = shipped = book_of([]).own(RuleKind.DOSE, "paracetamol")
    assert {each.confirmed_by for each in shipped} == {""}
    own = replace(limit, most_day=1_000, confirmed_by="County")
    assert book_of([[own]]).rules[limit.id] == own
    assert limit.id not in book_of([[replace(own, withdrawn=True)]]).rules


def test_a_name_within_another_substances_name_counts_only_beside_it():
    tables = starter.substances()
    found = [{e.code for e in found_in([text], tables)} for text in ("阿莫西林", "Penicillin V")]
    assert found[0] == {SUBSTANCE}
    assert len(found[1]) == 1
    assert SUBSTANCE in all_allergens({}, ConceptCatalogue(())).rows


@pytest.mark.parametrize(("code", "stays"), [("R50.9", False), ("I10", True)])
def test_a_complaint_as_a_visits_reason_is_over_sooner_than_an_illness(code, stays):
    reason = {"coding": [{"system": "http://hl7.org/fhir/sid/icd-10", "code": code}]}

    def illnesses(day):
        visit = {"resourceType": "Encounter", "status": "finished", "reasonCode": [reason]}
        return bool(known(visit | {"period": {"start": day}}).illnesses)

    assert [illnesses(day) for day in (TODAY, "2027-01-01")] == [True, stays]


def test_only_a_few_rule_books_are_kept(monkeypatch):
    monkeypatch.setattr(in_force, "_books", dict.fromkeys(range(in_force.BOOKS_MAX)))
    empty = SimpleNamespace(get=lambda key: None, scan=lambda prefix: iter(()))
    book = in_force.safety_rules_at(empty, "shan/mu")
    assert [*in_force._books.values()] == [book]


def test_old_news_is_not_called_damage():
    assert unread(PatientFacts(missing=True, is_only_awaited=True))[0].startswith("Newer records")
    assert unread(PatientFacts(missing=True))[0].startswith("Some records are damaged")
