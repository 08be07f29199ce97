"""What can happen to gossip, what it can ask for, and the store it reads: closed sets.

Order that the driver owes: ``Grew`` comes only after the flush; effects are carried out in
the order given. ``Ingest`` hands bytes whose spelling, link and signature nobody has checked.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, TypeAlias

from p2pmed.engine import DeadlineReached
from p2pmed.gossip.messages import GossipMessage, Head, Ping
from p2pmed.gossip.overlay_messages import OverlayMessage
from p2pmed.gossip.progress import CatchingUp
from p2pmed.ledger.transaction import LogKey
from p2pmed.values import Redacted, Value

__all__ = [
    "AtRest",
    "Bad",
    "CatchingUp",
    "Dial",
    "DropPeer",
    "Gap",
    "GossipEffect",
    "GossipEvent",
    "Grew",
    "Holds",
    "Ingest",
    "LeavesOut",
    "LogStore",
    "PeerDown",
    "PeerStatus",
    "PeerUp",
    "PeerView",
    "Received",
    "SendMessage",
    "SendRefused",
    "Show",
]


class LogStore(Protocol):
    """The durable author logs; implemented by ``storage``. Reads only."""

    def frontier(self) -> Sequence[tuple[LogKey, int]]:
        """Every lane with its next durable seq, sorted by lane bytes."""

    def next_seq(self, log_key: LogKey) -> int:
        """The next durable seq of ``log_key``; 0 if it is unknown."""

    def read(self, log_key: LogKey, start: int, end: int, *, bytes_max: int) -> list[bytes]:
        """Entries from ``start``, below ``end``, until ``bytes_max`` bytes would be passed.

        At least one if there is any, even if it is larger than ``bytes_max``.
        """


# --- events in ---------------------------------------------------------------------------


class PeerUp(Value):
    """An authenticated channel to device ``peer`` (32 bytes) is open."""

    peer: bytes
    address: str = ""
    """``host:port`` where it was dialled, ``host:`` where it came from, or unknown."""
    near: bool = True
    """Whether it is on the same network segment."""
    is_far: bool = False
    """Whether both ends have agreed on a far line's timers."""


class PeerDown(Value):
    """The channel to ``peer`` is gone."""

    peer: bytes


class Received(Value):
    """A well-formed message came from ``peer``, as its channel proved."""

    peer: bytes
    message: GossipMessage | OverlayMessage


class Grew(Redacted):
    """``entries`` just became durable here, so that ``author_logs`` now end where they say.

    ``source`` is the peer that sent them, or ``None``: written here, or from a stick.
    """

    author_logs: tuple[tuple[LogKey, int], ...]
    entries: tuple[tuple[LogKey, int, bytes], ...]
    source: bytes | None
    can_wait: bool = False
    """Whether nobody waits for the ``Have`` of these entries."""


class Gap(Value):
    """``peer`` sent entry ``got_seq`` of ``log_key`` where ``have_next`` was due; it was not
    kept."""

    log_key: LogKey
    have_next: int
    got_seq: int
    peer: bytes


class SendRefused(Value):
    """The queue to ``peer`` was full; the message is gone."""

    peer: bytes


class Bad(Value):
    """Ingest found what no honest peer sends: a false signature, a wrong spelling."""

    peer: bytes
    reason: str


class Show(Value):
    """Tell ``peer`` only of logs that were named so, and of those it holds; ``None``: of all."""

    peer: bytes
    author_logs: tuple[LogKey, ...] | None


GossipEvent: TypeAlias = (
    PeerUp | PeerDown | Received | Grew | Gap | SendRefused | Bad | Show | DeadlineReached
)


# --- effects out -------------------------------------------------------------------------


class SendMessage(Value):
    """Queue ``message`` for ``peer``; ``control`` travels in the lane that overtakes bulk.

    The same message object may be sent to many peers: encode it once.
    """

    peer: bytes
    message: GossipMessage | OverlayMessage
    control: bool


class Dial(Value):
    """Try to open a channel to ``peer`` at ``address``, and to nobody else."""

    peer: bytes
    address: str


class Ingest(Redacted):
    """Check and store what is new in ``entries``; then ``Grew``, ``Gap`` or ``Bad`` comes.

    Without a ``peer`` several gave parts of it, and nobody is to blame.
    """

    peer: bytes | None
    entries: tuple[bytes, ...]


class DropPeer(Value):
    """Close the channel to ``peer``; a ``PeerDown`` may follow and need not."""

    peer: bytes
    reason: str


class Holds(Value):
    """``peer`` said that its disk holds all of ``log_key`` below ``next_seq``, which we hold
    too."""

    peer: bytes
    log_key: LogKey
    next_seq: int


class PeerStatus(Value):
    """What ``peer`` says of itself: clocks, health, ledger heads."""

    peer: bytes
    ping: Ping


class AtRest(Value):
    """``peer`` lives, and its frontier digest and heads are still what its last ping told."""

    peer: bytes
    frontier: bytes
    heads: tuple[Head, ...]


class LeavesOut(Value):
    """``peer`` follows the logs of all but these authors; ``None``: this node does."""

    peer: bytes | None
    authors: frozenset[bytes]


GossipEffect: TypeAlias = (
    SendMessage | Ingest | Dial | DropPeer | Holds | AtRest | LeavesOut | PeerStatus | CatchingUp
)


class PeerView(Value, kw_only=True):
    """One peer, for people; never for decisions."""

    peer: bytes
    rtt_ms: int | None
    heard_ms_ago: int
    health: int
    suspect: bool
    behind: bool
    """Its queue overflowed: pushes pause until it speaks again."""
    in_step: bool
    """Its last ping's digest was exactly what we believe it holds, and that is what we hold."""
    missing: int = 0
    """Entries that it says it holds and that are not here."""
    lacks: int = 0
    """Entries that are here and that it has not said to hold."""
    was_in_step: bool = False
    """It was ``in_step`` at some time since the channel opened."""
