"""Patients who are registered twice: proposed, decided by people, and taken back."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.linking.service import Linking

__all__ = ["FUNCTION", "Linking"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="link",
    help="patients who are registered twice",
    service="p2pmed.medical.patient.linking.service:Linking",
    attribute="linking",
    context="records",
    needs=("search", "timelines"),
    hooks=("encode", "expect_card", "visit_of"),
    tasks=("keep",),
    local=("p2pmed.medical.record.access.visitor_records",),
    woken_by=("p2pmed.medical.record.access.visitor_records:AWAITED",),
)
