"""Attachments' files that lose what real ones may lose: for the seeded simulator.

Whole files last; what a power cut leaves of a part is any mix of its chunks, zeros and rubbish.
The checks are those of ``storage/shelf.py``, on memory.
"""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from p2pmed.errors import DiskFull
from p2pmed.storage.scratch import Scratch
from p2pmed.wire.chunks import (
    CHUNK_BYTES,
    chunk_count,
    chunk_hash,
    file_name,
    is_tail,
    span,
    split_tail,
    stored_bytes,
)
from p2pmed.wire.hashing import HASH_BYTES


def made_file(content: bytes) -> tuple[bytes, bytes]:
    """The name of a file with this ciphertext, and its bytes with their tail."""
    starts = range(0, len(content), CHUNK_BYTES)
    leaves = [chunk_hash(content[at : at + CHUNK_BYTES]) for at in starts]
    return file_name(len(content), leaves), content + b"".join(leaves)


class SimFiles:
    """``sync.attachments.events.Files`` in memory."""

    def __init__(self, *, capacity_bytes: int = 1 << 40) -> None:
        self.capacity_bytes = capacity_bytes
        self.whole: dict[bytes, tuple[int, bytearray]] = {}
        """By name: length of the ciphertext, and all bytes."""
        self.parts: dict[bytes, tuple[int, bytearray]] = {}

    def _find(self, file: bytes) -> tuple[int, bytearray] | None:
        return self.whole.get(file) or self.parts.get(file)

    def put(self, content: bytes) -> tuple[bytes, int]:
        """A file that was made here: its name and size."""
        name, raw = made_file(content)
        self.whole[name] = len(content), bytearray(raw)
        return name, len(content)

    def held(self) -> dict[bytes, int]:
        """Every whole file, and how long its ciphertext is."""
        return {file: self.whole[file][0] for file in sorted(self.whole)}

    def each_held(self) -> Iterator[tuple[bytes, int]]:
        """See ``Files``."""
        return iter(self.held().items())

    def scratch(self) -> Scratch:
        """See ``Files``."""
        return Scratch()

    def room(self) -> int:
        """See ``Files``."""
        taken = sum(len(raw) for _, raw in (*self.whole.values(), *self.parts.values()))
        return max(0, self.capacity_bytes - taken)

    def begin(self, file: bytes, size: int) -> tuple[bytes, tuple[int, ...]]:
        """See ``Files``."""
        if file not in self.parts:
            if self.room() < stored_bytes(size):
                raise DiskFull("no room on the simulated disk")
            self.parts[file] = size, bytearray(stored_bytes(size))
        tail = self.read(file, size, HASH_BYTES * chunk_count(size))
        if not is_tail(file, size, tail):
            return b"", tuple(range(chunk_count(size)))
        leaves = split_tail(tail)
        missing = [
            index
            for index, leaf in enumerate(leaves)
            if chunk_hash(self.read(file, *span(size, index))) != leaf
        ]
        return tail, tuple(missing)

    def write(self, file: bytes, offset: int, piece: bytes) -> None:
        """See ``Files``."""
        self.parts[file][1][offset : offset + len(piece)] = piece

    def finish(self, file: bytes) -> None:
        """See ``Files``."""
        self.whole[file] = self.parts.pop(file)

    def read(self, file: bytes, offset: int, length: int) -> bytes:
        """See ``Files``."""
        found = self._find(file)
        return bytes(found[1][offset : offset + length]) if found else b""

    def check(self, file: bytes, size: int, first: int, count: int) -> bool:
        """See ``Files``."""
        tail = self.read(file, size, HASH_BYTES * chunk_count(size))
        leaves = split_tail(tail)
        return is_tail(file, size, tail) and all(
            chunk_hash(self.read(file, *span(size, index))) == leaves[index]
            for index in range(first, min(first + count, len(leaves)))
        )

    def doubt(self, file: bytes) -> None:
        """See ``Files``."""
        if file in self.whole:
            self.parts[file] = self.whole.pop(file)

    def drop(self, file: bytes) -> None:
        """See ``Files``."""
        self.whole.pop(file, None)
        self.parts.pop(file, None)

    # --- faults -----------------------------------------------------------------------------

    def crash(self, dice: Random) -> None:
        """Cut the power: of each part some chunks are gone, or never were what they seem."""
        for size, raw in self.parts.values():
            for index in range(chunk_count(size)):
                start, length = span(size, index)
                if dice.randint(0, 2) == 0:
                    raw[start : start + length] = bytes(length)

    def rot(self, dice: Random) -> bool:
        """Let a bit of some whole file flip; whether there was one."""
        if not self.whole:
            return False
        _, raw = self.whole[dice.choice(sorted(self.whole))]
        raw[dice.randint(0, len(raw) - 1)] ^= 1 << dice.randint(0, 7)
        return True
