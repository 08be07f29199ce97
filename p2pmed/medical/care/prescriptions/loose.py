"""Take the goods for a prescription from the shelf."""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from math import ceil
from typing import TYPE_CHECKING, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.care.prescriptions.contents import PrescriptionContent
from p2pmed.medical.care.prescriptions.goods import FilledGoods
from p2pmed.medical.care.prescriptions.in_records import patient_of
from p2pmed.medical.care.prescriptions.packs import in_packs
from p2pmed.medical.care.prescriptions.prescription_lookup import FoundPrescription, written_at
from p2pmed.medical.care.prescriptions.privacy import secret_in
from p2pmed.medical.supply.medicines import (
    OTHER_STOCK_UNIT,
    SWALLOWED_UNITS,
    Dose,
    DoseUnit,
    Medicine,
    Route,
    Unit,
    donated_units,
    names_other_form,
    product_of,
)
from p2pmed.medical.supply.medicines.dosing.bottles import bottle_size
from p2pmed.medical.supply.medicines.formulary import as_item
from p2pmed.medical.supply.medicines.lots.counter_lots import at_hand, barred, checked_lots
from p2pmed.medical.supply.medicines.lots.stock_deductions import (
    NUMBER_BYTES,
    LooseGoods,
    Lots,
    lowers_stock,
)
from p2pmed.medical.supply.stockbook import (
    MoreThanBooked,
    ask_about_amount,
    ask_about_lot,
    lot_item,
    stock_balances_at,
    supplied_row,
    why_lot_unfit,
)
from p2pmed.medical.supply.typed_lots import typed_lot
from p2pmed.sentences import say, say_as, say_check
from p2pmed.values import Redacted, replace
from p2pmed.wire import cbor
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.context import PrescriptionsContext
    from p2pmed.medical.context import Records

NOT_IN_STOCK: Final = say("stock: the book has none of it, so it is not lowered")
GIVE_LESS: Final = say(
    "give what is in stock, and the rest later; or confirm that the shelf has more (--short)"
)


class FromShelf(Redacted, kw_only=True):
    """What one supply takes from the shelf."""

    goods: FilledGoods
    rows: Sequence[tuple[bytes, bytes]] = ()
    """They lower the loose stock, or else say that it was not lowered."""
    unchecked: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()


async def from_shelf(
    node: PrescriptionsContext,
    found: FoundPrescription,
    said: PrescriptionContent,
    count: int,
    scans: Sequence[str],
    lot: str,
    *,
    is_answered: bool,
    is_typed: bool,
    asks: bool,
) -> FromShelf:
    """Find the goods for ``count`` units: the packs of ``scans``, or else loose lots.

    Raises ``Against`` if they would come from a loose lot that is recalled, set aside or expired.
    If it ``asks``, it raises ``MoreThanBooked`` for more than the stock book has.
    """
    medicines, patient = node.medicines, await patient_of(node, found) or b""
    goods = FilledGoods(
        count=count, unit=said.unit, name=said.medicine, is_for_customer=not patient
    )
    if scans:
        return FromShelf(goods=in_packs(node.desk, goods, scans))
    row = medicines.row_of(said.medicine, said.unit) or medicines.row_of(said.medicine)
    await medicines.loose.refresh()
    store, day, lot = medicines.loose.store, node.desk.days.this_day(), typed_lot(lot)
    goods, number = _as_listed(goods, row), booking_of(node, found)
    undeducted = _not_deducted(number, row, said, day)
    if row is None or row.code not in medicines.loose.lying(store, item=row.code):
        return _unbooked(node, goods, lot, undeducted, row if asks else None)
    goods, bottles = (goods, ()) if is_typed else _in_bottles(node, goods, row, lot)
    lots, warnings = checked_lots(
        *(node.desk, medicines.loose, row.code, goods.count),
        unit=row.unit,
        lot=lot,
        is_answered=is_answered,
        answer="because",
    )
    free = donated_units(node.desk, store, row.code, lots)
    goods = replace(goods, lots=tuple(filter(None, dict(lots))), donated=free)
    other_form = filter(None, [other_form_note(said.medicine, row)])
    taken = FromShelf(goods=goods, warnings=(*other_form, *warnings, *bottles))
    if not (goods.code and lowers_stock(lots)):  # bottles, say, for millilitres
        return replace(taken, rows=undeducted, unchecked=(OTHER_STOCK_UNIT,))
    if asks:
        _ask_if_too_many(node, row, goods.count, lots)
    rows = medicines.loose.rows(number, row.code, lots, source=store, day=day, patient=patient)
    return replace(taken, rows=rows)


