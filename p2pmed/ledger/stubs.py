"""What stands in an author log where an entry's bytes are not: its id, and why.

A log stays gapless that way: the next entry names the id as its ``prev``, and the block that
ordered the entry has the id under its Merkle root. So a stub is believed because a ledger
certified it, never because a peer said so, and whatever fills it again must have that id.

Byte-exact: ``spec/snapshot.md``, section 6.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Final

_MARK: Final = b"\x00"
"""No signed message begins so: it is a CBOR array."""


class StubReason(IntEnum):
    """Why the entry is not here."""

    AWAITED = 1
    """This node began with a snapshot; the entry is asked for."""
    PRUNED = 2
    """Its retention ended; it is not asked for."""


def make_stub(entry_id: bytes, why: StubReason) -> bytes:
    """The row that stands for the entry."""
    return _MARK + bytes([why]) + entry_id


def stub_id(raw: bytes) -> bytes | None:
    """The id, if ``raw`` is a stub; ``None`` if it is an entry."""
    return raw[2:] if raw[:1] == _MARK else None


def stub_why(raw: bytes) -> StubReason:
    """Why the entry is not here; ``raw`` is a stub."""
    return StubReason(raw[1])
