"""``Changes`` loses no wake-up: whenever an announcement comes, the waiter checks again."""

import asyncio

import pytest

from p2pmed.aio.changes import Changes


async def turns(count):
    for _ in range(count):
        await asyncio.sleep(0)


@pytest.mark.parametrize("delay", range(5))
async def test_every_waiter_sees_a_change_whichever_turn_of_the_loop_it_comes_in(delay):
    changes, state = Changes(), []
    waits = [asyncio.create_task(changes.until(lambda n=n: len(state) >= n)) for n in (1, 2, 3)]
    for _ in range(2):
        await turns(delay)
        state.append(1)
        changes.announce()
    await turns(3)
    assert [each.done() for each in waits] == [True, True, False]
    waits[2].cancel()
    changes.announce()  # before the cancelled waiter has left


async def test_a_condition_is_not_checked_again_without_a_change():
    changes, checks = Changes(), []
    assert not await changes.until(lambda: checks.append(1), 0.05)
    assert len(checks) <= 3  # at first and at the end; a timer may ring a little early


async def test_each_moment_is_announced_though_an_earlier_one_took_the_timer():
    changes, now, order = Changes(), asyncio.get_running_loop().time(), []

    async def wait(seconds):
        await changes.until(lambda: changes.is_past(now + seconds))
        order.append(seconds)

    far = asyncio.create_task(wait(3_600))
    await asyncio.wait_for(asyncio.gather(wait(0.02), wait(0.01), wait(0.03)), 60)
    assert sorted(order) == [0.01, 0.02, 0.03]
    far.cancel()


async def test_changes_during_a_round_bring_one_more_round():
    changes = Changes()
    rounds = changes.rounds(0)
    await anext(rounds)
    changes.announce()
    changes.announce()
    second = asyncio.ensure_future(anext(rounds))
    await turns(5)
    assert second.done()
    third = asyncio.ensure_future(anext(rounds))
    await turns(5)
    assert not third.done()
    changes.announce()
    await third


async def test_a_background_wait_looks_seldom_and_misses_no_change():
    changes, state, checks = Changes(), [], []
    waiting = asyncio.create_task(changes.eventually(lambda: checks.append(1) or state))
    for _ in range(200):
        await turns(2)
        changes.announce()
    assert not waiting.done()
    assert len(checks) < 100
    state.append(1)
    changes.announce()  # while it pauses
    await asyncio.wait_for(waiting, 60)
