"""Counts of lots that lie in scanned boxes, by their units or by scanning the boxes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.shops import (
    store_place,
)
from p2pmed.medical.supply.stockbook.counts import timed
from p2pmed.medical.supply.stockbook.queries import Shelf
from p2pmed.medical.supply.stockbook.reasons import Why
from p2pmed.medical.supply.stockbook.rules import Counted, End, Kept, StockCount
from p2pmed.medical.supply.stockbook.sharing import moves_of
from p2pmed.medical.supply.stockbook.waiting import shelves_now
from p2pmed.sentences import say, say_check
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.supply.drugs import Pack
    from p2pmed.medical.supply.medicines.booking import LooseGoods


class Compared(Value):
    """What a counted number is compared with."""

    book: int = 0
    in_packs: int = 0
    """The units of it that the ledger of packs has, and the loose book therefore must not."""
    warnings: tuple[str, ...] = ()


def compared_with(lot: Shelf | None, counted: int, with_packs: bool | None = None) -> Compared:
    """Decide whether a count includes the lot's sealed boxes, and give the book's amount.

    If nobody has said so, the reading nearer to the book holds. A warning names it, unless the
    count is all that the book has.
    """
    if lot is None:
        return Compared()
    warnings: tuple[str, ...] = ()
    if with_packs is None and lot.boxed:
        with_packs = not lot.quantity or counted > lot.quantity + lot.boxed / 2
        said = (
            say("lot {0} was counted with its scanned packs", lot.lot)
            if with_packs
            else say("lot {0} was counted without its scanned packs", lot.lot)
        )
        is_in_doubt = lot.quantity and counted != lot.quantity + lot.boxed
        warnings = (say_check("CAREFUL: {0}", said),) if is_in_doubt else ()
    sealed = lot.boxed if with_packs else 0
    return Compared(lot.quantity + sealed, lot.unpacked + sealed, warnings)


class PackLoss:
    """Packs that are about to leave the ledger of packs without a patient.

    What was given by name from their lots is no longer deducted twice once they have left.
    """

    def __init__(self, desk: Desk, loose: LooseGoods, packs: Mapping[Pack, int | None]) -> None:
        """``packs`` has the units that each loses; ``None`` is all that it holds."""
        self._desk, self._loose = desk, loose
        lost = {(pack.gtin, pack.serial): units for pack, units in packs.items()}
        self._lots = dict[Shelf, int]()
        for lot in shelves_now(desk, store_place(desk), loose.waiting()) if lost else ():
            boxes = (e for e in (*lot.opened, *lot.boxes) if (e.gtin, e.serial) in lost)
            units = (e.units if (n := lost[e.gtin, e.serial]) is None else n for e in boxes)
            if lot.opened and (total := sum(units)) > 0:
                self._lots[lot] = total
        self.explained = sum(
            sum((e.gtin, e.serial) in lost for e in (*lot.opened, *lot.boxes))
            for lot, units in self._lots.items()
            if units <= lot.unpacked
        )
        """How many of the packs went to patients by name, as far as the book can tell."""

    async def book(self, *, were_here: bool = False) -> None:
        """Count the lots again. Packs that ``were_here`` until now explain no earlier hand-over."""
        for lot, units in self._lots.items():
            lacking = lot.unpacked - lot.quantity
            others = lot.unpacked + lot.boxed - units
            # The rest of an opened box lies loose, so it stays when the empty box is missed.
            found = max(0, lacking - others) if were_here else min(lot.unpacked, units)
            if found:
                await self._loose.book(item=lot.item)
                await self._desk.submit(self._count(lot, found, lacking - found))

    def _count(self, lot: Shelf, found: int, lacking: int) -> StockCount:
        moves = moves_of(
            self._desk.state(),
            item=lot.item,
            lot=lot.lot,
            quantity=found,
            source=End(lot.end.place, Kept.LOSS),
            target=lot.end,
            reason=Why.COUNT,
        )
        day, counted = self._desk.days.this_day(), (Counted(lot.item, lot.lot, max(0, -lacking)),)
        count = StockCount(day, lot.end, counted, moves)
        return timed(self._desk, count, in_packs={(lot.item, lot.lot): max(0, lacking)})
