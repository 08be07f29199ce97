"""The one adapter for what a record says only in words. Pure.

That is a dose without a code, as 0.1.0 to 0.6.0 and other programs write some, and a prescription's
label. Only ``stored_medication.py`` and ``prescriptions/fhir.py`` ask it. Nothing stored is
rewritten.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical.fhir.display.parts import json_objects, member_text, one_line, text_or_empty
from p2pmed.medical.fhir.dose_timing import rate_of
from p2pmed.medical.patient.chart import ORDERED, dosages_of
from p2pmed.medical.supply.medicines.dosing.coded_doses import without_doses
from p2pmed.medical.supply.medicines.dosing.dosage import given_dosages
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.earlier.old_orders import part_of
from p2pmed.medical.supply.medicines.forms import Route
from p2pmed.medical.supply.medicines.order_reader import (
    MedicineLookup,
    counted_in,
    read_dosage,
    read_part,
)
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import (
    ONE_COURSE,
    UNTIL_STOPPED,
    Frequency,
    MedicineOrder,
)
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.wishes import (
    ANY_DOSE,
    DIRECTIONS,
    Wish,
    read_line,
    read_schedule,
)
from p2pmed.sentences import Sentence
from p2pmed.values import replace

ADDED_IN_WORDS: Final = re.compile(r", added to (.+?)(?:,| for \d+ days|$)")
"""The same in the record of a scanned pack, which has its dose in words."""
TEXT_CHARS_MAX: Final = 200
"""A longer text beside a coded dose is prose, and is not read."""
_START: Final = re.compile(r"from (\d{4}-\d\d-\d\d)")
_STEP: Final = re.compile(r"(?:^(?:from [\d-]{10}, )?|; then )([^;]+?) for (\d{1,3}) days?")


def read_record(members: Mapping[str, Any], name: str, row_of: MedicineLookup) -> ProductOrder:
    """The order of a record called ``name`` whose doses are not coded."""
    wish = wish_in(members, name)
    # Its directions are no dose here: ``wish_in`` has looked for one in them.
    read = read_part(part_of(replace(wish, directions="")), row_of, is_old=True)
    return replace(read, order=replace(read.order, instruction=one_line(wish.directions)))


def is_line(name: str) -> bool:
    """Whether a record's name has the figures of a typed line."""
    return read_line(Wish(medicine=name)).medicine != name


def days_in(name: str, row_of: MedicineLookup) -> int:
    """For how many days a typed line alone supplies; 0 if it does not say."""
    return read_part(part_of(Wish(medicine=name)), row_of, is_old=True).order.supply_days


def as_written(members: Mapping[str, Any], order: MedicineOrder) -> MedicineOrder:
    """A record's order with all that only its text says: the writer's own words, and a start."""
    if order.dose and members.get("resourceType") != ORDERED and is_free_text(members):
        return order
    own = {*order.schedule(), *order.remarks()} - {order.instruction}
    said = (*further_directions(members).split(", "), *order.instruction.split(", "))
    text = ", ".join(each for each in dict.fromkeys(said) if each and each not in own)
    texts = (text_or_empty(each.get("text")) for each in dosages_of(members))
    return replace(order, instruction=text, start=order.start or _start_in(", ".join(texts)))


def is_free_text(members: Mapping[str, Any]) -> bool:
    """Whether a record's dosage is in p2pmed's own sentences."""
    dosages = json_objects(members.get("dosageInstruction"))
    return any(isinstance(member_text(each, "text"), Sentence) for each in dosages)


def says_only(text: str, order: MedicineOrder) -> bool:
    """Whether a Dosage's text is empty, or is read to its last word as just ``order``."""
    text = " ".join(text.split()).removesuffix(order.instruction).strip(" ,.，。")
    if not text or text.casefold() in map(str.casefold, order.schedule()):
        return True
    said = _dosage_in(text)
    if said is None:
        return False
    read = read_dosage(replace(said, days=said.days or order.days), order.product)
    names = ("dose", "evening", "frequency", "times", "every", "days", "unread")
    return all(getattr(read, name) == getattr(order, name) for name in names)


def with_larger_text(order: MedicineOrder, members: Mapping[str, Any]) -> MedicineOrder:
    """A coded daily order with the dose and times of its text, if those make more in a day.

    The chart shows both, and nobody knows which the patient follows: as of a range, the most.
    """
    texts = [text_or_empty(each.get("text")) for each in given_dosages(members)]
    text = " ".join(texts[0].split()).strip(" .。") if len(texts) == 1 else ""
    if not (0 < len(text) <= TEXT_CHARS_MAX and _is_each_day(order)):
        return order
    with suppress(*INPUT_ERRORS):  # words that do not fit the product say no other amount
        read = read_dosage(_text_beside(text, order.dose_words), order.product)
        if _is_each_day(read) and _is_more(read, order):
            return replace(order, dose=read.dose, times=read.times)
    return order


