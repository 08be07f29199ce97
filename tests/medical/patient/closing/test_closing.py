"""A writer sees who will read an entry, and closes or opens it, before saving or afterwards."""

from __future__ import annotations

import base64
import json
import re
from typing import Any

import pytest
from served_pages import PHONE, signed_in

from p2pmed.errors import Denied, Invalid
from p2pmed.medical import Category, Demographics, PatientName
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.fhir.secrecy import restricted_category_in
from p2pmed.medical.patient.closing.service import ELSEWHERE
from p2pmed.medical.record.decided_entries import DecidedEntry


async def registered(node: Any, *readers: Any) -> bytes:
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(family="Htun"),),
        birth_date="1980-01-01",
    )
    keys = [each.keys.box_public for each in readers]
    return bytes((await node.patients.register(who, readers=keys))[0])


@pytest.fixture
async def places(opened_at: Any, meet: Any) -> tuple[Any, Any, bytes]:
    clinic, north = await opened_at("clinic"), await opened_at("north", place="shan/north")
    await meet(clinic, north)
    return clinic, north, await registered(clinic, north)


async def read(node: Any, patient: bytes) -> str:
    return b" ".join(each.resource or b"" for each in await node.timelines.of(patient)).decode()


def condition(**members: Any) -> bytes:
    subject = {"display": "Htun"}
    return json.dumps({"resourceType": "Condition", "subject": subject, **members}).encode()


def coded(system: str, code: str) -> dict[str, Any]:
    return {"coding": [{"system": system, "code": code}]}


NOTE = {"contentType": "text/plain", "data": base64.b64encode(b"Takes heroin.").decode()}


@pytest.mark.parametrize(
    ("members", "category"),
    [
        ({"code": coded("http://hl7.org/fhir/sid/icd-10-cm", "B20.1")}, "hiv_sti"),
        ({"code": coded("http://snomed.info/sct", "58214004")}, "mental_health"),
        ({"code": coded("urn:ward:beds", "F20")}, "general"),
        ({"note": [{"text": "患者有抑郁症"}]}, "mental_health"),
        ({"extension": [{"url": "urn:x", "valueAttachment": NOTE}]}, "substance_use"),
        ({"code": {"text": "Needs hearing aids"}, "asserter": {"display": "Dr Sida"}}, "general"),
    ],
)
@pytest.mark.promise("privacy.md", "Topics are detected")
@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
def test_any_resource_is_filed_by_its_codes_and_words(members: Any, category: str) -> None:
    """Imports, forms and programs need no label for it; a name or a local code is no illness."""
    assert read_resource(condition(**members)).category == category


@pytest.mark.promise("privacy.md", "The registering clinic gets access")
@pytest.mark.promise("privacy.md", "Mrs Wang is registered")
@pytest.mark.promise("privacy.md", "A patient's forms say")
async def test_the_writer_sees_the_readers_and_overrules_the_words(
    places: Any, meet: Any, ask: Any
) -> None:
    """Opening one text opens no other that has the same word."""
    clinic, north, patient = places
    told = clinic.closing.audience(patient, ("Cough", "HIV test: negative"), medicines=("TLD",))
    assert [sorted(each.readers) for each in told.texts] == [
        ["clinic", "north"],
        ["clinic"],
        ["clinic", "north"],
    ]
    await ask(
        clinic,
        "visits.record",
        patient=patient.hex(),
        reasons=["Cough", "Beaten at home"],
        tests=["HIV test: negative"],
        diagnoses=["HIV"],
        note="Her HIV test was a worry",
        close=["Beaten at home"],
        leave_open=["HIV test: negative", "Cough"],
    )
    await meet(clinic, north)
    here, there = await read(clinic, patient), await read(north, patient)
    assert "Beaten" in here
    assert "Beaten" not in there
    assert "Cough" in there
    assert re.findall('"[^"]*HIV[^"]*"', there) == ['"HIV test"']


