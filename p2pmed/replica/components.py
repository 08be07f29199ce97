"""The components of a node, in the order in which they get deadlines and news of peers.

The order is that of their effects: a village asks for its filter before anything else is sent on a
channel, and urgent entries go before gossip.
Below the table is what the parts with many collaborators are given.
"""

# ruff: noqa: PLW0108 (a lambda stands for a part that is built later)

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.mesh.questions import Topic
from p2pmed.quorum.certificate import VerifySignature
from p2pmed.replica.component import Component
from p2pmed.replica.county_sync.anchors.proofs import AnchorProofClient, AnchorProofServer
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.replica.county_sync.copies.copy_keeper import CopyKeeper
from p2pmed.replica.county_sync.copies.copy_server import CopyServer
from p2pmed.replica.county_sync.copies.holding_notice import HoldingNotice
from p2pmed.replica.county_sync.copies.lists import Lists
from p2pmed.replica.county_sync.copies.need_mode import LISTINGS_TOPIC, SyncByNeed
from p2pmed.replica.county_sync.copies.recipients import Recipients, ReplicaFacts
from p2pmed.replica.county_sync.copies.stranger_keys import StrangerKeys
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.county_sync.log_ends import LogEndsRelay
from p2pmed.replica.county_sync.moved_devices import MovedDevices
from p2pmed.replica.county_sync.questions import county_verdicts
from p2pmed.replica.county_sync.questions.answer_server import Answering, CountyLookup
from p2pmed.replica.county_sync.questions.county_verdicts import CountyVerdicts
from p2pmed.replica.county_sync.questions.kept_answers import KeptAnswers
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.county_sync.questions.visitor_rights import VisitorRights
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.county_sync.urgent_entries import UrgentEntries
from p2pmed.replica.county_sync.whole_logs.extracts import ExtractClient, ExtractServer
from p2pmed.replica.county_sync.whole_logs.filters import FilterClient, FilterServer
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.backfill import Backfill
from p2pmed.replica.logs.erasure_hooks import Erasures
from p2pmed.replica.logs.key_backfill import KeyBackfill
from p2pmed.replica.lost_work.revivals import Reviving
from p2pmed.replica.lost_work.witness_reports import Witnessing
from p2pmed.replica.maintenance.pruner import Pruning
from p2pmed.replica.maintenance.scrubber import Scrubbing
from p2pmed.replica.maintenance.snapshots import Snapshots
from p2pmed.replica.maintenance.state_import import StateImport
from p2pmed.replica.membership.bootstrap import Bootstrap
from p2pmed.replica.membership.evidence import EvidencePool
from p2pmed.replica.membership.migration import Migration
from p2pmed.replica.membership.renewal import CredentialRenewal
from p2pmed.replica.membership.restart import Restart
from p2pmed.replica.membership.validators import Validators
from p2pmed.replica.network.attachments import AttachmentDriver
from p2pmed.replica.network.blocks import BlockExchange
from p2pmed.replica.network.gossip import GossipDriver
from p2pmed.replica.network.live_messages import LiveMessages
from p2pmed.replica.network.peer_questions import PeerQuestionRelay
from p2pmed.replica.network.reconciliation import Reconciliation
from p2pmed.replica.ordering.deferred_entries import DeferredEntries
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.ordering.reach import ValidatorReach
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.replica.ordering.rule_upgrades import RuleUpgrades
from p2pmed.world import Disk, World

if TYPE_CHECKING:
    from p2pmed.replica.replica import Replica

ComponentTable: TypeAlias = Mapping[type[Component], Callable[["Replica"], Component]]
"""Each class, and how a replica gets its instance. A component that no other needs is built
in its row, from the collaborators that it names.
"""

