"""Reads from a pack's pedigree when it came to a shelf, and what happened to it there.

A later step never changes an earlier day: a pack that was shipped, returned or found again keeps
the days on which it came, was given or was missing.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise, takewhile
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import clinic_day_at
from p2pmed.functions.views import Row, View
from p2pmed.ledger.state import VerdictStatus
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.supply.drugs.contents import CONTENTS, PackContents
from p2pmed.medical.supply.drugs.order_proposal import Stay
from p2pmed.medical.supply.drugs.pack_disposal import CountShelf, ReturnPack
from p2pmed.medical.supply.drugs.queries import pedigree
from p2pmed.medical.supply.drugs.rows import (
    OPENED_PACK_TABLE,
    PACK_PART_TABLE,
    PACK_TABLE,
    SHIPMENT_TABLE,
    Pack,
    PackRow,
    PackState,
    pack_key,
)
from p2pmed.medical.supply.drugs.views import shipments_since
from p2pmed.medical.supply.stockbook import REFUNDED
from p2pmed.wire.codec import Wire

_ARRIVALS: Final = ("drug.commission", "drug.receive")


def _count_rows(desk: Desk, entry: Entry) -> Iterator[Row]:
    body = desk.body(entry)
    counts = [body] if isinstance(body, PackContents) else getattr(body, "loose", ())
    for each in counts:
        yield "pack_count", each.unit.gtin, each.unit.serial, each.left


COUNTS: Final = View(
    name="counts of opened packs",
    tables={"pack_count": "gtin TEXT, serial TEXT, units INT"},
    indexes=("pack_count (gtin, serial)",),
    kinds=("drug.count", CONTENTS),
    transaction=_count_rows,
    kept_only=True,
)
"""Such a count moves no pack, so no pedigree has it."""


class PackHistory:
    """The past of one shelf's packs. Make one for each request."""

    def __init__(self, desk: Desk, shelf: Collection[bytes]) -> None:
        self._desk, self._state, self._shelf = desk, desk.state(), frozenset(shelf)
        # Many packs share one delivery's entry.
        self._entry, self._body = cache(self._find), cache(self._read)

    def last_stay(self, pack: Pack, row: PackRow, size: int) -> Stay:
        """Of a pack that this shelf has, or had last."""
        steps = pedigree(self._state, pack.gtin, pack.serial)
        left = None if row.state is PackState.HELD else self._day(self._end(steps))
        return self._stay(pack, steps, size, left, is_given=row.state is PackState.DISPENSED)

    def shipped(self, since_ms: int) -> Iterator[tuple[Pack, PackRow, bytes]]:
        """The packs that left since a moment and were received, each with its shipment."""
        for shipment in shipments_since(self._desk, self._shelf, since_ms):
            units = getattr(self._body(shipment), "units", ())
            for pack in () if self._is_within_shelf(shipment) else units:
                row = PACK_TABLE.get(self._state, pack_key(pack.gtin, pack.serial))
                if row and row.last != shipment:
                    yield pack, row, shipment

    def stay_until(self, pack: Pack, shipment: bytes, size: int) -> Stay:
        """The stay that ended with a shipment."""
        steps = pedigree(self._state, pack.gtin, pack.serial)
        before = tuple(takewhile(shipment.__ne__, steps))
        return self._stay(pack, before, size, self._day(shipment), is_given=False)

    def _stay(
        self, pack: Pack, steps: Sequence[bytes], size: int, left: int | None, *, is_given: bool
    ) -> Stay:
        own, key = self._since_arrival(steps), pack_key(pack.gtin, pack.serial)
        # Where packs are counted, one is used when its last part goes.
        rows = PACK_PART_TABLE.scan(self._state, key, b"\x00") if size > 1 else ()
        parts = {step: row.quantity for step, row in rows}
        given = [(self._day(step), parts[step]) for step in own if step in parts]
        if not parts:
            given = [*self._returns(own, size), *[(self._day(own[-1]), size)] * is_given]
        taken_before = sum(parts.get(step, 0) for step in steps[: -len(own)])
        counted = self._counted(pack, own, parts, size - taken_before, left) if size > 1 else ()
        return Stay(
            came=self._day(own[0]),
            left=left,
            given=tuple(given),
            adjusted=(*self._found_again(pack, own, size), *counted),
            taken_before=taken_before,
        )

    def _counted(
        self,
        pack: Pack,
        steps: Sequence[bytes],
        parts: Mapping[bytes, int],
        came: int,
        last_day: int | None,
    ) -> Iterator[tuple[int, int]]:
        """By how much each count here corrected an opened pack that ``came`` with so many units."""
        if OPENED_PACK_TABLE.get(self._state, pack_key(pack.gtin, pack.serial)) is None:
            return
        sql = "SELECT key, units FROM pack_count WHERE gtin = ? AND serial = ?"
        found = self._desk.views.query(COUNTS, sql, (pack.gtin, pack.serial))
        for at, count, units in sorted((self._moment(key), key, units) for key, units in found):
            day, entry = self._day(count), self._entry(count)
            is_here = entry and entry.author in self._shelf and at > self._moment(steps[0])
            is_in_stay = is_here and (last_day is None or day <= last_day)
            if is_in_stay and self._desk.receipt(count).verdict.status is not VerdictStatus.REFUSED:
                given = sum(parts.get(step, 0) for step in steps if self._moment(step) < at)
                if change := units + given - came:
                    yield day, change
                came += change

    def _since_arrival(self, steps: Sequence[bytes]) -> Sequence[bytes]:
        """The steps from the last arrival on; a move between two of our computers is none."""
        for at in range(len(steps) - 1, 0, -1):
            entry, before = self._entry(steps[at]), self._entry(steps[at - 1])
            if entry and entry.kind in _ARRIVALS and not self._is_within_shelf(steps[at - 1]):
                return steps[at:]
            is_return = entry and entry.kind == "drug.return" and entry.author in self._shelf
            if is_return and before and before.author not in self._shelf:  # given elsewhere
                return steps[at:]
        return steps

    def _is_within_shelf(self, step: bytes) -> bool:
        row = SHIPMENT_TABLE.get(self._state, step)
        return row is not None and row.sender != row.to and {row.sender, row.to} <= self._shelf

    def _returns(self, steps: Sequence[bytes], size: int) -> Iterator[tuple[int, int]]:
        """A pack that came back stays given on its own day, and is taken off on that of the return.

        One that never left the counter, and was not paid for, was not given.
        """
        for given, step in pairwise(steps):
            body = self._return(step)
            if body and (body.reason == REFUNDED or not body.on_counter):
                yield from ((self._day(given), size), (self._day(step), -size))

    def _return(self, step: bytes) -> ReturnPack | None:
        entry = self._entry(step)
        body = self._body(step) if entry and entry.kind == "drug.return" else None
        return body if isinstance(body, ReturnPack) and not body.part else None

    def _end(self, steps: Sequence[bytes]) -> bytes:
        """What a patient had at home is waste from its return on, whenever it is destroyed."""
        returns = (step for step in steps if (body := self._return(step)) and not body.on_counter)
        return next(returns, steps[-1])

    def _found_again(
        self, pack: Pack, steps: Sequence[bytes], size: int
    ) -> Iterator[tuple[int, int]]:
        for lost, step in pairwise(steps):
            entry = self._entry(step)
            body = self._body(step) if entry and entry.kind == "drug.count" else None
            if isinstance(body, CountShelf) and pack in body.found:
                yield from ((self._day(lost), -size), (self._day(step), size))

    def _find(self, step: bytes) -> Entry | None:
        """What a patient got today still waits on this device."""
        return self._desk.find(step) or self._desk.find_held_back(step)

    def _read(self, step: bytes) -> Wire | None:
        entry = self._entry(step)
        return self._desk.body(entry) if entry else None

    def _moment(self, step: bytes) -> tuple[int, int]:
        entry = self._entry(step)
        return (entry.envelope.wall, entry.envelope.hlc) if entry else (0, 0)

    def _day(self, step: bytes) -> int:
        entry = self._entry(step)
        return clinic_day_at(self._desk.days, entry.envelope.wall) if entry else 0
