"""The three transactions of an admission: the newcomer asks, the clinic admits, the newcomer joins.

The join is in the newcomer's own log, so every order judges its earlier entries at its old place.
Implements ``spec/facilities.md``, section 1.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.concerns import Concerns, EntryReach
from p2pmed.kinds.declarations import Family, refuse_named_patient, transaction
from p2pmed.kinds.entry_ids import EntryId, OptionalEntryId, UndoneEntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member, always_urgent
from p2pmed.kinds.roles import CARE_ROLES, SUPERVISOR_ROLES
from p2pmed.kinds.tables import put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.facilities import KEY_HOLDER_TABLE, facility_keys, holds_key
from p2pmed.mesh.colleagues import (
    ADMISSIONS,
    ADMIT,
    FACILITY_REQUEST,
    JOIN,
    REQUESTS,
    SINCE,
    Admission,
    FacilityAsk,
    Joined,
    NamedClinic,
    admitted_by,
    is_at_facility,
    note_joined,
)
from p2pmed.mesh.departures import (
    CHANGES,
    POINT,
    STATED,
    ChangeState,
    LogEnds,
    StatedPoint,
    decide_change,
    is_beyond_point,
    may_agree,
)
from p2pmed.mesh.expulsions import EXPEL, EXPULSIONS, Expulsion, expulsions_of, forgive
from p2pmed.mesh.extracts import readdress
from p2pmed.mesh.membership import member, note_needs_admission
from p2pmed.mesh.pharmacies import is_only_pharmacy
from p2pmed.mesh.successors import named_elsewhere
from p2pmed.wire.codec import Bytes32, NonNegativeInt, TimeMs, Wire


class FacilityAdmit(Wire):
    """``facility.admit``: the author's clinic admits a device, or refuses it."""

    device: Bytes32
    key: OptionalEntryId
    """The ``facility.key`` that the device was given; empty for a refusal."""


class FacilityJoin(Wire):
    """``facility.join``: the author accepts an admission, and takes the clinic's place."""

    admission: EntryId
    was_last: bool
    """Whether it leaves nobody behind, so that the clinic goes on with its former place's work."""


class FacilityExpel(Wire):
    """``facility.expel``: the author's clinic puts one of its own devices out."""

    device: Bytes32
    epoch: NonNegativeInt
    """Of the ``facility.key`` that follows, and leaves the device out."""


class FacilityPoint(Wire):
    """``facility.point``: how far the author held the logs of a colleague that has left."""

    device: Bytes32
    ends: LogEnds | None
    """``None`` takes back what it said of a theft."""
    since_ms: TimeMs
    """The time of the theft, for which ``ends`` holds; 0 for a put-out."""


class FacilityDecide(Wire):
    """``facility.decide``: the author's clinic agrees to a leaver's change, or dismisses it."""

    change: UndoneEntryId
    """The decision must reach every place that the change has reached."""
    agrees: bool


_transaction: Final = Family(
    ordered=False, roles=CARE_ROLES, since=SINCE, traits=(TransactionTrait.AUTOMATIC,)
)


def open_admissions(view: Readable, admitter: bytes, place: str) -> list[bytes]:
    """The devices whose last answer from ``admitter`` is an admission to ``place``."""
    rows = ((key[:32], row) for key, row in ADMISSIONS.scan(view) if row.admitter == admitter)
    last = dict(sorted(rows, key=lambda pair: pair[1].hlc))
    return [device for device, row in last.items() if row.key and row.place == place]


def may_move(who: Member, admitter: Member) -> bool:
    """Whether a device may take the place of the facility that has admitted it."""
    # A supervisor's powers go by its place, and a pharmacy must not become a clinic.
    is_alike = is_only_pharmacy(who) == is_only_pharmacy(admitter)
    return is_alike and SUPERVISOR_ROLES.isdisjoint(who.roles)


@_transaction(
    FACILITY_REQUEST,
    FacilityAsk,
    refuse_named_patient,
    urgent=always_urgent,
    concerns=Concerns(to=lambda body: body.place),
    title="request to join a clinic",
)
def _record_request(act: Act[FacilityAsk], view: View) -> None:
    """It names no patient, and gives no key or right. A device's newest request counts."""
    row = NamedClinic(act.entry.envelope.hlc, act.entry.id, act.body.place)
    put_newest(REQUESTS, view, row, act.entry.author)


