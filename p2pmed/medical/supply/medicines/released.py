"""``Wish``, the request of earlier releases, as a ``MedicationOrder`` and back. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import date
from typing import Any

import msgspec

from p2pmed.medical.catalogue.results import number_text
from p2pmed.medical.supply.medicines.order_values import Amount, DoseStep, MedicationOrder
from p2pmed.medical.supply.medicines.ordered import Ordered
from p2pmed.medical.supply.medicines.orders import Frequency
from p2pmed.medical.supply.medicines.parts import Part, joined
from p2pmed.medical.supply.medicines.wishes import LaterDose, Wish
from p2pmed.values import replace


def part_of(wish: Wish) -> Part:
    """The order that a wish stands for. Raises ``InvalidArgument`` that names a wrong field."""
    steps = tuple(DoseStep(dose=e.dose, days=e.days, times=e.times) for e in wish.steps)
    order = MedicationOrder(
        medicine=wish.medicine,
        dose=wish.dose or None,
        unit=wish.unit,
        evening_dose=wish.evening or None,
        times=wish.times,
        frequency=wish.frequency,
        every=wish.every,
        days=wish.days - sum(each.days for each in steps),
        route=wish.route,
        lasting=wish.lasting,
        amount=(wish.quantity or None) if wish.supplies else 0,
        lot=wish.lot,
        pack=wish.pack,
        directions=wish.directions,
        replaces=wish.instead,
        is_repeat=wish.is_repeat,
        answered=wish.answered,
        unread=wish.unread,
        start=date.fromisoformat(wish.start) if wish.start else None,
        steps=steps,
        at_pharmacy=wish.elsewhere,
        added_to=wish.added_to,
        formula=wish.formula,
        terms=wish.terms,
    )
    return Part(order, wish.infusion)


def order_in_json(wish: Mapping[str, Any]) -> MedicationOrder:
    """The order of a wish that an earlier release has left on the disk."""
    return part_of(msgspec.convert(wish, Wish)).order


def orders_from(
    lines: Sequence[str], wishes: Sequence[Wish | MedicationOrder], packs: Sequence[str]
) -> tuple[MedicationOrder, ...]:
    """The orders of ``visits.record``. As many ``packs`` as medicines are theirs, in turn."""
    parts = [Part(MedicationOrder(medicine=each)) for each in lines]
    given = (part_of(e) if isinstance(e, Wish) else Part(e) for e in wishes)
    parts += (each for each in given if not each.order.at_pharmacy)
    codes = [code for code in packs if code.strip()]
    if len(codes) == len(parts):
        pairs = zip(parts, codes, strict=True)
        return joined([Part(replace(e.order, pack=code), e.infusion) for e, code in pairs])
    return (*joined(parts), *(MedicationOrder(medicine="", pack=code) for code in codes))


def wish_of(ordered: Ordered) -> Wish:
    """An order as the answers of earlier releases have it."""
    said = ordered.entered
    is_stepped_once = bool(said.steps) and said.frequency == Frequency.ONCE
    return Wish(
        medicine=said.medicine,
        dose=_text(said.dose),
        unit=str(said.unit),
        evening=_text(said.evening_dose),
        times=said.times or int(is_stepped_once),
        frequency="" if is_stepped_once else str(said.frequency),
        every=said.every or 1,
        days=ordered.order.days if said.steps else said.days,
        route=str(said.route),
        lasting=said.lasting,
        quantity=said.amount or 0,
        supplies=said.amount != 0,
        lot=said.lot,
        pack=said.pack,
        directions=said.directions,
        instead=said.replaces,
        is_repeat=said.is_repeat,
        answered=said.answered,
        unread=said.unread,
        start=str(said.start or ""),
        steps=tuple(LaterDose(_text(e.dose), e.days, e.times) for e in said.steps),
        elsewhere=ordered.elsewhere,
        added_to=said.added_to,
        formula=said.formula,
        terms=said.terms,
        infusion=ordered.infusion,
    )


def wish_by_product(ordered: Ordered) -> Wish:
    """The same under its product's name."""
    return replace(wish_of(ordered), medicine=ordered.product, lot=ordered.lot)


def _text(dose: Amount) -> str:
    return dose if isinstance(dose, str) else "" if dose is None else number_text(dose)
