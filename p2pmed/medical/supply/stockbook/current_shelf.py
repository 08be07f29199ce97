"""The one shelf: the stock book, the dispensings and returns that it lacks yet, and scanned boxes.

A request that names a patient never writes the public stock book, since every member would see
whose movement it is. It stores a local row, which ``medicines/lots/stock_deductions.py`` enters
later. ``shelf_notes.py`` brings the rows of the clinic's other computers.

Rows of ``Space.LOCAL``, under a number that only the patient's record has too:
``med.out`` -> a ``Dispensing``; ``med.back`` -> a ``Return``.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final, Self, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.functions.local import LocalTable
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.fields import CodeText, Day
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.access.shared_rows import SHARED_ROWS, share_row
from p2pmed.medical.record.named_things import PlaceKeys
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.stockbook.boxes import boxed_lots, with_boxes
from p2pmed.medical.supply.stockbook.count_rules import LOT_COUNTS
from p2pmed.medical.supply.stockbook.counts import (
    RECENT_DAYS,
    LotAt,
    WaitingMove,
    book_excess,
    counted_items,
    handed_at,
    has_timed_counts,
)
from p2pmed.medical.supply.stockbook.lot_allocation import there
from p2pmed.medical.supply.stockbook.queries import Box, LotOnShelf, balance, empty_shelf, shelves
from p2pmed.medical.supply.stockbook.rests import rest_excess
from p2pmed.medical.supply.stockbook.rules import (
    SHELF_END_KINDS,
    STOCK_BOOK_TABLE,
    STOCK_COUNT_TABLE,
    AnyLot,
    BookRow,
    CountRow,
    MovementEnd,
    MovementEndKind,
    Quantity,
    StockMovement,
    stock_balance_key,
)
from p2pmed.medical.supply.stockbook.views import (
    booked_twice,
    bookings,
    cancellations,
    changes_of,
    is_dose,
    number_of,
)
from p2pmed.mesh.membership import member
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import OptionalId, Wire
from p2pmed.wire.hashing import labelled_digest

UNBOOKED: Final = LocalTable(b"med.out", erased="never")
BACK: Final = LocalTable(b"med.back", erased="never")
RECOUNT: Final = b"recount."
DAY_BYTES: Final = 4
ID_BYTES: Final = 32

Unbooked: TypeAlias = Mapping[tuple[MovementEnd, str, str], int]
"""By shelf, item and lot: how much less is there than the book says. A return is negative."""


class LotPart(Wire):
    """The part of a dispensing that came from one lot."""

    lot: AnyLot
    quantity: Quantity
    counted: OptionalId
    """The last count of the lot at that time: a later one has the goods as lost already."""


class Dispensing(Wire):
    """Loose goods that a patient got, and that the stock book does not have yet."""

    day: Day
    item: CodeText
    source: MovementEnd
    parts: tuple[LotPart, ...]
    told: PlaceKeys


class Return(Value):
    """A dispensing that was taken back, and that the stock book has not undone yet."""

    day: int
    """On which it was taken back."""
    entries: tuple[bytes, ...]
    """Its entries in the book; none while another computer has yet to write them."""
    at_ms: int = 0
    """When it was taken back; version 0.6 did not store that."""

    def encoded(self) -> bytes:
        """The value of its row in ``BACK``."""
        ids = b"".join(self.entries)
        return self.day.to_bytes(DAY_BYTES, "big") + ids + self.at_ms.to_bytes(8, "big")

    @classmethod
    def decoded(cls, raw: bytes) -> Self:
        """Read a row of ``BACK``."""
        end = len(raw) - (len(raw) - DAY_BYTES) % ID_BYTES
        ids = (raw[at : at + ID_BYTES] for at in range(DAY_BYTES, end, ID_BYTES))
        return cls(int.from_bytes(raw[:DAY_BYTES]), tuple(ids), int.from_bytes(raw[end:]))

    def is_counted(self, state: Readable, moves: Iterable[StockMovement]) -> bool:
        """Whether another computer has counted these goods since, and so has put them back."""
        return 0 < self.at_ms < min((counted_ms(state, each) for each in moves), default=0)


def counted_ms(state: Readable, move: StockMovement) -> int:
    """When an untimed count last set the lot that a move took; 0 if none did."""
    count = _untimed_count(state, move.source, move.item, move.lot)
    return count.hlc >> 16 if count else 0


def _untimed_count(state: Readable, shelf: MovementEnd, item: str, lot: str) -> CountRow | None:
    """A lot's last count, if that is only a difference, as before edition 11."""
    count = STOCK_COUNT_TABLE.get(state, key := stock_balance_key(shelf, item, lot))
    return count if count and not LOT_COUNTS.get(state, key, count.id) else None


