"""Which peers gave what is here of a log, since this node runs.

A node that held a device's entries before it heard of the device's revocation speaks for them
(``revocation_cutoffs.py``). Entries from a peer that holds the revocation too are that peer's to
speak for: else each new device, which gets logs in any order, would let count what a thief added.

So it is with files, if the revocation came by one: they hold logs in any order too.

Rule: what came from the device itself or before a start is this node's to speak for.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from p2pmed.ledger.transaction import Entry, LogKey

RUNS_MAX: Final = 16
"""Of one log; what older ones gave counts as held."""


class LogSources:
    """``holds`` tells how far a peer said that it holds a log."""

    def __init__(self, holds: Callable[[bytes, LogKey], int]) -> None:
        self._holds = holds
        self._runs: dict[LogKey, list[tuple[bytes, int]]] = {}
        """Peers, and the first entry that each gave in a row; empty for a file."""

    def came(self, log_key: LogKey, seq: int, source: bytes | None) -> None:
        """Entries from ``seq`` on are stored, which ``source`` gave."""
        runs, giver = self._runs.setdefault(log_key, []), source or b""
        if not runs or runs[-1][0] != giver:
            runs.append((giver, seq))
            del runs[:-RUNS_MAX]

    def held(self, log_key: LogKey, end: int, revocation: Entry) -> int:
        """The seq below which this node speaks for a log that is here up to ``end``."""
        announced = reversed(self._runs.get(revocation.log_key, ()))
        by_file = next((not giver for giver, first in announced if first <= revocation.seq), False)
        for giver, first in reversed(self._runs.get(log_key, ())):
            knew = self._holds(giver, revocation.log_key) > revocation.seq if giver else by_file
            if giver == log_key.author or not knew:
                break
            end = min(end, first)
        return end
