"""Encrypt the queries and responses that a USB drive carries between a clinic and its server.

Queries are encrypted for the county's devices, and responses for the device that asked.
The recipient's key is its device key as an X25519 key, because a drive is read while the records
are locked. Sealed questions travel as questions of a topic that an older county passes over.
Byte-exact: ``spec/questions.md``, section 4.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final

from nacl.exceptions import CryptoError

from p2pmed.app.drives.signed_file import BYTES_MAX
from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError, Denied
from p2pmed.identity import sealing
from p2pmed.identity.device_wraps import unwrap_as_device, wrap_for_device
from p2pmed.replica.county_sync.questions.signed_answers import (
    HAS_MAX,
    SHORT_ID_BYTES,
    Answer,
    Question,
)
from p2pmed.wire import cbor, codec

SEALED: Final = "sealed"
PIECE_BYTES: Final = HAS_MAX * SHORT_ID_BYTES
_NONCE: Final = bytes(sealing.NONCE_BYTES)
"""A fixed nonce, which is safe because each key seals only once."""


def seal_questions(
    questions: Sequence[Question], devices: Iterable[bytes], network: bytes, entropy: Entropy
) -> list[Question]:
    """Encrypt the queries that travel on a USB drive, so that only ``devices`` can read them.

    The ciphertext is returned in chunks, each wrapped as a query.
    These have the topic ``sealed``, and the first has the wrapped keys.
    """
    key = entropy.token(sealing.KEY_BYTES)
    wraps = tuple(wrap_for_device(each, key, "questions", network) for each in devices if questions)
    raw = sealing.seal(key, _NONCE, codec.encode(tuple(questions)), network) if wraps else b""
    return [
        Question(SEALED, () if at else wraps, 0, b"", raw[at : at + PIECE_BYTES])
        for at in range(0, len(raw) or 1, PIECE_BYTES)
    ]


def open_questions(questions: Sequence[Question], seed: bytes, network: bytes) -> list[Question]:
    """Decrypt a clinic's queries from a USB drive; empty if this device is not a recipient.

    Raises ``DecodeError``.
    """
    pieces = [each for each in questions if each.topic == SEALED]
    for wrapped in pieces[0].arguments if pieces else ():
        with suppress(Denied):
            key = unwrap_as_device(seed, wrapped, "questions", network)
            raw = sealing.open_sealed(key, _NONCE, b"".join(e.has for e in pieces), network)
            return list(codec.decode(raw, tuple[Question, ...], limit=BYTES_MAX))
    return []


def seal_answers(answers: Sequence[Answer], device: bytes, network: bytes) -> bytes:
    """Encode a file of answers to queries, encrypted so that only ``device`` can read it."""
    with suppress(CryptoError):  # not every signing key converts to X25519
        return cbor.encode(
            wrap_for_device(device, codec.encode(tuple(answers)), "answers", network)
        )
    return codec.encode(())


def open_answers(raw: bytes, seed: bytes, network: bytes) -> tuple[Answer, ...]:
    """Decode a file of query responses from a USB drive, encrypted or not.

    Raises ``DecodeError``.
    """
    if not isinstance(found := cbor.decode(raw, limit=BYTES_MAX), bytes):
        return codec.convert(found, tuple[Answer, ...])
    try:
        raw = unwrap_as_device(seed, found, "answers", network)
    except Denied:
        raise DecodeError("answers that are damaged, or sealed to another device") from None
    return codec.decode(raw, tuple[Answer, ...], limit=BYTES_MAX)
