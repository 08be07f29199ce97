"""A database read beside whoever writes it: one moment of it, and nothing is ever staged."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from p2pmed.storage.connections import Reader, open_reader
from p2pmed.storage.memory import MemoryDisk
from p2pmed.storage.schema import storage_error
from p2pmed.world import Disk, Space


class ReadOnlyDisk:
    """A ``world.Disk`` for reading only."""

    def __init__(self, rows: Reader | MemoryDisk) -> None:
        self.get = rows.get
        self.scan = rows.scan

    def stage(self, space: Space, key: bytes, value: bytes | None) -> None:
        """Never called: a reader stages nothing."""
        raise AssertionError

    def scrub(self) -> None:
        """Never called."""
        raise AssertionError


@contextmanager
def read_disk(path: Path) -> Iterator[Disk]:
    """The rows of the database at ``path``; none if there is no file, or a node is making it now.

    Raises ``StorageError``.
    """
    if not path.exists() or not path.stat().st_size:
        yield ReadOnlyDisk(MemoryDisk())
        return
    try:
        connection = open_reader(path)
    except sqlite3.Error as error:
        raise storage_error(error, "opening the database") from error
    with closing(connection):
        connection.execute("BEGIN")
        made = connection.execute("SELECT 1 FROM sqlite_schema WHERE name = 'kv'").fetchone()
        yield ReadOnlyDisk(Reader(connection) if made else MemoryDisk())
