"""Drop the per-record keys of strangers, which a village has from other places' whole logs.

A village that syncs by need does not follow these patients, so it must not keep what makes their
records readable. Implements ``spec/copies.md``, section 6.

Rule: a key is dropped only if stored facts prove both that the patient is a stranger here, and that
the county holds the entry. What cannot be proven, such as whose a prescription is, keeps its key,
and the county sends its erasure. A dropped key is *missing*, never *erased*: a chart says so, and
the key is fetched again when she is no stranger any more.

Failure table: a power cut repeats a step; an entry that is damaged or out of reach is tried again
later; a key that no peer has is asked for again, after ever longer pauses.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import CorruptRow, OutOfReach
from p2pmed.identity.credentials import place_covers
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
from p2pmed.replica.county_sync.questions.kept_answers import KeptAnswers
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.erasure_hooks import RecordRules
from p2pmed.replica.logs.key_backfill import KeyBackfill
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.events import BlockFinalized as FinalBlock

PAUSE_MS: Final = 2_000
PAUSE_MS_MAX: Final = 600_000
STEPS_AT_ONCE: Final = 128
_SWEPT: Final = b"keys swept "
"""Row of ``Space.LOCAL``, before another place's log: the seq (8) below which it was looked at."""
_NEVER: Final = 2**53


