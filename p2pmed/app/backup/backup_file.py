"""A backup of a home: one file, made while the node runs or not; and a home made from it.

The file is the home's database, copied by SQLite's own backup in one step (a consistent
snapshot, whatever is written meanwhile), with one more table for the small files of the home:

::

    home_file(name TEXT PRIMARY KEY, content BLOB)   p2pmed.toml, keystore, manifest, chain,
                                                     ``staff``: the whole folder; and those of
                                                     ``SOMETIMES`` that there are

Rules:

* The file ``boot`` is left out. A home without it is a *restored* home (``storage/home.py``): it
  goes on as a new incarnation of its log, and casts no vote that it may have cast before
  (``replica/membership/restart.py``). A backup that could be told from the original by nothing
  would be a clone.
* What is secret stays sealed: the keystore and staff's keys under their passphrases, patients'
  records under their keys. The pepper of the device is in it, so a backup is exactly as hard to
  guess at as the home. Envelopes (who wrote when, about which pseudonym) are as readable as in the
  home.
* A backup is its owner's own file. It is still opened as if a stranger had made it: our application
  id, our tables and nothing else, SQLite's whole check, bounded small files.
* With it go the facility's attachments (``backed_up_attachments.py``), a root key that lies in the
  home (``inviting_keys.py``), and adopted villages (``adopted_homes.py``). The answer names what
  is left out.
* Loaded forms and pathways go with it (``backup_works.py``), in the row ``library``. That is text,
  like every row that is no file.
* The copy has schema 1, without journal and runs: a restore and a county's store read only that.
* Rows that fail their checksum are copied and counted (``damaged_rows``): the rest is worth saving.
* The home's own disk may be full: a backup needs no room there.
* Whole or not there: temporary name, flush, read back from the medium, rename.

Blocking; whoever has an event loop runs it in a thread.
"""

from __future__ import annotations

import re
import shutil
import sqlite3
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from p2pmed.aio.clock import SystemClock
from p2pmed.app.backup.adopted_homes import TABLE as ADOPTED_TABLE
from p2pmed.app.backup.adopted_homes import add_adopted, adopted_in, extract_adopted
from p2pmed.app.backup.backed_up_attachments import (
    TABLE,
    Choice,
    add_files,
    choose_files,
    put_files,
    put_shared_files,
)
from p2pmed.app.backup.inviting_keys import ROW as INVITING
from p2pmed.app.backup.inviting_keys import (
    is_root_left_out,
    pack_inviting_keys,
    unpack_inviting_keys,
)
from p2pmed.app.backup.shared_files import SharedFiles
from p2pmed.app.staff import security_log
from p2pmed.app.staff.endings import carry_over
from p2pmed.app.staff.staff_roles import FILE as ROLES
from p2pmed.app.staff.staff_roles import roles_at
from p2pmed.app.staff.tokens import FILE as TOKENS
from p2pmed.app.staff.tokens import drop_tokens, valid_tokens
from p2pmed.errors import (
    INPUT_ERRORS,
    ConfigError,
    CorruptRow,
    DecodeError,
    DiskFull,
    NotFound,
    StorageError,
)
from p2pmed.functions.hooks import load
from p2pmed.ledger.author_log import AuthorLogRow
from p2pmed.ledger.history import runs_of
from p2pmed.ledger.stubs import StubReason, make_stub
from p2pmed.node.home.enrolled_people import FILE as ENROLLED
from p2pmed.node.home.enrolled_people import begin_enrolled
from p2pmed.node.home.kinds import has_medicine
from p2pmed.node.home.last_backup import MADE
from p2pmed.node.home.recovery_words import SHOWN_MARK
from p2pmed.node.home.restore_gap import lost_since, mark_lost_since, time_in
from p2pmed.node.home.setup import RETIRED_FILE
from p2pmed.node.hosting.bundled import LOADED_WORKS
from p2pmed.node.joining.adoption import FOLDER as ADOPTED
from p2pmed.node.joining.adoption import adopted_homes
from p2pmed.replica.maintenance.damage import open_notes
from p2pmed.sentences import say
from p2pmed.storage.files import (
    FILE_BYTES_MAX,
    HAS_TOPICS,
    NO_MEDICINE,
    NO_PASSPHRASE,
    disk_error,
    make_folder,
    read_file,
    replace_file,
    write_refused,
)
from p2pmed.storage.home import DATABASE, HomeFile, ReadOnlyDisk, lock_home
from p2pmed.storage.home_folders import SITE, delete, is_vacant
from p2pmed.storage.journal import as_first_schema
from p2pmed.storage.new_file import keep_file, refuse_existing
from p2pmed.storage.reader import DatabaseReader
from p2pmed.storage.row_repair import MARK
from p2pmed.storage.schema import (
    APPLICATION_ID,
    SCHEMA_VERSION,
    corrupt_rows,
    may_be_disk_full,
    migrate,
    read_only_uri,
    storage_error,
)
from p2pmed.storage.shelf import FOLDER
from p2pmed.storage.staff_files import ENVELOPE, every_staff, pack_staff, unpack_staff
from p2pmed.system.files import (
    PartFile,
    flush_file,
    flush_folder,
    is_locked,
    rename,
    temporary_name,
)
from p2pmed.system.local_time import utc_at
from p2pmed.values import Value
from p2pmed.wire import codec
from p2pmed.world import Space

