"""The report of a Berlinger Fridge-tag 2, which has a summary of each day and no table.

Rule: pure. A day gives its lowest and highest temperature and the minutes beyond each of the
logger's limits. Those minutes count as one stretch at the day's extreme, so the result errs towards
holding. The rest of the day counts at its average.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from datetime import date
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.typed_dates import read_stamp
from p2pmed.sentences import say
from p2pmed.values import Value

DAY: Final = 1_440
DAYS_MAX: Final = 400
_DATE: Final = re.compile(r"^ +Date: *(.*)$", re.MULTILINE)
_LIMIT: Final = re.compile(r"^ +([01]):\s+T AL: *([^,\s]+), t AL: *(\d{1,5})$", re.MULTILINE)
_BEYOND: Final = re.compile(r"^ +([01]):\s+t Acc: *(\d{1,4})\b(.*)$", re.MULTILINE)


class DailyLog(Value, kw_only=True):
    """Days as readings."""

    readings: tuple[tuple[int, int, int], ...]
    """Minutes since 1970 by the logger's clock, lowest and highest."""
    days: int
    left_out: tuple[int, ...]
    """The lines of days without a temperature."""


class _Stretch(Value):
    since: int
    until: int
    degrees: int
    is_rest: bool = False
    """It counts only where no other does."""


def read_days(text: str, degrees: Callable[[str], int | None]) -> DailyLog | None:
    """``None`` if ``text`` is no such report. Raises ``Invalid`` for a day not understood."""
    dates = list(_DATE.finditer(text)) if "\nHist:" in text else []
    if not 0 < len(dates) <= DAYS_MAX:
        return None
    limits = {side: (degrees(at), int(minutes)) for side, at, minutes in _LIMIT.findall(text)}
    stretches, left_out = list[_Stretch](), []
    for found, end in zip(dates, [*(each.start() for each in dates[1:]), len(text)], strict=True):
        line = text.count("\n", 0, found.start()) + 1
        try:
            day = _minute(f"{found[1]} 00:00")
            begun, ended = _field(text, "TS Actv"), _field(text, "TS Report Creation")
            bounds = _minute(begun) if begun else 0, _minute(ended) if ended else day + DAY
            some = list(_day(text[found.end() : end], day, bounds, limits, degrees))
        except ValueError, KeyError:
            raise Invalid(
                say("line {0} of the temperature logger's file could not be read", line)
            ) from None
        stretches += some
        left_out += [] if some else [line]
    days = len(dates) - len(left_out)
    return DailyLog(readings=tuple(_readings(stretches)), days=days, left_out=tuple(left_out))


def _field(text: str, name: str) -> str:
    found = re.search(rf"(?:^ *|, ){name}: *([^,\n]*)", text, re.MULTILINE)
    return found[1].strip() if found else ""


def _minute(text: str) -> int:
    """Since 1970, or since midnight where no date is given. Raises ``ValueError``."""
    stamp = read_stamp(text)
    if stamp is None:
        raise ValueError("no time")
    days = (date.fromisoformat(stamp.date) - DAY_ZERO).days if stamp.date else 0
    return days * DAY + stamp.second // 60


def _day(
    text: str,
    day: int,
    bounds: tuple[int, int],
    limits: dict[str, tuple[int | None, int]],
    degrees: Callable[[str], int | None],
) -> Iterator[_Stretch]:
    """Side 0 is the lower limit, and side 1 the upper."""
    cells = [_field(text, name) for name in ("Min T", "Max T", "Avrg T")]
    beyond = {side: (int(minutes), rest) for side, minutes, rest in _BEYOND.findall(text)}
    if all(cells) and not re.search(r"\d", "".join(cells)):
        return
    (lowest, highest, average), (low, _), (high, _) = map(degrees, cells), limits["0"], limits["1"]
    if lowest is None or highest is None or average is None or low is None or high is None:
        raise ValueError("no temperature")
    start = max(day, bounds[0]) if bounds[0] < day + DAY else day
    end = max(min(day + DAY, bounds[1]) if bounds[1] >= day else day + DAY, start + 1)
    usual = min(max(average, low + 1), high - 1)
    yield _Stretch(start, end, min(max(usual, lowest), highest), is_rest=True)
    for side, name, extreme in (("0", "TS Min T", lowest), ("1", "TS Max T", highest)):
        minutes, alarm = max(beyond[side][0], 1), _field(beyond[side][1], "TS A")
        since = day + _minute(_field(text, name)) - minutes // 2
        if alarm:  # it was beyond for the limit's whole time before, perhaps since yesterday
            rang = day + _minute(alarm)
            since = rang - limits[side][1]
            if rang > day:
                yield _Stretch(since, rang, extreme)
        since = max(start, min(since, end - minutes))
        yield _Stretch(since, min(since + minutes, end), extreme)


def _readings(stretches: list[_Stretch]) -> Iterator[tuple[int, int, int]]:
    last: list[int] = []
    for at in sorted({minute for each in stretches for minute in (each.since, each.until)}):
        now = [each for each in stretches if each.since <= at < each.until]
        shown = [each.degrees for each in now if not each.is_rest] or [e.degrees for e in now]
        last = shown or last
        yield at, min(last), max(last)
