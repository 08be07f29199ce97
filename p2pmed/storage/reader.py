"""Committed rows, wherever they stand: in the journal, in a run, or in one of the two old tables.

Rule: a key stands in at most one sorted place, and the journal's newest row of a key hides that.
The journal has no index, so its rows are held in memory. ``spec/storage.md``, section 1.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final

from p2pmed.errors import Closed, CorruptRow, P2pmedError, wrong_loop
from p2pmed.storage.key_filter import KeyFilter
from p2pmed.storage.memory import Row, SortedMap
from p2pmed.storage.schema import checksum, deletion_sum, storage_error
from p2pmed.world import BULKY_SPACES, LONG_ROWS, Space, is_bulky

Recent = tuple[bytes | None, int, int]
"""Value (``None``: deleted), checksum, and the fold that will sort the row."""
Stored = tuple[bytes, bytes, int]
"""Key, value and checksum, as the file has them."""

_RANGE: Final = "key >= ?1 AND key < ?2"
_OFFSETS: Final = """WITH RECURSIVE offsets(at) AS
    (SELECT 1 UNION ALL SELECT at + ?2 FROM offsets WHERE at + ?2 <= length(?1))"""
"""Where each piece of ``?2`` bytes begins in the blob ``?1``: many keys as one parameter."""


def _has_long_rows(space: Space, first: bytes, last: bytes) -> bool:
    """Whether keys from ``first`` to ``last`` may be those of a state's long rows."""
    if space != Space.STATE:
        return False
    return first[:32] != last[:32] or first[32:34] <= LONG_ROWS <= last[32:34]


def _union(columns: str, places: Iterable[str], condition: str) -> str:
    return " UNION ALL ".join(
        f"SELECT {columns} FROM {place} AND {condition}"  # noqa: S608 (our constants)
        for place in places
    )


