"""Read the lines of an opening stock, a delivery note or a stock-take: item, amount, lot and date.

A line that has passed ``medicines/table_import/table_products.py`` names its product by its code. A
direct call has only the line's own words, and takes them for a listed medicine only if name and
unit agree.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping
from functools import cached_property, partial
from typing import Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.cells import RowCells
from p2pmed.functions.importing.fields import Layout
from p2pmed.functions.importing.published_loads import in_transactions
from p2pmed.functions.sheet_files import csv_of
from p2pmed.functions.sheet_tables import LIST_LINES_MAX, Sheet
from p2pmed.functions.typed_lookups import day_text, own_place, validated_body
from p2pmed.medical.countries import country_of
from p2pmed.medical.supply.drugs import typed_expiry
from p2pmed.medical.supply.medicines import (
    ROWS_MAX,
    Medicine,
    MedicineList,
    Substance,
    formulary,
    refuse_unread_packs,
    safety_rules_at,
    shared_answers,
    unit_in_medicine_name,
)
from p2pmed.medical.supply.medicines import Unit as MedicineUnit
from p2pmed.medical.supply.medicines.earlier import old_items
from p2pmed.medical.supply.medicines.table_import.known_products import ADOPT_FIRST, KnownProducts
from p2pmed.medical.supply.medicines.table_import.table_products import Decided, TableOf
from p2pmed.medical.supply.products import gtin_in
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.book_spelling import BookLots
from p2pmed.medical.supply.stockbook.current_shelf import shelves_now
from p2pmed.medical.supply.stockbook.lot_names import lot_number
from p2pmed.medical.supply.stockbook.lot_packs import pack_entries, packs_on_shelves
from p2pmed.medical.supply.stockbook.own_packs import (
    has_own_packs,
    items_used_here,
    stock_item_at,
    with_packs,
)
from p2pmed.medical.supply.stockbook.quantities import (
    packs_in,
    read_quantity,
    read_unit,
    stock_quantity_text,
)
from p2pmed.medical.supply.stockbook.queries import stock_item_of, stock_items
from p2pmed.medical.supply.stockbook.rules import MovementEndKind, StockItem, StockPacks, Unit
from p2pmed.medical.supply.stockbook.stock_lists import prepare
from p2pmed.medical.supply.typed_lots import typed_lot
from p2pmed.sentences import say
from p2pmed.values import Value, replace
from p2pmed.wire.codec import Wire

OPEN_MSUPPLY: Final = tuple(
    Layout(
        "Open mSupply",
        ("Code", "Name", "Batch", "Expiry", "Unit", "Pack size", packs, "Supplier"),
        {packs: "quantity", "Expiry/order": "day-first", "Available packs": "skip"},
    )
    for packs in ("# Packs", "Number of packs", "Pack qty")
)
"""Its versions' exports of stock, in English. It writes the day first in every country."""
_DELIVERED: Final = "(qty|quantity) (supplied|delivered|received|shipped)"
"""What suppliers' delivery notes call their quantities."""


def stock_sheet(operation: str, of: TableOf) -> Sheet:
    """The three tables have the same columns, so one remembered layout serves all."""
    return Sheet(
        vocabulary="opening",
        columns=("item", "name", "unit", "packs", "gtin", "quantity", "lot", "expiry"),
        needed=("item", "quantity"),
        example="item,name,unit,packs,quantity,lot,expiry\n"
        'gloves-m,"Gloves, medium",glove,box=100,3 boxes,L1,2038-06\n'
        "gauze,Gauze 10 cm,roll,,40,,\n",
        lines_max=LIST_LINES_MAX,
        counts=("quantity",),
        dates=("expiry",),
        instead=(("item", "name"),),
        # On a stock card such a column is a flow, and not what is there.
        other_names=(("quantity", _DELIVERED),) if of is TableOf.DELIVERY else (),
        layouts=OPEN_MSUPPLY,
        prepare=partial(prepare, of=of),
        prepare_at=lambda desk: partial(prepare, known=_known_for(desk, of), of=of),
        without_prepare=refuse_unread_packs,
        lines_at=_lots_to_count if of is TableOf.COUNT else None,
        loaded_by=operation,
    )


def _known_for(desk: Desk, of: TableOf) -> KnownProducts:
    return KnownProducts(desk, lot_packs=packs_on_shelves(desk) if of is TableOf.COUNT else None)


def _lots_to_count(desk: Desk) -> str:
    """The store's lots as a table, with the quantities left to be counted."""
    state, lines = desk.state(), []
    rows, language = formulary.listed(state, own_place(desk)), country_of(desk).language
    for each in shelves_now(desk, store_place(desk)):
        item = stock_item_of(state, each.item)
        if item is None and each.item in rows:  # it has only come in scanned boxes
            item = formulary.as_item(rows[each.item])
        if each.end.kind is MovementEndKind.STORE and each.quantity + each.boxed and item:
            lot = lot_number(each.lot), day_text(each.expiry) if each.expiry else ""
            name = formulary.name_in(rows[each.item], language) if each.item in rows else item.name
            lines.append((name, item.item, item.units[0].one, "", *lot))
    head = "name", "item", "unit", "quantity", "lot", "expiry"
    return csv_of([head, *sorted(lines)]) if lines else ""


