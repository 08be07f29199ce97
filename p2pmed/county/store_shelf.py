"""A seat's attachments in a store, with the seat's disk as their cache.

Rules:

* Whatever is added or fetched is durable on the disk first, so nobody waits for the store.
* A file leaves the disk only after the store has given back every byte of it, checked by its name.
* An object is deleted only where ``drop`` was called, and a mark on the disk remembers that until
  it is done. What the store has beyond what is known here is taken in: the home may be restored.
* What the store lost stays marked until it is back or dropped: ``doctor`` goes on saying so.
* Memory grows with the cache, and not with what is in the store.
* A store that does not answer says nothing about rot.

Every call blocks. One thread calls ``compare`` and ``move``; the others may come at any time.
Implements ``spec/store.md``, section 3.
"""

from __future__ import annotations

import os
import re
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final

from p2pmed.county.store import PART_BYTES, NoSuchObject, Store, StoreError, pieces_of
from p2pmed.errors import ConfigError, StorageError
from p2pmed.replica.attachments.name_tables import ByName, names_in, sizes_in
from p2pmed.sentences import say
from p2pmed.storage.files import disk_error
from p2pmed.storage.scratch import Scratch
from p2pmed.storage.shelf import FOLDER, PART, UNANNOUNCED_SUFFIX, Shelf
from p2pmed.system.files import FILE_MODE, FOLDER_MODE, flush_folder
from p2pmed.wire.chunks import (
    CHUNK_BYTES,
    chunk_count,
    chunk_hash,
    is_tail,
    size_of_stored,
    split_tail,
    stored_bytes,
)

MARKS: Final = "stored"
"""The folder of a home with an empty file for each object: ``<name>.<size>``, or one of these."""
GONE: Final = "gone"
LOST: Final = "lost"
COMPARED_MAX: Final = 512
"""Files that ``compare`` goes through between two reports."""
READ_S: Final = 10.0
"""How long a reader waits for the store."""
REST_S: Final = 30.0
"""After a failed read others fail at once, so that threads stay free for the disk."""
MOVE_S: Final = 30.0
"""After so long ``move`` gives deletions and backups their turn."""
FAULTS_MAX: Final = 3
"""After so many failed steps ``move`` takes the store to be down."""
_NAME: Final = re.compile("[0-9a-f]{64}")


def marks_in(home: Path) -> tuple[ByName[int], ByName[None], ByName[None]]:
    """The files of a home that are in the store, with their sizes; to delete there; and lost."""
    rows = Scratch()
    stored, gone, lost = sizes_in(rows, b"s"), names_in(rows, b"g"), names_in(rows, b"l")
    with suppress(FileNotFoundError), os.scandir(home / MARKS) as marks:
        for name, _, rest in (mark.name.partition(".") for mark in marks):
            if _NAME.fullmatch(name) and rest.isdigit():
                stored[bytes.fromhex(name)] = int(rest)
            elif _NAME.fullmatch(name) and rest in (GONE, LOST):
                (gone if rest == GONE else lost)[bytes.fromhex(name)] = None
    return stored, gone, lost


def files_in(store: Store, server: str) -> ByName[int]:
    """The files that a store has of a seat, with their sizes. Raises ``StoreError``."""
    there = sizes_in(Scratch(), b"s")
    for name, stored in store.each_size(f"{server}/files"):
        if _NAME.fullmatch(name) and (size := size_of_stored(stored)):
            there[bytes.fromhex(name)] = size
    return there


