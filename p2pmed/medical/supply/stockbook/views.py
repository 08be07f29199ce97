"""The view of the stock book, so that no question reads all that ever moved."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.supply.shops import facility_of
from p2pmed.medical.supply.stockbook.movement_effects import joins_in, measured, passed
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    STOCK_BOOK_TABLE,
    BookRow,
    MovementEndKind,
    StockItem,
    StockMovement,
    StockPacks,
    read_goods,
    stock_balance_key,
    stock_balances_at,
)
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


def _rows(desk: Desk, key: bytes, row: BookRow) -> Iterator[Row]:
    for move in () if row.undone else row.moves:
        for place in dict.fromkeys((move.source.place, move.target.place)):
            came, went = passed(move, place)
            yield "stock_move", place, move.item, move.lot, move.gift, row.day, came != went
            for change, measure in measured(move, place):
                yield "stock_measure", place, row.day, move.item, move.lot, measure, change
        if move.source.kind is MovementEndKind.OUTSIDE or move.target.kind is MovementEndKind.WAY:
            yield "stock_came", move.target.place, move.item, move.lot, move.source.place, row.hlc
    for place in dict.fromkeys(end.place for e in row.moves for end in (e.source, e.target)):
        yield "stock_entry", place, row.day
        for old, (new, size) in () if row.undone else joins_in(row.moves):
            yield "stock_join", place, row.day, old, new, size


BOOK: Final = View(
    name="stock book",
    tables={
        "stock_move": "place TEXT, item TEXT, lot TEXT, gift BLOB, day INT, shelved INT",
        "stock_came": "place TEXT, item TEXT, lot TEXT, sender TEXT, hlc INT",
        "stock_measure": "place TEXT, day INT, item TEXT, lot TEXT, measure TEXT, change INT",
        "stock_entry": "place TEXT, day INT",
        "stock_join": "place TEXT, day INT, old TEXT, new TEXT, size INT",
    },
    indexes=(
        "stock_move (place, item, shelved, day)",
        "stock_move (place, lot, item)",
        "stock_move (gift, place) WHERE length(gift) > 0",
        "stock_came (place, item, lot)",
        "stock_entry (place, day)",
        "stock_measure (place, day, item, lot, measure, change)",
    ),
    source=STOCK_BOOK_TABLE,
    state=_rows,
)
"""``shelved``: the movement changed what the place has on its shelves. ``stock_entry`` also has
the entries that were taken back."""


DOSE_BYTES: Final = 16
"""The number of a vaccine's dose is longer than a medicine's, and begins with its vial's."""
NO_VIAL: Final = bytes(4)
REST: Final = re.compile("rest ([0-9a-f]{8}) of ([0-9]{1,10})")
"""The evidence of a movement that ends a session: see ``rests.py``."""
_CANCELS: Final = re.compile("cancels ([0-9a-f]{24})")
_NUMBER: Final = re.compile("[0-9a-f]{24}|[0-9a-f]{32}")


def is_dose(number: bytes) -> bool:
    """Whether a dispensing's number is that of a vaccine's dose."""
    return len(number) == DOSE_BYTES


def number_of(move: StockMovement) -> bytes:
    """The number of the dispensing that a movement books; empty for any other movement."""
    is_dispensed = move.target.kind is MovementEndKind.PATIENT and _NUMBER.fullmatch(move.evidence)
    return bytes.fromhex(move.evidence) if is_dispensed else b""


def cancelling(number: bytes) -> str:
    """The evidence of a movement that reverses a sale's line, or a return, on a later day."""
    return f"cancels {number.hex()}"


