"""The rows that stock leaves in the state.

Rule: balances are sums of what was moved, so they are alike in whatever order movements come. Over
all ends, the balances of an item are zero.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Final

import msgspec

from p2pmed.kinds.fields import Day
from p2pmed.kinds.tables import Newest, Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.supply.stockbook.bodies import End, Kept, Move, Moves, StockItem
from p2pmed.values import Value
from p2pmed.wire.codec import Bytes32, Count, OptionalId, Wire

Hlc = Annotated[int, msgspec.Meta(ge=0, le=2**62)]
"""When an entry was written, by its envelope's hybrid clock."""


class _Balance(Wire):
    quantity: Annotated[int, msgspec.Meta(ge=-(2**62), le=2**62)]


class BookRow(Wire):
    """One entry of the book: what moved, by whom, and whether it was taken back."""

    day: Day
    moves: Moves
    by: Bytes32
    """The device that wrote it."""
    hlc: Hlc
    patient: bool
    """Whether it names a patient to the place that wrote it."""
    first: bool
    """As ``StockMove.first``."""
    undone: OptionalId
    """What took it back."""


class _Mark(Wire):
    moves: Count


class CountRow(Wire):
    """When goods were last counted on a shelf."""

    day: Day
    hlc: Hlc
    id: Bytes32


class LotRow(Newest):
    """What the newest writer who saw a lot said of its last day."""

    expiry: Day


class ItemRow(Newest):
    """What a code means."""

    item: StockItem


class LevelRow(Newest):
    """How much a place wants to have."""

    least: Count


_BALANCES: Final = Table("stock_balance", _Balance, b"kb")
"""Key: place 00 kind (1) name 00 item 00 lot 00 gift; no row is a balance of zero."""
MOVED: Final = Table("stock_book", BookRow, b"kn")
"""Key: id of the entry (32)."""
_DAYS: Final = Table("stock_day", _Mark, b"kd")
"""Key: place 00 day (4) + id of the entry (32)."""
COUNTS: Final = Table("stock_count", CountRow, b"kc")
"""Key: as a balance, without the gift."""
LOTS: Final = Table("stock_lot", LotRow, b"kt")
"""Key: item 00 lot."""
ITEMS: Final = Table("stock_item", ItemRow, b"ki")
"""Key: the item's code."""
LEVELS: Final = Table("stock_level", LevelRow, b"kv")
"""Key: place 00 item."""


class Held(Value):
    """So much of one lot and gift at one end."""

    end: End
    item: str
    lot: str
    gift: bytes
    quantity: int


def goods_key(end: End, item: str, lot: str, gift: bytes | None = None) -> bytes:
    """Of a balance; without the gift, what all of them begin with."""
    text = f"{end.place}\0{chr(end.kind)}{end.name}\0{item}\0{lot}\0"
    return text.encode() + (gift or b"")


def read_goods(key: bytes) -> tuple[End, str, str, bytes]:
    """Inverse of ``goods_key``."""
    place, rest = key.split(b"\0", 1)
    name, item, lot, gift = rest[1:].split(b"\0", 3)
    end = End(place=place.decode(), kind=Kept(rest[0]), name=name.decode())
    return end, item.decode(), lot.decode(), gift


def held_in(state: Readable, place: str = "", *, below: bool = False) -> Iterator[Held]:
    """All balances of a place; also of those below it, as a county's. ``""`` with ``below``: all.

    Also those of its waste, losses and patients, and what is on its way there.
    """
    under = ([f"{place}/"] if place else [""]) if below else []
    own = [] if below and not place else [f"{place}\0"]
    for first in (start.encode() for start in own + under):
        for key, row in _BALANCES.scan(state, first):
            end, item, lot, gift = read_goods(first + key)
            yield Held(end, item, lot, gift, row.quantity)


def add(view: View, entry_id: bytes, row: BookRow) -> None:
    """Enter it into the book, once."""
    if MOVED.get(view, entry_id) is not None:
        return
    MOVED.put(view, row, entry_id)
    for place in dict.fromkeys(end.place for move in row.moves for end in _ends(move)):
        day = row.day.to_bytes(4, "big")
        _DAYS.put(view, _Mark(moves=len(row.moves)), f"{place}\0".encode(), day, entry_id)
    _sum(view, row.moves, 1)


def take_back(view: View, entry_id: bytes, by: bytes) -> None:
    """All of an entry goes back; a second time changes no sum."""
    row = MOVED.get(view, entry_id)
    if row is None:
        return
    if not row.undone:
        _sum(view, row.moves, -1)
    undone = min(row.undone or by, by)  # alike in any order
    MOVED.put(view, msgspec.structs.replace(row, undone=undone), entry_id)


def days_of(state: Readable, place: str, since: int = 0) -> Iterator[tuple[int, bytes]]:
    """Day and id of each entry of the book that a place is part of, from a day on, by day."""
    for start in _starts(since):
        for rest, _ in _DAYS.scan(state, f"{place}\0".encode(), start):
            if (day := int.from_bytes((key := start + rest)[:4], "big")) >= since:
                yield day, key[4:]


def _starts(since: int) -> list[bytes]:
    """Prefixes of all days from ``since`` on, and of at most 255 before it."""
    if not 0 < since < 2**16:
        return [b""]
    near = [bytes([0, 0, each]) for each in range(since >> 8, 256)]
    return near + [bytes([0, each]) for each in range(1, 16)]  # a ``Day`` is below 2**20


def _sum(view: View, moves: tuple[Move, ...], sign: int) -> None:
    for move in moves:
        for end, quantity in ((move.source, -move.quantity), (move.target, move.quantity)):
            key = goods_key(end, move.item, move.lot, move.gift)
            row = _BALANCES.get(view, key)
            total = (row.quantity if row else 0) + sign * quantity
            if total:
                _BALANCES.put(view, _Balance(quantity=total), key)
            else:
                _BALANCES.delete(view, key)


def _ends(move: Move) -> tuple[End, End]:
    return move.source, move.target
