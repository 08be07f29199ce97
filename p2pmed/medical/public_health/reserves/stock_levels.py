"""Levels and the progress of transfers, as the stock book has them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from math import floor
from typing import TYPE_CHECKING, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.credentials import place_covers
from p2pmed.medical.public_health.reserves.answers import AtHand, Transfer
from p2pmed.medical.public_health.reserves.rules import CANCELLED, NEEDS, TRANSFERS, TransferRow
from p2pmed.medical.public_health.reserves.transfer_plan import Level, lapsing
from p2pmed.medical.supply import stockbook
from p2pmed.medical.supply.drugs import MONTH_DAYS
from p2pmed.medical.supply.shops import shop_of, shops_at, store_place
from p2pmed.medical.supply.stockbook import (
    NO_STOCK,
    SHELF_END_KINDS,
    MovementEnd,
    MovementEndKind,
    measures,
    stock_changes,
    stock_item_of,
    stock_norm_value,
    stock_quantity_text,
)
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import say, say_as

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.lots.stock_deductions import LooseGoods

USE_DAYS: Final = 7
"""An emergency changes use within days, so a report's months would hide it."""
LISTED_DAYS: Final = 30


def evidence(transfer: bytes) -> str:
    """What the stock book's entries say of the order that they carry out."""
    return f"transfer {transfer.hex()[:16]}"


def carried(desk: Desk, key: bytes, row: TransferRow) -> tuple[int, dict[str, int]]:
    """How much of an order was sent, and by lot how much of that is still on its way."""
    state, order, mark = desk.state(), row.order, evidence(key)
    way, sent, came = (
        MovementEnd(place=order.target, kind=MovementEndKind.WAY),
        Counter[str](),
        Counter[str](),
    )
    for _, entry in stockbook.stock_history(state, order.target, order.day - LISTED_DAYS):
        for move in () if entry.undone else entry.moves:
            if (move.evidence, move.item) == (mark, order.item):
                sent[move.lot] += move.quantity * (move.target == way)
                came[move.lot] += move.quantity * (move.source == way)
    # Goods may also have been received on the page of supplies, without the order's number.
    left = {
        lot: min(many - came[lot], stockbook.balance(state, way, order.item, lot))
        for lot, many in sent.items()
    }
    return sent.total(), {lot: many for lot, many in left.items() if many > 0}


def transfer_of(desk: Desk, key: bytes, row: TransferRow) -> Transfer:
    """An order with its progress."""
    order, cancelled = row.order, CANCELLED.get(desk.state(), key)
    item, (sent, lots) = stock_item_of(desk.state(), order.item), carried(desk, key, row)
    return Transfer(
        id=key,
        day=day_text(order.day),
        code=order.item,
        item=item.name if item else order.item,
        amount=stock_quantity_text(item, order.quantity),
        source=order.source,
        target=order.target,
        by=desk.describe(row.by),
        to_send=0 if cancelled else max(0, order.quantity - sent),
        on_its_way=sum(lots.values()),
        received=sent - sum(lots.values()),
        cancelled=cancelled.reason if cancelled else "",
    )


def transfers_under(desk: Desk, office: str) -> list[Transfer]:
    """Those from or to its places that are open or recent, the newest first."""
    since = day_text(desk.days.this_day() - LISTED_DAYS)
    found = (
        transfer_of(desk, key, row)
        for key, row in TRANSFERS.scan(desk.state())
        if place_covers(office, row.order.source) or place_covers(office, row.order.target)
    )
    listed = (each for each in found if each.to_send or each.on_its_way or each.day >= since)
    return sorted(listed, key=lambda each: each.day, reverse=True)


def stores_under(desk: Desk, office: str) -> list[str]:
    """The places at or below an office that have a device, and their shops."""
    state = desk.state()
    members = (row for _, row in MEMBER_TABLE.scan(state) if row.place and not row.revoked)
    places = {row.place for row in members if place_covers(office, row.place)}
    return sorted(places | {shop_of(each) for each in places if shops_at(state, each)})


def levels_at(
    desk: Desk, place: str, loose: LooseGoods, orders: Sequence[Transfer]
) -> Iterator[tuple[Level, AtHand]]:
    """Each item that a place has had, wants or awaits."""
    state, today, here = desk.state(), desk.days.this_day(), place == store_place(desk)
    pending = loose.pending() if here else ()
    changes, names = stock_changes(desk, pending, today - USE_DAYS, today, place)
    stock = stockbook.usable_stock(desk, loose.waiting(), place)
    least, shelves = stockbook.least_of(state, place), stockbook.shelves(state, place)
    stated = stockbook.rows_by_item(NEEDS, state, place)
    needs = {code: row.need for code, row in stated.items() if row.need.daily or row.need.reserved}
    coming, promised = Counter[str](), Counter[str]()
    for code, there in (*stock.loose.items(), *stock.packs.items()):
        coming[code] += there.coming
    for order in orders:
        coming[order.code] += order.to_send * (order.target == place)
        promised[order.code] += order.to_send * (order.source == place)
    for code in dict.fromkeys((*changes, *least, *needs, *+coming)):
        own, need = changes.get(code, []), needs.get(code)
        held = stock.loose.get(code, NO_STOCK), stock.packs.get(code, NO_STOCK)
        # Today is not over, and its use may not be booked yet: the week before it counts too.
        ends = (today - 1, today) if own else ()
        weeks = (measures(own, last - USE_DAYS + 1, last, watched=0) for last in ends)
        daily = Fraction(max((week["monthly"] or 0 for week in weeks), default=0), MONTH_DAYS)
        daily, lots = max(daily, Fraction(need.daily if need else 0)), Counter[int]()
        for expiry, quantity in (lot for each in held for lot in each.by_expiry):
            lots[expiry - today + 1] += quantity
        level = Level(
            place=place,
            usable=sum(each.usable for each in held),
            reserved=need.reserved if need else 0,
            daily=daily,
            lapsing=lapsing(+lots, daily),
            minimum=least.get(code, 0),
            coming=coming[code],
            promised=promised[code],
        )
        counts = (e.counted for e in shelves if e.item == code and e.end.kind in SHELF_END_KINDS)
        yield level, _line(desk, level, code, names.get(code), counts, need.day if need else None)


def _line(
    desk: Desk,
    level: Level,
    code: str,
    name: str | None,
    counts: Iterable[int | None],
    stated: int | None,
) -> AtHand:
    state, days = desk.state(), level.days_left
    item, oldest = stock_item_of(state, code), min((each or 0 for each in counts), default=None)
    called = item and say(
        "{0} ({1})", say_as("entry", item.name), say_as("unit", item.units[0].one)
    )
    fresh = desk.days.this_day() - stock_norm_value(state, "resources.count-days")
    return AtHand(
        place=level.place,
        code=code,
        item=called or name or code,
        usable=level.usable,
        reserved=level.reserved + level.promised,
        coming=level.coming,
        minimum=level.minimum,
        daily_use=round(float(level.daily), 1) if level.daily else None,
        days_left=None if days is None else floor(days * 10) / 10,
        hours_left=None if days is None else round(float(days * 24), 1),
        short=level.free < level.wanted(stock_norm_value(state, "resources.short-days"))
        or 0 < level.reserved >= level.usable,
        counted=day_text(oldest) if oldest else None,
        stated=None if stated is None else day_text(stated),
        old=any(day is not None and day < fresh for day in (oldest, stated)),
    )
