"""Convert between the visit form's medicine rows and medication orders. Pure.

An order is one row, followed by a row for each additive or later step. The field ``quantity``
holds the proposed amount, which ``proposed`` repeats: if the two agree, nobody has chosen one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import date
from itertools import chain, pairwise, product, starmap, zip_longest
from typing import Final, TypeAlias

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.medical.care.visits.orders.course_doses import courses_of, due_under, next_dose
from p2pmed.medical.care.visits.orders.repeat_orders import infusion_of, repeats
from p2pmed.medical.care.visits.value import MedicationOrder
from p2pmed.medical.patient.chart import Chart
from p2pmed.medical.supply.medicines import (
    ADDITIVE,
    FIELDS,
    INJECTION,
    AssignedTests,
    DoseStep,
    DoseUnit,
    Frequency,
    MedicineLookup,
    MedicineOrder,
    Part,
    PrescriptionTerms,
    ProductOrder,
    Route,
    apart,
    infusions_of,
    joined,
    must_be_one,
    order_of_row,
    read_medicine_order,
    read_orders,
    with_infusions,
)
from p2pmed.medical.supply.medicines.dosing import quantities
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

TypedFieldTexts: TypeAlias = Mapping[str, Sequence[str]]
Row: TypeAlias = dict[str, str]

STEP: Final = "step"
"""In place of a route: the row is a later dose of the medicine above it."""
ROW: Final = (
    *FIELDS,
    *("directions", "start", "lot", "repeats", "controlled", "fixed"),
    *("instead", "proposed", "scanned", "is_dose"),
)
"""``instead`` names the medicine that the order replaces, and ``scanned`` is its pack's code."""


class Proposal(Redacted):
    """The suggested quantity that a medicine row shows until the user enters one."""

    amount: int = 0
    medicine: str = ""
    unit: str = ""
    is_infusion: bool = False


def typed_field_lines(typed: TypedFieldTexts, *names: str) -> tuple[str, ...]:
    """What stands in fields of these names; each line of a long one by itself."""
    lines = [
        line.strip() for n in names for value in typed.get(n, ()) for line in value.split("\n")
    ]
    return tuple(dict.fromkeys(filter(None, lines)))


def rows_in(typed: TypedFieldTexts) -> list[Row]:
    """Parse a form's medicine rows, dropping the blank rows at the end.

    A row that the user has left out is returned empty.
    """
    rows = [dict.fromkeys(ROW, "") if each.get("drop") else each for each in shown_rows(typed)]
    return _without_blank_end(rows)


def shown_rows(typed: TypedFieldTexts) -> list[Row]:
    """The rows to show again. One that is left out stays for a skin test, with ``drop`` set."""
    columns = zip_longest(*(typed.get(name, ()) for name in ROW), fillvalue="")
    rows = [dict(zip(ROW, map(str.strip, each), strict=True)) for each in columns]
    for order in _orders_among(rows):
        is_tested = any(rows[at]["skin"] for at in order)
        for at in order:
            if not {str(at), str(order[0])}.isdisjoint(typed.get("drop", ())):
                rows[at] = rows[at] | {"drop": "yes"} if is_tested else dict.fromkeys(ROW, "")
            elif rows[at]["quantity"] == rows[at]["proposed"]:
                rows[at]["quantity"] = ""
    return _without_blank_end(rows)


def _orders_among(rows: Sequence[Row]) -> list[range]:
    """The numbers of each order's rows."""
    firsts = [at for at, row in enumerate(rows) if not at or row["route"] not in (ADDITIVE, STEP)]
    return [*starmap(range, pairwise([*firsts, len(rows)]))]


def _without_blank_end(rows: list[Row]) -> list[Row]:
    while rows and not _is_begun(rows[-1]):
        rows.pop()
    return rows


