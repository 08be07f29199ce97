"""Another system's records arrive, and the node is killed after each of its writes in turn."""

import asyncio
import json
import shutil
from contextlib import contextmanager, suppress
from datetime import date, timedelta
from itertools import count
from unittest import mock

import pytest
from ways_in import http_way

from p2pmed.errors import DiskFull
from p2pmed.medical import AllergyIntolerance, ClinicVisit, MedicationOrder, VisitDiagnosis
from p2pmed.medical.exchange.fhir_files import import_writer
from p2pmed.medical.patient.importing.follow_ups import FOLLOW_UPS, following_up
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.retractions import retraction
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.node.node import open_node
from p2pmed.values import replace

PASSPHRASE = "for these tests only"


def ago(days):
    return str(date.today() - timedelta(days))


def condition(text, days_ago):
    return {"resourceType": "Condition", "code": {"text": text}, "onsetDateTime": ago(days_ago)}


def medicine(kind, name, **members):
    return {"resourceType": kind, "medicationCodeableConcept": {"text": name}, **members}


PERSON = {
    "resourceType": "Patient",
    "identifier": [{"system": "urn:hospital", "value": "77"}],
    "name": [{"family": "Wang"}],
    "gender": "female",
    "birthDate": "1995-03-04",
}
SECRET = {"address": [{"line": ["HIV ward"]}]}
PREGNANT, LOSS = condition("Pregnancy", 40), condition("Miscarriage", 2)
ORDER = medicine(
    "MedicationRequest", "Amoxicillin 250 mg", status="active", intent="order", authoredOn=ago(0)
)
SUPPLY = medicine(
    "MedicationDispense", "Amoxicillin 250 mg capsule", status="completed", whenHandedOver=ago(0)
)
ALLERGY = {"resourceType": "AllergyIntolerance", "code": {"text": "Penicillin"}}
LETTER = [ORDER, PREGNANT, condition("Cough", 1), SUPPLY, LOSS, ALLERGY]


def about(resource, who):
    name = "patient" if resource["resourceType"] == "AllergyIntolerance" else "subject"
    return resource | {name: {"reference": who}}


def bundle(resources, person=PERSON | SECRET):
    who = "urn:uuid:0c3151bd-1cbf-4d64-b04d-cd9187a4c6e0"
    listed = [{"fullUrl": who, "resource": person}]
    listed += [{"resource": about(each, who)} for each in resources]
    return {"resourceType": "Bundle", "type": "collection", "entry": listed}


async def imported(node, document):
    file = node.sessions.folder.parent / "letter.json"
    file.write_text(json.dumps(document))
    with mock.patch.object(import_writer, "BATCH_MAX", 2):  # a write for each resource
        answer = await node.imports.fhir(file)
    assert answer.complete
    return answer


async def posted(node, path, body):
    async with http_way(node) as (_, client), client.post(f"/fhir{path}", json=body) as answer:
        if not answer.ok:
            raise DiskFull(await answer.text())


def transaction(entries):
    asked = [
        e | {"request": {"method": "POST", "url": e["resource"]["resourceType"]}} for e in entries
    ]
    return {"resourceType": "Bundle", "type": "transaction", "entry": asked}


@pytest.fixture
def started(tmp_path):
    """Starts the node of a home, which begins as a copy of the one called ``first``."""
    first = tmp_path / "first"
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    init_home(first, name="Mu", roles=["clinic"], place="shan", passphrase=PASSPHRASE, cheap=True)
    self_enrol(tmp_path / "authority", PASSPHRASE, first, PASSPHRASE)

    def start(name, *, with_tasks=False):
        if not (home := tmp_path / str(name)).exists():
            shutil.copytree(first, home)
        return open_node(home, passphrase=PASSPHRASE, network=with_tasks, loopback=True)

    return start


