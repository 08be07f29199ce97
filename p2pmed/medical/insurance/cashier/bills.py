"""Builds a patient's visit bills from the medical record, insurance claims and receipts."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from itertools import chain
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Denied
from p2pmed.functions.columns import money
from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import day_text, own_place
from p2pmed.medical.care.visits import (
    FEE,
    ChargedVisit,
    ChargeKind,
    charges_in,
    day_of_care,
)
from p2pmed.medical.catalogue.medicines import codes_of
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.display.parts import plain
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.fhir.reading import status_of
from p2pmed.medical.insurance.cashier.answers import BillLine, VisitBill
from p2pmed.medical.insurance.cashier.prices import (
    EarlierPrices,
    UnitPrices,
    earlier_prices,
    list_prices,
)
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook, total_of, visit_name
from p2pmed.medical.insurance.cashier.visit_bill import PricedCharge, bill_lines, receipt_items
from p2pmed.medical.insurance.cashier.words import NO_PRICE
from p2pmed.medical.insurance.scheme import ListedCharge, Status, VisitClaim
from p2pmed.medical.patient.chart import origins_of
from p2pmed.medical.record.operations import SURGERIES
from p2pmed.medical.record.origins import event_in
from p2pmed.medical.record.records import first_version
from p2pmed.medical.supply.medicines import LIST
from p2pmed.medical.supply.medicines.listing import medicines_at
from p2pmed.medical.supply.prices import line_price
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.patient.chart.service import Opened

_OWN: Final = (ChargeKind.FEE, ChargeKind.NIGHTS)


class Bills:
    """Builds visit bills during one request, caching the facility's earlier prices."""

    def __init__(self, node: CashierContext, receipts: ReceiptBook, *, many: bool = False) -> None:
        self._node, self._desk, self._drafts = node, node.desk, node.scheme.drafts
        self._receipts, self._many = receipts, many
        self._medicines = [*medicines_at(node.desk.state(), own_place(node.desk)).values()]
        self._listed: dict[tuple[str, str], UnitPrices] = {}
        self._earlier: dict[str, EarlierPrices] = {}

    def visits(self, patient: bytes, opened: Opened) -> list[ChargedVisit]:
        """This facility's visits of a patient, the newest first; withdrawn ones come last."""
        state, place = self._desk.state(), own_place(self._desk)
        found = self._drafts.visits(patient, opened)
        standing = {first_version(state, record) for record, _ in opened.records}
        withdrawn = {
            first: ChargedVisit(
                record=each.id, first_day=day, last_day=day, emergency=False, parts=()
            )
            for each in opened.items
            if each.kind == "Encounter" and each.id in opened.said.members
            if (first := first_version(state, each.id)) not in standing
            if self._desk.describe(each.author).place == place
            if (day := day_of_care(opened.said.members[each.id])) is not None
        }
        visit_of = origins_of(opened).visit  # a withdrawn later treatment is on its visit's bill
        bills = {each.record for each in found}
        own = (each for each in withdrawn.values() if visit_of.get(each.record) not in bills)
        return [*found, *own, *self._withdrawn_operations(opened, found)]

    def _withdrawn_operations(
        self, opened: Opened, standing: Sequence[ChargedVisit]
    ) -> list[ChargedVisit]:
        """A bill for each day without a visit of which only withdrawn operations are left."""
        days = {each.first_day for each in standing if each.at_counter}
        return [
            ChargedVisit(
                record=record,
                first_day=day,
                last_day=day,
                emergency=False,
                parts=(),
                at_counter=True,
            )
            for day, record in {day: at for at, (_, day) in _withdrawn(opened).items()}.items()
            if day not in days
        ]

    def _operation_names(self, patient: bytes, opened: Opened, visit: ChargedVisit) -> list[bytes]:
        """The names under which a bill's operations may have been paid, on a bill of their own.

        A visit that is recorded afterwards takes over the operation, and so its receipts.
        """
        own = [found for _, members in visit.parts if (found := _operation(members))]
        if visit.at_counter:
            own += (e for e in _withdrawn(opened).values() if e[1] == visit.first_day)
            return [name for name, _ in own]
        insured = (e for _, day in own for e in self._drafts.counter_names(patient, day))
        return [*(name for name, _ in own), *insured]

    def of(self, patient: bytes, opened: Opened, visit: ChargedVisit) -> VisitBill:
        """Build a visit's bill. Raises ``Denied`` if this device cannot decrypt a receipt."""
        is_withdrawn = all(record != visit.record for record, _ in opened.records)
        told = self._drafts.claim_of(patient, visit)
        secret = plain(opened.said.members[visit.record].get("id")).encode()
        operations = self._operation_names(patient, opened, visit)
        if visit.at_counter:
            secret = (
                b"".join((b"alone", *told.names[:1]))
                if told.names or not operations
                else operations[0]
            )
        first = told.names or (secret,)  # a sale takes the first name, or after a claim the last
        told = replace(told, names=(*first, *operations))
        former = None if is_withdrawn else self._former(opened, visit, secret)
        bill = self._bill(patient, visit, told, secret, former)
        return replace(bill, patient_name=describe_person(opened.registration)["name"])

    def _bill(
        self,
        patient: bytes,
        visit: ChargedVisit,
        told: VisitClaim,
        secret: bytes,
        former: set[str] | None,
    ) -> VisitBill:
        """``secret`` names the visit for receipts; ``former`` is ``None`` if it was withdrawn."""
        is_withdrawn = former is None
        names, firsts = _visit_names((*told.names, secret), self._receipts.places())
        rows = self._receipts.of_visit(names)
        receipts = self._receipts.all_of(rows)
        sales = [(row, paid) for row, paid in receipts if not row.body.claim]
        shares = sum(total_of(paid) for row, paid in receipts if row.body.claim)
        found = [each for each in told.charges if each.charge.is_done and not is_withdrawn]
        known = (*(paid.currency for _, paid in receipts), told.currency)
        currency, charges = self._priced(found, told, secret, next(filter(None, known), ""))
        lines = bill_lines(
            charges,
            told.claim,
            (line for _, paid in sales for line in paid.lines),
            shares,
            was_charged=lambda item: former is None or item in former,
            waives_fee=any(row.body.visit in firsts for row, _ in sales),
        )
        shown = tuple(self._receipts.opened(rows))
        named = {line.name for each in shown for line in each.lines}
        bill = VisitBill(
            patient=patient,
            patient_name="",
            visit=visit.record,
            day=day_text(visit.first_day),
            currency=currency,
            lines=tuple(self._as_shown(each, named) for each in lines),
            receipts=shown,
            names=names,
            claim=told.claim.claim if told.claim else None,
            certain=not told.claim or told.claim.status is not Status.UNCERTAIN,
            void_claim=next((row.body.claim for row, _ in receipts[::-1] if row.body.claim), None)
            if shares and not told.claim
            else None,
            void_paid=0 if told.claim else shares,
            is_insured=told.is_covered,
            is_withdrawn=is_withdrawn,
            claim_differs=bool(told.claim) and (is_withdrawn or told.differs),
        )
        return replace(bill, left=sum(e.left for e in lines) - bill.void_paid, to_do=_to_do(bill))

    def _as_shown(self, line: BillLine, named: set[str]) -> BillLine:
        """What only a receipt names is shown as that receipt is."""
        is_open = line.record or line.is_claimed or line.name in named
        return line if is_open else replace(line, name="")

    def _former(self, opened: Opened, visit: ChargedVisit, secret: bytes) -> set[str]:
        """What receipts may call the charges that a correction took out of a visit."""
        visit_of, standing = origins_of(opened).visit, {record for record, _ in opened.records}
        gone = (
            (record, members)
            for record, members in opened.said.members.items()
            if record not in standing
            if visit_of.get(record) == visit.record
            or (record not in visit_of and day_of_care(members) == visit.first_day)
        )
        charges = charges_in(gone, self._node.codes.catalogue())
        return {item for each in charges for item in receipt_items(each, secret)}

    def _list_prices(self, found: ListedCharge, told: VisitClaim) -> UnitPrices:
        """The list price of one unit of a charge, by currency."""
        charge = found.charge
        if charge.quantity is None:
            return {}
        code = next(iter(codes_of(charge.concept, LIST)), "")
        item = (charge.gtins[0], "") if charge.is_whole_pack else (charge.name, code)
        if item not in self._listed:
            book = self._node.scheme.book
            self._listed[item] = list_prices(self._desk, book, item[0], self._medicines, item[1])[1]
        asked = told.prices.get(found.item)
        if self._listed[item] or asked is None or not found.units:
            return self._listed[item]
        return {told.currency: asked * found.units // charge.quantity}

    def _priced(
        self, found: Sequence[ListedCharge], told: VisitClaim, secret: bytes, currency: str
    ) -> tuple[str, list[PricedCharge]]:
        listed = [self._list_prices(each, told) for each in found]
        known = (currency, *(name for e in listed for name in e), country_of(self._desk).currency)
        currency = next(filter(None, known), "")
        items = [receipt_items(each.charge, secret) for each in found]
        if currency not in self._earlier:
            unlisted = zip(found, items, listed, strict=True)
            wanted = [
                item[0] for e, item, prices in unlisted if not (prices or e.charge.kind in _OWN)
            ]
            self._earlier[currency] = earlier_prices(
                self._desk, self._receipts, currency, None if self._many else wanted
            )
        earlier = self._earlier[currency]
        currency = earlier.currency
        return currency, [
            self._charge(each, item, prices.get(currency), earlier)
            for each, item, prices in zip(found, items, listed, strict=True)
        ]

    def _charge(
        self,
        found: ListedCharge,
        items: tuple[str, ...],
        listed: int | Fraction | None,
        earlier: EarlierPrices,
    ) -> PricedCharge:
        """Staff who read no records are shown only names that stand on a list of prices."""
        charge, quantity = found.charge, found.charge.quantity or 1
        last, much = earlier.lines.get(items[0]), charge.exact
        proposed = last.paid * quantity // last.quantity if last else None
        proposed = earlier.fee if charge.name == FEE else proposed
        is_public = charge.kind in _OWN or found.item or listed is not None or last
        is_named = not charge.is_restricted and (is_public or self._desk.reads_records())
        return PricedCharge(
            found=found,
            name=items[-2] if is_named else "",
            items=items if is_named else items[::-1],
            listed=listed,
            proposed=proposed if listed is None else line_price(listed, much),
        )

    def all_of(self, patient: bytes, opened: Opened, since: int) -> Iterator[VisitBill | None]:
        """Yield the bills of a patient's visits from the day ``since`` on.

        Yields ``None`` for a bill with a receipt that this device cannot decrypt.
        A day without a visit has a bill only with an operation, or once it is claimed: else no
        receipt can name it.
        """
        for visit in self.visits(patient, opened):
            if visit.last_day >= since:
                bill = None
                with suppress(Denied):
                    bill = self.of(patient, opened, visit)
                if bill is None or is_billed(visit) or bill.claim or bill.receipts:
                    yield bill


def operated_since(desk: Desk, since_ms: int) -> Iterator[bytes]:
    """Yield the patients with an operation at this facility that is open, or was closed since."""
    place = own_place(desk)
    for _, row in SURGERIES.scan(desk.state()):
        close = desk.find(row.closed) if row.closed else None
        if (not close or close.envelope.wall >= since_ms) and desk.describe(
            row.author
        ).place == place:
            yield row.patient


def is_billed(visit: ChargedVisit) -> bool:
    """Whether it has a bill without a claim: a visit does, and so does a day with an operation."""
    is_withdrawn = not visit.parts  # only an operation leaves such a day behind
    return not visit.at_counter or is_withdrawn or any(_operation(e) for _, e in visit.parts)


def _operation(members: Mapping[str, Any]) -> tuple[bytes, int] | None:
    """The sealed name and the day of an operation that has begun, and names no Encounter."""
    if members.get("resourceType") != "Procedure" or "encounter" in members:
        return None
    name, day = event_in(members), day_of_care(members)
    has_begun = status_of(members) not in ("preparation", "not-done")
    return (name.encode(), day) if name and day is not None and has_begun else None


def _withdrawn(opened: Opened) -> dict[bytes, tuple[bytes, int]]:
    """By record, the name and day of each operation that was withdrawn."""
    gone = (each.id for each in opened.items if each.retracted and each.id in opened.said.members)
    return {record: found for record in gone if (found := _operation(opened.said.members[record]))}


def _to_do(bill: VisitBill) -> tuple[str, ...]:
    """What a person must do about money that was already taken or claimed."""
    left, found = sum(each.left for each in bill.lines) - bill.void_paid, []
    if bill.claim_differs:
        if bill.is_withdrawn:
            return (say("Its visit was undone: take the claim back."),)
        return (say("The claim now differs from the record: take it back, and claim again."),)
    if bill.void_paid and not bill.is_withdrawn:
        found.append(say("Its claim was taken back: claim again, or bill it without insurance."))
    if bill.receipts and any(each.needs_price for each in bill.lines):
        found.append(NO_PRICE)
    elif bill.receipts and left < 0:
        found.append(say("Give the patient {0} back.", money(-left, bill.currency)))
    elif bill.receipts and left:
        found.append(say("The patient still has to pay {0}.", money(left, bill.currency)))
    return tuple(found)


def _visit_names(
    secrets: Sequence[bytes], places: Sequence[str]
) -> tuple[tuple[bytes, ...], list[bytes]]:
    """All ids by which receipts of these places may name a visit, and each place's first."""
    own, *earlier = ([visit_name(each, at) for each in dict.fromkeys(secrets)] for at in places)
    # A new receipt takes the first or the last name, so both are this place's.
    names = (own[0], *chain(*earlier), *own) if earlier else tuple(own)
    return names, [each[0] for each in (own, *earlier)]
