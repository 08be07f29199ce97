"""Counts of lots that lie in scanned boxes, by their units or by scanning the boxes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.errors import Conflict
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.counts import timed
from p2pmed.medical.supply.stockbook.current_shelf import shelves_now
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation
from p2pmed.medical.supply.stockbook.queries import LotOnShelf
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import Counted, MovementEnd, MovementEndKind, StockCount
from p2pmed.sentences import say
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.supply.drugs import Pack
    from p2pmed.medical.supply.medicines.lots.stock_deductions import LooseGoods


WithPacks: TypeAlias = Annotated[
    bool | None, Says(help="the count includes the lot's scanned packs")
]


class Compared(Value):
    """What a counted number is compared with."""

    book: int = 0
    in_packs: int = 0
    """The units of it that the ledger of packs has, and the loose book therefore must not."""


def compared_with(lot: LotOnShelf | None, with_packs: bool | None) -> Compared:
    """Give the book's amount of a counted lot, with its sealed boxes or without them.

    Raises ``Conflict`` if the lot lies both loose and in boxes, and nobody has said which is meant.
    Boxes of unknown size cannot be deducted, so a number must say that it leaves them out.
    """
    if lot is None:
        return Compared()
    is_size_unknown = not all(each.units for each in lot.boxes)
    if with_packs and is_size_unknown:
        raise Conflict(
            say("The pack size of lot {0} is not known.", lot.lot),
            hint=say("count only the loose units (--with-packs off)"),
            code="pack-size-unknown",
            field="with_packs",
        )
    if with_packs is None and (is_size_unknown or (lot.boxed and lot.quantity > 0)):
        raise Conflict(
            say(
                "Lot {0} is in stock both loose and in scanned packs. Does the count include the "
                "packs?",
                lot.lot,
            ),
            hint=say("answer yes or no (--with-packs on, or off)"),
            code="loose-and-packs",
            field="with_packs",
        )
    sealed = 0 if with_packs is False else lot.boxed
    return Compared(lot.quantity + sealed, lot.unpacked + sealed)


class PackLoss:
    """Packs that are about to leave the ledger of packs without a patient.

    What was given by name from their lots is no longer deducted twice once they have left.
    """

    def __init__(self, desk: Desk, loose: LooseGoods, packs: Mapping[Pack, int | None]) -> None:
        """``packs`` has the units that each loses; ``None`` is all that it holds."""
        self._desk, self._loose = desk, loose
        lost = {(pack.gtin, pack.serial): units for pack, units in packs.items()}
        self._lots = dict[LotOnShelf, int]()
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
            missing = lot.unpacked - lot.quantity
            others = lot.unpacked + lot.boxed - units
            # The rest of an opened box lies loose, so it stays when the empty box is missed.
            found = max(0, missing - others) if were_here else min(lot.unpacked, units)
            if found:
                await self._loose.book(item=lot.item)
                await self._desk.submit(self._count(lot, found, missing - found))

    def _count(self, lot: LotOnShelf, found: int, missing: int) -> StockCount:
        moves = moves_per_donation(
            self._desk.state(),
            item=lot.item,
            lot=lot.lot,
            quantity=found,
            source=MovementEnd(lot.end.place, MovementEndKind.LOSS),
            target=lot.end,
            reason=MovementReason.COUNT,
        )
        day, counted = self._desk.days.this_day(), (Counted(lot.item, lot.lot, max(0, -missing)),)
        count = StockCount(day, lot.end, counted, moves)
        return timed(self._desk, count, in_packs={(lot.item, lot.lot): max(0, missing)})
