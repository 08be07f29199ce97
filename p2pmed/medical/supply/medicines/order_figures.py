"""The figures and questions that the gate takes from an order. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from fractions import Fraction
from typing import Final

from p2pmed.medical.supply.medicines.checks import Checked, CheckedOrder, SafetyFinding
from p2pmed.medical.supply.medicines.checks.findings import Entered, question
from p2pmed.medical.supply.medicines.checks.portions import is_puffed, portions_of
from p2pmed.medical.supply.medicines.dosing.quantities import SWALLOWED_UNITS, Unit
from p2pmed.medical.supply.medicines.forms import (
    INFUSION,
    INJECTION,
    INSULIN,
    MICROGRAMS,
    DoseUnit,
    MedicineProduct,
    Route,
)
from p2pmed.medical.supply.medicines.gate import CheckedMedicine, is_kept_off_sheets
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import (
    IN_ALL,
    Frequency,
    Intake,
    MedicineOrder,
    SkinTest,
)
from p2pmed.medical.supply.medicines.patient_facts import PatientFacts, PatientMedicine
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.sentences import say
from p2pmed.values import replace

NO_UNIT: Final = "dose: it names no unit, so write one, such as 5 ml or 8 IU"
NO_AMOUNT: Final = say("amount: the line was not understood, so the stock is not lowered")
POSITIVE: Final = say("Its skin test is positive.")
NOTHING: Final = Checked(found=(), checked=(), unchecked=())
INJECTIONS_MAX: Final = 28
"""More days of daily injections are probably one injection that lasts so long."""
CONTAINERS_MAX: Final = 10
"""More ampoules or bags at one time are probably millilitres or milligrams."""
BAGS_MAX: Final = 3
"""So few millilitres of an infusion are probably bags."""
_OF_EVERY_STEP: Final = ("ingredients", "substances", "product", "is_direct", "is_last")


def planned(ordered: ProductOrder) -> CheckedMedicine:
    """An order of which nothing is checked yet."""
    return CheckedMedicine(
        ordered=ordered,
        text=ordered.text,
        unread_line=ordered.unread_line,
        row=ordered.row,
        order=ordered.order,
        whole=NOTHING,
        shared=NOTHING,
    )


def for_checks(
    order: MedicineOrder, name: str, row: Medicine | None = None, *, is_new: bool, is_direct: bool
) -> CheckedOrder:
    """What the safety checks take from an order."""
    counted = [order.product.units(each) or Fraction() for each in order.checked]
    is_swallowed = order.product.unit in SWALLOWED_UNITS and counted and all(counted)
    may_be_total = _may_be_total(order)
    return CheckedOrder(
        medicine=name,
        daily=order.a_day(),
        once=None if may_be_total else order.at_once(),
        entered=_entered(order),
        iu_daily=order.a_day(iu=True),
        iu_once=None if may_be_total else order.at_once(iu=True),
        parts_once=order.parts(a_day=False),
        parts_daily=order.parts(a_day=True),
        ingredients=(row.name,) if row else (),
        substances=row.ingredients if row else (),
        pieces=max(counted) if is_swallowed else None,
        portions=max(
            (portions_of(order.product, e, order.likely_route) for e in order.checked), default=None
        ),
        regimen=order,
        product=row.code if row else "",
        is_puffed=is_puffed(order.product),
        route=order.likely_route or "",
        every=order.every,
        is_daily=bool(order.times) and order.every < 7 and order.supply_days != 1,
        is_single=order.is_single,
        as_needed=order.frequency is Frequency.AS_NEEDED or order.doubted is not None,
        is_new=is_new,
        is_direct=is_direct,
    )


def _may_be_total(order: MedicineOrder) -> bool:
    """In words that were not understood, "8 tablets a day" may be the day's limit."""
    return order.doubted is not None and order.times == 1 and not order.is_per_dose


