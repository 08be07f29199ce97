"""Two laptops of one clinic are given the same files: each person and each fact is there once."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from p2pmed.node.operations import Arguments, operations

A = "http://a.example/fhir"


async def _ask(node: Any, operation: str, **values: Any) -> Any:
    return await operations()[operation](node, Arguments(values), lambda told: None)


def _export(value: str, version: int, **patient: Any) -> str:
    resources = [
        {"resourceType": "Patient", "id": "1", "name": [{"text": "Thida Aung"}], **patient},
        {
            "resourceType": "Observation",
            "id": "k",
            "meta": {"versionId": str(version)},
            "status": "final",
            "code": {"text": "Potassium"},
            "subject": {"reference": "Patient/1"},
            "valueString": value,
        },
    ]
    entry = [
        {"fullUrl": f"{A}/{one['resourceType']}/{one['id']}", "resource": one} for one in resources
    ]
    return json.dumps({"resourceType": "Bundle", "type": "searchset", "entry": entry})


@pytest.mark.parametrize(
    "known",
    [
        {"identifier": [{"system": "urn:mrn", "value": "100"}]},
        {"birthDate": "1990-02-03"},
    ],
)
async def test_two_laptops_of_a_clinic_register_nobody_twice(
    opened_at: Any, meet: Any, tmp_path: Path, known: dict[str, Any]
) -> None:
    """By a number, or by id, name and birth date; what the other brought in is in already, and a
    newer version takes its place, whichever of them reads it.
    """
    desk, nurse = [await opened_at(name) for name in ("desk", "nurse")]
    await meet(desk, nurse)
    await desk.consent.facility.publish([desk.key, nurse.key])
    await meet(desk, nurse)
    january, february = tmp_path / "january.json", tmp_path / "february.json"
    january.write_text(_export("7.9", 1, **known))
    february.write_text(_export("3.9", 2, **known, telecom=[{"system": "phone", "value": "9"}]))
    await _ask(desk, "import.fhir", paths=[str(january)])
    await meet(desk, nurse)
    answer = await _ask(nurse, "import.fhir", paths=[str(january)])
    assert (answer["patients"], answer["known"], answer["refused"]) == (0, 2, [])
    answer = await _ask(nurse, "import.fhir", paths=[str(february)])
    assert (answer["patients"], answer["newer"], answer["refused"]) == (0, 2, [])
    await meet(desk, nurse)
    (row,) = (await _ask(desk, "patient.list"))["patients"]
    told = await _ask(desk, "patient.timeline", patient=row["patient"])
    texts = [one["text"] for one in told["records"] if "superseded" not in one["marks"]]
    assert sorted(texts) == ["Potassium: 3.9", "Thida Aung"]
