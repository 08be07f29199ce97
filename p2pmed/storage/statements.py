"""Many rows in few statements.

The interpreter's lock is taken again for each statement, and while the event loop computes that
can take five milliseconds. So nothing here writes row by row.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

Cell = int | bytes | None

ROWS_A_STATEMENT: Final = 1_024
EXACT_ROWS: Final = 32
"""Up to here each number of rows has its own statement; beyond, only powers of two have."""
_ROW: Final = "(?, ?, ?, ?)"
_REPLACING: Final = (
    " ON CONFLICT (space, key) DO UPDATE SET value = excluded.value, sum = excluded.sum"
)


def append_rows(connection: sqlite3.Connection, cells: Sequence[Cell]) -> int:
    """Add rows to the journal, and return the last one's number.

    ``cells`` has space, key, value and checksum of each.
    """
    return _in_pieces(connection, "INSERT INTO fresh VALUES ", _ROW, "", cells)


def upsert_rows(connection: sqlite3.Connection, table: str, cells: Sequence[Cell]) -> None:
    """Set rows of ``settled`` or ``bulk``."""
    _in_pieces(connection, f"INSERT INTO {table} VALUES ", _ROW, _REPLACING, cells)  # noqa: S608


def add_to_run(connection: sqlite3.Connection, run: int, cells: Sequence[Cell]) -> None:
    """Add rows to a run; no sorted place may have their keys."""
    connection.execute("CREATE TEMP TABLE IF NOT EXISTS adding (space, key, value, sum)")
    _in_pieces(connection, "INSERT INTO adding VALUES ", _ROW, "", cells)
    connection.execute("INSERT INTO runs SELECT ?, space, key, value, sum FROM adding", (run,))
    connection.execute("DELETE FROM adding")


def delete_rows(connection: sqlite3.Connection, place: str, keys: Sequence[bytes]) -> None:
    """Delete ``keys`` from a ``place``: a table and a condition on its other columns."""
    _in_pieces(connection, f"DELETE FROM {place} AND key IN (", "?", ")", keys)  # noqa: S608


def _in_pieces(
    connection: sqlite3.Connection, head: str, row: str, tail: str, cells: Sequence[Cell]
) -> int:
    width = row.count("?")
    allowed = connection.getlimit(sqlite3.SQLITE_LIMIT_VARIABLE_NUMBER) // width
    at = last = 0
    while left := (len(cells) - at) // width:
        rows = min(left, ROWS_A_STATEMENT, allowed)
        if rows > EXACT_ROWS:
            rows = 1 << rows.bit_length() - 1
        end = at + rows * width
        last = connection.execute(_statement(head, row, rows, tail), cells[at:end]).lastrowid or 0
        at = end
    return last


@lru_cache(maxsize=256)
def _statement(head: str, row: str, rows: int, tail: str) -> str:
    return head + ", ".join([row] * rows) + tail