@contextmanager
def killed_after(node, writes):
    """Nothing is stored after so many writes. Yields a list, which is empty if none was lost."""
    store, number, lost = node._submissions._in_turn, count(1), []

    async def stored(drafts, local):
        is_audit = not callable(e := drafts[-1].body) and "audit" in node.desk.kind_of(e).name
        if lost or (not is_audit and next(number) > writes):
            lost.append(drafts)
            raise DiskFull("it stands for a kill")
        return await store(drafts, local)

    node._submissions._in_turn = stored
    with suppress(DiskFull):
        yield lost


async def caught_up(node):
    async with asyncio.timeout(60):
        while any(FOLLOW_UPS.rows(node.desk.disk)):
            await asyncio.sleep(0.01)


async def chart(node):
    """Each entry that stands, with whether it is restricted; and how many were restricted late."""
    found, late = [], 0
    for patient in node.patients.known():
        for item in await node.timelines.of(patient):
            if item.resource and not item.superseded:
                said = json.loads(item.resource)
                name = said.get("code") or said.get("medicationCodeableConcept") or {}
                text = "HIV ward" if b"HIV ward" in item.resource else name.get("text", "")
                found.append((item.kind, said.get("detail", text), item.is_restricted))
                late += bool(
                    item.is_restricted and record_row(node.state(), item.id) and item.supersedes
                )
    return sorted(found), late


def must_be_safe(entries, *, has_secret=True):
    kinds, texts = {e[0] for e in entries}, {text: is_closed for _, text, is_closed in entries}
    if "Patient" in kinds and has_secret:
        assert texts.get("HIV ward") is True
    assert texts.get("Miscarriage", True)
    if any(is_closed for text, is_closed in texts.items() if text != "HIV ward"):
        assert texts.get("Pregnancy", True)


def must_have_findings(entries):
    has_medicine = any(kind.startswith("Medication") for kind, _, _ in entries)
    assert sum("Allergic to" in text for _, text, _ in entries) == has_medicine


async def kills(started, send):
    """Yield each home that was killed within ``send``, and at last one that was not."""
    for writes in count(1):
        async with started(writes) as node:
            with killed_after(node, writes) as lost:
                await send(node)
        yield writes, bool(lost)
        if not lost:
            return


async def known_woman(started):
    async with started("first") as node:
        patient, _ = await node.patients.register(json.dumps(PERSON).encode())
        await node.patients.add(AllergyIntolerance(patient=patient, substance="Penicillin"))
        who = f"Patient/{patient.hex()}"
        await node.patients.add(json.dumps(about(PREGNANT, who)).encode(), patient=patient)
    return patient, who


@pytest.mark.parametrize("is_known", [False, True])
async def test_a_killed_import_leaves_nothing_unsafe_and_can_be_repeated(is_known, started):
    letter, charts = bundle(LETTER), []
    if is_known:
        await known_woman(started)
        letter = bundle([ORDER, LOSS, SUPPLY], PERSON)
    async for home, was_killed in kills(started, lambda node: imported(node, letter)):
        async with started(home) as node:  # as it was left
            entries, late = await chart(node)
        must_be_safe(entries, has_secret=not is_known)
        assert late == is_known  # what came in the file was never open
        async with started(home, with_tasks=True) as node:
            await caught_up(node)
            must_have_findings((await chart(node))[0])
            assert (await imported(node, letter)).skipped == (not was_killed)
            charts.append(await chart(node))
    assert len(charts) > 3
    assert all(each == charts[-1] for each in charts)
    assert ("Condition", "Pregnancy", True) in charts[-1][0]
    assert is_known or ("Condition", "Cough", False) in charts[-1][0]


async def test_a_repeated_import_does_not_wait_for_the_background(started):
    async with started("first") as node:
        with (
            mock.patch.object(type(node.medicines), "review_arrived", side_effect=TimeoutError),
            pytest.raises(TimeoutError),
        ):
            await imported(node, bundle(LETTER))
        assert (await imported(node, bundle(LETTER))).warned == 1
        assert not any(FOLLOW_UPS.rows(node.desk.disk))


