"""What takes the room in a database, by space; read beside a running node, which does not wait.

Bytes are those of keys, values and the few beside them; what the pages lose between rows is told
apart, and so is what is free in the file and will be used again.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

from p2pmed.ledger.history import runs_of
from p2pmed.storage.connections import open_reader
from p2pmed.storage.home import read_disk
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.schema import storage_error
from p2pmed.values import Value
from p2pmed.world import Space

ROW_BYTES: Final = 12
"""Of a row beside key and value: its space, checksum and lengths."""


class SpaceReport(Value):
    """Rows and bytes by space, and the file as a whole."""

    spaces: dict[Space, tuple[int, int]]
    local: dict[bytes, tuple[int, int]]
    """Of ``Space.LOCAL``, by the first two bytes of the key."""
    file: int
    free: int
    wal: int


def measure(path: Path) -> SpaceReport:
    """Look at every row's length; a gigabyte takes seconds. Raises ``StorageError``."""
    try:
        with closing(open_reader(path)) as reader:
            reader.execute("BEGIN")
            rows = DatabaseReader(reader)
            spaces = {space: sums for space in Space for sums in _sizes(rows, space, 0).values()}
            local = _sizes(rows, Space.LOCAL, 2)
            page = reader.execute("PRAGMA page_size").fetchone()[0]
            pages = reader.execute("PRAGMA page_count").fetchone()[0]
            free = reader.execute("PRAGMA freelist_count").fetchone()[0]
    except sqlite3.Error as error:
        raise storage_error(error, "measuring the database") from error
    wal = path.with_name(path.name + "-wal")
    return SpaceReport(
        spaces, local, page * pages, page * free, wal.stat().st_size if wal.exists() else 0
    )


def count_dropped(path: Path) -> dict[str, int]:
    """How many entries and blocks a county's seat has dropped. Raises ``StorageError``."""
    with read_disk(path) as near:
        return {
            name: sum(len(run.dropped) for _, run in runs_of(near, space))
            for name, space in (("entries", Space.ENTRY), ("blocks", Space.BLOCK))
        }


def _sizes(reader: DatabaseReader, space: Space, by: int) -> dict[bytes, tuple[int, int]]:
    found = reader.sizes(space, b"", b"\xff" * 512, by=by)
    return {start: (rows, size + ROW_BYTES * rows) for start, (rows, size) in found.items()}


def sample(path: Path, space: Space, rows_max: int) -> Iterator[bytes]:
    """Values of at most ``rows_max`` rows of a bulky space, evenly from all of it."""
    try:
        with closing(open_reader(path)) as reader:
            reader.execute("BEGIN")
            recent = DatabaseReader(reader).recent[space].rows
            last = reader.execute("SELECT max(rowid) FROM bulk").fetchone()[0] or 0
            step = max(1, (last + len(recent)) // rows_max)
            for at in range(1, last + 1, step):
                row = reader.execute(
                    "SELECT key, value FROM bulk WHERE rowid = ? AND space = ?", (at, int(space))
                ).fetchone()
                if row is not None and row[0] not in recent:
                    yield row[1]
            yield from [value for value, _, _ in recent.values() if value is not None][::step]
    except sqlite3.Error as error:
        raise storage_error(error, "measuring the database") from error
