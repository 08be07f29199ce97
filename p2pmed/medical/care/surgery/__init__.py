"""An operation, recorded while it happens: plan, WHO checklist, steps, notes, close."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINICS, Function

__all__ = ["FUNCTION"]

FUNCTION: Final = Function(
    name="surgery",
    help="record an operation while it happens",
    service="p2pmed.medical.care.surgery.service:Surgery",
    attribute="surgery",
    places=CLINICS,
    context="records",
    kinds=("p2pmed.medical.care.surgery.rules",),
    pages=("p2pmed.medical.care.surgery.pages:add_theatre",),
    timeline="p2pmed.medical.care.surgery.in_records:TIMELINE",
)
