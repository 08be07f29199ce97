"""The ledger a node lives in: its chain, and its engine if it has a seat in this epoch.

Blocks are decided by its engine or come verified from ``replica/transfer/chains.py``; both ways end
in ``apply_block``: checked (executed), staged, and announced as final when durable. A block whose
bodies are not here yet waits; an invalid one, or a fork, halts the ledger and is never applied.

``consensus/runner.py`` drives the engine from epoch to epoch. This class is its ``EngineHost``.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.consensus.interface import (
    Behind,
    Block,
    BlockCheck,
    ConsensusEngine,
    ConsensusEvent,
    Decide,
    Evidence,
    Header,
    Leave,
    ReadAt,
    ReadFailed,
    Record,
    Recovered,
    Work,
)
from p2pmed.consensus.raft.rows import lost_key
from p2pmed.consensus.reads import READERS_MAX, ReadResult
from p2pmed.consensus.runner import ENGINES, EngineNotice, EngineRunner, Engines
from p2pmed.engine import DeadlineReached, Instant, earliest_deadline
from p2pmed.errors import InvariantError, Unavailable
from p2pmed.identity.keys import DeviceKeys
from p2pmed.ledger.chain import Chain, Decided
from p2pmed.ledger.genesis import FoundingProof, ledger_id
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import StateMachine
from p2pmed.ledger.stored_blocks import StoredBlock, block_time_ms, carried_height, next_epoch
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.county import ANCHOR_TYPE
from p2pmed.mesh.ledger_merge import IMPORT
from p2pmed.mesh.outcomes import RESUME_TYPE
from p2pmed.mesh.reclaims import RECLAIM_TYPE
from p2pmed.mesh.seats import validator_keys
from p2pmed.quorum.certificate import Certificate, Epoch, VerifySignature
from p2pmed.replica import events
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.membership.vote_keys import VoteKeys
from p2pmed.replica.ordering.catch_up import ENTRIES_A_STEP, ProvenBlocks
from p2pmed.replica.ordering.engine_storage import forget_rows, row_key, rows_of
from p2pmed.replica.ordering.proposals import Proposals
from p2pmed.replica.ordering.read_barriers import read_reply
from p2pmed.replica.transfer.chains import FORKED
from p2pmed.replica.transfer.state_installer import is_placing
from p2pmed.sentences import say
from p2pmed.wire import cose
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Space, World

if TYPE_CHECKING:
    from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds

LEDGER_FORKED: Final = "two certified blocks at one height"
SUCCEEDED: Final = "this node lives in the ledger's successor"
PLACING: Final = "a snapshot of the ledger is being put in place"
GIVE_WAY_MS: Final = 2_000
"""Between attempts to hand over, so that validators none of which can work do not race."""
OTHER_RULES: Final = "this program does not know the ledger's rules: update it"
_RUN_AGAIN: Final = frozenset({ANCHOR_TYPE, IMPORT, RECLAIM_TYPE, RESUME_TYPE})
"""Types that execute entries which another ledger, or an earlier block, has ordered."""


def other_result(kinds: Iterable[str]) -> str:
    """Why a block with transactions of these types is not valid here."""
    return (
        f"{', '.join(kinds)} gives another result here than on the seat that proposed it: "
        "the code differs between the nodes, or is not deterministic"
    )


class ConsensusFrame(Wire, tag=40):
    """A message of an engine, opaque here; engines of two epochs never hear each other."""

    ledger: Bytes32
    epoch: NonNegativeInt
    message: bytes


class LocalLedger:
    """One ledger executed on this node."""

    def __init__(
        self,
        *,
        world: World,
        logs: AuthorLogs,
        keys: DeviceKeys,
        founding: FoundingProof,
        machine: StateMachine,
        links: Collection[bytes],
        holds: Callable[[bytes, LogKey], int],
        anchoring: AnchorRounds,
        on_decided: Callable[[StepEffects, Decided], None],
        on_behind: Callable[[StepEffects, bytes | None, int], None],
        on_epoch: Callable[[StepEffects, Epoch, bool], None],
        on_recovered: Callable[[StepEffects], None],
        vote_keys: VoteKeys,
        on_evidence: Callable[[StepEffects, Epoch, Evidence | Decide], None],
        engines: Engines | None = None,
        muted: bool = False,
        resumed: bool = False,
        end: int | None = None,
        verify: VerifySignature = cose.verify,
        wall: Callable[[], int] | None = None,
        clock_of: Callable[[bytes], int | None] = lambda peer: None,
        is_revoked_ahead: Callable[[], bool] = bool,
    ) -> None:
        self.founding = founding
        genesis = founding.genesis
        self.ledger = ledger_id(genesis)
        self._world = world
        self._me = keys.node_id
        self._on_decided = on_decided
        self._on_behind = on_behind
        self._on_epoch = on_epoch
        self._on_recovered = on_recovered
        self._on_evidence = on_evidence
        self._vote_keys = vote_keys
        self._engines = engines or ENGINES
        self._verify = verify
        self._resumed = resumed
        self.muted = muted
        """Whether it has forgotten votes, as a restored home has; BFT recovers by itself (R12)."""
        forked = world.disk.get(Space.LOCAL, FORKED + self.ledger) is not None
        self.halted = LEDGER_FORKED if forked else PLACING if is_placing(world.disk) else ""
        """Why nothing is ordered or executed any more; empty if all is well."""
        self.is_halt_unannounced = False
        """It met unknown rules, which ``rule_outlines.py`` may still rebuild."""
        self._links = links
        self._gave_way = Instant(world.clock.now() - GIVE_WAY_MS), 0
        """When it last tried to hand over because it cannot work, and how often it has."""
        self.proposing = Proposals(
            me=self._me,
            logs=logs,
            links=links,
            holds=holds,
            clock_of=clock_of,
            is_revoked_ahead=is_revoked_ahead,
        )
        self.chain = self.proposing.chain = Chain(
            disk=world.disk,
            logs=logs,
            genesis=genesis,
            machine=machine,
            wall=wall or world.clock.wall_ms,
            available=self.proposing.available,
            ready=anchoring.ready,
            now=world.clock.now,
            heard=lambda log_key: max((holds(peer, log_key) for peer in links), default=0),
            halfway=anchoring.is_halfway,
            is_missing_verdict=anchoring.is_missing_verdict,
            has_failed=partial(anchoring.village_blocks.has_failed, anchoring.registry),
            waits=anchoring.revocation_cutoffs,
            weight=anchoring.registry.weight,
        )
        self.chain.state.is_replaced = is_placing(world.disk)
        self.proven = ProvenBlocks(self.chain, carried_height(world.disk, self.ledger), end)
        self._registry = anchoring.registry
        self._skippable, self._astray_at = anchoring.registry.skippable, 0
        self.astray_ms = 0
        """While it ``is_astray``: the time of its next block, which may not stay at hand."""
        self._is_substituting = False
        """Whether it has led a block with calls of a machine that this program lacks."""
        self._entries_left = ENTRIES_A_STEP
        """What weight of proven blocks may be applied before the next flush."""
        if not self.chain.knows_rules:
            self.halted = self.halted or OTHER_RULES
        self.durable_height = self.chain.height
        """Height up to which blocks are flushed: what may be called *final*."""
        self.answered_height = self.chain.height
        """Height up to which calls may be answered; a block may wait for its flush there."""
        self.decided_only_calls = False
        """Whether the last block had only calls, which were answered before its flush."""
        self.runner: EngineRunner[StepEffects, int] = EngineRunner(self, self.chain.epochs.begun_at)
        self.epoch = self.chain.epoch
        self._intact: Epoch | None = None
        """The epoch whose stored rows are known not to say that votes were forgotten."""
        self.seat = self.proven.seat_of(self._me)
        self._start_engine(world.clock.now())

    def _start_engine(self, now: Instant) -> None:
        """Vote in this epoch, if this node has a seat in it and the seat's key."""
        self.chain.seat = self.seat or 0
        if self.seat is None or self.halted in (OTHER_RULES, PLACING) or self.assumes_rules:
            return
        key = self.epoch.validators[self.seat].vote_key
        if (signer := self._vote_keys.signer(key, fresh=self.needs_fresh_key)) is None:
            return
        memory = {
            "amnesic": self.muted,
            "resumed": self._resumed,
            "is_timely": self.chain.is_timely,
        }
        self.runner.start(
            self._engines[self.founding.genesis.engine],
            seat=self.seat,
            signer=signer,
            application=self.proposing,
            rng=self._world.rng,
            records=rows_of(self._world.disk, self.epoch),
            tip=self.chain.head,
            certificate=self.chain.head_certificate,
            now=now,
            verify=self._verify,
            **(memory if self.founding.genesis.engine == "bft" else {"bodies": self.proposing}),
        )

    @property
    def engine(self) -> ConsensusEngine | None:
        """The consensus engine of the current epoch, if this node votes in it."""
        return self.runner.engine

    @property
    def height(self) -> int:
        """The height of the last applied block."""
        return self.chain.height

    @property
    def assumes_rules(self) -> bool:
        """Whether it executes certified blocks by rules whose hash was not matched."""
        return bool(assumed := self._registry.assumed) and self.chain.rules in assumed

    @property
    def lacks_rules(self) -> bool:
        """Whether it is halted at unknown rules, or assumes them; either way it casts no vote."""
        return self.halted == OTHER_RULES or (not self.halted and self.assumes_rules)

    @property
    def needs_fresh_key(self) -> bool:
        """Whether it may vote only with a key made since: Raft cannot bound what it forgot."""
        return self.muted and self.founding.genesis.engine != "bft"

    @property
    def has_forgotten(self) -> bool:
        """Whether its Raft engine found that rows of this epoch are gone (raft.md, 8.1)."""
        if self._intact is not self.epoch:  # asked after every block, so the disk is read once
            row = row_key(self.epoch, lost_key(self.epoch.number))
            if self._world.disk.get(Space.CONSENSUS, row) is not None:
                return True
            self._intact = self.epoch
        return False

    def is_voting_soon(self, entries: Sequence[Entry]) -> bool:
        """Whether another seat is about to propose these entries, which were just staged."""
        if self.engine is None or self.halted:
            return False
        if self._are_ordered_without(entries) and not self.leads:
            return True
        leader = self.engine.next_proposer
        if leader is None or not self.proposing.takes_offers(leader):
            return False
        return all(map(self.proposing.fresh_end, dict.fromkeys(each.log_key for each in entries)))

    def can_have_wait(self, entries: Sequence[Entry]) -> bool:
        """Whether no receipt and no proposal needs the ``Have`` of these (gossip.md, 5.6)."""
        is_proposed = self.chain.is_proposed
        return self._are_ordered_without(entries) or all(
            each.kind in self._skippable and is_proposed(each.log_key, each.seq + 1)
            for each in entries
        )

    def _are_ordered_without(self, entries: Sequence[Entry]) -> bool:
        """Whether these are calls of which the leader's copy and their author's make a quorum."""
        if self.engine is None or self.founding.genesis.engine != "raft" or self.epoch.quorum != 2:
            return False
        if not all(each.kind in self._skippable and each.author in self._links for each in entries):
            return False
        leader = self.engine.status()["leader"]
        validators = (self.epoch.index_of(each.author) for each in entries)
        return leader != -1 and all(validator not in (None, leader) for validator in validators)

    @property
    def deadline(self) -> Instant | None:
        """The engine's, or when an entry has waited long enough for others."""
        if self.runner.engine is None or self.halted:
            return None
        waits = self.chain.patience.deadline, self.chain.gathering.deadline
        return earliest_deadline(self.runner.deadline.get(), *waits)

    def on_deadline(self, effects: StepEffects) -> None:
        """Let the engine act, also on what need not wait any longer."""
        effects.work |= self.chain.patience.expire(effects.now) | self.chain.gathering.expire(
            effects.now
        )
        self.run(effects, DeadlineReached())
        if getattr(self._world.disk, "low", False) or self._is_substituting:
            self.give_way(effects)

    # --- driving the engine -----------------------------------------------------------------

    def run(self, effects: StepEffects, event: ConsensusEvent) -> None:
        """Pass an event to the consensus engine, if one is running."""
        self.runner.run(effects, event)

    def store_records(self, records: Sequence[Record]) -> None:
        """Stage the consensus engine's persistent records for writing, under the current epoch."""
        stage, lost = self._world.disk.stage, lost_key(self.epoch.number)
        for record in records:
            stage(Space.CONSENSUS, row_key(self.epoch, record.key), record.value)
            if record.key == lost:
                self._intact = None

    def send(self, effects: StepEffects, validator_index: int | None, message: bytes) -> None:
        """Send a consensus message to one validator, or to all the others."""
        frame = ConsensusFrame(self.ledger, self.epoch.number, message)
        if validator_index is not None:
            effects.send(self.epoch.validators[validator_index].node, frame, control=True)
            return
        for validator in self.epoch.validators:
            if validator.node != self._me:
                effects.send(validator.node, frame, control=True)

    def observe(self, effects: StepEffects, notice: EngineNotice) -> None:
        """Pass a notice from the consensus engine to the component that handles it."""
        match notice:
            case Decide() | Evidence():
                self._on_evidence(effects, self.epoch, notice)
            case Behind(height, seat):
                node = None if seat is None else self.epoch.validators[seat].node
                self._on_behind(effects, node, height)
            case Recovered():
                self._on_recovered(effects)
            case ReadAt() | ReadFailed():
                is_unflushed = self.chain.height > self.durable_height
                effects.staged |= self.runner.reads.is_waiting and is_unflushed

    def answer_reader(self, effects: StepEffects, request: int, result: ReadResult) -> None:
        """Reply to a linearizable read request (``ReadBarrier``) with a height or an error."""
        effects.effects.append(read_reply(request, result, self.durable_height))

    def read_barrier(self, effects: StepEffects, request: int) -> None:
        """Answer when what is read here is linearizable. Raises ``Unavailable``."""
        if self.engine is None or self.halted:
            raise Unavailable(
                "this node has no voice in its ledger, so no quorum answers it",
                hint="ask a node that has a seat, or read what is final here",
            )
        if self.runner.reads.is_full:
            raise Unavailable(
                say("{0} readers wait already", READERS_MAX), hint="let them be answered first"
            )
        self.runner.read(effects, request)

    def leave(self, effects: StepEffects, to: bytes = b"") -> None:
        """If this node leads, let the validator ``to`` lead, or any other."""
        self.run(effects, Leave(self.epoch.index_of(to) if to else None))

    @property
    def leads(self) -> bool:
        """Whether it is the Raft leader."""
        return self.engine is not None and self.engine.status().get("role") == "leader"

    def give_way(self, effects: StepEffects) -> None:
        """This node cannot work: if it leads, hand over to each connected validator in turn."""
        at, count = self._gave_way
        if effects.now < at + GIVE_WAY_MS or self.seat is None or not self.leads:
            return
        validators = self.epoch.validators
        after = ((self.seat + step) % len(validators) for step in range(1, len(validators)))
        if near := [validator for validator in after if validators[validator].node in self._links]:
            self._gave_way, self._is_substituting = (effects.now, count + 1), False
            if not count:
                effects.notify(
                    events.Alarm("gave_way", (), "this leader cannot work, and hands over")
                )
            self.run(effects, Leave(near[count % len(near)]))

    @property
    def is_leaving(self) -> bool:
        """Whether it still hands over what it leads."""
        return self.engine is not None and self.engine.status().get("hands_to", -1) != -1

    # --- decided blocks ---------------------------------------------------------------------

    def check_decided(self, block: Block) -> Block:
        """Execute a decided block, and return it as it is stored. Raises ``InvariantError``."""
        if self.chain.check(block, is_final=True) is not BlockCheck.VALID:
            height = block.header.height
            raise InvariantError(say("block {0} is decided and does not apply", height))
        return self.chain.bare(block)

    def is_seal(self, block: Block) -> bool:
        """Whether a block ends the current epoch by naming the next one."""
        return next_epoch(StoredBlock(block)) is not None

    def take(self, effects: StepEffects, stored: StoredBlock) -> None:
        """A block that is proven final: apply it now, or when its bodies are here."""
        self.proven.add(stored)
        self.advance(effects)

    def advance(self, effects: StepEffects) -> None:
        """Apply proven blocks as far as their bodies are here, and one turn's worth at a time."""
        while not self.halted and not self.is_astray and self._entries_left > 0:
            run, invalid = self.proven.next_run()
            if invalid:
                height, kinds = self.chain.differing
                if height == invalid and self._may_differ(height, kinds):
                    self._go_astray(invalid)
                    return
                cause = f": {other_result(kinds)}" if kinds and height == invalid else ""
                self.halt(effects, f"certified block {invalid} is invalid{cause}")
            if not run:
                return
            for stored in run:
                self._entries_left -= 1 + self.chain.weight_of(stored.block.header)
                self.runner.apply(effects, stored.block, stored.tail, stored.certificate)
            if self._entries_left <= 0:
                effects.when_durable(self._go_on)

    def _go_astray(self, height: int) -> None:
        block = self.proven.following()
        self._astray_at, self.astray_ms = height, block_time_ms(block) if block else 0

    def _may_differ(self, height: int, kinds: Collection[str]) -> bool:
        """Whether other code of the application may explain another result for this block."""
        if self.assumes_rules or self.chain.unexplained == height:
            return True
        varying = self._skippable | self._registry.unfit | self._registry.unconfirmed
        return bool(varying) and not (varying | _RUN_AGAIN).isdisjoint(kinds)

    @property
    def is_astray(self) -> bool:
        """Whether its code, or assumed rules, give another result than a certified block states.

        Only a snapshot leads on (``replica/maintenance/snapshots.py``).
        """
        return self._astray_at > self.chain.height

    @property
    def needs_earlier_class(self) -> bool:
        """Whether the only validator cannot replay its blocks because the application changed.

        It has lost state, and needs the code that first executed those blocks.
        That code is an earlier version of a state machine's class.
        """
        return self.is_astray and self.muted and validator_keys(self.epoch) == [self._me]

    @property
    def rests(self) -> bool:
        """Whether it goes on with proven blocks when the last ones are flushed."""
        return self._entries_left <= 0 and not self.halted

    def _go_on(self, effects: StepEffects) -> None:
        self._entries_left, effects.work = ENTRIES_A_STEP, True

    def apply_block(
        self,
        effects: StepEffects,
        block: Block,
        tail: tuple[Header, ...],
        certificate: Certificate | None,
        *,
        is_own: bool,
    ) -> bool:
        """Apply a validated block and stage its effects; return whether it ends the epoch."""
        decided = self.chain.decide(block, certificate, tail)
        effects.work = True
        if is_own and self._registry.adopted and self.leads:
            missing = (e.kind for e in decided.entries if not self._registry.find(e.kind, 1))
            self._is_substituting |= not self._skippable.isdisjoint(missing)
        self.decided_only_calls = is_own and self._answers_at_once(decided)
        if self.decided_only_calls:
            self.answered_height = decided.header.height
            effects.notify(events.CallsDecided(tuple(decided.entries)))
            effects.staged |= self.runner.reads.is_waiting
        else:
            effects.staged = True
        self._on_decided(effects, decided)
        return decided.next_epoch is not None

    def _answers_at_once(self, decided: Decided) -> bool:
        """Whether a block's calls are answered before it is flushed (``spec/raft.md``, 7.5)."""
        return (
            self.founding.genesis.engine == "raft"
            and decided.next_epoch is None
            and decided.header.height == max(self.durable_height, self.answered_height) + 1
            and all(entry.kind in self._skippable for entry in decided.entries)
        )

    # --- from epoch to epoch ------------------------------------------------------------------

    def end_epoch(self) -> None:
        """Discard the finished epoch's consensus state, and switch to the next epoch."""
        self.forget(self.epoch)
        self.epoch = self.chain.epoch
        self.seat = self.proven.seat_of(self._me)
        if not self.chain.knows_rules:
            self.halted, self.is_halt_unannounced = OTHER_RULES, True

    def start_engine(self, effects: StepEffects) -> None:
        """Begin to vote in the new epoch, if this node may."""
        self._start_engine(effects.now)
        effects.work = True

    def announce_epoch(self, effects: StepEffects, old: Epoch, decided_here: bool) -> None:
        """Notify the other components that the block which ends the epoch ``old`` is durable."""
        self._on_epoch(effects, old, decided_here)

    def resume(self, now: Instant) -> None:
        """The rules that it lacked have been rebuilt: go on, and vote if it has a seat."""
        self.halted, self.is_halt_unannounced = "", False
        self._skippable = self._registry.skippable
        self.proven.carried = carried_height(self._world.disk, self.ledger)
        self._start_engine(now)

    def forget(self, epoch: Epoch) -> None:
        """Stage the end of all that this node voted with in an epoch that is over."""
        forget_rows(self._world.disk, epoch)
        if (validator := epoch.index_of(self._me)) is not None:
            self._vote_keys.forget(epoch.validators[validator].vote_key)

    def retire(self, reason: str = SUCCEEDED) -> None:
        """Something else takes its place, as ``reason`` says."""
        self.halted, self.runner.engine = reason, None
        self.chain.state.is_replaced |= reason == PLACING

    def halt(self, effects: StepEffects, reason: str) -> None:
        """Stop this ledger for good: what follows needs people."""
        self.halted = reason
        effects.notify(events.Halted(self.ledger, reason))

    def work(self, effects: StepEffects) -> None:
        """Logs grew, or others hold more: there may be something to order."""
        self.advance(effects)
        self.run(effects, Work())
