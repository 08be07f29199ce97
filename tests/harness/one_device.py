"""A facility that keeps restricted keys on the registering device, as version 0.6 did."""

from __future__ import annotations

from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES, Audience
from p2pmed.node.node import Node


async def keep_on_one_device(node: Node) -> None:
    """Set that policy for the patients whom ``node``'s facility registers from now on."""
    kept = dict.fromkeys(RESTRICTED_CATEGORIES, (Audience.DEVICE, Audience.EMERGENCY))
    await node.consent.facility.set_policy(kept)
