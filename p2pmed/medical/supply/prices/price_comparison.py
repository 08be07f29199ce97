"""Prices compared: the usual one, how many times it somebody asks, and a part of a pack. Pure.

Rule: nothing is called unusual by a handful of prices. Amounts are minor units of a currency, and
are rounded once, at the end.
"""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import Final

from p2pmed.functions.columns import money_text

PRICES_MIN: Final = 5
"""So many prices must be known."""
TIMES: Final = 2
"""From so many times the usual on, a price is shown as unusual."""


def usual(known: Sequence[int]) -> Fraction | None:
    """The median; ``None`` if too few prices are known."""
    if len(known) < PRICES_MIN:
        return None
    ordered, middle = sorted(known), len(known) // 2
    if len(ordered) % 2:
        return Fraction(ordered[middle])
    return Fraction(ordered[middle - 1] + ordered[middle], 2)


def times_usual(amount: int, known: Sequence[int]) -> Fraction | None:
    """How many times the usual price it is; ``None`` if that is not unusual, or nobody can say."""
    median = usual(known)
    if not median or amount < TIMES * median:
        return None
    return amount / median


def part_of(amount: int, units: int, quantity: int) -> int:
    """What ``quantity`` out of a pack of ``units`` for ``amount`` costs, half a minor unit up."""
    return line_price(Fraction(amount, units), quantity)


def line_price(of_one: int | Fraction, quantity: int | Fraction) -> int:
    """What a line of a bill costs at an exact unit price: rounded once, half a minor unit up."""
    return int(of_one * quantity + Fraction(1, 2))


def price_text(of_one: int | Fraction, currency: str) -> str:
    """Word a unit's exact price; one that is no whole amount is given for several units."""
    text = money_text(of_one.numerator, currency)
    return text if of_one.denominator == 1 else f"{text} / {of_one.denominator}"
