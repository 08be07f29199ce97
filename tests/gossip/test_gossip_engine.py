"""Two and many engines in one seeded network: everything arrives, once, and cheaply."""

from __future__ import annotations

import heapq
import random
from bisect import bisect_left
from collections import Counter
from dataclasses import dataclass, field
from itertools import pairwise

import pytest

from p2pmed.engine import DeadlineReached, Instant
from p2pmed.gossip.admission import READ_UNITS, UNITS_BURST_MAX, UNITS_PER_SECOND
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.events import (
    AtRest,
    Bad,
    CatchingUp,
    DropPeer,
    Gap,
    Grew,
    Holds,
    Ingest,
    PeerDown,
    PeerStatus,
    PeerUp,
    Received,
    SendMessage,
    SendRefused,
)
from p2pmed.gossip.frontier import FOREIGN_LOGS_MAX, LogTable
from p2pmed.gossip.membership import REST_PING_MS
from p2pmed.gossip.messages import (
    HAVE_LOGS_MAX,
    WANT_RANGES_MAX,
    Ends,
    Entries,
    Frontier,
    GossipMessage,
    Have,
    HaveAt,
    LogRange,
    Mark,
    More,
    Ping,
    Pong,
    Push,
    RequestEnds,
    RequestFrontier,
    Want,
    mark,
)
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import (
    BATCH_BYTES_MAX,
    BATCH_ENTRIES_MAX,
    PEER_SILENT_MS,
    PEERS_MAX,
    PING_MS,
    WANT_ENTRIES_MAX,
)
from p2pmed.wire import codec

FSYNC_MS = 3


def key(number: int) -> bytes:
    """A device key that sorts by its number, spread over the buckets."""
    return bytes([number * 37 % 256]) + number.to_bytes(31, "big")


def raw_entry(log_key: LogKey, seq: int, size: int = 200) -> bytes:
    """An entry whose place anybody can read; signatures are not gossip's business."""
    return log_key.to_bytes() + seq.to_bytes(8, "big") + bytes(size)


FRAMING_BYTES = 3 + 16 + 4
"""Around a short message: a chunk's head, the cipher's tag, a WebSocket header (2 or 6)."""


class MemoryStore:
    """Author logs that survive the restart of an engine."""

    def __init__(self) -> None:
        self.author_logs: dict[LogKey, list[bytes]] = {}

    def frontier(self) -> list[tuple[LogKey, int]]:
        return sorted((log_key, len(log)) for log_key, log in self.author_logs.items())

    def next_seq(self, log_key: LogKey) -> int:
        return len(self.author_logs.get(log_key, ()))

    def read(self, log_key: LogKey, start: int, end: int, *, bytes_max: int) -> list[bytes]:
        found: list[bytes] = []
        for raw in self.author_logs.get(log_key, [])[start:end]:
            if found and sum(map(len, found)) + len(raw) > bytes_max:
                break
            found.append(raw)
        return found


@dataclass
class Node:
    me: bytes
    store: MemoryStore
    engine: GossipEngine
    incarnation: int = 0
    boot: int = 0
    up: dict[bytes, int] = field(default_factory=dict)
    """Peer -> number of the connection."""
    payloads: int = 0
    """Entries that arrived, new or not."""
    holds: dict[tuple[bytes, LogKey], int] = field(default_factory=dict)
    sent_bytes: int = 0
    sent: Counter[str] = field(default_factory=Counter)
    dropped: list[str] = field(default_factory=list)
    honest: bool = True
    staged: dict[LogKey, int] = field(default_factory=dict)
    """Where lanes end with what is being flushed."""


