"""Readings from home and from devices, the alarms and tasks that follow from them, and advice.

Readings, plans and what was done about an alarm are ordinary FHIR records (``resources.py``).
Alarms and tasks are never stored: ``alarm_rules.py`` derives them from ``facts.py`` by
``thresholds.py``, so a late or corrected record changes them everywhere.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.monitoring.answers import Advice
    from p2pmed.medical.care.monitoring.service import Line

__all__ = ["FUNCTION", "Advice", "Line"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="monitoring",
    help="readings from home and from devices: alarms, trends, tasks and advice",
    service="p2pmed.medical.care.monitoring.service:Monitoring",
    attribute="monitoring",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("charts", "codes", "linking", "timelines", "visits"),
    views=("p2pmed.medical.care.monitoring.alarm_rules:HOME",),
    pages=("p2pmed.medical.care.monitoring.pages:add_monitoring",),
    menu=(
        Link("/monitoring", "Readings from home"),
        Link("/p/{handle}/readings", "Readings from home", "living patient"),
    ),
    switch=Switch(),
)
