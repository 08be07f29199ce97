"""Readings, orders and open details, as pages, HTTP, FHIR and imports meet them."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest
from aiohttp import FormData
from multidict import MultiDict

from p2pmed.app.staff.staff_roles import StaffRole
from p2pmed.errors import Invalid
from p2pmed.medical.care.forms.pages import answers_of
from p2pmed.medical.care.referrals.pages import ON_PAPER
from p2pmed.medical.care.vaccines.events import SeriousReaction
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.secrecy import secrets_in_details
from p2pmed.medical.patient.audit.formatters import reads

WORDS = "seven other words"
SECRET = {"extension": [{"url": "http://x.example/programme", "valueString": "HIV positive"}]}
ORDER = {"status": "active", "intent": "order", "medicationCodeableConcept": {"text": "Zinc"}}
CONDITION = "http://hl7.org/fhir/StructureDefinition/Condition"
EXTRACT = {
    "url": "http://hl7.org/fhir/uv/sdc/StructureDefinition/sdc-questionnaire-definitionExtract",
    "extension": [{"url": "definition", "valueCanonical": CONDITION}],
}
QUESTIONS = [
    {"linkId": "how", "type": "string", "definition": f"{CONDITION}#Condition.code.text"},
    {"linkId": "day", "type": "date", "definition": f"{CONDITION}#Condition.onset[x]"},
]
DIAGNOSIS_FORM = {
    "resourceType": "Questionnaire",
    "url": "urn:test:end",
    "item": [{"linkId": "diagnosis", "type": "group", "extension": [EXTRACT], "item": QUESTIONS}],
}


def program(clinic: Any, secret: str) -> Any:
    async def ask(method: str, path: str, sent: Any = None, **more: str) -> tuple[Any, Any]:
        headers = {name.replace("_", "-"): value for name, value in more.items()}
        headers["Authorization"] = f"Bearer {secret}"
        async with clinic.client.request(method, path, json=sent, headers=headers) as answer:
            return answer, json.loads(await answer.read() or b"null")

    return ask


async def written(ask: Any, kind: str, **members: Any) -> Any:
    answer, told = await ask("POST", f"/fhir/{kind}", {"resourceType": kind, **members})
    assert answer.status == 201, told
    return told


async def test_an_answer_that_shows_nothing_is_no_reading(clinic: Any) -> None:
    """Each way has its own token; those that were shown the record are listed, and no other."""
    node = clinic.node
    lab = program(clinic, node.tokens.create("lab", may=("*",)).secret)
    who = (await written(lab, "Patient", name=[{"family": "Htun"}]))["id"]
    said = {"status": "final", "code": {"text": "Hb"}, "subject": {"reference": f"Patient/{who}"}}
    kept, gone = [await written(lab, "Observation", **said, valueString=e) for e in "ab"]
    at, version = f"/fhir/Observation/{kept['id']}", kept["meta"]["versionId"]
    await lab("DELETE", was := f"/fhir/Observation/{gone['id']}")
    deletion = (await lab("GET", f"{was}/_history"))[1]["entry"][0]["response"]["etag"][3:-1]
    entry = {"resource": kept, "request": {"method": "PUT", "url": at.removeprefix("/fhir/")}}
    bundle = {"resourceType": "Bundle", "type": "transaction", "entry": [entry]}
    ways: dict[str, Any] = {
        "no version": (404, "GET", f"{at}/_history/7", None, {}),
        "deleted": (410, "GET", f"{was}/_history/{deletion}", None, {}),
        "not modified": (304, "GET", at, None, {"If_None_Match": f'W/"{version}"'}),
        "head": (200, "HEAD", at, None, {}),
        "no date": (400, "GET", f"{at}/_history?_since=soon", None, {}),
        "none since": (200, "GET", f"{at}/_history?_since=2999-01-01", None, {}),
        "stale": (412, "PUT", at, kept, {"If_Match": 'W/"7"'}),
        "bad patch": (400, "PATCH", at, {"status": 7}, {}),
        "minimal": (200, "PUT", at, kept, {"Prefer": "return=minimal"}),
        "transaction": (200, "POST", "/fhir/", bundle, {}),
        "saw version": (200, "GET", f"{at}/_history/{version}", None, {}),
        "saw history": (200, "GET", f"{at}/_history", None, {}),
        "saw newer": (200, "GET", at, None, {"If_None_Match": 'W/"7"'}),
        "saw put": (200, "PUT", at, kept, {}),
    }
    for name, (status, *asked, headers) in ways.items():
        answer, told = await program(clinic, node.tokens.create(name, may=("*",)).secret)(
            *asked, **headers
        )
        assert answer.status == status, (name, told)
    rows = (await lab("POST", "/v1/patient.reads", {"patient": who}))[1]["reads"]
    assert {e["program"] for e in rows} - {"", "lab"} == {e for e in ways if e.startswith("saw")}


@pytest.mark.promise("privacy.md", "Patients see the log")
async def test_an_application_is_listed_with_who_allowed_it(clinic: Any) -> None:
    """It has no maker."""
    node = clinic.node
    lab = program(clinic, node.tokens.create("lab", may=("*",)).secret)
    who = (await written(lab, "Patient", name=[{"family": "Htun"}]))["id"]
    lent = node.tokens.lend(
        "charts",
        may=("fhir.*",),
        person=node.sessions.person,
        patient=bytes.fromhex(who),
        seconds=60,
    )
    assert (await program(clinic, lent)("GET", f"/fhir/Patient/{who}"))[0].status == 200
    lines = reads((await lab("POST", "/v1/patient.reads", {"patient": who}))[1])
    assert "the application charts, which keeper allowed" in "\n".join(lines)


async def test_openapi_says_which_arguments_http_refuses(clinic: Any) -> None:
    """They stay listed: clients that were generated from a release's description have them."""
    ask = program(clinic, clinic.node.tokens.create("all", may=("*",)).secret)
    paths = (await ask("GET", "/v1/openapi.json"))[1]["paths"]
    assert "Refused over HTTP" in paths["/v1/forms.load"]["post"]["description"]
    for act in (act for function in clinic.node.offered() for act in function.acts()):
        at = f"/v1/{act.operation}"
        files = [e.name for e in act.parameters if e.says.form in ("path", "new", "people")]
        told = paths[at]["post"]["description"].partition("name files on the node: ")[2]
        assert told.removesuffix(".") == ", ".join(files), at


