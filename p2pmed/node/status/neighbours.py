"""Who is connected, and what happens to them: for people, and for the embedding application.

``node.neighbours`` reads what links, gossip and the ledger know of each peer, puts it beside each
other, and tells the differences as events. It looks twice a second while somebody listens, and
changes nothing.

Rule: a peer is *behind* only when it has been so for ``BEHIND_MS``; while transactions flow,
everybody always lacks the last one for a moment.
"""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from collections.abc import AsyncGenerator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.aio.streams import resumable
from p2pmed.engine import Instant
from p2pmed.identity.credentials import sort_roles
from p2pmed.kinds.registry import Member
from p2pmed.mesh.membership import member
from p2pmed.mesh.renewals import valid_until
from p2pmed.node.joining.mesh_settlement import invited_place
from p2pmed.replica.events import Alarm
from p2pmed.values import MutableStruct, Value

if TYPE_CHECKING:
    from p2pmed.gossip.events import PeerView
    from p2pmed.node.ports import NodePort

LOOK_S: Final = 0.5
BEHIND_MS: Final = 3_000
"""Three pings: what was written meanwhile has been told and fetched."""
ALARMS_WAITING_MAX: Final = 1_000
"""For one slow listener; the oldest are dropped."""


class Neighbour(Value, kw_only=True):
    """A connected peer."""

    device: bytes
    """Its device key (32 bytes)."""
    name: str = ""
    """As its credential names it."""
    roles: tuple[str, ...] = ()
    """The roles in its credential, such as ``clinic``."""
    box_key: bytes = b""
    """Its encryption key (32 bytes), by which it is given access to a patient's record."""
    is_colleague: bool = False
    """Whether it has this device's roles, and was invited to the same place, such as a village."""
    address: str = ""
    """``host:port`` if this node dialled it, its host if it dialled us."""
    found_by: str = ""
    """``mDNS``, ``beacon``, ``remembered``, ``typed``, or ``it called us``."""
    up_ms: int = 0
    """For how long it has been connected."""
    expires_ms: int = 0
    """Until when its credential holds, in milliseconds since 1970."""
    rtt_ms: int | None = None
    """The round-trip time; ``None`` until it is measured."""
    heard_ms_ago: int = 0
    """The time since its last message."""
    equal: bool = False
    """Both hold the same transactions."""
    behind: bool = False
    """More was written than its line carries; it catches up."""
    suspect: bool = False
    """It has not answered lately."""
    sent: int = 0
    """Bytes sent to it since it connected."""
    received: int = 0
    """Bytes since it connected."""
    sent_per_s: int = 0
    """Bytes sent to it per second, over about the last ten seconds."""
    received_per_s: int = 0
    """Bytes received from it per second, over about the last ten seconds."""


class PeerUp(Value):
    """A peer connected, and proved who it is."""

    neighbour: Neighbour
    """The peer that connected."""


class PeerDown(Value):
    """The connection to a peer ended; it is dialled again by itself."""

    neighbour: Neighbour
    """As it was last seen."""


class PeerBehind(Value):
    """Event: a peer and this node have had different sets of transactions for some time."""

    neighbour: Neighbour
    """The peer that is out of sync."""


class PeerEqual(Value):
    """Event: a peer and this node are in sync, and have the same transactions."""

    neighbour: Neighbour
    """The peer that is in sync."""


NeighbourEvent: TypeAlias = PeerUp | PeerDown | PeerBehind | PeerEqual | Alarm


class _PeerNotice(MutableStruct):
    """What a listener knows of one peer."""

    neighbour: Neighbour
    equal: bool | None = None
    """As it was last told; ``None`` before."""
    unequal_since: int | None = None
    """On the connection's own clock, ``up_ms``."""