class Net:
    """A heap of moments, one seed, and links that may lose, repeat, reorder or be cut."""

    def __init__(self, count: int, seed: int, *, loss: int = 0, repeat: int = 0, measure=False):
        self.rng = random.Random(seed)
        self.now = 0
        self.loss, self.repeat, self.measure = loss, repeat, measure
        self.latency = (1, 8)
        """Of channels from now on."""
        self.heap: list[tuple[int, int, object]] = []
        self.count = 0
        self.links = 0
        self.last_arrival: Counter[tuple[bytes, bytes, bool]] = Counter()
        self.nodes = {key(n): self._node(key(n), MemoryStore()) for n in range(count)}
        self.armed: dict[bytes, int] = {}
        self.rings: Counter[tuple[int, bytes]] = Counter()

    def _node(self, me: bytes, store: MemoryStore) -> Node:
        rng = random.Random(self.rng.random())
        return Node(me, store, GossipEngine(me=me, store=store, rng=rng, now=Instant(self.now)))

    def at(self, delay: int, what) -> None:
        self.count += 1
        heapq.heappush(self.heap, (self.now + delay, self.count, what))

    # --- the world's acts

    def connect(self, a: bytes, b: bytes) -> None:
        if b in self.nodes[a].up:
            return
        self.links += 1
        self.nodes[a].up[b] = self.nodes[b].up[a] = self.links
        self.step(a, PeerUp(b))
        self.step(b, PeerUp(a))

    def cut(self, a: bytes, b: bytes) -> None:
        if self.nodes[a].up.pop(b, None) is not None:
            self.nodes[b].up.pop(a, None)
            self.step(a, PeerDown(b))
            self.step(b, PeerDown(a))

    def mesh(self) -> None:
        names = list(self.nodes)
        for i, a in enumerate(names):
            for b in names[i + 1 :]:
                self.connect(a, b)

    def restart(self, a: bytes) -> None:
        """Power off and on: the disk stays, the engine does not."""
        for b in list(self.nodes[a].up):
            self.cut(a, b)
        old = self.nodes[a]
        self.nodes[a] = self._node(a, old.store)
        self.nodes[a].boot = old.boot + 1

    def write(self, a: bytes, count: int = 1, size: int = 200) -> None:
        node = self.nodes[a]
        log_key = LogKey(a, node.boot.to_bytes(16, "big"))
        start = node.store.next_seq(log_key)
        self._flush(
            a,
            [(log_key, start + n, raw_entry(log_key, start + n, size)) for n in range(count)],
            None,
        )

    def _flush(self, a: bytes, fresh, source: bytes | None) -> None:
        boot = self.nodes[a].boot

        def durable() -> None:
            node = self.nodes[a]
            if node.boot != boot:
                return
            kept = []
            for log_key, seq, raw in fresh:
                log = node.store.author_logs.setdefault(log_key, [])
                if seq == len(log):
                    log.append(raw)
                    kept.append((log_key, seq, raw))
                elif not log:
                    del node.store.author_logs[log_key]
            if kept:
                ends = dict.fromkeys(log_key for log_key, _, _ in kept)
                author_logs = tuple((log_key, node.store.next_seq(log_key)) for log_key in ends)
                self.step(a, Grew(author_logs, tuple(kept), source))

        self.at(FSYNC_MS, durable)

    # --- driving

    def step(self, a: bytes, event) -> None:
        node = self.nodes[a]
        for effect in node.engine.step(event, Instant(self.now)):
            self.perform(node, effect)
        self.arm(a)

    def arm(self, a: bytes) -> None:
        engine = self.nodes[a].engine
        due = engine.deadline
        if due is None or self.armed.get(a, -1) == due:
            return
        self.armed[a] = due

        def ring() -> None:
            node = self.nodes[a]
            if node.engine is engine and self.armed.get(a) == due:
                del self.armed[a]
                self.rings[self.now, a] += 1
                assert self.rings[self.now, a] < 3, "a deadline that does not pass"
                if engine.deadline is not None and engine.deadline <= self.now:
                    self.step(a, DeadlineReached())
                else:
                    self.arm(a)

        self.at(max(0, due - self.now), ring)

    def perform(self, node: Node, effect) -> None:
        if isinstance(effect, SendMessage):
            self.send(node, effect)
        elif isinstance(effect, Ingest):
            self.ingest(node, effect)
        elif isinstance(effect, Holds):
            held = self.nodes[effect.peer].store.next_seq(effect.log_key)
            honest = self.nodes[effect.peer].honest
            assert effect.next_seq <= held or not honest, "a receipt was reported early"
            node.holds[effect.peer, effect.log_key] = effect.next_seq
        elif isinstance(effect, DropPeer):
            node.dropped.append(effect.reason)
            self.at(0, lambda: self.cut(node.me, effect.peer))
        else:
            assert isinstance(effect, AtRest | PeerStatus | CatchingUp)

    def send(self, node: Node, effect: SendMessage) -> None:
        link = node.up.get(effect.peer)
        node.sent[type(effect.message).__name__] += 1
        if self.measure:
            node.sent_bytes += len(codec.encode(effect.message))
        if link is None:
            return
        copies = 0 if self.rng.randrange(100) < self.loss else 1
        copies += self.rng.randrange(100) < self.repeat
        for _ in range(copies):
            delay = self.rng.randint(*self.latency)
            if not self.loss and not self.repeat:  # a stream: in order, control apart from bulk
                log_key = (node.me, effect.peer, effect.control)
                self.last_arrival[log_key] = max(self.last_arrival[log_key], self.now + delay)
                delay = self.last_arrival[log_key] - self.now

            def arrive() -> None:
                receiver = self.nodes.get(effect.peer)
                if receiver and receiver.up.get(node.me) == link:
                    self.step(effect.peer, Received(node.me, effect.message))

            self.at(delay, arrive)

    def ingest(self, node: Node, effect: Ingest) -> None:
        node.payloads += len(effect.entries)
        fresh = []
        for raw in effect.entries:
            log_key, seq = LogKey.from_bytes(raw[:48]), int.from_bytes(raw[48:56], "big")
            due = max(node.store.next_seq(log_key), node.staged.get(log_key, 0))
            if seq == due:
                fresh.append((log_key, seq, raw))
                node.staged[log_key] = due + 1
            elif seq > due:
                gap = Gap(log_key, due, seq, effect.peer)
                self.at(0, lambda gap=gap: self.step(node.me, gap))
                break
        if fresh:
            self._flush(node.me, fresh, effect.peer)

    def run(self, ms: int) -> None:
        until = self.now + ms
        while self.heap and self.heap[0][0] <= until:
            self.now, _, what = heapq.heappop(self.heap)
            what()
        self.now = until

    def settle(self, ms_max: int = 60_000) -> int:
        """Run until all stores are equal; return how long it took."""
        began = self.now
        self.run(FSYNC_MS + 1)  # what was just written is durable first
        while not self.equal():
            assert self.now - began < ms_max, f"not equal after {ms_max} ms"
            self.run(100)
        return self.now - began

    def equal(self) -> bool:
        first, *others = [node.store.frontier() for node in self.nodes.values()]
        return all(other == first for other in others)


def pair(seed: int = 1, **options) -> tuple[Net, bytes, bytes]:
    net = Net(2, seed, **options)
    return net, key(0), key(1)


def lane_of(author: bytes, boot: int = 0) -> LogKey:
    return LogKey(author, boot.to_bytes(16, "big"))


def only(effects, kind):
    return [each for each in effects if isinstance(each, kind)]


def sent(effects, kind) -> list:
    return [
        e.message for e in effects if isinstance(e, SendMessage) and isinstance(e.message, kind)
    ]


# --- the peaceful cell -----------------------------------------------------------------------


