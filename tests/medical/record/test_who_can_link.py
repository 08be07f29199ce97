"""What joins two pseudonyms in a full raw copy: every value that stands with both."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest

from p2pmed.identity.key_stretching import CHEAP
from p2pmed.identity.persons import PersonKeys
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.record.blind_index import IndexUse, scope_id
from p2pmed.medical.record.emergency import Reason
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import patient_keys
from p2pmed.node.node import Node

VALUE_BYTES = 8
"""Shorter ones are equal by chance, or are counts."""


def values(body: Any) -> Iterator[bytes]:
    """Every byte string in a transaction's body, as it stands there."""
    if isinstance(body, list):
        for item in body:
            yield from values(item)
    elif isinstance(body, bytes) and len(body) >= VALUE_BYTES:
        yield body


def standing_with(node: Node, patient: bytes) -> set[bytes]:
    """All values in transactions about ``patient``, and what these refer to."""
    found: set[bytes] = set()
    for entry in node.patients._entries(patient):
        found.update(values(entry.envelope.body), entry.envelope.refs)
    return found


def known_to_all(node: Node) -> set[bytes]:
    """Values that belong to devices, facilities and people of the staff, and name no patient."""
    found: set[bytes] = set()
    for log_key in node.inner.replica.logs:
        for entry in node.inner.replica.logs.entries(log_key.key, 0, log_key.next_seq):
            found.add(entry.author)
            if not entry.envelope.subject:
                found.update({entry.id}, values(entry.envelope.body))
    return found | {public_key_id(value) for value in found if len(value) == 32}


async def enrolled(node: Node, family: str, guardian: bytes = b"") -> Any:
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(family=family),))
    return await node.cards.enrol(who, guardian=guardian, cost=CHEAP)


@pytest.mark.promise("threats.md", "values that join two patients")
@pytest.mark.promise("threats.md", "seeing who is read together")
@pytest.mark.promise("threats.md", "counting search words")
async def test_nothing_but_a_guardian_s_key_stands_with_two_patients(
    opened_at: Any, meet: Any
) -> None:
    """Cards, referrals, consultations, searches, readings, emergencies and erasures of two people
    of one name share no value but those of staff and devices. Mother and child share her key: that
    is stated on the page. Who was found by one search is not told.
    """
    clinic, county = await opened_at("clinic"), await opened_at("county", "hospital", "shan")
    await meet(clinic, county)
    staff = [PersonKeys.generate(clinic.inner.world.entropy) for _ in range(2)]
    await clinic.emergency.publish({each.person: each.box_public for each in staff})
    await clinic.search._keys.begin(IndexUse.SEARCH)
    mother = await enrolled(clinic, "Wang")
    hand = await clinic.cards.open(mother.card.text)
    child = await enrolled(clinic, "Wang", hand.secrets.patient_key)
    other = await enrolled(clinic, "Wang")
    note = json.dumps(
        {
            "resourceType": "Condition",
            "subject": {"display": "the patient"},
            "code": {"text": "fever"},
        }
    ).encode()
    everybody = [one.patient for one in (mother, child, other)]
    for patient in everybody:
        record = await clinic.patients.add(note, patient=patient)
        await clinic.referrals.send(patient, "shan", reason="R50", records=[record.id])
        await clinic.consultations.ask(patient, county.keys.box_public, "?", records=[record.id])
        event = await clinic.emergency.open(patient, staff, reason=Reason.UNCONSCIOUS)
        await clinic.emergency.close(event.opening)
    await clinic.search._index()
    await meet(clinic, county)
    own = clinic.reader._own_since
    clinic.reader._own_since = 2**40  # as after a restart: all that is read is told
    assert len((await clinic.search._patients(name="Wang")).patients) == 3
    for patient in everybody:
        await clinic.patients.timeline(patient)
        told = [event.records for event in clinic.audit.of(patient)]
        assert ((Category.DEMOGRAPHICS, b""),) in told
    clinic.reader._own_since = own
    for patient in everybody:
        await clinic.erasure.shred(patient, reason=ShredReason.COURT_ORDER, staff=staff)

    public = known_to_all(clinic) | {scope_id(IndexUse.SEARCH, "shan/mu")}
    with_each = {patient: standing_with(clinic, patient) - public for patient in everybody}
    her_key = patient_keys(clinic.state(), mother.patient)[0].patient_key
    assert with_each[mother.patient] & with_each[other.patient] == set()
    assert with_each[child.patient] & with_each[other.patient] == set()
    assert with_each[mother.patient] & with_each[child.patient] == {her_key}
