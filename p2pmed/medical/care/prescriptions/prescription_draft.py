"""A prescription from what a prescriber types: how much, how long, until when."""

from __future__ import annotations

from fractions import Fraction
from math import ceil
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.functions.typed_numbers import typed_number
from p2pmed.medical.care.prescriptions.contents import LINE_CHARS_MAX
from p2pmed.medical.care.prescriptions.rows import Terms
from p2pmed.medical.care.prescriptions.short_steps import shortened
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.record.origins import NO_ORIGIN, EntryOrigin
from p2pmed.medical.supply.medicines import (
    MICROGRAMS,
    NO_UNIT,
    CheckedProduct,
    Dose,
    DoseUnit,
    Frequency,
    MedicationOrder,
    Medicine,
    MedicineOrder,
    MedicineProduct,
    Unit,
    generic,
    number_text,
    parse_exact_number,
    says_form,
    unit_for,
    unit_in_medicine_name,
    unit_of_unlisted,
)
from p2pmed.sentences import say
from p2pmed.values import Value

VALID_DAYS: Final = 90
VALID_CONTROLLED_DAYS: Final = 28
"""Also for what is owed of it."""
VALID_REPEATS_DAYS: Final = 180
CONTROLLED_DAYS_MAX: Final = 30
"""Supply of a controlled medicine."""


class Wanted(Value, kw_only=True):
    """What was typed."""

    order: MedicineOrder
    """Its ``instruction`` has the prescriber's own words."""
    medicine: str
    repeats: int
    controlled: bool
    pharmacy: str
    fixed: bool
    phone: str
    valid_days: int = 0
    checked: CheckedProduct | None = None
    """Its product; ``None`` if its dose stands in its words, so that the label alone says it."""
    renews: bool = False
    stops: tuple[bytes, ...] = ()
    origin: EntryOrigin = NO_ORIGIN


def counting_unit(entered: MedicationOrder, chosen: Unit | None, row: Medicine | None) -> Unit:
    """The chosen unit, or what the name or the list says. Raises ``Invalid`` if none does."""
    try:
        unit = unit_for(entered.medicine, str(entered.dose or "").strip(), chosen)
    except Invalid:
        if chosen or row is None:
            raise
        return row.unit
    if unit is not Unit.TABLET or not _names_no_form(entered, chosen):
        return unit
    if row is None:  # nothing but the default has said tablets
        return unit_of_unlisted(entered.medicine, "", entered.route)
    return Unit.AMPOULE if row.unit is Unit.AMPOULE else unit


def _names_no_form(entered: MedicationOrder, chosen: Unit | None) -> bool:
    return not (
        chosen or says_form(generic(entered.medicine)) or unit_in_medicine_name(str(entered.dose))
    )


def unit_doubts(order: MedicineOrder, chosen: Unit | None) -> list[str]:
    """Say so if a command counts in pieces only because nothing tells the form."""
    product = order.product
    is_open = product.unit is Unit.PIECE and not (chosen or product.routes)
    return [say(NO_UNIT)] if is_open and dose_of(order) else []


def dose_of(order: MedicineOrder) -> Fraction | None:
    """Units at one time; ``None`` for an order that a prescription's dose and times cannot say."""
    is_irregular = order.frequency in (None, Frequency.AS_NEEDED, Frequency.ONCE)
    if not order.dose or order.varies or order.steps or is_irregular:
        return None
    product, units = order.product, order.product.units(order.dose)
    is_own = order.dose.unit.value == product.unit.value
    is_whole = units and units.denominator == 1 and order.dose.unit in MICROGRAMS
    return units if is_own or (is_whole and not product.is_container) else None


def directions_of(order: MedicineOrder) -> str:
    """With all of the order that the dose does not say, in words that every pharmacy can show."""
    words = str(join_parts(", ", order.remarks()) if dose_of(order) else order.directions())
    return shortened(words) if order.steps and len(words) > LINE_CHARS_MAX else words


def must_be_read(order: MedicineOrder) -> None:
    """Raises ``ConfigError`` unless a command's dose is a number, or its directions say it."""
    if not (order.times or order.frequency is Frequency.AS_NEEDED):
        raise never()
    if order.unread_dose.casefold().endswith("/kg"):
        hint = "calculate the dose from the weight, and enter how much the patient takes"
        raise Invalid.of("dose", "enter the patient's dose, not the dose per kilogram", hint=hint)
    if order.unread_dose or order.unread:
        if not parse_exact_number(_as_typed(order) or order.unread[0], "dose"):
            raise Invalid.of("dose", "it must be more than 0")
        raise Invalid.of("dose", "the unit is missing", hint="write 5 ml or 8 IU")
    if not (order.dose or order.instruction):
        raise _how()


