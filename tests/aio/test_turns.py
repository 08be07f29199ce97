"""Long work lets a waiting task run after each of its steps."""

import asyncio

from p2pmed.aio.turns import give_way


async def test_a_task_whose_timer_is_due_runs_before_the_next_step():
    """After ``asyncio.sleep(0)`` it would still wait."""
    due = asyncio.Event()
    waiting = asyncio.create_task(due.wait())
    await asyncio.sleep(0)
    asyncio.get_running_loop().call_later(0, due.set)
    await give_way()
    assert waiting.done()