async def test_no_side_door_ends_an_order(clinic: Any, tmp_path: Any) -> None:
    """Not closing it first, not changing its Medication, not an import."""
    node = clinic.node
    doctor = program(clinic, node.tokens.create("doctor", staff="keeper", may=("*",)).secret)
    who = (await written(doctor, "Patient", name=[{"family": "Htun"}]))["id"]
    subject = {"reference": f"Patient/{who}"}
    order = await written(doctor, "MedicationRequest", **ORDER, subject=subject)
    drug = await written(doctor, "Medication", code={"text": "Zinc"})
    file, patient = tmp_path / "order.json", bytes.fromhex(who)
    sent = {"resourceType": "MedicationRequest", "id": "1", **ORDER, "subject": subject}
    file.write_text(json.dumps(sent))
    assert (await node.imports.fhir((file,), patient=patient, server="http://h.example/")).complete
    roles = (StaffRole.NURSE, StaffRole.ADMINISTRATOR)
    await node.service("staff").add("Ma Aye", words=WORDS, roles=roles)
    await clinic.post("/signin", person="Ma Aye", words=WORDS, to="/find")
    nurse = program(clinic, node.tokens.create("ward", staff="Ma Aye", may=("*",)).secret)
    closed = await node.closing.close(patient, bytes.fromhex(order["id"]))
    asked = {"patient": who, "record": closed.receipt.id.hex(), "reason": "typing-error"}
    at = f"/fhir/Medication/{drug['id']}"
    answers = [
        await nurse("POST", "/v1/patient.retract", asked),
        await nurse("PUT", at, {**drug, "code": {"text": "Iron"}}),
        await nurse("DELETE", at),
    ]
    refused = [answer.status == 403 for answer, _ in answers]
    for status in ("stopped", "entered-in-error"):
        file.write_text(json.dumps({**sent, "status": status}))
        with node.sessions._serving(
            next(e for e in node.sessions._everybody() if e.begun.name == "Ma Aye")
        ):
            done = await node.imports.fhir((file,), patient=patient, server="http://h.example/")
        refused.append("prescriber" in str(done.refused and done.refused[0].why))
    assert refused == [True] * 5


