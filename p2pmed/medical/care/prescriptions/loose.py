"""Loose goods that fill a prescription: what the stock book is told."""

from __future__ import annotations

from fractions import Fraction
from math import ceil
from typing import TYPE_CHECKING, Final

from p2pmed.functions.finding import own_place
from p2pmed.medical.care.prescriptions.contents import Prescribed
from p2pmed.medical.care.prescriptions.finding import Found, written_at
from p2pmed.medical.care.prescriptions.in_records import patient_of
from p2pmed.medical.care.prescriptions.privacy import secret_in
from p2pmed.medical.supply.drugs import typed_code
from p2pmed.medical.supply.medicines.booking import NUMBER_BYTES, lowers_stock
from p2pmed.medical.supply.medicines.checks.findings import OTHER_STOCK_UNIT
from p2pmed.medical.supply.medicines.forms import Dose, DoseUnit
from p2pmed.medical.supply.medicines.gate import Against, quoted
from p2pmed.medical.supply.medicines.quantities import SWALLOWED, Unit
from p2pmed.medical.supply.medicines.reading import product_of
from p2pmed.medical.supply.medicines.rules import Medicine
from p2pmed.medical.supply.stockbook import supplied_row
from p2pmed.sentences import say
from p2pmed.wire import cbor
from p2pmed.wire.hashing import digest

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.context import PrescriptionsContext
    from p2pmed.medical.context import Records

NOT_IN_STOCK: Final = say("stock: the book has none of it, so it is not lowered")


async def loose_rows(
    node: PrescriptionsContext, found: Found, said: Prescribed, count: int, lot: str
) -> tuple[list[tuple[bytes, bytes]], tuple[str, ...]]:
    """The row that lowers the loose stock; or else one that says it was not, and the reason.

    Raises ``Against`` if it would come from a lot that is recalled, set aside or expired.
    """
    medicines, day = node.medicines, node.desk.days.this_day()
    row = medicines.row_of(said.medicine, said.unit) or medicines.row_of(said.medicine)
    await medicines.loose.refresh()
    store = medicines.loose.store
    lying = medicines.loose.lying(store)
    item = row.code if row and not secret_in(said) else ""
    undeducted = [supplied_row(booking_of(node, found), item, day)]
    if row is None or row.code not in lying:
        return undeducted if medicines.loose.is_kept else [], (NOT_IN_STOCK,) if lying else ()
    units = _in_stock_units(row, said.unit, count)
    count = units or count
    lots, against = medicines.loose.pick(
        row.code, count, unit=row.unit, lot=typed_code(lot), source=store, day=day, days=0
    )
    if told := quoted(against):
        raise Against(say("DO NOT GIVE IT: {0}", told), hint="take another one", grave=True)
    if not (units and lowers_stock(lots)):  # bottles, say, for millilitres
        return undeducted, (OTHER_STOCK_UNIT,)
    number, who = booking_of(node, found), await patient_of(node, found) or b""
    return medicines.loose.rows(number, row.code, lots, source=store, day=day, patient=who), ()


def booking_of(node: Records, found: Found, before: int = 2**64) -> bytes:
    """The stock book's number for what this place gives after all that it gave ``before``."""
    here = own_place(node.desk)
    own = (written_at(node.desk, e) for e, row in found.facts.written if row.place == here)
    earlier = sum(each < before for each in own)
    return digest("booking", cbor.encode([found.key or b"", here, earlier]))[:NUMBER_BYTES]


def _in_stock_units(row: Medicine, unit: Unit, count: int) -> int:
    """So many prescribed units as the stock counts them: puffs as inhalers. 0 if nothing says."""
    if unit is row.unit or {unit, row.unit} <= {*SWALLOWED}:
        return count
    return ceil(product_of(row, row.name).units(Dose(Fraction(count), DoseUnit(unit.value))) or 0)
