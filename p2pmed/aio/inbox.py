"""What waits for a core: the node's own events first, then one of each peer in turn.

One queue for all would let a member that floods stand before everybody else. Here whoever floods
waits for itself: its messages take turns with those of others, however many there are, and while
its own queue is full nothing more is read from its channel, which it feels as a full queue too.

Rule: what concerns one peer stays in order, its channel's ups and downs among it. Own events are
answers (a flush, signatures) and what people ask: they make room, so they come first.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final

OF_PEER_MAX: Final = 64
OF_PEER_BYTES_MAX: Final = 1024 * 1024
"""Of one peer: a few batches, so that the next is here when the last is done."""


class Inbox[EventT]:
    """Bounded by its writer: ``is_full`` is to be asked before more of a peer is read.

    ``join(last, event)`` may give one event in place of two own ones that follow each other.
    """

    def __init__(self, join: Callable[[EventT, EventT], EventT | None] | None = None) -> None:
        self._join = join
        self.count = 0
        """Events that wait; to be read."""
        self._own: deque[EventT] = deque()
        self._of: dict[bytes, deque[tuple[EventT, int]]] = {}
        self._bytes: dict[bytes, int] = {}
        self._peer_order: deque[bytes] = deque()
        """Peers with something to say, the next one first."""

    def __len__(self) -> int:
        return self.count

    def __bool__(self) -> bool:
        return self.count > 0

    def is_full(self, peer: bytes | None) -> bool:
        """Whether enough of ``peer`` waits."""
        if peer not in self._of:
            return False
        return len(self._of[peer]) >= OF_PEER_MAX or self._bytes[peer] >= OF_PEER_BYTES_MAX

    def put(self, event: EventT, peer: bytes | None = None, size: int = 0) -> None:
        """Queue an event: of ``peer``, with a message of ``size`` bytes, or of our own."""
        if peer is None:
            both = self._join(self._own[-1], event) if self._own and self._join else None
            if both is None:
                self._own.append(event)
                self.count += 1
            else:
                self._own[-1] = both
            return
        if peer not in self._of:
            self._of[peer], self._bytes[peer] = deque(), 0
            self._peer_order.append(peer)
        self._of[peer].append((event, size))
        self._bytes[peer] += size
        self.count += 1

    def take(self) -> EventT:
        """The next event; there is one."""
        self.count -= 1
        if self._own:
            return self._own.popleft()
        peer = self._peer_order.popleft()
        event, size = self._of[peer].popleft()
        self._bytes[peer] -= size
        if self._of[peer]:
            self._peer_order.append(peer)
        else:
            del self._of[peer], self._bytes[peer]
        return event

    def sift(self, is_stale: Callable[[EventT], bool]) -> list[EventT]:
        """Forget own events that nobody waits for any more; those that are left."""
        self.count -= len(self._own)
        self._own = deque(event for event in self._own if not is_stale(event))
        self.count += len(self._own)
        return list(self._own)
