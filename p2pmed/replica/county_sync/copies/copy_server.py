"""The sender's side of sync by need: keep the lists up to date, and tell villages what is new.

A county lists for all its villages. A village lists too, once a neighbour asks: all that it holds
for that place, also its copies.

It goes through each log once (``recipients.py``), a little at a time. A village keeps one question
open, and is answered when one of its lists has grown. An insurer's accounts logs are further lists,
which the ledger's rules have numbered (``mesh/extracts.py``). Byte-exact: ``spec/copies.md``.

Rule: a position is told only once it is on the disk, so it means the same after a power cut.

Failure table: an entry that is damaged or out of reach is tried again later; a question that is
lost is repeated by the village.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import groupby, islice
from typing import TYPE_CHECKING, Final

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import CorruptRow, OutOfReach
from p2pmed.identity.credentials import place_covers
from p2pmed.ledger.author_log import AuthorLog, is_accounts_log, is_anchor_log
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.copies import TAKEN_MAX, has_copies
from p2pmed.mesh.discrepancies import open_discrepancies
from p2pmed.mesh.extracts import Addressed, addressed
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.copies.copy_messages import (
    BY_NEED,
    BYTES_AT_ONCE,
    ExtractsFrom,
    Listing,
    ListRequest,
)
from p2pmed.replica.county_sync.copies.lists import EVERYBODY, ListName, Lists
from p2pmed.replica.county_sync.copies.recipients import Recipients, Steps
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.routing import EntryRoute, Priority, route
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.filters import FilterServer
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.values import Value
from p2pmed.world import World

if TYPE_CHECKING:
    from p2pmed.replica.events import BlockFinalized as FinalBlock

GATHER_MS: Final = 100
"""Between a block and the work on its entries: blocks seldom come alone."""
UNORDERED_MS: Final = 2_000
"""Entries that the ledger has not ordered for so long are listed all the same: a hospital that is
cut off from its validators still answers a referral."""
RETRY_MS: Final = 5_000
STEPS_AT_ONCE: Final = 128
"""Some milliseconds of work."""
ENTRIES_AT_ONCE: Final = 256
LATE_MAX: Final = 65_536


class Listed(Value):
    """One entry of one of a village's lists."""

    series: LogKey
    number: int
    named: Addressed


