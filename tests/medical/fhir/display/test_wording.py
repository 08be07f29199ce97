"""What a person reads is what was recorded: values, drugs, names, and how a record stands."""

from __future__ import annotations

import json
from typing import Any

import pytest

from p2pmed.medical.fhir.display import details, person_name, resource_description
from p2pmed.medical.fhir.display.record_status import AS_IT_READS
from p2pmed.medical.fhir.display.values import dosage_text
from p2pmed.medical.fhir.json import JsonNumber, parse_json
from p2pmed.medical.fhir.schema import _table


def line_of(kind: str, length: int = 480, **members: Any) -> str:
    return resource_description({"resourceType": kind, **members}).line(length)


ABSENT = "http://hl7.org/fhir/StructureDefinition/data-absent-reason"
N = JsonNumber
"""A number as it was written."""
TEST = {"code": {"text": "Test"}}
UCUM = "http://unitsofmeasure.org"


@pytest.mark.parametrize(
    ("value", "words"),
    [
        ({"valueQuantity": {"value": N("4.00"), "unit": "mmol/L"}}, "4.00 mmol/L"),
        ({"valueQuantity": {"value": N("1234567.0"), "code": "/uL"}}, "1234567.0 /uL"),
        ({"valueQuantity": {"value": N("20"), "comparator": "<", "unit": "copies"}}, "< 20 copies"),
        ({"valueQuantity": {"value": N("2.0"), "unit": "1", "code": "1"}}, "2.0"),
        ({"valueQuantity": {"value": N("7"), "code": "{score}"}}, "7 score"),
        ({"valueQuantity": {"value": N("37.7"), "unit": "Cel"}}, "37.7 °C"),
        ({"valueQuantity": {"value": N("120"), "code": "mm[Hg]", "system": UCUM}}, "120 mmHg"),
        ({"valueCodeableConcept": {"coding": [{"display": "Positive"}]}}, "Positive"),
        ({"valueString": "trace"}, "trace"),
        ({"valueBoolean": False}, "no"),
        ({"valueBoolean": True}, "yes"),
        ({"valueInteger": N("0")}, "0"),
        (
            {"valueRange": {"low": {"value": N("3"), "unit": "cm"},
                            "high": {"value": N("4.5"), "unit": "cm"}}},
            "3 to 4.5 cm",
        ),
        ({"valueRange": {"high": {"value": N("5"), "unit": "cm"}}}, "at most 5 cm"),
        (
            {"valueRatio": {"numerator": {"value": N("1")}, "denominator": {"value": N("160")}}},
            "1:160",
        ),
        (
            {"valueSampledData": {"origin": {"value": N("0"), "unit": "mV"}, "period": N("10"),
                                  "dimensions": N("1"), "data": "1 2 3"}},
            "a series of 3 measurements around 0 mV",
        ),
        (
            {"valueRatio": {"numerator": {"value": N("20"), "unit": "mEq"},
                            "denominator": {"value": N("1")}}},
            "20 mEq",
        ),
        ({"valueTime": "07:30:00"}, "07:30:00"),
        ({"valueDateTime": "2020-05-02"}, "2020-05-02"),
        ({"valueDateTime": "2020-05-02T10:30:00+07:00"}, "2020-05-02 10:30"),
        ({"valuePeriod": {"start": "2020-05-02", "end": "2020-05-09"}}, "2020-05-02 to 2020-05-09"),
        ({"dataAbsentReason": {"text": "not asked"}}, "no value: not asked"),
        ({"dataAbsentReason": {"text": "typed: 126"}}, "126 typed, not taken as a value"),
        ({"valueSampledData": {}}, "a value that cannot be shown here"),
        ({"note": [{"text": "haemolysed"}]}, "haemolysed"),
        ({"valueQuantity": {"value": N("7.1"), "unit": "mmol/L"}, "note": [{"text": "haemolysed"}]},
         "7.1 mmol/L; haemolysed"),
        ({"valueQuantity": {"value": N("150"), "code": "{cells}/uL"}}, "150 cells/uL"),
        ({"valueQuantity": {"value": N("1"), "code": "d"}}, "1 day"),
        ({"valueString": "x", "referenceRange": [
            {"text": "< 5", "appliesTo": [{"text": "men"}],
             "age": {"high": {"value": N("17"), "code": "a"}}}]},
         "x (normal for men, age at most 17 years: < 5)"),
        (
            {"valueQuantity": {"value": N("6.3"), "unit": "mmol/L"},
             "interpretation": [{"text": "high"}],
             "referenceRange": [{"low": {"value": N("3.5")}, "high": {"value": N("5.0")}}]},
            "6.3 mmol/L (high, normal: 3.5 to 5.0)",
        ),
        (
            {"component": [
                {"code": {"text": "P. falciparum"}, "valueCodeableConcept": {"text": "negative"}},
                {"code": {"text": "P. vivax"}, "dataAbsentReason": {"text": "not done"}},
                {"code": {"text": "eyes"}, "valueInteger": N("4")}]},
            "P. falciparum negative; P. vivax no value: not done; eyes 4",
        ),
    ],
)  # fmt: skip
def test_every_type_of_value_is_shown_as_it_was_written(value: dict[str, Any], words: str) -> None:
    """All eleven types of Observation.value[x] with digits and unit; or why there is none."""
    assert line_of("Observation", status="final", **TEST, **value) == f"Test: {words}"


