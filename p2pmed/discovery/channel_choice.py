"""Which of two channels to one peer is kept: both ends judge alike, without asking.

Implements: ``spec/channel.md``, section 6. Not here: who closes the other
(``aio/links.py``), and two machines with one identity (``discovery/doubles.py``).

The first half of a boot id names the process. The second half is renewed when interfaces change or
the machine slept: the other end cannot know yet that the old channel is dead, and would keep it.
"""

from __future__ import annotations

from typing import Final

from p2pmed.limits import PEER_SILENT_MS
from p2pmed.values import Value

QUIET_MS: Final = 7_500
"""A channel that has been silent for longer may be dead at the other end: a new one wins."""

assert QUIET_MS < PEER_SILENT_MS


class ChannelFacts(Value, kw_only=True):
    """What both ends of a channel know of it alike, and how long it has been quiet."""

    dialler: bytes
    """Device key of the side that dialled."""
    boots: tuple[bytes, bytes]
    """Our boot id and the peer's, as this channel's proofs told them."""
    binding: bytes
    """The handshake hash."""
    quiet_ms: int = 0


def survives(new: ChannelFacts, old: ChannelFacts) -> bool:
    """Whether of two channels to one peer the new one is kept. Both ends decide alike.

    A side that restarted, woke or lost an address, or an old channel long silent: the new one.
    Dialled by both at once: the dial of the smaller public key. Dialled twice by the same side:
    the smaller handshake hash, which is a coin that both ends see.
    """
    if new.boots != old.boots or old.quiet_ms > QUIET_MS:
        return True
    return (new.dialler, new.binding) < (old.dialler, old.binding)
