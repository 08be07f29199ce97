"""Suggests prices to the cashier, from official price lists or this facility's past sales."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from fractions import Fraction
from math import ceil
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import own_place
from p2pmed.medical.care.visits import FEE
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook
from p2pmed.medical.insurance.cashier.rules import PaidLine
from p2pmed.medical.insurance.cashier.views import issued
from p2pmed.medical.insurance.cashier.visit_bill import usual_fee
from p2pmed.medical.supply.medicines.listing import meant, spelled_out, twins_of, without_twins
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.prices import line_price, listed_price, loose_price
from p2pmed.medical.supply.products import product_of
from p2pmed.values import Discreet

if TYPE_CHECKING:
    from p2pmed.medical.insurance.scheme.book import Book

FEE_SALES: Final = 50
"""The usual fee is that of so many of the latest sales."""
REMEMBERED: Final = 1_000
"""Of so many of the latest sales a price is proposed again."""
UnitPrices: TypeAlias = dict[str, int | Fraction]
"""By currency, in minor units: a bottle of 100 for 3.50 is 7/2 a tablet."""


class EarlierPrices(Discreet, kw_only=True):
    """The price at which this facility last sold each item, and its last fee."""

    currency: str
    lines: dict[str, PaidLine]
    """By item, the line on which it was sold last."""
    fee: int | None


def list_prices(
    desk: Desk, book: Book, item: str, rows: Sequence[Medicine], code: str = ""
) -> tuple[str, UnitPrices]:
    """Look up an item's name and exact unit price per currency in official or insurers' lists.

    An authority's list comes first. ``code`` is the medicine's, if its record has one; else the
    name must mean one row.
    """
    state, place, day = desk.state(), own_place(desk), desk.days.this_day()
    if re.fullmatch(r"[0-9]{8,14}", item):
        gtin = item.zfill(14)
        product, price = product_of(state, gtin), listed_price(state, gtin, place, day)
        if product or price:
            return product.name if product else "", {price.currency: price.amount} if price else {}
    whole = spelled_out(rows, item)
    name = whole * (whole != item)
    if loose := loose_price(state, _codes(rows, code, whole), place, day):
        return name, {loose.currency: loose.of_one}
    called, prices = _insurers_prices(desk, book, item)
    return called or name, prices


def _codes(rows: Sequence[Medicine], code: str, name: str) -> list[str]:
    """The codes under which a medicine's price may stand."""
    found = [each for each in rows if each.code == code] or without_twins(meant(rows, name))
    return [each.code for each in twins_of(rows, found[0])] if len(found) == 1 else []


def _insurers_prices(desk: Desk, book: Book, item: str) -> tuple[str, UnitPrices]:
    """The highest price in the insurance products that this place has signed."""
    place, day = own_place(desk), desk.days.this_day()
    name, prices = "", UnitPrices()
    for insurer, code in dict.fromkeys((e.insurer, e.code) for e in book.products()):
        signed = book.in_force(insurer, code, place, day)
        known = signed.by_word.get(item.casefold()) if signed else None
        amount = signed.price(known, signed.places[place], day) if signed and known else None
        if signed and known and amount is not None:
            name = known.name
            prices[signed.currency] = max(amount, prices.get(signed.currency, 0))
    return name, prices


def of_line(listed: int | Fraction | None, quantity: int) -> tuple[int | None, int | None]:
    """For a receipt: the unit price, rounded up, and the exact price of the line."""
    return (None, None) if listed is None else (ceil(listed), line_price(listed, quantity))


def earlier_prices(
    desk: Desk, receipts: ReceiptBook, currency: str, wanted: Collection[str] | None = None
) -> EarlierPrices:
    """Look up what this facility last charged for the ``wanted`` items, from its receipts.

    Only sales in ``currency`` count; if that is empty, the latest sale's currency is used.
    """
    latest = (
        "key IN (SELECT key FROM patient_receipt WHERE place = ? AND length(claim) = 0"
        " ORDER BY time DESC LIMIT ?)"
    )
    rows = issued(desk, latest, own_place(desk), REMEMBERED)
    found, fees = dict[str, PaidLine](), list[int]()
    for number, (_, sale) in enumerate(receipts.standing(reversed(rows))):
        if sale.currency == (currency := currency or sale.currency):
            sold = {line.item: line for line in sale.lines if line.quantity and line.paid >= 0}
            fees += [sold[FEE].paid] if FEE in sold and number < FEE_SALES else []
            found = sold | found
        if number >= FEE_SALES and wanted is not None and all(each in found for each in wanted):
            break
    return EarlierPrices(currency=currency, lines=found, fee=usual_fee(fees))
