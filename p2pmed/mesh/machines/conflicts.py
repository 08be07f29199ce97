"""Reports state machine calls whose reads or outcome change when they are re-executed.

The call runs on a shadow table (``shadows.py``) and on the real one. If the two runs differ, a
discrepancy opens, and the state keeps both sides' rows until ``<machine>.calls.settled`` closes it.
A side's successive writes of a key count as one, which the report of the last such call has.

A merge's shadow is exact, so its reports need no caller. A recovery's shadow lacks the calls of
devices that have not returned. There the report waits for ``<machine>.calls.first``, in which the
caller states the outcomes that it was given, and a checksum of the rows that each call had found.
It also states what they wrote and in which place, for devices return in any order.
``spec/machines.md``, section 11.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.registry import Act
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.discrepancies import (
    Ruling,
    decide,
    discrepancy_id,
    find_discrepancy,
    is_discrepancy_decided,
    record_discrepancy,
)
from p2pmed.mesh.machines import answers, origins
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.machines.origins import Origin, Way
from p2pmed.mesh.machines.rows import (
    KEY_BYTES_MAX,
    Reads,
    Writes,
    latest_row_or_marker,
    stamped,
    time_of,
    unstamped,
)
from p2pmed.mesh.machines.shadows import SETTLED_REPORTS
from p2pmed.mesh.membership import is_revoked
from p2pmed.mesh.nested_imports import has_gap
from p2pmed.values import Redacted, Value, replace
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.wire.hashing import labelled_digest

SINCE: Final = 9
"""The edition that stamps rows with their time, and compares them when a call runs again."""
READ_ROWS_MAX: Final = 16
"""The most rows in a report that its call only read; all that it wrote are kept."""
STATED_BYTES_MAX: Final = 6 * 1024
"""The most bytes of writes in a ``FirstRun``, which must fit one transaction with its outcomes."""
_REPORT: Final = b"C/"
_PENDING: Final = b"j/"
_SETTLED: Final = b"S/"
_CONTESTED: Final = b"K/"
"""Key prefix of contested rows. It is below a shadow's prefix, so they are deleted with it."""


StatedWrite = tuple[NonNegativeInt, Annotated[bytes, msgspec.Meta(max_length=KEY_BYTES_MAX)], bytes]
"""A call's position, a key, and the row that the call wrote; empty for a deletion."""
Trace = tuple[tuple[int, ...], int, tuple[StatedWrite, ...]]
"""The last three fields of a ``FirstRun``."""


class FirstRun(Wire):
    """The original results of state machine calls, sent by their caller to detect conflicts.

    It is sent after a recovery has re-executed the calls.
    """

    group: Bytes32
    outcomes: answers.Outcomes | None
    """The calls' outcomes; ``None`` if the caller crashed before it had stored them."""
    checksums: Annotated[tuple[NonNegativeInt, ...], msgspec.Meta(max_length=1_024)]
    """A checksum of the rows that each call found; empty if they are not known."""
    revision: NonNegativeInt
    """The machine's revision after the group, which orders the lost groups; 0 if not known."""
    writes: Annotated[tuple[StatedWrite, ...], msgspec.Meta(max_length=1_024)]
    """The calls' writes: for each call, either all or none."""


class Settled(Wire):
    """A transaction with which a member marks a merge conflict as resolved."""

    discrepancy: Bytes32


class Step(Redacted, gc=False):
    """The result of executing one state machine command, with the rows it read and wrote."""

    outcome: bytes
    writes: Writes
    count: int
    """The number of rows after the command's writes."""
    checksum: int
    """A checksum of the rows that the command read or replaced."""
    reads: Reads
    """The keys of those rows; filled only in another ledger."""


class Run(Redacted):
    """The results of executing one group of state machine calls on one table."""

    prefix: bytes
    outcomes: list[bytes]
    steps: Mapping[int, Step]
    """The commands' steps, by position in the group."""


