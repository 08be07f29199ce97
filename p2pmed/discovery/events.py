"""What happens to the peer book, and what it asks for: two closed sets."""

from __future__ import annotations

from enum import IntEnum, StrEnum
from typing import TypeAlias

from p2pmed.engine import DeadlineReached
from p2pmed.values import Value


class Source(IntEnum):
    """How an address became known; a larger one is never evicted for a smaller."""

    DISCOVERED = 1
    """Advertised on the LAN: anybody's word."""
    REMEMBERED = 2
    """It led to an authenticated peer before."""
    TYPED = 3
    """A person wrote it."""


class Via(StrEnum):
    """What told of an address last, for people."""

    MDNS = "mDNS"
    BEACON = "beacon"
    REMEMBERED = "remembered"
    TYPED = "typed"
    CALLED = "it called us"


# --- events and effects ---------------------------------------------------------------------


class Hint(Value):
    """Somebody may be at ``address`` (``host:port``)."""

    address: str
    source: Source
    peer: bytes | None = None
    """Who was there last, where that is remembered."""
    via: Via = Via.MDNS
    start: bytes = b""
    """The process that is there, as it says itself (``limits.START_BYTES``)."""
    is_far: bool = False
    """Whether it is reached by a line on which each dial may be paid for."""


class Sought(Value):
    """The overlay wants a channel to ``peer`` at a far ``address``."""

    address: str
    peer: bytes


class Connected(Value):
    """A channel to ``peer`` stands; ``address`` is what we dialled, ``None`` if it dialled us."""

    peer: bytes
    address: str | None
    start: bytes = b""
    is_far: bool = False


class Disconnected(Value):
    """The channel to ``peer`` is gone."""

    peer: bytes
    has_stalled: bool = False
    """Whether it opened, and then carried nothing."""


class DialEnded(Value):
    """A dial brought no channel; ``peer`` is set if somebody proved its key there all the same
    (it is connected already, or it is this very node)."""

    address: str
    peer: bytes | None = None
    was_answered: bool = False
    """Whether a connection was made, which with TLS costs some kilobytes."""


class Listed(Value):
    """An address of the book, for people."""

    address: str
    peer: bytes | None
    """Who was there last."""
    is_typed: bool
    is_far: bool


class Forget(Value):
    """A person removed an address."""

    address: str


class NetworkMoved(Value):
    """The interfaces changed, or this machine slept: what failed before may work now."""


PeerBookEvent: TypeAlias = (
    Hint | Sought | Connected | Disconnected | DialEnded | Forget | NetworkMoved | DeadlineReached
)


class DialNow(Value):
    """Dial this address; the outcome comes back as ``Connected`` or ``DialEnded``."""

    address: str
    expected: bytes | None = None
    """Who must answer, if anybody else is of no use."""


class Remember(Value):
    """``peer`` was reached at ``address``: worth keeping over a restart."""

    peer: bytes
    address: str


class Contested(Value):
    """Two machines answer at this address in turn: people must give one of them another."""

    address: str


PeerBookEffect: TypeAlias = DialNow | Remember | Contested
