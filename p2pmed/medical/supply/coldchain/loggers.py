"""A temperature logger's file as readings: a table with a time and a temperature in each line.

Rule: nothing is guessed, and nothing is dropped in silence. The table is the one that most lines
belong to, and its head says what is what. A line inside it that is not understood refuses the file;
lines without a temperature are counted. A date that could be read with the day or the month first
is decided by the other lines, or asked about. A time without a zone is the clinic's.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from datetime import date
from itertools import zip_longest
from statistics import median
from typing import Final
from unicodedata import normalize

from p2pmed.errors import ConfigError, Invalid
from p2pmed.functions.calendars import EPOCH
from p2pmed.functions.saved_tables import NEXT_SHEET
from p2pmed.functions.table_files import SEPARATORS, Line, lines_of
from p2pmed.functions.typed_dates import DateOrder, Stamp, date_meanings, read_stamp, zone_s
from p2pmed.medical.supply.coldchain.daily_logs import DAY, read_days
from p2pmed.medical.supply.coldchain.judging import MINUTE_MS, Reading
from p2pmed.medical.supply.coldchain.log_columns import (
    Unit,
    chosen_columns,
    is_head,
    names_time,
    temperature,
    unit_question,
    units_in,
)
from p2pmed.sentences import say
from p2pmed.values import Value, replace

FILE_CHARS_MAX: Final = 4_000_000
READINGS_MAX: Final = 200_000
SAMPLE_LINES: Final = 300
STAMP_CELLS_MAX: Final = 3
"""Date, time, and AM or PM."""
YEARS_FROM: Final = 2015
"""No logger's two digits mean an earlier year."""
LIKE_FAHRENHEIT: Final = 2_500
"""Half of the readings above this, and no unit named: it may be a refrigerator in °F."""
POSSIBLE: Final = range(-27_315, 20_000)

_MONTH_AND_DAY: Final = re.compile(r"(\b[A-Za-z]{3,9}\.? \d\d?), (\d{4})\b")
"""The comma of January 2, 2026 is no separator."""
_CLOCK: Final = re.compile(r"\d[:h]\d\d")
_OFF_SCALE: Final = re.compile(
    r"\A\W*(lo|low|hi|high|ol|lll+|hhh+|under|over)\W*\Z|range|(under|over)flow|\A[<>]|超量程",
    re.IGNORECASE,
)
"""Colder or warmer than the probe measures: the readings that matter most."""
_ZONE_SETTING: Final = re.compile(
    r"(?:time ?zone|zeitzone|fuseau horaire|zona horaria|时区)[:=,;|\t ]*"
    r"((?:utc|gmt)? ?[-+]\d\d?(?::?\d\d)?|utc|gmt)(?:[,;|\t]| *$)",
    re.IGNORECASE | re.MULTILINE,
)
"""Only a bare offset counts: one beside the name of a place does not tell of summer time."""


class Log(Value, kw_only=True):
    """What was read of a logger's file."""

    readings: tuple[Reading, ...]
    """In the order of time."""
    taken: int
    """Lines, or days."""
    left_out: tuple[int, ...]
    """Lines that have no temperature, or have a reading's form and stand outside the table."""
    columns: tuple[str, ...] = ()
    fahrenheit: bool = False
    daily: bool = False
    """It has a summary of each day, and no single readings."""


class _Table(Value, kw_only=True):
    head: list[str]
    rows: list[Line]
    """All as wide as the head."""
    stamps: list[Stamp]
    times: range
    """The columns of date and time."""
    above: str
    left_out: list[int]


def read_log(
    text: str, begins_ms: Callable[[int], int], *, month_first: bool | None = None
) -> tuple[Reading, ...]:
    """The readings of ``read_logger``; ``begins_ms`` says when a day (since 1970) begins."""
    orders = {None: None, True: DateOrder.MONTH_FIRST, False: DateOrder.DAY_FIRST}
    return read_logger(
        text, lambda day, minute: begins_ms(day) + minute * MINUTE_MS, dates=orders[month_first]
    ).readings