class ReportedRow(Redacted, array_like=True):
    """A table row in a merge conflict report, with its values before and after the merge.

    A call disagreed on this row when the merge re-executed it.
    Each value is as ``rows.latest_row_or_marker`` gives it.
    """

    key: bytes
    first: bytes | None
    """The value after the call's first run; ``None`` if that is not known."""
    other: bytes
    """The value before it ran again, or before the first of the writes that it continues."""
    now: bytes
    differs: bool
    seen: bytes | None = None
    """What the first run replaced in place of ``other``; ``None`` unless it wrote the row."""
    shadowed: bytes = b""
    """What the shadow had in place of ``other``."""
    is_ambiguous: bool = False
    """Whether times cannot decide, as when a counter's two runs left other values."""
    order: tuple[int, int] | None = None
    """After a recovery: the revisions at which ``first`` and ``now`` were written."""
    origin: Origin | None = None
    """From edition 10: how the calls that ran again wrote it."""

    @property
    def is_computed(self) -> bool:
        """Whether ``now`` differs from ``first`` because it was made from the other side's rows."""
        if self.origin is None or self.first is None or self.origin.way is Way.LOOKED_AT:
            return False
        # One call may also fill a row that the other side never wrote, from rows that it did.
        is_filled = self.other == self.shadowed and self.origin.way is Way.REPLACED
        is_filled = is_filled and (self.seen is None or time_of(self.first) == time_of(self.now))
        # Without ``is_ambiguous``, a recovery has only reversed two calls.
        differs = self.is_ambiguous and unstamped(self.first) != unstamped(self.now)
        return differs and (is_filled or self.origin.way is Way.READ_FIRST)


class Report(Redacted, array_like=True):
    """The conflict report for a state machine call that was re-executed.

    An outcome is empty if the call did not run.
    """

    group: bytes
    device: bytes
    position: int
    time_ms: int
    call: tuple[str, bytes, bytes]
    first: bytes | None
    now: bytes
    shadow: bytes
    """The prefix of the table that stands for its own side."""
    table: bytes
    """The prefix of the table on which it ran again."""
    gave_computed: bool | None = None
    """From edition 10: true once a later report has taken over a computed row of this one."""


class Comparison(Redacted):
    """The differences between a state machine call's first execution and its re-execution."""

    report: Report
    rows: list[ReportedRow]
    checksums: tuple[int, int]
    first_reads: Reads


class _Pending(Value, array_like=True):
    """A comparison that waits for its caller's statement."""

    fingerprint: bytes
    checksums: tuple[int, int]
    revision: int


class _Contested(Redacted, array_like=True):
    """One side's last write of a row that differs on the other side."""

    row: ReportedRow
    discrepancy: bytes
    """The id of the row's report; empty if the values are equal, or the call was passed on."""


_NOTHING: Final = Step(b"", {}, 0, 0, {})


def _stored(value: Report | ReportedRow) -> tuple[Any, ...]:
    """The fields that the state has: the last one is of edition 10, and is left out if empty."""
    fields = msgspec.structs.astuple(value)
    return fields[:-1] if fields[-1] is None else fields


def trace_of(steps: Mapping[int, Step], ran: int, revision: int) -> Trace:
    """Summarise what a batch of state machine calls read (as checksums) and wrote.

    The summary is for their caller, and covers the first ``ran`` calls.
    It includes as many writes as fit.
    """
    writes, space = list[StatedWrite](), STATED_BYTES_MAX
    for at, step in steps.items():
        size = 0
        for key, raw in step.writes.items():
            size += len(key) + len(raw or b"") + 10
        if size <= space:
            space -= size
            writes += [(at, key, raw or b"") for key, raw in step.writes.items()]
    return tuple([steps.get(at, _NOTHING).checksum for at in range(ran)]), revision, tuple(writes)


# --- comparing --------------------------------------------------------------------------------


