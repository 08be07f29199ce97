"""How long a patient's keys stay open on a device: cards, passphrases, emergencies and erasure."""

from __future__ import annotations

import pytest
from homes import PASSPHRASE
from terminal import work_as

from p2pmed.errors import Denied, Invalid, NotFound, Unavailable
from p2pmed.functions.roles import EVERY_ROLE
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.record.access import lookups, pieces
from p2pmed.medical.record.access import opener as opening
from p2pmed.medical.record.access.ended_access import has_access_ended, revoking
from p2pmed.medical.record.access.patient_keys import opened_by_card
from p2pmed.medical.record.access.rights import change_in
from p2pmed.medical.record.emergency import Reason
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.keys.keyring import Category
from tests.medical.record.access.patients import add, audits, opens, register, with_card

WORDS = "what only she knows"
SECRET = Category.HIV_STI


def held(node):
    return [*node.opener._held]


async def locked_record(node, patient):
    """A record in a category that the patient has closed with a passphrase, which is open now."""
    receipt = await node.consent.passphrases.set(patient, SECRET, WORDS, cost=CHEAP)
    assert change_in(node, receipt.entry) == "passphrase"
    return await add(node, patient, category=SECRET)


async def test_a_passphrase_opens_for_the_person_it_was_told_to_until_she_leaves(opened_at):
    node = await opened_at("clinic")
    node.sessions._cost = CHEAP
    await node.sessions._device_staff.add("Aye", "seven other words", roles=EVERY_ROLE)
    patient, other = await register(node), await register(node)
    aye = await node.sessions.sign_in("seven other words", "Aye")
    with node.sessions._serving(aye):
        record = await locked_record(node, patient)
        assert (await opens(node, record), node.opener.beyond_views()) == ([True], [patient])
        assert not node.opener.opens_more(other)
        with node.opener.lasting():
            assert not node.opener.opens_more(patient)
    assert (await opens(node, record), node.opener.beyond_views()) == ([False], [])
    with pytest.raises(Denied):
        node.opener.unlock(patient, SECRET, bytes(32))
    await node.consent.passphrases.open(patient, SECRET, WORDS)
    with node.sessions._serving(aye):
        node.opener.ring(patient)
    node.sessions.sign_out(aye)
    assert (held(node), await opens(node, record)) == ([], [True])
    with node.sessions._serving(await node.sessions.sign_in("seven other words", "Aye")):
        assert await opens(node, record) == [False]


async def test_passphrases_are_forgotten_with_the_patient_the_session_or_their_number(
    opened_at, monkeypatch
):
    node = await opened_at("clinic")
    first, _ = patients = [await register(node) for _ in range(2)]
    records = [await locked_record(node, each) for each in patients]
    node.opener.forget(first)
    assert await opens(node, *records) == [False, True]
    monkeypatch.setattr(opening, "UNLOCKED_MAX", 1)
    await node.consent.passphrases.open(first, SECRET, WORDS)
    assert await opens(node, *records) == [True, False]
    node.sessions.lock()
    await work_as(node.sessions, PASSPHRASE)
    assert await opens(node, *records) == [False, False]


async def test_only_the_patients_read_last_stay_open_and_a_lock_closes_all(opened_at, monkeypatch):
    node, heard = await opened_at("clinic"), []
    first, second, third = [await register(node) for _ in range(3)]
    node.opener.forget()
    monkeypatch.setattr(opening, "CACHE_PATIENTS_MAX", 2)
    rings = [node.opener.ring(each) for each in (first, second)]
    assert node.opener.ring(second) is rings[1]
    await add(node, first)
    node.opener.ring(first)
    with node.opener.lasting():
        node.opener.ring(third)
    assert held(node) == [first, third]
    node.opener.at_forgetting.append(lambda: heard.append("forgotten"))
    token = node.opener.gate.announce([b"r" * 32])
    node.opener.gate.stored(token)
    node.sessions.lock()
    assert (held(node), heard, node.opener._unshared) == ([], ["forgotten"], set())
    assert not node.opener.gate.may(b"r" * 32)


async def test_keys_that_only_an_index_asked_for_leave_the_vault_after_it(opened_at):
    node = await opened_at("clinic")
    patients = [await register(node) for _ in range(3)]
    opener = node.opener
    opener.forget()
    with opener.lasting():
        rings = [opener.ring(each) for each in patients]
    opener.ring(patients[1])
    for patient, drop in zip(patients, (True, True, False), strict=True):
        opener.release(patient, drop=drop)
    opener.release(patients[2], drop=True)
    assert held(node) == patients[1:]
    assert rings[1].current(Category.GENERAL).mac(b"text")
    with pytest.raises(Denied):
        rings[0].current(Category.GENERAL).mac(b"text")


async def test_a_card_leaves_nothing_behind_and_opens_no_other_record(opened_at, meet):
    clinic, other = await opened_at("clinic"), await opened_at("other", place="shan/tam")
    made, own = await with_card(clinic), await register(other)
    await meet(clinic, other)
    hand, opener = await other.cards.open(made.card.text), other.opener
    with pytest.raises(Invalid, match="neither the patient's"), opened_by_card(other, own, hand):
        pass
    with opened_by_card(other, made.patient, None) as nothing:
        assert (nothing, opener.hand(made.patient)) == (None, None)
    with opened_by_card(other, made.patient, hand):
        opener.ring(made.patient)
        boxes = opener.secrets(made.patient)
        assert opener.beyond_views() == [made.patient]
        with other.reader.by_patient(), pytest.raises(Denied, match="another registration"):
            opener.ring(own)
        with opener.lasting():
            assert opener.hand(made.patient) is None
    assert (made.patient in held(other), opener._opened_besides()) == (False, {})
    [wrap] = [e for e in other.body(made.receipt.entry).wraps if e.grantee in boxes]
    with pytest.raises(Denied):
        opener.open_ring(boxes[wrap.grantee], wrap.wrapped, made.patient, "registration")


