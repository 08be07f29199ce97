"""Two nodes find out which transactions only one of them has, without telling all.

Range-based set reconciliation, compatible with Negentropy protocol version 1. One side asks, the
other answers; both say fingerprints of ranges of their sets. A range whose fingerprints differ is
divided, or told item by item once it is small. So equal sets cost one small message each way, and
a few differences among a million a few kilobytes.

Rule: nothing is believed of what a peer says but which ids it has. The sum in a fingerprint does
not withstand a member who can choose ids (they would have to be ground out): the hash chains of
author logs are the authority, and this finds what they do not say.

Implements ``spec/reconciliation.md``. Not here: whose turn it is, and what is done about
a difference (``replica/network/reconciliation.py``).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from p2pmed.errors import LocalProtocolError, RemoteProtocolError
from p2pmed.replica.reconciliation.items import FINGERPRINT_BYTES, ItemSet, varint
from p2pmed.values import MutableStruct, field

VERSION: Final = 0x61
SKIP, FINGERPRINT, ID_LIST = 0, 1, 2
"""How a range is told."""
BUCKETS: Final = 16
FRAME_BYTES_MIN: Final = 4_096
FRAME_SPARE_BYTES: Final = 200
"""Room for the fingerprint of all that did not fit."""
INFINITY: Final = 2**64 - 1
_ID_BYTES: Final = 32

Bound = tuple[int, bytes]
"""Timestamp and beginning of an id: where a range ends, itself not in it."""
_END: Final[Bound] = (INFINITY, b"")


class Difference(MutableStruct):
    """What one answer told the asking side.

    Where a frame was too small for an answer, a later one may tell an id again.
    """

    next: bytes | None
    """The next message to the other side; ``None`` when all is known."""
    have: list[bytes] = field(default_factory=list)
    """Ids that only this side has."""
    need: list[bytes] = field(default_factory=list)
    """Ids that only the other side has."""


class _Reader:
    """One message, from the front. Raises ``RemoteProtocolError`` where it ends too soon."""

    def __init__(self, raw: bytes) -> None:
        self._raw = raw
        self._at = 0
        self._timestamp = 0

    def __bool__(self) -> bool:
        return self._at < len(self._raw)

    def take(self, size: int) -> bytes:
        end = self._at + size
        if end > len(self._raw):
            raise RemoteProtocolError("a reconciliation message that ends too soon")
        found = self._raw[self._at : end]
        self._at = end
        return found

    def number(self) -> int:
        found = 0
        while True:
            digit = self.take(1)[0]
            found = found << 7 | digit & 127
            if found > INFINITY:
                raise RemoteProtocolError("a number beyond 64 bits in a reconciliation message")
            if digit < 128:
                return found

    def bound(self) -> Bound:
        step = self.number()
        self._timestamp = min(INFINITY, self._timestamp + step - 1) if step else INFINITY
        size = self.number()
        if size > _ID_BYTES:
            raise RemoteProtocolError("a bound that is longer than an id")
        return self._timestamp, self.take(size)


class _Writer:
    """Ranges as bytes; a timestamp is told as its distance from the one before."""

    def __init__(self) -> None:
        self._timestamp = 0

    def range(self, bound: Bound, mode: int, payload: bytes = b"") -> bytes:
        timestamp, prefix = bound
        step = 0 if timestamp == INFINITY else timestamp - self._timestamp + 1
        self._timestamp = timestamp
        return b"".join((varint(step), varint(len(prefix)), prefix, varint(mode), payload))


class Reconciler:
    """One side of one session over an unchanging set."""

    def __init__(self, items: ItemSet, *, frame_bytes_max: int = 0) -> None:
        """``frame_bytes_max`` bounds what this side says at once; 0 for no bound."""
        if 0 < frame_bytes_max < FRAME_BYTES_MIN:
            raise LocalProtocolError(f"a frame of less than {FRAME_BYTES_MIN} bytes")
        self._items = items
        self._free_space = frame_bytes_max - FRAME_SPARE_BYTES if frame_bytes_max else 1 << 62

    def open(self) -> bytes:
        """The asking side's first message."""
        return bytes((VERSION,)) + self._divided(_Writer(), 0, len(self._items), _END)

    def answer(self, query: bytes) -> bytes:
        """The answering side's reply. Raises ``RemoteProtocolError`` for what is no message.

        To another version it answers with its own, alone.
        """
        if not query or not 0x60 <= query[0] <= 0x6F:
            raise RemoteProtocolError("no reconciliation message")
        if query[0] != VERSION:
            return bytes((VERSION,))
        return self._ranges(query, None)

    def take(self, reply: bytes) -> Difference:
        """What the reply tells the asking side. Raises ``RemoteProtocolError``."""
        if not reply or reply[0] != VERSION:
            raise RemoteProtocolError("a reconciliation message of another version")
        found = Difference(None)
        said = self._ranges(reply, found)
        if len(said) > 1:
            found.next = said
        return found

    def _ranges(self, message: bytes, found: Difference | None) -> bytes:
        """Go through the other side's ranges; ``found`` is what the asking side collects."""
        reader, writer = _Reader(message[1:]), _Writer()
        out = bytearray((VERSION,))
        at, last, skipped = 0, (0, b""), False
        while reader:
            bound, mode = reader.bound(), reader.number()
            end = self._items.find(at, _key(bound))
            part = b""
            if mode == FINGERPRINT:
                theirs = reader.take(FINGERPRINT_BYTES)
                differs = theirs != self._items.fingerprint(at, end)
            elif mode == ID_LIST:
                ids = _ids(reader)
                differs = found is None
                if found is not None:
                    _compare(found, self._items.ids(at, end), ids)
            elif mode == SKIP:
                differs = False
            else:
                raise RemoteProtocolError("a range of an unknown mode")
            if differs and skipped:
                part = writer.range(last, SKIP)
            skipped = not differs
            if differs and mode == FINGERPRINT:
                part += self._divided(writer, at, end, bound)
            elif differs:
                announced, end = self._listed(writer, at, end, bound, len(out))
                out += part + announced
                part = b""
            if len(out) + len(part) > self._free_space:
                rest = self._items.fingerprint(end, len(self._items))
                return bytes(out + writer.range(_END, FINGERPRINT, rest))
            out += part
            at, last = end, bound
        return bytes(out)

    def _listed(
        self, writer: _Writer, start: int, end: int, bound: Bound, size: int
    ) -> tuple[bytes, int]:
        """Ids of a range, as many as the frame has room for; where they end."""
        fits = max(0, -(-(self._free_space - size + 1) // _ID_BYTES))
        if end - start > fits:
            end = start + fits
            key = self._items.key(end)
            bound = int.from_bytes(key[:8], "big"), key[8:]
        return writer.range(bound, ID_LIST, _list(self._items.ids(start, end))), end

    def _divided(self, writer: _Writer, start: int, end: int, bound: Bound) -> bytes:
        """A range that differs: its ids if they are few, else fingerprints of its parts."""
        count = end - start
        if count < 2 * BUCKETS:
            return writer.range(bound, ID_LIST, _list(self._items.ids(start, end)))
        parts = []
        for number in range(BUCKETS):
            after = start + count // BUCKETS + (number < count % BUCKETS)
            edge = bound if after == end else self._edge(after)
            parts.append(writer.range(edge, FINGERPRINT, self._items.fingerprint(start, after)))
            start = after
        return b"".join(parts)

    def _edge(self, index: int) -> Bound:
        """The shortest bound between an item and the one before it."""
        before, key = self._items.key(index - 1), self._items.key(index)
        timestamp = int.from_bytes(key[:8], "big")
        if before[:8] != key[:8]:
            return timestamp, b""
        same = next(at for at in range(8, len(key)) if before[at] != key[at])
        return timestamp, key[8 : same + 1]


def _key(bound: Bound) -> bytes:
    timestamp, prefix = bound
    return timestamp.to_bytes(8, "big") + prefix.ljust(_ID_BYTES, b"\0")


def _list(ids: Sequence[bytes]) -> bytes:
    return varint(len(ids)) + b"".join(ids)


def _ids(reader: _Reader) -> list[bytes]:
    joined = reader.take(reader.number() * _ID_BYTES)
    return [joined[at : at + _ID_BYTES] for at in range(0, len(joined), _ID_BYTES)]


def _compare(found: Difference, ours: list[bytes], theirs: list[bytes]) -> None:
    known = set(theirs)
    found.have += [each for each in ours if each not in known]
    mine = set(ours)
    found.need += [each for each in dict.fromkeys(theirs) if each not in mine]