def compare(
    act: Act[Any],
    state: Readable,
    calls: Sequence[tuple[str, bytes, bytes]],
    first: Run,
    again: Run,
) -> Iterator[Comparison]:
    """Compare the first execution of each command in a group with its re-execution.

    ``state`` is the state before the group.
    """
    entry, wall = act.entry, act.entry.envelope.wall
    written: tuple[dict[bytes, bytes], ...] = {}, {}

    def row(side: int, key: bytes) -> bytes:
        return written[side].get(key) or latest_row_or_marker(
            state, (first, again)[side].prefix, key
        )

    for at, call in enumerate(calls):
        if call[0].startswith(":"):
            continue
        one, two = first.steps.get(at, _NOTHING), again.steps.get(at, _NOTHING)
        changed = sorted({*one.writes, *two.writes})
        before = {key: (row(0, key), row(1, key)) for key in changed}
        for side, step in enumerate((one, two)):
            written[side].update((key, stamped(raw, wall)) for key, raw in step.writes.items())
        rows = [
            _written_row(key, *before[key], row(0, key), row(1, key), key in one.writes)
            for key in changed
        ]
        read = [
            _read_row(key, row(0, key), row(1, key), one.reads.get(key) or two.reads.get(key))
            for key in sorted({*one.reads, *two.reads} - before.keys())
        ]
        rows += sorted(read, key=lambda each: not each.differs)[:READ_ROWS_MAX]
        was, now = (_outcome_at(run, at) for run in (first, again))
        report = Report(
            entry.id, entry.author, at, wall, call, was, now, first.prefix, again.prefix
        )
        rows = _with_origins(act, rows, one, two)
        yield Comparison(report, rows, (one.checksum, two.checksum), one.reads)


def _outcome_at(run: Run, at: int) -> bytes:
    return answers.without_code(run.outcomes[at]) if at < len(run.outcomes) else b""


def _with_origins(
    act: Act[Any], rows: list[ReportedRow], first: Step, again: Step
) -> list[ReportedRow]:
    if act.edition < origins.SINCE:
        return rows
    facts = first.writes, again.writes, again.reads, act.entry.envelope.wall
    return [replace(row, origin=origins.origin_of(row.key, *facts)) for row in rows]


def _rebuilt(row: ReportedRow, seen: bytes, other: bytes, first: bytes, now: bytes) -> ReportedRow:
    """A row with the values of its caller's first run; its second run stays what it was."""
    return replace(_written_row(row.key, seen, other, first, now, True), origin=row.origin)


def _written_row(
    key: bytes, seen: bytes, other: bytes, first: bytes, now: bytes, by_first_run: bool
) -> ReportedRow:
    replaces_unseen = other != seen and unstamped(other) != unstamped(now)
    is_ambiguous = unstamped(first) != unstamped(now)
    differs = replaces_unseen or is_ambiguous
    return ReportedRow(
        key, first, other, now, differs, seen if by_first_run else None, seen, is_ambiguous
    )


def _read_row(key: bytes, first: bytes, other: bytes, was_read: int | None) -> ReportedRow:
    """Compare a row that a call only read; of a key that it only listed, only its existence."""
    one, two = unstamped(first), unstamped(other)
    differs = one != two if was_read else bool(one) != bool(two)
    return ReportedRow(key, first, other, other, differs, shadowed=first)


# --- reporting --------------------------------------------------------------------------------


def report_merged(act: Act[Any], view: View, prefix: bytes, found: list[Comparison]) -> None:
    """Report a conflict for each call whose results changed when a ledger merge re-executed it.

    The caller's later statement of its first run then skips these calls. If the shadow has a gap,
    only rows are reported, without first values, and that statement reports the outcomes.
    """
    if has_gap(view, act.context):
        for each in found:
            rows = [replace(row, first=None, seen=None) for row in each.rows]
            _report(act, view, prefix, replace(each.report, first=None), rows, False)
        return
    positions = []
    for each in found:
        report, is_overturned = each.report, each.report.first != each.report.now
        has_run = report.first and report.now
        if has_run and _report(act, view, prefix, report, each.rows, is_overturned):
            positions.append(report.position)
    answers.note_reported(view, prefix, act.entry.author, act.entry.id, positions)


