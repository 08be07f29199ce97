"""Measurements over time: blood pressure, weight and growth as lines, and the same in a table.

Rule: a point stands where it was measured, in the unit in which it was recorded; two units are two
charts, nothing is converted, and a table tells the digits as they were written. What does not stand
(refuted, withdrawn, corrected) is in no chart. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import date
from typing import Any, Final

from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.fhir.display.values import quantity_text
from p2pmed.medical.fhir.observations import number_in
from p2pmed.medical.fhir.repeats import cached_by_resource, caching_by_resource
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart import age_of, fhir_date_range
from p2pmed.medical.patient.chart.measurements import is_impossible, measured_codes
from p2pmed.values import Redacted, Value

CODES: Final[Mapping[str, tuple[str, int]]] = {
    **{
        e.code: (e.graph, int(e.name == "lower"))
        for e in usual_clinic_values().measurements
        if e.graph
    },
    "9843-4": ("head", 0),
    "8287-5": ("head", 0),
}
"""Which chart a LOINC code belongs to, and which of its lines: length lying and standing, and head
circumference by any method, are one line each."""
UNIT_LABELS: Final = {"mm[Hg]": "mmHg"}
"""One unit, as UCUM and as people write it."""
GROWN_YEARS: Final = 19
"""Height and head are charted of those who grow (WHO's growth reference ends here)."""
WIDTH: Final = 236
LEFT: Final = 34
TOP: Final = 10
HEIGHT: Final = 90
FLAT: Final = 0.1
"""A change of less than this share of the value looks as small as it is."""


class Measured(Redacted, kw_only=True):
    """One measurement of a chart."""

    moment_ms: int
    day: str
    texts: tuple[str, ...]
    """Of each line the value as it was written; empty where it lacks."""


class Line(Value, kw_only=True):
    """A line of a picture."""

    points: tuple[tuple[float, float], ...]
    last: str
    """The last value, as written."""

    @property
    def path(self) -> str:
        """The points as SVG's ``polyline`` takes them."""
        return " ".join([f"{x},{y}" for x, y in self.points])


class Chart(Redacted, kw_only=True):
    """One picture with its numbers."""

    name: str
    """``pressure``, ``weight``, ``height`` or ``head``."""
    unit: str
    lines: tuple[Line, ...]
    ticks: tuple[tuple[float, str], ...]
    """Where grey lines are, and what they mean."""
    rows: tuple[Measured, ...]
    """The newest first."""


@caching_by_resource()
def charts(records: Iterable[tuple[int, Mapping[str, Any]]], *, birth_date: str) -> list[Chart]:
    """Draw a graph for each measurement of which a patient has two or more readings."""
    found: dict[tuple[str, str], dict[int, dict[int, tuple[str, float]]]] = {}
    days: dict[int, str] = {}
    for moment_ms, members in records:
        code = next(filter(CODES.__contains__, measured_codes(members)), "")
        if (
            code
            and (number := number_in(members))
            and not (number.comparator or is_impossible(members))
        ):
            (name, line), unit = CODES[code], _unit(number.digits, number.quantity)
            days[moment_ms] = days.get(moment_ms) or occurred_day(members)
            by_moment = found.setdefault((name, UNIT_LABELS.get(unit, unit)), {})
            by_moment.setdefault(moment_ms, {})[line] = number.digits, float(number.value)
    order = list(dict.fromkeys(name for name, _ in CODES.values()))
    chosen = sorted(found, key=lambda key: (order.index(key[0]), key[1]))
    return [
        chart(name, unit, found[name, unit], days)
        for name, unit in chosen
        if len(found[name, unit]) > 1
        and _is_reported(name, days[min(found[name, unit])], birth_date)
    ]


@cached_by_resource
def _unit(_digits: str, quantity: Mapping[str, Any]) -> str:
    """The unit as it is shown. The digits are only the key that ``remembered`` needs first."""
    return quantity_text(quantity).partition(" ")[2]


def _is_reported(name: str, first_day: str, birth_date: str) -> bool:
    """Height and head are drawn for those who were still growing on the first day."""
    if name in ("pressure", "weight"):
        return True
    days = fhir_date_range(first_day)
    age = age_of(birth_date if days else "", days[0] if days else date.min)
    return age.is_known and age.may_be(0, 12 * GROWN_YEARS)


def chart(
    name: str,
    unit: str,
    values: Mapping[int, Mapping[int, tuple[str, float]]],
    days: Mapping[int, str],
) -> Chart:
    """The picture of ``values``: by moment and line, each as it is written and as a number."""
    moments = sorted(values)
    numbers = [number for each in values.values() for _, number in each.values()]
    margin = max(0.0, FLAT * max(numbers) - (max(numbers) - min(numbers))) / 2
    ticks = _ticks(max(0.0, min(numbers) - margin), max(numbers) + margin)
    low, high = min(ticks[0], *numbers), max(ticks[-1], *numbers)
    start, length = moments[0], max(moments[-1] - moments[0], 1)
    count = 1 + max(line for each in values.values() for line in each)

    def at(number: float) -> float:
        return round(TOP + HEIGHT * (high - number) / (high - low or 1), 1)

    def line(index: int) -> Line:
        result = [moment for moment in moments if index in values[moment]]
        points = [
            (round(LEFT + WIDTH * (moment - start) / length, 1), at(values[moment][index][1]))
            for moment in result
        ]
        return Line(points=tuple(points), last=values[result[-1]][index][0] if result else "")

    rows = [
        Measured(
            moment_ms=moment,
            day=days[moment],
            texts=tuple(values[moment].get(index, ("", 0.0))[0] for index in range(count)),
        )
        for moment in reversed(moments)
    ]
    return Chart(
        name=name,
        unit=unit,
        lines=tuple(line(index) for index in range(count)),
        ticks=tuple((at(tick), f"{tick:g}") for tick in ticks),
        rows=tuple(rows),
    )


def _ticks(low: float, high: float) -> Sequence[float]:
    """Three to five round numbers around ``low`` to ``high``."""
    for step in (0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 5_000):
        first = low // step
        count = int(-(-high // step) - first) + 1
        if count <= 5:
            return [round((first + number) * step, 1) for number in range(max(count, 2))]
    return [low, high]
