"""A kind of table that people fill in a spreadsheet: its columns, template and preview.

An act declares one as ``Says(form="json", sheet=SHEET)`` and gets JSON, or ``{"csv": text}``, which
``read_sheet`` turns into the same JSON. With ``form="table"`` it gets the text, for ``SHEET.find``.
Either way the page ``/tables`` offers its template and a preview.

Rule: pure.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cache
from typing import Any, Final, TypeAlias, TypeVar

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.cells import RowCells, read_each
from p2pmed.functions.importing.choices import ImportChoices, Summary
from p2pmed.functions.importing.column_mapping import MappedSheet
from p2pmed.functions.importing.fields import Layout
from p2pmed.functions.importing.vocabulary import LANGUAGES, Vocabulary, vocabulary
from p2pmed.functions.sheet_files import csv_of, file_of
from p2pmed.functions.table_files import (
    IgnoredContent,
    Table,
    find_table,
    left_out_lines,
    past_limit,
)
from p2pmed.functions.typed_dates import date_meanings
from p2pmed.functions.typed_numbers import decimal_mark, decimal_meanings
from p2pmed.sentences import say, say_check
from p2pmed.values import Value, replace
from p2pmed.wire.saved_text import without_mark

T = TypeVar("T")
Lines: TypeAlias = Sequence[tuple[str, dict[str, Any]]]
"""How each line is named in a refusal, and its cells that are not empty."""
Label: TypeAlias = Callable[[str, str], str]
"""Translates a line's ``label`` by its ``count``: an illness and its vaccine may share a name."""

SHOWN_MAX: Final = 500
LIST_LINES_MAX: Final = 20_000
LIST_CHARS_MAX: Final = 4_000_000
"""The most characters of a list, such as prices, that is split into several transactions."""
_OF_LIMITS: Final = re.compile(
    r"(?<![a-z])(max|min(?!is)|most|least|limit|dos[eia]|mg|kg|age|interval|allerg|group)|剂量|جرعة",
    re.IGNORECASE,
)
"""An extra column that is called so may hold a limit, and is refused rather than left out."""
_find_example: Final = cache(find_table)


