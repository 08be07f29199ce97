"""Whether a home's files are those that were written here, or copies of them.

Contents cannot tell: a copy has the same. What tells is what a file system gives to a file and no
copy takes along. Each run therefore makes an empty file, ``mark-<count>``, and the database
remembers which file that was:

* its **inode with the generation** (``FS_IOC_GETVERSION``), which the file system draws for each
  new file. An inode number alone is soon given again to another file. ``chmod``, ``chown``, hard
  links, a renamed folder, another mount and a changed clock leave both as they are.
* the **time of its last change** (ctime), which nobody can set. It decides where a file system has
  no generations (tmpfs, overlay, FUSE; inode numbers may differ there from mount to mount), and
  after a run that did not end in order: a copy made within that run names the same mark.

The name changes with each run, because a file that is overwritten keeps its inode: the mark of an
older run is no longer there, and whoever copies it back makes a new file.

A database of another age than its mark (the released version 0.1.0 makes none) and one whose run
did not end in order are also asked whether their times were set: a write sets both times of a
file, and ``cp -a``, ``rsync -a`` and ``tar`` set the first one back afterwards.

``spec/storage.md``, section 4.
"""

from __future__ import annotations

import os
import struct
import sys
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final

import msgspec

from p2pmed.storage.files import FILE_MODE
from p2pmed.storage.system import PRIVATELY, is_root
from p2pmed.wire.codec import Count, Wire

PREFIX: Final = "mark-"

_LONG: Final = struct.calcsize("l")
_GET_GENERATION: Final = 2 << 30 | _LONG << 16 | ord("v") << 8 | 1
"""``_IOR('v', 1, long)``, from ``linux/fs.h``; refused by a system that counts otherwise."""

_SLACK_NS: Final = 1_000_000_000
"""Between the two times of a file that was only written, on a slow machine."""

_Stamp = Annotated[bytes, msgspec.Meta(max_length=16)]


class Mark(Wire):
    """What the database remembers of the file ``mark-<count>``."""

    count: Count
    file: _Stamp
    """Inode and generation; empty where the file system has no generations."""
    changed: _Stamp
    """The time of its last change."""
    running: bool
    """Written when a run began; the end of the run writes another one."""


@dataclass(frozen=True, slots=True)
class Traces:
    """What the file system says of a home's files, before anything is opened."""

    marks: dict[int, Mark]
    """By their counts."""
    times_set: bool
    """The database was put here by a program that sets times."""

    def tell_of_copy(self, mark: Mark | None, count: int) -> bool:
        """Whether these are copies of the files of run ``count``, which remembers ``mark``."""
        if any(number > count + 1 for number in self.marks):  # one more: a run cut off as it began
            return True
        if mark is None or mark.count != count:  # a program that makes no marks ran since
            return self.times_set
        found = self.marks.get(count)
        if found is None or (mark.file and found.file != mark.file):
            return True
        by_times = mark.running or not mark.file
        return by_times and (found.changed != mark.changed or (mark.running and self.times_set))


def make_mark(home: Path, count: int, *, running: bool) -> Mark:
    """Make the file of this count again. The caller flushes the folder. Raises ``OSError``."""
    path = home / f"{PREFIX}{count}"
    path.unlink(missing_ok=True)  # of a run that was cut off as it began
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | PRIVATELY, FILE_MODE))
    return _read_mark(path, count, running=running)


def drop_other_marks(home: Path, count: int) -> None:
    """Remove the marks of other runs; one that cannot be removed does no harm."""
    for number, path in _marks(home):
        if number != count:
            with suppress(OSError):
                path.unlink()


def look_at(home: Path, database: Path) -> Traces:
    """What the file system says of the home's files. Raises ``OSError``."""
    marks = {
        count: _read_mark(path, count, running=False)
        for count, path in _marks(home)
        if path.is_file()
    }
    written = [database]
    if not is_root():  # SQLite gives its log to the database's owner whenever root opens it
        written.append(database.with_name(database.name + "-wal"))
    return Traces(marks, any(map(_time_was_set, written)))


def _marks(home: Path) -> list[tuple[int, Path]]:
    found = [(path.name.removeprefix(PREFIX), path) for path in home.glob(PREFIX + "*")]
    return [(int(name), path) for name, path in found if name.isascii() and name.isdigit()]


def _read_mark(path: Path, count: int, *, running: bool) -> Mark:
    handle = os.open(path, os.O_RDONLY | PRIVATELY)
    try:
        status = os.fstat(handle)
        generation = _generation(handle)
        file = struct.pack(">Q", status.st_ino) + generation if generation else b""
    finally:
        os.close(handle)
    return Mark(count, file, status.st_ctime_ns.to_bytes(12, "big", signed=True), running)


def _generation(handle: int) -> bytes:
    """Four bytes; none where the file system has no generations."""
    if sys.platform == "win32":
        return b""
    import fcntl

    found = bytearray(_LONG)
    try:
        fcntl.ioctl(handle, _GET_GENERATION, found)
    except OSError:
        return b""
    return bytes(found[:4])  # the kernel writes an int


def _time_was_set(path: Path) -> bool:
    try:
        status = path.stat()
    except FileNotFoundError:
        return False
    return status.st_size > 0 and abs(status.st_ctime_ns - status.st_mtime_ns) > _SLACK_NS
