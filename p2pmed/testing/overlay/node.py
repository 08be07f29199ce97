"""One light node: a real gossip engine over a log that is a list of numbers."""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import blake2b

from p2pmed.discovery.peerbook import PeerBook
from p2pmed.gossip.engine import GossipEngine
from p2pmed.ledger.transaction import LaneKey


class Logs:
    """The author logs of one node: how far each reaches. All nodes share the entries."""

    def __init__(self, entries: dict[LaneKey, list[bytes]]) -> None:
        self.next: dict[LaneKey, int] = {}
        self._entries = entries

    def frontier(self) -> Sequence[tuple[LaneKey, int]]:
        """See ``LogStore``."""
        return sorted(self.next.items())

    def next_seq(self, lane: LaneKey) -> int:
        """See ``LogStore``."""
        return self.next.get(lane, 0)

    def read(self, lane: LaneKey, start: int, end: int, *, bytes_max: int) -> list[bytes]:
        """See ``LogStore``."""
        most = max(1, bytes_max // 4)
        return self._entries[lane][start : min(end, self.next.get(lane, 0), start + most)]


class LightNode:
    """One device. ``number`` is its place in the world."""

    __slots__ = (
        "arriving",
        "book",
        "book_due",
        "due",
        "engine",
        "key",
        "lane",
        "life",
        "links",
        "logs",
        "number",
        "staged",
        "wake_at",
    )

    def __init__(self, number: int, seed: int, entries: dict[LaneKey, list[bytes]]) -> None:
        self.number = number
        self.key = blake2b(f"{seed}/{number}".encode(), digest_size=32).digest()
        self.lane = LaneKey(self.key, bytes(16))
        self.logs = Logs(entries)
        self.engine: GossipEngine | None = None
        self.book: PeerBook | None = None
        self.life = 0
        self.links: dict[bytes, int] = {}
        """Peer -> number of the channel that this node believes in."""
        self.arriving: dict[LaneKey, int] = {}
        self.staged: list[tuple[LaneKey, int, bytes, bytes | None]] = []
        self.wake_at: int | None = None
        self.due: int | None = None
        self.book_due: int | None = None
        """What the engine and the book said after their last step."""
