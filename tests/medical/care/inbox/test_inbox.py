"""The inbox between a village and a hospital, by both ways back.

Without shared categories a hospital's record is sealed under the referral's key, and with them
under the patient's own. Nothing that the nurse sees may depend on which.
"""

from __future__ import annotations

import json
import re
from base64 import b64encode
from contextlib import asynccontextmanager
from html import unescape
from itertools import count
from types import SimpleNamespace

import aiohttp
import pytest
from homes import PASSPHRASE
from served_pages import Clinic

from p2pmed.app.web.server import serve_http
from p2pmed.errors import Invalid
from p2pmed.medical import Correction, Demographics, PatientName
from p2pmed.medical.care.inbox.answers import InboxUrgency
from p2pmed.medical.care.inbox.gravity import gravity_of
from p2pmed.medical.care.visits.argument_types import Then
from p2pmed.medical.fhir import schema
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES

SHARED = tuple(each for each in Category if each not in RESTRICTED_CATEGORIES)
DAY = "2026-03-12"


async def register(node, name="Lao Seng"):
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text=name),),
        birth_date="1955-03-03",
    )
    return (await node.patients.register(who))[0]


@pytest.fixture
async def places(opened_at, meet):
    mu, county = await opened_at("mu"), await opened_at("county", "hospital", "shan")
    await meet(mu, county)

    async def refer(categories=(), name="Lao Seng", **more):
        patient = await register(mu, name)
        sent = await mu.referrals.send(
            patient, "shan", reason="Tired", categories=categories, **more
        )
        await meet(mu, county)

        async def write(*resources):
            ids = [(await county.patients.add(raw(e), patient=patient)).id for e in resources]
            await meet(mu, county)
            return ids

        def raw(members):
            return json.dumps(members).replace("PATIENT", patient.hex()).encode()

        return SimpleNamespace(
            **vars(both), patient=patient, referral=sent.receipt.id, write=write, raw=raw
        )

    both = SimpleNamespace(mu=mu, county=county, meet=lambda: meet(mu, county), refer=refer)
    return both


@pytest.fixture(params=[(), SHARED], ids=["referral key", "shared categories"])
async def case(places, request):
    found = await places.refer(request.param, orders=["4548-4"])
    found.kind = "record.add" if request.param else "result.return"
    return found


@asynccontextmanager
async def pages_of(node):
    async with (
        serve_http(node, 0) as port,
        aiohttp.ClientSession(
            f"http://127.0.0.1:{port}", cookie_jar=aiohttp.CookieJar(unsafe=True)
        ) as client,
    ):
        clinic = Clinic(node, client, f"http://127.0.0.1:{port}")
        await clinic.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
        yield clinic


def words_of(page):
    return " ".join(unescape(re.sub(r"<[^>]*>", "", page)).split())


def seen_form(page):
    return dict(re.findall(r'name="(who|seen)" value="([^"]*)"', page)) | {"then": "nothing"}


def inbox_path(today):
    return re.search(r'href="(/p/[^/"]+/inbox)"', today)[1]


def result(name, value, flag="", code="", **more):
    coding = {"coding": [{"system": "http://loinc.org", "code": code}]} if code else {}
    return {
        "resourceType": "Observation",
        "status": "final",
        "category": [{"coding": [{"code": "laboratory"}]}],
        "code": {"text": name, **coding},
        "subject": {"reference": "Patient/PATIENT"},
        "effectiveDateTime": DAY,
        "valueQuantity": {"value": value, "unit": "mmol/L"},
        **({"interpretation": [{"coding": [{"code": flag}]}]} if flag else {}),
        **more,
    }


def narrative(words):
    return {
        "status": "generated",
        "div": f'<div xmlns="http://www.w3.org/1999/xhtml">{words}</div>',
    }


SUMMARY = {
    "resourceType": "Composition",
    "status": "final",
    "type": {"text": "Discharge summary"},
    "subject": {"reference": "Patient/PATIENT"},
    "date": DAY,
    "author": [{"display": "Dr Sai"}],
    "title": "Discharge summary",
    "section": [{"title": "Plan", "section": [{"text": narrative("Stop metformin.")}]}],
}


async def lines(node):
    return [[e.text for e in row.headlines] for row in (await node.visits.today()).results]


# --- every type, every text -------------------------------------------------------------------

