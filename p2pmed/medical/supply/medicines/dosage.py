"""An order as FHIR's ``Dosage``, and a stored dosage as an order's fields again. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from math import ceil
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.parts import listed, objects, plain, worded
from p2pmed.medical.patient.chart.medicines import dosages_of
from p2pmed.medical.patient.chart.treatments import COURSE, says_lasting, supply_days
from p2pmed.medical.record.typed_fields import SNOMED_CT, filled
from p2pmed.medical.supply.medicines.forms import SYMBOLS, Dose, Route
from p2pmed.medical.supply.medicines.orders import (
    INTERVALS,
    ONE_COURSE,
    UNTIL_STOPPED,
    Frequency,
    MedicineOrder,
)
from p2pmed.medical.supply.medicines.quantities import Unit, spelled
from p2pmed.medical.supply.medicines.reading import dose_unit
from p2pmed.medical.supply.medicines.wishes import LaterDose, Wish
from p2pmed.sentences import Sentence
from p2pmed.values import replace

ADDED_TO: Final = "urn:p2pmed:added-to"
"""The extension of a Dosage that names the infusion into which a medicine is mixed."""
ADDED_IN_WORDS: Final = re.compile(r", added to (.+?)(?:,| for \d+ days|$)")
"""The same in the record of a scanned pack, which has its dose in words."""
UCUM: Final = "http://unitsofmeasure.org"
STEPS_MAX: Final = 20
"""Dosages of one resource that are checked."""
_DAYS_IN: Final[Mapping[str, Fraction | int]] = {"h": Fraction(1, 24), "d": 1, "wk": 7, "mo": 30}
_WORDS: Final = ("id", "sequence", "text", "_text", "patientInstruction")
"""The elements of a Dosage that code nothing."""
_START: Final = re.compile(r"from (\d{4}-\d\d-\d\d)")
_SCHEDULE: Final = (
    r"(?:(?P<once>, once only)| at one time"
    r"| in the morning; (?P<evening>[^,;]+) in the evening"
    r"|(?P<needed> as needed)(?:, at most (?P<most>once|\d\d?)(?: times)? a day)?"
    r"| (?P<times>once|twice|\d\d?)(?: times)? (?:a day|on one day (?:(?P<week>a week)"
    r"|in (?P<every>[1-9]\d{0,2})): NOT every day))(?:, |$)"
)
_DIRECTIONS: Final = re.compile(rf"(?P<dose>[\d¼½¾][^,;]*?){_SCHEDULE}")
"""The inverse of ``MedicineOrder.schedule``."""
_ANY_DOSE: Final = re.compile(rf"(?P<dose>[^,;]+?){_SCHEDULE}")
"""The same where the dose may be any words, such as ``thin layer``."""


def days_json(days: int) -> dict[str, Any]:
    """A FHIR Duration."""
    return {"value": days, "unit": "days", "system": UCUM, "code": "d"}


def amount_json(count: int | Fraction, unit: Unit) -> dict[str, Any]:
    """A FHIR Quantity of a product, exact to six decimals."""
    return {"value": decimal(count), "unit": unit.word(count)}


def decimal(number: int | Fraction) -> int | Decimal:
    """A number as JSON holds it, exact to six decimals."""
    value = round(Decimal(number.numerator) / number.denominator, 6)
    return int(value) if value == int(value) else Decimal(f"{value.normalize():f}")


def course_json(order: MedicineOrder) -> list[dict[str, str]] | None:
    """The extension that says whether a treatment lasts; nothing if nobody has said."""
    code = "continuous" if order.lasting else "acute"
    return None if order.lasting is None else [{"url": COURSE, "valueCode": code}]


def dosages_json(order: MedicineOrder) -> list[dict[str, Any]] | None:
    """Build an order's FHIR Dosage list: one, one per step, or one each for morning and evening."""
    texts, remarks = list(order.schedule()) or [""], order.remarks()
    texts[-1] = listed(", ", (texts[-1], *remarks))
    if not texts[0]:
        return None
    parts = [(each, each.dose, "") for each in order.phases]
    if order.evening:
        parts = [(order, order.dose, "MORN"), (order, order.evening, "EVE")]
    mixed = [{"url": ADDED_TO, "valueString": order.added_to}] if order.added_to else None
    return [
        filled(
            extension=mixed,
            sequence=number if order.steps else None,
            text=text,
            patientInstruction=order.instruction if number == len(parts) else None,
            timing=filled(repeat=_repeat(phase, when, is_step=bool(order.steps)) or None) or None,
            asNeededBoolean=order.frequency is Frequency.AS_NEEDED or None,
            route=_route(order),
            doseAndRate=[{"doseQuantity": _quantity(dose)}] if dose else None,
        )
        for number, (text, (phase, dose, when)) in enumerate(zip(texts, parts, strict=False), 1)
    ]


