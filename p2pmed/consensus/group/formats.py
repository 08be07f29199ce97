"""The MessagePack formats of a consensus group's network messages and stored records.

Each is encoded as an array.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.consensus.catch_up import PAGE_BLOCKS_MAX
from p2pmed.consensus.interface import Block, Header
from p2pmed.consensus.proofs import TAIL_MAX
from p2pmed.errors import StorageError
from p2pmed.quorum.certificate import Certificate
from p2pmed.wire.codec import Bytes32, Bytes64, NonNegativeInt, Wire

COMMAND_BYTES_MAX: Final = 32 * 1024
COMMANDS_MAX: Final = 1_024
"""The most undecided proposals of one member, and so the most that one batch holds."""
ADDRESS_MAX: Final = 2**32 - 1
_LEARNER: Final = ADDRESS_MAX + 1
VOTES_MAX: Final = 4
"""Snapshots that a member signs at a time: the stored one, and those that wait for signatures."""
PART_BYTES: Final = 128 * 1024
"""A snapshot's state travels in parts of this size."""
SLICE_BYTES_MAX: Final = 448 * 1024
REPLY_BYTES_MAX: Final = 64 * 1024 * 1024
"""Of a reply that comes in slices; an offer may have a long run of blocks."""
VERSION: Final = 2
"""Of messages. Tag 10 is taken: 0.9.0 greets with it, which needs no answer."""

IDENTITY_ROW: Final = b"g"
SNAPSHOT_ROW: Final = b"s"
STATE_ROW: Final = b"t"
BLOCK_ROWS: Final = b"b"
"""Key prefix of a block's row; the height follows."""
ROSTER_ROWS: Final = b"h"
"""Key prefix of a roster's row; the epoch follows."""
ENGINE_ROWS: Final = b"v"
"""Key prefix of an engine's row; the engine's own key follows."""

Address = Annotated[int, msgspec.Meta(ge=0, le=ADDRESS_MAX)]
Pairs = tuple[tuple[int, bytes], ...]
Tail = Annotated[tuple[Header, ...], msgspec.Meta(max_length=TAIL_MAX)]

encode: Final = msgspec.msgpack.Encoder().encode


def row_key(prefix: bytes, number: int) -> bytes:
    """The key of a numbered row; keys sort as their numbers do."""
    return prefix + number.to_bytes(8, "big")


def decode_row[T](raw: bytes, kind: type[T]) -> T:
    """Decode a stored row. Raises ``StorageError``."""
    try:
        return msgspec.msgpack.decode(raw, type=kind)
    except msgspec.DecodeError, UnicodeDecodeError:
        raise StorageError(f"a stored {kind.__name__} cannot be read") from None


class MemberIdentity(Wire):
    """The stored record that identifies which group and member a storage belongs to."""

    group: Bytes32
    engine: str
    key: Bytes32
    run: NonNegativeInt
    """A number that rises with each start, so that batches of different starts differ."""


class GroupRoster(Wire):
    """A consensus group's members and learners for one epoch."""

    epoch: NonNegativeInt
    pairs: tuple[tuple[Annotated[int, msgspec.Meta(ge=0, lt=2 * _LEARNER)], Bytes32], ...]
    """Sorted addresses with their keys. A learner's address is raised by 2**32, so a roster without
    learners has the bytes of 0.6.0."""

    @classmethod
    def of(cls, epoch: int, members: Pairs, learners: Pairs) -> GroupRoster:
        """The roster of these addresses, which are from 0 to ``ADDRESS_MAX``."""
        return cls(epoch, members + tuple((address + _LEARNER, key) for address, key in learners))

    @property
    def members(self) -> Pairs:
        """The addresses and keys of those that vote."""
        return tuple(pair for pair in self.pairs if pair[0] < _LEARNER)

    @property
    def learners(self) -> Pairs:
        """The addresses and keys of those that only get the log."""
        return tuple((at - _LEARNER, key) for at, key in self.pairs if at >= _LEARNER)


class RosterProof(Wire):
    """The signed proof that a consensus group agreed on its member list for the next epoch."""

    roster: GroupRoster
    seal: Header
    content: Bytes32
    """Hash of the seal's content."""
    tail: Tail
    certificate: Certificate


class ProvenBlock(Wire):
    """A decided block with its finality certificate, unless a later block's covers it."""

    block: Block
    certificate: Certificate | None
    tail: Tail = ()

    def size(self) -> int:
        """The length of the block's content in bytes."""
        return len(self.block.content)

    def is_certified(self) -> bool:
        """Whether the block has a finality certificate of its own."""
        return self.certificate is not None


class LogPosition(Wire):
    """The state after a block that is needed to execute the next: height, epoch, counters."""

    height: NonNegativeInt
    digest: Bytes32
    epoch: NonNegativeInt
    """The epoch of the next block."""
    cursors: dict[bytes, tuple[int, int]]
    """By author: the run, and the number of its next batch."""
    motions: dict[bytes, GroupRoster]
    """By author: the change that it asked for in this epoch."""