@pytest.mark.parametrize(
    "change",
    [{"status": "entered-in-error"}, {"meta": {"lastUpdated": "2020-01-01T00:00:00Z"}}, {}],
)
async def test_an_import_keeps_a_closed_entry_closed(
    clinic: Any, tmp_path: Any, change: Any
) -> None:
    """A withdrawn, an older and a newer version; the last makes no conflict."""
    node, file = clinic.node, tmp_path / "result.json"
    await clinic.post("/register", name="Khin Oo", sex="male", years="40")
    (patient,) = node.patients.known()
    sent = {"resourceType": "Observation", "id": "1", "status": "final", "code": {"text": "Rash"}}
    sent |= {"subject": {"reference": f"Patient/{patient.hex()}"}}
    for year, more in ((2021, {}), (2022, {"valueString": "worse", **change})):
        file.write_text(
            json.dumps({**sent, "meta": {"lastUpdated": f"{year}-01-01T00:00:00Z"}, **more})
        )
        await node.imports.fhir((file,), patient=patient, server="http://h.example/")
        if not more:
            await node.closing.close(patient, (await node.timelines.of(patient))[-1].id)
    items = await node.timelines.of(patient, bundles=True)
    copies = [each for each in items if b"worse" in (each.resource or b"")]
    assert [node.closing.is_closed(each.id) for each in copies] == [True]
    assert not any("conflict" in each.marks for each in items)


async def test_a_correction_is_as_closed_as_any_newest_version(clinic: Any) -> None:
    """Two versions can stand side by side."""
    node = clinic.node
    await clinic.post("/register", name="Khin Oo", sex="male", years="40")
    (patient,) = node.patients.known()
    raw = b'{"resourceType":"Condition","subject":{"display":"Khin Oo"},"code":{"text":"Rash"}}'
    first = await node.patients.add(raw, patient=patient)
    one, other = [await node.patients.amend(first.id, raw, reason="mistake") for _ in "ab"]
    await node.closing.close(patient, one.id)
    assert node.closing.is_closed((await node.patients.amend(other.id, raw, reason="mistake")).id)


@pytest.mark.parametrize(
    ("members", "is_told"),
    [
        (SECRET, True),
        ({"contact": [{"relationship": [{"text": "HIV supporter"}]}]}, True),
        ({"contact": [{"telecom": [{"system": "phone", "value": "09 55 (HIV nurse)"}]}]}, True),
        ({"identifier": [{"type": {"text": "HIV programme number"}, "value": "7"}]}, True),
        ({"text": {"div": "<div>Ms Oo, HIV positive</div>"}}, True),
        ({"name": [{"text": "Sida"}], "text": {"div": "<div>Ms <b>Sida</b></div>"}}, False),
        ({"contact": [{"name": {"text": "Sida"}, "address": {"text": "HIV clinic road"}}]}, False),
        ({"extension": [{"url": "x/patient-mothersMaidenName", "valueString": "Sida"}]}, False),
        ({"address": [{"text": "HIV ward, bed 3"}]}, True),
        ({"address": [{"line": ["Psychiatric ward 2"], "city": "Lashio"}]}, True),
        ({"address": [{"text": "艾滋病房3床"}]}, True),
        ({"address": [{"text": "Ban Sida, near the school", "city": "SIDA"}]}, False),
        ({"managingOrganization": {"display": "HIV clinic"}}, False),
        ({"telecom": [{"system": "email", "value": "sida@x.example"}, 7]}, False),
    ],
)
def test_names_of_people_and_places_are_no_secrets(members: Any, is_told: bool) -> None:
    """All else in a patient's details can be one."""
    assert bool(secrets_in_details(members)) == is_told


