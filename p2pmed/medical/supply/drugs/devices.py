"""Handles stock and recalls of medical devices, such as implants, in the drug supply chain.

A device is recalled in two ways: as a lot of packs (``drugs recall``), or as equipment, by lot or
with all lots (``equipment recall``). Both reach the patients who have one.
"""

from __future__ import annotations

from collections.abc import Container, Iterable
from typing import TYPE_CHECKING, Final

from p2pmed.functions.desk import Desk
from p2pmed.ledger.state import Readable
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.implants import DEVICE_TYPES, Implant, implant_record, implants_in
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.medical.supply.drugs import dispensed_packs
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, PackState, pack_key
from p2pmed.medical.supply.medicines import bill_json, bill_name
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.products import product_of, singular_unit
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.timelines import TimelineItem

DEVICE_UNIT: Final = "device"
"""The unit that marks a product as a device. A contraceptive "implant" is a medicine."""


def is_device(state: Readable, gtin: str) -> bool:
    """Whether the product with this GTIN is registered as a medical device rather than a drug."""
    product = product_of(state, gtin)
    return product is not None and singular_unit(product.unit) == DEVICE_UNIT


def implant_of(state: Readable, code: PackCode, name: str = "") -> Implant:
    """Build an ``Implant`` from a scanned label, with product name and lot from the ledger."""
    product = product_of(state, code.gtin)
    row = PACK_TABLE.get(state, pack_key(code.gtin, code.serial)) if code.serial else None
    return Implant(
        name=name or (product.name if product else ""),
        gtin=code.gtin,
        lot=code.lot or (row.lot if row else ""),
        serial=code.serial,
    )


def as_device(
    node: Records, patient: bytes, dispensing: dispensed_packs.PackToDispense, implant: Implant
) -> dispensed_packs.PackToDispense:
    """Record an item that leaves the stock as an implanted device, not as a dispensed medicine.

    The medicine's note is dropped, but for the name of its bill.
    """
    body = dispensing.body
    resource = implant_record(patient, implant, node.desk.clock.wall_ms())
    if dispensing.resource and (bill := bill_name(parse_json(dispensing.resource, "record"))):
        resource = encode_json(
            {**parse_json(resource, "record"), "identifier": bill_json(bytes.fromhex(bill))}
        )
    return replace(
        dispensing,
        body=replace(body, note=None) if hasattr(body, "note") else body,
        resource=resource,
    )


def take_from_shelf(node: Records, records: RecordBatch, patient: bytes, code: PackCode) -> None:
    """Deduct an implant from local stock, if it is stocked, when its patient records are saved."""
    state, desk = node.state(), node.desk
    row = PACK_TABLE.get(state, pack_key(code.gtin, code.serial)) if code.serial else None
    is_here = (
        row and row.state is PackState.HELD and row.holder in devices_sharing_shelf(state, desk.key)
    )
    if row and is_here and desk.knows(dispensed_packs.DISPENSED, 2):
        pack = replace(code, lot=row.lot)
        dispensing = dispensed_packs.written(node, patient, pack, compared=True, happened=True)
        records.local.append(dispensed_packs.waiting_row(node, dispensing))


def is_pack_of(state: Readable, shelf: Container[bytes], gtin: str, serial: str) -> bool:
    """Whether an implant has a serial number that the ledger has, or had last, on a shelf."""
    row = PACK_TABLE.get(state, pack_key(gtin, serial)) if f"{gtin}{serial}".isascii() else None
    return row is not None and row.holder in shelf


def is_recalled(desk: Desk, implant: Implant) -> bool:
    """Whether an implant's lot, or every lot of its product, is recalled.

    An implant without a GTIN cannot be compared.
    """
    return bool(implant.gtin and Recalls(desk).of(implant.gtin, implant.lot))


async def devices_among(items: Iterable[TimelineItem], *, past: bool = False) -> list[Implant]:
    """List a patient's implants and other medical devices; ``past`` includes outdated records.

    Those are the withdrawn and the corrected ones.
    """
    gone = set() if past else {TimelineMark.RETRACTED, TimelineMark.SUPERSEDED}
    own = (e.resource for e in items if e.kind in DEVICE_TYPES and gone.isdisjoint(e.marks))
    return list(dict.fromkeys(implants_in([await parse_record(raw) for raw in own if raw])))