@pytest.mark.promise("privacy.md", "The facility that wrote an entry")
async def test_what_was_filed_too_openly_is_found_and_closed(
    places: Any, meet: Any, ask: Any
) -> None:
    """With its earlier versions; and it can be opened again, by the place that wrote it alone."""
    clinic, north, patient = places
    raw = condition(code={"text": "Syphilis"})
    first = await clinic.patients.add(raw, patient=patient, category=Category.GENERAL)
    await clinic.patients.amend(first.id, condition(code={"text": "Rash"}), reason="mistake")
    await clinic.patients.add(condition(code={"text": "Gout"}), patient=patient)
    await meet(clinic, north)
    assert "Syphilis" in await read(north, patient)
    seen = sum(each.purpose == "TREAT" for each in north.audit.of(patient))
    (theirs,) = (await north.closing.exposed(close=True)).entries
    assert sum(each.purpose == "TREAT" for each in north.audit.of(patient)) == seen + 1
    assert not theirs.closed
    with pytest.raises(Invalid, match="only the place"):
        await north.closing.close(patient, theirs.record)
    assert [each["closed"] for each in (await ask(clinic, "patient.exposed"))["entries"]] == [False]
    assert [each.closed for each in (await clinic.closing.exposed(close=True)).entries] == [True]
    await meet(clinic, north)
    assert re.findall("Syphilis|Rash|Gout", await read(north, patient)) == ["Gout"]
    assert "Syphilis" in await read(clinic, patient)
    assert not (await clinic.closing.exposed()).entries
    newest = (await clinic.timelines.of(patient))[-1].id
    assert "north" in (await clinic.closing.open(patient, newest)).readers
    await meet(clinic, north)
    assert re.findall("Syphilis|Rash|Gout", await read(north, patient)) == ["Gout", "Rash"]


async def test_an_answer_is_as_closed_as_its_question(places: Any, meet: Any) -> None:
    """Though its own words name nothing."""
    clinic, north, patient = places
    asked = await clinic.visits.question(patient, "Is my HIV result back?")
    await clinic.visits.answer(asked.id, "Yes, it is positive.")
    await meet(clinic, north)
    assert not re.search("HIV|positive", await read(north, patient))


@pytest.mark.promise("privacy.md", "A patient's forms say")
@pytest.mark.promise("privacy.md", "The facility that wrote an entry")
async def test_pages_close_before_saving_and_open_afterwards(clinic: Any) -> None:
    """Without a script too."""
    patient = await registered(clinic.node)
    path = await clinic.find("Htun")
    assert "Who will read this:" in await clinic.get(f"{path}/visit")
    preview = (await clinic.post(f"{path}/audience", note="HIV", take="Efavirenz"))[2]
    assert re.findall(r'name="(\w+)_text" value="(\w+)"', preview) == [
        ("open", "HIV"),
        ("close", "Efavirenz"),
    ]
    assert "cannot read all" not in preview
    await clinic.post(f"{path}/visit", note="Beaten at home", close_text="Beaten at home")
    items = await clinic.node.timelines.of(patient)
    (note,) = (each for each in items if b"Beaten" in each.resource)
    assert clinic.node.closing.is_closed(note.id)
    for entry in re.findall(r'href="(/p/\w+/e/\w+)"', await clinic.get(path)):
        if "Show this entry to everyone who can read" in await clinic.get(entry):
            opened = (await clinic.post(f"{entry}/readers", act="open"))[2]
            assert "Make it confidential" in opened
    assert not clinic.node.closing.is_closed((await clinic.node.timelines.of(patient))[-1].id)
    assert len(await clinic.node.timelines.of(patient)) == len(items) + 1
    await clinic.post(re.findall(r'action="(\S+/readers)"', opened)[0], act="close")
    assert clinic.node.closing.is_closed((await clinic.node.timelines.of(patient))[-1].id)


async def test_the_preview_follows_what_is_typed(clinic: Any, browser: Any) -> None:
    """In Chromium, on a phone."""
    await registered(clinic.node)
    await signed_in(browser, clinic, PHONE, "/find")
    await browser.enter("#who", "Htun")
    await browser.go(f"{await browser.address()}/visit")
    await browser.run("document.querySelectorAll('details').forEach((each) => each.open = true)")
    await browser.click("[data-turn='1']")
    await browser.type("[name=note]", "HIV positive")
    await browser.click("[data-turn='1']")
    await browser.find("[data-audience] .note")
    assert "Confidential. Read only by: Mu" in await browser.text("[data-audience]")


