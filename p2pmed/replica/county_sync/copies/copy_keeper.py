"""Hold the copies that each ``entry.take`` here names, whoever wrote it.

Every laptop of a village executes every take, so it needs the same copies. It asks for them by id:
of the take's author first, then of any peer. A bundle carries them behind the take.

Rule: the copies of one take are stored together or not at all, and those of one copy log in the
order of its takes. So a reader never sees a copy that no ledger can judge.

Failure table: a peer that has none of them is passed over; a copy with a false signature drops its
sender; a damaged copy is fetched again when a reader meets it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant
from p2pmed.errors import CorruptRow, DecodeError, OutOfReach
from p2pmed.gossip.engine import GossipEngine
from p2pmed.ledger.author_log import AuthorLog, is_copy_log
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.mesh.copies import CITE, TAKEN_MAX, WANT, EntryWant, entries_taken_by
from p2pmed.mesh.extracts import Addressed
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.copies.copy_messages import (
    BY_NEED,
    BYTES_AT_ONCE,
    FROM_NEIGHBOUR,
    CopiedEntries,
    CopyRequest,
)
from p2pmed.replica.county_sync.copies.wants import Wants
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.erasure_hooks import Erasures
from p2pmed.world import Disk, Space, rows_under

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.copies.copy_client import CopyClient
    from p2pmed.replica.events import BlockFinalized as FinalBlock
    from p2pmed.replica.events import LinkUp

ANSWER_MS: Final = 60_000
"""The longest message takes half as long at 40 kbit/s."""
AGAIN_MS: Final = 2_000
AGAIN_MS_MAX: Final = 600_000
TAKES_AT_ONCE: Final = 16
ARRIVED_MAX: Final = 8 * TAKEN_MAX
"""Copies that wait in memory for the others of their take."""
_KEPT: Final = b"copies kept "
"""Row of ``Space.LOCAL``, before a copy log: the seq (8) below which its copies are all here."""
_NEVER: Final = 2**53


class CopyKeeper(Component):
    """Fetches and stores copies, and gives entries to whoever asks for them by id."""

    messages = (
        MessageType(
            CopyRequest, "serve", price=64, since=BY_NEED, is_retried=True, is_read_only=True
        ),
        MessageType(CopiedEntries, "take", price=0, since=BY_NEED),
    )

    def __init__(
        self,
        basics: NodeBasics,
        disk: Disk,
        verify: VerifySignature,
        *,
        admission: LogAdmission,
        anchoring: AnchorRounds,
        erasures: Erasures,
        gaps: EntryStubs,
        gossip: GossipEngine,
        moved_devices: MovedDevices,
        scope: SyncScope,
        copy_client: Callable[[], CopyClient],
    ) -> None:
        self._network, self._registry, self._logs = basics.network, basics.registry, basics.logs
        self._links, self._trust = basics.links, basics.trust
        self._admission, self._anchoring, self._erasures = admission, anchoring, erasures
        self._gaps, self._gossip, self._moved_devices = gaps, gossip, moved_devices
        self._scope, self._copy_client = scope, copy_client
        self._disk, self._verify = disk, verify
        rows = rows_under(disk, Space.LOCAL, _KEPT)
        self._kept = {LogKey.from_bytes(key): int.from_bytes(raw) for key, raw in rows}
        self._backlog = Backlog(basics.logs, self.kept_to)
        self.wants = Wants(disk)
        self.arrived: dict[bytes, Entry] = {}
        """By id: entries whose signatures hold, and that no complete take has named yet."""
        self._missing: dict[bytes, bytes] = {}
        """By id: who wrote the take that waits for it."""
        self._requested: bytes | None = None
        self._passed_over: dict[bytes, None] = {}
        self._pause_ms = AGAIN_MS
        self._due: Instant | None = Instant(0)

    @property
    def deadline(self) -> Instant | None:
        """When to go on; at once if a reader has met a damaged copy."""
        return self._due if self._due or not self._logs.copies.missing else Instant(0)

    def kept_to(self, log_key: LogKey) -> int:
        """The first take of a log whose copies are not all here."""
        return self._kept.get(log_key, 0) if is_copy_log(log_key) else _NEVER

    def lacks(self, entry_id: bytes) -> bool:
        """Whether an entry is neither stored nor waiting to be."""
        return entry_id not in self.arrived and self._logs.find_intact(entry_id) is None

    def named_as(self, entry_id: bytes) -> Addressed:
        """A copy as the take named it with which it came."""
        logs = self._logs
        take = logs.entry(*at) if (at := logs.copies.taken_at(entry_id)) else None
        named = (each for each in (entries_taken_by(take) if take else ()) if each.id == entry_id)
        return next(named, Addressed(entry_id))

    def neighbours_take(self, entry_id: bytes) -> Entry | None:
        """The take with which a copy came, if a neighbour has listed it and not a county."""
        at = self._logs.copies.taken_at(entry_id)
        is_neighbours = at is not None and self.named_as(entry_id).note == FROM_NEIGHBOUR
        return self._logs.entry(*at) if at and is_neighbours else None

    # --- storing ----------------------------------------------------------------------------

    def on_final(self, effects: StepEffects, final: FinalBlock) -> None:
        """After a snapshot, takes come behind the ends of their logs."""
        if self._logs.copies.are_coming and self._requested is None:
            self.advance(effects)

    def advance(self, effects: StepEffects) -> None:
        """Store the copies of each take that is complete, and ask for what the next ones lack."""
        self._missing = {}
        if self._anchoring.home_machine.is_countys:
            self._due, self._logs.copies.are_coming = None, False
            return
        is_done = [self._advance(effects, log) for log in self._backlog.author_logs()]
        self._logs.copies.are_coming = bool(self._backlog.author_logs())
        self._missing |= dict.fromkeys(self._logs.copies.missing, b"")
        if not all(is_done):
            self._due = effects.now
        elif self._requested is None:
            self._send_request(effects)

    def _advance(self, effects: StepEffects, log: AuthorLog) -> bool:
        """Whether all was done that can be done now."""
        start = seq = self.kept_to(log.key)
        with suppress(OutOfReach, CorruptRow):
            while seq < min(log.next_seq, start + TAKES_AT_ONCE) and self._keep(
                effects, log.key, seq
            ):
                seq += 1
        if seq > start:
            self._kept[log.key] = seq
            self._disk.stage(Space.LOCAL, _KEPT + log.key.to_bytes(), seq.to_bytes(8))
            effects.staged = True
        return seq < start + TAKES_AT_ONCE

    def _keep(self, effects: StepEffects, log_key: LogKey, seq: int) -> bool:
        """Take in one entry of a copy log; ``False`` if it, or a copy that it names, is missing."""
        if (entry := self._logs.entry(log_key, seq)) is None:
            return not self._gaps.awaits(log_key, seq)
        ids = dict.fromkeys(each.id for each in entries_taken_by(entry))
        if missing := [name for name in ids if self.lacks(name)]:
            self._missing |= dict.fromkeys(missing, log_key.author)
            return False
        came = filter(None, (self.arrived.pop(name, None) for name in ids))
        self._store(effects, [e for e in came if self._logs.find_intact(e.id) is None], entry)
        author = self._moved_devices.author(self._logs.entry(log_key, 0))
        if author is not None and author.place == self._scope.own_place:
            self._note_wants(entry, ids)
        return True

    def _note_wants(self, entry: Entry, named: Iterable[bytes]) -> None:
        if entry.kind == WANT and isinstance(body := self._registry.body(entry), EntryWant):
            self.wants.note(entry, body)
        for earlier in filter(None, map(self._logs.find_intact, named)):
            if earlier.kind == WANT:
                self.wants.note_answered(earlier.id)
                self._logs.note_changed()

    def _store(self, effects: StepEffects, came: Sequence[Entry], take: Entry) -> None:
        entries = [self._erasures.kept(each) for each in came]
        for entry in entries:
            self._logs.copies.add(entry, take)
        if entries or take.kind != CITE:  # each reading of a visitor's chart cites its audit entry
            self._logs.note_changed()
        effects.work = True  # a block may have waited for them
        if entries:
            self._pause_ms = AGAIN_MS
            self._admission.copied(effects, entries)

    def offer(self, effects: StepEffects, raws: Iterable[bytes]) -> None:
        """Take entries that a bundle carries behind their takes. Raises ``DecodeError``."""
        self.advance(effects)
        for raw in raws:
            entry = open_entry(raw, network=self._network)
            if entry.id in self._missing:
                self.accept(effects, entry)
                del self._missing[entry.id]
            while self._due == effects.now or (entry.id in self.arrived and self._has_whole_take()):
                self._due = None
                self.advance(effects)

    def _has_whole_take(self) -> bool:
        authors = set(self._missing.values())
        return any(log.key.author not in authors for log in self._backlog.author_logs())

    def accept(self, effects: StepEffects, entry: Entry) -> None:
        """Hold an entry until its take is complete. Raises ``DecodeError`` if it is forged."""
        if not self._verify(entry.author, entry.signature, entry.to_be_signed):
            raise DecodeError("a copy with a false signature")
        copies = self._logs.copies
        if entry.id in copies.missing:
            copies.repair(self._erasures.kept(entry))
            self._logs.note_revised(entry)
            effects.staged = True
            return
        if len(self.arrived) >= ARRIVED_MAX:
            del self.arrived[next(iter(self.arrived))]
        self.arrived[entry.id] = entry

    # --- fetching ---------------------------------------------------------------------------

    def on_deadline(self, effects: StepEffects) -> None:
        """Go on; a peer that has not answered is passed over."""
        if effects.due(self.deadline):
            if self._requested is None:
                self._passed_over.clear()
            else:
                self._passed_over[self._requested] = None
            self._due = self._requested = None
            self.advance(effects)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """It may have what the others lack."""
        if self._missing and self._requested is None:
            self._due = effects.now

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Ask another."""
        self._passed_over.pop(peer, None)
        if peer == self._requested:
            self._requested, self._due = None, effects.now

    def _send_request(self, effects: StepEffects) -> None:
        authors = set(self._missing.values())
        if not self._missing and not self._logs.copies.are_coming:
            self._due, self._passed_over = None, {}
            return
        able = (e for e in self._links if e not in self._passed_over)
        peers = sorted(able, key=lambda each: (each not in authors, self._gossip.is_far(each)))
        if peers and self._missing:
            self._requested, self._due = peers[0], Instant(effects.now + ANSWER_MS)
            effects.send(peers[0], CopyRequest(tuple(self._missing)[:TAKEN_MAX]), control=False)
        else:
            self._due = Instant(effects.now + self._pause_ms)
            self._pause_ms = min(2 * self._pause_ms, AGAIN_MS_MAX)

    def take(self, effects: StepEffects, peer: bytes, message: CopiedEntries) -> None:
        """Hold those entries that were asked for, here or for a county's listing."""
        listed, count = self._copy_client().awaited_from(peer), 0
        try:
            for raw in message.entries:
                entry = open_entry(raw, network=self._network)
                if entry.id in listed or entry.id in self._missing:
                    self.accept(effects, entry)
                    count += 1
        except DecodeError as error:
            self._trust.shun(effects, peer)
            effects.drop(peer, str(error))
            return
        if peer == self._requested:
            self._requested = None
            self._passed_over |= {} if count else {peer: None}
        self.advance(effects)
        if listed:
            self._copy_client().go_on(effects, peer, has_progressed=bool(count))

    def serve(self, effects: StepEffects, peer: bytes, request: CopyRequest) -> None:
        """Send the entries that are here, as many as fit."""
        found, size = list[bytes](), 0
        for entry in filter(None, map(self._logs.find, request.ids)):
            if size >= BYTES_AT_ONCE:
                break
            found.append(entry.raw)
            size += len(entry.raw)
        effects.send(peer, CopiedEntries(tuple(found)), control=False)