SUFFIX: Final = ".p2pmed-backup"
SPARE_SPACE_BYTES: Final = 16 * 1024 * 1024

STAFF: Final = "staff"
LIBRARY: Final = "library"
TIME: Final = "time"
"""The row with the backup's time in milliseconds. It is text."""
UPDATED: Final = "updated"
"""A row that backups up to 0.9.0 have in place of an empty list of enrolled people."""
SHARED: Final = "shared"
_COUNTED: Final = (
    "attachments",
    "attachments_elsewhere",
    "attachments_missing",
    "damaged_rows",
    "missing_entries",
)
"""The numbers in a backup's answer; they include those of adopted homes."""
_FILE_NAME: Final = re.compile("[0-9a-f]{64}")
REQUEST: Final = "request.txt"
SOMETIMES: Final = (
    ENVELOPE,
    SHOWN_MARK,
    RETIRED_FILE,
    REQUEST,
    "issuing",  # these four are those of app/provisioning/laptops and node/joining
    "village",
    "continues",
    "villages",
    TOKENS,
    ROLES,
    ENROLLED,
    NO_MEDICINE,
    HAS_TOPICS,
    NO_PASSPHRASE,
)
"""Files that a home may have, and that nobody else has."""
MADE_FORMAT: Final = "%Y-%m-%dT%H:%M:%SZ"
_COPY_AGAIN: Final = "copy the file from its USB drive again, or use an older backup"
_TABLE: Final = "CREATE TABLE home_file (name TEXT PRIMARY KEY, content BLOB NOT NULL)"
_TABLES: Final = frozenset({("table", "kv"), ("table", "bulk"), ("table", "home_file")})


def place_of(home: Path, destination: Path, now_ms: int, *, suffix: str = SUFFIX) -> Path:
    """The new file: ``destination``, or if it is a folder, a dated name in it."""
    if not destination.is_dir():
        return destination
    day = utc_at(now_ms).strftime("%Y-%m-%d-%H%M%S")
    return destination / f"{home.resolve().name}-{day}{suffix}"


def is_running(home: Path) -> bool:
    """Whether some process holds the home's lock. Raises ``NotFound`` if there is no home."""
    if not home.is_dir():
        raise NotFound(say("no home at {0}", home), hint="make a home with: p2pmed init")
    return is_locked(home / "lock")


def back_up_stopped(home: Path, path: Path, *, force: bool = False) -> dict[str, Any]:
    """Back up a home that no process runs. Raises as ``copy_home``; ``ConfigError`` if in use."""
    with lock_home(home):
        return copy_home(home, path, force=force, stopped=True)


