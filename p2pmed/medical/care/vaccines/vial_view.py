"""The view of vials, so that no question reads all that were ever opened."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.medical.care.vaccines.vials import VIALS, VialRow, vial_number

ID_BYTES: Final = 32


def _rows(desk: Desk, key: bytes, row: VialRow) -> Iterator[Row]:
    place, number = key[: -ID_BYTES - 1].decode(), vial_number(key[-ID_BYTES:])
    yield "vial", place, number, row.vial.item, row.vial.day, row.ended


OPENED_VIALS: Final = View(
    name="vials",
    tables={"vial": "place TEXT, number TEXT, item TEXT, day INT, ended INT"},
    indexes=tuple(f"vial (place, {column})" for column in ("number", "item", "day", "ended")),
    source=VIALS,
    state=_rows,
)


def _vials(desk: Desk, sql: str, *values: Any) -> list[tuple[bytes, VialRow]]:
    keys, state = sorted(desk.views.query(OPENED_VIALS, sql, values)), desk.state()
    return [(key[-ID_BYTES:], row) for (key,) in keys if (row := VIALS.get(state, key))]


def vials_open(desk: Desk, place: str) -> list[tuple[bytes, VialRow]]:
    """The vials of a place that have not ended, by id."""
    return _vials(desk, "SELECT key FROM vial WHERE place = ? AND ended = 0", place)


def vials_numbered(desk: Desk, place: str, number: str) -> list[tuple[bytes, VialRow]]:
    """The vials of a place on which this number is written, by id."""
    return _vials(desk, "SELECT key FROM vial WHERE place = ? AND number = ?", place, number)


def vials_opened(desk: Desk, place: str, first: int, last: int) -> list[tuple[bytes, VialRow]]:
    """The vials that were opened at a place from one day to another, by id."""
    sql = "SELECT key FROM vial WHERE place = ? AND day BETWEEN ? AND ?"
    return _vials(desk, sql, place, first, last)


def items_opened(desk: Desk, place: str) -> set[str]:
    """The items of which a place has ever opened a vial."""
    sql = "SELECT DISTINCT item FROM vial WHERE place = ?"
    return {item for (item,) in desk.views.query(OPENED_VIALS, sql, (place,))}
