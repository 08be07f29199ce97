"""Builds a patient's visit bills from the medical record, insurance claims and receipts."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.columns import money_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.medical.care.prescriptions import Fill, billed_with
from p2pmed.medical.care.visits import ChargedVisit, charges_in, day_of_care
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.insurance.cashier.answers import BillLine, VisitBill
from p2pmed.medical.insurance.cashier.charge_prices import ChargePrices
from p2pmed.medical.insurance.cashier.closed_bills import closed_bill
from p2pmed.medical.insurance.cashier.formatters import NO_PRICE
from p2pmed.medical.insurance.cashier.offline_payments import paid_ahead, second_receipt, was_joined
from p2pmed.medical.insurance.cashier.part_payments import BALANCES, balance_lines
from p2pmed.medical.insurance.cashier.price_notes import Mistakes, changed_prices
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook, total_of, visit_name
from p2pmed.medical.insurance.cashier.rules import ReceiptContent, ReceiptRow
from p2pmed.medical.insurance.cashier.settlements import BilledHandOver, HandOverPayments
from p2pmed.medical.insurance.cashier.visit_bill import bill_lines, receipt_items
from p2pmed.medical.insurance.scheme import ListedCharge, Status, VisitClaim
from p2pmed.medical.patient.chart import chart_origins
from p2pmed.medical.record.access.recall_contacts import kept_bills
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.record.declines import declined_patients
from p2pmed.medical.record.operations import SURGERIES
from p2pmed.medical.record.origins import VISIT_ID_PATTERN, origin_event_in
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.supply.medicines import bill_name
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.patient.chart import OpenedChart


class Bills:
    """Builds visit bills during one request, caching the facility's earlier prices."""

    def __init__(self, node: CashierContext, receipts: ReceiptBook) -> None:
        self._node, self._desk, self._drafts = node, node.desk, node.scheme.drafts
        self._receipts, self._prices = receipts, ChargePrices(node, receipts, node.scheme.book)
        self._supplies: dict[int, list[Fill]] = {}
        self.hand_overs: dict[bytes, HandOverPayments] = {}
        """Those of each bill that was built, by its ``visit``."""
        self.changed_prices: dict[bytes, str] = {}
        """By record, the notes of those bills about a price that changed on its line's day."""
        self.mistakes = Mistakes(node.desk)

    def visits(self, patient: bytes, opened: OpenedChart) -> list[ChargedVisit]:
        """This facility's visits of a patient, the newest first; withdrawn ones come last."""
        state, place = self._desk.state(), own_place(self._desk)
        found = self._drafts.visits(patient, opened)
        current = {first_record_version(state, record) for record, _ in opened.records}
        withdrawn = {
            first: ChargedVisit(
                record=each.id, first_day=day, last_day=day, emergency=False, parts=()
            )
            for each in opened.items
            if each.kind == "Encounter" and each.id in opened.said.members
            if (first := first_record_version(state, each.id)) not in current
            if self._desk.describe(each.author).place == place
            if (day := day_of_care(opened.said.members[each.id])) is not None
        }
        visit_of = chart_origins(opened).visit  # a withdrawn later treatment is on its visit's bill
        bills = {each.record for each in found}
        own = (each for each in withdrawn.values() if visit_of.get(each.record) not in bills)
        return [*found, *own, *self._withdrawn_operations(opened, found)]

    def _withdrawn_operations(
        self, opened: OpenedChart, current: Sequence[ChargedVisit]
    ) -> list[ChargedVisit]:
        """A bill for each day without a visit of which only withdrawn entries are left."""
        days = {each.first_day for each in current if each.at_counter}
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

    def _operation_names(
        self, patient: bytes, opened: OpenedChart, visit: ChargedVisit
    ) -> list[bytes]:
        """The names under which operations and hand-overs may have been paid on their own.

        A visit that is recorded afterwards takes them over, with their receipts.
        """
        own = [found for _, members in visit.parts if (found := _own_bill(members))]
        if visit.at_counter:
            own += (e for e in _withdrawn(opened).values() if e[1] == visit.first_day)
            return [name for name, _ in own]
        insured = (e for _, day in own for e in self._drafts.counter_names(patient, day))
        return [*(name for name, _ in own), *insured, *self._names_apart(patient, opened, visit)]

    def _names_apart(
        self, patient: bytes, opened: OpenedChart, visit: ChargedVisit
    ) -> Iterator[bytes]:
        """The names under which a laptop that lacked this visit has taken money for it."""
        for record, members in visit.parts:
            if members.get("resourceType") == "Encounter" and was_joined(opened, members):
                yield from (
                    *self._drafts.names_of(patient, record),
                    origin_event_in(members).encode(),
                )
        if shares_rows(self._desk):
            yield from paid_ahead(self._node, self._receipts, patient, opened, visit)

    def of(self, patient: bytes, opened: OpenedChart, visit: ChargedVisit) -> VisitBill:
        """Build a visit's bill. Raises ``Denied`` if this device cannot decrypt a receipt."""
        is_withdrawn = all(record != visit.record for record, _ in opened.records)
        reported = self._drafts.claim_of(patient, visit)
        secret = text_or_empty(opened.said.members[visit.record].get("id")).encode()
        operations = self._operation_names(patient, opened, visit)
        if visit.at_counter:
            secret = (
                b"".join((b"alone", *reported.names[:1]))
                if reported.names or not operations
                else operations[0]
            )
        first = reported.names or (
            secret,
        )  # a sale takes the first name, or after a claim the last
        reported = replace(reported, names=(*first, *operations))
        former = None if is_withdrawn else self._former(opened, visit, _secrets(secret, reported))
        bill = self._bill(patient, visit, reported, secret, former, _taken_back(opened, visit))
        return replace(bill, patient_name=describe_person(opened.registration)["name"])

    def named(self, patient: bytes, opened: OpenedChart, record: bytes) -> VisitBill | None:
        """Build the bill of a visit, by any version of its record, or by a hand-over on it."""
        state, visits = self._desk.state(), self.visits(patient, opened)
        wanted = first_record_version(state, chart_origins(opened).visit.get(record, record))
        found = [each for each in visits if first_record_version(state, each.record) == wanted]
        found = found or [e for e in visits if bill_name(dict(e.parts).get(record, {}))]
        return self.of(patient, opened, found[0]) if found else None

    def last(self, patient: bytes, opened: OpenedChart) -> VisitBill | None:
        """Build the last visit's bill; once that is settled, that of an unpaid hand-over."""
        visits = [*filter(is_billed, self.visits(patient, opened))]
        own = next((each for each in visits if not is_hand_over(each)), None)
        bill = self.of(patient, opened, own) if own else None
        if bill and (bill.is_open or money_to_do(bill)):
            return bill
        others = [self.of(patient, opened, each) for each in filter(is_hand_over, visits)]
        return next(filter(None, (*(each for each in others if each.left), bill, *others)), None)

    def kept(self, patient: bytes) -> list[VisitBill]:
        """Build the bills that were open when a patient said no. Raises ``Denied`` as ``of``."""
        node, book, found = self._node, self._receipts, []
        for each in kept_bills(node, patient):
            claim = node.scheme.book.claim(each.claim) if each.claim else None
            self.hand_overs[each.visit] = HandOverPayments(node, book, [], {})
            bill = closed_bill(book, patient, each, claim)
            found.append(replace(bill, to_do=(*self.mistakes.on_closed_bill(bill),)))
        return found

    def kept_with(self, claim: bytes) -> VisitBill | None:
        """Build the kept bill that has a claim, if there is one and its receipts open here."""
        for patient in declined_patients(self._node.state()):
            if any(each.claim == claim for each in kept_bills(self._node, patient)):
                with suppress(Denied, NotFound):
                    return next((e for e in self.kept(patient) if e.claim == claim), None)
        return None

    def of_customer(self, fill: Fill) -> VisitBill:
        """Build the bill of a day's supplies to somebody whose record does not open here."""
        fills = billed_with(self._desk, fill, self._supplies)
        visit = ChargedVisit(
            record=fills[0].id,
            first_day=fill.day,
            last_day=fill.day,
            emergency=False,
            parts=tuple((each.id, each.members(self._desk)) for each in fills),
            at_counter=True,
        )
        charges = [*charges_in(visit.parts, self._node.codes.catalogue())]
        undone = {each.id for each in fills if each.is_undone}
        reported = VisitClaim(
            charges=tuple(
                ListedCharge(charge=e, name=e.name) for e in charges if e.record not in undone
            ),
            names=tuple(each.bill.hex().encode() for each in fills),
        )
        former = {
            item for e in charges for name in reported.names for item in receipt_items(e, name)
        }
        bill = self._bill(
            fills[0].subject,
            visit,
            reported,
            reported.names[0],
            former if reported.charges else None,
        )
        return replace(bill, patient_name=fill.patient_name)

    def _bill(
        self,
        patient: bytes,
        visit: ChargedVisit,
        reported: VisitClaim,
        secret: bytes,
        former: set[str] | None,
        taken_back: Sequence[BilledHandOver] = (),
    ) -> VisitBill:
        """``secret`` names the visit for receipts; ``former`` is ``None`` if it was withdrawn."""
        is_withdrawn = former is None
        names, firsts = _visit_names((*reported.names, secret), self._receipts.places())
        rows = self._receipts.of_visit(names)
        receipts = self._receipts.all_of(rows)
        dispensed, by_id = _hand_overs_in(visit), dict(zip(dict(rows), receipts, strict=True))
        paid_for = HandOverPayments(self._node, self._receipts, [*dispensed, *taken_back], by_id)
        self.hand_overs[visit.record] = paid_for
        sales = [(row, paid) for row, paid in receipts if not row.body.claim]
        claims = [(row.body.claim, paid) for row, paid in receipts if row.body.claim]
        shares = sum(total_of(paid) for _, paid in claims)
        found = tuple(each for each in reported.charges if each.charge.is_done and not is_withdrawn)
        known = (
            *(paid.currency for _, paid in receipts),
            reported.currency,
            *paid_for.elsewhere.values(),
        )
        waives_fee = _waives_fee(sales, firsts)
        currency, charges = self._prices.of(
            visit,
            replace(reported, charges=found),
            _secrets(secret, reported),
            next(filter(None, known), ""),
            is_fee_fixed=waives_fee and not _has_instalments(sales),
        )
        sold = paid_for.sold(charges)
        lines = bill_lines(
            charges,
            reported.claim,
            sold,
            shares,
            was_charged=partial(_was_charged, former, paid_for),
            waives_fee=waives_fee,
        )
        lines = [*lines, *balance_lines(sold, lines)]
        shown = tuple(self._receipts.opened(rows))
        named = {line.name for each in shown for line in each.lines}
        bill = VisitBill(
            patient=patient,
            patient_name="",
            visit=visit.record,
            day=day_text(visit.first_day),
            currency=currency,
            lines=tuple(self._as_shown(each, named, dispensed) for each in lines),
            receipts=shown,
            names=names,
            claim=reported.claim.claim if reported.claim else None,
            certain=not reported.claim or reported.claim.status is not Status.UNCERTAIN,
            void_claim=claims[-1][0] if shares and not reported.claim else None,
            void_paid=0 if reported.claim else shares,
            is_insured=reported.is_covered,
            is_withdrawn=is_withdrawn,
            is_hand_over=is_hand_over(visit, reported.claim),
            paid_elsewhere=tuple(paid_for.elsewhere),
            claim_differs=bool(reported.claim) and (is_withdrawn or reported.differs),
        )
        self.changed_prices |= (changed := changed_prices(charges, lines, currency))
        to_do = (
            *money_to_do(bill),
            *changed.values(),
            *self.mistakes.on_bill(charges, sold, currency),
        )
        bill = replace(bill, left=sum(e.left for e in lines) - bill.void_paid, to_do=to_do)
        return replace(bill, second_receipt=second_receipt(self._desk, bill))

    def _as_shown(
        self, line: BillLine, named: set[str], dispensed: Sequence[BilledHandOver]
    ) -> BillLine:
        """What only a receipt names is shown as that receipt is."""
        if any(each.record == line.record for each in dispensed):
            return replace(line, is_hand_over=True)
        is_open = line.record or line.is_claimed or line.name in named or line.item in BALANCES
        return line if is_open else replace(line, name="")

    def _former(
        self, opened: OpenedChart, visit: ChargedVisit, secrets: Sequence[bytes]
    ) -> set[str]:
        """What receipts may call the charges that a correction took out of a visit."""
        visit_of, current = chart_origins(opened).visit, {record for record, _ in opened.records}
        gone = (
            (record, {**members, "status": "completed"} if _is_undone(members) else members)
            for record, members in opened.said.members.items()
            if record not in current or _is_undone(members)
            if visit_of.get(record) == visit.record
            or (record not in visit_of and day_of_care(members) == visit.first_day)
        )
        charges = charges_in(gone, self._node.codes.catalogue())
        return {item for each in charges for e in secrets for item in receipt_items(each, e)}

    def all_of(
        self, patient: bytes, opened: OpenedChart, since: int, *, or_written: bool = False
    ) -> Iterator[VisitBill | None]:
        """Yield the bills of a patient's visits from the day ``since`` on.

        ``or_written`` adds the earlier ones that were entered here since, but no imported ones.
        Yields ``None`` for a bill with a receipt that this device cannot decrypt.
        A day without a visit has a bill only if an entry names one, or once it is claimed.
        """
        for visit in self.visits(patient, opened):
            if visit.last_day >= since or (or_written and self._is_late(opened, visit, since)):
                bill = None
                with suppress(Denied, NotFound):
                    bill = self.of(patient, opened, visit)
                if bill is None or is_billed(visit) or bill.claim or bill.receipts:
                    yield bill

    def _is_late(self, opened: OpenedChart, visit: ChargedVisit, since: int) -> bool:
        is_own = visit.at_counter or VISIT_ID_PATTERN.fullmatch(
            origin_event_in(opened.said.members[visit.record])
        )
        entry = self._desk.find(first_record_version(self._desk.state(), visit.record))
        return bool(is_own and entry and entry.envelope.wall >= self._desk.days.begins_ms(since))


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
    """Whether care is billed without a claim, as visits, operations and hand-overs are."""
    is_withdrawn = not visit.parts  # only those leave such a day behind
    return not visit.at_counter or is_withdrawn or any(_own_bill(e) for _, e in visit.parts)


