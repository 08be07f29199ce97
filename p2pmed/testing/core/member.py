"""One seat of a simulated mesh: what the asyncio driver does for an engine, in virtual time.

Rules:

* Effects are carried out in their order. ``Store`` is staged; flushes are one at a time, and
  ``Persisted`` comes when its flush has landed.
* A crash loses the engine and whatever had not landed; a restart reads what had.
* A paused member gets its events late, and its clock goes on meanwhile.
* A clock may run fast or slow and may jump ahead; a monotonic clock never goes back.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.consensus.interface import (
    Behind,
    Block,
    Broadcast,
    Certified,
    ConsensusEffect,
    ConsensusEngine,
    ConsensusEvent,
    Decide,
    Evidence,
    Leave,
    Read,
    ReadAt,
    Receive,
    Record,
    Recovered,
    SendTo,
    Store,
    ValidatorAlive,
    Work,
)
from p2pmed.engine import DeadlineReached, Instant, Persisted
from p2pmed.quorum.certificate import Certificate
from p2pmed.testing.core.counters import Counters, read_items
from p2pmed.testing.core.keys import ValidatorSigner
from p2pmed.values import MutableStruct, field

if TYPE_CHECKING:
    from p2pmed.testing.core.world import CoreWorld

ABSTAINS_VIEWS = 8
"""A seat that recovered from amnesia says nothing in so many views, or fewer (R12)."""

EVENTS_KEPT = 512
"""Events that are made once for all members: what is said to everybody arrives as one."""

FETCH_BLOCKS = 20
"""Blocks in one answer of the stand-in for ``replica/transfer/chains.py``."""


_receive = lru_cache(EVENTS_KEPT)(Receive)
_received = lru_cache(EVENTS_KEPT)(ValidatorAlive)
_WORK, _DEADLINE = Work(), DeadlineReached()


class LocalClock(MutableStruct):
    """A monotonic clock with an error of its own."""

    offset: int = 0
    rate: int = 1_000
    """Milliseconds that it counts in a true second."""

    def read(self, now: int) -> Instant:
        """What it shows at the true instant ``now``."""
        true = now if self.rate == 1_000 else now * self.rate // 1_000
        return Instant(true + self.offset)

    def wait(self, instant: int, now: int) -> int:
        """True milliseconds until it shows ``instant``; 0 if it has."""
        true = instant - self.offset
        if self.rate != 1_000:
            true = -(-true * 1_000 // self.rate)
        return true - now if true > now else 0


class Holders:
    """Who has which counters, as gossip would tell a Raft leader; an ``interface.Bodies``."""

    def __init__(self, world: CoreWorld) -> None:
        self._world = world

    def is_spread(self, block: Block) -> bool:
        """See ``Bodies.is_spread``."""
        epoch = self._world.epoch
        return sum(self.is_held(block, s) for s in range(len(epoch.validators))) >= epoch.quorum

    def is_held(self, block: Block, validator_index: int) -> bool:
        """See ``Bodies.is_held``."""
        known = self._world.places[validator_index][0].application.known
        return all(item in known for item in read_items(block.content) or ())

    def takes_offers(self, validator_index: int) -> bool:
        """Every third seat stands for an older program."""
        return validator_index % 3 != 2

    def is_large(self, block: Block) -> bool:
        """Two items stand for hundreds of entries."""
        return len(read_items(block.content) or ()) > 1


class Member:
    """A driver, its engine, its disk, its application and its clock."""

    honest = True

    def __init__(self, world: CoreWorld, place: int, seat: int) -> None:
        self.world, self.place, self.seat = world, place, seat
        self.disk = CoreDisk()
        self.clock = LocalClock()
        self.application = Counters(empty_children=world.is_bft)
        self.engine: ConsensusEngine | None = None
        self._status: Mapping[str, int | str] | None = None
        self.chain: list[Proved] = []
        """Decided blocks, staged included."""
        self.backup: CoreDisk | None = None
        """A copy of the disk that somebody made once."""
        self.forgot = False
        """It lost what it had signed: from then on it is nobody's fault if it contradicts."""
        self.gone = False
        """It stays down for good, or until the fault that took it ends."""
        self._free_at = 0
        self.life = 0
        self.sent = 0
        self.busy_since = self.busy_steps = 0
        """The present second, and the steps in it (``CoreWorld.note_step``)."""
        self._bodies: dict[int, None] = {}
        self._tokens: list[int] = []
        self._flushing = False
        self._fetching = False
        self._wake_at: int | None = None
        self._paused_until = 0
        self._parked: list[ConsensusEvent] = []

    @property
    def up(self) -> bool:
        """Whether an engine runs here."""
        return self.engine is not None

    @property
    def status(self) -> Mapping[str, int | str]:
        """What its engine says of itself, asked once a step; empty while none runs."""
        if self._status is None:
            self._status = {} if self.engine is None else self.engine.status()
        return self._status

    @property
    def current(self) -> int:
        """The view or term in which its engine is; 0 while none runs."""
        status = self.status
        return int(status.get("view", status.get("term", 0)))

    @property
    def remembers(self) -> bool:
        """Whether it is here and may vote: not away, and not held back by what it forgot."""
        held_back = self._free_at and self.current <= self._free_at
        return not (self.gone or self.disk.amnesic or held_back)

    @property
    def busy(self) -> bool:
        """Whether its timers run or something waits to be ordered."""
        engine = self.engine
        return engine is not None and (engine.deadline is not None or self.application.pending())

    # --- life -----------------------------------------------------------------------------

    def start(self) -> None:
        """Make an engine from what is on the disk."""
        if self.engine is not None or self.gone:
            return
        world = self.world
        self.life += 1
        self.application = Counters(empty_children=world.is_bft)
        for item in self._bodies:
            self.application.learn(item)
        self.chain = list(self.disk.chain)
        for block, _ in self.chain:
            self.application.apply(block)
        flags: dict[str, Any] = {"amnesic": True} if self.disk.amnesic else {}
        if world.offers:
            flags["bodies"] = Holders(world)
        tip, certificate = (None, None) if not self.chain else self.chain[-1]
        self.engine = world.factory(
            epoch=world.epoch,
            seat=self.seat,
            signer=ValidatorSigner(world.book, self.seat),
            application=self.application,
            rng=world.dice,
            records=dict(self.disk.rows),
            tip=None if tip is None else tip.header,
            tip_certificate=certificate,
            now=self.clock.read(world.now),
            verify=world.book.verify,
            **flags,
        )
        self._status = None
        self.step(_WORK)

    def crash(self) -> None:
        """The power goes."""
        if self.engine is None:
            return
        self.life += 1
        self.engine = self._status = None
        self.world.stirs += 1
        self._wake_at = None
        if self._flushing and self.world.dice.random() < 0.5:
            self.disk.land()
        self.disk.lose()
        self._tokens.clear()
        self._parked.clear()
        self._paused_until = 0
        self._flushing = self._fetching = False

    def lose_disk(self, *, restored: bool) -> None:
        """The disk is replaced: by an empty one, or by the backup. Only while it is down."""
        copy = self.backup if restored and self.backup is not None else CoreDisk()
        self.disk = copy.backup()
        self.disk.amnesic = self.world.recovers

    def wake_now(self) -> None:
        """The clock was set, or a pause ends early: look at it."""
        if self.engine is not None:
            self._paused_until = 0
            self._resume(self.life)

    def pause(self, wait: int) -> None:
        """Nothing is processed for a while; nothing is lost either."""
        self._paused_until = self.world.now + wait
        self.world.after(wait, self._resume, self.life)

    def leave(self) -> None:
        """It is about to stop: whoever leads hands over first."""
        self.step(Leave())

    # --- events in ------------------------------------------------------------------------

    def receive(self, sender: int, message: bytes) -> None:
        """A message from the seat ``sender``."""
        self.step(_receive(sender, message))

    def heard(self, sender: int) -> None:
        """A ping from the seat ``sender``."""
        self.step(_received(sender))

    def learn(self, item: int) -> None:
        """A body came by gossip; it is stored even while no engine runs."""
        if item not in self._bodies:
            self._bodies[item] = None
            self.application.learn(item)
            self.step(_WORK)

    def read(self, token: int) -> None:
        """Ask for a linearizable read."""
        self.step(Read(token))

    def step(self, event: ConsensusEvent) -> None:
        """Give one event to the engine and carry out what it wants."""
        world, engine = self.world, self.engine
        if engine is None:
            return
        if world.now < self._paused_until:
            self._parked.append(event)
            return
        world.note_step(self, event)
        self._status = None
        run = self.life
        for effect in engine.step(event, self.clock.read(world.now)):
            self._perform(effect)
            if run != self.life:
                return
        world.oracle.on_step(self)
        self._schedule()

    # --- effects out ----------------------------------------------------------------------

    def _perform(self, effect: ConsensusEffect) -> None:
        match effect:
            case Broadcast():
                self.say(None, effect.message)
            case SendTo():
                self.say(effect.seat, effect.message)
            case Store():
                self.disk.staged.extend(effect.records)
                self.world.oracle.on_store(self, effect.records)
                self._tokens.append(effect.token)
                self._flush()
            case Decide():
                self.world.oracle.on_decide(self, effect.block, effect.certificate)
                self._take(effect.block, effect.certificate)
            case Behind():
                if not self._fetching:
                    self._fetching = True
                    wait = self.world.dice.randint(5, 50)
                    self.world.after(wait, self._fetch, effect.seat, self.life)
            case Evidence():
                self.world.oracle.on_evidence(self, effect)
            case ReadAt():
                self.world.oracle.on_read(self, effect)
            case Recovered():
                self.disk.staged.append(REMEMBERS)
                self._free_at = self.current + ABSTAINS_VIEWS

    def say(self, validator_index: int | None, message: bytes) -> None:
        """Put ``message`` on the wire to one seat, or to all others."""
        self.sent += 1
        self.world.send(self, validator_index, message)

    def _take(self, block: Any, certificate: Any) -> None:
        self.application.apply(block)
        self.chain.append((block, certificate))
        self.disk.staged.append((block, certificate))
        self._flush()

    def _flush(self) -> None:
        if self._flushing:
            return
        self._flushing = True
        self.disk.begin()
        tokens, self._tokens = self._tokens, []
        wait = self.world.dice.randint(*self.world.flush_of(self))
        self.world.after(wait, self._flushed, tokens, self.life)

    def _flushed(self, tokens: list[int], run: int) -> None:
        if run != self.life:
            return
        self.disk.land()
        self.world.oracle.on_landed(self)
        self._flushing = False
        if self.disk.staged:
            self._flush()
        for token in tokens:
            self.step(Persisted(token))
        if self._tokens:
            self._flush()

    def _fetch(self, validator_index: int | None, run: int) -> None:
        """Stands for ``replica/transfer/chains.py``: certified blocks above our own height, in
        order."""
        if run != self.life or self.engine is None:
            return
        self._fetching = False
        peers = [p for p in self.world.sources(self) if len(p.chain) > len(self.chain)]
        if not peers:
            return
        named = [p for p in peers if p.seat == validator_index]
        peer = self.world.choose(named or peers)
        news = peer.chain[len(self.chain) : len(self.chain) + FETCH_BLOCKS]
        while news and news[-1][1] is None:
            news.pop()
        for index, (block, certificate) in enumerate(news):
            if run != self.life or block.header.height != len(self.chain) + 1:
                continue
            proof = next(c for _, c in news[index:] if c is not None)
            self.world.oracle.on_fetch(self, block)
            self._take(block, certificate)
            self.step(Certified(header=block.header, certificate=proof))

    # --- time -----------------------------------------------------------------------------

    def _schedule(self) -> None:
        deadline = None if self.engine is None else self.engine.deadline
        if deadline is None:
            return
        world = self.world
        wait = self.clock.wait(deadline, world.now)
        at = world.now + wait
        if self._wake_at is None or at < self._wake_at:
            self._wake_at = at
            world.after(wait, self._wake, at, self.life)

    def _wake(self, at: int, run: int) -> None:
        if run != self.life or self.engine is None or self._wake_at != at:
            return
        self._wake_at = None
        if self.world.now < self._paused_until:
            return  # the resume will look at the clock
        deadline = self.engine.deadline
        if deadline is not None and deadline <= self.clock.read(self.world.now):
            self.step(_DEADLINE)
        else:
            self._schedule()

    def _resume(self, run: int) -> None:
        if run != self.life or self.world.now < self._paused_until:
            return
        parked, self._parked = self._parked, []
        for event in parked:
            self.step(event)
        self._wake_at = None
        self._schedule()


