"""Votes and certificates: ours, kept before they count; others', verified before they count.

Rules:

* R0: votes of views in ``low + 1 .. view + AHEAD_MAX``; one slot per signer, view and kind.
* Each signature is verified at most once: votes of a statement that is already certified are
  not verified at all, and signatures in a certificate that were counted as votes are known.
* What may still be signed says ``restraint``. R7: our own vote is sent, and counts, only
  once it is durable.

Two statements of one seat that no honest node makes become ``Evidence``; neither counts.

Rules:

* What counts is what was signed, durable or not: at most one notarize vote in a view, never
  both nullify and finalize.
* While ``muted`` nothing is signed. After a loss nothing is signed that a forgotten vote could
  contradict (``greeting``).
* Nothing is ever signed at or below ``UndecidedChain.low``.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from enum import Enum
from typing import Final

from p2pmed.consensus.bft.journal import Journal
from p2pmed.consensus.bft.live import UndecidedChain, drop_views
from p2pmed.consensus.bft.messages import VOTES_MAX, Certificates, Vote, Votes
from p2pmed.consensus.bft.outbox import Outbox
from p2pmed.consensus.bft.tally import Ballot, Tally
from p2pmed.consensus.interface import Block, Evidence, Signer, Store
from p2pmed.engine import Held
from p2pmed.errors import CredentialError, InvariantError
from p2pmed.quorum.certificate import (
    Certificate,
    Epoch,
    VerifySignature,
    VoteKind,
    check_certificate,
    make_certificate,
    vote_bytes,
)
from p2pmed.values import MutableStruct
from p2pmed.wire import codec

SKIP_MAX: Final = 6
"""Views of silent leaders that are given up in advance, with the vote in the view before.

Also how far a vote may lie above what its signer had proof of: R12 counts with it.
"""


class _Mine(MutableStruct):
    """What we signed in one view, durable or about to be."""

    notarize: bytes | None = None
    nullified: bool = False
    in_advance: bool = False
    """Nullified before the view came: its leader was silent."""
    finalize: bytes | None = None


_NOTHING: Final = _Mine()

AHEAD_MAX: Final = SKIP_MAX + 2
"""Votes and proposals are kept for this many views beyond the current one."""

REPEAT_FINALIZE_MAX: Final = 8
"""Finalize votes said again while stuck: those of the highest undecided views."""


class Outcome(Enum):
    """What became of a peer's vote."""

    TAKEN = "taken"
    REFUSED = "refused"
    REPEATED = "repeated"
    """Known, and said again: its sender may be stuck."""


