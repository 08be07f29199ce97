"""Reads from one record how many days of a long-term medicine were supplied.

It serves the views over many patients.

Rule: pure. A treatment is known here by its substances and form, so a new dose renews it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from p2pmed.functions.typed_lookups import day_number_of
from p2pmed.medical.catalogue.medicines import MedicineCodes, ProductCode
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.medicines import (
    HANDED_OUT,
    MEDICATION_FIELD,
    UNSAID_DAYS,
    dose_text,
    is_medicine_stop,
)
from p2pmed.medical.patient.chart.treatments import (
    is_part_fill,
    may_last,
    says_lasting,
    start_of,
    supply_days,
)

ENDED: Final = -1
"""In place of days: the treatment was stopped, or goes on without a supply from here."""


def supply_in(
    members: Mapping[str, Any], codes: MedicineCodes
) -> tuple[ProductCode, str, int] | None:
    """Read a medicine record's product, dose, and days supplied (``ENDED`` for a stop).

    A supply that does not say its days counts as on the chart, and has no dose.
    """
    product = codes.medicine(members.get(MEDICATION_FIELD))
    days, said = supply_days(members), says_lasting(members)
    if is_medicine_stop(members) or resource_status(members) == "active":
        return product, "", ENDED
    if members.get("resourceType") != HANDED_OUT or resource_status(members) != "completed":
        return None
    if days == (0 if is_part_fill(members) else 1):  # it adds no day to the treatment
        return None
    if may_last(said, days, product):
        dose = f"{product.strength} {dose_text(members)}"
        days = days and days + _days_before_start(members)
        return (product, dose, days) if days else (product, "", UNSAID_DAYS)
    return (product, "", ENDED) if may_last(said, None, product) else None


def _days_before_start(members: Mapping[str, Any]) -> int:
    start, given = day_number_of(start_of(members)), day_number_of(occurred_day(members))
    return max(0, start - given) if start and given else 0
