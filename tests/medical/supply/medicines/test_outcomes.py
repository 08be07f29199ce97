"""Found, clear or unknown: words can raise a warning, and only what is resolved clears a check."""

from __future__ import annotations

from datetime import date
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from p2pmed.medical import Demographics, PatientName, catalogue
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checks import (
    ASK_OTHERS,
    Checked,
    CheckedOrder,
    check_order_safety,
)
from p2pmed.medical.supply.medicines.names import all_allergens
from p2pmed.medical.supply.medicines.patient_facts import known_of
from p2pmed.medical.supply.medicines.rulebook.in_force import book_of
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, new_rule
from p2pmed.medical.supply.medicines.rulebook.workbook_reader import COVERABLE
from p2pmed.medical.supply.medicines.tables import FindingLevel

TODAY = date(2027, 3, 15)
VOUCHED = [
    new_rule(kind=RuleKind.COMPLETE, of=code, others=COVERABLE[1:], source="County formulary")
    for code in ("ibuprofen", "metformin", "enalapril")
]
"""With these the checks can be clear, so that each doubt of a record shows."""
TABLES = book_of([VOUCHED], "")


def allergy(text: str, **more: Any) -> dict[str, Any]:
    return {"resourceType": "AllergyIntolerance", "code": {"text": text}, **more}


def ill(text: str) -> dict[str, Any]:
    return {"resourceType": "Condition", "code": {"text": text}, "recordedDate": str(TODAY)}


def result(test: str, said: str, day: str = "2027-03-01") -> dict[str, Any]:
    kind = {"resourceType": "Observation", "category": [{"coding": [{"code": "laboratory"}]}]}
    return kind | {"code": {"text": test}, "valueString": said, "effectiveDateTime": day}


def came_for(text: str, day: str = "2027-03-01") -> dict[str, Any]:
    return {"resourceType": "Encounter", "reasonCode": [{"text": text}], "period": {"start": day}}


def takes(text: str) -> dict[str, Any]:
    said = {"medicationCodeableConcept": {"text": text}, "status": "active"}
    return {"resourceType": "MedicationStatement", **said}


def gate(medicine: str, *records: Any, closed: bool = False, **more: Any) -> Checked:
    sources = [(b"%d" % at, each) for at, each in enumerate(records)]
    chart = chart_of({"gender": "male", "birthDate": "1970"}, sources, TODAY)
    order = CheckedOrder(medicine=medicine, daily=Fraction(5_000), **more)
    return check_order_safety(order, known_of(chart, closed=closed), TABLES)


def outcomes(checked: Checked) -> dict[str, str]:
    return {each.name: each.outcome for each in checked.checks}


@pytest.mark.parametrize(
    ("creatinine", "when", "outcome"),
    [
        ("650", "2027-03-01", "unknown"),
        ("650", "2027-02-27T15:00:00Z", "unknown"),
        ("140", "2027-02-27T09:05:00Z", "clear"),
        ("650", "2027-02-01", "clear"),
        ("70", "2027-03-01", "clear"),
    ],
)
def test_a_newer_high_creatinine_outdates_an_egfr(creatinine, when, outcome):
    egfr = result("eGFR", "90", "2027-02-27T09:00:00Z")
    checked = gate("Metformin", egfr, result("Creatinine", f"{creatinine} umol/L", when))
    assert outcomes(checked)["kidneys"] == outcome
    assert ("kidneys: no recent eGFR" in checked.unchecked) is (outcome == "unknown")


@pytest.mark.parametrize(
    ("test", "said", "quoted"),
    [
        ("eGFR", "<15", "Kidney value <15 on"),
        ("eGFR", ">90", "eGFR >90 ("),
        ("Creatinine", ">900 umol/L", "Creatinine >900 "),
    ],
)
def test_a_bound_is_quoted_as_it_was_written(test, said, quoted):
    checked = gate("Metformin", result(test, said))
    assert quoted in " ".join([e.text for e in checked.found] + [e.fact for e in checked.checks])


WELL = allergy("No known allergy"), result("eGFR", "90"), result("Creatinine", "70 umol/L")


