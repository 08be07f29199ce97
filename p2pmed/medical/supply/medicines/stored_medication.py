"""Reads the product, order and amount from a stored FHIR medication resource. Pure.

The visit's sheet, the claim and the safety checks all ask here. A record that says its product is
read by its codes and numbers. Of any other, ``coded_doses.py`` copies the doses, and
``old_records.py`` reads those that are only words. An amount that a record does not say is unknown.
"""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from fractions import Fraction
from itertools import cycle
from typing import Any, Final

from p2pmed.medical.catalogue.medicines import codes_of_system
from p2pmed.medical.earlier.stored_english import value_in_stored_text
from p2pmed.medical.fhir.display.codes import concept_sentence, concept_text
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.values import dosage_text, is_ingredient, quantity_text
from p2pmed.medical.fhir.json import decimal_of
from p2pmed.medical.fhir.repeats import cached_by_resource
from p2pmed.medical.patient.chart import (
    MEDICATION_FIELD,
    dosages_of,
    fhir_date_start,
    ordered_days,
    start_of,
)
from p2pmed.medical.record.access.recall_contacts import MEDICINE as LIST
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.checked_product import checked_of, product_in
from p2pmed.medical.supply.medicines.dosing.coded_doses import copied_order, each_dosage
from p2pmed.medical.supply.medicines.dosing.dosage import days_json, is_understood, order_from
from p2pmed.medical.supply.medicines.dosing.quantities import Unit, json_decimal
from p2pmed.medical.supply.medicines.dosing.salts import element_share
from p2pmed.medical.supply.medicines.earlier import old_records
from p2pmed.medical.supply.medicines.forms import Dose, Route
from p2pmed.medical.supply.medicines.order_reader import MedicineLookup
from p2pmed.medical.supply.medicines.order_values import DoseStep, MedicationOrder
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import INTERVALS, Frequency, Intake, MedicineOrder
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.values import Redacted, replace

PACK_SYSTEM: Final = "urn:p2pmed:pack"
"""Of a pack that a visit gave: its GTIN, a slash, and its serial."""
COUNT_MAX: Final = 10**9
NAME_CHARS_MAX: Final = 200
_OF_AN_ORDER: Final = (
    *(MEDICATION_FIELD, "dosage", "dosageInstruction", "daysSupply", "quantity"),
    *("extension", "courseOfTherapyType", "dispenseRequest"),
)
"""The FHIR elements that are read here. They are equal in each refill."""
_UNITS: Final = {unit.word(count): unit for unit in Unit for count in (1, 2)} | {"g": Unit.GRAM}


class StoredMedicine(Redacted, kw_only=True):
    """A medicine's product, order and amount, as read from a stored record."""

    name: str
    """The name as it was written, without the numbers of its pack."""
    product: str
    """The name without the figures of a typed line."""
    in_name: frozenset[str]
    """What its name says too: ``dosage``, ``days``, ``quantity``, or unread ``words``."""
    is_line: bool
    """Its name is a line that somebody typed with its figures."""
    is_coded: bool
    """The record says its product; else its words were read."""
    order: MedicineOrder
    substances: tuple[str, ...]
    """The substances in its row of the list."""
    directions: str
    """The record's own words, where the ``order`` has no dose."""
    quantity: int | None
    """How much was handed out; ``None`` if the record does not say, or it is no whole number."""
    weighed: Fraction | None
    """The exact amount of a formula's ingredient."""
    amount: str
    """The quantity in words, with its unit; empty if the record does not say."""
    gtin: str
    """The GTIN of a pack that was scanned in a visit."""

    @property
    def is_in_words(self) -> bool:
        """Whether the name holds directions that were not understood whole."""
        return "words" in self.in_name

    @property
    def intake(self) -> Intake:
        """The amount of each substance in a day's doses."""
        return self.order.intake(self.substances)


def medicine_order_in(
    members: Mapping[str, Any], name: str = "", row_of: MedicineLookup | None = None
) -> StoredMedicine:
    """Read the product, order and amount from a FHIR medication resource.

    ``row_of`` looks up a medicine that the starter list lacks.
    """
    packs = (e for e in json_objects(members.get("identifier")) if e.get("system") == PACK_SYSTEM)
    gtin = text_or_empty(next(packs, {}).get("value")).partition("/")[0]
    return _order_in(row_of, {e: members[e] for e in _OF_AN_ORDER if e in members}, name, gtin)


