"""Keeps revoked tokens and removed staff ended after a restore from an older backup.

Each ending leaves a nameless mark in the device's log. A restored device gets that log back from
its neighbours, and ends what it finds marked. The marks also stand in a file of the home, where a
restore into a folder beside it finds them at once, and the next start finds those that the log
still lacks.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Callable, Iterable, Set
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import next_tick
from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.staff_roles import keep_roles, must_keep_one
from p2pmed.app.staff.tokens import drop_tokens
from p2pmed.errors import INPUT_ERRORS, P2pmedError, StorageError
from p2pmed.ledger.drafts import Draft
from p2pmed.mesh.ended_rights import ENDINGS, AuditEnding, mark_of
from p2pmed.node.home.enrolled_people import enrolled_at, keep_enrolled
from p2pmed.storage import staff_files
from p2pmed.storage.files import read_file, replace_file

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

log = logging.getLogger("p2pmed.node")

LOOK_S: Final = 1.0
FILE: Final = "ended"
MARK_BYTES: Final = 32
MARKS_MAX: Final = 65_536
"""The newest so many are in the file."""


class Endings:
    """The marks of one device: writes new ones, and applies those of its earlier logs."""

    def __init__(self, node: NodePort) -> None:
        self._node = node
        self._unwritten: list[bytes] = []
        self._applied: set[bytes] = set()
        self._lock = asyncio.Lock()

    def note(self, *rights: bytes) -> None:
        """Mark tokens' digests or persons' keys as ended; in the log at the next ``settle``."""
        self._unwritten += mark_ended(self._node.sessions.folder, rights)
        self._node.desk.changes.announce()

    @contextlib.asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """``settle`` within a second of each ending in the block, and at its end."""
        with contextlib.suppress(P2pmedError):  # after a crash, or older rules that refused them
            if kept := _marks_at(self._node.sessions.folder):
                logged = self._logged(former=False)
                self._unwritten = [mark for mark in kept if mark not in logged]
        watching = asyncio.create_task(self._watch())
        try:
            yield
            await self.settle()
        finally:
            watching.cancel()
            await asyncio.gather(watching, return_exceptions=True)

    async def _watch(self) -> None:
        changes = self._node.desk.changes
        while True:
            await next_tick(LOOK_S)
            seen = changes.count
            if self._unwritten or self._has_former_logs():
                await self.settle()
            if not self._unwritten:
                await changes.after(seen)

    async def settle(self) -> None:
        """Write the new marks and apply those that came back; the next call retries a failure."""
        for step in (self._write, self._apply):
            with contextlib.suppress(P2pmedError), self._node.sessions.unattended():
                async with self._lock:
                    await step()

    async def _write(self) -> None:
        while self._unwritten:  # older rules refuse it until the mesh is updated
            mark = self._unwritten[0]
            await self._node.submit_drafts([Draft(body=AuditEnding(mark), subject=ENDINGS)])
            self._unwritten = [each for each in self._unwritten if each != mark]

    async def _apply(self) -> None:
        node = self._node
        if not self._has_former_logs() or (marks := self._logged(former=True)) <= self._applied:
            return
        _end_marked(node.sessions.folder, marks, staff_of(node.sessions).expel)
        self._applied = marks

    def _has_former_logs(self) -> bool:
        """Whether this device may have another log than the one that it writes."""
        desk = self._node.desk
        return len(desk.logs.of_author(self._node.key)) > 1 or not desk.logs.next_seq(desk.own_log)

    def _logged(self, *, former: bool) -> set[bytes]:
        """The marks in this device's logs; with ``former``, without the log that it writes."""
        node, desk = self._node, self._node.desk
        own = (each for each in desk.logs.about(ENDINGS) if each.author == node.key)
        bodies = (node.body(each) for each in own if not former or each.log_key != desk.own_log)
        return {each.mark for each in bodies if isinstance(each, AuditEnding)}


def mark_ended(home: Path, rights: Iterable[bytes]) -> list[bytes]:
    """Keep the marks of ended tokens' digests or persons' keys in the home; returns them."""
    marks: list[bytes] = []
    with contextlib.suppress(P2pmedError):  # the rights have ended, also on a full disk
        if marks := [mark_of(staff_files.pepper_of(home), right) for right in rights]:
            _keep_marks(home, marks)
    return marks


def end_rights(home: Path, rights: Iterable[bytes]) -> tuple[list[str], list[str]]:
    """End tokens' digests or persons' keys in a stopped home; returns names as ``carry_over``."""
    marks = {mark_of(staff_files.pepper_of(home), right) for right in rights}
    return _end_marked(home, marks, partial(staff_files.remove_staff, home))


def carry_over(home: Path) -> tuple[list[str], list[str]]:
    """End in a restored home what has ended in this device's homes in the same parent folder.

    Returns the names of the tokens and of the staff. Folders that cannot be read are passed over.
    """
    pepper, marks, beside = staff_files.pepper_of(home), set[bytes](), list[Path]()
    with contextlib.suppress(OSError):
        beside = list(home.absolute().parent.iterdir())
    for other in beside:
        with contextlib.suppress(P2pmedError, OSError):
            files = other / FILE, other / staff_files.FOLDER / staff_files.PEPPER
            if all(each.is_file() for each in files) and staff_files.pepper_of(other) == pepper:
                marks.update(_marks_at(other))
    if not marks:
        return [], []
    return _end_marked(home, marks, partial(staff_files.remove_staff, home))


def _end_marked(
    home: Path, marks: Set[bytes], expel: Callable[[bytes], None]
) -> tuple[list[str], list[str]]:
    pepper, people = staff_files.pepper_of(home), []
    for file, _ in staff_files.every_staff(home):
        if mark_of(pepper, file.person) not in marks:
            continue
        try:
            must_keep_one(home, file.name)
        except (*INPUT_ERRORS, StorageError):  # perhaps nobody could open or manage this home
            log.warning("a removed person stays: no other administrator is known")
            continue
        expel(file.person)
        keep_roles(home, file.name, ())
        people.append(file.name)
    enrolled = enrolled_at(home)
    for key in [e for e in enrolled.key_files if mark_of(pepper, bytes.fromhex(e)) in marks]:
        enrolled.end(key)
    keep_enrolled(home, enrolled)
    tokens = drop_tokens(home, lambda right: mark_of(pepper, right) in marks)
    _keep_marks(home, sorted(marks))
    return tokens, people


def _marks_at(home: Path) -> list[bytes]:
    raw = read_file(home / FILE) or b""
    return [raw[at : at + MARK_BYTES] for at in range(0, len(raw) - MARK_BYTES + 1, MARK_BYTES)]


def _keep_marks(home: Path, marks: Iterable[bytes]) -> None:
    every = list(dict.fromkeys((*_marks_at(home), *marks)))
    replace_file(home / FILE, b"".join(every[-MARKS_MAX:]))