def _text_beside(text: str, dose: str) -> MedicationOrder:
    """The dose and times in a Dosage's text; with the coded ``dose`` if it says only how often."""
    line, said = read_line(Wish(medicine=text)), MedicationOrder(medicine="Medicine", dose=dose)
    if line.times > 1:  # among other words, "8 tablets a day" may be a limit, and no dose
        return replace(said, dose=line.dose or dose, times=line.times)
    return _dosage_in(text) or replace(said, frequency=text)


def _is_each_day(order: MedicineOrder) -> bool:
    """Whether it is one dose, a known number of times on every day."""
    is_daily = order.frequency in (Frequency.DAILY, Frequency.AS_NEEDED) and order.every == 1
    return bool(is_daily and order.dose and order.times and not order.varies)


def _is_more(one: MedicineOrder, other: MedicineOrder) -> bool:
    if other.dose is None:
        return False
    more, less = (each.counted_in(other.dose.unit)[1] for each in (one, other))
    return more is not None and less is not None and more > less


def _dosage_in(text: str) -> MedicationOrder | None:
    """A text as the end of a typed line, or as the words of the two fields for dose and times."""
    name = "Medicine 1 mg"  # a strength, so that no dose is taken for one
    line = read_line(Wish(medicine=f"{name}, {text}"))
    if line.medicine == name and line.dose and not line.quantity:
        return MedicationOrder(medicine=name, dose=line.dose, times=line.times, days=line.days)
    dose, *often = map(str.strip, re.split(", |，", text.removeprefix("每次")))
    return (
        MedicationOrder(medicine=name, dose=dose, frequency=often[0]) if len(often) == 1 else None
    )


def read_label(
    medicine: str, unit: Unit, dose: tuple[str, int, int], directions: str, row: Medicine | None
) -> MedicineOrder:
    """The order of a prescription's label: in its dose, times and interval, or its directions."""
    wish, (much, times, every) = Wish(medicine=medicine), dose
    if much:
        wish = replace(wish, dose=f"{much} {unit}", times=times, every=every)
    return counted_in(part_of(with_directions(wish, directions)).order, unit, row)


def read_steps(medicine: str, unit: Unit, directions: str) -> MedicineOrder | None:
    """The taper with which a label's directions begin, if they have one."""
    text = directions.replace("\u00a0", " ")
    phases = [
        replace(read_label(medicine, unit, ("", 0, 1), said, None), days=int(days))
        for said, days in _STEP.findall(text)
    ]
    if not phases[1:]:
        return None
    whole, days = read_label(medicine, unit, ("", 0, 1), text, None), sum(e.days for e in phases)
    start = _start_in(text.partition(", ")[0])  # a later date is in the prescriber's own words
    rest: Any = {"route": whole.route, "lasting": whole.lasting, "start": start}
    return replace(phases[0], steps=tuple(phases[1:]), days=days, **rest)


def wish_in(members: Mapping[str, Any], name: str) -> Wish:
    """The fields of a record's order, with the dose that its only Dosage says in words."""
    said, dosages = without_doses(members, name), given_dosages(members)
    bag = None if dosages else ADDED_IN_WORDS.search(name)
    wish = Wish(
        medicine=name,
        days=said.days,
        lasting=said.lasting,
        route=said.route,
        added_to=bag[1] if bag else said.added_to,
        directions=said.directions,
    )
    return _in_words(wish, dosages[0]) if len(dosages) == 1 else wish


def _in_words(wish: Wish, dosage: Mapping[str, Any]) -> Wish:
    """An order whose dose is no number. Only our own sentence shows which words are the dose."""
    text = member_text(dosage, "text")
    if not isinstance(text, Sentence) or DIRECTIONS.match(text):
        return with_directions(wish, text)
    wish = with_directions(wish, text, ANY_DOSE)
    times, every, _ = rate_of(dosage)
    return wish if wish.dose else replace(wish, times=times, every=every)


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
    texts = [member_text(each, "text") for each in dosages_of(members)]
    form = ANY_DOSE if [type(each) for each in texts] == [Sentence] else DIRECTIONS
    text = "; ".join(filter(None, texts)).replace("\u00a0", " ")
    schedule, known = form.match(text), {UNTIL_STOPPED, ONE_COURSE}
    known |= {each.words() for each in Route}
    parts = text[schedule.end() if schedule else 0 :].split(", ")
    return ", ".join(each for each in parts if each not in known and not _START.fullmatch(each))


def _start_in(text: str) -> str:
    """The ISO date of the first dose in a prescription's directions; empty if they have none."""
    return next((said[1] for e in text.split(", ") if (said := _START.fullmatch(e))), "")
