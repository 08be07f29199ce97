"""The ``node.cashier`` service: bill payments, counter sales, receipt checks and revenue totals."""

from __future__ import annotations

import re
from collections.abc import AsyncIterable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Day
from p2pmed.functions.columns import money_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import BILL_ROLES
from p2pmed.functions.typed_lookups import day_text, own_place, validated_body
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.kinds.shown_things import Thing
from p2pmed.medical.care.prescriptions import Fill, fill_of, fills_under, owners_of, packs_for
from p2pmed.medical.care.visits import CONSULTATION_FEE_TEXT, DAYS, ChargedVisit
from p2pmed.medical.insurance.cashier import formatters
from p2pmed.medical.insurance.cashier.after_sale import AfterSale
from p2pmed.medical.insurance.cashier.answers import (
    AmountDue,
    Bill,
    BillLine,
    Cancelled,
    Issued,
    PatientReceipt,
    ReceiptLine,
    UnpaidVisits,
    Verified,
    VisitBill,
)
from p2pmed.medical.insurance.cashier.argument_types import (
    Currency,
    PaymentMethod,
    Reference,
    signed_amount,
)
from p2pmed.medical.insurance.cashier.bill_arguments import (
    Charged,
    ClaimId,
    HandOverId,
    Over,
    Part,
    Payer,
    Prices,
    ReceiptId,
)
from p2pmed.medical.insurance.cashier.bill_audit import audit_bills
from p2pmed.medical.insurance.cashier.bills import Bills, money_to_do
from p2pmed.medical.insurance.cashier.charge_prices import ChargePrices
from p2pmed.medical.insurance.cashier.closed_bills import VOID, as_kept
from p2pmed.medical.insurance.cashier.counter import SoldGoods
from p2pmed.medical.insurance.cashier.debts import RECENT_DAYS, Debts
from p2pmed.medical.insurance.cashier.drawer import Drawer
from p2pmed.medical.insurance.cashier.follow_ups import kind_of
from p2pmed.medical.insurance.cashier.offline_payments import PaymentsApart
from p2pmed.medical.insurance.cashier.part_payments import (
    PAID_BEFORE,
    deferred,
    rest_after,
    without_discounts,
)
from p2pmed.medical.insurance.cashier.prices import list_prices
from p2pmed.medical.insurance.cashier.receipts import (
    SEE,
    ReceiptBook,
    UnsignedReceipt,
    bill_in,
    total_of,
    visit_name,
)
from p2pmed.medical.insurance.cashier.rules import (
    CANCELLED,
    LINES_MAX,
    RECEIPTS,
    CancelReceipt,
    Method,
    PaidLine,
    ReceiptContent,
)
from p2pmed.medical.insurance.cashier.sale import Sale, SaleQuote, usual_currency
from p2pmed.medical.insurance.cashier.sale_keys import SaleKeys
from p2pmed.medical.insurance.cashier.settlements import OpenHandOver
from p2pmed.medical.insurance.cashier.typed_lines import must_be_new, with_prices
from p2pmed.medical.insurance.cashier.views import has_issued, issued
from p2pmed.medical.insurance.cashier.visit_bill import sale_lines, spread
from p2pmed.medical.insurance.scheme import (
    CLAIMS,
    JudgedClaim,
    ListedCharge,
    Status,
    VisitClaim,
    is_taken_back,
)
from p2pmed.medical.parts import delegate
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.recall_contacts import KeptBill, kept_bills
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.supply.drugs import is_customer
from p2pmed.medical.supply.prices import PRICES_SET
from p2pmed.mesh.questions import QuestionState
from p2pmed.sentences import say
from p2pmed.values import asdict, replace
from p2pmed.wire.keyboards import ascii_form

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.patient.chart import OpenedChart

__all__ = ["Cashier"]

LATEST: Final = 50
_CODE: Final = re.compile(r"RECEIPT([0-9A-F]{32})([0-9A-F]{64})")


def _read_code(code: str) -> tuple[bytes, bytes]:
    """How the receipt's id begins, and its key."""
    found = _CODE.fullmatch(ascii_form(code).strip().upper())
    if found is None:
        raise Invalid("this is not the code of a receipt")
    return bytes.fromhex(found[1]), bytes.fromhex(found[2])


def receipt_shown(desk: Desk, code: str) -> Thing:
    """The receipt with this code, as the county is asked about it."""
    start, _ = _read_code(code)
    with desk.asking.reading(None):
        place = next((row.place for _, row in RECEIPTS.scan(desk.state(), start)), "")
    return Thing(topic="receipt", arguments=(start,), kept_at=place)


