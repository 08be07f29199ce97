"""Supplies that the view ``DAYS`` lacks: on a prescription, as a pack, or during a referral.

They are looked up only for those whose medicine has run out by the records.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.care.prescriptions import HAND_OVERS
from p2pmed.medical.care.visits.day_lists.facts import DayFact, DayFactKind, facts_of

if TYPE_CHECKING:
    from p2pmed.medical.care.visits.context import VisitsContext


class OtherSupplies:
    """Reads them from the timeline, and keeps them until another such entry comes."""

    def __init__(self, node: VisitsContext) -> None:
        self._node = node
        self._known: dict[bytes, tuple[object, set[bytes], list[DayFact]]] = {}
        """By patient: the newest hand-over of anybody, her own ones, and their facts."""

    def forget(self) -> None:
        """Drop what was decrypted."""
        self._known.clear()

    async def of(self, patients: Sequence[bytes]) -> dict[bytes, list[DayFact]]:
        """The supplies and stops of those ``patients`` who have any."""
        if not patients:
            return {}
        await (views := self._node.views).refresh(HAND_OVERS)
        newest = views.query(HAND_OVERS, "SELECT key FROM hand_over ORDER BY rowid DESC LIMIT 1")
        found = {e: await self._of_one(e, newest) async for e in self._node.desk.paced(patients, 8)}
        return {patient: facts for patient, facts in found.items() if facts}

    async def _of_one(self, patient: bytes, newest: object) -> list[DayFact]:
        views = self._node.views
        seen, entries, facts = self._known.get(patient, ([], set(), []))
        if seen != newest:
            names = [
                patient,
                *(e.envelope.subject for e in self._node.timelines.apart.entries(patient)),
            ]
            sql = "SELECT key FROM hand_over WHERE subject = ?"
            now = {key for name in names for (key,) in views.query(HAND_OVERS, sql, (name,))}
            facts = facts if now == entries else await self._read(patient, now)
            self._known[patient] = newest, now, facts
        return facts

    async def _read(self, patient: bytes, entries: set[bytes]) -> list[DayFact]:
        items = []
        with suppress(Denied, NotFound), reads_to("select"):
            items = await self._node.timelines.held_items(patient, only=entries)
        return [
            fact
            for each in items
            if each.resource and not (each.retracted or each.superseded)
            # The treatment stays this clinic's to follow up.
            for fact in facts_of(each.resource, record=each.id, told=each.recorded_ms, mine=True)
            if fact.what is DayFactKind.SUPPLY
        ]