def _check_admit(act: Act[FacilityAdmit], view: View) -> Checked:
    if refuse_named_patient(act, view) or act.body.device == act.entry.author:
        return Rejection.MALFORMED
    if not act.member.place or not holds_key(view, act.member):
        return Rejection.NOT_THE_PARTY
    known = (b"", *(row.entry for row in facility_keys(view, act.member.place)))
    return None if act.body.key in known else Rejection.REFERENCE_MISMATCH


@_transaction(
    ADMIT,
    FacilityAdmit,
    _check_admit,
    concerns=Concerns(topics=lambda body: [body.device]),
    title="admission of a computer",
)
def _admit(act: Act[FacilityAdmit], view: View) -> None:
    """Refused `not_the_party` unless the author holds its facility's key, `reference_mismatch` if
    it names a key of another place. Nothing follows unless that device joins.
    """
    entry = act.entry
    row = Admission(entry.envelope.hlc, entry.id, entry.author, act.member.place, act.body.key)
    ADMISSIONS.add(view, row, act.body.device, entry.id)
    if not act.body.key:
        note_needs_admission(act, view, act.body.device)
    # No ledger before edition 12 has an expulsion, so this changes nothing there.
    for key in facility_keys(view, act.member.place):
        if key.entry == act.body.key:
            forgive(view, act.body.device, key.epoch)


def _check_join(act: Act[FacilityJoin], view: View) -> Checked:
    if act.body.admission not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    if (row := _admission(act, view)) is None:
        return Rejection.REFERENCE_MISMATCH
    if not may_join(view, act.entry.author, row):
        return Rejection.NOT_THE_PARTY
    return refuse_named_patient(act, view)


def _admission(act: Act[FacilityJoin], view: Readable) -> Admission | None:
    """The admission or succession that a join names, if it is one for its author."""
    device, name = act.entry.author, act.body.admission
    if row := ADMISSIONS.get(view, device, name):
        given = KEY_HOLDER_TABLE.get(view, row.key)
        return row if given and public_key_id(act.member.box_key) in given.holders else None
    return next((each for each, _ in successions(view, device) if each.id == name), None)


def successions(view: Readable, device: bytes) -> Iterator[tuple[Admission, Member]]:
    """Yield the county's orders that a device replace one of another place, as admissions.

    No laptop has admitted it, so the order stands in the admitter's stead.
    """
    who = member(view, device)
    for row, old in named_elsewhere(view, device):
        if who and may_move(who, old):
            yield Admission(row.hlc, row.id, admitter=row.id, place=old.place, key=b""), old


def may_join(view: Readable, device: bytes, admission: Admission) -> bool:
    """Whether a device may accept an admission: two that admit each other both stay."""
    who, admitter = member(view, device), member(view, admission.admitter)
    assert who is not None  # it has written
    guests = open_admissions(view, device, who.place)
    if who.place == admission.place:
        return admission.admitter not in (*guests, *admitted_by(view, device))
    return not guests and (admitter is None or may_move(who, admitter))


@_transaction(
    JOIN,
    FacilityJoin,
    _check_join,
    follows=lambda body, state: (body.admission,),
    title="a computer joins a clinic",
    concerns=Concerns(is_about_author=True),
)
def _join(act: Act[FacilityJoin], view: View) -> None:
    """Refused `reference_mismatch` unless that admission gave the author the clinic's key, or
    names it as a successor; `not_the_party` if it would move a county, an authority, a device that
    has admitted others, or a pharmacy into a clinic.
    """
    entry = act.entry
    row = _admission(act, view)
    assert row is not None  # it was checked
    joined = Joined(entry.envelope.hlc, entry.id, row.admitter, row.place)
    note_joined(view, entry.author, joined, was_last=act.body.was_last)
    if act.body.was_last:
        readdress(view, act.member.place, row.place)


def _check_expel(act: Act[FacilityExpel], view: View) -> Checked:
    if refuse_named_patient(act, view) or act.body.device == act.entry.author:
        return Rejection.MALFORMED
    who, place = member(view, act.body.device), act.member.place
    if who is None or not place or who.place != place or not facility_keys(view, place):
        return Rejection.REFERENCE_MISMATCH
    is_holder = holds_key(view, act.member)
    return None if is_holder or _is_answer(act, view) else Rejection.NOT_THE_PARTY


def _is_answer(act: Act[FacilityExpel], view: Readable) -> bool:
    """Whether the author lost the clinic's key to the very device that it puts out.

    Which of two comes first in a ledger is chance, and must not decide between them.
    """
    if rows := expulsions_of(view, act.member):
        return all(row.by == act.body.device for row in rows)
    own, keys = public_key_id(act.member.box_key), facility_keys(view, act.member.place)
    held = [at for at, row in enumerate(keys) if own in _holders(view, row.entry)]
    return bool(held) and all(row.author == act.body.device for row in keys[held[-1] + 1 :])