class StockTableLine(Value, kw_only=True):
    """One line, in the book's terms."""

    item: StockItem
    quantity: int
    number: str
    """The lot's printed number."""
    expiry: int
    typed: str
    """The quantity as the line has it."""
    packs: tuple[Unit, ...]
    """Those whose sizes the line says itself."""


class StockTableLines:
    """Reads one table's lines, and collects the items and list rows that they need."""

    def __init__(self, desk: Desk, decided: Decided, *, names_items: bool) -> None:
        """Unless it ``names_items``, a new item needs a code of its own in the line."""
        self._desk, self._state, self._place = desk, desk.state(), own_place(desk)
        self._new_rows, self._names_items = decided.new_rows, names_items
        self._decided = decided
        self._lots = BookLots(desk)
        self._rows = formulary.medicines_at(self._state, self._place) | decided.new_rows
        self._booked = {item.item for item in stock_items(self._state)}
        self._items: dict[str, StockItem] = {}
        self._by_code = defaultdict[str, list[str]](list)
        self._by_name = defaultdict[str, list[str]](list)
        for item in stock_items(self._state):
            self._index(item)
        self._changed: dict[str, StockItem] = {}
        self._versions: dict[StockItem, None] = {}
        """Each pack size of the table is written, so that a count knows that there are several."""
        self._lot_packs = defaultdict[tuple[str, str], list[Unit]](list)
        self._pack_entries: list[StockPacks] = []

    def note_packs(self, line: StockTableLine, lot: str) -> None:
        """Remember the packs that a line names or counts as those of its lot."""
        if packs := line.packs or packs_in(line.typed, line.item):
            self._lot_packs[line.item.item, lot] += packs

    def close(self, *, is_count: bool = False) -> None:
        """Work out what is stored of those packs, once all lines are read."""
        self._pack_entries = pack_entries(self._desk, self._lot_packs, is_count=is_count)

    @property
    def new_items(self) -> list[StockItem]:
        """Those that had no name before."""
        return [each for each in self._changed.values() if each.item not in self._booked]

    def bodies(self) -> list[Wire]:
        """What is written before the table's own entries."""
        rows = [row for code, row in self._new_rows.items() if code in self._items]
        answers = shared_answers.bodies_of(self._desk, self._decided.answers)
        earlier = (e for e in self._versions if e.units[1:] and e != self._changed[e.item])
        return [
            *earlier,
            *self._changed.values(),
            *in_transactions(MedicineList, rows, ROWS_MAX),
            *answers,
            *self._pack_entries,
        ]

    def read(self, row: RowCells) -> StockTableLine:
        """Raises ``Invalid`` or ``Conflict``."""
        medicine = self._medicine(row)
        item = self._of_medicine(medicine, row) if medicine else self._own_item(row)
        quantity = row["quantity"] if medicine else _with_unit(row)
        expiry = typed_expiry(row["expiry"], self._desk.days) if row["expiry"] else 0
        line = StockTableLine(
            item=item,
            typed=quantity,
            packs=tuple(_packs(row)),
            number=self._lots.spelt(item.item, _lot(row["lot"]), expiry),
            quantity=read_quantity(quantity, item),
            expiry=expiry,
        )
        if item != self._item(item.item):
            if item.item not in self._items and item.item not in self._booked:
                self._index(item)
            self._items[item.item] = self._changed[item.item] = item
            self._versions[item] = None
        return line

    def _index(self, item: StockItem) -> None:
        self._by_code[item.item.casefold()].append(item.item)
        self._by_name[item.name.casefold()].append(item.item)

    def _item(self, code: str) -> StockItem | None:
        """With this place's packs, and what earlier lines have added."""
        if code not in self._items and (item := stock_item_at(self._desk, code)):
            self._items[code] = item
        return self._items.get(code)

    # --- a medicine in its own unit -------------------------------------------------------------

    def _medicine(self, row: RowCells) -> Medicine | None:
        """The product of a line that counts its base units."""
        word, name = row["unit"], " ".join(row["name"].split())
        if row["item"]:
            found = [*filter(None, [self._rows.get(row["item"])])]
        else:
            own = self._used_here.intersection(self._by_name[name.casefold()])
            found = [] if own else self._listed.meant(name)
        found = [e for e in found if self._counts(e, word) and (row["item"] or _may_be(e, name))]
        return found[0] if len(found) == 1 else None

    def _counts(self, row: Medicine, word: str) -> bool:
        """A code that is bound to boxes means boxes, unless the line says tablets."""
        item = self._item(row.code)
        if item and word in ("", *(e for unit in item.units for e in (unit.one, unit.many))):
            return bool(word in ("", item.units[0].one) and old_items.is_counted_in(item, row.unit))
        is_free_text = row.unit is not MedicineUnit.PIECE or word in ("", row.unit)
        return is_free_text and (not word or old_items.is_word_of(word, row.unit))

    def _of_medicine(self, row: Medicine, cells: RowCells) -> StockItem:
        code = formulary.stock_code(self._state, row)
        item = self._item(code) or replace(formulary.as_item(row, self._names), item=code)
        gtins = (gtin_in(cells["gtin"], code),) if cells["gtin"] else ()
        item = replace(item, gtins=tuple(dict.fromkeys((*item.gtins, *gtins))))
        return validated_body(lambda: with_packs(item, _packs(cells)))

    @cached_property
    def _listed(self) -> formulary.MedicineIndex:
        rows = formulary.listed(self._state, self._place).values()
        return formulary.MedicineIndex(each for each in rows if not each.withdrawn)

    @cached_property
    def _used_here(self) -> set[str]:
        return items_used_here(self._desk)

    @cached_property
    def _names(self) -> list[str]:
        return [each.name for each in self._rows.values()]

    # --- a supply, or a medicine in a unit of the line's own ------------------------------------

    def _own_item(self, row: RowCells) -> StockItem:
        """The item whose code or whole name the line has, or the new one that it describes."""
        code, name = row["item"], " ".join(row["name"].split())
        by_name = self._by_name[(name or code).casefold()]
        if name and not code:
            code = by_name[0] if by_name else self._code_for(name, row["unit"])
        by_code = self._by_code[code.casefold()]
        if name and by_name and not {*by_name} & {*by_code}:
            raise Conflict.of("name", "the item {0} has this name already", by_name[0])
        known = next(filter(None, map(self._item, (code, *by_code, *by_name))), None)
        return self._known(known, name, row) if known else self._new(code, name, row)

    def _code_for(self, name: str, unit: str) -> str:
        """A medicine's code implies its unit. One that an earlier version made stays."""
        code = old_items.code_for(name)
        is_medicine = old_items.is_medicine(name, unit, self._tables)
        if code in self._booked or not (unit and is_medicine):
            return code
        counted_in = old_items.unit_of_item(name, unit)
        is_single = counted_in is not MedicineUnit.PIECE and old_items.is_word_of(unit, counted_in)
        return formulary.code_with_unit(name, counted_in if is_single else read_unit(unit).one)

    @cached_property
    def _tables(self) -> Mapping[str, Substance]:
        return safety_rules_at(self._state, self._place)

    def _known(self, item: StockItem, name: str, row: RowCells) -> StockItem:
        packs = _packs(row)
        if item.item in self._decided.supplies or has_own_packs(self._state, item, self._place):
            item = with_packs(item, packs)
        gtins = {gtin_in(row["gtin"], item.item)} if row["gtin"] else set()
        is_same = name.casefold() in ("", item.name.casefold())
        if not (is_same and {*packs} <= {*item.units} and gtins <= {*item.gtins}):
            raise Conflict(
                say(
                    "{0} is on record as {1}, counted as {2}",
                    item.item,
                    item.name,
                    stock_quantity_text(item, 1),
                ),
                hint="if you mean that item, leave its name, packs and bar code empty",
            )
        return item

    def _new(self, code: str, name: str, row: RowCells) -> StockItem:
        if not (name and row["unit"] and (self._names_items or row["item"])):
            text, hint = row["item"] or name, "`p2pmed tables load` asks which product it is"
            if KnownProducts(self._desk).is_in_starter_set(name or text):
                hint = ADOPT_FIRST
            elif self._names_items:
                hint = "give a new item a name and a unit"
            raise NotFound.of("item", "no item here is called {0}", repr(text[:40]), hint=hint)
        units = (read_unit(row["unit"]), *_packs(row))
        gtins = (gtin_in(row["gtin"], code),) if row["gtin"] else ()
        item = validated_body(lambda: StockItem(item=code, name=name, units=units, gtins=gtins))
        if item.fault:
            raise Invalid(item.fault)
        return item


def _may_be(row: Medicine, name: str) -> bool:
    """A name is looked up without its form, and a capsule is no tablet."""
    return unit_in_medicine_name(name) in (None, row.unit)


def _packs(row: Mapping[str, str]) -> list[Unit]:
    return [read_unit(each) for each in row["packs"].replace(";", ",").split(",") if each]


def _lot(cell: str) -> str:
    """Raises ``Invalid`` for a long number whose last digits a spreadsheet has lost."""
    if re.fullmatch(r"\d([.,]\d+)?[Ee]\+\d+", cell):
        raise Invalid.of(
            "lot",
            "the spreadsheet has shortened it to {0}",
            cell[:20],
            hint="format the column as Text and type the number again, or save the table as .xlsx",
        )
    return typed_lot(cell)


def _with_unit(row: Mapping[str, str]) -> str:
    """A bare number counts the line's unit, which may be a pack of an item that is known."""
    unit = read_unit(row["unit"]).one if row["unit"] else ""
    return f"{row['quantity']} {unit}" if row["quantity"][-1:].isdecimal() else row["quantity"]
