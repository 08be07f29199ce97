"""Where all of one lot went at this place, loose or in packs: what a recall begins with."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at, day_text
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.supply.drugs import (
    LOT_UNITS,
    OPENED_PACK_TABLE,
    PACK_PART_TABLE,
    PACK_TABLE,
    LotAccount,
    PackState,
    SoldOnDay,
    lot_key,
    pack_key,
    pedigree,
)
from p2pmed.medical.supply.medicines.formulary import medicines_at
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.medical.supply.shops import store_of, store_place
from p2pmed.medical.supply.stockbook.box_history import stays_by_lot
from p2pmed.medical.supply.stockbook.boxes import boxed_products
from p2pmed.medical.supply.stockbook.current_shelf import (
    LotPart,
    dispensings,
    returns,
    shelves_now,
    unbooked_moves,
)
from p2pmed.medical.supply.stockbook.movement_effects import CARRIED, measured
from p2pmed.medical.supply.stockbook.queries import stock_item_of
from p2pmed.medical.supply.stockbook.reasons import REFUNDED
from p2pmed.medical.supply.stockbook.rests import rest_changes
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    MovementEndKind,
    StockMovement,
    stock_balances_at,
)
from p2pmed.medical.supply.stockbook.views import entries_of_lot, is_dose, number_of

PACK: Final = "pack"
_FIGURES: Final = {
    **dict.fromkeys(("opening", "received", CARRIED), ("came", 1)),
    **dict.fromkeys(("sent", "returned"), ("sent", -1)),
    "discarded": ("discarded", -1),
    "used": ("used", -1),
}
"""By a measure of ``movement_effects.py``, the account's figure and its sign. The rest is
missing."""


class _Part(NamedTuple):
    """So much of a lot belongs under one figure of its account."""

    unit: str
    figure: str
    quantity: int
    day: int = 0


class LotAccounts:
    """Adds up lots. Make one for each request."""

    def __init__(self, desk: Desk, is_named: Callable[[Entry], bool]) -> None:
        """``is_named`` says whether this place knows who got a pack."""
        self._desk, self._state, self._place = desk, desk.state(), store_place(desk)
        self._recalls, self._is_named = Recalls(desk), is_named
        self._waiting = dispensings(desk)
        self._back = {entry for _, row in returns(desk) for entry in row.entries}
        booked = ((each.item, each.lot) for each in stock_balances_at(self._state, self._place))
        given = ((row.item, part.lot) for _, row in self._waiting for part in row.parts)
        self.lots = [*dict.fromkeys((*booked, *given))]
        """Code and name of each lot that the stock book has had here."""

    def of(
        self, code: str, lot: str, prescribed: Iterable[tuple[int, int]] = ()
    ) -> tuple[LotAccount, ...]:
        """One account for each unit in which the lot is counted.

        ``prescribed`` has day and amount of each prescription that was filled from it for a
        customer: the stock book has those as it has sales.
        """
        loose = [each for each in self.lots if self._recalls.is_same_lot((code, lot), each)]
        packs, named = self._recalls.packs_of_lot(code, lot), Counter(prescribed)
        parts = [part for each in loose for part in self._loose(*each, named)]
        parts += (part for each in packs for part in self._packed(*each))
        by_unit = defaultdict[str, list[_Part]](list)
        for part in parts:
            by_unit[part.unit].append(part)
        return tuple(_account(unit, some) for unit, some in by_unit.items())

    def _unit(self, code: str) -> str:
        if item := stock_item_of(self._state, code):
            return item.units[0].one
        row = medicines_at(self._state, self._place).get(code)
        return row.unit.value if row else "piece"

    def _loose(self, code: str, lot: str, named: Counter[tuple[int, int]]) -> Iterator[_Part]:
        unit = self._unit(code)
        for each in shelves_now(self._desk, self._place, item=code):
            if each.lot == lot and each.end.kind in SHELF_END_KINDS:
                yield _Part(unit, "here", each.quantity - each.unpacked)
        for day, is_told, whole, quantity in self._given(code, lot):
            is_prescribed = not is_told and named[day, whole] > 0
            named[day, whole] -= is_prescribed
            yield _Part(unit, "to_patients" if is_told or is_prescribed else "sold", quantity, day)
        yield _Part(unit, "discarded", self._unbooked_waste(code, lot))
        for _, row in entries_of_lot(self._desk, self._place, lot, code):
            for move in (e for e in row.moves if (e.item, e.lot) == (code, lot)):
                for figure, quantity in self._figures(move, is_told=row.patient):
                    yield _Part(unit, figure, quantity, row.day)

    def _unbooked_waste(self, code: str, lot: str) -> int:
        changes = rest_changes(self._desk, [*unbooked_moves(self._desk, code)], code)
        wasted = (each for each in changes if each.rest.target.kind is MovementEndKind.WASTE)
        return sum(each.quantity for each in wasted if each.rest.goods[2] == lot)

    def _given(self, code: str, lot: str) -> Iterator[tuple[int, bool, int, int]]:
        """Each dispensing: its day, whether it names a patient, its amount, and this lot's part."""
        for number, each in self._waiting:
            if (code, lot) in ((each.item, one.lot) for one in each.parts):
                is_named = bool(each.told) or is_dose(number)
                yield each.day, is_named, *_whole_and_part(each.parts, lot)
        for key, row in entries_of_lot(self._desk, self._place, lot, code):
            if (number := number_of(row.moves[0])) and key not in self._back:
                yield row.day, row.patient or is_dose(number), *_whole_and_part(row.moves, lot)

    def _figures(self, move: StockMovement, *, is_told: bool) -> Iterator[tuple[str, int]]:
        """What a movement adds to or takes from, unless it is a dispensing or a count."""
        for change, measure in () if number_of(move) else measured(move, self._place):
            figure, sign = _FIGURES.get(measure, ("", 0))
            if figure == "used" and move.reason == REFUNDED:
                yield "returned", change
            elif figure:
                yield "to_patients" if is_told and figure == "used" else figure, sign * change

    def _packed(self, gtin: str, lot: str) -> Iterator[_Part]:
        product = boxed_products(self._desk, self._place, [gtin]).get(gtin)
        size = product.units if product else 0
        unit = self._unit(product.code) if product and size else PACK
        for serial, _ in LOT_UNITS.scan(self._state, lot_key(gtin, lot), b"\x00"):
            for figure, quantity, day in self._of_pack(gtin, serial.decode("ascii"), size):
                yield _Part(unit, figure, quantity, day)
        if product and size:
            yield from (_Part(unit, "perhaps", 1, e) for e in self._sold_beside(product.code, lot))

    def _of_pack(self, gtin: str, serial: str, size: int) -> Iterator[tuple[str, int, int]]:
        """Without a ``size`` it counts as one, which goes where its last part goes."""
        key = pack_key(gtin, serial)
        row, opened = PACK_TABLE.get(self._state, key), OPENED_PACK_TABLE.get(self._state, key)
        if row is None or not self._was_here(gtin, serial, row.holder):
            return
        full = size or 1
        yield "came", full, 0
        parts = [*PACK_PART_TABLE.scan(self._state, key, b"\x00")] if size else []
        for entry, part in parts:
            yield self._dispensed_row(entry, part.quantity)
        left = opened.left if opened and size else full
        if not self._is_here(row.holder) or row.state is PackState.IN_TRANSIT:
            yield "sent", left, 0
        elif row.state is PackState.DISPENSED:
            yield self._dispensed_row(row.last, left)
        elif row.state is not PackState.LOST:
            yield "here" if row.state is PackState.HELD else "discarded", left, 0

    def _is_here(self, device: bytes) -> bool:
        return store_of(self._desk, device) == self._place

    def _was_here(self, gtin: str, serial: str, holder: bytes) -> bool:
        steps = filter(None, map(self._desk.find, pedigree(self._state, gtin, serial)))
        sent = (each.author for each in steps if each.kind == "drug.ship")
        return self._is_here(holder) or any(map(self._is_here, sent))

    def _dispensed_row(self, key: bytes, quantity: int) -> tuple[str, int, int]:
        entry = self._desk.find(key) or self._desk.find_held_back(key)
        if entry is None or not self._is_here(entry.author):
            return "sent", quantity, 0
        day = clinic_day_at(self._desk.days, entry.envelope.wall)
        return "to_patients" if self._is_named(entry) else "sold", quantity, day

    def _sold_beside(self, code: str, lot: str) -> Iterator[int]:
        """The days on which other boxes were sold by name while this lot's lay beside them."""
        stays = stays_by_lot(self._desk, self._place, 1)
        own = [each.stay for each, _ in stays.get((code, lot), ())]
        for other in (name for item, name in stays if item == code and name != lot):
            for day, is_told, _, _ in self._given(code, other):
                if not is_told and any(e.came <= day <= (e.left or day) for e in own):
                    yield day


def _whole_and_part(parts: Sequence[LotPart | StockMovement], lot: str) -> tuple[int, int]:
    return sum(e.quantity for e in parts), sum(e.quantity for e in parts if e.lot == lot)


def _account(unit: str, parts: Iterable[_Part]) -> LotAccount:
    sums, days = Counter[str](), defaultdict[str, Counter[int]](Counter)
    for part in parts:
        sums[part.figure] += part.quantity
        days[part.figure][part.day] += part.quantity
    sums["here"] = max(0, sums["here"])
    gone = sum(sums[each] for each in ("to_patients", "sold", "used", "discarded", "sent"))
    return LotAccount(
        unit=unit,
        came=sums["came"],
        here=sums["here"],
        to_patients=sums["to_patients"],
        sold=sums["sold"],
        sold_on=tuple(SoldOnDay(day_text(e), many) for e, many in sorted((+days["sold"]).items())),
        perhaps_sold_on=tuple(map(day_text, sorted(days["perhaps"]))),
        returned=sums["returned"],
        used=sums["used"],
        discarded=sums["discarded"],
        sent=sums["sent"],
        missing=sums["came"] + sums["returned"] - sums["here"] - gone,
    )