def test_a_write_reaches_a_peer_in_one_hop_and_its_receipt_comes_back() -> None:
    """A fresh entry is pushed when durable, and the author learns that the peer's disk has it."""
    net, a, b = pair()
    net.connect(a, b)
    net.run(2_000)
    net.write(a)
    net.run(60)
    assert net.nodes[b].store.next_seq(lane_of(a)) == 1
    assert net.nodes[a].holds[b, lane_of(a)] == 1
    assert net.nodes[a].engine.holders(lane_of(a), 0) == 1
    assert net.nodes[a].engine.holders(lane_of(a), 1) == 0
    assert net.nodes[a].engine.peer_next_seq(b, lane_of(a)) == 1


def test_redundancy_in_a_cell_of_eight_without_loss() -> None:
    """No payload travels twice in a whole mesh: at most 0.1 extra per delivery."""
    net = Net(8, 5)
    net.mesh()
    net.run(1_000)
    for _ in range(300):
        net.write(net.rng.choice(list(net.nodes)), net.rng.randint(1, 3))
        net.run(net.rng.randint(1, 30))
    net.settle(2_000)
    delivered = sum(
        len(log)
        for node in net.nodes.values()
        for log_key, log in node.store.author_logs.items()
        if log_key.author != node.me
    )
    extra = sum(node.payloads for node in net.nodes.values()) / delivered - 1
    print(f"redundancy n=8: {extra:.4f} over {delivered} deliveries")
    assert extra <= 0.1


def test_steady_writing_needs_no_frontier_exchange() -> None:
    """Pings leave after the Have that their digest covers, so load alone never looks like loss."""
    net = Net(4, 9)
    net.mesh()
    net.run(3_000)
    before = sum(node.sent["RequestFrontier"] for node in net.nodes.values())
    for _ in range(500):
        net.write(net.rng.choice(list(net.nodes)))
        net.run(10)
    assert sum(node.sent["RequestFrontier"] for node in net.nodes.values()) == before


def test_a_relay_answers_those_who_are_not_connected_to_the_author() -> None:
    """In a line of five, an entry reaches the far end by Have and Want, each payload once."""
    net = Net(5, 3)
    names = list(net.nodes)
    for a, b in pairwise(names):
        net.connect(a, b)
    net.run(1_000)
    for node in net.nodes.values():
        node.payloads = 0
    net.write(names[0])
    assert net.settle(1_000) <= 300
    net.run(500)
    assert sum(node.payloads for node in net.nodes.values()) == 4


def test_equal_stores_meet_for_the_price_of_a_digest() -> None:
    """Two nodes that hold the same learn so, receipts included, from pings alone."""
    net, a, b = pair()
    net.connect(a, b)
    net.write(a, 50)
    net.write(b, 20)
    net.settle()
    net.cut(a, b)
    for node in net.nodes.values():
        node.sent.clear()
        node.holds.clear()
    net.connect(a, b)
    net.run(5_000)
    for node in net.nodes.values():
        assert set(node.sent) == {"Ping", "Pong"}
    assert net.nodes[a].holds[b, lane_of(a)] == 50
    assert all(view.in_step for view in net.nodes[a].engine.peers())


def test_having_been_in_step_outlasts_news_but_not_the_channel() -> None:
    """A restored device relies on it: a ping that meets news in flight must not take it back."""
    net, a, b = pair()
    net.connect(a, b)
    net.run(5_000)
    engine = net.nodes[a].engine
    engine._repair.pinged(b, bytes(32), Instant(0))
    assert [(view.in_step, view.was_in_step) for view in engine.peers()] == [(False, True)]
    net.cut(a, b)
    net.write(b, 20)
    net.connect(a, b)
    assert not any(view.was_in_step for view in engine.peers())


@pytest.mark.parametrize("count", [4, 20, 50])
def test_idle_cost_stays_small(count: int) -> None:
    """A node of an idle cell sends and receives at most 600 bytes a second, all frames counted."""
    net = Net(count, 2, measure=True)
    for node in net.nodes.values():
        node.engine.set_status(1 << 50, 1_700_000_000_000, [(bytes(32), 1_000)], Instant(0))
    net.mesh()
    net.measure = False
    net.run(5_000)
    net.measure = True
    for node in net.nodes.values():
        node.sent.clear()
        node.sent_bytes = 0
    net.run(10_000)
    sent_bytes = sum(node.sent_bytes for node in net.nodes.values())
    messages = sum(node.sent.total() for node in net.nodes.values())
    rate = 2 * (sent_bytes + messages * FRAMING_BYTES) / count / 10
    print(f"idle n={count}: {rate:.0f} B/s, {messages / count / 10:.1f} messages/s sent per node")
    assert rate < 600


def test_two_that_agree_only_show_that_they_live() -> None:
    """Pings end once both have told the same; news starts them, and both learn that they agree."""
    net, a, b = pair()
    net.connect(a, b)
    net.run(5_000)
    for _ in range(2):
        for node in net.nodes.values():
            node.sent.clear()
        net.run(20_000)
        for node in net.nodes.values():
            assert set(node.sent) == {"Pong"}
            assert node.engine.peers()[0].in_step
            assert not node.engine.peers()[0].suspect
        net.write(a)
        net.run(5_000)
        assert net.nodes[a].sent["Ping"]
        assert net.nodes[b].sent["Ping"]


@pytest.mark.parametrize("moment", range(0, 1_000, 100))
@pytest.mark.parametrize(("validators", "later_ms"), [(True, 0), (False, REST_PING_MS)])
def test_who_dies_at_rest_is_suspected_soon(moment: int, validators: bool, later_ms: int) -> None:
    """A sign of life that does not come counts like a ping without an answer."""
    net, a, b = pair()
    for node in net.nodes.values():
        node.engine.overlay.pin({a, b} if validators else {a})
    net.connect(a, b)
    net.run(20_000 + moment)
    net.loss = 100
    net.run(3 * PING_MS + later_ms)
    assert net.nodes[a].engine.peers()[0].suspect


