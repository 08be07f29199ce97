"""The asynchronous iterators that the library gives to programs.

Rule: a cancelled ``anext``, as by a timeout, neither ends a stream nor loses an item.
A plain asynchronous generator would end, and its reader would take that for the node's end.
"""

from __future__ import annotations

import asyncio
from abc import abstractmethod
from collections.abc import AsyncGenerator
from contextlib import nullcontext
from contextvars import Context, copy_context
from typing import Any

from p2pmed.aio.write_locks import without_write_lock
from p2pmed.errors import wrong_loop


class Stream[T](AsyncGenerator[T]):
    """Base of all streams: one reader at a time, until ``aclose`` or the stream's own end.

    Use ``resumable`` for a generator. Subclass this only where no work may go on between two
    reads, or where a task for each item would cost too much.
    """

    _is_closed = False
    _is_being_read = False

    @abstractmethod
    async def _wait_for_item(self) -> T:
        """Wait for the next item, or raise ``StopAsyncIteration``. Cancelling must lose none."""

    @abstractmethod
    async def _release(self) -> None:
        """Free what the stream holds; called once, by ``aclose``."""

    async def __anext__(self) -> T:
        if self._is_being_read:
            raise RuntimeError("another task is reading this stream")
        if self._is_closed:
            raise StopAsyncIteration
        self._is_being_read = True
        try:
            return await self._wait_for_item()
        finally:
            self._is_being_read = False

    async def asend(self, value: None) -> T:
        """Wait for the next item."""
        return await anext(self)

    async def athrow(self, typ: Any, val: Any = None, tb: Any = None) -> T:
        """End the stream, and raise the error; ``aclose`` calls this."""
        if not self._is_closed:
            self._is_closed = True
            await self._release()
        raise val or typ


def resumable[T](generator: AsyncGenerator[T], *, keeps_turn: bool = False) -> Stream[T]:
    """Wrap ``generator`` in a stream, so that cancelling a read does not cancel the generator.

    A read that has begun goes on in a task, and its item or error waits for the next ``anext``.
    While an operation waits for an item, it releases the write lock, unless ``keeps_turn``.
    """
    return _GeneratorStream(generator, keeps_turn=keeps_turn)


class _GeneratorStream[T](Stream[T]):
    def __init__(self, generator: AsyncGenerator[T], *, keeps_turn: bool) -> None:
        self._generator = generator
        self._keeps_turn = keeps_turn
        self._step: asyncio.Task[T] | None = None
        self._context: Context | None = None
        """Shared by all steps: a generator may set a variable in one and reset it in another."""

    async def _wait_for_item(self) -> T:
        step = self._step or self._begin_step()
        if not step.done():
            if step.get_loop() is not asyncio.get_running_loop():
                raise wrong_loop()
            async with nullcontext() if self._keeps_turn else without_write_lock():
                await asyncio.wait({step})
        self._step = None
        if self._is_closed:
            raise StopAsyncIteration
        return step.result()

    def _begin_step(self) -> asyncio.Task[T]:
        if self._context is None:
            self._context = copy_context()
        loop, work = asyncio.get_running_loop(), _next_item(self._generator)
        # Eager, so that an item that is ready costs no turn of the loop.
        self._step = asyncio.Task(work, loop=loop, context=self._context, eager_start=True)
        if not self._step.done():
            self._step.add_done_callback(_mark_retrieved)
        return self._step

    async def _release(self) -> None:
        if self._step is not None and self._step.cancel():
            await asyncio.wait({self._step})
        if self._context is not None:
            await asyncio.create_task(_close(self._generator), context=self._context)

    def __del__(self) -> None:
        # The garbage collector may run in any thread.
        if self._step is not None and not (loop := self._step.get_loop()).is_closed():
            loop.call_soon_threadsafe(self._step.cancel)


async def _next_item[T](generator: AsyncGenerator[T]) -> T:
    """Await the generator's next item.

    This is not a method, so that a waiting task holds no reference to an abandoned stream.
    """
    return await anext(generator)


async def _close(generator: AsyncGenerator[Any]) -> None:
    await generator.aclose()


def _mark_retrieved(step: asyncio.Task[Any]) -> None:
    """Keep asyncio from logging the end of a stream whose reader never comes back."""
    if not step.cancelled():
        step.exception()