@pytest.mark.promise("privacy.md", "The facility that wrote an entry")
async def test_prescriptions_bookings_and_packs_are_closed_and_opened(
    places: Any, meet: Any, monkeypatch: Any
) -> None:
    """As earlier versions filed them, by hand, and one that was written as a secret."""
    clinic, north, patient = places
    secret = await clinic.prescriptions.issue(
        patient, "Zinc 20 mg", "1", days=3, directions="Syphilis"
    )
    with monkeypatch.context() as earlier:
        name = "p2pmed.medical.record.access.record_category.sealing_key"
        earlier.setattr(name, lambda *_, **__: None)
        earlier.setattr(DecidedEntry, "key_or", lambda _, usual: usual)
        issued = await clinic.prescriptions.issue(
            patient, "Iron 60 mg", "1", days=3, directions="HIV"
        )
        await clinic.prescriptions.give(issued.code, 1, box_empty=True)
        day = clinic.desk.days.this_day() + 7
        await clinic.appointments.offer(clinic.key, "Ward", day, at=(540,), weeks=1)
        slot = clinic.appointments.free().times[0].slot
        await clinic.appointments.book(patient, slot, why="Abortion")
    await clinic.drugs.commission("09506000134352", "L1", "2099-12-31", ("A",))
    pack = await clinic.drugs.dispense("09506000134352", "A", patient, drug="Efavirenz")

    async def at_north() -> set[str]:
        await meet(clinic, north)
        waiting = north.prescriptions.unfinished(patient=patient).prescriptions
        listed = repr([e.medicine for e in waiting])
        await north.resources.filled()
        indexed = north.resources.table.row("MedicationRequest", issued.receipt.id.hex())
        told = f"{await read(north, patient)} {listed} {'Indexed' if indexed else ''}"
        return set(re.findall("Syphilis|Iron|Indexed|Abortion|Efavirenz", told))

    assert await at_north() == {"Iron", "Indexed", "Abortion", "Efavirenz"}
    assert {each.why_not for each in (await north.closing.exposed()).entries} == {ELSEWHERE}
    assert [each.closed for each in (await clinic.closing.exposed(close=True)).entries] == [
        True
    ] * 2
    readers = (await clinic.closing.close(patient, pack.receipt.id)).readers
    assert f"everybody at {clinic.desk.describe(clinic.key).place}" in readers
    assert readers == clinic.closing.readers_of(pack.receipt.id, patient)
    assert await at_north() == set()
    assert not (await clinic.closing.exposed()).entries
    assert len(set(re.findall("Iron|Abortion|Efavirenz", await read(clinic, patient)))) == 3
    assert clinic.closing.is_closed(secret.receipt.id, patient)
    for each in (secret, pack):
        assert "north" in (await clinic.closing.open(patient, each.receipt.id)).readers
    assert await at_north() == {"Syphilis", "Efavirenz"}
    await clinic.closing.close(patient, secret.receipt.id)
    assert await at_north() == {"Efavirenz"}


async def test_a_correction_by_the_earlier_id_stays_closed(places: Any, meet: Any) -> None:
    """Closing gives an entry a new id; the correction follows it, so there is no conflict."""
    clinic, north, patient = places
    rash = await clinic.patients.add(condition(code={"text": "Rash"}), patient=patient)
    weight = (await clinic.visits.record(patient, weight="61")).measured[0].record
    for record in (rash.id, weight):
        await clinic.closing.close(patient, record)
    await clinic.patients.amend(rash.id, condition(code={"text": "Sore"}), reason="mistake")
    await clinic.visits._amend_measurement(weight, weight="63")
    assert not any("conflict" in each.marks for each in await clinic.timelines.of(patient))
    await clinic.patients.amend(rash.id, condition(code={"text": "Ulcer"}), reason="mistake")
    await meet(clinic, north)
    assert not re.search("Rash|Sore|Ulcer|Weight", await read(north, patient))