def is_hand_over(visit: ChargedVisit, claim: object = None) -> bool:
    """Whether a bill is only for medicines that were handed over without a visit."""
    named = [members for _, members in visit.parts if _own_bill(members)]
    return visit.at_counter and not claim and bool(named) and all(map(bill_name, named))


def _hand_overs_in(visit: ChargedVisit) -> list[BilledHandOver]:
    return [
        BilledHandOver(at, name.encode()) for at, each in visit.parts if (name := bill_name(each))
    ]


def _taken_back(opened: OpenedChart, visit: ChargedVisit) -> list[BilledHandOver]:
    """The day's withdrawn hand-overs, for which a sale may have taken money."""
    withdrawn = _withdrawn(opened).items() if visit.at_counter else ()
    found = {name: at for at, (name, day) in withdrawn if day == visit.first_day}
    # A correction keeps the name, and may have moved the hand-over to another bill.
    current = {bill_name(each).encode() for _, each in opened.records} if found else set()
    return [BilledHandOver(at, name) for name, at in found.items() if name not in current]


def _was_charged(former: set[str] | None, paid_for: HandOverPayments, item: str) -> bool:
    return former is None or item in former or paid_for.has_paid_for(item)


def _waives_fee(sales: Sequence[tuple[ReceiptRow, ReceiptContent]], names: Sequence[bytes]) -> bool:
    """Whether a receipt for the visit's charges was signed; one that only pays a debt is none."""
    lines = (line for row, paid in sales if row.body.visit in names for line in paid.lines)
    return any(each.item not in BALANCES for each in lines)


