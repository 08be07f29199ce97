"""A patient's summary: as a document (IPS), on paper, and as a signed code."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.summaries.formatters import LEFT_OUT, notes, shown
    from p2pmed.medical.patient.summaries.summary import skeleton_head, skeleton_urls
    from p2pmed.medical.patient.summaries.summary_parts import entry_url

__all__ = ["FUNCTION", "LEFT_OUT", "entry_url", "notes", "shown", "skeleton_head", "skeleton_urls"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="patient",
    help="a patient's summary",
    service="p2pmed.medical.patient.summaries.service:Summaries",
    attribute="summaries",
    context="records",
    needs=("charts", "codes", "search", "timelines"),
)
