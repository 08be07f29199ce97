"""Find the facilities whose access a patient has withdrawn, so that no referral restores it.

A referral that is sent anyway lists the ended access among its references. Her audit trail uses
that to show whether it was sent with her consent or in an emergency. Implements ``spec/care.md``,
section 3d.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.link_grants import granted_with
from p2pmed.medical.record.consent import EPOCH_KEY_TABLE, AccessRevoke, Purpose, patient_grants
from p2pmed.medical.record.declines import DECLINES
from p2pmed.medical.record.facilities import facility_of_key
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.referrals import REFERRAL_TABLE, Urgency
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.ledger.transaction import Entry


class Withdrawal(Redacted, kw_only=True):
    """A patient has ended one facility's access to her record."""

    place: str
    hlc: int
    """When she did, by the hybrid clock."""
    ended: bytes
    """The id of the grant or referral that she ended, or of her decline at that facility."""
    is_decline: bool = False
    """Whether she told that facility itself, which ends all its earlier access."""


class _Access(Redacted, kw_only=True):
    """A grant or a referral to a facility."""

    place: str
    hlc: int
    is_her_word: bool
    """Whether the patient agreed to it; false for access that was given in an emergency."""
    is_in_force: bool
    """Whether it is a grant that still opens her record."""


def standing_withdrawals(desk: Desk, patient: bytes) -> dict[str, Withdrawal]:
    """Return each facility's last withdrawal that no grant or ordinary referral has lifted."""
    person = linked_pseudonyms(desk.state(), patient)
    found = [each for name in person for each in _withdrawals(desk, name)]
    if not found:
        return {}
    accesses = [each for name in person for each in _accesses(desk, name).values()]
    clinic = clinic_of(desk)
    return {
        each.place: each
        for each in sorted(found, key=lambda each: each.hlc)
        if not clinic.has_place(each.place) and not _is_lifted(each, accesses)
    }


def follows_withdrawal(desk: Desk, referral: Entry) -> bool:
    """Whether a referral's sender knew that the patient had ended its receiver's access."""
    place = getattr(desk.body(referral), "to", None)
    person = linked_pseudonyms(desk.state(), referral.envelope.subject)
    every = (each for name in person for each in _withdrawals(desk, name))
    return any(each.place == place and each.ended in referral.envelope.refs for each in every)


def _is_lifted(withdrawal: Withdrawal, accesses: list[_Access]) -> bool:
    """Whether the patient has given the facility access again since this withdrawal.

    An older grant that she left in force counts too, unless she declined at that facility: she has
    then only narrowed its access.
    """
    hers = (each for each in accesses if each.place == withdrawal.place and each.is_her_word)
    return any(
        each.hlc > withdrawal.hlc or (each.is_in_force and not withdrawal.is_decline)
        for each in hers
    )


def _withdrawals(desk: Desk, patient: bytes) -> Iterator[Withdrawal]:
    for name, decline in DECLINES.scan(desk.state(), patient):
        place = desk.describe(decline.author).place or ""
        yield Withdrawal(place=place, hlc=decline.hlc, ended=name, is_decline=True)
    revocations = list(_revocations(desk, patient))
    accesses = _accesses(desk, patient) if revocations else {}
    for entry, name in revocations:
        access = accesses.get(name)
        # Whoever closes an emergency revokes its grants, and she has no part in that.
        if access and (access.is_her_word or REFERRAL_TABLE.get(desk.state(), patient, name)):
            yield Withdrawal(place=access.place, hlc=entry.envelope.hlc, ended=name)


def _revocations(desk: Desk, patient: bytes) -> Iterator[tuple[Entry, bytes]]:
    """Each ``access.revoke`` that has changed her keys, with the id of what it ended."""
    for name, _ in EPOCH_KEY_TABLE.scan(desk.state(), patient):
        entry = desk.find(name)
        body = desk.body(entry) if entry else None
        if entry and isinstance(body, AccessRevoke):
            yield entry, body.grant


def _accesses(desk: Desk, patient: bytes) -> dict[bytes, _Access]:
    """Her referrals and grants by id. A referral's own grants begin and end with it."""
    state = desk.state()
    found = dict[bytes, _Access]()
    of_referrals = set[bytes]()
    for name, row in REFERRAL_TABLE.scan(state, patient):
        of_referrals.update(each.id for each in granted_with(desk, patient, name))
        if letter := desk.find(name):
            found[name] = _Access(
                place=row.to,
                hlc=letter.envelope.hlc,
                is_her_word=row.urgency != Urgency.EMERGENCY,
                is_in_force=False,
            )
    places = _places_by_key(desk)
    for grant in patient_grants(state, patient):
        place = facility_of_key(state, grant.row.grantee) or places.get(grant.row.grantee)
        entry = desk.find(grant.row.entry)
        if place and entry and grant.id not in of_referrals:
            has_run_out = 0 < grant.row.until <= desk.now_ms()
            found[grant.id] = _Access(
                place=place,
                hlc=entry.envelope.hlc,
                is_her_word=grant.row.purpose != Purpose.EMERGENCY,
                is_in_force=not (grant.row.revoked or has_run_out),
            )
    return found


def _places_by_key(desk: Desk) -> dict[bytes, str]:
    """The place of each reader's key id. A village may know a reader only by its county's list."""
    listed = desk.listed_places().values()
    places = {public_key_id(key): row.place for row in listed for key in row.keys}
    # The grant of a revoked device is ended because of a theft, and not by the patient.
    working = (row for _, row in MEMBER_TABLE.scan(desk.state()) if not row.revoked)
    return places | {public_key_id(row.box_key): row.place for row in working}
