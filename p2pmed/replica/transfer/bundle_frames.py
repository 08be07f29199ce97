"""The frames of a bundle: what each carries, how large it may be, what its checksum covers.

Rule: a frame's payload is one Struct in deterministic CBOR. Credentials, foundings, blocks and
entries are opaque here: they prove themselves to whoever takes them in.

Version 3 knows the frames of a snapshot, which a reader of version 1 would call damaged. So a
bundle says 3 only if it has them, and an old program refuses it with a sentence that helps.

Byte-exact: ``spec/bundle.md``.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.ledger.block_order import Ordering
from p2pmed.ledger.parts import StateKey
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_ENTRIES_MAX, CREDENTIAL_CHAIN_MAX, ENTRY_BYTES_MAX, FRAME_BYTES_MAX
from p2pmed.replica.transfer.snapshot_server import ORDERS_A_PAGE
from p2pmed.wire.chunks import CHUNK_BYTES, FILE_BYTES_MAX
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

MAGIC: Final = "p2pmed-bundle"
VERSION: Final = 1
SNAPSHOT_VERSION: Final = 3
"""Of a bundle with the frames of a snapshot. There is no 2: a frozen vector has it as unknown."""
ENCRYPTED_VERSION: Final = 4
"""Of a bundle that has nothing for programs which cannot decrypt it, so that they refuse it."""

FILE_PIECE_BYTES: Final = 3 * CHUNK_BYTES
"""Of an attachment, in one frame."""

PREFIX_BYTES: Final = 5
"""Length and kind."""
CHECKSUM_BYTES: Final = 16


class FrameKind(IntEnum):
    """What a frame carries."""

    HEADER = 1
    CREDENTIAL = 2
    LANE = 3
    LEDGER = 4
    BLOCK = 5
    FILE = 6
    STATE = 7
    ORDER = 8
    MANIFEST = 15


class Counts(Wire):
    """What the writer meant to write: for progress bars; the manifest tells what it did."""

    author_logs: NonNegativeInt = 0
    entries: NonNegativeInt = 0
    ledgers: NonNegativeInt = 0
    blocks: NonNegativeInt = 0


class HeaderFrame(Wire):
    """First, once: of which network, when (its clock, never trusted), by which device."""

    magic: Annotated[str, msgspec.Meta(pattern=rf"\A{MAGIC}\Z")]
    version: Annotated[int, msgspec.Meta(ge=VERSION, le=ENCRYPTED_VERSION)]
    network: Bytes32
    created: TimeMs
    author: Bytes32
    counts: Counts


class CredentialFrame(Wire):
    """A device's credential chain, opaque here: whoever wrote entries may be unknown there."""

    chain: Annotated[
        tuple[Annotated[bytes, msgspec.Meta(min_length=1, max_length=ENTRY_BYTES_MAX)], ...],
        msgspec.Meta(min_length=1, max_length=CREDENTIAL_CHAIN_MAX),
    ]


class AuthorLogFrame(Wire):
    """Consecutive entries of one author log, from ``start``."""

    author: Bytes32
    incarnation: Bytes16
    start: NonNegativeInt
    entries: Annotated[
        tuple[Annotated[bytes, msgspec.Meta(min_length=1, max_length=ENTRY_BYTES_MAX)], ...],
        msgspec.Meta(min_length=1, max_length=BATCH_ENTRIES_MAX),
    ]

    @property
    def log_key(self) -> LogKey:
        """Which author log."""
        return LogKey(self.author, self.incarnation)


class LedgerFrame(Wire):
    """A ledger's founding, opaque here; before its blocks."""

    genesis: Annotated[bytes, msgspec.Meta(min_length=1, max_length=FRAME_BYTES_MAX)]


class BlockFrame(Wire):
    """One block and what makes it final, opaque here; heights of a ledger rise."""

    ledger: Bytes32
    height: NonNegativeInt
    block: Annotated[bytes, msgspec.Meta(min_length=1, max_length=FRAME_BYTES_MAX)]
    certificate: Annotated[bytes, msgspec.Meta(max_length=ENTRY_BYTES_MAX)]
    """Empty where a later block's certificate proves this one through the chain."""


class FileFrame(Wire):
    """A piece of an attachment's file; its tail comes before its chunks."""

    file: Bytes32
    size: Annotated[int, msgspec.Meta(ge=1, le=FILE_BYTES_MAX)]
    """Of its sealed bytes."""
    offset: NonNegativeInt
    data: Annotated[bytes, msgspec.Meta(min_length=1, max_length=FILE_PIECE_BYTES)]


class StateFrame(Wire):
    """One part of a ledger's state after ``height``; the parts come in their order."""

    ledger: Bytes32
    height: Annotated[int, msgspec.Meta(ge=1)]
    start: StateKey
    following: StateKey
    """Where the next part begins; empty after the last."""
    part: Annotated[bytes, msgspec.Meta(min_length=1, max_length=FRAME_BYTES_MAX)]
    """Its encoding (``ledger/parts.py``)."""


class OrderFrame(Wire):
    """What consecutive blocks of a ledger order, by name."""

    ledger: Bytes32
    orders: Annotated[tuple[Ordering, ...], msgspec.Meta(min_length=1, max_length=ORDERS_A_PAGE)]


class ManifestFrame(Wire):
    """Last, once: the writing device's signature over all before it."""

    seal: Annotated[bytes, msgspec.Meta(max_length=1_024)]
    """COSE_Sign1 of a ``Sealed``."""


class Sealed(Wire):
    """What the manifest signs."""

    version: Annotated[int, msgspec.Meta(ge=VERSION, le=VERSION)]
    frames: NonNegativeInt
    size: NonNegativeInt
    hash: Bytes32
    """BLAKE2b-256 of all frames before the manifest, as they stand in the file."""


BundleFrame: TypeAlias = (
    HeaderFrame
    | CredentialFrame
    | AuthorLogFrame
    | LedgerFrame
    | BlockFrame
    | FileFrame
    | StateFrame
    | OrderFrame
    | ManifestFrame
)

KINDS: Final[dict[int, tuple[type[Any], int]]] = {
    FrameKind.HEADER: (HeaderFrame, 256),
    FrameKind.CREDENTIAL: (CredentialFrame, FRAME_BYTES_MAX),
    FrameKind.LANE: (AuthorLogFrame, FRAME_BYTES_MAX),
    FrameKind.LEDGER: (LedgerFrame, FRAME_BYTES_MAX),
    FrameKind.BLOCK: (BlockFrame, FRAME_BYTES_MAX),
    FrameKind.FILE: (FileFrame, FRAME_BYTES_MAX),
    FrameKind.STATE: (StateFrame, FRAME_BYTES_MAX),
    FrameKind.ORDER: (OrderFrame, FRAME_BYTES_MAX),
    FrameKind.MANIFEST: (ManifestFrame, 1_100),
}
"""Kind -> its type and the longest payload."""

OF_SNAPSHOTS: Final = (FrameKind.STATE, FrameKind.ORDER)
"""Kinds that version 1 does not know."""

NUMBER: Final = {kind: number for number, (kind, _) in KINDS.items()}


def checksum(number: int, head: bytes, payload: bytes) -> bytes:
    """The 16 bytes after frame ``number`` of prefix ``head``."""
    covered = b"".join((number.to_bytes(8, "big"), head, payload))
    return labelled_digest("p2pmed bundle", covered)[:CHECKSUM_BYTES]
