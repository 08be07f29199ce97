"""What is true of a patient on a day: age, pregnancy, and the weight that a dose may rest on.

Pure. Alarms, forms and checks ask here and keep no rules of their own. Records may come in any
order, and those of a later day do not count. What no record says is unknown, and never "none".
No clinician has confirmed the periods and limits.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import date
from typing import Any

from p2pmed.medical.fhir.display.parts import plain
from p2pmed.medical.fhir.display.standing import is_of_another, stands_in_summary
from p2pmed.medical.patient.chart.age import Age, age_of
from p2pmed.medical.patient.chart.pregnancy import (
    LONGEST_DAYS,
    Pregnancy,
    could_bear,
    pregnancy_of,
)
from p2pmed.medical.patient.chart.pregnancy_clues import PERIOD_WORDS, TICK_WORDS, TOLD_IN
from p2pmed.medical.patient.chart.sources import Source, State, days_of
from p2pmed.medical.patient.chart.weight import Weight, weight_of
from p2pmed.values import Discreet

__all__ = [
    "LONGEST_DAYS",
    "PERIOD_WORDS",
    "TICK_WORDS",
    "TOLD_IN",
    "Age",
    "Chart",
    "Pregnancy",
    "Source",
    "State",
    "Weight",
    "age_of",
    "chart_of",
    "could_bear",
    "days_of",
]


class Chart(Discreet, kw_only=True):
    """One patient on one day."""

    age: Age
    pregnancy: Pregnancy
    weight: Weight


def chart_of(person: Mapping[str, Any], records: Iterable[Source], today: date) -> Chart:
    """What ``records`` say of ``person``, a FHIR Patient, on the day ``today``.

    The caller leaves out what was retracted or superseded.
    """
    own = [each for each in records if stands_in_summary(each[1]) and not is_of_another(each[1])]
    age = age_of(plain(person.get("birthDate")), today)
    return Chart(
        age=age,
        pregnancy=pregnancy_of(own, plain(person.get("gender")), age, today),
        weight=weight_of(own, age, today),
    )
