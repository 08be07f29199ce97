"""Share the dispensings and returns that wait for the book with a clinic's other computers.

Rule: where a stock book is kept, each visit and each retraction has a note, also an empty one.
Otherwise a note would show who got medicine. Reading a note opens no record, and reading it twice
changes nothing.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import own_place
from p2pmed.functions.local import LocalTable
from p2pmed.kinds.fields import Code, Day
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.colleague_notes import (
    has_closed_notes,
    new_notes,
    note_drafts,
    note_readers,
)
from p2pmed.medical.record.access.parties import are_colleagues
from p2pmed.medical.record.facility_notes import NOTE
from p2pmed.medical.supply.behind import other_givers
from p2pmed.medical.supply.stockbook.count_rules import newest_count
from p2pmed.medical.supply.stockbook.counts import HANDED, HandedAt, handed_at
from p2pmed.medical.supply.stockbook.patients import tell_place, told_patient
from p2pmed.medical.supply.stockbook.rules import (
    MOVED,
    MOVES_MAX,
    SHELVES,
    AnyLot,
    End,
    Hlc,
    Kept,
    Name,
    Quantity,
    goods_key,
)
from p2pmed.medical.supply.stockbook.views import bookings, has_book
from p2pmed.medical.supply.stockbook.waiting import (
    BACK,
    RECOUNT,
    UNBOOKED,
    Dispensing,
    LotPart,
    Return,
    dispensings,
    last_count,
)
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

TOPIC: Final = "shelf"
POSITIONS: Final = LocalTable(b"med.notes", erased="never")
READERS: Final = LocalTable(b"med.readers", erased="never")
"""The keys for which the notes of the waiting dispensings were sealed."""
LINES_MAX: Final = 50
"""Dispensings in one note, and returns too."""
ENTRY_BYTES: Final = 80
"""Room for one medicine with its lot."""
BATCHES_AT_ONCE: Final = 8
NEAR_MS: Final = 3_600_000
"""Clocks that were apart cannot say which of two such near events came first."""
_MARK_BYTES: Final = 2
_Short = Annotated[bytes, msgspec.Meta(max_length=16)]


class _NotedLine(Wire):
    """A dispensing, in few bytes."""

    number: _Short
    day: Day
    moment: Hlc
    item: Code
    kind: Kept
    shelf: Name
    lots: Annotated[
        tuple[tuple[AnyLot, Quantity, _Short], ...],
        msgspec.Meta(min_length=1, max_length=MOVES_MAX),
    ]
    """Each with the first bytes of the last count that its author knew."""


class _ShelfNote(Wire):
    patient: _Short
    given: Annotated[tuple[_NotedLine, ...], msgspec.Meta(max_length=LINES_MAX)]
    returned: Annotated[tuple[_Short, ...], msgspec.Meta(max_length=LINES_MAX)]


def notes_for(
    desk: Desk, rows: Sequence[tuple[bytes, bytes | None]], beside: int = 0
) -> list[Draft]:
    """The notes for the local rows of a submission about one patient.

    Their size follows from the number of entries ``beside`` them, which every member sees anyway.
    """
    given, returned = _under(UNBOOKED, rows), tuple(_under(BACK, rows))
    if not desk.knows(NOTE, 1) or not (given or has_book(desk, own_place(desk))):
        return []
    if not UNBOOKED.first(desk.disk, 1):
        READERS.put(desk.disk, b"", b"".join(note_readers(desk)))
    times, lines, patient = _under(HANDED, rows), list[_NotedLine](), b""
    for number, raw in given.items():
        row = codec.decode(raw, Dispensing)
        patient = patient or told_patient(desk, row.told, desk.key) or b""
        lines.append(_line(number, row, codec.decode(times[number], HandedAt)))
    notes = (
        _ShelfNote(patient, tuple(lines[at : at + LINES_MAX]), returned[at : at + LINES_MAX])
        for at in range(0, max(len(lines), len(returned), 1), LINES_MAX)
    )
    return note_drafts(
        desk, TOPIC, [*map(codec.encode, notes)], ENTRY_BYTES * min(max(beside, 2), 12)
    )


async def tell_new_readers(node: Records) -> None:
    """Write this computer's waiting dispensings again, if its clinic has other keys by now."""
    desk = node.desk
    if not (UNBOOKED.first(desk.disk, 1) and node.sessions.unlocked and desk.knows(NOTE, 1)):
        return
    if READERS.get(desk.disk) == (readers := b"".join(note_readers(desk))):
        return
    for number, row in dispensings(desk):
        # It may have been taken back while the last note was written.
        if (handed := handed_at(desk, number)) and UNBOOKED.get(desk.disk, number):
            rows = UNBOOKED.row(number, codec.encode(row)), HANDED.row(number, codec.encode(handed))
            if handed.by == desk.key and (notes := notes_for(desk, rows)):
                await node.submit_drafts(notes)
    READERS.put(desk.disk, b"", readers)


