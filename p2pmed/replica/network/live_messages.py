"""Route batches of live messages, and drop duplicates and forgeries (``spec/live.md``).

A sender gives a signed batch to every peer, and lists those peers in it.
A receiver passes it on to its own peers that are not listed, so in a full mesh nothing is relayed.
The channel proves who sent a batch directly; only a relayed batch's signature is checked.

Rule: nothing is stored, acknowledged or sent again. Messages are numbered, so a gap is counted.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Sequence
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.registry import Member
from p2pmed.mesh.posts import MESSAGE_BYTES_MAX, NAME_CHARS_MAX
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.identity import NodeIdentity
from p2pmed.values import MutableStruct, Redacted, replace
from p2pmed.wire import cbor, cose
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire

SINCE: Final = 8
"""The first channel version that can carry live messages."""
BATCH_MESSAGES_MAX: Final = 1_024
MARK_BYTES: Final = 8
"""The length of a *mark*: the start of a device's key, in a batch's list of receivers."""
MARKS_MAX: Final = 512
"""A longer list loses its oldest marks; those devices may then get a copy, which they ignore."""
SERIES_BYTES: Final = 8
SERIES_MAX: Final = 4_096
"""The most series that a node remembers, sent and received each; the longest idle goes first."""
BATCH_START: Final = b"\x89\x18\x63"
"""How every encoded ``LiveBatch`` begins: an array of nine items, and its tag."""
_SIGNED_PREFIX: Final = b"p2pmed-live-v1:"

_Data = Annotated[bytes, msgspec.Meta(max_length=MESSAGE_BYTES_MAX)]


class LiveBatch(Wire, tag=99):
    """Consecutive messages of one sender in one live topic."""

    sender: Bytes32
    topic: Annotated[str, msgspec.Meta(min_length=1, max_length=NAME_CHARS_MAX)]
    series: Annotated[bytes, msgspec.Meta(min_length=SERIES_BYTES, max_length=SERIES_BYTES)]
    """Random, and new whenever the sender numbers a topic's messages from 0."""
    first: NonNegativeInt
    """The number of the first message in that series."""
    time_ms: NonNegativeInt
    data: Annotated[tuple[_Data, ...], msgspec.Meta(min_length=1, max_length=BATCH_MESSAGES_MAX)]
    signature: Annotated[bytes, msgspec.Meta(min_length=64, max_length=64)]
    """The sender's signature of all the fields above."""
    reached: Annotated[bytes, msgspec.Meta(max_length=MARKS_MAX * MARK_BYTES)]
    """The marks of the devices that were already sent the batch along this copy's route."""


class LiveMessages(Component):
    """Declares the batch's tag and channel version."""

    messages = (MessageType(LiveBatch, price=0, since=SINCE),)

    def receive(self, effects: StepEffects, peer: bytes, batch: LiveBatch) -> None:
        """Ignore a batch: a real node handles it in ``LiveCarrier``, without a replica step."""


class Arrival(Redacted):
    """A batch that is new here, and whose sender is proved."""

    sender: Member
    missed: int
    """How many messages of its series were skipped since the last batch that arrived."""
    previous: int
    """What ``LiveRouter.arrivals`` was after that last batch."""


class _Series(MutableStruct):
    name: bytes
    next_number: int = 0
    arrivals: int = 0


