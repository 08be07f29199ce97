"""Read a total that is typed with its unit, such as ``1 box``, in a form's medicine rows."""

from __future__ import annotations

from contextlib import suppress

from p2pmed.errors import INPUT_ERRORS
from p2pmed.functions.desk import Desk
from p2pmed.medical.care.visits.orders.medicine_fields import TypedFieldTexts, rows_in
from p2pmed.medical.supply.medicines import MedicineLookup, is_counted_in
from p2pmed.medical.supply.stockbook import item_meant, lots_to_give, read_quantity, stock_item_at


def with_totals_in_units(
    desk: Desk, row_of: MedicineLookup, typed: TypedFieldTexts
) -> TypedFieldTexts:
    """The form with such totals as numbers. Raises ``Invalid`` if a box's size is in doubt."""
    totals = [*typed.get("quantity", ())]
    for at, row in enumerate(rows_in(typed)):
        # Another pharmacy has its own boxes.
        is_free_text = row["quantity"][-1:].isalpha() and not row["elsewhere"]
        listed = row_of(row["medicine"], None) if is_free_text else None
        item = stock_item_at(desk, listed.code) if listed else None
        if listed and item and is_counted_in(item, listed.unit):
            lots = lots_to_give(desk, item.item, row["lot"])
            item = item_meant(desk, item, row["quantity"], lots)
            with suppress(*INPUT_ERRORS):  # the check names it, beside its other findings
                totals[at] = str(read_quantity(row["quantity"], item))
    return {**typed, "quantity": totals}
