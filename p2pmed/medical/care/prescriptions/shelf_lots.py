"""The lots and boxes from which the counter's form would fill a prescription."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.care.prescriptions.answers import Shown
from p2pmed.medical.care.prescriptions.loose import is_out_of_stock, other_form_note
from p2pmed.medical.supply.medicines import Against, is_counted_in, unit_in_medicine_name
from p2pmed.medical.supply.medicines.lots.counter_lots import at_hand, checked_lots
from p2pmed.medical.supply.medicines.lots.stock_deductions import lowers_stock
from p2pmed.medical.supply.stockbook import item_meant, lots_to_give, read_quantity, stock_item_at

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.medical.supply.medicines.service import Medicines


async def proposed_lots(
    desk: Desk, medicines: Medicines, shown: Shown
) -> tuple[list[tuple[str, int]], Against | None]:
    """List the usable lots that go if no other is typed, each with its number of units.

    The second value is the refusal that a hand-over would meet, if the shelf's lot is barred.
    """
    row = medicines.row_of(shown.medicine, shown.unit) or medicines.row_of(shown.medicine)
    if shown.why_not or not (row and shown.unit):
        return [], None
    await medicines.loose.refresh()
    try:
        lots, _ = checked_lots(desk, medicines.loose, row.code, shown.offered, unit=shown.unit)
    except Against as against:  # the hand-over asks its own questions
        return [], against if against.grave else None
    return [(lot, units) for at, (lot, units) in enumerate(lots) if lot and (units or not at)], None


def other_form_in_stock(medicines: Medicines, shown: Shown) -> str:
    """``other_form_note``, before anything is handed out."""
    row = medicines.row_of(shown.medicine, shown.unit)
    is_stocked = row and row.code in medicines.loose.lying(medicines.loose.store, item=row.code)
    return other_form_note(shown.medicine, row) if is_stocked and not shown.why_not else ""


def short_stock(desk: Desk, medicines: Medicines, shown: Shown) -> int | None:
    """How much the shelf has, if that is less than the form would hand out."""
    row = medicines.row_of(shown.medicine, shown.unit)
    if shown.why_not or row is None or row.unit is not shown.unit:
        return None
    if is_out_of_stock(desk, medicines.loose, row.code):
        return 0
    try:
        lots, _ = checked_lots(desk, medicines.loose, row.code, shown.offered, unit=row.unit)
    except Against:
        return None
    there = at_hand(medicines.loose, row.code, lots)
    return there if lowers_stock(lots) and there < shown.offered else None


def in_units(
    desk: Desk, medicines: Medicines, shown: Shown, quantity: str, *, substitute: str, lot: str
) -> str:
    """Turn ``1 box`` into a number, if the stock book knows the box. Raises ``Invalid``."""
    unit = unit_in_medicine_name(substitute) or shown.unit
    row = medicines.row_of(substitute or shown.medicine, unit)
    item = stock_item_at(desk, row.code) if row else None
    if not (item and unit and is_counted_in(item, unit)):
        return quantity
    item = item_meant(desk, item, quantity, lots_to_give(desk, item.item, lot))
    return str(read_quantity(quantity, item))
