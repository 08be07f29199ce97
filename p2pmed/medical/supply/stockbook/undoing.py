"""Undo an entry of the stock book or one of its lines, and describe how the stock changes.

If a lot was counted after the entry, that count stays valid, and the undo does not change its
stock. The user is told so first, and the lot is listed to be counted again.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable, Mapping
from functools import cached_property
from typing import Final

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.importing.loads import Load
from p2pmed.functions.importing.published_loads import written_by
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.count_rules import LotCount, newest_count
from p2pmed.medical.supply.stockbook.counts import LotAt, WaitingMove, is_before_count
from p2pmed.medical.supply.stockbook.current_shelf import (
    ask_for_recount,
    reversed_moves,
    shelves_now,
)
from p2pmed.medical.supply.stockbook.quantities import stock_quantity_text
from p2pmed.medical.supply.stockbook.queries import stock_item_of
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import (
    STOCK_BOOK_TABLE,
    BookRow,
    StockLineUndo,
    StockUndo,
)
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.request import running_call
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.values import Value, replace

LINES_MAX: Final = 20
"""The most lots that a result names; those that were counted come first."""


class UndoResult(Value, kw_only=True):
    """What an undo would do, lot by lot."""

    lines: tuple[str, ...] = ()
    counted: tuple[LotAt, ...] = ()
    """The lots that were counted later, and whose stock the undo therefore cannot change."""
    is_short: bool = False
    """Whether a lot would fall below zero, because some of its goods have left since."""


class UndoResults:
    """Works out how an undo would change the current stock."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    def of_entries(
        self, entries: Mapping[bytes, BookRow], item: str = "", lot: str = ""
    ) -> UndoResult:
        """The result of undoing entries of the book; with an ``item``, only one lot of them."""
        moves = [move for row in entries.values() for move in reversed_moves(row)]
        own = [each for each in moves if not item or each.goods[1:] == (item, lot)]
        return self.of_moves(own, undone=entries)

    def of_moves(self, moves: Iterable[WaitingMove], undone: Container[bytes] = ()) -> UndoResult:
        """Work out the stock after each move's quantity is taken off its shelf.

        Counts whose ids are in ``undone`` are ignored, because they are undone too.
        """
        changes, counts = Counter[LotAt](), dict[LotAt, LotCount]()
        for move in moves:
            count = newest_count(self._desk.state(), *move.goods)
            is_passed = count and (move.day < count.day or is_before_count(self._desk, move, count))
            if count and is_passed and count.id not in undone:
                counts[move.goods] = count
            else:
                changes[move.goods] -= move.quantity
        lines = [self._counted(goods, count, changes[goods]) for goods, count in counts.items()]
        lines += (self._changed(*each) for each in changes.items() if each[0] not in counts)
        if len(lines) > LINES_MAX:
            lines[LINES_MAX:] = [say("and {0} more", len(lines) - LINES_MAX)]
        is_short = any(by < 0 and self._amounts[e] + by < 0 for e, by in changes.items())
        return UndoResult(lines=tuple(lines), counted=tuple(counts), is_short=is_short)

    @cached_property
    def _amounts(self) -> Counter[LotAt]:
        lots = shelves_now(self._desk, store_place(self._desk))
        return Counter({(e.end, e.item, e.lot): e.quantity + e.boxed for e in lots})

    def _counted(self, goods: LotAt, count: LotCount, change: int) -> str:
        return say(
            "{0} was counted later, on {1}. That count stands, so the stock will be {2}. "
            "Count it again afterwards.",
            self._name(goods),
            day_text(count.day),
            self._amount(goods, change),
        )

    def _changed(self, goods: LotAt, change: int) -> str:
        amounts = self._amount(goods, 0), self._amount(goods, change)
        return say("{0}: the stock will change from {1} to {2}.", self._name(goods), *amounts)

    def _name(self, goods: LotAt) -> str:
        shelf, code, lot = goods
        item = stock_item_of(self._desk.state(), code)
        name = say_as("medicine", item.name if item else code)
        name = say("{0}, lot {1}", name, lot) if lot else name
        return say("{0} ({1})", name, shelf.name) if shelf.name else name

    def _amount(self, goods: LotAt, change: int) -> str:
        item = stock_item_of(self._desk.state(), goods[1])
        single = item and replace(item, units=item.units[:1])
        return stock_quantity_text(single, self._amounts[goods] + change)


def standing_entries(desk: Desk, load: Load) -> dict[bytes, BookRow]:
    """The entries of the book that a stock table has written, and that are not undone."""
    rows = ((each, STOCK_BOOK_TABLE.get(desk.state(), each)) for each in written_by(desk, load))
    return {each: row for each, row in rows if row and not row.undone}


def note_counted(desk: Desk, result: UndoResult) -> None:
    """After an undo: list the counted lots to be counted again, and tell the caller."""
    for goods in result.counted:
        ask_for_recount(desk, goods)
    if result.counted and (call := running_call()):
        call.notes["no_match"] = join_sentences(" ", result.lines[: len(result.counted)])


def has_separate_lines(desk: Desk, row: BookRow) -> bool:
    """Whether an entry's lots can be undone one by one: true only for receipts and counts."""
    are_lines = all(
        each.reason in (MovementReason.RECEIVED, MovementReason.COUNT) for each in row.moves
    )
    return are_lines and desk.knows("stock.strike", 1)


def line_undo(
    desk: Desk, entry: bytes, row: BookRow, item: str, lot: str
) -> StockLineUndo | StockUndo:
    """The transaction that takes back one lot of an entry.

    Raises ``Invalid`` or ``NotFound`` if none can.
    """
    goods = dict.fromkeys((each.item, each.lot) for each in row.moves)
    number = normalised_lot(lot)
    lots = [e for code, e in goods if code == item and number in ("", normalised_lot(e))]
    if not lots:
        raise NotFound("entry: not found here", field="item")
    if lot not in lots and len(lots) > 1:
        raise Invalid.of("lot", "which one? There are {0}", ", ".join(sorted(lots)))
    # A count also stands for the lots that had no difference, and so no movement.
    if len(goods) == 1 and row.moves[0].reason != MovementReason.COUNT:
        return StockUndo(moved=entry, reason="mistake")
    if has_separate_lines(desk, row):
        return StockLineUndo(entry, item, lot if lot in lots else lots[0], "mistake")
    if len(goods) > 1:
        raise Conflict("you cannot undo a single line of this stock entry: undo the whole entry")
    return StockUndo(moved=entry, reason="mistake")
