"""Download a snapshot of the replicated state in chunks from several peers.

One peer, the *giver*, sends the snapshot's *outline*: the hashes of its parts. Each part is then
fetched from any peer that has it, and each peer has one request at a time. A peer that is silent
or has nothing is passed over, and asked again later. If the giver leaves, or no longer has a
part, another outline is fetched; parts that are in both are kept.

What a part holds, where it is stored and what proves the whole are the caller's format.
A giver keeps the snapshot that a peer reads, while newer ones replace it. ``spec/snapshot.md``.
Both nodes and ``Member`` use this module.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Protocol, TypeVar

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import DecodeError
from p2pmed.values import MutableStruct, Value, field

PartT = TypeVar("PartT")


class TransferTimes(Value, kw_only=True):
    """The timeouts of a transfer, in milliseconds."""

    answer_ms: int
    """For one answer."""
    rest_ms: int
    """Before a peer that had nothing, or was silent, is asked again."""
    look_ms: int
    """Between looks at what has to come from elsewhere."""


class OutlineRequest(Value):
    """A request for one page of a snapshot's list of chunks."""

    height: int | None
    """That of the snapshot that is being read; ``None`` for whichever the peer has."""
    start: bytes


class PartRequest(Value):
    """A request for one chunk of a snapshot, identified by its hash."""

    name: bytes


class ExtraRequest(Value):
    """A request for data that goes with a snapshot, such as the order of earlier transactions."""


TransferRequest = OutlineRequest | PartRequest | ExtraRequest


class OutlinePage[PartT](Value):
    """One page of the list of chunks that make up the snapshot at ``height``."""

    height: int
    start: bytes
    parts: Sequence[PartT]
    following: bytes
    """Where the next page starts; empty after the last."""


class PartialSnapshot(Protocol[PartT]):
    """A partly downloaded snapshot: its list of chunks, and the chunks received so far.

    The caller implements it for its own format.
    """

    height: int
    following: bytes | None
    """Where the outline goes on; ``None`` when it is complete."""

    @property
    def lacking(self) -> Mapping[bytes, PartT]:
        """The listed chunks of the snapshot that have not been received yet, by hash."""

    @property
    def is_missing_any(self) -> bool:
        """Whether a part of the snapshot is still missing."""

    def begin(self, height: int) -> None:
        """Discard the list of chunks, and start over for the snapshot at ``height``."""

    def tell(self, parts: Sequence[PartT], following: bytes) -> None:
        """Append one page to the snapshot's list of chunks. Raises ``DecodeError``."""

    def keep(self, name: bytes, raw: bytes) -> None:
        """Store a missing snapshot chunk. Raises ``DecodeError`` if its hash does not match."""


class _Source(MutableStruct):
    request: TransferRequest | None = None
    until: int = 0
    """When the answer is late; without a request, when it may be asked again."""
    lacks: dict[bytes, None] = field(default_factory=dict)
    """Parts that it did not have: its snapshot is another one."""
    is_useless: bool = False
    """Whether its last outline was of no use."""


