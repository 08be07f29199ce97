"""A correction follows what went along with a referral (``spec/care.md``, section 3c)."""

from __future__ import annotations

import asyncio
import json
from contextlib import aclosing, asynccontextmanager
from types import SimpleNamespace

import pytest
import skipping_time
from one_clinic import laptops_of
from served_pages import pages_of

from p2pmed.errors import Invalid
from p2pmed.functions.answers import plain
from p2pmed.functions.json_values import to_json
from p2pmed.identity.persons import PersonKeys
from p2pmed.kinds import transaction
from p2pmed.kinds.registry import Registry
from p2pmed.medical import (
    AllergyIntolerance,
    CaughtUp,
    ClinicVisit,
    Correction,
    LabTest,
    MedicationOrder,
    Observation,
    VisitDiagnosis,
    kinds,
)
from p2pmed.medical.care.inbox.formatters import item
from p2pmed.medical.care.referrals import corrections, entry_watch, service
from p2pmed.medical.care.referrals.later_stops import may_be_stop
from p2pmed.medical.care.referrals.onward_quotes import ReceivedQuote
from p2pmed.medical.care.visits.argument_types import Then
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.patient.chart import formatters as chart_words
from p2pmed.medical.record.access.addenda import EntryOutcome, QuotedEntry
from p2pmed.medical.record.access.quoted_copies import EntryCopy
from p2pmed.medical.record.erasure_rules import ShredReason, is_erased
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.testing import local_network
from p2pmed.values import replace
from p2pmed.wire.codec import Wire
from tests.medical.care.inbox.test_inbox import seen_form, words_of
from tests.medical.record.access.patients import observation, register
from tests.node.test_by_need import VILLAGE, referred, rest

SHARED = tuple(each for each in Category if each not in RESTRICTED_CATEGORIES)
ZINC = MedicationOrder(medicine="Zinc 20 mg tablet", dose=1, unit="tablet", times=1, days=10)
WITHHELD = ("withheld", "An entry that came with the referral is no longer shared.", "")


def ferritin(value):
    return observation("Ferritin", valueQuantity={"value": value, "unit": "ug/L"})


async def refer(sender, patient, to="shan/h", **more):
    """With all of the patient's entries."""
    items = await sender.timelines.of(patient)
    records = [each.id for each in items if each.kind != "Patient"]
    sent = await sender.referrals.send(patient, to, reason="Tired", records=records, **more)
    return sent.receipt.id


async def changes(node, referral):
    found = (await node.referrals.show(referral)).changes
    return sorted((each.change, each.text, each.before) for each in found)


async def lines(node, referral):
    return " ".join((await node.referrals.show(referral)).described.records)


async def everything(node, patient, referral):
    """All that a node's programs are told of a referred patient."""
    answers = (
        await node.referrals.show(referral),
        await node.inbox.of(patient, seen=True),
        await node.timelines.by_date(patient),
        await node.visits.today(),
        await node.hooks.referral_as_fhir(node.find(referral)),
    )
    return json.dumps([to_json(each) for each in answers[:-1]]) + str(answers[-1][1])


async def sign(node, patient):
    """Issue the prescription that waits on a visit's sheet."""
    await (
        unsigned_orders.kept(node, patient)[0][0]
        .order(node)
        .issue(patient, "known", (), extended=False)
    )
    await unsigned_orders.keep(node, patient)
    await node.referrals.overview()  # the end of any operation sends what is due


async def erase(node, patient, *records):
    staff = [PersonKeys.generate(node.desk.entropy) for _ in range(2)]
    await node.erasure.shred(patient, records, reason=ShredReason.UNLAWFUL, staff=staff)


@pytest.fixture
async def at(opened_at, meet):
    """A village's patient with a ferritin of 5.125, and a hospital."""
    mu, hospital = await opened_at("mu"), await opened_at("h", "hospital", "shan/h")
    await meet(mu, hospital)
    patient = await register(mu, birth_date="1970-01-05")
    record = (await mu.patients.add(ferritin(5.125), patient=patient)).id

    async def sync():
        await meet(mu, hospital)

    async def correct(old, value):
        amended = await mu.registration.replace(
            patient, old, ferritin(value), reason="typing-error"
        )
        return amended.receipt.id

    return SimpleNamespace(**locals())