class SnapshotHead(Wire):
    """The metadata of a snapshot, which members sign: log position, state size and hash."""

    index: NonNegativeInt
    base: LogPosition
    """The position before the block that holds command number ``index``."""
    base_index: NonNegativeInt
    unbatched: bytes
    """Hashes of the proposals in 0.5.0's format up to ``base``, while such blocks may follow."""
    size: NonNegativeInt
    state: Bytes32
    """Hash of the state."""


class SignedSnapshot(Wire):
    """A snapshot's metadata with the members' signatures over it, by public key."""

    head: SnapshotHead
    signatures: dict[bytes, Bytes64]


class CommandBatch(Wire, tag=1):
    """A batch of commands, or a membership change, that one member proposes for consensus."""

    author: Bytes32
    run: NonNegativeInt
    number: NonNegativeInt
    commands: Annotated[
        tuple[Annotated[bytes, msgspec.Meta(max_length=COMMAND_BYTES_MAX)], ...],
        msgspec.Meta(max_length=COMMANDS_MAX),
    ]
    motion: GroupRoster | None
    signature: Annotated[bytes, msgspec.Meta(max_length=64)]
    """The author's signature; empty under Raft."""


_Clock = Annotated[int, msgspec.Meta(ge=-(2**62), le=2**62)]


class Heartbeat(Wire, tag=2):
    """A periodic message that announces the sender's epoch and log height."""

    epoch: NonNegativeInt
    height: NonNegativeInt
    is_waiting: bool
    """Whether it has an undecided proposal or an unanswered read."""
    votes: Annotated[tuple[tuple[Bytes32, Bytes64], ...], msgspec.Meta(max_length=VOTES_MAX)]
    """Digests of snapshot heads, each with the sender's signature."""


class Echo(Wire):
    """The times in a heartbeat, from which its receiver learns the round trip (``lines.py``)."""

    stamp: _Clock
    """The sender's clock."""
    last: tuple[_Clock, _Clock] | None
    """The stamp of the receiver's last heartbeat, and how long ago that came."""


class IndexedHeartbeat(Heartbeat, tag=13):
    """The heartbeat of version 2."""

    index: NonNegativeInt
    """The number of the sender's last committed command."""
    leader: NonNegativeInt | None
    """The address of the leader, as far as the sender knows; learners go by it."""
    echo: Echo


class LogRequest(Wire, tag=3):
    """A catch-up request for membership changes after ``epoch`` and blocks after ``height``."""

    epoch: NonNegativeInt
    height: NonNegativeInt


class LogReply(Wire, tag=4):
    """A catch-up response: proofs of later membership changes, and a page of blocks."""

    rosters: tuple[RosterProof, ...]
    blocks: Annotated[tuple[ProvenBlock, ...], msgspec.Meta(max_length=PAGE_BLOCKS_MAX)]
    is_compacted: bool = False
    """Whether a snapshot has replaced the requested blocks."""


class SnapshotRequest(Wire, tag=5):
    """A request for the receiver's stored snapshot."""


class SnapshotOffer(Wire, tag=6):
    """A peer's offer of a snapshot: its signed metadata and chunk hashes, without the data.

    ``signed`` is ``None`` if the sender has no snapshot to give.
    """

    signed: SignedSnapshot | None
    blocks: tuple[ProvenBlock, ...] = ()
    """The blocks that follow its base, up to the first certificate."""
    parts: tuple[Bytes32, ...] = ()
    """The hash of each part of its state."""


class StatePartRequest(Wire, tag=7):
    """A request for one chunk of a snapshot, identified by its index and hash."""

    number: NonNegativeInt
    name: Bytes32


class StatePart(Wire, tag=8):
    """One part of a snapshot's state; empty if the sender does not have it."""

    name: Bytes32
    content: Annotated[bytes, msgspec.Meta(max_length=PART_BYTES)]


class LeadRequest(Wire, tag=9):
    """A message that asks the Raft leader to transfer its leadership."""

    to: Address | None


class SliceRequest(Wire, tag=11):
    """A request for some bytes of an announced reply."""

    name: NonNegativeInt
    start: NonNegativeInt
    size: Annotated[int, msgspec.Meta(ge=0, le=SLICE_BYTES_MAX)]


class Slice(Wire, tag=12):
    """Some bytes of a long reply; without any, it announces that reply."""

    name: NonNegativeInt
    """The reply's CRC-32, which only tells it from the one before."""
    length: Annotated[int, msgspec.Meta(ge=1, le=REPLY_BYTES_MAX)]
    start: NonNegativeInt
    content: Annotated[bytes, msgspec.Meta(max_length=SLICE_BYTES_MAX)]


GroupMessage: TypeAlias = (
    CommandBatch
    | Heartbeat
    | LogRequest
    | LogReply
    | SnapshotRequest
    | SnapshotOffer
    | StatePartRequest
    | StatePart
    | LeadRequest
    | IndexedHeartbeat
    | SliceRequest
    | Slice
)
decode_message: Final = msgspec.msgpack.Decoder(GroupMessage).decode
decode_reply: Final = msgspec.msgpack.Decoder(LogReply | SnapshotOffer | StatePart).decode
