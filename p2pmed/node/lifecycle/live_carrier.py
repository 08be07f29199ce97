"""Pass live messages between the network and this node's subscribers, bypassing the replica.

They change nothing that is stored, so they take no step of the replica and wake none of its
waiters. They are sent through a channel's idle queue, and so never delay a record or a vote.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Final, Protocol
from weakref import WeakSet

from p2pmed.aio.links import Links
from p2pmed.errors import DecodeError
from p2pmed.gossip.admission import Budgets
from p2pmed.kinds.registry import Member
from p2pmed.limits import TALK_MAX, TALK_PER_S
from p2pmed.mesh.membership import member
from p2pmed.node.joining.mesh_settlement import invited_place
from p2pmed.replica.interface import Core
from p2pmed.replica.network.live_messages import BATCH_MESSAGES_MAX, Arrival, LiveBatch, LiveRouter
from p2pmed.values import MutableStruct, field, replace
from p2pmed.wire import cbor, codec
from p2pmed.world import World

BATCH_BYTES: Final = 30 * 1024
"""A batch is sent at once when it reaches this size, which is about one frame."""
BATCHES_PER_S: Final = TALK_PER_S // 4
"""Beyond this rate messages wait to share a batch: it is half of what a peer reads of a node."""
BACKLOG_BYTES_MAX: Final = 8 * 1024 * 1024
BACKLOG_MS_MAX: Final = 5_000
"""The size and age limits of the batches that wait for one peer; the oldest is dropped."""
RETRY_S: Final = 0.01


class LiveReader(Protocol):
    """A subscription to one live topic."""

    def take(self, batch: LiveBatch, arrival: Arrival) -> None:
        """Queue the batch's messages; it must not wait."""

    def wake(self) -> None:
        """Notice that the node has stopped."""


class _Unsent(MutableStruct):
    time_ms: int
    data: list[bytes] = field(default_factory=list)
    size: int = 0


class _Backlog(MutableStruct):
    batches: deque[tuple[int, bytes]] = field(default_factory=deque)
    """Each with the time at which it was queued."""
    size: int = 0


