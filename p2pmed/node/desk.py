"""A node as its functions see it: ``functions/desk.py``, carried out.

They reach the replica and its shell only by this: a replica that started again is another object.
What concerns patients is refused here; the medical application brings a subclass that does it.
"""

from __future__ import annotations

import asyncio
import math
from collections import ChainMap
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, nullcontext, suppress
from functools import cached_property
from itertools import chain, product
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import LONG_BYTES, OnLoop, in_thread, in_thread_if_large
from p2pmed.aio.write_locks import WriteLocks
from p2pmed.engine import Entropy
from p2pmed.errors import REQUEST_ERRORS, ConfigError, Conflict, Invalid, NotFound, OutOfReach
from p2pmed.functions.clinic_days import ClinicDays
from p2pmed.functions.desk import Adoptee, Desk, Device
from p2pmed.functions.hooks import load
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.roles import ADMIN_ROLES, CARE, STOCK_ROLES
from p2pmed.functions.typed_lookups import PLACE_NOT_HERE
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.persons import PersonKeys
from p2pmed.identity.sealing import BoxSecret
from p2pmed.kinds.concerns import topic_of
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.listed_places import Listed
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Kind, Registry
from p2pmed.kinds.tables import RowT, Table
from p2pmed.ledger.copies import COPIES_LOG_KEY, PART
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.gaps import EntryStubs
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.state import Layer, Readable, Verdict, VerdictStatus, layers_of
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.colleagues import sponsors
from p2pmed.mesh.copies import CITE, TAKEN_MAX, WANTED_MAX, EntryCite, copy_verdict
from p2pmed.mesh.county import continued_in
from p2pmed.mesh.departures import verdict_now
from p2pmed.mesh.invited_devices import is_invited
from p2pmed.mesh.machine import MedicalMachine, kind_in_edition
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.outcomes import outcome_of
from p2pmed.mesh.places import listed
from p2pmed.mesh.programs import PROGRAM
from p2pmed.node.admin.lookup import FACILITY, find_device, find_entry_id, find_place, find_reader
from p2pmed.node.admin.restored_device import RESTORED, TAKEN_IN, accounts_logs, has_caught_up
from p2pmed.node.county_questions import CountyQuestions
from p2pmed.node.functions import no_medicine
from p2pmed.node.hosting.bundled import (
    FACILITY_KEYS,
    FACILITY_READERS,
    LIBRARY,
    PROVER,
    is_medicine_installed,
)
from p2pmed.node.joining.obstacles import has_quorum
from p2pmed.node.roles import allowed, has_role, require_role
from p2pmed.node.status.county_refusals import CountyRefusal, county_refusals, remedy
from p2pmed.node.writing.held_entries import HeldBack
from p2pmed.replica.attachments.engine import AttachmentEngine
from p2pmed.replica.attachments.events import AttachmentEvent
from p2pmed.replica.county_sync.anchors.proofs import AnchorProofServer
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.copies.copy_client import CopyClient
from p2pmed.replica.county_sync.copies.copy_keeper import CopyKeeper
from p2pmed.replica.county_sync.copies.omitted_copies import count_left_out
from p2pmed.replica.county_sync.device_news import last_entry_times
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.events import AboutFiles, RunDriveStep
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.erasure_hooks import Erasures
from p2pmed.replica.logs.key_backfill import KeyBackfill
from p2pmed.replica.maintenance.findings import Level, NodeFinding
from p2pmed.replica.network.attachments import AttachmentDriver
from p2pmed.replica.network.gossip import GossipDriver
from p2pmed.replica.ordering.block_time import REST_MS
from p2pmed.replica.transfer.chains import LedgerChains
from p2pmed.sentences import say
from p2pmed.storage.named_files import given_path
from p2pmed.wire.codec import Wire
from p2pmed.world import Space, rows_under

if TYPE_CHECKING:
    from p2pmed.aio.changes import Changes
    from p2pmed.functions.desk import Clinical, Library, OwnRecord
    from p2pmed.functions.function import DeclaredOperation
    from p2pmed.functions.receipts import Receipt
    from p2pmed.functions.views import Views
    from p2pmed.identity.roots import SignedRootStatement
    from p2pmed.ledger.overlay import Overlay
    from p2pmed.node.home.config import Config
    from p2pmed.node.lifecycle.news import Unread
    from p2pmed.node.ports import HostPort
    from p2pmed.replica.county_sync.anchors.anchor_tracker import AnchorWatch, VillageBlocks
    from p2pmed.replica.county_sync.copies.wants import Wants
    from p2pmed.replica.county_sync.scope import SyncScope
    from p2pmed.replica.effects import StepEffects
    from p2pmed.replica.network.authentication import CredentialVerifier
    from p2pmed.replica.ordering.local_ledger import LocalLedger
    from p2pmed.request import OperationCall
    from p2pmed.storage.shelf import Shelf
    from p2pmed.world import Clock, Disk

T = TypeVar("T")

AT_ONCE: Final = 64
"""Transactions of a long list that share a commit, and a turn of the loop."""


