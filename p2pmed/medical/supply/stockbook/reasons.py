"""Why goods move: built in, so that no count waits for somebody's settings."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from p2pmed.medical.supply.stockbook.rules import MovementEnd, MovementEndKind


class MovementReason(StrEnum):
    """The reason for a stock movement; other functions may write codes of their own."""

    RECEIVED = "received"
    SENT = "sent"
    ISSUED = "issued"
    """To a ward or team."""
    RETURNED = "returned"
    USED = "used"
    EXPIRED = "expired"
    BROKEN = "broken"
    SPOILT = "spoilt"
    """By heat, frost or water."""
    OPENED = "opened"
    """What was left of an open vial or pack."""
    RECALLED = "recalled"
    LOST = "lost"
    STOLEN = "stolen"
    FOUND = "found"
    COUNT = "count"
    """A count differs from the book."""


JOINED: Final = "joined"
"""The reason of the movements by which stock gets another product's code. Nobody picks it."""
SAME_LOT: Final = "same-lot"
"""The reason of the movements that join two spellings of a lot or a shelf."""
SCANNED: Final = "scanned"
"""The reason with which typed goods leave the book, because their packs were scanned in too."""
REFUNDED: Final = "refunded"
"""The reason with which sold goods come back, to the shelf or to waste; or leave again because
their return is cancelled on a later day."""
IN_PACKS: Final = "in-packs"
"""Marks by how much a count leaves a lot's loose balance below zero. It moves no shelf."""
BROUGHT_ALONG: Final = "joined a clinic"
"""The evidence of the movements by which a laptop's stock becomes its new clinic's."""
OPENING_STOCK: Final = "opening stock"
"""The evidence of the movements with which a book begins."""
_BY_TARGET = {
    MovementEndKind.WAY: MovementReason.SENT,
    MovementEndKind.OUTSIDE: MovementReason.SENT,
    MovementEndKind.TEAM: MovementReason.ISSUED,
    MovementEndKind.WARD: MovementReason.ISSUED,
    MovementEndKind.PATIENT: MovementReason.USED,
    MovementEndKind.LOSS: MovementReason.LOST,
}
_BY_SOURCE = {
    MovementEndKind.WAY: MovementReason.RECEIVED,
    MovementEndKind.OUTSIDE: MovementReason.RECEIVED,
    MovementEndKind.LOSS: MovementReason.FOUND,
}


def usual_reason(source: MovementEnd, target: MovementEnd) -> MovementReason | None:
    """What the ends say by themselves; ``None`` where somebody has to say it: why is it waste?"""
    if source.kind in _BY_SOURCE:
        return _BY_SOURCE[source.kind]
    return (
        MovementReason.RETURNED
        if target.kind is MovementEndKind.STORE
        else _BY_TARGET.get(target.kind)
    )
