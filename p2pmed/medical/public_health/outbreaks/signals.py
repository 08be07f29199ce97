"""Counts by village and day, and the rules that make signals of them. Pure.

Days are counted from 1970, and a week is named by its Monday. ``None`` is a week of which nothing
is known: it is never taken for zero.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from datetime import date, timedelta
from itertools import accumulate
from math import sqrt
from typing import Final, TypeAlias

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.public_health.outbreaks.answers import Signal
from p2pmed.medical.public_health.outbreaks.rules import Threshold
from p2pmed.values import Moment

YEARS: Final = 5
JUDGED_WEEKS: Final = 3
"""A signal is shown in its week and the two after it: records and counts come late."""
PLAIN_WEEKS: Final = 6
"""The same for a rule without a baseline: a case may be found weeks after its onset."""
_SAME_WEEK: Final = tuple(round(year * 365.25 / 7) for year in range(1, YEARS + 1))
_AROUND: Final = tuple(back + beside for back in _SAME_WEEK for beside in (1, 0, -1))
BASELINES: Final[Mapping[str, Sequence[int]]] = {
    "cases": (),
    "deaths": (),
    "rate": (),
    "doubling": (2, 1),
    "twice": (3, 2, 1),
    "c1": range(7, 0, -1),
    "c2": range(9, 0, -1),
    "c3": range(11, 0, -1),
    "quartile": _SAME_WEEK,
    "mean2sd": _SAME_WEEK,
    "csum": _AROUND,
    "csum2sd": _AROUND,
}
"""The rules, each with the earlier weeks that it needs: so many weeks back, the oldest first."""

Key: TypeAlias = tuple[str, str, int]
"""Illness, village and day of onset."""


def monday(day: int) -> int:
    """Of the week in which a day lies."""
    return day - (day + DAY_ZERO.weekday()) % 7


def date_of(day: int) -> date:
    """A day as a date."""
    return DAY_ZERO + timedelta(day)


class Counts:
    """Cases and deaths of one or several facilities, and up to which day each has counted."""

    def __init__(self) -> None:
        self.cases: Counter[Key] = Counter()
        self.deaths: Counter[Key] = Counter()
        self.proposed: Counter[Key] = Counter()
        """Those of the cases that count only by a proposal."""
        self.written: dict[Key, int] = {}
        """When the last case was written down, in milliseconds; only of the facility's own."""
        self.until: dict[tuple[str, int], int] = {}
        """By facility and week."""
        self.places: dict[str, set[str]] = {}
        """By village: the facilities that see its people."""

    def is_known(self, villages: Collection[str], day: int) -> bool:
        """Whether all who see these villages have counted that day."""
        places = (place for village in villages for place in self.places[village])
        return all(self.until.get((place, monday(day)), -1) >= day for place in places)

    def days(
        self, illness: str, villages: Collection[str], days: Iterable[int], *, deaths: bool = False
    ) -> list[int]:
        """What was told of each day: the least that it had."""
        table = self.deaths if deaths else self.cases
        return [sum(table.get((illness, each, day), 0) for each in villages) for day in days]

    def proposals(self, illness: str, villages: Collection[str], days: Iterable[int]) -> int:
        """How many cases of these days count only by a proposal."""
        return sum(self.proposed[illness, each, day] for day in days for each in villages)

    def week(self, illness: str, villages: Collection[str], week: int) -> int | None:
        """The cases of a week that is over, if all have counted it."""
        if not self.is_known(villages, week + 6):
            return None
        return sum(self.days(illness, villages, range(week, week + 7)))


def weeks_needed(rows: Iterable[Threshold], today: int) -> set[int]:
    """The weeks that ``signals`` looks at."""
    return {
        week - 7 * back
        for row in {each.rule: each for each in rows}.values()
        for week in _judged_weeks(row, today)
        for back in (0, 1, *BASELINES[row.rule])
    }


def _judged_weeks(row: Threshold, today: int) -> list[int]:
    count = JUDGED_WEEKS if BASELINES[row.rule] else PLAIN_WEEKS
    return [monday(today) - 7 * late for late in range(count)]


def signals(rows: Sequence[Threshold], counts: Counts, today: int, area: str) -> list[Signal]:
    """The gravest and then newest signal of each illness and village.

    Where none fires, and cases cannot be judged for want of earlier weeks, the level is empty.
    """
    found: dict[tuple[str, str], Signal] = {}
    ill = {illness for illness, _, _ in counts.cases}
    for row in (each for each in rows if each.people or each.illness in ill):
        weeks = _judged_weeks(row, today)
        seen = sorted({village for illness, village, _ in counts.cases if illness == row.illness})
        groups = {area: list(counts.places)} if row.people else {each: [each] for each in seen}
        for village, villages in groups.items():
            for signal in filter(None, (judged(row, counts, village, villages, e) for e in weeks)):
                held = found.setdefault((row.illness, village), signal)
                found[row.illness, village] = max(held, signal, key=_rank)
    return sorted(found.values(), key=lambda each: (each.level, each.deaths, each.cases))[::-1]


