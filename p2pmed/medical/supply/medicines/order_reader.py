"""The one reader between a ``MedicationOrder`` and the values that all else handles. Pure.

Rule: numbers and enum values are copied, and only other text meets a pattern. What is not
understood stays in the order as words, and its field stays empty. A number in such words is still
checked, so that no spelling passes where the bare number would not.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from math import ceil
from typing import Final, TypeAlias

from p2pmed.errors import INPUT_ERRORS, InvalidArgument
from p2pmed.medical.fhir.display.parts import one_line
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosing.notations import (
    NUMBER_WORDS,
    frequency_in,
    in_fields,
    route_in,
    slots_in,
    slots_in_words,
)
from p2pmed.medical.supply.medicines.dosing.quantities import (
    FORMS,
    SWALLOWED_UNITS,
    Unit,
    fraction,
    generic,
    in_symbols,
    is_formless,
    number_text,
    parse_exact_number,
    says_form,
    unit_for,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines.forms import (
    BOXED,
    FORM_NAMED,
    INJECTION,
    INSULIN,
    MICROGRAMS,
    SYMBOLS,
    Dose,
    DoseUnit,
    MedicineProduct,
    Route,
    product_named,
)
from p2pmed.medical.supply.medicines.order_values import (
    Amount,
    DoseStep,
    MedicationOrder,
    exact_number,
)
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.orders import INTERVALS, Frequency, MedicineOrder
from p2pmed.medical.supply.medicines.parts import Part, parts_of_one
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.unlisted_units import (
    is_in_pieces,
    names_insulin,
    unit_of_unlisted,
)
from p2pmed.medical.supply.medicines.wishes import (
    DIRECTIONS,
    UNSAID,
    Wish,
    counts_in,
    has_lone_count,
    read_line,
    read_schedule,
    unread_in,
    unread_of,
)
from p2pmed.medical.supply.typed_lots import typed_lot
from p2pmed.sentences import say
from p2pmed.values import replace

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
_ANY_ONE: Final = re.compile(r"each|ea|doses?|unit|pcs?|nos?", re.IGNORECASE)
"""One of whatever a product is counted in."""
_NUMBER_WORD: Final = re.compile(rf"^({'|'.join(NUMBER_WORDS)})(?![a-z一二三四五六七八九十])")
_AND_A_HALF: Final = re.compile(r"^(\d) ?([片粒支袋包丸])半$")
_FIGURE: Final = re.compile(r"([\d¼-¾⅐-⅞](?:[\d¼-¾⅐-⅞.,/⁄．／ ]*[\d¼-¾⅐-⅞])?) ?(万)?")
_BY_WEIGHT: Final = re.compile("kg|公斤|千克", re.IGNORECASE)
_VOLUME: Final = re.compile(r"(?<![a-z])ml\b|毫升", re.IGNORECASE)
_WORD: Final = re.compile(r"[^\W\d]+")
_AMOUNT: Final = re.compile(r"[\d¼-¾][\d¼-¾.,/~～–— -]{0,40}([^\W\d]*)")
"""A number or a range, and its unit."""
_PAIR: Final = 2


MedicineLookup: TypeAlias = Callable[[str, Unit | None], Medicine | None]
"""Finds the row of the list that a name means, if it can in that unit."""


def read_orders(
    orders: Iterable[MedicationOrder], row_of: MedicineLookup
) -> list[list[ProductOrder]]:
    """Read a visit's orders: for each, its medicine and then its additives."""
    found, earlier = list[list[ProductOrder]](), list[ProductOrder]()
    for number, order in enumerate(orders, 1):
        parts = [read_part(each, row_of) for each in parts_of_one(order, number)]
        found.append([])
        for each in parts:
            # A pack or a prescription that is named twice is still one.
            is_loose = not (each.pack or each.elsewhere)
            found[-1].append(replace(each, copy=earlier.count(each) * is_loose))
            earlier.append(each)
    return found


def read_medicine_order(order: MedicationOrder, row_of: MedicineLookup) -> ProductOrder:
    """Read an order that has no additives."""
    return read_part(Part(order), row_of)


