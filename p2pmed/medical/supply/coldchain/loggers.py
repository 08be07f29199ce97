"""A temperature logger's file as readings: a table with a time and a temperature in each line.

Rule: nothing is guessed. A date that could be read with the day or the month first is decided by
the other lines of the file, or asked about. Lines before the table are the logger's own, and are
skipped. A time without a zone is the clinic's.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from typing import Final

from p2pmed.errors import ConfigError
from p2pmed.medical.supply.coldchain.judging import Reading
from p2pmed.medical.supply.products import hundredths

__all__ = ["FILE_CHARS_MAX", "read_log"]

FILE_CHARS_MAX: Final = 4_000_000
READINGS_MAX: Final = 200_000

_TIME: Final = re.compile(
    r"(\d{1,4})[-/.](\d{1,2})[-/.](\d{1,4})[T ,;|\"\t]+(\d{1,2}):(\d\d)(?::(\d\d))?(?:\.\d+)?"
    r" ?([AaPp][Mm])?(Z|[+-]\d\d:?\d\d)?",
    re.ASCII,
)
_DEGREES: Final = re.compile(r"([-+\u2212]?\d{1,3}(?:[.,]\d{1,3})?) ?°?([CF])?", re.ASCII)
_BELOW_ZERO: Final = re.compile(r"\A(?:\(([\d.,]+)\)|([\d.,]+)-)\Z", re.ASCII)
"""As a spreadsheet may write it: (0.6), and 0.6-."""
_WARMTH: Final = re.compile(r"temp|°[CF]|celsius|fahrenheit|degrees|温度|حرارة", re.IGNORECASE)
_NO_READING: Final = re.compile(r"alarm|limit|alert|set ?point|dew|露点", re.IGNORECASE)
_CELSIUS: Final = re.compile(r"°C|\bdeg(rees)? ?C\b|Celsius|\(C\)", re.IGNORECASE)
_FAHRENHEIT: Final = re.compile(r"°F|\bdeg(rees)? ?F\b|Fahrenheit|\(F\)", re.IGNORECASE)
_CHINESE: Final = re.compile(r"(\d{4})年(\d{1,2})月(\d{1,2})日")
_NAMED: Final = re.compile(
    r"\b(?:(\d{1,2})[- ])?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\.?[- ]"
    r"(?:(\d{1,2}),? )?(\d{4})\b",
    re.IGNORECASE,
)
"""02-Jan-2026, and January 2, 2026."""
_YEAR_DIGITS: Final = 4
_YEARS_FROM: Final = 15
"""No logger's two digits mean an earlier year."""
_MONTHS: Final = 12


def read_log(
    text: str, begins_ms: Callable[[int], int], *, month_first: bool | None = None
) -> tuple[Reading, ...]:
    """The readings of a logger's file, in the order of time.

    ``begins_ms`` says when a day (since 1970) begins at the clinic. Raises ``ConfigError`` if there
    are none, or if somebody has to say whether months come first.
    """
    text = _NAMED.sub(_numbered, _CHINESE.sub(r"\1-\2-\3", unicodedata.normalize("NFKC", text)))
    stamps = [(found, line) for line in text.splitlines() if (found := _TIME.search(line))]
    # When the logger was started stands above the table, with nothing behind it.
    rows = [(found, line) for found, line in stamps if re.search(r"\d", line[found.end() :])]
    if not rows and stamps:  # or the time comes last
        between = _separator(stamps[-1:])
        size = len(_cells(stamps[-1][1], between))
        rows = [row for row in stamps if len(_cells(row[1], between)) == size > 1]
    if not rows:
        raise ConfigError(
            "no line of this file has a date, a time and a temperature",
            hint="export the logger's readings as CSV or text, not as PDF",
        )
    if len(rows) > READINGS_MAX:
        raise ConfigError(f"more than {READINGS_MAX} readings: export a shorter time")
    year_first = _is_year_first(rows)
    american = month_first if month_first is not None else not year_first and _is_month_first(rows)
    fahrenheit = _is_fahrenheit(text)
    between = _separator(rows)
    columns = _columns(text, rows[0][1], between)
    readings = []
    for stamp, line in rows:
        cells = _cells(line, between)
        degrees = [_degrees(cells[each], fahrenheit) for each in columns if each < len(cells)]
        if not columns:  # no line says what is what: the first number after the time
            after = _cells(line[stamp.end() :], between)
            degrees = [each for cell in after if (each := _degrees(cell, fahrenheit)) is not None]
            degrees = degrees[:1]
        known = [each for each in degrees if each is not None]
        odd = [cells[each] for each in columns if each < len(cells) and _is_odd(cells[each])]
        if odd and not known:
            raise ConfigError(
                f"{stamp[0]}: {odd[0][:20]!r} is no temperature",
                hint="write it as -0.6, or leave it empty if there was none",
            )
        if known:
            at = _moment(stamp, begins_ms, month_first=american, year_first=year_first)
            readings.append(Reading(at, min(known), max(known)))
    if not readings:
        raise ConfigError("the lines with a time have no temperature")
    return tuple(sorted(readings, key=lambda each: each.at_ms))


