"""Finds the entry that recorded a person's death, and the facility that wrote it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.links import linked_pseudonyms

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.patient.timelines import TimelineItem


async def death_source(
    node: RecordAccess, patient: bytes, items: Iterable[TimelineItem]
) -> Entry | None:
    """The first entry that recorded it under any linked registration; ``items`` is her timeline."""
    details = {each.id: each.resource for each in items if each.kind == "Patient"}
    names = linked_pseudonyms(node.state(), patient)
    found = [await node.people.reported_deaths.source(each, details) for each in names]
    return min(filter(None, found), key=lambda each: each.envelope.hlc, default=None)


def other_place(node: RecordAccess, entry: Entry | None) -> str:
    """The place at which an entry was written, unless that is this facility."""
    if entry is None or clinic_of(node.desk).shares_place(entry.author):
        return ""
    return node.desk.describe(entry.author).place or ""
