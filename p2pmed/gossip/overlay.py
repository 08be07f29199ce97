"""Which way a node spreads: which peers are of its cell, and which are neighbours in the overlay.

A *near* peer is on the same network segment, a *far* one is not; the shell knows from addresses.
Up to ``CELL_MAX`` near peers are a *cell*: a full mesh in which the author pushes to everybody.
What leaves the cell, or has no cell, goes over the overlay (``views.py``, ``tree.py``):

=================  ==================================  ========================================
where a node is    to near peers                       to far peers
=================  ==================================  ========================================
in a cell          a channel each, pushes              none, if ``UPLINKS`` others do it
an uplink          a channel each, pushes              neighbours in the overlay
in a crowded cell  neighbours in the overlay           neighbours in the overlay
=================  ==================================  ========================================

Rules:

* The uplinks of a cell are the first of those that reach outside: validators of its ledger
  before others, then the smaller device key. All know the same ledger and keys, so all choose
  alike, and nothing depends on speed. A node that reaches outside says so (``Cell``); one that
  hears of ``UPLINKS`` that come before it takes leave of its far neighbours. So a cell never gives
  up its last way out, also where only one laptop has a modem.
* Uplinks are believed, and may lie. So a cell looks out once in ``LOOK_OUT_MS``, one of its members
  at a time: it has neighbours outside for ``LOOK_MS``, which is enough to compare frontiers, and
  what they have then spreads in the cell. Faulty nodes delay a village's news, and never cut it
  off.
* One that has seen more than a full mesh says *crowded*, and so does everybody who hears it.
* Validators of one ledger keep their channels in any case: consensus needs them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import Any, Final

from p2pmed.engine import Instant, Rng, earliest_deadline
from p2pmed.gossip.events import DropPeer, GossipEffect, SendMessage
from p2pmed.gossip.overlay_messages import (
    Cell,
    Disconnect,
    ForwardJoin,
    Graft,
    Neighbor,
    Parting,
    Prune,
    Shuffle,
    ShuffleReply,
    Wish,
)
from p2pmed.gossip.tree import Tree
from p2pmed.gossip.views import Views
from p2pmed.limits import CELL_MAX

UPLINKS: Final = 3
GUEST_MS: Final = 10_000
FAR_GUEST_MS: Final = 60_000
"""How long a channel of the overlay lasts that serves no neighbour: time to compare frontiers."""
ENOUGH: Final = "enough neighbours"
"""Why such a channel is closed; nobody's fault."""
LOOK_OUT_MS: Final = 600_000
LOOK_MS: Final = 15_000
"""How often somebody of a cell looks whether its uplinks hand on what there is, and how long."""
NEIGHBOURS_MIN: Final = 2
"""With fewer, every known address is dialled, whoever may be there."""


