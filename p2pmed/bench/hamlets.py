"""Many villages for a county to take in: real cores without processes, sockets or waiting.

Rule: a hamlet is a whole node's core on a disk in memory, with a ledger of one seat. So its
entries, blocks and certificates are those of a village, and a thousand are made in seconds.
"""

from __future__ import annotations

import secrets
import time
from collections import deque
from collections.abc import Iterator, Sequence
from functools import cache
from pathlib import Path
from random import Random
from typing import Final

from p2pmed.aio.clock import SystemEntropy
from p2pmed.bench.load import records, registration
from p2pmed.engine import DeadlineReached, Instant, Persist, Persisted
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Validity
from p2pmed.identity.enrolment import make_request, open_request
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.manifest import open_manifest
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.author_log import accounts_log_of
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.stored_blocks import Proof
from p2pmed.medical import kinds
from p2pmed.medical.runtime.erasure import medical_rules
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy, Propose
from p2pmed.replica.replica import NodeIdentity, Replica
from p2pmed.replica.transfer.bundle import BundleWriter, bundle_external
from p2pmed.storage.memory import MemoryDisk
from p2pmed.values import Value
from p2pmed.wire import codec, cose
from p2pmed.world import Space, World, rows_under

BLOCK_ENTRIES: Final = 50
"""Transactions in one block of a hamlet: some visits to one patient."""


@cache
def _registry() -> Registry:
    return Registry(kinds())


class Road:
    """The virtual time and the links of some cores; messages take no time."""

    def __init__(self, issuer: CredentialIssuer) -> None:
        self.issuer = issuer
        self.cores: dict[bytes, Core] = {}
        """Those that are linked."""
        self.queue: deque[tuple[Core, events.NodeEvent]] = deque()
        self._now = 0
        self._began_ms = time.time_ns() // 1_000_000

    def now(self) -> Instant:
        """The monotonic clock."""
        return Instant(self._now)

    def wall_ms(self) -> int:
        """The wall clock."""
        return self._began_ms + self._now

    def link(self, one: Core, other: Core) -> None:
        """Open a channel between two cores that are far apart."""
        for near, far in ((one, other), (other, one)):
            self.cores[near.replica.me] = near
            up = events.LinkUp(far.replica.me, far.replica.identity.chain, near=False)
            self.queue.append((near, up))
        self.settle()

    def settle(self) -> None:
        """Deliver all that is under way."""
        while self.queue:
            core, event = self.queue.popleft()
            core.perform(core.replica.step(event, self.now()))

    def run_for(self, ms: int, cores: Sequence[Core]) -> None:
        """Let time pass for ``cores``."""
        end = self._now + ms
        while waiting := [(at, c) for c in cores if (at := c.replica.deadline) is not None]:
            at, core = min(waiting, key=lambda each: each[0])
            if at > end:
                break
            self._now = max(self._now, at)
            core.take(DeadlineReached())
        self._now = end


class News(Value):
    """What a hamlet wrote and decided since it was asked last."""

    entries: tuple[bytes, ...]
    ledger: bytes
    founding: bytes
    """Empty but for the first time."""
    blocks: tuple[bytes, ...]


