"""Date a restore that was made on a computer whose clock was wrong."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable
from contextlib import suppress

from p2pmed.errors import CorruptRow, OutOfReach
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.news import AHEAD_MS
from p2pmed.mesh.restore_gaps import LogGap


def first_after(logs: AuthorLogs, log: LogKey, time_ms: int) -> Entry | None:
    """A log's first entry that is dated after a time: by then a slow clock had been set."""
    return _first(logs, log, lambda wall: wall > time_ms)


def first_set_back(logs: AuthorLogs, device: bytes, gap: LogGap) -> Entry | None:
    """The first entry after a restore that is dated within its gap: a fast clock had been set."""
    log = LogKey(device, gap.incarnation)
    return _first(logs, log, lambda wall: gap.since < wall < gap.until - AHEAD_MS)


def _first(logs: AuthorLogs, log: LogKey, is_set: Callable[[int], bool]) -> Entry | None:
    def is_set_at(seq: int) -> bool:
        entry = logs.entry(log, seq)
        return entry is not None and is_set(entry.envelope.wall)

    with suppress(OutOfReach, CorruptRow):
        if (end := logs.next_seq(log)) and is_set_at(end - 1):
            return logs.entry(log, bisect_left(range(end), True, key=is_set_at))
    return None


def is_before_all_logs(logs: AuthorLogs, device: bytes, gap: LogGap) -> bool:
    """Whether a restore is dated before its device began, so that its own clock was wrong."""
    others = (e.key for e in logs.of_author(device) if e.key.incarnation != gap.incarnation)
    with suppress(OutOfReach, CorruptRow):
        openings = (logs.entry(each, 0) for each in others if not is_side_log(each))
        return all(gap.until < each.envelope.wall for each in openings if each)
    return False
