"""From which lots of loose goods a medicine is taken, or why from none."""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING, Final

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.supply.medicines import formulary, starter
from p2pmed.medical.supply.medicines.checks import SafetyFinding
from p2pmed.medical.supply.medicines.checks.findings import (
    CAME_LATER,
    NO_COUNT,
    NO_LOT,
    OTHER_STOCK_UNIT,
)
from p2pmed.medical.supply.medicines.gate import CheckedMedicine
from p2pmed.medical.supply.medicines.lots.stock_deductions import Lots, lowers_stock
from p2pmed.medical.supply.medicines.lots.stock_deductions import StockDeductions as Shelved
from p2pmed.medical.supply.medicines.name_spelling import herb_key
from p2pmed.medical.supply.medicines.names import substances_named_in
from p2pmed.medical.supply.stockbook import MovementEnd
from p2pmed.sentences import join_sentences, say, say_as

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.service import Medicines

OTHER_UNIT: Final = "stock, recall and expiry: it is listed in another unit. Read the pack"


def chosen_lots(
    medicines: Medicines,
    one: CheckedMedicine,
    day: date,
    source: MovementEnd,
    returned: Shelved | None,
) -> tuple[Lots, list[SafetyFinding], tuple[str, ...]]:
    """The lots, the warnings about them, and what could not be checked."""
    if not one.order.supplies:
        return (), [], ()
    if one.ordered.given_with is not None:
        return one.ordered.given_lots, [], ()
    if one.row is None:
        return (), [], (_why_no_lot(medicines, one, source),)
    choice = medicines.loose.choice(one.row.code, source, (day - DAY_ZERO).days, returned)
    amounts, lot = one.amounts, one.ordered.lot
    if choice.is_empty and not lot:
        return (), [], (_why_no_lot(medicines, one, source),)
    lots, found = choice.pick(amounts.quantity, unit=one.row.unit, lot=lot, days=amounts.days)
    found += choice.questions_about(lot)
    why = OTHER_STOCK_UNIT if lots else CAME_LATER if amounts.quantity else NO_COUNT
    return lots, found, () if lowers_stock(lots) else (why,)


def _why_no_lot(medicines: Medicines, one: CheckedMedicine, source: MovementEnd) -> str:
    """A name without its strength means no row, though lots of that substance may lie here."""
    if one.row is None and one.ordered.formula and _is_herb_here(medicines, one, source):
        return OTHER_UNIT
    if one.row is None and formulary.strength_in(None, one.ordered.medicine) is None:
        codes = {each.code for each in substances_named_in(one.text, starter.substances())}
        lying = medicines.loose.lying(source) if codes else {}
        rows = medicines.rows().values() if lying else ()
        if names := [
            say_as("medicine", e.name)
            for e in rows
            if e.code in lying and codes == {*e.ingredients}
        ]:
            named = join_sentences(" or ", names[:3])
            return say("stock, recall and expiry: is it {0}? Name it so", named)
    return NO_LOT


def _is_herb_here(medicines: Medicines, one: CheckedMedicine, source: MovementEnd) -> bool:
    name, held = herb_key(one.ordered.medicine), medicines.loose.lying(source)
    return any(e.code in held and herb_key(e.name) == name for e in medicines.rows().values())
