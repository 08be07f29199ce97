"""A node's home: one folder with all that a node is, and nobody else in it.

::

    p2pmed.toml     settings, for people
    keystore        sealed keys
    manifest        the network's signed manifest
    chain           this node's credential chain
    retired         root keys that no longer count, as its authority told, if there are any
    no-medicine     empty; the node has no medical types or services
    no-passphrase   empty; the keystore is sealed with ``OPEN_PASSPHRASE``
    boot            how often the node has run, and the incarnation of its log
    mark-<count>    empty; which file it is tells a copy (storage/mark.py)
    node.db         the database (storage/sqlite.py), with -wal, -shm, .lock, .ballast
    lock            held by the process that runs the node

Rules: what the files contain is opaque here, except ``boot``; a file is replaced whole; one
process at a time. A home that went back in time must be noticed *before* anything is
signed, because a vote or a log entry that is forgotten is cast twice: ``boot`` and a row of
the database count together, and a count that does not agree means that one of the two came
out of a backup. So does a mark that is not the file that the database remembers: that is
a folder copied back or cloned. What no file can tell, an image of the whole disk put back,
the peers tell by the log they hold.

``spec/storage.md``, section 4.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import (
    AsyncExitStack,
    ExitStack,
    asynccontextmanager,
    closing,
    contextmanager,
    suppress,
)
from enum import IntEnum, StrEnum
from pathlib import Path
from typing import Final, TypeVar

from p2pmed.errors import (
    ConfigError,
    CorruptRow,
    DecodeError,
    DiskFull,
    InUse,
    P2pmedError,
    StorageError,
)
from p2pmed.ledger.history import Rows
from p2pmed.sentences import say
from p2pmed.storage.connections import open_reader
from p2pmed.storage.files import (
    GATEWAY,
    exclusive,
    make_folder,
    raising_disk_errors,
    read_file,
    replace_file,
)
from p2pmed.storage.mark import Mark, Traces, drop_other_marks, look_at, make_mark
from p2pmed.storage.memory import MemoryDisk
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.row_repair import ALWAYS_BYTES_MAX, MARK, Row, damaged_rows
from p2pmed.storage.schema import SCHEMA_VERSION, DamagedPages, storage_error
from p2pmed.storage.sqlite import SqliteDisk, open_disk
from p2pmed.system.drives import must_keep_a_home
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, NonNegativeInt, Wire
from p2pmed.world import Disk, Space

T = TypeVar("T")

BOOT_KEY: Final = b"storage.boot"
"""META row: the ``boot`` file's count and incarnation, as the database saw them last."""

MARK_KEY: Final = b"storage.mark"
"""META row: the ``Mark`` of the last opening or closing."""

LOCK_AGAIN_S: Final = 0.1
"""How often a home that is in use is tried again; a command has it open for half a second."""


class HomeFile(StrEnum):
    """The files of a home whose contents are others' business."""

    CONFIG = "p2pmed.toml"
    KEYSTORE = "keystore"
    MANIFEST = "manifest"
    CHAIN = "chain"


_ANSWERED: Final = (HomeFile.MANIFEST, HomeFile.CHAIN)
"""What an authority's answer brings."""


class _Phase(IntEnum):
    """Where a run stands when the count was written."""

    STEADY = 0
    """File and database agree."""
    STEPPING = 1
    """The file is one ahead, until the database has followed."""
    RESTORED = 2
    """A step back in time was seen and no new incarnation chosen yet."""


class _Boot(Wire):
    """What ``boot`` holds."""

    version: NonNegativeInt
    count: NonNegativeInt
    incarnation: Bytes16
    phase: NonNegativeInt
    inode: NonNegativeInt
    """Of ``node.db``; 0 before there is one. Asked where the database remembers no mark."""


class _Row(Wire):
    """What the META row holds."""

    count: NonNegativeInt
    incarnation: Bytes16


BOOT_VERSION: Final = 1
_BOOT_FILE: Final = "boot"
DATABASE: Final = "node.db"
_INODE_MASK: Final = 2**53 - 1
_HINT: Final = "make a home with: p2pmed init"


