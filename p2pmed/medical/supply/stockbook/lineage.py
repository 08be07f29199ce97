"""Where a lot lay before it came here: what happened to it there travels with it.

Rule: a lot that was split has the same past in each part. Where deliveries of one lot met on a
shelf, nobody can tell them apart, and each past is possible.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import takewhile
from typing import TYPE_CHECKING, Final, NamedTuple, cast

from p2pmed.functions.desk import Desk
from p2pmed.kinds.fields import gtin_check_digit
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.coldchain import ColdItem, HoldRow, Stage, lot_holds, used_of
from p2pmed.medical.supply.shops import facility_of
from p2pmed.medical.supply.stockbook.movement_effects import passed
from p2pmed.medical.supply.stockbook.queries import stock_item_of
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    MovementEnd,
    MovementEndKind,
    StockMove,
    StockMovement,
    deliveries_to,
    topics_of,
)
from p2pmed.medical.supply.stockbook.views import entries_of_lot, sent_to

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

GTIN_DIGITS: Final = 14


class _Delivery(NamedTuple):
    day: int
    origin: str
    """The sender; empty for what came from outside, or what nobody wrote down."""
    entries: tuple[bytes, ...]
    """The ids of its sending and its receiving."""


def ways_of(
    desk: Desk,
    item: ColdItem,
    place: str,
    until: int | None = None,
    seen: frozenset[str] = frozenset(),
) -> Iterator[tuple[Stage, ...]]:
    """For each delivery of a lot of which some may be left, the places where it lay, in order."""
    last, begins = desk.days.this_day() if until is None else until, desk.days.begins_ms
    for day, origin in dict.fromkeys(each[:2] for each in _deliveries(desk, item, place, last)):
        stage = Stage(place, begins(day), begins(last + 1))
        known = origin and (day < last or origin not in seen)
        before = ways_of(desk, item, origin, day, seen | {place}) if known else iter([()])
        for way in before:
            yield *way, stage


async def cite_deliveries(desk: Desk, sent: StockMove) -> None:
    """Have the county send a shipment's receiver the entries by which its lots came here.

    The receiver gets no other movement of this place, and could not work out where they lay.
    """
    found = [
        name
        for move in sent.moves
        if move.target.kind is MovementEndKind.WAY
        for item in coded(desk.state(), move.item, move.lot)
        for name in _earlier_entries(desk, item, move.source.place, sent.day, frozenset())
    ]
    await cast("NodeDesk", desk).cite(topics_of(sent), found)


async def cite_new_date(desk: Desk, move: StockMovement, entry_id: bytes) -> None:
    """Have the county send an entry that corrects a lot's expiry date to all who got that lot."""
    topics = deliveries_to(sent_to(desk, move.item, move.lot))
    await cast("NodeDesk", desk).cite(topics, [entry_id])


def _earlier_entries(
    desk: Desk, item: ColdItem, place: str, last: int, seen: frozenset[str]
) -> Iterator[bytes]:
    for day, origin, entries in _deliveries(desk, item, place, last):
        yield from entries
        if origin and (day < last or origin not in seen):
            yield from _earlier_entries(desk, item, origin, day, seen | {place})


def _deliveries(desk: Desk, item: ColdItem, place: str, last: int) -> list[_Delivery]:
    """The deliveries of a lot to a place, up to a day, of which some may be left."""
    way, lying, coming = MovementEnd(place=place, kind=MovementEndKind.WAY), 0, 0
    sent, found = list[_Delivery](), list[_Delivery]()
    state, rows = desk.state(), entries_of_lot(desk, place, item.lot, None)
    by_day = sorted(rows, key=lambda each: (each[1].day, each[1].hlc))
    for name, row in takewhile(lambda each: each[1].day <= last, by_day):
        for move in row.moves:
            if move.lot != item.lot or item not in coded(state, move.item, move.lot):
                continue
            came, went = passed(move, place)
            if move.target == way:
                sent = [
                    *(sent if coming > 0 else ()),
                    _Delivery(row.day, move.source.place, (name,)),
                ]
            elif came and not went:
                origin = move.source.place if move.source.kind in SHELF_END_KINDS else ""
                new = sent if move.source == way else [_Delivery(row.day, origin, ())]
                new = [each._replace(entries=(*each.entries, name)) for each in new]
                found = [*(found if lying > 0 else ()), *new]
            lying += move.quantity * (came - went)
            coming += move.quantity * ((move.target == way) - (move.source == way))
    return found or [_Delivery(0, "", ())]


def warm_percent(desk: Desk, code: str, lot: str, place: str) -> int:
    """For how much of the time that its maker allows a lot has been warm; 0: not that we know."""
    found = (used_of(desk, item, facility_of(place)) for item in coded(desk.state(), code, lot))
    return max((each.percent for each in found if each is not None), default=0)


def carried_holds(desk: Desk, item: ColdItem, place: str) -> Iterator[HoldRow]:
    """Why a lot was set aside where it lay before, unless it was found to be good there."""
    held = [row for row in lot_holds(desk.state(), item) if row.place != facility_of(place)]
    for way in ways_of(desk, item, place) if held else ():
        for stage in way[:-1]:
            yield from (row for row in held if row.place == stage.place and row.since < stage.until)


def coded(state: Readable, code: str, lot: str) -> Iterator[ColdItem]:
    """A lot as the cold chain names it, by each GTIN of its item."""
    item = stock_item_of(state, code)
    for name in dict.fromkeys((code, *(item.gtins if item else ()))):
        digits = len(name) == GTIN_DIGITS and name.isascii() and name.isdecimal()
        if lot and digits and gtin_check_digit(name[:13]) == name[13]:
            yield ColdItem(gtin=name, lot=lot)
