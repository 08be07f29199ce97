"""Signature checks off the loop: libsodium releases the interpreter lock while it works.

Few checks are done in place (threads would fight the loop for the lock); many go to threads,
in chunks, so that two cores share them. A long run of them, as in a catch-up, goes to a process
(``checker.py``) until there is a pause; where none can be had, or it fails, threads do the work.
Answers come in the order of the questions: entries of one log that are checked apart still connect.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.ledger.intake import SignatureCheck
from p2pmed.wire import cose

if TYPE_CHECKING:
    from p2pmed.aio.checker import Checker

log = logging.getLogger(__name__)

IN_PLACE_MAX: Final = 64
"""About 4 ms, one slice of the driver. In threads they cost a third more processor time."""
CHUNK: Final = 64
THREADS: Final = 2
LONG_RUN: Final = 8_192
"""Checks without a pause after which a process is started: they cost three times its start."""
PAUSE_S: Final = 5.0

Answers: TypeAlias = tuple[bool, ...]


class Verifier:
    """``check`` answers through a callback in the event loop; ``close`` waits for the threads.

    ``failed`` is told of an error of ours: an answer will never come. Without ``process`` none is
    started.
    """

    def __init__(
        self, failed: Callable[[BaseException], None] = lambda error: None, *, process: bool = True
    ) -> None:
        self._failed = failed
        self._pool = ThreadPoolExecutor(THREADS, thread_name_prefix="p2pmed-verify")
        self._requested: deque[tuple[list[asyncio.Future[Answers]], Callable[[Answers], None]]]
        self._requested = deque()
        self._beside = _Beside(process and (os.cpu_count() or 1) > 1)
        self._run = 0
        """Checks since the last pause."""
        self._pause: asyncio.TimerHandle | None = None

    def check(self, checks: Sequence[SignatureCheck], then: Callable[[Answers], None]) -> None:
        """Check all; ``then`` is called with the answers in their order."""
        if len(checks) <= IN_PLACE_MAX and not self._requested:
            then(_verify(checks))
            return
        loop = asyncio.get_running_loop()
        self._count(len(checks))
        if self._beside.is_ready:
            parts = [loop.run_in_executor(self._beside.thread, self._beside.verify, checks)]
        else:
            chunks = [checks[at : at + CHUNK] for at in range(0, len(checks) or 1, CHUNK)]
            parts = [loop.run_in_executor(self._pool, _verify, chunk) for chunk in chunks]
        self._requested.append((parts, then))
        for part in parts:
            part.add_done_callback(self._answer)

    def _answer(self, _: object) -> None:
        while self._requested and all(part.done() for part in self._requested[0][0]):
            parts, then = self._requested.popleft()
            try:
                then(tuple(answer for part in parts for answer in part.result()))
            except BaseException as error:  # ours, whatever it is: the node stops over it
                self._failed(error)
                if isinstance(error, KeyboardInterrupt | SystemExit):
                    raise

    def _count(self, checks: int) -> None:
        if self._pause is None:
            self._look_for_pause(-1)
        if self._run < LONG_RUN <= self._run + checks:
            self._beside.thread.submit(self._beside.start)
        self._run += checks

    def _look_for_pause(self, run_before: int) -> None:
        if self._run == run_before:
            if self._run >= LONG_RUN:
                self._beside.thread.submit(self._beside.stop)
            self._run, self._pause = 0, None
        else:
            loop = asyncio.get_running_loop()
            self._pause = loop.call_later(PAUSE_S, self._look_for_pause, self._run)

    async def close(self) -> None:
        """Drop what is waiting; end the threads and the process."""
        pause, self._pause = self._pause, None
        if pause is not None:
            pause.cancel()
        while self._requested:
            for part in self._requested.popleft()[0]:
                part.cancel()
        self._pool.shutdown(wait=False, cancel_futures=True)
        try:
            if pause is not None:  # else there is no process, or it was told to end
                ended = self._beside.thread.submit(self._beside.stop)
                await asyncio.shield(asyncio.wrap_future(ended))
        finally:
            self._beside.thread.shutdown(wait=False)
            self._pool.shutdown(wait=True)


class _Beside:
    """The process, if there is one. The methods block, and are called on ``thread``."""

    def __init__(self, is_possible: bool) -> None:
        self.thread = ThreadPoolExecutor(1, thread_name_prefix="p2pmed-checker")
        self._checker: Checker | None = None
        self._is_possible = is_possible

    @property
    def is_ready(self) -> bool:
        return self._checker is not None

    def start(self) -> None:
        from p2pmed.aio.checker import Checker

        try:
            self._checker = Checker() if self._is_possible else None
        except OSError as error:
            self._give_up(error)

    def verify(self, checks: Sequence[SignatureCheck]) -> Answers:
        if self._checker is not None:
            try:
                return self._checker.verify(checks)
            except OSError as error:
                self._give_up(error)
        return _verify(checks)

    def _give_up(self, error: OSError) -> None:
        log.info("signatures are checked in threads, not in a process: %s", type(error).__name__)
        self._is_possible = False
        self.stop()

    def stop(self) -> None:
        checker, self._checker = self._checker, None
        if checker is not None:
            checker.close()


def _verify(checks: Sequence[SignatureCheck]) -> Answers:
    return tuple(cose.verify(*check) for check in checks)
