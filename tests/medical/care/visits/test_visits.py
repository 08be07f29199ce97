"""Visits on real homes: written together, listed from records, by everybody at the clinic."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from p2pmed.errors import Invalid, Locked
from p2pmed.functions.answers import plain
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import (
    AllergyIntolerance,
    Correction,
    Demographics,
    PatientName,
    RecordAdd,
    ShredReason,
)
from p2pmed.medical.care.visits.argument_types import CallResult, Ended, Then
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.node.operations import Arguments, operation_of

PASSPHRASE = "for these tests only"
DAY_MS = 86_400_000


async def register(node, given="Mei", **more):
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(family="Wang", given=(given,)),),
        **{"birth_date": "1968-03-01", "phone": "000 555 0143", **more},
    )
    patient, _ = await node.patients.register(who)
    return patient


def ago(node, days):
    return node.desk.days.begins_ms(node.desk.days.this_day() - days)


async def missed(node, patient, days=10):
    """A visit long ago, and the next one planned ``days`` ago."""
    then = node.desk.days.this_day() - days
    return await node.visits.record(
        patient,
        reasons=("High blood pressure",),
        upper="184",
        lower="96",
        at=ago(node, days + 28),
        next_visit=then,
    )


async def test_a_visit_is_one_piece(opened_at):
    """Whoever has its Encounter has all of it; a log that was cut before it has no visit."""
    laptop = await opened_at("laptop")
    patient = await register(laptop)
    start = laptop.inner.replica.logs.next_seq(laptop.inner.replica.local_log.key)
    await laptop.visits.record(
        patient,
        reasons=("Fever",),
        diagnoses=("Malaria",),
        temperature="38,6",
        tests=("Malaria test: positive",),
        note="Lives by the bridge",
        gives=("Paracetamol",),
    )
    log_key = laptop.inner.replica.local_log.key
    end = laptop.inner.replica.logs.next_seq(log_key)
    written = [
        e for e in laptop.inner.replica.logs.entries(log_key, start, end) if e.kind == "record.add"
    ]
    assert all(isinstance(laptop.body(each), RecordAdd) for each in written)
    kinds = [item.kind for item in await laptop.patients.timeline(patient)][1:]
    assert kinds == [
        *("Observation", "Condition", "Observation", "ClinicalImpression"),
        *("MedicationDispense", "Encounter"),
    ]
    told = [json.loads(item.resource) for item in await laptop.patients.timeline(patient)]
    visit = f"Encounter/{told[-1]['id']}"
    assert {str(each.get("encounter", each.get("context"))) for each in told[1:-1]} == {
        str({"reference": visit})
    }


async def test_a_sign_that_was_ticked_is_in_the_record(opened_at):
    """Also if it puts nobody first by itself; a number that is put right later makes it count."""
    laptop = await opened_at("laptop")
    patient = await register(laptop)
    await laptop.visits.arrive(patient, signs=("Strong headache",))
    said = await laptop.visits.record(patient, upper="130", signs=("Confused",))
    assert not said.danger.words
    again = await laptop.visits._amend_measurement(said.measured[0].record, upper="190")
    assert set(again.danger.words) == {"Pressure, upper 190 mmHg", "Strong headache", "Confused"}
    other = await register(laptop, "Na")
    said = await laptop.visits.record(other, upper="14", pregnant=True)
    again = await laptop.visits._amend_measurement(said.measured[0].record, upper="144")
    assert again.danger.again  # as a pregnant woman's
    told = []
    for each in (patient, other):
        record = [json.loads(item.resource) for item in await laptop.patients.timeline(each)]
        told += [one["valueString"] for one in record if "valueString" in one]
    pregnant = "Pregnant, or gave birth in the last six weeks"
    assert told == ["Strong headache", "Confused", pregnant]
    strip = ("Urine strip, ketones: 3+",)
    said = await laptop.visits.record(await register(laptop, "Hla"), tests=strip)
    assert (said.danger.level, said.danger.words) == ("first", ("Ketones 3+ in the urine",))


async def test_nothing_that_was_typed_stops_a_visit(opened_at):
    """An impossible number is asked about, an unusual one is kept as not confirmed."""
    laptop = await opened_at("laptop")
    patient = await register(laptop)
    await laptop.visits.record(patient, weight="72.4")
    said = await laptop.visits.record(patient, weight="27.4", temperature="375", pulse="80")
    assert [(each.name, each.offers) for each in said.questions] == [
        ("weight", ("72.4",)),
        ("temperature", ("37.5",)),
    ]
    record = {each.name: each.record for each in said.measured}
    await laptop.visits._amend_measurement(record["weight"], weight="72.4")
    await laptop.visits._amend_measurement(record["temperature"], temperature="37.5")
    with pytest.raises(Invalid, match="that record contains only pulse"):
        await laptop.visits._amend_measurement(record["pulse"], weight="70")
    weight = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"system": "http://loinc.org", "code": "29463-7"}]},
        "valueQuantity": {"value": 160, "unit": "lb", "code": "[lb_av]"},
        "effectiveDateTime": "2020-01-01",
    }
    pounds = await laptop.patients.add(json.dumps(weight).encode(), patient=patient)
    with pytest.raises(Invalid, match="not a single measurement of"):
        await laptop.visits._amend_measurement(pounds.id)  # 160 kg would be wrong
    known = await laptop.visits.before(patient)
    assert {each.name: each.text for each in known.measured} == {
        "pulse": "80 a minute",
        "temperature": "37.5 °C",
        "weight": "72.4 kg",
    }
    tablets = "Metformin 500 mg, 60 tablets, 2 a day"
    day = laptop.desk.days.this_day()
    said = await laptop.visits.record(patient, gives=(tablets,), next_visit=day + 42)
    assert list(said.short) == [tablets]
    assert said.short == (await laptop.visits.before(patient)).lasts
    for wrong in ({}, {"weight": "70", "next_visit": laptop.desk.days.this_day()}):
        with pytest.raises(Invalid):
            await laptop.visits.record(patient, **wrong)


async def test_who_waits_is_seen_on_every_screen(opened_at, meet):
    """A phone at the door writes who came; the visit on the laptop ends the waiting on both."""
    door, laptop = await opened_at("door"), await opened_at("laptop")
    patient, child = await register(door), await register(door, "Li", birth_date="2024-06-01")
    for each in (patient, child):
        await door.patients._grant(each, laptop.keys.box_public)
    await door.visits.arrive(patient, reasons=("Cough",))
    await door.visits.arrive(child, signs=("Very sleepy",))
    await meet(door, laptop)
    today = await laptop.visits.today()
    assert [(each.name, each.level, each.text) for each in today.waiting] == [
        ("Li Wang", "first", ""),
        ("Mei Wang", "", "Cough"),
    ]
    await laptop.visits.record(child, temperature="39", done=Ended.TREATED)
    await laptop.visits.leave(patient)
    await meet(laptop, door)
    assert not (await door.visits.today()).waiting


async def test_a_danger_sign_stays_until_somebody_says_what_was_done(opened_at):
    """The visit does not end it, nor does a restart."""
    laptop = await opened_at("laptop")
    patient = await register(laptop)
    said = await laptop.visits.record(patient, upper="212", lower="110")
    assert (said.danger.level, said.danger.words) == ("first", ("Pressure, upper 212 mmHg",))
    assert (await laptop.visits.today()).waiting[0].danger == said.danger.words
    await laptop.visits.settle(patient, Ended.SENT)
    assert not (await laptop.visits.today()).waiting
    await laptop.visits.arrive(patient, reasons=("Headache",), signs=("Confused",))
    await laptop.visits.record(patient, upper="150", lower="90", done=Ended.TREATED)
    assert not (await laptop.visits.today()).waiting
    visit = json.loads((await laptop.patients.timeline(patient))[-1].resource)
    assert visit["reasonCode"][0]["text"] == "Headache"


async def test_missed_visits_and_what_a_call_told(opened_at, meet):
    """With telephone and the last pressure; off when a neighbour saw the person."""
    mu, tam = await opened_at("mu"), await opened_at("tam", place="shan/tam")
    late, moved, elsewhere = [await register(mu, name) for name in ("A", "B", "C")]
    for patient in (late, moved, elsewhere):
        await missed(mu, patient)
    (first, *_), today = (await mu.visits.today()).missed, await mu.visits.today()
    assert (first.late, first.phone, first.level) == (10, "000 555 0143", "first")
    assert first.text == "High blood pressure, last 184/96"
    assert today.counts["missed"] == 3
    await mu.visits.call(moved, CallResult.MOVED)
    await mu.patients._grant(elsewhere, tam.keys.box_public)
    await meet(mu, tam)
    await tam.visits.record(elsewhere, upper="150", lower="90")
    await meet(tam, mu)
    assert [each.patient for each in (await mu.visits.today()).missed] == [late]
    await mu.visits.call(late, CallResult.DIED)
    today = await mu.visits.today()
    assert (today.missed, [each.patient for each in today.confirm]) == ((), [late])
    await mu.patients._correct(late, Correction(died="yes"))
    assert not (await mu.visits.today()).confirm


async def test_who_was_registered_twice_has_come(opened_at):
    """Joined registrations are one person."""
    mu = await opened_at("mu")
    one, other = await register(mu), await register(mu)
    await missed(mu, one)
    await mu.visits.record(other, upper="150", lower="90")
    assert [each.patient for each in (await mu.visits.today()).missed] == [one]
    await mu.linking.link(one, other, reason="same-card")
    today = await mu.visits.today()
    assert (today.missed, today.counts["missed"]) == ((), 0)


async def test_nobody_s_record_is_read_before_they_come(opened_at, meet):
    """A neighbour's patient is a stranger here, until the day of the first visit."""
    mu, tam = await opened_at("mu"), await opened_at("tam", place="shan/tam")
    patient = await register(mu)
    await mu.patients._grant(patient, tam.keys.box_public)
    await mu.visits.record(patient, weight="72.4")
    await meet(mu, tam)
    assert not (await tam.visits.today()).results
    assert [read.author for read in tam.audit.of(patient)] == []
    said = await tam.visits.record(patient, weight="27.4")
    assert said.questions[0].offers == ("72.4",)
    assert {read.author for read in tam.audit.of(patient)} == {tam.key}


