"""Simplex with a leader per view: the engine of a mesh that may hold up to ``f`` faulty seats.

Views 1, 2, 3, … each have one leader, by rotation. A validator says three things of a view,
each at most once: *notarize* the leader's block, *nullify* the view, or *finalize* the block
after a quorum notarized it. A quorum of equal votes is a certificate; a certificate ends
the view. There is no lock and no view change, because three local rules suffice:

1. at most one notarize vote per view (R4);
2. never both nullify and finalize in one view (R5, R6);
3. notarize only on a certified parent, with proof that every view between was nullified (R3).

All three speak of what was *signed*, so a vote is durable before it is sent or counted.
With quorums that share an honest node, a finalized block is an ancestor of every block
certified later (proof: ``spec/bft.md``, clause 8).

How to read it: ``intake`` takes messages in; ``rounds`` applies the rules R1 to R8 until
nothing changes; here time passes (R1, R6), and a life begins (R11, R12: ``greeting``). A vote
that makes no certificate never gets further than its tally.

Not here: fetching decided blocks (``Behind`` asks for it).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from p2pmed.consensus.bft.ballots import SKIP_MAX, Ballots
from p2pmed.consensus.bft.execution import Execution
from p2pmed.consensus.bft.first_vote import Greeting, Phase
from p2pmed.consensus.bft.intake import Intake
from p2pmed.consensus.bft.journal import Journal
from p2pmed.consensus.bft.live import UndecidedChain
from p2pmed.consensus.bft.news import REQUEST_MS, News
from p2pmed.consensus.bft.outbox import Outbox
from p2pmed.consensus.bft.pacemaker import DELTA_MS, Pacemaker
from p2pmed.consensus.bft.proposals import Proposals
from p2pmed.consensus.bft.reads import Reads
from p2pmed.consensus.bft.rounds import Rounds
from p2pmed.consensus.interface import (
    Application,
    Block,
    Certified,
    ConsensusEffect,
    ConsensusEvent,
    Header,
    Leave,
    Read,
    Receive,
    Resumed,
    Signer,
    ValidatorAlive,
    Work,
    header_digest,
)
from p2pmed.engine import DeadlineReached, Instant, Persisted, Rng, earliest_deadline
from p2pmed.quorum.certificate import Certificate, Epoch, VerifySignature, VoteKind
from p2pmed.wire import cose


class BftEngine:
    """One validator of one epoch; satisfies ``ConsensusEngine``.

    ``amnesic``: the rows may lack votes that were sent (restored, cloned or wiped home); it
    then votes only after ``Recovered``. ``resumed``: people gave their word that it may vote
    all the same. While ``has_thin_line()``, views may wait longer. Nothing a peer sends raises.
    Raises ``StorageError`` at the start if a row cannot be read, ``Invalid`` if the
    application builds a block beyond ``CONTENT_BYTES_MAX``.
    """

    def __init__(
        self,
        *,
        epoch: Epoch,
        seat: int,
        signer: Signer,
        application: Application,
        rng: Rng,
        records: Mapping[bytes, bytes],
        tip: Header | None,
        tip_certificate: Certificate | None,
        now: Instant,
        verify: VerifySignature = cose.verify,
        amnesic: bool = False,
        resumed: bool = False,
        is_timely: Callable[[Block], bool] = lambda block: True,
        has_thin_line: Callable[[], bool] = bool,
    ) -> None:
        epoch.check()
        self._epoch, self._own_index, self._rng, self._now = epoch, seat, rng, now
        live = self._live = UndecidedChain(epoch, tip, tip_certificate)
        outbox = self._outbox = Outbox()
        self._news = News(live, outbox, seat)
        self._execution = Execution(live, application)
        self._journal = Journal()
        ballots = self._ballots = Ballots(
            epoch=epoch,
            seat=seat,
            signer=signer,
            verify=verify,
            live=live,
            journal=self._journal,
            outbox=outbox,
            all_well=lambda: self._pacemaker.all_well(self._now),
        )
        self._proposals = Proposals(
            epoch=epoch,
            seat=seat,
            application=application,
            live=live,
            ballots=ballots,
            execution=self._execution,
            outbox=outbox,
            is_timely=is_timely,
        )
        self._pacemaker = Pacemaker(
            seats=len(epoch.validators), seat=seat, quorum=epoch.quorum, rng=rng, now=now
        )
        self._pacemaker.has_thin_line = has_thin_line
        self._rounds = Rounds(
            live=live,
            ballots=ballots,
            proposals=self._proposals,
            execution=self._execution,
            news=self._news,
            pacemaker=self._pacemaker,
            application=application,
            outbox=outbox,
        )
        self._reads = Reads(epoch=epoch, live=live, ballots=ballots, outbox=outbox, rng=rng)
        self._request_at: Instant | None = None
        self._is_leader_silent = False
        """Peers may have missed what we said: say it again as soon as timers run."""
        self._recover(records)
        self._greeting = Greeting(
            epoch=epoch,
            live=live,
            ballots=ballots,
            journal=self._journal,
            outbox=outbox,
            rng=rng,
            amnesic=amnesic,
            resumed=resumed,
        )
        self._intake = Intake(
            live=live,
            ballots=ballots,
            proposals=self._proposals,
            rounds=self._rounds,
            news=self._news,
            pacemaker=self._pacemaker,
            greeting=self._greeting,
            reads=self._reads,
            outbox=outbox,
        )
        self._greeting.begin()
        self._pace()

    # --- the shape of every core ---------------------------------------------------------

    @property
    def deadline(self) -> Instant | None:
        """When to step with ``DeadlineReached``; ``None`` while idle or without a quorum."""
        if not self._pacemaker.armed:
            return self._reads.deadline
        return earliest_deadline(
            self._give_up_at(), self._pacemaker.repeat_at, self._request_at, self._reads.deadline
        )

    @property
    def accepts_reads(self) -> bool:
        """Whether a linearizable read would begin now, and not fail at once."""
        return self._knows_its_votes and not self._reads.is_full

    @property
    def _knows_its_votes(self) -> bool:
        return self._greeting.phase is not Phase.RECOVERING

    @property
    def next_proposer(self) -> int | None:
        """The leader, if all is decided, no view was lost since, and we may vote for its block."""
        ballots, view = self._ballots, self._ballots.view
        calm = all(map(ballots.skipped, range(self._live.floor + 1, view)))
        return ballots.leader(view) if calm and ballots.may_notarize(view) else None

    def step(self, event: ConsensusEvent, now: Instant) -> Sequence[ConsensusEffect]:
        """Take one event; return effects, to be carried out in this order."""
        self._now, muted = now, self._ballots.muted
        match event:
            case Receive():
                if (
                    0 <= event.sender < len(self._epoch.validators)
                    and event.sender != self._own_index
                ):
                    self._note_alive(event.sender)
                    self._intake.receive(event.sender, event.message, now)
            case ValidatorAlive():
                self._note_alive(event.sender)
            case Work():
                self._on_work()
            case Certified():
                self._on_certified(event)
            case Read():
                self._reads.read(event.token, now, sure=self._knows_its_votes)
            case Leave():
                self._leave()
            case Resumed():
                self._journal.vote_again()
                self._ballots.vote_again()
                self._live.changed = True
            case Persisted():
                self._ballots.persisted(event.token)
            case DeadlineReached():
                self._on_deadline()
        if muted and not self._ballots.muted:
            self._rest()  # what time would have made us say was not said
        self._rounds.settle(now)
        self._pace()
        self._complain(insist=False)
        self._ballots.store()
        return self._outbox.take()

    def status(self) -> Mapping[str, int | str]:
        """For people: view, floor (a view), height, leader's seat, delta in milliseconds.

        ``phase`` is ``voting``, or what is waited for before, from so many more seats.
        ``abstains``: views, with the present one, in which nothing is said (R12).
        """
        return {
            "view": self._ballots.view,
            "floor": self._live.floor,
            "height": self._live.height,
            "leader": self._ballots.leader(self._ballots.view),
            "delta_ms": self._pacemaker.delta,
            "refused": self._intake.refused,
            "phase": self._greeting.phase.value,
            "abstains": self._ballots.abstains_for,
            "lacking": self._greeting.lacking,
        }

    # --- events --------------------------------------------------------------------------

    def _note_alive(self, validator_index: int) -> None:
        self._pacemaker.heard(validator_index, self._now)
        if self._greeting.phase is not Phase.VOTING:
            self._greeting.heard(validator_index, self._now)

    def _on_work(self) -> None:
        """Only a block that waits for bodies, and a leader, look again; timers do in any case."""
        if self._execution.waits or self._ballots.leader(self._ballots.view) == self._own_index:
            self._execution.look_again()

    def _on_certified(self, event: Certified) -> None:
        """Decided elsewhere, stored and applied by the driver: move on, possibly over views."""
        header = event.header
        self._live.proves(event.certificate)
        if header.height <= self._live.height or header.view <= self._live.floor:
            return
        digest = header_digest(header)
        own = event.certificate.view == header.view and event.certificate.digest == digest
        self._rounds.move_floor(header, digest, event.certificate if own else None, self._now)

    def _leave(self) -> None:
        """A leader that stops gives its view up, so that nobody waits for it (R6)."""
        view = self._ballots.view
        if self._ballots.leader(view) == self._own_index and self._ballots.may_notarize(view):
            self._ballots.nullify(view)

    def _on_deadline(self) -> None:
        self._reads.tick(self._now)
        if not self._pacemaker.armed or not self._rounds.has_work():
            return  # decided blocks are applied after the step that decided them
        if not self._pacemaker.is_quorum_alive(self._now):
            self._rest()
            self._is_leader_silent = True
            return
        give_up_at = self._give_up_at()
        if give_up_at is not None and self._now >= give_up_at:
            view = self._ballots.view
            if not self._ballots.abandoned(view):
                self._pacemaker.missed(self._ballots.leader(view))
            self._give_up()
        if self._request_at is not None and self._now >= self._request_at:
            self._request_at = None
            self._news.ask(self._some_validator(), self._ballots.view, self._now)
        repeat_at = self._pacemaker.repeat_at
        if repeat_at is not None and self._now >= repeat_at:
            self._repeat()

    # --- time ------------------------------------------------------------------------------

    def _give_up_at(self) -> Instant | None:
        view = self._ballots.view
        # Alone, we wait for our own disk only: giving up would keep the block from being final,
        # and the next ones, each slower on more undecided ones, after it.
        alone = self._epoch.quorum == 1 and self._ballots.notarized_by_us(view) is not None
        if alone or not self._ballots.may_nullify(view):
            return None
        pacemaker = self._pacemaker
        return pacemaker.give_up_at(
            proposal_seen=view in self._live.proposals,
            undecided=view - self._live.floor,
            abandoned=pacemaker.delta > DELTA_MS and self._ballots.abandoned(view),
        )

    def _give_up(self) -> None:
        """R6: vote against this view, and those of silent leaders after it."""
        self._ballots.nullify(self._ballots.view)
        self._rounds.skip_ahead(self._now)

    def _rest(self) -> None:
        self._pacemaker.rest()
        self._request_at = None

    def _pace(self) -> None:
        """R1: arm the timers when there is work and a quorum to do it with."""
        pacemaker, now = self._pacemaker, self._now
        if self._rounds.entered:
            self._rounds.entered, self._request_at = False, None
        if not self._rounds.has_work():
            self._rest()
            return
        if not pacemaker.armed:
            if not pacemaker.is_quorum_alive(now):
                self._is_leader_silent = True
                return
            pacemaker.arm(now)
            if pacemaker.silent(self._ballots.leader(self._ballots.view), now):
                self._give_up()
            if self._is_leader_silent:
                self._is_leader_silent = False
                self._repeat()
        if not self._news.wanted:
            self._request_at = None
        elif self._request_at is None:
            self._request_at = Instant(now + REQUEST_MS)

    def _repeat(self) -> None:
        """R6: say again what stands, and ask somebody for news."""
        self._pacemaker.repeated(self._now)
        view, live, ballots = self._ballots.view, self._live, self._ballots
        if view - 1 == live.floor:
            self._outbox.broadcast(*self._news.floor())
        else:
            self._outbox.broadcast(*self._news.certificates(view - 1))
        digest = ballots.notarized_by_us(view)
        if digest in live.blocks and ballots.leader(view) == self._own_index:
            self._outbox.broadcast(self._proposals.message(live.blocks[digest]))
        ballots.say(ballots.repeatable())
        self._news.ask(self._some_validator(), view, self._now)
        self._complain(insist=True)

    def _some_validator(self) -> int:
        validators = self._pacemaker.speakers(self._now)
        return (
            validators[self._rng.randint(0, len(validators) - 1)] if validators else self._own_index
        )

    def _complain(self, *, insist: bool) -> None:
        behind = self._news.behind(self._now, insist=insist)
        if behind is not None:
            self._outbox.put(behind)

    # --- restart -----------------------------------------------------------------------------

    def _recover(self, records: Mapping[bytes, bytes]) -> None:
        """R11: rebuild from all rows; the view follows from the highest of them.

        A vote to nullify may have been given up to ``SKIP_MAX`` views before its view came.
        """
        recovered = self._journal.recover(records, self._live.floor)
        for digest, block in recovered.blocks:
            self._live.add_block(digest, block)
        for certificate in recovered.certificates:
            self._ballots.take(certificate)
        for vote in recovered.votes:
            advance = SKIP_MAX if vote.kind == VoteKind.NULLIFY else 0
            self._ballots.view = max(self._ballots.view, vote.view - advance)
        self._ballots.view = self._live.onward(self._ballots.view)
        for vote in recovered.votes:
            if vote.kind == VoteKind.NOTARIZE:
                self._live.proposals[vote.view] = vote.digest
            self._ballots.recovered(vote)
        self._ballots.abstain(recovered.abstain_until)
        self._live.told = recovered.told
        self._is_leader_silent = bool(recovered.votes)
