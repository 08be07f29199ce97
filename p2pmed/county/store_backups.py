"""Seats in a store: connecting one, its encrypted backups, and a home made from them.

A backup is an index of pieces (``store_pieces.py``) that hold the rows of a backup file. So a day
uploads what that day wrote, and deleting an index is all that erasure needs.

Rule: a backup's name has its home's ``erasure_mark`` of that moment. One with another mark than the
home has now may open erased keys. ``app/backup/rotation.py`` says when backups are made and
deleted.

Every call blocks. Implements ``spec/store.md``, section 5.
"""

from __future__ import annotations

import asyncio
import re
import secrets
import shutil
import sqlite3
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from itertools import groupby, islice, takewhile
from math import inf
from pathlib import Path
from typing import Any, Final

import msgspec

from p2pmed.app.backup import backed_up_attachments
from p2pmed.app.backup.adopted_homes import add_adopted, adopted_in, extract_adopted
from p2pmed.app.backup.backup_file import (
    copy_home,
    empty_backup,
    is_complete,
    open_backup,
    restore_home,
)
from p2pmed.app.backup.rotation import COUNTER, Backup
from p2pmed.county.history_copies import bring_back, pieces_of
from p2pmed.county.store import PATIENCE_S, NoSuchObject, Store, StoreError, Unreadable, read_access
from p2pmed.county.store_pieces import (
    Catalogue,
    Holds,
    catalogue,
    inspect,
    read_index,
    read_piece,
    write_index,
)
from p2pmed.county.store_shelf import MARKS, StoreShelf, files_in, marks_in
from p2pmed.errors import ConfigError, DiskFull
from p2pmed.identity.credentials import open_credential
from p2pmed.identity.manifest import open_manifest
from p2pmed.ledger.history import RUN
from p2pmed.node.home.config import read_config, with_setting
from p2pmed.node.home.last_backup import MADE
from p2pmed.node.home.setup import read_chain
from p2pmed.node.joining.adoption import adopted_homes
from p2pmed.sentences import error_sentence, say
from p2pmed.storage.files import replace_file
from p2pmed.storage.home import DATABASE, HomeFile, read_disk, read_home, write_home
from p2pmed.storage.new_file import NewFile
from p2pmed.storage.row_repair import MARK
from p2pmed.storage.schema import storage_error
from p2pmed.storage.shelf import FOLDER
from p2pmed.system.files import FOLDER_MODE
from p2pmed.world import Space

FILE: Final = "store.toml"
"""The home's copy of the store's file. No backup has it."""
SCRATCH: Final = "to-store"
"""The folder of a home in which a backup waits for its upload."""
FETCHED: Final = "from-store"
"""The folder of a home with the pieces of downloads that are not over."""
CATALOGUE: Final = "store-pieces.db"
READ_S: Final = 60.0
"""How long one check reads a backup's pieces: it holds up the next backup."""
ALIVE_S: Final = 2 * 86_400
VERSIONS: Final = (
    "the bucket keeps versions, so nothing in it is really erased",
    "name one without versions as `keys_url`, or let them expire and set `versions_days`",
)
_NAME: Final = re.compile(rf"(?P<ms>\d{{1,14}})-(?P<erasures>\d{{1,18}}){COUNTER}")
_PUBLIC: Final = (Space.ENTRY_ID, Space.BLOCK, Space.STATE, Space.VERDICT, Space.SUBJECT, Space.TIP)
"""Spaces from which no erasure takes anything."""
_HOLDS: Final = {Space.ENTRY: Holds.ENTRIES} | dict.fromkeys(_PUBLIC, Holds.PUBLIC)
_COLUMNS: Final = "CAST(space AS INT), CAST(key AS BLOB), CAST(value AS BLOB), CAST(sum AS INT)"
_TABLES: Final = {"home_file": 2, "kv": 4, "bulk": 4, backed_up_attachments.TABLE: 3}
"""How many columns each has."""
_ADOPTED: Final = "adopted"
"""In place of a table: an adopted home's name and one of its rows follow."""
_IS_PUBLIC: Final = f"space IN ({', '.join(str(int(each)) for each in _PUBLIC)})"
_BY_ENTRY: Final = f"""SELECT {_COLUMNS},
    CASE space WHEN {Space.SUBJECT:d} THEN x'' ELSE substr(key, -32, -999) END AS family,
    CAST(CASE space WHEN {Space.SUBJECT:d} THEN substr(key, 17, 12)
        WHEN {Space.ENTRY_ID:d} THEN value
        ELSE (SELECT value FROM kv WHERE space = {Space.ENTRY_ID:d} AND key = substr(own.key, -32))
    END AS BLOB) AS place
    FROM kv AS own WHERE {_IS_PUBLIC} ORDER BY space, family, place, key"""
