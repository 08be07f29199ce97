"""What both engines take, give and ask: the seam between deciding and everything else.

An engine orders blocks whose content it cannot read. It is a core (``p2pmed/engine.py``):
``step(event, now) -> effects`` and one deadline. What it must remember it asks to be
persisted as ``Record`` rows in a namespace of its own; what it signs it signs through a
``Signer``; what a block means it asks the ``Application``, synchronously and purely.

Order of promises, both engines:

* a vote (or a Raft term, vote or log entry) is durable before it is sent or counted;
* ``Decide`` is given once per height, in order, with a certificate that a stranger can check;
* the driver stores a decided block, its certificate and the state after it in the same commit
  as whatever else is staged; only then is anybody told ``final``.

Catching up is not the engine's business: ``catch_up.py`` fetches certified blocks from
anybody, and they come in as ``Certified``; the engine moves its floor. ``Behind`` asks for it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from enum import Enum
from functools import lru_cache
from typing import Annotated, Final, Protocol, TypeAlias

import msgspec

from p2pmed.engine import DeadlineReached, Instant, Persisted
from p2pmed.quorum.certificate import Certificate
from p2pmed.values import Value
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.wire.hashing import hash_bytes

HEADERS_KEPT: Final = 512
"""Headers whose digest is remembered: what lives between two decisions, and more."""


class Header(Wire):
    """What votes are about. Epoch and view are inside the digest *and* in the certificate."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    ledger: Bytes32
    epoch: NonNegativeInt
    view: NonNegativeInt
    """BFT: the view. Raft: the term."""
    height: NonNegativeInt
    """Genesis is 0; the first block is 1."""
    parent: Bytes32
    """Digest of the parent's header; of the genesis for height 1: the ledger id."""
    parent_view: NonNegativeInt
    proposer: Annotated[int, msgspec.Meta(ge=0, le=255)]
    """Seat of the proposer."""
    content: Bytes32
    """Hash of the content; the application computes and checks it."""


@lru_cache(HEADERS_KEPT)
def header_digest(header: Header) -> bytes:
    """BLAKE2b-256 of the header's encoding: the block's name, asked for many times."""
    return hash_bytes(codec.encode(header))


class Block(Wire):
    """A header and the bytes it commits to."""

    header: Header
    content: bytes


class Content(Value):
    """What the application wants ordered next."""

    hash: bytes
    data: bytes


class BlockCheck(Enum):
    """What the application says of a proposed block."""

    VALID = "valid"
    MISSING = "missing"
    """Bodies, or the parent, are not here yet; a ``Work`` event follows when that changes."""
    INVALID = "invalid"


class Application(Protocol):
    """What orders mean; implemented by ``ledger/chain.py``. Pure, synchronous, repeatable."""

    def build(self, parent: bytes, view: int) -> Content | None:
        """The content of a block on ``parent`` (a digest); ``None`` if nothing is to be ordered.

        ``parent`` was checked ``VALID`` or decided before.
        """

    def check(self, block: Block) -> BlockCheck:
        """Whether ``block`` may follow its parent; executes it on the parent's state."""

    def pending(self) -> bool:
        """Whether anything waits to be ordered; ``build`` may give content even before."""


class Bodies(Protocol):
    """Who holds the entries that a block orders; a Raft leader asks before it sends a block."""

    def is_spread(self, block: Block) -> bool:
        """Whether a quorum has stored them, so that any member may take ``block`` unchecked."""

    def is_held(self, block: Block, validator_index: int) -> bool:
        """Whether ``validator_index`` said that it has stored them."""

    def takes_offers(self, validator_index: int) -> bool:
        """Whether the program in ``validator_index`` knows ``Offer``."""

    def is_large(self, block: Block) -> bool:
        """Whether they are so many that a step should execute no further block."""


class Signer(Protocol):
    """The validator's epoch key."""

    def sign(self, message: bytes) -> bytes:
        """64 bytes."""


# --- events in ---------------------------------------------------------------------------


class Receive(Value):
    """A message from the validator in seat ``sender``, as its channel proved."""

    sender: int
    message: bytes


class ValidatorAlive(Value):
    """The validator in seat ``sender`` is alive: any authenticated frame came from it."""

    sender: int


