"""Whether a patient has ended this clinic's access, and which grants that has ended.

Her no is the person's word: it covers her linked registrations, and only her own later grant lifts
it. Implements ``spec/facilities.md``, section 6.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import Locked
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.record.access.clinic import Clinic, clinic_of
from p2pmed.medical.record.access.open_emergencies import is_loan
from p2pmed.medical.record.consent import (
    EPOCH_KEY_TABLE,
    EPOCHS,
    Grant,
    Purpose,
    active_grants,
    ended_with_devices,
    patient_grants,
)
from p2pmed.medical.record.declines import DECLINES, Decline, declined_patients
from p2pmed.medical.record.emergency import EMERGENCIES
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.grant_sources import is_by_blocked_card
from p2pmed.medical.record.keys.colleague_keys import held_keys
from p2pmed.medical.record.keys.lost_keys import lost_keys
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import REGISTRATION_PURPOSE, SOURCES, patient_row
from p2pmed.mesh.colleagues import JOINED_FACILITY_TABLE, last_answer
from p2pmed.mesh.departures import is_beyond_point, is_next_agreed
from p2pmed.mesh.membership import member
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk


class CurrentDecline(Redacted, kw_only=True):
    """What a person's no to one clinic does to one of her registrations."""

    ended: tuple[Grant, ...]
    """The clinic's grants that open nothing now, whether revoked yet or not."""
    limited: tuple[Grant, ...]
    """Those that she did not give, which open only the categories of ``later``."""
    later: tuple[tuple[bytes, Grant], ...]
    """The grants in force that she has given the clinic since, each after its registration."""


def last_access_decline(desk: Desk, patient: bytes) -> Decline | None:
    """A person's latest ``access.decline`` for this clinic, if there is one."""
    return found[1] if (found := _last_no(desk, patient, desk.key)) else None


def declined_as(desk: Desk, patient: bytes) -> bytes:
    """The registration under which ``last_access_decline`` is stored, or nothing."""
    return found[0] if (found := _last_no(desk, patient, desk.key)) else b""


def _noes(desk: Desk, patient: bytes) -> list[tuple[bytes, Decline]]:
    """A person's declines for any clinic, each after its registration."""
    state = desk.state()
    names = linked_pseudonyms(state, patient) if patient else ()
    return [(name, row) for name in names for _, row in DECLINES.scan(state, name)]


def _last_no(desk: Desk, patient: bytes, device: bytes) -> tuple[bytes, Decline] | None:
    """The latest that binds the clinic of ``device``."""
    if not (noes := _noes(desk, patient)):
        return None
    clinic = clinic_of(desk, device)
    since = _registered_at(desk, clinic, patient)  # she came back to be registered anew
    binding = (e for e in noes if e[1].hlc > since and _binds(desk, clinic, e[1]))
    return max(binding, key=lambda each: each[1].hlc, default=None)


def _registered_at(desk: Desk, clinic: Clinic, patient: bytes) -> int:
    """When the clinic made this registration, by the hybrid clock; 0 if another did."""
    row = patient_row(desk.state(), patient)
    entry = desk.find(row.entry) if row and clinic.had(row.author) else None
    return entry.envelope.hlc if entry else 0


def _binds(desk: Desk, clinic: Clinic, no: Decline) -> bool:
    """What she told a laptop before it joined, she did not tell this clinic."""
    state = desk.state()
    entry = desk.find(no.id)
    if entry and no.author not in clinic and is_beyond_point(state, entry):
        return is_next_agreed(state, entry)  # the revocations that came with it
    joins = [
        each.hlc
        for _, each in JOINED_FACILITY_TABLE.scan(state, no.author)
        if each.place == clinic.place
    ]
    # A laptop of the same place belongs from its admission on, before its join has come.
    answer = None if joins else last_answer(state, no.author, clinic.place)
    admitted = clinic.admitted_at(no.author) if answer and answer.key else 0
    return no.hlc > min(joins, default=admitted) and clinic.belonged(no.author, no.hlc)


def current_decline(desk: Desk, patient: bytes, device: bytes = b"") -> CurrentDecline | None:
    """How a person's no binds this clinic, or that of ``device``; ``None`` if she said none.

    Only a grant that she or her guardian signed later lifts it, and only for its own categories and
    time. The grants of a linked registration are not revoked, since the link may be wrong.
    """
    if (found := _last_no(desk, patient, device or desk.key)) is None:
        return None
    (name, no), clinic = found, clinic_of(desk, device)
    hers = {each: _given_since(desk, clinic, each, no) for each in dict.fromkeys((patient, name))}
    later = _in_force(desk, hers)
    others = [e for e in _grants_to(desk, clinic, patient) if e.id not in hers[patient]]
    limited = [e for e in others if later and not _is_over(desk, clinic, patient, e)]
    ended = (each for each in others if each not in limited)
    return CurrentDecline(ended=tuple(ended), limited=tuple(limited), later=later)


def _in_force(desk: Desk, named: Mapping[bytes, set[bytes]]) -> tuple[tuple[bytes, Grant], ...]:
    holding = ((e, grant) for e in named for grant in active_grants(desk.state(), e, desk.now_ms()))
    return tuple((patient, grant) for patient, grant in holding if grant.id in named[patient])


def _grants_to(desk: Desk, clinic: Clinic, patient: bytes) -> list[Grant]:
    own, every = clinic.key_ids(), patient_grants(desk.state(), patient)
    return [e for e in every if e.row.grantee in own and e.row.purpose != Purpose.EMERGENCY]


