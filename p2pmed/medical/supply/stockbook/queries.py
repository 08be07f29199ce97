"""What is asked of the book: balances, lots, what moved, and what has to be counted."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable
from p2pmed.medical.supply.shops import facility_of
from p2pmed.medical.supply.stockbook.count_rules import LOT_COUNTS
from p2pmed.medical.supply.stockbook.rules import (
    ITEMS,
    LEVELS,
    LOTS,
    SHELF_END_KINDS,
    STOCK_BOOK_TABLE,
    STOCK_COUNT_TABLE,
    BookRow,
    CountRow,
    Held,
    MovementEnd,
    MovementEndKind,
    StockItem,
    StockMovement,
    days_of,
    line_id,
    stock_balance_key,
    stock_balances_at,
)
from p2pmed.values import Value
from p2pmed.wire.codec import Wire

_OF_SHOP: Final = "shop:"
LATE_DAYS: Final = 180
"""So long before the newest count of a place late entries are looked for."""


class Box(Value):
    """A scanned pack of a medicine."""

    gtin: str
    serial: str
    units: int
    """What it holds, as the stock counts it; 0 if nobody has said."""
    expiry: int
    is_barred: bool
    last: bytes
    """The transaction that last moved it."""


class LotOnShelf(Value, kw_only=True):
    """One lot at one end, with all gifts in it."""

    end: MovementEnd
    item: str
    lot: str
    quantity: int
    expiry: int
    """The last day of use; 0 if nobody said."""
    gifts: tuple[tuple[bytes, int], ...]
    counted: int | None
    """The day of the last count."""
    to_count: str
    """Why somebody has to count it: ``negative``, or ``late`` entries from before the count."""
    boxes: tuple[Box, ...] = ()
    """The scanned packs that lie here beside ``quantity``."""
    opened: tuple[Box, ...] = ()
    """Stand-ins for the packs from which goods were given by name; ``quantity`` has their rest."""

    @property
    def boxed(self) -> int:
        """The units in ``boxes``."""
        return sum(each.units for each in self.boxes)

    @property
    def unpacked(self) -> int:
        """The units that were in ``opened``."""
        return sum(each.units for each in self.opened)

    @property
    def at_hand(self) -> int:
        """The loose units, and those in boxes that may be given."""
        return self.quantity + sum(each.units for each in self.boxes if not each.is_barred)

    @property
    def is_scanned(self) -> bool:
        """Whether the ledger of packs has boxes of the lot here."""
        return bool(self.boxes or self.opened)

    @property
    def is_left(self) -> bool:
        """Whether any of the lot lies here."""
        return self.quantity > 0 or bool(self.boxes)


def balance(state: Readable, end: MovementEnd, item: str, lot: str | None = None) -> int:
    """How much of an item lies at one end, by the book."""
    held = (
        each for each in stock_balances_at(state, end.place) if (each.end, each.item) == (end, item)
    )
    return sum(each.quantity for each in held if lot in (None, each.lot))


def refund_sign(move: StockMovement) -> int:
    """Of a refund's move: 1 if the goods come back, and -1 if a later day cancels that."""
    return -1 if move.target.kind is MovementEndKind.PATIENT else 1


def lot_expiry_day(state: Readable, item: str, lot: str) -> int:
    """The last day of use of a lot, in days since 1970; 0 if nobody said."""
    row = LOTS.get(state, f"{item}\0{lot}".encode())
    return row.expiry if row else 0


def stock_items(state: Readable) -> Iterator[StockItem]:
    """All that has a name."""
    for _, row in ITEMS.scan(state):
        yield row.item


def stock_item_of(state: Readable, code: str) -> StockItem | None:
    """What a code means."""
    row = ITEMS.get(state, code.encode())
    return row.item if row else None


def least_of(state: Readable, place: str) -> dict[str, int]:
    """How much of each item a place wants to have in its store."""
    return {code: e.least for code, e in rows_by_item(LEVELS, state, place).items() if e.least}


