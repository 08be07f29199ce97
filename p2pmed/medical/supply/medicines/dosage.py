"""An order as FHIR's ``Dosage``, and that dosage as the same order again. Pure.

Rule: numbers and codes are copied. A dosage's text is for people, and is never read here.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import codes_in
from p2pmed.medical.fhir.display.parts import listed, objects, plain
from p2pmed.medical.patient.chart.medicines import dosages_of, ordered_days
from p2pmed.medical.patient.chart.sources import first_day
from p2pmed.medical.patient.chart.treatments import COURSE, says_lasting, start_of, supply_days
from p2pmed.medical.record.typed_fields import DOSE_UNITS, SNOMED_CT, filled
from p2pmed.medical.supply.medicines.forms import SYMBOLS, Dose, DoseUnit, MedicineProduct, Route
from p2pmed.medical.supply.medicines.orders import (
    Frequency,
    MedicineOrder,
    SkinTest,
    interval_of,
)
from p2pmed.medical.supply.medicines.quantities import Unit, decimal, fraction
from p2pmed.medical.supply.medicines.reading import dose_unit, is_word_for
from p2pmed.values import replace

ADDED_TO: Final = "urn:p2pmed:added-to"
"""The extension of a Dosage that names the infusion into which a medicine is mixed."""
WORDS: Final = "urn:p2pmed:dose-in-words"
UNSURE: Final = "urn:p2pmed:unsure-dose"
DOUBTED: Final = "urn:p2pmed:doubted-dose"
UNREAD: Final = "urn:p2pmed:unread"
TIMES: Final = "urn:p2pmed:unscheduled-times"
EVERY: Final = "urn:p2pmed:unscheduled-every"
"""The extensions for what ``MedicineOrder`` keeps of words that were not understood."""
SKIN_TEST: Final = "urn:p2pmed:skin-test"
_RESULTS: Final = {each.value: each for each in SkinTest}
_UNITS: Final = {SYMBOLS.get(each, each.value): each for each in DoseUnit}
_TWO_DOSES: Final = Frequency.MORNING_AND_EVENING
UCUM: Final = "http://unitsofmeasure.org"
STEPS_MAX: Final = 20
"""Dosages of one resource that are checked."""
DAYS_IN: Final[Mapping[str, Fraction | int]] = {"h": Fraction(1, 24), "d": 1, "wk": 7, "mo": 30}
_BOUNDS: Final = ("boundsDuration", "boundsPeriod")
_WORDS: Final = ("id", "sequence", "text", "_text", "patientInstruction")
"""The elements of a Dosage that code nothing."""


def days_json(days: int) -> dict[str, Any]:
    """A FHIR Duration."""
    return {"value": days, "unit": "days", "system": UCUM, "code": "d"}


def amount_json(count: int | Fraction, unit: Unit) -> dict[str, Any]:
    """A FHIR Quantity of a product, exact to six decimals."""
    return {"value": decimal(count), "unit": unit.word(count)}


def course_json(order: MedicineOrder) -> list[dict[str, str]] | None:
    """The extension that says whether a treatment lasts; nothing if nobody has said."""
    code = "continuous" if order.lasting else "acute"
    return None if order.lasting is None else [{"url": COURSE, "valueCode": code}]


def dosages_json(order: MedicineOrder, *, worded: bool = True) -> list[dict[str, Any]] | None:
    """Build an order's FHIR Dosage list: one, one per step, or one each for morning and evening.

    It is not ``worded`` where the medicine's name says the same.
    """
    texts = list(order.schedule()) or [""]
    texts[-1] = listed(", ", (texts[-1], *order.remarks()))
    if not texts[0]:
        return None
    parts = [(each, each.dose, "") for each in order.phases]
    if order.evening:
        parts = [(order, order.dose, "MORN"), (order, order.evening, "EVE")]
    found = [
        _dosage(order, *part, text=text if worded else "", step=number if order.steps else None)
        for number, (text, part) in enumerate(zip(texts, parts, strict=True), 1)
    ]
    found[-1] |= filled(patientInstruction=order.instruction)
    return [*filter(None, found)] or None


def _dosage(
    order: MedicineOrder,
    phase: MedicineOrder,
    dose: Dose | None,
    when: str,
    *,
    text: str,
    step: int | None,
) -> dict[str, Any]:
    repeat = _bounds(phase, is_step=bool(step)) | _repeat(phase, when)
    repeat |= {"duration": order.minutes, "durationUnit": "min"} if order.minutes else {}
    return filled(
        extension=[*_extensions(order, phase)],
        sequence=step,
        text=text,
        timing={"repeat": repeat} if repeat else None,
        asNeededBoolean=order.frequency is Frequency.AS_NEEDED or None,
        route=_route(order),
        doseAndRate=[{"doseQuantity": dose_json(dose), **_rate(order, dose)}] if dose else None,
    )


def _rate(order: MedicineOrder, dose: Dose) -> dict[str, Any]:
    """One dose in its minutes, as FHIR's Ratio: it needs no rounding."""
    minutes = {"value": order.minutes, "unit": "min", "system": UCUM, "code": "min"}
    ratio = {"numerator": dose_json(dose), "denominator": minutes}
    return {"rateRatio": ratio} if order.minutes else {}


