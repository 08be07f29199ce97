"""A temperature logger's file as readings: a table with a time and a temperature in each line.

Pure. A time without a zone is the clinic's.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from statistics import median
from typing import Final
from unicodedata import normalize

from p2pmed.errors import Invalid
from p2pmed.functions.importing.choices import ImportChoices, SkippedLine
from p2pmed.functions.importing.column_mapping import NO_VALUE, MappedSheet, SheetRow, table_in
from p2pmed.functions.importing.fields import ImportFields
from p2pmed.functions.importing.grids import NO_HOUR
from p2pmed.functions.importing.unread import Fault, ask_about_unread, read_lines
from p2pmed.functions.saved_tables import split_sheets
from p2pmed.functions.table_files import left_out_of
from p2pmed.functions.typed_dates import DateOrder, zone_s
from p2pmed.medical.supply.coldchain.daily_logs import DAY, read_days
from p2pmed.medical.supply.coldchain.excursion_rules import MINUTE_MS, Reading
from p2pmed.medical.supply.coldchain.log_columns import Unit, temperature
from p2pmed.sentences import say
from p2pmed.values import Value

FILE_CHARS_MAX: Final = 4_000_000
LOGGER: Final = ImportFields.beside(__name__, "logger.toml")
LIKE_FAHRENHEIT: Final = 2_500
"""Half of the readings above this, and no unit named: it may be a refrigerator in °F."""
POSSIBLE: Final = range(-27_315, 20_000)

_MONTH_AND_DAY: Final = re.compile(r"(\b[A-Za-z]{3,9}\.? \d\d?), (\d{4})\b")
"""The comma of January 2, 2026 is no separator."""


class Log(Value, kw_only=True):
    """What was read of a logger's file."""

    readings: tuple[Reading, ...]
    """In the order of time."""
    taken: int
    """Lines, or days."""
    left_out: tuple[int, ...]
    """Lines that have no temperature, or have a reading's form and stand outside the table."""
    columns: tuple[str, ...] = ()
    spare: tuple[str, ...] = ()
    """The columns that were not read."""
    fahrenheit: bool = False
    daily: bool = False
    """It has a summary of each day, and no single readings."""


def read_logger(
    text: str,
    clock_ms: Callable[[int, int], int] = lambda day, minute: (day * DAY + minute) * MINUTE_MS,
    *,
    dates: DateOrder | None = None,
    column: str = "",
    unit: Unit | None = None,
    choices: ImportChoices | None = None,
) -> Log:
    """A logger's file; ``clock_ms`` says when the clinic's clocks show a minute of a day.

    ``dates`` and ``unit`` count where the file does not tell. Raises ``ConfigError`` if there are
    no readings, if a line is not understood, or with a question.
    """
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    # Line by line: one pattern over the whole file would hold the interpreter lock.
    text = "\n".join(_MONTH_AND_DAY.sub(r"\1 \2", normalize("NFKC", e)) for e in text.split("\n"))
    choices = choices or ImportChoices()
    if "\nHist:" not in text or "Min T:" not in text:
        if column.strip():
            choices.name_columns([f"temperature={column}", "lowest=", "highest="])
        return _of_table(table_in(text, LOGGER, choices), text, clock_ms, dates, unit)
    choices.recognise(LOGGER, ["Hist:"])
    fahrenheit = _unit(choices, "", [_units_in(text)], unit, is_cold=True) is Unit.FAHRENHEIT
    days = read_days(text, lambda cell: _celsius(cell, fahrenheit))
    if days is None or not days.readings:
        raise _no_readings()
    choices.left_out += [SkippedLine(str(each), NO_VALUE, "") for each in days.left_out]
    return Log(
        readings=tuple(Reading(clock_ms(*divmod(at, DAY)), *both) for at, *both in days.readings),
        taken=days.days,
        left_out=days.left_out,
        fahrenheit=fahrenheit,
        daily=True,
    )


def _no_readings() -> Invalid:
    return Invalid(
        "no line of this file has a date, a time and a temperature",
        hint="export the logger's readings as CSV or text, not as PDF",
    )


