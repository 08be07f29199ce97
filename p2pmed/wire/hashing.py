"""BLAKE2b-256 with a purpose: every hash names what it is a hash of."""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import blake2b

HASH_BYTES = 32
LONG_BYTES = 8 * 1024
"""From here on libsodium is quicker: it hashes twice as fast, but takes longer to call."""


def hash_bytes(data: bytes) -> bytes:
    """BLAKE2b-256 of ``data``."""
    if len(data) >= LONG_BYTES and type(data) is bytes:
        from nacl.bindings import crypto_generichash_blake2b_salt_personal

        return crypto_generichash_blake2b_salt_personal(data, HASH_BYTES)
    return blake2b(data, digest_size=HASH_BYTES).digest()


def labelled_digest(purpose: str, data: bytes) -> bytes:
    """BLAKE2b-256 of ``data``, personalised by ``purpose`` (at most 16 ASCII bytes)."""
    return blake2b(data, digest_size=HASH_BYTES, person=purpose.encode("ascii")).digest()


def hash_each(parts: Iterable[bytes], *, prefix: bytes = b"", purpose: str = "") -> list[bytes]:
    """The ``digest`` of ``prefix + part`` for many parts; without a purpose, ``hash_bytes``."""
    begun, found = blake2b(prefix, digest_size=HASH_BYTES, person=purpose.encode("ascii")).copy, []
    for part in parts:
        (one := begun()).update(part)
        found.append(one.digest())
    return found
