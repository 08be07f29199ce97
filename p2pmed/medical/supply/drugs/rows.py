"""The rows that drugs leave in the state: packs, lots, shipments, stock, pedigrees.

Rule: written by this folder only. A pack's rows are written together: its unit, its place in
the stock of its owner (until dispensed), its place in its lot, and each step of its life.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from enum import IntEnum
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.fields import Day, Gtin, Lot, Serial, check_gtin
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, Wire

Units = Annotated[int, msgspec.Meta(ge=1, le=1_000_000)]
"""Tablets, doses, millilitres: the smallest thing that is handed out."""


class Pack(Wire):
    """The identity of one medicine pack, as given by its barcode."""

    gtin: Gtin
    serial: Serial

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


class PackState(IntEnum):
    """Where a pack is in its life."""

    HELD = 0
    IN_TRANSIT = 1
    DISPENSED = 2
    RETURNED = 3
    """A patient gave it back: it is destroyed, and given to nobody."""
    LOST = 4
    DESTROYED = 5


GONE: Final = (PackState.RETURNED, PackState.LOST, PackState.DESTROYED)
"""On no shelf, and with no patient."""


class PackRow(Wire):
    """One pack as this ledger knows it."""

    lot: Lot
    expiry: Day
    maker: Bytes32
    by_maker: bool
    """Whether the maker itself commissioned it."""
    commission: Bytes32
    state: PackState
    holder: Bytes32
    """The owner; while in transit still the sender."""
    last: Bytes32
    """The transaction that last moved it."""
    events: NonNegativeInt
    """Rows of its pedigree."""


class LotRow(Wire):
    """One lot as this ledger knows it; a recall may come before any pack of it."""

    maker: OptionalId
    """Empty while only a recall is known."""
    expiry: Day
    recall: OptionalId
    recalled_by: OptionalId
    """Device key of who recalled it."""
    official: bool
    """The recall is an overseer's; a manufacturer's holds for its own lots only."""

    @property
    def recalled(self) -> bool:
        """Whether a recall holds."""
        own = not self.maker or self.maker == self.recalled_by
        return bool(self.recall) and (self.official or own)


class ShipmentRow(Wire):
    """One shipment."""

    sender: Bytes32
    to: Bytes32
    units: tuple[Pack, ...]
    received: OptionalId


class PedigreeRow(Wire):
    """One step in a pack's life."""

    id: Bytes32


class OpenedRow(Wire):
    """A pack of which some was given; given, missing and left are its size at any time."""

    size: Units
    given: NonNegativeInt
    missing: NonNegativeInt
    """Counted as gone, and explained."""

    @property
    def left(self) -> int:
        """How many are in it."""
        return self.size - self.given - self.missing


class PartRow(Wire):
    """That some of a pack was given."""

    quantity: Units


class LotMark(Wire):
    """An index row: the lot of the pack that its key names."""

    lot: Lot


PACK_TABLE: Final = Table("unit", PackRow, b"un")
"""Key: GTIN (14) + serial."""
LOT_TABLE: Final = Table("lot", LotRow, b"lt")
"""Key: GTIN (14) + lot."""
SHIPMENT_TABLE: Final = Table("shipment", ShipmentRow, b"sh")
"""Key: id of the ship transaction (32)."""
PACK_STOCK_TABLE: Final = Table("stock", LotMark, b"st")
"""Key: holder (32) + GTIN (14) + serial."""
LOT_UNITS: Final = Table("lot_unit", LotMark, b"lu")
"""Key: GTIN (14) + lot + 00 + serial."""
PACK_HISTORY_TABLE: Final = Table("pedigree", PedigreeRow, b"pd")
"""Key: GTIN (14) + serial + 00 + number (4)."""


OPENED_PACK_TABLE: Final = Table("opened_pack", OpenedRow, b"op")
"""Key: GTIN (14) + serial."""
PACK_PART_TABLE: Final = Table("pack_part", PartRow, b"pp")
"""Key: GTIN (14) + serial + 00 + the transaction (32)."""


def pack_key(gtin: str, serial: str) -> bytes:
    """A pack's name in keys: GTIN has a fixed length."""
    return (gtin + serial).encode("ascii")


def lot_key(gtin: str, lot: str) -> bytes:
    """A lot's name in keys."""
    return (gtin + lot).encode("ascii")


def last_pack_moves(state: Readable, units: Iterable[Pack]) -> Iterator[bytes]:
    """The transactions that last moved these packs, as far as they are known."""
    for unit in units:
        row = PACK_TABLE.get(state, pack_key(unit.gtin, unit.serial))
        if row is not None:
            yield row.last
