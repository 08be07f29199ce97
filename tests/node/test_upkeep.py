"""Upkeep looks when there may be something to do, and when the news pauses."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any, cast

from p2pmed.functions.upkeep import JobWaker


class Told:
    """A node to which ``news`` comes in one go, once for each of ``breaths``; then it is closed."""

    def __init__(self, *breaths: int) -> None:
        self.breaths = list(breaths)
        self.left = 0
        self.caught_up = 0

    @property
    def heard(self) -> asyncio.Event:
        """What the next news will set; while there is more of a breath, it has come already."""
        event = asyncio.Event()
        if self.left:
            self.left -= 1
            event.set()
        return event

    async def news(self, heard: asyncio.Event) -> bool:
        if not self.breaths:
            return False
        self.left = self.breaths.pop(0)
        heard.set()
        return True

    async def catch_up(self) -> None:
        self.caught_up += 1


def upkeep_of(node: Told) -> JobWaker:
    return JobWaker(cast("Any", node), "access.revoke", "emergency.")


def entries(*kinds: str) -> Any:
    return [SimpleNamespace(envelope=SimpleNamespace(kind=kind)) for kind in kinds]


async def test_upkeep_waits_for_a_pause_in_the_news() -> None:
    """An import would otherwise be executed once for each look, and once more when ordered."""
    node = Told(5, 3)
    upkeep, left = upkeep_of(node), []
    async for _ in upkeep.turns(0):
        left.append(node.left)
        upkeep.stir()
    assert left == [0, 0, 0], "at the start, and after each breath"
    assert node.caught_up == 3


async def test_news_that_concerns_nobody_is_not_looked_at() -> None:
    """Only the first look, and that after a revocation, cost the provisional state."""
    node = Told(1, 1, 1)
    upkeep, looks = upkeep_of(node), 0
    async for _ in upkeep.turns(0):
        looks += 1
        upkeep.heard(entries("record.add", "patient.register"))
        if looks == 1:
            upkeep.heard(entries("record.add", "emergency.open"))
    assert looks == node.caught_up == 2
