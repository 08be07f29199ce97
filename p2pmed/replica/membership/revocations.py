"""Whose credentials ended, told without working out all that is provisional.

Whoever connects is asked that first, and what is not final counts as well. After a week without
a quorum, or in a clinic that never had a ledger, a channel took seconds, in which the node did
nothing else.

Rule: what is asked here only the types in ``ENDING`` write. So while none of them waits to be
final, the final state says it all.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Final

from p2pmed.ledger.author_log import rows_of
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.overlay import Overlay
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.copies import TAKE
from p2pmed.world import Disk

ENDING: Final = ("credential.revoke", "roots.retire")
"""Types by which credentials end."""
_NAMES: Final = tuple(kind.encode("ascii") for kind in (*ENDING, TAKE))
"""A take may name a copy of such an entry."""


class Revocations:
    """Of one node; ``overlay`` is what is provisional now."""

    def __init__(self, disk: Disk, logs: AuthorLogs, overlay: Callable[[], Overlay]) -> None:
        self._disk = disk
        self._logs = logs
        self._overlay = overlay
        self._waiting: dict[LogKey, int] = {}
        """Logs whose endings were not final when they were last looked for; the last one's seq."""
        self._looked: Readable | None = None
        """The state on which they were looked for."""

    def heard(self, entries: Iterable[Entry]) -> bool:
        """Entries were stored; whether one of them ends credentials."""
        found = dict(self._logs.executed_at(entry) for entry in entries if entry.kind in ENDING)
        self._waiting |= found  # of one log in order, and after those before
        return bool(found)

    def state(self) -> Readable:
        """The provisional state, as far as it says whose credentials ended."""
        overlay = self._overlay()
        if self._looked is not overlay.base:  # another ledger, perhaps, in which less is final
            self._looked, self._waiting = overlay.base, dict(self._search(overlay))
        for log_key, seq in tuple(self._waiting.items()):
            if seq < overlay.ordered_next(log_key):
                del self._waiting[log_key]
        ahead = any(entry.kind in ENDING for entry in self._logs.ahead.values())
        return overlay.state() if self._waiting or ahead else overlay.base

    def _search(self, overlay: Overlay) -> Iterator[tuple[LogKey, int]]:
        """By the name that an entry's bytes hold: a hundredth of what reading all would cost."""
        for author_log in self._logs:
            start = overlay.ordered_next(author_log.key)
            rows = rows_of(self._disk, author_log, start, author_log.next_seq)
            for seq, raw in enumerate(rows, start):
                if raw is not None and any(name in raw for name in _NAMES):
                    yield author_log.key, seq
