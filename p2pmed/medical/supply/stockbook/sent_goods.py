"""Receive once what another place has sent, whether its note is loaded before or after.

A note does not name the sender's entry. So a line is taken for that shipment only if item and lot
agree, and for one that was received already only if the amount does too. The answer says so.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.shops import facility_of, store_place
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import (
    MovementEnd,
    MovementEndKind,
    StockMovement,
    lot_balance,
)
from p2pmed.medical.supply.stockbook.views import entries_since, moves_of_lot

NOTE_DAYS_MAX: Final = 31
"""How long before or after its goods a note may be entered."""


def on_its_way(desk: Desk, item: str, lot: str) -> int:
    """How much of a lot was sent here, and is not received yet."""
    return max(
        0,
        lot_balance(
            desk.state(), MovementEnd(place=store_place(desk), kind=MovementEndKind.WAY), item, lot
        ),
    )


def fate_of(desk: Desk, place: str, item: str, lot: str) -> tuple[int, int] | None:
    """Return how much of a lot is on its way to a place, and how much that place found missing.

    It is ``None`` if this computer does not have that place's book.
    """
    if desk.asking.is_foreign(facility_of(place)):
        return None
    way, lost = (
        MovementEnd(place=place, kind=kind) for kind in (MovementEndKind.WAY, MovementEndKind.LOSS)
    )
    moves = (each for row in moves_of_lot(desk, place, lot, item) for each in row.moves)
    missing = (e for e in moves if (e.item, e.lot, e.source, e.target) == (item, lot, way, lost))
    return max(0, lot_balance(desk.state(), way, item, lot)), sum(e.quantity for e in missing)


def was_sent(desk: Desk, item: str, lot: str) -> bool:
    """Whether a lot is on its way here, or has come so lately."""
    came = _amounts(desk, item, lot, (MovementEndKind.WAY, MovementEndKind.STORE), has_note=None)
    return bool(came or on_its_way(desk, item, lot))


def came_without_note(desk: Desk, item: str, lot: str, quantity: int) -> bool:
    """Whether a note's line is a shipment of which somebody has said that it has come."""
    if (coming := on_its_way(desk, item, lot)) >= quantity:
        return False
    came = _amounts(desk, item, lot, (MovementEndKind.WAY, MovementEndKind.STORE), has_note=False)
    return any(quantity in (each, each + coming) for each in (*came, sum(came)))


def came_by_note(desk: Desk, item: str, lot: str, quantity: int) -> bool:
    """Whether a shipment's note was loaded before its sender's entry reached this place."""
    noted = _amounts(
        desk, item, lot, (MovementEndKind.OUTSIDE, MovementEndKind.STORE), has_note=True
    )
    if quantity not in noted or on_its_way(desk, item, lot) < quantity:
        return False
    settled = _amounts(
        desk, item, lot, (MovementEndKind.WAY, MovementEndKind.OUTSIDE), has_note=None
    )
    return noted.count(quantity) > settled.count(quantity)


def note_with(
    desk: Desk, item: str, lot: str, quantity: int, number: str
) -> tuple[bytes, str] | None:
    """Find a recent delivery note that has booked this shipment; return its entry and lot.

    Without a ``lot``, only a note that took goods off their way counts. A note with another
    ``number`` than the one given is another shipment's.
    """
    if on_its_way(desk, item, lot) >= quantity:
        return None
    since = desk.days.this_day() - NOTE_DAYS_MAX
    for entry, row in reversed(entries_since(desk, store_place(desk), item, since)):
        noted = Counter[tuple[str, MovementEndKind]]()
        for move in row.moves:
            if move.evidence and number in ("", move.evidence) and _is_receipt(move, item):
                noted[move.lot, move.source.kind] += move.quantity
        for (its_lot, source), many in noted.items():
            if many == quantity and (its_lot == lot or (not lot and source is MovementEndKind.WAY)):
                return entry, its_lot
    return None


def _is_receipt(move: StockMovement, item: str) -> bool:
    return (move.item, move.reason, move.target.kind) == (
        item,
        MovementReason.RECEIVED,
        MovementEndKind.STORE,
    )


def _amounts(
    desk: Desk,
    item: str,
    lot: str,
    ends: tuple[MovementEndKind, MovementEndKind],
    *,
    has_note: bool | None,
) -> list[int]:
    """What each recent entry has received of a lot between two ends."""

    def is_meant(move: StockMovement) -> bool:
        said = move.item, move.lot, move.reason, move.source.kind, move.target.kind
        return said == (item, lot, MovementReason.RECEIVED, *ends) and has_note in (
            None,
            bool(move.evidence),
        )

    since = desk.days.this_day() - NOTE_DAYS_MAX
    rows = (each for each in moves_of_lot(desk, store_place(desk), lot, item) if each.day >= since)
    return [*filter(None, (sum(e.quantity for e in filter(is_meant, row.moves)) for row in rows))]