DRUG = {"resourceType": "Medication", "id": "m", "code": {"text": "Warfarin 5 mg"}}


@pytest.mark.parametrize(
    ("members", "words"),
    [
        ({"medicationReference": {"reference": "#m"}, "contained": [DRUG]}, "Warfarin 5 mg"),
        ({"medicationReference": {"reference": "Medication/9", "display": "Insulin"}}, "Insulin"),
        (
            {"medicationReference": {"reference": "#m"},
             "contained": [
                 {"resourceType": "Substance", "id": "s", "code": {"text": "amoxicillin"}},
                 {"resourceType": "Medication", "id": "m", "ingredient": [
                     {"itemReference": {"reference": "#s"}},
                     {"itemReference": {"reference": "#m"}},
                     {"itemCodeableConcept": {"text": "clavulanic acid"}}]}]},
            "amoxicillin + clavulanic acid",
        ),
        ({"device": {"reference": "#d"},
          "contained": [{"resourceType": "Device", "id": "d", "deviceName": [
              {"name": "X-1", "type": "model-name"},
              {"name": "Pacemaker", "type": "user-friendly-name"}]}]}, "Pacemaker"),
        ({"medicationCodeableConcept": {"coding": [
            {"system": "http://www.whocc.no/atc", "code": "B01AA03"}]}}, "B01AA03 (ATC)"),
    ],
)  # fmt: skip
def test_drugs_and_devices_have_their_names(members: dict[str, Any], words: str) -> None:
    """Carried within the resource, named by the reference, or by what is in it; never its type."""
    kind = "DeviceUseStatement" if "device" in members else "MedicationRequest"
    assert line_of(kind, status="active", intent="order", **members) == words


LOINC, SNOMED = "http://loinc.org", "http://snomed.info/sct"


@pytest.mark.parametrize(
    ("coding", "words"),
    [
        ({"system": SNOMED, "code": "260415000"}, "Not detected"),
        ({"system": "http://hl7.org/fhir/sid/cvx", "code": "19"}, "BCG"),
        ({"system": LOINC, "code": "718-7"}, "Hemoglobin [Mass/volume] in Blood"),
        ({"system": LOINC, "code": "718-7", "display": "Hb"}, "Hb"),
        ({"system": SNOMED, "code": "1"}, "1 (SNOMED CT)"),
        ({"system": "https://mu.example/tests", "code": "7"}, "7 (tests)"),
        ({"code": "7"}, "7"),
        ({"system": "http://hl7.org/fhir/goal-status", "code": "on-target"}, "on target"),
    ],
)
def test_a_code_has_words_or_its_system(coding: dict[str, str], words: str) -> None:
    """The sender's words, else those that this program knows, else whose code it is."""
    assert line_of("Observation", code={"coding": [coding]}) == words


MG, DAY = {"unit": "mg"}, {"value": N("1"), "code": "d"}
DAILY = {"frequency": N("1"), "period": N("1"), "periodUnit": "d"}
AGAIN = {"coding": [{"code": "BID"}]}


