"""Daily backups to USB drives: to each that has had one, whenever it is plugged in.

The sign on a drive is the backup itself: whoever deletes the files there has ended it, and no
setting names a path that another drive has tomorrow. A file's name holds the device, so drives of
two clinics are told apart, and a home that was restored under another name finds its own.

Rule: never to the disk that the home lies on, which is lost with the laptop.
``rotation.py`` says when a backup is made and which are deleted.
"""

from __future__ import annotations

import asyncio
import os
import re
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.admin import formatters
from p2pmed.app.admin.answer_types import DailyBackupMade, DriveExchanged
from p2pmed.app.backup import rotation
from p2pmed.app.backup.adopted_homes import adopted_in, extract_adopted
from p2pmed.app.backup.backup_file import (
    SUFFIX,
    copy_home,
    is_complete,
    is_whole,
    open_backup,
    shared_files_of,
)
from p2pmed.app.backup.facility_files import fetch_colleagues_files
from p2pmed.app.backup.rotation import COUNTER, Backup, TargetFull
from p2pmed.app.backup.salvage import salvage
from p2pmed.app.backup.shared_files import SharedFiles, folder_name
from p2pmed.app.drives.exchange import bundles_in, exchange, exchanged
from p2pmed.errors import ConfigError, Conflict, DiskFull, NotFound, P2pmedError, StorageError
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.identity.credentials import open_credential
from p2pmed.identity.keys import short_id
from p2pmed.identity.manifest import open_manifest
from p2pmed.node.home.drive_watch import SOURCE
from p2pmed.node.home.last_backup import backed_up
from p2pmed.node.home.setup import PLUG, ROOT_FOLDER, read_chain
from p2pmed.node.status.progress import Report, silent
from p2pmed.replica.maintenance.damage import wanted_rows
from p2pmed.replica.maintenance.findings import failure
from p2pmed.sentences import join_sentences, say
from p2pmed.storage.files import open_passphrase
from p2pmed.storage.home import HomeFile, read_home
from p2pmed.system.drives import HOLDERS, is_called, label, mount_of, mounted_drives, share_a_disk
from p2pmed.system.files import rename, temporary_name
from p2pmed.system.local_time import utc_at
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort

RETRY_S: Final = 300.0
"""After a failure, unless the drive is plugged in again."""
_DAY: Final = "%Y-%m-%d-%H%M%S"
_NAME: Final = re.compile(rf".*-daily-(?P<day>[-\d]+){COUNTER}{re.escape(SUFFIX)}")


class Drive:
    """A mounted drive as a ``rotation.Target``; ``copy`` writes the home to a new file."""

    def __init__(
        self, home: Path, mount: Path, copy: Callable[[Path], dict[str, Any]] | None = None
    ) -> None:
        self.home, self.mount = home, mount
        self.answer: Mapping[str, Any] = {}
        """What ``p2pmed backup`` says about the last backup that was written."""
        self._copy = copy or partial(copy_home, home)
        _, network = open_manifest(read_home(home, HomeFile.MANIFEST))
        device = open_credential(read_chain(home)[-1], network_id=network).subject
        self._sign = f"-{short_id(device)[:9]}-daily-"
        self.shared = SharedFiles(mount / folder_name(self._sign))

    def backups(self) -> list[Backup]:
        found = (_named(file.name) for file in self.mount.glob(f"*{self._sign}*{SUFFIX}"))
        return sorted(filter(None, found))

    def write(self, planned: Backup) -> Backup:
        refuse_as_drive(self.home, self.mount)
        for cut_off in self.mount.glob(f".*{self._sign}*{SUFFIX}.new*"):  # and SQLite's journal
            with suppress(OSError):  # on a locked drive, the copy says so
                cut_off.unlink()
        day = utc_at(planned.made_ms).strftime(_DAY)
        begins = f"{self.home.resolve().name}{self._sign}{day}"
        file = self.mount / f"{begins}{planned.ending}{SUFFIX}"
        try:
            answer = self._copy(file)
        except DiskFull as error:
            raise TargetFull(
                error.sentence, hint="free some space on the drive, or use another one"
            ) from None
        made = planned._replace(damaged=not is_complete(answer))
        rename(file, file := self.mount / f"{begins}{made.ending}{SUFFIX}")
        self.answer = answer | {
            "file": str(file),
            "sealed": not open_passphrase(self.home),
            "renewed": is_looked_for(file),
        }
        return made._replace(name=file.name)

    def opens(self, backup: Backup) -> bool:
        return backup.damaged or is_whole(self.mount / backup.name)

    def as_file(self, backup: Backup) -> AbstractContextManager[Path | None]:
        return nullcontext(self.mount / backup.name)

    def delete(self, backup: Backup) -> None:
        (self.mount / backup.name).unlink(missing_ok=True)
        self._delete_unneeded_files()

    def _delete_unneeded_files(self) -> None:
        """Keep what any backup on the drive lists, also one that somebody has renamed."""
        needed = set[str]()
        for file in backups_in(self.mount) if self.shared.folder.is_dir() else ():
            try:
                needed.update(shared_files_of(file, self.shared.folder.name))
            except StorageError:
                if self._sign in file.name:
                    return  # it may need any of them, until it is deleted in its turn
        self.shared.keep_only(needed)


