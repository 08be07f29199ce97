"""The one reader between what people enter and a medicine order. Pure.

Rule: it never raises. What it cannot read stays in the order as words, and the gate names it. A
number in such words is still checked, so that no spelling passes where the bare number would not.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import Final, TypeAlias

from p2pmed.errors import ConfigError
from p2pmed.medical.fhir.display.parts import one_line
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.forms import (
    INJECTION,
    INSULIN,
    MICROGRAMS,
    Dose,
    DoseUnit,
    MedicineProduct,
    Route,
    product_named,
)
from p2pmed.medical.supply.medicines.orders import INTERVALS, Frequency, MedicineOrder
from p2pmed.medical.supply.medicines.quantities import (
    FORMS,
    SWALLOWED,
    Unit,
    exact,
    in_symbols,
    is_formless,
    unit_for,
    unit_in,
)
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.wishes import (
    UNSAID,
    LaterDose,
    Wish,
    counts_in,
    has_lone_count,
    read_line,
    times_in,
    unread_of,
)
from p2pmed.values import Discreet, replace

_PIECE: Final = r"pieces?|个|枚"
_SOLID: Final = rf"{FORMS[Unit.TABLET]}|{FORMS[Unit.CAPSULE]}|pills?|{_PIECE}"
_UNIT_WORDS: Final = {
    DoseUnit.TABLET: _SOLID,
    DoseUnit.CAPSULE: _SOLID,
    DoseUnit.PILL: f"{_SOLID}|丸",
    DoseUnit.ML: "ml|cc|مل",
    DoseUnit.SACHET: f"{FORMS[Unit.SACHET]}|{_PIECE}|袋|包|كيس|أكياس",
    DoseUnit.AMPOULE: "ampoules?|amps?|ampollas?|vials?|支|瓶|安瓿",
    DoseUnit.DROP: "drops?|gouttes?|gotas?|滴",
    DoseUnit.PUFF: "puffs?|bouffées?|喷|揿|吸",
    DoseUnit.APPLICATION: "applications?",
    DoseUnit.PIECE: f"{_PIECE}|bags?|bottles?|tubes?|plasters?|支|瓶|袋|贴",
    DoseUnit.MG: "mg|milligram(?:me)?s?",
    DoseUnit.MCG: "mcg|[µμu]g|microgram(?:me)?s?",
    DoseUnit.GRAM: "g|gram(?:me)?s?",
    DoseUnit.IU: "iu|ui|u|units?|单位",
}
_LITRES: Final = "l|lit(?:re|er|ro)s?|升|لتر"
_NUMBER_WORDS: Final = {
    **{word: str(at) for at, word in enumerate("一二三四五六七八九十", 1)},
    **{word: str(at) for at, word in enumerate(("one", "two", "three", "four", "five"), 1)},
    **{word: str(at) for at, word in enumerate(("six", "seven", "eight", "nine", "ten"), 6)},
    "两": "2",
    "半": "½",
    "half": "½",
}
_NUMBER_WORD: Final = re.compile(rf"^({'|'.join(_NUMBER_WORDS)})(?![a-z一二三四五六七八九十])")
_FIGURE: Final = re.compile(r"([\d¼-¾⅐-⅞](?:[\d¼-¾⅐-⅞.,/⁄．／ ]*[\d¼-¾⅐-⅞])?) ?(万)?")
_FREQUENCY_WORDS: Final = {
    **dict.fromkeys(("prn", "sos", "as needed", "必要时"), Frequency.AS_NEEDED),
    **dict.fromkeys(("stat", "st", "立即"), Frequency.ONCE),
    **dict.fromkeys(("qod", "隔日"), Frequency.EVERY_OTHER_DAY),
    **dict.fromkeys(("qw", "每周"), Frequency.WEEKLY),
    **{each.value: each for each in Frequency},
}
_PAIR: Final = 2


RowOf: TypeAlias = Callable[[str, Unit | None], Medicine | None]
"""Finds the row of the list that a name means, if it can in that unit."""


class ReadWish(Discreet, kw_only=True):
    """A parsed medicine request, with its formulary entry and the resulting order."""

    wish: Wish
    text: str
    is_typed: bool
    unread_line: str
    row: Medicine | None
    order: MedicineOrder


def read_wish(wish: Wish, row_of: RowOf) -> ReadWish:
    """Parse a medicine request, including any dosage typed after the medicine's name."""
    typed = " ".join(wish.medicine.split())
    row, read = row_of(typed, unit_in(typed)), wish
    if is_line := row is None:
        read = read_line(replace(wish, medicine=typed))
        row = row_of(read.medicine, unit_in(typed))
    product = product_of(row, typed, read.dose or read.unit)
    if is_line and row is not None and not wish.quantity and not counts_in(typed, row.unit):
        read = replace(read, quantity=0)
    is_typed = is_line and read != replace(wish, medicine=typed)
    unread = unread_of(typed) if is_typed or not (row or wish.dose) else ""
    if unread and read.dose and not (wish.dose or read.dose.endswith(UNSAID)):
        read = replace(read, dose=read.dose + UNSAID)  # the other words may change what it means
    if unread and row is None and not has_lone_count(typed):
        read = replace(read, quantity=wish.quantity)
    is_open = row is None and is_formless(typed) and product.unit is Unit.PIECE
    is_short = not is_line and typed[-1:].isdecimal()
    is_code = row and (is_short or typed.casefold() == row.code.casefold())
    return ReadWish(
        wish=read,
        text=row.name if row and is_code else typed,
        is_typed=is_typed,
        unread_line=unread,
        row=row,
        order=order_of(read, product, is_open=is_open),
    )


