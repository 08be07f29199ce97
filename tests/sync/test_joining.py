"""Beginning with a snapshot: what a liar gives counts for nothing, and what is here is kept."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from p2pmed.consensus.interface import Block, Header
from p2pmed.engine import Instant
from p2pmed.ledger import lthash
from p2pmed.ledger.block import BlockBody, Summary, content_hash, tips_root
from p2pmed.ledger.block_order import Ordering
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.parts import PartRef, pack
from p2pmed.ledger.stored_blocks import StoredBlock, StoredRows
from p2pmed.replica.transfer.snapshot_client import Blame, Joining
from p2pmed.replica.transfer.snapshot_server import (
    HOLD_MS,
    ExecutedLedger,
    Giving,
    OrderRequest,
    Orders,
    Outline,
    OutlineAsk,
    PartAsk,
    PartRows,
)
from p2pmed.replica.transfer.state_parts import Gathering
from p2pmed.storage.memory import MemoryDisk
from p2pmed.wire import codec
from p2pmed.wire.hashing import hash_bytes

LEDGER, NETWORK = bytes([7]) * 32, bytes(32)
HONEST, LIAR, OTHER = (bytes([number]) * 32 for number in (1, 2, 3))
ROWS = {hash_bytes(bytes([n % 256, n // 256])): bytes([n % 256]) * 30 for n in range(3_000)}


def _giving(rows: dict[bytes, bytes]) -> Giving:
    """A peer whose state after block 1 has these rows."""
    disk = MemoryDisk()
    state = StoredRows(disk, LEDGER)
    for key, value in rows.items():
        state.write(key, value)
    standing = ExecutedLedger(LEDGER, 1, state)
    return Giving(disk=disk, logs=AuthorLogs(disk, NETWORK), home=lambda: standing)


def _block() -> StoredBlock:
    """Block 1, which orders nothing and commits to ``ROWS``."""
    total = lthash.changed(lthash.EMPTY, [(key, None, value) for key, value in ROWS.items()])
    none = merkle_root([])
    summary = Summary(
        version=1, clock=1, time=1, tips=tips_root(()), entries=none, count=0, verdicts=none,
        state=lthash.state_root(total),
    )  # fmt: skip
    header = Header(
        version=1, ledger=LEDGER, epoch=0, view=1, height=1, parent=LEDGER, parent_view=0,
        proposer=0, content=content_hash(summary),
    )  # fmt: skip
    return StoredBlock(block=Block(header, codec.encode(BlockBody(summary=summary, tips=()))))


class Story:
    """A node that begins, and peers who answer it at once."""

    def __init__(self, peers: dict[bytes, Giving], own: dict[bytes, bytes] | None = None) -> None:
        self.disk = MemoryDisk()
        self.peers = peers
        self.asked: dict[bytes, int] = dict.fromkeys(peers, 0)
        self.state = StoredRows(self.disk, LEDGER)
        for key, value in (own or {}).items():
            self.state.write(key, value)
        self.joining = self.begin()
        self.now = 0

    def begin(self) -> Joining:
        """One attempt; what an earlier one fetched is on the disk."""
        gathered = Gathering(
            disk=self.disk,
            logs=AuthorLogs(self.disk, NETWORK),
            line=[(LEDGER, 0)],
            block_at=lambda _, height: _block() if height == 1 else None,
            own=self.state.rows,
            executed=0,
        )
        joining = Joining(gathered, 0)
        for peer in self.peers:
            joining.up(peer)
        return joining

    def play(self, turns: int = 400) -> list[bytes]:
        """Until the state is proven; who was blamed."""
        blamed = []
        for _ in range(turns):
            self.now += 100
            try:
                if self.joining.proven() is not None:
                    return blamed
                for peer, ask in self.joining.turn(Instant(self.now)):
                    self.asked[peer] += 1
                    answer = self.peers[peer].answer(ask, Instant(self.now))
                    if isinstance(ask, OrderRequest):
                        empty = Ordering(height=1, ids=b"", owners=b"", refused=())
                        answer = Orders(ledger=LEDGER, orders=(empty,))
                    self.joining.hear(peer, answer, Instant(self.now))  # type: ignore[arg-type]
            except Blame as blame:
                blamed.append(blame.peer)
                self.joining.down(blame.peer)
        pytest.fail("the state was not proven")


def test_a_state_comes_from_several_peers() -> None:
    """Each gives some parts, and their sum is the one in the block."""
    story = Story({HONEST: _giving(ROWS), OTHER: _giving(ROWS)})
    assert story.play() == []
    assert min(story.asked.values()) > 1


@pytest.mark.promise("threats.md", "false heights, bad blocks")
def test_a_poisoned_state_is_refused_and_the_old_one_kept() -> None:
    """One row differs: who told of it is blamed, and another peer's state is taken."""
    false = {**ROWS, next(iter(ROWS)): b"forged"}
    story = Story({LIAR: _giving(false), HONEST: _giving(ROWS)}, own={b"old": b"row"})
    assert story.play() == [LIAR]
    assert list(story.state.scan(b"")) == [(b"old", b"row")]