async def test_a_result_waits_until_somebody_has_read_it(opened_at, meet):
    """Opening it is not enough; what follows may be a call."""
    mu, hospital = await opened_at("mu"), await opened_at("h", role="hospital", place="shan")
    patient = await register(mu)
    await mu.patients._grant(patient, hospital.keys.box_public)
    await meet(mu, hospital)
    told = {
        "resourceType": "DiagnosticReport",
        "status": "final",
        "code": {"text": "HbA1c"},
        "conclusion": "8.1 %",
        "effectiveDateTime": "2026-12-01",
    }
    await hospital.patients.add(json.dumps(told).encode(), patient=patient)
    await meet(hospital, mu)
    (row,) = (await mu.visits.today()).results
    assert "HbA1c" in row.text
    await mu.visits.before(patient)
    assert (await mu.visits.today()).results
    await mu.visits.seen(row.record, then=Then.CALL)
    today = await mu.visits.today()
    assert (today.results, [each.patient for each in today.calls]) == ((), [patient])


async def test_yesterday_s_visit_ends_yesterday(opened_at):
    """The computer was off at night; the day of the visit stays."""
    laptop = await opened_at("laptop")
    patient = await register(laptop)
    await laptop.visits.arrive(patient, reasons=("Wound",), at=ago(laptop, 1))
    (row,) = (await laptop.visits.today()).open
    await laptop.visits.leave(patient)
    assert not (await laptop.visits.today()).open
    last = json.loads((await laptop.patients.timeline(patient))[-1].resource)
    assert last["period"] == {"start": row.day, "end": row.day}


