"""An opening stock from a spreadsheet: a line for each lot that lies in the store.

Rule: every line is checked before the first is written. A lot that the book has already is not
added again, so a file can be loaded twice, or again after an interruption.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Annotated, Any, Final

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.answers import Written
from p2pmed.functions.columns import verdict_lines
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.cells import RowCells, read_each
from p2pmed.functions.importing.loads import Load
from p2pmed.functions.importing.published_loads import write_table, written_by
from p2pmed.functions.roles import STOCK_ROLES
from p2pmed.functions.sheet_tables import LIST_CHARS_MAX
from p2pmed.functions.table_files import IgnoredContent, left_out_lines
from p2pmed.functions.typed_lookups import day_text, validated_body
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.medical.supply.medicines.table_import.table_products import Decided, TableOf, decided
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.lot_allocation import moves_per_donation
from p2pmed.medical.supply.stockbook.lot_names import DATED_NUMBER_MAX, dated_lot
from p2pmed.medical.supply.stockbook.movement_entry import kept_apart
from p2pmed.medical.supply.stockbook.own_packs import packs_before
from p2pmed.medical.supply.stockbook.quantities import stock_quantity_text
from p2pmed.medical.supply.stockbook.queries import lot_expiry_day
from p2pmed.medical.supply.stockbook.reasons import OPENING_STOCK, MovementReason, usual_reason
from p2pmed.medical.supply.stockbook.rules import (
    MovementEnd,
    MovementEndKind,
    StockMove,
    StockUndo,
)
from p2pmed.medical.supply.stockbook.table_lines import StockTableLine, StockTableLines, stock_sheet
from p2pmed.medical.supply.stockbook.undoing import standing_entries
from p2pmed.medical.supply.stockbook.views import moves_of_lot
from p2pmed.sentences import say, say_check
from p2pmed.values import Value

CHANGED_MAX: Final = 10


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
    left_out: IgnoredContent
    shortened: tuple[str, ...] = ()
    """The new items' names that were shortened to fit the stock book."""
    warnings: tuple[str, ...] = ()
    """Goods that are kept apart for their date, and known lots with another quantity."""


class _Plan(Value):
    lines: StockTableLines
    moves: list[StockMove]
    known: list[str]
    expired: list[str]
    left_out: IgnoredContent
    apart: list[str]
    changed: list[str]


def _plan(desk: Desk, text: str, products: Decided) -> _Plan:
    """What would be written. Raises ``Invalid`` or ``Conflict`` that names the line."""
    table = SHEET.find(text)
    state, place, today = desk.state(), store_place(desk), desk.days.this_day()
    outside, store = (
        MovementEnd(place=place, kind=MovementEndKind.OUTSIDE),
        MovementEnd(place=place, kind=MovementEndKind.STORE),
    )
    lines = StockTableLines(desk, products, names_items=True)
    plan, seen = (
        _Plan(lines, [], [], [], table.left_out, [], []),
        defaultdict[tuple[str, str], set[int]](set),
    )

    def add(row: RowCells) -> None:
        line = lines.read(row)
        item, number, quantity, expiry = line.item, line.number, line.quantity, line.expiry
        dates = seen[item.item, number]
        if expiry in dates:
            raise Invalid(
                "this item and lot are listed twice", hint="add the quantities together on one line"
            )
        lot, is_booked = _book_lot(desk, store, item.item, number, expiry, is_first=not dates)
        if lot != number and len(number) > DATED_NUMBER_MAX:
            raise Invalid(
                say(
                    "a lot number longer than {0} characters can have only one expiry date",
                    DATED_NUMBER_MAX,
                ),
                hint="add the quantities together on one line, with the earlier expiry date",
            )
        known = lot_expiry_day(state, item.item, number) or min(dates, default=0)
        dates.add(expiry)
        if is_booked:
            plan.known.append(f"{item.name} {lot}".strip())
            plan.changed.extend(_changed(desk, store, line, lot))
        elif quantity:
            lines.note_packs(line, lot)
            plan.apart.extend(_apart(number, lot, known))
            moved = moves_per_donation(
                state,
                item=item.item,
                lot=lot,
                quantity=quantity,
                source=outside,
                target=store,
                reason=usual_reason(outside, store) or MovementReason.COUNT,
                gift=b"",
                expiry=expiry,
                evidence=OPENING_STOCK,
            )
            plan.moves.append(
                validated_body(partial(StockMove, day=today, moves=moved, told=(), first=False))
            )
            if 0 < expiry < today:
                plan.expired.append(f"{item.name} {lot} ({day_text(expiry)})")

    read_each(table.rows, add)
    lines.close()
    if not lines.new_items and not plan.moves:
        raise _nothing_new(plan)
    return plan