"""Public rows, each with what precedes an id at its key's end, and the place of that entry."""


class ServerBackups:
    """A home's folder in a store, as a ``rotation.Target``."""

    def __init__(self, store: Store, home: Path) -> None:
        self.home, self._store, self._server = home, store, seat_of(home)
        self._pieces = f"{self._server}/pieces"
        self._catalogue = partial(catalogue, store, home / CATALOGUE)

    def backups(self) -> list[Backup]:
        return backups_of(self._store, self._server)

    def write(self, planned: Backup) -> Backup:
        with _scratch(self.home / SCRATCH) as file:
            copied = copy_home(self.home, file, force=True, for_store=True)
            made = planned._replace(damaged=not is_complete(copied))
            name = f"{self._server}/backups/{made.made_ms}-{made.erasures}{made.ending}"
            with self._catalogue() as known:
                rows = partial(_all_rows, file, _extract_adopted(file))
                pieces = known.upload(self._pieces, rows, planned.erasures, self._in_all())
        write_index(self._store.keys, name, pieces)
        for home in (each for each in adopted_homes(self.home) if each.name in copied["adopted"]):
            with suppress(DiskFull):  # the backup is there; the findings will name an older one
                replace_file(home / MADE, made.made.encode())
        return made._replace(name=name)

    def _in_all(self) -> set[str]:
        """The pieces that every backup lists; a new backup reads all its others.

        So it is whole if any of these backups is, and deleting them never takes the last whole one.
        """
        listed = []
        for backup in self.backups():
            with suppress(NoSuchObject, Unreadable):
                listed.append({e.name for e in read_index(self._store.keys, backup.name) or ()})
        return set.intersection(*listed) if listed else set()

    def opens(self, backup: Backup) -> bool:
        end, steps = time.monotonic() + READ_S, inspect(self._store, self._store.keys, backup.name)
        try:
            damaged = [
                name for name in takewhile(lambda n: n or time.monotonic() < end, steps) if name
            ]
        except NoSuchObject:
            return False
        with self._catalogue() as known:
            for name in damaged:
                known.forget(name)
        return not damaged

    @contextmanager
    def as_file(self, backup: Backup) -> Iterator[Path | None]:
        with _scratch(self.home / SCRATCH) as file:
            try:
                _download(self._store, backup, file, self.home / FETCHED)
            except NoSuchObject, Unreadable:
                file.unlink(missing_ok=True)
            yield file if file.exists() else None

    def delete(self, backup: Backup) -> None:
        self._store.keys.delete(backup.name)

    def tidy(self) -> None:
        """Delete the pieces that no backup lists or will list; none while an index is damaged."""
        shutil.rmtree(self.home / FETCHED, ignore_errors=True)
        if self._store.only_adds:
            return
        with self._catalogue() as known, suppress(NoSuchObject, Unreadable):
            spare = {f"{self._pieces}/{name}" for name in self._store.sizes(self._pieces)}
            for backup in self.backups():
                spare -= {each.name for each in read_index(self._store, backup.name) or ()}
            for name in spare.difference(known.names()):
                self._store.delete(name)