def read_name(text: str, row_of: MedicineLookup) -> ProductOrder:
    """Read a medicine's code or name, or a line with its dose."""
    return read_medicine_order(MedicationOrder(medicine=text), row_of)


def read_part(part: Part, row_of: MedicineLookup, *, is_old: bool = False) -> ProductOrder:
    """Read one product. A whole name of the list is never a line.

    ``is_old``: an earlier release has recorded it, which counted any ``Name 5 mg`` in tablets.
    """
    entered, typed = part.order, " ".join(part.order.medicine.split())
    read = ProductOrder(
        entered=entered,
        text=typed,
        product=typed,
        lot=typed_lot(entered.lot),
        answered=entered.answered,
        infusion=part.infusion,
    )
    if entered.formula:
        return _ingredient(read)
    if (row := row_of(typed, unit_in_medicine_name(typed))) is None:
        return _line(read, row_of, is_old=is_old)
    # "Amoxicillin 125" is short for its row, as a code is.
    is_code = typed[-1:].isdecimal() or typed.casefold() == row.code.casefold()
    read = replace(read, row=row, text=row.name if is_code else typed)
    product = product_of(row, typed) if is_old else _as_named(row, read.text)
    return _with_order(replace(read, product=read.text), entered, product)


def _as_named(row: Medicine, name: str) -> MedicineProduct:
    """Capsules stay capsules on a label, also where the list and the stock count tablets."""
    product, named = product_of(row, name), unit_in_medicine_name(name)
    return replace(product, unit=named) if {named, row.unit} == {*SWALLOWED_UNITS} else product


def counted_in(entered: MedicationOrder, unit: Unit, row: Medicine | None) -> MedicineOrder:
    """The order of a prescription that is counted in ``unit``, which a bare dose then has too."""
    product = product_of(row, entered.medicine, unit=unit)
    order = read_dosage(replace(entered, unit="" if product.is_container else unit.value), product)
    is_one_day = order.frequency is Frequency.ONCE and not entered.frequency
    return replace(order, frequency=Frequency.DAILY) if is_one_day else order  # it keeps its dose


def must_agree(conflict: tuple[str, ...]) -> None:
    """Raises ``InvalidArgument`` for the names of two fields that contradict each other."""
    if conflict:
        field, other = conflict
        raise InvalidArgument.of(field, say("this conflicts with the order's {0}", other))


def _ingredient(read: ProductOrder) -> ProductOrder:
    """So many grams or pieces a day. Raises ``ConfigError`` for an amount that is no number."""
    given, word = read.entered.dose, str(read.entered.unit)
    if isinstance(given, str | None):
        number, _, word = (given or "").rpartition(" ")
        much = parse_exact_number(number, "dose")
    else:
        much = Fraction(given)
    unit, days = Unit.GRAM if word in ("g", Unit.GRAM) else Unit.PIECE, read.entered.days
    order = MedicineOrder(
        product=MedicineProduct(unit=unit),
        days=days,
        lasting=False,
        quantity=ceil(much * days),
        weighed=much * days,
    )
    return replace(read, text=read.medicine, order=order, portion=Dose(much, DoseUnit(unit.value)))


def _line(read: ProductOrder, row_of: MedicineLookup, *, is_old: bool) -> ProductOrder:
    """A name that the list lacks may be a line: its figures fill the fields that are empty."""
    entered, typed = _respelled(read, is_old=is_old)
    has_dose, amount = "1" * bool(entered.dose), entered.amount or 0
    own = Wish(
        medicine=typed, dose=has_dose, times=entered.times, days=entered.days, quantity=amount
    )
    line = read_line(own)
    row = row_of(line.medicine, unit_in_medicine_name(typed))
    line = _beside_fields(line, own, read.entered, row, is_old=is_old)
    is_line = line != own
    unread = unread_of(typed) if is_line or not (row or has_dose) else ""
    if unread and row is None and not has_lone_count(typed):
        line = replace(line, quantity=amount)
    said = _with_line(entered, line, is_unsure=bool(unread))
    name = line.medicine if is_line else typed
    read = replace(read, product=name, row=row, is_line=is_line, unread_line=unread)
    product = _product(row, typed, said, is_old=is_old)
    if not is_old:
        product = _as_named(row, name) if row else _as_counted(typed, said, product)
    return _with_order(replace(read, in_line=_in_line(read)), said, product)


