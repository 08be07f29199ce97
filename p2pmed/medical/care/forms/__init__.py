"""Forms as data: a FHIR Questionnaire becomes a form, and its answers records of the patient.

``questionnaire.py`` reads it, and ``support.py`` says what of it works here. ``filling.py`` works
out what is asked (``conditions.py``), what was answered (``reading.py``) and what follows
(``expressions.py``, FHIRPath); ``extraction.py`` makes observations, conditions and tasks of it.
``own/`` has the forms that come with p2pmed. ``node.forms`` is in
``medical/care/forms/service.py``.
"""

from __future__ import annotations

from typing import Final

from p2pmed.functions.function import CLINICS, Function

__all__ = ["FUNCTION"]

FUNCTION: Final = Function(
    name="forms",
    help="forms as data: load, show, fill in",
    service="p2pmed.medical.care.forms.service:Forms",
    attribute="forms",
    places=CLINICS,
    context="records",
    needs=("closing", "codes", "medicines", "vaccines"),
    pages=("p2pmed.medical.care.forms.pages:add_forms",),
)
