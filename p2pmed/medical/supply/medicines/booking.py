"""Loose goods that patients got: taken from which lots, and entered in the stock book later.

Rule: a public movement beside a patient's record would tell every member who got what. So it waits
on this device until its day is over, or until somebody counts or moves that item, and the waiting
ones are written in no order. The shelf here subtracts what waits. On a day with one patient the
book still tells. Other computers know nothing of what waits, so they say that there may be less.

``stockbook/waiting.py`` has the rows that wait, and the amount of a shelf with them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.aio.write_turns import WorkLock
from p2pmed.functions.local import put_rows
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.supply.behind import is_behind
from p2pmed.medical.supply.medicines import upkeep
from p2pmed.medical.supply.medicines.checks import Finding
from p2pmed.medical.supply.medicines.fhir import booking_of
from p2pmed.medical.supply.medicines.old_items import is_counted_in
from p2pmed.medical.supply.medicines.recalled_lots import Recalls
from p2pmed.medical.supply.medicines.tables import Level
from p2pmed.medical.supply.stockbook import (
    End,
    Kept,
    StockMove,
    StockUndo,
    Why,
    held_in,
    history,
    item_of,
    moves_of,
    own_place,
    warm_percent,
)
from p2pmed.medical.supply.stockbook.keeping import unfit
from p2pmed.medical.supply.stockbook.patients import (
    had_before,
    patient_of,
    tell_place,
    told_patient,
)
from p2pmed.medical.supply.stockbook.rules import COUNTS, MOVED, BookRow, goods_key
from p2pmed.medical.supply.stockbook.undeducted import SUPPLIED
from p2pmed.medical.supply.stockbook.views import entries_of_lot, lots_after
from p2pmed.medical.supply.stockbook.waiting import (
    BACK,
    UNBOOKED,
    Dispensing,
    LotPart,
    Return,
    counted_ms,
    dispensings,
    last_count,
    returns,
    shelves_now,
    to_undo,
    unbooked,
    unbooked_moves,
)
from p2pmed.sentences import error_text, say
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.context import MedicinesContext

BACK_DAYS: Final = 90
"""So long the other computer may take to book it."""
NUMBER_BYTES: Final = 12
NEVER: Final = 10**9

Lots: TypeAlias = tuple[tuple[str, int], ...]
Rows: TypeAlias = list[tuple[bytes, bytes | None]]
Taken: TypeAlias = Counter[tuple[End, str, str]]
"""By shelf, item and lot."""


class LooseGoods:
    """The part of ``node.medicines`` that lowers the stock."""

    def __init__(self, node: MedicinesContext) -> None:
        self._node = node
        self._writing = WorkLock()

    @property
    def store(self) -> End:
        """Where medicines lie, unless somebody names a ward or a team."""
        return End(place=own_place(self._node.desk), kind=Kept.STORE)

    def waiting(self) -> Taken:
        """What patients got, less what came back, as far as the book does not have it yet."""
        return unbooked(self._node.desk)

    def pending(self) -> Iterator[tuple[int, str, str, int]]:
        """The same by day, item, lot and quantity."""
        for day, _, item, lot, quantity in unbooked_moves(self._node.desk):
            yield day, item, lot, quantity

    @property
    def is_kept(self) -> bool:
        """Whether this place keeps a stock book, of loose goods or of packs."""
        return upkeep.keeps_stock(self._node.desk)

    async def note_undeducted(self, days: tuple[int, int] | None = None) -> None:
        """See ``upkeep.note_undeducted``."""
        await upkeep.note_undeducted(self._node, days)

    def lying(
        self, source: End, returned: Taken | None = None
    ) -> dict[str, dict[str, tuple[int, int]]]:
        """Return the quantity and expiry of each lot at one stock location, by item.

        The ``returned`` goods are counted too.
        """
        found, waiting = dict[str, dict[str, tuple[int, int]]](), self.waiting()
        waiting.subtract(returned or {})
        for each in shelves_now(self._node.desk, source.place, waiting):
            if each.end == source:
                found.setdefault(each.item, {})[each.lot] = each.quantity, each.expiry or NEVER
        return found

    def pick(
        self,
        item: str,
        quantity: int,
        *,
        unit: str,
        lot: str,
        source: End,
        day: int,
        days: int,
        returned: Taken | None = None,
    ) -> tuple[Lots, list[Finding]]:
        """The lots to take from, and what speaks against them: the one that is named, else what
        was warm or ends first. Nothing of an item that did not lie there on ``day``.

        ``returned`` comes back to the shelf in the same step. If the book does not count the item
        in ``unit``, one lot is still checked and named, with the quantity 0.
        """
        desk, lying = self._node.desk, self.lying(source, returned)
        is_past = day < desk.days.this_day() and not lot
        later = lots_after(desk, source.place, item, day) if is_past else set()
        there = {name: held for name, held in lying.get(item, {}).items() if name not in later}
        warm = {name: warm_percent(desk, item, name, source.place) for name in there}
        order = sorted(there, key=lambda name: (-warm[name], there[name][1], name))
        names = [lot] if lot else [name for name in order if there[name][0] > 0] or order[-1:]
        barred = {name: unfit(desk, item, name, day) for name in names}
        good = [name for name in names if not barred[name]]
        level = Level.NOTE if good else Level.STOP
        found = [
            Finding(level=level, text=say("Lot {0}. {1}", name or "-", error_text(why)))
            for name, why in barred.items()
            if why
        ]
        taken = dict(_shares(good or names[:1], there, quantity))
        if not is_counted_in(item_of(desk.state(), item), unit):
            taken = dict.fromkeys([*taken][:1], 0)
        for name in taken:
            left, last = there.get(name, (0, NEVER))
            if name in good and last < day + days - 1:
                text = say("Lot {0} ends before the treatment does.", name or "-")
                found.append(Finding(level=Level.ASK, text=text))
            # A name whose substances are not known may be the recalled medicine's.
            recalls = Recalls(desk, source.place)
            for code in recalls.doubted(item, name) if name in good else ():
                text = say(
                    "Lot {0} of {1} is recalled. Is it this one?", name, recalls.name_of(code)
                )
                found.append(Finding(level=Level.ASK, text=text))
            if taken[name] > left:
                found.append(Finding(level=Level.NOTE, text="The book has too few. Count them."))
        return tuple(taken.items()), found

    def row(
        self, number: bytes, item: str, lots: Lots, *, source: End, day: int, patient: bytes = b""
    ) -> tuple[bytes, bytes]:
        """The row that waits; it is stored together with what says that the goods were given."""
        desk = self._node.desk
        state = desk.state()
        parts = (LotPart(lot, count, last_count(state, source, item, lot)) for lot, count in lots)
        is_told = patient and desk.readers_at(source.place)
        told = tell_place(desk, patient, source.place) if is_told else ()
        return UNBOOKED.prefix + number, codec.encode(
            Dispensing(day, item, source, tuple(parts), told)
        )

    async def book(self, *, item: str = "", before: int = NEVER) -> int:
        """Write what waits into the book: of one ``item``, or of the days ``before`` one."""
        if item:  # it is about to be counted or moved
            await self.catch_up(item=item)
        async with self._writing:
            due = [each for each in dispensings(self._node.desk) if item in ("", each[1].item)]
            due = [(number, row) for number, row in due if row.day < before]
            await self._node.catch_up()
            booked = self._booked(min(row.day for _, row in due)) if due else set()
            for number, row in due:
                gone = [(UNBOOKED.prefix + number, None)]
                if number.hex() in booked:  # a backup has brought it back
                    put_rows(self._node.desk.disk, gone)
                    await self._node.desk.flush()
                    continue
                await self._node.catch_up()
                draft = Draft(body=self._moved(number, row))
                await self._node.submit_drafts([draft], local=lambda _, gone=gone: gone)  # type: ignore[misc]
            return len(due)

    def _booked(self, since: int) -> set[str]:
        """The numbers, in hex, of this device's entries that stand in the book from that day on."""
        desk = self._node.desk
        rows = (row for _, row in history(desk.state(), own_place(desk), since) if not row.undone)
        return {move.evidence for row in rows if row.by == desk.key for move in row.moves}

    def _moved(self, number: bytes, row: Dispensing) -> StockMove:
        desk, place = self._node.desk, row.source.place
        lost, patients = (End(place=place, kind=kind) for kind in (Kept.LOSS, Kept.PATIENT))
        moves = tuple(
            move
            for part in row.parts
            for move in moves_of(
                desk.state(),
                item=row.item,
                lot=part.lot,
                quantity=part.quantity,
                source=row.source
                if part.counted == last_count(desk.state(), row.source, row.item, part.lot)
                else lost,
                target=patients,
                reason=Why.USED,
                evidence=number.hex(),
            )
        )
        gifts = [move.gift for move in moves if move.gift]
        patient = told_patient(desk, row.told, desk.key) if gifts else None
        first = patient is not None and not had_before(desk, patient, gifts, place)
        return StockMove(day=row.day, moves=moves, told=row.told, first=first)

    def recalled_recipients(self, since: int) -> Iterator[tuple[bytes, str, str]]:
        """Yield each patient who received a recalled lot since the given day, with item and lot.

        A filled prescription's lot is in no patient's record, but only here.
        """
        desk, place = self._node.desk, self.store.place
        is_recalled = Recalls(desk, place).of
        for _, row in dispensings(desk):
            for part in (each for each in row.parts if is_recalled(row.item, each.lot)):
                if patient := told_patient(desk, row.told, desk.key):
                    yield patient, row.item, part.lot
        given = (each for each in held_in(desk.state(), place) if each.end.kind is Kept.PATIENT)
        for held in (each for each in given if is_recalled(each.item, each.lot)):
            for entry_id in self._given_since(held.item, held.lot, since):
                if patient := patient_of(desk, entry_id):
                    yield patient, held.item, held.lot

    def _given_since(self, item: str, lot: str, since: int) -> Iterator[bytes]:
        """The book's entries of a lot from a day on, without those that were taken back here."""
        back = {entry for _, row in returns(self._node.desk) for entry in row.entries}
        entries = entries_of_lot(self._node.desk, self.store.place, lot, item)
        return (key for key, row in entries if row.day >= since and key not in back)

    def taken_under(self, numbers: Collection[bytes], since: int) -> Taken:
        """Add up, by lot, the stock that the given dispensings used.

        The stock book is searched from the day ``since`` on.
        """
        desk, named, found = self._node.desk, {each.hex() for each in numbers}, Taken()
        for number, row in dispensings(desk) if numbers else ():
            for part in row.parts if number in numbers else ():
                found[row.source, row.item, part.lot] += part.quantity
        for _, booked in history(desk.state(), own_place(desk), since) if numbers else ():
            for move in (e for e in booked.moves if e.evidence in named and not booked.undone):
                found[move.source, move.item, move.lot] += move.quantity
        return found

    def counted_since(self, given: Iterable[Mapping[str, Any]]) -> list[str]:
        """Warn of each item that was counted after one of these dispensings, which are taken back.

        If the medicine never left the shelf, the count has it already, and its return is too much.
        """
        state, numbers = self._node.state(), filter(None, map(booking_of, given))
        entries = (MOVED.get(state, e) for some in self._entries(numbers).values() for e in some)
        moves = ((row.hlc, move) for row in entries if row for move in row.moves)
        counts = (
            (at, e.item, COUNTS.get(state, goods_key(e.source, e.item, e.lot))) for at, e in moves
        )
        items = (item_of(state, code) for at, code, count in counts if count and count.hlc > at)
        return [
            say("Its last count may have had it already. Count it again: {0}", name)
            for name in dict.fromkeys(each.name for each in items if each)
        ]

    @asynccontextmanager
    async def returning(self, numbers: Iterable[bytes]) -> AsyncIterator[Rows]:
        """Yield the database rows that return the medicines of retracted dispensings to stock.

        The dispensings' ``numbers`` are never used again. The block stores the rows with the
        retractions. What the book has already is undone later, by ``catch_up``.
        """
        desk, rows, booked = self._node.desk, Rows(), list[bytes]()
        async with self._writing:
            for number in numbers:
                waiting = (e for e in (UNBOOKED, SUPPLIED) if e.get(desk.disk, number) is not None)
                if table := next(waiting, None):
                    rows.append(table.row(number, None))
                else:
                    booked.append(number)
            entries = self._entries(booked)
            # Only another computer can still book what is neither here nor in the book.
            owed = (each for each in booked if each in entries or is_behind(desk))
            rows += (BACK.row(e, self._return(entries.get(e, ())).encoded()) for e in owed)
            yield rows

    def _return(self, entries: tuple[bytes, ...]) -> Return:
        desk, state = self._node.desk, self._node.state()
        moves = (move for e in entries if (row := MOVED.get(state, e)) for move in row.moves)
        # A count that is known here came first, even if its computer's clock is ahead.
        at_ms = max((desk.now_ms(), *(counted_ms(state, each) for each in moves)))
        return Return(desk.days.this_day(), entries, at_ms)

    async def take_back(self, number: bytes) -> None:
        """What was given under ``number`` is on the shelf again; a second time changes nothing."""
        async with self.returning([number]) as rows:
            put_rows(self._node.desk.disk, rows)
            await self._node.desk.flush()

    async def catch_up(self, *, item: str = "") -> None:
        """Undo in the stock book the dispensings that were taken back: all, or of one ``item``."""
        desk, today = self._node.desk, self._node.desk.days.this_day()
        async with self._writing:
            owed = returns(desk)
            late = self._entries((e for e, row in owed if not row.entries), today - 2 * BACK_DAYS)
            for number, row in owed:
                if entries := row.entries or late.get(number):
                    await self._undo(number, to_undo(desk.state(), row, entries), item)
                elif today - row.day > BACK_DAYS:
                    BACK.put(desk.disk, number, None)

    async def _undo(self, number: bytes, rows: Mapping[bytes, BookRow], item: str) -> None:
        desk = self._node.desk
        if item and all(move.item != item for row in rows.values() for move in row.moves):
            return
        for entry_id in rows:
            await desk.submit(StockUndo(moved=entry_id, reason="mistake"))
        BACK.put(desk.disk, number, None)

    def _entries(self, numbers: Iterable[bytes], since: int = 0) -> dict[bytes, tuple[bytes, ...]]:
        """The ids of the book's entries for each of these dispensings that it has."""
        desk, named = self._node.desk, {each.hex(): each for each in numbers}
        found = dict[bytes, tuple[bytes, ...]]()
        for entry_id, row in history(desk.state(), own_place(desk), since) if named else ():
            for number in sorted({named[e.evidence] for e in row.moves if e.evidence in named}):
                found[number] = (*found.get(number, ()), entry_id)
        return found


def lowers_stock(lots: Lots) -> bool:
    """Whether dispensing from these lots reduces the recorded stock."""
    return any(quantity for _, quantity in lots)


def _shares(
    names: Sequence[str], there: dict[str, tuple[int, int]], quantity: int
) -> Iterator[tuple[str, int]]:
    """The last lot gives what the others lack, also if the book has less."""
    for name in names:
        part = quantity if name == names[-1] else min(quantity, there[name][0])
        quantity -= part
        if part > 0:
            yield name, part
