"""Finds a patient's entries without reading the parts of long records each time.

A record at its limit has over a thousand parts, and reading them takes 0.2 s. Only a place whose
entry was decoded and found to be a part is passed over, so no author can hide an entry this way.
Each part is noted on the disk when it is stored, so a start need not read it again; those that
0.2.0 or earlier stored are read once after each start.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from itertools import repeat
from typing import Final

from p2pmed.errors import CorruptRow, OutOfReach
from p2pmed.ledger.copies import PART
from p2pmed.ledger.history import holding
from p2pmed.ledger.logs import ENTRIES_CACHED_MAX, AuthorLogs
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.world import Disk, Space, rows_under

NOTED: Final = b"part of "
"""Empty row of ``Space.LOCAL``, before the pseudonym and the id of a part."""
AT_ONCE: Final = 32
"""Parts that are read before other tasks get their turn: about 6 ms."""
LOADED_AT_ONCE: Final = 128
LOADED_MAX: Final = ENTRIES_CACHED_MAX // 2
KNOWN_MAX: Final = 1 << 18
"""Places that are remembered: 16 GiB of parts."""


class Subjects:
    """The logs' index by patient, with the places that are known to hold parts."""

    def __init__(self, logs: AuthorLogs, disk: Disk) -> None:
        self.logs, self._disk = logs, disk
        self._parts: set[bytes] = set()
        """Keys of the index: patient (16), number of the log (4), seq (8)."""
        self._logs: dict[int, LogKey] = {}

    def note(self, part: Entry) -> None:
        """Record on the disk that this entry is a part, in the commit that stores it."""
        self._disk.stage(Space.LOCAL, NOTED + part.envelope.subject + part.id, b"")

    def about(self, subject: bytes, *, strict: bool = True) -> Iterator[Entry]:
        """As ``AuthorLogs.about``, without parts. ``strict`` raises ``CorruptRow`` at a damaged
        entry: an erasure must not pass over one that may still hold its key.
        """
        in_logs = filter(None, map(self._entry, self._rows(subject, strict), repeat(strict)))
        return self.logs.with_copies(in_logs, subject, parts=False)

    def places(self, subject: bytes) -> Iterator[tuple[LogKey, int, str]]:
        """Log, seq and type of each entry of ``about``, without reading what a seat has dropped:
        the type is then empty.
        """
        for row in self._rows(subject, strict=True):
            if holding(self._disk, Space.ENTRY, row[16:]):
                yield *self._place(row), ""
            elif entry := self._entry(row, strict=True):
                yield entry.log_key, entry.seq, entry.kind

    def parts(self, subject: bytes) -> Iterator[Entry]:
        """The parts of a patient's long records. The logs may change during the iteration."""
        return self.logs.with_copies(self._parts_in_logs(subject), subject, parts=True)

    def _parts_in_logs(self, subject: bytes) -> Iterator[Entry]:
        for row in self._rows(subject, strict=True):
            entry = self.logs.entry(*self._place(row))
            if entry is not None and entry.kind == PART and entry.envelope.subject == subject:
                yield entry

    def find_parts(self, subject: bytes, *, load: bool = False) -> Iterator[None]:
        """Learn where a patient's parts stand, so that ``about`` is quick; yields between steps.

        With ``load`` the other entries are decoded too, for a reader who wants them all.
        """
        unknown = [row for row in self._rows(subject) if row not in self._parts]
        # The parts of one record stand together, so a sample finds every long run of them.
        with suppress(OutOfReach, CorruptRow):  # the reader meets that itself
            for at in range(AT_ONCE, len(unknown) + 1, AT_ONCE):
                if self._entry(unknown[at - 1]) is None:
                    for row in unknown[at - AT_ONCE : at]:
                        self._entry(row)
                    yield
            wanted = [row[16:] for row in unknown if load and row not in self._parts]
            for at in range(0, min(len(wanted), LOADED_MAX), LOADED_AT_ONCE):
                self.logs.load(wanted[at : at + LOADED_AT_ONCE])
                yield

    def _rows(self, subject: bytes, strict: bool = False) -> Iterator[bytes]:
        return map(subject.__add__, self.logs.places_about(subject, strict=strict))

    def _entry(self, row: bytes, strict: bool = False) -> Entry | None:
        """The entry that a row of the index names; ``None`` for a part, a stub or damage."""
        if row in self._parts and not self._is_forked(row):
            return None
        entry = self.logs.entry(*self._place(row)) if strict else self.logs.intact(row[16:])
        if entry is None or entry.envelope.kind != PART:
            return entry
        author_log, seq, is_forked = (
            self.logs.author_log(entry.log_key),
            entry.seq,
            self._is_forked(row),
        )
        if len(self._parts) >= KNOWN_MAX:
            self._parts.clear()
        if author_log is not None and seq < author_log.durable_next:
            self._parts.add(row)
            if not is_forked and self._disk.get(Space.LOCAL, NOTED + row[:16] + entry.id) == b"":
                self._recall(row[:16])
        return None

    def _is_forked(self, row: bytes) -> bool:
        """Whether another branch may take the place."""
        log_key = self.logs.author_log(self._place(row)[0])
        return log_key is not None and log_key.frozen

    def _recall(self, subject: bytes) -> None:
        """Learn where the noted parts of a patient stand, without reading them."""
        for name, _ in rows_under(self._disk, Space.LOCAL, NOTED + subject):
            if (place := self._disk.get(Space.ENTRY_ID, name)) is not None:
                log, seq = self._place(subject + place)
                if (
                    author_log := self.logs.author_log(log)
                ) is not None and seq < author_log.durable_next:
                    self._parts.add(subject + place)

    def _place(self, row: bytes) -> tuple[LogKey, int]:
        number = int.from_bytes(row[16:20], "big")
        if number not in self._logs:
            self._logs = {author_log.number: author_log.key for author_log in self.logs}
        return self._logs[number], int.from_bytes(row[20:], "big")
