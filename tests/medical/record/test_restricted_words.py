"""A diagnosis that was restricted by hand restricts what repeats it, by every writer and way."""

import json

import pytest
from markers import MARKER, Planter, acts
from one_device import keep_on_one_device
from ways_in import by_python, http_way

from p2pmed.errors import Invalid, InvalidTransaction
from p2pmed.functions.columns import answer_lines
from p2pmed.medical import Category, Demographics, Observation, PatientName
from p2pmed.medical.care.appointments.contents import seal_visitor
from p2pmed.medical.care.prescriptions.contents import seal_prescribed
from p2pmed.medical.care.surgery.texts import text_drafts
from p2pmed.medical.care.vaccines.reactions import next_secret
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.fhir.secrecy import RestrictedWords, with_restriction_choices
from p2pmed.medical.public_health.trials import packets
from p2pmed.medical.record.access import case_texts
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.record_category import record_sealer, with_category
from p2pmed.medical.record.decided_entries import sealed_category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES

ORDINARY = [
    each for each in Category if each not in RESTRICTED_CATEGORIES and each is not Category.CONSENT
]
PID = "PID|1||77123||Wang||19800101|F"


def resource(kind, text, patient=b"", **more):
    status = {"status": "final"} if kind != "Condition" else {}
    about = {"subject": {"reference": f"Patient/{patient.hex()}"}} if patient else {}
    return {"resourceType": kind, **status, "code": {"text": text}, **about, **more}


def raw(*given, **more):
    return json.dumps(resource(*given, **more)).encode()


def hl7(file, kind, *segments):
    head = f"MSH|^~\\&|LAB|H|||20240301||{kind}|{file.stem}|P|2.5"
    file.write_bytes("\r".join((head, PID, *segments, "")).encode())
    return file


async def text_at(node, patient, *, closed=True):
    items = await node.patients.timeline(patient)
    items = items if closed else await node.timelines.without_closed(items)
    return b" ".join(each.resource or b"" for each in items).decode()


async def restrict(node, patient, illness):
    diagnosis = await node.patients.add(raw("Condition", illness, patient), patient=patient)
    return (await node.closing.close(patient, diagnosis.id)).receipt.id


@pytest.fixture
async def places(opened_at, meet, tmp_path):
    """A clinic, a neighbour that reads the ordinary record, and a patient with leprosy."""
    clinic, north = await opened_at("Mu"), await opened_at("north", "clinic", "shan/north")
    await clinic.intake.set_source("lab")
    await clinic.intake.hl7([hl7(tmp_path / "admitted.hl7", "ADT^A04")], source="lab")
    [patient] = clinic.patients.known()
    await meet(clinic, north)
    await clinic.consent.grant(patient, north.box_key, categories=ORDINARY)
    await restrict(clinic, patient, "Leprosy")
    clinic.opener.forget()  # as after a restart
    return clinic, north, patient


class ByPython(Planter):
    secret = "Leprosy"
    call = staticmethod(by_python)


class ByCommand(Planter):
    secret = "Leprosy"


@pytest.mark.parametrize("way", [ByPython, pytest.param(ByCommand, marks=pytest.mark.slow)])
async def test_no_operation_writes_the_word_where_a_neighbour_reads_it(places, meet, tmp_path, way):
    clinic, north, patient = places
    day = clinic.desk.days.this_day() + 7
    await clinic.appointments.offer(clinic.key, "Ward", day, at=(540, 600, 660), weeks=1)
    slot = clinic.appointments.free().times[0].slot.hex()
    known = {"patient": patient.hex(), "any device": ["north"], "appointment.book slot": slot}
    planter = way(tmp_path, known, [])
    for function, act in acts(writing=True):
        is_hers = any(each.name == "patient" for each in act.parameters)
        is_open = act.name in ("correct", "died") and act.function in ("patient", "certificate")
        is_asked = (
            (is_hers or act.function in ("visits", "surgery")) and act.writes and planter.left(act)
        )
        if is_asked and not is_open and function in clinic.offered():
            await planter._plant(clinic, function, act)
    await meet(clinic, north)

    def named(text):
        found = (planter.markers[each.lower()] for each in MARKER.findall(text))
        return {f"{act.operation} {each.name}" for act, each in found if not each.says.seen_by}

    own = named(await text_at(clinic, patient))
    assert len(own) > 50
    assert own >= {"visits.answer words", "visits.record signs", "prescription.issue directions"}
    assert own >= {"visits.save visit", "visits.amend visit", "surgery.implant name"}
    assert named(await text_at(north, patient)) == set()
    assert named(await text_at(clinic, patient, closed=False)) == set()