def _extensions(order: MedicineOrder, phase: MedicineOrder) -> Iterator[dict[str, Any]]:
    """What FHIR has no element for: the infusion, a skin test, and unread words."""
    texts = [(ADDED_TO, order.added_to), (UNSURE if phase.is_unsure else WORDS, phase.unread_dose)]
    texts += [(SKIN_TEST, phase.skin_test or "")]
    texts += ((UNREAD, each) for each in phase.unread)
    yield from ({"url": url, "valueString": str(text)} for url, text in texts if text)
    if phase.doubted:
        yield {"url": DOUBTED, "valueQuantity": dose_json(phase.doubted)}
    if phase.is_unscheduled:  # in a Timing, other programs would take them for a schedule
        yield {"url": TIMES, "valueInteger": phase.times}
        yield {"url": EVERY, "valueInteger": phase.every}


def _bounds(order: MedicineOrder, *, is_step: bool) -> dict[str, Any]:
    is_once = order.frequency is Frequency.ONCE
    if order.start:
        first, is_open = first_day(order.start), order.lasting and not is_step
        last = first + timedelta(order.days - 1) if first and order.days and not is_open else ""
        return {"boundsPeriod": filled(start=order.start, end=str(last))}
    is_course = order.times and order.lasting is False and not is_once
    return (
        {"boundsDuration": days_json(order.days)} if order.days and (is_step or is_course) else {}
    )


def _repeat(order: MedicineOrder, when: str) -> dict[str, Any]:
    if order.frequency is Frequency.ONCE:
        return {"count": 1}
    if not (order.times and order.frequency):
        return {}
    repeat = {"frequency": 1 if when else order.times, "period": order.every, "periodUnit": "d"}
    return repeat | filled(when=[when] if when else None)


def _route(order: MedicineOrder) -> dict[str, Any] | None:
    """``userSelected`` is false where the form implies it: earlier records then have none."""
    if order.route is None:
        return None
    is_picked = order.route is not order.product.route
    coding = {"system": SNOMED_CT, "code": order.route.snomed, "userSelected": is_picked}
    return {"coding": [coding], "text": order.route.words()}


def dose_json(dose: Dose) -> dict[str, Any]:
    """A dose as a FHIR Quantity, with its unit in UCUM or else in our own system."""
    system = UCUM if dose.unit in SYMBOLS else DOSE_UNITS
    coded = {"system": system, "code": SYMBOLS.get(dose.unit, dose.unit.value)}
    return {"value": decimal(dose.number), "unit": dose.unit.word(dose.number), **coded}


def dose_in(quantity: Mapping[str, Any]) -> Dose | None:
    """The inverse of ``dose_json``."""
    number, unit = figure(quantity.get("value")), _UNITS.get(plain(quantity.get("code")))
    return Dose(fraction(decimal(number)), unit) if number and unit else None


def unit_word(quantity: Mapping[str, Any]) -> str:
    """The unit of another program's dose. Its text is only a label if its UCUM code says more."""
    text, code = plain(quantity.get("unit")), plain(quantity.get("code"))
    if not text or plain(quantity.get("system")) != UCUM:
        return text or code
    if "/" in code and "/" not in text:  # mg beside mg/kg
        return code
    meant = [each for each in DoseUnit if is_word_for(text, each)]
    is_contradicted = meant and _UNITS.get(code) not in (None, *meant)
    return f"{text} ({code})" if is_contradicted else text


def order_from(members: Mapping[str, Any], product: MedicineProduct) -> MedicineOrder:
    """The inverse of ``dosages_json``: the order of a record that says its ``product``."""
    dosages = objects(members.get("dosageInstruction"))[: STEPS_MAX + 1] or [{}]
    first, *later = (_phase(each, product) for each in dosages)
    order = replace(
        first,
        days=supply_days(members) or ordered_days(members) or first.days,
        lasting=says_lasting(members),
        start=start_of(members),
        instruction=plain(dosages[-1].get("patientInstruction")),
    )
    if later and "sequence" not in dosages[0]:
        return replace(order, evening=later[0].dose, frequency=_TWO_DOSES, times=2)
    steps = tuple(replace(each, lasting=order.lasting) for each in later)
    return (
        replace(order, steps=steps, days=first.days + sum(e.days for e in steps))
        if steps
        else order
    )