PLAIN = {
    **dict.fromkeys(("date", "dateTime"), DAY),
    **dict.fromkeys(("canonical", "uri", "url"), "urn:example:a"),
    **dict.fromkeys(("decimal", "integer", "positiveInt", "unsignedInt"), 1),
    "boolean": False,
    "code": "a",
    "id": "a",
    "instant": f"{DAY}T08:00:00Z",
}
WHOSE = ("subject", "patient", "beneficiary", "for")
NOT_WORDS = ("version", "securityLabel")
TYPES = [
    name
    for name in schema._table().elements
    if schema.is_resource_type(name)
    and any(schema.element_types(name).get(each) == "Reference" for each in WHOSE)
    and not name.startswith(("MedicinalProduct", "Research"))  # their subject is no patient
]


def with_every_text(kind, mark, above=()):
    """A value of an R4 type with all that it needs, and ``mark()`` in each field for words."""
    table, (bare, _, bound) = schema._table(), kind.partition("=")
    if bound:
        system, _, code = table.codes[bound][0].rpartition("|")
        return code if bare == "code" else {"coding": [{"system": system, "code": code}]}
    if bare in ("string", "markdown"):
        return mark()
    if bare in PLAIN:
        return PLAIN[bare]
    match bare:
        case "CodeableConcept":
            return {"text": mark()}
        case "Reference" | "Coding":
            return {"display": mark()}
        case "Narrative":
            return narrative(mark())
        case "Attachment":
            data = b64encode(mark().encode()).decode()
            return {"contentType": "text/plain", "title": mark(), "data": data}
    made = {}
    for element in table.elements.get(bare, ()):
        spelled = dict(element.spelled())
        name = next((e for e in spelled if spelled[e] == "string"), next(iter(spelled)))
        inner = spelled[name]
        has_words = inner in ("string", "markdown", "CodeableConcept", "Narrative", "Attachment")
        has_words |= "." in inner or inner in ("Annotation", "Dosage")
        if name == "linkId":
            made[name] = ["a"] if element.many else "a"
        elif element.needed or (has_words and name not in NOT_WORDS and above.count(inner) < 1):
            value = with_every_text(inner, mark, (*above, bare))
            if value != {}:
                made[name] = [value] if element.many else value
    return made or ({"id": "a"} if bare in table.elements and "." not in bare else {})


@pytest.mark.lengthy
async def test_every_text_of_every_type_is_on_the_page(case):
    """And each press of Seen takes away the items of that page, and no others."""
    marks, numbers = {}, count()
    for kind in TYPES:

        def mark(kind=kind):
            marks[text := f"mk{next(numbers)}x"] = kind
            return text

        members = {"resourceType": kind, **with_every_text(kind, mark), "text": narrative(mark())}
        whose = next(e for e in WHOSE if schema.element_types(kind).get(e) == "Reference")
        (_, _, many), *_ = schema.json_element_names(kind, whose)
        for gone in re.findall(r"mk\d+x", json.dumps(members.get(whose))):
            del marks[gone]
        patient = {"reference": "Patient/PATIENT"}
        members[whose] = [patient] if many else patient
        receipt = await case.county.patients.add(case.raw(members), patient=case.patient)
        assert receipt.entry.kind == case.kind, kind
    await case.meet()
    assert len(TYPES) > 55
    async with pages_of(case.mu) as village:
        path, shown, left = inbox_path(await village.get("/today")), "", len(TYPES)
        while left:
            page = await village.get(path)
            shown, left = shown + page, left - page.count('<li class="item">')
            await village.post(path, **seen_form(page))
            assert (await case.mu.inbox.of(case.patient, limit=0)).of == left
        letter = await village.get(
            re.search(r'href="(/refer/\w[^"]*)"', await village.get("/refer"))[1]
        )
    for page in (shown, letter):
        found = set(re.findall(r"mk\d+x", page))
        assert {text: kind for text, kind in marks.items() if text not in found} == {}
    assert await lines(case.mu) == []


# --- what is told, and in which order ---------------------------------------------------------


async def test_the_gravest_comes_first_among_items_and_among_patients(case):
    await case.write(result("Urea", 9, "H"))
    other = await case.refer(SHARED if case.kind == "record.add" else (), name="Nang Hom")
    await other.write(result("Sodium", 140), SUMMARY, result("Potassium", 7.1, "HH"))
    first, second = (await case.mu.visits.today()).results
    assert (first.patient, first.level, first.more) == (other.patient, "first", 2)
    assert [each.text.split()[0] for each in first.headlines] == [
        "Potassium:",
        "Discharge",
        "Sodium:",
    ]
    assert (first.text, second.patient) == (first.headlines[0].text, case.patient)
    short = await case.mu.visits.today(limit=1)
    assert ([e.patient for e in short.results], short.counts["results"]) == ([other.patient], 2)


