"""The rows that gifts leave in the state."""

from __future__ import annotations

from typing import Final

from p2pmed.kinds.fields import Code
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.stockbook import End, Kept, held_in
from p2pmed.medical.supply.supplies.bodies import GiftPledge, GiftRequest, Line, Quantity
from p2pmed.wire.codec import Bytes32, OptionalId, Wire


class GiftRow(Wire):
    """One gift, and what was decided of it."""

    pledge: GiftPledge
    by: Bytes32
    decided: OptionalId
    accepted: bool
    reason: Line


class RequestRow(Wire):
    """Who asked for some of it."""

    request: GiftRequest
    who: Bytes32
    """The person, or the device that nobody had signed in to."""
    place: Line


class AllocatedRow(Wire):
    """What may be used where."""

    item: Code
    quantity: Quantity
    to: End
    request: OptionalId
    by: Bytes32


GIFTS: Final = Table("gift", GiftRow, b"kg")
"""Key: id of the pledge (32)."""
REQUESTS: Final = Table("gift_request", RequestRow, b"kr")
"""Key: id of the request (32)."""
ALLOCATED: Final = Table("gift_allocated", AllocatedRow, b"ka")
"""Key: pledge (32) + id of the allocation (32)."""


def allocated(state: Readable, gift: bytes, item: str) -> list[tuple[bytes, AllocatedRow]]:
    """Allocations of an item of a gift, by id."""
    return [each for each in ALLOCATED.scan(state, gift) if each[1].item == item]


def received(state: Readable, gift: bytes, item: str, place: str) -> int:
    """How much of it came from outside to the place that it was given to."""
    outside = End(place=place, kind=Kept.OUTSIDE)
    held = (each for each in held_in(state, place) if each.end == outside)
    return -sum(each.quantity for each in held if (each.item, each.gift) == (item, gift))
