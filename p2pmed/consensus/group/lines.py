"""Keep a BFT member from filling a thin line with repeats of what is still on it.

The engine and the pool repeat a message after a second or two, and a block may take sixteen. So
heartbeats echo each other's times, which shows how long the line's queue is, and what has left it.
A long message is not sent again until its first copy has arrived or is lost; on a thin line, none.
``spec/member.md``, section 6.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final
from zlib import crc32

from p2pmed.consensus.group.formats import Echo
from p2pmed.values import MutableStruct, field

QUEUE_MS: Final = 1_000
"""A longer round trip shows a thin line: the default heartbeat suits a fifth of it."""
THIN_MS: Final = 60_000
"""For so long after such a round trip, a line counts as thin."""
LONG_BYTES: Final = 2_048
LONG_WINDOW_BYTES, WINDOW_BYTES = 8 * 1024, 160 * 1024
"""With more under way, long messages are dropped, and then all; their senders repeat them."""
UNDER_WAY_MAX: Final = 64
SILENT_MS: Final = 1_500
"""Three heartbeats without an echo of a long message."""
_NAMED_BYTES: Final = 256
"""At either end of a message: a block's header, and a batch's signature."""


class _Line(MutableStruct):
    stamp: int
    """The peer's clock in its last heartbeat."""
    heard_at: int
    thin_until: int | None = None
    under_way: dict[tuple[int, int], int] = field(default_factory=dict)
    """When each long message was sent, by its length and CRC-32; on a thin line, each message."""

    def is_full(self, *, is_long: bool) -> bool:
        size = sum(length for length, _ in self.under_way)
        window = LONG_WINDOW_BYTES if is_long else WINDOW_BYTES
        return size > window or len(self.under_way) >= UNDER_WAY_MAX


class LineTable:
    """The lines to the peers whose heartbeats have echoes, by address."""

    def __init__(self, now: int) -> None:
        self.now = self._started = now
        self._lines: dict[int, _Line] = {}

    def echo_for(self, address: int) -> Echo:
        """The times for a heartbeat to this peer."""
        line = self._lines.get(address)
        return Echo(self.now, (line.stamp, self.now - line.heard_at) if line else None)

    def note_echo(self, address: int, echo: Echo) -> None:
        """Take the times of a peer's heartbeat."""
        line = self._lines.setdefault(address, _Line(echo.stamp, self.now))
        line.stamp, line.heard_at = echo.stamp, self.now
        if echo.last is None or not self._started <= echo.last[0] <= self.now:
            return  # it has not heard this run of the member yet
        sent_at, held_ms = echo.last
        line.under_way = {name: at for name, at in line.under_way.items() if at >= sent_at}
        if self.now - sent_at - held_ms > QUEUE_MS:
            line.thin_until = self.now + THIN_MS

    def is_thin(self, address: int) -> bool:
        """Whether messages to or from this peer have lately waited in a queue."""
        line = self._lines.get(address)
        return line is not None and line.thin_until is not None and self.now < line.thin_until

    def admits(self, address: int, message: bytes) -> bool:
        """Whether to send a message that will be repeated if need be; if so, it counts as sent."""
        line, is_thin = self._lines.get(address), self.is_thin(address)
        if line is None or not ((is_long := len(message) > LONG_BYTES) or is_thin):
            return True
        name = len(message), crc32(message[:_NAMED_BYTES] + message[-_NAMED_BYTES:])
        # Until its heartbeats have come through the queue, a thin line only looks silent.
        is_slow = is_thin or self.now - next(iter(line.under_way.values()), self.now) > SILENT_MS
        if name in line.under_way or (is_slow and line.is_full(is_long=is_long)):
            return False
        if len(line.under_way) < UNDER_WAY_MAX:
            line.under_way[name] = self.now
        return True

    def forget(self, addresses: Iterable[int]) -> None:
        """Drop what is known of addresses that are gone, or have another key now."""
        for address in addresses:
            self._lines.pop(address, None)
