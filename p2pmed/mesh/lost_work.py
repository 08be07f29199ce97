"""A lost laptop's last work counts at the county as far as its village had received it.

Each ledger ends a revoked log where it first orders the revocation, and a county often has less of
it than the village. A laptop that stays therefore says how far it had that log, and by when
(``log.witness``). Whoever revokes says since when a thief may have used the laptop near the village
(``credential.lost``). ``entry.resume`` then *revives* the witnessed entries from before that time,
and the entries that were refused for want of them. Implements ``spec/merging.md``, section 5.

Both types stand in copy logs, and stay at the county. ``credential.stolen`` tells the village.

What came only on the laptop's own late drive has no witness. Its revoker may accept it
(``log.accept``). Every ledger then revives it, and its changes wait as after a put-out.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from operator import attrgetter
from typing import Annotated, Any, Final

import msgspec

from p2pmed.identity.revocation import may_revoke
from p2pmed.kinds.concerns import CONCERNS_LOCAL, Concerns, EntryReach
from p2pmed.kinds.declarations import Family, transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import NewestWinsRow, Table, put_newest
from p2pmed.kinds.traits import TransactionTrait
from p2pmed.ledger.execution import ordered_log_tip
from p2pmed.ledger.state import APPLIED, Readable, Verdict, View
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh import outcomes
from p2pmed.mesh.colleagues import stays_after
from p2pmed.mesh.copies import SINCE, check_in_copy_log
from p2pmed.mesh.departures import LOGS_MAX, set_accepted_point
from p2pmed.mesh.discrepancies import withdraw_discrepancy
from p2pmed.mesh.membership import as_enrolled, member, revocation_facts
from p2pmed.mesh.postponed_steps import is_postponed
from p2pmed.mesh.renewals import is_lapsed
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

WITNESS: Final = "log.witness"
LOST: Final = "credential.lost"
STOLEN: Final = "credential.stolen"
ACCEPT: Final = "log.accept"
STEPS_MAX: Final = 1_024
CLOCK_ERROR_MS: Final = 3_600_000
"""By so much an entry that was refused before a revival may be dated after it."""
_NOT_JUDGED: Final = (APPLIED, Rejection.CARRIED, Rejection.UNKNOWN_TYPE)


class Received(Wire):
    """The entries of a log below ``end`` had all come by that time."""

    end: NonNegativeInt
    time_ms: TimeMs


class LogWitness(Wire):
    """``log.witness``: how far the author's village counts a revoked device's log.

    Its one reference is the last of those entries.
    """

    device: Bytes32
    incarnation: Bytes16
    steps: Annotated[tuple[Received, ...], msgspec.Meta(min_length=1, max_length=STEPS_MAX)]


class CredentialLost(Wire):
    """``credential.lost``: a revoked device's witnessed entries count, if they came in time."""

    device: Bytes32
    since_ms: TimeMs
    """From then on a thief may have used it within reach of its village; 0 for never."""


class TheftNotice(Wire):
    """``credential.stolen``: tells a revoked device's village what ``credential.lost`` says."""

    device: Bytes32
    since_ms: TimeMs


class AcceptedRange(Wire):
    """The entries of one log from ``start``, where it ended with the revocation, up to ``end``."""

    incarnation: Bytes16
    start: NonNegativeInt
    end: NonNegativeInt


class LogAccept(Wire):
    """``log.accept``: a revoked device's entries count, though they came after the revocation."""

    device: Bytes32
    logs: Annotated[tuple[AcceptedRange, ...], msgspec.Meta(min_length=1, max_length=LOGS_MAX)]
    """All of the device's logs, also those without late entries."""


class _Loss(NewestWinsRow):
    since_ms: TimeMs


class _Revived(Wire):
    time_ms: TimeMs


class _Listed(Wire):
    id: Bytes32


class _Number(Wire):
    count: NonNegativeInt


_WITNESSES: Final = Table("log_witness", LogWitness, b"lW")
"""Key: device (32) + incarnation (16) + witness (32)."""
_LOSSES: Final = Table("lost_device", _Loss, b"lL")
"""Key: device (32)."""
_ACCEPTED: Final = Table("accepted_log", AcceptedRange, b"lA")
"""Key: device (32) + incarnation (16)."""
_REVIVED: Final = Table("revived", _Revived, b"lR")
"""Key: a revived entry's id (32), or its subject (16)."""
_LISTED: Final = Table("revived_at_place", _Listed, b"lP")
"""Key: digest of the author's place (32) + number (8)."""
_NUMBERS: Final = Table("revived_count", _Number, b"lN")
"""Key: digest of a place (32)."""


