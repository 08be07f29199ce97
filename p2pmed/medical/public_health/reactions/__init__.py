"""Suspected side effects of medicines, counted by medicine and lot at a facility and its county.

``records.py`` has the record and its view; ``service.py`` is ``node.reactions``. Reactions to
vaccines are reported with their dose (``care/vaccines``), and counted here too.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch
from p2pmed.identity.roles import Role

FUNCTION: Final = Function(
    name="reactions",
    help="side effects, counted by medicine and lot",
    service="p2pmed.medical.public_health.reactions.service:Reactions",
    attribute="reactions",
    places=(*CLINIC_DEVICE_ROLES, Role.COUNTY),
    context="records",
    needs=("charts", "medicines", "reports", "vaccines"),
    tasks=("p2pmed.medical.public_health.reactions.upkeep:keep",),
    views=("p2pmed.medical.public_health.reactions.records:REACTIONS",),
    pages=("p2pmed.medical.public_health.reactions.pages:add_reactions",),
    menu=(
        Link("/reactions", "Side effects", "office"),
        Link("/p/{handle}/reaction", "Side effects", "patient"),
    ),
    switch=Switch(),
)
