"""A permission that has ended opens nothing at the very next reading.

The opener does not look at a patient's grants again within one second unless something has
happened. Each test stops its clock, so that only the event itself can end the permission.
"""

import pytest

from p2pmed.errors import Denied, Locked
from p2pmed.identity.persons import PersonKeys
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.medical.record.erasure_rules import ShredReason
from tests.medical.record.access.patients import add, opens, register


def stop_clock(node, monkeypatch, at_ms=None):
    at_ms = at_ms or node.desk.now_ms() + 60_000
    monkeypatch.setattr(node.opener, "now_ms", lambda: at_ms)


async def read_once(node, patient, record):
    """The record opens, and the keys were asked for after its audit entry was stored."""
    assert await opens(node, record) == [True]
    assert node.opener.ring(patient) is node.opener.ring(patient)


async def is_closed(node, patient, record):
    for _ in range(2):  # a refusal is not remembered as a check that passed
        with pytest.raises(Denied):
            node.opener.ring(patient)
    return await opens(node, record) == [False]


@pytest.fixture
async def apart(opened_at, meet):
    """A clinic, a hospital without a grant, a patient, and one of her records."""
    clinic, hospital = await opened_at("clinic"), await opened_at("hospital", "hospital", "shan/h")
    await meet(clinic, hospital)
    patient = await register(clinic)
    return clinic, hospital, patient, await add(clinic, patient)


async def test_a_revoked_grant(apart, meet, monkeypatch):
    clinic, hospital, patient, record = apart
    grant = await clinic.consent.grant(patient, hospital.keys.box_public)
    await meet(clinic, hospital)
    stop_clock(hospital, monkeypatch)
    await read_once(hospital, patient, record)
    await clinic.consent.revoke(patient, grant.id)
    await meet(clinic, hospital)
    assert await is_closed(hospital, patient, record)


async def test_a_grant_that_ends_in_the_middle_of_a_second(apart, meet, monkeypatch):
    clinic, hospital, patient, record = apart
    second_ms = (hospital.desk.now_ms() // 1_000 + 60) * 1_000
    await clinic.consent.grant(patient, hospital.keys.box_public, until_ms=second_ms + 500)
    await meet(clinic, hospital)
    stop_clock(hospital, monkeypatch, second_ms + 499)
    await read_once(hospital, patient, record)
    stop_clock(hospital, monkeypatch, second_ms + 500)
    assert await is_closed(hospital, patient, record)


async def test_an_erased_patient(shared, meet, monkeypatch):
    clinic, hospital, patient, record = shared
    stop_clock(hospital, monkeypatch)
    await read_once(hospital, patient, record)
    staff = [PersonKeys.generate(clinic.desk.entropy) for _ in range(2)]
    await clinic.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=staff)
    await meet(clinic, hospital)
    assert await is_closed(hospital, patient, record)


async def test_a_lock(shared, monkeypatch):
    _, hospital, patient, record = shared
    stop_clock(hospital, monkeypatch)
    await read_once(hospital, patient, record)
    hospital.sessions.lock()
    with pytest.raises(Locked):
        hospital.opener.ring(patient)


@pytest.mark.promise("threats.md", "a stolen device that goes on")
async def test_a_devices_revocation_that_comes_ahead_of_its_log(opened_at, meet, monkeypatch):
    """It is urgent, and acts although no log grows: the facility's key goes with it, also within
    a reading that has begun.
    """
    desk, ward = await opened_at("desk"), await opened_at("ward")
    office = await opened_at("office", "county", "shan")
    await meet(desk, ward, office)
    await desk.consent.facility.publish()
    patient = await register(desk)
    record = await add(desk, patient)
    await meet(desk, ward, office)
    stop_clock(ward, monkeypatch)
    body = Revocation(ward.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, text="")
    revocation = (await office.submit(body)).entry
    async with ward.reader.reading([record]):
        ring = ward.opener.ring(patient)
        assert ward.opener.read(record, ring=ring)
        ward.desk.logs.ahead[revocation.id] = revocation  # as ``UrgentEntries`` keeps it
        with pytest.raises(Denied):
            ward.opener.read(record, ring=ring)
    assert await is_closed(ward, patient, record)