def _rank(signal: Signal) -> tuple[str, str, int]:
    return signal.level, signal.week, signal.cases


def judged(
    row: Threshold, counts: Counts, village: str, villages: Collection[str], week: int
) -> Signal | None:
    """One rule in one week. ``cases`` and ``deaths`` take any seven days that end in it."""
    span = range(week - 6, week + 7)
    days = counts.days(row.illness, villages, span)
    if not (cases := sum(days[6:])):
        return None
    dead = counts.days(row.illness, villages, span, deaths=True)
    deaths = sum(dead[6:])
    if row.rule == "cases":
        cases = max(cases, _most_in_seven(days))
    elif row.rule == "deaths":
        deaths = max(deaths, _most_in_seven(dead))
    before = [counts.week(row.illness, villages, week - 7 * back) for back in BASELINES[row.rule]]
    if (fired := fires(row, deaths if row.rule == "deaths" else cases, before)) is False:
        return None
    written = max(counts.written.get((row.illness, e, day), 0) for e in villages for day in span)
    start = next(at for at in range(6, -1, -1) if sum(days[at : at + 7]) == cases)
    return Signal(
        illness=row.illness,
        label=row.label,
        village=village,
        week=date_of(week).isoformat(),
        level=row.level if fired else "",
        cases=cases,
        deaths=deaths,
        proposed=counts.proposals(row.illness, villages, span[start : start + 7]),
        rule=row.rule,
        source=row.source,
        written=Moment(written) if written else None,
    )


def most_cases(counts: Counts, illness: str, villages: Collection[str], week: int) -> int:
    """The most that a signal of a week can say: of that week, or of seven days that end in it."""
    days = counts.days(illness, villages, range(week - 6, week + 7))
    return max(sum(days[6:]), _most_in_seven(days))


def _most_in_seven(days: Sequence[int]) -> int:
    sums = [0, *accumulate(days)]
    return max((sums[end + 1] - sums[end - 6] for end in range(6, 13) if days[end]), default=0)


def fires(row: Threshold, now: int, before: Sequence[int | None]) -> bool | None:
    """Whether a week's number is a signal; ``None`` if a week of its ``BASELINES`` is unknown."""
    if row.rule == "rate":
        return now * 100_000 >= row.number * row.people
    if now < row.number:
        return False
    known = [each for each in before if each is not None]
    if len(known) < len(before):
        return None if row.rule != "doubling" or now >= 4 else False  # 1, 2, 4 at the least
    match row.rule:
        case "doubling":
            return known[0] > 0 and known[1] >= 2 * known[0] and now >= 2 * known[1]
        case "twice":
            return now * len(known) > 2 * sum(known)
        case "c1" | "c2" | "c3":
            return ears(row.rule, [*known, now]) > (2 if row.rule == "c3" else 3)
        case "quartile" | "mean2sd" | "csum" | "csum2sd":
            return now > seasonal_limit(row.rule, known)
    return True


def ears(rule: str, weeks: Sequence[int]) -> float:
    """The statistic C1, C2 or C3 of the last week, with a standard deviation of at least 1."""
    if rule == "c3":
        return sum(max(0.0, ears("c2", weeks[: len(weeks) - back]) - 1) for back in range(3))
    mean, deviation = _spread(weeks[-8:-1] if rule == "c1" else weeks[-10:-3])
    return (weeks[-1] - mean) / max(deviation, 1)


def seasonal_limit(rule: str, earlier: Sequence[int]) -> float:
    """From the same weeks of five years: the third quartile, or the mean, plus two deviations."""
    if rule == "quartile":
        return sorted(earlier)[-2]
    mean, deviation = _spread(earlier)
    return mean if rule == "csum" else mean + 2 * deviation


def _spread(numbers: Sequence[int]) -> tuple[float, float]:
    mean = sum(numbers) / len(numbers)
    return mean, sqrt(sum((each - mean) ** 2 for each in numbers) / (len(numbers) - 1))


def runs(weeks: Iterable[int]) -> Iterator[tuple[int, int]]:
    """The first and last day of each unbroken run of weeks."""
    every = set(weeks)
    firsts = sorted(each for each in every if each - 7 not in every)
    return zip(firsts, sorted(each + 6 for each in every if each + 7 not in every), strict=True)
