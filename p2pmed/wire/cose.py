"""COSE_Sign1 with EdDSA, untagged (RFC 9052, sections 4.2 and 4.4; RFC 9053, section 2.2).

The message is ``[protected, {}, payload, signature]``. The protected header is exactly
``{1: -8, 4: kid}`` with the signer's 32-byte Ed25519 public key as ``kid``, and is compared
literally, so the strict decoder never meets a COSE map. External data separates domains:
the deterministic CBOR of ``["p2pmed/1", purpose, network]``.

The id of a message is the BLAKE2b-256 of its Sig_structure, never of the signature.

The one thing that may stand in the unprotected header is a *loose key*: 32 bytes under a private
label, which neither signature nor id covers, so that they can be blanked with zeros permanently and
everything else still holds. The reader of a message says whether it may have one.

Not here: other algorithms, other header fields, detached payloads. A header we do not
write ourselves is refused. Written over libsodium, since no maintained library is this strict.
"""

from __future__ import annotations

from functools import lru_cache

from nacl import bindings
from nacl.exceptions import BadSignatureError

from p2pmed.errors import DecodeError
from p2pmed.limits import ENTRY_BYTES_MAX
from p2pmed.values import Redacted
from p2pmed.wire import cbor
from p2pmed.wire.hashing import hash_bytes

SIGNATURE_BYTES = 64
KEY_BYTES = 32

_PROTECTED_HEAD = bytes.fromhex("a201270458 20".replace(" ", ""))
"""``{1: -8, 4: <32 bytes>}`` up to the key."""
_MESSAGE_HEAD = b"\x84\x58" + bytes([len(_PROTECTED_HEAD) + KEY_BYTES]) + _PROTECTED_HEAD
_UNPROTECTED = b"\xa0"
_LOOSE_HEAD = bytes.fromhex("a1 3a00010000 5820")
"""``{-65537: <32 bytes>}`` up to the key: a label for private use (RFC 9052, section 11.1)."""
BLANK = bytes(KEY_BYTES)
"""What stands in the place of a loose key that was destroyed."""
_SIGNER_AT = len(_MESSAGE_HEAD)
_SIGNER_END = _SIGNER_AT + KEY_BYTES
_LOOSE_AT = _SIGNER_END + len(_LOOSE_HEAD)
_STRUCTURE_HEAD = b"\x84\x6aSignature1" + _MESSAGE_HEAD[1:]
"""Of a Sig_structure, up to the signer's key."""


class Signed(Redacted):
    """A message taken apart; its signature is not yet checked."""

    signer: bytes
    payload: bytes
    signature: bytes
    to_be_signed: bytes
    """The Sig_structure: what the signature covers."""
    id: bytes
    raw: bytes
    loose: bytes = b""
    """The loose key, or ``BLANK``; empty if the message has no place for one."""


@lru_cache(maxsize=64)
def external_data(purpose: str, network: bytes) -> bytes:
    """The domain of a signature: protocol, purpose, network id (empty: before a network)."""
    return cbor.encode(["p2pmed/1", purpose, network])


def sign(payload: bytes, *, seed: bytes, signer: bytes, external: bytes) -> bytes:
    """The COSE_Sign1 message of ``payload`` under the Ed25519 key of ``seed``.

    ``signer`` is the public key that belongs to ``seed`` (32 bytes each).
    """
    return sign_message(payload, seed=seed, signer=signer, external=external).raw


def sign_message(
    payload: bytes, *, seed: bytes, signer: bytes, external: bytes, loose: bytes = b""
) -> Signed:
    """Like ``sign``, and at once what ``open_signed`` would give for it.

    ``loose`` is a loose key (32 bytes), or empty.
    """
    unprotected = _LOOSE_HEAD + loose if loose else _UNPROTECTED
    structure = _structure(signer, external, payload)
    signature = bindings.crypto_sign(structure, seed + signer)[:SIGNATURE_BYTES]
    raw = b"".join((_MESSAGE_HEAD, signer, unprotected, _string(payload), b"\x58\x40", signature))
    return Signed(signer, payload, signature, structure, hash_bytes(structure), raw, loose)