def copy_home(
    home: Path, path: Path, *, force: bool = False, for_store: bool = False, stopped: bool = False
) -> dict[str, Any]:
    """Write the home at ``home`` to the new file ``path``; the caller holds the home's lock.

    The process that runs the node may call it from a thread: it reads through a connection of
    its own and writers do not wait. Raises ``ConfigError`` (not enrolled, there already),
    ``DiskFull`` or ``StorageError``; nothing of the file is then left.

    A copy ``for_store`` has only its adopted homes' attachments, and does not count as the last
    backup yet. ``stopped`` says that nobody has the database open.
    """
    refuse_existing(path, force=force)
    shared = SharedFiles.for_new_backup(path)
    writer = _Writer(home, shared, for_store=for_store, stopped=stopped)
    answer = writer.write(path, force=force)
    if not for_store:
        for each in writer.homes:
            with suppress(*INPUT_ERRORS, DiskFull):  # it is whole; `doctor` will name an older one
                replace_file(each / MADE, datetime.now(UTC).strftime(MADE_FORMAT).encode())
    return answer


class _Listed(Value):
    """The row ``shared`` of a daily backup."""

    folder: str
    own: tuple[str, ...]
    """The names of the home's attachments, in hex."""
    adopted: tuple[str, ...]
    """Those of its adopted homes."""


class _Writer:
    """Writes one backup of one home."""

    def __init__(
        self, home: Path, shared: SharedFiles | None, *, for_store: bool, stopped: bool
    ) -> None:
        self._home, self._shared = home, shared
        self._for_store, self._stopped = for_store, stopped
        self._open_source = partial(_open_home, home / DATABASE, stopped=stopped)
        self.homes = [home]
        """Those that are in the backup."""
        self.listed: list[str] = []
        """The attachments that it has in the shared folder."""
        self._adopted_files: list[str] = []
        self._counts = Counter[str]()
        self._not_copied: list[str] = []

    def write(self, path: Path, *, force: bool) -> dict[str, Any]:
        home, database = self._home, self._home / DATABASE
        library = _library(home)
        files: dict[str, bytes | str] = {**_small_files(home), LIBRARY: library}
        files |= _time_row(home, for_store=self._for_store) | pack_inviting_keys(home)
        if not database.exists():
            raise ConfigError(say("{0} has never run: there is nothing to back up", home))
        temporary, damaged = temporary_name(path), 0
        try:
            with _sqlite("reading the database"), closing(self._open_source()) as source:
                chosen = Choice() if self._for_store else choose_files(home, source)
            size = _size(database) + chosen.space(self._shared) + len(library)
            _refuse_if_short(path.parent, size)
            self._share(chosen)
            PartFile(temporary).close()
            damaged = -1
            with _sqlite("copying the database", temporary):
                add = partial(self._add, chosen, temporary)
                damaged, missing = _copy(self._open_source, temporary, files, add)
            keep_file(path, force=force)
            size = path.stat().st_size
        except OSError as error:
            raise disk_error(error, path) from error
        finally:
            with suppress(OSError):
                temporary.unlink()
            if damaged != 0:  # found, or the copy failed and may have met some
                with suppress(OSError):
                    (home / MARK).touch()
        self._counts.update(damaged_rows=damaged, missing_entries=missing)
        return {
            "file": str(path),
            "bytes": size,
            "home": str(home),
            **{name: self._counts[name] for name in _COUNTED},
            "adopted": [each.name for each in self.homes[1:]],
            "adopted_left_out": self._not_copied,
            "root_left_out": is_root_left_out(home),
            "security_log": str(home / security_log.FILE) if _has_security_log(home) else "",
            "load_again": msgspec.json.decode(library).get("again", []),
            "files_folder": str(self._shared.folder) if self._shared and self._has_files else "",
        }

    @property
    def _has_files(self) -> bool:
        return bool(self.listed or self._adopted_files)

    def _share(self, chosen: Choice) -> None:
        """Count the attachments, and copy the new ones of a daily backup."""
        shared, saved = self._shared, list[bytes]()
        if shared is not None:
            for name in chosen.here:
                shared.add(name, self._home / FOLDER / name.hex())
            saved = [name for name in chosen.absent if shared.size(name)]  # on an earlier day
            self.listed = [name.hex() for name in (*chosen.here, *saved)]
        self._counts.update(
            attachments=len(chosen.here) + len(saved),
            attachments_elsewhere=chosen.elsewhere,
            attachments_missing=len(chosen.absent) - len(saved),
        )

    def _add(self, chosen: Choice, temporary: Path, target: sqlite3.Connection) -> None:
        for adopted in adopted_homes(self._home):
            self._add_adopted(adopted, temporary.with_name(f"{temporary.name}-adopted"), target)
        if self._shared is None:
            add_files(self._home, chosen, target)
        elif self._has_files:
            row = _Listed(self._shared.folder.name, tuple(self.listed), tuple(self._adopted_files))
            text = msgspec.json.encode(row).decode()
            target.execute("INSERT INTO home_file VALUES (?, ?)", (SHARED, text))

    def _add_adopted(self, adopted: Path, scratch: Path, target: sqlite3.Connection) -> None:
        """A home that cannot be read is named, and stops no backup of the others."""
        stopped = self._stopped and not is_running(adopted)
        writer = _Writer(adopted, self._shared, for_store=False, stopped=stopped)
        try:
            answer = writer.write(scratch, force=True)
            add_adopted(target, adopted.name, scratch)
        except DiskFull:
            raise
        except (*INPUT_ERRORS, StorageError):
            self._not_copied.append(adopted.name)
            return
        finally:
            scratch.unlink(missing_ok=True)
        self.homes.append(adopted)
        self._adopted_files += writer.listed
        self._counts.update({name: answer[name] for name in _COUNTED})


