"""A patient's summary: as a document (IPS), on paper, and as a signed code."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import Function

__all__ = ["FUNCTION"]

FUNCTION: Final = Function(
    name="patient",
    help="a patient's summary",
    service="p2pmed.medical.patient.summaries.service:Summaries",
    attribute="summaries",
    context="records",
    needs=("charts", "timelines"),
)
