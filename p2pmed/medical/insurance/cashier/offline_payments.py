"""Payments at a laptop that is cut off: before the visit has come, or a second time.

A receipt names no patient. One for a visit that has not come is named by her key and the visit's
day, so that only her record's readers can tell whose it is.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import suppress
from itertools import permutations
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Day, Patient
from p2pmed.functions.function import Says, act
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import BILL_ROLES
from p2pmed.functions.typed_lookups import clinic_day_at, own_place, validated_body
from p2pmed.functions.typed_numbers import minor_units
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.visits import ChargedVisit, recorded_visits
from p2pmed.medical.insurance.cashier import formatters
from p2pmed.medical.insurance.cashier.answers import Issued, PatientReceipt, VisitBill
from p2pmed.medical.insurance.cashier.argument_types import Currency, PaymentMethod, Reference
from p2pmed.medical.insurance.cashier.part_payments import OWED, PAID_AHEAD, balance
from p2pmed.medical.insurance.cashier.receipts import ReceiptBook, UnsignedReceipt, visit_name
from p2pmed.medical.insurance.cashier.rules import Method, ReceiptContent
from p2pmed.medical.record.access.concurrent_writes import first_missing, times_apart
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.record.attendance import is_joined
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.medical.supply.prices import list_currency
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.patient.chart import OpenedChart

VISITS_A_DAY: Final = 2
WATCHED_DAYS: Final = 62
SKEW_MS: Final = 3_600_000
"""A receipt has its own laptop's time, which may differ so much from that of a cut."""


def secrets_ahead(node: CashierContext, patient: bytes, day: int, number: int) -> Iterator[bytes]:
    """The secret names of a day's visit with this ``number``, from 0; the current key's first."""
    salt = day.to_bytes(4, signed=True) + number.to_bytes(2)
    for name in dict.fromkeys((patient, *linked_pseudonyms(node.state(), patient))):
        for key in open_category_keys(node, name, Category.GENERAL):
            yield key.derive(salt=salt, info=b"p2pmed/1 paid ahead")[:16]


def visits_on(node: CashierContext, patient: bytes, opened: OpenedChart, day: int) -> list[bytes]:
    """The records of this facility's visits of a day, the oldest first."""
    visits = node.scheme.drafts.visits(patient, opened)[::-1]
    return [each.record for each in visits if each.first_day == day and not each.at_counter]


def paid_ahead(
    node: CashierContext,
    book: ReceiptBook,
    patient: bytes,
    opened: OpenedChart,
    visit: ChargedVisit,
) -> Iterator[bytes]:
    """The secret names under which ``visit`` was paid for by a laptop that lacked it."""
    for number in range(VISITS_A_DAY):
        for secret in secrets_ahead(node, patient, visit.first_day, number):
            if book.of_visit(visit_name(secret, place) for place in book.places()):
                visits = visits_on(node, patient, opened, visit.first_day)
                # It may have been meant for a second visit that there never was.
                yield from [secret] if visits[: number + 1][-1:] == [visit.record] else ()


def was_joined(opened: OpenedChart, encounter: Mapping[str, Any]) -> bool:
    """Whether a later treatment was a visit of its own before, and so may have receipts."""
    versions = (each for each in opened.said.members.values() if is_joined(each))
    return any(origin_event_in(each) == origin_event_in(encounter) for each in versions)


def second_receipt(desk: Desk, bill: VisitBill) -> PatientReceipt | None:
    """A receipt by which a bill is overpaid, and that was signed apart from another of the bill.

    Every laptop takes the same one.
    """
    for second, first in permutations(sorted(bill.receipts, key=lambda each: each.id), 2):
        if 0 < second.total == -bill.left and _were_apart(desk, first.id, second.id):
            return second
    return None


def _were_apart(desk: Desk, *receipts: bytes) -> bool:
    entries = sorted(filter(None, map(desk.find, receipts)), key=lambda each: each.envelope.hlc)
    missed = first_missing(desk, entries[-1], entries[0].log_key)
    return missed is not None and entries[0].seq >= missed


