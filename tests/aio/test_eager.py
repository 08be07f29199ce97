"""A coroutine that is begun at once ends as it would have in a task."""

import asyncio

import pytest

from p2pmed.aio.committer import Committer
from p2pmed.aio.eager import begin_now
from p2pmed.errors import StorageError


async def work(notes, *waits):
    try:
        for each in waits:
            notes.append(await each)
    finally:
        notes.append("end")


async def finish(rest):
    await rest


async def test_work_that_never_waits_has_no_rest():
    notes = []
    assert (begin_now(work(notes)), notes) == (None, ["end"])


async def test_the_rest_goes_on_also_if_what_it_awaits_is_done_before():
    notes, first = [], asyncio.Future()
    rest = begin_now(work(notes, first, asyncio.sleep(0.001, "second")))
    first.set_result("first")
    assert notes == []
    await rest
    assert notes == ["first", "second", "end"]


async def test_a_cancellation_and_an_early_error_reach_whoever_awaits_the_rest():
    notes = []
    task = asyncio.create_task(finish(begin_now(work(notes, asyncio.Future()))))
    await asyncio.sleep(0)
    task.cancel()
    await asyncio.wait([task])
    assert (task.cancelled(), notes) == (True, ["end"])
    rest = begin_now(work(notes, None))
    with pytest.raises(TypeError):
        await rest


class Disk:
    def __init__(self):
        self.told, self.commits, self.gate, self.error = [], 0, None, None
        self.committer = Committer(self.commit, persisted=self.told.append, failed=self.told.append)
        self.task = asyncio.create_task(self.committer.run())

    async def commit(self):
        self.commits += 1
        if self.gate is not None:
            await self.gate
        if self.error is not None:
            raise self.error

    def ask(self, token, *, at_once=True):
        self.committer.request(token, is_held=True)
        self.committer.begin(at_once=at_once)


async def test_a_quick_commit_is_answered_in_the_callers_turn_and_a_slow_one_runs_alone():
    disk = Disk()
    await asyncio.sleep(0)
    disk.ask(1)
    assert disk.told == [[1]]
    disk.gate = asyncio.Future()
    disk.ask(2)
    disk.ask(3)
    assert (disk.told, disk.commits) == ([[1]], 2)
    disk.gate.set_result(None)
    disk.ask(4, at_once=False)
    disk.committer.stop()
    await disk.task
    assert (disk.told, disk.commits) == ([[1], [2], [3, 4]], 3)


async def test_a_commit_that_fails_at_once_answers_nobody_and_ends_the_committer():
    disk = Disk()
    await asyncio.sleep(0)
    disk.error = StorageError("no")
    disk.ask(1)
    disk.ask(2)
    await asyncio.wait_for(disk.task, 5)
    assert (disk.told, disk.commits) == ([disk.error], 1)