@cached_by_resource
def _order_in(
    row_of: MedicineLookup | None, members: Mapping[str, Any], name: str, gtin: str
) -> StoredMedicine:
    concept = members.get(MEDICATION_FIELD)
    name = (
        name
        or value_in_stored_text(concept_sentence(concept), "given", "drug")
        or concept_text(concept)
    )
    if coded := product_in(members):
        product = replace(coded.product, element=element_share(name, coded.product.strength))
        checked, order, typed = coded, order_from(members, product), coded.count
    else:
        read = _without_product(members, name, row_of)
        checked, order = checked_of(read), read.order
        is_read = read.is_line and not read.is_in_words
        typed = order.amount if is_read and not gtin else order.quantity
    quantity, amount = _amount(members.get("quantity"), typed, order.product.unit)
    return StoredMedicine(
        name=name,
        product=checked.name or name,
        in_name=checked.in_name,
        is_line=checked.is_line,
        is_coded=coded is not None,
        order=order,
        substances=checked.substances,
        directions="" if order.dose else dosage_text(members.get("dosageInstruction")),
        quantity=quantity,
        weighed=_weighed(members),
        amount=amount,
        gtin=gtin,
    )


def doses_in(members: Mapping[str, Any], name: str, row_of: MedicineLookup) -> list[ProductOrder]:
    """Each dose that another program's resource says was given, to be checked."""
    whole = _read(members, name, row_of)
    each = [whole] if _has_dose(whole) else (_read(e, name, row_of) for e in each_dosage(members))
    return [*dict.fromkeys(filter(_has_dose, each))]


def _has_dose(read: ProductOrder) -> bool:
    return read.entered.dose is not None


def _read(members: Mapping[str, Any], name: str, row_of: MedicineLookup) -> ProductOrder:
    """Coded doses are copied. The adapter reads a record without any, and another's own text."""
    is_old = old_records.is_free_text(members)
    copied = copied_order(members, name, row_of, is_old=is_old)
    if copied and not is_old:
        return replace(copied, order=old_records.with_larger_text(copied.order, members))
    return copied or old_records.read_record(members, name, row_of)


def _without_product(
    members: Mapping[str, Any], name: str, row_of: MedicineLookup | None
) -> ProductOrder:
    """The order of a record whose product is known only by its code or its name."""
    short = " ".join(name[:NAME_CHARS_MAX].split())
    listed = _rows_for(members, short, row_of)
    read, in_line = _read(members, short, listed), {"quantity"} - members.keys()
    if read.is_line and not dosages_of(members):
        has_own_days = old_records.days_in(short, listed) == read.order.supply_days
        in_line |= {"dosage", "days"} if has_own_days else {"dosage"}
    order = replace(read.order, start=start_of(members))
    return replace(read, order=order, in_line=frozenset(in_line))


def _rows_for(
    members: Mapping[str, Any], name: str, row_of: MedicineLookup | None
) -> MedicineLookup:
    """Finds a record's row by its code in the starter list, or else with ``row_of``."""
    rows = starter.medicines_by_code()
    coded = next(
        filter(None, map(rows.get, codes_of_system(members.get(MEDICATION_FIELD), LIST))), None
    )

    def listed(text: str, unit: Unit | None) -> Medicine | None:
        if coded is None:
            return row_of(text, unit) if row_of else None
        return None if text == name != coded.name and old_records.is_line(text) else coded

    return listed


def is_repeatable(members: Mapping[str, Any], stored: StoredMedicine) -> bool:
    """Whether an order says all that another program's dosage does, in its codes and its text."""
    order, texts = stored.order, [text_or_empty(each.get("text")) for each in dosages_of(members)]
    # Morning and evening are one phase, and the last Dosage has the order's directions.
    phases = (replace(each, instruction=order.instruction) for each in cycle(order.phases))
    return is_understood(members, order) and all(
        old_records.says_only(text, phase) for text, phase in zip(texts, phases, strict=False)
    )


def is_free_text(members: Mapping[str, Any]) -> bool:
    """Whether p2pmed has written a record's dosage."""
    return product_in(members) is not None or old_records.is_free_text(members)


