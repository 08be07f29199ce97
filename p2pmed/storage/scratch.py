"""Rows that last as long as a process, and take little of its memory however many they are.

They are in a temporary database of SQLite, which makes a file only when its cache is full, and
leaves none behind after a kill. That file is outside the home: put no secret here.
"""

from __future__ import annotations

import sqlite3
import threading
import weakref
from typing import Any, Final

from p2pmed.errors import StorageError
from p2pmed.sentences import say
from p2pmed.world import Space

CACHE_KIB: Final = 8 * 1024
_MAKE: Final = f"""PRAGMA journal_mode = OFF; PRAGMA cache_size = -{CACHE_KIB};
    CREATE TABLE kv (space, key, value, PRIMARY KEY (space, key)) WITHOUT ROWID"""
_SCAN: Final = "SELECT key, value FROM kv WHERE space = ? AND key >= ? AND key < ? ORDER BY key"


class Scratch:
    """A ``world.Disk`` that nothing makes durable. Any thread may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._connection: sqlite3.Connection | None = None

    def get(self, space: Space, key: bytes) -> bytes | None:
        """The value under ``key``. Like all methods it raises ``StorageError``."""
        rows = self._run("SELECT value FROM kv WHERE space = ? AND key = ?", int(space), key)
        return rows[0][0] if rows else None

    def scan(
        self, space: Space, start: bytes, end: bytes, *, limit: int, reverse: bool = False
    ) -> list[tuple[bytes, bytes]]:
        """At most ``limit`` rows with ``start <= key < end``, in key order."""
        order = " DESC" if reverse else ""
        return self._run(f"{_SCAN}{order} LIMIT ?", int(space), start, end, limit)

    def stage(self, space: Space, key: bytes, value: bytes | None) -> None:
        """Set a row, or with ``None`` delete it."""
        if value is None:
            self._run("DELETE FROM kv WHERE space = ? AND key = ?", int(space), key)
        else:
            self._run("REPLACE INTO kv VALUES (?, ?, ?)", int(space), key, value)

    def scrub(self) -> None:
        """Nothing here needs it."""

    def _run(self, statement: str, *values: int | bytes) -> list[Any]:
        try:
            with self._lock:
                if self._connection is None:
                    self._connection = sqlite3.connect("", check_same_thread=False)
                    weakref.finalize(self, self._connection.close)
                    self._connection.executescript(_MAKE)
                return self._connection.execute(statement, values).fetchall()
        except sqlite3.Error as error:
            raise StorageError(
                say("{0}: {1}", "SQLITE_TMPDIR", error),
                hint="make room in the folder for temporary files, or name another",
            ) from error
