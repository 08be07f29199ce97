"""A file that appears whole or not at all: on a stick that may be pulled, or a disk that is full.

Rule: written under a temporary name beside its place, flushed, read back from the medium,
renamed, the folder flushed. ``O_SYNC`` is not enough on exFAT, and a cheap stick may not keep
what it was given: what is read back is compared by hash before the name is given.
Whatever goes wrong, the temporary file is removed and what stood there before stands there still.

Blocking: whoever has an event loop runs each call in a thread.
"""

from __future__ import annotations

import os
from contextlib import closing
from hashlib import blake2b
from pathlib import Path
from typing import Final

from p2pmed.errors import ConfigError, StorageError
from p2pmed.sentences import say
from p2pmed.storage.files import raising_disk_errors
from p2pmed.system.files import PartFile, drop_cache, temporary_name
from p2pmed.system.paths import forbidden_in

READ_BYTES: Final = 1024 * 1024


def refuse_existing(path: Path, *, force: bool) -> None:
    """Raises ``ConfigError`` if ``path`` cannot become a new file: it is there, or a folder."""
    if forbidden := forbidden_in(path.name):
        raise ConfigError(say("{0}: a file's name cannot contain {1}", path, forbidden))
    if path.is_dir():
        raise ConfigError(f"{path} is a folder", hint="name a file in it")
    if path.exists() and not force:
        raise ConfigError(
            say("{0} is there already", path), hint="name another file, or give --force"
        )
    if not path.parent.is_dir():
        raise ConfigError(f"no folder {path.parent}")


class NewFile:
    """One file being written; leaving the block without ``keep`` removes what was written.

    Raises ``ConfigError`` (it is there already, not allowed), ``DiskFull`` or ``StorageError``.
    """

    def __init__(self, path: Path, *, force: bool = False) -> None:
        self.path = path
        self.size = 0
        """Bytes written."""
        self._force = force
        self._hash = blake2b(digest_size=32)

    def __enter__(self) -> NewFile:
        refuse_existing(self.path, force=self._force)
        with raising_disk_errors(self.path):
            self._file = PartFile(temporary_name(self.path))
        return self

    def write(self, piece: bytes) -> None:
        """Append."""
        with raising_disk_errors(self.path):
            self._file.write(piece)
        self._hash.update(piece)
        self.size += len(piece)

    def keep(self) -> None:
        """Flush, read back, give the name; durable on return."""
        with raising_disk_errors(self.path):
            _keep(self._file, self._hash.digest(), self.path, force=self._force)

    def __exit__(self, *ended: object) -> None:
        self._file.discard()


def write_new_file(path: Path, content: bytes, *, force: bool = False) -> None:
    """Write a new file, all or nothing; ``force`` replaces one that is there.

    Raises ``ConfigError`` if one is there already.
    """
    with NewFile(path, force=force) as file:
        file.write(content)
        file.keep()


def keep_file(path: Path, *, force: bool) -> None:
    """As ``NewFile.keep``, for what something else wrote under ``temporary_name(path)``."""
    with raising_disk_errors(path), closing(PartFile(temporary_name(path), 0)) as file:
        _keep(file, _hash_of(file.handle), path, force=force)


def _keep(file: PartFile, meant: bytes, path: Path, *, force: bool) -> None:
    def check() -> None:
        drop_cache(file.handle)
        if _hash_of(file.handle) != meant:
            raise StorageError(
                f"the medium did not keep what was written to {path}", hint="use another stick"
            )
        refuse_existing(path, force=force)

    file.keep_as(path, check)


def _hash_of(handle: int) -> bytes:
    found = blake2b(digest_size=32)
    os.lseek(handle, 0, os.SEEK_SET)
    while piece := os.read(handle, READ_BYTES):
        found.update(piece)
    return found.digest()
