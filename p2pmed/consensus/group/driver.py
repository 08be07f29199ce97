"""Connect a group member's log, storage and messages to its consensus engine.

An engine knows seats, and the program knows addresses: this module translates. Rows count as
durable within a step, because the program stores a ``Ready`` before it sends its messages.
The engine runs in the ``EngineRunner`` that nodes also use.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from p2pmed.consensus import interface as core
from p2pmed.consensus.group.block_builder import BlockBuilder
from p2pmed.consensus.group.formats import ENGINE_ROWS, ProvenBlock
from p2pmed.consensus.group.identity import MemberSigner
from p2pmed.consensus.group.log import CommandLog, ProvenRun
from p2pmed.consensus.group.output import ENGINE, HEAD_BYTES, ReadyBuffer
from p2pmed.consensus.group.proposals import ProposalPool
from p2pmed.consensus.group.reads import ReadQueue
from p2pmed.consensus.group.rosters import RosterChain
from p2pmed.consensus.reads import ReadResult
from p2pmed.consensus.runner import ENGINES, EngineNotice, EngineRunner
from p2pmed.engine import Instant, Rng
from p2pmed.errors import InvariantError
from p2pmed.quorum.certificate import Certificate, Epoch

_EPOCH_BYTES: Final = 4


class MemberStep:
    """The current time and deferred callbacks of a consensus member while it handles an event.

    The callbacks run after the step's writes.
    """

    def __init__(self) -> None:
        self.now = Instant(0)
        self.waiting: deque[Callable[[MemberStep], None]] = deque()

    def when_durable(self, then: Callable[[MemberStep], None]) -> None:
        """Queue the callback ``then`` to run after this step's writes."""
        self.waiting.append(then)


