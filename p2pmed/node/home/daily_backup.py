"""A backup each day to every stick that has had one, whenever it is plugged in.

The sign on a stick is the backup itself: whoever deletes it there has ended it, and no setting
names a path that another stick has tomorrow. The file's name holds the device, so that sticks of
two clinics whose homes are called alike are told apart.

Rule: never to the disk that the home lies on, which is lost with the laptop.
Rule: backups are ordered by a counter in their names, never by a clock that may have been wrong.
Rule: backups with damaged rows never push the last whole one off a stick.
"""

from __future__ import annotations

import asyncio
import logging
import re
import time
from collections.abc import Mapping
from glob import escape
from pathlib import Path
from typing import Any, Final

from p2pmed.aio.threads import in_thread
from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.identity.credentials import open_credential
from p2pmed.identity.keys import short_id
from p2pmed.identity.manifest import open_manifest
from p2pmed.node.home.backup import SUFFIX, copy_home, lacks_nothing
from p2pmed.node.home.setup import read_chain
from p2pmed.sentences import say
from p2pmed.storage.disks import mount_of, share_a_disk, sticks
from p2pmed.storage.home import HomeFile, read_home

log = logging.getLogger("p2pmed.node")

LOOK_S: Final = 300
DUE_S: Final = 20 * 3_600
"""So that a clinic which opens a little earlier each day misses none."""
KEPT: Final = 3
"""On each stick."""
DAMAGED: Final = "-damaged"
"""How the name of a daily backup with damaged rows ends, before the suffix."""
PLUG: Final = "plug the stick in, open it once, and see with `df -h` where it is"
ROOT_FOLDER: Final = "p2pmed-authority-"
"""How the name of a folder with a network's root key begins on a stick."""


def daily_name(home: Path) -> str:
    """How the names of this home's daily backups begin."""
    _, network = open_manifest(read_home(home, HomeFile.MANIFEST))
    device = open_credential(read_chain(home)[-1], network_id=network).subject
    return f"{home.resolve().name}-{short_id(device)[:9]}-daily-"


def daily_file(home: Path, folder: Path) -> Path:
    """The new file on the stick that ``folder`` is on.

    Raises ``ConfigError`` if that is none, or has a network's root key: a stick for backups stays
    in a machine that listens.
    """
    if not folder.is_dir():
        raise ConfigError(say("no folder {0}", folder), hint=PLUG)
    stick = mount_of(folder)
    if share_a_disk(stick, home):
        raise ConfigError(say("{0} is on the same disk as the home", folder), hint=PLUG)
    if any(any(each.glob(f"{ROOT_FOLDER}*")) for each in (folder, stick)):
        raise ConfigError(
            say("{0} has the network's key", folder),
            hint="lock that stick away, and take another for backups",
        )
    day = time.strftime("%Y-%m-%d-%H%M%S", time.gmtime())
    begins = daily_name(home)
    number = 1 + max(map(_number, _backups_on(stick, begins)), default=0)
    return stick / f"{begins}{day}-n{number}{SUFFIX}"


def _number(file: Path) -> int:
    """A backup's counter; 0 for one of version 0.3.0 or earlier, which had none."""
    found = re.search(rf"-n(\d+)({DAMAGED})?$", file.stem)
    return int(found[1]) if found else 0


def _backups_on(stick: Path, begins: str) -> list[Path]:
    """The daily backups whose names begin so, the oldest first."""
    found = stick.glob(f"{escape(begins)}*{SUFFIX}")
    return sorted(found, key=lambda file: (_number(file), file.name))


def backups_in(folder: Path) -> list[Path]:
    """The backups of any device in a folder, the best to restore first: whole, then newest."""
    return sorted(
        folder.glob(f"*{SUFFIX}"),
        key=lambda file: (not file.stem.endswith(DAMAGED), _number(file), file.name),
        reverse=True,
    )


def is_looked_for(file: Path) -> bool:
    """Whether ``renew`` finds the stick of this daily file where it is mounted now."""
    return file.parent in sticks()


def marked(file: Path, answer: Mapping[str, Any]) -> Path:
    """Rename a new daily backup if its ``answer`` says that it is not whole; the file's path."""
    if lacks_nothing(answer):
        return file
    return file.rename(file.with_stem(file.stem + DAMAGED))


def renew(home: Path, *, due_s: float = DUE_S) -> list[Path]:
    """Back ``home`` up to each stick whose newest daily backup is due; the new files.

    The caller holds the home's lock. Blocking. One stick that fails keeps no other from its turn.
    """
    begins, made = daily_name(home), []
    for stick in sticks():
        try:
            kept = _backups_on(stick, begins)
            # Apart in either direction: a laptop whose clock went back must not wait for years.
            if kept and abs(time.time() - kept[-1].stat().st_mtime) >= due_s:
                whole = [old for old in kept if not old.stem.endswith(DAMAGED)]
                for old in kept[: 1 - KEPT]:
                    if old not in whole[-1:]:
                        old.unlink()
                file = daily_file(home, stick)
                made.append(marked(file, copy_home(home, file)))
        except (P2pmedError, OSError) as error:
            log.warning("no backup to %s: %s", stick, error)
    return made


async def keep_backing_up(home: Path) -> None:
    """Look for sticks as long as the node runs."""
    while True:
        await asyncio.sleep(LOOK_S)
        for file in await in_thread(renew, home):
            log.info("backed up to %s", file)
