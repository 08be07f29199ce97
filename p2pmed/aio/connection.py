"""One connection: a WebSocket that drives a ``Channel``.

Three things run: a reader task, a writer task, and one timer for the channel's deadline. Frames are
written in the order of ``FrameOut``, by the writer or, while that is idle, by ``flush``. The
channel is asked for the next frame only when the last one has left, so whatever was queued
meanwhile shares a frame, and a slow reader at the other end is felt as a full queue, never as
memory.

Cancelling ``run`` closes the connection at once, without a parting word.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import socket
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any, Final, TypeAlias

from p2pmed.aio.eager import begin_now
from p2pmed.aio.http import aiohttp, web
from p2pmed.engine import DeadlineReached, Instant
from p2pmed.errors import REQUEST_ERRORS
from p2pmed.system.sockets import NO_LINGER
from p2pmed.transport.channel import NOT_ACCEPTED, Channel, State
from p2pmed.transport.events import (
    ChannelEvent,
    Closed,
    CloseRequested,
    Deliver,
    Established,
    FrameIn,
    FrameOut,
    Opened,
    PingOut,
    PongIn,
    RevocationShown,
    SendMessage,
    Writable,
)
from p2pmed.world import Clock

WebSocket: TypeAlias = "web.WebSocketResponse | aiohttp.ClientWebSocketResponse"

SEND_STALL_S: Final = 60.0
"""A frame that does not leave for so long has no reader; 30 kbit/s needs 9 s for a full one."""

STALLED: Final = frozenset({"silent", "slow reader", "handshake timeout"})
"""Why a connection ends on which nothing passes any more."""
CUT: Final = frozenset({"connection lost", "websocket error"})
"""Why one ends that neither node has closed."""

PARTING_S: Final = 1.0
"""For what is still to be written when a connection ends, the parting word last."""
PARTING_FRAMES_MAX: Final = 32
"""Read of a peer before it hangs up too; a flood would have more."""
NORMAL: Final = (1_000).to_bytes(2, "big")

NOT_SENT_BYTES: Final = 128 * 1024
"""Unsent bytes the kernel may hold: more would let control wait behind bulk on a slow line."""
_PLAIN: Final = Opened()


class Meter:
    """Bytes in all, and how many a second lately."""

    SPAN_S: Final = 10.0
    FADES_MS: Final = 50
    """What came within so long counts as having come at once: half a percent off at most."""

    def __init__(self) -> None:
        self.total = 0
        self._level = 0.0
        self._at = 0

    def add(self, size: int, now: int) -> None:
        """Count ``size`` bytes."""
        self.total += size
        if now - self._at >= self.FADES_MS:
            self._level, self._at = self._level * self._faded(now), now
        self._level += size

    def per_s(self, now: int) -> int:
        """Bytes a second, over about the last ten seconds."""
        return round(self._level * self._faded(now) / self.SPAN_S)

    def _faded(self, now: int) -> float:
        return math.exp((self._at - now) / 1_000 / self.SPAN_S)


class Connection:
    """A channel and what carries its effects out."""

    def __init__(
        self,
        channel: Channel,
        clock: Clock,
        *,
        address: str,
        inbound: bool,
        on_established: Callable[[Connection, Established], None],
        on_deliver: Callable[[Connection, bytes], None],
        on_closed: Callable[[Connection, str], None],
        room: Callable[[bytes | None, int], Awaitable[None]],
        on_revocation: Callable[[RevocationShown], None] = lambda shown: None,
    ) -> None:
        """``room(peer, count)`` is awaited after each frame, with the messages that were in it."""
        self.channel = channel
        self.address = address
        self.inbound = inbound
        self.established = False
        """Whether this connection was ever the link to its peer."""
        self.reason = ""
        """Why it ended; empty before."""
        self.local = ""
        """Our address on it."""
        self.transport: asyncio.Transport | None = None
        self.is_far = False
        """Whether both ends have agreed on a far line's timers."""
        self.since = clock.now()
        self.sent = Meter()
        self.received = Meter()
        self._clock = clock
        self._on_established = on_established
        self._on_deliver = on_deliver
        self._on_closed = on_closed
        self._on_revocation = on_revocation
        self._wait_for_space = room
        self._delivered = 0
        self._outbox: deque[bytes | PingOut] = deque()
        self._pong: bytes | None = None
        """What the peer's last ping said, until that is answered."""
        self._idle: asyncio.Future[None] | None = None
        """What the writer waits for while nothing is to be written."""
        self._writing: tuple[WebSocket, asyncio.Timeout] | None = None
        """The writer's socket and time limit, while it is idle and nothing has woken it."""
        self._rest: Awaitable[None] | None = None
        """What ``flush`` could not finish."""
        self._leaving_since: float | None = None
        """When the frame that is being written was begun, by the loop's clock."""
        self._watch: asyncio.TimerHandle | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at: int | None = None
        self._pinged_at = self.since
        """When the last ping or pong came."""
        self._keeping: asyncio.TimerHandle | None = None

    @property
    def idle_ms(self) -> int:
        """Milliseconds since the connection last received anything."""
        return self._clock.now() - max(self.channel.heard_at, self._pinged_at)

    def keep_open(self, pause_ms: int) -> None:
        """Ping at this interval, so that a proxy keeps the idle link open; 0 means never."""
        if not pause_ms or self.reason:
            return
        if (left_ms := pause_ms - self.idle_ms) <= 0:
            self._outbox.append(PingOut(0))  # its answer confirms no bytes
            self._wake()
            left_ms = pause_ms
        loop = asyncio.get_running_loop()
        self._keeping = loop.call_later(left_ms / 1_000, self.keep_open, pause_ms)

    @property
    def over(self) -> bool:
        """Whether the channel has ended."""
        return bool(self.reason)

    def send(self, message: bytes, *, control: bool, idle: bool = False) -> bool:
        """Queue a message; ``False`` if it does not fit. Never waits."""
        is_queued = self.hold(message, control=control, idle=idle)
        self._wake()
        return is_queued

    def hold(self, message: bytes, *, control: bool, idle: bool = False) -> bool:
        """As ``send``, but the message may wait for ``flush``."""
        if self.reason:
            return False
        try:  # queueing takes no note of the time
            self.channel.step(SendMessage(message, control, idle), self.since)
        except REQUEST_ERRORS:
            return False
        return True

    def flush(self) -> None:
        """Write what is queued now, as far as the socket takes it; the writer does the rest."""
        if self._writing is not None:
            self._rest = begin_now(self._write_queued(*self._writing))
            if self._rest is not None:
                self._wake()

    def _wake(self) -> None:
        idle, self._idle, self._writing = self._idle, None, None
        if idle is not None and not idle.done():
            idle.set_result(None)

    def close(self, reason: str) -> None:
        """End the channel; ``run`` returns soon after."""
        if reason == "connection lost" and self.channel.state is State.PROVING:
            reason = NOT_ACCEPTED
        self.feed(CloseRequested(reason))

    def feed(self, event: ChannelEvent) -> None:
        """Step the channel and carry out what it asks, in order."""
        self._step(event, self._clock.now())
        if self._outbox or self.reason or self.channel.pending:
            self._wake()
        self._arm()

    def _step(self, event: ChannelEvent, now: Instant) -> None:
        for effect in self.channel.step(event, now):
            if type(effect) is FrameOut:
                self._outbox.append(effect.frame)
            elif type(effect) is Deliver:
                if self.reason:
                    continue  # closed by what an earlier message made our side do
                self._delivered += 1
                self._on_deliver(self, effect.message)
            elif isinstance(effect, Established):
                self._on_established(self, effect)
            elif isinstance(effect, RevocationShown):
                self._on_revocation(effect)
            elif isinstance(effect, Closed):
                self.reason = effect.reason
                self._on_closed(self, effect.reason)
            elif isinstance(effect, PingOut):
                self._outbox.append(effect)

    async def run(self, ws: WebSocket, greeting: bytes = b"", opened: Opened = _PLAIN) -> None:
        """Drive the channel over ``ws`` until it ends.

        ``greeting`` is the first message of the handshake if the request for ``ws`` brought it.
        A channel that ``is_paced`` needs a ``ws`` without ``autoping``.
        """
        self.feed(opened)
        if greeting and self.inbound:
            self.feed(FrameIn(greeting))
        elif greeting:
            self._outbox.clear()  # ours, and it is there
        reader = asyncio.ensure_future(self._read(ws))
        writer = asyncio.ensure_future(self._write(ws))
        try:
            await asyncio.wait((reader, writer), return_when=asyncio.FIRST_COMPLETED)
            if not self.reason:
                self.close("connection lost")
            if not writer.done():
                await asyncio.wait((writer,), timeout=PARTING_S)
        finally:
            if not self.reason:
                self.close("cancelled")
            for timer in filter(None, (self._timer, self._keeping)):
                timer.cancel()
            for task in (reader, writer):
                task.cancel()
            results = await asyncio.gather(reader, writer, return_exceptions=True)
            if self.transport is not None and self.reason in STALLED:
                drop_unsent(self.transport)
            await _hang_up(ws)
        for result in results:
            if isinstance(result, Exception):
                raise result  # ours: a peer's faults end the channel without one

    # --- the two halves ---------------------------------------------------------------------

    async def _read(self, ws: WebSocket) -> None:
        binary = aiohttp.WSMsgType.BINARY
        while not self.reason:
            message = await ws.receive()
            if message.type is binary:
                now, before = self._clock.now(), self._delivered
                self.received.add(len(message.data), now)
                if not self.established:
                    self.feed(FrameIn(message.data))
                else:  # it gives nothing to write and no earlier deadline, unless it is the end
                    self._step(FrameIn(message.data), now)
                    if self.reason:
                        self._wake()
                # Else what waits would grow without end.
                await self._wait_for_space(self.channel.peer, self._delivered - before)
            elif message.type.name in _ENDS:
                self.close(_ENDS[message.type.name])
            else:
                await self._on_other(message)

    async def _on_other(self, message: aiohttp.WSMessage) -> None:
        self._pinged_at = self._clock.now()
        if message.type is aiohttp.WSMsgType.PING:
            self._pong = bytes(message.data)
            self._wake()
        elif message.type is aiohttp.WSMsgType.PONG:
            self.feed(PongIn(int.from_bytes(message.data)))
        else:
            self.close("not a binary message")
        await self._wait_for_space(self.channel.peer, 1)

    async def _write(self, ws: WebSocket) -> None:
        try:
            async with asyncio.timeout(None) as patience:
                await self._write_all(ws, patience)
        except TimeoutError:
            self._outbox.clear()
            self.close("slow reader")
        except ConnectionError, aiohttp.ClientError:
            self._outbox.clear()
            self.close("connection lost")
        finally:
            self._writing = None
            if self._watch is not None:
                self._watch.cancel()

    async def _write_all(self, ws: WebSocket, patience: asyncio.Timeout) -> None:
        while True:
            if (rest := self._rest) is not None:
                self._rest = None
                await rest
            await self._write_queued(ws, patience)
            if self.reason:
                return
            self._idle, self._writing = asyncio.get_running_loop().create_future(), (ws, patience)
            await self._idle

    async def _write_queued(self, ws: WebSocket, patience: asyncio.Timeout) -> None:
        loop, channel, outbox = asyncio.get_running_loop(), self.channel, self._outbox
        while True:
            if self._pong is not None:
                pong, self._pong = self._pong, None
                await ws.pong(pong)
            now = self._clock.now()
            if not outbox:
                self._step(_WRITABLE, now)
                self._arm()
            if outbox:
                frame = outbox.popleft()
                self._leaving_since = loop.time()
                if self._watch is None:
                    self._watch = loop.call_later(SEND_STALL_S, self._on_watch, patience)
                await self._put(ws, frame, now)
                self._leaving_since = None
            if not (outbox or channel.pending) and self._pong is None:
                return

    def _put(self, ws: WebSocket, frame: bytes | PingOut, now: Instant) -> Awaitable[None]:
        if isinstance(frame, PingOut):
            return ws.ping(frame.number.to_bytes(8))
        self.sent.add(len(frame), now)
        return ws.send_bytes(frame)

    def _on_watch(self, patience: asyncio.Timeout) -> None:
        """End the writer if its frame is stuck. A timer for each frame costs more than sending."""
        self._watch, loop = None, asyncio.get_running_loop()
        if self._leaving_since is None:
            return
        due = self._leaving_since + SEND_STALL_S
        if due <= loop.time():
            patience.reschedule(due)
        else:
            self._watch = loop.call_at(due, self._on_watch, patience)

    # --- the deadline -----------------------------------------------------------------------

    def _arm(self) -> None:
        """One timer, moved only to be earlier: a late one finds nothing due and re-arms."""
        due = self.channel.deadline
        if due is None:
            if self._timer is not None:
                self._timer.cancel()
                self._timer = self._timer_at = None
            return
        if self._timer is not None:
            assert self._timer_at is not None
            if self._timer_at <= due:
                return
            self._timer.cancel()
        self._timer_at = due
        wait_s = max(0, due - self._clock.now()) / 1000
        self._timer = asyncio.get_running_loop().call_later(wait_s, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = self._timer_at = None
        due = self.channel.deadline
        if due is not None and due <= self._clock.now():
            self.feed(DeadlineReached())
        else:
            self._arm()


_WRITABLE: Final = Writable()
_ENDS: Final = {
    "CLOSE": "connection lost",
    "CLOSING": "connection lost",
    "CLOSED": "connection lost",
    "ERROR": "websocket error",
}


async def _hang_up(ws: WebSocket) -> None:
    """Say that this is the end, and give the peer a moment to say so too: then nothing is lost.

    Left to itself the library reads for a second whatever comes, as fast as it comes. Each step may
    find the connection broken in a way of its own; the channel is over in any case.
    """
    with contextlib.suppress(Exception):
        async with asyncio.timeout(PARTING_S):
            await ws.send_frame(NORMAL, aiohttp.WSMsgType.CLOSE)
            for _ in range(PARTING_FRAMES_MAX):
                if (await ws.receive()).type.name in _ENDS:
                    break
    with contextlib.suppress(Exception):
        async with asyncio.timeout(0):
            await ws.close()


def drop_unsent(transport: asyncio.Transport) -> None:
    """Reset a connection whose peer no longer reads: closing would go on sending for minutes."""
    # Its socket may be gone, for which uvloop raises ValueError.
    with contextlib.suppress(OSError, AttributeError, ValueError):
        transport.get_extra_info("socket").setsockopt(
            socket.SOL_SOCKET, socket.SO_LINGER, NO_LINGER
        )
    transport.abort()


def tune_socket(sock: Any) -> None:
    """Small writes leave at once, and the kernel hoards little; best effort."""
    if sock is None:
        return
    with contextlib.suppress(OSError, ValueError):
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if hasattr(socket, "TCP_NOTSENT_LOWAT"):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NOTSENT_LOWAT, NOT_SENT_BYTES)