@pytest.mark.parametrize("moment", range(0, REST_PING_MS, 500))
def test_at_rest_few_words_do_until_there_is_news(moment: int) -> None:
    """A sign of life every five seconds at most; news is confirmed as soon as without a rest."""
    net, a, b = pair()
    net.connect(a, b)
    net.run(20_000)
    for node in net.nodes.values():
        node.sent.clear()
    net.run(10 * REST_PING_MS)
    for node in net.nodes.values():
        assert 10 <= node.sent["Pong"] <= 12
    net.run(moment)
    net.write(a)
    net.run(2 * PING_MS)
    assert all(node.sent["Ping"] and node.engine.peers()[0].in_step for node in net.nodes.values())


@pytest.mark.parametrize("moment", range(0, REST_PING_MS, 500))
def test_a_decided_block_ends_a_rest_too(moment: int) -> None:
    """It is told as soon as without a rest, and whoever was woken late for it is not in doubt."""
    net, a, b = pair()
    net.connect(a, b)
    net.run(20_000 + moment)
    node = net.nodes[a]
    node.sent.clear()
    node.engine.set_status(0, 0, [(bytes(32), 1)], Instant(net.now))
    net.arm(a)
    net.run(PING_MS)
    assert node.sent["Ping"]
    assert net.nodes[b].engine.peers()[0].health == 0


@pytest.mark.parametrize("way_ms", [600, 1_250, 2_400])
def test_a_line_slower_than_pings_is_measured_and_spared(way_ms: int) -> None:
    """Several pings are on their way before the first answer: it counts, and pings get seldom."""
    net, a, b = pair()
    net.latency = way_ms, way_ms
    net.connect(a, b)
    net.run(40_000)
    for node in net.nodes.values():
        assert node.engine.peers()[0].rtt_ms == 2 * way_ms
        assert not node.engine.peers()[0].suspect
        node.sent.clear()
    net.run(10 * REST_PING_MS)
    assert all(node.sent.total() <= 12 for node in net.nodes.values())


# --- trouble ---------------------------------------------------------------------------------


@pytest.mark.parametrize("seed", range(100))
def test_all_lanes_equal_after_any_trouble(seed: int) -> None:
    """Loss, repeats, reordering, partitions and restarts: in the end all hold everything."""
    net = Net(2 + seed % 4, seed, loss=30 * (seed % 3 > 0), repeat=10 * (seed % 2))
    net.latency = (1, 40)
    names = list(net.nodes)
    net.mesh()
    for _ in range(25):
        dice = net.rng.randrange(10)
        a, b = net.rng.sample(names, 2)
        if dice < 5:
            net.write(a, net.rng.randint(1, 30))
        elif dice == 5:
            net.cut(a, b)
        elif dice == 6:
            net.connect(a, b)
        elif dice == 7:
            net.restart(a)
        elif dice == 8:
            net.step(a, SendRefused(b))
        net.run(net.rng.choice([5, 50, 500, 3_000]))
    net.mesh()
    net.settle(600_000)
    net.run(1)
    assert len({node.engine.frontier_digest() for node in net.nodes.values()}) == 1
    first = net.nodes[names[0]]
    assert first.engine.frontier_digest() == LogTable(first.store.frontier()).digest()


@pytest.mark.parametrize("hours", [0, 1, 24 * 10])
def test_a_partition_of_any_length_heals_in_seconds(hours: int) -> None:
    """However long two halves were apart, ten seconds after the link is back they are equal."""
    net = Net(4, 11)
    names = list(net.nodes)
    net.connect(names[0], names[1])
    net.connect(names[2], names[3])
    for name in names:
        net.write(name, 500)
    net.run(3_000)
    net.now += 0  # the halves are quiet
    for a in names:  # nothing but pings happens in a long night: skip it at once
        for b in list(net.nodes[a].up):
            net.cut(a, b)
    net.heap.clear()
    net.armed.clear()
    net.now += hours * 3_600_000
    net.mesh()
    assert net.settle() <= 10_000


def test_same_seed_same_trace() -> None:
    """Two runs of one seed send the same messages at the same moments."""

    def trace() -> list[tuple[int, bytes]]:
        net = Net(4, 77, loss=20, repeat=10)
        seen: list[tuple[int, bytes]] = []
        send = net.send
        net.send = lambda node, effect: (  # type: ignore[method-assign]
            seen.append((net.now, effect.peer + codec.encode(effect.message))),
            send(node, effect),
        )
        net.mesh()
        for _ in range(30):
            net.write(net.rng.choice(list(net.nodes)), 3)
            net.run(100)
        return seen

    assert trace() == trace()


def test_a_cut_costs_at_most_the_batch_in_flight() -> None:
    """Catching up over a line that is cut again and again resends no entry that was flushed."""
    net, a, b = pair()
    net.write(a, 10_000)
    net.run(100)
    cuts = 0
    while net.nodes[b].store.next_seq(lane_of(a)) < 10_000:
        net.connect(a, b)
        net.run(60)
        net.cut(a, b)
        net.run(10)  # what was being flushed is kept
        cuts += 1
        assert cuts < 100
    print(f"cuts {cuts}, payloads {net.nodes[b].payloads} for 10000 entries")
    assert cuts > 3
    assert net.nodes[b].payloads == 10_000  # what a cut swallowed never arrived, the rest once


def test_backlog_is_shared_among_sources() -> None:
    """A newcomer fetches many lanes from several peers, none of them twice."""
    net = Net(4, 8)
    names = list(net.nodes)
    logs = [lane_of(key(100 + n)) for n in range(200)]
    for name in names[:3]:
        net.nodes[name].store.author_logs = {
            log_key: [raw_entry(log_key, s) for s in range(5)] for log_key in logs
        }
        net.restart(name)
    net.mesh()
    net.settle(5_000)
    served = [net.nodes[name].sent["Entries"] for name in names[:3]]
    assert net.nodes[names[3]].payloads == 1_000
    assert all(served), served