async def test_a_result_beyond_its_grave_limit_comes_first_without_a_flag(case):
    """The hospital did not mark it."""
    low = result("Haemoglobin", 3.8) | {"valueQuantity": {"value": 3.8, "unit": "g/dL"}}
    await case.write(result("Urea", 9, "H"), low)
    [row] = (await case.mu.visits.today()).results
    assert (row.level, row.text.split()[0]) == ("first", "Haemoglobin:")


async def test_seen_on_today_covers_only_what_stood_there_in_full(case):
    """Not a letter of which it has the title, nor a result that came after the page was made."""
    noted = result("Urea", 5, method={"text": "From a drip arm"})
    await case.write(result("Sodium", 140), SUMMARY, noted)
    async with pages_of(case.mu) as village:
        today = await village.get("/today")
        await case.write(result("Potassium", 7.1, "HH"))
        await village.post("/today", **seen_form(today))
        (left,) = await lines(case.mu)
        assert [each.split()[0] for each in left] == ["Potassium:", "Discharge", "Urea:"]
        page = await village.get(inbox_path(today))
        assert "Stop metformin." in page
        _, where, _ = await village.post(inbox_path(today), **seen_form(page) | {"then": "call"})
    day = await case.mu.visits.today()
    assert (where, day.results, len(day.calls)) == ("/today", (), 1)


@pytest.mark.parametrize("how", ["retracted", "entered-in-error", "cancelled"])
async def test_a_seen_result_that_is_withdrawn_is_told_with_its_old_value(case, how):
    (record,) = await case.write(result("Potassium", 7.1, "HH"))
    await case.mu.visits.seen(record)
    assert await lines(case.mu) == []
    if how == "retracted":
        await case.county.patients.retract(record, reason="wrong-patient")
    else:
        void = result("Potassium", 0, status=how)
        del void["valueQuantity"]
        await case.county.patients.amend(record, case.raw(void), reason=how)
    await case.meet()
    (row,) = (await case.mu.visits.today()).results
    assert (row.text[:25], row.level, row.more) == ("Withdrawn: Potassium: 7.1", "first", 0)
    shown = await case.mu.referrals.show(case.referral)
    assert (shown.returned, [each.change for each in shown.answer]) == ((), ["withdrawn"])
    await case.mu.visits.seen(row.record)
    assert await lines(case.mu) == []


async def test_a_correction_is_new_even_if_the_old_version_is_marked_after_it(case):
    (record,) = await case.write(result("Potassium", 4.1))
    new = case.raw(result("Potassium", 7.1, "HH"))
    await case.county.patients.amend(record, new, reason="typing-error")
    await case.meet()
    await case.mu.visits.seen(record)
    (item,) = (await case.mu.inbox.of(case.patient)).items
    assert (item.change, item.gravity, item.reason) == ("corrected", "critical", "typing error")
    assert ("7.1" in item.text, "4.1" in item.before) == (True, True)
    assert (await lines(case.mu))[0][0].endswith("(before: Potassium: 4.1 mmol/L)")
    await case.mu.visits.seen(item.id)
    assert await lines(case.mu) == []


async def test_a_hospital_s_prescription_and_a_death_are_items(places):
    case = await places.refer(SHARED)
    await case.county.prescriptions.issue(
        case.patient, "Amlodipine 5 mg", "1", days=30, because="new"
    )
    await case.meet()
    (row,) = (await case.mu.visits.today()).results
    assert "Amlodipine" in row.text
    await case.mu.visits.seen(row.record)
    await case.mu.referrals.close(case.referral)
    await case.mu.patients._grant(case.patient, case.county.keys.box_public)
    await case.meet()
    await case.county.patients._correct(case.patient, Correction(died=DAY), reason="died")
    await case.meet()
    (row,) = (await case.mu.visits.today()).results
    (item,) = (await case.mu.inbox.of(case.patient)).items
    assert (row.level, item.type, item.change) == ("first", "Patient", "corrected")