def paid_on_two(node: CashierContext, book: ReceiptBook) -> list[tuple[bytes, bytes]]:
    """Patient and record of the visits of those who paid two laptops while some were apart."""
    desk = node.desk
    cuts = [*times_apart(node, desk.now_ms() - WATCHED_DAYS * DAY_MS)]
    rows = [e for cut in cuts for e in book.between(cut.first_ms - SKEW_MS, cut.last_ms + SKEW_MS)]
    takers = dict[bytes, set[bytes]]()
    for row in (row for receipt, row in rows if not book.is_cancelled(receipt)):
        takers.setdefault(row.body.visit, set()).add(row.author)
    if len(set[bytes]().union(*takers.values())) < 2:
        return []
    since = clinic_day_at(desk.days, min(cut.first_ms for cut in cuts)) - WATCHED_DAYS
    by_patient, paid = dict[bytes, set[bytes]](), list[tuple[bytes, bytes]]()
    for visit in recorded_visits(desk.views, since=since):
        for name in takers.keys() & book.names_of(visit.patient, visit.record, visit.id):
            by_patient.setdefault(visit.patient, set()).update(takers[name])
            paid.append((visit.patient, visit.record))
    return [each for each in paid if len(by_patient[each[0]]) > 1]


class PaymentsApart:
    """The part of ``node.cashier`` for laptops that are, or were, cut off."""

    def __init__(
        self,
        node: CashierContext,
        receipts: ReceiptBook,
        bill_of: Callable[[bytes, bytes], Awaitable[VisitBill]],
        signed: Callable[[bytes], PatientReceipt],
    ) -> None:
        self._node, self._desk, self._receipts = node, node.desk, receipts
        self._bill_of, self._signed = bill_of, signed

    def has_claim(self, patient: bytes, record: bytes) -> bool:
        """Hook: whether a visit has an insurance claim that stands."""
        return self._node.scheme.drafts.is_claimed(patient, record)

    async def paid_twice(self) -> list[VisitBill]:
        """Internal: the bills that have a ``second_receipt``."""
        found = dict[bytes, VisitBill]()
        await self._desk.catch_up()
        for patient, visit in paid_on_two(self._node, self._receipts):
            with suppress(Denied, NotFound), reads_to("select"):
                if (bill := await self._bill_of(patient, visit)).second_receipt:
                    found[bill.visit] = bill
        await self._node.reader.reading(  # Today shows the sum, and none of the lines
            lines=((each.patient, Category.GENERAL) for each in found.values())
        )
        return [*found.values()]

    @act(
        BILL_ROLES,
        example="3f2a 12.00 --currency CNY",
        words=formatters.issued,
        partly=True,
        reads_to="show",
    )
    async def ahead(
        self,
        patient: Patient,
        amount: Annotated[str, Says(help="the amount on the patient's visit sheet", limit=24)],
        *,
        day: Annotated[Day | None, Says(help="the day of the visit; today if empty")] = None,
        currency: Currency = "",
        method: PaymentMethod = Method.CASH,
        reference: Reference = "",
    ) -> Issued:
        """Take a payment for a visit whose record has not reached this computer yet."""
        desk, place = self._desk, own_place(self._desk)
        if not self._node.patients.is_known(patient):
            raise NotFound("no such patient is registered here", code="unknown-patient")
        if not shares_rows(desk):
            raise Conflict(say("this clinic has no other computer"), hint="`p2pmed cashier take`")
        if not (currency := currency.strip().upper() or list_currency(desk.state(), place)):
            raise Invalid.of("currency", "it is missing", hint="such as CNY (--currency)")
        if (money_taken := minor_units(amount.strip(), currency)) <= 0:
            raise Invalid.of("amount", say("a number is needed"))
        today, line = desk.days.this_day(), balance(OWED, PAID_AHEAD, money_taken)
        paid = validated_body(
            lambda: ReceiptContent(today, currency, method, reference, 0, True, (line,))
        )
        day, opened = today if day is None else day, await self._node.scheme.drafts.open(patient)
        number = min(len(visits_on(self._node, patient, opened, day)), VISITS_A_DAY - 1)
        if (secret := next(secrets_ahead(self._node, patient, day, number), None)) is None:
            raise Denied("this facility has no access to this record")
        name = visit_name(secret, place)
        [receipt] = await self._receipts.issue([UnsignedReceipt(paid=paid, visit=name)], over=False)
        return Issued(receipt=receipt, issued=self._signed(receipt.id), rest=None)