def shared_files_of(backup: Path, folder: str) -> list[str]:
    """The attachments that a backup needs in the shared folder of this name, in hex.

    Raises ``StorageError`` if it cannot be read.
    """
    with _sqlite("reading the backup"):
        listed = _listed_in(backup)
    return [*listed.own, *listed.adopted] if listed and listed.folder == folder else []


def _listed_in(backup: Path) -> _Listed | None:
    try:
        text = _text_of(backup, SHARED)
        return msgspec.json.decode(text, type=_Listed) if text else None
    except msgspec.DecodeError as error:
        raise StorageError("the backup is damaged", hint=_COPY_AGAIN) from error


def is_complete(answer: Mapping[str, Any]) -> bool:
    """Whether the backup that gave this answer can replace older ones.

    A running node replaces a damaged entry with a stub, whose checksum is right, until a peer
    sends the entry again. On a lone device none ever does.
    """
    return not any(map(answer.get, ("damaged_rows", "missing_entries", "adopted_left_out")))


def is_whole(file: Path) -> bool:
    """Read the backup ``file`` to its end; whether it can be restored and lacks nothing."""
    try:
        _check_backup(file)
        shared, names = _shared_with(file, file)
        if not all(shared and shared.size(name) for name in names):
            return False
        with closing(open_backup(file)) as backup:
            return not (corrupt_rows(backup) or _awaited(backup))
    except (*INPUT_ERRORS, sqlite3.Error, StorageError):
        return False


def _shared_with(backup: Path, beside: Path) -> tuple[SharedFiles | None, list[bytes]]:
    """The shared folder that a backup names, next to the file ``beside``, and the home's files."""
    if (listed := _listed_in(backup)) is None:
        return None, []
    names = [bytes.fromhex(name) for name in listed.own if _FILE_NAME.fullmatch(name)]
    return SharedFiles.named_by(beside, listed.folder), names


