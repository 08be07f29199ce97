"""An order as FHIR's ``Dosage``, and that dosage as the same order again. Pure.

Rule: numbers and codes are copied. A dosage's text is for people, and gives no figure here.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from datetime import timedelta
from fractions import Fraction
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_codes, concept_text
from p2pmed.medical.fhir.display.parts import join_parts, json_objects, text_or_empty
from p2pmed.medical.fhir.display.parts import member_text as words_of
from p2pmed.medical.fhir.display.values import dosage_text, timing_text
from p2pmed.medical.fhir.dose_timing import (
    RATE,
    coded_repeat,
    figure,
    inner,
    is_as_needed,
    is_once,
    period_days,
    rate_of,
    repeat_in,
)
from p2pmed.medical.patient.chart import (
    COURSE,
    dosages_of,
    fhir_date_start,
    fills_order,
    ordered_days,
    says_lasting,
    start_of,
    supply_days,
)
from p2pmed.medical.record.typed.fields import DOSE_UNITS, SNOMED_CT, without_empty
from p2pmed.medical.supply.medicines.dosing.notations import frequency_in, route_in
from p2pmed.medical.supply.medicines.dosing.quantities import (
    Unit,
    fraction,
    how_often,
    json_decimal,
)
from p2pmed.medical.supply.medicines.forms import SYMBOLS, Dose, DoseUnit, MedicineProduct, Route
from p2pmed.medical.supply.medicines.order_reader import dose_unit, is_word_for, with_slots
from p2pmed.medical.supply.medicines.orders import Frequency, MedicineOrder, SkinTest, interval_of
from p2pmed.sentences import Sentence
from p2pmed.values import replace

ADDED_TO: Final = "urn:p2pmed:added-to"
"""The extension of a Dosage that names the infusion into which a medicine is mixed."""
TEXT_DOSE_URL: Final = "urn:p2pmed:dose-in-words"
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
_SLOTS: Final = ("MORN", "NOON", "EVE", "NIGHT")
_BOUNDS: Final = ("boundsDuration", "boundsPeriod")
_LENGTH: Final = ("duration", "durationUnit")
_TEXT_MEMBERS: Final = ("id", "sequence", "text", "_text", "patientInstruction")
"""The elements of a Dosage that code nothing."""


def days_json(days: int) -> dict[str, Any]:
    """A FHIR Duration."""
    return {"value": days, "unit": "days", "system": UCUM, "code": "d"}


def amount_json(count: int | Fraction, unit: Unit) -> dict[str, Any]:
    """A FHIR Quantity of a product, exact to six decimals."""
    return {"value": json_decimal(count), "unit": unit.word(count)}


def course_json(order: MedicineOrder) -> list[dict[str, str]] | None:
    """The extension that says whether a treatment lasts; nothing if nobody has said."""
    code = "continuous" if order.lasting else "acute"
    return None if order.lasting is None else [{"url": COURSE, "valueCode": code}]


def dosages_json(order: MedicineOrder, *, worded: bool = True) -> list[dict[str, Any]] | None:
    """Build an order's FHIR Dosage list: one, one per step, or one per time of day.

    It is not ``worded`` where the medicine's name says the same.
    """
    texts = list(order.schedule()) or [""]
    texts[-1] = join_parts(", ", (texts[-1], *order.remarks()))
    if not texts[0]:
        return None
    found = [
        _dosage(order, *part, text=text if worded else "", step=number if order.steps else None)
        for number, (text, part) in enumerate(zip(texts, _parts(order), strict=True), 1)
    ]
    found[-1] |= without_empty(patientInstruction=order.instruction)
    return [*filter(None, found)] or None


def _parts(order: MedicineOrder) -> list[tuple[MedicineOrder, Dose | None, str]]:
    """The phase, the dose and the time of day of each of an order's Dosages."""
    if order.evening:
        return [(order, order.dose, "MORN"), (order, order.evening, "EVE")]
    if order.slots:
        return [
            (order, dose, when) for dose, when in zip(order.slots, _SLOTS, strict=False) if dose
        ]
    return [(each, each.dose, "") for each in order.phases]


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
    if order.lasting and step == len(order.phases) and "boundsDuration" in repeat:
        repeat["boundsDuration"]["comparator"] = ">="  # the last dose outlasts its supply
    return without_empty(
        extension=[*_extensions(order, phase)],
        sequence=step,
        text=text,
        additionalInstruction=_on_one_day(phase),
        timing={"repeat": repeat} if repeat else None,
        asNeededBoolean=order.frequency is Frequency.AS_NEEDED or None,
        route=_route(order),
        doseAndRate=[{"doseQuantity": dose_json(dose), **_rate(order, dose)}] if dose else None,
    )


