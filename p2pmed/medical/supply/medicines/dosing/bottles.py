"""Propose a syrup that goes home in whole bottles, of the size that this facility stocks."""

from __future__ import annotations

from math import ceil
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.forms import Route
from p2pmed.medical.supply.medicines.gate import CheckedMedicine
from p2pmed.medical.supply.medicines.lots.stock_deductions import StockDeductions
from p2pmed.medical.supply.medicines.orders import Frequency
from p2pmed.medical.supply.stockbook import lot_item, lots_to_give, stock_item_at
from p2pmed.values import replace

BOTTLE_ML_MAX: Final = 250
"""A larger container is taken to be one from which the pharmacy pours."""


def in_whole_bottles(
    desk: Desk, one: CheckedMedicine, returned: StockDeductions | None
) -> CheckedMedicine:
    """Round up the amount that is worked out. An amount that was given stays."""
    order = one.order
    is_syrup = one.unit is Unit.ML and (order.route or order.product.form.route) is Route.ORAL
    # A correction, which has ``returned`` goods, keeps the amount that was handed over.
    fixed = order.quantity, returned, one.ordered.elsewhere, one.ordered.pack
    is_proposed = not any(fixed) and order.frequency is not Frequency.ONCE
    if (
        one.row
        and is_syrup
        and is_proposed
        and (size := bottle_size(desk, one.row.code, one.ordered.lot))
    ):
        return replace(one, order=replace(order, quantity=ceil(order.amount / size) * size))
    return one


def bottle_size(desk: Desk, code: str, lot: str = "") -> int:
    """The millilitres in a bottle that is handed over whole; 0 for any other."""
    item = stock_item_at(desk, code)
    row = starter.medicines_by_code().get(code)
    if item and row and (vial := starter.holds(row.name)):  # a box of vials is no bottle
        return int(vial.number)
    if item and (lots := lots_to_give(desk, code, lot)):
        item = lot_item(desk, code, lots[0])
    size = min((each.size for each in item.units[1:]), default=0) if item else 0
    return size if size <= BOTTLE_ML_MAX else 0
