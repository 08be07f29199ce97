"""Tell the cashier of a price that may be mistyped, and of money that was taken at one.

Rule: a receipt fixes its price, so these notes change no amount.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.insurance.cashier.answers import (
    BillLine,
    PatientReceipt,
    ReceiptLine,
    VisitBill,
)
from p2pmed.medical.insurance.cashier.prices import priced_item
from p2pmed.medical.insurance.cashier.rules import PaidLine
from p2pmed.medical.insurance.cashier.visit_bill import PricedCharge
from p2pmed.medical.supply.medicines.formulary import medicines_at
from p2pmed.medical.supply.prices import (
    PriceMistake,
    line_price,
    mistakes_at,
    price_text,
    unit_gtin,
)
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.medical.insurance.cashier.receipts import ReceiptBook

LISTED_DAYS: Final = 31
"""So long after a price was called a mistake, what was paid at it is listed."""


def changed_prices(
    charges: Sequence[PricedCharge], lines: Sequence[BillLine], currency: str
) -> dict[bytes, str]:
    """By record, a note for each unpaid line whose list price changed later that day.

    A restricted line gets none where its name is hidden: two list prices would tell the medicine.
    """
    unpaid = {e.record for e in lines if e.unpaid_units == e.quantity and not e.is_claimed}
    return {
        each.found.charge.record: say(
            "The price of {0} changed that day from {1} to {2}. If the first was a mistake, "
            "{3} is due in place of {4}.",
            each.name,
            *(price_text(e.listed or 0, currency) for e in (each, each.later)),
            *(money_text(e.proposed or 0, currency) for e in (each.later, each)),
        )
        for each in charges
        if each.name and each.later and each.found.charge.record in unpaid
    }


class Mistakes:
    """The prices that were lately called a mistake for this place. Make one for each request."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk
        found = mistakes_at(desk.state(), own_place(desk))
        last = {(each.gtin, each.entry): each.right for each in found}
        self.recent = [
            replace(each, right=last[each.gtin, each.entry])
            for each in found
            if each.right.since + LISTED_DAYS > desk.days.this_day()
        ]

    def on_bill(
        self, charges: Sequence[PricedCharge], sold: Sequence[PaidLine], currency: str
    ) -> Iterator[str]:
        """Yield a note for each charge that was paid at a mistyped list price."""
        for priced in (each for each in charges if self.recent and each.listed is not None):
            for line in (each for each in sold if each.item in priced.items and _is_payment(each)):
                right = line_price(priced.listed or 0, line.quantity)
                if line.paid != right and any(_explains(e, line.due, right) for e in self.recent):
                    note = _paid_wrongly(priced.name, line.paid, right, currency)
                    yield say("{0} Cancel the receipt, and sign a new one.", note)

    def on_closed_bill(self, bill: VisitBill) -> Iterator[str]:
        """Yield the same for a bill whose record has closed: only its receipts know the prices."""
        lines = (line for receipt in bill.receipts if not receipt.claim for line in receipt.lines)
        wrong = [
            (e, right) for e in lines if (right := self._right_amount(e)) not in (None, e.paid)
        ]
        due = bill.left + sum(each.total for each in bill.receipts)
        due += sum((right or 0) - line.paid for line, right in wrong)
        for line, right in wrong:
            yield say(
                "{0} The whole bill should be {1}: cancel its receipts, and sign a new one for "
                "that amount.",
                _paid_wrongly(line.name, line.paid, right or 0, bill.currency),
                money_text(due, bill.currency),
            )

    def in_sales(
        self, book: ReceiptBook, but: Iterable[bytes]
    ) -> Iterator[tuple[PatientReceipt, list[str]]]:
        """Yield each sale since the first mistake with its notes, but for those of ``but``."""
        if not self.recent:
            return
        desk, listed = self._desk, {*but}
        since_ms = desk.days.begins_ms(min(each.wrong.since for each in self.recent))
        rows = (e for e in book.between(since_ms, 2**62) if not e[1].body.claim)
        for receipt in book.opened(e for e in rows if e[0] not in listed):
            notes = [] if receipt.cancelled else [*self._in_sale(receipt)]
            yield receipt, [] if notes and book.has_corrected_amount(receipt.id) else notes

    def _in_sale(self, receipt: PatientReceipt) -> Iterator[str]:
        for line in receipt.lines:
            if (right := self._right_amount(line)) is not None and right != line.paid:
                note = _paid_wrongly(line.name, line.paid, right, receipt.currency)
                # Cancelling a sale would put the buyer's goods back into the stock.
                note = say("{0} Correct the amount on its receipt.", note)
                yield say("Receipt {0} of {1}: {2}", receipt.full_number, receipt.day, note)

    def _right_amount(self, line: ReceiptLine) -> int | None:
        """What a sale's line costs after a correction; ``None`` if none concerns it."""
        fitting = [e for e in self.recent if line.due == line_price(e.wrong.of_one, line.quantity)]
        if not (fitting and _is_payment(line)):
            return None
        rows = [*medicines_at(self._desk.state(), own_place(self._desk)).values()]
        item = priced_item(line.item, rows)
        own = (e for e in fitting if e.gtin in (item.gtin, *map(unit_gtin, item.codes)))
        return next((line_price(each.right.of_one, line.quantity) for each in own), None)


def _is_payment(line: PaidLine | ReceiptLine) -> bool:
    """Whether a line is neither a refund nor waived; the mistyped price itself may be 0."""
    return line.paid > 0 or line.paid == line.due


def _explains(mistake: PriceMistake, then: int | None, now: int) -> bool:
    """Whether a line's list price has moved as the correction did, but for rounding.

    A line may be unnamed, or a pack that costs what its contents do, so only the ratio tells.
    """
    wrong, right = mistake.wrong.of_one, mistake.right.of_one
    return then is not None and then != now and abs(then * right - now * wrong) <= max(wrong, right)


def _paid_wrongly(name: str, paid: int, right: int, currency: str) -> str:
    return say(
        "{0} was paid at a mistyped price: {1} in place of {2}.",
        name or say("closed"),
        money_text(paid, currency),
        money_text(right, currency),
    )