def _on_one_day(phase: MedicineOrder) -> list[dict[str, str]]:
    """A Timing cannot say that 2 doses in 7 days fall on one day, unless it names the weekday."""
    if phase.frequency and phase.times > 1 and phase.every > 1:
        return [{"text": str(how_often("", phase.times, phase.every))}]
    return []


def _rate(order: MedicineOrder, dose: Dose) -> dict[str, Any]:
    """One dose in its minutes, as FHIR's Ratio: it needs no rounding."""
    minutes = {"value": order.minutes, "unit": "min", "system": UCUM, "code": "min"}
    ratio = {"numerator": dose_json(dose), "denominator": minutes}
    return {"rateRatio": ratio} if order.minutes else {}


def _extensions(order: MedicineOrder, phase: MedicineOrder) -> Iterator[dict[str, Any]]:
    """What FHIR has no element for: the infusion, a skin test, and unread words."""
    texts = [
        (ADDED_TO, order.added_to),
        (UNSURE if phase.is_unsure else TEXT_DOSE_URL, phase.unread_dose),
    ]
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
        first, is_open = fhir_date_start(order.start), order.lasting and not is_step
        last = first + timedelta(order.days - 1) if first and order.days and not is_open else ""
        return {"boundsPeriod": without_empty(start=order.start, end=str(last))}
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
    return repeat | without_empty(when=[when] if when else None)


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
    return {"value": json_decimal(dose.number), "unit": dose.unit.word(dose.number), **coded}


def dose_in(quantity: Mapping[str, Any]) -> Dose | None:
    """The inverse of ``dose_json``."""
    number, unit = figure(quantity.get("value")), _UNITS.get(text_or_empty(quantity.get("code")))
    return Dose(fraction(json_decimal(number)), unit) if number and unit else None


def unit_word(quantity: Mapping[str, Any]) -> str:
    """The unit of another program's dose. Its text is only a label if its UCUM code says more."""
    text, code = text_or_empty(quantity.get("unit")), text_or_empty(quantity.get("code"))
    if not text or text_or_empty(quantity.get("system")) != UCUM:
        return text or code
    if "/" in code and "/" not in text:  # mg beside mg/kg
        return code
    meant = [each for each in DoseUnit if is_word_for(text, each)]
    is_contradicted = meant and _UNITS.get(code) not in (None, *meant)
    return f"{text} ({code})" if is_contradicted else text


def given_dosages(members: Mapping[str, Any]) -> list[dict[str, Any]]:
    """The Dosages of an order, a statement, or what was handed out or administered."""
    given = members.get("dosageInstruction") or members.get("dosage")
    return [*json_objects(given if isinstance(given, list) else [given])]


def order_from(members: Mapping[str, Any], product: MedicineProduct) -> MedicineOrder:
    """The inverse of ``dosages_json``: the order of a record that says its ``product``."""
    dosages = given_dosages(members)[: STEPS_MAX + 1] or [{}]
    first, *later = (_phase(each, product) for each in dosages)
    order = replace(
        first,
        days=supply_days(members) or ordered_days(members) or first.days,
        lasting=says_lasting(members),
        start=start_of(members),
        instruction=text_or_empty(dosages[-1].get("patientInstruction")),
    )
    if later and not are_numbered(dosages):
        doses = [each.dose for each in (first, *later)]
        return with_times_of_day(order, dosages, doses) or _in_words(order, dosages)
    steps = tuple(replace(each, lasting=order.lasting) for each in later)
    return (
        replace(order, steps=steps, days=first.days + sum(e.days for e in steps))
        if steps
        else order
    )


def are_numbered(dosages: Sequence[Mapping[str, Any]]) -> bool:
    """Whether Dosages follow each other as the steps 1, 2, 3."""
    return all(str(each.get("sequence")) == str(at) for at, each in enumerate(dosages, 1))


def _in_words(order: MedicineOrder, dosages: Sequence[Mapping[str, Any]]) -> MedicineOrder:
    text = dosage_text([*dosages])
    return replace(order, dose=None, frequency=None, times=0, every=1, unread=(text,))


