"""Raft with one mistake each, made in the real classes for the length of a run.

Each is a known mistake of real implementations; sections are those of the Raft paper.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import msgspec

from p2pmed.consensus.interface import ReadAt
from p2pmed.consensus.raft import replica as replica_module
from p2pmed.consensus.raft.desk import Desk
from p2pmed.consensus.raft.election import Election
from p2pmed.consensus.raft.engine import RaftEngine
from p2pmed.consensus.raft.finality import Finality
from p2pmed.consensus.raft.follower import Following
from p2pmed.consensus.raft.leadership import Leadership
from p2pmed.consensus.raft.linearizable_reads import Reading
from p2pmed.consensus.raft.log import FloorRow, Log
from p2pmed.consensus.raft.messages import Append
from p2pmed.consensus.raft.replica import Replica
from p2pmed.consensus.raft.rows import BallotRow
from p2pmed.quorum.certificate import Epoch
from p2pmed.testing.defect_patches import (
    Defects,
    patch_around,
    patch_instead,
    patch_to_skip,
    set_to,
)

RAFT: Final = Defects(engine="raft", found_within=100)


@RAFT.add("raft: vote not persisted", "votedFor is durable (figure 2)", "PySyncObj#201", "one vote")
@patch_instead(replica_module, "BallotRow")
def _vote_not_kept(*, version: int, term: int, voted_for: int | None) -> BallotRow:
    return BallotRow(version=version, term=term, voted_for=None)


@RAFT.add(
    "raft: term not persisted", "currentTerm is durable (figure 2)", "PySyncObj#84", "one vote"
)
@patch_instead(Replica, "adopt")
def _term_not_kept(self: Replica, term: int, voted_for: int | None) -> None:
    self.term, self.voted_for = term, voted_for


@RAFT.add("raft: two votes in a term", "one vote a term (5.2)", "figure 2", "one vote")
@patch_around(Election, "on_request_vote")
def _two_votes(real: Any, self: Election, request: Any, validator_index: int) -> None:
    """A vote is given to whoever asks, in one term."""
    r = self._replica
    if request.term == r.term and r.voted_for not in (None, r.seat):
        r.voted_for = None
    real(self, request, validator_index)


@RAFT.add(
    "raft: pre-vote moves the term",
    "a pre-vote changes nothing (thesis, 9.6)",
    "tikv#3270",
    "progress",
)
@patch_around(Election, "on_request_pre_vote")
def _pre_vote_moves(real: Any, self: Election, request: Any, validator_index: int) -> None:
    if request.term > self._replica.term:
        self._replica.follow(request.term, None)
    real(self, request, validator_index)


@RAFT.add(
    "raft: no step down",
    "a leader of a past term follows (5.1)",
    "hashicorp/raft#605",
    "progress",
    set_to(Leadership, "check_quorum", lambda self: self._arm_quorum() is None),
)
@patch_around(RaftEngine, "_is_timely")
def _no_step_down(real: Any, self: RaftEngine, message: Any, validator_index: int) -> Any:
    """A leader goes on whoever leads a later term."""
    if self._leadership is not None and getattr(message, "term", 0) > self._replica.term:
        return False
    return real(self, message, validator_index)


@RAFT.add(
    "raft: terms unchecked",
    "messages of past terms are refused (5.1)",
    "figure 2",
    "election safety",
)
@patch_around(RaftEngine, "_is_timely")
def _terms_unchecked(real: Any, self: RaftEngine, message: Any, validator_index: int) -> bool:
    """Messages of past terms are read like new ones."""
    real(self, message, validator_index)
    return True


@patch_around(RaftEngine, "_is_timely")
def _stale_leader_heard_is_timely(
    real: Any, self: RaftEngine, message: Any, validator_index: int
) -> bool:
    stale = isinstance(message, Append) and message.term < self._replica.term
    return stale or real(self, message, validator_index)


@RAFT.add(
    "raft: stale leader heard",
    "entries of a past term are refused (5.1)",
    "canonical/raft#279",
    "state machine safety",
    _stale_leader_heard_is_timely,
)
@patch_instead(Following, "_accept_leader")
def _stale_leader_heard(self: Following, message: Any, validator_index: int, *, idle: bool) -> bool:
    """Entries of a past leader are taken."""
    r = self._replica
    r.follow(max(r.term, message.term), r.leader if message.term < r.term else validator_index)
    r.note_leader(idle=idle)
    return True


@RAFT.add(
    "raft: no empty entry",
    "a leader begins with an entry of its own (8)",
    "nats-server#7955",
    "progress",
)
@patch_around(Leadership, "__init__")
def _silent_empty(real: Any, self: Leadership, replica: Replica) -> None:
    """A new leader appends nothing of its own term."""
    append = replica.append
    replica.append = lambda slot: None  # type: ignore[method-assign]
    real(self, replica)
    replica.append = append  # type: ignore[method-assign]


@RAFT.add(
    "raft: read without a quorum", "a read asks a quorum first (thesis, 6.4)", "etcd#741", "reads"
)
@patch_instead(Reading, "ask")
def _read_at_once(self: Reading, token: int) -> None:
    """A leader answers a read without asking whether it still leads."""
    self._replica.desk.answer(ReadAt(token, self._replica.finality.height))


RAFT.add(
    "raft: no election restriction",
    "a vote goes to a log as complete as ours (5.4.1)",
    "etcd: raft_paper_test",
    "leader completeness",
    patch_to_skip(Log, "is_behind", answer=True),
)
RAFT.add(
    "raft: vote sent before fsync",
    "a vote is durable before it is sent",
    "PySyncObj#84",
    "disk before wire",
    set_to(Desk, "promise", lambda self, effect: self._sends.append(effect)),
)
RAFT.add(
    "raft: majority of half",
    "a majority is more than half",
    "5.2",
    "certificates",
    set_to(Epoch, "quorum", property(lambda self: max(1, len(self.validators) // 2))),
)
RAFT.add(
    "raft: election timer not reset",
    "a heartbeat holds elections off (5.2)",
    "figure 2",
    "progress",
    patch_to_skip(Replica, "note_leader"),
)


# --- mistakes in the log and its finality ---------------------------------------------------


@RAFT.add(
    "raft: acknowledged before fsync",
    "entries are durable before they are answered",
    "PySyncObj#84",
    "disk before wire",
)
@patch_around(Replica, "append")
def _answer_early(real: Any, self: Replica, slot: Any) -> None:
    real(self, slot)
    self.durable = self.log.last_index


@RAFT.add(
    "raft: leader counts itself early",
    "the leader's copy counts after its flush",
    "thesis, 10.2.1",
    "quorum of disks",
)
@patch_instead(Leadership, "count")
def _leader_counts_early(self: Leadership) -> None:
    r = self._replica
    others = (p.match for p in self.progress.values())
    matches = sorted([r.log.last_index, *others], reverse=True)
    index = matches[r.epoch.quorum - 1]
    if index > r.commit and r.log.term_at(index) == r.term:
        r.commit_to(index)


@RAFT.add(
    "raft: old terms counted",
    "only own-term entries commit by counting (5.4.2)",
    "PySyncObj#169",
    "state machine safety",
    found_within=400,
)
@patch_instead(Leadership, "count")
def _old_terms_counted(self: Leadership) -> None:
    r = self._replica
    matches = sorted([r.durable, *(p.match for p in self.progress.values())], reverse=True)
    r.commit_to(matches[r.epoch.quorum - 1])


@RAFT.add(
    "raft: inherited block attested",
    "an old block is signed when committed",
    "figure 8",
    "agreement",
    found_within=400,
)
@patch_around(Finality, "sign")
def _inherited_attested(
    real: Any, self: Finality, log: Log, *, above: int, durable: int, commit: int, term: int
) -> Any:
    covered = durable if log.term_at(durable) == term else commit
    return real(self, log, above=above, durable=durable, commit=covered, term=term)


@patch_around(Finality, "sign")
def _attested_unflushed_sign(
    real: Any, self: Finality, log: Log, *, above: int, durable: int, commit: int, term: int
) -> Any:
    return real(self, log, above=above, durable=log.last_index, commit=commit, term=term)


@RAFT.add(
    "raft: attested before fsync",
    "who attests has it on the disk",
    "raft.md",
    "quorum of disks",
    _attested_unflushed_sign,
)
@patch_around(Finality, "check")
def _attested_unflushed(real: Any, self: Finality, log: Log, durable: int) -> Any:
    return real(self, log, log.last_index)


@RAFT.add(
    "raft: commit beyond the match",
    "commit only what was compared (5.3)",
    "nats-server#7955",
    "state machine safety",
)
@patch_around(Following, "on_append")
def _commit_beyond_match(real: Any, self: Following, message: Any, validator_index: int) -> None:
    real(self, message, validator_index)
    if self._replica.leader == validator_index:
        self._replica.commit_to(message.commit)


@RAFT.add(
    "raft: commit index backwards", "commitIndex rises (figure 2)", "PySyncObj#166", "monotone"
)
@patch_instead(Replica, "commit_to")
def _commit_backwards(self: Replica, index: int) -> None:
    self.commit = min(index, self.log.last_index)


@RAFT.add(
    "raft: previous entry not compared",
    "the entry before must match (5.3)",
    "figure 2",
    "log matching",
)
@patch_around(Following, "on_append")
def _prev_not_compared(real: Any, self: Following, message: Any, validator_index: int) -> None:
    term = self._replica.log.term_at(message.prev_index)
    if term is not None:
        message = msgspec.structs.replace(message, prev_term=term)
    real(self, message, validator_index)


@RAFT.add(
    "raft: agreeing entries cut", "only a conflict cuts the log (5.3)", "figure 2", "monotone"
)
@patch_around(Following, "on_append")
def _cut_always(real: Any, self: Following, message: Any, validator_index: int) -> None:
    """An append cuts what stands behind it, even if it says the same."""
    r = self._replica
    start = message.prev_index + 1
    known = r.log.floor.index < start <= r.log.last_index
    if message.entries and r.term == message.term and known:
        r.commit = min(r.commit, start - 1)
        r.cut(start)
    real(self, message, validator_index)


@RAFT.add("raft: cut not stored", "a cut is durable like an entry", "PySyncObj#201", "no failure")
@patch_around(Desk, "stage")
def _cut_not_stored(real: Any, self: Desk, key: bytes, value: bytes | None) -> None:
    if value is not None or key[13:14] != b"\x03":
        real(self, key, value)


@RAFT.add(
    "raft: floor without its term", "a snapshot keeps its last term (7)", "figure 12", "progress"
)
@patch_around(Log, "raise_floor")
def _floor_without_term(real: Any, self: Log, index: int) -> None:
    real(self, index)
    self.floor = msgspec.structs.replace(self.floor, term=0)


@RAFT.add(
    "raft: floor without blocks",
    "a floor is taken once its blocks are decided",
    "raft.md",
    "progress",
)
@patch_around(Following, "settle_floor")
def _floor_without_blocks(real: Any, self: Following) -> None:
    r, offer = self._replica, self._floor
    if offer is None or r.finality.height >= offer.height:
        real(self)
        return
    r.stand_on(
        FloorRow(
            version=1,
            index=offer.index,
            term=offer.index_term,
            height=offer.height,
            digest=offer.digest,
        )
    )
    self._floor = None


@RAFT.add(
    "raft: stale attestation counted",
    "a signature counts for what it signed",
    "Rustchain#2256",
    "certificates",
    found_within=400,
)
@patch_instead(Finality, "count")
def _stale_attested(self: Finality, log: Log, validator_index: int, attests: Sequence[Any]) -> None:
    """Whatever a member attested at a height counts for the block that is there now."""
    for attest in attests:
        tally = self._tally(log, attest.height) if attest.height > self.height else None
        if tally is not None and tally.certificate is None:
            tally.votes.setdefault(validator_index, attest.signature)


@RAFT.add("raft: decided unchecked", "only what is valid is decided", "raft.md", "exactly once")
@patch_instead(Finality, "check")
def _undecided_checks(self: Finality, log: Log, durable: int) -> bool:
    heights = (h for h, i in log._index_of_height.items() if i <= durable)
    self.checked = max([self.checked, *heights])
    return False


RAFT.add(
    "raft: attestations said once",
    "what may be lost is said again",
    "dbft#17",
    "progress",
    patch_to_skip(Finality, "mine", ()),
)
RAFT.add(
    "raft: certificate said once",
    "what may be lost is said again",
    "dbft#17",
    "progress",
    patch_to_skip(Leadership, "tell_certificate"),
    patch_to_skip(RaftEngine, "_tell_certificate"),
)
