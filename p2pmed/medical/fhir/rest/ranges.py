"""Dates and amounts as ranges: what was written, and what is asked for.

Rule of this file: a date is as long as it is written, ``2026-05`` a month; an amount as exact as
its digits, 5.4 from 5.35 to 5.45. A day without a time is the clinic's day. By R4, search.html,
"date" and "quantity".
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable, Mapping
from datetime import date
from decimal import Decimal
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.resources import occurred_ms

Range: TypeAlias = tuple[float, float]
"""From, and up to; infinite where it has no end."""
Begins: TypeAlias = Callable[[int], int]
"""When a day, counted from 1970, begins at the clinic: milliseconds since 1970 (UTC)."""

COMPARISONS: Final = {
    "eq": "low >= :low AND high <= :high",
    "ne": "NOT (low >= :low AND high <= :high)",
    "gt": "high > :high",
    "lt": "low < :low",
    "ge": "(high > :high OR (low >= :low AND high <= :high))",
    "le": "(low < :low OR (low >= :low AND high <= :high))",
    "sa": "low >= :high",
    "eb": "high <= :low",
}
"""What each prefix asks of a stored range, the asked one beside it."""
POINTS: Final = {
    "eq": "(updated >= :low AND updated < :high)",
    "ne": "NOT (updated >= :low AND updated < :high)",
    "gt": "updated >= :high",
    "lt": "updated < :low",
    "ge": "updated >= :low",
    "le": "updated < :high",
    "sa": "updated >= :high",
    "eb": "updated < :low",
}
"""The same of a moment, which is a range of one millisecond: so that it is found in its order."""
_OLD_PREFIXES: Final = {">=": "ge", "<=": "le", ">": "gt", "<": "lt"}
"""As they were before R3; some clients still write them."""
_PREFIXED: Final = re.compile(rf"({'|'.join(COMPARISONS)}|ap|>=|<=|>|<)?(.*)", re.DOTALL)
_DAYS: Final = re.compile(r"(\d{4})(?:-(\d\d)(?:-(\d\d))?)?", re.ASCII)
_MINUTES: Final = re.compile(r"(.+T\d\d:\d\d)(Z|[+-]\d\d:\d\d)?", re.ASCII)
_EPOCH_DAY: Final = date(1970, 1, 1).toordinal()
_MINUTE_MS: Final = 60_000
_SECOND_MS: Final = 1_000


def split_prefix(text: str) -> tuple[str, str]:
    """The comparison that a value begins with, ``eq`` if none, and the rest."""
    found = _PREFIXED.fullmatch(text)
    assert found is not None  # everything fits
    prefix = found[1] or "eq"
    return _OLD_PREFIXES.get(prefix, prefix), found[2]


def moment(text: str, begins: Begins) -> Range | None:
    """What a FHIR date, dateTime or instant covers; ``None`` if it is none."""
    if found := _DAYS.fullmatch(text):
        try:
            first = date(int(found[1]), int(found[2] or 1), int(found[3] or 1))
            after = _after(first, found)
        except ValueError:
            return None
        return begins(first.toordinal() - _EPOCH_DAY), begins(after - _EPOCH_DAY)
    length = _SECOND_MS
    if found := _MINUTES.fullmatch(text):  # a search may leave the seconds out
        text, length = f"{found[1]}:00{found[2] or ''}", _MINUTE_MS
    if "T" not in text:
        return None
    zoned = text.endswith("Z") or text[-6:-5] in ("+", "-")
    try:
        start = occurred_ms(text if zoned else f"{text}Z", "date")
    except InvalidTransaction:
        return None
    if not zoned:
        day = start // 86_400_000
        start += begins(day) - day * 86_400_000
    if "." in text:
        length = 1
    return start, start + length


def _after(first: date, found: re.Match[str]) -> int:
    """The first day after a year, a month or a day."""
    if found[3]:
        return first.toordinal() + 1
    if found[2] and first.month < 12:
        return first.replace(month=first.month + 1).toordinal()
    if first.year == date.max.year:
        return date.max.toordinal()
    return date(first.year + 1, 1, 1).toordinal()


def moments(value: Any, begins: Begins) -> Range | None:
    """What an element with a time covers: a text, a Period, or a Timing."""
    if isinstance(value, str):
        return moment(value, begins)
    if not isinstance(value, Mapping):
        return None
    if events := value.get("event"):
        return _around(moment(str(each), begins) for each in events)
    bounds = value.get("repeat", value)
    bounds = bounds.get("boundsPeriod", bounds) if isinstance(bounds, Mapping) else {}
    start, end = (bounds.get(name) for name in ("start", "end"))
    if start is None and end is None:
        return None
    low, high = (moment(str(each), begins) if each else None for each in (start, end))
    return low[0] if low else -math.inf, high[1] if high else math.inf


def _around(ranges: Iterable[Range | None]) -> Range | None:
    found = [each for each in ranges if each]
    return (min(low for low, _ in found), max(high for _, high in found)) if found else None


def amount(text: str, prefix: str) -> Range | None:
    """What a number covers that is asked for; ``None`` if it is none. Only what shall be equal is
    taken as exactly as it is written.
    """
    try:
        number = Decimal(text)
        exponent = number.as_tuple().exponent
        if not isinstance(exponent, int):  # it is infinite, or no number
            return None
        half = Decimal(5).scaleb(exponent - 1) if prefix in ("eq", "ne") else Decimal(0)
        return float(number - half), float(number + half)
    except ArithmeticError:
        return None
