"""How far a node is with what it lacks: "312 of 5,000 transactions, about 4 minutes".

A catch-up begins when peers hold noticeably more than we do, and ends when nothing is missing.
The estimate is what is left by what came in the last while, and is told seldom: it serves people.

Rule: what is left is what peers say, so it may be wrong, and decides nothing.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final

from p2pmed.engine import Instant
from p2pmed.values import Value

NOTICED_ENTRIES: Final = 32
"""Fewer missing are the ordinary traffic of a mesh."""
REPORTED_MS: Final = 5_000
WINDOW_MS: Final = 60_000
"""The estimate rests on this while; a cut every twenty seconds is in it."""
COUNTED_MS: Final = 1_000
"""What comes within this is counted together."""


class CatchingUp(Value):
    """Transactions fetched since the catch-up began, and how many it is about."""

    done: int
    total: int
    left_ms: int | None
    """An estimate; ``None`` while there is nothing to make it from, 0 at the end."""


class Progress:
    """One catch-up after the other."""

    def __init__(self) -> None:
        self._done = 0
        self._began: Instant | None = None
        """``None`` between catch-ups."""
        self._announced = Instant(0)
        self._came: deque[tuple[Instant, int]] = deque()

    def came(
        self, count: int, now: Instant, *, lacking: bool, left: Callable[[], int]
    ) -> CatchingUp | None:
        """Entries came; what to tell, if anything. ``left`` counts, and is asked seldom."""
        if self._came and now - self._came[-1][0] < COUNTED_MS:
            at, before = self._came.pop()
            self._came.append((at, before + count))
        else:
            self._came.append((now, count))
        while self._came[0][0] <= now - WINDOW_MS:
            self._came.popleft()
        self._done += count
        if self._began is not None and not lacking:
            said = CatchingUp(self._done, self._done, 0)
            self._began, self._done = None, 0
            return said
        if now - self._announced < REPORTED_MS:
            return None
        self._announced = now
        missing = left()
        if self._began is None:
            if missing < NOTICED_ENTRIES:
                self._done = 0
                return None
            self._began = now
        return self.view(missing, now)

    def view(self, left: int, now: Instant) -> CatchingUp | None:
        """How far it is, for people who ask; ``None`` between catch-ups."""
        if self._began is None:
            return None
        recent = [(at, count) for at, count in self._came if at > now - WINDOW_MS]
        came = sum(count for _, count in recent)
        took = max(1, now - recent[0][0]) if recent else 1
        return CatchingUp(self._done, self._done + left, left * took // came if came else None)
