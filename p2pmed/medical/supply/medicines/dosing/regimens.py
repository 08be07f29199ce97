"""Suggests a default dosage for a medicine, from the clinic's past orders or a dosing guideline.

Rule: a regimen is proposed only for patients of the size that it was given to or written for.
Only a rule that cites a source is used.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from fractions import Fraction
from functools import lru_cache
from typing import Final

from msgspec.structs import asdict

from p2pmed.functions.local import LocalTable
from p2pmed.medical.patient.chart import Age, Chart
from p2pmed.medical.supply.medicines.checks.conditions import ADULT_GRAMS, ADULT_MONTHS
from p2pmed.medical.supply.medicines.checks.doses import WEIGH_FIRST, check_dose
from p2pmed.medical.supply.medicines.checks.findings import CheckedOrder, for_route
from p2pmed.medical.supply.medicines.checks.patient import Rules, check_kidneys
from p2pmed.medical.supply.medicines.dosing.quantities import Unit, number_text
from p2pmed.medical.supply.medicines.entry import order_of_row
from p2pmed.medical.supply.medicines.forms import Dose, DoseUnit, MedicineProduct
from p2pmed.medical.supply.medicines.gate import CheckedMedicine, is_kept_off_sheets
from p2pmed.medical.supply.medicines.order_figures import for_checks
from p2pmed.medical.supply.medicines.order_reader import product_of, read_medicine_order
from p2pmed.medical.supply.medicines.orders import Frequency, MedicineOrder
from p2pmed.medical.supply.medicines.patient_facts import Measured, PatientFacts, known_of
from p2pmed.medical.supply.medicines.rulebook.book import RuleBook
from p2pmed.medical.supply.medicines.rulebook.rule import RuleKind, SafetyRule
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.world import Disk

USUAL: Final = LocalTable(b"med.usual", erased="never")
"""Key: a band, a slash and a product's code. Its last regimens, without patients or dates."""
KEPT_MAX: Final = 9
GIVEN_LEAST: Final = 2
"""How often among the last ``KEPT_MAX`` a regimen must have been given to be proposed."""
BANDS_KG: Final = (4, 5, 6, 8, 10, 12, 15, 20, 25, 30, 35, 40)
ORDERS_KEPT: Final = 512
"""Proposals that stay parsed: most are the same for every adult."""
PIECES_MAX: Final = 4
ML_MAX: Final = 10
"""The most millilitres in a proposed dose; a product that needs more is the wrong strength."""
ADULT: Final = "adult"
AFTER_EACH_STOOL: Final = say("after each loose stool")


class Regimen(Wire, kw_only=True):
    """A dosing regimen (dose, frequency, duration, route) as text to prefill the order form."""

    dose: str
    unit: str
    frequency: str
    times: str
    days: str
    route: str


class Rehydration(Regimen, kw_only=True):
    """Oral rehydration goes by the stools, so a rule's times and days only give its amount."""

    quantity: str
    directions: str = AFTER_EACH_STOOL


class _Last(Wire):
    regimens: tuple[Regimen, ...]


def band_of(age: Age, grams: Fraction | None) -> str:
    """The dosing band for an age and weight; empty for a child without a recent weight."""
    if not age.is_known:
        return ""
    if grams and grams < ADULT_GRAMS:
        group = "child" if age.may_be(0, ADULT_MONTHS) else ADULT
        return f"{group} under {min(kg for kg in BANDS_KG if grams < kg * 1_000)}"
    return ("big child" if grams else "") if age.may_be(0, ADULT_MONTHS) else ADULT


def counted(disk: Disk, given: CheckedMedicine) -> list[tuple[bytes, bytes | None]]:
    """Build the database write that counts a medicine order among the clinic's usual dosages.

    An order that drew a warning is not counted.
    """
    order = given.order
    is_plain = not (order.varies or order.steps or order.added_to or order.unread)
    is_plain = is_plain and not given.ordered.formula
    is_new = not given.ordered.is_repeat and is_plain and order.times and order.days
    if not (is_new and given.row and given.band and order.dose) or given.marks or given.against:
        return []
    if is_kept_off_sheets(given.text, {"resourceType": "MedicationDispense"}):
        return []
    key = f"{given.band}/{given.row.code}".encode()
    raw = USUAL.get(disk, key)
    last = (*(codec.decode(raw, _Last).regimens if raw else ()), _regimen(order, order.dose))
    return [USUAL.row(key, codec.encode(_Last(last[-KEPT_MAX:])))]


def proposals(
    disk: Disk, rows: Iterable[Medicine], book: RuleBook, age: Age, grams: Fraction | None
) -> dict[str, Regimen]:
    """Propose a regimen for a patient of this age and recent weight, by product code."""
    found = {row.code: each for row in rows if (each := by_rule(row, book, age, grams))}
    band = band_of(age, grams)
    for code, raw in USUAL.rows(disk, f"{band}/".encode()) if band else ():
        [(usual, count)] = Counter(reversed(codec.decode(raw, _Last).regimens)).most_common(1)
        if count >= GIVEN_LEAST:
            found[code.decode()] = usual
    return found