def _numbered(found: re.Match[str]) -> str:
    """A date with the name of its month, in figures."""
    month = "janfebmaraprmayjunjulaugsepoctnovdec".index(found[2].lower()) // 3 + 1
    return f"{found[4]}-{month}-{found[1] or found[3] or 1}"


def _is_fahrenheit(text: str) -> bool:
    """Raises ``ConfigError`` if both units stand there."""
    if _FAHRENHEIT.search(text) is None:
        return False
    if _CELSIUS.search(text):
        raise ConfigError(
            "are these temperatures in °C or in °F? The file names both",
            hint="delete the other from a copy of the file, and read that",
        )
    return True


def _is_year_first(rows: Sequence[tuple[re.Match[str], str]]) -> bool:
    """Whether dates of two digits each begin with the year: 26/01/31."""
    if any(len(part) > 2 for row, _ in rows for part in (row[1], row[3])):
        return False
    years, middles = ({int(row[part]) for row, _ in rows} for part in (3, 2))
    spread = max(years) - min(years)  # a log over New Year has two
    return min(years) < _YEARS_FROM or spread > 1 or (spread == 1 and len(middles) == 1)


def _separator(rows: Sequence[tuple[re.Match[str], str]]) -> str:
    """What stands between the cells: with semicolons or tabs, a comma is a decimal one."""
    line = rows[0][1]
    return next((each for each in (";", "\t", "|", ",") if each in line), " ")


def _cells(line: str, between: str) -> list[str]:
    return [cell.strip().strip('"').strip() for cell in line.split(between)]


def _columns(text: str, first: str, between: str) -> list[int]:
    """Which cells the table's head calls temperatures; lowest and highest may both be there."""
    lines = text.splitlines()
    for head in reversed(lines[: lines.index(first)]):
        cells = _cells(head, between)
        named = [at for at, cell in enumerate(cells) if _WARMTH.search(cell)]
        if len(cells) > 1 and len(cells) == len(_cells(first, between)) and named:
            return [at for at in named if not _NO_READING.search(cells[at])]
    return []


def _is_month_first(rows: Sequence[tuple[re.Match[str], str]]) -> bool:
    """Raises ``ConfigError`` if no line tells."""
    pairs = {(int(row[1]), int(row[2])) for row, _ in rows if len(row[1]) < _YEAR_DIGITS}
    if any(first > _MONTHS for first, _ in pairs) or all(one == other for one, other in pairs):
        return False
    if any(second > _MONTHS for _, second in pairs):
        return True
    raise ConfigError(
        f"is {next(iter(rows))[0][0][:10]} written with the day first, or the month?",
        hint="say which: --dates day-first, or --dates month-first",
    )


def _moment(
    stamp: re.Match[str], begins_ms: Callable[[int], int], *, month_first: bool, year_first: bool
) -> int:
    one, two, three = int(stamp[1]), int(stamp[2]), int(stamp[3])
    if len(stamp[1]) == _YEAR_DIGITS or year_first:
        year, month, day = one if one > 99 else 2_000 + one, two, three
    else:
        month, day = (one, two) if month_first else (two, one)
        year = three if len(stamp[3]) == _YEAR_DIGITS else 2_000 + three
    hour = int(stamp[4])
    if stamp[7]:
        hour = hour % 12 + (12 if stamp[7].lower() == "pm" else 0)
    try:
        moment = datetime(year, month, day, hour, int(stamp[5]), int(stamp[6] or 0))
    except ValueError:
        raise ConfigError(f"{stamp[0]!r} is no time") from None
    since = moment - datetime(1970, 1, 1)
    within = since - timedelta(days=since.days)
    if not stamp[8]:
        return begins_ms(since.days) + int(within.total_seconds() * 1_000)
    return int(since.total_seconds() * 1_000) - _offset_ms(stamp[8])


def _offset_ms(zone: str) -> int:
    if zone == "Z":
        return 0
    digits = zone[1:].replace(":", "")
    minutes = int(digits[:2]) * 60 + int(digits[2:])
    return minutes * 60_000 * (-1 if zone[0] == "-" else 1)


def _is_odd(cell: str) -> bool:
    """Whether a cell says something and no temperature; ``#DIV/0!`` says nothing."""
    return bool(re.search(r"\d", cell)) and cell[0] != "#" and _degrees(cell, False) is None


def _degrees(cell: str, fahrenheit: bool) -> int | None:
    """The temperature in a cell; ``None`` where there is none, as in the line of an alarm."""
    found = _DEGREES.fullmatch(_BELOW_ZERO.sub(r"-\1\2", cell))
    if found is None:
        return None
    value = hundredths(found[1])
    is_fahrenheit = found[2] == "F" or (fahrenheit and found[2] != "C")
    return round((value - 3_200) * 5 / 9) if is_fahrenheit else value
