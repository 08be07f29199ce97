"""``node.files``: files of any size, which nodes copy to each other outside the ledger.

A file is cut into parts, and each is stored like an attachment (``spec/attachments.md``), but not
encrypted. Its id lists the parts' hashes and sizes, so whoever has the id can fetch and check it.
"""

from __future__ import annotations

import re
from collections.abc import AsyncGenerator, AsyncIterable, Callable
from contextlib import aclosing
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.streams import resumable
from p2pmed.aio.threads import in_thread
from p2pmed.errors import ConfigError, Invalid, NotFound, Unavailable
from p2pmed.ledger.drafts import Draft
from p2pmed.mesh.files import COPIES_MAX, FILE_TABLE, AttachmentAdd, AttachmentDrop
from p2pmed.replica.attachments import events
from p2pmed.replica.events import AboutFiles
from p2pmed.sentences import say
from p2pmed.storage.shelf import Incoming
from p2pmed.wire.chunks import CHUNK_BYTES, FILE_BYTES_MAX, chunk_count
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

PART_BYTES: Final = FILE_BYTES_MAX
BLOCK_BYTES: Final = 16 * CHUNK_BYTES
"""Read or written in one hop to a thread."""
_LABEL: Final = "file"
_REPEATS: Final = b"files.repeats."
"""Row of ``Space.LOCAL``, before a part's hash: how often it was put beyond the first time."""
_ID: Final = re.compile(r"file(:[0-9a-f]{64}-[1-9][0-9]{0,9})*")


class Files:
    """Stores and fetches files; every member that has a file's id can read it."""

    def __init__(self, node: OperatorPort) -> None:
        self._node, self._shelf = node, node.desk.shelf

    async def put(self, source: bytes | Path | AsyncIterable[bytes], *, copies: int = 0) -> str:
        """Store a file, and return its id; it is on this disk on return, also without any peer.

        ``copies`` overrides how many nodes keep it. Raises ``ConfigError`` if ``source`` cannot be
        read, and ``Invalid`` if there is no room. If it fails or is cancelled, the next
        start deletes what is left.
        """
        if not 0 <= copies <= COPIES_MAX:
            raise ConfigError(say("{0} is a number from 1 to {1}", "copies", COPIES_MAX))
        node, parts = self._node, list[tuple[bytes, int]]()
        node.inner.refuse_if_stopped()
        part: Incoming | None = None
        try:
            async with aclosing(_blocks(source)) as blocks:
                async for block in blocks:
                    if part is not None and part.size >= PART_BYTES:
                        parts.append((await in_thread(part.keep), part.size))
                        part = None
                    if part is None:
                        part = await in_thread(self._shelf.create, node.desk.entropy.token(32))
                    await self._send_request(
                        partial(events.FreeUpSpace, size=part.size + len(block))
                    )
                    await in_thread(_write, part, block)
            if part is not None:
                parts.append((await in_thread(part.keep), part.size))
        finally:
            if part is not None:
                await in_thread(part.close)
        copies = copies or node.desk.settings.attachments.copies
        for name, size in parts:
            node.desk.announce_files(events.Added(name, size))
        seen = set[bytes]()
        for name, _ in parts:
            row = FILE_TABLE.get(node.state(), name, node.key)
            if name in seen or (row and not row.dropped):
                self._count(name, 1)
            seen.add(name)
        if parts:
            added = (AttachmentAdd(file=name, size=size, copies=copies) for name, size in parts)
            await node.submit_drafts([Draft(body=each) for each in added])
            await in_thread(self._shelf.told, [name for name, _ in parts])
        return ":".join([_LABEL, *(f"{name.hex()}-{size}" for name, size in parts)])

    async def _send_request(self, make: Callable[[int], events.AttachmentEvent]) -> None:
        await self._node.inner.ask(lambda request: AboutFiles(make(request)))

    def stream(self, file: str) -> AsyncGenerator[bytes]:
        """Iterate over a file's bytes, which are fetched first if they are not here.

        Raises ``Invalid`` for a text that is no id, and ``NotFound`` or ``Unavailable`` if nobody
        in reach has the file.
        """
        return resumable(self._read_blocks(file), keeps_turn=True)

    async def _read_blocks(self, file: str) -> AsyncGenerator[bytes]:
        for name, size in _parts(file):
            await self._send_request(partial(events.Fetch, file=name, size=size))
            if not await in_thread(self._shelf.check, name, size, 0, chunk_count(size)):
                self._node.desk.announce_files(events.Moved((name,)))
                raise Unavailable(
                    "the copy of this attachment here is damaged",
                    hint="it is fetched again from another node: try again in a minute",
                )
            for at in range(0, size, BLOCK_BYTES):
                length = min(BLOCK_BYTES, size - at)
                if len(block := await in_thread(self._shelf.read, name, at, length)) < length:
                    raise NotFound("the file was deleted while it was being read")
                yield block

    async def get(self, file: str) -> bytes:
        """Return a whole file's bytes, after fetching it from a peer if it is not on this disk.

        Raises the same errors as ``stream``.
        """
        return b"".join([block async for block in self._read_blocks(file)])

    async def delete(self, file: str) -> None:
        """Release a file that this device stored, so that all nodes can delete their copies.

        The file is deleted once every ``put`` of it has been released. Raises ``Invalid`` if this
        device did not store it.
        """
        node, names = self._node, [name for name, _ in _parts(file)]
        if not all(FILE_TABLE.get(node.state(), name, node.key) for name in names):
            raise Invalid("only the device that put a file can delete it")
        for name in names:
            if not self._count(name, -1):
                await node.submit(AttachmentDrop(file=name, added_by=node.key))
        await node.desk.flush()

    def _count(self, part: bytes, change: int) -> int:
        """Change how often a part was put again; returns the number before."""
        disk = self._node.desk.disk
        before = int(disk.get(Space.LOCAL, _REPEATS + part) or 0)
        after = before + change
        disk.stage(Space.LOCAL, _REPEATS + part, b"%d" % after if after > 0 else None)
        return before