class _AdoptedBackups:
    """The backups of one adopted home, which lie inside its county's, for ``salvage``."""

    def __init__(self, home: Path, drive: Drive) -> None:
        self.home, self._drive = home, drive

    @contextmanager
    def as_file(self, backup: Backup) -> Iterator[Path | None]:
        file = temporary_name(self.home / "backup")
        try:
            yield file if self._extract(backup, file) else None
        finally:
            file.unlink(missing_ok=True)

    def _extract(self, backup: Backup, file: Path) -> bool:
        with (
            suppress(sqlite3.Error),
            closing(open_backup(self._drive.mount / backup.name)) as outer,
        ):
            if self.home.name in adopted_in(outer):
                extract_adopted(outer, self.home.name, file)
                return True
        return False


def _named(name: str) -> Backup | None:
    """The daily backup of this file name; ``None`` for any other file, which is left alone."""
    if name.startswith("._") or not (found := _NAME.fullmatch(name)):  # macOS writes such twins
        return None
    made_ms = 0
    with suppress(ValueError):
        made_ms = int(datetime.strptime(found["day"], _DAY).replace(tzinfo=UTC).timestamp() * 1_000)
    return Backup(int(found["number"] or 0), made_ms, damaged=bool(found["damaged"]), name=name)


def backups_in(folder: Path) -> list[Path]:
    """The backups of any device in a folder, the best to restore first: whole, then newest."""

    def rank(file: Path) -> tuple[bool, int, str]:
        daily = _named(file.name)
        return not (daily and daily.damaged), daily.number if daily else 0, file.name

    files = (file for file in folder.glob(f"*{SUFFIX}") if not file.name.startswith("._"))
    return sorted(files, key=rank, reverse=True)


def refuse_as_drive(home: Path, folder: Path) -> None:
    """Raises ``ConfigError`` unless the drive that ``folder`` is on may take backups.

    One with a network's root key may not: a drive for backups stays in a machine that listens.
    """
    if not folder.is_dir():
        raise NotFound(say("no folder {0}", folder), hint=PLUG)
    mount = mount_of(folder)
    if share_a_disk(mount, home):
        raise ConfigError(
            say("{0} is on the same disk as this computer's records", folder), hint=PLUG
        )
    if any(any(each.glob(f"{ROOT_FOLDER}*")) for each in (folder, mount)):
        raise Conflict(
            say("{0} has the network's key", folder),
            hint="lock that stick away, and take another for backups",
        )


def begin_daily(
    home: Path, folder: Path, copy: Callable[[Path], dict[str, Any]] | None = None
) -> dict[str, Any]:
    """Back up to the drive that ``folder`` is on, which then gets one each day; the answer.

    Blocking. Raises as ``refuse_as_drive`` and ``copy_home``.
    """
    refuse_as_drive(home, folder)
    drive = Drive(home, mount_of(folder), copy)
    if backed_up(home):
        rotation.renew(drive, now=True)
    else:  # a restored home has not yet taken what newer backups hold
        rotation.add(drive)
    return dict(drive.answer)


def carriers(mounts: Sequence[Path]) -> list[Path]:
    """Which of some drives carry records: those with bundles, or else those without backups."""
    with_bundles = [each for each in mounts if bundles_in(each)]
    return with_bundles or [each for each in mounts if not backups_in(each)]


def is_looked_for(file: Path) -> bool:
    """Whether a running node finds the drive of this daily file where it is mounted now."""
    return file.parent in mounted_drives()


