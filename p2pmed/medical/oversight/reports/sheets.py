"""Reports and registers as tables, and tables as files in which no text becomes a formula."""

from __future__ import annotations

import csv
from collections.abc import Iterator, Sequence
from io import BytesIO, StringIO
from typing import Final, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.extras import Extra
from p2pmed.functions.answers import plain
from p2pmed.medical.oversight.reports import words
from p2pmed.medical.oversight.reports.answers import Register, Report, Totals
from p2pmed.medical.oversight.reports.tally import MEASURES
from p2pmed.sentences import say

Table: TypeAlias = Sequence[Sequence[str | int | None]]
TYPES: Final = {
    "csv": "text/csv",
    "xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
}
_REGISTER: Final = (
    *("number", "day", "name", "village", "months", "sex", "attendance"),
    *("tests", "diagnoses", "treatment", "referred"),
)
_SIGNS: Final = tuple("=+-@＝＋－＠")


def table_of(answer: Report | Register | Totals) -> Table:
    """A head, its lines, and below them what was not counted."""
    told = plain(answer)
    if isinstance(answer, Register):
        lines = [[_cell(line[name]) for name in _REGISTER] for line in told["lines"]]
        return [_REGISTER, *lines, *([note] for note in words.lacks(told["not_counted"]))]
    places = [e for e in answer.places if e.cells] if isinstance(answer, Totals) else []
    head = ["period", "cell", "label", "total", *(each.place for each in places)]
    lines = [
        [answer.period, cell, label, value, *((each.cells or {}).get(cell) for each in places)]
        for cell, label, value in _cells(answer)
    ]
    notes = words.absent(told) if isinstance(answer, Totals) else words.cautions(told)
    return [head, *lines, *([note] for note in notes)]


def _cell(value: str | int | None) -> str | int | None:
    return ("yes" if value else "no") if isinstance(value, bool) else value


def _cells(answer: Report | Totals) -> Iterator[tuple[str, str, int | None]]:
    for row in answer.rows:
        yield row.row, row.label, row.total
        yield from ((f"{row.row}:{part}", row.label, value) for part, value in row.parts.items())
    for item in answer.stock:
        yield from ((f"{item.row}:{each}", item.name, getattr(item, each)) for each in MEASURES)


def file_of(table: Table, ending: str) -> bytes:
    """Raises ``ConfigError`` unless ``ending`` is ``csv`` or ``xlsx``."""
    if ending not in TYPES:
        raise ConfigError(say("file: its name must end in .csv or .xlsx"))
    if ending == "xlsx":
        return _workbook(table)
    text = StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_NONNUMERIC)
    writer.writerows([_harmless(cell) for cell in line] for line in table)
    return text.getvalue().encode("utf-8-sig")


def _harmless(cell: str | int | None) -> str | int | None:
    """Also where a spreadsheet parts the line at semicolons or tabs, as some languages do."""
    if not isinstance(cell, str):
        return cell
    parts = " ".join(cell.split()).split(";")
    return ";".join(f"'{e}" if e.lstrip(' "').startswith(_SIGNS) else e for e in parts)


def _workbook(table: Table) -> bytes:
    if not Extra.SHEETS.is_installed:
        raise Extra.SHEETS.missing()
    from xlsxwriter import Workbook

    file = BytesIO()
    with Workbook(file, {"in_memory": True}) as book:
        page = book.add_worksheet()
        page.set_column(0, len(table[0]) - 1, 18)
        page.freeze_panes(1, 0)
        for number, line in enumerate(table):
            for column, cell in enumerate(line):
                if isinstance(cell, int):
                    page.write_number(number, column, cell)
                elif cell:  # the writer takes <r>...</r> for its own markup
                    page.write_string(number, column, f" {cell}" if cell[0] == "<" else str(cell))
    return file.getvalue()
