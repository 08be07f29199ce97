"""What one movement of the book means for a place's shelves. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from p2pmed.medical.supply.stockbook.queries import refund_sign
from p2pmed.medical.supply.stockbook.reasons import (
    BROUGHT_ALONG,
    JOINED,
    OPENING_STOCK,
    REFUNDED,
    SAME_LOT,
    SCANNED,
    MovementReason,
)
from p2pmed.medical.supply.stockbook.rules import SHELF_END_KINDS, MovementEndKind, StockMovement

CARRIED: Final = "carried"
"""What was on the shelf already, in another book or under another code, and is now in this row."""
_MEASURE: Final = {MovementEndKind.PATIENT: "used", MovementEndKind.WASTE: "discarded"}


def passed(move: StockMovement, place: str) -> tuple[bool, bool]:
    """Whether goods came to a shelf of a place, and whether they left one."""
    came, went = (
        end.place == place and end.kind in SHELF_END_KINDS for end in (move.target, move.source)
    )
    return came, went


def measured(move: StockMovement, place: str) -> Iterator[tuple[int, str]]:
    """By how much a movement changes a place's shelves, and under which measure."""
    came, went = passed(move, place)
    if came != went:
        yield move.quantity * (came - went), _measure(move, has_come=came)
    elif move.reason == REFUNDED and move.source.place == place:  # it came back, to waste
        back = move.quantity * refund_sign(move)
        yield from ((back, "used"), (-back, "discarded"))


def _measure(move: StockMovement, *, has_come: bool) -> str:
    other = move.source if has_come else move.target
    # A join brings nothing: the goods were here under another code, or another place.
    if move.reason in (JOINED, SAME_LOT) or move.evidence == BROUGHT_ALONG:
        return CARRIED
    if move.reason == MovementReason.COUNT:
        return _MEASURE.get(other.kind, "adjusted")
    if other.kind in (*_MEASURE, MovementEndKind.LOSS):
        return _MEASURE.get(other.kind, "lost")
    if has_come or move.reason == SCANNED:
        return "opening" if move.evidence == OPENING_STOCK else "received"
    return (
        "returned"
        if (other.kind, move.reason) == (MovementEndKind.OUTSIDE, MovementReason.RETURNED)
        else "sent"
    )


def joins_in(moves: Iterable[StockMovement]) -> Iterator[tuple[str, tuple[str, int]]]:
    """A join writes pairs of movements: the old item's, and then the new one's."""
    joined = [each for each in moves if each.reason == JOINED]
    for old, new in zip(joined[::2], joined[1::2], strict=False):
        yield old.item, (new.item, new.quantity // max(old.quantity, 1))
