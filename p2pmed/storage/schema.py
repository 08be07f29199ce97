"""The database file: its tables, its version, how a connection is set up, what errors mean.

Rule: a connection is not used before ``harden`` has read back every setting that safety
rests on; a file that is not ours, or is newer than we are, is refused and left untouched.

Why ``bulk`` stands apart. Large values in a ``WITHOUT ROWID`` table fill the inner pages of its
tree, and spill at a quarter of a page: a rowid table with a unique index is nearly three times as
fast. For small rows one tree is faster than two. ``journal.py`` explains ``fresh`` and ``runs``.

Each row carries a CRC-32 over space, key and value, because SQLite does not notice a bit
that flips inside a value. Rows are not compressed: signatures, hashes and sealed bodies are
nearly all there is, and sealed bodies were compressed before they were sealed.
"""

from __future__ import annotations

import logging
import sqlite3
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from zlib_ng.zlib_ng import crc32

from p2pmed.errors import ConfigError, DiskFull, StorageError
from p2pmed.sentences import say
from p2pmed.storage.files import write_refused
from p2pmed.world import Space, is_bulky

log = logging.getLogger("p2pmed.storage")

SCHEMA_VERSION: Final = 2
SCHEMA_KEY: Final = b"storage.schema"
"""META row, 4 bytes big-endian: the version again, where a copy of the rows keeps it."""

APPLICATION_ID: Final = 0x70326D64
"""``p2md``, in the file's header: another program's database is refused."""

PAGE_BYTES: Final = 4096
"""Of a new file; one that a release before 0.3.0 made keeps its 8,192."""
CACHE_KIB: Final = 8192
"""Page cache of each of the two connections."""
SQLITE_OLDEST: Final = (3, 33)
BUSY_MS: Final = 5_000
"""How long one statement waits for another program that uses the file."""
CLOSE_IT: Final = say("close the program that has `node.db` open, such as a database browser")

Migration = Callable[[sqlite3.Connection], None]
"""Brings a database from its version to the next; runs inside the one transaction."""


def _add_journal(connection: sqlite3.Connection) -> None:
    """No row moves. ``kv`` is renamed, so that an older program fails and shows nothing stale."""
    connection.execute("ALTER TABLE kv RENAME TO settled")
    connection.execute(
        "CREATE TABLE fresh (space INTEGER NOT NULL, key BLOB NOT NULL, value BLOB,"
        " sum INTEGER NOT NULL)"
    )
    connection.execute(
        "CREATE TABLE runs (run INTEGER NOT NULL, space INTEGER NOT NULL, key BLOB NOT NULL,"
        " value BLOB NOT NULL, sum INTEGER NOT NULL, PRIMARY KEY (run, space, key)) WITHOUT ROWID"
    )


MIGRATIONS: Final[Mapping[int, Migration]] = {1: _add_journal}
"""By the version they start from. Version 1 is the first that was released."""

_TABLES: Final = (
    "CREATE TABLE kv (space INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,"
    " sum INTEGER NOT NULL, PRIMARY KEY (space, key)) WITHOUT ROWID",
    "CREATE TABLE bulk (space INTEGER NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,"
    " sum INTEGER NOT NULL, UNIQUE (space, key))",
)
"""Those of version 1, from which a new database is brought up like any other."""

_SETTINGS: Final = (
    # name, value to set, value to read back
    ("journal_mode", "WAL", "wal"),
    ("synchronous", "FULL", 2),
    ("fullfsync", "1", 1),  # F_FULLFSYNC on macOS, for checkpoints too; nothing elsewhere
    ("foreign_keys", "1", 1),
    ("trusted_schema", "0", 0),
    ("cell_size_check", "1", 1),
    ("temp_store", "MEMORY", 2),
    ("secure_delete", "1", 1),  # what is overwritten or deleted is zeros, in moved pages too
    ("cache_size", f"-{CACHE_KIB}", -CACHE_KIB),
)

DISK_FULL: Final = frozenset({"SQLITE_FULL", "SQLITE_IOERR_SHMSIZE"})
"""SQLite's names for a write (of the WAL's index, the second) that found no room."""

_MAYBE_DISK_FULL: Final = "SQLITE_IOERR_WRITE"
"""Every write that the system refused but one with ENOSPC: also for a quota (EDQUOT) that is used
up (``unixWrite`` in SQLite's os_unix.c)."""

