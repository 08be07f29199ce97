"""Share with a clinic's other computers an unsorted urgent text, and the modem's hours.

A note stays in the log for good. So a text from a patient's number is sealed once more under her
key, and her erasure makes it unreadable.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError
from p2pmed.identity.sealing import KEY_BYTES
from p2pmed.medical.care.messages.rows import TEXT_POSITIONS, Modem
from p2pmed.medical.care.messages.spool import Arrived
from p2pmed.medical.record.access.colleague_notes import new_notes, note_drafts
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.access.shared_rows import SHARED_ROWS, share_row, shares_rows
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.medical.context import Records
    from p2pmed.node.desk import NodeDesk

TOPIC: Final = "texts"
NOTE_BYTES: Final = 512
TEXT_CHARS_MAX: Final = 2_000
_SORTED: Final = b"text sorted."
_MODEM: Final = b"modem."
_ENVELOPE: Final = ReaderEnvelope(padding=256)


class _TextNote(Wire):
    key: bytes
    """The message's on the computer with the modem, and so on all."""
    patient: bytes
    """Under whose key ``message`` is sealed; empty for an unknown number."""
    message: bytes


def _keys(node: Records, patient: bytes, name: bytes) -> Iterator[bytes]:
    for key in open_category_keys(node, patient, Category.GENERAL):
        yield key.derive(salt=name, info=b"p2pmed/1 shared text")[:KEY_BYTES]


async def announce_urgent(
    node: Records, name: bytes, message: Arrived, senders: Sequence[bytes]
) -> bool:
    """Send a message to the colleagues, if there are any; whether that was done."""
    if not shares_rows(node.desk):
        return False
    raw, owner = codec.encode(replace(message, text=message.text[:TEXT_CHARS_MAX])), b""
    for patient in senders:
        if key := next(_keys(node, patient, name), b""):
            raw, owner = _ENVELOPE.seal(key, raw, node.desk.entropy), patient
            break
    if drafts := note_drafts(
        node.desk, TOPIC, [codec.encode(_TextNote(name, owner, raw))], NOTE_BYTES
    ):
        await node.submit_drafts(drafts)
    return bool(drafts)


def new_urgent(node: Records) -> Iterator[tuple[bytes, Arrived]]:
    """Yield the colleagues' new messages that nobody has sorted, by their keys."""
    for batch in new_notes(node, TOPIC, TEXT_POSITIONS) if shares_rows(node.desk) else ():
        for entry, text in batch:
            with suppress(DecodeError):
                note = codec.decode(text, _TextNote)
                is_new = entry.author != node.key and not is_sorted(node.desk, note.key)
                if is_new and (message := _opened(node, note)):
                    yield note.key, message


def _opened(node: Records, note: _TextNote) -> Arrived | None:
    if not note.patient:
        return codec.decode(note.message, Arrived)
    keys = _keys(node, note.patient, note.key)
    return next(filter(None, (_ENVELOPE.open_as(e, note.message, Arrived) for e in keys)), None)


def announce_sorted(desk: Desk, name: bytes) -> None:
    """Say that a shared message is in a record, or was dropped."""
    share_row(desk, _SORTED + name, b"\1")


def is_sorted(desk: Desk, name: bytes) -> bool:
    """Whether any computer has said so."""
    return SHARED_ROWS.get(desk.disk, _SORTED + name) is not None


def notify_modem(desk: Desk, modem: Modem | None) -> None:
    """Say between which hours this computer sends, if that is news."""
    hours = bytes((modem.from_hour, modem.until_hour) if modem else (0, 0))
    if shares_rows(desk) and hours != _hours(desk).get(desk.key, bytes(2)):
        share_row(desk, _MODEM + desk.key + desk.now_ms().to_bytes(8), hours)


def _hours(desk: Desk) -> dict[bytes, bytes]:
    """By device, what it said last."""
    return {key[:-8]: hours for key, hours in sorted(SHARED_ROWS.rows(desk.disk, _MODEM))}


def colleagues_modem(desk: NodeDesk) -> Modem | None:
    """The modem of another computer, while that is connected. One that is off sends nothing."""
    others = {key: hours for key, hours in _hours(desk).items() if key != desk.key and any(hours)}
    connected = desk.peers_with(desk.own_log, 0) if others else ()
    return next((Modem("", *hours) for key, hours in others.items() if key in connected), None)
