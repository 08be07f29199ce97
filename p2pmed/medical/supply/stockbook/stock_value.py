"""What a place's usable stock is worth at today's list prices."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from fractions import Fraction

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.supply.drugs import PackHolding
from p2pmed.medical.supply.medicines import Medicine, units_in_pack
from p2pmed.medical.supply.prices import listed_price, loose_price
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.current_shelf import shelves_now
from p2pmed.medical.supply.stockbook.table import StockLine
from p2pmed.medical.supply.stockbook.usable import sealed_packs


def stock_value(
    desk: Desk, lines: Iterable[StockLine], rows: Iterable[Medicine]
) -> tuple[dict[str, int], int]:
    """Add up the stock's table: minor units by currency, and how many items lack a price."""
    codes, packs = {gtin: row.code for row in rows for gtin in row.gtins}, defaultdict(list)
    lots = shelves_now(desk, store_place(desk))
    for pack in (e for e in sealed_packs(desk, lots) if not (e.is_barred or e.is_coming)):
        packs[pack.gtin].append(pack)
    sums, unpriced = defaultdict[str, Fraction](Fraction), 0
    for line in lines:
        values = _of_line(desk, line, packs, codes)
        unpriced += None in values
        for currency, amount in filter(None, values):
            sums[currency] += amount
    return {currency: int(each + Fraction(1, 2)) for currency, each in sums.items()}, unpriced


def _of_line(
    desk: Desk, line: StockLine, packs: Mapping[str, list[PackHolding]], codes: Mapping[str, str]
) -> list[tuple[str, Fraction] | None]:
    own = [pack for gtin in line.gtins for pack in packs[gtin]]
    values = [_of_pack(desk, each, codes.get(each.gtin, line.code)) for each in own]
    usable = (each for each in line.lots if not (each.expired or each.set_aside))
    loose = sum(max(0, each.quantity) for each in usable) if own else line.figures.stock
    return [*values, _of_units(desk, line.code, loose)] if loose > 0 else values


def _of_units(desk: Desk, code: str, units: int) -> tuple[str, Fraction] | None:
    price = loose_price(desk.state(), [code], own_place(desk), desk.days.this_day())
    return (price.currency, price.of_one * units) if price and units else None


def _of_pack(desk: Desk, pack: PackHolding, code: str) -> tuple[str, Fraction] | None:
    """By its own price, or else by that of its contents."""
    size = pack.opened.size if pack.opened else units_in_pack(desk, pack.gtin)
    units = pack.opened.left if pack.opened else size
    if price := listed_price(desk.state(), pack.gtin, own_place(desk), desk.days.this_day()):
        return price.currency, price.amount * (Fraction(units, size) if size else Fraction(1))
    return _of_units(desk, code, units)
