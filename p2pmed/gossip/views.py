"""HyParView: few neighbours to talk with, some members to replace them, and nobody forgotten.

Above a cell, and over the WAN, a node keeps ``NEIGHBOURS`` channels whatever the size of the
network. It knows members in three rings, and goes outwards when the inner one is empty:

==========  =========================  ===================================================
ring        bound                      how a member comes into it
==========  =========================  ===================================================
active      ``NEIGHBOURS_MAX``         both have said ``Neighbor``
passive     ``PASSIVE_MAX``            random walks and shuffles, parted neighbours
members     ``MEMBERS_MAX``            whoever was linked or named; remembered addresses
==========  =========================  ===================================================

Where this leaves the paper, and why:

* Nobody is evicted. A node with too many neighbours *asks* one to leave, and it leaves only if it
  stands on ``LEGS_MIN`` others. So an urgent request may always be granted, a network in which
  most can dial only the hospital (mobile providers' NAT) does not fight for its six places, and
  a join from somebody who is a neighbour already changes nothing (n0-computer/iroh-gossip#152).
* A neighbour that fell silent is *lost*: it is dialled indefinitely, one every ``LOST_MS``, and on
its
  return taken back even if all places are taken. That is what joins the parts of a partition:
  in each of them everybody looks for those behind the cut (hashicorp/memberlist#222).
* One member a minute is asked out of turn. It finds parts of which nobody remembers the other,
  and keeps the neighbourhood random.
* The answer to a shuffle goes back the way it came, and costs no handshake.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from p2pmed.engine import Instant, Rng
from p2pmed.gossip.contacts import Contacts
from p2pmed.gossip.duty import Neighbour, best
from p2pmed.gossip.events import Dial, GossipEffect, SendMessage
from p2pmed.gossip.overlay_messages import (
    WALK_HOPS,
    Contact,
    Disconnect,
    ForwardJoin,
    Neighbor,
    Parting,
    Shuffle,
    ShuffleReply,
    Wish,
)

NEIGHBOURS: Final = 6
"""Sought (HyParView, section 5.1: five and one for 10,000 nodes)."""
NEIGHBOURS_MAX: Final = 48
"""Borne: a hospital that thirty villages can dial, while they cannot dial each other."""
LEGS_MIN: Final = 4
"""Neighbours that must remain to whoever leaves one on request."""
PASSIVE_HOPS: Final = 3
"""Where on its walk a new member is noted (HyParView, section 5.1)."""

REQUESTED_MAX: Final = 16
DIAL_MS: Final = 3_000
ANSWER_MS: Final = 1_500
"""Members asked at once if no neighbour is left; patience with a dial, and with an answer."""
SEEK_MS_MIN: Final = 250
SEEK_MS_MAX: Final = 8_000
"""Between two rounds of asking; doubled while they bring nobody."""
LOST_MS: Final = 2_000
LOST_MAX: Final = 32
STRANGER_MS: Final = 60_000
"""Between two members asked out of turn."""
SHUFFLE_MS_EARLY: Final = 10_000
SHUFFLE_MS: Final = 60_000
EARLY_MS: Final = 120_000
SHED_MS: Final = 10_000
"""How long there may be more than ``NEIGHBOURS`` before one is asked to leave."""
FAR_MS: Final = 3_600_000
"""Between two shuffles, and other upkeep, of a node whose channels are all far lines."""
FAR_ANSWER_MS: Final = 30_000
WAYS_BACK_MAX: Final = 256
"""Shuffles whose answer we would hand on."""

assert LEGS_MIN < NEIGHBOURS < NEIGHBOURS_MAX

_NEVER: Final = Instant(1 << 62)


class Views:
    """The three rings of one node. ``doubted(peer)`` says whether a neighbour owes answers."""

    def __init__(
        self,
        me: bytes,
        rng: Rng,
        doubted: Callable[[bytes], bool],
        merit: Callable[[bytes, Instant], int] = lambda peer, now: 0,
    ) -> None:
        self.port = 0
        """Where this node listens, as it tells its neighbours."""
        self.active: dict[bytes, Neighbour] = {}
        self.contacts = Contacts(me, rng)
        self.links: dict[bytes, str] = {}
        """Channels that the overlay may use, with the address at the other end, if known."""
        self.lost: dict[bytes, None] = {}
        self.ways_back: dict[tuple[bytes, int], tuple[bytes, int]] = {}
        self.is_far: Callable[[bytes], bool] = lambda peer: False
        """Whether the channel to a peer is a far line; may be set."""
        self._me = me
        self._rng = rng
        self._doubted = doubted
        self._merit = merit
        self._requested: dict[bytes, Instant] = {}
        self._awake = self._joined = self._alone = False
        self._walks = 0
        self._pause_ms = SEEK_MS_MIN
        self._seek_at = self._lost_at = self._shed_at = Instant(0)
        self._shuffle_at = self._stranger_at = self._early_until = self._due = _NEVER

    # --- what the conductor tells ------------------------------------------------------------

    def wake(self, now: Instant) -> None:
        """From now on look for neighbours."""
        if not self._awake:
            self._awake = True
            self._early_until = Instant(now + EARLY_MS)
            self._shuffle_at = self._soon(SHUFFLE_MS_EARLY, now)
            self._stranger_at = self._soon(STRANGER_MS, now)
            self.look()

    def rest(self) -> list[GossipEffect]:
        """Others do it: take leave of every neighbour, and seek none."""
        self._awake = False
        self._due = _NEVER
        self.lost.clear()
        self._requested.clear()
        return [effect for peer in list(self.active) for effect in self._leave(peer)]

    def look(self) -> None:
        """Something changed that ``turn`` should consider."""
        if self._awake:
            self._due = Instant(0)

    def learn(self, contacts: Iterable[tuple[bytes, str]]) -> None:
        """These members exist, or did."""
        self.contacts.learn(contacts, self.active)
        self._seek_at = Instant(0)
        self.look()

    def linked(self, peer: bytes, address: str, now: Instant) -> list[GossipEffect]:
        """A channel stands; if it was made for it, ask."""
        self.links[peer] = address
        if address:
            self.contacts.remember(peer, address)
        if peer in self.lost:
            return self._send_request(peer, Wish.URGE, now)
        if peer in self._requested:
            return self._send_request(peer, self._wish(), now)
        self.look()
        return []

    def unlinked(self, peer: bytes) -> None:
        """The channel is gone; the member is not."""
        address = self.links.pop(peer, "")
        self._requested.pop(peer, None)
        if self.active.pop(peer, None) is not None:
            self._seek_at, self._pause_ms = Instant(0), SEEK_MS_MIN
            if len(self.lost) >= LOST_MAX:
                del self.lost[next(iter(self.lost))]
            self.lost[peer] = None
            if address:
                self.contacts.note(peer, address)
        self.look()

    def is_busy(self, peer: bytes) -> bool:
        """Whether the channel to ``peer`` serves a neighbour, or somebody who may become one."""
        return peer in self.active or peer in self._requested

    # --- what members say --------------------------------------------------------------------

    def neighbor(self, peer: bytes, message: Neighbor, now: Instant) -> list[GossipEffect]:
        """Somebody wants to be our neighbour, or agrees."""
        known = peer in self.active
        if message.wish is Wish.AGREE:
            return self._agreed(peer, now)
        urgent = message.wish is not Wish.ASK
        full = len(self.active) >= NEIGHBOURS_MAX or (not urgent and self._legs() >= NEIGHBOURS)
        if full and not known:
            refusal = SendMessage(peer, Disconnect(Parting.REFUSED), control=True)
            others = SendMessage(peer, ShuffleReply(0, self._some(peer)), control=True)
            return [others, refusal] if urgent else [refusal]
        effects: list[GossipEffect] = []
        if message.wish is Wish.JOIN and not known and self.links.get(peer):
            joiner = Contact(peer, self.links[peer])
            effects += [
                SendMessage(each, ForwardJoin(joiner, WALK_HOPS), control=True)
                for each in list(self.active)[:NEIGHBOURS]
            ]
        self._take(peer, now)
        return [SendMessage(peer, Neighbor(Wish.AGREE, self.port), control=True), *effects]

    def disconnect(self, peer: bytes, message: Disconnect) -> list[GossipEffect]:
        """A refusal, a farewell, or the request to leave."""
        if message.parting is Parting.PLEASE:
            return self._leave(peer) if peer in self.active and self._legs() > LEGS_MIN else []
        self._requested.pop(peer, None)
        self.lost.pop(peer, None)
        if self.active.pop(peer, None) is not None and self.links.get(peer):
            self.contacts.note(peer, self.links[peer])
        self.look()
        return []

    def forward_join(self, peer: bytes, message: ForwardJoin, now: Instant) -> list[GossipEffect]:
        """A new member passes by, or ends its walk here."""
        joiner, address = message.joiner.peer, message.joiner.address
        if joiner == self._me or not address:
            return []
        others = [each for each in self.active if each not in (peer, joiner)]
        if message.hops > 0 and others:
            if message.hops == PASSIVE_HOPS:
                self.learn([(joiner, address)])
            onward = ForwardJoin(message.joiner, message.hops - 1)
            return [SendMessage(self.contacts.pick(others), onward, control=True)]
        self.contacts.remember(joiner, address)
        if self.is_busy(joiner) or len(self._requested) >= REQUESTED_MAX:
            return []
        return self._send_request(joiner, Wish.ASK, now)

    def shuffle(self, peer: bytes, message: Shuffle) -> list[GossipEffect]:
        """Hand a shuffle on, or answer it with as many of ours."""
        others = [each for each in self.active if each != peer]
        if message.hops > 0 and others:
            onward = self.contacts.pick(others)
            if len(self.ways_back) >= WAYS_BACK_MAX:
                del self.ways_back[next(iter(self.ways_back))]
            self._walks += 1
            self.ways_back[onward, self._walks] = (peer, message.walk)
            walk = Shuffle(self._walks, message.contacts, message.hops - 1)
            return [SendMessage(onward, walk, control=True)]
        answer = self._some(peer)
        self._mix(message.contacts, answer)
        return [SendMessage(peer, ShuffleReply(message.walk, answer), control=True)]

    def shuffle_reply(self, peer: bytes, message: ShuffleReply) -> list[GossipEffect]:
        """Take the exchange, or hand it back to whom it is for."""
        way = self.ways_back.pop((peer, message.walk), None)
        if way is None:
            self._mix(message.contacts, ())
            return []
        reply = ShuffleReply(way[1], message.contacts)
        return [SendMessage(way[0], reply, control=True)] if way[0] in self.links else []

    # --- time --------------------------------------------------------------------------------

    @property
    def deadline(self) -> Instant | None:
        """When ``turn`` has something to do."""
        return None if self._due == _NEVER else self._due

    def turn(self, now: Instant) -> list[GossipEffect]:
        """Give up who does not answer, replace who is missing, look for the lost, shuffle."""
        if now < self._due:
            return []
        for peer in [each for each, due in self._requested.items() if due <= now]:
            del self._requested[peer]
            self.contacts.passive.pop(peer, None)  # still a member: asked when these run out
        before, self._alone = self._alone, self._joined and not self._legs()
        if self._alone and not before:  # however long it had sought others of few
            self._seek_at, self._pause_ms = Instant(0), SEEK_MS_MIN
        effects = self._seek(now)
        if self.lost and self._lost_at <= now:
            effects += self._seek_lost(now)
        if self._stranger_at <= now:
            self._stranger_at = self._soon(self._paced(STRANGER_MS), now)
            if free := self._free(self.contacts.members):
                effects += self._send_request(self.contacts.pick(free), Wish.URGE, now)
        if self._shuffle_at <= now:
            early = now < self._early_until
            self._shuffle_at = self._soon(
                SHUFFLE_MS_EARLY if early else self._paced(SHUFFLE_MS), now
            )
            effects += self._start_shuffle()
        effects += self._shed(now)
        self._due = self._next(now)
        return effects

    def _next(self, now: Instant) -> Instant:
        dues = [self._shuffle_at, self._stranger_at, *self._requested.values()]
        if self.lost:
            dues.append(self._lost_at)
        if len(self.active) > NEIGHBOURS:
            dues.append(self._shed_at)
        if self._missing() > 0 and (self.contacts.passive or self.contacts.members):
            dues.append(self._seek_at)
        return max(Instant(now + 1), min(dues))

    def _paced(self, interval_ms: int) -> int:
        return FAR_MS if self.links and all(map(self.is_far, self.links)) else interval_ms

    def _soon(self, interval_ms: int, now: Instant) -> Instant:
        return Instant(now + self._rng.randint(interval_ms // 2, interval_ms * 3 // 2))

    # --- neighbours sought -------------------------------------------------------------------

    def _legs(self) -> int:
        """Neighbours that answer."""
        return sum(not self._doubted(peer) for peer in self.active)

    def _missing(self) -> int:
        return (REQUESTED_MAX if self._alone else NEIGHBOURS - self._legs()) - len(self._requested)

    def _wish(self) -> Wish:
        if not self._joined:
            return Wish.JOIN
        return Wish.URGE if self._legs() < LEGS_MIN // 2 else Wish.ASK

    def _seek(self, now: Instant) -> list[GossipEffect]:
        """Ask as many members as neighbours are missing, the nearest ring first."""
        missing = self._missing()
        if missing <= 0 or now < self._seek_at:
            return []
        effects: list[GossipEffect] = []
        rings: Sequence[Mapping[bytes, object]]
        rings = [self.links, self.contacts.passive, self.contacts.members, self.lost]
        for _ in range(missing):
            if free := next(filter(None, map(self._free, rings)), None):
                effects += self._send_request(self.contacts.pick(free), self._wish(), now)
        self._seek_at = self._soon(self._pause_ms, now)
        self._pause_ms = min(2 * self._pause_ms, self._paced(SEEK_MS_MAX))
        return effects

    def _free(self, ring: Mapping[bytes, object]) -> list[bytes]:
        """Whom of the ring to ask; the lost are sought slowly, unless nobody else is there."""
        lost = {} if ring is self.lost and self._alone else self.lost
        return [peer for peer in ring if not self.is_busy(peer) and peer not in lost]

    def _send_request(self, peer: bytes, wish: Wish, now: Instant) -> list[GossipEffect]:
        """Ask over the channel, or dial first; ``linked`` then asks."""
        if peer in self.links:
            self._requested[peer] = Instant(
                now + (FAR_ANSWER_MS if self.is_far(peer) else ANSWER_MS)
            )
            self.look()
            return [SendMessage(peer, Neighbor(wish, self.port), control=True)]
        address = self.contacts.passive.get(peer) or self.contacts.members.get(peer)
        if not address:
            return []
        self._requested[peer] = Instant(now + DIAL_MS)
        self.look()
        return [Dial(peer, address)]

    def _seek_lost(self, now: Instant) -> list[GossipEffect]:
        self._lost_at = self._soon(LOST_MS, now)
        peer = next(iter(self.lost))
        self.lost[peer] = self.lost.pop(peer)  # the others have their turn first
        return [] if self.is_busy(peer) else self._send_request(peer, Wish.URGE, now)

    def _agreed(self, peer: bytes, now: Instant) -> list[GossipEffect]:
        """Where no place is left, a requested peer gets that of the one that brings least."""
        effects: list[GossipEffect] = []
        if peer not in self.active and len(self.active) >= NEIGHBOURS_MAX:
            if peer not in self._requested:
                return [SendMessage(peer, Disconnect(Parting.LEAVING), control=True)]
            effects = self._leave(min(self.active, key=lambda each: self._merit(each, now)))
        self._take(peer, now)
        return effects

    def _take(self, peer: bytes, now: Instant) -> None:
        self._requested.pop(peer, None)
        self.contacts.passive.pop(peer, None)
        self.lost.pop(peer, None)
        self._joined = True
        self._pause_ms = SEEK_MS_MIN
        if peer not in self.active and peer in self.links:
            self.active[peer] = Neighbour(now)
            self._shed_at = Instant(now + SHED_MS)
        self.look()

    def _shed(self, now: Instant) -> list[GossipEffect]:
        """Ask one to leave, not who brings news, nor the newest: perhaps the only bridge."""
        if len(self.active) <= NEIGHBOURS or now < self._shed_at:
            return []
        self._shed_at = self._soon(self._paced(SHED_MS), now)
        kept = best(self.active, lambda peer: self._merit(peer, now))
        old = [p for p, e in self.active.items() if now - e.since >= SHED_MS and p not in kept]
        if not old:
            return []
        return [SendMessage(self.contacts.pick(old), Disconnect(Parting.PLEASE), control=True)]

    def _leave(self, peer: bytes) -> list[GossipEffect]:
        del self.active[peer]
        if self.links.get(peer):
            self.contacts.note(peer, self.links[peer])
        self.look()
        return [SendMessage(peer, Disconnect(Parting.LEAVING), control=True)]

    # --- members exchanged -------------------------------------------------------------------

    def _start_shuffle(self) -> list[GossipEffect]:
        if not self.active:
            return []
        peer = self.contacts.pick(list(self.active))
        return [SendMessage(peer, Shuffle(0, self._some(peer), WALK_HOPS), control=True)]

    def _some(self, peer: bytes) -> tuple[Contact, ...]:
        """Three neighbours and others, but ``peer``."""
        neighbours = [(each, self.links[each]) for each in self.active if each != peer]
        return self.contacts.some(peer, neighbours)

    def _mix(self, contacts: Sequence[Contact], given: Sequence[Contact]) -> None:
        self.contacts.mix(contacts, given, self.active)
        self.look()
