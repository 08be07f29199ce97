"""The weight that a dose may rest on: the newest that nobody doubts."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from fractions import Fraction
from operator import itemgetter
from typing import Any, Final

from p2pmed.medical.fhir.common_elements import quantity_of, resource_status
from p2pmed.medical.fhir.display.codes import concept_codes
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.age import Age
from p2pmed.medical.patient.chart.measurements import SAME, WEIGHT, is_impossible
from p2pmed.medical.patient.chart.sources import (
    FactState,
    SourceRecord,
    fhir_date_start,
    resource_moment_ms,
)
from p2pmed.medical.patient.chart.writing_order import is_written_before
from p2pmed.values import Redacted

CODES: Final = frozenset({WEIGHT, *(code for code, ours in SAME.items() if ours == WEIGHT)})
"""LOINC: body weight."""
POUND_GRAMS: Final = "453.59237"
GRAMS: Final = {
    **dict.fromkeys(("kg", "kgs", "kilogram", "kilograms"), Fraction(1_000)),
    **dict.fromkeys(("g", "gram", "grams"), Fraction(1)),
    **dict.fromkeys(("[lb_av]", "lb", "lbs", "pound", "pounds"), Fraction(POUND_GRAMS)),
    **dict.fromkeys(("[oz_av]", "oz", "ounces"), Fraction("28.349523125")),
}
"""By UCUM's codes and the words of those who send none."""
GOOD_DAYS: Final = ((2, 7), (12, 30), (60, 90), (144, 365))
"""Under so many months of age, for how many days a weight holds."""


_Weighing = tuple[date, int, bool, Fraction, bytes, str]
"""Its day, moment, whether it is sure, minus its grams, its record, and its day as text."""


class Weight(Redacted, kw_only=True):
    """Known if it is confirmed; maybe if all that there is was doubted."""

    state: FactState = FactState.UNKNOWN
    grams: Fraction | None = None
    day: str = ""
    again: bool = True
    """Whether to weigh again: there is none, a child has outgrown it, or a newer one is doubted.
    It still shows a gross overdose."""
    records: tuple[bytes, ...] = ()


def weight_of(records: Iterable[SourceRecord], age: Age, today: date) -> Weight:
    """The newest weight. At one moment: the confirmed, then the later written, then the lighter."""
    weighed = [
        (fhir_date_start(occurred_day(e[1])) or date.min, *e) for e in records if _is_weight(e[1])
    ]
    found, last_sure = [], date.min
    for day, record, members in sorted(weighed, key=itemgetter(0), reverse=True):
        if day < last_sure:
            break
        if day <= today and (grams := _grams(members)):
            sure = resource_status(members) != "preliminary"
            found.append(
                (day, resource_moment_ms(members), sure, -grams, record, occurred_day(members))
            )
            last_sure = day if sure else last_sure
    if not found:
        return Weight()
    found = _last_written(found)
    newest = max(found)
    used = max((each for each in found if each[2]), default=newest)
    day, _, sure, lighter, record, text = used
    good = [days for under, days in GOOD_DAYS if age.is_known and age.may_be(0, under)]
    return Weight(
        state=FactState.KNOWN if sure else FactState.MAYBE,
        grams=-lighter,
        day=text,
        again=not newest[2] or any((today - day).days > days for days in good),
        records=(record,) if record else (),
    )


def _last_written(found: Sequence[_Weighing]) -> list[_Weighing]:
    """Leave out each weight after which its laptop wrote another, as sure and of the same time."""
    return [
        each
        for each in found
        if not any(e[:3] == each[:3] and is_written_before(each[4], e[4]) for e in found)
    ]


def _is_weight(members: Mapping[str, Any]) -> bool:
    return "valueQuantity" in members and _is_of_weight(CODES, members.get("code"))


@cached_by_resource
def _is_of_weight(codes: frozenset[str], concept: Any) -> bool:
    return not codes.isdisjoint(concept_codes(concept))


def _grams(members: Mapping[str, Any]) -> Fraction | None:
    quantity = quantity_of(members) or {}
    units = (text_or_empty(quantity.get(each)).strip().lower() for each in ("code", "unit"))
    unit = next((GRAMS[each] for each in units if each in GRAMS), 0)
    grams = Fraction(decimal_of(quantity.get("value")) or 0) * unit
    is_exact = not (quantity.get("comparator") or is_impossible(members))
    return grams if grams > 0 and is_exact else None
