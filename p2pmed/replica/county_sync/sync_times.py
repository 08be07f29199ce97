"""Track how far this node is in sync with its county, as two times (``spec/questions.md``, 8).

``received_ms``: all that the county had for this place at that time is here. A node asks its peers
what it is missing, and notes the time of the question once those entries have arrived. A county's
validator answers for now, and any other peer for its own time, so the time also travels to a laptop
behind a neighbour. A drive's note says the same (``app/drives/arrivals.py``), and so do the
county's blocks in a bundle or parcel (``app/drives/county_blocks.py``).

``unanchored_ms``: when this place wrote the oldest entry that still waits for the county's anchor.

Rule: only entries that have arrived, and anchors, move these times. An open channel moves nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.engine import Instant
from p2pmed.errors import CorruptRow, DecodeError, OutOfReach
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.messages import Mark, mark
from p2pmed.gossip.sources import REQUEST_NOTHING
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.roles import Role
from p2pmed.ledger.author_log import AuthorLog
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.county_sync.anchors.followed_mesh import (
    is_followed,
    is_written_by_following_county,
)
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.copies.copy_server import CopyServer
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.questions.answer_server import Answering
from p2pmed.replica.county_sync.questions.county_verdicts import CountyVerdicts
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.whole_logs.filters import FilterServer
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.values import MutableStruct, Value
from p2pmed.wire import codec
from p2pmed.wire.codec import NonNegativeInt, TimeMs, Wire
from p2pmed.world import Disk, Space, World

if TYPE_CHECKING:
    from p2pmed.replica.events import LinkUp

SYNC_TIMES: Final = 5
"""The channel version from which on these messages may travel."""
REQUEST_MS: Final = 40_000
"""Between two questions to one peer. On an idle far line they are all the traffic."""
REQUEST_MS_MIN: Final = 500
"""The first pause while the node is out of date; it doubles up to ``REQUEST_MS``."""
FRESH_MS: Final = 180_000
"""A time that is younger counts as now: it takes a question for each hop to travel."""
OVERDUE_MS: Final = 10_000
"""Entries that were named this long ago and have not come make the time count as past at once."""
CLOCKS_APART_MS: Final = 5 * 60_000
STORE_MS: Final = 5 * 60_000
"""The row on the disk lags by at most this, so that an idle node seldom writes."""
MISSING_MAX: Final = 64
"""Logs that one answer names. A peer that is missing more gets no time."""
LEDGER_BYTES: Final = 8
"""Enough to tell a few ledgers apart; the whole id would cost an idle line 1.5 MB a month."""
_TIMES: Final = b"sync times"
"""Row of ``Space.LOCAL``: a ``Received``."""


class RequestMissing(Wire, tag=89):
    """What am I missing of what the county had for my place?"""

    asked: TimeMs
    """By the asker's clock."""
    is_far: bool
    """Whether the channel has a far line's timers; a validator behind a gateway cannot see that."""


class Missing(Wire, tag=90):
    """With these logs that far, you have all that the county had for you ``age_ms`` ago."""

    asked: TimeMs
    wall: TimeMs
    """The sender's clock."""
    age_ms: NonNegativeInt | None
    """``None``: the sender cannot tell, or more logs are missing than it may name."""
    county: Annotated[bytes, msgspec.Meta(max_length=LEDGER_BYTES)]
    """How the id of the ledger begins of which it speaks; empty if it has no time itself."""
    marks: Annotated[tuple[Mark, ...], msgspec.Meta(max_length=MISSING_MAX)]


class Received(Wire):
    """What a node stores of its sync with the county; 0 is never."""

    time: TimeMs = 0
    by_line: TimeMs = 0
    """The last such time that was fresh when a line brought it."""


class _Promise(Value):
    """A peer's answer whose entries have not all arrived."""

    time: int
    own_time: int
    """The same moment by this node's clock. It is later than ``time`` if that clock is ahead."""
    marks: Sequence[Mark]
    since: Instant


class _Source(MutableStruct):
    """A connected peer that may know the time."""

    due: Instant
    pause_ms: int = REQUEST_MS_MIN
    promise: _Promise | None = None
    """The oldest: a newer one could recede as fast as a thin line follows it."""
    time: int = 0
    """The last that it gave, by this node's clock."""
    is_behind: bool = False
    """Whether its last answer said that it is out of date itself."""


def received_on(disk: Disk) -> Received | None:
    """The stored times of a node, running or not; ``None`` without a readable row."""
    with suppress(CorruptRow, DecodeError):
        if raw := disk.get(Space.LOCAL, _TIMES):
            return codec.decode(raw, Received)
    return None


