"""Questions to a specialist far away, answers, and copies for teaching."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINICS, Function

__all__ = ["FUNCTION"]

FUNCTION: Final = Function(
    name="consult",
    help="ask a specialist, store and forward",
    service="p2pmed.medical.care.consultations.service:Consultations",
    attribute="consultations",
    places=CLINICS,
    context="records",
    needs=("attachments", "timelines"),
    kinds=("p2pmed.medical.care.consultations.rules",),
    pages=("p2pmed.medical.care.consultations.pages:add_consulting",),
    timeline="p2pmed.medical.care.consultations.in_records:TIMELINE",
)
