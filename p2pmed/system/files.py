"""Files that survive a power cut, locks, and private folders. All of it raises ``OSError``.

There is one way to write a file safely, ``PartFile``: write under another name, flush, close,
rename, make the name durable. Windows renames no open file, and flushes only a writable one.
"""

from __future__ import annotations

import errno
import os
import re
import shutil
import struct
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Final

if sys.platform == "win32":
    from p2pmed.system import windows
else:
    import fcntl


PRIVATELY: Final[int] = (
    getattr(os, "O_CLOEXEC", 0) | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_BINARY", 0)
)
"""Flags for opening: no child inherits it, no symbolic link is followed, no byte is changed."""
FILE_MODE: Final = 0o600
FOLDER_MODE: Final = 0o777 if sys.platform == "win32" else 0o700
"""Of a folder inside a private one. On Windows 0o700 would replace the inherited access list."""
ZEROS: Final = bytes(64 * 1024)
BUSY_PAUSES_S: Final = (0.001, 0.01, 0.05, 0.2, 0.5, 1.0) if sys.platform == "win32" else ()

_CANNOT_FLUSH: Final = (errno.EINVAL, errno.ENOTSUP, errno.ENOTTY)
_LONG: Final = struct.calcsize("l")
_GET_GENERATION: Final = 2 << 30 | _LONG << 16 | ord("v") << 8 | 1
"""``_IOR('v', 1, long)``, from ``linux/fs.h``; refused by a system that counts otherwise."""


class PartFile:
    """A file under a temporary name. With ``flags=0`` it continues one that is there."""

    def __init__(self, path: Path, flags: int = os.O_CREAT | os.O_TRUNC) -> None:
        self.path = path
        self.handle = os.open(path, flags | os.O_RDWR | PRIVATELY, FILE_MODE)

    def write(self, piece: bytes, offset: int | None = None) -> None:
        """Write all of ``piece``, after the last one or at ``offset``."""
        if offset is not None:
            os.lseek(self.handle, offset, os.SEEK_SET)
        rest = memoryview(piece)
        while rest:
            rest = rest[os.write(self.handle, rest) :]

    def reserve(self, size: int) -> None:
        """Take room on the disk, so that a full one says so now. The contents stay."""
        if sys.platform == "linux":
            os.posix_fallocate(self.handle, 0, size)
            return
        end = os.lseek(self.handle, 0, os.SEEK_END)
        if size - end > free_disk_bytes(
            self.path.parent
        ):  # or it would fill the disk before it fails
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        while end < size:
            end += os.write(self.handle, ZEROS[: size - end])

    def keep_as(self, path: Path, once_flushed: Callable[[], object] = lambda: None) -> None:
        """Give it its name, unless ``once_flushed`` raises; durable on return."""
        try:
            flush(self.handle)
            once_flushed()
        finally:
            self.close()
        rename(self.path, path)

    def close(self) -> None:
        handle, self.handle = self.handle, -1
        if handle >= 0:
            os.close(handle)

    def discard(self) -> None:
        """Delete it, unless it was kept. Never raises: its drive may have been pulled out."""
        with suppress(OSError):
            self.close()
        with suppress(OSError):
            self.path.unlink()


def temporary_name(path: Path) -> Path:
    """Where a file is written before it has its name."""
    return path.with_name(f".{path.name}.new")


def replace(path: Path, content: bytes) -> None:
    """Put ``content`` at ``path``, all or nothing; durable on return."""
    try:
        with closing(PartFile(temporary_name(path))) as file:
            file.write(content)
            file.keep_as(path)
    except OSError:
        with suppress(OSError):
            temporary_name(path).unlink()
        raise


def flush(handle: int) -> None:
    """Make a file's bytes durable. macOS's ``fsync`` leaves them in the drive's cache: fsync(2)."""
    if sys.platform == "darwin":
        try:
            fcntl.fcntl(handle, fcntl.F_FULLFSYNC)
            return
        except OSError as error:
            if error.errno not in _CANNOT_FLUSH:
                raise
    os.fsync(handle)


def flush_file(path: Path, flags: int = os.O_RDWR | PRIVATELY) -> None:
    """``flush`` for a file that something else wrote."""
    handle = os.open(path, flags)
    try:
        flush(handle)
    finally:
        os.close(handle)


def flush_folder(path: Path) -> None:
    """Make names in a folder durable.

    Windows and some file systems, such as CIFS before Linux 4.17, cannot flush a folder.
    """
    if sys.platform != "win32":
        try:
            flush_file(path, os.O_RDONLY | os.O_DIRECTORY)
        except OSError as error:
            if error.errno not in _CANNOT_FLUSH:
                raise


def create_empty(path: Path) -> None:
    """Make an empty file, which is durable with the next ``rename`` in its folder."""
    PartFile(path, os.O_CREAT | os.O_EXCL).close()
    if sys.platform == "win32":
        when_free(flush_file, path)