def _as_typed(order: MedicineOrder) -> str:
    """A dose that was not understood, without the unit that the reader adds to a bare number."""
    figure, _, word = order.unread_dose.rpartition(" ")
    is_added = word in (each.word(2) for each in order.product.dose_units)
    return figure if figure and is_added and not order.is_unsure else order.unread_dose


def never() -> Invalid:
    """The error for a prescription that is taken 0 times."""
    return Invalid.of(
        "times", "how often is the medicine taken?", hint="enter 1 or more times a day"
    )


def _how() -> Invalid:
    hint = "enter the dose, or describe it in words (--directions)"
    return Invalid.of("dose", "how is the medicine taken?", hint=hint)


def must_be_clear(order: MedicineOrder) -> None:
    """Raises ``ConfigError`` unless a patient can take each dose, or words say how."""
    product = order.product
    for figure in order.unread_dose.split()[:1]:
        typed_number(figure, "dose")  # raises for 1.000, which is 1 or 1000
    if not (order.schedule() or order.instruction or order.unread):
        raise _how()
    for dose in filter(None, (*(each.dose for each in order.phases), order.evening, *order.slots)):
        units = product.units(dose)
        if units is None and dose.unit in MICROGRAMS and not order.amount:
            hint = (
                "enter how many tablets or other units the patient takes, or add the "
                "strength to the medicine's name"
            )
            raise Invalid.of("dose", "how many {0}s is that?", product.unit.value, hint=hint)
        if units and not _can_be_taken(dose, units, product):
            much = product.unit.many(Fraction(round(units * 100), 100))
            hint = "enter how many tablets or other units the patient takes"
            raise Invalid.of("dose", "{0} is not a possible dose", much, hint=hint)


def _can_be_taken(dose: Dose, units: Fraction, product: MedicineProduct) -> bool:
    """Whether a patient can measure a dose, which is ``units`` of the product."""
    is_divided = not (product.is_container or product.form.is_single_use)
    # A prescriber who writes 0.75 ml means an oral syringe, which is marked in hundredths.
    is_drawn_up = dose.unit is DoseUnit.ML and not dose.number * 100 % 1
    return not is_divided or is_drawn_up or product.can_measure(units)


def terms_of(wanted: Wanted, today: int) -> Terms:
    """How much, for how long, and until when. Raises ``Invalid`` that says what is missing."""
    must_be_clear(wanted.order)
    order, dose = wanted.order, dose_of(wanted.order)
    days, quantity = order.days, order.amount
    if dose is not None and days:
        taken = ceil(dose * order.times * ceil(Fraction(days, order.every)))
        quantity = quantity or taken
        if quantity not in (taken, order.proposed):
            raise Invalid.of(
                "quantity",
                "{0}, {1} times a day for {2} days, makes {3}, not {4}",
                number_text(dose),
                order.times,
                days,
                order.product.unit.many(order.proposed or taken),
                quantity,
                hint="leave the quantity out, or correct the dose or the days",
            )
    if not quantity:
        hint = "enter a dose and the number of days (--days), or the total amount (--quantity)"
        raise Invalid.of("quantity", "what is the total amount?", hint=hint)
    if wanted.controlled and not 0 < days <= CONTROLLED_DAYS_MAX:
        raise Invalid.of(
            "days", "a controlled medicine can be prescribed for 1 to {0} days", CONTROLLED_DAYS_MAX
        )
    if wanted.controlled and wanted.repeats:
        raise Invalid.of("repeats", "this medicine needs a new prescription each time")
    if wanted.repeats and not days:
        raise Invalid.of(
            "days",
            "how many days does one supply last?",
            hint="a prescription with repeats needs this number",
        )
    valid = VALID_CONTROLLED_DAYS if wanted.controlled else VALID_DAYS
    valid = VALID_REPEATS_DAYS if wanted.repeats else valid
    return Terms(
        quantity=quantity,
        supplies=1 + wanted.repeats,
        days=days,
        written=today,
        until=today + (min(valid, wanted.valid_days - 1) if wanted.valid_days > 0 else valid),
        controlled=wanted.controlled,
        pharmacy=wanted.pharmacy,
    )
