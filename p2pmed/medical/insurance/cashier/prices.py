"""Suggests prices to the cashier, from official price lists or this facility's past sales."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from fractions import Fraction
from functools import cache, lru_cache, partial
from itertools import chain, islice
from math import ceil
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at, own_place
from p2pmed.medical.care.visits import CONSULTATION_FEE_TEXT
from p2pmed.medical.insurance.cashier.part_payments import PAID_BEFORE
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook
from p2pmed.medical.insurance.cashier.rules import RECEIPTS, PaidLine, ReceiptContent, ReceiptRow
from p2pmed.medical.insurance.cashier.sold_items import SoldItems
from p2pmed.medical.insurance.cashier.views import sales_beside
from p2pmed.medical.insurance.cashier.visit_bill import usual_fee
from p2pmed.medical.supply.medicines import Medicine, is_word_of, units_in_pack
from p2pmed.medical.supply.medicines.formulary import meant, spelled_out, twins_of, without_twins
from p2pmed.medical.supply.prices import line_price, price_at, price_days, service_code
from p2pmed.medical.supply.products import product_of
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.insurance.scheme import SchemeBook

FEE_SALES: Final = 50
"""The usual fee is that of so many of the latest sales."""
REMEMBERED: Final = 1_000
"""Of so many of the latest sales a price is proposed again."""
_NEAREST: Final = 64
LATEST_MS: Final = 2**62
UnitPrices: TypeAlias = dict[str, int | Fraction]
"""By currency, in minor units: a bottle of 100 for 3.50 is 7/2 a tablet."""


class PricedItem(Redacted):
    """What a name or a GTIN means in the price lists."""

    text: str
    name: str
    """Its whole name, if ``text`` is not that."""
    gtin: str
    codes: tuple[str, ...]


def priced_item(item: str, rows: Sequence[Medicine], code: str = "") -> PricedItem:
    """``code`` is the medicine's, if its record has one; else the name must mean one row."""
    whole = spelled_out(rows, item)
    return PricedItem(
        item, whole if whole != item else "", _gtin(item), (*_codes(rows, code, whole),)
    )


def list_prices(
    desk: Desk, book: SchemeBook, item: str, rows: Sequence[Medicine], code: str = ""
) -> tuple[str, UnitPrices]:
    """Look up an item's name and exact unit price per currency in today's lists."""
    last_ms = desk.days.begins_ms(desk.days.this_day() + 1) - 1
    return _prices_at(desk, book, priced_item(item, rows, code), last_ms)[1:]


def _prices_at(
    desk: Desk, book: SchemeBook | None, item: PricedItem, at_ms: int
) -> tuple[int, str, UnitPrices]:
    """Since when from ``at_ms`` on, the name, and the prices. An authority's list comes first."""
    product = product_of(desk.state(), item.gtin) if item.gtin else None
    name = product.name if product else item.name
    found = price_at(desk, item.gtin, (), at_ms) if item.gtin else None
    if found is None and product is None:
        found = price_at(desk, "", item.codes, at_ms)
    if found:
        return found[0], name, {found[1].currency: found[1].of_one}
    if product or book is None:
        return at_ms, name, {}
    called, prices = _insurers_prices(desk, book, (item.text, *item.codes), at_ms)
    return at_ms, called or name, prices


def first_list_prices(
    desk: Desk, book: SchemeBook | None, item: PricedItem, at_ms: int
) -> tuple[int, UnitPrices]:
    """Find the first moment from ``at_ms`` on at which an item has list prices, and those."""
    for moment in chain([at_ms], _later_days(desk, book, item, clinic_day_at(desk.days, at_ms))):
        since, _, prices = _prices_at(desk, book, item, moment)
        if prices:
            return since, prices
    return at_ms, {}


def _later_days(desk: Desk, book: SchemeBook | None, item: PricedItem, day: int) -> Iterator[int]:
    """The beginnings of the days until today on which it may have got a price."""
    days = price_days(desk.state(), item.gtin, item.codes, own_place(desk))
    days += (each.terms.valid_from for each in (book.products() if book else ()))
    yield from map(desk.days.begins_ms, sorted(e for e in days if day < e <= desk.days.this_day()))


def contents_of(desk: Desk, gtin: str, rows: Sequence[Medicine]) -> tuple[str, int]:
    """The listed medicine in a pack, and how many units of it; 0 if that is not known."""
    product = product_of(desk.state(), gtin) if _gtin(gtin) else None
    if product is None:
        return next(((e.name, units_in_pack(desk, gtin)) for e in rows if gtin in e.gtins), ("", 0))
    same = [each for each in rows if gtin in each.gtins] or without_twins(meant(rows, product.name))
    is_known = len(same) == 1 and is_word_of(product.unit, same[0].unit)
    return (same[0].name, product.units) if is_known else ("", 0)


def pack_prices(
    desk: Desk, book: SchemeBook, item: str, rows: Sequence[Medicine]
) -> tuple[str, UnitPrices]:
    """Find a pack's list prices; without its own, it costs what its contents do."""
    name, prices = list_prices(desk, book, item, rows)
    medicine, units = contents_of(desk, _gtin(item), rows)
    if prices or not units:
        return name, prices
    return name or medicine, {
        e: units * one for e, one in list_prices(desk, book, medicine, rows)[1].items()
    }


