"""Care pathways as data: a FHIR PlanDefinition says what is due when, and a record is compared.

``plan.py`` reads it, and ``pathway_comparison.py`` finds what was done, what is due, and where care
went another way. A programme is a pathway for everybody of an age or with an illness:
``programmes.py`` says who is due and counts them, from the view in ``residents.py``.
``node.pathways`` is in ``service.py``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

FUNCTION: Final = Function(
    name="pathways",
    help="care pathways: load them, start them, and see which steps are due or were missed",
    service="p2pmed.medical.care.pathways.service:Pathways",
    attribute="pathways",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("charts", "codes", "resources", "timelines", "visits"),
    views=(
        "p2pmed.medical.care.pathways.residents:RESIDENTS",
        "p2pmed.medical.care.pathways.candidates:MENTIONS",
    ),
    pages=("p2pmed.medical.care.pathways.pages:add_programmes",),
    menu=(Link("/programmes", "Programmes", "day"),),
    switch=Switch(),
)
