"""Find the lots whose amount is in doubt: those to count again, and twins, which can be joined.

Twins are one lot or shelf under two spellings.
Earlier releases stored names as they were typed, and computers that work apart still can.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING

from p2pmed.errors import Conflict
from p2pmed.functions.desk import Desk
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.book_spelling import normalised_shelf_name
from p2pmed.medical.supply.stockbook.cold_chain_lots import is_held
from p2pmed.medical.supply.stockbook.count_rules import newest_count
from p2pmed.medical.supply.stockbook.current_shelf import (
    ask_for_recount,
    last_change,
    lots_to_recount,
    shelves_now,
)
from p2pmed.medical.supply.stockbook.quantities import stock_quantity_text
from p2pmed.medical.supply.stockbook.queries import LotOnShelf, stock_item_of
from p2pmed.medical.supply.stockbook.reasons import SAME_LOT, MovementReason
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    MovementEnd,
    MovementEndKind,
    StockMove,
    StockMovement,
)
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.sentences import say
from p2pmed.values import Value, replace

if TYPE_CHECKING:
    from p2pmed.medical.supply.stockbook.context import StockbookContext


class TwinLots(Value, kw_only=True):
    """Goods that lie in the book twice, and what joining them gives."""

    name: str
    """The item's."""
    twin: LotOnShelf
    into: LotOnShelf
    """The spelling that stays. Its shelf may have none of the lot yet."""
    is_counted: bool
    """Whether ``into`` was counted after the twin's last movement, and the twin was not."""
    total: str
    """How much the joined lot has, in words."""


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


def twin_lots(desk: Desk) -> list[TwinLots]:
    """List this place's twins."""
    lots = [each for each in shelves_now(desk, store_place(desk)) if _is_on_shelf(each)]
    shelves = _joined_shelves(lots)
    groups = defaultdict[tuple[MovementEnd, str, str], list[LotOnShelf]](list)
    for each in lots:
        groups[shelves[each.end], each.item, normalised_lot(each.lot)].append(each)
    return [
        _twins(desk, twin, into)
        for (shelf, _, _), group in groups.items()
        for twin, into in _pairs(shelf, group)
    ]


def _is_on_shelf(lot: LotOnShelf) -> bool:
    return lot.end.kind in SHELF_END_KINDS and bool(lot.quantity or lot.boxes)


def _joined_shelves(lots: Sequence[LotOnShelf]) -> dict[MovementEnd, MovementEnd]:
    """Map each shelf to the spelling of it that stays: the one with the most lots."""
    kept, joined = dict[tuple[MovementEndKind, str], MovementEnd](), {}
    for shelf, _ in Counter(each.end for each in lots).most_common():
        joined[shelf] = kept.setdefault((shelf.kind, normalised_shelf_name(shelf.name)), shelf)
    return joined


def _pairs(
    shelf: MovementEnd, group: Sequence[LotOnShelf]
) -> Iterator[tuple[LotOnShelf, LotOnShelf]]:
    """Pair each twin with the lot that takes it. Scanned boxes keep their exact lot."""
    kept: list[LotOnShelf] = []
    for lot in sorted(group, key=lambda e: (not e.is_scanned, e.end != shelf, -e.quantity)):
        fitting = [e for e in kept if e.expiry == lot.expiry or not (e.expiry and lot.expiry)]
        if len(fitting) == 1 and not lot.is_scanned:
            yield lot, fitting[0]
        elif lot.end != shelf:
            yield lot, replace(lot, end=shelf, quantity=0)
        else:
            kept.append(lot)


def _twins(desk: Desk, twin: LotOnShelf, into: LotOnShelf) -> TwinLots:
    item = stock_item_of(desk.state(), twin.item)
    is_counted = _is_counted_since(desk, twin, into)
    total = into.quantity + into.boxed + (0 if is_counted and twin.quantity < 0 else twin.quantity)
    return TwinLots(
        name=item.name if item else twin.item,
        twin=twin,
        into=into,
        is_counted=is_counted,
        total=stock_quantity_text(item, total),
    )


def _is_counted_since(desk: Desk, twin: LotOnShelf, into: LotOnShelf) -> bool:
    count = newest_count(desk.state(), into.end, into.item, into.lot)
    if count is None or (twin.counted or 0) >= count.day:
        return False
    return count.moment > last_change(desk, (twin.end, twin.item, twin.lot))


async def join_twins(node: StockbookContext, item: str, lot: str) -> None:
    """Join one lot of an item with its twins. Raises ``Conflict`` if that would lift a hold."""
    desk = node.desk
    await node.medicines.loose.book(item=item)
    await node.medicines.loose.settle(item)
    found = [e for e in twin_lots(desk) if (e.twin.item, e.twin.lot) == (item, lot)]
    for each in found:
        place = each.twin.end.place
        if is_held(desk, item, lot, place) and not is_held(desk, item, each.into.lot, place):
            raise Conflict(say("lot {0} is set aside: release it or throw it away first", lot))
    for each in found:
        moves = tuple(_movements(each))
        await desk.submit(StockMove(day=desk.days.this_day(), moves=moves, told=(), first=False))
        if each.is_counted:  # nobody knows whether that count included the twin's goods
            ask_for_recount(desk, (each.into.end, item, each.into.lot))


def _movements(twins: TwinLots) -> Iterator[StockMovement]:
    """The twin's balance goes out, and comes in again under the spelling that stays."""
    twin, into = twins.twin, twins.into
    if twins.is_counted and twin.quantity < 0:
        # The count has called these goods lost, and they were given under the other spelling.
        lost = MovementEnd(twin.end.place, MovementEndKind.LOSS)
        yield StockMovement(
            twin.item, twin.lot, -twin.quantity, lost, twin.end, MovementReason.COUNT, b"", 0, ""
        )
        return
    outside = MovementEnd(twin.end.place, MovementEndKind.OUTSIDE)
    bought = twin.quantity - sum(units for _, units in twin.gifts)
    for gift, units in (*twin.gifts, (b"", bought)):
        move = partial(
            StockMovement,
            item=twin.item,
            quantity=abs(units),
            reason=SAME_LOT,
            gift=gift,
            evidence="",
        )
        giver, taker = (twin, into) if units > 0 else (into, twin)
        if units:
            yield move(lot=giver.lot, source=giver.end, target=outside, expiry=0)
            yield move(lot=taker.lot, source=outside, target=taker.end, expiry=giver.expiry)