async def test_every_call_tells_an_unknown_patient_by_one_code(opened_at):
    clinic, nobody = await opened_at("clinic"), b"s" * 16
    for call in (
        lambda: clinic.prescriptions.issue(nobody, "Zinc 20 mg tablet", "1", times=1, days=10),
        lambda: clinic.patients.put_right(nobody, family="Wang"),
        lambda: clinic.visits.arrive(nobody),
    ):
        with pytest.raises(NotFound) as refused:
            await call()
        assert refused.value.code == "unknown-patient"


async def test_a_refusal_says_whether_the_patient_is_unknown_closed_or_erased(opened_at, meet):
    clinic, other = await opened_at("clinic"), await opened_at("other", place="shan/tam")
    made = await with_card(clinic)
    record = await add(clinic, made.patient)
    await meet(clinic, other)
    assert lookups.unreadable(other, b"s" * 16).code == "unknown-patient"
    assert "has no access" in str(lookups.unreadable(other, made.patient))
    with pytest.raises(NotFound, match="no such patient"):
        other.people.newest(b"s" * 16)
    with pytest.raises(Unavailable, match="not here yet"):
        pieces.parts_of(clinic.desk, [record.id])
    assert not has_access_ended(clinic.desk, made.patient)
    async with clinic.cards.present(made.card.text) as hand:
        await clinic.erasure.shred(made.patient, reason=ShredReason.UNLAWFUL, by=hand)
    clinic.opener._held[made.patient] = None
    assert (lookups.unreadable(clinic, made.patient).code, held(clinic)) == ("erased", [])
    assert (has_access_ended(clinic.desk, made.patient), has_access_ended(clinic.desk, b"")) == (
        True,
        False,
    )
    blank = clinic.find(record.id)
    assert pieces.is_erased(clinic.desk, blank)
    with pytest.raises(Denied, match="was erased"):
        pieces.must_be_whole(blank)


async def test_a_revoked_grant_ends_access_until_another_is_given(shared, meet):
    clinic, hospital, patient, record = shared
    [grant] = hospital.opener.grants(patient)
    await clinic.consent.revoke(patient, grant.id)
    await meet(clinic, hospital)
    assert (revoking(hospital.desk), revoking(clinic.desk)) == ([patient], [])
    assert hospital.opener.category_of(record, hospital.opener.revoked_ring(patient))
    assert len(clinic.opener.revoked_ring(patient)) == 0
    await clinic.consent.grant(patient, hospital.keys.box_public)
    await meet(clinic, hospital)
    assert revoking(hospital.desk) == []


def people(node):
    return [PersonKeys.generate(node.desk.entropy) for _ in range(2)]


async def test_an_emergency_is_audited_by_name_each_time_and_its_shares_go_with_it(opened_at, meet):
    desk, night = await opened_at("desk"), await opened_at("night")
    await meet(desk, night)
    staff = people(desk)
    await desk.emergency.publish({each.person: each.box_public for each in staff})
    record = await add(desk, patient := await register(desk))
    await meet(desk, night)
    glass, vault, taken = night.opener.glass, night.sessions._vault, []
    event = await night.emergency.open(patient, staff, reason=Reason.UNCONSCIOUS)
    with night.reader.nameless(), night.reader.once():
        assert await opens(night, record) == await opens(night, record) == [True]
    assert audits(night) == [("named", "ETREAT")] * 2
    assert night.opener.leave(patient)[0] == (event.opening,)
    vault.take_back = taken.extend
    glass.mend(patient, b"another emergency")
    assert (glass.patients(), taken) == ([patient], [])
    glass.smash(patient, event.opening, glass.keys(patient))
    assert len(taken) == len(staff)
    night.opener.forget()
    assert (glass.patients(), await opens(night, record)) == ([], [False])


async def test_keys_that_another_place_lent_count_only_within_their_emergency(opened_at, meet):
    clinic, hospital = await opened_at("clinic"), await opened_at("hospital", "hospital", "shan/h")
    await meet(clinic, hospital)
    ours, theirs = people(clinic), people(hospital)
    for node, staff in ((clinic, ours), (hospital, theirs)):
        await node.emergency.publish({each.person: each.box_public for each in staff})
    record = await add(clinic, patient := await register(clinic))
    await meet(clinic, hospital)
    ask = await hospital.emergency.asks.ask(patient, reason=Reason.UNCONSCIOUS, by=theirs[0])
    await meet(clinic, hospital)
    await clinic.emergency.asks.second(ask.id, by=ours[0])
    await meet(clinic, hospital)
    assert await opens(hospital, record) == [False]
    event = await hospital.emergency.asks.open(ask.id, by=theirs[0])
    hospital.sessions.lock()
    await work_as(hospital.sessions, PASSPHRASE)
    assert await opens(hospital, record) == [True]
    await hospital.emergency.close(event.opening)
    assert await opens(hospital, record) == [False]
    await clinic.consent.grant(patient, hospital.keys.box_public, purpose=opening.Purpose.EMERGENCY)
    await meet(clinic, hospital)
    assert await opens(hospital, record) == [True], "a grant that answers no request is no loan"