def _time_row(home: Path, *, for_store: bool) -> dict[str, str]:
    """A store uploads only what has changed, so its copies have no such row."""
    pending = lost_since(home)  # a restored home that has not run is as old as its own backup
    return {} if for_store else {TIME: str(SystemClock().wall_ms() if pending is None else pending)}


def _library(home: Path) -> str:
    if not has_medicine(home):
        return "{}"
    return str(load(f"{LOADED_WORKS}:pack_works")(home))


def _has_security_log(home: Path) -> bool:
    return (home / security_log.FILE).is_file()


def _small_files(home: Path) -> dict[str, bytes]:
    found = {}
    for name in HomeFile:
        content = read_file(home / name)
        if content is None:
            raise NotFound(say("no {0} in {1}", name, home), hint="is this an enrolled home?")
        found[str(name)] = content
    found[STAFF] = pack_staff(home)
    more = {name: read_file(home / name) for name in SOMETIMES}
    return found | {name: content for name, content in more.items() if content is not None}


def _size(database: Path) -> int:
    wal = database.with_name(database.name + "-wal")
    return database.stat().st_size + (wal.stat().st_size if wal.exists() else 0)


def _need_folder(folder: Path) -> None:
    if not folder.is_dir():
        raise NotFound(say("there is no folder {0}", folder), hint="create that folder first")


def _refuse_if_short(folder: Path, size: int) -> None:
    free = shutil.disk_usage(folder).free
    if free < size + SPARE_SPACE_BYTES:
        raise DiskFull(
            say(
                "{0} has {1} MiB of free space, but the backup needs {2}",
                folder,
                free // 1024**2,
                (size + SPARE_SPACE_BYTES) // 1024**2,
            ),
            hint="free some space, or choose another drive or folder",
        )


def _open_home(database: Path, *, stopped: bool) -> sqlite3.Connection:
    """A stopped database without a log is read as it lies: the WAL's index would need room."""
    logs = (database.with_name(database.name + end) for end in ("-wal", "-journal"))
    alone = stopped and not any(log.exists() and log.stat().st_size for log in logs)
    connection = sqlite3.connect(read_only_uri(database.absolute(), immutable=alone), uri=True)
    connection.execute("PRAGMA query_only = 1")
    return connection


def _in_order(files: dict[str, bytes | str]) -> list[tuple[str, bytes | str]]:
    """The rows of ``home_file``, text last: a restore reads only as many as there can be files."""
    return sorted(files.items(), key=lambda row: (isinstance(row[1], str), row[0]))


def _copy(
    open_source: Callable[[], sqlite3.Connection],
    path: Path,
    files: dict[str, bytes | str],
    add: Callable[[sqlite3.Connection], None],
) -> tuple[int, int]:
    """Write the backup; how many of its rows are damaged, and how many entries it still awaits."""
    with (
        closing(open_source()) as source,
        closing(sqlite3.connect(path, isolation_level=None)) as target,
    ):
        source.backup(target, pages=-1)  # one step: a snapshot that no writer can restart
        # A stick's file stands alone: no log beside it, and readable where nothing can be written.
        target.execute("PRAGMA journal_mode = DELETE")
        target.execute("PRAGMA synchronous = FULL")
        target.execute("PRAGMA secure_delete = 1")
        target.execute("BEGIN")
        as_first_schema(target)
        target.execute(_TABLE)
        target.executemany("INSERT INTO home_file VALUES (?, ?)", _in_order(files))
        add(target)
        target.execute("COMMIT")
        _refuse_damaged(target)
        return corrupt_rows(target), _awaited(target)