@pytest.mark.parametrize(
    ("medicine", "record", "name", "expected"),
    [
        ("Metformin", result("eGFR", "20"), "kidneys", FindingLevel.STOP),
        ("Metformin", result("eGFR", "low"), "kidneys", FindingLevel.ASK),
        ("Metformin", result("eGFR", "80"), "kidneys", "clear"),
        ("Metformin", result("eGFR", "<60"), "kidneys", "unknown"),
        ("Metformin", result("eGFR", "80", "2020-01-01"), "kidneys", "unknown"),
        ("Metformin", ill("Gout"), "kidneys", "unknown"),
        ("Metformin", ill("Gout"), "illnesses", "clear"),
        ("Metformin", ill("慢性肾病"), "illnesses", FindingLevel.ASK),
        ("Metformin", result("Creatinine", "3 mg/dL"), "test results", FindingLevel.ASK),
        ("Enalapril", result("Potassium", "6.1"), "test results", FindingLevel.ASK),
        ("Ibuprofen", ill("Peptic ulcer"), "illnesses", FindingLevel.STOP),
        ("Ibuprofen", ill("a hole in the stomach"), "illnesses", "unknown"),
        ("Ibuprofen", ill("high blood pressure and asthma"), "illnesses", "unknown"),
        ("Ibuprofen", ill("corneal ulcer"), "illnesses", "unknown"),
        ("Ibuprofen", ill("慢性腰痛"), "illnesses", "unknown"),
        ("Metformin", result("serum creat", "300"), "test results", "unknown"),
        ("Metformin", result("Creatinine", "40"), "test results", "unknown"),
        ("Enalapril", result("Potassium", "4"), "test results", "clear"),
        ("Zinc", ill("a hole in the stomach"), "illnesses", "unknown"),
        ("Amoxicillin", ill("rash after penicillin"), "illnesses", "unknown"),
        ("Amoxicillin", ill("Penicillin allergy"), "allergies", FindingLevel.STOP),
        ("Amoxicillin", allergy("否认青霉素过敏"), "allergies", FindingLevel.ASK),
        ("Co-trimoxazole", allergy("penicillin and Septra"), "allergies", FindingLevel.ASK),
        ("Ibuprofen", allergy("青霉素、芬必得"), "allergies", FindingLevel.ASK),
        ("Ibuprofen", allergy("青霉素、花生"), "allergies", "clear"),
        ("罗红霉素", allergy("peanut"), "allergies", "unknown"),
        ("Captopril", takes("Enalapril 5 mg"), "the same medicine twice", FindingLevel.ASK),
        ("Naproxen", takes("Diclofenac"), "the same medicine twice", FindingLevel.ASK),
        ("Ibuprofen", takes("Diclofenac"), "the same medicine twice", FindingLevel.ASK),
        ("Ibuprofen", came_for("胃溃疡"), "illnesses", FindingLevel.STOP),
        ("Ibuprofen", came_for("Dengue", "2026-01-01"), "illnesses", "clear"),
        ("Amoxicillin", came_for("青霉素过敏", "2020-01-01"), "allergies", FindingLevel.STOP),
        ("Ibuprofen", result("Dengue test", "positive"), "illnesses", FindingLevel.STOP),
        ("Ibuprofen", result("Dengue test", "negative"), "illnesses", "clear"),
        ("Amoxicillin", result("青霉素皮试", "阳性"), "allergies", FindingLevel.STOP),
        ("Enalapril", result("Other test", "6.5"), "test results", "unknown"),
        ("Tramadol", takes("Fluoxetine"), "interactions", FindingLevel.ASK),
        ("Warfarin", takes("Loratadine"), "interactions", "unknown"),
    ],
)
def test_what_each_check_answers(medicine: str, record: Any, name: str, expected: Any) -> None:
    """An unknown one is not among the checked."""
    checked = gate(medicine, record)
    outcome = outcomes(checked)[name]
    assert (checked.found[0].level if outcome == "found" else outcome) == expected
    assert outcome != "unknown" or name not in checked.checked


NAMES = ["penicillin", "peanut", "青霉素", "zinc", "Gout", "eGFR", "90", "none", "and", ",", "5 mg"]
AROUND = st.lists(st.sampled_from(NAMES) | st.text(max_size=5), max_size=3).map(" ".join)


@settings(max_examples=100, deadline=None)
@given(AROUND, st.text("qxzжш芬必", min_size=3, max_size=6), AROUND)
@example("penicillin and", "Septra", "")
def test_no_text_makes_a_check_clear(before: str, unknown: str, after: str) -> None:
    """Whatever stands around an unknown word, in a record that is otherwise clear."""
    text = f"{before} {unknown} {after}"
    for record, names in (
        (allergy(text), ["allergies"]),
        (ill(text), ["illnesses"]),
        (came_for(text), ["illnesses"]),
        (result(text, "90"), ["kidneys", "test results"]),
        (result("eGFR", text), ["kidneys"]),
        (takes(text), ["interactions", "the same medicine twice"]),
    ):
        without, beside = (outcomes(gate("Ibuprofen", *WELL, *e)) for e in ([], [record]))
        assert all(without[name] == "clear" != beside[name] for name in names)
    assert "clear" not in outcomes(gate(f"Ibuprofen {text}", *WELL)).values()


