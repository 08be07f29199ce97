"""Answers in parts: what a thin line carries once, and a cut does not undo."""

from __future__ import annotations

import random
from collections import deque

import pytest

from p2pmed.engine import DeadlineReached, Instant
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.entry_server import SLICED_BYTES_MIN, Serving
from p2pmed.gossip.events import (
    DropPeer,
    GossipEvent,
    Grew,
    Ingest,
    PeerDown,
    PeerUp,
    Received,
    SendMessage,
)
from p2pmed.gossip.messages import (
    Entries,
    GossipMessage,
    Have,
    LogRange,
    More,
    Part,
    Resume,
    Slice,
    Want,
    mark,
)
from p2pmed.gossip.slices import SLICED_MAX, Slices
from p2pmed.gossip.sources import PART_BYTES_MIN, PART_BYTES_START
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX
from p2pmed.transport.compression import Packing
from p2pmed.wire import codec

CLINIC, COUNTY, VAN = (bytes([n]) * 32 for n in (1, 2, 3))
LOG = LogKey(CLINIC, bytes(16))
FAR = LogKey(bytes([9]) * 32, bytes(16))
"""The log of somebody who is not connected."""


DIAL_WAYS = 6
"""TCP, the request with half of the handshake, both proofs (``spec/channel.md``)."""


class Store:
    """Author logs in memory."""

    def __init__(self, logs: dict[LogKey, list[bytes]] | None = None) -> None:
        self.logs = logs or {}

    def frontier(self) -> list[tuple[LogKey, int]]:
        return sorted((log_key, len(log)) for log_key, log in self.logs.items())

    def next_seq(self, log_key: LogKey) -> int:
        return len(self.logs.get(log_key, ()))

    def read(self, log_key: LogKey, start: int, end: int, *, bytes_max: int) -> list[bytes]:
        found: list[bytes] = []
        for raw in self.logs.get(log_key, [])[start:end]:
            if found and sum(map(len, found)) + len(raw) > bytes_max:
                break
            found.append(raw)
        return found