def read_logger(
    text: str,
    clock_ms: Callable[[int, int], int],
    *,
    dates: DateOrder | None = None,
    column: str = "",
    unit: Unit | None = None,
) -> Log:
    """A logger's file; ``clock_ms`` says when the clinic's clocks show a minute of a day.

    ``dates`` and ``unit`` count where the file does not tell. Raises ``ConfigError`` if there are
    no readings, if a line is not understood, or with a question.
    """
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    if text.count("\n") > READINGS_MAX:
        raise Invalid(say("more than {0} readings: export a shorter time", READINGS_MAX))
    # Line by line: one pattern over the whole file would hold the interpreter lock.
    text = "\n".join(_MONTH_AND_DAY.sub(r"\1 \2", normalize("NFKC", e)) for e in text.split("\n"))
    tables = [each for sheet in text.split(NEXT_SHEET) if (each := _table(sheet))]
    if len(tables) > 1:
        raise Invalid("table: several sheets have such a table", hint="keep one in a copy")
    if tables:
        others = "".join(each for each in text.split(NEXT_SHEET) if not _layout(each))
        table = replace(tables[0], above=tables[0].above + others)
        return _of_table(table, clock_ms, dates, normalize("NFKC", column).strip(), unit)
    units = units_in(text) or ({unit} if unit else set())
    if len(units) > 1 and "\nHist:" in text:
        raise unit_question()
    fahrenheit = Unit.FAHRENHEIT in units
    days = read_days(text, lambda cell: _celsius(cell, fahrenheit))
    if days is None or not days.readings:
        raise Invalid(
            "no line of this file has a date, a time and a temperature",
            hint="export the logger's readings as CSV or text, not as PDF",
        )
    return Log(
        readings=tuple(Reading(clock_ms(*divmod(at, DAY)), *both) for at, *both in days.readings),
        taken=days.days,
        left_out=days.left_out,
        fahrenheit=fahrenheit,
        daily=True,
    )


# --- where the table is -------------------------------------------------------------------


def _stamp(cells: Sequence[str], times: range) -> Stamp | None:
    return read_stamp(" ".join(filter(None, cells[times.start : times.stop])))


def _has_number(cells: Sequence[str], times: range) -> bool:
    return any(temperature(cell) for at, cell in enumerate(cells) if at not in times)


def _times(cells: Sequence[str]) -> range | None:
    """The cells that are a date and a time, in a line that also has a number."""
    for clock in [at for at, cell in enumerate(cells) if _CLOCK.search(cell)][:2]:
        for width in range(STAMP_CELLS_MAX, 0, -1):
            for start in range(max(0, clock - width + 1), min(clock, len(cells) - width) + 1):
                times = range(start, start + width)
                stamp = _stamp(cells, times) if all(cells[start : start + width]) else None
                if stamp and stamp.date:
                    return times if _has_number(cells, times) else None
    return None


def _layout(text: str) -> tuple[str, range] | None:
    """The separator and the columns of the time that most lines have."""
    timed = [line for line in text.split("\n") if _CLOCK.search(line)]
    timed = [line for line in timed if not re.match(r" +[A-Za-z][A-Za-z ]*: ", line)]  # settings
    step = len(timed) // SAMPLE_LINES + 1
    for sample in dict.fromkeys(("\n".join(timed[::step]), "\n".join(timed[:SAMPLE_LINES]))):
        for separators in (SEPARATORS, " "):
            found = Counter(
                (separator, times)
                for separator in separators
                for _, cells in lines_of(sample, separator, singly=True)
                if (times := _times(cells))
            )
            if found:
                return found.most_common(1)[0][0]
    return None


def _not_understood(number: int) -> ConfigError:
    return Invalid(
        say("line {0} of the logger's file is not understood", number),
        hint="correct it in a copy of the file; write a time as 2026-03-31 14:00",
    )


