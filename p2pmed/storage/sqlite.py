"""The node's disk: one SQLite file, one writer, one reader.

Rules:

* **One writer.** One aiosqlite connection writes and checkpoints; its thread takes a whole
  group commit in one call (from ``BEGIN IMMEDIATE`` to ``COMMIT``), so that a
  commit costs one hop and one flush however many rows it has. On a quick disk a commit of up
  to 1 MiB saves the hop and runs on the loop's thread (``pace.py``).
* **Sorted later.** A commit appends to the journal; folds and merges take turns with commits, a
  slice at a time (``journal.py``). On a slow disk they wait for a pause.
* **Reads wait for nobody.** They run on the caller's thread over one read-only connection:
  a point read costs some microseconds, a hop to a thread about fifty. In WAL mode a
  reader never waits for the writer. The overlay (``memory.py``) holds what is not committed.
* **Erased is erased.** SQLite overwrites what is deleted with zeros (``secure_delete``). After
  ``scrub`` the commit also empties the journal and the WAL, so that no older row is in the files.
  Where another program reads the file, a backup for example, that is done once it has finished.
* **Another program may lock the file.** Commits then wait, and ``is_locked_out`` says so.
* **Nothing half done.** A cancelled caller leaves its commit running to its end. A commit
  that fails is rolled back and poisons the disk: its rows may or may not be found at the
  next open, they were reported to nobody, and nothing more is written until then.

WAL-reset race: SQLite before 3.51.3 can corrupt a WAL when two connections write or
checkpoint at the same moment. Here one connection does both, the other is read-only with
checkpoints off, and a lock beside the file keeps every other process of ours out.

Implements ``world.Disk``; ``spec/storage.md``, section 3.
"""

from __future__ import annotations

import asyncio
import logging
import sqlite3
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator, Sequence
from contextlib import (
    AbstractContextManager,
    ExitStack,
    asynccontextmanager,
    closing,
    contextmanager,
    suppress,
)
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar

import aiosqlite

from p2pmed.errors import ConfigError, StorageError
from p2pmed.ledger.history import Copies, History
from p2pmed.storage.connections import Writer, on_thread, open_reader, open_writer, transact
from p2pmed.storage.files import Ballast, exclusive, raising_disk_errors
from p2pmed.storage.journal import Journal, JournalLimits, Piece
from p2pmed.storage.memory import Row, StagedMap
from p2pmed.storage.pace import Pace
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.row_repair import repair_rows
from p2pmed.storage.schema import (
    BUSY_MS,
    CLOSE_IT,
    is_locked_out,
    may_be_disk_full,
    prepare,
    refuse_damage,
    storage_error,
)
from p2pmed.system.files import FILE_MODE
from p2pmed.world import Space

log = logging.getLogger("p2pmed.storage")

T = TypeVar("T")

CHECKPOINT_PAGES: Final = 1_000
"""Pages of WAL after which the writer checkpoints: SQLite's own default."""
SLOW_CHECKPOINT_PAGES: Final = 24
"""The same on a slow disk: a twentieth of a second at 2 MB/s, in which nobody commits."""
TINY_BYTES: Final = 8 * 1024
TINY_CHECKPOINT_PAGES: Final = 64
"""Commits of up to ``TINY_BYTES`` write the journal's last pages again and again, so their
checkpoint has little to copy. It costs three flushes, which a click should meet once at most."""
REST_COMMITS, REST_S = 6, 0.05
"""So a slow disk checkpoints earlier, between two clicks: after so many commits and such a rest."""

SLOW_SLICE_ROWS: Final = (8, 128)
"""The fewest and the most rows that are sorted at a time on a slow disk."""
SLOW_SLICE_S: Final = 0.04
PAUSE_S: Final = 0.5
"""On a slow disk rows are sorted only when no commit has come for so long."""
QUIET_S: Final = 3_600.0
"""After so long without a commit the journal is emptied: replaced rows do not stay for weeks."""