def is_written_off(state: Readable, row: Dispensing, part: LotPart) -> bool:
    """Whether an untimed count has booked these goods as lost while they waited."""
    count = _untimed_count(state, row.source, row.item, part.lot)
    return count is not None and count.id != part.counted


def dispensings(desk: Desk, item: str = "") -> list[tuple[bytes, Dispensing]]:
    """The dispensings that wait for the stock book, each with its number; of one item, or all."""
    stored = (each for each in UNBOOKED.rows(desk.disk) if item.encode() in each[1])
    if not (decoded := [(number, _decoded(raw)) for number, raw in stored]):
        return []
    place = store_place(desk)
    # A computer that has joined another clinic leaves its former colleagues' rows to them.
    rows = {
        e: row for e, row in decoded if row.source.place == place or may_book(desk, desk.key, e)
    }
    for number in _booked(desk, place, rows):
        del rows[number]
    return [each for each in rows.items() if item in ("", each[1].item)]


@lru_cache(maxsize=1_024)
def _decoded(raw: bytes) -> Dispensing:
    """Each visit adds up the day's earlier dispensings of its medicine."""
    return codec.decode(raw, Dispensing)


def _booked(desk: Desk, place: str, numbers: Iterable[bytes]) -> list[bytes]:
    """Those that a colleague has booked, or whose rows a backup has brought back."""
    found = bookings(desk, place, numbers).items()
    return [e for e, entries in found if any(_counts(desk, row.by, e) for row in entries.values())]


def _counts(desk: Desk, device: bytes, number: bytes) -> bool:
    """A dose's number comes from its record, so whoever books it books that very dose."""
    return is_dose(number) or may_book(desk, device, number)


def may_book(desk: Desk, device: bytes, number: bytes) -> bool:
    """Whether a computer books a dispensing: its own, or that of one that is revoked."""
    author = dispensed.by if (dispensed := handed_at(desk, number)) else desk.key
    row = member(desk.state(), author)
    return device == author or bool(row and row.revoked)


def repeated_bookings(desk: Desk, since: int, item: str = "") -> dict[bytes, BookRow]:
    """The entries that book a dispensing again, as after a restore. The smallest id stands."""
    place, found = store_place(desk), dict[bytes, BookRow]()
    numbers = booked_twice(desk, place, since, item) if has_timed_counts(desk) else ()
    for number, entries in bookings(desk, place, numbers).items():
        # Two computers that fill one prescription apart give two dispensings one number.
        firsts = dict[bytes, bytes]()
        for key, row in (each for each in entries.items() if not each[1].undone):
            author = b"" if _counts(desk, row.by, number) else row.by
            if firsts.setdefault(author, key) != key:
                found[key] = row
    return found | _repeated_cancellations(desk, since, item)


def _repeated_cancellations(desk: Desk, since: int, item: str) -> dict[bytes, BookRow]:
    """Computers that are apart can each cancel one receipt, and its goods come back only once."""
    place, firsts = store_place(desk), dict[tuple[bytes, str, str], bytes]()
    rows = cancellations(desk, place, since, item)
    booked = bookings(desk, place, {number for _, number, _, _ in rows})

    def is_taken_back(number: bytes) -> bool:
        """A cancellation on the sale's own day undoes its booking."""
        is_undone = number in booked and all(row.undone for row in booked[number].values())
        return is_undone or BACK.get(desk.disk, number) is not None

    repeated = (
        key
        for key, number, code, lot in rows
        if firsts.setdefault((number, code, lot), key) != key or is_taken_back(number)
    )
    return {key: row for key in repeated if (row := STOCK_BOOK_TABLE.get(desk.state(), key))}


