"""Drugs of a hospital's export, each there once: every patient's order has its name."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from p2pmed.medical.patient.summaries.ips_profile import profile_faults
from p2pmed.node.operations import Arguments, operations
from p2pmed.testing.homes import local_network

UUID = "2f0d9c1-7b5e-4c43-8a52-6a1f0e3b9c11"


def write(folder: Path, *resources: dict[str, Any]) -> None:
    lines = (json.dumps(resource) + "\n" for resource in resources)
    (folder / f"{resources[0]['resourceType']}.ndjson").write_text("".join(lines))


def patient(number: str) -> dict[str, Any]:
    name = [{"text": f"patient {number}"}]
    identifier = [{"system": "urn:cards", "value": number}]
    return {"resourceType": "Patient", "id": number, "name": name, "identifier": identifier}


def order(whose: str, drug: str) -> dict[str, Any]:
    return {
        "resourceType": "MedicationRequest",
        "status": "active",
        "intent": "order",
        "subject": {"reference": f"Patient/{whose}"},
        "medicationReference": {"reference": f"Medication/{drug}"},
    }


async def said(node: Any, *folders: Path) -> dict[str, set[str]]:
    """By patient, what the orders say after these imports."""
    ask = operations()
    for folder in folders:
        await ask["import.fhir"](node, Arguments({"paths": [str(folder)]}), print)
    found = {}
    for row in (await ask["patient.list"](node, Arguments({}), print))["patients"]:
        asked = Arguments({"patient": row["patient"], "type": "MedicationRequest"})
        rows = (await ask["patient.timeline"](node, asked, print))["records"]
        found[row["name"]] = {each["text"] for each in rows}
    return found


async def test_another_hospital_s_drug_of_that_number_is_not_meant(tmp_path: Path) -> None:
    """Each counts its drugs from one; an order means what came with it, in later exports too."""
    lacking = "Medication/1, whose name is not at hand"
    here, there, later = (tmp_path / name for name in ("here", "there", "later"))
    for folder, drug in ((here, "Warfarin"), (there, ""), (later, "Warfarin")):
        folder.mkdir()
        people = ("3", "4") if folder == there else ("1", "2")
        write(folder, *map(patient, people))
        write(folder, *(order(one, "1") for one in people))
        if drug:
            write(folder, {"resourceType": "Medication", "id": "1", "code": {"text": drug}})
    write(later, {**order("1", "1"), "authoredOn": "2026-12-01"}, order("2", "1"))
    async with local_network("clinic") as network:
        (node,) = network.nodes
        ours = {"patient 1": {"Warfarin"}, "patient 2": {"Warfarin"}}
        assert await said(node, here) == ours
        assert await said(node, there, later) == {
            **ours,
            "patient 3": {lacking},
            "patient 4": {lacking},
        }
        write(there, {"resourceType": "Medication", "id": "1", "code": {"text": "Insulin"}})
        write(there, {**order("3", "1"), "note": [{"text": "new"}]})
        everyone = await said(node, there)
        assert everyone == {**ours, "patient 3": {lacking, "Insulin"}, "patient 4": {lacking}}


async def test_a_drug_may_come_after_its_orders(tmp_path: Path) -> None:
    """Where its address means one thing everywhere; each order then has its name."""
    server = "https://hospital.example/fhir/"
    first, second = tmp_path / "first", tmp_path / "second"
    for folder in (first, second):
        folder.mkdir()
    write(first, *({**patient(one), "id": f"{one}{UUID}"} for one in "12"))
    orders = [order(f"{one}{UUID}", "7") for one in "12"]
    for each in orders:
        each["medicationReference"]["reference"] = f"{server}Medication/7"
    write(first, *orders)
    drug = {"resourceType": "Medication", "id": "7", "code": {"text": "Warfarin"}}
    entry = {"fullUrl": f"{server}Medication/7", "resource": drug}
    bundle = {"resourceType": "Bundle", "type": "collection", "entry": [entry]}
    (second / "drugs.json").write_text(json.dumps(bundle))
    async with local_network("clinic") as network:
        (node,) = network.nodes
        lacking = await said(node, first)
        assert all("Warfarin" not in text for texts in lacking.values() for text in texts)
        assert await said(node, second) == {"patient 1": {"Warfarin"}, "patient 2": {"Warfarin"}}


async def test_an_order_names_a_drug_that_is_about_no_patient(tmp_path: Path) -> None:
    """The timeline, the summary and its document say Warfarin; what is nowhere is said to be."""
    write(tmp_path, patient("1"), patient("2"))
    write(tmp_path, {"resourceType": "Medication", "id": "7", "code": {"text": "Warfarin 5 mg"}})
    write(tmp_path, order("1", "7"), order("2", "7"), order("2", "99"))
    async with local_network("clinic") as network:
        (node,) = network.nodes
        ask = operations()
        await ask["import.fhir"](node, Arguments({"paths": [str(tmp_path)]}), print)
        lacking = "Medication/99, whose name is not at hand"
        for row in (await ask["patient.list"](node, Arguments({}), print))["patients"]:
            asked = Arguments({"patient": row["patient"], "type": "MedicationRequest"})
            rows = (await ask["patient.timeline"](node, asked, print))["records"]
            drugs = {"Warfarin 5 mg"} | ({lacking} if row["name"] == "patient 2" else set())
            assert {each["text"] for each in rows} == drugs
            summary = await node.summaries.assemble(bytes.fromhex(row["patient"]))
            (heading,) = [h for h in summary.headings if h.section.name == "medications"]
            assert set(heading.lines) == drugs
            assert b'"text":"Warfarin 5 mg"' in summary.document
            assert profile_faults(summary.document) == []
