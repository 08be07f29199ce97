"""Traditional medicine: its diagnoses, and formulas with their ingredients.

A treatment is an ordinary visit, and each ingredient an ordinary medicine that passes the gate. So
chart, referrals, claims, labels and erasure need not know this function. ``typed_formulas.py``
reads what a practitioner types, ``resources.py`` writes it as FHIR, and ``rules.py`` keeps a book
of formulas.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

FUNCTION: Final = Function(
    name="traditional",
    help="traditional medicine: diagnoses, formulas and their ingredients",
    service="p2pmed.medical.care.traditional.service:Traditional",
    attribute="traditional",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("codes", "visits"),
    kinds=("p2pmed.medical.care.traditional.rules",),
    pages=("p2pmed.medical.care.traditional.pages:add_traditional",),
    menu=(Link("/p/{handle}/traditional", "Traditional medicine", "living patient"),),
    switch=Switch(),
)
