"""A later treatment: what *Give medicine* or *Prescribe* records after a visit of the same day.

It has an Encounter of its own, so it has its own time, and is corrected or withdrawn by itself. It
follows the visit: it joins that sheet and bill, and is neither a consultation nor has it a fee.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.fhir.category import Category
from p2pmed.medical.patient.chart import origins_of
from p2pmed.medical.patient.closing import diagnosed_on
from p2pmed.medical.record.origins import event_in
from p2pmed.medical.record.policy import SENSITIVE

if TYPE_CHECKING:
    from p2pmed.medical.patient.chart.service import Opened
    from p2pmed.medical.ports import Records


def visit_followed(opened: Opened, record: bytes) -> str:
    """The id of the visit that a treatment after the event ``record`` follows."""
    return event_in(opened.said.members[origins_of(opened).visit[record]])


def restriction_of(node: Records, opened: Opened, visit: str) -> Category | None:
    """The category of a restricted diagnosis of the visit with this id; ``None`` if it has none."""
    ill = (
        record
        for record, members in opened.records
        if event_in(members) == visit and diagnosed_on(members) is not None
    )
    kept = (node.patients.category_of(node.find(record)) for record in ill)
    return next((each for each in kept if each in SENSITIVE), None)
