"""Another system's medicine is stored with its finding, whether a file or a request brings it."""

import json
from datetime import date, timedelta
from unittest import mock

import pytest
from situations import by_call, by_command, new_clinic
from ways_in import http_way

from p2pmed.app.admin import formatters
from p2pmed.functions.answers import plain
from p2pmed.medical import AllergyIntolerance, ClinicVisit
from p2pmed.medical.exchange.fhir_files.import_writer import Writer
from p2pmed.medical.fhir.display.full_text import other_texts
from p2pmed.medical.fhir.display.record import details, resource_description

AMOXICILLIN, IBUPROFEN = "Amoxicillin 250 mg capsule", "Ibuprofen 400 mg tablet"
METFORMIN = "Metformin 500 mg tablet"
WHO = "urn:uuid:0c3151bd-1cbf-4d64-b04d-cd9187a4c6e0"
NUMBER = {"system": "urn:hospital", "value": "77"}
DOSAGE = {
    "doseAndRate": [{"doseQuantity": {"value": 1, "unit": "tablet"}}],
    "timing": {"repeat": {"frequency": 2, "period": 1, "periodUnit": "d"}},
}


def ago(days):
    return str(date.today() - timedelta(days))


def medicine(kind, name, **members):
    named = {"medicationCodeableConcept": {"text": name}, "dosageInstruction": [DOSAGE]}
    return {"resourceType": kind, **named, **members}


def order(name, days_ago=0, **more):
    said = {"status": "active", "intent": "order", "authoredOn": ago(days_ago)}
    return medicine("MedicationRequest", name, **said | more)


def supply(name, days_ago=0, days=5, **more):
    said = {"status": "completed", "whenHandedOver": ago(days_ago)}
    lasts = {"value": days, "unit": "d", "system": "http://unitsofmeasure.org", "code": "d"}
    return medicine("MedicationDispense", name, **said, daysSupply=lasts, **more)


def statement(name, status="active", **more):
    named = {"medicationCodeableConcept": {"text": name}, "dosage": [DOSAGE]}
    return {"resourceType": "MedicationStatement", "status": status, **named, **more}


def entries(resources, subject):
    about = {"subject": {"reference": subject}}
    return [
        {"resource": each | about, "request": {"method": "POST", "url": each["resourceType"]}}
        for each in resources
    ]


def importing(way):
    async def by_file(clinic, patient, resources):
        person = {"resourceType": "Patient", "name": [{"family": "Wang"}], "identifier": [NUMBER]}
        person |= {"birthDate": "1975-03-04"}
        every = [{"fullUrl": WHO, "resource": person}, *entries(resources, WHO)]
        every = [{k: v for k, v in each.items() if k != "request"} for each in every]
        file = clinic.home.parent / "discharge.json"
        file.write_text(
            json.dumps({"resourceType": "Bundle", "type": "collection", "entry": every})
        )
        for _ in range(2):  # sent again, it adds no second warning
            if way is by_call:
                assert (await clinic.node.imports.fhir(file, patient=patient)).complete
            else:
                values = {"paths": [str(file)], "patient": patient.hex()}
                assert await way(clinic, "import.fhir", values) is None

    return by_file


async def by_transaction(clinic, patient, resources):
    bundle = {"resourceType": "Bundle", "type": "transaction"}
    bundle["entry"] = entries(resources, f"Patient/{patient.hex()}")
    async with http_way(clinic.node) as (_, client), client.post("/fhir", json=bundle) as answer:
        assert answer.ok, await answer.text()


