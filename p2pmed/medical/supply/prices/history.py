"""The list price at a moment. The state has one price a day, so those it replaced come from a view.

Rule: a price that is set on its first day holds from then on. One that is dated back is a
correction, and holds for all its days.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import day_at, own_place
from p2pmed.functions.views import Row, View
from p2pmed.ledger.state import VerdictStatus
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.supply.prices.rules import (
    ListPrice,
    LoosePrice,
    PublishedPrice,
    in_force,
    is_taken_back,
    published,
    unit_gtin,
)
from p2pmed.wire import codec


def _rows(desk: Desk, entry: Entry) -> Iterator[Row]:
    for each in getattr(desk.body(entry), "prices", ()):
        product = each.gtin if isinstance(each, ListPrice) else unit_gtin(each.code)
        yield "price_set", product, each.since, codec.encode(each)


PRICES_SET: Final = View(
    name="prices set",
    tables={"price_set": "product TEXT, since INT, price BLOB"},
    indexes=("price_set (product, since)",),
    kinds=("price.list", "price.loose"),
    transaction=_rows,
    kept_only=True,
)


def price_at(
    desk: Desk, gtin: str, codes: Sequence[str], at_ms: int
) -> tuple[int, ListPrice | LoosePrice] | None:
    """Find the price of a pack, or else of a medicine, at a moment; or the first later that day.

    It comes with the first moment from ``at_ms`` on at which it holds.
    """
    place, day = own_place(desk), day_at(desk.days, at_ms)
    rows = in_force(published(desk.state(), gtin, codes), place, day)
    if not rows:
        return None

    def begins(row: PublishedPrice) -> int:
        is_of_that_day = row.price.since == day == day_at(desk.days, row.hlc >> 16)
        return max(at_ms, row.hlc >> 16) if is_of_that_day else at_ms

    if begins(rows[0]) > at_ms:
        products = [gtin] if gtin else map(unit_gtin, codes)
        rows = in_force([*rows, *(e for one in products for e in _set(desk, one, day))], place, day)
    first = min(rows, key=begins)
    return begins(first), first.price


def _set(desk: Desk, product: str, day: int) -> Iterator[PublishedPrice]:
    sql = "SELECT key, price FROM price_set WHERE product = ? AND since = ?"
    for key, raw in desk.views.query(PRICES_SET, sql, (product, day)):
        if (entry := desk.find(key)) and desk.verdict_status(entry) is VerdictStatus.APPLIED:
            is_pack = entry.kind == "price.list"
            price = codec.decode(raw, ListPrice) if is_pack else codec.decode(raw, LoosePrice)
            if not is_taken_back(desk.state(), price, key):
                yield PublishedPrice(entry.envelope.hlc, key, price)
