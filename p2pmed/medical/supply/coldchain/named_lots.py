"""Remember which lots were ticked for a refrigerator, while it is outside its limits.

The reading that ends an alarm sets goods aside too, and nobody ticks lots for a normal temperature.
The facility's other computers learn the ticks from a sealed note.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError
from p2pmed.functions.desk import Desk
from p2pmed.kinds.fields import CodeText
from p2pmed.medical.record.access.colleague_notes import new_notes, note_drafts
from p2pmed.medical.record.facility_notes import FACILITY_NOTE_TYPE
from p2pmed.medical.supply.coldchain.local_rows import NAMED_LOTS, POSITIONS
from p2pmed.wire import codec
from p2pmed.wire.codec import TimeMs, Wire

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

TOPIC: Final = "cold"
NOTE_BYTES: Final = 160


class _TickedLots(Wire):
    sensor: CodeText
    read: TimeMs
    lots: tuple[str, ...]


async def name_lots(node: Records, sensor: str, read_ms: int, lots: Sequence[str]) -> None:
    """Store the lots of a sensor's newest reading, and tell colleagues."""
    desk, ticked = node.desk, _TickedLots(sensor, read_ms, tuple(lots))
    _store(desk, ticked)
    texts = [codec.encode(ticked)] if lots and desk.knows(FACILITY_NOTE_TYPE, 1) else []
    if drafts := note_drafts(desk, TOPIC, texts, NOTE_BYTES):
        await node.submit_drafts(drafts)


async def named_lots(node: Records, sensor: str, read_ms: int) -> tuple[str, ...]:
    """Return the lots that were ticked for the reading at that time; 0 is no reading."""
    if not read_ms:
        return ()
    async for batch in node.desk.paced(new_notes(node, TOPIC, POSITIONS), 1):
        for _, text in batch:
            with suppress(DecodeError):
                _store(node.desk, codec.decode(text, _TickedLots))
    raw = NAMED_LOTS.get(node.desk.disk, sensor.encode()) or b""
    return tuple(raw[8:].decode().splitlines()) if raw[:8] == read_ms.to_bytes(8) else ()


def _store(desk: Desk, ticked: _TickedLots) -> None:
    key, time = ticked.sensor.encode(), ticked.read.to_bytes(8)
    if time >= (NAMED_LOTS.get(desk.disk, key) or b"")[:8]:  # logs are read one after another
        NAMED_LOTS.put(desk.disk, key, time + "\n".join(ticked.lots).encode())