def _repeat(order: MedicineOrder, when: str, *, is_step: bool) -> dict[str, Any]:
    bounds: dict[str, Any] = {"boundsPeriod": {"start": order.start}} if order.start else {}
    if order.frequency is Frequency.ONCE:
        return {**bounds, "count": 1}
    if not bounds and order.days and (is_step or (order.times and order.lasting is False)):
        bounds = {"boundsDuration": days_json(order.days)}
    if not order.times:
        return bounds
    repeat = {"frequency": 1 if when else order.times, "period": order.every, "periodUnit": "d"}
    return {**bounds, **repeat, **filled(when=[when] if when else None)}


def _route(order: MedicineOrder) -> dict[str, Any] | None:
    """``userSelected`` is false where the form implies it: earlier records then have none."""
    if order.route is None:
        return None
    is_picked = order.route is not order.product.route
    coding = {"system": SNOMED_CT, "code": order.route.snomed, "userSelected": is_picked}
    return {"coding": [coding], "text": order.route.words()}


def _quantity(dose: Dose) -> dict[str, Any]:
    value = round(Decimal(dose.number.numerator) / Decimal(dose.number.denominator), 6)
    coded = {"system": UCUM, "code": SYMBOLS[dose.unit]} if dose.unit in SYMBOLS else {}
    number = Decimal(f"{value.normalize():f}")
    return {"value": number, "unit": dose.unit.word(dose.number), **coded}


def wish_in(members: Mapping[str, Any], name: str = "") -> Wish:
    """The fields of the order that a FHIR resource records, whichever program wrote it."""
    name = name or concept_text(members.get("medicationCodeableConcept"))
    given = members.get("dosageInstruction") or members.get("dosage")
    dosages = objects(given if isinstance(given, list) else [given])
    wish = Wish(medicine=name, days=supply_days(members) or 0, lasting=says_lasting(members))
    if not dosages:
        bag = ADDED_IN_WORDS.search(name)
        return replace(wish, added_to=bag[1]) if bag else wish
    first, doses = dosages[0], [_dose_in(each) for each in dosages]
    repeats = [_inner(_inner(each, "timing"), "repeat") for each in dosages]
    routes = (each for each in Route if each.snomed in codes_in(first.get("route")))
    mixed = (e for e in objects(first.get("extension")) if e.get("url") == ADDED_TO)
    wish = replace(wish, route=next(routes, ""), added_to=plain(next(mixed, {}).get("valueString")))
    wish = replace(wish, directions=plain(dosages[-1].get("patientInstruction")))
    if [each.get("when") for each in repeats] == [["MORN"], ["EVE"]] and all(doses):
        return replace(wish, dose=doses[0], evening=doses[1])
    wish = replace(wish, steps=_steps(dosages, wish.days))
    if len(dosages) > 1 and not wish.steps:  # another program's steps, or more parts of a day
        return wish
    if not doses[0]:
        return _in_words(wish, worded(first, "text"), repeats[0])
    times, every = _timing(repeats[0])
    is_once = _figure(repeats[0].get("count")) == 1 or "dose" in first
    needed = first.get("asNeededBoolean") is True or "asNeededCodeableConcept" in first
    frequency = Frequency.AS_NEEDED if needed else Frequency.ONCE if is_once else _picked(every)
    return replace(wish, dose=doses[0], times=times, every=every, frequency=frequency)


