"""Clients that somebody else wrote work as they are."""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

KIT = Path(__file__).with_name("kit.mjs")
PAGE = Path(__file__).parents[4] / "docs/reference/fhir.md"
PACKAGE = "fhir-kit-client"
VISIT = {"status": "finished", "class": {"code": "AMB"}, "period": {"start": "2026-03-01"}}


async def test_fhirpy_registers_finds_and_changes(fhir: Any) -> None:
    """Conditional create, search by name, paging, includes, counts, patches and deletion."""
    fhirpy = pytest.importorskip("fhirpy", reason="pip install fhirpy")
    client = fhirpy.AsyncFHIRClient(fhir.url.rstrip("/"), authorization=f"Bearer {fhir.secret}")
    number = {"system": "http://h.example/mrn", "value": "0001"}
    wanted = {"identifier": [number], "name": [{"family": "Müller", "given": ["Zoë"]}]}
    patients = client.resources("Patient")
    asked = "http://h.example/mrn|0001"
    patient, new = await patients.search(identifier=asked).get_or_create(
        client.resource("Patient", **wanted)
    )
    again, twice = await patients.search(identifier=asked).get_or_create(
        client.resource("Patient", **wanted)
    )
    assert (new, twice, again.id) == (True, False, patient.id)
    for day in (1, 2, 3):
        visit = {**VISIT, "period": {"start": f"2026-03-0{day}"}}
        await client.resource("Encounter", subject=patient.to_reference(), **visit).save()
    visits = client.resources("Encounter").search(patient=patient.id)
    assert await visits.count() == 3
    found = [one async for one in visits.sort("-date").limit(2)]
    assert [one["period"]["start"][-1] for one in found] == ["3", "2", "1"]
    assert (await found[0]["subject"].to_resource()).id == patient.id
    both = await visits.include("Encounter", "patient").fetch_raw()
    assert {entry.resource.resource_type for entry in both.entry} == {"Encounter", "Patient"}
    await patient.patch(birthDate="1980-05-02")
    assert (await patients.search(name="mull", birthdate__ge="1980").first()).birthDate
    patient["gender"] = "female"
    await patient.save()
    assert (await patients.search(gender="female").get()).id == patient.id
    await found[0].delete()
    with pytest.raises(fhirpy.base.exceptions.ResourceNotFound):
        await client.reference("Encounter", found[0].id).to_resource()


async def test_the_manual_s_program_reads_a_patient(fhir: Any) -> None:
    """As it stands, but for the address and the token."""
    pytest.importorskip("fhirpy", reason="pip install fhirpy")
    await fhir.patient(birthDate="1990-01-02")
    (program,) = re.findall(r"^```py\n(.*?)^```$", PAGE.read_text(), re.DOTALL | re.MULTILINE)
    address, token = "http://127.0.0.1:7480/fhir", "SECRET"
    assert address in program
    program = program.replace(address, fhir.url.rstrip("/")).replace(token, fhir.secret)
    for _ in range(2):
        run = await asyncio.create_subprocess_exec(
            sys.executable, "-c", program, stdout=subprocess.PIPE
        )
        said, _ = await run.communicate()
        assert b"1990-01-02" in said


async def test_fhirclient_reads_its_own_models(fhir: Any) -> None:
    """It refuses a whole answer for one element that FHIR does not have."""
    pytest.importorskip("fhirclient", reason="pip install fhirclient")
    from fhirclient.client import FHIRClient
    from fhirclient.models.encounter import Encounter
    from fhirclient.models.patient import Patient

    def work() -> None:
        smart = FHIRClient(settings={"app_id": "p2pmed", "api_base": fhir.url})
        smart.server.session.headers["Authorization"] = f"Bearer {fhir.secret}"
        smart.prepare()
        patient = Patient({"name": [{"family": "Htun"}], "birthDate": "1990-01-02"})
        name = patient.create(smart.server)["id"]
        visit = Encounter({**VISIT, "subject": {"reference": f"Patient/{name}"}})
        visit.create(smart.server)
        asked = Patient.where({"birthdate": {"$gte": "1990"}})
        found = list(asked.perform_resources_iter(smart.server))
        assert [one.id for one in found] == [name]
        visits = Encounter.where({"patient": name}).include("subject")
        told = next(visits.perform_iter(smart.server))
        assert [entry.resource.resource_type for entry in told.entry] == ["Encounter", "Patient"]
        known = Patient.read(name, smart.server)
        known.gender = "male"
        known.update(smart.server)
        assert Patient.read(name, smart.server).gender == "male"

    await asyncio.to_thread(work)


async def test_fhir_kit_client_does_what_its_methods_say(fhir: Any) -> None:
    """JavaScript's: searches by form and by compartment, versions, a transaction and a batch."""
    node = shutil.which("node")
    if node is None:
        pytest.skip("needs Node.js")
    above = [str(folder / "node_modules") for folder in KIT.parents]
    folders = [*above, *os.environ.get("NODE_PATH", "").split(os.pathsep)]
    found = [path for each in folders if (path := Path(each, PACKAGE, "dist/index.js")).exists()]
    if not found:
        pytest.skip(f"npm install {PACKAGE}")
    asked = (str(KIT), str(found[0]), fhir.url.rstrip("/"), fhir.secret)
    run = await asyncio.create_subprocess_exec(node, *asked, stdout=subprocess.PIPE)
    said, _ = await run.communicate()
    assert run.returncode == 0
    told = json.loads(said)
    assert told == {
        "family": "Htun",
        "versions": 3,
        "posted": 1,
        "compartment": 1,
        "pages": [1, 1],
        "transaction": "transaction-response",
        "batch": ["200", "404"],
        "missing": 404,
        "fhirVersion": "4.0.1",
    }
