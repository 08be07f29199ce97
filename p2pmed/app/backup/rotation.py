"""The one routine for daily backups, to USB drives and to stores alike.

Rules:

* Backups are ordered by a counter in their names, never by a clock, which may have been wrong.
* A new backup is read back before an older one is deleted. A target without room for one more
  first gives up its oldest, but only while another is there that was just found whole.
* The last whole backup is never deleted. Its name is not believed: it is read before that decision.
* Backups from before an erasure go as soon as a later one is whole.

The routine keeps no state: the names on the target say everything. Every call blocks.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from typing import Final, NamedTuple, Protocol

from p2pmed.app.backup.backup_file import MADE_FORMAT, is_whole
from p2pmed.errors import DiskFull
from p2pmed.node.home.last_backup import MADE, backed_up
from p2pmed.storage.files import replace_file
from p2pmed.system.local_time import utc_at

DUE_MS: Final = 20 * 3_600_000
"""So that a clinic which opens a little earlier each day misses none."""
KEPT: Final = 3
"""On each target, beside the last whole one."""
DAMAGED: Final = "-damaged"
COUNTER: Final = rf"(?:-n(?P<number>\d{{1,9}}))?(?P<damaged>{DAMAGED})?"
"""How a backup's name ends. Those of version 0.3.0 have no counter, and come first."""


class Backup(NamedTuple):
    """One backup on a target; backups sort from the oldest to the newest."""

    number: int
    made_ms: int
    erasures: int = 0
    """The home's ``erasure_mark`` at that time, on a target that follows erasures."""
    damaged: bool = False
    """It was made with damaged rows, or with entries that had not been fetched yet."""
    name: str = ""
    """On its target."""

    @property
    def made(self) -> str:
        """When, in ISO 8601."""
        return utc_at(self.made_ms).strftime(MADE_FORMAT)

    @property
    def ending(self) -> str:
        """The end of a new backup's name, as ``COUNTER`` reads it."""
        return f"-n{self.number}{DAMAGED if self.damaged else ''}"


class Target(Protocol):
    """Where one home's backups go. Methods raise ``P2pmedError`` or ``OSError`` if it fails."""

    home: Path

    def backups(self) -> list[Backup]:
        """Those that are there, the oldest first."""

    def write(self, planned: Backup) -> Backup:
        """Copy the home and read the copy back; ``planned`` with its name and its damage."""

    def opens(self, backup: Backup) -> bool:
        """Whether it still is as it was written."""

    def as_file(self, backup: Backup) -> AbstractContextManager[Path | None]:
        """A file with its content, for the time of a block; ``None`` if it is lost or spoilt."""

    def delete(self, backup: Backup) -> None:
        """Delete it; nothing if it is gone."""


def is_fresh(backup: Backup, erasures: int = 0) -> bool:
    """Whether no new one is due. A date far ahead is a wrong clock's, and counts as old."""
    return backup.erasures == erasures and abs(_now_ms() - backup.made_ms) < DUE_MS


def renew(target: Target, erasures: int = 0, *, now: bool = False) -> list[Backup]:
    """Back up ``now``, if it is due, or if the newest is spoilt; delete those no longer needed.

    Returns what is left, the newest last. The caller holds the home's lock.
    """
    backups = target.backups()
    # A restored home has no backup of its own yet, however recent the one it was made from.
    if now or not (backups and is_fresh(backups[-1], erasures) and backed_up(target.home)):
        backups = _add_freeing_space(target, backups, erasures)
    elif not target.opens(spoilt := backups[-1]):
        backups = _add_freeing_space(target, backups, erasures)
        if not backups[-1].damaged and spoilt in backups:
            target.delete(spoilt)  # else it would count as one of those kept
            backups.remove(spoilt)
    kept = [each for each in backups if each.erasures == erasures][-KEPT:]
    if kept != backups and backups[-1].damaged:
        kept += _last_whole(target, backups)
    for each in backups:
        if each not in kept:
            target.delete(each)
    return [each for each in backups if each in kept]


def add(target: Target, erasures: int = 0) -> Backup:
    """Make the next backup now, and delete nothing. The caller holds the home's lock."""
    number = 1 + max((each.number for each in target.backups()), default=0)
    made = target.write(Backup(number, _now_ms(), erasures))
    with suppress(DiskFull):  # the backup is there; the findings will name an older one
        replace_file(target.home / MADE, made.made.encode())
    return made


def _add_freeing_space(target: Target, backups: Sequence[Backup], erasures: int) -> list[Backup]:
    left = list(backups)
    while True:
        try:
            return [*left, add(target, erasures)]
        except TargetFull:
            whole = _last_whole(target, left)
            spare = [each for each in left if each not in whole]
            if not (whole and spare):
                raise
            target.delete(spare[0])
            left.remove(spare[0])


class TargetFull(DiskFull):
    """A target has no room for another backup."""


def _last_whole(target: Target, backups: Sequence[Backup]) -> list[Backup]:
    """The newest backup that is whole when read now, as a list that is empty if none is."""
    for each in reversed(backups):
        if not each.damaged:
            with target.as_file(each) as file:
                if file is not None and is_whole(file):
                    return [each]
    return []


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
