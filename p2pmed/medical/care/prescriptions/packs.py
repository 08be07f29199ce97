"""Packs that fill a prescription: they leave the shelf with it, and come back if it is undone.

Rule of this file: a recall finds the patient by the sheet, so packs are written under the name that
the prescription has. Everything is checked before the first pack leaves.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.medical.care.prescriptions.goods import FilledGoods, after_goods
from p2pmed.medical.care.prescriptions.prescription_answer import dispensed_of
from p2pmed.medical.care.prescriptions.prescription_lookup import FoundPrescription, written_at
from p2pmed.medical.care.prescriptions.questions import is_same
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.supply.drugs import (
    OPENED_PACK_TABLE,
    PACK_PART_TABLE,
    PACK_TABLE,
    Pack,
    PackCode,
    PackState,
    ReturnPack,
    UnitStatus,
    ask_which_lot,
    ask_which_pack,
    devices_sharing_shelf,
    left_in,
    pack_key,
    packs_numbered,
    parse_scanned_pack,
    unit_status,
)
from p2pmed.medical.supply.medicines import strength_of
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.products import product_of
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.functions.ports import Ledger
    from p2pmed.medical.care.prescriptions.context import PrescriptionsContext


async def hand_out(
    node: PrescriptionsContext, found: FoundPrescription, scans: Sequence[str], quantity: int
) -> tuple[str, ...]:
    """Packs leave the shelf for a prescription: of the last one only what is wanted, if it is known
    how much is in it. ``quantity`` 0: whole packs. Raises ``Invalid`` or ``Conflict``.
    """
    codes = [parse_scanned_pack(node.desk, scan, needed=("serial",)) for scan in scans]
    if len({(code.gtin, code.serial) for code in codes}) < len(codes):
        raise Invalid.of("packs", "one was scanned twice", hint="scan each pack once")
    since = max((written_at(node.desk, each) for each, _ in found.facts.written), default=0)
    had = {}
    for code in codes:
        # Before a power cut, say, and the prescription has not heard of it.
        if left := _dispensing_entries(node, found, code.gtin, code.serial, since):
            had[code] = sum(_quantity(node, code, each) for each in left)
        if not left or _is_here(node, code):
            _check(node, found, code)
    shares = list(_shares(node, codes, quantity, had))
    for scan, share in zip(scans, shares, strict=True):
        if share is None:
            continue
        given = await node.drugs.dispense(
            scan, None, found.name, prescription=found.id, quantity=share
        )
        if not given.receipt.verdict.applied:
            raise Conflict(say("a pack cannot be handed out: {0}", given.receipt.meaning))
    return tuple(f"pack {code.serial}" for code in codes)


def in_packs(desk: Desk, goods: FilledGoods, scans: Sequence[str]) -> FilledGoods:
    """The goods with the GTIN and the lots of scanned packs. A recall goes by their substances."""
    codes = [parse_scanned_pack(desk, scan, needed=("serial",)) for scan in scans]
    rows = filter(None, (PACK_TABLE.get(desk.state(), pack_key(e.gtin, e.serial)) for e in codes))
    return replace(goods, gtin=codes[0].gtin, lots=tuple(dict.fromkeys(e.lot for e in rows)))


def _check(node: Ledger, found: FoundPrescription, code: PackCode) -> None:
    """Raises ``Invalid`` or ``NotFound`` for a pack that is not here, not to be given, or another
    medicine.
    """
    state = Recalls(node.desk).marked()
    row = ask_which_pack(state, code)
    status = unit_status(state, code.gtin, code.serial, node.desk.now_ms())
    here = row is not None and row.holder in devices_sharing_shelf(state, node.key)
    if row is None or not here or status is not UnitStatus.HELD:
        raise Conflict(
            say("pack {0}: {1}, so it is not given", code.serial, status.value.replace("_", " ")),
            hint="see `p2pmed trace`",
        )
    ask_which_lot(state, code, row, compared=False)
    product, said = product_of(state, code.gtin), found.prescribed
    if product is None or said is None:
        return
    one, other = strength_of(said.medicine), strength_of(product.name)
    differs = one and other and one.in_one(said.unit) != other.in_one(said.unit)
    if differs or is_same(node.desk, said.medicine, product.name) is False:
        raise Invalid(
            say("Prescribed is {0}; pack {1} is {2}.", said.medicine, code.serial, product.name)
        )


def _dispensing_entries(
    node: PrescriptionsContext,
    found: FoundPrescription,
    gtin: str,
    serial: str,
    since: int,
    until: int = 2**64,
) -> list[bytes]:
    """By which transactions a pack, or parts of it, left for this prescription in that time."""
    state, key = node.state(), pack_key(gtin, serial)
    row = PACK_TABLE.get(state, key)
    parts = [part for part, _ in PACK_PART_TABLE.scan(state, key, b"\x00")]
    return [
        entry_id
        for entry_id in parts or ([row.last] if row else [])
        if since < written_at(node.desk, entry_id) < until
        and node.drugs.patient_of(entry_id) == found.name
    ]


def _quantity(node: Ledger, code: PackCode, dispensed: bytes) -> int:
    """How much that was; 0 if nobody has said what a pack holds."""
    part = PACK_PART_TABLE.get(node.state(), pack_key(code.gtin, code.serial), b"\x00", dispensed)
    pack = Pack(gtin=code.gtin, serial=code.serial)
    return part.quantity if part else left_in(node.state(), pack)


def _is_here(node: Ledger, code: PackCode) -> bool:
    """Whether something of a pack is on a shelf still."""
    row = PACK_TABLE.get(node.state(), pack_key(code.gtin, code.serial))
    return row is not None and row.state is PackState.HELD


def _shares(
    node: Ledger, codes: Sequence[PackCode], quantity: int, had: Mapping[PackCode, int]
) -> Iterator[int | None]:
    """How much of each pack is given; 0: all of a pack that was not opened, ``None``: nothing more,
    for the patient ``had`` it already.
    """
    rest = quantity - sum(had.values())
    for code in codes:
        left = left_in(node.state(), Pack(gtin=code.gtin, serial=code.serial))
        opened = OPENED_PACK_TABLE.get(node.state(), pack_key(code.gtin, code.serial)) is not None
        if code in had and (not _is_here(node, code) or (quantity and rest <= 0)):
            yield None
            continue
        if quantity and left and rest <= 0:
            raise Invalid(say("pack {0} is not needed: the others are enough", code.serial))
        is_part = bool(quantity) and rest < left
        yield rest if is_part else left if opened else 0
        rest -= left


async def take_back(node: PrescriptionsContext, found: FoundPrescription, given: bytes) -> None:
    """What never left the counter is on the shelf again: not what was given of the same pack
    before.
    """
    dispensed, until = dispensed_of(node.desk, given), written_at(node.desk, given)
    others = [written_at(node.desk, each) for each, _ in found.facts.written]
    since = max((each for each in others if each < until), default=0)
    serials = (
        {value_in_stored_text(e, "packed", "pack") or e for e in after_goods(dispensed)}
        if dispensed
        else set()
    )
    state, shelf = node.state(), devices_sharing_shelf(node.state(), node.key)
    back = []
    for pack, _ in [
        each for one in sorted(serials) for each in packs_numbered(node.desk, shelf, one)
    ]:
        gtin, serial, key = pack.gtin, pack.serial, pack_key(pack.gtin, pack.serial)
        has_parts = next(PACK_PART_TABLE.scan(state, key, b"\x00"), None) is not None
        left = _dispensing_entries(node, found, gtin, serial, since, until)
        back += [(gtin, serial, entry_id if has_parts else b"") for entry_id in left]
    for gtin, serial, part in back:
        body = ReturnPack(gtin=gtin, serial=serial, reason="undone", on_counter=True, part=part)
        await node.desk.submit(body)
        note_saved_so_far(
            say("the packs that left the shelf"),
            say("record the dispensing again, without scanning the packs"),
        )
