"""``node.hooks``: the few questions that a function asks of a function above it.

``needs`` points downwards only, so chart, timeline and search know no function that stands on
them. Each method here is implemented by the one function that names it in ``Function.hooks``.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from p2pmed.functions.argument_types import UncheckedCard
    from p2pmed.functions.hooks import Result
    from p2pmed.functions.incomplete import Incomplete
    from p2pmed.functions.receipts import Receipt
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.catalogue.medicines import MedicineCodes
    from p2pmed.medical.fhir.category import Category
    from p2pmed.medical.fhir.resources import Resource
    from p2pmed.medical.fhir.secrecy import RestrictedWords
    from p2pmed.medical.patient.closing.answers import StillRead
    from p2pmed.medical.patient.search.answers import RecordsFound
    from p2pmed.medical.patient.timelines.answers import TimelineItem
    from p2pmed.medical.record.access.colleague_notes import PlainNote
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys
    from p2pmed.medical.record.access.recall_contacts import KeptBill
    from p2pmed.medical.record.arriving_resources import ArrivingResource
    from p2pmed.medical.record.implants import Implant
    from p2pmed.medical.record.keys.case_keys import RecordKey
    from p2pmed.medical.record.keys.category_keys import CategoryKey
    from p2pmed.medical.supply.drugs.answers import ShelfLot
    from p2pmed.medical.supply.medicines.checks.checked_order import CheckedOrder


class Hooks(Protocol):
    def resolver(self) -> MedicineCodes:
        """What gives the words of medicines and allergies their codes here."""

    async def with_statuses(
        self, patient: bytes, items: Sequence[TimelineItem], *, is_whole: bool = False
    ) -> list[TimelineItem]:
        """A patient's ``items``, each with what the chart makes of it."""

    async def records_with(self, code: str, drug: str, limit: int, cursor: str) -> RecordsFound:
        """A page of all patients' records that have a code or a drug."""

    async def awaited(self) -> Sequence[Incomplete]:
        """Find what this device waits for before it has all its clinic's patients."""

    def awaited_now(self) -> Sequence[Incomplete]:
        """As ``awaited``, without yielding to other tasks."""

    async def encode(self) -> int:
        """Write the encodings by which duplicate registrations are found; returns how many."""

    async def begin_visit(
        self, patient: bytes, card: UncheckedCard, categories: tuple[Category, ...]
    ) -> Receipt:
        """Register a visitor whose card cannot be checked yet; the registration's receipt."""

    async def expect_card(
        self, visit: bytes, card: str, *, opens: tuple[str, tuple[Category, ...]] | None = None
    ) -> None:
        """Link a visitor's registration with the record of her card, once that has come."""

    def visit_of(self, card: str) -> bytes | None:
        """The registration that waits for the record of a card, if there is one."""

    def sheet_entries(self, patient: bytes) -> list[bytes]:
        """The ids of what this place wrote about a patient's prescriptions, the oldest first."""

    async def bills_to_keep(self, patient: bytes) -> Sequence[KeptBill]:
        """The sums of a patient's open bills, for the clinic to keep once her record closes."""

    def revoked_sheets(self) -> set[bytes]:
        """The entries of the prescriptions of patients who have ended this clinic's access."""

    def lots_of_packs(self) -> Sequence[ShelfLot]:
        """The serialised packs on this place's shelf."""

    def shelf_notes(
        self, rows: Sequence[tuple[bytes, bytes | None]], beside: int
    ) -> list[PlainNote]:
        """The notes that tell a clinic's other computers what these rows change on the shelf."""

    def undoing(
        self, records: Iterable[tuple[bytes, Mapping[str, Any]]], *, to: bytes = b""
    ) -> AbstractAsyncContextManager[list[tuple[bytes, bytes | None]]]:
        """Yield the database rows that return the packs dispensed in ``records`` to stock.

        The caller stores them within the ``with`` block.
        """

    async def lot_calls(self, code: str, lot: str) -> dict[bytes, str]:
        """Who got loose goods or an implant of a lot, each with what came of the call."""

    async def lot_prescribed(self, code: str, lot: str) -> list[tuple[int, int]]:
        """Day and amount of each prescription that was filled from a loose lot for a customer."""

    async def note_lot_call(self, code: str, lot: str, patient: bytes, outcome: str) -> None:
        """Store what came of the call to somebody whom ``lot_calls`` lists."""

    async def lot_implants(self, gtin: str, lot: str) -> dict[bytes, Implant]:
        """Find the implants of a GTIN and lot, by patient."""

    async def implants_of(self, surgery: bytes) -> list[bytes]:
        """List the ids of a surgery's valid implant records; empty if the id is not a surgery's."""

    def own_prices(self, visit: Any, charges: Sequence[Any], currency: str) -> list[int | None]:
        """What each ``ListedCharge`` of a ``ChargedVisit`` costs without insurers' lists."""

    def insurance_topics(self, patient: bytes) -> tuple[list[bytes], list[bytes]]:
        """A patient's names as an insured member, and the families that they lead to here."""

    def insurance_keys(self, patient: bytes) -> Sequence[RecordKey]:
        """Return the encryption keys that a referral's receiver needs to file insurance claims."""

    def valid_sheet_keys(self, patient: bytes) -> list[bytes | None]:
        """The key of each of a patient's unexpired prescriptions; ``None`` for a closed one."""

    def patient_named(self, name: bytes) -> dict[str, str]:
        """The patient to whom this facility dispensed the prescription ``name``, if readable."""

    async def patient_and_medicine(self, prescription: bytes) -> tuple[bytes | None, str]:
        """Whose a prescription is, and its medicine if a list may name that."""

    def number_and_amount(self, receipt: bytes) -> str:
        """A receipt in a few words. Raises ``Denied`` if it does not open here."""

    async def dangers(self, patient: bytes) -> tuple[str, ...]:
        """The danger signs for which a patient is urgent today."""

    async def follow_readings(self, records: Iterable[bytes]) -> None:
        """Make the alarms follow the readings among ``records``, which no longer stand."""

    def has_schedule(self) -> bool:
        """Whether a vaccination schedule is published for today."""

    def vaccine_order(self, name: str) -> CheckedOrder:
        """A vaccine as the safety checks of medicines take it."""

    async def number_of(self, patient: bytes, record: bytes, series: str) -> int | None:
        """A dose's number in a series; 0 if it does not count, ``None`` for an unknown series."""

    def specialists_reading(self, patient: bytes) -> list[tuple[bytes, bytes]]:
        """A patient's open consultations, each with the id of a specialist's key."""

    def own_consultation_keys(self, patient: bytes) -> list[CategoryKey]:
        """The keys of the questions that this facility asked about a patient."""

    async def close_consultation(self, consult: bytes) -> Receipt:
        """Close a consultation that this place has asked for."""

    async def close_referral(self, referral: bytes) -> Receipt:
        """Close a referral from or to this place."""

    async def close_emergency(self, opening: bytes) -> Receipt:
        """End an emergency access early."""

    def alone(self, patient: bytes) -> UnlockedKeys:
        """The patient's own keys, where this device is their only custodian. Raises ``Denied``."""

    async def take_custody(self, patient: bytes) -> None:
        """Give a patient a new key that only this clinic holds, if this device may."""

    async def close_pregnancies(
        self, patient: bytes, written: Iterable[Resource], *, only_recent: bool = False
    ) -> object:
        """Restrict the entries of a pregnancy that a restricted record has just ended."""

    async def with_record(
        self, patient: bytes, arriving: Sequence[ArrivingResource]
    ) -> list[Resource]:
        """A file's resources, each as restricted as its source in the patient's record."""

    async def inherited_by(
        self, patient: bytes, new: Sequence[Resource], referral: bytes
    ) -> list[Category | None]:
        """For each resource that is about to be written, the restriction of its origin, if it has
        none of its own. They answer ``referral``, if that is not empty.
        """

    async def diagnosed_elsewhere(self, patient: bytes) -> RestrictedWords:
        """The diagnoses that are restricted as a referral's answer, or for this facility alone."""

    async def restriction_among(self, patient: bytes, records: Iterable[bytes]) -> Category | None:
        """The category of the first restricted one among these entries of a patient."""

    def referral_restriction(self, patient: bytes, referral: bytes) -> Category | None:
        """The category of a restricted referral; ``None`` also if this device is no party to it."""

    def referred_patients(self, place: str) -> Mapping[bytes, Container[bytes]]:
        """The patients of current referrals, each with the entries that went along."""

    async def referral_text(self, referral: bytes) -> str:
        """The text of a referral's letter as it was signed. Raises ``Denied`` if it is closed."""

    def collecting(self) -> AbstractContextManager[list[StillRead]]:
        """Collect what ``close_pregnancies`` could not restrict within the block."""

    async def results(self, patient: bytes) -> list[Result]:
        """The readable results that came back from a patient's referrals."""

    async def return_result(self, referral: bytes, result: bytes, **sure: Any) -> Receipt:
        """Send a FHIR resource back to the facility that referred the patient."""

    async def returned(self, patient: bytes) -> list[Result]:
        """As ``results``, with those that were withdrawn, and with the withdrawals."""

    async def with_first_diagnosis(self, patient: bytes, condition: bytes) -> bytes:
        """A referred patient's Condition, with the day on which another facility diagnosed the same
        illness as its origin, if that is on the chart.
        """

    async def undeducted(self, first: int, last: int) -> tuple[list[tuple[int, str]], bool]:
        """Day and medicine of each record of those days that was given here without lowering the
        stock, and whether all records were read. A restricted one has no name.
        """

    async def referral_as_fhir(self, entry: Entry) -> tuple[bytes, Mapping[str, Any]]:
        """A referral's patient, and the members of its ServiceRequest."""

    def claimed_items(self, claim: bytes) -> tuple[bytes, str, list[tuple[str, int, int]], bool]:
        """A scheme's claim: patient, currency, lines (item, units, amount), and if it is void."""

    async def money_to_settle(self, patient: bytes, record: bytes) -> tuple[str, ...]:
        """List what staff must do if a visit's receipts or claim differ from its record."""

    def has_claim(self, patient: bytes, record: bytes) -> bool:
        """Whether a visit has an insurance claim that stands."""

    async def withdrawal(self, record: bytes) -> str:
        """The reason to publish when a certificate is withdrawn; empty for other records."""
