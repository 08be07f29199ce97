"""Packs of a visit that is withdrawn or moved: back on the shelf, or with the right patient.

Rule: a pack that is still held back is dropped; one that the ledger has is returned as if it had
never left the counter. The return and the new handing are held back in their turn, since beside the
visit's entries they would tell whose pack it is.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.errors import Conflict
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.supply.drugs import dispensed_packs
from p2pmed.medical.supply.drugs.codes import PackCode
from p2pmed.medical.supply.drugs.pack_disposal import ReturnPack
from p2pmed.medical.supply.drugs.pack_trace import pack_recipient
from p2pmed.medical.supply.drugs.queries import pedigree
from p2pmed.medical.supply.drugs.rows import PACK_TABLE, SHIPMENT_TABLE, PackState, pack_key
from p2pmed.medical.supply.drugs.unlinkable_dispense import HandOver
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.supply.drugs.context import DrugsContext

AWAITED_MS: Final = 3 * DAY_MS
"""So long another computer is waited for; a lost one must not keep a wrong visit standing."""

Rows: TypeAlias = list[tuple[bytes, bytes | None]]


class PackUndoing:
    """What ``node.drugs`` does for records that are withdrawn or moved."""

    def __init__(self, node: DrugsContext) -> None:
        self._node = node
        self._desk = node.desk

    def pack_in(self, dispense: Mapping[str, Any]) -> PackCode | None:
        """The scanned pack that a MedicationDispense of a visit stands for, if any."""
        for each in json_objects(dispense.get("identifier")):
            if each.get("system") == dispensed_packs.PACK_SYSTEM:
                gtin, _, serial = text_or_empty(each.get("value")).partition("/")
                is_known = (gtin + serial).isascii() and pedigree(self._desk.state(), gtin, serial)
                return PackCode(gtin=gtin, serial=serial) if is_known else None
        return None

    @asynccontextmanager
    async def undoing(
        self, records: Iterable[tuple[bytes, Mapping[str, Any]]], *, to: bytes = b""
    ) -> AsyncIterator[Rows]:
        """The rows that put the packs of ``records`` back on the shelf, or give them ``to`` another
        patient. The block stores them with the retractions, and writes nothing else.

        Raises ``Conflict`` while a pack is held back on a computer whose notes do not open here.
        """
        await self._node.medicines.loose.refresh()
        async with self._desk.held_back.writing:
            self._desk.held_back.forget_written()
            rows: Rows = []
            for record, members in records:
                entry, code = self._node.find(record), self.pack_in(members)
                if entry is None or code is None:
                    continue
                freed = list(self._freed(entry, code))
                rows += freed
                if to and freed:
                    taken = {each.envelope.subject for each in self._desk.held_back.among(rows)}
                    dispensing = dispensed_packs.written(
                        self._node, to, code, compared=True, happened=True, taken=taken
                    )
                    rows.append(dispensed_packs.waiting_row(self._node, dispensing))
            yield rows

    def _freed(self, record: Entry, code: PackCode) -> Iterator[tuple[bytes, bytes | None]]:
        """Nothing if the pack is not with the record's patient, who has brought it back, say."""
        desk, held, patient = self._desk, self._desk.held_back, record.envelope.subject

        def is_theirs(entry: Entry | None) -> bool:
            body = desk.body(entry) if entry else None
            is_pack = isinstance(body, HandOver) and (body.gtin, body.serial) == pack
            return entry is not None and is_pack and pack_recipient(desk, entry) == patient

        pack = code.gtin, code.serial
        row = PACK_TABLE.get(desk.state(), pack_key(*pack))
        if waiting := list(filter(is_theirs, held.entries())):
            yield from map(held.dropped, waiting)
        elif row and row.state is PackState.DISPENSED and is_theirs(desk.find(row.last)):
            back = ReturnPack(gtin=code.gtin, serial=code.serial, reason="undone", on_counter=True)
            if not (verdict := held.verdict(back, b"")).applied:
                raise Conflict(desk.meaning(verdict.code), code="refused")
            yield held.row(back, b"", (row.last,))
        elif (
            record.author != desk.key
            and desk.now_ms() - record.envelope.wall < AWAITED_MS
            and not any(map(is_theirs, dispensed_packs.entries_of(self._node, patient)))
        ):
            raise Conflict(
                say(
                    "the computer that handed out pack {0} has not deducted it from the stock yet",
                    code.serial,
                ),
                hint="do this on that computer, or run `p2pmed medicines book` there first",
            )


def is_undone(node: Records, dispensed: Entry, gtin: str, serial: str) -> bool:
    """Whether the next step of a pack after ``dispensed`` says that it never left the counter."""
    history = pedigree(node.state(), gtin, serial)
    for step in history[history.index(dispensed.id) + 1 :][:1] if dispensed.id in history else ():
        entry = node.find(step) or node.desk.held_back.find(step)
        body = node.body(entry) if entry else None
        return isinstance(body, ReturnPack) and body.on_counter and body.part in (b"", dispensed.id)
    return False


def is_taken_back(node: Records, entry: Entry) -> bool:
    """Whether a pack or part that was booked never left the counter, or a shipment its sender."""
    state, body = node.state(), node.body(entry)
    if (shipment := SHIPMENT_TABLE.get(state, entry.id)) is not None:
        return shipment.to == shipment.sender != getattr(body, "to", None)
    return (
        entry.kind in dispensed_packs.HANDED
        and dispensed_packs.taking_back(node.desk, entry) is not None
    )