def other_form_note(medicine: str, row: Medicine | None) -> str:
    """Warn if the goods come from the stock of another form, such as tablets for capsules."""
    if row is None or not names_other_form(medicine, row):
        return ""
    return say_check(
        "CAREFUL: {0} is prescribed, but the stock has {1}. Check that this form is suitable.",
        *(say_as("medicine", each) for each in (medicine, row.name)),
    )


def _ask_if_too_many(node: PrescriptionsContext, row: Medicine, count: int, lots: Lots) -> None:
    there = at_hand(node.medicines.loose, row.code, lots)
    if lots and not there:
        ask_about_lot(node.desk, node.medicines.loose.store, row.code, lots[0][0], GIVE_LESS)
    item = lot_item(node.desk, row.code, lots[0][0]) if len(lots) == 1 else None
    ask_about_amount(item or as_item(row), count, there, GIVE_LESS)


def _not_deducted(
    number: bytes, row: Medicine | None, said: PrescriptionContent, day: int
) -> list[tuple[bytes, bytes]]:
    """The row that says so, without the name of a restricted medicine."""
    return [supplied_row(number, row.code if row and not secret_in(said) else "", day)]


def is_out_of_stock(desk: Desk, loose: LooseGoods, code: str) -> bool:
    """Whether a place that keeps a stock book has none of a medicine."""
    if code in loose.lying(loose.store, item=code):
        return False
    return bool(
        any(stock_balances_at(desk.state(), loose.store.place, item=code))
        or loose.lying(loose.store)
    )


def _in_bottles(
    node: Records, goods: FilledGoods, row: Medicine, lot: str
) -> tuple[FilledGoods, tuple[str, ...]]:
    """Round a syrup up to whole bottles, with a sentence that says so."""
    is_syrup = (
        goods.unit is row.unit is Unit.ML and product_of(row, row.name).form.route is Route.ORAL
    )
    size = bottle_size(node.desk, row.code, lot) if is_syrup else 0
    if not (size and goods.count % size):
        return goods, ()
    count = ceil(goods.count / size) * size
    return replace(goods, count=count), (say("Hand over whole bottles: {0}.", Unit.ML.many(count)),)


def _unbooked(
    node: PrescriptionsContext,
    goods: FilledGoods,
    lot: str,
    rows: Sequence[tuple[bytes, bytes]],
    asked_about: Medicine | None,
) -> FromShelf:
    """Of goods that the stock book lacks, a typed lot is still checked and recorded."""
    loose = node.medicines.loose
    if lot and (why := why_lot_unfit(node.desk, goods.code or goods.name, lot)):
        raise barred(say("Lot {0}. {1}", lot, why))
    if asked_about and is_out_of_stock(node.desk, loose, asked_about.code):
        raise MoreThanBooked(
            say("The stock book has none of this medicine."), hint=GIVE_LESS, field="short"
        )
    return FromShelf(
        goods=replace(goods, lots=(lot,) if lot else ()),
        rows=rows if loose.is_kept else (),
        unchecked=(NOT_IN_STOCK,) if loose.lying(loose.store) else (),
    )


def booking_of(node: Records, found: FoundPrescription, before: int = 2**64) -> bytes:
    """The stock book's number for what this place gives after all that it gave ``before``."""
    here = own_place(node.desk)
    own = (written_at(node.desk, e) for e, row in found.facts.written if row.place == here)
    earlier = sum(each < before for each in own)
    return labelled_digest("booking", cbor.encode([found.key or b"", here, earlier]))[:NUMBER_BYTES]


def _as_listed(goods: FilledGoods, row: Medicine | None) -> FilledGoods:
    """The goods as stock and prices count them, such as puffs as inhalers, if the list says how."""
    if row is None:
        return goods
    if goods.unit is row.unit or {goods.unit, row.unit} <= {*SWALLOWED_UNITS}:
        return replace(goods, code=row.code)
    units = product_of(row, row.name).units(Dose(Fraction(goods.count), DoseUnit(goods.unit.value)))
    return replace(goods, code=row.code, count=ceil(units), unit=row.unit) if units else goods
