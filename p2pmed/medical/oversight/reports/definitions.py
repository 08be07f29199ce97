"""What a report counts: the words of its spreadsheet, their reader, and the starter set. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.importing.cells import RowCells, invalid_cell_error
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.functions.table_files import IgnoredContent
from p2pmed.medical.countries import GENERAL_COUNTRY, country_of, file_of
from p2pmed.medical.oversight.reports.rules import LONG_LINES_MAX, Line, ReportDefine
from p2pmed.sentences import say
from p2pmed.wire.keyboards import ascii_form

WAITS: Final = (15, 30, 60, 120, 240)
"""Minutes from the arrival to the record of a visit."""
COUNTS: Final[Mapping[str, tuple[str, ...]]] = {
    "visits": ("new", "repeat", "diagnosed", "late", "timed", *(f"within{e}" for e in WAITS)),
    "people": (),
    "cases": ("confirmed", "suspected"),
    "tests": ("positive", "negative", "unclear"),
    "referrals": (),
    "deaths": (),
    "contacts": ("first", "early", "undated"),
    "doses": ("pregnant", *(f"dose{number}" for number in range(7))),
    "given": ("pregnant",),
    "cohort": ("controlled", "uncontrolled", "unmeasured", "absent"),
    "cohort6": ("controlled", "uncontrolled", "unmeasured", "absent"),
    "deliveries": ("contacts4", "contacts8"),
    "infants": ("dose1", "lacks3"),
    "stock": tuple(f"months{number}" for number in range(1, 7)),
}
"""The words of ``count``, each with those that ``only`` may have beside it."""
BY_ILLNESS: Final = ("visits", "people", "cases", "cohort", "cohort6")
NEED_CODES: Final = ("tests", "doses", "given", "cohort", "cohort6", "infants")
NO_CODES: Final = ("referrals", "deaths", "contacts", "deliveries")
OTHER: Final = "other"
"""The row of the cases that fit no other."""
UNKNOWN: Final = "?"
SEXES: Final = ("f", "m", UNKNOWN)
_ROW: Final = re.compile(r"[a-z0-9][a-z0-9_-]{0,23}")
_ILLNESS: Final = re.compile(
    r"([A-Z][0-9]{2})-([A-Z][0-9]{2})|[A-Z][0-9]{2}(?:\.[0-9]{1,2})?|[0-9]{6,18}"
)
_BAND: Final = re.compile(r"([0-9]{1,3})(?:-<([0-9]{1,3})([my])|([my])\+)")


def starter_text(name: str, country: str = GENERAL_COUNTRY) -> str:
    """The spreadsheet ``month`` or ``week`` of the starter set."""
    return file_of(country, f"{name}.csv")


SHEET: Final = Sheet(
    vocabulary="report",
    columns=("row", "label", "count", "codes", "only", "ages", "sex", "days", "of"),
    needed=("row", "count"),
    example=starter_text("month"),
    example_at=lambda desk: starter_text("month", country_of(desk).code),
    lines_max=LONG_LINES_MAX,
    loaded_by="reports.publish",
)


@cache
def starter(*, weekly: bool, country: str = GENERAL_COUNTRY) -> ReportDefine:
    """What is counted where no county has published a definition."""
    lines, _ = read_lines(starter_text("week" if weekly else "month", country))
    return ReportDefine(weekly=weekly, calendar=Calendar.GREGORIAN.value, since=0, lines=lines)


def read_lines(
    text: str, known: Mapping[str, Collection[str]] | None = None
) -> tuple[tuple[Line, ...], IgnoredContent]:
    """The rows of a spreadsheet. ``known`` has the codes that a word of ``count`` may take.

    Raises ``Invalid`` that names the line.
    """
    lines: dict[str, Line] = {}

    def read(cells: RowCells) -> Line:
        line = _line(cells)
        _must_fit(line, cells.where, lines, (known or {}).get(line.count))
        return lines.setdefault(line.row, line)

    return SHEET.read(text, read)


def must_be_understood(definition: ReportDefine) -> None:
    """Raises ``Invalid`` for a definition that another program, or a later one, published."""
    if definition.calendar not in tuple(Calendar):
        raise invalid_cell_error("report.define", "calendar", definition.calendar)
    earlier: dict[str, Line] = {}
    for line in definition.lines:
        _must_fit(line, "report.define", earlier, None)
        earlier[line.row] = line


def codes_in(cell: str, count: str) -> tuple[str, ...]:
    """A row's codes. Those of tests and medicines are names, which may have spaces."""
    if count in ("tests", "given"):
        return tuple(filter(None, re.split(r"\s*[,;]\s*", cell.casefold())))
    return tuple(filter(None, re.split(r"[\s,;]+", cell.upper() if count in BY_ILLNESS else cell)))