def with_times_of_day(
    order: MedicineOrder, dosages: Sequence[Mapping[str, Any]], doses: Sequence[Dose | None]
) -> MedicineOrder | None:
    """The order of Dosages that are each for another time of every day; else ``None``."""
    whens = [*map(_slot_of, dosages)]
    if whens == ["MORN", "EVE"] and doses[1]:
        return replace(order, evening=doses[1], frequency=_TWO_DOSES, times=2)
    units = {each.unit for each in doses if each}
    if len({*whens} - {""}) < len(whens) or not all(doses) or len(units) > 1:
        return None
    return with_slots(order, [*map(dict(zip(whens, doses, strict=True)).get, _SLOTS)])


def _slot_of(dosage: Mapping[str, Any]) -> str:
    is_daily = rate_of(dosage)[:2] == (1, 1) and not is_as_needed(dosage)
    return next((e for e in _SLOTS if is_daily and repeat_in(dosage).get("when") == [e]), "")


def dose_quantity(dosage: Mapping[str, Any]) -> Mapping[str, Any]:
    """The Quantity of a Dosage's dose; of a range, its upper end."""
    rate = next(iter(json_objects(dosage.get("doseAndRate"))), {})
    dose = inner(rate, "doseQuantity") or inner(inner(rate, "doseRange"), "high")
    return dose or inner(dosage, "dose")


def _dose_of(dosage: Mapping[str, Any], product: MedicineProduct) -> Dose | None:
    """A program that corrects a dose may name its unit in words alone."""
    if dose := dose_in(quantity := dose_quantity(dosage)):
        return dose
    number, unit = figure(quantity.get("value")), dose_unit(unit_word(quantity), product)
    return Dose(number, unit) if number and unit else None


def route_of(dosage: Mapping[str, Any]) -> Route | None:
    """A Dosage's route, by its code or else by its words."""
    codes = {*concept_codes(route := dosage.get("route"))}
    return next((e for e in Route if e.snomed in codes), None) or route_in(concept_text(route))


def uncounted_in(dosage: Mapping[str, Any]) -> tuple[str, ...]:
    """The words of a timing whose doses cannot be counted; none if it says no times at all."""
    timing, often = inner(dosage, "timing"), _but(repeat_in(dosage), *_BOUNDS, *_LENGTH)
    if not (often or _but(timing, "repeat")) or rate_of(dosage).times or is_once(dosage):
        return ()
    return (timing_text(timing) or "?",)


def _phase(dosage: Mapping[str, Any], product: MedicineProduct) -> MedicineOrder:
    repeat, (frequency, times, every) = repeat_in(dosage), schedule_of(dosage)
    more = [
        (text_or_empty(each.get("url")), each) for each in json_objects(dosage.get("extension"))
    ]
    texts = {url: text_or_empty(each.get("valueString")) for url, each in more}
    counts = {url: each.get("valueInteger") for url, each in more}
    unread = (text_or_empty(each.get("valueString")) for url, each in more if url == UNREAD)
    return MedicineOrder(
        product=product,
        dose=_dose_of(dosage, product),
        route=route_of(dosage) or product.only_route,
        frequency=frequency,
        times=times or int(figure(counts.get(TIMES))),
        every=every if times else int(figure(counts.get(EVERY))) or 1,
        days=1 if frequency is Frequency.ONCE else _days_in(repeat),
        added_to=texts.get(ADDED_TO, ""),
        unread_dose=texts.get(UNSURE, texts.get(TEXT_DOSE_URL, "")),
        skin_test=_RESULTS.get(texts.get(SKIN_TEST, "")),
        minutes=_minutes_in(repeat),
        is_unsure=UNSURE in texts,
        doubted=dose_in(inner(dict(more).get(DOUBTED, {}), "valueQuantity")),
        unread=(*unread, *uncounted_in(dosage)),
    )


def schedule_of(dosage: Mapping[str, Any]) -> tuple[Frequency | None, int, int]:
    """A Dosage's frequency, its doses on a day, and the days from one such day to the next."""
    times, every, _ = rate_of(dosage)
    if is_as_needed(dosage):
        return Frequency.AS_NEEDED, times, every if times else 1
    if is_once(dosage):
        return Frequency.ONCE, 1, 1
    return (interval_of(every) or Frequency.DAILY, times, every) if times else (None, 0, 1)


def _minutes_in(repeat: Mapping[str, Any]) -> int:
    return int(figure(repeat.get("duration"))) if repeat.get("durationUnit") == "min" else 0


