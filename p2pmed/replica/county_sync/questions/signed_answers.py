"""The bytes of a question to a county and of its signed answer (``spec/questions.md``).

Both are the same on a line and on a drive. An answer proves itself, so anybody may carry it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.kinds.registry import Member
from p2pmed.wire import cbor, codec, cose
from p2pmed.wire.codec import Bytes32, NonNegativeInt, OptionalId, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.replica.identity import NodeIdentity
    from p2pmed.replica.network.authentication import CredentialVerifier

DOMAIN: Final = "answer"
ARGUMENTS_MAX: Final = 4_096
SHORT_ID_BYTES: Final = 8
HAS_MAX: Final = 16_384
"""Transactions that a question says it has."""
ENTRIES_BYTES_MAX: Final = 8 * 1024 * 1024
"""Of the transactions in one answer; the next answer brings more."""
ANSWER_BYTES_MAX: Final = 2 * ENTRIES_BYTES_MAX

_Argument = Annotated[bytes, msgspec.Meta(max_length=256)]


class Question(Wire):
    """What is asked, and what need not be sent again."""

    topic: Annotated[str, msgspec.Meta(max_length=32)]
    arguments: Annotated[tuple[_Argument, ...], msgspec.Meta(max_length=ARGUMENTS_MAX)]
    asked: TimeMs
    """By the asker's clock."""
    known: OptionalId
    """The digest of the last ``Content`` that it got."""
    has: Annotated[bytes, msgspec.Meta(max_length=HAS_MAX * SHORT_ID_BYTES)]
    """The first bytes of the ids of transactions that it holds."""


def question_id(topic: str, arguments: tuple[bytes, ...]) -> bytes:
    """What an answer names its question by (32 bytes)."""
    return labelled_digest("question", cbor.encode([topic, *arguments]))


class Row(Wire):
    """One row of the county's state."""

    key: bytes
    value: bytes | None
    """``None``: the county has no such row."""
    is_general: bool
    """Whether it was read through ``QuestionState.general``."""


class Judged(Wire):
    """A transaction with the county's verdict."""

    id: Bytes32
    height: NonNegativeInt
    """Of the county's block that has it; 0 if none has yet."""
    code: Text
    other: OptionalId
    is_erased: bool


class Content(Wire):
    """All that the county's lookup read."""

    rows: tuple[Row, ...]
    subjects: tuple[bytes, ...]
    """Of which ``entries`` has every transaction."""
    entries: tuple[Judged, ...]


class News(Wire):
    """The county has executed all that a place wrote before this time."""

    place: Text
    time: TimeMs
    is_linked: bool
    """Whether a device of the place is connected to it."""


class Statement(Wire):
    """What the county signs."""

    question: Bytes32
    asked: TimeMs
    time: TimeMs
    ledger: Bytes32
    news: tuple[News, ...]
    content: Bytes32
    """The digest of the ``Content``."""


class Answer(Wire):
    """A signed statement with what it names."""

    chain: tuple[bytes, ...]
    signed: bytes
    content: bytes
    """Empty if it is the one that the question called ``known``."""
    entries: tuple[bytes, ...]


def content_id(raw: bytes) -> bytes:
    """The digest of an encoded ``Content``."""
    return labelled_digest("answer content", raw)


def sign(identity: NodeIdentity, domain: str, body: Wire) -> bytes:
    """A message under this device's signature."""
    return cose.sign(
        codec.encode(body),
        seed=identity.keys.signing_seed,
        signer=identity.keys.node_id,
        external=cose.external_data(domain, identity.network),
    )


def opened(
    raw: bytes, chain: tuple[bytes, ...], domain: str, network: bytes, trust: CredentialVerifier
) -> tuple[bytes, Member, bytes]:
    """The signer, its credential and the payload. Raises ``DecodeError`` unless a member signed."""
    signed = cose.open_signed(raw, external=cose.external_data(domain, network))
    by = trust.opener(chain, signed.signer)
    if by is None or not cose.verify(signed.signer, signed.signature, signed.to_be_signed):
        raise DecodeError("a question or answer that no member signed")
    return signed.signer, by, signed.payload
