"""Share the dispensings and returns that wait for the book with a clinic's other computers.

Rule: where stock is kept, whatever could be a dispensing or its retraction has a note, also an
empty one. Otherwise a note would show who got medicine. Reading a note opens no record, and reading
it twice changes nothing.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.functions.desk import Desk
from p2pmed.functions.local import LocalTable
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.colleague_notes import (
    PlainNote,
    has_closed_notes,
    new_notes,
    note_readers,
    seal_notes,
)
from p2pmed.medical.record.access.shared_rows import read_rows, share_row
from p2pmed.medical.record.facility_notes import FACILITY_NOTE_TYPE
from p2pmed.medical.supply.drugs import (
    DroppedPack,
    PackLine,
    copy_pack,
    drop_pack,
    has_packs,
    pack_lines,
)
from p2pmed.medical.supply.shops import facility_of, store_of, store_place
from p2pmed.medical.supply.stale_figures import other_givers
from p2pmed.medical.supply.stockbook.count_rules import newest_count
from p2pmed.medical.supply.stockbook.counts import DISPENSE_TIMES, DispensedAt, handed_at
from p2pmed.medical.supply.stockbook.current_shelf import (
    BACK,
    UNBOOKED,
    Dispensing,
    LotPart,
    Return,
    dispensings,
    is_written_off,
    last_count,
    recount_key,
)
from p2pmed.medical.supply.stockbook.patients import seal_for_place, sealed_patient
from p2pmed.medical.supply.stockbook.rules import (
    MOVES_MAX,
    SHELF_END_KINDS,
    STOCK_BOOK_TABLE,
    AnyLot,
    Hlc,
    MovementEnd,
    MovementEndKind,
    Name,
    Quantity,
)
from p2pmed.medical.supply.stockbook.undeducted_medicines import SUPPLIED, GivenItem
from p2pmed.medical.supply.stockbook.views import bookings, has_book
from p2pmed.mesh.colleagues import has_lost_admission
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.node.desk import NodeDesk

TOPIC: Final = "shelf"
POSITIONS: Final = LocalTable(b"med.notes", erased="never")
READERS: Final = LocalTable(b"med.readers", erased="never")
"""The keys for which the notes of the waiting dispensings were sealed."""
LINES_MAX: Final = 50
"""Dispensings in one note, and returns too."""
HEAD_BYTES: Final = 64
ENTRY_BYTES: Final = 96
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
    item: CodeText
    kind: MovementEndKind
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
    packs: Annotated[tuple[PackLine, ...], msgspec.Meta(max_length=LINES_MAX)]
    undeducted: Annotated[tuple[tuple[_Short, GivenItem], ...], msgspec.Meta(max_length=LINES_MAX)]
    """Supplies on prescriptions that did not lower the stock, by their numbers."""


def notes_for(
    desk: NodeDesk, rows: Sequence[tuple[bytes, bytes | None]], beside: int = 1
) -> list[PlainNote]:
    """The notes for the local rows of a submission about one patient.

    Their size follows from the number of entries ``beside`` them that may move stock, which every
    member sees anyway.
    """
    if not desk.knows(FACILITY_NOTE_TYPE, 1):
        return []
    whole = _note_of(desk, rows)
    lists = whole.given, whole.returned, whole.packs, whole.undeducted
    if not _is_due(desk, whole, beside):
        return []
    if not _has_waiting(desk):
        READERS.put(desk.disk, b"", b"".join(note_readers(desk)))
    cuts = (slice(at, at + LINES_MAX) for at in range(0, max(1, *map(len, lists)), LINES_MAX))
    notes = (
        _ShelfNote(
            whole.patient, whole.given[e], whole.returned[e], whole.packs[e], whole.undeducted[e]
        )
        for e in cuts
    )
    size = HEAD_BYTES + ENTRY_BYTES * min(max(beside, 1), 12)
    return [PlainNote(TOPIC, codec.encode(each), size) for each in notes]


def _note_of(desk: NodeDesk, rows: Sequence[tuple[bytes, bytes | None]]) -> _ShelfNote:
    times, packs, lines = (
        _under(DISPENSE_TIMES, rows),
        dict(pack_lines(desk, rows)),
        list[_NotedLine](),
    )
    patient = max(packs.values(), default=b"")
    for number, raw in _under(UNBOOKED, rows).items():
        row = codec.decode(raw, Dispensing)
        patient = patient or sealed_patient(desk, row.told, desk.key) or b""
        lines.append(_line(number, row, codec.decode(times[number], DispensedAt)))
    missed = tuple((e, codec.decode(raw, GivenItem)) for e, raw in _under(SUPPLIED, rows).items())
    return _ShelfNote(patient, tuple(lines), tuple(_under(BACK, rows)), tuple(packs), missed)


def _is_due(desk: NodeDesk, note: _ShelfNote, beside: int) -> bool:
    if note.given or not all(isinstance(each, DroppedPack) for each in note.packs):
        return True
    # Every member can see whether this place keeps loose goods or packs.
    return bool(beside or note.returned) and (has_book(desk, store_place(desk)) or has_packs(desk))


def _has_waiting(desk: NodeDesk) -> bool:
    return bool(UNBOOKED.first(desk.disk, 1) or desk.held_back.entries())


async def notify_new_readers(node: Records) -> None:
    """Write this computer's waiting dispensings again, if its clinic has other keys by now."""
    desk = node.desk
    if not (_has_waiting(desk) and node.sessions.unlocked and desk.knows(FACILITY_NOTE_TYPE, 1)):
        return
    if READERS.get(desk.disk) == (readers := b"".join(note_readers(desk))):
        return
    for rows in _own_rows(desk):
        if notes := seal_notes(desk, notes_for(desk, rows, 0)):
            await node.submit_drafts(notes)
    READERS.put(desk.disk, b"", readers)