def _beside_fields(
    line: Wish, own: Wish, entered: MedicationOrder, row: Medicine | None, *, is_old: bool
) -> Wish:
    """What holds of a ``line``'s figures beside the order's ``own`` fields.

    Beside a dose, the number in "Omega 3 capsule" or "0.25g*24粒" is part of the name. Only an
    amount that a comma sets apart still counts, where the fields give none.
    """
    uncounted = replace(line, quantity=own.quantity)
    if row is not None and not counts_in(own.medicine, row.unit):
        line = uncounted
    if is_old or not entered.dose:
        return line
    if has_lone_count(own.medicine) and not _says_how_many(entered):
        return line
    says_more = (line.times, line.days) != (own.times, own.days) or unread_in(line.medicine)
    return uncounted if says_more or read_line(Wish(medicine=own.medicine)).dose else own


def _says_how_many(entered: MedicationOrder) -> bool:
    """Whether an order's fields give the number of its doses."""
    frequency = frequency_in(in_fields(entered).frequency)[0]
    is_timed = entered.times or entered.evening_dose or frequency not in (None, Frequency.AS_NEEDED)
    return frequency is Frequency.ONCE or bool(is_timed and entered.days)


def _respelled(read: ProductOrder, *, is_old: bool) -> tuple[MedicationOrder, str]:
    """An order and its line, with ``1-0-1`` in words. Of a syrup that counts no millilitres."""
    entered = read.entered
    is_solid = unit_in_medicine_name(read.text) in SWALLOWED_UNITS or not says_form(read.text)
    if is_old or not is_solid or entered.times or entered.frequency:
        return entered, read.text
    line, when = slots_in_words(read.text)
    if len({*slots_in(when)} - {0}) > 1:
        return (entered, read.text) if entered.dose else (replace(entered, dose=when), line)
    directions = ", ".join(filter(None, (when, entered.directions)))
    return replace(entered, directions=directions), line


def _means_whole_enemas(said: MedicationOrder, product: MedicineProduct) -> bool:
    """Whether a dose counts tubes: a bare 1 of ``enema 20 ml`` is not one millilitre."""
    is_bare = not said.unit and str(said.dose).strip() in ("1", "2")
    return is_bare and product.unit is Unit.ML and product.form is FORM_NAMED["enema"]


def _as_counted(name: str, said: MedicationOrder, product: MedicineProduct) -> MedicineProduct:
    """An unlisted product of unknown form, in pieces where the order's numbers can mean them."""
    if _means_whole_enemas(said, product):
        return product_named(name, Unit.PIECE)
    if says_form(generic(name)):
        return product
    singly = replace(product, is_counted_singly=True)
    order = read_dosage(said, singly)
    # 4 beside a dose of 200 ml are sachets or bottles.
    if product.unit is Unit.ML and order.dose and 0 < order.quantity < order.dose.number:
        return product_of(None, name, unit=Unit.PIECE)
    return singly if is_in_pieces(name, order) else product


def _with_line(entered: MedicationOrder, line: Wish, *, is_unsure: bool) -> MedicationOrder:
    dose = line.dose
    if is_unsure and dose and not dose.endswith(UNSAID):
        dose += UNSAID  # the line's other words may change what it means
    return replace(
        entered,
        dose=entered.dose or dose or None,
        times=line.times,
        days=line.days,
        amount=0 if entered.amount == 0 else line.quantity or None,
    )


def _in_line(read: ProductOrder) -> frozenset[str]:
    given = read.entered
    dosing = (given.dose, given.evening_dose, given.times, given.frequency, given.every > 1)
    more = (
        given.route,
        given.directions,
        given.start,
        given.added_to,
        given.unread,
        given.skin_test,
        given.minutes,
    )
    own = {
        "dosage": any((*dosing, *more)),
        "days": given.days,
        "quantity": given.amount is not None,
    }
    return frozenset(name for name, is_own in own.items() if read.is_line and not is_own)


