"""Have a validator name the entries that a witness lets count after all (``mesh/lost_work.py``).

It names a log's witnessed entries, and all that its place has had refused since, the oldest first.
The ledger's rules decide which of them are executed again.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant
from p2pmed.errors import REQUEST_ERRORS, CorruptRow, OutOfReach
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import REFS_MAX
from p2pmed.mesh.late_machine import EntryResume
from p2pmed.mesh.lost_work import CLOCK_ERROR_MS, logs_to_revive
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission

if TYPE_CHECKING:
    from p2pmed.replica.events import BlockFinalized as FinalBlock
    from p2pmed.replica.ordering.local_ledger import LocalLedger

AGAIN_MS: Final = 60_000
"""Before a validator names the same entries once more."""
ABOUT_MAX: Final = 1_024
"""Of other places' entries under one subject; all searches of a county share one."""


class Reviving(Component):
    """Writes ``entry.resume`` for a lost laptop's witnessed work."""

    def __init__(
        self,
        basics: NodeBasics,
        *,
        admission: LogAdmission,
        device_news: DeviceNews,
        shared_logs: SharedLogs,
    ) -> None:
        self._logs, self._ledgers = basics.logs, basics.ledgers
        self._admission, self._device_news, self._shared_logs = admission, device_news, shared_logs
        self.deadline: Instant | None = None

    def on_final(self, effects: StepEffects, final: FinalBlock) -> None:
        """Look soon if a log is witnessed beyond its end, after the validators that come first."""
        home = self._ledgers.home
        if home is None or home.seat is None or not any(logs_to_revive(home.chain.state)):
            self.deadline = None
        elif self.deadline is None:
            self.deadline = Instant(effects.now + self._ledgers.deferred_entries.pause_ms(home))

    def on_deadline(self, effects: StepEffects) -> None:
        """Name the entries."""
        if not effects.due(self.deadline):
            return
        self.deadline, home = None, self._ledgers.home
        if home is None or home.halted:
            return
        self.deadline = Instant(effects.now + AGAIN_MS)
        with suppress(*REQUEST_ERRORS, OutOfReach, CorruptRow):
            logs = logs_to_revive(home.chain.state)
            found = {e.id: e.envelope.hlc for each in logs for e in self._candidates(home, *each)}
            ids = sorted(found, key=lambda name: (found[name], name))
            for at in range(0, len(ids), REFS_MAX):
                draft = Draft(body=EntryResume(), refs=tuple(ids[at : at + REFS_MAX]))
                self._admission.write(effects, (draft,))
            self.deadline = self.deadline if ids else None

    def _candidates(self, home: LocalLedger, log_key: LogKey, start: int, end: int) -> list[Entry]:
        logs = self._logs
        witnessed = list(logs.entries(log_key, start, end))
        if not witnessed:
            return []
        subjects = dict.fromkeys(filter(None, (each.envelope.subject for each in witnessed)))
        since_ms = min(each.envelope.wall for each in witnessed) - CLOCK_ERROR_MS
        later = [*self._written_at_its_place(home, log_key.author, since_ms)]
        later += (entry for subject in subjects for entry in islice(logs.about(subject), ABOUT_MAX))
        verdicts = ((each, home.chain.verdict_of(each)) for each in later)
        return [
            *witnessed,
            *(each for each, verdict in verdicts if verdict and not verdict.applied),
        ]

    def _written_at_its_place(
        self, home: LocalLedger, lost: bytes, since_ms: int
    ) -> Iterator[Entry]:
        for device in self._device_news.devices_at(self._shared_logs.home(lost)):
            for log in (each for each in self._logs.of_author(device) if not is_side_log(each.key)):
                for seq in reversed(range(home.chain.ordered_next(log.key))):
                    entry = self._logs.entry(log.key, seq)
                    if entry is None or entry.envelope.hlc >> 16 < since_ms:
                        break
                    yield entry
