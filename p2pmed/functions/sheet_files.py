"""Writes a table as CSV or as a workbook, in which no text becomes a formula."""

from __future__ import annotations

import csv
import re
from collections.abc import Sequence
from io import BytesIO, StringIO
from typing import Final, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.extras import OptionalExtra

Cells: TypeAlias = Sequence[Sequence[str | int | None]]
TYPES: Final = {
    "csv": "text/csv",
    "xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
}
# In some languages a spreadsheet also parts a line at semicolons or tabs.
_START: Final = r"(\A|[;\t\r\n])"
_SIGN: Final = r"""(?=['" \u00a0\u3000]*[-=+@＝＋－＠])"""
_FORMULA: Final = re.compile(_START + _SIGN)
_GUARD: Final = re.compile(f"{_START}'{_SIGN}")
_NEGATIVE: Final = re.compile(r"-[0-9.,]*")


class Account(str):
    """A cell that a bank's program reads as it stands: ``+2547…`` gets no apostrophe."""

    __slots__ = ()


def file_of(table: Cells, ending: str, *, is_template: bool = False, title: str = "") -> bytes:
    """Raises ``Invalid`` unless ``ending`` is ``csv`` or ``xlsx``.

    A template's cells are all text, so that typed codes keep their zeros.
    ``title`` names a workbook's sheet.
    """
    if ending not in TYPES:
        raise Invalid.of("file", "its name must end in .csv or .xlsx")
    if ending == "xlsx":
        return _workbook(table, {"num_format": "@"} if is_template else {}, title)
    return csv_of(table, is_template=is_template, is_quoted=True).encode("utf-8-sig")


def csv_of(table: Cells, *, is_template: bool = True, is_quoted: bool = False) -> str:
    """The one writer of CSV. An apostrophe keeps text from being a formula: see ``unguarded``.

    A template's negative numbers need none. ``is_quoted`` puts every text into quotes.
    """
    text = StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_NONNUMERIC if is_quoted else csv.QUOTE_MINIMAL)
    writer.writerows([_guarded(cell, is_template) for cell in line] for line in table)
    return text.getvalue()


def _guarded(cell: str | int | None, is_template: bool) -> str | int | None:
    if not isinstance(cell, str) or (is_template and _NEGATIVE.fullmatch(cell)):
        return cell
    if isinstance(cell, Account) and re.fullmatch(r"\+[0-9 -]+", cell):  # no formula can hide in it
        return cell
    return _FORMULA.sub(r"\1'", cell)


def unguarded(cell: str) -> str:
    """A cell as it was before ``csv_of`` wrote it."""
    return _GUARD.sub(r"\1", cell) if "'" in cell else cell


def _workbook(table: Cells, style: dict[str, str], title: str) -> bytes:
    OptionalExtra.SHEETS.require()
    from xlsxwriter import Workbook

    file = BytesIO()
    with Workbook(file, {"in_memory": True}) as book:
        page = book.add_worksheet(title or None)
        page.set_column(0, len(table[0]) - 1, 18, book.add_format(style))
        page.set_row(0, None, book.add_format({**style, "bold": True}))
        page.freeze_panes(1, 0)
        for number, line in enumerate(table):
            for column, cell in enumerate(line):
                if isinstance(cell, int):
                    page.write_number(number, column, cell)
                elif cell:  # the writer takes <r>...</r> for its own markup
                    page.write_string(number, column, f" {cell}" if cell[0] == "<" else str(cell))
    return file.getvalue()
