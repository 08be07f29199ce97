"""Every list audits the patients whom it shows, and nobody else; a new list is covered unasked."""

from __future__ import annotations

import json
from datetime import timedelta
from typing import Any

import pytest
from homes import PASSPHRASE
from markers import acts, example_of
from terminal import work_as

from p2pmed import Receipt
from p2pmed.app.staff.staff_roles import StaffRole
from p2pmed.errors import Denied, P2pmedError
from p2pmed.functions.arguments import Arguments
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.monitoring.resources import Measure
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.node.operations import carry_out
from tests.medical.record.test_markers import signed_in

NAMES = ("Alarmed", "Booked", "Bystander", "Infant", "Late", "Planned", "Prescribed", "Waiting")
MORE = {
    "vaccines.due": {"Infant": "immunization"},
    "messages.due": {"Planned": "general", "Late": "general", "Infant": "immunization"},
    "monitoring.alarms": {"Alarmed": "laboratory", "Late": "general"},
    "appointment.list": {"Booked": "general"},
    "prescription.list": {"Prescribed": "medication"},
    "visits.today": {"Waiting": "general"},
}
"""What some lists show besides names."""


@pytest.fixture
async def clinic(opened_at: Any, meet: Any, ask: Any, monkeypatch: Any) -> tuple[Any, Any]:
    """Each patient is on some lists; all have a secret, and a harmless reading from home."""
    node, county = await opened_at("clinic"), await opened_at("county", "county", "shan")
    await ask(county, "vaccines.schedule", confirmed_by="Shan health office")
    await meet(node, county)
    people, day, now = {}, node.desk.days.this_day(), node.desk.now_ms()
    for name in NAMES:
        born = clinic_today(node) - timedelta(days=300 if name == "Infant" else 15_000)
        who = Demographics(
            patient=node.patients.new_pseudonym(),
            names=(PatientName(family=f"Zq{name}"),),
            birth_date=born.isoformat(),
            gender="female",
        )
        people[name] = (await node.patients.register(who))[0]
        await node.visits.record(people[name], tests=("HIV test: negative",))
    await node.vaccines.elsewhere(people["Infant"], "penta", day - 250)
    await node.monitoring.record(people["Alarmed"], sugar="2.1")
    await node.monitoring.plan(people["Bystander"], Measure.PRESSURE, 30)
    with monkeypatch.context() as earlier:
        earlier.setattr(node.desk, "now_ms", lambda: now - 9 * 86_400_000)
        await node.monitoring.plan(people["Late"], Measure.PRESSURE, 2)
    await node.visits.plan(people["Planned"], day + 1)
    await node.visits.arrive(people["Waiting"])
    await node.prescriptions.issue(people["Prescribed"], "Zinc", "1", days=3, because="Needed")
    await node.appointments.offer(node.key, "HIV clinic", day + 7, at=(540,), weeks=1)
    await node.appointments.book(people["Booked"], node.appointments.free().times[0].slot)
    return node, people


def seen(node: Any, people: Any, person: bytes, since: Any = ()) -> dict[str, set[str]]:
    """By patient, the categories that the audit says a person has read."""
    found = {
        name: {
            category.value
            for each in node.audit.of(patient)
            if each.actor == person and each.entry not in since
            for category, _ in each.records
        }
        for name, patient in people.items()
    }
    return {name: categories for name, categories in found.items() if categories}


@pytest.mark.promise("privacy.md", "Each access is logged")
async def test_each_list_audits_whom_it_shows(clinic: Any) -> None:
    """Each is asked by another program of one nurse, who is audited again for it."""
    (node, people), wrong, found = clinic, {}, {}
    nurse = await node.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(StaffRole.NURSE,))
    for function, act in acts(writing=False):
        if any(each.needed for each in act.parameters):
            continue
        before = {each.id for each in node.desk.logs.entries(node.desk.own_log, 0, 2**20)}
        with node.tokens.using(node.tokens.create("list", staff="Ma Aye", may=("*",)).token):
            try:
                told = json.dumps(await carry_out(function, act, node, Arguments({}), print))
            except P2pmedError:
                told = ""
        node.tokens.revoke("list")
        found[act.operation] = audited = seen(node, people, nurse.person, before)
        if (shown := {name for name in NAMES if f"Zq{name}" in told}) != audited.keys():
            wrong[act.operation] = shown ^ audited.keys()
    assert wrong == {}
    for operation, more in MORE.items():
        assert found[operation] == {name: {"demographics", each} for name, each in more.items()}


