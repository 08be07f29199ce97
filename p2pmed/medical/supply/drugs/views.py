"""Views of packs, shipments and lots, so that no question reads all that ever were.

They name the keys; the rows themselves are taken from the state.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.medical.supply.drugs.rows import (
    LOT_TABLE,
    PACK_TABLE,
    SHIPMENT_TABLE,
    LotRow,
    Pack,
    PackRow,
    PackState,
    ShipmentRow,
)

GTIN_DIGITS: Final = 14
LEAVING: Final = ("drug.ship", "drug.dispense", "drug.destroy")
"""Steps after which a pack is no longer where they were written."""
NOW: Final = 2**62
"""The ``until_ms`` of a pack that is still on a shelf or on its way."""


def _pack(key: bytes) -> Pack:
    return Pack(gtin=key[:GTIN_DIGITS].decode("ascii"), serial=key[GTIN_DIGITS:].decode("ascii"))


def _pack_rows(desk: Desk, key: bytes, row: PackRow) -> Iterator[Row]:
    pack, last = _pack(key), desk.find(row.last)
    is_there = row.state in (PackState.HELD, PackState.IN_TRANSIT)
    moved_ms = NOW if last is None or row.state is PackState.IN_TRANSIT else last.envelope.wall
    yield "pack", row.holder, pack.gtin, pack.serial, NOW if is_there else moved_ms
    if row.events > 1:
        yield "pack_moved", moved_ms, None
    if last is not None and last.kind not in LEAVING and not is_there:
        yield "pack_moved", None, last.author


PACKS: Final = View(
    name="packs",
    tables={
        "pack": "holder BLOB, gtin TEXT, serial TEXT, until_ms INT",
        "pack_moved": "moved_ms INT, left_at BLOB",
    },
    indexes=(
        "pack (holder, gtin, until_ms, key)",
        "pack (holder, until_ms)",
        "pack (serial)",
        "pack_moved (moved_ms)",
        "pack_moved (left_at)",
    ),
    source=PACK_TABLE,
    state=_pack_rows,
)
"""``pack_moved``: when a pack last changed hands, and where one was left that is out of use."""
UNDER_WAY: Final = View(
    name="shipments under way",
    tables={"shipment_under_way": "sender BLOB"},
    source=SHIPMENT_TABLE,
    state=lambda desk, key, row: [] if row.received else [("shipment_under_way", row.sender)],
)


def _sent_rows(desk: Desk, key: bytes, row: ShipmentRow) -> Iterator[Row]:
    if entry := desk.find(key):
        yield "shipment_sent", row.sender, entry.envelope.wall


SENT: Final = View(
    name="shipments sent",
    tables={"shipment_sent": "sender BLOB, sent_ms INT"},
    indexes=("shipment_sent (sender, sent_ms)",),
    source=SHIPMENT_TABLE,
    state=_sent_rows,
)
RECALLED: Final = View(
    name="recalled lots",
    tables={"lot_recalled": "recall BLOB"},
    source=LOT_TABLE,
    state=lambda desk, key, row: [("lot_recalled", row.recall)] if row.recalled else [],
)


def _packs(
    desk: Desk, sql: str, shelf: Collection[bytes], *values: Any
) -> list[tuple[Pack, PackRow]]:
    """The packs whose keys ``sql`` selects for any device of a shelf (``?1``), in key order."""
    found = {key for device in shelf for (key,) in desk.views.query(PACKS, sql, (device, *values))}
    state = desk.state()
    return [(_pack(key), row) for key in sorted(found) if (row := PACK_TABLE.get(state, key))]


def packs_since(desk: Desk, shelf: Collection[bytes], since_ms: int) -> list[tuple[Pack, PackRow]]:
    """The packs that a shelf has or had since a moment, and one older one of each product."""
    sql = """SELECT key FROM pack WHERE holder = ?1 AND until_ms >= ?2 UNION ALL
        SELECT min(key) FROM pack WHERE holder = ?1 AND +until_ms < ?2 GROUP BY gtin"""
    return _packs(desk, sql, shelf, since_ms)


def shipments_since(desk: Desk, shelf: Collection[bytes], since_ms: int) -> list[bytes]:
    """The ids of the shipments that have left a shelf since a moment, received or not."""
    sql = "SELECT key FROM shipment_sent WHERE sender = ? AND sent_ms >= ?"
    return sorted(key for each in shelf for (key,) in desk.views.query(SENT, sql, (each, since_ms)))


def packs_of(desk: Desk, shelf: Collection[bytes], gtin: str) -> list[tuple[Pack, PackRow]]:
    """The packs of a product that a shelf may still have."""
    sql = "SELECT key FROM pack WHERE holder = ? AND gtin = ? AND until_ms = ?"
    return _packs(desk, sql, shelf, gtin, NOW)


def packs_numbered(desk: Desk, shelf: Collection[bytes], serial: str) -> list[tuple[Pack, PackRow]]:
    """The packs with a serial number that a shelf has, or had last."""
    return _packs(desk, "SELECT key FROM pack WHERE +holder = ? AND serial = ?", shelf, serial)


_PASSING: Final = """SELECT key FROM pack WHERE holder = ?1 AND until_ms >= ?2
    UNION ALL SELECT key FROM pack_moved WHERE moved_ms >= ?2 OR left_at = ?1"""


def packs_passing(
    desk: Desk, shelf: Collection[bytes], since_ms: int
) -> list[tuple[Pack, PackRow]]:
    """The packs that may have been on a shelf, or on their way to it, since a moment."""
    return _packs(desk, _PASSING, shelf, since_ms)


def passing(desk: Desk, shelf: Collection[bytes], since_ms: int) -> Iterator[Pack]:
    """As ``packs_passing``, in no order, and without reading the packs' rows."""
    rows = (row for each in shelf for row in desk.views.query(PACKS, _PASSING, (each, since_ms)))
    return (_pack(key) for (key,) in dict.fromkeys(rows))


def under_way(desk: Desk) -> list[tuple[bytes, ShipmentRow]]:
    """The shipments that were not wholly received, by their ids."""
    keys = desk.views.query(UNDER_WAY, "SELECT key FROM shipment_under_way ORDER BY key")
    return [(key, row) for (key,) in keys if (row := SHIPMENT_TABLE.get(desk.state(), key))]


def recalled_lots(desk: Desk) -> list[tuple[bytes, LotRow]]:
    """The lots for which a recall holds, by their keys."""
    keys = desk.views.query(RECALLED, "SELECT key FROM lot_recalled ORDER BY key")
    return [(key, row) for (key,) in keys if (row := LOT_TABLE.get(desk.state(), key))]