def _table(text: str) -> _Table | None:
    layout = _layout(text)
    if layout is None:
        return None
    separator, times = layout
    lines = list(lines_of(text, separator, singly=True))
    stamps = [_stamp(cells, times) for _, cells in lines]
    like = [
        at for at, (_, cells) in enumerate(lines) if stamps[at] or _is_like_reading(cells, times)
    ]
    start = _start(lines, like)
    head = lines[start - 1][1] if start else []
    if not is_head(head) and (len(head) != len(lines[start][1]) or _has_number(head, times)):
        head = []
    rows, known = list[Line](), list[Stamp]()
    left_out = [lines[at][0] for at in like if at < start and _has_number(lines[at][1], times)]
    for at in range(start, like[-1] + 1):
        (number, cells), stamp = lines[at], stamps[at]
        if stamp and not stamp.date and known and stamp.second >= known[-1].second:
            stamp = replace(stamp, date=known[-1].date)  # the date is written once a day
        if stamp and stamp.date:
            rows.append(lines[at])
            known.append(stamp)
        elif cells != head and (is_head(cells) or re.search(r"\d", "".join(cells))):
            raise _not_understood(number)
        elif cells != head:
            left_out.append(number)
    left_out += [number for number, cells in lines[like[-1] + 1 :] if _has_number(cells, times)]
    above = "\n".join(separator.join(cells) for _, cells in lines[:start])
    head = _fitted(head and _with_units(head, lines[start][1]), rows, times, separator)
    rows = [(number, (cells + [""] * len(head))[: len(head)]) for number, cells in rows]
    return _Table(head=head, rows=rows, stamps=known, times=times, above=above, left_out=left_out)


def _is_like_reading(cells: Sequence[str], times: range) -> bool:
    """Whether a line has a number, and something like a date or a time where the table has them."""
    cell = " ".join(cells[times.start : times.stop])
    if re.match(r"[^\W\d][^\d:]*:", cell):  # "Started: 08:00" is no line of the table
        return False
    if re.match(r"\d.*\d:\d\d[^\d:]*[,;|\t]\W*\d", cell):  # with another separator
        return True
    is_timed = re.search(r"\d[:h]\d\d|\A\d+[-/.]\w+[-/.]\d|\A\d{5}[.,]\d|\A#", cell)
    return bool(is_timed) and _has_number(cells, times)


