"""A patient's records by date, and all that one of them says."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.timelines.answers import TimelineItem
    from p2pmed.medical.patient.timelines.changed_details import with_changes
    from p2pmed.medical.patient.timelines.formatters import missing
    from p2pmed.medical.patient.timelines.record_summaries import (
        ALONE,
        Said,
        came_with,
        describe_items,
        describe_together,
        read_together,
        said_of,
    )
    from p2pmed.medical.patient.timelines.restrictions import (
        for_this_role,
        heirs_of,
        inherited_among,
        order_history,
    )
    from p2pmed.medical.patient.timelines.service import (
        AMENDED,
        RECORDS,
        OrdinaryRecords,
        Timelines,
        for_paper,
    )

__all__ = [
    "ALONE",
    "AMENDED",
    "FUNCTION",
    "RECORDS",
    "OrdinaryRecords",
    "Said",
    "TimelineItem",
    "Timelines",
    "came_with",
    "describe_items",
    "describe_together",
    "for_paper",
    "for_this_role",
    "heirs_of",
    "inherited_among",
    "missing",
    "order_history",
    "read_together",
    "said_of",
    "with_changes",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="patient",
    help="list a patient's records by date",
    service="p2pmed.medical.patient.timelines.service:Timelines",
    attribute="timelines",
    context="records",
    needs=("codes", "context_of", "functions"),
    hooks=(
        "p2pmed.medical.patient.timelines.restrictions:diagnosed_elsewhere",
        "p2pmed.medical.patient.timelines.restrictions:inherited_by",
        "p2pmed.medical.patient.timelines.restrictions:restriction_among",
    ),
    pages=("p2pmed.medical.patient.timelines.pages:add_then",),
)