LIMITS: Final = JournalLimits()

BALLAST_BYTES: Final = 8 * 1024 * 1024
"""Kept back for the last commits on a full disk: one full block and its WAL frames."""

STAGED_BYTES_MAX: Final = 192 * 1024 * 1024
"""Not yet durable. A driver slows down far below; beyond, memory would grow without limit.
A successor copies a whole state in one commit, of which the log of packed rows may be half."""

LOCK_WAIT_MS: Final = 50
"""How long one try of a commit waits for another program: it may run on the event loop."""
OPENING_WAIT_MS: Final = 30_000
LOCK_AGAIN_S: Final = 0.1
LOCK_NAMED_S: Final = 3.0
"""After so long such a wait is logged, and is a finding."""
FOLD_WAIT_MS: Final = 100
"""How long a commit waits for another program that reads the WAL, before it is folded later."""
FOLD_AGAIN_S: Final = 1.0

CHECK_BYTES_MAX: Final = 64 * 1024 * 1024
"""A file up to this size is checked at every open; a longer one when ``check`` is called."""


class SqliteDisk:
    """``world.Disk`` over SQLite; made by ``open_disk``.

    ``get``, ``scan`` and ``stage`` belong to the thread of the event loop.
    """

    def __init__(
        self,
        writer: aiosqlite.Connection,
        raw: Writer,
        reader: sqlite3.Connection,
        path: Path,
        checkpoint_pages: int,
        limits: JournalLimits,
    ) -> None:
        self.path = path
        self.low = False
        """The ballast is spent or could not be had: refuse new records, keep voting."""
        self.damaged = 0
        """How many damaged rows the check at its opening found and could not correct."""
        self.is_locked_out = False
        """Commits have waited for seconds, because another program holds the write lock."""
        self.holds_erased = False
        """Something that a commit erased is still in the WAL, which another connection reads."""
        self.is_awaited: Callable[[], bool] = lambda: False
        """Whether somebody waits for work that will commit again: a pause in it is no rest."""
        self._writer = writer
        self._raw = raw
        self._reader, self._rows = reader, DatabaseReader(reader)
        self._staged = self.near = StagedMap(self._rows)
        """``near`` has only the rows that this disk has not dropped."""
        self.copies: Copies | None = None
        self._history: History | None = None
        if self._rows.scan_unchecked(Space.HISTORY, b"", b"\xff", limit=1):
            self._history = History(self.near, None)
        self._journal = Journal(self._rows, limits, lambda: self.used_bytes)
        self._pace = Pace()
        self._checkpoint_pages = self._checkpoint_at = checkpoint_pages
        self._slice_rows = SLOW_SLICE_ROWS[0]
        self._committed_at = 0.0
        self._sorting: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        """For the pause or the quiet that sorting waits for."""
        self._timer_at = 0.0
        """Its time: uvloop's handle for a wait of under a millisecond has no ``when``."""
        self._unfolded = 0
        """Commits on a slow disk since the last checkpoint in a rest."""
        self._rest_timer: asyncio.TimerHandle | None = None
        self._closing, self._waits_for_locks = False, True
        self._lock = asyncio.Lock()
        self._writing: set[asyncio.Task[Any]] = set()
        self._broken: StorageError | None = None
        self._scrubbing = False
        """Older frames of the WAL hold what was to be erased."""
        self._fold_timer: asyncio.TimerHandle | None = None
        self._ballast = _ballast(path)

    @property
    def broken(self) -> StorageError | None:
        """Why nothing is written any more, or ``None``."""
        return self._broken

    @property
    def staged_bytes(self) -> int:
        """Keys and values not yet durable: what a driver slows down by."""
        return self._staged.staged_bytes

    @property
    def used_bytes(self) -> int:
        """The size of the database without its free pages. Raises ``StorageError``."""
        try:
            pages, free, size = (
                self._reader.execute(f"PRAGMA {name}").fetchone()[0]
                for name in ("page_count", "freelist_count", "page_size")
            )
        except sqlite3.Error as error:
            raise storage_error(error, "measuring the database") from error
        return int((pages - free) * size)

    def reach(self, copies: Copies) -> None:
        """Read dropped rows from ``copies``, which are closed with the disk."""
        self.copies, self._history = copies, History(self.near, copies)

    def get(self, space: Space, key: bytes) -> bytes | None:
        """As ``world.Disk.get``. Works on a broken disk: committed rows only."""
        return (self._history or self._staged).get(space, key)

    def scan(
        self, space: Space, start: bytes, end: bytes, *, limit: int, reverse: bool = False
    ) -> list[Row]:
        """As ``world.Disk.scan``. Works on a broken disk: committed rows only."""
        return (self._history or self._staged).scan(space, start, end, limit=limit, reverse=reverse)

    def many_reads(self) -> AbstractContextManager[None]:
        """As ``world.many_reads``."""
        return self._rows.locked_once()

    def get_all(self, space: Space, keys: Sequence[bytes]) -> list[bytes | None]:
        """As ``world.get_all``."""
        staged = set(self._staged.staged_keys(space, min(keys), max(keys) + b"\x00"))
        found = self._rows.get_all(space, [key for key in keys if key not in staged])
        others = staged.union(keys if self._history else ()) - found.keys()
        return [self.get(space, key) if key in others else found.get(key) for key in keys]

    def prefixes_in_use(self, space: Space, prefixes: Sequence[bytes]) -> list[bytes]:
        """As ``world.prefixes_in_use``, for a space of which no rows are dropped."""
        size, start, end = len(prefixes[0]), min(prefixes), max(prefixes) + b"\xff" * 129
        unsorted = self._staged.staged_keys, self._rows.recent_keys
        found = {key[:size] for keys in unsorted for key in keys(space, start, end)}
        found.update(self._rows.sorted_prefixes(space, prefixes))
        return [each for each in prefixes if each in found]

    def stage(self, space: Space, key: bytes, value: bytes | None) -> None:
        """As ``world.Disk.stage``.

        Raises ``StorageError`` if the disk is broken, or if more than ``STAGED_BYTES_MAX``
        waits for it, which breaks it: what was staged is then not a whole step.
        """
        self._refuse_if_broken()
        if self._staged.staged_bytes > STAGED_BYTES_MAX:
            raise self._break(StorageError(f"{STAGED_BYTES_MAX} bytes wait for a slow disk"))
        if self._history and (run := self._history.without(space, key)):
            self._staged.stage(Space.HISTORY, *run)
        self._staged.stage(space, key, value)

    def mark(self) -> None:
        """A step begins: what is staged so far is whole."""
        self._staged.mark()

    def undo(self) -> None:
        """The step that began at ``mark`` failed half way: take back what it staged."""
        if self._broken is None:
            self._staged.undo()

    def scrub(self) -> None:
        """As ``world.Disk.scrub``; no commit waits for a program that reads the file."""
        self._scrubbing = True

    @property
    def commits_at_once(self) -> bool:
        """Whether a commit would now run on the event loop's thread."""
        is_busy = self._writing or self._lock.locked() or self._journal.is_full(2)
        is_brief = self._pace.is_brief(self.staged_bytes, self._staged.open_rows)
        return is_brief and not is_busy and not self._scrubbing

    async def commit(self) -> int:
        """Make everything staged before the call durable; return the rows this call wrote.

        Commits take turns; what is staged while one runs goes with the next. Cancelling
        abandons the wait, never the commit: whether it succeeded is then unknown to the
        caller and known to the disk. Raises ``StorageError`` or ``DiskFull``; nothing of
        the failed commit is durable as far as anybody was told, and the disk is broken.
        """
        self._refuse_if_broken()
        if self.commits_at_once:
            return await self._commit_staged()  # on the loop's thread: there is no wait to cancel
        return await asyncio.shield(self._begin(self._commit_staged()))

    def _begin(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Start what runs to its end, whoever is cancelled; closing waits for it."""
        task = asyncio.get_running_loop().create_task(work)
        self._writing.add(task)
        task.add_done_callback(self._written)
        return task

    async def check(self) -> None:
        """Walk the whole file on the writer's thread; raises ``StorageError`` if damaged.

        Half a millisecond a megabyte from memory, fifty from a slow card; commits wait meanwhile.
        """
        async with self._lock:
            try:
                rows = await self._writer.execute_fetchall("PRAGMA quick_check(1)")
            except sqlite3.Error as error:
                raise storage_error(error, "checking the database") from error
        refuse_damage(rows)

    async def settle(self) -> None:
        """Empty the journal, so that replaced rows free their room. Raises as ``commit``."""
        await asyncio.shield(self._begin(self._settle()))

    async def _settle(self) -> None:
        async with self._lock:
            self._refuse_if_broken()
            if self._journal.has_rows:
                with self._breaking("sorting rows"):
                    await self._write(self._journal.settle())

    async def _commit_staged(self) -> int:
        async with self._lock:
            self._refuse_if_broken()
            if not self._staged.dirty:
                return 0
            batch, scrubbing = self._staged.seal(), self._scrubbing
            self._scrubbing = False  # what is erased from now on is for the next commit
            with self._breaking("committing"):
                while self._journal.is_full(2) and (piece := self._journal.next_piece(sys.maxsize)):
                    await self._write(piece)
                at_once = self._pace.is_brief(batch.size_bytes, len(batch))
                piece, is_tiny = self._journal.append(batch), batch.size_bytes <= TINY_BYTES
                took = await self._write(piece, at_once=at_once, is_tiny=is_tiny)
                self._pace.note(took, batch.size_bytes)
                if self._pace.is_slow:
                    self._unfolded += 1
                    self._await_rest()
                if scrubbing:
                    await self._write(self._journal.settle())
                    if not await self._fold():
                        self._fold_later()
            self._refuse_if_broken()  # given up meanwhile: written, and told to nobody
            self._staged.done(batch)
            self._committed_at = time.monotonic()
            self._sort_when_due()
            return len(batch)

    @contextmanager
    def _breaking(self, doing: str) -> Iterator[None]:
        """A write that fails in here breaks the disk."""
        try:
            yield
        except sqlite3.Error as error:
            raise self._break(storage_error(error, doing, written=self.path)) from error
        except StorageError as error:
            raise self._break(error) from error.__cause__
        except asyncio.CancelledError:  # the loop itself is ending
            self._break(StorageError("the loop ended in the middle of a commit"))
            raise

    async def _write(
        self, piece: Piece, *, at_once: bool = False, spend: bool = True, is_tiny: bool = False
    ) -> float:
        """Write ``piece``; on a full disk release the ballast and write it once more.

        Only a write that was refused is repeated. A failed flush never is: the kernel
        forgets what it could not write, so the second flush would lie.
        """
        took, pages = 0.0, self._checkpoint_pages
        if self._pace.is_slow:
            pages = min(pages, TINY_CHECKPOINT_PAGES if is_tiny else SLOW_CHECKPOINT_PAGES)

        def work(connection: Writer) -> None:
            nonlocal took
            if pages != self._checkpoint_at:
                connection.execute(f"PRAGMA wal_autocheckpoint = {pages}")
                self._checkpoint_at = pages
            took = transact(piece.write, connection)

        try:
            await self._when_unlocked(work, at_once=at_once)
        except sqlite3.OperationalError as error:
            if not (spend and may_be_disk_full(error) and self.spend_ballast()):
                raise
            await self._when_unlocked(work, at_once=False)
        piece.done()
        return took

    def stop_waiting_for_locks(self) -> None:
        """Before closing: a commit that another program has locked out for seconds now fails."""
        self._waits_for_locks = False

    async def _when_unlocked(self, work: Callable[[Writer], None], *, at_once: bool) -> None:
        """Do ``work``, and wait for as long as another program holds the write lock."""
        began = time.monotonic()
        while True:
            try:
                if at_once:
                    work(self._raw)
                else:
                    await on_thread(self._writer, self._raw, work)
            except sqlite3.OperationalError as error:
                is_long = time.monotonic() - began > LOCK_NAMED_S
                if not is_locked_out(error) or (is_long and not self._waits_for_locks):
                    raise
                if is_long and not self.is_locked_out:
                    self.is_locked_out = True
                    log.warning("writes wait, for another program holds the database: %s", CLOSE_IT)
                at_once = False
                await asyncio.sleep(LOCK_AGAIN_S)
            else:
                self.is_locked_out = False
                return

    def _await_rest(self) -> None:
        if self._rest_timer is not None:
            self._rest_timer.cancel()
        if self._unfolded >= REST_COMMITS and not self._closing:
            loop = asyncio.get_running_loop()
            self._rest_timer = loop.call_later(REST_S, lambda: self._begin(self._fold_at_rest()))

    async def _fold_at_rest(self) -> None:
        """As SQLite's own checkpoints: if it fails, the WAL still has everything."""
        if self._lock.locked() or self._closing or self.low or self._broken is not None:
            return
        if self.is_awaited():
            self._await_rest()
            return
        async with self._lock:
            self._unfolded = 0
            with suppress(sqlite3.Error):
                await self._writer.execute_fetchall("PRAGMA wal_checkpoint(PASSIVE)")

    def _sort_when_due(self) -> None:
        """Begin to sort, or set the timer for it. On a disk that is low the room is for commits."""
        if self._sorting or self._closing or self.low or self._broken is not None:
            return
        if self._journal.has_work:
            wait = PAUSE_S if self._pace.is_slow and not self._journal.is_behind else 0.0
        elif self._journal.has_rows:
            wait = QUIET_S
        else:
            return
        wait += self._committed_at - time.monotonic()
        loop = asyncio.get_running_loop()
        if wait <= 0:
            self._sorting = self._begin(self._sort())
        elif self._timer is None or self._timer_at > loop.time() + wait + PAUSE_S:
            if self._timer is not None:
                self._timer.cancel()
            self._timer, self._timer_at = loop.call_later(wait, self._timer_ran), loop.time() + wait

    def _timer_ran(self) -> None:
        self._timer = None
        self._sort_when_due()

    async def _sort(self) -> None:
        """One slice; commits that wait come before the next."""
        try:
            async with self._lock:
                if self._broken is None and not self._closing:
                    with self._breaking("sorting rows"):
                        await self._sort_slice()
        finally:
            self._sorting = None
        self._sort_when_due()

    async def _sort_slice(self) -> None:
        is_gentle = self._pace.is_slow and not self._journal.is_behind
        quiet = time.monotonic() - self._committed_at >= QUIET_S
        self._journal.fill_filter()
        piece = self._journal.next_piece(
            self._slice_rows if is_gentle else sys.maxsize, quiet=quiet
        )
        if piece is not None:
            took = await self._write(piece)
            fewest, most = SLOW_SLICE_ROWS
            rows = self._slice_rows + fewest if took < SLOW_SLICE_S else self._slice_rows // 2
            self._slice_rows = max(fewest, min(most, rows))

    async def _fold(self) -> bool:
        """Fold the whole WAL into the file and cut it; ``False`` if another program reads it."""
        folded = []

        def fold(connection: Writer) -> None:
            connection.execute(f"PRAGMA busy_timeout = {FOLD_WAIT_MS}")
            try:
                busy, *_ = connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
            finally:
                connection.execute(f"PRAGMA busy_timeout = {LOCK_WAIT_MS}")
            folded.append(not busy)

        await on_thread(self._writer, self._raw, fold)
        self.holds_erased = folded != [True]
        return not self.holds_erased

    def _fold_later(self) -> None:
        loop = asyncio.get_running_loop()
        self._fold_timer = loop.call_later(FOLD_AGAIN_S, lambda: self._begin(self._fold_again()))

    async def _fold_again(self) -> None:
        async with self._lock:
            if self._broken is not None:
                return  # the next opening does it
            try:
                if not await self._fold():
                    self._fold_later()
            except sqlite3.Error as error:
                self._break(storage_error(error, "cutting the log"))

    def spend_ballast(self) -> bool:
        """Give back the room kept for a full disk; ``False`` if there is none left."""
        self.low = True
        return self._ballast.release()

    def abandon(self, reason: str) -> None:
        """Write nothing any more: what is staged may be half a step of a driver that failed."""
        if self._broken is None:
            self._break(StorageError(reason))

    def _refuse_if_broken(self) -> None:
        if self._broken is not None:
            raise type(self._broken)(str(self._broken), hint=self._broken.hint)

    def _break(self, error: StorageError) -> StorageError:
        """Nothing is written from here on; reads show what is committed."""
        self._broken = error
        self._staged.forget()
        return error

    def _written(self, task: asyncio.Task[Any]) -> None:
        self._writing.discard(task)
        if not task.cancelled():
            task.exception()  # its caller may have been cancelled; the disk remembers it

    async def _open(self, *, keep_ballast: bool) -> None:
        """Sort what the last run left in the journal, empty the WAL, and take the ballast.

        The second try of a full disk leaves in the (flushed) WAL what finds no room, so
        that what was committed can be read.
        """
        try:
            await _checkpoint(self._writer)
            if self._reader.execute("SELECT 1 FROM fresh LIMIT 1").fetchone():
                await self._write(self._journal.settle(), spend=False)
                await _checkpoint(self._writer)
        except sqlite3.OperationalError as error:
            if keep_ballast or not may_be_disk_full(error):
                raise
        self.low = not (keep_ballast and self._ballast.hold())
        await self._writer.execute_fetchall(f"PRAGMA busy_timeout = {LOCK_WAIT_MS}")

    async def _close(self) -> None:
        """End the running commit, empty the journal and the WAL, close both connections."""
        self._closing, self._waits_for_locks = True, False
        if self.copies is not None:
            self.copies.close()
        try:
            while self._writing:
                await asyncio.wait(self._writing)
            for timer in (self._fold_timer, self._rest_timer, self._timer):
                if timer is not None:
                    timer.cancel()
            if self._broken is None:
                self._break(StorageError("the disk is closed"))
                with suppress(sqlite3.Error, StorageError):  # the next open does it again
                    if self._journal.has_rows and not self.low:
                        await self._write(self._journal.settle(), spend=False)
                    self._rows.close()
                    await self._writer.execute_fetchall(f"PRAGMA busy_timeout = {BUSY_MS}")
                    await _checkpoint(self._writer)
        finally:
            # On a broken disk the reader closes last: it cannot checkpoint, so that the
            # file stays as the failure left it until the next open verifies it.
            try:
                await self._writer.close()
            finally:
                self._rows.close()


@asynccontextmanager
async def open_disk(
    path: Path,
    *,
    create: bool,
    repairing: bool = False,
    checkpoint_pages: int = CHECKPOINT_PAGES,
    limits: JournalLimits = LIMITS,
) -> AsyncIterator[SqliteDisk]:
    """Open the database at ``path``; ``create`` makes it if it is not there.

    On open: exclusive lock, settings read back, ``quick_check`` (up to ``CHECK_BYTES_MAX``),
    migration, with ``repairing`` a check of every row (``row_repair.py``), checkpoint.
    On close: the running commit ends, checkpoint, both connections
    closed, even on errors. What was staged and not committed is gone.

    Raises ``ConfigError`` (no such file, in use, not allowed), ``DiskFull`` or
    ``StorageError`` (damaged, foreign or newer database). Cancelling closes it.
    """
    opened: list[SqliteDisk] = []
    with exclusive(path.with_name(path.name + ".lock"), "database"):
        _ensure_file(path, create=create)
        try:
            await _to_the_end(_connect(path, checkpoint_pages, limits, opened, repairing=repairing))
            yield opened[-1]
        finally:
            for disk in opened:
                await _to_the_end(disk._close())


def _ensure_file(path: Path, *, create: bool) -> None:
    """SQLite gives its WAL the permissions of the file, so the file is made private first."""
    if path.exists():
        return
    if not create:
        raise ConfigError(f"no database at {path}", hint="is this the right folder?")
    with raising_disk_errors(path):
        path.touch(mode=FILE_MODE, exist_ok=False)


async def _prepare_when_unlocked(set_up: Callable[[], Awaitable[object]]) -> None:
    """At the opening, wait for another program that holds the database; each try takes seconds."""
    for _ in range(OPENING_WAIT_MS // BUSY_MS):
        try:
            await set_up()
        except sqlite3.OperationalError as error:
            if not is_locked_out(error):
                raise
            log.warning("the start waits, for another program holds the database: %s", CLOSE_IT)
        else:
            return
    await set_up()


async def _connect(
    path: Path,
    checkpoint_pages: int,
    limits: JournalLimits,
    opened: list[SqliteDisk],
    *,
    repairing: bool,
) -> None:
    """Open both connections; the disk is in ``opened`` if and only if it must be closed."""

    damaged = 0

    def set_up(connection: Writer) -> None:
        nonlocal damaged
        small = path.stat().st_size <= CHECK_BYTES_MAX
        prepare(connection, checkpoint_pages=checkpoint_pages, check=small)
        damaged = repair_rows(connection) if repairing else 0

    async def attempt(*, keep_ballast: bool) -> None:
        writer, raw = await open_writer(path)
        try:
            await _prepare_when_unlocked(partial(on_thread, writer, raw, set_up))
            with ExitStack() as failing:
                reader = failing.enter_context(closing(open_reader(path)))
                disk = SqliteDisk(writer, raw, reader, path, checkpoint_pages, limits)
                disk.damaged = damaged
                failing.pop_all()
        except BaseException:
            await writer.close()
            raise
        try:
            await disk._open(keep_ballast=keep_ballast)
        except BaseException:
            await disk._close()
            raise
        opened.append(disk)

    try:
        try:
            await attempt(keep_ballast=True)
        except sqlite3.OperationalError as error:
            if not may_be_disk_full(error):
                raise
            _ballast(path).release()
            await attempt(keep_ballast=False)
    except sqlite3.Error as error:
        raise storage_error(error, "opening the database", written=path) from error


def _ballast(path: Path) -> Ballast:
    return Ballast(path.with_name(path.name + ".ballast"), BALLAST_BYTES)


async def _to_the_end(work: Coroutine[Any, Any, None]) -> None:
    """Await ``work`` whatever happens to us; a cancellation is passed on afterwards."""
    task = asyncio.get_running_loop().create_task(work)
    cancelled = False
    while not task.done():
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            cancelled = True
    task.result()
    if cancelled:
        raise asyncio.CancelledError


async def _folded(writer: aiosqlite.Connection) -> bool:
    rows = list(await writer.execute_fetchall("PRAGMA wal_checkpoint(TRUNCATE)"))
    return bool(rows[0][0] == 0)


async def _checkpoint(writer: aiosqlite.Connection) -> None:
    """Fold the whole WAL into the file, flushed, and cut it to nothing."""
    if not await _folded(writer):
        raise StorageError("another program reads the database and holds its log open")