def report_unmerged(act: Act[Any], view: View, prefix: bytes, found: list[Comparison]) -> None:
    """Report conflicting writes by laptops that synced with the server but not with each other.

    The server is the county's node.
    Calls whose outcomes differ are not reported here.
    """
    for each in found:
        if each.report.first == each.report.now:
            _report(act, view, prefix, each.report, each.rows, False)


def report_brought_row(
    act: Act[Any], view: View, prefix: bytes, position: int, row: ReportedRow
) -> None:
    """Report a row that both sides of a recovery changed, and whose calls are deleted."""
    entry, no_call = act.entry, ("", b"[]", b"")
    report = Report(
        entry.id, entry.author, position, entry.envelope.wall, no_call, None, b"", b"", prefix
    )
    _open(act, view, prefix, report, [row])


def await_caller(act: Act[Any], view: View, prefix: bytes, found: list[Comparison]) -> None:
    """Store the results of re-executed calls until their caller sends the originals to compare.

    Those come in a ``FirstRun``.
    A recovery has re-executed the calls.
    """
    device, group = act.entry.author, act.entry.id
    if not found:
        return
    answers.forget_rerun(view, prefix, device, group)
    revision = History(view, found[0].report.table).revision
    pending = [_Pending(_fingerprint(e.report, e.rows), e.checksums, revision) for e in found]
    for each, waiting in zip(found, pending, strict=True):
        # The checksum can confirm only those rows of the shadow that the call has read there.
        rows = [e if each.first_reads.get(e.key) else replace(e, first=None) for e in each.rows]
        _store(view, prefix, discrepancy_id(group, waiting.fingerprint), each.report, rows)
    view.put(prefix + _PENDING + device + group, msgspec.msgpack.encode(pending))
    if is_revoked(view, device):  # it will never send a ``FirstRun``
        outcomes = {each.report.position: each.report.first or b"" for each in found}
        said = tuple(outcomes.get(at, b"") for at in range(max(outcomes) + 1))
        _judge(act, view, prefix, FirstRun(group, said, (), 0, ()))


def awaited_groups(state: Readable, prefix: bytes, device: bytes) -> list[bytes]:
    """List the call batches whose conflict check awaits the calling device's original results.

    It sends them in a ``FirstRun``.
    """
    return [key[-32:] for key, _ in state.scan(prefix + _PENDING + device)]


def is_awaited(state: Readable, prefix: bytes, rows: Sequence[ReportedRow]) -> bool:
    """Whether a lost call has run again on one of these rows, and awaits its caller's statement."""
    keys = {row.key for row in rows}
    for key, raw in state.scan(prefix + _PENDING):
        for each in msgspec.msgpack.decode(raw, type=list[_Pending]):
            stored = find_report(state, prefix, discrepancy_id(key[-32:], each.fingerprint))
            if stored and any(row.key in keys for row in stored[1]):
                return True
    return False


def apply_first_run(prefix: bytes, act: Act[FirstRun], view: View) -> None:
    """Report a conflict for each re-executed call whose result differs from its original one.

    The caller states the original results.
    The stored comparisons of the group's other calls are deleted.
    """
    if not act.context.provisional:
        _judge(act, view, prefix, act.body)


