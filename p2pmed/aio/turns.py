"""Lets other tasks run between two steps of long work."""

from __future__ import annotations

import asyncio
from typing import Final

TURNS: Final = 4
"""A timer or a message takes up to three turns of the event loop to reach its task. After a
single turn, it would wait for three steps of the long work instead of one."""


async def give_way() -> None:
    """Return when the tasks have run whose timers are due or whose messages have arrived."""
    for _ in range(TURNS):
        await asyncio.sleep(0)
