"""A write-ahead log that makes each block's changes to an application's tables durable.

It has one record per block, and is checkpointed into the tables' pages in steps.
Rule: a block's share of the work is in proportion to its own writes, so no block holds the event
loop for a whole checkpoint, unless it asks for one. All limits here are rules of the ledger:
they change the state root.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from p2pmed.ledger.packed.pages import PageCounts, PageIndex, merge, required_row
from p2pmed.ledger.packed.records import Writes, decode_record, encode_record
from p2pmed.ledger.state import Readable, View
from p2pmed.values import MutableStruct, Redacted, field
from p2pmed.world import LONG_ROWS

PACKED: Final = b"x/"
"""The prefix of the rows that are packed: those of an application."""
PACKED_SINCE: Final = 9
CHECKPOINT_NOW: Final = PACKED + b"\x00"
CHECKPOINT_NOW_SINCE: Final = 10
"""From this edition, a block that writes that key merges the whole log into the pages."""
HEAD: Final = b"\x00h"
_PIECES: Final = LONG_ROWS + b"l"

PIECE_BYTES: Final = 60 * 1024
"""A record is stored in pieces of this size and a shorter last one, so each fits a snapshot."""
RECORD_WEIGHT: Final = 4_096
WRITE_WEIGHT: Final = 64
"""A record weighs its bytes, and so much more for itself and each write: they take time to read."""
LOG_TO_PAGES: Final = 4
"""A checkpoint begins when the log weighs so many times the pages' bytes, which it rewrites."""
LOG_WEIGHT_MIN: Final = 64 * 1024
LOG_WEIGHT_MAX: Final = 64 * 1024 * 1024
"""Limits of that weight. The upper one bounds the log's memory, and what a restart reads."""
PACE: Final = 4
"""A checkpoint is over before the log has grown by a quarter."""


class Head(MutableStruct, array_like=True):
    """The write log's stored header: the range of its segments, and the checkpoint's progress.

    Pieces are numbered ``oldest <= first <= split <= end``.
    """

    has_plain: bool
    """Whether earlier editions left rows that are stored by themselves."""
    oldest: int = 0
    """The oldest piece that is not deleted yet."""
    first: int = 0
    """The first piece that a finished checkpoint does not cover."""
    split: int = 0
    """The first piece that came after the last checkpoint began."""
    end: int = 0
    weight: int = 0
    """Of the records from ``split`` on."""
    checkpoint_weight: int = 0
    """Of the records from ``first`` to ``split``."""
    merged: int = 0
    """How many of their keys are in the pages."""
    credit: int = 0
    """What weight of old pieces may be deleted."""
    pages: PageCounts = field(default_factory=PageCounts)


_HEAD: Final = msgspec.msgpack.Decoder(Head)


class Checkpoint(Redacted):
    """A checkpoint in progress: the logged writes being copied into the storage pages."""

    writes: Writes
    keys: list[bytes]


class WriteLog:
    """The application's recent row writes and its page index as of one block, in memory."""

    def __init__(
        self,
        recent: Writes,
        checkpoint: Checkpoint | None,
        index: PageIndex,
        below: WriteLog | None = None,
    ) -> None:
        self.recent = recent
        """The writes since the last checkpoint began, without those of ``below``."""
        self.checkpoint, self.index = checkpoint, index
        self.below = below
        """While its block is not decided: the parent's log."""

    @classmethod
    def read(cls, stored: Readable) -> WriteLog:
        """Load the write log and page index from a ledger's stored state.

        Raises ``CorruptRow``.
        """
        head = read_head(stored) or Head(has_plain=True)
        older = _replay(stored, head.first, head.split)
        checkpoint = Checkpoint(older, sorted(older)) if older else None
        return cls(_replay(stored, head.split, head.end), checkpoint, PageIndex.read(stored))

    def settle(self) -> None:
        """Merge a newly committed block's in-memory row writes with those of earlier blocks.

        The parent's log must not be used afterwards.
        """
        if self.below is not None:
            self.below.recent.update(self.recent)
            self.recent, self.below = self.below.recent, None

    def all_recent(self) -> Writes:
        """A copy of all writes since the last checkpoint began."""
        logs = [self]
        while (below := logs[-1].below) is not None:
            logs.append(below)
        writes: Writes = {}
        for log in reversed(logs):
            writes |= log.recent
        return writes