@pytest.mark.parametrize("categories", [(), SHARED], ids=["single entries", "shared categories"])
async def test_the_page_marks_the_earlier_value_and_today_tells_of_it_until_seen(at, categories):
    mu, hospital, patient = at.mu, at.hospital, at.patient
    visit = ClinicVisit(tests=(LabTest("Hb", "5.1 g/dL"),), diagnoses=(VisitDiagnosis("Gout"),))
    saved = await mu.visits.save(patient, visit)
    referral = await refer(mu, patient, categories=categories)
    await at.sync()
    letter = await hospital.referrals._letter(referral)
    assert await changes(hospital, referral) == []
    await mu.visits.amend(saved.receipt.id, ClinicVisit(tests=(LabTest("Hb", "11.5 g/dL"),)))
    await at.sync()
    found = await changes(hospital, referral)
    assert ("corrected", "Hb: 11.5 g/dL", "Hb: 5.1 g/dL") in found
    assert [text for change, text, _ in found if change == "withdrawn" and "Gout" in text]
    assert await changes(mu, referral) == found
    gone = [e for e in (await hospital.referrals.show(referral)).changes if e.change == "withdrawn"]
    assert [line for each in gone for line in item(plain(each)) if "Withdrawn" in line]
    assert not [line for each in gone for line in item(plain(each)) if line.startswith("status")]
    assert await hospital.referrals._letter(referral) == letter
    async with pages_of(hospital) as pages:
        today = words_of(await pages.get("/today"))
        assert "Hb: 11.5 g/dL (before: Hb: 5.1 g/dL)" in today
        listed = await pages.get("/refer")
        assert "Changes to the record since the letter was sent" in await pages.get("/ward")
        path = listed.partition('class="name" href="')[2].partition('"')[0]
        page = await pages.get(path)
        changed, rest_of_it = words_of(page).split("Reason for referral")
        assert '<del><bdi class="value">Hb: 5.1' in page.replace("\xa0", " ")
        assert "Gout" in changed
        assert "Mark as seen, and call" not in today + changed
        assert [each in rest_of_it for each in ("11.5", "5.1 g", "Gout")] == [True, False, False]
        form = seen_form(page)
        await pages.post(f"/p/{form['who']}/inbox", **form)
    assert not (await hospital.visits.today()).results
    assert all(each.seen for each in (await hospital.referrals.show(referral)).changes)
    await at.sync()
    assert (await mu.referrals.show(referral)).results == 0  # reading it is no answer


async def test_of_two_corrections_the_last_stands_and_nothing_else_opens(at):
    referral = await refer(at.mu, at.patient)
    other = (await at.mu.patients.add(ferritin(700.25), patient=at.patient)).id
    await at.correct(other, 800.25)
    await at.sync()
    assert not (await at.hospital.visits.today()).results
    second = await at.correct(at.record, 11.5)
    await at.sync()
    with pytest.raises(Invalid, match="own clinic"):
        await at.hospital.visits.seen(second, then=Then.CALL)
    await at.hospital.visits.seen(second)
    await at.correct(second, 12.5)
    await at.sync()
    [item] = (await at.hospital.inbox.of(at.patient)).items
    assert (item.text, item.before) == ("Ferritin: 12.5 ug/L", "Ferritin: 5.125 ug/L")
    assert await lines(at.hospital, referral) == "Ferritin: 12.5 ug/L"
    assert "00.25" not in await everything(at.hospital, at.patient, referral)


async def test_a_correction_that_is_taken_back_is_told_too(at):
    referral = await refer(at.mu, at.patient)
    second = await at.correct(at.record, 11.5)
    await at.mu.patients.retract(second, reason="typing-error")
    await at.sync()
    assert await lines(at.hospital, referral) == "Ferritin: 5.125 ug/L"
    assert await changes(at.hospital, referral) == [("withdrawn", "Ferritin: 11.5 ug/L", "")]


async def test_an_entry_that_was_corrected_before_it_went_is_no_change(at):
    second = await at.correct(at.record, 11.5)
    sent = await at.mu.referrals.send(at.patient, "shan/h", reason="Tired", records=[second])
    await at.sync()
    assert await changes(at.hospital, sent.receipt.id) == []
    assert await changes(at.mu, sent.receipt.id) == []


async def test_nothing_follows_a_closed_referral(at):
    await at.mu.referrals.close(await refer(at.mu, at.patient))
    await at.correct(at.record, 11.5)
    assert "record.note" not in {each.kind for each in at.mu.desk.about(at.patient)}


