"""What ``$name`` gives, and what a reader who lacks keys is told."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path
from typing import Any

from p2pmed.medical.exchange.fhir_server.operations import Operations
from p2pmed.medical.fhir.rest.operations import OPERATIONS
from p2pmed.medical.fhir.schema import check_resource

RESULT = {"resourceType": "Observation", "status": "final", "code": {"text": "weight"}}


async def test_every_operation_that_is_told_is_there(fhir: Any) -> None:
    """The statement is made from the table that the router reads."""
    told = await fhir.ask("GET", "metadata")
    names = {each["name"] for r in told["rest"][0]["resource"] for each in r.get("operation", [])}
    assert names == {each.name for each in OPERATIONS}
    operations = Operations(fhir.node, *[None] * 3)  # type: ignore[arg-type]
    assert set(operations.by_name) == names
    await fhir.ask("GET", "Patient/$zzz", 404)


async def test_a_whole_record_comes_with_what_it_refers_to(fhir: Any) -> None:
    """In one Bundle, or in pages; by POST with an empty body too."""
    patient = await fhir.patient()
    organization = {"resourceType": "Organization", "name": "Hospital"}
    hospital = (await fhir.ask("POST", "Organization", 201, json=organization))["id"]
    result = {
        **RESULT,
        "subject": {"reference": f"Patient/{patient}"},
        "performer": [{"reference": f"Organization/{hospital}"}],
    }
    for _ in range(3):
        await fhir.ask("POST", "Observation", 201, json=result)
    told = await fhir.ask("POST", f"Patient/{patient}/$everything")
    kinds = [entry["resource"]["resourceType"] for entry in told["entry"]]
    assert (told["total"], kinds) == (4, ["Patient", *["Observation"] * 3, "Organization"])
    told = await fhir.ask(
        "GET", f"Patient/{patient}/$everything?_count=3&_type=Observation,Patient"
    )
    assert [link["relation"] for link in told["link"]] == ["self", "next"]
    again = await fhir.ask("GET", told["link"][0]["url"].removeprefix(fhir.url))
    assert again["entry"] == told["entry"]


async def test_a_summary_is_a_document(fhir: Any) -> None:
    """The one that is printed for the patient."""
    told = await fhir.ask("GET", f"Patient/{await fhir.patient()}/$summary")
    assert (told["type"], told["entry"][0]["resource"]["resourceType"]) == (
        "document",
        "Composition",
    )


async def test_who_may_be_the_same_person_is_graded(fhir: Any) -> None:
    """A program asks before it registers somebody again."""
    born = {"birthDate": "1980-05-02", "gender": "female"}
    known = await fhir.patient(name=[{"family": "Müller", "given": ["Zoë"]}], **born)
    await fhir.patient(name=[{"family": "Htun"}])
    sent = {"resourceType": "Patient", "name": [{"family": "Muller", "given": ["Zoe"]}], **born}
    asked = {"resourceType": "Parameters", "parameter": [{"name": "resource", "resource": sent}]}
    told = await fhir.ask("POST", "Patient/$match", json=asked)
    (entry,) = told["entry"]
    assert entry["resource"]["id"] == known
    assert entry["search"]["extension"][0]["valueCode"] in ("certain", "probable")
    check_resource(json.dumps(told).encode(), "Bundle")


async def test_a_resource_is_tried_before_it_is_sent(fhir: Any) -> None:
    """The resource itself is taken, too: one client sends no Parameters."""
    good = await fhir.ask("POST", "Observation/$validate", json=RESULT)
    assert good["issue"][0]["severity"] == "information"
    bad = await fhir.ask("POST", "Observation/$validate", json={**RESULT, "status": "fina"})
    assert bad["issue"][0]["expression"] == ["Observation.status"]


async def test_everything_is_exported_in_lines(fhir: Any) -> None:
    """Begun, asked after, and read file by file; nothing of it is on the disk."""
    patient = await fhir.patient()
    raw = b'{"resourceType": "Observation",\n"status": "final", "code": {"text": "a\\nb"}, '
    raw += b'"subject": {"reference": "Patient/%s"}}' % patient.encode()
    await fhir.ask("POST", "Observation", 201, data=raw)
    await fhir.ask("GET", "$export", 400)
    headers = {"Prefer": "respond-async"}
    async with fhir.client.get(f"{fhir.url}Patient/$export", headers=headers) as begun:
        assert begun.status == 202
        where = begun.headers["Content-Location"]
    for _ in range(100):
        async with fhir.client.get(where) as answer:
            if answer.status == 200:
                told = await answer.json()
                break
            assert answer.status == 202
        await asyncio.sleep(0.05)
    files = {each["type"]: each["url"] for each in told["output"]}
    assert {"Patient", "Observation", "Organization"} <= set(files)
    async with fhir.client.get(files["Observation"]) as answer:
        (line,) = (await answer.read()).splitlines()
    assert json.loads(line)["code"]["text"] == "a\nb"
    await fhir.ask("DELETE", where.removeprefix(fhir.url), 202)
    await fhir.ask("GET", where.removeprefix(fhir.url), 404)


HERBS = {
    "resourceType": "CodeSystem",
    "url": "http://clinic.example/herbs",
    "content": "complete",
    "status": "active",
    "concept": [{"code": "H1", "display": "Ginger tea"}, {"code": "H2", "display": "Mint"}],
}


async def test_codes_are_looked_up_as_the_standard_has_it(fhir: Any, tmp_path: Path) -> None:
    """An unknown code is 404 where its meaning is asked for, and 200 where it is a question."""
    file = tmp_path / "herbs.json"
    file.write_text(json.dumps(HERBS))
    await fhir.node.codes.load(str(file))
    asked = f"system={HERBS['url']}"
    told = await fhir.ask("GET", f"CodeSystem/$lookup?{asked}&code=H1")
    assert {"name": "display", "valueString": "Ginger tea"} in told["parameter"]
    await fhir.ask("GET", f"CodeSystem/$lookup?{asked}&code=H9", 404)
    coding = {"system": HERBS["url"], "code": "H9"}
    sent = {"resourceType": "Parameters", "parameter": [{"name": "coding", "valueCoding": coding}]}
    told = await fhir.ask("POST", "CodeSystem/$validate-code", json=sent)
    assert told["parameter"][0] == {"name": "result", "valueBoolean": False}
    concept = {"coding": [coding, coding | {"code": "H1"}]}
    sent["parameter"] = [{"name": "codeableConcept", "valueCodeableConcept": concept}]
    told = await fhir.ask("POST", "CodeSystem/$validate-code", json=sent)
    assert told["parameter"][0] == {"name": "result", "valueBoolean": True}
    told = await fhir.ask("GET", f"ValueSet/$expand?url={HERBS['url']}&filter=tea")
    assert [each["code"] for each in told["expansion"]["contains"]] == ["H1"]
    told = await fhir.ask("GET", f"ValueSet/$expand?url={HERBS['url']}&filter=tea&offset=1")
    assert "contains" not in told["expansion"]
    await fhir.ask("GET", f"ValueSet/$validate-code?{asked}&code=H1", 400)  # of which value set?
    told = await fhir.ask("GET", f"ValueSet/$expand?url={HERBS['url']}&count=1")
    assert (told["expansion"]["total"], len(told["expansion"]["contains"])) == (2, 1)
    check_resource(json.dumps(told).encode(), "ValueSet")
    told = await fhir.ask("GET", f"ConceptMap/$translate?{asked}&code=H1")
    assert told["parameter"] == [{"name": "result", "valueBoolean": False}]


async def test_loaded_pathways_are_read_and_searched(fhir: Any, tmp_path: Path) -> None:
    """By title and address, page by page; they are not written here."""
    action = [{"id": "look", "title": "Look"}]
    for title in ("Diabetes", "Hypertension"):
        plan = {
            "resourceType": "PlanDefinition",
            "url": f"http://x.example/{title}",
            "title": title,
        }
        file = tmp_path / f"{title}.json"
        file.write_text(json.dumps({**plan, "status": "active", "action": action}))
        await fhir.node.pathways.load(str(file))
    (name,) = await fhir.found("PlanDefinition?title=diab")
    assert (await fhir.ask("GET", f"PlanDefinition/{name}"))["title"] == "Diabetes"
    assert await fhir.found("PlanDefinition?url=http://x.example/Diabetes") == [name]
    first = await fhir.ask("GET", "PlanDefinition?_count=1")
    after = first["link"][1]["url"].removeprefix(fhir.url)
    both = [first["entry"][0]["resource"]["id"], *await fhir.found(after)]
    assert (first["total"], len(set(both))) == (2, 2)
    await fhir.ask("GET", "PlanDefinition?topic=x", 400)
    await fhir.ask("GET", f"PlanDefinition/{'0' * 64}", 404)
    await fhir.ask("POST", "PlanDefinition", 405, json=plan)