# What a simulated member has on its disk, and what a power cut takes from it. Rules: * Rows are
# staged in order and land in flushes; only what landed survives a crash. * The flush in flight when
# the power goes may or may not have landed: the dice say. * A decided block is staged like a row,
# so that it and the rows beside it land together. * A backup is a copy of what had landed; a wiped
# disk has nothing.

Proved: TypeAlias = tuple[Block, Certificate | None]
"""A decided block; without a certificate if a descendant's proves it."""


REMEMBERS: Final = Record(b"remembers", None)
"""Staged when an engine has recovered: what marks the loss goes in that very commit."""


class CoreDisk(MutableStruct):
    """Rows of one engine, and the decided blocks."""

    rows: dict[bytes, bytes] = field(default_factory=dict)
    """What landed."""
    chain: list[Proved] = field(default_factory=list)
    """Decided blocks that landed, from height 1."""
    staged: list[Record | Proved] = field(default_factory=list)
    flying: int = 0
    """How many of ``staged`` the running flush covers."""
    flushes: int = 0
    amnesic: bool = False
    """What was signed is forgotten, and the engine has not yet learnt enough to vote."""

    def begin(self) -> None:
        """A flush of all that is staged begins."""
        self.flying = len(self.staged)
        self.flushes += 1

    def land(self) -> None:
        """The flush is done."""
        for what in self.staged[: self.flying]:
            if isinstance(what, tuple):
                self.chain.append(what)
            elif what is REMEMBERS:
                self.amnesic = False
            elif what.value is None:
                self.rows.pop(what.key, None)
            else:
                self.rows[what.key] = what.value
        del self.staged[: self.flying]
        self.flying = 0

    def lose(self) -> None:
        """The power is gone: nothing staged remains."""
        self.staged.clear()
        self.flying = 0

    def backup(self) -> CoreDisk:
        """A copy of what landed."""
        return CoreDisk(rows=dict(self.rows), chain=list(self.chain))