def _awaited(backup: sqlite3.Connection) -> int:
    """How many entries, blocks and foundings it should have and has not."""
    stub, entry = make_stub(b"", StubReason.AWAITED), int(Space.ENTRY)
    rows, awaited = backup.execute(
        "SELECT count(*), total(substr(value, 1, ?) = ?) FROM bulk WHERE space = ?",
        (len(stub), stub, entry),
    ).fetchone()
    expected = 0
    for (raw,) in backup.execute("SELECT value FROM kv WHERE space = ?", (int(Space.LANE),)):
        with suppress(DecodeError, TypeError):  # it counts as a damaged row
            expected += codec.decode(raw, AuthorLogRow).next_seq
    noted = open_notes(disk := ReadOnlyDisk(DatabaseReader(backup)))
    with suppress(CorruptRow):
        rows += sum(len(run.dropped) for _, run in runs_of(disk, Space.ENTRY))
    others = sum(space in (Space.BLOCK, Space.LEDGER) for space, _, _ in noted)
    return int(awaited) + max(0, expected - int(rows)) + others


@contextmanager
def _sqlite(doing: str, written: Path | None = None) -> Iterator[None]:
    """SQLite's errors as ours; ``written`` is a file that may be spoilt to learn the reason."""
    try:
        yield
    except sqlite3.Error as error:
        refused = write_refused(written) if written and may_be_disk_full(error) else None
        raise (refused or storage_error(error, doing)) from error


def _is_sound(connection: sqlite3.Connection) -> bool:
    rows = connection.execute("PRAGMA integrity_check(1)").fetchall()
    return [row[0] for row in rows] == ["ok"]


def _refuse_damaged(connection: sqlite3.Connection) -> None:
    if not _is_sound(connection):
        raise StorageError(
            "the database is damaged", hint="run `p2pmed verify`; an older backup may be undamaged"
        )


# --- restoring ------------------------------------------------------------------------------


def restore_home(
    source: Path, home: Path, *, end_tokens: bool = False, moved: bool = False
) -> dict[str, Any]:
    """Make the new folder ``home`` from the backup at ``source``.

    The home is a restored one: its node starts a new incarnation of its log, and votes when the
    operator says so. Raises ``ConfigError`` (no backup, ``home`` is there already), ``DiskFull``
    or ``StorageError`` (damaged, newer); nothing of ``home`` is then left.

    Tokens and staff that have ended in a home of this device beside ``home`` end here too; with
    ``end_tokens``, all tokens do. The answer names them, and those that are valid again.

    Charts name the time since the backup as a gap, unless the home is only ``moved``: it has not
    run since.
    """
    if not source.is_file():
        raise NotFound(say("no backup at {0}", source))
    return _restore(source, home, source, end_tokens=end_tokens, moved=moved)


def _inspect(source: Path, beside: Path) -> tuple[dict[str, bytes], int, int]:
    """A backup's small files, the number of its damaged rows, and the bytes that it needs."""
    try:
        with _sqlite("reading the backup"):
            files = _check_backup(source)
            shared, names = _shared_with(source, beside)
            with closing(open_backup(source)) as backup:
                damaged, copies = corrupt_rows(backup), 2 if _extra_tables(backup) else 1
    except StorageError as error:
        if isinstance(error.__cause__, sqlite3.DatabaseError):  # not the disk of this home
            error.hint = _COPY_AGAIN
        raise
    shared_bytes = sum(map(shared.size, names)) if shared else 0
    return files, damaged, copies * source.stat().st_size + shared_bytes