def _given_since(desk: Desk, clinic: Clinic, patient: bytes, no: Decline) -> set[bytes]:
    """The grants that she signed after ``no``, and those by which a laptop passed them on."""
    timed = ((_given_at(desk, each), each) for each in _grants_to(desk, clinic, patient))
    found = set[bytes]()
    for hlc, each in sorted(timed, key=lambda pair: pair[0]):
        came_from = row.sources if (row := SOURCES.get(desk.state(), patient, each.id)) else ()
        is_hers = each.row.proven or (came_from and found.issuperset(came_from))
        # Once a laptop is put out, a grant to it is none to the clinic, and the other way round.
        if is_hers and hlc > no.hlc and not clinic.was_apart(each.row.grantee, hlc):
            found.add(each.id)
    return found


def _is_over(desk: Desk, clinic: Clinic, patient: bytes, grant: Grant) -> bool:
    """Whether a grant stays ended, whatever she allows later."""
    hlc, own = _given_at(desk, grant), DECLINES.scan(desk.state(), patient)
    if grant.row.revoked or clinic.was_apart(grant.row.grantee, hlc):
        return True
    return any(hlc < no.hlc and _binds(desk, clinic, no) for _, no in own)


def declined_grants(desk: Desk, patient: bytes) -> tuple[Grant, ...]:
    """The grants to this clinic that open nothing because of a person's no."""
    return no.ended if (no := current_decline(desk, patient)) else ()


def ended_for_good(desk: Desk, patient: bytes) -> tuple[Grant, ...]:
    """As ``declined_grants``; none if the no reaches here by a link, which may yet be undone."""
    return declined_grants(desk, patient) if declined_as(desk, patient) == patient else ()


def declined_anywhere(desk: Desk, patient: bytes) -> list[Grant]:
    """As ``declined_grants``, for every clinic to which she is known here to have said no."""
    found = list(declined_grants(desk, patient))
    for author in dict.fromkeys(no.author for _, no in _noes(desk, patient)):
        is_others = not clinic_of(desk).had(author) and not clinic_of(desk, author).is_apart
        if is_others and (no := current_decline(desk, patient, author)):
            found += no.ended
    return found


def is_declined_since(desk: Desk, patient: bytes, place: str, referral: bytes) -> bool:
    """Whether a person has said no at ``place`` since she was referred there."""
    sent = desk.find(referral)
    later = (no for _, no in _noes(desk, patient) if sent and no.hlc > sent.envelope.hlc)
    return any(desk.describe(no.author).place == place for no in later)


def is_stopped(desk: Desk, patient: bytes, case: bytes) -> bool:
    """Whether an ``access.revoke`` names a patient's referral or consultation as its grant."""
    rotated = (desk.find(name) for name, _ in EPOCH_KEY_TABLE.scan(desk.state(), patient))
    named = (each for each in rotated if each and case in each.envelope.refs)
    return any(getattr(desk.body(each), "grant", b"") == case for each in named)


def has_declined_at(desk: Desk, patient: bytes, place: str, since_hlc: int) -> bool:
    """Whether a person has said no to the facility at ``place`` since a moment."""
    later = (no for _, no in _noes(desk, patient) if no.hlc > since_hlc)
    return any(desk.describe(each.author).place == place for each in later)


def under_no(desk: Desk) -> list[bytes]:
    """The registrations that a no to this clinic covers, lifted or not; without erased ones."""
    state = desk.state()
    every = dict.fromkeys(
        e for name in declined_patients(state) for e in linked_pseudonyms(state, name)
    )
    return [
        each for each in every if last_access_decline(desk, each) and not is_erased(state, each)
    ]


def is_for_other_side(desk: Desk, grant: Grant) -> bool:
    """Whether a patient gave a grant to a laptop that had parted from this clinic by then."""
    clinic = clinic_of(desk)
    is_outsiders = grant.row.proven or not clinic.had(grant.row.author)
    return is_outsiders and clinic.was_apart(grant.row.grantee, _given_at(desk, grant))


def _given_at(desk: Desk, grant: Grant) -> int:
    return entry.envelope.hlc if (entry := desk.find(grant.row.entry)) else 0


def has_said_no(desk: Desk, patient: bytes) -> bool:
    """Whether this clinic reads only what a patient has granted it since her no.

    Earlier versions stored no such fact; they revoked the grants of her registration.
    """
    state = desk.state()
    if is_erased(state, patient):
        return False
    if last_access_decline(desk, patient):
        return True
    first = (e.row for e in patient_grants(state, patient) if e.row.purpose == REGISTRATION_PURPOSE)
    revoked = {row.grantee for row in first if row.revoked}
    is_ours = bool(revoked) and not revoked.isdisjoint(clinic_of(desk).key_ids())
    return is_ours and has_access_ended(desk, patient)


def has_access_ended(desk: Desk, patient: bytes) -> bool:
    """Whether the patient is erased, or ended a grant of this clinic and left it no other.

    It is false for a clinic that never had a grant, and works while the node is locked.
    """
    state = desk.state()
    if not patient or is_erased(state, patient):
        return bool(patient)
    every = patient_grants(state, patient)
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
    own = {*clinic_of(desk).key_ids(), *([public_key_id(me.box_key)] if me else ())}
    with suppress(Locked):
        own |= held_keys(desk.secrets())
    return not own.isdisjoint(revoked) and own.isdisjoint(_holding(desk, patient, own, declined))


def _holding(desk: Desk, patient: bytes, own: set[bytes], declined: Sequence[Grant]) -> set[bytes]:
    """The ids of the keys that have a grant in force."""
    state = desk.state()
    return {
        each.row.grantee
        for each in active_grants(state, patient, desk.now_ms(), inherited=own)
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
    rotated = [patient for patient, _ in EPOCHS.scan(state)]  # every revocation begins an epoch
    rotated += under_no(desk)
    return [
        each
        for each in dict.fromkeys(rotated)
        if not is_erased(state, each) and has_access_ended(desk, each)
    ]