class SnapshotFetcher[PeerT, PartT]:
    """Schedules the requests to peers that download all chunks of a snapshot.

    ``needs_extra()``: whether an ``ExtraRequest`` is due. One is open at a time, before any part.
    """

    def __init__(
        self,
        snapshot: PartialSnapshot[PartT],
        times: TransferTimes,
        needs_extra: Callable[[], bool] = bool,
    ) -> None:
        self._snapshot, self._times, self._needs_extra = snapshot, times, needs_extra
        self._peers: dict[PeerT, _Source] = {}
        self.giver: PeerT | None = None
        """The peer that sent the outline."""
        self._look_at: Instant | None = None

    def __contains__(self, peer: PeerT) -> bool:
        return peer in self._peers

    def up(self, peer: PeerT) -> None:
        """Add a peer as a possible source for the snapshot download."""
        self._peers[peer] = _Source()

    def down(self, peer: PeerT) -> None:
        """Remove a peer that is gone or faulty."""
        self._peers.pop(peer, None)
        if peer == self.giver and self._snapshot.is_missing_any:
            self.leave_giver()  # nobody else may have the parts of its outline

    def leave_giver(self) -> None:
        """Stop downloading this peer's snapshot, and ask all peers for a list of chunks again."""
        self.giver, self._snapshot.following = None, b""

    @property
    def is_vain(self) -> bool:
        """Whether the download is futile, because no peer has a usable snapshot to offer."""
        return bool(self._peers) and all(source.is_useless for source in self._peers.values())

    @property
    def deadline(self) -> Instant | None:
        """The next time at which a request times out, or another may be sent."""
        return earliest_deadline(
            self._look_at, *(Instant(each.until) for each in self._peers.values())
        )

    def requests(self, now: Instant) -> list[tuple[PeerT, TransferRequest]]:
        """Expire unanswered requests for snapshot parts, and return those to send to peers now."""
        times, requests = self._times, list[tuple[PeerT, TransferRequest]]()
        self._look_at = None
        for peer, source in self._peers.items():
            if source.request is not None and source.until <= now:
                if peer == self.giver and isinstance(source.request, OutlineRequest):
                    self.leave_giver()
                source.request, source.until = None, now + times.rest_ms
        for peer, source in self._peers.items():
            if source.request is None and source.until <= now:
                source.request = self._next(peer)
                if source.request is None:
                    source.until = self._look_at = Instant(now + times.look_ms)
                else:
                    source.until = now + times.answer_ms
                    requests.append((peer, source.request))
        return requests

    def _next(self, peer: PeerT) -> TransferRequest | None:
        """The next request for a peer that is free."""
        snapshot = self._snapshot
        requested = [each.request for each in self._peers.values() if each.request is not None]
        is_outlining = any(isinstance(request, OutlineRequest) for request in requested)
        if snapshot.following is not None and not is_outlining:
            if peer == self.giver:
                return OutlineRequest(snapshot.height, snapshot.following)
            if self.giver not in self._peers:
                return OutlineRequest(None, b"")
        if self._needs_extra() and ExtraRequest() not in requested:
            return ExtraRequest()
        busy = [request.name for request in requested if isinstance(request, PartRequest)]
        for name in snapshot.lacking:
            if name not in busy and name not in self._peers[peer].lacks:
                return PartRequest(name)
        return None

    def finish(
        self, peer: PeerT, kind: type[TransferRequest], now: Instant, *, is_empty: bool
    ) -> bool:
        """Mark a request to a peer as answered; return whether one was open."""
        source = self._peers.get(peer)
        if source is None or not isinstance(source.request, kind):
            return False
        source.request, source.until = None, now + self._times.rest_ms if is_empty else now
        return True

    def prolong(self, peer: PeerT, until: int) -> bool:
        """Wait longer for a peer whose answer is on its way; return whether one is awaited."""
        source = self._peers.get(peer)
        if source is None or source.request is None:
            return False
        source.until = max(source.until, until)
        return True

    def postpone(self, peer: PeerT, now: Instant) -> None:
        """Delay the next request to a peer whose response came too early to be used."""
        self._peers[peer].until = now + self._times.look_ms

    def take_outline(self, peer: PeerT, page: OutlinePage[PartT] | None, now: Instant) -> bool:
        """Add a page to the snapshot's list of parts; return whether it was usable.

        Raises ``DecodeError``.
        """
        snapshot = self._snapshot
        if not self.finish(peer, OutlineRequest, now, is_empty=page is None):
            return False
        self._peers[peer].is_useless = page is None
        if page is None:
            if peer == self.giver:
                self.leave_giver()
            return False
        if (peer, page.height, page.start) != (self.giver, snapshot.height, snapshot.following):
            if page.start:
                raise DecodeError("a page of the parts of a state that nobody asked for")
            self.giver = peer
            snapshot.begin(page.height)
            for source in self._peers.values():
                source.lacks.clear()
        snapshot.tell(page.parts, page.following)
        return True

    def take_part(self, peer: PeerT, name: bytes, raw: bytes, now: Instant) -> None:
        """Handle a peer's response to a request for a snapshot chunk.

        ``raw`` is empty if the peer does not have the chunk. Raises ``DecodeError``.
        """
        if not self.finish(peer, PartRequest, now, is_empty=False):
            return
        if raw:
            self._snapshot.keep(name, raw)
            return
        self._peers[peer].lacks[name] = None
        if name in self._snapshot.lacking and peer == self.giver:
            self.leave_giver()  # it has dropped that snapshot, and holds a later one


class SnapshotHolds[PeerT, StateT]:
    """The snapshot that each peer is reading, kept for ``hold_ms`` after its last request."""

    def __init__(self, hold_ms: int, readers_max: int) -> None:
        self._hold_ms, self._readers_max = hold_ms, readers_max
        self._readers: dict[PeerT, tuple[StateT, Instant]] = {}
        """The hold that ends first comes first."""
        self.deadline: Instant | None = None
        """When the first hold ends."""

    @property
    def states(self) -> list[StateT]:
        """The snapshots that peers are currently downloading."""
        return [state for state, _ in self._readers.values()]

    def get(self, reader: PeerT) -> StateT | None:
        """The snapshot that a peer is reading."""
        return self._readers[reader][0] if reader in self._readers else None

    def prolong(self, reader: PeerT, state: StateT, now: Instant) -> None:
        """Keep a snapshot available for the peer that downloads it, and restart its timeout."""
        self.release(reader)
        self._readers[reader] = state, Instant(now + self._hold_ms)
        self.expire(now)

    def release(self, reader: PeerT) -> None:
        """Stop keeping a snapshot available for this peer."""
        self._readers.pop(reader, None)

    def expire(self, now: Instant) -> None:
        """Release the snapshots kept for peers that timed out or exceed the reader limit.

        Beyond the limit, the oldest readers go first.
        """
        kept = [each for each in self._readers.items() if each[1][1] > now][-self._readers_max :]
        self._readers = dict(kept)
        self.deadline = kept[0][1][1] if kept else None
