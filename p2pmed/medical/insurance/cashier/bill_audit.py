"""Audits a list of bills: the records behind it are opened only to select, so this is its entry."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.medical.care.visits import ChargeKind
from p2pmed.medical.record.access.ended_access import has_access_ended
from p2pmed.medical.record.access.lookups import category_of
from p2pmed.medical.record.keys.keyring import Category

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.answers import VisitBill
    from p2pmed.medical.insurance.cashier.context import CashierContext

_OF_THE_VISIT: Final = (ChargeKind.FEE.value, ChargeKind.NIGHTS.value)


async def audit_bills(node: CashierContext, bills: Iterable[VisitBill]) -> None:
    """Audit each category of which these bills show something."""
    lines = [each async for bill in node.desk.paced(bills, 8) for each in _shown_by(node, bill)]
    await node.reader.reading(lines=lines)


def _shown_by(node: CashierContext, bill: VisitBill) -> Iterator[tuple[bytes, Category]]:
    patient = bill.patient
    if has_access_ended(node.desk, patient) or not node.patients.is_known(patient):
        return
    yield patient, Category.GENERAL
    if bill.patient_name:
        yield patient, node.people.category(patient)
    if any((bill.is_insured, bill.claim, bill.void_claim)):
        yield patient, Category.INSURANCE
    for line in bill.lines:
        if line.name and line.record and line.kind not in _OF_THE_VISIT:
            yield _filed_under(node, patient, line.record)


def _filed_under(node: CashierContext, patient: bytes, record: bytes) -> tuple[bytes, Category]:
    """A record may be a linked registration's. A pack or a prescription's supply names nobody."""
    entry = node.find(record)
    if entry and node.patients.is_known(owner := entry.envelope.subject):
        return owner, category_of(node, entry) or Category.GENERAL
    return patient, Category.MEDICATION
