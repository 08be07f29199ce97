"""A whole node as one deterministic state machine, made of components, without I/O.

Event in, effects out, one deadline (``engine.py``). What it may ask of the world synchronously
is the clock, randomness, entropy and the staged disk of ``world.py``; everything else is an effect.
This module builds the components and gives them their events; ``components.py`` lists them, and
each declares its own messages and timer (``component.py``). A component puts its effects into the
turn (``effects.py``), so their order is the order of calls. Code outside asks by ``interface.py``.
No part is given the replica: each names its collaborators, beside the few of ``basics.py``.

Two things are done for each wake-up of the driver, not for each event. Consensus looks for work
when no further event waits (``WORK_MS``); and while transactions flow, only gossip and the local
ledger are asked for their deadlines after every event (``OTHERS_MS``).

What is synced before what is said:

==========================================  ============================================
before                                      must be durable
==========================================  ============================================
``Reply`` to a submit, pushes of an entry   the entry
``Have``, frontiers                         the entries they speak of
a vote, a Raft answer, a certificate made   the engine's rows (``consensus/interface.py``)
``Final``                                   block, certificate, state, verdicts: one commit
a genesis signature                         the open genesis it binds to
==========================================  ============================================

Failure table: a link that fails is dropped and redialled by the shell; a peer's fault drops
its link; the disk's fault stops the node; a rule's "no" is a verdict.
"""

# ruff: noqa: PLW0108 (a lambda stands for a part that is built later)

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, ClassVar, Final, cast

from p2pmed.engine import DeadlineReached, Instant, Persisted, earliest_deadline
from p2pmed.gossip.engine import GossipEngine
from p2pmed.gossip.events import GossipEvent, SendRefused
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.author_log import is_copy_log
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.hlc import HybridClock
from p2pmed.ledger.intake import Intake
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.overlay import Kept, Overlay
from p2pmed.ledger.state import Readable, StateMachine
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import PEERS_MAX
from p2pmed.mesh.machine import MedicalMachine
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica import components, events
from p2pmed.replica.attachments.events import Files
from p2pmed.replica.attachments.placement import DEFAULTS, AttachmentPolicy
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.commands import Commands
from p2pmed.replica.component import overriding
from p2pmed.replica.components import COMPONENTS, ComponentTable
from p2pmed.replica.county_sync.anchors.anchor_tracker import AnchorWatch, VillageBlocks
from p2pmed.replica.county_sync.anchors.proofs import AnchorProofClient, AnchorProofServer
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.replica.county_sync.copies.copy_keeper import CopyKeeper
from p2pmed.replica.county_sync.copies.copy_server import UNORDERED_MS, CopyServer
from p2pmed.replica.county_sync.copies.holding_notice import HoldingNotice
from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
from p2pmed.replica.county_sync.copies.stranger_keys import StrangerKeys
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.questions.kept_answers import KeptAnswers
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.county_sync.scope import SyncScope
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries
from p2pmed.replica.county_sync.whole_logs.extracts import ExtractClient, ExtractServer
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient, FilterServer, county_servers
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import Flushes, StepEffects
from p2pmed.replica.events import Draft, NodeEffect, NodeEvent
from p2pmed.replica.identity import MUTED, NodeIdentity
from p2pmed.replica.interface import ComponentT
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.backfill import Backfill
from p2pmed.replica.logs.erasure_hooks import ErasureContext, Erasures, RecordRules
from p2pmed.replica.logs.local_log import LocalLog, last_hlc
from p2pmed.replica.logs.subject_index import Subjects
from p2pmed.replica.lost_work.witness_reports import Witnessing
from p2pmed.replica.maintenance.pruner import Expiry, Pruning
from p2pmed.replica.maintenance.scrubber import Scrubbing
from p2pmed.replica.maintenance.snapshots import Snapshots
from p2pmed.replica.membership.bootstrap import Bootstrap
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.network.attachments import AttachmentDriver
from p2pmed.replica.network.authentication import CredentialVerifier
from p2pmed.replica.network.dispatch import Dispatcher
from p2pmed.replica.network.gossip import GossipDriver
from p2pmed.replica.network.reconciliation import Reconciliation
from p2pmed.replica.network.sites import MemberSites
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.wire import cose
from p2pmed.world import Disk, World

