"""Lower the stock book by an implant that is counted by its lot, and not as a serialised pack."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.aio.write_locks import hold_resource
from p2pmed.functions.typed_lookups import clinic_day_at
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.implants import Implant
from p2pmed.medical.supply.drugs import devices_sharing_shelf, is_pack_of
from p2pmed.medical.supply.medicines import BOOKING
from p2pmed.medical.supply.medicines.lots.stock_deductions import NUMBER_BYTES
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook import (
    SHELF_END_KINDS,
    LotOnShelf,
    MovementEndKind,
    lot_number,
    shelves_now,
    stock_items,
)
from p2pmed.medical.supply.typed_lots import recalled_number

if TYPE_CHECKING:
    from p2pmed.medical.care.surgery.context import SurgeryContext


async def take_loose(
    node: SurgeryContext, records: RecordBatch, implant: Implant, raw: bytes, at_ms: int
) -> bytes:
    """Add an implant's stock movement to ``records``; returns its record with the booking."""
    state, loose = node.state(), node.medicines.loose
    codes = [
        each.item
        for each in stock_items(state)
        if implant.gtin in (each.item, *each.gtins)
        or each.name.casefold() == implant.name.casefold()
    ]
    if not codes or is_pack_of(
        state, devices_sharing_shelf(state, node.key), implant.gtin, implant.serial
    ):
        return raw
    await hold_resource()  # the shelf
    await loose.refresh()
    if (shelf := _shelf_with(node, codes, implant.lot)) is None:
        return raw
    number = node.desk.entropy.token(NUMBER_BYTES)
    records.local += loose.rows(
        *(number, shelf.item, ((shelf.lot, 1),)),
        source=shelf.end,
        day=clinic_day_at(node.desk.days, at_ms),
        moment=loose.moment_of(shelf.item, local_time(at_ms), None),
    )
    booking = {"system": BOOKING, "value": number.hex()}
    return encode_json({**parse_json(raw, "record"), "identifier": [booking]})


def _shelf_with(node: SurgeryContext, codes: list[str], lot: str) -> LotOnShelf | None:
    """Where that lot lies; a theatre's own shelf comes before the store."""
    found = (
        each
        for each in shelves_now(node.desk, store_place(node.desk))
        if each.item in codes and each.end.kind in SHELF_END_KINDS and each.quantity > 0
        if recalled_number(lot_number(each.lot)) in (recalled_number(lot), "")
    )
    return min(
        found, key=lambda each: (not each.lot, each.end.kind is MovementEndKind.STORE), default=None
    )
