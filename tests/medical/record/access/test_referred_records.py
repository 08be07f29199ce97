"""What a referral or a day's grant opens at another place, for how long, and what goes back."""

from __future__ import annotations

import json

import pytest

from p2pmed.errors import (
    Conflict,
    Denied,
    Invalid,
    InvalidTransaction,
    NotFound,
)
from p2pmed.functions.hooks import Result
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.access import case_texts, lent_records, record_batch, returned_records
from p2pmed.medical.record.access.case_texts import Islands
from p2pmed.medical.record.access.ended_access import has_access_ended
from p2pmed.medical.record.access.lent_records import LATE_DAYS, person_keys, record_keys
from p2pmed.medical.record.access.medicine_names import medicine_keys, sealing_key
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.referrals import REFERRAL_PURPOSE, ReferralSend
from tests.medical.record.access.patients import add, later, observation, opens, register, with_card


@pytest.fixture
async def referred(opened_at, meet):
    """A clinic refers a patient with the first of two records to a hospital that has no grant."""
    clinic, hospital = await opened_at("clinic"), await opened_at("hospital", "hospital", "shan/h")
    await meet(clinic, hospital)
    patient = await register(clinic)
    records = [await add(clinic, patient) for _ in range(2)]
    sent = await clinic.referrals.send(patient, "shan/h", reason="cough", records=[records[0].id])
    await meet(clinic, hospital)
    return clinic, hospital, patient, records, sent.receipt.id


@pytest.mark.promise("privacy.md", "Each access is logged")
async def test_a_referral_opens_its_records_until_it_is_closed_and_takes_late_answers(
    referred, meet, monkeypatch
):
    clinic, hospital, patient, records, referral = referred
    lent = hospital.opener.lent_records
    with pytest.raises(Denied):
        hospital.opener.read(records[0])
    assert await opens(hospital, *records) == [True, False]
    assert [each.author for each in hospital.audit.of(patient)] == [hospital.key]
    assert [*medicine_keys(hospital, patient)] == [lent.case_key(patient, referral)]
    assert len([*medicine_keys(clinic, patient)]) == 2
    assert lent.case_key(patient, records[0].id) is None
    assert clinic.opener.lent_records.way_back(patient) == b""
    with pytest.raises(Denied, match="mentions something confidential"):
        sealing_key(hospital, patient, Category.HIV_STI, needed=True)
    await clinic.referrals.close(referral)
    await meet(clinic, hospital)
    assert await opens(hospital, *records) == [False, False]
    assert returned_records.referral_for_return(hospital, patient, Category.GENERAL) == referral
    later(hospital, monkeypatch, LATE_DAYS * DAY_MS)
    assert lent.way_back(patient) == b""


async def test_few_referrals_keys_stay_open_and_none_after_a_lock(referred, meet, monkeypatch):
    clinic, hospital, patient, records, _ = referred
    await clinic.referrals.send(patient, "shan/h", reason="fever", records=[records[1].id])
    await meet(clinic, hospital)
    monkeypatch.setattr(lent_records, "REFERRALS_HELD_MAX", 1)
    hospital.opener.forget()
    assert await opens(hospital, *records) == [True, True]
    assert repr(hospital.opener.lent_records) == "<LentRecords of 1 referrals>"
    hospital.sessions.lock()
    assert repr(hospital.opener.lent_records) == "<LentRecords of 0 referrals>"


async def test_only_the_patients_own_records_go_along_and_her_details_whole_or_not(referred):
    clinic, _, patient, _, referral = referred
    anothers = await add(clinic, await register(clinic))
    for name, cause in ((referral, "no such record"), (anothers.id, "another patient")):
        with pytest.raises((Invalid, NotFound), match=cause):
            record_keys(clinic, patient, [name])
    assert [len(person_keys(clinic, patient, room=room)) for room in (0, 1)] == [0, 1]


