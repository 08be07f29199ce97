"""The entries that a chart has only from the letters of open referrals to this place."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.secrecy import STAY_OPEN
from p2pmed.medical.patient.timelines import TimelineItem, for_this_role
from p2pmed.medical.record.access.quoted_copies import EntryCopy, current_copies
from p2pmed.medical.record.access.record_category import carried_category
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.sentences import say, say_as
from p2pmed.system.local_time import local_datetime

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess


async def with_quoted(
    node: RecordAccess, patient: bytes, items: Sequence[TimelineItem]
) -> tuple[Sequence[TimelineItem], dict[bytes, str]]:
    """A person's ``items`` with the quoted entries that they lack, and the source of each in words.

    Of two letters that quote one entry the later counts.
    """
    lent = node.opener.lent_records
    referrals = (e for e in lent.of_person(patient) if not node.opener.is_beyond_card(e[0]))
    if not (letters := [entry for _, name in referrals if (entry := node.find(name))]):
        return items, {}
    readable = {each.id for each in items if each.resource is not None}
    found = dict[bytes, list[tuple[TimelineItem, str]]]()
    for letter in sorted(letters, key=lambda each: each.envelope.hlc):
        found |= await _of_letter(node, letter, readable)
    return _joined(items, [pair for some in found.values() for pair in some])


def _joined(
    items: Sequence[TimelineItem], quoted: Sequence[tuple[TimelineItem, str]]
) -> tuple[Sequence[TimelineItem], dict[bytes, str]]:
    allowed = for_this_role([item for item, _ in quoted])
    if not (copies := {each.id: each for each in allowed if each.resource is not None}):
        return items, {}
    # They were written before the referral, and so before what this place has made of it.
    whole = [*copies.values(), *(each for each in items if each.id not in copies)]
    return whole, {item.id: source for item, source in quoted if item.id in copies}


async def _of_letter(
    node: RecordAccess, letter: Entry, readable: set[bytes]
) -> dict[bytes, list[tuple[TimelineItem, str]]]:
    patient = letter.envelope.subject
    key = node.opener.lent_records.case_key(patient, letter.id)
    row = REFERRAL_TABLE.get(node.state(), patient, letter.id)
    if key is None or row is None:
        return {}
    copies = dict(current_copies(node, patient, key, row.place, readable))
    if any(copies.values()):
        await node.reader.reading([letter], about=patient, under=letter.id)
    day = say_as("day", str(local_datetime(letter.envelope.wall).date()))
    source = say("from the referral letter of {0}, {1}", row.place, day)
    reported = node.hooks.referral_restriction(patient, letter.id) if copies else None
    return {
        record: [(_item(patient, each, reported), source) for each in now]
        for record, now in copies.items()
    }


def _item(patient: bytes, copy: EntryCopy, reported: Category | None) -> TimelineItem:
    """It is as restricted as a record that came with its key; ``reported`` is the letter's
    category."""
    kind = str(json_members_of(copy.resource).get("resourceType"))
    return TimelineItem(
        id=copy.record,
        patient=patient,
        kind=kind,
        resource=copy.resource,
        occurred_ms=None,
        recorded_ms=copy.recorded_ms,
        author=copy.author,
        final=False,
        retracted=False,
        superseded=False,
        restriction=None if kind in STAY_OPEN else carried_category(copy.resource) or reported,
    )