def _judge(act: Act[Any], view: View, prefix: bytes, said: FirstRun) -> None:
    key = prefix + _PENDING + act.entry.author + said.group
    if (raw := view.get(key)) is None:
        return
    view.delete(key)
    for each in msgspec.msgpack.decode(raw, type=list[_Pending]):
        name = discrepancy_id(said.group, each.fingerprint)
        if (stored := find_report(view, prefix, name)) is None:
            continue  # it was settled in the ledger that reported it first
        report, rows = stored
        at, (shadow, real), command = report.position, each.checksums, report.call[0]
        first = None if said.outcomes is None else b"".join(said.outcomes[at : at + 1])
        checksum = said.checksums[at] if at < len(said.checksums) else shadow
        agrees = [
            first is not None and answers.agree(view, prefix, command, first, outcome or b"")
            for outcome in (report.first, report.now)
        ]
        is_exact = checksum == shadow and (first is None or agrees[0])
        if is_unsure := not is_exact and checksum != real:
            stated = {key: raw for position, key, raw in said.writes if position == at}
            rows, is_unsure = _stated_rows(view, report, rows, stated), not stated
        elif not is_exact:  # the real run has repeated the first
            rows = [_repeated_row(row) for row in rows if row.now != row.other]
        rows = [_refreshed(view, report, row) for row in rows]
        rows = [replace(row, order=(said.revision, each.revision)) for row in rows]
        _delete(view, prefix, name)
        _report(act, view, prefix, replace(report, first=first), rows, is_unsure or not agrees[1])


def _refreshed(state: Readable, report: Report, row: ReportedRow) -> ReportedRow:
    """Update a deletion that found no row on its second run, if an older write has come back."""
    if row.seen is None or row.first is None or row.now != row.other:
        return row
    held = latest_row_or_marker(state, report.table, row.key)
    if held == row.now or (time_of(held) or 0) >= report.time_ms:
        return row
    return _rebuilt(row, row.seen, held, row.first, held)


def _repeated_row(row: ReportedRow) -> ReportedRow:
    """Rebuild a row whose second run repeated the first; checksums cannot tell deletions apart."""
    seen = row.other if unstamped(row.other) else row.shadowed
    return _rebuilt(row, seen, row.other, row.now, row.now)


def _stated_rows(
    state: Readable, report: Report, rows: list[ReportedRow], stated: Mapping[bytes, bytes]
) -> list[ReportedRow]:
    """The rows of a call whose first run no table has repeated: only its writes are known."""
    found = {row.key: replace(row, first=None, differs=True, seen=None) for row in rows}
    for key, raw in stated.items():
        held = latest_row_or_marker(
            state, report.table, key
        )  # for a key that no second run has touched
        row = found.get(key) or _read_row(key, b"", held, True)
        first = stamped(raw, report.time_ms)
        found[key] = _rebuilt(row, row.shadowed, row.other, first, row.now)
    return list(found.values())


def _report(
    act: Act[Any], view: View, prefix: bytes, report: Report, rows: list[ReportedRow], is_due: bool
) -> bool:
    """Report a call if that is due or a row differs; returns whether it did."""
    outdated: dict[bytes, list[bytes]] = {}
    rows = [_continued(view, report.shadow, row, outdated) for row in rows]
    for earlier, keys in outdated.items():
        _withdraw(act, view, prefix, earlier, keys)
    differing, name = [row for row in rows if row.differs], b""
    if is_due or differing:
        name = _open(act, view, prefix, report, differing)
    for row in rows:
        _note_contested(view, report.shadow, row, name if row.differs else b"")
    return bool(name)


def note_equal_writes(view: View, found: list[Comparison]) -> None:
    """Record which rows replayed state machine calls wrote, to detect later write conflicts.

    Nothing is reported.
    It is for calls that this ledger only relayed.
    """
    for each in found:
        for row in each.rows:
            shadow = each.report.shadow
            _note_contested(view, shadow, _continued(view, shadow, row, None), b"")


def _note_contested(view: View, shadow: bytes, row: ReportedRow, name: bytes) -> None:
    if row.seen is not None and (row.differs or row.order or row.seen != row.other):
        view.put(shadow + _CONTESTED + row.key, msgspec.msgpack.encode((_stored(row), name)))


