"""For whom a task works, and in whose name it writes: ``node.sessions``.

Rule of this file: one person has the device at a time, and tasks take time. What somebody asked for
is never carried on in the name of whoever comes next.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Final

from p2pmed.errors import Locked
from p2pmed.medical.record.vault.messages import Begun

HINT: Final = "a staff member must unlock it: `p2pmed unlock`"
HURRY_S: Final = 1.0
"""A page that takes longer waits for something, perhaps for the very work that gives way."""

_unattended: ContextVar[bool] = ContextVar("unattended", default=False)
_acting: ContextVar[bytes | None] = ContextVar("acting", default=None)
_served: ContextVar[bytes] = ContextVar("served", default=b"")


class Tasks:
    """What ``node.sessions`` knows of the task that asks."""

    def __init__(self) -> None:
        self._begun: Begun | None = None
        """Whoever is at the device."""
        self._hurrying: dict[object, tuple[asyncio.Future[None], float]] = {}
        """For each task that makes a page: its completion, and when long work stops waiting."""

    @property
    def actor(self) -> bytes:
        """The key of the person to whom new transactions are attributed; empty for nobody.

        Raises ``Locked`` if the task was ``serving`` somebody else.
        """
        begun = self._begun
        if begun is None or _unattended.get():
            return b""
        self.refuse_another()
        if (acting := _acting.get()) is not None:
            return acting
        return b"" if begun.anonymous else begun.person

    @property
    def person(self) -> bytes:
        """The key of the person who is signed in, ``keeper`` included; empty while locked."""
        return self._begun.person if self._begun else b""

    @property
    def is_attended(self) -> bool:
        """Whether this task serves a person's request, rather than background work."""
        return not _unattended.get()

    @contextlib.contextmanager
    def unattended(self) -> Iterator[None]:
        """Attribute what this task writes in the block to the device, and to no person."""
        token = _unattended.set(True)
        try:
            yield
        finally:
            _unattended.reset(token)

    @contextlib.contextmanager
    def acting(self, person: bytes) -> Iterator[None]:
        """Attribute what this task does in the block to ``person`` (a key; empty for the device).

        Raises ``Locked`` unless that person, or the home's own keeper, has the node unlocked: what
        it reads is open by their keys.
        """
        begun = self._begun
        if person and not (begun and (begun.anonymous or begun.person == person)):
            raise Locked("the person in whose name this is done has not unlocked it", hint=HINT)
        token = _acting.set(person)
        try:
            with self.serving():
                yield
        finally:
            _acting.reset(token)

    @contextlib.contextmanager
    def serving(self) -> Iterator[None]:
        """Bind this task to the person who is signed in.

        Once somebody else signs in, it can no longer read or write in that person's name
        (``Locked``).
        """
        token = _served.set(self._begun.person if self._begun else b"")
        try:
            yield
        finally:
            _served.reset(token)

    @contextlib.contextmanager
    def hurrying(self) -> Iterator[None]:
        """Give this block priority over background work, because somebody waits at a screen."""
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        ended: asyncio.Future[None] = loop.create_future()
        self._hurrying[task] = ended, loop.time() + HURRY_S
        try:
            yield
        finally:
            del self._hurrying[task]
            ended.set_result(None)

    def patience(self, seconds: float) -> float:
        """How long this task waits for long work: not at all while that gives way to it."""
        return 0 if asyncio.current_task() in self._hurrying else seconds

    async def give_way(self) -> None:
        """Yield between two steps of long work, so that pages and other tasks come first."""
        await asyncio.sleep(0)
        if asyncio.current_task() in self._hurrying:
            return
        for ended, until in list(self._hurrying.values()):
            if (left := until - asyncio.get_running_loop().time()) > 0:
                await asyncio.wait([ended], timeout=left)

    def refuse_another(self) -> None:
        """Raise ``Locked`` if this task began for another person than is signed in now."""
        begun, served = self._begun, _served.get()
        if begun and served and served != begun.person and self.is_attended:
            raise Locked("another person has taken over this device", hint="unlock it again")
