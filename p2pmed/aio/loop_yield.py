"""Lets other tasks run between two steps of long work."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Iterable
from typing import Final

from p2pmed.exports import imported, loading

LOOP_ROUNDS: Final = 4
"""A timer or a message takes up to three turns of the event loop to reach its task. After a
single turn, it would wait for three steps of the long work instead of one."""


async def yield_to_loop() -> None:
    """Return when the tasks have run whose timers are due or whose messages have arrived."""
    for _ in range(LOOP_ROUNDS):
        await asyncio.sleep(0)


async def next_tick(period_s: float) -> None:
    """Sleep until a multiple of ``period_s`` on the loop's clock, and for half a period at least.

    The tasks that look every few seconds then wake the process together. Waking costs more than
    most looks do.
    """
    left_s = -asyncio.get_running_loop().time() % period_s
    await asyncio.sleep(left_s if left_s > period_s / 2 else left_s + period_s)


async def sleep_about(pause_s: float) -> None:
    """Sleep until the nearest tick of a second; a pause of up to half a second is kept exactly."""
    if pause_s > 0.5:
        pause_s = round((now := asyncio.get_running_loop().time()) + pause_s) - now
    await asyncio.sleep(pause_s)


async def import_with_pauses(modules: Iterable[str]) -> None:
    """Import modules one by one, and let other tasks run in between."""
    with loading():
        for name in modules:
            if name not in sys.modules:
                imported(name)
                await yield_to_loop()
