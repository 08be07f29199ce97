"""When an order of a medicine ends, and whether its record tells that or it is only a guess. Pure.

Rule: only a last day of dosing tells an end. Any other is counted from a first day that nobody
knows, so each choice here takes the latest day that fits the record.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import date, timedelta
from decimal import Decimal
from math import ceil
from typing import Any, Final

from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.dose_timing import (
    coded_repeat,
    day_parts_of,
    is_as_needed,
    rate_of,
    repeat_in,
)
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.patient.chart.sources import fhir_date_range
from p2pmed.medical.patient.chart.treatments import end_of
from p2pmed.values import Value

_HOURS_IN: Final = {
    **dict.fromkeys(("h", "hour", "小时"), 1),
    **dict.fromkeys(("d", "day", "jour", "día", "天", "日"), 24),
    **dict.fromkeys(("wk", "week", "semaine", "semana", "周"), 24 * 7),
    **dict.fromkeys(("mo", "month", "月"), 24 * 30),
    **dict.fromkeys(("a", "year"), 24 * 365),
}
_NUMBER_MAX: Final = 10**6
FILL_DAYS_MAX: Final = 186
"""Dosages for longer than half a year are the whole treatment, and not one fill; model-made."""


class OrderEnd(Value, kw_only=True):
    """The day after an order's last dose."""

    day: date
    """If it was begun on its first day."""
    latest: date
    """If it was filled on the last day of its validity, and all of its supply was taken."""
    is_told: bool = False


def reported_end(members: Mapping[str, Any], dosages: Sequence[dict[str, Any]]) -> OrderEnd | None:
    """The end of an order or a statement that names its last day of dosing."""
    lasts = [_last_day(end_of(each)) for each in dosages]
    stated = _last_day(_inside(members, "effectivePeriod").get("end"))
    if not (stated or (lasts and all(lasts))):
        return None
    day = _later(max(filter(None, (stated, *lasts))), 1)
    return OrderEnd(day=day, latest=day, is_told=True)


def guessed_end(
    members: Mapping[str, Any], dosages: Sequence[dict[str, Any]], first: date, *, lasts: bool
) -> OrderEnd | None:
    """The end of an order that begins on ``first``; ``None`` if nothing gives its length.

    A course ends with its dosages, though its supply may be for longer. A medicine that ``lasts``,
    or has repeats, is taken for as long as either says.
    """
    request = _inside(members, "dispenseRequest")
    repeats = int(_number(request.get("numberOfRepeatsAllowed")))
    dosed = _end_of_dosages(dosages, first)
    one_fill = max(
        _days(_inside(request, "expectedSupplyDuration")),
        _days_of_quantity(_inside(request, "quantity"), dosages),
    )
    days = _days_with_repeats(one_fill, (dosed - first).days if dosed else 0, repeats)
    if not days:
        return None
    supplied = _later(first, days)
    latest = _later(max(first, valid_until(members) or first), days)
    return OrderEnd(day=supplied if lasts or repeats else dosed or supplied, latest=latest)


def _days_with_repeats(one_fill: int, dosed: int, repeats: int) -> int:
    """Repeats multiply one fill. The dosages' length may already count them all."""
    if not one_fill and dosed <= FILL_DAYS_MAX:
        one_fill = dosed
    return max(one_fill * (1 + repeats), dosed)


def first_day_of(
    members: Mapping[str, Any], dosages: Sequence[dict[str, Any]], written: str
) -> date | None:
    """The latest of the days on which an order was written, may be filled, and is to begin."""
    starts = (min(_starts_of(each), default=None) for each in dosages)
    days = (
        _last_day(written),
        _last_day(members.get("dateAsserted")),  # a statement: it was still taken then
        _last_day(_inside(members, "dispenseRequest", "validityPeriod").get("start")),
        next(starts, None),
    )
    return max(filter(None, days), default=None)


def valid_until(members: Mapping[str, Any]) -> date | None:
    """The last day on which a pharmacy may fill an order, if it says so."""
    return _last_day(_inside(members, "dispenseRequest", "validityPeriod").get("end"))


def may_have_expired(members: Mapping[str, Any]) -> bool:
    """Whether an order's status ``stopped`` may only mean that its days have passed.

    It does in OpenMRS, whose orders have their length in ``duration``, beside a code or an event.
    """
    if resource_status(members) != "stopped" or "statusReason" in members:
        return False
    dosages = json_objects(members.get("dosageInstruction"))
    return any(_is_scheduled(each) and _duration_days(each) for each in dosages)


def _starts_of(dosage: Mapping[str, Any]) -> list[date]:
    """The days on which a dosage is said to begin, or to be taken."""
    events = _inside(dosage, "timing").get("event")
    start = _inside(repeat_in(dosage), "boundsPeriod").get("start")
    return [*filter(None, map(_last_day, (start, *(events if isinstance(events, list) else ()))))]


