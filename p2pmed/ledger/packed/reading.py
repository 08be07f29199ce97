"""Read application rows from the write log, then the pages, then the older unpacked format."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from itertools import islice
from typing import Final, Protocol

from p2pmed.ledger import parts
from p2pmed.ledger.packed.log import WriteLog, read_head
from p2pmed.ledger.packed.pages import PAGES, Page, decode_page, required_row
from p2pmed.ledger.packed.records import Writes
from p2pmed.ledger.state import Readable

CACHED_BYTES_MAX: Final = 64 * 1024 * 1024
"""Of decoded pages. A leader reads each row before it writes it."""
ROW_OVERHEAD_BYTES: Final = 128
"""What Python needs for a row beside its key and value."""
SCANNED_KEYS: Final = 256
"""Taken from each source in one step of a scan."""


class Stored(Readable, Protocol):
    """The interface for reading a ledger's state rows in their raw, on-disk form."""

    def rows(self, start: bytes, limit: int, prefix: bytes) -> parts.Page:
        """Return up to ``limit`` rows with ``prefix`` from ``start``, and the key to resume at."""


class PackedRows:
    """Reads application rows from the write log and pages, as of the last decided block.

    Reads raise ``RottenRow``.
    """

    def __init__(self, stored: Stored) -> None:
        self._stored = stored
        self.log = WriteLog.read(stored)
        self._has_plain = True
        self._pages: dict[bytes, tuple[Page, int]] = {}
        """Decoded pages with their sizes, by their keys in the state, the oldest first."""
        self._cached_bytes = 0
        self._runs: list[list[bytes]] = []
        """The oldest keys of ``log.recent``, in sorted runs of which each is half the last."""
        self._runs_of = self.log.recent
        self.advance(self.log, {})

    def advance(self, log: WriteLog, written: Writes) -> None:
        """Update this reader to the state after a newly committed block.

        Switches to the block's write ``log``, and evicts the cached pages that are in ``written``.
        """
        log.settle()
        self.log = log
        if log.recent is not self._runs_of:
            self._runs, self._runs_of = [], log.recent
        for key in written:
            self._forget_page(key)
        if self._has_plain and (head := read_head(self._stored)):
            self._has_plain = head.has_plain

    def get(self, key: bytes) -> bytes | None:
        """The row's value."""
        log = self.log
        if key in log.recent:
            return log.recent[key]
        if log.checkpoint is not None and key in log.checkpoint.writes:
            return log.checkpoint.writes[key]
        value = self._page_at(log.index.place_of(key)).get(key)
        return self._stored.get(key) if value is None and self._has_plain else value

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Iterate over the rows whose keys begin with ``prefix``, in key order.

        Blocks may be decided during the iteration.
        """
        start: bytes | None = prefix
        while start is not None and start.startswith(prefix):
            rows, start = self._step(prefix, start)
            yield from rows

    def _step(self, prefix: bytes, start: bytes) -> parts.Page:
        """The rows from ``start`` as far as one page and a few keys of each other source go."""
        log, found = self.log, Writes()
        place = log.index.place_of(start)
        ends = [log.index.end_of(place)]
        if self._has_plain:
            plain, following = self._stored.rows(start, SCANNED_KEYS, prefix)
            found.update(plain)
            ends.append(following)
        found.update(self._page_at(place))
        sources = [(log.checkpoint.keys, log.checkpoint.writes)] if log.checkpoint else []
        for keys, writes in (*sources, *((run, log.recent) for run in self._sorted_runs())):
            at = bisect_left(keys, start)
            ends += keys[at + SCANNED_KEYS : at + SCANNED_KEYS + 1]
            for key in keys[at : at + SCANNED_KEYS]:
                if not key.startswith(prefix):
                    break
                found[key] = writes[key]
        end = min((each for each in ends if each is not None), default=None)
        rows = [
            (key, value)
            for key, value in found.items()
            if key.startswith(prefix) and start <= key and value is not None
        ]
        return sorted(row for row in rows if end is None or row[0] < end), end

    def _sorted_runs(self) -> list[list[bytes]]:
        """Sort the keys that came since the last scan; a dict keeps the order of their coming."""
        recent, runs = self.log.recent, self._runs
        run = list(islice(reversed(recent), len(recent) - sum(map(len, runs))))
        if run:
            while runs and len(runs[-1]) < 2 * len(run):
                run += runs.pop()
            runs.append(sorted(run))
        return runs

    def _page_at(self, place: int) -> Page:
        if not self.log.index.numbers:
            return {}
        key = PAGES + self.log.index.numbers[place]
        if (cached := self._pages.get(key)) is None:
            page = decode_page(raw := required_row(self._stored, key))
            cached = self._pages[key] = page, len(raw) + ROW_OVERHEAD_BYTES * len(page)
            self._cached_bytes += cached[1]
            while self._cached_bytes > CACHED_BYTES_MAX:
                self._forget_page(next(iter(self._pages)))
        return cached[0]

    def _forget_page(self, key: bytes) -> None:
        if (cached := self._pages.pop(key, None)) is not None:
            self._cached_bytes -= cached[1]