COMPONENTS: Final[ComponentTable] = {
    FilterClient: lambda node: node.filter_client,
    FilterServer: lambda node: node.filter_server,
    LogAdmission: lambda node: node.admission,
    UrgentEntries: lambda node: node.urgent,
    Reconciliation: lambda node: node.reconciliation,
    SharedLogs: lambda node: node.shared_logs,
    DeviceNews: lambda node: node.device_news,  # before gossip forgets what a lost peer held
    GossipDriver: lambda node: node.gossip_driver,
    KeyBackfill: lambda node: node.erasures.key_backfill,
    BlockExchange: lambda node: BlockExchange(
        node.basics, filter_server=node.filter_server, scrubbing=node.scrubbing
    ),
    Validators: lambda node: node.ledgers.validators,
    DeferredEntries: lambda node: node.ledgers.deferred_entries,
    Migration: lambda node: node.ledgers.migration,
    Restart: lambda node: node.ledgers.restart,
    CredentialRenewal: lambda node: node.ledgers.credential_renewal,
    RuleOutlines: lambda node: node.rule_outlines,
    ValidatorReach: lambda node: ValidatorReach(
        node.basics, gossip=node.gossip, local_log=node.local_log
    ),
    LiveMessages: lambda node: LiveMessages(),
    PeerQuestionRelay: lambda node: PeerQuestionRelay(),
    RuleUpgrades: lambda node: node.ledgers.rule_upgrades,
    EvidencePool: lambda node: node.ledgers.evidence_pool,
    Ledgers: lambda node: node.ledgers,
    Bootstrap: lambda node: node.bootstrap,
    AnchorRounds: lambda node: node.anchoring,
    AnchorProofServer: lambda node: node.anchor_proof_server,
    AnchorProofClient: lambda node: node.anchor_proof_client,
    ExtractServer: lambda node: node.extract_server,
    ExtractClient: lambda node: node.extract_client,
    CopyServer: lambda node: node.copy_server,  # before the times that wait for it
    CopyKeeper: lambda node: node.copy_keeper,
    CopyClient: lambda node: node.copy_client,
    StrangerKeys: lambda node: node.stranger_keys,
    HoldingNotice: lambda node: node.holding_notice,
    Witnessing: lambda node: node.witnessing,
    Reviving: lambda node: Reviving(
        node.basics,
        admission=node.admission,
        device_news=node.device_news,
        shared_logs=node.shared_logs,
    ),
    Questions: lambda node: node.questions,
    SyncTimes: lambda node: node.sync_times,
    VisitorRights: lambda node: VisitorRights(
        node.basics,
        kept_answers=node.kept_answers,
        questions=node.questions,
        scope=node.scope,
        shared_logs=node.shared_logs,
        urgent=node.urgent,
        is_placing=lambda: node.is_placing,
        now=lambda: node.turn.now,
    ),
    MovedDevices: lambda node: node.moved_devices,
    AttachmentDriver: lambda node: node.attachment_driver,
    Backfill: lambda node: node.snapshots.backfill,
    Pruning: lambda node: node.pruning,
    StateImport: lambda node: node.snapshots.state_import,
    Snapshots: lambda node: node.snapshots,
    Scrubbing: lambda node: node.scrubbing,
    Erasures: lambda node: node.erasures,
}


def make_kept_answers(node: Replica, disk: Disk) -> KeptAnswers:
    return KeptAnswers(
        node.basics,
        disk,
        subjects=node.subjects,
        erasures=lambda: node.erasures,
        has_sharing_ended=node.scope.has_sharing_ended,
    )


def make_scrubbing(node: Replica, disk: Disk, *, active: bool) -> Scrubbing:
    return Scrubbing(
        node.basics,
        disk,
        active=active,
        anchoring=node.anchoring,
        snapshots=node.snapshots,
        village_blocks=node.village_blocks,
    )


def make_filter_client(node: Replica) -> FilterClient:
    return FilterClient(
        node.basics,
        gossip=node.gossip,
        moved_devices=node.moved_devices,
        policy=node.policy,
        scope=node.scope,
        by_need=lambda: node.by_need,
        copy_client=lambda: node.copy_client,
    )