def returns(desk: Desk) -> list[tuple[bytes, Return]]:
    """The returns that wait for the stock book, each with its number and its entries by now."""
    rows = {number: Return.decoded(raw) for number, raw in BACK.rows(desk.disk)}
    booked = bookings(desk, store_place(desk), rows) if rows else {}
    return [(e, replace(row, entries=tuple(booked.get(e, row.entries)))) for e, row in rows.items()]


def last_count(state: Readable, shelf: MovementEnd, item: str, lot: str) -> bytes:
    """The id of the newest count of a lot on a shelf; empty if it was never counted."""
    count = STOCK_COUNT_TABLE.get(state, stock_balance_key(shelf, item, lot))
    return count.id if count else b""


def unbooked_moves(desk: Desk, item: str = "") -> Iterator[WaitingMove]:
    """Yield what waits, lot by lot; of one item, or all."""
    state = desk.state()
    for number, row in dispensings(desk, item):
        for part in (each for each in row.parts if not is_written_off(state, row, each)):
            yield WaitingMove(row.day, (row.source, row.item, part.lot), part.quantity, number)
    entries = repeated_bookings(desk, desk.days.this_day() - RECENT_DAYS, item)
    entries |= _returned_entries(desk)
    for entry in entries.values():
        yield from (e for e in reversed_moves(entry) if item in ("", e.goods[1]))


def reversed_moves(entry: BookRow) -> Iterator[WaitingMove]:
    """What taking an entry back would change on the shelves."""
    for move in entry.moves:
        number = number_of(move)
        for end, quantity in ((move.source, -move.quantity), (move.target, move.quantity)):
            if end.kind in SHELF_END_KINDS:
                goods = end, move.item, move.lot
                yield WaitingMove(entry.day, goods, quantity, number, 0 if number else entry.hlc)


def _returned_entries(desk: Desk) -> dict[bytes, BookRow]:
    """A return of version 0.6 has no time, and counts once it is booked, as it did there."""
    timed = (back for _, back in returns(desk) if back.at_ms)
    return {key: row for e in timed for key, row in to_undo(desk.state(), e, e.entries).items()}


def to_undo(state: Readable, back: Return, entries: Iterable[bytes]) -> dict[bytes, BookRow]:
    """Those of a return's entries in the book whose goods the shelf's balance still lacks."""
    rows = ((each, STOCK_BOOK_TABLE.get(state, each)) for each in entries)
    current = ((each, row) for each, row in rows if row and not row.undone)
    return {each: row for each, row in current if not back.is_counted(state, row.moves)}


def unbooked(desk: Desk, item: str = "") -> Counter[tuple[MovementEnd, str, str]]:
    """Add up what waits and what counts correct, as ``Unbooked``; of one item, or all."""
    waiting = [*unbooked_moves(desk, item)]
    found = book_excess(desk, waiting, item)
    for each in waiting:
        found[each.goods] += each.quantity
    for goods, excess in rest_excess(desk, waiting, item):
        found[goods] += excess
    return found


def lots_at(desk: Desk, shelf: MovementEnd, item: str) -> dict[str, LotOnShelf]:
    """One item's lots on one shelf, as ``shelves_now`` has them."""
    return {e.lot: e for e in shelves_now(desk, shelf.place, item=item) if e.end == shelf}


def amount_on(desk: Desk, shelf: MovementEnd, item: str, lot: str) -> int:
    """How much of one lot lies on a shelf now, loose or in boxes."""
    if shelf.kind not in SHELF_END_KINDS:
        return balance(desk.state(), shelf, item, lot)
    found = lots_at(desk, shelf, item).get(lot)
    return found.quantity + found.boxed if found else 0


