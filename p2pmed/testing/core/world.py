"""A seeded mesh of consensus engines in virtual time: engines only, no node around them.

One heap of (millisecond, number, action), one ``random.Random(seed)``: a seed is a run, byte
for byte, under any hash seed. What a whole node adds (ledger, gossip, channels) is simulated
in ``testing/simulation.py``; here an engine meets thousands of worlds in the same time.

What the world itself checks is one thing: that cores do not keep each other busy for nothing
(``STORM_STEPS_MAX``). All else is the oracle's.
"""

from __future__ import annotations

import heapq
import random
from collections.abc import Callable, Sequence
from hashlib import blake2b
from typing import TYPE_CHECKING, Any, Final, TypeVar, get_args

from p2pmed.consensus.interface import ConsensusEngine, ConsensusEvent, Receive
from p2pmed.limits import PING_MS
from p2pmed.quorum.certificate import Epoch
from p2pmed.testing.core.keys import SignatureBook
from p2pmed.testing.core.member import Member
from p2pmed.values import MutableStruct

if TYPE_CHECKING:
    from p2pmed.testing.core.oracle import Oracle


Factory = Callable[..., ConsensusEngine]
"""Makes an engine from the keywords that both engines take."""

T = TypeVar("T")

STORM_STEPS_MAX: Final = 4_000
"""Steps of one member within ``STORM_MS``: no protocol of twenty seats needs as many.

What liars say does not count, since six of them can talk without end; what honest members
answer to it does.
"""
STORM_MS: Final = 1_000
_NAMES: Final = {kind: kind.__name__.encode() for kind in get_args(ConsensusEvent)}
"""How a trace calls an event."""


class Violation(AssertionError):
    """A promise was broken; the text begins with which."""


