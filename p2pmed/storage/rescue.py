"""Making a new database from one whose pages SQLite refuses.

Every row has its own checksum, and deleted rows are overwritten with zeros. So each page is read by
itself, without the tree that led to it, and every row that fits its checksum is kept. For what is
gone a row with a wrong checksum is written, which ``node/home/repair.py`` treats like any other:

* an entry or block that only the index still names, under its key;
* for each space of small rows that SQLite cannot read to its end, under ``UNKNOWN_KEY``.

Pages, cells and records are those of SQLite's file format 3.
"""

from __future__ import annotations

import logging
import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from itertools import islice
from pathlib import Path
from typing import Any, BinaryIO, Final

from p2pmed.storage.files import disk_error, raising_disk_errors
from p2pmed.storage.row_repair import fits
from p2pmed.storage.schema import PAGE_BYTES, migrate, storage_error, table_of
from p2pmed.system.files import FILE_MODE, remove, rename
from p2pmed.world import BULKY_SPACES, Space, is_bulky

log = logging.getLogger("p2pmed.storage")

UNKNOWN_KEY: Final = b"?"
_INNER_INDEX, _LEAF_INDEX, _LEAF_TABLE = 2, 10, 13
_NUMBER_BYTES: Final = (0, 1, 2, 3, 4, 6, 8, 8, 0, 0, 0, 0)
"""By serial type."""
_SPACES: Final = frozenset(Space)
_LONG_ROWS: Final = "SELECT space, key, value, sum FROM bulk WHERE space = ?"


def rescue(path: Path) -> Path | None:
    """Write the sound rows of a closed database to a new file; ``None`` if it has no entry left.

    Blocking. Raises ``DiskFull`` or ``StorageError``.
    """
    new, is_kept = path.with_name(path.name + ".rescued"), False
    try:
        torn = _torn_spaces(path)
        new.unlink(missing_ok=True)
        new.touch(FILE_MODE)
        with path.open("rb") as file, closing(sqlite3.connect(new, isolation_level=None)) as target:
            migrate(target)
            target.execute("BEGIN")
            size = max((PAGE_BYTES, 2 * PAGE_BYTES), key=lambda each: _Pages(file, each).score())
            _copy(_Pages(file, size).records(), target)
            if target.execute(_LONG_ROWS, (Space.STATE,)).fetchone() and _is_missing_long_rows(
                path
            ):
                torn.append(Space.STATE)
            for space in torn:
                _put(target, space, UNKNOWN_KEY, b"", -1)
            target.execute("COMMIT")
            is_kept = bool(target.execute("SELECT 1 FROM bulk WHERE sum >= 0").fetchone())
    except sqlite3.Error as error:
        raise storage_error(error, "rescuing the database") from error
    except OSError as error:
        raise disk_error(error, path) from error
    finally:
        if not is_kept:
            new.unlink(missing_ok=True)
    return new if is_kept else None


def take_place(new: Path, path: Path) -> None:
    """Replace the damaged database. It is not kept: no erasure would reach the keys in it."""
    with raising_disk_errors(path):
        for ending in ("-wal", "-shm"):
            remove(path.with_name(path.name + ending))
        rename(new, path)
    log.warning("pages of the database were damaged; its sound rows were moved to a new file")


def _torn_spaces(path: Path) -> list[Space]:
    """Move the WAL into the file; the spaces that may have lost small rows."""
    torn = [space for space in Space if space not in BULKY_SPACES]
    with suppress(sqlite3.DatabaseError), closing(sqlite3.connect(path)) as old:
        old.execute("PRAGMA writable_schema = 1")  # or a file that is cut short is not read at all
        old.execute("PRAGMA cell_size_check = 1")
        old.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        for space in list(torn):
            with suppress(sqlite3.DatabaseError):
                select = "SELECT space, key, value, sum FROM {} WHERE space = ?"
                tables = ("settled", "runs", "fresh")
                if all(
                    fits(*row) for e in tables for row in old.execute(select.format(e), (space,))
                ):
                    torn.remove(space)
    return torn


def _is_missing_long_rows(path: Path) -> bool:
    """Whether a state may have lost some of its rows in ``bulk``."""
    with suppress(sqlite3.DatabaseError), closing(sqlite3.connect(path)) as old:
        old.execute("PRAGMA writable_schema = 1")
        old.execute("PRAGMA cell_size_check = 1")
        return not all(fits(*row) for row in old.execute(_LONG_ROWS, (Space.STATE,)))
    return True


