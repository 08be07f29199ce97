"""Cases for teaching: made of a consultation, by the patient's consent, and without names.

``record/names/anonymiser.py`` takes identifiers out of text, ``pictures.py`` out of photographs and
DICOM files, and ``material.py`` gathers both from a consultation. ``rules.py`` has consent, case
and end.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

FUNCTION: Final = Function(
    name="teaching",
    help="teaching cases, with the patient's consent and without names",
    service="p2pmed.medical.care.teaching.service:Teaching",
    attribute="teaching",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("attachments", "consultations", "erasure", "linking"),
    kinds=("p2pmed.medical.care.teaching.rules",),
    pages=("p2pmed.medical.care.teaching.pages:add_teaching",),
    timeline="p2pmed.medical.care.teaching.in_records:TIMELINE",
    menu=(Link("/teaching", "Cases for teaching"),),
    switch=Switch(used="teaching_consent"),
)
