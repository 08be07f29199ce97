"""What can happen to a channel and what it can ask for: two closed sets."""

from __future__ import annotations

from typing import TypeAlias

from p2pmed.engine import DeadlineReached
from p2pmed.transport.messages import Hello
from p2pmed.values import Redacted, Value

# --- events ---------------------------------------------------------------------------------


class Opened(Value):
    """The connection under the channel stands; the first event, once."""

    is_far: bool = False
    """Whether both ends have agreed on a far line's timers."""
    is_paced: bool = False
    """Whether the carrier sends a ping at ``PingOut``, and reports its answer."""


class FrameIn(Redacted):
    """One binary WebSocket message arrived."""

    frame: bytes


class SendMessage(Redacted):
    """Queue a message. The caller has asked ``fits`` first."""

    message: bytes
    control: bool = False
    idle: bool = False
    """It waits until nothing else is to be sent."""


class Writable(Value):
    """All frames given out so far have been written; one more may come."""


class PongIn(Value):
    """The peer has read all that was sent before a ``PingOut``."""

    number: int


class CloseRequested(Value):
    """Our side wants to end it; ``reason`` in a few plain words, which the peer may see."""

    reason: str


ChannelEvent: TypeAlias = (
    Opened | FrameIn | SendMessage | Writable | PongIn | CloseRequested | DeadlineReached
)


# --- effects --------------------------------------------------------------------------------


class FrameOut(Redacted):
    """Send one binary WebSocket message."""

    frame: bytes


class PingOut(Value):
    """Send a WebSocket ping, behind the frames so far (``pacer.py``)."""

    number: int


class Established(Redacted):
    """The peer has proved its key and its credential holds."""

    peer: bytes
    chain: tuple[bytes, ...]
    hello: Hello


class Deliver(Redacted):
    """One whole message from the peer."""

    message: bytes


class RevocationShown(Redacted):
    """The other side refuses us, and says that this revokes us. It has proved nothing."""

    revocation: bytes


class Closed(Value):
    """The channel is over; the last effect, once."""

    reason: str


ChannelEffect: TypeAlias = FrameOut | PingOut | Established | Deliver | RevocationShown | Closed
