"""Times at a hospital as transactions: offered, booked, and what else becomes of them.

Rule: an act is refused by what its author knew. One device owns a time for its clinic, so two
bookings of one time mean that two of that clinic's computers were apart. Both people will come:
neither booking is refused, and a discrepancy names them. What the hospital says on the day itself
counts also for a booking that has not arrived here: the patient stands at the desk.

Implements ``spec/appointments.md``.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import StrEnum
from typing import Annotated, Any, Final

import msgspec

from p2pmed.kinds.concerns import CONCERNS_INVOLVED, Concerns, EntryReach
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.entry_ids import OptionalEntryId
from p2pmed.kinds.fields import DAY_MS, CodeText
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import CARE_ROLES, Role, role_texts
from p2pmed.kinds.tables import Table
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.named_things import PlaceKeys
from p2pmed.medical.record.sealed_body import SealedContent
from p2pmed.medical.record.traits import HasPublicReason, MedicalTrait, SealedFor
from p2pmed.mesh.colleagues import SINCE, facility_places, is_at_facility
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import Value, replace
from p2pmed.wire.codec import Bytes32, OptionalId, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

# --- the times that a hospital gave away, and what became of each -----------------------------
# Rule: a time has one row, and a note for each thing that happened to it. A note's `number` is one
# more than that of every note its author knew: of two notes the higher one came later, and equal
# ones were written by people who did not know of each other. The state follows from the notes
# alone, so it is the same in whatever order they arrived.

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
    return labelled_digest("slot", offer + place.to_bytes(2, "big"))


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


# --- the rules --------------------------------------------------------------------------------

SLOTS_MAX: Final = 64
"""Times in one offer."""
NOTES_MAX: Final = 48
"""Of one time: all of them fit among an entry's references."""


class SlotRefusal(RefusalReason):
    """Why an act on a time is refused; the last one is a contradiction."""

    UNKNOWN = "slot_unknown", "This appointment time has not reached this computer yet."
    NOT_YOURS = (
        "slot_not_yours",
        "This appointment time belongs to another computer. Book it there.",
    )
    BOOKED = "slot_booked", "This time is taken. Choose another one."
    NOT_BOOKED = "slot_not_booked", "Nobody is booked for this time."
    WITHDRAWN = "slot_withdrawn", "The hospital withdrew this time. Choose another one."
    RETURNED = "slot_returned", "This time was given back to the hospital. Choose another one."
    WORN = (
        "slot_worn",
        (
            "This appointment time was changed too many times, and cannot be used. Choose "
            "another one."
        ),
    )
    TWICE = (
        "slot_twice",
        "Two people are booked for the same time. The second will be seen that day between other "
        "patients. Tell them both.",
    )


class SlotOffer(Wire):
    """``slot.offer``: times at the author's place, which the clinic of the device ``to`` books."""

    to: Bytes32
    to_place: Text
    service: Text
    minutes: Minutes
    bring: Text
    starts: Annotated[tuple[TimeMs, ...], msgspec.Meta(min_length=1, max_length=SLOTS_MAX)]
    """The same moment may stand there several times: two beds, say."""


class SlotBook(Wire):
    """``slot.book``: somebody comes then. Its id names the booking."""

    slot: Bytes32
    told: PlaceKeys
    """The key of what is sealed, for the hospital and the author's place."""
    sealed: SealedContent
    """Who comes."""


class SlotNote(Wire):
    """``slot.note``: what else became of a time."""

    slot: Bytes32
    what: Note
    about: OptionalEntryId
    """See ``NoteRow``."""
    reason: CodeText

    @property
    def fault(self) -> str:
        """See ``Wire.fault``."""
        if self.what is Note.BOOKED:
            return "what: a note cannot book an appointment"
        names = self.what in (Note.CANCELLED, Note.PASSED, *SEEN)
        return "" if bool(self.about) == names else "about: only where it names something"

    @property
    def to(self) -> bytes:
        """The device that takes over the booking of an appointment slot; empty if none does."""
        return self.about if self.what is Note.PASSED else b""


def _follows(body: SlotBook | SlotNote, state: Readable) -> Iterator[bytes]:
    """All that its author knows of the time."""
    slot = find_slot(state, body.slot)
    if slot.row is not None:
        yield slot.row.offer
    yield from (note for note, _ in slot.notes)


def _known(act: Act[Any], slot: Slot) -> Slot:
    """What of ``slot`` the author knew."""
    refs, log = frozenset(act.entry.envelope.refs), act.entry.log_key.to_bytes()
    notes = tuple(each for each in slot.notes if each[0] in refs or each[1].log == log)
    return replace(slot, notes=notes)


def refused(
    view: Readable, slot: Slot, device: bytes, *, is_colleague: bool = False
) -> SlotRefusal | None:
    """Why ``device`` cannot book a time, or pass it on. A colleague of its owner may."""
    if slot.row is None:
        return SlotRefusal.UNKNOWN
    if not (is_colleague or acts_as_device(view, device, slot.owner)):
        return SlotRefusal.NOT_YOURS
    return {
        State.FREE: None,
        State.WITHDRAWN: SlotRefusal.WITHDRAWN,
        State.RETURNED: SlotRefusal.RETURNED,
    }.get(slot.state, SlotRefusal.BOOKED)


