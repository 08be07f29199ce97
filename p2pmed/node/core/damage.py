"""The damage that a node has found in its database and not yet repaired.

Each damaged row has a note in ``Space.LOCAL``, so that it is still known after a restart, and in a
backup. A note counts only while its row is damaged, or is an entry that has not come back.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from p2pmed.errors import RottenRow
from p2pmed.ledger.stubs import stub_id
from p2pmed.values import Value
from p2pmed.world import Disk, Space

NOTE: Final = b"damaged "
"""Row of ``Space.LOCAL``, before a space's number (1) and the row's key. Its value is ``TRIED``
once a start has failed to repair the row."""
TRIED: Final = b"tried"
NOTES_MAX: Final = 1_024
"""No more are counted."""
KEY_BYTES_MAX: Final = 200


class Damage(Value, kw_only=True):
    """Counts of damaged rows, by what repairs them."""

    entries: int = 0
    """Any other copy: a peer, a bundle or a backup."""
    rows: int = 0
    """The next start."""
    lasting: int = 0
    """A peer, for blocks; otherwise only a restore."""


def note_damage(disk: Disk, space: Space, key: bytes, *, tried: bool = False) -> bool:
    """Stage a note about a damaged row; whether that changed anything."""
    name = NOTE + bytes([space]) + key
    with suppress(RottenRow):
        known = disk.get(Space.LOCAL, name)
        if len(key) > KEY_BYTES_MAX or known == TRIED or (known is not None and not tried):
            return False
    disk.stage(Space.LOCAL, name, TRIED if tried else b"")
    return True


def damage_on(disk: Disk) -> Damage:
    """Count the noted rows that are still damaged."""
    counts = Counter(
        "entries" if space is Space.ENTRY else "lasting" if tried else "rows"
        for space, key, tried in _notes(disk)
        if _is_damaged(disk, space, key)
    )
    return Damage(**counts)


def damaged_places(disk: Disk) -> list[bytes]:
    """The keys of the damaged entries whose stubs wait for a copy."""
    found = []
    for space, key, _ in _notes(disk):
        with suppress(RottenRow):
            if space is Space.ENTRY and stub_id(disk.get(space, key) or b""):
                found.append(key)
    return found


def forget_repaired(disk: Disk) -> bool:
    """Stage the deletion of the notes whose rows are whole again; whether there were any."""
    whole = [(space, key) for space, key, _ in _notes(disk) if not _is_damaged(disk, space, key)]
    for space, key in whole:
        disk.stage(Space.LOCAL, NOTE + bytes([space]) + key, None)
    return bool(whole)


def _notes(disk: Disk) -> Iterator[tuple[Space, bytes, bool]]:
    with suppress(RottenRow):  # a damaged note is deleted at the next start
        for name, value in disk.scan(Space.LOCAL, NOTE, NOTE + b"\xff", limit=NOTES_MAX):
            yield Space(name[len(NOTE)]), name[len(NOTE) + 1 :], value == TRIED


def _is_damaged(disk: Disk, space: Space, key: bytes) -> bool:
    try:
        raw = disk.get(space, key)
    except RottenRow:
        return True
    return space is Space.ENTRY and (raw is None or stub_id(raw) is not None)