class Core:
    """One enrolled device with a ledger of its own."""

    def __init__(
        self, road: Road, place: str, *, role: str = "clinic", policy: MeshPolicy | None = None
    ) -> None:
        entropy, self._road, self._disk = SystemEntropy(), road, MemoryDisk()
        keys = DeviceKeys.generate(entropy)
        request = open_request(make_request(keys, name="bench", roles=[role], place=place))
        validity = Validity(road.wall_ms() - DAY_MS, road.wall_ms() + 365 * DAY_MS)
        chain = tuple(road.issuer.issue(request, validity=validity, entropy=entropy).chain)
        manifest, network = open_manifest(road.issuer.manifest_raw)
        self.replica = Replica(
            world=World(clock=road, rng=Random(0), entropy=entropy, disk=self._disk),
            identity=NodeIdentity(
                manifest=manifest, network=network, keys=keys, chain=chain,
                incarnation=entropy.token(16), boot=1,
            ),
            registry=_registry(),
            records=medical_rules(),
            policy=policy or MeshPolicy(follow=False),
        )  # fmt: skip
        self.received = self.sent = 0
        """Bytes of messages."""
        self._patient = b""
        self._announced, self._accounts_reported = (0, 0), 0
        self.perform(self.replica.start())
        road.settle()
        self.take(events.FoundMesh(0, Propose(members=(), engine="bft", liars=None, name=place)))

    def traffic(self) -> int:
        """Bytes of the messages that it sent and received."""
        return self.sent + self.received

    def kept(self) -> int:
        """Bytes of the keys and values on its disk."""
        rows = (row for space in Space for row in rows_under(self._disk, space, b""))
        return sum(len(key) + len(value) for key, value in rows)

    def take(self, event: events.NodeEvent) -> None:
        """Step the core, and deliver all that follows."""
        self._road.queue.append((self, event))
        self._road.settle()

    def perform(self, effects: Sequence[events.NodeEffect]) -> None:
        """Carry out what the core asks. Raises what it refuses a command with."""
        queue = self._road.queue
        for effect in effects:
            match effect:
                case Persist(token):
                    self._disk.commit()
                    queue.append((self, Persisted(token)))
                case events.CheckSignatures(token, checks):
                    good = tuple(cose.verify(*check) for check in checks)
                    queue.append((self, events.SignaturesChecked(token, good)))
                case events.SendFrame(peer, message):
                    other = self._road.cores[peer]
                    self.sent += len(message)
                    other.received += len(message)
                    queue.append((other, events.Frame(self.replica.me, message)))
                case events.Reply() if effect.error is not None:
                    raise effect.error

    def write(self, count: int) -> None:
        """Write and decide ``count`` transactions; a full block begins with a new patient."""
        for done in range(0, count, BLOCK_ENTRIES):
            size, drafts = min(BLOCK_ENTRIES, count - done), list[Draft]()
            if size == BLOCK_ENTRIES or not self._patient:
                self._patient = secrets.token_bytes(16)
                drafts.append(registration(self._patient))
            drafts += records(self._patient, size - len(drafts))
            self.take(events.Submit(0, tuple(drafts)))

    def news(self) -> News:
        """Its own entries and blocks since the last call."""
        node, home = self.replica, self.replica.home
        assert home is not None  # founded at birth
        seq, height = self._announced
        self._announced = node.logs.next_seq(node.own_log), home.chain.height
        blocks = map(home.chain.block_at, range(height + 1, home.chain.height + 1))
        entries = list(node.logs.read(node.own_log, seq, self._announced[0], bytes_max=2**40))
        if end := node.logs.next_seq(accounts := accounts_log_of(node.own_log)):
            entries += node.logs.read(accounts, self._accounts_reported, end, bytes_max=2**40)
            self._accounts_reported = end
        return News(
            tuple(entries),
            home.ledger,
            b"" if seq else codec.encode(home.founding),
            tuple(codec.encode(block) for block in blocks if block),
        )

    def take_in(self, news: News) -> None:
        """Take in a hamlet's news as from a stick."""
        self.take(events.ImportEntries(0, news.entries))
        self.take(events.ImportChain(0, news.ledger, news.founding, news.blocks))

    def bundle(self) -> Iterator[bytes]:
        """The pieces of a bundle with all that it wrote and decided since its last ``news``."""
        node, home = self.replica, self.replica.home
        assert home is not None
        network, seed = node.identity.network, node.identity.keys.signing_seed
        writer = BundleWriter(
            lambda raw: cose.sign(
                raw, seed=seed, signer=node.me, external=bundle_external(network)
            ),
            network=network,
            author=node.me,
            created_ms=self._road.wall_ms(),
        )
        yield writer.header()
        seq, reported = self._announced
        yield from writer.author_log(node.own_log, seq, self.news().entries)
        yield writer.ledger(codec.encode(home.founding))
        for height in range(reported + 1, home.chain.height + 1):
            stored = home.chain.block_at(height)
            assert stored is not None
            proven = stored.certificate and Proof(tail=stored.tail, certificate=stored.certificate)
            proof = codec.encode(proven) if proven else b""
            yield writer.block(home.ledger, height, codec.encode(stored.block), proof)
        yield writer.finish()


def make_bundles(issuer: CredentialIssuer, folder: Path, villages: int, each: int) -> list[Path]:
    """Write a bundle for each of so many new villages, with ``each`` transactions."""
    road, paths = Road(issuer), []
    for number in range(villages):
        hamlet = Core(road, f"county/{number}")
        hamlet.write(each)
        paths.append(folder / f"village-{number}.p2pmed")
        with paths[-1].open("wb") as file:
            file.writelines(hamlet.bundle())
    return paths