def _change_rows(desk: Desk, key: bytes, row: BookRow) -> Iterator[Row]:
    for move in () if row.undone else row.moves:
        for end, change in ((move.source, -move.quantity), (move.target, move.quantity)):
            if end.kind in SHELF_END_KINDS:
                goods = stock_balance_key(end, move.item, move.lot)
                yield "stock_change", goods, row.day, row.hlc, change, number_of(move)
    for move in row.moves[:1]:
        if number := number_of(move):
            yield "stock_booked", facility_of(move.target.place), number, move.item, row.day
        elif not row.undone and REST.fullmatch(move.evidence):
            yield "stock_rest", move.source.place, move.item, row.day
        elif not row.undone and (found := _CANCELS.fullmatch(move.evidence)):
            place, number = facility_of(move.source.place), bytes.fromhex(found[1])
            yield "stock_cancel", place, number, move.item, move.lot, row.day, row.hlc


CHANGES: Final = View(
    name="changes of shelves",
    tables={
        "stock_change": "goods BLOB, day INT, hlc INT, change INT, number BLOB",
        "stock_booked": "place TEXT, number BLOB, item TEXT, day INT",
        "stock_rest": "place TEXT, item TEXT, day INT",
        "stock_cancel": "place TEXT, number BLOB, item TEXT, lot TEXT, day INT, hlc INT",
    },
    indexes=(
        "stock_change (goods, day)",
        "stock_booked (number)",
        "stock_rest (place, day)",
        "stock_cancel (place, day)",
        "stock_booked (place, day, number, item)",
    ),
    source=STOCK_BOOK_TABLE,
    state=_change_rows,
)
"""``stock_booked`` also has the dispensings that were taken back."""
_ASKED_AT_ONCE: Final = 500


def changes_after(desk: Desk, goods: bytes, day: int, hlc: int) -> list[Row]:
    """Entry, dispensing's number and change of a lot's movements that were written after ``hlc``.

    Those of ``day`` come one by one, and those of later days as one sum without entry or number.
    """
    sql = """SELECT key, number, change FROM stock_change WHERE goods = ?1 AND day = ?2 AND hlc > ?3
        UNION ALL SELECT x'', x'', coalesce(sum(change), 0) FROM stock_change
        WHERE goods = ?1 AND day > ?2 AND hlc > ?3"""
    return desk.views.query(CHANGES, sql, (goods, day, hlc))


def bookings(desk: Desk, place: str, numbers: Iterable[bytes]) -> dict[bytes, dict[bytes, BookRow]]:
    """The book's entries, by their ids, of each of these dispensings that it has."""
    requested, found = [*numbers], defaultdict[bytes, dict[bytes, BookRow]](dict)
    for at in range(0, len(requested), _ASKED_AT_ONCE):
        some = requested[at : at + _ASKED_AT_ONCE]
        marks = ",".join("?" * len(some))
        sql = f"SELECT number, key FROM stock_booked WHERE +place = ? AND number IN ({marks})"  # noqa: S608
        for number, key in sorted(desk.views.query(CHANGES, sql, (facility_of(place), *some))):
            if row := STOCK_BOOK_TABLE.get(desk.state(), key):
                found[number][key] = row
    return dict(found)


def booked_twice(desk: Desk, place: str, since: int, item: str) -> list[bytes]:
    """The numbers that several entries of one day have, from a day on; of one item, or all."""
    sql = """SELECT number FROM stock_booked WHERE place = ? AND day >= ? AND ? IN ('', item)
        GROUP BY day, number HAVING count(*) > 1"""
    return [
        number for (number,) in desk.views.query(CHANGES, sql, (facility_of(place), since, item))
    ]


def cancellations(desk: Desk, place: str, since: int, item: str) -> list[Row]:
    """Entry, number, item and lot of the late cancellations from a day on, the earliest first."""
    sql = """SELECT key, number, item, lot FROM stock_cancel
        WHERE place = ? AND day >= ? AND ? IN ('', item) ORDER BY hlc, key"""
    return desk.views.query(CHANGES, sql, (facility_of(place), since, item))


def changes_of(desk: Desk, goods: bytes) -> list[Row]:
    """When each of a lot's movements on a shelf was written, and its dispensing's number."""
    return desk.views.query(
        CHANGES, "SELECT hlc, number FROM stock_change WHERE goods = ?", (goods,)
    )


