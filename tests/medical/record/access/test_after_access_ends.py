"""What is left when a patient ends a clinic's access, or when her clinic closes."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from p2pmed.errors import Invalid
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.patient.consent.kept_contacts import keep_contact
from p2pmed.medical.record.access import closed_places, recall_contacts
from p2pmed.medical.record.access.recall_contacts import LOT, MEDICINE
from p2pmed.storage.home import read_disk
from p2pmed.world import Space
from tests.medical.record.access.patients import audits, register

PHONE = "+959555011201"


def is_committed(node, patient):
    with read_disk(node.desk.disk.path) as disk:
        return disk.get(Space.LOCAL, b"recall contact." + patient) is not None


def dispense(lot, status="completed"):
    codings = [{"system": "urn:other", "code": "other"}, {"system": MEDICINE, "code": "zinc"}]
    members = {
        "resourceType": "MedicationDispense",
        "status": status,
        "medicationCodeableConcept": {"coding": codings},
        "identifier": [{"system": "urn:other", "value": "other"}, {"system": LOT, "value": lot}],
    }
    return json.dumps(members).encode()


async def test_a_recall_finds_name_telephone_and_own_lots_once_the_record_is_closed(
    opened_at, meet, monkeypatch
):
    clinic, hospital = await opened_at("clinic"), await opened_at("hospital", "hospital", "shan/h")
    await meet(clinic, hospital)
    living = await register(clinic, hospital, phone=PHONE)
    dead = await register(clinic, hospital, phone=PHONE, died="2020-01-01")
    await clinic.patients.add(dispense("theirs"), patient=living)
    await meet(clinic, hospital)
    for raw in (dispense("given"), dispense("refused", "declined")):
        await hospital.patients.add(raw, patient=living)
    await meet(clinic, hospital)
    for patient in (dead, living):
        await keep_contact(hospital, patient)
        assert is_committed(hospital, patient) == (patient == living)
        assert await recall_contacts.contacts(hospital, [patient]) == {}, "the record is open"
        await clinic.consent.revoke(patient, hospital.opener.grants(patient)[0].id)
    await meet(clinic, hospital)

    before, found = audits(hospital), await recall_contacts.contacts(hospital, [living, dead])
    assert {key: (e.name, e.phone) for key, e in found.items()} == {living: ("Htun", PHONE)}
    assert audits(hospital) == [*before, ("nameless", "TREAT")]
    assert [each[:3] for each in recall_contacts.kept_lots(hospital)] == [(living, "zinc", "given")]

    disk, scrubbed = hospital.desk.disk, []
    erased = {"disk": disk, "patient": living, "wholly": False, "registration": b"first"}
    recall_contacts.erase(SimpleNamespace(**erased, records=[b"another"]))
    monkeypatch.setattr(disk, "scrub", lambda: scrubbed.append(True))
    await recall_contacts.drop_contact(hospital, living)
    assert (scrubbed, is_committed(hospital, living)) == ([True], False)


async def test_a_closed_clinics_patients_go_to_whom_it_gave_a_lasting_grant(
    shared, opened_at, meet, monkeypatch
):
    clinic, hospital, patient, _ = shared
    county, for_a_while = await opened_at("county", "county", "shan"), await register(clinic)
    until_ms = clinic.desk.now_ms() + 600_000
    await clinic.consent.grant(for_a_while, hospital.keys.box_public, until_ms=until_ms)
    await register(hospital)
    await meet(clinic, hospital, county)
    assert closed_places.closed_places(hospital.state()) == set()
    closed_places.refuse_revoked_addressees(hospital.state(), [SimpleNamespace(to=clinic.key)])
    body = Revocation(clinic.key, EVERY_SERIAL, RevocationReason.SUPERSEDED, "")
    await county.submit_drafts([Draft(body=body)])
    await meet(hospital, county)
    closed, pauses = closed_places.closed_places(hospital.state()), []

    async def give_way():
        pauses.append(True)

    monkeypatch.setattr(closed_places, "yield_to_loop", give_way)
    assert closed == {"shan/mu"}
    assert [each async for each in closed_places.taken_over(hospital, closed)] == [patient]
    assert len(pauses) == 2
    with pytest.raises(Invalid, match="is blocked"):
        closed_places.refuse_revoked_addressees(hospital.state(), [SimpleNamespace(to=clinic.key)])
