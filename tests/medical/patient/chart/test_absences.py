"""An entry that says "none" or "not known" is no allergy, illness or medicine."""

from __future__ import annotations

from datetime import date

import pytest

from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.patient.chart import chart_of
from p2pmed.medical.supply.medicines.tables import FindingLevel
from tests.medical.supply.medicines.test_checks import checked, levels

TODAY = date(2026, 12, 24)
SNOMED = "http://snomed.info/sct"
IPS = "http://hl7.org/fhir/uv/ips/CodeSystem/absent-unknown-uv-ips"
ABSENT = "http://terminology.hl7.org/CodeSystem/data-absent-reason"
NULL = "http://terminology.hl7.org/CodeSystem/v3-NullFlavor"
EXTENSION = "http://hl7.org/fhir/StructureDefinition/data-absent-reason"
LISTS = ("must_not_have", "problems", "medicines")


def coded(system, code, text=None):
    return {"coding": [{"system": system, "code": code}], **({"text": text} if text else {})}


def entry(listed, concept, day="2026-12-01", **more):
    if listed == "medicines":
        taken = {"status": "active", "medicationCodeableConcept": concept, "effectiveDateTime": day}
        return {"resourceType": "MedicationStatement", **taken, **more}
    kind = "Condition" if listed == "problems" else "AllergyIntolerance"
    return {"resourceType": kind, "code": concept, "recordedDate": day, **more}


def read(listed, *resources, **options):
    records = [(b"%d" % number, each) for number, each in enumerate(resources)]
    found = getattr(chart_of({"gender": "male"}, records, TODAY, **options), listed)
    return found.state, [each.name for each in found.items]


@pytest.mark.parametrize("listed", LISTS)
@pytest.mark.parametrize(
    "concept",
    [
        coded(SNOMED, "1631000175102", "Not on File"),
        coded(SNOMED, "1287211007"),
        coded(SNOMED, "261665006"),
        *(coded(ABSENT, code) for code in ("not-asked", "asked-declined", "masked", "error")),
        *(coded(NULL, code) for code in ("NI", "UNK", "MSK")),
        coded(ABSENT, "masked", "None"),
        coded(IPS, "no-known-devices"),
        {"extension": [{"url": EXTENSION, "valueCode": "unknown"}]},
        *({"text": text} for text in ("Unknown", "不详", "Not asked.")),
    ],
)
def test_not_known_leaves_each_list_unknown(listed, concept):
    assert read(listed, entry(listed, concept)) == ("unknown", [])


@pytest.mark.parametrize(
    ("listed", "concept"),
    [
        ("must_not_have", coded(SNOMED, "716186003", "Geen allergie bekend")),
        ("problems", coded(IPS, "no-known-problems")),
        ("problems", coded(SNOMED, "160245001")),
        ("problems", {"text": "No known current problems or disability"}),
        ("medicines", coded(SNOMED, "787481004", "No known current medicines")),
        ("medicines", {"text": "none"}),
    ],
)
def test_none_is_said_of_its_own_list_in_a_whole_record(listed, concept):
    denial = entry(listed, concept)
    assert read(listed, denial) == ("none", [])
    assert read(listed, denial, partial=True) == ("closed", [])
    later, earlier = (
        entry(listed, coded(ABSENT, "masked"), day) for day in ("2026-12-02", "2026-11-30")
    )
    assert read(listed, denial, later) == ("unknown", [])
    assert read(listed, denial, earlier) == ("none", [])


def test_an_answer_about_one_list_says_nothing_of_another():
    assert read("problems", entry("problems", coded(SNOMED, "716186003"))) == ("unknown", [])
    food = entry("must_not_have", {"text": "No known food allergies"})
    assert read("must_not_have", food) == ("unknown", [])


def test_a_later_illness_outdates_none_even_when_it_is_over():
    denial = entry("problems", coded(IPS, "no-known-problems"), "2020-01-01")
    cold = entry("problems", {"text": "Common cold"}, "2021-01-01")
    assert read("problems", denial, cold) == ("unknown", [])
    assert read("problems", denial, entry("problems", {"text": "Asthma"})) == ("known", ["Asthma"])


RASH = {"manifestation": [{"text": "rash"}]}
CODES = (coded(SNOMED, "716186003"), coded(SNOMED, "1631000175102"), coded(ABSENT, "unknown"))


@pytest.mark.parametrize("code", CODES)
def test_an_entry_that_names_a_substance_is_an_allergy(code):
    reacted = entry("must_not_have", code, reaction=[{**RASH, "substance": {"text": "Penicillin"}}])
    worded = entry("must_not_have", {**code, "text": "Penicillin"})
    second = {"coding": [*code["coding"], {"code": "764146007", "display": "Penicillin"}]}
    for allergy in (reacted, worded, entry("must_not_have", second)):
        assert read("must_not_have", allergy) == ("known", ["Penicillin"])
        assert resource_description(allergy).what == "Penicillin"
        assert levels(checked("Amoxicillin 500 mg", allergy)) == [FindingLevel.STOP]


@pytest.mark.parametrize(
    "allergy",
    [
        *(entry("must_not_have", code, reaction=[RASH]) for code in (*CODES, {"text": "Unknown"})),
        entry("must_not_have", {"text": "Unknown"}, criticality="high"),
        entry("must_not_have", {"text": "Unknown"}, note=[{"text": "a white tablet"}]),
        entry("must_not_have", {"text": "Unknown antibiotic"}),
        entry("must_not_have", {"text": "Zorblax"}),
        entry("must_not_have", coded(SNOMED, "716186003", "None except Zorblax")),
    ],
)
def test_an_allergy_to_something_unknown_stays_one(allergy):
    assert read("must_not_have", allergy)[0] == "known"


def test_a_reaction_that_is_only_filled_in_is_none():
    filled = [{"manifestation": [coded(NULL, "UNK")]}]
    assert read("must_not_have", entry("must_not_have", CODES[0], reaction=filled)) == ("none", [])


def test_a_note_beside_not_asked_is_still_checked():
    noted = entry("must_not_have", CODES[1], note=[{"text": "Son says: rash on amoxicillin"}])
    assert "Son says: rash on amoxicillin" in chart_of({}, [(b"1", noted)], TODAY).free_words


def test_a_medicine_that_only_lacks_its_name_is_taken():
    unnamed = entry("medicines", coded(ABSENT, "unknown"), dosage=[{"text": "1 each morning"}])
    assert read("medicines", unnamed)[0] == "known"
    named = entry("medicines", coded(ABSENT, "as-text", "Warfarin 5 mg"))
    assert read("medicines", named) == ("known", ["Warfarin 5 mg"])