class CoreWorld:
    """Members at places, wires between them, time, and what must hold."""

    def __init__(
        self,
        *,
        engine: str,
        factory: Factory,
        epoch: Epoch,
        book: SignatureBook,
        oracle: Oracle,
        dice: random.Random,
    ) -> None:
        self.is_bft = engine == "bft"
        self.factory, self.epoch, self.book, self.oracle = factory, epoch, book, oracle
        self.dice = dice
        self.now = 0
        self.members: list[Member] = []
        """By place."""
        self.honest: list[Member] = []
        """Who must keep the promises."""
        self.liars: set[int] = set()
        """Seats of all others."""
        self.places: dict[int, list[Member]] = {}
        """By seat: two for twins."""
        self.net = Net(dice, self.after, self._deliver)
        self.slow_disks: dict[int, tuple[int, int]] = {}
        """Place -> how long a flush takes there."""
        self.steps = 0
        self.stirs = 0
        """Rises whenever a member takes a step, speaks or loses power: what plots watch."""
        self.items = 0
        self.offers = False
        """Whether Raft engines are told who holds which counters."""
        self.pings = True
        self.recovers = False
        """Whether engines take ``amnesic=True``: a member without memory recovers alone."""
        self.trace = blake2b(digest_size=16)
        self._heap: list[tuple[int, int, Callable[..., None], tuple[Any, ...]]] = []
        self._number = 0
        self._pinging = False

    # --- members --------------------------------------------------------------------------

    def add(self, make: Callable[[CoreWorld, int, int], Member], validator_index: int) -> Member:
        """Put a member on ``validator_index``."""
        member = make(self, len(self.members), validator_index)
        self.members.append(member)
        if member.honest:
            self.honest.append(member)
        else:
            self.liars.add(validator_index)
        self.places.setdefault(validator_index, []).append(member)
        return member

    def sources(self, member: Member) -> list[Member]:
        """Whom ``member`` may ask for certified blocks: honest, up and connected."""
        cut = self.net.is_cut
        return [
            other
            for other in self.members
            if other is not member
            and other.honest
            and other.up
            and not cut(other.place, member.place)
            and not cut(member.place, other.place)
        ]

    def choose(self, options: Sequence[T]) -> T:
        """One of ``options``, by the world's dice."""
        return options[int(self.dice.random() * len(options))]

    def flush_of(self, member: Member) -> tuple[int, int]:
        """How long a flush takes at ``member``."""
        return self.slow_disks.get(member.place, self.net.weather.flush)

    # --- time -----------------------------------------------------------------------------

    def after(self, wait: int, action: Callable[..., None], *given: Any) -> None:
        """Have ``action`` happen ``wait`` milliseconds from now."""
        self._number += 1
        heapq.heappush(self._heap, (self.now + wait, self._number, action, given))

    def run(self, until: int, done: Callable[[], bool] | None = None) -> bool:
        """Let time pass up to ``until``, or until ``done``; whether it was ``done``."""
        heap = self._heap
        while heap and heap[0][0] <= until:
            at, _, action, given = heapq.heappop(heap)
            self.now = at
            action(*given)
            if done is not None and done():
                return True
        self.now = until
        return False

    def note_step(self, member: Member, event: ConsensusEvent) -> None:
        """One more step; raises ``Violation`` if a member cannot come to rest."""
        self.steps += 1
        self.stirs += 1
        received = event if isinstance(event, Receive) else None
        said = received.message if received else b""
        self.trace.update(b"%d %d %s%s" % (self.now, member.place, _NAMES[type(event)], said))
        if received and received.sender in self.liars:
            return
        window = self.now // STORM_MS
        if member.busy_since != window:
            member.busy_since, member.busy_steps = window, 0
        member.busy_steps += 1
        if member.busy_steps > STORM_STEPS_MAX and member.honest:
            count = member.busy_steps
            raise Violation(f"bounded: {count} steps of seat {member.seat} within a second")

    # --- network --------------------------------------------------------------------------

    def send(self, sender: Member, validator_index: int | None, message: bytes) -> None:
        """Carry ``message`` to everybody at ``validator_index``, or at every other seat."""
        self.stirs += 1
        self.oracle.on_send(sender, validator_index, message)
        now, place, net = self.now, sender.place, self.net
        if validator_index is not None:
            for member in self.places.get(validator_index, ()):
                if member is not sender:
                    net.send(now, place, member.place, message)
            return
        for member in self.members:
            if member.seat != sender.seat:
                net.send(now, place, member.place, message)

    def _deliver(self, sender: int, receiver: int, message: bytes) -> None:
        self.members[receiver].receive(self.members[sender].seat, message)

    def ping(self) -> None:
        """Everybody hears of everybody once; goes on by itself while anybody is busy."""
        if not self.pings or self._pinging:
            return
        self._pinging = True
        self._ping()

    def _ping(self) -> None:
        cut = self.net.is_cut
        for first in self.members:
            if first.up:
                for second in self.members:
                    if first.seat != second.seat and not cut(first.place, second.place):
                        second.heard(first.seat)
        # While all engines rest and none has work nothing would come of it, and work begins
        # with a ping. So weeks of silence cost nothing.
        if any(m.busy for m in self.members):
            self.after(PING_MS, self._ping)
        else:
            self._pinging = False

    # --- work -----------------------------------------------------------------------------

    def submit(
        self,
        spread: tuple[int, int] = (1, 20),
        *,
        everywhere: bool = True,
        first: Member | None = None,
    ) -> int:
        """A new counter at some member; gossip takes it to the others in its own time."""
        self.items += 1
        first = first or self.choose(self.honest)
        for member in self.members:
            if everywhere or member is first or self.dice.random() < 0.8:
                wait = 0 if member is first else self.dice.randint(*spread)
                self.after(wait, member.learn, self.items)
        self.after(0, self.ping)
        return self.items


# --- the wires of a simulated mesh: late, lost, twice, out of order, one way only, clogged ----
# Rule: wires join *places*, not seats. Two places may hold the same seat (a twin), and a cut may
# separate them.


class Weather(MutableStruct, kw_only=True):
    """How bad the wires and disks are; milliseconds, and chances from 0 to 1."""

    latency: tuple[int, int] = (1, 5)
    loss: float = 0.0
    duplication: float = 0.0
    in_order: bool = True
    """Whether a wire delivers in the order of sending, as a channel does."""
    stray: float = 0.0
    """How many messages come seconds late, while others pass them: terms end meanwhile."""
    flush: tuple[int, int] = (1, 5)


