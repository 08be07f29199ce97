"""Whatever ends a task that a node needs, the callers that wait for it get an error."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from p2pmed.aio.verifier import IN_PLACE_MAX
from p2pmed.errors import Closed, Failed, StorageError
from p2pmed.node.county_questions import CountyQuestions
from p2pmed.node.node import Node
from p2pmed.storage.sqlite import open_disk
from p2pmed.world import Space
from tests.node.joining.test_villages import Beds, invite, joined, quick  # noqa: F401

SECRET = "Li Na has measles"
WAIT_S = 20
TASK_ENDED = (Failed, "task-ended")


class Interruption(BaseException):
    """Like the exception that a signal handler raises in whatever code is running."""


def interrupt(*_: object, **__: object) -> None:
    raise Interruption(SECRET)


def network() -> Any:
    """A node that is the only validator of its ledger."""
    invite("shan", "county", "shan")  # under a county, any clinic may found its own ledger
    return joined("east", invite("shan", "clinic", "shan/mu"), Beds, engine="raft", topics=True)


@pytest.fixture
async def node() -> AsyncIterator[Node]:
    async with network() as opened:
        await opened.machine(Beds).take("B1", "first")
        yield opened


def tasks_in(function: str) -> list[asyncio.Task[Any]]:
    """The tasks that run the function of this qualified name, at any depth."""

    def runs_it(task: asyncio.Task[Any]) -> bool:
        coroutine: Any = task.get_coro()
        while hasattr(coroutine, "cr_code"):
            if coroutine.cr_code.co_qualname == function:
                return True
            coroutine = coroutine.cr_await
        return False

    found = list(filter(runs_it, asyncio.all_tasks()))
    assert found, f"no task runs {function}"
    return found


def cancel_driver(node: Node) -> None:
    [driver] = set(tasks_in("Driver.run")) & set(tasks_in("Shell._guard"))
    driver.cancel()


def cancel_committer(node: Node) -> None:
    tasks_in("Committer.run")[0].cancel()


def cancel_dialling(node: Node) -> None:
    [dialling] = set(tasks_in("Driver.run")) & set(tasks_in("Finder._keep"))
    dialling.cancel()


def interrupt_step(node: Node) -> None:
    node.inner.replica.step = interrupt


def interrupt_commit(node: Node) -> None:
    node.inner.shell._disk._write = interrupt


def interrupt_signature_checks(node: Node) -> None:
    check = bytes(32), bytes(64), b""
    node.inner.shell._verifier.check([check] * (IN_PLACE_MAX + 1), interrupt)


def fail_step(node: Node) -> None:
    node.inner.replica.step = lambda *_: 1 / 0


async def failure_of(call: Awaitable[Any]) -> tuple[type[BaseException], str]:
    """The class and code of the error that ``call`` raises. One that hangs gives a timeout."""
    with pytest.raises(BaseException) as raised:
        await asyncio.wait_for(call, WAIT_S)
    assert SECRET not in str(raised.value)
    return raised.type, getattr(raised.value, "code", "")


async def read_all(stream: AsyncIterator[Any]) -> None:
    async for _ in stream:
        pass


async def keep_publishing(node: Node) -> None:
    while True:
        await node.topic("news").publish(b"again")


async def keep_calling(node: Node) -> None:
    while True:
        await node.machine(Beds).take("B2", "second")


@pytest.mark.parametrize(
    ("end", "expected"),
    [
        (cancel_driver, TASK_ENDED),
        (cancel_committer, TASK_ENDED),
        (cancel_dialling, TASK_ENDED),
        (interrupt_step, TASK_ENDED),
        (interrupt_commit, TASK_ENDED),
        (interrupt_signature_checks, TASK_ENDED),
        (fail_step, (ZeroDivisionError, "")),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
async def test_waiting_and_later_calls_fail_and_the_node_closes(
    end: Callable[[Node], None], expected: tuple[type, str], caplog: pytest.LogCaptureFixture
) -> None:
    async with network() as node:
        receipt = await node.topic("news").publish(b"acknowledged")
        await receipt.final()
        calls = {
            "ended": node.ended,
            "receipt": lambda: receipt.replicated(1),
            "events": lambda: read_all(node.events()),
            "topic": lambda: read_all(node.topic("quiet").subscribe()),
            "publish": lambda: keep_publishing(node),
            "command": lambda: keep_calling(node),
        }
        waiting = {name: asyncio.create_task(failure_of(call())) for name, call in calls.items()}
        await node.machine(Beds).take("B1", "first")  # meanwhile all of them begin to wait
        end(node)
        waited = {name: await task for name, task in waiting.items()}
        assert waited == dict.fromkeys(calls, expected)

        calls["barrier"] = node.read_barrier
        calls["hand over"] = node.mesh.hand_over
        calls["county"] = lambda: CountyQuestions(node, node.submit)._until(lambda: False)
        later = {name: await failure_of(call()) for name, call in calls.items()}
        assert later == dict.fromkeys(calls, expected)
        assert await failure_of(node.desk.flush()) == (StorageError, "storage")
    assert caplog.text.count("the node stops") == 1
    assert SECRET not in caplog.text
    async with joined("east", None, Beds, engine="raft", topics=True) as again:
        assert again.find(receipt.id)


async def test_half_a_step_is_not_committed_after_an_interruption() -> None:
    """Not even by a task that is already due to run when the driver ends."""
    async with network() as node:
        disk = node.inner.shell._disk
        commits = []

        def half_a_step(*_: object) -> None:
            disk.stage(Space.LOCAL, b"half", b"a step")
            commits.append(asyncio.create_task(disk.commit()))
            interrupt()

        node.inner.replica.step = half_a_step
        assert await failure_of(keep_publishing(node)) == TASK_ENDED
        await asyncio.gather(*commits, return_exceptions=True)
        assert not node.inner.shell._driver.is_stepping, "links would hold their frames back"
    async with open_disk(Path("east/node.db"), create=False) as disk:
        assert disk.get(Space.LOCAL, b"half") is None


async def test_a_task_that_is_cancelled_before_it_begins_stops_the_node(node: Node) -> None:
    node.inner.shell._start(asyncio.Event().wait).cancel()
    assert await failure_of(node.ended()) == TASK_ENDED


async def test_a_command_that_meets_the_abandoned_disk_gets_the_nodes_error(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node stops between the command's block and the note that its sender then writes."""
    beds = node.machine(Beds)
    answers = type(beds._caller.queue.answers)
    note = answers.note

    def stop_and_note(*given: Any) -> None:
        node.inner.shell._fail(Interruption())
        note(*given)

    monkeypatch.setattr(answers, "note", stop_and_note)
    assert await failure_of(beds.take("B2", "second")) == TASK_ENDED


