"""The cells of a question: their names, what a person adds, which totals are hidden. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction
from itertools import combinations
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.medical.oversight.reports import OTHER, must_be_understood, tally
from p2pmed.medical.public_health.sums.rules import CELLS_MAX, SumOpen
from p2pmed.sentences import say

SHOWN_MIN: Final = 5
TOTAL_MAX: Final = 2**53
"""Beyond it, a clinic has given something that is no count."""
PEOPLE_MIN: Final = 50
AGE: Final = "age"
MOMENTS: Final = ("=n", "=x", "=y", "=xx", "=xy")
"""The cells of a regression."""


def names_of(question: SumOpen) -> list[str]:
    """Its cells, in order. Raises ``Invalid`` if it cannot be counted."""
    definition, pair = question.definition, question.regression
    must_be_understood(definition)
    rows = [line.row for line in definition.lines]
    if AGE in rows or any(line.count == "stock" for line in definition.lines):
        raise Invalid(say("a sum has no row of stock, and none that is called age"))
    if pair and (len(pair) != 2 or pair[0] not in (*rows, AGE) or pair[1] not in rows):
        raise Invalid(say("a regression needs x (a row, or age) and y (a row)"))
    names = [each for each in tally.zeros(definition) if each.partition(":")[0] != OTHER]
    names += MOMENTS if pair else ()
    if not 0 < len(names) <= CELLS_MAX:
        raise Invalid(say("a sum has at most {0} numbers, not {1}", CELLS_MAX, len(names)))
    return names


def moments(x: int, y: int) -> dict[str, int]:
    """What one person adds to a regression."""
    return dict(zip(MOMENTS, (1, x, y, x * x, x * y), strict=True))


def line_through(totals: Mapping[str, int]) -> tuple[Fraction, Fraction] | None:
    """Slope and intercept by least squares; ``None`` if all x are equal."""
    n, x, y, xx, xy = (totals[each] for each in MOMENTS)
    if n <= 0 or n * xx <= x * x:
        return None
    slope = Fraction(n * xy - x * y, n * xx - x * x)
    return slope, (y - slope * x) / n


def hidden(question: SumOpen, totals: Mapping[str, int]) -> set[str]:
    """The small cells, and those from which one could be worked out."""
    found = {name for name, total in totals.items() if not SHOWN_MIN <= total < TOTAL_MAX}
    for line in question.definition.lines:
        if line.of in totals and totals[line.of] - totals[line.row] < SHOWN_MIN:
            found.add(line.row)
        parts = sorted((e for e in totals if e.startswith(f"{line.row}:")), key=totals.__getitem__)
        for part in parts:  # the smallest first
            small = [totals[each] for each in parts if each in found]
            if line.row in found or len(small) == 1 or (small and sum(small) < SHOWN_MIN):
                found.add(part)
    if question.regression:
        n, x, y, _, xy = five = [totals[each] for each in MOMENTS]
        gaps = [n - x - y + xy, *(a - b for a, b in combinations(five, 2))]
        rows = zip(question.regression, (x, y), strict=True)
        gaps += [totals[row] - total for row, total in rows if row != AGE]
        is_small = n < PEOPLE_MIN or any(0 < abs(each) < SHOWN_MIN for each in gaps)
        if is_small or not found.isdisjoint((*MOMENTS, *question.regression)):
            found.update(MOMENTS)
    return found
