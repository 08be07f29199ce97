"""A patient sent to another facility, with just what it needs to know, and results that return.

Rule of this file: a referral is its wraps. Its letter (why, what is asked, which records) is
sealed under a key of its own (``case_keys.py``), wrapped to the receiver, to the sender's facility
and to the patient; single records come along as their own keys, whole categories as an
``access.grant`` beside it. Results return under the same key, so the village reads them and
nobody on the way does. All kinds are mergeable: they travel by link, van and stick alike, and
two acceptances made apart are one. From edition 8 on, a party is who holds a key to which the
letter was wrapped. Implements
``spec/care.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.concerns import AWAITED, Concerns
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, RecordOpening, always_urgent
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.dispute_rows import answer_disputes, dispute_row
from p2pmed.medical.record.disputes import RESULTS_SINCE
from p2pmed.medical.record.grant_sources import cut_referral
from p2pmed.medical.record.key_authority import is_key_of
from p2pmed.medical.record.keys.case_keys import RECORDS_MAX
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import check_about_patient, duplicate_reader_fault, patient_row
from p2pmed.medical.record.referrals import (
    REFERRAL_TABLE,
    RESULTS,
    ReferralRow,
    ReferralSend,
    ResultReturn,
    ResultRow,
)
from p2pmed.medical.record.traits import HasPublicReason, ReadersChange, SealedFor
from p2pmed.mesh.colleagues import facility_places, is_at_facility
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes16, Bytes32, Text, Wire

LETTER_TYPE: Final = "p2pmed/referral"
ORDERS_MAX: Final = 64

ReasonCode = Annotated[str, msgspec.Meta(pattern=r"\A[a-z][a-z0-9-]{1,31}\Z")]


class Letter(Wire):
    """What is sealed: why, and what comes along."""

    reason: Text
    """A code: ICD-10, or a list of the network's own."""
    text: Annotated[str, msgspec.Meta(max_length=64 * 1024)]
    records: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=RECORDS_MAX)]
    """Single records whose keys are in the wraps."""
    categories: Annotated[tuple[Category, ...], msgspec.Meta(max_length=len(Category))]
    """Categories for which a grant was written beside it."""
    orders: Annotated[tuple[Text, ...], msgspec.Meta(max_length=ORDERS_MAX)]
    """Examinations asked for, as LOINC codes."""


class ReferralAccept(Wire):
    """``referral.accept``: the receiving facility takes the patient."""

    referral: EntryId


class ReferralClose(Wire):
    """``referral.close``: nothing is read by it any more."""

    referral: EntryId
    reason: ReasonCode


class _PartiesRow(Wire):
    """The box ids of the keys to which a referral was sealed."""

    keys: tuple[Bytes16, ...]


_PARTIES: Final = Table("referral_parties", _PartiesRow, b"rP")
"""Key: referral (32). Referrals of earlier versions have no row."""
_transaction: Final = Family(prunable=True, ordered=False, roles=CARE_ROLES)


def referral_row(view: Readable, patient: bytes, referral: bytes) -> ReferralRow | None:
    """The referral of ``patient`` with this id, closed or not, or ``None``."""
    return REFERRAL_TABLE.get(view, patient, referral)


def _check_send(act: Act[ReferralSend], view: View) -> Rejection | None:
    if fault := check_about_patient(act, view) or duplicate_reader_fault(act.body.wraps):
        return fault
    return None if act.body.sealed.whole else Rejection.MALFORMED


def _addressee(body: ReferralSend) -> str:
    return body.to


def _referred(state: Readable, first: bytes, at_ms: int | None) -> Iterator[RecordOpening]:
    """The places to which patients that begin with ``first`` were referred."""
    for rest, row in REFERRAL_TABLE.scan(state, first):
        over = bool(row.closed) or (row.until and at_ms is not None and at_ms >= row.until)
        yield RecordOpening((first + rest)[:16], row.place, row.to, not over, may_answer=True)


@_transaction(
    "referral.send",
    ReferralSend,
    _check_send,
    concerns=Concerns(opens=_referred, to=_addressee),
    scope="refer",
    urgent=always_urgent,
    title="referral of a patient",
    traits=(SealedFor.ADMITTED, ReadersChange.SHARED),
)
def base_send(act: Act[ReferralSend], view: View) -> None:
    """Refused unless the patient is registered and each party is named once."""
    row = ReferralRow(
        author=act.entry.author,
        place=act.member.place,
        to=act.body.to,
        urgency=act.body.urgency,
        until=act.body.until,
        accepted=b"",
        closed=b"",
    )
    REFERRAL_TABLE.put(view, row, act.entry.envelope.subject, act.entry.id)


def _found(act: Act[Any], view: View) -> ReferralRow | Rejection:
    """The referral that ``act`` is about, which every order puts before it."""
    if fault := check_about_patient(act, view):
        return fault
    row = referral_row(view, act.entry.envelope.subject, act.body.referral)
    if row is None:
        return Rejection.REFERRAL_UNKNOWN
    first = row.author == act.entry.author or act.body.referral in act.entry.envelope.refs
    return row if first else Rejection.REFERENCE_MISSING


