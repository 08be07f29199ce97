"""An entry is as restricted as the order, the visit or the referral that it follows from."""

import time
from functools import partial

import pytest
from served_pages import pages_of

from p2pmed.medical import Category
from p2pmed.medical.record.policy import ORDINARY
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference


def days_ago(days):
    return int(time.time() - days * 86_400) * 1000


def found(kind, text, patient, **more):
    about = {"patient" if kind == "AllergyIntolerance" else "subject": patient_reference(patient)}
    status = {"status": "final"} if kind == "Observation" else {}
    return fhir_json(resourceType=kind, code={"text": text}, **status, **about, **more)


async def read_at(node, patient):
    return b" ".join(e.resource or b"" for e in await node.patients.timeline(patient)).decode()


async def on_paper(node, patient):
    return (await node.summaries.make(patient)).document


async def entry_with(node, patient, text, kind=""):
    items = await node.timelines.of(patient)
    named = (e for e in items if text.encode() in (e.resource or b"") and not e.superseded)
    return next(each for each in named if kind in ("", each.kind))


@pytest.fixture
async def places(opened_at, meet):
    """A clinic, a neighbour with an ordinary grant, and their patient."""
    clinic, north = await opened_at("Mu"), await opened_at("north", "clinic", "shan/north")
    await meet(clinic, north)
    made = await clinic.registration.receive(
        family="Khin", given=["Su"], birth_date="1985-04-05", gender="female"
    )
    await clinic.consent.grant(made.patient, north.box_key, categories=ORDINARY)
    return clinic, north, made.patient


async def test_a_finished_course_restricts_no_later_one_and_an_allergy_stays_open(places, meet):
    clinic, north, patient = places
    course = partial(clinic.medicines.give, patient, "Paracetamol 500 mg", "1", times=3, days=3)
    await clinic.visits.record(
        patient,
        diagnoses=["HIV infection", "Hypertension"],
        tests=["Penicillin skin test: positive", "Blood sugar: 6 mmol/L", "Skin smear: bacilli"],
        gives=["Riboflavin 20 mg, 30 tablets"],
        at=days_ago(20),
    )
    await course(at=days_ago(20))  # outside the form, on the day of that visit
    await meet(clinic, north)
    read = await read_at(north, patient)
    assert all(each in read for each in ("Hypertension", "Penicillin", "Blood sugar"))
    assert [each for each in ("Paracetamol", "bacilli") if each in read] == []

    saved = await clinic.visits.record(
        patient, gives=["Riboflavin 20 mg, 30 tablets"], because="refill"
    )
    assert len(saved.given) == 1
    await course(because="checked")
    await meet(clinic, north)
    read = await read_at(north, patient)
    assert ("Paracetamol" in read, "Riboflavin" in read) == (True, False)
    assert [each[:4] for each in saved.closed] == ["Ribo"]  # and the nurse is told


async def test_a_restricted_visit_does_not_close_ordinary_treatments(places, meet):
    clinic, north, patient = places
    visit = partial(clinic.visits.record, patient, because="checked")
    await visit(diagnoses=["Hypertension"], gives=["Amlodipine 5 mg, 30 tablets"], at=days_ago(90))
    gives = ["Amlodipine 5 mg, 31 tablets", "Paracetamol 500 mg, 10 tablets", "Riboflavin 5 mg, 9"]
    await visit(diagnoses=["Gonorrhoea"], gives=gives, at=days_ago(60))
    gives = ["Amlodipine 10 mg, 30 tablets", "Paracetamol 500 mg, 12 tablets"]
    await visit(diagnoses=["Sprained ankle"], gives=gives, note="Rest the foot", at=days_ago(2))
    await visit(gives=["Riboflavin 5 mg, 9"])
    await meet(clinic, north)
    read = await read_at(north, patient)
    assert [each for each in (*gives, "31 tablets", "Rest the foot") if each not in read] == []
    assert [each for each in ("10 tablets", "Riboflavin") if each in read] == []


