"""Store the application's snapshots, and collect the signatures that let peers trust them.

Under Raft a snapshot replaces the log at once. Under BFT a peer believes it only if a
quorum of its epoch signed the same head, so the log is kept until they have (PBFT's stable
checkpoint). One more than may be faulty would not do: they may be removed and keep their secrets.
Members that never agree on a snapshot lose space, but no data.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from p2pmed.consensus.group.formats import (
    PART_BYTES,
    SNAPSHOT_ROW,
    STATE_ROW,
    VOTES_MAX,
    SignedSnapshot,
    SnapshotHead,
    decode_row,
    encode,
)
from p2pmed.consensus.group.identity import MemberSigner
from p2pmed.consensus.group.log import CommandLog
from p2pmed.consensus.group.output import ReadyBuffer
from p2pmed.consensus.group.rosters import RosterChain
from p2pmed.errors import StorageError
from p2pmed.values import Redacted, field
from p2pmed.wire import cose
from p2pmed.wire.hashing import hash_bytes, labelled_digest


class HeldSnapshot(Redacted):
    """A snapshot in memory: the application's state, with its metadata and signatures."""

    signed: SignedSnapshot
    state: bytes
    digest: bytes
    """The digest of the snapshot's head."""
    vote: bytes
    """This member's signature; empty under Raft."""
    hashes: list[bytes] = field(default_factory=list)
    """The hashes of the state's parts, once a peer has asked for them."""

    def part_hashes(self) -> tuple[bytes, ...]:
        """The hash of each part of the state."""
        if not self.hashes:
            starts = range(0, len(self.state), PART_BYTES)
            self.hashes.extend(hash_bytes(self.state[at : at + PART_BYTES]) for at in starts)
        return tuple(self.hashes)

    def part(self, number: int, name: bytes) -> bytes:
        """Return chunk ``number`` of the snapshot if its hash is ``name``, else empty bytes."""
        content = self.state[number * PART_BYTES : (number + 1) * PART_BYTES]
        return content if hash_bytes(content) == name else b""


def _head_digest(head: SnapshotHead) -> bytes:
    return labelled_digest("consensus state", encode(head))  # the base's digest names the group


class SnapshotStore:
    """Holds the current state snapshot, and newer ones until enough members have signed them."""

    def __init__(
        self, log: CommandLog, rosters: RosterChain, signer: MemberSigner, out: ReadyBuffer
    ) -> None:
        self._log, self._rosters, self._signer, self._out = log, rosters, signer, out
        self.stable: HeldSnapshot | None = None
        self._candidates: list[HeldSnapshot] = []
        self._votes: dict[bytes, dict[bytes, bytes]] = {}
        """By key and digest: the signatures in each member's last heartbeat, not yet checked."""

    @property
    def index(self) -> int:
        """Number of the last command in the stored snapshot."""
        return 0 if self.stable is None else self.stable.signed.head.index

    @property
    def votes(self) -> tuple[tuple[bytes, bytes], ...]:
        """This member's signatures of its snapshots, which are sent in its heartbeats."""
        held = (self.stable, *self._candidates)
        return tuple((each.digest, each.vote) for each in held if each is not None and each.vote)

    def load(self, stored: Mapping[bytes, bytes]) -> None:
        """Start the log from the stored snapshot, if there is one. Raises ``StorageError``."""
        if SNAPSHOT_ROW in stored:
            signed, state = decode_row(stored[SNAPSHOT_ROW], SignedSnapshot), stored.get(STATE_ROW)
            if state is None or hash_bytes(state) != signed.head.state:
                raise StorageError("the stored snapshot is lost or damaged")
            self._start_from(signed, state)

    def add(self, index: int, state: bytes) -> None:
        """Record the program's state after command ``index`` as a candidate snapshot."""
        if index > self.index:
            held = self._hold(SignedSnapshot(self._log.head_at(index, state), {}), state)
            others = [each for each in self._candidates if each.signed.head.index != index]
            self._candidates = [*others, held][1 - VOTES_MAX :]
            self._votes[self._signer.key] = dict(self.votes)
            self._settle()

    def receive(self, key: bytes, votes: Sequence[tuple[bytes, bytes]]) -> None:
        """Record the snapshot signatures in a member's heartbeat."""
        self._votes[key] = dict(votes)
        self._settle()

    def is_proven(self, signed: SignedSnapshot) -> bool:
        """Whether a peer's snapshot has enough valid signatures to be trusted."""
        head = signed.head
        if head.base.epoch >= len(self._rosters.epochs):
            return False
        return self._enough(head, _head_digest(head), signed.signatures) is not None

    def install(self, signed: SignedSnapshot, state: bytes) -> None:
        """Replace the log by a peer's proven snapshot."""
        self._candidates = []
        self._start_from(signed, state)
        self._store(signed, state)

    def _enough(
        self, head: SnapshotHead, name: bytes, signatures: Mapping[bytes, bytes]
    ) -> dict[bytes, bytes] | None:
        """The valid signatures, if they prove ``head``."""
        if not self._rosters.is_bft:
            return {}
        epoch = self._rosters.epochs[head.base.epoch]
        keys = [each.node for each in epoch.validators if each.node in signatures]
        if len(keys) < epoch.quorum:
            return None
        valid = {key: signatures[key] for key in keys if cose.verify(key, signatures[key], name)}
        return valid if len(valid) >= epoch.quorum else None

    def _settle(self) -> None:
        for held in reversed(self._candidates):
            head, name = held.signed.head, held.digest
            offered = {key: votes[name] for key, votes in self._votes.items() if name in votes}
            if (signatures := self._enough(head, name, offered)) is not None:
                signed = SignedSnapshot(head, signatures)
                self.stable = HeldSnapshot(signed, held.state, name, held.vote)
                self._candidates = [
                    each for each in self._candidates if each.signed.head.index > head.index
                ]
                self._log.compact(head)
                self._store(signed, held.state)
                return

    def _hold(self, signed: SignedSnapshot, state: bytes) -> HeldSnapshot:
        name = _head_digest(signed.head)
        vote = self._signer.sign(name) if self._rosters.is_bft else b""
        return HeldSnapshot(signed, state, name, vote)

    def _start_from(self, signed: SignedSnapshot, state: bytes) -> None:
        self.stable = self._hold(signed, state)
        self._log.reset(signed.head)
        self._out.restore(signed.head.index, state)

    def _store(self, signed: SignedSnapshot, state: bytes) -> None:
        self._out.store[SNAPSHOT_ROW] = encode(signed)
        self._out.store[STATE_ROW] = state