def flush_tree(folder: Path) -> None:
    """Make everything below ``folder`` durable."""
    if sys.platform == "win32":
        for path in filter(Path.is_file, folder.rglob("*")):
            when_free(flush_file, path)
    else:
        os.sync()


def rename(path: Path, to: Path) -> None:
    """Rename, replacing a file that is there; durable on return."""
    if sys.platform == "win32":
        when_free(windows.move, path, to)
    else:
        path.replace(to)
        flush_folder(to.parent)


def remove(path: Path) -> None:
    """Delete a file that somebody may be reading, if it is there."""
    with suppress(FileNotFoundError):
        when_free(path.unlink)


def when_free[T](call: Callable[..., T], *arguments: object) -> T:
    """Repeat ``call`` while Windows refuses it because a reader or virus scanner has the file."""
    for pause_s in BUSY_PAUSES_S:
        with suppress(PermissionError, BlockingIOError):
            return call(*arguments)
        time.sleep(pause_s)
    return call(*arguments)


def read_at(handle: int, length: int, offset: int) -> bytes:
    """``pread``, for a handle that nobody else uses meanwhile."""
    os.lseek(handle, offset, os.SEEK_SET)
    return os.read(handle, length)


def drop_cache(handle: int) -> None:
    """Let the next read of a flushed file come from the medium; only Linux offers that."""
    if sys.platform == "linux":
        os.posix_fadvise(handle, 0, 0, os.POSIX_FADV_DONTNEED)


def free_disk_bytes(folder: Path) -> int:
    """Bytes that are free on the disk under ``folder``."""
    return shutil.disk_usage(folder).free


def block_size(folder: Path) -> int:
    """Return the allocation block size, in bytes, of the file system that holds ``folder``."""
    if sys.platform == "win32":
        return windows.cluster_bytes(folder) or 4096
    return os.statvfs(folder).f_frsize or 4096


def is_read_only(folder: str) -> bool:
    """Whether it is mounted read-only for this process, as systemd can do."""
    with suppress(OSError):
        return sys.platform != "win32" and bool(os.statvfs(folder).f_flag & os.ST_RDONLY)
    return False


def lock(handle: int, *, shared: bool = False) -> None:
    """Lock a file until it is closed. Raises ``BlockingIOError`` if another has it."""
    if sys.platform == "win32":
        windows.lock(handle, shared=shared)
    else:
        fcntl.flock(handle, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)


def unlock(handle: int) -> None:
    """Release a file lock before closing the file, since Windows may release it late."""
    if sys.platform == "win32":
        with suppress(OSError):  # it was not locked
            windows.unlock(handle)


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Lock a file for this block; it waits for whoever is only asking ``is_locked``."""
    with path.open("rb") as file:
        when_free(lock, file.fileno())
        try:
            yield
        finally:
            unlock(file.fileno())


def is_locked(path: Path) -> bool:
    """Whether some process has locked the file; not if it cannot be opened."""
    try:
        with path.open("rb") as file:
            lock(file.fileno(), shared=True)
            unlock(file.fileno())
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def identity(handle: int) -> bytes:
    """What no copy of this file has, and no later file; empty if the file system does not tell."""
    status = os.fstat(handle)
    number = struct.pack(">Q", status.st_ino % 2**64)
    if sys.platform == "linux":  # it reuses an inode at once, with another generation
        try:
            return number + fcntl.ioctl(handle, _GET_GENERATION, bytes(_LONG))[:4]
        except OSError:
            return b""
    else:
        return number + struct.pack(">d", status.st_birthtime)


def changed_ns(status: os.stat_result) -> int:
    """When a file last changed. No program can set that time, except on Windows."""
    return status.st_mtime_ns if sys.platform == "win32" else status.st_ctime_ns


def make_private(folder: Path) -> None:
    """Keep out all but this account and the machine's administrators."""
    if sys.platform == "win32":
        entries = (f"(A;OICI;FA;;;{who})" for who in (windows.user(), "SY", "BA"))
        windows.set_access_list(folder, "D:P" + "".join(entries))
    else:
        folder.chmod(FOLDER_MODE)


def is_private(folder: Path) -> bool:
    """Whether other accounts are kept out; never on FAT."""
    if sys.platform == "win32":
        allowed = set(re.findall(r"\(A;[^)]*;([^;)]+)\)", windows.access_list(folder)))
        system_administrators_owner = {"SY", "BA", "LA", "OW", "CO"}
        private = bool(allowed) and allowed <= {windows.user(), *system_administrators_owner}
    else:
        private = not folder.stat().st_mode & 0o077
    return private


def is_root() -> bool:
    """Whether this process is POSIX's superuser."""
    return sys.platform != "win32" and os.geteuid() == 0