def _continued(
    view: View, shadow: bytes, row: ReportedRow, outdated: dict[bytes, list[bytes]] | None
) -> ReportedRow:
    """Carry a conflict over to a write that replaces its own side's write on both tables.

    ``outdated`` then gets the key, under the discrepancy that has reported it so far. It is
    ``None`` for a call that is only passed on.
    """
    key = shadow + _CONTESTED + row.key
    if row.seen is None or row.first is None or (raw := view.get(key)) is None:
        return row
    view.delete(key)
    last = msgspec.msgpack.decode(raw, type=_Contested)
    start = _start_of(last.row, row)
    if last.discrepancy and is_discrepancy_decided(view, last.discrepancy):
        start = None
    if start is not None and outdated is not None:
        if last.discrepancy:
            outdated.setdefault(last.discrepancy, []).append(row.key)
        elif last.row.differs:  # the side that first ran it has the report
            start = None
    return _joined(start or row, last.row, row)


def _start_of(last: ReportedRow, row: ReportedRow) -> ReportedRow | None:
    """Of two writes that count as one, that which met the other side; ``None`` if they are two."""
    if last.now == row.other and (row.order or last.first == row.seen):
        return last
    if not (last.order and row.order and last.origin and row.origin):
        return None
    # From edition 10. Devices that return together state their calls in another order than those
    # ran again, so a call may have replaced a write of its own side that is not stated yet.
    if row.order[1] < last.order[1] and not _met_other_side(last):
        return row
    return None if _met_other_side(row) else last


def _met_other_side(row: ReportedRow) -> bool:
    """Whether the value that a call replaced came from another call than it did on the shadow."""
    return time_of(row.other) != time_of(row.shadowed)


def _joined(start: ReportedRow, last: ReportedRow, row: ReportedRow) -> ReportedRow:
    """One row for two writes of a side: what ``start`` replaced, and each table's later write."""
    by_first = by_now = row
    order = row.order
    if last.order and row.order:
        is_reversed = last.order[0] > row.order[0]
        if not (last.order[0] and row.order[0]):
            is_reversed = _is_later(last.first or b"", row.first or b"")
        by_first = last if is_reversed else row
        by_now = last if last.order[1] > row.order[1] else row
        order = (last.order if is_reversed else row.order)[0], max(last.order[1], row.order[1])
    seen, first = start.seen or b"", by_first.first or b""
    joined = _written_row(row.key, seen, start.other, first, by_now.now, True)
    hides_other = by_now is last and not last.differs and _is_later(last.other, first, start.other)
    is_ambiguous = by_first.is_ambiguous or by_now.is_ambiguous or hides_other
    origin = _joined_origin(start, last, row, by_first, by_now)
    return replace(joined, is_ambiguous=is_ambiguous, order=order, origin=origin)


def _joined_origin(
    start: ReportedRow,
    last: ReportedRow,
    row: ReportedRow,
    by_first: ReportedRow,
    by_now: ReportedRow,
) -> Origin | None:
    """Fold the origins of two writes, in the order of their second runs."""
    if last not in (start, by_first, by_now):
        return row.origin
    earlier, later = (row, last) if by_now is last else (last, row)
    # A call whose two runs leave one value has made no use of what it read. If the other call's
    # runs then stand for the row, their difference must not pass for the other side's value.
    was_gone = earlier.differs and later.is_ambiguous and not earlier.is_ambiguous
    is_gone = by_first is earlier and earlier.is_ambiguous and not later.is_ambiguous
    origin = earlier.origin
    if origin and (was_gone or is_gone):
        origin = replace(origin, way=Way.DROPPED)
    return origins.folded(origin, later.origin)


def _is_later(stored: bytes, *others: bytes) -> bool:
    return all((time_of(stored) or 0) > (time_of(each) or 0) for each in others)


