"""A hospital's own system gets a referral by FHIR, and its answers reach the village's nurse.

The hospital's side uses only clients that others wrote: ``pip install fhirpy hl7``.
"""

import argparse
import asyncio
import json
import socket
from base64 import b64encode
from collections.abc import Awaitable, Callable
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from aiohttp import web
from fhirpy import AsyncFHIRClient
from hl7.client import MLLPClient

from p2pmed import Node, mount
from p2pmed.medical import Category, ClinicVisit, Demographics, PatientName, VisitDiagnosis
from p2pmed.testing import local_network, run, until

Json = dict[str, Any]


class Result(NamedTuple):
    """A result of the hospital's laboratory."""

    loinc: str
    value: float | str
    status: str = "final"
    flag: str = ""


SHARED = (Category.DEMOGRAPHICS, Category.GENERAL, Category.MEDICATION, Category.LABORATORY)
NOW = datetime.now().astimezone().replace(microsecond=0)
RESULT_IDS = "https://emr.example/results"
TESTS = {"2951-2": "Sodium", "2823-3": "Potassium", "2075-0": "Chloride", "600-7": "Blood culture"}
HL7_STATUS = {"final": "F", "corrected": "C", "entered-in-error": "W"}
PANEL = [Result("2951-2", 104), Result("2823-3", 7.1, flag="HH"), Result("2075-0", 99)]
CHANGES = [Result("2951-2", 140, "corrected"), Result("2075-0", 99, "entered-in-error")]
CULTURE = [Result("600-7", "Salmonella")]


def observation(patient: str, result: Result) -> Json:
    """Write a result as a FHIR Observation."""
    coding = {"system": "http://loinc.org", "code": result.loinc, "display": TESTS[result.loinc]}
    resource: Json = {
        "resourceType": "Observation",
        "identifier": [{"system": RESULT_IDS, "value": result.loinc}],
        "status": result.status,
        "code": {"coding": [coding]},
        "subject": {"reference": patient},
        "effectiveDateTime": NOW.isoformat(),
    }
    if isinstance(result.value, str):
        resource["valueString"] = result.value
    else:
        resource["valueQuantity"] = {"value": result.value, "unit": "mmol/L"}
    if result.flag:
        resource["interpretation"] = [{"coding": [{"code": result.flag}]}]
    return resource


def discharge_summary(patient: str) -> Json:
    """Write a FHIR document that stops a medicine."""
    plan = '<div xmlns="http://www.w3.org/1999/xhtml">Stop metformin.</div>'
    letter = {
        "resourceType": "Composition",
        "status": "final",
        "title": "Discharge summary",
        "type": {"text": "Discharge summary"},
        "author": [{"display": "Dr Li"}],
        "date": NOW.isoformat(),
        "subject": {"reference": patient},
        "section": [{"title": "Plan", "text": {"status": "generated", "div": plan}}],
    }
    stop = {
        "resourceType": "MedicationStatement",
        "status": "stopped",
        "medicationCodeableConcept": {"text": "Metformin"},
        "subject": {"reference": patient},
        "effectiveDateTime": NOW.isoformat(),
    }
    entries = [{"resource": letter}, {"resource": stop}]
    return {"resourceType": "Bundle", "type": "document", "entry": entries}


def oru_message(results: list[Result]) -> str:
    """Write results as an HL7 version 2 message."""
    time = f"{NOW:%Y%m%d%H%M%S%z}"
    segments = [f"MSH|^~\\&|LIS||||{time}||ORU^R01|1|P|2.5", "PID|1||H77||Sai^Kham||19680719|M"]
    for result in results:
        test = f"{result.loinc}^{TESTS[result.loinc]}^LN"
        status = HL7_STATUS[result.status]
        if isinstance(result.value, str):
            value = f"ST|{test}||{result.value}|"
        else:
            value = f"NM|{test}||{result.value}|mmol/L"
        segments.append(f"OBR|1||S1|{test}|||{time}")
        segments.append(f"OBX|1|{value}||{result.flag}|||{status}")
    return "\r".join(segments)


async def serve(app: web.Application, port: int = 0) -> web.AppRunner:
    """Serve an application on loopback."""
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", port)
    await site.start()
    return runner


def free_port() -> int:
    """Find a port on loopback that nothing listens on."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def fhir_client(county: Node, port: int) -> AsyncFHIRClient:
    """Make the hospital's client, with a token for the county's FHIR server."""
    token = county.tokens.create("emr", may=("fhir.*",))
    credentials = b64encode(f"emr:{token.secret}".encode()).decode()
    return AsyncFHIRClient(f"http://127.0.0.1:{port}/fhir", authorization=f"Basic {credentials}")


async def wait_for_referral(fhir: AsyncFHIRClient, refer: Callable[[], Awaitable[object]]) -> None:
    """Subscribe to referrals. The hook is down when one comes, and is called once it is up."""
    port = free_port()
    subscription = fhir.resource(
        "Subscription",
        status="requested",
        reason="referrals",
        criteria="Task?status=requested",
        channel={"type": "rest-hook", "endpoint": f"http://127.0.0.1:{port}/"},
    )
    await subscription.create()
    await refer()
    while subscription["status"] != "error":
        await asyncio.sleep(0.1)
        subscription = await subscription.to_reference().to_resource()

    called = asyncio.Event()

    async def hook(request: web.Request) -> web.Response:
        called.set()
        return web.Response()

    app = web.Application()
    app.router.add_post("/", hook)
    listener = await serve(app, port)
    await called.wait()
    await listener.cleanup()


async def accept_task(fhir: AsyncFHIRClient) -> Any:
    """Read the referral's Task and what it refers to, and accept it."""
    task = await fhir.resources("Task").search(status="requested").get()
    for party in ("for", "owner", "requester"):
        await task[party].to_resource()  # the patient, the hospital and the clinic
    requests = [await reference.to_resource() for reference in task["basedOn"]]
    wanted = [request["code"]["text"] for request in requests]
    print("asked:", wanted, requests[0]["note"][0]["text"])
    task["status"] = "accepted"
    await task.save()
    return task