def _in_words(wish: Wish, text: str, repeat: Mapping[str, Any]) -> Wish:
    """An order whose dose is no number. Only our own sentence shows which words are the dose."""
    if not isinstance(text, Sentence) or _DIRECTIONS.match(text):
        return with_directions(wish, text)
    wish = with_directions(wish, text, _ANY_DOSE)
    times, every = _timing(repeat)
    return wish if wish.dose else replace(wish, times=times, every=every)


def _steps(dosages: Sequence[Mapping[str, Any]], days: int) -> tuple[LaterDose, ...]:
    """The later doses, if they are numbered, and have days that fit into the supply's."""
    repeats = [_inner(_inner(each, "timing"), "repeat") for each in dosages]
    steps = tuple(
        LaterDose(_dose_in(each), supply_days({"daysSupply": r.get("boundsDuration")}) or 0, times)
        for each, r in zip(dosages[1:], repeats[1:], strict=True)
        for times, every in [_timing(r)]
        if every == _timing(repeats[0])[1]
    )
    is_numbered = [str(e.get("sequence")) for e in dosages] == [*map(str, range(1, len(steps) + 2))]
    is_whole = all(each.dose and each.days for each in steps) and bool(_dose_in(dosages[0]))
    return steps if is_numbered and is_whole and sum(e.days for e in steps) < days else ()


def wishes_in(members: Mapping[str, Any], name: str) -> list[Wish]:
    """The doses of a resource as orders; of several steps each by itself, and none without any."""
    if (wish := wish_in(members, name)).dose:
        return [wish]
    steps = objects(members.get("dosageInstruction"))[:STEPS_MAX]
    wishes = (wish_in({**members, "dosageInstruction": [each]}, name) for each in steps)
    return [each for each in dict.fromkeys(wishes) if each.dose]


def with_directions(wish: Wish, text: str, form: re.Pattern[str] = _DIRECTIONS) -> Wish:
    """A wish with what ``MedicineOrder.directions`` has said; other words change nothing."""
    parts = text.replace("\u00a0", " ").split(", ")
    route = next((each.value for each in Route if each.words() in parts), wish.route)
    lasting = False if ONE_COURSE in parts else UNTIL_STOPPED in parts or wish.lasting
    wish = replace(wish, route=route, lasting=lasting)
    said = None if wish.dose else form.match(", ".join(parts))
    if not said:
        return wish
    times = said["times"] or said["most"] or "0"
    every = 7 if said["week"] else int(said["every"] or 1)
    needed = Frequency.AS_NEEDED if said["needed"] else _picked(every)
    return replace(
        wish,
        dose=said["dose"],
        evening=said["evening"] or "",
        times={"once": 1, "twice": 2}.get(times) or int(times),
        every=every,
        frequency=Frequency.ONCE if said["once"] else needed,
    )


def further_directions(members: Mapping[str, Any]) -> str:
    """Extract a dosage's free-text directions other than dose, schedule, route and start date."""
    texts = [worded(each, "text") for each in objects(members.get("dosageInstruction"))]
    form = _ANY_DOSE if [type(each) for each in texts] == [Sentence] else _DIRECTIONS
    text = "; ".join(filter(None, texts)).replace("\u00a0", " ")
    schedule, known = form.match(text), {UNTIL_STOPPED, ONE_COURSE}
    known |= {each.words() for each in Route}
    parts = text[schedule.end() if schedule else 0 :].split(", ")
    return ", ".join(each for each in parts if each not in known and not _START.fullmatch(each))


def start_in_words(directions: str) -> str:
    """The ISO date of the first dose in a prescription's directions; empty if they have none."""
    return next((said[1] for e in directions.split(", ") if (said := _START.fullmatch(e))), "")


