"""Fetch missed consensus blocks from peers, and serve blocks to peers that have fallen behind.

Peers claim heights. One that claims more is asked at a time, from the local height upward.
A block may be proven by a descendant only. Where a page ends before that descendant, its blocks
are kept *loose* in memory, and the same peer is asked for more; they count for nothing until the
proof has come. ``proofs.ChainWalk`` verifies them.

A false claim or a silent peer costs one request: its claim is forgotten until it claims again.
The caller encodes the messages and stores the blocks. ``spec/chains.md``, sections 2 to 4.
Blocks travel in pages. Both nodes and ``Member`` use this module.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from p2pmed.engine import Instant
from p2pmed.values import Value

PAGE_BLOCKS_MAX: Final = 64


def block_page[BlockT](
    blocks: Iterable[BlockT],
    bytes_max: int,
    size_of: Callable[[BlockT], int],
    is_certified: Callable[[BlockT], bool],
) -> tuple[BlockT, ...]:
    """Select the blocks for one catch-up response, ending at a certified block if any.

    Blocks are added while it is smaller than ``bytes_max``, so the last may go beyond that.
    """
    page: list[BlockT] = []
    size = proven = 0
    for block in blocks:
        page.append(block)
        size += size_of(block)
        if is_certified(block):
            proven = len(page)
        if size >= bytes_max or len(page) >= PAGE_BLOCKS_MAX:
            break
    return tuple(page[: proven or None])


class AnswerTimeouts[PeerT]:
    """Adaptive request timeouts: twice each peer's last response time, within fixed bounds."""

    def __init__(self, least_ms: int, most_ms: int) -> None:
        self._least_ms, self._most_ms = least_ms, most_ms
        self._requested_at: dict[PeerT, Instant] = {}
        self._timeouts: dict[PeerT, int] = {}

    def begin(self, peer: PeerT, now: Instant) -> Instant:
        """Record that a catch-up request was sent to a peer, and return when it times out."""
        self._requested_at[peer] = now
        return Instant(now + self._timeouts.get(peer, self._least_ms))

    def end(self, peer: PeerT, now: Instant) -> None:
        """Record how long a peer took to answer, also if its request had timed out."""
        if peer in self._requested_at:
            took = now - self._requested_at[peer]
            self._timeouts[peer] = max(self._least_ms, min(2 * took, self._most_ms))

    def forget(self, peer: PeerT) -> None:
        """Drop what is known of a peer that has gone."""
        self._requested_at.pop(peer, None)
        self._timeouts.pop(peer, None)


class LooseLimits(Value):
    """Limits on the fetched blocks that are buffered until a certificate proves them final."""

    blocks: int
    size: int
    """In bytes."""


class BlockFetcher[PeerT, BlockT]:
    """Chooses the peer to ask for the next blocks of one log."""

    def __init__(
        self, timeouts: AnswerTimeouts[PeerT], limits: LooseLimits, size_of: Callable[[BlockT], int]
    ) -> None:
        self._timeouts, self._limits, self._size_of = timeouts, limits, size_of
        self.claims: dict[PeerT, int] = {}
        """The height that each peer claims; the caller adds to it. The first is asked first."""
        self.asked: PeerT | None = None
        self.deadline: Instant | None = None
        """When the request to ``asked`` times out."""
        self._loose: list[BlockT] = []
        self._loose_from: PeerT | None = None

    def ask(self, height: int, now: Instant) -> tuple[PeerT, int] | None:
        """Choose the peer to ask for blocks now, and the height after which they begin."""
        if self.asked is not None:
            return None
        ahead = [peer for peer, claim in self.claims.items() if claim > height]
        if not ahead:
            return None
        peer = self._loose_from
        if peer is None or peer not in ahead:
            peer, self._loose = ahead[0], []
        self.asked, self.deadline = peer, self._timeouts.begin(peer, now)
        return peer, height + len(self._loose)

    def receive(
        self,
        peer: PeerT,
        page: Sequence[BlockT],
        now: Instant,
        take: Callable[[list[BlockT]], tuple[bool, list[BlockT]]],
    ) -> bool:
        """Hand a peer's page of blocks to ``take``; return whether the page was requested.

        ``take`` returns whether it proved anything new, and the blocks that are still unproven.
        What it raises is passed on, and the request then stays open until the peer is forgotten.
        """
        earlier, self._loose = self._loose if self._loose_from == peer else [], []
        is_progress, loose = take([*earlier, *page])
        self._timeouts.end(peer, now)
        was_asked = self.asked == peer
        if was_asked:
            self.asked = self.deadline = None
        if (
            self.asked is None
            and len(earlier) < len(loose) <= self._limits.blocks
            and sum(map(self._size_of, loose)) <= self._limits.size
        ):
            self._loose, self._loose_from = loose, peer
        if not is_progress and not self._loose:
            self.claims.pop(peer, None)
        return was_asked

    def prolong(self, peer: PeerT, until: int) -> None:
        """Wait longer for a peer whose page is on its way."""
        if peer == self.asked and self.deadline is not None:
            self.deadline = Instant(max(self.deadline, until))

    def drop_loose(self) -> None:
        """Discard the fetched blocks that still lack a finality certificate.

        Call it after the log has grown by other means.
        """
        self._loose = []

    def forget(self, peer: PeerT) -> bool:
        """Forget a lost or faulty peer's height; return whether a request to it was open."""
        self.claims.pop(peer, None)
        was_asked = self.asked == peer
        if was_asked:
            self.asked = self.deadline = None
        return was_asked

    def pass_over(self, peer: PeerT) -> None:
        """Move a peer to the end of the fetch order, and drop its uncertified blocks."""
        if peer in self.claims:
            self.claims[peer] = self.claims.pop(peer)
        if peer == self._loose_from:
            self._loose, self._loose_from = [], None

    def expire(self, now: Instant) -> bool:
        """Stop waiting for a peer whose answer is late; return whether there was one."""
        if self.asked is None or self.deadline is None or self.deadline > now:
            return False
        return self.forget(self.asked)
