"""Which vaccinations of other programs' records count for a child."""

from __future__ import annotations

import json
from typing import Any

import pytest

from p2pmed.medical.care.vaccines.doses import Child, dose_of

CVX = "http://hl7.org/fhir/sid/cvx"


def child(**members: Any) -> Child:
    """A child with one Immunization."""
    given = {
        "resourceType": "Immunization",
        "status": "completed",
        "occurrenceDateTime": "2026-02-03",
    }
    raw = json.dumps(given | {"vaccineCode": {"text": "MMR"}} | members).encode()
    dose = dose_of(raw, record=bytes(32), by_device=bytes(32), told=0)
    assert dose is not None
    about = dict.fromkeys(("name", "gender", "phone", "address", "village", "died"), "")
    return Child(patient=bytes(16), birth_date="", born=None, doses=(dose,), **about)


def test_a_dose_that_was_too_weak_is_shown_and_does_not_count() -> None:
    """The child is not protected, and is due."""
    assert len(child().shots) == 1
    weak = child(isSubpotent=True)
    assert (len(weak.doses), weak.shots) == (1, [])


@pytest.mark.parametrize(
    ("coding", "counts"),
    [
        ({"system": CVX, "code": "03"}, True),
        ({"code": "03"}, True),
        ({"system": "urn:national-codes", "code": "03", "display": "Yellow fever"}, False),
        ({"system": "http://snomed.info/sct", "code": "871831003"}, True),
    ],
)
def test_another_list_s_number_is_another_vaccine(coding: dict[str, str], counts: bool) -> None:
    """03 is measles, mumps and rubella in CVX only."""
    (shot,) = child(vaccineCode={"coding": [coding]}).shots
    assert (coding["code"] in shot.products) is counts
