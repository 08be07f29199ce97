"""Moments as EPCIS writes them (RFC 3339): any year, any zone, a leap second."""

from __future__ import annotations

import re
from datetime import date
from typing import Final

EPOCH: Final = date(1970, 1, 1).toordinal()
ERA_YEARS: Final = 400
ERA_DAYS: Final = 146_097
"""After so many years the calendar repeats itself."""
_TIME: Final = re.compile(
    r"\A(\d{4})-(\d\d)-(\d\d)[Tt](\d\d):(\d\d):(\d\d)(?:\.(\d+))?(?:[Zz]|([+-])(\d\d):(\d\d))\Z",
    re.ASCII,
)


def parse_epcis_time(text: str) -> int | None:
    """Milliseconds since 1970 (UTC), rounded; ``None`` if it is no moment.

    >>> moment_ms("1970-01-01T01:00:01.0005+01:00")
    1000
    """
    found = _TIME.match(text)
    if found is None:
        return None
    year, month, day, hour, minute, second = (int(found[at]) for at in range(1, 7))
    ahead = (int(found[9] or 0), int(found[10] or 0))
    if hour > 23 or minute > 59 or second > 60 or ahead > (23, 59) or ahead[1] > 59:
        return None
    try:
        days = date(year or ERA_YEARS, month, day).toordinal() - (0 if year else ERA_DAYS) - EPOCH
    except ValueError:
        return None
    seconds = ((days * 24 + hour) * 60 + minute) * 60 + second
    offset = (ahead[0] * 60 + ahead[1]) * 60
    seconds += offset if found[8] == "-" else -offset
    part = (found[7] or "0")[:6].ljust(6, "0")
    return seconds * 1_000 + round(int(part) / 1_000)


def epcis_time_text(ms: int) -> str:
    """A moment in UTC, with milliseconds.

    >>> written(1000)
    '1970-01-01T00:00:01.000Z'
    """
    seconds, part = divmod(ms, 1_000)
    days, seconds = divmod(seconds, 86_400)
    ordinal, eras = days + EPOCH, 0
    if ordinal < 1:
        ordinal, eras = ordinal + ERA_DAYS, 1
    day = date.fromordinal(ordinal)
    hours, minutes = divmod(seconds // 60, 60)
    year = day.year - eras * ERA_YEARS
    return (
        f"{year:04}-{day.month:02}-{day.day:02}"
        f"T{hours:02}:{minutes:02}:{seconds % 60:02}.{part:03}Z"
    )
