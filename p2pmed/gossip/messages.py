"""What travels between the members of a cell: heartbeats, entries, and who holds what.

Tags 1 to 19 and 60 to 63 of the peers' protocol belong to this module; the node makes one union
of all modules' messages. A message is the array ``[tag, field, ...]`` in deterministic CBOR.

Rule: every field is bounded here, by shape; what a bounded message may *cost* is bounded in
``admission.py``. Byte-exact: ``spec/gossip.md``.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, ENTRY_BYTES_MAX, FRAME_BYTES_MAX
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, TimeMs, Wire

PLACES: Final = 2
"""The channel version from which on logs may be told by their places (``places.py``)."""

HEADS_MAX: Final = 16
"""Ledgers whose height one ping tells; a node follows its mesh, its county and a few more."""

HEALTH_MAX: Final = 7
"""Steps of a node's own doubt (memberlist, Lifeguard); each lengthens its patience once more."""

HAVE_LOGS_MAX: Final = 512
"""Lanes in one ``Have``: 31 kB, an eighth of the control queue."""

PAGE_LOGS_MAX: Final = 1_024
"""Lanes in one page of a frontier: 63 kB."""

WANT_RANGES_MAX: Final = 64
"""Lanes asked for at once: many logs that lack one entry each must not cost a trip each."""

BUCKETS: Final = 256
"""A frontier is hashed by the first byte of the author's key."""

BUCKET_PREFIX_BYTES: Final = 16
"""Of each bucket's digest in ``RequestFrontier``: 2^64 work for a collision."""

SET_NAME_BYTES: Final = 16
"""Of the digest of a lane set: as much work."""

GROUP_LOGS: Final = 32
"""Lanes that are named together: one that a peer does not know costs it the marks of so many."""

GROUPS_MAX: Final = PAGE_LOGS_MAX // GROUP_LOGS

_MARK_BYTES_MAX = 1 + 34 + 17 + 9
assert PAGE_LOGS_MAX * (_MARK_BYTES_MAX + 9) < FRAME_BYTES_MAX  # named, and by place
assert BUCKETS * BUCKET_PREFIX_BYTES + 64 < FRAME_BYTES_MAX

RawEntry = Annotated[bytes, msgspec.Meta(min_length=1, max_length=ENTRY_BYTES_MAX)]
RawEntries = Annotated[tuple[RawEntry, ...], msgspec.Meta(max_length=BATCH_ENTRIES_MAX)]


class Head(Wire):
    """The last final height of one ledger, as its teller knows it."""

    ledger: Bytes32
    height: NonNegativeInt


NextSeq = Annotated[int, msgspec.Meta(ge=1, le=2**53)]


class Mark(Wire):
    """How far one author log is durable at the teller: all below ``next_seq``."""

    author: Bytes32
    incarnation: Bytes16
    next_seq: NextSeq

    @property
    def log_key(self) -> LogKey:
        """Which author log."""
        return LogKey(self.author, self.incarnation)


def mark(log_key: LogKey, next_seq: int) -> Mark:
    """The ``Mark`` of ``log_key``."""
    return Mark(log_key.author, log_key.incarnation, next_seq)


class LogRange(Wire):
    """Entries ``start <= seq < end`` of one author log."""

    author: Bytes32
    incarnation: Bytes16
    start: NonNegativeInt
    end: NonNegativeInt

    @property
    def log_key(self) -> LogKey:
        """Which author log."""
        return LogKey(self.author, self.incarnation)


NextSeqs = Annotated[tuple[NextSeq, ...], msgspec.Meta(max_length=PAGE_LOGS_MAX)]
BatchBytes = Annotated[int, msgspec.Meta(ge=1, le=BATCH_BYTES_MAX)]
LogRanges = Annotated[tuple[LogRange, ...], msgspec.Meta(min_length=1, max_length=WANT_RANGES_MAX)]
Counts = Annotated[
    tuple[Annotated[int, msgspec.Meta(ge=0, le=BATCH_ENTRIES_MAX)], ...],
    msgspec.Meta(max_length=WANT_RANGES_MAX),
]


class Ping(Wire, tag=1):
    """I live; this is the digest of all that I hold. Answered by ``Pong``."""

    seq: NonNegativeInt
    frontier: Bytes32
    hlc: Annotated[int, msgspec.Meta(ge=0, le=2**62)]
    wall: TimeMs
    health: Annotated[int, msgspec.Meta(ge=0, le=HEALTH_MAX)]
    heads: Annotated[tuple[Head, ...], msgspec.Meta(max_length=HEADS_MAX)]


class Pong(Wire, tag=2):
    """I heard your ping."""

    seq: NonNegativeInt


AT_REST: Final = Pong(0)
"""Unasked, for pings count from 1: I live, and all is as my last ping said."""


class Push(Wire, tag=3):
    """Fresh entries of the sender's own log, oldest first."""

    entries: RawEntries


class Have(Wire, tag=4):
    """These lanes grew on my disk. Sent after the flush, before the next ``Ping``."""

    author_logs: Annotated[tuple[Mark, ...], msgspec.Meta(max_length=HAVE_LOGS_MAX)]