@pytest.mark.parametrize(
    ("members", "is_closed"),
    [
        ({"resourceType": "CareTeam", "name": "HIV team"}, True),
        ({"resourceType": "Encounter", "location": [{"location": {"display": "HIV ward"}}]}, True),
        ({"resourceType": "Encounter", "location": [7, {"location": "Ward 2"}]}, False),
        ({"resourceType": "RelatedPerson", "relationship": [{"text": "HIV supporter"}]}, True),
        ({"resourceType": "RelatedPerson", "text": {"div": "Ms Sida"}}, False),
    ],
)
def test_the_name_of_a_service_closes_its_entry(members: Any, is_closed: bool) -> None:
    """A person's name does not."""
    assert (restricted_category_in(members) is not None) == is_closed


async def test_an_entry_is_closed_also_where_its_key_is_missing(places: Any, meet: Any) -> None:
    """Such a device writes no open correction of it; a moved visit's copy stays closed too."""
    clinic, north, patient = places
    other = await registered(clinic, north)
    visit = await clinic.visits.record(patient, weight="61")
    weight = visit.measured[0].record
    await clinic.closing.close(patient, weight)
    await meet(clinic, north)
    with pytest.raises(Denied):
        await north.patients.amend(weight, condition(code={"text": "Rash"}), reason="mistake")
    await clinic.visits.move(visit.receipt.id, other)
    await meet(clinic, north)
    assert "29463-7" in await read(clinic, other)
    assert "29463-7" not in await read(north, other)


async def test_a_label_that_comes_with_a_correction_hides_the_first_version(places, meet):
    """A correction without one leaves the history readable."""
    clinic, north, patient = places
    label = {"system": "http://terminology.hl7.org/CodeSystem/v3-ActCode", "code": "PSY"}
    for words, more in (("Fear", {"meta": {"security": [label]}}), ("Cough", {})):
        first = await clinic.patients.add(condition(code={"text": words}), patient=patient)
        await clinic.patients.amend(
            first.id, condition(code={"text": "Other"}, **more), reason="typo"
        )
    await meet(clinic, north)
    there = await read(north, patient)
    assert ("Fear" in there, "Cough" in there) == (False, True)
    assert "Fear" in await read(clinic, patient)


async def test_a_word_that_only_resembles_a_restricted_one_is_listed_and_not_closed(opened_at):
    node = await opened_at("clinic")
    patient = await registered(node)
    await node.visits.record(patient, diagnoses="Leprosy", close="Leprosy")
    derived = await node.visits.question(patient, "A leprous ulcer")
    [listed] = (await node.closing.exposed(patient=patient, close=True)).entries
    assert (listed.record, listed.closed, "looks like" in listed.why_not) == (
        derived.id,
        False,
        True,
    )
    await node.closing.open(patient, derived.id)
    assert (await node.closing.exposed()).entries == ()
    assert "leprous" in await read(node, patient)


@pytest.mark.promise("privacy.md", "The facility that wrote an entry")
async def test_another_laptop_of_the_facility_may_close_an_entry(opened_at: Any, meet: Any) -> None:
    one, two = [await opened_at(name, place="shan/mu") for name in ("one", "two")]
    patient = await registered(one, two)
    written = await one.patients.add(condition(code={"text": "Gout"}), patient=patient)
    await meet(one, two)
    assert two.closing.can_refile(written.id)


@pytest.mark.promise("privacy.md", "A patient's forms say")
async def test_a_visit_names_both_circles_of_readers_and_its_tick_opens_a_text(clinic: Any) -> None:
    node = clinic.node
    patient = await registered(node)
    await node.consent.facility.publish([node.key])
    await node.consent.grant(patient, node.consent.own_key(), categories=[Category.GENERAL])
    path, audience = await clinic.find("Htun"), node.closing.audience(patient)
    assert audience.open_to != audience.closed_to
    shown = re.findall(
        "(?:Who will read this|Confidential parts)[^<]*<bdi>([^<]*)",
        await clinic.get(f"{path}/visit"),
    )
    assert shown == ["the staff of the facility at shan/mu", "Mu"]
    await clinic.post(f"{path}/visit", note="HIV leaflet", open_text="HIV leaflet")
    (note,) = (each for each in await node.timelines.of(patient) if b"leaflet" in each.resource)
    assert not node.closing.is_closed(note.id)
