"""Keeps revoked tokens and removed staff ended after a restore from an older backup.

Each ending leaves a nameless mark in the device's log. A restored device gets that log back from
its neighbours, and ends what it finds marked.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator
from typing import TYPE_CHECKING, Final

from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.ledger.drafts import Draft
from p2pmed.node.home import staff_files
from p2pmed.node.staff_roles import keep_roles, must_keep_one

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

log = logging.getLogger("p2pmed.node")

LOOK_S: Final = 1.0


class Endings:
    """The marks of one device: writes new ones, and applies those of its earlier logs."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._unwritten: list[bytes] = []
        self._applied: set[bytes] = set()

    def note(self, right: bytes) -> None:
        """Mark a token's digest or a person's key as ended, at the next ``settle``."""
        self._unwritten.append(right)

    @contextlib.asynccontextmanager
    async def running(self, *, medicine: bool) -> AsyncIterator[None]:
        """``settle`` every second of the block and at its end, in a node with medicine."""
        if not medicine:
            yield
            return
        watching = asyncio.create_task(self._watch())
        try:
            yield
            await self.settle()
        finally:
            watching.cancel()
            await asyncio.gather(watching, return_exceptions=True)

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(LOOK_S)
            await self.settle()

    async def settle(self) -> None:
        """Write the new marks and apply those that came back; the next call retries a failure."""
        for step in (self._write, self._apply):
            with contextlib.suppress(P2pmedError), self._node.sessions.unattended():
                await step()

    async def _write(self) -> None:
        from p2pmed.medical.record.ended_rights import ENDINGS, AuditEnding, mark_of

        while self._unwritten:  # older rules refuse it until the mesh is updated
            right, pepper = self._unwritten[0], staff_files.pepper_of(self._node.sessions.folder)
            body = AuditEnding(mark_of(pepper, right))
            await self._node.submit_drafts([Draft(body=body, subject=ENDINGS)])
            self._unwritten = [each for each in self._unwritten if each != right]

    async def _apply(self) -> None:
        from p2pmed.medical.record.ended_rights import ENDINGS, AuditEnding, mark_of

        node, desk = self._node, self._node.desk
        if len(desk.logs.of_author(node.key)) < 2 and desk.logs.next_seq(desk.own_log):
            return  # it has only the log that it writes
        own = (each for each in desk.logs.about(ENDINGS) if each.author == node.key)
        bodies = (node.body(each) for each in own if each.lane != desk.own_log)
        marks = {each.mark for each in bodies if isinstance(each, AuditEnding)}
        if marks <= self._applied:
            return
        pepper = staff_files.pepper_of(node.sessions.folder)
        people = [e for e in node.sessions.staff() if mark_of(pepper, e.person) in marks]
        for file in people:
            self._remove(file.name, file.person)
        node.tokens.drop(lambda right: mark_of(pepper, right) in marks)
        self._applied = marks

    def _remove(self, name: str, person: bytes) -> None:
        home = self._node.sessions.folder
        try:
            must_keep_one(home, name)
        except ConfigError:  # nobody could open or manage this home
            log.warning("a removed person is the backup's last administrator, and stays")
            return
        self._node.sessions.expel(person)
        keep_roles(home, name, ())
