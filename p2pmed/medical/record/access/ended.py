"""Whether a patient has ended this clinic's access, and which grants that has ended."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING

from p2pmed.errors import Locked
from p2pmed.identity.sealing import box_id
from p2pmed.medical.record.access.clinic import Clinic, clinic_of
from p2pmed.medical.record.access.open_emergencies import is_loan
from p2pmed.medical.record.colleague_keys import held_keys
from p2pmed.medical.record.consent import (
    EPOCHS,
    Grant,
    Purpose,
    ended_with_devices,
    grants,
    readers,
)
from p2pmed.medical.record.declining import DECLINES, Decline, declined_patients
from p2pmed.medical.record.emergency import EMERGENCIES
from p2pmed.medical.record.grant_sources import is_by_blocked_card
from p2pmed.medical.record.lost_keys import lost_keys
from p2pmed.medical.record.patients import REGISTRATION_PURPOSE
from p2pmed.medical.record.shredding import is_erased
from p2pmed.mesh.colleagues import JOINED, last_answer
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk


def last_no(desk: Desk, patient: bytes) -> Decline | None:
    """A patient's latest ``access.decline`` for this clinic, if there is one."""
    state = desk.state()
    if not patient or not (rows := [row for _, row in DECLINES.scan(state, patient)]):
        return None
    clinic = clinic_of(desk)

    def is_ours(row: Decline) -> bool:
        # What she told a laptop before it joined, she did not tell this clinic.
        joins = [
            each.hlc for _, each in JOINED.scan(state, row.author) if each.place == clinic.place
        ]
        # A laptop of the same place belongs from its admission on, before its join has come.
        answer = None if joins else last_answer(state, row.author, clinic.place)
        admitted = clinic.admitted_at(row.author) if answer and answer.key else 0
        return row.hlc > min(joins, default=admitted) and clinic.belonged(row.author, row.hlc)

    return max(filter(is_ours, rows), key=lambda row: row.hlc, default=None)


def declined_grants(desk: Desk, patient: bytes) -> list[Grant]:
    """The grants to this clinic that a patient's decline has ended, whether revoked yet or not.

    A later grant counts if she signed it, or another facility gave it. One that a colleague gave on
    its own word counts only after such a one: that laptop may not have heard of the no.
    """
    if (no := last_no(desk, patient)) is None:
        return []
    clinic = clinic_of(desk)
    own = clinic.key_ids()
    every = grants(desk.state(), patient)
    ours = [e for e in every if e.row.grantee in own and e.row.purpose != Purpose.EMERGENCY]
    times = {each.id: _given_at(desk, each) for each in ours}
    renewed = (each for each in ours if _is_new_consent(clinic, each, times[each.id]))
    back = min((times[each.id] for each in renewed if times[each.id] > no.hlc), default=inf)
    return [each for each in ours if times[each.id] < back]


def _is_new_consent(clinic: Clinic, grant: Grant, hlc: int) -> bool:
    """Once a laptop is put out, a grant to it is none to the clinic, and the other way round."""
    return _is_hers(clinic, grant) and not clinic.was_apart(grant.row.grantee, hlc)


def is_for_other_side(desk: Desk, grant: Grant) -> bool:
    """Whether a patient gave a grant to a laptop that had parted from this clinic by then."""
    clinic = clinic_of(desk)
    return _is_hers(clinic, grant) and clinic.was_apart(grant.row.grantee, _given_at(desk, grant))


def _is_hers(clinic: Clinic, grant: Grant) -> bool:
    return grant.row.proven or not clinic.had(grant.row.author)


def _given_at(desk: Desk, grant: Grant) -> int:
    return entry.envelope.hlc if (entry := desk.find(grant.row.entry)) else 0


def has_withdrawn(desk: Desk, patient: bytes) -> bool:
    """Whether a patient has said no to this whole clinic, and has given it no new grant.

    Earlier versions stored no such fact; they revoked the grants of her registration.
    """
    state = desk.state()
    if is_erased(state, patient) or not has_ended(desk, patient):
        return False
    first = (e.row for e in grants(state, patient) if e.row.purpose == REGISTRATION_PURPOSE)
    revoked = {row.grantee for row in first if row.revoked}
    return bool(last_no(desk, patient)) or not revoked.isdisjoint(clinic_of(desk).key_ids())


def has_ended(desk: Desk, patient: bytes) -> bool:
    """Whether the patient is erased, or ended a grant of this clinic and left it no other.

    It is false for a clinic that never had a grant, and works while the node is locked.
    """
    state = desk.state()
    if not patient or is_erased(state, patient):
        return bool(patient)
    every = grants(state, patient)
    passed_on = ended_with_devices(state, patient, every, lost := lost_keys(state))
    passed_on -= {each.id for each in every if each.row.grantee in lost.dead}
    declined = declined_grants(desk, patient)
    passed_on.update(each.id for each in declined)
    ended = [each for each in every if each.row.revoked or each.id in passed_on]
    lapsed = lost_with_card(desk, patient, ended)
    revoked = {each.row.grantee for each in ended if each not in lapsed}
    if not revoked:
        return False
    me = member(state, desk.key)
    own = {*clinic_of(desk).key_ids(), *([box_id(me.box_key)] if me else ())}
    with suppress(Locked):
        own |= held_keys(desk.secrets())
    return not own.isdisjoint(revoked) and own.isdisjoint(_holding(desk, patient, own, declined))


def _holding(desk: Desk, patient: bytes, own: set[bytes], declined: list[Grant]) -> set[bytes]:
    """The ids of the keys that have a grant in force."""
    state = desk.state()
    return {
        each.row.grantee
        for each in readers(state, patient, desk.now_ms(), inherited=own)
        if each not in declined
        if not is_loan(state, patient, each, desk.key) or _is_open(desk, patient, each.row.until)
    }


def lost_with_card(desk: Desk, patient: bytes, among: Iterable[Grant]) -> list[Grant]:
    """The grants that ended only because their card was blocked: nobody took them back."""
    state = desk.state()
    found = [e for e in among if e.row.revoked and is_by_blocked_card(state, patient, e.id)]
    about = desk.about(patient) if found else ()
    taken_back = {name for e in about if e.kind == "access.revoke" for name in e.envelope.refs}
    declined = declined_grants(desk, patient) if found else ()
    return [each for each in found if each.row.entry not in taken_back and each not in declined]


def _is_open(desk: Desk, patient: bytes, until: int) -> bool:
    """Whether this device's emergency that ends at ``until`` is recorded and open."""
    rows = (row for _, row in EMERGENCIES.scan(desk.state(), patient))
    return any((e.author, e.until) == (desk.key, until) and e.is_open(desk.now_ms()) for e in rows)


def revoking(desk: Desk) -> list[bytes]:
    """The patients who revoked this device's access, without those who were erased."""
    state = desk.state()
    turned = [patient for patient, _ in EPOCHS.scan(state)]  # every revocation begins an epoch
    turned += declined_patients(state)
    return [
        each
        for each in dict.fromkeys(turned)
        if not is_erased(state, each) and has_ended(desk, each)
    ]
