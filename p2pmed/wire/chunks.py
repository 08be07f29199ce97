"""Files as chunks under one name: what is stored outside the ledger, and checked piece by piece.

Rule: a *file* is a run of sealed chunks of ``CHUNK_BYTES`` (the last may be shorter), followed
by its *tail*, the hashes of all chunks. Its name commits to its size and to the Merkle root
(RFC 9162 shape) over the chunks, so that whoever knows the name can check every chunk alone, and
whoever holds the bytes needs nothing else to prove them. Implements
``spec/attachments.md``, section 1.
"""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import blake2b
from operator import add
from typing import Final

from p2pmed.wire.hashing import HASH_BYTES, hash_bytes, hash_each, labelled_digest

CHUNK_BYTES: Final = 64 * 1024
"""A quarter of a message, and at most this is sent again after a cut."""
PAD_BYTES: Final = 4_096
"""An encrypted file is as long as a multiple of this: a size tells little."""
FILE_BYTES_MAX: Final = 2**31
"""Of sealed bytes: FHIR counts an attachment's size in 31 bits."""


def chunk_count(size: int) -> int:
    """How many chunks ``size`` sealed bytes are."""
    return -(-size // CHUNK_BYTES)


def stored_bytes(size: int) -> int:
    """The length of a file with its tail."""
    return size + HASH_BYTES * chunk_count(size)


def size_of_stored(length: int) -> int:
    """Inverse of ``stored_bytes``; 0 if no file has this length."""
    size = length - HASH_BYTES * -(-length // (CHUNK_BYTES + HASH_BYTES))
    return size if 0 < size <= FILE_BYTES_MAX and stored_bytes(size) == length else 0


def span(size: int, index: int) -> tuple[int, int]:
    """Where chunk ``index`` begins, and how long it is."""
    start = index * CHUNK_BYTES
    return start, min(CHUNK_BYTES, size - start)


def chunk_hash(chunk: bytes | memoryview) -> bytes:
    """The leaf of one sealed chunk."""
    leaf = blake2b(b"\x00", digest_size=HASH_BYTES)
    leaf.update(chunk)
    return leaf.digest()


def root_of(leaves: Sequence[bytes]) -> bytes:
    """The Merkle root over leaf *hashes* in their order; of none, the hash of nothing."""
    level = list(leaves)
    if not level:
        return hash_bytes(b"")
    while len(level) > 1:
        paired = hash_each(map(add, level[::2], level[1::2], strict=False), prefix=b"\x01")
        if len(level) % 2:
            paired.append(level[-1])
        level = paired
    return level[0]


def file_name(size: int, leaves: Sequence[bytes]) -> bytes:
    """The name (32 bytes) of ``size`` sealed bytes whose chunks have these hashes."""
    return labelled_digest("p2pmed file", size.to_bytes(8, "big") + root_of(leaves))


def split_tail(tail: bytes) -> list[bytes]:
    """The hashes that a tail is."""
    return [tail[at : at + HASH_BYTES] for at in range(0, len(tail), HASH_BYTES)]


def is_tail(name: bytes, size: int, tail: bytes) -> bool:
    """Whether ``tail`` belongs to the file ``name`` of ``size`` sealed bytes."""
    whole = len(tail) == HASH_BYTES * chunk_count(size)
    return whole and file_name(size, split_tail(tail)) == name