class CopyServer(Component):
    """Serves the villages that sync by need."""

    messages = (
        MessageType(ListRequest, price=64, since=BY_NEED, is_retried=True, is_read_only=True),
    )

    def __init__(
        self,
        basics: NodeBasics,
        world: World,
        *,
        lists: Lists,
        recipients: Recipients,
        filter_server: FilterServer,
        local_log: LocalLog,
        moved_devices: MovedDevices,
        scope: SyncScope,
        shared_logs: SharedLogs,
        is_placing: Callable[[], bool],
        now: Callable[[], Instant],
        serve_waiting: Callable[[StepEffects, bytes], None],
    ) -> None:
        self._registry, self._logs, self._watches = basics.registry, basics.logs, basics.watches
        self._ledgers = basics.ledgers
        self._filter_server, self._local_log = filter_server, local_log
        self._moved_devices, self._scope, self._shared_logs = moved_devices, scope, shared_logs
        self._is_placing, self._now, self._serve_waiting = is_placing, now, serve_waiting
        self._entropy = world.entropy
        self._lists, self._recipients = lists, recipients
        self._backlog = Backlog(basics.logs, self._lists.read_to, with_copies=True)
        self._work: Steps | None = None
        """The pass over the logs that is under way."""
        self._began = self.complete_at = Instant(-1)
        """When that began; and until when all that was here has been listed."""
        self._unordered_at: Instant | None = None
        """From when on entries that are still not ordered are listed."""
        self._is_patient, self._has_looked_back = True, False
        self.is_ahead_of_ledger = False
        """Whether the entry in hand is not final, so that only the provisional state has it."""
        self._late = deque[tuple[bytes, ...]](maxlen=LATE_MAX)
        """Entries that were executed late, and pairs that contradict each other."""
        self._requests: dict[bytes, ListRequest] = {}
        """By peer: its question, to which there is no answer yet."""
        self.deadline: Instant | None = Instant(0) if self._lists.id else None

    @property
    def can_serve(self) -> bool:
        """Whether this device holds a whole county, whose ledger knows a village's copy log."""
        home = self._ledgers.home
        if home is None or not self._scope.is_county or home.ledger not in self._watches:
            return False
        return has_copies(kinds_for_edition(self._registry, home.chain.rules))

    @property
    def can_list(self) -> bool:
        """Whether it lists at all. A county's device that cannot serve sends whole logs."""
        return self.can_serve or not self._scope.is_county

    def begin(self, effects: StepEffects) -> None:
        """Make the lists, if no village has asked before, and bring them up to date."""
        if not self._lists.id:
            self._lists.begin(self._entropy.token(16))
            effects.staged = True
        self.soon(effects.now)

    def soon(self, when: Instant) -> None:
        """Go through what is new in the logs, at the latest then."""
        if self._lists.id:
            self.deadline = earliest_deadline(self.deadline, when)

    def on_final(self, effects: StepEffects, final: FinalBlock) -> None:
        """List the block's entries, and those that have only now got their verdict."""
        if self._lists.id:
            self._late += ((entry.id,) for entry, _ in final.resumed)
            self.soon(Instant(effects.now + GATHER_MS))
            if any(is_accounts_log(entry.log_key) for entry in final.entries):
                self._lists.grown[EVERYBODY] = None

    def note_stored(self, effects: StepEffects) -> None:
        """A village lists an entry at once: its own ledger may have no quorum."""
        if not self._scope.is_county:
            self.soon(Instant(effects.now + GATHER_MS))

    def contradicted(self, pairs: Iterable[tuple[bytes, ...]]) -> None:
        """Two entries contradict each other: the place of each is sent the other."""
        self._late += pairs if self._lists.id else ()

    # --- going through the logs -------------------------------------------------------------

    def on_deadline(self, effects: StepEffects) -> None:
        """Do the next steps, and answer the villages whose lists have grown."""
        if not effects.due(self.deadline):
            return
        self.deadline = None
        if not self.can_list or self._is_placing():
            return
        try:
            self._step(effects)
        except OutOfReach, CorruptRow:
            self._work, self.deadline = None, Instant(effects.now + RETRY_MS)
        if grown := list(self._lists.grown):
            self._lists.grown.clear()
            effects.staged = True
            for peer in list(self._requests):
                if any(map(self._lists_of(self._place_of(peer)), grown)):
                    with suppress(OutOfReach, CorruptRow):  # the village asks again
                        self._answer(effects, peer)

    def _step(self, effects: StepEffects) -> None:
        if self._work is None:
            self._is_patient = not effects.due(self._unordered_at)
            self._work, self._began = self._pass(), effects.now
        if len(list(islice(self._work, STEPS_AT_ONCE))) == STEPS_AT_ONCE:
            self.deadline = Instant(effects.now + 1)
            return
        self._work = None
        self._plan_next_pass(effects)

    def _plan_next_pass(self, effects: StepEffects) -> None:
        left = [log for log in self._backlog.author_logs() if log.durable_next > self._read(log)]
        if self._late or any(self._ordered(log) > self._read(log) for log in left):
            self.deadline = Instant(effects.now + 1)
        elif left:
            is_waiting = self._is_patient and self._unordered_at is not None
            later = Instant(effects.now + UNORDERED_MS)
            self.deadline = self._unordered_at = self._unordered_at if is_waiting else later
        self._note_complete(effects, is_all_read=not left)

    def _note_complete(self, effects: StepEffects, *, is_all_read: bool) -> None:
        if is_all_read:
            self._unordered_at = None
            # If no pass follows, this one answers for whoever has asked meanwhile too.
            self.complete_at = self._began if self._late else effects.now
        elif not self._is_patient:
            self.complete_at = self._began

    def _read(self, log: AuthorLog) -> int:
        return self._lists.read_to(log.key)

    def _ordered(self, log: AuthorLog) -> int:
        if not self._scope.is_county:
            return log.durable_next
        home = self._ledgers.home
        return min(log.durable_next, home.chain.ordered_next(log.key)) if home else 0

    def _pass(self) -> Steps:
        """All that is here now, log by log."""
        if not self._has_looked_back:  # a stop may have come before these were listed
            found = open_discrepancies(self._ledgers.overlay.state())
            self._late += ((each.first, each.second) for each in found)
            self._has_looked_back = True
        for log in list(self._backlog.author_logs()):
            end = self._ordered(log) if self._is_patient else log.durable_next
            while (start := self._read(log)) < end:
                yield from self._go_through(log, start, min(end, start + ENTRIES_AT_ONCE))
                if self._read(log) == start:
                    break
        self.is_ahead_of_ledger = False
        while self._late:
            yield from self._reconsider(self._late[0])
            self._late.popleft()
        yield from self._recipients.consider_placed()

    def _go_through(self, log: AuthorLog, start: int, end: int) -> Steps:
        is_skipped = is_anchor_log(log.key) or is_accounts_log(log.key)
        for entry in () if is_skipped else self._logs.undropped(log.key, start, end):
            self.is_ahead_of_ledger = entry.seq >= self._ordered(log)
            if self.is_ahead_of_ledger and not all(map(self._logs.place, entry.envelope.refs)):
                end = entry.seq  # the ledger waits for what it names, too
                break
            yield from self._recipients.consider(entry)
            yield
        if end > start:
            self._lists.note_read(log.key, end)

    def _reconsider(self, ids: tuple[bytes, ...]) -> Steps:
        entries = list(filter(None, map(self._logs.find_intact, ids)))
        if len(ids) == 1 and entries:
            yield from self._recipients.consider(entries[0])
        places = [self._shared_logs.home(each.author) for each in entries]
        for entry, place in zip(entries, reversed(places), strict=True):
            if place and len(entries) == 2:
                yield from self._recipients.send(entry, ListName(Priority.FIRST, place))

    # --- answering --------------------------------------------------------------------------

    def receive(self, effects: StepEffects, peer: bytes, request: ListRequest) -> None:
        """Answer now, or when there is something to tell."""
        if self._place_of(peer):
            self._requests[peer] = request
            if not self._scope.is_county:
                self.begin(effects)
            self._answer(effects, peer)
            self._serve_waiting(effects, peer)

    def _place_of(self, peer: bytes) -> str:
        """The place for which a peer is sent lists; empty if it is sent none."""
        villages = self._filter_server
        if self._scope.is_county:
            return villages.place_of(peer) if villages.is_by_need(peer) else ""
        known = self._moved_devices.peer(peer)
        return known.place if known else ""

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """It asks again on its next channel."""
        self._requests.pop(peer, None)

    def route_of(self, entry: Entry) -> EntryRoute:
        """Where an entry goes, by what this device knows."""
        return route(entry, self._recipients.facts)

    def list_files(
        self, effects: StepEffects, place: str, record: bytes, files: Sequence[bytes]
    ) -> Sequence[bytes]:
        """A record's files go where it goes: list their entries for a place that has the record.

        Returns the files that are listed. Call it when the lists are up to date.
        """
        within = {each.place for each in self._lists.names(self._lists_of(place))} - {EVERYBODY}
        with suppress(OutOfReach, CorruptRow):  # they go with the next drive or parcel
            if any(self._recipients.has_entry(each, record) for each in {place, *within}):
                effects.staged = True
                for _ in self._recipients.follow_files(place, files):
                    pass
                return files
        return ()

    def places_sent(self, subject: bytes) -> Iterable[str]:
        """The places for which this device has ever listed an entry about a subject."""
        return self._lists.followers(subject)

    def sends_facts(self, peer: bytes, author: bytes) -> bool:
        """Whether a village that syncs by need gets what a device says of its facility."""
        villages = self._filter_server
        if not villages.is_by_need(peer):
            return False
        return self._recipients.gets_facts(villages.place_of(peer), author)

    def has_announced_all(self, peer: bytes, since: Instant) -> bool:
        """Whether a village has taken all that concerns it of what was here at a moment."""
        if self.complete_at < since and self._unordered_at is None:
            self.soon(self._now())
        return self.complete_at >= since and peer in self._requests

    def _answer(self, effects: StepEffects, peer: bytes) -> None:
        if not (place := self._place_of(peer)):
            del self._requests[peer]
            return
        known = {LogKey(e.author, e.incarnation): e.number for e in self._requests[peer].known}
        for answer, _ in islice(self.listings(place, known), 1):
            del self._requests[peer]
            effects.when_durable(
                partial(StepEffects.send, peer=peer, message=answer, control=False)
            )

    def listings(
        self, place: str, known: Mapping[LogKey, int]
    ) -> Iterator[tuple[Listing, list[Entry]]]:
        """What concerns a place from the positions in ``known`` on, the most urgent first.

        Each listing comes with its entries. Raises ``OutOfReach`` and ``CorruptRow``.
        """
        for series, items in groupby(self._since(place, known), key=lambda each: each.series):
            start = known.get(series, 0)
            while (batch := self._batch(items)) is not None:
                end, found = batch
                named = tuple(each for each, _ in found)
                yield (
                    Listing(ExtractsFrom(series.author, series.incarnation, start), end, named),
                    [e for _, e in found],
                )
                start = end

    def _batch(self, items: Iterator[Listed]) -> tuple[int, list[tuple[Addressed, Entry]]] | None:
        """The number after the next entries, and those of them that were not deleted."""
        end, found, size = 0, list[tuple[Addressed, Entry]](), 0
        for each in islice(items, TAKEN_MAX):
            end = each.number + 1
            if (entry := self._logs.find(each.named.id)) is not None:
                found.append((each.named, entry))
                size += len(entry.raw)
            if size >= BYTES_AT_ONCE:
                break
        return (end, found) if end else None

    def _lists_of(self, place: str) -> Callable[[str], bool]:
        """Which places' lists a village is sent: everybody's, its own, and its joined laptops'."""
        forwarded = self._moved_devices.forwarded
        return lambda each: each == EVERYBODY or place_covers(place, forwarded(each))

    def _since(self, place: str, known: Mapping[LogKey, int]) -> Iterator[Listed]:
        lists = self._lists
        for name in lists.names(self._lists_of(place)):
            series = lists.series(name, self._local_log.key.incarnation)
            for number, entry_id in lists.items(name, known.get(series, 0)):
                yield Listed(series, number, Addressed(entry_id))
        home = self._ledgers.home if self._scope.is_county else None
        for log, number, row in addressed(home.chain.state, place, known) if home else ():
            if self._logs.place(row.id) is None:
                return  # after a snapshot it may be on its way still
            yield Listed(log, number, row)
