"""Whether a patient has ended this device's access: for what is kept under keys of its own."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import Locked
from p2pmed.functions.finding import own_place
from p2pmed.identity.sealing import box_id
from p2pmed.medical.record.access.open_emergencies import is_loan
from p2pmed.medical.record.colleague_keys import held_keys
from p2pmed.medical.record.consent import EPOCHS, Grant, ended_with_devices, grants, readers
from p2pmed.medical.record.emergency import EMERGENCIES
from p2pmed.medical.record.facilities import current_facility_key
from p2pmed.medical.record.grant_sources import is_by_blocked_card
from p2pmed.medical.record.lost_keys import lost_keys
from p2pmed.medical.record.shredding import is_erased
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk


def has_ended(desk: Desk, patient: bytes) -> bool:
    """Whether the patient is erased, or revoked a grant of this device and left it no other.

    It is false for a device that never had a grant, and works while the node is locked.
    """
    state = desk.state()
    if not patient or is_erased(state, patient):
        return bool(patient)
    every = grants(state, patient)
    passed_on = ended_with_devices(state, patient, every, lost := lost_keys(state))
    passed_on -= {each.id for each in every if each.row.grantee in lost.dead}
    ended = [each for each in every if each.row.revoked or each.id in passed_on]
    lapsed = lost_with_card(desk, patient, ended)
    revoked = {each.row.grantee for each in ended if each not in lapsed}
    if not revoked:
        return False
    me = member(state, desk.key)
    public = (me.box_key if me else None, current_facility_key(state, own_place(desk)))
    own = {box_id(each) for each in public if each}
    with suppress(Locked):
        own |= held_keys(desk.secrets())
    holding = {
        each.row.grantee
        for each in readers(state, patient, desk.now_ms(), inherited=own)
        if not is_loan(state, patient, each, desk.key) or _is_open(desk, patient, each.row.until)
    }
    return not own.isdisjoint(revoked) and own.isdisjoint(holding)


def lost_with_card(desk: Desk, patient: bytes, among: Iterable[Grant]) -> list[Grant]:
    """The grants that ended only because their card was blocked: nobody took them back."""
    state = desk.state()
    found = [e for e in among if e.row.revoked and is_by_blocked_card(state, patient, e.id)]
    about = desk.about(patient) if found else ()
    taken_back = {name for e in about if e.kind == "access.revoke" for name in e.envelope.refs}
    return [each for each in found if each.row.entry not in taken_back]


def _is_open(desk: Desk, patient: bytes, until: int) -> bool:
    """Whether this device's emergency that ends at ``until`` is recorded and open."""
    rows = (row for _, row in EMERGENCIES.scan(desk.state(), patient))
    return any((e.author, e.until) == (desk.key, until) and e.is_open(desk.now_ms()) for e in rows)


def revoking(desk: Desk) -> list[bytes]:
    """The patients who revoked this device's access, without those who were erased."""
    state = desk.state()
    turned = [patient for patient, _ in EPOCHS.scan(state)]  # every revocation begins an epoch
    return [each for each in turned if not is_erased(state, each) and has_ended(desk, each)]
