"""Reference works of one device: a SQLite file beside the records, for public data only.

Rule: nothing of a patient or of the staff is written here, so the file lies in clear. It is no part
of the ledger; ``backup_works.py`` says what a backup holds of it. It is made at its first
use. Work runs in threads, each piece in one transaction; readers do not wait for a writer.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final, TypeVar

from p2pmed.aio.threads import in_thread
from p2pmed.errors import StorageError
from p2pmed.medical.care.terminology.rows import SCHEMA, SCHEMA_VERSION
from p2pmed.sentences import say
from p2pmed.storage.schema import storage_error

T = TypeVar("T")
Work = Callable[[sqlite3.Connection], T]

FILE: Final = "library.db"
BUSY_S: Final = 10
CACHE_KIB: Final = 16_384


class Library:
    """Made by ``open_library``."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._writing = asyncio.Lock()
        self._idle: list[sqlite3.Connection] = []
        """Opening one takes longer than a question."""
        self._is_made = False
        self.changes = 0
        """How often it was written since it was opened."""

    @property
    def is_there(self) -> bool:
        """Whether it was ever used."""
        return self._is_made or self._path.exists()

    async def read(self, work: Work[T]) -> T:
        """What ``work`` returns of the works as they are now. Raises ``StorageError``."""
        if not self._is_made:
            await self.write(lambda rows: None)
        return await in_thread(self._read, work)

    async def write(self, work: Work[T]) -> T:
        """Change the works: all that ``work`` does, or nothing. Raises ``StorageError``."""
        async with self._writing:
            return await in_thread(self.write_blocking, work)

    def close(self) -> None:
        """Close what is kept open for the next reader."""
        while self._idle:
            self._idle.pop().close()

    def _read(self, work: Work[T]) -> T:
        with self._storage_errors("reading the library"):
            connection = self._idle.pop() if self._idle else self._open()
            try:
                connection.execute("BEGIN")
                return work(connection)
            finally:
                connection.rollback()
                self._idle.append(connection)

    def write_blocking(self, work: Work[T]) -> T:
        """As ``write``, for whoever has no event loop and is the only writer."""
        with self._storage_errors("writing the library"):
            connection = self._open()
            try:
                connection.execute("PRAGMA journal_mode = WAL")  # readers go on meanwhile
                connection.execute("BEGIN IMMEDIATE")
                self._make(connection)
                done = work(connection)
                connection.commit()
                self._is_made = True
                self.changes += 1
                return done
            finally:
                connection.close()  # what was not committed is undone

    def _open(self) -> sqlite3.Connection:
        connection = sqlite3.connect(
            self._path, timeout=BUSY_S, isolation_level=None, check_same_thread=False
        )
        connection.execute("PRAGMA synchronous = FULL")  # a load is answered once it is durable
        connection.execute("PRAGMA trusted_schema = 0")
        connection.execute(f"PRAGMA cache_size = -{CACHE_KIB}")
        return connection

    def _make(self, connection: sqlite3.Connection) -> None:
        found = connection.execute("PRAGMA user_version").fetchone()[0]
        if found == SCHEMA_VERSION:
            return
        if found:
            raise StorageError(
                say("{0} has version {1}, this program knows {2}", FILE, found, SCHEMA_VERSION),
                hint=say("delete {0} in the home, and load its works again", FILE),
            )
        for statement in SCHEMA:
            connection.execute(statement)
        connection.execute(f"PRAGMA user_version = {SCHEMA_VERSION}")

    @contextmanager
    def _storage_errors(self, doing: str) -> Iterator[None]:
        try:
            yield
        except sqlite3.Error as error:
            raise storage_error(error, doing, written=self._path) from error


def open_library(home: Path) -> Library:
    """The library of the node whose home is this folder."""
    return Library(home / FILE)
