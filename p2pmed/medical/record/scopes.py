"""Which categories a grant opens: told to managers of the patient's consent, and to nobody else.

Rule of this file: that somebody may read the category *HIV* says as much as a diagnosis, so a
scope is sealed under the patient's key of the category ``consent``, which the patient, the clinic
that registered and delegates hold; ordinary readers do not. A reader that passes its access on has
no such key, and uses one that it gives: a sensitive category's, if it gives any. Implements
``spec/records.md``, clause 21.1.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError, Denied
from p2pmed.identity import sealing
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes32, Text, Wire

if TYPE_CHECKING:
    from p2pmed.medical.record.keys.keyring import CategoryKey, KeyRing

REPORTED_BYTES_MAX: Final = 8 * 1024
PAD_BYTES: Final = 256
"""One category or twelve have one length."""
HEAD_BYTES: Final = 16 + sealing.NONCE_BYTES

Told = Annotated[bytes, msgspec.Meta(max_length=REPORTED_BYTES_MAX)]
"""Name of the consent key (16 bytes), nonce (24), ciphertext; or empty: nothing is told."""


class _Row(Wire):
    key: Bytes32
    categories: Annotated[tuple[Text, ...], msgspec.Meta(max_length=64)]


def seal_reader_note(
    scopes: Mapping[bytes, Iterable[str]],
    *,
    key: CategoryKey,
    network: bytes,
    patient: bytes,
    entropy: Entropy,
) -> bytes:
    """Encrypt the list of record categories that each recipient of an access grant may read."""
    rows = [[reader, sorted(str(name) for name in scopes[reader])] for reader in sorted(scopes)]
    nonce = entropy.token(sealing.NONCE_BYTES)
    sealed = sealing.seal(
        key.derive(salt=nonce, info=b"p2pmed/1 told")[:32],
        nonce,
        sealing.pad(cbor.encode(rows), PAD_BYTES),
        _associated(network, patient, key.key_id),
    )
    return key.key_id + nonce + sealed


def reader_note_key(held: KeyRing, given: KeyRing) -> CategoryKey | None:
    """Choose the key for encrypting the list of record categories that an access grant covers.

    ``held`` are all keys of the device that gives the grant.
    """
    with suppress(Denied):
        return held.current(Category.CONSENT)
    usable = (each for each in given if each.key and each.lock is None)
    return max(usable, key=lambda each: each.category in RESTRICTED_CATEGORIES, default=None)


def key_of_reader_note(reported: bytes) -> bytes | None:
    """The name of the key it is sealed under; ``None`` if nothing is told."""
    return reported[:16] if len(reported) > HEAD_BYTES else None


def open_reader_note(
    reported: bytes, *, key: CategoryKey, network: bytes, patient: bytes
) -> dict[bytes, tuple[str, ...]]:
    """Categories by reader (X25519 public key). Raises ``DecodeError`` if it does not open."""
    if key_of_reader_note(reported) != key.key_id:
        raise DecodeError("a scope sealed under another key")
    nonce = reported[16:HEAD_BYTES]
    padded = sealing.open_sealed(
        key.derive(salt=nonce, info=b"p2pmed/1 told")[:32],
        nonce,
        reported[HEAD_BYTES:],
        _associated(network, patient, key.key_id),
    )
    rows = codec.decode(sealing.unpad(padded), list[_Row])
    return {row.key: row.categories for row in rows}


def _associated(network: bytes, patient: bytes, key_id: bytes) -> bytes:
    return cbor.encode([sealing.PROTOCOL, "told", sealing.SUITE, network, patient, key_id])