class LiveCarrier:
    """Sends, relays and delivers one node's live messages. ``core()`` is its current replica."""

    def __init__(
        self, links: Links, world: World, core: Callable[[], Core], stopped: asyncio.Future[None]
    ) -> None:
        self._links, self._clock, self._core, self._stopped = links, world.clock, core, stopped
        self._loop = stopped.get_loop()
        self.router = LiveRouter(
            core().identity,
            world.entropy,
            identify=self._identify,
            find_member=self._find_member,
        )
        self._readers: dict[str, WeakSet[LiveReader]] = {}
        self._unsent: dict[str, _Unsent] = {}
        self._backlogs: dict[bytes, _Backlog] = {}
        self._rate = Budgets(int, per_s=BATCHES_PER_S, burst=TALK_MAX // 4)
        self._rate_allows_at = 0
        self._sending: asyncio.Handle | None = None
        self._retry: asyncio.TimerHandle | None = None
        stopped.add_done_callback(self._on_stopped)

    def _identify(self, device: bytes, chain: tuple[bytes, ...]) -> Member | None:
        known = self._core().trust.opener(chain, device)
        return known and replace(known, place=invited_place(chain, known))

    def _find_member(self, device: bytes) -> Member | None:
        core = self._core()
        known = None if core.is_placing else member(core.overlay.state(), device)
        return None if known is None or known.revoked else known

    def _on_stopped(self, _: object) -> None:
        for handle in filter(None, (self._sending, self._retry)):
            handle.cancel()
        for readers in self._readers.values():
            for reader in readers:
                reader.wake()

    # --- readers ------------------------------------------------------------------------------

    def add_reader(self, topic: str, reader: LiveReader) -> None:
        """Deliver the topic's messages to ``reader`` from now on. It is held by weak reference."""
        self._send_unsent()  # what was published before is not for it
        self._readers = {name: each for name, each in self._readers.items() if each}
        self._readers.setdefault(topic, WeakSet()).add(reader)

    def remove_reader(self, topic: str, reader: LiveReader) -> None:
        """End a subscription."""
        self._readers[topic].discard(reader)

    # --- messages -----------------------------------------------------------------------------

    def publish(self, topic: str, data: bytes) -> bool:
        """Add a message to its topic's next batch; return whether that sent the batch at once."""
        unsent = self._unsent.get(topic)
        if unsent is None:
            unsent = self._unsent[topic] = _Unsent(self._clock.wall_ms())
        unsent.data.append(data)
        unsent.size += len(data)
        is_full = unsent.size >= BATCH_BYTES or len(unsent.data) >= BATCH_MESSAGES_MAX
        if is_full or len(self._unsent) >= BATCH_MESSAGES_MAX:
            self._send_unsent()
            return True
        if self._sending is None:
            wait_ms = self._rate_allows_at - self._clock.now()
            if wait_ms > 0:
                self._sending = self._loop.call_later(wait_ms / 1_000, self._send_unsent)
            else:
                self._sending = self._loop.call_soon(self._send_unsent)
        return False

    def _send_unsent(self) -> None:
        if self._sending is not None:
            self._sending.cancel()
        waiting, self._unsent, self._sending = self._unsent, {}, None
        for topic, unsent in waiting.items():
            batch = self.router.new_batch(topic, unsent.data, unsent.time_ms)
            self._spread(batch, Arrival(self.router.own, 0, 0))
        now = self._clock.now()
        # Full batches do not wait for the rate, so they must not run up a debt either.
        if now >= self._rate_allows_at:
            self._rate_allows_at = now + self._rate.owes_ms(None, len(waiting), now)

    def receive(self, peer: bytes, raw: bytes) -> None:
        """Decode a batch from a peer, and deliver and relay it if it is new."""
        try:
            batch = codec.decode(raw, LiveBatch)
        except DecodeError as error:
            self._links.drop(peer, str(error))
            return
        if not self._stopped.done() and (arrival := self.router.accept(peer, batch)):
            self._spread(batch, arrival)

    def _spread(self, batch: LiveBatch, arrival: Arrival) -> None:
        peers, marked = self.router.route(batch, arrival.sender)
        if peers:
            raw = cbor.encode_trusted(codec.plain(marked))
            for peer in peers:
                if peer in self._backlogs or not self._offer(peer, raw):
                    self._postpone(peer, raw)
            self._links.flush()
        for reader in self._readers.get(batch.topic, ()):
            reader.take(batch, arrival)

    # --- peers --------------------------------------------------------------------------------

    def peer_down(self, peer: bytes) -> None:
        """Forget a peer whose channel has closed, and what waited for it."""
        self.router.peer_down(peer)
        self._backlogs.pop(peer, None)

    def _offer(self, peer: bytes, raw: bytes) -> bool:
        return self._links.send(peer, raw, control=False, idle=True, until_flush=True)

    def _postpone(self, peer: bytes, raw: bytes) -> None:
        backlog = self._backlogs.setdefault(peer, _Backlog())
        backlog.batches.append((self._clock.now(), raw))
        backlog.size += len(raw)
        while backlog.size > BACKLOG_BYTES_MAX:
            backlog.size -= len(backlog.batches.popleft()[1])
        self._send_backlog(peer, backlog)
        if self._retry is None:
            self._retry = self._loop.call_later(RETRY_S, self._send_backlogs)

    def _send_backlog(self, peer: bytes, backlog: _Backlog) -> None:
        oldest = self._clock.now() - BACKLOG_MS_MAX
        while backlog.batches:
            queued_at, raw = backlog.batches[0]
            if queued_at >= oldest and not self._offer(peer, raw):
                return
            backlog.batches.popleft()
            backlog.size -= len(raw)
        self._backlogs.pop(peer, None)

    def _send_backlogs(self) -> None:
        for peer, backlog in list(self._backlogs.items()):
            self._send_backlog(peer, backlog)
        self._links.flush()
        has_more = bool(self._backlogs)
        self._retry = self._loop.call_later(RETRY_S, self._send_backlogs) if has_more else None