async def details_and_notes(node: Any, patient: bytes) -> tuple[Any, list[tuple[str, str]]]:
    items = await node.timelines.of(patient)
    assert not any(b"HIV" in each.resource for each in items if each.kind == "Patient")
    notes = [
        (json.loads(e.resource)["valueString"], node.patients._category_of(node.find(e.id)))
        for e in items
        if e.kind == "Observation"
    ]
    return json.loads(await node.people.known(patient)), notes


async def test_a_writer_may_leave_a_text_open(clinic: Any) -> None:
    """It outlasts other corrections; ``exposed`` lists it until somebody moves it."""
    node, phone = clinic.node, "0955 (HIV supporter)"
    typed = {"name": "Khin Oo", "sex": "male", "years": "40", "phone": phone}
    assert "Do not make this text confidential" in (await clinic.post("/register", **typed))[2]
    assert not node.patients.known()
    _, page, _ = await clinic.post("/register", **typed, seen_text=phone, open_text=phone)
    _, _, text = await clinic.post(f"{page}/who", **typed | {"phone": "0955 (has HIV)"})
    assert "Do not make this text confidential" in text
    await node.patients.register(family="Htun", phones=phone, leave_open=phone)
    for patient in node.patients.known():
        assert not (await node.patients.put_right(patient, gender="female")).closed
    found = (await node.closing.exposed(close=True)).entries
    assert {each.patient for each in found} == {*node.patients.known()}
    assert all("patient correct" in each.why_not and not each.closed for each in found)
    for patient in node.patients.known():
        assert (await node.patients.put_right(patient)).closed == (phone,)
    assert not (await node.closing.exposed()).entries


async def test_what_other_systems_send_moves_into_notes_too(clinic: Any, tmp_path: Any) -> None:
    """The sender is told, the town stays, and sending it again writes no second note."""
    node = clinic.node
    ask = program(clinic, node.tokens.create("lab", may=("*",)).secret)
    ward = {"address": [{"line": ["HIV ward"], "city": "Lashio"}]}
    sent = {"resourceType": "Patient", "name": [{"family": "Htun"}], **ward}
    _, told = await ask("POST", "/fhir/Patient/$validate", sent)
    assert told["issue"][0]["severity"] == "warning"
    answer, made = await ask("POST", "/fhir/Patient", sent)
    assert (answer.status, "restricted Observation" in answer.headers["Warning"]) == (201, True)
    answer, _ = await ask("PUT", f"/fhir/Patient/{made['id']}", sent | {"id": made["id"]})
    assert answer.status == 200
    entry = [{"resource": sent, "request": {"method": "POST", "url": "Patient"}}]
    for kind in ("batch", "transaction"):
        _, told = await ask(
            "POST", "/fhir/", {"resourceType": "Bundle", "type": kind, "entry": entry}
        )
        assert told["entry"][0]["response"]["outcome"]["issue"][0]["severity"] == "warning"
    (tmp_path / "who.json").write_text(json.dumps(sent))
    assert (await node.imports.fhir((tmp_path / "who.json",), new=True)).closed == 1
    await node.intake.set_source("emr")
    for number in (1, 2):
        (file := tmp_path / f"{number}.hl7").write_bytes(
            b"MSH|^~\\&|EMR|H|||2024030%d||ADT^A08|%d|P|2.5\r" % (number, number)
            + b"PID|1||77^^^H^MR||Zaw||19800101|F|||HIV ward^^Lashio\r"
        )
        await node.intake.hl7([file], source="emr")
    assert len(node.patients.known()) == 5
    for patient in node.patients.known():
        details, notes = await details_and_notes(node, patient)
        assert details["address"] == [{"city": "Lashio"}]
        assert [("HIV ward" in text, category) for text, category in notes] == [(True, "hiv_sti")]
    await node.exports.fhir(tmp_path / "out")


