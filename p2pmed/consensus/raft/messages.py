"""What members of a Raft mesh say to each other, byte for byte (``spec/raft.md``).

Every message is a CBOR array whose first item is its tag and whose second is ``mesh``: 16
bytes that stand for ledger and epoch, so that a message of another ledger or epoch is
refused whole. The sender is never in a message: its channel proves its seat.

Log entries travel as the very bytes that are stored, encoded once in their life.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.limits import BATCH_ENTRIES_MAX
from p2pmed.quorum.certificate import Certificate, Epoch
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes16, Bytes32, Bytes64, NonNegativeInt, OptionalId, Wire
from p2pmed.wire.hashing import labelled_digest


class RequestPreVote(Wire, tag=1):
    """Would you vote for me? Promises nothing, costs nothing (Raft thesis, section 9.6)."""

    mesh: Bytes16
    term: NonNegativeInt
    """The term the asker would campaign in: one above its own."""
    last_index: NonNegativeInt
    last_term: NonNegativeInt


class PreVote(Wire, tag=2):
    """Answer to ``RequestPreVote``."""

    mesh: Bytes16
    term: NonNegativeInt
    """If granted, the term that was asked for; if not, the answerer's own."""
    granted: bool


class RequestVote(Wire, tag=3):
    """Vote for me in ``term`` (Raft, sections 5.2 and 5.4.1)."""

    mesh: Bytes16
    term: NonNegativeInt
    last_index: NonNegativeInt
    last_term: NonNegativeInt
    forced: bool
    """The leader itself asked for this election: followers need not be loyal to it."""


class Vote(Wire, tag=4):
    """Answer to ``RequestVote``; a granted one is durable at its sender."""

    mesh: Bytes16
    term: NonNegativeInt
    granted: bool


class Append(Wire, tag=5):
    """Entries after ``(prev_index, prev_term)``; without entries, a heartbeat (Raft, 5.3)."""

    mesh: Bytes16
    term: NonNegativeInt
    prev_index: NonNegativeInt
    prev_term: NonNegativeInt
    commit: NonNegativeInt
    decided: NonNegativeInt
    """Height of the leader's last decided block."""
    idle: bool
    """The next heartbeat comes after ``IDLE_HEARTBEAT_MS``."""
    entries: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=BATCH_ENTRIES_MAX)]
    """Encoded ``Entry`` each, indexes from ``prev_index + 1``."""


class Attestation(Wire):
    """A FINALIZE vote for the block at ``height``; proves itself."""

    height: NonNegativeInt
    digest: Bytes32
    signature: Bytes64


Attestations: TypeAlias = Annotated[tuple[Attestation, ...], msgspec.Meta(max_length=64)]


class Appended(Wire, tag=6):
    """My log equals yours up to ``match``, and that is durable."""

    mesh: Bytes16
    term: NonNegativeInt
    match: NonNegativeInt
    heartbeat: bool
    """Answers an ``Append`` without entries: what is missing may be said again."""
    decided: NonNegativeInt
    """Height of the sender's last decided block."""
    attests: Attestations


class Mismatch(Wire, tag=7):
    """I have no such ``prev``; try at or below ``(hint_index, hint_term)`` (Raft, 5.3)."""

    mesh: Bytes16
    term: NonNegativeInt
    prev_index: NonNegativeInt
    """Of the ``Append`` that is refused."""
    hint_index: NonNegativeInt
    hint_term: NonNegativeInt


class Attest(Wire, tag=8):
    """Attestations that no ``Appended`` could carry. Has no term: it proves itself."""

    mesh: Bytes16
    attests: Attestations


class CertificateKnown(Wire, tag=9):
    """The block at ``height`` is final. Has no term: it proves itself."""

    mesh: Bytes16
    height: NonNegativeInt
    certificate: Certificate


class TimeoutNow(Wire, tag=10):
    """From the leader: campaign at once (Raft thesis, section 3.10)."""

    mesh: Bytes16
    term: NonNegativeInt


class RequestHandOver(Wire, tag=18):
    """To the leader: let this seat lead."""

    mesh: Bytes16
    term: NonNegativeInt
    seat: NonNegativeInt


class Floor(Wire, tag=11):
    """My log begins above this decided block; learn it elsewhere (in place of Raft, 7)."""

    mesh: Bytes16
    term: NonNegativeInt
    index: NonNegativeInt
    index_term: NonNegativeInt
    height: NonNegativeInt
    digest: OptionalId
    """Empty as long as nothing but empty entries was dropped: no block to name yet."""
    decided: NonNegativeInt


class HigherTerm(Wire, tag=12):
    """Answer to a leader of a past term (Raft, 5.1)."""

    mesh: Bytes16
    term: NonNegativeInt


class Confirm(Wire, tag=13):
    """Do you know of a term above mine? (Raft, section 8; thesis, 6.4)"""

    mesh: Bytes16
    term: NonNegativeInt
    round: NonNegativeInt


class Confirmed(Wire, tag=14):
    """As this round began to reach me, I did not."""

    mesh: Bytes16
    term: NonNegativeInt
    round: NonNegativeInt


class RequestRead(Wire, tag=15):
    """From a follower: up to which height must its readers have applied?"""

    mesh: Bytes16
    term: NonNegativeInt
    number: NonNegativeInt
    """The asker's own."""


class ReadIndex(Wire, tag=16):
    """Answer to ``RequestRead``: a quorum confirmed this leader after it came."""

    mesh: Bytes16
    term: NonNegativeInt
    number: NonNegativeInt
    height: NonNegativeInt


class Offer(Append, tag=17):
    """An ``Append`` of one block, which the follower takes only once it holds the bodies."""


Termed: TypeAlias = (
    RequestPreVote
    | PreVote
    | RequestVote
    | Vote
    | Append
    | Offer
    | Appended
    | Mismatch
    | TimeoutNow
    | RequestHandOver
    | Floor
    | HigherTerm
    | Confirm
    | Confirmed
    | RequestRead
    | ReadIndex
)
Message: TypeAlias = Termed | Attest | CertificateKnown

_MESSAGES: Final = codec.Tagged[Message](Message)


def mesh_tag(epoch: Epoch) -> bytes:
    """16 bytes that stand for the ledger and the epoch's number."""
    return labelled_digest("p2pmed raft mesh", epoch.ledger + epoch.number.to_bytes(8, "big"))[:16]


def encode(message: Message) -> bytes:
    """The bytes of ``message``, whose Struct bounds all that it holds."""
    return cbor.encode_trusted(codec.plain(message))


def decode(raw: bytes) -> Message:
    """The message that ``raw`` spells. Raises ``DecodeError``."""
    return _MESSAGES.decode(raw)