class StrangerKeys(Component):
    """Goes through other places' logs once, as far as the county has confirmed them."""

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        *,
        by_need: SyncByNeed,
        filter_client: FilterClient,
        kept_answers: KeptAnswers,
        key_backfill: KeyBackfill,
        policy: MeshPolicy,
        records: RecordRules,
        scope: SyncScope,
        shared_logs: SharedLogs,
        sync_times: SyncTimes,
    ) -> None:
        self._me, self._registry, self._logs = basics.me, basics.registry, basics.logs
        self._watches, self._links, self._ledgers = basics.watches, basics.links, basics.ledgers
        self._by_need, self._filter_client = by_need, filter_client
        self._kept_answers, self._policy, self._records = kept_answers, policy, records
        self._scope, self._shared_logs, self._sync_times = scope, shared_logs, sync_times
        self._disk, self._keys = disk, key_backfill
        rows = rows_under(disk, Space.LOCAL, _SWEPT)
        self._swept = {LogKey.from_bytes(key): int.from_bytes(raw) for key, raw in rows}
        self._backlog = Backlog(basics.logs, self._swept_to)
        self._work: Iterator[None] | None = None
        self._is_review_due = self._keys.has_dropped
        """Whether patients with dropped keys may have stopped being strangers unnoticed."""
        self._pause_ms, self._has_staged = PAUSE_MS, False
        is_due = self._swept or basics.logs.copies.log_key.next_seq
        self.deadline: Instant | None = Instant(0) if is_due else None

    def _swept_to(self, log_key: LogKey) -> int:
        is_skipped = is_side_log(log_key) or log_key.author == self._me
        return _NEVER if is_skipped else self._swept.get(log_key, 0)

    def soon(self, effects: StepEffects) -> None:
        """Look soon at what has changed."""
        self._pause_ms = PAUSE_MS
        self.deadline = earliest_deadline(self.deadline, Instant(effects.now + PAUSE_MS))

    def on_final(self, effects: StepEffects, final: FinalBlock) -> None:
        """The block may have ordered more of another place's log."""
        if self._by_need.is_on and self._others_logs():
            self.soon(effects)

    def on_deadline(self, effects: StepEffects) -> None:
        """Do the next steps, and ask again for the keys that are needed."""
        if not effects.due(self.deadline):
            return
        self._work = self._work or self._pass()
        try:
            is_done = len(list(islice(self._work, STEPS_AT_ONCE))) < STEPS_AT_ONCE
        except OutOfReach, CorruptRow:
            is_done, self._is_review_due = True, self._keys.has_dropped
        effects.staged |= self._has_staged
        self._has_staged, self.deadline = False, Instant(effects.now + 1)
        if is_done:
            self._work = None
            self._rest(effects)

    def _rest(self, effects: StepEffects) -> None:
        is_asking = bool(self._swept) and self._keys.is_asking
        for peer in self._links if is_asking else ():
            self._keys.met(effects, peer)
        is_waiting = (
            is_asking or self._is_review_due or (self._by_need.is_on and self._others_logs())
        )
        self.deadline = Instant(effects.now + self._pause_ms) if is_waiting else None
        self._pause_ms = min(2 * self._pause_ms, PAUSE_MS_MAX)

    def _pass(self) -> Iterator[None]:
        if not self._by_need.is_wanted:
            self._forget_sweeps()
        if self._is_review_due:
            self._is_review_due = False
            for patient in self._keys.dropped_patients():
                if not self._is_stranger(patient):
                    self._has_staged |= self._keys.need_again(patient)
                yield
        for log_key in self._others_logs() if self._by_need.is_on else ():
            yield from self._sweep(log_key)

    # --- dropping ---------------------------------------------------------------------------

    def _others_logs(self) -> list[LogKey]:
        """Those of which this device has more than it has looked at."""
        author_logs = (log.key for log in self._backlog.author_logs())
        return [each for each in author_logs if not self._is_here(each.author)]

    def _forget_sweeps(self) -> None:
        """The dropped keys come back now, so they must go again if it returns to its own part."""
        for log_key in [each for each, seq in self._swept.items() if seq]:
            self._swept[log_key], self._has_staged = 0, True
            self._disk.stage(Space.LOCAL, _SWEPT + log_key.to_bytes(), bytes(8))

    def _sweep(self, log_key: LogKey) -> Iterator[None]:
        logs = self._logs
        for seq in range(self._swept_to(log_key), logs.next_seq(log_key)):
            entry = logs.entry(log_key, seq)
            if entry is not None and entry.mark and (patient := entry.envelope.subject):
                if not self._is_at_county(entry):
                    return
                # Other logs may have told of her before her registration was known here.
                is_first = not self._keys.has_dropped_of(patient)
                if self._is_stranger(patient):
                    self._drop(list(logs.about(patient)) if is_first else [entry])
            self._swept[log_key], self._has_staged = seq + 1, True
            self._disk.stage(Space.LOCAL, _SWEPT + log_key.to_bytes(), (seq + 1).to_bytes(8))
            yield

    def _drop(self, entries: Iterable[Entry]) -> None:
        for entry in entries:
            if (entry.loose or self._keys.lacks(entry)) and self._is_at_county(entry):
                self._keys.drop(entry)

    def _is_at_county(self, entry: Entry) -> bool:
        """Whether the county's signed anchor covers a block that has ordered the entry."""
        watches = map(self._watches.__getitem__, self._sync_times.counties())
        return any(each.covers(entry, whatever_type=True) for each in watches)

    def _is_here(self, device: bytes) -> bool:
        """Whether a device is of a place that this one holds, or a validator of its ledger."""
        is_held = place_covers(self._scope.place, self._shared_logs.home(device))
        return is_held or device == self._me or device in self._ledgers.validators.seats

    def _is_stranger(self, patient: bytes) -> bool:
        """Whether nobody here, or in this ledger, has ever had to do with a registered patient."""
        has_own_part = self._policy.own_part and self._scope.limited
        if not has_own_part or self._scope.was_ever_open(patient):
            return False
        if not self._records.is_patient(self._ledgers.overlay.state(), patient):
            return False
        if any(self._logs.copies.about(patient)) or self._kept_answers.is_asked_about(patient):
            return False
        ledgers = self._filter_client.ledgers()
        newest = (
            next(self._logs.newest_about(log_key, patient), None)
            for log_key in self._logs.writing_about(patient)
        )
        return not any(
            each is None or self._is_here(each.author) or each.envelope.ledger in ledgers
            for each in newest
        )

    # --- fetching again ---------------------------------------------------------------------

    def note_stored(self, effects: StepEffects, entries: Sequence[Entry]) -> None:
        """Entries are being stored: their patients may be no strangers any more."""
        if not self._keys.has_dropped:
            return
        for entry in entries:
            if entry.seq == 0 or entry.kind.startswith("facility."):  # whose an old grant's key is
                self._is_review_due = True
                self.soon(effects)
            is_of_access = entry.kind in self._registry.opening
            is_ours = entry.id in self._logs.copies or self._is_here(entry.author)
            if (is_of_access or is_ours) and entry.kind not in self._registry.ending:
                self.need(effects, entry.envelope.subject)

    def need(self, effects: StepEffects, patient: bytes) -> None:
        """Fetch a patient's dropped keys again."""
        if patient and self._keys.need_again(patient):
            effects.staged = True
            self.soon(effects)
            self.deadline = effects.now
