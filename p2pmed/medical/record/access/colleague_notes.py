"""Write notes to this facility's computers, and read theirs (``record/facility_notes.py``)."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import zip_longest
from typing import TYPE_CHECKING, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.local import LocalTable
from p2pmed.functions.typed_lookups import own_place
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.parties import shared_key
from p2pmed.medical.record.facility_notes import (
    FACILITY_NOTE_TYPE,
    FacilityNote,
    NoteText,
    logs_with_notes,
    opened_note,
    sealed_note,
)
from p2pmed.medical.record.records import RecordAdd, RecordAmend
from p2pmed.mesh.membership import member
from p2pmed.mesh.pharmacies import is_only_pharmacy
from p2pmed.values import Redacted, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.access_context import RecordAccess

ENTRIES_AT_ONCE: Final = 200
DISPENSING_BYTES_MIN: Final = 448
"""No record of a dispensing is shorter when it is sealed."""


class PlainNote(Redacted):
    """A text that is not sealed yet, and the size to a multiple of which it will be padded."""

    topic: str
    text: bytes
    size: int


class _Position(Wire):
    """How far a log's notes are read."""

    next_seq: NonNegativeInt
    closed: tuple[NonNegativeInt, ...]
    """Where the first one stands that did not open, if there is one."""
    keys: Bytes32
    """A digest of the ids of the keys that were tried."""
    closed_ms: TimeMs
    """When the last one was written that did not open; 0 if a later one did."""


def note_readers(desk: Desk) -> list[bytes]:
    """The keys for which this computer seals a note. A county's list may lack the newest."""
    shared = shared_key(desk, desk.key)
    me = member(desk.state(), desk.key)
    return (
        [shared] if shared and me and not is_only_pharmacy(me) else desk.readers_at(own_place(desk))
    )


def note_drafts(desk: Desk, topic: str, texts: Sequence[bytes], size: int) -> list[Draft]:
    """A note for each text, padded to ``size``; none if no device of this place could read it."""
    return seal_notes(desk, [PlainNote(topic, each, size) for each in texts])


def seal_notes(desk: Desk, *topics: Sequence[PlainNote]) -> list[Draft]:
    """Seal the first text of each topic into one note, the second ones into the next, and so on."""
    readers = note_readers(desk) if any(topics) else []
    notes = (
        sealed_note(
            [NoteText(each.topic, each.text) for each in together if each],
            readers,
            network=desk.network,
            author=desk.key,
            entropy=desk.entropy,
            size=sum(each.size for each in together if each),
        )
        for together in zip_longest(*topics)
    )
    return [Draft(body=each) for each in notes] if readers else []


def note_for(desk: Desk, readers: Sequence[bytes], topic: str, text: bytes, size: int) -> Draft:
    """Encrypt a note for these X25519 keys, which need not be this clinic's."""
    sealed = sealed_note(
        [NoteText(topic, text)],
        readers,
        network=desk.network,
        author=desk.key,
        entropy=desk.entropy,
        size=size,
    )
    return Draft(body=sealed)


async def submit_noted(
    node: RecordAccess,
    drafts: Sequence[Draft],
    rows: Sequence[tuple[bytes, bytes | None]],
    staged: Callable[[], object] = lambda: None,
    others: Sequence[PlainNote] = (),
) -> list[Receipt]:
    """Write drafts with local rows, and tell colleagues what those rows change on the shelf.

    The notes go first, so that whoever has the drafts has them too. They get no receipts.
    ``staged`` is called in the step that stages the rows. ``others`` go into the same notes.
    """

    def local(_: object) -> Sequence[tuple[bytes, bytes | None]]:
        staged()
        return rows

    beside = sum(map(_may_move_stock, drafts))
    is_noted = drafts and (beside or rows) and node.desk.knows(FACILITY_NOTE_TYPE, 1)
    shelf = node.hooks.shelf_notes(rows, beside) if is_noted else []
    notes = seal_notes(node.desk, shelf, others)
    every = [*notes, *(_behind(each, len(notes)) for each in drafts)]
    receipts = await node.submit_drafts(every, local=local)
    return receipts[len(notes) :]