def make_shared_logs(node: Replica, disk: Disk) -> SharedLogs:
    return SharedLogs(
        node.basics,
        disk,
        gossip=node.gossip,
        moved_devices=node.moved_devices,
        records=node.records,
        scope=node.scope,
        subjects=node.subjects,
        county_ledgers=node.filter_client.ledgers,
        by_need=lambda: node.by_need,
        filter_server=lambda: node.filter_server,
        common_wall=lambda: node.gossip_driver.common_wall(),
    )


def make_filter_server(node: Replica, disk: Disk) -> FilterServer:
    return FilterServer(
        node.basics,
        disk,
        admission=node.admission,
        gossip=node.gossip,
        local_log=node.local_log,
        moved_devices=node.moved_devices,
        records=node.records,
        scope=node.scope,
        shared_logs=node.shared_logs,
        urgent=node.urgent,
        copy_server=lambda: node.copy_server,
        spread=lambda effects, event: node.gossip_driver.spread(effects, event),
    )


def make_by_need(node: Replica, disk: Disk) -> SyncByNeed:
    def on_begun(effects: StepEffects) -> None:
        node.stranger_keys.soon(effects)
        node.copy_client.request_from_neighbours(effects)

    return SyncByNeed(
        node.basics,
        disk,
        filter_client=node.filter_client,
        gossip=node.gossip,
        moved_devices=node.moved_devices,
        policy=node.policy,
        scope=node.scope,
        shared_logs=node.shared_logs,
        village_blocks=node.village_blocks,
        sync_times=lambda: node.sync_times,
        common_wall=lambda: node.gossip_driver.common_wall(),
        now=lambda: node.turn.now,
        on_begun=on_begun,
    )


def make_extract_client(node: Replica, disk: Disk, verify: VerifySignature) -> ExtractClient:
    return ExtractClient(
        node.basics,
        disk,
        verify,
        admission=node.admission,
        by_need=node.by_need,
        filter_client=node.filter_client,
        local_log=node.local_log,
        moved_devices=node.moved_devices,
        scope=node.scope,
    )


def make_anchor_proof_server(node: Replica, disk: Disk) -> AnchorProofServer:
    return AnchorProofServer(
        node.basics,
        disk,
        extract_server=node.extract_server,
        village_blocks=node.village_blocks,
        on_contradicted=node.note_contradicted,
    )


def make_anchor_proof_client(
    node: Replica, disk: Disk, verify: VerifySignature
) -> AnchorProofClient:
    return AnchorProofClient(
        node.basics,
        disk,
        verify,
        anchor_proof_server=node.anchor_proof_server,
        anchoring=node.anchoring,
        filter_client=node.filter_client,
    )


def make_copy_keeper(node: Replica, disk: Disk, verify: VerifySignature) -> CopyKeeper:
    return CopyKeeper(
        node.basics,
        disk,
        verify,
        admission=node.admission,
        anchoring=node.anchoring,
        erasures=node.erasures,
        gaps=node.gaps,
        gossip=node.gossip,
        moved_devices=node.moved_devices,
        scope=node.scope,
        copy_client=lambda: node.copy_client,
    )


def make_copy_client(node: Replica, disk: Disk) -> CopyClient:
    return CopyClient(
        node.basics,
        disk,
        admission=node.admission,
        by_need=node.by_need,
        copy_keeper=node.copy_keeper,
        filter_client=node.filter_client,
        gossip=node.gossip,
        key_backfill=node.erasures.key_backfill,
        local_log=node.local_log,
        scope=node.scope,
        is_placing=lambda: node.is_placing,
    )


