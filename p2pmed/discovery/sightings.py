"""Which announcements are worth a dial, whatever channel they come by.

A process that was never heard is; one that is known is again after a rest, for it may be back from
an outage. Strangers can make up as many processes as they like: few of them a second are looked at,
and few are remembered.
"""

from __future__ import annotations

from enum import Enum
from typing import Final

from p2pmed.engine import Instant

LIFETIME_MS: Final = 90_000
"""A process that was not heard for so long is new when it is heard again."""
HINT_REST_MS: Final = 5_000
"""A known process is a hint again after this."""
KNOWN_MAX: Final = 1_024
NEW_PER_S: Final = 32
NEW_BURST_MAX: Final = 256
"""Unknown processes taken in: a village whose power comes back is 50 at once."""

assert HINT_REST_MS < LIFETIME_MS


class Seen(Enum):
    """What an announcement is worth."""

    NEW = "new"
    AGAIN = "again"
    NOTHING = "nothing"


class Sightings:
    """What was heard on one channel."""

    def __init__(self, now: Instant) -> None:
        self._known: dict[bytes, tuple[Instant, Instant]] = {}
        """By process: when it was last heard, and when it was last a hint. Oldest first."""
        self._allowance = NEW_BURST_MAX * 1_000
        """Thousandths of an unknown process that may still be taken in."""
        self._filled_at = now

    def __len__(self) -> int:
        return len(self._known)

    def see(self, process: bytes, now: Instant) -> Seen:
        """``process`` announced itself."""
        known = self._known.pop(process, None)
        if known is not None and now - known[0] < LIFETIME_MS:
            is_rested = now - known[1] >= HINT_REST_MS
            self._known[process] = (now, now if is_rested else known[1])
            return Seen.AGAIN if is_rested else Seen.NOTHING
        if not self._admits(now):
            return Seen.NOTHING
        while len(self._known) >= KNOWN_MAX:
            del self._known[next(iter(self._known))]
        self._known[process] = (now, now)
        return Seen.NEW

    def _admits(self, now: Instant) -> bool:
        """Whether one more unknown process is looked at: a bucket that fills with time."""
        gained = (now - self._filled_at) * NEW_PER_S
        self._allowance = min(NEW_BURST_MAX * 1_000, self._allowance + gained)
        self._filled_at = now
        if self._allowance < 1_000:
            return False
        self._allowance -= 1_000
        return True
