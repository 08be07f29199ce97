"""Group commit: many engines ask for a flush, one flush answers all that asked before it.

Rule: one commit at a time. Whoever asks while one runs goes with the next, so the batch
grows by itself under load and a lone request is committed at once; there is no timer.

Knows no disk: ``commit`` is any coroutine function that makes durable what was staged
before it was called. ``spec/storage.md``, section 3.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from p2pmed.aio.eager import begin_now
from p2pmed.errors import StorageError


class Committer:
    """Answers tokens after the flush that covers them; ``run`` it in the driver's group."""

    def __init__(
        self,
        commit: Callable[[], Awaitable[object]],
        *,
        persisted: Callable[[Sequence[int]], None],
        failed: Callable[[StorageError], None],
    ) -> None:
        self._commit = commit
        self._persisted = persisted
        self._failed = failed
        self._requested: list[int] = []
        self._wake = asyncio.Event()
        self._is_idle = False
        """Whether ``run`` waits, and no commit is under way."""
        self._rest: Awaitable[None] | None = None
        """Of a commit that ``begin`` could not finish."""
        self._stopping = False
        self._broken = False

    @property
    def waiting(self) -> int:
        """Tokens that no commit has taken yet."""
        return len(self._requested)

    def request(self, token: int, *, is_held: bool = False) -> None:
        """Ask that what is staged now be durable; never waits. If held, ``begin`` must follow.

        After a failure the token is dropped: nothing is reported durable any more.
        """
        if not self._broken:
            self._requested.append(token)
            if not is_held:
                self._wake.set()

    def begin(self, *, at_once: bool = False) -> None:
        """Begin the commit that was asked for; ``at_once`` in the caller's turn of the loop."""
        if at_once and self._is_idle:
            self._rest = begin_now(self._commit_requested())
            self._is_idle = self._rest is None
        if self._requested or self._rest or self._broken:
            self._wake.set()

    def stop(self) -> None:
        """Let ``run`` return once all that was asked for is answered."""
        self._stopping = True
        self._wake.set()

    async def run(self) -> None:
        """Commit until ``stop`` or the first ``StorageError``, which goes to ``failed``.

        Tokens are reported in the order of asking, each once. Cancelling leaves the tokens
        of the running commit unanswered, though it may succeed.
        """
        while True:
            self._is_idle = True
            try:
                await self._wake.wait()
            finally:
                self._is_idle = False
            self._wake.clear()
            rest, self._rest = self._rest, None
            await (rest or self._commit_requested())
            if self._stopping or self._broken:
                return

    async def _commit_requested(self) -> None:
        while self._requested:
            tokens, self._requested = self._requested, []
            try:
                await self._commit()
            except StorageError as error:
                self._broken = True
                self._requested.clear()
                self._failed(error)
                return
            self._persisted(tokens)