def _start(lines: Sequence[Line], like: Sequence[int]) -> int:
    """Where the table begins: under the head of its middle line, or at the first such line.

    A short table above it is one of alarms. Raises ``ConfigError`` if there is a long one.
    """
    readings_at = set(like)
    heads = [
        at for at in range(like[len(like) // 2]) if at not in readings_at and is_head(lines[at][1])
    ]
    if not heads:
        return like[0]
    head = next(at for at in heads if lines[at][1] == lines[heads[-1]][1])
    if sum(heads[0] < at < head for at in like) * 4 > len(like):
        raise Invalid("this file has several thermometers", hint="keep one in a copy")
    return head + 1


def _with_units(head: list[str], under: Sequence[str]) -> list[str]:
    """A head with the line under it, if that has only words and names a unit."""
    if re.search(r"\d", "".join(under)) or not any(map(units_in, under)):
        return head
    return [" ".join(pair).strip() for pair in zip_longest(head, under, fillvalue="")]


def _fitted(head: list[str], rows: Sequence[Line], times: range, separator: str) -> list[str]:
    """The head, or empty names where there is none. A number beyond the head is refused."""
    widest = max(len(cells) for _, cells in rows)
    # Spaces also stand inside names, so such a head counts only if it has a word for each cell.
    is_aligned = len(head) == widest and all(map(names_time, head[times.start : times.stop]))
    if not head or (separator == " " and not is_aligned):
        return [""] * widest
    after = head[times.start + 1 :]
    if len(head) == widest - len(times) + 1 and not any(map(names_time, after)):
        # one name stands over date and time
        head = [*head[: times.start + 1], *[""] * (len(times) - 1), *after]
    for number, cells in rows:
        if any(map(temperature, cells[len(head) :])):
            raise Invalid(
                say("table: line {0}: more columns than the table's head", number),
                hint="write it as -0.6, or leave it empty if there was none",
            )
    return head


# --- what it says -------------------------------------------------------------------------


def _of_table(
    table: _Table,
    clock_ms: Callable[[int, int], int],
    dates: DateOrder | None,
    column: str,
    unit: Unit | None,
) -> Log:
    columns = chosen_columns(table.head, [cells for _, cells in table.rows], table.times, column)
    days = _days(table, dates)
    zone = zone_s(" ".join(table.head[table.times.start : table.times.stop]))
    if zone is None and (setting := _ZONE_SETTING.search(table.above)):
        zone = zone_s(setting[1])
    units = {at: _unit(table, at, unit) for at in columns}
    readings, left_out = [], list(table.left_out)
    for (number, cells), stamp in zip(table.rows, table.stamps, strict=True):
        degrees = list(_degrees(number, cells, units))
        if not degrees:
            left_out.append(number)
            continue
        ahead, day = zone if stamp.zone_s is None else stamp.zone_s, days[stamp.date]
        if ahead is None:
            at = clock_ms(day, stamp.second // 60) + stamp.second % 60 * 1_000
        else:
            at = (day * 86_400 + stamp.second - ahead) * 1_000
        readings.append(Reading(at, min(degrees), max(degrees)))
    return Log(
        readings=tuple(_merged(readings)),
        taken=len(readings),
        left_out=tuple(sorted(left_out)),
        columns=tuple(table.head[at][:40] or str(at + 1) for at in columns),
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


def _unit(table: _Table, at: int, given: Unit | None) -> Unit:
    """Of a column: by its cells, its head, a column of units, the lines above, or ``given``."""
    values = [each for _, cells in table.rows if (each := temperature(cells[at]))]
    beside = dict.fromkeys(c for _, cells in table.rows for c in cells[max(at - 1, 0) : at + 2])
    for units in (
        {unit for _, unit in values if unit},
        units_in(table.head[at]),
        {unit for cell in beside if not temperature(cell) for unit in units_in(cell)},
        units_in(table.above),
    ):
        if len(units) == 1:
            return units.pop()
        if units:
            break
    if given is None and (units or median(value for value, _ in values) >= LIKE_FAHRENHEIT):
        raise unit_question()
    return given or Unit.CELSIUS


def _celsius(cell: str, fahrenheit: bool) -> int | None:
    found = temperature(cell)
    if found is None:
        return None
    is_fahrenheit = found[1] is Unit.FAHRENHEIT if found[1] else fahrenheit
    value = round((found[0] - 3_200) * 5 / 9) if is_fahrenheit else found[0]
    return value if value in POSSIBLE else None


def _degrees(number: int, cells: Sequence[str], units: dict[int, Unit]) -> Iterator[int]:
    """A cell without a digit, or with a spreadsheet's ``#DIV/0!``, says nothing, unless it is
    off the scale.
    """
    for at, unit in units.items():
        value = _celsius(cells[at], unit is Unit.FAHRENHEIT)
        if value is not None:
            yield value
        elif _OFF_SCALE.search(cells[at]):
            raise Invalid(
                say("table: line {0}: {1} is no temperature", number, repr(cells[at][:20])),
                hint="it was beyond the logger's range: write the end of that range in a copy",
            )
        elif re.search(r"\d", cells[at]) and cells[at][0] != "#":
            raise Invalid(
                say("table: line {0}: {1} is no temperature", number, repr(cells[at][:20])),
                hint="write it as -0.6, or leave it empty if there was none",
            )


def _days(table: _Table, given: DateOrder | None) -> dict[str, int]:
    """Each date as days since 1970, in the one order that all of them can have."""
    days: dict[DateOrder, dict[str, int]] = {order: {} for order in DateOrder}
    written = {stamp.date: row[0] for row, stamp in zip(table.rows, table.stamps, strict=True)}
    for text, number in written.items():
        for order, (year, month, day) in date_meanings(text).items():
            if order in days and (year >= YEARS_FROM or str(year) in text):
                with suppress(ValueError):
                    days[order][text] = (date(year, month, day) - EPOCH).days
        days = {order: each for order, each in days.items() if text in each}
        if not days:
            raise _not_understood(number)
    if given is not None and given in days:
        return days[given]
    spans = {order: max(each.values()) - min(each.values()) for order, each in days.items()}
    # With years of two digits, the wrong order makes a year of each day.
    likely = [days[order] for order, span in spans.items() if span < min(spans.values()) + 360]
    if all(each == likely[0] for each in likely):
        return likely[0]
    raise Invalid(
        say("is {0} written with the day first, or the month?", table.stamps[0].date),
        hint="say which: --dates day-first, month-first or year-first",
    )
