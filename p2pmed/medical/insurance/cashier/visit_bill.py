"""A visit's bill: its charges, with the insurer's part, the patient's part and what was paid. Pure.

Nothing here is stored. After a correction the same claim and receipts are set against the new
charges, and the difference is what a person must take, give back or claim again.

A claim's receipt pays the patient's share of the claim as a whole. A sale's line pays one item,
and so fixes its price. Such a line with a negative amount takes units back, and one without units
is an instalment.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from math import ceil
from typing import Final

from p2pmed.medical.care.visits import CONSULTATION_FEE_TEXT, Charge, ChargeKind
from p2pmed.medical.insurance.cashier.answers import BillLine
from p2pmed.medical.insurance.cashier.part_payments import BALANCES, OWED, debt_payment
from p2pmed.medical.insurance.cashier.rules import PaidLine
from p2pmed.medical.insurance.scheme import JudgedClaim, ListedCharge
from p2pmed.medical.supply.prices import line_price
from p2pmed.values import MutableStruct, Redacted, replace
from p2pmed.wire.hashing import labelled_digest

ITEM_MAX: Final = 160
UNNAMED: Final = "#unnamed:"
"""How an item begins that a receipt does not name."""


class PricedCharge(Redacted, kw_only=True):
    """A billable item with its display name, list price and suggested price.

    The name is one that the reader may see.
    """

    found: ListedCharge
    name: str
    items: tuple[str, ...]
    """What receipts may call it; a new one takes the first."""
    listed: int | Fraction | None
    """The exact list price of one unit."""
    proposed: int | None
    """For the whole line: by the list, or else by this facility's earlier sales."""
    later: PricedCharge | None = None
    """The same charge at the end of its day, if the list price had changed by then."""


class _Sold(MutableStruct):
    """What the sales of one item have paid."""

    name: str = ""
    units: int = 0
    amount: int = 0
    instalments: int = 0
    free: int = 0
    """How many of the units were signed for at 0."""

    def add(self, line: PaidLine) -> None:
        self.name, self.instalments = self.name or line.name, self.instalments + line.paid
        if line.quantity:
            self.units += signed_units(line)
            self.free += 0 if line.paid else line.quantity
            self.amount, self.instalments = self.amount + self.instalments, 0

    def take(self, units: int) -> tuple[int, int]:
        """Deduct up to ``units`` from an item's paid quantity; return the units and their cost."""
        units = max(0, min(units, self.units))
        amount = self.amount * units // self.units if units else 0
        self.units, self.amount = self.units - units, self.amount - amount
        return units, amount


def signed_units(line: PaidLine) -> int:
    """The units for which a receipt's line pays; negative if it takes them back."""
    return -line.quantity if line.paid < 0 else line.quantity


def receipt_items(charge: Charge, secret: bytes) -> tuple[str, ...]:
    """List the ways a receipt may name a charge: by GTIN, by name, or by an opaque code."""
    name = charge.name[:ITEM_MAX].strip()
    hidden = UNNAMED + labelled_digest("receipt item", secret + name.encode())[:8].hex()
    return (*(charge.gtins if charge.is_whole_pack else ()), name, hidden)


def spread(amount: int, dues: Sequence[int]) -> list[int]:
    """Spread a payment over a bill's lines in their order; the last gets any excess."""
    shares = []
    for due in dues[:-1]:
        shares.append(max(0, min(due, amount)))
        amount -= shares[-1]
    return [*shares, amount]


def bill_lines(
    charges: Sequence[PricedCharge],
    claim: JudgedClaim | None,
    sales: Iterable[PaidLine],
    shares_paid: int,
    *,
    was_charged: Callable[[str], bool],
    waives_fee: bool,
) -> list[BillLine]:
    """Build a bill's lines by matching a visit's charges with its valid claim and receipts.

    ``shares_paid`` is the money of the claim's own receipts. ``was_charged`` tells whether an item
    of ``sales`` was once in the record: if it no longer is, its money goes back. ``waives_fee``
    says that a receipt was signed without the fee.
    """
    claimed, own = _split(charges, claim)
    sold = _by_item(sales, charges)
    _drop_free_excess(sold, charges)
    lines = [_own_line(each, quantity, sold, waives_fee=waives_fee) for each, quantity in own]
    in_claim = {item for each in charges for item in each.items if _has(claimed, each)}
    in_claim |= {name for line in claimed if not line.record for name in (line.item, line.name)}
    kinds = {each.items[0]: each.found.charge.kind.value for each in charges}
    for item, rest in sold.items():
        if not (paid := rest.amount + rest.instalments):
            continue
        if item in in_claim or (rest.name and rest.name in in_claim):
            shares_paid += paid
            continue
        is_gone = item in kinds or was_charged(item)
        line = BillLine(kind=kinds.get(item, "other"), item=item, name=rest.name, paid=paid)
        lines.append(
            replace(line, quantity=rest.units, due=0 if is_gone else paid, is_removed=is_gone)
        )
    if claim and claimed:
        dues = spread(claim.patient_pays, [each.due or 0 for each in claimed])
        shares = zip(claimed, dues, spread(shares_paid, dues), strict=True)
        lines += [replace(each, due=due, paid=paid) for each, due, paid in shares]
    shown = sorted(charges, key=lambda each: each.found.charge.kind is not ChargeKind.MEDICINE)
    order = {each.found.charge.record: at for at, each in enumerate(shown)}
    return sorted(lines, key=lambda e: (e.kind == "fee", order.get(e.record, len(order))))


def _has(lines: Collection[BillLine], charge: PricedCharge) -> bool:
    return any(each.record == charge.found.charge.record for each in lines)


