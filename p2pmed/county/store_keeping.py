"""What a running seat does for its store: it moves attachments there, and backs itself up.

Failure table:

==================================  ===========================================================
the store is down, slow or full     a finding, and it is tried again; the disk keeps all
the store lost an attachment        uploaded again from the cache, or fetched from other nodes
the newest backup is lost, damaged  found by reading it each hour; its bad pieces are made again
an archived month is damaged        found by reading it now and then: a finding
the store has one that is unknown   taken in, and deleted if the ledger says that it was dropped
an entry on the disk is damaged     taken back from a backup
a patient is erased                 a new backup, then the older ones are deleted
==================================  ===========================================================
"""

from __future__ import annotations

import asyncio
import logging
import shutil
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, contextmanager, suppress
from functools import partial, reduce
from operator import xor
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.backup.rotation import Backup, is_fresh, renew
from p2pmed.app.backup.salvage import salvage
from p2pmed.county.store_backups import (
    SCRATCH,
    ServerBackups,
    backups_of,
    damaged_among,
    damaged_months,
    months_in,
    probe,
)
from p2pmed.county.store_shelf import StoreShelf
from p2pmed.errors import P2pmedError
from p2pmed.mesh.files import FILE_TABLE
from p2pmed.node.home.last_backup import backed_up
from p2pmed.node.joining.adoption import adopted_homes
from p2pmed.replica.attachments import events
from p2pmed.replica.logs.erasure_hooks import erasure_mark
from p2pmed.replica.maintenance.damage import wanted_rows
from p2pmed.replica.maintenance.findings import failure
from p2pmed.sentences import say
from p2pmed.storage.home import DATABASE, read_disk
from p2pmed.system.files import FILE_MODE
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

log = logging.getLogger("p2pmed.county")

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
        async with AsyncExitStack() as stack, asyncio.TaskGroup() as tasks:
            if url := node.desk.settings.database:
                from p2pmed.county.database import Database
                from p2pmed.county.history_keeping import HistoryKeeper

                database = await stack.enter_async_context(Database(url))
                history = HistoryKeeper(node, database, keeper.shelf.seat)
                undone = say("what the database has beyond the backup is not restored")
                take_in = partial(history.take_in, keeper.salvaged)
                tasks.create_task(_repeat(node, "history_not_restored", undone, take_in))
                undone = say("old records stay on this disk")
                tasks.create_task(_repeat(node, "history_stays", undone, history.drop))
                undone = say("the copies of old records are not confirmed")
                tasks.create_task(_repeat(node, "history_copy", undone, history.check))
                tasks.create_task(_repeat(node, "history_unlisted", undone, history.find_lost))
            undone = say("attachments wait to be uploaded or deleted")
            tasks.create_task(_repeat(node, "attachments_wait", undone, keeper.move))
            undone = say("the backup waits, and older ones may hold what was erased since")
            tasks.create_task(_repeat(node, "backup_failed", undone, keeper.back_up))
            undone = say("archived months cannot be read")
            tasks.create_task(_repeat(node, "month_unread", undone, keeper.read_months))
            try:
                await asyncio.Event().wait()
            finally:
                keeper.shelf.store.closing.set()
                keeper.note_erasure()
    finally:
        shutil.rmtree(home / SCRATCH, ignore_errors=True)


class _Costly(Exception):
    """A failure in the midst of long work: the next try waits ``wait_s``."""

    def __init__(self, error: Exception, wait_s: float) -> None:
        self.error, self.wait_s = error, wait_s


@contextmanager
def _resting(rest: float) -> Iterator[None]:
    """Long work, after whose failure the next try waits ``rest`` times as long as it took.

    It begins once the store has answered, so the time spent on an outage is not multiplied.
    """
    began = time.monotonic()
    try:
        yield
    except (P2pmedError, OSError) as error:
        raise _Costly(error, (time.monotonic() - began) * rest) from None


async def _repeat(node: Node, code: str, undone: str, work: Callable[[], Awaitable[float]]) -> None:
    """Do ``work`` again and again; it says how long to wait. Its failure is a finding."""
    while True:
        try:
            found, wait_s = None, await work()
        except _Costly as costly:
            found, wait_s = failure("store", code, undone, costly.error), max(LOOK_S, costly.wait_s)
        except (P2pmedError, OSError) as error:
            found, wait_s = failure("store", code, undone, error), LOOK_S
        node.findings.report(code, found)
        await asyncio.sleep(wait_s)


def _stored_mark(home: Path) -> int:
    """A home's erasure mark; 0 if it cannot be read, and so is in no backup either."""
    with suppress(P2pmedError), read_disk(home / DATABASE) as disk:
        return erasure_mark(disk)
    return 0