async def test_the_lists_outlive_a_restart_and_show_nothing_to_a_thief(opened_at, tmp_path: Path):
    """Worked out once, sealed on the disk, and closed with the session."""
    laptop = await opened_at("laptop")
    patient = await register(laptop)
    await laptop.visits.arrive(patient, reasons=("Zoster",), signs=("Wants to die",))
    await laptop.visits.today()
    home = laptop.sessions.folder
    raw = b"".join(path.read_bytes() for path in home.rglob("*") if path.is_file())
    assert not [word for word in (b"Zoster", b"Wants to die", b"Wang") if word in raw]
    laptop.sessions.lock()
    with pytest.raises(Locked):
        await laptop.visits.today()
    await laptop.sessions._unlock_default(PASSPHRASE)
    assert (await laptop.visits.today()).waiting[0].text == "Read it in the record"


async def test_a_taken_back_record_is_on_no_list(opened_at):
    """Nor is what was erased, or what the patient closed."""
    laptop = await opened_at("laptop")
    patient = await register(laptop)
    receipt = await laptop.visits.arrive(patient)
    assert (await laptop.visits.today()).waiting
    await laptop.patients.retract(receipt.id, reason="wrong-patient")
    assert not (await laptop.visits.today()).waiting


async def test_the_same_over_http_and_on_the_command_line(opened_at):
    """Words and numbers as people type them."""
    laptop = await opened_at("laptop")
    patient = await register(laptop)
    asked = {"patient": patient.hex()[:8], "upper": "138", "lower": "84", "next": "4w"}
    done = operation_of(laptop, "visits.record")
    answer = await done(laptop, Arguments(asked, local=False), lambda told: None)
    assert plain(answer)["planned"] if not isinstance(answer, dict) else answer["planned"]


