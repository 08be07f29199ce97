"""A later treatment: what *Give medicine* or *Prescribe* records after a visit of the same day.

It has an Encounter of its own, so it has its own time, and is corrected or withdrawn by itself. It
follows the visit: it joins that sheet and bill, and is neither a consultation nor has it a fee.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.care.visits.value import ClinicVisit
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.patient.chart import chart_origins
from p2pmed.medical.patient.closing import diagnosed_on
from p2pmed.medical.record.origins import EntryOrigin, origin_event_in
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart import OpenedChart


def visit_followed(opened: OpenedChart, record: bytes) -> str:
    """The id of the visit that a treatment after the event ``record`` follows."""
    return origin_event_in(opened.said.members[chart_origins(opened).visit[record]])


def restriction_of(opened: OpenedChart, visit: str) -> Category | None:
    """The category of a restricted diagnosis of the visit with this id; ``None`` if it has none."""
    ill = {
        at
        for at, e in opened.records
        if origin_event_in(e) == visit and diagnosed_on(e) is not None
    }
    return next((e.restriction for e in opened.items if e.id in ill and e.restriction), None)


def as_treatment(origin: EntryOrigin, visit: ClinicVisit, own_id: str) -> EntryOrigin:
    """Doses of a course alone are no consultation. Without a visit to follow, they follow their
    own Encounter: it has a sheet and a bill, and no fee.
    """
    are_doses = visit.orders and all(each.is_dose for each in visit.orders)
    if origin.follows or not are_doses or visit.complaints or visit.diagnoses or visit.tests:
        return origin
    return replace(origin, follows=own_id)
