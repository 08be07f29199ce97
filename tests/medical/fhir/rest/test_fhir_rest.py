"""The pure parts: ranges, terms, references, and the statement of what can be asked for."""

from __future__ import annotations

import json
import math
from typing import Any

import pytest

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.rest.capability import DEFINITIONS, capability
from p2pmed.medical.fhir.rest.parameters import parameters, resource_types
from p2pmed.medical.fhir.rest.patches import patched
from p2pmed.medical.fhir.rest.ranges import amount, moment, moments
from p2pmed.medical.fhir.rest.reference_names import Leading, Named
from p2pmed.medical.fhir.rest.search_parser import COUNT_MAX, parse_search_pairs
from p2pmed.medical.fhir.rest.served_resources import (
    Version,
    as_withdrawn,
    given,
    led_to,
    shortened,
    taken,
)
from p2pmed.medical.fhir.rest.terms import folded, terms
from p2pmed.medical.fhir.schema import check_resource

DAY = 86_400_000
ZONE = -6 * 3_600_000
"""A clinic six hours east of Greenwich: its days begin earlier."""


def begins(day: int) -> int:
    return day * DAY + ZONE


@pytest.mark.parametrize(
    ("text", "low", "length"),
    [
        ("1970", ZONE, 365 * DAY),
        ("1970-02", 31 * DAY + ZONE, 28 * DAY),
        ("1970-01-02", DAY + ZONE, DAY),
        ("1970-01-02T00:00:00Z", DAY, 1_000),
        ("1970-01-02T00:00+00:00", DAY, 60_000),
        ("1970-01-02T00:00:00", DAY + ZONE, 1_000),
        ("1970-01-02T00:00:00.500Z", DAY + 500, 1),
    ],
)
def test_a_date_is_as_long_as_it_is_written(text: str, low: int, length: int) -> None:
    """And begins with the clinic's day, where it names no zone."""
    assert moment(text, begins) == (low, low + length)


def test_what_has_no_end_is_endless() -> None:
    """A period, a schedule, and what is no date at all."""
    assert moments({"start": "1970-01-01"}, begins) == (ZONE, math.inf)
    assert moments({"event": ["1970-01-02", "1970-01-01"]}, begins) == (ZONE, 2 * DAY + ZONE)
    assert [moment(text, begins) for text in ("1970-13", "23.May.2009", "9999-12-31T25:00")] == [
        None
    ] * 3


def test_an_amount_is_as_exact_as_its_digits() -> None:
    """5.40 says more than 5.4; what shall be greater is compared with the number itself."""
    assert amount("5.4", "eq") == pytest.approx((5.35, 5.45))
    assert amount("5.40", "eq") == pytest.approx((5.395, 5.405))
    assert amount("5.4", "gt") == (5.4, 5.4)
    assert amount("many", "eq") is None


def test_accents_fold_and_vowels_do_not() -> None:
    """What is an accent in Latin letters is a vowel in Burmese."""
    assert folded("  Zoë  MÜLLER ") == "zoe muller"
    assert folded("မောင်") == "မောင်"


def test_terms_are_told_by_the_shape_of_a_value() -> None:
    """A name in one text is found by each of its words; a date of death says that somebody died."""
    patient = {
        "resourceType": "Patient",
        "name": [{"text": "Htun Aye"}],
        "telecom": [{"system": "phone", "value": "09"}, {"system": "email", "value": "a@b"}],
        "deceasedDateTime": "2020-01-01",
    }
    found, known = terms(patient, begins), parameters("Patient")
    names = [plain for p, plain, _ in found.texts if p == known["name"].number]
    assert names == ["htun aye", "aye"]
    codes = {(p, code) for p, _, code in found.tokens}
    assert {(known["phone"].number, "09"), (known["deceased"].number, "true")} <= codes
    assert (known["phone"].number, "a@b") not in codes


def test_references_are_rewritten_where_they_are_references() -> None:
    """Not in a text that quotes one, and not a reference to something contained."""
    raw = rb'{"note":"\"reference\":\"a\"","subject":{"reference" : "a"},"x":{"reference":"#a"}}'
    assert led_to(raw, {"a": "Patient/1"}) == raw.replace(
        b'"reference" : "a"', b'"reference" : "Patient/1"'
    )


def test_each_hospital_has_its_own_first_patient() -> None:
    """A reference leads within its own document; one that means the same everywhere leads on."""
    named = [
        Named(target="Encounter/x", type="Encounter", id="1", document=b"a"),
        Named(target="Encounter/y", type="Encounter", id="1", document=b"b"),
        Named(target="Observation/z", type="Observation", document=b"b"),
    ]
    elsewhere = {"urn:uuid:5f0c1f3e-0000-4000-8000-000000000001": "Claim/w"}
    leading = Leading(named, lambda names: next(filter(None, map(elsewhere.get, names)), None))
    (urn,) = elsewhere
    assert leading.led(2, ["Encounter/1", urn, "#1", "Encounter/2"], {}) == {
        "Encounter/1": "Encounter/y",
        urn: "Claim/w",
    }


