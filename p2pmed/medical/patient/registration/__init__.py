"""Patients at the desk: registered, put right, listed; and what is written in their records.

What a registration is, and its rules, is in ``record/patients.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.registration.answers import PatientRow
    from p2pmed.medical.patient.registration.argument_types import (
        ClockBehind,
        Compared,
        OpenDetails,
        PatientFile,
    )
    from p2pmed.medical.patient.registration.service import new_person
    from p2pmed.medical.patient.registration.typed_person import Typed

__all__ = [
    "FUNCTION",
    "ClockBehind",
    "Compared",
    "OpenDetails",
    "PatientFile",
    "PatientRow",
    "Typed",
    "new_person",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="patient",
    help="register patients, read and share their records",
    service="p2pmed.medical.patient.registration.service:Registration",
    attribute="registration",
    aliases=("patients",),
    context="records",
    hooks=("_begin_visit",),
    needs=("charts", "linking", "search", "service", "timelines"),
    pages=(
        "p2pmed.medical.patient.registration.pages:add_registration",
        "p2pmed.medical.patient.registration.identity_pages:add_identity",
    ),
    local=("p2pmed.medical.record.access.opener",),
)
