"""Epochs of a ledger: who decides now, who decides next, and who decided at which height.

A ledger is a sequence of epochs. An epoch ends with a *seal*: the block whose execution leaves a
next epoch in the state. The first block of the next epoch has the height above the seal, the
seal's digest as its parent, and starts again at view (or term) 1. In force is what is *decided*,
never what is merely executed: a seal that is undone by another branch changes nobody's quorum.

Rule: two rows of the state say who decides, so that every node's state machine sees the same
seats: ``00 65`` holds the epoch of the last executed block, ``00 6e`` the next one, which stands
from the seal until the first block above it. ``00 67`` names the engine, and ``00 62`` the last
headers, by which a node that joins proves that it has caught up. ``00 72`` names the rules in
force once they are not the genesis' any more, ``00 73`` those of the next epoch. Beside the state,
each node keeps for every ledger at which height each epoch began: what a block of the past is
checked against.

Byte-exact: ``spec/block.md``, section 9.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import Final

from p2pmed.ledger.state import Readable, View
from p2pmed.quorum.certificate import Epoch
from p2pmed.wire import codec
from p2pmed.world import Disk, Space

_EPOCH: Final = b"\x00e"
_NEXT: Final = b"\x00n"
_ENGINE: Final = b"\x00g"
_RULES: Final = b"\x00r"
_NEXT_RULES: Final = b"\x00s"
_BLOCK: Final = b"\x00b"
BLOCKS_NOTED: Final = 1_024
"""Headers remembered in the state: a node that joins has caught up to one of them."""
EPOCH_ROW: Final = b"epoch"
"""META row, before a ledger's id and the height of the first block of an epoch."""


def epoch_of(state: Readable) -> Epoch | None:
    """The epoch of the last executed block; ``None`` before the first (see the genesis)."""
    raw = state.get(_EPOCH)
    return None if raw is None else _decoded(raw)


@lru_cache(maxsize=16)
def _decoded(raw: bytes) -> Epoch:
    """Each block asks for it several times."""
    return codec.decode(raw, Epoch)


def next_epoch_of(state: Readable) -> Epoch | None:
    """The epoch that follows, if ``state`` is that after a seal."""
    raw = state.get(_NEXT)
    return None if raw is None else codec.decode(raw, Epoch)


def seal(view: View, following: Epoch) -> None:
    """Let the block in execution be the last of its epoch; ``following`` was checked."""
    view.put(_NEXT, codec.encode(following))


def rules_of(state: Readable, first: bytes) -> bytes:
    """The rules of the last executed block; ``first`` are those of the genesis."""
    return state.get(_RULES) or first


def next_rules_of(state: Readable, first: bytes) -> bytes:
    """The rules of the next block on ``state``."""
    return state.get(_NEXT_RULES) or rules_of(state, first)


def seal_rules(view: View, rules: bytes) -> None:
    """Let the next epoch, which ``seal`` names, be judged by ``rules``."""
    view.put(_NEXT_RULES, rules)


def begin(view: View, epoch: Epoch, engine: str) -> None:
    """The block in execution is of ``epoch``; if it is the first, nothing is next any more."""
    if epoch_of(view) != epoch:
        view.put(_EPOCH, codec.encode(epoch))
        view.put(_ENGINE, engine.encode("ascii"))
        if view.get(_NEXT) is not None:
            view.delete(_NEXT)
        _begin_rules(view, epoch)


def _begin_rules(view: View, epoch: Epoch) -> None:
    """The rules of this epoch; a ledger's first are its genesis', whatever state it inherited."""
    rules = view.get(_NEXT_RULES)
    if rules is not None:
        view.delete(_NEXT_RULES)
    if epoch.number == 0:
        if view.get(_RULES) is not None:
            view.delete(_RULES)
    elif rules is not None:
        view.put(_RULES, rules)


def engine_of(state: Readable) -> str:
    """``bft`` or ``raft``; empty before the first block."""
    return (state.get(_ENGINE) or b"").decode("ascii")


def note_block(view: View, height: int, digest: bytes) -> None:
    """Remember a decided header, to prove later that this device holds the chain so far."""
    view.put(noted_key(height), height.to_bytes(8, "big") + digest)


def noted_key(height: int) -> bytes:
    """The state's key for the header at ``height``."""
    return _BLOCK + (height % BLOCKS_NOTED).to_bytes(2, "big")


def noted_block(state: Readable, height: int) -> bytes | None:
    """Digest of the header at ``height``, if it is among the last ones below this state."""
    raw = state.get(noted_key(height))
    return raw[8:] if raw is not None and int.from_bytes(raw[:8], "big") == height else None


class Epochs:
    """At which height each epoch of one ledger began, as the disk keeps it."""

    def __init__(self, disk: Disk, first: Epoch) -> None:
        self._disk = disk
        self._first = first
        self._prefix = EPOCH_ROW + first.ledger

    def at(self, height: int) -> Epoch:
        """Who decides the block at ``height``, as far as seals are known."""
        key = self._prefix + height.to_bytes(8, "big")
        rows = self._disk.scan(Space.META, self._prefix, key + b"\x00", limit=1, reverse=True)
        return codec.decode(rows[0][1], Epoch) if rows else self._first

    def numbered(self, number: int) -> Epoch | None:
        """The epoch with this number, or ``None`` if it has not begun as far as is known."""
        if number == self._first.number:
            return self._first
        return next((epoch for _, epoch in self._rows() if epoch.number == number), None)

    def begun_at(self, number: int) -> int | None:
        """The height of the first block of this epoch, or ``None``: one above a seal, but 1."""
        if number == self._first.number:
            return 1
        return next((height for height, epoch in self._rows() if epoch.number == number), None)

    def beginnings(self) -> list[int]:
        """The heights at which epochs after the first began, rising."""
        return sorted(height for height, _ in self._rows())

    def _rows(self) -> Iterator[tuple[int, Epoch]]:
        """The epochs after the first, newest first."""
        end = self._prefix + b"\xff" * 9
        while rows := self._disk.scan(Space.META, self._prefix, end, limit=16, reverse=True):
            for key, raw in rows:
                yield int.from_bytes(key[-8:], "big"), codec.decode(raw, Epoch)
            end = rows[-1][0]

    def stage(self, epoch: Epoch, height: int) -> None:
        """``epoch`` decides from ``height`` on: the seal below it is stored in this commit."""
        self._disk.stage(Space.META, self._prefix + height.to_bytes(8, "big"), codec.encode(epoch))