async def test_closing_is_no_failure(caplog: pytest.LogCaptureFixture) -> None:
    async with network() as node:
        ended = asyncio.create_task(node.ended())
    await ended
    assert not [each for each in caplog.records if each.levelno >= logging.ERROR]


def test_cancelling_all_tasks_closes_the_node_without_a_failure(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """``asyncio.run`` does that at its end. What the program asks while it closes is refused."""
    found = []

    async def keep_open(opened: asyncio.Event) -> None:
        async with network() as node:
            opened.set()
            with suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
            found.append(await failure_of(keep_publishing(node)))
            found.append(node.inner.shell._disk.broken)

    async def main() -> asyncio.Task[None]:
        opened = asyncio.Event()
        keeping = asyncio.create_task(keep_open(opened))
        await opened.wait()
        return keeping

    asyncio.run(main())
    assert found == [(Closed, "closed"), None]
    assert not [each for each in caplog.records if each.levelno >= logging.ERROR]


@pytest.mark.parametrize("place", ["step", "sender", "signature check"])
def test_a_keyboard_interrupt_still_ends_the_program(place: str) -> None:
    def press_control_c(*_: object) -> None:
        raise KeyboardInterrupt

    async def main() -> None:
        async with network() as node:
            if place == "step":
                node.inner.replica.step = press_control_c
            elif place == "sender":
                node.machine(Beds)._caller.queue._send_group = press_control_c
                await keep_calling(node)
            else:
                checks = [(bytes(32), bytes(64), b"")] * (IN_PLACE_MAX + 1)
                node.inner.shell._verifier.check(checks, press_control_c)
            await keep_publishing(node)

    with pytest.raises(KeyboardInterrupt):
        asyncio.run(main())


SENDERS: dict[str, Callable[[Node], Awaitable[Any]]] = {
    "Outbox._send_all": lambda node: node.topic("news").publish(b"hello"),
    "CallQueue._send_all": lambda node: node.machine(Beds).take("B2", "second"),
}


@pytest.mark.parametrize("sender", SENDERS)
@pytest.mark.parametrize("has_begun", [False, True])
async def test_a_cancelled_sender_fails_its_callers_and_is_replaced(
    node: Node, sender: str, has_begun: bool
) -> None:
    """The node itself is unharmed, so it goes on."""
    await node.read_barrier()  # the fixture's sender has ended by then
    call = asyncio.eager_task_factory(asyncio.get_running_loop(), SENDERS[sender](node))
    if has_begun:
        await asyncio.sleep(0)
    tasks_in(sender)[0].cancel()
    assert await failure_of(call) == TASK_ENDED
    assert await asyncio.wait_for(SENDERS[sender](node), WAIT_S)


async def test_a_message_that_comes_as_the_sender_ends_is_sent(node: Node) -> None:
    news = node.topic("news")
    async with asyncio.timeout(WAIT_S):
        for turns in range(10):
            await news.publish(b"hello")
            for _ in range(turns):
                await asyncio.sleep(0)


async def test_the_waits_of_a_clinic_fail_too() -> None:
    invite("shan", "county", "shan")
    async with joined("east", invite("shan", "clinic", "shan/mu"), engine="raft") as node:
        facility = node.service("facility")
        calls = {
            "applicant": facility.applicant,
            "admitted": facility.admitted,
            "join": lambda: facility.join("west"),
            "changes": lambda: read_all(node.patients.changes()),
        }
        waiting = {name: asyncio.create_task(failure_of(call())) for name, call in calls.items()}
        await node.patients.register(family="Wang")  # meanwhile all of them begin to wait
        cancel_driver(node)
        waited = {name: await task for name, task in waiting.items()}
        assert waited == dict.fromkeys(calls, TASK_ENDED)