__all__ = ["MUTED", "NodeIdentity", "Replica"]

WORK_MS: Final = 4
"""While events wait, consensus is told of what changed after so long at the latest."""
OTHERS_MS: Final = 10
"""The parts beside a transaction's path are asked for their deadlines once in so long while only
frequent events come. What such an event gave them to do begins at most twice so late."""
CALLS_OTHERS_MS: Final = 100
"""The same among validators that order only a machine's calls, which give those parts no work."""


class Replica:
    """One node. Its drivers are the asyncio shell and the simulator."""

    ledgers_type: ClassVar[type[Ledgers]] = Ledgers
    admission_type: ClassVar[type[LogAdmission]] = LogAdmission
    """For subclasses that break a rule on purpose (``p2pmed.testing``)."""
    component_table: ClassVar[ComponentTable] = COMPONENTS

    # The parts that ``components.py`` and getters name before they are built.
    basics: NodeBasics
    turn: StepEffects
    moved_devices: MovedDevices
    scope: SyncScope
    gossip: GossipEngine
    local_log: LocalLog
    anchoring: AnchorRounds
    ledgers: Ledgers
    attachment_driver: AttachmentDriver
    kept_answers: KeptAnswers
    erasures: Erasures
    urgent: UrgentEntries
    reconciliation: Reconciliation
    admission: LogAdmission
    snapshots: Snapshots
    pruning: Pruning
    scrubbing: Scrubbing
    filter_client: FilterClient
    shared_logs: SharedLogs
    filter_server: FilterServer
    by_need: SyncByNeed
    extract_server: ExtractServer
    extract_client: ExtractClient
    anchor_proof_server: AnchorProofServer
    anchor_proof_client: AnchorProofClient
    copy_keeper: CopyKeeper
    copy_client: CopyClient
    copy_server: CopyServer
    device_news: DeviceNews
    questions: Questions
    sync_times: SyncTimes
    stranger_keys: StrangerKeys
    holding_notice: HoldingNotice
    witnessing: Witnessing
    gossip_driver: GossipDriver
    bootstrap: Bootstrap
    rule_outlines: RuleOutlines

    def __init__(
        self,
        *,
        world: World,
        identity: NodeIdentity,
        registry: Registry,
        records: RecordRules,
        policy: MeshPolicy,
        verify: VerifySignature = cose.verify,
        engines: dict[str, Any] | None = None,
        files: Files | None = None,
        attachments: AttachmentPolicy = DEFAULTS,
        kept: Callable[[Disk, StateMachine], Kept | None] = lambda disk, machine: None,
        has_more: Callable[[], bool] = bool,
    ) -> None:
        self.records = records
        self.registry = registry
        self.policy = policy
        self.me = identity.keys.node_id
        self.links: dict[bytes, tuple[bytes, ...]] = {}
        """Connected peers, with their credential chains."""
        self.watches: dict[bytes, AnchorWatch] = {}
        """By county ledger that is carried here."""
        self._world = world
        self.flushes = Flushes()
        self.turn = StepEffects(world.clock.now())
        """The last step's."""
        self._has_more = has_more
        """Whether further events wait for it."""
        self._work: tuple[Instant, bytes | None] | None = None
        """When consensus has to look for work, and on account of which peer."""
        self._others: tuple[Instant | None, Instant] | None = None
        """The deadline of the parts beside a transaction's path, and when they were asked."""
        self._others_stale = False
        self._others_ms = OTHERS_MS
        self.logs = AuthorLogs(world.disk, identity.network)
        self.subjects = Subjects(self.logs, world.disk)
        self.trust = CredentialVerifier(
            identity=identity,
            registry=registry,
            world=world,
            verify=verify,
            logs=self.logs,
            overlay=lambda: self.overlay,
        )
        self.machine = MedicalMachine(registry, self.trust.opener)
        self.intake = Intake(self.logs, identity.network, self.trust.valid_opening, self._kept)
        self._make_gossip(identity)
        self.chains = LedgerChains(
            disk=world.disk,
            network=identity.network,
            open_chain=self.trust.open_chain,
            verify=verify,
            me=self.me,
            villages_max=policy.villages_max,
            is_far=self.gossip.is_far,
        )
        self.clock = HybridClock(last_hlc(self.logs, self.me))
        self.local_log = LocalLog(
            identity=identity,
            logs=self.logs,
            registry=registry,
            clock=self.clock,
            entropy=world.entropy,
        )
        self._make_ledgers(identity, verify, engines, kept)
        self.basics = NodeBasics(
            me=self.me,
            network=identity.network,
            registry=registry,
            logs=self.logs,
            chains=self.chains,
            ledgers=self.ledgers,
            watches=self.watches,
            links=self.links,
            trust=self.trust,
        )
        self._make_attachments(attachments, files)
        self._make_gates(verify)
        self._make_maintenance(verify, has_files=files is not None)
        self._make_county_sync(world, verify)
        self._make_network()
        self._gather()
        self.ledgers.resume()
        self.rule_outlines.start()

    # --- the parts --------------------------------------------------------------------------
    # Each gets what it names. A part that is built later comes as a getter, or as one call of it.

    def _make_gossip(self, identity: NodeIdentity) -> None:
        world = self._world
        self.moved_devices = MovedDevices(
            world.disk,
            links=self.links,
            trust=self.trust,
            home=lambda: self.home,
            state=self._provisional,
            on_moved=self._on_moved,
        )
        self.scope = SyncScope(
            identity,
            world.disk,
            me=self.me,
            policy=self.policy,
            registry=self.registry,
            logs=self.logs,
            intake=self.intake,
            links=self.links,
            trust=self.trust,
            watches=self.watches,
            moved_devices=self.moved_devices,
            state=self._provisional,
            seats=lambda: self.ledgers.validators.seats,
            urgent=lambda: self.urgent,
            by_need=lambda: self.by_need,
            shared_logs=lambda: self.shared_logs,
            is_opened=lambda log_key: self.gossip.scopes.is_opened(log_key),
            places_sent=lambda patient: self.copy_server.places_sent(patient),
        )
        self.gossip = GossipEngine(
            me=self.me,
            store=self.logs,
            rng=world.rng,
            now=world.clock.now(),
            arriving=self.scope.reaches,
            ceiling=self.scope.ceiling,
            is_scoped=self.scope.limited,
            heads_for=lambda peer: self.filter_server.heads(peer),
            is_needed=self._is_only_way,
        )

    def _make_ledgers(
        self,
        identity: NodeIdentity,
        verify: VerifySignature,
        engines: dict[str, Any] | None,
        kept: Callable[[Disk, StateMachine], Kept | None],
    ) -> None:
        self.village_blocks = VillageBlocks(self._world.disk, self.logs, self.chains)
        self.anchoring = AnchorRounds(
            world=self._world,
            network=identity.network,
            registry=self.registry,
            machine=self.machine,
            logs=self.logs,
            own=self.local_log,
            chains=self.chains,
            village_blocks=self.village_blocks,
            watches=self.watches,
            trust=self.trust,
            home=lambda: self.home,
            holds=self.gossip.peer_next_seq,
            write=self._write_anchors,
            fetch_back=lambda effects, wanted: self.snapshots.backfill.fetch_back(effects, wanted),
            request_blocks=lambda *requested: self.ledgers.request_blocks(*requested),
            own_part=self._has_own_part(),
        )
        self.ledgers = self.ledgers_type(
            world=self._world,
            identity=identity,
            policy=self.policy,
            machine=self.machine,
            verify=verify,
            engines=engines,
            logs=self.logs,
            chains=self.chains,
            trust=self.trust,
            anchoring=self.anchoring,
            links=self.links,
            holds=self.gossip.peer_next_seq,
            announce_heads=self._announce_heads,
            settled=self._settled,
            write=self._write,
            lacks_rules=lambda device: self.rule_outlines.lacks_rules(device),
            kept=kept,
            heads_seen=lambda effects: self.snapshots.look(effects),
            carried=lambda effects, ledger, blocks: self.filter_server.verified(
                effects, ledger, blocks
            ),
            decided=lambda effects, decided: self.anchor_proof_server.decided(effects, decided),
            contradicted=self.note_contradicted,
            finalized=self._on_final,
        )

    def _make_attachments(self, policy: AttachmentPolicy, files: Files | None) -> None:
        self.attachment_driver = AttachmentDriver(
            me=self.me,
            world=self._world,
            registry=self.registry,
            policy=policy,
            files=files,
            is_far=self.gossip.is_far,
            sites=MemberSites(
                self.basics, moved_devices=self.moved_devices, is_placing=lambda: self.is_placing
            ),
            final=lambda: self.home.chain.state if self.home else None,
            provisional=self._provisional,
            reported_of=self.gossip.scopes.shown_authors,
            gets_plain_of=self._gets_facts_of,
            is_behind_line=self.scope.is_served,
        )

    def _make_gates(self, verify: VerifySignature) -> None:
        world, network = self._world, self.basics.network
        self.kept_answers = components.make_kept_answers(self, world.disk)
        context = ErasureContext(
            disk=world.disk,
            logs=self.logs,
            subjects=self.subjects,
            own=self.local_log,
            registry=self.registry,
            state=self._provisional,
            write=self._write,
            peers=self.links,
            answers=self.kept_answers,
        )
        self.erasures = self.records.erasures(context)
        self.urgent = UrgentEntries(
            disk=world.disk,
            network=network,
            verify=verify,
            logs=self.logs,
            trust=self.trust,
            links=self.links,
            concerns=lambda peer, name: self.filter_server.concerns(peer, name),
        )
        self.reconciliation = Reconciliation(
            world.disk,
            self.logs,
            me=self.me,
            now=world.clock.now(),
            unshared=self.gossip.scopes.left_out,
        )
        self.admission = self.admission_type(
            world=world,
            network=network,
            verify=verify,
            logs=self.logs,
            own=self.local_log,
            clock=self.clock,
            intake=self.intake,
            trust=self.trust,
            anchoring=self.anchoring,
            ledgers=self.ledgers,
            links=self.links,
            erasures=self.erasures,
            urgent=self.urgent,
            reconciliation=self.reconciliation,
            alarms=self.registry.alarms,
            spread=self._spread,
            note=self._note_stored,
            await_lost=lambda effects, entry: self.snapshots.backfill.await_lost(effects, entry),
        )
        if self._has_own_part():
            self.urgent.introduce_authors()

    def _make_maintenance(self, verify: VerifySignature, *, has_files: bool) -> None:
        basics, disk = self.basics, self._world.disk
        self.gaps = EntryStubs(disk, self.logs)
        expiry = Expiry(self.ledgers)
        backfill = Backfill(
            basics,
            disk=disk,
            gaps=self.gaps,
            verify=verify,
            expiry=expiry,
            anchoring=self.anchoring,
            erasures=self.erasures,
            records=self.records,
        )
        self.snapshots = Snapshots(
            basics,
            disk=disk,
            gaps=self.gaps,
            expiry=expiry,
            backfill=backfill,
            roles=lambda: self.scope.roles,
            on_placed=lambda effects: self.attachment_driver.walk_again(effects),
        )
        self.pruning = Pruning(
            basics,
            disk=disk,
            gaps=self.gaps,
            anchoring=self.anchoring,
            key_backfill=self.erasures.key_backfill,
            records=self.records,
        )
        self.scrubbing = components.make_scrubbing(self, disk, active=has_files)

    def _make_county_sync(self, world: World, verify: VerifySignature) -> None:
        self.filter_client = components.make_filter_client(self)
        self.shared_logs = components.make_shared_logs(self, world.disk)
        self.filter_server = components.make_filter_server(self, world.disk)
        self.by_need = components.make_by_need(self, world.disk)
        self.extract_server = ExtractServer(self.basics)
        self.extract_client = components.make_extract_client(self, world.disk, verify)
        self.anchor_proof_server = components.make_anchor_proof_server(self, world.disk)
        self.anchor_proof_client = components.make_anchor_proof_client(self, world.disk, verify)
        self.copy_keeper = components.make_copy_keeper(self, world.disk, verify)
        self.copy_client = components.make_copy_client(self, world.disk)
        self.copy_server = components.make_copy_server(self, world)
        self.device_news = components.make_device_news(self, world)
        self.county_verdicts = components.make_county_verdicts(self, world.disk)
        self.questions = components.make_questions(self, world)
        self.sync_times = components.make_sync_times(self, world)
        self.stranger_keys = components.make_stranger_keys(self, world.disk)
        self.holding_notice = components.make_holding_notice(self)
        self.witnessing = components.make_witnessing(self, world)

    def _make_network(self) -> None:
        self.gossip_driver = GossipDriver(
            gossip=self.gossip,
            wall=self._world.clock,
            clock=self.clock,
            admission=self.admission,
            reconciliation=self.reconciliation,
            anchoring=self.anchoring,
            ledgers=self.ledgers,
            shared_logs=self.shared_logs,
            filter_client=self.filter_client,
            filter_server=self.filter_server,
            leaves_out=self.attachment_driver.leaves_out,
        )
        self.bootstrap = Bootstrap(
            world=self._world,
            policy=self.policy,
            rules=self.machine.rules_known,
            registry=self.registry,
            logs=self.logs,
            links=self.links,
            trust=self.trust,
            ledgers=self.ledgers,
            common_wall=self.gossip_driver.common_wall,
        )
        self.rule_outlines = RuleOutlines(self.basics, scope=self.scope)

    def _gather(self) -> None:
        """Collect the components, and build what hands them messages and commands."""
        self._components = {each: get(self) for each, get in self.component_table.items()}
        self._timed = overriding(self._components.values(), "on_deadline")
        self._frequent = tuple(each for each in self._timed if each.is_frequent)
        self._rare = tuple(each for each in self._timed if not each.is_frequent)
        self._following = overriding(self._components.values(), "on_final")
        self.dispatcher = Dispatcher(
            self.basics,
            self._components,
            filter_client=self.filter_client,
            scrubbing=self.scrubbing,
        )
        self._commands = Commands(
            admission=self.admission,
            ledgers=self.ledgers,
            bootstrap=self.bootstrap,
            rule_outlines=self.rule_outlines,
            gossip_driver=self.gossip_driver,
            attachment_driver=self.attachment_driver,
            questions=self.questions,
            backfill=self.snapshots.backfill,
            state_import=self.snapshots.state_import,
            pruning=self.pruning,
            scrubbing=self.scrubbing,
        )

    def _has_own_part(self) -> bool:
        return self.policy.own_part and self.scope.limited

    # --- what one part tells others, and calls of parts that are built later -----------------

    def _note_stored(self, effects: StepEffects, entries: Sequence[Entry]) -> None:
        self.attachment_driver.note(effects, entries)
        self.witnessing.note_arrival(entries)
        self.stranger_keys.note_stored(effects, entries)
        self.holding_notice.note_stored(effects, entries)
        self.copy_server.note_stored(effects)

    def _on_final(self, effects: StepEffects, final: events.BlockFinalized) -> None:
        for component in self._following:
            component.on_final(effects, final)

    def _on_moved(self, effects: StepEffects) -> None:
        """A device has moved: the parts of sync that remember places look again."""
        self.scope.locate()
        self.device_news.forget_places()
        self.shared_logs.forget_places(effects)
        self.filter_server.forget_places(effects)
        self.filter_client.renew(effects)

    def _provisional(self) -> Readable:
        return self.overlay.state()

    def _write(self, effects: StepEffects, drafts: tuple[Draft, ...]) -> list[Entry]:
        return self.admission.write(effects, drafts)

    def _write_anchors(self, effects: StepEffects, drafts: tuple[Draft, ...]) -> list[Entry]:
        return self.admission.write_anchors(effects, drafts)

    def _gets_facts_of(self, peer: bytes, author: bytes) -> bool:
        return self.by_need.is_on or self.copy_server.sends_facts(peer, author)

    def note_contradicted(self, effects: StepEffects, pairs: Sequence[tuple[bytes, ...]]) -> None:
        """A ledger has found these entries in contradiction: each side is sent the other."""
        self.shared_logs.contradicted(effects, pairs)
        self.copy_server.contradicted(pairs)

    def _kept(self, entry: Entry) -> Entry:
        return self.erasures.kept(entry)

    def _is_only_way(self, peer: bytes) -> bool:
        """Whether the link joins a village that holds its own part to its county, and has room."""
        is_served = peer in self.filter_server and len(self.links) < PEERS_MAX - PEERS_MAX // 8
        return is_served or self.filter_client.is_county(peer)

    def _announce_heads(self) -> None:
        self.gossip_driver.renew()

    def _settled(self) -> int | None:
        return self.bootstrap.settled()

    def _spread(self, effects: StepEffects, event: GossipEvent) -> None:
        self.gossip_driver.spread(effects, event)

    # --- what is asked ----------------------------------------------------------------------

    @property
    def identity(self) -> NodeIdentity:
        """Who this node is; whether it is muted may change."""
        return self.ledgers.identity

    @property
    def home(self) -> LocalLedger | None:
        """The ledger this node lives in, if it has one."""
        return self.ledgers.home

    @property
    def overlay(self) -> Overlay:
        """What is provisional, on top of the home's state."""
        return self.ledgers.overlay

    @property
    def own_log(self) -> LogKey:
        """The log that this device writes."""
        return self.local_log.key

    @property
    def is_placing(self) -> bool:
        """Whether a snapshot is being installed, so that the ledger's state cannot be read."""
        return self.snapshots.is_placing

    def component(self, wanted: type[ComponentT]) -> ComponentT:
        """This node's component of a class in ``components.py``."""
        return cast("ComponentT", self._components[wanted])

    def authenticate(self, device: bytes, chain: tuple[bytes, ...]) -> None:
        """Whether a device that proved ``device`` may have a channel. ``CredentialError``."""
        self.trust.authenticate(device, chain)

    def pays_for(self, peer: bytes) -> bool:
        """Whether a far line to ``peer`` is worth its bytes: a village needs only its county."""
        return not self.scope.held or peer in county_servers(self.chains, self.watches)

    def is_anchored(self, entry: Entry) -> bool:
        """Whether a county's certified ledger has ``entry``
        (``replica/county_sync/anchors/anchor_tracker.py``)."""
        return self.anchoring.is_anchored(entry)

    # --- the core ---------------------------------------------------------------------------

    def start(self) -> list[NodeEffect]:
        """Open the own log if this incarnation has none; the driver's first call."""
        effects = StepEffects(self._world.clock.now(), self.dispatcher.can_send)
        opening = self.local_log.opening()
        if opening is not None:
            self.admission.write(effects, (opening,))
        self.erasures.resume(effects)
        self.attachment_driver.start(effects)
        if self.home.proven.is_over if self.home else self.identity.muted:
            self.ledgers.succeed(effects)
        if self.home is not None:
            self.ledgers.validators.speak(effects)
            self.ledgers.deferred_entries.soon(effects)
            self.ledgers.migration.soon(effects)
            self.ledgers.restart.soon(effects)
            self.home.work(effects)
        self.ledgers.credential_renewal.soon(effects)
        self.snapshots.start(effects)
        self.ledgers.warn_of_limit(effects)
        return self._finish(effects)

    @property
    def deadline(self) -> Instant | None:
        """The earliest of all that this node waits for."""
        if self._others is None:
            self._others, self._others_stale = (self._others_deadline(), self.turn.now), False
            self._others_ms = CALLS_OTHERS_MS if self._has_only_calls() else OTHERS_MS
        others, asked_at = self._others
        if self._others_stale:
            others = earliest_deadline(
                others, Instant(asked_at + 2 * self._others_ms), self.flushes.deadline
            )
        return earliest_deadline(
            others,
            *[each.deadline for each in self._frequent],
            self._work[0] if self._work else None,
        )

    def due_components(self, now: Instant) -> list[str]:
        """The names of the components whose deadline has come, for a report of one that stays."""
        deadlines = ((kind.__name__, each.deadline) for kind, each in self._components.items())
        return [name for name, deadline in deadlines if deadline is not None and deadline <= now]

    def _has_only_calls(self) -> bool:
        """Whether the last block had only calls, and neither a follower nor other work waits."""
        home, effects = self.ledgers.home, self.turn
        if (
            home is None
            or not home.decided_only_calls
            or (effects.staged and not effects.is_frequent)
        ):
            return False
        return self.links.keys() <= self.ledgers.validators.seats.keys()

    def _others_deadline(self) -> Instant | None:
        rare = [each.deadline for each in self._rare]
        return earliest_deadline(self.flushes.deadline, self.dispatcher.deadline, *rare)

    def step(self, event: NodeEvent, now: Instant) -> list[NodeEffect]:
        """Take one event; return effects, to be carried out in this order."""
        effects = self.turn = StepEffects(now, self.dispatcher.can_send)
        match event:
            case events.Frame():
                effects.cause = event.peer
                self.dispatcher.receive(effects, event.peer, event.message)
            case Persisted(token):
                effects.is_frequent = self._others_stale  # as those are that it comes between
                self.flushes.done(effects, token)
            case events.SignaturesChecked(token, good):
                effects.is_frequent = True
                self.admission.on_checked(effects, token, good)
            case DeadlineReached():
                self.dispatcher.on_deadline(effects)
                for component in self._timed:
                    component.on_deadline(effects)
            case events.LinkUp():
                self._on_link_up(effects, event)
            case events.LinkDown(peer):
                self._on_link_down(effects, peer)
            case events.RevocationShown(revocation):
                self.urgent.take_revocation(effects, revocation, self.me)
            case _:
                effects.is_frequent = isinstance(event, events.Submit | events.Submits)
                self._commands.carry_out(effects, event)
        return self._finish(effects)

    def _finish(self, effects: StepEffects) -> list[NodeEffect]:
        """Let consensus act on what changed, then ask for one flush of all that was staged."""
        if effects.grown:
            self.gossip_driver.announce_grown(effects)
            self.copy_server.soon(Instant(effects.now + UNORDERED_MS))
            if any(
                is_copy_log(log_key) for grew in effects.grown for log_key, _ in grew.author_logs
            ):
                self.copy_keeper.advance(effects)
            self.sync_times.note_arrived(effects)
        if effects.work or self._work:
            self._look_for_work(effects)
        self.admission.seek_branches(effects)
        self.erasures.review(effects)
        self.ledgers.time.save_along(effects)
        self.flushes.ask(effects)
        if effects.is_frequent and self._others and effects.now < self._others[1] + self._others_ms:
            self._others_stale = True
        else:
            self._others = None
        return effects.effects

    def _look_for_work(self, effects: StepEffects) -> None:
        """Let consensus act, once for all the events that waited together."""
        due, cause = self._work or (Instant(effects.now + WORK_MS), None)
        if effects.work:
            cause = effects.cause
        if effects.now < due and self._has_more():
            self._work = due, cause
            return
        self._work, effects.work = None, False
        if (home := self.ledgers.home) is not None:
            own, effects.cause = effects.cause, cause or effects.cause  # who is blamed if it fails
            home.work(effects)
            self.anchoring.fetch_wanted(effects)
            effects.cause = own

    def send_refused(self, peer: bytes, now: Instant) -> list[NodeEffect]:
        """The queue to ``peer`` was full: gossip repairs it later."""
        effects = StepEffects(now, self.dispatcher.can_send)
        self.gossip_driver.spread(effects, SendRefused(peer))
        return self._finish(effects)

    # --- links ------------------------------------------------------------------------------

    def _on_link_up(self, effects: StepEffects, up: events.LinkUp) -> None:
        peer = effects.cause = up.peer
        if peer == self.me or len(self.links) >= PEERS_MAX:
            effects.drop(peer, "no room for another peer")
            return
        self.links[peer] = up.chain
        self.ledgers.versions[peer] = up.version
        for component in self._components.values():
            component.peer_up(effects, up)

    def _on_link_down(self, effects: StepEffects, peer: bytes) -> None:
        if self.links.pop(peer, None) is None:
            return
        del self.ledgers.versions[peer]
        self.dispatcher.peer_down(peer)
        for component in self._components.values():
            component.peer_down(effects, peer)