def test_every_shipped_medicine_and_allergen_is_resolved() -> None:
    """In each language; and a clear check names its fact and its rule."""
    for row in starter.medicines():
        checked = gate(row.name, *WELL, substances=row.ingredients)
        assert outcomes(checked)["allergies"] == "clear", row.name
        assert all(each.fact and each.rule for each in checked.checks if each.outcome == "clear")
    for each in all_allergens(TABLES, catalogue.shipped_catalogue()).rows.values():
        for name in {each.name(language) for language in ("en", *starter.LANGUAGES)}:
            expected = "found" if each.id == "oxytocin" else "clear"
            assert outcomes(gate("Oxytocin", allergy(name)))["allergies"] == expected, name


def test_a_maker_s_name_or_a_pack_s_numbers_empty_no_answer() -> None:
    """Programs read ``checked``; what limits it stands in ``unchecked``."""
    branded = gate("Amoxicillin Acme 500 mg", *WELL)
    assert "allergies" in branded.checked
    assert "only amoxicillin was recognised" in branded.unchecked[0]
    pack = takes("Ibuprofen 200 mg (allergy considered: she has it), lot L1, pack A0001")
    assert "interactions" in gate("Ibuprofen", pack).checked


def test_the_first_of_two_medicines_is_not_taken_alone() -> None:
    """The pair is compared at the second."""
    assert outcomes(gate("Warfarin", is_last=False))["interactions"] == "unknown"


def test_a_later_result_under_a_foreign_code_lets_no_earlier_one_clear() -> None:
    """One in the unit of a filtration rate asks."""
    for unit, kidneys in (("mmol/L", "unknown"), ("mL/min", "found")):
        later = result("", "", "2027-03-10") | {"valueQuantity": {"value": "20", "unit": unit}}
        later["code"] = {"coding": [{"system": "http://loinc.org", "code": "99999-9"}]}
        del later["valueString"]
        told = outcomes(gate("Metformin", *WELL, later))
        assert told["kidneys"] == kidneys
        assert told["test results"] != "clear"


@pytest.mark.parametrize("system", ["http://loinc.org", "urn:a-laboratory"])
@pytest.mark.parametrize(
    ("day", "value", "expected"),
    [
        ("2027-03-10", {"valueQuantity": {"value": "6.8", "unit": "mmol/L"}}, "unknown"),
        ("2027-03-01", {"valueString": "6.8"}, "unknown"),
        ("", {"component": [{"valueQuantity": {"value": "6.8"}}]}, "unknown"),
        ("2027-02-01", {"valueString": "6.8"}, "clear"),
        ("2027-03-10", {"valueQuantity": {"value": "68", "unit": "kg"}}, "clear"),
    ],
)
def test_an_import_needs_no_category_to_cast_doubt(
    system: str, day: str, value: Any, expected: str
) -> None:
    """Unless it is older, or no laboratory's number."""
    code = {"coding": [{"system": system, "code": "99999-9"}]}
    other = {"resourceType": "Observation", "code": code, "effectiveDateTime": day, **value}
    assert outcomes(gate("Enalapril", result("Potassium", "4"), other))["test results"] == expected


def test_a_county_s_unit_does_not_move_a_limit() -> None:
    """4.5 mg/dL are 398 µmol/L."""
    own = catalogue.shipped_catalogue().extended(
        [catalogue.ConceptRow(id="creatinine", kind="test", units=("mg/dL",))]
    )
    chart = chart_of({}, [(b"1", result("Creatinine", "4.5 mg/dL"))], TODAY, catalogue=own)
    known = known_of(chart, closed=False)
    assert (
        "397.8 umol/L"
        in check_order_safety(CheckedOrder(medicine="Metformin", daily=None), known, TABLES)
        .found[0]
        .text
    )


def test_closed_records_leave_something_to_ask_about() -> None:
    """They may hold a medicine or an illness."""
    checked = gate("Ibuprofen", *WELL, closed=True)
    assert ASK_OTHERS in checked.unchecked
    assert outcomes(checked)["interactions"] == outcomes(checked)["illnesses"] == "unknown"


@pytest.fixture
async def adult(opened_at: Any) -> tuple[Any, bytes]:
    """A clinic with the starter set, and its patient."""
    node = await opened_at("Mu")
    await node.medicines.adopt()
    patient, names = node.patients.new_pseudonym(), (PatientName(text="Mo"),)
    await node.patients.register(
        Demographics(patient=patient, names=names, birth_date="1970", gender="male")
    )
    return node, patient


@pytest.mark.parametrize(("said", "is_compared"), [("40", False), ("40 umol/L", True)])
async def test_the_record_keeps_that_no_unit_was_typed(
    adult: Any, said: str, is_compared: bool
) -> None:
    """40 mg/L are 354 µmol/L."""
    node, patient = adult
    await node.visits.record(patient, tests=(f"Créatinine : {said}",))
    told = await node.medicines.check(patient, "Metformin 500 mg", "1", times=1)
    assert ("test results" in told.checked, told.against) == (is_compared, ())
    assert ("umol/L, mg/L" in str(told.unchecked)) is not is_compared