async def test_no_feed_and_no_plain_call_does_either(places, meet, tmp_path):
    clinic, north, patient = places
    await clinic.submit(
        Observation(
            patient=patient,
            code="Leprosy by submit",
            value="yes",
            effective="2024-03-01",
            category="exam",
        )
    )
    await clinic.patients.add(raw("Observation", "Leprosy by add"), patient=patient)
    first = await clinic.patients.add(raw("Observation", "Ulcer"), patient=patient)
    await clinic.patients.amend(first.id, raw("Observation", "Leprosy by amend"), reason="wrong")
    (file := tmp_path / "result.json").write_bytes(raw("Observation", "Leprosy by file", patient))
    await clinic.imports.fhir(file, patient=patient)
    result = "OBR|1||O1|X^Leprosy by message^L|||20240301", "OBX|1|ST|Y^Leprosy line^L||yes||||||F"
    await clinic.intake.hl7([hl7(tmp_path / "result.hl7", "ORU^R01", *result)], source="lab")

    def bundle(kind, way):
        url = f"urn:uuid:0000000{len(way) % 10}-0000-4000-8000-000000000000"
        panel = resource(
            "DiagnosticReport", f"Leprosy by {way}", patient, result=[{"reference": url}]
        )
        line = resource("Observation", f"Smear of the {way}", patient)
        entries = [{"resource": panel}, {"fullUrl": url, "resource": line}]
        for each in entries if kind == "transaction" else ():
            each["request"] = {"method": "POST", "url": each["resource"]["resourceType"]}
        return json.dumps({"resourceType": "Bundle", "type": kind, "entry": entries}).encode()

    await clinic.patients.add(bundle("collection", "bundle"), patient=patient)
    posted = {"/fhir/Observation": raw("Observation", "Leprosy by create", patient)}
    async with http_way(clinic) as (_, client):
        for path, body in (posted | {"/fhir": bundle("transaction", "transaction")}).items():
            headers = {"Content-Type": "application/fhir+json"}
            async with client.post(path, data=body, headers=headers) as answer:
                assert answer.status < 300, await answer.text()
    clinic.opener.forget()
    written = RecordBatch(clinic, patient)  # it has not read the words yet
    written.add(raw("Observation", "An ordinary entry"))
    written.add(raw("Observation", "Leprosy by together"))
    await written.write()
    await meet(clinic, north)

    own, theirs = await text_at(clinic, patient), await text_at(north, patient)
    ways = "submit add amend file message bundle create transaction together"
    assert [way for way in ways.split() if f"Leprosy by {way}" not in own] == []
    assert ("An ordinary entry" in theirs, "Leprosy" in theirs, "Smear" in theirs) == (
        True,
        False,
        False,
    )


async def test_only_a_persons_choice_gives_words_and_a_writers_choice_wins(places):
    clinic, _, patient = places
    label = {"security": [{"code": "R"}]}
    await clinic.patients.add(raw("Condition", "Other", patient, meta=label), patient=patient)
    cough = raw("Condition", "Cough", patient, note=[{"text": "Leprosy?"}])
    await clinic.patients.add(cough, patient=patient)
    await clinic.visits.record(patient, diagnoses="Gout", close="Gout")
    opened = await restrict(clinic, patient, "Scabies")
    assert (await clinic.restricted.words(patient)).words == ("Leprosy", "Gout", "Scabies")
    await clinic.closing.open(patient, opened)
    assert (await clinic.restricted.words(patient)).words == ("Leprosy", "Gout")

    withdrawn = await restrict(clinic, patient, "Psoriasis, guttate")
    await clinic.patients.take_back(patient, withdrawn, reason="error")
    assert (await clinic.restricted.words(patient)).hints_at("Psoriasis was entered in error")

    chosen = await clinic.patients.add(
        raw("Observation", "Leprosy"), patient=patient, category=Category.GENERAL
    )
    left = await clinic.visits.question(patient, "Is it leprosy?", leave_open="Is it leprosy?")
    assert not any(map(clinic.closing.is_closed, (chosen.id, left.id)))
    for seal in (record_sealer(clinic, patient), with_category):
        with pytest.raises(TypeError, match="only after `decide_categories`"):
            seal(read_resource(raw("Observation", "Leprosy")))
    for seal in (seal_visitor, seal_prescribed):
        with pytest.raises(TypeError, match="only after `decide_entry_category`"):
            seal("Leprosy", usual=None, place=None, entropy=None)
    with pytest.raises(TypeError, match="only after `decide_entry_category`"):
        next_secret(clinic, patient, None)
    with pytest.raises(TypeError, match="only after `decide_entry_category`"):
        clinic.vaccines._events.written("Leprosy", "bcg", 0, "", b"", secret=None, dose=b"")
    with pytest.raises(TypeError, match="only after `decide_entry_category`"):
        packets.packed(packets.Item("", "", "Leprosy"), bytes(32), ())
    with pytest.raises(TypeError, match="only after `decide_entry_category`"):
        await clinic.disputes._sealed(patient, chosen.id, "Leprosy")
    with pytest.raises(TypeError, match="only after `decide_entry_category`"):
        case_texts.Islands(clinic, "").seal_text(b"Leprosy", kind="a/b", key=None, patient=patient)
    with pytest.raises(TypeError, match="only after `decide_categories`"):
        await text_drafts(clinic, patient, read_resource(raw("Observation", "Leprosy")), None)


