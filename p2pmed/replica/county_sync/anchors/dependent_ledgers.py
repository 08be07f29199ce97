"""The ledgers that spend from what a device without a ledger has issued.

An insurer that reaches villages only through the county issues its policies for no ledger in
particular. A claim on one counts in the ledger of its village, so the insurer has to follow that
ledger to see and settle it.
"""

from __future__ import annotations

from collections.abc import Iterator

from p2pmed.kinds.registry import Registry
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.outcomes import is_spend


class DependentLedgers:
    """Finds spends whose ``refs`` name one of this device's own; each entry is read once."""

    def __init__(self, me: bytes, logs: AuthorLogs, registry: Registry) -> None:
        self.ledgers: dict[bytes, None] = {}
        """Those for which such spends were written, the first that was found first."""
        self._me = me
        self._logs = logs
        self._spends = {kind.name for kind in registry if is_spend(kind)}
        self._issued: set[bytes] = set()
        self._read: dict[LogKey, int] = {}

    def look(self) -> None:
        """Read what has come since the last look; of others nothing, until something is issued."""
        for log in self._logs.of_author(self._me):
            self._issued.update(each.id for each in self._new_spends(log.key))
        for log in self._logs if self._issued else ():
            for entry in self._new_spends(log.key):
                if entry.envelope.ledger and not self._issued.isdisjoint(entry.envelope.refs):
                    self.ledgers[entry.envelope.ledger] = None

    def _new_spends(self, log: LogKey) -> Iterator[Entry]:
        start, self._read[log] = self._read.get(log, 0), self._logs.next_seq(log)
        return self._logs.of_kinds(log, start, self._read[log], self._spends)
