"""Every row and every shipped choice, from a visit's or a form's record through all its readers."""

from __future__ import annotations

import json
from datetime import date, timedelta

import pytest
from typed_lines import condition_of, observation_of

from p2pmed.functions.calendars import Calendar
from p2pmed.functions.views import OpenedRecord
from p2pmed.medical.care.forms.service import FOLDER
from p2pmed.medical.care.visits import ChargedVisit, charges_of
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue import (
    PROBLEM_KINDS,
    diagnosis_in,
    lab_result_in,
    parse_lab_result,
    shipped_catalogue,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.lookup import standard_codes
from p2pmed.medical.catalogue.results import TEST_KINDS
from p2pmed.medical.countries import countries
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.insurance.scheme.charge_items import in_product, is_excluded
from p2pmed.medical.insurance.scheme.terms import CoverTerms, Item, Terms
from p2pmed.medical.oversight.reports import definitions, tally
from p2pmed.medical.oversight.reports.events import History
from p2pmed.medical.oversight.reports.facts import Person, facts_in
from p2pmed.medical.oversight.reports.periods import period_on
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.public_health.outbreaks import thresholds
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.supply.medicines.checks import CheckedOrder, check_order_safety
from p2pmed.medical.supply.medicines.patient_facts import known_of
from p2pmed.medical.supply.medicines.starter import substances
from tests.medical.oversight.reports.test_counting import person

ROWS, DAY = shipped_catalogue(), date(2025, 3, 10)
ABOUT = fhir.VisitSubject(patient=bytes(16), visit="0" * 32, at=str(DAY))
MONTH = definitions.starter(weekly=False)
OUTBREAKS = thresholds.definition_of(
    thresholds.with_notified(thresholds.shipped().thresholds, ROWS)
)
CASES = {line.row for line in definitions.rows_of(MONTH) if line.count == "cases"}


def chart(raw, after=0):
    who = {"gender": "female", "birthDate": "1995-01-01"}
    return chart_of(who, [(b"r", parse_json(raw, ""))], DAY + timedelta(after))


def gate(raw, medicine="Ibuprofen"):
    known = known_of(chart(raw), closed=False)
    found = check_order_safety(CheckedOrder(medicine=medicine, daily=None), known, substances())
    return {each.name: each.outcome for each in found.checks}, " ".join(found.unchecked)


def counted(raw, definition):
    ids, resource = dict.fromkeys(("id", "first", "patient", "author"), b"r"), read_resource(raw)
    record = OpenedRecord(
        **ids, type=resource.type, raw=raw, category=resource.category, written_ms=0, ours=True
    )
    history = History(Person(patient=b"r", gender="female"), facts_in(record), definition.lines)
    assert not history.of("uncoded")
    period = period_on(DAY, Calendar.GREGORIAN, weekly=False)
    return {cell for cell, _ in tally.counted(definition, period, history, ()) if ":" not in cell}


def claim(raw, items=(), excluded=()):
    product = CoverTerms(Terms("basic", "CNY", items, (), excluded=excluded))
    visit = ChargedVisit(
        record=b"", first_day=0, last_day=0, emergency=False, parts=((b"r", parse_json(raw, "")),)
    )
    return [
        e.item
        for e in in_product(
            product, charges_of(visit, shipped_catalogue()), len, shipped_catalogue()
        )
        if e.item or e.charge.concept
    ], is_excluded(product, visit)


def rows(*kinds):
    return pytest.mark.parametrize("row", ROWS.of(*kinds), ids=lambda row: row.id)


@rows(*PROBLEM_KINDS)
def test_a_problem_is_the_same_to_every_reader(row):
    """Under each name; and under words that say nothing, by the code alone."""
    for name in row.every_name:
        assert typed_diagnosis(ROWS, name.replace("#", "3")).row == row, name
    raw = condition_of(ABOUT, f"xyz (#{row.id})")
    assert diagnosis_in(ROWS, parse_json(raw, "")).row == row
    category = read_resource(raw).category
    assert row.secret == (category if category in RESTRICTED_CATEGORIES else "")
    assert [each.name for each in chart(raw, row.days).problems.items] == ["xyz"]
    assert bool(chart(raw, row.days + 1).problems.items) is not bool(row.days)
    assert ("not coded" in gate(raw)[1]) is (row.id == "other")
    month = counted(raw, MONTH)
    assert len(month & CASES) == (0 if row.id == "childbirth" else 1)
    assert "malaria" not in month
    assert ("delivered" in month) is (row.id in ("childbirth", "stillbirth"))
    assert counted(raw, OUTBREAKS) - {"other"} or not row.notify
    assert claim(raw, excluded=(row.code[:3] or "A00",))[1] is bool(row.code)


@rows(*TEST_KINDS)
def test_a_test_is_the_same_to_every_reader(row):
    """With each of its results, and in each of its units."""
    assert all(parse_lab_result(ROWS, name).row == row for name in row.every_name)
    answers = {name: each for each in row.results for name in ROWS.rows[each].every_name}
    for name, answer in answers.items():
        assert parse_lab_result(ROWS, f"{row.en}: {name}").answer.id == answer
    numbers = [f"5 {unit.partition('=')[0]}" for unit in row.units]
    for said in [*(ROWS.rows[each].en for each in row.results), *numbers] or ["done"]:
        raw, is_positive = observation_of(ABOUT, f"xyz (#{row.id}): {said}"), said == "positive"
        assert lab_result_in(ROWS, parse_json(raw, "")).counts_as().startswith(row.en)
        assert bool(row.secret) is (read_resource(raw).category in RESTRICTED_CATEGORIES)
        assert chart(raw).pregnancy.is_likely is (is_positive and row.id == "pregnancy-test")
        assert gate(raw, "Metformin")[0]["kidneys"] == "found" or row.id != "egfr"
        assert ("positive" in counted(raw, MONTH)) is (is_positive and "malaria" in row.id)
        is_watched = row.id.startswith(("malaria", "cholera", "measles", "dengue"))
        assert bool(counted(raw, OUTBREAKS)) is (is_positive and is_watched)
        assert (claim(raw)[0], claim(raw, (Item("t1", row.zh, 1),))[0]) == ([""], ["t1"])


def test_a_number_is_claimed_while_its_unit_waits():
    """The test was done, whichever unit is meant."""
    parts = ((b"r", parse_json(observation_of(ABOUT, "Blood sugar: 6"), "")),)
    visit = ChargedVisit(record=b"", first_day=0, last_day=0, emergency=False, parts=parts)
    product = CoverTerms(Terms("basic", "CNY", (Item("t1", "Blood sugar", 1),), ()))
    assert [
        (e.item, e.units)
        for e in in_product(
            product, charges_of(visit, shipped_catalogue()), len, shipped_catalogue()
        )
        if e.item or e.charge.concept
    ] == [("t1", 1)]


@rows("allergen")
def test_an_allergen_reaches_chart_and_gate(row):
    """It is listed, waits for nobody, and does not speak against a medicine."""
    told = {"code": ROWS.concept(row, "xyz"), "patient": {"display": "she"}}
    raw = encode_json({"resourceType": "AllergyIntolerance", **told})
    assert len(chart(raw).must_not_have.items) == 1
    assert (gate(raw)[0]["allergies"], counted(raw, MONTH)) == ("clear", set())


def test_every_tick_is_a_row():
    """So the tests above hold for it."""
    flows = usual_clinic_values().flows.values()
    for words in (
        *usual_clinic_values().complaints,
        *(each for flow in flows for each in flow.reasons),
    ):
        assert typed_diagnosis(ROWS, words).counts_as() == words
    for form in (each.visit for each in countries().values()):
        assert {*form.child_illnesses, *form.adult_illnesses} <= ROWS.rows.keys()
    ticks = [
        f"{name}: {each}"
        for name, results in usual_clinic_values().tests.items()
        for each in results
    ]
    for words in (*ticks, *(each for each in usual_clinic_values().results if ":" in each)):
        assert parse_lab_result(ROWS, words).counts_as() == words
    for item in json.loads((FOLDER / "antenatal.json").read_bytes())["item"]:
        for code in standard_codes({"coding": item.get("code", [])}):
            for each in item.get("answerOption", ()):
                assert lab_result_in(ROWS, {"code": {"code": code}, **each}).answer


async def test_every_choice_of_the_outbreak_form_is_a_case(opened_at):
    """Without a day of onset, on a real node."""
    node = await opened_at("Mu")
    form = json.loads((FOLDER / "outbreak.json").read_bytes())
    [options] = [each["answerOption"] for each in form["item"] if each["linkId"] == "illness"]
    for choice in (each["valueCoding"] for each in options):
        row = ROWS.by_code(choice["code"])
        assert row.notify
        assert ROWS.named(choice["display"], PROBLEM_KINDS) in (row, None)
        await node.forms.fill(await person(node), form["url"], {"illness": choice["display"]})
        assert [each.is_confirmed for each in (await node.outbreaks.cases(row.id)).lines] == [False]