def check_steps(order: CheckedOrder, check: Callable[[CheckedOrder], Checked]) -> Checked:
    """Run the safety checks on each dose of a stepped order, and merge the results.

    The most severe verdict is returned, with the findings of all steps.
    """
    first, steps = check(order), order.regimen.steps if order.regimen else ()
    if not steps:
        return first
    same = {name: getattr(order, name) for name in _OF_EVERY_STEP}
    later = (for_checks(e, order.medicine, is_new=order.is_new, is_direct=False) for e in steps)
    every = [first, *(check(replace(each, **same)) for each in later)]
    worst = max(
        every, key=lambda each: max((e.level for e in each.found), default=FindingLevel.NOTE)
    )
    found = {e.text: e for each in every for e in each.found if e not in worst.found}
    gaps = dict.fromkeys(e for each in every for e in each.unchecked if e not in worst.unchecked)
    return worst.plus(found.values(), [*gaps])


def _entered(order: MedicineOrder) -> tuple[Entered, ...]:
    """Words without a number count too, unless ``incomplete`` asks about them."""
    product, words = order.product, order.unread_dose[:40]
    if not order.checked:
        return (Entered(words[:40]),) if words and not _is_measured(product) else ()
    return tuple(
        Entered(
            words[:40] if each is order.doubted and words else each.words(),
            in_mg=bool(order.parts(a_day=False) if product.parts else product.micrograms(each)),
            in_iu=bool(product.international_units(each)),
        )
        for each in order.checked
    )


def _is_measured(product: MedicineProduct) -> bool:
    return bool(product.strength or product.iu or product.unit in (*SWALLOWED_UNITS, Unit.ML))


def also_taking(
    known: tuple[PatientFacts, PatientFacts], one: CheckedMedicine, order: CheckedOrder
) -> tuple[PatientFacts, PatientFacts]:
    """Add a medicine that is being ordered to those that the next safety check compares.

    ``known`` is the whole record and its unrestricted part, which gets no restricted medicine.
    """
    taken = taken_beside(one, order)
    whole, shared = (replace(each, taken=(*each.taken, taken)) for each in known)
    is_open = not is_kept_off_sheets(one.text, {"resourceType": "MedicationDispense"})
    return whole, shared if is_open else known[1]


def taken_beside(one: CheckedMedicine, order: CheckedOrder) -> PatientMedicine:
    """Count a medicine as taken, so that the others ordered with it are checked against it."""
    return PatientMedicine(
        words=order.words,
        substances=order.substances,
        days=None,
        route=order.route,
        course_days=one.regimen.course_days,
        is_beside=True,
        daily=intake_of(one, order),
        once=one.order.intake(order.substances, a_day=False),
    )


def intake_of(one: CheckedMedicine, order: CheckedOrder) -> Intake:
    """Of a medicine in the same step; a formula's ingredient has only its grams a day."""
    if order.is_ingredient:
        return {IN_ALL: order.daily} if order.daily else {}
    return one.regimen.intake(order.substances) if one.order.times else {}


def incomplete(one: CheckedMedicine, *, is_known: bool) -> tuple[list[SafetyFinding], list[str]]:
    """Report an order's missing or unreadable fields, and the safety checks that they prevent.

    What was not understood is a question. Words in place of a dose are one if a table ``is_known``
    that could check a number.
    """
    order, product, gaps = one.order, one.order.product, list[str]()
    questions, doubts = [not_understood(each) for each in order.unread], list[str]()
    words = order.unread_dose
    is_local = order.likely_route in (Route.SKIN, Route.EYE)
    if order.is_unsure and not one.is_typed:
        gaps.append(NO_UNIT)
        doubts += [say("Insulin needs a unit. Write it, such as 8 IU.")] * (product.form is INSULIN)
    elif order.is_unsure:
        gaps.append(say("dose: “{0}” was not understood", one.text[:120]))
    elif words and is_known and _is_measured(product) and not is_local:
        questions.append(
            say("The dose was not understood. Write a number, such as 2, 1/2 or 500 mg.")
        )
    if words and not order.is_unsure and not (is_local and order.doubted is None):
        gaps.append(say("dose: “{0}” was not understood", words[:120]))
    if one.unread_line:
        gaps.append(say("dose: “{0}” was not understood", one.text[:120]))
        gaps += [NO_AMOUNT] * (one.row is None)
        questions += [not_understood(one.unread_line)] * (not is_local)
    questions = doubts + questions or [*map(_contradiction, one.ordered.conflict[:1])]
    return [*slips(order), *map(question, questions)], [*dict.fromkeys(gaps)]