def test_a_form_says_of_what_it_has_too_many() -> None:
    """Not only how many it takes."""
    with pytest.raises(Invalid, match="at most 5000 questions and groups"):
        answers_of(MultiDict({f"[{number}": "" for number in range(5001)}))


async def test_details_that_name_a_secret_move_into_closed_notes(clinic: Any) -> None:
    """Numbers and contacts stay, so the patient can still be reached."""
    node, first, second = clinic.node, "0955 12 (HIV supporter)", "0966 (depression)"
    typed = {"name": "Khin Oo", "sex": "male", "years": "40", "phone": first}
    assert "will be saved as a confidential note" in (await clinic.post("/register", **typed))[2]
    _, page, _ = await clinic.post("/register", **typed, seen_text=first)
    await clinic.post(f"{page}/who", **typed | {"phone": second}, seen_text=second)
    details, notes = await details_and_notes(node, node.patients.known()[0])
    assert [each["value"] for each in details["telecom"]] == ["0966"]
    assert notes == [
        (f"telecom: phone, {first}", "hiv_sti"),
        (f"telecom: phone, {second}", "mental_health"),
    ]
    contact = {"name": {"family": "Su"}, "relationship": [{"text": "HIV treatment supporter"}]}
    rest = {"resourceType": "Patient", "name": [{"family": "Htun"}]}
    raw = json.dumps({**rest, **SECRET, "contact": [contact]}).encode()
    made = [await each(raw) for each in (node.patients.receive, node.cards.register)]
    assert set(made[0].closed) == {"HIV positive", "HIV treatment supporter"}
    later = (await node.patients.receive(json.dumps(rest).encode())).patient
    await node.patients.amend(node.people.newest(later), raw, reason="corrected")
    for patient in (later, *(each.patient for each in made)):
        details, notes = await details_and_notes(node, patient)
        assert details == {**rest, "contact": [{"name": {"family": "Su"}}]}
        assert [("HIV" in text, category) for text, category in notes] == [(True, "hiv_sti")] * 2
    assert not (await node.closing.exposed()).entries


async def test_a_correction_and_a_history_decrypt_once(clinic: Any, monkeypatch: Any) -> None:
    """The history is a reading all the same."""
    node, opened = clinic.node, list[bytes]()
    patient = (await node.patients.receive(family="Htun")).patient
    ask = program(clinic, node.tokens.create("lab", may=("*",)).secret)
    as_written = node.people.as_written
    await ask("GET", f"/fhir/Patient/{patient.hex()}/_history?_count=0")

    async def counted(life: Any) -> Any:
        opened.append(life[-1][0].id)
        return await as_written(life)

    monkeypatch.setattr(node.people, "as_written", counted)
    await ask("GET", f"/fhir/Patient/{patient.hex()}/_history")
    assert len(opened) == 1
    assert (await node.patients.put_right(patient, gender="male")).gender == "male"
    assert len(opened) == 2