@pytest.mark.parametrize("how", ["restricted", "erased"])
async def test_of_a_restricted_or_erased_entry_neither_value_shows(at, how):
    referral = await refer(at.mu, at.patient)
    second = await at.correct(at.record, 11.375)
    await at.sync()
    assert "11.375" in await everything(at.hospital, at.patient, referral)
    if how == "erased":
        await erase(at.mu, at.patient, second)
    else:
        await at.mu.closing.close(at.patient, second)
    await at.sync()
    assert await changes(at.hospital, referral) == [WITHHELD]
    assert "Ferritin" not in await everything(at.hospital, at.patient, referral)
    [item] = (await at.hospital.inbox.of(at.patient)).items
    assert len((await at.hospital.visits.today()).results) == 1
    await at.hospital.visits.seen(item.id)
    assert not (await at.hospital.visits.today()).results


async def test_an_entry_that_moves_into_a_category_that_was_shared_stays(at):
    referral = await refer(at.mu, at.patient, categories=[Category.HIV_STI])
    await at.mu.closing.close(at.patient, at.record, category=Category.HIV_STI)
    await at.sync()
    assert await lines(at.hospital, referral) == "Ferritin: 5.125 ug/L"
    assert await changes(at.hospital, referral) == []


async def test_without_the_new_version_the_old_value_is_marked_and_told_again_with_it(
    at, monkeypatch
):
    """As when the sender runs 0.8.0, and is then updated."""
    referral = await refer(at.mu, at.patient)
    with monkeypatch.context() as older:
        older.setattr(corrections, "_new_versions", lambda *_, **__: ())
        await at.correct(at.record, 11.5)
    await at.sync()
    [item] = (await at.hospital.inbox.of(at.patient)).items
    assert ("has not arrived" in item.text, item.before) == (True, "Ferritin: 5.125 ug/L")
    assert await lines(at.hospital, referral) == ""
    await at.hospital.visits.seen(item.id)
    assert not (await at.hospital.inbox.of(at.patient)).items
    sent = await corrections.due_addenda(at.mu, at.patient, referral, "shan/mu")
    await at.mu.desk.write_by_itself(sent)
    await at.sync()
    assert [e.text for e in (await at.hospital.inbox.of(at.patient)).items] == [
        "Ferritin: 11.5 ug/L"
    ]
    assert await corrections.due_addenda(at.mu, at.patient, referral, "shan/mu") == []


async def test_the_letter_has_a_new_version_that_the_receiver_reads_by_a_grant(at, monkeypatch):
    referral = await refer(at.mu, at.patient)
    await at.mu.consent.grant(at.patient, at.hospital.box_key)
    monkeypatch.setattr(corrections, "_new_versions", lambda *_, **__: ())
    await at.correct(at.record, 11.5)
    await at.sync()
    assert await lines(at.hospital, referral) == "Ferritin: 11.5 ug/L"


async def test_a_corrected_allergy_and_birth_date_reach_the_receivers_chart(at):
    allergy = AllergyIntolerance(patient=at.patient, substance="penicillin")
    record = (await at.mu.patients.add(allergy)).id
    referral = await refer(at.mu, at.patient)
    await at.sync()
    assert "penicillin" in str(to_json(await at.hospital.charts.show(at.patient)))
    await at.mu.patients.amend(record, replace(allergy, substance="aspirin"), reason="typing-error")
    await at.mu.patients._correct(at.patient, Correction(birth_date="1980-01-05"))
    await at.sync()
    chart = str(to_json(await at.hospital.charts.show(at.patient)))
    assert ("penicillin" in chart, "aspirin" in chart) == (False, True)
    case = await at.hospital.referrals.show(referral)
    assert case.birth_date == "1980-01-05"
    assert sorted(each.type for each in case.changes) == ["AllergyIntolerance", "Patient"]


async def test_an_undated_allergy_does_not_say_that_it_was_known_at_the_visit(at):
    await at.mu.medicines.adopt()
    order = replace(ZINC, medicine="Amoxicillin 500 mg tablet", times=3)
    await at.mu.visits.save(at.patient, ClinicVisit(orders=(order,)), because="known")
    await at.mu.patients.add(AllergyIntolerance(patient=at.patient, substance="penicillin"))
    [line] = chart_words._lines(to_json(await at.mu.charts.show(at.patient))["medicines"])
    assert line.endswith("(conflicts with an allergy)")


