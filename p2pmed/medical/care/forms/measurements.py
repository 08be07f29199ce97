"""Numbers that a form asks for and the record already has, so that nobody types them twice.

Rule: pure. A question with a code and a unit gets the chart's latest reading of that code from
today, or from as far back as its ``observationLinkPeriod`` says. A doubted value, a limit such as
``< 2``, and a reading from home give nothing, and no older value takes a doubted one's place. The
weight that a dose rests on counts even if it is from home.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import date
from decimal import Decimal
from typing import Any, Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.care.forms.operations import Amount
from p2pmed.medical.care.forms.questionnaire import Item, Quantity, Questionnaire
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.sections import is_from_home
from p2pmed.medical.fhir.observations import number_in
from p2pmed.medical.fhir.resources import shown_day
from p2pmed.medical.patient.chart import CODES as WEIGHT_CODES
from p2pmed.medical.patient.chart import (
    WEIGHT,
    Chart,
    SourceRecord,
    fhir_date_start,
    measured_codes,
    resource_moment_ms,
)
from p2pmed.values import Redacted

PERIOD: Final = "sdc-questionnaire-observationLinkPeriod"
DAYS: Final = {"d": 1, "wk": 7, "mo": 30, "a": 365}
SURE: Final = ("final", "amended", "corrected")


class Known(Redacted, kw_only=True):
    """A value of the record, in the unit of the question that asks for it."""

    value: Decimal
    day: date
    is_of_today: bool
    record: bytes
    """Both numbers of a pressure have the same."""
    is_from_home: bool = False


def measured_items(form: Questionnaire, *, with_period: bool) -> list[Item]:
    """The questions that the record may answer; ``with_period``: only those that say so."""
    numbers = (e for e in form.every() if e.type in ("integer", "decimal") and e.code and e.units)
    return [each for each in numbers if each.all(PERIOD) or not with_period]


def known_values(items: Iterable[Item], chart: Chart) -> dict[str, Known]:
    """The chart's answers to these questionnaire items, by linkId."""
    known = {}
    for item in items:
        found = [one for each in item.code for one in chart.latest(each.code)[-1:]]
        if any(each.code in WEIGHT_CODES for each in item.code):
            found += _dosing_weight(chart)
        if not found:
            continue
        record, members = max(
            found, key=lambda each: (shown_day(each[1]), resource_moment_ms(each[1]))
        )
        day = fhir_date_start(shown_day(members)) or date.min
        value = _in_unit(members, item) if resource_status(members) in SURE else None
        if value is not None and (chart.day - day).days <= _days_back(item):
            known[item.link_id] = Known(
                value=value,
                day=day,
                is_of_today=day == chart.day,
                record=record,
                is_from_home=is_from_home(members),
            )
    return known


def _dosing_weight(chart: Chart) -> list[SourceRecord]:
    used = (each for each in chart.observations if each[0] in chart.weight.records)
    return [each for each in used if is_from_home(each[1]) and WEIGHT in measured_codes(each[1])]


def _in_unit(observation: Mapping[str, Any], item: Item) -> Decimal | None:
    if (number := number_in(observation)) is None or number.comparator:
        return None
    try:
        value = Amount(number.value, number.unit).within(item.units[0].code)
    except INPUT_ERRORS:
        return None
    value = value if number.unit == item.units[0].code else round(value, 2)
    return None if item.type == "integer" and value != value.to_integral_value() else value


def _days_back(item: Item) -> Decimal:
    period = item.says(PERIOD)
    if not isinstance(period, Quantity) or period.value is None:
        return Decimal(0)
    return period.value * DAYS.get(period.code, 0)