def _product(
    row: Medicine | None, name: str, said: MedicationOrder, *, is_old: bool
) -> MedicineProduct:
    is_in_words = isinstance(said.dose, str) and not said.dose.strip()[-1:].isnumeric()
    words = str(said.dose if is_in_words else said.unit)
    product = product_of(row, name, words)
    if row or is_old or is_formless(name) or says_form(generic(name)) or product.form is INSULIN:
        return product
    return product_of(None, name, unit=unit_of_unlisted(name, words, route_in(said.route) or ""))


def _with_order(
    read: ProductOrder, said: MedicationOrder, product: MedicineProduct
) -> ProductOrder:
    said = said if read.is_line else _with_directions(said, product)
    is_open = read.row is None and product.unit is Unit.PIECE and not says_form(generic(read.text))
    is_known = read.row is not None or says_form(read.text)
    conflict = timing_conflict(said) or (_unit_conflict(read.entered, product) if is_known else ())
    order = read_dosage(said, product, is_open=is_open and not product.is_counted_singly)
    return replace(read, order=order, conflict=conflict or _minutes_conflict(order))


def _minutes_conflict(order: MedicineOrder) -> tuple[str, ...]:
    """Only what goes through a needle runs for some minutes."""
    routes = {order.route} if order.route else {*order.product.routes}
    is_wrong = order.minutes and routes and routes.isdisjoint((Route.IV, Route.IM, Route.SC))
    return ("minutes", "route" if order.is_route_picked else "medicine") if is_wrong else ()


def _with_directions(said: MedicationOrder, product: MedicineProduct) -> MedicationOrder:
    """An order whose directions alone begin with its dose, as we print one, has that dose."""
    if said.dose or said.evening_dose or said.times or said.frequency:
        return said
    match = DIRECTIONS.match(text := one_line(said.directions).replace("\u00a0", " "))
    if match is None or _dose(match["dose"], None, product)[0] is None:
        return said
    read = read_schedule(Wish(medicine=""), match)
    return replace(
        said,
        dose=read.dose,
        evening_dose=read.evening or None,
        times=read.times,
        every=read.every,
        frequency=read.frequency,
        directions=text[match.end() :],
    )


@lru_cache(1_024)
def _listed_product(row: Medicine, unit: Unit) -> MedicineProduct:
    """Each form reads the whole list. Typed names are not kept: they may tell of a patient."""
    if row.form == BOXED:
        return replace(product_named(row.name, unit), is_boxed=True)
    holds = starter.holds(row.name)
    return product_named(row.name, unit, form=row.form, strength=row.strength, holds=holds)


def product_of(
    row: Medicine | None, name: str, dose: str = "", *, unit: Unit | None = None
) -> MedicineProduct:
    """The product of a row of the list, or else by its name and the unit of its ``dose``.

    ``unit``: somebody has chosen to count it so.
    """
    if row is not None:
        return _listed_product(row, unit or row.unit)
    if unit is not None:
        return product_named(name, unit)
    unit = (
        (unit_in_medicine_name(dose) or Unit.PIECE)
        if is_formless(name)
        else unit_for(name, "", None)
    )
    product = product_named(name, unit)
    if product.form is INJECTION and names_insulin(name):
        # Its brand does not tell whether it may go into a vein.
        return replace(product_named(name, Unit.PIECE, form="insulin"), routes=product.routes)
    is_insulin = re.search(INSULIN.words, name, re.IGNORECASE)
    return product_named(name, Unit.PIECE) if is_insulin else product


