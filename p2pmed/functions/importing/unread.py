"""The one question about cells that cannot be read, for every kind of table. Pure.

Rule: no line is left out for a cell unasked. Its column's question ``COLUMN/unread`` offers to
leave such cells empty; if the line needs the cell, ``/unread`` only offers to leave the line out.
Beside either, the cell can be typed anew.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.functions.importing import grids
from p2pmed.functions.importing.fields import SKIP_COLUMN, folded_name

if TYPE_CHECKING:
    from p2pmed.functions.importing.column_mapping import MappedSheet, SheetRow

EMPTY: Final = "empty"
UNKNOWN: Final = "unknown"


class Fault(NamedTuple):
    """A line that is refused."""

    row: SheetRow
    why: str
    suspects: Sequence[int]
    """The columns that may be the cause."""


def read_lines[T](
    table: MappedSheet,
    read: Callable[[SheetRow], T],
    key: str = "",
    *,
    binding: Collection[str] = (),
    is_named_later: bool = False,
) -> list[T]:
    """What ``read`` makes of each row; those that it refuses are asked about.

    A cell of a ``binding`` field is never emptied. If the operation itself leaves such lines out
    and names them (``is_named_later``), only ``tables`` asks.
    """
    found, rows = dict[int, T](), table.rows
    while rows:
        faults = []
        for row in rows:
            try:
                found[row.number] = read(row)
            except REQUEST_ERRORS as error:
                suspects = _blamed(table, row, read, error.sentence, binding)
                faults.append(Fault(row, error.sentence, suspects))
        for at, shape in table.holding("date", "number").items():
            cells = dict.fromkeys(each.row.cells[at] for each in faults)
            table.offer_retyping((at, each) for each in cells if grids.shape_of(each) != shape)
        rows = ask_about_unread(table, faults, key, is_named_later=is_named_later)
    return [found[row.number] for row in table.rows if row.number in found]


def ask_about_unread(
    table: MappedSheet, faults: Sequence[Fault], key: str = "", *, is_named_later: bool = False
) -> list[SheetRow]:
    """Ask, and follow the answers. Returns the rows that lost a cell, and are to be read again."""
    choices, whole = table.choices, f"{key}/unread"
    by_column: dict[int | None, list[Fault]] = {}
    for fault in faults:
        optional = [at for at in fault.suspects if is_optional(table, fault.row, at)]
        optional *= len(optional) == len(fault.suspects) <= 2  # else its cause is not known
        is_for_all = folded_name(whole) in choices.chosen or not choices.is_shown
        named = [at for at in optional if folded_name(f"{table.keys[at]}/unread") in choices.chosen]
        by_column.setdefault(next(iter(named or optional * (not is_for_all)), None), []).append(
            fault
        )
    again = []
    for at, some in by_column.items():
        name = whole if at is None else f"{table.keys[at]}/unread"
        if is_named_later and not (choices.is_shown or folded_name(name) in choices.chosen):
            continue
        table.offer_retyping((e, each.row.cells[e]) for each in some for e in each.suspects)
        lines = [(each.row, each.why) for each in some]
        if at is None:
            table.ask_about(name, lines)
            continue
        stand_in = table.fields.fields[_field_at(table, at)].if_unread
        if table.ask_about(name, lines, UNKNOWN if stand_in else EMPTY) not in ("", SKIP_COLUMN):
            for row, _ in lines:
                row.cells[at] = stand_in
                again.append(row)
    return again


def _field_at(table: MappedSheet, at: int) -> str:
    return next(name for name, places in table.places.items() if at in places)


def is_optional(table: MappedSheet, row: SheetRow, at: int) -> bool:
    """Whether the cell is filled, and the line has all needed fields without it."""
    field = _field_at(table, at)
    groups = (group for group in table.fields.needs if field in group)
    return row.cells[at] not in ("", table.fields.fields[field].if_unread) and all(
        any(row.cells[other] for other in table.columns(*group) if other != at) for group in groups
    )


def _blamed(
    table: MappedSheet,
    row: SheetRow,
    read: Callable[[SheetRow], object],
    why: str,
    binding: Collection[str],
) -> list[int]:
    """The cells without which the line is read; failing that, is refused for another reason."""
    repaired, changed = [], []
    for at in table.columns(*(name for name in table.fields.fields if name not in binding)):
        if not is_optional(table, row, at):
            continue
        cell, row.cells[at] = row.cells[at], ""
        try:
            read(row)
            repaired.append(at)
        except REQUEST_ERRORS as error:
            changed += [at] * (error.sentence != why)
        finally:
            row.cells[at] = cell
    return repaired or changed
