"""What a running seat does for its store: it moves attachments there, and backs itself up.

Failure table:

==================================  ===========================================================
the store is down, slow or full     noted for ``doctor``, and tried again; the disk keeps all
the store lost an attachment        uploaded again from the cache, or fetched from other nodes
the newest backup is lost, damaged  found by reading it each hour, and made again
the store has one that is unknown   taken in, and deleted if the ledger says that it was dropped
a patient is erased                 a new backup, then the older ones are deleted
==================================  ===========================================================
"""

from __future__ import annotations

import asyncio
import logging
import shutil
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.threads import in_thread
from p2pmed.county.store import NoSuchObject, Unreadable
from p2pmed.county.store_backups import SCRATCH, Backup, back_up, backups_of, probe, thin_out
from p2pmed.county.store_shelf import StoreShelf
from p2pmed.errors import P2pmedError
from p2pmed.mesh.files import FILES
from p2pmed.node.core.record_rules import erasure_mark
from p2pmed.node.home.backup import MADE
from p2pmed.node.home.daily_backup import DUE_S
from p2pmed.storage.files import FILE_MODE, read_file, replace_file
from p2pmed.sync.attachments import events

if TYPE_CHECKING:
    from p2pmed.node.node import Node

log = logging.getLogger("p2pmed.county")

TROUBLE: Final = "store-trouble"
"""Begins the names of files in a home that say why the last try failed."""
WAITING: Final = {
    "attachments": "attachments wait to be uploaded or deleted",
    "backup": "the backup waits, and older ones may hold what was erased since",
}
OWED: Final = "store-erasure"
"""An empty file in a home: the store's backups may hold what was erased since."""
LOOK_S: Final = 5.0
COMPARE_S: Final = 3_600.0
REST: Final = 10
"""After a backup, or a try at one, the next waits so many times as long as that took."""
READ_REST: Final = 100
"""The same between two readings of a backup, where that is more than ``COMPARE_S``."""


async def keep_store(node: Node, home: Path) -> None:
    """Keep the store until cancelled."""
    keeper = Keeper(node, home)
    try:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(_repeat(home, "attachments", keeper.move))
            tasks.create_task(_repeat(home, "backup", keeper.back_up))
            try:
                await asyncio.Event().wait()
            finally:
                keeper.shelf.store.closing.set()
                keeper.note_erasure()
    finally:
        shutil.rmtree(home / SCRATCH, ignore_errors=True)


def noted_troubles(home: Path) -> Iterator[tuple[str, str]]:
    """Why the last tries of the node in ``home`` failed, and what to do."""
    for what, waits in WAITING.items():
        if said := read_file(home / f"{TROUBLE}.{what}"):
            cause, _, do = said.decode(errors="replace").partition("\n")
            yield f"{waits}: {cause}", do


async def _repeat(home: Path, what: str, work: Callable[[], Awaitable[float]]) -> None:
    """Do ``work`` again and again; it says how long to wait."""
    note, noted = home / f"{TROUBLE}.{what}", None
    while True:
        began = time.monotonic()
        try:
            said, wait_s = "", await work()
        except (P2pmedError, OSError) as error:
            said = f"{error}\n{getattr(error, 'hint', '') or ''}"
            wait_s = max(LOOK_S, (time.monotonic() - began) * (REST if what == "backup" else 0))
        if said != noted:
            noted = said
            with suppress(P2pmedError, OSError):
                replace_file(note, said.encode()) if said else note.unlink(missing_ok=True)
            if said:
                log.warning("%s: %s", what, said.replace("\n", ": "))
        await asyncio.sleep(wait_s)


