"""Queues for staff review the reports that may be filed under a duplicate patient record.

They are under a local patient, and may belong to a referred one.
They were filed by their number before the referral arrived, under a name that is spelled otherwise,
or were held back from a tie. One waiting item for each registration says how grave they are.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from p2pmed.medical.exchange.intake.held_messages import MessageHolder
from p2pmed.medical.exchange.intake.registry import OwnPatients
from p2pmed.medical.exchange.intake.store import Header, Message, Store
from p2pmed.medical.exchange.intake.ties import Ties
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.patient.importing import (
    UnclearIdentity,
    json_of,
    number_value_key,
    tied_numbers,
)
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext


class StrayReports:
    """Maintains the staff review queue of reports possibly filed under a duplicate patient.

    Changes are only staged: the caller flushes them, and pauses imports.
    """

    def __init__(self, node: IntakeContext, store: Store, own: OwnPatients, ties: Ties) -> None:
        self._node, self._store, self._own, self._ties = node, store, own, ties
        self._way_back = node.opener.lent_records.way_back

    async def refresh(self, likely: Iterable[tuple[bytes, bytes]] = ()) -> None:
        """Update the staff review queue of imported reports that may belong to another patient.

        ``likely`` adds pairs of a local registration and a referred patient.
        """
        held = {e.filed_for: (name, e) for name, e in self._store.waiting() if e.filed_for}
        pairs = {owner: dict.fromkeys(header.candidates) for owner, (_, header) in held.items()}
        for owner, referred in likely:
            pairs.setdefault(owner, {})[referred] = None
        for owner, referred_ones in pairs.items():
            if not await self._hold(owner, [*referred_ones]) and owner in held:
                self._store.release(held[owner][0])

    async def _hold(self, owner: bytes, referred: Sequence[bytes]) -> bool:
        """Let a registration's reports wait, if some may be for one of the ``referred``."""
        person = None if self._way_back(owner) else await self._own.details(owner)
        numbers = patient_identifiers(person or {})
        meant = [each for each in referred if numbers and self._may_have(each, numbers)]
        if not meant:
            return False
        reports = await self._ties.mover.filed_since(owner, min(map(self._ties.since, meant)))
        if not reports:
            return False
        why = say("it may be a patient who was referred here")
        if any(tied_numbers(self._node, each) for each in meant):
            why = say(
                "reports that were not filed for this patient, because the details differ: {0}",
                len(reports),
            )
        entries = [{"resource": e} for e in (person, *(one for _, some in reports for one in some))]
        message = Message(
            format="fhir",
            source=reports[-1][0],
            raw=encode_json({"resourceType": "Bundle", "type": "collection", "entry": entries}),
            came_ms=self._node.desk.now_ms(),
            filed_for=owner,
        )
        question = UnclearIdentity(why).about(encode_json(person), [*meant, owner]).against(meant)
        await MessageHolder(self._node, self._store).hold(message, question)
        return True

    def _may_have(self, referred: bytes, numbers: Sequence[str]) -> bool:
        """Whether a referred patient has no tie or one of these numbers, and nobody has said no."""
        tied = {*map(number_value_key, tied_numbers(self._node, referred))}
        is_open = not tied or not tied.isdisjoint(map(number_value_key, numbers))
        is_denied = referred in self._own.ruled_out(numbers)
        return is_open and not is_denied and bool(self._way_back(referred))

    async def settle(self, message: Message, header: Header, patient: bytes) -> int:
        """Resolve a review item by moving its reports to ``patient``; return how many moved.

        The reports stay where they are unless ``patient`` is a referred patient.
        """
        numbers, moved = patient_identifiers(json_of(message.person)), 0
        if patient and self._way_back(patient):
            for each in self._ties.mover.people_of(header.filed_for, numbers):
                self._own.confirm(each, patient)
            every = [*dict.fromkeys((*tied_numbers(self._node, patient), *numbers))]
            moved = await self._ties.change(patient, every, [header.filed_for])
        self._own.rule_out(
            numbers, (e for e in header.candidates if e not in (patient, header.filed_for))
        )
        await self.refresh()
        return moved