def rows_by_item[RowT: Wire](table: Table[RowT], state: Readable, place: str) -> dict[str, RowT]:
    """The rows of a facility, or of its shop, in a table keyed by facility and ``level_name``."""
    start = f"{facility_of(place)}\0{level_name(place, '')}".encode()
    rows = ((key.decode(), row) for key, row in table.scan(state, start))
    return {code: row for code, row in rows if not code.startswith(_OF_SHOP)}


def level_name(place: str, item: str) -> str:
    """What ``stock.level`` calls an item: it speaks of a whole facility, a shop included."""
    return item if place == facility_of(place) else _OF_SHOP + item


def stock_history(state: Readable, place: str, since: int = 0) -> Iterator[tuple[bytes, BookRow]]:
    """The book of a place by day: ids, and what moved."""
    for _, entry_id in days_of(state, place, since):
        if (row := STOCK_BOOK_TABLE.get(state, entry_id)) is not None:
            yield entry_id, row


def shelves(
    state: Readable, place: str, *, below: bool = False, item: str = ""
) -> list[LotOnShelf]:
    """What lies at a place, and what is on its way there: each lot with its gifts."""
    found: dict[tuple[MovementEnd, str, str], list[Held]] = {}
    for each in stock_balances_at(state, place, below=below, item=item):
        if each.end.kind in (*SHELF_END_KINDS, MovementEndKind.WAY):
            found.setdefault((each.end, each.item, each.lot), []).append(each)
    late = {
        goods
        for at in dict.fromkeys(end.place for end, _, _ in found)
        for goods in _late(state, at, item)
    }
    return [_shelf(state, held, late) for held in found.values()]


def empty_shelf(state: Readable, end: MovementEnd, item: str, lot: str) -> LotOnShelf:
    """A lot of which the book has nothing left at one end."""
    return _shelf(state, [Held(end, item, lot, b"", 0)], set())


def _shelf(state: Readable, held: list[Held], late: set[bytes]) -> LotOnShelf:
    first, total = held[0], sum(each.quantity for each in held)
    key = stock_balance_key(first.end, first.item, first.lot)
    count = STOCK_COUNT_TABLE.get(state, key)
    entry = STOCK_BOOK_TABLE.get(state, count.id) if count else None
    if entry is None or entry.undone:
        count = None
    if count and STOCK_BOOK_TABLE.get(
        state, line_id(count.id, first.item, first.lot)
    ):  # taken back alone
        count = None
    return LotOnShelf(
        end=first.end,
        item=first.item,
        lot=first.lot,
        quantity=total,
        expiry=lot_expiry_day(state, first.item, first.lot),
        gifts=tuple((each.gift, each.quantity) for each in held if each.gift),
        counted=count.day if count else None,
        to_count="negative" if total < 0 else "late" if key in late else "",
    )


def _late(state: Readable, place: str, item: str) -> Iterator[bytes]:
    """Goods of which something was entered after a count, and had happened before it."""
    start = f"{place}\0".encode()
    rows = (each for each in STOCK_COUNT_TABLE.scan(state, start) if item.encode() in each[0])
    # A timed count already has what happened before it, whenever that is entered.
    counts = {k: e for k, e in rows if not LOT_COUNTS.get(state, start, k, e.id)}
    first = min((row.hlc for row in counts.values()), default=None)
    if first is not None:
        yield from _entered_late(state, place, counts, first)


def _entered_late(
    state: Readable, place: str, counts: dict[bytes, CountRow], first: int
) -> Iterator[bytes]:
    since = max(0, max(row.day for row in counts.values()) - LATE_DAYS)
    for entry_id, row in stock_history(state, place, since):
        if row.hlc <= first or row.undone:
            continue
        for move in row.moves:
            for end in (move.source, move.target):
                key = stock_balance_key(end, move.item, move.lot)
                count = counts.get(key.removeprefix(f"{place}\0".encode()))
                if count and entry_id != count.id and row.hlc > count.hlc and row.day < count.day:
                    yield key
