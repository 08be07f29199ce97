"""Admit entries to the author logs: sign this node's own, verify others', and store both.

Rule: nothing is said of an entry, and nobody is answered, before it is on the disk. Signatures
are checked off the loop; whatever a batch was found to be, its source is named once.
Fresh entries that a leader is about to propose share the commit of the vote on them.

Failure table:

======================================  ====================================================
a malformed or unsigned entry           gossip drops its source, which is shunned a while
a gap in a log                          gossip asks for what is missing
a fork                                  the log is frozen, both branches shown to all peers
a block orders another branch           fetched by id (``replica/logs/forks.py``), kept beside it
a draft's own function fails            nothing was appended; the caller is told
the own log forked                      ``LocalProtocolError``: it takes no more
the disk is nearly full                 ``DiskFull``, but for revocations; peers' not taken,
                                        nor those of a stick
======================================  ====================================================
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from p2pmed.engine import Instant
from p2pmed.errors import DecodeError, DiskFull, InvariantError, StorageError
from p2pmed.gossip import events as gossip
from p2pmed.gossip.messages import Push
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.hlc import HybridClock
from p2pmed.ledger.intake import Intake
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.membership import Revocation
from p2pmed.mesh.retirements import RootsRetire
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica import events
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.erasure_hooks import Erasures
from p2pmed.replica.logs.forks import BranchEntries, BranchRequest, Forks
from p2pmed.replica.logs.local_log import LocalLog
from p2pmed.replica.network.authentication import CredentialVerifier, Linked
from p2pmed.replica.network.reconciliation import Reconciliation
from p2pmed.replica.ordering.block_time import REST_MS
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.world import Space, World


class LogAdmission(Component):
    """The gate of the author logs. ``spread`` hands an event to gossip and carries it out.

    ``note`` is told of entries in the turn that stores them.
    """

    messages = (
        MessageType(BranchRequest, "answer_branch", price=64, is_retried=True),
        MessageType(BranchEntries, "take_branch", price=0),
    )

    def __init__(
        self,
        *,
        world: World,
        network: bytes,
        verify: VerifySignature,
        logs: AuthorLogs,
        own: LocalLog,
        clock: HybridClock,
        intake: Intake,
        trust: CredentialVerifier,
        anchoring: AnchorRounds,
        ledgers: Ledgers,
        links: Linked,
        erasures: Erasures,
        urgent: UrgentEntries,
        reconciliation: Reconciliation,
        alarms: Mapping[str, str],
        spread: Callable[[StepEffects, gossip.GossipEvent], None],
        note: Callable[[StepEffects, Sequence[Entry]], None],
        await_lost: Callable[[StepEffects, Entry], None],
    ) -> None:
        self.forks = Forks(logs, network, verify)
        self.urgent, self.reconciliation = urgent, reconciliation
        self._world = world
        self._logs = logs
        self._own = own
        self._clock = clock
        self._intake = intake
        self._trust = trust
        self._anchoring = anchoring
        self._ledgers = ledgers
        self._revocation_cutoffs = anchoring.revocation_cutoffs
        self._links = links
        self._erasures = erasures
        self._alarms = alarms
        self._spread = spread
        self._note = note
        self._await_lost = await_lost
        """Asks for the entry behind a tombstone."""
        self._checking: dict[int, tuple[bytes | None, int | None, str]] = {}
        """By token: where the entries came from, who is answered, what was wrong with others."""

    @property
    def own_log(self) -> LogKey:
        """The log that this device writes."""
        return self._own.key

    @property
    def deadline(self) -> Instant | None:
        """When a silent peer is passed over that was asked for a branch."""
        return self.forks.deadline

    def on_deadline(self, effects: StepEffects) -> None:
        """Nothing is left to do here: every step ends with ``seek_branches``."""

    # --- others' entries --------------------------------------------------------------------

    def offer(
        self, effects: StepEffects, source: bytes | None, raws: Iterable[bytes], request: int | None
    ) -> None:
        """Entries from a peer, or from a file whose ``request`` is answered."""
        if self._is_full:  # asked for again when there is room; votes and blocks still find some
            if request is not None:
                effects.effects.append(events.Reply(request, error=_full()))
            return
        offered = self._intake.offer(source, tuple(raws))
        if source is not None:
            for gap in offered.gaps:
                self._spread(effects, gossip.Gap(gap.log_key, gap.next_seq, gap.got_seq, source))
        if offered.token:
            self._checking[offered.token] = (source, request, offered.fault)
            effects.effects.append(events.CheckSignatures(offered.token, tuple(offered.checks)))
        if offered.fault and source is not None:
            self._trust.shun(effects, source)
            self._spread(effects, gossip.Bad(source, offered.fault))
        if request is not None and not offered.token:
            reply = events.Reply(
                request, error=DecodeError(offered.fault) if offered.fault else None
            )
            if effects.staged:  # some were awaited, and were put in their places
                effects.when_durable(lambda later: later.effects.append(reply))
            else:
                effects.effects.append(reply)

    def on_checked(self, effects: StepEffects, token: int, good: tuple[bool, ...]) -> None:
        """The signatures of an offer were checked: take in what is good."""
        source, request, fault = self._checking.pop(token)
        effects.cause = source
        admitted = self._intake.checked(token, good)
        fault = fault or admitted.fault
        error = DecodeError(fault) if fault else None
        for fork in admitted.forks:
            self._on_fork(effects, fork)
        if admitted.entries:
            self._observe(effects, admitted.entries)
            self._when_stored(effects, admitted.entries, source, request, error)
        elif request is not None:
            reply = events.Reply(request, error=error)
            effects.when_durable(lambda later: later.effects.append(reply))
        if admitted.fault and source is not None:
            self._trust.shun(effects, source)
            self._spread(effects, gossip.Bad(source, admitted.fault))

    def observe(self, entries: Iterable[Entry]) -> None:
        """Move the hybrid clock past others' entries, so that what is written next follows them."""
        wall = self._world.clock.wall_ms()
        for entry in entries:
            self._clock.observe(entry.envelope.hlc, wall)

    def _observe(self, effects: StepEffects, entries: list[Entry]) -> None:
        self.observe(entries)
        alarming = [entry for entry in entries if entry.kind in self._alarms]
        if alarming:
            effects.when_durable(lambda later: self._alarm(later, alarming))

    def _alarm(self, effects: StepEffects, entries: list[Entry]) -> None:
        """Raise the alarm of each that counts: anybody could write one."""
        for entry in entries:
            if self._ledgers.overlay.verdict_of(entry).applied:
                effects.notify(events.Alarm(self._alarms[entry.kind], (entry.id,)))

    # --- forks ------------------------------------------------------------------------------

    def _on_fork(self, effects: StepEffects, fork: Entry) -> None:
        """A log was just frozen: alarm, and show everybody, or they go on ordering branches."""
        effects.staged = True
        effects.notify(events.Alarm("fork", (fork.id, fork.author)))
        author_log = self._logs.author_log(fork.log_key)
        mine = (
            self._logs.entry(fork.log_key, min(fork.seq, author_log.next_seq - 1))
            if author_log
            else None
        )
        both = tuple(entry.raw for entry in (mine, fork) if entry is not None)
        if mine is not None:
            self._ledgers.evidence_pool.log_fork(effects, mine, fork)

        def then(later: StepEffects) -> None:
            for peer in self._links:
                later.send(peer, Push(both), control=False)

        effects.when_durable(then)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Forget how often the peer asked for branches."""
        self.forks.gone(peer)

    def answer_branch(self, effects: StepEffects, peer: bytes, request: BranchRequest) -> None:
        """Give a peer what is here of a branch that it lacks."""
        answer = self.forks.answer(peer, request, effects.now)
        if answer is not None:
            effects.send(peer, answer, control=False)

    def take_branch(self, effects: StepEffects, peer: bytes, message: BranchEntries) -> None:
        """Keep what a block orders beside the log that reads another branch."""
        entries = self.forks.take(peer, message)
        for entry in entries:
            log_key = self._logs.author_log(entry.log_key)
            if log_key is None or log_key.frozen or self._logs.stands_in(entry):
                self._logs.keep_branch(entry)
            else:
                self._logs.freeze(entry)
                self._on_fork(effects, entry)
        if entries:
            effects.staged = effects.work = True
            effects.when_durable(self._anchoring.advance)

    def seek_branches(self, effects: StepEffects) -> None:
        """Ask for what a block orders of a forked log; validators first, they voted for it."""
        if not self._logs.wanted and self.forks.deadline is None:
            return
        validators = self._ledgers.validators.seats
        peers = sorted(self._links, key=lambda peer: peer not in validators)
        requested = self.forks.turn(peers, effects.now)
        if requested is not None:
            effects.send(requested[0], requested[1], control=False)

    # --- the own log ------------------------------------------------------------------------

    def write(self, effects: StepEffects, drafts: tuple[Draft, ...]) -> list[Entry]:
        """Sign drafts of the node's own into its log. Raises what ``OwnLog.sign`` raises."""
        self._open_for(effects, drafts)
        entries, _ = self._sign(drafts, None)
        self._append(effects, entries, (), None)
        return entries

    def write_anchors(self, effects: StepEffects, drafts: tuple[Draft, ...]) -> list[Entry]:
        """Sign drafts into this device's anchor log, which is opened if need be."""
        log = self._own.for_anchors()
        opening = log.opening()
        entries = self._sign_in(log, (opening, *drafts) if opening else drafts)
        self._append(effects, entries, (), None)
        return entries[-len(drafts) :]

    def submit(self, effects: StepEffects, submit: events.Submit) -> None:
        """Sign a caller's drafts into the own log, all or none.

        The caller's functions run in here: what they raise is the caller's, and nothing of the
        submission was staged by then.
        """
        if (signed := self._signed(effects, submit)) is not None:
            self._append(effects, *signed, submit.request)

    def submit_all(self, effects: StepEffects, submits: Sequence[events.Submit]) -> None:
        """``submit`` each; what follows from their storing is done once for all."""
        if any(isinstance(d.body, Revocation) for each in submits for d in each.drafts):
            for submit in submits:  # the node writes entries of its own between them
                self.submit(effects, submit)
            return
        written: list[Entry] = []
        replies: list[events.Reply] = []
        for submit in submits:
            if (signed := self._signed(effects, submit)) is None:
                continue
            entries, rows = signed
            for entry in entries:
                self._logs.append(entry, last=False)
            for key, value in rows:
                self._world.disk.stage(Space.LOCAL, key, value)
            written += entries
            replies.append(events.Reply(submit.request, tuple(entries), len(entries)))
        if written:
            self._logs.stage_rows(dict.fromkeys(entry.log_key for entry in written))
            self._when_stored(effects, written, None, None)
        effects.when_durable(lambda later: later.effects.extend(replies))

    def _signed(
        self, effects: StepEffects, submit: events.Submit
    ) -> tuple[list[Entry], Sequence[tuple[bytes, bytes | None]]] | None:
        """A submission's entries and rows; ``None`` if it was answered with an error."""
        if self._is_full and not all(
            isinstance(d.body, Revocation | RootsRetire) for d in submit.drafts
        ):
            effects.effects.append(events.Reply(submit.request, error=_full()))
            return None
        try:
            for draft in submit.drafts:
                if isinstance(draft.body, Revocation) and not draft.is_repeated:
                    self._announce_held(effects, draft.body.subject)
            self._open_for(effects, submit.drafts)
            return self._sign(submit.drafts, submit.local, submit.signed)
        except StorageError, InvariantError:
            raise
        except Exception as error:
            effects.effects.append(events.Reply(submit.request, error=error))
            return None

    def _open_for(self, effects: StepEffects, drafts: Sequence[Draft]) -> None:
        """Open a side log, if ``drafts`` are the first that go there."""
        log = self._own.for_drafts(drafts)
        if log is not self._own and not self._own.frozen and (opening := log.opening()):
            self._append(effects, self._sign_in(log, (opening,)), (), None)

    def _announce_held(
        self, effects: StepEffects, device: bytes, revocation: Entry | None = None
    ) -> None:
        """Say how much of a device's logs is here, before or after it is revoked."""
        said = self._revocation_cutoffs.statement(device, revocation)
        if said is not None and device != self._own.key.author and not self._own.frozen:
            refs = self._revocation_cutoffs.last_held(device, revocation)
            self.write(effects, (Draft(body=said, refs=refs),))

    @property
    def _is_full(self) -> bool:
        """Whether the disk's last reserve is spent: what is left is for votes and revocations."""
        return bool(getattr(self._world.disk, "low", False))

    def _sign(
        self,
        drafts: tuple[Draft, ...],
        local: events.LocalRows | None,
        signed: Sequence[Entry] = (),
    ) -> tuple[list[Entry], Sequence[tuple[bytes, bytes | None]]]:
        """Entries of ``drafts``, and the rows to note with them; nothing is staged."""
        entries = list(signed) if signed and self.is_next(signed[0]) else self.sign(drafts)
        return entries, local([entry.id for entry in entries]) if local else ()

    def is_next(self, entry: Entry) -> bool:
        """Whether an entry that was signed earlier would still be the next of the own log."""
        author_log, home = self._logs.author_log(entry.log_key), self._ledgers.home
        follows = (
            author_log is not None
            and not author_log.frozen
            and author_log.head == entry.envelope.prev
        )
        return follows and entry.envelope.ledger == (home.ledger if home else b"")

    def sign(
        self, drafts: Sequence[Draft], after: Sequence[Entry] = (), most: int | None = None
    ) -> list[Entry]:
        """Entries of ``drafts``, of ``most`` of them ``after`` those signed; nothing is staged."""
        log = self._own if self._own.frozen else self._own.for_drafts(drafts)
        return self._sign_in(log, drafts[len(after) :][:most], after)

    def _sign_in(
        self, log: LocalLog, drafts: Sequence[Draft], after: Sequence[Entry] = ()
    ) -> list[Entry]:
        ledger = self._ledgers.home.ledger if self._ledgers.home else b""
        wall = self._world.clock.wall_ms()
        time = self._ledgers.time  # a long leap would make this device's word the newest for good
        held = time.accepted_ms if time.leap_ms > REST_MS else None
        return log.sign(drafts, ledger=ledger, wall_ms=wall, hlc_ms=held, after=after)

    def _append(
        self,
        effects: StepEffects,
        entries: list[Entry],
        rows: Sequence[tuple[bytes, bytes | None]],
        request: int | None,
    ) -> None:
        """Stage own entries, and ``rows`` in the same commit."""
        self._logs.extend(entries)
        for key, value in rows:
            self._world.disk.stage(Space.LOCAL, key, value)
        self._when_stored(effects, entries, None, request)

    # --- stored -----------------------------------------------------------------------------

    def copied(self, effects: StepEffects, entries: list[Entry]) -> None:
        """Copies were staged: do all that follows from an entry, but for gossip."""
        copies = self._logs.copies.log_key
        end = copies.next_seq
        self._observe(effects, entries)
        self._note_coming(effects, entries)
        self._ledgers.overlay.copied(entries)

        def then(later: StepEffects) -> None:
            copies.durable_next = max(copies.durable_next, end)
            later.notify(events.EntriesStored(tuple(entries), None))
            self.urgent.stored(later, entries, None)
            self._handle_verdict(later, entries, None)

        effects.when_durable(then)

    def _note_coming(self, effects: StepEffects, entries: list[Entry]) -> None:
        """Stage what belongs into the same commit as ``entries``."""
        self._erasures.coming(entries)
        if self._revocation_cutoffs.note(entries):
            self._ledgers.overlay.reconsider()
        self._note(effects, entries)

    def _handle_verdict(
        self, effects: StepEffects, entries: list[Entry], source: bytes | None
    ) -> None:
        """Carry out the revocations, reports and erasures among durable entries."""
        self._trust.enforce(effects, entries, self._links)
        for entry, device in self._revocation_cutoffs.revoked_by(entries):
            self._announce_held(effects, device, entry)
        self._ledgers.evidence_pool.told(effects, entries)
        self._erasures.stored(effects, entries, [p for p in self._links if p != source])

    def _when_stored(
        self,
        effects: StepEffects,
        entries: list[Entry],
        source: bytes | None,
        request: int | None,
        error: DecodeError | None = None,
    ) -> None:
        """Everything that follows once ``entries`` are on the disk.

        ``error`` says why others of the same request are not among them.
        """
        self._note_coming(effects, entries)
        tips: dict[LogKey, int] = {}
        for entry in entries:
            if entry.log_key not in tips:
                self._revocation_cutoffs.given.came(entry.log_key, entry.seq, source)
            tips[entry.log_key] = entry.seq + 1
            if entry.is_tombstone:
                self._await_lost(effects, entry)

        def then(later: StepEffects) -> None:
            for log_key, next_seq in tips.items():
                self._logs.settle(log_key, next_seq)
            stored = tuple((entry.log_key, entry.seq, entry.raw) for entry in entries)
            later.notify(events.EntriesStored(tuple(entries), source))
            if request is not None:
                count = len(entries)
                reply = events.Reply(request, entries=tuple(entries), count=count, error=error)
                later.effects.append(reply)
            can_wait = home is not None and home.can_have_wait(entries)
            later.grown.append(gossip.Grew(tuple(tips.items()), stored, source, can_wait))
            later.parts.update((e.log_key, e.seq) for e in entries if e.kind == "record.part")
            later.work = True
            self._handle_verdict(later, entries, source)
            self._anchoring.advance(later)

        home = self._ledgers.home
        pushed = source is not None and all(log_key.author == source for log_key in tips)
        effects.work |= pushed  # a leader proposes them now, and a proposal may wait for them
        if pushed and home is not None and home.is_voting_soon(entries):
            effects.with_next_commit(then)
        else:
            effects.when_durable(then)


def _full() -> DiskFull:
    return DiskFull(
        "the disk is full: nothing new is recorded",
        hint="free some room and restart this computer; what was recorded is safe",
    )