def _restore(
    source: Path, home: Path, beside: Path, *, end_tokens: bool, moved: bool
) -> dict[str, Any]:
    """As ``restore_home``; a shared folder lies next to the file ``beside``."""
    files, damaged, size = _inspect(source, beside)
    _need_folder(home.absolute().parent)
    _refuse_if_short(home.absolute().parent, size)
    if (home / SITE).is_dir() and is_vacant(home):  # a power cut ended an earlier try
        delete(home)
    make_folder(home)
    try:
        make_folder(home / SITE)
        for name, content in files.items():
            if name not in (STAFF, HomeFile.KEYSTORE):
                replace_file(home / name, content)
        unpack_staff(home, files[STAFF])
        ended = _end_rights(home, end_tokens=end_tokens)
        database = home / DATABASE
        PartFile(database).close()
        with _sqlite("restoring the database"):
            attachments, lost = _put_back(source, database, beside)
            unpack_inviting_keys(home, _text_of(source, INVITING))
            adopted = _restore_adopted(source, home, beside, end_tokens=end_tokens, moved=moved)
            loaded = _text_of(source, LIBRARY)
            _note_gap(source, home, moved=moved)
            _note_update(source, home)
        packed = (
            None if loaded in ("", "{}") else load(f"{LOADED_WORKS}:unpack_works")(home, loaded)
        )
        flush_file(database)
        replace_file(home / HomeFile.KEYSTORE, files[HomeFile.KEYSTORE])  # now it is a home
        (home / SITE).rmdir()
        flush_folder(home)
    except BaseException as error:
        shutil.rmtree(home, ignore_errors=True)
        if isinstance(error, OSError):
            raise disk_error(error, home) from error
        raise
    return {
        "home": str(home),
        "file": str(source),
        "bytes": database.stat().st_size,
        "attachments": attachments + _total(adopted, "attachments"),
        "attachments_lost": lost + _total(adopted, "attachments_lost"),
        "adopted": list(adopted),
        "loaded": len(packed.whole) if packed else 0,
        "load_again": list(packed.again if packed else ()) if loaded else None,
        "damaged_rows": damaged + _total(adopted, "damaged_rows"),
        **ended,
    }


def _total(answers: Mapping[str, Mapping[str, Any]], name: str) -> int:
    return sum(each[name] for each in answers.values())


def _restore_adopted(
    source: Path, home: Path, beside: Path, *, end_tokens: bool, moved: bool
) -> dict[str, dict[str, Any]]:
    """Restore a county's adopted homes; the answer for each. Those have none of their own."""
    answers, folder = {}, home / ADOPTED
    with closing(open_backup(source)) as backup:
        for name in adopted_in(backup) if source == beside else ():
            if not folder.is_dir():
                make_folder(folder)
            extract_adopted(backup, name, scratch := temporary_name(folder / name))
            answers[name] = _restore(
                scratch, folder / name, beside, end_tokens=end_tokens, moved=moved
            )
            scratch.unlink()
    return answers


def _end_rights(home: Path, *, end_tokens: bool) -> dict[str, list[str]]:
    tokens: list[str] = []
    damaged: list[str] = []
    try:
        tokens = drop_tokens(home, lambda _: end_tokens)
    except DiskFull:
        raise
    except StorageError:  # no token of a damaged file holds, and the rest is worth restoring
        (home / TOKENS).unlink()
        damaged.append(TOKENS)
    try:
        roles_at(home)
    except StorageError:  # it stays, so that nobody has all roles before the next sign-in
        damaged.append(ROLES)
    carried, staff = carry_over(home)
    return {
        "ended_tokens": tokens + carried,
        "ended_staff": staff,
        "valid_tokens": [each.name for each in valid_tokens(home, SystemClock().wall_ms())],
        "valid_staff": [file.name for file, _ in every_staff(home) if file.name != ENVELOPE],
        "damaged_files": damaged,
    }


def _note_gap(source: Path, home: Path, *, moved: bool) -> None:
    if not moved:
        mark_lost_since(home, time_in(_text_of(source, TIME)))


def _note_update(source: Path, home: Path) -> None:
    if updated := _text_of(source, UPDATED):
        begin_enrolled(home, updated_ms=time_in(updated))


def _text_of(source: Path, name: str) -> str:
    """A row of text; empty if an older program made the backup."""
    with closing(open_backup(source)) as backup:
        row = backup.execute("SELECT content FROM home_file WHERE name = ?", (name,)).fetchone()
    return row[0] if row and isinstance(row[0], str) else ""


def open_backup(source: Path) -> sqlite3.Connection:
    """A read-only connection to a backup, for one thread at a time."""
    # Immutable: a stick may be write-protected, and nobody writes a backup.
    uri = read_only_uri(source.absolute(), immutable=True)
    connection = sqlite3.connect(uri, uri=True, isolation_level=None, check_same_thread=False)
    connection.execute("PRAGMA query_only = 1")
    connection.execute("PRAGMA trusted_schema = 0")
    connection.execute("PRAGMA cell_size_check = 1")
    return connection


