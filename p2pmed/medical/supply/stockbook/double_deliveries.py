"""Asks about a delivery that was both typed and scanned, and stores the answer."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.function import is_on_page
from p2pmed.medical.record.access.shared_rows import SHARED_ROWS, share_row
from p2pmed.medical.supply.drugs import pack_stays
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.boxes import boxed_lots, boxed_products
from p2pmed.medical.supply.stockbook.current_shelf import shelves_now
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation
from p2pmed.medical.supply.stockbook.lot_names import lot_number
from p2pmed.medical.supply.stockbook.quantities import stock_quantity_text
from p2pmed.medical.supply.stockbook.queries import LotOnShelf, stock_item_of
from p2pmed.medical.supply.stockbook.reasons import SCANNED
from p2pmed.medical.supply.stockbook.rules import MovementEnd, MovementEndKind, StockMove
from p2pmed.medical.supply.stockbook.views import moves_of_lot
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.sentences import say, say_as
from p2pmed.values import Value
from p2pmed.wire.hashing import labelled_digest

APART_DAYS: Final = 14
"""The same lot after a longer time is a further delivery."""
_SENDERS: Final = (MovementEndKind.OUTSIDE, MovementEndKind.WAY)
ANSWERED: Final = b"two deliveries."


class EnteredTwice(Value, kw_only=True):
    """A lot that was typed in, and scanned in at about the same time."""

    lot: LotOnShelf
    day: int
    """Of the typed delivery."""
    units: int
    """How much would be in the stock twice."""
    question: str


def entered_twice(desk: Desk, item: str = "") -> Iterator[EnteredTwice]:
    """Yield the lots that nobody has answered for, or counted since; of one medicine, or all."""
    place = store_place(desk)
    if not (boxed := {(e, normalised_lot(lot)) for e, lot in boxed_lots(desk, place, item)}):
        return
    for lot in shelves_now(desk, place, item=item):
        is_boxed = (lot.item, normalised_lot(lot_number(lot.lot))) in boxed
        if is_boxed and lot.end.kind is MovementEndKind.STORE and (found := _doubt(desk, lot)):
            yield found


def warnings_of(desk: Desk, item: str, lot: str) -> list[str]:
    """The question about a lot, for a program. A page shows it with its buttons."""
    found = () if is_on_page() else entered_twice(desk, item)
    return [each.question for each in found if each.lot.lot == lot]


def _typed(desk: Desk, lot: LotOnShelf) -> tuple[int, int, int]:
    """The day of a lot's last delivery, the units that came about then, and those taken off."""
    rows = moves_of_lot(desk, lot.end.place, lot.lot, lot.item)
    moves = [(r.day, e) for r in rows for e in r.moves if (e.item, e.lot) == (lot.item, lot.lot)]
    last = max((day for day, e in moves if e.source.kind in _SENDERS), default=0)
    near = [each for day, each in moves if day >= last - APART_DAYS]
    came = sum(each.quantity for each in near if each.source.kind in _SENDERS)
    return last, came, sum(each.quantity for each in near if each.reason == SCANNED)


def _doubt(desk: Desk, lot: LotOnShelf) -> EnteredTwice | None:
    day, typed, joined = _typed(desk, lot)
    if not typed or SHARED_ROWS.get(desk.disk, _key(lot, day)) is not None:
        return None
    scanned, last = _scanned(desk, lot, day)
    if (units := min(typed, scanned) - joined) <= 0 or (lot.counted or 0) > max(day, last):
        return None
    item = stock_item_of(desk.state(), lot.item)
    question = say(
        "Lot {0} of {1} was typed in, and its packs were scanned too. "
        "If that was one delivery, the stock has {2} too many.",
        lot_number(lot.lot),
        say_as("medicine", item.name if item else lot.item),
        stock_quantity_text(item, units),
    )
    return EnteredTwice(lot=lot, day=day, units=units, question=question)


def _scanned(desk: Desk, lot: LotOnShelf, day: int) -> tuple[int, int]:
    """The units that were scanned in near a day, and the day of the last scan."""
    number, place = normalised_lot(lot_number(lot.lot)), lot.end.place
    stays = pack_stays(desk, day - APART_DAYS, place)
    near = [
        e for e in stays if normalised_lot(e.lot) == number and abs(e.stay.came - day) <= APART_DAYS
    ]
    products = boxed_products(desk, place, (each.gtin for each in near))
    own = [e for e in near if e.gtin in products and products[e.gtin].code == lot.item]
    return sum(products[e.gtin].units for e in own), max((e.stay.came for e in own), default=0)


def _key(lot: LotOnShelf, day: int) -> bytes:
    return ANSWERED + labelled_digest("name", f"{lot.item}\0{lot.lot}\0{day}".encode())


async def answer_twice(desk: Desk, twice: EnteredTwice, *, is_one: bool) -> None:
    """Take one delivery's typed goods off the book, or else note that there were two."""
    lot = twice.lot
    if not is_one:
        share_row(desk, _key(lot, twice.day), b"")
        return
    moves = moves_per_donation(
        desk.state(),
        item=lot.item,
        lot=lot.lot,
        quantity=twice.units,
        source=lot.end,
        target=MovementEnd(lot.end.place, MovementEndKind.OUTSIDE),
        reason=SCANNED,
    )
    await desk.submit(StockMove(day=twice.day, moves=moves, told=(), first=False))
