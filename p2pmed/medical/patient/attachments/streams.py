"""Attachments as streams: sealed while they are written, opened while they come.

Rule of this file: what is handed out was authenticated chunk by chunk; a chunk that is not here
yet looks like one that does not open, and is waited for.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine, Sequence
from contextlib import suppress
from hashlib import sha1
from io import BytesIO
from mimetypes import guess_type
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, Final

from p2pmed.aio.threads import in_thread
from p2pmed.errors import (
    REQUEST_ERRORS,
    DecodeError,
    Invalid,
    InvalidTransaction,
    NotFound,
    Unavailable,
)
from p2pmed.functions.program_arguments import wrong_type
from p2pmed.medical.record.attachments import (
    ATTACHMENT_BYTES_MAX,
    DICOM,
    PLAIN_BYTES,
    UNKNOWN_TYPE,
    ChunkCipher,
    Link,
    plain_count,
    sealed_size,
)
from p2pmed.replica.attachments.engine import AttachmentEngine
from p2pmed.replica.attachments.placement import rank
from p2pmed.sentences import say
from p2pmed.storage.fragments import FragmentWriter
from p2pmed.storage.shelf import Incoming
from p2pmed.values import Value
from p2pmed.wire.fragments import FRAGMENTS_MAX, Layout, check_coder, fragment_size, has_coder

if TYPE_CHECKING:
    from p2pmed.medical.patient.attachments.service import Attachments


BATCH_CHUNKS: Final = 16
"""Sealed and written in one go: a mebibyte, one hop to a thread."""


class AttachmentReader:
    """An attachment that is open: read ranges, or iterate over all of it."""

    def __init__(self, home: Attachments, link: Link, fetching: asyncio.Task[None]) -> None:
        self.size = link.size
        self._home, self._link, self._fetching = home, link, fetching
        self._cipher = ChunkCipher(link.secret)

    @property
    def is_whole(self) -> bool:
        """Whether all of it is on this disk."""
        here, total = self._home.here(self._link)
        return here == total

    @property
    def progress(self) -> tuple[int, int]:
        """Bytes that are here, and all."""
        return min(self.size, self._home.here(self._link)[0] * PLAIN_BYTES), self.size

    async def read(self, offset: int = 0, length: int = -1) -> bytes:
        """``length`` bytes from ``offset`` on, or all that follow; waits until they are here.

        Raises ``Unavailable`` (nobody in reach holds it) or ``DecodeError`` (it does not
        open: the link is not this file's).
        """
        end = self.size if length < 0 else min(self.size, offset + length)
        found = bytearray()
        for index in range(offset // PLAIN_BYTES, -(-end // PLAIN_BYTES)):
            found += await self._chunk(index)
        start = offset % PLAIN_BYTES
        return bytes(found[start : start + max(0, end - offset)])

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """All of it, in order, each piece as soon as it is here and checked."""
        for index in range(plain_count(self.size)):
            yield (await self._chunk(index))[: self.size - index * PLAIN_BYTES]

    async def _chunk(self, index: int) -> bytes:
        requested = False
        while True:
            grown, over = self._home.grown, self._fetching.done()
            sealed = await in_thread(self._home.sealed, self._link, index)
            try:
                return self._cipher.open(index, sealed)
            except DecodeError:
                if over:
                    self._fetching.result()
                    if await self._home.found_corrupt(self._link):
                        raise Unavailable(
                            "the copy of this attachment here is damaged",
                            hint="it is fetched again from another computer: try again in a minute",
                        ) from None
                    raise
            if self._fetching.done():
                continue  # it ended meanwhile, and wakes nobody any more
            if not requested:
                self._home.prefer(self._link, index)
                requested = True
            await self._wait(grown)

    async def more(self) -> None:
        """Wait until more is here. Raises ``Unavailable`` if no more comes."""
        grown = self._home.grown
        if self._fetching.done():
            self._fetching.result()
        if not self.is_whole:
            await self._wait(grown)

    async def _wait(self, grown: asyncio.Event) -> None:
        waiting = asyncio.ensure_future(grown.wait())
        try:
            await asyncio.wait(
                {waiting, self._fetching} if not self._fetching.done() else {waiting},
                return_when=asyncio.FIRST_COMPLETED,
            )
        finally:
            waiting.cancel()


class AttachmentWriter:
    """Seals what comes and writes it, a mebibyte at a time."""

    def __init__(
        self, cipher: ChunkCipher, create: Callable[[], Incoming | FragmentWriter]
    ) -> None:
        self.size = 0
        self.start = b""
        """The first bytes, which may tell the type."""
        # FHIR defines ``Attachment.hash`` as SHA-1; nothing rests on it.
        self.sha1 = sha1(usedforsecurity=False)
        self._cipher, self._create = cipher, create
        self._waiting = bytearray()
        self._index = 0
        self._file: Incoming | FragmentWriter | None = None

    @property
    def is_full(self) -> bool:
        """Whether what waits should be written."""
        return len(self._waiting) >= BATCH_CHUNKS * PLAIN_BYTES

    def take(self, block: bytes) -> None:
        """More plaintext."""
        self.start += block[: 132 - len(self.start)]
        self._waiting += block
        self.size += len(block)

    def flush(self, *, last: bool = False) -> None:
        """Blocking: seal and write a batch of whole chunks, and the rest if it is the ``last``."""
        file = self._file = self._file or self._create()
        space = BATCH_CHUNKS * PLAIN_BYTES
        batch = bytes(self._waiting[:space])
        del self._waiting[:space]
        self.sha1.update(batch)
        for at in range(0, len(batch), PLAIN_BYTES):
            assert last or at + PLAIN_BYTES <= len(batch)
            file.write(self._cipher.seal(self._index, batch[at : at + PLAIN_BYTES]))
            self._index += 1

    def keep(self) -> tuple[bytes, ...]:
        """Blocking: write the rest, flush all; the name of the file, or of its fragments."""
        if self._waiting or self._file is None:
            self.flush(last=True)
        assert self._file is not None
        kept = self._file.keep()
        return (kept,) if isinstance(kept, bytes) else kept

    def close(self) -> None:
        """Blocking: forget what was not kept."""
        if self._file is not None:
            self._file.close()


def size_of(path: Path) -> int:
    """Blocking: the length of a file that can be attached. Raises what ``add`` raises."""
    try:
        if not path.is_file():
            raise NotFound(say("no file at {0}", path))
        size = path.stat().st_size
    except OSError as error:
        raise Invalid(say("{0} cannot be read: {1}", path, error.strerror)) from None
    if not size:
        raise InvalidTransaction(say("the file {0} is empty", path.name))
    if size > ATTACHMENT_BYTES_MAX:
        most = ATTACHMENT_BYTES_MAX // 2**20
        raise InvalidTransaction(say("the file {0} is larger than {1} MB", path.name, most))
    return size


def type_of(path: Path) -> str:
    """Blocking: a file's MIME type, by its name. An X-ray often has no ending, and says ``DICM``
    after 128 bytes (DICOM PS3.10, 7.1).
    """
    with suppress(OSError), path.open("rb") as file:  # the full read reports any error
        return type_named(path.name, file.read(132))
    return type_named(path.name)


def type_named(name: str, start: bytes = b"") -> str:
    """The same by a name or title, and the file's first bytes if they are at hand."""
    return DICOM if start[128:132] == b"DICM" else guess_type(name)[0] or UNKNOWN_TYPE


async def blocks_in(source: bytes | BinaryIO) -> AsyncGenerator[bytes]:
    """Bytes, or what is left of an open binary file, by the mebibyte."""
    file = BytesIO(source) if isinstance(source, bytes) else source
    if not hasattr(file, "read"):
        raise wrong_type("source", say("bytes are needed"), source)
    while block := await in_thread(file.read, BATCH_CHUNKS * PLAIN_BYTES):
        yield block


async def blocks_of(path: Path) -> AsyncGenerator[bytes]:
    """A file by the mebibyte."""
    try:
        file = await in_thread(lambda: path.open("rb"))
        try:
            while block := await in_thread(file.read, BATCH_CHUNKS * PLAIN_BYTES):
                yield block
        finally:
            await in_thread(file.close)
    except OSError as error:
        raise Invalid(say("{0} cannot be read: {1}", path, error.strerror)) from None


# --- fragments --------------------------------------------------------------------------------
# How an attachment is laid out over nodes: whole, or in fragments of which any few are enough.
# Rule: a fragment is a file like any other to placement, caps, sticks and deletion. What is special
# is here: which names are for which nodes, and which fragments a reader fetches. One that is held
# whole is a layout of one file, of which one is needed.

AT_ONCE: Final = 4
"""Fragments fetched side by side: half of what a node fetches at all."""


class Spread(Value):
    """Any ``needed`` of ``count`` files give an attachment back."""

    needed: int
    count: int

    @classmethod
    def of(cls, spread: tuple[int, int] | None, copies: int) -> Spread:
        """What a caller asked for. Raises ``InvalidTransaction``, or ``ConfigError``: no coder."""
        if spread is None:
            return WHOLE
        needed, count = spread
        if not 2 <= needed < count <= FRAGMENTS_MAX:
            raise InvalidTransaction.of(
                "spread",
                "any {0} of {1} fragments cannot be",
                needed,
                count,
                hint=say(
                    "at least 2 are needed, more are made, and at most {0}: 4/6", FRAGMENTS_MAX
                ),
            )
        if copies:
            raise InvalidTransaction.of(
                "spread", "fragments have no copies", hint="give either `copies` or `spread`"
            )
        check_coder()
        return cls(needed, count)

    def size(self, plain: int) -> int:
        """Sealed bytes of each file, for ``plain`` bytes of plaintext."""
        sealed = sealed_size(plain)
        return sealed if self.count == 1 else fragment_size(sealed, self.needed)

    def lost_nodes(self, nodes: int) -> int:
        """How many of ``nodes`` may be lost, whichever they are, when each has its fragments."""
        return (self.count - self.needed) // -(-self.count // nodes)


WHOLE: Final = Spread(1, 1)


def fitting(nodes: Sequence[bytes], lot: bytes) -> Callable[[int, bytes], bool]:
    """Tells whether of ``nodes`` the one for the fragment at a place ranks first for a name.

    ``lot`` (32 random bytes) draws which of many nodes have a turn; few have several.
    """
    positions = rank(lot, nodes)
    return lambda place, name: rank(name, positions)[0] == positions[place % len(positions)]


async def fetch_layout(
    layout: Layout, engine: AttachmentEngine, fetch: Callable[[bytes], Coroutine[Any, Any, None]]
) -> None:
    """``fetch`` as many files as are needed: those that are here, then those in reach.

    If too few are in reach all others are waited for once, as ``fetch`` does, since nobody has said
    yet which will come. Raises ``Unavailable`` if too few do, and ``ConfigError`` if they
    would be enough for a reader that had a coder.
    """
    held, sources = engine.held, engine.neighbours.sources
    usable = layout.files if has_coder() else layout.files[: layout.needed]
    waiting = sorted(usable, key=lambda file: file not in held)
    here, error = 0, None
    while here < layout.needed and waiting:
        missing = layout.needed - here
        near = [file for file in waiting if file in held or sources(file)]
        batch = near[: min(AT_ONCE, missing)] or waiting
        waiting = [file for file in waiting if file not in batch]
        errors = await _until(missing, [fetch(file) for file in batch])
        here += errors.count(None)
        error = next((each for each in errors if each is not None), error)
    if here >= layout.needed:
        return
    assert error is not None
    if not isinstance(error, REQUEST_ERRORS) or layout.needed == 1:
        raise error
    if sum(1 for file in layout.files if file in held or sources(file)) >= layout.needed:
        check_coder()
    raise Unavailable(
        say(
            "this file is stored in {0} parts; {1} are needed to open it, but only {2} "
            "are available now",
            len(layout.files),
            layout.needed,
            here,
        ),
        hint="connect more of the computers that store the parts",
    )


async def _until(wanted: int, fetches: Sequence[Coroutine[Any, Any, None]]) -> list[Any]:
    """``None`` or an error for each that ended before ``wanted`` had succeeded; others are left."""
    tasks = list(map(asyncio.ensure_future, fetches))
    ended: list[BaseException | None] = []
    try:
        for task in asyncio.as_completed(tasks):
            ended += await asyncio.gather(task, return_exceptions=True)
            if ended.count(None) >= wanted:
                break
    finally:
        for each in tasks:
            each.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    return ended


def progress_of(layout: Layout, engine: AttachmentEngine, total: int) -> tuple[int, int]:
    """Chunks of an attachment that are here, and all ``total``."""
    if sum(file in engine.held for file in layout.files) >= layout.needed:
        return total, total
    found = [engine.fetching.progress(file) or (0, 0) for file in layout.files]
    here = sum(done for done, _ in found) + sum(
        -(-total // layout.needed) for file in layout.files if file in engine.held
    )
    return min(here, total - 1), total