async def test_readers_of_a_case_go_by_the_writers_decision_and_not_by_the_words(opened_at, meet):
    """The writer restricts a harmless word, and leaves open one that restricts by itself."""
    clinic, colleague = await opened_at("Mu"), await opened_at("Mu 2")
    hospital = await opened_at("town", "hospital", "shan/town")
    await meet(clinic, colleague, hospital)
    await clinic.consent.renew()
    await keep_on_one_device(clinic)
    who = Demographics(patient=clinic.patients.new_pseudonym(), names=(PatientName(text="Htun"),))
    patient, _ = await clinic.patients.register(who)
    texts = [f"{word} {way}" for word in ("Zebra", "HIV") for way in ("reply", "result", "note")]
    chosen = {"close": ["Zebra"], "leave_open": [*texts[3:], "HIV talk"]}
    with with_restriction_choices(**chosen):
        sent = (await clinic.referrals.send(patient, "shan/town", reason="HIV talk")).receipt.id
        asked = (await clinic.consultations.ask(patient, hospital.box_key, "HIV talk")).id
    await meet(clinic, colleague, hospital)
    await hospital.referrals.accept(sent)
    for word in ("Zebra", "HIV"):
        plan = raw("Procedure", "Repair", patient, status="preparation")
        operation = (await hospital.surgery.plan(patient, plan)).id
        with with_restriction_choices(**chosen):
            await hospital.consultations.reply(asked, f"{word} reply")
            await hospital.referrals.return_result(
                sent, raw("Condition", f"{word} result", patient)
            )
            await hospital.surgery.note(operation, f"{word} note")
    await meet(clinic, colleague, hospital)

    async def seen(node, **how):
        told = await text_at(node, patient, **how)
        return [each for each in texts if each in told]

    assert await seen(clinic) == texts
    assert await seen(clinic, closed=False) == await seen(colleague) == texts[3:]
    assert (await colleague.referrals._letter(sent)).reason == "HIV talk"
    assert (await colleague.consultations.question(asked)).words == "HIV talk"
    assert (await clinic.closing.exposed()).entries == ()


@pytest.mark.parametrize(
    ("kind", "category"),
    [
        ("a/b;open", None),
        ("a/b;hiv_sti", Category.HIV_STI),
        ("a/b;of_a_later_version", Category.MENTAL_HEALTH),
        ("a/b", Category.REPRODUCTIVE),
    ],
)
def test_only_a_text_of_an_earlier_version_is_judged_by_its_reader(kind, category):
    assert sealed_category(kind, lambda: Category.REPRODUCTIVE) is category


async def test_a_laptop_without_the_key_is_told_that_it_cannot_check(places, opened_at, meet):
    clinic, north, patient = places
    laptop = await opened_at("Mu 2")
    who = Demographics(patient=clinic.patients.new_pseudonym(), names=(PatientName(text="Li"),))
    other, _ = await clinic.patients.register(who)
    await meet(clinic, laptop)
    for each in (patient, other):
        await clinic.consent.grant(each, laptop.box_key, categories=ORDINARY)
    await meet(clinic, laptop, north)

    async def is_told(node, whom):
        receipt = await node.patients.add(raw("Observation", "Ulcer"), patient=whom)
        return receipt.request_notes.restriction_unchecked

    assert any(each.resource is None for each in await laptop.patients.timeline(patient))
    asked = (laptop, patient), (laptop, other), (clinic, patient), (north, patient)
    assert [await is_told(*each) for each in asked] == [True, False, False, False]
    issued = await laptop.prescriptions.issue(patient, "Zinc 20 mg", "1", days=3)
    assert issued.request_notes.restriction_unchecked
    [line] = answer_lines({"restriction_unchecked": True}, list)
    assert "patient exposed" in line

    await clinic.consent.facility.publish([clinic.key, laptop.key])
    for reason in ("Ulcer", "Leprosy"):
        sent = await clinic.referrals.send(patient, "shan/north", reason=reason)
        await meet(clinic, laptop)
        shown = await laptop.referrals.show(sent.receipt.id)
        assert shown.reason == {"Ulcer": "Ulcer"}.get(reason)

    [hidden] = [
        e.id
        for e in await clinic.patients.timeline(patient)
        if clinic.closing.is_closed(e.id) and not e.superseded
    ]
    await clinic.closing.open(patient, hidden)
    await meet(clinic, laptop)
    assert not await is_told(laptop, patient)


