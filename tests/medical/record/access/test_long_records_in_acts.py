"""No act or page parses, encrypts or decrypts a patient's long record on the event loop."""

from __future__ import annotations

import base64
import json
import random
import threading
import traceback
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import aiohttp
import msgspec
import pytest
from markers import Planter

import p2pmed
from p2pmed.app.web.server import serve_http
from p2pmed.errors import InvalidTransaction
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir import json as fhir_json
from p2pmed.medical.record import sealed_body
from p2pmed.medical.record.access.record_batch import RecordBatch
from tests.medical.record.test_markers import only_here, shown_at  # noqa: F401

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600), pytest.mark.usefixtures("only_here")]

SOURCE: Final = str(Path(p2pmed.__file__).parent)
LONG: Final = 200_000
FILE: Final = {
    "contentType": "image/jpeg",
    "data": base64.b64encode(random.Random(1).randbytes(230_000)).decode(),
}
PERSON: Final = {
    "resourceType": "Patient",
    "name": [{"family": "Htun"}],
    "birthDate": "2001-03-12",
    "gender": "female",
    "photo": [FILE],
}
ITS: Final = "the record"
"""In an argument, it stands for the id of the long record."""
DRIVEN: Final = (
    *("visits.arrive", "visits.record", "visits.plan", "vaccines.give", "medicines.give"),
    *("prescription.issue", "monitoring.record", "reactions.report", "episodes.loss"),
    *("certificate.sick", "messages.stop", "takehome.seal", "patient.exposed"),
)
"""Acts that write about the patient, and read the whole record first."""


@pytest.fixture
def on_loop(monkeypatch: Any) -> Counter[str]:
    """The callers that gave a long input to a JSON coder or a cipher in the loop's thread."""
    found, loop = Counter[str](), threading.current_thread()

    def watch(owner: Any, name: str, at: int) -> None:
        real: Callable[..., Any] = getattr(owner, name)

        def watched(*given: Any, **named: Any) -> Any:
            if len(given) > at and len(given[at]) > LONG and threading.current_thread() is loop:
                ours = [e for e in traceback.extract_stack() if e.filename.startswith(SOURCE)]
                ours = [e for e in ours if not e.filename.endswith(("json.py", "sealed_body.py"))]
                places = (f"{'/'.join(Path(e.filename).parts[-2:])}:{e.lineno}" for e in ours[-4:])
                found.update([" ".join(places)] if ours else [])
            return real(*given, **named)

        monkeypatch.setattr(owner, name, watched)

    watch(json.JSONDecoder, "raw_decode", 1)
    watch(msgspec.json, "decode", 0)
    watch(fhir_json, "encode_basestring", 0)
    watch(sealed_body, "commitment", 1)
    return found


def long_ones(patient: str, day: str) -> dict[str, str]:
    """By type: a resource with a file in it."""
    name = {"text": "Cough"}
    pulse = {"coding": [{"system": "http://loinc.org", "code": "8867-4"}]}
    every: dict[str, dict[str, Any]] = {
        "DocumentReference": {"status": "current", "content": [{"attachment": {"title": "Scan"}}]},
        "Observation": {"status": "final", "code": pulse, "effectiveDateTime": day},
        "Condition": {"code": name, "recordedDate": day},
        "Encounter": {"status": "finished", "class": {"code": "AMB"}, "period": {"start": day}},
        "MedicationDispense": {"status": "completed", "whenHandedOver": day},
        "MedicationStatement": {"status": "active", "effectiveDateTime": day},
        "Procedure": {"status": "preparation", "code": name},
        "Immunization": {"status": "completed", "vaccineCode": name, "occurrenceDateTime": day},
    }
    every["Observation"]["valueQuantity"] = {
        "value": 72,
        "unit": "/min",
        "code": "/min",
        "system": "http://unitsofmeasure.org",
    }
    every["Encounter"]["reasonCode"] = [name]
    for kind in ("MedicationDispense", "MedicationStatement"):
        every[kind]["medicationCodeableConcept"] = {"text": "Zinc 20 mg"}
    return {
        kind: json.dumps(
            {
                "resourceType": kind,
                "patient" if kind == "Immunization" else "subject": {
                    "reference": f"Patient/{patient}"
                },
                "extension": [{"url": "urn:test:file", "valueAttachment": FILE}],
                **members,
            }
        )
        for kind, members in every.items()
    }


def asked_of(kind: str, raw: str) -> list[tuple[str, dict[str, Any]]]:
    """Acts that take a record of this type, and their arguments."""
    own: dict[str, list[tuple[str, dict[str, Any]]]] = {
        "DocumentReference": [
            ("refer.send", {"to": "shan/county", "reason": "Cough", "records": [ITS]}),
            ("consult.ask", {"specialist": "hospital", "question": "Why?", "records": [ITS]}),
            ("patient.retract", {"record": ITS, "reason": "wrong-patient"}),
        ],
        "Observation": [
            ("patient.amend", {"record": ITS, "fhir": raw, "reason": "corrected"}),
            ("visits.seen", {"record": ITS}),
        ],
        "Condition": [
            ("patient.close", {"record": ITS}),
            ("patient.open", {"record": ITS}),
            ("episodes.cure", {"illness": "Cough"}),
        ],
        "Encounter": [("visits.withdraw", {"visit": ITS, "reason": "wrong-patient"})],
        "MedicationDispense": [("medicines.undo", {"record": ITS})],
        "MedicationStatement": [("episodes.stop", {"medicine": "Zinc 20 mg"})],
        "Procedure": [("surgery.plan", {"fhir": raw})],
        "Immunization": [("certificate.vaccinated", {"record": ITS})],
    }
    return [("patient.show", {"record": ITS}), *own[kind]]