class Sheet(Value, kw_only=True):
    """The columns of one kind of table, and how its lines become JSON."""

    columns: tuple[str, ...]
    needed: tuple[str, ...]
    example: str = ""
    """The template's lines, as CSV under a head of the columns that they use."""
    loaded_by: str = ""
    """The operation, if it writes within a ``Run``, and so can be undone."""
    too_late: str = ""
    """What to do about a load that cannot be undone, such as an offer that was signed."""
    must_be_allowed: Callable[[Desk], None] | None = None
    """Raises before any question is asked, if this device could not write the table."""
    check: Callable[[Desk, Any], object] | None = None
    """Reads the argument as the act does, and writes nothing. The preview shows its
    ``ConfigError``. Without it, ``loaded_by`` is its own preview."""
    table: Callable[[Lines], dict[str, Any]] | None = None
    """Of ``form="json"``: makes the JSON."""
    has_source: bool = True
    """Of ``form="json"``: a column ``source`` is needed, which says who made the table."""
    is_partial: bool = False
    """A column that a file lacks changes nothing, unlike an empty one."""
    lines_max: int = 0
    """If it is given, a table without lines is refused too."""
    amounts: tuple[str, ...] = ()
    """They have one decimal mark."""
    lists: tuple[str, ...] = ()
    """Commas or semicolons stand between their items."""
    flags: tuple[str, ...] = ()
    counts: tuple[str, ...] = ()
    dates: tuple[str, ...] = ()
    """``31/03/2027`` in one of them decides what ``03/04/2027`` means in all."""
    instead: tuple[tuple[str, str], ...] = ()
    """A needed column, and another that will do in its place."""
    other_names: tuple[tuple[str, str], ...] = ()
    """A column, and a pattern of what else it is called, such as in other languages."""
    layouts: tuple[Layout, ...] = ()
    """Of other programs' files; only a preview uses them."""
    prepare: Callable[[MappedSheet], None] | None = None
    """Asks a preview's further questions, and rewrites the lines by the answers."""
    without_prepare: Callable[[MappedSheet], None] | None = None
    """Raises for lines that would be misread by an operation that gets the file directly."""
    vocabulary: str = ""
    """Of p2pmed's own tables: which rows of ``importing/vocabulary.csv`` translate it."""
    example_at: Callable[[Desk], str] | None = None
    """Replaces ``example`` on the pages, where it depends on the place, such as on its country."""
    prepare_at: Callable[[Desk], Callable[[MappedSheet], None]] | None = None
    """Replaces ``prepare`` in a load, where it depends on what the ledger has already."""
    lines_at: Callable[[Desk], str] | None = None
    """The place's own lines, which a page's template has in place of the example, if any."""

    @property
    def head(self) -> tuple[str, ...]:
        """All columns, in the template's order."""
        return (*self.columns, *self._source)

    @property
    def head_needed(self) -> tuple[str, ...]:
        """The columns by which the table is found."""
        return (*self.needed, *self._source)

    @property
    def _source(self) -> tuple[str, ...]:
        return ("source",) if self.table and self.has_source else ()

    def words(self, language: str) -> Vocabulary:
        """Its headings and fixed words in a language."""
        return vocabulary(self.vocabulary, language)

    def _words_in(self, text: str) -> Vocabulary | None:
        """Those of the language in which a file names the first needed column."""
        first = [*self.needed[:1], *(e for of, e in self.instead if of in self.needed[:1])]
        return next((e for e in map(self.words, LANGUAGES) if e.heads(text, first)), None)

    def find(self, text: str) -> Table:
        """This table in the text of a file. Raises ``Invalid``."""
        declared = self.head, self.head_needed, self.dates
        table = find_table(
            text,
            *declared,
            counts=self.counts,
            instead=self.instead,
            other_names=self.other_names,
            words=self._words_in(text),
            lines_max=self.lines_max,
        )
        if self.lines_max and not table.rows:
            raise past_limit(self.lines_max)
        if self.without_prepare and table.mapped:
            self.without_prepare(table.mapped)
        mark = decimal_mark(row[name] for row in table.rows for name in self.amounts)
        for row in table.rows:
            row.mark = mark
        return table

    def read(
        self, text: str, read: Callable[[RowCells], T]
    ) -> tuple[tuple[T, ...], IgnoredContent]:
        """What ``read`` makes of each line, and what was left out. A refusal gets its line."""
        table = self.find(text)
        return tuple(read_each(table.rows, read)), table.left_out

    def mapped(self, text: str, choices: ImportChoices) -> tuple[str, Summary]:
        """A file under the template's own head, with its lines at their numbers if they can be."""
        return self.written(self.map(text, choices))

    def map(self, text: str, choices: ImportChoices) -> Table:
        """This table in a file, as ``choices`` read it. Raises ``Invalid``."""
        declared = self.head, self.head_needed, self.dates
        return find_table(
            text,
            *declared,
            choices,
            counts=self.counts,
            instead=self.instead,
            other_names=self.other_names,
            prepare=self.prepare,
            layouts=self.layouts,
            may_matter=_OF_LIMITS.search if self.table or self.is_partial else None,
            words=self._words_in(text),
            lines_max=self.lines_max,
        )

    def written(self, found: Table) -> tuple[str, Summary]:
        """The text that the operation gets for a table that was mapped, and its summary."""
        rows, examples = {each.number: each for each in found.rows}, self.examples()
        examples += [_as_read(self.words(code), row) for code in LANGUAGES for row in examples]
        numbers = range(min([2, *rows]), max(rows, default=0) + 1)
        head = [name for name in self.head if not self.is_partial or found.has(name)]
        lines = ([rows[at][name] for name in head] if at in rows else [] for at in numbers)
        written = csv_of([head, *lines])
        reported, examples = _not_read(found), [*filter(self._is_invented, examples)]
        if unchanged := ", ".join(str(at) for at, row in rows.items() if row in examples):
            reported.append(say_check("CAREFUL: still the template's example: line {0}", unchanged))
        used = [name for name in self.head if any(row[name] for row in rows.values())]
        mark = decimal_mark(row[name] for row in rows.values() for name in self.amounts)
        shown = (
            (str(at), *(self._understood(name, rows[at][name], mark) for name in used))
            for at in [*rows][:SHOWN_MAX]
        )
        return written, Summary(lines=len(rows), told=(*reported,), rows=(("#", *used), *shown))

    def _is_invented(self, example: Mapping[str, str]) -> bool:
        """A setting without a number, such as ``currency,CNY``, may well be right as it stands."""
        cells = [*filter(None, example.values())]
        return "value" not in example or len(cells) > 2 or any(map(str.isdecimal, "".join(cells)))

    def _understood(self, column: str, cell: str, mark: str) -> str:
        """A date or amount as it is read, if it has one meaning; any other cell as it is."""
        if column in self.dates and re.search(r"\d{4}", cell):
            meant = {"-".join(f"{n:02}" for n in each) for each in date_meanings(cell).values()}
        elif column in self.amounts:
            meant = {f"{each:f}" for each in decimal_meanings(cell, mark)}
        else:
            return cell
        return meant.pop() if len(meant) == 1 else cell

    def examples(self) -> list[dict[str, str]]:
        """The template's lines, with a cell for every column."""
        declared = self.example, self.head, self.head_needed, tuple(self.dates)
        return [dict(row) for row in _find_example(*declared).rows] if self.example else []

    def at(self, desk: Desk) -> Sheet:
        """The same table with the example and the ``prepare`` step for this device."""
        return replace(
            self,
            example=self.example_at(desk) if self.example_at else self.example,
            prepare=self.prepare_at(desk) if self.prepare_at else self.prepare,
        )

    def filled_at(self, desk: Desk) -> Sheet:
        """Fill in the example lines of a template that a person downloads."""
        lines = self.lines_at(desk) if self.lines_at else ""
        return replace(self, example=lines) if lines else self.at(desk)

    def template(self, ending: str, language: str = "", label: Label | None = None) -> bytes:
        """``template_lines`` as ``csv`` or ``xlsx``."""
        return file_of(self.template_lines(language, label), ending, is_template=True)

    def template_lines(self, language: str, label: Label | None) -> list[list[str]]:
        """The head and the example; in English unless it has the words of ``language``. Then
        ``label`` translates the column of that name.
        """
        words = self.words(language)
        lines = [
            [
                label(cell, row["count"])
                if name == "label" and label and words.headings
                else words.example(name, cell)
                for name, cell in row.items()
            ]
            for row in self.examples()
        ]
        return [[*map(words.heading, self.head)], *lines]