WAYS = {"call": importing(by_call), "command": importing(by_command), "FHIR": by_transaction}
SITUATIONS = {
    "given against an allergy": ([supply(AMOXICILLIN)], ["was given. Allergic to"]),
    "ordered beside warfarin": ([order(IBUPROFEN)], ["was prescribed. "]),
    "an order and its supply": ([order(AMOXICILLIN), supply(AMOXICILLIN)], ["was given. "]),
    "last week's, and still taken": ([supply(IBUPROFEN, 7, days=30)], ["warfarin"]),
    "ordinary medicines and history": (
        [
            *(order(METFORMIN), supply(METFORMIN, days=30)),
            *(supply(AMOXICILLIN, 400), supply(IBUPROFEN, 20), order(AMOXICILLIN, 900)),
            *(order(IBUPROFEN, status="stopped"), order(IBUPROFEN, intent="proposal")),
            order(AMOXICILLIN, doNotPerform=True),
        ],
        [],
    ),
    "ordered against an allergy": ([order(AMOXICILLIN)], ["was prescribed. Allergic to"]),
    "an early refill": ([supply(METFORMIN, 25, days=30), supply(METFORMIN, 5, days=30)], []),
    "taken against an allergy": ([statement(AMOXICILLIN)], ["is taken. Allergic to"]),
    "taken for years, as she says today": (
        [statement(IBUPROFEN, effectivePeriod={"start": ago(900)}, dateAsserted=ago(0))],
        ["warfarin"],
    ),
    "taken for years, and not ended": (
        [statement(AMOXICILLIN, effectivePeriod={"start": ago(900)})],
        ["is taken. Allergic to"],
    ),
    "said long ago to be taken": ([statement(IBUPROFEN, dateAsserted=ago(400))], []),
    "ordered and taken": ([statement(IBUPROFEN), order(IBUPROFEN)], ["was prescribed. "]),
    "given and taken": ([statement(AMOXICILLIN), supply(AMOXICILLIN)], ["was given. "]),
    "ordinary statements and history": (
        [
            *(statement(METFORMIN), order(METFORMIN), supply(METFORMIN, days=30)),
            statement("Warfarin 5 mg", dosage=[{"text": "as the clinic says"}]),
            *(statement(AMOXICILLIN, e) for e in ("stopped", "completed", "not-taken")),
            *(statement(AMOXICILLIN, e) for e in ("entered-in-error", "intended", "on-hold")),
            statement(AMOXICILLIN, dateAsserted=ago(400)),
            statement(AMOXICILLIN, effectiveDateTime=ago(400)),
            statement(AMOXICILLIN, effectivePeriod={"start": ago(9), "end": ago(4)}),
        ],
        [],
    ),
}


async def a_patient(node):
    patient, _ = await node.patients.register(
        family="Wang", birth_date="1975-03-04", gender="male", identifiers=("urn:hospital|77",)
    )
    await node.submit(AllergyIntolerance(patient=patient, substance="Penicillin"))
    await node.visits.save(patient, ClinicVisit(takes=("Warfarin 5 mg",)))
    return patient


async def warnings_of(node, patient):
    return [each for each in await node.timelines.of(patient) if each.kind == "DetectedIssue"]


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("situation", SITUATIONS)
async def test_every_way(situation, way, tmp_path):
    resources, expected = SITUATIONS[situation]
    async with new_clinic(tmp_path) as clinic:
        node, patient = clinic.node, await a_patient(clinic.node)
        await WAYS[way](clinic, patient, resources)
        kinds = [each.kind for each in await node.timelines.of(patient)]
        sent = [each for each in resources if each["resourceType"] != "MedicationStatement"]
        assert sum(kinds.count(f"Medication{e}") for e in ("Request", "Dispense")) == len(sent)
        told = [json.loads(each.resource)["detail"] for each in await warnings_of(node, patient)]
        assert len(told) == len(expected), told
        assert all(words in text for words, text in zip(expected, told, strict=True)), told
        listed = {each.record for each in (await node.visits.today()).results}
        assert {each.id for each in await warnings_of(node, patient)} <= listed


@pytest.mark.parametrize("way", ["call", "FHIR"])
async def test_the_warning_is_as_restricted_as_its_medicine(way, tmp_path):
    label = {"system": "http://terminology.hl7.org/CodeSystem/v3-ActCode", "code": "HIV"}
    async with new_clinic(tmp_path) as clinic:
        patient = await a_patient(clinic.node)
        await WAYS[way](clinic, patient, [supply(AMOXICILLIN, meta={"security": [label]})])
        assert [each.is_restricted for each in await warnings_of(clinic.node, patient)] == [True]