def _own_rows(desk: NodeDesk) -> Iterator[list[tuple[bytes, bytes | None]]]:
    """Each is looked up again, since it may be taken back while the last one's note is written."""
    for number, row in dispensings(desk):
        dispensed = handed_at(desk, number) or _of_earlier_release(desk, row)
        if dispensed and dispensed.by == desk.key and UNBOOKED.get(desk.disk, number):
            yield [
                UNBOOKED.row(number, codec.encode(row)),
                DISPENSE_TIMES.row(number, codec.encode(dispensed)),
            ]
    for entry in desk.held_back.own():
        if desk.held_back.find(entry.id):
            yield [(desk.held_back.dropped(entry)[0], entry.raw)]


def _of_earlier_release(desk: Desk, row: Dispensing) -> DispensedAt | None:
    """Date a dispensing from before 0.8.0, which stored no time, at the start of its day.

    It is ``None`` if a stock count has written those goods off already.
    """
    if any(is_written_off(desk.state(), row, part) for part in row.parts):
        return None
    return DispensedAt(desk.days.begins_ms(row.day) << 16, desk.key)


def _under(table: LocalTable, rows: Sequence[tuple[bytes, bytes | None]]) -> Mapping[bytes, bytes]:
    start = table.prefix
    return {key.removeprefix(start): raw for key, raw in rows if raw and key.startswith(start)}


def _line(number: bytes, row: Dispensing, dispensed: DispensedAt) -> _NotedLine:
    lots = tuple((each.lot, each.quantity, each.counted[:_MARK_BYTES]) for each in row.parts)
    shelf = row.source
    return _NotedLine(number, row.day, dispensed.moment, row.item, shelf.kind, shelf.name, lots)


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
    await read_rows(node)


def _copy(desk: NodeDesk, entry: Entry, note: _ShelfNote) -> None:
    for line in note.given:
        _copy_dispensing(desk, line, note.patient, entry)
    for number, given in note.undeducted:
        if BACK.get(desk.disk, number) is None:
            SUPPLIED.put(desk.disk, number, codec.encode(given))
    for number in note.returned:
        _copy_return(desk, number, entry.envelope.wall)
    for pack in note.packs:
        if not isinstance(pack, DroppedPack):
            copy_pack(desk, entry, pack, note.patient)
        elif drop_pack(desk, entry, pack.number):
            READERS.put(desk.disk, b"", None)  # so that colleagues are told of the return


def may_lack_dispensings(node: Records, place: str = "") -> bool:
    """Whether another computer may have handed out goods of which this one knows nothing."""
    desk, others = node.desk, other_givers(node.desk, place)
    if not (others and node.sessions.unlocked and desk.knows(FACILITY_NOTE_TYPE, 1)):
        return bool(others)
    others = [
        each for each in others if not has_lost_admission(desk.state(), each)
    ]  # after a theft
    connected = desk.peers_with(desk.own_log, 0)
    is_told = all(each in connected and clinic_of(desk).includes(each) for each in others)
    return not is_told or has_closed_notes(
        desk, POSITIONS, desk.days.begins_ms(desk.days.this_day())
    )


def absent_givers(node: Records) -> str:
    """Name the colleagues that are not connected, if connecting them completes the shelf."""
    desk, others = node.desk, other_givers(node.desk)
    if not (desk.knows(FACILITY_NOTE_TYPE, 1) and all(clinic_of(desk).includes(e) for e in others)):
        return ""
    connected = desk.peers_with(desk.own_log, 0)
    return ", ".join(desk.describe(e).name or "?" for e in others if e not in connected)


def _copy_dispensing(desk: Desk, line: _NotedLine, patient: bytes, entry: Entry) -> None:
    if handed_at(desk, line.number) or line.kind not in SHELF_END_KINDS:
        return
    state, author = desk.state(), entry.author
    shelf = MovementEnd(store_of(desk, author, entry.envelope.hlc), line.kind, line.shelf)
    DISPENSE_TIMES.put(desk.disk, line.number, codec.encode(DispensedAt(line.moment, author)))
    # Its return may be in a log that was read first.
    if BACK.get(desk.disk, line.number) is not None:
        return
    _doubt_near_counts(desk, shelf, line)
    if bookings(desk, shelf.place, [line.number]):
        return
    parts = (LotPart(e, many, last_count(state, shelf, line.item, e)) for e, many, _ in line.lots)
    is_told = patient and desk.readers_at(facility_of(shelf.place))
    reported = seal_for_place(desk, patient, shelf.place) if is_told else ()
    row = Dispensing(line.day, line.item, shelf, tuple(parts), reported)
    UNBOOKED.put(desk.disk, line.number, codec.encode(row))


def _doubt_near_counts(desk: Desk, shelf: MovementEnd, line: _NotedLine) -> None:
    """Ask for another count, if this computer's was made near a dispensing and apart from it."""
    for lot, _, known in line.lots:
        count = newest_count(desk.state(), shelf, line.item, lot)
        if count is None or count.id[:_MARK_BYTES] == known:
            continue
        entry = STOCK_BOOK_TABLE.get(desk.state(), count.id)
        if entry and entry.by == desk.key and abs(count.moment - line.moment) >> 16 < NEAR_MS:
            share_row(desk, recount_key(count.id, shelf, line.item, lot), b"")


def _copy_return(desk: Desk, number: bytes, at_ms: int) -> None:
    UNBOOKED.put(desk.disk, number, None)
    SUPPLIED.put(desk.disk, number, None)
    if BACK.get(desk.disk, number) is None:
        BACK.put(desk.disk, number, Return(desk.days.this_day(), (), at_ms).encoded())
