"""Date a restore that was made on a computer whose clock was behind the backup's."""

from __future__ import annotations

from bisect import bisect
from contextlib import suppress

from p2pmed.errors import OutOfReach, RottenRow
from p2pmed.ledger.lane import is_side_log
from p2pmed.ledger.logs import Logs
from p2pmed.ledger.transaction import Entry, LaneKey
from p2pmed.mesh.restore_gaps import LogGap


def first_after(logs: Logs, log: LaneKey, time_ms: int) -> Entry | None:
    """A log's first entry that is dated after a time: by then its clock had been set."""

    def wall_at(seq: int) -> int:
        entry = logs.entry(log, seq)
        return entry.envelope.wall if entry else 0

    with suppress(OutOfReach, RottenRow):
        end = logs.next_seq(log)
        if (seq := bisect(range(end), time_ms, key=wall_at)) < end:
            return logs.entry(log, seq)
    return None


def is_before_all_logs(logs: Logs, device: bytes, gap: LogGap) -> bool:
    """Whether a restore is dated before its device began, so that its own clock was wrong."""
    others = (e.key for e in logs.of_author(device) if e.key.incarnation != gap.incarnation)
    with suppress(OutOfReach, RottenRow):
        openings = (logs.entry(each, 0) for each in others if not is_side_log(each))
        return all(gap.until < each.envelope.wall for each in openings if each)
    return False
