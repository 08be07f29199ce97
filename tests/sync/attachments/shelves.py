"""Engines of attachments alone, in virtual time: thousands of faults a second, no ledger.

The network loses, doubles and delays; power goes at any moment; disks rot. What must hold is
checked whenever a file is dropped.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random

from p2pmed.engine import DeadlineReached, Instant
from p2pmed.replica.attachments import events
from p2pmed.replica.attachments.engine import AttachmentEngine
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.attachments.routes import Sites
from p2pmed.storage.memory import MemoryDisk
from p2pmed.testing.clock import Agenda, SimEntropy
from p2pmed.testing.files import SimFiles
from p2pmed.wire import codec
from p2pmed.wire.chunks import stored_bytes


@dataclass(slots=True, eq=False)
class Node:
    key: bytes
    policy: AttachmentPolicy
    files: SimFiles
    disk: MemoryDisk = field(default_factory=MemoryDisk)
    engine: AttachmentEngine | None = None
    life: int = 0
    armed: tuple[int, int] | None = None
    """The life and the deadline of its newest timer."""
    place: str = ""
    """Lines between two places are far."""
    answers: dict[int, Exception | None] = field(default_factory=dict)


class Shelves(Sites):
    """Some nodes, all linked unless cut."""

    def __init__(self, seed: int, count: int, **policy: int) -> None:
        self.agenda = Agenda()
        self.dice = Random(seed)
        self.loss = 0
        self.wanted: dict[bytes, int] = {}
        self.members = False
        """Whether files are told with the device that added them."""
        self.authors: dict[bytes, bytes] = {}
        self.faults: list[str] = []
        self.sent: list[tuple[Node, Node, object]] = []
        self.cut: set[tuple[bytes, bytes]] = set()
        self.coming: dict[int, tuple[int, int]] = {}
        self.drops = 0
        self.kbit, self.round_trip_ms = 10_000, 40
        """Of far lines."""
        self.busy_until: dict[tuple[str, str], float] = {}
        self.queued_ms: list[float] = []
        self.entropy = SimEntropy(seed.to_bytes(8, "big"))
        self.nodes: list[Node] = []
        for _ in range(count):
            self.add(**policy)

    def add(self, place: str = "", **policy: int) -> Node:
        key = self.entropy.token(32)
        node = Node(key, AttachmentPolicy(**policy), SimFiles(), place=place)
        self.nodes.append(node)
        self.start(node)
        return node

    def place_of(self, device: bytes) -> str:
        return next((node.place for node in self.nodes if node.key == device), "")

    def is_county(self, device: bytes) -> bool:
        return self.place_of(device) == "county"

    def is_foreign(self, device: bytes, wish) -> bool:
        return self.place_of(device) not in ("county", self.place_of(wish.author))

    # --- life -------------------------------------------------------------------------------

    def start(self, node: Node) -> None:
        node.life += 1
        node.engine = AttachmentEngine(
            me=node.key,
            disk=node.disk,
            wall_ms=lambda: self.agenda.now,
            entropy=self.entropy,
            policy=node.policy,
            scratch=node.files.scratch(),
            held=node.files.each_held(),
            wanted=(),
            disk_space=node.files.room(),
            is_far=lambda peer: self.place_of(peer) != node.place,
            sites=self,
        )
        for file, copies in self.wanted.items():
            size = next(n.files.whole[file][0] for n in self.nodes if file in n.files.whole)
            self.step(node, events.Wanted(file, size, copies, self.authors[file]))
        for other in self.nodes:
            if other is not node and other.engine is not None and not self.is_cut(node, other):
                self.step(node, events.PeerUp(other.key))
                self.step(other, events.PeerUp(node.key))

    def stop(self, node: Node) -> None:
        if node.engine is None:
            return
        node.engine = None
        node.life += 1
        node.files.crash(self.dice)
        for other in self.nodes:
            if other.engine is not None:
                self.step(other, events.PeerDown(node.key))

    def is_cut(self, one: Node, other: Node) -> bool:
        return (one.key, other.key) in self.cut or (other.key, one.key) in self.cut

    def part(self, one: Node, other: Node, *, apart: bool) -> None:
        if self.is_cut(one, other) == apart:
            return
        self.cut.discard((other.key, one.key))
        (self.cut.add if apart else self.cut.discard)((one.key, other.key))
        kind = events.PeerDown if apart else events.PeerUp
        if one.engine and other.engine:
            self.step(one, kind(other.key))
            self.step(other, kind(one.key))

    # --- running ----------------------------------------------------------------------------

    def step(self, node: Node, event: events.AttachmentEvent) -> None:
        if node.engine is None:
            return
        for effect in node.engine.step(event, Instant(self.agenda.now)):
            match effect:
                case events.Say(peer, message):
                    self.send(node, next(n for n in self.nodes if n.key == peer), message)
                case events.Work():
                    self.later(node, self.dice.randint(0, 20), self.work(node, effect))
                case events.Answer(request, error):
                    node.answers[request] = error
                    if request in self.coming and error is None:
                        self.put(node, *self.coming.pop(request))
                case events.Blame(_, reason):
                    self.faults.append(f"an honest peer is blamed: {reason}")
        self.arm(node)

    def work(self, node: Node, effect: events.Work) -> Callable[[], None]:
        def do() -> None:
            before = set(node.files.whole)
            try:
                result = effect.do(node.files)
            except Exception as error:
                result = error
            for file in before - set(node.files.whole):
                self.check(file)
            self.step(node, events.Done(effect.token, result))

        return do

    def check(self, file: bytes) -> None:
        """A copy went: was it one too many?"""
        self.drops += 1
        left = self.copies(file)
        if file in self.wanted and left < (1 if self.members else self.wanted[file]):
            self.faults.append(f"{left} copies are left")

    def send(self, source: Node, target: Node, message: object) -> None:
        raw = codec.encode(message)
        self.sent.append((source, target, message))
        if self.dice.randint(1, 100) <= self.loss or self.is_cut(source, target):
            return
        event = events.Received(source.key, codec.decode(raw, type(message)))
        delay, now = self.dice.randint(1, 10), self.agenda.now
        if source.place != target.place:
            way = source.place, target.place
            start = max(now, self.busy_until.get(way, 0))
            self.queued_ms.append(start - now)
            self.busy_until[way] = start + len(raw) * 8 / self.kbit
            delay += int(self.busy_until[way]) - now + self.round_trip_ms // 2
        self.later(target, delay, lambda: self.step(target, event))

    def later(self, node: Node, delay_ms: int, action: Callable[[], None]) -> None:
        life = node.life
        self.agenda.at(delay_ms, lambda: action() if node.life == life else None)

    def arm(self, node: Node) -> None:
        deadline = node.engine.deadline if node.engine else None
        if deadline is not None and node.armed != (node.life, deadline):
            node.armed = node.life, deadline
            delay = max(0, deadline - self.agenda.now)
            self.later(node, delay, lambda: self.wake(node, deadline))

    def wake(self, node: Node, deadline: Instant) -> None:
        if node.engine and node.engine.deadline == deadline:
            node.armed = None
            self.step(node, DeadlineReached())

    def run(self, ms: int) -> None:
        self.agenda.run_until(lambda: False, ms)

    # --- files ------------------------------------------------------------------------------

    def put(self, node: Node, size: int, copies: int = 3) -> bytes:
        """A file of random bytes is added at ``node`` and wanted everywhere."""
        name, size = node.files.put(self.dice.randbytes(size))
        self.wanted[name] = copies
        author = self.authors[name] = node.key if self.members else b""
        self.step(node, events.Added(name, size))
        for each in self.nodes:
            self.step(each, events.Wanted(name, size, copies, author))
        return name

    def add_file(self, node: Node, size: int, copies: int = 3) -> int:
        """As people do: first ask for room. The request's number."""
        request = len(self.coming) + len(self.wanted) * 1_000 + self.agenda.now * 1_000_000
        self.coming[request] = size, copies
        self.step(node, events.FreeUpSpace(request, stored_bytes(size)))
        return request

    def leave_out(self, node: Node, authors: list[Node]) -> None:
        """``node`` tells everybody that it follows the logs of ``authors`` no further."""
        told = events.LeavesOut(node.key, frozenset(author.key for author in authors))
        for each in self.nodes:
            self.step(each, told)

    def copies(self, file: bytes) -> int:
        return sum(1 for node in self.nodes if file in node.files.whole)