async def test_half_a_visit_is_none(opened_at, meet):
    """The line was cut before the last entry came: on the other screen the patient still waits."""
    door, laptop = await opened_at("door"), await opened_at("laptop")
    patient = await register(laptop)
    await laptop.patients._grant(patient, door.keys.box_public)
    await laptop.visits.arrive(patient, reasons=("Cough",))
    await meet(laptop, door)
    await laptop.visits.record(patient, temperature="38", diagnoses=("Bronchitis",))
    log_key, logs = laptop.inner.replica.local_log.key, laptop.inner.replica.logs
    first, end = door.inner.replica.logs.next_seq(log_key), logs.next_seq(log_key)
    last = max(e.seq for e in logs.entries(log_key, first, end) if e.kind == "record.amend")
    await door.import_entries(logs.read(log_key, first, last, bytes_max=2**20))
    assert [each.text for each in (await door.visits.today()).waiting] == ["Cough"]
    await door.import_entries(logs.read(log_key, last, end, bytes_max=2**20))
    assert not (await door.visits.today()).waiting


async def test_what_was_erased_or_closed_is_on_no_list(opened_at, meet):
    """And a new leave to read brings the patient back."""
    mu, door = await opened_at("mu"), await opened_at("door")
    erased, closed = await register(mu, "A"), await register(mu, "B")
    grant = await mu.patients._grant(closed, door.keys.box_public)
    for patient in (erased, closed):
        await mu.visits.arrive(patient)
    await mu.visits._unfinished.keep(erased, {"note": ["typed"]})
    assert len((await mu.visits.today()).waiting) == 2
    staff = [PersonKeys.generate(mu.inner.world.entropy) for _ in range(2)]
    await mu.erasure.shred(erased, reason=ShredReason.PATIENT_WISH, staff=staff)
    assert [each.patient for each in (await mu.visits.today()).waiting] == [closed]
    assert not mu.visits._unfinished.all()
    await meet(mu, door)
    assert [each.patient for each in (await door.visits.today()).waiting] == [closed]
    await mu.patients.revoke(closed, grant.id)
    await meet(mu, door)
    assert not (await door.visits.today()).waiting
    await mu.patients._grant(closed, door.keys.box_public)
    await meet(mu, door)
    assert [each.patient for each in (await door.visits.today()).waiting] == [closed]


@pytest.mark.parametrize("how", ["revoked", "expired"])
async def test_a_row_goes_with_the_grant_under_which_it_was_read(opened_at, meet, monkeypatch, how):
    """Also where the name stays open; and the name goes with the last grant."""
    mu, door = await opened_at("mu"), await opened_at("door")
    patient, now = await register(mu), door.opener.now_ms()
    reader = door.keys.box_public
    grant = await mu.patients._grant(patient, reader, until_ms=now + DAY_MS)
    only = (Category.DEMOGRAPHICS,)
    await mu.patients._grant(patient, reader, categories=only, until_ms=now + 3 * DAY_MS)
    await missed(mu, patient)
    await meet(mu, door)
    assert (await door.visits.today()).missed
    if how == "revoked":
        await mu.patients.revoke(patient, grant.id)
        await meet(mu, door)
    else:
        monkeypatch.setattr(door.desk, "now_ms", lambda: now + 2 * DAY_MS)
    assert not (await door.visits.today()).missed
    assert await door.visits._people([patient])
    monkeypatch.setattr(door.desk, "now_ms", lambda: now + 4 * DAY_MS)
    assert not await door.visits._people([patient])