class Ballots:
    """All voting above the floor, for one seat."""

    def __init__(
        self,
        *,
        epoch: Epoch,
        seat: int,
        signer: Signer,
        verify: VerifySignature,
        live: UndecidedChain,
        journal: Journal,
        outbox: Outbox,
        all_well: Callable[[], bool],
    ) -> None:
        self._all_well = all_well
        self._live = live
        self._mine: dict[int, _Mine] = {}
        self._abstain_until = 0
        self.view = live.floor + 1
        """The engine's current view: the middle of the window."""
        self.muted = False
        """Whether nothing may be signed yet (R11, R12)."""
        self._epoch, self._own_index, self._signer, self._verify = epoch, seat, signer, verify
        self._journal, self._outbox = journal, outbox
        self._tallies: dict[int, Tally] = {}
        self._held: Held[Vote] = Held()
        self._cast: list[Vote] = []
        self.durable: dict[tuple[int, VoteKind], Vote] = {}
        """Own votes that may be sent again."""
        self.to_finalize: dict[int, None] = {}
        """Notarized views on which we have not made up our mind."""

    def notarized_by_us(self, view: int) -> bytes | None:
        """Digest of the block that we voted to notarize."""
        mine = self._mine.get(view)
        return None if mine is None else mine.notarize

    def voted(self) -> int:
        """The highest view in which we signed anything, or may have and forgot.

        Who recovers beside us rests its bound on this: what we forgot must not look like
        nothing (R12, two seats one after the other).
        """
        return max(self._live.low, self._abstain_until - SKIP_MAX, max(self._mine, default=0))

    def knows(self, vote: Vote) -> bool:
        """Whether our own ``vote`` is one that we remember, or of a view that is over."""
        mine = self._mine.get(vote.view, _NOTHING)
        match VoteKind(vote.kind):
            case VoteKind.NOTARIZE:
                known = mine.notarize == vote.digest
            case VoteKind.NULLIFY:
                known = mine.nullified
            case VoteKind.FINALIZE:
                known = mine.finalize == vote.digest
        return known or vote.view <= self._live.low

    def finalized_by_us(self) -> list[int]:
        """Undecided views in which we voted to finalize."""
        return [view for view, mine in self._mine.items() if mine.finalize is not None]

    def abstain(self, view: int) -> None:
        """R12: a forgotten vote may be of any view up to ``view``, see ``greeting``.

        Up to ``SKIP_MAX`` views below it may be any vote; above that only one to nullify,
        beside which only a vote to finalize is false.
        """
        self._abstain_until = max(self._abstain_until, view)

    def vote_again(self) -> None:
        """People gave their word: what was forgotten is nowhere."""
        self._abstain_until = 0

    @property
    def abstains_for(self) -> int:
        """In how many views from the present one on nothing is signed; 0 if in none."""
        return max(0, self._abstain_until - SKIP_MAX - self.view + 1)

    def _free(self, view: int) -> bool:
        return not self.muted and view > max(self._live.low, self._abstain_until - SKIP_MAX)

    def may_notarize(self, view: int) -> bool:
        """R4: no notarize vote yet, and no vote to nullify but one given before the view came.

        That one only said that its leader was silent: beside it a vote to finalize is false, and
        no other. So whoever gave a leader up too early still helps it, once it speaks.
        """
        mine = self._mine.get(view, _NOTHING)
        gone = mine.nullified and not mine.in_advance
        return self._free(view) and mine.notarize is None and not gone

    def may_finalize(self, view: int) -> bool:
        """R5: no nullify and no finalize vote yet."""
        return self.may_nullify(view) and view > self._abstain_until

    def may_nullify(self, view: int) -> bool:
        """R6: no finalize vote, and not said before (ava-labs/Simplex#486)."""
        mine = self._mine.get(view, _NOTHING)
        return self._free(view) and mine.finalize is None and not mine.nullified

    def has_voted(self, view: int) -> bool:
        """Whether we notarized or nullified ``view``."""
        mine = self._mine.get(view, _NOTHING)
        return mine.nullified or mine.notarize is not None

    def skipped(self, view: int) -> bool:
        """Whether we gave ``view`` up before it came."""
        return self._mine.get(view, _NOTHING).in_advance

    def gave_up_by_us(self, view: int) -> bool:
        """Whether we voted to nullify ``view``."""
        return self._mine.get(view, _NOTHING).nullified

    def drop(self, low: int) -> None:
        """Views up to ``low`` are over."""
        drop_views(self._mine, low)

    def _note(self, vote: Vote) -> None:
        mine = self._mine.setdefault(vote.view, _Mine())
        match VoteKind(vote.kind):
            case VoteKind.NOTARIZE:
                mine.notarize = vote.digest
            case VoteKind.NULLIFY:
                mine.nullified = True
            case VoteKind.FINALIZE:
                mine.finalize = vote.digest

    def leader(self, view: int) -> int:
        """The seat that may propose in ``view``: plain rotation."""
        return view % len(self._epoch.validators)

    # --- ours ----------------------------------------------------------------------------

    def cast(self, kind: VoteKind, view: int, digest: bytes, block: Block | None = None) -> None:
        """Sign, and hold until durable; the caller asked whether it may."""
        if view <= self._live.floor:
            raise InvariantError("a vote in a decided view")
        vote = Vote(
            kind=int(kind),
            view=view,
            digest=digest,
            signature=self._signer.sign(self._statement(kind, view, digest)),
        )
        if block is not None:
            self._journal.block(digest, block)
        self.adopt(vote)

    def adopt(self, vote: Vote) -> None:
        """A vote of ours, just signed or shown to us by who remembers it: keep it, then say it."""
        self._note(vote)
        self._journal.vote(vote)
        self._cast.append(vote)

    def nullify(self, view: int) -> None:
        """R6: give ``view`` up, unless we helped to finalize it."""
        if self.may_nullify(view):
            self.cast(VoteKind.NULLIFY, view, b"")
            self._mine[view].in_advance = view > self.view

    def store(self) -> None:
        """One ``Store`` for all votes of this step, after everything else."""
        if self._journal.urgent:
            token = self._held.hold(self._cast)
            self._cast = []
            self._outbox.put(Store(token=token, records=self._journal.take()))

    def persisted(self, token: int) -> None:
        """Our votes are on the disk: they leave, and count."""
        votes = self._held.release(token)
        self.say(votes)
        for vote in votes:
            if vote.view > self._live.low:
                self._release(vote)

    def say(self, votes: Sequence[Vote]) -> None:
        """Durable votes to everybody, in as few messages as hold them."""
        for start in range(0, len(votes), VOTES_MAX):
            some = tuple(votes[start : start + VOTES_MAX])
            self._outbox.broadcast(some[0] if len(some) == 1 else Votes(votes=some))

    def recovered(self, vote: Vote) -> None:
        """A durable vote from before a restart."""
        self._note(vote)
        self._release(vote)

    def repeatable(self) -> list[Vote]:
        """R6: own durable votes that may still matter to somebody."""
        undecided = sorted(v for v, kind in self.durable if kind is VoteKind.FINALIZE)
        keys = [(v, VoteKind.FINALIZE) for v in undecided[-REPEAT_FINALIZE_MAX:]]
        keys.append((self.view, VoteKind.NOTARIZE))
        keys += [(self.view + ahead, VoteKind.NULLIFY) for ahead in range(SKIP_MAX + 1)]
        return [self.durable[key] for key in keys if key in self.durable]

    def _release(self, vote: Vote) -> None:
        kind = VoteKind(vote.kind)
        self.durable[vote.view, kind] = vote
        self._count(self._own_index, vote.view, Ballot(kind, vote.digest, vote.signature))

    # --- theirs --------------------------------------------------------------------------

    def receive(self, validator_index: int, vote: Vote) -> Outcome:
        """A peer's vote from inside the window."""
        kind = VoteKind(vote.kind)
        tally = self._tally(vote.view)
        known = tally.has(validator_index, kind, vote.digest)
        if tally.rival(validator_index, kind, vote.digest) is None and (
            known or self._live.holds(vote.view, kind, vote.digest)
        ):
            return Outcome.REPEATED if tally.again(validator_index, kind) else Outcome.TAKEN
        key = self._epoch.validators[validator_index].vote_key
        if not self._verify(key, vote.signature, self._statement(kind, vote.view, vote.digest)):
            return Outcome.REFUSED
        self._count(validator_index, vote.view, Ballot(kind, vote.digest, vote.signature))
        return Outcome.TAKEN

    def own_vote_of(self, validator_index: int) -> Vote | None:
        """The newest vote of ``validator_index`` that we hold: it may have forgotten it (R11).

        Not any of the highest view: a lost flush takes the last vote and leaves the one before.
        """
        for view in sorted(self._tallies, reverse=True):
            ballot = self._tallies[view].newest(validator_index)
            if ballot is not None:
                return Vote(int(ballot.kind), view, ballot.digest, ballot.signature)
        return None

    def is_own(self, vote: Vote) -> bool:
        """Whether our own key signed ``vote``."""
        key = self._epoch.validators[self._own_index].vote_key
        statement = self._statement(VoteKind(vote.kind), vote.view, vote.digest)
        return vote.well_formed and self._verify(key, vote.signature, statement)

    def seen(self, view: int) -> bool:
        """Whether anybody voted in ``view`` or just above."""
        if not self._tallies:
            return False
        return any(map(self._tallies.get, range(view, view + AHEAD_MAX + 1)))

    def abandoned(self, view: int) -> bool:
        """R6: whether too many gave ``view`` up for a quorum to finalize its block."""
        tally = self._tallies.get(view)
        spare = len(self._epoch.validators) - self._epoch.quorum
        return tally is not None and len(tally.votes(VoteKind.NULLIFY, b"")) > spare

    def gave_up(self, view: int) -> bool:
        """R6: whether the leader itself voted to nullify ``view``."""
        tally = self._tallies.get(view)
        return tally is not None and tally.has(self.leader(view), VoteKind.NULLIFY, b"")

    def admit(self, certificates: Sequence[Certificate]) -> bool:
        """Check and take what is new; stop at the first that is false and say so."""
        for certificate in certificates:
            if certificate.view <= self._live.low or self._live.holds(
                certificate.view, certificate.kind, certificate.digest
            ):
                continue
            if not self.proven(certificate):
                return False
            self.take(certificate)
            self._fill_slots(certificate)
        return True

    def proven(self, certificate: Certificate) -> bool:
        """Whether a quorum of this epoch signed ``certificate``."""
        if self._live.holds(certificate.view, certificate.kind, certificate.digest):
            return True
        try:
            check_certificate(certificate, self._epoch, verify=self._sparing(certificate))
        except CredentialError:
            return False
        return True

    def take(self, certificate: Certificate) -> bool:
        """A certificate that we made, checked, or kept; whether it is news."""
        if not self._live.admit(certificate):
            return False
        if certificate.kind == VoteKind.NOTARIZE:
            self.to_finalize[certificate.view] = None
        self._journal.certificate(certificate)
        if certificate.kind == VoteKind.FINALIZE:
            self.forget()  # it may have put old views out of reach
        return True

    def forget(self) -> None:
        """Views up to the floor are decided, those up to ``UndecidedChain.low`` out of reach."""
        self._journal.forget(self._live.floor)
        low = self._live.low
        drop_views(self._tallies, low)
        self.drop(low)
        drop_views(self.to_finalize, low)
        for key in [key for key in self.durable if key[0] <= low]:
            del self.durable[key]

    def _count(self, validator_index: int, view: int, ballot: Ballot) -> None:
        """A verified vote: count it, or show that its signer lied; a quorum is a certificate."""
        tally = self._tally(view)
        rival = tally.rival(validator_index, ballot.kind, ballot.digest)
        if rival is not None:
            tally.bar(validator_index, rival.kind, ballot.kind)
            self._accuse(validator_index, view, rival, ballot)
            return
        if tally.has(validator_index, ballot.kind, ballot.digest):
            return
        votes = tally.put(validator_index, ballot)
        if ballot.kind is VoteKind.NULLIFY and validator_index == self.leader(view):
            self._live.changed = True
        if votes < self._epoch.quorum or self._live.holds(view, ballot.kind, ballot.digest):
            return
        signatures = list(tally.votes(ballot.kind, ballot.digest).items())
        certificate = make_certificate(self._epoch, ballot.kind, view, ballot.digest, signatures)
        if self.take(certificate):
            self._share(certificate)

    def _share(self, certificate: Certificate) -> None:
        """R7: tell it once.

        Votes go to everybody, so that only a view that was waited for in vain, which is rare
        and stops everybody, is told by everybody; else the next leader alone tells the others,
        and of a block not even that one while all is well: each makes the certificate itself.
        """
        nullified = certificate.kind == VoteKind.NULLIFY
        is_next = self.leader(certificate.view + 1) == self._own_index
        waited = nullified and certificate.view <= self.view
        if waited or (is_next and (nullified or not self._all_well())):
            self._outbox.broadcast(Certificates(certificates=(certificate,)))

    def _accuse(self, validator_index: int, view: int, first: Ballot, second: Ballot) -> None:
        kind = "equivocation" if first.kind is second.kind else "nullify_and_finalize"
        proofs = [
            codec.encode(
                make_certificate(
                    self._epoch, said.kind, view, said.digest, [(validator_index, said.signature)]
                )
            )
            for said in (first, second)
        ]
        self._outbox.put(
            Evidence(seat=validator_index, kind=kind, first=proofs[0], second=proofs[1])
        )

    def _sparing(self, certificate: Certificate) -> VerifySignature:
        """A verify that knows the signatures of this very statement that were counted."""
        tally = self._tallies.get(certificate.view)
        votes = {} if tally is None else tally.votes(VoteKind(certificate.kind), certificate.digest)
        known = {
            self._epoch.validators[validator_index].vote_key: votes[validator_index]
            for validator_index in votes
        }

        def verify(key: bytes, signature: bytes, message: bytes) -> bool:
            return known.get(key) == signature or self._verify(key, signature, message)

        return verify

    def _fill_slots(self, certificate: Certificate) -> None:
        """Its signatures are verified votes: they expose whoever signed otherwise to us."""
        if not self._live.low < certificate.view <= self.view + AHEAD_MAX:
            return
        kind = VoteKind(certificate.kind)
        signatures = iter(certificate.signatures)
        for validator_index in range(len(self._epoch.validators)):
            if certificate.signers >> validator_index & 1:
                ballot = Ballot(kind, certificate.digest, next(signatures))
                if validator_index != self._own_index:
                    self._count(validator_index, certificate.view, ballot)

    def _tally(self, view: int) -> Tally:
        tally = self._tallies.get(view)
        if tally is None:
            tally = self._tallies[view] = Tally()
        return tally

    def _statement(self, kind: VoteKind, view: int, digest: bytes) -> bytes:
        return vote_bytes(self._epoch.ledger, self._epoch.number, kind, view, digest)
