"""Find the complaints and warnings that a saved visit left open before it was restricted. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from p2pmed.medical.catalogue import ConceptCatalogue
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import encode_json, json_members_of, parse_json
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.patient.chart import (
    complaint_entry,
    not_among,
    open_illnesses,
    revealing_reasons,
    warning_apart,
    without_reasons,
)
from p2pmed.medical.record.origins import VISIT_ID_PATTERN, origin_event_in

if TYPE_CHECKING:
    from p2pmed.medical.patient.timelines import TimelineItem


class SplitEntry(NamedTuple):
    """An open entry that tells of its visit's restricted illness."""

    item: TimelineItem
    category: Category
    """The visit's restriction."""
    rest: bytes
    """What stays open of it."""
    parts: list[bytes]
    """The restricted entries that keep its other words."""


def revealing_entries(
    catalogue: ConceptCatalogue, items: Sequence[TimelineItem], visits: Mapping[str, Category]
) -> list[SplitEntry]:
    """List the open entries of these ``visits`` that have telling words, or had in a version."""
    valid = (each for each in items if not (each.superseded or each.retracted))
    current = [(each, json_members_of(each.resource)) for each in valid if each.resource]
    public = [members for each, members in current if not each.is_restricted]
    by_id, found = {each.id: each for each in items}, list[SplitEntry]()
    for visit in filter(VISIT_ID_PATTERN.fullmatch, visits):
        own = [each for each in current if origin_event_in(each[1]) == visit]
        known = open_illnesses(catalogue, public, visit)
        found += _of_visit(catalogue, own, by_id, known, visits[visit])
    return found


def _of_visit(
    catalogue: ConceptCatalogue,
    entries: Sequence[tuple[TimelineItem, Mapping[str, Any]]],
    by_id: Mapping[bytes, TimelineItem],
    known: set[str],
    category: Category,
) -> Iterator[SplitEntry]:
    for item, members in (each for each in entries if not each[0].is_restricted):
        rest, parts = warning_apart(members)
        if reasons := revealing_reasons(catalogue, members, known):
            rest = without_reasons(members, reasons)
        if item.kind == "Encounter":  # its next date only repeats them
            parts = [complaint_entry(members, each) for each in reasons]
        if parts or any(
            revealing_reasons(catalogue, e, known) for e in _open_versions(item, by_id)
        ):
            new = not_among(parts, (each for _, each in entries))
            labelled = [
                encode_json({**parse_json(raw, "record"), "meta": category_meta(category)})
                for raw in new
            ]
            yield SplitEntry(item, category, encode_json(rest), labelled)


def _open_versions(
    newest: TimelineItem, by_id: Mapping[bytes, TimelineItem]
) -> Iterator[Mapping[str, Any]]:
    """An entry's versions back to the last restricted one, which hides all before it."""
    item: TimelineItem | None = newest
    while item and item.resource and not item.is_restricted:
        yield json_members_of(item.resource)
        item = by_id.get(item.replaces)