def with_days(members: Mapping[str, Any]) -> Mapping[str, Any]:
    """A prescription's record as that of one supply."""
    days = ordered_days(members)
    return {**members, "daysSupply": days_json(days)} if days else members


def entered_in(
    members: Mapping[str, Any], name: str = "", row_of: MedicineLookup | None = None
) -> MedicationOrder:
    """The order that makes a record again, and says no more: a proposed amount is left open."""
    members = with_days(members)
    stored = medicine_order_in(members, name, row_of)
    is_whole = stored.is_coded or (not is_free_text(members) and is_repeatable(members, stored))
    order = stored.order if is_whole else old_records.as_written(members, stored.order)
    count = None if "quantity" in stored.in_name else stored.quantity
    if stored.is_line and "dosage" in stored.in_name:  # a typed line says its dose itself
        days = 0 if "days" in stored.in_name else order.days
        return MedicationOrder(
            medicine=_named(stored), days=days, amount=count, lasting=order.lasting
        )
    amount = None if count == (order.proposed or None) else count
    return replace(as_entered(_named(stored), order), amount=amount)


def _named(stored: StoredMedicine) -> str:
    """A pack's name goes on with its dose; a line is kept whole."""
    return str(stored.name if stored.is_line else stored.product)


def as_entered(medicine: str, order: MedicineOrder) -> MedicationOrder:
    """The fields of which the reader makes ``order`` again, without its amount."""
    first, *steps = order.phases
    implied = Route.IV if order.added_to else order.product.only_route
    later = (
        DoseStep(dose=_dose(e, order.dose), days=e.days, times=e.times * (e.times != before.times))
        for before, e in zip(order.phases, steps, strict=False)
    )
    return MedicationOrder(
        medicine=medicine,
        dose=order.slots_text or _dose(order, order.dose),
        unit=order.dose.unit if order.dose else "",
        evening_dose=_number(order.evening, order.dose) if order.evening else None,
        route=order.route if order.route and order.route is not implied else "",
        lasting=order.lasting,
        start=fhir_date_start(order.start) if len(order.start) == len("2027-03-31") else None,
        added_to=order.added_to,
        directions=order.instruction,
        skin_test=order.skin_test,
        minutes=order.minutes,
        unread=order.unread,
        has_unread_frequency=order.is_unscheduled,
        steps=tuple(later),
        **_timing(first),
    )


def _timing(order: MedicineOrder) -> dict[str, Any]:
    if order.frequency is Frequency.ONCE:
        return {"frequency": order.frequency}
    if order.evening:
        return {"days": order.days}
    if order.frequency in INTERVALS:
        return {"frequency": order.frequency, "times": order.times, "days": order.days}
    needed = order.frequency if order.frequency is Frequency.AS_NEEDED else ""
    times = order.times if order.frequency or order.is_unscheduled else 0
    return {"frequency": needed, "times": times, "every": order.every, "days": order.days}


def _dose(order: MedicineOrder, first: Dose | None) -> int | Decimal | str | None:
    return _number(order.dose, first) if order.dose else order.unread_dose or None


def _number(dose: Dose, first: Dose | None) -> int | Decimal | str:
    """A dose as a number in the unit of the ``first``; in another unit, as words."""
    return json_decimal(dose.number) if first and dose.unit is first.unit else str(dose.words())


def _weighed(members: Mapping[str, Any]) -> Fraction | None:
    counts = (decimal_of(each.get("value")) for each in json_objects([members.get("quantity")]))
    count = next(counts, None)
    return Fraction(count) if count and is_ingredient(members) and 0 < count <= COUNT_MAX else None


def _amount(recorded: Any, typed: int, usual: Unit) -> tuple[int | None, str]:
    """The amount handed out, as a count and in words, in the record's own unit."""
    number = decimal_of(recorded.get("value")) if isinstance(recorded, dict) else None
    if number is None or not 0 <= number <= COUNT_MAX:
        return (typed, usual.many(typed)) if typed else (None, "")
    word = text_or_empty(recorded.get("unit") or recorded.get("code"))
    count = int(number) if number == int(number) else None
    unit = _UNITS.get(word.casefold()) if word else usual
    return count, unit.many(count) if unit and count is not None else quantity_text(recorded)
