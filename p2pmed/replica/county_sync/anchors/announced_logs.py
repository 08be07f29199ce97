"""What a van said that it had, and took away again before it had told it.

A clinic without a ledger has nobody who says what came before its records. But each peer says how
far it holds every log, before it gives the first entry. So when one leaves, what it still had to
give is noted, and until that has come by whatever way, a county orders no such clinic's record
that refers to something it does not know (``ledger/deferrals.py`` says for how long at most).

Rule: a claim is nobody's proof. Who lies about how much he holds, together with who refers to what
never was, holds up his own log and those that build on it, as long as that patience lasts.

Failure table: a power cut at the county while the van is there forgets the claim; a peer that
claims more than ``OWED_MAX`` logs is believed for the first ones.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import LogKey
from p2pmed.replica.effects import StepEffects
from p2pmed.world import Disk, Space

OWED_MAX: Final = 1_024
"""Logs: more than a van meets clinics."""
_ROW: Final = b"owed"
"""Row of ``Space.LOCAL``, before a log: the seq below which somebody said to hold it."""


class AnnouncedLogs:
    """Of one county's node."""

    def __init__(self, disk: Disk, logs: AuthorLogs) -> None:
        self._disk = disk
        self._logs = logs
        rows = disk.scan(Space.LOCAL, _ROW, _ROW + b"\xff" * 49, limit=OWED_MAX)
        self._ends = {
            LogKey.from_bytes(key[len(_ROW) :]): int.from_bytes(value, "big") for key, value in rows
        }

    def left(self, effects: StepEffects, claims: Iterable[tuple[LogKey, int]]) -> None:
        """A peer is gone that said to hold these logs so far, which is more than is here."""
        for log_key in [
            log_key for log_key, end in self._ends.items() if self._has_come(log_key, end)
        ]:
            del self._ends[log_key]
            self._disk.stage(Space.LOCAL, _ROW + log_key.to_bytes(), None)
            effects.staged = True
        for log_key, end in claims:
            known = self._ends.get(log_key)
            if end > (known or 0) and (known is not None or len(self._ends) < OWED_MAX):
                self._ends[log_key] = end
                self._disk.stage(Space.LOCAL, _ROW + log_key.to_bytes(), end.to_bytes(8, "big"))
                effects.staged = True

    def lacks(self) -> bool:
        """Whether some of it has not come yet."""
        return not all(self._has_come(log_key, end) for log_key, end in self._ends.items())

    def _has_come(self, log_key: LogKey, end: int) -> bool:
        """Nothing more comes of a log that forked."""
        log = self._logs.author_log(log_key)
        return log is not None and (log.frozen or log.durable_next >= end)