@transaction(
    "slot.offer",
    SlotOffer,
    everywhere=True,
    prunable=True,
    concerns=Concerns(reach=EntryReach.INVOLVED, to=lambda body: body.to_place),
    roles=role_texts(Role.CLINIC, Role.HOSPITAL),
    refusals=SlotRefusal,
    since=5,
    traits=(EffectOnReads.ADDS, MedicalTrait.CHANGES_LETTERS),
)
def _offer(act: Act[SlotOffer], view: View) -> None:
    """Only the device that it names may book these times; from edition 11, any at its place."""
    body = act.body
    for place, start in enumerate(body.starts):
        row = SlotRow(
            offer=act.entry.id,
            place=act.member.place,
            owner=body.to,
            owner_place=body.to_place,
            service=body.service,
            start=start,
            minutes=body.minutes,
            bring=body.bring,
        )
        add_slot(view, slot_id(act.entry.id, place), row)


def _check_book(act: Act[SlotBook], view: View) -> Checked:
    known = _known(act, find_slot(view, act.body.slot))
    if len(known.notes) >= NOTES_MAX:
        return SlotRefusal.WORN
    return _refused_author(act, view, known)


def _refused_author(act: Act[Any], view: Readable, slot: Slot) -> SlotRefusal | None:
    owner = member(view, slot.owner) if slot.row and act.edition >= SINCE else None
    is_colleague = owner is not None and is_at_facility(view, act.member.place, owner.place)
    return refused(view, slot, act.entry.author, is_colleague=is_colleague)


def _apply_book(act: Act[SlotBook], view: View) -> None:
    others = find_slot(view, act.body.slot).bookings
    _write(act, view, Note.BOOKED, b"")
    if others:
        record_discrepancy(
            view, SlotRefusal.TWICE.value, others[0], act.entry.id, act.context.time_ms
        )


def _check_note(act: Act[SlotNote], view: View) -> Checked:
    body, slot = act.body, find_slot(view, act.body.slot)
    if body.fault:
        return Rejection.MALFORMED
    if slot.row is None:
        return SlotRefusal.UNKNOWN
    known, hospital = _known(act, slot), slot.row.place == act.member.place
    if len(known.notes) >= NOTES_MAX:
        return SlotRefusal.WORN
    match body.what:
        case Note.PASSED | Note.RETURNED:
            return _refused_author(act, view, known)
        case Note.CANCELLED:
            ours = hospital or slot.row.owner_place in facility_places(view, act.member.place)
            if not ours and act.entry.author != known.owner:
                return Rejection.NOT_THE_PARTY
            return None if body.about in known.bookings else SlotRefusal.NOT_BOOKED
        case Note.WITHDRAWN if known.has(Note.WITHDRAWN):
            return SlotRefusal.WITHDRAWN
    return None if hospital else Rejection.NOT_THE_PARTY


def _apply_note(act: Act[SlotNote], view: View) -> None:
    _write(act, view, act.body.what, act.body.about)


def _write(act: Act[Any], view: View, what: Note, about: bytes) -> None:
    known = _known(act, find_slot(view, act.body.slot))
    number = 1 + max((row.number for _, row in known.notes), default=0)
    row = NoteRow(what=what, number=number, log=act.entry.log_key.to_bytes(), about=about)
    NOTES.put(view, row, act.body.slot, act.entry.id)


def _passed_to(body: SlotNote, state: Readable) -> list[bytes]:
    return [body.about] if body.what is Note.PASSED else []


KINDS: Final[tuple[Kind[Any], ...]] = (
    _offer,
    replace(
        _offer,
        name="slot.book",
        title="booking of an appointment",
        body=SlotBook,
        check=_check_book,
        apply=_apply_book,
        concerns=CONCERNS_INVOLVED,
        follows=_follows,
        roles=CARE_ROLES,
        rules="Refused by what its author knew: `slot_not_yours`, `slot_booked`, `slot_withdrawn`, "
        "`slot_returned`. Two bookings that did not know of each other open a discrepancy, "
        "`slot_twice`.",
        traits=(SealedFor.ADMITTED, EffectOnReads.ADDS, MedicalTrait.CHANGES_LETTERS),
    ),
    replace(
        _offer,
        name="slot.note",
        title="note on an appointment",
        body=SlotNote,
        check=_check_note,
        apply=_apply_note,
        concerns=Concerns(reach=EntryReach.INVOLVED, readers=_passed_to),
        follows=_follows,
        roles=CARE_ROLES,
        rules="The owner passes a free time on or gives it back; the owner's place or the hospital "
        "cancels a booking; only the hospital withdraws a time, or says who came. Refused "
        "`not_the_party` for others.",
        traits=(HasPublicReason(), EffectOnReads.ADDS, MedicalTrait.CHANGES_LETTERS),
    ),
)