@pytest.mark.promise("privacy.md", "For safety, these stay open")
async def test_pages_and_fhir_tell_which_pregnancy_entries_stay_open(
    clinic: Any, monkeypatch: Any, tmp_path: Any
) -> None:
    """The entry counts as another place's, which this one cannot close."""
    node = clinic.node
    (tmp_path / "form.json").write_text(json.dumps(DIAGNOSIS_FORM))
    await node.forms.load(str(tmp_path / "form.json"))
    patient = (await node.patients.receive(family="Htun", gender="female", age="28")).patient
    await node.visits.record(patient, last_period=node.desk.days.this_day() - 60)
    monkeypatch.setattr(node.closing, "_why_not", lambda record: "elsewhere")
    page, day = await clinic.find("Htun"), str(clinic_today(node))
    answers = {'["how"]': "Miscarriage", '["day"]': day}
    for path, typed in (
        ("end", {"how": "miscarriage", "day": day}),
        ("visit", {"diagnosis": "Miscarriage"}),
        ("form/urn:test:end", answers | {"seen": list(answers)}),
    ):
        text = (await clinic.post(f"{page}/{path}", **typed))[2]
        assert "still say that she is pregnant" in text
        assert "can change that: ask shan/mu" in text
    ask = program(clinic, node.tokens.create("lab", may=("*",)).secret)
    end = {"resourceType": "Condition", "code": {"text": "Miscarriage"}, "onsetDateTime": day}
    end["subject"] = {"reference": f"Patient/{patient.hex()}"}
    answer, _ = await ask("POST", "/fhir/Condition", end)
    assert "open entries still say" in answer.headers["Warning"]
    entry = [{"resource": end, "request": {"method": "POST", "url": "Condition"}}]
    for kind in ("batch", "transaction"):
        bundle = {"resourceType": "Bundle", "type": kind, "entry": entry}
        _, told = await ask("POST", "/fhir/", bundle)
        assert "open entries still say" in str(told["entry"][0]["response"]["outcome"])


async def test_searches_with_as_many_values_as_allowed_are_answered(clinic: Any) -> None:
    """SQLite limits the depth of an expression, and the selects in a union."""
    node = clinic.node
    patient = (await node.patients.receive(family="Htun")).patient
    await node.visits.record(patient, diagnoses=("Gout",))
    ask = program(clinic, node.tokens.create("lab", may=("*",)).secret)
    names = ",".join([*(f"a{n}" for n in range(499)), "Htun"])
    answer, found = await ask("GET", f"/fhir/Condition?subject:Patient.name={names}")
    assert (answer.status, len(found["entry"])) == (200, 1)
    patterns = [f"urn:epc:idpat:sgtin:0614141.{n:06}.*" for n in range(1_000)]
    query = {"MATCH_epc": patterns, "EQ_value": list(range(1_000))}
    assert (await ask("POST", "/epcis/queries", {"name": "wide", "query": query}))[0].status == 201
    assert (await ask("GET", "/epcis/queries/wide/events"))[0].status == 200


async def test_a_pharmacist_is_warned_without_the_words_of_a_closed_reaction(clinic: Any) -> None:
    """Its writer is told that other places are not warned."""
    node = clinic.node
    await node.medicines.adopt()
    who = {"patient": (await node.patients.receive(family="Htun", age="30")).patient.hex()}
    await node.service("staff").add("U Ba", words=WORDS, roles=(StaffRole.PHARMACIST,))
    nurse, pharmacist = (
        program(clinic, node.tokens.create(name, staff=name, may=("*",)).secret)
        for name in ("keeper", "U Ba")
    )
    report = {"what": "Rash; has HIV", "medicine": "amoxicillin", "serious": "hospital"}
    assert "an allergy too" in str((await nurse("POST", "/v1/reactions.report", who | report))[1])
    for ask, reads_it in ((nurse, True), (pharmacist, False)):
        _, told = await ask("POST", "/v1/medicines.check", who | {"medicine": "Amoxicillin"})
        assert (told["grave"], "HIV" in str(told)) == (True, reads_it)


