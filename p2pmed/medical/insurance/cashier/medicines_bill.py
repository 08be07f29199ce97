"""Builds a visit's bill from a caller-supplied list of medicines, for ``cashier.visit_bill``.

It reads no record. New programs use ``cashier.bill_of``, which has all of a visit's charges.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, ClassVar

from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.care.visits import CONSULTATION_FEE_TEXT
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.insurance.cashier.answers import PatientReceipt, ReceiptLine
from p2pmed.medical.insurance.cashier.formatters import METHODS
from p2pmed.medical.insurance.cashier.prices import SalePrices, UnitPrices, list_prices
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook
from p2pmed.medical.insurance.cashier.visit_bill import ITEM_MAX
from p2pmed.medical.supply.medicines.formulary import medicines_at
from p2pmed.medical.supply.prices import line_price
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext


class MedicineCharge(Redacted, kw_only=True):
    """One line of a patient's bill: the charge for one medicine, or the fee for the visit."""

    item: str
    quantity: int
    amount: int | None = None
    """What was paid; before that the list's price, or else this facility's own."""
    is_paid: bool = False


class MedicinesBill(Redacted, kw_only=True):
    """What a patient pays for some medicines and the fee of a visit."""

    names: tuple[bytes, ...]
    """What receipts call the visit; a new one takes the first."""
    currency: str
    charges: tuple[MedicineCharge, ...]
    """The fee is the last."""
    others: tuple[ReceiptLine, ...]
    """What else its receipts have."""
    receipts: tuple[PatientReceipt, ...]
    """Those that are not cancelled."""
    is_insured: bool
    is_claimed: bool
    methods: ClassVar = METHODS

    @property
    def name(self) -> bytes:
        """All of ``names`` in one, for a form."""
        return b"".join(self.names)

    @property
    def is_open(self) -> bool:
        """Whether the bill is neither claimed from an insurer nor fully paid."""
        is_paid = self.receipts and all(each.is_paid for each in self.charges[:-1])
        return not (self.is_claimed or is_paid)

    @property
    def due(self) -> int | None:
        """What is proposed; ``None`` while a medicine has no price."""
        if any(each.amount is None for each in self.charges[:-1]):
            return None
        return sum(each.amount or 0 for each in self.charges if not each.is_paid)


def medicines_bill(
    node: CashierContext,
    book: ReceiptBook,
    names: tuple[bytes, ...],
    given: Sequence[tuple[str, str, int]],
    *,
    is_claimed: bool,
) -> MedicinesBill:
    """Build a bill that compares the medicines in ``given`` with the visit's receipts.

    Raises ``Denied`` if this device cannot decrypt one of the receipts.
    """
    book.all_of(rows := book.of_visit(names))
    receipts = tuple(book.opened(rows))
    listed = [*_listed(node, (*given, (CONSULTATION_FEE_TEXT, "", 1)))]
    known = [*(e.currency for e in receipts), *(name for _, prices, _ in listed for name in prices)]
    sales = SalePrices(node, book)
    currency = (*known, country_of(node.desk).currency)[0] or sales.currency()
    left, charges = [line for each in receipts for line in each.lines], []
    for charge, prices, items in listed:
        count = charge.quantity
        if currency in prices:
            amount: int | None = line_price(prices[currency], count)
        else:
            amount = sales.amount(charge.item, count, currency)
        if paid := next((e for e in left if e.item in items and e.quantity == count), None):
            left.remove(paid)
        charges.append(replace(charge, amount=paid.paid if paid else amount, is_paid=bool(paid)))
    return MedicinesBill(
        names=names,
        currency=currency,
        charges=tuple(charges),
        others=tuple(left),
        receipts=receipts,
        is_insured=len(names) > 1,
        is_claimed=is_claimed,
    )


def _listed(
    node: CashierContext, given: Sequence[tuple[str, str, int]]
) -> Iterator[tuple[MedicineCharge, UnitPrices, tuple[str, ...]]]:
    """Each charge with its list prices by currency, and what a receipt may call it."""
    desk, book = node.desk, node.scheme.book
    rows = [*medicines_at(desk.state(), own_place(desk)).values()]
    for name, gtin, count in given:
        short = name[:ITEM_MAX].strip()
        item = gtin if gtin and list_prices(desk, book, gtin, rows)[1] else short
        called, prices = list_prices(desk, book, item, rows)
        printed = "" if hinted_restriction(item) or hinted_restriction(called) else item
        yield MedicineCharge(item=item, quantity=count), prices, (printed, short, gtin or short)
