"""Outcomes that patients report after an operation and at the end of rehabilitation.

``records.py`` has the records and their view, ``outcome_totals.py`` the times and the arithmetic.
``service.py`` is ``node.outcomes``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

FUNCTION: Final = Function(
    name="outcomes",
    help="how patients are after an operation or rehabilitation",
    service="p2pmed.medical.public_health.outcomes.service:Outcomes",
    attribute="outcomes",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("charts", "surgery", "visits"),
    views=("p2pmed.medical.public_health.outcomes.records:OUTCOMES",),
    pages=("p2pmed.medical.public_health.outcomes.pages:add_outcomes",),
    menu=(
        Link("/outcomes", "Outcomes", "office"),
        Link("/p/{handle}/outcome", "Outcomes", "patient"),
    ),
    switch=Switch(),
)