@pytest.mark.promise("privacy.md", "Each access is logged")
async def test_synchronous_methods_are_audited(clinic: Any) -> None:
    """Also after the name on a prescription was corrected."""
    node, people = clinic
    nurse = await node.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(StaffRole.NURSE,))
    number = (await node.prescriptions.listed()).prescriptions[0].number
    new = Demographics(patient=people["Prescribed"], names=(PatientName(family="Other"),))
    await node.patients._correct(new.patient, new)
    calls = (
        ("Booked", node.appointments.booked),
        ("Booked", lambda: node.appointments.day(node.desk.days.this_day() + 7)),
        ("Prescribed", lambda: node.prescriptions.show(number)),
        ("Prescribed", lambda: node.prescriptions.sheet(number)),
        ("Prescribed", node.prescriptions.unfinished),
        ("Prescribed", lambda: node.prescriptions.unfinished(patient=people["Prescribed"])),
    )
    for at, (name, call) in enumerate(calls):
        before = {each.id for each in node.desk.logs.entries(node.desk.own_log, 0, 2**20)}
        with node.tokens.using(node.tokens.create(f"p{at}", staff="Ma Aye", may=("*",)).token):
            call()
        await node.reader.settled()
        assert seen(node, people, nurse.person, before).keys() == {name}, at


async def test_the_list_of_debts_audits_each_line_that_it_names(clinic: Any) -> None:
    """A medicine for HIV is on the bill without its name."""
    node, people = clinic
    await node.visits.record(people["Late"], gives=("Zinc, 10 tablets",), tests=("Hb: 12 g/dL",))
    await node.visits.record(people["Late"], diagnoses=("HIV disease",), gives=("Iron, 9 tablets",))
    nurse = await node.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(StaffRole.NURSE,))
    async with node.request(by=await node.sessions.sign_in(PASSPHRASE, "Ma Aye")):
        bills = (await node.cashier.unpaid()).bills
    lines = {(e.kind, bool(e.name)) for b in bills if b.patient == people["Late"] for e in b.lines}
    assert lines == {("fee", True), ("medicine", True), ("test", True), ("medicine", False)}
    audited = seen(node, people, nurse.person)["Late"]
    assert audited == {"demographics", "general", "laboratory", "medication"}


async def test_reception_is_not_audited_for_what_it_is_not_shown(clinic: Any) -> None:
    """Its pages, a check-in and a plan open the record, and show no result."""
    (node, people), day = clinic, clinic[0].desk.days.this_day()
    roles = (StaffRole.RECEPTION,)
    clerk = await node.service("staff").add("Ko Min", words=PASSPHRASE, roles=roles)
    async with signed_in(node, "Ko Min") as (client, origin):
        await client.get("/today")
        assert seen(node, people, clerk.person).keys() == {"Alarmed", "Waiting"}
        form, headers = {"who": "ZqAlarmed"}, {"Origin": origin}
        async with client.post("/find", data=form, headers=headers) as page:
            for path in ("", "/arrive", "/book", "/who", "/insurance"):
                assert (await client.get(page.url.path + path)).status == 200
        with node.tokens.using(node.tokens.create("desk", staff="Ko Min", may=("*",)).token):
            [booked] = (await node.appointments.show_booked()).visits
            assert (booked.name, booked.time.service) == ("ZqBooked", "closed")
            await node.visits.plan(people["Bystander"], day + 9)
            await node.visits.arrive(people["Bystander"], signs=("Convulsions",))
    every = set().union(*seen(node, people, clerk.person).values())
    assert every <= {"demographics", "general", "immunization"}