@pytest.mark.parametrize(
    ("restricted", "text", "is_found"),
    [
        ("麻风", "麻风病复查", True),
        ("بهاق", "مريض البهاق", True),
        ("البهاق", "بهاق", True),
        ("Seizure", "two seizures", True),
        ("Myopathies", "myopathy", True),
        ("Huntington's disease", "Huntingtons disease", True),
        ("Vitiligo", "Known since 2019 (L80)", True),
        ("Gout", "goutte", False),
        ("MS", "symptoms", False),
        ("Type 1 diabetes", "Type 2 diabetes", False),
    ],
)
def test_a_word_is_found_in_its_other_forms(restricted, text, is_found):
    assert bool(RestrictedWords((restricted,), ("L80",)).hints_at(text)) == is_found


@pytest.mark.parametrize(
    ("restricted", "text", "resembles"),
    [
        ("Epilepsy", "Known epileptic", True),
        ("Psoriasis", "psoriatic plaques", True),
        ("Gout", "gouty toe", True),
        ("Épilepsie", "crise épileptique", True),
        ("Epilepsy", "epistaxis", False),
        ("Gout", "ragout", False),
        ("MS", "MSU sent", False),
        ("Hepatitis B", "hepatic pain", False),
    ],
)
def test_a_derived_word_resembles_the_diagnosis(restricted, text, resembles):
    assert RestrictedWords((restricted,)).resemble(resource("Observation", text)) == resembles


async def test_a_public_reason_does_not_take_the_word_nor_a_withdrawal_anothers_record(places):
    clinic, _, patient = places
    entry = await clinic.patients.add(raw("Observation", "Ulcer"), patient=patient)
    with pytest.raises(Invalid, match="every facility"):
        await clinic.patients.retract(entry.id, reason="was-leprosy")
    who = Demographics(patient=clinic.patients.new_pseudonym(), names=(PatientName(text="Li"),))
    other, _ = await clinic.patients.register(who)
    with pytest.raises(InvalidTransaction, match="another patient's"):
        await clinic.patients._take_back_all(other, [entry.id], reason="error")
    with pytest.raises(InvalidTransaction, match="days: a whole number"):
        await clinic.medicines.give(patient, "Paracetamol 500 mg", "1", times=1, days=-3)
    await clinic.patients.retract(entry.id, reason="typing-error")


async def test_what_an_earlier_version_left_open_is_listed_and_closed(places, monkeypatch):
    clinic, _, patient = places

    async def no_words(patient):
        return RestrictedWords()

    with monkeypatch.context() as earlier:
        earlier.setattr(clinic.restricted, "for_writer", no_words)
        left = await clinic.patients.add(raw("Observation", "Leprosy ulcer"), patient=patient)
    [found] = (await clinic.closing.exposed(close=True)).entries
    assert (found.record, found.closed) == (left.id, True)


async def test_a_panels_lines_come_back_from_a_hospital_restricted(opened_at, meet, monkeypatch):
    clinic, hospital = await opened_at("Mu"), await opened_at("town", "hospital", "shan/town")
    who = Demographics(patient=clinic.patients.new_pseudonym(), names=(PatientName(text="Htun"),))
    patient, _ = await clinic.patients.register(who)
    await meet(clinic, hospital)
    await clinic.referrals.send(patient, "shan/town", reason="Weight loss")
    await meet(clinic, hospital)

    async def send(client, kit):
        url = "urn:uuid:00000000-0000-4000-8000-000000000000"
        panel = resource(
            "DiagnosticReport", f"HIV tests {len(kit)}", patient, result=[{"reference": url}]
        )
        entries = [
            {"resource": panel},
            {"fullUrl": url, "resource": resource("Observation", kit, patient)},
        ]
        for each in entries:
            each["request"] = {"method": "POST", "url": each["resource"]["resourceType"]}
        sent = {"resourceType": "Bundle", "type": "transaction", "entry": entries}
        async with client.post("/fhir", json=sent) as answer:
            assert answer.status == 200, await answer.text()
        await meet(clinic, hospital)

    async with http_way(hospital) as (_, client):
        await send(client, "Determine")
        assert "Determine" in await text_at(clinic, patient)
        assert "Determine" not in await text_at(clinic, patient, closed=False)
        assert (await clinic.closing.exposed()).entries == ()
        monkeypatch.setattr(case_texts, "with_category", lambda each: each.raw)
        await send(client, "Uni-Gold")
    [found] = (await clinic.closing.exposed()).entries
    assert (found.kind, "make it confidential" in found.why_not) == ("Observation", True)
    await clinic.closing.close(patient, found.record)
    assert (await clinic.closing.exposed()).entries == ()
