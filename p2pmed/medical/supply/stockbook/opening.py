"""An opening stock from a spreadsheet: a line for each lot that lies in the store.

Rule: every line is checked before the first is written. A lot that the book has already is not
added again, so a file can be loaded twice, or again after an interruption.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Annotated, Any, Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.columns import verdict_lines
from p2pmed.functions.desk import Desk
from p2pmed.functions.finding import built, day_text, own_place
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.cells import Cells, read_each
from p2pmed.functions.importing.loads import Load
from p2pmed.functions.importing.publishing import write_table, written_by
from p2pmed.functions.roles import STOCK
from p2pmed.functions.sheet_tables import LIST_CHARS_MAX, LIST_LINES_MAX, Sheet
from p2pmed.functions.table_files import LeftOut, left_out_lines
from p2pmed.medical.supply.drugs import typed_code, typed_expiry
from p2pmed.medical.supply.medicines.listing import MedicineIndex, listed, translated_code
from p2pmed.medical.supply.products import gtin_in
from p2pmed.medical.supply.stockbook.lot_names import DATED_NUMBER_MAX, dated_lot
from p2pmed.medical.supply.stockbook.quantities import counted, read_quantity, read_unit
from p2pmed.medical.supply.stockbook.queries import expiry_of, items
from p2pmed.medical.supply.stockbook.reasons import Why, usual_reason
from p2pmed.medical.supply.stockbook.rules import MOVED, End, Kept, StockItem, StockMove, StockUndo
from p2pmed.medical.supply.stockbook.sharing import moves_of
from p2pmed.medical.supply.stockbook.stock_lists import code_for, prepare
from p2pmed.medical.supply.stockbook.views import moves_of_lot
from p2pmed.sentences import say, say_check
from p2pmed.values import Value


class Opened(Written, kw_only=True):
    """An opening stock that was written; the receipt is that of its last entry."""

    items: int
    """Those that had no name before."""
    lots: int
    """How many lots were written."""
    known: tuple[str, ...]
    """Lots that were left as the book has them."""
    expired: tuple[str, ...]
    """The lots that have expired already."""
    left_out: LeftOut
    shortened: tuple[str, ...] = ()
    """The new items' names that were shortened to fit the stock book."""


class _Plan(Value):
    items: list[StockItem]
    moves: list[StockMove]
    known: list[str]
    expired: list[str]
    left_out: LeftOut


class _Items:
    """The known items by code, and by code and name in any case."""

    def __init__(self, known: Iterable[StockItem]) -> None:
        self.exactly: dict[str, StockItem] = {}
        self.by_code = defaultdict[str, list[StockItem]](list)
        self.by_name = defaultdict[str, list[StockItem]](list)
        for item in known:
            self.add(item)

    def add(self, item: StockItem) -> None:
        self.exactly[item.item] = item
        self.by_code[item.item.casefold()].append(item)
        self.by_name[item.name.casefold()].append(item)


def _plan(desk: Desk, text: str) -> _Plan:
    """What would be written. Raises ``ConfigError`` that names the line."""
    table = SHEET.find(text)
    state, place, today = desk.state(), own_place(desk), desk.days.this_day()
    outside, store = End(place=place, kind=Kept.OUTSIDE), End(place=place, kind=Kept.STORE)
    named, medicines = _Items(items(state)), MedicineIndex(listed(state, place).values())
    plan, seen = _Plan([], [], [], [], table.left_out), defaultdict[tuple[str, str], set[int]](set)

    def add(row: Cells) -> None:
        item, number = _item(row, named, medicines), _lot(row["lot"])
        quantity = read_quantity(_quantity(row), item)
        expiry = typed_expiry(row["expiry"], desk.days) if row["expiry"] else 0
        dates = seen[item.item, number]
        if expiry in dates:
            raise Invalid("this item and lot stand twice", hint="add them up in one line")
        lot, is_booked = _book_lot(desk, store, item.item, number, expiry, is_first=not dates)
        if lot != number and len(number) > DATED_NUMBER_MAX:
            raise Invalid(
                say("a lot number of over {0} characters takes one expiry date", DATED_NUMBER_MAX),
                hint="add them up in one line, with the earlier date",
            )
        dates.add(expiry)
        if item.item not in named.exactly:
            named.add(item)
            plan.items.append(item)
        if is_booked:
            plan.known.append(f"{item.name} {lot}".strip())
        elif quantity:
            moved = moves_of(
                state,
                item=item.item,
                lot=lot,
                quantity=quantity,
                source=outside,
                target=store,
                reason=usual_reason(outside, store) or Why.COUNT,
                gift=b"",
                expiry=expiry,
                evidence="opening stock",
            )
            plan.moves.append(
                built(partial(StockMove, day=today, moves=moved, told=(), first=False))
            )
            if 0 < expiry < today:
                plan.expired.append(f"{item.name} {lot} ({day_text(expiry)})")

    read_each(table.rows, add)
    if not plan.items and not plan.moves:
        raise Conflict.of(
            "table", "the book has all of this already", hint="to change it, count it"
        )
    return plan


