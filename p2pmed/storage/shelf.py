"""Attachments on the disk: files beside the database, under the names of what they contain.

Rules:

* A file has its name only when it is whole, verified and flushed: written as ``<name>.part``,
  flushed, renamed, the folder flushed. What a power cut leaves of a part is worth what its
  bytes prove: ``begin`` checks each chunk against the tail, and nothing rests on what was synced.
* A file that is made here has a mark beside it until an entry that tells of it is durable. So a
  mark that is found at a start means that adding was cut off, and that nobody has the secret.
* Room is taken before the first byte comes, so that a full disk refuses at once.
* Nothing here decrypts, and every call blocks: the shell makes them in threads. Calls about
  different chunks may come together.

Implements ``spec/attachments.md``, section 4, and ``sync.attachments.events.Files``.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, suppress
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from p2pmed.errors import StorageError
from p2pmed.storage.files import disk_error, raising_disk_errors
from p2pmed.storage.scratch import Scratch
from p2pmed.system.files import (
    FILE_MODE,
    FOLDER_MODE,
    PRIVATELY,
    PartFile,
    flush_folder,
    free_disk_bytes,
    read_at,
    remove,
    rename,
    when_free,
)
from p2pmed.wire.chunks import (
    CHUNK_BYTES,
    FILE_BYTES_MAX,
    chunk_count,
    chunk_hash,
    file_name,
    is_tail,
    size_of_stored,
    span,
    split_tail,
    stored_bytes,
)
from p2pmed.wire.hashing import HASH_BYTES

FOLDER: Final = "files"
"""Name of the folder in a home."""
PART: Final = ".part"
FRESH: Final = ".new"
UNANNOUNCED_SUFFIX: Final = ".untold"
"""An empty file beside one that was made here: no entry tells of it so far."""
NAMED: Final = "[0-9a-f]" * 2 * HASH_BYTES
"""The pattern of a file's name."""
RESERVE_BYTES: Final = 256 * 1024 * 1024
"""Left to the database: an attachment must not take its last room."""


class Shelf:
    """The folder of one home."""

    def __init__(self, folder: Path) -> None:
        """Make the folder if it is not there; forget local files that never became whole."""
        self._folder = folder
        with raising_disk_errors(folder):
            if not folder.is_dir():
                folder.mkdir(mode=FOLDER_MODE)
                flush_folder(folder.parent)
            for path in folder.glob(f"*{FRESH}"):
                path.unlink()

    def __repr__(self) -> str:
        return f"<Shelf {self._folder}>"

    def held(self) -> dict[bytes, int]:
        """Every whole file by its name, and how long its ciphertext is."""
        return dict(sorted(self.each_held()))

    def each_held(self) -> Iterator[tuple[bytes, int]]:
        """The same one by one, in any order."""
        return _whole_in(self._folder)

    def scratch(self) -> Scratch:
        """Empty rows for tables that are made again at each start."""
        return Scratch()

    def room(self) -> int:
        """Bytes that the disk has left for attachments."""
        return max(0, free_disk_bytes(self._folder) - RESERVE_BYTES)

    # --- files that come from others --------------------------------------------------------

    def begin(self, file: bytes, size: int) -> tuple[bytes, tuple[int, ...]]:
        """Take the room for a file, or go on with what is there of it.

        Its tail, if that is here, and the chunks that are still lacking. Raises ``DiskFull``.
        """
        path = self._path(file, PART)
        with raising_disk_errors(path), closing(PartFile(path, os.O_CREAT)) as part:
            part.reserve(stored_bytes(size))
            os.ftruncate(part.handle, stored_bytes(size))
            tail = read_at(part.handle, HASH_BYTES * chunk_count(size), size)
            if not is_tail(file, size, tail):
                return b"", tuple(range(chunk_count(size)))
            return tail, _missing(part.handle, size, split_tail(tail))

    def write(self, file: bytes, offset: int, piece: bytes) -> None:
        """Put verified bytes in their place. Raises ``StorageError``."""
        path = self._path(file, PART)
        with raising_disk_errors(path), closing(PartFile(path, 0)) as part:
            part.write(piece, offset)

    def finish(self, file: bytes) -> None:
        """The file is whole: flush it and give it its name; durable on return."""
        part = self._path(file, PART)
        with raising_disk_errors(part):
            PartFile(part, 0).keep_as(self._path(file))

    # --- reading ----------------------------------------------------------------------------

    def read(self, file: bytes, offset: int, length: int) -> bytes:
        """Bytes of a file, whole or in parts; fewer or none where there are none."""
        for suffix in ("", PART, ""):  # a part may become whole between two tries
            path = self._path(file, suffix)
            try:
                handle = when_free(os.open, path, os.O_RDONLY | PRIVATELY)
            except FileNotFoundError:
                continue
            except OSError as error:
                raise disk_error(error, path) from error
            try:
                return read_at(handle, length, offset)
            except OSError as error:
                raise disk_error(error, path) from error
            finally:
                os.close(handle)
        return b""

    def check(self, file: bytes, size: int, first: int, count: int) -> bool:
        """Whether ``count`` chunks from ``first`` on, and the tail, are what they were."""
        try:
            tail = self.read(file, size, HASH_BYTES * chunk_count(size))
            if not is_tail(file, size, tail):
                return False
            leaves = split_tail(tail)
            for index in range(first, min(first + count, len(leaves))):
                if chunk_hash(self.read(file, *span(size, index))) != leaves[index]:
                    return False
        except StorageError:  # a sector that cannot be read is as rotten as one that lies
            return False
        return True

    # --- giving up --------------------------------------------------------------------------

    def doubt(self, file: bytes) -> None:
        """A file that is not what it was is a part again: its good chunks are kept."""
        with raising_disk_errors(self._path(file)):
            rename(self._path(file), self._path(file, PART))

    def drop(self, file: bytes) -> None:
        """Delete a file and what there is of it in parts; nothing if there is none."""
        with raising_disk_errors(self._path(file)):
            for suffix in (
                "",
                PART,
                UNANNOUNCED_SUFFIX,
            ):  # the mark last: it says that there is work left
                remove(self._path(file, suffix))
            flush_folder(self._folder)

    # --- files that are made here -----------------------------------------------------------

    def create(self, label: bytes) -> Incoming:
        """A new file, written from its beginning; ``label`` (random) names it until it is whole."""
        return Incoming(self, self._path(label, FRESH))

    def keep(self, fresh: PartFile, file: bytes) -> None:
        """Name the file ``fresh``, and mark it until it is ``told``; durable on return."""
        # The mark is flushed with the name: if a power cut took it alone, that costs room only.
        with raising_disk_errors(fresh.path):
            fresh.keep_as(
                self._path(file), lambda: self._path(file, UNANNOUNCED_SUFFIX).touch(FILE_MODE)
            )

    def told(self, files: Iterable[bytes]) -> None:
        """Entries that tell of ``files`` are durable: they stay, whatever happens."""
        with raising_disk_errors(self._folder):
            for file in files:
                self._path(file, UNANNOUNCED_SUFFIX).unlink(missing_ok=True)
            flush_folder(self._folder)

    def settle(self, is_told: Callable[[bytes], bool]) -> None:
        """At a start: delete what was made here and no entry tells of. Raises ``StorageError``."""
        unreported = (
            path
            for path in self._folder.glob(f"*{UNANNOUNCED_SUFFIX}")
            if fnmatchcase(path.stem, NAMED)
        )
        marked = [bytes.fromhex(path.stem) for path in unreported]
        for file in marked:
            if not is_told(file):
                self.drop(file)
        if marked:
            self.told(marked)

    def _path(self, file: bytes, suffix: str = "") -> Path:
        return self._folder / f"{file.hex()}{suffix}"


