"""Read application rows from the write log, then the pages, then the older unpacked format."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from itertools import islice
from typing import Final, Protocol

from p2pmed.ledger import parts
from p2pmed.ledger.packed.log import WriteLog, read_head
from p2pmed.ledger.packed.pages import PAGES, page_columns, required_row
from p2pmed.ledger.packed.records import Writes
from p2pmed.ledger.ranges import EmptyRanges, Source, Step, merge_step, walk
from p2pmed.ledger.state import Readable
from p2pmed.values import Discreet

CACHED_BYTES_MAX: Final = 64 * 1024 * 1024
"""Of decoded pages. A leader reads each row before it writes it."""
ROW_OVERHEAD_BYTES: Final = 96
"""What Python needs for a row beside its key and value."""


class _CachedPage(Discreet, gc=False):
    keys: list[bytes]
    values: list[bytes]
    size_bytes: int

    def get(self, key: bytes) -> bytes | None:
        at = bisect_left(self.keys, key)
        return self.values[at] if at < len(self.keys) and self.keys[at] == key else None

    def source(self, start: bytes, count: int) -> Source:
        """The rows from ``start`` that a step of ``count`` may look at."""
        at = bisect_left(self.keys, start)
        keys = self.keys[at : at + count + 1]
        return keys, dict(zip(keys, self.values[at : at + count + 1], strict=True))


_NO_PAGE: Final = _CachedPage([], [], 0)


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
        self._pages: dict[bytes, _CachedPage] = {}
        """Decoded pages, by their keys in the state, the oldest first."""
        self._cached_bytes = 0
        self._runs: list[list[bytes]] = []
        """The oldest keys of ``log.recent``, in sorted runs of which each is half the last."""
        self._runs_of = self.log.recent
        self._empty = EmptyRanges()
        self.advance(self.log, {})

    def advance(self, log: WriteLog, written: Writes) -> None:
        """Update this reader to the state after a newly committed block.

        Switches to the block's write ``log``, and evicts the cached pages that are in ``written``.
        """
        if log.below is None:  # a checkpoint has begun, and holds this block's writes among all
            self._empty = EmptyRanges()
        for key, value in log.recent.items() if self._empty else ():
            if value is not None:
                self._empty.fill(key)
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
        return walk(self.step, prefix, prefix)

    def step(self, prefix: bytes, start: bytes, count: int) -> Step:
        """Read the rows from ``start``, as far as one page and ``count`` keys of each source go."""
        log, start = self.log, self._empty.skip(start)
        if not start.startswith(prefix):
            return [], None
        place = log.index.place_of(start)
        plain, end = self._stored.rows(start, count, prefix) if self._has_plain else ([], None)
        end = min(filter(None, (end, log.index.end_of(place))), default=None)
        sources = [self._page_at(place).source(start, count)]
        if log.checkpoint is not None:
            sources.append((log.checkpoint.keys, log.checkpoint.writes))
        sources += [(run, log.recent) for run in self._sorted_runs()]
        found = merge_step((plain, end), sources, prefix, start, count)
        self._empty.note(start, found)
        return found

    def _sorted_runs(self) -> list[list[bytes]]:
        """Sort the keys that came since the last scan; a dict keeps the order of their coming."""
        recent, runs = self.log.recent, self._runs
        run = list(islice(reversed(recent), len(recent) - sum(map(len, runs))))
        if run:
            while runs and len(runs[-1]) < 2 * len(run):
                run += runs.pop()
            runs.append(sorted(run))
        return runs

    def _page_at(self, place: int) -> _CachedPage:
        if not self.log.index.numbers:
            return _NO_PAGE
        key = PAGES + self.log.index.numbers[place]
        if (cached := self._pages.get(key)) is None:
            keys, values = page_columns(raw := required_row(self._stored, key))
            cached = _CachedPage(keys, values, len(raw) + ROW_OVERHEAD_BYTES * len(keys))
            self._pages[key] = cached
            self._cached_bytes += cached.size_bytes
            while self._cached_bytes > CACHED_BYTES_MAX:
                self._forget_page(next(iter(self._pages)))
        return cached

    def _forget_page(self, key: bytes) -> None:
        if (cached := self._pages.pop(key, None)) is not None:
            self._cached_bytes -= cached.size_bytes