def read_dosage(
    said: MedicationOrder, product: MedicineProduct, *, is_open: bool = False
) -> MedicineOrder:
    """Read an order's fields for a product.

    ``is_open``: nothing says of what a bare number is so many, as for insulin.
    """
    said, route = _in_fields(said, product), route_in(said.route)
    order = MedicineOrder(
        product=product,
        route=route or (Route.IV if said.added_to else product.only_route),
        lasting=said.lasting,
        quantity=said.amount or 0,
        supplies=said.amount != 0,
        added_to=said.added_to,
        unread=(*said.unread, *[str(said.route)] * bool(said.route and not route)),
        start=str(said.start or ""),
        skin_test=said.skin_test,
        minutes=said.minutes,
        instruction=one_line(said.directions),
    )
    order, needs_unit = _with_timing(order, said), is_open or product.form is INSULIN
    varied = _with_typed_slots(order, said, needs_unit=needs_unit)
    return varied or _as_taken(_with_doses(order, said, needs_unit=needs_unit))


def _with_typed_slots(
    order: MedicineOrder, said: MedicationOrder, *, needs_unit: bool
) -> MedicineOrder | None:
    """The order with the doses of ``2-1-1``, if their unit is known and its timing agrees."""
    numbers, product = slots_in(said.dose), order.product
    timing = Frequency.DAILY, sum(map(bool, numbers)), 1
    if not numbers or said.steps or (order.frequency, order.times, order.every) != timing:
        return None
    unit = dose_unit(said.unit or product.dose_units[0], product)
    # The bare numbers of a syrup may be spoons.
    if unit is None or (not said.unit and (needs_unit or unit in SYMBOLS)):
        return None
    return with_slots(order, [Dose(each, unit) if each else None for each in numbers])


def with_slots(order: MedicineOrder, slots: Sequence[Dose | None]) -> MedicineOrder:
    """An order with these doses for morning, noon, evening and night, all in one unit."""
    taken = [_in_units(each, order.product) for each in slots]
    if len({each.unit for each in taken if each}) == 1:
        slots = taken
    doses, slots = [*filter(None, slots)], slots if any(slots[3:]) else slots[:3]
    return replace(
        order, dose=doses[0], slots=tuple(slots), frequency=Frequency.DAILY, times=len(doses)
    )


def _in_fields(said: MedicationOrder, product: MedicineProduct) -> MedicationOrder:
    """The 1 of ``1-0-1`` is a tablet or a puff, but no millilitre: that dose stays open."""
    read = in_fields(said)
    is_measured = (said.unit or product.dose_units[0]) in SYMBOLS
    is_mark = read.dose == 1 != said.dose and not (_is_given(said.dose) and said.frequency)
    return replace(read, dose=None) if is_measured and is_mark else read


def _as_taken(order: MedicineOrder) -> MedicineOrder:
    dose, evening = (_in_units(each, order.product) for each in (order.dose, order.evening))
    return replace(order, dose=dose, evening=evening, steps=tuple(map(_as_taken, order.steps)))


def timing_conflict(said: MedicationOrder) -> tuple[str, ...]:
    """The frequency and the field that contradicts it, if there is one."""
    said = in_fields(said)
    frequency, times = frequency_in(said.frequency)
    every, is_once = said.every or 1, frequency is Frequency.ONCE
    is_pair = _is_pair(said, frequency)
    usual = _intervals(said)
    most = _PAIR if is_pair else 1 if is_once else max(times, said.times)
    wrong = {
        "evening_dose": is_pair and frequency in usual,
        "times": said.times not in (0, times or said.times) or max(times, said.times) > most,
        "every": every not in (1, 1 if is_pair else usual.get(frequency, every)),
        "days": is_once and said.days > 1,
    }
    return next((("frequency", name) for name, is_wrong in wrong.items() if is_wrong), ())


def _intervals(said: MedicationOrder) -> dict[Frequency | None, int]:
    """The days from one dose to the next that each frequency allows."""
    needed = said.every if said.times else 1
    found: dict[Frequency | None, int] = {Frequency.ONCE: 1, Frequency.AS_NEEDED: needed}
    found.update(INTERVALS.items())
    return found


def _is_pair(said: MedicationOrder, frequency: Frequency | None) -> bool:
    return _is_given(said.evening_dose) or frequency is Frequency.MORNING_AND_EVENING


