"""Dates as people type them, in the calendar of their country, as dates of ours (ISO 8601).

Rule of this file: pure; a date means one day or is asked about. Where a clinic says which calendar
it uses, what fits a life in that calendar is read so; elsewhere a year that cannot be is refused
with what it would be in the others. FHIR files are in our calendar always (R4, ``date``).

Sources: Persian and Nepali dates are those of the packages ``persiantools`` and
``nepali_datetime`` (a table: the Nepali months are announced, not calculated). The Ethiopian
calendar has twelve months of 30 days and a leap year of four (N. Dershowitz and E. Reingold,
"Calendrical Calculations", chapter 4). Thailand counts the years from 543 before ours.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import UTC, date, datetime, timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final

from p2pmed.errors import INPUT_ERRORS, Invalid, InvalidTransaction
from p2pmed.sentences import join_sentences, say

if TYPE_CHECKING:
    from p2pmed.functions.typed_dates import Parts


class Calendar(StrEnum):
    """A calendar in which a clinic may write its dates."""

    GREGORIAN = "gregorian"
    BUDDHIST = "buddhist"
    ETHIOPIAN = "ethiopian"
    NEPALI = "nepali"
    PERSIAN = "persian"

    @property
    def has_our_months(self) -> bool:
        """Whether only its years differ from the Gregorian calendar."""
        return self in (Calendar.GREGORIAN, Calendar.BUDDHIST)


class GregorianDate(str):
    """ISO 8601 text that a program gave as a ``date``: no clinic's calendar applies to it."""

    __slots__ = ()

    def strip(self, chars: str | None = None, /) -> GregorianDate:
        """Itself: it has no white space, and stays marked."""
        return self


DAY_ZERO: Final = date(1970, 1, 1)
"""Days are counted from here."""
LIFE_YEARS: Final = 125
"""No life was longer (J. Calment, 122 years): what lies further back is a slip."""
AHEAD_YEARS: Final = 30
"""How far plans reach, and how far a clock whose battery is empty may be behind."""
CLOCK_YEARS: Final = 3
"""What lies further ahead may be of another calendar."""

CLOCK_HINT: Final = "set the machine's clock if that is wrong (--clock-behind if you cannot)"

_YEAR_FIRST: Final = re.compile(r"\s*\d{4}[-/. \d年月日]*")
_AGE: Final = re.compile(r"(\d{1,3})\s*(\w*)\.?")
_YEARS_AND_MONTHS: Final = re.compile(r"(\d\d?)\s*([^\W\d半]+)\s*(?:半|(\d\d?)\s*([^\W\d]+))")
_AGE_UNITS: Final = {
    word: unit
    for unit, words in {
        "y": "y year years 岁 歲 周岁 an ans año años سنة سنوات",
        "m": "m month months 月 个月 個月 mois mes meses شهر أشهر شهور",
        "w": "w week weeks 周 週 星期 个星期 semaine semaines semana semanas أسبوع أسابيع",
        "d": "d day days 天 jour jours día días يوم أيام",
    }.items()
    for word in words.split()
}
_ETHIOPIAN_EPOCH: Final = date(8, 8, 27)
"""The first day of its year 1."""
_CYCLE: Final = ((3, 1_096), (2, 730), (1, 365), (0, 0))
"""Years of a cycle of four, and after how many days each begins: the third has 366."""


def _parts(text: str, calendar: Calendar = Calendar.GREGORIAN, what: str = "date") -> Parts | None:
    """Raises ``Invalid`` if it could be two days.

    In a calendar with months of its own, only numbers are read, and the year comes first.
    """
    # Every node's settings name a calendar, and only some nodes read dates.
    from p2pmed.functions.typed_dates import date_parts
    from p2pmed.wire.keyboards import ascii_form

    is_read = calendar.has_our_months or _YEAR_FIRST.fullmatch(ascii_form(text).strip())
    return date_parts(text, what) if is_read else None