class SyncTimes(Component):
    """Keeps the two times, and tells peers what they are missing."""

    messages = (
        MessageType(RequestMissing, "serve", price=32, since=SYNC_TIMES),
        MessageType(Missing, "take", price=4, since=SYNC_TIMES),
    )

    def __init__(
        self,
        basics: NodeBasics,
        world: World,
        *,
        anchoring: AnchorRounds,
        answering: Answering,
        copy_server: CopyServer,
        county_verdicts: CountyVerdicts,
        device_news: DeviceNews,
        filter_server: FilterServer,
        gossip: GossipEngine,
        moved_devices: MovedDevices,
        scope: SyncScope,
        shared_logs: SharedLogs,
        is_placing: Callable[[], bool],
    ) -> None:
        self._me, self._logs, self._chains = basics.me, basics.logs, basics.chains
        self._watches, self._trust, self._ledgers = basics.watches, basics.trust, basics.ledgers
        self._anchoring, self._answering, self._copy_server = anchoring, answering, copy_server
        self._device_news, self._filter_server, self._gossip = device_news, filter_server, gossip
        self._moved_devices, self._scope, self._shared_logs = moved_devices, scope, shared_logs
        self._is_placing = is_placing
        self._disk, self._clock = world.disk, world.clock
        self._stored = received_on(world.disk)
        # Up to 0.6.0 a home kept no such time, and dated its charts by the county's last answer.
        self.received = self._stored or Received(county_verdicts.answered_ms)
        self._sources: dict[bytes, _Source] = {}
        self._requests: dict[bytes, tuple[RequestMissing, Instant]] = {}
        """Questions that wait until their sender has been told what concerns it, and since when."""
        self._offset_ms = self._clock.wall_ms() - self._clock.now()
        self._awaited_ms = 0
        """The time for which a program waits."""
        self._own_time = 0
        """The latest time that a peer has given, by this node's clock."""
        self._counties: tuple[int, list[bytes]] = 0, []
        """How many ledgers were watched when ``counties`` was worked out, and its result."""

    # --- the first time -------------------------------------------------------------------------

    @property
    def received_ms(self) -> int:
        """All that the county had for this place at this time is here; 0 if never."""
        return self._clock.wall_ms() if self._speaks_for_county() else self.received.time

    def has_received(self, time_ms: int) -> bool:
        """Whether all is here that the county had when this node's clock showed ``time_ms``."""
        return max(self.received_ms, min(self._own_time, self._clock.wall_ms())) >= time_ms

    @property
    def is_fresh(self) -> bool:
        """Whether ``received_ms`` counts as now. A lost or stuck link ends that early."""
        now, sources = self._clock.wall_ms(), self._sources.values()
        overdue = self._clock.now() - OVERDUE_MS
        if any(each.promise and each.promise.since < overdue for each in sources):
            return False
        return self._speaks_for_county() or any(abs(now - e.time) <= FRESH_MS for e in sources)

    def is_behind(self, peer: bytes | None) -> bool:
        """Whether a connected peer has answered that it is out of date itself."""
        return peer in self._sources and self._sources[peer].is_behind

    def _speaks_for_county(self) -> bool:
        home = self._ledgers.home
        is_validator = (
            home and home.ledger in self.counties() and self._me in validator_keys(home.epoch)
        )
        return bool(is_validator) and self._answering.can_answer

    def counties(self) -> list[bytes]:
        """The ledgers whose word counts as the county's.

        A hospital's laptop may have founded a ledger too. It counts only while none is known that
        this place's own county has founded.
        """
        watches = self._watches
        if self._counties[0] != len(watches):
            known = sorted(watches)
            self._counties = len(known), [*filter(self._is_own_countys, known)] or known
        return self._counties[1]

    def _is_own_countys(self, ledger: bytes) -> bool:
        founding = self._chains.founding(ledger)
        elders = [each for each, _ in self._ledgers.succession.elders(founding)] if founding else []
        return any(
            any(Role.COUNTY in self._trust.roles_of(chain) for chain in each.chains)
            and any(
                place_covers(at, self._scope.own_place)
                for at in self._ledgers.succession.places_of(each)
            )
            for each in filter(None, map(self._chains.founding, (ledger, *elders)))
        )

    def has_reached(self, marks: Iterable[Mark]) -> bool:
        """Whether these logs are here that far. A forked log goes no further, so it is not due."""
        logs = ((self._logs.author_log(each.log_key), each.next_seq) for each in marks)
        return all(log and (log.frozen or log.next_seq >= end) for log, end in logs)

    def note(
        self, effects: StepEffects, time_ms: int, *, by_line: bool = False, ahead_ms: int = 0
    ) -> None:
        """All that the county had for this place at ``time_ms`` has arrived.

        ``ahead_ms`` is by how much this node's clock is ahead of the one that gave that time.
        """
        now, before = self._clock.wall_ms(), self.received
        time_ms = min(time_ms, now)
        # A stored time that lies ahead is from before the clock was corrected.
        if time_ms > before.time or (by_line and before.time > now + CLOCKS_APART_MS):
            is_live = by_line and now - ahead_ms - time_ms <= FRESH_MS
            self.received = Received(time_ms, time_ms if is_live else before.by_line)
            if not by_line or abs(time_ms - (self._stored or Received()).time) >= STORE_MS:
                self._store(effects)

    def _store(self, effects: StepEffects) -> None:
        if not getattr(self._disk, "low", False):
            self._stored = self.received
            self._disk.stage(Space.LOCAL, _TIMES, codec.encode(self.received))
            effects.staged = True

    # --- asking ---------------------------------------------------------------------------------

    @property
    def deadline(self) -> Instant | None:
        """When to ask next; a node that knows no county asks nobody."""
        if not self._watches:
            return None
        return min((each.due for each in self._sources.values()), default=None)

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Ask it soon. A county's device has many villages, and nothing to ask them."""
        if not self._scope.is_county or not COUNTY_ROLES.isdisjoint(self._trust.roles_of(up.chain)):
            self._sources[up.peer] = _Source(due=Instant(effects.now + REQUEST_MS_MIN))

    def _is_believed(self, peer: bytes) -> bool:
        """A county's device is, one of this village, and a validator of this node's ledger."""
        if (known := self._moved_devices.peer(peer)) is None:
            return False
        is_ours = place_covers(self._scope.place or self._scope.own_place, known.place)
        is_validator = peer in self._ledgers.validators.seats
        return is_ours or is_validator or not COUNTY_ROLES.isdisjoint(known.roles)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Forget what it was asked, and what it has promised."""
        self._sources.pop(peer, None)
        self._requests.pop(peer, None)

    def hurry(self, effects: StepEffects, awaited_ms: int = 0) -> None:
        """Ask now, and again after short pauses until the node is up to date."""
        self._awaited_ms = max(self._awaited_ms, min(awaited_ms, self._clock.wall_ms()))
        for source in self._sources.values():
            source.due, source.pause_ms = effects.now, REQUEST_MS_MIN // 2

    def on_deadline(self, effects: StepEffects) -> None:
        """Answer the questions that waited, note what has arrived, and ask again."""
        for peer in list(self._requests):
            self.serve_waiting(effects, peer)
        if not self._watches:
            return
        if self._stored is None:  # from now on no answer of the county is taken for this time
            self._store(effects)
        before, self._offset_ms = self._offset_ms, self._clock.wall_ms() - effects.now
        if abs(self._offset_ms - before) > FRESH_MS:  # it has slept, or its clock was set
            self._own_time = 0
            self.hurry(effects)
        self.note_arrived(effects)
        for peer, source in self._sources.items():
            if effects.due(source.due):
                self._send_request(effects, peer, source)

    def _send_request(self, effects: StepEffects, peer: bytes, source: _Source) -> None:
        now = self._clock.wall_ms()
        is_due = not self.is_fresh or not self.has_received(self._awaited_ms)
        source.pause_ms = min(2 * source.pause_ms, REQUEST_MS) if is_due else REQUEST_MS
        source.due = Instant(effects.now + max(source.pause_ms, self._gossip.round_trip_ms(peer)))
        if not self._is_believed(peer):
            return
        if self._speaks_for_county():
            self.note(effects, now, by_line=True)  # what it can say when its quorum is gone
        else:
            effects.send(peer, RequestMissing(now, self._gossip.is_far(peer)), control=True)

    def take(self, effects: StepEffects, peer: bytes, answer: Missing) -> None:
        """Note the answer's time, now or when the logs that it names have arrived."""
        self._gossip.note_received(peer, effects.now)
        if (source := self._sources.get(peer)) is None or not self._is_believed(peer):
            return
        source.is_behind = not answer.county or (answer.age_ms or 0) > FRESH_MS
        counties = [each[:LEDGER_BYTES] for each in self.counties()]
        if answer.age_ms is not None and answer.county in counties:
            clocks = answer.asked - answer.age_ms, answer.wall - answer.age_ms
            self._expect(effects, source, clocks, answer.marks)

    def _expect(
        self, effects: StepEffects, source: _Source, clocks: tuple[int, int], marks: Sequence[Mark]
    ) -> None:
        """``clocks`` is the time by this node's clock and by the sender's; the earlier is stored.

        The first is when the question left, so it holds however long the answer was on its way.
        """
        self.note_arrived(effects)
        # A log that has just come into the scope would wait for up to half a minute.
        self._gossip.hasten((each.log_key for each in marks), effects.now)
        if source.promise is None or self._has_all_wanted(marks):
            own_time = min(clocks[0], clocks[1] + CLOCKS_APART_MS)
            source.promise = _Promise(min(clocks), own_time, marks, effects.now)
            self.note_arrived(effects)

    def _has_all_wanted(self, marks: Iterable[Mark]) -> bool:
        reaches = self._scope.reaches
        wanted = (each for each in marks if reaches(each.log_key) != REQUEST_NOTHING)
        return not self._logs.copies.are_coming and self.has_reached(wanted)

    def note_arrived(self, effects: StepEffects) -> None:
        """Take the time of each answer whose entries are all here now."""
        for source in self._sources.values():
            if (promise := source.promise) and self._has_all_wanted(promise.marks):
                source.time, source.promise = promise.own_time, None
                self._own_time = max(self._own_time, source.time)
                self.note(effects, promise.time, by_line=True, ahead_ms=source.time - promise.time)

    # --- answering ------------------------------------------------------------------------------

    def serve(self, effects: StepEffects, peer: bytes, request: RequestMissing) -> None:
        """Tell a peer which logs it has not said to hold, and for which time they are complete."""
        self._gossip.note_received(peer, effects.now)
        if request.is_far:
            self._gossip.note_far(peer)
        _, since = self._requests.get(peer, (request, effects.now))
        self._requests[peer] = request, since
        if self._shared_logs.owes_announcement(peer, effects.now):  # its timer brings us back
            return
        is_by_need = self._filter_server.is_by_need(peer)
        if is_by_need and not self._copy_server.has_announced_all(peer, since):
            return  # the end of its pass, or the village's next question, brings us back
        del self._requests[peer]
        marks = tuple(islice(self._missing(peer), MISSING_MAX + 1))
        time_ms, now = self.received_ms, self._clock.wall_ms()
        age_ms = now - time_ms + (effects.now - self._copy_server.complete_at if is_by_need else 0)
        has_time = 0 <= age_ms < now and self._holds_part_of(peer)
        home = self._ledgers.home.ledger if self._ledgers.home else b""
        county = min(self.counties() if has_time else (), key=lambda e: e != home, default=b"")
        county = county[:LEDGER_BYTES]
        if county and len(marks) <= MISSING_MAX:
            effects.send(peer, Missing(request.asked, now, age_ms, county, marks), control=True)
        else:
            effects.send(peer, Missing(request.asked, now, None, county, ()), control=True)

    def serve_waiting(self, effects: StepEffects, peer: bytes) -> None:
        """Answer a peer's question that had to wait, if it no longer has to."""
        if peer in self._requests:
            self.serve(effects, peer, self._requests[peer][0])

    def _missing(self, peer: bytes) -> Iterator[Mark]:
        author_logs = {*self._gossip.scopes.wanted_by(peer), *self._shared_logs.told(peer)}
        for log in filter(None, map(self._logs.author_log, sorted(author_logs))):
            if not log.frozen and self._gossip.peer_next_seq(peer, log.key) < log.next_seq:
                yield mark(log.key, log.next_seq)

    def _holds_part_of(self, peer: bytes) -> bool:
        requester = self._moved_devices.peer(peer)
        return (
            requester is not None
            and not self._is_placing()
            and place_covers(self._scope.held, requester.place)
        )

    # --- the second time ------------------------------------------------------------------------

    @property
    def knows_county(self) -> bool:
        """Whether a county's ledger is known, or a county has anchored the home ledger in it."""
        return bool(self._watches) or is_followed(self._ledgers.home)

    def oldest_unanchored(self) -> Entry | None:
        """The oldest entry of this place that lies behind the last anchored one of its log."""
        if not self.knows_county or self._is_placing():
            return None
        devices = {self._me, *self._device_news.devices_at(self._scope.own_place)}
        if not self._watches:  # no anchor covers a following county's last anchor
            state = self._ledgers.overlay.state()
            devices = {each for each in devices if not is_written_by_following_county(state, each)}
        working = (each for each in sorted(devices) if not self._trust.is_revoked(each))
        logs = (
            log for each in working for log in self._device_news.logs_of(each) if not log.frozen
        )
        found = filter(None, map(self._first_unanchored, logs))
        return min(found, key=lambda each: each.envelope.wall, default=None)

    def _first_unanchored(self, log: AuthorLog) -> Entry | None:
        """Searches from the end: an entry of a type that the county lacks may wait far back."""

        def waiting(seq: int) -> Entry | None:
            with suppress(OutOfReach, CorruptRow):  # only what was anchored is dropped
                entry = self._logs.entry(log.key, seq) if seq >= 0 else None
                return entry if entry and not self._anchoring.is_anchored(entry) else None
            return None

        first, at, step = None, log.next_seq, 1
        while step:
            if entry := waiting(at - step):
                first, at, step = entry, at - step, 2 * step
            else:
                step //= 2
        return first
