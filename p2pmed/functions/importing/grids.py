"""Finds the table in a sheet's text: its separator, its head and its lines. Pure."""

from __future__ import annotations

import csv
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, partial
from io import StringIO
from typing import Final, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.functions.importing.fields import NAME_MAX, SKIP_COLUMN
from p2pmed.functions.saved_tables import HIDDEN
from p2pmed.functions.sheet_files import unguarded
from p2pmed.functions.typed_dates import Stamp, date_meanings, read_stamp
from p2pmed.values import Redacted

SEPARATORS: Final = "\t;|,"
TITLES_MAX: Final = 40
SAMPLE: Final = 150
COLUMNS_MAX: Final = 256
NO_HOUR: Final = -1
_NUMBER: Final = re.compile(r"(?:[A-Z]{3} )?[^\w#*]{0,4}\d[\d.,'٫ ]{0,14}\W{0,2}[A-Za-z/元]{0,6}")
_COMPACT_DATE: Final = re.compile(r"((?:19|20)\d\d)([01]\d)([0-3]\d)\b")
_COMPACT_TIME: Final = re.compile(r" (?<=\d )(\d\d)\.?(\d\d)\.?(\d\d)$")
_LETTER: Final = re.compile(r"[^\W\d]")
_DIGIT: Final = re.compile(r"\d")
_THOUSANDS: Final = re.compile(r"\d+[., ]\d{3}[.,]\d+")

Line: TypeAlias = tuple[int, list[str]]
"""Its number, and its cells without the empty ones at the end."""


def lines_of(text: str, separator: str, *, singly: bool = False) -> Iterator[Line]:
    """The lines that are not empty. Raises ``Invalid`` for a quote that does not end.

    With ``singly`` a cell ends with its line, so that a stray quote cannot swallow others.
    """
    has_quotes = '"' in text
    for before, part in enumerate(text.split("\n") if singly and has_quotes else [text]):
        source: Iterable[str] = StringIO(part) if "\n" in part else [part]
        if has_quotes:
            source = map(_unpadding(separator), source)
        reader = csv.reader(source, delimiter=separator, strict=not singly, skipinitialspace=True)
        try:
            for row in reader:
                cells = [unguarded(cell.strip()).strip() for cell in row]
                while cells and not cells[-1]:
                    del cells[-1]
                if cells:
                    yield before + reader.line_num, cells
        except csv.Error as error:
            raise Invalid.of("table", "line {0}: {1}", before + reader.line_num, error) from None


@cache
def _unpadding(separator: str) -> Callable[[str], str]:
    """A function that removes the spaces between a closing quote and the separator."""
    padded = re.compile(rf'"(?<=[^{separator}]")[^\S\n{separator}]+(?=[{separator}]|$)')
    return partial(padded.sub, '"')


def stamp_in(cell: str) -> Stamp | None:
    """A whole date, a time, or both. A date alone has ``NO_HOUR``."""
    text = cell[:NAME_MAX]
    if day := _COMPACT_DATE.match(text):
        text = "-".join(day.groups()) + text[day.end() :]
    if time := _COMPACT_TIME.search(text := text.replace(" - ", " ")):
        text = f"{text[: time.start()]} {':'.join(time.groups())}{text[time.end() :]}"
    is_day = ":" not in text and any(len(each) == 3 for each in date_meanings(text).values())
    return Stamp(text, NO_HOUR, None) if is_day else read_stamp(text)


def shape_of(cell: str) -> str:
    """What a cell looks like, in the terms of ``Field.holds``."""
    if not _DIGIT.search(cell, 0, NAME_MAX):
        return "text"
    if not _THOUSANDS.fullmatch(cell) and (stamp := stamp_in(cell)):
        return "date" if stamp.date else "time"
    return "number" if _NUMBER.fullmatch(cell) else "text"


def date_at(cells: Sequence[str]) -> int | None:
    """Where the date stands, in a line that also has a number."""
    shapes = list(map(shape_of, cells[:COLUMNS_MAX]))
    return shapes.index("date") if {"date", "number"} <= set(shapes) else None