def _under(table: LocalTable, rows: Sequence[tuple[bytes, bytes | None]]) -> Mapping[bytes, bytes]:
    start = table.prefix
    return {key.removeprefix(start): raw for key, raw in rows if raw and key.startswith(start)}


def _line(number: bytes, row: Dispensing, handed: HandedAt) -> _NotedLine:
    lots = tuple((each.lot, each.quantity, each.counted[:_MARK_BYTES]) for each in row.parts)
    shelf = row.source
    return _NotedLine(number, row.day, handed.moment, row.item, shelf.kind, shelf.name, lots)


def read_some_notes(node: Records) -> bool:
    """Copy new notes into the rows that wait here; whether more are left.

    A locked node does that later.
    """
    batches = new_notes(node, TOPIC, POSITIONS) if node.sessions.unlocked else ()
    for count, batch in enumerate(batches):
        if count == BATCHES_AT_ONCE:
            return True
        for entry, text in batch:
            with suppress(DecodeError):
                _copy(node.desk, entry, codec.decode(text, _ShelfNote))
    return False


async def read_notes(node: Records) -> None:
    """Copy all new notes, and let other tasks run meanwhile."""
    while read_some_notes(node):
        await node.desk.give_way()


def _copy(desk: Desk, entry: Entry, note: _ShelfNote) -> None:
    for line in note.given:
        _copy_dispensing(desk, line, note.patient, entry.author)
    for number in note.returned:
        _copy_return(desk, number, entry.envelope.wall)


def may_lack_dispensings(node: Records, place: str = "") -> bool:
    """Whether another computer may have handed out loose goods of which this one knows nothing."""
    desk, others = node.desk, other_givers(node.desk, place)
    if not (others and node.sessions.unlocked and desk.knows(NOTE, 1)):
        return bool(others)
    connected = desk.peers_with(desk.own_log, 0)
    is_told = all(each in connected and are_colleagues(desk, desk.key, each) for each in others)
    return not is_told or has_closed_notes(
        desk, POSITIONS, desk.days.begins_ms(desk.days.this_day())
    )


def _copy_dispensing(desk: Desk, line: _NotedLine, patient: bytes, author: bytes) -> None:
    if handed_at(desk, line.number) or line.kind not in SHELVES:
        return
    shelf, state = End(own_place(desk), line.kind, line.shelf), desk.state()
    HANDED.put(desk.disk, line.number, codec.encode(HandedAt(line.moment, author)))
    # Its return may be in a log that was read first.
    if BACK.get(desk.disk, line.number) is not None:
        return
    _doubt_near_counts(desk, shelf, line)
    if bookings(desk, shelf.place, [line.number]):
        return
    parts = (LotPart(e, many, last_count(state, shelf, line.item, e)) for e, many, _ in line.lots)
    is_told = patient and desk.readers_at(shelf.place)
    told = tell_place(desk, patient, shelf.place) if is_told else ()
    row = Dispensing(line.day, line.item, shelf, tuple(parts), told)
    UNBOOKED.put(desk.disk, line.number, codec.encode(row))


def _doubt_near_counts(desk: Desk, shelf: End, line: _NotedLine) -> None:
    """Ask for another count, if this computer's was made near a dispensing and apart from it."""
    for lot, _, known in line.lots:
        count = newest_count(desk.state(), shelf, line.item, lot)
        if count is None or count.id[:_MARK_BYTES] == known:
            continue
        entry = MOVED.get(desk.state(), count.id)
        if entry and entry.by == desk.key and abs(count.moment - line.moment) >> 16 < NEAR_MS:
            RECOUNT.put(desk.disk, goods_key(shelf, line.item, lot), count.id)


def _copy_return(desk: Desk, number: bytes, at_ms: int) -> None:
    UNBOOKED.put(desk.disk, number, None)
    if BACK.get(desk.disk, number) is None:
        BACK.put(desk.disk, number, Return(desk.days.this_day(), (), at_ms).encoded())