@pytest.mark.promise("privacy.md", "A patient's forms say")
async def test_pages_name_the_readers_and_keep_a_choice_when_shown_again(clinic: Any) -> None:
    """A preview of too much text is refused."""
    node = clinic.node
    patient = (await node.patients.receive(family="Htun", age="30")).patient
    await node.medicines.adopt()
    page = await clinic.find("Htun")
    forms = "reaction", "outcome", "certificate", "traditional", "allergy", "visit", "file"
    for each in (*forms, "arrive", "readings", "who", "vaccines", "end", "operate"):
        below = re.split("(?:can|will) read this", await clinic.get(f"{page}/{each}"), maxsplit=1)[
            1
        ]
        assert "<button" in below.partition("</form>")[0], each
    typed = {"diagnoses": "Damp heat", "close_text": "Damp heat", "act": "check"}
    _, _, again = await clinic.post(f"{page}/traditional", **typed, ingredients="Da Zao 3 g")
    assert 'name="close_text" value="Damp heat" checked' in again
    assert 'value="Damp heat" checked' not in await clinic.get(f"{page}/reaction")
    await clinic.post(f"{page}/traditional", **typed)
    [saved] = [e for e in await node.timelines.of(patient) if b"Damp heat" in e.resource]
    assert node.closing.is_closed(saved.id)
    with pytest.raises(Invalid, match="65536 characters"):
        node.closing.audience(patient, ("cough " * 1_000,) * 11)


async def test_a_preview_tells_a_closed_diagnosis_only_to_carers(clinic: Any) -> None:
    """That counts as a reading."""
    node = clinic.node
    patient = (await node.patients.receive(family="Htun", age="30")).patient
    visit = await node.visits.record(patient, reasons=("Leprosy",), diagnoses=("Leprosy",))
    [illness] = [e.id for e in await node.timelines.of(patient) if e.kind == "Condition"]
    await node.closing.close(patient, illness)
    asked = {"patient": patient.hex(), "texts": ["Gout", "Leprosy"]}
    for role, is_told in ((StaffRole.RECEPTION, False), (StaffRole.NURSE, True)):
        added = await node.service("staff").add(role.value, words=WORDS, roles=(role,))
        ask = program(clinic, node.tokens.create(role.value, staff=role.value, may=("*",)).secret)
        _, told = await ask("POST", "/v1/patient.audience", asked)
        assert [each["closed"] for each in told["texts"]] == [False, is_told]
        assert (added.person in {e.actor for e in await node.audit.all_of(patient)}) == is_told
    other = (await node.patients.receive(family="Wang", age="30")).patient
    assert (await node.visits.move(visit.receipt.id, other)).moved_to == other, "by its old id"


@pytest.mark.promise("privacy.md", "A patient's forms say")
async def test_generated_forms_name_their_readers(clinic: Any) -> None:
    """With those who read even a secret."""
    for act, said in {
        "patient.add": "Everyone with access to this record can read this",
        "medicines.give": "names of medicines are never hidden",
        "vaccines.give": "even if they mention something confidential",
        "vaccines.reaction": "The county can read this text",
        "trials.fill": "The trial’s sponsor can always read this text",
        "prescription.issue": "the pharmacy or hospital that receives this text",
        "refer.result": "Both facilities can read this",
    }.items():
        assert said in await clinic.get(f"/acts/{act}"), act
    patient = (await clinic.node.patients.receive(family="Htun", age="30")).patient
    page = await clinic.get(f"/acts/patient.add?for={(await clinic.find('Htun')).split('/')[-1]}")
    assert f"Who will read this: <bdi>{clinic.node.closing.audience(patient).open_to[0]}" in page


async def test_a_closed_prescription_is_audited_as_closed(clinic: Any) -> None:
    """The patient sees that a secret was read, though the entry has no name."""
    node = clinic.node
    patient = (await node.patients.receive(family="Htun", age="30")).patient
    await node.prescriptions.issue(patient, "Zinc 20 mg", "1", days=3, directions="for HIV")
    added = await node.service("staff").add("Nu", words=WORDS, roles=(StaffRole.NURSE,))
    ask = program(clinic, node.tokens.create("Nu", staff="Nu", may=("*",)).secret)
    await ask("POST", "/v1/patient.timeline", {"patient": patient.hex()})
    hers = [each for each in await node.audit.all_of(patient) if each.actor == added.person]
    assert "hiv_sti" in {category for each in hers for category, _ in each.records}