async def test_a_finding_that_came_answered_is_not_raised_again(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        node, patient = clinic.node, await a_patient(clinic.node)
        found = " ".join((await node.medicines.check(patient, AMOXICILLIN, "1", times=2)).against)
        answered = supply(AMOXICILLIN, note=[{"text": f"{found} Reason: only a rash"}])
        await WAYS["call"](clinic, patient, [answered])
        assert not await warnings_of(node, patient)


async def test_what_she_took_before_her_death_is_history(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        patient = await a_patient(clinic.node)
        await by_call(clinic, "patient.correct", {"patient": patient.hex(), "died": ago(2)})
        await WAYS["call"](clinic, patient, [order(METFORMIN, 9), supply(METFORMIN, 9, days=30)])
        assert not await warnings_of(clinic.node, patient)


async def test_history_opens_no_chart(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        patient = await a_patient(clinic.node)
        with mock.patch.object(type(clinic.node.charts), "_open", side_effect=AssertionError):
            await WAYS["call"](clinic, patient, [supply(AMOXICILLIN, 400), order(IBUPROFEN, 90)])


class CutShortError(Exception):
    """Stands for a power cut."""


@pytest.mark.parametrize("step", ["_review_medicines", "_finish"])
async def test_an_import_that_was_cut_short_has_each_finding_once(step, tmp_path):
    sent = [order("Amoxicillin 250 mg"), supply(AMOXICILLIN), statement(IBUPROFEN)]
    async with new_clinic(tmp_path) as clinic:
        patient = await a_patient(clinic.node)
        with (
            mock.patch.object(Writer, step, side_effect=CutShortError),
            pytest.raises(CutShortError),
        ):
            await WAYS["call"](clinic, patient, sent)
        await WAYS["call"](clinic, patient, sent)
        told = [json.loads(e.resource)["detail"] for e in await warnings_of(clinic.node, patient)]
        assert len(told) == 2, told


@pytest.mark.parametrize("kinds", [(order, statement), (statement, order)])
async def test_an_order_and_its_statement_that_come_apart_have_one_finding(kinds, tmp_path):
    async with new_clinic(tmp_path) as clinic:
        patient = await a_patient(clinic.node)
        for kind, name in zip(kinds, (IBUPROFEN, "Ibuprofen 400 mg"), strict=True):
            await by_transaction(clinic, patient, [kind(name)])
        told = [json.loads(e.resource)["detail"] for e in await warnings_of(clinic.node, patient)]
        assert len(told) == 1, told


@pytest.mark.parametrize(
    ("kind", "heading"),
    [
        (supply, "Given against a warning"),
        (order, "Warning about a medicine"),
        (statement, "Warning about a medicine"),
    ],
)
async def test_only_what_was_given_is_headed_as_given(kind, heading, tmp_path):
    async with new_clinic(tmp_path) as clinic:
        node, patient = clinic.node, await a_patient(clinic.node)
        await WAYS["call"](clinic, patient, [kind(AMOXICILLIN)])
        assert [each.text for each in (await node.visits.today()).results] == [heading]
        [stored] = [json.loads(each.resource) for each in await warnings_of(node, patient)]
        assert stored["code"] == {"text": "Given against a warning"}
        assert resource_description(stored).what == heading
        assert heading in dict(details(stored)).values()
        assert not [*other_texts(stored, details(stored))]
        [item] = (await node.inbox.of(patient)).items
        assert heading in item.text
        assert "Allergic to" in item.text
        assert {"status", "identified date time", "what"}.isdisjoint(dict(item.details))


async def imported(clinic, patient, *resources):
    """Import resources under ids that stay the same from file to file."""
    person = {"resourceType": "Patient", "id": "w", "identifier": [NUMBER]}
    person |= {"name": [{"family": "Wang"}], "birthDate": "1975-03-04"}
    every = [person, *(each | {"subject": {"reference": "Patient/w"}} for each in resources)]
    listed = [
        {"fullUrl": f"https://hospital.example/{e['resourceType']}/{e['id']}", "resource": e}
        for e in every
    ]
    file = clinic.home.parent / "letter.json"
    file.write_text(json.dumps({"resourceType": "Bundle", "type": "collection", "entry": listed}))
    return await clinic.node.imports.fhir(file, patient=patient)


async def test_an_import_counts_the_medicines_with_a_warning(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        patient = await a_patient(clinic.node)
        sent = [order(AMOXICILLIN, id="a"), order(IBUPROFEN, id="b"), order(METFORMIN, id="c")]
        answer = await imported(clinic, patient, *sent)
        assert answer.warned == 2
        assert any("with a warning: 2" in each for each in formatters.imported(plain(answer)))
        assert (await imported(clinic, patient, *sent)).warned == 0


async def test_a_warning_says_that_its_medicine_has_ended(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        node, patient = clinic.node, await a_patient(clinic.node)
        await imported(clinic, patient, order(AMOXICILLIN, id="a"))
        [before] = (await node.inbox.of(patient)).items
        assert [e.text for e in (await node.visits.today()).results] == ["Warning about a medicine"]
        await imported(clinic, patient, order(AMOXICILLIN, id="a", status="stopped"))
        [after] = (await node.inbox.of(patient)).items
        assert "has ended" not in before.text
        assert after.text.startswith("This medicine has ended since. ")
        assert "Allergic to" in after.text
        [line] = (await node.visits.today()).results
        assert line.text == "This medicine has ended since. Warning about a medicine"


BASED = {"id": "s", "basedOn": [{"reference": "MedicationRequest/o"}]}


async def chart_of(node, patient):
    return await node.charts._build(await node.charts._open(patient))


async def metformins(node, patient):
    items = (await chart_of(node, patient)).medicines.items
    return sorted(each.resource["id"] for each in items if "Metformin" in each.name)


@pytest.mark.parametrize(
    ("ordered", "said", "listed"),
    [
        ({}, BASED, ["o"]),
        ({}, BASED | {"dosage": []}, ["o"]),
        ({}, {"id": "s"}, ["o", "s"]),
        ({}, BASED | {"basedOn": [{"reference": "CarePlan/o"}]}, ["o", "s"]),
        ({}, BASED | {"dosage": [{"text": "half a tablet"}]}, ["o", "s"]),
        ({}, BASED | {"medicationCodeableConcept": {"text": "Metformin 1 g tablet"}}, ["o", "s"]),
        ({}, BASED | {"status": "on-hold"}, None),
        ({}, BASED | {"status": "not-taken"}, None),
        ({}, BASED | {"status": "stopped"}, None),
        ({"status": "cancelled"}, BASED, ["s"]),
    ],
)
async def test_a_statement_that_repeats_its_order_is_that_treatment(
    ordered, said, listed, tmp_path
):
    async with new_clinic(tmp_path) as clinic:
        node, patient = clinic.node, await a_patient(clinic.node)
        stated = statement(METFORMIN, effectiveDateTime=ago(0)) | said
        stated = {name: value for name, value in stated.items() if value}
        await imported(clinic, patient, order(METFORMIN, id="o", **ordered), stated)
        assert not (await chart_of(node, patient)).medicines.restated or listed == ["o"]
        assert listed in (None, await metformins(node, patient))
        if listed == ["o"]:
            assert not await warnings_of(node, patient)
            timeline = await node.hooks.with_statuses(patient, await node.timelines.of(patient))
            assert {e.standing.state for e in timeline if "Medication" in e.kind} == {"current"}


async def test_a_stop_ends_an_order_with_the_statement_that_repeats_it(tmp_path):
    async with new_clinic(tmp_path) as clinic:
        node, patient = clinic.node, await a_patient(clinic.node)
        stated = statement(METFORMIN, effectiveDateTime=ago(0), **BASED)
        await imported(clinic, patient, order(METFORMIN, id="o"), stated)
        await node.visits.save(patient, ClinicVisit(stopped=(METFORMIN,)))
        assert not await metformins(node, patient)