@pytest.mark.parametrize("illness", ["HIV disease", "Leprosy"], ids=["by words", "by hand"])
async def test_a_restricted_diagnosis_of_no_visit_restricts_no_visit(places, meet, illness):
    clinic, north, patient = places
    visit = partial(clinic.visits.record, patient, because="checked")
    await visit(diagnoses=["Hypertension"], gives=["Amlodipine 5 mg, 30 tablets"], at=days_ago(40))
    added = await clinic.patients.add(found("Condition", illness, patient), patient=patient)
    if illness == "Leprosy":
        assert (await clinic.closing.close(patient, added.id)).copies == 0
    assert (await clinic.closing.exposed()).entries == ()

    saved = await visit(diagnoses=["Cough"], gives=["Zinc 20 mg, 5 tablets"], note="Drink more")
    assert saved.closed == ()
    await meet(clinic, north)
    read = await read_at(north, patient)
    assert [each for each in ("Amlodipine", "Zinc", "Drink more") if each not in read] == []
    assert illness not in read


async def test_the_visit_form_says_that_refills_are_closed(places):
    clinic, _, patient = places
    async with pages_of(clinic) as site:
        form = f"{await site.find('Khin')}/visit"
        assert "If you refill a confidential" not in await site.get(form)
        await clinic.visits.record(patient, diagnoses=["Depression"], at=days_ago(20))
        assert "If you refill a confidential" in await site.get(form)


async def test_a_medicine_that_is_opened_by_hand_ends_the_chain(places):
    clinic, _, patient = places
    supply = ["Amlodipine 5 mg, 30 tablets"]
    await clinic.visits.record(patient, diagnoses=["HIV infection"], gives=supply, at=days_ago(30))
    await clinic.closing.open(patient, (await entry_with(clinic, patient, "Amlodipine")).id)
    assert (await clinic.visits.record(patient, gives=supply)).closed == ()
    assert (await clinic.closing.exposed()).entries == ()


async def test_closing_a_visits_reason_closes_its_note_its_medicine_and_the_refill(places, meet):
    clinic, north, patient = places
    supply = ["Phenobarbital 30 mg, 30 tablets"]
    visit = {"reasons": ["Epilepsy follow-up"], "note": "No fit since May", "weight": "57.5"}
    await clinic.visits.record(patient, **visit, gives=supply, at=days_ago(30))
    await clinic.visits.record(patient, gives=supply, note="Sleeps well", because="A refill")
    await clinic.closing.close(patient, (await entry_with(clinic, patient, "Epilepsy")).id)
    await meet(clinic, north)
    read = await read_at(north, patient)
    assert "57.5" in read
    assert [e for e in ("Epilepsy", "No fit", "Phenobarbital", "Sleeps") if e in read] == []


async def test_a_refill_that_an_earlier_version_left_open_is_listed_and_closed(places, monkeypatch):
    clinic, _, patient = places
    supply = ["Dolutegravir 50 mg, 30 tablets"]
    await clinic.visits.record(patient, diagnoses=["HIV infection"], gives=supply, at=days_ago(200))
    with monkeypatch.context() as patch:
        patch.setattr("p2pmed.medical.record.access.record_category._can_seal", lambda *_: False)
        await clinic.visits.record(patient, gives=supply)
    assert "Dolutegravir" in await on_paper(clinic, patient)
    [listed] = (await clinic.closing.exposed(close=True)).entries
    assert (listed.category, listed.closed) == (Category.HIV_STI, True)
    assert "Dolutegravir" not in await on_paper(clinic, patient)


@pytest.mark.promise("privacy.md", "On that page you can also keep")
async def test_a_visited_clinics_entries_stay_off_the_home_clinics_papers(places, meet):
    clinic, north, patient = places
    await clinic.visits.record(patient, diagnoses=["Leprosy"], close=["Leprosy"], at=days_ago(9))
    await meet(clinic, north)
    await north.visits.record(patient, diagnoses=["Leprosy"], gives=["Dapsone 100 mg, 30 tablets"])
    await north.visits.record(patient, diagnoses=["Vitiligo"], gives=["Tacrolimus 1 mg, 9 tablets"])
    await meet(clinic, north)
    paper = await on_paper(clinic, patient)
    assert [each in paper for each in ("Leprosy", "Dapsone", "Vitiligo")] == [False, False, True]

    vitiligo = await entry_with(clinic, patient, "Vitiligo", "Condition")
    async with pages_of(clinic) as site:
        path = await site.find("Khin")
        page = (await site.get(path)).partition("Visits and records")[2]
        at = next(
            e for e in page.split('href="') if "Vitiligo" in e and "/e/" in e.partition(">")[0]
        )
        at = at.partition('"')[0]
        assert "Hide this entry from our lists and printouts" in await site.get(at)
        await site.post(f"{at}/readers", act="close")
        assert "This entry is hidden from our lists and printouts" in await site.get(at)
    clinic.opener.forget()  # as after a restart
    paper = await on_paper(clinic, patient)
    assert ("Vitiligo" in paper, "Tacrolimus" in paper) == (False, False)
    assert (await clinic.visits.record(patient, reasons=["Vitiligo"])).closed == ("Vitiligo",)
    await meet(clinic, north)
    assert "Vitiligo" in await on_paper(north, patient)

    assert (await clinic.closing.open(patient, vitiligo.id)).only_here
    assert "Tacrolimus" in await on_paper(clinic, patient)