def _contradiction(field: str) -> str:
    return say("{0}: that does not go with the rest of the order.", field)


def against_dose(ordered: ProductOrder) -> list[SafetyFinding]:
    """The findings about one dose of a course, beside those about the course itself."""
    return [SafetyFinding(level=level, text=text) for level, text in ordered.objections]


def unread_gaps(words: Iterable[str]) -> list[str]:
    """The lines that say which words no check could read."""
    return [say("dose: “{0}” was not understood", each[:120]) for each in words]


def not_understood(text: str) -> str:
    """The sentence that asks a person to enter some words again."""
    return say("“{0}” was not understood. Enter it again.", text[:40])


def slips(order: MedicineOrder) -> list[SafetyFinding]:
    """What an order says against itself: a probable mistake, or a positive skin test."""
    texts = (text for each in order.phases for text in _slips(each))
    stop = [SafetyFinding(level=FindingLevel.STOP, text=POSITIVE)] * (
        order.skin_test is SkinTest.POSITIVE
    )
    return [
        *stop,
        *(SafetyFinding(level=FindingLevel.ASK, text=text) for text in dict.fromkeys(texts)),
    ]


def _slips(order: MedicineOrder) -> Iterator[str]:
    product = order.product
    if order.route and product.routes and order.route not in product.routes:
        yield say(
            "This form is not given {0}. Check the product and the route.", order.route.words()
        )
    for dose in order.checked:
        units = product.units(dose) or Fraction()
        much = product.unit.many(Fraction(round(units * 100), 100))
        is_divided = product.unit in (*SWALLOWED_UNITS, Unit.ML) and dose.unit in MICROGRAMS
        if is_divided and order.times and not product.can_measure(units):
            yield say(
                "One dose comes to {0}, which nobody can measure. "
                "Write how much the patient takes.",
                much,
            )
        elif product.is_taken_whole and units % 1:
            yield say("One dose comes to {0}, but this form is taken whole. Check the dose.", much)
        is_whole = dose.unit in (DoseUnit.AMPOULE, DoseUnit.PIECE) and product.form.is_single_use
        is_sip = product.vial_ml and 0 < units <= product.vial_ml / 5  # vials, read as millilitres
        if product.form is INFUSION and dose.unit is DoseUnit.ML and dose.number <= BAGS_MAX:
            yield say("{0} at one time: is another unit meant?", dose.words())
        elif is_sip or (is_whole and units > CONTAINERS_MAX):
            yield say("{0} at one time: is another unit meant?", much)
    is_daily = order.frequency is Frequency.DAILY and order.every == 1
    if product.form is INJECTION and is_daily and order.days > INJECTIONS_MAX:
        yield say("An injection every day for {0} days: is it given so often?", order.days)


def doubting(checked: Checked, one: CheckedMedicine) -> Checked:
    """A dose that was read only in part is never clear."""
    if not (one.order.doubted or one.order.unread or one.unread_line):
        return checked
    why = say("it was not understood")
    return replace(
        checked,
        checked=tuple(each for each in checked.checked if each != "dose"),
        checks=tuple(
            replace(each, outcome="unknown", fact=why, rule="")
            if (each.name, each.outcome) == ("dose", "clear")
            else each
            for each in checked.checks
        ),
    )
