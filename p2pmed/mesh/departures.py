"""A laptop's point of leaving, and its changes that wait beyond it.

The point says how far the remaining laptops held its log. A type whose entries change, end or open
something of the clinic's has a ``LeaverRule``; beyond the point such an entry waits for an
administrator. A ledger may order the entry before the point, as when the leaver is its validator.
So a clinic's changes are journalled with the rows that they write, and a point that comes later
takes those back. Implements ``spec/facilities.md``, section 8.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import IntEnum
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, LeaverRule, Member
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.ledger.state import APPLIED, Layer, Readable, Verdict, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.expulsions import EXPEL, expulsions_of, is_expelled
from p2pmed.mesh.membership import is_distrusted, member
from p2pmed.values import replace
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, Text, TimeMs, Wire

POINT: Final = "facility.point"
MOVING_POINTS: Final = frozenset({POINT, EXPEL, "facility.admit", "credential.revoke"})
"""The types after which ``settle_points`` is due."""
LOGS_MAX: Final = 256
LogEnds: TypeAlias = Annotated[
    tuple[tuple[Bytes16, NonNegativeInt], ...], msgspec.Meta(max_length=LOGS_MAX)
]
"""By incarnation, the first seq beyond the point. A log that is not named is beyond it whole."""
_Rows: TypeAlias = tuple[tuple[bytes, bytes | None, bytes | None], ...]
"""Each key, with its value before and after a change."""


class StatedPoint(NewestWinsRow):
    """How far one remaining laptop held a leaver's logs."""

    ends: LogEnds | None
    """``None`` takes the statement back."""
    since_ms: TimeMs
    """The time of a theft for which it was made; 0 for a put-out."""


class _Point(Wire):
    ends: LogEnds
    until: int
    """The hybrid clock of the admission that has brought the laptop back, or 0."""


class ChangeState(IntEnum):
    """What has become of a change that is, or was, beyond its author's point of leaving."""

    WAITS = 0
    STANDS = 1
    """It had taken effect, and cannot be undone."""
    COUNTS = 2
    """The point has moved past it."""
    AGREED = 3
    DISMISSED = 4


class LeaverChange(Wire):
    """The row of such a change."""

    state: ChangeState
    kind: Text
    subject: bytes
    journalled: bytes
    """Its key in the journal, which begins with its author."""


class _Journalled(Wire):
    id: Bytes32
    kind: Text
    subject: bytes
    rows: _Rows | None
    """``None`` if it records what has happened, and cannot be undone."""
    destroys: bool
    is_agreeable: bool


class _Answered(Wire):
    """That somebody has answered a referral or a consultation; the key says it all."""


STATED: Final = Table("stated_point", StatedPoint, b"fS")
"""Key: the leaver (32) + whether it is for a theft (1) + the laptop that states it (32)."""
_POINTS: Final = Table("point_of_leaving", _Point, b"fL")
"""Key: the leaver (32), and the admission (32) once it is back, or ``_ACCEPTED``."""
_ACCEPTED: Final = b"accepted"
_JOURNAL: Final = Table("clinic_change", _Journalled, b"fZ")
"""Key: author (32) + incarnation (16) + seq (8)."""
CHANGES: Final = Table("leaver_change", LeaverChange, b"fC")
"""Key: the transaction (32)."""
_ANSWERED: Final = Table("answered_change", _Answered, b"fY")
"""Key: the transaction that was answered (32)."""
_WAITING: Final = Verdict(code=Rejection.AWAITS_ADMINISTRATOR.value)


def is_beyond_point(view: Readable, entry: Entry) -> bool:
    """Whether the clinic did not hold an entry when its author left, nor has it come back since."""
    return any(
        _is_beyond(point, entry.log_key.incarnation, entry.seq)
        and not 0 < point.until < entry.envelope.hlc
        for _, point in _POINTS.scan(view, entry.author)
    )


def points(view: Readable, device: bytes = b"") -> Iterator[tuple[bytes, dict[bytes, int]]]:
    """Each point of leaving, of one device or all: the device, and its logs' ends."""
    return (((device + key)[:32], dict(row.ends)) for key, row in _POINTS.scan(view, device))


def set_accepted_point(view: View, device: bytes, ends: LogEnds) -> None:
    """Put a revoked device's point where its late entries begin, before those are executed."""
    _POINTS.put(view, _Point(ends, 0), device, _ACCEPTED)


