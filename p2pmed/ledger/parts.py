"""The state of a ledger in parts that any peer can give, and that stand still while blocks go on.

Where a part ends follows from its rows alone: after a row whose key has a CRC-32 that
``ROWS_A_PART`` divides, or before ``PART_BYTES_MAX``. So two nodes, and one node at two heights,
cut the same rows alike, and what was fetched once is not fetched again.

``HeldState`` is the state as it was after one block. It copies nothing: a row is kept, in memory,
when it first changes. So it costs what changed since, at most ``HELD_BYTES_MAX``; then it is let
go, and a reader begins again with the parts it has.

Byte-exact: ``spec/snapshot.md``, section 2.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable, Sequence
from typing import Annotated, Final
from zlib import crc32

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.ledger import lthash
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes32, Wire
from p2pmed.wire.hashing import hash_bytes

Row = tuple[bytes, bytes]
Page = tuple[list[Row], bytes | None]
"""Rows in key order, and where to read on; ``None`` at the end."""
Read = Callable[[bytes, int], Page]
"""``read(start, limit)``: rows from ``start`` on."""

KEY_BYTES_MAX: Final = 256
StateKey = Annotated[bytes, msgspec.Meta(max_length=KEY_BYTES_MAX)]

ROWS_A_PART: Final = 512
PART_BYTES_MAX: Final = 64 * 1024
"""Of keys and values; seventeen seconds at 30 kbit/s. One longer row is a part of its own."""
ROWS_READ: Final = 512
HELD_BYTES_MAX: Final = 16 * 1024 * 1024
"""Of rows that changed while the state was held."""


class PartRef(Wire):
    """A part by where it begins and the hash of its encoding."""

    start: StateKey
    hash: Bytes32


class Part(Wire):
    """Rows in the strict order of their keys."""

    rows: tuple[tuple[StateKey, bytes], ...]


def read_part(read: Read, start: bytes) -> Page:
    """The part that begins at ``start``."""
    rows: list[Row] = []
    size = 0
    at: bytes | None = start
    while at is not None:
        page, at = read(at, ROWS_READ)
        for key, value in page:
            size += len(key) + len(value)
            if rows and size > PART_BYTES_MAX:
                return rows, key
            rows.append((key, value))
            if crc32(key) % ROWS_A_PART == 0:
                return rows, key + b"\x00"
    return rows, None


def pack(rows: Sequence[Row]) -> bytes:
    """The encoding of a part, which its hash is over."""
    return cbor.encode_trusted([[list(row) for row in rows]])


def open_part(raw: bytes, ref: PartRef) -> tuple[list[Row], lthash.StateHash]:
    """The rows of a part, and their share of the state's sum.

    Raises ``DecodeError`` if it is not what ``ref`` names.
    """
    if hash_bytes(raw) != ref.hash:
        raise DecodeError("a part of a state that has another hash than was asked for")
    rows = list(codec.decode(raw, Part).rows)
    before = None
    total = lthash.EMPTY
    for key, value in rows:
        if key < ref.start or (before is not None and key <= before):
            raise DecodeError("a part of a state whose rows are not in order")
        total = lthash.add(total, lthash.row_hash(key, value))
        before = key
    return rows, total


class HeldState:
    """The state as it was after ``height``. ``read`` reads it as it is now."""

    def __init__(self, read: Read, height: int) -> None:
        self.height = height
        self.size_bytes = 0
        self._read = read
        self._before: dict[bytes, bytes | None] = {}
        self._keys: list[bytes] = []

    def keep(self, key: bytes, value: bytes | None) -> None:
        """``key``, which has ``value`` (``None``: no row), is about to change."""
        if key not in self._before:
            self._before[key] = value
            insort(self._keys, key)
            self.size_bytes += len(key) + len(value or b"")

    @property
    def too_large(self) -> bool:
        """Whether more changed than is worth keeping."""
        return self.size_bytes > HELD_BYTES_MAX

    def read(self, start: bytes, limit: int) -> Page:
        """As ``Read``, of the state that is held."""
        rows, following = self._read(start, limit)
        low = bisect_left(self._keys, start)
        high = len(self._keys) if following is None else bisect_left(self._keys, following)
        if low == high:
            return rows, following
        merged: dict[bytes, bytes | None] = dict(rows)
        merged.update((key, self._before[key]) for key in self._keys[low:high])
        return [(key, value) for key, value in sorted(merged.items()) if value is not None], (
            following
        )
