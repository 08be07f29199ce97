"""Single entries of logs that this node does not hold, stored beside the logs.

A village that syncs by need gets another facility's entries one by one, each with its author's
signature. Such a *copy* has no place in a log here. Readers that keep a cursor read the copies as
one more log, ``COPIES_LOG_KEY``, in the order of their arrival.

Rows of ``Space.LOCAL``:

======================================  ==========================================================
``copy is `` + id                       position (8), log (48) and seq (8) of the ``entry.take``
                                        that named it, and its signed bytes
``copy at `` + position (8)             id
``copy of `` + subject + log + seq (8)  id, and whether it is a part of a long record (1)
``copy opens `` + log                   id of that log's first entry
======================================  ==========================================================
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterator
from typing import Final

from p2pmed.errors import CorruptRow
from p2pmed.ledger.author_log import AuthorLog
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.world import Disk, Space, rows_under

COPIES_LOG_KEY: Final = LogKey(b"\xff" * 32, b"copies".ljust(16, b"\0"))
"""Stands for the copies where a reader names a log. No device has this key."""
CACHED_MAX: Final = 1_024
MISSING_MAX: Final = 1_024
PART: Final = "record.part"
COPY_ROW: Final = b"copy is "
_AT: Final = b"copy at "
_ABOUT: Final = b"copy of "
_OPENS: Final = b"copy opens "
_HEAD_BYTES: Final = 8 + 48 + 8


class Copies:
    """The copies of one node."""

    def __init__(self, disk: Disk, network: bytes) -> None:
        self._disk, self._network = disk, network
        self._cache: OrderedDict[bytes, Entry] = OrderedDict()
        last = disk.scan(Space.LOCAL, _AT, _AT + b"\xff" * 9, limit=1, reverse=True)
        end = int.from_bytes(last[0][0][len(_AT) :]) + 1 if last else 0
        self.log_key = AuthorLog(COPIES_LOG_KEY, number=-1, next_seq=end, durable_next=end)
        """How many there are, in the shape in which readers know a log."""
        self.missing: dict[bytes, None] = {}
        """Ids of copies whose row was found damaged; they are fetched again."""
        self.are_coming = False
        """Whether an ``entry.take`` is here whose copies are still being fetched."""

    def _row(self, entry_id: bytes) -> bytes | None:
        return self._disk.get(Space.LOCAL, COPY_ROW + entry_id) if self.log_key.next_seq else None

    def __contains__(self, entry_id: bytes) -> bool:
        return entry_id in self._cache or self._row(entry_id) is not None

    def find(self, entry_id: bytes) -> Entry | None:
        """The copy with this id, or ``None``. Raises ``CorruptRow``."""
        if entry_id in self._cache:
            return self._cache[entry_id]
        if (row := self._row(entry_id)) is None:
            return None
        return self._remember(open_entry(row[_HEAD_BYTES:], network=self._network, stored=True))

    def ids_between(self, first: bytes, last: bytes, *, limit: int) -> list[bytes]:
        """The ids of copies from ``first`` to ``last``, both included, ascending."""
        rows = self._disk.scan(
            Space.LOCAL, COPY_ROW + first, COPY_ROW + last + b"\x00", limit=limit
        )
        return [key.removeprefix(COPY_ROW) for key, _ in rows]

    def position(self, entry_id: bytes) -> int | None:
        """How many copies came before this one; ``None`` if it is no copy."""
        row = self._row(entry_id)
        return None if row is None else int.from_bytes(row[:8])

    def taken_at(self, entry_id: bytes) -> tuple[LogKey, int] | None:
        """The log and seq of the ``entry.take`` with which a copy came."""
        row = self._row(entry_id)
        if row is None or (log_key := LogKey.from_bytes(row[8:])) == COPIES_LOG_KEY:
            return None
        return log_key, int.from_bytes(row[56:_HEAD_BYTES])

    def id_at(self, position: int) -> bytes | None:
        """The id of the copy at a position."""
        return self._disk.get(Space.LOCAL, _AT + position.to_bytes(8)) if position >= 0 else None

    def between(self, start: int, end: int) -> Iterator[Entry]:
        """The copies at ``start <= position < end``."""
        for position in range(start, min(end, self.log_key.next_seq)):
            if (name := self.id_at(position)) and (entry := self._indexed(name)):
                yield entry

    def about(self, subject: bytes, *, parts: bool | None = None) -> Iterator[Entry]:
        """A subject's copies, log by log. ``parts``: only the parts of long records, or none."""
        rows = (
            rows_under(self._disk, Space.LOCAL, _ABOUT + subject) if self.log_key.next_seq else ()
        )
        for _, row in list(rows) if subject else ():
            if parts in (None, bool(row[32])) and (entry := self._indexed(row[:32])):
                yield entry

    def opening(self, log_key: LogKey) -> Entry | None:
        """The first entry of a log, if it came as a copy."""
        name = self._disk.get(Space.LOCAL, _OPENS + log_key.to_bytes())
        return self._indexed(name) if name else None

    def openings_of(self, author: bytes) -> Iterator[Entry]:
        """The first entries of a device's logs that came as copies."""
        rows = rows_under(self._disk, Space.LOCAL, _OPENS + author)
        return filter(None, (self._indexed(name) for _, name in rows))

    def _indexed(self, entry_id: bytes) -> Entry | None:
        """A copy that an index names. One damaged row must not hide the others."""
        try:
            entry = self.find(entry_id)
        except CorruptRow:
            entry = None
        if entry is None and len(self.missing) < MISSING_MAX:
            self.missing[entry_id] = None
        return entry

    def add(self, entry: Entry, take: Entry) -> None:
        """Stage a copy that ``take`` names. The caller has checked its signature."""
        stage, position = self._disk.stage, self.log_key.next_seq.to_bytes(8)
        head = position + take.log_key.to_bytes() + take.seq.to_bytes(8)
        stage(Space.LOCAL, COPY_ROW + entry.id, head + entry.raw)
        stage(Space.LOCAL, _AT + position, entry.id)
        if subject := entry.envelope.subject:
            key = _ABOUT + subject + entry.log_key.to_bytes() + entry.seq.to_bytes(8)
            stage(Space.LOCAL, key, entry.id + bytes([entry.kind == PART]))
        if entry.seq == 0:
            stage(Space.LOCAL, _OPENS + entry.log_key.to_bytes(), entry.id)
        self.log_key.next_seq += 1
        self.missing.pop(entry.id, None)
        self._remember(entry)

    def replace(self, entry: Entry) -> None:
        """Store the same entry with or without its loose key, if it is a copy."""
        if (row := self._row(entry.id)) is not None:
            self._disk.stage(Space.LOCAL, COPY_ROW + entry.id, row[:_HEAD_BYTES] + entry.raw)
            self._cache.pop(entry.id, None)

    def repair(self, entry: Entry) -> None:
        """Replace a damaged copy. Which ``entry.take`` brought it is then no longer known."""
        found = (at for at in range(self.log_key.next_seq) if self.id_at(at) == entry.id)
        head = next(found, 0).to_bytes(8) + COPIES_LOG_KEY.to_bytes() + bytes(8)
        self._disk.stage(Space.LOCAL, COPY_ROW + entry.id, head + entry.raw)
        del self.missing[entry.id]

    def _remember(self, entry: Entry) -> Entry:
        if entry.kind != PART:  # parts are large, and are read once
            self._cache[entry.id] = entry
        if len(self._cache) > CACHED_MAX:
            self._cache.popitem(last=False)
        return entry
