"""Quality and process: indicators of a month, compared between places of like size.

An indicator is two rows of the monthly report, or a deadline that the ledger shows; nothing is
counted or signed a second time. ``indicators.py`` has the definitions, the arithmetic and
the ``MeasureReport``, ``process.py`` the deadlines; ``service.py`` is ``node.quality``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch
from p2pmed.identity.roles import Role

FUNCTION: Final = Function(
    name="quality",
    help="indicators, waiting times and deadlines, compared between places",
    service="p2pmed.medical.public_health.quality.service:Quality",
    attribute="quality",
    places=(*CLINIC_DEVICE_ROLES, Role.COUNTY),
    context="records",
    needs=("consultations", "emergency", "outbreaks", "reports"),
    views=("p2pmed.medical.public_health.quality.process:SIGNINGS",),
    pages=("p2pmed.medical.public_health.quality.pages:add_quality",),
    menu=(Link("/quality", "Quality", "office"),),
    switch=Switch(places=(Role.COUNTY,)),
)