async def test_an_erased_name_is_not_remembered(opened_at):
    """Though it was read in this session, and no list was asked for since."""
    mu = await opened_at("mu")
    patient = await register(mu)
    await mu.visits.today()
    assert await mu.visits._people([patient])
    staff = [PersonKeys.generate(mu.inner.world.entropy) for _ in range(2)]
    await mu.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=staff)
    assert not await mu.visits._people([patient])


async def test_a_pack_without_a_name_is_compared_with_allergies(opened_at, meet):
    """Its product has one: the visit is saved without it, and says what speaks against it."""
    mu, county = await opened_at("mu"), await opened_at("county", "county", "shan")
    gtin = "09506000134352"
    await meet(mu, county)
    await county.products.publish(f"gtin,name,unit,units\n{gtin},Amoxicillin 250 mg,tablet,20\n")
    await meet(mu, county)
    await mu.drugs.commission(gtin, "L1", "2090-03", ("A",))
    patient = await register(mu)
    await mu.patients.add(AllergyIntolerance(patient=patient, substance="Amoxicillin"))
    said = await mu.visits.record(patient, packs=(f"(01){gtin}(10)L1(21)A",))
    assert said.packs == ()
    assert said.held_because["Amoxicillin 250 mg"][0].startswith("Allergic to Amoxicillin")
    assert [lot.packs for lot in mu.drugs.stock().lots] == [1]


async def test_packs_leave_the_shelf_with_the_visit(opened_at):
    """Once, under the medicine's name; another patient's is not given, and the visit is saved."""
    mu = await opened_at("mu")
    patient, other, gtin = await register(mu), await register(mu, "B"), "09506000134352"
    await mu.drugs.commission(gtin, "L1", "2099-12-31", count=2, prefix="A")
    own, others = f"(01){gtin}(21)A0001", f"(01){gtin}(21)A0002"
    await mu.visits.record(other, packs=(others,))
    drugs = ("Amoxicillin 250 mg", "Iron")
    said = await mu.visits.record(patient, gives=drugs, packs=(own, others))
    assert said.given == drugs[:1]
    assert [each.partition(":")[0] for each in said.packs] == ["Iron"]
    again = await mu.visits.record(patient, gives=drugs[:1], packs=(own,))
    assert again.packs == ()
    (medicine,) = (await mu.visits.before(patient)).medicines
    assert medicine.startswith("Amoxicillin 250 mg")


async def test_who_has_come_and_has_a_new_date_is_no_longer_expected(opened_at):
    """A round does not go to her; and its list does not say what others must not read."""
    clinic = await opened_at("clinic")
    who = Demographics(patient=clinic.patients.new_pseudonym(), names=(PatientName(text="Mei"),))
    await clinic.patients.register(who)
    days = clinic.desk.days
    day, before = days.this_day(), days.begins_ms(days.this_day() - 28)
    await clinic.visits.record(who.patient, reasons=("Pregnancy check",), at=before, next_visit=day)
    assert await clinic.phones.round() == [(who.patient, "Planned visit")]
    await clinic.visits.record(who.patient, weight="61", next_visit=day + 5)
    assert await clinic.phones.round() == []


async def test_a_pregnancy_counts_from_its_record_until_after_the_birth(opened_at):
    """Nobody ticks it again; the clinic's own birth notice ends it."""
    clinic = await opened_at("clinic")
    patient, day = await register(clinic, birth_date="1999"), clinic.desk.days.this_day()
    await clinic.visits.record(patient, last_period=day - 280, at=ago(clinic, 90))
    assert (await clinic.visits.before(patient)).weeks == 40
    assert (await clinic.visits.record(patient, upper="168", lower="112")).danger.level == "first"
    await clinic.certificates.born(patient, day - 2, sex="female", place="Mu clinic")
    before = await clinic.visits.before(patient)
    assert (before.pregnant, before.weeks, "Bleeds" in before.signs) == (False, None, True)
    other = await register(clinic, "Na", birth_date="1999")
    said = await clinic.visits.record(other, reasons=("Pregnancy check",), upper="170", lower="90")
    assert said.danger.level == "first"
    said = await clinic.visits.record(other, last_period=day + 60)
    assert [each.name for each in said.questions] == ["last_period"]
    assert (await clinic.visits.before(other)).weeks is None