async def test_a_dose_that_a_visits_correction_rewrites_follows(at):
    await at.mu.medicines.adopt()
    saved = await at.mu.visits.save(at.patient, ClinicVisit(orders=(ZINC,)), because="known")
    referral = await refer(at.mu, at.patient)
    visit = ClinicVisit(orders=(replace(ZINC, times=2),))
    await at.mu.visits.amend(saved.receipt.id, visit, because="known")
    await at.sync()
    [(change, text, before)] = await changes(at.hospital, referral)
    assert (change, "twice" in text, "once" in before) == ("corrected", True, True)


async def test_a_withdrawn_entry_brings_no_other_of_its_visit(at):
    mu, patient = at.mu, at.patient
    await mu.medicines.adopt()
    iron, gout = replace(ZINC, medicine="Ferrous sulfate 200 mg tablet"), VisitDiagnosis("Gout")
    visit = ClinicVisit(diagnoses=(gout, VisitDiagnosis("Asthma")), orders=(ZINC, iron))
    saved = await mu.visits.save(patient, visit, because="known")
    items = (e for e in await mu.timelines.of(patient) if e.kind != "Encounter")
    records = [e.id for e in items if b"Gout" in e.resource or b"Zinc" in e.resource]
    only = {"records": records, "leave_out": ["medicines", "illnesses"]}
    sent = await mu.referrals.send(patient, "shan/h", reason="Tired", **only)
    visit = ClinicVisit(diagnoses=(VisitDiagnosis("Asthma"),), orders=(replace(iron, times=2),))
    await mu.visits.amend(saved.receipt.id, visit, because="known")
    await at.sync()
    assert [e[0] for e in await changes(at.hospital, sent.receipt.id)] == ["withdrawn"] * 2
    told = await everything(at.hospital, patient, sent.receipt.id)
    assert ("Asthma" in told, "Ferrous" in told) == (False, False)


async def test_a_prescription_that_a_visits_correction_writes_again_follows(at):
    await at.mu.medicines.adopt()
    order = replace(ZINC, at_pharmacy=True)
    saved = await at.mu.visits.save(at.patient, ClinicVisit(orders=(order,)), because="known")
    await sign(at.mu, at.patient)
    referral = await refer(at.mu, at.patient)
    stored = await at.mu.visits.read(saved.receipt.id)
    visit = replace(stored.visit, orders=(replace(stored.visit.orders[0], times=2),))
    await at.mu.visits.amend(stored.record, visit, because="known")
    await sign(at.mu, at.patient)
    await at.sync()
    [(change, text, before)] = await changes(at.hospital, referral)
    assert (change, "twice" in text, "once" in before) == ("corrected", True, True)
    assert "once" in (await at.hospital.referrals.show(referral)).text
    now = (await at.hospital.referrals._letter_now(referral)).text
    assert ("once" in now, "twice" in now) == (False, True)


def test_a_new_type_is_watched_without_being_listed():
    class Cancel(Wire):
        pass

    types = Registry([*kinds(), transaction("ward.cancel", Cancel)(lambda act, view: None)])

    def is_watched(kind, subject=bytes(16)):
        envelope = SimpleNamespace(subject=subject)
        return entry_watch.may_change(types, SimpleNamespace(kind=kind, envelope=envelope))

    changing = ("ward.cancel", "record.amend", "consult.withdraw", "surgery.note", "slot.note")
    assert all(map(is_watched, changing))
    assert not any(map(is_watched, ("record.add", "record.note", "audit.read", "access.grant")))
    assert is_watched("prescription.void", b"")
    assert not is_watched("ward.cancel", b"")


async def test_a_prescription_that_is_filled_is_no_change(at):
    mu, patient = at.mu, at.patient
    issued = await mu.prescriptions.issue(patient, "Amlodipine 5 mg", "1", days=7, because="known")
    referral = await refer(mu, patient)
    await mu.prescriptions.give(issued.receipt.id, box_empty=True, because="known")
    await at.sync()
    assert await changes(at.hospital, referral) == []


