"""The folder in which a device's daily backups on one drive keep their attachments, each once.

A stored file never changes, so a backup copies only new ones, and lists all that it needs.
A file is deleted when no backup on the drive lists it. Blocking.

::

    p2pmed-<device>-daily-files/<first two digits>/<name in hex>
"""

from __future__ import annotations

import filecmp
import re
from collections.abc import Container, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from p2pmed.storage.new_file import READ_BYTES, NewFile
from p2pmed.system.files import flush_folder
from p2pmed.wire.chunks import CHUNK_BYTES, chunk_hash, is_tail, size_of_stored, split_tail

CHECKED_EVERY: Final = 7
"""Each file is compared with the home's in one of so many backups, and replaced if it differs."""
_DAILY: Final = re.compile(r".*(?P<sign>-\w{4}-\w{4}-daily-)[-\d]+-n(?P<number>\d{1,9})\..*")
_FOLDER: Final = re.compile(r"p2pmed-\w{4}-\w{4}-daily-files")


def folder_name(sign: str) -> str:
    """The folder's name for the device whose daily backups have ``sign`` in theirs."""
    return f"p2pmed{sign}files"


class SharedFiles:
    """One such folder; ``number`` is that of the backup which is being written."""

    def __init__(self, folder: Path, number: int = 0) -> None:
        self.folder, self._number = folder, number

    @classmethod
    def for_new_backup(cls, path: Path) -> SharedFiles | None:
        """The folder beside a daily backup; ``None`` for a single one, which stays one file."""
        if not (found := _DAILY.fullmatch(path.name)):
            return None
        return cls(path.with_name(folder_name(found["sign"])), int(found["number"]))

    @classmethod
    def named_by(cls, backup: Path, name: str) -> SharedFiles | None:
        """The folder that a backup names; ``None`` if that is no such folder's name."""
        return cls(backup.with_name(name)) if _FOLDER.fullmatch(name) else None

    def path(self, file: bytes) -> Path:
        """Where a file lies."""
        return self.folder / file[:1].hex() / file.hex()

    def size(self, file: bytes) -> int:
        """A file's bytes; 0 if it is not there."""
        try:
            return self.path(file).stat().st_size
        except OSError:
            return 0

    def add(self, file: bytes, source: Path) -> None:
        """Copy a file of the home, unless it is there and sound."""
        target = self.path(file)
        if self.size(file) == source.stat().st_size and not self._differs(file, source):
            return
        if not target.parent.is_dir():
            target.parent.mkdir(parents=True)
            flush_folder(self.folder)
            flush_folder(self.folder.parent)
        with source.open("rb") as stored, NewFile(target, force=True) as new:
            for piece in iter(partial(stored.read, READ_BYTES), b""):
                new.write(piece)
            new.keep()

    def _differs(self, file: bytes, source: Path) -> bool:
        """Whether the backup's copy differs from an intact original.

        Each backup checks only some of the files, so that all are checked in turn.
        """
        if (int.from_bytes(file[:2]) + self._number) % CHECKED_EVERY:
            return False
        filecmp.clear_cache()
        with suppress(OSError):
            if filecmp.cmp(source, self.path(file), shallow=False):
                return False
        return is_sound(file, source)

    def pieces(self, file: bytes) -> Iterator[bytes]:
        """A file's bytes, as far as the drive gives them."""
        with suppress(OSError), self.path(file).open("rb") as stored:
            yield from iter(partial(stored.read, READ_BYTES), b"")

    def keep_only(self, needed: Container[str]) -> None:
        """Delete all files but those with these names in hex, and what a cut write has left."""
        for file in self.folder.glob("*/*"):
            if file.name not in needed:
                file.unlink(missing_ok=True)
        for folder in (*self.folder.glob("*"), self.folder):
            with suppress(OSError):  # it is not empty
                folder.rmdir()


def is_sound(file: bytes, path: Path) -> bool:
    """Whether the stored file at ``path`` has the hashes that its name stands for."""
    size = size_of_stored(path.stat().st_size)
    with path.open("rb") as stored:
        stored.seek(size)
        tail = stored.read()
        if not size or not is_tail(file, size, tail):
            return False
        stored.seek(0)
        chunks = (stored.read(min(CHUNK_BYTES, size - at)) for at in range(0, size, CHUNK_BYTES))
        return all(chunk_hash(e) == leaf for e, leaf in zip(chunks, split_tail(tail), strict=False))
