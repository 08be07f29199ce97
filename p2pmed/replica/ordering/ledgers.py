"""The ledgers a node knows, and the one it lives in.

All are carried (``replica/transfer/chains.py``); one may be *home*: executed, and voted in with a
seat. It is a founding that names this node, or another's by policy or word, until it merges or the
device moves (``replica/membership/migration.py``). The overlay is the home's state, if there is
one, with what is provisional on top; a decided block begins it again.

Failure table:

=====================================  =====================================================
a peer's wrong founding or block       its link is dropped, it is shunned a while
two certified blocks at one height     the second is kept, told once; the home halts
the home's founding is not on disk     ``InvariantError``: the node does not start
a home restored from a backup          it follows until a quorum of others lets it vote
its only seat is restored, or halted   a successor begins by itself (``restart.py``)
=====================================  =====================================================
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from p2pmed.consensus.interface import Resumed
from p2pmed.engine import Instant
from p2pmed.errors import Conflict, InvariantError, NotFound
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.chain import Decided
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.genesis import FoundingProof, ledger_id
from p2pmed.ledger.inheritance import inherit
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.overlay import Kept, Overlay
from p2pmed.ledger.state import EmptyState, StateMachine, Verdict
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.county import ANCHOR_TYPE
from p2pmed.mesh.departures import verdict_now
from p2pmed.mesh.machine import MedicalMachine, kinds_for_edition
from p2pmed.mesh.outcomes import RESUME_TYPE, outcome_of, refused_spends
from p2pmed.mesh.seats import validator_keys
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica import events
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.anchors.dependent_ledgers import DependentLedgers
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.identity import MUTED, NodeIdentity
from p2pmed.replica.logs.resubmission import Resubmission
from p2pmed.replica.membership.evidence import EvidencePool
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.membership.migration import Migration
from p2pmed.replica.membership.renewal import CredentialRenewal
from p2pmed.replica.membership.restart import Restart
from p2pmed.replica.membership.succession import CHOSEN, Succession, check_predecessor
from p2pmed.replica.membership.validators import Validators
from p2pmed.replica.membership.vote_keys import WENT_BACK, VoteKeys, forget_votes
from p2pmed.replica.network.authentication import CredentialVerifier, Linked
from p2pmed.replica.ordering.block_time import TrustedTime
from p2pmed.replica.ordering.conflict_alarms import contradictions_in
from p2pmed.replica.ordering.deferred_entries import DeferredEntries, resumed_by
from p2pmed.replica.ordering.local_ledger import LEDGER_FORKED, PLACING, LocalLedger
from p2pmed.replica.ordering.provisional_state import make_overlay
from p2pmed.replica.ordering.rule_upgrades import RuleUpgrades
from p2pmed.replica.transfer import chains as chain_events
from p2pmed.replica.transfer.chains import FORKED, LedgerChains
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.world import Disk, Space, World

HOME: Final = b"home"
"""META row: the ledger this node lives in."""
GENESIS: Final = b"genesis"
"""Row of ``Space.LOCAL``: the one open genesis this node is bound to, until it has a home."""
VILLAGES: Final = "villages"
"""The alarm of a node that has little or no room for further ledgers."""


class Ledgers(Component):
    """Known ledgers and the home.

    ``holds`` says how far a peer has a log; ``announce_heads`` renews what pings say; ``settled``
    tells whoever founds that there is a home now, and returns the request that waits for it.
    ``kept`` reads what a node without a ledger had worked out when it was closed.

    The others tell what has happened: ``heads_seen``, that peers told their heights; ``carried``
    and ``decided``, new blocks of another ledger and of the home; ``contradicted``, the pairs of
    entries that a block of the home finds in contradiction; ``finalized``, that it is durable.
    """

    is_frequent = True

    def __init__(
        self,
        *,
        world: World,
        identity: NodeIdentity,
        policy: MeshPolicy,
        machine: MedicalMachine,
        verify: VerifySignature,
        engines: dict[str, Any] | None,
        logs: AuthorLogs,
        chains: LedgerChains,
        trust: CredentialVerifier,
        anchoring: AnchorRounds,
        links: Linked,
        holds: Callable[[bytes, LogKey], int],
        announce_heads: Callable[[], None],
        settled: Callable[[], int | None],
        write: Callable[[StepEffects, tuple[Draft, ...]], Sequence[Entry]],
        lacks_rules: Callable[[bytes], bool],
        kept: Callable[[Disk, StateMachine], Kept | None],
        heads_seen: Callable[[StepEffects], None],
        carried: Callable[[StepEffects, bytes, Sequence[StoredBlock]], None],
        decided: Callable[[StepEffects, Decided], None],
        contradicted: Callable[[StepEffects, Sequence[tuple[bytes, ...]]], None],
        finalized: Callable[[StepEffects, events.BlockFinalized], None],
    ) -> None:
        self.identity = identity
        self.machine = machine
        self.chains = chains
        self.home: LocalLedger | None = None
        self.empty = EmptyState()
        self.versions: dict[bytes, int] = {}
        """Of the channel to each connected peer."""
        self.clock_offsets: dict[bytes, int] = {}
        """Each connected peer's wall clock, less this node's monotonic clock."""
        self._world, self.disk = world, world.disk
        self._verify = verify
        self._engines = engines
        self._logs = logs
        self._trust = trust
        self._anchoring = anchoring
        self._links, self._holds = links, holds
        self._announce_heads, self._settled = announce_heads, settled
        self._kept, self._heads_seen, self._carried = kept, heads_seen, carried
        self._decided, self._contradicted, self._finalized = decided, contradicted, finalized
        self._me = identity.keys.node_id
        self.time = TrustedTime(world.clock, world.disk)
        self.succession = Succession(
            identity=identity,
            disk=world.disk,
            policy=policy,
            chains=chains,
            links=links,
            trust=trust,
            customers=DependentLedgers(self._me, logs, anchoring.registry),
            lacks_rules=lacks_rules,
        )
        self.validators = Validators(
            vote_keys=VoteKeys(world.disk, identity.keys, world.entropy),
            registry=anchoring.registry,
            ledgers=self,
            links=links,
            write=write,
            wall_ms=world.clock.wall_ms,
            disk=world.disk,
        )
        self.rule_upgrades = RuleUpgrades(
            me=self._me,
            world=world,
            logs=logs,
            registry=anchoring.registry,
            ledgers=self,
            links=links,
            write=write,
        )
        self._again = Resubmission(self._me, world.disk, logs, anchoring.registry, write)
        self.deferred_entries = DeferredEntries(
            me=self._me,
            disk=world.disk,
            logs=logs,
            anchoring=anchoring,
            home=lambda: self.home,
            links=links,
            write=write,
        )
        self.migration = Migration(
            disk=world.disk, logs=logs, ledgers=self, anchoring=anchoring, write=write
        )
        self.restart = Restart(
            disk=world.disk,
            entropy=world.entropy,
            logs=logs,
            ledgers=self,
            anchoring=anchoring,
            links=links,
            write=write,
        )
        self.credential_renewal = CredentialRenewal(
            disk=world.disk,
            logs=logs,
            registry=anchoring.registry,
            ledgers=self,
            links=links,
            write=write,
        )
        self.evidence_pool = EvidencePool(
            on_fork=self._on_fork_reported,
            disk=world.disk,
            network=identity.network,
            chains=chains,
            verify=verify,
            state=lambda: self.overlay.state(),  # noqa: PLW0108 (it is replaced)
            write=write,
        )
        self.overlay = self.make_overlay()

    def resume(self) -> None:
        """Take up the home ledger and the county ledgers known from before."""
        home = self._world.disk.get(Space.META, HOME)
        for ledger, _ in self.chains.heads():
            self._anchoring.watch(ledger)
        if home is None:
            return
        founding = self.chains.founding(home)
        if founding is None:
            raise InvariantError("the home ledger's founding is missing from the disk")
        self.live_in(founding)
        self._settled()

    @property
    def deadline(self) -> Instant | None:
        """That of the local ledger's engine."""
        return self.home.deadline if self.home else None

    def on_deadline(self, effects: StepEffects) -> None:
        """Let the local ledger's engine act."""
        if self.home is not None and effects.due(self.home.deadline):
            self.home.on_deadline(effects)

    # --- known ledgers ----------------------------------------------------------------------

    def hear(self, effects: StepEffects, event: chain_events.ChainEvent) -> None:
        """What happened to the chains, and all that follows from it."""
        self._carry_out(effects, self.chains.step(event, effects.now))
        if self.home is None or isinstance(event, chain_events.PeerGone):
            self.succeed(effects)
        elif isinstance(event, chain_events.HeadsSeen):
            self._heads_seen(effects)

    def _carry_out(
        self, step_effects: StepEffects, effects: Iterable[chain_events.ChainEffect]
    ) -> None:
        for effect in effects:
            match effect:
                case chain_events.SendChain(peer, message):
                    step_effects.send(peer, message, control=False)
                case chain_events.Founded(founding):
                    self._on_founding(step_effects, founding)
                case chain_events.Verified(ledger, blocks):
                    self._on_verified(step_effects, ledger, blocks)
                case chain_events.Forked(ledger, first, second):
                    self._on_forked(step_effects, ledger, first, second)
                case chain_events.Faulty(peer, reason):
                    self._trust.shun(step_effects, peer)
                    step_effects.drop(peer, reason)
                case chain_events.Refused(ledger, reason):
                    step_effects.notify(events.Alarm(VILLAGES, (ledger,), reason))

    def found(self, effects: StepEffects, founding: FoundingProof) -> None:
        """Take in a founding said to be complete. Raises ``CredentialError`` if it is wrong."""
        try:
            if self.chains.found(founding):
                self._on_founding(effects, founding)
        except chain_events.NoSpace as error:
            effects.notify(events.Alarm(VILLAGES, (ledger_id(founding.genesis),), error.args[0]))
            raise

    def warn_of_limit(self, effects: StepEffects) -> None:
        """Raise the alarm if nine tenths of the room for villages are taken."""
        count, most = self.chains.villages, self.chains.villages_max
        if self.chains.is_nearly_full:
            text = say("{0} of at most {1} villages: raise mesh.villages_max", count, most)
            effects.notify(events.Alarm(VILLAGES, (), text))

    def import_chain(self, effects: StepEffects, command: events.ImportChain) -> None:
        """A founding and blocks from a file; answered with how many blocks were new."""
        before = self.chains.height(command.ledger)
        if command.founding:
            self.found(effects, codec.decode(command.founding, FoundingProof))
        if (taken := self.chains.take(command.ledger, command.blocks)) is not None:
            self._carry_out(effects, [taken])
        effects.staged = True
        count = self.chains.height(command.ledger) - before
        reply = events.Reply(command.request, count=count, ledger=command.ledger)
        effects.when_durable(lambda later: later.effects.append(reply))

    def _on_founding(self, effects: StepEffects, founding: FoundingProof) -> None:
        """A ledger became known: ours if we are named in it, else perhaps one to follow."""
        effects.staged = True
        ledger = ledger_id(founding.genesis)
        self._anchoring.watch(ledger)
        self.warn_of_limit(effects)
        if self.home is not None:
            self.succeed(effects)
            self.restart.soon(effects)
        elif self.succession.is_first(founding, county=ledger in self._anchoring.watches):
            self._take_home(effects, founding)

    def succeed(self, effects: StepEffects) -> None:
        """Move to a known ledger, if this node is to live in it from now on."""
        if heir := self.succession.heir(self.home, self._anchoring.watches, effects.now):
            self._take_home(effects, heir)

    def _on_verified(
        self, effects: StepEffects, ledger: bytes, blocks: Sequence[StoredBlock]
    ) -> None:
        effects.staged = True
        if self.home is not None and ledger == self.chains.home:
            for stored in blocks:
                self.home.take(effects, stored)
            return
        for stored in blocks:
            self._anchoring.village_blocks.index(ledger, stored.block.header.height)
            self._anchoring.announce_proven(effects, ledger, stored.block.header.height)
        self._carried(effects, ledger, blocks)
        effects.work = True  # an anchor that waits for these blocks holds up the home's
        self._anchoring.moved(ledger, effects.now)
        self._anchoring.advance(effects)
        self.migration.soon(effects)
        self.restart.soon(effects)
        if self._anchoring.revocation_cutoffs.some:
            self.overlay.reconsider()

    def _on_forked(
        self, effects: StepEffects, ledger: bytes, first: StoredBlock, second: StoredBlock
    ) -> None:
        """Two certified blocks at one height: the second is kept, and the proof names the guilty.

        Told once. It halts the home ledger for good, also after a restart.
        """
        key = FORKED + ledger
        if self._world.disk.get(Space.LOCAL, key) is not None:
            return
        self._world.disk.stage(Space.LOCAL, key, codec.encode(second))
        effects.staged = True
        effects.notify(events.Alarm("ledger_fork", (ledger,)))
        self.evidence_pool.ledger_fork(effects, first, second)
        self._halt_forked(effects, ledger)

    def _on_fork_reported(self, effects: StepEffects, ledger: bytes) -> None:
        """Others proved a fork. Its only seat acts on that: it may never see the other branch."""
        epoch = self.chains.epoch(ledger)
        if epoch and validator_keys(epoch) == [self._me] and not self.chains.is_forked(ledger):
            self._world.disk.stage(Space.LOCAL, FORKED + ledger, b"reported")
            effects.staged = True
            self._halt_forked(effects, ledger)

    def _halt_forked(self, effects: StepEffects, ledger: bytes) -> None:
        if self.home and self.home.ledger == ledger:
            self.home.halt(effects, LEDGER_FORKED)
        self.restart.on_fork(effects, ledger)
        self._anchoring.moved(
            ledger, effects.now
        )  # a successor may have waited for the other branch

    # --- the home ---------------------------------------------------------------------------

    def follow(
        self, effects: StepEffects, request: int, ledger: bytes, *, rewind: bool = False
    ) -> None:
        """Live in a known ledger without a seat. Raises ``NotFound``."""
        founding = self.chains.founding(ledger)
        if founding is None:
            raise NotFound("no such ledger is known here", hint="see `p2pmed status`")
        if self.restart.may_leave_for(founding):
            self.restart.leave_for(effects, founding)
        else:
            self._follow(effects, founding, rewind=rewind)
        reply = events.Reply(request, ledger=ledger)
        effects.when_durable(lambda later: later.effects.append(reply))

    def _follow(self, effects: StepEffects, founding: FoundingProof, *, rewind: bool) -> None:
        home, genesis = self.home, founding.genesis
        if not rewind:
            check_predecessor(founding, b"" if home is None else home.ledger)
        is_rival = home is not None and genesis.predecessor != home.ledger
        if rewind and home and (is_rival or home.chain.height > genesis.predecessor_height):
            self.restart.rewind(effects, founding)
        elif home is None or home.chain.height >= genesis.predecessor_height:
            self._take_home(effects, founding)
        # it catches up first, or begins with a snapshot (``replica/maintenance/snapshots.py``)
        else:
            self._world.disk.stage(Space.LOCAL, CHOSEN, ledger_id(genesis))

    def follow_line(self, effects: StepEffects, ledger: bytes) -> None:
        """Live in a known ledger, after those that it continues, of which the home may be one."""
        founding = self.chains.founding(ledger)
        if founding is not None and self.home is None:
            self.change_home(effects, founding)
        elif founding is not None:
            self._world.disk.stage(Space.LOCAL, CHOSEN, ledger)
            self.succeed(effects)

    def change_home(self, effects: StepEffects, founding: FoundingProof) -> None:
        """Live in a ledger that takes the home in; first in those that it continues, if any."""
        line = [name for name, _ in self.succession.elders(founding)]
        first = self.chains.founding(line[-1]) if line else founding
        if first is None or first.genesis.predecessor:
            return  # a founding is still to come
        if line:
            self._world.disk.stage(Space.LOCAL, CHOSEN, ledger_id(founding.genesis))
        self._take_home(effects, first)

    def begin_successor(self, effects: StepEffects, founding: FoundingProof) -> None:
        """Live in a ledger that this device has just founded alone, in place of its home."""
        self.chains.found(founding)
        self._anchoring.watch(ledger_id(founding.genesis))
        self._take_home(effects, founding)

    def go_back(self, effects: StepEffects, founding: FoundingProof, *, forget: bool) -> None:
        """Live in a ledger again from its state on the disk; ``forget``: as a restored seat."""
        if forget:
            self._mute()
        self._take_home(effects, founding, inherits=False)

    def _mute(self) -> None:
        forget_votes(self._world.disk)
        self.identity = replace(self.identity, muted=True)

    def _take_home(
        self, effects: StepEffects, founding: FoundingProof, *, inherits: bool = True
    ) -> None:
        ledger, disk = ledger_id(founding.genesis), self._world.disk
        if self.home is not None:
            if founding.genesis.predecessor and inherits:
                inherit(disk, founding.genesis)
            self.home.retire()
        elif (
            disk.get(Space.LOCAL, WENT_BACK) is not None
            and self._me in validator_keys(founding.genesis.epoch())
            and disk.get(Space.LOCAL, GENESIS) != codec.encode(founding.genesis)
        ):
            self._mute()  # it founded this ledger after its backup, and has voted there
        self._world.disk.stage(Space.META, HOME, ledger)
        self._world.disk.stage(Space.LOCAL, GENESIS, None)
        self.live_in(founding)
        validator = founding.genesis.epoch().index_of(self._me)
        request = self._settled()

        def then(later: StepEffects) -> None:
            later.notify(events.LedgerFounded(ledger, validator))
            if request is not None:
                later.effects.append(events.Reply(request, ledger=ledger))
            later.work = True
            self.validators.arrive(later)
            self.migration.soon(later)
            self.restart.soon(later)
            self.succeed(later)  # a ledger may have been left before its first block
            if self._anchoring.registry.skippable:
                self._heads_seen(later)  # before a newcomer runs the commands that came along

        effects.when_durable(then)

    def live_in(self, founding: FoundingProof, *, resumed: bool = False) -> None:
        """Execute this ledger from where its state on the disk stands."""
        self.home = LocalLedger(
            world=self._world,
            logs=self._logs,
            keys=self.identity.keys,
            founding=founding,
            machine=self._machine_of(founding),
            links=self.versions,
            holds=self._holds,
            anchoring=self._anchoring,
            on_decided=self._on_decided,
            on_behind=self._on_behind,
            on_epoch=self.validators.on_epoch,
            vote_keys=self.validators.vote_keys,
            on_evidence=self.evidence_pool.hear,
            on_recovered=self.recovered,
            engines=self._engines,
            muted=self.identity.muted,
            resumed=resumed,
            end=self.succession.end_of(ledger_id(founding.genesis)),
            verify=self._verify,
            wall=self.time.wall_ms,
            clock_of=self._clock_of,
            is_revoked_ahead=self._is_revoked_ahead,
        )
        self.chains.home = self.home.ledger
        self.validators.take(self.home)
        self.overlay = self.make_overlay()

    def _is_revoked_ahead(self) -> bool:
        """Whether a revocation of this device holds, and has come without its log."""
        if not (ahead := self._logs.ahead):
            return False
        is_ahead = any(each in ahead for each in self._trust.revocations_of(self._me))
        return is_ahead and self._trust.is_revoked(self._me)

    def _clock_of(self, peer: bytes) -> int | None:
        if peer == self._me:
            return self.time.wall_ms()
        offset = self.clock_offsets.get(peer)
        return None if offset is None else offset + self._world.clock.now()

    def _machine_of(self, founding: FoundingProof) -> StateMachine:
        return self._anchoring.begin(founding)

    def resume_voting(self, effects: StepEffects, request: int) -> None:
        """Give a restored home its voice back, from what its disk holds now."""
        muted, home = self.identity.muted, self.home
        if home is not None and self.restart.must_restart(home):
            self.restart.restart(effects, home)
        elif not (muted and home and home.halted and len(home.epoch.validators) == 1):
            self.recovered(effects)
            if muted and home is not None and not home.halted:
                self.live_in(home.founding, resumed=True)
            elif home is not None:
                home.run(effects, Resumed())
        effects.work = True
        effects.when_durable(lambda later: later.effects.append(events.Reply(request)))

    def recovered(self, effects: StepEffects) -> None:
        """This home has its voice again; what keeps it from contradicting itself is staged."""
        if self.home is not None:
            self.home.muted = False
        self._world.disk.stage(Space.META, MUTED, None)
        self.identity = replace(self.identity, muted=False)
        effects.staged = True

    def request_from_home(
        self, effects: StepEffects, command: events.ReadBarrier | events.Leave
    ) -> None:
        """What the home's engine is asked. Raises ``Conflict``."""
        if isinstance(command, events.Leave):
            if self.home is not None and command.stays:
                self.home.give_way(effects)
            elif self.home is not None:
                self.home.leave(effects, command.to)
        elif self.home is None:
            raise Conflict("this node lives in no ledger yet", hint="found a mesh first")
        else:
            self.home.read_barrier(effects, command.request)

    def _on_decided(self, effects: StepEffects, decided: Decided) -> None:
        home = self.home
        assert home is not None
        self.chains.advance(decided.header, decided.next_epoch)
        self.time.note_final(decided.header.ledger, decided.header.height)
        if decided.next_epoch is None:
            self.overlay.restart()
        else:  # with the epoch the rules may change
            self.overlay = self.make_overlay()
        self._announce_heads()
        self._anchoring.soon(effects.now)
        final = events.BlockFinalized(
            decided.header.ledger,
            decided.header.height,
            tuple(decided.entries),
            tuple(decided.verdicts),
            resumed_by(decided.entries, self._logs, home),
        )
        for entry, _ in final.resumed:
            self._logs.note_revised(entry)
        registry = self._anchoring.registry
        for entry in decided.entries:
            if entry.kind in registry.skippable:  # of a machine's calls only the rows are read
                self._logs.forget(entry.id)
        ordered = zip(decided.entries, decided.verdicts, strict=True)
        copies = (each for each in final.resumed if each[0].id in self._logs.copies)
        alarms = contradictions_in([*ordered, *copies], home.chain.state, registry.contradicting)

        def then(later: StepEffects) -> None:
            home.durable_height = final.height
            home.runner.release_readers(later)
            later.notify(final)
            self._finalized(later, final)
            if any(entry.kind in (ANCHOR_TYPE, RESUME_TYPE) for entry in final.entries):
                later.notify(events.AnchorsMoved(final.ledger, final.height))
            self._anchoring.announce_proven(later, final.ledger, final.height)
            for alarm in alarms:
                later.notify(alarm)
            self.rule_upgrades.hear(later, final)
            self._carry_out(later, self.chains.settle(final.ledger, later.now))
            self.validators.look_back(later, final)
            self._again.hear(later, home, final)
            if home is self.home:
                self.deferred_entries.hear(later, home, final)
                self.credential_renewal.hear(later, final)
                self.restart.soon(later)
            self.migration.soon(later)
            self.succeed(later)

        effects.with_next_commit(then)  # the home says how soon
        self._decided(effects, decided)
        self._contradicted(effects, [alarm.ids for alarm in alarms])

    def _on_behind(self, effects: StepEffects, node: bytes | None, height: int) -> None:
        assert self.home is not None
        peer = node if node in self._links else next(iter(self._links), None)
        if peer is not None:
            self.hear(effects, chain_events.HeadsSeen(peer, ((self.home.ledger, height),)))

    def request_blocks(self, effects: StepEffects, peer: bytes, ledger: bytes, height: int) -> None:
        """Ask a connected peer for a ledger up to a height."""
        if peer in self._links:
            self.hear(effects, chain_events.HeadsSeen(peer, ((ledger, height),)))

    @property
    def knows_extracts(self) -> bool:
        """Whether the rules of the home have extracts."""
        home = self.home
        rules = kinds_for_edition(self._anchoring.registry, home.chain.rules) if home else None
        return rules is not None and rules.has_extracts

    def final_verdict(self, entry: Entry) -> Verdict | None:
        """What a county's ledger decided about a transaction; ``None`` while it has not."""
        if self.home is None or (first := self.home.chain.verdict_of(entry)) is None:
            return None
        state = self.home.chain.state
        verdict = outcome_of(state, entry.id) or first
        if entry.kind in self._anchoring.registry.clinic_changes:
            verdict = verdict_now(state, entry, verdict)
        if verdict.code == Rejection.CARRIED:
            verdict = refused_spends(state, entry.author, entry.id).get(entry.id, verdict)
        is_waiting = verdict.code == Rejection.CARRIED and not self._anchoring.is_anchored(entry)
        return None if is_waiting else verdict

    def make_overlay(self) -> Overlay:
        """What is provisional, worked out afresh on the home as it is now."""
        home = self.home if self.home is None or self.home.halted != PLACING else None
        is_countys = self._anchoring.home_machine.is_countys
        return make_overlay(
            home=home,
            empty=self.empty,
            waits=self._anchoring.revocation_cutoffs,
            logs=self._logs,
            machine=self.machine,
            network=self.identity.network,
            clock=self._world.clock,
            present_ms=self.time.wall_ms,
            kept=self._kept(self._world.disk, self.machine) if home is None else None,
            weight=self._anchoring.registry.weight,
            has_copies=None if is_countys else self._anchoring.has_copies,
        )
