"""All streams outlast a timeout, and calls of every kind refuse and forget alike."""

from __future__ import annotations

import asyncio
import itertools
import math
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from typing import Any

import pytest

import p2pmed
from p2pmed.errors import Failed
from p2pmed.testing import LocalNetwork, local_network


class Board(p2pmed.Machine[Any]):
    @p2pmed.command
    def put(self, key: str, value: Any) -> None:
        self.rows[key] = value


@pytest.fixture
async def network() -> AsyncIterator[LocalNetwork]:
    async with local_network("device", "device", machines=[Board]) as made:
        await made.found_mesh(engine="raft")
        yield made


async def read_until_a_timeout(stream: AsyncIterator[Any]) -> None:
    with suppress(TimeoutError):
        while True:
            await asyncio.wait_for(anext(stream), 0.05)


async def test_a_timeout_ends_no_stream_and_closing_the_node_ends_all(
    network: LocalNetwork,
) -> None:
    a, b = network.nodes
    board = a.machine(Board)
    await board.read()
    streams: list[AsyncIterator[Any]] = [
        a.topic("calls").subscribe("screen"),
        a.topic("calls").subscribe(),
        board.watch(),
        a.events(),
        a.neighbours.events(),
        board.overturned(),
    ]
    await asyncio.gather(*map(read_until_a_timeout, streams))
    await b.topic("calls").publish(b"a crash")
    await board.put("A1", "ring road")
    await network.close(b)
    named, unnamed, change, event, peer = [await anext(each) for each in streams[:5]]
    assert (named.data, unnamed.data, change.key) == (b"a crash", b"a crash", "A1")
    assert (event.what, peer.neighbour.device) == ("stored", b.key)
    await asyncio.gather(*map(read_until_a_timeout, streams))
    await network.close(a)
    for stream in streams:
        async for _ in stream:
            pass


async def test_a_timeout_does_not_cut_a_file_short(network: LocalNetwork) -> None:
    a, b = network.nodes
    content = bytes(range(256)) * 10_000
    blocks = b.files.stream(await a.files.put(content))
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await anext(blocks)
    assert b"".join([each async for each in blocks]) == content


class SoldOut(p2pmed.Conflict):
    code = "sold-out"


async def test_an_error_on_purpose_reaches_the_asker_and_no_other_has_a_text(
    network: LocalNetwork,
) -> None:
    a, b = network.nodes
    sent = [
        (p2pmed.NotFound("no such item", hint="look again"), p2pmed.NotFound),
        (p2pmed.CommandFailed("taken", code="taken", field="bed"), p2pmed.CommandFailed),
        (p2pmed.Denied("x" * 100_000 + "\ud800"), p2pmed.Denied),
        (SoldOut("none left"), p2pmed.Conflict),
    ]
    kept = [KeyError("Wang"), TimeoutError("Wang"), p2pmed.Closed("Wang"), p2pmed.DiskFull("Wang")]
    raised = [error for error, _ in sent] + kept

    def refuse(place: int, asker: p2pmed.Neighbour) -> int:
        raise raised[place]

    question = a.question("stock", int, int)
    with b.question("stock", int, int).answering(refuse):
        for place, (error, expected) in enumerate(sent):
            with pytest.raises(expected) as caught:
                await question.ask(b.key, place, max_bytes=1)
            got = caught.value
            assert (type(got), got.code, got.field) == (expected, error.code, error.field)
            assert (str(got), got.hint) == (str(error)[:1_024], error.hint)
        for place in range(len(sent), len(raised)):
            with pytest.raises(Failed) as failed:
                await question.ask(b.key, place)
            assert "Wang" not in str(failed.value)
    with pytest.raises(p2pmed.NotFound) as unanswered:
        await question.ask(b.key, 0)
    assert unanswered.value.code == "not-answered"


async def test_what_cannot_be_stored_is_invalid(network: LocalNetwork) -> None:
    a, b = network.nodes
    board, broken = a.machine(Board), "cut \ud83d"
    own_list: list[Any] = []
    own_list.append(own_list)
    own_dict: dict[str, Any] = {}
    own_dict["self"] = (own_dict,)
    deep: list[Any] = []
    for _ in range(100_000):
        deep = [deep]
    for value in (own_list, own_dict, deep, broken, {broken: 1}, 10**5_000, object(), math.nan):
        for call in (
            board.put("A1", value),
            board.once("key").put("A1", value),
            Board().put("A1", value),
            a.topic("calls", Any).publish(value),
            a.question("any", Any, int).ask(b.key, value),
        ):
            with pytest.raises(p2pmed.Invalid):
                await call
    uses: list[Callable[[Any], Any]] = [
        board.get,
        board.read,
        lambda text: board.read(start=text),
        lambda text: board.read(end=text),
        board.watch,
        board.once,
        lambda text: board.lease(text).__aenter__(),
        a.topic,
        a.topic("calls").subscribe,
        a.question,
    ]
    for use, text in itertools.product(uses, (broken, 5)):
        with pytest.raises(p2pmed.Invalid):
            await use(text)
    await board.put("A1", "whole \N{AMBULANCE}")
    assert await board.get("A1") == "whole \N{AMBULANCE}"


async def test_calls_that_were_given_up_are_freed_and_the_others_run(network: LocalNetwork) -> None:
    a, b = network.nodes
    board = a.machine(Board)
    await board.put("first", 0)
    network.cut(b)

    async def give_up(work: Awaitable[Any]) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(work, 0.001)

    before = asyncio.create_task(board.put("A1", 1))
    await asyncio.sleep(0.1)  # its group is under way, and cannot end
    after = asyncio.create_task(board.put("A1", 2))
    await asyncio.gather(*(give_up(board.put("lost", "x" * 8_000)) for _ in range(100)))
    await asyncio.gather(*(give_up(board.lease("chief").__aenter__()) for _ in range(100)))
    assert len(a.call_queues[Board]._waiting) == 1
    await network.heal()
    await asyncio.gather(before, after)
    assert dict(await board.read()) == {"A1": 2, "first": 0}