def _holders(view: Readable, key: bytes) -> tuple[bytes, ...]:
    return given.holders if (given := KEY_HOLDER_TABLE.get(view, key)) else ()


@transaction(
    EXPEL,
    FacilityExpel,
    _check_expel,
    ordered=False,
    roles=CARE_ROLES,
    since=12,
    concerns=Concerns(is_about_author=True),  # its references may be about a patient
    title="a computer is put out of its clinic",
    traits=(TransactionTrait.AUTOMATIC,),
)
def _expel(act: Act[FacilityExpel], view: View) -> None:
    """Refused `reference_mismatch` unless the device is of the author's place, which has a key;
    `not_the_party` unless the author holds that key, or lost it to that very device. Then the two
    are rivals, and both keep their standing.
    """
    author, body, place = act.entry.author, act.body, act.member.place
    who = member(view, body.device)
    assert who is not None  # it was checked
    earlier = EXPULSIONS.get(view, public_key_id(act.member.box_key), body.device)
    is_mutual = earlier is not None or not holds_key(view, act.member)
    EXPULSIONS.put(
        view, Expulsion(author, place, body.epoch, is_mutual), public_key_id(who.box_key), author
    )
    if is_mutual:
        epoch = earlier.epoch if earlier else body.epoch
        back = Expulsion(body.device, place, epoch, is_mutual=True)
        EXPULSIONS.put(view, back, public_key_id(act.member.box_key), body.device)


def _check_point(act: Act[FacilityPoint], view: View) -> Checked:
    body = act.body
    if refuse_named_patient(act, view) or body.device == act.entry.author:
        return Rejection.MALFORMED
    return _colleague_fault(act, view, body.device)


def _colleague_fault(act: Act[Any], view: Readable, device: bytes) -> Checked:
    who = member(view, device)
    if who is None or not is_at_facility(view, act.member.place, who.place):
        return Rejection.REFERENCE_MISMATCH
    is_holder = holds_key(view, act.member) and not is_beyond_point(view, act.entry)
    return None if is_holder else Rejection.NOT_THE_PARTY


@transaction(
    POINT,
    FacilityPoint,
    _check_point,
    ordered=False,
    roles=CARE_ROLES,
    since=13,
    concerns=Concerns(is_about_author=True),
    traits=(TransactionTrait.AUTOMATIC,),
)
def _point(act: Act[FacilityPoint], view: View) -> None:
    """Refused `reference_mismatch` unless the device is of the author's place, `not_the_party`
    unless the author holds its key. It counts while the device is put out, or revoked as stolen.
    """
    body, entry = act.body, act.entry
    row = StatedPoint(entry.envelope.hlc, entry.id, body.ends, body.since_ms)
    put_newest(STATED, view, row, body.device, bytes([bool(body.since_ms)]), entry.author)


def _check_decide(act: Act[FacilityDecide], view: View) -> Checked:
    change = CHANGES.get(view, act.body.change)
    if change is None or change.subject != act.entry.envelope.subject:
        return Rejection.REFERENCE_MISMATCH
    if act.body.change not in act.entry.envelope.refs:
        return Rejection.REFERENCE_MISSING
    # Two laptops may both decide before they meet.
    counts = change.state in (ChangeState.AGREED, ChangeState.COUNTS)
    may_close = change.state is not ChangeState.COUNTS
    if not ((counts or may_agree(view, change)) if act.body.agrees else may_close):
        return Rejection.REFERENCE_MISMATCH
    return _colleague_fault(act, view, change.journalled[:32])


@transaction(
    "facility.decide",
    FacilityDecide,
    _check_decide,
    ordered=False,
    roles=CARE_ROLES,
    since=13,
    concerns=Concerns(reach=EntryReach.INVOLVED),
    title="decision about a change by a computer that has left",
)
def _decide(act: Act[FacilityDecide], view: View) -> None:
    """Refused `reference_mismatch` unless the change has this subject, and to agree, unless it
    counts or can still take effect; `not_the_party` unless the author holds the key.
    """
    decide_change(view, act.body.change, agrees=act.body.agrees)


KINDS: Final[tuple[Kind[Any], ...]] = (_record_request, _admit, _join, _expel, _point, _decide)
