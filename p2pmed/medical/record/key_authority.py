"""Whose word counts about a patient's keys: who may hand them on, and who may make new ones.

Rule of this file: a key that a stranger wraps to a clinic is a key that the stranger knows. If
it counted, the clinic's next record would be sealed for the stranger; and if anybody could end
grants, one member could close every record of a network. So only a reader can let others read,
or by the patient's (or a delegate's) signature; and new epochs are begun by who *manages* the
patient's consent: a reader named in the registration, a delegate, or the patient's own key.
Implements ``spec/records.md``, clauses 21.2, 23 and 24.2.

What stands on a grant of another device's log names it among its ``refs``
(``medical/record/access``), so that every order which holds both puts the grant first.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.kinds.registry import Act, Member
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.delegation import DELEGATION_PURPOSE, delegation_holds
from p2pmed.medical.record.facilities import facility_of_key, holds_key
from p2pmed.medical.record.patients import (
    GRANT_TABLE,
    REGISTRATION_PURPOSE,
    SOURCES,
    GrantRow,
    patient_keys,
)
from p2pmed.mesh.colleagues import is_at_facility, is_pooled
from p2pmed.mesh.successors import acts_as_device, is_or_succeeds

MANAGING: Final = frozenset({REGISTRATION_PURPOSE, DELEGATION_PURPOSE})
"""Purposes of grants that come with the right to make new keys."""


def is_grantee(view: Readable, who: Member, row: GrantRow) -> bool:
    """Whether ``row`` is a grant to the device ``who``, or to a facility whose key it holds."""
    return is_key_of(view, who, row.grantee)


def is_key_of(view: Readable, who: Member, key: bytes) -> bool:
    """Whether the box id ``key`` is that of the device ``who``, a predecessor, or its facility.

    The keys of the devices that an admission has made one clinic count as the facility's.
    """
    if is_or_succeeds(view, who, key):
        return True
    is_shared = is_at_facility(view, who.place, facility_of_key(view, key)) or is_pooled(
        view, who.place, key
    )
    return is_shared and holds_key(view, who)


def is_managing(view: Readable, patient: bytes, row: GrantRow) -> bool:
    """Whether a grant brings the right to make new keys; one that a reader passed on does not."""
    if row.purpose not in MANAGING:
        return False
    return row.proven or not (found := SOURCES.get(view, patient, row.entry)) or not found.sources


def own_grants(view: Readable, patient: bytes, who: Member) -> list[GrantRow]:
    """Every grant of ``patient`` to the device ``who`` or its facility, ended ones too."""
    return [row for _, row in GRANT_TABLE.scan(view, patient) if is_grantee(view, who, row)]


def has_made_key(view: Readable, patient: bytes, device: bytes) -> bool:
    """Whether a device, or one that it succeeds, has made a key of the patient's own."""
    return any(acts_as_device(view, device, row.author) for row in patient_keys(view, patient))


def is_reader(act: Act[Any], view: Readable) -> bool:
    """Whether the author has leave of the subject's, of any kind, that has not been ended."""
    return _stands(act, view, managing=False)


def is_manager(act: Act[Any], view: Readable) -> bool:
    """Whether the author manages the subject's consent, by a leave that has not been ended."""
    return _stands(act, view, managing=True)


def may_close(act: Act[Any], view: Readable, place: str) -> bool:
    """Whether the author may end what was opened at ``place`` about the subject: else anybody
    could shut a record while somebody lies unconscious.
    """
    who = act.member
    at_home = is_at_facility(view, who.place, place)
    return at_home or not OVERSEER_ROLES.isdisjoint(who.roles) or is_manager(act, view)


def _stands(act: Act[Any], view: Readable, *, managing: bool) -> bool:
    patient = act.entry.envelope.subject
    rows = own_grants(view, patient, act.member)
    if not rows:
        # The maker of the patient's key, which was never given a permission that could end.
        return has_made_key(view, patient, act.entry.author)
    return any(
        not row.revoked
        and (not managing or is_managing(view, patient, row))
        and delegation_holds(view, patient, row.under, None)
        for row in rows
    )