def lots_on(desk: Desk, shelf: MovementEnd, item: str) -> list[str]:
    """The lots of an item that lie loose on a shelf now; else in boxes, or else by the book."""
    lots, booked = lots_at(desk, shelf, item).values(), Counter[str]()
    for each in there(desk.state(), shelf, item):
        booked[each.lot] += each.quantity
    now = [e.lot for e in lots if e.quantity > 0] or [e.lot for e in lots if e.boxes]
    # Whoever counts a lot that ran out today still means that lot.
    return now or [*+booked]


def shelves_now(
    desk: Desk, place: str, waiting: Unbooked | None = None, *, below: bool = False, item: str = ""
) -> Iterator[LotOnShelf]:
    """Yield each lot at a place, or on its way there, with its loose amount and its scanned boxes.

    A lot that ran out today is among them with 0. With ``below``, it covers a whole area.
    With an ``item``, the book's other items are not read.
    """
    state, waiting = desk.state(), unbooked(desk, item) if waiting is None else waiting
    booked = {
        (each.end, each.item, each.lot): each
        for each in shelves(state, place, below=below, item=item)
    }
    # The book has no row for a balance of zero, to which goods may have come back.
    here = (
        e for e in waiting if (place_covers(place, e[0].place) if below else place == e[0].place)
    )
    boxed = _boxed(desk, place, booked.values(), item)
    unsure = lots_to_recount(desk, item)
    for goods in dict.fromkeys((*booked, *here, *boxed)):
        if item not in ("", goods[1]):
            continue
        shelf = booked.get(goods) or empty_shelf(state, *goods)
        shelf = replace(shelf, quantity=shelf.quantity - waiting.get(goods, 0))
        shelf = with_boxes(shelf, boxed[goods]) if goods in boxed else shelf
        doubt = "late" if goods in unsure else shelf.to_count.replace("negative", "")
        yield replace(shelf, to_count="negative" if shelf.quantity < 0 else doubt)


def _boxed(
    desk: Desk, place: str, booked: Iterable[LotOnShelf], item: str
) -> dict[tuple[MovementEnd, str, str], Sequence[Box]]:
    """A place's boxes, and those of the places below it that may have opened some."""
    places = dict.fromkeys((place, *(each.end.place for each in booked if each.quantity < 0)))
    return {
        (MovementEnd(at, MovementEndKind.STORE), *goods): boxes
        for at in filter(None, places)
        for goods, boxes in boxed_lots(desk, at, item).items()
    }


def recount_key(count: bytes, shelf: MovementEnd, item: str, lot: str) -> bytes:
    """The key of the shared row which says that a count of a lot is in doubt."""
    return RECOUNT + labelled_digest("name", stock_balance_key(shelf, item, lot, count))


def ask_for_recount(desk: Desk, goods: LotAt) -> None:
    """Put a lot among ``lots_to_recount``, until it is counted again."""
    share_row(desk, recount_key(last_count(desk.state(), *goods), *goods), b"")


def last_change(desk: Desk, goods: LotAt) -> int:
    """When goods last came to a lot or left it, as a hybrid clock; a dispensing is booked later."""
    waiting = [(e.moment, e.number) for e in unbooked_moves(desk, goods[1]) if e.goods == goods]
    moments = [0]
    for written, number in (*changes_of(desk, stock_balance_key(*goods)), *waiting):
        dispensed = handed_at(desk, number) if number else None
        moments.append(dispensed.moment if dispensed else written)
    return max(moments)


def lots_to_recount(desk: Desk, item: str = "") -> set[tuple[MovementEnd, str, str]]:
    """The lots of whose last count nobody knows whether it came before a dispensing."""
    if not (doubted := {RECOUNT + key for key, _ in SHARED_ROWS.rows(desk.disk, RECOUNT)}):
        return set()
    lots = (goods for some in counted_items(desk, item).values() for goods in some)
    return {e for e in lots if recount_key(last_count(desk.state(), *e), *e) in doubted}
