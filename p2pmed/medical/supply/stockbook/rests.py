"""What the end of a vaccination session moves counts once, however many computers write it.

A rest is what a vial still had, or what a team brought back. Its entry names the vial, and the
doses that it had before any was given. So every reader can work the rest out again from the doses
that it knows. Readers add the difference at once, and ``rest_entries`` puts it into the book later.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.count_rules import newest_count
from p2pmed.medical.supply.stockbook.counts import RECENT_DAYS, LotAt, WaitingMove
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    STOCK_BOOK_TABLE,
    BookRow,
    MovementEnd,
    MovementEndKind,
    StockMove,
    StockMovement,
    StockUndo,
    stock_balance_key,
)
from p2pmed.medical.supply.stockbook.views import CHANGES, REST, is_dose

EXTRA_DOSE: Final = "extra-dose"
"""The reason for a dose more than the vial should have had."""


class Rest(NamedTuple):
    """What is left of one vial, or of one issue to a team, and where that goes."""

    goods: LotAt
    name: bytes
    """The first bytes of the vial's id, with which the numbers of its doses begin."""
    target: MovementEnd
    reason: str


class RestChange(NamedTuple):
    """How much more of a rest went to its target than the book has; it may be negative."""

    day: int
    rest: Rest
    quantity: int


class _Written(NamedTuple):
    id: bytes
    row: BookRow
    quantity: int
    """Negative for an extra dose."""
    whole: int


def doses_from(desk: Desk, goods: LotAt, name: bytes, waiting: Sequence[WaitingMove]) -> int:
    """How many doses of one vial have left a shelf, whether they are booked or wait."""
    sql = """SELECT coalesce(sum(change), 0) FROM stock_change
        WHERE goods = ? AND day >= ? AND length(number) > 12 AND substr(number, 1, 4) = ?"""
    since = desk.days.this_day() - 2 * RECENT_DAYS
    [(booked,)] = desk.views.query(CHANGES, sql, (stock_balance_key(*goods), since, name))
    return sum(each.quantity for each in _of_vial(waiting, goods, name)) - int(booked)


def _of_vial(waiting: Sequence[WaitingMove], goods: LotAt, name: bytes) -> list[WaitingMove]:
    doses = (each for each in waiting if is_dose(each.number))
    return [each for each in doses if each.goods == goods and each.number.startswith(name)]


def new_rest(
    desk: Desk, rest: Rest, quantity: int, waiting: Sequence[WaitingMove]
) -> list[StockMove]:
    """The entry for a rest; none if it is empty, or the book has it."""
    if not quantity or rest in _written(desk, rest.goods[1]):
        return []
    whole = quantity + doses_from(desk, rest.goods, rest.name, waiting)
    return [_entry(desk, rest, desk.days.this_day(), quantity, max(0, whole))]


def _entry(desk: Desk, rest: Rest, day: int, quantity: int, whole: int) -> StockMove:
    (shelf, item, lot), is_extra = rest.goods, quantity < 0
    moves = moves_per_donation(
        desk.state(),
        item=item,
        lot=lot,
        quantity=abs(quantity),
        source=MovementEnd(shelf.place, MovementEndKind.LOSS) if is_extra else shelf,
        target=shelf if is_extra else rest.target,
        reason=EXTRA_DOSE if is_extra else rest.reason,
        evidence=f"rest {rest.name.hex()} of {whole}",
    )
    return StockMove(day=day, moves=moves, told=(), first=False)


def _written(desk: Desk, item: str) -> dict[Rest, list[_Written]]:
    """This place's recent rests, each with its entries, the first one first."""
    sql = "SELECT DISTINCT key FROM stock_rest WHERE place = ? AND day >= ? AND ? IN ('', item)"
    requested = store_place(desk), desk.days.this_day() - RECENT_DAYS, item
    found = defaultdict[Rest, list[_Written]](list)
    for (key,) in desk.views.query(CHANGES, sql, requested):
        row = STOCK_BOOK_TABLE.get(desk.state(), key)
        if row and row.moves and (named := REST.fullmatch(row.moves[0].evidence)):
            rest, sign = _rest_of(row.moves[0], bytes.fromhex(named[1]))
            quantity = sign * sum(each.quantity for each in row.moves)
            found[rest].append(_Written(key, row, quantity, int(named[2])))
    return {
        e: sorted(some, key=lambda e: (e.row.day, e.row.hlc, e.id)) for e, some in found.items()
    }


