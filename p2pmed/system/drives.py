"""What a folder lies on: which physical disks, and whether a home is safe there.

A copy on the home's own disk is lost with it.

``st_dev`` alone does not say: ``/home`` may be a partition, or a Btrfs subvolume, of the disk that
``/`` is on. So on Linux the mount's device is followed through ``/sys`` (encryption and volume
managers name the devices below them in ``slaves``) down to whole disks.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path, PurePath
from typing import Final

from p2pmed.errors import ConfigError

if sys.platform == "win32":
    from p2pmed.system import windows

HOLDERS: Final = (Path("/media"), Path("/run/media"))
"""Sticks are mounted in these; they may be in memory themselves, and no place for a key."""
DRIVE_FOLDERS: Final = (*HOLDERS, Path("/mnt"), Path("/Volumes"))
"""Where systems mount sticks and other disks (FHS 3.0, 3.11 and 3.12; udisks; macOS)."""
MOUNTS: Final = Path("/proc/self/mountinfo")
DEVICES: Final = Path("/sys/dev/block")

SHARES: Final = frozenset(
    {"nfs", "nfs4", "cifs", "smb", "smb3", "smbfs", "afs", "ceph", "fuse.sshfs"}
)
"""SQLite's log needs memory that all its readers share: sqlite.org/wal.html."""
FAT: Final = frozenset({"vfat", "msdos", "exfat", "fat", "fat32"})
"""They keep no permissions, even if the mount's options show some."""


def share_a_disk(one: Path, other: Path) -> bool:
    """Whether two folders lie on one physical disk, as far as the system tells.

    ``other`` need not exist yet, like the home that a backup is to be restored to.
    """
    other = next((each for each in (other, *other.absolute().parents) if each.exists()), other)
    if one.stat().st_dev == other.stat().st_dev:
        return True
    return not disks_of(one).isdisjoint(disks_of(other))


def mount_of(folder: Path) -> Path:
    """Where the file system that ``folder`` is in was mounted."""
    place = folder.resolve()
    while place != place.parent and not os.path.ismount(place):
        place = place.parent
    return place


def must_keep_a_home(folder: Path, *, mounts: Path = MOUNTS) -> None:
    """Raises ``ConfigError`` if the database of a home would not be safe in ``folder``."""
    kind, _ = _mounted_at(mount_of(folder), mounts)
    what = "on a network share" if kind in SHARES else "on FAT" if kind in FAT else ""
    if what:
        raise ConfigError(
            f"the home lies {what} ({kind}), where its database can be damaged",
            hint="copy the folder to this machine's own disk, and run it there",
        )


def disks_of(folder: Path, *, mounts: Path = MOUNTS, devices: Path = DEVICES) -> frozenset[str]:
    """Names of the whole disks under ``folder``; empty where the system does not tell."""
    _, source = _mounted_at(mount_of(folder), mounts)
    try:
        if sys.platform == "win32":
            return frozenset({str(windows.disk_number(source))})
        number = os.stat(source).st_rdev
        return _whole_disks(devices / f"{os.major(number)}:{os.minor(number)}")
    except OSError:  # no device: memory, or a network share
        return frozenset()


def mounted_drives(*, mounts: Path = MOUNTS) -> list[Path]:
    """Where sticks and other disks are mounted now; a share that is gone would hold us up."""
    if sys.platform == "win32":
        return windows.drives()
    if mounts.exists():
        # Compared as texts: a node at rest asks often, and a machine may have a hundred mounts.
        under = tuple(f"{each.as_posix()}/" for each in DRIVE_FOLDERS)
        found = (place for place, kind, _ in _table(mounts) if kind not in SHARES)
        return [Path(place) for place in found if f"{place}/".startswith(under)]
    return [path for place in DRIVE_FOLDERS for path in place.glob("*") if os.path.ismount(path)]


def label(mount: PurePath) -> str:
    """What people call a drive: its folder's name, or its letter."""
    return mount.name or mount.drive


def is_called(mount: PurePath, typed: str) -> bool:
    letter = typed.rstrip(":\\/").upper() + ":"
    return typed in (label(mount), str(mount)) or letter == label(mount)


def _mounted_at(place: Path, mounts: Path) -> tuple[str, str]:
    """Type and device of what is mounted at ``place``: the last, where several are (proc(5))."""
    if sys.platform == "win32":
        return windows.file_system(place), place.drive
    try:
        found = [(kind, source) for path, kind, source in _table(mounts) if path == str(place)]
    except OSError:
        found = []
    return found[-1] if found else ("", "")


def _table(mounts: Path) -> Iterator[tuple[str, str, str]]:
    """Place, type and device of each mount."""
    for line in mounts.read_text(errors="surrogateescape").splitlines():
        before, _, after = line.partition(" - ")
        kind, source, *_ = after.split(" ")
        yield _plain(before.split(" ")[4]), kind, _plain(source)


def _plain(name: str) -> str:
    """A name as it is: spaces and the like are octal numbers in the table."""
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), name)


def _whole_disks(device: Path) -> frozenset[str]:
    real = device.resolve(strict=True)
    below = sorted((real / "slaves").glob("*"))
    if below:
        return frozenset().union(*map(_whole_disks, below))
    return frozenset({real.parent.name if (real / "partition").exists() else real.name})