async def test_no_act_or_page_works_on_a_long_record_in_the_loop(
    opened_at: Any, meet: Any, ask: Any, tmp_path: Path, on_loop: Counter[str]
) -> None:
    """The patient has a photograph, and a long record of each type; two places look at all."""
    clinic = await opened_at("Mu clinic", "clinic", "shan/mu")
    hospital = await opened_at("hospital", "hospital", "shan/county")
    await meet(clinic, hospital)
    made = await ask(clinic, "card.enrol", fhir=json.dumps(PERSON))
    patient, card = made["patient"], made["printed"]["text"]
    who, long = bytes.fromhex(patient), long_ones(patient, clinic_today(clinic).isoformat())
    await ask(clinic, "patient.register", fhir=json.dumps(PERSON))
    await ask(clinic, "patient.correct", patient=patient, address="Mu village")
    assert FILE["data"].encode() in await clinic.people.known(who)
    for kind, raw in long.items():
        record = (await clinic.patients.add(raw.encode(), patient=who)).id.hex()
        for operation, given in asked_of(kind, raw):
            values = json.loads(json.dumps(given).replace(ITS, record))
            answer = await ask(clinic, operation, patient=patient, wait_s=0, **values)
            if operation in ("patient.close", "patient.open", "patient.amend"):
                record = answer["id"]
        record = (await clinic.patients.add(raw.encode(), patient=who)).id.hex()
    await ask(clinic, "patient.dispute", record=record, words="No", card=card, wait_s=0)
    await meet(clinic, hospital)
    [referral] = hospital.opener.lent_records.received(who)
    result = await hospital.referrals.return_result(referral, long["Observation"].encode())
    await hospital.patients.amend(result.id, long["Observation"].encode(), reason="corrected")
    await meet(clinic, hospital)
    await taught(clinic, who, card)
    known = {"patient": patient, "mother": patient, "card": card, "any device": ["hospital"]}
    planter = Planter(tmp_path, known, [])
    planter.left = lambda _: []  # type: ignore[method-assign, assignment]  # no markers
    for operation in DRIVEN:
        await planter.drive(clinic, operation)
    for node in (clinic, hospital):
        await shown_at(node, planter)
    assert not on_loop, "\n".join(sorted(on_loop))
    assert planter.done.keys() == set(DRIVEN)


async def taught(clinic: Any, patient: bytes, card: str) -> None:
    """A consultation with the copy of a long record becomes a teaching case."""
    raw = long_ones(patient.hex(), "2020-01-01")["Observation"].encode()
    record = await clinic.patients.add(raw, patient=patient)
    specialist = clinic.desk.reader("hospital")
    asked = (await clinic.consultations.ask(patient, specialist, "How?", records=[record.id])).id
    await clinic.teaching.consent(asked, card=await clinic.cards.open(card))
    await clinic.teaching.publish(asked, "A pulse", reviewed=True)


async def test_a_long_resource_is_not_written_with_others(opened: Any, ask: Any) -> None:
    """The refusal names the bound."""
    node = await opened("Mu clinic", "clinic")
    patient = (await ask(node, "patient.register", family="Wang"))["patient"]
    raw = long_ones(patient, "2020-01-01")["Condition"].encode()
    with pytest.raises(InvalidTransaction, match="262144"):
        RecordBatch(node, bytes.fromhex(patient)).add(raw)


async def test_no_import_works_on_a_long_record_in_the_loop(
    opened: Any, ask: Any, tmp_path: Path, on_loop: Counter[str]
) -> None:
    """A file is imported, then again with another address, and then added as a bundle."""
    node = await opened("Mu clinic", "clinic")
    scan = json.loads(long_ones("htun", "2020-01-01")["DocumentReference"])
    person = PERSON | {"id": "htun", "identifier": [{"system": "urn:test:id", "value": "4711"}]}
    for village in ("Mu", "Nu"):
        entries = [{"resource": e} for e in (person | {"address": [{"text": village}]}, scan)]
        raw = json.dumps({"resourceType": "Bundle", "type": "collection", "entry": entries})
        (file := tmp_path / f"{village}.json").write_text(raw)
        await ask(node, "import.fhir", paths=[str(file)])
    [patient] = node.patients.known()
    assert await node.patients._add_bundle(raw.encode(), patient=patient)
    assert not on_loop, "\n".join(sorted(on_loop))


async def test_no_fhir_request_works_on_a_long_record_in_the_loop(
    opened: Any, on_loop: Counter[str]
) -> None:
    """A Patient and an Observation are created and updated; then both in a transaction."""
    node = await opened("Mu clinic", "clinic")
    secret = node.tokens.create("test", may=("*",)).secret
    headers = {"Authorization": f"Bearer {secret}", "Content-Type": "application/fhir+json"}
    async with (
        serve_http(node, 0) as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}", headers=headers) as client,
    ):

        async def sent(method: str, path: str, resource: Any) -> Any:
            async with client.request(method, f"/fhir{path}", json=resource) as answer:
                assert answer.ok, await answer.text()
                return await answer.json(content_type=None)

        person = await sent("POST", "/Patient", PERSON)
        pulse = json.loads(long_ones(person["id"], "2020-01-01")["Observation"])
        entries = []
        for each in (person, await sent("POST", "/Observation", pulse)):
            url = f"{each['resourceType']}/{each['id']}"
            again = await sent("PUT", f"/{url}", each | {"language": "en"}) | {"language": "my"}
            entries.append({"resource": again, "request": {"method": "PUT", "url": url}})
            await sent("GET", f"/{url}/_history", None)
        await sent("POST", "", {"resourceType": "Bundle", "type": "transaction", "entry": entries})
    assert not on_loop, "\n".join(sorted(on_loop))
