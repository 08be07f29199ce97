"""The medicines of a visit's form, as the gate takes them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import zip_longest

from p2pmed.errors import Invalid
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.fhir.display.parts import objects
from p2pmed.medical.patient.chart import HANDED_OUT, Chart
from p2pmed.medical.supply.medicines.several import must_be_one
from p2pmed.medical.supply.medicines.wishes import Wish
from p2pmed.sentences import say


def picked(typed: Mapping[str, Sequence[str]]) -> list[Wish]:
    """The rows that name a medicine. Raises ``ConfigError`` for a row that cannot be read."""
    columns = (typed.get(name, ()) for name in ("medicine", "dose", "times", "days"))
    found = []
    for row in zip_longest(*columns, fillvalue=""):
        medicine, dose, times, days = map(str.strip, row)
        if medicine:
            must_be_one(medicine)
            often, long = _count(times, 24), _count(days, 366)
            found.append(Wish(medicine=medicine, dose=dose, times=often, days=long))
        elif dose or times or days:
            raise Invalid(say("a dose was typed without its medicine"))
    return found


def repeated(chart: Chart, name: str) -> Wish:
    """A medicine of the chart once more, with the dose and the days that it was last given for."""
    known = (*chart.medicines.items, *chart.medicines.past)
    given = [e for e in known if e.name == name and e.resource.get("resourceType") == HANDED_OUT]
    last = max(given, key=lambda each: each.day).resource if given else {}
    match objects(last.get("dosageInstruction")), last.get("daysSupply"):
        case [
            {
                "timing": {"repeat": {"frequency": times, "period": period, "periodUnit": "d"}},
                "doseAndRate": [{"doseQuantity": {"value": dose, "unit": unit}}],
            }
        ], {"value": days, "code": "d"} if str(period) == "1" and f"{times}{days}".isdecimal():
            counted = objects([last.get("quantity")])
            if counted and str(counted[0].get("unit")).startswith(str(unit)[:2]):
                times, days = int(str(times)), int(str(days))
                return Wish(medicine=name, dose=str(dose), times=times, days=days)
    return Wish(medicine=name)


def _count(text: str, most: int) -> int:
    number = whole_number(text, "days") if text else 0
    if number is None or not 0 <= number <= most:
        raise Invalid(say("times a day and days are whole numbers, such as 2 and 5"))
    return number
