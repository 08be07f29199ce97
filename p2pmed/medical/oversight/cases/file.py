"""A case in one sealed file: everything a reviewer needs, with public keys only.

It holds the case's opening, every entry of the operation, the qualifications of the signers, the
records that were named; for each its author's credentials and its place in a certified block; and
the founding and the handovers that lead to those certificates. ``check.py`` says what it
proves. The file is sealed to the reviewers' keys; opened, it is the same file in the clear, which
a reviewer may hand to a court.

Rule of this file: one spelling. Entries stand by hybrid clock and id, blocks by height, chains by
their bytes, each once and each used, so that nothing can be put in that belongs to nothing.
Entries of the operation's devices that are about something else stand as their ids only.
Byte-exact: ``spec/case.md``.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Final, Literal

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError, Denied, InvalidTransaction
from p2pmed.identity import sealing
from p2pmed.identity.manifest import MANIFEST_BYTES_MAX
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.light import Handover, LightBlock, Placed
from p2pmed.limits import ENTRY_BYTES_MAX, RECORD_BYTES_MAX
from p2pmed.medical.oversight.cases.proof import Chain
from p2pmed.medical.oversight.cases.rules import REVIEWERS_MAX
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, Wire

CASE_BYTES_MAX: Final = 64 * 1024 * 1024
ENTRIES_MAX: Final = 4_096
LEDGERS_MAX: Final = 8
BLOCKS_MAX: Final = 4_096
HANDOVERS_MAX: Final = 4_096
CHAINS_MAX: Final = 1_024
SKIPPED_MAX: Final = 65_536
DOMAIN: Final = "case file"
PAD_BYTES: Final = 4_096

Index = Annotated[int, msgspec.Meta(ge=0, le=SKIPPED_MAX)]


class CaseLedger(Wire):
    """One ledger, as far as its certificates concern the case."""

    founding: FoundingProof
    handovers: Annotated[tuple[Handover, ...], msgspec.Meta(max_length=HANDOVERS_MAX)]
    blocks: Annotated[tuple[LightBlock, ...], msgspec.Meta(min_length=1, max_length=BLOCKS_MAX)]
    """In ascending height."""


class CasePlace(Wire):
    """Where an entry was ordered."""

    ledger: Index
    block: Index
    placed: Placed


class CaseEntry(Wire):
    """One transaction."""

    raw: Annotated[bytes, msgspec.Meta(max_length=ENTRY_BYTES_MAX)]
    chain: Index
    """Its author's credentials among ``CaseFile.chains``."""
    place: CasePlace | None
    """``None``: no ledger here has ordered it."""


class CaseLog(Wire):
    """What a device of the operation wrote between its first and its last entry about it."""

    author: Bytes32
    incarnation: Bytes16
    skipped: Annotated[
        tuple[tuple[NonNegativeInt, Bytes32], ...], msgspec.Meta(max_length=SKIPPED_MAX)
    ]
    """Place in the log and id of what is about something else, in ascending order."""


class CaseOpened(Wire):
    """What an entry commits to, shown by somebody who could read it."""

    entry: Index
    salt: Bytes32
    resource: Annotated[bytes, msgspec.Meta(max_length=RECORD_BYTES_MAX)]


class CaseFile(Wire):
    """The case, opened."""

    format: Literal["p2pmed/1 case"]
    manifest: Annotated[bytes, msgspec.Meta(max_length=MANIFEST_BYTES_MAX)]
    case: Index
    """Which of ``entries`` is the ``case.open``."""
    ledgers: Annotated[tuple[CaseLedger, ...], msgspec.Meta(max_length=LEDGERS_MAX)]
    chains: Annotated[tuple[Chain, ...], msgspec.Meta(min_length=1, max_length=CHAINS_MAX)]
    entries: Annotated[tuple[CaseEntry, ...], msgspec.Meta(min_length=1, max_length=ENTRIES_MAX)]
    logs: Annotated[tuple[CaseLog, ...], msgspec.Meta(max_length=CHAINS_MAX)]
    opened: Annotated[tuple[CaseOpened, ...], msgspec.Meta(max_length=ENTRIES_MAX)]


class SealedCase(Wire):
    """The file as it is handed over."""

    format: Literal["p2pmed/1 sealed case"]
    network: Bytes32
    case: Bytes32
    """Id of the ``case.open``."""
    wraps: Annotated[tuple[WrappedKeys, ...], msgspec.Meta(min_length=1, max_length=REVIEWERS_MAX)]
    nonce: Annotated[
        bytes, msgspec.Meta(min_length=sealing.NONCE_BYTES, max_length=sealing.NONCE_BYTES)
    ]
    sealed: bytes


def decode_case(raw: bytes) -> CaseFile:
    """The opened file, nothing checked but its spelling. Raises ``DecodeError``."""
    return codec.decode(raw, CaseFile, limit=CASE_BYTES_MAX)


def seal_case(
    raw: bytes,
    *,
    network: bytes,
    case: bytes,
    reviewers: Sequence[bytes],
    entropy: Entropy,
) -> bytes:
    """The file for the holders of ``reviewers`` (X25519 public keys).

    Raises ``InvalidTransaction`` if it is too long, or a key is not usable.
    """
    if len(raw) > CASE_BYTES_MAX - CASE_BYTES_MAX // 4:
        raise InvalidTransaction(
            "the case is too long for one file", hint="name fewer records", code="too-long"
        )
    key = entropy.token(sealing.KEY_BYTES)
    sealed = _envelope(network, case).seal(key, raw, entropy)
    return codec.encode(
        SealedCase(
            format="p2pmed/1 sealed case",
            network=network,
            case=case,
            wraps=ReaderEnvelope(DOMAIN, (network, case)).wrap_for(reviewers, key),
            nonce=sealed[: sealing.NONCE_BYTES],
            sealed=sealed[sealing.NONCE_BYTES :],
        )
    )


def open_sealed_case(raw: bytes, secret: bytes | sealing.BoxSecret) -> bytes:
    """The opened file, by a reviewer's X25519 ``secret`` (32 bytes).

    Raises ``Denied`` if it is sealed to others, ``DecodeError`` if it was altered.
    """
    file = codec.decode(raw, SealedCase, limit=CASE_BYTES_MAX)
    own = sealing.public_key_id(sealing.box_public(secret))
    wrapped = next((each.wrapped for each in file.wraps if each.grantee == own), b"")
    if not wrapped:
        raise Denied("the case is not sealed to this reviewer's key")
    key = ReaderEnvelope(DOMAIN, (file.network, file.case)).must_unwrap(wrapped, secret)
    if len(key) != sealing.KEY_BYTES:
        raise DecodeError("a wrapped key that is none")
    return _envelope(file.network, file.case).must_open(key, file.nonce + file.sealed)


def _envelope(network: bytes, case: bytes) -> ReaderEnvelope:
    associated = cbor.encode([sealing.PROTOCOL, DOMAIN, sealing.SUITE, network, case])
    return ReaderEnvelope(padding=PAD_BYTES, associated=associated)