class Crossed(Giving):
    """Tells the right rows in two parts, each of which has every other row."""

    def answer(self, ask: Any, now: Instant) -> Any:
        rows = sorted(ROWS.items())
        parts = {hash_bytes(raw): raw for raw in (pack(rows[::2]), pack(rows[1::2]))}
        if isinstance(ask, PartAsk):
            return PartRows(hash=ask.part.hash, part=parts.get(ask.part.hash, b""))
        if not isinstance(ask, OutlineAsk):
            return super().answer(ask, now)
        starts = (b"", rows[1][0])
        told = tuple(PartRef(start=at, hash=name) for at, name in zip(starts, parts, strict=True))
        return Outline(ledger=LEDGER, height=1, start=b"", parts=told, following=b"")


@pytest.mark.promise("threats.md", "false heights, bad blocks")
def test_parts_that_reach_into_each_other_are_refused() -> None:
    """Their sum is right, and yet putting one in place would delete rows of the other."""
    disk = MemoryDisk()
    liar = Crossed(disk=disk, logs=AuthorLogs(disk, NETWORK), home=lambda: None)
    story = Story({LIAR: liar, HONEST: _giving(ROWS)})
    assert story.play() == [LIAR]


def test_a_state_that_left_with_its_giver_is_not_waited_for() -> None:
    """It told which parts there are, and went; the others hold another state, and give that."""
    later = _giving({**ROWS, next(iter(ROWS)): b"later"})
    story = Story({OTHER: later})
    ((_, ask),) = story.joining.turn(Instant(0))
    assert isinstance(ask, OutlineAsk)
    story.joining.hear(OTHER, later.answer(ask, Instant(0)), Instant(0))  # type: ignore[arg-type]
    story.joining.down(OTHER)
    story.peers, story.asked = {HONEST: _giving(ROWS)}, {HONEST: 0}
    story.joining.up(HONEST)
    assert story.play() == []


def test_what_was_fetched_is_not_fetched_again() -> None:
    """A restart in the middle costs the outline, not the parts."""
    story = Story({HONEST: _giving(ROWS)})
    story.play()
    asked = story.asked[HONEST]
    story.joining = story.begin()
    story.play()
    assert story.asked[HONEST] - asked < asked // 2


def test_parts_of_the_own_old_state_are_not_fetched() -> None:
    """Who was away for a while asks for what changed."""
    fresh = Story({HONEST: _giving(ROWS)})
    fresh.play()
    key = next(iter(ROWS))
    story = Story({HONEST: _giving(ROWS)}, own={**ROWS, key: b"older"})
    story.play()
    assert story.asked[HONEST] < fresh.asked[HONEST]


def _moved_on() -> Callable[..., int]:
    """Asks a node that is at height 1 for the first question and at 2 afterwards."""
    state = StoredRows(MemoryDisk(), LEDGER)
    heights = iter([1, *[2] * 1_000])
    disk = MemoryDisk()
    giving = Giving(
        disk=disk,
        logs=AuthorLogs(disk, NETWORK),
        home=lambda: ExecutedLedger(LEDGER, next(heights), state),
    )

    def told(height: int, now: int, start: bytes = b"", reader: bytes = HONEST) -> int:
        if giving.deadline is not None and giving.deadline <= now:
            giving.on_deadline(Instant(now))
        ask = OutlineAsk(ledger=LEDGER, height=height, start=start)
        answer = giving.answer(ask, Instant(now), reader)
        assert isinstance(answer, Outline)
        return answer.height

    return told


def test_only_who_reads_on_keeps_a_state_from_growing_old() -> None:
    """Who executed more already asks again and again, and is told of a later one in the end."""
    told, half = _moved_on(), HOLD_MS // 2
    heights = [told(0, 0), told(1, half, b"next page"), told(0, 2 * half), told(0, 3 * half)]
    assert heights == [1, 1, 1, 2]


def test_no_reader_ends_the_transfer_of_another() -> None:
    """One asks for a later state, and the first reads on in its own."""
    told = _moved_on()
    assert [told(0, 0), told(1, 1, reader=LIAR), told(1, 2, b"next page")] == [1, 2, 1]


def test_who_cannot_execute_on_from_the_held_state_is_told_of_a_later_one_at_once() -> None:
    """It begins with the height that it has executed."""
    told = _moved_on()
    assert [told(0, 0), told(0, 1), told(1, 2), told(1, 3)] == [1, 1, 2, 2]
