"""Copy the coded doses of a record that does not say its product. Pure.

Such a record is another program's, or an earlier release's. Rule: no number becomes a text here.
A range counts by its upper end, which suits a check; ``dosage.is_understood`` tells whether the
order says all that the record does.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from decimal import Decimal
from math import ceil
from typing import Any, NamedTuple, TypeAlias

from p2pmed.medical.fhir.display.codes import codes_in
from p2pmed.medical.fhir.display.parts import objects, plain
from p2pmed.medical.patient.chart.treatments import says_lasting, supply_days
from p2pmed.medical.supply.medicines.dosage import (
    ADDED_TO,
    DAYS_IN,
    STEPS_MAX,
    figure,
    inner,
    unit_word,
)
from p2pmed.medical.supply.medicines.forms import Route
from p2pmed.medical.supply.medicines.notations import ONCE_ONLY
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.medical.supply.medicines.ordered import Ordered
from p2pmed.medical.supply.medicines.orders import Frequency, MedicineOrder, interval_of
from p2pmed.medical.supply.medicines.parts import Part
from p2pmed.medical.supply.medicines.quantities import decimal
from p2pmed.medical.supply.medicines.reading import RowOf, read_part, with_dose, with_evening
from p2pmed.values import replace

Members: TypeAlias = Mapping[str, Any]


class CodedDose(NamedTuple):
    """The number of a Dosage, and the word or code of its unit."""

    number: int | Decimal
    unit: str


def given_dosages(members: Members) -> list[dict[str, Any]]:
    """The Dosages of an order, a statement, or what was handed out or administered."""
    given = members.get("dosageInstruction") or members.get("dosage")
    return [*objects(given if isinstance(given, list) else [given])]


def without_doses(members: Members, name: str) -> MedicationOrder:
    """What a record codes beside its doses and their times."""
    dosages = given_dosages(members) or [{}]
    routes = (each for each in Route if each.snomed in codes_in(dosages[0].get("route")))
    mixed = (e for e in objects(dosages[0].get("extension")) if e.get("url") == ADDED_TO)
    return MedicationOrder(
        medicine=name,
        days=supply_days(members) or 0,
        lasting=says_lasting(members),
        route=next(routes, ""),
        added_to=plain(next(mixed, {}).get("valueString")),
        directions=plain(dosages[-1].get("patientInstruction")),
    )


def copied_order(members: Members, name: str, row_of: RowOf, *, is_old: bool) -> Ordered | None:
    """The order of one coded dose, of morning and evening, or of numbered steps; else ``None``."""
    dosages = given_dosages(members)
    doses = [*filter(None, map(_dose_in, dosages))]
    if not doses or len(doses) < len(dosages):
        return None
    said = replace(without_doses(members, name), dose=doses[0].number, unit=doses[0].unit)
    if [repeat_in(each).get("when") for each in dosages] == [["MORN"], ["EVE"]]:
        said = replace(said, frequency=Frequency.MORNING_AND_EVENING)
        read = read_part(Part(said), row_of, is_old=is_old)
        first = replace(read.order, evening=None)
        return replace(read, order=with_evening(first, with_dose(first, *doses[1])))
    if dosages[1:] and not _are_steps(dosages, said.days):
        return None
    read = read_part(Part(_timed(said, dosages[0])), row_of, is_old=is_old)
    return replace(read, order=_with_steps(read.order, dosages[1:], doses[1:]))


def each_dosage(members: Members) -> list[Members]:
    """The record once for each of its Dosages, to check those that make no one order."""
    steps = objects(members.get("dosageInstruction"))[:STEPS_MAX]
    return [{**members, "dosageInstruction": [each]} for each in steps]


def repeat_in(dosage: Members) -> Members:
    """A Dosage's ``timing.repeat``."""
    return inner(inner(dosage, "timing"), "repeat")


def timing_in(dosage: Members) -> tuple[int, int]:
    """The most doses on a day, and the days from one such day to the next."""
    repeat = repeat_in(dosage)
    count = figure(repeat.get("frequencyMax")) or figure(repeat.get("frequency")) or 1
    days = figure(repeat.get("period")) * DAYS_IN.get(plain(repeat.get("periodUnit")), 0)
    if not days:
        return 0, 1
    return (ceil(count / days), 1) if days < 1 else (ceil(count), int(days))


def _timed(said: MedicationOrder, dosage: Members) -> MedicationOrder:
    times, every = timing_in(dosage)
    is_once = figure(repeat_in(dosage).get("count")) == 1 or "dose" in dosage
    needed = dosage.get("asNeededBoolean") is True or "asNeededCodeableConcept" in dosage
    once = ONCE_ONLY if said.days > 1 else Frequency.ONCE  # its supply makes no daily dose of it
    frequency = Frequency.AS_NEEDED if needed else once if is_once else interval_of(every)
    return replace(said, times=times, every=every, frequency=frequency or "")


def _dose_in(dosage: Members) -> CodedDose | None:
    rate = next(iter(objects(dosage.get("doseAndRate"))), {})
    dose = inner(rate, "doseQuantity") or inner(inner(rate, "doseRange"), "high")
    dose = dose or inner(dosage, "dose")
    number, unit = figure(dose.get("value")), unit_word(dose)
    return CodedDose(decimal(number), unit) if number else None


def _days_of(dosage: Members) -> int:
    return supply_days({"daysSupply": repeat_in(dosage).get("boundsDuration")}) or 0


def _are_steps(dosages: Sequence[Members], days: int) -> bool:
    """Whether they are numbered, share their interval, and have days that fit into the supply's."""
    numbers, later = [str(each.get("sequence")) for each in dosages], [*map(_days_of, dosages[1:])]
    is_numbered = numbers == [*map(str, range(1, len(dosages) + 1))]
    intervals = {timing_in(each)[1] for each in dosages}
    return is_numbered and len(intervals) == 1 and all(later) and sum(later) < days


def _with_steps(
    order: MedicineOrder, dosages: Sequence[Members], doses: Sequence[CodedDose]
) -> MedicineOrder:
    steps, step = list[MedicineOrder](), replace(order, quantity=0, instruction="", unread=())
    for dosage, dose in zip(dosages, doses, strict=True):
        step = replace(step, times=timing_in(dosage)[0] or step.times, days=_days_of(dosage))
        steps.append(with_dose(step, *dose))
    words = (*order.unread, *filter(None, (each.unread_dose for each in steps)))
    return replace(order, steps=tuple(steps), unread=tuple(dict.fromkeys(words)))
