"""The one adapter for records that do not say their product: it reads their words. Pure.

Those are all records of 0.1.0 to 0.6.0, other programs', and a prescription's label alone.
Only ``stored.py`` and ``prescriptions/fhir.py`` ask it. Nothing stored is rewritten.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from math import ceil
from typing import Any, Final

from p2pmed.medical.catalogue.medicines import codes_of
from p2pmed.medical.fhir.display.codes import codes_in, concept_text
from p2pmed.medical.fhir.display.parts import objects, one_line, plain, worded
from p2pmed.medical.patient.chart.medicines import MEDICINE, ORDERED, dosages_of
from p2pmed.medical.patient.chart.treatments import says_lasting, start_of, supply_days
from p2pmed.medical.record.access.recall_contacts import MEDICINE as LIST
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosage import ADDED_TO, DAYS_IN, STEPS_MAX, figure, inner
from p2pmed.medical.supply.medicines.forms import Route
from p2pmed.medical.supply.medicines.ordered import Ordered
from p2pmed.medical.supply.medicines.orders import (
    ONE_COURSE,
    UNTIL_STOPPED,
    Frequency,
    MedicineOrder,
    interval_of,
)
from p2pmed.medical.supply.medicines.quantities import Unit, spelled
from p2pmed.medical.supply.medicines.reading import RowOf, counted_in, read_name, read_part
from p2pmed.medical.supply.medicines.released import part_of
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.wishes import (
    ANY_DOSE,
    DIRECTIONS,
    LaterDose,
    Wish,
    read_line,
    read_schedule,
)
from p2pmed.sentences import Sentence
from p2pmed.values import replace

NAME_CHARS_MAX: Final = 200
ADDED_IN_WORDS: Final = re.compile(r", added to (.+?)(?:,| for \d+ days|$)")
"""The same in the record of a scanned pack, which has its dose in words."""
_START: Final = re.compile(r"from (\d{4}-\d\d-\d\d)")


def read_record(members: Mapping[str, Any], name: str, row_of: RowOf | None) -> Ordered:
    """The order of a record called ``name``; ``row_of`` finds what the starter list lacks."""
    rows, short = starter.medicines_by_code(), " ".join(name[:NAME_CHARS_MAX].split())
    coded = next(filter(None, map(rows.get, codes_of(members.get(MEDICINE), LIST))), None)

    def listed(text: str, unit: Unit | None) -> Medicine | None:
        if coded is None:
            return row_of(text, unit) if row_of else None
        is_line = text == short and read_line(Wish(medicine=text)).medicine != text
        return None if is_line and text != coded.name else coded

    read = _read(wish_in(members, short), listed)
    in_line = {"quantity"} - members.keys()
    if read.is_line and not dosages_of(members):
        has_own_days = read_name(short, listed).order.supply_days == read.order.supply_days
        in_line |= {"dosage", "days"} if has_own_days else {"dosage"}
    order = replace(read.order, start=start_of(members))
    return replace(read, order=order, in_line=frozenset(in_line))


def _read(wish: Wish, row_of: RowOf) -> Ordered:
    """Its directions are no dose here: ``wish_in`` has looked for one in them."""
    read = read_part(part_of(replace(wish, directions="")), row_of)
    return replace(read, order=replace(read.order, instruction=one_line(wish.directions)))


def read_doses(members: Mapping[str, Any], name: str, row_of: RowOf) -> list[Ordered]:
    """The doses of a resource as orders, each to be checked; none if it has no dose."""
    return [_read(each, row_of) for each in wishes_in(members, name)]


def as_written(members: Mapping[str, Any], order: MedicineOrder) -> MedicineOrder:
    """A record's order with all that only its text says: the writer's own words, and a start."""
    if order.dose and members.get("resourceType") != ORDERED and is_worded(members):
        return order
    own = {*order.schedule(), *order.remarks()} - {order.instruction}
    said = (*further_directions(members).split(", "), *order.instruction.split(", "))
    words = ", ".join(each for each in dict.fromkeys(said) if each and each not in own)
    texts = (plain(each.get("text")) for each in dosages_of(members))
    return replace(order, instruction=words, start=order.start or _start_in(", ".join(texts)))


def is_worded(members: Mapping[str, Any]) -> bool:
    """Whether a record's dosage is in p2pmed's own sentences."""
    dosages = objects(members.get("dosageInstruction"))
    return any(isinstance(worded(each, "text"), Sentence) for each in dosages)


def read_label(
    medicine: str, unit: Unit, dose: tuple[str, int, int], directions: str, row: Medicine | None
) -> MedicineOrder:
    """The order of a prescription's label: in its dose, times and interval, or its directions."""
    wish, (much, times, every) = Wish(medicine=medicine), dose
    if much:
        wish = replace(wish, dose=f"{much} {unit}", times=times, every=every)
    return counted_in(part_of(with_directions(wish, directions)).order, unit, row)


