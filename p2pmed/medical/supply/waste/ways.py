"""The way of a bag, worked out from its steps: where it is, and what keeps it open.

Rule: a bag is closed when it was treated, each hand-over has two signatures of different people,
and its weight agrees. All others are on a list, with what is missing.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import StrEnum
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.typed_numbers import measured, number_meanings, typed_number
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.stockbook import stock_norm_value
from p2pmed.medical.supply.waste.rules import BAGS, GIVEN, BagRow, GivenRow, Step, StepRow
from p2pmed.values import Value
from p2pmed.wire.keyboards import ascii_form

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
    return agree(
        sealed_grams(state, trip), trip.taken, stock_norm_value(state, "waste.trip-percent")
    )


def way_of(
    state: Readable, bag: BagRow, steps: Sequence[StepRow], *, hours: int, now_ms: int
) -> Way:
    """``steps`` in the order in which they were written; ``hours`` that its class may wait."""
    holder, current, grams = bag.place, "sealed", bag.seal.grams
    givers: dict[bytes, bytes] = {}
    taken: dict[bytes, bytes] = {}
    treated, ended = False, ""
    for each in steps:
        if each.step is Step.GIVEN:
            givers[each.give] = each.who
            holder, current = each.to, "given"
        elif each.step is Step.TAKEN:
            taken[each.give] = each.who
            current, grams = "collected", each.grams or grams
        treated = treated or each.step is Step.TREATED
        ended = _ENDS.get(each.step, ended)
    if ended:
        return Way(holder=holder, state=ended, grams=grams, missing=())
    missing = []
    if any(give not in taken for give in givers):
        missing.append(Missing.TAKER)
    if any(taken.get(give) == who for give, who in givers.items()):
        missing.append(Missing.SECOND)
    percent, least = (
        stock_norm_value(state, "waste.bag-percent"),
        stock_norm_value(state, "waste.bag-grams"),
    )
    trips = [GIVEN.get(state, give) for give in taken]
    trip_differs = any(row and row.taken and not _trip_agrees(state, row) for row in trips)
    if trip_differs or not agree(bag.seal.grams, grams, percent, least):
        missing.append(Missing.WEIGHT)
    if not treated and hours and now_ms > bag.seal.at + hours * HOUR_MS:
        missing.append(Missing.LATE)
    return Way(
        holder=holder,
        state="treated" if treated else current,
        grams=grams,
        missing=tuple(missing),
    )


# --- weights of waste: what people type, and whether two of them agree ------------------------
# Rule: a number of bags has no tolerance. 14 that left and 13 that came stay open, however well the
# weight fits. Weights are whole grams; the tolerances are published norms.

GRAMS_MAX: Final = 10_000_000
_WEIGHT: Final = re.compile(r"(.{1,20}?) ?(kg|g)?")


def agree(before: int, after: int, percent: int, grams: int = 0) -> bool:
    """Whether two weights are within the tolerance: the larger one of both counts."""
    return abs(before - after) * 100 <= max(before * percent, grams * 100)


def same_sign(differences: Sequence[int], weeks: int) -> bool:
    """Whether the last so many weeks all lack something, or all have too much."""
    last = differences[-weeks:] if weeks else ()
    return len(last) == weeks > 0 and (all(d > 0 for d in last) or all(d < 0 for d in last))


def read_weight(text: str) -> int:
    """Grams in ``2.1``, ``2,1 kg`` or ``800 g``. Raises ``Invalid``."""
    found = _WEIGHT.fullmatch(" ".join(ascii_form(text).lower().split()))
    number, unit = (found[1], found[2]) if found else ("", "")
    if (said := measured(text))[1] == "kg" and len(said[0]) == 1:  # jin too
        number, unit = f"{said[0][0]:f}", "kg"
    if unit == "g":  # no scale shows parts of a gram: 1,250 g are 1250
        weight = max(number_meanings(number), default=None)
    else:  # scales show 1.250
        weight = typed_number(number, "weight", "." * ("." in number))
        weight = weight and weight * 1_000
    if weight is None or weight.denominator != 1:
        raise Invalid.of(
            "weight",
            "enter the weight in kilograms",
            hint="such as 2.1, or 800 g",
            code="not-a-number",
        )
    grams = int(weight)
    if not 0 < grams <= GRAMS_MAX:
        raise Invalid.of("weight", "that is not a possible weight for a bag")
    return grams


def kilograms(grams: int) -> str:
    """``2.10 kg``."""
    sign, whole = "-" if grams < 0 else "", abs(grams)
    digits = f"{whole // 1_000}.{whole % 1_000:03}"
    return f"{sign}{digits[:-1] if digits.endswith('0') else digits}\u00a0kg"
