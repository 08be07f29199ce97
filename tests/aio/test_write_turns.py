"""Turns keep operations apart, and end, whoever waits, pauses or is cancelled."""

import asyncio
from contextlib import contextmanager
from random import Random

from p2pmed.aio.changes import Changes
from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.write_locks import (
    WorkLock,
    WriteLocks,
    hold_resource,
    resource_release,
    without_write_lock,
)


def named(patient):
    async def person():
        return patient

    return person


class Crowd:
    """Random operations, which note with whom they overlap."""

    def __init__(self, dice):
        self.dice, self.turns, self.lock = dice, WriteLocks(), WorkLock()
        self.inside, self.most = [], 0

    async def pause(self):
        for _ in range(self.dice.randint(0, 4)):
            await asyncio.sleep(0)

    @contextmanager
    def using(self, things):
        assert not any(things & others for others in self.inside)
        self.inside.append(things)
        self.most = max(self.most, len(self.inside))
        try:
            yield
        finally:
            self.inside.remove(things)

    async def operation(self, steps=("wait", "lock", "shelf", "nested", "timeout")):
        patient, shared = self.dice.choice("abc"), self.dice.random() < 0.8
        things = {patient} if shared else {*"abc"}
        async with self.turns.turn(named(patient), shared=shared):
            for step in self.dice.choices(steps, k=3):
                await getattr(self, f"_{step}")()
                with self.using(things):
                    await self.pause()

    async def background(self):
        async with self.turns.long_work("import"), self.lock:
            await self.operation(("wait", "shelf"))

    async def _wait(self):
        async with without_write_lock():
            await self.pause()

    async def _timeout(self):
        try:
            async with asyncio.timeout(0):
                await self._wait()
        except TimeoutError:
            return

    async def _lock(self):
        async with self.lock:
            with self.using({"lock"}):
                await self._wait()

    async def _shelf(self):
        await hold_resource()
        with self.using({"shelf"}):
            await self.pause()
        resource_release()()

    async def _nested(self):
        async with self.turns.turn():
            resource_release()()
            with self.using({"shelf"}):
                await self.pause()


async def test_random_operations_never_clash_and_all_end():
    most = 0
    for seed in range(150):
        crowd = Crowd(dice := Random(seed))
        works = dice.choices((crowd.operation, crowd.background), (5, 1), k=10)
        tasks = [asyncio.create_task(each()) for each in works]
        for task in dice.sample(tasks, 3):
            await crowd.pause()
            task.cancel()
        await asyncio.wait(tasks)
        assert not any(each.exception() for each in tasks if not each.cancelled()), seed
        await crowd.background()  # nothing is left locked
        most = max(most, crowd.most)
    assert most >= 3


async def test_a_task_shares_a_turn_only_while_that_lasts():
    turns, later = WriteLocks(), asyncio.Event()

    async def write(when=None):
        await (when.wait() if when else yield_to_loop())
        async with turns.turn():
            pass

    async with turns.turn():
        await asyncio.create_task(write())
        outliving = asyncio.create_task(write(later))
    async with turns.turn():
        later.set()
        await yield_to_loop()
        assert not outliving.done()
    await outliving


async def test_registrations_that_are_joined_meanwhile_take_turns_as_one():
    turns, person, order = WriteLocks(), {"a": "a", "b": "b"}, []

    async def visit(patient):
        async with turns.turn(lambda: named(person[patient])(), shared=True):
            order.append(patient)
            await yield_to_loop()
            order.append(patient)

    visits = asyncio.gather(visit("a"), visit("b"))
    async with turns.turn():
        await yield_to_loop()
        person["b"] = "a"
    await visits
    assert order == [*"aabb"]


async def test_long_work_waits_only_for_earlier_work_of_its_kind():
    turns, order = WriteLocks(), []

    async def load(kind, name):
        async with turns.long_work(kind):
            order.append(name)
            await yield_to_loop()
            order.append(name)

    await asyncio.gather(load("stock", "a"), load("stock", "b"), load("prices", "c"))
    assert [each for each in order if each != "c"] == [*"aabb"]
    assert order[:2] == [*"ac"]


async def test_waiting_for_a_change_lets_others_take_their_turns():
    turns, changes, answers = WriteLocks(), Changes(), []

    async def ask():
        async with turns.turn():
            await changes.until(lambda: answers)

    async def answer():
        async with turns.turn():
            answers.append("yes")
            changes.announce()

    await asyncio.gather(ask(), answer())
