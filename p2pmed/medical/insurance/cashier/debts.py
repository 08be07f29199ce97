"""Find the bills that are not settled, however old, without opening every record each time.

A patient or hand-over whose bills are settled gets a stamp (``stamps.py``), and is opened again
only when something that they were made of has changed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.columns import money_text
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import clinic_day_at, day_text, own_place
from p2pmed.medical.care.prescriptions import HAND_OVERS, Fill, fill_of, owners_of, written_here
from p2pmed.medical.fhir.repeats import caching_by_resource
from p2pmed.medical.insurance.cashier.answers import BillLine, VisitBill
from p2pmed.medical.insurance.cashier.bills import Bills, operated_since
from p2pmed.medical.insurance.cashier.part_payments import OWED
from p2pmed.medical.insurance.cashier.receipts import PRICED, SearchedReceipts
from p2pmed.medical.insurance.cashier.rows import LISTED_ON
from p2pmed.medical.insurance.cashier.stamps import BillStamps, prices_set
from p2pmed.medical.insurance.cashier.views import CHARGED, NOT_TAKEN, first_issued_ms
from p2pmed.medical.insurance.scheme import JudgedClaim, is_taken_back
from p2pmed.medical.record.access.shared_rows import shares_rows
from p2pmed.medical.record.declines import declined_patients
from p2pmed.medical.supply.drugs import pack_recipient, pedigree
from p2pmed.medical.supply.prices import PRICES_SET, first_priced_day
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext
    from p2pmed.medical.insurance.cashier.rules import ReceiptRow

RECENT_DAYS: Final = 31
_CHARGED_SINCE: Final = "SELECT DISTINCT +patient FROM charged WHERE day >= ?"
"""Without the ``+``, SQLite reads all years in the order of the patients' index."""