class EngineDriver:
    """Connects a member's log, storage and messages to its consensus engine (``EngineHost``).

    A member that is not a validator runs no engine.
    """

    halted = ""

    def __init__(
        self,
        *,
        log: CommandLog,
        pool: ProposalPool,
        reads: ReadQueue,
        rosters: RosterChain,
        signer: MemberSigner,
        rng: Rng,
        out: ReadyBuffer,
        stored: Mapping[bytes, bytes],
        is_thin: Callable[[int], bool],
    ) -> None:
        self._is_thin = is_thin
        self._log, self._pool, self._reads, self._rosters = log, pool, reads, rosters
        self._signer, self._rng, self._out = signer, rng, out
        self.key = signer.key
        self._builder = BlockBuilder(log, pool, rosters)
        self._rows = {key[1:]: row for key, row in stored.items() if key.startswith(ENGINE_ROWS)}
        self._step = MemberStep()
        self.runner: EngineRunner[MemberStep, list[Any]] = EngineRunner(self, rosters.begun_at)
        self.epoch = rosters.epochs[log.position.epoch]
        self._pooled_height = log.position.height
        """The height up to which the pool has dropped decided batches."""
        self._addresses: list[int] = []
        self._others: tuple[int, ...] = ()
        self.seats: dict[int, int] = {}
        """The seat of each address, while an engine runs."""
        self._head = b""
        """What this epoch's engine messages have after their head."""
        self.events: deque[core.ConsensusEvent] = deque()
        self.is_muted = False
        """Whether the engine's messages are dropped. A BFT engine that lags asks ten times a
        second, and the answers would fill a thin line on which the missing blocks are coming."""
        self.behind: tuple[int | None, int] | None = None
        """Set when the engine lacks blocks: who has them, if that is known, and their height."""

    @property
    def leader(self) -> int | None:
        """The address of the leader, if one is known."""
        engine = self.runner.engine
        validator_index = -1 if engine is None else int(engine.status()["leader"])
        return None if validator_index < 0 else self._addresses[validator_index]

    def undecided_commands(self) -> list[bytes]:
        """The commands in the newest run of valid blocks that are not known to be decided."""
        blocks, found = self._builder.executed, list[bytes]()
        newest = max(blocks.values(), key=lambda e: (e.view, e.position.height), default=None)
        digest = newest.position.digest if newest else self._log.position.digest
        while digest != self._log.position.digest:
            if (block := blocks.get(digest)) is None:
                return []  # another block was decided in their place
            found[:0] = (command for batch in block.batches for command in batch.commands)
            digest = block.parent
        return found

    def restart(self, now: Instant) -> None:
        """Start the consensus engine from the last block, at startup or after a snapshot loads."""
        self._step.now = now
        self.runner.stop(self._step)
        if self._log.position.epoch != self.epoch.number:
            self.end_epoch()
        self._start(now, is_after_seal=False)

    def _start(self, now: Instant, *, is_after_seal: bool) -> None:
        tip, number = self._log.tip, self.epoch.number
        self.events.clear()
        self._builder.executed.clear()
        self._reads.tick()
        self._pool.send_again()
        self._head = number.to_bytes(_EPOCH_BYTES, "big")
        self._addresses = [address for address, _ in self._rosters.rosters[number].members]
        validator_index = self.epoch.index_of(self.key)
        if validator_index is None:
            self.seats, self._others = {}, ()
            return
        self.seats = {address: place for place, address in enumerate(self._addresses)}
        self._others = tuple(
            each for each in self._addresses if self.seats[each] != validator_index
        )
        is_bft = self._rosters.is_bft
        self.runner.start(
            ENGINES["bft" if is_bft else "raft"],
            seat=validator_index,
            signer=self._signer,
            application=self._builder,
            rng=self._rng,
            records=self._rows,
            tip=tip.block.header if tip else None,
            certificate=tip.certificate if tip else None,
            now=now,
            **(
                {"has_thin_line": lambda: any(map(self._is_thin, self._others))}
                if is_bft
                else {"campaigns": is_after_seal and validator_index == self._heir()}
            ),
        )
        self.events.append(core.Work())

    def _heir(self) -> int:
        """The seat that campaigns first after a seal: its proposer, else a member that stays."""
        number = self.epoch.number - 1
        before = self._rosters.epochs[number].validators
        proposer = before[self._rosters.proofs[number].seal.proposer]
        validators = (self.epoch.index_of(each.node) for each in (proposer, *before))
        return next(
            (validator_index for validator_index in validators if validator_index is not None), 0
        )

    def receive(self, sender: int, message: bytes) -> None:
        """Queue a peer's message for the consensus engine, unless it is from another epoch."""
        if sender in self.seats and message.startswith(self._head, HEAD_BYTES):
            body = message[HEAD_BYTES + _EPOCH_BYTES :]
            self.events.append(core.Receive(self.seats[sender], body))

    def nudge(self, now: Instant) -> None:
        """Make a Raft follower detect a dead leader sooner while a proposal or read is pending.

        It shortens the election timeout again.
        """
        if not self._rosters.is_bft and self.leader in self._others:
            self._step.now, self._builder.is_nudged = now, True
            self.runner.run(self._step, core.Work())
            self._builder.is_nudged = False

    def append(self, run: ProvenRun, now: Instant) -> None:
        """Apply blocks that were fetched from a peer and verified as final."""
        self._step.now = now
        for proven, executed in run:
            self._builder.executed[executed.position.digest] = executed
            self.runner.apply(self._step, proven.block, proven.tail, proven.certificate)

    def run(self, now: Instant) -> None:
        """Feed events to the consensus engine until no work is left."""
        step, runner, events = self._step, self.runner, self.events
        step.now = now
        while True:
            if step.waiting:
                step.waiting.popleft()(step)
            elif events:
                runner.run(step, events.popleft())
            elif (position := self._log.position).height != self._pooled_height:
                self._pooled_height = position.height
                self._builder.forget(position.height)
                self._pool.decided(position)
                events.append(core.Work())
            elif not (self._reads.count and self._read()):
                break
        if self._pool.undecided:
            leader = () if self._rosters.is_bft else (self.leader,)
            self._pool.send(tuple(each for each in self._others if not leader or each in leader))

    def _read(self) -> bool:
        """Answer readers, and begin one read for all queued tokens; whether one began."""
        runner = self.runner
        runner.release_readers(self._step)
        if runner.engine is None or runner.reads.is_asking or not (tokens := self._reads.take()):
            return False
        runner.read(self._step, tokens)
        return True

    # --- what the runner calls ------------------------------------------------------------------

    @property
    def height(self) -> int:
        """The height of the last applied block."""
        return self._log.position.height

    @property
    def durable_height(self) -> int:
        """The height of the last applied block, which counts as durable for reads.

        It equals ``height``, because a ``Ready`` is stored before its reads are answered.
        """
        return self._log.position.height

    def store_records(self, records: Sequence[core.Record]) -> None:
        """Queue the consensus engine's persistent state for the application to write to disk.

        It goes into the next ``Ready``.
        """
        for record in records:
            self._out.store[ENGINE_ROWS + record.key] = record.value
            if record.value is None:
                self._rows.pop(record.key, None)
            else:
                self._rows[record.key] = record.value

    def send(self, step: MemberStep, validator_index: int | None, message: bytes) -> None:
        """Queue a consensus message for one validator, or for all others if ``validator_index`` is
        ``None``.

        It goes into the next ``Ready``.
        """
        receivers = self._others if validator_index is None else (self._addresses[validator_index],)
        if not self.is_muted:
            self._out.offer(receivers, self._head + message, ENGINE)

    def observe(self, step: MemberStep, notice: EngineNotice) -> None:
        """Record the engine's notice that it is behind, so that the blocks get fetched."""
        if isinstance(notice, core.Behind):
            address = None if notice.seat is None else self._addresses[notice.seat]
            self.behind = address, notice.height

    def answer_reader(self, step: MemberStep, reader: list[Any], result: ReadResult) -> None:
        """Complete a batch of linearizable read requests, or requeue them if the read failed."""
        self._reads.finish(reader, result)

    def check_decided(self, block: core.Block) -> core.Block:
        """Return a decided block, or raise ``InvariantError`` if it was never validated."""
        if core.header_digest(block.header) not in self._builder.executed:
            raise InvariantError(f"block {block.header.height} is decided and was not checked")
        return block

    def is_seal(self, block: core.Block) -> bool:
        """Whether a validated block changes the group's members, and so ends the epoch."""
        return self._builder.executed[core.header_digest(block.header)].following is not None

    def apply_block(
        self,
        step: MemberStep,
        block: core.Block,
        tail: tuple[core.Header, ...],
        certificate: Certificate | None,
        *,
        is_own: bool,
    ) -> bool:
        """Append a validated block to the log, and return whether it ends the epoch."""
        executed = self._builder.executed[core.header_digest(block.header)]
        self._log.append(ProvenBlock(block, certificate, tail), executed)
        return executed.following is not None

    def end_epoch(self) -> None:
        """Delete the consensus engine's stored state, and switch to the next block's epoch."""
        self._out.store |= {ENGINE_ROWS + key: None for key in self._rows}
        self._rows, self.epoch = {}, self._rosters.epochs[self._log.position.epoch]

    def start_engine(self, step: MemberStep) -> None:
        """Start the consensus engine of a new epoch, after a change of members.

        One member campaigns at once if the epoch has no block yet.
        """
        is_after_seal = self._rosters.begun_at(self.epoch.number) == self.height + 1
        self._start(step.now, is_after_seal=is_after_seal)

    def announce_epoch(self, step: MemberStep, old: Epoch, decided_here: bool) -> None:
        """Ignore the notice of a membership change, since a heartbeat tells the peers of it.

        ``Member`` sends that heartbeat at the end of its step.
        """
