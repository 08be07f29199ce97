"""The conductor: carries events between membership, overlay, broadcast and anti-entropy.

Those never meet. In a cell the author pushes to everybody; above ``CELL_MAX`` devices and over the
WAN entries are relayed
to a few neighbours (``overlay.py``). Anti-entropy is the net under both.

What the driver owes: messages decoded and bounded; ``Grew`` after the flush only; ``Ingest``
checked (spelling, link, signature) before it is stored; the wait after a ``DropPeer`` for a
false signature. What it gets: ``Holds`` for receipts and proposals, never early.

============  ==========================================================================
event         what follows
============  ==========================================================================
PeerUp        a ping at once; its digest starts the comparison
PeerDown      everything about the peer is forgotten; what it was asked goes to others
Received      by the table of messages below, if the peer's budget admits it
Grew          pushes (own entries), ``Have`` to all, ``Holds`` of those who had it before
Gap           a want for the missing range
SendRefused   pushes to the peer pause; its digest will show what it lacks
Bad           ``DropPeer``
Show          ``Have`` of the logs that the peer is now told of
============  ==========================================================================
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from p2pmed.engine import Deadline, DeadlineReached, Instant, Rng, earliest_deadline
from p2pmed.gossip.admission import Budgets
from p2pmed.gossip.antientropy import AntiEntropy
from p2pmed.gossip.broadcast import Broadcast
from p2pmed.gossip.entry_server import Serving
from p2pmed.gossip.events import (
    AtRest,
    Bad,
    CatchingUp,
    DropPeer,
    Gap,
    GossipEffect,
    GossipEvent,
    Grew,
    Ingest,
    LogStore,
    PeerDown,
    PeerStatus,
    PeerUp,
    PeerView,
    Received,
    SendMessage,
    SendRefused,
    Show,
)
from p2pmed.gossip.membership import Membership
from p2pmed.gossip.messages import (
    AT_REST,
    HEADS_MAX,
    Ends,
    Entries,
    Frontier,
    Have,
    HaveAt,
    Head,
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
from p2pmed.gossip.overlay import Overlay
from p2pmed.gossip.overlay_messages import (
    Cell,
    Disconnect,
    ForwardJoin,
    Graft,
    Neighbor,
    Probe,
    Prune,
    Relay,
    Shuffle,
    ShuffleReply,
)
from p2pmed.gossip.probes import QUESTION, Probes, answer
from p2pmed.gossip.scopes import NO_END
from p2pmed.gossip.tree import graft_ms
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import PEERS_MAX

Effects = list[GossipEffect]

CLOCK_SET_MS = 500
"""A wall clock that has moved so far against the monotonic one was set, or has slept."""


class GossipEngine:
    """One node's part in its cell. ``me`` is its device key (32 bytes).

    ``arriving(lane)`` is the seq below which entries of a log are here, checked or flushed: while
    it is above what is durable, the log is not asked for again, and below 0 not at all.
    """

    def __init__(
        self,
        *,
        me: bytes,
        store: LogStore,
        rng: Rng,
        now: Instant,
        arriving: Callable[[LogKey], int] = lambda log_key: 0,
        ceiling: Callable[[LogKey], int] = lambda log_key: NO_END,
        is_scoped: bool = False,
        heads_for: Callable[[bytes], Sequence[tuple[bytes, int]] | None] = lambda peer: None,
        is_needed: Callable[[bytes], bool] = lambda peer: False,
    ) -> None:
        self._me = me
        self._members = Membership(rng)
        self._broadcast = Broadcast(me)
        self._repair = AntiEntropy(store, arriving)
        self._repair.wants.is_far = self.is_far
        self._arriving = arriving
        self._repair.wants.ceiling = ceiling
        self.scopes, self.owed = self._repair.scopes, self._repair.owed
        self.scopes.scoped = is_scoped
        self._probes = Probes(rng)
        self.payloads = 0
        """Entries that peers have sent, new or not; for people."""
        self.overlay = Overlay(me, rng, self._members.doubts, self._repair.merit, is_needed)
        self.overlay.views.is_far = self.is_far
        self._serving = Serving(store)
        self._budgets = Budgets()
        self._now = now
        self._hlc = self._wall = self._wall_offset = 0
        self._heads: tuple[Head, ...] = ()
        self._heads_for = heads_for
        """What pings tell one peer in place of the ledger heights for all."""
        self._deadline = Deadline(self._earliest)

    # --- for the driver --------------------------------------------------------------------

    @property
    def deadline(self) -> Instant | None:
        """When to come back even if nothing happens; ``None`` is never."""
        return self._deadline.get()

    def _earliest(self) -> Instant | None:
        if not len(self._members):
            return earliest_deadline(self._broadcast.deadline(), self.overlay.deadline)
        return earliest_deadline(
            self._members.deadline(),
            self._broadcast.deadline(),
            self._repair.deadline(),
            self._probes.deadline(),
            self.overlay.deadline,
        )

    def step(self, event: GossipEvent, now: Instant) -> Sequence[GossipEffect]:
        """Take one event; return effects, to be carried out in this order."""
        if isinstance(event, DeadlineReached):
            self._members.stalled(now - (self.deadline or now))
        self._now = now
        if type(event) is not Received or type(event.message) is not Pong:  # which moves nothing
            self._deadline.move()
        effects = _EVENTS[type(event)](self, event, now)
        due = self._deadline.get()
        if (due is not None and due <= now) or self._repair.wants.ready:
            effects = effects + self._run_due(now)
            self._deadline.move()
        return effects

    def set_status(
        self, hlc: int, wall: int, heads: Sequence[tuple[bytes, int]], now: Instant
    ) -> None:
        """What pings tell: hybrid clock, wall clock (ms), ledger heights. New heights end rests."""
        self._hlc, self._wall = hlc, wall
        if (
            abs(wall - now - self._wall_offset) > CLOCK_SET_MS
        ):  # proposers go by their peers' clocks
            self._wall_offset = wall - now
            self._members.announce_again(now)
            self._deadline.move()
        announced = tuple(Head(ledger, height) for ledger, height in heads[:HEADS_MAX])
        if announced != self._heads:
            self._heads = announced
            self._members.wake(now)
            self._deadline.move()

    # --- questions -------------------------------------------------------------------------

    def holders(self, log_key: LogKey, seq: int) -> int:
        """How many connected peers said that entry ``seq`` is on their disk."""
        return sum(mirror.get(log_key) > seq for mirror in self._repair.mirrors.values())

    def missing(self, peer: bytes | None = None) -> int:
        """How many wanted entries peers, or one of them, say that they hold and are not here."""
        return self._repair.wants.missing(peer)

    def missing_logs(self) -> list[LogKey]:
        """The logs that have entries among those which ``missing`` counts."""
        return [log_key for log_key, count in self._repair.wants.missing_by_log() if count]

    def peer_next_seq(self, peer: bytes, log_key: LogKey) -> int:
        """How far ``peer`` said that it holds ``log_key``; 0 if it is not connected."""
        return self._repair.holds(peer, log_key)

    def peers(self) -> list[PeerView]:
        """The connected peers, for people."""
        return [view for peer in self._members.peers() if (view := self.peer_view(peer))]

    def peer_view(self, peer: bytes) -> PeerView | None:
        """What gossip knows of one peer; ``None`` if it is not connected."""
        live = self._members.get(peer)
        if live is None:
            return None
        return PeerView(
            peer=peer,
            rtt_ms=live.rtt_ms,
            heard_ms_ago=self._now - live.heard_at,
            health=live.health,
            suspect=live.suspect,
            behind=self._broadcast.behind(peer),
            in_step=self._repair.in_step(peer),
            missing=self._repair.wants.missing(peer),
            lacks=self._repair.lacks(peer),
            was_in_step=self._repair.was_in_step(peer),
        )

    def answers(self, peer: bytes, now: Instant) -> bool:
        """Whether ``peer`` is connected and has not fallen silent."""
        return self._members.answers(peer, now)

    def is_far(self, peer: bytes) -> bool:
        """Whether ``peer`` is connected by a channel with a far line's timers."""
        live = self._members.get(peer)
        return live is not None and live.is_far

    def round_trip_ms(self, peer: bytes) -> int:
        """The time to ``peer`` and back; 0 until it is measured."""
        return self._members.slowest_ms((peer,))

    def knows_logs_of(self, peer: bytes) -> bool:
        """Whether ``peer`` has told, on this channel, how far all its logs go."""
        return self._repair.knows_all(peer)

    def hasten(self, author_logs: Iterable[LogKey], now: Instant) -> None:
        """Fetch the missing entries of these logs now, unless this node does not follow them."""
        self._repair.wants.hasten(author_logs, now)

    def note_far(self, peer: bytes) -> None:
        """The peer says that its channel, which a gateway ends, has a far line's timers."""
        if live := self._members.get(peer):
            live.is_far = True

    def note_received(self, peer: bytes, now: Instant) -> None:
        """A message of ``peer`` that is no gossip has come, which on a far line is often all."""
        if self.is_far(peer):
            self._members.heard(peer, now)

    def are_quiet(self, peers: Iterable[bytes], now: Instant) -> bool:
        """Whether no message has come from any of ``peers`` lately, even if none was pinged."""
        return self._members.are_quiet(peers, now)

    def catching_up(self) -> CatchingUp | None:
        """How far the node is with what it lacks; ``None`` if that is not worth a word."""
        return self._repair.progress.view(self._repair.wants.missing(), self._now)

    def frontier_digest(self, peer: bytes = b"") -> bytes:
        """Of all that is durable here (32 bytes), as ``peer`` wants to hear of it."""
        return self.scopes.view(peer).digest()

    @property
    def lacking(self) -> int:
        """Lanes of which somebody connected claims to hold more than we do."""
        return len(self._repair.wants)

    # --- events ----------------------------------------------------------------------------

    def _peer_up(self, event: PeerUp, now: Instant) -> Effects:
        if event.peer in self._members:
            self._forget(event.peer, now)
        if event.peer == self._me or len(self._members) >= PEERS_MAX:
            return [DropPeer(event.peer, "myself" if event.peer == self._me else "no seat left")]
        self._members.up(event.peer, now, is_far=event.is_far)
        self._broadcast.up(event.peer)
        effects = self._repair.up(event.peer, is_far=event.is_far)
        return effects + self.overlay.up(event.peer, event.address, near=event.near, now=now)

    def _received(self, event: Received, now: Instant) -> Effects:
        if event.peer not in self._members:
            return []
        self._members.heard(event.peer, now)
        self._probes.heard(event.peer)
        if not self._budgets.admits(event.peer, event.message, now):
            return []
        self.payloads += len(getattr(event.message, "entries", ()))
        effects = _MESSAGES[type(event.message)](self, event.peer, event.message, now)
        return self._let_go(effects, now)

    def _grew(self, event: Grew, now: Instant) -> Effects:
        self._members.wake(now)
        effects = self._repair.grew(event.author_logs, event.source, now)
        if not self._repair.mirrors:
            return effects  # nobody is connected; who comes later learns of it by a ping
        holds, behind = self._repair.reach, self._broadcast.behind
        neighbours = self.overlay.views.active
        effects += self._broadcast.pushes(event.entries, holds, neighbours)
        effects += self.overlay.tree.relays(event.entries, event.source, holds, behind)
        self._broadcast.grew(event.author_logs, now, can_wait=event.can_wait)
        return effects

    def _gap(self, event: Gap, now: Instant) -> Effects:
        if event.peer not in self._members:
            return []
        return self._repair.gap(event.peer, event.log_key, event.have_next, event.got_seq, now)

    def _refused(self, event: SendRefused, _: Instant) -> Effects:
        self._broadcast.refused(event.peer)
        self._serving.forget(event.peer)
        return []

    def _show(self, event: Show, _: Instant) -> Effects:
        mirror = self._repair.mirrors.get(event.peer)
        return [] if mirror is None else self.scopes.show(event.peer, event.author_logs, mirror)

    def _bad(self, event: Bad, now: Instant) -> Effects:
        if event.peer not in self._members:
            return []
        return [DropPeer(event.peer, event.reason), *self._forget(event.peer, now)]

    # --- messages --------------------------------------------------------------------------

    def _ping(self, peer: bytes, message: Ping, now: Instant) -> Effects:
        self._members.said(peer, (message.frontier, message.heads, message.health), now)
        self._broadcast.spoke(peer)
        return [
            SendMessage(peer, Pong(message.seq), control=True),
            PeerStatus(peer, message),
            *self._repair.pinged(peer, message.frontier, now),
        ]

    def _pong(self, peer: bytes, message: Pong, now: Instant) -> Effects:
        self._members.pong(peer, message.seq, now)
        live = self._members.get(peer)
        return [AtRest(peer, *live.heard[:2])] if live and live.heard and not message.seq else []

    def _push(self, peer: bytes, message: Push, _: Instant) -> Effects:
        return [Ingest(peer, message.entries)] if message.entries else []

    def _have(self, peer: bytes, message: Have | HaveAt, now: Instant) -> Effects:
        # Where entries are relayed, they may come over a branch of the tree at any moment.
        neighbours = self.overlay.views.active
        relayed_ms = graft_ms(self._members.slowest_ms(neighbours)) if peer in neighbours else 0
        return self._repair.have(peer, message, now, relayed_ms)

    def _relay(self, peer: bytes, message: Relay, _: Instant) -> Effects:
        sizes = [each.end - each.start for each in message.ranges]
        if min(sizes) < 1 or sum(sizes) != len(message.entries):
            return [DropPeer(peer, "relayed entries that are not what their ranges say")]
        table = self._repair.table
        if all(
            max(self._arriving(each.log_key), table.get(each.log_key)) >= each.end
            for each in message.ranges
        ):
            return [*self.overlay.tree.repeated(peer)]
        return [Ingest(peer, message.entries)]

    def _probe(self, peer: bytes, message: Probe, now: Instant) -> Effects:
        if message.heard_ms != QUESTION:
            self._probes.answered(peer, message, now)
            return []
        live = self._members.get(message.peer)
        announced = answer(message.peer, None if live is None else now - live.heard_at)
        return [SendMessage(peer, announced, control=True)]

    def _serve(self, peer: bytes, message: Want | Resume | More, _: Instant) -> Effects:
        return [SendMessage(peer, self._serving.answer(peer, message), control=False)]

    def _entries(self, peer: bytes, message: Entries | Part | Slice, now: Instant) -> Effects:
        return self._repair.wants.answer(peer, message, now)

    # --- time ------------------------------------------------------------------------------

    def _run_due(self, now: Instant) -> Effects:
        """What is due: words of growth, then pings that cover them, then questions."""
        effects: Effects = []
        pings, silent = self._members.turn(now)
        for peer in silent:
            mates = self.overlay.mates()
            effects += self._probes.silent(peer, mates if peer in mates else (), now)
        for peer in self._probes.given_up(now):
            effects += [DropPeer(peer, "silent"), *self._forget(peer, now)]
        if pings or self._broadcast.due(now):
            ends, wording = self._repair.table.get, self._repair.wording
            effects += self._broadcast.haves(ends, now, self.scopes.untold, wording)
        for peer, seq in pings:
            if peer in self._members:  # else it was just given up
                effects += self._sign(peer, seq, now)
        if any(self._members.doubts(peer) for peer, _ in pings):
            self.overlay.views.look()  # somebody may have to take a neighbour's place
        effects += self._let_go(self.overlay.turn(now), now)
        return effects + self._fetch(now)

    def _sign(self, peer: bytes, seq: int, now: Instant) -> Effects:
        """A ping; less if all is as both ends have said, and on a far line then nothing."""
        frontier, health = self.frontier_digest(peer), self._members.health
        awaited, own = self.overlay.votes_with(peer), self._heads_for(peer)
        heads = self._heads if own is None else tuple(Head(*each) for each in own)
        if self.is_far(peer) and not awaited:
            health = 0  # it changes whenever the machine is busy, and would end each rest
            if self._members.rests_far(peer, (frontier, heads, health), now):
                return []
        elif self._members.rests(peer, (frontier, heads, health), now, awaited=awaited):
            return [SendMessage(peer, AT_REST, control=True)]
        ping = Ping(seq, frontier, self._hlc, self._wall, health, heads)
        return [SendMessage(peer, ping, control=True)]

    def _let_go(self, effects: Effects, now: Instant) -> Effects:
        """Whom ``effects`` drop is forgotten."""
        for peer in [effect.peer for effect in effects if isinstance(effect, DropPeer)]:
            effects += self._forget(peer, now)
        return effects

    def _fetch(self, now: Instant) -> Effects:
        """Ask for what is missing; whoever is asked becomes a branch of the tree again."""
        effects: Effects = []
        for effect in self._repair.turn(now):
            if isinstance(effect, SendMessage) and isinstance(effect.message, Want):
                effects += self.overlay.tree.wanted(effect.peer)
            effects.append(effect)
        return effects

    def _forget(self, peer: bytes, now: Instant) -> Effects:
        self._probes.heard(peer)
        self._members.down(peer)
        self._broadcast.down(peer)
        self._repair.down(peer, now)
        self._serving.forget(peer)
        return self.overlay.down(peer, now)


