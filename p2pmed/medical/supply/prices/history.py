"""The list price at a moment. The state has one price a day, so those it replaced come from a view.

Rule: a price that is set on its first day holds from then on. One that is dated back is a
correction, and holds for all its days. So does one that takes the place of a mistake.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import dropwhile, takewhile
from typing import Final

from msgspec import structs

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at, own_place
from p2pmed.functions.views import Row, View
from p2pmed.ledger.state import VerdictStatus
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.supply.prices.rules import (
    ListPrice,
    LoosePrice,
    PriceMistake,
    PublishedPrice,
    in_force,
    is_taken_back,
    mistakes_at,
    product_key,
    published,
    unit_gtin,
)
from p2pmed.wire import codec

RETYPED_DAYS: Final = 7
"""So long after the right price was set, the one before it can still be called a mistake."""


def _rows(desk: Desk, entry: Entry) -> Iterator[Row]:
    for each in getattr(desk.body(entry), "prices", ()):
        yield "price_set", product_key(each), each.since, codec.encode(each)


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
    place, day = own_place(desk), clinic_day_at(desk.days, at_ms)
    rows = in_force(published(desk.state(), gtin, codes), place, day)
    if not rows:
        return None

    def begins(row: PublishedPrice) -> int:
        is_of_that_day = row.price.since == day == clinic_day_at(desk.days, row.hlc >> 16)
        return max(at_ms, row.hlc >> 16) if is_of_that_day else at_ms

    if begins(rows[0]) > at_ms:
        products = [gtin] if gtin else map(unit_gtin, codes)
        rows = in_force([*rows, *(e for one in products for e in _set(desk, one, day))], place, day)
    first = min(rows, key=begins)
    return begins(first), _corrected(desk, first)


def has_price_from(desk: Desk, day: int) -> bool:
    """Whether any price begins on a day."""
    sql = "SELECT 1 FROM price_set WHERE since = ? LIMIT 1"
    return bool(desk.views.query(PRICES_SET, sql, (day,)))


def mistakes_before(
    desk: Desk, gtin: str, codes: Sequence[str], right: ListPrice | LoosePrice
) -> list[PriceMistake]:
    """Build the corrections by which ``right`` takes the place of the last other price.

    That price may have been set several times. There are none if it is corrected already.
    """
    today = desk.days.this_day()

    def is_retyped(row: PublishedPrice) -> bool:
        is_recent = clinic_day_at(desk.days, row.hlc >> 16) >= today - RETYPED_DAYS
        return is_recent and _is_same(row.price, right)

    rows = [*dropwhile(is_retyped, _all_set(desk, gtin, codes))]
    if not rows or _is_same(wrong := _corrected(desk, rows[0]), right):
        return []
    same = takewhile(lambda each: _is_same(_corrected(desk, each), wrong), rows)
    # The state and the view both have a day's last price.
    found = {(product_key(each.price), each.id): each.price.since for each in same}
    return [
        PriceMistake(*key, structs.replace(_loose(wrong), since=since), _loose(right))
        for key, since in found.items()
    ]


def _all_set(desk: Desk, gtin: str, codes: Sequence[str]) -> list[PublishedPrice]:
    """Today's price of a pack or a medicine here, and then those that it has replaced."""
    rows = published(desk.state(), gtin, codes)
    days = dict.fromkeys((product_key(each.price), each.price.since) for each in rows)
    rows += [each for product, day in days for each in _set(desk, product, day)]
    return in_force(rows, own_place(desk), desk.days.this_day())


def _corrected(desk: Desk, row: PublishedPrice) -> ListPrice | LoosePrice:
    found = mistakes_at(desk.state(), own_place(desk), product_key(row.price).encode(), row.id)
    return found[-1].right if found else row.price


def _is_same(one: ListPrice | LoosePrice, other: ListPrice | LoosePrice) -> bool:
    return (one.of_one, one.currency) == (other.of_one, other.currency)


def _loose(price: ListPrice | LoosePrice) -> LoosePrice:
    if isinstance(price, LoosePrice):
        return price
    return LoosePrice(price.gtin, 1, price.place, price.amount, price.currency, price.since, 0)


def _set(desk: Desk, product: str, day: int) -> Iterator[PublishedPrice]:
    sql = "SELECT key, price FROM price_set WHERE product = ? AND since = ?"
    for key, raw in desk.views.query(PRICES_SET, sql, (product, day)):
        if (entry := desk.find(key)) and desk.verdict_status(entry) is VerdictStatus.APPLIED:
            is_pack = entry.kind == "price.list"
            price = codec.decode(raw, ListPrice) if is_pack else codec.decode(raw, LoosePrice)
            if not is_taken_back(desk.state(), price, key):
                yield PublishedPrice(entry.envelope.hlc, key, price)
