"""Decide those waiting changes that change nothing of the clinic's, so that nobody is asked.

A result replaces its pending test, and each correction of a visit repeats the visit's own entry
and cancels its prescriptions, if any. A ledger cannot tell these from changes, since they are
sealed; a remaining laptop can. Implements ``spec/facilities.md``, section 8, clause 10.
"""

from __future__ import annotations

from collections.abc import Container
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.medical.care import inbox, prescriptions  # their names load when they are first used
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.oversight.facility.changes import decision, open_changes
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.records import RecordAmend

if TYPE_CHECKING:
    from p2pmed.medical.oversight.facility.answers import WaitingChange
    from p2pmed.medical.oversight.facility.context import FacilitiesContext
    from p2pmed.medical.patient.timelines import TimelineItem

_VOID: Final = "prescription.void"
MAY_BE_FACTS: Final = frozenset({"record.amend", _VOID})


class NewFacts:
    """Accepts a leaver's results, and dismisses its cancellations of nothing."""

    def __init__(self, node: FacilitiesContext) -> None:
        self._node = node
        self._corrections: set[bytes] = set()
        """The changes that were read and are left to an administrator: each reading is audited."""

    async def accept(self) -> None:
        """Decide in the leaver's order, since a version can count only after the one before."""
        node = self._node
        for each in open_changes(node):
            agrees = None
            with suppress(P2pmedError):  # what does not open here waits
                agrees = await self._verdict(each)
            if agrees is not None:
                await node.submit_drafts([decision(node, each, agrees=agrees)])
                await node.catch_up()

    async def _verdict(self, change: WaitingChange) -> bool | None:
        """Whether to agree or to dismiss; ``None`` if a person must say."""
        node, patient = self._node, change.patient
        entry = node.find(change.change)
        if not (entry and patient) or entry.id in self._corrections:
            return None
        body = node.body(entry)
        if entry.kind == _VOID:
            return None if self._may_cancel(patient, getattr(body, "tags", ())) else False
        if not isinstance(body, RecordAmend) or not (change.may_agree or change.has_taken_effect):
            return None
        if await self._is_new_fact(patient, body.supersedes, entry.id):
            return not change.has_taken_effect  # one that stands is only seen
        return None

    def _may_cancel(self, patient: bytes, tags: Container[bytes]) -> bool:
        self._node.opener.ring(patient)  # raises: without her keys, she would seem to have none
        keys = (each.key for each in prescriptions.prescriptions_of(self._node, patient))
        return any(not key or prescriptions.void_tag(key) in tags for key in keys)

    async def _is_new_fact(self, patient: bytes, before: bytes, after: bytes) -> bool:
        both = {before, after}
        items = await self._node.timelines.held_items(patient, only=both, purpose=Purpose.UPKEEP)
        found = {each.id: each for each in items if each.resource}
        if found.keys() != both:
            return False
        if not (is_fact := _takes_nothing_away(found[before], found[after])):
            self._corrections.add(after)
        return is_fact


def _takes_nothing_away(before: TimelineItem, after: TimelineItem) -> bool:
    """Whether a version is the result of a pending test, or the same visit again."""
    if before.retracted or before.restriction not in (None, after.restriction):
        return False
    old, new = (json_members_of(each.resource or b"") for each in (before, after))
    if before.kind == "Encounter":
        return old == new and before.restriction == after.restriction
    if not (inbox.is_pending(old) and inbox.is_result(new)):
        return False
    is_same_visit = old.get("encounter") == new.get("encounter")
    return is_same_visit and not inbox.keys_of_test(old).isdisjoint(inbox.keys_of_test(new))
