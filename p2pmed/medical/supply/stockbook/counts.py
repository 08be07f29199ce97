"""A shelf is its newest count, and what happened after it.

The public book adds up differences, so an entry that arrives after a count and happened before it
is in there twice. This module finds by how much the book is off. Readers add that at once, and
``settlements`` puts it into the book later.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.functions.local import LocalTable
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.count_rules import (
    LOT_COUNTS,
    SETTLED_COUNT_TABLE,
    LotCount,
    StockSettle,
    newest_count,
)
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation
from p2pmed.medical.supply.stockbook.reasons import IN_PACKS, MovementReason
from p2pmed.medical.supply.stockbook.rules import (
    STOCK_BOOK_TABLE,
    STOCK_COUNT_TABLE,
    Counted,
    Hlc,
    MovementEnd,
    MovementEndKind,
    StockCount,
    StockMovement,
    TimedCount,
    lot_balance,
    read_goods,
    stock_balance_key,
)
from p2pmed.medical.supply.stockbook.views import changes_after
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire

DISPENSE_TIMES: Final = LocalTable(b"med.when", erased="never")
"""By a dispensing's number, a ``DispensedAt``. In the book its time would identify the patient."""
RECENT_DAYS: Final = 62
"""An empty lot that was last counted before that is looked at only when the book is settled."""
LotAt: TypeAlias = tuple[MovementEnd, str, str]
"""A shelf, an item and a lot."""


class DispensedAt(Wire):
    """When loose goods were handed out, as a hybrid clock, and by which computer."""

    moment: Hlc
    by: Bytes32


class WaitingMove(NamedTuple):
    """One lot of a dispensing that the book lacks. A return's quantity is negative."""

    day: int
    goods: LotAt
    quantity: int
    number: bytes
    moment: int = 0
    """When it was written, if it has no number."""


def handed_at(desk: Desk, number: bytes) -> DispensedAt | None:
    """``None`` for an earlier release's dispensing, or one whose note does not open here."""
    raw = DISPENSE_TIMES.get(desk.disk, number)
    return codec.decode(raw, DispensedAt) if raw else None


def has_timed_counts(desk: Desk) -> bool:
    """Whether this mesh's rules keep the number and the time of a count."""
    return desk.knows("stock.count", 2)


def timed(
    desk: Desk,
    count: StockCount,
    moment: int = 0,
    in_packs: Mapping[tuple[str, str], int] | None = None,
) -> StockCount:
    """A count in the newest form that this mesh knows, less what it has counted ``in_packs``."""
    loose = {e: e.quantity - (in_packs or {}).get((e.item, e.lot), 0) for e in count.counted}
    counted = tuple(Counted(e.item, e.lot, max(0, units)) for e, units in loose.items())
    ends = (
        MovementEnd(count.at.place, MovementEndKind.LOSS, IN_PACKS),
        MovementEnd(count.at.place, MovementEndKind.LOSS),
    )
    marks = [
        StockMovement(e.item, e.lot, -n, *ends, IN_PACKS, b"", 0, "")
        for e, n in loose.items()
        if n < 0
    ]
    # An earlier release would settle a marked count to zero, and leaves a plain difference alone.
    if not has_timed_counts(desk) or (marks and not desk.knows("cashier.settle", 1)):
        return StockCount(count.day, count.at, counted, count.moves)
    return TimedCount(count.day, count.at, counted, (*count.moves, *marks), moment)


def _below_zero(state: Readable, goods: LotAt, count: LotCount) -> int:
    """How much had been given by name from a lot's boxes when it was counted."""
    entry = STOCK_BOOK_TABLE.get(state, count.id) if count.id and not count.quantity else None
    marks = (each for each in (entry.moves if entry else ()) if each.reason == IN_PACKS)
    return sum(each.quantity for each in marks if (each.item, each.lot) == goods[1:])


def book_by(
    desk: Desk, goods: LotAt, count: LotCount, waiting: Iterable[WaitingMove]
) -> int | None:
    """The balance that the book must have by a count; ``None`` if a time is not known here."""
    state, key = desk.state(), stock_balance_key(*goods)
    total = count.quantity - _below_zero(state, goods, count)
    differences = {row.id for _, row in SETTLED_COUNT_TABLE.scan(state, key)}
    for entry, number, change in changes_after(desk, key, count.day, count.moment):
        if number:
            if (dispensed := handed_at(desk, number)) is None:
                return None
            total += change if dispensed.moment > count.moment else 0
        elif entry not in differences and not LOT_COUNTS.get(state, key, entry):
            total += change
    # What was gone before the count will still be taken off the book.
    return total + sum(each.quantity for each in waiting if is_before_count(desk, each, count))


