"""Wait for a condition of a running node without polling, and without losing a wake-up.

A core changes only in a step, and its shell announces after every run of steps. An announcement
names nothing: each waiter checks its own condition again. So nobody has to remember which step
matters to whom. Two rules remain:

- Code that changes such a condition outside a step calls ``announce``.
- A condition compares times by ``is_past``, which makes that moment a change too.
"""

from __future__ import annotations

import asyncio
import math
import threading
from collections.abc import AsyncIterator, Callable
from typing import Final

from p2pmed.aio.write_locks import without_write_lock
from p2pmed.errors import wrong_loop

__all__ = ["Changes"]

LOOK_S: Final = 0.1


class Changes:
    """Notifies waiting asyncio tasks that a node's state may have changed.

    Use it only in that node's event loop.
    """

    def __init__(self) -> None:
        self.count = 0
        """Announcements so far. Read it before checking a condition, and pass it to ``after``."""
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()
        self._waiting: dict[asyncio.Future[None], None] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf

    def must_be_own_thread(self) -> None:
        """Raise ``LocalProtocolError`` in another thread than the node's."""
        if threading.get_ident() != self._thread:
            raise wrong_loop()

    def must_be_own_loop(self) -> None:
        """Raise ``LocalProtocolError`` on another event loop, where nothing would end a wait."""
        if asyncio.get_running_loop() is not self._loop:
            raise wrong_loop()

    def announce(self) -> None:
        """Wake all waiters, because something may have changed."""
        self.count += 1
        if self._waiting:
            waiting, self._waiting = self._waiting, {}
            for future in waiting:
                if not future.done():
                    future.set_result(None)

    def is_past(self, moment: float) -> bool:
        """Whether the loop's clock has reached ``moment``; if not, set a timer to wake waiters."""
        if self._loop.time() >= moment:
            return True
        # One timer will do: whoever it wakes too early asks again.
        if moment < self._timer_at:
            if self._timer is not None:
                self._timer.cancel()
            self._timer, self._timer_at = self._loop.call_at(moment, self._on_timer), moment
        return False

    def _on_timer(self) -> None:
        self._timer, self._timer_at = None, math.inf
        self.announce()

    async def after(self, seen: int) -> None:
        """Wait for the next state change, unless the change counter is already past ``seen``."""
        if self.count == seen:
            self.must_be_own_loop()
            future = self._loop.create_future()
            self._waiting[future] = None
            try:
                await future
            finally:
                self._waiting.pop(future, None)

    async def until(self, holds: Callable[[], object], seconds: float = math.inf) -> bool:
        """Wait until ``holds()`` is true, or ``seconds`` have passed; returns whether it is."""
        end = self._loop.time() + seconds
        if holds():
            return True
        async with without_write_lock():
            while not self.is_past(end):
                await self.after(self.count)
                if holds():
                    return True
        return False

    async def eventually(self, holds: Callable[[], object]) -> None:
        """Wait in a background task until ``holds()`` is true, checking every ``LOOK_S`` at most.

        A task that wakes after every step slows each write down.
        """
        async for _ in self.rounds(LOOK_S):
            if holds():
                return

    def rounds(self, pause_s: float) -> AsyncIterator[None]:
        """Yield now and after each state change, with at least ``pause_s`` between two yields.

        For a job that is too costly to run after every step. A change during a round or a pause
        brings another round.
        """
        return _Rounds(self, pause_s)


class _Rounds(AsyncIterator[None]):
    """An endless iterator; a generator would have to be closed by whoever leaves its loop."""

    def __init__(self, changes: Changes, pause_s: float) -> None:
        self._changes, self._pause_s = changes, pause_s
        self._seen: int | None = None

    async def __anext__(self) -> None:
        if self._seen is not None:
            await asyncio.sleep(self._pause_s)
            await self._changes.after(self._seen)
        self._seen = self._changes.count