def _unit_conflict(said: MedicationOrder, product: MedicineProduct) -> tuple[str, ...]:
    """The field whose unit contradicts the product, or the dose's own unit."""
    words = [("unit", str(said.unit) if _is_bare(said.dose) else "")]
    words += [("dose", _unit_behind(said.dose)), ("evening_dose", _unit_behind(said.evening_dose))]
    words += (("steps", _unit_behind(each.dose)) for each in said.steps)
    if field := next((field for field, word in words if _is_foreign(word, product)), ""):
        return field, "medicine"
    own, picked = (dose_unit(each, product) for each in (_unit_behind(said.dose), said.unit))
    # A page sends the product's usual unit also beside "500 mg".
    return ("unit", "dose") if own and picked not in (None, own, product.dose_units[0]) else ()


def _is_foreign(word: str, product: MedicineProduct) -> bool:
    """Tablets are not measured in millilitres, nor a liquid counted in tablets."""
    named = _named_unit(word.removesuffix("s"))
    if named in (None, DoseUnit.IU) or dose_unit(word, product):
        return False
    is_solid = named in (DoseUnit.TABLET, DoseUnit.CAPSULE, DoseUnit.PILL)
    return is_solid or product.unit in SWALLOWED_UNITS


def _unit_behind(dose: Amount) -> str:
    """The one word behind a dose's number or range; empty if it has none, or more."""
    match = _AMOUNT.fullmatch(in_symbols(dose)) if isinstance(dose, str) else None
    return match[1] if match else ""


def _with_timing(order: MedicineOrder, said: MedicationOrder) -> MedicineOrder:
    """A frequency that is not understood, or is contradicted, stays words."""
    frequency, times = frequency_in(said.frequency)
    times, is_once = said.times or times, frequency is Frequency.ONCE
    days = (said.days or int(is_once)) + sum(each.days for each in said.steps)
    if (words := _unread_timing(said, frequency, times)) is not None:
        every = said.every or 1
        return replace(order, times=times, every=every, days=days, unread=(*order.unread, *words))
    if _is_pair(said, frequency):
        return replace(order, frequency=Frequency.MORNING_AND_EVENING, times=_PAIR, days=days)
    return _timed(replace(order, times=times, every=said.every or 1, days=days), frequency)


def _unread_timing(
    said: MedicationOrder, frequency: Frequency | None, times: int
) -> tuple[str, ...] | None:
    """The words to keep of a timing that gives no schedule; ``None`` if it gives one."""
    if said.has_unread_frequency and said.unread and not said.frequency:
        return ()  # it was read back, and has its words already
    if (said.frequency.strip() and not frequency) or timing_conflict(said):
        count = f"{times}× " if times > 1 else ""
        return (f"{count}{said.frequency}".strip() or f"1/{said.every} d",)
    return None


def _timed(order: MedicineOrder, frequency: Frequency | None) -> MedicineOrder:
    """A frequency or an interval without a number of doses means one."""
    if frequency is Frequency.AS_NEEDED:
        return replace(order, frequency=frequency)
    if frequency in INTERVALS:
        every = INTERVALS[frequency]
        days = order.days or every
        return replace(order, frequency=frequency, times=order.times or 1, every=every, days=days)
    if not (times := order.times or int(frequency is not None or order.every > 1)):
        return order
    is_once = (times, order.days, order.every) == (1, 1, 1)
    return replace(order, frequency=Frequency.ONCE if is_once else Frequency.DAILY, times=times)


def _with_doses(order: MedicineOrder, said: MedicationOrder, *, needs_unit: bool) -> MedicineOrder:
    """Add the first dose, the evening's and the later ones. A bare number has the first's unit."""
    word = said.unit.strip()
    first = _dosed(order, said.dose, word, needs_unit=needs_unit)
    if word and not (_is_bare(said.dose) or _named_unit(word) or dose_unit(word, order.product)):
        first = replace(first, unread=(*first.unread, word))
    word = first.dose.unit.value if first.dose else word
    if _is_given(said.evening_dose):
        return _with_evening(first, _dosed(order, said.evening_dose, word, needs_unit=needs_unit))
    if order.frequency is Frequency.MORNING_AND_EVENING:
        return replace(first, evening=first.dose)
    return _with_steps(first, said.steps, word)