class Overlay:
    """The part of gossip that knows near from far."""

    def __init__(
        self,
        me: bytes,
        rng: Rng,
        doubted: Callable[[bytes], bool],
        merit: Callable[[bytes, Instant], int] = lambda peer, now: 0,
        is_needed: Callable[[bytes], bool] = lambda peer: False,
    ) -> None:
        self.views = Views(me, rng, doubted, merit)
        self.tree = Tree(self.views.active)
        self.crowded = False
        self._me = me
        self._near: dict[bytes, None] = {}
        """Linked peers on the same segment."""
        self._from: dict[bytes, str] = {}
        """Where channels lead: ``host:port`` if dialled, ``host:`` if the peer came to us."""
        self._announced: dict[bytes, Cell] = {}
        """What near peers said of the cell."""
        self._saying = Cell(crowded=False, uplink=False)
        self._pinned: Collection[bytes] = ()
        self._rng = rng
        self._looks = False
        self._look_at: Instant | None = None
        """When a node that leaves the way out to others looks out itself, or has looked enough."""
        self._guests: dict[bytes, Instant] = {}
        """When channels without a neighbour at the other end are closed."""
        self._is_needed = is_needed
        """Whether a channel stays though it serves no neighbour."""

    # --- what the engine tells ---------------------------------------------------------------

    def pin(self, peers: Collection[bytes]) -> None:
        """Validators of this node's ledger, with this node if it is one."""
        self._pinned = peers

    def votes_with(self, peer: bytes | None) -> bool:
        """Whether this node and ``peer`` are both validators of this node's ledger."""
        return peer in self._pinned and self._me in self._pinned

    def up(self, peer: bytes, address: str, *, near: bool, now: Instant) -> list[GossipEffect]:
        """A channel opened."""
        self._from[peer] = address
        if not near:
            effects = self._use(peer, now)
            return effects + self._judge(now)
        self._near[peer] = None
        silent = self._saying == Cell(crowded=False, uplink=False)
        effects = [] if silent else [SendMessage(peer, self._saying, control=True)]
        if self.crowded:
            effects += self._use(peer, now)
        return effects + self._judge(now)

    def down(self, peer: bytes, now: Instant) -> list[GossipEffect]:
        """It is gone."""
        self._near.pop(peer, None)
        self._from.pop(peer, None)
        self._announced.pop(peer, None)
        self._guests.pop(peer, None)
        self.tree.down(peer)
        self.views.unlinked(peer)
        return [*self.tree.branch(), *self._judge(now)]

    def heard(self, peer: bytes, message: Any, now: Instant) -> list[GossipEffect]:
        """A message of the overlay, but ``Relay`` and ``Probe``, which are the engine's."""
        return _MESSAGES[type(message)](self, peer, message, now) + self._judge(now)

    def learn(self, contacts: Iterable[tuple[bytes, str]], now: Instant) -> list[GossipEffect]:
        """Far members that this node remembers."""
        self.views.learn(contacts)
        return self._judge(now)

    def wants(self, peer: bytes | None) -> bool:
        """Whether to dial an address at which ``peer`` was last, or nobody known."""
        if self.votes_with(peer) or (self._serves() and len(self.views.active) < NEIGHBOURS_MIN):
            return True
        return not self.crowded and peer not in self.views.contacts.members  # perhaps it is near

    def has_uplink(self, peer: bytes) -> bool:
        """Whether a peer of the cell says that it has a neighbour on another network."""
        return peer in self._announced and self._announced[peer].uplink

    def mates(self) -> list[bytes]:
        """The cell's members with a channel; none if it is crowded."""
        return [] if self.crowded else list(self._near)

    @property
    def deadline(self) -> Instant | None:
        """When ``turn`` has something to do."""
        guests = min(self._guests.values()) if self._guests else None
        return earliest_deadline(self.views.deadline, guests, self._look_at)

    def turn(self, now: Instant) -> list[GossipEffect]:
        """Look out, seek and shed neighbours; close channels that serve none."""
        effects: list[GossipEffect] = []
        if self._look_at is not None and self._look_at <= now:
            self._looks, self._look_at = not self._looks, None
            effects += self._judge(now)
        effects += self.views.turn(now)
        for peer in [each for each, due in self._guests.items() if due <= now]:
            del self._guests[peer]
            if not (self.views.is_busy(peer) or self.votes_with(peer) or self._is_needed(peer)):
                effects.append(DropPeer(peer, ENOUGH))
        return effects

    # --- near and far ------------------------------------------------------------------------

    def _use(self, peer: bytes, now: Instant) -> list[GossipEffect]:
        self._guests[peer] = Instant(now + (FAR_GUEST_MS if self.views.is_far(peer) else GUEST_MS))
        address = self._from[peer]
        return self.views.linked(peer, "" if address.endswith(":") else address, now)

    def _judge(self, now: Instant) -> list[GossipEffect]:
        """Whether this node has a part in the overlay, and what the cell should know."""
        effects: list[GossipEffect] = []
        crowded = len(self._near) >= CELL_MAX or any(
            cell.crowded for cell in self._announced.values()
        )
        if crowded and not self.crowded:
            self.crowded = True
            for peer in self._near:
                effects += self._use(peer, now)
        views = self.views
        if not self._looks and self._serves():
            self._look_at = None
        elif self._look_at is None:
            self._look_at = self._next_look(now)
        if not self._serves():
            if views.active:
                effects += views.rest()
                self._guests |= {peer: Instant(now + GUEST_MS) for peer in views.links}
        elif views.links or views.contacts.members:
            views.wake(now)
        saying = Cell(self.crowded, any(peer not in self._near for peer in views.active))
        if saying != self._saying:
            self._saying = saying
            effects += [SendMessage(peer, saying, control=True) for peer in self._near]
        return effects

    def _serves(self) -> bool:
        """Whether fewer than ``UPLINKS`` uplinks of the cell come before this node."""
        if self.crowded or self._looks:
            return True
        mine = self._rank(self._me)
        before = [peer for peer, cell in self._announced.items() if cell.uplink]
        return sum(self._rank(peer) < mine for peer in before) < UPLINKS

    def _next_look(self, now: Instant) -> Instant:
        """Members take turns by chance: the more there are, the seldomer each."""
        if self._looks:
            return Instant(now + LOOK_MS)
        span = LOOK_OUT_MS * len(self._near)
        return Instant(now + self._rng.randint(span // 2, span * 3 // 2))

    def _rank(self, peer: bytes) -> tuple[bool, bytes]:
        return peer not in self._pinned, peer

    # --- messages ----------------------------------------------------------------------------

    def _cell(self, peer: bytes, message: Cell, _: Instant) -> list[GossipEffect]:
        if peer in self._near:
            self._announced[peer] = message
        return []

    def _neighbor(self, peer: bytes, message: Neighbor, now: Instant) -> list[GossipEffect]:
        views = self.views
        if peer in self._near and peer not in views.links and message.wish is not Wish.AGREE:
            # It takes this node for far, by a name or a proxy, and would hang up if refused.
            del self._near[peer]
            self._announced.pop(peer, None)
            return self._use(peer, now) + self._neighbor(peer, message, now)
        if peer not in views.links or not self._serves():
            if message.wish is Wish.AGREE:
                return [SendMessage(peer, Disconnect(Parting.LEAVING), control=True)]
            return [SendMessage(peer, Disconnect(Parting.REFUSED), control=True)]
        host = self._from[peer]
        if message.port and host.endswith(":"):  # it came to us, and now says where it listens
            views.links[peer] = self._from[peer] = f"{host}{message.port}"
        return views.neighbor(peer, message, now) + self.tree.branch()

    def _disconnect(self, peer: bytes, message: Disconnect, now: Instant) -> list[GossipEffect]:
        effects = self.views.disconnect(peer, message)
        if not self.views.is_busy(peer) and peer in self.views.links:
            refused = message.parting is Parting.REFUSED
            self._guests[peer] = Instant(now + (0 if refused else GUEST_MS))
        return effects + self.tree.branch()

    def _forward_join(self, peer: bytes, message: ForwardJoin, now: Instant) -> list[GossipEffect]:
        return self.views.forward_join(peer, message, now) if self._serves() else []

    def _shuffle(self, peer: bytes, message: Shuffle, _: Instant) -> list[GossipEffect]:
        return self.views.shuffle(peer, message)

    def _shuffle_reply(self, peer: bytes, message: ShuffleReply, _: Instant) -> list[GossipEffect]:
        return self.views.shuffle_reply(peer, message)

    def _prune(self, peer: bytes, _: Prune, __: Instant) -> list[GossipEffect]:
        self.tree.pruned(peer)
        return []

    def _graft(self, peer: bytes, _: Graft, __: Instant) -> list[GossipEffect]:
        self.tree.grafted(peer)
        return []


_MESSAGES: Final[dict[type[Any], Callable[[Overlay, bytes, Any, Instant], list[GossipEffect]]]] = {
    Cell: Overlay._cell,
    Neighbor: Overlay._neighbor,
    Disconnect: Overlay._disconnect,
    ForwardJoin: Overlay._forward_join,
    Shuffle: Overlay._shuffle,
    ShuffleReply: Overlay._shuffle_reply,
    Prune: Overlay._prune,
    Graft: Overlay._graft,
}
