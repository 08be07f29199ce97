"""Decide a merge's report by its rows, as the built-in call ``:settle`` asks.

Rule: a write is dropped only for a newer one. Where times and origins do not show that, the whole
report is left to a person. ``spec/machines.md``, section 12.
"""

from __future__ import annotations

from p2pmed.ledger.state import Readable
from p2pmed.mesh.machines import answers, conflicts
from p2pmed.mesh.machines.conflicts import Report, ReportedRow
from p2pmed.mesh.machines.origins import Way
from p2pmed.mesh.machines.rows import latest_row_or_marker, stamped, time_of, unstamped


def settled_writes(
    state: Readable, prefix: bytes, table: bytes, name: bytes
) -> dict[bytes, bytes] | None:
    """The stamped rows that settle a report; ``None`` if a person must decide, or it is gone."""
    stored = conflicts.find_open_or_settled(state, prefix, name)
    if stored is None or not _is_answer_explained(state, prefix, *stored):
        return None
    if conflicts.is_awaited(state, prefix, stored[1]):
        return None  # that call may yet take the row over, with all that came before it
    writes = {}
    for row in stored[1]:
        current = latest_row_or_marker(state, table, row.key)
        if (kept := _kept(row, current)) is None:
            return None
        if kept != current:
            writes[row.key] = kept
    return writes


def _is_answer_explained(
    state: Readable, prefix: bytes, report: Report, rows: list[ReportedRow]
) -> bool:
    """Whether the outcome is the same, or differs as a counter's does: with a computed row."""
    if not report.first:
        return False
    if answers.agree(state, prefix, report.call[0], report.first, report.now):
        return bool(rows)  # without rows it was reported because its first run is not known
    if not (report.first.startswith(answers.RETURNED) and report.now.startswith(answers.RETURNED)):
        return False
    # A row that it only read may be the cause, and no write shows what the caller made of that.
    if any(row.origin and row.origin.way is Way.LOOKED_AT for row in rows):
        return False
    return bool(report.gave_computed) or any(row.is_computed for row in rows)


def _kept(row: ReportedRow, current: bytes) -> bytes | None:
    """What the row shall be; ``None`` if that cannot be known."""
    if row.origin is None or row.first is None or row.origin.way is Way.DROPPED:
        return None
    if row.origin.way is Way.LOOKED_AT:
        return current if row.seen is None else None  # else its caller has stated a write
    if row.is_computed:
        return _computed(row, current)
    return None if row.is_ambiguous else _newest(row, row.origin.way, row.origin.since_ms, current)


def _computed(row: ReportedRow, current: bytes) -> bytes | None:
    """Accept a computed row. It holds both sides' writes, so it gets the later of their times."""
    theirs = time_of(row.other) or 0
    if (time_of(current) or 0) >= theirs:
        return current
    if current == row.now:
        return stamped(unstamped(current), theirs)
    # Devices that return together may break a key's chain: an older call may have replaced it.
    return None if row.order else current


def _newest(row: ReportedRow, way: Way, since_ms: int, current: bytes) -> bytes | None:
    """Choose between two writes of which neither was made from the other."""
    newest, theirs = row.first or b"", time_of(row.other)
    if row.other != row.shadowed and (theirs is None or theirs >= since_ms):
        # The other side wrote after these calls began. If it did so before they ended, neither
        # value is right; and a call that read the row may have meant to keep its own value.
        if way is not Way.REPLACED or (theirs or 0) <= (time_of(newest) or 0):
            return None
        newest = row.other
    if newest in (row.now, current):
        return current
    return newest if current == row.now else None  # a later call may have built on the wrong value