def with_loose(raw: bytes, key: bytes = BLANK) -> bytes:
    """``raw``, a message with a loose key, with ``key`` in its place: of the same length."""
    assert _has_loose(raw)
    return raw[:_LOOSE_AT] + key + raw[_LOOSE_AT + KEY_BYTES :]


def _has_loose(raw: bytes) -> bool:
    return raw.startswith(_LOOSE_HEAD, _LOOSE_AT - len(_LOOSE_HEAD))


def open_signed(
    raw: bytes, *, external: bytes, limit: int = ENTRY_BYTES_MAX, may_be_loose: bool = False
) -> Signed:
    """Take a message apart strictly; the signature is left for ``verify``.

    Raises ``DecodeError`` if ``raw`` is not spelled exactly as ``sign`` spells it; a loose key is
    let pass only if it ``may_be_loose``, and whether it is the right one is the caller's to check.
    """
    if len(raw) > limit:
        raise DecodeError(f"a signed message of {len(raw)} bytes where {limit} are allowed")
    body = _SIGNER_END + 1
    tail = len(raw) - SIGNATURE_BYTES - 2
    loose = b""
    if may_be_loose and raw[_SIGNER_END:_LOOSE_AT] == _LOOSE_HEAD:
        body = _LOOSE_AT + KEY_BYTES
        loose = raw[_LOOSE_AT:body]
    if (
        raw[:_SIGNER_AT] != _MESSAGE_HEAD
        or tail <= body
        or not (loose or raw[body - 1 : body] == _UNPROTECTED)
        or raw[tail : tail + 2] != b"\x58\x40"
    ):
        raise DecodeError("not a COSE_Sign1 message of this protocol")
    signer, encoded = raw[_SIGNER_AT:_SIGNER_END], raw[body:tail]
    payload = _unstring(encoded)
    # The payload's own spelling is in ``raw`` already: as it stands, for it was found minimal.
    structure = b"".join((_STRUCTURE_HEAD, signer, _string_of(external), encoded))
    return Signed(signer, payload, raw[tail + 2 :], structure, hash_bytes(structure), raw, loose)


def verify(signer: bytes, signature: bytes, to_be_signed: bytes) -> bool:
    """Whether ``signature`` is ``signer``'s over ``to_be_signed`` (libsodium's strict rules)."""
    try:
        bindings.crypto_sign_open(signature + to_be_signed, signer)
    except BadSignatureError, ValueError:
        return False
    return True


def _structure(signer: bytes, external: bytes, payload: bytes) -> bytes:
    """The Sig_structure ``["Signature1", protected, external, payload]``."""
    return b"".join((_STRUCTURE_HEAD, signer, _string_of(external), _string(payload)))


@lru_cache(maxsize=64)
def _string_of(external: bytes) -> bytes:
    return _string(external)


def _string(data: bytes) -> bytes:
    """A CBOR byte string, minimal length."""
    size = len(data)
    if size < 24:
        return bytes([0x40 | size]) + data
    if size < 0x100:
        return b"\x58" + size.to_bytes(1, "big") + data
    if size < 0x10000:
        return b"\x59" + size.to_bytes(2, "big") + data
    return b"\x5a" + size.to_bytes(4, "big") + data


def _unstring(raw: bytes) -> bytes:
    """The contents of one CBOR byte string that fills ``raw``, minimal length only."""
    first = raw[0] if raw else 0
    head, least = _HEADS.get(first, (1, 0))
    size = int.from_bytes(raw[1:head], "big") if head > 1 else first - 0x40
    if size != len(raw) - head or size < least or (head == 1 and size >= 24):
        raise DecodeError("a payload that is not one byte string")
    return raw[head:]


_HEADS = {0x58: (2, 24), 0x59: (3, 0x100), 0x5A: (5, 0x10000)}
"""First byte of a longer string: bytes of its head, and the least length it may say."""
