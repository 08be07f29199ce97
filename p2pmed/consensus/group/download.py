"""Download a snapshot from peers, for a consensus group's member that has fallen behind.

The outline is a whole ``SnapshotOffer``. Its head is proven before any part is fetched, and the
state is compared with that head at the end. An offer counts only from a member of the latest two
epochs: the secrets that signed an older snapshot may be in other hands by now.
It adapts ``SnapshotFetcher`` to a member's messages and format.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from p2pmed.consensus.group.formats import (
    PART_BYTES,
    SignedSnapshot,
    SnapshotOffer,
    SnapshotRequest,
    StatePart,
    StatePartRequest,
)
from p2pmed.consensus.group.log import CommandLog, ProvenRun
from p2pmed.consensus.group.output import ReadyBuffer
from p2pmed.consensus.group.rosters import RosterChain
from p2pmed.consensus.group.snapshots import SnapshotStore
from p2pmed.consensus.transfer import OutlinePage, PartRequest, SnapshotFetcher, TransferTimes
from p2pmed.engine import Instant
from p2pmed.errors import CredentialError, DecodeError
from p2pmed.wire.hashing import hash_bytes

TIMES: Final = TransferTimes(answer_ms=2_000, rest_ms=500, look_ms=0)
STALL_MS: Final = 8_000
"""Without a new part for this long the giver is replaced: no channel closes to say it is gone."""


class StateParts:
    """An in-memory store for the chunks of a snapshot that is being downloaded.

    It implements ``PartialSnapshot``.
    """

    def __init__(self) -> None:
        self.height = 0
        self.following: bytes | None = b""
        self.lacking: dict[bytes, bytes] = {}
        self.numbers: dict[bytes, int] = {}
        """A position in the state of each part in the outline."""
        self._outline: Sequence[bytes] = ()
        self._parts: dict[bytes, bytes] = {}

    @property
    def is_missing_any(self) -> bool:
        """Whether any chunk of the snapshot is still missing."""
        return bool(self.lacking)

    def begin(self, height: int) -> None:
        """Record the block height of the snapshot that is about to be downloaded."""
        self.height = height

    def tell(self, parts: Sequence[bytes], following: bytes) -> None:
        """Set the list of the snapshot's parts, and drop the parts that are not in it."""
        self._outline, self.following = parts, None
        self.numbers = {name: number for number, name in enumerate(parts)}
        self._parts = {name: self._parts[name] for name in parts if name in self._parts}
        self.lacking = {name: name for name in parts if name not in self._parts}

    def keep(self, name: bytes, raw: bytes) -> None:
        """Store a missing snapshot chunk. Raises ``DecodeError`` if its hash does not match."""
        if name in self.lacking:
            if not _has_hash(raw, name):
                raise DecodeError("a part of a state with another hash")
            self._parts[self.lacking.pop(name)] = raw

    def joined(self) -> bytes:
        """Concatenate the downloaded chunks into the snapshot's state. None may be missing."""
        return b"".join(self._parts[name] for name in self._outline)


def _has_hash(content: bytes, name: bytes) -> bool:
    return hash_bytes(content) == name


class SnapshotDownload:
    """One attempt to download from peers a snapshot that is newer than the local log."""

    def __init__(
        self,
        log: CommandLog,
        rosters: RosterChain,
        snapshots: SnapshotStore,
        out: ReadyBuffer,
        now: Instant,
    ) -> None:
        self._log, self._rosters, self._snapshots, self._out = log, rosters, snapshots, out
        self._parts = StateParts()
        self._fetcher = SnapshotFetcher[int, bytes](self._parts, TIMES)
        self._offer: tuple[SignedSnapshot, ProvenRun] | None = None
        self._stalls_at = now + STALL_MS

    def is_over(self, now: Instant) -> bool:
        """Whether to abandon the snapshot download, as the log has caught up or none is offered.

        An offer counts only if its snapshot is of use.
        """
        if self._offer is not None:
            return self._parts.height <= self._log.position.height
        return self._fetcher.is_vain or now >= self._stalls_at

    def add_peer(self, address: int) -> None:
        """Add a peer as a snapshot download source, if it is a current or recent group member."""
        if address not in self._fetcher and self._is_recent(address):
            self._fetcher.up(address)

    def _is_recent(self, address: int) -> bool:
        last = self._rosters.last_epoch_of(address)
        return last is not None and last >= self._rosters.latest.epoch - 1

    def prolong(self, address: int, until: int) -> None:
        """Wait for a peer whose offer or part is coming in slices."""
        if self._fetcher.prolong(address, until):
            self._stalls_at = max(self._stalls_at, until)

    def ask(self, now: Instant) -> None:
        """Send peers the requests for snapshot offers and chunks that are due."""
        if now >= self._stalls_at and self._fetcher.giver is not None:
            self._fetcher.down(self._fetcher.giver)
        for address, request in self._fetcher.requests(now):
            if isinstance(request, PartRequest):
                number = self._parts.numbers[request.name]
                self._out.post([address], StatePartRequest(number, request.name))
            else:
                self._out.post([address], SnapshotRequest())

    def take_offer(self, sender: int, offer: SnapshotOffer, now: Instant) -> None:
        """Begin to download the snapshot that a peer offers, if it is proven and newer."""
        signed, page = offer.signed, None
        run = self._verify(offer) if self._is_recent(sender) else []
        if signed is not None and run:
            page = OutlinePage(signed.head.base.height + 1, b"", offer.parts, b"")
        if self._fetcher.take_outline(sender, page, now) and signed is not None:
            self._offer, self._stalls_at = (signed, run), now + STALL_MS

    def _verify(self, offer: SnapshotOffer) -> ProvenRun:
        """The proven blocks that follow a useful snapshot; empty for any other offer."""
        if offer.signed is not None:
            head = offer.signed.head
            if (
                head.base.height >= self._log.position.height
                and len(offer.parts) == -(-head.size // PART_BYTES)
                and self._snapshots.is_proven(offer.signed)
            ):
                with suppress(CredentialError):
                    return self._log.verify(offer.blocks, head.base)[0]
        return []

    def take_part(self, sender: int, part: StatePart, now: Instant) -> None:
        """Store a snapshot chunk that a peer sent, even late, if the chunk is still missing.

        A repeated message must not cause a request.
        """
        if part.name not in self._parts.lacking:
            return
        try:
            if part.content:
                self._parts.keep(part.name, part.content)
                self._stalls_at = now + STALL_MS
            self._fetcher.take_part(sender, part.name, part.content, now)
        except DecodeError:
            self._fetcher.down(sender)

    def finish(self) -> tuple[SignedSnapshot, bytes, ProvenRun] | None:
        """Return the snapshot, its state and the later blocks, once all are here and verified."""
        if self._offer is None or self._parts.lacking:
            return None
        (signed, run), state = self._offer, self._parts.joined()
        if _has_hash(state, signed.head.state):
            return signed, state, run
        if (giver := self._fetcher.giver) is not None:
            self._fetcher.down(giver)
        self._fetcher.leave_giver()
        self._offer = None
        return None