def _withdraw(act: Act[Any], view: View, prefix: bytes, name: bytes, keys: list[bytes]) -> None:
    """Take rows out of a report, and close the report if nothing else differs."""
    if (stored := find_report(view, prefix, name)) is None:
        return
    report, rows = stored[0], [row for row in stored[1] if row.key not in keys]
    if any(row.is_computed for row in stored[1] if row.key in keys):
        report = replace(report, gave_computed=True)
    _delete(view, prefix, name)
    first, command = report.first, report.call[0]
    if rows or first is None or not answers.agree(view, prefix, command, first, report.now):
        _store(view, prefix, name, report, rows)
    else:
        decide(view, name, act.entry.id, Ruling.SECOND_STANDS)


def _fingerprint(report: Report, rows: list[ReportedRow]) -> bytes:
    """Hash a conflict: the same in each ledger that finds it, and different for a further one."""
    values = [(row.key, unstamped(row.other), unstamped(row.now)) for row in rows]
    facts = report.group, report.position, report.now, values
    return labelled_digest("call conflict", msgspec.msgpack.encode(facts))


def _open(
    act: Act[Any], view: View, prefix: bytes, report: Report, rows: list[ReportedRow]
) -> bytes:
    reason, second = answers.CallRefusal.CALL_OVERTURNED.value, _fingerprint(report, rows)
    name = record_discrepancy(view, reason, report.group, second, act.context.time_ms)
    close_if_settled(view, prefix, name)
    if not is_discrepancy_decided(view, name):
        _store(view, prefix, name, report, rows)
    elif view.get(prefix + _SETTLED + name) is not None:
        _store_settled(view, prefix, name, report, rows)
    return name


def _store(view: View, prefix: bytes, name: bytes, report: Report, rows: list[ReportedRow]) -> None:
    """Store a report, each row under a key of its own: together they may have megabytes."""
    view.put(prefix + _REPORT + name, msgspec.msgpack.encode(_stored(report)))
    for at, row in enumerate(rows):
        key = prefix + _REPORT + name + at.to_bytes(2, "big")
        view.put(key, msgspec.msgpack.encode(_stored(row)))


def _store_settled(
    view: View, prefix: bytes, name: bytes, report: Report, rows: list[ReportedRow]
) -> None:
    """Keep a settled report for a ``:newest`` or ``:settle`` whose caller still saw it open.

    Ledgers execute the two in different orders, so the rows must not depend on which is first.
    """
    is_plain = not any(row.first is None or row.seen is None or row.is_ambiguous for row in rows)
    if (rows and is_plain) or report.gave_computed or any(row.origin for row in rows):
        _store(view, prefix + SETTLED_REPORTS, name, report, rows)


def _delete(view: View, prefix: bytes, name: bytes) -> None:
    for key, _ in list(view.scan(prefix + _REPORT + name)):
        view.delete(key)


def find_report(
    state: Readable, prefix: bytes, discrepancy: bytes
) -> tuple[Report, list[ReportedRow]] | None:
    """Read the report of a merge conflict and the rows it affected; ``None`` if there is none."""
    start = prefix + _REPORT + discrepancy
    if (head := state.get(start)) is None:
        return None
    rows: list[ReportedRow] = []
    while raw := state.get(start + len(rows).to_bytes(2, "big")):
        rows.append(msgspec.msgpack.decode(raw, type=ReportedRow))
    return msgspec.msgpack.decode(head, type=Report), rows


# --- settling ---------------------------------------------------------------------------------


def find_open_or_settled(
    state: Readable, prefix: bytes, name: bytes
) -> tuple[Report, list[ReportedRow]] | None:
    """Read a report, also one that ``Settled`` has closed and that is still kept."""
    return find_report(state, prefix, name) or find_report(state, prefix + SETTLED_REPORTS, name)


