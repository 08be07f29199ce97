"""Stubs on the disk: where entries are missing, put back, or deleted.

Rules: a stub is filled only by the entry whose id it has, and whose signature the caller checked;
an entry becomes a stub only if a ledger here ordered it. ``SUBJECT`` rows stay, so that a patient's
timeline can tell how much of it is not here.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from p2pmed.errors import CorruptRow, OutOfReach
from p2pmed.ledger.author_log import entry_row_key
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.stubs import StubReason, make_stub, stub_id, stub_why
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.world import Disk, Space

_HOLE: Final = b"hole"
"""Row of ``Space.LOCAL``, before a log: the first and last + 1 seq between which stubs wait."""
ROWS_READ: Final = 256
LOOKS_MAX: Final = 4_096
"""Places looked at in one go from the beginning of a hole; a file brings fewer at once."""


class EntryStubs:
    """The stubs of one node."""

    def __init__(self, disk: Disk, logs: AuthorLogs) -> None:
        self._disk = disk
        self._logs = logs
        self.holes: dict[LogKey, tuple[int, int]] = {}
        """By log: between which places entries are awaited."""
        self.load()

    def load(self) -> None:
        """Read the holes from the disk."""
        rows = self._disk.scan(Space.LOCAL, _HOLE, _HOLE + b"\xff" * 49, limit=1 << 17)
        for key, value in rows:
            log_key = LogKey.from_bytes(key[len(_HOLE) :])
            self.holes[log_key] = (
                int.from_bytes(value[:8], "big"),
                int.from_bytes(value[8:], "big"),
            )

    @property
    def is_awaiting(self) -> bool:
        """Whether entries are on their way here; those that their author has lost are not."""
        ends = (
            (log_key, seq)
            for log_key, (start, end) in self.holes.items()
            for seq in (start, end - 1)
        )
        return not all(self._logs.tombstone(*each) for each in ends)

    def open_hole(self, log_key: LogKey, start: int, end: int) -> None:
        """Entries ``start <= seq < end`` are awaited, as far as stubs say so."""
        if log_key in self.holes:
            start = min(start, self.holes[log_key][0])
            end = max(end, self.holes[log_key][1])
        self._note(log_key, start, end)

    def _note(self, log_key: LogKey, start: int, end: int) -> None:
        self.holes[log_key] = start, end
        row = start.to_bytes(8, "big") + end.to_bytes(8, "big")
        self._disk.stage(Space.LOCAL, _HOLE + log_key.to_bytes(), row)

    def close_hole(self, log_key: LogKey) -> None:
        """Nothing of the log is awaited any more."""
        del self.holes[log_key]
        self._disk.stage(Space.LOCAL, _HOLE + log_key.to_bytes(), None)

    def shrink(self, log_key: LogKey) -> bool:
        """Leave out of a hole what is not awaited at its beginning; whether that closed it."""
        start, end = self.holes[log_key]
        last = min(end, start + LOOKS_MAX)
        start = next((seq for seq in range(start, last) if self.awaits(log_key, seq)), last)
        if start == end:
            self.close_hole(log_key)
            return True
        self._note(log_key, start, end)
        return False

    def highest(self, log_key: LogKey, start: int, end: int) -> tuple[int | None, int]:
        """The last awaited seq below ``end``, or ``None``; and down to where was looked."""
        log = self._logs.author_log(log_key)
        assert log is not None  # a hole is in a log
        low = max(start, end - ROWS_READ)
        first, last = entry_row_key(log.number, low), entry_row_key(log.number, end)
        try:
            rows = self._disk.scan(Space.ENTRY, first, last, limit=ROWS_READ, reverse=True)
        except (
            CorruptRow
        ) as rotten:  # the highest that is; its turn comes (``replica/maintenance/scrubber.py``)
            low, first = int.from_bytes(rotten.key[4:], "big"), rotten.key + b"\x00"
            rows = self._disk.scan(Space.ENTRY, first, last, limit=ROWS_READ, reverse=True)
        for key, raw in rows:
            if stub_id(raw) is not None and stub_why(raw) is StubReason.AWAITED:
                seq = int.from_bytes(key[4:], "big")
                return seq, seq
        return None, low

    def fill(self, entry: Entry) -> bool:
        """Put ``entry`` where its stub stands; ``False`` if none with its id does."""
        log = self._logs.author_log(entry.log_key)
        if log is None:
            return False
        if self._logs.stands_in(entry):
            self._logs.keep_branch(entry)
        place = entry_row_key(log.number, entry.seq)
        try:
            raw = self._disk.get(Space.ENTRY, place)
        except CorruptRow:  # it has no stub yet, so that nothing says which id belongs here
            return False
        if raw is None or stub_id(raw) != entry.id:
            return False
        self._disk.stage(Space.ENTRY, place, entry.raw)
        if entry.envelope.subject:
            self._disk.stage(Space.SUBJECT, entry.envelope.subject + place, b"")
        self._logs.note_revised(entry)
        return True

    def awaits(self, log_key: LogKey, seq: int) -> bool:
        """Whether a stub still waits there for its entry, or a rotten row for its stub."""
        log = self._logs.author_log(log_key)
        assert log is not None
        try:
            raw = self._disk.get(Space.ENTRY, entry_row_key(log.number, seq))
        except CorruptRow:
            return True
        return raw is not None and stub_id(raw) is not None and stub_why(raw) is StubReason.AWAITED

    def prune(self, entry: Entry) -> int:
        """Keep of ``entry`` its id only; how many bytes that frees."""
        log = self._logs.author_log(entry.log_key)
        assert log is not None
        stub = make_stub(entry.id, StubReason.PRUNED)
        self._disk.stage(Space.ENTRY, entry_row_key(log.number, entry.seq), stub)
        self._logs.forget(entry.id)
        self._logs.note_revised(entry)
        return len(entry.raw) - len(stub)

    def give_up(self, log_key: LogKey, seq: int) -> None:
        """Await an entry no longer: it counts as deleted."""
        log = self._logs.author_log(log_key)
        assert log is not None
        place = entry_row_key(log.number, seq)
        with suppress(CorruptRow):  # it has no stub yet
            if name := stub_id(self._disk.get(Space.ENTRY, place) or b""):
                self._disk.stage(Space.ENTRY, place, make_stub(name, StubReason.PRUNED))

    def reopen(self, log_key: LogKey, start: int, end: int) -> bool:
        """Await again what was deleted from ``start`` on; ``False`` if ``start`` is here."""
        log = self._logs.author_log(log_key)
        if log is None:
            return False
        gone: list[tuple[bytes, bytes]] = []
        for seq in range(start, min(end, log.durable_next)):
            place = entry_row_key(log.number, seq)
            raw = self._disk.get(Space.ENTRY, place) or b""
            name = stub_id(raw)
            if name is not None and stub_why(raw) is StubReason.PRUNED:
                gone.append((place, name))
            elif not gone:
                return False
        for place, name in gone:
            self._disk.stage(Space.ENTRY, place, make_stub(name, StubReason.AWAITED))
        if gone:
            self.open_hole(log_key, start, end)
        return bool(gone)

    def about(self, subject: bytes) -> int:
        """How many entries about one patient are damaged, out of reach, or only stubs."""
        count = 0
        for place in self._logs.places_about(subject):
            try:
                raw = self._disk.get(Space.ENTRY, place)
            except CorruptRow, OutOfReach:
                raw = None
            count += raw is None or stub_id(raw) is not None
        return count


def left_of(
    disk: Disk, logs: AuthorLogs, log_key: LogKey, start: int, seq: int, entry_id: bytes
) -> list[Entry] | None:
    """As ``AuthorLogs.branch``, but without what was deleted here.

    For entries of a kind that is kept permanently. ``None`` if one may still come.
    """
    found = logs.branch(log_key, start, seq, entry_id)
    log = logs.author_log(log_key)
    if found is not None or log is None or log.frozen or log.durable_next <= seq:
        return found
    entries = []
    for at in range(start, seq + 1):
        entry = logs.entry(log_key, at)
        if entry is not None:
            entries.append(entry)
        elif logs.tombstone(log_key, at):
            continue
        elif (
            stub_why(disk.get(Space.ENTRY, entry_row_key(log.number, at)) or b"")
            is StubReason.AWAITED
        ):
            return None
    return entries if logs.id_at(log_key, seq) == entry_id else None
