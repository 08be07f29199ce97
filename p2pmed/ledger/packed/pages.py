"""Pack an application's table rows into sorted, indexed pages of the ledger's key-value state."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

from p2pmed.errors import CorruptRow
from p2pmed.ledger.packed.records import Writes
from p2pmed.ledger.state import Readable, View
from p2pmed.values import MutableStruct
from p2pmed.world import LONG_ROWS, Space

PAGES: Final = LONG_ROWS + b"p"
_FIRST_KEYS: Final = b"\x00i"
PAGE_BYTES_MAX: Final = 32 * 1024
"""Of keys and values. A larger page is cut into pages of half this size."""
PART_BYTES: Final = 2 * 1024
"""About so much of a cached page is decoded to read one row."""

Page = dict[bytes, bytes]
_PAGE: Final = msgspec.msgpack.Decoder(Page)
_ITEMS: Final = msgspec.msgpack.Decoder(list[bytes])
_encode: Final = msgspec.msgpack.Encoder().encode
_MAP_16, _ARRAY_32 = 0xDE, b"\xdd"


def required_row(stored: Readable, key: bytes) -> bytes:
    """Read a stored page or write-log piece, and raise ``CorruptRow`` if it is missing."""
    if (raw := stored.get(key)) is None:
        raise CorruptRow(Space.STATE.name, key)
    return raw


def decode_page(raw: bytes) -> Page:
    """The rows of a page, in key order."""
    return _PAGE.decode(raw)


def split_page(raw: bytes) -> tuple[list[bytes], list[bytes]]:
    """Cut a page into parts that can be decoded alone; return their first keys, and the parts.

    The map is read as an array of twice its length. A page has under 65,536 rows.
    """
    is_short = raw[0] != _MAP_16
    count = raw[0] & 0x0F if is_short else int.from_bytes(raw[1:3], "big")
    items = decode_part(_ARRAY_32 + (2 * count).to_bytes(4, "big") + raw[1 if is_short else 3 :])
    step = 2 * (count * PART_BYTES // len(raw) + 1)
    return items[::step], [_encode(items[at : at + step]) for at in range(0, len(items), step)]


def decode_part(part: bytes) -> list[bytes]:
    """The rows of a part of a page: each key, followed by its value."""
    return _ITEMS.decode(part)


class PageCounts(MutableStruct, array_like=True):
    """Counters for storage pages: how many were ever allocated, and their current total bytes."""

    made: int = 0
    size_bytes: int = 0


class PageIndex:
    """An immutable index of the row pages: each page's first key and number, in key order."""

    def __init__(self, first_keys: list[bytes], numbers: list[bytes]) -> None:
        self.first_keys, self.numbers = first_keys, numbers

    @classmethod
    def read(cls, stored: Readable) -> PageIndex:
        """Load the index of the row pages from a ledger's stored state."""
        found = sorted((first, key[len(_FIRST_KEYS) :]) for key, first in stored.scan(_FIRST_KEYS))
        return cls([first for first, _ in found], [number for _, number in found])

    def place_of(self, key: bytes) -> int:
        """The position of the page to which ``key`` belongs; 0 also if there are no pages."""
        return max(0, bisect_right(self.first_keys, key) - 1)

    def end_of(self, place: int) -> bytes | None:
        """The first key of the next page; ``None`` after the last."""
        return self.first_keys[place + 1] if place + 1 < len(self.first_keys) else None


def merge(
    stored: View, index: PageIndex, counts: PageCounts, keys: Sequence[bytes], writes: Writes
) -> PageIndex:
    """Merge the writes for the sorted ``keys`` into the stored pages; return the new index."""
    index, at = PageIndex([*index.first_keys], [*index.numbers]), 0
    while at < len(keys):
        place = index.place_of(keys[at])
        following = index.end_of(place)
        end = len(keys) if following is None else bisect_left(keys, following, at)
        _rewrite(stored, index, counts, place, {key: writes[key] for key in keys[at:end]})
        at = end
    return index


def _rewrite(
    stored: View, index: PageIndex, counts: PageCounts, place: int, writes: Writes
) -> None:
    """Replace one page by as many as its rows now need; the first keeps its number."""
    old: Page = {}
    numbers = index.numbers[place : place + 1]
    for number in numbers:
        old = decode_page(raw := required_row(stored, PAGES + number))
        counts.size_bytes -= len(raw)
        stored.delete(PAGES + number)
        stored.delete(_FIRST_KEYS + number)
    pages = _cut({**old, **writes})
    for position, page in enumerate(pages):
        put = stored.put
        if position == len(numbers):
            numbers.append(counts.made.to_bytes(8, "big"))
            counts.made, put = counts.made + 1, stored.add
        put(PAGES + numbers[position], raw := msgspec.msgpack.encode(page))
        put(_FIRST_KEYS + numbers[position], next(iter(page)))
        counts.size_bytes += len(raw)
    index.first_keys[place : place + 1] = [next(iter(page)) for page in pages]
    index.numbers[place : place + 1] = numbers[: len(pages)]


def _cut(changed: Mapping[bytes, bytes | None]) -> list[Page]:
    """The rows that are not deleted, as pages."""
    rows = {key: value for key in sorted(changed) if (value := changed[key]) is not None}
    if sum(map(len, rows)) + sum(map(len, rows.values())) <= PAGE_BYTES_MAX:
        return [rows] if rows else []
    pages: list[Page] = []
    space = 0
    for key, value in rows.items():
        size = len(key) + len(value)
        if size > space:
            pages.append({})
            space = PAGE_BYTES_MAX // 2
        pages[-1][key] = value
        space -= size
    return pages
