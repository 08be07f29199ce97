"""Encrypts the contents of a transaction for the parties to a payment or a contract.

The contents are encrypted with a key of their own, and that key is wrapped for each reader.
Contents that do not decrypt or decode are closed: no rule of the ledger can look at them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.engine import Entropy
from p2pmed.identity import sealing
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

READERS_MAX: Final = 16
DOMAIN: Final = "money"
PADDING_BYTES: Final = 512
"""Contents grow in such steps, so that their length tells no item or amount."""

Readers: TypeAlias = Annotated[tuple[WrappedKeys, ...], msgspec.Meta(max_length=READERS_MAX)]


def wrap_key(key: bytes, boxes: Iterable[bytes]) -> tuple[WrappedKeys, ...]:
    """Wrap a key for each of these X25519 public keys."""
    return ReaderEnvelope(DOMAIN).wrap_for(boxes, key)


def unwrap_key(readers: Iterable[WrappedKeys], secrets: Mapping[bytes, sealing.BoxSecret]) -> bytes:
    """The key, if it was wrapped for one of ``secrets``; else empty."""
    return ReaderEnvelope(DOMAIN).one_for(readers, secrets) or b""


def encrypt(key: bytes, contents: Wire, author: bytes, entropy: Entropy) -> bytes:
    """Encrypt ``contents``, bound to their author: a copy under another signature does not open."""
    envelope = ReaderEnvelope(padding=PADDING_BYTES, associated=author)
    return envelope.seal(key, codec.encode(contents), entropy)


def decrypt[WireT: Wire](key: bytes, raw: bytes, author: bytes, kind: type[WireT]) -> WireT | None:
    """The contents, or ``None`` if they do not open with this key or are no ``kind``."""
    return ReaderEnvelope(padding=PADDING_BYTES, associated=author).open_as(key, raw, kind)