class Grid(Redacted):
    """Where a sheet has its table."""

    lines: list[str]
    separator: str
    start: int
    """The head's line; 0 if there is none."""
    score: tuple[int, ...]
    """How much it looks like the table that is wanted; it begins with 0 if not at all."""
    name: str = ""
    """The sheet's, if the file has several."""

    @property
    def is_hidden(self) -> bool:
        """Whether a workbook shows none of its lines."""
        return all(HIDDEN in line for line in self.lines if line.strip('\t"'))

    def marked(self, number: int, mark: str) -> set[int]:
        """The columns whose cell in a workbook's line has a mark of ``saved_tables``."""
        line = self.lines[number - 1]
        return {at for at, e in enumerate(line.split("\t")) if mark in e} if mark in line else set()


def find_grid(text: str, named: Callable[[str], str], *, is_dated: bool) -> Grid:
    """``named`` gives the field that a cell is the name of, if any."""
    # Each separator is tried within the search for the head, which no library does for us.
    # CleverCSV 0.8 chose the same for 463 of 465 tables, but has no wheel for Python 3.15.
    lines = text.split("\n")

    def fields(cells: Sequence[str]) -> set[str]:
        return set(map(named, cells[:COLUMNS_MAX])) - {"", SKIP_COLUMN}

    for separators in (SEPARATORS, " ") if is_dated else ():
        if found := [e for each in separators if (e := _above_dates(lines, each, fields))]:
            return max(found, key=lambda each: each.score)
    top = "\n".join(lines[:TITLES_MAX])
    heads = [(e, *line) for e in SEPARATORS for line in lines_of(top, e, singly=True)]
    separator, start, cells = max(
        heads, key=lambda each: (len(fields(each[2])), len(each[2])), default=(",", 0, [])
    )
    has_date = "date" in map(shape_of, cells[:COLUMNS_MAX])
    is_data = has_date or (any(map(str.isdecimal, cells)) and not fields(cells))
    is_head = not is_data or len(fields(cells)) > 1
    is_named = len(fields(cells)) > 1 and bool(fields(cells) & {"date", "time"})  # dates as numbers
    score = (int(is_named),) * is_dated + (len(fields(cells)),)
    return Grid(lines, separator, start * is_head, score)


def _above_dates(
    lines: list[str], separator: str, fields: Callable[[Sequence[str]], set[str]]
) -> Grid | None:
    """The head of the middle dated line: a summary above it may have a head of its own."""
    places = [at for at, line in enumerate(lines) if separator in line]
    if separator == " ":
        places = [at for at in places if not re.search(r"[^\W\d]: |[;\t]|,\D", lines[at])]
    spread = places[:: len(places) // SAMPLE + 1]
    cells = {
        at: each
        for at in sorted({*places[: 4 * SAMPLE], *spread})
        for _, each in lines_of(lines[at], separator, singly=True)
    }
    dated = [at for at in spread if date_at(cells.get(at, ())) is not None]
    if not dated:
        return None
    middle, heads = dated[len(dated) // 2], []
    first = next(at for at, each in cells.items() if date_at(each) == date_at(cells[middle]))
    for at, each in cells.items():
        is_above = at < first or (at < middle and _LETTER.search("".join(each)))
        if is_above and len(each) > 1 and "date" not in map(shape_of, each[:COLUMNS_MAX]):
            known, is_wide = fields(each), 2 * len(each) > len(cells[middle])
            if known & {"date", "time"} and (is_wide or len(known) > 1):
                heads.append((min(len(known), 2), 0, at))
            elif at < first and is_wide and "number" not in map(shape_of, each[:COLUMNS_MAX]):
                heads.append((0, sum(map(bool, each)), at))
    start = next((at + 1 for *_, at in heads if cells[at] == cells[max(heads)[2]]), 0)
    count = len(dated) * len(places) // len(spread)
    return Grid(lines, separator, start, (1 + max(heads, default=(0,))[0], count))
