"""Copy the coded doses of a record that does not say its product. Pure.

Such a record is another program's, or an earlier release's. Rule: no number becomes a text here.
A range counts by its upper end, which suits a check; ``dosage.is_understood`` tells whether the
order says all that the record does.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Any, NamedTuple, TypeAlias

from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.dose_timing import figure, rate_of, repeat_in
from p2pmed.medical.patient.chart import says_lasting, supply_days
from p2pmed.medical.supply.medicines.dosing.dosage import (
    ADDED_TO,
    STEPS_MAX,
    are_numbered,
    dose_quantity,
    given_dosages,
    route_of,
    schedule_of,
    uncounted_in,
    unit_word,
    with_times_of_day,
)
from p2pmed.medical.supply.medicines.dosing.notations import ONCE_ONLY
from p2pmed.medical.supply.medicines.dosing.quantities import json_decimal
from p2pmed.medical.supply.medicines.order_reader import MedicineLookup, read_part, with_dose
from p2pmed.medical.supply.medicines.order_values import MedicationOrder
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import Frequency, MedicineOrder
from p2pmed.medical.supply.medicines.parts import Part
from p2pmed.values import replace

Members: TypeAlias = Mapping[str, Any]


class CodedDose(NamedTuple):
    """The number of a Dosage, and the word or code of its unit."""

    number: int | Decimal
    unit: str


def without_doses(members: Members, name: str) -> MedicationOrder:
    """What a record codes beside its doses and their times."""
    dosages = given_dosages(members) or [{}]
    mixed = (e for e in json_objects(dosages[0].get("extension")) if e.get("url") == ADDED_TO)
    return MedicationOrder(
        medicine=name,
        days=supply_days(members) or 0,
        lasting=says_lasting(members),
        route=route_of(dosages[0]) or "",
        added_to=text_or_empty(next(mixed, {}).get("valueString")),
        directions=text_or_empty(dosages[-1].get("patientInstruction")),
    )


def copied_order(
    members: Members, name: str, row_of: MedicineLookup, *, is_old: bool
) -> ProductOrder | None:
    """The order of one coded dose, of times of day, or of numbered steps; else ``None``."""
    dosages = given_dosages(members)
    doses = [*filter(None, map(_dose_in, dosages))]
    if not doses or len(doses) < len(dosages):
        return None
    said = replace(without_doses(members, name), dose=doses[0].number, unit=doses[0].unit)
    read = read_part(Part(_timed(said, dosages[0])), row_of, is_old=is_old)
    if dosages[1:]:
        each = [with_dose(read.order, *dose).dose for dose in doses]
        if order := with_times_of_day(read.order, dosages, each):
            return replace(read, order=order)
        if not _are_steps(dosages, said.days):
            return None
    return replace(read, order=_with_steps(read.order, dosages[1:], doses[1:]))


def each_dosage(members: Members) -> list[Members]:
    """The record once for each of its Dosages, to check those that make no one order."""
    steps = json_objects(members.get("dosageInstruction"))[:STEPS_MAX]
    return [{**members, "dosageInstruction": [each]} for each in steps]


def _timed(said: MedicationOrder, dosage: Members) -> MedicationOrder:
    frequency, times, every = schedule_of(dosage)
    if frequency is Frequency.ONCE:  # its supply makes no daily dose of it
        return replace(said, frequency=ONCE_ONLY if said.days > 1 else frequency)
    named = "" if frequency in (None, Frequency.DAILY) else frequency
    return replace(said, times=times, every=every, frequency=named, unread=uncounted_in(dosage))


def _dose_in(dosage: Members) -> CodedDose | None:
    dose = dose_quantity(dosage)
    number, unit = figure(dose.get("value")), unit_word(dose)
    return CodedDose(json_decimal(number), unit) if number else None


def _days_of(dosage: Members) -> int:
    return supply_days({"daysSupply": repeat_in(dosage).get("boundsDuration")}) or 0


def _are_steps(dosages: Sequence[Members], days: int) -> bool:
    """Whether they are numbered, share their interval, and have days that fit into the supply's."""
    later, intervals = [*map(_days_of, dosages[1:])], {rate_of(each).every for each in dosages}
    return are_numbered(dosages) and len(intervals) == 1 and all(later) and sum(later) < days


def _with_steps(
    order: MedicineOrder, dosages: Sequence[Members], doses: Sequence[CodedDose]
) -> MedicineOrder:
    steps, step = list[MedicineOrder](), replace(order, quantity=0, instruction="", unread=())
    for dosage, dose in zip(dosages, doses, strict=True):
        step = replace(step, times=rate_of(dosage).times, days=_days_of(dosage))
        steps.append(with_dose(step, *dose))
    words = (*order.unread, *filter(None, (each.unread_dose for each in steps)))
    return replace(order, steps=tuple(steps), unread=tuple(dict.fromkeys(words)))