@pytest.mark.parametrize(
    ("dosage", "words"),
    [
        ({"timing": {"code": AGAIN, "repeat": {"boundsDuration": {"value": N("7"), "code": "d"}}}},
         "twice a day, for 7 days"),
        ({"timing": {"repeat": {**DAILY, "boundsPeriod": {"start": "2026-01-02",
                                                          "end": "2026-01-09"}}}},
         "once every day, from 2026-01-02 to 2026-01-09"),
        ({"timing": {"repeat": {"when": ["ACM", "HS"], "offset": N("30")}}},
         "30 minutes before breakfast, 30 minutes before sleeping"),
        ({"timing": {"repeat": {**DAILY, "periodUnit": "wk", "dayOfWeek": ["mon"],
                                "timeOfDay": ["08:00:00"]}}},
         "once every week, Monday, 08:00"),
        ({"timing": {"repeat": {**DAILY, "duration": N("30"), "durationUnit": "min",
                                "count": N("5"), "countMax": N("7")}}},
         "once every day, over 30 minutes, 5 to 7 times in all"),
        ({"timing": {"event": ["2026-01-02"]}}, "2026-01-02"),
        ({"doseAndRate": [{"doseQuantity": {"value": N("500"), **MG}},
                          {"doseQuantity": {"value": N("1"), "unit": "tablet"}},
                          {"doseQuantity": {"value": N("500"), **MG}}]},
         "500 mg (1 tablet)"),
        ({"text": "as directed", "timing": {"code": AGAIN},
          "doseAndRate": [{"doseQuantity": {"value": N("1"), "unit": "tablet"}}]},
         "as directed, 1 tablet, twice a day"),
        ({"text": "1 tablet", "asNeededCodeableConcept": {"text": "pain"},
          "maxDosePerPeriod": {"numerator": {"value": N("4000"), **MG}, "denominator": DAY}},
         "1 tablet, as needed for pain, at most 4000 mg in 1 day"),
        ({"text": "1 tablet PRN", "asNeededBoolean": True, "patientInstruction": "not with milk",
          "maxDosePerAdministration": {"value": N("500"), **MG}},
         "1 tablet PRN, at most 500 mg at once, not with milk"),
        ({"text": "1 tablet, with food", "additionalInstruction": [{"text": "With food"}]},
         "1 tablet, with food"),
    ],
)  # fmt: skip
def test_how_a_drug_is_taken_is_said_whole(dosage: dict[str, Any], words: str) -> None:
    """For how long, when, and the most that is safe, also beside words or a code."""
    drug = {"medicationCodeableConcept": {"text": "X"}, "dosageInstruction": [dosage]}
    assert line_of("MedicationRequest", **drug) == f"X: {words}"


def test_doses_stand_in_the_order_in_which_they_are_taken() -> None:
    """A server may send the second step first."""
    steps = [{"sequence": N("2"), "text": "then 5 mg"}, {"sequence": N("1"), "text": "10 mg"}]
    drug = {"medicationCodeableConcept": {"text": "X"}, "dosageInstruction": steps}
    assert line_of("MedicationRequest", **drug) == "X: 10 mg; then 5 mg"


@pytest.mark.parametrize(
    ("members", "words"),
    [
        ({"reaction": [{"substance": {"text": "Ibuprofen"}, "manifestation": [{"text": "rash"}]}]},
         "Ibuprofen: rash"),
        ({"code": {"text": "Penicillins"}, "note": [{"text": "in 2010"}], "reaction": [
            {"substance": {"text": "Amoxicillin"}, "manifestation": [{"text": "hives"}],
             "description": "whole body", "severity": "severe"}]},
         "Penicillins: Amoxicillin: hives, whole body (severe); in 2010"),
        ({"code": {"text": "Aspirin", "coding": [{"code": "7"}]}, "reaction": [
            {"substance": {"coding": [{"code": "7"}]}, "manifestation": [{"text": "Hives"}],
             "description": "hives"}]},
         "Aspirin: Hives"),
    ],
)  # fmt: skip
def test_an_allergy_names_what_does_harm(members: dict[str, Any], words: str) -> None:
    """Also where only the reaction does."""
    assert line_of("AllergyIntolerance", **members) == words


def test_what_followed_a_treatment_is_said() -> None:
    """The next dose, or the next operation, depends on it."""
    seizure = [{"detail": {"display": "Seizure"}}]
    line = line_of("Immunization", vaccineCode={"text": "DTP"}, reaction=seizure)
    assert line == "DTP: reaction: Seizure"
    line = line_of("Procedure", **TEST, complication=[{"text": "bleeding"}])
    assert line == "Test: complication: bleeding"


def test_a_date_that_nobody_knows_is_no_result() -> None:
    """It reads as a date, beside the vaccine."""
    unknown = {"extension": [{"url": ABSENT, "valueCode": "unknown"}]}
    line = line_of("Immunization", vaccineCode={"text": "BCG"}, _occurrenceDateTime=unknown)
    assert line == "BCG: date not known"


def test_a_referenced_drug_is_looked_up_by_who_calls() -> None:
    """A reference to another record leads there, and to nothing if the record is not at hand."""
    request = {"medicationReference": {"reference": "Medication/m"}}
    assert resource_description(request, {"Medication/m": DRUG}.get).what == "Warfarin 5 mg"
    assert resource_description(request).what == "Medication/m, whose name is not at hand"