class Keeper:
    """The tasks of a seat with a store. Each returns the seconds until it is due again."""

    def __init__(self, node: Node, home: Path) -> None:
        assert isinstance(node.desk.shelf, StoreShelf)
        self.shelf, self._desk, self._home = node.desk.shelf, node.desk, home
        self._node, self._backups = node, ServerBackups(self.shelf.store, home)
        self._damaged: list[tuple[Space, bytes]] = []
        """Damaged entries that no backup had."""
        self.salvaged = asyncio.Event()
        """The backups have given what a restored seat lacks."""
        self._compare_at = self._read_at = 0.0
        self._newest: Backup | None = None
        """Known to be in the store, with none beside it that must go."""
        self._adopted_marks = {each.name: _stored_mark(each) for each in adopted_homes(home)}
        """The last known erasure mark of each adopted home, which need not be running."""
        self._erasures = self._erasure_mark()
        """The mark at the start, or that of the newest backup."""
        shutil.rmtree(home / SCRATCH, ignore_errors=True)  # after a kill it has loose keys

    def _erasure_mark(self) -> int:
        """One mark for all homes in a backup."""
        for name, adopted in self._node.inner.adoptions.nodes.items():
            self._adopted_marks[name] = erasure_mark(adopted.desk.disk)
        return reduce(xor, self._adopted_marks.values(), erasure_mark(self._desk.disk))

    def note_erasure(self) -> None:
        """Leave word for ``doctor`` if something was erased since the last backup."""
        with suppress(P2pmedError, OSError):
            if self._erasure_mark() != self._erasures:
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
                    self._desk.announce_files(events.Added(file, size))
                    if self._is_dropped(file):  # a copy of the bucket has brought it back
                        self._desk.announce_files(events.Unwanted(file))
                self._desk.announce_files(events.Moved(tuple(lost)))
                count += len(lost)
                await self._desk.flush()
            self.shelf.answered()
            self._desk.announce_files(events.Moved(()))
            if count:
                log.warning("the store has lost %d attachments; asking other nodes", count)
            if (newest := self._newest) is not None:
                there = await in_thread(backups_of, self.shelf.store, self.shelf.seat)
                self._newest = self._newest if newest in there else None
            compare_at = time.monotonic() + COMPARE_S
        if done := await in_thread(self.shelf.move):
            self._desk.announce_files(events.Moved(()))
        self._compare_at = compare_at
        return 0.0 if done else LOOK_S

    def _is_dropped(self, file: bytes) -> bool:
        rows = [row for _, row in FILE_TABLE.scan(self._desk.state(), file)]
        return bool(rows) and all(row.dropped for row in rows)

    async def back_up(self) -> float:
        """Back up each day, after each erasure, and if the newest backup no longer opens."""
        disk, began = self._desk.disk, time.monotonic()
        is_known = self._newest is not None and is_fresh(self._newest, self._erasure_mark())
        if is_known and began < self._read_at and wanted_rows(disk) == self._damaged:
            return LOOK_S
        await in_thread(probe, self.shelf.store, self._home)
        with _resting(REST):
            await self._renew()
        took_s = time.monotonic() - began
        self._read_at = time.monotonic() + max(COMPARE_S, took_s * READ_REST)
        return max(LOOK_S, took_s * REST)

    async def _renew(self) -> None:
        await self._salvage()
        erasures = self._erasure_mark()
        for each in (self._node, *self._node.inner.adoptions.nodes.values()):
            await each.desk.flush()
        left = await in_thread(renew, self._backups, erasures)
        self._newest, self._erasures = left[-1], erasures
        if all(each.erasures == erasures for each in left):
            (self._home / OWED).unlink(missing_ok=True)
        else:  # the last whole backup stays
            (self._home / OWED).touch(FILE_MODE)
        self.note_erasure()
        await in_thread(self._backups.tidy)

    async def read_months(self) -> float:
        """Read each archived month, of which the store may have the only copy beside the seats."""
        store, began = self.shelf.store, time.monotonic()
        months = await in_thread(months_in, store)
        with _resting(READ_REST):
            damaged, _ = await in_thread(damaged_among, store, store, months.values())
            if damaged:
                raise damaged_months([month for month, name in months.items() if name in damaged])
        return max(COMPARE_S, (time.monotonic() - began) * READ_REST)

    async def _salvage(self) -> None:
        """Download backups only for a reason: new damage, or a restore from an older one."""
        damaged, is_restored = wanted_rows(self._desk.disk), not backed_up(self._home)
        if is_restored or not {*self._damaged}.issuperset(damaged):
            await salvage(self._node, self._backups, await in_thread(self._backups.backups))
        self.salvaged.set()
        self._damaged = [each for each in wanted_rows(self._desk.disk) if each in damaged]
