"""The loop with a hospital's own system: Tasks, the feed, and one way back by every door."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.rest.served_resources import instant
from p2pmed.medical.record.access import lent_records

HIS_NUMBER = {"system": "https://emr.example/mrn", "value": "100HXT"}
HIS_PATIENT = {
    "resourceType": "Patient",
    "identifier": [HIS_NUMBER],
    "name": [{"family": "Sai", "given": ["Kham"]}],
    "gender": "male",
    "birthDate": "1968-07-19",
}


def result(subject, value=5.2, status="final", **more):
    return {
        "resourceType": "Observation",
        "status": status,
        "code": {"coding": [{"system": "http://loinc.org", "code": "718-7"}], "text": "Hb"},
        "subject": subject,
        "effectiveDateTime": "2026-03-12T08:00:00+08:00",
        "valueQuantity": {"value": value, "unit": "g/dL"},
        **more,
    }


def bundle(kind, *resources):
    entries = [
        {"fullUrl": f"urn:uuid:7f1c2a90-1111-4222-8333-00000000000{n}", "resource": each}
        for n, each in enumerate(resources)
    ]
    for each in entries if kind == "transaction" else ():
        each["request"] = {"method": "POST", "url": each["resource"]["resourceType"]}
    return {"resourceType": "Bundle", "type": kind, "entry": entries}


def entry(number):
    return {"reference": f"urn:uuid:7f1c2a90-1111-4222-8333-00000000000{number}"}


def report(subject, *results):
    said = {"status": "final", "code": {"text": "Blood count"}, "effectiveDateTime": "2026-03-12"}
    return {"resourceType": "DiagnosticReport", **said, "subject": subject, "result": [*results]}


async def follow_all(case):
    """Read whatever any resource that is served refers to; how many references that were."""
    names = set(re.findall(r'"reference": "([^"]+)"', json.dumps(await case.found("_history"))))
    for name in names:
        await case.ask("GET", name)
    return len(names)


@pytest.mark.lengthy
@pytest.mark.parametrize(
    "options", ["shared", "hl7", pytest.param("shared hl7", marks=pytest.mark.slow)]
)
def test_the_six_steps_with_clients_that_others_wrote(options):
    """``tests/examples`` runs the example without arguments."""
    example = Path(__file__).parents[4] / "examples" / "hospital_system.py"
    command = [sys.executable, example, *options.split()]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    assert "reads:\n  ('new', 'Potassium: 7.1" in done.stdout
    for words in ("'corrected', 'Sodium: 140", "'withdrawn', 'Chloride: 99", "Stop metformin."):
        assert words in done.stdout
    assert "Metformin [stopped]" in done.stdout
    assert "Salmonella" in done.stdout
    assert done.stdout.endswith("nothing doubled: True\npatients at the county: 1\n")


async def test_a_task_is_found_accepted_and_rejected_and_references_resolve(case):
    records = [e.id for e in await case.mu.patients.timeline(case.patient) if e.kind == "Condition"]
    await case.refer(text="No better", orders=["718-7"], records=records)
    (task,) = await case.found("Task?status=requested&owner.name=shan")
    assert len(task["basedOn"]) == 2
    assert task["input"][0]["valueReference"] == {"reference": f"Condition/{records[0].hex()}"}
    assert len(await case.found("ServiceRequest?code=http://loinc.org|718-7")) == 1
    assert await follow_all(case) >= 6
    where = f"Task/{task['id']}"
    accepted = await case.ask("PUT", where, task | {"status": "accepted"})
    assert accepted["meta"]["versionId"] != task["meta"]["versionId"]
    assert not await case.found("Task?status=requested")
    await case.ask("PUT", where, task, 409)
    await case.ask("DELETE", where, status=405)
    await case.ask("POST", "Observation", result(case.subject, basedOn=task["basedOn"][1:]), 201)
    for _ in range(2):
        await case.ask(
            "PUT", where, task | {"status": "rejected", "statusReason": {"text": "No bed"}}
        )
    assert await case.inbox() == [("new", "Hb: 5.2 g/dL"), ("new", "Referral: No bed [rejected]")]
    assert case.mu.referrals._by_id(case.referral).row.accepted
    await case.close()
    (task,) = await case.found("Task")
    assert task["status"] == "rejected"
    assert await follow_all(case)
    assert not re.search("No better|Kham|Tired", json.dumps(await case.found("_history")))


async def test_a_visit_s_parts_find_it(hospital):
    patient = (await hospital.ask("POST", "Patient", HIS_PATIENT, 201))["id"]
    await hospital.found(f"Condition?patient={patient}")  # from here on, the index grows by records
    await hospital.node.visits.record(bytes.fromhex(patient), diagnoses=("Pneumonia",), weight="58")
    (visit,) = await hospital.found(f"Encounter?patient={patient}")
    assert await hospital.found(f"Condition?encounter=Encounter/{visit['id']}")
    assert await follow_all(hospital) >= 2


async def test_the_feed_has_what_a_referral_opens_once_and_durably(case):
    assert not await case.found("Patient/_history")
    since = instant(case.node.desk.clock.wall_ms())
    await case.refer()
    new = await case.found(f"_history?_since={since}")
    kinds = {each["resourceType"] for each in new}
    assert kinds >= {"Patient", "Task", "ServiceRequest"} | (
        {"Condition"} if case.is_shared else set()
    )
    assert await case.found(f"Patient?_lastUpdated=ge{since}")
    case.node.views.read_again(case.patient)
    assert await case.found(f"_history?_since={since}") == new
    paged, link = [], f"_history?_since={since}&_count=2"
    while link:
        page = await case.ask("GET", link)
        paged += [each["resource"] for each in page["entry"]]
        link = next((each["url"] for each in page["link"] if each["relation"] == "next"), "")
    assert paged == new
    made = await case.ask("POST", "Observation", result(case.subject), 201)
    await case.ask("DELETE", f"Observation/{made['id']}", status=204)
    assert (await case.ask("GET", "Observation/_history"))["entry"][0]["request"][
        "method"
    ] == "DELETE"


@pytest.mark.parametrize("is_late", [False, True], ids=["open", "closed"])
async def test_every_door_leads_back_and_nothing_doubles(case, is_late, tmp_path):
    await case.refer()
    both = result(case.subject), report(case.subject, entry(0))
    answer = await case.ask("POST", "", bundle("transaction", *both))
    where = answer["entry"][0]["response"]["location"].partition("/_history")[0]
    assert (await case.found("DiagnosticReport"))[0]["result"] == [{"reference": where}]
    if is_late:
        await case.close()
    name = where.partition("/")[2]
    assert (await case.ask("POST", "Observation", both[0]))["id"] == name
    corrected = await case.ask("PUT", where, result(case.subject, 6.2, "corrected", id=name))
    assert corrected["id"] == name
    assert (await case.ask("GET", where))["valueQuantity"]["value"] == 6.2
    await case.ask("POST", "", bundle("transaction", *both))
    await case.ask("POST", "Bundle", bundle("collection", *both))
    (file := tmp_path / "export.json").write_text(json.dumps(bundle("collection", *both)))
    assert (await case.node.imports.fhir((file,))).complete
    assert await case.inbox() == [("corrected", "Hb: 6.2 g/dL [corrected]"), ("new", "Blood count")]
    await follow_all(case)
    await case.ask("DELETE", where, status=204)
    assert ("withdrawn", "Hb: 6.2 g/dL [corrected]") in await case.inbox()


async def test_the_way_back_ends(case, monkeypatch):
    await case.refer()
    await case.close()
    monkeypatch.setattr(lent_records, "LATE_DAYS", -1)
    await case.ask("POST", "Observation", result(case.subject), 403)


@pytest.mark.parametrize("door", ["file", "transaction", "collection"])
async def test_a_likely_match_waits_for_a_yes_and_the_number_is_kept(case, door, tmp_path):
    await case.refer()
    await case.found("Task")
    if door == "collection":  # his name no longer opens here
        await case.close()
    sent = bundle(
        door.replace("file", "collection"),
        HIS_PATIENT,
        result(entry(0)),
        report(entry(0), entry(1)),
    )
    if door == "file":
        (file := tmp_path / "export.json").write_text(json.dumps(sent))
        assert not (await case.node.imports.fhir((file,))).complete
    else:
        await case.ask("POST", "", sent, 202)
    (waiting,) = (await case.node.intake.waiting()).waiting
    assert [each.patient for each in waiting.candidates] == [case.patient]
    assert await case.inbox() == []
    assert (await case.node.intake.answer(waiting.id, patient=case.patient)).waiting == 0
    assert await case.inbox() == [("new", "Blood count"), ("new", "Hb: 5.2 g/dL")]
    (found,) = await case.found("Patient?identifier=https://emr.example/mrn|100HXT")
    assert (
        found["id"] == (await case.ask("POST", "Patient", HIS_PATIENT))["id"] == case.patient.hex()
    )
    await case.ask("POST", "Observation", result({"identifier": HIS_NUMBER}, 7.0), 201)
    await case.ask("POST", "", sent)
    assert len(await case.inbox()) == 3
    assert len((await case.node.patients.everybody()).patients) == 1
    await follow_all(case)


async def test_a_no_registers_somebody_else(case):
    await case.refer()
    await case.ask("POST", "Patient", HIS_PATIENT, 409)
    (waiting,) = (await case.node.intake.waiting()).waiting
    await case.node.intake.answer(waiting.id, new=True)
    assert (await case.ask("POST", "Patient", HIS_PATIENT))["id"] != case.patient.hex()
    assert len((await case.node.patients.everybody()).patients) == 2


async def test_a_referred_patient_s_case_counts_at_the_hospital(case):
    await case.refer()
    code = {"coding": [{"system": "http://hl7.org/fhir/sid/icd-10", "code": "B05.9"}]}
    said = {
        "code": code,
        "subject": case.subject,
        "recordedDate": local_time(case.node.desk.now_ms()),
    }
    await case.ask("POST", "Condition", {"resourceType": "Condition", **said}, 201)
    assert {e.row: e.total for e in (await case.node.reports.show(said["recordedDate"][:7])).rows}[
        "measles"
    ] == 1
