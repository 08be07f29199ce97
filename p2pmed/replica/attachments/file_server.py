"""What a node gives of its files: their names, their bytes; and whether they are still good.

Rule: only whole files are given, and the written chunks of one that is relayed. What is given is
not checked first: its receiver does that, and the scrub finds here what has rotted.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from itertools import islice
from typing import Any, Final

from p2pmed.engine import Instant
from p2pmed.replica.attachments.messages import PAGE_FILES_MAX, FileBytes, RequestBytes, ShelfPage
from p2pmed.replica.attachments.name_tables import ByName
from p2pmed.replica.attachments.step import Jobs, Step
from p2pmed.wire.chunks import chunk_count

SERVING_MAX: Final = 4
"""Pieces for one peer that are being read from the disk."""
SCRUB_MS: Final = 60_000
SCRUB_CHUNKS: Final = 64
"""Four mebibytes a minute: ten gigabytes in two days."""
SCRUB_STEPS_MIN: Final = 60
"""A step checks one file in so many at most, so that a small store is not read all the time."""


class Giving:
    """``held`` are the whole files by name; ``rotted(step, file, size)`` is told of a bad one."""

    def __init__(
        self, held: ByName[int], jobs: Jobs, rotted: Callable[[Step, bytes, int], None]
    ) -> None:
        self._held, self._jobs, self._rotted = held, jobs, rotted
        self._serving: dict[bytes, int] = {}
        """By peer: pieces that are being read."""
        self._scrub_at: Instant | None = None
        self._scrubbed = b"", 0
        """The file that is checked, and its next chunk."""

    @property
    def deadline(self) -> Instant | None:
        """When to check some more; at once after a start."""
        return (self._scrub_at or Instant(0)) if self._held else None

    def page(self, files: Iterable[bytes]) -> ShelfPage:
        """The first names of ``files``, which ascend."""
        names = list(islice(files, PAGE_FILES_MAX + 1))
        return ShelfPage(files=tuple(names[:PAGE_FILES_MAX]), more=len(names) > PAGE_FILES_MAX)

    def on_request(
        self, step: Step, peer: bytes, request: RequestBytes, *, is_written: bool = False
    ) -> None:
        """Read a piece and send it; a peer that asks for much at once is not answered."""
        file, offset, length = request.file, request.offset, request.length
        if not is_written and file not in self._held:
            step.say(peer, FileBytes(file, offset, b""))
        elif self._serving.get(peer, 0) < SERVING_MAX:
            self._serving[peer] = self._serving.get(peer, 0) + 1
            self._jobs.ask(
                step,
                lambda files: files.read(file, offset, length),
                partial(self._read, peer, request),
            )

    def _read(self, peer: bytes, request: RequestBytes, step: Step, data: Any) -> None:
        self._serving[peer] -= 1
        if not self._serving[peer]:
            del self._serving[peer]
        content = data if isinstance(data, bytes) else b""  # a sector that cannot be read
        step.say(peer, FileBytes(request.file, request.offset, content))

    def on_deadline(self, step: Step) -> None:
        """Verify the next few chunks of stored attachments, as a periodic check for corruption.

        One step covers several files if they are small.
        """
        if self._scrub_at is not None and self._scrub_at > step.now:
            return
        self._scrub_at = Instant(step.now + SCRUB_MS)
        left = SCRUB_CHUNKS
        for _ in range(max(1, len(self._held) // SCRUB_STEPS_MIN)):
            file, at = self._scrubbed
            if file not in self._held or at >= chunk_count(self._held[file]):
                file, at = next(self._held.after(file), b"") or next(iter(self._held), b""), 0
            if not file or left <= 0:
                return
            self._scrub(step, file, at, left)
            left -= chunk_count(self._held[file]) - at

    def _scrub(self, step: Step, file: bytes, first: int, count: int) -> None:
        self._scrubbed = file, first + count
        size = self._held[file]
        self._jobs.ask(
            step,
            lambda files: files.check(file, size, first, count),
            partial(self._checked, file, size),
        )

    def _checked(self, file: bytes, size: int, step: Step, good: Any) -> None:
        if good is not True and file in self._held:
            self._rotted(step, file, size)
