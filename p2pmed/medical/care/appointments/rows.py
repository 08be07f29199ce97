"""The times that a hospital gave away, and what became of each.

Rule: a time has one row, and a note for each thing that happened to it. A note's ``number`` is one
more than that of every note its author knew: of two notes the higher one came later, and equal ones
were written by people who did not know of each other. The state follows from the notes alone, so it
is the same in whatever order they arrived.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.values import Value
from p2pmed.wire.codec import Bytes32, OptionalId, Text, TimeMs, Wire
from p2pmed.wire.hashing import digest

MINUTES_MAX: Final = 90 * 24 * 60
"""A bed for three months."""

Minutes = Annotated[int, msgspec.Meta(ge=1, le=MINUTES_MAX)]


class SlotRow(Wire):
    """One time, as the hospital gave it."""

    offer: Bytes32
    """The transaction that gave it."""
    place: Text
    """The hospital."""
    owner: Bytes32
    """The device that may book it, until it passes it on."""
    owner_place: Text
    service: Text
    start: TimeMs
    minutes: Minutes
    bring: Text
    """What the patient brings along."""


class Note(StrEnum):
    """What can happen to a time."""

    BOOKED = "booked"
    CANCELLED = "cancelled"
    PASSED = "passed"
    """Another device owns it from now on."""
    RETURNED = "returned"
    WITHDRAWN = "withdrawn"
    """The hospital needs it."""
    ARRIVED = "arrived"
    DONE = "done"
    MISSED = "missed"


SEEN: Final = (Note.ARRIVED, Note.DONE, Note.MISSED)
"""What the hospital says of a booking on the day itself."""


class NoteRow(Wire):
    """That something happened."""

    what: Note
    number: int
    log: Annotated[bytes, msgspec.Meta(min_length=48, max_length=48)]
    """The author's log: who wrote one note there knew all earlier ones."""
    about: OptionalId
    """The booking; of a time that is passed on, the device that owns it now."""


class _Day(Wire):
    """That a time is on that day."""


SLOTS: Final = Table("slot", SlotRow, b"sl")
"""Key: ``slot_id`` (32)."""
NOTES: Final = Table("slot_note", NoteRow, b"sn")
"""Key: ``slot_id`` (32) + id of the transaction (32)."""
_DAYS: Final = Table("slot_day", _Day, b"sz")
"""Key: day of its start, since 1970 (4) + ``slot_id`` (32)."""
DAY_LAST: Final = 2**32 - 1


class State(StrEnum):
    """Where a time is; each is in one of these."""

    FREE = "free"
    BOOKED = "booked"
    ARRIVED = "arrived"
    DONE = "done"
    MISSED = "missed"
    RETURNED = "returned"
    WITHDRAWN = "withdrawn"


class Slot(Value, kw_only=True):
    """All that is known of one time."""

    id: bytes
    row: SlotRow | None
    """``None`` while the hospital's word for it is not here."""
    notes: tuple[tuple[bytes, NoteRow], ...]
    """In the order in which they were written, as far as their authors knew of each other."""

    @property
    def bookings(self) -> list[bytes]:
        """Those that nobody cancelled, the one that holds first.

        The hospital's word decides; else the latest, and of two that did not know of each other the
        one with the smaller id.
        """
        ended = {row.about for _, row in self.notes if row.what is Note.CANCELLED}
        seen = {row.about for _, row in self.notes if row.what in SEEN}
        live = [
            (note not in seen, -row.number, note)
            for note, row in self.notes
            if row.what is Note.BOOKED and note not in ended
        ]
        return [note for _, _, note in sorted(live)]

    @property
    def owner(self) -> bytes:
        """The device that may book it; the row must be known."""
        assert self.row is not None
        passed = [row.about for _, row in self.notes if row.what is Note.PASSED]
        return passed[-1] if passed else self.row.owner

    @property
    def state(self) -> State:
        """Where it is."""
        bookings = self.bookings
        for _, row in reversed(self.notes):
            if row.what in SEEN and (not bookings or row.about == bookings[0]):
                return State(row.what.value)
        if self.has(Note.WITHDRAWN):
            return State.WITHDRAWN
        if bookings:
            return State.BOOKED
        return State.RETURNED if self.has(Note.RETURNED) else State.FREE

    def has(self, what: Note) -> bool:
        """Whether that ever happened to it."""
        return any(row.what is what for _, row in self.notes)


def slot_id(offer: bytes, place: int) -> bytes:
    """The name (32 bytes) of the time that stands at ``place`` in an offer."""
    return digest("slot", offer + place.to_bytes(2, "big"))


def add_slot(view: View, slot: bytes, row: SlotRow) -> None:
    """Write a time, to be found by its id and by its day."""
    SLOTS.put(view, row, slot)
    _DAYS.put(view, _Day(), _day_of(row.start), slot)


def slots_between(view: Readable, first_ms: int, end_ms: int) -> Iterator[Slot]:
    """Times that begin from ``first_ms`` to before ``end_ms``, in no order within a day."""
    for day in range(max(0, first_ms) // DAY_MS, end_ms // DAY_MS + 1):
        for slot, _ in _DAYS.scan(view, day.to_bytes(4, "big")):
            row = SLOTS.get(view, slot)
            if row is not None and first_ms <= row.start < end_ms:
                yield find_slot(view, slot)


def _day_of(start_ms: int) -> bytes:
    return min(max(0, start_ms) // DAY_MS, DAY_LAST).to_bytes(4, "big")


def find_slot(view: Readable, slot: bytes) -> Slot:
    """What the state has of a time."""
    notes = sorted(NOTES.scan(view, slot), key=lambda each: (each[1].number, each[0]))
    return Slot(id=slot, row=SLOTS.get(view, slot), notes=tuple(notes))