@pytest.mark.parametrize("shared", [(), ORDINARY, (*ORDINARY, Category.MENTAL_HEALTH)], ids=len)
async def test_the_answer_to_a_restricted_referral_is_restricted(places, opened_at, meet, shared):
    clinic, north, patient = places
    hospital = await opened_at("town", "hospital", "shan/town")
    await meet(clinic, hospital)
    await clinic.visits.record(patient, diagnoses=["Leprosy"], close=["Leprosy"], at=days_ago(9))
    await clinic.referrals.send(patient, "shan/town", reason="Leprosy", categories=shared)
    await meet(clinic, hospital)
    await hospital.patients.add(found("AllergyIntolerance", "Dapsone", patient), patient=patient)
    remark = found("Observation", "Haemoglobin", patient, valueString="low since the red tablets")
    await hospital.patients.add(remark, patient=patient)
    saved = await hospital.visits.record(
        patient, reasons=["Numb hands"], diagnoses=["Neuritis"], weight="57.5", note="Thick nerves"
    )
    await meet(clinic, north, hospital)
    told = ("red tablets", "Numb", "Neuritis", "Thick")
    assert saved.withheld == ()
    read, paper = await read_at(clinic, patient), await on_paper(clinic, patient)
    assert [each for each in told if each not in read] == []
    assert ("Dapsone" in paper, "57.5" in paper) == (True, True)
    elsewhere = paper + await read_at(north, patient)
    assert [each for each in told if each in elsewhere] == []
    assert (await clinic.restricted.words(patient)).words == ("Leprosy",)
    assert (await clinic.visits.record(patient, reasons=["Neuritis"])).closed == ("Neuritis",)


async def test_a_specialists_answer_is_as_restricted_as_the_question(places, meet):
    clinic, north, patient = places
    for question, answer in (("Is this HIV?", "Begin the red ones"), ("A cough", "Give honey")):
        asked = await clinic.consultations.ask(patient, north.box_key, question)
        await meet(clinic, north)
        await north.consultations.reply(asked.id, answer)
        await meet(clinic, north)
        assert (await entry_with(clinic, patient, answer)).is_restricted is ("HIV" in question)


async def test_a_text_to_close_that_no_entry_has_is_a_warning(places):
    clinic, _, patient = places
    for typed, is_warned in (("Vitilgo", True), ("Vitiligo", False)):
        saved = await clinic.visits.record(patient, diagnoses=["Vitiligo"], close=[typed])
        assert (typed in saved.request_notes.no_match) is is_warned


@pytest.mark.parametrize("illness", ["HIV disease", "Leprosy"], ids=["by words", "by hand"])
async def test_a_programs_visit_without_a_period_has_its_complaint_closed(places, meet, illness):
    clinic, north, patient = places
    add, name = partial(clinic.patients.add, patient=patient), "ab" * 16
    visit = {"status": "finished", "class": {"code": "AMB"}, "reasonCode": [{"text": "Sores"}]}
    subject = patient_reference(patient) if illness == "Leprosy" else None
    await add(fhir_json(resourceType="Encounter", id=name, subject=subject, **visit))
    added = await add(
        found("Condition", illness, patient, encounter={"reference": f"Encounter/{name}"})
    )
    if illness == "Leprosy":
        await clinic.closing.close(patient, added.id)
    await clinic.closing.exposed(close=True)
    await meet(clinic, north)
    assert "Sores" in await read_at(clinic, patient)
    assert "Sores" not in await read_at(north, patient)
