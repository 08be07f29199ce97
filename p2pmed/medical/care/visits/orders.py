"""Split medication orders into one request per product for the safety checks, and rejoin them.

Rule: pure. An infusion's bag comes first, and its additives follow it.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import date
from typing import Any

from p2pmed.medical.care.visits.value import (
    Additive,
    Amount,
    DoseStep,
    MedicationOrder,
    OrderedProduct,
)
from p2pmed.medical.catalogue.results import number_text
from p2pmed.medical.supply.medicines.infusions import infusions_in, running_with
from p2pmed.medical.supply.medicines.orders import Frequency
from p2pmed.medical.supply.medicines.wishes import LaterDose, Wish
from p2pmed.values import replace


def wishes_of(order: MedicationOrder, number: int = 0) -> list[Wish]:
    """Split a medication order into a request for its medicine and one for each additive.

    ``number`` distinguishes two identical infusions in one visit.
    """
    first = replace(
        _wish(order),
        start=order.start.isoformat() if order.start else "",
        elsewhere=order.at_pharmacy and order.amount != 0,
        added_to=order.added_to,
        formula=order.formula,
        terms=order.terms,
        infusion=number if order.additives else 0,
    )
    if order.steps:
        is_once = order.frequency == Frequency.ONCE
        first = replace(
            first,
            frequency="" if is_once else first.frequency,
            times=first.times or int(is_once),
            days=(order.days or 1) + sum(each.days for each in order.steps),
            steps=tuple(LaterDose(_text(e.dose), e.days, e.times) for e in order.steps),
        )
    shared = {"start": first.start, "elsewhere": first.elsewhere, "infusion": first.infusion}
    mixed = (replace(_wish(each), added_to=order.medicine, **shared) for each in order.additives)
    return [first, *(running_with(each, first) for each in mixed)]


def all_wishes(orders: Iterable[MedicationOrder]) -> list[list[Wish]]:
    """Split each of a visit's medication orders into one request per product."""
    found = list[list[Wish]]()
    for number, order in enumerate(orders, 1):
        wishes = wishes_of(order, number)
        # A pack or a prescription that is named twice is still one.
        is_loose = not (order.pack or order.at_pharmacy)
        copy = sum(replace(each[0], copy=0) == wishes[0] for each in found) if is_loose else 0
        found.append([replace(wishes[0], copy=copy), *wishes[1:]])
    return found


def _text(dose: Amount) -> str:
    return dose if isinstance(dose, str) else "" if dose is None else number_text(dose)


def _wish(product: OrderedProduct) -> Wish:
    return Wish(
        medicine=product.medicine,
        dose=_text(product.dose),
        unit=str(product.unit),
        evening=_text(product.evening_dose),
        times=product.times,
        frequency=str(product.frequency),
        every=product.every or 1,
        days=product.days,
        route=str(product.route),
        lasting=product.lasting,
        quantity=product.amount or 0,
        supplies=product.amount != 0,
        lot=product.lot,
        pack=product.pack,
        directions=product.directions,
        instead=product.replaces,
        is_repeat=product.is_repeat,
        answered=product.answered,
        unread=product.unread,
    )


def orders_from(wishes: Sequence[Wish], packs: Sequence[str] = ()) -> tuple[MedicationOrder, ...]:
    """Build medication orders from requested products, joining an infusion's parts into one.

    Each order has its scanned pack, if one is given.
    """
    packs = [code for code in packs if code.strip()]
    if len(packs) == len(wishes):
        wishes, packs = [replace(e, pack=code) for e, code in zip(wishes, packs, strict=True)], []
    wishes = [*wishes, *(Wish(medicine="", pack=code) for code in packs)]
    return tuple(_order([wishes[at] for at in each]) for each in infusions_in(wishes))


def _order(wishes: Sequence[Wish]) -> MedicationOrder:
    first, *mixed = wishes
    steps = tuple(DoseStep(dose=e.dose, days=e.days, times=e.times) for e in first.steps)
    return MedicationOrder(
        **_fields(replace(first, days=first.days - sum(each.days for each in steps))),
        start=date.fromisoformat(first.start) if first.start else None,
        steps=steps,
        additives=tuple(Additive(**_fields(each)) for each in mixed),
        at_pharmacy=first.elsewhere,
        added_to=first.added_to,
        formula=first.formula,
        terms=first.terms,
    )


def _fields(wish: Wish) -> dict[str, Any]:
    return {
        "medicine": wish.medicine,
        "dose": wish.dose or None,
        "unit": wish.unit,
        "evening_dose": wish.evening or None,
        "times": wish.times,
        "frequency": wish.frequency,
        "every": wish.every,
        "days": wish.days,
        "route": wish.route,
        "lasting": wish.lasting,
        "amount": (wish.quantity or None) if wish.supplies else 0,
        "lot": wish.lot,
        "pack": wish.pack,
        "directions": wish.directions,
        "replaces": wish.instead,
        "is_repeat": wish.is_repeat,
        "answered": wish.answered,
        "unread": wish.unread,
    }