def _has_instalments(sales: Sequence[tuple[ReceiptRow, ReceiptContent]]) -> bool:
    lines = (line for _, paid in sales for line in paid.lines)
    return any(not each.quantity and each.item not in BALANCES for each in lines)


def _secrets(secret: bytes, reported: VisitClaim) -> list[bytes]:
    """A restricted item may have been paid on a bill of its own, before this one took it over."""
    return [secret, *reported.names, *(b"alone" + each for each in reported.names)]


def _is_undone(members: Mapping[str, Any]) -> bool:
    """Whether it is a supply or a pack that was taken back; no entry retracts those."""
    return resource_status(members) == "entered-in-error" and bool(bill_name(members))


def _own_bill(members: Mapping[str, Any]) -> tuple[bytes, int] | None:
    """The bill's sealed name and the day of a hand-over or a begun operation without a visit."""
    if (name := bill_name(members)) and (day := day_of_care(members)) is not None:
        return name.encode(), day
    if members.get("resourceType") != "Procedure" or "encounter" in members:
        return None
    name, day = origin_event_in(members), day_of_care(members)
    has_begun = resource_status(members) not in ("preparation", "not-done")
    return (name.encode(), day) if name and day is not None and has_begun else None


def _withdrawn(opened: OpenedChart) -> dict[bytes, tuple[bytes, int]]:
    """By record, the name and day of each operation or hand-over that was withdrawn."""
    gone = (each.id for each in opened.items if each.retracted and each.id in opened.said.members)
    return {record: found for record in gone if (found := _own_bill(opened.said.members[record]))}


