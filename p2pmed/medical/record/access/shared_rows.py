"""Local rows that one computer of a clinic works out, and sends to its colleagues in notes.

A row is written once and never changes, so the order of the notes does not matter.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import DecodeError, P2pmedError
from p2pmed.functions.desk import Desk
from p2pmed.functions.local import LocalTable, put_rows
from p2pmed.medical.record.access.colleague_notes import new_notes, note_drafts
from p2pmed.medical.record.access.parties import shared_key
from p2pmed.medical.record.facility_notes import FACILITY_NOTE_TYPE
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

TOPIC: Final = "rows"
SHARED_ROWS: Final = LocalTable(b"clinic.row.", erased="never")
UNSENT: Final = LocalTable(b"clinic.unsent.", erased="never")
POSITIONS: Final = LocalTable(b"clinic.read.", erased="never")
ROWS_MAX: Final = 50
"""In one note."""
NOTE_BYTES: Final = 160
PAUSE_S: Final = 0.2
"""Short, since a laptop may be shut as soon as it has synced."""
_Bytes = Annotated[bytes, msgspec.Meta(max_length=128)]


class _NotedRows(Wire):
    rows: Annotated[tuple[tuple[_Bytes, _Bytes], ...], msgspec.Meta(max_length=ROWS_MAX)]


def shares_rows(desk: Desk) -> bool:
    """Whether this computer has colleagues, and rules under which it can write to them."""
    return desk.knows(FACILITY_NOTE_TYPE, 1) and bool(shared_key(desk, desk.key))


def share_row(desk: Desk, key: bytes, value: bytes) -> None:
    """Set a row here, unless it is set; the background task sends it."""
    if SHARED_ROWS.get(desk.disk, key) is None:
        put_rows(desk.disk, (each.row(key, value) for each in (SHARED_ROWS, UNSENT)))


async def send_rows(node: Records) -> None:
    """Write the unsent rows into notes. Without colleagues they stay local."""
    while rows := UNSENT.first(node.desk.disk, ROWS_MAX):
        await _send(node, rows)


async def _send(node: Records, rows: list[tuple[bytes, bytes]]) -> None:
    await node.catch_up()
    sent, text = [UNSENT.row(key, None) for key, _ in rows], codec.encode(_NotedRows(tuple(rows)))
    if shares_rows(node.desk) and (notes := note_drafts(node.desk, TOPIC, [text], NOTE_BYTES)):
        await node.submit_drafts(notes, local=lambda _: sent)
    else:
        put_rows(node.desk.disk, sent)


async def read_rows(node: Records) -> None:
    """Copy the rows of new notes. A locked node does that later."""
    is_due = node.sessions.unlocked and shares_rows(node.desk)
    for batch in new_notes(node, TOPIC, POSITIONS) if is_due else ():
        for _, text in batch:
            with suppress(DecodeError):
                rows = codec.decode(text, _NotedRows).rows
                put_rows(node.desk.disk, (SHARED_ROWS.row(*each) for each in rows))
        await node.desk.give_way()


async def keep_sending(node: Records) -> None:
    """Background task: send new rows to the clinic's other computers."""
    async for _ in node.desk.changes.rounds(PAUSE_S):
        with suppress(P2pmedError):  # a full disk, say: the next change is another chance
            await send_rows(node)
