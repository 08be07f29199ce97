"""Tell a clinic's other computers what came of a call about a recall or an appointment.

It goes in a sealed note, since an entry under her pseudonym would show every member whom that
concerns. The newest note counts.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError
from p2pmed.kinds.fields import CodeText
from p2pmed.medical.care.messages.rows import NOTED_CALL, POSITIONS, Fate
from p2pmed.medical.record.access.colleague_notes import new_notes, note_drafts
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.facility_notes import FACILITY_NOTE_TYPE
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

TOPIC: Final = "calls"
NOTE_BYTES: Final = 160
NOTED: Final = {Fate.CALLED: "told", Fate.QUEUED: "sent", Fate.SENT: "sent", Fate.FAILED: "failed"}
"""What a note calls the fate of an appointment's reminder."""
_TIME_BYTES: Final = 8


class _CallNote(Wire):
    patient: Bytes16
    name: CodeText
    """The reminder's, which is the same on every computer."""
    outcome: CodeText


async def announce_call(node: Records, patient: bytes, name: str, outcome: str) -> None:
    """Write the note of a call, if the ledger's rules have notes."""
    text = codec.encode(_CallNote(patient, name, outcome))
    if node.desk.knows(FACILITY_NOTE_TYPE, 1) and (
        drafts := note_drafts(node.desk, TOPIC, [text], NOTE_BYTES)
    ):
        await node.submit_drafts(drafts)


async def read_calls(node: Records, key: Callable[[str], bytes]) -> None:
    """Copy the new notes into local rows; ``key`` hides a reminder's name."""
    disk = node.desk.disk
    async for batch in node.desk.paced(new_notes(node, TOPIC, POSITIONS), 1):
        for entry, text in batch:
            with suppress(DecodeError):
                note = codec.decode(text, _CallNote)
                at = note.patient + key(note.name)
                row = entry.envelope.hlc.to_bytes(_TIME_BYTES) + note.outcome.encode()
                if not is_erased(node.state(), note.patient):
                    NOTED_CALL.put(disk, at, max(row, NOTED_CALL.get(disk, at) or b""))


def noted_outcome(node: Records, patient: bytes, key: bytes) -> bytes:
    """What the newest note says of a call; empty without one."""
    return (NOTED_CALL.get(node.desk.disk, patient + key) or b"")[_TIME_BYTES:]


def noted_fate(node: Records, patient: bytes, key: bytes) -> Fate | None:
    """What the newest note says of an appointment's reminder."""
    return {name.encode(): fate for fate, name in NOTED.items()}.get(
        noted_outcome(node, patient, key)
    )
