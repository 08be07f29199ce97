"""An ingredient of a formula, as the gate takes it: so many grams or pieces a day. Pure.

Rule: it is a row of the list only by its whole name and the same unit, so that a herb never lowers
the stock of a tablet that is named after it.
"""

from __future__ import annotations

from collections.abc import Iterable
from math import ceil

from p2pmed.medical.supply.medicines.alike import herb_key
from p2pmed.medical.supply.medicines.checks import Order
from p2pmed.medical.supply.medicines.checks.findings import Entered
from p2pmed.medical.supply.medicines.forms import MedicineProduct
from p2pmed.medical.supply.medicines.gate import Judged
from p2pmed.medical.supply.medicines.names import names_of
from p2pmed.medical.supply.medicines.orders import MedicineOrder
from p2pmed.medical.supply.medicines.planning import NOTHING
from p2pmed.medical.supply.medicines.quantities import Unit, exact
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.medicines.wishes import Wish


def planned_ingredient(wish: Wish, rows: Iterable[Medicine]) -> tuple[Judged, Order]:
    """Of a wish whose dose is ``9 g`` or ``4 pieces``; nothing is checked yet."""
    number, _, word = wish.dose.rpartition(" ")
    unit, much = Unit.GRAM if word == "g" else Unit.PIECE, exact(number, "dose")
    name = herb_key(wish.medicine)
    found = [e for e in rows if e.unit is unit and name in map(herb_key, (e.code, *names_of(e)))]
    row = found[0] if len(found) == 1 else None
    daily = much * 1_000_000 if unit is Unit.GRAM else None
    judged = Judged(
        wish=wish,
        text=wish.medicine,
        row=row,
        asked=wish,
        order=MedicineOrder(
            product=MedicineProduct(unit=unit),
            days=wish.days,
            lasting=False,
            quantity=ceil(much * wish.days),
            weighed=much * wish.days,
        ),
        whole=NOTHING,
        shared=NOTHING,
    )
    return judged, Order(
        medicine=wish.medicine,
        daily=daily,
        entered=(Entered(wish.dose[:40], in_mg=daily is not None),),
        ingredients=(row.name,) if row else (),
        substances=row.ingredients if row else (),
        is_new=False,
        is_direct=True,
        is_ingredient=True,
    )
