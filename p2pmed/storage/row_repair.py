"""Putting damaged rows back under their keys, before anything reads the database.

A row whose key is damaged is worse than one whose value is: a reader who asks for the right key is
told that there is no such row. So the tables are read as they lie, and a row that fails its
checksum is corrected if exactly one small change makes the checksum fit:

* one byte of its key, or of its space;
* for an entry or a block, whose keys count up: a key next to another row's;
* one bit of a short row's value or checksum. Entries and blocks come from their signed copies.

A CRC-32 fits such a change by chance for fewer than one in 50,000 rows with other damage.
A table with a corrected key, a damaged index or rows out of order is then written again.
What stays damaged is left as it is, for ``node/home/repair.py``.

``spec/storage.md``, section 1, "Damage".
"""

from __future__ import annotations

import logging
import sqlite3
from collections.abc import Iterator
from functools import partial
from itertools import islice, takewhile
from operator import ne
from typing import Any, Final, NamedTuple

from p2pmed.storage.connections import transact
from p2pmed.storage.schema import checksum, refuse_damage
from p2pmed.world import Space, is_bulky

log = logging.getLogger("p2pmed.storage")

MARK: Final = "rotten"
"""File of a home in which damage was met: its whole database is checked when it opens."""
ALWAYS_BYTES_MAX: Final = 16 * 1024 * 1024
"""A database up to this size is checked at every opening."""
ROWS_MAX: Final = 1_024
"""Damaged rows that are tried at one opening."""
SHORT_BYTES_MAX: Final = 1_024

_CHECKS_ORDER: Final = (3, 40)
"""The first SQLite whose ``integrity_check`` sees keys out of order in a table without a rowid."""
_TABLES: Final = {"fresh": "rowid", "settled": "0", "runs": "run", "bulk": "rowid"}
"""With the column that says where in each a row stands."""
_COLUMNS: Final = "space, CAST(key AS BLOB), CAST(value AS BLOB), sum"
_SPACES: Final = frozenset(map(int, Space))


class Row(NamedTuple):
    """A row as the file has it; any column may hold anything."""

    table: str
    at: int
    space: int
    key: bytes
    value: bytes | None
    """``None`` in the journal: deleted."""
    sum: int


def damaged_rows(connection: sqlite3.Connection) -> list[Row]:
    """The first ``ROWS_MAX`` rows that fail their checksum. Raises ``sqlite3.Error``."""
    found = (
        Row(table, *row)
        for table, at in _TABLES.items()
        for row in connection.execute(f"SELECT {at}, {_COLUMNS} FROM {table} NOT INDEXED")  # noqa: S608
        if not fits(row[1], row[2], row[3], row[4]) and (table, *row[1:3]) != ("fresh", 0, b"")
    )
    return list(islice(found, ROWS_MAX))


def repair_rows(connection: sqlite3.Connection) -> int:
    """Correct what can be corrected, in one transaction; how many rows stay damaged.

    Raises ``DamagedPages``, which ``rescue.py`` sees to.
    """
    damaged = damaged_rows(connection)
    is_sorted = connection.execute("PRAGMA integrity_check(1)").fetchall() == [("ok",)]
    if is_sorted and sqlite3.sqlite_version_info < _CHECKS_ORDER:
        is_sorted = _keys_ascend(connection)
    if not is_sorted:
        refuse_damage(connection.execute("PRAGMA quick_check(1)"))
    right = {row: found for row in damaged if (found := _corrected(connection, row))}
    if right or not is_sorted:
        transact(partial(_rewrite, right, everything=not is_sorted), connection)
        log.warning("damaged rows of the database that were corrected: %d", len(right))
    return len(damaged) - len(right)


def _keys_ascend(connection: sqlite3.Connection) -> bool:
    """Whether the tables without a rowid are stored in the order of their keys."""
    for table, key in (("settled", ("space", "key")), ("runs", ("run", "space", "key"))):
        rows = f"SELECT {', '.join(f'quote({each})' for each in key)} FROM {table} NOT INDEXED"  # noqa: S608
        ordered = f"{rows} ORDER BY {', '.join(f'+{each}' for each in key)}"  # +: really sort
        if any(map(ne, connection.execute(rows), connection.execute(ordered), strict=False)):
            return False
    return True


def fits(space: Any, key: Any, value: Any, expected: Any) -> bool:
    """Whether these columns, of any types, are a row with its checksum."""
    try:
        if value is None:
            return bool(checksum(space, key, b"") ^ 0xFFFF_FFFF == expected)
        return bool(checksum(space, key, value) == expected)
    except TypeError:
        return False


# --- what a row was -------------------------------------------------------------------------


def _corrected(connection: sqlite3.Connection, row: Row) -> Row | None:
    if not (isinstance(row.space, int) and isinstance(row.sum, int) and row.key is not None):
        return None
    found = [*_other_keys(row), *_other_values(row)]
    if not found and row.table == "bulk":
        found = list(_next_keys(connection, row))
    found = [each for each in found if _belongs(each)]
    if len(found) > 1:  # to a CRC the space and the key's first byte are the same place
        likeness = {each: _likeness(connection, each) for each in found}
        found = [each for each in found if likeness[each] == max(likeness.values())]
    return found[0] if len(found) == 1 else None