def suitable(
    found: Mapping[str, Regimen],
    rows: Mapping[str, Medicine],
    chart: Chart,
    book: RuleBook,
    grams: Fraction | None = None,
) -> dict[str, Regimen]:
    """Keep the proposals that pass the dose limits and kidney rules for this patient.

    ``grams`` is a weight that is typed, and not yet saved.
    """
    known = known_of(chart, closed=False)
    known = replace(known, weight=Measured(value=grams, day=str(chart.day))) if grams else known
    listed = ((code, each) for code, each in found.items() if code in rows)
    return {code: each for code, each in listed if suits(each, rows[code], known, book)}


@lru_cache(ORDERS_KEPT)
def _as_order(regimen: Regimen, row: Medicine) -> CheckedOrder:
    one = read_medicine_order(
        order_of_row({**asdict(regimen), "medicine": row.name}), lambda *_: row
    )
    return for_checks(one.order, row.name, row, is_new=False, is_direct=True)


def suits(regimen: Regimen, row: Medicine, known: PatientFacts, book: RuleBook) -> bool:
    """Whether a proposed regimen passes the dose and kidney checks for this patient.

    A missing weight does not fail it: that is asked for later.
    """
    order = _as_order(regimen, row)
    own, known = [book[e] for e in row.ingredients if e in book], replace(known, weigh_again=False)
    dose = check_dose(order, own, known, {}, book)
    kidneys = check_kidneys(Rules(book, order, [each.code for each in own]), known)
    return not any(e.level and e.text != WEIGH_FIRST for e in (*dose.found, *kidneys.found))


def by_rule(row: Medicine, book: RuleBook, age: Age, grams: Fraction | None) -> Regimen | None:
    """Derive a product's default regimen from a dosing rule that cites a source, if one fits."""
    codes = (row.code, *(row.ingredients if len(row.ingredients) == 1 else ()))
    rules = [e for code in codes for e in book.own(RuleKind.DOSE, code) if _is_for(e, age, grams)]
    if not rules:
        return None
    rules.sort(key=lambda each: -each.grams_from)  # by weight first, and the nearest band
    product = product_of(row, row.name)
    route = CheckedOrder(medicine=row.name, daily=None, route=product.route or "")
    for rule in for_route(rules, route) if product.route else ():
        if dose := _dose(rule, product):
            is_once = (rule.usual_times, rule.usual_days) == (1, 1)
            order = MedicineOrder(
                product=product,
                frequency=Frequency.ONCE if is_once else Frequency.DAILY,
                times=rule.usual_times,
                days=rule.usual_days,
            )
            return _of_rule(rule, order, dose)
    return None


def _of_rule(rule: SafetyRule, order: MedicineOrder, dose: Dose) -> Regimen:
    regimen = _regimen(order, dose)
    if (rule.of, dose.unit) != ("ors", DoseUnit.ML) or order.times == 1:
        return regimen
    needed = replace(regimen, frequency=Frequency.AS_NEEDED.value, times="")
    return Rehydration(**asdict(needed), quantity=str(replace(order, dose=dose).proposed or ""))


def _is_for(rule: SafetyRule, age: Age, grams: Fraction | None) -> bool:
    """Whether a rule proposes a dose, and certainly to this patient."""
    if not (rule.usual_once and rule.source and age.is_known) or rule.egfr_under:
        return False
    if age.may_be(0, ADULT_MONTHS) and not (rule.months_to or rule.grams_to):
        return False  # an adult's
    is_older = bool(rule.months_to) and age.may_be(rule.months_to)
    if is_older or (rule.months_from and age.may_be(0, rule.months_from)):
        return False
    if rule.grams_from or rule.grams_to:
        return grams is not None and rule.grams_from <= grams < (rule.grams_to or grams + 1)
    return bool(rule.months_to) or not grams or grams >= ADULT_GRAMS


def _dose(rule: SafetyRule, product: MedicineProduct) -> Dose | None:
    """A rule's usual dose in the product's unit: whole or half tablets, or millilitres."""
    number = Fraction(rule.usual_once, 1_000)
    if rule.counted_in:
        unit = next((each for each in product.dose_units if each == rule.counted_in), None)
        return Dose(number, unit) if unit else None
    if product.parts:  # a fixed combination's rules are of its first part
        units: Fraction | None = rule.usual_once / product.parts[0]
    else:
        units = product.units(Dose(number, DoseUnit.IU if rule.in_iu else DoseUnit.MG))
    if not units or units % (1 if product.is_taken_whole else Fraction(1, 2)):
        return None
    is_much = units > (ML_MAX if product.unit is Unit.ML else PIECES_MAX)
    return None if is_much else Dose(units, DoseUnit(product.unit.value))


def _regimen(order: MedicineOrder, dose: Dose) -> Regimen:
    is_once = order.frequency is Frequency.ONCE
    return Regimen(
        dose=number_text(dose.number),
        unit=dose.unit.value,
        frequency="" if order.frequency in (None, Frequency.DAILY) else str(order.frequency),
        times="" if is_once else str(order.times),
        days="" if is_once else str(order.days or ""),
        route=order.route.value if order.route and order.is_route_picked else "",
    )