def _line(cells: RowCells) -> Line:
    return cells.made(
        Line,
        label=cells["label"] or cells["row"],
        count=(count := cells["count"].lower()),
        codes=codes_in(cells["codes"], count),
        only=tuple(ascii_form(cells["only"]).lower().split()),
        ages=tuple(ascii_form(cells["ages"]).lower().split()),
        by_sex=bool(cells.choice("sex", ("f m",))),
        days=cells.count("days") or 0,
    )


def _must_fit(
    line: Line, where: str, earlier: Mapping[str, Line], known: Collection[str] | None
) -> None:
    if not _ROW.fullmatch(line.row) or line.row == OTHER or line.row in earlier:
        raise invalid_cell_error(where, "row", line.row)
    if line.count not in COUNTS:
        raise invalid_cell_error(where, "count", line.count, COUNTS)
    for word in line.only:
        if word not in COUNTS[line.count]:
            raise invalid_cell_error(where, "only", word, COUNTS[line.count])
    if line.count in (NO_CODES if line.codes else NEED_CODES):
        raise invalid_cell_error(where, "codes", " ".join(line.codes))
    for code in line.codes:
        match = _ILLNESS.fullmatch(code)
        is_illness = match is not None and (match[1] or "") <= (match[2] or "")
        if (line.count in BY_ILLNESS and not is_illness) or (
            known is not None and code not in known
        ):
            raise invalid_cell_error(where, "codes", code)
    if line.of and (line.of not in earlier or "stock" in (line.count, earlier[line.of].count)):
        raise invalid_cell_error(where, "of", line.of)
    if line.days and line.count != "cases":
        raise invalid_cell_error(where, "days", str(line.days))
    if line.count == "stock" and (line.ages or line.by_sex):
        raise invalid_cell_error(where, "ages", " ".join(line.ages))
    bands = [months_of(each) for each in line.ages]
    starts = [0, *(band[1] for band in bands if band)]
    if bands and (None in bands or [*(band[0] for band in bands if band), None] != starts):
        raise Invalid(
            say("{0}: the bands of age overlap or leave a gap", where), hint="0-<5y 5-<20y 20y+"
        )


@cache
def months_of(band: str) -> tuple[int, int | None] | None:
    """From which age a band holds and under which, in months; ``None`` if it is no band."""
    match = _BAND.fullmatch(band)
    if match is None or (match[2] and int(match[2]) <= int(match[1])):
        return None
    unit = 12 if (match[3] or match[4]) == "y" else 1
    return int(match[1]) * unit, int(match[2]) * unit if match[2] else None


def has_illness(wanted: Sequence[str], codes: Iterable[str]) -> bool:
    """Whether a code is among those of a row; a row without codes takes every one."""
    return not wanted or any(_covers(each, code) for code in codes for each in wanted)


def _covers(wanted: str, code: str) -> bool:
    first, _, last = wanted.partition("-")
    if last:
        return first <= code[:3] <= last
    return code == first if first[0].isdigit() else code.startswith(first.replace(".", ""))


def rows_of(definition: ReportDefine) -> Iterator[Line]:
    """Its lines; behind the last that counts cases, the row of all other cases."""
    cases = [line for line in definition.lines if line.count == "cases"]
    for line in definition.lines:
        yield line
        if cases and line is cases[-1]:
            ages, by_sex = cases[0].ages, cases[0].by_sex
            yield Line(row=OTHER, label="Other illnesses", count="cases", ages=ages, by_sex=by_sex)


def columns_of(line: Line) -> list[str]:
    """Its parts, such as ``0-<5y:f``; none if it has only a total."""
    ages = (*line.ages, UNKNOWN) if line.ages else ("",)
    sexes = SEXES if line.by_sex else ("",)
    return [part for age in ages for sex in sexes if (part := f"{age}:{sex}".strip(":"))]