def test_what_the_server_adds_is_taken_off_again() -> None:
    """A resource that is read and written back unchanged says what it said."""
    raw = b'{"resourceType":"Observation","meta":{"tag":[{"code":"k"}]},"value":1.50}'
    version = Version(type="Observation", id="1", version="2", updated_ms=0, marks=("disputed",))
    told = given(raw, version)
    assert b'"code":"disputed"' in told
    assert taken(told) == raw


def test_what_was_entered_in_error_says_so_where_its_type_has_it() -> None:
    """A Condition has no status; a Location has no such word."""
    assert json.loads(as_withdrawn(b'{"clinicalStatus":{}}', "Condition") or b"") == {
        "verificationStatus": {
            "coding": [
                {
                    "system": "http://terminology.hl7.org/CodeSystem/condition-ver-status",
                    "code": "entered-in-error",
                }
            ]
        }
    }
    assert as_withdrawn(b"{}", "Location") is None


BEFORE = {"a": [1, {"b": 2}], "c/d": "x"}


@pytest.mark.parametrize(
    ("patch", "after"),
    [
        ({"c/d": None, "e": {"f": 1}}, {"a": [1, {"b": 2}], "e": {"f": 1}}),
        ([{"op": "add", "path": "/a/-", "value": 3}], {**BEFORE, "a": [1, {"b": 2}, 3]}),
        ([{"op": "add", "path": "/a/0", "value": 0}], {**BEFORE, "a": [0, 1, {"b": 2}]}),
        ([{"op": "replace", "path": "/c~1d", "value": "y"}], {**BEFORE, "c/d": "y"}),
        ([{"op": "remove", "path": "/a/1/b"}], {**BEFORE, "a": [1, {}]}),
        ([{"op": "move", "from": "/c~1d", "path": "/e"}], {"a": BEFORE["a"], "e": "x"}),
        ([{"op": "copy", "from": "/a/0", "path": "/e"}], {**BEFORE, "e": 1}),
        ([{"op": "test", "path": "/a/0", "value": 1}], BEFORE),
        ([{"op": "test", "path": "/a/0", "value": 2}], None),
        ([{"op": "remove", "path": "/a/2"}], None),
        ([{"op": "remove", "path": "/a/-1"}], None),
        ([{"op": "replace", "path": "/none", "value": 1}], None),
        ([{"op": "odd", "path": "/a"}], None),
        (["x"], None),
        ("x", None),
    ],
)
def test_a_patch_fits_or_changes_nothing(patch: Any, after: Any) -> None:
    """Both kinds that clients send; what was there is not touched."""
    held = json.dumps(BEFORE)
    if after is None:
        with pytest.raises(InvalidTransaction, match="patch"):
            patched(BEFORE, patch)
    else:
        assert patched(BEFORE, patch) == after
    assert json.dumps(BEFORE) == held


def test_a_page_and_a_search_have_an_end() -> None:
    """However many are asked for."""
    assert parse_search_pairs("Patient", [("_count", "9" * 99)]).count == COUNT_MAX
    with pytest.raises(InvalidTransaction, match="more than 500 values"):
        parse_search_pairs("Patient", [("_id", "a," * 500)])


def test_the_statement_is_valid_and_lists_what_the_table_has() -> None:
    """Programs read from it by which parameter a type names its patient."""
    told = capability("http://x/fhir/", "1", "2026-01-01T00:00:00.000Z")
    check_resource(json.dumps(told).encode(), "CapabilityStatement")
    resources = told["rest"][0]["resource"]
    listed = [each["type"] for each in resources if "searchParam" in each]
    assert listed == [*resource_types(), *DEFINITIONS]
    observation = next(each for each in resources if each["type"] == "Observation")
    names = [each["name"] for each in observation["searchParam"]]
    assert {"patient", "code", "date", "category", "status", "_lastUpdated"} <= set(names)


def test_a_short_copy_keeps_what_changes_the_sense() -> None:
    """An allergy that was ruled out, and a medicine that must not be given."""
    for name, value in (("verificationStatus", {"text": "refuted"}), ("doNotPerform", True)):
        whole = {"resourceType": "Basic", "id": "1", "meta": {}, name: value, "code": {"text": "x"}}
        for short in (
            shortened(json.dumps(whole).encode(), ["code"]),
            shortened(json.dumps(whole).encode(), summary="text"),
        ):
            assert json.loads(short)[name] == value


def test_an_amount_beyond_all_numbers_is_none() -> None:
    """It is refused as any other text, and stops nothing."""
    assert amount("1e9999999", "eq") is None


def test_what_a_search_repeats_is_done_once() -> None:
    """Each parameter is a pass over the index, so their number has a limit."""
    pairs = [("date", "gt1900"), ("_revinclude", "Provenance:target"), ("_sort", "date")]
    search = parse_search_pairs("Observation", pairs * 160)
    assert (len(search.conditions), len(search.revinclude), len(search.sort)) == (1, 1, 1)
    with pytest.raises(InvalidTransaction, match="more than 50 parameters"):
        parse_search_pairs("Observation", [("date", f"gt{1900 + n}") for n in range(51)])