def going_on(wish: Wish) -> Wish:
    """Reduce a long-term order with dose steps, such as a taper, to its final dose for a refill."""
    if not (wish.lasting and wish.steps):
        return wish
    return replace(wish, dose=wish.steps[-1].dose, times=wish.steps[-1].times, steps=())


def _picked(every: int) -> str:
    return next((each for each, days in INTERVALS.items() if days == every), "")


def _inner(members: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    return next(iter(objects([members.get(name)])), {})


def _figure(value: Any) -> Fraction:
    """A positive number of ordinary size; 0 for anything else."""
    with suppress(ValueError, ArithmeticError):
        number = Decimal(str(value))
        if Decimal("1e-6") <= number <= 10**9:
            return Fraction(number)
    return Fraction()


def _dose_in(dosage: Mapping[str, Any]) -> str:
    """Of a range, its upper end."""
    rate = next(iter(objects(dosage.get("doseAndRate"))), {})
    dose = _inner(rate, "doseQuantity") or _inner(_inner(rate, "doseRange"), "high")
    dose = dose or _inner(dosage, "dose")
    number, unit = _figure(dose.get("value")), plain(dose.get("unit") or dose.get("code"))
    # Three decimals could be read as thousands.
    text = f"{spelled(number)}0" if re.search(r"\.\d{3}$", spelled(number)) else spelled(number)
    return f"{text} {unit}".strip() if number else ""


def _timing(repeat: Mapping[str, Any]) -> tuple[int, int]:
    """The most doses on a day, and the days from one such day to the next."""
    count = _figure(repeat.get("frequencyMax")) or _figure(repeat.get("frequency")) or 1
    days = _figure(repeat.get("period")) * _DAYS_IN.get(plain(repeat.get("periodUnit")), 0)
    if not days:
        return 0, 1
    return (ceil(count / days), 1) if days < 1 else (ceil(count), int(days))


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
    timing, rates = _inner(dosage, "timing"), objects(dosage.get("doseAndRate"))
    needed = dosage.get("asNeededBoolean") is True
    known = {each.snomed for each in Route} & {*codes_in(dosage.get("route"))}
    found = _but(dosage, *_WORDS) | {
        "extension": [e for e in objects(dosage.get("extension")) if e.get("url") == ADDED_TO],
        "asNeededBoolean": needed,
        "route": known or dosage.get("route") or {e.snomed for e in [phase.route] if e},
        "timing": _but(timing, "id", "repeat"),
        "doseAndRate": [_but(each, "id", "type", "doseQuantity") for each in rates],
        "dose": [_amount_of(_inner(each, "doseQuantity"), phase) for each in rates],
    }
    return found | {"repeat": _coded_repeat(_inner(timing, "repeat"), phase, needed=needed)}


def _but(members: Mapping[str, Any], *names: str) -> dict[str, Any]:
    return {name: each for name, each in members.items() if name not in names}


def _amount_of(quantity: Mapping[str, Any], phase: MedicineOrder) -> tuple[Any, ...]:
    """500 mg are one tablet of 500 mg."""
    word = plain(quantity.get("unit") or quantity.get("code"))
    number, unit = _figure(quantity.get("value")), dose_unit(word, phase.product)
    units = unit and phase.product.units(Dose(number, unit))
    return quantity.get("comparator"), units or (number, unit)


def _coded_repeat(repeat: Mapping[str, Any], phase: MedicineOrder, *, needed: bool) -> Any:
    """Every 8 hours is 3 times a day, unless that is the least gap between doses as needed."""
    found = _but(repeat, "id", "frequency", "period", "periodUnit", "boundsDuration")
    count = _figure(repeat.get("frequency")) or 1
    days = _figure(repeat.get("period")) * _DAYS_IN.get(plain(repeat.get("periodUnit")), 0)
    if 0 < days < 1 and not needed:
        count, days = count / days, Fraction(1)
    length = supply_days({"daysSupply": repeat.get("boundsDuration")}) or phase.days
    return found, count, days, length
