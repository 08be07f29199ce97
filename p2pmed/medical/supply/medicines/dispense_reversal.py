"""Undo a dispensing that was recorded by mistake.

The entry in the patient's record is retracted and the stock is restored, in one submission.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import cache
from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.medical.record.access.returned_records import returned_entry
from p2pmed.medical.record.records import record_row
from p2pmed.medical.supply.medicines import fhir
from p2pmed.medical.supply.medicines.dosing.quantities import SWALLOWED_UNITS
from p2pmed.medical.supply.medicines.infusions import undone_with
from p2pmed.medical.supply.medicines.lots.booking_numbers import booking_of
from p2pmed.medical.supply.medicines.lots.stock_deductions import Rows
from p2pmed.medical.supply.medicines.stored_medication import medicine_order_in

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart import SourceRecord
    from p2pmed.medical.supply.medicines.context import MedicinesContext
    from p2pmed.medical.supply.medicines.service import Medicines

    class _UndoingContext(Records, Protocol):
        medicines: Medicines


@asynccontextmanager
async def returning(node: _UndoingContext, records: Sequence[SourceRecord]) -> AsyncIterator[Rows]:
    """Yield the database rows that return the medicines of ``records`` to stock.

    They cover both packs and goods without serial numbers.
    The block stores them with the retractions, so that a power cut parts nothing.
    """
    given = [members for _, members in records if fhir.given_in(members) or booking_of(members)]
    numbers = [*filter(None, map(booking_of, given))]
    async with (
        node.medicines.loose.returning(numbers) as loose,
        node.hooks.undoing(records) as packs,
    ):
        yield [*loose, *packs]
    if len(numbers) < len(given):
        await node.medicines.loose.note_undeducted()


async def withdraw(
    node: MedicinesContext,
    patient: bytes,
    record: bytes,
    dispense: Mapping[str, Any],
    *,
    reason: str,
) -> Receipt:
    """Retract a MedicationDispense with the rest of its infusion, and return them to the stock."""
    row = record_row(node.state(), record)
    # What a hospital gave a referred patient went back to her clinic, and has no row.
    if row.retracted if row else not (returned_entry(node, record) and booking_of(dispense)):
        return await node.patients.take_back(patient, record, reason=reason)
    is_medicine = row and fhir.is_dispense_done(dispense)
    rest = await _rest_of_infusion(node, patient, record, dispense) if is_medicine else []
    order = [*rest, (record, dispense)]
    records = [key for key, _ in order]
    await node.patients._must_have_role(patient, records)
    async with returning(node, order) as rows:
        return await node.patients._take_back_all(patient, records, reason=reason, rows=rows)


async def _rest_of_infusion(
    node: MedicinesContext, patient: bytes, record: bytes, dispense: Mapping[str, Any]
) -> list[SourceRecord]:
    medicines = node.medicines
    order = medicine_order_in(dispense, row_of=medicines.row_of).order
    if order.product.unit in SWALLOWED_UNITS and not order.added_to:
        return []
    with node.reader.nameless(), skipping_unreachable():
        opened = await node.charts._open(patient)
    own = {each.id for each in opened.items if each.patient == patient}
    given = [
        (key, members)
        for key, members in opened.records
        if key in own and fhir.is_dispense_done(members) and record_row(node.state(), key)
    ]
    return undone_with(record, given, cache(lambda e: medicines.code_of(e) or e.casefold()))
