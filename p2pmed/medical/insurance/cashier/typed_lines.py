"""Read the lines and prices that a cashier types. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from fractions import Fraction

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.typed_numbers import minor_units, whole_number
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.insurance.cashier.answers import BillLine, VisitBill
from p2pmed.medical.insurance.cashier.prices import of_line
from p2pmed.medical.insurance.cashier.receipts import SEE
from p2pmed.medical.insurance.cashier.rules import PaidLine
from p2pmed.medical.insurance.cashier.visit_bill import UNNAMED
from p2pmed.medical.supply.medicines import Medicine
from p2pmed.medical.supply.medicines.formulary import fitting, meant, unlisted
from p2pmed.sentences import say
from p2pmed.values import replace


def _printed(item: str, name: str) -> tuple[str, str]:
    """A sold item and its name; neither if they tell a secret, as on a claim's receipt.

    A sale's line is typed at the desk and refers to no record, so it has no sealed category.
    """
    is_secret = any(hinted_restriction(each) for each in (item, name))
    return ("", "") if is_secret else (item, name or item)


def sold_line(
    number: int,
    parts: Sequence[str],
    name: str,
    price: int | Fraction | None,
    currency: str,
    rows: Sequence[Medicine],
) -> PaidLine:
    """Build a sale's line from its item, count and amount; ``price`` is the list's for one unit."""
    item, count, amount = parts
    where, is_open = say("line {0}", number), price is None and not amount
    quantity = whole_number(count or "1", where)
    if is_open and item and not (name or meant(rows, item)) and fitting(rows, item):
        raise unlisted(rows, item)
    if not item or not quantity:
        raise Invalid(say("Line {0} needs an item, and a quantity of 1 or more.", number))
    if is_open:
        raise Invalid(say("{0} has no price yet", item), hint="enter a price; 0 if it is free")
    listed, due = of_line(price, quantity)
    taken = minor_units(amount, currency, where) if amount else due
    assert taken is not None  # the line is not open
    return PaidLine(*_printed(item, name), quantity, listed, 0, due, taken)


def with_prices(bill: VisitBill, prices: Sequence[str]) -> VisitBill:
    """A bill with the typed prices, in their order; another item becomes a further line."""
    lines, priced = list(bill.lines), set[int]()
    for number, text in enumerate(prices, 1):
        item, _, amount = (each.strip() for each in text.rpartition(":"))
        if not item or not amount:
            raise Invalid(say("Line {0} needs an item and an amount.", number))
        price = minor_units(amount, bill.currency, say("line {0}", number))
        called = item.casefold()
        same = [n for n, e in enumerate(lines) if called in (e.item.casefold(), e.name.casefold())]
        at = next((n for n in same if lines[n].unpaid_units and n not in priced), None)
        if at is not None:
            lines[at] = replace(lines[at], due=lines[at].paid + price)
        elif any(lines[n].record for n in same):
            raise Conflict(
                say("line {0} is already paid, or claimed from the insurer", number), hint=SEE
            )
        else:
            item, name = _printed(item, item)
            lines.append(BillLine(kind="other", item=item, name=name, due=price, unpaid_units=1))
        priced.add(len(lines) - 1 if at is None else at)
    if missing := next((each for each in lines if each.needs_price), None):
        raise _no_price(missing)
    return replace(bill, lines=tuple(lines))


def _no_price(line: BillLine) -> Invalid:
    if line.name or not line.item.startswith(UNNAMED):
        reported = say("{0} has no price yet", line.name or line.item)
        return Invalid(reported, hint="enter a price; 0 if it is free")
    # Its name is restricted or hidden from this reader, so only its code can name it.
    hint = say("enter a price (--price '{0}:AMOUNT'); 0 if it is free", line.item)
    return Invalid("a confidential item on this bill has no price yet", hint=hint)


def must_be_new(bill: VisitBill, sold: Iterable[PaidLine]) -> None:
    """Receipts are matched to charges by name, so more of a charge would count as paid too much."""
    charged = {name for e in bill.lines if e.record or e.is_claimed for name in (e.item, e.name)}
    for each in sold:
        if each.name and not charged.isdisjoint((each.item, each.name)):
            reported = say("{0} is on this bill already", each.name)
            raise Conflict(reported, hint="correct its amount in the visit")
