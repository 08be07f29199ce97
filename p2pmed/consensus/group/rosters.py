"""Track a consensus group's membership history, with a signed proof of each change.

As in a ledger (``spec/seats.md``), a change ends its epoch with a *seal*, and the next epoch has
an engine of its own. Proofs are never compacted: a newcomer trusts only the first keys.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from p2pmed.consensus.group.formats import (
    ADDRESS_MAX,
    ROSTER_ROWS,
    GroupRoster,
    RosterProof,
    decode_row,
    encode,
    row_key,
)
from p2pmed.consensus.group.output import ReadyBuffer
from p2pmed.consensus.proofs import check_seal
from p2pmed.errors import CredentialError
from p2pmed.limits import VALIDATORS_MAX
from p2pmed.quorum.certificate import Epoch, Validator
from p2pmed.wire.hashing import labelled_digest

ADDRESS_FAULT: Final = f"addresses are distinct numbers from 0 to {ADDRESS_MAX}"


def seal_hash(content: bytes, roster: GroupRoster) -> bytes:
    """Compute the content hash of an epoch's last block, which also covers the next member list."""
    return labelled_digest("consensus seal", content + encode(roster))


def roster_fault(roster: GroupRoster, before: GroupRoster) -> str:
    """Return why ``roster`` is not a valid next member list, or "" if it is valid."""
    members = roster.members + roster.learners
    earlier = {key: address for address, key in before.members + before.learners}
    if not 1 <= len(roster.members) <= VALIDATORS_MAX or len(roster.learners) > VALIDATORS_MAX:
        return f"a group has 1 to {VALIDATORS_MAX} members, and up to as many learners"
    if list(roster.pairs) != sorted(roster.pairs) or len(dict(members)) < len(members):
        return ADDRESS_FAULT
    return _key_fault(members, earlier)


def _key_fault(members: Sequence[tuple[int, bytes]], earlier: Mapping[bytes, int]) -> str:
    if len({key for _, key in members}) < len(members):
        return "two members have the same key"
    for address, key in members:
        if earlier.get(key, address) != address:
            return f"member {earlier[key]} keeps its address, and cannot become {address}"
    return ""


class RosterChain:
    """The verified member lists of all epochs, which may be ahead of the local log."""

    def __init__(
        self, group: bytes, keys: Sequence[bytes], *, is_bft: bool, out: ReadyBuffer
    ) -> None:
        self.group, self.is_bft, self._out = group, is_bft, out
        self.rosters: list[GroupRoster] = []
        self.epochs: list[Epoch] = []
        self.proofs: list[RosterProof] = []
        """``proofs[n]`` ends epoch ``n``."""
        self.members: dict[int, bytes] = {}
        """The latest roster, by address."""
        self.everyone: dict[int, bytes] = {}
        """Those with its learners."""
        self._last_epochs: dict[int, int] = {}
        self._note(GroupRoster(0, tuple(enumerate(keys))))

    @property
    def latest(self) -> GroupRoster:
        """The consensus group's newest verified member list."""
        return self.rosters[-1]

    def last_epoch_of(self, address: int) -> int | None:
        """The latest epoch that has a member or learner at ``address``."""
        return self._last_epochs.get(address)

    def epoch_of(self, roster: GroupRoster) -> Epoch:
        """Convert a member list to the ``Epoch`` that engines and certificates use."""
        return Epoch(
            ledger=self.group,
            number=roster.epoch,
            liars=(len(roster.members) - 1) // 3 if self.is_bft else 0,
            validators=tuple(Validator(node=key, vote_key=key) for _, key in roster.members),
        )

    def begun_at(self, number: int) -> int | None:
        """Return the height of an epoch's first block; ``None`` if unknown, and for epoch 0."""
        return self.proofs[number - 1].seal.height + 1 if 0 < number <= len(self.proofs) else None

    def is_removed(self, key: bytes) -> bool:
        """Whether ``key`` belongs to a former member that has been removed from the group."""
        pairs = (pair for roster in self.rosters for pair in roster.members + roster.learners)
        return key not in self.everyone.values() and any(key == each for _, each in pairs)

    def load(self, stored: Mapping[bytes, bytes]) -> None:
        """Load the proofs of past membership changes from storage. Raises ``StorageError``."""
        while (raw := stored.get(row_key(ROSTER_ROWS, len(self.rosters)))) is not None:
            self.proofs.append(decode_row(raw, RosterProof))
            self._note(self.proofs[-1].roster)

    def follow(self, proof: RosterProof) -> None:
        """Verify and store a peer's proof of the consensus group's next membership change.

        Raises ``CredentialError``.
        """
        if proof.roster.epoch == len(self.rosters):
            if proof.seal.content != seal_hash(proof.content, proof.roster):
                raise CredentialError("a roster that its seal does not name")
            following = self.epoch_of(proof.roster)
            check_seal(proof.seal, proof.tail, proof.certificate, self.epochs[-1], following)
            self.add(proof)

    def add(self, proof: RosterProof) -> None:
        """Store the verified proof of the next epoch's member list, unless that list is known."""
        if proof.roster.epoch == len(self.rosters):
            self._out.store[row_key(ROSTER_ROWS, proof.roster.epoch)] = encode(proof)
            self.proofs.append(proof)
            self._note(proof.roster)

    def _note(self, roster: GroupRoster) -> None:
        self.rosters.append(roster)
        self.members = dict(roster.members)
        self.everyone = dict(roster.members + roster.learners)
        self._last_epochs |= dict.fromkeys(self.everyone, roster.epoch)
        self.epochs.append(self.epoch_of(roster))
