"""Readings compared with limits: which were exceeded, and for how long.

Rule: a reading stands until the next one, though for a day at most; after that nobody knows. So a
number that is typed twice a day counts as much as a logger's. The highest and lowest of each span
are kept, never an average. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Final

import msgspec

from p2pmed.kinds.fields import DAY_MS, CodeText
from p2pmed.medical.supply.coldchain.limits import Limit, Phase
from p2pmed.medical.supply.products import Degrees
from p2pmed.values import Value
from p2pmed.wire.codec import NonNegativeInt, TimeMs, Wire

MINUTE_MS: Final = 60_000


class Reading(Value):
    """What a thermometer showed."""

    at_ms: int
    lowest: int
    """Hundredths of a degree Celsius, as are all temperatures here."""
    highest: int


class Span(Value, kw_only=True):
    """The time for which a reading stands."""

    since: int
    until: int
    lowest: int
    highest: int


class Running(Wire):
    """For how long a sensor has been beyond a limit, from one reading to the next."""

    code: CodeText
    since: TimeMs
    beyond_ms: NonNegativeInt
    lowest: Degrees
    highest: Degrees


class Excursion(Wire):
    """A limit that was exceeded, as it was then."""

    limit: Limit
    since: TimeMs
    until: TimeMs
    """Of the last span beyond it; it may go on."""
    beyond_ms: NonNegativeInt
    lowest: Degrees
    highest: Degrees


def spans_of(readings: Sequence[Reading]) -> Iterable[Span]:
    """What each reading but the last stands for; they are in the order of time."""
    for one, following in pairwise(readings):
        yield Span(since=one.at_ms, until=following.at_ms, lowest=one.lowest, highest=one.highest)


def judge(
    spans: Iterable[Span], limits: Sequence[Limit], running: Sequence[Running], phase: Phase
) -> tuple[tuple[Excursion, ...], tuple[Running, ...]]:
    """The limits that were exceeded in ``spans``, and what goes on beyond the last of them."""
    seen, before = list(spans), {each.code: each for each in running}
    found: list[Excursion] = []
    left: list[Running] = []
    for limit in limits:
        if limit.phase in (Phase.ANY, phase):
            over, now = _follow(seen, limit, before.get(limit.code))
            found += over
            left += [now] if now else []
    return tuple(found), tuple(left)


def _follow(
    spans: Sequence[Span], limit: Limit, now: Running | None
) -> tuple[list[Excursion], Running | None]:
    found: list[Excursion] = []
    last: int | None = None
    """When the latest span beyond the limit ended, if it is one of ``spans``."""
    for span in spans:
        if limit.is_beyond(span.lowest, span.highest):
            now, last = _longer(now, span, limit), span.until
        elif not limit.in_all:
            found += _exceeded(limit, now, last)
            now, last = None, None
    return [*found, *_exceeded(limit, now, last)], now


def _longer(now: Running | None, span: Span, limit: Limit) -> Running:
    length = min(span.until - span.since, DAY_MS)
    if now is None:
        return Running(
            code=limit.code,
            since=span.since,
            beyond_ms=length,
            lowest=span.lowest,
            highest=span.highest,
        )
    return msgspec.structs.replace(
        now,
        beyond_ms=now.beyond_ms + length,
        lowest=min(now.lowest, span.lowest),
        highest=max(now.highest, span.highest),
    )


def _exceeded(limit: Limit, now: Running | None, last: int | None) -> list[Excursion]:
    if now is None or last is None or now.beyond_ms < limit.minutes * MINUTE_MS:
        return []
    return [
        Excursion(
            limit=limit,
            since=now.since,
            until=last,
            beyond_ms=now.beyond_ms,
            lowest=now.lowest,
            highest=now.highest,
        )
    ]


def gathered(found: Sequence[Excursion], most: int) -> tuple[Excursion, ...]:
    """No more than ``most``, as long as there are no more limits: if there are more, all times
    beyond one limit are one excursion.
    """
    if len(found) <= most:
        return tuple(found)
    by_limit: dict[str, Excursion] = {}
    for each in found:
        first = by_limit.setdefault(each.limit.code, each)
        if first is not each:
            by_limit[each.limit.code] = msgspec.structs.replace(
                first,
                until=each.until,
                beyond_ms=first.beyond_ms + each.beyond_ms,
                lowest=min(first.lowest, each.lowest),
                highest=max(first.highest, each.highest),
            )
    return tuple(by_limit.values())