def _copy(records: Iterator[tuple[int, list[Any]]], target: sqlite3.Connection) -> None:
    """The journal's rows go last, in their order, but for those that were sorted already."""
    journal, sorted_until = {}, 0
    for rowid, columns in records:
        row = columns[-4:]
        if len(row) == 3 and row[0] in _SPACES and isinstance(row[1], bytes) and is_bulky(*row[:2]):
            target.execute("INSERT OR IGNORE INTO bulk VALUES (?, ?, x'', -1)", row[:2])
        elif row == [0, b"", None, 0]:
            sorted_until = max(sorted_until, rowid)
        elif len(row) == 4 and row[0] in _SPACES and fits(*row):
            if rowid and (not is_bulky(*row[:2]) or row[2] is None):
                journal[rowid] = row
            else:
                _put(target, *row)
    for rowid in sorted(each for each in journal if each > sorted_until):
        target.execute("INSERT INTO fresh VALUES (?, ?, ?, ?)", journal[rowid])


def _put(target: sqlite3.Connection, *row: Any) -> None:
    table = table_of(Space(row[0]), row[1])
    target.execute(f"REPLACE INTO {table} VALUES (?, ?, ?, ?)", row)  # noqa: S608


class _Pages:
    """A database file as pages of ``size`` bytes, any of which may hold anything."""

    def __init__(self, file: BinaryIO, size: int) -> None:
        self._file, self._size = file, size
        self._count = file.seek(0, 2) // size

    def score(self) -> int:
        """How well this page size fits; the header that states it may be damaged."""
        first = (columns[-4:] for _, columns in islice(self.records(), 1_000))
        return sum(len(row) == 4 and fits(*row) for row in first)

    def records(self) -> Iterator[tuple[int, list[Any]]]:
        """Rowid (0 in an index) and columns of every cell that can be read."""
        for page in map(self._page, range(2, self._count + 1)):
            if page and page[0] in (_INNER_INDEX, _LEAF_INDEX, _LEAF_TABLE):
                first = 12 if page[0] == _INNER_INDEX else 8
                for at in range(first, min(len(page), first + 2 * int.from_bytes(page[3:5])), 2):
                    with suppress(IndexError):
                        yield self._cell(page, int.from_bytes(page[at : at + 2]))

    def _page(self, number: int) -> bytes:
        with suppress(OSError):  # a bad sector
            self._file.seek((number - 1) * self._size)
            return self._file.read(self._size)
        return b""

    def _cell(self, page: bytes, at: int) -> tuple[int, list[Any]]:
        size, is_table = self._size, page[0] == _LEAF_TABLE
        length, at = _varint(page, at + 4 * (page[0] == _INNER_INDEX))
        rowid, at = _varint(page, at) if is_table else (0, at)
        most = size - 35 if is_table else (size - 12) * 64 // 255 - 23
        least = (size - 12) * 32 // 255 - 23
        here = next(n for n in (length, least + (length - least) % (size - 4), least) if n <= most)
        payload, link, seen = bytearray(page[at : at + here]), page[at + here :][:4], set()
        while len(payload) < length and link not in seen:
            seen.add(link)
            more = self._page(int.from_bytes(link))
            payload, link = payload + more[4:], more[:4]
        return rowid, list(islice(_columns(bytes(payload)), 6))


def _columns(record: bytes) -> Iterator[int | bytes | None]:
    header, at = _varint(record, 0)
    start = header
    while at < header:
        serial, at = _varint(record, at)
        size = (serial - 12) // 2 if serial >= 12 else _NUMBER_BYTES[serial]
        raw, start = record[start : start + size], start + size
        yield raw if serial >= 12 else {0: None, 9: 1}.get(serial, int.from_bytes(raw, signed=True))


def _varint(raw: bytes, at: int) -> tuple[int, int]:
    """A number below 2**56, and where the next thing begins. Raises ``IndexError``."""
    number = 0
    for end in range(at, at + 8):
        number = number << 7 | raw[end] & 0x7F
        if raw[end] < 0x80:
            return number, end + 1
    raise IndexError