async def test_reception_learns_no_secret_from_a_slip_an_arrival_or_the_audit(clinic: Any) -> None:
    """A nurse gets all three."""
    node, people = clinic
    await node.visits.record(people["Booked"], diagnoses=("HIV disease",))
    booking = node.appointments.booked().visits[0].booking.hex()
    for role in (StaffRole.NURSE, StaffRole.RECEPTION):
        await node.service("staff").add(role.value, words=PASSPHRASE, roles=(role,))

    async def categories():
        rows = node.audit.told(await node.audit.all_of(people["Booked"])).reads
        assert rows
        return {each for row in rows for each in row.categories or ()}

    with node.tokens.using(node.tokens.create("ward", staff="nurse", may=("*",)).token):
        await node.timelines.of(people["Booked"])
        assert "hiv_sti" in await categories()
        assert "HIV" in node.appointments.slip(booking).time.service
        assert "HIV" in (await node.appointments.arrive(booking)).time.service
    with node.tokens.using(node.tokens.create("desk", staff="reception", may=("*",)).token):
        assert await categories() == set()
        with pytest.raises(Denied, match="confidential service"):
            node.appointments.slip(booking)
        assert (await node.appointments.arrive(booking)).time.service == "closed"


async def test_a_revoked_grant_takes_the_patient_off_what_has_its_own_key(
    opened_at: Any, meet: Any
) -> None:
    """A booking, a withheld result and a phone's list would still open at this clinic."""
    home, north = await opened_at("clinic"), await opened_at("north", place="shan/north")
    await meet(home, north)
    who = Demographics(patient=home.patients.new_pseudonym(), names=(PatientName(family="Htun"),))
    patient = (await home.patients.register(who, readers=[north.keys.box_public]))[0]
    await meet(home, north)
    await north.appointments.offer(north.key, "Ward", north.desk.days.this_day() + 7, at=(540,))
    await north.appointments.book(patient, north.appointments.free().times[0].slot)
    assert [each.name for each in north.appointments.booked().visits] == ["Htun"]
    await north.visits.record(patient, tests=("HIV test: negative",))
    lent = await north.phones.lend((patient,), pin="47110815", by="Ma Aye")
    await north.phones.end_if_revoked(lent.list)
    north.sessions.lock()
    assert await north.phones.end_if_revoked(lent.list)
    await north.sessions._unlock_default(PASSPHRASE)
    assert north.phones.rows.offered(lent.list)
    sheet = await north.prescriptions.issue(patient, "Zinc", "1", days=3, because="Needed")
    assert [each.patient for each in (await north.prescriptions.listed()).prescriptions] == ["Htun"]
    await home.consent.revoke(patient, north.opener.grants(patient)[0].id)
    await meet(home, north)
    assert [each.name for each in north.appointments.booked().visits] == [""]
    assert [each.text for each in north.visits.withheld().entries] == ["closed"]
    assert [each.patient for each in (await north.prescriptions.listed()).prescriptions] == [""]
    assert north.prescriptions.show(sheet.number).patient == ""
    assert north.prescriptions.show(sheet.code).patient == "Htun"  # she brings the sheet
    north.sessions.lock()
    assert not await north.phones.end_if_revoked(lent.list)
    await north.sessions._unlock_default(PASSPHRASE)
    assert await north.phones.end_if_revoked(lent.list)
    assert not north.phones.rows.offered(lent.list)


async def test_an_erasure_ends_a_list_that_no_phone_has(opened_at: Any, ask: Any) -> None:
    """Its sealed content is deleted with the record."""
    node = await opened_at("clinic")
    made = await ask(node, "card.enrol", family="Htun", birth_date="2001-03-12")
    lent = await node.phones.lend((bytes.fromhex(made["patient"]),), pin="47110815", by="Ma Aye")
    reason = {"reason": "patient-wish", "for_good": True}
    await ask(
        node, "erase.patient", patient=made["patient"], card=made["printed"]["text"], **reason
    )
    assert node.phones.rows.lent(lent.list).sealed == b""


