"""Find the open hand-overs for which a sale pays, if the sale only takes the money.

Rule: a line settles a hand-over of this place and day only if a single bill has an equal one.
Otherwise the cashier is told which bills stay open.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Sequence
from typing import TypeAlias

from p2pmed.medical.insurance.cashier.receipts import Settlement
from p2pmed.medical.insurance.cashier.rules import Paid, PaidLine, ReceiptShare
from p2pmed.medical.insurance.cashier.settlements import OpenHandOver
from p2pmed.medical.insurance.cashier.visit_bill import spread
from p2pmed.sentences import joined, say, say_check

Counted: TypeAlias = Callable[[str, int], tuple[str, int]]
"""Gives the product and the number of units that an item's name and quantity mean."""


class SaleMatch:
    """Compares one sale with the open hand-overs."""

    def __init__(
        self, sale: Paid, hand_overs: Sequence[OpenHandOver], counted: Counted, *, may_settle: bool
    ) -> None:
        self._sale, self._counted, self._may_settle = sale, counted, may_settle
        self._open = {
            each: counted(_item(each), each.line.quantity)
            for each in hand_overs
            if each.bill.currency in ("", sale.currency)
        }
        self.settles: list[Settlement] = []
        self.to_do: list[str] = []
        self.named: set[bytes] = set()
        """The patients and customers whom ``to_do`` names."""

    def match(self, items: Sequence[str]) -> None:
        """Fill the results. ``items`` are as they were typed: a receipt names no secret one."""
        lines = [*zip(items, self._sale.lines, strict=True)]
        # If several people got one of its medicines, only one of them may have got them all.
        each_line = [set(found) for each in lines if (found := self._equal(*each))]
        with_all = set.intersection(*each_line) if each_line else set()
        for item, line in lines:
            equal = self._equal(item, line)
            fitting = [some for bill, some in equal.items() if bill in with_all or not with_all]
            if len(fitting) == 1 and self._may_settle:
                self._settle(item, line, fitting[0])
            elif left := [some[0] for some in fitting or self._same_product(item, line).values()]:
                self.to_do.append(
                    say_check(
                        "CAREFUL: {0} is still unpaid on the bill of {1}. If this sale paid for "
                        "it, open that bill, and press “It was paid before”.",
                        item,
                        joined(", ", [*map(self._whose, left)]),
                    )
                )

    def _same_product(self, item: str, line: PaidLine) -> dict[bytes, list[OpenHandOver]]:
        found, product = defaultdict(list), self._counted(item, line.quantity)[0]
        for each, (its, _) in self._open.items():
            if its == product:
                found[each.bill.visit].append(each)
        return found

    def _equal(self, item: str, line: PaidLine) -> dict[bytes, list[OpenHandOver]]:
        """By bill, the hand-over that equals a line, or those that do so together."""
        found, units = {}, self._counted(item, line.quantity)[1]
        for bill, some in self._same_product(item, line).items():
            choices = (*([each] for each in some), some)
            if equal := [e for e in choices if sum(self._open[one][1] for one in e) == units]:
                found[bill] = equal[0]
        return found

    def _settle(self, item: str, line: PaidLine, hand_overs: Sequence[OpenHandOver]) -> None:
        units = [self._open.pop(each)[1] for each in hand_overs]
        shares = spread(line.paid, [line.paid * each // sum(units) for each in units])
        for each, paid in zip(hand_overs, shares, strict=True):
            due = line.due if len(units) == 1 else None
            own = PaidLine(each.line.item, each.line.name, each.line.quantity, None, 0, due, paid)
            self.settles.append(
                Settlement(secret=each.secret, settled=ReceiptShare(self._sale.currency, own))
            )
        self.to_do.append(
            say("{0} is now paid on the bill of {1}.", item, self._whose(hand_overs[0]))
        )

    def _whose(self, hand_over: OpenHandOver) -> str:
        """The bill's name and id. The name would tell who got a restricted medicine."""
        bill = hand_over.bill
        if not (hand_over.line.name and bill.patient_name):
            return say("a patient")
        self.named.add(bill.patient)
        return f"{bill.patient_name} ({bill.patient.hex()[:8]})"


def _item(hand_over: OpenHandOver) -> str:
    charge = hand_over.charge
    return charge.gtins[0] if charge.is_whole_pack else charge.name
