"""Counts that keep their number and their time, and the entries that settle the book to them.

Implements ``spec/stock.md``, clauses 5a and 5b. ``counts.py`` works out a shelf from them.
"""

from __future__ import annotations

from typing import Any, Final

from p2pmed.kinds.concerns import CONCERNS_INVOLVED
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.entry_ids import EntryId
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import NewestWinsRow, Table
from p2pmed.kinds.traits import EffectOnReads
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.stockbook.rules import (
    STOCK_BOOK_TABLE,
    STOCK_KEEPER_ROLES,
    AnyLot,
    Hlc,
    MovementEnd,
    Moves,
    TimedCount,
    book,
    book_count,
    check_count,
    keeps,
    keeps_all,
    line_id,
    stock_balance_key,
    take_back,
)
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire


class StockSettle(Wire):
    """``stock.settle``: by what is known now, a count's difference needs these moves too."""

    count: EntryId
    day: Day
    at: MovementEnd
    item: CodeText
    lot: AnyLot
    moves: Moves

    @property
    def fault(self) -> str:
        """Check that a count moves only its own lot, to or from its shelf."""
        for each in self.moves:
            is_own = (each.item, each.lot) == (self.item, self.lot)
            if each.fault or not is_own or self.at not in (each.source, each.target):
                return "moves"
        return ""


class LotCount(Wire):
    """The counted amount of one lot on a shelf, with the time of the count."""

    id: Bytes32
    day: Day
    moment: Hlc
    quantity: NonNegativeInt


class _Settled(NewestWinsRow):
    """The settlement that holds."""


LOT_COUNTS: Final = Table("stock_lot_count", LotCount, b"kC")
"""Key: as a balance, with the count's id in place of the gift."""
SETTLED_COUNT_TABLE: Final = Table("stock_settled", _Settled, b"kS")
"""Key: as ``LOT_COUNTS``."""
_transaction: Final = Family(roles=STOCK_KEEPER_ROLES, since=11, traits=(EffectOnReads.ADDS,))


def newest_count(state: Readable, shelf: MovementEnd, item: str, lot: str) -> LotCount | None:
    """The latest timed count of a lot that was not taken back."""
    counts = (row for _, row in LOT_COUNTS.scan(state, stock_balance_key(shelf, item, lot)))
    for each in sorted(counts, key=lambda each: (each.moment, each.id), reverse=True):
        entry = STOCK_BOOK_TABLE.get(state, each.id)
        if (
            entry
            and not entry.undone
            and not STOCK_BOOK_TABLE.get(state, line_id(each.id, item, lot))
        ):
            return each
    return None


@_transaction(
    "stock.count",
    TimedCount,
    check_count,
    version=2,
    ordered=False,
    prunable=True,
    concerns=CONCERNS_INVOLVED,
)
def _count(act: Act[TimedCount], view: View) -> None:
    """As version 1, and it keeps each number with its time."""
    body, entry = act.body, act.entry
    book_count(act, view)
    moment = min(body.moment or entry.envelope.hlc, entry.envelope.hlc)
    for each in body.counted:
        row = LotCount(entry.id, body.day, moment, each.quantity)
        LOT_COUNTS.put(view, row, stock_balance_key(body.at, each.item, each.lot, entry.id))


def _check_settle(act: Act[StockSettle], view: View) -> Checked:
    body = act.body
    if body.fault or act.entry.envelope.subject:
        return Rejection.MALFORMED
    is_own = keeps(act, body.at) and keeps_all(act, body.moves)
    return None if is_own else Rejection.NOT_THE_PARTY


@_transaction(
    "stock.settle",
    StockSettle,
    _check_settle,
    ordered=False,
    prunable=True,
    concerns=CONCERNS_INVOLVED,
)
def _settle(act: Act[StockSettle], view: View) -> None:
    """Refused `not_the_party` unless the author answers for the shelf. Of several for one count and
    lot, the newest holds.
    """
    body, entry = act.body, act.entry
    key = stock_balance_key(body.at, body.item, body.lot, body.count)
    book(act, view, body.moves, body.day)
    rows = filter(
        None, (SETTLED_COUNT_TABLE.get(view, key), _Settled(hlc=entry.envelope.hlc, id=entry.id))
    )
    *older, newest = sorted(rows, key=lambda each: (each.hlc, each.id))
    SETTLED_COUNT_TABLE.put(view, newest, key)
    for each in older:
        take_back(view, each.id, by=each.id)  # its own id is the same in any order


KINDS: Final[tuple[Kind[Any], ...]] = (_count, _settle)