class HaveAt(Wire, tag=11):
    """As ``Have``, to a peer that holds the same lanes: by their places in that set."""

    author_logs: Annotated[
        bytes, msgspec.Meta(min_length=SET_NAME_BYTES, max_length=SET_NAME_BYTES)
    ]
    """The name of the set."""
    skips: Annotated[
        tuple[Annotated[int, msgspec.Meta(ge=0, lt=PAGE_LOGS_MAX)], ...],
        msgspec.Meta(max_length=PAGE_LOGS_MAX),
    ]
    """How many lanes did not grow, before each that did."""
    ends: NextSeqs
    """Where these now end."""


class RequestFrontier(Wire, tag=5):
    """Tell me what you hold, above lane ``after``, where it differs from ``known``."""

    request: NonNegativeInt
    known: Annotated[bytes, msgspec.Meta(max_length=BUCKETS * BUCKET_PREFIX_BYTES)]
    """Prefixes of the bucket digests that the asker expects, or empty: tell all."""
    after: Annotated[bytes, msgspec.Meta(max_length=48)]


class Frontier(Wire, tag=6):
    """One page of what I hold, in the order of lanes."""

    request: NonNegativeInt
    author_logs: Annotated[tuple[Mark, ...], msgspec.Meta(max_length=PAGE_LOGS_MAX)]
    more: bool
    """Whether lanes above the last one remain."""
    same: Annotated[bytes, msgspec.Meta(min_length=BUCKETS // 8, max_length=BUCKETS // 8)]
    """Bit ``b % 8`` of byte ``b // 8``: bucket ``b`` is as the asker expected; left out here."""


class RequestEnds(Wire, tag=10):
    """Tell me all that you hold, and where we know the same lanes their ends alone."""

    request: NonNegativeInt
    names: Annotated[
        bytes, msgspec.Meta(min_length=SET_NAME_BYTES, max_length=GROUPS_MAX * SET_NAME_BYTES)
    ]
    """Of my lanes, group by group; the groups are a power of two."""


class Ends(Wire, tag=9):
    """The answer to ``RequestEnds``, unless that takes pages: then it is a ``Frontier``."""

    request: NonNegativeInt
    same: Annotated[int, msgspec.Meta(ge=0, lt=2**GROUPS_MAX)]
    """Bit ``g``: I know just your lanes of group ``g``."""
    ends: NextSeqs
    """My next seqs of these, in the order of lanes."""
    author_logs: Annotated[tuple[Mark, ...], msgspec.Meta(max_length=PAGE_LOGS_MAX)]
    """All that I hold in the other groups."""


class Want(Wire, tag=7):
    """Send me these, oldest first, about ``bytes_max`` bytes at most."""

    request: NonNegativeInt
    bytes_max: BatchBytes
    ranges: LogRanges


class Entries(Wire, tag=8):
    """The answer to ``Want``: for each range considered, how many of ``entries`` are its."""

    request: NonNegativeInt
    counts: Counts
    """Zero: the sender holds nothing of that range. Ranges beyond these were not reached."""
    entries: RawEntries


class More(Wire, tag=60):
    """Go on with the answer to ``Want``: its part number ``part``, about ``bytes_max`` bytes."""

    request: NonNegativeInt
    part: Annotated[int, msgspec.Meta(ge=1, le=2**32)]
    bytes_max: BatchBytes


class Part(Wire, tag=61):
    """The answer to ``More``, as ``Entries``; its first count is of the range where it went on."""

    request: NonNegativeInt
    part: Annotated[int, msgspec.Meta(ge=1, le=2**32)]
    counts: Counts
    """Empty: there was nothing left to answer."""
    entries: RawEntries


class Slice(Wire, tag=62):
    """In place of ``Entries`` or ``Part``: bytes of one entry that is longer than was asked for."""

    request: NonNegativeInt
    part: Annotated[int, msgspec.Meta(ge=0, le=2**32)]
    author: Bytes32
    incarnation: Bytes16
    seq: NonNegativeInt
    size: Annotated[int, msgspec.Meta(ge=1, le=ENTRY_BYTES_MAX)]
    """Of the whole entry."""
    offset: Annotated[int, msgspec.Meta(ge=0, lt=ENTRY_BYTES_MAX)]
    data: Annotated[bytes, msgspec.Meta(min_length=1, max_length=ENTRY_BYTES_MAX)]

    @property
    def log_key(self) -> LogKey:
        """Which author log."""
        return LogKey(self.author, self.incarnation)


class Resume(Wire, tag=63):
    """As ``Want``; of the first entry the asker already has the first ``offset`` bytes."""

    request: NonNegativeInt
    bytes_max: BatchBytes
    offset: Annotated[int, msgspec.Meta(ge=1, lt=ENTRY_BYTES_MAX)]
    ranges: LogRanges


GossipMessage: TypeAlias = (
    Ping
    | Pong
    | Push
    | Have
    | HaveAt
    | RequestEnds
    | RequestFrontier
    | Frontier
    | Ends
    | Want
    | Entries
    | More
    | Part
    | Slice
    | Resume
)
