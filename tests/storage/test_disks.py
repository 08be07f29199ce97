"""Which physical disk is under a folder: partitions and encryption are no other disk."""

from __future__ import annotations

import os
from contextlib import nullcontext
from pathlib import Path

import pytest

from p2pmed.errors import ConfigError
from p2pmed.system.drives import disks_of, mount_of, must_keep_a_home, share_a_disk


def make_devices(folder: Path) -> Path:
    """``/sys`` of a laptop: an encrypted volume on the second partition of ``sda``."""
    number = os.stat("/dev/null").st_rdev
    below = folder / "devices" / "sda" / "sda2"
    below.mkdir(parents=True)
    (below / "partition").write_text("2\n")
    volume = folder / "devices" / "dm-0"
    (volume / "slaves").mkdir(parents=True)
    (volume / "slaves" / "sda2").symlink_to(below)
    (folder / "block").mkdir()
    (folder / "block" / f"{os.major(number)}:{os.minor(number)}").symlink_to(volume)
    return folder / "block"


@pytest.mark.linux("its table of mounts")
def test_a_whole_disk_is_found(tmp_path: Path) -> None:
    """From the mount's device through the encryption and the partition; the last mount counts."""
    place = str(mount_of(tmp_path)).replace(" ", "\\040")
    mounts = tmp_path / "mountinfo"
    mounts.write_text(
        f"20 1 0:5 / {place} rw - ext4 /dev/nowhere rw\n"
        f"28 1 0:33 /@home {place} rw,relatime shared:1 - btrfs /dev/null rw,subvol=/@home\n"
    )
    devices = make_devices(tmp_path)
    assert disks_of(tmp_path, mounts=mounts, devices=devices) == {"sda"}


@pytest.mark.linux("its table of mounts")
def test_what_the_system_does_not_tell(tmp_path: Path) -> None:
    """No table, no device: no disk is named, and two folders of one file system still share it."""
    assert disks_of(tmp_path, mounts=tmp_path / "none") == frozenset()
    (tmp_path / "a").mkdir()
    assert share_a_disk(tmp_path, tmp_path / "a")


@pytest.mark.parametrize(
    ("kind", "says"),
    [("nfs4", "network share"), ("cifs", "network share"), ("vfat", "FAT"), ("ext4", "")],
)
@pytest.mark.linux("its table of mounts")
def test_a_home_that_was_moved_to_a_share_or_a_stick(tmp_path: Path, kind: str, says: str) -> None:
    """The database's log is not safe there; what is mounted last at a place is what counts."""
    place = str(mount_of(tmp_path)).replace(" ", "\\040")
    mounts = tmp_path / "mountinfo"
    mounts.write_text(
        f"20 1 0:5 / {place} rw - ext4 /dev/sda1 rw\n28 1 0:33 / {place} rw - {kind} from rw\n"
    )
    with pytest.raises(ConfigError, match=says) if says else nullcontext():
        must_keep_a_home(tmp_path, mounts=mounts)
