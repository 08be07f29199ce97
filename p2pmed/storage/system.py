"""The system's calls on files that not every system has, each with a substitute in plain Python.

POSIX's own are taken where they are there, since they are atomic or faster. The substitutes are
tested on Linux, too. Neither Windows nor macOS was tried.
"""

from __future__ import annotations

import os
import shutil
import sqlite3
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Final

PRIVATELY: Final[int] = (
    getattr(os, "O_CLOEXEC", 0) | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_BINARY", 0)
)
"""Flags for opening: no child inherits it, no symbolic link is followed, no byte is changed."""
ZEROS: Final = bytes(64 * 1024)


def read_at(handle: int, length: int, offset: int) -> bytes:
    """``pread``, for a handle that nobody else uses meanwhile."""
    os.lseek(handle, offset, os.SEEK_SET)
    return os.read(handle, length)


def write_at(handle: int, piece: bytes | memoryview, offset: int) -> int:
    """``pwrite``, for a handle that nobody else uses meanwhile."""
    os.lseek(handle, offset, os.SEEK_SET)
    return os.write(handle, piece)


def write_zeros(handle: int, size: int) -> None:
    """``posix_fallocate`` from the beginning: a full disk says so now, and nothing is lost."""
    end = os.lseek(handle, 0, os.SEEK_END)
    while end < size:
        end += os.write(handle, ZEROS[: size - end])


def hold_by_sqlite(path: Path, *, shared: bool) -> Callable[[], None]:
    """``flock`` by the lock of a database beside ``path``, which every system frees at our end."""
    connection = sqlite3.connect(path.with_name(path.name + "-held"), timeout=0)
    connection.isolation_level = None
    try:
        connection.execute("BEGIN" if shared else "BEGIN EXCLUSIVE")
        connection.execute("SELECT 1 FROM sqlite_schema").fetchall()
    except sqlite3.OperationalError:
        connection.close()
        raise BlockingIOError from None
    return connection.close


if sys.platform == "win32":
    pread, pwrite, reserve = read_at, write_at, write_zeros

    def hold(handle: int, path: Path, *, shared: bool = False) -> Callable[[], None]:
        """Lock the file ``path``, open as ``handle``, until the answer is called.

        Raises ``BlockingIOError`` if somebody else has it.
        """
        return hold_by_sqlite(path, shared=shared)

    def flush_folder(path: Path) -> None:
        """Windows flushes names with their files."""

    def is_root() -> bool:
        """Whether this process may do everything."""
        return False

else:
    import fcntl

    pread, pwrite = os.pread, os.pwrite

    def reserve(handle: int, size: int) -> None:
        """Take room on the disk for a file. Raises ``OSError`` if there is none."""
        if sys.platform == "linux":
            os.posix_fallocate(handle, 0, size)
        else:
            write_zeros(handle, size)

    def hold(handle: int, path: Path, *, shared: bool = False) -> Callable[[], None]:
        """Lock the file ``path``, open as ``handle``, until the answer is called.

        Raises ``BlockingIOError`` if somebody else has it.
        """
        fcntl.flock(handle, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
        return lambda: None  # closing the handle frees it

    def flush_folder(path: Path) -> None:
        """Make names in a folder last. Raises ``OSError``."""
        handle = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            os.fsync(handle)
        finally:
            os.close(handle)

    def is_root() -> bool:
        """Whether this process may do everything."""
        return os.geteuid() == 0


def room(folder: Path) -> int:
    """Bytes that are free on the disk under ``folder``."""
    return shutil.disk_usage(folder).free