def last_arrival(desk: Desk, goods: bytes) -> bytes:
    """The id of the newest entry that added to a lot on a shelf; empty if there is none."""
    sql = "SELECT key FROM stock_change WHERE goods = ? AND change > 0 ORDER BY hlc DESC, key"
    return next((key for (key,) in desk.views.query(CHANGES, f"{sql} LIMIT 1", (goods,))), b"")


def has_book(desk: Desk, place: str) -> bool:
    """Whether the book has any balance of a place."""
    return next(stock_balances_at(desk.state(), place), None) is not None


def _named_rows(desk: Desk, entry: Entry) -> Iterator[Row]:
    if isinstance(body := desk.body(entry), StockItem):
        yield "stock_named", body.item, entry.author, entry.envelope.hlc, codec.encode(body)
        for pack in body.units[1:]:
            yield "stock_sized", body.item, entry.author, entry.envelope.hlc, pack.one, pack.size
    for lot in body.lots if isinstance(body, StockPacks) else ():
        for pack in lot.packs:
            yield "stock_sized", lot.item, entry.author, entry.envelope.hlc, pack.one, pack.size


NAMED: Final = View(
    name="stock items by author",
    tables={
        "stock_named": "item TEXT, author BLOB, hlc INT, body BLOB",
        "stock_sized": "item TEXT, author BLOB, hlc INT, pack TEXT, size INT",
    },
    indexes=("stock_named (item, hlc)", "stock_sized (item, pack)"),
    kinds=("stock.item", "stock.packs"),
    transaction=_named_rows,
)
"""The ledger keeps only the newest for a code; ``own_packs.py`` asks for each place's."""


def _entries(desk: Desk, where: str, *values: Any) -> list[tuple[bytes, BookRow]]:
    sql, state = f"SELECT day, key FROM stock_move WHERE {where}", desk.state()  # noqa: S608
    found = sorted(set(desk.views.query(BOOK, sql, values)))
    return [(key, row) for _, key in found if (row := STOCK_BOOK_TABLE.get(state, key))]


def moves_of_lot(desk: Desk, place: str, lot: str, item: str | None = None) -> list[BookRow]:
    """The entries of a place that stand and name a lot, of one item or of any; by day."""
    return [row for _, row in entries_of_lot(desk, place, lot, item)]


def entries_of_lot(
    desk: Desk, place: str, lot: str, item: str | None
) -> list[tuple[bytes, BookRow]]:
    """List a place's valid stock entries that move one lot, with their ids."""
    which, more = ("", ()) if item is None else (" AND item = ?", (item,))
    return _entries(desk, f"place = ? AND lot = ?{which}", place, lot, *more)


def lots_ever(desk: Desk, place: str, item: str) -> list[str]:
    """The name of each lot of an item that a place's book has moved."""
    sql = "SELECT DISTINCT lot FROM stock_move WHERE place = ? AND item = ? ORDER BY lot"
    return [lot for (lot,) in desk.views.query(BOOK, sql, (place, item))]


def shelf_names_ever(desk: Desk, place: str, kind: MovementEndKind) -> list[str]:
    """List the wards or teams that have ever received or returned goods in a stock book."""
    start = f"{place}\0{chr(kind)}".encode()
    sql = "SELECT DISTINCT goods FROM stock_change WHERE goods > ? AND goods < ?"
    found = desk.views.query(CHANGES, sql, (start, start + b"\xff"))
    return sorted({read_goods(goods)[0].name for (goods,) in found})


def sent_to(desk: Desk, item: str, lot: str) -> list[str]:
    """The places to which the book has a shipment of a lot, from anywhere."""
    sql = "SELECT DISTINCT place FROM stock_came WHERE item = ? AND lot = ? AND sender != place"
    return sorted(place for (place,) in desk.views.query(BOOK, sql, (item, lot)))


def entries_since(desk: Desk, place: str, item: str, day: int) -> list[tuple[bytes, BookRow]]:
    """List a place's valid stock entries that put an item on a shelf or take it, from a day on."""
    return _entries(desk, "place = ? AND item = ? AND shelved = 1 AND day >= ?", place, item, day)