class Home:
    """An open home; made by ``open_home``, valid inside its ``async with``."""

    def __init__(self, path: Path, disk: SqliteDisk, boot: _Boot) -> None:
        self.path = path
        self.disk = disk
        self._boot = boot

    def __repr__(self) -> str:
        return f"<Home {self.path}, run {self._boot.count}>"

    @property
    def restored(self) -> bool:
        """The home went back in time: sign nothing before ``adopt``. Stays across runs."""
        return self._boot.phase == _Phase.RESTORED

    @property
    def count(self) -> int:
        """Rises with every opening and closing."""
        return self._boot.count

    @property
    def incarnation(self) -> bytes:
        """16 bytes: the incarnation of this node's own log."""
        return self._boot.incarnation

    def read(self, file: HomeFile) -> bytes:
        """As ``read_home``."""
        return read_home(self.path, file)

    def write(self, file: HomeFile, content: bytes) -> None:
        """Replace a file whole. Raises ``DiskFull``, ``ConfigError`` or ``StorageError``."""
        replace_file(self.path / file, content)

    async def adopt(self, incarnation: bytes) -> None:
        """Go on as ``incarnation`` (16 fresh random bytes): so it answers ``restored``.

        Durable on return, together with everything staged before. Cancelled or failed, the
        home is still ``restored`` at the next opening.
        """
        assert len(incarnation) == 16
        await self._step(incarnation, _Phase.RESTORED)

    async def _step(self, incarnation: bytes, meanwhile: _Phase, *, running: bool = True) -> None:
        """Count one up: file, database, file. A power cut between is told from a restore.

        The old mark stays until the database remembers the new one, whose name is durable with
        ``boot``, in the same folder.
        """
        count = self._boot.count + 1
        inode = _inode(self.path / DATABASE)
        mark = self._despite_full(lambda: _new_mark(self.path, count, running=running))
        self._write_boot(_Boot(BOOT_VERSION, count, incarnation, meanwhile, inode))
        self.disk.stage(Space.META, BOOT_KEY, codec.encode(_Row(count, incarnation)))
        self.disk.stage(Space.META, MARK_KEY, codec.encode(mark))
        await self.disk.commit()
        self._write_boot(_Boot(BOOT_VERSION, count, incarnation, _Phase.STEADY, inode))
        drop_other_marks(self.path, count)

    def _write_boot(self, boot: _Boot) -> None:
        self._despite_full(lambda: _store_boot(self.path, boot))
        self._boot = boot

    def _despite_full(self, write: Callable[[], T]) -> T:
        """``write``, a second time with the room that the ballast kept."""
        try:
            return write()
        except DiskFull:
            if not self.disk.spend_ballast():
                raise
            return write()


def create_home(path: Path, files: Mapping[HomeFile, bytes], *, incarnation: bytes) -> None:
    """Make the folder ``path`` with ``files`` in it; ``incarnation`` is 16 random bytes.

    ``boot`` is written last: a home without it was not finished. Raises ``ConfigError`` (it
    is there already, or not allowed), ``DiskFull`` or ``StorageError``.
    """
    make_folder(path)
    for file, content in files.items():
        replace_file(path / file, content)
    _store_boot(path, _Boot(BOOT_VERSION, 0, incarnation, _Phase.STEADY, 0))


def read_home(path: Path, file: HomeFile) -> bytes:
    """The bytes of a file, locked or not. Raises ``ConfigError`` if there is none."""
    content = read_file(path / file)
    if content is None and file in _ANSWERED and (path / HomeFile.KEYSTORE).exists():
        raise ConfigError(
            f"{path} is not enrolled yet",
            hint="carry its request.txt to the authority, and the answer back: `p2pmed enrol`",
        )
    if content is None:
        raise ConfigError(f"no {file} in {path}", hint=_HINT)
    return content


def write_home(path: Path, file: HomeFile, content: bytes) -> None:
    """Replace a file of a home that no process runs. Raises as ``lock_home``, ``DiskFull``."""
    with lock_home(path):
        replace_file(path / file, content)