def _is_beyond(point: _Point, incarnation: bytes, seq: int) -> bool:
    return seq >= dict(point.ends).get(incarnation, 0)


def verdict_now(view: Readable, entry: Entry, first: Verdict) -> Verdict:
    """A change's verdict after a later point, or an administrator's decision."""
    row = CHANGES.get(view, entry.id)
    if row is None or not (first.applied or first == _WAITING):
        return first
    return _WAITING if is_held_back(view, entry.id) else Verdict(code=APPLIED)


def is_held_back(view: Readable, name: bytes) -> bool:
    """Whether a transaction is a change that waits, or was dismissed."""
    row = CHANGES.get(view, name)
    return row is not None and row.state in (ChangeState.WAITS, ChangeState.DISMISSED)


def is_next_agreed(view: Readable, entry: Entry) -> bool:
    """Whether an administrator has agreed to the change that follows an entry in its log."""
    row = _JOURNAL.get(view, entry.log_key.to_bytes() + (entry.seq + 1).to_bytes(8))
    change = CHANGES.get(view, row.id) if row and row.subject == entry.envelope.subject else None
    return change is not None and change.state is ChangeState.AGREED


def execute_change(
    rule: LeaverRule, act: Act[Any], view: View, execute: Callable[[View], Checked]
) -> Checked:
    """Execute a change of a clinic's and journal it, or let it wait if its author has left.

    One ledger orders it before the put-out and another after it. Both must journal the same rows,
    or a decision would count in only one, so it is judged as if its author had not left.
    """
    entry, is_beyond = act.entry, is_beyond_point(view, act.entry)
    waits = is_beyond and not rule.has_happened
    layer = Layer(rule.before_leaving(act, view) if waits else view)
    refusal = execute(layer)
    written = sorted((key, view.get(key), value) for key, value in layer.writes.items())
    rows = tuple(row for row in written if not row[0].startswith(rule.lasting))
    if not waits:
        _redo(view, written)
    elif rule.meanwhile:
        rule.meanwhile(act, view)
    if refusal is not None or (rule.lasting and not rows):
        return refusal
    key, subject = entry.log_key.to_bytes() + entry.seq.to_bytes(8), entry.envelope.subject
    kept = None if rule.has_happened else rows
    row = _Journalled(entry.id, entry.kind, subject, kept, rule.destroys, rule.is_agreeable)
    _JOURNAL.put(view, row, key)
    return _ask_about(view, key, row, stands=rule.has_happened) if is_beyond else None


def _ask_about(view: View, key: bytes, row: _Journalled, *, stands: bool) -> Checked:
    _mark(view, key, row, ChangeState.STANDS if stands else ChangeState.WAITS)
    return None if stands else Rejection.AWAITS_ADMINISTRATOR


def execute_answer(
    name: bytes, act: Act[Any], view: View, execute: Callable[[View], Checked]
) -> Checked:
    """Execute an answer to the change ``name``, which then stands, whichever came first.

    Its receiver had not heard of the point, and has seen the patient: the answer must not be lost.
    """
    if is_beyond_point(view, act.entry):
        return execute(view)
    layer, change = Layer(view), CHANGES.get(view, name)
    if change and is_held_back(view, name):
        row = _JOURNAL.get(view, change.journalled)
        if row and _can_redo(view, row.rows):
            _redo(layer, row.rows or ())
            _mark(layer, change.journalled, row, ChangeState.STANDS)
    if (refusal := execute(layer)) is None:
        _write(view, sorted(layer.writes.items()))
        _ANSWERED.put(view, _Answered(), name)
    return refusal


def may_agree(view: Readable, change: LeaverChange) -> bool:
    """Whether a waiting change can still take effect as it was written."""
    row = _JOURNAL.get(view, change.journalled)
    is_open = change.state is ChangeState.WAITS
    return is_open and row is not None and row.is_agreeable and _can_redo(view, row.rows)


def decide_change(view: View, name: bytes, *, agrees: bool) -> None:
    """Let a change take effect, or close its question. ``may_agree`` is the caller's to ask."""
    change = CHANGES.get(view, name)
    row = _JOURNAL.get(view, change.journalled) if change else None
    assert change is not None  # checked
    assert row is not None
    if agrees and change.state is ChangeState.WAITS:
        _redo(view, row.rows or ())
    counts = agrees or change.state in (ChangeState.STANDS, ChangeState.AGREED)
    _mark(view, change.journalled, row, ChangeState.AGREED if counts else ChangeState.DISMISSED)


