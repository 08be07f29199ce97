"""What the cold chain asks of stock, and what stock asks of it: lots that are set aside."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at, day_text
from p2pmed.medical.supply.coldchain import Stay, holds_of
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.shops import facility_of, store_place
from p2pmed.medical.supply.stockbook.book_spelling import BookLots
from p2pmed.medical.supply.stockbook.boxes import boxed_lots
from p2pmed.medical.supply.stockbook.current_shelf import lots_at, lots_on
from p2pmed.medical.supply.stockbook.lineage import carried_holds, coded, warm_percent
from p2pmed.medical.supply.stockbook.lot_names import NO_NUMBER
from p2pmed.medical.supply.stockbook.movement_effects import passed
from p2pmed.medical.supply.stockbook.queries import (
    LotOnShelf,
    lot_expiry_day,
    shelves,
    stock_history,
)
from p2pmed.medical.supply.stockbook.rules import SHELF_END_KINDS, MovementEnd, MovementEndKind
from p2pmed.medical.supply.stockbook.stock_lookup import ItemWithLot as Typed
from p2pmed.medical.supply.stockbook.views import moves_of_lot
from p2pmed.medical.supply.typed_lots import typed_lot
from p2pmed.sentences import error_text, join_sentences, say, say_check

NAMED_MAX: Final = 12
Goods: TypeAlias = tuple[str, str]
"""An item's code, and a lot."""
Between: TypeAlias = tuple[int, int]
"""The first and the last day."""


def kept_cold(desk: Desk, since_ms: int, until_ms: int, *, shipped: bool = False) -> Iterator[Stay]:
    """When lots were at this place between two moments, by days, also those that are used up; with
    ``shipped``, when they were on their way here.

    An item without a GTIN has no published way to be kept, and is left out.
    """
    state, place, days = desk.state(), store_place(desk), desk.days
    first, last = clinic_day_at(days, since_ms), clinic_day_at(days, until_ms)
    lay = _on_the_way if shipped else _lay
    for (code, lot), (came, left) in sorted(lay(desk, place, first, last).items()):
        since, until = max(since_ms, days.begins_ms(came)), min(until_ms, days.begins_ms(left + 1))
        for item in coded(state, code, lot):
            yield Stay(item=item, since=since, until=until)


def _on_the_way(desk: Desk, place: str, first: int, last: int) -> dict[Goods, Between]:
    """Items and lots that had been sent here by the last day, and not come before the first."""
    state, way = desk.state(), MovementEnd(place=place, kind=MovementEndKind.WAY)
    awaited = {(each.item, each.lot) for each in shelves(state, place) if each.end == way}
    for _, row in stock_history(state, place, first):
        awaited |= {(e.item, e.lot) for e in row.moves if e.source == way and not row.undone}
    return {
        (item, lot): (first, last)
        for item, lot in sorted(awaited)
        for row in moves_of_lot(desk, place, lot, item)
        if row.day <= last and any((e.item, e.lot, e.target) == (item, lot, way) for e in row.moves)
    }


def _lay(desk: Desk, place: str, first: int, last: int) -> dict[Goods, Between]:
    """Items and lots that were on a shelf between two days: from when, and until when."""
    before, after, days = Counter[Goods](), Counter[Goods](), dict[Goods, list[int]]()
    state = desk.state()
    for each in shelves(state, place):
        before[each.item, each.lot] += each.quantity if each.end.kind in SHELF_END_KINDS else 0
    for _, row in stock_history(state, place, first):
        for move in () if row.undone else row.moves:
            goods, (came, went) = (move.item, move.lot), passed(move, place)
            if came and not went and move.source.kind is MovementEndKind.LOSS:
                continue  # what was found later had been there
            change = move.quantity * (came - went)
            before[goods] -= change
            if row.day <= last and (came or went):
                after[goods] += change
                days.setdefault(goods, []).append(row.day)
    return {
        goods: (
            first if before[goods] else min(days[goods]),
            last if before[goods] + after[goods] else max(days[goods]),
        )
        for goods in before
        if before[goods] or goods in days
    }