def wish_in(members: Mapping[str, Any], name: str = "") -> Wish:
    """The fields of the order that a FHIR resource records, whichever program wrote it."""
    name = name or concept_text(members.get("medicationCodeableConcept"))
    given = members.get("dosageInstruction") or members.get("dosage")
    dosages = objects(given if isinstance(given, list) else [given])
    wish = Wish(medicine=name, days=supply_days(members) or 0, lasting=says_lasting(members))
    if not dosages:
        bag = ADDED_IN_WORDS.search(name)
        return replace(wish, added_to=bag[1]) if bag else wish
    first = dosages[0]
    routes = (each for each in Route if each.snomed in codes_in(first.get("route")))
    mixed = (e for e in objects(first.get("extension")) if e.get("url") == ADDED_TO)
    wish = replace(wish, route=next(routes, ""), added_to=plain(next(mixed, {}).get("valueString")))
    wish = replace(wish, directions=plain(dosages[-1].get("patientInstruction")))
    return _with_doses(wish, dosages)


def _with_doses(wish: Wish, dosages: Sequence[Mapping[str, Any]]) -> Wish:
    first, doses = dosages[0], [_dose_in(each) for each in dosages]
    repeats = [inner(inner(each, "timing"), "repeat") for each in dosages]
    if [each.get("when") for each in repeats] == [["MORN"], ["EVE"]] and all(doses):
        return replace(wish, dose=doses[0], evening=doses[1])
    wish = replace(wish, steps=_steps(dosages, wish.days))
    if len(dosages) > 1 and not wish.steps:  # another program's steps, or more parts of a day
        return wish
    if not doses[0]:
        return _in_words(wish, worded(first, "text"), repeats[0])
    return _with_timing(replace(wish, dose=doses[0]), first, repeats[0])


def _with_timing(wish: Wish, first: Mapping[str, Any], repeat: Mapping[str, Any]) -> Wish:
    times, every = _timing(repeat)
    is_once = figure(repeat.get("count")) == 1 or "dose" in first
    needed = first.get("asNeededBoolean") is True or "asNeededCodeableConcept" in first
    frequency = Frequency.AS_NEEDED if needed else Frequency.ONCE if is_once else _picked(every)
    return replace(wish, times=times, every=every, frequency=frequency)


def _in_words(wish: Wish, text: str, repeat: Mapping[str, Any]) -> Wish:
    """An order whose dose is no number. Only our own sentence shows which words are the dose."""
    if not isinstance(text, Sentence) or DIRECTIONS.match(text):
        return with_directions(wish, text)
    wish = with_directions(wish, text, ANY_DOSE)
    times, every = _timing(repeat)
    return wish if wish.dose else replace(wish, times=times, every=every)


