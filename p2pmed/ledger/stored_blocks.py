"""What the disk keeps of a ledger: decided blocks with their proof, and the state's rows.

A block is proven by its own certificate, by that of a descendant, or, if it is the seal of an
epoch, by that of an empty *tail* above it. Tails are proof and nothing else: they have no height
in the ledger, are never delivered and never stored as blocks (a tail and the first block of the
next epoch would bear one number). Byte-exact: ``spec/block.md``, sections 8 and 9.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from heapq import merge
from typing import Annotated, Final

import msgspec

from p2pmed.consensus.interface import Block, Header
from p2pmed.consensus.proofs import TAIL_MAX
from p2pmed.errors import CorruptRow
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.packed.log import PACKED, WriteLog
from p2pmed.ledger.packed.row_reader import PackedRows
from p2pmed.ledger.parts import HeldState, Page
from p2pmed.ledger.ranges import Step
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.quorum.certificate import Certificate, Epoch
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.world import LONG_ROWS, Disk, Space, get_all

SCANS_CACHED_MAX: Final = 4_096
SHORT_SCAN: Final = 8
OF_A_TABLE: Final = 2
OF_A_PATIENT: Final = 18
"""The length of a table's prefix, and of that with a pseudonym."""
ROWS_CACHED_MAX: Final = 65_536
"""State rows kept decoded from the disk: members, lots and policies recur in every block."""
LONG_CACHED_MAX: Final = 256
"""Long rows that are kept until the next write: a block reads each again to take out its hash."""
LONG_READ_MAX: Final = 4
"""Long rows that ``rows`` reads at a time: two or three fill a part of a snapshot."""
STORED_BYTES_MAX: Final = BLOCK_CONTENT_BYTES_MAX + 24 * 1024
"""With header, certificate and tail."""
assert TAIL_MAX * 192 < 16 * 1024
STATE_SUM: Final = b"state"
"""META row, before a ledger's id: the sum of its state, and the height (8) that it is of."""


class StoredBlock(Wire):
    """A decided block as the disk keeps it."""

    block: Block
    tail: Annotated[tuple[Header, ...], msgspec.Meta(max_length=TAIL_MAX)] = ()
    """Of a seal that became final through empty blocks above it: their headers upward; the
    certificate is then that of the last."""
    certificate: Certificate | None = None
    """``None``: proven by the certificate of a descendant and the hash chain."""


class Proof(Wire):
    """What makes a block final, apart from the block: as a bundle carries it."""

    tail: Annotated[tuple[Header, ...], msgspec.Meta(max_length=TAIL_MAX)]
    certificate: Certificate


def next_epoch(stored: StoredBlock) -> Epoch | None:
    """Who decides above a stored block, if it is a seal. Raises ``DecodeError``."""
    return decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX).next_epoch


def is_tail(stored: StoredBlock) -> bool:
    """Whether a block only proves the seal below it. Raises ``DecodeError``."""
    body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
    return body.next_epoch is not None and body.summary.count == 0


def proof_of(stored: StoredBlock) -> Proof | None:
    """What makes a stored block final, if it is not a descendant that does."""
    if stored.certificate is None:
        return None
    return Proof(tail=stored.tail, certificate=stored.certificate)


def carried_height(disk: Disk, ledger: bytes) -> int:
    """Height of the last stored block: a ledger may be carried long before it is lived in."""
    rows = disk.scan(Space.BLOCK, ledger, ledger + b"\xff" * 9, limit=1, reverse=True)
    return int.from_bytes(rows[0][0][32:], "big") if rows else 0


def newest_time_ms(disk: Disk, ledger: bytes, height: int = 2**64 - 1) -> int:
    """The time of the last stored block up to ``height``; 0 if there is none, or it is damaged."""
    end = ledger + height.to_bytes(8, "big") + b"\x00"
    try:
        rows = disk.scan(Space.BLOCK, ledger, end, limit=1, reverse=True)
    except CorruptRow:
        return 0
    if not rows:
        return 0
    return block_time_ms(codec.decode(rows[0][1], StoredBlock, limit=STORED_BYTES_MAX))


def block_time_ms(stored: StoredBlock) -> int:
    """The ledger's time at a stored block. Raises ``DecodeError``."""
    return decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX).summary.time