def log_of(sizes: list[int]) -> list[bytes]:
    """Entries of these sizes that say their own number.

    A quarter of each is as in all others, as with transactions (``transport/test_packing.py``).
    """
    dice = random.Random(1)
    return [
        n.to_bytes(8, "big") + bytes(size // 4) + dice.randbytes(size - 8 - size // 4)
        for n, size in enumerate(sizes)
    ]


class Line:
    """Two engines and one line: 3,750 bytes a second each way, 300 ms there, cut when told."""

    def __init__(self, sizes: list[int], *, rate: int = 3_750, delay_ms: int = 300) -> None:
        self.rate, self.delay_ms = rate, delay_ms
        self.now = 0
        self.stores = {CLINIC: Store({LOG: log_of(sizes)}), COUNTY: Store()}
        self.engines = {
            me: GossipEngine(me=me, store=store, rng=random.Random(1), now=Instant(0))
            for me, store in self.stores.items()
        }
        self.control: dict[bytes, deque[GossipMessage]] = {}
        self.bulk: dict[bytes, deque[GossipMessage]] = {}
        self.busy: dict[bytes, tuple[float, GossipMessage] | None] = {}
        self.arrivals: dict[bytes, deque[tuple[float, GossipMessage]]] = {}
        self.packing: dict[bytes, Packing] = {}
        self.came = 0
        """Bytes of entries that reached the county, new or not."""
        self.carried = 0
        """Bytes that the line took from the clinic."""
        self.up = False

    def connect(self, ways: int = 0) -> None:
        """The county has dialled; its channel stands after so many ways, the clinic's one before.

        Leave ``ways`` out where only what follows matters.
        """
        self.run((ways - 1) * self.delay_ms)
        self.up = True
        for me in (CLINIC, COUNTY):
            self.control[me], self.bulk[me] = deque(), deque()
            self.busy[me], self.arrivals[me] = None, deque()
            self.packing[me] = Packing()
        for me, other in ((CLINIC, COUNTY), (COUNTY, CLINIC)):
            self.step(me, PeerUp(other))
            self.run(self.delay_ms if ways and me == CLINIC else 0)

    def cut(self) -> None:
        self.up = False
        for me, other in ((CLINIC, COUNTY), (COUNTY, CLINIC)):
            self.step(me, PeerDown(other))

    def step(self, me: bytes, event: GossipEvent) -> None:
        for effect in self.engines[me].step(event, Instant(self.now)):
            if isinstance(effect, SendMessage):
                (self.control if effect.control else self.bulk)[me].append(effect.message)
            elif isinstance(effect, Ingest):
                self.store(effect)
            else:
                assert not isinstance(effect, DropPeer), effect

    def store(self, effect: Ingest) -> None:
        self.came += sum(map(len, effect.entries))
        log = self.stores[COUNTY].logs.setdefault(LOG, [])
        fresh = []
        for raw in effect.entries:
            if int.from_bytes(raw[:8], "big") == len(log):
                fresh.append((LOG, len(log), raw))
                log.append(raw)
        if fresh:
            self.step(COUNTY, Grew(((LOG, len(log)),), tuple(fresh), effect.peer))

    def run(self, ms: int, *, until: int = 1 << 60) -> None:
        """Ten milliseconds at a time: take from the queues, deliver, ring."""
        for _ in range(ms // 10):
            if self.held >= until:
                return
            self.now += 10
            for me, other in ((CLINIC, COUNTY), (COUNTY, CLINIC)):
                if self.up:
                    self._carry(me)
                    while self.arrivals[me] and self.arrivals[me][0][0] <= self.now:
                        self.step(other, Received(me, self.arrivals[me].popleft()[1]))
                deadline = self.engines[me].deadline
                if deadline is not None and deadline <= self.now:
                    self.step(me, DeadlineReached())

    def _carry(self, me: bytes) -> None:
        while True:
            busy = self.busy[me]
            if busy is not None:
                if busy[0] > self.now:
                    return
                self.arrivals[me].append((busy[0] + self.delay_ms, busy[1]))
            queue = self.control[me] or self.bulk[me]
            if not queue:
                self.busy[me] = None
                return
            message = queue.popleft()
            raw = codec.encode(message)
            packed = self.packing[me].pack(raw) if queue is self.bulk[me] else b""
            size = len(packed or raw) + 35  # what a frame costs beside it
            self.carried += size * (me == CLINIC)
            begins = max(self.now - 10, busy[0] if busy else 0)
            self.busy[me] = begins + 1_000 * size / self.rate, message

    @property
    def held(self) -> int:
        return self.stores[COUNTY].next_seq(LOG)


def test_a_line_cut_every_twenty_seconds_carries_nothing_twice() -> None:
    """5,000 entries at 30 kbit/s: each comes once, and the line is hardly idle."""
    line = Line([300] * 5_000)
    while line.held < 5_000:
        begun = line.now
        line.connect(DIAL_WAYS)
        line.run(begun + 20_000 - line.now, until=5_000)
        line.cut()
        assert line.now < 3_600_000
    payload = 5_000 * 300
    own_ms = 1_000 * payload / line.rate
    print(
        f"5,000 x 300 B: {line.now / own_ms:.3f} of the line's own time, "
        f"entries again {line.came / payload - 1:.4f}, carried {line.carried / payload:.3f}"
    )
    assert line.came == payload
    assert line.now <= 1.15 * own_ms
    assert line.carried <= payload


def test_an_entry_longer_than_a_cut_allows_gets_through() -> None:
    """90 kB need 24 seconds at 30 kbit/s; with a cut every ten the rest is fetched, not all."""
    line = Line([200, 90_000, 200])
    while line.held < 3:
        line.connect()
        line.run(10_000)
        line.cut()
        assert line.now < 90_000
    assert line.stores[COUNTY].logs == line.stores[CLINIC].logs
    assert line.carried < 1.25 * 90_400


def test_a_fast_line_soon_gets_whole_batches() -> None:
    """Parts double while they come quickly, until one question brings a whole batch."""
    line = Line([1_000] * 3_000, rate=20_000_000, delay_ms=1)
    asked: list[int] = []
    step = line.step

    def watch(me: bytes, event: GossipEvent) -> None:
        if isinstance(event, Received) and isinstance(event.message, Want | More):
            asked.append(event.message.bytes_max)
        step(me, event)

    line.step = watch  # type: ignore[method-assign]
    line.connect()
    line.run(3_000)
    assert line.held == 3_000
    assert line.came == 3_000_000
    assert asked[0] == PART_BYTES_START
    assert asked[-1] == BATCH_BYTES_MAX


def test_a_thin_line_is_remembered() -> None:
    """After a cut the next channel begins with parts that fit the line, not with large ones."""
    line = Line([300] * 1_000)
    line.connect()
    line.run(20_000)
    line.cut()
    asked: list[Want] = []
    step = line.step

    def watch(me: bytes, event: GossipEvent) -> None:
        if isinstance(event, Received) and isinstance(event.message, Want):
            asked.append(event.message)
        step(me, event)

    line.step = watch  # type: ignore[method-assign]
    line.connect()
    line.run(3_000)
    assert asked[0].bytes_max == PART_BYTES_MIN


# --- who answers -----------------------------------------------------------------------------


def served(serving: Serving, bytes_max: int, *ranges: LogRange) -> list[GossipMessage]:
    """Every part of one answer."""
    parts: list[GossipMessage] = [serving.answer(VAN, Want(1, bytes_max, ranges))]
    while not isinstance(parts[-1], Part) or parts[-1].entries:
        parts.append(serving.answer(VAN, More(1, len(parts), bytes_max)))
    return parts


def test_an_answer_goes_on_where_it_ended() -> None:
    """Parts together are the ranges, in order, each entry once; long entries come in slices."""
    other = LogKey(VAN, bytes(16))
    logs = {LOG: log_of([300] * 9 + [9_000] + [300]), other: log_of([50] * 600)}
    serving = Serving(Store(logs))
    ranges = (LogRange(*LOG, 2, 11), LogRange(*other, 0, 256), LogRange(*other, 256, 600))
    slices, got = Slices(), []
    for part in served(serving, 1_000, *ranges):
        if isinstance(part, Slice):
            whole = slices.add(VAN, part)
            got += [whole[1]] if whole else []
        else:
            assert isinstance(part, Entries | Part)
            assert sum(part.counts) == len(part.entries) <= BATCH_ENTRIES_MAX
            got += part.entries
    assert got == logs[LOG][2:] + logs[other]


def test_a_part_after_a_lost_one_is_empty() -> None:
    """Whoever asks for a part out of turn, or after the queue overflowed, learns to ask anew."""
    serving = Serving(Store({LOG: log_of([300] * 100)}))
    serving.answer(VAN, Want(1, 1_000, (LogRange(*LOG, 0, 100),)))
    assert serving.answer(VAN, More(1, 2, 1_000)) == Part(1, 2, (), ())
    serving.forget(VAN)
    assert serving.answer(VAN, More(1, 1, 1_000)) == Part(1, 1, (), ())


# --- who asks --------------------------------------------------------------------------------


def asker() -> GossipEngine:
    """An empty node with two peers."""
    engine = GossipEngine(me=COUNTY, store=Store(), rng=random.Random(1), now=Instant(0))
    engine.step(PeerUp(CLINIC), Instant(0))
    engine.step(PeerUp(VAN), Instant(0))
    return engine


def sent(effects, kind):
    """The messages of one kind, each with its receiver."""
    return [
        (e.peer, e.message)
        for e in effects
        if isinstance(e, SendMessage) and isinstance(e.message, kind)
    ]


def test_what_is_late_is_not_asked_for_twice_of_the_only_holder() -> None:
    """A silent minute of a thin line brings no second copy; another holder is asked at once."""
    engine = asker()
    engine.step(Received(VAN, Have((mark(FAR, 50),))), Instant(0))
    effects = engine.step(DeadlineReached(), Instant(10_000))
    assert not sent(effects, Want)
    engine.step(Received(CLINIC, Have((mark(FAR, 50),))), Instant(10_001))
    effects = engine.step(DeadlineReached(), Instant(15_001))
    assert [peer for peer, _ in sent(effects, Want)] == [CLINIC]


def test_the_rest_of_an_entry_may_come_from_another_peer() -> None:
    """What is here of a long entry outlives its channel; nobody is blamed for two peers' whole."""
    engine, raw = asker(), log_of([10_000])[0]
    effects = engine.step(Received(VAN, Have((mark(FAR, 1),))), Instant(0))
    ((_, want),) = sent(effects, Want)
    first = Slice(want.request, 0, *FAR, 0, len(raw), 0, raw[:6_000])
    engine.step(Received(VAN, first), Instant(100))
    engine.step(PeerDown(VAN), Instant(200))
    effects = engine.step(Received(CLINIC, Have((mark(FAR, 1),))), Instant(300))
    ((_, resume),) = sent(effects, Resume)
    assert resume.offset == 6_000
    rest = Slice(resume.request, 0, *FAR, 0, len(raw), 6_000, raw[6_000:])
    effects = engine.step(Received(CLINIC, rest), Instant(700))
    assert [e for e in effects if isinstance(e, Ingest)] == [Ingest(None, (raw,))]


@pytest.mark.parametrize("offset", [1, 500])
def test_a_slice_that_does_not_connect_is_fetched_anew(offset: int) -> None:
    """A slice from nowhere keeps nothing, and the entry is asked for from its beginning."""
    engine = asker()
    effects = engine.step(Received(VAN, Have((mark(FAR, 1),))), Instant(0))
    ((_, want),) = sent(effects, Want)
    stray = Slice(want.request, 0, *FAR, 0, 9_000, offset, bytes(100))
    effects = engine.step(Received(VAN, stray), Instant(100))
    assert [message.ranges[0].start for _, message in sent(effects, Want)] == [0]
    assert not sent(effects, Resume)


def test_entries_in_part_are_few() -> None:
    """However many entries a peer begins, a bounded number of them is kept."""
    slices = Slices()
    for seq in range(100):
        slices.add(VAN, Slice(1, 0, *FAR, seq, SLICED_BYTES_MIN, 0, b"x"))
    assert len(slices) == SLICED_MAX
    assert slices.here(FAR, 99) == 1
