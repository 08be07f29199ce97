"""Where a command writes a file that somebody carries away or keeps: one rule for all of them.

A folder gets a file with a dated name. The home's own disk is refused unless it was asked for: the
folder of a stick that is not plugged in is an ordinary place on the laptop, and a backup there is
lost with the laptop. It is asked for by ``--same-disk``, by a place beside the home, and by a file
name with an ending, but for the places where sticks are mounted.
"""

from __future__ import annotations

import argparse
import os
import time
from collections.abc import Callable
from pathlib import Path

from p2pmed.cli.session import add_flag, home_of
from p2pmed.errors import ConfigError
from p2pmed.sentences import say
from p2pmed.system.drives import DRIVE_FOLDERS


def add_same_disk(parser: argparse.ArgumentParser, run: Callable[..., int]) -> None:
    """``--same-disk`` for a command with ``file``, and what carries it out."""
    add_flag(
        parser,
        "--same-disk",
        "write to the disk on which the home lies, too, and not only to a stick",
    )
    parser.set_defaults(run=run)


def destination(parsed: argparse.Namespace, suffix: str) -> tuple[Path, bool]:
    """The new file, absolute, and whether it lies on the home's disk. Raises ``ConfigError``."""
    from p2pmed.app.backup.backup_file import place_of
    from p2pmed.system.drives import share_a_disk

    home, path = home_of(parsed), Path(parsed.file)
    folder = path if path.is_dir() or parsed.file.endswith(("/", os.sep)) else path.parent
    if not folder.is_dir():
        raise ConfigError(say("no folder {0}", folder), hint=_look(folder))
    file = place_of(home, path, time.time_ns() // 1_000_000, suffix=suffix).absolute()
    if not home.is_dir() or not share_a_disk(folder, home):
        return file, False
    if not parsed.same_disk:
        _refuse_unasked(home, path, folder)
    return file, True


def _refuse_unasked(home: Path, path: Path, folder: Path) -> None:
    from p2pmed.system.drives import mount_of

    mount, real = mount_of(folder), folder.resolve()
    for place in DRIVE_FOLDERS:
        if real.is_relative_to(place) and not mount.is_relative_to(place):
            raise ConfigError(say("no stick or disk is mounted at {0}", path), hint=_look(path))
    if real == home.resolve().parent or (folder != path and path.suffix):
        return
    raise ConfigError(
        say("{0} is on the same disk as this computer's records", path),
        hint="name a place on a stick or another disk; to write it here, add --same-disk",
    )


def _look(path: Path) -> str:
    if any(path.absolute().is_relative_to(place) for place in DRIVE_FOLDERS):
        return "plug the stick in, open it once, and see with `df -h` where it is"
    if not os.path.exists(path.absolute().anchor):
        return "plug the drive in, and look up its letter in Explorer"
    return "make it first, or name another"
