"""Turn a referral's entries into keys, and into lines of its letter where they have no key.

A prescription, a pack, an answer or a record under a linked pseudonym opens by keys that a referral
does not hand over, so the letter quotes it, and a copy goes along for the receiver's chart.
Implements ``spec/care.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from contextlib import suppress
from itertools import accumulate
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.medical.care.referrals.contents import Contents
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.display import ResourceDescription
from p2pmed.medical.fhir.display.sections import SECTIONS, section_of
from p2pmed.medical.fhir.json import encode_json
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import ContraindicationReason, OpenedChart, grounds_in
from p2pmed.medical.patient.timelines import TimelineItem, describe_items, describe_together
from p2pmed.medical.record.access.addenda import QuotedEntry, letter_line_id
from p2pmed.medical.record.access.lent_records import record_keys
from p2pmed.medical.record.access.quoted_copies import EntryCopy, fits_a_note
from p2pmed.medical.record.keys.case_keys import RecordKey
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext

TITLES: Final = {section.name: section.title for section in SECTIONS}
LINE_CHARS_MAX: Final = 400


class Lent(Redacted, kw_only=True):
    """How a referral's entries travel."""

    keys: tuple[RecordKey, ...]
    lines: tuple[str, ...]
    quotes: tuple[QuotedEntry, ...]
    """Which entry each line quotes."""
    allergies: tuple[RecordKey, ...]
    """The keys of quoted allergies, since a receiver of an earlier version reads no copies."""
    copies: tuple[EntryCopy, ...]
    """The quoted entries of the chart."""
    did_not_fit: int


async def lend(
    node: ReferralsContext,
    patient: bytes,
    opened: OpenedChart,
    contents: Contents,
    named: Container[bytes],
    space: int,
) -> Lent:
    """Find each entry's key, or else quote it, in at most ``space`` characters.

    Raises as ``record_keys``, for the entries that the caller has ``named``.
    """
    apart = [*_without_key(node, patient, opened, contents.records, named), *contents.overflow]
    items, said = await _read(node, patient, opened) if apart else ([], {})
    lines = {name: quoted(*said[name]) for name in apart if name in said}
    parts = [quoted(*each) for each in describe_together(contents.open_parts)]
    fitting = _fitting(lines, space - sum(len(each) + 1 for each in parts))
    keyed = [each for each in contents.records if each not in lines]
    charted = contents.charted.intersection(fitting)
    copies = [copy_of(each, said[each.id][1]) for each in items if each.id in charted]
    return Lent(
        keys=record_keys(node, patient, keyed) if keyed else (),
        lines=(*parts, *fitting.values()),
        quotes=_quotes(fitting, items),
        allergies=_allergy_keys(node, {name: said[name][1] for name in lines}),
        copies=tuple(copies),
        did_not_fit=len(lines) - len(fitting) + len(copies) - sum(map(fits_a_note, copies)),
    )


def _without_key(
    node: ReferralsContext,
    patient: bytes,
    opened: OpenedChart,
    records: Iterable[bytes],
    named: Container[bytes],
) -> list[bytes]:
    return [
        e
        for e in records
        if e in opened.quoted or _is_quoted(node, patient, e, is_named=e in named)
    ]


async def _read(
    node: ReferralsContext, patient: bytes, opened: OpenedChart
) -> tuple[list[TimelineItem], dict[bytes, tuple[ResourceDescription, dict[str, Any]]]]:
    """The whole record with what letters quote: one entry may name the medicine of another."""
    items = await node.timelines.held_items(patient, person=True, bundles=True)
    said = await describe_items(node, items, clinic_today(node).isoformat())
    copies = {each.id: each for each in opened.items if each.id in opened.quoted}
    whole = {each.id: each for each in items} | copies
    return [*whole.values()], said | {each: opened.said[each] for each in copies}


def copy_of(item: TimelineItem, members: Mapping[str, Any]) -> EntryCopy:
    """An entry by its ``members``, which have the names of what it refers to."""
    without_narrative = {name: value for name, value in members.items() if name != "text"}
    return EntryCopy(
        item.id, item.patient, item.author, item.recorded_ms, encode_json(without_narrative)
    )


def _allergy_keys(
    node: ReferralsContext, entries: Mapping[bytes, dict[str, Any]]
) -> tuple[RecordKey, ...]:
    allergies = (each for each in sorted(entries) if section_of(entries[each]) == "allergies")
    return tuple(key for each in allergies for key in _key_of(node, each))


def _fitting(lines: Mapping[bytes, str], space: int) -> dict[bytes, str]:
    lengths = accumulate(len(each) + 1 for each in lines.values())
    return {at: lines[at] for at, length in zip(lines, lengths, strict=True) if length <= space}


def _quotes(lines: Mapping[bytes, str], items: Iterable[TimelineItem]) -> tuple[QuotedEntry, ...]:
    return tuple(
        QuotedEntry(e.id, letter_line_id(lines[e.id]), e.is_restricted)
        for e in items
        if e.id in lines
    )


def _key_of(node: ReferralsContext, record: bytes) -> tuple[RecordKey, ...]:
    with suppress(*REQUEST_ERRORS):  # a hospital's answer has no key of its own
        if entry := node.find(record):
            return record_keys(node, entry.envelope.subject, [record])
    return ()


def quoted(reported: ResourceDescription, members: dict[str, Any]) -> str:
    """A record as a line of a letter, behind the heading that it has in a summary."""
    section = (
        "not_to_be_given"
        if grounds_in(members) - {ContraindicationReason.ENTRY}
        else section_of(members)
    )
    title = TITLES.get(section) or str(members.get("resourceType"))
    return f"{title}: {reported.line(LINE_CHARS_MAX, before=occurred_day(members))}"


def _is_quoted(node: ReferralsContext, patient: bytes, record: bytes, *, is_named: bool) -> bool:
    """Whether no key of ``patient``'s own records opens it."""
    entry, apart = node.find(record), node.timelines.apart.kinds
    if entry is not None and (entry.kind in apart or entry.envelope.subject != patient):
        return True
    return not (is_named or _key_of(node, record))  # it came here with another referral
