"""Learn after how long a proxy cuts idle links, so that a ping can come before.

Signs of life cost a village money, so a far link is silent for up to 43 s. A proxy that allows less
shows itself by cutting twice after the same silence; an outage or a restart comes at any moment.
"""

from __future__ import annotations

from typing import Final

from p2pmed.engine import Instant
from p2pmed.limits import PEERS_MAX

IDLE_MS_MIN: Final = 4_000
"""A link that is lost sooner after a message was not idle."""
ALIKE_MS: Final = 3_000
KEPT_MS: Final = 86_400_000
"""A later link tries the long pause again: the cuts may have been chance, or the proxy is gone."""


class IdleCuts:
    """What the lost far links of one node have shown, by peer."""

    def __init__(self) -> None:
        self._last: dict[bytes, tuple[int, Instant]] = {}
        self._limits: dict[bytes, tuple[int, Instant]] = {}

    def lost(self, peer: bytes, idle_ms: int, now: Instant) -> None:
        """A link was closed by neither node, ``idle_ms`` after anything last came on it."""
        if idle_ms < IDLE_MS_MIN:
            return
        before_ms, at = self._last.pop(peer, (0, now))
        self._last[peer] = idle_ms, now
        if abs(idle_ms - before_ms) <= ALIKE_MS and now - at < KEPT_MS:
            self._limits[peer] = min(idle_ms, before_ms), now
        if len(self._last) > PEERS_MAX:
            del self._last[oldest := next(iter(self._last))]
            self._limits.pop(oldest, None)

    def pause_ms(self, peer: bytes, now: Instant, *, inbound: bool) -> int:
        """After how much silence a new link to ``peer`` needs a ping; 0 if it needs none."""
        limit_ms, at = self._limits.get(peer, (0, now))
        if now - at >= KEPT_MS:
            return 0
        # The called end waits longer, so it pings only for a caller that is too old to do so.
        return limit_ms * (85 if inbound else 70) // 100
