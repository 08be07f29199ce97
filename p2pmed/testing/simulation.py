"""Whole nodes in virtual time, from a seed: network, disks, clocks and their faults.

The node code is the real one (``replica/replica.py``); this is its other driver. One agenda of
``(time, number, action)`` is the only order there is, so the same seed gives the same trace,
byte for byte, under any hash seed. Embedders use it to test their own application under
partitions and power cuts:

    simulation = Simulation(seed=7)
    clinics = [simulation.add_node(f"clinic-{i}", roles=("clinic",)) for i in range(4)]
    simulation.run_for(10_000)
    simulation.submit(clinics[0], Draft(body=MyBody(...)))
    simulation.crash(clinics[1])
    simulation.run_for(10_000)
    assert not simulation.oracle.violations

What is modelled: links that lose, duplicate, delay and reorder (``network.py``); cuts, also of
one way, found out late; power cuts that lose or tear what was not synced (``disk.py``); slow and
failing flushes; wrong, drifting and jumping wall clocks; attachments, if asked for (``files.py``).
What must hold is said by ``checkers.py``, and is checked at every step without being asked for.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from hashlib import blake2b
from typing import Any, Final

from p2pmed.consensus.interface import header_digest
from p2pmed.engine import DeadlineReached, Instant, Persist, Persisted
from p2pmed.errors import REQUEST_ERRORS, StorageError, traceback_places
from p2pmed.gossip.overlay import ENOUGH
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.credentials import Validity
from p2pmed.identity.enrolment import make_request, open_request
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.manifest import open_manifest
from p2pmed.kinds.registry import Kind, Registry
from p2pmed.ledger.author_log import logs_beside, rows_of
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.block_order import bodies_of, ordering_of
from p2pmed.ledger.stored_blocks import STATE_SUM
from p2pmed.ledger.transaction import Entry
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX, FRAME_BYTES_MAX
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.node.home.kinds import built_in_kinds
from p2pmed.replica import events
from p2pmed.replica.attachments.events import Done, Work
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.events import Draft, NodeEffect, NodeEvent
from p2pmed.replica.logs.erasure_hooks import RecordRules
from p2pmed.replica.maintenance.snapshots import BLOCKS_BEHIND
from p2pmed.replica.membership.mesh_founding import MeshPolicy, Propose
from p2pmed.replica.ordering.engine_storage import row_key
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.replica import NodeIdentity, Replica
from p2pmed.testing.bounds import overgrown
from p2pmed.testing.checkers import Oracle, VoteWatch, block_faults, is_durable
from p2pmed.testing.clock import EPOCH_MS, Agenda, SimClock, SimEntropy, seeded_random
from p2pmed.testing.defect_patches import InjectedDefect
from p2pmed.testing.disk import SimDisk
from p2pmed.testing.faulty_devices import Liar
from p2pmed.testing.files import SimFiles
from p2pmed.testing.network import CONSENSUS_HEAD, LinkFaults, SimNetwork
from p2pmed.testing.node_defects import plant
from p2pmed.testing.sim_node import SimNode
from p2pmed.testing.truths import Truths, certificate_fault, sum_of_rows
from p2pmed.values import replace
from p2pmed.wire import cbor, cose
from p2pmed.wire.codec import Wire
from p2pmed.world import Space, World

__all__ = ["LinkFaults", "SimNode", "Simulation"]

YEAR_MS: Final = 365 * 86_400_000
REDIAL_MS: Final = 1_000
"""Between dropping a peer for its fault and taking it back."""
BOUNDS_EVERY_STEPS: Final = 512
SETTLED_EVERY_MS: Final = 100
NO_FAULT: Final = (
    "no room for another peer",
    "no seat left",
    "silent",
    ENOUGH,
    "this computer has been blocked from the network",
)
"""Reasons for closing a channel that accuse nobody."""
STEPS_PER_INSTANT_MAX: Final = 50_000
"""More steps within one millisecond mean that a node spins."""
STEPS_PER_SECOND_MAX: Final = 10_000
"""More within a second, thirty times what a busy village takes, are a storm."""
STEPS_PER_PAIR_MAX: Final = 40
"""Unless many devices are switched on at once: each pair of a hundred then takes 16 to meet."""


class Simulation:
    """Runs the nodes of one network in virtual time, deterministically from a seed.

    ``extra_kinds`` are your own transaction types. ``planted`` names a defect from
    ``node_defects.py`` to inject. A node that lacks ``blocks_behind`` blocks begins with a
    snapshot. Without ``medicine`` the nodes have no medical types. Nothing here raises for what a
    node does wrong: it is written down in ``oracle.violations``.
    """

    def __init__(
        self,
        seed: int,
        *,
        extra_kinds: Sequence[Kind[Any]] = (),
        make_replica: Callable[..., Replica] | None = None,
        planted: str = "",
        attachments: AttachmentPolicy | None = None,
        blocks_behind: int = BLOCKS_BEHIND,
        medicine: bool = True,
    ) -> None:
        self._records = _medical_rules() if medicine else RecordRules()
        self.seed = seed
        self._blocks_behind = blocks_behind
        self._attachments = attachments
        """What nodes are told of attachments; ``None``: they store none."""
        self.agenda = Agenda()
        self.oracle = Oracle()
        self.nodes: list[SimNode] = []
        self._devices: list[SimNode] = []
        """By number, those that are gone for good included."""
        self.replies: dict[int, events.Reply] = {}
        self.trace = blake2b(digest_size=16)
        self.steps = 0
        self.injected: dict[str, int] = {}
        """Faults by kind, as they struck."""
        self._plant = plant(planted) if planted else InjectedDefect()
        self._make_replica = make_replica or self._plant.replica
        self._registry = Registry([*built_in_kinds(medicine=medicine), *extra_kinds])
        self._requests = 0
        self._submitted = 0
        """The last request that writes."""
        self._net = seeded_random(seed, "net")
        self._fate = seeded_random(seed, "fate")
        self.network = SimNetwork(self.agenda, self._net, self, self.struck)
        self._by_key: dict[bytes, list[SimNode]] = {}
        """Devices by key: one, or two while it has a twin."""
        self._faulty_devices: dict[int, Liar] = {}
        self.suspects: set[bytes] = set()
        """Keys of devices that may lie: what they say of themselves proves nothing."""
        self.truths = Truths()
        self.votes = VoteWatch()
        self._checked: dict[tuple[bytes, bytes, bytes], bool] = {}
        self._instant = (Instant(0), 0)
        self._second = (0, 0)
        """A second, and the steps before it."""
        self._stopped = False
        """Whether the run proves nothing more and would never end."""
        self._entropy = entropy = SimEntropy(b"authority" + seed.to_bytes(8, "big"))
        self._issuer = CredentialIssuer.create_network(
            "simulated", created_ms=EPOCH_MS, entropy=entropy
        )
        self._manifest, self._network_id = open_manifest(self._issuer.manifest_raw)

    @property
    def now(self) -> int:
        """Virtual milliseconds since the beginning."""
        return self.agenda.now

    @property
    def network_id(self) -> bytes:
        """The network's id (32 bytes)."""
        return self._network_id

    @property
    def faults(self) -> LinkFaults:
        """The simulated network's message loss, duplication and delay; may be set."""
        return self.network.faults

    @faults.setter
    def faults(self, faults: LinkFaults) -> None:
        self.network.faults = faults

    @property
    def trace_digest(self) -> str:
        """Hash of all that happened, in order: equal for equal seeds."""
        return self.trace.hexdigest()

    # --- making nodes -----------------------------------------------------------------------

    def add_node(
        self,
        name: str,
        *,
        roles: Sequence[str] = ("clinic",),
        place: str = "county/village",
        policy: MeshPolicy | None = None,
        clock_offset_ms: int = 0,
        site: int = 0,
        validity: Validity | None = None,
    ) -> SimNode:
        """Add a simulated device with a credential of the network, and start it.

        Devices of one ``site`` share a LAN; different sites are connected by a wide-area network.
        The credential holds for ten years, unless ``validity`` is given.
        """
        entropy = SimEntropy(name.encode() + self.seed.to_bytes(8, "big"))
        keys = DeviceKeys.generate(entropy)
        request = open_request(make_request(keys, name=name, roles=roles, place=place))
        validity = validity or Validity(EPOCH_MS - YEAR_MS, EPOCH_MS + 10 * YEAR_MS)
        answer = self._issuer.issue(request, validity=validity, entropy=self._entropy)
        identity = NodeIdentity(
            manifest=self._manifest,
            network=self._network_id,
            keys=keys,
            chain=tuple(answer.chain),
            incarnation=entropy.token(16),
            boot=1,
        )
        node = SimNode(
            name=name,
            number=len(self._devices),
            identity=identity,
            policy=policy or MeshPolicy(),
            site=site,
            clock=SimClock(self.agenda, clock_offset_ms),
            disk=SimDisk(),
            rng=seeded_random(self.seed, f"node {name}"),
            entropy=entropy,
            files=SimFiles() if self._attachments else None,
        )
        self.nodes.append(node)
        self._devices.append(node)
        self._by_key[node.key] = [node]
        self.network.join()
        self.start(node)
        return node

    # --- devices that are not what they were --------------------------------------------------

    def liar_of(self, node: SimNode) -> Liar:
        """Make ``node`` Byzantine: returns the object that alters its outgoing messages."""
        self.suspects.add(node.key)
        return self._faulty_devices.setdefault(node.number, Liar(node))

    def twin_of(self, node: SimNode) -> SimNode | None:
        """The clone of ``node`` (another simulated device with the same key), or ``None``."""
        return next((each for each in self._by_key[node.key] if each is not node), None)

    def clone(self, node: SimNode, side: Sequence[SimNode]) -> SimNode:
        """Start a copy of ``node``, with its keys and disk, that is connected only to ``side``."""
        self.suspects.add(node.key)
        name = f"{node.name}-twin-{len(self._devices)}"
        twin = replace(
            node,
            name=name,
            number=len(self._devices),
            disk=node.disk.image(),
            rng=seeded_random(self.seed, f"node {name}"),
            replica=None,
            waiting=[],
            flushing=False,
            wake_at=None,
            dies="",
            paused_until=0,
            held=[],
            notices=[],
        )
        self.nodes.append(twin)
        self._devices.append(twin)
        self._by_key[node.key].append(twin)
        self.network.join()
        self.take_sides(node, twin, side)
        self.start(twin)
        return twin

    def take_sides(self, node: SimNode, twin: SimNode, side: Sequence[SimNode]) -> None:
        """Let the nodes in ``side`` reach ``twin`` (a copy of ``node``) instead of ``node``."""
        for other in self.nodes:
            if other is not node and other is not twin:
                near = other in side
                self.network.keep_apart(node.number, other.number, apart=near)
                self.network.keep_apart(twin.number, other.number, apart=not near)
        self.network.keep_apart(node.number, twin.number, apart=True)

    def retire(self, node: SimNode, twin: SimNode) -> None:
        """Switch a node's clone off permanently."""
        if twin in self._by_key[node.key]:
            self._by_key[node.key].remove(twin)
            if twin.replica is not None:
                self._power_off(twin)
            self.take_sides(node, twin, [])
            self.nodes.remove(twin)

    def inject(self, node: SimNode, event: NodeEvent) -> None:
        """Deliver an event to a node from outside the simulation."""
        self._step(node, event)

    def _peer(self, node: SimNode, key: bytes) -> SimNode | None:
        """The device with this key that ``node`` talks to."""
        for other in self._by_key.get(key, ()):
            if self.network.believes(node.number, other.number):
                return other
        return None

    def _honest(self, node: SimNode) -> bool:
        return node.key not in self.suspects

    def start(self, node: SimNode) -> None:
        """Switch a device on, from what its disk holds; nothing happens if it is on."""
        if node.replica is not None:
            return
        world = World(clock=node.clock, rng=node.rng, entropy=node.entropy, disk=node.disk)
        node.life += 1
        node.wake_at = None
        node.waiting.clear()
        node.flushing = False

        about_files = {"files": node.files, "attachments": self._attachments} if node.files else {}

        def begin() -> list[NodeEffect]:
            node.replica = self._make_replica(
                **about_files,
                world=world,
                identity=node.identity,
                registry=node.registry or self._registry,
                records=self._records,
                policy=node.policy,
                verify=self.verify,
                engines=self._plant.engines,
                has_more=lambda: bool(node.held),
            )
            node.replica.snapshots.blocks_behind = self._blocks_behind
            self._check_kept(node)
            return node.replica.start()

        self._guarded(node, begin)
        self.network.dial_all(node.number)

    def verify(self, key: bytes, signature: bytes, message: bytes) -> bool:
        """Verify a signature, caching the result for all simulated nodes."""
        question = (key, signature, message)
        if question not in self._checked:
            self._checked[question] = cose.verify(*question)
        return self._checked[question]

    # --- faults -----------------------------------------------------------------------------

    def crash(self, node: SimNode) -> None:
        """Simulate a power cut: writes that were not flushed are lost, torn or kept at random."""
        if node.replica is None:
            return
        self.struck("power cut")
        self._power_off(node)

    def _power_off(self, node: SimNode) -> None:
        node.replica = None
        node.life += 1
        node.dies = ""
        node.paused_until = 0
        node.held.clear()
        node.disk.crash(self._fate)
        if node.files is not None:
            node.files.crash(self._fate)
        if node.disk.fate not in ("", "kept"):
            self.struck(f"unsynced writes {node.disk.fate}")
        self.network.lose(node.number)

    def pause(self, node: SimNode, ms: int) -> None:
        """Pause a node, as if it were busy or asleep; its events are queued until ``resume``."""
        self.struck("pause")
        node.paused_until = max(node.paused_until, self.now + ms)
        self.agenda.at(ms, lambda: self.resume(node) if self.now >= node.paused_until else None)

    def resume(self, node: SimNode) -> None:
        """Resume a paused node; the events that waited for it happen now, in order."""
        node.paused_until = 0
        self._take_held(node)
        node.wake_at = None
        self._arm(node)

    def cut(self, *groups: Sequence[SimNode]) -> None:
        """Partition the network into groups; nodes that are not named form one more group."""
        self.struck("partition")
        self.network.cut(self._numbered(groups))

    def separate(self, *regions: Sequence[SimNode]) -> None:
        """Connect nodes only within their regions, without counting it as a fault.

        Unnamed nodes are a region of their own; without any region all are together. It is
        independent of ``cut``, and ``heal`` leaves it.
        """
        self.network.separate(self._numbered(regions))

    def _numbered(self, groups: Sequence[Sequence[SimNode]]) -> list[int]:
        numbers = [0] * len(self._devices)
        for number, group in enumerate(groups, start=1):
            for node in group:
                numbers[node.number] = number
        return numbers

    def mend(self) -> None:
        """End the partition that ``cut`` made."""
        self.network.cut([0] * len(self._devices))

    def heal(self) -> None:
        """Restore every link in both directions, and let all held messages flow."""
        self.network.heal()

    def jump_clock(self, node: SimNode, by_ms: int) -> None:
        """Make a node's wall clock jump; its monotonic clock is not affected."""
        self.struck("clock jump")
        node.clock.offset_ms += by_ms

    def struck(self, kind: str) -> None:
        """Count an injected fault in the run's statistics."""
        self.injected[kind] = self.injected.get(kind, 0) + 1

    # --- commands ---------------------------------------------------------------------------

    def submit(self, node: SimNode, *drafts: Draft) -> int:
        """Submit a transaction at a node; returns the request's number, its key in ``replies``."""
        self._submitted = self._requests + 1
        return self.command(node, lambda request: events.Submit(request, drafts))

    def write(self, node: SimNode, body: Wire, subject: bytes = b"") -> int:
        """``submit`` one body, about the patient ``subject`` if it has one."""
        return self.submit(node, Draft(body=body, subject=subject))

    def found(
        self, node: SimNode, members: Sequence[SimNode], *, engine: Any = "bft", name: str = "mesh"
    ) -> int:
        """Tell ``node`` to found a ledger; returns the request's number."""
        keys = tuple(member.key for member in members)
        propose = Propose(members=keys, engine=engine, liars=None, name=name)
        return self.command(node, lambda request: events.FoundMesh(request, propose))

    def command(self, node: SimNode, make: Callable[[int], events.Command]) -> int:
        """Send any command to a node; ``make`` builds it from the request's number."""
        self._requests += 1
        request = self._requests
        self._step(node, make(request))
        return request

    # --- running ----------------------------------------------------------------------------

    def run_for(self, ms: int) -> None:
        """Let virtual time pass."""
        self.agenda.run_until(lambda: False, ms)

    def run_until(self, done: Callable[[], bool], limit_ms: int) -> bool:
        """Run until ``done`` or until ``limit_ms`` have passed; whether it was done.

        ``done`` is asked after each thing that happens: keep it cheap.
        """
        return self.agenda.run_until(done, limit_ms)

    def run_until_settled(self, limit_ms: int) -> bool:
        """Run until ``settled`` or until ``limit_ms`` have passed; whether it was."""
        end = self.now + limit_ms
        while not self.settled():
            if self.now >= end:
                return False
            self.run_for(min(SETTLED_EVERY_MS, end - self.now))
        return True

    def at(self, delay_ms: int, action: Callable[[], None]) -> None:
        """Schedule an action for a later virtual time."""
        self.agenda.at(delay_ms, action)

    def _step(self, node: SimNode, event: NodeEvent) -> None:
        self._hold(node, event)
        self._take_held(node)

    def _hold(self, node: SimNode, event: NodeEvent) -> None:
        if node.replica is not None and not self._stopped:
            both = events.joined(node.held[-1], event) if node.held else None
            node.held[len(node.held) - bool(both) :] = [both or event]

    def _take_held(self, node: SimNode) -> None:
        """One wake-up, as in ``aio/driver.py``: all that waits is stepped."""
        if node.stepping:
            return
        node.stepping = True
        try:
            while node.held and self.agenda.now >= node.paused_until and not self._stopped:
                self._take(node, node.core, node.held.pop(0))
        finally:
            node.stepping = False

    def _take(self, node: SimNode, replica: Replica, event: NodeEvent) -> None:
        self.steps += 1
        now = self.agenda.now
        self.trace.update(f"{now} {node.name} {type(event).__name__}\n".encode())
        if isinstance(event, events.Frame):
            self.trace.update(event.message)
        self._guarded(node, lambda: replica.step(event, now))
        at, count = self._instant
        self._instant = (now, count + 1) if at == now else (now, 1)
        if count == STEPS_PER_INSTANT_MAX:
            self.violated("no crash of its own", f"{node.name} spins: {type(event).__name__}")
            self._stopped = True
        if self.steps % BOUNDS_EVERY_STEPS == 0:
            self.check_bounds(node)
            self._check_storm(now)

    def _guarded(self, node: SimNode, work: Callable[[], list[NodeEffect]]) -> None:
        """Let a node work, and carry out what it asks; its own errors are violations."""
        try:
            effects = work()
        except Exception as error:
            bad_disk = node.disk.broken is not None or node.disk.read_failed
            if isinstance(error, StorageError) and bad_disk:
                self.struck("stopped by its disk")
                self._power_off(node)
                return
            what = f"{type(error).__name__} {error} at {traceback_places(error)}"
            self.violated("no crash of its own", f"{node.name}: {what}")
            self._power_off(node)
            return
        self._perform(node, effects)
        self._arm(node)

    def _arm(self, node: SimNode) -> None:
        """Come back at the node's deadline."""
        if node.replica is None or self._stopped:
            return
        deadline = node.replica.deadline
        if deadline is None or (node.wake_at is not None and node.wake_at <= deadline):
            return
        node.wake_at = deadline
        run = node.life

        def wake() -> None:
            if node.life != run or node.replica is None or node.wake_at != deadline:
                return
            node.wake_at = None
            due = node.replica.deadline
            is_due = due is not None and due <= self.agenda.now
            if is_due:
                self._step(node, DeadlineReached())
            if not is_due or self.agenda.now < node.paused_until:
                self._arm(node)  # else the step did

        due_at = max(deadline, node.paused_until)
        self.agenda.at(max(0, due_at - self.agenda.now), wake)

    # --- effects ----------------------------------------------------------------------------

    def _perform(self, node: SimNode, effects: Sequence[NodeEffect]) -> None:
        run = node.life
        for effect in effects:
            if node.life != run:
                return  # a full disk or an own error ended it half-way, as a process ends
            match effect:
                case events.SendFrame(peer, message, control, idle):
                    self._send(node, peer, message, control or idle)
                case Persist(token):
                    self._flush(node, token)
                case events.CheckSignatures(token, checks):
                    good = tuple(self.verify(*check) for check in checks)
                    self._later(node, 0, events.SignaturesChecked(token, good))
                case events.FileWork(work):
                    self._file(node, work)
                case events.DialPeer(_, address):
                    self.network.dial(node.number, int(address.partition(":")[2]))
                case events.DropLink(peer, reason):
                    other = self._peer(node, peer)
                    self._check_drop(node, peer, reason)
                    if other is not None:
                        self.network.drop(node.number, other.number, REDIAL_MS)
                case events.Reply():
                    self.replies[effect.request] = effect
                    self._check_reply(node, effect)
                    if self._honest(node):
                        self.oracle.stored(node.name, [entry.id for entry in effect.entries])
                case events.Notify(notice):
                    self._note(node, notice)

    def _file(self, node: SimNode, work: Work) -> None:
        """Work with files takes a moment, and may fail as theirs does."""
        run = node.life

        def do() -> None:
            if node.life != run or node.files is None:
                return
            try:
                result = work.do(node.files)
            except StorageError as error:
                result = error
            self._step(node, events.AboutFiles(Done(work.token, result)))

        self.agenda.at(self._fate.randint(0, 20), do)

    def _send(self, node: SimNode, peer: bytes, message: bytes, control: bool) -> None:
        other = self._peer(node, peer)
        if other is None:
            return
        if len(message) > FRAME_BYTES_MAX and self._honest(node):
            tag = cbor.decode(message, limit=len(message))[0]
            self.violated("bounded", f"message {tag} is longer than a frame")
            return
        faulty = self._faulty_devices.get(node.number)
        if faulty is not None:
            for said in faulty.send(other.number, message):
                self.network.send(node.number, other.number, said, control=control)
            return
        home = node.home
        if home is not None and self._honest(node) and message.startswith(CONSENSUS_HEAD):
            engine = home.founding.genesis.engine
            fault = self.votes.saw(node.name, other.name, engine, message)
            if fault:
                self.violated("one vote", fault)
        self.network.send(node.number, other.number, message, control=control)

    def _later(self, node: SimNode, delay_ms: int, event: NodeEvent) -> None:
        run = node.life

        def deliver() -> None:
            if node.life == run:
                self._step(node, event)

        self.agenda.at(delay_ms, deliver)

    def _flush(self, node: SimNode, token: int) -> None:
        """Group commit: one flush at a time, tokens that come meanwhile share the next."""
        if self._plant.early_flush or node.flushes_lie:
            self._later(node, 0, Persisted(token))
        else:
            node.waiting.append(token)
        if not node.flushing:
            self._begin_flush(node)

    def _begin_flush(self, node: SimNode) -> None:
        tokens, node.waiting = node.waiting, []
        try:
            batch = node.disk.begin()
        except StorageError:
            self.crash(node)
            return
        node.flushing = True
        run = node.life
        votes = Space.CONSENSUS in batch.rows

        def finish() -> None:
            if node.life != run:
                return
            if node.dies == "in flush" or (node.dies == "in vote" and votes):
                self.crash(node)
                return
            try:
                node.disk.finish(batch)
            except StorageError:
                self.crash(node)
                return
            node.flushing = False
            node.flushes += 1
            if votes:
                self._check_bodies(node, batch.rows[Space.CONSENSUS])
            for token in tokens:
                self._step(node, Persisted(token))
            if node.dies == "after vote" and votes and node.life == run:
                self.crash(node)
                return
            more = node.waiting or node.disk.dirty
            if more and node.life == run and not node.flushing:
                self._begin_flush(node)

        self.agenda.at(self._fate.randint(*node.flush_ms), finish)

    # --- what the network tells (``network.Ends``) --------------------------------------------

    def has_power(self, number: int) -> bool:
        """Internal: the simulated network asks whether a node is switched on."""
        return self._devices[number].replica is not None

    def link_up(self, number: int, peer: int) -> None:
        """Internal: the simulated network reports a new connection."""
        node, other = self._devices[number], self._devices[peer]
        for twin in self._devices:
            if (
                twin is not other
                and twin.key == other.key
                and self.network.forget(number, twin.number)
            ):
                self._step(node, events.LinkDown(other.key))  # one channel for each key
        near = node.site == other.site
        up = events.LinkUp(other.key, other.identity.chain, f"node:{peer}", near)
        self._step(node, up)

    def wants(self, number: int, peer: int) -> bool:
        """Internal: the simulated network asks whether a node would dial ``peer`` by itself."""
        replica = self._devices[number].replica
        return replica is not None and replica.gossip.overlay.wants(self._devices[peer].key)

    def link_down(self, number: int, peer: int) -> None:
        """Internal: the simulated network reports that a connection has ended."""
        self._step(self._devices[number], events.LinkDown(self._devices[peer].key))

    def frame(self, number: int, source: int, message: bytes) -> None:
        """Internal: the simulated network delivers a frame to a node."""
        node = self._devices[number]
        if not node.held:  # after all else that arrives in this millisecond
            self.agenda.at(0, lambda: self._take_held(node))
        self._hold(node, events.Frame(self._devices[source].key, message))

    def refused(self, number: int, peer: int) -> None:
        """Internal: the simulated network reports that a connection attempt failed."""
        node, key = self._devices[number], self._devices[peer].key
        replica = node.replica
        if replica is not None:
            self._guarded(node, lambda: replica.send_refused(key, self.agenda.now))

    # --- checks -----------------------------------------------------------------------------

    def violated(self, promise: str, detail: str) -> None:
        """Write down that a promise broke just now."""
        self.oracle.report(self.now, promise, detail)

    @property
    def broken(self) -> bool:
        """Whether a promise broke: what comes after proves nothing."""
        return bool(self.oracle.violations)

    def _note(self, node: SimNode, notice: events.Notice) -> None:
        node.notices.append(notice)
        if not self._honest(node):
            return
        match notice:
            case events.BlockFinalized():
                self._check_final(node, notice)
            case events.LedgerFounded():
                self._check_successor(node)
            case events.SnapshotPlaced(ledger, height):
                self.oracle.leapt(self.now, node.name, ledger, height)
                self._check_snapshot(node, ledger, height)
            case events.Halted(_, reason):
                self.violated("never halted", f"{node.name}: {reason}")
            case events.Alarm("fork" | "ledger_fork" | "equivocation" as kind, subjects):
                if not self.suspects.intersection(subjects):
                    self.violated("honest logs do not fork", f"{node.name} alarms: {kind}")
            case events.EntriesStored(entries):
                self._check_authors(node, entries)
                for last in entries[-1:] if node.home else ():
                    if last.author != node.key and not is_durable(node.disk, last):
                        self.violated("a copy is durable", f"{node.name}: {last.kind}")

    def _check_successor(self, node: SimNode) -> None:
        """A home that follows another ledger goes on where that one was final."""
        genesis = node.home.founding.genesis if node.home else None
        if node.home is not None and genesis is not None and genesis.predecessor:
            ledger = node.home.ledger
            predecessor = (genesis.predecessor, genesis.predecessor_height)
            self.truths.succeed(ledger, predecessor)
            self.oracle.moved(self.now, node.name, ledger, predecessor, genesis.predecessor_digest)

    def _check_reply(self, node: SimNode, reply: events.Reply) -> None:
        """An honest device that is up takes what is written to it."""
        refused = reply.request == self._submitted and isinstance(reply.error, REQUEST_ERRORS)
        if refused and self._honest(node):
            self.violated("what is written is taken", f"{node.name}: {reply.error}")

    def _check_authors(self, node: SimNode, entries: Sequence[Entry]) -> None:
        """Entries of honest devices are on their own disks before anybody else's."""
        for entry in entries:
            if entry.author == node.key:
                self.truths.wrote(entry)
            elif not self.verify(entry.author, entry.signature, entry.to_be_signed):
                self.violated("nobody writes in another's name", f"{node.name}: not signed")
            elif entry.author not in self.suspects and not self.truths.genuine(entry):
                self.violated(
                    "nobody writes in another's name", f"{node.name}: {entry.kind} {entry.seq}"
                )

    def _check_final(self, node: SimNode, final: events.BlockFinalized) -> None:
        """*Final* was said: it must be durable here, and proven."""
        stored = node.disk.durable_block(final.ledger, final.height)
        if stored is None:
            self.violated("final means durable", f"{node.name}: block {final.height}")
            return
        digest = header_digest(stored.block.header)
        self.oracle.final(self.now, node.name, final.ledger, final.height, digest)
        place = (final.ledger, final.height)
        self.oracle.decided(self.now, node.name, place, final.entries, final.verdicts)
        for entry in final.entries:
            branch = entry.log_key.to_bytes() + entry.seq.to_bytes(8, "big") + entry.id
            here = node.disk.durable(Space.ENTRY_ID, entry.id)
            if here is None and node.disk.durable(Space.FORK, branch) is None:
                self.violated("final means durable", f"{node.name}: a body of {final.height}")
        root = node.home.chain.state_root if node.home and node.height == final.height else b""
        raw = node.disk.durable_block_bytes(final.ledger, final.height)
        for fault in self.truths.block(raw, final.entries, final.verdicts, root):
            self.violated("final is true", f"{node.name}: {fault}")
        self._check_proof(node, final.ledger, final.height)

    def _check_bodies(self, node: SimNode, rows: Mapping[bytes, bytes | None]) -> None:
        """A block that an engine has stored must outlive the loss of any one device."""
        if node.home is None or not self._honest(node) or absorbing_ledger(node.home.epoch):
            return
        epoch = node.home.epoch
        prefix = row_key(epoch, b"")
        rows = {key: value for key, value in rows.items() if key.startswith(prefix)}
        validators = [
            None if each.node in self.suspects else self._by_key[each.node][0].disk
            for each in epoch.validators
        ]
        for fault in block_faults(rows, node.disk, validators, self.suspects):
            self.violated("a block has its bodies", f"{node.name}: {fault}")

    def _check_drop(self, node: SimNode, peer: bytes, reason: str) -> None:
        """What honest devices say gives no honest one a reason to leave them."""
        if self._honest(node) and peer not in self.suspects and reason not in NO_FAULT:
            self.violated("no honest peer is accused", f"{node.name}: {reason}")

    def _check_snapshot(self, node: SimNode, ledger: bytes, height: int) -> None:
        """A state that was taken over is durable, and the one that its block commits to.

        Or that of a block above it: what follows may be executed in the very commit that ends it.
        """
        executed = int.from_bytes(
            (node.disk.durable(Space.META, STATE_SUM + ledger) or b"")[-8:], "big"
        )
        stored = node.disk.durable_block(ledger, executed)
        if stored is None or executed < height:
            self.violated("final means durable", f"{node.name}: block {height}")
            return
        rows = node.disk.durable_scan(Space.STATE, ledger)
        root = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX).summary.state
        if sum_of_rows((key[32:], value) for key, value in rows) != root:
            self.violated("final is true", f"{node.name}: a snapshot of another state")

    def _check_proof(self, node: SimNode, ledger: bytes, height: int) -> None:
        epochs = node.core.chains.epochs(ledger)  # its home may be that one's successor by now
        assert epochs is not None
        with node.disk.sound():
            epoch = epochs.at(height)
        keys = [validator.vote_key for validator in epoch.validators]
        fault: str | None = ""
        at = height
        while fault == "":
            raw = node.disk.durable_block_bytes(ledger, at)
            if not raw:
                self.violated("final means certified", f"{node.name}: no proof of {height}")
                return
            fault = certificate_fault(raw, keys, epoch.liars, self.verify)
            at += 1
        if fault is not None:
            self.violated("final means certified", f"{node.name}: {height}: {fault}")

    def _check_kept(self, node: SimNode) -> None:
        """After a start: everything acknowledged is there, and so is what was said final."""
        replica = node.core
        if not self._honest(node):
            return
        for own in logs_beside(replica.local_log.key):
            for entry in replica.logs.entries(own, self.truths.known(own), 1 << 53):
                self.truths.wrote(entry)  # a cut may keep what was not flushed
        for entry_id in self.oracle.acknowledged.get(node.name, ()):
            if replica.logs.find(entry_id) is None:
                self.violated("nothing acknowledged is lost", node.name)
        home, before = replica.home, self.oracle.homes.get(node.name, b"")
        ledger, height = (home.ledger, home.chain.height) if home else (b"", 0)
        self._check_successor(node)
        if before and not self.oracle.follows(ledger, before):
            self.violated("nothing final is lost", f"{node.name} left its ledger")
        if height < self.oracle.heights.get((node.name, ledger), 0):
            self.violated("nothing final is lost", node.name)
        self.oracle.heights[node.name, ledger] = height
        for at in range(self.truths.height(ledger) + 1, height + 1):
            self._check_silent(node, replica, ledger, at)

    def _check_silent(self, node: SimNode, replica: Replica, ledger: bytes, height: int) -> None:
        """Take note of a block that became final as the power failed everywhere: nobody said so."""
        stored = node.disk.durable_block(ledger, height)
        if stored is None:
            return
        body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
        entries = bodies_of(node.disk, replica.logs, ledger, body)
        ordering = ordering_of(node.disk, replica.logs, ledger, height, body)
        if entries is None or ordering is None:
            return
        raw = node.disk.durable_block_bytes(ledger, height)
        for fault in self.truths.block(raw, entries, ordering.verdicts(), b""):
            self.violated("final is true", f"{node.name}: {fault}")

    def check_bounds(self, node: SimNode) -> None:
        """Assert that no in-memory table of ``node`` exceeds its limit; also runs every few hundred
        steps.
        """
        if node.replica is not None:
            for words in overgrown(node.replica):
                self.violated("bounded", f"{node.name}: {words}")

    def _check_storm(self, now: int) -> None:
        second, before = self._second
        if now // 1_000 != second:
            self._second = (now // 1_000, self.steps)
            return
        pairs = len(self._devices) * (len(self._devices) - 1) // 2
        if self.steps - before > max(STEPS_PER_SECOND_MAX, STEPS_PER_PAIR_MAX * pairs):
            replicas = (node.replica for node in self.nodes if node.replica)
            due = sorted({name for each in replicas for name in each.due_components(Instant(now))})
            self.violated("bounded", f"nodes answer each other without end; due: {due}")
            self._stopped = True

    def check_everywhere(self) -> None:
        """Assert, once settled, that every acknowledged transaction is final everywhere, with equal
        verdicts.
        """
        honest = [node for node in self.nodes if self._honest(node)]
        ids = [name for node in honest for name in self.oracle.acknowledged.get(node.name, ())]
        rows: dict[bytes, list[tuple[bytes, bytes]]] = {}
        for node in honest:
            if node.replica is None:
                continue
            self.check_bounds(node)
            self._check_gaps(node)
            home = node.replica.home
            if home is not None:
                if home.ledger not in rows:
                    self._check_order(home.ledger)
                self._check_rows(node, home, rows)
            for entry_id in ids:
                entry = node.replica.logs.find(entry_id)
                if entry is None:
                    self.violated("nothing acknowledged is lost", f"{node.name} lacks one")
                    continue
                if home is None:
                    continue
                said = (home.chain.height_of(entry), home.chain.verdict_of(entry))
                if self.oracle.verdict(home.ledger, entry_id) != said:
                    self.violated("one verdict", f"{node.name} on {entry_id.hex()[:12]}")

    def _check_gaps(self, node: SimNode) -> None:
        """Each place of a log holds an entry or its stub, whether or not anybody reads it."""
        for log in node.core.logs:
            if None in rows_of(node.disk, log, 0, log.next_seq):
                self.violated("no log has a gap", f"{node.name}: {log.key.author.hex()[:12]}")

    def _check_order(self, ledger: bytes) -> None:
        """Whose log came first made no difference to what honest devices wrote.

        In a village's ledger that is said of its members, and writes again what came too early;
        at a county of everybody, for there it waits.
        """
        homes = [n for n in self.nodes if n.home is not None and n.home.ledger == ledger]
        residents = {node.key for node in homes}
        county = any(n.replica and ledger in n.replica.anchoring.watches for n in homes)
        for entry in self.truths.too_early(ledger):
            if (county or entry.author in residents) and entry.author not in self.suspects:
                text = f"{entry.kind} {entry.id.hex()[:12]} before what it refers to"
                self.violated("nothing is judged too early", text)

    def _check_rows(
        self, node: SimNode, home: LocalLedger, first: dict[bytes, list[tuple[bytes, bytes]]]
    ) -> None:
        """The state root is the sum of the rows on the disk, which are the same everywhere."""
        start = home.ledger
        rows = node.disk.scan(Space.STATE, start, start + b"\xff" * 96, limit=1 << 30)
        if start in first:
            if rows != first[start]:
                self.violated("final is true", f"{node.name}: other rows than the others have")
            return
        first[start] = rows
        if sum_of_rows((key[32:], value) for key, value in rows) != home.chain.state_root:
            self.violated("final is true", f"{node.name}: a root that is not the sum of its rows")

    def settled(self) -> bool:
        """Whether all running honest nodes have the same logs and state, with everything final.

        The logs of suspect devices are ignored, because nodes may hold different forks of them.
        """
        honest = [node for node in self.nodes if self._honest(node)]
        ups = [node.replica for node in honest if node.replica is not None]
        if any(log.next_seq != log.durable_next for replica in ups for log in replica.logs):
            return False  # something is being flushed
        if any(node.flushing for node in honest if node.up):
            return False  # what is decided is said to be final once it is durable
        frontiers = [
            [place for place in replica.logs.frontier() if place[0].author not in self.suspects]
            for replica in ups
        ]
        if any(frontier != frontiers[0] for frontier in frontiers):
            return False
        states: dict[bytes, tuple[int, bytes]] = {}
        for replica in ups:
            if replica.home is None:
                continue
            chain = replica.home.chain
            if any(chain.ordered_next(log) < next_seq for log, next_seq in frontiers[0]):
                return False
            state = (chain.height, chain.state_root)
            if states.setdefault(chain.ledger, state) != state:
                return False
        return True


def _medical_rules() -> RecordRules:
    from p2pmed.medical.runtime.erasure import medical_rules

    return medical_rules()