@contextmanager
def look_into(path: Path) -> Iterator[tuple[Disk, bytes, bool]]:
    """The rows of a home, the incarnation of its own log, and whether it went back in time.

    Reads beside whoever has it open. Raises ``ConfigError`` (no home) or ``StorageError``.
    """
    boot, database = _load_boot(path), path / DATABASE
    if boot is None:
        read_home(path, HomeFile.CONFIG)  # else there is no home at all
    traces = _look_at(path)
    with read_disk(database) as disk:
        row, mark = _load_row(disk, BOOT_KEY, _Row), _load_row(disk, MARK_KEY, Mark)
        went_back = boot is None or _went_back(boot, row, mark, _inode(database), traces)
        yield disk, boot.incarnation if boot else bytes(16), went_back


@contextmanager
def lock_home(path: Path) -> Iterator[None]:
    """Keep every other process out. Raises ``ConfigError`` naming the process inside."""
    if not path.is_dir():
        raise ConfigError(f"no home at {path}", hint=_HINT)
    with exclusive(path / "lock", "home"):
        yield


async def _locked(path: Path, patience_s: float) -> ExitStack:
    """``lock_home``, tried again until ``patience_s`` are over."""
    stack = ExitStack()
    while True:
        try:
            stack.enter_context(lock_home(path))
        except InUse:
            if patience_s <= 0:
                raise
            await asyncio.sleep(LOCK_AGAIN_S)
            patience_s -= LOCK_AGAIN_S
        else:
            return stack


@asynccontextmanager
async def open_home(path: Path, *, patience_s: float = 0) -> AsyncIterator[Home]:
    """Lock the home, open its database, count the run, and say whether it was restored.

    Waits ``patience_s`` for another process that has it open. Raises ``ConfigError`` (no home,
    not writable, on a network share), ``InUse``, ``DiskFull`` or ``StorageError``. On leaving, the
    count steps once more, so that a copy of the database taken during this run is recognised; a
    broken disk is left as it is.
    """
    with await _locked(path, patience_s):
        must_keep_a_home(path)
        if (path / GATEWAY).exists():
            raise ConfigError("this is a gateway's home", hint="run it: `p2pmed county gateway`")
        _load_boot(path)  # a newer program's home is left untouched
        database = path / DATABASE
        was_there, traces = _inode(database), _look_at(path)
        async with _open_database(path) as disk:
            before = _load_boot(path)
            row = _load_row(disk, BOOT_KEY, _Row)
            mark = _load_row(disk, MARK_KEY, Mark)
            home = Home(path, disk, before or _Boot(BOOT_VERSION, 0, bytes(16), _Phase.STEADY, 0))
            if before is None or _went_back(before, row, mark, was_there, traces):
                # A count above both, so that neither of them is met again.
                count = max(home.count, row.count if row else 0) + 1
                home._write_boot(
                    _Boot(BOOT_VERSION, count, home.incarnation, _Phase.RESTORED, was_there)
                )
            else:
                await home._step(home.incarnation, _Phase.STEPPING)
            try:
                yield home
            finally:
                if disk.broken is None and not home.restored:
                    with suppress(P2pmedError):  # half a step is as good as none
                        await home._step(home.incarnation, _Phase.STEPPING, running=False)


@asynccontextmanager
async def _open_database(home: Path) -> AsyncIterator[SqliteDisk]:
    """One with damaged pages is made again. It may lose its newest rows, so it is restored."""
    database = home / DATABASE
    async with AsyncExitStack() as stack:
        try:
            opening = open_disk(database, create=True, repairing=_is_checked(home))
            disk = await stack.enter_async_context(opening)
        except DamagedPages as error:
            from p2pmed.storage.rescue import rescue, take_place

            if (new := await asyncio.to_thread(rescue, database)) is None:
                error.hint = say(
                    "rename this computer's p2pmed folder, start again, and restore a backup"
                )
                raise
            for name in (MARK, _BOOT_FILE):
                replace_file(home / name, b"")
            take_place(new, database)
            disk = await stack.enter_async_context(open_disk(database, create=False))
        yield disk