_SENTENCES: Final = (
    # the start of SQLite's name of an error, and what it means to a person
    ("SQLITE_FULL", "the disk is full"),
    ("SQLITE_IOERR_SHMSIZE", "the disk is full"),
    ("SQLITE_IOERR", "the disk reported a read or write error"),
    ("SQLITE_READONLY", "the database cannot be written"),
    ("SQLITE_CORRUPT", "the database file is damaged"),
    ("SQLITE_NOTADB", "the file is not a database"),
    ("SQLITE_BUSY", "another program holds the database"),
    ("SQLITE_LOCKED", "another program holds the database"),
    ("SQLITE_CANTOPEN", "the database cannot be opened"),
)


class DamagedPages(StorageError):
    """SQLite cannot read parts of the file."""

    def __init__(self, sentence: str, *, hint: str = "") -> None:
        super().__init__(sentence, hint=hint or say("start the node: it repairs what it can"))


def storage_error(error: sqlite3.Error, doing: str, *, written: Path | None = None) -> StorageError:
    """What SQLite said while ``doing``, in one sentence without any content.

    ``written`` is the database, beside which a refused write is tried again to learn the reason.
    """
    name = getattr(error, "sqlite_errorname", None) or type(error).__name__
    if written is not None and name == _MAYBE_DISK_FULL:
        probe = written.with_name(written.name + ".probe")
        refused = write_refused(probe)
        with suppress(OSError):
            probe.unlink()
        if isinstance(refused, DiskFull):
            return DiskFull(f"no room for the database ({name}) while {doing}", hint=refused.hint)
    meaning = next((text for start, text in _SENTENCES if name.startswith(start)), "SQLite failed")
    sentence = f"{meaning} ({name}) while {doing}"
    if name in DISK_FULL:
        return DiskFull(sentence, hint="free some space, then start again")
    if is_locked_out(error):
        return StorageError(sentence, hint=CLOSE_IT)
    if name.startswith(("SQLITE_CORRUPT", "SQLITE_NOTADB")):
        return DamagedPages(sentence)
    return StorageError(sentence, hint="stop, check the disk, then start again")


def is_locked_out(error: sqlite3.Error) -> bool:
    """Whether a statement failed only because another program holds the database."""
    return str(getattr(error, "sqlite_errorname", "")).startswith("SQLITE_BUSY")


def may_be_disk_full(error: sqlite3.Error) -> bool:
    """Whether a write was refused, perhaps for want of room. A flush that failed is no such."""
    name = getattr(error, "sqlite_errorname", "")
    return name in DISK_FULL or name == _MAYBE_DISK_FULL


def table_of(space: Space, key: bytes = b"") -> str:
    """Return the name of the SQLite table that stores a key; large values have their own table.

    It is ``bulk`` for large values, else ``settled``.
    That is where the row is in a small, cleanly closed data directory.
    """
    return "bulk" if is_bulky(space, key) else "settled"


def checksum(space: int, key: bytes, value: bytes) -> int:
    """CRC-32 of the value, continued from that of the key, which starts at the space."""
    return crc32(value, crc32(key, space))


def corrupt_rows(connection: sqlite3.Connection) -> int:
    """How many rows of a database of version 1, such as a backup, do not match their checksum."""
    rows = connection.execute(
        "SELECT space, CAST(key AS BLOB), CAST(value AS BLOB), sum FROM kv UNION ALL"
        " SELECT space, CAST(key AS BLOB), CAST(value AS BLOB), sum FROM bulk"
    )
    return sum(
        not isinstance(space, int) or checksum(space, key or b"", value or b"") != expected
        for space, key, value, expected in rows
    )


def deletion_sum(space: Space, key: bytes) -> int:
    """The checksum of a row of the journal that says "deleted"."""
    return checksum(space, key, b"") ^ 0xFFFF_FFFF


def harden(connection: sqlite3.Connection, *, writer: bool, checkpoint_pages: int) -> None:
    """Set a connection up and read back what was set.

    Raises ``StorageError`` if SQLite did not accept a setting.
    """
    connection.execute(f"PRAGMA busy_timeout = {BUSY_MS}")
    connection.execute(f"PRAGMA wal_autocheckpoint = {checkpoint_pages if writer else 0}")
    if writer:
        connection.execute(f"PRAGMA page_size = {PAGE_BYTES}")  # of a new file only
    else:
        connection.execute("PRAGMA query_only = 1")
    for name, value, expected in _SETTINGS:
        if name == "journal_mode" and not writer:
            continue  # a restored database has no WAL until its first start
        connection.execute(f"PRAGMA {name} = {value}")
        found = connection.execute(f"PRAGMA {name}").fetchone()[0]
        if found != expected:
            raise StorageError(f"SQLite keeps {name} at {found!r}, not {expected!r}")


