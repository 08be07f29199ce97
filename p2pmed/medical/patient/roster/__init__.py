"""The register of patients, from a spreadsheet and to one.

``lines.py`` reads a clinic's own sheet, ``service.py`` is ``node.roster``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function

FUNCTION: Final = Function(
    name="roster",
    help="register patients from a spreadsheet, or save them as one",
    service="p2pmed.medical.patient.roster.service:Roster",
    attribute="roster",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("search",),
    views=("p2pmed.medical.patient.roster.lines:MARKS",),
    pages=("p2pmed.medical.patient.roster.pages:add_roster",),
)
