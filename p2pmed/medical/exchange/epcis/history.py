"""The ledger's own transactions about packs, as EPCIS events.

Rule: an event says that a pack was handed out, and never to whom. A place is named by its location
number where its device has said one (``epcis.location``), else by a name of this network.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final
from urllib.parse import quote, unquote

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.exchange.epcis.contexts import GS1_CONTEXT
from p2pmed.medical.exchange.epcis.identifiers import box_uri, gln_of, gln_uri, pack_uri
from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT
from p2pmed.medical.exchange.epcis.rules import devices_at, location_of
from p2pmed.medical.exchange.epcis.times import epcis_time_text
from p2pmed.medical.supply.drugs import (
    LOT_TABLE,
    SHIPMENT_TABLE,
    Commission,
    DestroyPacks,
    Dispense,
    HandOver,
    Pack,
    PackBox,
    PartialReceive,
    PartOver,
    Recall,
    Receive,
    ReturnPack,
    Ship,
    Transfer,
    UnpackBox,
    lot_key,
)
from p2pmed.mesh.membership import MEMBER_TABLE, member

PLACE: Final = "urn:p2pmed:place:"
DEVICE: Final = "urn:p2pmed:device:"
EVENT: Final = "urn:p2pmed:event:"
"""A hash id would change when a lot's date is corrected, or a place gets its number."""


def place_uri(state: Readable, device: bytes, *, party: bool = False) -> str:
    """The place of a device, or the party that owns it."""
    if gln := location_of(state, device):
        return gln_uri(gln, party=party)
    known = member(state, device)
    if known is not None and known.place:
        return PLACE + quote(known.place)
    return DEVICE + device.hex()


def device_at(state: Readable, uri: str) -> Iterator[bytes]:
    """Members that stand at a place, or belong to a party, in any spelling."""
    if gln := gln_of(uri):
        yield from devices_at(state, gln)
    elif uri.startswith(PLACE):
        place = unquote(uri.removeprefix(PLACE))
        yield from (
            key for key, row in MEMBER_TABLE.scan(state) if row.place == place and not row.revoked
        )
    elif re.match(rf"\A{DEVICE}[0-9a-f]{{64}}\Z", uri):
        yield bytes.fromhex(uri.removeprefix(DEVICE))


def _seen(packs: Iterable[Pack], step: str, disposition: str) -> dict[str, Any]:
    return {
        "action": "OBSERVE",
        "bizStep": step,
        "disposition": disposition,
        "epcList": [pack_uri(each.gtin, each.serial) for each in packs],
    }


def _commissioned(body: Commission, state: Readable, entry: Entry) -> dict[str, Any]:
    lot = LOT_TABLE.get(state, lot_key(body.gtin, body.lot))
    expiry = lot.expiry if lot is not None and lot.maker else body.expiry  # it may be corrected
    return {
        "action": "ADD",
        "bizStep": "commissioning",
        "disposition": "active",
        "epcList": [pack_uri(body.gtin, serial) for serial in body.serials],
        "bizLocation": {"id": place_uri(state, entry.author)},
        "ilmd": {"cbvmda:lotNumber": body.lot, "cbvmda:itemExpirationDate": day_text(expiry)},
    }


def _shipped(body: Ship, state: Readable, entry: Entry) -> dict[str, Any]:
    parties = {"source": entry.author, "destination": body.to}
    return {
        **_seen(body.units, "shipping", "in_transit"),
        **{
            f"{name}List": [
                {"type": "owning_party", name: place_uri(state, device, party=True)},
                {"type": "location", name: place_uri(state, device)},
            ]
            for name, device in parties.items()
        },
    }


def _received(
    body: Receive | PartialReceive, state: Readable, entry: Entry
) -> dict[str, Any] | None:
    shipment = SHIPMENT_TABLE.get(state, body.shipment)
    packs = body.units if isinstance(body, PartialReceive) else shipment.units if shipment else ()
    if not packs:
        return None
    return {
        **_seen(packs, "receiving", "in_progress"),
        "bizLocation": {"id": place_uri(state, entry.author)},
    }


def _dispensed(body: Dispense | HandOver, state: Readable, entry: Entry) -> dict[str, Any]:
    return _seen([Pack(gtin=body.gtin, serial=body.serial)], "dispensing", "dispensed")


def _recalled(body: Recall, state: Readable, entry: Entry) -> dict[str, Any]:
    return {
        "action": "OBSERVE",
        "bizStep": "holding",
        "disposition": "recalled",
        "quantityList": [{"epcClass": pack_uri(body.gtin, lot=body.lot)}],
    }


def _packed(body: PackBox, state: Readable, entry: Entry) -> dict[str, Any]:
    children = [pack_uri(each.gtin, each.serial) for each in body.units]
    return {
        "type": "AggregationEvent",
        "action": "ADD",
        "bizStep": "packing",
        "parentID": box_uri(body.box),
        "childEPCs": [*children, *map(box_uri, body.boxes)],
    }


def _unpacked(body: UnpackBox, state: Readable, entry: Entry) -> dict[str, Any]:
    children = [pack_uri(each.gtin, each.serial) for each in body.units]
    return {
        "type": "AggregationEvent",
        "action": "DELETE",
        "bizStep": "unpacking",
        "parentID": box_uri(body.box),
        **({"childEPCs": children} if children else {}),
    }


def _opened(body: PartOver, state: Readable, entry: Entry) -> dict[str, Any]:
    packs = [Pack(gtin=body.gtin, serial=body.serial)]
    return _seen(packs, "dispensing", "partially_dispensed")


def _returned(body: ReturnPack, state: Readable, entry: Entry) -> dict[str, Any]:
    return _seen([Pack(gtin=body.gtin, serial=body.serial)], "receiving", "returned")


def _destroyed(body: DestroyPacks, state: Readable, entry: Entry) -> dict[str, Any]:
    return {**_seen(body.units, "destroying", "destroyed"), "action": "DELETE"}


_EVENT_BUILDERS: Final[Mapping[type, Callable[[Any, Readable, Entry], dict[str, Any] | None]]] = {
    Commission: _commissioned,
    Ship: _shipped,
    Transfer: _shipped,
    Receive: _received,
    PartialReceive: _received,
    Dispense: _dispensed,
    HandOver: _dispensed,
    PartOver: _opened,
    Recall: _recalled,
    PackBox: _packed,
    UnpackBox: _unpacked,
    ReturnPack: _returned,
    DestroyPacks: _destroyed,
}
HISTORY: Final = frozenset(
    f"drug.{each}"
    for each in (
        *("commission", "ship", "receive", "dispense", "part", "recall", "pack", "unpack"),
        *("return", "destroy"),
    )
)
"""Types of transactions that are told."""


def event_of(desk: Desk, entry: Entry) -> dict[str, Any] | None:
    """The event that a transaction about packs is; ``None`` if it is none."""
    body, state = desk.body(entry), desk.state()
    build_events = _EVENT_BUILDERS.get(type(body))
    said = build_events(body, state, entry) if build_events else None
    if said is None:
        return None
    return {
        JSON_LD_CONTEXT: [GS1_CONTEXT],
        "type": "ObjectEvent",
        "eventID": EVENT + entry.id.hex(),
        "eventTime": epcis_time_text(entry.envelope.wall),
        "eventTimeZoneOffset": "+00:00",
        "readPoint": {"id": place_uri(state, entry.author)},
        **said,
    }