@pytest.mark.parametrize("how", ["cancelled", "restricted"])
async def test_a_prescription_that_the_letter_quotes_follows(at, how):
    mu, hospital, patient = at.mu, at.hospital, at.patient
    issued = await mu.prescriptions.issue(patient, "Amlodipine 5 mg", "1", days=30, because="known")
    referral = await refer(mu, patient)
    await at.sync()
    assert await changes(hospital, referral) == []
    if how == "cancelled":
        await mu.prescriptions.cancel(issued.receipt.id, "typing-error")
    else:
        await mu.closing.close(patient, issued.receipt.id)
    await at.sync()
    [found] = await changes(hospital, referral)
    assert "Amlodipine" in (await hospital.referrals._letter(referral)).text
    assert "Amlodipine" not in (await hospital.referrals._letter_now(referral)).text
    assert len((await hospital.visits.today()).results) == 1
    if how == "cancelled":
        assert (found[0], "Amlodipine" in found[1]) == ("withdrawn", True)
    else:
        assert found == WITHHELD
        assert "Amlodipine" not in await everything(hospital, patient, referral)
    async with pages_of(hospital) as pages:
        listed = await pages.get("/refer")
        page = await pages.get(listed.partition('class="name" href="')[2].partition('"')[0])
        assert "Amlodipine" not in page.partition("Reason for referral")[2]
        form = seen_form(page)
        await pages.post(f"/p/{form['who']}/inbox", **form)
    assert (await hospital.referrals.show(referral)).changes[0].seen


async def test_today_does_not_name_a_restricted_prescription_that_was_cancelled(at):
    mu, hospital, patient = at.mu, at.hospital, at.patient
    await mu.prescriptions.issue(patient, "Amlodipine 5 mg", "1", days=30, because="known")
    [issued] = [e.id for e in await mu.timelines.of(patient) if e.kind == "MedicationRequest"]
    await mu.closing.close(patient, issued)
    referral = await refer(mu, patient)
    await mu.prescriptions.cancel(issued, "typing-error")
    await at.sync()
    assert "Amlodipine" in str(await changes(hospital, referral))
    assert [each.text for each in (await hospital.visits.today()).results] == [
        "Read it in the record"
    ]


@pytest.fixture
def older_letter(monkeypatch):
    """A letter of 0.10.0 names no lists whose new entries follow."""
    monkeypatch.setattr(service, "_followed_key", lambda _: [])


@pytest.mark.usefixtures("older_letter")
@pytest.mark.parametrize("then", ["stopped", "new dose", "stop withdrawn", "another stopped"])
@pytest.mark.parametrize("goes", ["with its key", "quoted"])
async def test_a_later_stop_of_a_medicine_follows(at, goes, then):
    mu, hospital, patient = at.mu, at.hospital, at.patient
    if goes == "quoted":
        issued = await mu.prescriptions.issue(patient, "Warfarin 5 mg", "1", days=30)
    else:
        await mu.visits.save(patient, ClinicVisit(takes=("Warfarin 5 mg",)))
    referral = (await mu.referrals.send(patient, "shan/h", reason="Tired")).receipt.id
    if goes == "quoted":
        await mu.prescriptions.give(issued.receipt.id, box_empty=True, because="known")
    await mu.visits.save(patient, ClinicVisit(takes=("Zinc 20 mg",)))
    if then == "new dose":
        await mu.episodes.change(patient, "Warfarin", "Warfarin 3 mg", because="known")
    else:
        stop = await mu.episodes.stop(patient, "Zinc" if then == "another stopped" else "Warfarin")
    if then == "stop withdrawn":
        await mu.patients.retract(stop.receipt.id, reason="typing-error")
    await at.sync()
    taken = [each.text[:13] for each in (await hospital.charts.show(patient)).medicines.lines]
    assert taken == {"stopped": [], "new dose": ["Warfarin 3 mg"]}.get(then, ["Warfarin 5 mg"])
    if then != "stop withdrawn":
        assert bool(await changes(hospital, referral)) is (then != "another stopped")
    assert "Zinc" not in await everything(hospital, patient, referral)


