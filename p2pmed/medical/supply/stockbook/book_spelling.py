"""Resolve a typed lot, ward or team to the spelling that the stock book has for it.

This is done once, where the name is entered. All that follows compares names exactly.
"""

from __future__ import annotations

import unicodedata
from collections import defaultdict
from functools import cached_property

from p2pmed.functions.desk import Desk
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.boxes import BoxedLots, boxed_lots
from p2pmed.medical.supply.stockbook.lot_names import dated_lot
from p2pmed.medical.supply.stockbook.queries import lot_expiry_day, shelves
from p2pmed.medical.supply.stockbook.rules import MovementEnd, stock_balances_at
from p2pmed.medical.supply.stockbook.views import lots_ever, shelf_names_ever
from p2pmed.medical.supply.typed_lots import normalised_lot, typed_lot_or_serial
from p2pmed.values import replace


class BookLots:
    """Converts typed lot numbers to the spelling that the stock book already has."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk
        self._place = store_place(desk)
        self._new = defaultdict[str, dict[str, int]](dict)
        """For each item, the new lots of earlier lines, each with its expiry day."""

    def spelt(self, item: str, typed: str, expiry: int = 0) -> str:
        """Return the known lot that ``typed`` means, or else ``typed`` as the name of a new one.

        Raises ``Invalid`` if a new lot cannot have that name.
        """
        lot = self.known(item, typed, expiry)
        if not lot:
            lot = typed_lot_or_serial(typed)
            self._new[item][lot] = expiry
        return lot

    def known(self, item: str, typed: str, expiry: int = 0) -> str:
        """Return the known lot that ``typed`` means; empty if there is none."""
        if not (number := normalised_lot(typed)):
            return ""
        boxed = [lot for code, lot in self._boxed if code == item]
        names = dict.fromkeys((*boxed, *lots_ever(self._desk, self._place, item), *self._new[item]))
        alike = [name for name in names if normalised_lot(name) == number]
        if alike in ([], [typed.strip()]):
            return "".join(alike)
        expiry = expiry or self._expiry(item, typed.strip())
        fitting = [name for name in alike if self._may_expire(item, name, expiry)]
        lying = {*boxed, *(e.lot for e in shelves(self._desk.state(), self._place, item=item))}
        # An earlier release may have stored several spellings. One that was joined stays empty.
        return min(fitting, key=lambda e: (e not in lying, e != typed.strip()), default="")

    @cached_property
    def _boxed(self) -> BoxedLots:
        return boxed_lots(self._desk, self._place)

    def _expiry(self, item: str, lot: str) -> int:
        return lot_expiry_day(self._desk.state(), item, lot) or self._new[item].get(lot, 0)

    def _may_expire(self, item: str, lot: str, day: int) -> bool:
        """Whether goods that expire on ``day`` can belong to ``lot``.

        A different expiry means a different lot, unless this lot already has a separate part for
        that day.
        """
        known = self._expiry(item, lot)
        return not (day and known) or day in (known, self._expiry(item, dated_lot(lot, day)))


def normalised_shelf_name(name: str) -> str:
    """Normalise a ward's or a team's name for comparison, ignoring case and spaces."""
    return "".join(unicodedata.normalize("NFKC", name).casefold().split())


def shelf_as_booked(desk: Desk, shelf: MovementEnd) -> MovementEnd:
    """Return a ward or a team under the name that the book has for it, if it has one."""
    wanted = normalised_shelf_name(shelf.name)
    names = shelf_names_ever(desk, shelf.place, shelf.kind)
    alike = [replace(shelf, name=e) for e in names if normalised_shelf_name(e) == wanted]
    if len(alike) < 2:
        return alike[0] if alike else shelf
    in_use = {each.end for each in stock_balances_at(desk.state(), shelf.place) if each.quantity}
    return min(alike, key=lambda each: (each not in in_use, each != shelf))
