"""Find the lots that a clinic should count, since its computers have worked on them apart."""

from __future__ import annotations

from p2pmed.functions.desk import Desk
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.current_shelf import lots_to_recount, shelves_now
from p2pmed.medical.supply.stockbook.queries import LotOnShelf
from p2pmed.medical.supply.stockbook.rules import SHELF_END_KINDS


def lots_in_doubt(desk: Desk) -> list[LotOnShelf]:
    """List the lots that were counted near a colleague's dispensing, or were emptied twice."""
    unsure = lots_to_recount(desk)
    if not (unsure or shares_rows(desk)):
        return []
    lots = [
        each for each in shelves_now(desk, store_place(desk)) if each.end.kind in SHELF_END_KINDS
    ]
    # A computer that knows of both dispensings takes the next lot, if there is one.
    stocked = {(each.end, each.item) for each in lots if each.quantity > 0}
    return [
        e
        for e in lots
        if (e.end, e.item, e.lot) in unsure or (e.quantity < 0 and (e.end, e.item) in stocked)
    ]
