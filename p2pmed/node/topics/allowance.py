"""Bounds the database that topics and state machines fill: beyond the bound, writes are refused.

Nothing is deleted early to make room, so a reader that comes within ``keep_days`` misses nothing.
Every member stores the same, so members with the same bound stop writing at about the same time.
"""

from __future__ import annotations

import asyncio
import math
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, Denied, DiskFull
from p2pmed.functions.receipts import Receipt
from p2pmed.mesh.membership import is_turned_away
from p2pmed.replica.maintenance.pruner import Pruning
from p2pmed.sentences import say
from p2pmed.storage.sqlite import SqliteDisk
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

MB: Final = 1_000_000
ENVELOPE_BYTES: Final = 512
"""Roughly what a transaction takes beside its content."""
LARGEST_BYTES: Final = 64 * 1024
PRUNE_AGAIN_S: Final = 60.0
FAR_BYTES, MEASURE_S = 256 * MB, 0.5
"""So far below its limit, the database is measured only so often: no node fills that sooner."""


class Allowance:
    """Writes messages and commands while the database is below ``Retention.max_mb``."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node
        self._under_way = 0
        """Bytes that were let through and are not on the disk yet."""
        self._pruning = asyncio.Lock()
        self._pruned_at = -math.inf
        self._measured = 0, -math.inf
        """The database's size, and when it had that."""

    async def submit(self, body: Wire, size: int, actor: bytes = b"") -> Receipt:
        """Write ``body``, whose content has ``size`` bytes. Raises ``DiskFull`` or ``Denied``."""
        self._refuse_if_revoked()
        size += ENVELOPE_BYTES
        if not self._fits(size):
            await self._prune()
            if not self._fits(size):
                limit = self._node.inner.shell.config.retention.max_mb
                raise DiskFull(
                    say("the database has reached its limit of {0} MB", limit),
                    hint="pass a higher max_mb or a lower keep_days to join()",
                )
        self._under_way += size
        try:
            return await self._node.submit(body, actor=actor)
        finally:
            self._under_way -= size

    @property
    def is_full(self) -> bool:
        """Whether a message of the largest size would be refused, unless expiry makes room."""
        return not self._fits(LARGEST_BYTES + ENVELOPE_BYTES)

    def _refuse_if_revoked(self) -> None:
        node = self._node
        node.inner.refuse_if_stopped()
        is_revoked = node.inner.core.trust.is_revoked(node.key)
        # The work of a device whose invitation was closed too early counts once it is admitted.
        if is_revoked and not is_turned_away(node.state(), node.key):
            raise Denied(
                "this device has been revoked, so what it writes reaches nobody",
                code="revoked",
                hint="join with a new folder and an open invitation",
            )

    def _fits(self, size: int) -> bool:
        inner = self._node.inner
        inner.refuse_if_stopped()
        limit, disk = inner.shell.config.retention.max_mb, inner.world.disk
        if limit is None or not isinstance(disk, SqliteDisk):
            return True
        space, now = limit * MB - self._under_way - size, time.monotonic()
        used, measured_at = self._measured
        if used + FAR_BYTES > space or now > measured_at + MEASURE_S:
            self._measured = (used := disk.used_bytes), now
        return used <= space

    async def _prune(self) -> None:
        now = asyncio.get_running_loop().time
        async with self._pruning:
            inner = self._node.inner
            await inner.until(lambda: inner.core.component(Pruning).deadline is None)  # a pass
            if now() - self._pruned_at >= PRUNE_AGAIN_S:
                with suppress(*REQUEST_ERRORS):  # no ledger, or a halted one
                    await self._node.prune()
                    self._pruned_at = now()
            if isinstance(disk := inner.world.disk, SqliteDisk):
                await disk.settle()
