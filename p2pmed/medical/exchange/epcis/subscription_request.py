"""A subscription as a program asks for it: where it is told, and when."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import timedelta
from typing import Any, Final

from p2pmed.medical.exchange.epcis.query_language import QueryFault
from p2pmed.medical.exchange.epcis.times import parse_epcis_time
from p2pmed.sentences import say
from p2pmed.system.local_time import utc_at
from p2pmed.values import Redacted, Value

DAYS_AHEAD_MAX: Final = 4 * 366 + 1
"""After so many days every date has come, the 29th of February too."""
FIELDS: Final = {
    "month": (1, 12),
    "dayOfMonth": (1, 31),
    "dayOfWeek": (1, 7),
    "hour": (0, 23),
    "minute": (0, 59),
    "second": (0, 59),
}
CLOCK: Final = ("hour", "minute", "second")
FIELD_CHARS_MAX: Final = 1_000
"""Of one field of a schedule; all sixty minutes take 170."""
_PART: Final = re.compile(r"\A(?:(\d{1,2})|\[(\d{1,2})-(\d{1,2})\])\Z", re.ASCII)


class Schedule(Value):
    """Moments by the calendar, in UTC; what is not said can be anything, but for units below the
    smallest that is said: these begin.
    """

    allowed: Mapping[str, tuple[int, ...]]

    def after(self, ms: int) -> int | None:
        """The next moment (ms since 1970); ``None`` if there never is one."""
        now = utc_at((ms // 1_000 + 1) * 1_000)
        day = now.replace(hour=0, minute=0, second=0)
        for _ in range(DAYS_AHEAD_MAX):
            named = {"month": day.month, "dayOfMonth": day.day, "dayOfWeek": day.isoweekday()}
            if all(value in self.allowed[name] for name, value in named.items()):
                for hour in self.allowed["hour"]:
                    for minute in self.allowed["minute"]:
                        for second in self.allowed["second"]:
                            found = day.replace(hour=hour, minute=minute, second=second)
                            if found >= now:
                                return int(found.timestamp() * 1_000)
            day += timedelta(days=1)
        return None


class Wanted(Redacted, kw_only=True):
    """What a program wants to be told."""

    dest: str
    secret: str
    """By which what it is told is signed; empty: it is not."""
    schedule: Schedule | None
    """``None``: whenever there is something new."""
    told: Mapping[str, Any]
    """The schedule as it was sent."""
    if_empty: bool
    since_ms: int | None
    """Events recorded before are not told; ``None``: those that are here."""


def read_subscription(body: Any) -> Wanted:
    """Raises ``QueryFault`` that names the member. Its address is looked at by the caller."""
    if not isinstance(body, dict):
        raise QueryFault.of("subscription", "not an object")
    dest = body.get("dest")
    if not isinstance(dest, str):
        raise QueryFault.of("dest", "it is missing")
    secret = body.get("signatureToken") or body.get("secret") or ""
    requested = body.get("schedule")
    if requested is None and body.get("stream") is not True:
        raise QueryFault.of("stream", "say true, or give a schedule")
    if requested is not None and "stream" in body:
        raise QueryFault.of("schedule", "not together with stream")
    since = body.get("initialRecordTime")
    since_ms = parse_epcis_time(str(since)) if since is not None else None
    if since is not None and since_ms is None:
        raise QueryFault.of("initialRecordTime", "not a moment such as 2026-07-22T06:45:00+02:00")
    return Wanted(
        dest=dest,
        secret=str(secret),
        schedule=None if requested is None else read_schedule(requested),
        told=requested or {},
        if_empty=body.get("reportIfEmpty") is True,
        since_ms=since_ms,
    )


def read_schedule(requested: Any) -> Schedule:
    """From fields such as ``{"hour": "1", "minute": "5,[10-12]"}``. Raises ``QueryFault``."""
    if not isinstance(requested, dict) or not requested.keys() <= FIELDS.keys() or not requested:
        raise QueryFault("schedule: not an object with " + ", ".join(FIELDS))
    smallest = max((CLOCK.index(name) for name in requested if name in CLOCK), default=-1)
    allowed = {}
    for name, (first, last) in FIELDS.items():
        if name in requested:
            allowed[name] = _numbers(f"schedule.{name}", str(requested[name]), first, last)
        elif name in CLOCK and CLOCK.index(name) > smallest:
            allowed[name] = (first,)
        else:
            allowed[name] = tuple(range(first, last + 1))
    return Schedule(allowed)


def _numbers(at: str, text: str, first: int, last: int) -> tuple[int, ...]:
    if len(text) > FIELD_CHARS_MAX:
        raise QueryFault(say("{0} has more than {1} characters", at, FIELD_CHARS_MAX))
    found: set[int] = set()
    for part in text.split(","):
        numbers = _PART.match(part.strip())
        if numbers is None:
            raise QueryFault(say("{0}: not numbers such as 5 or [1-5]", at))
        start, end = (numbers[1], numbers[1]) if numbers[1] else (numbers[2], numbers[3])
        found |= set(range(int(start), int(end) + 1))
    if not found or min(found) < first or max(found) > last:
        raise QueryFault(say("{0}: not from {1} to {2}", at, first, last))
    return tuple(sorted(found))