def read_head(stored: Readable) -> Head | None:
    """Read the write log's counters from the state; ``None`` if there is no log yet."""
    raw = stored.get(HEAD)
    return None if raw is None else _HEAD.decode(raw)


def pack(writes: Writes, stored: View, below: WriteLog, edition: int = PACKED_SINCE) -> WriteLog:
    """Append a block's row writes to the stored write log, and return the new ``WriteLog``.

    The block also does its share of a checkpoint. Raises ``CorruptRow``.
    """
    head = read_head(stored) or Head(has_plain=any(stored.scan(PACKED)))
    for key in writes if head.has_plain else ():
        if stored.get(key) is not None:
            stored.delete(key)
    if edition >= CHECKPOINT_NOW_SINCE and CHECKPOINT_NOW in writes:
        return _merge_all(stored, head, below, writes)
    weight = _append(stored, head, writes)
    log = WriteLog(writes, below.checkpoint, below.index, below)
    limit = min(max(LOG_TO_PAGES * head.pages.size_bytes, LOG_WEIGHT_MIN), LOG_WEIGHT_MAX)
    if log.checkpoint is None and head.weight >= limit:
        older = log.all_recent()
        log = WriteLog({}, Checkpoint(older, sorted(older)), log.index)
        head.split, head.checkpoint_weight, head.weight = head.end, head.weight, 0
    _merge_slice(stored, head, log, weight)
    _delete_old_pieces(stored, head, weight)
    stored.put(HEAD, msgspec.msgpack.encode(head))
    return log


def _merge_all(stored: View, head: Head, below: WriteLog, writes: Writes) -> WriteLog:
    """Merge the log and a block's writes into the pages at once, and delete every record."""
    writes = (below.checkpoint.writes if below.checkpoint else {}) | below.all_recent() | writes
    index = merge(stored, below.index, head.pages, sorted(writes), writes)
    for number in range(head.oldest, end := head.end):
        stored.delete(_piece_key(number))
    empty = Head(head.has_plain, oldest=end, first=end, split=end, end=end, pages=head.pages)
    stored.put(HEAD, msgspec.msgpack.encode(empty))
    return WriteLog({}, None, index)


def _append(stored: View, head: Head, writes: Writes) -> int:
    """Append a record, and return its weight."""
    record = encode_record(writes)
    for at in range(0, len(record) + 1, PIECE_BYTES):
        stored.add(_piece_key(head.end), record[at : at + PIECE_BYTES])
        head.end += 1
    weight = len(record) + RECORD_WEIGHT + WRITE_WEIGHT * len(writes)
    head.weight += weight
    return weight


def _merge_slice(stored: View, head: Head, log: WriteLog, weight: int) -> None:
    """Merge the next keys of a checkpoint, if one is under way."""
    if (checkpoint := log.checkpoint) is None:
        return
    count = 1 + len(checkpoint.keys) * PACE * weight // head.checkpoint_weight
    keys = checkpoint.keys[head.merged : head.merged + count]
    log.index = merge(stored, log.index, head.pages, keys, checkpoint.writes)
    head.merged += len(keys)
    if head.merged == len(checkpoint.keys):
        log.checkpoint, head.first, head.merged, head.checkpoint_weight = None, head.split, 0, 0


def _delete_old_pieces(stored: View, head: Head, weight: int) -> None:
    """Delete as much as was appended: SQLite then reuses its pages, and need not zero them."""
    head.credit = head.credit + weight if head.oldest < head.first else 0
    if head.credit < PIECE_BYTES:
        return
    while head.credit > 0 and head.oldest < head.first:
        size = len(required_row(stored, key := _piece_key(head.oldest)))
        stored.delete(key)
        head.oldest += 1
        head.credit -= size + RECORD_WEIGHT * (size < PIECE_BYTES)


def _replay(stored: Readable, first: int, end: int) -> Writes:
    writes: Writes = {}
    for record in _records(stored, first, end):
        writes |= decode_record(record)
    return writes


def _records(stored: Readable, first: int, end: int) -> Iterator[bytes]:
    pieces = []
    for number in range(first, end):
        pieces.append(required_row(stored, _piece_key(number)))
        if len(pieces[-1]) < PIECE_BYTES:
            yield b"".join(pieces)
            pieces = []


def _piece_key(number: int) -> bytes:
    return _PIECES + number.to_bytes(8, "big")