class Neighbours:
    """``node.neighbours``: the connected peers, and events when they come and go."""

    def __init__(self, node: NodePort) -> None:
        self._node = node
        self._listeners: list[deque[Alarm]] = []
        self.alarms: Counter[str] = Counter()
        """Alarms since the node started, by kind."""
        self._last: dict[Alarm, Instant] = {}
        """When each was last told; the oldest first."""

    def now(self) -> list[Neighbour]:
        """List the peers that are connected now, starting with the one that connected first."""
        described = (_described(self._node, view) for view in self._node.inner.core.gossip.peers())
        return [each for each in described if each is not None]

    async def first(self, *, role: str = "") -> Neighbour:
        """Wait until a peer is connected and its log is here; returns the longest connected.

        With ``role``, such as ``"county"``, only a peer whose credential has that role counts.
        """
        wanted = set(sort_roles([role] if role else []))
        node = self._node
        node.inner.changes.must_be_own_loop()
        while True:
            node.inner.refuse_if_stopped()
            for peer in self.now():
                if wanted <= set(peer.roles) and member(node.state(), peer.device) is not None:
                    return peer
            await asyncio.wait({node.inner.shell.stopped}, timeout=LOOK_S / 5)

    def hear(self, alarm: Alarm) -> None:
        """Internal: pass an alarm on to the subscribers of ``events``."""
        self.alarms[alarm.kind] += 1
        self._last.pop(alarm, None)
        self._last[alarm] = self._node.inner.world.clock.now()
        if len(self._last) > ALARMS_WAITING_MAX:
            del self._last[next(iter(self._last))]
        for queue in self._listeners:
            queue.append(alarm)

    def lately(self, within_ms: int) -> list[tuple[Alarm, int]]:
        """The recent alarms, each once, with the milliseconds since it was last raised."""
        now = self._node.inner.world.clock.now()
        return [(alarm, now - at) for alarm, at in self._last.items() if now - at < within_ms]

    def events(self) -> AsyncGenerator[NeighbourEvent]:
        """Iterate over alarms, and over peers that connect, leave, fall behind or catch up.

        The iteration ends when the node closes.

        It begins with a ``PeerUp`` for everybody who is connected. A peer that was gone and back
        between two iterations yields both events. Raises what stopped the node.
        """
        return resumable(self._events())

    async def _events(self) -> AsyncGenerator[NeighbourEvent]:
        self._node.inner.changes.must_be_own_loop()
        reported: dict[bytes, _PeerNotice] = {}
        alarms: deque[Alarm] = deque(maxlen=ALARMS_WAITING_MAX)
        self._listeners.append(alarms)
        stopped = self._node.inner.shell.stopped
        try:
            while not stopped.done():
                for event in changes(reported, {n.device: n for n in self.now()}):
                    yield event
                while alarms:
                    yield alarms.popleft()
                await asyncio.wait({stopped}, timeout=LOOK_S)
            if not stopped.cancelled():
                stopped.result()
        finally:
            self._listeners.remove(alarms)


def connected_neighbour(node: NodePort, device: bytes) -> Neighbour | None:
    """Describe one peer; ``None`` if it is not connected."""
    view = node.inner.core.gossip.peer_view(device)
    return _described(node, view) if view else None


def _described(node: NodePort, view: PeerView) -> Neighbour | None:
    link = node.inner.shell.links.view(view.peer)
    if link is None:
        return None
    chain = node.inner.core.links.get(view.peer, ())
    known = node.inner.core.trust.opener(chain, view.peer)
    return Neighbour(
        device=view.peer,
        name=known.name if known else "",
        roles=tuple(known.roles) if known else (),
        box_key=known.box_key if known else b"",
        is_colleague=_is_colleague(node, chain, known),
        address=link.address,
        found_by=node.inner.shell.finder.found_by(view.peer),
        up_ms=link.up_ms,
        expires_ms=valid_until(node.state(), view.peer, known) if known else 0,
        rtt_ms=view.rtt_ms,
        heard_ms_ago=view.heard_ms_ago,
        equal=view.in_step,
        behind=view.behind,
        suspect=view.suspect,
        sent=link.sent,
        received=link.received,
        sent_per_s=link.sent_per_s,
        received_per_s=link.received_per_s,
    )


def _is_colleague(node: NodePort, chain: Sequence[bytes], known: Member | None) -> bool:
    core = node.inner.core
    own = core.trust.opener(core.identity.chain, node.key)
    if known is None or own is None or set(known.roles) != set(own.roles):
        return False
    return invited_place(chain, known) == invited_place(core.identity.chain, own)


def changes(
    reported: dict[bytes, _PeerNotice], now: Mapping[bytes, Neighbour]
) -> list[NeighbourEvent]:
    """What a listener who was ``reported`` so much does not know yet; notes that it was told."""
    events: list[NeighbourEvent] = []
    for device, known in list(reported.items()):
        seen = now.get(device)
        if seen is None or seen.up_ms < known.neighbour.up_ms:  # gone, or a new connection
            events.append(PeerDown(known.neighbour))
            del reported[device]
    for device, seen in now.items():
        known = reported.get(device) or _PeerNotice(seen)
        if device not in reported:
            events.append(PeerUp(seen))
            reported[device] = known
        if seen.equal:
            known.unequal_since = None
        elif known.unequal_since is None:
            known.unequal_since = seen.up_ms
        lags = not seen.equal and seen.up_ms - (known.unequal_since or 0) >= BEHIND_MS
        if seen.equal and known.equal is not True:
            events.append(PeerEqual(seen))
            known.equal = True
        elif lags and known.equal is not False:
            events.append(PeerBehind(seen))
            known.equal = False
        known.neighbour = seen
    return events


def connected_devices(node: NodePort) -> set[bytes]:
    """The devices with an open channel to this node."""
    return set(node.inner.core.links)


def entries_to_send(node: NodePort) -> dict[bytes, int]:
    """How many entries each connected peer does not have yet."""
    return {view.peer: view.lacks for view in node.inner.core.gossip.peers()}
