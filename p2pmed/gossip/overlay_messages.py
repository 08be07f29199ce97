"""What travels between neighbours of the overlay, and between the members of a cell about it.

Tags 50 to 59 of the peers' protocol belong to this module. Names are those of the papers on
HyParView (``Neighbor``, ``ForwardJoin``, ``Shuffle``) and Plumtree (``Prune``, ``Graft``).

Rule: an address is a hint that any member may invent: whoever dials it expects the key beside
it, and dials few at once. Byte-exact: ``spec/overlay.md``.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.gossip.messages import WANT_RANGES_MAX, LogRange, RawEntries
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire

ADDRESS_CHARS_MAX: Final = 72
"""``[`` IPv6 with a zone ``]:`` port."""

WALK_HOPS: Final = 6
"""Steps of a random walk (HyParView, section 5.1)."""

SHUFFLE_CONTACTS_MAX: Final = 8
"""The sender, three neighbours and four others (HyParView, section 5.1)."""

SILENCE_MS_MAX: Final = 3_600_000

Address = Annotated[str, msgspec.Meta(max_length=ADDRESS_CHARS_MAX)]
Port = Annotated[int, msgspec.Meta(ge=0, le=65_535)]
Hops = Annotated[int, msgspec.Meta(ge=0, le=WALK_HOPS)]


class Contact(Wire):
    """Where a member was last reached."""

    peer: Bytes32
    address: Address


Contacts = Annotated[tuple[Contact, ...], msgspec.Meta(max_length=SHUFFLE_CONTACTS_MAX)]


class Relay(Wire, tag=50):
    """Fresh entries on their way down the tree. The ranges say which, before any is decoded."""

    ranges: Annotated[tuple[LogRange, ...], msgspec.Meta(min_length=1, max_length=WANT_RANGES_MAX)]
    entries: RawEntries


class Prune(Wire, tag=51):
    """I had that already: tell me what grows, and relay no entries to me."""


class Graft(Wire, tag=52):
    """What you told of did not reach me otherwise: relay entries to me again."""


class Wish(IntEnum):
    """What a ``Neighbor`` wishes."""

    AGREE = 0
    """The answer: yes, neighbours."""
    ASK = 1
    """If there is room."""
    URGE = 2
    """Also without room: the sender has too few neighbours, or the two were cut apart."""
    JOIN = 3
    """As urgent, and lead me to others: the sender is new."""


class Neighbor(Wire, tag=53):
    """Let us be neighbours. Each is one only after the other's word."""

    wish: Wish
    port: Port
    """Where the sender listens, or 0: nobody can dial it."""


class Parting(IntEnum):
    """What a ``Disconnect`` says."""

    REFUSED = 0
    """No room for what was asked."""
    LEAVING = 1
    """No longer neighbours; the sender has enough others."""
    PLEASE = 2
    """The sender has too many: leave, if you stand on other legs."""


class Disconnect(Wire, tag=54):
    """No neighbours, or not for long. It says nothing about the channel."""

    parting: Parting


class ForwardJoin(Wire, tag=55):
    """A new member on a random walk, to be the neighbour of whoever it ends at."""

    joiner: Contact
    hops: Hops


class Shuffle(Wire, tag=56):
    """Members the sender knows, on a random walk, for as many of whoever it ends at."""

    walk: NonNegativeInt
    contacts: Contacts
    hops: Hops


class ShuffleReply(Wire, tag=57):
    """The exchange for a ``Shuffle``, back the way that it came."""

    walk: NonNegativeInt
    contacts: Contacts


class Cell(Wire, tag=58):
    """To whoever is near: what the sender knows of the cell they share."""

    crowded: bool
    """More devices are near than a full mesh holds."""
    uplink: bool
    """Whether the sender has neighbours outside."""


class Probe(Wire, tag=59):
    """Do you hear ``peer``? Or, with ``heard_ms``, the answer."""

    peer: Bytes32
    heard_ms: Annotated[int, msgspec.Meta(ge=-2, le=SILENCE_MS_MAX)]
    """How long ago; -1: not connected; -2: this is the question."""


OverlayMessage: TypeAlias = (
    Relay
    | Prune
    | Graft
    | Neighbor
    | Disconnect
    | ForwardJoin
    | Shuffle
    | ShuffleReply
    | Cell
    | Probe
)
