"""The journal: commits append rows in the order of their coming, and folds sort them later.

A row with a hash for a key falls on a page of its own, and a page is fifty times the row. So a
commit only appends. When enough has come, a *fold* writes it in key order: into ``settled`` while
that is cheap, else as a new run (``runs.py``).

Rules:

* Each ``Piece`` is one transaction, after which the file is whole; none has to follow another.
* A piece's ``write`` changes nothing but the file: it may run on any thread, and twice. All else
  runs on the event loop's thread, and no two pieces overlap.
* A folded row leaves the journal during the next fold, which fills the pages that it leaves:
  SQLite would otherwise write them once more, as zeros.

``spec/storage.md``, sections 1 and 3.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from p2pmed.storage.key_filter import KeyFilter
from p2pmed.storage.memory import Batch
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.runs import OutOfOrder, merge_due, move_rows, next_run
from p2pmed.storage.schema import checksum, deletion_sum, stamp
from p2pmed.storage.statements import Cell, add_to_run, append_rows, delete_rows, upsert_rows
from p2pmed.world import BULKY_SPACES, Space, is_bulky

DIRECT_BYTES: Final = 32 * 1024
"""A larger commit writes its entries and blocks into ``bulk`` at once, and so only once."""
RUNS_MAX: Final = 40
"""With more runs than this, merging comes before folding, and so commits wait for it."""
KEYS_A_LOOK: Final = 2_048
"""Keys that are read for the filter at a time: about three milliseconds."""


class JournalLimits(NamedTuple):
    """When the journal is folded, and how. Tests make these small."""

    rows: int = 12_288
    size: int = 2 * 1024 * 1024
    """With twice as many rows or bytes, commits wait for the fold."""
    run_rows: int = 1_024
    """Fewer rows than this are not worth a run."""
    small_file: int = 6 * 1024 * 1024
    """A file up to this size has no runs: writing all of ``settled`` again costs little."""
    slice_rows: int = 4_096


class Piece(NamedTuple):
    """One transaction, and what to note once it is durable."""

    write: Callable[[sqlite3.Connection], None]
    done: Callable[[], None]


_Keys = Sequence[tuple[Space, bytes]]


class _Fold:
    """A fold under way: its keys in order, how far it has come, and where rows go."""

    def __init__(self, keys: _Keys, run: int | None, last: int) -> None:
        self.keys, self.at = keys, 0
        self.run = run
        """``None``: into ``settled``."""
        self.last = last
        """The journal's last row when it began."""


