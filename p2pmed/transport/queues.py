"""What waits to be sent and what arrives in parts: two lanes, both bounded in bytes.

The control lane goes first, so that a ping or a vote never waits behind a backlog; it
leaves a quarter of a frame to the bulk lane, so that it cannot starve it either
(hashicorp/memberlist#299). Small messages are batched into frames of about 32 kB; a large one is
cut, and control slips between its parts.

What can wait for all else (attachments) has a queue of its own behind the bulk lane: on the wire
it is bulk too, so a message of it that has begun is ended first, and none begins while records
wait.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from p2pmed.errors import RemoteProtocolError
from p2pmed.limits import (
    CONTROL_QUEUE_BYTES_MAX,
    FRAME_BYTES_MAX,
    IDLE_QUEUE_BYTES_MAX,
    SEND_QUEUE_BYTES_MAX,
)
from p2pmed.transport.compression import Packing
from p2pmed.transport.messages import CHUNK_HEAD_BYTES, MORE, Kind, write_chunk

FRAME_FILL_BYTES: Final = 32 * 1024
"""Plaintext of a full frame; above it write-buffer marks make speed erratic (measured)."""

MESSAGE_OVERHEAD_BYTES: Final = 64
"""What a queued message costs beside its bytes, so that a million empty ones are not free."""

PART_BYTES_MIN: Final = 512
"""A message is not cut for less room than this: it waits for the next frame.

And a bulk message from this size on ends its frame: a cut then costs one message, and over a thin
line they arrive one by one.
"""


class _FrameQueue:
    """Messages in order, the first perhaps partly sent."""

    __slots__ = ("bytes_max", "kind", "packing", "queue", "queued_bytes", "sent")

    def __init__(self, kind: Kind, bytes_max: int) -> None:
        self.kind = kind
        self.bytes_max = bytes_max
        self.queue: deque[bytes] = deque()
        self.queued_bytes = 0
        self.sent = 0
        """Bytes of the first message that have left."""
        self.packing: Packing | None = None

    def take(self, capacity: int, out: list[bytes], *, begun: bool = False) -> int:
        """Move chunks of at most ``capacity`` bytes to ``out``; return the bytes they take.

        ``begun`` takes only what is left of a message that has partly left.
        """
        used = 0
        while self.queue and (self.sent or not begun):
            message = self.queue[0]
            left = len(message) - self.sent
            space = capacity - used - CHUNK_HEAD_BYTES
            if left <= space:
                out.append(self._last_chunk(message))
                used += len(out[-1])
                self.queue.popleft()
                self.queued_bytes -= len(message) + MESSAGE_OVERHEAD_BYTES
                self.sent = 0
                if left >= PART_BYTES_MIN and self.kind is Kind.BULK:
                    break
                continue
            if space >= PART_BYTES_MIN:
                part = message[self.sent : self.sent + space]
                out.append(write_chunk(self.kind + MORE, part))
                self.sent += space
                used += CHUNK_HEAD_BYTES + space
            break
        return used

    def _last_chunk(self, message: bytes) -> bytes:
        packed = self.packing.pack(message) if self.packing and not self.sent else b""
        if packed:
            return write_chunk(Kind.PACKED, packed)
        return write_chunk(self.kind, message[self.sent :])


class Outbound:
    """Both lanes of one channel, and what waits behind them."""

    __slots__ = ("_bulk", "_control", "_idle")

    def __init__(self) -> None:
        self.clear()

    def __bool__(self) -> bool:
        return bool(self._bulk.queue or self._control.queue or self._idle.queue)

    def pack(self) -> None:
        """The peer takes packed messages."""
        self._bulk.packing = Packing()

    def fits(self, size: int, *, control: bool, idle: bool = False) -> bool:
        """Whether a message of ``size`` bytes may be queued.

        The figure counts what a message costs beside its bytes, so the largest message
        still fits into an empty lane: the bound is on what is already there.
        """
        queue = self._control if control else self._idle if idle else self._bulk
        return not queue.queue or (
            queue.queued_bytes + size + MESSAGE_OVERHEAD_BYTES <= queue.bytes_max
        )

    def push(self, message: bytes, *, control: bool, idle: bool = False) -> None:
        """Queue one message that ``fits``; an ``idle`` one waits for all others."""
        queue = self._control if control else self._idle if idle else self._bulk
        queue.queue.append(message)
        queue.queued_bytes += len(message) + MESSAGE_OVERHEAD_BYTES

    @property
    def has_control(self) -> bool:
        """Whether a message of the control lane waits."""
        return bool(self._control.queue)

    def fill(self, size: int = FRAME_FILL_BYTES, *, takes_bulk: bool = True) -> list[bytes]:
        """Chunks for one frame of ``size`` bytes, control first; empty if nothing waits."""
        chunks: list[bytes] = []
        if not (takes_bulk and (self._bulk.queue or self._idle.queue)):
            self._control.take(size, chunks)
            return chunks
        used = self._control.take(size * 3 // 4, chunks)
        used += self._idle.take(size - used, chunks, begun=True)
        if not self._idle.sent:
            used += self._bulk.take(size - used, chunks)
        if not self._bulk.queue:
            self._idle.take(size - used, chunks)
        return chunks

    def clear(self) -> None:
        """Forget everything."""
        self._bulk = _FrameQueue(Kind.BULK, SEND_QUEUE_BYTES_MAX)
        self._control = _FrameQueue(Kind.CTRL, CONTROL_QUEUE_BYTES_MAX)
        self._idle = _FrameQueue(Kind.BULK, IDLE_QUEUE_BYTES_MAX)


class Assembly:
    """The parts of one lane's message until it is whole."""

    __slots__ = ("_parts", "_size")

    def __init__(self) -> None:
        self._parts: list[bytes] = []
        self._size = 0

    def add(self, body: bytes, *, more: bool) -> bytes | None:
        """The message, if ``body`` completes it.

        Raises ``RemoteProtocolError`` beyond ``FRAME_BYTES_MAX``, before keeping the part.
        """
        self._size += len(body)
        if self._size > FRAME_BYTES_MAX:
            raise RemoteProtocolError("a message longer than this side takes")
        if more:
            # Parts of a sender of ours are large; tiny ones would cost more than their bytes.
            if len(self._parts) >= FRAME_BYTES_MAX // PART_BYTES_MIN:
                raise RemoteProtocolError("a message in too many parts")
            self._parts.append(body)
            return None
        if not self._parts:
            self._size = 0
            return body
        message = b"".join((*self._parts, body))
        self._parts.clear()
        self._size = 0
        return message
