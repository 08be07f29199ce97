"""When each entry came to this device, by its own clock: what a place knew at a moment.

Rule of this file: what this device wrote came when it was written. Of every other log it is noted,
each minute in which the log grew, how far it was then. What came before the first note has no time,
and nothing is said of moments before it.

Rows of ``Space.LOCAL``:

=========================================  ========================================
``came.`` + author log (48) + seq (8)      when the log had all before that seq (8)
``came-since``                             the first note (8)
=========================================  ========================================
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Invalid
from p2pmed.functions.typed_lookups import moment_text
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import DeskPort

EVERY_S: Final = 60
CAME: Final = b"came."
SINCE: Final = b"came-since"
LAST: Final = b"\xff" * 9


class Arrivals:
    """Records when transactions arrived at this node, so timelines can show what was known when."""

    def __init__(self, node: DeskPort) -> None:
        self._node = node
        self._noted: dict[LogKey, int] = {}

    async def keep(self) -> None:
        """Background task: record when transactions arrive, as long as the node runs."""
        while True:
            await self.note()
            await asyncio.sleep(EVERY_S)

    async def note(self) -> None:
        """Record how far each author's log has arrived, if it has grown; durable on return."""
        disk, now = self._node.desk.disk, self._now().to_bytes(8, "big")
        first = disk.get(Space.LOCAL, SINCE) is None
        grown = [
            (log_key, following)
            for log_key, following in self._node.desk.logs.readable_ends()
            if log_key.author != self._node.key and self._last(log_key) < following
        ]
        if first:
            disk.stage(Space.LOCAL, SINCE, now)
        for log_key, following in grown:
            self._noted[log_key] = following
            name = CAME + log_key.to_bytes() + following.to_bytes(8, "big")
            disk.stage(Space.LOCAL, name, bytes(8) if first else now)
        if first or grown:
            await self._node.desk.flush()

    def _now(self) -> int:
        return max(0, self._node.desk.clock.wall_ms())

    def _last(self, log_key: LogKey) -> int:
        """How far the log was at its last note."""
        if log_key not in self._noted:
            own = CAME + log_key.to_bytes()
            disk = self._node.desk.disk
            rows = disk.scan(Space.LOCAL, own, own + LAST, limit=1, reverse=True)
            self._noted[log_key] = int.from_bytes(rows[0][0][-8:], "big") if rows else 0
        return self._noted[log_key]

    def since_ms(self) -> int:
        """The time since which arrivals are recorded."""
        return int.from_bytes(self._node.desk.disk.get(Space.LOCAL, SINCE) or LAST[:8], "big")

    def came_ms(self, entry: Entry) -> int:
        """When ``entry`` arrived at this node, to the minute; 0 if that was before arrivals were
        recorded.
        """
        if entry.author == self._node.key:
            return entry.envelope.hlc >> 16
        log_key, seq = self._node.desk.logs.position(entry.id) or (entry.log_key, entry.seq)
        own = CAME + log_key.to_bytes()
        start = own + (seq + 1).to_bytes(8, "big")
        rows = self._node.desk.disk.scan(Space.LOCAL, start, own + LAST, limit=1)
        return int.from_bytes(rows[0][1], "big") if rows else self._now()

    def received_before_ms(self, entry: Entry) -> int:
        """When its log last grew here before ``entry`` came; 0 if that is not known."""
        log_key, seq = self._node.desk.logs.position(entry.id) or (entry.log_key, entry.seq)
        own = CAME + log_key.to_bytes()
        end = own + (seq + 1).to_bytes(8, "big")
        rows = self._node.desk.disk.scan(Space.LOCAL, own, end, limit=1, reverse=True)
        return int.from_bytes(rows[0][1], "big") if rows else 0

    def must_know(self, moment_ms: int) -> None:
        """Raise ``Invalid`` if a time is earlier than this node's record of arrivals."""
        since = self.since_ms()
        if moment_ms < since:
            when = f"only since {moment_text(since)}" if since < self._now() else "not yet"
            raise Invalid.of("known_at", "this computer notes when entries come, {0}", when)