def moves_of_gift(desk: Desk, place: str, gift: bytes) -> list[tuple[bytes, BookRow]]:
    """The entries of a place that stand and move something of a gift, with their ids; by day."""
    return _entries(desk, "length(gift) > 0 AND gift = ? AND +place = ?", gift, place)


def first_days(desk: Desk, place: str, *, shelved: bool) -> dict[str, int]:
    """By item, the day of its first movement; with ``shelved``, of one to or from the shelves."""
    sql = """WITH RECURSIVE known (item) AS (SELECT min(item) FROM stock_move WHERE place = ?1
        UNION ALL SELECT (SELECT min(item) FROM stock_move WHERE place = ?1 AND item > known.item)
            FROM known WHERE item IS NOT NULL)
        SELECT item, (SELECT min(day) FROM stock_move
            WHERE place = ?1 AND item = known.item AND shelved = ?2) FROM known"""
    found: dict[str, int] = {}
    for changes in (True,) if shelved else (True, False):
        for item, day in desk.views.query(BOOK, sql, (place, changes)):
            if day is not None:
                found[item] = min(found[item], day) if item in found else day
    return found


def lots_after(desk: Desk, place: str, item: str, day: int) -> set[str]:
    """The lots of an item that first reached the shelves of a place after ``day``."""
    sql = """SELECT lot FROM stock_move WHERE place = ? AND item = ? AND shelved = 1
        GROUP BY lot HAVING min(day) > ?"""
    return {lot for (lot,) in desk.views.query(BOOK, sql, (place, item, day))}


def moves_since(
    desk: Desk, place: str, day: int
) -> tuple[Counter[tuple[str, str]], list[tuple[int, str, str, int, str]]]:
    """What the shelves had when a day began, by item and lot; and their changes since.

    Each change has day, item, lot, quantity and measure. It sums up what came, or what left.
    """
    sql = """SELECT day, item, lot, sum(change), measure FROM stock_measure
        WHERE place = ? AND day >= ? GROUP BY day, item, lot, measure, change > 0
        ORDER BY day, item, lot, measure, change > 0"""
    changes, before = desk.views.query(BOOK, sql, (place, day)), Counter[tuple[str, str]]()
    for each in stock_balances_at(desk.state(), place):
        if each.end.kind in SHELF_END_KINDS:
            before[each.item, each.lot] += each.quantity
    for _, item, lot, quantity, _ in changes:
        before[item, lot] -= quantity
    return before, changes


def days_backwards(desk: Desk, place: str, since: int) -> Iterator[list[bytes]]:
    """Yield the ids of a place's stock entries for each day, from the newest back to ``since``."""
    sql = """SELECT day, key FROM stock_entry WHERE place = ?1 AND day = (
        SELECT max(day) FROM stock_entry WHERE place = ?1 AND day BETWEEN ?2 AND ?3) ORDER BY key"""
    last = 2**32
    while rows := desk.views.query(BOOK, sql, (place, since, last)):
        yield [key for _, key in rows]
        last = rows[0][0] - 1


def count_entries(desk: Desk, place: str, since: int) -> int:
    """Count a place's stock entries from the day ``since`` on."""
    sql = "SELECT count(*) FROM stock_entry WHERE place = ? AND day >= ?"
    return int(desk.views.query(BOOK, sql, (place, since))[0][0])


def joins_since(desk: Desk, place: str, day: int) -> dict[str, tuple[str, int]]:
    """By item, the one to which it was last joined since a day, and how many of that make one."""
    sql = "SELECT old, new, size FROM stock_join WHERE place = ? AND day >= ? ORDER BY day, key"
    return {old: (new, size) for old, new, size in desk.views.query(BOOK, sql, (place, day))}


def is_taken_back(node: Records, entry: Entry) -> bool:
    """Whether this is an entry of the book that was undone."""
    row = STOCK_BOOK_TABLE.get(node.state(), entry.id)
    return row is not None and bool(row.undone)
