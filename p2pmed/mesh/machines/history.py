"""The newest changes of a machine's rows, kept in the ledger's state so that anybody can watch.

Each command that changes rows raises the machine's *revision* by one. Changes are stored in
numbered chunks, and the oldest chunks go when there are too many or they are too large.

A recovery may lose revisions that programs have seen, and a merge brings those of another count.
So revisions then jump to the time in microseconds, above all that either ledger can have given.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Mapping
from typing import Final

import msgspec

from p2pmed.errors import Conflict
from p2pmed.ledger.packed.records import CHANGE_LIST, change_list, changes_in
from p2pmed.ledger.state import Readable, View
from p2pmed.sentences import say

CHUNK_BYTES: Final = 32 * 1024
CHUNKS_MAX: Final = 4_096
BYTES_MAX: Final = 1024 * 1024
DELETING_BYTES_MAX: Final = 4 * BYTES_MAX
"""From edition 10, while the oldest chunk is of a long deletion: that may have 1.4 MB by itself."""

Written = tuple[int, bytes, bytes | None]
"""Revision, key, and the row as it is stored; ``None`` if it was deleted."""
_CHUNK: Final = msgspec.msgpack.Decoder(list[Written])


class Compacted(Conflict):
    """The changes that a watch asks for are no longer kept: read the rows again."""


class _Head(msgspec.Struct, array_like=True):
    revision: int = 0
    floor: int = 0
    """Every change above this revision is kept."""
    first: int = 0
    end: int = 0
    """The chunks are ``first <= number < end``."""
    size: int = 0
    ledger: bytes = b""
    elder: bytes = b""
    """In which ledger the last group ran, and in which one before the last recovery."""
    skipped: tuple[int, int] = (0, 0)
    """That recovery's jump: what lies between was given only in blocks that are lost."""


_HEAD: Final = msgspec.msgpack.Decoder(_Head)


def _decode_chunk(raw: bytes) -> list[Written]:
    return changes_in(raw) if raw.startswith(CHANGE_LIST) else _CHUNK.decode(raw)


class History:
    """The history of the machine whose rows begin with ``prefix``."""

    def __init__(self, state: Readable, prefix: bytes) -> None:
        self._state, self._prefix = state, prefix
        raw = state.get(prefix + b"h")
        self.exists = raw is not None
        self._head = _HEAD.decode(raw) if raw else _Head()
        self._chunks: list[list[Written]] = []
        self._free_space = 0

    @property
    def revision(self) -> int:
        """The number of the last change."""
        return self._head.revision

    @property
    def ledger(self) -> bytes:
        """The id of the ledger that last wrote to this table; empty if none has."""
        return self._head.ledger

    def has_run_in(self, ledger: bytes) -> bool:
        """Whether the last group ran in ``ledger``, or in the successor of that."""
        return ledger in (self._head.ledger, self._head.elder)

    def enter(self, ledger: bytes, written_for: bytes, time_ms: int) -> None:
        """A group is about to run in ``ledger``: jump if that is a successor, or in a merge."""
        head = self._head
        later = max(head.revision + 1, time_ms * 1_000)
        if head.ledger not in (b"", ledger):
            head.floor = max(head.floor, head.skipped[1])
            head.elder, head.skipped, head.revision = head.ledger, (head.revision, later), later
        head.ledger = ledger
        if written_for not in (ledger, head.elder):
            head.floor = head.revision = later

    def add(self, writes: Mapping[bytes, bytes | None]) -> int:
        """Note what one command wrote; its revision."""
        self.add_all((writes,))
        return self._head.revision

    def add_all(self, written: Iterable[Mapping[bytes, bytes | None]]) -> None:
        """Note what several commands wrote, each with its own revision."""
        revision, space = self._head.revision, self._free_space
        chunk = self._chunks[-1] if self._chunks else []
        for writes in written:
            revision += 1
            for key, raw in writes.items():
                if space <= 0:
                    self._chunks.append(chunk := [])
                    space = CHUNK_BYTES
                chunk.append((revision, key, raw))
                space -= len(key) + len(raw or b"") + 16
        self._head.revision, self._free_space = revision, space

    def save(self, view: View, stamp: bytes = b"", *, keeps_new: bool = False) -> None:
        """Store what was added, and delete the oldest chunks beyond the limits.

        With the ``stamp`` of its rows, a chunk is a change list, so the log holds each value once.
        With ``keeps_new`` the added chunks stay whatever their size, and a long deletion longer.
        """
        head, start = self._head, self._prefix + b"r/"
        old_end = head.end if keeps_new else head.end + len(self._chunks)
        for chunk in self._chunks:
            raw = change_list(start, stamp, chunk) if stamp else msgspec.msgpack.encode(chunk)
            view.put(self._key(head.end), raw)
            head.end, head.size = head.end + 1, head.size + len(raw)
        while head.first < old_end and self._is_beyond(BYTES_MAX):
            raw = view.get(self._key(head.first)) or b""
            revision, _, row = _decode_chunk(raw)[-1]
            is_in_deletion = keeps_new and row is None and len(raw) >= CHUNK_BYTES // 2
            if is_in_deletion and not self._is_beyond(DELETING_BYTES_MAX):
                break
            view.delete(self._key(head.first))
            head.floor = max(head.floor, revision)
            head.first, head.size = head.first + 1, head.size - len(raw)
        view.put(self._prefix + b"h", msgspec.msgpack.encode(head))

    def _is_beyond(self, bytes_max: int) -> bool:
        return self._head.size > bytes_max or self._head.end - self._head.first > CHUNKS_MAX

    def forget(self, view: View) -> None:
        """Delete all changes so far, also those that are not saved yet."""
        head = self._head
        for number in range(head.first, head.end):
            view.delete(self._key(number))
        head.floor, head.first, head.size = head.revision, head.end, 0
        self._chunks, self._free_space = [], 0

    def after(self, revision: int, ledger: bytes) -> list[Written]:
        """The next changes above ``revision``, each command's whole. Raises ``Compacted``."""
        head = self._head
        hint = "read() the rows again, and watch after their revision"
        if revision < head.floor:
            text = say("changes up to revision {0} are no longer kept", head.floor)
            raise Compacted(text, hint=hint)
        is_beyond = revision > head.revision and head.ledger not in (b"", ledger)
        if is_beyond or head.skipped[0] < revision < head.skipped[1]:
            raise Compacted("this revision was lost when the network was recovered", hint=hint)
        if revision >= head.revision:
            return []
        numbers = range(head.first, head.end)
        start = bisect_right(numbers, revision, key=lambda number: self._chunk(number)[-1][0])
        found: list[Written] = []
        for number in numbers[start:]:
            chunk = self._chunk(number)
            if found and chunk[0][0] > found[-1][0]:
                break
            found += [each for each in chunk if each[0] > revision]
            if len(found) > len(chunk):  # the rest of a command came; what follows may be cut too
                whole = [each for each in found if each[0] < found[-1][0]]
                if whole:
                    return whole
        return found

    def _chunk(self, number: int) -> list[Written]:
        return _decode_chunk(self._state.get(self._key(number)) or b"")

    def _key(self, number: int) -> bytes:
        return self._prefix + b"c/" + number.to_bytes(8, "big")
