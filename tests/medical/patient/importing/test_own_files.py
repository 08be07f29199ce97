"""What p2pmed writes itself it takes in again: each result goes to its patient."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.fhir.references import is_made_up
from p2pmed.node.node import Node
from p2pmed.node.operations import Arguments, operations

LAB = {"resourceType": "Observation", "status": "final", "code": {"text": "HbA1c"}}


async def ask(node: Node, operation: str, **values: Any) -> dict[str, Any]:
    """What a command answers."""
    return await operations()[operation](node, Arguments(values), lambda progress: None)


@pytest.mark.parametrize("reference", ["Patient/h-778", "resource:0", "urn:uuid:7", ""])
async def test_an_exported_record_comes_in_again(
    opened_at: Any, tmp_path: Path, reference: str
) -> None:
    """Records keep the reference of the program that they are from, which leads nowhere in a new
    file: the export and the summary lead it to their own Patient.
    """
    clinic, other = await opened_at("clinic"), await opened_at("other", "clinic", "shan/lo")
    pseudonym = clinic.patients.new_pseudonym()
    who = Demographics(patient=pseudonym, names=(PatientName(family="Li", given=("Hua",)),))
    patient, _ = await clinic.patients.register(who)
    subject = {"reference": reference} if reference else {"display": "Li Hua"}
    lab = json.dumps({**LAB, "subject": subject}).encode()
    await clinic.patients.add(lab, patient=patient)
    out = tmp_path / "out"
    await ask(clinic, "export.fhir", folder=str(out))
    summary = await ask(clinic, "patient.summary", patient=patient.hex())
    (out / "ips.json").write_text(summary["document"])
    for name in (f"{patient.hex()}.json", "ips.json"):
        answer = await ask(other, "import.fhir", paths=[str(out / name)])
        assert (answer["refused"], answer["about_nobody"]) == ([], 0)
    for row in (await ask(other, "patient.list"))["patients"]:
        records = (await ask(other, "patient.timeline", patient=row["patient"]))["records"]
        assert "HbA1c" in [record["text"] for record in records]


async def test_results_that_named_nobody_are_the_patient_s_elsewhere_too(
    opened_at: Any, tmp_path: Path
) -> None:
    """A report and its result, in a bundle without a Patient, that a nurse put into a record: the
    export names the patient, and the report still leads to its result.
    """
    clinic, other = await opened_at("clinic"), await opened_at("other", "clinic", "shan/lo")
    who = Demographics(
        patient=clinic.patients.new_pseudonym(), names=(PatientName(family="Li", given=("Hua",)),)
    )
    patient, _ = await clinic.patients.register(who)
    report = {
        "resourceType": "DiagnosticReport",
        "status": "final",
        "code": {"text": "panel"},
        "result": [{"reference": "urn:uuid:1"}],
    }
    entries = [{"fullUrl": "urn:uuid:1", "resource": LAB}, {"resource": report}]
    bundle = {"resourceType": "Bundle", "type": "collection", "entry": entries}
    await clinic.patients.add(json.dumps(bundle).encode(), patient=patient)
    await ask(clinic, "export.fhir", folder=str(tmp_path / "out"))
    (file,) = (tmp_path / "out").iterdir()
    urls = [entry["fullUrl"] for entry in json.loads(file.read_text())["entry"]]
    assert [None if is_made_up(url) else url for url in urls] == [None, "urn:uuid:1", None]
    answer = await ask(other, "import.fhir", paths=[str(file)])
    assert (answer["refused"], answer["about_nobody"]) == ([], 0)


@pytest.mark.parametrize("named", [True, False], ids=["typed", "without an id"])
async def test_the_own_export_adds_nothing_at_home(
    opened_at: Any, tmp_path: Path, named: bool
) -> None:
    """A nurse imports what she exported: nobody is registered twice, and nothing stands twice."""
    clinic = await opened_at("clinic")
    pseudonym = clinic.patients.new_pseudonym()
    who = Demographics(patient=pseudonym, names=(PatientName(family="Li", given=("Hua",)),))
    raw = b'{"resourceType":"Patient","name":[{"family":"Li","given":["Hua"]}]}'
    patient, _ = await clinic.patients.register(who if named else raw)
    for text in ("HbA1c", "Creatinine"):
        lab = {**LAB, "code": {"text": text}, "subject": {"reference": "Patient/h-778"}}
        await clinic.patients.add(json.dumps(lab).encode(), patient=patient)
    before = await ask(clinic, "patient.timeline", patient=patient.hex())
    await ask(clinic, "export.fhir", folder=str(tmp_path / "out"))
    answer = await ask(clinic, "import.fhir", paths=[str(tmp_path / "out")])
    assert answer["patients"] == 0
    assert len((await ask(clinic, "patient.list"))["patients"]) == 1
    after = await ask(clinic, "patient.timeline", patient=patient.hex())
    assert [row["text"] for row in after["records"]] == [row["text"] for row in before["records"]]
    if named:  # and from her own summary: that there is one, and who made it
        summary = await ask(clinic, "patient.summary", patient=patient.hex())
        (tmp_path / "ips.json").write_text(summary["document"])
        await ask(clinic, "import.fhir", paths=[str(tmp_path / "ips.json")])
        after = await ask(clinic, "patient.timeline", patient=patient.hex())
        types = sorted(row["type"] for row in after["records"])
        assert types == [
            *("Composition", "Device", "Observation", "Observation", "Organization", "Patient")
        ]


@pytest.mark.parametrize("name", [{}, {"id": "lab-1"}], ids=["without an id", "with an id"])
async def test_the_own_export_repeats_no_corrected_record(
    opened_at: Any, tmp_path: Path, name: dict[str, str]
) -> None:
    """Nor does an earlier export undo a later correction. What is really new still comes in."""
    clinic = await opened_at("clinic")
    who = Demographics(patient=clinic.patients.new_pseudonym(), names=(PatientName(text="Li"),))
    patient, _ = await clinic.patients.register(who)

    def result(value: str) -> bytes:
        return json.dumps({**LAB, **name, "valueString": value}).encode()

    async def results() -> list[tuple[str, Any]]:
        rows = (await ask(clinic, "patient.timeline", patient=patient.hex()))["records"]
        return [(row["text"], row["marks"]) for row in rows if row["type"] == "Observation"]

    receipt = await clinic.patients.add(result("5.1"), patient=patient)
    for value in ("6.1", "7.1"):
        receipt = await clinic.patients.amend(receipt.id, result(value), reason="mistake")
        await ask(clinic, "export.fhir", folder=str(tmp_path / value))
    before = await results()
    for value in ("7.1", "6.1"):
        await ask(clinic, "import.fhir", paths=[str(tmp_path / value)])
        assert await results() == before
    (file,) = (tmp_path / "7.1").iterdir()
    file.write_text(file.read_text().replace('"7.1"', '"8.1"'))
    await ask(clinic, "import.fhir", paths=[str(file)])
    assert "HbA1c: 8.1" in [text for text, _ in await results()]
