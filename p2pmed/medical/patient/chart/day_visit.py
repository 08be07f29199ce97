"""The visit that an entry follows if it is written outside a visit's form: that of its day."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.origins import chart_origins
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.origins import NO_ORIGIN, VISIT_ID_PATTERN, EntryOrigin, origin_event_in
from p2pmed.medical.record.records import first_record_version

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.chart.service import OpenedChart


def last_event_of(node: Records, opened: OpenedChart, day: str) -> EntryOrigin:
    """The ids of the Encounter that this facility saved last for an ISO ``day``, and of its visit.

    They are ``event`` and ``follows``; both are empty without one. A writer stores what it needs.
    """
    authors = {each.id: each.author for each in opened.items if each.kind == "Encounter"}
    events = [
        (record, origin_event_in(members))
        for record, members in opened.records
        if record in authors
        and (resource_status(members), occurred_day(members)) == ("finished", day)
    ]
    ours = (each for each in events if clinic_of(node.desk).shares_place(authors[each[0]]))
    if not (own := [each for each in ours if VISIT_ID_PATTERN.fullmatch(each[1])]):
        return NO_ORIGIN
    record, name = max(own, key=lambda each: _first_written(node, each[0]))
    visit = chart_origins(opened).visit[record]
    return EntryOrigin(event=name, follows=origin_event_in(opened.said.members[visit]))


def following_its_day(
    node: Records, opened: OpenedChart, at: str
) -> Callable[[object], EntryOrigin]:
    """For ``medicines.hand_out``: each medicine follows the visit of the day of ``at``, if any."""
    origin = EntryOrigin(follows=last_event_of(node, opened, at[:10]).follows)
    return lambda _: origin


def _first_written(node: Records, record: bytes) -> int:
    """A correction does not make a visit the last one."""
    entry = node.find(first_record_version(node.state(), record))
    return entry.envelope.hlc if entry else 0