class Keeper:
    """The two tasks of a seat with a store. Each returns the seconds until it is due again."""

    def __init__(self, node: Node, home: Path) -> None:
        assert isinstance(node.desk.shelf, StoreShelf)
        self.shelf, self._desk, self._home = node.desk.shelf, node.desk, home
        self._compare_at = self._read_at = 0.0
        self._newest: Backup | None = None
        """Known to be in the store, with none beside it that must go."""
        self._erasures = erasure_mark(self._desk.disk)
        """The mark at the start, or that of the newest backup."""
        shutil.rmtree(home / SCRATCH, ignore_errors=True)  # after a kill it has loose keys

    def note_erasure(self) -> None:
        """Leave word for ``doctor`` if something was erased since the last backup."""
        with suppress(P2pmedError, OSError):
            if erasure_mark(self._desk.disk) != self._erasures:
                (self._home / OWED).touch(FILE_MODE)

    async def move(self) -> float:
        """Delete, upload and evict attachments; after a failure, compare with the store first."""
        self.note_erasure()
        compare_at, self._compare_at = self._compare_at, 0.0
        if time.monotonic() >= compare_at or self.shelf.has_failed:
            differences, count = self.shelf.compare(), 0
            while some := await in_thread(lambda: next(differences, None)):
                found, lost = some
                for file, size in found.items():
                    self._desk.tell_files(events.Added(file, size))
                    if self._is_dropped(file):  # a copy of the bucket has brought it back
                        self._desk.tell_files(events.Unwanted(file))
                self._desk.tell_files(events.Moved(tuple(lost)))
                count += len(lost)
                await self._desk.flush()
            self.shelf.answered()
            self._desk.tell_files(events.Moved(()))
            if count:
                log.warning("the store has lost %d attachments; asking other nodes", count)
            if (newest := self._newest) is not None:
                there = await in_thread(backups_of, self.shelf.store, self.shelf.seat)
                self._newest = self._newest if newest in there else None
            compare_at = time.monotonic() + COMPARE_S
        if done := await in_thread(self.shelf.move):
            self._desk.tell_files(events.Moved(()))
        self._compare_at = compare_at
        return 0.0 if done else LOOK_S

    def _is_dropped(self, file: bytes) -> bool:
        rows = [row for _, row in FILES.scan(self._desk.state(), file)]
        return bool(rows) and all(row.dropped for row in rows)

    async def back_up(self) -> float:
        """Back up each day, after each erasure, and if the newest backup no longer opens."""
        store, seat, erasures = self.shelf.store, self.shelf.seat, erasure_mark(self._desk.disk)
        if _is_fresh(self._newest, erasures) and time.monotonic() < self._read_at:
            return LOOK_S
        began = time.monotonic()
        await in_thread(probe, store, self._home)
        newest = max(await in_thread(backups_of, store, seat), default=None)
        if newest is None or not _is_fresh(newest, erasures) or not await self._opens(newest):
            await self._desk.flush()
            newest = await in_thread(back_up, store, self._home, erasures)
        elif not (self._home / MADE).exists():  # the home was restored from it
            await in_thread(replace_file, self._home / MADE, newest.made.encode())
        await in_thread(thin_out, store, self._home, newest)
        self._newest, self._erasures = newest, erasures
        (self._home / OWED).unlink(missing_ok=True)
        self.note_erasure()
        took_s = time.monotonic() - began
        self._read_at = time.monotonic() + max(COMPARE_S, took_s * READ_REST)
        return max(LOOK_S, took_s * REST)

    async def _opens(self, backup: Backup) -> bool:
        """Whether a backup is whole; one that an earlier run left may not have been read back."""
        store, name = self.shelf.store, backup.name(self.shelf.seat)
        try:
            await in_thread(lambda: sum(map(len, store.opened(name))))
        except (NoSuchObject, Unreadable):
            log.warning("the backup of %s in the store is damaged or lost", backup.made)
            await in_thread(store.delete, name)  # else it would count as one of those kept
            return False
        return True


def _is_fresh(backup: Backup | None, erasures: int) -> bool:
    if backup is None or backup.erasures != erasures:
        return False
    return abs(time.time() - backup.made_ms / 1_000) < DUE_S
