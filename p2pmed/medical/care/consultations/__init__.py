"""Questions to a specialist far away, answers, and copies for teaching."""

from __future__ import annotations

from typing import Final

from p2pmed.medical.function import CLINICS, Function

__all__ = ["FUNCTION"]

FUNCTION: Final = Function(
    name="consult",
    help="ask a specialist, store and forward",
    service="p2pmed.medical.care.consultations.service:Consultations",
    attribute="consultations",
    places=CLINICS,
)
