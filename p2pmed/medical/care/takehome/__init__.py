"""The record goes home on the patient's phone: a PDF that opens only with a code on a slip.

A PDF, because cheap phones open one without a network or a new program, where they show a saved web
page without its scripts or not at all. ``pdf_encryption.py`` encrypts it.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

FUNCTION: Final = Function(
    name="takehome",
    help="a copy of the record for the patient's phone, protected by a password",
    service="p2pmed.medical.care.takehome.service:TakeHome",
    attribute="takehome",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("appointments", "charts", "linking", "monitoring", "summaries", "timelines", "visits"),
    pages=("p2pmed.medical.care.takehome.pages:add_takehome",),
    menu=(Link("/p/{handle}/takehome", "A copy for the patient’s phone", "living patient"),),
    switch=Switch(),
)
