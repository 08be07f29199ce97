"""Let a finished visit win over every version of its check-in. Pure.

A desk that is cut off can press *Left*, or check a patient in again, after the doctor has seen her.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.record.origins import VISIT_ID_PATTERN, origin_event_in
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.timelines.answers import TimelineItem


def with_finished_visits(items: list[TimelineItem]) -> list[TimelineItem]:
    """``items``, where a check-in that was changed apart from its visit is superseded by it."""
    encounters = [each for each in items if each.kind == "Encounter" and each.resource]
    if not any(each.rivals for each in encounters):
        return items  # as nearly always
    visits: dict[str, list[tuple[TimelineItem, bool]]] = {}
    for each in encounters:
        members = json_members_of(each.resource or b"")
        visits.setdefault(origin_event_in(members), []).append(
            (each, resource_status(members) == "finished")
        )
    settled: dict[bytes, TimelineItem] = {}
    for name in filter(VISIT_ID_PATTERN.fullmatch, visits):
        settled |= _settled(visits[name])
    return [settled.get(each.id, each) for each in items]


def _settled(versions: list[tuple[TimelineItem, bool]]) -> dict[bytes, TimelineItem]:
    current = [(e, is_done) for e, is_done in versions if not (e.superseded or e.retracted)]
    finished, found = sum(is_done for _, is_done in current), {}
    for item, is_done in current if finished else ():
        marks = tuple(each for each in item.marks if each is not TimelineMark.CONFLICT)
        if not is_done:
            found[item.id] = replace(
                item, superseded=True, marks=(*marks, TimelineMark.SUPERSEDED), rivals=()
            )
        elif finished == 1:  # between two finished ones a person must still choose
            found[item.id] = replace(item, marks=marks, rivals=())
    return found
