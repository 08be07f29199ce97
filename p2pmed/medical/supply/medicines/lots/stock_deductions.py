"""Loose goods that patients got: taken from which lots, and entered in the stock book later.

Rule: a public movement beside a patient's record would tell every member who got what. So it waits
on this device until its day is over, or until somebody counts or moves that item, and the waiting
ones are written in no order. The shelf here subtracts what waits. On a day with one patient the
book still tells. The clinic's other computers learn what waits from sealed notes.

``stockbook/current_shelf.py`` has the rows that wait, and the amount of a shelf with them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager
from datetime import date
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.aio.write_locks import WorkLock
from p2pmed.functions.calendars import DAY_ZERO, occurred_ms
from p2pmed.functions.local import put_rows
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.access.colleague_notes import PlainNote, seal_notes
from p2pmed.medical.record.facility_notes import FACILITY_NOTE_TYPE
from p2pmed.medical.supply.medicines import upkeep
from p2pmed.medical.supply.medicines.lots.booking_numbers import booking_of
from p2pmed.medical.supply.medicines.lots.lot_choice import NEVER, LotChoice
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.shops import facility_of, store_place
from p2pmed.medical.supply.stale_figures import is_behind
from p2pmed.medical.supply.stockbook import (
    BACK,
    DISPENSE_TIMES,
    STOCK_BOOK_TABLE,
    STOCK_COUNT_TABLE,
    SUPPLIED,
    UNBOOKED,
    BookRow,
    DispensedAt,
    Dispensing,
    LotOnShelf,
    LotPart,
    MovementEnd,
    MovementEndKind,
    MovementReason,
    Return,
    StockMove,
    StockUndo,
    UndoResult,
    UndoResults,
    WaitingMove,
    bookings,
    boxed_products,
    counted_ms,
    dispensings,
    entries_of_lot,
    entries_since,
    had_before,
    handed_at,
    is_written_off,
    last_count,
    may_book,
    moves_per_donation,
    name_item,
    newest_count,
    notes_for,
    notify_new_readers,
    patient_of,
    read_notes,
    read_some_notes,
    returns,
    seal_for_place,
    sealed_patient,
    shelves_now,
    stock_balance_key,
    stock_balances_at,
    stock_item_of,
    to_undo,
    unbooked,
    unbooked_moves,
)
from p2pmed.sentences import say
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.supply.medicines.context import MedicinesContext

BACK_DAYS: Final = 90
"""So long the other computer may take to book it."""
NUMBER_BYTES: Final = 12

Lots: TypeAlias = tuple[tuple[str, int], ...]
"""Each with its quantity; 0 for a lot that is only named, since the goods may be of it."""
Rows: TypeAlias = list[tuple[bytes, bytes | None]]
StockDeductions: TypeAlias = Counter[tuple[MovementEnd, str, str]]
"""By shelf, item and lot."""


class Returned(Counter[tuple[MovementEnd, str, str]]):
    """What a correction takes back, as ``StockDeductions``."""

    moments: Mapping[str, int] = MappingProxyType({})
    """By item, when it was handed out."""


class LooseGoods:
    """The part of ``node.medicines`` that lowers the stock."""

    def __init__(self, node: MedicinesContext) -> None:
        self._node = node
        self._writing = WorkLock()

    @property
    def store(self) -> MovementEnd:
        """Where medicines lie, unless somebody names a ward or a team."""
        return MovementEnd(place=store_place(self._node.desk), kind=MovementEndKind.STORE)

    async def refresh(self) -> None:
        """Take in the notes that have come, before a lot is picked or counted."""
        await read_notes(self._node)

    def waiting(self) -> StockDeductions:
        """What patients got, less what came back, as far as the book does not have it yet."""
        read_some_notes(self._node)
        return unbooked(self._node.desk)

    def pending(self) -> Iterator[tuple[int, str, str, int]]:
        """The same by day, item, lot and quantity."""
        read_some_notes(self._node)
        for day, (_, item, lot), quantity, *_ in unbooked_moves(self._node.desk):
            yield day, item, lot, quantity

    @property
    def is_kept(self) -> bool:
        """Whether this place keeps a stock book, of loose goods or of packs."""
        return upkeep.keeps_stock(self._node.desk)

    async def note_undeducted(self, days: tuple[int, int] | None = None) -> None:
        """See ``upkeep.note_undeducted``."""
        await upkeep.note_undeducted(self._node, days)

    def lying(
        self, source: MovementEnd, returned: StockDeductions | None = None, *, item: str = ""
    ) -> dict[str, dict[str, tuple[int, int]]]:
        """Return the quantity and expiry of each lot on a shelf, loose or boxed, by item.

        The ``returned`` goods are counted too. With an ``item``, it has only that.
        """
        found = dict[str, dict[str, tuple[int, int]]]()
        for each in self._lots(source, returned, item):
            found.setdefault(each.item, {})[each.lot] = each.at_hand, each.expiry or NEVER
        return found

    def _lots(
        self, source: MovementEnd, returned: StockDeductions | None, item: str
    ) -> Iterator[LotOnShelf]:
        read_some_notes(self._node)
        waiting = unbooked(self._node.desk, item)
        waiting.subtract(returned or {})
        for each in shelves_now(self._node.desk, source.place, waiting, item=item):
            # The serial numbers of a lot that was given by name outlast it.
            is_spent = each.opened and not (each.quantity or each.boxes)
            if each.end == source and (not is_spent or (source, each.item, each.lot) in waiting):
                yield each

    def choice(
        self, item: str, source: MovementEnd, day: int, returned: StockDeductions | None = None
    ) -> LotChoice:
        """The lots to pick from; ``returned`` comes back to the shelf in the same step."""
        return LotChoice(self._node.desk, source, item, self._lots(source, returned, item), day)

    def rows(
        self,
        number: bytes,
        item: str,
        lots: Lots,
        *,
        source: MovementEnd,
        day: int,
        patient: bytes = b"",
        moment: int = 0,
    ) -> list[tuple[bytes, bytes]]:
        """The rows that wait; they are stored together with what says that the goods were given.

        ``moment`` is when they left the shelf, if that is not now.
        """
        desk = self._node.desk
        state = desk.state()
        lots = tuple(each for each in lots if each[1])
        parts = (LotPart(lot, count, last_count(state, source, item, lot)) for lot, count in lots)
        is_told = patient and desk.readers_at(facility_of(source.place))
        reported = seal_for_place(desk, patient, source.place) if is_told else ()
        # A count that is known here came first, even if its computer's clock is ahead.
        counts = filter(None, (newest_count(state, source, item, lot) for lot, _ in lots))
        now = max((desk.now_ms() << 16, *(each.moment + 1 for each in counts)))
        row = Dispensing(day, item, source, tuple(parts), reported)
        return [
            (UNBOOKED.prefix + number, codec.encode(row)),
            (DISPENSE_TIMES.prefix + number, codec.encode(DispensedAt(moment or now, desk.key))),
        ]

    async def book(self, *, item: str = "", before: int = NEVER) -> int:
        """Write what waits into the book: of one ``item``, or of the days ``before`` one."""
        await self.refresh()
        if item:  # it is about to be counted or moved
            await self.catch_up(item=item)
        async with self._writing:
            await self._node.catch_up()
            due = [(e, row) for e, row in self._own_rows() if item in ("", row.item)]
            due = [(number, row) for number, row in due if row.day < before]
            await self._name_items({row.item for _, row in due})
            for number, row in due:
                gone = [(UNBOOKED.prefix + number, None)]
                await self._node.catch_up()
                draft = Draft(body=self._moved(number, row))
                await self._node.submit_drafts([draft], local=lambda _, gone=gone: gone)  # type: ignore[misc]
            return len(due)

    async def _name_items(self, codes: Iterable[str]) -> None:
        """Medicines that have only come in scanned boxes may have no name in the book yet."""
        desk = self._node.desk
        for code in sorted(each for each in codes if stock_item_of(desk.state(), each) is None):
            if row := self._node.medicines.rows().get(code):
                await name_item(desk, code, row)

    def _own_rows(self) -> list[tuple[bytes, Dispensing]]:
        """The dispensings that this computer must book. Deletes the rows that the book has."""
        desk, waiting = self._node.desk, dict(dispensings(self._node.desk))
        for number in [each for each, _ in UNBOOKED.rows(desk.disk) if each not in waiting]:
            UNBOOKED.put(desk.disk, number, None)
        return [each for each in waiting.items() if may_book(desk, desk.key, each[0])]

    def _moved(self, number: bytes, row: Dispensing) -> StockMove:
        desk, place = self._node.desk, row.source.place
        lost, patients = (
            MovementEnd(place=place, kind=kind)
            for kind in (MovementEndKind.LOSS, MovementEndKind.PATIENT)
        )
        moves = tuple(
            move
            for part in row.parts
            for move in moves_per_donation(
                desk.state(),
                item=row.item,
                lot=part.lot,
                quantity=part.quantity,
                source=lost if is_written_off(desk.state(), row, part) else row.source,
                target=patients,
                reason=MovementReason.USED,
                evidence=number.hex(),
            )
        )
        gifts = [move.gift for move in moves if move.gift]
        patient = sealed_patient(desk, row.told, desk.key) if gifts else None
        first = patient is not None and not had_before(desk, patient, gifts, place)
        return StockMove(day=row.day, moves=moves, told=row.told, first=first)

    def recalled_recipients(self, since: int) -> Iterator[tuple[bytes, str, str]]:
        """Yield each patient who received a recalled lot since the given day, with item and lot.

        The lot of a prescription that was filled before version 0.8 is only here.
        """
        desk, place = self._node.desk, self.store.place
        is_recalled = Recalls(desk, place).of
        read_some_notes(self._node)
        for _, row in dispensings(desk):
            for part in (each for each in row.parts if is_recalled(row.item, each.lot)):
                if patient := sealed_patient(desk, row.told, desk.key):
                    yield patient, row.item, part.lot
        given = (
            each
            for each in stock_balances_at(desk.state(), place)
            if each.end.kind is MovementEndKind.PATIENT
        )
        for held in (each for each in given if is_recalled(each.item, each.lot)):
            for entry_id in self._given_since(held.item, held.lot, since):
                if patient := patient_of(desk, entry_id):
                    yield patient, held.item, held.lot

    def _given_since(self, item: str, lot: str, since: int) -> Iterator[bytes]:
        """The book's entries of a lot from a day on, without those that were taken back here."""
        back = {entry for _, row in returns(self._node.desk) for entry in row.entries}
        entries = entries_of_lot(self._node.desk, self.store.place, lot, item)
        return (key for key, row in entries if row.day >= since and key not in back)

    def may_have_given(self, item: str, units: int) -> bool:
        """Whether a patient got so much of an item today. The book cannot tell that of packs."""
        desk, place, today = self._node.desk, self.store.place, self._node.desk.days.this_day()
        if (row := self._node.medicines.rows().get(item)) and row.gtins:
            return True
        read_some_notes(self._node)
        waiting = (e for _, e in dispensings(desk, item) if e.day == today and e.told)
        booked = (e for _, e in entries_since(desk, place, item, today) if e.patient)
        return units in (
            *(sum(each.quantity for each in row.parts) for row in waiting),
            *(sum(each.quantity for each in row.moves) for row in booked),
        )

    def given_from_boxes(self, patient: bytes, gtin: str) -> bool:
        """Whether a patient got a pack's medicine by name today, from a lot with opened boxes."""
        desk, place, today = self._node.desk, self.store.place, self._node.desk.days.this_day()
        if (product := boxed_products(desk, place, [gtin]).get(gtin)) is None:
            return False
        read_some_notes(self._node)
        lots = [e.lot for e in shelves_now(desk, place, item=product.code) if e.opened]
        waiting = (
            sealed_patient(desk, row.told, desk.key)
            for _, row in dispensings(desk, product.code)
            if row.day == today and any(each.lot in lots for each in row.parts)
        )
        booked = (e for lot in lots for e in self._given_since(product.code, lot, today))
        return patient in waiting or any(patient_of(desk, each) == patient for each in booked)

    def taken_under(self, numbers: Collection[bytes], since: int) -> StockDeductions:
        """Add up, by lot, the stock that the given dispensings used, from the day ``since`` on."""
        read_some_notes(self._node)
        found, moments = Returned(), dict[str, int]()
        for each in (e for e in self._moves_under(numbers) if e.day >= since):
            found[each.goods] += each.quantity
            if dispensed := handed_at(self._node.desk, each.number):
                moments[each.goods[1]] = dispensed.moment
        found.moments = moments
        return found

    def return_result(self, numbers: Collection[bytes]) -> UndoResult:
        """Tell what taking these dispensings back would do to the shelves."""
        read_some_notes(self._node)
        back = (each._replace(quantity=-each.quantity) for each in self._moves_under(numbers))
        return UndoResults(self._node.desk).of_moves(back)

    def _moves_under(self, numbers: Collection[bytes]) -> Iterator[WaitingMove]:
        """Each lot of these dispensings, whether it waits or is booked."""
        desk = self._node.desk
        for number, row in (each for each in dispensings(desk) if each[0] in numbers):
            for part in row.parts:
                yield WaitingMove(row.day, (row.source, row.item, part.lot), part.quantity, number)
        for number, entries in bookings(desk, self.store.place, numbers).items():
            for entry in [each for each in entries.values() if not each.undone][:1]:
                for e in entry.moves:
                    yield WaitingMove(entry.day, (e.source, e.item, e.lot), e.quantity, number)

    def moment_of(self, item: str, at: str, returned: StockDeductions | None) -> int:
        """When a medicine that is corrected or entered late left the shelf; else 0, for now."""
        if isinstance(returned, Returned) and item in returned.moments:
            return returned.moments[item]
        days = self._node.desk.days
        if (day := (date.fromisoformat(at[:10]) - DAY_ZERO).days) >= days.this_day():
            return 0
        return max(occurred_ms(at, "at") if at[10:] else days.clock_ms(day, 12 * 60), 1) << 16

    async def notify_new_readers(self) -> None:
        """See ``shelf_notes.notify_new_readers``."""
        await notify_new_readers(self._node)

    async def settle(self, item: str) -> None:
        """See ``upkeep.settle``."""
        await upkeep.settle(self._node, item)

    def counted_since(self, given: Iterable[Mapping[str, Any]]) -> list[str]:
        """Warn of each item that was counted after one of these dispensings, which are taken back.

        If the medicine never left the shelf, the count has it already; if it came back, not.
        """
        state, numbers = self._node.state(), filter(None, map(booking_of, given))
        entries = (
            STOCK_BOOK_TABLE.get(state, e) for some in self._entries(numbers).values() for e in some
        )
        moves = ((row.hlc, move) for row in entries if row for move in row.moves)
        counts = (
            (at, e.item, STOCK_COUNT_TABLE.get(state, stock_balance_key(e.source, e.item, e.lot)))
            for at, e in moves
        )
        items = (
            stock_item_of(state, code) for at, code, count in counts if count and count.hlc > at
        )
        return [
            say("Its last count may have had it already. Count it again: {0}", name)
            for name in dict.fromkeys(each.name for each in items if each)
        ]

    def is_counted_since(self, number: bytes, shelf: MovementEnd, item: str, lot: str) -> bool:
        """Whether a lot was counted after a dispensing, whose return then changes no amount."""
        desk = self._node.desk
        count, dispensed = newest_count(desk.state(), shelf, item, lot), handed_at(desk, number)
        return count is not None and dispensed is not None and count.moment >= dispensed.moment

    @asynccontextmanager
    async def returning(self, numbers: Iterable[bytes]) -> AsyncIterator[Rows]:
        """Yield the database rows that return the medicines of retracted dispensings to stock.

        The dispensings' ``numbers`` are never used again. The block stores the rows with the
        retractions. What the book has already is undone later, by ``catch_up``.
        """
        desk, rows, booked = self._node.desk, Rows(), list[bytes]()
        await self.refresh()
        is_shared = desk.knows(FACILITY_NOTE_TYPE, 1)
        async with self._writing:
            for number in numbers:
                waiting = (e for e in (UNBOOKED, SUPPLIED) if e.get(desk.disk, number) is not None)
                if table := next(waiting, None):
                    rows.append(table.row(number, None))
                # Its note has gone to colleagues, so they must hear of its return too.
                if table is None or is_shared:
                    booked.append(number)
            yield [*rows, *self._returns(booked, is_shared=is_shared)]

    def _returns(self, numbers: Sequence[bytes], *, is_shared: bool) -> Rows:
        entries = self._entries(numbers)
        # Only another computer can still book what is neither here nor in the book.
        owed = (e for e in numbers if is_shared or e in entries or is_behind(self._node.desk))
        return [BACK.row(each, self._return(entries.get(each, ())).encoded()) for each in owed]

    def _return(self, entries: tuple[bytes, ...]) -> Return:
        desk, state = self._node.desk, self._node.state()
        moves = (
            move for e in entries if (row := STOCK_BOOK_TABLE.get(state, e)) for move in row.moves
        )
        # A count that is known here came first, even if its computer's clock is ahead.
        at_ms = max((desk.now_ms(), *(counted_ms(state, each) for each in moves)))
        return Return(desk.days.this_day(), entries, at_ms)

    async def take_back(self, number: bytes) -> None:
        """What was given under ``number`` is on the shelf again; a second time changes nothing."""
        async with self.returning([number]) as rows:
            await self.store_rows(rows)

    async def store_rows(self, rows: Rows) -> None:
        """Store rows that go with no record, and tell colleagues; durable on return."""
        if notes := seal_notes(self._node.desk, notes_for(self._node.desk, rows)):
            await self._node.submit_drafts(notes, local=lambda _: rows)
        else:
            put_rows(self._node.desk.disk, rows)
            await self._node.desk.flush()

    async def catch_up(self, *, item: str = "") -> None:
        """Undo in the stock book the dispensings that were taken back: all, or of one ``item``."""
        desk, today = self._node.desk, self._node.desk.days.this_day()
        async with self._writing:
            for number, row in returns(desk):
                if row.entries:
                    await self._undo(number, to_undo(desk.state(), row, row.entries), item)
                elif today - row.day > BACK_DAYS:
                    BACK.put(desk.disk, number, None)

    async def _undo(self, number: bytes, rows: Mapping[bytes, BookRow], item: str) -> None:
        desk = self._node.desk
        if item and all(move.item != item for row in rows.values() for move in row.moves):
            return
        for entry_id in rows:
            await desk.submit(StockUndo(moved=entry_id, reason="mistake"))
        BACK.put(desk.disk, number, None)

    def _entries(self, numbers: Iterable[bytes]) -> dict[bytes, tuple[bytes, ...]]:
        """The ids of the book's entries for each of these dispensings that it has."""
        found = bookings(self._node.desk, self.store.place, numbers)
        return {number: tuple(entries) for number, entries in found.items()}


def lowers_stock(lots: Lots) -> bool:
    """Whether dispensing from these lots reduces the recorded stock."""
    return any(quantity for _, quantity in lots)


def shelf_notes(
    node: Records, rows: Sequence[tuple[bytes, bytes | None]], beside: int
) -> list[PlainNote]:
    """Hook: the notes that tell colleagues what these rows change on the shelf."""
    return notes_for(node.desk, rows, beside)
