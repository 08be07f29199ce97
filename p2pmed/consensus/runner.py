"""Run the consensus engine, and replace it at each new epoch (change of the validator set).

The *host* owns the log, the rows and the network. The runner owns the order of what happens:

* An engine's effects are carried out in order, and it takes no event before the last of them.
* Decided blocks are applied together with the one that has their certificate, in the commit of
  the step that decided them. Empty blocks above a seal become its tail.
* A block that came from a peer is announced to the engine once its certificate is applied.
* A seal ends its engine, whose rows are deleted in the same commit. The next epoch's engine
  starts only when that commit is durable.

Both nodes and ``Member`` use this module.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, Protocol, Self, TypeAlias, TypeVar

from p2pmed.consensus.interface import (
    Application,
    Behind,
    Block,
    Broadcast,
    Certified,
    ConsensusEffect,
    ConsensusEngine,
    ConsensusEvent,
    Decide,
    Evidence,
    Header,
    ReadAt,
    ReadFailed,
    Record,
    Recovered,
    SendTo,
    Signer,
    Store,
)
from p2pmed.consensus.reads import ReadBarriers, ReadResult
from p2pmed.engine import Deadline, Instant, Persisted, Rng
from p2pmed.quorum.certificate import Certificate, Epoch

Engines: TypeAlias = dict[str, Callable[..., ConsensusEngine]]
EngineNotice: TypeAlias = Decide | Behind | Evidence | Recovered | ReadAt | ReadFailed


def _bft(**given: Any) -> ConsensusEngine:
    from p2pmed.consensus.bft.engine import BftEngine

    return BftEngine(**given)


def _raft(**given: Any) -> ConsensusEngine:
    from p2pmed.consensus.raft.engine import RaftEngine

    return RaftEngine(**given)


ENGINES: Final[Engines] = {"bft": _bft, "raft": _raft}
"""By name. A program loads only the engine that it runs."""


class HostStep(Protocol):
    """The context for handling one consensus event, whose disk writes commit atomically."""

    now: Instant

    def when_durable(self, then: Callable[[Self], None]) -> None:
        """Call ``then`` in a later step, once all that is staged so far is durable."""


_StepT_contra = TypeVar("_StepT_contra", contravariant=True)
_ReaderT_contra = TypeVar("_ReaderT_contra", contravariant=True)


class EngineHost(Protocol[_StepT_contra, _ReaderT_contra]):
    """The log, storage and network that an ``EngineRunner`` works on."""

    epoch: Epoch
    """The epoch of the engine; only the host changes it."""
    halted: str
    """Why no engine may take a step; empty if it may."""

    @property
    def height(self) -> int:
        """The height of the last applied block."""

    @property
    def durable_height(self) -> int:
        """The height up to which applied blocks are durable."""

    def store_records(self, records: Sequence[Record]) -> None:
        """Stage the consensus engine's persistent state for the next commit."""

    def send(self, step: _StepT_contra, validator_index: int | None, message: bytes) -> None:
        """Send a consensus message to validator number ``validator_index``; to all others if
        ``None``."""

    def observe(self, step: _StepT_contra, notice: EngineNotice) -> None:
        """React to an event that the consensus engine reports, such as that it lacks blocks."""

    def answer_reader(
        self, step: _StepT_contra, reader: _ReaderT_contra, result: ReadResult
    ) -> None:
        """Deliver the result of a linearizable read to the reader that requested it."""

    def check_decided(self, block: Block) -> Block:
        """Validate a decided block, and return it in the form in which it is stored.

        Raises ``InvariantError`` if it is invalid.
        """

    def is_seal(self, block: Block) -> bool:
        """Whether a validated block is the last of its consensus epoch."""

    def apply_block(
        self,
        step: _StepT_contra,
        block: Block,
        tail: tuple[Header, ...],
        certificate: Certificate | None,
        *,
        is_own: bool,
    ) -> bool:
        """Stage a validated block as the log's next, and return whether it ends the epoch."""

    def end_epoch(self) -> None:
        """Stage the deletion of the consensus engine's stored state, and go to the next epoch."""

    def start_engine(self, step: _StepT_contra) -> None:
        """Start the consensus engine for a new epoch, if this node is one of its voters."""

    def announce_epoch(self, step: _StepT_contra, old: Epoch, decided_here: bool) -> None:
        """Called when the block that ends the epoch ``old`` has become durable."""