def _belongs(row: Row) -> bool:
    is_long = is_bulky(row.space, row.key)
    return row.space in _SPACES and (row.table == "fresh" or is_long == (row.table == "bulk"))


def _other_keys(row: Row) -> Iterator[Row]:
    """Each change of one byte of the space or key that fits. A CRC is linear in its bits."""
    value = row.value or b""
    now = checksum(row.space, row.key, value)
    wanted = now ^ row.sum ^ (0xFFFF_FFFF if row.value is None else 0)
    for at in range(-1, min(len(row.key), SHORT_BYTES_MAX)):
        effects = [0]
        for bit in range(8):
            other = _with_byte(row, at, 1 << bit)
            effect = checksum(other.space, other.key, value) ^ now
            effects += [each ^ effect for each in effects]
        if wanted in effects:
            yield _with_byte(row, at, effects.index(wanted))


def _with_byte(row: Row, at: int, mask: int) -> Row:
    """With one byte of the key changed; at -1, of the space."""
    if at < 0:
        return row._replace(space=row.space ^ mask)
    return row._replace(key=_changed(row.key, at, mask))


def _changed(raw: bytes, at: int, mask: int) -> bytes:
    return raw[:at] + bytes([raw[at] ^ mask]) + raw[at + 1 :]


def _other_values(row: Row) -> Iterator[Row]:
    value = row.value
    if value is None or len(value) > SHORT_BYTES_MAX or is_bulky(row.space, row.key):
        return
    now = checksum(row.space, row.key, value)
    if (now ^ row.sum).bit_count() == 1:
        yield row._replace(sum=now)
    for bit in range(8 * len(value)):
        other = _changed(value, bit // 8, 1 << bit % 8)
        if checksum(row.space, row.key, other) == row.sum:
            yield row._replace(value=other)


def _next_keys(connection: sqlite3.Connection, row: Row) -> Iterator[Row]:
    rows = "SELECT CAST(key AS BLOB) FROM bulk NOT INDEXED WHERE space = ? AND rowid <> ?"
    keys = {
        (len(key), int.from_bytes(key, "big"))
        for (key,) in connection.execute(rows, (row.space, row.at))
    }
    for size, number in {(size, n + step) for size, n in keys for step in (-1, 1)} - keys:
        if 0 <= number < 256**size:
            key = number.to_bytes(size, "big")
            if fits(row.space, key, row.value, row.sum):
                yield row._replace(key=key)


def _likeness(connection: sqlite3.Connection, row: Row) -> int:
    """How much the key looks like the sound ones of its space, in its length and beginning."""
    statement = f"SELECT {_COLUMNS} FROM {{}} NOT INDEXED WHERE +space = ?"  # noqa: S608
    return max(
        (
            2 * (len(other[1]) == len(row.key)) + _alike(other[1], row.key)
            for table in _TABLES
            for other in connection.execute(statement.format(table), (row.space,))
            if fits(*other)
        ),
        default=0,
    )


def _alike(one: bytes, other: bytes) -> int:
    """How many first bytes they share."""
    return len(list(takewhile(lambda pair: pair[0] == pair[1], zip(one, other, strict=False))))


# --- writing --------------------------------------------------------------------------------


def _rewrite(right: dict[Row, Row], connection: sqlite3.Connection, *, everything: bool) -> None:
    """A tree with a wrong key cannot be searched, so its rows are copied to a new one."""
    for row in right.values():
        if row.table == "fresh":
            statement = "UPDATE fresh SET space = ?, key = ?, value = ?, sum = ? WHERE rowid = ?"
            connection.execute(statement, (*row[2:], row.at))
    gone = {row[2:] for row in right}
    connection.create_function("fits", 4, fits)
    connection.create_function("is_gone", 4, lambda *row: row in gone)
    for table in ("settled", "runs", "bulk"):
        if everything or any(row.table == table for row in right):
            _copy_table(connection, table)
    for row in right.values():
        if row.table != "fresh" and not _is_there(connection, row):
            values = (row.at, *row[2:]) if row.table == "runs" else row[2:]
            marks = ", ".join("?" * len(values))
            connection.execute(f"INSERT INTO {row.table} VALUES ({marks})", values)  # noqa: S608


def _copy_table(connection: sqlite3.Connection, table: str) -> None:
    """Sound rows first: a damaged key may be that of another row."""
    [(made,)] = connection.execute("SELECT sql FROM sqlite_schema WHERE name = ?", (table,))
    connection.execute(f"ALTER TABLE {table} RENAME TO damaged")
    connection.execute(made)
    columns = f"run, {_COLUMNS}" if table == "runs" else _COLUMNS
    copy = f"INSERT OR IGNORE INTO {table} SELECT {columns} FROM damaged NOT INDEXED"  # noqa: S608
    connection.execute(f"{copy} WHERE fits({_COLUMNS})")
    connection.execute(f"{copy} WHERE NOT fits({_COLUMNS}) AND NOT is_gone({_COLUMNS})")
    connection.execute("DROP TABLE damaged")


def _is_there(connection: sqlite3.Connection, row: Row) -> bool:
    """Whether the key was written again while this row was out of sight: that one is newer."""
    statement = "SELECT 1 FROM {} WHERE space = ? AND key = ?"
    tables = ("settled", "runs", "bulk")
    return any(connection.execute(statement.format(each), row[2:4]).fetchone() for each in tables)
