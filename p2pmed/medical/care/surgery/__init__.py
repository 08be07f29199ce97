"""An operation, recorded while it happens: plan, WHO checklist, steps, notes, close."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch
from p2pmed.identity.roles import Role

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.surgery.checklist import SCOPE_OF_ROLE, TeamRole
    from p2pmed.medical.care.surgery.formatters import shown
    from p2pmed.medical.care.surgery.report import is_cancelled, note_texts
    from p2pmed.medical.care.surgery.rules import (
        DEVICES_MAX,
        Number,
        SurgeryChecklist,
        SurgeryClose,
        SurgeryNote,
        SurgeryPlan,
        missing_steps,
        signers_fault,
        surgery_row,
    )
    from p2pmed.medical.care.surgery.sequels import sequels_of, target_of, words_of
    from p2pmed.medical.care.surgery.service import OperationId
    from p2pmed.medical.care.surgery.texts import opens_here
    from p2pmed.medical.care.surgery.theatre import (
        SURGERY_BODIES,
        OperationFindings,
        Written,
        assess,
        number_of,
        outcome_of,
    )

__all__ = [
    "DEVICES_MAX",
    "FUNCTION",
    "SCOPE_OF_ROLE",
    "SURGERY_BODIES",
    "Number",
    "OperationFindings",
    "OperationId",
    "SurgeryChecklist",
    "SurgeryClose",
    "SurgeryNote",
    "SurgeryPlan",
    "TeamRole",
    "Written",
    "assess",
    "is_cancelled",
    "missing_steps",
    "note_texts",
    "number_of",
    "opens_here",
    "outcome_of",
    "sequels_of",
    "shown",
    "signers_fault",
    "surgery_row",
    "target_of",
    "words_of",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="surgery",
    help="record an operation while it happens",
    service="p2pmed.medical.care.surgery.service:Surgery",
    attribute="surgery",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("charts", "medicines", "timelines"),
    hooks=("implants_of",),
    kinds=(
        "p2pmed.medical.care.surgery.earlier.rules",
        "p2pmed.medical.care.surgery.rules",
    ),
    pages=("p2pmed.medical.care.surgery.pages:add_theatre",),
    timeline="p2pmed.medical.care.surgery.in_records:TIMELINE",
    menu=(
        Link("/theatre", "Operations"),
        Link("/p/{handle}/operate", "Plan an operation", "living patient"),
    ),
    switch=Switch(used="surgery", places=(Role.HOSPITAL,)),
)