async def test_each_facility_marks_for_itself_and_a_newcomer_s_history_is_no_news(
    places, opened_at, meet
):
    case, tam = await places.refer(SHARED), await opened_at("tam", place="shan/tam")
    await case.mu.patients._grant(case.patient, tam.keys.box_public)
    _, sodium = await case.write(SUMMARY, result("Sodium", 140))
    await meet(case.mu, case.county, tam)
    await tam.visits.record(case.patient, weight="70")
    assert await lines(tam) == [["Sodium: 140 mmol/L"]]
    await tam.visits.seen(sodium, then=Then.CALL)
    await meet(case.mu, tam)
    types = [each.type for each in (await case.mu.inbox.of(case.patient)).items]
    assert sorted(types) == ["Composition", "Encounter", "Observation", "Observation"]
    assert len((await case.mu.referrals.show(case.referral)).answer) == 2  # not the neighbour's


async def test_a_secret_is_named_in_the_inbox_and_not_on_today(places):
    case = await places.refer()
    await case.county.referrals.return_result(case.referral, case.raw(result("HIV viral load", 9)))
    await case.meet()
    (row,) = (await case.mu.visits.today()).results
    assert [(e.text, e.is_complete) for e in row.headlines] == [("Read it in the record", False)]
    assert "HIV" in (await case.mu.inbox.of(case.patient)).items[0].text


async def test_items_of_two_patients_are_not_marked_together(places):
    one, other = await places.refer(), await places.refer(name="Nang Hom")
    records = [*await one.write(result("Urea", 5)), *await other.write(result("Urea", 6))]
    with pytest.raises(Invalid, match="another patient"):
        await places.mu.visits.seen(records[0], also=records[1:])
    assert len(await lines(places.mu)) == 2


# --- a referral's answer ----------------------------------------------------------------------


async def test_a_referral_s_answer_is_all_that_came_the_ordered_test_first(case):
    await case.write(SUMMARY, result("Urea", 9, "H"), result("HbA1c", 8, code="4548-4"))
    for node in (case.mu, case.county):
        answer = (await node.referrals.show(case.referral)).answer
        assert [each.text.split()[0] for each in answer] == ["HbA1c:", "Urea:", "Discharge"]
    await case.mu.referrals.close(case.referral)
    again = await case.mu.referrals.send(case.patient, "shan", reason="Still tired")
    await case.meet()
    await case.write(result("Sodium", 140))
    shown = await case.mu.referrals.show(case.referral)
    assert (shown.results, len(shown.returned)) == (3, 3)
    assert answer[2].texts == (("Plan", "Stop metformin."),)
    assert (await case.mu.referrals.show(again.receipt.id)).results == 1


async def test_an_answer_on_paper_answers_the_referral_and_waits_in_the_inbox(places):
    case = await places.refer()
    async with pages_of(case.mu) as village:
        letter = re.search(r'href="(/refer/\w[^"]*)"', await village.get("/refer"))[1]
        form = re.search(r'href="([^"]+inbox\?paper=[^"]+)"', await village.get(letter))[1]
        typed = {"act": "paper", "hospital": "Shan hospital", "day": DAY}
        status, _, page = await village.post(form, **typed | {"day": "2999-01-01"}, answer="Rest")
        assert (status, ">Rest</textarea>" in page) == (400, True)
        assert (await village.post(form, **typed, answer=" "))[0] == 400
        await village.post(form, **typed, answer="Stop metformin.\nBack on Thursday.")
        said = words_of(await village.get(letter))
        assert all(e in said for e in ("Answered", "On paper", "Shan hospital", "Back on Thursday"))
        assert "Answered" in await village.get("/refer")
    (item,) = (await case.mu.inbox.of(case.patient)).items
    assert (item.place, item.day, item.on_paper) == ("Shan hospital", DAY, True)
    assert "Stop metformin" in (await lines(case.mu))[0][0]


async def test_a_lone_clinic_enters_the_answer_to_its_letter_on_paper(opened_at):
    mu = await opened_at("mu")
    patient = await register(mu)
    with pytest.raises(Invalid, match="which hospital"):
        await mu.referrals.enter_paper_answer(patient, "All is well")
    async with pages_of(mu) as village:
        handle = (await village.find("Lao Seng")).rpartition("/")[2]
        await village.post(f"/refer?for={handle}", to="/paper", name="Shan", question="Why?")
        assert "Answered" not in await village.get("/refer")
        await mu.referrals.enter_paper_answer(patient, "All is well", hospital="Shan")
        assert "Answered" in await village.get("/refer")


async def test_a_hospital_s_name_that_tells_a_secret_restricts_its_answer(opened_at):
    mu = await opened_at("mu")
    written = await mu.referrals.enter_paper_answer(await register(mu), "Well", hospital="HIV unit")
    assert mu.patients._category_of(written.entry) is Category.HIV_STI
    assert await lines(mu) == [["Read it in the record"]]