class Debts:
    """One search for open bills: from the day ``since``, or since the facility began to charge."""

    def __init__(self, node: CashierContext, since: int | None) -> None:
        self._node, self._desk, self._book = node, node.desk, SearchedReceipts(node)
        self.bills = Bills(node, self._book)
        self._recent = node.desk.days.this_day() - RECENT_DAYS + 1 if since is None else since
        began = self._began() if since is None else None
        self._is_whole = began is not None
        self.since = self._recent if began is None else max(0, began - RECENT_DAYS + 1)
        self.found: dict[bytes, VisitBill] = {}
        self.closed = 0
        """How many records or bills do not open here."""
        self._stamps: BillStamps | None = None
        self._receipts_seen: set[bytes] = set()
        self._names: dict[bytes, list[bytes]] = {}
        """By the record of each bill that was built, the names that were looked for with it."""
        self._of_patients: dict[bytes, list[VisitBill | None] | None] = {}

    def _began(self) -> int | None:
        """The day of the first receipt or list price. Care long before that was free."""
        desk, at_ms = self._desk, first_issued_ms(self._desk)
        days = (
            first_priced_day(desk.state(), own_place(desk)),
            at_ms and clinic_day_at(desk.days, at_ms),
        )
        known = [each for each in days if each is not None]
        return min(*known, desk.days.this_day()) if known else None

    async def search(self) -> None:
        """Fill ``found`` and ``closed``."""
        desk = self._desk
        await desk.views.refresh(CHARGED, HAND_OVERS, NOT_TAKEN, PRICES_SET)
        entries, recent = self._entries(), self._recent_patients()
        for patient, claim in await self._recent_claims():
            entries[patient].append(claim)
            recent.setdefault(patient, False)
        settled = await self._settled({e: some for e, some in entries.items() if not recent.get(e)})
        for patient in (each for each in recent if each not in settled):
            self.closed += await self._of_patient(patient) is None
        unsettled = {subject: some for subject, some in entries.items() if subject not in settled}
        async for subject, some, bills in self._bills_of(unsettled):
            self._remember(subject, some, bills)
        async for patient in desk.paced(declined_patients(desk.state()), 8):
            self._note_kept(patient)
        if self._is_whole:
            LISTED_ON.put(desk.disk, b"", desk.days.this_day().to_bytes(4))

    def _note_kept(self, patient: bytes) -> None:
        first = "" if self._is_whole else day_text(self.since)
        try:
            self._noted([each for each in self.bills.kept(patient) if each.day >= first])
        except Denied, NotFound:
            self.closed += 1

    async def with_amounts(self, patient: bytes) -> list[VisitBill]:
        """List one patient's bills on which money is to be taken or given back."""
        await self._desk.views.refresh(PRICES_SET)
        return [each for each in await self._of_patient(patient) or () if each and each.left]

    async def owed_without_record(self) -> list[str]:
        """Describe the unpaid rests of recent receipts whose bills ``search`` could not open.

        Her no keeps the sums only under edition 12, and only of the bills that its laptop knew.
        """
        desk, book = self._desk, self._book
        unseen = (each for each in self._recent_sales if not self._is_on_a_bill(each[0]))
        found = []
        async for visit in desk.paced(dict.fromkeys(row.body.visit for _, row in unseen), 16):
            own = book.of_visit([visit])
            lines = (line for _, paid in book.standing(own) for line in paid.lines)
            owed = -sum(line.paid for line in lines if line.item == OWED)
            for last in book.opened(own[-1:] if owed > 0 else ()):
                amount = money_text(owed, last.currency)
                note = say("{0} is still owed, and this computer cannot open the record.", amount)
                found.append(say("Receipt {0} of {1}: {2}", last.full_number, last.day, note))
        return found

    @cached_property
    def _recent_sales(self) -> list[tuple[bytes, ReceiptRow]]:
        rows = self._book.between(self._desk.days.begins_ms(self._recent), 2**62)
        return [each for each in rows if not each[1].body.claim]

    def _is_on_a_bill(self, receipt: bytes) -> bool:
        return receipt in self._receipts_seen or bool(self._stamps and self._stamps.covers(receipt))

    async def with_goods(self, *, of_visits: bool) -> list[VisitBill]:
        """List the bills from the day ``since`` on that may have a hand-over, or else a visit."""
        desk = self._desk
        await desk.views.refresh(CHARGED, HAND_OVERS, PRICES_SET)
        sql = f"{_CHARGED_SINCE} AND (is_hand_over OR ?) ORDER BY 1"
        patients = [each for (each,) in desk.views.query(CHARGED, sql, (self.since, of_visits))]
        found = [await self._of_patient(each) for each in patients]
        found += [bills async for _, _, bills in self._bills_of(self._entries())]
        return [*{each.visit: each for some in found for each in some or () if each}.values()]

    async def _bills_of(
        self, subjects: Mapping[bytes, list[bytes]]
    ) -> AsyncIterator[tuple[bytes, list[bytes], list[VisitBill | None] | None]]:
        """Yield each patient, prescription or pack with its entries and its bills."""
        desk = self._desk
        fills = {e: self._fills(e, some) async for e, some in desk.paced(subjects.items(), 8)}
        owners = await owners_of(self._node, [each for some in fills.values() for each in some])
        async for subject, entries in desk.paced(subjects.items(), 4):
            owner = owners.get(subject) if fills[subject] else self._patient(subject, entries)
            bills = await self._of_patient(owner) if owner else self._sold(fills[subject])
            yield subject, entries, bills

    def _recent_patients(self) -> dict[bytes, bool]:
        """Who had care lately; ``True`` after an operation or a withdrawal: no stamp has those."""
        desk, since_ms = self._desk, self._desk.days.begins_ms(self._recent)
        sql = f"{_CHARGED_SINCE} ORDER BY 1"
        found = {patient: False for (patient,) in desk.views.query(CHARGED, sql, (self._recent,))}
        withdrawn = self._node.scheme.drafts.with_retractions(since_ms)
        return found | dict.fromkeys((*operated_since(desk, since_ms), *withdrawn), True)

    async def _recent_claims(self) -> list[tuple[bytes, bytes]]:
        """Each recent claim's patient, and its standing, which the family's claims may change."""
        desk, book = self._desk, self._node.scheme.book
        # An old visit may have been claimed while nobody looked at this list.
        last = LISTED_ON.get(desk.disk) if self._is_whole else b""
        day = self.since if last is None else int.from_bytes(last) or self._recent
        claims = self._node.scheme.drafts.claimed_since(desk.days.begins_ms(min(self._recent, day)))
        return [
            (patient, _current_claim(book.claim(claim)))
            async for claim in desk.paced(claims, 16)
            if (patient := book.patient_of(claim))
        ]

    async def _settled(self, subjects: Mapping[bytes, list[bytes]]) -> set[bytes]:
        """Those of which a stamp says that they are settled. Only the whole list has stamps."""
        if not self._is_whole:
            return set()
        desk, mistakes = self._desk, self.bills.mistakes.recent
        # What was paid at a mistyped price is compared with the list as it is now.
        prices = mistakes and prices_set(desk)
        terms = self.since, self._book.places(), shares_rows(desk), mistakes, prices
        self._stamps = stamps = BillStamps(self._node, terms)
        await stamps.count_changes(self._book.standing(self._recent_sales))
        return await stamps.settled(subjects)

    def _remember(
        self, subject: bytes, entries: Iterable[bytes], bills: Sequence[VisitBill | None] | None
    ) -> None:
        if self._stamps and bills is not None:
            built = [*filter(None, bills)]
            names = [*_papers(built), *(e for bill in built for e in self._names[bill.visit])]
            if any(map(self._unfixed, built)):
                names.append(PRICED)
            else:
                names = [each for each in names if not each.startswith(PRICED)]
            self._stamps.renew(subject, entries, names, is_settled=all(map(self._is_final, bills)))

    def _entries(self) -> defaultdict[bytes, list[bytes]]:
        """By patient, prescription or pack, the ids of this facility's entries that are charged."""
        desk, found = self._desk, defaultdict[bytes, list[bytes]](list)
        since_ms = desk.days.begins_ms(self.since)
        for key, _, subject, _ in written_here(desk, since_ms):
            found[subject].append(key)
        if self._is_whole:
            sql = "SELECT patient, count(*), sum(mark) FROM charged WHERE written >= ? GROUP BY 1"
            for patient, *sums in desk.views.query(CHARGED, sql, (since_ms,)):
                found[patient].append(repr(sums).encode())
            others = self._node.scheme.drafts.with_retractions(since_ms)
            for patient in (*operated_since(desk, since_ms), *others):
                found[patient].append(b"")
            for key, subject in self._not_taken():
                if subject in found:
                    found[subject].append(key)
        return found

    def _not_taken(self) -> Iterator[tuple[bytes, bytes]]:
        """Yield each return of a pack at the counter, with the subjects of that pack's entries."""
        desk, sql = self._desk, "SELECT key, gtin, serial FROM pack_not_taken"
        for key, *pack in desk.views.query(NOT_TAKEN, sql):
            steps = filter(None, map(desk.find, pedigree(desk.state(), *pack)))
            yield from ((key, each.envelope.subject) for each in steps)

    def _fills(self, subject: bytes, entries: Iterable[bytes]) -> list[Fill]:
        if self._node.patients.is_known(subject):
            return []
        return [*filter(None, (fill_of(self._desk, each) for each in entries))]

    def _patient(self, subject: bytes, entries: Sequence[bytes]) -> bytes | None:
        """The patient whom a subject names, or who got its pack."""
        is_known = self._node.patients.is_known
        entry = None if is_known(subject) else self._desk.find(entries[0])
        patient = pack_recipient(self._desk, entry) if entry else subject
        return patient if patient and is_known(patient) else None

    async def _of_patient(self, patient: bytes) -> list[VisitBill | None] | None:
        if patient not in self._of_patients:
            await self._desk.give_way()
            try:
                with reads_to("select"):
                    opened = await self._node.scheme.drafts.open(patient)
            except Denied, NotFound:
                self._of_patients[patient] = None
            else:
                bills = self.bills.all_of(patient, opened, self.since, or_written=self._is_whole)
                with caching_by_resource():  # a patient's visits mostly have the same orders
                    built = [each async for each in self._desk.paced(bills, 4)]
                self._of_patients[patient] = self._noted(built)
        return self._of_patients[patient]

    def _sold(self, fills: Sequence[Fill]) -> list[VisitBill | None] | None:
        if not all(each.goods.is_for_customer for each in fills):
            return None  # its record has closed, and may open again
        try:
            return self._noted([*map(self.bills.of_customer, fills)])
        except Denied, NotFound:
            return self._noted([None])

    def _noted(self, bills: list[VisitBill | None]) -> list[VisitBill | None]:
        self.closed += sum(each is None for each in bills)
        self._receipts_seen.update(_papers(filter(None, bills)))
        requested = self._book.take_names()
        self._names |= {each.visit: requested for each in bills if each}
        for bill in filter(_is_debt, filter(None, bills)):
            self.found.setdefault(bill.visit, bill)  # linked registrations share their visits
        return bills

    def _is_final(self, bill: VisitBill | None) -> bool:
        """Whether it is settled, and a stamp would notice each price that makes it a debt.

        It notices an item's first price, unless that may come from an insurer's list.
        """
        if bill is None or _is_debt(bill) or any(each.needs_price for each in bill.lines):
            return False
        return all(e.due is None and not self._has_insurers for e in self._unfixed(bill))

    @cached_property
    def _has_insurers(self) -> bool:
        return bool(self._node.scheme.book.products())

    def _unfixed(self, bill: VisitBill) -> list[BillLine]:
        """The lines of a recent bill whose price no receipt has fixed, such as a free vaccine."""
        is_recent = bill.day >= day_text(self._recent)
        return [each for each in bill.lines if is_recent and each.unpaid_units]


def _is_debt(bill: VisitBill) -> bool:
    """Without a visit, goods that have no price anywhere are taken to be free."""
    is_missing_price = any(each.needs_price for each in bill.lines) and not bill.is_hand_over
    return bool(bill.left or bill.to_do or is_missing_price)


def _current_claim(claim: JudgedClaim | None) -> bytes:
    reported = claim and (claim.claim, claim.status.value, claim.patient_pays, is_taken_back(claim))
    return repr(reported).encode()


def _papers(bills: Iterable[VisitBill]) -> Iterator[bytes]:
    for bill in bills:
        yield from (each.id for each in bill.receipts)
        yield from bill.paid_elsewhere
        yield from filter(None, (bill.claim, bill.void_claim))