async def send_by_fhir(fhir: AsyncFHIRClient, patient: str, results: list[Result]) -> None:
    """Send each result under its identifier, so that a repeat updates it."""
    for result in results:
        address = f"Observation?identifier={RESULT_IDS}|{result.loinc}"
        await fhir.execute(address, "put", observation(patient, result))


async def send_by_mllp(county: Node, port: int, results: list[Result]) -> None:
    """Send results as one HL7 message, and confirm whose they are."""

    def send() -> None:
        with MLLPClient("127.0.0.1", port) as client:
            answer = client.send_message(oru_message(results))
        assert b"MSA|AA|1" in answer

    await asyncio.to_thread(send)
    intake = await county.intake.waiting()
    for message in intake.waiting:  # a person confirms the patient, the first time only
        await county.intake.answer(message.id, patient=message.candidates[0].patient)


async def import_files(county: Node, patient: str, folder: Path, *, by_hl7: bool) -> None:
    """Import the same summary and results again, from the hospital's export files."""
    export = discharge_summary(patient)
    export["type"] = "collection"
    if by_hl7:
        messages = folder / "day.hl7"
        messages.write_text(oru_message(PANEL + CULTURE))
        await county.intake.hl7((messages,), source="laboratory")
    else:
        for result in PANEL + CULTURE:
            export["entry"].append({"resource": observation(patient, result)})
    bundle = folder / "export.json"
    bundle.write_text(json.dumps(export))
    imported = await county.imports.fhir((bundle,))
    assert imported.complete


async def read_inbox(village: Node, county: Node, patient: bytes) -> list[tuple[str, ...]]:
    """Wait until the village has all that the county wrote, and return the nurse's inbox."""
    sent = [entry.id for entry in county.patients.about(patient) if entry.author == county.key]
    await until(lambda: all(map(village.find, sent)), "the answers arrive")
    inbox = await village.inbox.of(patient)
    lines = []
    for item in inbox.items:
        texts = [text for _, text in item.texts]
        lines.append((item.change.value, item.text, *texts))
    return lines


async def main(*, shared: bool, by_hl7: bool) -> None:
    async with local_network("clinic", place="shan/mu") as network:
        (village,) = network.nodes
        await network.found_mesh(name="Mu")
        person = Demographics(
            patient=village.patients.new_pseudonym(),
            names=(PatientName(family="Sai", given=("Kham",)),),
            gender="male",
            birth_date="1968-07-19",
        )
        patient, _ = await village.patients.register(person)
        visit = ClinicVisit(diagnoses=(VisitDiagnosis("Pneumonia"),))
        saved = await village.visits.save(patient, visit)

        county = await network.open(network.home("hospital", place="shan"))
        await network.found_mesh(county, name="Shan")
        await saved.receipt.anchored(timeout=30)
        app = web.Application()
        mount(app, county)
        server = await serve(app)
        fhir = fhir_client(county, server.addresses[0][1])
        mllp_port = free_port()
        await county.intake.set_source("laboratory", port=mllp_port)

        # The hospital learns of the referral, and accepts it.
        refer = partial(
            village.referrals.send,
            patient,
            "shan",
            reason="Pneumonia",
            text="No better.",
            orders=["2823-3"],
            categories=SHARED if shared else (),
        )
        await wait_for_referral(fhir, refer)
        task = await accept_task(fhir)
        reference = task["for"]["reference"]

        # It sends results, corrections and a discharge summary.
        if by_hl7:
            send = partial(send_by_mllp, county, mllp_port)
        else:
            send = partial(send_by_fhir, fhir, reference)
        await send(PANEL)
        await send(CHANGES)
        await fhir.execute("Bundle", "post", discharge_summary(reference))
        await task.patch(status="completed")

        # A result comes after the referral was closed.
        await village.referrals.close(bytes.fromhex(task["id"]))
        await until(lambda: all(each.row.closed for each in county.referrals.all()), "closed")
        await send(CULTURE)

        # The nurse reads the answers.
        inbox = await read_inbox(village, county, patient)
        print("the nurse reads:", *inbox, sep="\n  ")

        # Whatever is sent a second time changes nothing.
        for results in (PANEL, CHANGES, CULTURE):
            await send(results)
        await fhir.execute("Bundle", "post", discharge_summary(reference))
        await import_files(county, reference, network.folder, by_hl7=by_hl7)
        later_inbox = await read_inbox(village, county, patient)
        print("nothing doubled:", later_inbox == inbox)
        register = await county.patients.everybody()
        print("patients at the county:", len(register.patients))
        await server.cleanup()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "options",
        nargs="*",
        choices=("shared", "hl7"),
        help="shared: refer with whole categories; hl7: send the results by MLLP",
    )
    arguments = parser.parse_args()
    run(main(shared="shared" in arguments.options, by_hl7="hl7" in arguments.options))