def empty_backup(path: Path) -> sqlite3.Connection:
    """A connection to the new file ``path``, which has a backup's tables and waits for its rows."""
    PartFile(path).close()
    connection = sqlite3.connect(path, isolation_level=None)
    migrate(connection, target=1)
    connection.execute(_TABLE)
    return connection


def _check_backup(source: Path) -> dict[str, bytes]:
    """The small files of a backup that is whole. Raises ``ConfigError`` or ``StorageError``."""
    try:
        with closing(open_backup(source)) as connection:
            if connection.execute("PRAGMA application_id").fetchone()[0] != APPLICATION_ID:
                raise ConfigError(say("{0} is not a backup of a p2pmed home", source))
            version = connection.execute("PRAGMA user_version").fetchone()[0]
            if version > SCHEMA_VERSION:
                raise StorageError(
                    "the backup was made by a newer version of the program",
                    hint="update the program, then restore the backup",
                )
            if not _is_sound(connection):
                raise StorageError("the backup is damaged", hint=_COPY_AGAIN)
            _check_tables(connection, source)
            return _read_files(connection, source)
    except sqlite3.DatabaseError as error:
        if error.sqlite_errorname == "SQLITE_NOTADB":
            raise ConfigError(say("{0} is not a backup of a p2pmed home", source)) from None
        raise


def _check_tables(connection: sqlite3.Connection, source: Path) -> None:
    """No view, trigger or table that we did not make: a hostile schema runs when it is used."""
    rows = connection.execute("SELECT type, name FROM sqlite_schema WHERE type <> 'index'")
    if frozenset(rows.fetchall()) - {("table", TABLE), ("table", ADOPTED_TABLE)} != _TABLES:
        raise ConfigError(say("{0} is not a backup of a p2pmed home", source))


def _read_files(connection: sqlite3.Connection, source: Path) -> dict[str, bytes]:
    names = {*(str(name) for name in HomeFile), STAFF}
    rows = connection.execute(
        "SELECT name, content FROM home_file WHERE length(content) <= ? LIMIT ?",
        (FILE_BYTES_MAX, len(names) + len(SOMETIMES) + 1),
    ).fetchall()
    found = {name: content for name, content in rows if isinstance(content, bytes)}
    if not names <= found.keys() <= {*names, *SOMETIMES}:
        raise ConfigError(
            say("{0} is incomplete: some of the computer's files are missing from it", source)
        )
    return found


def _extra_tables(backup: sqlite3.Connection) -> list[str]:
    """With any of them, a restore holds everything twice while it takes them out."""
    names = {name for (name,) in backup.execute("SELECT name FROM sqlite_schema")}
    return [each for each in (TABLE, ADOPTED_TABLE) if each in names]


def _put_back(source: Path, database: Path, beside: Path) -> tuple[int, int]:
    """The database, and the attachments that came with it; how many were whole, and not."""
    compact = temporary_name(database)
    shared, names = _shared_with(source, beside)
    counts = put_shared_files(shared, names, database.parent) if shared else (0, len(names))
    with (
        closing(open_backup(source)) as backup,
        closing(sqlite3.connect(database, isolation_level=None)) as target,
    ):
        backup.backup(target, pages=-1)
        target.execute("PRAGMA journal_mode = OFF")  # a restore that fails is deleted whole
        target.execute("DROP TABLE home_file")
        extra = _extra_tables(backup)
        if TABLE in extra:
            counts = put_files(backup, database.parent)
        for table in extra:
            target.execute(f"DROP TABLE {table}")
        if extra:
            # Frees those tables' pages. A plain VACUUM needs two copies, one outside the home.
            PartFile(compact).close()
            target.execute("VACUUM INTO ?", (str(compact),))
        _refuse_damaged(target)
    if compact.exists():
        rename(compact, database)
    return counts