def _parts(file: str) -> list[tuple[bytes, int]]:
    pairs = [each.split("-") for each in file.split(":")[1:]] if _ID.fullmatch(file) else None
    if pairs is None or any(int(size) > FILE_BYTES_MAX for _, size in pairs):
        raise Invalid("this is not the id of a file", hint="use what files.put() returned")
    return [(bytes.fromhex(name), int(size)) for name, size in pairs]


def _write(part: Incoming, block: bytes) -> None:
    for at in range(0, len(block), CHUNK_BYTES):
        part.write(block[at : at + CHUNK_BYTES])


async def _blocks(source: bytes | Path | AsyncIterable[bytes]) -> AsyncGenerator[bytes]:
    """The bytes in blocks of ``BLOCK_BYTES``; only the last is shorter, and none is empty."""
    if isinstance(source, bytes):
        for at in range(0, len(source), BLOCK_BYTES):
            yield source[at : at + BLOCK_BYTES]
    elif isinstance(source, Path):
        try:
            with await in_thread(lambda: source.open("rb")) as opened:
                while block := await in_thread(opened.read, BLOCK_BYTES):
                    yield block
        except OSError as error:
            raise ConfigError(say("{0} cannot be read: {1}", source, error.strerror)) from None
    elif isinstance(source, AsyncIterable):
        waiting = bytearray()
        async for piece in source:
            waiting += piece
            while len(waiting) >= BLOCK_BYTES:
                yield bytes(waiting[:BLOCK_BYTES])
                del waiting[:BLOCK_BYTES]
        if waiting:
            yield bytes(waiting)
    else:
        raise Invalid("a file is given as bytes, a Path, or an asynchronous iterator of bytes")
