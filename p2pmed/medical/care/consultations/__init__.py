"""Questions to a specialist far away, answers, and copies for teaching."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch
from p2pmed.identity.roles import Role

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.consultations.deidentify import OLDEST_YEARS
    from p2pmed.medical.care.consultations.rules import consult_row, teaching_leave, withdrawals
    from p2pmed.medical.care.consultations.service import (
        Consultation,
        ConsultationId,
        attachments_of,
    )

__all__ = [
    "FUNCTION",
    "OLDEST_YEARS",
    "Consultation",
    "ConsultationId",
    "attachments_of",
    "consult_row",
    "teaching_leave",
    "withdrawals",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="consult",
    help="send a question to a specialist, who answers later",
    service="p2pmed.medical.care.consultations.service:Consultations",
    attribute="consultations",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("attachments", "timelines"),
    hooks=("close_consultation", "own_consultation_keys", "specialists_reading"),
    kinds=("p2pmed.medical.care.consultations.rules",),
    pages=("p2pmed.medical.care.consultations.pages:add_consulting",),
    timeline="p2pmed.medical.care.consultations.in_records:TIMELINE",
    menu=(Link("/consult?for={handle}", "Ask a specialist", "living patient"),),
    switch=Switch(used="consult", places=(Role.HOSPITAL,)),
)
