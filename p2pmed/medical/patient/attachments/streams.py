"""Attachments as streams: sealed while they are written, opened while they come.

Rule of this file: what is handed out was authenticated chunk by chunk; a chunk that is not here
yet looks like one that does not open, and is waited for.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from contextlib import suppress
from hashlib import sha1
from mimetypes import guess_type
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.threads import in_thread
from p2pmed.errors import (
    DecodeError,
    Invalid,
    InvalidTransaction,
    LocalProtocolError,
    NotFound,
)
from p2pmed.medical.record.attachments import (
    ATTACHMENT_BYTES_MAX,
    DICOM,
    PLAIN_BYTES,
    UNKNOWN_TYPE,
    ChunkCipher,
    Link,
    plain_count,
)
from p2pmed.sentences import say
from p2pmed.storage.fragments import FragmentWriter
from p2pmed.storage.shelf import Incoming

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

        Raises ``LocalProtocolError`` (nobody in reach holds it) or ``DecodeError`` (it does not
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
        asked = False
        while True:
            grown, over = self._home.grown, self._fetching.done()
            sealed = await in_thread(self._home.sealed, self._link, index)
            try:
                return self._cipher.open(index, sealed)
            except DecodeError:
                if over:
                    self._fetching.result()
                    if await self._home.found_rotten(self._link):
                        raise LocalProtocolError(
                            "the copy of this attachment here is damaged",
                            hint="it is fetched again from another node: try again in a minute",
                        ) from None
                    raise
            if self._fetching.done():
                continue  # it ended meanwhile, and wakes nobody any more
            if not asked:
                self._home.prefer(self._link, index)
                asked = True
            await self._wait(grown)

    async def more(self) -> None:
        """Wait until more is here. Raises ``LocalProtocolError`` if no more comes."""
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
        self._waiting += block
        self.size += len(block)

    def flush(self, *, last: bool = False) -> None:
        """Blocking: seal and write a batch of whole chunks, and the rest if it is the ``last``."""
        file = self._file = self._file or self._create()
        room = BATCH_CHUNKS * PLAIN_BYTES
        batch = bytes(self._waiting[:room])
        del self._waiting[:room]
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
    if not 0 < size <= ATTACHMENT_BYTES_MAX:
        raise InvalidTransaction(
            say(
                "{0} has {1} bytes, and an attachment has 1 to {2}",
                path.name,
                size,
                ATTACHMENT_BYTES_MAX,
            )
        )
    return size


def type_of(path: Path) -> str:
    """Blocking: a file's MIME type, by its name. An X-ray often has no ending, and says ``DICM``
    after 128 bytes (DICOM PS3.10, 7.1).
    """
    with suppress(OSError), path.open("rb") as file:  # the full read reports any error
        if file.read(132)[128:] == b"DICM":
            return DICOM
    return guess_type(path.name)[0] or UNKNOWN_TYPE


async def blocks_of(path: Path) -> AsyncGenerator[bytes, None]:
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