def _phase(dosage: Mapping[str, Any], product: MedicineProduct) -> MedicineOrder:
    repeat, rates = inner(inner(dosage, "timing"), "repeat"), objects(dosage.get("doseAndRate"))
    more = [(plain(each.get("url")), each) for each in objects(dosage.get("extension"))]
    texts = {url: plain(each.get("valueString")) for url, each in more}
    counts = {url: each.get("valueInteger") for url, each in more}
    frequency, routes = _frequency(dosage, repeat), {*codes_in(dosage.get("route"))}
    return MedicineOrder(
        product=product,
        dose=dose_in(inner(rates[0], "doseQuantity")) if rates else None,
        route=next((each for each in Route if each.snomed in routes), product.only_route),
        frequency=frequency,
        times=int(figure(repeat.get("frequency") or repeat.get("count", counts.get(TIMES)))),
        every=int(figure(repeat.get("period", counts.get(EVERY)))) or 1,
        days=1 if frequency is Frequency.ONCE else _days_in(repeat),
        added_to=texts.get(ADDED_TO, ""),
        unread_dose=texts.get(UNSURE, texts.get(WORDS, "")),
        skin_test=_RESULTS.get(texts.get(SKIN_TEST, "")),
        minutes=int(figure(repeat.get("duration"))),
        is_unsure=UNSURE in texts,
        doubted=dose_in(inner(dict(more).get(DOUBTED, {}), "valueQuantity")),
        unread=tuple(plain(each.get("valueString")) for url, each in more if url == UNREAD),
    )


def _frequency(dosage: Mapping[str, Any], repeat: Mapping[str, Any]) -> Frequency | None:
    if dosage.get("asNeededBoolean") is True:
        return Frequency.AS_NEEDED
    if "frequency" in repeat:
        return interval_of(int(figure(repeat.get("period")))) or Frequency.DAILY
    return Frequency.ONCE if "count" in repeat else None


def _days_in(repeat: Mapping[str, Any]) -> int:
    """The length of a dosage by its own bounds; 0 if it has none."""
    period = inner(repeat, "boundsPeriod")
    first, last = (first_day(plain(period.get(name))[:10]) for name in ("start", "end"))
    if first and last:
        return (last - first).days + 1
    return supply_days({"daysSupply": repeat.get("boundsDuration")}) or 0


def inner(members: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """The object under a name; empty if there is none."""
    return next(iter(objects([members.get(name)])), {})


def figure(value: Any) -> Fraction:
    """A positive number of ordinary size; 0 for anything else."""
    with suppress(ValueError, ArithmeticError):
        number = Decimal(str(value))
        if Decimal("1e-6") <= number <= 10**9:
            return Fraction(number)
    return Fraction()


def is_understood(members: Mapping[str, Any], order: MedicineOrder) -> bool:
    """Whether writing ``order`` gives the coded fields of the resource that it was read from.

    That needs no list of the fields that are not read, such as weekdays or a daily limit.
    """
    theirs, ours = dosages_of(members), dosages_json(order) or []
    # Three times in a week are not three times on one day of it.
    is_spread = any(each.times > 1 and each.every > 1 for each in order.phases)
    if order.dose is None or order.unread or is_spread or len(theirs) != len(ours):
        return False
    phases = order.phases * len(ours)  # morning and evening are one phase
    return all(
        _coded(one, phase) == _coded(other, phase)
        for one, other, phase in zip(theirs, ours, phases, strict=False)
    )


def _coded(dosage: Mapping[str, Any], phase: MedicineOrder) -> dict[str, Any]:
    """A Dosage without its words, and with one spelling for all that mean the same."""
    timing, rates = inner(dosage, "timing"), objects(dosage.get("doseAndRate"))
    needed = dosage.get("asNeededBoolean") is True
    known = {each.snomed for each in Route} & {*codes_in(dosage.get("route"))}
    found = _but(dosage, *_WORDS) | {
        "extension": [e for e in objects(dosage.get("extension")) if e.get("url") == ADDED_TO],
        "asNeededBoolean": needed,
        "route": known or dosage.get("route") or {e.snomed for e in [phase.route] if e},
        "timing": _but(timing, "id", "repeat"),
        "doseAndRate": [_but(each, "id", "type", "doseQuantity") for each in rates],
        "dose": [_amount_of(inner(each, "doseQuantity"), phase) for each in rates],
    }
    return found | {"repeat": _coded_repeat(inner(timing, "repeat"), phase, needed=needed)}


def _but(members: Mapping[str, Any], *names: str) -> dict[str, Any]:
    return {name: each for name, each in members.items() if name not in names}


def _amount_of(quantity: Mapping[str, Any], phase: MedicineOrder) -> tuple[Any, ...]:
    """500 mg are one tablet of 500 mg."""
    number, unit = figure(quantity.get("value")), dose_unit(unit_word(quantity), phase.product)
    units = unit and phase.product.units(Dose(number, unit))
    return quantity.get("comparator"), units or (number, unit)


def _coded_repeat(repeat: Mapping[str, Any], phase: MedicineOrder, *, needed: bool) -> Any:
    """Every 8 hours is 3 times a day, unless that is the least gap between doses as needed."""
    found = _but(repeat, "id", "frequency", "period", "periodUnit", *_BOUNDS)
    count = figure(repeat.get("frequency")) or 1
    days = figure(repeat.get("period")) * DAYS_IN.get(plain(repeat.get("periodUnit")), 0)
    if 0 < days < 1 and not needed:
        count, days = count / days, Fraction(1)
    is_ended = "end" in inner(repeat, "boundsPeriod") or "boundsDuration" in repeat
    return found, count, days, (_days_in(repeat) or None) if is_ended else phase.days