@pytest.mark.usefixtures("older_letter")
@pytest.mark.parametrize("then", ["cured", "back again", "cure withdrawn", "another cured"])
async def test_the_later_end_of_an_illness_follows(at, then):
    mu, hospital, patient = at.mu, at.hospital, at.patient
    await mu.visits.save(patient, ClinicVisit(diagnoses=(VisitDiagnosis("Asthma"),)))
    referral = (await mu.referrals.send(patient, "shan/h", reason="Tired")).receipt.id
    await mu.visits.save(patient, ClinicVisit(diagnoses=(VisitDiagnosis("Psoriasis"),)))
    cure = await mu.episodes.cure(patient, "Psoriasis" if then == "another cured" else "Asthma")
    if then == "cure withdrawn":
        await mu.patients.retract(cure.receipt.id, reason="typing-error")
    if then == "back again":
        await mu.visits.save(patient, ClinicVisit(diagnoses=(VisitDiagnosis("Asthma"),)))
    await at.sync()
    current = {
        each.text.split()[0] for each in (await hospital.charts.show(patient)).problems.lines
    }
    assert current == (set() if then == "cured" else {"Asthma"})
    if then != "cure withdrawn":
        assert bool(await changes(hospital, referral)) is (then != "another cured")
    assert "Psoriasis" not in await everything(hospital, patient, referral)


async def test_a_stop_from_before_the_letter_is_no_change_since(at):
    mu, patient = at.mu, at.patient
    await mu.visits.save(patient, ClinicVisit(takes=("Warfarin 5 mg",)))
    await mu.episodes.stop(patient, "Warfarin")
    sent = await mu.referrals.send(patient, "shan/h", reason="Tired")
    earlier = [e for e in mu.desk.about(patient) if e.kind == "record.add"]
    assert earlier
    assert not any(may_be_stop(mu, each, mu.find(sent.receipt.id)) for each in earlier)


@pytest.mark.parametrize(("status", "said"), [("completed", "unchanged"), ("stopped", "corrected")])
def test_of_a_copy_whose_status_alone_changed_only_a_stop_is_passed_on(status, said):
    members = {"resourceType": "MedicationRequest", "status": status, "intent": "order"}
    members["medicationCodeableConcept"] = {"text": "Warfarin 5 mg"}
    copy = EntryCopy(record := bytes(32), bytes(16), bytes(32), 0, json.dumps(members).encode())
    received = ReceivedQuote(EntryOutcome.CORRECTED, [copy])
    assert received.update_of(QuotedEntry(record, b"an earlier line", False)).outcome == said


async def test_the_clinics_other_laptop_sends_its_correction(
    opened_at, meet, care_authority, tmp_path
):
    hospital = await opened_at("h", "hospital", "shan/h")
    async with laptops_of("invited", opened_at, meet, care_authority, tmp_path) as laptops:
        first, second = await laptops.open("A"), await laptops.open("B")
        await laptops.admit(first, second, hospital)
        patient = await register(first)
        record = (await first.patients.add(ferritin(5.125), patient=patient)).id
        referral = await refer(first, patient)
        await laptops.sync(first, second, hospital)
        await second.registration.replace(patient, record, ferritin(11.5), reason="typing-error")
        await laptops.sync(second, hospital)
    assert await lines(hospital, referral) == "Ferritin: 11.5 ug/L"


@pytest.mark.parametrize("categories", [(), SHARED], ids=["single entries", "shared categories"])
async def test_an_answer_that_is_corrected_twice_is_told_with_the_value_that_was_seen(
    at, categories
):
    mu, hospital, patient = at.mu, at.hospital, at.patient
    sent = await mu.referrals.send(patient, "shan/h", reason="Tired", categories=categories)
    await at.sync()
    answer = (await hospital.patients.add(ferritin(30), patient=patient)).id
    await at.sync()
    await mu.visits.seen(answer)
    for value in (40, 50):
        answer = (await hospital.patients.amend(answer, ferritin(value), reason="typing-error")).id
    await at.sync()
    case = await mu.referrals.show(sent.receipt.id)
    [item] = case.answer
    assert (item.text, item.before, item.seen) == ("Ferritin: 50 ug/L", "Ferritin: 30 ug/L", False)
    assert case.described.returned == ("Ferritin: 50 ug/L",)
    assert len((await mu.visits.today()).results) == 1


async def test_both_sides_count_an_answer_alike_and_an_erased_one_does_not_show(at):
    mu, hospital, patient = at.mu, at.hospital, at.patient
    referral = await refer(mu, patient, categories=SHARED)
    await at.sync()
    await hospital.visits.seen(at.record)
    answers = [(await hospital.patients.add(ferritin(e), patient=patient)).id for e in (30.125, 40)]
    await hospital.patients.retract(answers[1], reason="typing-error")
    await at.sync()
    assert [(await e.referrals.overview()).referrals[0].results for e in (mu, hospital)] == [1, 1]
    await erase(mu, patient, answers[0])
    assert "30.125" not in await everything(mu, patient, referral)


