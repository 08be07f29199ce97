"""``node.sync``: how far this node is in sync with its county."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from p2pmed.node.functions import no_medicine
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.events import RunDriveStep
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort


class SyncStatus(Value, kw_only=True):
    """How far a node is in sync with its county. Times are milliseconds since 1970."""

    received_ms: int | None
    """All that the county had for this place at this time is here; ``None`` if never."""
    unanchored_ms: int | None
    """When this place wrote its oldest entry that is not anchored; ``None`` if none waits, or no
    county is known."""


class Sync:
    """``node.sync``: read and await the two times of a node's sync with its county.

    Only entries and anchors that have arrived move them, by a line or by a drive.
    """

    def __init__(self, node: NodePort) -> None:
        self._node = node

    @property
    def _times(self) -> SyncTimes:
        return self._node.inner.core.component(SyncTimes)

    def now(self) -> SyncStatus:
        """Return how far this node is in sync with its county, in each direction."""
        oldest = self._times.oldest_unanchored()
        return SyncStatus(
            received_ms=self._times.received_ms or None,
            unanchored_ms=oldest.envelope.wall if oldest else None,
        )

    async def received(self, time_ms: int | None = None) -> SyncStatus:
        """Wait until this node has everything that the county now holds for this place.

        With ``time_ms``, wait only for what the county held at that time. There is no time limit,
        so use ``asyncio.timeout``. Raises the error that stops the node, if one does. Raises
        ``ConfigError`` on a node without the medical features, because a county sends such a mesh
        nothing but anchors.
        """
        inner = self._node.inner
        if not self._node.has_medicine and not inner.core.watches:
            raise no_medicine()
        wanted = inner.world.clock.wall_ms() if time_ms is None else time_ms
        if not self._times.has_received(wanted):
            await inner.ask(
                partial(RunDriveStep, take=partial(self._times.hurry, awaited_ms=wanted))
            )
        await inner.until(partial(self._times.has_received, wanted))
        await self._node.catch_up()
        return self.now()

    async def anchored(self, time_ms: int | None = None) -> SyncStatus:
        """Wait until the county has anchored everything that this place has written so far.

        With ``time_ms``, wait only for what was written up to that time. There is no time limit,
        even while no county is known, so use ``asyncio.timeout``.
        """
        inner = self._node.inner
        wanted = inner.world.clock.wall_ms() if time_ms is None else time_ms

        def is_anchored() -> bool:
            oldest = self._times.oldest_unanchored()
            is_known = self._times.knows_county and not inner.core.is_placing
            return is_known and (oldest is None or oldest.envelope.wall > wanted)

        await inner.until(is_anchored)
        return self.now()