class StoreShelf(Shelf):
    """The attachments of ``home``, in the folder ``seat`` of a store and cached on the disk."""

    def __init__(self, home: Path, store: Store, server: str, cache_bytes: int) -> None:
        super().__init__(home / FOLDER)
        self.store, self.seat = store, server
        self._reader = Store(store.access, patience_s=READ_S)
        self._marks, self._cache_bytes = home / MARKS, cache_bytes
        self._lock = threading.RLock()
        self._failed: tuple[float, StoreError] | None = None
        self._has_missed = False
        with self._marking():
            self._marks.mkdir(mode=FOLDER_MODE, exist_ok=True)
            flush_folder(home)
            self._stored, self._gone, _ = marks_in(home)
        for file in self._gone:
            self._unmark(file)  # a kill came between the two marks

    # --- as a shelf -----------------------------------------------------------------------------

    def each_held(self) -> Iterator[tuple[bytes, int]]:
        """Every whole file, on the disk or in the store; one on both comes twice."""
        with self._lock:
            yield from super().each_held()
            yield from self._stored.pairs()

    def room(self) -> int:
        """Bytes that may still come and wait for the store."""
        waiting = sum(map(stored_bytes, self._waiting().values()))
        return max(0, min(super().room(), self._cache_bytes - waiting))

    def read(self, file: bytes, offset: int, length: int) -> bytes:
        """Bytes of a file, from the store if the disk lacks it. Raises ``StoreError``."""
        is_here = self._path(file).exists()
        if (is_here or file not in self._stored) and (found := super().read(file, offset, length)):
            return found
        size = self._stored.get(file)
        if size is None or (length := min(length, stored_bytes(size) - offset)) <= 0:
            return b""
        if (failed := self._failed) and time.monotonic() < failed[0]:
            raise StoreError(str(failed[1]), hint=failed[1].hint)
        try:
            return self._reader.read(self._object(file), offset, length)
        except NoSuchObject:
            self._has_missed = True
            raise StoreError(
                "the store has lost this attachment",
                hint="the seat asks other nodes for it; see `p2pmed doctor`",
            ) from None
        except StoreError as error:
            self._failed = time.monotonic() + REST_S, error
            raise

    def check(self, file: bytes, size: int, first: int, count: int) -> bool:
        """Whether chunks are what they were; true also while the store does not say."""
        is_here = self._path(file).exists()
        if file not in self._stored:
            return super().check(file, size, first, count)
        if (is_here and super().check(file, size, first, count)) or self._failed:
            return True
        try:
            if is_here:
                return self._leave(file, size)
            return self._is_good(self._reader, file, size, first, count)
        except StoreError:
            return True

    def doubt(self, file: bytes) -> None:
        """Make a rotten file a part again. Its object stays until a whole file replaces it."""
        size = self._stored.get(file)
        self._is_lost(file)
        if self._path(file).exists():
            super().doubt(file)
        elif size:
            with suppress(StorageError):  # its good chunks, if they can be had
                for at, piece in enumerate(
                    self._reader.pieces(self._object(file), stored_bytes(size))
                ):
                    if not at:
                        self.begin(file, size)
                    self.write(file, at * PART_BYTES, piece)

    def drop(self, file: bytes) -> None:
        """Delete a file here at once, and in the store with the next ``move``."""
        with self._lock:
            try:
                with self._marking():
                    self._mark(file, GONE).touch(FILE_MODE)
                    self._gone[file] = None
                    flush_folder(self._marks)  # ``compare`` makes the other marks again
                self._unmark(file)
            finally:
                super().drop(file)

    # --- keeping the store ----------------------------------------------------------------------

    def compare(self) -> Iterator[tuple[dict[bytes, int], list[bytes]]]:
        """List the store: the files that turned up there, and those that are now nowhere.

        They come a few at a time; nothing comes if nothing differs.
        """
        there = files_in(self.store, self.seat)
        new = (
            (file, size)
            for file, size in there.pairs()
            if file not in self._stored and not self._path(file).exists()
            if not self._path(file, PART).exists() or self._is_good(self.store, file, size)
            if self._note(file, size)
        )
        lost = filter(self._is_lost, self._missing_from(there))
        while some := list(islice(lost, COMPARED_MAX)):
            yield {}, some
        while found := dict(islice(new, COMPARED_MAX)):
            yield found, []

    def _missing_from(self, listed: ByName[int]) -> Iterator[bytes]:
        """A proxy's page can end a list early, so the store is asked for each file not in it."""
        for file, size in self._stored.pairs():
            if listed.get(file) != size and (
                file in listed or self.store.lacks(self._object(file))
            ):
                yield file

    def _is_lost(self, file: bytes) -> bool:
        """Note that the store lacks a whole file; whether the disk does too."""
        with self._marking():
            if is_lost := file in self._stored and not self._path(file).exists():
                self._mark(file, LOST).touch(FILE_MODE)
            self._unmark(file)
            return is_lost

    def move(self) -> bool:
        """Delete, upload, and make room on the disk; whether anything was done.

        What the store has is evicted even if it takes nothing more, and a deletion or a file that
        it refuses holds up no other. Raises the first ``StoreError``.
        """
        end, done, faults = time.monotonic() + MOVE_S, False, list[StoreError]()
        for step in self._steps(end):
            try:
                done |= step()
            except StoreError as error:
                faults.append(error)
                if len(faults) == FAULTS_MAX or time.monotonic() > end:
                    break
        if faults:
            raise faults[0]
        return done

    def _steps(self, end: float) -> Iterator[Callable[[], bool]]:
        waiting = sorted(self._waiting().items(), key=lambda each: each[1])
        yield self._delete
        yield partial(self._evict, end)
        for file, size in waiting:
            if time.monotonic() < end and not self._path(file, UNANNOUNCED_SUFFIX).exists():
                yield partial(self._upload, file, size)

    def _delete(self) -> bool:
        done = False
        for file in self._gone:
            self.store.delete(self._object(file))
            with self._marking():
                for what in (LOST, GONE):
                    self._mark(file, what).unlink(missing_ok=True)
                self._gone.pop(file, None)
            done = True
        return done

    def bring_back(self) -> int:
        """Finish all deletions, and fetch each file that only the store has; how many.

        Raises ``ConfigError`` without room for all, and ``StoreError``.
        """
        self._delete()
        here = self._here()
        there = files_in(self.store, self.seat)
        away = {file: size for file, size in there.pairs() if file not in here}
        if lost := sum(file not in here and file not in there for file in self._stored):
            raise StoreError(
                say("this store lacks {0} attachments that have left the disk", lost),
                hint="run the seat, and see `p2pmed doctor`",
            )
        needed, used = (sum(map(stored_bytes, each.values())) for each in (away, here))
        if away and needed > min(super().room(), self._cache_bytes - used):
            raise ConfigError(
                say("the attachments need {0} MB on this disk", (needed + used) // 2**20 + 1),
                hint="make room, and raise store_mb",
            )
        for file, size in away.items():
            self.begin(file, size)
            for at, piece in enumerate(self.store.pieces(self._object(file), stored_bytes(size))):
                self.write(file, at * PART_BYTES, piece)
            if self.begin(file, size)[1]:
                raise StoreError(
                    "the store does not give back what it was given", hint="look at its disks"
                )
            self.finish(file)
        return len(away)

    def answered(self) -> None:
        """The store works: readers may ask it again."""
        self._failed, self._has_missed = None, False

    @property
    def has_failed(self) -> bool:
        """Whether a reader met a failure since ``answered``."""
        return self._failed is not None or self._has_missed

    def _upload(self, file: bytes, size: int) -> bool:
        if not super().check(file, size, 0, chunk_count(size)):
            return False  # dropped meanwhile, or the scrub will find it
        self.store.put(self._object(file), pieces_of(self._path(file)), stored_bytes(size))
        return self._note(file, size)

    def _evict(self, end: float) -> bool:
        """The oldest files leave until the rest fits the cache, and half of the disk's room."""
        here, ages = self._here(), {}
        used = sum(map(stored_bytes, here.values()))
        over = used - min(self._cache_bytes, (used + super().room()) // 2)
        for file in filter(self._stored.__contains__, here) if over > 0 else ():
            with suppress(FileNotFoundError):
                ages[file] = self._path(file).stat().st_mtime_ns
        for file in sorted(ages, key=ages.__getitem__):
            if over <= 0 or time.monotonic() > end:
                break
            if not self._leave(file, here[file]):
                self._unmark(file)
                raise StoreError(
                    "the store does not give back what it was given", hint="look at its disks"
                )
            over -= stored_bytes(here[file])
        return bool(ages)

    def _leave(self, file: bytes, size: int) -> bool:
        """Delete a file from the disk if the store has all of it; whether it has."""
        if not self._is_good(self.store, file, size):
            return False
        with self._marking():
            if file in self._stored:
                self._path(file).unlink(missing_ok=True)
        return True

    def _is_good(
        self, store: Store, file: bytes, size: int, first: int = 0, count: int = 0
    ) -> bool:
        """Whether the store has ``count`` chunks of a file, or all. Raises ``StoreError``."""
        name = self._object(file)
        end = min(size, (first + count) * CHUNK_BYTES) if count else size
        try:
            tail = store.read(name, size, stored_bytes(size) - size)
            if not is_tail(file, size, tail):
                return False
            leaves = split_tail(tail)
            for start in range(first * CHUNK_BYTES, end, PART_BYTES):
                piece = store.read(name, start, length := min(PART_BYTES, end - start))
                for at in range(0, length, CHUNK_BYTES):
                    leaf = leaves[(start + at) // CHUNK_BYTES]
                    if chunk_hash(piece[at : at + CHUNK_BYTES]) != leaf:
                        return False
        except NoSuchObject:
            if count:  # a proxy may say so of everything: only ``compare`` believes it
                raise
            return False
        return True

    # --- marks ----------------------------------------------------------------------------------

    def _waiting(self) -> dict[bytes, int]:
        return {file: size for file, size in self._here().items() if file not in self._stored}

    def _here(self) -> dict[bytes, int]:
        """The whole files on the disk; those of known size are not looked at."""
        found = {}
        for file in map(bytes.fromhex, filter(_NAME.fullmatch, os.listdir(self._folder))):
            with suppress(FileNotFoundError):
                known = self._stored.get(file)
                found[file] = known or size_of_stored(self._path(file).stat().st_size)
        return {file: size for file, size in found.items() if size}

    def _note(self, file: bytes, size: int) -> bool:
        with self._marking():
            if file not in self._gone:
                self._mark(file, str(size)).touch(FILE_MODE)
                self._mark(file, LOST).unlink(missing_ok=True)
                self._stored[file] = size
            return file in self._stored

    def _unmark(self, file: bytes) -> bool:
        with self._marking():
            if size := self._stored.pop(file, None):
                self._mark(file, str(size)).unlink(missing_ok=True)
            return bool(size)

    @contextmanager
    def _marking(self) -> Iterator[None]:
        with self._lock:
            try:
                yield
            except OSError as error:
                raise disk_error(error, self._marks) from error

    def _mark(self, file: bytes, what: str) -> Path:
        return self._marks / f"{file.hex()}.{what}"

    def _object(self, file: bytes) -> str:
        return f"{self.seat}/files/{file.hex()}"
