"""Rebuild a saved visit's medication orders: dispensed, prescribed, or awaiting a signature.

Rule: an order is read with the fields that make the same record again, and no more. So an amount
that was only proposed, or a lot that the stock chose, follows a corrected dose.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.prescriptions import prescriptions_of
from p2pmed.medical.care.visits.corrections.whole_visit import Whole
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.value import MedicationOrder
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.values import is_ingredient
from p2pmed.medical.patient.chart import SourceRecord
from p2pmed.medical.record.origins import is_dose_under_order, resource_origin
from p2pmed.medical.supply.medicines import (
    PrescriptionTerms,
    additive_of,
    entered_in,
    is_dispense_done,
    is_from_its_order,
    marks_in,
    medicine_order_in,
    named_lot,
    stored_infusions,
    with_days,
)
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext
    from p2pmed.medical.patient.chart import OpenedChart


class StoredOrder(Redacted, kw_only=True):
    """A saved visit's medication order, with its dispenses, prescription or unsigned draft."""

    order: MedicationOrder
    given: tuple[SourceRecord, ...] = ()
    """The MedicationDispense of each product."""
    prescription: bytes = b""
    is_separate: bool = False
    """The prescription was issued outside the form, and so made no new version of the visit."""
    to_sign: unsigned_orders.Unsigned | None = None


def is_ordered(members: Mapping[str, Any]) -> bool:
    """Whether a FHIR resource is a dispensed medicine of its own, not part of a herbal formula."""
    return is_from_its_order(members) or (is_dispense_done(members) and not is_ingredient(members))


def stored_orders(
    node: VisitsContext,
    opened: OpenedChart,
    whole: Whole,
    encounter: str,
    given: Sequence[SourceRecord],
) -> tuple[StoredOrder, ...]:
    """Rebuild a saved visit's dispensed, prescribed and still unsigned medication orders.

    ``encounter`` names the visit, and ``given`` are the records of what was handed out.
    """
    groups = ([given[at] for at in each] for each in stored_infusions([e for _, e in given]))
    waiting = (
        e for e in unsigned_orders.kept(node, whole.visit.patient)[0] if e.encounter == encounter
    )
    return (
        *(StoredOrder(order=_given(node, each), given=tuple(each)) for each in groups),
        *_signed(node, opened, whole),
        *(StoredOrder(order=each.as_read(node), to_sign=each) for each in waiting),
    )


def _given(node: VisitsContext, parts: Sequence[SourceRecord]) -> MedicationOrder:
    bag, *mixed = (_product(node, members) for _, members in parts)
    return replace(bag, additives=tuple(additive_of(each, bag) for each in mixed))


def _product(node: VisitsContext, members: Mapping[str, Any]) -> MedicationOrder:
    order = entered_in(members, row_of=node.medicines.row_of)
    if is_dose_under_order(members):
        order = replace(order, is_dose=True, amount=0 if is_from_its_order(members) else None)
    if pack := node.drugs.pack_in(members):
        code = f"(01){pack.gtin}(21){pack.serial}"
        if (stored := medicine_order_in(members)).is_coded:
            # A pack's own ``quantity`` counts a part that was cut from it, and is no order.
            return replace(order, pack=code, amount=None if "quantity" in members else order.amount)
        return MedicationOrder(medicine=str(stored.name), pack=code)  # its name has its dose
    return replace(order, lot=named_lot(members), answered=tuple(marks_in(members)))


def _signed(node: VisitsContext, opened: OpenedChart, whole: Whole) -> Iterator[StoredOrder]:
    """The open prescriptions, and those that a pharmacy has filled."""
    filled = (
        e for e in whole.dispensed if resource_status(opened.said.members[e.id]) == "completed"
    )
    if not (records := [each.id for each in (*whole.prescriptions, *filled)]):
        return
    with reads_to("select"):
        found = {each.id: each for each in prescriptions_of(node, whole.visit.patient)}
    for record in records:
        if (rx := found.get(record)) is None or rx.prescribed is None:
            continue
        members, row_of = opened.said.members[record], node.medicines.row_of
        terms = PrescriptionTerms(
            repeats=rx.terms.supplies - 1,
            controlled=rx.terms.controlled,
            fixed=rx.prescribed.fixed,
            pharmacy=rx.terms.pharmacy,
            phone=rx.prescribed.phone,
        )
        order = entered_in(members, row_of=row_of)
        proposed = medicine_order_in(with_days(members), row_of=row_of).order.proposed
        read_back = replace(
            order,
            medicine=rx.prescribed.medicine,
            amount=None if rx.terms.quantity == proposed else rx.terms.quantity,
            at_pharmacy=True,
            terms=None if terms == PrescriptionTerms() else terms,
        )
        is_separate = bool(resource_origin(members).follows)
        yield StoredOrder(order=read_back, prescription=record, is_separate=is_separate)
