"""Letting go of old transactions by this node's settings, once a day (``node/core/pruning.py``)."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

from p2pmed.errors import LocalProtocolError

if TYPE_CHECKING:
    from p2pmed.node.ports import Operator

log = logging.getLogger("p2pmed.node")

FIRST_S: Final = 600
"""After the start, when peers are in sight."""
EVERY_S: Final = 86_400


async def keep_pruning(node: Operator) -> None:
    """Once a day, as long as the node runs."""
    wait_s = FIRST_S
    while True:
        await asyncio.sleep(wait_s)
        wait_s = EVERY_S
        try:
            count, size = await node.prune()
        except LocalProtocolError:
            continue  # it has no ledger yet
        if size:
            log.info("deleted %d old transactions; %d bytes are free", count, size)
