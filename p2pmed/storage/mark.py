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

On Windows and macOS the time of creation stands in for the generation. Windows has no time that
nobody can set: there only peers tell a copy from within the last run, written over the same files.

``spec/storage.md``, section 4.
"""

from __future__ import annotations

import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final

import msgspec

from p2pmed.system.files import PRIVATELY, changed_ns, create_empty, identity, is_root
from p2pmed.wire.codec import NonNegativeInt, Wire

PREFIX: Final = "mark-"

_SLACK_NS: Final = 1_000_000_000
"""Between the two times of a file that was only written, on a slow machine."""

_Stamp = Annotated[bytes, msgspec.Meta(max_length=16)]


class Mark(Wire):
    """What the database remembers of the file ``mark-<count>``."""

    count: NonNegativeInt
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

    def report_copy(self, mark: Mark | None, count: int) -> bool:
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
    create_empty(path)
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
        file, changed = identity(handle), changed_ns(os.fstat(handle))
    finally:
        os.close(handle)
    return Mark(count, file, changed.to_bytes(12, "big", signed=True), running)


def _time_was_set(path: Path) -> bool:
    try:
        status = path.stat()
    except FileNotFoundError:
        return False
    return status.st_size > 0 and abs(changed_ns(status) - status.st_mtime_ns) > _SLACK_NS
