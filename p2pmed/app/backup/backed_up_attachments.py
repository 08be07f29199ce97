"""Attachments in a backup: all of the facility's own, and others that nobody else is known to hold.

Other places' files are theirs to back up, and a store has a county's. Which node holds what is
read from the database, where the running node remembers it (``replica/attachments/neighbours.py``).
A daily backup only lists its files (``shared_files.py``); a single one has them in a table:

::

    home_attachment(name BLOB, place INTEGER, content BLOB)    pieces in order, the tail last

The table is there only if it has rows. A file comes back whole, by its own hashes, or not at all.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import cache, partial
from itertools import filterfalse
from pathlib import Path
from typing import Final

from p2pmed.app.backup.facility_files import Colleagues
from p2pmed.app.backup.shared_files import SharedFiles
from p2pmed.errors import ConfigError, StorageError
from p2pmed.ledger.stored_blocks import DurableState
from p2pmed.mesh.programs import PROGRAM
from p2pmed.node.home.config import read_config
from p2pmed.node.home.kinds import has_medicine
from p2pmed.node.joining.issuing_keys import own_credential
from p2pmed.replica.attachments.name_tables import names_in
from p2pmed.replica.attachments.neighbours import HELD
from p2pmed.replica.network.attachments import AUTHOR, WANTED
from p2pmed.replica.ordering.ledgers import HOME
from p2pmed.storage.home import HomeFile, ReadOnlyDisk, read_home
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.scratch import Scratch
from p2pmed.storage.shelf import FOLDER, Shelf, held_in
from p2pmed.values import Value, field
from p2pmed.wire.chunks import FILE_BYTES_MAX, chunk_count, size_of_stored, stored_bytes
from p2pmed.wire.hashing import HASH_BYTES
from p2pmed.world import ROWS_A_PAGE, Space

TABLE: Final = "home_attachment"
PIECE_BYTES: Final = 1024 * 1024
_MAKE: Final = (
    f"CREATE TABLE IF NOT EXISTS {TABLE} (name BLOB NOT NULL, place INTEGER NOT NULL,"
    " content BLOB NOT NULL, PRIMARY KEY (name, place))"
)
_ADD: Final = f"INSERT INTO {TABLE} VALUES (?, ?, ?)"  # noqa: S608 (our constant)


class Choice(Value):
    """Which attachments of a home go into a backup."""

    here: dict[bytes, int] = field(default_factory=dict)
    """Names and sizes of those that are taken from the home."""
    elsewhere: int = 0
    """How many are left out, for others hold them."""
    absent: tuple[bytes, ...] = ()
    """The facility's own that are not on this disk."""

    def space(self, shared: SharedFiles | None) -> int:
        """The bytes that they add to a drive."""
        new = (size for name, size in self.here.items() if not (shared and shared.size(name)))
        return sum(map(stored_bytes, new))


def choose_files(home: Path, database: sqlite3.Connection) -> Choice:
    """Choose the files of ``home`` by its ``database``. Raises ``OSError`` or ``sqlite3.Error``."""
    database.execute("BEGIN")
    rows, elsewhere = DatabaseReader(database), names_in(Scratch(), b"e")
    elsewhere.update((name, None) for name in _names(rows, HELD))
    held = held_in(home / FOLDER) if (home / FOLDER).is_dir() else {}
    is_own = _own_devices(home, rows)
    own = {name for name, author in _rows(rows, AUTHOR) if is_own(author)}
    here, count, absent = {}, 0, []
    for name in filterfalse(set(_names(rows, PROGRAM)).__contains__, _names(rows, WANTED)):
        if name not in held:
            absent += [name] * (name in own)
        elif name in own or name not in elsewhere:
            here[name] = held[name]
        else:
            count += 1
    return Choice(here, count, tuple(absent))


def _own_devices(home: Path, rows: DatabaseReader) -> Callable[[bytes], bool]:
    """Tells the devices whose files belong in this home's backups."""
    disk, own = ReadOnlyDisk(rows), own_credential(home)
    with suppress(ConfigError):  # wrong settings stop no backup
        if read_config(read_home(home, HomeFile.CONFIG)).store:
            return lambda device: False

    @cache
    def is_own(device: bytes) -> bool:
        try:
            state = DurableState(disk, disk.get(Space.META, HOME) or b"")
            medicine = has_medicine(home)
            return Colleagues(disk, state, own.network, own.subject, has_medicine=medicine).has(
                device
            )
        except StorageError:
            return True  # a damaged row must cost no file

    return is_own


def make_table(target: sqlite3.Connection) -> None:
    """Give a backup the table of attachments, which it has only if there are some."""
    target.execute(_MAKE)


def add_files(home: Path, chosen: Choice, target: sqlite3.Connection) -> None:
    """Put the ``chosen`` into the backup ``target``, within a transaction."""
    if chosen.here:
        make_table(target)
    for name in chosen.here:
        with (home / FOLDER / name.hex()).open("rb") as file:
            pieces = iter(partial(file.read, PIECE_BYTES), b"")
            rows = ((name, place, piece) for place, piece in enumerate(pieces))
            target.executemany(_ADD, rows)


def put_files(source: sqlite3.Connection, home: Path) -> tuple[int, int]:
    """Give the restored ``home`` the attachments in its backup; how many were whole, and not."""
    shelf = Shelf(home / FOLDER)
    rows = f"SELECT name, sum(length(content)) FROM {TABLE} GROUP BY name"  # noqa: S608
    pieces = f"SELECT content FROM {TABLE} WHERE name = ? ORDER BY place"  # noqa: S608
    whole = [
        _put_file(shelf, name, stored, (piece for (piece,) in source.execute(pieces, (name,))))
        for name, stored in source.execute(rows).fetchall()
    ]
    return whole.count(True), whole.count(False)


def put_shared_files(shared: SharedFiles, names: Iterable[bytes], home: Path) -> tuple[int, int]:
    """The same for the attachments that a daily backup lists."""
    shelf = Shelf(home / FOLDER)
    whole = [_put_file(shelf, name, shared.size(name), shared.pieces(name)) for name in names]
    return whole.count(True), whole.count(False)


def _put_file(shelf: Shelf, name: object, stored: object, pieces: Iterable[bytes]) -> bool:
    size = size_of_stored(stored) if isinstance(stored, int) else 0
    if not isinstance(name, bytes) or len(name) != HASH_BYTES or not 0 < size <= FILE_BYTES_MAX:
        return False
    shelf.begin(name, size)
    at = 0
    for piece in pieces:
        shelf.write(name, at, piece)
        at += len(piece)
    if at != stored or not shelf.check(name, size, 0, chunk_count(size)):
        shelf.drop(name)
        return False
    shelf.finish(name)
    return True


def _names(rows: DatabaseReader, prefix: bytes) -> Iterator[bytes]:
    """Names of files that rows under ``prefix`` end with."""
    return (name for name, _ in _rows(rows, prefix))


def _rows(rows: DatabaseReader, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
    start, end = prefix, prefix + b"\xff" * 65
    while found := rows.scan_unchecked(Space.LOCAL, start, end, limit=ROWS_A_PAGE):
        yield from ((key[-HASH_BYTES:], value) for key, value, _ in found)
        start = found[-1][0] + b"\x00"
