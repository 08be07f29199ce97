"""Finds the cells for which an operation refuses a table, and asks about them.

A refusal may name its line and column, or neither. What it leaves open is found by rehearsing the
operation with fewer lines, or with a cell emptied.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Sequence
from typing import Final, TypeAlias

from p2pmed.errors import Conflict, P2pmedError
from p2pmed.functions.importing.cells import RowCells, lines_refused
from p2pmed.functions.importing.column_mapping import MappedSheet, SheetRow
from p2pmed.functions.importing.unread import Fault, ask_about_unread, is_optional
from p2pmed.functions.table_files import Table, cells_of
from p2pmed.values import replace

Rehearse: TypeAlias = Callable[[Table], Awaitable[P2pmedError | None]]
"""Gives the operation's refusal of a table, and writes nothing."""
SEARCHED_MAX: Final = 3
"""For so many different reasons in one round, the cell is searched by rehearsals."""


async def without_refused(found: Table, refused: P2pmedError, rehearse: Rehearse) -> Table:
    """The table after the answers about a refusal's cells.

    Raises ``refused`` while one is open, and if no line is its cause.
    """
    table = found.mapped
    assert table is not None
    search = _Search(found, table, refused, rehearse)
    lines, faults, searched = search.lines(refused), list[Fault](), dict[str, list[int]]()
    for row in (each for each in table.rows if each.number in lines):
        name, why = lines[row.number]
        suspects = table.columns(name) or _named(table, row, why)
        reason = re.sub(r"\d+|'.*'", "", why)
        is_clear = len(suspects) == 1 and is_optional(table, row, suspects[0])
        if not is_clear and reason not in searched and len(searched) < SEARCHED_MAX:
            searched[reason] = await search.cells(row)
        faults.append(Fault(row, why, suspects if is_clear else searched.get(reason) or suspects))
    if not lines and not isinstance(refused, Conflict) and (first := await search.line()):
        faults = [
            Fault(first, refused.with_hint, await search.cells(first) or _named(table, first, ""))
        ]
    ask_about_unread(table, faults)
    if not (faults and all(each.answer for each in table.choices.made.values())):
        raise refused
    return replace(found, rows=cells_of(table))


class _Search:
    """Rehearsals that look for the cause of one refusal."""

    def __init__(
        self, found: Table, table: MappedSheet, refused: P2pmedError, rehearse: Rehearse
    ) -> None:
        self._found, self._table, self._said, self._rehearse = found, table, str(refused), rehearse

    def lines(self, refused: P2pmedError) -> dict[int, tuple[str, str]]:
        """By the file's own numbers: a file without a head got one."""
        shift = max(0, 2 - self._found.rows[0].number)
        return {number - shift: each for number, each in lines_refused(refused).items()}

    async def _is_same(self, rows: Sequence[RowCells]) -> bool:
        return str(await self._rehearse(replace(self._found, rows=tuple(rows)))) == self._said

    async def line(self) -> SheetRow | None:
        """The line with which the refusal begins, if it ends without that line."""
        rows = self._found.rows
        low, high = 0, len(rows) - 1
        while low < high:
            middle = (low + high) // 2
            low, high = (
                (low, middle) if await self._is_same(rows[: middle + 1]) else (middle + 1, high)
            )
        others = (*rows[:low], *rows[low + 1 :])
        return None if others and await self._is_same(others) else self._table.rows[low]

    async def cells(self, row: SheetRow) -> list[int]:
        """The optional cells without which the line is no longer refused."""
        table, blamed, whole = self._table, [], []
        for at in (e for e in table.columns(*table.fields.fields) if is_optional(table, row, e)):
            cell, row.cells[at] = row.cells[at], ""
            rows, row.cells[at] = cells_of(table), cell
            refused = await self._rehearse(replace(self._found, rows=rows))
            if refused is None:
                whole.append(at)
            elif (others := self.lines(refused)) and row.number not in others:
                blamed.append(at)
        return whole or blamed


def _named(table: MappedSheet, row: SheetRow, why: str) -> list[int]:
    """The cells of a line that a refusal quotes or names; failing that, all of them."""
    words, places = re.findall(r"\w+", why), {e: table.columns(e) for e in table.fields.fields}
    named = [at for name, some in places.items() for at in some if name in words]
    every = [at for some in places.values() for at in some]
    return [at for at in every if repr(row.cells[at]) in why] or named or every