class StoredRows:
    """Reads a ledger's state rows from disk in their raw form, with a cache.

    It is a ``Readable``.
    That is the form which the state's root hash covers.
    """

    def __init__(self, disk: Disk, ledger: bytes) -> None:
        self._disk = disk
        self._ledger = ledger
        self._cache: dict[bytes, bytes | None] = {}
        self._long: dict[bytes, bytes | None] = {}
        self._scanned: dict[bytes, list[tuple[bytes, bytes]]] = {}
        """Short answers of ``scan`` for a table or one patient's rows, which are asked often."""
        self._has_rows: dict[bytes, bool] = {}
        """By table. Rules look each transaction up in some that are empty on most ledgers."""
        self.held: list[HeldState] = []
        """The state as it was after some blocks, the oldest first, while peers read it."""
        self.watched: dict[tuple[bytes, object], dict[bytes, None]] = {}
        """By prefix and watcher: keys that were written. A watcher who lets more than
        ``ROWS_CACHED_MAX`` gather is dropped."""

    def get(self, key: bytes) -> bytes | None:
        """The row's value."""
        try:
            return self._cache[key]
        except KeyError:
            if key in self._long:
                return self._long[key]
            if not self._may_have_rows(key[:OF_A_TABLE]):
                return None
            value = self._disk.get(Space.STATE, self._ledger + key)
            self._keep(key, value)
            return value

    def _may_have_rows(self, table: bytes) -> bool:
        if table not in self._has_rows:
            start = self._ledger + table
            try:
                found = bool(self._disk.scan(Space.STATE, start, start + b"\xff" * 257, limit=1))
            except CorruptRow:  # only the reader of that row is to meet it
                found = True
            self._has_rows[table] = found
        return self._has_rows[table]

    def load(self, keys: Sequence[bytes]) -> None:
        """Prefetch ledger state rows with small values into the cache; keys are of one length."""
        if len(self._cache) + len(keys) > ROWS_CACHED_MAX:
            self._cache.clear()
        new = [key for key in keys if key not in self._cache]
        with suppress(CorruptRow):  # the reader meets that itself
            values = get_all(self._disk, Space.STATE, [self._ledger + key for key in new])
            self._cache.update(zip(new, values, strict=True))

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Rows under ``prefix``, in key order, a page at a time."""
        skip = len(self._ledger)
        start = self._ledger + prefix
        end = start + b"\xff" * 64
        if (rows := self._scanned.get(prefix)) is None:
            if len(prefix) > OF_A_TABLE and not self._may_have_rows(prefix[:OF_A_TABLE]):
                return
            rows = self._disk.scan(Space.STATE, start, end, limit=512)
            if len(self._scanned) >= SCANS_CACHED_MAX:
                self._scanned.clear()
            if len(rows) <= SHORT_SCAN and len(prefix) in (OF_A_TABLE, OF_A_PATIENT):
                self._scanned[prefix] = rows
        while True:
            for key, value in rows:
                yield key[skip:], value
            if len(rows) < 512:
                return
            rows = self._disk.scan(Space.STATE, rows[-1][0] + b"\x00", end, limit=512)

    def rows(self, start: bytes, limit: int, prefix: bytes = b"") -> Page:
        """Return up to ``limit`` rows with ``prefix`` from ``start``, and the key to resume at."""
        skip = len(self._ledger)
        end = self._ledger + prefix + b"\xff" * 257
        if start.startswith(LONG_ROWS):
            limit = min(limit, LONG_READ_MAX)
        found = self._disk.scan(Space.STATE, self._ledger + start, end, limit=limit)
        rows = [(key[skip:], value) for key, value in found]
        return rows, rows[-1][0] + b"\x00" if len(rows) == limit else None

    def write(self, key: bytes, value: bytes | None) -> None:
        """Stage one change."""
        self.write_all({key: value})

    def write_all(self, changes: Mapping[bytes, bytes | None]) -> None:
        """Stage changes, by their keys."""
        stage, space, scanned = self._disk.stage, Space.STATE, self._scanned
        for key, value in changes.items():
            for held in self.held:
                held.keep(key, self.get(key))
                if held.too_large:
                    self.held = [each for each in self.held if each is not held]
            stage(space, self._ledger + key, value)
            self._keep(key, value)
            scanned.pop(key[:OF_A_PATIENT], None)
        self._long.clear()
        tables = {key[:OF_A_TABLE]: None for key in changes}
        for table in tables:
            scanned.pop(table, None)
            self._has_rows[table] = True
        for watch, written in list(self.watched.items()):
            prefix = watch[0]
            if len(prefix) < OF_A_TABLE or prefix[:OF_A_TABLE] in tables:
                written |= {key: None for key in changes if key.startswith(prefix)}
                if len(written) > ROWS_CACHED_MAX:
                    del self.watched[watch]

    def _keep(self, key: bytes, value: bytes | None) -> None:
        cache, most = self._cache, ROWS_CACHED_MAX
        if key.startswith(LONG_ROWS):
            cache, most = self._long, LONG_CACHED_MAX
        if len(cache) >= most:
            cache.clear()
        cache[key] = value


class DurableState:
    """A ledger's committed key-value state, stored on disk.

    The state after the last decided block: a ``Readable`` over the disk.
    Application rows are stored packed into pages; reading unpacks them.
    """

    def __init__(self, disk: Disk, ledger: bytes) -> None:
        self.stored = StoredRows(disk, ledger)
        self.is_replaced = False
        """Set once a snapshot is put in its place: log and pages then no longer fit together."""

    @cached_property
    def packed(self) -> PackedRows:
        """The reader of application rows, which are stored many to a page; made on first use."""
        return PackedRows(self.stored)

    def get(self, key: bytes) -> bytes | None:
        """The row's value."""
        if key[:2] != PACKED:
            return self.stored.get(key)
        return None if self.is_replaced else self.packed.get(key)

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Rows under ``prefix``, in key order."""
        if prefix[:2] == PACKED:
            return iter(()) if self.is_replaced else self.packed.scan(prefix)
        rows = self.stored.scan(prefix)
        if PACKED.startswith(prefix):
            return merge((row for row in rows if row[0][:2] != PACKED), self.scan(PACKED))
        return rows

    def step(self, prefix: bytes, start: bytes, count: int) -> Step:
        """Read the next few rows of ``scan_from``."""
        if prefix[:2] != PACKED and PACKED.startswith(prefix):  # rows of both forms
            return [row for row in self.scan(prefix) if row[0] >= start], None
        if prefix[:2] != PACKED:
            return self.stored.rows(start, count, prefix)
        return ([], None) if self.is_replaced else self.packed.step(prefix, start, count)

    def advance(self, written: dict[bytes, bytes | None], log: WriteLog | None) -> None:
        """Stage a committed block's writes for the disk, and make them visible to readers.

        ``log`` is ``None`` if the block has packed no rows.
        """
        self.stored.write_all(written)
        if log is not None:
            self.packed.advance(log, written)
