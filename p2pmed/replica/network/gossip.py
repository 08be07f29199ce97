"""Drive the gossip engine: feed it events, and carry out its effects.

Rule: a ping tells the own clock and the heads of ledgers. It tells few: if there are more, the
home's comes first, then counties', and the others in turn: who founds many ledgers crowds nobody
out.

Failure table: a queue that was full is repaired by gossip; a peer's fault drops its link; a
clock far ahead is not followed, and told once while that peer is connected.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import get_args

from p2pmed.engine import DeadlineReached, Instant
from p2pmed.gossip import events as gossip
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.messages import (
    HEADS_MAX,
    PLACES,
    Ends,
    Entries,
    Frontier,
    GossipMessage,
    Have,
    HaveAt,
    More,
    Part,
    Ping,
    Pong,
    Push,
    RequestEnds,
    RequestFrontier,
    Resume,
    Slice,
    Want,
)
from p2pmed.gossip.overlay_messages import OverlayMessage
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.author_log import logs_beside
from p2pmed.ledger.hlc import HybridClock
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import HLC_AHEAD_MS_MAX
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica import events
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient, FilterServer
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.network.reconciliation import Reconciliation
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.transfer import chains as chain_events
from p2pmed.world import Clock


class GossipDriver(Component):
    """Drives the gossip engine. ``leaves_out`` is told whose logs a node does not follow."""

    messages = (
        # The engine has a budget and prices of its own: ``gossip/admission.py``.
        *(MessageType(each, price=0, is_frequent=True) for each in (Push, Have)),
        MessageType(HaveAt, price=0, since=PLACES, is_frequent=True),
        *(MessageType(each, price=0, since=PLACES) for each in (RequestEnds, Ends)),
        MessageType(Want, "serve", price=0, is_retried=True, is_read_only=True),
        MessageType(Resume, "serve", price=0, is_retried=True, is_read_only=True),
        MessageType(More, price=0, is_retried=True, is_read_only=True),
        *(MessageType(each, price=0) for each in (Ping, Pong, RequestFrontier, Frontier)),
        *(MessageType(each, price=0) for each in (Entries, Part, Slice, *get_args(OverlayMessage))),
    )
    is_frequent = True

    def __init__(
        self,
        *,
        gossip: GossipEngine,
        wall: Clock,
        clock: HybridClock,
        admission: LogAdmission,
        reconciliation: Reconciliation,
        anchoring: AnchorRounds,
        ledgers: Ledgers,
        shared_logs: SharedLogs,
        filter_client: FilterClient,
        filter_server: FilterServer,
        leaves_out: Callable[[StepEffects, gossip.LeavesOut], None],
    ) -> None:
        self._gossip = gossip
        self._reconciliation = reconciliation
        self._wall = wall
        self._clock = clock
        self._admission = admission
        self._anchoring = anchoring
        self._ledgers = ledgers
        self._shared_logs = shared_logs
        self._filter_client, self._filter_server = filter_client, filter_server
        self._leaves_out = leaves_out
        self._clocks_ahead: set[bytes] = set()
        """Connected peers whose clock was told to be far ahead."""
        self._walls = ledgers.clock_offsets
        """Wall clocks of connected peers as their last ping told, less our monotonic clock then."""
        self._apart: set[bytes] = set()
        """Connected peers whose last ping was more than a day from our wall clock."""
        self._announced = 0
        """Place in the carried ledgers from which the next ping tells."""

    @property
    def deadline(self) -> Instant | None:
        """The engine's."""
        return self._gossip.deadline

    # --- telling ----------------------------------------------------------------------------

    def renew(self) -> None:
        """Set what the next pings say."""
        now, wall = self._wall.now(), self._wall.wall_ms()
        self._gossip.set_status(self._clock.last, wall, self.heads(), now)
        home = self._ledgers.home
        self._gossip.overlay.pin(() if home is None else validator_keys(home.epoch))
        self._gossip.scopes.stir()

    def heads(self) -> list[tuple[bytes, int]]:
        """Ledgers for the next ping: all in their order, alike at all who know the same.

        If they are too many: the own one first, counties, those that grew last, and the others in
        turn. A member that founds many ledgers must not crowd out the village's.
        """
        chains = self._ledgers.chains
        known = chains.ledgers
        if len(known) <= HEADS_MAX:
            return list(chains.heads())
        home = () if self._ledgers.home is None else (self._ledgers.home.ledger,)
        counties = sorted(self._anchoring.watches)[: HEADS_MAX // 2]
        announced = dict.fromkeys((*home, *counties, *chains.latest(HEADS_MAX // 4)))
        while len(announced) < HEADS_MAX:
            self._announced = (self._announced + 1) % len(known)
            announced[known[self._announced]] = None
        return [(ledger, chains.height(ledger)) for ledger in announced]

    def announce_grown(self, effects: StepEffects) -> None:
        """Hand on what has become durable, one event for what one source gave."""
        self._filter_server.grew(effects, effects.grown)
        # Parts of a long record are neither urgent nor open anything, and outgrow the logs' cache.
        rest = (
            [_without(grew, effects.parts) for grew in effects.grown]
            if effects.parts
            else effects.grown
        )
        self._admission.urgent.grew(effects, rest)
        self._shared_logs.grew(effects, rest)
        if any(grew.source is None and self._is_others(grew) for grew in effects.grown):
            self._reconciliation.imported(effects.now)
        for grew in _merged(effects.grown):
            self.spread(effects, grew)

    # --- what happens -----------------------------------------------------------------------

    def peer_up(self, effects: StepEffects, up: events.LinkUp) -> None:
        """A channel to a peer opened."""
        self.renew()
        self.spread(effects, gossip.PeerUp(up.peer, up.address, up.near, up.is_far))

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """It is gone."""
        self._clocks_ahead.discard(peer)
        self._walls.pop(peer, None)
        self._apart.discard(peer)
        self._anchoring.left(effects, self._gossip.owed(peer))
        self.spread(effects, gossip.PeerDown(peer))

    def on_deadline(self, effects: StepEffects) -> None:
        """Gossip, if it is time to."""
        if effects.due(self._gossip.deadline):
            self.renew()
            self.spread(effects, DeadlineReached())

    def receive(
        self, effects: StepEffects, peer: bytes, message: GossipMessage | OverlayMessage
    ) -> None:
        """Give the engine a peer's message."""
        self.spread(effects, gossip.Received(peer, message))

    def serve(self, effects: StepEffects, peer: bytes, request: Want | Resume) -> None:
        """Send the entries that a peer wants, and fetch back those of them that were pruned."""
        self.receive(effects, peer, request)
        self._anchoring.fetch_back(effects, request.ranges)

    def _is_others(self, grew: gossip.Grew) -> bool:
        """Whether entries without a source came from a file, and were not written here."""
        own = self._admission.own_log
        return any(
            log_key != own and log_key not in logs_beside(own) for log_key, _ in grew.author_logs
        )

    def spread(self, effects: StepEffects, event: gossip.GossipEvent) -> None:
        """Step the gossip engine, and carry out what it asks, in order."""
        for effect in self._gossip.step(event, effects.now):
            match effect:
                case gossip.SendMessage(peer, message, control):
                    effects.send(peer, message, control=control)
                case gossip.Ingest(peer, entries):
                    self._admission.offer(effects, peer, entries, None)
                case gossip.Dial(peer, address):
                    effects.effects.append(events.DialPeer(peer, address))
                case gossip.DropPeer(peer, reason):
                    effects.drop(peer, reason)
                case gossip.Holds(peer, log_key, next_seq):
                    effects.work = effects.work or peer in self._ledgers.validators.seats
                    effects.notify(events.PeerHolds(peer, log_key, next_seq))
                    if log_key in self._gossip.scopes.untold(peer):
                        self._filter_server.show(effects, peer, (log_key,))
                case gossip.LeavesOut():
                    self._shared_logs.leaves_out(effects, effect)
                    self._leaves_out(effects, effect)
                case gossip.CatchingUp():
                    effects.notify(effect)
                case gossip.PeerStatus(peer, ping):
                    self._on_clocks(effects, peer, ping)
                    self._on_state(effects, peer, ping)
                case gossip.AtRest(peer):
                    self._on_state(effects, peer, effect)
        if isinstance(event, gossip.Received) and isinstance(event.message, Frontier):
            self._shared_logs.settle(effects)

    def _on_clocks(self, effects: StepEffects, peer: bytes, ping: Ping) -> None:
        self._walls[peer] = ping.wall - self._wall.now()
        wall, *walls = self._all_walls()
        (self._apart.add if abs(ping.wall - wall) > DAY_MS else self._apart.discard)(peer)
        alike = [each for each in walls if abs(each - wall) <= HLC_AHEAD_MS_MAX]
        if 2 * len(alike) > len(walls):
            self.confirm(wall)
        elif (theirs := self.overruling_wall()) is not None:
            self._ledgers.time.witness(theirs)
        follows = self._clock.observe(ping.hlc, wall)
        if not follows and peer not in self._clocks_ahead:
            self._clocks_ahead.add(peer)  # told once, or it hides other alarms
            effects.notify(events.Alarm("clock", (peer,), "a peer's clock is far ahead"))

    def confirm(self, wall_ms: int) -> None:
        """Believe this time: neighbours or a person have confirmed it."""
        self._clock.confirm(wall_ms)
        self._ledgers.time.witness(wall_ms)

    def _on_state(self, effects: StepEffects, peer: bytes, announced: Ping | gossip.AtRest) -> None:
        heads = tuple((head.ledger, head.height) for head in announced.heads)
        self._ledgers.hear(effects, chain_events.HeadsSeen(peer, heads))
        if peer in self._filter_server or self._filter_client.is_narrowed(peer):
            return  # to compare, a county would read all its ids for each village
        if announced.frontier == self._gossip.frontier_digest(peer):
            self._reconciliation.equal(effects, peer, self._gossip.scopes.left_out(peer))

    def common_wall(self) -> int:
        """The median of the own wall clock and those that peers told: one may be years off."""
        walls = sorted(self._all_walls())
        return walls[(len(walls) - 1) // 2]

    def latest_wall(self) -> int:
        """The latest of the own wall clock and those that peers told."""
        return max(self._all_walls())

    def overruling_wall(self) -> int | None:
        """The time of most peers, two at least, if they agree and ours is over a day from it.

        Only what a ping showed counts: a machine that slept has not heard its peers' clocks go on.
        """
        now = self._wall.now()
        walls = sorted(now + self._walls[peer] for peer in self._apart)
        for wall in walls:
            alike = [each for each in walls if 0 <= each - wall <= DAY_MS]
            if len(alike) > max(1, len(self._walls) // 2):
                theirs = alike[len(alike) // 2]
                return theirs if abs(theirs - self._wall.wall_ms()) > DAY_MS else None
        return None

    def _all_walls(self) -> list[int]:
        """What all clocks show now, the own one first."""
        now = self._wall.now()
        return [self._wall.wall_ms(), *(now + each for each in self._walls.values())]


def _merged(grown: Sequence[gossip.Grew]) -> list[gossip.Grew]:
    """What grew thanks to one source, as one: in the order of storing."""
    if len(grown) < 2:
        return list(grown)
    sources: dict[bytes | None, tuple[dict[LogKey, int], list[tuple[LogKey, int, bytes]]]] = {}
    for grew in grown:
        tips, entries = sources.setdefault(grew.source, ({}, []))
        tips.update(grew.author_logs)
        entries.extend(grew.entries)
    urgent = {grew.source for grew in grown if not grew.can_wait}
    return [
        gossip.Grew(tuple(tips.items()), tuple(entries), source, source not in urgent)
        for source, (tips, entries) in sources.items()
    ]


def _without(grew: gossip.Grew, places: set[tuple[LogKey, int]]) -> gossip.Grew:
    entries = tuple(each for each in grew.entries if each[:2] not in places)
    return gossip.Grew(grew.author_logs, entries, grew.source)