def test_a_full_queue_pauses_pushes_and_the_digest_repairs() -> None:
    """After SendRefused nothing is pushed into the queue, and nothing is lost either."""
    net, a, b = pair()
    net.connect(a, b)
    net.run(1_000)
    net.step(a, SendRefused(b))
    assert net.nodes[a].engine.peers()[0].behind
    log_key = lane_of(a)
    net.nodes[a].store.author_logs[log_key] = [raw_entry(log_key, 0)]
    effects = net.nodes[a].engine.step(
        Grew(((log_key, 1),), ((log_key, 0, raw_entry(log_key, 0)),), None), Instant(net.now)
    )
    assert not sent(effects, Push)
    net.settle(5_000)
    net.run(2_000)
    assert not net.nodes[a].engine.peers()[0].behind


def test_a_silent_peer_is_dropped_and_forgotten() -> None:
    """A peer that says nothing for PEER_SILENT_MS loses its connection, and only that."""
    net, a, b = pair(loss=100)
    net.connect(a, b)
    net.run(PEER_SILENT_MS - 1_000)
    assert net.nodes[a].engine.peers()[0].suspect
    net.run(3_000)
    assert net.nodes[a].dropped == ["silent"] or net.nodes[b].dropped == ["silent"]
    assert net.nodes[a].engine.peers() == []
    assert net.nodes[a].engine.deadline is None


def test_round_trip_time_is_measured() -> None:
    """Pongs to the newest ping give the way there and back."""
    net, a, b = pair()
    net.latency = (50, 50)
    net.connect(a, b)
    net.run(5_000)
    assert net.nodes[a].engine.peers()[0].rtt_ms == 100


def test_who_is_alone_saves_up_no_words() -> None:
    """What was written with nobody there is told by the digest, not by a word for each log."""
    engine = GossipEngine(me=key(0), store=MemoryStore(), rng=random.Random(1), now=Instant(0))
    engine.step(Grew(((lane_of(key(0)), 1),), (), None), Instant(0))
    sent = only(engine.step(PeerUp(key(1)), Instant(10)), SendMessage)
    assert [type(effect.message) for effect in sent] == [Ping]


# --- hostile peers -----------------------------------------------------------------------------


def lonely() -> tuple[GossipEngine, bytes, bytes]:
    """An empty engine with one peer."""
    engine = GossipEngine(me=key(0), store=MemoryStore(), rng=random.Random(1), now=Instant(0))
    engine.step(PeerUp(key(1)), Instant(0))
    return engine, key(0), key(1)


def random_message(rng: random.Random, sets: list[bytes]) -> GossipMessage:
    """Any well-formed message, with numbers that hurt; ``sets`` are names of lane sets."""

    def number() -> int:
        return rng.choice([0, 1, 2, 5, rng.randrange(1 << 20), 2**53])

    def author() -> bytes:
        return rng.choice([key(rng.randrange(6)), rng.randbytes(32)])

    def marks(most: int) -> tuple[Mark, ...]:
        return tuple(
            Mark(author(), rng.choice([bytes(16), rng.randbytes(16)]), max(1, number()))
            for _ in range(rng.randrange(most))
        )

    def ends() -> tuple[int, ...]:
        return tuple(max(1, number()) for _ in range(3))

    def raws() -> tuple[bytes, ...]:
        return tuple(rng.randbytes(rng.choice([60, 500])) for _ in range(rng.randrange(20)))

    def ranges() -> tuple[LogRange, ...]:
        return tuple(
            LogRange(author(), bytes(16), number(), number()) for _ in range(rng.randint(1, 64))
        )

    def counts() -> tuple[int, ...]:
        return tuple(rng.randrange(3) for _ in range(rng.randrange(4)))

    makers = [
        lambda: Ping(number(), rng.randbytes(32), number(), number(), rng.randrange(8), ()),
        lambda: Pong(number()),
        lambda: Ends(rng.randrange(40), rng.randrange(2), ends(), marks(1_024)),
        lambda: HaveAt(rng.choice(sets), tuple(map(rng.randrange, (2, 2, 3))), ends()),
        lambda: RequestEnds(number(), rng.randbytes(16 * rng.randrange(1, 33))),
        lambda: Push(raws()),
        lambda: Have(marks(HAVE_LOGS_MAX)),
        lambda: RequestFrontier(number(), rng.choice([b"", rng.randbytes(4_096)]), b""),
        lambda: RequestFrontier(number(), b"", rng.randbytes(48)),
        lambda: Frontier(rng.randrange(40), marks(1_024), rng.random() < 0.5, rng.randbytes(32)),
        lambda: Want(number(), BATCH_BYTES_MAX, ranges()),
        lambda: Entries(rng.randrange(40), counts(), raws()),
    ]
    return rng.choice(makers)()


@pytest.mark.parametrize("seed", range(8))
def test_a_hostile_peer_gains_nothing(seed: int) -> None:
    """Random well-formed messages stay within every cap, and two honest peers go on as before."""
    net = Net(3, seed)
    names = list(net.nodes)
    net.mesh()
    net.run(1_000)
    a, liar = names[0], key(3)
    engine = net.nodes[a].engine
    net.nodes[liar] = net._node(liar, MemoryStore())
    net.nodes[liar].honest = False
    net.nodes[liar].up[a] = net.nodes[a].up[liar] = net.links = 1_000
    engine.step(PeerUp(liar), Instant(net.now))
    out = 0
    for turn in range(400):
        if liar not in [view.peer for view in engine.peers()]:
            engine.step(PeerUp(liar), Instant(net.now))
        sets = [name for name, _ in engine._repair.places._sets.values()] or [bytes(16)]
        effects = engine.step(Received(liar, random_message(net.rng, sets)), Instant(net.now))
        for each in effects:
            if isinstance(each, SendMessage) and each.peer == liar:
                out += len(codec.encode(each.message))
            elif isinstance(each, SendMessage):
                net.send(net.nodes[a], each)
            elif isinstance(each, Holds):
                assert each.next_seq <= net.nodes[a].store.next_seq(each.log_key)
        mirror = engine._repair.mirrors.get(liar)
        assert mirror is None or mirror._foreign_count <= FOREIGN_LOGS_MAX
        assert engine.lacking <= FOREIGN_LOGS_MAX + WANT_RANGES_MAX + 10
        assert len(engine._repair.wants._timers) <= 4 * (FOREIGN_LOGS_MAX + 80) + 65
        net.arm(a)
        if turn % 10 == 0:
            net.write(net.rng.choice(names))
            net.run(20)
    net.nodes[a].up.pop(liar)
    del net.nodes[liar]
    engine.step(PeerDown(liar), Instant(net.now))
    net.settle(15_000)
    assert out < 8 * 1024 * 1024


