"""Who leads: pre-vote, vote, loyalty (Raft, 5.2 and 5.4.1; thesis, 9.6 and 4.2.3).

Rules:

* one vote a term, durable before it is sent; an own candidacy is such a vote;
* a vote goes only to a log at least as up to date as ours;
* a pre-vote changes nothing at the one who answers: no term, no vote, no timer;
* while the leader is heard, its followers refuse everybody but the leader itself: a leader
  that restarted asks for votes like anybody and must not wait for its own shadow;
* who has forgotten promises (``Replica.lost``) neither votes nor campaigns, nor answers
  appends: every quorum is of members that remember, so that two share one that does.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from p2pmed.consensus.raft.bounds import HEARTBEAT_MS
from p2pmed.consensus.raft.messages import PreVote, RequestPreVote, RequestVote, TimeoutNow, Vote
from p2pmed.consensus.raft.replica import Handler, Replica, Role


class Election:
    """Asks for votes, and answers who asks."""

    def __init__(self, replica: Replica, elected: Callable[[], None]) -> None:
        self._replica = replica
        self._elected = elected
        self._votes: set[int] = set()
        """Seats that granted; only ever counted."""

    @property
    def handlers(self) -> dict[type[Any], Handler]:
        """Who answers which message."""
        return {
            RequestPreVote: self.on_request_pre_vote,
            PreVote: self.on_pre_vote,
            RequestVote: self.on_request_vote,
            Vote: self.on_vote,
            TimeoutNow: self.on_timeout_now,
        }

    def timeout(self) -> None:
        """No leader was heard for an election timeout."""
        r = self._replica
        r.leader = None
        r.beat_ms = HEARTBEAT_MS
        r.arm_election()
        if r.lost:
            return
        r.role = Role.PRE_CANDIDATE
        self._votes = {r.seat}
        last_index, last_term = r.log.last_index, r.log.last_term
        r.broadcast(
            RequestPreVote(mesh=r.mesh, term=r.term + 1, last_index=last_index, last_term=last_term)
        )
        self._tally()

    def _campaign(self, *, forced: bool) -> None:
        r = self._replica
        r.role = Role.CANDIDATE
        r.leader = None
        r.adopt(r.term + 1, r.seat)
        r.arm_election()
        self._votes = set()
        r.promise_all(
            RequestVote(
                mesh=r.mesh,
                term=r.term,
                last_index=r.log.last_index,
                last_term=r.log.last_term,
                forced=forced,
            )
        )

    def flushed(self) -> None:
        """A flush came back: our own vote counts from when it is durable."""
        r = self._replica
        if r.role is Role.CANDIDATE and not r.desk.ballot_waits:
            self._votes.add(r.seat)
            self._tally()

    def _tally(self) -> None:
        r = self._replica
        if len(self._votes) < r.epoch.quorum:
            return
        if r.role is Role.PRE_CANDIDATE:
            self._campaign(forced=False)
        else:
            self._elected()

    # --- what others ask ------------------------------------------------------------------

    def _is_loyal(self, requester: int) -> bool:
        r = self._replica
        if r.role is Role.LEADER:
            return True
        return r.leader is not None and r.leader != requester and r.now < r.loyal_until

    def on_request_pre_vote(self, request: RequestPreVote, validator_index: int) -> None:
        """Say whether we would vote; change nothing."""
        r = self._replica
        granted = (
            request.term > r.term
            and not r.lost
            and not self._is_loyal(validator_index)
            and r.log.is_behind(request.last_index, request.last_term)
        )
        term = request.term if granted else r.term
        r.send(validator_index, PreVote(mesh=r.mesh, term=term, granted=granted))

    def on_request_vote(self, request: RequestVote, validator_index: int) -> None:
        """Grant at most one vote a term (Raft, 5.2 and 5.4.1)."""
        r = self._replica
        if request.term > r.term:
            if self._is_loyal(validator_index) and not request.forced:
                return  # not even its term: it must not unseat a leader that is heard
            r.follow(request.term, None)
        free = r.voted_for in (None, validator_index)  # a candidate voted for itself
        granted = (
            request.term == r.term
            and free
            and not r.lost
            and r.leader is None
            and r.log.is_behind(request.last_index, request.last_term)
        )
        if not granted:
            r.send(validator_index, Vote(mesh=r.mesh, term=r.term, granted=False))
            return
        if r.voted_for is None:
            r.adopt(r.term, validator_index)
        r.role = Role.FOLLOWER  # it may have asked for pre-votes itself
        r.arm_election()
        # A vote that can be forgotten can be cast twice: disk, then wire.
        r.promise(validator_index, Vote(mesh=r.mesh, term=r.term, granted=True))

    # --- what others answer ---------------------------------------------------------------

    def on_pre_vote(self, vote: PreVote, validator_index: int) -> None:
        """Count a pre-vote; a refusal may teach a term, and nothing else."""
        r = self._replica
        if not vote.granted:
            if vote.term > r.term:
                r.follow(vote.term, None)
        elif r.role is Role.PRE_CANDIDATE and vote.term == r.term + 1:
            self._votes.add(validator_index)
            self._tally()

    def on_vote(self, vote: Vote, validator_index: int) -> None:
        """Count a vote of this term."""
        r = self._replica
        if vote.granted and r.role is Role.CANDIDATE:
            self._votes.add(validator_index)
            self._tally()

    def on_timeout_now(self, message: TimeoutNow, validator_index: int) -> None:
        """The leader hands over: campaign without asking first."""
        r = self._replica
        if r.role is Role.FOLLOWER and r.leader == validator_index and not r.lost:
            self._campaign(forced=True)
