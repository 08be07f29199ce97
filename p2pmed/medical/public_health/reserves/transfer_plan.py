"""Days left, and which place should give how much to which. Pure.

Rule: a giver keeps its own minimum and its own days of cover. What was ordered or is on its way
counts already, so nothing is proposed twice.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from itertools import takewhile
from math import ceil

from p2pmed.values import Value


class Level(Value, kw_only=True):
    """One item at one place, in its smallest unit."""

    place: str
    usable: int
    reserved: int = 0
    daily: Fraction = Fraction(0)
    """0 where neither the book nor the place tells of any use."""
    minimum: int = 0
    coming: int = 0
    promised: int = 0
    """Ordered to another place, and not sent yet."""
    lapsing: int = 0
    """Usable today, but at this daily use it expires before its turn."""

    @property
    def free(self) -> int:
        """What is neither reserved nor promised, and will not expire unused."""
        return max(0, self.usable - self.reserved - self.promised - self.lapsing)

    @property
    def days_left(self) -> Fraction | None:
        """``None`` if the use is unknown."""
        return self.free / self.daily if self.daily else None

    def wanted(self, days: int) -> int:
        """What lasts so many days, and is no less than the place's minimum."""
        return max(self.minimum, ceil(self.daily * days))

    def spare(self, days: int) -> int:
        """What it can give. A place with no known use and no minimum keeps half."""
        return max(0, self.free - (self.wanted(days) or ceil((self.usable - self.reserved) / 2)))


def lapsing(lots: Mapping[int, int], daily: Fraction) -> int:
    """What expires unused if the oldest goes first; ``lots`` are by their days of life left."""
    used, lost = Fraction(0), Fraction(0)
    for days, quantity in sorted(lots.items()) if daily else ():
        taken = min(Fraction(quantity), daily * days - used)
        used, lost = used + taken, lost + quantity - taken
    return ceil(lost)


def transfers(
    levels: Sequence[Level], short_days: int, cover_days: int, step: int = 1
) -> Iterator[tuple[str, str, int]]:
    """Giver, receiver and quantity, in multiples of ``step``; the giver is empty for what is unmet.

    The place that runs out first is served first: by the giver whose place name shares the most
    with its own, and among equals by the one with the most to spare. Every place is brought to
    ``short_days`` before any is brought to ``cover_days``.
    """
    cover_days = max(cover_days, short_days)
    spare = {each.place: each.spare(cover_days) // step * step for each in levels}
    short = [each for each in levels if each.free + each.coming < each.wanted(short_days)]
    short.sort(key=lambda each: (not each.daily, each.days_left or 0, each.place))
    has, given = {e.place: e.free + e.coming for e in short}, dict[tuple[str, str], int]()
    for days in (short_days, cover_days):
        for taker in short:
            to = taker.place
            for giver in sorted(spare, key=lambda at: (-_shared(at, to), -spare[at], at)):
                missing = ceil(Fraction(taker.wanted(days) - has[to], step)) * step
                if (quantity := min(missing, spare[giver])) > 0:
                    spare[giver] -= quantity
                    has[to] += quantity
                    given[giver, to] = given.get((giver, to), 0) + quantity
    yield from ((giver, to, quantity) for (giver, to), quantity in given.items())
    for taker in short:
        if (unmet := taker.wanted(short_days) - has[taker.place]) > 0:
            yield "", taker.place, unmet


def _shared(one: str, other: str) -> int:
    pairs = zip(one.split("/"), other.split("/"), strict=False)
    return len(list(takewhile(lambda pair: pair[0] == pair[1], pairs)))
