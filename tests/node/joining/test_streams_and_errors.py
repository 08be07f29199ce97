"""All streams outlast a timeout, and calls of every kind refuse and forget alike."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Any

import pytest

import p2pmed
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