def product_of(
    row: Medicine | None, name: str, dose: str = "", *, unit: Unit | None = None
) -> MedicineProduct:
    """The product of a row of the list, or else by its name and the unit of its ``dose``.

    ``unit``: somebody has chosen to count it so.
    """
    if row is not None:
        holds, unit = starter.holds(row.name), unit or row.unit
        return product_named(row.name, unit, form=row.form, strength=row.strength, holds=holds)
    if unit is not None:
        return product_named(name, unit)
    unit = (unit_in(dose) or Unit.PIECE) if is_formless(name) else unit_for(name, "", None)
    product = product_named(name, unit)
    is_insulin = re.search(INSULIN.words, name, re.IGNORECASE)
    return product_named(name, Unit.PIECE) if is_insulin else product


def order_of(wish: Wish, product: MedicineProduct, *, is_open: bool = False) -> MedicineOrder:
    """The order that a wish's fields mean.

    ``is_open``: nothing says of what a bare number is so many, as for insulin.
    """
    unread, words = list(wish.unread), wish.dose.strip()
    picked = next((each for each in DoseUnit if each.lower() == wish.unit.lower()), None)
    route = next((each for each in Route if each == wish.route), None)
    frequency, times = _frequency(wish)
    unread += [wish.unit] * bool(wish.unit and not picked)
    unread += [wish.route] * bool(wish.route and not route)
    unread += [wish.frequency] * bool(wish.frequency and not frequency and not times)
    if (is_open or product.form is INSULIN) and not picked and words[-1:].isnumeric():
        words += UNSAID
    dose, doubted = _dose(words, picked, product)
    late = wish.evening.strip()
    late += UNSAID * (words.endswith(UNSAID) and late[-1:].isnumeric())
    evening, at_night = _dose(late, dose.unit if dose else picked, product)
    if wish.evening.strip() and not evening:
        unread += [wish.evening] * (not late.endswith(UNSAID))
        doubted = max(filter(None, (doubted, at_night)), key=lambda e: e.number, default=None)
    if frequency is Frequency.MORNING_AND_EVENING:
        evening, times = evening or (None if wish.evening.strip() else dose), _PAIR
    if frequency is Frequency.DAILY and (times, wish.days, wish.every) == (1, 1, 1):
        frequency = Frequency.ONCE
    every = INTERVALS.get(frequency or Frequency.DAILY, wish.every)
    is_once = frequency is Frequency.ONCE
    if is_once and (times > 1 or wish.days > 1):  # the fields contradict each other
        unread.append(Frequency.ONCE.value)
        frequency, is_once = Frequency.DAILY, False
    order = MedicineOrder(
        product=product,
        dose=_in_units(dose, product),
        evening=_in_units(evening, product),
        route=route or (Route.IV if wish.added_to else product.only_route),
        frequency=frequency,
        times=times,
        every=every,
        days=1 if is_once else wish.days or (every if frequency in INTERVALS else 0),
        lasting=wish.lasting,
        quantity=wish.quantity,
        supplies=wish.supplies,
        added_to=wish.added_to,
        unread_dose="" if dose else words,
        doubted=doubted,
        unread=tuple(unread),
        start=wish.start,
        instruction=one_line(wish.directions),
    )
    return _with_steps(order, wish.steps, dose.unit if dose else picked) if wish.steps else order


