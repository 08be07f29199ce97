"""Tables that are JSON, written as a spreadsheet instead: ``{"csv": text}``.

Rule: pure. The lines become the same JSON, and its reader checks them. A column that is not known
may hold a limit, so it is refused, unless it is one of remarks.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Final, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.functions.table_files import LeftOut, find_table
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.values import Value

Lines: TypeAlias = Sequence[tuple[str, dict[str, Any]]]
"""How each line is named in a refusal, and its cells that are not empty."""

_REMARKS: Final = re.compile(r"remarks?|notes?|comments?|备注|ملاحظات", re.IGNORECASE)
_FLAGS: Final = {
    **dict.fromkeys(
        ("yes", "true", "1", "oui", "vrai", "sí", "si", "verdadero", "是", "نعم"), True
    ),
    **dict.fromkeys(("no", "false", "0", "non", "faux", "falso", "否", "لا"), False),
}


class Sheet(Value, kw_only=True):
    """The columns of one kind of table, and how its lines become JSON."""

    columns: tuple[str, ...]
    needed: tuple[str, ...]
    table: Callable[[Lines], dict[str, Any]]
    lists: tuple[str, ...] = ()
    """Commas or semicolons stand between their items."""
    flags: tuple[str, ...] = ()
    counts: tuple[str, ...] = ()


def from_sheet(table: Mapping[str, Any], sheet: Sheet) -> tuple[Mapping[str, Any], LeftOut | None]:
    """A table as JSON, and what was left out if it was a spreadsheet. Raises ``ConfigError``."""
    if set(table) != {"csv"} or not isinstance(table["csv"], str):
        return table, None
    found = find_table(table["csv"], (*sheet.columns, "source"), (*sheet.needed, "source"))
    for name in found.left_out.columns:
        if not _REMARKS.fullmatch(name):
            hint = f"it may have {', '.join(sheet.columns)}"
            raise ConfigError(f"table: nothing is called {name!r}", hint=hint)
    lines = [
        (where, {name: _value(sheet, name, cell, where) for name, cell in row.items() if cell})
        for where, row in found.rows
    ]
    source = next((row["source"] for _, row in lines if "source" in row), "")
    return {"source": source, **sheet.table(lines)}, found.left_out


def moved(row: dict[str, Any], names: Collection[str]) -> dict[str, Any]:
    """These cells, taken out of ``row``."""
    return {name: row.pop(name) for name in names if name in row}


def add_once(whole: dict[str, Any], cells: Mapping[str, Any], where: str) -> None:
    """Add what several lines of one code may repeat. Raises ``ConfigError`` if they differ."""
    for name, value in cells.items():
        if whole.setdefault(name, value) != value:
            raise ConfigError(f"{where}: {name} differs from an earlier line of this code")


def _value(sheet: Sheet, name: str, cell: str, where: str) -> Any:
    if name in sheet.lists:
        return [each.strip() for each in re.split("[,;，；、،]", cell) if each.strip()]
    if name in sheet.flags:
        if cell.lower() not in _FLAGS:
            raise ConfigError(f"{where}: {name} is yes or no")
        return _FLAGS[cell.lower()]
    if name in sheet.counts:
        if (count := whole_number(cell, where)) is None:
            raise ConfigError(f"{where}: {name} is no number")
        return count
    return cell
