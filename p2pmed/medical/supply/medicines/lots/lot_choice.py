"""Chooses the lots from which a medicine is given by name, loose or out of scanned boxes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at
from p2pmed.medical.supply.medicines.checks import SafetyFinding
from p2pmed.medical.supply.medicines.earlier.old_items import is_counted_in
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.medical.supply.stockbook import (
    BookLots,
    LotOnShelf,
    MovementEnd,
    entries_of_lot,
    lot_number,
    lots_after,
    lots_at,
    missing_lot,
    stock_item_of,
    warm_percent,
    why_lot_unfit,
)
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.sentences import error_text, say, say_check

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.lots.stock_deductions import Lots

NEVER: Final = 10**9
FURTHER_LOTS_MAX: Final = 20


class LotChoice:
    """One item's lots on one shelf, for a hand-over on ``day``."""

    def __init__(
        self, desk: Desk, source: MovementEnd, item: str, lots: Iterable[LotOnShelf], day: int
    ) -> None:
        self._desk, self._source, self._item, self._day = desk, source, item, day
        self._there = {each.lot: each for each in lots}
        self._is_past = day < desk.days.this_day()

    @property
    def is_empty(self) -> bool:
        """Whether the shelf has no lot of the item, not even one that has run out."""
        return not self._there

    def pick(
        self, quantity: int, *, unit: str, lot: str, days: int
    ) -> tuple[Lots, list[SafetyFinding]]:
        """Take the lot that is named, else what was warm or ends first, if it lay here that day.

        If the book does not count the item in ``unit``, one lot is still checked and named, with
        the quantity 0. So is each further lot of boxes, since no scan says which box was taken.
        """
        names = [self._meant_by(lot)] if lot else self._in_order()
        barred = {name: self._unfit(name) for name in names}
        good = [name for name in names if not barred[name]]
        level = FindingLevel.NOTE if good else FindingLevel.STOP
        found = [
            SafetyFinding(level=level, text=say("Lot {0}. {1}", name or "-", error_text(why)))
            for name, why in barred.items()
            if why
        ]
        taken = self._taken(good or names[:1], quantity, unit)
        found += self._about(taken, good, days)
        return tuple((taken if lot else taken | self._boxed_too(good, taken)).items()), found

    def _about(
        self, taken: dict[str, int], good: Sequence[str], days: int
    ) -> Iterator[SafetyFinding]:
        for name, many in taken.items():
            yield from self._doubts(name, days) if name in good else ()
            if many > self._amount(name):
                yield SafetyFinding(
                    level=FindingLevel.NOTE, text="The book has too few. Count them."
                )

    def _meant_by(self, typed: str) -> str:
        """The lot on this shelf that has a typed number; of several, the first to expire."""
        number = normalised_lot(typed)
        alike = [
            each
            for name, each in self._there.items()
            if number in (normalised_lot(name), normalised_lot(lot_number(name)))
        ]
        if not alike:  # it may have run out, and still be on hold or have a date
            return BookLots(self._desk).known(self._item, typed) or typed
        return min(alike, key=lambda e: (not e.is_left, e.lot != typed, e.expiry or NEVER)).lot

    def questions_about(self, lot: str) -> list[SafetyFinding]:
        """Ask about a typed lot that the shelf lacks, unless the goods left on an earlier day."""
        is_asked = lot and not self._is_past
        question = missing_lot(self._meant_by(lot), self._there.values()) if is_asked else ""
        return [SafetyFinding(level=FindingLevel.ASK, text=question)] if question else []

    def _in_order(self) -> list[str]:
        desk, place = self._desk, self._source.place
        later = lots_after(desk, place, self._item, self._day) if self._is_past else set()
        there = {name: each for name, each in self._there.items() if self._was_here(each, later)}
        warm = {name: warm_percent(desk, self._item, name, place) for name in there}
        order = sorted(there, key=lambda name: (-warm[name], there[name].expiry or NEVER, name))
        return [name for name in order if there[name].is_left] or order[-1:]

    def _was_here(self, lot: LotOnShelf, later: set[str]) -> bool:
        if self._is_past and lot.is_scanned:
            has_loose = lot.quantity > lot.unpacked and lot.lot not in later
            return has_loose or self._came(lot) <= self._day
        return lot.lot not in later

    def _came(self, lot: LotOnShelf) -> int:
        """The day on which a lot's first box came; 0 if it is not known."""
        entries = [self._desk.find(each.last) for each in (*lot.opened, *lot.boxes)]
        arrivals = [e for e in entries if e and e.kind in ("drug.commission", "drug.receive")]
        if len(arrivals) < len(entries):
            return 0
        return min(
            (clinic_day_at(self._desk.days, each.envelope.wall) for each in arrivals), default=0
        )

    def _unfit(self, name: str) -> str:
        lot = self._there.get(name)
        if (
            (why := why_lot_unfit(self._desk, self._item, name, self._day))
            or self._is_past
            or not lot
        ):
            return why
        boxes = *lot.opened, *lot.boxes
        if boxes and lot.quantity <= lot.unpacked and all(each.is_barred for each in boxes):
            return say_check("This lot is set aside ({0}): do not use it.", say("check its packs"))
        return ""

    def _amount(self, name: str) -> int:
        """A barred lot that was given all the same leaves the shelf too."""
        if (lot := self._there.get(name)) is None:
            return 0
        return lot.at_hand if lot.at_hand > 0 else lot.quantity + lot.boxed

    def _taken(self, names: Sequence[str], quantity: int, unit: str) -> dict[str, int]:
        """The last lot gives what the others lack, also if the book has less."""
        unsized = {e.lot for e in self._there.values() if e.boxes and self._amount(e.lot) <= 0}
        countable, taken = [name for name in names if name not in unsized], dict[str, int]()
        for name in countable or names[:1]:
            is_last = name == (countable or names[:1])[-1]
            part = quantity if is_last else min(quantity, self._amount(name))
            quantity -= part
            if part > 0:
                taken[name] = part
        if countable and is_counted_in(stock_item_of(self._desk.state(), self._item), unit):
            return taken
        return dict.fromkeys([*taken][:1], 0)

    def _doubts(self, name: str, days: int) -> Iterator[SafetyFinding]:
        lot = self._there.get(name)
        if lot and 0 < lot.expiry < self._day + days - 1:
            text = say("Lot {0} ends before the treatment does.", name or "-")
            yield SafetyFinding(level=FindingLevel.ASK, text=text)
        # A name whose substances are not known may be the recalled medicine's.
        recalls = Recalls(self._desk, self._source.place)
        for code in recalls.doubted(self._item, name):
            text = say("Lot {0} of {1} is recalled. Is it this one?", name, recalls.name_of(code))
            yield SafetyFinding(level=FindingLevel.ASK, text=text)

    def _boxed_too(self, good: Sequence[str], taken: dict[str, int]) -> dict[str, int]:
        """The other usable lots of boxes, with those that only the book's order has used up."""
        boxed = [self._there[name] for name in good if self._there[name].is_scanned]
        if not (boxed and taken):
            return {}
        since, found = min(map(self._came, boxed)), [each.lot for each in boxed]
        for lot in lots_at(self._desk, self._source, self._item).values():
            is_spent = lot.opened and not lot.is_left and not self._unfit(lot.lot)
            if is_spent and self._may_be_left(lot, since):
                found.append(lot.lot)
        return dict.fromkeys([name for name in found if name not in taken][:FURTHER_LOTS_MAX], 0)

    def _may_be_left(self, lot: LotOnShelf, since: int) -> bool:
        """Whether another lot lay here when this one was last given, and nobody has counted it."""
        entries = entries_of_lot(self._desk, self._source.place, lot.lot, self._item)
        last = self._day if lot.lot in self._there else max((e.day for _, e in entries), default=0)
        return since <= last and (lot.counted is None or lot.counted < last)
