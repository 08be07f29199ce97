"""Works out the receipts by which a signed one is returned in part, or corrected. Pure.

They are receipts of today, so no closed day changes. All of them bear a name that is derived from
the first receipt's key. Their last line says what they are and names that receipt; the lines before
it stand in its order. Implements ``spec/payments.md``, "Returns and corrections".
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import Final

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.columns import money_text
from p2pmed.medical.insurance.cashier.part_payments import balance
from p2pmed.medical.insurance.cashier.rules import Method, PaidLine, ReceiptContent
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.hashing import labelled_digest

RETURN: Final = "#return"
AMOUNT: Final = "#amount"
PAID_BY: Final = "#paid-by"
NOT_PAID_BY: Final = "#not-paid-by"
REVERSAL: Final = "#reversal"
FOLLOW_UPS: Final = (RETURN, AMOUNT, PAID_BY, NOT_PAID_BY, REVERSAL)


def sale_name(key: bytes) -> bytes:
    """What a sale at the counter has in place of a visit's name, by the receipt's key."""
    return labelled_digest("receipt visit", b"sale" + key)[:16]


def follow_up_name(key: bytes) -> bytes:
    """The same for the returns and corrections of the receipt with this key."""
    return labelled_digest("receipt visit", b"after" + key)[:16]


def reversal_name(receipt: bytes) -> bytes:
    """The same for the reversal of the receipt with this id."""
    return labelled_digest("receipt visit", b"reversal" + receipt)[:16]


def reversal_of(paid: ReceiptContent, number: str, day: int) -> ReceiptContent:
    """The receipt that takes a cancelled receipt's money out of the takings of a later ``day``."""
    mark = balance(REVERSAL, number, -sum(each.paid for each in paid.lines))
    return ReceiptContent(day, paid.currency, paid.method, "", 0, True, (mark,))


def kind_of(paid: ReceiptContent) -> str:
    """One of ``FOLLOW_UPS``; empty for any other receipt."""
    return paid.lines[-1].item if paid.lines[-1].item in FOLLOW_UPS else ""


def without_blanks(paid: ReceiptContent) -> ReceiptContent:
    """For display: a follow-up without the lines that it leaves as they are."""
    if not kind_of(paid):
        return paid
    *lines, mark = paid.lines
    return replace(paid, lines=(*(each for each in lines if each.quantity or each.paid), mark))


class ReceiptNow:
    """A receipt as its follow-ups have left it."""

    def __init__(
        self, first: ReceiptContent, number: str, later: Sequence[ReceiptContent], day: int
    ) -> None:
        """``later`` are its standing follow-ups, oldest first; ``day`` is today."""
        self._first, self._number, self._day = first, number, day
        self.lines, self.method = [*first.lines], first.method
        """What the buyer has kept of each line and paid for it; and by which means."""
        self._taken = sum(each.paid for each in first.lines)
        for paid in later:
            self._apply(paid)

    def _apply(self, paid: ReceiptContent) -> None:
        if kind_of(paid) == PAID_BY:
            self.method = paid.method
        for at, each in enumerate(paid.lines[:-1]):
            line = self.lines[at]
            kept = line.quantity - each.quantity
            self.lines[at] = replace(line, quantity=kept, paid=line.paid + each.paid)
            self._taken += each.paid if kind_of(paid) == AMOUNT else 0

    def line_of(self, text: str) -> int:
        """The position of the line with this number, counted from 1, or with this name."""
        if text.isdecimal() and len(text) < 4 and 0 < int(text) <= len(self.lines):
            return int(text) - 1
        names = [(each.item.casefold(), each.name.casefold()) for each in self.lines]
        found = [at for at, both in enumerate(names) if text and text.casefold() in both]
        if len(found) != 1:
            raise Invalid(
                say("which line of the receipt is {0}?", repr(text)), hint="enter the line's number"
            )
        return found[0]

    def returned(
        self, back: Mapping[int, tuple[int, int | None]], method: Method | None
    ) -> ReceiptContent:
        """By line, the units that come back and their refund; without one, their share."""
        lines = self._blank()
        for at, (units, refund) in back.items():
            line, where = self.lines[at], say("line {0}", at + 1)
            if units > line.quantity:
                raise Conflict(say("{0}: at most {1} can still be returned", where, line.quantity))
            if refund is None:
                refund = int(Fraction(line.paid * units, line.quantity) + Fraction(1, 2))
            if refund > line.paid:
                paid = say("only {0} was paid", money_text(line.paid, self._first.currency))
                raise Invalid(say("{0}: {1}", where, paid))
            lines[at] = replace(lines[at], quantity=units, paid=-refund)
        return self._receipt(RETURN, lines, method or self.method)

    def corrected(
        self, amounts: Mapping[int, int], method: Method | None, reference: str
    ) -> list[ReceiptContent]:
        """The receipts that give lines other ``amounts``, and move the money to another means."""
        found = list[ReceiptContent]()
        if method not in (None, self.method):
            found += (
                replace(self._receipt(PAID_BY, [], method, self._taken), reference=reference),
                self._receipt(NOT_PAID_BY, [], self.method, -self._taken),
            )
        lines = self._blank()
        for at, amount in amounts.items():
            more, space = amount - self.lines[at].paid, self._price_margin(at)
            lines[at] = replace(lines[at], paid=more, due=space if more > 0 else None)
        if any(each.paid for each in lines):
            found.append(self._receipt(AMOUNT, lines, method or self.method))
        return found

    def _price_margin(self, at: int) -> int | None:
        """How much more a line may cost by its list price."""
        first, now = self._first.lines[at], self.lines[at]
        if first.due is None or not first.quantity:
            return None
        return max(0, -(-first.due * now.quantity // first.quantity) - now.paid)

    def _blank(self) -> list[PaidLine]:
        return [replace(each, quantity=0, listed=None, due=None, paid=0) for each in self.lines]

    def _receipt(
        self, kind: str, lines: list[PaidLine], method: Method, amount: int = 0
    ) -> ReceiptContent:
        mark = balance(kind, self._number, amount)
        return ReceiptContent(self._day, self._first.currency, method, "", 0, True, (*lines, mark))
