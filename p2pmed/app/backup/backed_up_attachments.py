"""Attachments in a backup: those that nobody else is known to hold, and all of a county's own.

The others' copies are the better backup of all the rest, which may be a hundred times as long as
the database. Which node holds what is read from the copied database, where the running node
remembers it (``replica/attachments/neighbours.py``).

::

    home_attachment(name BLOB, place INTEGER, content BLOB)    pieces in order, the tail last

The table is there only if it has rows. A file comes back whole, by its own hashes, or not at all.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from functools import partial
from itertools import filterfalse
from pathlib import Path
from typing import Final

from p2pmed.mesh.programs import PROGRAM
from p2pmed.replica.attachments.name_tables import names_in
from p2pmed.replica.attachments.neighbours import HELD
from p2pmed.replica.network.attachments import AUTHOR, BACKED_UP, WANTED
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.scratch import Scratch
from p2pmed.storage.shelf import FOLDER, Shelf, held_in
from p2pmed.values import Value
from p2pmed.wire.chunks import FILE_BYTES_MAX, chunk_count, size_of_stored, stored_bytes
from p2pmed.wire.hashing import HASH_BYTES
from p2pmed.world import ROWS_A_PAGE, Space

TABLE: Final = "home_attachment"
PIECE_BYTES: Final = 1024 * 1024
_MAKE: Final = (
    f"CREATE TABLE {TABLE} (name BLOB NOT NULL, place INTEGER NOT NULL, content BLOB NOT NULL,"
    " PRIMARY KEY (name, place))"
)
_ADD: Final = f"INSERT INTO {TABLE} VALUES (?, ?, ?)"  # noqa: S608 (our constant)


class Choice(Value):
    """Which attachments of a home go into a backup."""

    here: dict[bytes, int]
    """Names and sizes of those that go in."""
    elsewhere: int
    """How many are left out, for others hold them."""

    @property
    def bytes(self) -> int:
        """The room that they take."""
        return sum(map(stored_bytes, self.here.values()))


def choose_files(home: Path, database: sqlite3.Connection) -> Choice:
    """Choose the files of ``home`` by its ``database``. Raises ``OSError`` or ``sqlite3.Error``."""
    database.execute("BEGIN")
    rows, elsewhere = DatabaseReader(database), names_in(Scratch(), b"e")
    elsewhere.update((name, None) for name in _names(rows, HELD))
    held = held_in(home / FOLDER) if (home / FOLDER).is_dir() else {}
    here, count = {}, 0
    devices, programs = set(_names(rows, BACKED_UP)), set(_names(rows, PROGRAM))
    own = {name for name, author in _rows(rows, AUTHOR) if author in devices and name in held}
    for name in filterfalse(programs.__contains__, _names(rows, WANTED)):
        if name in elsewhere and name not in own:
            count += name in held
        elif name in held:
            here[name] = held[name]
    return Choice(here=here, elsewhere=count)


def add_files(home: Path, chosen: Choice, target: sqlite3.Connection) -> None:
    """Put the ``chosen`` into the backup ``target``, within a transaction."""
    if chosen.here:
        target.execute(_MAKE)
    for name in chosen.here:
        with (home / FOLDER / name.hex()).open("rb") as file:
            pieces = iter(partial(file.read, PIECE_BYTES), b"")
            rows = ((name, place, piece) for place, piece in enumerate(pieces))
            target.executemany(_ADD, rows)


def put_files(source: sqlite3.Connection, home: Path) -> int:
    """Give the restored ``home`` the attachments of its backup; how many were whole."""
    shelf, whole = Shelf(home / FOLDER), 0
    rows = f"SELECT name, sum(length(content)) FROM {TABLE} GROUP BY name"  # noqa: S608
    for name, stored in source.execute(rows).fetchall():
        size = size_of_stored(stored) if isinstance(stored, int) else 0
        if not isinstance(name, bytes) or len(name) != HASH_BYTES or not 0 < size <= FILE_BYTES_MAX:
            continue
        shelf.begin(name, size)
        at = 0
        pieces = f"SELECT content FROM {TABLE} WHERE name = ? ORDER BY place"  # noqa: S608
        for (piece,) in source.execute(pieces, (name,)):
            shelf.write(name, at, piece)
            at += len(piece)
        if shelf.check(name, size, 0, chunk_count(size)):
            shelf.finish(name)
            whole += 1
        else:
            shelf.drop(name)
    return whole


def _names(rows: DatabaseReader, prefix: bytes) -> Iterator[bytes]:
    """Names of files that rows under ``prefix`` end with."""
    return (name for name, _ in _rows(rows, prefix))


def _rows(rows: DatabaseReader, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
    start, end = prefix, prefix + b"\xff" * 65
    while found := rows.scan_unchecked(Space.LOCAL, start, end, limit=ROWS_A_PAGE):
        yield from ((key[-HASH_BYTES:], value) for key, value, _ in found)
        start = found[-1][0] + b"\x00"