_EVENTS: Final[dict[type[Any], Callable[[GossipEngine, Any, Instant], Effects]]] = {
    PeerUp: GossipEngine._peer_up,
    PeerDown: lambda self, event, now: self._forget(event.peer, now),
    Received: GossipEngine._received,
    Grew: GossipEngine._grew,
    Gap: GossipEngine._gap,
    SendRefused: GossipEngine._refused,
    Bad: GossipEngine._bad,
    Show: GossipEngine._show,
    DeadlineReached: lambda *_: [],
}

_MESSAGES: Final[dict[type[Any], Callable[[GossipEngine, bytes, Any, Instant], Effects]]] = {
    Ping: GossipEngine._ping,
    Pong: GossipEngine._pong,
    Push: GossipEngine._push,
    **dict.fromkeys((Have, HaveAt), GossipEngine._have),
    RequestFrontier: lambda self, peer, message, _: self._repair.tell(peer, message),
    RequestEnds: lambda self, peer, message, _: self._repair.announce_ends(peer, message),
    Frontier: lambda self, peer, message, now: self._repair.page(peer, message, now),
    Ends: lambda self, peer, message, now: self._repair.ends(peer, message, now),
    **dict.fromkeys((Want, Resume, More), GossipEngine._serve),
    **dict.fromkeys((Entries, Part, Slice), GossipEngine._entries),
    Relay: GossipEngine._relay,
    Probe: GossipEngine._probe,
    **dict.fromkeys(
        (Prune, Graft, Neighbor, Disconnect, ForwardJoin, Shuffle, ShuffleReply, Cell),
        lambda self, peer, message, now: self.overlay.heard(peer, message, now),
    ),
}