def _at(view: Readable, place: str, act: Act[Any]) -> bool:
    return bool(place) and any(
        place_covers(place, at) for at in facility_places(view, act.member.place)
    )


def _check_receiver(act: Act[Any], view: View) -> Rejection | None:
    row = _found(act, view)
    if isinstance(row, Rejection):
        return row
    return None if _at(view, row.to, act) else Rejection.NOT_THE_PARTY


def _check_close(act: Act[ReferralClose], view: View) -> Rejection | None:
    row = _found(act, view)
    if isinstance(row, Rejection):
        return row
    ours = row.author == act.entry.author or _at(view, row.place, act) or _at(view, row.to, act)
    return None if ours else Rejection.NOT_THE_PARTY


def _note(act: Act[Any], view: View, field: str) -> None:
    """The smallest id counts, alike in every order."""
    patient = act.entry.envelope.subject
    row = referral_row(view, patient, act.body.referral)
    assert row is not None  # checked
    first = min(getattr(row, field) or act.entry.id, act.entry.id)
    changed = msgspec.structs.replace(row, **{field: first})
    REFERRAL_TABLE.put(view, changed, patient, act.body.referral)


def _check_result(act: Act[ResultReturn], view: View) -> Rejection | None:
    if fault := _check_receiver(act, view):
        return fault
    return None if act.body.sealed.whole else Rejection.MALFORMED


_PARTY: Final = (
    "Refused `referral_unknown`, `reference_missing`, `not_the_party` unless written at "
)


@_transaction(
    "referral.accept",
    ReferralAccept,
    _check_receiver,
    scope="refer",
    rules=_PARTY + "the receiving facility.",
    title="acceptance of a referral",
    concerns=AWAITED,
)
def base_accept(act: Act[ReferralAccept], view: View) -> None:
    _note(act, view, "accepted")


@_transaction(
    "referral.close",
    ReferralClose,
    _check_close,
    concerns=Concerns(is_awaited=True, ends=True),
    scope="refer",
    rules=_PARTY + "the sending or the receiving facility.",
    title="end of a referral",
    traits=(HasPublicReason(), ReadersChange.UNSHARED),
)
def base_close(act: Act[ReferralClose], view: View) -> None:
    _note(act, view, "closed")


@_transaction(
    "result.return",
    ResultReturn,
    _check_result,
    scope="record",
    rules=_PARTY + "the receiving facility. A closed referral still takes results.",
    title="answer to a referral",
    concerns=Concerns(is_counted=True, is_awaited=True),
    traits=(SealedFor.NAMED,),
)
def base_result(act: Act[ResultReturn], view: View) -> None:
    row = ResultRow(patient=act.entry.envelope.subject)
    RESULTS.put(view, row, act.body.referral, act.entry.id)
    for ref in act.entry.envelope.refs if act.edition >= RESULTS_SINCE else ():
        dispute = dispute_row(view, row.patient, ref)  # a withdrawal or correction answers it
        if dispute and RESULTS.get(view, act.body.referral, dispute.record):
            answer_disputes(view, act.entry, dispute.record)


def _send_to_keys(act: Act[ReferralSend], view: View) -> None:
    """One that names at most the registration is of an earlier version: its parties are places."""
    base_send.apply(act, view)
    cut_referral(act, view)
    entry, patient = act.entry, patient_row(view, act.entry.envelope.subject)
    if patient and any(ref != patient.entry for ref in entry.envelope.refs):
        _PARTIES.put(view, _PartiesRow(tuple(each.grantee for each in act.body.wraps)), entry.id)


def _is_party(act: Act[Any], view: View, place: str) -> bool:
    """Whether the author holds the key of a referral's party at ``place``.

    Another device there stands in only if no member holds one, as after a lost laptop.
    """
    if not is_at_facility(view, act.member.place, place):
        return False
    keys = row.keys if (row := _PARTIES.get(view, act.body.referral)) else ()
    if any(is_key_of(view, act.member, key) for key in keys):
        return True
    there = [
        each
        for _, each in MEMBER_TABLE.scan(view)
        if each.place == act.member.place and not each.revoked
    ]
    return not any(is_key_of(view, each, key) for each in there for key in keys)


def _by_key(kind: Kind[Any], *, or_sender: bool = False) -> Kind[Any]:
    """Complete a step of a referral: its author must hold a key that the referral names."""

    def check(act: Act[Any], view: View) -> Checked:
        row = kind.check(act, view) or _found(act, view)
        if not isinstance(row, ReferralRow):
            return row
        sent = or_sender and (row.author == act.entry.author or _is_party(act, view, row.place))
        return None if sent or _is_party(act, view, row.to) else Rejection.NOT_THE_PARTY

    rules = f"{kind.rules} A device there must hold a key to which the referral was sealed."
    return replace(kind, check=check, rules=rules, since=8)


KINDS: Final[tuple[Kind[Any], ...]] = (
    replace(base_send, apply=_send_to_keys, since=8),
    _by_key(base_accept),
    _by_key(base_close, or_sender=True),
    _by_key(base_result),
)