def stolen_since(state: Readable, device: bytes) -> int | None:
    """``CredentialLost.since_ms`` of a device; ``None`` if no revoker has said it."""
    row = _LOSSES.get(state, device)
    return None if row is None else row.since_ms


def is_accepted(state: Readable, entry: Entry) -> bool:
    """Whether an entry came after its device's revocation, and its revoker has accepted it."""
    row = _ACCEPTED.get(state, entry.log_key.to_bytes())
    return row is not None and row.start <= entry.seq < row.end


def is_revived(state: Readable, entry_id: bytes) -> bool:
    """Whether an entry counts in this ledger only because it was revived."""
    return _REVIVED.get(state, entry_id) is not None


def witnessed_end(state: Readable, log_key: LogKey) -> int:
    """Below which seq a revoked device's log counts, by laptops that stay or by its revoker."""
    accepted = _ACCEPTED.get(state, log_key.to_bytes())
    end = max(accepted.end if accepted else 0, _end_by_witnesses(state, log_key))
    return end and min(end, ordered_log_tip(state, log_key)[0])


def _end_by_witnesses(state: Readable, log_key: LogKey) -> int:
    since, lost = stolen_since(state, log_key.author), member(state, log_key.author)
    if since is None or lost is None or not (lost.revoked and outcomes.is_powerless(lost)):
        return 0
    ends = (
        step.end
        for witness, row in _WITNESSES.scan(state, log_key.to_bytes())
        if stays_after(state, witness, log_key.author)
        for step in row.steps
        if not since or step.time_ms < since
    )
    return max(ends, default=0)


def logs_to_revive(state: Readable) -> Iterator[tuple[LogKey, int, int]]:
    """Each log whose witnessed end lies beyond its end in this ledger, with both ends."""
    rows = (*_WITNESSES.scan(state), *_ACCEPTED.scan(state))
    for log_key in dict.fromkeys(LogKey.from_bytes(key) for key, _ in rows):
        start, end = outcomes.log_end(state, log_key) or 0, witnessed_end(state, log_key)
        if start < end:
            yield log_key, start, end


def extend_end(view: View, entry: Entry) -> None:
    """Move the end of a revoked device's log past an entry, if that is witnessed."""
    if (
        (outcomes.log_end(view, entry.log_key) or 0)
        <= entry.seq
        < witnessed_end(view, entry.log_key)
    ):
        outcomes.end_at(view, entry.log_key, entry.seq + 1)


def refusal_of(state: Readable, entry: Entry, first: str) -> Verdict | None:
    """The refusal that stands for an entry, given the code of its first verdict here."""
    if is_postponed(state, entry.id) or is_lapsed(state, entry.id):
        return None
    by_anchor = outcomes.refused_spends(state, entry.author, entry.id).get(entry.id)
    verdict = outcomes.outcome_of(state, entry.id) or by_anchor or Verdict(code=first or APPLIED)
    return None if verdict.code in _NOT_JUDGED else verdict


def is_revivable(state: Readable, entry: Entry, refusal: Verdict) -> bool:
    """Whether a refused entry is witnessed, or was refused for want of a revived one."""
    if refusal.code == Rejection.AUTHOR_REVOKED:
        return entry.seq > 0 and entry.seq < witnessed_end(state, entry.log_key)
    if _waits_after_acceptance(state, entry, refusal):
        return False  # it was revived, and an administrator decides
    names = filter(None, (entry.envelope.subject, *entry.envelope.refs))
    rows = filter(None, (_REVIVED.get(state, name) for name in names))
    is_older = any(entry.envelope.wall < row.time_ms + CLOCK_ERROR_MS for row in rows)
    return is_older and not refusal.other  # who came second stays second


def is_brought_back(state: Readable, entry: Entry, verdict: Verdict) -> bool:
    """Whether an entry's new verdict ends its refusal."""
    return verdict.applied or _waits_after_acceptance(state, entry, verdict)


def _waits_after_acceptance(state: Readable, entry: Entry, verdict: Verdict) -> bool:
    """Whether an accepted entry is a change, which an administrator must still agree to."""
    return verdict.code == Rejection.AWAITS_ADMINISTRATOR and is_accepted(state, entry)


def note_revived(view: View, entry: Entry, refusal: Verdict, time_ms: int) -> None:
    """Record that an entry counts after all, for the entries that follow it and for its village."""
    for name in filter(None, (entry.id, entry.envelope.subject)):
        _REVIVED.put(view, _Revived(time_ms), name)
    if refusal.other:
        withdraw_discrepancy(view, refusal.other, entry.id)
    place = _place_of(view, entry.author)
    number = (_NUMBERS.get(view, place) or _Number(0)).count
    _LISTED.put(view, _Listed(entry.id), place, number.to_bytes(8))
    _NUMBERS.put(view, _Number(number + 1), place)


