"""Waiting for transactions: who is asked again, and when."""

from __future__ import annotations

import asyncio
from functools import partial

from p2pmed.aio.waiters import Waiters
from p2pmed.bench.load import signed_entries


async def test_only_those_are_asked_whom_the_news_has_reached() -> None:
    """A peer's copy asks nobody who waits for a ledger, and a block nobody behind its end."""
    waiters, entries = Waiters(), signed_entries(10)
    asked: list[int] = []
    final = 0

    def answered(seq: int) -> bool:
        asked.append(seq)
        return seq < final

    waits = [waiters.until(each, partial(answered, each.seq), None) for each in entries]
    tasks = [asyncio.ensure_future(each) for each in waits]
    await asyncio.sleep(0)
    asked.clear()
    final = 3
    waiters.moved(entries[0].log_key, 10, copies=True)
    waiters.moved(entries[0].log_key, 3)
    assert asked == [0, 1, 2]
    await asyncio.gather(*tasks[:3])
    tasks[5].cancel()
    final = 10
    waiters.moved_all()
    await asyncio.gather(*tasks[3:5], *tasks[6:])
    assert asked == [0, 1, 2, 3, 4, 6, 7, 8, 9]