def skin_tests_in(
    typed: TypedFieldTexts, assign: Callable[[Sequence[MedicationOrder]], AssignedTests]
) -> tuple[TypedFieldTexts, tuple[MedicationOrder, ...]]:
    """The form with each skin test in its substance's row, and the tested rows that are left out.

    Raises ``Invalid`` to ask whose a carrier's result is.
    """
    rows, left_out = shown_rows(typed), list[MedicationOrder]()
    for order in _orders_among(rows):
        named = [rows[at] for at in order if _names_product(rows[at])]
        tested, questions, _ = assign([_only_tested(row, named[0]) for row in named])
        if questions:
            raise Invalid(questions[0])
        for row, each in zip(named, tested, strict=True):
            row["skin"] = str(each.skin_test or "")
            if row["skin"] and row.get("drop"):
                left_out.append(replace(each, added_to=""))
    return {**typed, "skin": [row["skin"] for row in rows]}, tuple(left_out)


def _names_product(row: Row) -> bool:
    return row["route"] != STEP and bool(row["medicine"] or row["scanned"])


def _only_tested(row: Row, first: Row) -> MedicationOrder:
    order = order_of_row({"medicine": row["medicine"], "skin": row["skin"]})
    into = "" if row is first else first["medicine"][:200]
    return replace(order, added_to=into, pack=row["scanned"])


def _is_begun(row: Row) -> bool:
    named = ("medicine", "scanned") * (row["route"] != STEP)
    return any(row[name] for name in (*named, "dose", "times", "days", "quantity"))


def as_fields(rows: Sequence[Row]) -> dict[str, list[str]]:
    """Turn rows of medicines back into the fields of a form."""
    return {name: [row.get(name, "") for row in rows] for name in ROW}


def _entered(typed: TypedFieldTexts, chart: Chart | None) -> list[tuple[int, MedicationOrder]]:
    """An order for each product, with the number of its row. An incomplete step is left out.

    An additive of the ``chart`` that is changed stays in its infusion, or in what replaces that.
    """
    found, above, rows = list[tuple[int, MedicationOrder]](), "", rows_in(typed)
    for at, row in enumerate(rows):
        if row["route"] == STEP:
            found[-1:] = [(number, _with_step(order, row)) for number, order in found[-1:]]
        elif row["medicine"] or row["scanned"]:
            bag = infusion_of(chart, row["instead"]) if chart else ""
            bag = next((e["medicine"] for e in rows if bag and e["instead"] == bag), bag) or above
            *others, _ = several = apart(row["medicine"])
            orders = (
                [MedicationOrder(medicine=e) for e in several]
                if others
                else [_order(row, bag, typed)]
            )
            found += [(at, each) for each in orders]
            above = above if row["route"] == ADDITIVE else row["medicine"][:200]
    paired = _paired([order for _, order in found], typed_field_lines(typed, "change"))
    return [(at, order) for (at, _), order in zip(found, paired, strict=True)]


def _order(row: Row, bag: str, typed: TypedFieldTexts) -> MedicationOrder:
    order = order_of_row(row, bag)
    return replace(
        order,
        terms=_terms(row, typed) if order.at_pharmacy else None,
        directions=row["directions"][:200],
        start=_day(row["start"]),
        replaces=row["instead"],
        pack=row["scanned"],
        is_dose=bool(row["is_dose"]),
    )


def _day(text: str) -> date | None:
    try:
        return date.fromisoformat(text) if text else None
    except ValueError:
        raise Invalid(say("{0}: not a date", text[:20]), code="not-a-date") from None


def _with_step(order: MedicationOrder, row: Row) -> MedicationOrder:
    step = order_of_row(row)
    if step.unread or step.frequency:
        return order
    with suppress(*INPUT_ERRORS):  # a dose or the days are missing, or it has an evening dose
        dose = step.dose if step.unit in ("", order.unit) else f"{step.dose} {step.unit}"
        later = DoseStep(dose=dose, days=step.days, times=step.times)
        return replace(order, steps=(*order.steps, later))
    return order


def _paired(orders: Sequence[MedicationOrder], changed: Sequence[str]) -> list[MedicationOrder]:
    """Without the page's script no row names the medicine that it replaces. Then that is the row
    of the same medicine, or else the next that replaces nothing.
    """
    found = [*orders]
    for is_any, name, at in product((False, True), changed, range(len(found))):
        is_open = not found[at].replaces and all(each.replaces != name for each in found)
        if is_open and (is_any or found[at].medicine == name):
            found[at] = replace(found[at], replaces=name)
    return found