def _gtin(item: str) -> str:
    return item.zfill(14) if re.fullmatch(r"[0-9]{8,14}", item) else ""


def _codes(rows: Sequence[Medicine], code: str, name: str) -> list[str]:
    """The codes under which the price of a medicine, or else of a service, may stand."""
    found = [each for each in rows if each.code == code] or without_twins(meant(rows, name))
    return (
        [each.code for each in twins_of(rows, found[0])]
        if len(found) == 1
        else [service_code(name)]
    )


def _insurers_prices(
    desk: Desk, book: SchemeBook, names: Sequence[str], at_ms: int
) -> tuple[str, UnitPrices]:
    """The highest price in the insurance products that this place has signed."""
    place, name, prices = own_place(desk), "", UnitPrices()
    day = clinic_day_at(desk.days, at_ms)
    for insurer, code in dict.fromkeys((e.insurer, e.code) for e in book.products()):
        if (signed := book.in_force(insurer, code, place, day)) is None:
            continue
        known = next(filter(None, (signed.by_word.get(each.casefold()) for each in names)), None)
        if known and (of_one := book.price_at(signed, known.code, place, at_ms)) is not None:
            name = known.name
            prices[signed.currency] = max(of_one, prices.get(signed.currency, 0))
    return name, prices


def of_line(listed: int | Fraction | None, quantity: int) -> tuple[int | None, int | None]:
    """For a receipt: the unit price, rounded up, and the exact price of the line."""
    return (None, None) if listed is None else (ceil(listed), line_price(listed, quantity))


class SalePrices:
    """What this facility charged on its receipts, as of any moment. Make one for each request."""

    def __init__(self, node: CashierContext, receipts: ReceiptBook) -> None:
        self._desk, self._receipts = node.desk, receipts
        self._beside = lru_cache(8)(partial(sales_beside, node.desk))
        self._sale, self.line = cache(self._open), cache(self._line)
        self._items = SoldItems(node, self._sale)

    def _keys(self, at_ms: int, *, is_later: bool, having: str = "") -> Iterator[bytes]:
        """The nearest sales nearly always answer, so the others are asked for only after them.

        Of the others, those may be left out that lack the item ``having``.
        """
        yield from (nearest := self._beside(at_ms, is_later=is_later, most=_NEAREST))
        if len(nearest) == _NEAREST:
            others = self._beside(at_ms, is_later=is_later, most=REMEMBERED)[_NEAREST:]
            yield from self._items.may_have(others, having) if having else others

    def currency(self) -> str:
        """The currency of the latest sale; empty without one."""
        sales = map(self._sale, self._keys(LATEST_MS, is_later=False))
        return next((each[1].currency for each in sales if each), "")

    def amount(self, item: str, quantity: int, currency: str, at_ms: int = LATEST_MS) -> int | None:
        """What so many of an item, or the fee, cost at a moment."""
        if item == CONSULTATION_FEE_TEXT:
            return self._fee(currency, at_ms)
        found = self.line(item, currency, at_ms)
        return found[1].paid * quantity // found[1].quantity if found else None

    def _line(self, item: str, currency: str, at_ms: int) -> tuple[int, PaidLine] | None:
        """The time and line of an item's last sale until a moment, or else of its first since."""
        both = (self._lines(item, currency, at_ms, is_later=each) for each in (False, True))
        return next(filter(None, chain(*both)), None)

    def _fee(self, currency: str, at_ms: int) -> int | None:
        """The usual fee at a moment, or else the first that was taken since."""
        earlier = islice(
            self._lines(CONSULTATION_FEE_TEXT, currency, at_ms, is_later=False), FEE_SALES
        )
        if (fee := usual_fee(line.paid for _, line in filter(None, earlier))) is not None:
            return fee
        later = islice(
            self._lines(CONSULTATION_FEE_TEXT, currency, at_ms, is_later=True), FEE_SALES
        )
        return next((e.paid for _, e in filter(None, later) if e.paid), None)

    def _lines(
        self, item: str, currency: str, at_ms: int, *, is_later: bool
    ) -> Iterator[tuple[int, PaidLine] | None]:
        """For each sale, the nearest first: its time and its line of the item, if it has one."""
        # The usual fee counts the sales without one too.
        keys = self._keys(
            at_ms, is_later=is_later, having="" if item == CONSULTATION_FEE_TEXT else item
        )
        for row, sale in filter(None, map(self._sale, keys)):
            sold = [e for e in sale.lines if e.item == item and e.quantity and e.paid >= 0]
            is_price = sale.currency == currency and PAID_BEFORE not in sale.lines
            yield (row.time, sold[-1]) if sold and is_price else None

    def _open(self, key: bytes) -> tuple[ReceiptRow, ReceiptContent] | None:
        row = RECEIPTS.get(self._desk.state(), key)
        return next(self._receipts.standing([(key, row)] if row else ()), None)
