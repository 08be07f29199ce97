"""Fetch entries that are known only by their ids, from peers or from a USB drive.

A snapshot leaves them out, a rotten row is put in quarantine as one, and one that was deleted is
awaited again when a peer asks for it. Nothing waits for them. The core is
``replica/transfer/entry_fetcher.py``.
"""

from __future__ import annotations

from collections.abc import Sequence

from p2pmed.engine import Instant
from p2pmed.errors import DecodeError
from p2pmed.gossip.messages import LogRange
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.transaction import Entry
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica import events
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import LinkUp
from p2pmed.replica.logs.erasure_hooks import Erasures, RecordRules
from p2pmed.replica.maintenance.pruner import Expiry
from p2pmed.replica.transfer.entry_fetcher import Filling
from p2pmed.replica.transfer.snapshot_server import Bodies
from p2pmed.world import Disk, Space


class Backfill(Component):
    """Fills the gaps in the logs."""

    messages = (MessageType(Bodies, price=0),)

    def __init__(
        self,
        basics: NodeBasics,
        *,
        disk: Disk,
        gaps: EntryStubs,
        verify: VerifySignature,
        expiry: Expiry,
        anchoring: AnchorRounds,
        erasures: Erasures,
        records: RecordRules,
    ) -> None:
        self._expiry = expiry
        self.gaps = gaps
        self.from_files = 0
        """Entries from files that were put in their places."""
        self._disk = disk
        self._links = basics.links
        self._trust = basics.trust
        self._erasures = erasures
        self._cursors = records.cursors
        self._anchoring = anchoring
        self._deferred_entries = basics.ledgers.deferred_entries
        self._filling = Filling(gaps, basics.network, verify, expiry.has_entry_passed)

    @property
    def deadline(self) -> Instant | None:
        """When somebody is asked next, or is late."""
        return self._filling.deadline

    def is_busy(self, now: Instant) -> bool:
        """Whether peers are being asked for what is missing."""
        return self._filling.is_busy(now)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """A channel to a peer opened."""
        self._filling.up(up.peer, effects.now)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """It is gone."""
        self._filling.down(peer, effects.now)

    def wake(self, effects: StepEffects) -> None:
        """There are new holes in the logs."""
        self._filling.wake(effects.now)

    def fill(self, effects: StepEffects) -> None:
        """There are new holes in the logs: ask for what is missing."""
        self._filling.wake(effects.now)
        self.ask(effects)

    def await_lost(self, effects: StepEffects, tombstone: Entry) -> None:
        """Ask for the entry behind a tombstone."""
        self.gaps.open_hole(tombstone.log_key, tombstone.seq, tombstone.seq + 1)
        effects.when_durable(self.fill)

    def fetch_back(self, effects: StepEffects, wanted: Sequence[LogRange]) -> None:
        """Fetch what a peer or a village's block needs and was deleted here.

        A peer may meet nobody else, and would have nothing of these logs any more. They go again
        when old entries are next deleted. Where entries expire, the peer takes a snapshot instead.
        """
        if self._expiry.days is not None or getattr(self._disk, "low", False):
            return
        reopened = [self.gaps.reopen(each.log_key, each.start, each.end) for each in wanted]
        if any(reopened):
            effects.when_durable(self.fill)

    def ask(self, effects: StepEffects) -> None:
        """Ask for the next entries, if it is time to."""
        request = self._filling.turn(effects.now)
        if request is not None:
            effects.send(request[0], request[1], control=False)
        self._note_closed(effects)

    def _note_closed(self, effects: StepEffects) -> None:
        """Logs are whole again: who searches reads them from their beginning."""
        for log_key in self._filling.closed:
            for cursor in self._cursors:
                self._disk.stage(Space.LOCAL, cursor + log_key.to_bytes(), None)
            effects.staged = True
        self._filling.closed.clear()

    def on_deadline(self, effects: StepEffects) -> None:
        """Ask the next peer."""
        if effects.due(self.deadline):
            self.ask(effects)

    def receive(self, effects: StepEffects, peer: bytes, answer: Bodies) -> None:
        """Store the entries that came; drop the peer if they are not what belongs there."""
        try:
            entries = self._filling.hear(peer, answer, effects.now, self._erasures.kept)
        except DecodeError as error:
            self._trust.shun(effects, peer)
            effects.drop(peer, str(error))
            return
        effects.staged |= self._expiry.days is not None
        self._filled(effects, entries, peer)
        self.ask(effects)

    def take(self, effects: StepEffects, raws: Sequence[bytes]) -> None:
        """Take from a stick what is awaited; the rest of it is others' business."""
        if self.gaps.holes:
            filled = self._filling.take(raws, self._erasures.kept)
            self.from_files += len(filled)
            self._filled(effects, filled, None)
            self._note_closed(effects)

    def _filled(self, effects: StepEffects, entries: list[Entry], peer: bytes | None) -> None:
        """Entries were put in their places: all that follows from it."""
        if not entries:
            return
        self._erasures.coming(entries)
        self._deferred_entries.found(effects)
        effects.work = True
        self._anchoring.soon(effects.now)
        announced = events.EntriesStored(tuple(entries), peer)
        requested = [peer] if peer is not None else list(self._links)
        effects.when_durable(lambda later: later.notify(announced))
        effects.when_durable(lambda later: self._erasures.stored(later, entries, requested))
        effects.when_durable(self._anchoring.advance)