class NodeDesk:
    """``node.desk``: the node's implementation of ``Desk``, the context that services work with."""

    def __init__(self, node: HostPort) -> None:
        self._node = node
        self.held_back = HeldBack(node)

    @property
    def logs(self) -> AuthorLogs:
        """Each device's log of transactions, as far as it has arrived."""
        return self._node.inner.core.logs

    def about(self, patient: bytes) -> Iterator[Entry]:
        """A patient's transactions, log by log, without damaged ones and records' parts."""
        stored = self._node.inner.core.subjects.about(patient, strict=False)
        return chain(stored, self.answered_about(patient))

    def answered_about(self, patient: bytes) -> Iterator[Entry]:
        """Yield a patient's transactions that were fetched from the server, not replicated.

        The node has them only from querying the county.
        They are a part of what ``about`` gives.
        """
        answered = self._node.inner.core.kept_answers.about(patient)
        return (each for each in answered if each.kind != PART)

    @property
    def changes(self) -> Changes:
        """The notifier that wakes tasks waiting for a node condition, such as being unlocked."""
        return self._node.inner.changes

    async def until(self, holds: Callable[[], object], seconds: float = math.inf) -> bool:
        """Wait until ``holds()`` is true, or ``seconds`` have passed; return whether it is.

        Raises the node's failure if it fails meanwhile, or ``Closed`` if it is closed.
        """
        return await self._node.inner.until(holds, seconds)

    def unread(self, cursor: bytes | None) -> AbstractContextManager[Unread]:
        """Open a reader of the transactions that are stored after ``cursor``, or from now on."""
        return self._node.inner.news.reading(cursor)

    async def find_parts(self, patient: bytes, *, load: bool = False) -> None:
        """Prepare ``about`` in small steps, so that a long record does not make it block.

        With ``load``, its transactions are decoded too.
        """
        for _ in self._node.inner.core.subjects.find_parts(patient, load=load):
            await yield_to_loop()

    def rows_of(self, table: Table[RowT], entries: Iterable[Entry]) -> list[RowT | None]:
        """Each transaction's current row in a table that is keyed by their ids; quick for many."""
        keys = [table.prefix + entry.id for entry in entries]
        if (home := self._node.inner.core.home) is not None:
            home.chain.state.stored.load(keys)
        state = self._node.state()
        base, layers = layers_of(state)
        if all(each.writes.keys().isdisjoint(keys) for each in layers):
            state = base
        return [None if raw is None else table.read(raw) for raw in map(state.get, keys)]

    @property
    def own_log(self) -> LogKey:
        """The log that this device writes now."""
        return self._node.inner.core.own_log

    async def flush(self) -> None:
        """Make durable what was staged on the node's disk. Raises ``StorageError``."""
        await self._node.inner.shell.flush()

    def verdict_of(self, entry: Entry) -> Verdict:
        """A transaction's current verdict, which may be provisional."""
        first, core = self._first_verdict(entry), self._node.inner.core
        is_change = entry.kind in core.registry.clinic_changes
        return verdict_now(core.overlay.state(), entry, first) if is_change else first

    def _first_verdict(self, entry: Entry) -> Verdict:
        core = self._node.inner.core
        reported = core.kept_answers.verdict(entry.id)
        if reported and not core.logs.has(entry.id):
            return reported[2]
        if core.logs.copies.log_key.next_seq and entry.envelope.ledger != self._node.ledger:
            copied = copy_verdict(core.overlay.state(), entry.id)
            return copied.verdict if copied else self._verdict_in_log(entry)
        return self._verdict_in_log(entry)

    def _verdict_in_log(self, entry: Entry) -> Verdict:
        core = self._node.inner.core
        if core.home and (ordered := core.home.chain.verdict_of(entry)):
            ordered = outcome_of(core.home.chain.state, entry.id) or ordered
            if ordered.code != Rejection.CARRIED:
                return ordered  # the overlay forgets a refusal as soon as a block has it
        return core.overlay.verdict_of(entry)

    def county_verdict(self, entry: Entry, own: Verdict) -> Verdict | None:
        """The county's verdict where it overrules this ledger's ``own``; else ``None``."""
        core = self._node.inner.core
        if (
            not own.applied
            and (reported := core.kept_answers.verdict(entry.id))
            and reported[2].applied
        ):
            return None if own.code == Rejection.CARRIED else reported[2]
        if not core.watches:
            return None
        verdicts = core.county_verdicts
        return (verdicts.refusal if own.applied else verdicts.expected)(entry.id)

    def try_out(self, entry: Entry, layer: Layer) -> Verdict:
        """Execute a transaction that is in no log on ``layer``, as if it came now."""
        return self._node.inner.core.overlay.try_out(entry, layer)

    def written_state(self) -> Layer:
        """The state by the logs alone, without what this device holds back."""
        return self._node.inner.core.overlay.state()

    def order_marks(self) -> tuple[object, object, bool]:
        """For caches: a value that changes with the ledger or its rules, one that changes with each
        block, and whether no provisional transaction changes the state, is refused or waits.
        """
        overlay, home = self._node.inner.core.overlay, self._node.inner.core.home
        layer = overlay.state()
        heights = home and (home.durable_height, home.answered_height)
        is_settled = overlay.is_current and not (layer.writes or overlay.refused())
        return (overlay, home), (layer, heights), is_settled

    def is_doubtful(self, entry: Entry) -> bool:
        """Whether a transaction may have been written with a stolen device's key."""
        return self.anchoring.revocation_cutoffs.is_doubtful(entry)

    @property
    def gaps(self) -> EntryStubs:
        """The gaps in devices' logs on this node: transactions not yet received, or pruned."""
        return self._node.inner.core.gaps

    def final_next(self, log_key: LogKey) -> int:
        """The sequence number of the first transaction in a log that is not final here."""
        core = self._node.inner.core
        if log_key == COPIES_LOG_KEY:
            return core.component(CopyClient).final_count
        seq = core.home.chain.ordered_next(log_key) if core.home else 0
        with suppress(OutOfReach):  # what a county has moved away is long final
            # The newest blocks count only once they are on the disk.
            while seq and (last := core.logs.entry(log_key, seq - 1)):
                if self._node.final_height(last) is not None:
                    break
                seq -= 1
        return seq

    @property
    def is_stopped(self) -> bool:
        """Whether the node was closed."""
        return self._node.inner.shell.stopped.cancelled()

    def ordered_since(self, log_key: LogKey, start: int) -> dict[bytes, Entry]:
        """One device's transactions that are in this ledger's blocks, by id.

        ``log_key`` names the device's log, and ``start`` the first sequence number. If the device
        signed two different histories, only the one that the blocks contain is returned.
        """
        home = self._node.inner.core.home
        tip = home.chain.ordered_tip(log_key) if home is not None else None
        found = self._node.inner.core.logs.branch(log_key, start, *tip) if tip else None
        return {entry.id: entry for entry in found or ()}

    @property
    def manifest(self) -> bytes:
        """The network's manifest as its authority signed it."""
        return self._node.inner.core.identity.manifest_raw

    @property
    def local_ledger(self) -> LocalLedger | None:
        """The ledger that this node lives in, if it has one."""
        return self._node.inner.core.home

    @property
    def overlay(self) -> Overlay:
        """What is provisional, on top of that ledger's state."""
        return self._node.inner.core.overlay

    @property
    def is_placing(self) -> bool:
        """Whether a snapshot is being installed, so that the ledger's state cannot be read."""
        return self._node.inner.core.is_placing

    @property
    def trust(self) -> CredentialVerifier:
        """Judges credentials."""
        return self._node.inner.core.trust

    @property
    def so_far(self) -> Readable:
        """The last computed state, which may not include the newest transactions."""
        return self._node.inner.core.overlay.so_far

    @property
    def types(self) -> Registry:
        """Internal: the transaction types that this program knows, with their traits."""
        return self._node.inner.core.registry

    def kind_of(self, body: Wire) -> Kind[Any]:
        """The transaction type that has this body."""
        return self._node.inner.core.registry.of(body)

    def follows(self, body: Wire) -> Callable[[Any, Readable], Iterable[bytes]]:
        """The transactions that one with this body must be ordered after (``Kind.follows``)."""
        return self.kind_of(body).follows

    @property
    def files(self) -> AttachmentEngine:
        """Which attachments are here, and which are awaited."""
        engine = self._node.inner.core.component(AttachmentDriver).engine
        assert engine is not None  # a node that was opened has files
        return engine

    def announce_files(self, event: AttachmentEvent) -> None:
        """Notify the attachment store of a change to a file, without waiting."""
        self._node.inner.shell.put(AboutFiles(event))

    @property
    def settings(self) -> Config:
        """The node's settings, from ``p2pmed.toml``."""
        return self._node.inner.shell.config

    @property
    def scopes(self) -> Mapping[str, str]:
        """The qualification that each transaction type requires."""
        return self._node.inner.core.registry.scopes

    def kind(self, name: str, version: int) -> Kind[Any] | None:
        """A transaction type as this ledger's current rules define it, or ``None``."""
        home = self._node.inner.core.home
        rules = home.chain.rules if home else b""
        return kind_in_edition(self._node.inner.core.registry, rules, name, version)

    @property
    def machine(self) -> MedicalMachine:
        """The rules, for executing transactions on a ``Layer`` that is thrown away."""
        return self._node.inner.core.machine

    @property
    def chains(self) -> LedgerChains:
        """The certified blocks of each known ledger."""
        return self._node.inner.core.chains

    @property
    def villages(self) -> VillageBlocks:
        """Blocks of other meshes, with their transactions."""
        return self._node.inner.core.village_blocks

    @property
    def counties(self) -> Mapping[bytes, AnchorWatch]:
        """The known county ledgers, and how far each has been processed."""
        return self._node.inner.core.watches

    @property
    def anchoring(self) -> AnchorRounds:
        """What is written and believed about anchors."""
        return self._node.inner.core.component(AnchorRounds)

    @property
    def shared_logs(self) -> SharedLogs:
        """Which logs hold what was opened to another place."""
        return self._node.inner.core.component(SharedLogs)

    @property
    def sync_times(self) -> SyncTimes:
        """How far this node is in sync with its county."""
        return self._node.inner.core.component(SyncTimes)

    @property
    def anchor_proofs(self) -> AnchorProofServer:
        """The anchors that came with their proofs, in place of a county's blocks."""
        return self._node.inner.core.component(AnchorProofServer)

    shelf: Shelf
    """Where the files of attachments are."""

    @cached_property
    def days(self) -> ClinicDays:
        """Date conversions in the clinic's calendar, by this machine's clock and time zone."""
        return ClinicDays(self._node)

    @property
    def key(self) -> bytes:
        """This device's key."""
        return self._node.key

    def state(self) -> Readable:
        """The ledger's current state, including transactions that are not final yet."""
        return self._node.state()

    async def catch_up(self) -> None:
        """Bring the provisional state up to date in small steps, without blocking other tasks."""
        await self._node.catch_up()

    def now_ms(self) -> int:
        """The current time against which expiry is judged, in milliseconds since 1970."""
        return max(0, self.news_ms() or 0, self.clock.wall_ms())

    def news_ms(self) -> int | None:
        """The time of the newest block, in milliseconds since 1970; ``None`` without a ledger."""
        home = self._node.inner.core.home
        has_blocks = home and (home.chain.height or home.founding.genesis.predecessor)
        return home.chain.time_ms if home and has_blocks else None

    def neighbours_ms(self) -> int | None:
        """Most peers' time, if this machine's clock differs from it by more than a day."""
        return self._node.inner.core.component(GossipDriver).overruling_wall()

    def is_ledger_ahead(self) -> bool:
        """Whether the ledger is over a day ahead of the clock, and either could be the wrong one.

        The clock is, if it shows a time before the network was made or a neighbour agrees with
        the ledger.
        """
        core, ledger_ms = self._node.inner.core, self.news_ms() or 0
        return (
            core.trust.created_ms <= self.clock.wall_ms() < ledger_ms - DAY_MS
            and core.component(GossipDriver).latest_wall() < ledger_ms - DAY_MS
        )

    def unconfirmed_since_ms(self) -> int | None:
        """The last trusted time, if the clock has jumped weeks ahead and nobody has confirmed the
        date.
        """
        time = self._node.inner.core.ledgers.time
        return time.accepted_ms if time.leap_ms > REST_MS else None

    @property
    def has_peers(self) -> bool:
        """Whether any device is connected."""
        return bool(self._node.inner.core.links)

    def is_connected(self, device: bytes) -> bool:
        """Whether this node has a connection to a device."""
        return device in self._node.inner.core.links

    @property
    def decides_alone(self) -> bool:
        """Whether this device's ledger makes entries final without any other device."""
        return has_quorum(self._node, ())

    async def is_up_to_date(self, *, anyway: bool = False) -> bool:
        """Whether this device was not restored, or has caught up since; ``anyway`` says it has."""
        if self.disk.get(Space.LOCAL, RESTORED) is None:
            return True
        if not (anyway or has_caught_up(self._node.inner.core)):
            return False
        await self.catch_up()
        self.disk.stage(Space.LOCAL, RESTORED, None)
        await self.flush()
        return True

    @property
    def is_restoring(self) -> bool:
        """Whether this seat was restored, and has yet to take in what its database has."""
        if not (self.settings.database and self.settings.store):
            return False
        is_restored = self.disk.get(Space.LOCAL, RESTORED) is not None
        return is_restored and self.disk.get(Space.LOCAL, TAKEN_IN) != self.own_log.incarnation

    @property
    def lacks_keys(self) -> bool:
        """Whether ``lacks_key`` may be true of any transaction."""
        return self._node.inner.core.component(KeyBackfill).is_missing_any

    def lacks_key(self, entry: Entry) -> bool:
        """Whether a transaction is here without its key, though nobody erased it."""
        return self._node.inner.core.component(Erasures).lacks_key(entry)

    def own_accounts(self, *, backwards: bool = False) -> Sequence[Iterable[Entry]]:
        """The entries of this device's accounts logs, the oldest log first."""
        return accounts_logs(self.logs, self.key, backwards=backwards)

    @property
    def scope(self) -> SyncScope:
        """Which logs this device holds."""
        return self._node.inner.core.scope

    @property
    def syncs_by_need(self) -> bool:
        """Whether a county sends this village single entries of other places, and no whole logs."""
        return self._node.inner.core.by_need.is_on

    @property
    def needs_no_whole_logs(self) -> bool:
        """As ``syncs_by_need``, and also while its county's first list is still on the road."""
        core = self._node.inner.core
        return core.by_need.is_on or (core.by_need.is_possible and bool(core.watches))

    @property
    def entries_to_come(self) -> int:
        """How many entries peers hold of the logs that this node fetches, beyond what is here."""
        return self._node.inner.core.gossip.missing()

    def authors_to_come(self) -> list[bytes]:
        """The devices of which a peer holds entries that have not arrived here."""
        return [log_key.author for log_key in self._node.inner.core.gossip.missing_logs()]

    @property
    def wants(self) -> Wants:
        """The subjects that this place has asked its county for."""
        return self._node.inner.core.component(CopyKeeper).wants

    async def write_by_itself(self, drafts: Sequence[Draft]) -> None:
        """Write entries of the node's own, on no person's word; durable on return."""
        inner = self._node.inner

        def write(effects: StepEffects) -> None:
            inner.core.component(LogAdmission).write(effects, tuple(drafts))

        await inner.ask(lambda request: RunDriveStep(request, write))

    async def cite(self, topics: Sequence[bytes], entries: Sequence[bytes]) -> None:
        """Have the county send entries, and their later changes, to these topics' followers."""
        ids = list(dict.fromkeys(entries)) if self.knows(CITE, 1) else []
        for at, first in product(range(0, len(ids), TAKEN_MAX), range(0, len(topics), WANTED_MAX)):
            some = tuple(map(topic_of, topics[first : first + WANTED_MAX]))
            body = EntryCite(some, tuple(ids[at : at + TAKEN_MAX]))
            await self.write_by_itself([Draft(body=body)])

    def left_out(self, subject: bytes) -> int:
        """In how many logs a subject's copies show that an entry about it is missing."""
        return count_left_out(self._node.inner.core, subject)

    @cached_property
    def asking(self) -> CountyQuestions:
        """Asks the county about what comes from another place."""
        return CountyQuestions(self._node, self._node.submit_drafts)

    def listed_places(self) -> dict[str, Listed]:
        """At a village that holds its own part: the other places that its county lists."""
        rows = listed(self.state(), self.logs).items() if self.scope.limited else ()
        return {at: row for at, row in rows if row.keys and not place_covers(self.scope.place, at)}

    def places(self) -> set[str]:
        """Every place of a member that is known here, or that the county lists."""
        return {row.place for _, row in MEMBER_TABLE.scan(self.state())} | {*self.listed_places()}

    def peers_with(self, log: LogKey, count: int) -> list[bytes]:
        """The connected devices that have stored the first ``count`` entries of a log."""
        core = self._node.inner.core
        return [peer for peer in core.links if core.gossip.peer_next_seq(peer, log) >= count]

    def files_only_here(self) -> int:
        """How many attachments on this disk no other device is known to hold."""
        files = self.files
        return sum(
            each in files.wanted and not files.neighbours.having(each) for each in files.held
        )

    def files_of_updates(self) -> int:
        """How many attachments on this disk are packages of an update."""
        return sum(e in self.files.held for e, _ in rows_under(self.disk, Space.LOCAL, PROGRAM))

    def is_judged_elsewhere(self, device: bytes) -> bool:
        """Whether a device belongs to another mesh, whose ledger decides its transactions."""
        logs = self._node.inner.core.logs
        last = [
            logs.entry(log.key, log.next_seq - 1)
            for log in logs
            if log.key.author == device and log.next_seq
        ]
        if not last:  # only copies came of it
            return device != self.key and logs.copies.log_key.next_seq > 0
        core = self._node.inner.core
        elders = dict(core.ledgers.succession.elders(core.home.founding)) if core.home else {}
        here = b"", *self.chains.relatives(self._node.ledger or b""), *elders
        state = self._node.final_state()
        named = (entry.envelope.ledger for entry in last if entry is not None)
        return any(each not in here and continued_in(state, each) not in here for each in named)

    def find(self, entry_id: bytes) -> Entry | None:
        """A transaction by its id, or ``None`` if it is not here."""
        core = self._node.inner.core
        return core.logs.find_intact(entry_id) or core.kept_answers.find(entry_id)

    def is_in_logs(self, entry_id: bytes) -> bool:
        """Whether a transaction is stored for good, and not only kept as the county's answer."""
        return self.logs.has(entry_id)

    def body(self, entry: Entry) -> Wire | None:
        """The typed body of a transaction."""
        return self._node.body(entry)

    def receipt(self, entry_id: bytes) -> Receipt:
        """The ``Receipt`` that tracks a transaction stored on this node."""
        return self._node.receipt(entry_id)

    def verdict_status(self, entry: Entry) -> VerdictStatus:
        """Return whether this ledger applied a transaction, rejected it, or does not judge it."""
        verdict = self._node.receipt(entry.id).verdict
        # A village that holds only its part lacks what others' transactions refer to.
        missing = verdict.code == Rejection.REFERENCE_MISSING and self.scope.held
        if missing and self.is_judged_elsewhere(entry.author):
            return VerdictStatus.ELSEWHERE
        return verdict.status

    @property
    def network(self) -> bytes:
        """The network's id."""
        return self._node.network

    def knows(self, kind: str, version: int) -> bool:
        """Whether the ledger's current rules know a transaction type.

        A mesh that was not updated may not, and would refuse it permanently.
        """
        return self.kind(kind, version) is not None

    def must_know(self, bodies: Iterable[Wire]) -> None:
        """Raise ``Conflict`` if the ledger's rules lack a transaction type, and would refuse it
        permanently.
        """
        for body in {type(each): each for each in bodies}.values():
            kind = self._node.inner.core.registry.of(body)
            if not self.knows(kind.name, kind.version):
                raise Conflict(
                    say(
                        "not written: the mesh goes by older rules, which lack this kind of "
                        "entry: {0}",
                        self.titled(kind.name),
                    ),
                    hint=(
                        "update the program on every computer: `p2pmed mesh status` shows which "
                        "need it"
                    ),
                    code="older-rules",
                )

    async def submit(
        self, body: Wire, *, patient: bytes = b"", refs: Iterable[bytes] = ()
    ) -> Receipt:
        """Write a transaction; durable on return. Raises ``InvalidTransaction``."""
        return await self._node.submit(body, patient=patient, refs=tuple(refs))

    async def submit_all(
        self,
        bodies: Sequence[Wire],
        *,
        local: Callable[[int, bytes], tuple[bytes, bytes | None]] | None = None,
    ) -> list[Receipt]:
        """Write transactions that name no patient and follow nothing, many to a commit.

        ``local`` makes, of each one's position and id, a local row that is durable with it.
        """
        receipts: list[Receipt] = []

        def rows(ids: Sequence[bytes]) -> list[tuple[bytes, bytes | None]]:
            return [local(*each) for each in enumerate(ids, at) if local]

        for at in range(0, len(bodies), AT_ONCE):
            drafts = [Draft(body=each) for each in bodies[at : at + AT_ONCE]]
            receipts += await self._node.submit_drafts(drafts, local=rows if local else None)
            await self._node.catch_up()
        return receipts

    @property
    def clock(self) -> Clock:
        """This machine's clock."""
        return self._node.inner.world.clock

    @property
    def disk(self) -> Disk:
        """The node's database; rows in ``Space.LOCAL`` are never replicated."""
        return self._node.inner.world.disk

    @property
    def entropy(self) -> Entropy:
        """The source of randomness for keys and encryption."""
        return self._node.inner.world.entropy

    def readers_at(self, place: str) -> list[bytes]:
        """The X25519 public keys of a facility, or of its devices; empty if none is known here."""
        try:
            return list(_of_medicine(FACILITY_READERS)(self, place))
        except REQUEST_ERRORS:
            return []

    def reader(self, text: str) -> bytes:
        """Resolve a device's name, or a facility (``place:shan/mu``), to its encryption key."""
        if not text.startswith(FACILITY):
            return self._reader_called(text)
        found = list[bytes](_of_medicine(FACILITY_KEYS)(self, text.removeprefix(FACILITY)))
        if len(found) > 1:
            raise Invalid(
                "that facility has no key of its own yet",
                hint="its staff make one with `p2pmed patient facility`",
            )
        return found[0]

    def _reader_called(self, name: str) -> bytes:
        """Without a line no device can be fetched, but the county's list has the place's key."""
        try:
            return find_reader(self, name)
        except NotFound as error:
            is_listed = error.code == PLACE_NOT_HERE and not self.scope.counties()
            if not is_listed or len(self.readers_at(place := self.facility(name))) != 1:
                raise
        return self.reader(FACILITY + place)

    def facility(self, text: str) -> str:
        """Resolve a facility's path (``shan/mu``), or a device's name, to the facility's path."""
        return find_place(self._node.desk, text)

    def record(self, text: str, patient: bytes = b"") -> bytes:
        """Resolve the first digits of an id to a transaction; of ``patient``, if given."""
        if patient:
            raise no_medicine()
        return find_entry_id(self._node, text)

    async def person(self, file: str, passphrase: str) -> PersonKeys:
        """Open a person's key file. Raises ``Locked``, ``ConfigError``; ``OSError`` if missing."""
        return await self._node.sessions._device_staff.open_key_file(Path(file), passphrase)

    def discrepancies(self) -> list[dict[str, Any]]:
        """Unresolved conflicts between transactions: in this ledger, or reported by a county."""
        return list(self._node.discrepancies())

    def county_refusals(self) -> list[CountyRefusal]:
        """This facility's recent entries that count here and that the county has refused."""
        return county_refusals(self._node)

    def is_refused_by_county(self, entry_id: bytes) -> bool:
        """Whether the county has said that it refuses one of this facility's entries."""
        return self._node.inner.core.county_verdicts.refusal(entry_id) is not None

    def refused_by_county(self, entry_ids: Iterable[bytes]) -> set[bytes]:
        """Those of many entries for which ``is_refused_by_county`` holds."""
        return self._node.inner.core.county_verdicts.refused_among(entry_ids)

    def is_revived(self, entry_id: bytes) -> bool:
        """Whether the county counts an entry that it had refused at first."""
        return self.anchoring.is_revived(entry_id)

    def remedy_at_county(self, entry_id: bytes) -> str:
        """What to do about an entry of this facility that the county has refused; else empty."""
        verdict = self._node.inner.core.county_verdicts.refusal(entry_id)
        entry = self.find(entry_id)
        return remedy(self._node, entry, verdict.code) if verdict and entry else ""

    def is_taken_by_county(self, entry: Entry) -> bool:
        """Whether a county is known to count an entry; an anchor alone does not say so."""
        return self._node.inner.core.county_verdicts.is_taken(entry)

    def county_places(self) -> set[str]:
        """The places of the counties' validators, which have whatever their ledger has."""
        judges = self._node.inner.core.county_verdicts.judges()
        return {self.describe(each).place or "" for each in judges}

    def told_by_county(self) -> list[tuple[bytes, bytes, str]]:
        """Discrepancies that a county has reported: both transactions' ids, and the reason."""
        return self.anchoring.county_alarms()

    def report(
        self, code: str, says: str, do: str, *, check: str = "county", level: Level = "warn"
    ) -> None:
        """Show a warning on *Today* and in ``doctor``, until it is reported without words."""
        self._node.findings.report(
            code, NodeFinding(check, code, level, says, do) if says else None
        )

    def meaning(self, verdict: str) -> str:
        """Explain a refusal code in a sentence for people."""
        return self._node.meaning(verdict)

    def titled(self, kind: str) -> str:
        """A transaction type's name, which pages replace by its ``Kind.title``."""
        return self._node.inner.core.registry.titled(kind)

    by_size = staticmethod(in_thread_if_large)

    def one_at_a_time(self) -> AbstractAsyncContextManager[object]:
        """A new lock, for acts that check and then write: a second press waits for the first."""
        return asyncio.Lock()

    turn_takers: tuple[str, ...] = ()
    """The packages whose operations take turns."""

    @cached_property
    def turns(self) -> WriteLocks:
        """Internal: keeps other operations from between one's checks and its writes."""
        return WriteLocks()

    def turn_of(
        self, operation: DeclaredOperation, method: str, given: Mapping[str, Any], *, shared: bool
    ) -> AbstractAsyncContextManager[None]:
        """Internal: return the turn for a call of an operation that changes something."""
        return self.turns.turn()

    async def give_way(self) -> None:
        """Let other tasks run. The state may be another one afterwards."""
        await yield_to_loop()

    async def rows(self, table: Table[RowT], *parts: bytes) -> AsyncIterator[tuple[bytes, RowT]]:
        """As ``table.scan``, giving way meanwhile; a hash must follow ``parts`` in each key."""
        prefix = table.key(*parts)
        slices = [prefix + bytes([first]) for first in range(256)]
        # A scan fetches all its rows at once; a sample tells if the table is too long for that.
        is_long = sum(1 for each in slices[:4] for _ in self.state().scan(each)) > 16
        for each in slices if is_long else [prefix]:
            async for key, raw in self.paced(list(self.state().scan(each)), 200):
                yield key[len(prefix) :], table.read(raw)
            if is_long:
                await self.give_way()

    async def paced(self, items: Iterable[T], at_once: int = 500) -> AsyncIterator[T]:
        """The items, giving way after every ``at_once`` of them."""
        for number, item in enumerate(items, 1):
            yield item
            if not number % at_once:
                await self.give_way()

    async def reading(self, table: object, read: Callable[[Desk], T]) -> T:
        """Run ``read``, which only looks at the desk it gets: in a thread if ``table`` is long."""
        if len(table if isinstance(table, str) else repr(table)) < LONG_BYTES:
            return read(self)
        return await in_thread(
            read, OnLoop(self, through=("state", "days", "views", "disk", "library"))
        )

    def reads_records(self) -> bool:
        """Whether the current user's staff role may see diagnoses and results."""
        return has_role(self._node.sessions, CARE)

    def require(self, operation: str) -> None:
        """Raise ``Denied`` unless the current user's staff role may do this act."""
        require_role(self._node.sessions, allowed(operation, self._node.functions))

    def administers(self) -> bool:
        """Whether the current user is an administrator."""
        return has_role(self._node.sessions, ADMIN_ROLES)

    def handles_medicines(self) -> bool:
        """Whether the current user's staff role may see who got a medicine."""
        return has_role(self._node.sessions, STOCK_ROLES)

    def is_invited(self, device: bytes) -> bool:
        """Whether a device enrolled itself by an invitation, so that its place proves nothing."""
        return is_invited(self.logs, device)

    def staff(self) -> dict[bytes, str]:
        """Names of this device's staff, by the person's key."""
        return {file.person: file.name for file in self._node.sessions._staff()}

    def device(self, text: str) -> bytes:
        """Resolve typed text to one device's key."""
        return find_device(self._node.desk, text)

    def adopted(self) -> Mapping[str, Adoptee]:
        """The facilities of this county's adopted villages, by places like ``shan/adopted/mu``."""
        return ChainMap(*self._node.inner.adoptions.facilities.values())

    def clinic_name(self, device: bytes = b"") -> str:
        """The name that heads the papers of a device's facility: that of its first laptop."""
        state, device = self._node.state(), device or self._node.key
        firsts = (each for each in sponsors(state, device) if len(sponsors(state, each)) == 1)
        return self.describe(min(firsts, default=device)).name or ""

    def last_written_ms(self, device: bytes) -> int:
        """When a device wrote the last of its transactions that are here; 0 if none is."""
        return last_entry_times(self._node.state(), self._node.desk.logs, self.disk, device)[0]

    def describe(self, device: bytes) -> Device:
        """The name and place of the device with this key."""
        if known := member(self._node.state(), device):
            return Device(device, known.name, known.place)
        place = next((at for at, each in self.adopted().items() if each.device == device), None)
        return Device(device, place, place) if device else Device(device, None, None)

    def prover(self) -> Any:
        """The object that builds proofs that a transaction is in the ledger."""
        return load(PROVER)(self._node)

    async def retirements(self) -> tuple[SignedRootStatement, ...]:
        """The root keys of the network that have been retired, as recorded in this node's state."""
        from p2pmed.node.admin.known_roots import known_retirements

        return await known_retirements(self._node)

    async def file(self, path: str, limit: int) -> bytes:
        """Read a file on the node's machine, of at most ``limit`` bytes. Raises ``ConfigError``."""
        return await asyncio.to_thread(_file, given_path(path), limit)

    @cached_property
    def library(self) -> Library:
        """The node's store of code systems, value sets, concept maps and forms."""
        opened: Library = _of_medicine(LIBRARY)(self._node.sessions.folder)
        return opened

    def close(self) -> None:
        """Close the file of code systems and forms, if it was opened."""
        if "library" in vars(self):
            self.library.close()

    # --- patients: ``Desk`` says what each does -----------------------------------------------

    def ring(self, patient: bytes) -> Any:
        raise no_medicine()

    def secrets(self) -> Mapping[bytes, BoxSecret]:
        raise no_medicine()

    async def patient(self, text: str) -> bytes:
        raise no_medicine()

    async def hand(self, card: str, pin: str) -> Any:
        raise no_medicine()

    async def fetch_ward(self, card: Any, text: str) -> None:
        raise no_medicine()

    @property
    def views(self) -> Views:
        raise no_medicine()

    async def submit_fact(self, fact: Clinical | OwnRecord, patient: bytes) -> Receipt:
        """Seal a clinical fact and write it. ``patient`` counts for an application's own type."""
        raise no_medicine()

    def check_subject(self, subject: bytes) -> None:
        """Raise unless a transaction may be about ``subject``."""
        raise no_medicine()

    async def before_writing(self, drafts: Sequence[Draft]) -> None:
        """Write what this ledger needs first to accept ``drafts``."""

    def subject_refs(self, subject: bytes, *, so_far: bool = False) -> Sequence[bytes] | None:
        """What all transactions about ``subject`` follow; ``None`` if ``so_far`` cannot tell."""
        return ()

    def watching(self, opened: Callable[[bytes], None]) -> AbstractContextManager[None]:
        """A block in which ``opened`` is told each subject whose records are read."""
        return nullcontext()

    def rights(self, subject: bytes) -> Iterable[bytes]:
        """Ids of the grants by which this device reads ``subject`` now. Raises ``Locked``."""
        return ()

    def is_closed(self, entry: Entry, subjects: set[bytes]) -> bool:
        """Whether a transaction about one of ``subjects`` has been closed to this device."""
        return False

    def find_held_back(self, entry_id: bytes) -> Entry | None:
        """A transaction that ``state`` reflects, and that still waits on this device."""
        return self.held_back.find(entry_id)

    def refuse_erased(self, patient: bytes) -> None:
        """Raises ``Denied`` if all of this patient was erased."""

    async def check_public_texts(self, written: Iterable[tuple[bytes, Wire]]) -> None:
        """Raise ``Invalid`` if unencrypted text would reveal a patient's confidential data."""

    def refuse_anothers(self, argument: str, record: bytes, patient: bytes) -> None:
        """Raise ``InvalidArgument`` if ``record`` belongs to a patient other than ``patient``."""

    def refuse_unknown(self, patient: bytes) -> None:
        """Raise ``NotFound`` if nobody has this pseudonym, as far as this device can tell."""

    async def awaited(self) -> Sequence[Incomplete]:
        """Find what this device still waits for, which any list of patients may therefore lack."""
        return ()

    def awaited_now(self) -> Sequence[Incomplete]:
        """As ``awaited``, without yielding to other tasks."""
        return ()

    def noting(
        self, operation: DeclaredOperation | None, call: OperationCall
    ) -> AbstractContextManager[None]:
        """Return a context manager that adds warnings to an operation's or a request's result."""
        return nullcontext()

    async def prepare_preview(self, patient: bytes) -> None:
        """Load a patient's confidential terms, so that a form can flag text that uses them.

        The preview itself is synchronous.
        """


def _of_medicine(name: str) -> Any:
    """A part of the medical package, loaded at its first use; refused if that is not installed."""
    if not is_medicine_installed():
        raise no_medicine()
    return load(name)


def _file(path: Path, limit: int) -> bytes:
    try:
        with path.open("rb") as file:
            content = file.read(limit + 1)
    except OSError as error:
        raise ConfigError(say("{0} cannot be read: {1}", path, error.strerror)) from None
    if len(content) > limit:
        raise ConfigError(say("{0} has more than {1} bytes", path, limit))
    return content