def _rest_of(move: StockMovement, name: bytes) -> tuple[Rest, int]:
    if move.reason == EXTRA_DOSE:
        return wasted_rest((move.target, move.item, move.lot), name), -1
    return Rest((move.source, move.item, move.lot), name, move.target, move.reason), 1


def wasted_rest(goods: LotAt, name: bytes) -> Rest:
    """The rest of a vial that has ended."""
    return Rest(
        goods, name, MovementEnd(goods[0].place, MovementEndKind.WASTE), MovementReason.OPENED
    )


def _due(desk: Desk, rest: Rest, entries: list[_Written], waiting: Sequence[WaitingMove]) -> int:
    """Whoever knew of more that had gone wrote the smaller whole."""
    left = min(each.whole for each in entries) - doses_from(desk, rest.goods, rest.name, waiting)
    return left if rest.target.kind is MovementEndKind.WASTE else max(0, left)


def _since_count(desk: Desk, goods: LotAt, entries: list[_Written]) -> list[_Written]:
    """The entries that a lot's newest count does not have yet."""
    count = newest_count(desk.state(), *goods)
    if count is None:
        return entries
    return [each for each in entries if each.row.day >= count.day and each.row.hlc > count.moment]


def rest_changes(desk: Desk, waiting: Sequence[WaitingMove], item: str = "") -> list[RestChange]:
    """By how much the book's rests are off; of one item, or all."""
    found = list[RestChange]()
    for rest, entries in _written(desk, item).items():
        later = _since_count(desk, rest.goods, entries)
        due = _due(desk, rest, entries, waiting) if entries[0] in later else 0
        if change := due - sum(each.quantity for each in later):
            found.append(RestChange(entries[0].row.day, rest, change))
    return found


def rest_excess(
    desk: Desk, waiting: Sequence[WaitingMove], item: str = ""
) -> Iterator[tuple[LotAt, int]]:
    """Yield each lot on a shelf of which the book has too much by its rests, with that amount."""
    for rest, entries in _written(desk, item).items():
        due = _due(desk, rest, entries, waiting)
        for end, sign in ((rest.goods[0], 1), (rest.target, -1)):
            goods = (end, *rest.goods[1:])
            later = _since_count(desk, goods, entries) if end.kind in SHELF_END_KINDS else []
            change = (due if entries[0] in later else 0) - sum(each.quantity for each in later)
            if change:
                yield goods, sign * change


def rest_entries(
    desk: Desk, waiting: Sequence[WaitingMove], item: str = ""
) -> Iterator[list[StockMove | StockUndo]]:
    """Yield, rest by rest, the entries after which the book has it once and rightly."""
    for rest, entries in _written(desk, item).items():
        if _of_vial(waiting, rest.goods, rest.name):  # computers agree only on what is booked
            continue
        due, (first, *others) = _due(desk, rest, entries, ()), entries
        bodies: list[StockMove | StockUndo] = [StockUndo(e.id, "mistake") for e in others]
        if first.quantity != due and not _is_counted_that_day(desk, rest, first):
            bodies.append(StockUndo(first.id, "mistake"))
            whole = min(each.whole for each in entries)
            bodies += [_entry(desk, rest, first.row.day, due, whole)] if due else []
        if bodies:
            yield bodies


def _is_counted_that_day(desk: Desk, rest: Rest, first: _Written) -> bool:
    """A new entry of that day would seem to come after the count, which has the rest already."""
    ends = rest.goods[0], rest.target
    counts = (newest_count(desk.state(), end, *rest.goods[1:]) for end in ends)
    return any(e and e.day == first.row.day and e.moment >= first.row.hlc for e in counts)