def _with_steps(
    order: MedicineOrder, later: Sequence[LaterDose], unit: DoseUnit | None
) -> MedicineOrder:
    """Add the later doses; a bare number has the first dose's ``unit``."""
    steps, unread, times = list[MedicineOrder](), list(order.unread), order.times
    for each in later:
        dose, doubted = _dose(each.dose, unit, order.product)
        unread += [each.dose] * (dose is None)
        times = each.times or times
        step = replace(order, times=times, days=each.days, quantity=0, start="", instruction="")
        words = "" if dose else each.dose
        dose = _in_units(dose, order.product)
        steps.append(replace(step, dose=dose, doubted=doubted, unread_dose=words, unread=()))
    return replace(order, steps=tuple(steps), unread=tuple(unread))


def _frequency(wish: Wish) -> tuple[Frequency | None, int]:
    """With the doses of a day; a single or a weekly one needs no number."""
    words = " ".join(wish.frequency.casefold().split())
    frequency = _FREQUENCY_WORDS.get(words)
    times = wish.times or (0 if frequency else times_in(words))
    if wish.evening.strip():
        return Frequency.MORNING_AND_EVENING, _PAIR
    if frequency in (None, Frequency.DAILY):
        return Frequency.DAILY if times else frequency, times
    return frequency, times if frequency is Frequency.AS_NEEDED else times or 1


def _dose(
    words: str, picked: DoseUnit | None, product: MedicineProduct
) -> tuple[Dose | None, Dose | None]:
    """The dose, or else the largest that the words may mean."""
    text = " ".join(in_symbols(words).casefold().split())
    text = _NUMBER_WORD.sub(lambda word: _NUMBER_WORDS[word[1]], text)
    usual, figure = picked or product.dose_units[0], _FIGURE.match(text)
    if figure and (number := _number(figure[1])):
        rest = text[figure.end() :].strip(" .。")
        if re.fullmatch(_LITRES, rest):
            number, rest = number * 1_000, DoseUnit.ML.value
        if unit := dose_unit(rest or usual.value, product):
            return Dose(number * (10_000 if figure[2] else 1), unit), None
    figures = [e[1] for e in _FIGURE.finditer(text)] + re.findall(r"\d+(?:\.\d+)?", text)
    number = max(filter(None, map(_number, dict.fromkeys(figures))), default=None)
    if not number or re.search("kg|公斤|千克", text):
        return None, None
    named = (dose_unit(word, product) for word in dict.fromkeys(re.findall(r"[^\W\d]+", text)))
    return None, Dose(number, next(filter(None, named), None) or _known(usual, product))


def _known(unit: DoseUnit, product: MedicineProduct) -> DoseUnit:
    return dose_unit(unit.value, product) or product.dose_units[0]


def _number(text: str) -> Fraction | None:
    with suppress(ConfigError):
        return exact(text, "dose")
    return None


def dose_unit(word: str, product: MedicineProduct) -> DoseUnit | None:
    """What a word means for this product: 支 is an ampoule, or an enema. Tablets are no syrup."""
    units = product.dose_units
    if product.route is None and product.unit is Unit.PIECE:  # its form is not known
        units = (*units, *DoseUnit)
    elif product.form is INJECTION:
        units = (*units, DoseUnit.IU)
    return next((each for each in units if is_word_for(word, each)), None)


def is_word_for(word: str, unit: DoseUnit) -> bool:
    """Whether a word, such as ``tabs`` or 片, can name this unit of a medicine."""
    return bool(re.fullmatch(_UNIT_WORDS[unit], word, re.IGNORECASE))


def _in_units(dose: Dose | None, product: MedicineProduct) -> Dose | None:
    """Milligrams as the tablets or millilitres that the patient takes, if those can be measured."""
    if dose and dose.unit in MICROGRAMS and product.unit in (*SWALLOWED, Unit.ML, Unit.SACHET):
        units = product.units(dose)
        if units and product.can_measure(units):
            return replace(dose, number=units, unit=DoseUnit(product.unit.value))
    return dose