def _steps(dosages: Sequence[Mapping[str, Any]], days: int) -> tuple[LaterDose, ...]:
    """The later doses, if they are numbered, and have days that fit into the supply's."""
    repeats = [inner(inner(each, "timing"), "repeat") for each in dosages]
    steps = tuple(
        LaterDose(_dose_in(each), supply_days({"daysSupply": r.get("boundsDuration")}) or 0, times)
        for each, r in zip(dosages[1:], repeats[1:], strict=True)
        for times, every in [_timing(r)]
        if every == _timing(repeats[0])[1]
    )
    is_numbered = _sequences(dosages) == [*map(str, range(1, len(steps) + 2))]
    is_whole = all(each.dose and each.days for each in steps) and bool(_dose_in(dosages[0]))
    return steps if is_numbered and is_whole and sum(e.days for e in steps) < days else ()


def _sequences(dosages: Sequence[Mapping[str, Any]]) -> list[str]:
    return [str(each.get("sequence")) for each in dosages]


def wishes_in(members: Mapping[str, Any], name: str) -> list[Wish]:
    """The doses of a resource as orders; of several steps each by itself, and none without any."""
    if (wish := wish_in(members, name)).dose:
        return [wish]
    steps = objects(members.get("dosageInstruction"))[:STEPS_MAX]
    wishes = (wish_in({**members, "dosageInstruction": [each]}, name) for each in steps)
    return [each for each in dict.fromkeys(wishes) if each.dose]


def with_directions(wish: Wish, text: str, form: re.Pattern[str] = DIRECTIONS) -> Wish:
    """A wish with what ``MedicineOrder.directions`` has said; other words change nothing."""
    parts = text.replace("\u00a0", " ").split(", ")
    route = next((each.value for each in Route if each.words() in parts), wish.route)
    lasting = False if ONE_COURSE in parts else UNTIL_STOPPED in parts or wish.lasting
    wish = replace(wish, route=route, lasting=lasting)
    said = None if wish.dose else form.match(", ".join(parts))
    return read_schedule(wish, said) if said else wish


def further_directions(members: Mapping[str, Any]) -> str:
    """Extract a dosage's free-text directions other than dose, schedule, route and start date."""
    texts = [worded(each, "text") for each in dosages_of(members)]
    form = ANY_DOSE if [type(each) for each in texts] == [Sentence] else DIRECTIONS
    text = "; ".join(filter(None, texts)).replace("\u00a0", " ")
    schedule, known = form.match(text), {UNTIL_STOPPED, ONE_COURSE}
    known |= {each.words() for each in Route}
    parts = text[schedule.end() if schedule else 0 :].split(", ")
    return ", ".join(each for each in parts if each not in known and not _START.fullmatch(each))


def _start_in(text: str) -> str:
    """The ISO date of the first dose in a prescription's directions; empty if they have none."""
    return next((said[1] for e in text.split(", ") if (said := _START.fullmatch(e))), "")


def _picked(every: int) -> str:
    return interval_of(every) or ""


def _dose_in(dosage: Mapping[str, Any]) -> str:
    """Of a range, its upper end."""
    rate = next(iter(objects(dosage.get("doseAndRate"))), {})
    dose = inner(rate, "doseQuantity") or inner(inner(rate, "doseRange"), "high")
    dose = dose or inner(dosage, "dose")
    number, unit = figure(dose.get("value")), plain(dose.get("unit") or dose.get("code"))
    # Three decimals could be read as thousands.
    text = f"{spelled(number)}0" if re.search(r"\.\d{3}$", spelled(number)) else spelled(number)
    return f"{text} {unit}".strip() if number else ""


def _timing(repeat: Mapping[str, Any]) -> tuple[int, int]:
    """The most doses on a day, and the days from one such day to the next."""
    count = figure(repeat.get("frequencyMax")) or figure(repeat.get("frequency")) or 1
    days = figure(repeat.get("period")) * DAYS_IN.get(plain(repeat.get("periodUnit")), 0)
    if not days:
        return 0, 1
    return (ceil(count / days), 1) if days < 1 else (ceil(count), int(days))