def look_up_receipt(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """At a county: a receipt by the first half of its id, and whether it was cancelled."""
    [start] = arguments
    for rest, row in RECEIPTS.scan(lookup.state, start) if len(start) == 16 else ():
        list(CANCELLED.scan(lookup.state, start + rest))
        lookup.place_of(row.author)
        lookup.concerns(row.place)


def _no_visit(*, is_named: bool = True) -> NotFound:
    if not is_named:
        return NotFound(say("this patient has no visit at this facility"))
    return NotFound(say("this visit is not this patient's at this facility, or it was withdrawn"))


def _visit(claim: JudgedClaim) -> bytes:
    return visit_name(claim.visit, claim.provider)


def _paid_of(bill: VisitBill | None) -> int | None:
    """What has been paid towards a bill's claim."""
    return bill.void_paid + sum(e.paid for e in bill.lines if e.is_claimed) if bill else None


def _doubts(bills: Bills, bill: VisitBill, typed: VisitBill) -> list[str]:
    """The notes about a changed price, for the lines whose amount the cashier has left as it is."""
    kept = (each.record for each in bill.lines if each in typed.lines)
    return [bills.changed_prices[each] for each in kept if each in bills.changed_prices]


def _named_hand_overs(unpaid: Sequence[OpenHandOver], items: Sequence[str]) -> list[OpenHandOver]:
    """One hand-over for each item, by its name or record. Raises ``NotFound`` if none is left."""
    left, found = list(unpaid), []
    for item in items:
        for each in left:
            names = each.line.item, each.line.name, each.line.record.hex()
            if item.strip().casefold() in map(str.casefold, filter(None, names)):
                found.append(each)
                left.remove(each)
                break
        else:
            raise NotFound(say("this medicine is not an unpaid item of the bill"), hint=SEE)
    return found


def _nothing_to_sign(owed: int, currency: str) -> Conflict:
    if owed:
        return Conflict(say("The patient still has to pay {0}.", money_text(owed, currency)))
    return Conflict("nothing is left to pay", hint=SEE)


def _as_due(line: BillLine) -> ReceiptLine:
    return ReceiptLine(
        item=line.name,
        name=line.name,
        quantity=line.quantity,
        listed=line.listed,
        insurer=0,
        due=line.due,
        paid=line.left,
    )


async def _with_notes(
    sales: AsyncIterable[tuple[PatientReceipt, list[str]]],
) -> tuple[list[PatientReceipt], list[str]]:
    """The receipts that have notes, and all of those notes."""
    found = [each async for each in sales if each[1]]
    return [receipt for receipt, _ in found], [note for _, notes in found for note in notes]


class Cashier:
    """``node.cashier``: visits' bills, and signed receipts for what patients pay."""

    def __init__(self, node: CashierContext) -> None:
        self._node, self._desk, self._scheme = node, node.desk, node.scheme
        self._sale_keys = SaleKeys(node)
        self._book, self._receipts = node.scheme.book, ReceiptBook(node, self._sale_keys)
        self._drawer = Drawer(node, self._receipts)
        self._apart = PaymentsApart(node, self._receipts, self.bill_of, self.receipt)

    # --- a visit's bill --------------------------------------------------------------------

    async def bill_of(
        self, patient: bytes, visit: bytes | None = None, opened: OpenedChart | None = None
    ) -> VisitBill:
        """Return the bill of a patient's visit, by default the last one at this facility.

        ``visit`` may be the id of any version of the visit's record.
        Pass ``opened`` if the patient's record is open already. Raises ``NotFound``, and
        ``Denied`` if a receipt of the visit does not open here.
        """
        return await self._bill_of(Bills(self._node, self._receipts), patient, visit, opened)

    async def _bill_of(
        self, found: Bills, patient: bytes, visit: bytes | None, opened: OpenedChart | None = None
    ) -> VisitBill:
        if fills := self._fills(patient, visit):
            bills = [await self._bill_of_supply(found, each.id) for each in fills]
            return next((each for each in bills if each.is_open), bills[-1])
        if kept := [each for each in found.kept(patient) if visit in (None, each.visit)]:
            return next((each for each in kept if each.left), kept[0])
        opened = opened or await self._scheme.drafts.open(patient)
        await self._desk.views.refresh(PRICES_SET)
        bill = found.named(patient, opened, visit) if visit else found.last(patient, opened)
        if bill is None:
            self._desk.refuse_unknown(patient)
            raise _no_visit(is_named=bool(visit))
        self._audit(bill.receipts)
        return bill

    async def bill_of_supply(self, given: bytes) -> VisitBill:
        """Return the bill that has a filled prescription or a customer's pack, by its transaction.

        Raises as ``bill_of``.
        """
        await self._desk.catch_up()
        return await self._bill_of_supply(Bills(self._node, self._receipts), given)

    async def _bill_of_supply(self, bills: Bills, given: bytes) -> VisitBill:
        await self._desk.catch_up()
        if (fill := fill_of(self._desk, given)) is None:
            raise _no_visit()
        if patient := (await owners_of(self._node, [fill])).get(fill.subject):
            return await self._bill_of(bills, patient, given)
        if not fill.goods.is_for_customer:  # it was billed with her record
            raise Denied("this facility has no access to this record")
        return bills.of_customer(fill)

    def _fills(self, customer: bytes, given: bytes | None) -> list[Fill]:
        """The supplies under a prescription's or pack's name, or a customer's recent packs."""
        today = self._desk.days.this_day()
        if not self._node.patients.is_known(customer):
            fills = fills_under(self._desk, customer)
        elif is_customer(self._node, customer):
            fills = packs_for(self._desk, customer, today - RECENT_DAYS, today)
        else:
            return []
        return [each for each in fills if given in (None, each.id)]

    async def money_to_settle(self, patient: bytes, record: bytes) -> tuple[str, ...]:
        """List what staff must do about a visit's receipts and claim after the visit changed.

        Other services call this as a hook.
        """
        if not (self._book.products() or has_issued(self._desk)):
            return ()
        try:
            with reads_to("select"):
                return money_to_do(await self.bill_of(patient, record))
        except NotFound:
            return ()
        except Denied:
            return (say("this computer has no access to an earlier receipt of this visit"),)

    async def bills_to_keep(self, patient: bytes) -> Sequence[KeptBill]:
        """Hook: the sums of a patient's open bills, before her no closes the record."""
        debts = Debts(self._node, None)
        found = [as_kept(self._receipts, each) for each in await debts.with_amounts(patient)]
        return found or kept_bills(self._node, patient)

    has_claim = delegate("_apart", PaymentsApart.has_claim)
    paid_twice = delegate("_apart", PaymentsApart.paid_twice)
    ahead = delegate("_apart", PaymentsApart.ahead)

    def own_prices(
        self, visit: ChargedVisit, charges: Sequence[ListedCharge], currency: str
    ) -> list[int | None]:
        """Hook: what each charge costs without any insurer's list; ``None`` if that is unknown."""
        prices = ChargePrices(self._node, self._receipts, None)
        priced = prices.of(visit, VisitClaim(charges=tuple(charges)), [b""], currency)[1]
        return [each.proposed for each in priced]

    @act(
        BILL_ROLES,
        example="3f2a --price Dressing:5.00",
        words=formatters.issued,
        reads_to="show",
    )
    async def take(
        self,
        patient: Payer,
        *,
        visit: Charged | None = None,
        prices: Prices = (),
        currency: Currency = "",
        method: PaymentMethod = Method.CASH,
        reference: Reference = "",
        over: Over = False,
        seen: Annotated[str, Says(hidden=True)] = "",
        sold: Annotated[
            OneOrMore[str],
            Says(
                metavar="ITEM:QUANTITY:AMOUNT",
                help="an extra item, which is deducted from the stock now",
                items=LINES_MAX,
                limit=200,
                seen_by="here",
            ),
        ] = (),
        amount: Annotated[str, Says(help="a part payment; the rest stays owed", limit=24)] = "",
        lowered: Annotated[str, Says(hidden=True)] = "",
    ) -> Issued:
        """Take payment for a patient's last visit, or a visit you name, and sign the receipt.

        It takes what is left to pay, and gives back what a correction has made too much.

        A medicine or a pack cannot be ``sold`` to a registered patient: give it first.
        ``seen`` is the bill's ``stamp`` as it was shown: a bill that has changed since is refused.
        A lower price is a discount, unless a form passes ``lowered`` as ``ask`` or ``owed``.
        """
        # By this view a receipt finds its visit, should an entry be restricted later.
        await self._desk.views.refresh(DAYS, patients=[patient])
        bills = Bills(self._node, self._receipts)
        bill = await self._bill_of(bills, patient, visit)
        if seen and seen != bill.stamp:
            raise Conflict("this visit was paid for or changed in the meantime", hint=SEE)
        if bill.claim_differs:
            raise Conflict(bill.to_do[0])
        if not (bill.is_open or prices or sold):
            raise Conflict("nothing is left to pay", hint=SEE)
        if not (currency := bill.currency or currency.strip().upper()):
            raise Invalid.of("currency", "it is missing", hint="such as CNY (--currency)")
        typed = with_prices(replace(bill, currency=currency), prices)
        doubts = () if seen else _doubts(bills, bill, typed)  # a page has shown them
        bill, owed = without_discounts(bill, typed, lowered)
        answer = await self._settle(bills, bill, sold, method, reference, amount, owed, over=over)
        return replace(answer, to_do=(*answer.to_do, *doubts))

    @act(
        BILL_ROLES,
        name="paid-before",
        example="3f2a",
        words=formatters.issued,
        reads_to="show",
        does="It was paid before",
    )
    async def paid_before(
        self,
        patient: Payer,
        *,
        visit: Charged | None = None,
        items: Annotated[
            OneOrMore[str],
            Says(help="a medicine that was paid for, as named on the bill; all if empty"),
        ] = (),
    ) -> Issued:
        """Mark medicines on a bill as already paid on another receipt.

        It signs a receipt of 0 for the medicines that were handed over without a visit; the rest of
        the bill stays open. Cancel that receipt to open them again.
        """
        bills = Bills(self._node, self._receipts)
        bill = await self._bill_of(bills, patient, visit)
        hand_overs = bills.hand_overs[bill.visit]
        if not (found := [*hand_overs.open(bill)]) or not bill.currency:
            raise Conflict(say("this bill has no unpaid medicine"), hint=SEE)
        found = _named_hand_overs(found, items) or found
        lines = sale_lines(replace(each.line, due=each.line.paid) for each in found)
        day = self._desk.days.this_day()
        paid = ReceiptContent(day, bill.currency, Method.CASH, "", 0, True, (*lines, PAID_BEFORE))
        # Under the visit's own name it would waive the fee.
        name = visit_name(found[0].secret, own_place(self._desk))
        return await self._issue([UnsignedReceipt(paid=paid, visit=name)], over=False)

    async def _settle(
        self,
        bills: Bills,
        bill: VisitBill,
        sold: Sequence[str],
        method: Method,
        reference: str,
        amount: str,
        owed: int,
        *,
        over: bool,
    ) -> Issued:
        """Sign for ``amount``, or all but ``owed``, of a priced bill and what is ``sold`` too."""
        payments, more = [], tuple[PaidLine, ...]()
        goods = SoldGoods(self._node, is_answered=False, buyer=bill.patient)
        if sold:
            sale = Sale(self._node, self._receipts, goods, sold, currency=bill.currency)
            await sale.take()
            more = tuple(sale.lines)
            must_be_new(bill, more)
        of_sale = sum(each.paid for each in (*sale_lines(bill.lines), *more))
        of_claim = sum(each.left for each in bill.lines if each.is_claimed) - bill.void_paid
        if amount.strip():
            owed = rest_after(amount, of_claim + of_sale, bill.currency)
        # The claim's share is paid first, and its own receipts say what is left of it.
        short = max(0, min(of_claim, owed - max(0, of_sale)))
        if claim := bill.claim or bill.void_claim:
            judged, part = self._judged(claim), of_claim - short if short else None
            share = self._share(judged, part, method, reference, _paid_of(bill))
            payments += [UnsignedReceipt(paid=share, claim=judged)] if total_of(share) else []
        if owed > short:
            more = (*more, deferred(owed - short))
        payments += map(goods.with_receipt, self._sale(bill, None, method, reference, more))
        if not payments:
            raise _nothing_to_sign(owed, bill.currency)
        answer = await self._issue_for(bills, bill, payments, over=over)
        return replace(answer, goods=tuple(goods.notes))

    async def _issue_for(
        self,
        bills: Bills,
        bill: VisitBill | None,
        payments: Sequence[UnsignedReceipt],
        *,
        over: bool,
    ) -> Issued:
        """Sign a bill's receipts, and settle its hand-overs on the pharmacy's bill too."""
        if bill is None or bill.claim_differs:  # only a claim's share is taken
            return await self._issue(payments, over=over)
        settles, to_do = bills.hand_overs[bill.visit].settled_by(payments[-1], bill), []
        if self._receipts.can_settle():
            payments = [*payments[:-1], replace(payments[-1], settles=settles)]
        elif settles and not bill.is_hand_over:
            to_do.append(formatters.ASKED_AGAIN)
        return replace(await self._issue(payments, over=over), to_do=tuple(to_do))

    def _sale(
        self,
        bill: VisitBill,
        at_most: int | None,
        method: Method,
        reference: str,
        more: Sequence[PaidLine] = (),
    ) -> list[UnsignedReceipt]:
        """The receipt for what no claim has, if there is any.

        Before a claim it names the visit as the claim will, which so counts it as paid.
        """
        if not (sold := (*sale_lines(bill.lines, at_most), *more)):
            return []
        day = self._desk.days.this_day()
        paid = validated_body(
            lambda: ReceiptContent(day, bill.currency, method, reference, 0, True, sold)
        )
        is_first = not bill.claim or any(not each.claim for each in bill.receipts)
        return [UnsignedReceipt(paid=paid, visit=bill.names[0 if is_first else -1])]

    @act(BILL_ROLES, words=formatters.unpaid, reads_to="list")
    async def unpaid(
        self,
        *,
        since: Annotated[Day | None, Says(help="the first day; all unpaid bills if empty")] = None,
    ) -> UnpaidVisits:
        """List unpaid bills, refunds due, and insurance claims that no longer match the record."""
        await self._desk.catch_up()
        debts = Debts(self._node, since)
        await debts.search()
        shown = sorted(debts.found.values(), key=lambda e: (e.day, e.patient_name), reverse=True)
        await audit_bills(self._node, shown)
        late = [each.day for each in shown[-1:] if since is None]
        first = min([day_text(debts.since), *late])
        listed = (e for b in shown for e in (*(one.id for one in b.receipts), *b.paid_elsewhere))
        sales = debts.bills.mistakes.in_sales(self._receipts, listed)
        wrong, notes = await _with_notes(self._desk.paced(sales, 16))
        owed = await debts.owed_without_record()
        closed = max(debts.closed, len(owed))
        return UnpaidVisits(
            since=first,
            bills=tuple(shown),
            closed=closed,
            to_do=(*notes, *owed),
            mispriced=tuple(wrong),
        )

    # --- a claimed visit -------------------------------------------------------------------

    async def bill_of_claim(self, claim: bytes) -> VisitBill | None:
        """Return the bill of the visit that a claim is for.

        Returns ``None`` if this device cannot read the record, or the visit is not in it.
        """
        return await self._bill_of_claim(Bills(self._node, self._receipts), claim)

    async def _bill_of_claim(self, found: Bills, claim: bytes) -> VisitBill | None:
        if patient := self._book.patient_of(claim):
            first_day = self._judged(claim).first_day
            with suppress(Denied, NotFound):
                opened = await self._scheme.drafts.open(patient)
                bills = found.all_of(patient, opened, first_day - RECENT_DAYS)
                return next((e for e in bills if e and claim in (e.claim, e.void_claim)), None)
        return found.kept_with(claim)

    @act(BILL_ROLES, name="bill", example="c4c4", words=formatters.bill, reads_to="show")
    async def due(self, claim: ClaimId) -> AmountDue:
        """Show what a patient still owes, or is owed, for an insured visit.

        What the claim does not have is listed too, and the insurer's part of that is 0.
        """
        judged, bill = self._judged(claim), await self.bill_of_claim(claim)
        share = bill_in(self._share(judged, None, Method.CASH, "", _paid_of(bill)), claim)
        self._audit([share])
        own = [e for e in (bill.lines if bill and bill.claim else ()) if not e.is_claimed]
        to_do = bill.to_do[:1] if bill and bill.claim_differs else ()
        return replace(
            AmountDue(**asdict(share)),
            lines=(*share.lines, *map(_as_due, own)),
            total=share.total + sum(each.left for each in own),
            before=share.before + sum(each.paid for each in own),
            to_do=(*to_do, formatters.NO_PRICE) if any(each.needs_price for each in own) else to_do,
        )

    @act(BILL_ROLES, example="c4c4", words=formatters.issued, reads_to="show")
    async def pay(
        self,
        claim: ClaimId,
        *,
        amount: Part = "",
        method: PaymentMethod = Method.CASH,
        reference: Reference = "",
        over: Over = False,
    ) -> Issued:
        """Take the patient's share of an insured visit, or refund an overpayment.

        The share of the claim is paid first. What the claim does not have gets a second receipt.
        If the record has changed since the claim, it needs an ``amount``, and ``to_do`` says why.
        """
        judged = self._judged(claim)
        if not clinic_of(self._desk).has_place(judged.provider):
            raise Invalid("this claim belongs to another facility")
        given, bills = signed_amount(amount, judged.currency), Bills(self._node, self._receipts)
        bill = await self._bill_of_claim(bills, claim)
        differs = bill.to_do[:1] if bill and bill.claim_differs else ()
        if differs and given is None:
            raise Conflict(differs[0], hint="or enter the amount yourself")
        share, sale = self._share(judged, None, method, reference, _paid_of(bill)), []
        if bill and bill.claim and not differs:
            beyond = None if given is None else max(0, given - max(0, total_of(share)))
            sale = self._sale(bill, beyond, method, reference)
        if given is not None:
            given -= sum(total_of(each.paid) for each in sale)
            share = self._share(judged, given, method, reference, _paid_of(bill))
        is_first = given is None and not issued(self._desk, "claim = ?", claim)
        if not (sale or total_of(share) or is_first):
            raise Conflict("nothing is left to pay", hint=SEE)
        if share.before + total_of(share) < 0:
            raise Invalid(say("only {0} was paid", money_text(share.before, share.currency)))
        own = [UnsignedReceipt(paid=share, claim=judged)] if total_of(share) or is_first else []
        unpriced = [formatters.NO_PRICE for e in (bill.lines if bill else ()) if e.needs_price]
        answer = await self._issue_for(bills, bill, [*own, *sale], over=over)
        return replace(answer, to_do=(*differs, *unpriced[:1], *answer.to_do))

    # --- the counter -----------------------------------------------------------------------

    @act(
        BILL_ROLES,
        example="--line Dressing:2:15.00 --currency CNY",
        words=formatters.issued,
        reads_to="show",
    )
    async def sell(
        self,
        *,
        lines: Annotated[
            OneOrMore[str],
            Says(
                metavar="ITEM:QUANTITY:AMOUNT",
                help=(
                    "a bar code number or a name, and the total price; without a "
                    "price, the list price is used"
                ),
                items=LINES_MAX,
                limit=200,
                seen_by="here",
            ),
        ],
        currency: Currency = "",
        method: PaymentMethod = Method.CASH,
        reference: Reference = "",
        over: Over = False,
        visit: Annotated[tuple[Sequence[bytes], int] | None, Says(hidden=True)] = None,
        pays: Annotated[
            OneOrMore[HandOverId], Says(option="pays", metavar="HAND-OVER", items=LINES_MAX)
        ] = (),
        already_left: Annotated[
            bool, Says(help="the goods were already deducted from the stock: only take the payment")
        ] = False,
        new_sale: Annotated[
            bool, Says(help="it is a new sale, though the same goods were handed out today")
        ] = False,
        lots: Annotated[
            OneOrMore[str],
            Says(
                help="the lot of each item; if empty, the lot that expires first",
                items=LINES_MAX,
                limit=20,
                seen_by="members",
            ),
        ] = (),
        other_medicine: Annotated[
            bool,
            Says(
                help=(
                    "confirm that this is not the recalled medicine, although the lot number is "
                    "the same"
                )
            ),
        ] = False,
        short: Annotated[bool, Says(help="sell even if the stock book shows too little")] = False,
    ) -> Issued:
        """Take payment for care or medicines without insurance, and sign a receipt.

        The goods leave the stock, and a recalled or expired lot is refused. A line that equals
        unpaid goods of today raises ``Conflict``, unless the sale names the hand-over that it
        ``pays``, or says that it is a ``new_sale`` or that its goods have ``already_left``.

        ``visit`` is a visit's bill as it was shown: its names, and how many receipts it had.
        """
        await self._desk.catch_up()
        if visit and len(self._receipts.of_visit(visit[0])) != visit[1]:
            raise Conflict("this visit was paid for in the meantime", hint=SEE)
        goods = SoldGoods(self._node, is_answered=other_medicine, asks=not short)
        sale = Sale(self._node, self._receipts, goods, lines, lots=lots, currency=currency)
        receipt = await sale.unsigned(
            method,
            reference,
            pays=pays,
            already_left=already_left or bool(visit),
            new_sale=new_sale,
        )
        receipt = replace(receipt, visit=visit[0][0]) if visit else receipt
        answer = await self._issue([receipt], over=over)
        return replace(answer, goods=tuple(goods.notes), to_do=tuple(sale.to_do))

    def usual_currency(self) -> str:
        """Internal: that of a sale which names none, and has no list price."""
        return usual_currency(self._desk, self._receipts)

    async def quote(
        self, lines: Sequence[str], lots: Sequence[str], currency: str, *, already_left: bool
    ) -> SaleQuote:
        """Internal: what ``sell`` would sign. Raises ``Invalid`` for a line without a price."""
        await self._desk.catch_up()
        goods = SoldGoods(self._node, is_answered=False, asks=True)
        sale = Sale(self._node, self._receipts, goods, lines, lots=lots, currency=currency)
        return await sale.quote(already_left=already_left)

    async def after_sale(self, receipt: bytes) -> AfterSale:
        """Internal: a receipt as its returns and corrections have left it."""
        await self._desk.catch_up()
        await self._node.medicines.loose.refresh()
        return AfterSale(self._node, self._receipts, receipt)

    @act(
        BILL_ROLES,
        name="return",
        example="7d01 --line 2:10:",
        words=formatters.issued,
        reads_to="show",
    )
    async def take_back(
        self,
        receipt: ReceiptId,
        *,
        lines: Annotated[
            OneOrMore[str],
            Says(
                metavar="LINE:QUANTITY:AMOUNT",
                help=(
                    "the item's name or line number, the quantity returned, and "
                    "the refund if it is not the amount paid"
                ),
                items=LINES_MAX,
                limit=200,
                seen_by="here",
            ),
        ],
        lots: Annotated[
            OneOrMore[str],
            Says(
                help="the lot of each returned item; needed only if several lots were "
                "sold and only part comes back",
                items=LINES_MAX,
                limit=40,
                seen_by="members",
            ),
        ] = (),
        restock: Annotated[
            bool, Says(help="put the goods back on the shelf; otherwise they are thrown away")
        ] = False,
        method: Annotated[
            Method | None, Says(help="how it is refunded; if empty, the way it was paid")
        ] = None,
        reference: Reference = "",
    ) -> Issued:
        """Accept a return from a counter sale, and sign a receipt for the refund.

        The sale's own day stays as it is. Recalled or expired goods never go back on the shelf.
        """
        sale = await self.after_sale(receipt)
        refund, notes = await sale.returned(lines, lots, method, reference, restock=restock)
        return replace(await self._issue([refund], over=False), goods=tuple(notes))

    @act(BILL_ROLES, example="7d01 --method mobile", words=formatters.issued, reads_to="show")
    async def correct(
        self,
        receipt: ReceiptId,
        *,
        prices: Annotated[
            OneOrMore[str],
            Says(
                metavar="LINE:AMOUNT",
                help="for a sale: the item's name or line number, and its correct price",
                items=LINES_MAX,
                limit=200,
                seen_by="here",
            ),
        ] = (),
        method: Annotated[
            Method | None, Says(help="the payment method that was really used")
        ] = None,
        reference: Reference = "",
        over: Over = False,
    ) -> Issued:
        """Correct a receipt's payment method or a sale's amounts, with a new receipt.

        No goods move, and the receipt's own day stays as it is.
        """
        sale = await self.after_sale(receipt)
        first, *rest = await self._receipts.issue(
            sale.corrected(prices, method, reference), over=over
        )
        others = tuple(self.receipt(each.id) for each in rest)
        return Issued(receipt=first, issued=self.receipt(first.id), others=others)

    @act(BILL_ROLES, example="7d01 typing-error", does="Cancel", words=formatters.cancelled)
    async def cancel(self, receipt: ReceiptId, reason: CareReason) -> Cancelled:
        """Cancel a receipt made by mistake; it keeps its number, and sold goods return to stock.

        A day that is over keeps its takings and its stock: a receipt of today takes the money
        out, and is in ``reversals``. For a refund, use ``take_back``.
        """
        if self._receipts.is_cancelled(receipt):
            raise Conflict("this receipt has already been cancelled")
        for _, row in issued(self._desk, "key = ?", receipt):
            others = (
                e for e in self._receipts.of_visit([row.body.visit], row.place) if e[0] != receipt
            )
            if sum(total_of(e) for _, e in self._receipts.standing(others) if not kind_of(e)) < 0:
                raise Conflict(
                    "a refund was made on this receipt", hint="cancel the refund's receipt first"
                )
        body = validated_body(lambda: CancelReceipt(receipt, reason))
        try:
            sale = await self.after_sale(receipt)
        except Denied, NotFound:  # the ledger decides whether this device may cancel it
            for _, row in issued(self._desk, "key = ?", receipt):
                if row.place in self._receipts.places() and self._receipts.is_of_earlier_day(row):
                    raise  # today's receipt needs its amount
            return Cancelled(receipt=await self._desk.submit(body))
        return await sale.cancel(body)

    @act(
        BILL_ROLES,
        example="RECEIPT7D01",
        words=formatters.verified,
        good="valid",
        shows=receipt_shown,
    )
    def verify(
        self, code: Annotated[str, Says(help="the code on the receipt", limit=200)]
    ) -> Verified:
        """Check the code on a patient's receipt, and show the signed receipt."""
        start, key = _read_code(code)
        with self._desk.asking.reading(receipt_shown(self._desk, code)) as as_of:
            rows = RECEIPTS.scan(self._desk.state(), start)
            shown = next(
                filter(None, (self._receipts.shown(start + rest, e, key) for rest, e in rows)), None
            )
        if shown is not None:
            self._audit([shown])
            return Verified(
                issued=shown,
                valid=as_of.recent and not shown.cancelled,
                record_incomplete=not as_of.recent,
                as_of=as_of,
            )
        raise NotFound(
            "no signed receipt with this code is known here",
            hint=(
                "the receipt is forged, or the records of the facility that issued it have not "
                "arrived here yet"
            ),
        )

    day = delegate("_drawer", Drawer.day)
    month = delegate("_drawer", Drawer.month)

    def open_bills(self) -> list[tuple[str, Bill]]:
        """Of this facility's latest claims, those with money to take or to give back."""
        found, place = [], own_place(self._desk)
        for each in self._book.newest(LATEST):
            with suppress(*INPUT_ERRORS, Denied):
                bill = bill_in(self._share(each, None, Method.CASH, ""), each.claim)
                if bill.total and each.provider == place:
                    found.append((day_text(each.first_day), bill))
        self._audit(bill for _, bill in found)
        return found

    def receipts(self, claim: bytes | None = None, since: int = 0) -> list[PatientReceipt]:
        """The receipts that open here, oldest first: of one claim, or of all from a day on."""
        if claim:
            rows = issued(self._desk, "claim = ?", claim)
        else:
            rows = issued(self._desk, "time >= ?", self._desk.days.begins_ms(since) if since else 0)
        self._audit(found := list(self._receipts.opened(rows)))
        return found

    def receipt(self, receipt: bytes) -> PatientReceipt:
        """One receipt. Raises ``Denied`` if it does not open here."""
        for each in self._receipts.opened(issued(self._desk, "key = ?", receipt)):
            self._audit([each])
            return each
        error = NotFound if self._desk.find(receipt) is None else Denied
        raise error("this computer has no access to this receipt")

    def number_and_amount(self, receipt: bytes) -> str:
        """Internal: a receipt in a few words. Raises ``Denied`` if it does not open here."""
        found = self.receipt(receipt)
        return f"{found.full_number}: {money_text(found.total, found.currency)}"

    def visit_receipts(self, patient: bytes, record: bytes, encounter: str) -> list[PatientReceipt]:
        """The receipts of a visit that open here, unless all their money was given back."""
        rows = self._receipts.of_visit(self._receipts.names_of(patient, record, encounter))
        self._audit(found := list(self._receipts.opened(rows)))
        return found if sum(each.total for each in found) else []

    def items(self) -> list[str]:
        """The names of the items for which an insurance product has a price at this place."""
        place = own_place(self._desk)
        products = (each for each in self._book.products() if place in each.places)
        return sorted({item.name or item.code for each in products for item in each.terms.items})

    # --- writing ---------------------------------------------------------------------------

    def _judged(self, claim: bytes) -> JudgedClaim:
        judged = self._book.claim(claim)
        if judged is None:
            raise (Denied if self._node.find(claim) else NotFound)(
                "this computer has no access to this claim"
            )
        return judged

    def _share(
        self,
        claim: JudgedClaim,
        amount: int | None,
        method: Method,
        reference: str,
        before: int | None = None,
    ) -> ReceiptContent:
        """The receipt for ``amount`` of a claim's share, or for all that is left of it.

        Receipts of a claim that was withdrawn count for the next claim of its visit.
        """
        before = self._paid_towards(claim) if before is None else before
        is_void = claim.status in VOID
        self._must_be_newest(claim)
        dues = spread(0 if is_void else claim.patient_pays, [e.patient for e in claim.lines])
        after = sum(dues) if amount is None else before + amount
        parts = zip(claim.lines, dues, spread(before, dues), spread(after, dues), strict=True)
        is_closed = claim.closed or self._scheme.closed_later(claim.claim, day=claim.first_day)
        lines = tuple(
            PaidLine(
                item="" if is_closed else line.item,
                name="" if is_closed else line.name or line.item,
                quantity=line.units,
                listed=line.listed_for_one,
                insurer=0 if is_void else line.insurer,
                due=due,
                paid=new - old,
            )
            for line, due, old, new in parts
        )
        day, certain = self._desk.days.this_day(), claim.status is not Status.UNCERTAIN
        return ReceiptContent(day, claim.currency, method, reference, before, certain, lines)

    def _must_be_newest(self, claim: JudgedClaim) -> None:
        if not is_taken_back(claim):
            return
        ids = ((claim.family, key) for key, _ in CLAIMS.scan(self._desk.state(), claim.family))
        if any(_visit(e) == _visit(claim) and not is_taken_back(e) for e in self._book.judged(ids)):
            raise Conflict(
                "a newer insurance claim was made for this visit", hint="use the newer claim"
            )

    def _paid_towards(self, claim: JudgedClaim) -> int:
        """Without the record: the claim's receipts, and the sales that name one of its lines."""
        rows = self._receipts.of_visit([_visit(claim)], claim.provider)
        lines = () if claim.status in VOID else claim.lines
        names = {
            *(e.name for e in lines),
            *(CONSULTATION_FEE_TEXT for e in lines if e.kind == "consultation"),
        }

        def is_claimed(line: PaidLine) -> bool:
            listed = list_prices(self._desk, self._book, line.item, ())[0]
            return not names.isdisjoint((line.item, line.name, listed))

        return sum(
            line.paid
            for row, paid in self._receipts.all_of(rows)
            for line in paid.lines
            if row.body.claim or is_claimed(line)
        )

    async def _issue(self, payments: Sequence[UnsignedReceipt], *, over: bool) -> Issued:
        first, *rest = await self._receipts.issue(payments, over=over)
        second = self.receipt(rest[0].id) if rest else None
        return Issued(receipt=first, issued=self.receipt(first.id), rest=second)

    # --- reading ---------------------------------------------------------------------------

    def _audit(self, shown: Iterable[Bill]) -> None:
        """A sale without a claim belongs to no record."""
        self._scheme.audit(each.claim for each in shown if each.claim)
