"""What code outside the core may ask of it: ``node.inner.core``.

Rule: read only. A change goes in as a command (``events.py``), and is made in a step.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, TypeVar

from p2pmed.replica.component import Component

if TYPE_CHECKING:
    from p2pmed.gossip.engine import GossipEngine
    from p2pmed.kinds.registry import Registry
    from p2pmed.ledger.gaps import EntryStubs
    from p2pmed.ledger.logs import AuthorLogs
    from p2pmed.ledger.overlay import Overlay
    from p2pmed.ledger.transaction import Entry, LogKey
    from p2pmed.mesh.machine import MedicalMachine
    from p2pmed.replica.county_sync.anchors.anchor_tracker import AnchorWatch, VillageBlocks
    from p2pmed.replica.county_sync.copies.need_mode import SyncByNeed
    from p2pmed.replica.county_sync.moved_devices import MovedDevices
    from p2pmed.replica.county_sync.questions.county_verdicts import CountyVerdicts
    from p2pmed.replica.county_sync.questions.kept_answers import KeptAnswers
    from p2pmed.replica.county_sync.scope import SyncScope
    from p2pmed.replica.identity import NodeIdentity
    from p2pmed.replica.logs.erasure_hooks import RecordRules
    from p2pmed.replica.logs.subject_index import Subjects
    from p2pmed.replica.membership.mesh_founding import MeshPolicy
    from p2pmed.replica.network.authentication import CredentialVerifier
    from p2pmed.replica.ordering.ledgers import Ledgers
    from p2pmed.replica.ordering.local_ledger import LocalLedger
    from p2pmed.replica.transfer.chains import LedgerChains

ComponentT = TypeVar("ComponentT", bound=Component)


class Core(Protocol):
    """A node's settings and stores, and its components by their class."""

    # Who it is, and the rules that it runs.
    me: bytes
    policy: MeshPolicy
    registry: Registry
    machine: MedicalMachine
    records: RecordRules
    # What it stores.
    logs: AuthorLogs
    gaps: EntryStubs
    subjects: Subjects
    scope: SyncScope
    by_need: SyncByNeed
    moved_devices: MovedDevices
    kept_answers: KeptAnswers
    county_verdicts: CountyVerdicts
    chains: LedgerChains
    village_blocks: VillageBlocks
    watches: dict[bytes, AnchorWatch]
    ledgers: Ledgers
    # Its peers, and whom it believes.
    links: dict[bytes, tuple[bytes, ...]]
    gossip: GossipEngine
    trust: CredentialVerifier

    @property
    def identity(self) -> NodeIdentity: ...

    @property
    def own_log(self) -> LogKey: ...

    @property
    def home(self) -> LocalLedger | None: ...

    @property
    def overlay(self) -> Overlay: ...

    @property
    def is_placing(self) -> bool: ...

    def is_anchored(self, entry: Entry) -> bool: ...

    def component(self, wanted: type[ComponentT]) -> ComponentT: ...
