"""What a block carries: the tips of author logs, and roots over what they newly order.

``Block.content`` is ``[Summary, tips, next epoch]``; the header's ``content`` is the hash of the
encoded ``Summary``, which holds a Merkle root over the tips. So a header with its summary is a
light proof, and the tips may be fetched apart. A block that ends its epoch (a *seal*) carries
the next one, whose hash is in its summary: who follows epochs needs header, summary, epoch and
certificate, never bodies. Byte-exact: ``spec/block.md``.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Annotated, Final

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX, BLOCK_ENTRIES_MAX, BLOCK_TIPS_MAX
from p2pmed.quorum.certificate import Epoch, epoch_digest
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.hashing import hash_bytes

_EFFECTS: Final = b"\xff"
"""Begins content that has effects attached; no CBOR item begins so."""
_IN_FLIGHT: Final = 4
"""Blocks whose parts stay decoded and hashed: building, checking and deciding each ask for them."""


class Tip(Wire):
    """The last entry of one author log that the block orders."""

    author: Bytes32
    incarnation: Bytes16
    seq: NonNegativeInt
    id: Bytes32

    @property
    def log_key(self) -> LogKey:
        """Which log."""
        return LogKey(self.author, self.incarnation)


class Summary(Wire):
    """What the header commits to."""

    version: Annotated[int, msgspec.Meta(ge=1, le=1)]
    clock: TimeMs
    """The proposer's wall clock."""
    time: TimeMs
    """Block time: above the parent's, and at least the median of the validators' readings."""
    tips: Bytes32
    """Merkle root over the encoded tips."""
    entries: Bytes32
    """Merkle root over the ids newly ordered, in their order."""
    count: Annotated[int, msgspec.Meta(ge=0, le=BLOCK_ENTRIES_MAX)]
    verdicts: Bytes32
    """Merkle root over ``verdict_leaf`` of each entry, in the same order."""
    state: Bytes32
    """Commitment to the whole state after this block."""
    next_epoch: Annotated[bytes, msgspec.Meta(max_length=32)] = b""
    """``epoch_digest`` of the next epoch if this block is the seal that ends its own (or an empty
    tail above the seal); empty otherwise."""


class BlockBody(Wire):
    """The content of a block."""

    summary: Summary
    tips: Annotated[tuple[Tip, ...], msgspec.Meta(max_length=BLOCK_TIPS_MAX)]
    next_epoch: Epoch | None = None
    """What ``summary.next_epoch`` is the hash of."""


class _Attached(Wire):
    content: bytes
    effects: tuple[tuple[Bytes32, bytes], ...]


def attach_effects(content: bytes, effects: Mapping[bytes, bytes]) -> bytes:
    """A block's content as it is proposed, with what the proposer's commands did.

    No hash covers the effects: the state root shows whether they are the right ones.
    """
    if not effects:
        return content
    return _EFFECTS + codec.encode(_Attached(content, tuple(effects.items())))


@lru_cache(_IN_FLIGHT)
def detach_effects(raw: bytes) -> tuple[bytes, Mapping[bytes, bytes]]:
    """The content as it is stored, and the effects. Raises ``DecodeError``."""
    if not raw.startswith(_EFFECTS):
        return raw, {}
    attached = codec.decode(raw[1:], _Attached, limit=BLOCK_CONTENT_BYTES_MAX)
    return attached.content, dict(attached.effects)


@lru_cache(_IN_FLIGHT)
def content_hash(summary: Summary) -> bytes:
    """What a header's ``content`` must be."""
    return hash_bytes(codec.encode(summary))


def tips_root(tips: Sequence[Tip]) -> bytes:
    """Merkle root over the tips."""
    return _tips_root(tuple(tips))


@lru_cache(_IN_FLIGHT)
def _tips_root(tips: tuple[Tip, ...]) -> bytes:
    return merkle_root([codec.encode(tip) for tip in tips])


def verdict_leaf(entry_id: bytes, verdict: Verdict) -> bytes:
    """One entry's verdict as a Merkle leaf."""
    return entry_id + verdict.other.ljust(32, b"\x00") + verdict.code.encode("ascii")


def decode_block_body(raw: bytes, *, limit: int) -> BlockBody:
    """The content of a block; tips must stand in the order of their logs.

    Raises ``DecodeError``.
    """
    body = codec.decode_cached(raw, BlockBody, limit=limit)
    named = b"" if body.next_epoch is None else epoch_digest(body.next_epoch)
    if named != body.summary.next_epoch:
        raise DecodeError("Body: the next epoch is not the one whose hash the summary names")
    author_logs = [tip.log_key for tip in body.tips]
    if any(author_logs[i] >= author_logs[i + 1] for i in range(len(author_logs) - 1)):
        raise DecodeError("Body: tips that are not in the order of their logs")
    return body


def order_entries(entries: Iterable[Entry]) -> list[Entry]:
    """Topological by ``prev`` and ``refs``, ties by id: the order inside a block.

    A cycle cannot be made (ids are hashes), and references outside ``entries`` do not count.
    """
    by_id = {entry.id: entry for entry in entries}
    if len(by_id) < 2:
        return list(by_id.values())
    waiting: dict[bytes, int] = {}
    followers: dict[bytes, list[bytes]] = {}
    for entry in by_id.values():
        prev, refs = entry.envelope.prev, entry.envelope.refs
        needed = 0
        for name in dict.fromkeys((prev, *refs)) if refs else (prev,):
            if name in by_id:
                needed += 1
                followers.setdefault(name, []).append(entry.id)
        waiting[entry.id] = needed
    ready = [name for name, count in waiting.items() if count == 0]
    heapq.heapify(ready)
    ordered = []
    while ready:
        name = heapq.heappop(ready)
        ordered.append(by_id[name])
        for follower in followers.get(name, ()):
            waiting[follower] -= 1
            if waiting[follower] == 0:
                heapq.heappush(ready, follower)
    return ordered