def make_copy_server(node: Replica, world: World) -> CopyServer:
    lists = Lists(world.disk)
    facts = ReplicaFacts(
        node.basics,
        records=node.records,
        scope=node.scope,
        shared_logs=node.shared_logs,
        subjects=node.subjects,
        village_blocks=node.village_blocks,
        is_ahead_of_ledger=lambda: node.copy_server.is_ahead_of_ledger,
    )
    recipients = Recipients(
        node.basics,
        lists,
        world.disk,
        facts=facts,
        anchoring=node.anchoring,
        copy_keeper=node.copy_keeper,
        records=node.records,
        scope=node.scope,
        shared_logs=node.shared_logs,
    )
    return CopyServer(
        node.basics,
        world,
        lists=lists,
        recipients=recipients,
        filter_server=node.filter_server,
        local_log=node.local_log,
        moved_devices=node.moved_devices,
        scope=node.scope,
        shared_logs=node.shared_logs,
        now=lambda: node.turn.now,
        is_placing=lambda: node.is_placing,
        serve_waiting=lambda effects, peer: node.sync_times.serve_waiting(effects, peer),
    )


def make_device_news(node: Replica, world: World) -> DeviceNews:
    return DeviceNews(
        node.basics,
        world,
        admission=node.admission,
        anchoring=node.anchoring,
        filter_server=node.filter_server,
        gossip=node.gossip,
        local_log=node.local_log,
        scope=node.scope,
        is_placing=lambda: node.is_placing,
    )


def make_county_verdicts(node: Replica, disk: Disk) -> CountyVerdicts:
    return CountyVerdicts(
        node.basics,
        disk,
        anchoring=node.anchoring,
        kept_answers=node.kept_answers,
        scope=node.scope,
        shared_logs=node.shared_logs,
    )


def make_questions(node: Replica, world: World) -> Questions:
    new_lookup = partial(
        CountyLookup,
        node.basics,
        device_news=node.device_news,
        gaps=node.gaps,
        moved_devices=node.moved_devices,
        shared_logs=node.shared_logs,
        village_blocks=node.village_blocks,
    )
    topics: dict[str, Topic] = {
        county_verdicts.TOPIC: county_verdicts.look_up_verdicts,
        LISTINGS_TOPIC: node.by_need.look_up_listings,
    }
    answering = Answering(
        node.basics,
        world,
        topics,
        new_lookup=new_lookup,
        anchoring=node.anchoring,
        device_news=node.device_news,
        records=node.records,
        scope=node.scope,
        is_placing=lambda: node.is_placing,
    )
    log_ends = LogEndsRelay(
        node.basics,
        world,
        device_news=node.device_news,
        scope=node.scope,
        is_placing=lambda: node.is_placing,
    )
    return Questions(
        node.basics,
        world,
        answering=answering,
        log_ends=log_ends,
        county_verdicts=node.county_verdicts,
        gossip=node.gossip,
        kept_answers=node.kept_answers,
        scope=node.scope,
    )


def make_sync_times(node: Replica, world: World) -> SyncTimes:
    return SyncTimes(
        node.basics,
        world,
        anchoring=node.anchoring,
        answering=node.questions.answering,
        copy_server=node.copy_server,
        county_verdicts=node.county_verdicts,
        device_news=node.device_news,
        filter_server=node.filter_server,
        gossip=node.gossip,
        moved_devices=node.moved_devices,
        scope=node.scope,
        shared_logs=node.shared_logs,
        is_placing=lambda: node.is_placing,
    )


def make_stranger_keys(node: Replica, disk: Disk) -> StrangerKeys:
    return StrangerKeys(
        node.basics,
        disk,
        by_need=node.by_need,
        filter_client=node.filter_client,
        kept_answers=node.kept_answers,
        key_backfill=node.erasures.key_backfill,
        policy=node.policy,
        records=node.records,
        scope=node.scope,
        shared_logs=node.shared_logs,
        sync_times=node.sync_times,
    )


def make_holding_notice(node: Replica) -> HoldingNotice:
    return HoldingNotice(
        node.basics,
        admission=node.admission,
        by_need=node.by_need,
        copy_client=node.copy_client,
        scope=node.scope,
        shared_logs=node.shared_logs,
    )


def make_witnessing(node: Replica, world: World) -> Witnessing:
    return Witnessing(
        node.basics,
        world,
        admission=node.admission,
        anchoring=node.anchoring,
        device_news=node.device_news,
        scope=node.scope,
        shared_logs=node.shared_logs,
    )
