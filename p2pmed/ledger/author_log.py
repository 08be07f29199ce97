"""One author log as the disk and the memory know it, and where its entries stand."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.errors import CorruptRow
from p2pmed.ledger.stubs import stub_id
from p2pmed.ledger.transaction import GENESIS_PREV, Entry, LogKey, open_entry
from p2pmed.values import MutableStruct
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Disk, Space

READ_AHEAD: Final = 32
"""Rows that are read at once: one by one they cost three times as much."""
_ANCHORS: Final = b"anchors:"
"""The first half of an anchor log's incarnation; that of a device's main log is random."""
_ACCOUNTS: Final = b"account:"
"""Likewise of an accounts log."""
_COPIES: Final = b"copying:"
"""Likewise of a copy log."""


class AuthorLogRow(Wire):
    """A log as the disk knows it."""

    number: NonNegativeInt
    next_seq: NonNegativeInt
    head: Bytes32
    frozen: bool


class AuthorLog(MutableStruct):
    """One author log."""

    key: LogKey
    number: int
    next_seq: int = 0
    durable_next: int = 0
    head: bytes = GENESIS_PREV
    frozen: bool = False
    forked_at: int | None = None
    """The first seq at which the author is known to have signed two entries."""


def is_anchor_log(log_key: LogKey) -> bool:
    """Whether a log is one that a county's device keeps for its anchors."""
    return log_key.incarnation.startswith(_ANCHORS)


def anchor_log_of(log_key: LogKey) -> LogKey:
    """The anchor log beside a device's log: a restored home begins both again."""
    return LogKey(log_key.author, _ANCHORS + labelled_digest("anchor log", log_key.incarnation)[:8])


def is_accounts_log(log_key: LogKey) -> bool:
    """Whether a log is one that an insurer's device keeps for its decisions and its journal."""
    return log_key.incarnation.startswith(_ACCOUNTS)


def accounts_log_of(log_key: LogKey) -> LogKey:
    """The accounts log beside a device's log: a restored home begins both again."""
    return LogKey(
        log_key.author, _ACCOUNTS + labelled_digest("accounts log", log_key.incarnation)[:8]
    )


def is_copy_log(log_key: LogKey) -> bool:
    """Whether a log is one in which a village's device names the copies that it takes."""
    return log_key.incarnation.startswith(_COPIES)


def copy_log_of(log_key: LogKey) -> LogKey:
    """The copy log beside a device's log: a restored home begins both again."""
    return LogKey(log_key.author, _COPIES + labelled_digest("copy log", log_key.incarnation)[:8])


def is_side_log(log_key: LogKey) -> bool:
    """Whether a log stands beside its device's main log; not every village holds those."""
    return log_key.incarnation.startswith((_ANCHORS, _ACCOUNTS, _COPIES))


def logs_beside(log_key: LogKey) -> tuple[LogKey, ...]:
    """A main log, and the side logs that its device may write at the same time."""
    return log_key, anchor_log_of(log_key), accounts_log_of(log_key), copy_log_of(log_key)


def fork_key(key: LogKey, seq: int, entry_id: bytes) -> bytes:
    """Row of ``Space.FORK``."""
    return key.to_bytes() + seq.to_bytes(8, "big") + entry_id


def entry_row_key(number: int, seq: int) -> bytes:
    """Row of ``Space.ENTRY``: of the log with this number."""
    return (number << 64 | seq).to_bytes(12, "big")


def rows_of(disk: Disk, author_log: AuthorLog, start: int, end: int) -> Iterator[bytes | None]:
    """Rows ``start <= seq < end`` of a log, ``None`` where one lacks; read some at a time."""
    for first in range(start, end, READ_AHEAD):
        places = [
            entry_row_key(author_log.number, seq)
            for seq in range(first, min(first + READ_AHEAD, end))
        ]
        found = disk.scan(Space.ENTRY, places[0], places[-1] + b"\x00", limit=READ_AHEAD)
        rows = dict(found)
        yield from map(rows.get, places)


def first_entry(disk: Disk, key: LogKey, network: bytes) -> Entry | None:
    """The entry that opened a log, without loading the others; ``None`` if it is not here."""
    row = disk.get(Space.LANE, key.to_bytes())
    if row is None:
        return None
    try:
        raw = disk.get(Space.ENTRY, entry_row_key(codec.decode(row, AuthorLogRow).number, 0))
    except CorruptRow:  # it is fetched again (``replica/maintenance/scrubber.py``)
        return None
    return None if raw is None or stub_id(raw) is not None else open_entry(raw, network=network)


def cut_back(disk: Disk, author_log: AuthorLog, network: bytes) -> bool:
    """End a forked log with the last entry that stands in it; whether its row said more.

    Version 0.1.0 let a snapshot lengthen one by entries that only another branch holds.
    """
    start, end = (
        entry_row_key(author_log.number, 0),
        entry_row_key(author_log.number, author_log.next_seq),
    )
    try:
        rows = disk.scan(Space.ENTRY, start, end, limit=1, reverse=True)
    except CorruptRow:  # it is there, and is fetched again
        return False
    if not rows or (next_seq := int.from_bytes(rows[0][0][4:], "big") + 1) == author_log.next_seq:
        return False
    author_log.next_seq = author_log.durable_next = next_seq
    author_log.head = stub_id(rows[0][1]) or open_entry(rows[0][1], network=network).id
    return True