async def test_a_result_goes_back_and_only_its_writer_corrects_it(referred, meet):
    clinic, hospital, patient, records, referral = referred
    together = RecordBatch(hospital, patient)
    for raw, instead in ((observation("HIV test"), b""), (observation("Cough"), records[0].id)):
        with pytest.raises(Denied):
            together.add(raw, instead=instead)
    (together := RecordBatch(hospital, patient)).add(observation("X-ray"))
    [first] = await together.write()
    (together := RecordBatch(hospital, patient)).add(
        observation("CT"), instead=first.id, reason="x"
    )
    [second] = await together.write()
    await meet(clinic, hospital)
    assert [each.id for each in await clinic.referrals._results(patient)] == [second.id]
    [withdrawal] = hospital.desk.logs.entries(
        first.entry.log_key, second.entry.seq - 1, second.entry.seq
    )
    pairs = returned_records.following(
        clinic, {withdrawal.id: first.id}, [referral, first.id, second.id]
    )
    assert [*pairs] == [(second.id, first.id)]
    with pytest.raises(Conflict, match="cannot be changed here"):
        returned_records.withdrawal(clinic, second.entry, "mistake")
    with pytest.raises(NotFound, match="referral is not known here"):
        returned_records.result_drafts(
            hospital, patient, records[0].id, read_resource(observation("CT")), before=0
        )


async def test_only_a_nullification_from_the_same_place_withdraws_a_result(shared):
    clinic, hospital, _, _ = shared
    result = Result(
        id=b"r" * 32, author=hospital.key, resource=b"{}", kind="Observation", occurred_ms=None
    )

    def standing(author, system=returned_records.RESULT, coding=returned_records.NULLIFY):
        target = [{"identifier": {"system": system, "value": result.id.hex()}}]
        members = {"target": target, "activity": {"coding": [coding]}, "reason": [{"text": "x"}]}
        raw = json.dumps({"resourceType": "Provenance"} | members).encode()
        note = Result(
            id=b"n" * 32, author=author, resource=raw, kind="Provenance", occurred_ms=None
        )
        return len(
            returned_records.without_withdrawn(
                returned_records.with_withdrawals(clinic, [result, note])
            )
        )

    assert standing(hospital.key) == 0
    assert standing(clinic.key) == 2
    assert standing(hospital.key, system="urn:other") == 2
    assert standing(hospital.key, coding={"code": "UPDATE"}) == 2


async def test_a_case_needs_a_carer_a_known_patient_and_a_known_place(referred, opened_at, meet):
    clinic, _, patient, records, referral = referred
    office, islands = await opened_at("office", "county", "shan"), Islands(clinic, REFERRAL_PURPOSE)
    await meet(clinic, office)
    islands.must_treat()
    with pytest.raises(Denied, match="cannot record treatment"):
        Islands(office, REFERRAL_PURPOSE).must_treat()
    with pytest.raises(NotFound, match="no such patient"):
        islands.own_parties(b"s" * 16)
    with pytest.raises(NotFound, match="no clinic, hospital or pharmacy"):
        case_texts.facility_parties(clinic.desk, "shan/nowhere")
    with pytest.raises(NotFound, match="no such case"):
        islands.entry(records[0].id, ReferralSend)
    entry, body = islands.entry(referral, ReferralSend)
    assert (islands.is_colleagues(entry), islands.is_colleagues(records[0])) == (False, False)
    key = islands.keys(patient, body.wraps).key
    assert islands.open(entry, body.sealed, key).resource
    with pytest.raises(Denied, match="was erased"):
        islands.open(entry.blanked(), body.sealed, key)
    with pytest.raises(Denied, match="was erased"):
        await islands.decoded(entry.blanked(), body.sealed, key, ReferralSend)
    clinic.find, clinic.urgent = lambda name: None, lambda: [records[0], entry]
    assert islands.entry(referral, ReferralSend)[0] is entry
    del clinic.find, clinic.urgent


