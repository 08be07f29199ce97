"""Tell the county that a device of a village that syncs by need holds whole logs.

An erasure awaits no receipt from such a village for a stranger. A device that goes back to whole
logs has strangers' keys again, so it says so, by an ``entry.want`` without subjects; and it says
when that has ended. Implements ``spec/copies.md``, section 6.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from p2pmed.engine import Instant
from p2pmed.errors import CorruptRow, OutOfReach
from p2pmed.ledger.author_log import is_copy_log
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.copies import EntryWant, has_copies
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission

RETRY_MS: Final = 60_000


class HoldingNotice(Component):
    """Writes a notice whenever the last one of this device is no longer true."""

    def __init__(
        self,
        basics: NodeBasics,
        *,
        admission: LogAdmission,
        by_need: SyncByNeed,
        copy_client: CopyClient,
        scope: SyncScope,
        shared_logs: SharedLogs,
    ) -> None:
        self._me, self._registry, self._ledgers = basics.me, basics.registry, basics.ledgers
        self._admission, self._by_need, self._copy_client = admission, by_need, copy_client
        self._scope, self._shared_logs = scope, shared_logs
        # The setting is read only at the start.
        is_due = scope.is_village and any(is_copy_log(log.key) for log in basics.logs)
        self.deadline: Instant | None = Instant(0) if is_due else None

    def note_stored(self, effects: StepEffects, entries: Sequence[Entry]) -> None:
        """A colleague may have begun to sync by need, or a take may have hidden the notice."""
        if not self._scope.is_village or self._by_need.is_possible:
            return
        authors = {each.author for each in entries if is_copy_log(each.log_key)}
        if self._scope.own_place in map(self._shared_logs.home, authors):
            self.deadline = effects.now

    def on_deadline(self, effects: StepEffects) -> None:
        """Write the notice that is due."""
        if not effects.due(self.deadline):
            return
        try:
            is_done = self._write_if_due(effects)
        except OutOfReach, CorruptRow:
            is_done = False
        self.deadline = None if is_done else Instant(effects.now + RETRY_MS)

    def _write_if_due(self, effects: StepEffects) -> bool:
        by_need, home = self._by_need, self._ledgers.home
        holds_all = not by_need.is_possible
        if holds_all == by_need.holds_whole_logs(self._me):
            return True
        if holds_all and not by_need.places(only=self._scope.own_place):
            return True  # the county awaits every device of this place
        if home and not has_copies(kinds_for_edition(self._registry, home.chain.rules)):
            return True
        if not self._copy_client.can_write:
            return False
        self._admission.write(effects, (Draft(body=EntryWant((), is_wanted=holds_all)),))
        return True