def _is_checked(home: Path) -> bool:
    """Whether every row is checked before use: of a small database, or one known to be damaged."""
    with suppress(OSError):
        return (home / MARK).exists() or (home / DATABASE).stat().st_size <= ALWAYS_BYTES_MAX
    return False


def damaged_at_rest(home: Path) -> list[Row]:
    """The damaged rows that the next opening of a home will meet. Raises ``StorageError``."""
    database = home / DATABASE
    if not (_is_checked(home) and database.exists()):
        return []
    try:
        with closing(open_reader(database)) as connection:
            is_current = connection.execute("PRAGMA user_version").fetchone() == (SCHEMA_VERSION,)
            return damaged_rows(connection) if is_current else []
    except sqlite3.Error as error:
        raise storage_error(error, "checking the database") from error


def _went_back(
    boot: _Boot, row: _Row | None, mark: Mark | None, inode: int, traces: Traces
) -> bool:
    """Whether the file and the database cannot both be the newest of this home."""
    if boot.phase == _Phase.RESTORED:
        return True
    if row is None:
        # Before the first run has counted there is nothing to lose.
        return boot.count > (1 if boot.phase == _Phase.STEPPING else 0)
    if row.incarnation != boot.incarnation or traces.report_copy(mark, row.count):
        return True
    if (mark is None or mark.count != row.count) and boot.inode not in (0, inode):
        return True
    behind = boot.count - row.count
    return behind not in ((0, 1) if boot.phase == _Phase.STEPPING else (0,))


def _load_boot(path: Path) -> _Boot | None:
    """The boot record; ``None`` if it is missing or unreadable: the newest is not known."""
    raw = read_file(path / _BOOT_FILE)
    if raw is None:
        return None
    try:
        boot = codec.decode(raw, _Boot)
    except DecodeError:
        return None
    if boot.version > BOOT_VERSION:
        raise StorageError(
            f"the home has boot record {boot.version}, this program knows {BOOT_VERSION}",
            hint="use the newer program again",
        )
    return boot


def _store_boot(path: Path, boot: _Boot) -> None:
    replace_file(path / _BOOT_FILE, codec.encode(boot))


def _load_row[T](disk: Disk, key: bytes, kind: type[T]) -> T | None:
    try:
        raw = disk.get(Space.META, key)
        return None if raw is None else codec.decode(raw, kind)
    except CorruptRow:  # the newest is not known
        return None
    except DecodeError as error:
        raise StorageError(f"the database's row {key.decode()} is not one") from error


def _new_mark(path: Path, count: int, *, running: bool) -> Mark:
    with raising_disk_errors(path):
        return make_mark(path, count, running=running)


def _look_at(path: Path) -> Traces:
    with raising_disk_errors(path):
        return look_at(path, path / DATABASE)


def _inode(path: Path) -> int:
    try:
        return path.stat().st_ino & _INODE_MASK
    except FileNotFoundError:
        return 0


# A database read beside whoever writes it: one moment of it, and nothing is ever staged.


class ReadOnlyDisk:
    """A ``world.Disk`` for reading only."""

    def __init__(self, rows: Rows) -> None:
        self.get = rows.get
        self.scan = rows.scan

    def stage(self, space: Space, key: bytes, value: bytes | None) -> None:
        """Never called: a reader stages nothing."""
        raise AssertionError

    def scrub(self) -> None:
        """Never called."""
        raise AssertionError


@contextmanager
def read_disk(path: Path) -> Iterator[Disk]:
    """The rows of the database at ``path``; none if there is no file, or a node is making it now.

    Raises ``StorageError``.
    """
    if not path.exists() or not path.stat().st_size:
        yield ReadOnlyDisk(MemoryDisk())
        return
    try:
        connection = open_reader(path)
    except sqlite3.Error as error:
        raise storage_error(error, "opening the database") from error
    with closing(connection):
        try:
            connection.execute("BEGIN")
            made = connection.execute("SELECT 1 FROM sqlite_schema WHERE name = 'bulk'").fetchone()
            rows = DatabaseReader(connection) if made else MemoryDisk()
        except sqlite3.Error as error:
            raise storage_error(error, "reading") from error
        yield ReadOnlyDisk(rows)
