"""Keeps a synchronous method's reading in a file until its audit entry is durable.

Such a method cannot wait for the ledger. It leaves a note in the home before it returns, and a note
that outlives its program, or its session, becomes an audit entry at the next start or unlock. A
note names no patient and holds no key. It is not flushed: only a power cut can lose it.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import logging
import os
import secrets
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import Any, Final

from p2pmed.app.staff.tokens import calling_program
from p2pmed.errors import DecodeError, P2pmedError
from p2pmed.ledger.drafts import Draft, LocalRows
from p2pmed.medical.record.reads import BY_PROGRAM, AuditRead
from p2pmed.medical.record.searches import SEARCHES, AuditSearch
from p2pmed.system.files import FOLDER_MODE
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

log = logging.getLogger("p2pmed.node")

FOLDER: Final = "owed-audits"


class Note(Wire):
    """One reading: finished audit entries, or what a service showed."""

    actor: bytes
    program: bytes
    """The token's name and maker, as they are kept beside an audit entry; or empty."""
    searches: tuple[bytes, ...]
    """Encoded bodies of ``audit.search``."""
    service: str
    """Its ``audit_lines`` finds the patients of ``shown``; or empty."""
    shown: tuple[bytes, ...]
    """Ids of nameless transactions."""


class OwedAudits:
    """``node.owed_audits``: the notes of one home."""

    def __init__(self, node: Any, home: Path | None) -> None:
        self._node = node
        self._folder = home / FOLDER if home else None
        self._in_progress: set[Path] = set()
        """Notes whose audit entries a task is writing."""
        self._paying: set[asyncio.Task[None]] = set()
        self._is_running = False

    @contextlib.asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Take up the notes of earlier runs; at the block's end, wait for all audit entries."""
        self._is_running = True
        self.pay_soon()
        try:
            yield
        finally:
            self._is_running = False
            await self.settled()
            await self._node.reader.settled()

    def keep(
        self, searches: Sequence[AuditSearch], service: str, shown: Sequence[bytes]
    ) -> Path | None:
        """Write a note for the current reader; ``None`` if the home cannot take it."""
        if self._folder is None:
            return None
        note = Note(
            actor=self._node.sessions._actor,
            program=calling_program(),
            searches=tuple(map(codec.encode, searches)),
            service=service,
            shown=tuple(shown),
        )
        path = self._folder / secrets.token_hex(8)
        try:
            self._folder.mkdir(mode=FOLDER_MODE, exist_ok=True)
            with open(path, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
                file.write(codec.encode(note))
        except OSError as error:
            log.warning("a reading could not be noted: %s", type(error).__name__)
            return None
        self._in_progress.add(path)
        return path

    def release(self, note: Path | None, *, is_audited: bool) -> None:
        """Delete a note whose audit entries are durable, or leave it for ``pay_soon``."""
        if note is not None:
            self._in_progress.discard(note)
            if is_audited:
                with contextlib.suppress(OSError):
                    note.unlink()

    def pay_soon(self) -> None:
        """Begin to write the audit entries of the notes that were left."""
        if not (self._is_running and self._folder and self._folder.is_dir()):
            return
        if notes := [
            each for each in sorted(self._folder.glob("*")) if each not in self._in_progress
        ]:
            self._in_progress.update(notes)
            task = asyncio.create_task(self._pay_all(notes), context=contextvars.Context())
            self._paying.add(task)
            task.add_done_callback(self._paying.discard)

    async def settled(self) -> None:
        """Wait for what ``pay_soon`` began."""
        if self._paying:
            await asyncio.wait(self._paying)

    async def _pay_all(self, notes: Sequence[Path]) -> None:
        for path in notes:
            is_audited = False
            try:
                with self._node.sessions.unattended():
                    is_audited = await self._pay(await asyncio.to_thread(_read, path))
            except (P2pmedError, OSError) as error:
                log.warning("a reading could not be audited: %s", type(error).__name__)
            finally:
                self.release(path, is_audited=is_audited)

    async def _pay(self, note: Note | None) -> bool:
        """Whether nothing is owed for ``note`` any longer; finding patients needs their keys."""
        if note is None:
            return True
        node, bodies = self._node, [codec.decode(each, AuditSearch) for each in note.searches]
        if note.service:
            if not node.sessions.unlocked:
                return False
            session = node.sessions._number
            bodies += node.reader.searches_of(
                await getattr(node, note.service).audit_lines(note.shown)
            )
            if not node.sessions.unlocked or node.sessions._number != session:
                return False
        if bodies:
            await node.submit_drafts(
                [Draft(body=each, subject=SEARCHES, actor=note.actor) for each in bodies],
                local=lambda ids: [
                    BY_PROGRAM.row(each, note.program) for each in ids if note.program
                ],
            )
        return True


def naming_program(drafts: Sequence[Draft], local: LocalRows | None) -> LocalRows | None:
    """``local``, with the token that asks beside each announcement of a reading."""
    if not (reported := calling_program()):
        return local
    places = [
        at for at, each in enumerate(drafts) if isinstance(each.body, AuditRead | AuditSearch)
    ]
    if not places:
        return local
    return lambda ids: [
        *(local(ids) if local else ()),
        *(BY_PROGRAM.row(ids[at], reported) for at in places),
    ]


def _read(path: Path) -> Note | None:
    """``None`` for half a note: its method never returned."""
    try:
        return codec.decode(path.read_bytes(), Note)
    except DecodeError:
        return None
