"""Putting a proven state in the place of the old one, a few parts a commit.

Rule: it begins when every part is here and their sum is certified (``state_parts.py``), and from
then on needs nobody. While it lasts a row says so, and the node lives in no ledger; whoever starts
with that row goes on from the first part, where nothing that is done is done again.

The last commit makes it the state: its sum, the logs' new ends, and the holes to be filled.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.ledger import lthash
from p2pmed.ledger.author_log import fork_key
from p2pmed.ledger.execution import TIP_ROWS
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.parts import PartRef, Row
from p2pmed.ledger.stored_blocks import STATE_SUM, StoredRows
from p2pmed.ledger.transaction import LogKey
from p2pmed.replica.transfer.state_parts import kept_rows
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Disk, Space

_PLACING: Final = b"placing"
"""META row: what is being put in place."""
ROW_BYTES_MAX: Final = 32 * 1024 * 1024
PARTS_A_SLICE: Final = 16
"""A megabyte of rows for one commit, some ten milliseconds of work."""
PAGE: Final = 512


class _Row(Wire):
    ledger: Bytes32
    height: NonNegativeInt
    total: bytes
    outline: tuple[PartRef, ...]


def is_placing(disk: Disk) -> bool:
    """Whether a state is being put in place."""
    return disk.get(Space.META, _PLACING) is not None


def forget_placing(disk: Disk) -> None:
    """Stage that none is, whatever is there of it."""
    disk.stage(Space.META, _PLACING, None)


class Placing:
    """One state on its way; goes on from what the disk says."""

    def __init__(self, disk: Disk, logs: AuthorLogs, gaps: EntryStubs) -> None:
        raw = disk.get(Space.META, _PLACING)
        assert raw is not None
        self._row = codec.decode(raw, _Row, limit=ROW_BYTES_MAX)
        self.ledger = self._row.ledger
        self.height = self._row.height
        self._disk = disk
        self._logs = logs
        self._gaps = gaps
        self._state = StoredRows(disk, self.ledger)
        self._tips: dict[LogKey, tuple[int, bytes]] = {}
        self._parts = self._one_by_one()

    @staticmethod
    def begin(
        disk: Disk, ledger: bytes, height: int, total: lthash.StateHash, outline: list[PartRef]
    ) -> None:
        """Stage the row that begins it."""
        row = _Row(
            ledger=ledger, height=height, total=lthash.to_bytes(total), outline=tuple(outline)
        )
        disk.stage(Space.META, _PLACING, codec.encode(row))

    def slice(self) -> bool:
        """Stage some parts; whether there are more. Each slice is a commit of its own."""
        return all(next(self._parts, False) for _ in range(PARTS_A_SLICE))

    def _one_by_one(self) -> Iterator[bool]:
        outline = self._row.outline
        for number, (start, rows) in enumerate(kept_rows(self._disk, outline)):
            end = outline[number + 1].start if number + 1 < len(outline) else None
            self._replace(start, end, rows)
            for key, value in rows:
                if key.startswith(TIP_ROWS):
                    log_key = LogKey.from_bytes(key[len(TIP_ROWS) :])
                    self._tips[log_key] = int.from_bytes(value[:8], "big"), value[8:]
            yield True

    def _replace(self, start: bytes, end: bytes | None, rows: list[Row]) -> None:
        """Let the rows from ``start`` up to ``end`` be these; stage what differs."""
        fresh = dict(rows)
        for key, value in self._old(start, end):
            if key not in fresh:
                self._state.write(key, None)
            elif fresh[key] == value:
                del fresh[key]
        for key, value in fresh.items():
            self._state.write(key, value)

    def _old(self, start: bytes, end: bytes | None) -> list[Row]:
        found: list[Row] = []
        at: bytes | None = start
        while at is not None:
            page, at = self._state.rows(at, PAGE)
            found += [row for row in page if end is None or row[0] < end]
            if end is not None and page and page[-1][0] >= end:
                break
        return found

    def _is_beside(self, key: LogKey, seq: int, entry_id: bytes) -> bool:
        """Whether the entry is here in another branch of a forked log: no stub leads to it."""
        return self._disk.get(Space.FORK, fork_key(key, seq, entry_id)) is not None

    def finish(self) -> list[tuple[LogKey, int]]:
        """Stage what makes it the state; the logs that go on further up, and from where."""
        row = self._row
        total = row.total + row.height.to_bytes(8, "big")
        self._disk.stage(Space.META, STATE_SUM + self.ledger, total)
        self._disk.stage(Space.META, _PLACING, None)
        for part in row.outline:
            self._disk.stage(Space.PART, part.hash, None)
        grown = []
        for key, (next_seq, last) in self._tips.items():
            log = self._logs.author_log(key)
            assert log is not None  # its first entry is here, or nothing would be in place
            if log.next_seq < next_seq and not self._is_beside(key, next_seq - 1, last):
                self._gaps.open_hole(key, log.next_seq, next_seq)
                self._logs.leap(key, next_seq, last)
                grown.append((key, next_seq))
        return grown
