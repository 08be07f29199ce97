"""Tables that people write in a spreadsheet, saved with commas, semicolons or tabs between cells.

Rule: pure. A table is found by its head. Titles, totals, other sheets and columns that mean nothing
here are left out, and named. Whatever else is not understood names its line, and nothing of the
table is taken then. ``aio/workbooks.py`` turns a file into the text that is read here.
"""

from __future__ import annotations

import csv
import re
from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from io import StringIO
from itertools import zip_longest
from string import ascii_letters, digits
from typing import Any, Final, TypeAlias
from unicodedata import normalize

from p2pmed.errors import Invalid
from p2pmed.functions.saved_tables import NEXT_SHEET
from p2pmed.functions.typed_dates import decided_dates
from p2pmed.sentences import say, say_check
from p2pmed.values import Value

SEPARATORS: Final = "\t;|,"
TITLES_MAX: Final = 20
TOTAL: Final = re.compile(r"((grand |sub)?totals?|sum|合计|总计|المجموع):?", re.IGNORECASE)
_SAME: Final = {0: None, 0xA0: " ", 0x202F: " "} | {
    ord(char) + 0xFEE0: char for char in ascii_letters + digits
}
"""Padding, spaces that do not break, and wide letters."""
_CONTROL: Final = re.compile(r"[\x01-\x08\x0b-\x1f\x7f]")
_OTHER_NAMES: Final = {
    "keeping": r"stor(age|ed|e_at)|temp[eé]rat|freez|cold|conserv|almacen|stockage|[储贮]|تخزين",
    "lot": r"batch|^lote|批[号次]|دفعة|تشغيلة",
    "expiry": r"^exp(\b|_|ir)|best_before|use_by|péremption|caduc|vencim|效期|صلاحية|انتهاء",
    "until": r"^(valid_)?(to|till)$|^end(s|_date)?$|^exp(\b|_|ir)|^hasta|^jusqu|截止",
}
"""What else people call columns that a vaccine, a lot or a price must not silently lack."""
_COMMA: Final = "write numbers without commas, such as 1250.00"

Line: TypeAlias = tuple[int, list[str]]
"""Its number, and its cells without the empty ones at the end."""


class LeftOut(Value, kw_only=True):
    """What a file has beside its table."""

    taken: int = 0
    """How many lines the table itself has."""
    lines: tuple[int, ...] = ()
    """Titles and totals."""
    columns: tuple[str, ...] = ()
    sheets: int = 0
    date: tuple[str, ...] = ()
    """The first date that the table's other dates decided: as it was written, and year first."""


class Table(Value, kw_only=True):
    """The lines of a table."""

    rows: tuple[tuple[str, dict[str, str]], ...]
    """How each is named in a refusal, and its cells by column."""
    left_out: LeftOut
    unread: tuple[tuple[str, ...], ...] = ()
    """For each row, its cells in ``left_out.columns``."""


def left_out_lines(answer: Mapping[str, Any]) -> list[str]:
    """An answer's ``left_out`` for people."""
    left, lines = answer.get("left_out") or {}, list[str]()
    if "taken" in left:
        lines.append(say("lines read: {0}", left["taken"]))
    if left.get("lines"):
        numbers = ", ".join(map(str, left["lines"]))
        lines.append(say("left out as titles or totals: line {0}", numbers))
    if left.get("date"):
        lines.append(say("by the table's other dates, {0} was read as {1}", *left["date"]))
    if left.get("columns"):
        lines.append(
            say_check("CAREFUL: columns that were not read: {0}", ", ".join(left["columns"]))
        )
    if left.get("sheets"):
        lines.append(say_check("CAREFUL: other sheets that were not read: {0}", left["sheets"]))
    return lines


def lines_of(text: str, separator: str, *, singly: bool = False) -> Iterator[Line]:
    """The lines that are not empty. Raises ``ConfigError`` for a quote that does not end.

    With ``singly`` a cell ends with its line, so that a stray quote cannot swallow others.
    """
    text = re.sub(r"\r\n?", "\n", text.removeprefix("\ufeff"))
    for before, part in enumerate(text.split("\n") if singly else [text]):
        source = [part] if singly else StringIO(part)
        reader = csv.reader(source, delimiter=separator, strict=not singly, skipinitialspace=True)
        try:
            for row in reader:
                cells = [cell.strip() for cell in row]
                while cells and not cells[-1]:
                    del cells[-1]
                if cells:
                    yield before + reader.line_num, cells
        except csv.Error as error:
            raise Invalid(say("table: line {0}: {1}", before + reader.line_num, error)) from None