@pytest.mark.promise("threats.md", "a member that floods")
def test_a_flood_is_forgotten_before_it_costs_a_signature_check() -> None:
    """Beyond its budget a peer's pushes do not reach ingest; its budget comes back with time."""
    engine, _, peer = lonely()
    push = Push(tuple(bytes([n]) * 100 for n in range(BATCH_ENTRIES_MAX)))

    def ingested(now: int, times: int) -> int:
        return sum(
            len(effect.entries)
            for _ in range(times)
            for effect in only(engine.step(Received(peer, push), Instant(now)), Ingest)
        )

    assert UNITS_BURST_MAX - 2 * BATCH_ENTRIES_MAX <= ingested(0, 1_000) <= UNITS_BURST_MAX
    assert ingested(500, 1_000) <= UNITS_PER_SECOND // 2
    assert engine.peers()[0].peer == peer


def test_a_boast_is_no_receipt_and_yields_to_an_honest_source() -> None:
    """A peer that claims absurd heights is asked, fails, and the honest holder serves the lane."""
    engine, _, liar = lonely()
    honest, log_key = key(2), lane_of(key(9))
    engine.step(PeerUp(honest), Instant(0))
    effects = engine.step(Received(liar, Have((mark(log_key, 2**53),))), Instant(10))
    assert not only(effects, Holds)
    (want,) = sent(effects, Want)
    assert want.ranges[0].end == WANT_ENTRIES_MAX
    engine.step(Received(honest, Have((mark(log_key, 3),))), Instant(20))
    effects = engine.step(Received(liar, Entries(want.request, (0,), ())), Instant(30))
    assert engine.peer_next_seq(liar, log_key) == 0
    asked = [e.peer for e in only(effects, SendMessage) if isinstance(e.message, Want)]
    assert asked == [honest]


def test_a_want_that_is_not_answered_moves_to_another_peer() -> None:
    """After its patience a request is given up and the next holder is asked."""
    engine, _, first = lonely()
    second, log_key = key(2), lane_of(key(9))
    engine.step(PeerUp(second), Instant(0))
    engine.step(Received(first, Have((mark(log_key, 3),))), Instant(10))
    engine.step(Received(second, Have((mark(log_key, 3),))), Instant(20))
    effects = engine.step(DeadlineReached(), Instant(4_020))
    asked = [e.peer for e in only(effects, SendMessage) if isinstance(e.message, Want)]
    assert asked == [second]


def test_a_lane_that_never_grows_is_asked_for_ever_more_rarely() -> None:
    """A fork or junk, which ingest refuses, costs a few requests a minute and not a loop."""
    engine, _, peer = lonely()
    log_key, now, wants = lane_of(key(9)), 0, 0
    pending = sent(engine.step(Received(peer, Have((mark(log_key, 5),))), Instant(0)), Want)
    while now < 600_000:
        wants += len(pending)
        for want in pending:
            answer = Entries(want.request, (1,), (b"junk",))
            engine.step(Received(peer, answer), Instant(now))
        engine.step(Received(peer, Pong(0)), Instant(now))
        due = engine.deadline
        assert due is not None
        now = max(now + 1, due)
        pending = sent(engine.step(DeadlineReached(), Instant(now)), Want)
    assert 3 < wants < 25


@pytest.mark.parametrize(
    "message",
    [
        RequestFrontier(1, b"x" * 17, b""),
        RequestFrontier(1, b"", b"x" * 5),
        RequestFrontier(1, b"x" * 4_095, b""),
        RequestEnds(1, b"x" * 17),
        RequestEnds(1, b"x" * 48),
        HaveAt(bytes(16), (0,), ()),
    ],
)
def test_an_impossible_question_drops_the_peer(message: GossipMessage) -> None:
    """Lengths that no version of ours sends end the channel."""
    engine, _, peer = lonely()
    effects = engine.step(Received(peer, message), Instant(0))
    assert [e.peer for e in only(effects, DropPeer)] == [peer]
    assert engine.peers() == []


def test_an_answer_that_does_not_add_up_drops_the_peer() -> None:
    """Counts and entries must agree; the lane is asked for elsewhere."""
    engine, _, peer = lonely()
    log_key = lane_of(key(9))
    (want,) = sent(engine.step(Received(peer, Have((mark(log_key, 5),))), Instant(0)), Want)
    effects = engine.step(Received(peer, Entries(want.request, (2,), (b"one",))), Instant(5))
    assert only(effects, DropPeer)
    assert not only(effects, Ingest)


def test_unasked_answers_are_forgotten() -> None:
    """Entries and frontier pages nobody asked for change nothing."""
    engine, _, peer = lonely()
    page = Frontier(7, (mark(lane_of(key(9)), 5),), False, bytes(32))
    assert not sent(engine.step(Received(peer, page), Instant(0)), Want)
    entries = Entries(7, (1,), (b"one",))
    assert not only(engine.step(Received(peer, entries), Instant(0)), Ingest)
    assert engine.lacking == 0


