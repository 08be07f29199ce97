"""Long work lets a waiting task run after each of its steps."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from p2pmed.aio import loop_yield
from p2pmed.aio.loop_yield import next_tick, sleep_about, yield_to_loop


async def test_a_task_whose_timer_is_due_runs_before_the_next_step():
    """After ``asyncio.sleep(0)`` it would still wait."""
    due = asyncio.Event()
    waiting = asyncio.create_task(due.wait())
    await asyncio.sleep(0)
    asyncio.get_running_loop().call_later(0, due.set)
    await yield_to_loop()
    assert waiting.done()


async def test_other_tasks_run_after_each_module_that_had_to_be_imported(monkeypatch):
    steps = []
    monkeypatch.setattr(loop_yield, "imported", steps.append)
    monkeypatch.setattr(loop_yield, "yield_to_loop", AsyncMock(side_effect=lambda: steps.append(0)))
    await loop_yield.import_with_pauses(["first", "asyncio", "second"])
    assert steps == ["first", 0, "second", 0]


@pytest.mark.parametrize(("now", "slept"), [(10.25, 1.75), (11.75, 2.25), (12.0, 2.0)])
async def test_ticks_fall_on_multiples_of_their_period_and_never_come_twice(
    now, slept, monkeypatch
):
    """A timer may end a little early."""
    with monkeypatch.context() as patch:
        patch.setattr(asyncio, "get_running_loop", lambda: SimpleNamespace(time=lambda: now))
        patch.setattr(asyncio, "sleep", sleep := AsyncMock())
        await next_tick(2)
    sleep.assert_awaited_once_with(slept)


@pytest.mark.parametrize(
    ("now", "pause", "slept"), [(10.25, 1, 0.75), (10.75, 1, 1.25), (10.25, 0.25, 0.25)]
)
async def test_a_long_pause_ends_with_a_tick_and_a_short_one_is_exact(
    monkeypatch, now, pause, slept
):
    with monkeypatch.context() as patch:
        patch.setattr(asyncio, "get_running_loop", lambda: SimpleNamespace(time=lambda: now))
        patch.setattr(asyncio, "sleep", sleep := AsyncMock())
        await sleep_about(pause)
    sleep.assert_awaited_once_with(slept)
