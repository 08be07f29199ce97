"""The way of a bag, worked out from its steps: where it is, and what keeps it open.

Rule: a bag is closed when it was treated, each hand-over has two signatures of different people,
and its weight agrees. All others are on a list, with what is missing.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum
from typing import Final

from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.stockbook import norm
from p2pmed.medical.supply.waste.rules import BAGS, GIVEN, BagRow, GivenRow, Step, StepRow
from p2pmed.medical.supply.waste.weighing import agree
from p2pmed.values import Value

HOUR_MS: Final = 3_600_000
_CLOSED: Final = ("treated", "replaced", "explained")
_ENDS: Final = {Step.REPLACED: "replaced", Step.SETTLED: "explained"}


class Missing(StrEnum):
    """What keeps a bag open."""

    TAKER = "nobody has signed that it came"
    SECOND = "one person signed for both sides"
    WEIGHT = "the weight differs"
    LATE = "untreated for too long"
    NUMBER = "another bag has this number"


class Way(Value, kw_only=True):
    """Where a bag is."""

    holder: str
    """Who has it, or is to take it."""
    state: str
    """``sealed``, ``given``, ``collected``, ``treated``, ``replaced`` or ``explained``."""
    grams: int
    """As it was weighed last."""
    missing: tuple[Missing, ...]

    @property
    def is_open(self) -> bool:
        """Whether somebody has to see to it."""
        return self.state not in _CLOSED or bool(self.missing)


def sealed_grams(state: Readable, trip: GivenRow) -> int:
    """What the bags of a trip weighed that were weighed together when they came."""
    rows = (BAGS.get(state, bag) for bag in trip.came)
    return sum(row.seal.grams for row in rows if row)


def _trip_agrees(state: Readable, trip: GivenRow) -> bool:
    return agree(sealed_grams(state, trip), trip.taken, norm(state, "waste.trip-percent"))


def way_of(
    state: Readable, bag: BagRow, steps: Sequence[StepRow], *, hours: int, now_ms: int
) -> Way:
    """``steps`` in the order in which they were written; ``hours`` that its class may wait."""
    holder, standing, grams = bag.place, "sealed", bag.seal.grams
    givers: dict[bytes, bytes] = {}
    taken: dict[bytes, bytes] = {}
    treated, ended = False, ""
    for each in steps:
        if each.step is Step.GIVEN:
            givers[each.give] = each.who
            holder, standing = each.to, "given"
        elif each.step is Step.TAKEN:
            taken[each.give] = each.who
            standing, grams = "collected", each.grams or grams
        treated = treated or each.step is Step.TREATED
        ended = _ENDS.get(each.step, ended)
    if ended:
        return Way(holder=holder, state=ended, grams=grams, missing=())
    missing = []
    if any(give not in taken for give in givers):
        missing.append(Missing.TAKER)
    if any(taken.get(give) == who for give, who in givers.items()):
        missing.append(Missing.SECOND)
    percent, least = norm(state, "waste.bag-percent"), norm(state, "waste.bag-grams")
    trips = [GIVEN.get(state, give) for give in taken]
    trip_differs = any(row and row.taken and not _trip_agrees(state, row) for row in trips)
    if trip_differs or not agree(bag.seal.grams, grams, percent, least):
        missing.append(Missing.WEIGHT)
    if not treated and hours and now_ms > bag.seal.at + hours * HOUR_MS:
        missing.append(Missing.LATE)
    return Way(
        holder=holder,
        state="treated" if treated else standing,
        grams=grams,
        missing=tuple(missing),
    )
