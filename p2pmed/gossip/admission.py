"""What a message may cost: one token bucket per peer, before any signature is looked at.

Rule: over budget, a message is forgotten, and nothing is lost by it: what it said is in the
next ping's digest, and anti-entropy fetches at our own pace. A bucket outlives its
channel: who dials again does not find it full.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Any, Final

from p2pmed.engine import Instant
from p2pmed.gossip.messages import (
    Ends,
    Entries,
    Frontier,
    GossipMessage,
    Have,
    HaveAt,
    More,
    Part,
    Ping,
    Pong,
    Push,
    RequestEnds,
    RequestFrontier,
    Resume,
    Slice,
    Want,
)
from p2pmed.gossip.overlay_messages import (
    Cell,
    Disconnect,
    ForwardJoin,
    Graft,
    Neighbor,
    OverlayMessage,
    Probe,
    Prune,
    Relay,
    Shuffle,
    ShuffleReply,
)
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, PEERS_MAX

UNITS_PER_SECOND: Final = 16_384
"""One unit is one signature check or 1 KiB moved: about what one old core can do."""

UNITS_BURST_MAX: Final = 32_768

assert UNITS_BURST_MAX >= 4 * (BATCH_ENTRIES_MAX + BATCH_BYTES_MAX // 1024)

BUDGETS_MAX: Final = 4 * PEERS_MAX
"""Buckets kept, those of peers that are gone among them; the one longest unused goes first."""

READ_UNITS: Final = 16
"""However few bytes of an entry are asked for, the whole of it is read from the disk."""

_COST: Final[dict[type[Any], Callable[[Any], int]]] = {
    # Answered each time, and sent every few seconds.
    Ping: lambda _: 256,
    Pong: lambda _: 4,
    Push: lambda m: 1 + sum(1 + (len(raw) >> 10) for raw in m.entries),
    Have: lambda m: 4 + len(m.author_logs) // 4,
    HaveAt: lambda m: 4 + len(m.ends) // 4,
    # A page is sorted and sent for one ask; it costs its size, and names cost a look at all lanes.
    RequestEnds: lambda _: 256,
    RequestFrontier: lambda _: 128,
    Want: lambda m: READ_UNITS + (m.bytes_max >> 10),
    Resume: lambda m: READ_UNITS + (m.bytes_max >> 10),
    More: lambda m: READ_UNITS + (m.bytes_max >> 10),
    # Answers are bounded by what we asked; unasked ones are forgotten unread.
    Frontier: lambda m: 1 if m.request else 4 + len(m.author_logs) // 4,
    Ends: lambda _: 1,
    Entries: lambda _: 1,
    Relay: lambda m: 1 + sum(1 + (len(raw) >> 10) for raw in m.entries),
    Prune: lambda _: 4,
    Graft: lambda _: 4,
    # What others are told, or dialled, for.
    Neighbor: lambda _: 128,
    ForwardJoin: lambda _: 128,
    Shuffle: lambda _: 128,
    ShuffleReply: lambda _: 64,
    Disconnect: lambda _: 16,
    Cell: lambda _: 64,
    Probe: lambda _: 16,
    Part: lambda _: 1,
    Slice: lambda _: 1,
}


def cost(message: GossipMessage | OverlayMessage) -> int:
    """Units that handling ``message`` is worth."""
    return _COST[type(message)](message)


class Budgets:
    """The buckets of all peers; each refills with time and never overflows.

    ``price(message)`` is what one costs; 0 is free. A bucket holds ``burst`` units, and gets
    ``per_s`` a second.
    """

    def __init__(
        self,
        price: Callable[[Any], int] = cost,
        *,
        per_s: int = UNITS_PER_SECOND,
        burst: int = UNITS_BURST_MAX,
    ) -> None:
        self._price = price
        self._per_s = per_s
        self._burst = burst
        self._buckets: dict[Hashable, tuple[int, Instant]] = {}
        """Thousandths of a unit, and when they were counted; the one used last at the end."""

    def __len__(self) -> int:
        return len(self._buckets)

    def admits(self, peer: Hashable, message: Any, now: Instant) -> bool:
        """Take the message's cost out of the peer's bucket; ``False`` if it is not in there."""
        price = self._price(message) * 1_000
        if not price:
            return True
        left = self._left(peer, now)
        self._buckets[peer] = (left - price if price <= left else left), now
        return price <= left

    def owes_ms(self, peer: Hashable, message: Any, now: Instant) -> int:
        """Take the cost of what was done already; how long until the bucket has paid for it."""
        left = self._left(peer, now) - self._price(message) * 1_000
        self._buckets[peer] = left, now
        return -left // self._per_s if left < 0 else 0

    def _left(self, peer: Hashable, now: Instant) -> int:
        """What is in the peer's bucket, which is out of the table now."""
        most = self._burst * 1_000
        known = self._buckets.pop(peer, None)
        if known is None:
            while len(self._buckets) >= BUDGETS_MAX:
                del self._buckets[next(iter(self._buckets))]
            return most
        left = known[0] + (now - known[1]) * self._per_s
        return min(left, most)