def _with_evening(order: MedicineOrder, late: MedicineOrder) -> MedicineOrder:
    """Unless both doses and their days were understood, the evening's stays words."""
    if late.dose and order.frequency:
        return replace(order, evening=late.dose)
    doubts = filter(None, (order.doubted, late.doubted))
    return replace(
        order,
        frequency=None,
        times=max(order.times, _PAIR),
        doubted=max(doubts, key=lambda each: each.number, default=None),
        unread=(*order.unread, say("{0} in the evening", late.dose_words)),
    )


def with_dose(order: MedicineOrder, number: int | Decimal, unit: str) -> MedicineOrder:
    """The same order with another dose, which has its own unit."""
    return _as_taken(_dosed(order, number, unit))


def _with_steps(order: MedicineOrder, later: Sequence[DoseStep], word: str) -> MedicineOrder:
    steps, unread, times = list[MedicineOrder](), list(order.unread), order.times
    for each in later:
        times = each.times or times
        step = replace(
            order, times=times, days=each.days, quantity=0, start="", instruction="", skin_test=None
        )
        steps.append(_dosed(replace(step, unread=()), each.dose, word))
        unread += (e for e in [steps[-1].unread_dose] if e and e not in unread)
    return replace(order, steps=tuple(steps), unread=tuple(unread))


def _dosed(
    order: MedicineOrder, given: Amount, word: str, *, needs_unit: bool = False
) -> MedicineOrder:
    """With one dose, in the unit that ``word`` names. A number in a known unit is only copied."""
    unit, is_missing_unit = dose_unit(word, order.product), needs_unit and not word
    if not isinstance(given, str | None):
        number = fraction(exact_number("dose", given))
        return _copied(order, number, word, is_unsure=is_missing_unit or not number)
    words = (given or "").strip()
    if _is_bare(words):
        words += UNSAID if is_missing_unit else f" {word}" * (not unit)
    words = words.strip()
    read = _as_read(order, *_dose(words, unit, order.product), words)
    return (
        _with_unit(read, unit)
        if any(map(str.isnumeric, read.unread_dose)) or read.doubted
        else read
    )


def _with_unit(order: MedicineOrder, unit: DoseUnit | None) -> MedicineOrder:
    """Keep the order's unit with a number that stays words: "5-10" mg are not 5 to 10 tablets."""
    words, product = order.unread_dose, order.product
    order = replace(
        order, is_per_dose=bool(_AMOUNT.fullmatch(in_symbols(words))) and not order.is_unsure
    )
    if unit is None or any(dose_unit(each, product) for each in _WORD.findall(in_symbols(words))):
        return order
    if _is_bare(words):
        return replace(order, unread_dose=f"{words} {unit.word(2)}")
    is_usual = unit is product.dose_units[0]
    return order if is_usual else replace(order, unread_dose=f"{words} ({unit.word(2)})")


def _copied(order: MedicineOrder, number: Fraction, word: str, *, is_unsure: bool) -> MedicineOrder:
    """A number whose unit is not understood stays words, and is checked in the usual unit."""
    product, usual = order.product, order.product.dose_units[0]
    if not is_unsure and (dose := _in_unit(number, in_symbols(f"1{word}")[1:] or usual, product)):
        return _as_read(order, dose, None, "")
    doubted = _doubted(number, word, usual, product)
    return _as_read(
        order, None, doubted, f"{number_text(number)} {word}".strip() + UNSAID * is_unsure
    )


def _may_be_usual(text: str, product: MedicineProduct) -> bool:
    """Whether a number beside words may be in the usual unit: 10 ml are not 10 enemas."""
    is_volume = product.unit is Unit.PIECE and _VOLUME.search(text)
    return not (_BY_WEIGHT.search(text) or (is_volume and not dose_unit("ml", product)))