def must_be_complete(typed: TypedFieldTexts) -> None:
    """Raise ``Invalid`` if a form's medicine rows are incomplete or its choices conflict."""
    rows, orders = [*filter(_is_begun, rows_in(typed))], [e for _, e in _entered(typed, None)]
    for row in rows:
        if not (row["medicine"] or row["scanned"] or row["route"] == STEP):
            raise Invalid(say("a dose was typed, but not the name of the medicine"))
        must_be_one(row["medicine"])
    if sum(row["route"] == STEP for row in rows) != sum(len(each.steps) for each in orders):
        raise Invalid(say("each step needs its dose and its days"))
    ticks = [
        name
        for tick in ("give", "anew", "change", "stop")
        for name in typed_field_lines(typed, tick)
    ]
    if twice := next((name for name in ticks if ticks.count(name) > 1), ""):
        raise Invalid(say("{0}: choose one of Same, Change and Stop", twice))
    replaced = {each.replaces for each in orders}
    if missing := next(
        (name for name in typed_field_lines(typed, "change") if name not in replaced), ""
    ):
        raise Invalid(say("{0}: enter what is taken instead, or choose Stop", missing))


def orders_in(
    typed: TypedFieldTexts,
    row_of: MedicineLookup,
    chart: Chart | None = None,
    shown: Sequence[MedicationOrder] = (),
) -> tuple[MedicationOrder, ...]:
    """Parse a form's medication orders, from its medicine rows and its repeat checkboxes.

    The medicines that are ticked *Same* (repeat) need the ``chart``.
    One of the ``shown`` orders whose rows were left as they were comes back as it is.
    """
    new = [order for _, order in _entered(typed, chart)]
    doses, same = _ticked(typed, chart, new, row_of) if chart else ([], [])
    parts = [*same, *map(Part, new)]
    again = [(each, orders_in(fields_of([each], row_of), row_of)) for each in shown]
    kept = [next((old for old, now in again if now == (e,)), None) for e in joined(parts)]
    packs = _with_packs(parts, kept, typed_field_lines(typed, "pack"))
    found = (old or each for old, each in zip(kept, joined(parts), strict=True))
    return (*doses, *found, *(MedicationOrder(medicine="", pack=code) for code in packs))


def _ticked(
    typed: TypedFieldTexts, chart: Chart, new: Sequence[MedicationOrder], row_of: MedicineLookup
) -> tuple[list[MedicationOrder], list[Part]]:
    """While a course is given here, its tick is one dose, and ``anew`` orders it again."""
    courses = courses_of(chart)
    due = {name: due_under(courses, name) for name in typed_field_lines(typed, "give")}
    # The form showed a dose, and a colleague has given the last one, or stopped it, meanwhile.
    if late := next((e for e in typed_field_lines(typed, "running") if due.get(e) == []), ""):
        raise Invalid(say("{0}: all doses of this course have already been given", late))
    same = [*(name for name, some in due.items() if not some), *typed_field_lines(typed, "anew")]
    ticked = [*chain(*due.values())]  # a bag and its additive name one course
    doses = [next_dose(each) for each in courses if each in ticked]
    return doses, repeats(chart, same, typed_field_lines(typed, "stop"), new, row_of)


def _with_packs(
    parts: list[Part], kept: Sequence[MedicationOrder | None], packs: Sequence[str]
) -> Sequence[str]:
    """Give each new product its pack, if there are as many; returns the packs that are left."""
    groups = zip(infusions_of(parts), kept, strict=True)
    fresh = sorted(at for group, old in groups if not old for at in group)
    if len(packs) != len(fresh):
        return packs
    for at, code in zip(fresh, packs, strict=True):
        parts[at] = Part(replace(parts[at].order, pack=code), parts[at].infusion)
    return ()


def _terms(row: Row, typed: TypedFieldTexts) -> PrescriptionTerms | None:
    if (count := whole_number(row["repeats"] or "0", "repeats")) is None:
        raise Invalid(say("{0}: not a whole number", "repeats"), code="not-a-number")
    terms = PrescriptionTerms(
        repeats=count,
        controlled=bool(row["controlled"]),
        fixed=bool(row["fixed"]),
        pharmacy="".join(typed_field_lines(typed, "pharmacy")[:1]),
        phone="".join(typed_field_lines(typed, "phone")[:1]),
    )
    return None if terms == PrescriptionTerms() else terms