class LiveRouter:
    """Signs a node's batches, checks those that arrive, and picks the peers to relay them to.

    ``identify(device, chain)`` reads a credential chain, and gives the device its mesh's place.
    ``find_member(device)`` says who a device without a channel is: ``None`` if it is unknown or
    revoked.
    """

    def __init__(
        self,
        identity: NodeIdentity,
        entropy: Entropy,
        *,
        identify: Callable[[bytes, tuple[bytes, ...]], Member | None],
        find_member: Callable[[bytes], Member | None],
    ) -> None:
        self._keys, self._network, self._entropy = identity.keys, identity.network, entropy
        self._me = identity.keys.node_id
        self._identify, self._find_member = identify, find_member
        own = identify(self._me, tuple(identity.chain))
        assert own is not None  # it was checked when the node opened
        self.own = own
        self.arrivals = 0
        """How many batches have arrived."""
        self._peers: dict[bytes, Member] = {}
        self._sent: OrderedDict[str, _Series] = OrderedDict()
        self._received: OrderedDict[bytes, _Series] = OrderedDict()

    def peer_up(self, peer: bytes, chain: tuple[bytes, ...], version: int) -> None:
        """Note a channel that has opened."""
        if version >= SINCE and (known := self._identify(peer, chain)):
            self._peers[peer] = known

    def peer_down(self, peer: bytes) -> None:
        """Forget a channel that has closed."""
        self._peers.pop(peer, None)

    def new_batch(self, topic: str, data: Sequence[bytes], time_ms: int) -> LiveBatch:
        """Number and sign messages of this node."""
        series = self._sent.get(topic) or _Series(self._entropy.token(SERIES_BYTES))
        _remember(self._sent, topic, series)
        first = series.next_number
        series.next_number += len(data)
        fields = self._me, topic, series.name, first, time_ms, tuple(data)
        signature = self._keys.sign_raw(self._signed_bytes(fields))
        return LiveBatch(*fields, signature, self._me[:MARK_BYTES])

    def _signed_bytes(self, fields: Sequence[object]) -> bytes:
        return _SIGNED_PREFIX + self._network + cbor.encode_trusted(fields)

    def accept(self, peer: bytes, batch: LiveBatch) -> Arrival | None:
        """Judge a batch from ``peer``; ``None`` for a copy, a late one, or an unproved sender."""
        key = batch.sender + batch.series
        series = self._received.get(key) or _Series(batch.series, batch.first)
        if batch.first < series.next_number or batch.sender == self._me:
            return None
        sender = self._peers.get(peer) if peer == batch.sender else self._signer_of(batch)
        if sender is None:
            return None
        arrival = Arrival(sender, batch.first - series.next_number, series.arrivals)
        self.arrivals += 1
        series.next_number, series.arrivals = batch.first + len(batch.data), self.arrivals
        _remember(self._received, key, series)
        return arrival

    def _signer_of(self, batch: LiveBatch) -> Member | None:
        known = self._find_member(batch.sender)
        if known is None:
            return None
        fields = batch.sender, batch.topic, batch.series, batch.first, batch.time_ms, batch.data
        is_signed = cose.verify(batch.sender, batch.signature, self._signed_bytes(fields))
        return known if is_signed else None

    def route(self, batch: LiveBatch, sender: Member) -> tuple[list[bytes], LiveBatch]:
        """The peers that should get ``batch`` from this node, and the batch with their marks."""
        peers = [peer for peer in self._peers if peer[:MARK_BYTES] not in batch.reached]
        if peers and _is_county(self.own) and not _is_county(sender):
            # A village's messages must not fill the slow links of all other villages.
            peers = [each for each in peers if _is_county_or_near(self._peers[each], sender)]
        if not peers:
            return peers, batch
        reached = batch.reached + b"".join(peer[:MARK_BYTES] for peer in peers)
        return peers, replace(batch, reached=reached[-MARKS_MAX * MARK_BYTES :])


def _is_county(device: Member) -> bool:
    return not COUNTY_ROLES.isdisjoint(device.roles)


def _is_county_or_near(peer: Member, sender: Member) -> bool:
    is_near = place_covers(peer.place, sender.place) or place_covers(sender.place, peer.place)
    return is_near or _is_county(peer)


def _remember[K](table: OrderedDict[K, _Series], key: K, series: _Series) -> None:
    table[key] = series
    table.move_to_end(key)
    if len(table) > SERIES_MAX:
        table.popitem(last=False)