def _days_in(repeat: Mapping[str, Any]) -> int:
    """The length of a dosage by its own bounds; 0 if it has none."""
    period = inner(repeat, "boundsPeriod")
    first, last = (
        fhir_date_start(text_or_empty(period.get(name))[:10]) for name in ("start", "end")
    )
    if first and last:
        return (last - first).days + 1
    return supply_days({"daysSupply": repeat.get("boundsDuration")}) or 0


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
        _coded(one, phase) == _coded(other, phase) and _days(one, phase) == _days(other, phase)
        for one, other, phase in zip(theirs, ours, phases, strict=False)
    )


def is_unedited(members: Mapping[str, Any], order: MedicineOrder) -> bool:
    """Whether a record's Dosages are still as p2pmed writes them for ``order``.

    A program that corrects a dosage keeps the record's extensions, so those do not tell.
    """
    theirs, ours = dosages_of(members), dosages_json(order) or []
    if len(theirs) != len(ours):
        return False
    said = zip(theirs, ours, _parts(order), order.schedule() or [""], strict=False)
    return all(
        _coded(one, phase) == _coded(other, phase)
        and _has_our_text(one, other, schedule)
        # A pharmacy may hand out a part of the days.
        and (_days(one, phase) == phase.days or fills_order(members))
        for one, other, (phase, _, _), schedule in said
    )


def _has_our_text(dosage: Mapping[str, Any], ours: Mapping[str, Any], schedule: str) -> bool:
    text = words_of(dosage, "text")
    return text in ("", text_or_empty(ours.get("text"))) or (
        isinstance(text, Sentence) and schedule in text
    )


def _days(dosage: Mapping[str, Any], phase: MedicineOrder) -> int | None:
    repeat = repeat_in(dosage)
    is_ended = "end" in inner(repeat, "boundsPeriod") or "boundsDuration" in repeat
    return (_days_in(repeat) or None) if is_ended else phase.days


def _coded(dosage: Mapping[str, Any], phase: MedicineOrder) -> dict[str, Any]:
    """A Dosage without its words, and with one spelling for all that mean the same."""
    timing, rates = inner(dosage, "timing"), json_objects(dosage.get("doseAndRate"))
    needed = dosage.get("asNeededBoolean") is True
    found = _but(dosage, *_TEXT_MEMBERS) | {
        "extension": [e for e in json_objects(dosage.get("extension")) if e.get("url") == ADDED_TO],
        "asNeededBoolean": needed,
        "additionalInstruction": dosage.get("additionalInstruction", _on_one_day(phase)),
        "route": route_of(dosage) or dosage.get("route") or phase.route,
        "timing": _but(timing, "id", "repeat", "code" if _is_plain_code(dosage) else ""),
        "doseAndRate": [_as_texts(_but(each, "id", "type", "doseQuantity")) for each in rates],
        "dose": [_amount_of(inner(each, "doseQuantity"), phase) for each in rates],
    }
    return found | {"repeat": _coded_repeat(dosage)}


def _is_plain_code(dosage: Mapping[str, Any]) -> bool:
    """Whether a Timing's code, such as ``BID``, and its text say how often and no more."""
    code = inner(inner(dosage, "timing"), "code")
    if not coded_repeat(dosage) or {"AM", "PM", "BED"}.intersection(concept_codes(code)):
        return False
    return (
        "text" not in code or frequency_in(text_or_empty(code["text"]))[1] == rate_of(dosage).times
    )


def _as_texts(value: Any) -> Any:
    """A stored number is read as its digits, and one that is about to be written is not."""
    if isinstance(value, dict):
        return {name: _as_texts(each) for name, each in value.items()}
    return str(value)


def _but(members: Mapping[str, Any], *names: str) -> dict[str, Any]:
    return {name: each for name, each in members.items() if name not in names}


def _amount_of(quantity: Mapping[str, Any], phase: MedicineOrder) -> tuple[Any, ...]:
    """500 mg are one tablet of 500 mg."""
    number, unit = figure(quantity.get("value")), dose_unit(unit_word(quantity), phase.product)
    units = unit and phase.product.units(Dose(number, unit))
    return quantity.get("comparator"), units or (number, unit)


def _coded_repeat(dosage: Mapping[str, Any]) -> Any:
    """Every 8 hours is 3 times a day, unless that is the least gap between doses as needed."""
    repeat = {**coded_repeat(dosage), **repeat_in(dosage)}
    has_gap = is_as_needed(dosage) and 0 < period_days(repeat) < 1
    rest = _as_texts(_but(repeat, "id", *RATE, *_BOUNDS))
    return rest, rate_of(dosage), has_gap, uncounted_in(dosage)
