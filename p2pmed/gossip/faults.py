"""How long a peer that broke the protocol is kept out: longer each time, and forgiven in time.

A fault here is what no honest node passes on, like a false signature. It may still be a bug or a
bad memory chip, and the device may belong to the only doctor; so no ban is permanent.

Rule: each ban has an end, and each fault is forgiven ``FORGIVEN_MS`` after the last ban ended.
"""

from __future__ import annotations

from typing import Final

from p2pmed.engine import Instant

SHUN_MS: Final = 30_000
SHUN_MS_MAX: Final = 600_000
"""For the first fault, doubled for each that is not forgiven yet."""
FORGIVEN_MS: Final = 600_000
SHUNNED_MAX: Final = 256
"""Peers whose faults are remembered; the one whose last was longest ago is forgotten first."""


class Faults:
    """The faults of all peers."""

    def __init__(self) -> None:
        self._known: dict[bytes, tuple[int, Instant]] = {}
        """How many are not forgiven, and when the last ban ends."""

    def __len__(self) -> int:
        return len(self._known)

    def found(self, peer: bytes, now: Instant) -> None:
        """``peer`` broke the protocol: keep it out for a while."""
        count, until = self._known.pop(peer, (0, now))
        count = max(0, count - max(0, now - until) // FORGIVEN_MS)
        while len(self._known) >= SHUNNED_MAX:
            del self._known[next(iter(self._known))]
        self._known[peer] = count + 1, Instant(now + min(SHUN_MS << min(count, 8), SHUN_MS_MAX))

    def is_shunned(self, peer: bytes, now: Instant) -> bool:
        """Whether no channel with ``peer`` is to be opened now."""
        return peer in self._known and now < self._known[peer][1]