class EngineRunner[StepT: HostStep, ReaderT]:
    """Runs the current epoch's consensus engine, and tracks the pending linearizable reads.

    ``begun_at(number)``: the height at which an epoch began, or ``None``.
    """

    def __init__(
        self, host: EngineHost[StepT, ReaderT], begun_at: Callable[[int], int | None]
    ) -> None:
        self._host = host
        self.engine: ConsensusEngine | None = None
        self.reads = ReadBarriers[ReaderT](begun_at)
        self.deadline = Deadline(lambda: self.engine.deadline if self.engine else None)
        self._events: deque[ConsensusEvent] = deque()
        self._is_stepping = False
        self._is_sealed = False
        """Whether the seal was applied, and the epoch's engine is about to end."""
        self._deciding: list[Block] = []
        """What the engine decided, up to the one with the certificate."""
        self._unproven: list[Header] = []
        """Applied headers whose certificate is a descendant's, until that one is applied."""

    def start(
        self,
        make: Callable[..., ConsensusEngine],
        *,
        seat: int,
        signer: Signer,
        application: Application,
        rng: Rng,
        records: Mapping[bytes, bytes],
        tip: Header | None,
        certificate: Certificate | None,
        now: Instant,
        **options: Any,
    ) -> None:
        """Start the current epoch's consensus engine after the last decided block, ``tip``.

        ``options`` are passed to that engine.
        """
        epoch = self._host.epoch
        self.deadline.move()
        self.engine = make(
            epoch=epoch,
            seat=seat,
            signer=signer,
            application=application,
            rng=rng,
            records=records,
            tip=tip,
            tip_certificate=certificate if tip and tip.epoch == epoch.number else None,
            now=now,
            **options,
        )

    def stop(self, step: StepT) -> None:
        """Stop the consensus engine, discard its queued work, and fail its pending reads.

        The readers must ask again.
        """
        self.engine, self._is_sealed, self._deciding, self._unproven = None, False, [], []
        self._events.clear()
        self.deadline.move()
        self._answer(step, self.reads.give_up())

    # --- events and effects -------------------------------------------------------------------

    def run(self, step: StepT, event: ConsensusEvent) -> None:
        """Step the engine, and carry out what it asks, in order.

        What that makes happen to the engine itself (a decided block is applied) comes after
        all that the step asked for: rows must be staged in the order in which they were made.
        """
        host = self._host
        if self.engine is None or host.halted:
            return
        self._events.append(event)
        if self._is_stepping:
            return
        self._is_stepping = True
        self.deadline.move()
        try:
            while self._events and not host.halted:
                for effect in self.engine.step(self._events.popleft(), step.now):
                    self._perform(step, effect)
                if self._is_sealed:
                    self._hand_over(step)
                    break
        finally:
            self._events.clear()
            self._is_stepping = False

    def _perform(self, step: StepT, effect: ConsensusEffect) -> None:
        host = self._host
        match effect:
            case Store(token, records):
                if self._is_sealed:
                    return  # nothing of an epoch that is over is kept
                host.store_records(records)
                engine = self.engine

                def flushed(later: StepT) -> None:
                    if self.engine is engine:
                        self.run(later, Persisted(token))

                step.when_durable(flushed)
            case SendTo(seat, message):
                host.send(step, seat, message)
            case Broadcast(message):
                host.send(step, None, message)
            case Decide(block, certificate):
                host.observe(step, effect)
                self._decide(step, block, certificate)
            case ReadAt() | ReadFailed():
                self._answer(step, self.reads.settle(effect, host.durable_height))
                host.observe(step, effect)
            case _:
                host.observe(step, effect)

    # --- reads --------------------------------------------------------------------------------

    def read(self, step: StepT, reader: ReaderT) -> None:
        """Begin a linearizable read.

        The engine must be running, and ``reads`` must not be full.
        """
        self.run(step, self.reads.begin(reader, self._host.epoch.number))

    def release_readers(self, step: StepT) -> None:
        """Complete the pending linearizable reads whose read index the durable log has reached."""
        if self.reads.is_waiting:
            self._answer(step, self.reads.reached(self._host.durable_height))

    def _answer(self, step: StepT, ended: list[tuple[ReaderT, ReadResult]]) -> None:
        for reader, result in ended:
            self._host.answer_reader(step, reader, result)

    # --- blocks and epochs --------------------------------------------------------------------

    def _decide(self, step: StepT, block: Block, certificate: Certificate | None) -> None:
        """Apply what the engine decided, in this very commit.

        The engine has moved on and will delete its votes up to there: a block that were not
        kept now would be voted on again after a restart. Raises ``InvariantError``.
        """
        host = self._host
        self._deciding.append(block)
        if certificate is None:
            return  # proven by the next one
        run, self._deciding = self._deciding, []
        for count, decided in enumerate(run, 1):
            if self._is_sealed:
                return  # tails, which the seal has with it
            if decided.header.height <= host.height:
                continue
            stored, above = host.check_decided(decided), run[count:]
            if above and not host.is_seal(stored):
                self.apply(step, stored, (), None, is_own=True)
            else:
                tail = tuple(each.header for each in above)
                self.apply(step, stored, tail, certificate, is_own=True)

    def apply(
        self,
        step: StepT,
        block: Block,
        tail: tuple[Header, ...],
        certificate: Certificate | None,
        *,
        is_own: bool = False,
    ) -> None:
        """Apply a validated final block, and notify the engine if it came from a peer."""
        self._is_sealed = self._host.apply_block(step, block, tail, certificate, is_own=is_own)
        if self._is_sealed:
            if not self._is_stepping:
                self._hand_over(step)
        elif not is_own:
            self._unproven.append(block.header)
            if certificate is not None:
                headers, self._unproven = self._unproven, []
                for header in headers:  # an ancestor is proven by its descendant's certificate
                    self.run(step, Certified(header, certificate))

    def _hand_over(self, step: StepT) -> None:
        """End this epoch's engine after its seal, and start the next one's once that is durable."""
        host = self._host
        decided_here, old = self._is_stepping, host.epoch
        self.stop(step)
        host.end_epoch()
        epoch = host.epoch

        def then(later: StepT) -> None:
            if host.epoch is epoch and self.engine is None and not host.halted:
                host.start_engine(later)
            host.announce_epoch(later, old, decided_here)

        step.when_durable(then)