def _extract_adopted(file: Path) -> dict[str, Path]:
    """Put the backups of the adopted homes in a backup beside it; their files by name."""
    with closing(open_backup(file)) as backup:
        names = enumerate(adopted_in(backup))
        found = {name: file.with_name(f"adopted-{number}") for number, name in names}
        for name, path in found.items():
            extract_adopted(backup, name, path)
    return found


def _all_rows(file: Path, adopted: dict[str, Path]) -> Iterator[tuple[Holds, bytes]]:
    """An adopted home goes row by row too, so that a day uploads only what it wrote there."""
    yield from _rows(file)
    for name, path in adopted.items():
        for holds, row in _rows(path):
            yield holds, msgspec.msgpack.encode((_ADOPTED, name, row))


def _rows(file: Path) -> Iterator[tuple[Holds, bytes]]:
    """The rows of a backup file, each with the name of its table.

    Those that a run of entries has left in one index or table of the state count as one row: they
    seldom change, and the catalogue then needs one digest for all of them.
    """
    encode = msgspec.msgpack.encode
    with closing(open_backup(file)) as backup:
        for row in backup.execute("SELECT name, content FROM home_file"):
            yield Holds.FILES, encode(("home_file", *row))
        for _, group in groupby(backup.execute(_BY_ENTRY), _together):
            while cells := [cell for row in islice(group, 2 * RUN) for cell in row[:4]]:
                yield Holds.PUBLIC, encode(("kv", *cells))
        for table in (f"kv WHERE NOT {_IS_PUBLIC}", "bulk"):
            for row in backup.execute(f"SELECT {_COLUMNS} FROM {table} ORDER BY space, key"):
                yield _HOLDS.get(row[0], Holds.ERASABLE), encode((table.split()[0], *row))
        table = backed_up_attachments.TABLE
        if backup.execute("SELECT 1 FROM sqlite_schema WHERE name = ?", (table,)).fetchone():
            for row in backup.execute(f"SELECT * FROM {table} ORDER BY name, place"):
                yield Holds.ERASABLE, encode((table, *row))


