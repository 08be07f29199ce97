"""Tombstones: how a log goes on past an entry that was damaged before any copy existed.

The author signs a tombstone for the same place, naming the lost id. Every node keeps a stub with
that id in the log, so the next entry links as before, and the tombstone beside it. A block orders
a tombstone only as a tip, so the block alone says which of the two is executed. If the entry turns
up after all, it fills its stub and is executed late. Specified in ``spec/restore.md``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.ledger.block import order_entries
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import LOST, TOMBSTONE, Entry, Envelope, LogKey
from p2pmed.values import replace

LOST_ROWS: Final = b"\x00x"
"""Row of the state, before a lost id (32) and its log (48): this ledger ordered the tombstone."""


def tombstone_for(
    log_key: LogKey, seq: int, *, prev: bytes, lost: bytes, subject: bytes
) -> Envelope:
    """It has no time and no ledger, so a restored device signs the same one again."""
    return Envelope(
        TOMBSTONE, log_key.incarnation, seq, prev, b"", 0, 0, 0, LOST, 1, b"", subject, (), [lost]
    )


def was_lost(state: Readable, entry: Entry) -> bool:
    """Whether this ledger ordered a tombstone in the place of ``entry``."""
    return state.get(LOST_ROWS + entry.link + entry.log_key.to_bytes()) is not None


def without_lost(state: Readable, entries: list[Entry]) -> list[Entry] | None:
    """Another ledger's block without what was lost here, ordered alike by nodes that have it.

    ``None`` if only the tombstone is here of an entry that this ledger has ordered itself.
    """
    lost = {each.id for each in entries if was_lost(state, each)}
    if any(each.is_tombstone and each.id == each.link not in lost for each in entries):
        return None
    if lost:
        entries = order_entries(
            replace(each, envelope=replace(each.envelope, refs=())) if each.id in lost else each
            for each in entries
        )
    return [each for each in entries if each.id not in lost]
