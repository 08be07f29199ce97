"""Lets a node's operations take turns from their checks to their writes.

A turn is exclusive, or shared by operations on different subjects, so that those share a flush.
It takes up to three locks, always in this order: its subject's, the node's, and that of a
named resource, which shared turns have in common.
Nested operations run in their caller's turn. See ``docs/develop/turns.md``.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager, nullcontext
from weakref import WeakValueDictionary

from p2pmed.request import changed_request, current_request


class _SharedLock:
    """A readers-writer lock that serves in the order of arrival."""

    def __init__(self) -> None:
        self._holders, self._is_shared = 0, False
        self._waiting: deque[tuple[asyncio.Future[None], bool]] = deque()

    async def acquire(self, *, shared: bool = False) -> None:
        admitted = asyncio.get_running_loop().create_future()
        self._waiting.append((admitted, shared))
        self._admit()
        try:
            await admitted
        except asyncio.CancelledError:
            if admitted.cancelled():
                self._admit()  # those behind it may have waited only for it
            else:
                self.release()
            raise

    def release(self) -> None:
        self._holders -= 1
        self._admit()

    def _admit(self) -> None:
        while self._waiting:
            admitted, shared = self._waiting[0]
            if not admitted.cancelled():
                if self._holders and not (shared and self._is_shared):
                    return
                self._holders, self._is_shared = self._holders + 1, shared
                admitted.set_result(None)
            self._waiting.popleft()


class WriteLock:
    """The locks of one running operation. Only its own task takes or releases them."""

    def __init__(
        self, write_locks: WriteLocks, subject: _SharedLock, resource: _SharedLock, *, shared: bool
    ) -> None:
        self.turns, self.task, self.is_shared = write_locks, asyncio.current_task(), shared
        self.subject, self.keeps_resource = subject, False
        self._locks = subject, write_locks.node, resource
        self.held = 0
        """How many of its locks it has, from the first on."""
        self.kept_in_waits = _SUBJECT
        self.asked: set[Hashable] = set()

    async def hold(self, count: int) -> None:
        while self.held < count:
            lock = self._locks[self.held]
            await lock.acquire(shared=self.is_shared and lock is self.turns.node)
            self.held += 1

    def keep_only(self, count: int) -> None:
        while self.held > count:
            self.held -= 1
            self._locks[self.held].release()

    @asynccontextmanager
    async def paused(self, kept: int) -> AsyncIterator[None]:
        held, cancelled = self.held, None
        self.keep_only(kept)
        try:
            yield
        finally:
            # An operation may catch its own timeout, and must not go on without its turn.
            while self.held < held:
                try:
                    await self.hold(held)
                except asyncio.CancelledError as error:
                    cancelled = error
            if cancelled:
                raise cancelled


_NOTHING, _SUBJECT, _NODE, _RESOURCE = range(4)


class WriteLocks:
    """Gives one node's operations their turns."""

    def __init__(self) -> None:
        self.node = _SharedLock()
        self._by_key: WeakValueDictionary[Hashable, _SharedLock] = WeakValueDictionary()

    @property
    def is_nested(self) -> bool:
        """Whether the caller runs in a turn of this node already."""
        write_lock = current_request().turn
        return write_lock is not None and write_lock.turns is self and write_lock.task is not None

    def holds_lock_of(self, key: Hashable) -> bool:
        """Whether the caller runs in the turn of the subject with this ``key``."""
        write_lock = current_request().turn
        return (
            write_lock is not None
            and self.is_nested
            and write_lock.subject is self._by_key.get(key)
        )

    @asynccontextmanager
    async def turn(
        self,
        subject: Callable[[], Awaitable[bytes]] | None = None,
        *,
        shared: bool = False,
        resource: str = "",
    ) -> AsyncIterator[None]:
        """Run a block in a turn. ``subject`` gives the id of what it is about."""
        if self.is_nested:
            if not shared:  # its caller may run beside others, and it may not
                await hold_resource(to_the_end=True)
            yield
            return
        while True:
            key = await subject() if subject else object()
            write_lock = WriteLock(self, self._lock_of(key), self._lock_of(resource), shared=shared)
            try:
                await write_lock.hold(_NODE)
                # Two subjects may have become one while it waited.
                if subject is None or key == await subject():
                    with changed_request(turn=write_lock):
                        yield
                    return
            finally:
                write_lock.keep_only(_NOTHING)
                write_lock.task = None  # tasks that outlive it take turns of their own

    @asynccontextmanager
    async def long_work(self, key: Hashable) -> AsyncIterator[None]:
        """Run a block without a turn, after earlier blocks of the same ``key``."""
        lock = self._lock_of(object() if self.is_nested else key)
        await lock.acquire()
        try:
            yield
        finally:
            lock.release()

    def _lock_of(self, key: Hashable) -> _SharedLock:
        return self._by_key.setdefault(key, _SharedLock())


def _own_write_lock() -> WriteLock | None:
    write_lock: WriteLock | None = current_request().turn
    return (
        write_lock if write_lock is not None and write_lock.task is asyncio.current_task() else None
    )


def without_write_lock() -> AbstractAsyncContextManager[None]:
    """Let other operations run while a block waits, as for a peer. Check again afterwards.

    Only those that name the same subject go on waiting, but see ``requesting_once``.
    """
    return (
        write_lock.paused(write_lock.kept_in_waits)
        if (write_lock := _own_write_lock())
        else nullcontext()
    )


@contextmanager
def requesting_once(question: Hashable) -> Iterator[bool]:
    """Let the subject's other calls run too, while a block waits for a peer's answer.

    It yields whether ``question`` is new in this turn. Otherwise the block must not ask again:
    checks may rest on what was read after the first time.
    """
    if (write_lock := _own_write_lock()) is None:
        yield True
        return
    is_new, write_lock.kept_in_waits = question not in write_lock.asked, _NOTHING
    write_lock.asked.add(question)
    try:
        yield is_new
    finally:
        write_lock.kept_in_waits = _SUBJECT


async def hold_resource(*, to_the_end: bool = False) -> None:
    """Keep other turns from this turn's resource, until its entries are staged."""
    if write_lock := _own_write_lock():
        write_lock.keeps_resource |= to_the_end
        await write_lock.hold(_RESOURCE)


def resource_release() -> Callable[[], None]:
    """Return the function that ends ``hold_resource``; the step that stages them calls it."""
    write_lock = _own_write_lock()

    def release() -> None:
        if write_lock and not write_lock.keeps_resource:
            write_lock.keep_only(_NODE)

    return release


class WorkLock:
    """A lock whose holder may call operations or wait for peers.

    Whoever waits for it gives up the turn, which the holder may need in order to finish.
    """

    def __init__(self) -> None:
        self._lock, self._users = asyncio.Lock(), 0

    async def __aenter__(self) -> None:
        write_lock, is_held = _own_write_lock() if self._users else None, False
        self._users += 1
        try:
            async with write_lock.paused(_NOTHING) if write_lock else nullcontext():
                is_held = await self._lock.acquire()
        except BaseException:
            self._users -= 1
            if is_held:
                self._lock.release()
            raise

    async def __aexit__(self, *_: object) -> None:
        self._users -= 1
        self._lock.release()
