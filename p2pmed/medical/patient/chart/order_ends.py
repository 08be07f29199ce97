"""The day on which an order of a medicine is used up, by whichever FHIR element says it. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import date, timedelta
from decimal import Decimal
from math import ceil
from typing import Any, Final

from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.fhir.timing import is_as_needed, rate_of
from p2pmed.medical.patient.chart.sources import days_of
from p2pmed.medical.patient.chart.treatments import end_of

_HOURS_IN: Final = {
    **dict.fromkeys(("h", "hour", "小时"), 1),
    **dict.fromkeys(("d", "day", "jour", "día", "天", "日"), 24),
    **dict.fromkeys(("wk", "week", "semaine", "semana", "周"), 24 * 7),
    **dict.fromkeys(("mo", "month", "月"), 24 * 30),
    **dict.fromkeys(("a", "year"), 24 * 365),
}
_NUMBER_MAX: Final = 10**6


def used_up_on(
    members: Mapping[str, Any], dosages: Sequence[dict[str, Any]], first: date | None
) -> date | None:
    """The day after an order's last dose, if it begins on ``first``; ``None`` if it has no end.

    A last day holds as it is. Of the length of its dosages and that of its supplies with their
    repeats, the longer holds: nobody knows that the patient has stopped before.
    """
    with suppress(OverflowError):
        dosed = _end_of_dosages(dosages, first)
        if first is None or (dosed and all(map(end_of, dosages))):
            return dosed
        request = _inside(members, "dispenseRequest")
        supplies = 1 + int(_number(request.get("numberOfRepeatsAllowed")))
        days = _days(_inside(request, "expectedSupplyDuration")) * supplies
        if not (days or dosed):
            days = _days_of_quantity(_inside(request, "quantity"), dosages) * supplies
        return max(first + timedelta(days), dosed or first) if days else dosed
    return None


def valid_until(members: Mapping[str, Any]) -> date | None:
    """The last day on which a pharmacy may fill an order, if it says so."""
    return _last_day(_inside(members, "dispenseRequest", "validityPeriod").get("end"))


def _end_of_dosages(dosages: Sequence[dict[str, Any]], first: date | None) -> date | None:
    """Dosages with one ``sequence`` run together. Those without may be the steps of a taper."""
    steps, end = defaultdict[Decimal, list[dict[str, Any]]](list), None
    for each in dosages:
        # Doses for different times of day run together too.
        is_timed = _inside(each, "timing", "repeat").keys() & {"when", "timeOfDay"}
        steps[_number(each.get("sequence")) or Decimal(0 if is_timed else len(steps))].append(each)
    for _, together in sorted(steps.items()):
        ends = [_end_of_dosage(each, end or first) for each in together]
        if None in ends:
            return None
        end = max(filter(None, (*ends, end)))
    return end


def _end_of_dosage(dosage: dict[str, Any], first: date | None) -> date | None:
    if last := _last_day(end_of(dosage)):
        return last + timedelta(1)
    repeat = _inside(dosage, "timing", "repeat")
    first = _last_day(_inside(repeat, "boundsPeriod").get("start")) or first
    days = _days(_inside(repeat, "boundsDuration") or _inside(repeat, "boundsRange", "high"))
    days = days or _duration_days(repeat)
    if not (days or is_as_needed(dosage)):
        days = _days_of_doses(dosage, ceil(_number(repeat.get("countMax", repeat.get("count")))))
    return first + timedelta(days) if first and days else None


def _duration_days(repeat: Mapping[str, Any]) -> int:
    """OpenMRS has a course's length in ``duration``. One dose, as a patch, fits into its period."""
    days, period = (
        _days({"value": repeat.get(name), "code": repeat.get(f"{name}Unit", "?")})
        for name in ("duration", "period")
    )
    return days if days > max(period, 1) else 0


def _days_of_quantity(quantity: Mapping[str, Any], dosages: Sequence[dict[str, Any]]) -> int:
    """How long an amount lasts by the only dosage, if both have one unit; else 0."""
    if len(dosages) != 1 or is_as_needed(dosages[0]):
        return 0
    dose = _inside(next(iter(objects(dosages[0].get("doseAndRate"))), {}), "doseQuantity")
    units = {plain(e.get("unit", e.get("code"))).casefold().rstrip("s") for e in (dose, quantity)}
    if len(units) > 1 or not (one := _number(dose.get("value"))):
        return 0
    count = ceil(_number(quantity.get("value")) / one)
    return _days_of_doses(dosages[0], count)


def _days_of_doses(dosage: Mapping[str, Any], count: int) -> int:
    """How long so many doses take at most; 0 if that is unknown."""
    days = ceil(count * rate_of(dosage).days_a_dose)
    if "dayOfWeek" in _inside(dosage, "timing", "repeat"):  # the first may be six days away
        return ceil(days / 7) * 7 or count * 7
    return days or int(count == 1)


def _days(duration: Mapping[str, Any]) -> int:
    if plain(duration.get("comparator")).startswith(">"):
        return 0
    words = [plain(duration.get(name)).casefold() for name in ("code", "unit")]
    hours = max(_HOURS_IN.get(each.removesuffix("s"), 0) for each in words) if any(words) else 24
    return ceil(_number(duration.get("value")) * hours / 24)


def _number(value: Any) -> Decimal:
    number = decimal_of(value)
    return number if number and 1 / Decimal(_NUMBER_MAX) < number < _NUMBER_MAX else Decimal()


def _last_day(value: Any) -> date | None:
    return days[1] if (days := days_of(plain(value)[:10])) else None


def _inside(members: Mapping[str, Any], *names: str) -> Mapping[str, Any]:
    for name in names:
        members = next(iter(objects([members.get(name)])), {})
    return members
