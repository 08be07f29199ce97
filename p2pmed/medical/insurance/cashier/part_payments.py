"""Keep the rest of a bill as a debt when a patient pays only a part. Pure.

The receipt has every item at its full price, which it so fixes, and a further line that subtracts
what is not paid yet. Later receipts pay or waive that. These lines are only added up, so any
receipt can be cancelled.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.medical.insurance.cashier.answers import BillLine, VisitBill
from p2pmed.medical.insurance.cashier.rules import PaidLine
from p2pmed.sentences import say
from p2pmed.values import replace

OWED: Final = "#owed"
WAIVED: Final = "#waived"
BALANCES: Final = (OWED, WAIVED)
"""The items of a receipt that are neither goods nor care."""
NOT_PAID: Final = "Not paid yet"
PAID_AHEAD: Final = "Paid for the visit"
PAID_BEFORE: Final = PaidLine(OWED, "Paid before", 0, None, 0, None, 0)
"""Marks a receipt whose lines are at 0 because another receipt took their money."""


class AmountLowered(Invalid):
    """A cashier typed less than the bill says, and must say whether the rest is still owed."""

    asks_about_rest = True


def without_discounts(bill: VisitBill, typed: VisitBill, answer: str) -> tuple[VisitBill, int]:
    """Return the bill to sign, and how much of it stays owed because of lowered amounts.

    They are discounts unless ``answer`` is ``owed``; ``ask`` raises ``AmountLowered``.
    """
    lines, rest = [*typed.lines], 0
    for at, line in enumerate(bill.lines):
        if line.left > lines[at].left:
            rest += line.left - lines[at].left
            lines[at] = line
    if rest and answer == "ask":
        less = money_text(rest, typed.currency)
        raise AmountLowered(say("That is {0} less than the bill. Is the rest still owed?", less))
    return (replace(typed, lines=tuple(lines)), rest) if answer == "owed" else (typed, 0)


def rest_after(amount: str, total: int, currency: str) -> int:
    """What is left of ``total`` after a typed amount. Raises ``Invalid`` if that is too much."""
    if (rest := total - minor_units(amount.strip(), currency)) < 0:
        raise Invalid(say("only {0} is left to pay", money_text(max(0, total), currency)))
    return rest


def deferred(amount: int) -> PaidLine:
    """The receipt's line for what the patient pays later."""
    return balance(OWED, NOT_PAID, -amount)


def is_deferred(line: PaidLine) -> bool:
    """Whether a receipt's line is for what the patient pays later."""
    return (line.item, line.name) == (OWED, NOT_PAID)


def balance_lines(sales: Sequence[PaidLine], others: Sequence[BillLine]) -> Iterator[BillLine]:
    """Yield a bill's lines for what was waived, and for what is still owed."""
    owed, waived = (-sum(e.paid for e in sales if e.item == item) for item in BALANCES)
    if waived:
        # After a correction nobody gets back more than she has paid.
        due = -min(waived, sum(each.due or 0 for each in others))
        yield BillLine(kind="other", item=WAIVED, name="Waived", due=due, paid=-waived)
    if owed:
        # It is negative once the receipt that made a debt is cancelled, and a later one is not.
        name, units = (NOT_PAID, 1) if owed > 0 else ("Paid before", 0)
        yield BillLine(kind="other", item=OWED, name=name, due=0, paid=-owed, unpaid_units=units)


def debt_payment(line: BillLine, paid: int) -> Iterator[PaidLine]:
    """Yield the receipt's lines that pay a debt, and waive that by which it was lowered."""
    waived = max(0, -(line.due or 0))
    yield balance(OWED, "Earlier debt", paid + waived)
    if waived:
        yield balance(WAIVED, "Waived", -waived)


def balance(item: str, name: str, amount: int) -> PaidLine:
    """A receipt's line of one of the ``BALANCES``."""
    return PaidLine(item, name, 0, None, 0, None, amount)
