"""A referral does not undo a withdrawal by the way, and a notice tells nothing of the record."""

import re

import pytest
from served_pages import pages_of

from p2pmed.errors import Conflict
from p2pmed.medical import Category
from p2pmed.medical.pages.hidden_parts import HiddenPart, hidden_part
from p2pmed.medical.record.referrals import Urgency

HOSPITAL = "shan/town"


@pytest.fixture
async def world(opened_at, meet):
    clinic = await opened_at("Mu")
    hospital = await opened_at("Town", "hospital", HOSPITAL)
    patient, _ = await clinic.patients.register(family="Wang", birth_date="1975-03-04")
    await meet(clinic, hospital)
    return clinic, hospital, patient


async def refer(clinic, patient, **more):
    return await clinic.referrals.send(patient, HOSPITAL, reason="Cough", **more)


async def must_ask(clinic, patient):
    with pytest.raises(Conflict) as refused:
        await refer(clinic, patient)
    assert (refused.value.code, refused.value.field) == ("access-withdrawn", "patient_agrees")


async def referrals_in_audit(clinic, patient):
    changes = (await clinic.consent.read_by(patient)).changes
    return [(each.what, each.place) for each in changes if each.what.startswith("referred")]


@pytest.mark.parametrize("basis", ["referral", "grant"])
async def test_it_needs_her_word_or_an_emergency_and_her_audit_says_which(world, basis):
    clinic, hospital, patient = world
    if basis == "grant":
        await clinic.consent.grant(patient, hospital.keys.box_public)
    else:
        await refer(clinic, patient)
    await clinic.consent.withdraw(patient, reader=HOSPITAL)
    await must_ask(clinic, patient)
    sent = await refer(clinic, patient, urgency=Urgency.EMERGENCY)
    assert (sent.is_after_withdrawal, sent.receipt.verdict.applied) == (True, True)
    await must_ask(clinic, patient)  # an emergency is not her word
    async with pages_of(clinic) as pages:
        path = re.search(r'/refer\?for=[^"&]+', await pages.get(await pages.find("Wang")))[0]
        assert 'name="agrees"' in await pages.get(path)
        assert (await pages.post(path, to=HOSPITAL, question="Cough"))[0] == 400
        assert (await pages.post(path, to=HOSPITAL, question="Cough", agrees=HOSPITAL))[0] == 200
    assert not (await refer(clinic, patient)).is_after_withdrawal
    assert await referrals_in_audit(clinic, patient) == [
        ("referred_in_emergency", HOSPITAL),
        ("referred_in_person", HOSPITAL),
    ]


async def test_a_closed_referral_and_a_narrowed_grant_are_no_withdrawals(world):
    clinic, hospital, patient = world
    sent = await refer(clinic, patient, categories=[Category.LABORATORY])
    await clinic.referrals.close(sent.receipt.id)
    assert not (await refer(clinic, patient)).is_after_withdrawal
    wide = await clinic.consent.grant(patient, hospital.keys.box_public)
    await clinic.consent.grant(patient, hospital.keys.box_public, categories=[Category.LABORATORY])
    await clinic.consent.revoke(patient, wide.id)
    assert not (await refer(clinic, patient)).is_after_withdrawal


async def test_the_notice_follows_the_readers_keys(world, meet):
    clinic, hospital, patient = world
    await refer(clinic, patient)
    await meet(clinic, hospital)
    assert hidden_part(clinic, patient) is HiddenPart.NONE
    assert hidden_part(hospital, patient) is HiddenPart.NOT_SHARED
    grant = await clinic.consent.grant(patient, hospital.keys.box_public)
    await meet(clinic, hospital)
    assert hidden_part(hospital, patient) is HiddenPart.CONFIDENTIAL
    await clinic.visits.record(patient, diagnoses=["HIV infection"])
    await meet(clinic, hospital)
    assert hidden_part(hospital, patient) is HiddenPart.CONFIDENTIAL
    await clinic.consent.revoke(patient, grant.id)
    await meet(clinic, hospital)
    assert hidden_part(hospital, patient) is HiddenPart.ENDED
