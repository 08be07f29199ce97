"""Seats in a store: connecting one, its encrypted backups, and a home made from them.

Rule: a backup's name has its home's ``erasure_mark`` of that moment. One with another mark than the
home has now may hold erased keys, and is deleted as soon as a new one has been read back.

Every call blocks. Implements ``spec/store.md``, section 4.
"""

from __future__ import annotations

import re
import secrets
import shutil
import time
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from p2pmed.county.store import PATIENCE_S, NoSuchObject, Store, StoreError, Unreadable, read_access
from p2pmed.county.store_shelf import MARKS, StoreShelf, files_in, marks_in
from p2pmed.errors import ConfigError
from p2pmed.identity.credentials import open_credential
from p2pmed.identity.manifest import open_manifest
from p2pmed.node.home.backup import MADE, MADE_FORMAT, copy_home, lacks_nothing, restore_home
from p2pmed.node.home.config import read_config, with_setting
from p2pmed.node.home.setup import read_chain
from p2pmed.sentences import say
from p2pmed.storage.files import read_file, replace_file
from p2pmed.storage.home import HomeFile, read_home, write_home
from p2pmed.storage.new_file import NewFile
from p2pmed.storage.shelf import FOLDER

FILE: Final = "store.toml"
"""The home's copy of the store's file. No backup has it."""
SCRATCH: Final = "to-store"
"""The folder of a home in which a backup waits for its upload."""
WHOLE: Final = "whole-in-store"
"""The file of a home that names its last backup that lacks nothing."""
KEPT: Final = 3
ALIVE_S: Final = 2 * 86_400
VERSIONS: Final = (
    "the bucket keeps versions, so nothing in it is really erased",
    "use a bucket that never had versioning",
)


class Backup(NamedTuple):
    """A backup in the store."""

    made_ms: int
    erasures: int
    """The ``erasure_mark``."""

    @property
    def made(self) -> str:
        """When, by ISO 8601."""
        return datetime.fromtimestamp(self.made_ms / 1_000, UTC).strftime(MADE_FORMAT)

    def name(self, seat: str) -> str:
        """Its object."""
        return f"{seat}/backups/{self.made_ms}-{self.erasures}"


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
    """Write the home's name; whether the bucket keeps versions."""
    name = home.resolve().name.encode(errors="replace")
    return store.seal(f"{seat_of(home)}/name", [name], len(name))


def connect(home: Path, file: Path) -> dict[str, Any]:
    """Give a stopped home the store of ``file``, to which a key is added if it has none.

    Raises ``ConfigError`` or ``StoreError``; the home is then unchanged.
    """
    access, seat = read_access(file), seat_of(home)
    if is_new := not access.key:
        access = msgspec.structs.replace(access, key=secrets.token_hex(32))
    store = Store(access)
    seats_in(store)  # refuses another key than theirs
    _refuse_to_abandon(home, store)
    if is_new:
        replace_file(file, access.text())  # before anything is encrypted with it
    if probe(store, home):
        raise ConfigError(VERSIONS[0], hint=VERSIONS[1])
    store.delete(f"{seat}/name")  # credentials that may not delete could never erase
    probe(store, home)
    _name_store(home, store)
    return {"store": access.url, "device": seat.removeprefix("seats/"), "new_key": is_new}


def _refuse_to_abandon(home: Path, store: Store) -> None:
    """Another store must have the attachments that have left the disk."""
    there = files_in(store, seat_of(home))
    lacking = (file for file in marks_in(home)[0] if file not in there)
    if count := sum(not (home / FOLDER / file.hex()).exists() for file in lacking):
        raise ConfigError(
            say("this store lacks {0} attachments that have left the disk", count),
            hint="copy the former bucket to it; if that is lost, delete the home's folder `stored`",
        )


def disconnect(home: Path) -> dict[str, Any]:
    """Bring a stopped home's attachments back to its disk, and take the store from its settings.

    Raises ``ConfigError`` or ``StorageError``; it then keeps the store, and can be repeated.
    """
    settings, store = read_home(home, HomeFile.CONFIG), store_of(home)
    room = read_config(settings).attachments.cap_bytes
    fetched = StoreShelf(home, store, seat_of(home), room).bring_back()
    write_home(home, HomeFile.CONFIG, with_setting(settings, "store", ""))
    shutil.rmtree(home / MARKS, ignore_errors=True)
    return {"store": store.access.url, "attachments": fetched}


def _name_store(home: Path, store: Store) -> None:
    replace_file(home / FILE, store.access.text())
    write_home(home, HomeFile.CONFIG, with_setting(read_home(home, HomeFile.CONFIG), "store", FILE))


def _name_of(store: Store, seat: str, backups: list[Backup]) -> str:
    """Empty if it is lost. Raises ``Unreadable`` if neither it nor a backup's beginning opens."""
    fault = None
    for name in (f"{seat}/name", *(each.name(seat) for each in reversed(backups))):
        try:
            with suppress(NoSuchObject):
                first = next(store.opened(name))
                return first.decode(errors="replace") if name == f"{seat}/name" else ""
        except Unreadable as error:
            fault = fault or error
    if fault is not None:
        raise fault
    return ""


