"""Light nodes and the network between them: what ``p2pmed sim --scenario gossip`` plays in.

A light node is the gossip engine of a real one, and in a cell its address book; its log is a
list of numbers and its disk never fails. One heap of ``(time, number, ...)`` is the only order
there is, and all dice come from the seed: same seed, same trace, under any hash seed.

What is modelled: a way takes a time of its own, always the same; a cut, or a node without power,
swallows messages and tells nobody; a channel that lived through a cut is dead, and whoever writes
to it learns so once the other end can answer. Not here: full queues, loss, bad signatures
(``tests/gossip`` and ``testing/network.py`` have them).
"""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Sequence
from hashlib import blake2b
from typing import Any, Final

from p2pmed.discovery import events as hints
from p2pmed.discovery.peerbook import PeerBook
from p2pmed.engine import DeadlineReached, Instant
from p2pmed.gossip import events
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.events import GossipEvent
from p2pmed.ledger.transaction import LogKey
from p2pmed.testing.bounds import overgrown
from p2pmed.testing.clock import seeded_random

# --- one light node: a real gossip engine over a log that is a list of numbers ----------------


class Logs:
    """The author logs of one node: how far each reaches. All nodes share the entries."""

    def __init__(self, entries: dict[LogKey, list[bytes]]) -> None:
        self.next: dict[LogKey, int] = {}
        self._entries = entries

    def frontier(self) -> Sequence[tuple[LogKey, int]]:
        """See ``LogStore``."""
        return sorted(self.next.items())

    def next_seq(self, log_key: LogKey) -> int:
        """See ``LogStore``."""
        return self.next.get(log_key, 0)

    def read(self, log_key: LogKey, start: int, end: int, *, bytes_max: int) -> list[bytes]:
        """See ``LogStore``."""
        most = max(1, bytes_max // 4)
        return self._entries[log_key][start : min(end, self.next.get(log_key, 0), start + most)]


class LightNode:
    """One device. ``number`` is its place in the world."""

    __slots__ = (
        "arriving",
        "book",
        "book_due",
        "due",
        "engine",
        "key",
        "life",
        "links",
        "log_key",
        "logs",
        "number",
        "staged",
        "wake_at",
    )

    def __init__(self, number: int, seed: int, entries: dict[LogKey, list[bytes]]) -> None:
        self.number = number
        self.key = blake2b(f"{seed}/{number}".encode(), digest_size=32).digest()
        self.log_key = LogKey(self.key, bytes(16))
        self.logs = Logs(entries)
        self.engine: GossipEngine | None = None
        self.book: PeerBook | None = None
        self.life = 0
        self.links: dict[bytes, int] = {}
        """Peer -> number of the channel that this node believes in."""
        self.arriving: dict[LogKey, int] = {}
        self.staged: list[tuple[LogKey, int, bytes, bytes | None]] = []
        self.wake_at: int | None = None
        self.due: int | None = None
        self.book_due: int | None = None
        """What the engine and the book said after their last step."""


# --- world ------------------------------------------------------------------------------------

FLUSH_MS: Final = 2
BOUNDS_EVERY_STEPS: Final = 1_024
HANDSHAKE_WAYS: Final = 4
"""TCP, then Noise: how often a dial crosses the line before there is a channel."""
DIAL_MS: Final = 3_000
"""Until a dial to nobody has failed."""
NOBODY: Final = -1


class World:
    """Nodes of one network. In a ``cell`` all are near each other; else nobody is."""

    def __init__(
        self, seed: int, count: int, *, cell: bool, way_ms: tuple[int, int] = (10, 100)
    ) -> None:
        self.now = 0
        self.steps = 0
        self.cell = cell
        self.violations: list[str] = []
        self.trace = blake2b(digest_size=16)
        self.entries: dict[LogKey, list[bytes]] = {}
        self.nodes = [LightNode(number, seed, self.entries) for number in range(count)]
        self.by_key = {node.key: node for node in self.nodes}
        self.groups = [0] * count
        """Only nodes of one group reach each other."""
        self.written: list[tuple[LogKey, int]] = []
        """Every entry, by its number."""
        self.hops: list[bytearray] = []
        """By entry and node: its way there, counted from 1 at the author; 0: it is not there."""
        self.payloads: list[int] = []
        """By entry: how often it arrived anywhere, new or not."""
        self.last_at: list[int] = []
        """By entry: when it last became durable somewhere."""
        self._seed = seed
        self._dice = seeded_random(seed, "net")
        self._way_ms = way_ms
        self._heap: list[tuple[int, int, int, int, Any, int]] = []
        self._count = 0
        self._channels = 0
        self._live: dict[int, tuple[int, int, int]] = {}
        """Channels that carry messages: both ends, and the time of the way."""

    # --- power and cables --------------------------------------------------------------------

    def start(self, node: LightNode, known: Iterable[LightNode]) -> None:
        """Switch it on, with the addresses of ``known``."""
        node.life += 1
        node.links.clear()
        node.staged.clear()
        node.arriving = dict(node.logs.next)
        node.wake_at = node.due = node.book_due = None
        rng = seeded_random(self._seed, f"node {node.number} life {node.life}")
        node.engine = GossipEngine(
            me=node.key,
            store=node.logs,
            rng=rng,
            now=Instant(self.now),
            arriving=lambda log_key: node.arriving.get(log_key, 0),
        )
        if self.cell:
            node.book = PeerBook(own_key=node.key, rng=rng)
            for other in known:
                hint = hints.Hint(str(other.number), hints.Source.REMEMBERED, other.key)
                self._book(node, hint)
        else:
            node.engine.overlay.views.port = 1
            contacts = [(other.key, str(other.number)) for other in known]
            effects = node.engine.overlay.learn(contacts, Instant(self.now))
            node.due = node.engine.deadline
            self._apply_effects(node, effects)
            self._arm(node)

    def stop(self, node: LightNode) -> None:
        """Cut its power; nobody is told."""
        node.engine = None
        node.book = None
        node.life += 1
        for number in node.links.values():
            self._live.pop(number, None)

    def cut(self, groups: Sequence[int]) -> int:
        """Only nodes of one group reach each other from now on; how many channels died."""
        self.groups = list(groups)
        dead = [
            number for number, (one, other, _) in self._live.items() if groups[one] != groups[other]
        ]
        for number in dead:
            del self._live[number]
        return len(dead)

    def reaches(self, one: int, other: int) -> bool:
        """Whether a message would get there."""
        return self.groups[one] == self.groups[other] and self.nodes[other].engine is not None

    def living(self) -> list[LightNode]:
        """Nodes with power."""
        return [node for node in self.nodes if node.engine is not None]

    def is_connected(self) -> bool:
        """Whether a message could go from each living node to each other, over others."""
        living = self.living()
        seen, todo = {living[0].number}, [living[0]]
        while todo:
            for peer, channel in todo.pop().links.items():
                other = self.by_key[peer]
                if channel in self._live and other.number not in seen:
                    seen.add(other.number)
                    todo.append(other)
        return len(seen) == len(living)

    def is_equal(self) -> bool:
        """Whether all living nodes hold the same entries."""
        living = self.living()
        return all(node.logs.next == living[0].logs.next for node in living)

    # --- entries -----------------------------------------------------------------------------

    def write(self, node: LightNode, count: int = 1) -> None:
        """The node writes entries, durable at once."""
        log_key = node.log_key
        start = node.logs.next_seq(log_key)
        log = self.entries.setdefault(log_key, [])
        for seq in range(start, start + count):
            log.append(len(self.written).to_bytes(4, "big"))
            self.written.append((log_key, seq))
            self.hops.append(bytearray(len(self.nodes)))
            self.hops[-1][node.number] = 1
            self.payloads.append(0)
            self.last_at.append(self.now)
        node.logs.next[log_key] = node.arriving[log_key] = start + count
        entries = tuple((log_key, seq, log[seq]) for seq in range(start, start + count))
        self._step(node, events.Grew(((log_key, start + count),), entries, None))

    def _take(self, node: LightNode, source: bytes, raws: Sequence[bytes]) -> None:
        """Check and stage what came, as the intake of a node does."""
        sender = self.by_key[source].number
        flush = not node.staged
        for raw in raws:
            number = int.from_bytes(raw, "big")
            log_key, seq = self.written[number]
            due = node.arriving.get(log_key, 0)
            if seq > due:
                self._later(node, 0, events.Gap(log_key, due, seq, source))
                return
            if seq == due:
                node.arriving[log_key] = seq + 1
                node.staged.append((log_key, seq, raw, source))
                self.hops[number][node.number] = min(255, self.hops[number][sender] + 1)
        if flush and node.staged:
            self._later(node, FLUSH_MS, None)

    def _flush(self, node: LightNode) -> None:
        """What was staged is durable; one event for what one source gave."""
        staged, node.staged = node.staged, []
        sources: dict[bytes | None, list[tuple[LogKey, int, bytes]]] = {}
        for log_key, seq, raw, source in staged:
            node.logs.next[log_key] = seq + 1
            self.last_at[int.from_bytes(raw, "big")] = self.now
            sources.setdefault(source, []).append((log_key, seq, raw))
        for source, entries in sources.items():
            tips = {log_key: seq + 1 for log_key, seq, _ in entries}
            self._step(node, events.Grew(tuple(tips.items()), tuple(entries), source))

    # --- running -----------------------------------------------------------------------------

    def run_for(self, ms: int) -> None:
        """Let virtual time pass."""
        end, heap = self.now + ms, self._heap
        while heap and heap[0][0] <= end:
            self.now, _, number, run, event, channel = heapq.heappop(heap)
            node = self.nodes[number]
            if node.life == run:
                self._happen(node, event, channel)
        self.now = end

    def _happen(self, node: LightNode, event: Any, channel: int) -> None:
        if channel != NOBODY:
            if channel in self._live:
                for raw in getattr(event.message, "entries", ()):
                    self.payloads[int.from_bytes(raw, "big")] += 1
                self._step(node, event)
        elif event is None:
            self._flush(node)
        elif isinstance(event, DeadlineReached):
            self._wake(node)
        elif isinstance(event, _Dialled):
            self._answer(node, event)
        elif isinstance(event, _Reset):
            self._unlink(node, event.peer, event.channel)
        else:
            self._step(node, event)

    def _push(self, at: int, node: LightNode, event: Any, channel: int = NOBODY) -> None:
        self._count += 1
        heapq.heappush(self._heap, (at, self._count, node.number, node.life, event, channel))

    def _later(self, node: LightNode, delay_ms: int, event: GossipEvent | None) -> None:
        self._push(self.now + delay_ms, node, event)

    def _step(self, node: LightNode, event: GossipEvent) -> None:
        if node.engine is None:
            return
        self.steps += 1
        effects = node.engine.step(event, Instant(self.now))
        node.due = node.engine.deadline
        self._apply_effects(node, effects)
        if self.steps & 1023 == 0:
            self.trace.update(f"{self.now} {node.number} {type(event).__name__}".encode())
        if self.steps % BOUNDS_EVERY_STEPS == 0:
            self._check_bounds(node)
        self._arm(node)

    def _check_bounds(self, node: LightNode) -> None:
        for words in overgrown((node.engine, node.book)):
            self.violations.append(f"at {self.now} ms: bounded: node {node.number}: {words}")

    def _apply_effects(self, node: LightNode, effects: Iterable[events.GossipEffect]) -> None:
        for effect in effects:
            match effect:
                case events.SendMessage(peer, message):
                    self._send(node, peer, message)
                case events.Ingest(peer, entries):
                    self._take(node, peer or b"", entries)
                case events.DropPeer(peer):
                    self._drop(node, peer)
                case events.Dial(peer):
                    self._dial(node, self.by_key[peer], by_book=False)

    def _arm(self, node: LightNode) -> None:
        """Come back at the earliest deadline of the node."""
        due, dial = node.due, node.book_due
        due = dial if due is None else due if dial is None else min(due, dial)
        if due is None or (node.wake_at is not None and node.wake_at <= due):
            return
        node.wake_at = max(due, self.now)
        self._push(node.wake_at, node, DeadlineReached())

    def _wake(self, node: LightNode) -> None:
        if node.wake_at != self.now or node.engine is None:
            return  # an earlier moment took its place
        node.wake_at = None
        if node.due is not None and node.due <= self.now:
            self._step(node, DeadlineReached())
        if node.book_due is not None and node.book_due <= self.now:
            self._book(node, DeadlineReached())
        self._arm(node)

    # --- channels ----------------------------------------------------------------------------

    def _send(self, node: LightNode, peer: bytes, message: Any) -> None:
        channel = node.links.get(peer)
        if channel is None:
            return
        other = self.by_key[peer]
        alive = self._live.get(channel)
        if alive is not None:
            received = events.Received(node.key, message)
            self._push(self.now + alive[2], other, received, channel)
        elif self.reaches(node.number, other.number):
            self._push(self.now + 2 * self._way(), node, _Reset(peer, channel))

    def _way(self) -> int:
        return self._dice.randint(*self._way_ms)

    def _dial(self, node: LightNode, other: LightNode, *, by_book: bool) -> None:
        """The outcome comes later, and only the book is told of a failure."""
        way = self._way()
        good = self.reaches(node.number, other.number)
        delay = HANDSHAKE_WAYS * way if good else DIAL_MS
        if good or by_book:
            self._push(self.now + delay, node, _Dialled(other, way, by_book))

    def _answer(self, node: LightNode, dialled: _Dialled) -> None:
        other = dialled.node
        current = node.links.get(other.key)
        if not self.reaches(node.number, other.number):
            if dialled.by_book:
                self._book(node, hints.DialEnded(str(other.number)))
            return
        if current is not None and current in self._live:
            if dialled.by_book:
                self._book(node, hints.DialEnded(str(other.number), other.key))
            return
        for end, far in ((node, other), (other, node)):
            if far.key in end.links:
                self._unlink(end, far.key, end.links[far.key])
        self._channels += 1
        self._live[self._channels] = (node.number, other.number, dialled.way)
        node.links[other.key] = other.links[node.key] = self._channels
        self._announce_up(node, other, str(other.number), dialled.by_book)
        self._announce_up(other, node, f"{node.number}:", False)

    def _announce_up(self, node: LightNode, peer: LightNode, address: str, by_book: bool) -> None:
        if node.book is not None:
            self._book(node, hints.Connected(peer.key, address if by_book else None))
        self._step(node, events.PeerUp(peer.key, address, near=self.cell))

    def _unlink(self, node: LightNode, peer: bytes, channel: int) -> None:
        """The node finds a channel gone."""
        if node.links.get(peer) == channel:
            del node.links[peer]
            if node.book is not None:
                self._book(node, hints.Disconnected(peer))
            self._step(node, events.PeerDown(peer))

    def _drop(self, node: LightNode, peer: bytes) -> None:
        """The node closes a channel; the other end hears of it, if it can."""
        channel = node.links.pop(peer, None)
        if channel is None:
            return
        alive = self._live.pop(channel, None)
        if node.book is not None:
            self._book(node, hints.Disconnected(peer))
        if alive is not None:
            self._push(self.now + alive[2], self.by_key[peer], _Reset(node.key, channel))

    def _book(self, node: LightNode, event: hints.PeerBookEvent) -> None:
        assert node.book is not None
        effects = node.book.step(event, Instant(self.now))
        node.book_due = node.book.deadline
        for effect in effects:
            if isinstance(effect, hints.DialNow):
                self._dial(node, self.nodes[int(effect.address)], by_book=True)
        self._arm(node)


class _Dialled:
    """A dial that has come to its end."""

    __slots__ = ("by_book", "node", "way")

    def __init__(self, node: LightNode, way: int, by_book: bool) -> None:
        self.node, self.way, self.by_book = node, way, by_book


class _Reset:
    """The other end says that there is no such channel."""

    __slots__ = ("channel", "peer")

    def __init__(self, peer: bytes, channel: int) -> None:
        self.peer, self.channel = peer, channel