def _of_table(
    table: MappedSheet,
    text: str,
    clock_ms: Callable[[int, int], int],
    dates: DateOrder | None,
    unit: Unit | None,
) -> Log:
    if not table.grid.score[0]:
        raise _no_readings()
    table.read_columns()
    table.must_be_whole()
    table.read_dates(dates)
    table.read_words("probe")
    above = "\n".join(table.grid.lines[: table.rows[0].number - 1 if table.rows else 0])
    above += "".join(e for _, e in split_sheets(text) if e.count("\n") + 1 != len(table.grid.lines))
    zone = zone_s(" ".join(table.head[at] for at in table.columns("date", "time")))
    if zone is None and (setting := re.search(LOGGER.patterns["zone"], above)):
        zone = zone_s(setting[1])
    columns = sorted(table.columns(*LOGGER.needs[1]))
    for place in columns:  # these are never left out: somebody types the end of the range
        for cell in (e for e in table.distinct(place) if LOGGER.finds("off_scale", e)):
            table.retyped(place, cell)
    units = {at: _column_unit(table, at, above, unit) for at in columns}
    if any(LOGGER.finds("off_scale", e) for at in columns for e in table.distinct(at)):
        raise Invalid(
            "the temperature was outside the logger's range: enter the limit of that range"
        )
    last = max((row.number for row in table.rows), default=0)
    worded = [
        Fault(row, say("{0} is not a temperature", repr(row.cells[at][:20])), [at])
        for row in table.rows
        if all(_is_blank(row, at) for at in columns)
        for at in [at for at in columns if row.cells[at].strip("-–. ")][:1]
    ]
    ask_about_unread(table, worded, is_named_later=True)
    table.drop(lambda row: all(_is_blank(row, at) for at in columns), NO_VALUE)

    def reading(row: SheetRow) -> Reading:
        degrees = [_degrees(row, *each) for each in units.items() if not _is_blank(row, each[0])]
        if (second := row.stamp.second) == NO_HOUR:
            raise Invalid(say("it has no date and time"), code="not-a-date")
        if (ahead := zone if row.stamp.zone_s is None else row.stamp.zone_s) is None:
            at = clock_ms(row.day, second // 60) + second % 60 * 1_000
        else:
            at = (row.day * 86_400 + second - ahead) * 1_000
        return Reading(at, min(degrees), max(degrees))

    readings = read_lines(table, reading)
    table.choices.settle()
    if not readings:
        raise _no_readings()
    return Log(
        readings=tuple(_merged(readings)),
        taken=len(readings),
        left_out=tuple(sorted(e for e in table.skipped if table.start < e <= last)),
        columns=tuple(table.keys[at][:40] for at in columns),
        spare=left_out_of(table).columns,
        fahrenheit=Unit.FAHRENHEIT in units.values(),
    )


def _merged(readings: Sequence[Reading]) -> Iterator[Reading]:
    """In the order of time; of one moment, as when clocks are put back, both extremes count."""
    found: dict[int, Reading] = {}
    for each in readings:
        one = found.get(each.at_ms, each)
        lowest, highest = min(one.lowest, each.lowest), max(one.highest, each.highest)
        found[each.at_ms] = Reading(each.at_ms, lowest, highest)
    return (found[at] for at in sorted(found))


def _units_in(text: str) -> set[Unit]:
    return {unit for unit in Unit if LOGGER.finds(unit.value, text)}


def _column_unit(table: MappedSheet, at: int, above: str, given: Unit | None) -> Unit:
    """By its cells, its head, a column of units, or the lines above."""
    values = [each for row in table.rows if (each := temperature(row.cells[at]))] or [(0, None)]
    beside = {cell for row in table.rows for cell in row.cells[max(at - 1, 0) : at + 2]}
    clues = (
        {unit for _, unit in values if unit},
        _units_in(table.head[at]),
        {unit for cell in beside if not re.search(r"\d", cell) for unit in _units_in(cell)},
        _units_in(above),
    )
    is_cold = median(value for value, _ in values) < LIKE_FAHRENHEIT
    return _unit(table.choices, table.keys[at], clues, given, is_cold=is_cold)


def _unit(
    choices: ImportChoices,
    key: str,
    clues: Iterable[set[Unit]],
    given: Unit | None,
    *,
    is_cold: bool,
) -> Unit:
    """The first clue decides; if there is none, or it names both, somebody is asked."""
    named = next(filter(None, clues), set[Unit]())
    if len(named) != 1 and given is None:
        requested = say("are these temperatures in °C or in °F?"), [each.value for each in Unit]
        answer = choices.ask(
            f"{key}/unit", *requested, "celsius" * (is_cold and not named), holds_for="source"
        )
        given = Unit(answer or "celsius")
    choices.settle()
    return given if given and len(named) != 1 else named.pop()


def _celsius(cell: str, fahrenheit: bool) -> int | None:
    found = temperature(cell)
    if found is None:
        return None
    unit = found[1] or (Unit.FAHRENHEIT if fahrenheit else Unit.CELSIUS)
    value = unit.to_celsius(found[0])
    return value if value in POSSIBLE else None


def _is_blank(row: SheetRow, at: int) -> bool:
    """A cell without a digit, or a spreadsheet's ``#DIV/0!``."""
    cell = row.cells[at]
    return not re.search(r"\d", cell) or cell[0] == "#"


def _degrees(row: SheetRow, at: int, unit: Unit) -> int:
    if (value := _celsius(row.cells[at], unit is Unit.FAHRENHEIT)) is None:
        raise Invalid(say("{0} is not a temperature", repr(row.cells[at][:20])))
    return value