def backups_of(store: Store, seat: str) -> list[Backup]:
    """A seat's backups, the newest last."""
    names = (re.fullmatch(r"(\d{1,14})-(\d{1,18})", n) for n in store.sizes(f"{seat}/backups"))
    return sorted(Backup(int(each[1]), int(each[2])) for each in names if each)


def damaged_backups(store: Store, seat: str, patience_s: float) -> tuple[list[Backup], bool]:
    """Those that do not open, and whether the newest was read to its end or fault in that time."""
    end, damaged = time.monotonic() + patience_s, list[Backup]()
    for number, backup in enumerate(reversed(backups_of(store, seat))):
        try:
            with suppress(NoSuchObject):  # the seat has replaced it meanwhile
                if any(time.monotonic() > end for _ in store.opened(backup.name(seat))):
                    return damaged, number > 0
        except Unreadable:
            damaged.append(backup)
    return damaged, True


def seats_in(store: Store) -> list[dict[str, Any]]:
    """Each seat that has something in the store, with the times of its backups.

    Raises ``Unreadable`` if the key opens nothing; one seat's damage does not hide the others.
    """
    found, faults = [], []
    for device in store.folders("seats"):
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


def months_in(store: Store) -> list[str]:
    """The archived months, such as ``2026-05``."""
    names = (re.fullmatch(r"\w+/(\d{4})(\d\d)/\d+", name) for name in store.sizes("months"))
    return sorted({f"{each[1]}-{each[2]}" for each in names if each})


def back_up(store: Store, home: Path, erasures: int) -> Backup:
    """Put a backup into the store; the caller holds the home's lock, and ``erasures`` are durable.

    Raises ``StoreError``, and as ``copy_home``.
    """
    backup, scratch = Backup(time.time_ns() // 1_000_000, erasures), home / SCRATCH
    scratch.mkdir(mode=0o700, exist_ok=True)
    try:
        copied = copy_home(home, scratch / "backup", force=True, for_store=True)
        store.seal_file(backup.name(seat_of(home)), scratch / "backup")
    finally:
        shutil.rmtree(scratch, ignore_errors=True)
    if lacks_nothing(copied):
        replace_file(home / WHOLE, backup.name("").encode())
    replace_file(home / MADE, backup.made.encode())
    return backup


def thin_out(store: Store, home: Path, newest: Backup) -> None:
    """Delete the backups from before an erasure, and all but the last ``KEPT``.

    The last one that lacks nothing stays too; the oldest, if the home knows of no such one.
    """
    seat, whole = seat_of(home), read_file(home / WHOLE)
    others = [each for each in backups_of(store, seat) if each != newest]
    earlier = [each for each in others if each.erasures == newest.erasures and each < newest]
    spared = [each for each in earlier if each.name("").encode() == whole] if whole else earlier[:1]
    kept = {*earlier[1 - KEPT :], *spared}
    for each in others:
        if each not in kept:
            store.delete(each.name(seat))


def find_seat(store: Store, text: str) -> str:
    """The folder of the seat with this home's name or device. Raises ``ConfigError``."""
    found = [each["device"] for each in seats_in(store) if text in (each["device"], each["home"])]
    if len(found) != 1:
        raise ConfigError(
            say("{0} seats in the store are called {1}", len(found), text),
            hint="name a device that `p2pmed store list` shows",
        )
    return f"seats/{found[0]}"


def restore(
    store: Store, seat: str, home: Path, *, older: int = 0, end_tokens: bool = False
) -> dict[str, Any]:
    """Make the new folder ``home`` from a seat's newest backup, or from one ``older`` by so many.

    Raises ``StoreError``, and as ``restore_home``.
    """
    if home.exists() or not home.absolute().parent.is_dir():
        raise ConfigError(say("{0} cannot be made", home), hint="name a new folder")
    if len(backups := backups_of(store, seat)) <= older:
        raise StoreError("the store has no such backup", hint="see `p2pmed store list`")
    backup = backups[-1 - older]
    scratch = home.absolute().with_name(f".restoring-{home.name}")
    shutil.rmtree(scratch, ignore_errors=True)  # a killed try left keys there
    scratch.mkdir(mode=0o700)
    try:
        with NewFile(scratch / "backup") as file:
            for piece in store.opened(backup.name(seat)):
                file.write(piece)
            file.keep()
        answer = restore_home(file.path, home, end_tokens=end_tokens)
    except Unreadable:  # the key has opened something when the seat was found
        raise Unreadable(
            say("the backup of {0} is damaged", backup.made),
            hint="take an earlier one with --older; see `p2pmed store list`",
        ) from None
    finally:
        shutil.rmtree(scratch, ignore_errors=True)
    _name_store(home, store)
    return answer | {"file": backup.name(seat), "made": backup.made}


def refuse_if_alive(store: Store, seat: str) -> None:
    """Raises ``ConfigError`` for a seat that backed up lately, and so may still run."""
    newest = max(backups_of(store, seat), default=None)
    if newest is not None and time.time() - newest.made_ms / 1_000 < ALIVE_S:
        raise ConfigError(
            say("this seat may still run: it backed up at {0}", newest.made),
            hint="check the name; if it will never run again, add --force",
        )


def forget(store: Store, seat: str) -> int:
    """Delete all that a seat has in the store, its name last; how many objects."""
    names = sorted(store.sizes(seat))
    for name in names:
        store.delete(f"{seat}/{name}")
    return len(names)