def refuse_old_sqlite() -> None:
    """Raises ``ConfigError`` if Python's SQLite lacks what our statements use."""
    if sqlite3.sqlite_version_info < SQLITE_OLDEST:
        oldest = ".".join(map(str, SQLITE_OLDEST))
        raise ConfigError(
            say("this Python has SQLite {0}; p2pmed needs {1}", sqlite3.sqlite_version, oldest),
            hint="update the system, or install a Python that brings its own SQLite",
        )


def prepare(connection: sqlite3.Connection, *, checkpoint_pages: int, check: bool) -> None:
    """Make a fresh connection the writer of our database.

    Raises ``StorageError`` (foreign, newer or damaged: left as it was) or ``sqlite3.Error``.
    """
    refuse_old_sqlite()
    _refuse_newer(_version(connection), SCHEMA_VERSION)
    # Backups have format 1. One that was just restored has no WAL: no older version has run on it.
    was_in_use = connection.execute("PRAGMA journal_mode").fetchone()[0] == "wal"
    harden(connection, writer=True, checkpoint_pages=checkpoint_pages)
    if check:
        refuse_damage(connection.execute("PRAGMA quick_check(1)"))
    if 0 < (found := migrate(connection)) < SCHEMA_VERSION and was_in_use:
        log.warning(
            "the database went from format %d to %d, which versions before 0.3.0 cannot open",
            found,
            SCHEMA_VERSION,
        )


def is_older(path: Path) -> bool:
    """Whether opening the database at ``path`` would change its format.

    Reads the header only. Never call it where the database is open: closing a file drops the
    process's locks on it.
    """
    try:
        with path.open("rb") as file:
            header = file.read(72)
    except OSError:  # opening it names the cause
        return False
    version, application = (int.from_bytes(header[at : at + 4], "big") for at in (60, 68))
    return application == APPLICATION_ID and 0 < version < SCHEMA_VERSION


def refuse_damage(rows: Iterable[Any]) -> None:
    """Raise ``StorageError`` unless ``rows``, what a check returned, say ok."""
    if [row[0] for row in rows] != ["ok"]:
        raise DamagedPages("the database file is damaged")


def migrate(
    connection: sqlite3.Connection,
    *,
    target: int = SCHEMA_VERSION,
    migrations: Mapping[int, Migration] = MIGRATIONS,
) -> int:
    """Make a new database, or bring an old one to ``target``, in one transaction.

    Returns the version found: ``target`` when nothing was to do, -1 when it was empty.
    Raises ``StorageError`` for a foreign or newer database, which is left as it was.
    """
    connection.execute("BEGIN IMMEDIATE")
    try:
        found = _version(connection)
        _refuse_newer(found, target)
        if found == -1:
            for statement in _TABLES:
                connection.execute(statement)
            connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
        for version in range(1 if found == -1 else found, target):
            migrations[version](connection)
        if found != target:
            stamp(connection, target)
        connection.execute("COMMIT")
    except BaseException:
        if connection.in_transaction:
            connection.execute("ROLLBACK")
        raise
    return found


def _refuse_newer(found: int, known: int) -> None:
    if found > known:
        raise StorageError(
            f"the database has schema {found}, this program knows {known}",
            hint="use the newer program again, or restore a backup made by this one",
        )


def _version(connection: sqlite3.Connection) -> int:
    """The schema's version, -1 for an empty database."""
    application = connection.execute("PRAGMA application_id").fetchone()[0]
    version: int = connection.execute("PRAGMA user_version").fetchone()[0]
    if application == APPLICATION_ID:
        return version
    tables = connection.execute("SELECT count(*) FROM sqlite_schema").fetchone()[0]
    if application or version or tables:
        raise StorageError("the database belongs to another program", hint="name another file")
    return -1


def stamp(connection: sqlite3.Connection, version: int) -> None:
    """Write the version in the header and in META."""
    connection.execute(f"PRAGMA user_version = {version}")
    value = version.to_bytes(4, "big")
    table = "kv" if version == 1 else "settled"
    connection.execute(
        f"INSERT OR REPLACE INTO {table} (space, key, value, sum) VALUES (?, ?, ?, ?)",  # noqa: S608
        (int(Space.META), SCHEMA_KEY, value, checksum(Space.META, SCHEMA_KEY, value)),
    )


def read_only_uri(path: Path, *, immutable: bool = False) -> str:
    """The URI by which SQLite opens an absolute path read-only, also on a Windows share.

    SQLite refuses a URI with a host, so a share's server becomes the start of the path.
    """
    uri = path.as_uri()
    if not uri.startswith("file:///"):
        uri = f"file://{uri.removeprefix('file:')}"
    return f"{uri}?mode=ro{'&immutable=1' if immutable else ''}"