def _day(calendar: Calendar, parts: Parts) -> date:
    """Raises ``ValueError`` if the calendar has no such day."""
    year, month, day = parts
    match calendar:
        case Calendar.BUDDHIST:
            return date(year - 543, month, day)
        case Calendar.ETHIOPIAN:
            leap = year % 4 == 3
            if not 1 <= month <= 13 or not 1 <= day <= (30 if month < 13 else 5 + leap):
                raise ValueError("that date does not exist in the Ethiopian calendar")
            days = 365 * (year - 1) + year // 4 + 30 * (month - 1) + day - 1
            return _ETHIOPIAN_EPOCH + timedelta(days=days)
        case Calendar.NEPALI:
            import nepali_datetime

            found: date = nepali_datetime.date(year, month, day).to_datetime_date()
            return found
        case Calendar.PERSIAN:
            from persiantools.jdatetime import JalaliDate

            persian: date = JalaliDate(year, month, day).to_gregorian()
            return persian
    return date(year, month, day)


def _read(calendar: Calendar, parts: Parts) -> str:
    """A date of ours, as exact as it was given; empty if there is no such day.

    A year or month of another calendar lies in two of ours: the one that has its middle counts.
    """
    try:
        if len(parts) == 3 or calendar is Calendar.GREGORIAN:
            whole = _day(calendar, (*parts, 1, 1)[:3])
        elif len(parts) == 2:
            whole = _day(calendar, (*parts, 15))
        else:
            whole = _day(calendar, (*parts, 7, 1))
    except ValueError, OverflowError:
        return ""
    return whole.isoformat()[: (4, 7, 10)[len(parts) - 1]]


def calendar_day(found: str, calendar: Calendar) -> str:
    """A date of ours as people type it in ``calendar``, as exact as it is; what is none, as it is.

    Of a year or a month the middle counts, as in ``typed_date``.
    """
    parts = _parts(found) if _YEAR_FIRST.fullmatch(found) else None
    if parts is None:
        return found
    try:
        day = date(*(*parts, 7, 1)[:3]) if len(parts) < 2 else date(*(*parts, 15)[:3])
        year, month, number = _written(day, calendar)
    except ValueError, OverflowError:
        return found
    return f"{year:04}-{month:02}-{number:02}"[: (4, 7, 10)[len(parts) - 1]]


def _written(day: date, calendar: Calendar) -> tuple[int, int, int]:
    """Year, month and day. Raises ``ValueError`` if the calendar's table ends before."""
    match calendar:
        case Calendar.BUDDHIST:
            return day.year + 543, day.month, day.day
        case Calendar.ETHIOPIAN:
            cycle, rest = divmod((day - _ETHIOPIAN_EPOCH).days, 1_461)
            years, begun = next(each for each in _CYCLE if each[1] <= rest)
            month, number = divmod(rest - begun, 30)
            return 4 * cycle + years + 1, month + 1, number + 1
        case Calendar.NEPALI:
            import nepali_datetime

            nepali = nepali_datetime.date.from_datetime_date(day)
            return nepali.year, nepali.month, nepali.day
        case Calendar.PERSIAN:
            from persiantools.jdatetime import JalaliDate

            persian = JalaliDate(day)
            return persian.year, persian.month, persian.day
    return day.year, day.month, day.day


def month_of(day: date, calendar: Calendar) -> tuple[int, int]:
    """The year and month in which a day is reported; Ethiopia's 13th goes with the 12th."""
    year, month, _ = _written(day, calendar)
    return year, min(month, 12)


