"""``NodeThread``: a node on an event loop of its own, for programs without asyncio."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, suppress
from typing import TYPE_CHECKING, Any, Self, TypeVar

from p2pmed.errors import Closed

if TYPE_CHECKING:
    from p2pmed.node.node import Node

T = TypeVar("T")


class NodeThread[NodeT: Node = Any]:
    """Runs ``join(...)`` or ``open_node(...)`` in a background thread, until ``close``.

    It returns when the node is open, and raises what opening it raises. Any thread may use it.
    """

    def __init__(self, opening: AbstractAsyncContextManager[NodeT]) -> None:
        opened: Future[NodeT] = Future()
        self._process, self._closing = os.getpid(), asyncio.Event()
        self._thread = threading.Thread(
            target=lambda: asyncio.run(self._serve(opening, opened)), name="p2pmed", daemon=True
        )
        self._thread.start()
        self.node = opened.result()
        """Use it through ``run`` and ``call``; only ``node.machine`` is safe in other threads."""

    async def _serve(
        self, opening: AbstractAsyncContextManager[NodeT], opened: Future[NodeT]
    ) -> None:
        self._loop = asyncio.get_running_loop()
        try:
            async with opening as node:
                opened.set_result(node)
                await self._closing.wait()
        except BaseException as error:
            if opened.done():
                raise
            opened.set_exception(error)

    def run(self, awaitable: Awaitable[T], *, timeout: float | None = None) -> T:
        """Await something on the node's loop, and return its result. Raises ``TimeoutError``."""
        if os.getpid() != self._process or not self._thread.is_alive():
            if asyncio.iscoroutine(awaitable):
                awaitable.close()
            raise Closed(
                "the node is closed", hint="after a fork, each process needs a node of its own"
            )
        limited = asyncio.wait_for(awaitable, timeout)
        return asyncio.run_coroutine_threadsafe(limited, self._loop).result()

    def call(self, function: Callable[[], T]) -> T:
        """Call a plain function, such as ``node.status``, on the node's loop."""

        async def called() -> T:
            return function()

        return self.run(called())

    def close(self) -> None:
        """Close the node, and wait until it has stopped."""
        if os.getpid() == self._process:
            with suppress(RuntimeError):  # closed before
                self._loop.call_soon_threadsafe(self._closing.set)
            self._thread.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
