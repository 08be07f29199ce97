"""Loose goods that patients got: taken from which lots, and entered in the stock book later.

Rule: a public movement beside a patient's record would tell every member who got what. So it waits
on this device until its day is over, or until somebody counts or moves that item, and the waiting
ones are written in no order. The shelf here subtracts what waits. On a day with one patient the
book still tells. Other computers know nothing of what waits, so they say that there may be less.

Rows of ``Space.LOCAL``: ``med.out`` + a number that only the patient's record has too;
``med.back`` + that number -> the day on which it was taken back here, until the book says so too.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.functions.local import put_rows
from p2pmed.kinds.fields import Code, Day
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.telling import Told
from p2pmed.medical.supply.behind import is_behind
from p2pmed.medical.supply.medicines import upkeep
from p2pmed.medical.supply.medicines.checks import Finding
from p2pmed.medical.supply.medicines.rules import recalled_as
from p2pmed.medical.supply.medicines.tables import Level
from p2pmed.medical.supply.medicines.upkeep import BACK, UNBOOKED
from p2pmed.medical.supply.stockbook import (
    End,
    Kept,
    StockMove,
    StockUndo,
    Why,
    expiry_of,
    held_in,
    history,
    item_of,
    moves_of,
    own_place,
    shelves,
    warm_percent,
)
from p2pmed.medical.supply.stockbook.keeping import is_held, unfit
from p2pmed.medical.supply.stockbook.patients import (
    had_before,
    patient_of,
    tell_place,
    told_patient,
)
from p2pmed.medical.supply.stockbook.quantities import is_counted_in
from p2pmed.medical.supply.stockbook.rules import COUNTS, AnyLot, Quantity, goods_key
from p2pmed.medical.supply.stockbook.undeducted import SUPPLIED
from p2pmed.medical.supply.stockbook.views import entries_of_lot, lots_after
from p2pmed.sentences import error_text, say
from p2pmed.wire import codec
from p2pmed.wire.codec import OptionalId, Wire

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

BACK_DAYS: Final = 90
"""So long the other computer may take to book it."""
NUMBER_BYTES: Final = 12
NEVER: Final = 10**9

Lots: TypeAlias = tuple[tuple[str, int], ...]
Rows: TypeAlias = list[tuple[bytes, bytes | None]]
Taken: TypeAlias = Counter[tuple[End, str, str]]
"""By shelf, item and lot."""


class _Part(Wire):
    lot: AnyLot
    quantity: Quantity
    counted: OptionalId
    """The last count of the lot at that time: a later one has the goods as lost already."""


class _Waiting(Wire):
    day: Day
    item: Code
    source: End
    parts: tuple[_Part, ...]
    told: Told


class LooseGoods:
    """The part of ``node.medicines`` that lowers the stock."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._writing = asyncio.Lock()

    @property
    def store(self) -> End:
        """Where medicines lie, unless somebody names a ward or a team."""
        return End(place=own_place(self._node.desk), kind=Kept.STORE)

    def _rows(self) -> list[tuple[bytes, _Waiting]]:
        rows = UNBOOKED.rows(self._node.desk.disk)
        return [(number, codec.decode(raw, _Waiting)) for number, raw in rows]

    def waiting(self) -> Taken:
        """What patients got, and the book does not have yet."""
        found: Taken = Counter()
        for _, row in self._rows():
            for part in row.parts:
                if part.counted == self._last_count(row.source, row.item, part.lot):
                    found[row.source, row.item, part.lot] += part.quantity
        return found

    def pending(self) -> Iterator[tuple[int, str, str, int]]:
        """The same by day, item, lot and quantity."""
        for _, row in self._rows():
            for part in row.parts:
                if part.counted == self._last_count(row.source, row.item, part.lot):
                    yield row.day, row.item, part.lot, part.quantity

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
        found, gone = dict[str, dict[str, tuple[int, int]]](), self.waiting()
        state = self._node.state()
        for each in shelves(state, source.place):
            if each.end == source:
                left = each.quantity - gone[source, each.item, each.lot]
                found.setdefault(each.item, {})[each.lot] = left, each.expiry or NEVER
        for (end, item, lot), count in (returned or {}).items():
            if end == source:
                left = found.setdefault(item, {}).get(lot, (0, 0))[0]
                found[item][lot] = left + count, expiry_of(state, item, lot) or NEVER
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
            # The overseer's code for this medicine may not be the one that the book has.
            for code in recalled_as(desk.state(), name):
                if code != item and code not in lying:
                    text = say("Lot {0} of {1} is recalled. Is it this one?", name, code)
                    found.append(Finding(level=Level.ASK, text=text))
            if taken[name] > left:
                found.append(Finding(level=Level.NOTE, text="The book has too few. Count them."))
        return tuple(taken.items()), found

    def row(
        self, number: bytes, item: str, lots: Lots, *, source: End, day: int, patient: bytes = b""
    ) -> tuple[bytes, bytes]:
        """The row that waits; it is stored together with what says that the goods were given."""
        desk = self._node.desk
        parts = (_Part(lot, count, self._last_count(source, item, lot)) for lot, count in lots)
        is_told = patient and desk.readers_at(source.place)
        told = tell_place(desk, patient, source.place) if is_told else ()
        return UNBOOKED.prefix + number, codec.encode(
            _Waiting(day, item, source, tuple(parts), told)
        )

    def _last_count(self, source: End, item: str, lot: str) -> bytes:
        count = COUNTS.get(self._node.state(), goods_key(source, item, lot))
        return count.id if count else b""

    async def book(self, *, item: str = "", before: int = NEVER) -> int:
        """Write what waits into the book: of one ``item``, or of the days ``before`` one."""
        async with self._writing:
            due = [each for each in self._rows() if item in ("", each[1].item)]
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

    def _moved(self, number: bytes, row: _Waiting) -> StockMove:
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
                if part.counted == self._last_count(row.source, row.item, part.lot)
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

        def is_recalled(item: str, lot: str) -> bool:
            return is_held(desk, item, lot, place) == "recalled"

        for _, row in self._rows():
            for part in (each for each in row.parts if is_recalled(row.item, each.lot)):
                if patient := told_patient(desk, row.told, desk.key):
                    yield patient, row.item, part.lot
        given = (each for each in held_in(desk.state(), place) if each.end.kind is Kept.PATIENT)
        for held in (each for each in given if is_recalled(each.item, each.lot)):
            for entry_id, booked in entries_of_lot(desk, place, held.lot, held.item):
                if booked.day >= since and (patient := patient_of(desk, entry_id)):
                    yield patient, held.item, held.lot

    def taken_under(self, numbers: Collection[bytes], since: int) -> Taken:
        """Add up, by lot, the stock that the given dispensings used.

        The stock book is searched from the day ``since`` on.
        """
        desk, named, found = self._node.desk, {each.hex() for each in numbers}, Taken()
        for number, row in self._rows() if numbers else ():
            for part in row.parts if number in numbers else ():
                found[row.source, row.item, part.lot] += part.quantity
        for _, booked in history(desk.state(), own_place(desk), since) if numbers else ():
            for move in (e for e in booked.moves if e.evidence in named and not booked.undone):
                found[move.source, move.item, move.lot] += move.quantity
        return found

    @asynccontextmanager
    async def returning(self, numbers: Iterable[bytes]) -> AsyncIterator[Rows]:
        """Yield the database rows that return the medicines of retracted dispensings to stock.

        The dispensings' ``numbers`` are never used again. The block stores the rows with the
        retractions.
        What the book has already is undone after the block, or else by ``catch_up``.
        """
        desk, rows, booked = self._node.desk, Rows(), set[bytes]()
        async with self._writing:
            for number in numbers:
                waiting = (e for e in (UNBOOKED, SUPPLIED) if e.get(desk.disk, number) is not None)
                if table := next(waiting, None):
                    rows.append((table.prefix + number, None))
                else:
                    booked.add(number)
                    rows.append((BACK.prefix + number, desk.days.this_day().to_bytes(4, "big")))
            yield rows
            if booked:
                undone = await self._undo(booked)
                done = undone if is_behind(desk) else booked
                put_rows(desk.disk, [(BACK.prefix + each, None) for each in sorted(done)])

    async def take_back(self, number: bytes) -> None:
        """What was given under ``number`` is on the shelf again; a second time changes nothing."""
        desk = self._node.desk
        async with self._writing:
            for table in (UNBOOKED, SUPPLIED):
                if table.get(desk.disk, number) is not None:
                    table.put(desk.disk, number, None)
                    await desk.flush()
                    return
            await self._undo({number})

    async def catch_up(self) -> None:
        """Undo what was taken back here before the computer that gave it had booked it."""
        desk = self._node.desk
        async with self._writing:
            owed = dict(BACK.rows(desk.disk))
            since = desk.days.this_day() - 2 * BACK_DAYS
            booked = await self._undo(owed.keys(), since) if owed else set()
            for number, day in owed.items():
                is_old = desk.days.this_day() - int.from_bytes(day, "big") > BACK_DAYS
                if number in booked or is_old:
                    BACK.put(desk.disk, number, None)

    async def _undo(self, numbers: Iterable[bytes], since: int = 0) -> set[bytes]:
        """Undo their entries; those of them that the book has."""
        desk, named, booked = self._node.desk, {e.hex(): e for e in numbers}, set[bytes]()
        for entry_id, row in list(history(desk.state(), own_place(desk), since)):
            found = {named[move.evidence] for move in row.moves if move.evidence in named}
            if found and not row.undone:
                await desk.submit(StockUndo(moved=entry_id, reason="mistake"))
            booked |= found
        return booked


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