def month_days(year: int, month: int, calendar: Calendar) -> tuple[date, date]:
    """The first and last day of such a month. Raises ``ValueError`` if the calendar lacks it."""
    following = _day(calendar, (year + month // 12, month % 12 + 1, 1))
    return _day(calendar, (year, month, 1)), following - timedelta(days=1)


def _fits(found: str, start: date, end: date) -> bool:
    """Whether some day of ``found`` lies in ``start`` to ``end``."""
    size = len(found)
    return bool(found) and start.isoformat()[:size] <= found <= end.isoformat()[:size]


def _years_from(day: date, years: int) -> date:
    return day + timedelta(days=round(365.25 * years))


def typed_date(text: str, calendar: Calendar, today: date, what: str = "") -> str:
    """A date that may lie ahead, such as the last day of a policy, as one of ours.

    What fits in no calendar that the clinic uses is read in ours, as it stands; empty if it is no
    date at all. What could be two days is none, or raises ``Invalid`` if ``what`` names it.
    """
    calendar = Calendar.GREGORIAN if isinstance(text, GregorianDate) else calendar
    try:
        parts = _parts(text, calendar, what)
    except INPUT_ERRORS:
        if what:
            raise
        return ""
    if parts is None:
        return ""
    start, end = _years_from(today, -LIFE_YEARS), _years_from(today, AHEAD_YEARS)
    own = _read(calendar, parts)
    return own if _fits(own, start, end) else _read(Calendar.GREGORIAN, parts)


def lived_date(
    text: str, calendar: Calendar, today: date, what: str, *, ahead: bool = False
) -> str:
    """A day of somebody's life up to ``today``, such as a birth date, as a FHIR date.

    ``ahead`` says that the clock is behind. Raises ``ConfigError`` that names ``what`` if it is no
    date, lies ahead, or further back than anybody lives; with its meaning in other calendars.
    """
    calendar = Calendar.GREGORIAN if isinstance(text, GregorianDate) else calendar
    parts = _parts(text, calendar, what)
    start = _years_from(today, -LIFE_YEARS)
    end = _years_from(today, AHEAD_YEARS) if ahead else today
    for each in (calendar, Calendar.GREGORIAN):
        if parts and _fits(found := _read(each, parts), start, end):
            return found
    if parts:
        found = _read(calendar, parts)
        if found and calendar is not Calendar.GREGORIAN:
            what = f"{what} {text.strip()}"  # what was typed, and after it what that is
        written = "-".join([f"{parts[0]:04}", *(f"{part:02}" for part in parts[1:])])
        if question := asked_about(found or written, today, what, parts=parts):
            raise question
    raise Invalid(
        say("{0}: not a date", what),
        hint="write 1985-03-12, 1985-03, 1985 or unknown, or give an age",
        code="not-a-date",
    )


def asked_about(
    found: str, today: date, what: str, *, parts: Parts | None = None
) -> Invalid | None:
    """The question that a date of ours raises on which nobody alive can have lived; else ``None``.

    ``found`` is a FHIR date or dateTime.
    """
    day = found[:10]
    if _fits(day, _years_from(today, -LIFE_YEARS), today):
        return None
    ahead = day > today.isoformat()[: len(day)]
    hints = []
    if ahead and int(day[:4]) <= today.year + AHEAD_YEARS:
        hints.append(say(f"by the clock today is {{0}}: {CLOCK_HINT}", today))
    if not ahead or int(day[:4]) > today.year + CLOCK_YEARS:
        # A file of FHIR is in our calendar, whatever the clinic uses.
        setting = ", or set the clinic's calendar in p2pmed.toml" if parts else ""
        hints += [
            say(
                f"if it is a {{0}} date, it is {{1}} in ours: write it so{setting}",
                each.title(),
                other,
            )
            for each, other in _others(parts or _parts(day), today)
        ]
    why = (
        say("{0}: {1} is in the future", what, day)
        if ahead
        else say("{0}: {1} is more than {2} years ago", what, day, LIFE_YEARS)
    )
    return Invalid(why, hint=join_sentences("; ", hints) or "compare the year")


def _others(parts: Parts | None, today: date) -> Iterator[tuple[Calendar, str]]:
    """What a date would be in the calendars in which somebody may have lived on it."""
    for each in Calendar:
        if parts and each is not Calendar.GREGORIAN:
            found = _read(each, parts)
            if _fits(found, _years_from(today, -LIFE_YEARS), today):
                yield each, found


def _age_unit(word: str) -> str:
    """Of a unit's name, or of an English one with letters left out: ``yrs``, ``mo``, ``wks``."""
    shortened = re.compile(".*".join(map(re.escape, word[:8])))
    names = (name[0] for name in ("years", "months", "weeks", "days") if shortened.match(name))
    return _AGE_UNITS.get(word) or next(names, "")


def _in_months(age: str) -> str:
    """Respell ``2y3m``, ``2岁3个月`` or ``1岁半`` in months; any other age stays."""
    match = _YEARS_AND_MONTHS.fullmatch(age.lower())
    if not match or (_age_unit(match[2]), _age_unit(match[4] or "m")) != ("y", "m"):
        return age
    months = int(match[3] or 6)
    return f"{int(match[1]) * 12 + months}m" if months < 12 else age


def days_in(text: str) -> int | None:
    """The days of a length with its unit, such as ``2 weeks`` or ``1个月``; a month has 30."""
    match = _AGE.fullmatch(text.strip().lower())
    days = {"d": 1, "w": 7, "m": 30}.get(_age_unit(match[2])) if match and match[2] else None
    return int(match[1]) * days if match and days else None


def age_date(text: str, today: date) -> str:
    """The birth date that an age tells, as exact as that is: a year, a month or a day.

    ``35``, ``8 months``, ``8 mo``, ``8个月``, ``3w``. Who is 35 was born in one of two
    years: the likelier one counts. Raises ``Invalid``.
    """
    match = _AGE.fullmatch(_in_months(text.strip()))
    unit = _age_unit(match[2].lower() or "y") if match else ""
    count = int(match[1]) if match else 0
    if not unit or (unit == "y" and count > LIFE_YEARS):
        raise Invalid.of("age", "not an age", hint="write 35 for years, or 8m for months")
    if unit == "m":  # of the two possible months, the one by which she is shown as so old
        year, month = divmod(today.year * 12 + today.month - 1 - count, 12)
        return f"{year:04}-{month + 1:02}"
    days = {"y": 365.25, "w": 7, "d": 1}[unit]
    middle = today - timedelta(days=int((count + (0.5 if unit == "y" else 0)) * days))
    return middle.isoformat()[: {"y": 4, "d": 10}.get(unit, 7)]


_DATE: Final = re.compile(
    r"(\d{4})(?:-(\d\d)(?:-(\d\d)(?:T(\d\d):(\d\d):(\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d))?)?)?",
    re.ASCII,
)


def occurred_ms(text: str, path: str) -> int:
    """A FHIR date, dateTime or instant in milliseconds since 1970 (UTC).

    A part that is left out counts from its beginning. Raises ``InvalidTransaction``.
    """
    match = _DATE.fullmatch(text)
    if match is not None:
        year, month, day, hour, minute, second, fraction, zone = match.groups()
        try:
            moment = datetime(
                int(year),
                int(month or 1),
                int(day or 1),
                int(hour or 0),
                int(minute or 0),
                min(int(second or 0), 59),  # a leap second shares its predecessor's
                tzinfo=UTC,
            )
        except ValueError:
            moment = None
        if moment is not None and int(second or 0) <= 60:
            millis = int(((fraction or "") + "000")[:3])
            since = (moment - datetime(1970, 1, 1, tzinfo=UTC)) // timedelta(milliseconds=1)
            return since + millis - _offset_ms(zone)
    raise InvalidTransaction(say("{0}: not a valid date", path), code="not-a-date")


def _offset_ms(zone: str | None) -> int:
    if zone is None or zone == "Z":
        return 0
    minutes = int(zone[1:3]) * 60 + int(zone[4:6])
    return (-minutes if zone[0] == "-" else minutes) * 60_000
