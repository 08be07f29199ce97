"""The chart of each Synthea patient against a reading of the file by code of this test alone.

The reading uses plain JSON and Synthea's own conventions, and nothing of the program.
"""

from __future__ import annotations

import gzip
import json
import random
from datetime import date, timedelta

import pytest
from published import DATA

from p2pmed.medical.patient.chart import chart_of

FILES = sorted((DATA / "synthea-r4" / "patients").glob("*.json.gz"))
EXPORTED = date(2021, 4, 30)
PREGNANCY = "72892002"

pytestmark = pytest.mark.skipif(not FILES, reason="no sample patients; set P2PMED_DATA")


def code(concept):
    return concept["coding"][0]["code"]


def day(text):
    return date.fromisoformat(text[:10])


def by_the_file(kinds):
    """What holds on the day of the export."""
    [person] = kinds["Patient"]
    born, died = day(person["birthDate"]), person.get("deceasedDateTime", "")[:10]
    months = (
        12 * (EXPORTED.year - born.year) + EXPORTED.month - born.month - (born.day > EXPORTED.day)
    )
    weights = [each for each in kinds["Observation"] if code(each["code"]) == "29463-7"]
    last = max((each["effectiveDateTime"] for each in weights), default="")
    kilograms = [e["valueQuantity"]["value"] for e in weights if e["effectiveDateTime"] == last]
    active = [each for each in kinds["Condition"] if code(each["clinicalStatus"]) == "active"]
    return {
        "months": (months, months),
        "died": died,
        "pregnant": not died and any(code(each["code"]) == PREGNANCY for each in active),
        "grams": round(1_000 * min(kilograms)) if kilograms else None,
        "allergies": {
            each["id"]
            for each in kinds["AllergyIntolerance"]
            if code(each["clinicalStatus"]) == "active"
        },
        "problems": {each["id"] for each in active},
        "medicines": {e["id"] for e in kinds["MedicationRequest"] if e["status"] == "active"},
    }


def by_the_chart(chart):
    def ids(listed):
        return {each.resource["id"] for each in listed.items}

    return {
        "months": (chart.age.youngest, chart.age.oldest),
        "died": chart.died,
        "pregnant": chart.pregnancy.is_likely,
        "grams": round(chart.weight.grams) if chart.weight.grams else None,
        "allergies": ids(chart.must_not_have),
        "problems": ids(chart.problems),
        "medicines": ids(chart.medicines),
    }


def life(path):
    """The resources of a file by type, without the bills."""
    kinds = {name: [] for name in ("Observation", "Condition", "AllergyIntolerance")}
    kinds["MedicationRequest"] = []
    for entry in json.loads(gzip.decompress(path.read_bytes()))["entry"]:
        kinds.setdefault(entry["resource"]["resourceType"], []).append(entry["resource"])
    return {k: some for k, some in kinds.items() if k not in ("Claim", "ExplanationOfBenefit")}


def test_every_chart_says_what_its_file_says_in_any_order():
    """Age, death, pregnancy, weight, allergies, illnesses and medicines of all 186 patients; and in
    the middle of each past pregnancy, that it was one.
    """
    dice, wrong, pregnancies = random.Random(1), [], 0
    for path in FILES:
        kinds = life(path)
        [person] = kinds["Patient"]
        records = [(each["id"].encode(), each) for some in kinds.values() for each in some]
        chart = chart_of(person, records, EXPORTED)
        found, expected = by_the_chart(chart), by_the_file(kinds)
        wrong += [(path.name, name) for name in expected if found[name] != expected[name]]
        dice.shuffle(records)
        assert chart_of(person, records, EXPORTED) == chart
        for each in kinds["Condition"]:
            if code(each["code"]) == PREGNANCY and "abatementDateTime" in each:
                begun, ended = day(each["onsetDateTime"]), day(each["abatementDateTime"])
                if ended - begun > timedelta(weeks=25):
                    pregnancies += 1
                    then = chart_of(person, records, begun + (ended - begun) / 2).pregnancy
                    wrong += [] if then.is_likely else [(path.name, str(begun))]
    assert wrong == []
    assert (len(FILES), pregnancies > 20) == (186, True)