def fields_of(orders: Sequence[MedicationOrder], row_of: MedicineLookup) -> dict[str, list[str]]:
    """Convert medication orders to form fields, as the inverse of ``orders_in``."""
    terms = [each.terms for each in orders if each.terms]
    return as_fields([row for each in orders for row in rows_of(each, row_of)]) | {
        "pharmacy": [each.pharmacy for each in terms if each.pharmacy][:1],
        "phone": [each.phone for each in terms if each.phone][:1],
    }


def rows_of(order: MedicationOrder, row_of: MedicineLookup) -> Iterator[Row]:
    """Yield an order's form rows: the main row, then one per dose step and per additive."""
    bag, *mixed = read_orders([order], row_of)[0]
    terms = order.terms or PrescriptionTerms()
    yield _row(bag, bag.order.phases[0]) | {
        "start": str(order.start or ""),
        "elsewhere": "yes" * order.at_pharmacy,
        "repeats": str(terms.repeats or ""),
        "controlled": "yes" * terms.controlled,
        "fixed": "yes" * terms.fixed,
    }
    for step, given in zip(bag.order.steps, order.steps, strict=True):
        row = _row(bag, step)
        counts = {"times": str(given.times or ""), "days": str(given.days), "route": STEP}
        yield {name: row[name] for name in ("medicine", "dose", "unit")} | counts
    yield from (_row(each, each.order) | {"route": ADDITIVE} for each in mixed)


def _row(ordered: ProductOrder, order: MedicineOrder) -> Row:
    """The row of a product, with the doses of one of its steps."""
    is_whole_line = bool(ordered.unread_line)  # its own words say more than the fields could
    dosing = _doses(order) | _timing(order)
    return (dict.fromkeys(dosing, "") if is_whole_line else dosing) | {
        "medicine": ordered.text if is_whole_line else ordered.product,
        "quantity": str(order.quantity or "") if order.supplies else "0",
        "route": order.route.value if order.route and order.is_route_picked else "",
        "lasting": {True: "yes", False: "no", None: ""}[order.lasting],
        "skin": str(order.skin_test or ""),
        "minutes": str(order.minutes or ""),
        "directions": order.instruction,
        "lot": ordered.entered.lot,
        "instead": ordered.instead,
        "scanned": ordered.pack,
        "is_dose": "yes" if ordered.entered.is_dose else "",
    }


def _doses(order: MedicineOrder) -> Row:
    dose = quantities.number_text(order.dose.number) if order.dose else order.unread_dose
    return {
        "dose": order.slots_text or dose,
        "unit": order.dose.unit.value if order.dose else "",
        "evening": quantities.number_text(order.evening.number) if order.evening else "",
    }


def _timing(order: MedicineOrder) -> Row:
    frequency, is_once = order.frequency, order.frequency is Frequency.ONCE
    has_times = frequency and not (order.evening or is_once)
    return {
        "frequency": "" if frequency in (None, Frequency.DAILY) else str(frequency),
        "times": str(order.times or "") if has_times else "",
        "days": "" if is_once else str(order.days or ""),
    }


def proposals_in(
    typed: TypedFieldTexts,
    row_of: MedicineLookup,
    dispensed: Callable[[ProductOrder], MedicineOrder] = lambda one: one.order,
) -> list[Proposal]:
    """The proposed amount for each row of medicines in a form, as it would be ``dispensed`` out."""
    found, entered = [Proposal()] * len(rows_in(typed)), _entered(typed, None)
    products = with_infusions(
        [read_medicine_order(replace(e, amount=None), row_of) for _, e in entered]
    )
    for (at, _), one in zip(entered, products, strict=True):
        amount, unit = dispensed(one).quantity or one.order.proposed, one.order.product.unit
        found[at] = Proposal(amount, one.text, unit.word(2), _takes_additives(one))
    return found


def _takes_additives(one: ProductOrder) -> bool:
    """An infusion, what goes into a vein, and an unlisted product that may be either."""
    order, product = one.order, one.order.product
    is_liquid = order.dose is not None and order.dose.unit is DoseUnit.ML and not product.routes
    may_be = one.row is None and order.route is None and (product.form is INJECTION or is_liquid)
    return order.likely_route is Route.IV or may_be
