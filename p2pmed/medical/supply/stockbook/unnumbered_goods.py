"""Spread a movement or a count over goods that have no lot number, and several expiry dates."""

from __future__ import annotations

from collections.abc import Mapping

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.stockbook.current_shelf import amount_on, lots_on
from p2pmed.medical.supply.stockbook.lot_names import NO_NUMBER, is_unnumbered
from p2pmed.medical.supply.stockbook.queries import lot_expiry_day
from p2pmed.medical.supply.stockbook.rules import SHELF_END_KINDS, MovementEnd
from p2pmed.medical.supply.stockbook.stock_lookup import ItemWithLot


def by_expiry(
    desk: Desk, goods: ItemWithLot, shelf: MovementEnd, *, is_for_use: bool
) -> dict[str, int]:
    """Return a shelf's lots and amounts in the order in which they go; for use, expired ones last.

    It is empty if a lot is named or has a number, or if there is only one.
    """
    lots = (
        []
        if goods.lot or shelf.kind not in SHELF_END_KINDS
        else [*lots_on(desk, shelf, goods.code)]
    )
    if len(lots) < 2 or not all(map(is_unnumbered, lots)):
        return {}

    def rank(lot: str) -> tuple[bool, bool, int]:
        last = lot_expiry_day(desk.state(), goods.code, lot)
        return is_for_use and 0 < last < desk.days.this_day(), not last, last

    return {e or NO_NUMBER: amount_on(desk, shelf, goods.code, e) for e in sorted(lots, key=rank)}


def spread(lots: Mapping[str, int], quantity: int) -> dict[str, int]:
    """Fill each lot up to its amount, in order; the last one takes the rest."""
    found = dict[str, int]()
    for at, (lot, amount) in enumerate(lots.items(), 1):
        found[lot] = quantity if at == len(lots) else min(quantity, max(0, amount))
        quantity -= found[lot]
    return found