def _not_read(found: Table) -> list[str]:
    """Name the unread columns: as a warning, unless a page shows them."""
    left = found.left_out
    if found.is_on_page and left.columns:
        columns = say("columns that are not read: {0}", ", ".join(left.columns))
        return [*left_out_lines({"left_out": {"date": left.date}}), columns]
    return left_out_lines({"left_out": {"date": left.date, "columns": left.columns}})


def with_name(example: str, invented: str, names: Iterable[str]) -> str:
    """An example with a real name for its invented one, if any is safe to write into a cell."""
    safe = (each for each in names if re.fullmatch(r"\w[\w /.'’()（）-]*", each))
    return example.replace(invented, next(safe, invented))


def _as_read(words: Vocabulary, example: Mapping[str, str]) -> dict[str, str]:
    """A line of a translated template, as its reader gets it."""
    cells = {name: words.example(name, cell) for name, cell in example.items()}
    return {name: words.in_english(name, [cell]).get(cell, cell) for name, cell in cells.items()}


def from_sheet(
    table: Mapping[str, Any], sheet: Sheet
) -> tuple[Mapping[str, Any], IgnoredContent | None]:
    """A table as JSON, and what was left out if it was a spreadsheet. Raises ``Invalid``."""
    if set(table) != {"csv"} or not isinstance(table["csv"], str) or sheet.table is None:
        return table, None
    found = sheet.find(without_mark(table["csv"]))
    for name in filter(_OF_LIMITS.search, found.left_out.columns):
        hint = say("it may have {0}", ", ".join(sheet.columns))
        raise Invalid.of("table", "nothing is called {0}", repr(name), hint=hint)
    lines = read_each(found.rows, lambda row: (row.where, _values(sheet, row)))
    sources = [{"source": row["source"]} for _, row in lines if "source" in row]
    return {**(sources[0] if sources else {}), **sheet.table(lines)}, found.left_out


def read_sheet[T](
    table: Mapping[str, Any], sheet: Sheet, read: Callable[[Mapping[str, Any]], T]
) -> tuple[T, IgnoredContent | None]:
    """What ``read`` makes of the table's JSON, and what was left out.

    A refusal that begins with the first needed cell of a line, such as its code, gets that line.
    """
    rows, left_out = from_sheet(table, sheet)
    try:
        return read(rows), left_out
    except INPUT_ERRORS as error:
        where = _line_of(str(error), sheet, table["csv"]) if left_out else ""
        if not where:
            raise
        raise Invalid(say("{0}: {1}", where, error), hint=error.hint) from None


def _line_of(refusal: str, sheet: Sheet, text: str) -> str:
    """Of a code's lines, the one with the word or column that is refused; empty if not certain."""
    code, _, rest = refusal.casefold().partition(": ")
    rows = [row for row in sheet.find(text).rows if row[sheet.needed[0]].casefold() == code]
    quoted = re.search(r"'(.+?)'", rest)
    marked = [
        row.where
        for row in rows
        for name, cell in row.items()
        if (quoted[1] in cell.casefold() if quoted else cell and re.match(rf"{name}\b", rest))
    ]
    found = set(marked) or {row.where for row in rows}
    return marked[0] if quoted and marked else found.pop() if len(found) == 1 else ""


def moved(row: dict[str, Any], names: Collection[str]) -> dict[str, Any]:
    """These cells, taken out of ``row``."""
    return {name: row.pop(name) for name in names if name in row}


def add_once(whole: dict[str, Any], cells: Mapping[str, Any], where: str) -> None:
    """Add what several lines of one code may repeat. Raises ``Invalid`` if they differ."""
    for name, value in cells.items():
        if whole.setdefault(name, value) != value:
            raise Invalid(say("{0}: {1} differs from an earlier line of this code", where, name))


def _values(sheet: Sheet, row: RowCells) -> dict[str, Any]:
    ways: dict[str, Callable[[str], Any]] = dict.fromkeys(sheet.counts, row.count)
    ways |= dict.fromkeys(sheet.flags, row.flag)
    ways |= dict.fromkeys(sheet.lists, lambda name: [*row.words(name)])
    with row:
        return {name: ways.get(name, row.text)(name) for name, cell in row.items() if cell}