def _in_unit(number: Fraction, word: str, product: MedicineProduct) -> Dose | None:
    if re.fullmatch(_LITRES, word := word.strip(" .。").casefold()):
        number, word = number * 1_000, DoseUnit.ML.value
    elif word.startswith("万"):
        number, word = number * 10_000, word[1:].strip()
    return Dose(number, unit) if (unit := dose_unit(word, product)) else None


def _as_read(
    order: MedicineOrder, dose: Dose | None, doubted: Dose | None, text: str
) -> MedicineOrder:
    return replace(
        order,
        dose=dose,
        doubted=doubted,
        unread_dose="" if dose else text.removesuffix(UNSAID),
        is_unsure=not dose and text.endswith(UNSAID),
    )


def _is_given(dose: Amount) -> bool:
    return bool(dose.strip() if isinstance(dose, str) else dose)


def _is_bare(dose: Amount) -> bool:
    """Whether a dose is a number, in figures or in words, that has no unit of its own."""
    if not isinstance(dose, str):
        return dose is not None
    return dose.strip()[-1:].isnumeric() or dose.strip().casefold() in NUMBER_WORDS


def _named_unit(word: str) -> DoseUnit | None:
    return next((each for each in DoseUnit if each.lower() == word.strip().lower()), None)


def _dose(
    phrase: str, picked: DoseUnit | None, product: MedicineProduct
) -> tuple[Dose | None, Dose | None]:
    """The dose, or else the largest that the words may mean."""
    text = " ".join(in_symbols(phrase).casefold().split())
    text = _NUMBER_WORD.sub(lambda word: NUMBER_WORDS[word[1]], text)
    text = _AND_A_HALF.sub(r"\1½\2", text)
    usual, figure = picked or product.dose_units[0], _FIGURE.match(text)
    if figure and (number := _number(figure[1])):
        rest = text[figure.end() :].strip(" .。")
        if dose := _in_unit(number * (10_000 if figure[2] else 1), rest or usual, product):
            return dose, None
    figures = [e[1] for e in _FIGURE.finditer(text)] + re.findall(r"\d+(?:\.\d+)?", text)
    number = max(filter(None, map(_number, dict.fromkeys(figures))), default=None)
    return None, _doubted(number, text, usual, product)


def _doubted(
    number: Fraction | None, text: str, usual: DoseUnit, product: MedicineProduct
) -> Dose | None:
    """What a number beside unread words may mean: in a unit among them, or else the usual one."""
    if not number or not _may_be_usual(text, product):
        return None
    named = (dose_unit(word, product) for word in dict.fromkeys(_WORD.findall(text)))
    return Dose(number, next(filter(None, named), None) or usual)


def _number(text: str) -> Fraction | None:
    with suppress(*INPUT_ERRORS):
        return parse_exact_number(text, "dose")
    return None


def dose_unit(word: str, product: MedicineProduct) -> DoseUnit | None:
    """What a word means for this product: 支 is an ampoule, or an enema. Tablets are no syrup."""
    units = product.dose_units
    if product.route is None and product.unit is Unit.PIECE:  # its form is not known
        units = (*units, *DoseUnit)
    elif product.form is INJECTION:
        units = (*units, DoseUnit.IU)
    word = word.removesuffix("(s)")
    named = next((each for each in units if is_word_for(word, each)), None)
    is_counted = product.is_counted_singly or product.unit in (*SWALLOWED_UNITS, Unit.SACHET)
    return named or (units[0] if is_counted and _ANY_ONE.fullmatch(word) else None)


def is_word_for(word: str, unit: DoseUnit) -> bool:
    """Whether a word, such as ``tabs`` or 片, can name this unit of a medicine."""
    return bool(re.fullmatch(_UNIT_WORDS[unit], word, re.IGNORECASE))


def _in_units(dose: Dose | None, product: MedicineProduct) -> Dose | None:
    """Milligrams as the tablets or millilitres that the patient takes, if those can be measured."""
    if (
        dose
        and dose.unit in MICROGRAMS
        and product.unit in (*SWALLOWED_UNITS, Unit.ML, Unit.SACHET)
    ):
        units = product.units(dose)
        if units and product.can_measure(units):
            return replace(dose, number=units, unit=DoseUnit(product.unit.value))
    return dose
