"""Forms as data: a FHIR Questionnaire becomes a form, and its answers records of the patient.

``questionnaire.py`` reads it, and ``support.py`` says what of it works here. ``filled_form.py``
works out what is asked (``conditions.py``), what was answered (``answer_parser.py``) and what
follows (``expressions.py``, FHIRPath); ``extraction.py`` makes observations, conditions and tasks
of it. ``measurements.py`` finds the numbers that the record has already. ``own/`` has the forms
that come with p2pmed, and a country's folder adds its own. ``node.forms`` is in ``service.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.forms.answer_parser import shown
    from p2pmed.medical.care.forms.expressions import (
        FORM_STEPS_MAX,
        Budget,
        Tree,
        is_true_of,
        parsed,
        too_many_steps,
    )
    from p2pmed.medical.care.forms.filled_form import Filled
    from p2pmed.medical.care.forms.pages import add_time, answers_of, is_news
    from p2pmed.medical.care.forms.questionnaire import Questionnaire
    from p2pmed.medical.care.forms.service import checked_form

__all__ = [
    "FORM_STEPS_MAX",
    "FUNCTION",
    "Budget",
    "Filled",
    "Questionnaire",
    "Tree",
    "add_time",
    "answers_of",
    "checked_form",
    "is_news",
    "is_true_of",
    "parsed",
    "shown",
    "too_many_steps",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="forms",
    help="load forms, and fill them in",
    service="p2pmed.medical.care.forms.service:Forms",
    attribute="forms",
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("charts", "closing", "codes", "medicines", "vaccines", "visits"),
    pages=("p2pmed.medical.care.forms.pages:add_forms",),
)