def money_to_do(bill: VisitBill) -> tuple[str, ...]:
    """What a person must do about money that was already taken or claimed."""
    left, found = sum(each.left for each in bill.lines) - bill.void_paid, []
    if bill.claim_differs:
        if bill.is_withdrawn:
            return (say("The visit for this claim was withdrawn: withdraw the claim too."),)
        return (say("The claim now differs from the record: withdraw it, and claim again."),)
    if bill.void_paid and not bill.is_withdrawn:
        found.append(
            say(
                "The insurance claim for this visit was withdrawn: claim again, or bill the "
                "visit without insurance."
            )
        )
    if bill.receipts or bill.paid_elsewhere:
        found += _after_paying(bill, left)
    return tuple(found)


def _after_paying(bill: VisitBill, left: int) -> Iterator[str]:
    if any(each.needs_price for each in bill.lines):
        yield NO_PRICE
    elif left < 0:
        yield say("Give the patient {0} back.", money_text(-left, bill.currency))
    elif left:
        yield say("The patient still has to pay {0}.", money_text(left, bill.currency))


def _visit_names(
    secrets: Sequence[bytes], places: Sequence[str]
) -> tuple[tuple[bytes, ...], list[bytes]]:
    """All ids by which receipts of these places may name a visit, and each place's first."""
    own, *earlier = ([visit_name(each, at) for each in dict.fromkeys(secrets)] for at in places)
    # A new receipt takes the first or the last name, so both are this place's.
    names = (own[0], *chain(*earlier), *own) if earlier else tuple(own)
    return names, [each[0] for each in (own, *earlier)]
