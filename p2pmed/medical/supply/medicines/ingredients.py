"""An ingredient of a formula, as the gate takes it: so many grams or pieces a day. Pure.

Rule: it is a row of the list only by its whole name and the same unit, so that a herb never lowers
the stock of a tablet that is named after it.
"""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal

from p2pmed.medical.supply.medicines.checks import CheckedOrder
from p2pmed.medical.supply.medicines.checks.findings import Entered
from p2pmed.medical.supply.medicines.dosing.quantities import Unit, json_decimal
from p2pmed.medical.supply.medicines.forms import Dose, DoseUnit
from p2pmed.medical.supply.medicines.gate import CheckedMedicine
from p2pmed.medical.supply.medicines.name_spelling import herb_key
from p2pmed.medical.supply.medicines.names import medicine_names_of
from p2pmed.medical.supply.medicines.order_figures import planned
from p2pmed.medical.supply.medicines.ordered_product import ProductOrder
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.sentences import say_amount
from p2pmed.values import replace


def planned_ingredient(
    ordered: ProductOrder, portion: Dose, rows: Iterable[Medicine]
) -> tuple[CheckedMedicine, CheckedOrder]:
    """Of an order for a ``portion`` a day; nothing is checked yet."""
    unit, name = ordered.order.product.unit, herb_key(ordered.text)
    found = [
        e for e in rows if e.unit is unit and name in map(herb_key, (e.code, *medicine_names_of(e)))
    ]
    row = found[0] if len(found) == 1 else None
    daily = portion.number * 1_000_000 if unit is Unit.GRAM else None
    return replace(planned(ordered), row=row), CheckedOrder(
        medicine=ordered.text,
        daily=daily,
        entered=(Entered(portion_text(portion), in_mg=daily is not None),),
        ingredients=(row.name,) if row else (),
        substances=row.ingredients if row else (),
        is_new=False,
        is_direct=True,
        is_ingredient=True,
    )


def portion_text(portion: Dose) -> str:
    """An ingredient's amount for one day, such as ``4.5 g`` or ``4 pieces``."""
    word = "g" if portion.unit is DoseUnit.GRAM else portion.unit.word(portion.number)
    return say_amount(f"{Decimal(json_decimal(portion.number)):f}", word, " ")