def test_a_case_is_read_until_it_is_closed_or_its_time_has_come():
    case_texts.refuse_closed(b"", 0, 100)
    case_texts.refuse_closed(b"", 101, 100)
    for closed, until_ms, cause in ((b"closing", 0, "is closed"), (b"", 100, "has ended")):
        with pytest.raises(Denied, match=cause):
            case_texts.refuse_closed(closed, until_ms, 100)


async def test_resources_are_written_together_short_and_with_possible_dates(opened_at):
    node, done = await opened_at("clinic"), []
    patient = await register(node, birth_date="1990-05-01")
    together = RecordBatch(node, patient)
    with pytest.raises(InvalidTransaction, match="are allowed"):
        together.add(observation("x" * record_batch.RESOURCE_BYTES_MAX))
    for day in ("1990-04-30", "2990-01-01"):
        (wrong := RecordBatch(node, patient)).add(observation("Cough", effectiveDateTime=day))
        with pytest.raises(Invalid, match="date"):
            await wrong.write()

    async def step():
        done.append("step")

    earlier = await add(node, patient)
    together.restricted, together.afterwards = Category.HIV_STI, [step, step]
    plan = {"resourceType": "CarePlan", "status": "active", "intent": "plan"}
    raws = [observation("Cough"), json.dumps(plan | {"subject": {"display": "Htun"}}).encode()]
    assert [together.offer(raw) for raw in raws] == [0, 1]
    together.withdraw(earlier.id, patient, reason="mistake")
    receipts = await together.write()
    categories = [Category.GENERAL, Category.HIV_STI]
    assert [node.patients._category_of(each.entry) for each in receipts] == categories
    assert [each.category for each in together.filed] == categories
    assert (together.resources[0], done) == (raws[0], ["step"])
    assert [e.id for e in await node.timelines.of(patient) if e.retracted] == [earlier.id]


@pytest.mark.parametrize("ending", ["day", "lost card", "taken back"])
async def test_a_host_keeps_its_own_ordinary_records_of_a_guest(
    opened_at, meet, monkeypatch, ending
):
    """And who she is; unless she took the grant back."""
    home, host = await opened_at("home"), await opened_at("host", place="shan/tam")
    made = await with_card(home)
    patient, theirs = made.patient, await add(home, made.patient)
    await meet(home, host)
    hand = await host.cards.open(made.card.text)
    grant = await host.consent.treat(patient, card=hand, categories=(Category.HIV_STI,))
    ours, secret = await add(host, patient), await add(host, patient, category=Category.HIV_STI)
    records = made.receipt.entry, ours, secret, theirs
    assert await opens(host, *records) == [True] * 4
    await meet(home, host)
    if ending == "day":
        later(host, monkeypatch, DAY_MS)
    elif ending == "lost card":
        await home.cards.report_lost(patient, made.card.card)
    else:
        await home.consent.revoke(patient, grant.id)
    await meet(home, host)
    is_kept = ending != "taken back"
    assert await opens(host, *records) == [is_kept, is_kept, False, False]
    assert has_access_ended(host.desk, patient) == (not is_kept)
    host.sessions.lock()
    assert host.opener.lent_records._kept == {}


async def test_the_keys_of_former_guests_stay_open_only_up_to_a_number(
    opened_at, meet, monkeypatch
):
    home, host = await opened_at("home"), await opened_at("host", place="shan/tam")
    guests = [await with_card(home) for _ in range(3)]
    await meet(home, host)
    for each in guests:
        await host.consent.treat(each.patient, card=await host.cards.open(each.card.text))
    later(host, monkeypatch, DAY_MS)
    monkeypatch.setattr(lent_records, "REFERRALS_HELD_MAX", 1)
    lent, held = host.opener.lent_records, []
    for each in guests:
        assert lent.key(each.receipt.entry)
        held.append(len(lent._kept))
    assert held == [1, 2, 1]