def is_before_count(desk: Desk, move: WaitingMove, count: LotCount) -> bool:
    """Whether goods moved before a count, which therefore has the movement already."""
    moment = dispensed.moment if (dispensed := handed_at(desk, move.number)) else move.moment
    return moment <= count.moment if moment else move.day <= count.day


def by_lot(waiting: Iterable[WaitingMove]) -> defaultdict[LotAt, list[WaitingMove]]:
    """Group waiting movements by shelf, item and lot."""
    found = defaultdict[LotAt, list[WaitingMove]](list)
    for each in waiting:
        found[each.goods].append(each)
    return found


def _counted_lots(desk: Desk, item: str = "") -> Iterator[tuple[LotAt, int]]:
    """This place's lots whose last count is timed, each with its day. Others keep their amounts."""
    state, place = desk.state(), f"{store_place(desk)}\0".encode()
    for key, last in (
        each for each in STOCK_COUNT_TABLE.scan(state, place) if item.encode() in each[0]
    ):
        goods = read_goods(place + key)[:3]
        if item in ("", goods[1]) and LOT_COUNTS.get(state, place, key, last.id):
            yield goods, last.day


def book_excess(desk: Desk, waiting: Iterable[WaitingMove], item: str = "") -> Counter[LotAt]:
    """By lot, how much more the book has than its newest count allows; of one item, or all."""
    lots, since, found = by_lot(waiting), desk.days.this_day() - RECENT_DAYS, Counter[LotAt]()
    for goods, day in _counted_lots(desk, item):
        is_in_use = day >= since or goods in lots or lot_balance(desk.state(), *goods)
        if is_in_use and (excess := sum(_excess(desk, goods, lots[goods]).values())):
            found[goods] = excess
    return found


def _excess(desk: Desk, goods: LotAt, waiting: Sequence[WaitingMove]) -> dict[LotCount, int]:
    """What the book has too much of one lot, by the count whose settlement must change."""
    state = desk.state()
    if (count := newest_count(state, *goods)) is None:  # all were taken back
        counts = LOT_COUNTS.scan(state, stock_balance_key(*goods))
        return {each: _settled(state, goods, each) for _, each in counts}
    due = book_by(desk, goods, count, waiting)
    return {} if due is None else {count: lot_balance(state, *goods) - due}


def _settled(state: Readable, goods: LotAt, count: LotCount) -> int:
    """What a count's settlement has added to the shelf."""
    newest = SETTLED_COUNT_TABLE.get(state, stock_balance_key(*goods, count.id))
    row = STOCK_BOOK_TABLE.get(state, newest.id) if newest else None
    moves = row.moves if row and not row.undone else ()
    return sum(each.quantity if each.target == goods[0] else -each.quantity for each in moves)


def counted_items(desk: Desk, only: str = "") -> dict[str, list[LotAt]]:
    """List this place's lots that have a timed count, by item."""
    found = defaultdict[str, list[LotAt]](list)
    for goods, _ in _counted_lots(desk, only):
        found[goods[1]].append(goods)
    return found


def settlements(
    desk: Desk, lots: Iterable[LotAt], waiting: Iterable[WaitingMove]
) -> Iterator[StockSettle]:
    """Yield the entries that make the public book agree with the counts of these lots."""
    state, moves = desk.state(), by_lot(waiting)
    for goods in lots:
        for count, excess in _excess(desk, goods, moves[goods]).items():
            # It would publish a dispensing that still waits, so that it tells of nobody.
            if excess and not any(is_before_count(desk, each, count) for each in moves[goods]):
                yield _settlement(state, goods, count, _settled(state, goods, count) - excess)


def _settlement(state: Readable, goods: LotAt, count: LotCount, change: int) -> StockSettle:
    """What a count has called used, as of gloves, is corrected as use and not as a loss."""
    (shelf, item, lot), entry = goods, STOCK_BOOK_TABLE.get(state, count.id)
    is_use = entry and any(each.reason == MovementReason.USED for each in entry.moves)
    other = MovementEnd(shelf.place, MovementEndKind.PATIENT if is_use else MovementEndKind.LOSS)
    source, target = (other, shelf) if change > 0 else (shelf, other)
    moves = moves_per_donation(
        state,
        item=item,
        lot=lot,
        quantity=abs(change),
        source=source,
        target=target,
        reason=MovementReason.COUNT,
    )
    return StockSettle(count.id, count.day, shelf, item, lot, moves)