def _changed(desk: Desk, store: MovementEnd, line: StockTableLine, lot: str) -> Iterator[str]:
    """Say so if a line has another quantity than the one with which its lot was opened."""
    item = line.item
    moves = (e for each in moves_of_lot(desk, store.place, lot, item.item) for e in each.moves)
    own = (e for e in moves if (e.item, e.lot, e.evidence) == (item.item, lot, OPENING_STOCK))
    if (first := sum(each.quantity for each in own)) not in (0, line.quantity):
        yield say(
            "{0} was already loaded with {1}, but this file says {2}. To change the quantity, do "
            "a stock count.",
            f"{item.name} {lot}".strip(),
            *(stock_quantity_text(item, each) for each in (first, line.quantity)),
        )


def _nothing_new(plan: _Plan) -> Conflict:
    if plan.changed:
        return Conflict(join_parts(" ", plan.changed[:CHANGED_MAX]), field="table")
    return Conflict.of(
        "table",
        "all of this is in the stock book already",
        hint="to change the quantity, do a stock count",
    )


def _apart(number: str, lot: str, known: int) -> list[str]:
    return [kept_apart(known, lot)] if number and lot != number and known else []


def _book_lot(
    desk: Desk, store: MovementEnd, item: str, number: str, expiry: int, *, is_first: bool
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
    # Its date would also hold for other places' goods of this lot, or without a number.
    is_apart = not is_first or _contradicts(
        lot_expiry_day(desk.state(), item, number), number, expiry
    )
    return dated if is_apart else number, False


def _contradicts(known: int, number: str, expiry: int) -> bool:
    return known not in (0, expiry) and bool(expiry or not number)


def opened(answer: Mapping[str, Any]) -> list[str]:
    """An opening stock for people."""
    lines = [say("lots booked: {0}; new items: {1}", answer["lots"], answer["items"])]
    if answer["known"]:
        named = ", ".join(answer["known"])
        lines.append(
            say_check("CAREFUL: already in the stock book, and left unchanged: {0}", named)
        )
    if answer["expired"]:
        lines.append(say_check("CAREFUL: expired: {0}", ", ".join(answer["expired"])))
    if short := answer.get("shortened"):
        lines.append(say("names that were shortened: {0}, such as {1}", len(short), short[0]))
    return [*lines, *answer.get("warnings", ()), *left_out_lines(answer), *verdict_lines(answer)]


SHEET: Final = stock_sheet("stock.opening", TableOf.OPENING)


class OpeningStock:
    """The part of ``node.stock`` that begins a book."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(STOCK_ROLES, example="stock.xlsx", words=opened)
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
        plan = await self._desk.reading(table, partial(_plan, text=table, products=decided()))
        bodies, new = [*plan.lines.bodies(), *plan.moves], plan.lines.new_items
        return Opened(
            receipt=await write_table(self._desk, SHEET, bodies, len(plan.moves)),
            items=len(new),
            lots=len(plan.moves),
            known=tuple(plan.known),
            expired=tuple(plan.expired),
            left_out=plan.left_out,
            warnings=(*plan.apart, *(say_check("CAREFUL: {0}", e) for e in plan.changed)),
            shortened=tuple(each.name for each in new if "…" in each.name),
        )


async def undo_load(desk: Desk, load: Load) -> None:
    """Undo a stock table's movements and packs. Raises ``Conflict``."""
    entries = standing_entries(desk, load)
    done = [await desk.submit(StockUndo(moved=each, reason="mistake")) for each in entries]
    for refused in (each for each in done if not each.verdict.applied):
        raise Conflict(refused.meaning)
    await desk.submit_all([*packs_before(desk, written_by(desk, load))])
