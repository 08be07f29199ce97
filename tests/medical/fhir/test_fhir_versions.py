"""Which of two versions of a resource is the newer, and what takes itself back."""

from __future__ import annotations

import json
from typing import Any

import pytest

from p2pmed.medical.fhir.versions import is_partial, is_withdrawn, order, speak_of_one


def _raw(**members: Any) -> bytes:
    return json.dumps({"resourceType": "Observation", **members}).encode()


def _meta(updated: str = "", version: str = "") -> bytes:
    said = {"lastUpdated": updated, "versionId": version}
    return _raw(meta={name: value for name, value in said.items() if value})


@pytest.mark.parametrize(
    ("one", "other", "newer"),
    [
        (_meta("2026-02-01T00:00:00Z", "1"), _meta("2026-01-01T00:00:00Z", "2"), 1),
        (_meta("2026-01-01T09:00:00+08:00"), _meta("2026-01-01T02:00:00Z"), -1),
        (_meta(version="10"), _meta(version="9"), 1),
        (_meta("2026-01-01T00:00:00Z", "3"), _meta("2026-01-01T00:00:00Z", "4"), -1),
        (_meta(version="W/b"), _meta(version="W/a"), 0),
        (_meta("2026-02-01T00:00:00Z"), _raw(), 0),
    ],
)
def test_the_time_of_the_last_change_says_which_is_newer(
    one: bytes, other: bytes, newer: int
) -> None:
    """In any zone; then numbers of versions, as numbers; nothing else is guessed from."""
    assert (order(one, other), order(other, one)) == (newer, -newer)


def test_entered_in_error_stands_in_one_of_two_places() -> None:
    """As the status of a result, as the verification of an allergy or a diagnosis."""
    code = {"coding": [{"code": "entered-in-error"}]}
    assert is_withdrawn(_raw(status="entered-in-error"))
    assert is_withdrawn(_raw(verificationStatus=code))
    assert not is_withdrawn(_raw(status="final", code=code))


def test_a_part_of_a_resource_replaces_nothing() -> None:
    """A search for summaries."""
    assert is_partial(_raw(meta={"tag": [{"code": "SUBSETTED"}]}))
    assert not is_partial(_raw(meta={"tag": [{"code": "x"}]}))


def test_without_a_server_a_version_speaks_of_the_same_thing() -> None:
    """Two hospitals both have an Observation/1 of her, and a Patient/1 with her national number."""
    weight = {"code": {"text": "Weight"}, "effectiveDateTime": "2026-01-02"}
    assert speak_of_one(_raw(**weight, valueString="5"), _raw(**weight))
    assert not speak_of_one(_raw(**weight), _raw(**weight | {"code": {"text": "Malaria"}}))
    assert not speak_of_one(_raw(**weight), _raw(**weight | {"effectiveDateTime": "2026-03"}))
    numbers = [{"system": "urn:nat", "value": "1"}, {"system": "urn:a", "value": "2"}]
    both = _raw(resourceType="Patient", identifier=numbers)
    assert speak_of_one(_raw(resourceType="Patient", identifier=numbers[:1]), both)
    numbers[1] = {"system": "urn:b", "value": "2"}
    assert not speak_of_one(_raw(resourceType="Patient", identifier=numbers), both)
