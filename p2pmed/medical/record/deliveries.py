"""What another place has confirmed by a courier's parcel: couriers note it, referrals show it."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.local import LocalTable
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.world import Disk

_DELIVERED: Final = LocalTable(b"courier delivered ", erased="never")
"""Before a log of this place (48) and another place: the seq (8) below which that has its part."""


def note_delivered(disk: Disk, place: str, log_key: LogKey, end: int) -> None:
    """Stage that ``place`` has what a log holds for it below ``end``."""
    if end > _delivered_to(disk, place, log_key):
        _DELIVERED.put(disk, log_key.to_bytes() + place.encode(), end.to_bytes(8))


def is_delivered(disk: Disk, place: str, entry: Entry) -> bool:
    """Whether ``place`` has confirmed a parcel from this device with an entry that is for it."""
    return entry.seq < _delivered_to(disk, place, entry.log_key)


def _delivered_to(disk: Disk, place: str, log_key: LogKey) -> int:
    return int.from_bytes(_DELIVERED.get(disk, log_key.to_bytes() + place.encode()) or b"")
