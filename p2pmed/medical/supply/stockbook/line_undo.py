"""Take back one line of a loaded delivery note or stock-take."""

from __future__ import annotations

from p2pmed.errors import Conflict, Invalid, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.stockbook.reasons import MovementReason
from p2pmed.medical.supply.stockbook.rules import BookRow, StockLineUndo, StockUndo
from p2pmed.medical.supply.typed_lots import normalised_lot


def has_separate_lines(desk: Desk, row: BookRow) -> bool:
    """Whether each lot of an entry can be taken back alone. The two halves of a join cannot."""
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