def is_held(desk: Desk, code: str, lot: str, place: str, recalls: Recalls | None = None) -> str:
    """Why a lot is set aside at a place, or everywhere by a recall; empty if it is not. What was
    held where it lay before is held here too, until somebody there or the county has decided.

    Whoever asks about many lots passes the place's ``recalls``.
    """
    state = desk.state()
    if (recalls or Recalls(desk, place)).of(code, lot):
        return "recalled"
    for item in coded(state, code, lot):
        for _, row in holds_of(state, item, facility_of(place)):
            return row.reason.replace("-", " ")
        for row in carried_holds(desk, item, place):
            return f"{row.reason.replace('-', ' ')}, at {row.place}"
    return ""


def why_lot_unfit(desk: Desk, code: str, lot: str, day: int | None = None) -> str:
    """Why a lot that lies here should not be used on ``day``, or today; empty if it may be."""
    if held := is_held(desk, code, lot, store_place(desk)):
        return error_text(say_check("This lot is set aside ({0}): do not use it.", say(held)))
    last = _last_day(desk, code, lot)
    expired = last and (desk.days.this_day() if day is None else day) > last
    return (
        error_text(say_check("It expired on {0}: do not use it.", day_text(last)))
        if expired
        else ""
    )


def _last_day(desk: Desk, code: str, lot: str) -> int:
    """A lot's expiry date by the book, or else by its scanned boxes; 0 if it has none."""
    if booked := lot_expiry_day(desk.state(), code, lot):
        return booked
    boxes = boxed_lots(desk, store_place(desk), code).get((code, lot), ()) if lot else ()
    return min((each.expiry for each in boxes), default=0)


def lots_to_give(desk: Desk, code: str, typed: str = "") -> list[str]:
    """The lot that was typed, or else the store's usable lots in the order in which they go."""
    if typed:
        return [BookLots(desk).spelt(code, typed_lot(typed))]
    store = MovementEnd(place=store_place(desk), kind=MovementEndKind.STORE)
    left = [name for name, each in lots_at(desk, store, code).items() if each.is_left]
    lots = _in_order(desk, code, left or lots_on(desk, store, code), store.place)
    return [each for each in lots if not why_lot_unfit(desk, code, each)] or lots[:1]


def _in_order(desk: Desk, code: str, lots: list[str], place: str) -> list[str]:
    def rank(lot: str) -> tuple[int, int, str]:
        last = _last_day(desk, code, lot) or 10**9
        return -warm_percent(desk, code, lot, place), last, lot

    return sorted(lots, key=rank)


def missing_lot(lot: str, shelf: Iterable[LotOnShelf]) -> str:
    """The question about a lot of which a shelf has nothing, while it has others; else empty."""
    left = sorted(each.lot for each in shelf if each.is_left)
    if not lot or not left or lot in left:
        return ""
    names = join_sentences(", ", (each or say("none printed") for each in left[:NAMED_MAX]))
    return say("Lot {0} is not in this stock. Lots in stock: {1}. Is the lot right?", lot, names)


def which_lot(desk: Desk, goods: Typed, source: MovementEnd) -> str:
    """The lot that is meant: the one that was said, or the only one there.

    Raises ``Invalid`` that names the lots, and the first one that may be used.
    """
    if goods.lot == NO_NUMBER and NO_NUMBER not in lots_on(desk, source, goods.code):
        return ""
    return goods.lot or _only_lot(desk, goods, source)


def _only_lot(desk: Desk, goods: Typed, source: MovementEnd) -> str:
    lots = lots_on(desk, source, goods.code)
    if len(lots) > 1:
        first = _in_order(desk, goods.code, lots, source.place)
        usable = [lot for lot in first if not why_lot_unfit(desk, goods.code, lot)]
        raise Invalid.of(
            "lot",
            "which one? There are {0}",
            ", ".join(each or "none printed" for each in first),
            hint=say("use {0} first", usable[0]) if usable and usable[0] else "",
        )
    return lots[0] if lots else ""