class Work(Value):
    """There may be something to order, or what a check missed may have come."""


class Certified(Value):
    """A block decided elsewhere, with its certificate checked, next above the last decided.

    The receiver has stored and applied it; the engine only moves on. The certificate is the
    block's own or, for one that was decided through a descendant, that descendant's.
    """

    header: Header
    certificate: Certificate


class Read(Value):
    """Up to which height must be applied, so that what is read then is linearizable?

    Answered once, by ``ReadAt`` or ``ReadFailed``, within a bound of the engine's own.
    """

    token: int
    """The caller's own; echoed by the answer, and never reused while it is out."""


class Leave(Value):
    """This node is about to stop: whoever leads lets somebody else lead before."""

    to: int | None = None
    """The seat that shall lead; ``None``: the one whose log is longest."""


class Resumed(Value):
    """People give their word that no other copy of this home votes: it need not hold back."""


class Compact(Value):
    """A snapshot covers the decided blocks up to ``height``: the engine need not keep them."""

    height: int


ConsensusEvent: TypeAlias = (
    Receive
    | ValidatorAlive
    | Work
    | Certified
    | Read
    | Leave
    | Resumed
    | Compact
    | Persisted
    | DeadlineReached
)


# --- effects out -------------------------------------------------------------------------


class Record(Value):
    """A row in the engine's own namespace; ``None`` deletes it."""

    key: bytes
    value: bytes | None


class Store(Value):
    """Stage ``records``, make them durable, then answer ``Persisted(token)``."""

    token: int
    records: tuple[Record, ...]


class SendTo(Value):
    """To one validator."""

    seat: int
    message: bytes


class Broadcast(Value):
    """To every other validator."""

    message: bytes


class Decide(Value):
    """``block`` is final: the next height. Ancestors come first, each with what proves it.

    An ancestor finalised only through its descendant carries ``certificate=None``: its proof
    is the descendant's certificate and the hash chain.
    """

    block: Block
    certificate: Certificate | None
    way: tuple[Certificate, ...] = ()
    """That the views between the parent and this block were nullified, and that its own was
    notarized. If one of them turns out to have been final elsewhere, this names who lied."""


class Behind(Value):
    """Somebody proved or claims a higher floor: ask ``seat`` (or anybody) for blocks."""

    height: int
    """What they claim; a hint, never a fact."""
    seat: int | None


class Evidence(Value):
    """Two signed statements of one validator that cannot both be honest."""

    seat: int
    kind: str
    """``equivocation`` or ``nullify_and_finalize``."""
    first: bytes
    second: bytes


class ReadAt(Value):
    """Whatever anybody called final before ``Read`` came is at or below ``height``.

    A quorum stood behind it after ``Read`` came. The block itself may not be
    decided here yet; who reads waits until it is applied.
    """

    token: int
    height: int


class ReadFailed(Value):
    """No quorum stood behind an answer in time. It may be asked again, with another token."""

    token: int


class Recovered(Value):
    """An engine made ``amnesic`` has learnt what it must not sign, and votes again above that.

    It comes in one step with the ``Store`` that keeps the bound: what the driver remembers of
    the loss is deleted in that very commit, neither before nor after.
    """


ConsensusEffect: TypeAlias = (
    Store | SendTo | Broadcast | Decide | Behind | Evidence | ReadAt | ReadFailed | Recovered
)


class ConsensusEngine(Protocol):
    """BFT or Raft.

    Made from the epoch, the own seat, the ``Signer``, the ``Application``, an ``Rng``, the
    rows that were durable at start, and the last decided header with its certificate.
    """

    @property
    def deadline(self) -> Instant | None:
        """When to step with ``DeadlineReached``."""

    @property
    def accepts_reads(self) -> bool:
        """Whether a linearizable read would begin now, and not fail at once."""

    @property
    def next_proposer(self) -> int | None:
        """The seat whose block would be voted on at once; ``None`` while the mesh is not calm."""

    def step(self, event: ConsensusEvent, now: Instant) -> Sequence[ConsensusEffect]:
        """Take one event."""

    def status(self) -> Mapping[str, int | str]:
        """View or term, floor, leader seat: for people, never for decisions."""
