"""Another strength or form than the prescribed one: the dose and the count are worked out again.

Rule: the patient gets as much of the substance as was prescribed, or nothing. The ledger goes on
counting the prescribed units; people are told the units that they hold in their hands. Pure.
"""

from __future__ import annotations

import re
from fractions import Fraction
from math import ceil
from typing import Final

import msgspec

from p2pmed.errors import Conflict, Invalid
from p2pmed.medical.care.prescriptions.contents import PharmacyDispensing, PrescriptionContent
from p2pmed.medical.supply.medicines import (
    NUMBER,
    PARTS,
    Dose,
    DoseUnit,
    MedicineOrder,
    MedicineProduct,
    Unit,
    number_text,
    parse_exact_number,
    product_named,
    strength_of,
    unit_in_medicine_name,
)
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

_FIGURES: Final = re.compile(rf"({NUMBER}) ?(%|(?:mg|mcg|[µμu]g|g|ml|iu|ui)\b)?", re.IGNORECASE)
_SLOW: Final = re.compile(
    r"\b(?:[sxmec]r|xl|lp|retard|(?:slow|modified|prolonged|extended|sustained)[ -]release)\b"
    "|缓释|控释",
    re.IGNORECASE,
)
_COUNT: Final = re.compile(rf"(\d{{1,9}})\u00a0({'|'.join(Unit)})s?")
_WHOLE: Final = frozenset({Unit.CAPSULE, Unit.SACHET})
"""Nobody can take half of one."""


class Substitute(Redacted, kw_only=True):
    """What is handed over for a prescription."""

    prescribed: PrescriptionContent
    """The prescription as it reads for this medicine: its name, unit and dose."""
    worth: Fraction = Fraction(1)
    """How many prescribed units one of its units is."""
    order: MedicineOrder | None = None
    """Its doses, where the label's directions say them: as needed, with an evening's, or steps."""

    def count(self, prescribed_units: int) -> int:
        """How many of its units stand for so many prescribed ones, rounded up."""
        return ceil(prescribed_units / self.worth)

    def counted(self, prescribed_units: int) -> str:
        """The same in words."""
        return self.prescribed.unit.many(self.count(prescribed_units))

    def booked(self, count: int, left: int) -> int:
        """How many of the ``left`` prescribed units ``count`` of its own use up.

        Raises ``Invalid`` or ``Conflict`` for more than is left, and for a part that cannot be
        counted.
        """
        if count == self.count(left):
            return left
        if count > self.count(left):
            verb = "is" if self.count(left) == 1 else "are"
            raise Conflict(say("Only {0} {1} left on this prescription.", self.counted(left), verb))
        if count % self.worth.denominator:
            raise Invalid.of(
                "quantity", "give a multiple of {0}, or the full amount", self.worth.denominator
            )
        return int(count * self.worth)


def substitute(
    said: PrescriptionContent, medicine: str, order: MedicineOrder | None = None
) -> Substitute:
    """``medicine`` in the place of what is prescribed; an empty one is the prescribed one.

    ``order`` has the doses with which the label's directions begin, if it has no dose of its own.
    Raises ``Invalid`` where the names do not say how much of it is the same dose, or nobody
    could take that.
    """
    if not medicine:
        return Substitute(prescribed=said, order=order)
    cannot = Invalid(
        say("The dose of {0} cannot be worked out for {1}.", said.medicine, medicine),
        hint="write the name with its strength, or ask for a new prescription",
    )
    if bool(_SLOW.search(medicine)) != bool(_SLOW.search(said.medicine)):
        raise cannot
    named = unit_in_medicine_name(medicine)
    same_form = named in (None, said.unit, unit_in_medicine_name(said.medicine))
    if same_form and _figures(medicine) == _figures(said.medicine):
        return Substitute(prescribed=msgspec.structs.replace(said, medicine=medicine), order=order)
    unit = named or (Unit.TABLET if said.unit is Unit.ML else said.unit)
    old, new = _in_one(said.medicine, said.unit), _in_one(medicine, unit)
    if old is None or new is None:
        raise cannot
    found = _converted(said, order, product_named(medicine, unit), new / old)
    if found is None:
        raise cannot
    return replace(found, prescribed=msgspec.structs.replace(found.prescribed, medicine=medicine))


def after_doses(said: PrescriptionContent, order: MedicineOrder | None) -> str:
    """A label's directions without the doses of ``order``, with which they begin."""
    return (
        said.full_directions[len(_schedule(order)) :].removeprefix(", ")
        if order
        else said.full_directions
    )


def begins_with(said: PrescriptionContent, order: MedicineOrder) -> bool:
    """Whether writing the doses of ``order`` gives the beginning of a label's directions."""
    has_doses = all(each.dose for each in order.phases)
    directions = said.full_directions.replace("\u00a0", " ")
    return has_doses and f"{directions}, ".startswith(f"{_schedule(order)}, ")


def _schedule(order: MedicineOrder) -> str:
    return "; ".join(order.schedule()).replace("\u00a0", " ")


def _converted(
    said: PrescriptionContent,
    order: MedicineOrder | None,
    product: MedicineProduct,
    worth: Fraction,
) -> Substitute | None:
    """The label in the units of another product; ``None`` if nobody could take them."""
    unit, words = product.unit, after_doses(said, order)
    # Directions that count the prescribed units would stand beside the new dose.
    counts = re.search(rf"\d|\b{said.unit.value}", words, re.IGNORECASE)
    if (counts or not (said.dose or order)) and worth != 1:
        return None
    if order:
        other = _in_product(order, product, worth)
        if other is None:
            return None
        directions = ", ".join(filter(None, (_schedule(other), words)))
        label = msgspec.structs.replace(said, unit=unit, directions=directions)
        return Substitute(prescribed=label, worth=worth, order=other)
    dose = parse_exact_number(said.dose, "dose") / worth if said.dose else Fraction()
    if (worth != 1 or said.unit is not unit) and not _can_take(dose, unit):
        return None
    label = msgspec.structs.replace(said, unit=unit, dose=number_text(dose) if dose else "")
    return Substitute(prescribed=label, worth=worth)


def _in_product(
    order: MedicineOrder, product: MedicineProduct, worth: Fraction
) -> MedicineOrder | None:
    """The order with each dose as so much of another product, if each can be taken."""
    steps = [_in_product(each, product, worth) for each in order.steps]
    counts = [order.product.units(each) for each in (order.dose, order.evening) if each]
    doses = [Dose(each / worth, DoseUnit(product.unit.value)) for each in counts if each]
    if None in (*steps, *counts) or not all(_can_take(e.number, product.unit) for e in doses):
        return None
    evening = doses[1] if order.evening else None
    later = tuple(filter(None, steps))
    return replace(order, product=product, dose=doses[0], evening=evening, steps=later)


def _can_take(dose: Fraction, unit: Unit) -> bool:
    return not dose * (1 if unit in _WHOLE else PARTS[unit is Unit.ML]) % 1


def count_in(dispensed: PharmacyDispensing) -> tuple[int, Unit] | None:
    """How much was handed over, where that is not the count of the prescribed units."""
    found = _COUNT.fullmatch(dispensed.packs[-1]) if dispensed.packs else None
    return (int(found[1]), Unit(found[2])) if found else None


def _figures(medicine: str) -> list[tuple[str, str]]:
    return [(number, unit.casefold()) for number, unit in _FIGURES.findall(medicine)]


def _in_one(medicine: str, unit: Unit) -> Fraction | None:
    strength = strength_of(medicine)
    return strength.in_one(unit) if strength else None
