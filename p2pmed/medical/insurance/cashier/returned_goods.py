"""The goods of a sale that come back: with a refund today, or because it is cancelled."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from p2pmed.errors import Conflict
from p2pmed.functions.receipts import Receipt
from p2pmed.identity.sealing import KEY_BYTES
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.insurance.cashier.counter import draft_of, line_name
from p2pmed.medical.insurance.cashier.kept_lots import ByLot, return_evidence
from p2pmed.medical.insurance.cashier.rules import PaidLine, ReceiptContent
from p2pmed.medical.record.access.colleague_notes import submit_noted
from p2pmed.medical.supply.drugs import PACK_TABLE, PackState, pack_key, sales_undone
from p2pmed.medical.supply.medicines.lots.stock_deductions import NUMBER_BYTES
from p2pmed.medical.supply.stockbook import (
    REFUNDED,
    MovementEnd,
    MovementEndKind,
    StockMove,
    StockMovement,
    StockUndo,
    UndoResult,
    ask_for_recount,
    cancelling,
    lots_at,
    moves_per_donation,
    newest_count,
    stock_history,
    stock_item_of,
    stock_quantity_text,
    why_lot_unfit,
)
from p2pmed.sentences import say, say_as, say_check
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.insurance.cashier.context import CashierContext


class ReturnedGoods:
    """Collects what must be written about the goods of the receipt with the key ``sale``."""

    def __init__(self, node: CashierContext, sale: bytes) -> None:
        self._node, self._desk, self._loose = node, node.desk, node.medicines.loose
        self._sale, self.key = sale, node.desk.entropy.token(KEY_BYTES)
        """``key`` is that of the return's own receipt."""
        self._bodies: list[Wire] = []
        self.notes: list[str] = []

    def has_goods(self, at: int) -> bool:
        """Whether a line of the sale took something from the shelf."""
        name = line_name(self._sale, at)
        return bool(
            self._loose.taken_under([name[:NUMBER_BYTES]], 0) or sales_undone(self._desk, [name])
        )

    async def drafts(self) -> list[Draft]:
        """What is written with the receipt."""
        return [await draft_of(self._node, each) for each in self._bodies]

    def take_back(self, at: int, sold: PaidLine, loose: ByLot, *, restock: bool) -> None:
        """Take back a sold line's scanned pack today, or else these ``loose`` goods."""
        name = line_name(self._sale, at)
        for pack in sales_undone(self._desk, [name]):
            row = PACK_TABLE.get(self._desk.state(), pack_key(pack.gtin, pack.serial))
            if row is None or row.state is not PackState.DISPENSED:
                raise Conflict(say("this pack has already been returned"))
            is_good = restock and self._is_fit(pack.gtin, row.lot, row.expiry)
            self._bodies.append(replace(pack, reason=REFUNDED, on_counter=is_good))
            self._note(sold.name, say("pack {0}", pack.serial), is_good=is_good)
            return
        if restock and not loose:
            self.notes.append(_unchanged(sold))
        for (shelf, item, lot), units in loose.items():
            lots = self._possible_lots(shelf, item, lot)
            is_good = restock and all(self._is_fit(item, each) for each in lots)
            self._move(shelf, item, lot, units, is_good=is_good)
            self._note(sold.name, self._amount(item, lot, units), is_good=is_good)

    def _possible_lots(self, shelf: MovementEnd, item: str, lot: str) -> list[str]:
        """A box that was sold without a scan may be of any lot of scanned boxes."""
        boxed = [name for name, e in lots_at(self._desk, shelf, item).items() if e.is_scanned]
        return boxed if lot in boxed else [lot]

    def _is_fit(self, code: str, lot: str, expiry: int = 0) -> bool:
        is_expired = 0 < expiry < self._desk.days.this_day()
        if why := why_lot_unfit(self._desk, code, lot) or (say("expired") if is_expired else ""):
            self.notes.append(say_check("CAREFUL: {0}", say("Lot {0}. {1}", lot or "-", why)))
        return not why

    def _move(
        self,
        shelf: MovementEnd,
        item: str,
        lot: str,
        units: int,
        *,
        is_good: bool,
        evidence: str = "",
    ) -> None:
        if shelf.place != self._loose.store.place:  # a shop and its clinic take back to their own
            shelf = self._loose.store
        moves = moves_per_donation(
            self._desk.state(),
            item=item,
            lot=lot,
            quantity=units,
            source=MovementEnd(shelf.place, MovementEndKind.PATIENT),
            target=shelf if is_good else MovementEnd(shelf.place, MovementEndKind.WASTE),
            reason=REFUNDED,
            evidence=evidence or return_evidence(self.key),
        )
        self._bodies.append(StockMove(self._desk.days.this_day(), moves, (), False))

    def _amount(self, item: str, lot: str, units: int) -> str:
        known = stock_item_of(self._desk.state(), item)
        amount = stock_quantity_text(known and replace(known, units=known.units[:1]), units)
        return say("{0}, lot {1}", amount, lot) if lot else amount

    def _note(self, name: str, amount: str, *, is_good: bool) -> None:
        what = say("{0}: {1}", say_as("medicine", name) or say("closed"), amount)
        self.notes.append(
            say("Back in the stock: {0}.", what) if is_good else say("Throw it away: {0}.", what)
        )

    # --- a cancellation ---------------------------------------------------------------------

    def cancel_result(self, paid: ReceiptContent) -> UndoResult:
        """What cancelling a sale would do to the loose goods on the shelves."""
        names = (line_name(self._sale, at) for at in range(len(paid.lines)))
        return self._loose.return_result([name[:NUMBER_BYTES] for name in names])

    async def cancel(
        self, cancels: Sequence[Draft], paid: ReceiptContent, *, is_late: bool
    ) -> Receipt:
        """Write the cancellation of a sale, and put back what it took.

        If it ``is_late``, the goods come back today, and the sale's own day stays as it is.
        """
        numbers, result = list[bytes](), self.cancel_result(paid)
        for at, line in enumerate(paid.lines):
            name = line_name(self._sale, at)
            numbers += self._cancel_loose(name[:NUMBER_BYTES], line, is_late=is_late)
            for pack in sales_undone(self._desk, [name]):
                self._bodies.append(replace(pack, reason=REFUNDED) if is_late else pack)
                self._note(line.name, say("pack {0}", pack.serial), is_good=True)
        drafts = [*cancels, *await self.drafts()]
        async with self._loose.returning(numbers) as rows:
            receipt = (await submit_noted(self._node, drafts, rows))[0]
        for goods in result.counted:
            ask_for_recount(self._desk, goods)
        return receipt

    def _cancel_loose(self, number: bytes, line: PaidLine, *, is_late: bool) -> list[bytes]:
        """Put a line's loose goods back. Returns its number, if their booking must be undone."""
        taken = self._loose.taken_under([number], 0)
        for (shelf, item, lot), units in taken.items():
            if self._loose.is_counted_since(number, shelf, item, lot):
                self.notes.append(_counted_since(line))
                continue
            if is_late:
                self._move(shelf, item, lot, units, is_good=True, evidence=cancelling(number))
            self._note(line.name, self._amount(item, lot, units), is_good=True)
        return [number] if taken and not is_late else []

    async def cancel_return(
        self, cancels: Sequence[Draft], paid: ReceiptContent, first: bytes, *, is_late: bool
    ) -> Receipt:
        """Write the cancellation of a return of the sale ``first``: the buyer has its goods.

        If it ``is_late``, the goods leave today, and the return's own day stays as it is.
        """
        state, evidence = self._desk.state(), return_evidence(self._sale)
        rows = stock_history(state, self._loose.store.place, paid.day)
        own = {
            key: row
            for key, row in rows
            if not row.undone and any(e.evidence == evidence for e in row.moves)
        }
        back = (line_name(first, at) for at, each in enumerate(paid.lines[:-1]) if each.quantity)
        if sales_undone(self._desk, back):
            raise Conflict(
                say("a scanned pack was returned with this receipt"),
                hint=say("sell that pack again"),
            )
        self.notes += [say("The goods on that receipt count as sold again.")] if own else []
        for key, row in own.items():
            if not is_late:
                self._bodies.append(StockUndo(moved=key, reason="mistake"))
            elif moves := tuple(self._sold_again(key, row.moves, row.hlc)):
                self._bodies.append(StockMove(self._desk.days.this_day(), moves, (), False))
        return (await submit_noted(self._node, [*cancels, *await self.drafts()], ()))[0]

    def _sold_again(
        self, entry: bytes, returned: Sequence[StockMovement], hlc: int
    ) -> Iterator[StockMovement]:
        """A return's moves in reverse. A later count has already found what the shelf lacked."""
        for move in returned:
            count = newest_count(self._desk.state(), move.target, move.item, move.lot)
            if count is None or count.moment < hlc:
                evidence = cancelling(entry[:NUMBER_BYTES])
                yield replace(move, source=move.target, target=move.source, evidence=evidence)


def _unchanged(line: PaidLine) -> str:
    return say(
        "{0}: the sale deducted nothing from the stock, so nothing is added back.", line.name or "-"
    )


def _counted_since(line: PaidLine) -> str:
    return say_check(
        "CAREFUL: {0} was counted after this sale, so nothing was added back to the "
        "stock. If you sign a new receipt, choose to take only the payment. If the "
        "goods were returned, count the stock again.",
        say_as("medicine", line.name) or say("closed"),
    )