def _end_of_dosages(dosages: Sequence[dict[str, Any]], first: date) -> date | None:
    """Dosages follow each other, unless they have one ``sequence`` or different times of day."""
    if all("sequence" in each for each in dosages):
        return _end_of_steps(dosages, first)
    ends: dict[str, date] = {}
    for each in dosages:
        parts = day_parts_of(each)
        after = max(ends.get(part, first) for part in parts)
        if (end := _end_of_dosage(each, first, after)) is None:
            return None
        ends |= dict.fromkeys(parts, max(end, after))
    return max(ends.values())


def _end_of_steps(dosages: Sequence[dict[str, Any]], first: date) -> date | None:
    steps, end = defaultdict[Decimal, list[dict[str, Any]]](list), None
    for each in dosages:
        steps[_number(each["sequence"])].append(each)
    for _, together in sorted(steps.items()):
        ends = [_end_of_dosage(each, first, end or first) for each in together]
        if None in ends:
            return None
        end = max(filter(None, (*ends, end)))
    return end


def _end_of_dosage(dosage: dict[str, Any], first: date, after: date) -> date | None:
    """It begins ``after`` the step before it, unless it names its own days."""
    if last := _last_day(end_of(dosage)):
        return _later(last, 1)
    repeat, starts = repeat_in(dosage), _starts_of(dosage)
    count = (
        0 if is_as_needed(dosage) else ceil(_number(repeat.get("countMax", repeat.get("count"))))
    )
    days = _days(_inside(repeat, "boundsDuration") or _inside(repeat, "boundsRange", "high"))
    days = days or max(_duration_days(dosage), _days_of_doses(dosage, count))
    # Each event may begin the repeat again, as the cycles of a treatment do.
    return _later(max(first, *starts) if starts else after, days) if days else None


def _duration_days(dosage: Mapping[str, Any]) -> int:
    """OpenMRS has a course's length in ``duration``. In FHIR it is that of one dose, as a patch."""
    repeat = {**coded_repeat(dosage), **repeat_in(dosage)}
    unit = repeat.get("durationUnit", "?")
    days = _days({"value": repeat.get("durationMax", repeat.get("duration")), "code": unit})
    period = _days({"value": repeat.get("period"), "code": repeat.get("periodUnit", "?")})
    # Without a rate, nothing shows that several doses fit into it.
    if not (period or rate_of(dosage).times) and (unit == "h" or not _is_scheduled(dosage)):
        return 0
    return days if days > max(period, 1) else 0


def _is_scheduled(dosage: Mapping[str, Any]) -> bool:
    return not _inside(dosage, "timing").keys().isdisjoint({"code", "event"})


def _days_of_quantity(quantity: Mapping[str, Any], dosages: Sequence[dict[str, Any]]) -> int:
    """How long an amount lasts by the only dosage, if both name the same unit; else 0."""
    if len(dosages) != 1 or is_as_needed(dosages[0]):
        return 0
    dose = _inside(next(iter(json_objects(dosages[0].get("doseAndRate"))), {}), "doseQuantity")
    units = {
        text_or_empty(e.get("unit", e.get("code"))).casefold().rstrip("s") for e in (dose, quantity)
    }
    # Without a unit, or with UCUM's "1", the quantity may count packs.
    if len(units) > 1 or units & {"", "1"} or not (one := _number(dose.get("value"))):
        return 0
    count = ceil(_number(quantity.get("value")) / one)
    return _days_of_doses(dosages[0], count)


def _later(day: date, days: int) -> date:
    with suppress(OverflowError):
        return day + timedelta(days)
    return date.max


def _days_of_doses(dosage: Mapping[str, Any], count: int) -> int:
    """How long so many doses take at most; 0 if that is unknown."""
    days = ceil(count * rate_of(dosage).days_a_dose)
    if "dayOfWeek" in _inside(dosage, "timing", "repeat"):  # the first may be six days away
        return ceil(days / 7) * 7 or count * 7
    return days or int(count == 1)


def _days(duration: Mapping[str, Any]) -> int:
    if text_or_empty(duration.get("comparator")).startswith(">"):
        return 0
    words = [text_or_empty(duration.get(name)).casefold() for name in ("code", "unit")]
    hours = max(_HOURS_IN.get(each.removesuffix("s"), 0) for each in words) if any(words) else 24
    return ceil(_number(duration.get("value")) * hours / 24)


def _number(value: Any) -> Decimal:
    number = decimal_of(value)
    return number if number and 1 / Decimal(_NUMBER_MAX) < number < _NUMBER_MAX else Decimal()


def _last_day(value: Any) -> date | None:
    return days[1] if (days := fhir_date_range(text_or_empty(value)[:10])) else None


def _inside(members: Mapping[str, Any], *names: str) -> Mapping[str, Any]:
    for name in names:
        members = next(iter(json_objects([members.get(name)])), {})
    return members