def _book_lot(
    desk: Desk, store: End, item: str, number: str, expiry: int, *, is_first: bool
) -> tuple[str, bool]:
    """The name of a line's lot in the book, and whether the store has got that lot already.

    ``is_first`` says that no earlier line of the file has this item and number.
    """

    def dates_booked(lot: str) -> set[int]:
        moves = (e for each in moves_of_lot(desk, store.place, lot, item) for e in each.moves)
        return {e.expiry for e in moves if (e.item, e.lot, e.target) == (item, lot, store)}

    plain, dated = dates_booked(number), dated_lot(number, expiry)
    if expiry not in plain and dates_booked(dated):
        return dated, True
    if expiry in plain or (plain and is_first):
        return number, True
    # The date of goods without a number would also hold for other places' goods without one.
    contradicts = not number and expiry_of(desk.state(), item, "") not in (0, expiry)
    return dated if contradicts or not is_first else number, False


def _lot(cell: str) -> str:
    """Raises ``ConfigError`` for a long number whose last digits a spreadsheet has lost."""
    if re.fullmatch(r"\d([.,]\d+)?[Ee]\+\d+", cell):
        raise Invalid.of(
            "lot",
            "the spreadsheet has shortened it to {0}",
            cell[:20],
            hint="give the column the format Text and type it again, or save the table as .xlsx",
        )
    return typed_code(cell)


def _quantity(row: Mapping[str, str]) -> str:
    """A bare number counts the line's unit, which may be a pack of an item that is known."""
    unit = read_unit(row["unit"]).one if row["unit"] else ""
    return f"{row['quantity']} {unit}" if row["quantity"][-1:].isdecimal() else row["quantity"]


def _item(row: Mapping[str, str], named: _Items, medicines: MedicineIndex) -> StockItem:
    """The item whose code or whole name the line has, or the new one that it describes."""
    code, name = row["item"], " ".join(row["name"].split())
    by_code = named.by_code[code.casefold()]
    by_name = named.by_name[(name or code).casefold()]
    if name and not code:
        code = by_name[0].item if by_name else translated_code(medicines, name, row["unit"])
        name = named.exactly[code].name if code in named.exactly else name
        code = code or code_for(name)
        by_code = named.by_code[code.casefold()]
    if name and by_name and by_name != by_code:
        raise Conflict.of("name", "the item {0} is called so", by_name[0].item)
    packs = tuple(read_unit(each) for each in row["packs"].replace(";", ",").split(",") if each)
    gtins = (gtin_in(row["gtin"], code),) if row["gtin"] else ()
    known = named.exactly.get(code) or next(iter(by_code + by_name), None)
    if known is not None:
        same = name.casefold() in ("", known.name.casefold())
        if not (same and {*packs} <= {*known.units} and {*gtins} <= {*known.gtins}):
            raise Conflict(
                say(
                    "{0} is known as {1}, counted as {2}", known.item, known.name, counted(known, 1)
                ),
                hint="leave name, packs and gtin empty if that is meant",
            )
        return known
    if not name or not row["unit"]:
        raise NotFound.of(
            "item",
            "nothing is called {0} here",
            repr(code[:40]),
            hint="give a new item a name and a unit",
        )
    units = (read_unit(row["unit"]), *packs)
    item = built(lambda: StockItem(item=code, name=name, units=units, gtins=gtins))
    if item.fault:
        raise Invalid(item.fault)
    return item


def opened(answer: Mapping[str, Any]) -> list[str]:
    """An opening stock for people."""
    lines = [say("lots booked: {0}; new items: {1}", answer["lots"], answer["items"])]
    if answer["known"]:
        named = ", ".join(answer["known"])
        lines.append(say_check("CAREFUL: in the book already, and left as they are: {0}", named))
    if answer["expired"]:
        lines.append(say_check("CAREFUL: expired: {0}", ", ".join(answer["expired"])))
    if short := answer.get("shortened"):
        lines.append(say("names that were shortened: {0}, such as {1}", len(short), short[0]))
    return [*lines, *left_out_lines(answer), *verdict_lines(answer)]


SHEET: Final[Sheet] = Sheet(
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
    prepare=prepare,
    prepare_at=lambda desk: partial(prepare, booked=tuple(items(desk.state()))),
    loaded_by="stock.opening",
)


class OpeningStock:
    """The part of ``node.stock`` that begins a book."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(STOCK, example="stock.xlsx", words=opened)
    async def opening(
        self,
        table: Annotated[
            str,
            Says(
                form="table",
                sheet=SHEET,
                limit=LIST_CHARS_MAX,
                help="a table with a line for each item and lot",
            ),
        ],
    ) -> Opened:
        """Load the opening stock of the store."""
        plan = await self._desk.reading(table, partial(_plan, text=table))
        bodies = [*plan.items, *plan.moves]
        return Opened(
            receipt=await write_table(self._desk, SHEET, bodies, len(plan.moves)),
            items=len(plan.items),
            lots=len(plan.moves),
            known=tuple(plan.known),
            expired=tuple(plan.expired),
            left_out=plan.left_out,
            shortened=tuple(each.name for each in plan.items if "…" in each.name),
        )

    async def take_back(self, load: Load) -> list[str]:
        """For ``node.tables``: undo the movements of an opening stock. Its new items stay."""
        desk = self._desk
        moved = (
            e
            for e in written_by(desk, load)
            if (row := MOVED.get(desk.state(), e)) and not row.undone
        )
        done = [await desk.submit(StockUndo(moved=each, reason="mistake")) for each in moved]
        for refused in (each for each in done if not each.verdict.applied):
            raise Conflict(refused.meaning)
        return [say("taken back: {0}", len(done))]