STRAY_MS: Final = (200, 4_000)
"""By how much more a stray message is late: up to a few elections."""

CALM = Weather()
"""What remains when faults have ceased."""

Deliver = Callable[[int, int, bytes], None]
After = Callable[..., None]


class Net:
    """Carries messages between places; ``deliver(sender, receiver, message)`` at the end."""

    def __init__(self, dice: random.Random, after: After, deliver: Deliver) -> None:
        self.weather = CALM
        self.counts = dict.fromkeys(("loss", "duplicate", "reorder", "stray"), 0)
        """How often each fault of a single message happened."""
        self._dice, self._after, self._deliver = dice, after, deliver
        self._cuts: dict[tuple[int, int], None] = {}
        self._clogs: dict[tuple[int, int], int] = {}
        self._held: dict[tuple[int, int], list[bytes]] = {}
        self._left: dict[tuple[int, int], int] = {}
        self._last: dict[tuple[int, int], int] = {}

    def is_cut(self, sender: int, receiver: int) -> bool:
        """Whether nothing passes from ``sender`` to ``receiver``."""
        return (sender, receiver) in self._cuts

    def cut(self, sender: int, receiver: int) -> None:
        """Nothing passes from now on, not even what is on its way."""
        self._cuts[sender, receiver] = None

    def join(self, sender: int, receiver: int) -> None:
        """Undo ``cut``."""
        self._cuts.pop((sender, receiver), None)

    def clog(self, sender: int, receiver: int, until: int) -> None:
        """What is sent from now on arrives after ``until``."""
        self._clogs[sender, receiver] = until

    def hold(self, sender: int, receiver: int) -> None:
        """What is sent from now on waits on its way, until ``held`` takes it."""
        self._held[sender, receiver] = []

    def held(self, sender: int, receiver: int) -> list[bytes]:
        """Hold nothing more; what waited, for ``bring``."""
        return self._held.pop((sender, receiver), [])

    def bring(self, sender: int, receiver: int, messages: Sequence[bytes]) -> None:
        """Deliver what was held, whatever became of the wire since."""
        for message in messages:
            self._after(1, self._deliver, sender, receiver, message)

    def snap(self, sender: int, receiver: int, count: int) -> None:
        """The wire breaks after ``count`` more messages."""
        self._left[sender, receiver] = count

    def heal(self) -> None:
        """No cut and no clog; what is held is lost."""
        for table in (self._cuts, self._clogs, self._held, self._left):
            table.clear()

    def send(self, now: int, sender: int, receiver: int, message: bytes) -> None:
        """Put ``message`` on the wire, with whatever the weather does to it."""
        wire = (sender, receiver)
        if wire in self._cuts:
            return
        if self._left and (left := self._left.get(wire)) is not None:
            if not left:
                return
            self._left[wire] = left - 1
        weather, dice = self.weather, self._dice
        if weather.loss and dice.random() < weather.loss:
            self.counts["loss"] += 1
            return
        self._put(wire, now, message)
        if weather.duplication and dice.random() < weather.duplication:
            self.counts["duplicate"] += 1
            self._put(wire, now, message)

    def _put(self, wire: tuple[int, int], now: int, message: bytes) -> None:
        if self._held and wire in self._held:
            self._held[wire].append(message)
            return
        weather = self.weather
        low, high = weather.latency
        at = now + low + int(self._dice.random() * (high - low + 1))
        if self._clogs:
            at += max(0, self._clogs.get(wire, 0) - now)
        if weather.stray and not weather.in_order and self._dice.random() < weather.stray:
            self.counts["stray"] += 1
            self._after(at - now + self._dice.randint(*STRAY_MS), self._arrive, wire, message)
            return
        last = self._last.get(wire, 0)
        if at < last:
            if weather.in_order:
                at = last
            else:
                self.counts["reorder"] += 1
        if at > last:
            self._last[wire] = at
        self._after(at - now, self._arrive, wire, message)

    def _arrive(self, wire: tuple[int, int], message: bytes) -> None:
        if wire not in self._cuts:
            self._deliver(wire[0], wire[1], message)
