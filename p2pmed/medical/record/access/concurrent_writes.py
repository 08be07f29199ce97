"""Store which of a colleague's entries a computer lacked when it wrote its own.

Only the later writer can know that, and only once the earlier entry arrives. It then shares a row:
its log, the colleague's log, and its own next position -> the first position that it had lacked.
No wall clock is compared, so a cut of a second counts, and a laptop that was merely off does not.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from p2pmed.functions.desk import Desk
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.record.access.shared_rows import SHARED_ROWS, share_row
from p2pmed.medical.record.traits import MedicalTrait
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

_MISSED_PREFIX: Final = b"lacked."
LOOK_BACK: Final = 32
"""With more own entries since a colleague's, one of them is taken to be of a compared type."""


class TimeApart(NamedTuple):
    """A stretch in which the writer of ``log`` lacked a colleague's entries."""

    first_ms: int
    last_ms: int
    log: LogKey
    last_seq: int

    def entries(self, node: Records) -> Iterator[Entry]:
        """Yield what it wrote meanwhile, the newest first."""
        for seq in range(self.last_seq, -1, -1):
            entry = node.desk.logs.entry(self.log, seq)
            if entry is None or entry.envelope.hlc >> 16 < self.first_ms:
                return
            yield entry


def note_arrivals(node: Records, entries: Sequence[Entry]) -> None:
    """Hook for new entries: note those of a colleague that are older than an own one."""
    desk = node.desk
    compared = desk.types.having(MedicalTrait.COMPARED_APART)
    firsts = {each.log_key: each for each in reversed(entries) if each.kind in compared}
    for log, entry in firsts.items():
        if _is_neighbour(node, log.author) and _has_written_since(node, entry):
            end = desk.logs.next_seq(desk.own_log).to_bytes(8)
            share_row(desk, _prefix(desk.own_log, log) + end, entry.seq.to_bytes(8))


def _is_neighbour(node: Records, device: bytes) -> bool:
    if device == node.key:
        return False
    # The whole state may take long to catch up, and a hook cannot wait.
    me, other = (member(node.desk.so_far, each) for each in (node.key, device))
    return not (me and other) or me.place == other.place


def _has_written_since(node: Records, entry: Entry) -> bool:
    logs, own = node.desk.logs, node.desk.own_log
    for seq in range(logs.next_seq(own))[: -LOOK_BACK - 1 : -1]:
        written = logs.entry(own, seq)
        if written is None or written.envelope.hlc < entry.envelope.hlc:
            return False
        if written.kind in node.desk.types.having(MedicalTrait.COMPARED_APART):
            return True
    return logs.next_seq(own) > LOOK_BACK


def first_missing(desk: Desk, later: Entry, log: LogKey) -> int | None:
    """The position from which the writer of ``later`` lacked a log, if it has said so."""
    rows = SHARED_ROWS.first(desk.disk, 1, _prefix(later.log_key, log), later.seq.to_bytes(8))
    return int.from_bytes(rows[0][1]) if rows else None


def times_apart(node: Records, since_ms: int) -> Iterator[TimeApart]:
    """Yield each stretch in which two computers wrote apart."""
    logs = node.desk.logs
    for key, first in SHARED_ROWS.rows(node.desk.disk, _MISSED_PREFIX):
        last = logs.entry(LogKey.from_bytes(key[:48]), int.from_bytes(key[96:]) - 1)
        if last is None or last.envelope.wall < since_ms:
            continue
        if missed := logs.entry(LogKey.from_bytes(key[48:96]), int.from_bytes(first)):
            yield TimeApart(
                missed.envelope.hlc >> 16, last.envelope.hlc >> 16, last.log_key, last.seq
            )


def _prefix(own: LogKey, other: LogKey) -> bytes:
    return _MISSED_PREFIX + own.to_bytes() + other.to_bytes()
