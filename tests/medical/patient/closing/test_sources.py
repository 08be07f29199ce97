"""A finding is as closed as its source, also if the two come in different files."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from tests.medical.patient.closing.test_closing import read, registered

SUBJECT = {"subject": {"reference": "Patient/m"}}


def order(name: str, text: str) -> dict[str, Any]:
    asked = {"status": "active", "intent": "order", "code": {"text": text}}
    return {"resourceType": "ServiceRequest", "id": name, **SUBJECT, **asked}


def result(name: str, value: str, **links: str) -> dict[str, Any]:
    told = {"status": "final", "code": {"text": "Result"}, "valueString": value}
    refers = {member: [{"reference": each}] for member, each in links.items()}
    return {"resourceType": "Observation", "id": name, **SUBJECT, **told, **refers}


ORDERS = [order("a", "HIV test"), order("b", "Malaria test")]
RESULTS = [
    result("r", "reactive", basedOn="ServiceRequest/a"),
    result("s", "confirmed", derivedFrom="Observation/r"),
    result("t", "falciparum", basedOn="ServiceRequest/b"),
]


@pytest.mark.parametrize(
    ("way", "files"),
    [("import", (ORDERS, RESULTS)), ("import", (RESULTS, ORDERS)), ("add", (ORDERS, RESULTS))],
)
async def test_a_source_in_another_file_closes_its_findings(
    opened_at: Any, meet: Any, tmp_path: Path, way: str, files: Any
) -> None:
    """If the source came first, no open version is ever written."""
    clinic, north = await opened_at("clinic"), await opened_at("north", place="shan/north")
    await meet(clinic, north)
    patient = await registered(clinic, north)
    for number, resources in enumerate(files):
        entries = [{"resource": each} for each in resources]
        text = json.dumps({"resourceType": "Bundle", "type": "collection", "entry": entries})
        if way == "add":
            await clinic.patients.add(text.encode(), patient=patient, same_person=True)
            continue
        (path := tmp_path / f"{number}.json").write_text(text)
        told = await clinic.imports.fhir((path,), patient=patient)
        assert (told.complete, told.resources) == (True, len(resources))
    await meet(clinic, north)
    words = ("reactive", "confirmed", "falciparum")
    here, there = await read(clinic, patient), await read(north, patient)
    assert [each in there for each in words] == [False, False, True]
    assert here.count("reactive") == (1 if files[0] is ORDERS else 2)
    assert not (await clinic.closing.exposed()).entries
