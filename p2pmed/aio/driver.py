"""The one loop that drives a core: asks the clock before the queue, carries effects out in order.

A flood of events must not starve a deadline, so the deadline is looked at before an event, once
in each millisecond (no clock here is finer, and asking costs as much as a short step); and must
not starve the rest of the program, so the loop is given back after ``SLICE_MS``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Final, Generic, TypeVar

from p2pmed.aio.inbox import Inbox
from p2pmed.engine import DeadlineReached, Engine
from p2pmed.world import Clock

EventT = TypeVar("EventT")
EffectT = TypeVar("EffectT")

SLICE_MS: Final = 4
"""Longest run before other tasks get their turn: an answer that crosses three of them, in the
middle of a flood, waits for each."""


class Driver(Generic[EventT, EffectT]):
    """Feeds one engine; ``perform`` carries an effect out and never waits.

    ``eased`` is called when the loop is given back and when nothing is left to do: whoever holds
    back events while ``inbox`` is full may look again. ``failed`` is awaited when the engine or
    an effect raised, while events wait: it returns if the engine can go on, or raises.
    """

    def __init__(
        self,
        engine: Engine[EventT | DeadlineReached, EffectT],
        *,
        clock: Clock,
        perform: Callable[[EffectT], None],
        eased: Callable[[], None] = lambda: None,
        failed: Callable[[Exception], Awaitable[None]] | None = None,
    ) -> None:
        self._engine = engine
        self._clock = clock
        self._perform = perform
        self._eased = eased
        self._failed = failed
        self.inbox: Inbox[EventT] = Inbox()
        self._wake = asyncio.Event()

    def put(self, event: EventT, peer: bytes | None = None, size: int = 0) -> None:
        """Queue an event, of ``peer`` or of our own; from the loop's own thread."""
        self.inbox.put(event, peer, size)
        self._wake.set()

    def carry_out(self, effects: Sequence[EffectT]) -> None:
        """Perform effects that did not come from an event (a start)."""
        for effect in effects:
            self._perform(effect)

    async def run(self) -> None:
        """Drive until cancelled, or until an error that ``failed`` does not forgive."""
        while True:
            try:
                await self._drive()
            except Exception as error:  # whatever a step raised: ``failed`` judges it
                if self._failed is None:
                    raise
                await self._failed(error)

    async def _drive(self) -> None:
        clock, engine = self._clock, self._engine
        slice_end = clock.now() + SLICE_MS
        asked_at = deadline = None
        waited = False  # after the last step: the deadline is still that
        while True:
            now = clock.now()
            if self.inbox and now == asked_at:  # nothing is due before the clock moves
                self.carry_out(engine.step(self.inbox.take(), now))
                continue
            deadline, waited = deadline if waited else engine.deadline, False
            if deadline is not None and deadline <= now:
                self.carry_out(engine.step(DeadlineReached(), now))
            elif self.inbox:
                asked_at = now
                self.carry_out(engine.step(self.inbox.take(), now))
            else:
                self._eased()
                await self._wait(None if deadline is None else (deadline - now) / 1_000)
                waited = True
                slice_end = clock.now() + SLICE_MS
                continue
            if clock.now() >= slice_end:
                self._eased()
                await asyncio.sleep(0)
                slice_end = clock.now() + SLICE_MS

    async def _wait(self, seconds: float | None) -> None:
        self._wake.clear()
        loop = asyncio.get_running_loop()
        timer = None if seconds is None else loop.call_later(seconds, self._wake.set)
        try:
            await self._wake.wait()
        finally:
            if timer is not None:
                timer.cancel()