@pytest.mark.promise("threats.md", "a member that floods")
def test_a_false_signature_drops_the_peer() -> None:
    """What ingest calls bad ends the channel; messages still queued from it are ignored."""
    engine, _, peer = lonely()
    effects = engine.step(Bad(peer, "a false signature"), Instant(0))
    assert only(effects, DropPeer) == [DropPeer(peer, "a false signature")]
    assert list(engine.step(Received(peer, Push((b"x",))), Instant(1))) == []


def test_the_cell_has_a_last_seat() -> None:
    """Beyond PEERS_MAX a peer is turned away, and so is a mirror of ourselves."""
    engine, me, _ = lonely()
    for n in range(2, PEERS_MAX + 1):
        assert not only(engine.step(PeerUp(key(n)), Instant(0)), DropPeer)
    assert only(engine.step(PeerUp(key(200)), Instant(0)), DropPeer)
    assert only(engine.step(PeerUp(me), Instant(0)), DropPeer)


class Pair:
    """Two engines that hold ``author_logs`` each, wherever these end."""

    def __init__(
        self,
        author_logs: dict[LogKey, int],
        others: dict[LogKey, int],
    ) -> None:
        self.names = key(0), key(1)
        self.engines = {}
        self.bytes = 0
        self.kinds: Counter[str] = Counter()
        for me, peer, held in zip(self.names, self.names[::-1], (author_logs, others), strict=True):
            store = MemoryStore()
            store.author_logs = {log_key: [b"x"] * end for log_key, end in held.items()}
            engine = GossipEngine(me=me, store=store, rng=random.Random(1), now=Instant(0))
            engine.step(PeerUp(peer), Instant(0))
            self.engines[me] = engine

    def carry(self, sender: bytes, effects, now: int, *kinds: type) -> list:
        """Hand on what of ``effects`` is of these ``kinds``, and count its bytes with framing."""
        receiver = self.names[sender == self.names[0]]
        answers = []
        for message in sent(effects, kinds):
            self.kinds[type(message).__name__] += 1
            self.bytes += len(codec.encode(message)) + FRAMING_BYTES
            answers += self.engines[receiver].step(Received(sender, message), Instant(now))
        return answers

    def compare(self) -> int:
        """The first learns how far the second's logs reach; how many bytes that takes."""
        first, second = self.names
        digest = self.engines[second].frontier_digest()
        effects = self.engines[first].step(
            Received(second, Ping(1, digest, 0, 0, 0, ())), Instant(1)
        )
        answers = self.carry(first, effects, 2, RequestEnds, RequestFrontier)
        self.carry(second, answers, 3, Ends, Frontier)
        return self.bytes


def authors(count: int) -> list[LogKey]:
    return [LogKey(random.Random(n).randbytes(32), bytes(16)) for n in range(count)]


@pytest.mark.parametrize(
    ("known", "unknown", "end", "limit"),
    [(50, 0, 100, 200), (50, 0, 300, 250), (1_000, 0, 300, 3_650), (1_000, 1, 300, 5_500)],
)
def test_who_knows_the_same_authors_need_not_name_them(
    known: int, unknown: int, end: int, limit: int
) -> None:
    """Question, answer and framing; one author that only one knows costs some names, not all."""
    author_logs = authors(known + unknown)
    theirs = {log_key: end + n % 100 for n, log_key in enumerate(author_logs)}
    pair = Pair(dict.fromkeys(author_logs[:known], 400), theirs)
    print(f"{known} authors, {unknown} unknown: {pair.compare()} bytes", pair.kinds)
    assert pair.bytes <= limit
    first, second = pair.names
    engine = pair.engines[first]
    assert all(engine.peer_next_seq(second, log_key) == end for log_key, end in theirs.items())


def test_twenty_changes_cost_150_bytes() -> None:
    """Who said to hold the same logs is told of growth by their places, and learns it exactly."""
    author_logs = authors(1_000)
    pair = Pair(dict.fromkeys(author_logs, 400), dict.fromkeys(author_logs, 400))
    first, second = pair.names
    pair.compare()
    pair.bytes = 0
    grown = [(log_key, 1_000 + n) for n, log_key in enumerate(author_logs[::50])]
    effects = pair.engines[first].step(Grew(tuple(grown), (), None), Instant(10))
    pair.carry(first, effects, 11, Have, HaveAt)
    print(f"20 of 1,000 logs grew: {pair.bytes} bytes", pair.kinds)
    assert pair.bytes <= 150
    told = {log_key: pair.engines[second].peer_next_seq(first, log_key) for log_key in author_logs}
    assert told == dict.fromkeys(author_logs, 0) | dict(grown)


def test_who_leaves_logs_out_is_told_by_places_of_the_others() -> None:
    """What it does not want is passed over, and its digest still fits."""
    author_logs = sorted(authors(9))
    pair = Pair(dict.fromkeys(author_logs, 4), dict.fromkeys(author_logs, 5))
    first, second = pair.names
    pair.compare()
    engine = pair.engines[first]
    engine.step(
        Received(second, Frontier(0, (mark(author_logs[3], 4),), False, bytes(32))), Instant(9)
    )
    effects = engine.step(Grew(((author_logs[3], 9), (author_logs[5], 9)), (), None), Instant(10))
    (have,) = sent(effects, HaveAt)
    assert (have.skips, have.ends) == ((5,), (9,))
    truth = dict.fromkeys(author_logs, 4) | {author_logs[5]: 9}
    assert engine.frontier_digest(second) == LogTable(truth.items()).digest()
    (answer,) = sent(engine.step(Received(second, RequestEnds(1, bytes(16))), Instant(11)), Ends)
    assert {each.log_key: each.next_seq for each in answer.author_logs} == truth
    assert not sent(
        engine.step(Grew(((author_logs[3], 10),), (), None), Instant(99)), (Have, HaveAt)
    )


