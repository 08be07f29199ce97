"""An event loop for whole nodes that repeats a run from its seed, and skips idle time.

Sockets, files and SQLite stay real. The seed gives all entropy and the date. What a thread would do
is done in place, and its result comes in a later turn of the loop. The clock jumps to the next
timer when there is nothing to do. So a test takes no longer than its processor time, no pause of
the product is shortened, and a busy machine changes nothing.
"""

from __future__ import annotations

import asyncio
import gc
import random
import selectors
import time
from concurrent.futures import Future, ThreadPoolExecutor
from functools import cache

import aiosqlite.core
import pytest
from nacl import bindings

from p2pmed.aio.clock import SystemEntropy
from p2pmed.identity import sealing
from p2pmed.testing.seeded_wrap import SeededWrapper

TURN_NS = 20_000
"""What one turn of the loop takes, so that a task which never rests does not stop the clock."""
FIRST_DAY_S, DAY_S = 1_796_601_600, 86_400
"""A run begins within a week from 7 December 2026."""


class SkippingSelector(selectors.DefaultSelector):
    def __init__(self, wall_s, slack_ms):
        super().__init__()
        self.slack_ns = slack_ms * 1_000_000
        self.now_ns = DAY_S * 10**9
        self.wall_offset_ns = wall_s * 10**9 - self.now_ns

    def select(self, timeout=None):
        self.now_ns += TURN_NS
        if (events := super().select(0)) or timeout == 0:
            return events
        if timeout is None:
            return super().select()
        self.now_ns += max(int(timeout * 1e9), self.slack_ns)
        return []


def _settle(future, work):
    try:
        result = work()
    except Exception as error:
        future.set_exception(error)
    else:
        future.set_result(result)
    return future


class _InPlaceQueue:
    """Does the work that aiosqlite queues for its thread, which ends at once."""

    def get(self):
        return None, lambda: aiosqlite.core._STOP_RUNNING_SENTINEL

    def put_nowait(self, job):
        waiting, work = job
        done = _settle(Future(), work)
        if waiting is not None:
            asyncio.futures._chain_future(done, waiting)


def _replace_threads(patch):
    def submit(pool, work, /, *given, **named):
        return _settle(Future(), lambda: work(*given, **named))

    patch.setattr(ThreadPoolExecutor, "submit", submit)
    patch.setattr(aiosqlite.core, "SimpleQueue", _InPlaceQueue)


def _replace_clocks(patch, selector):
    for name in ("monotonic", "perf_counter"):
        patch.setattr(time, f"{name}_ns", lambda: selector.now_ns)
        patch.setattr(time, name, lambda: selector.now_ns / 1e9)
    patch.setattr(time, "time_ns", lambda: selector.now_ns + selector.wall_offset_ns)
    patch.setattr(time, "time", lambda: time.time_ns() / 1e9)


def _share_work(patch):
    """Nodes in one process compute pure functions once, and collect no garbage when they lock."""
    for name in ("crypto_sign_open", "crypto_core_ed25519_is_valid_point"):
        patch.setattr(bindings, name, cache(getattr(bindings, name)))
    derive_all = cache(sealing.derive_all)
    patch.setattr(sealing, "derive_all", lambda key, uses: [*derive_all(key, tuple(uses))])
    patch.setattr(gc, "collect", lambda generation=2: 0)


def run(main, seed, *, slack_ms=0):
    """Run ``main(move_wall)``; ``move_wall(ms)`` moves the date, and no timer.

    A timer may be ``slack_ms`` late, as on a real system, so that several share one wake-up.
    """
    dice = random.Random(f"{seed}/machine")
    selector = SkippingSelector(FIRST_DAY_S + dice.randrange(7 * DAY_S), slack_ms)

    def move_wall(ms):
        selector.wall_offset_ns += ms * 1_000_000

    loop = asyncio.SelectorEventLoop(selector)
    with pytest.MonkeyPatch.context() as patch, asyncio.Runner(loop_factory=lambda: loop) as runner:
        patch.setattr(random, "_urandom", dice.randbytes)  # the source of ``secrets``
        patch.setattr(sealing.HpkeWrapper, "wrap", SeededWrapper(SystemEntropy()).wrap)
        # Closing the loop waits for a real thread, which the jumping clock would outrun.
        patch.setattr(asyncio.constants, "THREAD_JOIN_TIMEOUT", None)
        _replace_threads(patch)
        _replace_clocks(patch, selector)
        _share_work(patch)
        gc.disable()
        try:
            return runner.run(main(move_wall))
        finally:
            gc.enable()