def newest_writes(
    state: Readable, prefix: bytes, table: bytes, name: bytes
) -> dict[bytes, bytes] | None:
    """Compute the writes that resolve a conflict report by last-writer-wins for each key.

    The rows are returned with their timestamps.
    ``None`` if times cannot decide the whole report, or if it is closed and was not kept.
    """
    if (stored := find_open_or_settled(state, prefix, name)) is None:
        return None
    (report, rows), writes = stored, {}
    if not report.first or not answers.agree(
        state, prefix, report.call[0], report.first, report.now
    ):
        return None
    for row in rows:
        current = latest_row_or_marker(state, table, row.key)
        if (newest := _newest(row, current)) is None:
            return None
        if newest != current:
            writes[row.key] = newest
    return writes if rows else None


def _newest(row: ReportedRow, current: bytes) -> bytes | None:
    """Choose the write to keep. One that was made since the report is never replaced."""
    if row.first is None or row.seen is None or row.is_ambiguous:
        return None
    newest, ours, theirs = row.first, time_of(row.first), time_of(row.other)
    if row.other != row.seen:
        if ours is None or theirs is None or ours == theirs:
            return None
        newest = row.other if theirs > ours else row.first
    if current == row.now:
        return newest
    return current if _is_later(current, newest) or current == newest else None


def close_kept(view: View, prefix: bytes, name: bytes, by: bytes) -> None:
    """Close a conflict report after the row values chosen to resolve it have been written.

    A group of calls writes them.
    A ``Settled`` would not do: other ledgers execute it at once, before they run that group.
    """
    _delete(view, prefix, name)
    _delete(view, prefix + SETTLED_REPORTS, name)
    if not is_discrepancy_decided(view, name):
        decide(view, name, by, Ruling.SECOND_STANDS)


def is_resolved(state: Readable, prefix: bytes, name: bytes) -> bool:
    """Whether a member has written a ``Settled`` for a report."""
    return state.get(prefix + _SETTLED + name) is not None


def is_missing(state: Readable, prefix: bytes, name: bytes) -> bool:
    """Whether this ledger has yet to receive the details of a state machine call's conflict.

    The report may exist in the ledger that first executed the call.
    """
    if any(state.get(each + _REPORT + name) for each in (prefix, prefix + SETTLED_REPORTS)):
        return False
    return is_resolved(state, prefix, name) or not is_discrepancy_decided(state, name)


def apply_settled(prefix: bytes, act: Act[Settled], view: View) -> None:
    """Apply a transaction that marks a state machine call's merge conflict as resolved.

    The report is closed now, or once this ledger detects the conflict.
    """
    view.put(prefix + _SETTLED + act.body.discrepancy, act.entry.id)
    close_if_settled(view, prefix, act.body.discrepancy)


def apply_decided(prefix: bytes, act: Act[answers.Decided], view: View) -> None:
    """Record the final results that the county server gave to conflicting state machine calls.

    It stores them, and closes the conflict report if that is resolved.
    A member may have settled the discrepancy already.
    """
    answers.note_decided(prefix, act, view)
    close_if_settled(view, prefix, act.body.discrepancy)


def close_if_settled(view: View, prefix: bytes, name: bytes) -> None:
    """Close a state machine call's conflict report, if someone has marked it as resolved.

    It stays open until it is known to be about a call.
    """
    if (by := view.get(prefix + _SETTLED + name)) is None:
        return
    if (row := find_discrepancy(view, name)) is not None:
        is_of_call = row.reason == answers.CallRefusal.CALL_OVERTURNED
    else:
        is_of_call = answers.decided_by(view, prefix, name) is not None
    if is_of_call:
        if stored := find_report(view, prefix, name):
            _store_settled(view, prefix, name, *stored)
        _delete(view, prefix, name)
        if not is_discrepancy_decided(view, name):
            decide(view, name, by, Ruling.SECOND_STANDS)