async def test_the_patients_erasure_takes_what_was_said_of_a_quoted_entry(at):
    mu, patient = at.mu, at.patient
    issued = await mu.prescriptions.issue(patient, "Amlodipine 5 mg", "1", days=30, because="known")
    referral, lent = await refer(mu, patient), mu.opener.lent_records
    await mu.prescriptions.cancel(issued.receipt.id, "typing-error")
    [quote] = lent.quotes(patient, referral)
    name = quote.subject(lent.case_key(patient, referral))
    await erase(mu, patient)
    assert is_erased(mu.state(), name)


async def test_the_receivers_feed_gets_a_new_version_whose_key_comes_late(at, monkeypatch):
    referral = await refer(at.mu, at.patient)
    with monkeypatch.context() as older:
        older.setattr(corrections, "_new_versions", lambda *_, **__: ())
        second = await at.correct(at.record, 11.5)
    await at.sync()
    async with aclosing(at.hospital.patients.changes(Observation)) as feed, asyncio.timeout(30):
        while not isinstance(await anext(feed), CaughtUp):
            pass
        due = await corrections.due_addenda(at.mu, at.patient, referral, "shan/mu")
        await at.mu.desk.write_by_itself(due)
        await at.sync()
        async for event in feed:
            if getattr(event, "records", ()):
                break
    assert [each.id for each in event.records] == [second]


@asynccontextmanager
async def county():
    async with local_network() as network:
        town = await network.open(network.home("hospital", place="shan/town"))
        mu = await network.open(network.home("clinic", place="shan/mu"), mesh=VILLAGE)
        for node in (town, mu):
            await node.found_mesh()
        await rest()
        yield town, mu


@pytest.mark.parametrize("remembered", [0, entry_watch.ARRIVED_MAX])
def test_a_correction_that_no_operation_follows_is_sent_in_the_background(remembered, monkeypatch):
    async def story(move_wall):
        async with referred() as (town, mu, patient, _, _):
            record = (await mu.patients.add(ferritin(5.125), patient=patient)).id
            referral = await refer(mu, patient, "shan/town")
            await rest()
            await mu.registration.replace(patient, record, ferritin(11.5), reason="typing-error")
            await rest()
            assert await lines(town, referral) == "Ferritin: 11.5 ug/L"

    monkeypatch.setattr(entry_watch, "ARRIVED_MAX", remembered)
    monkeypatch.setattr(entry_watch.CorrectionWatch, "note_written", lambda *_: None)
    skipping_time.run(story, 1)


def test_a_letter_that_names_an_outdated_version_is_followed_by_the_new_one():
    async def story(move_wall):
        async with county() as (town, mu):
            patient = await register(mu)
            record = (await mu.patients.add(ferritin(5.125), patient=patient)).id
            second = await mu.patients.amend(record, ferritin(11.5), reason="typing-error")
            sent = await mu.referrals.send(patient, "shan/town", reason="Tired", records=[record])
            await rest()
            [item] = (await town.referrals.show(sent.receipt.id)).changes
            assert (item.record, item.before) == (second.id, "Ferritin: 5.125 ug/L")

    skipping_time.run(story, 1)


@pytest.mark.parametrize("to", ["shan/town", "shan/mu"])
def test_corrections_cross_a_county_that_syncs_by_need(to):
    async def story(move_wall):
        async with county() as (town, mu):
            sender, receiver = (mu, town) if to == "shan/town" else (town, mu)
            patient = await register(sender)
            record = (await sender.patients.add(ferritin(5.125), patient=patient)).id
            issued = await sender.prescriptions.issue(
                patient, "Amlodipine 5 mg", "1", days=30, because="known"
            )
            referral = await refer(sender, patient, to)
            await rest()
            await sender.patients.amend(record, ferritin(11.5), reason="typing-error")
            await sender.prescriptions.cancel(issued.receipt.id, "typing-error")
            await rest()
            assert mu.desk.syncs_by_need
            found = await changes(receiver, referral)
            assert [change for change, *_ in found] == ["corrected", "withdrawn"]
            assert found[0][1] == "Ferritin: 11.5 ug/L"
            assert receiver.timelines.missing(patient) == 0

    skipping_time.run(story, 1)
