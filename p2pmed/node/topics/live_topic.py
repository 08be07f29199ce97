"""``node.topic(name, live=True)``: messages for the members in reach now; nothing is stored."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.streams import Stream
from p2pmed.aio.write_locks import without_write_lock
from p2pmed.errors import ConfigError
from p2pmed.mesh.posts import MESSAGE_BYTES_MAX
from p2pmed.node.topics.message import Message, topic_name, with_type
from p2pmed.node.topics.typed_data import TypedData
from p2pmed.replica.network.live_messages import Arrival, LiveBatch

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

UNREAD_MAX: Final = 10_000
UNREAD_BYTES_MAX: Final = 16_000_000
"""The limits of one reader's unread messages; beyond either it loses the oldest."""

_Unread = tuple[bytes, bytes, int, bytes, str, int, int]
"""A message's data, the start of its id, its number, device, sender, time, and ``lost``."""


class LiveTopic[T]:
    """A named stream of messages that no node stores; made by ``Node.topic``."""

    def __init__(self, node: OperatorPort, name: str, of: Any = bytes) -> None:
        self._node = node
        self._typed = TypedData(of, MESSAGE_BYTES_MAX)
        self.name = topic_name(name)

    async def publish(self, data: T) -> None:
        """Send a message to the members in reach, without waiting for any of them.

        Raises ``InvalidTransaction`` for another type or beyond 64 KiB.
        """
        inner = self._node.inner
        inner.refuse_if_stopped()
        inner.changes.must_be_own_loop()
        if inner.shell.live.publish(self.name, self._typed.encode(data)):
            await asyncio.sleep(0)  # a loop of calls must let the sockets and the readers work

    def subscribe(self, reader: str = "") -> AsyncGenerator[Message[T]]:
        """Iterate over the messages from this call on, this node's own included, until it closes.

        A slow reader loses the oldest, and the next message's ``lost`` says how many.
        Raises ``ConfigError`` for a ``reader``'s name: there is nothing to resume from.
        """
        if reader:
            raise ConfigError("a live topic has no named readers", hint="leave out the name")
        self._node.inner.changes.must_be_own_thread()
        return _Subscription(self._node, self.name, self._typed)


class _Subscription[T](Stream[Message[T]]):
    def __init__(self, node: OperatorPort, topic: str, typed: TypedData) -> None:
        self._inner, self._topic, self._typed = node.inner, topic, typed
        self._carrier = node.inner.shell.live
        self._unread: deque[_Unread] = deque()
        self._unread_bytes = 0
        self._dropped = 0
        self._waiter: asyncio.Future[None] | None = None
        self._began_at = self._carrier.router.arrivals
        self._carrier.add_reader(topic, self)

    def take(self, batch: LiveBatch, arrival: Arrival) -> None:
        # Do not count a gap that began before this subscription as lost messages.
        missed = arrival.missed if arrival.previous > self._began_at else 0
        device, name, time_ms = batch.sender, arrival.sender.name, batch.time_ms
        id_start, unread = device[:16] + batch.series, self._unread
        for number, data in enumerate(batch.data, batch.first):
            unread.append((data, id_start, number, device, name, time_ms, missed))
            missed = 0
        self._unread_bytes += sum(map(len, batch.data))
        while len(unread) > UNREAD_MAX or self._unread_bytes > UNREAD_BYTES_MAX:
            oldest = unread.popleft()
            self._unread_bytes -= len(oldest[0])
            self._dropped += 1 + oldest[-1]
        self.wake()

    def wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    async def _wait_for_item(self) -> Message[T]:
        inner = self._inner
        stopped = inner.shell.stopped
        while not self._unread or stopped.done():
            if self._is_closed or stopped.cancelled():
                raise StopAsyncIteration
            inner.refuse_if_stopped()
            inner.changes.must_be_own_loop()
            self._waiter = stopped.get_loop().create_future()
            async with without_write_lock():
                await self._waiter
        data, id_start, number, device, name, time_ms, missed = self._unread.popleft()
        self._unread_bytes -= len(data)
        lost, self._dropped = missed + self._dropped, 0
        message: Message[T] = Message(
            id=id_start + number.to_bytes(8),
            device=device,
            sender=name,
            data=data,
            time_ms=time_ms,
            lost=lost,
        )
        return with_type(message, self._typed)

    async def _release(self) -> None:
        self._carrier.remove_reader(self._topic, self)
        self._unread.clear()
        self.wake()