def _together(row: tuple[Any, ...]) -> tuple[object, ...]:
    """What is equal for those rows of ``_BY_ENTRY`` that count as one."""
    space, key, _, _, family, place = row
    return (space, family, int.from_bytes(place) // RUN) if place else (space, key)


@contextmanager
def _scratch(folder: Path) -> Iterator[Path]:
    """A place for one backup in clear, for the time of a block."""
    shutil.rmtree(folder, ignore_errors=True)  # a killed try left keys there
    folder.mkdir(mode=FOLDER_MODE)
    try:
        yield folder / "backup"
    finally:
        shutil.rmtree(folder, ignore_errors=True)


class _DownloadedBackup:
    """A backup's file that is put together from rows, with one for each adopted home."""

    def __init__(self, path: Path, stack: ExitStack) -> None:
        self._path, self._stack = path, stack
        self._own = self._begin(path)
        self._adopted: dict[str, tuple[Path, sqlite3.Connection]] = {}

    def _begin(self, path: Path) -> sqlite3.Connection:
        connection = self._stack.enter_context(closing(empty_backup(path)))
        connection.execute("BEGIN")
        return connection

    def _of_adopted(self, name: str) -> sqlite3.Connection:
        if name not in self._adopted:
            path = self._path.with_name(f"adopted-{len(self._adopted)}")
            self._stack.callback(path.unlink, missing_ok=True)
            self._adopted[name] = path, self._begin(path)
        return self._adopted[name][1]

    def add(self, raw: bytes, piece: str) -> None:
        """Take one row of a piece. Raises ``Unreadable``."""
        target, (table, *row) = self._own, msgspec.msgpack.decode(raw)
        if table == _ADOPTED:
            target, (table, *row) = self._of_adopted(row[0]), msgspec.msgpack.decode(row[1])
        if table not in _TABLES:
            raise Unreadable(say("{0} in the store is lost or damaged", piece))
        if table == backed_up_attachments.TABLE:
            backed_up_attachments.make_table(target)
        width = _TABLES[table]
        target.executemany(
            f"REPLACE INTO {table} VALUES (?{', ?' * (width - 1)})",
            (row[at : at + width] for at in range(0, len(row), width)),
        )

    def finish(self) -> None:
        """Put the adopted homes' backups into the county's, and commit."""
        for name, (path, connection) in self._adopted.items():
            connection.execute("COMMIT")
            connection.close()
            add_adopted(self._own, name, path)
        self._own.execute("COMMIT")


def _download(
    store: Store, backup: Backup, path: Path, cache: Path, known: Catalogue | None = None
) -> int:
    """Make the backup's file; how many entries it lacks because their pieces are damaged.

    Other nodes can give those again. Raises ``Unreadable`` for any other damage.
    """
    if (pieces := read_index(store.keys, backup.name)) is None:
        with NewFile(path) as file:
            for part in store.keys.opened(backup.name):
                file.write(part)
            file.keep()
        return 0
    lost = 0
    try:
        with ExitStack() as stack:
            target = _DownloadedBackup(path, stack)
            for piece in pieces:
                try:
                    rows = read_piece(store, piece, cache)
                except Unreadable:
                    if piece.holds is not Holds.ENTRIES:
                        raise
                    lost += piece.rows
                    continue
                for row in piece.remaining(rows):
                    target.add(row, piece.name)
                if known is not None:
                    known.note(piece, rows)
            target.finish()
    except sqlite3.Error as error:
        raise storage_error(error, "restoring the database") from error
    return lost


def seat_of(home: Path) -> str:
    """The folder of a home's device in a store."""
    _, network = open_manifest(read_home(home, HomeFile.MANIFEST))
    return f"seats/{open_credential(read_chain(home)[-1], network_id=network).subject[:8].hex()}"


def store_of(home: Path, *, patience_s: float = PATIENCE_S) -> Store:
    """The store that a home's settings name. Raises ``ConfigError``."""
    if not (file := read_config(read_home(home, HomeFile.CONFIG)).store):
        raise ConfigError(say("{0} has no store", home), hint="see `p2pmed store connect --help`")
    return Store(read_access(home / file), patience_s=patience_s)


def probe(store: Store, home: Path) -> bool:
    """Write the home's name; whether the bucket of keys keeps versions that never expire."""
    name = home.resolve().name.encode(errors="replace")
    version = store.keys.seal(f"{seat_of(home)}/name", [name], len(name))
    return bool(version) and not store.access.versions_days


def connect(home: Path, file: Path) -> dict[str, Any]:
    """Give a stopped home the store of ``file``, to which a key is added if it has none.

    Raises ``ConfigError`` or ``StoreError``; the home is then unchanged.
    """
    access, server = read_access(file), seat_of(home)
    if is_new := not access.key:
        access = msgspec.structs.replace(access, key=secrets.token_hex(32))
    store = Store(access)
    servers_in(store)  # refuses another key than theirs
    _refuse_to_abandon(home, store)
    if store.only_adds and store.sizes(f"{server}/backups"):
        raise ConfigError(
            "backups at `url` could never be erased",
            hint="move the objects seats/*/backups/* to `keys_url`",
        )
    if is_new:
        replace_file(file, access.text())  # before anything is encrypted with it
    if probe(store, home):
        raise ConfigError(VERSIONS[0], hint=VERSIONS[1])
    store.keys.delete(f"{server}/name")  # credentials that may not delete could never erase
    probe(store, home)
    _name_store(home, store)
    return {"store": access.url, "device": server.removeprefix("seats/"), "new_key": is_new}


def _refuse_to_abandon(home: Path, store: Store) -> None:
    """Another store must have the attachments that have left the disk."""
    there = files_in(store, seat_of(home))
    missing = (file for file in marks_in(home)[0] if file not in there)
    if count := sum(not (home / FOLDER / file.hex()).exists() for file in missing):
        raise ConfigError(
            say("this store lacks {0} attachments that have left the disk", count),
            hint="copy the former bucket to it; if that is lost, delete the home's folder `stored`",
        )


def lost_history(store: Store, home: Path) -> list[bytes]:
    """The rows of the pieces of a home's history that its store does not list as they were."""
    with read_disk(home / DATABASE) as near:
        pieces = [(key, piece.name, piece.size) for key, piece, _ in pieces_of(near)]
    there = store.sizes(f"{seat_of(home)}/history") if pieces else {}
    return [key for key, name, size in pieces if there.get(name.rpartition("/")[2]) != size]


def must_have_history(home: Path) -> None:
    """Read all that a home has dropped from its store. Raises ``StoreError``."""
    with read_disk(home / DATABASE) as near:
        pieces = [piece for _, piece, _ in pieces_of(near)]
    store = store_of(home)
    try:
        for piece in pieces:
            read_piece(store, piece)
    except StoreError as error:
        hint = "the database may have the only copy of old records; see `p2pmed doctor`"
        raise StoreError(error_sentence(error), hint=hint) from error


def disconnect(home: Path) -> dict[str, Any]:
    """Bring a stopped home's attachments and history back, and take the store from its settings.

    Raises ``ConfigError`` or ``StorageError``; it then keeps the store, and can be repeated.
    """
    settings, store = read_home(home, HomeFile.CONFIG), store_of(home)
    space = read_config(settings).attachments.cap_bytes
    fetched = StoreShelf(home, store, seat_of(home), space).bring_back()
    rows = asyncio.run(bring_back(home, read_config(settings)))
    write_home(home, HomeFile.CONFIG, with_setting(settings, "store", ""))
    shutil.rmtree(home / MARKS, ignore_errors=True)
    (home / CATALOGUE).unlink(missing_ok=True)
    return {"store": store.access.url, "attachments": fetched, "old_rows": rows}


def _name_store(home: Path, store: Store) -> None:
    replace_file(home / FILE, store.access.text())
    write_home(home, HomeFile.CONFIG, with_setting(read_home(home, HomeFile.CONFIG), "store", FILE))


def _name_of(store: Store, server: str, backups: list[Backup]) -> str:
    """Empty if it is lost. Raises ``Unreadable`` if neither it nor a backup's beginning opens."""
    fault = None
    for name in (f"{server}/name", *(each.name for each in reversed(backups))):
        try:
            with suppress(NoSuchObject):
                first = next(store.keys.opened(name))
                return first.decode(errors="replace") if name == f"{server}/name" else ""
        except Unreadable as error:
            fault = fault or error
    if fault is not None:
        raise fault
    return ""


def backups_of(store: Store, server: str) -> list[Backup]:
    """A seat's backups, the newest last."""
    folder = f"{server}/backups"
    return sorted(
        Backup(
            int(found["number"] or 0),
            int(found["ms"]),
            int(found["erasures"]),
            damaged=bool(found["damaged"]),
            name=f"{folder}/{found[0]}",
        )
        for found in filter(None, map(_NAME.fullmatch, store.keys.sizes(folder)))
    )


def damaged_among(
    store: Store, holder: Store, names: Iterable[str], patience_s: float = inf
) -> tuple[list[str], list[str]]:
    """Of these backups or months in ``holder``: the damaged, and those not read in that time."""
    end, damaged, unread = time.monotonic() + patience_s, list[str](), list[str]()
    for name in names:
        with suppress(NoSuchObject):  # the seat has replaced it meanwhile
            for fault in inspect(store, holder, name) if time.monotonic() <= end else [""]:
                if fault or time.monotonic() > end:
                    (damaged if fault else unread).append(name)
                    break
    return damaged, unread


def servers_in(store: Store) -> list[dict[str, Any]]:
    """Each seat that has something in the store, with the times of its backups.

    Raises ``Unreadable`` if the key opens nothing; one seat's damage does not hide the others.
    """
    found, faults = [], []
    for device in store.keys.folders("seats"):
        name, backups = "", backups_of(store, f"seats/{device}")
        try:
            name = _name_of(store, f"seats/{device}", backups)
        except Unreadable as error:
            faults.append(error)
        else:
            if not (name or backups):
                continue
        found.append({"device": device, "home": name, "backups": [e.made for e in backups]})
    if faults and len(faults) == len(found):
        raise faults[0]
    return found


def months_in(store: Store) -> dict[str, str]:
    """The archived months, such as ``2026-05``, each with the name of its newest index."""
    names = (re.fullmatch(r"\w+/(\d{4})(\d\d)/(\d+)", name) for name in store.sizes("months"))
    found = sorted((f"{e[1]}-{e[2]}", int(e[3]), f"months/{e[0]}") for e in names if e)
    return {month: name for month, _, name in found}


def damaged_months(months: Iterable[str]) -> StoreError:
    """The error that names them."""
    return StoreError(
        say("the store has damaged archived months: {0}", ", ".join(months)),
        hint="`p2pmed county rebuild` at a seat brings them back; then archive them again",
    )


def find_server(store: Store, text: str) -> str:
    """The folder of the seat with this home's name or device. Raises ``ConfigError``."""
    found = [each["device"] for each in servers_in(store) if text in (each["device"], each["home"])]
    if len(found) != 1:
        raise ConfigError(
            say("{0} seats in the store are called {1}", len(found), text),
            hint="name a device that `p2pmed store list` shows",
        )
    return f"seats/{found[0]}"


def restore(
    store: Store, server: str, home: Path, *, older: int = 0, end_tokens: bool = False
) -> dict[str, Any]:
    """Make the new folder ``home`` from a seat's newest backup, or from one ``older`` by so many.

    Raises ``StoreError``, and as ``restore_home``. The next try goes on where this one stopped.
    """
    if home.exists() or not home.absolute().parent.is_dir():
        raise ConfigError(say("{0} cannot be made", home), hint="name a new folder")
    if len(backups := backups_of(store, server)) <= older:
        raise StoreError("the store has no such backup", hint="see `p2pmed store list`")
    backup = backups[-1 - older]
    work = home.absolute().with_name(f".restoring-{home.name}")
    cache = work.with_name(f"{work.name}-pieces")
    try:
        with _scratch(work) as file:
            with catalogue(store, work / CATALOGUE) as known:
                lost = _download(store, backup, file, cache, known)
            shutil.rmtree(cache, ignore_errors=True)
            answer = restore_home(file, home, end_tokens=end_tokens)
            (work / CATALOGUE).rename(home / CATALOGUE)  # so that it uploads only what is new
    except Unreadable:  # the key has opened something when the seat was found
        raise Unreadable(
            say("the backup of {0} is damaged", backup.made),
            hint="take an earlier one with --older; see `p2pmed store list`",
        ) from None
    _name_store(home, store)
    if lost:
        (home / MARK).touch()
    damaged = answer["damaged_rows"] + lost
    return answer | {"file": backup.name, "made": backup.made, "damaged_rows": damaged}


def refuse_if_alive(store: Store, server: str) -> None:
    """Raises ``ConfigError`` for a seat that backed up lately, and so may still run."""
    newest = max(backups_of(store, server), default=None)
    if newest is not None and time.time() - newest.made_ms / 1_000 < ALIVE_S:
        raise ConfigError(
            say("this seat may still run: it backed up at {0}", newest.made),
            hint="check the name; if it will never run again, add --force",
        )


def forget(store: Store, server: str) -> int:
    """Delete all that a seat has in the bucket of keys, its name last; how many objects."""
    names = sorted(store.keys.sizes(server), key=lambda name: (name == "name", name))
    for name in names:
        store.keys.delete(f"{server}/{name}")
    return len(names)
