"""The one loop that drives a core: asks the clock before the queue, carries effects out in order.

One wake-up takes all events that wait; sockets and the disk get what they caused when it is over,
so one frame for each peer and one commit. A flood of events must not starve a deadline, so the
deadline is looked at before an event, once in each millisecond (no clock here is finer); and must
not starve the rest of the program, so the loop is given back after ``SLICE_MS``. Nor must a
deadline that stays due starve events, so they take turns.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from p2pmed.aio.inbox import Inbox
from p2pmed.engine import DeadlineReached, Engine, Instant
from p2pmed.world import Clock

SLICE_MS: Final = 4
"""Longest run before other tasks get their turn: an answer that crosses three of them, in the
middle of a flood, waits for each."""


class Driver[EventT, EffectT]:
    """Feeds one engine; ``perform`` carries an effect out and never waits.

    ``eased`` is called when the loop is given back and when nothing is left to do: what was held
    back while ``is_stepping`` leaves then, and may bring further events. ``failed`` is awaited when
    the engine or an effect raised, while events wait: it returns if the engine can go on, or
    raises.
    """

    def __init__(
        self,
        engine: Engine[EventT | DeadlineReached, EffectT],
        *,
        clock: Clock,
        perform: Callable[[EffectT], None],
        eased: Callable[[], None] = lambda: None,
        failed: Callable[[Exception], Awaitable[None]] | None = None,
        inbox: Inbox[EventT] | None = None,
    ) -> None:
        self._engine = engine
        self._clock = clock
        self._perform = perform
        self._eased = eased
        self._failed = failed
        self.inbox: Inbox[EventT] = Inbox() if inbox is None else inbox
        self.is_stepping = False
        """Whether ``eased`` or ``failed`` will be called before any other task runs."""
        self._slice_end = 0
        self._asleep: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = 0

    def put(self, event: EventT, peer: bytes | None = None, size: int = 0) -> None:
        """Queue an event, of ``peer`` or of our own; from the loop's own thread."""
        self.inbox.put(event, peer, size)
        if self._asleep is not None:
            self._wake()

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
                self.is_stepping = False
                if self._failed is None:
                    raise
                await self._failed(error)
            finally:
                self.is_stepping = False
                self._stop_timer()

    async def _drive(self) -> None:
        clock, engine, inbox, perform = self._clock.now, self._engine, self.inbox, self._perform
        now = self._resume()
        asked_at, was_due = None, False
        while True:
            if was_due and inbox.count:
                asked_at = now
            elif now != asked_at or not inbox.count:  # nothing is due before the clock moves
                deadline = engine.deadline
                while not inbox.count and (deadline is None or deadline > now):
                    now = await self._rest(deadline)
                    if not inbox.count:  # its owner may have stepped the engine meanwhile
                        deadline = engine.deadline
                asked_at = now if deadline is None or deadline > now else None
            was_due = asked_at is None
            for effect in engine.step(DeadlineReached() if was_due else inbox.take(), now):
                perform(effect)
            if (now := clock()) >= self._slice_end:
                self._ease()
                await asyncio.sleep(0)
                now = self._resume()

    async def _rest(self, deadline: int | None) -> Instant:
        """Wait for an event or the deadline, and return the time then."""
        self._ease()
        now = self._clock.now()
        if not self.inbox.count:
            self._asleep = asyncio.get_running_loop().create_future()
            self._wake_at(deadline, now)
            await self._asleep
        elif now < self._slice_end:  # the answer to a quick commit
            self.is_stepping = True
            return now
        else:
            await asyncio.sleep(0)
        return self._resume()

    def _ease(self) -> None:
        self.is_stepping = False
        self._eased()

    def _resume(self) -> Instant:
        now = self._clock.now()
        self.is_stepping, self._slice_end = True, now + SLICE_MS
        return now

    def _wake(self) -> None:
        asleep, self._asleep = self._asleep, None
        if asleep is not None and not asleep.done():
            asleep.set_result(None)

    def _wake_at(self, deadline: int | None, now: int) -> None:
        """One timer, moved only to be earlier: most deadlines move on before they come."""
        if deadline is not None and (self._timer is None or deadline < self._timer_at):
            self._stop_timer()
            self._timer_at = deadline
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later((deadline - now) / 1_000, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = None
        self._wake()

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