class Drives:
    """``node.drives``: daily backups and bundles on plugged-in USB drives."""

    def __init__(self, node: FilesOperatorPort) -> None:
        self._node = node
        self._lock, self._exchanging = asyncio.Lock(), asyncio.Lock()
        self._seen: dict[Path, tuple[list[Backup], list[tuple[Space, bytes]]]] = {}
        """By drive: its backups and this node's damaged entries, when it was last attended to."""
        self._retry_at: dict[Path, float] = {}

    @act(ADMIN_ROLES, example="", words=formatters.backed_up, does="Save")
    async def add(
        self,
        drive: Annotated[
            str, Says(help="the drive's name; needed only if several are plugged in")
        ] = "",
    ) -> DailyBackupMade:
        """Back up to a USB drive, now and each day that it is plugged in."""
        home = self._node.sessions.folder
        async with self._lock:
            mount = await in_thread(choose_drive, home, drive)
            await in_thread(refuse_as_drive, home, mount)
            with self._reporting(mount):
                await self._fetch_files(await in_thread(Drive, home, mount))
                answer = await in_thread(begin_daily, home, mount)
        return DailyBackupMade(answer)

    @act(ADMIN_ROLES, example="", words=exchanged, does="Save", progress="report")
    async def exchange(
        self,
        drive: Annotated[
            str, Says(help="the drive's name; needed only if several are plugged in")
        ] = "",
        *,
        report: Report = silent,
    ) -> DriveExchanged:
        """Exchange records by USB drive: import what it brings, and save what others need."""
        if not drive and len(meant := await in_thread(lambda: carriers(mounted_drives()))) == 1:
            drive = str(meant[0])
        mount = await in_thread(choose_drive, self._node.sessions.folder, drive)
        await in_thread(refuse_as_drive, self._node.sessions.folder, mount)
        async with self._exchanging:
            return DriveExchanged(await exchange(self._node, mount, report))

    async def look(self) -> None:
        """Internal: attend to each drive that is plugged in; one that fails holds up no other."""
        async with self._lock:
            mounts = await in_thread(mounted_drives)
            for gone in {*self._seen, *self._retry_at}.difference(mounts):
                self._seen.pop(gone, None)
                self._retry_at.pop(gone, None)
                self._node.findings.report(f"{SOURCE}{gone}", None)
            for mount in mounts:
                if time.monotonic() >= self._retry_at.get(mount, 0):
                    with suppress(P2pmedError, OSError), self._reporting(mount):
                        await self._attend(mount)

    @contextmanager
    def _reporting(self, mount: Path) -> Iterator[None]:
        """A failure in the block is a finding until a later try succeeds, or the drive is gone."""
        try:
            yield
        except (P2pmedError, OSError) as error:
            self._retry_at[mount] = time.monotonic() + RETRY_S
            what = say("the backup to the drive {0} failed", label(mount))
            found = failure("backup", "backup_failed", what, error)
            self._node.findings.report(f"{SOURCE}{mount}", found)
            raise
        self._retry_at.pop(mount, None)
        self._node.findings.report(f"{SOURCE}{mount}", None)

    async def _attend(self, mount: Path) -> None:
        drive = await in_thread(Drive, self._node.sessions.folder, mount)
        if not (backups := await in_thread(drive.backups)):
            return
        if self._seen.get(mount) != (backups, self._damaged_rows()):
            await self._salvage(drive, backups)
        elif rotation.is_fresh(backups[-1]):
            return
        damaged = self._damaged_rows()
        await self._fetch_files(drive)
        await in_thread(rotation.renew, drive)
        self._seen[mount] = await in_thread(drive.backups), damaged

    def _damaged_rows(self) -> list[tuple[Space, bytes]]:
        homes = (self._node, *self._node.inner.adoptions.nodes.values())
        return [row for each in homes for row in wanted_rows(each.inner.world.disk)]

    async def _salvage(self, drive: Drive, backups: list[Backup]) -> None:
        await salvage(self._node, drive, backups)
        for adopted in list(self._node.inner.adoptions.nodes.values()):
            home = adopted.sessions.folder
            # Taking a backup out of the county's is dear, so only if it may give something.
            if wanted_rows(adopted.inner.world.disk) or not backed_up(home):
                await salvage(adopted, _AdoptedBackups(home, drive), backups)

    async def _fetch_files(self, drive: Drive) -> None:
        await fetch_colleagues_files(self._node, lambda file: drive.shared.size(file) > 0)


def drives_for(home: Path) -> list[Path]:
    """The plugged-in drives that are on another disk than ``home``."""
    found = (
        each for each in dict.fromkeys(mounted_drives()) if each not in HOLDERS and each.is_dir()
    )
    return [each for each in found if not share_a_disk(each, home)]


def _refuse_unknown(name: str, mounts: Sequence[Path]) -> None:
    """Raises ``ConfigError`` if a name was given, and none of these drives has it."""
    if not name or any(is_called(each, name) for each in mounts):
        return
    hint = say("a plain folder will not do: plug a USB drive in, open it once, and try again")
    if mounts:
        hint = say("name one of these: {0}", join_sentences(", ", map(label, mounts)))
    raise ConfigError(say("{0} is no USB drive that is plugged in", name), hint=hint, field="drive")


def choose_drive(home: Path, name: str) -> Path:
    """The plugged-in drive of this name or path, or the only one. Raises ``ConfigError``."""
    every = drives_for(home)
    mounts = [each for each in every if os.access(each, os.W_OK)]
    for each in every:
        # What an administrator has mounted read-only under /mnt is seldom a locked USB drive.
        is_meant = is_called(each, name) or not (mounts or each.is_relative_to("/mnt"))
        if each not in mounts and is_meant:
            raise ConfigError(
                say("the drive {0} cannot be written", label(each)),
                hint="unlock its switch and plug it in again, or take another",
            )
    _refuse_unknown(name, mounts)
    if not mounts:
        raise ConfigError(
            "no USB drive is plugged in", hint="plug one in, open it once, and try again"
        )
    named = [each for each in mounts if not name or is_called(each, name)]
    if len(named) != 1:
        raise ConfigError.of(
            "drive", "name one of these: {0}", join_sentences(", ", map(label, mounts))
        )
    return named[0]
