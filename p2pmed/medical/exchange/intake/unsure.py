"""Queues for staff review the imports that may be misfiled after a patient number is reassigned.

0.5.0 kept no note of how a record found its patient. When a number leaves her, one waiting item
stands for all such records. It keeps only the move: their words are read when it is shown.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from p2pmed.medical.care.inbox import InboxUrgency
from p2pmed.medical.exchange.intake.contents import contents
from p2pmed.medical.exchange.intake.fhir_moving import FiledResource
from p2pmed.medical.exchange.intake.report_moves import Move, Mover
from p2pmed.medical.exchange.intake.store import Message, Source, Store
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.patient.importing import ImportJournal, journal_key, json_of, tied_to
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext


class UnsureRecords:
    """Maintains the staff review queue of imported records that may be in the wrong chart.

    Changes are only staged: the caller flushes them, and pauses imports.
    They may have to follow a reassigned patient number.
    """

    def __init__(self, node: IntakeContext, store: Store, mover: Mover) -> None:
        self._node, self._store, self._mover = node, store, mover
        self._journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))

    async def refresh(self) -> None:
        """Update each review item's candidate patients, and close the items that are resolved."""
        for name, header in (each for each in self._store.waiting() if each[1].is_move):
            if not (message := self._store.opened(sealed := self._store.held(name) or b"")):
                continue
            move = _move_of(message)
            tied = tied_to(self._node, self._journal, move.numbers)
            if move.source in tied or not (records := await self._mover.unsure(move)):
                self._store.release(name)
                continue
            gravity, _ = await self._contents(message, records)
            header = replace(header, candidates=(*tied, move.source), gravity=gravity)
            self._store.hold(name, header, sealed)

    async def lines(self, message: Message) -> tuple[str, ...]:
        """Summarize the most clinically serious of some possibly misfiled records, one per line."""
        return (await self._contents(message, await self._mover.unsure(_move_of(message))))[1]

    async def settle(self, message: Message, patient: bytes, *, is_new: bool) -> int:
        """Resolve a review item by moving its records to ``patient``; return how many moved.

        Without a ``patient`` the records stay where they are.
        If it ``is_new`` they go to the facility's own registration of the number.
        """
        if is_new:
            patient = await self._mover.own_patient(json_of(message.person))
        move = _move_of(message)
        moved = await self._mover.settle(move, patient or move.source)
        await self.refresh()
        return moved

    async def _contents(
        self, message: Message, records: list[FiledResource]
    ) -> tuple[InboxUrgency, tuple[str, ...]]:
        node, every = self._node, [each.raw for each in records if each.raw]
        if not every:
            return InboxUrgency.UNCOMPARED, ()
        entries = [{"resource": json_members_of(each)} for each in (message.person, *every)]
        raw = encode_json({"resourceType": "Bundle", "type": "collection", "entry": entries})
        about = replace(message, format="fhir", raw=raw), Source(name=message.source)
        books = node.medicines.tables, node.codes.catalogue()
        return await node.desk.by_size(len(raw), contents, *about, *books)


def _move_of(message: Message) -> Move:
    return msgspec.msgpack.decode(message.raw, type=Move)
