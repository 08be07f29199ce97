"""What the files of each member take of the nodes' room, and what they may.

Rule: room that nobody else asks for is anybody's. But the last tenth of a node is for members
that take less than an equal share of it, and to win that tenth back the node deletes copies of
those that take more. So who floods the mesh with files displaces its own, down to one copy each.

All nodes judge alike: what a node holds it tells, and whose a file is the ledger knows. What a
member stores on its own disk is its own affair, up to the cap.
Implements ``spec/attachments.md``, section 9.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from p2pmed.values import MutableStruct, Value, field
from p2pmed.wire.chunks import stored_bytes

SPARE: Final = 10
"""A node with less than this part of its room free is pressed."""


class Wish(Value):
    """A file that somebody wants."""

    size: int
    """Of its sealed bytes."""
    copies: int
    author: bytes = b""
    """The device that added it; empty in a home that did not note it."""

    def packed(self) -> bytes:
        """As a row."""
        return self.size.to_bytes(8, "big") + bytes([self.copies]) + self.author

    @classmethod
    def unpacked(cls, raw: bytes) -> Wish:
        """From a row."""
        return cls(int.from_bytes(raw[:8], "big"), raw[8], raw[9:])


class _Used(MutableStruct):
    """Bytes on one node."""

    all: int = 0
    by: dict[bytes, int] = field(default_factory=dict)


_NOTHING: Final = _Used()


class Shares:
    """Counts for all nodes at once; ``wanted`` are the files that count."""

    def __init__(self, wanted: Mapping[bytes, Wish]) -> None:
        self._wanted = wanted
        self._files: dict[bytes, int] = {}
        """By member: files that somebody wants."""
        self._used: dict[bytes, _Used] = {}

    # --- what changes -----------------------------------------------------------------------

    def want(self, file: bytes, count: int = 1) -> None:
        """``file`` is now among ``wanted``; with -1, it is about to go."""
        _add(self._files, self._wanted[file].author, count)

    def came(self, node: bytes, file: bytes, count: int = 1) -> None:
        """``node`` holds ``file``; with -1, no more."""
        wish = self._wanted.get(file)
        if wish is None:
            return
        size = count * stored_bytes(wish.size)
        used = self._used.setdefault(node, _Used())
        used.all += size
        _add(used.by, wish.author, size)
        if not used.all:
            del self._used[node]

    # --- what follows -----------------------------------------------------------------------

    def takes(self, node: bytes, author: bytes, size: int, space: int) -> bool:
        """Whether ``node``, with ``space`` bytes left, has some for ``size`` more of ``author``."""
        used = self._used.get(node, _NOTHING)
        spare = (used.all + space) // SPARE
        if self._exceeds(used, author, size, space):
            return space - size >= spare  # else what is deleted would come back at once
        return space >= size and (space >= spare or len(self._files) > 1)

    def has_files(self, author: bytes) -> bool:
        """Whether ``author`` has added a file that is still wanted."""
        return author in self._files

    def used(self, node: bytes, author: bytes) -> int:
        """Bytes that the files of ``author`` take on ``node``."""
        return self._used.get(node, _NOTHING).by.get(author, 0)

    def is_over(self, node: bytes, author: bytes, space: int) -> bool:
        """Whether ``author`` takes more of ``node`` than its share."""
        return bool(author) and self._exceeds(self._used.get(node, _NOTHING), author, 0, space)

    def _exceeds(self, used: _Used, author: bytes, size: int, space: int) -> bool:
        members = len(self._files)
        return members > 1 and (used.by.get(author, 0) + size) * members > used.all + space


def _add(table: dict[bytes, int], key: bytes, count: int) -> None:
    table[key] = table.get(key, 0) + count
    if not table[key]:
        del table[key]