def limits(low, high, unit="mmol/L"):
    return [{"low": {"value": low, "unit": unit}, "high": {"value": high, "unit": unit}}]


@pytest.mark.parametrize(
    ("members", "gravity"),
    [
        (result("K", 5, referenceRange=limits(3.5, 5)), "result"),
        (result("K", 5.1, referenceRange=limits(3.5, 5)), "abnormal"),
        (result("K", 3.4, referenceRange=limits(3.5, 5)), "abnormal"),
        (result("K", 4, referenceRange=limits(14, 20, "mg/dL")), "uncompared"),
        (result("Panel", 1, component=[result("K", 2, "LL")]), "critical"),
        ({"resourceType": "DiagnosticReport", "contained": [result("K", 7, "HH")]}, "critical"),
        ({"resourceType": "Communication", "priority": "stat"}, "critical"),
        ({"resourceType": "AllergyIntolerance", "criticality": "high"}, "abnormal"),
        ({"resourceType": "MedicationStatement", "status": "stopped"}, "treatment"),
        ({"resourceType": "Claim", "priority": {"text": "stat"}}, "other"),
    ],
)
def test_gravity(members, gravity):
    assert gravity_of(json_members_of(json.dumps(members).encode())) is InboxUrgency(gravity)


@pytest.mark.parametrize("is_recorded", [True, False])
async def test_a_death_in_hospital_holds_reminders_and_takes_one_press(case, is_recorded):
    mu, days = case.mu, case.mu.desk.days
    at, planned = days.begins_ms(days.this_day() - 20), days.this_day() - 10
    await mu.visits.record(case.patient, diagnoses=("Diabetes",), at=at, next_visit=planned)

    async def listed():
        due, day = await mu.messages.due(), await mu.visits.today()
        return len(due.people), len(day.missed), len(day.confirm)

    def stay(how):
        ending = {"dischargeDisposition": {"coding": [{"code": how}]}}
        return {
            "resourceType": "Encounter",
            "status": "finished",
            "class": {"code": "IMP"},
            "subject": {"reference": "Patient/PATIENT"},
            "period": {"start": "2026-03-01", "end": DAY},
            "hospitalization": ending,
        }

    await mu.visits.seen(*await case.write(stay("home")))
    assert await listed() == (1, 1, 0)
    [death] = await case.write(stay("exp"))
    assert await listed() == (0, 0, 0)
    async with pages_of(mu) as pages:
        path = inbox_path(await pages.get("/today"))
        assert "Record the death" in await pages.get(path)
        await pages.post(path, seen=death.hex(), act="died" if is_recorded else "")
        assert ("Record the death" in await pages.get(f"{path}?all=1")) != is_recorded
    assert await listed() == (0, 0, not is_recorded)
    assert await mu.people.died(case.patient) == (DAY if is_recorded else "")


async def test_a_hospital_s_file_comes_back_like_any_answer(case, tmp_path):
    for name, title in (("a.pdf", "Chest scan"), ("HIV test.pdf", "Sheet two")):
        (file := tmp_path / name).write_bytes(b"%PDF-1.4")
        await case.county.attachments.attach(case.patient, file, title=title)
    await case.meet()
    assert [each.has_files for each in (await case.mu.inbox.of(case.patient)).items] == [True] * 2
    assert len(await case.mu.attachments.of(case.patient)) == 2
    [row] = (await case.mu.visits.today()).results
    shown = " ".join(each.text for each in row.headlines)
    assert ("Chest scan" in shown, "Sheet two" in shown) == (True, False), shown


async def test_only_a_ticked_file_goes_with_a_referral(places, tmp_path):
    mu, patient = places.mu, await register(places.mu)
    (file := tmp_path / "a.pdf").write_bytes(b"%PDF-1.4")
    [_, heart] = [(await mu.attachments.attach(patient, file, title=e))[1].id for e in "AB"]
    async with pages_of(mu) as pages:
        at = f"/refer?for={(await pages.find('Lao Seng'))[3:]}"
        ticked = re.search(r'name="record" value="(\w+)"><span><bdi>B', await pages.get(at))[1]
        await pages.post(at, to="shan", question="Why?", record=ticked, **{"with": "results"})
    [sent] = mu.referrals.all()
    assert (await mu.referrals._letter(sent.id)).records == (heart,)