def read_table(
    text: str, columns: Sequence[str], needed: Sequence[str]
) -> Iterator[tuple[str, dict[str, str]]]:
    """The rows of ``find_table``."""
    yield from find_table(text, columns, needed).rows


def find_table(
    text: str, columns: Sequence[str], needed: Sequence[str], dates: Sequence[str] = ()
) -> Table:
    """The table whose head has the ``needed`` columns. Raises ``ConfigError``.

    A column that is missing, or a cell at the end of a line, is empty. In the columns ``dates``,
    one like ``03/04/2027`` is rewritten with the year first if the others decide it.
    """
    text = normalize("NFC", text).translate(_SAME)
    sheets = [(_head(sheet, needed), sheet) for sheet in re.split(NEXT_SHEET[:-1] + r"\r?\n", text)]
    (count, start, separator), sheet = max(sheets, key=lambda each: each[0][0])
    if count == len(needed) and sum(head[0] == count for head, _ in sheets) > 1:
        raise Invalid("table: several sheets have such a table", hint="keep one in a copy")
    lines = list(lines_of(sheet, separator))
    head = next((cells for number, cells in lines if number >= start), [])
    names, rows, unread = _names(head, columns, needed), [], []
    skipped = [at for at, cells in lines if at < start and not cells[0].startswith("sep=")]
    for number, cells in [line for line in lines if line[0] >= start][1:]:
        where = f"table: line {number}"
        if len(cells) > len(names):
            raise Invalid(say("{0}: more columns than the table's head", where), hint=_COMMA)
        if _CONTROL.search("".join(cells)):
            raise Invalid(say("{0}: there is a character in it that nobody can read", where))
        row = dict.fromkeys(columns, "") | dict(zip(names, cells, strict=False))
        is_total = TOTAL.fullmatch(next(filter(None, cells)))
        if cells in (head, ["```"]) or (is_total and not re.search(r"\d", row[needed[0]])):
            skipped.append(number)
        else:
            rows.append((where, {name: row[name] for name in columns}))
            pairs = zip_longest(names, cells, fillvalue="")
            unread.append(tuple(cell for name, cell in pairs if name not in columns))
    others = tuple(head[at] or str(at + 1) for at, name in enumerate(names) if name not in columns)
    decided = decide_dates([row for _, row in rows], dates)
    left_out = LeftOut(
        taken=len(rows),
        lines=tuple(skipped),
        columns=others,
        sheets=len(sheets) - 1,
        date=next(iter(decided.items()), ()),
    )
    return Table(rows=tuple(rows), left_out=left_out, unread=tuple(unread))


def decide_dates(rows: Sequence[dict[str, str]], columns: Sequence[str]) -> dict[str, str]:
    """Rewrite in ``rows`` the dates that the others of these columns decide; what each became."""
    cells = [(row, name) for row in rows for name in columns if name in row]
    decided = decided_dates(row[name] for row, name in cells)
    for row, name in cells:
        row[name] = decided.get(row[name], row[name])
    return decided


def _name(cell: str) -> str:
    return "_".join(cell.lower().split())


def _head(sheet: str, needed: Sequence[str]) -> tuple[int, int, str]:
    """Of the line that has most of the needed names: how many, its number and its separator."""
    top = "\n".join(re.split(r"\r\n?|\n", sheet, maxsplit=TITLES_MAX)[:TITLES_MAX])
    found = (
        (len(set(needed) & set(map(_name, cells))), number, separator)
        for separator in SEPARATORS
        for number, cells in lines_of(top, separator, singly=True)
    )
    return max(found, key=lambda each: each[0], default=(0, 0, ","))


def _names(cells: Sequence[str], columns: Sequence[str], needed: Sequence[str]) -> list[str]:
    """A name that is nearly that of a missing column is a slip, and no column to leave out."""
    names, hint = list(map(_name, cells)), f"its first line is {','.join(columns)}"
    absent = [name for name in columns if name not in names]
    for name in needed:
        if name in absent:
            raise Invalid(say("table: no column {0}", repr(name)), hint=hint)
    for name in names:
        if name in columns and names.count(name) > 1:
            raise Invalid(say("table: {0} stands twice", repr(name)), hint=hint)
        is_near = get_close_matches(name, absent, cutoff=0.75) or {*name.split("_")} & {*absent}
        if name not in columns and is_near:
            raise Invalid(say("table: nothing is called {0}", repr(name)), hint=hint)
        for meant, others in _OTHER_NAMES.items():
            if meant in absent and name not in columns and re.search(others, name):
                raise Invalid(
                    say("table: is the column {0} meant as {1}?", repr(name), repr(meant)),
                    hint="rename it, or delete it",
                )
    return names