async def test_a_serious_reaction_is_in_the_summary_and_the_letter(clinic: Any) -> None:
    """A mild one bars nothing."""
    node = clinic.node
    await node.medicines.adopt()
    child = (await node.patients.receive(family="Htun", age="3m")).patient
    for vaccine, words, serious in (("penta", "seizure", "hospital"), ("bcg", "swelling", None)):
        dose = (await node.vaccines.give(child, vaccine, lot="L1", happened=True)).receipt.id
        await node.vaccines.reaction(dose, words, serious=serious and SeriousReaction(serious))
    summary = await node.summaries.assemble(child)
    [(line,)] = [each.lines for each in summary.headings if each.section.name == "not_to_be_given"]
    assert "Serious reaction to Penta" in line
    assert "seizure" in line
    [pointer] = [each.lines for each in summary.headings if each.section.name == "allergies"]
    assert pointer == ("See below: some medicines must not be given",)
    assert summary.document.count(pointer[0].encode()) == 2, "in the narrative, and as the reason"
    letter = f"/refer?for={(await clinic.find('Htun')).split('/')[-1]}"
    typed = {"name": "Lashio", "question": "Why?", "with": "needed"}
    *_, page = await clinic.post(letter, to=ON_PAPER, **typed)
    assert "seizure" in page.partition("<h3>Do not give")[2].partition("</ul>")[0]
    assert "swelling" not in page


async def test_fhir_finds_a_nameless_entry_that_came_after_its_index(clinic: Any) -> None:
    """By a search for the patient, and in the whole record."""
    node = clinic.node
    await node.medicines.adopt()
    child = (await node.patients.receive(family="Htun", age="3m")).patient
    dose = (await node.vaccines.give(child, "penta", lot="L1", happened=True)).receipt.id
    ask = program(clinic, node.tokens.create("lab", may=("*",)).secret)
    for words, path in (
        ("seizure", f"/fhir/AdverseEvent?subject=Patient/{child.hex()}"),
        ("abscess", f"/fhir/Patient/{child.hex()}/$everything"),
    ):
        assert words not in str((await ask("GET", path))[1])
        await node.vaccines.reaction(dose, words)
        assert words in str((await ask("GET", path))[1])


async def test_a_refused_upload_keeps_what_was_closed_by_hand(clinic: Any) -> None:
    """Or the second try would file its title openly."""
    await clinic.node.patients.receive(family="Htun", age="30")
    address = f"{await clinic.find('Htun')}/file"
    form = FormData({"title": "Bruises", "close_text": "Bruises"}, default_to_multipart=True)
    async with clinic.client.post(address, data=form, headers={"Origin": clinic.origin}) as page:
        assert page.status == 400
        assert 'name="close_text" value="Bruises" checked' in await page.text()


@pytest.mark.lengthy
async def test_a_form_with_too_many_choices_or_parts_is_refused(clinic: Any) -> None:
    """The refusal names the bound; empty parts count too."""
    await clinic.node.patients.receive(family="Htun", age="30")
    address, ours = f"{await clinic.find('Htun')}/file", {"Origin": clinic.origin}
    for fields, is_multipart, bound in (
        ([("close_text", "a")] * 201, False, "than 200 values"),
        ([("open_text", "a" * 65_537)], True, "than 65536 characters"),
        ([("title", "")] * 10_001, False, "than 10000 values"),
        ([("title", "")] * 10_001, True, "than 10000 values"),
    ):
        form = FormData(fields, default_to_multipart=is_multipart)
        async with clinic.client.post(address, data=form, headers=ours) as page:
            assert page.status in (400, 413)
            assert bound in await page.text()
