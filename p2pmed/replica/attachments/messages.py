"""What nodes say to each other about attachments; ``spec/attachments.md``, section 5.

All of it travels in the lowest lane, in order: records, votes and pings overtake.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.wire.chunks import CHUNK_BYTES, FILE_BYTES_MAX, stored_bytes
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, OptionalId, Wire

CHANGES_MAX: Final = 64
"""Changes told with a head; after more of them the list is asked for."""
PAGE_FILES_MAX: Final = 1_024
"""Names in one page: 35 kB."""

Changes = Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=CHANGES_MAX)]
Offset = Annotated[int, msgspec.Meta(ge=0, lt=stored_bytes(FILE_BYTES_MAX))]


class ShelfHead(Wire, tag=80):
    """What the sender holds durably, in short, and what changed since it last said so."""

    count: NonNegativeInt
    sum: Bytes32
    """The names of all files that it holds, joined by exclusive or."""
    room: NonNegativeInt
    """Bytes that it can still take; 0 also from a device that stores nothing for others."""
    pressed: bool
    """It would like others to take over some of it."""
    held: Changes
    gone: Changes


class RequestShelf(Wire, tag=81):
    """Which files do you hold whose names come after this one?"""

    after: OptionalId


class ShelfPage(Wire, tag=82):
    """Names in ascending order; ``more`` follow the last."""

    files: Annotated[tuple[Bytes32, ...], msgspec.Meta(max_length=PAGE_FILES_MAX)]
    more: bool


class RequestBytes(Wire, tag=83):
    """A piece of a file, please; its tail follows its ciphertext."""

    file: Bytes32
    offset: Offset
    length: Annotated[int, msgspec.Meta(ge=1, le=CHUNK_BYTES)]


class FileBytes(Wire, tag=84):
    """The piece, or nothing: the sender does not hold it."""

    file: Bytes32
    offset: Offset
    data: Annotated[bytes, msgspec.Meta(max_length=CHUNK_BYTES)]


class RequestKeep(Wire, tag=85):
    """The sender wants to delete a file: will you keep it? Prove it with this chunk."""

    file: Bytes32
    attempt: Bytes16
    """Random; an answer to another attempt counts for nothing."""
    index: Annotated[int, msgspec.Meta(ge=0, lt=FILE_BYTES_MAX // CHUNK_BYTES)]


class Keep(Wire, tag=86):
    """Yes, with the proof; or an empty one: no."""

    file: Bytes32
    attempt: Bytes16
    proof: OptionalId
    """BLAKE2b-256, personalised ``p2pmed keep``, of ``attempt`` and the chunk."""


AttachmentMessage: TypeAlias = (
    ShelfHead | RequestShelf | ShelfPage | RequestBytes | FileBytes | RequestKeep | Keep
)
