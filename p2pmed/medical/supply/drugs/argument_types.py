"""Argument types that the operations on packs share: a scan, an expiry date, a shipment."""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

from p2pmed.errors import NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.functions.typed_lookups import find_row
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore, TextOrDate
from p2pmed.medical.supply.drugs.box_service import box_or_pack
from p2pmed.medical.supply.drugs.boxes import packs_in
from p2pmed.medical.supply.drugs.custody import PACKS_PER_ENTRY_MAX
from p2pmed.medical.supply.drugs.rows import SHIPMENT_TABLE, Pack
from p2pmed.medical.supply.drugs.views import under_way

SEE_STOCK: Final = "see `p2pmed drugs stock`"

Scanned: TypeAlias = Annotated[str, Says(help="the bar code number (GTIN), or a scan of the pack")]
"""A GTIN as it is typed, or the whole code of a pack."""
ScannedOrNamed: TypeAlias = Annotated[
    str, Says(help="the bar code number (GTIN), a scan, or a medicine on the list")
]
Expiry: TypeAlias = Annotated[
    TextOrDate,
    Says(
        help="the expiry date: 2027-03-31, 2027-03 for the end of that month, or 270331 as printed"
    ),
]
LotNumber: TypeAlias = Annotated[str, Says(help="the lot number on the pack")]
SerialNumber: TypeAlias = Annotated[str, Says(help="the serial number on the pack")]
Serials: TypeAlias = Annotated[
    OneOrMore[str],
    Says(help="the packs' serial numbers", metavar="serial", items=PACKS_PER_ENTRY_MAX),
]
Missing: TypeAlias = Annotated[
    OneOrMore[str],
    Says(
        help="packs that have not come yet",
        metavar="SERIAL",
        items=PACKS_PER_ENTRY_MAX,
        together=True,
    ),
]


def find_shipment(desk: Desk, text: str) -> bytes:
    """By the first digits of its number, or by a pack or box of it that was scanned."""
    state, box = desk.state(), box_or_pack(text)
    if box:
        inside = {*packs_in(state, box)} or {Pack(gtin=box[2:16], serial=box[18:])}
        for key, row in under_way(desk):
            if not inside.isdisjoint(row.units):
                return key
        raise NotFound("that is not part of any shipment on its way", hint=SEE_STOCK)
    return find_row(state, SHIPMENT_TABLE, text, "shipment", SEE_STOCK)


def find_taker(desk: Desk, text: str) -> bytes:
    """A member's device, or an adopted facility's by its place."""
    adopted = desk.adopted().get(text.strip())
    return adopted.device if adopted and adopted.device else desk.device(text)


Taker: TypeAlias = Annotated[
    IdOrHex,
    Says(help="the device's name, short number, or the first digits of its key", find=find_taker),
]
Shipment: TypeAlias = Annotated[
    IdOrHex,
    Says(
        help="the shipment's reference number, or the scanned code of a pack or box in it",
        find=find_shipment,
    ),
]
Full: TypeAlias = Annotated[
    int, Says(help="how many a full pack has, if the pack size is not known", limit=1_000_000)
]