class Journal:
    """Says what to write next; ``file_bytes`` measures the database."""

    def __init__(
        self, reader: DatabaseReader, limits: JournalLimits, file_bytes: Callable[[], int]
    ) -> None:
        self._reader = reader
        self._limits = limits
        self._file_bytes = file_bytes
        self._generation = 0
        """Of rows that come now; a fold takes the older ones."""
        self._rows = sum(map(len, reader.recent.values()))
        self._bytes = 0
        self._last = 0
        """The number of the journal's last row; 0 if none was written since the opening."""
        self._dropped = self._folded = 0
        """Rows below the first are gone; those up to the second are in sorted places."""
        self._fold: _Fold | None = None
        self._stuck: list[int] = []
        self._merge = merge_due(reader.runs)
        self._filter: KeyFilter | None = None
        self._filling: Iterator[None] | None = None

    @property
    def has_rows(self) -> bool:
        """Whether the journal has rows, sorted already or not."""
        return bool(self._rows or self._fold) or self._dropped < self._folded

    @property
    def is_behind(self) -> bool:
        """Whether rows come faster than they are sorted in pauses."""
        return self.is_full(1.5)

    def is_full(self, times: float = 1) -> bool:
        """Whether so many times its limit has come since the last fold began."""
        return self._rows >= self._limits.rows * times or self._bytes >= self._limits.size * times

    @property
    def has_work(self) -> bool:
        """Whether ``next_piece`` has any."""
        return bool(self._fold or self._merge or self._filling) or self.is_full()

    def append(self, batch: Batch) -> Piece:
        """The piece that makes ``batch`` durable."""
        fresh: list[Cell] = []
        bulk: list[Cell] = []
        deleted: dict[Space, list[bytes]] = {}
        kept: list[tuple[Space, bytes, bytes | None, int]] = []
        is_large, last = batch.size_bytes > DIRECT_BYTES, self._last
        for space, rows in batch.rows.items():
            number, recent = int(space), self._reader.recent[space].rows
            for key in sorted(rows) if space in BULKY_SPACES else rows:
                value = rows[key]
                own = deletion_sum(space, key) if value is None else checksum(space, key, value)
                if not (is_large or value is None) or not is_bulky(space, key) or key in recent:
                    fresh += (number, key, value, own)
                    kept.append((space, key, value, own))
                elif value is None:
                    deleted.setdefault(space, []).append(key)
                else:
                    bulk += (number, key, value, own)

        def write(connection: sqlite3.Connection) -> None:
            nonlocal last
            for space, keys in deleted.items():
                delete_rows(connection, f"bulk WHERE space = {int(space)}", keys)
            if bulk:
                upsert_rows(connection, "bulk", bulk)
            if fresh:
                last = append_rows(connection, fresh)

        def done() -> None:
            recent, generation = self._reader.recent, self._generation
            for space, key, value, own in kept:
                recent[space].put(key, (value, own, generation))
                self._bytes += len(key) + len(value or b"")
            self._rows += len(kept)
            self._last = last

        return Piece(write, done)

    def next_piece(self, rows: int, *, quiet: bool = False) -> Piece | None:
        """At most ``rows`` rows of what is most urgent; ``quiet`` also empties the journal."""
        rows = min(rows, self._limits.slice_rows)
        crowded = self._merge and len(self._reader.runs) > RUNS_MAX and not self._filling
        if self._fold is None and not crowded and (self.is_full() or (quiet and self._rows)):
            if not self._last:  # left by a run that ended on a full disk
                return self.settle()
            self._fold = self._begin_fold()
        if self._fold is not None:
            return self._fold_slice(self._fold, rows)
        if self._merge and not self._filling:
            return self._merge_slice(*self._merge, rows)
        if quiet and self._dropped < self._folded:
            return self._drop_slice(min(self._folded, self._dropped + rows))
        return None

    def settle(self) -> Piece:
        """Sort all of the journal and empty it, so that nothing replaced is left in any table."""
        self._fold = None
        rows, size = self._rows, self._bytes
        fold = self._begin_fold()
        self._rows, self._bytes = rows, size  # they stay, if the disk has no room for this
        sort = self._sorting(fold.keys, fold.run)

        def write(connection: sqlite3.Connection) -> None:
            connection.execute("DELETE FROM fresh")
            sort(connection)

        def done() -> None:
            self._end_fold()
            self._rows = self._bytes = self._last = self._dropped = self._folded = 0

        return Piece(write, done)

    def _begin_fold(self) -> _Fold:
        reader, limits = self._reader, self._limits
        keys = [
            (space, key) for space, recent in reader.recent.items() for key in recent.in_order()
        ]
        keys.sort(key=lambda each: each[0])
        small = sum(len(rows) for space, rows in reader.recent.items() if space not in BULKY_SPACES)
        run = None
        if small >= limits.run_rows and (reader.runs or self._file_bytes() > limits.small_file):
            run = next_run(reader.runs)
            reader.set_runs([*reader.runs, run])
        self._generation += 1
        self._rows = self._bytes = 0
        return _Fold(keys, run, self._last)

    def _fold_slice(self, fold: _Fold, rows: int) -> Piece:
        end = min(len(fold.keys), fold.at + rows)
        sort = self._sorting(fold.keys[fold.at : end], fold.run)
        share = (end - fold.at) / (len(fold.keys) - fold.at)
        drop = self._drop_slice(self._dropped + round((self._folded - self._dropped) * share))
        is_last = end == len(fold.keys)

        def write(connection: sqlite3.Connection) -> None:
            drop.write(connection)
            sort(connection)
            if is_last:
                connection.execute(
                    "UPDATE fresh SET space = 0, key = x'', value = NULL, sum = 0 WHERE rowid = ?",
                    (fold.last,),
                )

        def done() -> None:
            drop.done()
            fold.at = end
            if is_last:
                self._end_fold()
                self._folded = fold.last

        return Piece(write, done)

    def _end_fold(self) -> None:
        for recent in self._reader.recent.values():
            recent.drop([key for key, row in recent.rows.items() if row[2] < self._generation])
        self._fold = None
        self._merge = merge_due(self._reader.runs, self._stuck)
        self._consider_filter()

    def _drop_slice(self, below: int) -> Piece:
        def write(connection: sqlite3.Connection) -> None:
            connection.execute("DELETE FROM fresh WHERE rowid < ?", (below,))

        def done() -> None:
            self._dropped = below

        return Piece(write, done)

    def _sorting(self, keys: _Keys, run: int | None) -> Callable[[sqlite3.Connection], None]:
        """What puts the journal's rows of ``keys`` into ``run``, and out of every other place."""
        small: list[Cell] = []
        bulk: list[Cell] = []
        old: dict[tuple[Space, bool], list[bytes]] = {}
        reader, known = self._reader, self._filter
        for space, key in keys:
            value, own, generation = reader.recent[space].rows[key]
            if generation == self._generation:  # written again meanwhile: it stays in the journal
                continue
            is_long = is_bulky(space, key)
            if value is not None:
                (bulk if is_long else small).extend((int(space), key, value, own))
            if is_long:
                may_stand = value is None
            else:
                may_stand = known is None or known.add(key) or reader.filter is None
            if may_stand:
                old.setdefault((space, is_long), []).append(key)
            if value is None and space is Space.STATE and not is_long:
                old.setdefault((space, True), []).append(key)  # it may be a long row's rotten key
        runs = f"runs WHERE run IN ({', '.join(map(str, reader.runs))}) AND" if reader.runs else ""

        def write(connection: sqlite3.Connection) -> None:
            for (space, is_long), gone in old.items():
                tables = ["bulk WHERE"] if is_long else ["settled WHERE", runs]
                for table in filter(None, tables):
                    delete_rows(connection, f"{table} space = {int(space)}", gone)
            upsert_rows(connection, "bulk", bulk)
            if run is None:
                upsert_rows(connection, "settled", small)
            else:
                add_to_run(connection, run, small)

        return write

    def _merge_slice(self, into: int, sources: list[int], rows: int) -> Piece:
        reader, is_over, is_stuck = self._reader, False, False
        if into not in reader.runs:
            reader.set_runs([*reader.runs, into])

        def write(connection: sqlite3.Connection) -> None:
            nonlocal is_over, is_stuck
            try:
                is_over = move_rows(connection, into, sources, rows)
            except OutOfOrder:  # the runs stay as they are, and ``verify`` names the row
                connection.execute("ROLLBACK")
                connection.execute("BEGIN IMMEDIATE")
                is_stuck = True

        def done() -> None:
            if is_stuck:
                self._stuck.append(into)
            elif is_over:
                reader.set_runs(run for run in reader.runs if run not in sources)
            self._merge = merge_due(reader.runs, self._stuck)

        return Piece(write, done)

    def _consider_filter(self) -> None:
        """A filter pays where there are runs and many looks for keys that none of them has."""
        reader = self._reader
        rows = max(self._file_bytes() // 256, self._limits.rows)
        is_wanted = self._filter.is_full if self._filter else reader.misses > rows // 64
        if reader.runs and is_wanted and not self._filling:
            reader.filter, self._filter = None, KeyFilter(4 * rows)
            self._filling = self._fill(self._filter)

    def _fill(self, keys: KeyFilter) -> Iterator[None]:
        """Nothing is merged meanwhile, and a fold adds the keys that it moves."""
        reader = self._reader
        for space in Space:
            for place in () if space in BULKY_SPACES else reader.places(space):
                start = b""
                while found := reader.sorted_keys(place, start, KEYS_A_LOOK):
                    for key in found:
                        keys.add(key)
                    start = max(found) + b"\0"
                    yield
        reader.filter = keys

    def fill_filter(self) -> None:
        """Read some more keys for the filter, if it is being made. Raises ``sqlite3.Error``."""
        if self._filling is not None and next(self._filling, True):
            self._filling = None


def as_first_schema(connection: sqlite3.Connection) -> None:
    """Put all rows of a copy into ``kv`` and ``bulk``, as 0.1.0 has them; in a transaction."""
    reader = DatabaseReader(connection)
    if "runs" not in reader.tables:
        return
    Journal(reader, JournalLimits(run_rows=1 << 62), int).settle().write(connection)
    for run in reader.runs:
        connection.execute(
            "INSERT OR REPLACE INTO settled SELECT space, key, value, sum FROM runs WHERE run = ?",
            (run,),
        )
        connection.execute("DELETE FROM runs WHERE run = ?", (run,))
    connection.execute("DROP TABLE runs")
    connection.execute("DROP TABLE fresh")
    connection.execute("ALTER TABLE settled RENAME TO kv")
    stamp(connection, 1)
