"""Suggests prices to the cashier, from official price lists or this facility's past sales."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from fractions import Fraction
from functools import cache, partial
from itertools import chain, islice
from math import ceil
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import own_place
from p2pmed.medical.care.visits import FEE
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook
from p2pmed.medical.insurance.cashier.rules import RECEIPTS, Paid, PaidLine
from p2pmed.medical.insurance.cashier.views import sales_beside
from p2pmed.medical.insurance.cashier.visit_bill import usual_fee
from p2pmed.medical.supply.medicines.listing import meant, spelled_out, twins_of, without_twins
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.prices import line_price, listed_price, loose_price, price_days
from p2pmed.medical.supply.products import product_of

if TYPE_CHECKING:
    from p2pmed.medical.insurance.scheme.book import Book

FEE_SALES: Final = 50
"""The usual fee is that of so many of the latest sales."""
REMEMBERED: Final = 1_000
"""Of so many of the latest sales a price is proposed again."""
UnitPrices: TypeAlias = dict[str, int | Fraction]
"""By currency, in minor units: a bottle of 100 for 3.50 is 7/2 a tablet."""


def list_prices(
    desk: Desk,
    book: Book | None,
    item: str,
    rows: Sequence[Medicine],
    code: str = "",
    day: int | None = None,
) -> tuple[str, UnitPrices]:
    """Look up an item's name and exact unit price per currency in official or insurers' lists.

    An authority's list comes first. ``code`` is the medicine's, if its record has one; else the
    name must mean one row. The price is that of ``day``, or of today.
    """
    state, place = desk.state(), own_place(desk)
    day = desk.days.this_day() if day is None else day
    if gtin := _gtin(item):
        product, price = product_of(state, gtin), listed_price(state, gtin, place, day)
        if product or price:
            return product.name if product else "", {price.currency: price.amount} if price else {}
    whole = spelled_out(rows, item)
    name = whole * (whole != item)
    if loose := loose_price(state, codes := _codes(rows, code, whole), place, day):
        return name, {loose.currency: loose.of_one}
    called, prices = _insurers_prices(desk, book, (item, *codes), day) if book else ("", {})
    return called or name, prices


def first_list_prices(
    desk: Desk, book: Book | None, item: str, rows: Sequence[Medicine], code: str, day: int
) -> tuple[int, UnitPrices]:
    """Find the first day from ``day`` until today on which an item has list prices, and those."""
    if prices := list_prices(desk, book, item, rows, code, day)[1]:
        return day, prices
    codes = _codes(rows, code, spelled_out(rows, item))
    days = {*price_days(desk.state(), _gtin(item), codes, own_place(desk))}
    days.update(each.terms.valid_from for each in (book.products() if book else ()))
    for later in sorted(each for each in days if day < each <= desk.days.this_day()):
        if prices := list_prices(desk, book, item, rows, code, later)[1]:
            return later, prices
    return day, {}


def _gtin(item: str) -> str:
    return item.zfill(14) if re.fullmatch(r"[0-9]{8,14}", item) else ""


def _codes(rows: Sequence[Medicine], code: str, name: str) -> list[str]:
    """The codes under which a medicine's price may stand."""
    found = [each for each in rows if each.code == code] or without_twins(meant(rows, name))
    return [each.code for each in twins_of(rows, found[0])] if len(found) == 1 else []


def _insurers_prices(
    desk: Desk, book: Book, names: Sequence[str], day: int
) -> tuple[str, UnitPrices]:
    """The highest price in the insurance products that this place has signed."""
    place, name, prices = own_place(desk), "", UnitPrices()
    for insurer, code in dict.fromkeys((e.insurer, e.code) for e in book.products()):
        if (signed := book.in_force(insurer, code, place, day)) is None:
            continue
        known = next(filter(None, (signed.by_word.get(each.casefold()) for each in names)), None)
        if known and (amount := signed.price(known, signed.places[place], day)) is not None:
            name, of_one = known.name, Fraction(amount, signed.per(known.code))
            prices[signed.currency] = max(of_one, prices.get(signed.currency, 0))
    return name, prices


def of_line(listed: int | Fraction | None, quantity: int) -> tuple[int | None, int | None]:
    """For a receipt: the unit price, rounded up, and the exact price of the line."""
    return (None, None) if listed is None else (ceil(listed), line_price(listed, quantity))


class SalePrices:
    """What this facility charged on its receipts, as of any day. Make one for each request."""

    def __init__(self, desk: Desk, receipts: ReceiptBook) -> None:
        self._desk, self._receipts = desk, receipts
        self._keys = cache(partial(sales_beside, desk, most=REMEMBERED))
        self._sale, self.line, self.fee = cache(self._open), cache(self._line), cache(self._fee)

    def currency(self) -> str:
        """That of the latest sale; empty without one."""
        sales = map(self._sale, self._keys(self._desk.days.this_day(), is_later=False))
        return next((each.currency for each in sales if each), "")

    def amount(self, item: str, quantity: int, currency: str, day: int) -> int | None:
        """What so many of an item, or the fee, cost on a day."""
        if item == FEE:
            return self.fee(currency, day)
        found = self.line(item, currency, day)
        return found[1].paid * quantity // found[1].quantity if found else None

    def _line(self, item: str, currency: str, day: int) -> tuple[int, PaidLine] | None:
        """The day and line of an item's last sale until ``day``, or else of its first since."""
        both = (self._lines(item, currency, day, is_later=each) for each in (False, True))
        return next(filter(None, chain(*both)), None)

    def _fee(self, currency: str, day: int) -> int | None:
        """The usual fee on ``day``, or else the first that was taken since."""
        earlier = islice(self._lines(FEE, currency, day, is_later=False), FEE_SALES)
        later = islice(self._lines(FEE, currency, day, is_later=True), FEE_SALES)
        fee = usual_fee(line.paid for _, line in filter(None, earlier))
        return (
            next((e.paid for _, e in filter(None, later) if e.paid), None) if fee is None else fee
        )

    def _lines(
        self, item: str, currency: str, day: int, *, is_later: bool
    ) -> Iterator[tuple[int, PaidLine] | None]:
        """For each sale, the nearest to ``day`` first: its day and its line of the item, if any."""
        for sale in filter(None, map(self._sale, self._keys(day, is_later=is_later))):
            sold = [e for e in sale.lines if e.item == item and e.quantity and e.paid >= 0]
            yield (sale.day, sold[-1]) if sold and sale.currency == currency else None

    def _open(self, key: bytes) -> Paid | None:
        row = RECEIPTS.get(self._desk.state(), key)
        return next((e for _, e in self._receipts.standing([(key, row)] if row else ())), None)
