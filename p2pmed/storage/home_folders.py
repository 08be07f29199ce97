"""Make and delete a home inside its folder, so that a power cut leaves all of it or none.

The folder itself is never renamed: it may be a mount point, or lie in a parent that cannot be
written. The keystore comes last and goes first. While it is missing, the subfolder ``SITE`` shows
that whatever else lies there is ours to delete.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from p2pmed.errors import Conflict, InUse
from p2pmed.sentences import say
from p2pmed.storage.files import disk_error
from p2pmed.storage.home import HomeFile, lock_home
from p2pmed.system.files import FOLDER_MODE, flush_folder, make_private, rename

SITE: Final = ".p2pmed-new"
LOCK: Final = "lock"
IGNORED: Final = frozenset({LOCK, "lost+found"})
"""What a vacant folder may hold; a new ext4 volume has the second."""


def is_vacant(home: Path) -> bool:
    """Whether there is no home yet. Raises ``Conflict`` if something else is there."""
    if (home / HomeFile.KEYSTORE).exists():
        return False
    if home.exists() and not (home / SITE).is_dir() and (not home.is_dir() or _contents(home)):
        raise Conflict(say("{0} is there already", home), hint="choose another folder")
    return True


@contextmanager
def building(home: Path) -> Iterator[Path]:
    """A path at which to build a home; its files move to ``home`` if the block ends well."""
    new, was_there = home / SITE / "home", home.exists()
    try:
        home.resolve().mkdir(mode=FOLDER_MODE, parents=True, exist_ok=True)
        with suppress(PermissionError):  # a volume that belongs to another user
            make_private(home)
        with lock_home(home):
            if not is_vacant(home):
                raise Conflict(say("{0} is there already", home), hint="choose another folder")
            _clear(home)
            try:
                new.parent.mkdir(mode=FOLDER_MODE)
                flush_folder(home)
                yield new
                _move_in(new, home)
            except BaseException:
                _clear(home)
                raise
    except OSError as error:
        raise disk_error(error, home) from error
    except InUse:
        raise
    except Exception:
        _leave(home, keep=was_there)
        raise


def delete(home: Path, *, keep_folder: bool = False) -> None:
    """Delete a home. Raises ``InUse`` while a node runs in it."""
    with lock_home(home):
        (home / SITE).mkdir(mode=FOLDER_MODE, exist_ok=True)
        flush_folder(home)
        _clear(home)
    _leave(home, keep=keep_folder)


def _contents(home: Path) -> list[Path]:
    return [each for each in home.iterdir() if each.name not in IGNORED]


def _move_in(new: Path, home: Path) -> None:
    for each in _contents(new):
        if each.name != HomeFile.KEYSTORE:
            rename(each, home / each.name)
    rename(new / HomeFile.KEYSTORE, home / HomeFile.KEYSTORE)
    shutil.rmtree(home / SITE)
    flush_folder(home)
    with suppress(OSError):  # a parent that cannot be read is not ours
        flush_folder(home.resolve().parent)


def _clear(home: Path) -> None:
    order = {HomeFile.KEYSTORE.value: 0, SITE: 2}
    for each in sorted(_contents(home), key=lambda each: order.get(each.name, 1)):
        if each.is_dir() and not each.is_symlink():
            shutil.rmtree(each)
        else:
            each.unlink()


def _leave(home: Path, *, keep: bool) -> None:
    with suppress(OSError):
        if not _contents(home):
            (home / LOCK).unlink(missing_ok=True)
            if not keep:
                home.rmdir()
