"""Returns, corrects or cancels a receipt that has been signed."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from itertools import zip_longest
from typing import TYPE_CHECKING

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.columns import money_text
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.functions.typed_numbers import minor_units, whole_number
from p2pmed.medical.care.visits import CONSULTATION_FEE_TEXT
from p2pmed.medical.insurance.cashier.answers import Cancelled
from p2pmed.medical.insurance.cashier.counter import SoldGoods, draft_of
from p2pmed.medical.insurance.cashier.follow_ups import (
    AMOUNT,
    RETURN,
    ReceiptNow,
    follow_up_name,
    kind_of,
    sale_name,
)
from p2pmed.medical.insurance.cashier.kept_lots import KeptLots
from p2pmed.medical.insurance.cashier.receipts import SEE, ReceiptBook, UnsignedReceipt
from p2pmed.medical.insurance.cashier.returned_goods import ReturnedGoods
from p2pmed.medical.insurance.cashier.rules import SETTLED_BY, CancelReceipt, Method, ReceiptContent
from p2pmed.medical.insurance.cashier.views import issued
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext


class AfterSale:
    """One standing receipt of this facility, with its returns and corrections."""

    def __init__(self, node: CashierContext, book: ReceiptBook, receipt: bytes) -> None:
        """Raises ``Conflict`` if it was cancelled, and ``Denied`` if it does not open here."""
        self._node, self._desk, self._book, self._id = node, node.desk, book, receipt
        if book.is_cancelled(receipt):
            raise Conflict("this receipt has already been cancelled")
        found = [*book.standing(issued(node.desk, "key = ?", receipt))]
        if not found or found[0][0].place not in book.places():
            error = NotFound if node.desk.find(receipt) is None else Denied
            raise error("this computer has no access to this receipt")
        self._row, self._paid = found[0]
        self._key = book.key_of(self._row)
        self._goods = ReturnedGoods(node, self._key)
        rows = book.of_visit([follow_up_name(self._key)])
        opened = book.all_of(rows)
        later = [paid for _, paid in opened]
        self._returns = {book.key_of(row): e for row, e in opened if kind_of(e) == RETURN}
        self._later = dict(zip((key for key, _ in rows), map(kind_of, later), strict=True))
        shown = book.shown(receipt, self._row, self._key)
        assert shown is not None  # it has opened
        self._number = shown.full_number
        # An entry that was restricted since has lost its name.
        lines = (
            self._paid.lines
            if shown.code
            else [replace(e, item="", name="") for e in self._paid.lines]
        )
        first = replace(self._paid, lines=tuple(lines))
        self.now = ReceiptNow(first, shown.full_number, later, node.desk.days.this_day())
        self.kind = kind_of(self._paid)

    @property
    def is_sale(self) -> bool:
        """Whether it is a sale at the counter, and so belongs to no bill."""
        if self._row.body.claim or self.kind or any(SETTLED_BY.scan(self._desk.state(), self._id)):
            return False
        if self._row.body.visit == sale_name(self._key):
            return True
        # Before 0.9.0 only its goods tell it from the receipt of a bill, whose charges come first.
        first = self._paid.lines[0]
        is_alone = len(self._book.of_visit([self._row.body.visit])) == 1
        return is_alone and first.item != CONSULTATION_FEE_TEXT and self._goods.has_goods(0)

    @cached_property
    def lots(self) -> KeptLots:
        """Of a sale, the lots that the buyer still has."""
        return KeptLots(self._node, self._key, self._paid, self._returns)

    def _must_be_sale(self) -> None:
        if not self.is_sale:
            raise Conflict(
                say("this receipt is not for a sale at the counter"),
                hint=say("correct the visit and sign its bill again, or else cancel the receipt"),
            )

    async def returned(
        self,
        lines: Sequence[str],
        lots: Sequence[str],
        method: Method | None,
        reference: str,
        *,
        restock: bool,
    ) -> tuple[UnsignedReceipt, list[str]]:
        """The receipt for typed ``LINE:QUANTITY:AMOUNT``, and what becomes of the goods."""
        self._must_be_sale()
        back, named = dict[int, tuple[int, int | None]](), dict[int, str]()
        if len(lots) > len(lines):
            raise Invalid(
                say("more lot numbers were entered than there are returned items"), field="lots"
            )
        for text, lot in zip_longest(lines, lots, fillvalue=""):
            item, count, amount = [*map(str.strip, text.rsplit(":", 2)), "", ""][:3]
            if (at := self.now.line_of(item)) in back:
                raise Invalid(say("line {0} is named twice", at + 1))
            named[at] = self.lots.named(at, lot.strip())
            units = self._units(at, count, named[at])
            back[at] = units, self._amount(at, amount) if amount else None
        if not back:
            raise Invalid("the quantity is missing", hint="write a whole number")
        paid = validated_body(lambda: replace(self.now.returned(back, method), reference=reference))
        for at, (units, _) in back.items():
            line = self.now.lines[at]
            loose = self.lots.coming_back(at, units, named[at], is_all=units >= line.quantity)
            self._goods.take_back(at, line, loose, restock=restock)
        receipt = replace(
            self._follow_up(paid), key=self._goods.key, drafts=await self._goods.drafts()
        )
        return receipt, self._goods.notes

    def _units(self, at: int, count: str, lot: str) -> int:
        line, where = self.now.lines[at], say("line {0}", at + 1)
        if count[-1:].isalpha():  # such as 1 box
            count = SoldGoods(self._node, is_answered=True).in_units(line.item, count, lot)
        units = whole_number(count, where) if count else max(1, line.quantity)
        if not units:
            raise Invalid(
                say("{0}: {1}", where, say("the quantity is missing")), hint="write a whole number"
            )
        return units

    def _amount(self, at: int, text: str) -> int:
        return minor_units(text, self._paid.currency, say("line {0}", at + 1))

    def corrected(
        self, prices: Sequence[str], method: Method | None, reference: str
    ) -> list[UnsignedReceipt]:
        """The receipts for typed ``LINE:AMOUNT``, and for another means of payment."""
        if self.kind not in ("", RETURN):
            raise Conflict(
                say("this receipt is a correction"),
                hint=say("correct the original receipt instead"),
            )
        amounts = dict[int, int]()
        for item, _, amount in (each.rpartition(":") for each in prices):
            self._must_be_sale()
            at = self.now.line_of(item.strip())
            amounts[at] = self._amount(at, amount.strip())
        if not (found := self.now.corrected(amounts, method, reference)):
            raise Conflict(say("nothing was changed: the receipt already has these details"))
        return [*map(self._follow_up, found)]

    def _follow_up(self, paid: ReceiptContent) -> UnsignedReceipt:
        return UnsignedReceipt(paid=paid, visit=follow_up_name(self._key))

    def cancel_result(self) -> list[str]:
        """What ``cancel`` would do to today's takings and to the stock."""
        total = sum(line.paid for line in self.now.lines)
        money = money_text(abs(total), self._paid.currency)
        takings = (
            say(
                "Receipt {0} will be cancelled. Today’s total will fall by {1}.",
                self._number,
                money,
            )
            if total >= 0
            else say(
                "Receipt {0} will be cancelled. Today’s total will rise by {1}.",
                self._number,
                money,
            )
        )
        return [takings, *self._goods.cancel_result(self._paid).lines]

    async def cancel(self, cancel: CancelReceipt) -> Cancelled:
        """Cancel it with its corrections, and put its goods back."""
        if RETURN in self._later.values():
            raise Conflict(
                "a refund was made on this receipt", hint="cancel the refund's receipt first"
            )
        if self.kind not in ("", RETURN, AMOUNT):
            raise Conflict(
                say("this receipt is a correction"),
                hint=say("correct the original receipt instead"),
            )
        cancels = [cancel, *(replace(cancel, receipt=each) for each in self._later)]
        drafts = [await draft_of(self._node, each) for each in cancels]
        drafts += self._book.reversals(cancels)
        is_late = self._book.is_of_earlier_day(self._row)
        if self.kind == RETURN:
            first = self._first_key()
            receipt = await self._goods.cancel_return(drafts, self._paid, first, is_late=is_late)
        else:
            receipt = await self._goods.cancel(drafts, self._paid, is_late=is_late)
        await self._desk.catch_up()
        rows = (e for one in cancels for e in self._book.reversal(one.receipt, self._row))
        return Cancelled(
            receipt=receipt,
            goods=tuple(self._goods.notes),
            reversals=tuple(self._book.opened(rows)),
        )

    def _first_key(self) -> bytes:
        """The key of the sale that this return belongs to, by the number that it names."""
        number = int(self._paid.lines[-1].name.rpartition("-")[2])
        for _, row in issued(self._desk, "number = ?", number):
            if follow_up_name(first := self._book.key_of(row)) == self._row.body.visit:
                return first
        raise Conflict(say("this computer cannot open the receipt of the sale"), hint=SEE)