def _line(priced: PricedCharge) -> BillLine:
    charge, listed = priced.found.charge, Fraction(priced.listed or 0)
    return BillLine(
        kind=charge.kind.value,
        record=charge.record,
        item=priced.items[0],
        name=priced.name,
        quantity=charge.quantity or 1,
        amount=charge.amount,
        listed=None if priced.listed is None else ceil(listed),
        exact_price=(listed.numerator, listed.denominator) if listed.denominator > 1 else None,
    )


def _split(
    charges: Sequence[PricedCharge], claim: JudgedClaim | None
) -> tuple[list[BillLine], list[tuple[PricedCharge, int]]]:
    """The lines that the claim has, and the charges with a quantity that the patient pays alone."""
    left = {each.item: each for each in (claim.lines if claim else ())}
    claimed, own = list[BillLine](), list[tuple[PricedCharge, int]]()
    # A restricted charge is claimed only by a clerk's word, so an open one takes the units first.
    for each in sorted(charges, key=lambda each: each.found.charge.is_restricted):
        found, line = each.found, _line(each)
        code = next((e for e in found.codes if e in left and left[e].units), "")
        if not code:
            own += (
                [(each, line.quantity)] if found.charge.kind is not ChargeKind.MEASUREMENT else []
            )
            continue
        judged = left[code]
        units = min(found.units or judged.units, judged.units)
        insurer, due = (e * units // judged.units for e in (judged.insurer, judged.patient))
        left[code] = replace(
            judged,
            units=judged.units - units,
            insurer=judged.insurer - insurer,
            patient=judged.patient - due,
        )
        if rest := (found.units or 0) - units if (found.units or 0) > units else 0:
            line = replace(line, quantity=units, amount="")
            requested = Fraction(judged.asked, judged.per)
            own.append(
                (replace(each, listed=requested, proposed=line_price(requested, rest)), rest)
            )
        listed = judged.listed_for_one
        claimed.append(
            replace(
                line, listed=listed, exact_price=None, insurer=insurer, due=due, is_claimed=True
            )
        )
    claimed += [
        BillLine(
            kind="other",
            item=each.item,
            name="" if claim and claim.closed else each.name,
            quantity=each.units,
            listed=each.listed_for_one,
            insurer=each.insurer,
            due=each.patient,
            is_claimed=True,
            is_removed=each.recorded,
        )
        for each in left.values()
        if each.units
    ]
    return claimed, own


def _by_item(sales: Iterable[PaidLine], charges: Sequence[PricedCharge]) -> dict[str, _Sold]:
    """A receipt of an earlier version names no restricted item at all: there the count tells."""
    first = {item: each.items[0] for each in charges for item in each.items}
    unnamed = {
        each.found.charge.quantity or 1: each.items[0]
        for each in charges
        if each.found.charge.is_restricted
    }
    found: dict[str, _Sold] = {}
    for line in (each for each in sales if each.item not in BALANCES):
        item = first.get(line.item, line.item) or unnamed.get(line.quantity, "")
        found.setdefault(item, _Sold()).add(line)
    return found


def _drop_free_excess(found: Mapping[str, _Sold], charges: Sequence[PricedCharge]) -> None:
    """Units that were paid, and then signed for at 0 again, take no share of that money."""
    for item, sold in found.items():
        charged = sum(e.found.charge.quantity or 1 for e in charges if e.items[0] == item)
        if charged and sold.free:
            sold.units -= max(0, min(sold.free, sold.units - charged))


def _own_line(
    priced: PricedCharge, quantity: int, sold: Mapping[str, _Sold], *, waives_fee: bool
) -> BillLine:
    line, earlier = _line(priced), sold.get(priced.items[0], _Sold())
    line = line if quantity == line.quantity else replace(line, quantity=quantity, amount="")
    units, paid = earlier.take(quantity)
    due = paid * quantity // units if units else priced.proposed
    if units < quantity:
        paid, earlier.instalments = paid + earlier.instalments, 0
    if waives_fee and line.item == CONSULTATION_FEE_TEXT and not (units or paid):
        units, due = quantity, 0
    return replace(line, due=due, paid=paid, unpaid_units=quantity - units)


def sale_lines(lines: Iterable[BillLine], at_most: int | None = None) -> Iterator[PaidLine]:
    """Yield the receipt lines that pay for a bill's charges outside the insurance claim.

    ``at_most`` limits their sum, for a partial payment.
    """
    for each in lines:
        if each.is_claimed or each.due is None or not (each.left or each.unpaid_units):
            continue
        units = each.quantity if each.is_removed else each.unpaid_units
        paid = each.left
        if at_most is not None:
            if paid < 0 or not at_most:
                continue
            paid = min(paid, at_most)
            units, at_most = units * (paid == each.left), at_most - paid
        yield from _payment(each, units, paid)


def _payment(line: BillLine, units: int, paid: int) -> Iterable[PaidLine]:
    if line.item == OWED and line.unpaid_units:
        return debt_payment(line, paid)
    is_listed = line.listed is not None and units and paid >= 0
    allowed = _list_price(line, units) if is_listed else None
    return [PaidLine(line.item, line.name, units, line.listed, 0, allowed, paid)]


def _list_price(line: BillLine, units: int) -> int:
    return line_price(Fraction(*line.exact_price) if line.exact_price else line.listed or 0, units)


def usual_fee(fees: Iterable[int]) -> int | None:
    """Return the most common visit fee, ignoring free visits unless all were free.

    ``fees`` are given newest first, and the newest wins a tie.
    """
    counted = Counter(fees)
    return max(filter(None, counted), key=counted.__getitem__, default=0 if counted else None)
