"""Stored files into a bundle, and out of one: checked as those from a peer, and kept if wanted.

Rule: the tail comes first and proves itself by the file's name; what does not fit it is passed
over. A torn bundle leaves a part, which the next bundle or a peer goes on with.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import TYPE_CHECKING

from p2pmed.aio.threads import in_thread
from p2pmed.errors import REQUEST_ERRORS
from p2pmed.replica.attachments.events import Added, FreeUpSpace
from p2pmed.replica.events import AboutFiles
from p2pmed.replica.transfer.bundle import FileFrame
from p2pmed.replica.transfer.bundle_frames import FILE_PIECE_BYTES
from p2pmed.wire.chunks import CHUNK_BYTES, chunk_hash, is_tail, split_tail, stored_bytes

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort


async def file_pieces(node: NodePort, file: bytes, size: int) -> AsyncIterator[tuple[int, bytes]]:
    """Iterate over a stored file as offsets and bytes, its trailer first."""
    for start, end in ((size, stored_bytes(size)), (0, size)):
        for at in range(start, end, FILE_PIECE_BYTES):
            length = min(FILE_PIECE_BYTES, end - at)
            if data := await in_thread(node.desk.shelf.read, file, at, length):
                yield at, data


class AttachmentImport:
    """Takes the file frames of one bundle, in their order."""

    def __init__(self, node: NodePort) -> None:
        self._node, self._shelf, self._engine = node, node.desk.shelf, node.desk.files
        self._seen = b""
        """The file whose frames are coming."""
        self._open = False
        """Whether it is taken in."""
        self._tail = bytearray()
        self._leaves: list[bytes] = []
        self._missing: set[int] = set()
        self.new = 0
        """Attachments that are here whole now."""
        self.unfit: dict[bytes, None] = {}
        """Those that this node had no room for."""

    @property
    def no_room(self) -> int:
        """How many those are."""
        return len(self.unfit)

    async def take(self, frame: FileFrame) -> None:
        """One piece. Raises ``StorageError`` if the disk fails."""
        if frame.file != self._seen:
            self._seen = frame.file
            self._open = await self._begin(frame)
        if not self._open:
            return
        if frame.offset >= frame.size:
            await self._take_tail(frame)
        elif self._leaves:
            await self._take_chunks(frame)

    async def _begin(self, frame: FileFrame) -> bool:
        self._leaves = []
        self._tail.clear()
        wish, size = self._engine.wanted.get(frame.file), frame.size
        if wish is None or wish.size != size or frame.file in self._engine.held:
            return False
        if self.unfit and self._engine.room < stored_bytes(size):
            self.unfit[frame.file] = None  # others had their time to take files over
            return False
        try:
            await self._node.inner.ask(
                lambda requested: AboutFiles(FreeUpSpace(requested, stored_bytes(size)))
            )
        except REQUEST_ERRORS:
            self.unfit[frame.file] = None
            return False
        self.unfit.pop(frame.file, None)
        return True

    async def _take_tail(self, frame: FileFrame) -> None:
        if frame.offset != frame.size + len(self._tail):
            return
        self._tail += frame.data
        file, size, tail = frame.file, frame.size, bytes(self._tail)
        if not is_tail(file, size, tail):
            return  # more of it comes, or it is another's

        def begin() -> tuple[int, ...]:
            self._shelf.begin(file, size)
            self._shelf.write(file, size, tail)
            return self._shelf.begin(file, size)[1]

        self._missing = set(await in_thread(begin))
        self._leaves = split_tail(tail)
        await self._end(size)

    async def _take_chunks(self, frame: FileFrame) -> None:
        if frame.offset % CHUNK_BYTES:
            return
        for at in range(0, len(frame.data), CHUNK_BYTES):
            index, chunk = (frame.offset + at) // CHUNK_BYTES, frame.data[at : at + CHUNK_BYTES]
            if index in self._missing and chunk_hash(chunk) == self._leaves[index]:
                await in_thread(self._shelf.write, frame.file, frame.offset + at, chunk)
                self._missing.discard(index)
        await self._end(frame.size)

    async def _end(self, size: int) -> None:
        if self._missing:
            return
        file, self._open = self._seen, False
        if file not in self._engine.held:  # a peer may have been quicker
            await in_thread(self._shelf.finish, file)
            self._node.desk.announce_files(Added(file, size))
            self.new += 1
