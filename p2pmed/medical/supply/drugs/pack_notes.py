"""The lines of a shelf's note that tell of packs with serial numbers.

A pack's transaction is held back until its day is over. A colleague holds back a copy of it under
the same number, so its shelf and its lists to call have the pack at once.
So does a restored laptop.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.functions.held_rows import NUMBER_BYTES, number_in
from p2pmed.functions.local import LocalTable
from p2pmed.kinds.fields import Gtin, Serial, check_gtin
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access.colleague_notes import note_readers
from p2pmed.medical.supply.drugs.pack_disposal import ReturnPack
from p2pmed.medical.supply.drugs.queries import devices_sharing_shelf
from p2pmed.medical.supply.drugs.rows import PACK_STOCK_TABLE, PACK_TABLE, Units, pack_key
from p2pmed.medical.supply.drugs.unlinkable_dispense import (
    READERS_MAX,
    HandOver,
    PartOver,
    seal_patient,
    sealed_patient,
)
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Bytes32, Wire

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

NOTED: Final = LocalTable(b"med.packs", erased="never")
"""By number, the ``GivenPack`` that was read. Empty for a return, and once it is dropped."""
Number = Annotated[bytes, msgspec.Meta(min_length=NUMBER_BYTES, max_length=NUMBER_BYTES)]


class _NotedPack(Wire):
    number: Number
    gtin: Gtin
    serial: Serial

    def __post_init__(self) -> None:
        check_gtin(self.gtin)


class GivenPack(_NotedPack, tag=0):
    """A pack that the note's patient got, under an unlinkable ``name``."""

    name: Bytes16
    part: tuple[Units, Units] | None
    """The full pack's size, and how much of it."""


class ReturnedPack(_NotedPack, tag=1):
    """A pack whose hand-over is in the log, and was withdrawn."""

    handed: Bytes32


class DroppedPack(Wire, tag=2):
    """A pack whose hand-over was withdrawn while it was held back."""

    number: Number


PackLine = GivenPack | ReturnedPack | DroppedPack


def has_packs(desk: NodeDesk) -> bool:
    """Whether the logs show a pack on this computer's shelf."""
    state = desk.written_state()
    return any(
        any(PACK_STOCK_TABLE.scan(state, each)) for each in devices_sharing_shelf(state, desk.key)
    )


def pack_lines(
    desk: NodeDesk, rows: Sequence[tuple[bytes, bytes | None]]
) -> Iterator[tuple[PackLine, bytes]]:
    """Yield a line for each local row that holds a pack back or drops one, and its patient."""
    for key, raw in rows:
        if number := number_in(key):
            if raw is None:
                yield DroppedPack(number), b""
            for entry in desk.held_back.among([(key, raw)]):
                yield from _line_of(desk, number, entry)


def _line_of(desk: NodeDesk, number: bytes, entry: Entry) -> Iterator[tuple[PackLine, bytes]]:
    body, name, refs = desk.body(entry), entry.envelope.subject, entry.envelope.refs
    if isinstance(body, ReturnPack):
        yield ReturnedPack(number, body.gtin, body.serial, refs[0]), b""
    elif isinstance(body, HandOver | PartOver) and not refs:  # with one, it is a refused attempt
        part = (body.size, body.quantity) if isinstance(body, PartOver) else None
        patient = sealed_patient(body.told, desk.secrets(), network=desk.network, name=name)
        yield GivenPack(number, body.gtin, body.serial, name, part), patient or b""


def copy_pack(desk: NodeDesk, note: Entry, line: GivenPack | ReturnedPack, patient: bytes) -> None:
    """Hold a line's transaction back here, unless it was read or dropped before."""
    if NOTED.get(desk.disk, line.number) is not None:
        return
    NOTED.put(desk.disk, line.number, codec.encode(line) if isinstance(line, GivenPack) else b"")
    if isinstance(line, GivenPack) and (booked := _booking(desk, line)):
        # If ``drop_pack`` has returned it, the same patient now has it again.
        desk.held_back.forget(booked.id[:NUMBER_BYTES])
    elif note.log_key != desk.own_log:  # else its row was stored with the note
        desk.held_back.copy(line.number, note, *_transaction(desk, line, patient))


def drop_pack(desk: NodeDesk, note: Entry, number: bytes) -> bool:
    """End a held-back pack. If this computer has booked it meanwhile, return it, and say so."""
    known = NOTED.get(desk.disk, number)
    NOTED.put(desk.disk, number, b"")
    desk.held_back.forget(number)
    if not known or note.author == desk.key:
        return False
    booked = _booking(desk, given := codec.decode(known, GivenPack))
    if booked is None or booked.log_key != desk.own_log:
        return False
    desk.held_back.copy(booked.id[:NUMBER_BYTES], booked, _undone(given), b"", (booked.id,))
    return True


def _transaction(
    desk: NodeDesk, line: GivenPack | ReturnedPack, patient: bytes
) -> tuple[Wire, bytes, tuple[bytes, ...]]:
    """A line's body, subject and references."""
    if isinstance(line, ReturnedPack):
        return _undone(line), b"", (line.handed,)
    readers = note_readers(desk)[:READERS_MAX]
    reported = tuple(
        seal_patient(patient, e, network=desk.network, name=line.name) for e in readers
    )
    if line.part:
        return (
            PartOver(line.gtin, line.serial, *line.part, reported, None, happened=True),
            line.name,
            (),
        )
    return HandOver(line.gtin, line.serial, reported, None, happened=True), line.name, ()


def _booking(desk: NodeDesk, given: GivenPack) -> Entry | None:
    """The pack's last step in the logs, if that is this hand-over."""
    row = PACK_TABLE.get(desk.written_state(), pack_key(given.gtin, given.serial))
    last = desk.find(row.last) if row else None
    return last if last and last.envelope.subject == given.name else None


def _undone(pack: _NotedPack) -> ReturnPack:
    return ReturnPack(gtin=pack.gtin, serial=pack.serial, reason="undone", on_counter=True)