def held_in(folder: Path) -> dict[bytes, int]:
    """``Shelf.held`` of a folder that a node may be using."""
    return dict(sorted(_whole_in(folder)))


def _whole_in(folder: Path) -> Iterator[tuple[bytes, int]]:
    with os.scandir(folder) as entries:
        for entry in entries:
            if len(entry.name) == 2 * HASH_BYTES:
                with suppress(ValueError, FileNotFoundError):
                    size = size_of_stored(entry.stat().st_size)
                    if size:
                        yield bytes.fromhex(entry.name), size


class Incoming:
    """A file while it is made here, chunk by chunk; its name is known at the end."""

    def __init__(self, shelf: Shelf, path: Path) -> None:
        self._shelf, self._path = shelf, path
        self._leaves: list[bytes] = []
        self.size = 0
        with raising_disk_errors(path):
            self._file = PartFile(path, os.O_CREAT | os.O_EXCL)

    def write(self, chunk: bytes) -> None:
        """Append one sealed chunk; all but the last have ``CHUNK_BYTES``."""
        assert self.size % CHUNK_BYTES == 0
        assert self.size + len(chunk) <= FILE_BYTES_MAX
        self._append(chunk)
        self._leaves.append(chunk_hash(chunk))
        self.size += len(chunk)

    def _append(self, piece: bytes) -> None:
        with raising_disk_errors(self._path):
            self._file.write(piece)

    @property
    def name(self) -> bytes:
        """The name that it has if nothing more is written."""
        return file_name(self.size, self._leaves)

    def name_with(self, last: bytes) -> bytes:
        """The name that the file would have if ``last`` were written and nothing after it."""
        return file_name(self.size + len(last), [*self._leaves, chunk_hash(last)])

    def keep(self) -> bytes:
        """Write the tail, flush, and give the file its name, which is returned."""
        self._append(b"".join(self._leaves))
        name = self.name
        self._shelf.keep(self._file, name)
        return name

    def close(self) -> None:
        """Forget it, unless it was kept."""
        self._file.discard()


def _missing(handle: int, size: int, leaves: list[bytes]) -> tuple[int, ...]:
    found = []
    for index, leaf in enumerate(leaves):
        start, length = span(size, index)
        if chunk_hash(read_at(handle, length, start)) != leaf:
            found.append(index)
    return tuple(found)
