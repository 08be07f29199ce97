"""Outbreaks: notifiable illnesses by week and village, signals, alerts and contacts.

``thresholds.py`` reads the table, ``case_counts.py`` takes the cases from the reports' counting,
``signals.py`` holds them against the table. ``rules.py`` and ``alerts.py`` carry an alert to every
clinic; ``contacts.py`` is the follow-up. ``service.py`` is ``node.outbreaks``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.identity.roles import Role

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.public_health.outbreaks.answers import Alert

__all__ = ["FUNCTION", "Alert"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="outbreaks",
    help="notifiable illnesses by village; alerts; contacts",
    service="p2pmed.medical.public_health.outbreaks.service:Outbreaks",
    attribute="outbreaks",
    places=(*CLINIC_DEVICE_ROLES, Role.COUNTY),
    context="records",
    needs=("codes", "medicines", "phones", "reports", "timelines"),
    kinds=("p2pmed.medical.public_health.outbreaks.rules",),
    tasks=("keep",),
    woken_by=tuple(
        f"p2pmed.medical.public_health.outbreaks.rules:{e}" for e in ("DEFINED", "STEPS")
    ),
    views=("p2pmed.medical.public_health.outbreaks.contacts:CONTACTS",),
    pages=("p2pmed.medical.public_health.outbreaks.pages:add_outbreaks",),
)