async def test_a_pregnancy_that_comes_after_its_end_is_never_open(started):
    """An export has a file for each type. A later pregnancy stays open."""
    async with started("first") as node:
        await imported(node, bundle([LOSS], PERSON))
        await imported(node, bundle([PREGNANT, condition("Pregnant", 0)], PERSON))
        entries, late = await chart(node)
    assert {("Condition", "Pregnancy", True), ("Condition", "Pregnant", False)} < {*entries}
    assert not late


def one(resource):
    return lambda node, _, who: posted(node, f"/{resource['resourceType']}", about(resource, who))


def together(node, _, who):
    return posted(node, "", transaction({"resource": about(e, who)} for e in (ORDER, LOSS)))


def added(document):
    return lambda node, patient, who: node.patients.add(
        json.dumps(about(document, who)).encode(), patient=patient
    )


WRITES = {
    "medicine": one(ORDER),
    "end": one(LOSS),
    "transaction": together,
    "add": added(LOSS),
    "loss": lambda node, patient, _: node.episodes.loss(patient, date.today(), "miscarriage"),
    "visit": lambda node, patient, _: node.visits.record(patient, diagnoses=["Miscarriage"]),
}


@pytest.mark.parametrize("write", WRITES)
async def test_what_a_killed_request_left_undone_is_done_at_the_next_start(write, started):
    patient, who = await known_woman(started)
    killed = 0
    async for home, was_killed in kills(started, lambda node: WRITES[write](node, patient, who)):
        killed += was_killed
        async with started(home, with_tasks=True) as node:
            await caught_up(node)
            entries, _ = await chart(node)
        must_be_safe(entries, has_secret=False)
        must_have_findings(entries)
    assert killed


async def test_an_alarm_follows_a_reading_whose_deletion_was_killed(started):
    async with started("first") as node:
        patient, _ = await node.patients.register(json.dumps(PERSON).encode())
        await node.visits.record(patient, sugar="2.1")
        [sugar] = [e.id for e in await node.timelines.of(patient) if e.kind == "Observation"]
        assert (await node.visits.before(patient)).danger
        with suppress(DiskFull), following_up(node.desk, {patient: [sugar]}):
            await node.submit_drafts([retraction(node, sugar, patient, reason="mistyped")])
            raise DiskFull("it stands for a kill")
        await node.desk.flush()
        assert (await node.visits.before(patient)).danger
    async with started("first", with_tasks=True) as node:
        await caught_up(node)
        assert not (await node.visits.before(patient)).danger


async def test_a_killed_correction_restricts_the_earlier_entries_of_its_visit(started):
    zinc = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, times=1, days=5)
    visit = ClinicVisit(complaints=("Night sweats",), orders=(zinc,))
    async with started("first") as node:
        patient, _ = await node.patients.register(json.dumps(PERSON).encode())
        await node.visits.arrive(patient, reasons=["Night sweats"])
        record = (await node.visits.save(patient, visit)).receipt.id

    def correct(node):
        return node.visits.amend(record, replace(visit, diagnoses=(VisitDiagnosis("HIV"),)))

    stored = 0
    async for home, _ in kills(started, correct):
        async with started(home, with_tasks=True) as node:
            await caught_up(node)
            items = [e for e in await node.timelines.of(patient) if not e.superseded]
        if any(each.kind == "Condition" for each in items):
            stored += 1
            for marker in (b"Night sweats", b"Zinc"):
                assert {e.is_restricted for e in items if marker in e.resource} == {True}
    assert stored > 1


RAW = json.dumps(PERSON | SECRET).encode()
REGISTRATIONS = {
    "call": lambda node: node.patients.register(RAW),
    "card": lambda node: node.cards.enrol(RAW),
    "transaction": lambda node: posted(node, "", transaction(bundle([PREGNANT, LOSS])["entry"])),
}


@pytest.mark.parametrize("way", REGISTRATIONS)
async def test_a_patient_and_her_secret_details_are_one_write(way, started):
    async with started("first") as node:
        with killed_after(node, 1):
            await REGISTRATIONS[way](node)
    async with started("first") as node:
        entries, late = await chart(node)
    assert entries
    assert not late
    must_be_safe(entries)