def revived_from(state: Readable, device: bytes, start: int) -> Iterator[bytes]:
    """The ids of the revived entries of a device's place, from a number on."""
    place = _place_of(state, device)
    while row := _LISTED.get(state, place, start.to_bytes(8)):
        yield row.id
        start += 1


def _place_of(state: Readable, device: bytes) -> bytes:
    known = member(state, device)
    return labelled_digest("revived", (known.place if known else "").encode())


def _check_witness(act: Act[LogWitness], view: View) -> Checked:
    steps = act.body.steps
    is_rising = all(a.end < b.end and a.time_ms <= b.time_ms for a, b in pairwise(steps))
    is_whole = is_rising and len(act.entry.envelope.refs) == 1
    return check_in_copy_log(act, view) if is_whole else Rejection.MALFORMED


def _check_revoker(act: Act[Any], view: View) -> Checked:
    author, device = act.entry.author, act.body.device
    if author == device or (lost := member(view, device)) is None:  # the thief has that key
        return Rejection.ISSUER_NOT_ABOVE
    enrolled = revocation_facts(device, as_enrolled(view, device, lost))
    may = may_revoke(revocation_facts(author, act.member), enrolled)
    return None if may else Rejection.ISSUER_NOT_ABOVE


def _check_lost(act: Act[CredentialLost], view: View) -> Checked:
    return _check_revoker(act, view) or check_in_copy_log(act, view)


_transaction: Final = Family(ordered=False, concerns=CONCERNS_LOCAL, since=SINCE)


@_transaction(WITNESS, LogWitness, _check_witness, traits=(TransactionTrait.AUTOMATIC,))
def _witness(act: Act[LogWitness], view: View) -> None:
    """A node writes it when a laptop of its place is revoked. It is weighed only if its author
    stays in that laptop's clinic. Refused `malformed` outside a copy log, or unless its steps rise.
    """
    _WITNESSES.put(view, act.body, act.body.device, act.body.incarnation, act.entry.author)


@_transaction(LOST, CredentialLost, _check_lost)
def _lost(act: Act[CredentialLost], view: View) -> None:
    """Written with a revocation; the newest counts. Refused `issuer_not_above` unless its author
    may revoke the device and is another one, and `malformed` outside a copy log.
    """
    row = _Loss(act.entry.envelope.hlc, act.entry.id, act.body.since_ms)
    put_newest(_LOSSES, view, row, act.body.device)


@transaction(
    STOLEN,
    TheftNotice,
    _check_revoker,
    ordered=False,
    since=13,
    traits=(TransactionTrait.AUTOMATIC,),
)
def _stolen(act: Act[TheftNotice], view: View) -> None:
    """The newest counts. Refused `issuer_not_above` unless its author may revoke the device and is
    another one.
    """
    row = _Loss(act.entry.envelope.hlc, act.entry.id, act.body.since_ms)
    put_newest(_LOSSES, view, row, act.body.device)


def _check_accept(act: Act[LogAccept], view: View) -> Checked:
    if any(each.start > each.end for each in act.body.logs):
        return Rejection.MALFORMED
    lost = member(view, act.body.device)
    if lost is not None and not (lost.revoked and outcomes.is_powerless(lost)):
        return Rejection.REFERENCE_MISMATCH
    return _check_revoker(act, view)


@transaction(
    ACCEPT,
    LogAccept,
    _check_accept,
    ordered=False,
    since=14,
    concerns=Concerns(reach=EntryReach.INVOLVED, to=attrgetter("device")),
    title="acceptance of a lost computer's late entries",
)
def _accept(act: Act[LogAccept], view: View) -> None:
    """A later one extends an earlier one. Refused `issuer_not_above` unless its author is
    another device that may revoke this one. Refused `reference_mismatch` if the device is not
    revoked, or has a role other than clinic, pharmacy, practitioner and device. Refused `malformed`
    if a range ends before it starts.
    """
    device = act.body.device
    for each in act.body.logs:
        before = _ACCEPTED.get(view, device, each.incarnation) or each
        row = AcceptedRange(
            each.incarnation, min(before.start, each.start), max(before.end, each.end)
        )
        _ACCEPTED.put(view, row, device, each.incarnation)
    starts = tuple((row.incarnation, row.start) for _, row in _ACCEPTED.scan(view, device))
    set_accepted_point(view, device, starts[:LOGS_MAX])


KINDS: Final[tuple[Kind[Any], ...]] = (_witness, _lost, _stolen, _accept)