def test_a_table_that_is_too_large_for_one_answer_comes_in_pages() -> None:
    """A newcomer's question is answered by the first page, and it asks for the next."""
    author_logs = authors(1_500)
    pair = Pair(dict.fromkeys(author_logs[:5], 1), dict.fromkeys(author_logs, 1))
    first, second = pair.names
    pair.compare()
    assert pair.kinds == Counter(RequestEnds=1, Frontier=1)
    assert pair.engines[first].peer_next_seq(second, min(author_logs)) == 1


def test_what_ends_do_not_settle_is_asked_by_buckets() -> None:
    """Whatever makes digests differ after an exchange, the next is another one: no loop."""
    pair = Pair(dict.fromkeys(authors(3), 1), dict.fromkeys(authors(3), 2))
    pair.compare()
    first, second = pair.names
    ping = Received(second, Ping(2, bytes(32), 0, 0, 0, ()))
    (again,) = sent(pair.engines[first].step(ping, Instant(9_000)), (RequestEnds, RequestFrontier))
    assert isinstance(again, RequestFrontier)


def test_large_tables_exchange_only_the_buckets_that_differ() -> None:
    """Two stores of 3,000 lanes that differ in ten meet with under 30 kB of frontier."""
    net, a, b = pair(measure=True)
    author_logs = [LogKey(random.Random(n).randbytes(32), bytes(16)) for n in range(3_000)]
    for name in (a, b):
        net.nodes[name].store.author_logs = {
            log_key: [raw_entry(log_key, 0, 20)] for log_key in author_logs
        }
    for log_key in author_logs[:10]:
        net.nodes[a].store.author_logs[log_key].append(raw_entry(log_key, 1, 20))
    net.restart(a)
    net.restart(b)
    net.connect(a, b)
    net.settle(5_000)
    total = net.nodes[a].sent_bytes + net.nodes[b].sent_bytes
    print(f"3,000 lanes, 10 differ: {total} bytes both ways")
    assert total < 45_000
    assert net.nodes[b].payloads == 10
    assert net.nodes[a].engine.peer_next_seq(b, sorted(author_logs)[-1]) >= 1


def test_a_newcomer_fetches_more_lanes_than_it_has_room_to_list() -> None:
    """With more foreign lanes than one page, pages come as room comes, until all is here."""
    net, a, b = pair()
    author_logs = [LogKey(random.Random(n).randbytes(32), bytes(16)) for n in range(2_500)]
    net.nodes[a].store.author_logs = {
        log_key: [raw_entry(log_key, 0, 20)] for log_key in author_logs
    }
    net.restart(a)
    net.connect(a, b)
    print(f"2,500 lanes fetched in {net.settle(60_000)} ms")
    assert net.nodes[b].payloads == 2_500


def test_the_store_of_a_test_is_sorted() -> None:
    """Lane keys sort as their bytes do, which the frontier's order relies on."""
    author_logs = [LogKey(random.Random(n).randbytes(32), bytes([n]) * 16) for n in range(50)]
    assert sorted(author_logs) == [
        LogKey.from_bytes(r) for r in sorted(x.to_bytes() for x in author_logs)
    ]
    assert bisect_left(sorted(author_logs), author_logs[3]) == sorted(author_logs).index(
        author_logs[3]
    )


@pytest.mark.promise("threats.md", "claims, lists and pages")
def test_a_frontier_that_leads_backwards_ends_the_exchange() -> None:
    """Pages that tell the same for ever, each asked for at once, would keep us busy for ever."""
    engine, _, liar = lonely()
    effects = engine.step(Received(liar, Ping(1, b"x" * 32, 0, 0, 0, ())), Instant(0))
    (ask,) = sent(effects, RequestEnds)
    page = (mark(lane_of(key(9)), 1),)
    effects = engine.step(Received(liar, Frontier(ask.request, page, True, bytes(32))), Instant(1))
    (ask,) = sent(effects, RequestFrontier)
    effects = engine.step(Received(liar, Frontier(ask.request, page, True, bytes(32))), Instant(2))
    assert not sent(effects, RequestFrontier)
    assert [each.peer for each in only(effects, DropPeer)] == [liar]


def test_reading_whole_entries_for_a_byte_each_has_its_price() -> None:
    """One byte of a long entry costs the disk all of it: such questions end after the burst."""
    log_key, store, liar = lane_of(key(9)), MemoryStore(), key(1)
    store.author_logs[log_key] = [bytes(90_000)]
    engine = GossipEngine(me=key(0), store=store, rng=random.Random(1), now=Instant(0))
    engine.step(PeerUp(liar), Instant(0))
    where = (LogRange(log_key.author, log_key.incarnation, 0, 1),)
    engine.step(Received(liar, Want(1, 1, where)), Instant(0))
    answers = sum(
        len(only(engine.step(Received(liar, More(1, part, 1)), Instant(0)), SendMessage))
        for part in range(1, 10_000)
    )
    assert answers <= UNITS_BURST_MAX // READ_UNITS


@pytest.mark.promise("threats.md", "a member that floods")
def test_a_new_channel_brings_no_new_budget() -> None:
    """Who floods, leaves and dials anew goes on where its budget ended."""
    engine, _, liar = lonely()
    push = Push(tuple(bytes([n]) * 100 for n in range(BATCH_ENTRIES_MAX)))
    ingested = 0
    for _ in range(10):
        for _ in range(200):
            ingested += len(only(engine.step(Received(liar, push), Instant(0)), Ingest))
        engine.step(PeerDown(liar), Instant(0))
        engine.step(PeerUp(liar), Instant(0))
    assert ingested <= UNITS_BURST_MAX // BATCH_ENTRIES_MAX
