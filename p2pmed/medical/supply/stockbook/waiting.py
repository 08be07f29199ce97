"""The one amount of a shelf: the stock book, with the dispensings and returns that it lacks yet.

A request that names a patient never writes the public stock book, since every member would see
whose movement it is. It stores a local row, which ``medicines/booking.py`` enters later.

Rows of ``Space.LOCAL``, under a number that only the patient's record has too:
``med.out`` -> a ``Dispensing``; ``med.back`` -> a ``Return``.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Self, TypeAlias

from p2pmed.functions.desk import Desk
from p2pmed.functions.local import LocalTable
from p2pmed.identity.credentials import covers
from p2pmed.kinds.fields import Code, Day
from p2pmed.ledger.state import Readable
from p2pmed.medical.record.telling import Told
from p2pmed.medical.supply.stockbook.queries import Shelf, balance, empty_shelf, shelves
from p2pmed.medical.supply.stockbook.rules import (
    COUNTS,
    MOVED,
    SHELVES,
    AnyLot,
    BookRow,
    End,
    Move,
    Quantity,
    goods_key,
)
from p2pmed.medical.supply.stockbook.sharing import there
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import OptionalId, Wire

UNBOOKED: Final = LocalTable(b"med.out", erased="never")
BACK: Final = LocalTable(b"med.back", erased="never")
DAY_BYTES: Final = 4
ID_BYTES: Final = 32

Unbooked: TypeAlias = Mapping[tuple[End, str, str], int]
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
    item: Code
    source: End
    parts: tuple[LotPart, ...]
    told: Told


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

    def is_counted(self, state: Readable, moves: Iterable[Move]) -> bool:
        """Whether another computer has counted these goods since, and so has put them back."""
        return 0 < self.at_ms < min((counted_ms(state, each) for each in moves), default=0)


def counted_ms(state: Readable, move: Move) -> int:
    """When the lot was last counted on the shelf that a move took it from; 0 if never."""
    count = COUNTS.get(state, goods_key(move.source, move.item, move.lot))
    return count.hlc >> 16 if count else 0


def dispensings(desk: Desk) -> list[tuple[bytes, Dispensing]]:
    """This computer's dispensings that wait for the stock book, each with its number."""
    return [(number, codec.decode(raw, Dispensing)) for number, raw in UNBOOKED.rows(desk.disk)]


def returns(desk: Desk) -> list[tuple[bytes, Return]]:
    """This computer's returns that wait for the stock book, each with its number."""
    return [(number, Return.decoded(raw)) for number, raw in BACK.rows(desk.disk)]


def last_count(state: Readable, shelf: End, item: str, lot: str) -> bytes:
    """The id of the newest count of a lot on a shelf; empty if it was never counted."""
    count = COUNTS.get(state, goods_key(shelf, item, lot))
    return count.id if count else b""


def unbooked_moves(desk: Desk) -> Iterator[tuple[int, End, str, str, int]]:
    """Yield day, shelf, item, lot and quantity of what waits. A return's quantity is negative."""
    state = desk.state()
    for _, row in dispensings(desk):
        for part in row.parts:
            if part.counted == last_count(state, row.source, row.item, part.lot):
                yield row.day, row.source, row.item, part.lot, part.quantity
    for _, back in returns(desk):
        for entry in to_undo(state, back, back.entries).values():
            for move in (each for each in entry.moves if each.source.kind in SHELVES):
                yield entry.day, move.source, move.item, move.lot, -move.quantity


def to_undo(state: Readable, back: Return, entries: Iterable[bytes]) -> dict[bytes, BookRow]:
    """Those of a return's entries in the book whose goods the shelf's balance still lacks."""
    rows = ((each, MOVED.get(state, each)) for each in entries)
    standing = ((each, row) for each, row in rows if row and not row.undone)
    return {each: row for each, row in standing if not back.is_counted(state, row.moves)}


def unbooked(desk: Desk) -> Counter[tuple[End, str, str]]:
    """Add up the waiting dispensings and returns, as ``Unbooked``."""
    found = Counter[tuple[End, str, str]]()
    for _, shelf, item, lot, quantity in unbooked_moves(desk):
        found[shelf, item, lot] += quantity
    return found


def amount_on(desk: Desk, shelf: End, item: str, lot: str) -> int:
    """How much of one lot lies on a shelf now."""
    return balance(desk.state(), shelf, item, lot) - unbooked(desk)[shelf, item, lot]


def lots_on(desk: Desk, shelf: End, item: str) -> list[str]:
    """The lots of an item of which something lies on a shelf now, or else by the book."""
    booked, now = Counter[str](), Counter[str]()
    for each in there(desk.state(), shelf, item):
        booked[each.lot] += each.quantity
    for (end, code, lot), quantity in unbooked(desk).items():
        now[lot] -= quantity if (end, code) == (shelf, item) else 0
    # Whoever counts a lot that ran out today still means that lot.
    return [*((booked + now) or +booked)]


def shelves_now(
    desk: Desk, place: str, waiting: Unbooked | None = None, *, below: bool = False
) -> Iterator[Shelf]:
    """Yield each lot at a place, or on its way there, with the amount that it has now.

    A lot that ran out today is among them with 0. With ``below``, it covers a whole area.
    """
    state, waiting = desk.state(), unbooked(desk) if waiting is None else waiting
    booked = {(each.end, each.item, each.lot): each for each in shelves(state, place, below=below)}
    # The book has no row for a balance of zero, to which goods may have come back.
    here = (e for e in waiting if (covers(place, e[0].place) if below else place == e[0].place))
    for goods in dict.fromkeys((*booked, *here)):
        shelf = booked.get(goods) or empty_shelf(state, *goods)
        left = shelf.quantity - waiting.get(goods, 0)
        doubt = shelf.to_count.replace("negative", "")
        yield replace(shelf, quantity=left, to_count="negative" if left < 0 else doubt)