@pytest.mark.parametrize(
    ("kind", "members", "mark"),
    [
        ("MedicationRequest", {"doNotPerform": True}, "not to be given"),
        ("ServiceRequest", {"doNotPerform": True}, "not to be done"),
        ("MedicationRequest", {"intent": "proposal"}, "proposed, not ordered"),
        ("MedicationRequest", {"intent": "plan", "reportedBoolean": True},
         "reported, not ordered there"),
        ("DocumentReference", {"docStatus": "entered-in-error"}, "entered in error"),
        ("MedicationStatement", {"status": "not-taken"}, "not taken"),
        ("MedicationAdministration", {"status": "completed"}, "given"),
        ("Immunization", {"isSubpotent": True}, "dose too weak to count"),
        ("Immunization", {"status": "not-done"}, "not done"),
        ("Condition", {"verificationStatus": {"coding": [{"code": "differential"}]}},
         "differential diagnosis"),
        ("AllergyIntolerance", {"clinicalStatus": {"coding": [{"code": "resolved"}]}}, "resolved"),
        ("AllergyIntolerance", {"verificationStatus": {"text": "doubtful"}}, "doubtful"),
        ("AdverseEvent", {"actuality": "potential"}, "did not happen, but could have"),
        ("Observation", {"component": [{"modifierExtension": [{"url": "urn:x"}]}]},
         "an extension changes its meaning: read the whole record"),
    ],
)  # fmt: skip
def test_what_turns_a_meaning_round_is_said(kind: str, members: dict[str, Any], mark: str) -> None:
    """FHIR's modifier elements have words in brackets, however little room there is."""
    for length in (480, 60, 1):
        line = line_of(kind, length, code={"text": "X" * 100}, **members)
        assert line.endswith(f"[{mark}]")


def test_no_status_that_fhir_has_is_left_out() -> None:
    """Every code of every resource's status is either as it reads or stands beside the record."""
    table = _table()
    seen = 0
    for kind, elements in table.elements.items():
        (status,) = [e for e in elements if e.name == "status"] or [None]
        if status is None or table.parents[kind] != "DomainResource":
            continue
        for code in table.codes.get(status.kinds[0].partition("=")[2], ()):
            seen += 1
            marked = line_of(kind, status=code, **TEST).endswith("]")
            assert marked or code in AS_IT_READS, f"{kind}.status {code}"
    assert seen > 300


def test_a_line_is_cut_where_it_misleads_nobody() -> None:
    """The words yield to the value, a number is never cut in two, the brackets stay."""
    value = {"valueQuantity": {"value": N("12.5"), "unit": "mg/dL"}}
    long = {"code": {"text": "Glucose [Mass/volume] in Serum or Plasma by some method"}}
    line = line_of("Observation", 50, status="preliminary", **long, **value)
    assert line == "Glucose [Mass/volume]…: 12.5 mg/dL [not confirmed]"
    remark = {"valueQuantity": {"value": N("7"), "unit": "g"}, "note": [{"text": "long " * 20}]}
    assert line_of("Observation", 50, **long, **remark).startswith("Glucose [Mass/v…: 7 g; long")
    note = {"valueString": "count of 123456 and more"}
    assert line_of("Observation", 20, **TEST, **note) == "Test: count of…"


@pytest.mark.parametrize(
    ("names", "shown"),
    [
        ([{"text": "Nguyễn Văn An", "family": "Nguyễn", "given": ["Văn", "An"]}], "Nguyễn Văn An"),
        ([{"use": "nickname", "given": ["Bo"]}, {"use": "official", "family": "Mahama"}], "Mahama"),
        ([{"use": "official", "family": "Now", "period": {"end": "2099-12-31"}},
          {"use": "anonymous", "text": "Anon 7"}], "Now"),
        ([{"use": "official", "family": "Before", "period": {"end": "2026-12"}},
          {"use": "official", "family": "Now"}], "Before"),
        ([{"use": "official", "family": "Before", "period": {"end": "2026-11"}},
          {"use": "official", "family": "Now"}], "Now"),
        ([{"use": "maiden", "family": "Born"}], "Born"),
        ([{"family": "王", "given": ["小明"]}], "王小明"),
        ([{"family": "Smith", "given": ["Al"], "suffix": ["Jr."]}], "Al Smith Jr."),
    ],
)  # fmt: skip
def test_a_person_has_today_s_name(names: list[dict[str, Any]], shown: str) -> None:
    """The whole as it was written; official before nickname; what has ended by today comes last."""
    assert person_name(names, "2026-12-23") == shown