async def test_harmless_free_text_holds_no_medicine_back(adult: Any) -> None:
    """A program is told what was not checked; a page shows that first."""
    node, patient = adult
    await node.visits.record(
        patient, reasons=("fell off a bike",), diagnoses=("Sprained left ankle",), tests=("ESR: 7",)
    )
    assert (
        await node.visits.record(patient, gives=("Ibuprofen 400 mg",), note="a", seen=())
    ).held_orders
    saved = await node.visits.record(patient, gives=("Ibuprofen 400 mg",))
    assert not saved.held_orders
    assert "“Sprained left ankle”; “fell off a bike”; “ESR 7” is not coded" in str(saved.unchecked)
    [given] = [e for e in await node.patients.timeline(patient) if e.kind == "MedicationDispense"]
    assert b"ankle" not in given.resource
    assert "ankle" not in str((await node.medicines.screen(patient, "Zinc")).shared.unchecked)
    [sprain] = [e for e in await node.patients.timeline(patient) if e.kind == "Condition"]
    await node.closing.close(patient, sprain.id)
    assert "ankle" not in str((await node.medicines.check(patient, "Zinc")).unchecked)


async def test_a_dose_is_understood_or_asked_about(adult: Any) -> None:
    """Its unit switches no check off."""
    node, patient = adult
    for medicine, dose, told in (
        *(
            ("Paracetamol 500 mg", e, "times the most")
            for e in ("4片", "4 tab", "2000毫克", "4 comprimés")
        ),
        ("对乙酰氨基酚500毫克片", "4", "times the most"),
        ("Amlodipine 10 mg", "半片", "times the most"),
        ("Furosemide 40 mg", "40", "are milligrams meant"),
        ("Methotrexate 2.5 mg", "6", "once a week"),
    ):
        assert told in str(
            (await node.medicines.check(patient, medicine, dose, times=4)).against
        ), dose
    for dose in ("a few", "1-2", "5 ml", "9 mg/kg"):
        checked = await node.medicines.check(patient, "Paracetamol 500 mg", dose, times=4)
        assert "not understood" in str(checked.against)
        assert "not understood" in str(checked.unchecked)
    assert not (
        await node.medicines.check(patient, "Clotrimazole 1% cream", "thinly", times=2)
    ).against


async def test_a_visit_s_own_findings_count_and_are_not_repeated(adult: Any) -> None:
    """A pharmacy reads the note of a medicine, and no diagnosis."""
    node, patient = adult
    assert (
        await node.visits.record(patient, tests=("eGFR: 20",), gives=("Metformin 500 mg",))
    ).held_orders
    await node.visits.record(
        patient, diagnoses=("Asthma",), gives=("Bisoprolol 5 mg",), because="mild"
    )
    [given] = [e for e in await node.patients.timeline(patient) if e.kind == "MedicationDispense"]
    assert b"may do harm" in given.resource
    assert b"Asthma" not in given.resource


@pytest.mark.parametrize(
    ("field", "illness", "category"),
    [
        ("diagnoses", "HIV", "hiv_sti"),
        ("reasons", "Depression", "mental_health"),
        ("diagnoses", "Gout", None),
    ],
)
async def test_a_restricted_diagnosis_restricts_note_and_medicines(
    adult: Any, field: str, illness: str, category: str | None
) -> None:
    """Whatever their words are; the weight stays open, and the writer is told."""
    node, patient = adult
    said = {field: (illness,), "note": "goes on", "gives": ("Zinc 20 mg",), "weight": "60"}
    saved = await node.visits.record(patient, **said)
    assert ("goes on" in saved.closed) is bool(category)
    items = await node.patients.timeline(patient)
    for words, expected in (
        (b"goes on", category or "general"),
        (b"Zinc", category or "medication"),
        (b"29463-7", "general"),
    ):
        [item] = [each for each in items if words in each.resource]
        assert node.patients._category_of(node.find(item.id)) == expected


async def test_chest_pain_as_the_reason_counts_beside_a_high_pressure(adult: Any) -> None:
    """In any language of the catalogue."""
    node, patient = adult
    saved = await node.visits.record(patient, reasons=("胸痛",), upper="190", lower="115")
    assert saved.danger.level == "first"


async def test_a_diagnosis_that_is_closed_later_takes_its_visit_along(adult: Any) -> None:
    """And no other visit."""
    node, patient = adult
    await node.visits.record(patient, diagnoses=("Gout",), note="sore", gives=("Zinc 20 mg",))
    await node.visits.record(patient, note="well")
    [gout] = [e for e in await node.patients.timeline(patient) if e.kind == "Condition"]
    assert (await node.closing.close(patient, gout.id)).copies == 2
