"""What a county reads to answer a village about a pack, a lot or a box (``mesh/questions.py``)."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import islice
from typing import Final

from p2pmed.medical.supply.coldchain import STAYS
from p2pmed.medical.supply.drugs.barred_packs import bars
from p2pmed.medical.supply.drugs.boxes import around, packs_in
from p2pmed.medical.supply.drugs.likeness import lots_like, recalled_like, units_like
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf, holders_of_lot, pedigree
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    PACK_TABLE,
    SHIPMENT_TABLE,
    PackRow,
    PackState,
    lot_key,
    pack_key,
)
from p2pmed.medical.supply.products import product_of
from p2pmed.mesh.outcomes import refused_spends
from p2pmed.mesh.questions import QuestionState

REFUSED_HANDOVER: Final = b"refused hand-over"
"""The key of a result: its village may have accepted that, and the pack has then left."""


def look_up_pack(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """A pack by GTIN and serial: its row, its steps, and what speaks against giving it."""
    gtin, serial = (each.decode("ascii") for each in arguments)
    state, general, whole = lookup.state, lookup.general, lookup.unrecorded
    product_of(general, gtin)
    if (row := PACK_TABLE.get(state, pack_key(gtin, serial))) is None:
        list(islice(LOT_TABLE.scan(general, gtin.encode()), 1))  # whether the product is known
        for like in units_like(whole, gtin, serial):
            PACK_TABLE.get(state, pack_key(gtin, like))
        return
    for step in pedigree(state, gtin, serial):
        entry = lookup.entry(step)
        shipment = SHIPMENT_TABLE.get(whole, step)
        to = lookup.place_of(shipment.to) if shipment else ""
        if entry is not None and step == row.last:
            lookup.concerns(to)
    lookup.place_of(row.maker)
    lookup.concerns(holder := lookup.place_of(row.holder))
    if row.state is not PackState.HELD:  # any pack on a shelf may have gone to a named patient
        lookup.only_if_named(holder)
    if refused := _refused_handover(lookup, gtin, serial, row):
        lookup.result(REFUSED_HANDOVER, refused)
    list(bars(general, gtin, serial, row, 0))
    list(STAYS.scan(general, f"{gtin}p{serial}\0".encode()))
    for lot in recalled_like(whole, gtin, row.lot):
        LOT_TABLE.get(general, lot_key(gtin, lot))


def _refused_handover(lookup: QuestionState, gtin: str, serial: str, row: PackRow) -> bytes:
    """The id of a hand-over of the pack since its last step that the county refused; or empty."""
    whole = lookup.unrecorded
    if row.state is not PackState.HELD:
        return b""
    for device in sorted(devices_sharing_shelf(whole, row.holder)):
        late = (each.id for each in lookup.after_revocation(device, "drug.dispense"))
        for name in (*refused_spends(whole, device), *late):
            entry, body = lookup.find(name)
            named = getattr(body, "gtin", ""), getattr(body, "serial", "")
            if entry and entry.kind == "drug.dispense" and named == (gtin, serial):
                last, _ = lookup.find(row.last)
                if last is None or last.envelope.hlc < entry.envelope.hlc:
                    lookup.entry(name)
                    return name
    return b""


def look_up_lot(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """A lot by GTIN and name, and those that could be meant: who has or had each pack."""
    gtin, lot = (each.decode("ascii") for each in arguments)
    for each in (lot, *lots_like(lookup.unrecorded, gtin, lot)):
        LOT_TABLE.get(lookup.general, lot_key(gtin, each))
        for reach in holders_of_lot(lookup.state, gtin, each):
            place = lookup.place_of(reach.holder)
            if reach.held or reach.in_transit:
                lookup.concerns(place)


def look_up_box(lookup: QuestionState, arguments: Sequence[bytes]) -> None:
    """A box by its number: the packs in it, and the boxes around it."""
    [box] = (each.decode("ascii") for each in arguments)
    around(lookup.state, box)
    for pack in packs_in(lookup.state, box):
        product_of(lookup.general, pack.gtin)
        if row := PACK_TABLE.get(lookup.state, pack_key(pack.gtin, pack.serial)):
            lookup.concerns(lookup.place_of(row.holder))