async def submit_if_noted(
    node: RecordAccess, drafts: Sequence[Draft], rows: Sequence[tuple[bytes, bytes | None]]
) -> Sequence[Receipt]:
    """As ``submit_noted`` if there are rows; else the drafts go without a note."""
    return await (submit_noted(node, drafts, rows) if rows else node.submit_drafts(drafts))


def _may_move_stock(draft: Draft) -> bool:
    """Whether a draft could be a dispensing or its withdrawal, by what every member sees of it."""
    if isinstance(draft.body, RecordAdd | RecordAmend):
        return len(draft.body.sealed.data) >= DISPENSING_BYTES_MIN
    return True


def _behind(draft: Draft, count: int) -> Draft:
    """A draft names its parts by their positions, which the notes have shifted."""
    body = draft.body
    return draft if isinstance(body, Wire) else replace(draft, body=lambda ids: body(ids[count:]))


def new_notes(
    node: RecordAccess, topic: str, positions: LocalTable
) -> Iterator[list[tuple[Entry, bytes]]]:
    """Yield a topic's unread notes in small batches, this computer's too. Raises ``Locked``.

    ``positions`` keeps how far each log is read. A note may come twice: after a power cut, or when
    a new key may open those that were closed.
    """
    desk, clinic = node.desk, clinic_of(node.desk)
    for log, span in [*logs_with_notes(desk.state(), own_place(desk))]:
        # Anybody with an invitation can claim this place, and one that is put out writes on.
        if clinic.had(log.author):
            for batch in _notes_of(node, log, span, positions):
                yield [
                    (e, note.text) for e, note in batch if note.topic == topic and clinic.wrote(e)
                ]


def notes_by(
    node: RecordAccess, device: bytes, topic: str, positions: LocalTable
) -> Iterator[bytes]:
    """Yield a topic's unread texts of one device, which need be no colleague. Raises ``Locked``."""
    desk = node.desk
    for log, span in [*logs_with_notes(desk.state(), desk.describe(device).place or "")]:
        for batch in _notes_of(node, log, span, positions) if log.author == device else ():
            yield from (note.text for _, note in batch if note.topic == topic)


def _notes_of(
    node: RecordAccess, log: LogKey, span: range, positions: LocalTable
) -> Iterator[list[tuple[Entry, NoteText]]]:
    desk, raw = node.desk, positions.get(node.desk.disk, log.to_bytes())
    read = codec.decode(raw, _Position) if raw else _Position(0, (), bytes(32), 0)
    end, closed_ms = span.stop, read.closed_ms
    if read.next_seq >= end and not read.closed:
        return
    keys = labelled_digest("name", b"".join(sorted(desk.secrets())))
    first, closed = max(read.next_seq, span.start), read.closed
    if closed and keys != read.keys:
        first, closed, closed_ms = max(closed[0], span.start), (), 0
    for start in range(first, end, ENTRIES_AT_ONCE):
        stop, batch = min(start + ENTRIES_AT_ONCE, end), []
        for entry in [*desk.logs.of_kinds(log, start, stop, (FACILITY_NOTE_TYPE,))]:
            if texts := _opened(node, entry):
                batch += [(entry, each) for each in texts]
                closed_ms = 0  # its author has new readers, and tells them again what waits
            else:
                closed, closed_ms = closed or (entry.seq,), entry.envelope.wall
        yield batch
        positions.put(
            desk.disk, log.to_bytes(), codec.encode(_Position(stop, closed, keys, closed_ms))
        )


def _opened(node: RecordAccess, entry: Entry) -> tuple[NoteText, ...]:
    desk, body = node.desk, node.desk.body(entry)
    if not isinstance(body, FacilityNote) or not desk.verdict_of(entry).applied:
        return ()
    return opened_note(body, desk.secrets(), network=desk.network, author=entry.author)


def has_closed_notes(desk: Desk, positions: LocalTable, since_ms: int) -> bool:
    """Whether a note that a colleague wrote since that time did not open here."""
    rows = (codec.decode(raw, _Position) for _, raw in positions.rows(desk.disk))
    return any(each.closed_ms >= since_ms for each in rows)