async def test_each_act_about_one_patient_audits_what_it_shows(clinic: Any) -> None:
    """Also for a program in the name of the person who wrote all of it."""
    (node, people), unaudited, count = clinic, [], 0
    people, patient = {"Prescribed": people["Prescribed"]}, people["Prescribed"]
    await node.visits.record(patient, diagnoses=("Zqitis",), takes=("Zqillin",), because="Needed")
    request = {"resourceType": "ServiceRequest", "status": "active", "intent": "order"}
    request |= {"subject": {"reference": "Patient/x"}, "code": {"text": "Zqectomy"}}
    every = {act.operation: (function, act) for function, act in acts(writing=True)}
    plan = Arguments({"patient": patient.hex(), "fhir": json.dumps(request)})
    with node.tokens.using(node.tokens.create("theatre", staff="keeper", may=("*",)).token):
        planned = await carry_out(*every["surgery.plan"], node, plan, print)
    known = {
        "patient": patient.hex(),
        "patients": [patient.hex()],
        "surgery": planned["id"],
        "prescription": (await node.prescriptions.listed()).prescriptions[0].number,
        "medicine": "Zqillin",
    }
    for function, act in acts(writing=False):
        needed = [each.name for each in act.parameters if each.needed]
        if not needed or not known.keys() >= set(needed):
            continue
        before = {each.id for each in node.desk.logs.entries(node.desk.own_log, 0, 2**20)}
        given = Arguments({name: known[name] for name in needed})
        with node.tokens.using(node.tokens.create("one", staff="keeper", may=("*",)).token):
            try:
                told = json.dumps(await carry_out(function, act, node, given, print))
            except P2pmedError:
                told = ""
        node.tokens.revoke("one")
        count += "Zq" in told
        if "Zq" in told and not seen(node, people, node.sessions.person, before):
            unaudited.append(act.operation)
    assert unaudited == []
    assert count >= 8


async def test_an_act_names_its_caller_only_if_it_shows_something(clinic: Any) -> None:
    """No bare receipt does, nor a refusal of what was typed; one that quotes the record does."""
    node, people = clinic
    patient, day = people["Bystander"], node.desk.days.this_day()
    every = {
        act.operation: (f, act) for writing in (False, True) for f, act in acts(writing=writing)
    }

    async def outcome(operation: str, **given: Any) -> tuple[str, bool]:
        before = {each.id for each in node.desk.logs.entries(node.desk.own_log, 0, 2**20)}
        asked, refusal = Arguments({**given, "patient": patient.hex()}), ""
        with node.tokens.using(node.tokens.create("one", staff="keeper", may=("*",)).token):
            try:
                await carry_out(*every[operation], node, asked, print)
            except P2pmedError as error:
                refusal = str(error)
        node.tokens.revoke("one")
        return refusal, bool(seen(node, {"": patient}, node.sessions.person, before))

    for operation, given, says, is_reading in (
        ("scheme.quote", {}, "No policy", False),
        ("scheme.claim", {}, "No policy", False),
        ("refer.send", {"to": "nowhere", "reason": "cough"}, "no clinic", False),
        (
            "outcomes.begin",
            {"until": str(clinic_today(node) + timedelta(days=999))},
            "two years",
            False,
        ),
        ("messages.agree", example_of(every["messages.agree"][1]), "no such telephone", True),
        ("visits.leave", {}, "saved already", True),
    ):
        refusal, was_read = await outcome(operation, **given)
        assert (says in refusal, was_read) == (True, is_reading), operation
    done = {
        name: await outcome(name, **example_of(act))
        for name, (_, act) in every.items()
        if act.answer is Receipt and any(e.name == "patient" for e in act.parameters)
    }
    assert done["visits.arrive"] == done["visits.leave"] == ("", False)
    assert [name for name, each in done.items() if each == ("", True)] == []

    nurse = await node.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(StaffRole.NURSE,))
    await work_as(node.sessions, PASSPHRASE, name="Ma Aye")
    await node.visits.arrive(patient)
    await node.visits.plan(patient, day + 9)
    assert seen(node, people, nurse.person) == {}
    await node.visits.today()  # the check-in left nothing in a cache that would hide this reading
    assert "demographics" in seen(node, people, nurse.person)["Bystander"]