class DatabaseReader:
    """Committed rows of a database of either schema; ``get`` and ``scan`` check each checksum.

    Beside a running node, begin a transaction first: the journal is read once, here.
    Raises ``sqlite3.Error`` if that fails.
    """

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self._closed = False
        self.recent: dict[Space, SortedMap[Recent]] = {space: SortedMap() for space in Space}
        self.strays = 0
        """Rows of the journal that belong to no space: damage."""
        self.filter: KeyFilter | None = None
        """If there is one, it holds every key of the sorted places but ``bulk``."""
        self.misses = 0
        """Looks into the sorted places that a filter would have saved."""
        self.runs: tuple[int, ...] = ()
        self._gets: dict[tuple[Space, bool], str] = {}
        self._scans: dict[tuple[Space, bool, bool], str] = {}
        has_journal = connection.execute(
            "SELECT 1 FROM sqlite_schema WHERE name = 'fresh'"
        ).fetchone()
        self.tables = ("settled", "runs", "bulk") if has_journal else ("kv", "bulk")
        """The sorted tables."""
        if has_journal:
            self._load_journal()
            self.set_runs(self._find_runs())

    def _load_journal(self) -> None:
        rows = self._connection.execute(
            "SELECT space, key, value, sum FROM fresh ORDER BY rowid DESC"
        )
        for space, key, value, expected in rows:
            if space == 0 and key == b"":  # from here on all is sorted already
                break
            recent = self.recent.get(space)
            if recent is None or not isinstance(key, bytes):
                self.strays += 1
            elif key not in recent.rows:
                deleted = value is None and expected == deletion_sum(space, key)
                sound = deleted or isinstance(value, bytes)
                recent.put(key, (value, expected, 0) if sound else (b"", -1, 0))
        rows.close()

    def _find_runs(self) -> Iterator[int]:
        run = -1
        statement = "SELECT min(run) FROM runs WHERE run > ?"
        while isinstance(run := self._connection.execute(statement, (run,)).fetchone()[0], int):
            yield run

    def set_runs(self, runs: Iterable[int]) -> None:
        """Say which runs there are: a new one before it has a row, an empty one at any time."""
        self.runs = tuple(sorted(set(runs), reverse=True))
        self._gets.clear()
        self._scans.clear()

    def places(self, space: Space, *, with_long: bool = False) -> list[str]:
        """SQL for each sorted place that may hold rows of ``space``: a table and a condition."""
        of_space = f"space = {int(space)}"
        bulk = [f"bulk WHERE {of_space}"]
        if space in BULKY_SPACES:
            return bulk
        in_runs = [f"runs WHERE run = {run} AND {of_space}" for run in self.runs]
        return [*(bulk if with_long else ()), *in_runs, f"{self.tables[0]} WHERE {of_space}"]

    def _select(self, columns: str, space: Space, condition: str, *, with_long: bool) -> str:
        return _union(columns, self.places(space, with_long=with_long), condition)

    def close(self) -> None:
        """Close the connection: who still asks did not see that the node was closed."""
        self._closed = True
        self.filter = None
        self.recent = {space: SortedMap() for space in Space}
        self._connection.close()

    def _why(self, error: sqlite3.Error) -> P2pmedError:
        if self._closed:
            return Closed("the node is closed", hint="open it again")
        if isinstance(error, sqlite3.ProgrammingError) and "same thread" in str(error):
            return wrong_loop()  # SQLite gives this fault no code
        return storage_error(error, "reading")

    @contextmanager
    def locked_once(self) -> Iterator[None]:
        """Read in one transaction: taking SQLite's lock is half of what a ``get`` costs.

        Nothing may be committed meanwhile by this thread, or it would not be seen.
        """
        if self._closed or self._connection.in_transaction:
            yield
            return
        self._connection.execute("BEGIN")
        try:
            yield
        finally:
            self._connection.rollback()

    def get(self, space: Space, key: bytes) -> bytes | None:
        """The value, or ``None``. Raises ``StorageError``; ``Closed`` once closed."""
        try:
            row = self.get_unchecked(space, key)
        except sqlite3.Error as error:
            raise self._why(error) from error
        if row is None:
            return None
        value: bytes | None = row[0]
        if value is not None and checksum(space, key, value) != row[1]:
            raise CorruptRow(space.name, key)
        return value

    def get_all(self, space: Space, keys: Sequence[bytes]) -> dict[bytes, bytes]:
        """The values of those of ``keys``, all of one length, that have one. Raises as ``get``."""
        if not keys:
            return {}
        try:
            rows = self._get_all_sorted(space, keys)
        except sqlite3.Error as error:
            raise self._why(error) from error
        recent = self.recent[space].rows
        rows = [row for row in rows if row[0] not in recent]
        rows += [(key, *recent[key][:2]) for key in keys if key in recent]
        for key, value, expected in rows:
            if value is not None and checksum(space, key, value) != expected:
                raise CorruptRow(space.name, key)
        return {key: value for key, value, _ in rows if value is not None}

    def _get_all_sorted(self, space: Space, keys: Sequence[bytes]) -> list[Any]:
        if not (places := self._places_between(space, min(keys), max(keys))):
            return []
        select = _union("key, value, sum", places, "key IN wanted")
        statement = f"{_OFFSETS}, wanted AS (SELECT substr(?1, at, ?2) FROM offsets) {select}"  # noqa: S608
        return self._connection.execute(statement, (b"".join(keys), len(keys[0]))).fetchall()

    def _places_between(self, space: Space, first: bytes, last: bytes) -> list[str]:
        """The sorted places that have a key with a prefix from ``first`` to ``last``.

        Most runs have none, and each place costs a look-up for every key that is wanted.
        """
        places = self.places(space, with_long=_has_long_rows(space, first, last + b"\xff" * 34))
        lowest = ((place, self.sorted_keys(place, first, 1)) for place in places)
        return [place for place, keys in lowest if keys and keys[0][: len(last)] <= last]

    def get_unchecked(self, space: Space, key: bytes) -> tuple[Any, ...] | None:
        """Value (``None``: deleted) and checksum, or ``None``. Raises ``sqlite3.Error``."""
        if (recent := self.recent[space].rows.get(key)) is not None:
            return recent
        if self.filter is not None and not self.filter.may_hold(key) and not is_bulky(space, key):
            return None
        return self._get_sorted(space, key)

    def _get_sorted(self, space: Space, key: bytes) -> tuple[Any, ...] | None:
        is_long = is_bulky(space, key)
        if (statement := self._gets.get((space, is_long))) is None:
            statement = self._select("value, sum", space, "key = ?1", with_long=is_long)
            statement = self._gets[space, is_long] = statement + " LIMIT 1"
        row: tuple[Any, ...] | None = self._connection.execute(statement, (key,)).fetchone()
        self.misses += row is None
        return row

    def scan(
        self, space: Space, start: bytes, end: bytes, *, limit: int, reverse: bool = False
    ) -> list[Row]:
        """At most ``limit`` rows in key order. Raises as ``get``."""
        try:
            rows = self.scan_unchecked(space, start, end, limit=limit, reverse=reverse)
        except sqlite3.Error as error:
            raise self._why(error) from error
        for key, value, expected in rows:
            if checksum(space, key, value) != expected:
                raise CorruptRow(space.name, key)
        return [(key, value) for key, value, _ in rows]

    def scan_unchecked(
        self, space: Space, start: bytes, end: bytes, *, limit: int, reverse: bool = False
    ) -> list[Stored]:
        """As ``scan``, with the checksums. Raises ``sqlite3.Error``."""
        recent = self.recent[space]
        live: list[Stored] = []
        deleted = 0
        for key in recent.walk(start, end, reverse=reverse) if recent.rows else ():
            value, expected, _ = recent.rows[key]
            if value is None:
                deleted += 1
                continue
            live.append((key, value, expected))
            if len(live) == limit:  # nothing beyond it can be in the answer
                start, end = (key, end) if reverse else (start, key)
                break
        with_long = _has_long_rows(space, start, end)
        if (statement := self._scans.get((space, reverse, with_long))) is None:
            statement = self._select("key, value, sum", space, _RANGE, with_long=with_long)
            statement += f" ORDER BY key {'DESC' if reverse else 'ASC'} LIMIT ?3"
            self._scans[space, reverse, with_long] = statement
        rows = self._connection.execute(statement, (start, end, limit + deleted)).fetchall()
        if not (live or deleted):
            return rows
        live += [row for row in rows if row[0] not in recent.rows]
        live.sort(reverse=reverse)
        return live[:limit]

    def recent_keys(self, space: Space, start: bytes, end: bytes) -> Iterator[bytes]:
        """The keys of a range that the journal has, deleted ones included."""
        return self.recent[space].walk(start, end)

    def sorted_prefixes(self, space: Space, prefixes: Sequence[bytes]) -> list[bytes]:
        """Those of ``prefixes``, all of one length, that a sorted place has. Raises as ``get``."""
        size, ordered = len(prefixes[0]), sorted(prefixes)
        try:
            has = " OR ".join(
                f"(SELECT substr(key, 1, ?2) FROM {place} AND key >= prefix ORDER BY key LIMIT 1)"  # noqa: S608
                " = prefix"
                for place in self._places_between(space, ordered[0], ordered[-1])
            )
            statement = f"""{_OFFSETS}
                SELECT prefix FROM (SELECT substr(?1, at, ?2) AS prefix FROM offsets)
                WHERE {has or 0}"""  # noqa: S608
            rows = self._connection.execute(statement, (b"".join(ordered), size)).fetchall()
        except sqlite3.Error as error:
            raise self._why(error) from error
        return [prefix for (prefix,) in rows]

    def sizes(
        self, space: Space, start: bytes, end: bytes, *, by: int = 0
    ) -> dict[bytes, tuple[int, int]]:
        """Rows and their bytes, by the first ``by`` bytes of the key. Raises ``sqlite3.Error``."""
        found: dict[bytes, tuple[int, int]] = {}

        def add(group: bytes, rows: int, size: int) -> None:
            before = found.get(group, (0, 0))
            found[group] = before[0] + rows, before[1] + size

        group = f"substr(key, 1, {by})" if by else "x''"
        columns = f"{group}, count(*), sum(length(key) + length(value))"
        condition = _RANGE + (" GROUP BY 1" if by else "")
        with_long = _has_long_rows(space, start, end)
        statement = self._select(columns, space, condition, with_long=with_long)
        for begins, rows, size in self._connection.execute(statement, (start, end)).fetchall():
            add(begins or b"", rows, size or 0)
        for key in self.recent[space].walk(start, end):
            if (hidden := self._get_sorted(space, key)) is not None:
                add(key[:by], -1, -len(key) - len(hidden[0]))
            if (value := self.recent[space].rows[key][0]) is not None:
                add(key[:by], 1, len(key) + len(value))
        return {begins: sums for begins, sums in found.items() if sums[0]}

    def sorted_keys(self, place: str, start: bytes, limit: int) -> list[bytes]:
        """Keys of one of the ``places``, from ``start`` on. Raises ``sqlite3.Error``."""
        statement = f"SELECT key FROM {place} AND key >= ? ORDER BY key LIMIT ?"  # noqa: S608
        return [key for (key,) in self._connection.execute(statement, (start, limit))]
