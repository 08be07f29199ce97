"""What a place's usable loose stock is worth at today's list prices."""

from __future__ import annotations

from collections.abc import Iterable
from fractions import Fraction

from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import own_place
from p2pmed.medical.supply.prices import loose_price


def stock_value(desk: Desk, stock: Iterable[tuple[str, int]]) -> tuple[dict[str, int], int]:
    """Add up items by code and amount: minor units by currency, and how many have no price."""
    state, place, day = desk.state(), own_place(desk), desk.days.this_day()
    sums, unpriced = dict[str, Fraction](), 0
    for code, amount in (each for each in stock if each[1] > 0):
        if price := loose_price(state, [code], place, day):
            sums[price.currency] = sums.get(price.currency, Fraction()) + price.of_one * amount
        else:
            unpriced += 1
    return {currency: int(each + Fraction(1, 2)) for currency, each in sums.items()}, unpriced