def settle_points(act: Act[Any], view: View) -> None:
    """Work each leaver's point out again, and let its changes wait or count by that."""
    is_admission = act.entry.kind == "facility.admit" and act.body.key
    for device in dict.fromkeys(key[:32] for key, _ in STATED.scan(view)):
        who = member(view, device)
        assert who is not None  # a point is stated only about a member
        if is_admission and act.body.device == device and not expulsions_of(view, who):
            _note_return(view, device, act.entry, _POINTS.get(view, device))
        else:
            _settle_point(view, device, who)


def _settle_point(view: View, device: bytes, who: Member) -> None:
    put_out = _furthest(view, device, b"\x00") if is_expelled(view, who) else None
    stolen = _furthest(view, device, b"\x01") if is_distrusted(view, device) else None
    point = _nearest([each for each in (put_out, stolen) if each is not None])
    if point == (before := _POINTS.get(view, device)):
        return
    if point:
        _POINTS.put(view, point, device)
    else:
        _POINTS.delete(view, device)
    rows = [(device + key, row) for key, row in _JOURNAL.scan(view, device)]
    for key, row in reversed(rows):
        if _is_row_beyond(point, key):
            _hold_back(view, key, row, is_theft=stolen is not None)
    for key, row in rows:
        if _is_row_beyond(before, key) and not _is_row_beyond(point, key):
            _release(view, key, row)


def _note_return(view: View, device: bytes, admission: Entry, point: _Point | None) -> None:
    """What it wrote while it was out goes on waiting."""
    for key, _ in list(STATED.scan(view, device)):
        STATED.delete(view, device, key)
    if point:
        _POINTS.delete(view, device)
        _POINTS.put(view, replace(point, until=admission.envelope.hlc), device, admission.id)


def _furthest(view: Readable, device: bytes, cause: bytes) -> dict[bytes, int] | None:
    """What any of the remaining laptops held; a thief's word does not count."""
    stated = [e.ends for by, e in STATED.scan(view, device, cause) if not is_distrusted(view, by)]
    if not stated or None in stated:
        return None
    return dict(sorted(pair for ends in stated for pair in ends or ()))


def _nearest(several: Sequence[dict[bytes, int]]) -> _Point | None:
    if not several:
        return None
    ends = ((log, min(each.get(log, 0) for each in several)) for log in several[0])
    return _Point(tuple(ends)[:LOGS_MAX], 0)


def _is_row_beyond(point: _Point | None, key: bytes) -> bool:
    return point is not None and _is_beyond(point, key[32:48], int.from_bytes(key[48:]))


def _hold_back(view: View, key: bytes, row: _Journalled, *, is_theft: bool) -> None:
    known = CHANGES.get(view, row.id)
    if known is None or known.state is ChangeState.COUNTS:
        # After a put-out the clinic has not erased anything; before a theft was known, it has.
        stands = (row.destroys and is_theft) or _ANSWERED.get(view, row.id) is not None
        is_undone = not stands and _undo(view, row.rows)
        _mark(view, key, row, ChangeState.WAITS if is_undone else ChangeState.STANDS)


def _release(view: View, key: bytes, row: _Journalled) -> None:
    known = CHANGES.get(view, row.id)
    if known and may_agree(view, known):
        _redo(view, row.rows or ())
        _mark(view, key, row, ChangeState.COUNTS)
    elif known and known.state is ChangeState.STANDS:
        _mark(view, key, row, ChangeState.COUNTS)


def _redo(view: View, rows: Iterable[tuple[bytes, bytes | None, bytes | None]]) -> None:
    _write(view, ((key, after) for key, _, after in rows))


def _can_redo(view: Readable, rows: _Rows | None) -> bool:
    return rows is not None and all(view.get(key) == before for key, before, _ in rows)


def _undo(view: View, rows: _Rows | None) -> bool:
    """Put a change's rows back, unless something has been written over them; whether it did."""
    if rows is None or any(view.get(key) != after for key, _, after in rows):
        return False
    _write(view, ((key, before) for key, before, _ in rows))
    return True


def _write(view: View, rows: Iterable[tuple[bytes, bytes | None]]) -> None:
    for key, value in rows:
        if value is None:
            view.delete(key)
        else:
            view.put(key, value)


def _mark(view: View, key: bytes, row: _Journalled, state: ChangeState) -> None:
    CHANGES.put(view, LeaverChange(state, row.kind, row.subject, key), row.id)
