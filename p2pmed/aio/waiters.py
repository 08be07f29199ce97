"""The tasks that wait for a transaction to be replicated, final or anchored.

A wait costs one future, kept by author log and resolved when that log's frontier passes.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable

from p2pmed.aio.write_locks import without_write_lock
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.request import current_request
from p2pmed.values import Value


class _Wait(Value):
    seq: int
    answered: Callable[[], bool]


class Waiters:
    """Futures by author log, each waiting until a question about its seq is answered yes.

    Those that wait for copies are kept apart from those that wait for a ledger, and a question
    is asked again only when the news has reached its seq: thousands may wait at once.
    """

    def __init__(self) -> None:
        self._waiting: dict[tuple[LogKey, bool], dict[asyncio.Future[None], _Wait]] = {}
        self._failed: BaseException | None = None

    async def until(
        self,
        entry: Entry,
        answered: Callable[[], bool],
        seconds: float | None,
        *,
        copies: bool = False,
    ) -> None:
        """Wait until ``answered()``; asked again whenever ``moved`` tells of ``entry``.

        Raises ``TimeoutError``, or what stopped the node.
        """
        if answered():
            return
        if self._failed is not None:
            raise self._failed  # nothing moves any more
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        key = entry.log_key, copies
        waiting = self._waiting.setdefault(key, {})
        waiting[future] = _Wait(entry.seq, answered)
        try:
            if (
                seconds is None and current_request().turn is None
            ):  # the usual case, which must be quick
                await future
            else:
                async with without_write_lock(), asyncio.timeout(seconds):
                    await future
        finally:
            del waiting[future]
            if not waiting:
                del self._waiting[key]

    def moved(self, log_key: LogKey, next_seq: int, *, copies: bool = False) -> None:
        """A ledger has ordered this log below ``next_seq``, or with ``copies`` a peer holds it."""
        for future, wait in self._waiting.get((log_key, copies), {}).items():
            if wait.seq < next_seq and not future.done() and wait.answered():
                future.set_result(None)

    def moved_all(self) -> None:
        """Anything may have changed."""
        for log_key, copies in self._waiting:
            self.moved(log_key, sys.maxsize, copies=copies)

    def fail(self, error: BaseException) -> None:
        """The node stops: everybody who waits is told, and whoever will."""
        self._failed = self._failed or error
        for waiting in self._waiting.values():
            for future in waiting:
                if not future.done():
                    future.set_exception(error)
