"""A program's requests: for several people, under a key, and with unknown ids."""

import asyncio
import enum
import inspect
import json
import re
from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest
from valid_arguments import UNKNOWN, UNKNOWN_PATIENT, valid_arguments

import p2pmed
from p2pmed import Conflict, Denied, Locked, NotFound, P2pmedError
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import AllergyIntolerance, ClinicVisit
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.node.functions import all_functions
from p2pmed.node.node import INTERNAL
from p2pmed.testing import local_network, run

ROOT = Path(__file__).parents[2]
WORDS = "six other words open this"
COUGH = ClinicVisit(complaints=("Cough",))


def with_a_patient(test):
    async def play():
        async with local_network("clinic") as network:
            await network.found_mesh()
            [node] = network.nodes
            patient, _ = await node.patients.register(family="Wang", birth_date="1975-03-04")
            await test(node, patient)

    def wrapper():
        run(play())

    return wrapper


@with_a_patient
async def test_roles_and_authorship_follow_the_person_of_each_request(node, patient):
    people = {}
    for name, role in (("Li", "nurse"), ("Wu", "prescriber"), ("Zhao", "reception")):
        await node.service("staff").add(name, words=WORDS, roles=[role])
        people[name] = await node.sessions.sign_in(WORDS, name)

    async def save(name):
        async with node.request(by=people[name]):
            await asyncio.sleep(0)
            return (await node.visits.save(patient, COUGH)).receipt.id

    saved = await asyncio.gather(save("Li"), save("Wu"))
    items = {each.id: each for each in await node.patients.timeline(patient)}
    assert [node.sessions._device_staff.names()[items[each].actor] for each in saved] == [
        "Li",
        "Wu",
    ]

    async def reads():
        return {each.entry: each.actor for each in await node.audit.all_of(patient)}

    async def show(name):
        async with node.request(by=people[name]):
            await asyncio.sleep(0)
            await node.charts.show(patient)

    await node.service("staff").add("Ma", words=WORDS, roles=["nurse"])
    await node.service("staff").add("Su", words=WORDS, roles=["nurse"])
    people |= {name: await node.sessions.sign_in(WORDS, name) for name in ("Ma", "Su")}
    before = await reads()
    await asyncio.gather(show("Ma"), show("Su"))
    readers = (actor for entry, actor in (await reads()).items() if entry not in before)
    assert {node.sessions._device_staff.names()[each] for each in readers} == {"Ma", "Su"}
    async with node.request(by=people["Zhao"]), node.request():
        allergy = AllergyIntolerance(patient=patient, substance="Egg")
        for call in (
            node.charts.show(patient),
            node.visits.save(patient, COUGH),
            node.submit(allergy),
        ):
            with pytest.raises(Denied, match="roles"):
                await call
        assert {e.kind for e in await node.patients.timeline(patient) if e.resource} == {"Patient"}
    node.sessions.sign_out(people["Li"])
    with pytest.raises(Locked):
        await save("Li")
    assert await save("Wu")


@with_a_patient
async def test_a_key_is_forgotten_after_a_week(node, patient):
    async def intake(days):
        clock = node.desk.clock
        with patch.object(clock, "wall_ms", return_value=start + days * 86_400_000):
            async with node.request(once_key="form-1"):
                return await node.submit(AllergyIntolerance(patient=patient, substance="Egg"))

    start = node.desk.clock.wall_ms()
    first = await intake(0)
    with pytest.raises(Conflict):
        await intake(6)
    assert (await intake(8)).id != first.id


@with_a_patient
async def test_half_a_request_is_told_from_a_finished_one(node, patient):
    async def intake(key, fault=None, substances=("Egg", "Nuts")):
        async with node.request(once_key=key):
            for each in substances:
                allergy = AllergyIntolerance(patient=patient, substance=each)
                ids.append((await node.submit(allergy)).id)
            if fault:
                raise fault

    for key, fault in (
        ("a", p2pmed.Invalid("wrong")),
        ("b", asyncio.CancelledError()),
        ("c", None),
    ):
        ids = []
        try:
            await intake(key, fault)
        except P2pmedError as error:
            first = error.written
        except asyncio.CancelledError:
            first = None
        with pytest.raises(Conflict) as again:
            await intake(key)
        expected = ("unfinished", tuple(ids)) if fault else ("repeated", (ids[-1],))
        assert (again.value.code, again.value.written) == expected
        assert key != "a" or first == tuple(ids)
    with pytest.raises(ValueError, match="early"):
        await intake("d", ValueError("early"), ())
    await intake("d")


PATIENTS = {"patient", "patients", "members", "child", "ward"}
ROLES = {"audit.of_device": "county", "payments.seal": "insurer"}
"""A clinic is refused these, whatever the id."""
NO_IDS = {("emergency.make_key", "holders"), ("cases.open_about", "reviewers")}
"""These bytes are public keys to encrypt to. Nothing is looked up by them."""


def _arguments(operation, unknown, patient):
    def value(each):
        if each.type is bytes and each.argument in PATIENTS:
            return UNKNOWN_PATIENT if each is unknown else patient
        if each.says.choices:
            return next(iter(each.says.choices.values()))
        if isinstance(each.type, type) and issubclass(each.type, enum.Enum):
            return next(iter(each.type))
        return {bytes: UNKNOWN, str: "other", int: 1, bool: True}.get(each.type)

    given = (each for each in operation.parameters if each.needed or each is unknown)
    return {each.argument: (value(each),) if each.many else value(each) for each in given}


