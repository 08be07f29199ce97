"""The wrapper that makes a generator outlast its reader's timeouts."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from contextvars import ContextVar

import pytest

from p2pmed.aio.streams import resumable

MARK: ContextVar[int] = ContextVar("mark")


class Source:
    def __init__(self) -> None:
        self.items: asyncio.Queue[int | Exception | None] = asyncio.Queue()
        self.closed = asyncio.Event()

    async def read(self) -> AsyncGenerator[int]:
        token = MARK.set(1)
        try:
            while (item := await self.items.get()) is not None:
                if isinstance(item, Exception):
                    raise item
                yield item
        finally:
            MARK.reset(token)  # raises in another context
            self.closed.set()


async def times_out(stream: AsyncGenerator[int]) -> None:
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(anext(stream), 0.001)


@pytest.mark.parametrize("turns", range(6))
async def test_no_item_is_lost_whenever_the_reader_is_cancelled(turns: int) -> None:
    source = Source()
    stream = resumable(source.read())
    reader = asyncio.ensure_future(anext(stream))
    await asyncio.sleep(0)
    for item in (1, 2, None):
        source.items.put_nowait(item)
    for _ in range(turns):
        await asyncio.sleep(0)
    first = [] if reader.cancel() else [reader.result()]
    await asyncio.wait({reader})
    assert first + [each async for each in stream] == [1, 2]


async def test_an_error_after_a_timeout_waits_for_the_reader() -> None:
    source = Source()
    stream = resumable(source.read())
    await times_out(stream)
    source.items.put_nowait(KeyError())
    await source.closed.wait()
    with pytest.raises(KeyError):
        await anext(stream)
    assert await anext(stream, None) is None


@pytest.mark.parametrize("is_waiting", [True, False])
async def test_closing_ends_the_generator(is_waiting: bool) -> None:
    source = Source()
    source.items.put_nowait(1)
    async with aclosing(resumable(source.read())) as stream:
        assert await anext(stream) == 1
        if is_waiting:
            await times_out(stream)
    assert source.closed.is_set()
    assert await anext(stream, None) is None


async def test_a_stream_that_is_dropped_leaves_no_task() -> None:
    source = Source()
    stream = resumable(source.read())
    with suppress(TimeoutError):
        await asyncio.wait_for(anext(stream), 0.001)
    del stream
    await asyncio.wait_for(source.closed.wait(), 5)


async def test_a_second_reader_is_refused_and_closing_ends_the_first() -> None:
    stream = resumable(Source().read())
    reader = asyncio.ensure_future(anext(stream, None))
    await asyncio.sleep(0)
    with pytest.raises(RuntimeError, match="another task"):
        await anext(stream)
    await stream.aclose()
    assert await reader is None