def test_a_record_in_full_names_every_element() -> None:
    """Nothing that was recorded is missing from the whole; what is about the resource is."""
    raw = json.dumps(
        {
            "resourceType": "Immunization",
            "id": "i",
            "status": "not-done",
            "vaccineCode": {"text": "BCG"},
            "lotNumber": "AB12",
            "site": {"text": "left arm"},
            "protocolApplied": [{"doseNumberPositiveInt": 2}],
            "note": [{"text": "come back"}],
        }
    )
    assert dict(details(parse_json(raw, "test"))) == {
        "status": "not done",
        "vaccine": "BCG",
        "lot number": "AB12",
        "site": "left arm",
        "protocol applied": "dose number: 2",
        "note": "come back",
    }


def test_a_visit_says_each_reason_once() -> None:
    """All of them are what it is about."""
    reasons = [{"text": "cough 3 days"}, {"text": "fever"}]
    assert line_of("Encounter", status="finished", reasonCode=reasons) == "cough 3 days, fever"


def test_only_a_number_is_not_confirmed() -> None:
    """What is there of a preliminary report was confirmed, and more will follow."""
    assert line_of("DiagnosticReport", status="preliminary", **TEST) == "Test [preliminary]"
    assert line_of("Observation", status="preliminary", **TEST) == "Test [not confirmed]"


@pytest.mark.parametrize(
    ("members", "told"),
    [
        ({"patient": {"reference": "Patient/461f"}, "criticality": "unable-to-assess"},
         {"danger": "cannot be judged"}),
        ({"participant": [{"actor": {"reference": "Patient/461f"}, "status": "accepted"}]}, {}),
        ({"participant": [{"actor": {"reference": "Practitioner/2", "display": "Dr Ko"}}]},
         {"who takes part": "actor: Dr Ko"}),
        ({"subject": {"reference": "Group/7", "display": "Household 7"}},
         {"subject": "Household 7"}),
        ({"focus": {"identifier": {"system": "urn:p2pmed:record", "value": "00ff"}}}, {}),
        ({"focus": {"identifier": {"system": "urn:x", "value": "B-12"}}}, {"focus": "B-12"}),
        ({"medicationReference": {"reference": "Medication/4"}}, {"medicine": "Medication/4"}),
        ({"medicationCodeableConcept": {"text": "ORS"}}, {"medicine": "ORS"}),
        ({"item": [{"flag": False, "count": N("0"), "identifier": [{"value": "C-1"}]}]},
         {"item": "flag: no; count: 0; identifier: C-1"}),
    ],
)  # fmt: skip
def test_a_record_in_full_has_a_nurse_s_words(members: dict[str, Any], told: Any) -> None:
    """Whose record it is and numbers of computers are left out, and no value is."""
    assert dict(details({"resourceType": "X", **members})) == told


def test_a_finding_of_somebody_else_says_so() -> None:
    """A baby's heart beats twice as fast as the mother's, in whose record it stands."""
    rate = {"code": {"text": "Heart rate"}, "valueInteger": N("150")}
    of = "of {}, not of the patient"
    baby = line_of("Observation", focus=[{"display": "the baby"}], **rate)
    assert baby == f"Heart rate ({of.format('the baby')}): 150"
    other = line_of("Observation", focus=[{"reference": "Patient/2"}], **rate)
    assert other == f"Heart rate ({of.format('somebody or something else')}): 150"


def test_what_has_no_line_of_its_own_says_what_it_has() -> None:
    """A diet without peanuts is no empty line."""
    diet = {"excludeFoodModifier": [{"text": "peanut"}], "dateTime": "2026-01-02"}
    assert "peanut" in line_of("NutritionOrder", status="active", intent="order", **diet)


def test_a_dosage_has_plurals_and_does_not_repeat_its_text():
    days = {"boundsDuration": {"value": JsonNumber("2"), "unit": "day"}}
    dosage = {
        "doseAndRate": [{"doseQuantity": {"value": JsonNumber("8"), "unit": "tablet"}}],
        "timing": {"repeat": {"frequency": 4, "period": 1, "periodUnit": "d", **days}},
        "route": {"text": "Oral"},
    }
    assert dosage_text(dosage) == "8 tablets, 4 times every day, for 2 days, Oral"
    said = "4 times a day - oral - for 2 days"
    assert dosage_text(dosage | {"text": said}) == f"{said}, 8 tablets"
    said = "4 times a day - Oral"
    assert dosage_text(dosage | {"text": said}) == f"{said}, 8 tablets, for 2 days"
    assert "4 times every day" in dosage_text(dosage | {"text": "3 times a day - for 2 days"})
    dosage["timing"]["repeat"]["frequencyMax"] = 6
    assert "6 times every day" in dosage_text(dosage | {"text": said})