@with_a_patient
async def test_every_operation_answers_or_raises_not_found_for_an_unknown_id(node, patient):
    others, count = {}, 0
    async with local_network(*ROLES.values()) as network:
        offices = dict(zip(ROLES, network.nodes, strict=True))
        valid = await valid_arguments(node, network.folder)
        for function, operation in ((f, each) for f in all_functions() for each in f.acts()):
            name = f"{function.attribute}.{operation.method}"
            method = getattr(offices.get(name, node).service(function.attribute), operation.method)
            ids = (e for e in operation.parameters if e.type is bytes and not e.says.form)
            for unknown in (each for each in ids if (name, each.argument) not in NO_IDS):
                made = _arguments(operation, unknown, patient)
                others_given = valid.get((name, unknown.argument), valid.get(name, {}))
                given = made | others_given | {unknown.argument: made[unknown.argument]}
                try:
                    if inspect.isawaitable(answer := method(**given)):
                        await answer
                except NotFound as error:
                    count += error.category == "not-found"
                except Exception as error:
                    others[name, unknown.argument] = repr(error)
    assert others == {}
    assert count > 250
    with pytest.raises(NotFound) as raised:
        await node.cards.report_lost(patient, b"\xab" * 32, reason="lost")
    assert "`node.cards." in raised.value.hint
    assert all(hasattr(node, each) and each not in dir(node) for each in INTERNAL)


@with_a_patient
async def test_an_error_names_the_field_as_the_program_gave_it(node, patient):
    for field, call in (
        ("next_visit", node.visits.save(patient, ClinicVisit(note="x", next_visit="2020-01-02"))),
        ("gender", node.patients.register(family="Li", gender="m?")),
    ):
        with pytest.raises(P2pmedError) as raised:
            await call
        assert raised.value.field == field


def names_in(text):
    imported = re.findall(r"from p2pmed[.a-z]* import (.*)", text)
    calls = re.findall(r"\b(?:node|clinic)\.((?!east|west|settle|py)[a-z]+(?:\.[a-z_]+)?)\(", text)
    own = re.findall(r"\bp2pmed\.(?!medical|testing)(\w+)", text)
    return {*calls, *own, *(name for each in imported for name in each.split(", "))}


def test_the_front_door_has_forty_names_and_is_enough():
    page = (ROOT / "docs/library/start.md").read_text()
    taught = names_in(page) | set(re.findall(r"`([A-Z]\w+|from_json)[`(]", page)) | {"settle"}
    taught |= set(re.findall(r"(?<=`@)record_type|(?<==)Category", page))
    assert len(taught) <= 40, sorted(taught)
    for path in ("README.md", "examples/web/clinic.py"):
        assert names_in((ROOT / path).read_text()) <= taught


async def signed_in(node, name, role):
    await node.service("staff").add(name, words=WORDS, roles=[role])
    return await node.sessions.sign_in(WORDS, name)


async def outcome(node, who, call, once_key=""):
    try:
        async with node.request(by=who, once_key=once_key):
            await call()
    except P2pmedError as error:
        return error.code
    return "done"


@with_a_patient
async def test_another_persons_key_is_never_called_repeated(node, patient):
    li, ma = await signed_in(node, "Li", "nurse"), await signed_in(node, "Ma", "nurse")
    save = partial(node.visits.save, patient, COUGH)
    assert await outcome(node, li, save, "form-17") == "done"
    assert await outcome(node, ma, save, "form-17") == "key-reused"
    assert await outcome(node, ..., save, "form-17") == "key-reused"
    assert (
        await outcome(node, await node.sessions.sign_in(WORDS, "Li"), save, "form-17") == "repeated"
    )


@with_a_patient
async def test_methods_for_programs_refuse_what_their_operations_refuse(node, patient):
    desk, nurse = await signed_in(node, "Li", "reception"), await signed_in(node, "Ma", "nurse")
    doctor, admin = (
        await signed_in(node, "Wu", "prescriber"),
        await signed_in(node, "Su", "administrator"),
    )
    reader = PersonKeys.generate(node.desk.entropy).box_public
    for grant in (node.consent.grant, node.consent.share):
        restricted = partial(grant, patient, reader, categories=["hiv_sti"])
        assert await outcome(node, desk, restricted) == "staff-role"
        assert await outcome(node, desk, partial(grant, patient, reader)) == "done"
        assert await outcome(node, nurse, restricted) == "done"

    order = {
        "resourceType": "MedicationRequest",
        "status": "active",
        "intent": "order",
        "subject": {"reference": f"Patient/{patient.hex()}"},
        "medicationCodeableConcept": {"text": "Zinc 20 mg"},
    }
    async with node.request(by=doctor):
        ordered = await node.patients.add(json.dumps(order).encode(), patient=patient)
    for retract in (node.patients.retract, partial(node.patients.take_back, patient)):
        withdrawing = partial(retract, ordered.id, reason="typing-error")
        assert await outcome(node, nurse, withdrawing) == "staff-role"

    strangers = [PersonKeys.generate(node.desk.entropy) for _ in range(2)]
    erase = partial(node.erasure.shred, patient, reason=ShredReason.UNLAWFUL, staff=strangers)
    assert await outcome(node, nurse, erase) == "staff-role"
    assert await outcome(node, admin, erase) == "not-enrolled"
    assert await outcome(node, ..., erase) == "done"
