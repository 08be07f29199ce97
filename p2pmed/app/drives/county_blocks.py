"""Move ``received_ms`` by the county's blocks that a bundle or a parcel has brought.

Such a file does not say whether it is all that its writer had, or whether its writer was current.
But the county's certified blocks say what the county had, and when (``spec/questions.md``, 8).
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from types import MappingProxyType
from typing import TYPE_CHECKING

from p2pmed.gossip.messages import mark
from p2pmed.ledger.transaction import LogKey
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.events import RunDriveStep

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort


async def note_county_blocks(
    node: OperatorPort, left_out: Mapping[LogKey, int] = MappingProxyType({})
) -> None:
    """Take the time of the county's newest block, if all is here that its blocks order.

    ``left_out`` has the ends of the logs that the county found not to concern this place.
    """
    times = node.inner.core.component(SyncTimes)
    for county in times.counties():
        if time_ms := await _proven_ms(node, county, left_out):
            await node.inner.ask(partial(RunDriveStep, take=partial(times.note, time_ms=time_ms)))


async def _proven_ms(node: OperatorPort, county: bytes, left_out: Mapping[LogKey, int]) -> int:
    """The newest block's time; 0 if an entry is missing, or the node has a later time already."""
    core = node.inner.core
    times, newest_ms = core.component(SyncTimes), 0
    async for height in node.desk.paced(range(core.chains.height(county), 0, -1), 64):
        if (body := core.village_blocks.body(county, height)) is None:
            return 0
        if body.summary.time < times.received_ms:  # what earlier blocks order has arrived
            break
        due = (tip for tip in body.tips if tip.seq >= left_out.get(tip.log_key, 0))
        if not times.has_reached(mark(tip.log_key, tip.seq + 1) for tip in due):
            return 0
        newest_ms = newest_ms or body.summary.time
    return newest_ms
