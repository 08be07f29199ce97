"""Validators, votes and certificates: what a stranger needs to check an order.

A vote is an Ed25519 signature by a validator's *epoch key* over
``["p2pmed/1", "vote", ledger, epoch, kind, view, digest]``. A certificate is a quorum of
votes over that one byte string. Both engines use it: Raft members attest a committed block
with a ``FINALIZE`` vote whose view is the term, so that a county checks villages of either
kind alike.

Quorum: ``q = floor((n + f) / 2) + 1`` with ``0 <= f <= floor((n - 1) / 3)``, so that two
quorums share at least f + 1 validators.
Byte-exact: ``spec/certificate.md``.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from enum import IntEnum
from functools import lru_cache
from typing import Annotated, Final

import msgspec

from p2pmed.errors import CredentialError, Invalid
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.wire import cbor, codec, cose
from p2pmed.wire.codec import Bytes32, Bytes64, NonNegativeInt, Wire
from p2pmed.wire.hashing import labelled_digest

VerifySignature = Callable[[bytes, bytes, bytes], bool]
"""``verify(public_key, signature, message)``; ``cose.verify`` outside the simulator."""


class VoteKind(IntEnum):
    """What a validator says of a view."""

    NOTARIZE = 1
    NULLIFY = 2
    FINALIZE = 3


def quorum_size(members: int, faulty_count: int) -> int:
    """Votes that make a certificate, among ``members`` of whom ``faulty_count`` may lie."""
    return (members + faulty_count) // 2 + 1


class Validator(Wire):
    """One seat: a device and the key it votes with in this epoch."""

    node: Bytes32
    vote_key: Bytes32


class Epoch(Wire):
    """Who decides: the seats in order, and how many faulty ones they tolerate."""

    ledger: Bytes32
    number: NonNegativeInt
    liars: Annotated[int, msgspec.Meta(ge=0, le=(VALIDATORS_MAX - 1) // 3)]
    validators: Annotated[
        tuple[Validator, ...], msgspec.Meta(min_length=1, max_length=VALIDATORS_MAX)
    ]

    @property
    def quorum(self) -> int:
        """Votes that make a certificate in this epoch."""
        return quorum_size(len(self.validators), self.liars)

    def index_of(self, node: bytes) -> int | None:
        """The seat of ``node``, or ``None`` if it has none."""
        for index, validator in enumerate(self.validators):
            if validator.node == node:
                return index
        return None

    def check(self) -> None:
        """Raises ``Invalid`` unless seats are distinct and ``liars`` is possible."""
        count = len(self.validators)
        if len({v.node for v in self.validators}) < count:
            raise Invalid("a device holds two seats")
        if len({v.vote_key for v in self.validators}) < count:
            raise Invalid("two seats share one vote key")
        if self.liars > (count - 1) // 3:
            raise Invalid(
                f"{count} validators cannot withstand {self.liars} liars",
                hint=f"at most {(count - 1) // 3}",
            )


def epoch_digest(epoch: Epoch) -> bytes:
    """What a block that ends an epoch commits to: the hash (32 bytes) of the next ``Epoch``."""
    return labelled_digest("epoch", codec.encode(epoch))


class Certificate(Wire):
    """A quorum's votes over one byte string; signatures in the order of the seats."""

    ledger: Bytes32
    epoch: NonNegativeInt
    kind: Annotated[int, msgspec.Meta(ge=1, le=3)]
    view: NonNegativeInt
    digest: Annotated[bytes, msgspec.Meta(max_length=32)]
    """Of the block's header; empty when the view was nullified."""
    signers: Annotated[int, msgspec.Meta(ge=1, lt=2**VALIDATORS_MAX)]
    """Bitmap: bit i is seat i."""
    signatures: Annotated[
        tuple[Bytes64, ...], msgspec.Meta(min_length=1, max_length=VALIDATORS_MAX)
    ]


STATEMENTS_KEPT: Final = 512
"""Statements whose bytes are remembered: those of the views and blocks voted on now."""


@lru_cache(STATEMENTS_KEPT)
def vote_bytes(ledger: bytes, epoch: int, kind: int, view: int, digest: bytes) -> bytes:
    """What a vote signs; spelt once for all who sign or check it."""
    return cbor.encode(["p2pmed/1", "vote", ledger, epoch, int(kind), view, digest])


def make_certificate(
    epoch: Epoch, kind: VoteKind, view: int, digest: bytes, votes: Sequence[tuple[int, bytes]]
) -> Certificate:
    """A certificate from ``(seat, signature)`` pairs, already checked, in any order."""
    ordered = sorted(votes)
    bitmap = 0
    for validator, _ in ordered:
        bitmap |= 1 << validator
    return Certificate(
        ledger=epoch.ledger,
        epoch=epoch.number,
        kind=int(kind),
        view=view,
        digest=digest,
        signers=bitmap,
        signatures=tuple(signature for _, signature in ordered),
    )


def check_certificate(
    certificate: Certificate, epoch: Epoch, *, verify: VerifySignature = cose.verify
) -> None:
    """Raises ``CredentialError`` unless a quorum of distinct seats of ``epoch`` signed it.

    Proves agreement, not validity: what was agreed on is checked when it is applied.
    """
    check_votes(certificate, epoch, needed=epoch.quorum, verify=verify)


def check_votes(
    votes: Certificate, epoch: Epoch, *, needed: int, verify: VerifySignature = cose.verify
) -> tuple[int, ...]:
    """The seats of ``epoch`` that signed ``votes``, in rising order.

    Raises ``CredentialError`` unless they are at least ``needed``, and every signature holds.
    """
    if (votes.ledger, votes.epoch) != (epoch.ledger, epoch.number):
        raise CredentialError("votes of another ledger or epoch")
    if len(votes.digest) != (0 if votes.kind == VoteKind.NULLIFY else 32):
        raise CredentialError("votes whose digest does not fit their kind")
    validators = signers(votes)
    if len(validators) != len(votes.signatures) or validators[-1] >= len(epoch.validators):
        raise CredentialError("votes whose signers and signatures do not match")
    if len(validators) < needed:
        raise CredentialError(f"{len(validators)} signers where {needed} are needed")
    message = vote_bytes(votes.ledger, votes.epoch, votes.kind, votes.view, votes.digest)
    for validator, signature in zip(validators, votes.signatures, strict=True):
        if not verify(epoch.validators[validator].vote_key, signature, message):
            raise CredentialError(f"seat {validator} did not sign this vote")
    return validators


def signers(votes: Certificate) -> tuple[int, ...]:
    """The seats whose votes ``votes`` claims to hold, in rising order."""
    return tuple(validator for validator in range(VALIDATORS_MAX) if votes.signers >> validator & 1)
