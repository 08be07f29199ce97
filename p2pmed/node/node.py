"""A running node, as an embedding program sees it.

``open_node`` gives a ``Node``; leaving its block closes everything. Every coroutine may be
cancelled: a cancelled ``submit`` may or may not have been written (its outcome is unknown to the
caller and known to the disk), and the node is never between two states.
"""

from __future__ import annotations

import asyncio
import warnings
from collections import deque
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Coroutine,
    Iterable,
    Sequence,
)
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import cached_property, partial
from operator import attrgetter
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, TypeVar, cast

from p2pmed.aio.receipts import FinalPlace, Receipt
from p2pmed.aio.turns import give_way
from p2pmed.discovery.events import Source
from p2pmed.discovery.records import format_address, parse_address
from p2pmed.errors import (
    ConfigError,
    InvalidTransaction,
    LocalProtocolError,
    P2pmedError,
)
from p2pmed.exports import loading
from p2pmed.functions.function import Function
from p2pmed.functions.references import references
from p2pmed.functions.upkeep import Upkeep
from p2pmed.identity.keys import DeviceKeys, short_id
from p2pmed.kinds.fields import check_fields, check_types
from p2pmed.kinds.registry import Kind
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.genesis import Genesis
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.discrepancies import discrepancy_id, is_decided, open_discrepancies
from p2pmed.mesh.membership import member
from p2pmed.node.access.sessions import Sessions
from p2pmed.node.access.tokens import naming_program
from p2pmed.node.admin.findings import Findings
from p2pmed.node.admin.known_roots import keep_retirements
from p2pmed.node.admin.neighbours import Neighbours
from p2pmed.node.applications import check_timeline_types, checked, contained, log_failure
from p2pmed.node.assembling import Parts, assembled, choose_medicine, database_chores, store_chores
from p2pmed.node.core import events as node_events
from p2pmed.node.core.barriers import Unconfirmed
from p2pmed.node.desk import NodeDesk
from p2pmed.node.functions import (
    ENGINE,
    OWN,
    SHARED,
    all_functions,
    functions,
    installed_functions,
    no_medicine,
    not_offered,
)
from p2pmed.node.home.config import DEFAULT_PORT, Config
from p2pmed.node.home.daily_backup import keep_backing_up
from p2pmed.node.home.earlier_logs import former_logs
from p2pmed.node.home.repair import MARK
from p2pmed.node.home.retention import keep_pruning
from p2pmed.node.home.setup import load_keys
from p2pmed.node.inner import Inner
from p2pmed.node.kept_state import keep_state
from p2pmed.node.long_submissions import Submissions
from p2pmed.node.news import Happening
from p2pmed.node.progress import progress_text
from p2pmed.node.repeats import noting
from p2pmed.node.service_types import MedicalServices
from p2pmed.sentences import say
from p2pmed.storage.home import open_home
from p2pmed.sync.attachments.events import AttachmentEvent
from p2pmed.sync.bundle import OrderFrame, StateFrame
from p2pmed.sync.founding import Propose
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.care.pathways.service import Pathways
    from p2pmed.medical.exchange.epcis.service import Epcis
    from p2pmed.medical.exchange.fhir_files.exchange import Exports, Imports
    from p2pmed.medical.exchange.resources.index import Index
    from p2pmed.medical.record.access.opening import Opener
    from p2pmed.medical.record.access.people import People
    from p2pmed.medical.record.access.reader import Reader
    from p2pmed.medical.record.typed import Clinical
    from p2pmed.mesh.own_machine import Machine
    from p2pmed.node.access.pages import Pages
    from p2pmed.node.access.tokens import Tokens
    from p2pmed.node.admin.clocks import Clocks
    from p2pmed.node.admin.meshes import Meshes
    from p2pmed.node.core.replica import Replica
    from p2pmed.node.home.updates.service import Updates
    from p2pmed.node.joining.allowance import Allowance
    from p2pmed.node.joining.topics import Topic
    from p2pmed.node.laptops.service import Laptops
    from p2pmed.node.proofs.evidence import Evidence
    from p2pmed.node.shell import Shell
    from p2pmed.storage.shelf import Shelf
    from p2pmed.world import World

__all__ = ["Happening", "Node", "open_node"]

M = TypeVar("M", bound="Machine[Any]")

MOVED = ("replica", "shell", "waiters", "world")
"""Attributes of version 0.1.0 that are now on ``node.inner``; they still work, and warn."""
PARTS = ("arrivals", "ask_files", "context_of", "events", "functions", "resources", "root_news")
"""What a built-in function may name in its ``needs``, beside services."""
RESTS_S = 0.01
"""Between looks at a ledger that executes what was imported."""
SUBMIT_MAX = 4_096
"""Transactions in one submission: a patient's whole life, sent as one FHIR transaction."""


CATCH_UP_ENTRIES = 32
"""Transactions applied before other tasks get their turn: a few milliseconds."""


BARRIER_TRY_S = 5
"""One question to the engine; engines answer sooner, so nothing is heard only when one is gone."""


class _TryAgain(Exception):
    """Nothing was heard of a question."""


class Node(MedicalServices):
    """One node of a network; made by ``open_node``."""

    last_status: dict[str, Any] | None = None
    """What ``status`` said when the node was closed."""
    functions: tuple[Function, ...] = ()
    """Functions of applications, beside those of p2pmed."""
    on_close: Callable[[], Awaitable[None]] | None = None

    # Services about the node itself: each is built from its ``Function``, and named here
    # for type checkers.
    evidence: Evidence
    exports: Exports
    imports: Imports
    laptops: Laptops
    mesh: Meshes
    clock: Clocks
    opener: Opener
    pages: Pages
    reader: Reader
    people: People
    tokens: Tokens
    updates: Updates

    def __init__(
        self,
        shell_of: Callable[[Node], Shell],
        *,
        replica: Replica,
        world: World,
        shelf: Shelf,
        functions: tuple[Function, ...] = (),
        sessions_of: Callable[[Node], Sessions] = Sessions,
        medicine: bool = True,
    ) -> None:
        self.has_medicine = medicine
        """Whether it has the medical types and services."""
        self.desk = NodeDesk(self)
        self.inner = inner = Inner(self, shell_of, replica, world)
        self._submissions = Submissions(inner)
        self.desk.shelf = shelf
        self.functions = functions
        self._built_in = {each.attribute: each for each in all_functions(medicine=medicine)}
        declared = (*self._built_in.values(), *self.functions)
        self._declared = {name: each for each in declared for name in each.attributes}
        self._services: dict[Function, Any] = {}
        self._machines: dict[type, object] = {}
        self.sessions = sessions_of(self)
        self.neighbours = Neighbours(self)
        self.findings = Findings(self)
        if medicine:
            from p2pmed.medical.runtime.arrivals import Arrivals
            from p2pmed.medical.runtime.views.service import Views

            for part in SHARED:
                setattr(self, part.attribute, part.load()(self.context_of(part)))
            self.views = Views(self)
            self.arrivals = Arrivals(self)
        self.root_news = Upkeep(self, "roots.retire")
        for function in self._built_in.values():
            if medicine and not function.on_demand:
                self._service_of(function)
        check_timeline_types(functions, {kind.name for kind in replica.registry}.__contains__)
        inner.news.stored = (
            *self._hooks("hears", self._built_in.values()),
            *map(contained, self._hooks("hears", functions)),
            self.root_news.heard,
        )

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            if name in MOVED:
                text = f"node.{name} is p2pmed's own, and may change: node.inner.{name}"
                warnings.warn(text, DeprecationWarning, stacklevel=2)
                return getattr(self.inner, name)
            built_in = vars(self).get("_built_in", {}).values()
            function = next((each for each in built_in if name in each.attributes), None)
            if function is None or name not in ATTRIBUTES:
                without = "" if vars(self).get("has_medicine", True) else " without medicine"
                raise AttributeError(
                    f"{type(self).__name__!r} object{without} has no attribute {name!r}"
                )
            return self._service_of(function)

    def _service_of(self, function: Function) -> Any:
        """A function's service, built once. Those that ``Node`` declares become attributes."""
        name = function.attribute
        is_attribute = name in ATTRIBUTES and self._built_in.get(name) is function
        built: dict[Any, Any] = vars(self) if is_attribute else self._services
        key = name if is_attribute else function
        if key not in built:
            given = function.needs if function.context == "desk" else ()
            needed = {each: self._needed(function, each) for each in given}
            built[key] = function.load()(self.context_of(function), **needed)
            built |= dict.fromkeys(function.aliases if is_attribute else (), built[key])
        return built[key]

    def context_of(self, function: Function) -> Any:
        """Internal: the context that a function's service and hooks get instead of the node."""
        from p2pmed.node.contexts import context_class

        if function.context == "desk":
            return self.desk
        return context_class(function.context)(self, function, partial(self._needed, function))

    def _needed(self, function: Function, attribute: str) -> Any:
        # An application that has taken a built-in's name must not be given to built-in services.
        own = () if function in self.functions else self._built_in.values()
        needed = self._declared.get(attribute)
        if needed in self.functions:
            needed = next((each for each in own if attribute in each.attributes), needed)
        if needed is not None:
            return self._service_of(needed)
        if attribute in (*PARTS, "reader") and function not in self.functions:
            return getattr(self, attribute)
        raise ConfigError(
            say("no function has a service called {0}", repr(attribute)), hint=function.service
        )

    def _hooks(self, hook: str, functions: Iterable[Function]) -> list[Any]:
        """The methods that ``functions`` name for one hook."""
        return [
            attrgetter(method)(self._service_of(function))
            for function in functions
            for method in getattr(function, hook)
        ]

    def __repr__(self) -> str:
        return f"<Node {self.key.hex()[:12]}>"

    async def close(self) -> None:
        """Close a node that ``p2pmed.connect`` opened; harmless when repeated.

        Raises ``LocalProtocolError`` for one that ``open_node`` opened: leaving its block does it.
        """
        if self.on_close is None:
            raise LocalProtocolError("this node closes when its `async with` block ends")
        await self.on_close()

    async def ended(self, *, at_halt: bool | None = None) -> None:
        """Wait until the node is closed. Raises what stopped it, if it stopped by itself.

        With ``at_halt`` it raises ``LocalProtocolError`` as soon as the ledger halts. That is the
        default under ``join``, but not under ``open_node``: a halted clinic goes on recording.
        """
        await self.inner.ended(at_halt)

    @property
    def alarms(self) -> deque[node_events.Alarm]:
        """The latest alarms, the newest last."""
        return self.inner.news.alarms

    def on_notice(self, notice: node_events.Notice) -> None:
        """Internal: the I/O driver reports an event of the core to the services."""
        self.inner.news.on_notice(notice)

    def on_reply(self, reply: node_events.Reply) -> None:
        """Internal: the I/O driver delivers the reply to a command."""
        self.inner.on_reply(reply)

    def on_renewed(self, replica: Replica, waiting: Collection[int]) -> None:
        """Internal: the I/O driver reports that the core was restarted from the disk."""
        self.inner.on_renewed(replica, waiting)

    def on_stopped(self, error: BaseException) -> None:
        """Internal: fail everything that waits for the node, which has stopped."""
        self.inner.on_stopped(error)

    # --- who ----------------------------------------------------------------------------------

    @property
    def key(self) -> bytes:
        """The device key (32 bytes)."""
        return self.inner.replica.me

    @property
    def network(self) -> bytes:
        """The network's id (32 bytes)."""
        return self.inner.replica.identity.network

    @property
    def is_practice(self) -> bool:
        """Whether this is a practice network, in which no patient is real."""
        return self.inner.replica.identity.manifest.is_practice

    @property
    def keys(self) -> DeviceKeys:
        """The device's secret keys, which must never leave the process."""
        return self.inner.replica.identity.keys

    @property
    def port(self) -> int:
        """The port peers connect to."""
        return self.inner.shell.port

    @property
    def ledger(self) -> bytes | None:
        """The id of the ledger that this node belongs to, or ``None`` while there is none."""
        return self.inner.replica.home.ledger if self.inner.replica.home else None

    # --- writing ------------------------------------------------------------------------------

    async def submit(
        self,
        body: Wire | Clinical,
        *,
        patient: bytes = b"",
        refs: Sequence[bytes] = (),
        actor: bytes = b"",
    ) -> Receipt:
        """Write one transaction; returns when it is durable on this disk.

        ``body`` is a registered body (``Dispense``, ``Recall``, your own), or a clinical fact
        (``Encounter``, ``Observation``...), which is sealed for its patient. ``patient`` is the
        pseudonym it is about (16 bytes); ``actor`` is the staff member's key. The dependencies that
        its type declares (``Kind.follows``) are added automatically; ``refs`` are further
        transactions that it must be ordered after. Raises ``InvalidTransaction``, ``ConfigError``
        or ``DiskFull`` (nothing was written; with its last reserve a full disk takes revocations
        only), ``StorageError`` (the disk failed; the node stops). Cancelled: the outcome is
        unknown.
        """
        if not self.has_medicine and (patient or hasattr(body, "to_fhir")):
            raise no_medicine()
        if not isinstance(body, Wire):
            if not hasattr(body, "to_fhir"):
                raise InvalidTransaction(
                    say(
                        "expected a transaction or a clinical fact, not a {0}", type(body).__name__
                    ),
                    hint="such as Encounter(patient=..., period_start=...); FHIR as bytes goes to "
                    "node.patients.add",
                )
            # The program that made it answers for its dates; ``patients.add`` asks about them.
            return await self.patients.add(body, clock_behind=True)
        if patient:
            from p2pmed.medical.record.typed_fields import check_patient

            check_patient(patient, "patient")
        await self.desk.held_back.make_way(body, patient)
        refs = await references(self, body, patient, refs)
        draft = Draft(body=body, subject=patient, refs=tuple(refs), actor=actor)
        return (await self.submit_drafts([draft]))[0]

    async def submit_drafts(
        self, drafts: Sequence[Draft], *, local: node_events.LocalRows | None = None
    ) -> list[Receipt]:
        """Write several transactions in order, all or none; durable on return.

        ``local`` makes, from their ids, rows of ``Space.LOCAL`` that are durable with them. Raises
        ``InvalidTransaction`` if a field of the last is invalid, or the fields of any contradict
        each other: it would stay in the ledger as malformed permanently.
        """
        if not 0 < len(drafts) <= SUBMIT_MAX:
            raise LocalProtocolError(
                say("{0} transactions where 1 to {1} can be", len(drafts), SUBMIT_MAX)
            )
        last = drafts[-1].body  # what somebody says; those before it are its parts
        said = last if isinstance(last, Wire) else last([bytes(32)] * (len(drafts) - 1))
        check_types(said)
        bodies = [*(each.body for each in drafts if isinstance(each.body, Wire)), said]
        self.desk.must_know(bodies)
        self.desk.must_name_no_secret(bodies)
        for draft in drafts[:-1]:
            if isinstance(draft.body, Wire):
                check_fields(draft.body)
        signed = tuple(self._signed(draft) for draft in drafts)
        local = noting(self, signed, local)
        if self.sessions.is_attended:  # background work is no program's reading
            local = naming_program(signed, local)
        reply = await self._submissions.submit(signed, local)
        if self.has_medicine:
            self.tokens.note_written(entry.id for entry in reply.entries)
        return [Receipt(self, entry) for entry in reply.entries]

    def _signed(self, draft: Draft) -> Draft:
        """``draft`` as an act of whoever is at the device, unless it names somebody."""
        actor = draft.actor or self.sessions.actor
        return draft if draft.actor == actor else replace(draft, actor=actor)

    async def ask_files(self, make: Callable[[int], AttachmentEvent]) -> None:
        """Internal: send a command to the attachment store, and wait until it is done."""
        await self.inner.ask(lambda request: node_events.AboutFiles(make(request)))

    @cached_property
    def epcis(self) -> Epcis:  # type: ignore[override]
        """The service for supply chain events (GS1 EPCIS); loaded on first use."""
        return cast("Epcis", self._service_of(self._built_in["epcis"]))

    @cached_property
    def pathways(self) -> Pathways:  # type: ignore[override]
        """The service for care pathways; loaded on first use."""
        return cast("Pathways", self._service_of(self._built_in["pathways"]))

    @cached_property
    def resources(self) -> Index:
        """The FHIR search index over all records that this node can read; created on first use."""
        from p2pmed.medical.exchange.resources.index import Index

        return Index(self)

    def service(self, attribute: str) -> Any:
        """The service of a function by its name; that of an application's own function too.

        Raises ``ConfigError`` if there is none, or this place does not offer it.
        """
        function = self._declared.get(attribute)
        if function is None:
            found = getattr(self, attribute, None)
            named = [each for each in self._declared.values() if each.name == attribute]
            if found is None and len(set(named)) == 1:  # by its command's name
                return self.service(named[0].attribute)
            if found is None:
                raise ConfigError(say("no function has a service called {0}", repr(attribute)))
            return found
        if function not in self.functions and not self._is_offered(function):
            raise not_offered(function.name)
        return self._service_of(function)

    def offered(self) -> tuple[Function, ...]:
        """The functions available over HTTP and on pages: those for this facility's roles, those
        that its settings name, and those of applications.
        """
        own = (
            functions() if self.has_medicine else (each for each in OWN if each.attribute in ENGINE)
        )
        return (*filter(self._is_offered, own), *self.functions)

    def _is_offered(self, function: Function) -> bool:
        replica = self.inner.replica
        own = replica.trust.opener(replica.identity.chain, self.key)
        return function.is_offered(own.roles if own else (), self.inner.shell.config.functions)

    # --- topics and state machines ------------------------------------------------------------

    @cached_property
    def _allowance(self) -> Allowance:
        from p2pmed.node.joining.allowance import Allowance

        return Allowance(self)

    def topic(self, name: str) -> Topic:
        """A durable stream of messages. Raises ``ConfigError`` if this node has no topics."""
        from p2pmed.node.joining.topics import Topic

        return Topic(self, name, self._allowance)

    def machine(self, machine: type[M]) -> M:
        """The replicated state machine of this class, whose commands are awaited.

        A command returns its result once it is final, and waits while there is no quorum. A
        cancelled one may still be run later. Raises ``ConfigError`` if the class is not registered.
        """
        from p2pmed.node.joining.machines import bind

        if machine not in self._machines:
            self._machines[machine] = bind(self, machine, self._allowance)
        return cast("M", self._machines[machine])

    async def close_invitation(self) -> Receipt:
        """Close this node's invitation, so that nobody else can join with it; members stay.

        Raises ``ConfigError`` if it has no open invitation.
        """
        from p2pmed.node.joining.invitations import closed, closing

        home = self.sessions.folder
        receipt = await self.submit(closing(home))
        closed(home)
        return receipt

    # --- meshes and ledgers -------------------------------------------------------------------

    async def found_mesh(
        self,
        members: Iterable[bytes] = (),
        *,
        engine: Literal["bft", "raft"] = "bft",
        liars: int | None = None,
        name: str = "mesh",
        patience_s: int = 10,
        successor: bool = False,
    ) -> bytes:
        """Create a ledger with the connected devices ``members``, or alone; returns its id.

        The others sign by their policy (``mesh.auto``) or by their operator's approval
        (``accept_mesh``), for which ``patience_s`` leaves time. With ``successor`` it replaces this
        node's ledger, whose quorum is permanently lost: everybody needs an operator's approval, and
        what it spends stays provisional until a county anchors it. Raises ``LocalProtocolError`` if
        somebody is not connected or does not sign in time.
        """
        propose = Propose(
            members=tuple(members),
            engine=engine,
            liars=liars,
            name=name,
            patience_ms=patience_s * 1_000,
            successor=successor,
        )
        founded = await self.inner.ask(lambda request: node_events.FoundMesh(request, propose))
        return founded.ledger

    def mesh_offers(self) -> list[tuple[bytes, Genesis]]:
        """Unanswered invitations to found a ledger: the proposer's key and the genesis of each."""
        return self.inner.replica.formation.offers()

    async def accept_mesh(self, proposer: bytes) -> bytes:
        """Accept the invitation of ``proposer`` (a device key) to found a ledger; returns the
        ledger's id.

        Raises ``LocalProtocolError`` if no such offer is open, or not all of them sign in time.
        """
        founded = await self.inner.ask(lambda request: node_events.AcceptOffer(request, proposer))
        return founded.ledger

    async def follow(self, ledger: bytes) -> None:
        """Make a known ledger this node's own, as an observer that does not vote."""
        await self.inner.ask(lambda request: node_events.FollowLedger(request, ledger))

    async def import_entries(self, entries: Sequence[bytes]) -> int:
        """Import transactions read from a file, durably; returns how many were new."""
        given = tuple(entries)
        reply = await self.inner.ask(lambda request: node_events.ImportEntries(request, given))
        return reply.count

    async def import_chain(self, ledger: bytes, founding: bytes, blocks: Sequence[bytes]) -> int:
        """Import certified blocks that were read from a file; returns how many were new."""
        inner = self.inner
        before = inner.replica.chains.height(ledger)
        await self.inner.ask(
            lambda request: node_events.ImportChain(request, ledger, founding, tuple(blocks))
        )
        while (home := inner.replica.home) and home.rests and not inner.shell.stopped.done():  # noqa: ASYNC110
            await asyncio.sleep(RESTS_S)  # a long past is executed a part at a time
        return inner.replica.chains.height(ledger) - before

    async def import_state(
        self, frames: Sequence[StateFrame | OrderFrame], *, needed: bool = False
    ) -> int:
        """Import parts of a ledger's state snapshot from a file; pass none at its end.

        Returns how many must be imported again.

        Set ``needed`` if the transactions of its blocks cannot be obtained in any other way. Raises
        ``CredentialError`` or ``DecodeError`` if it is not the state that the ledger certified.
        """
        reply = await self.inner.ask(
            lambda request: node_events.ImportState(request, tuple(frames), needed)
        )
        inner = self.inner
        while inner.replica.snapshots.is_placing or ((home := inner.replica.home) and home.rests):
            inner.refuse_if_stopped()
            await asyncio.sleep(RESTS_S)
        return reply.count

    async def resume_voting(self) -> None:
        """Let a node that was restored from a backup vote again.

        A restored node has forgotten what it signed after the backup was made; voting again too
        early can fork a ledger. Call it only when no other copy of this data folder runs and the
        ledger has caught up with its peers. It has no effect on a node whose voting is not
        suspended.
        """
        await self.inner.ask(node_events.ResumeVoting)

    async def prune(self, *, dry: bool = False) -> tuple[int, int]:
        """Delete transactions older than the ``retention`` setting from this disk; returns their
        number and bytes.

        This node keeps the ids, and the setting's ``keepers`` keep copies. With ``dry`` nothing is
        deleted, and the result is an estimate. If the call is cancelled, pruning continues. Raises
        ``LocalProtocolError`` if there is no ledger, or a pass is under way.
        """
        rules = self.inner.shell.config.retention
        reply = await self.inner.ask(
            lambda request: node_events.Prune(request, rules.days, rules.keepers, dry)
        )
        return reply.count, reply.size

    async def read_barrier(self, *, timeout: float = 10.0) -> int:  # noqa: ASYNC109
        """Wait until ``state`` and ``final_state`` are linearizable; the height reached.

        What they show then includes everything that any node called final before this was called: a
        majority of the validators confirmed it, whatever their clocks say. For a decision that must
        not rest on yesterday's state (is this pack spent?); reading alone needs no barrier. Raises
        ``TimeoutError`` after ``timeout`` seconds without a quorum in reach, and
        ``LocalProtocolError`` if this node has no ledger or is not one of its validators. May be
        cancelled at any time. ``spec/raft.md``, section 9.
        """
        async with asyncio.timeout(timeout):
            while True:
                with suppress(Unconfirmed, _TryAgain):
                    return await self._confirmed_height()

    async def _confirmed_height(self) -> int:
        """One try: a new epoch or a restored voice forgets its readers."""
        try:
            async with asyncio.timeout(BARRIER_TRY_S):
                return (await self.inner.ask(node_events.ReadBarrier)).count
        except TimeoutError:
            raise _TryAgain from None

    def dial(self, address: str) -> None:
        """Try to reach a peer at ``host:port``, and after every start until it is forgotten.

        Without a port it is p2pmed's usual one. Raises ``ConfigError`` for what names no host.
        """
        self.inner.refuse_if_stopped()
        address = format_address(*parse_address(address, default_port=DEFAULT_PORT))
        self.inner.shell.addresses.keep(address)
        self.inner.shell.hint(address, Source.TYPED)

    # --- reading ------------------------------------------------------------------------------

    def state(self) -> Readable:
        """The ledger's current state, including transactions that are not final yet."""
        return self.desk.held_back.over(self.inner.replica.overlay.state())

    async def catch_up(self) -> None:
        """Bring the provisional state up to date in small steps, so that ``state`` does not block.

        Worth calling after many transactions came at once. May be cancelled at any time.
        """
        while self.inner.replica.overlay.approach(CATCH_UP_ENTRIES):
            await give_way()

    def final_state(self) -> Readable:
        """The state with final transactions only; empty while the node has no ledger."""
        home = self.inner.replica.home
        return home.chain.state if home else self.inner.replica.empty

    def body(self, entry: Entry) -> Wire | None:
        """The typed body of a transaction; ``None`` if its type is not known here."""
        return self.inner.replica.registry.body(entry)

    def meaning(self, verdict: str) -> str:
        """Explain a refusal code in a sentence for people; empty for ``applied``."""
        return self.inner.replica.registry.meaning(verdict)

    def find(self, entry_id: bytes) -> Entry | None:
        """A transaction by its id, or ``None`` if it is not here."""
        return self.inner.replica.logs.find(entry_id)

    def urgent(self) -> list[Entry]:
        """Urgent transactions that were delivered early, before their author's preceding ones.

        They are not yet verified against the author's log, and have no receipt and no verdict.
        ``find`` returns each once that log has arrived.
        """
        return self.inner.replica.admission.urgent.ahead

    def receipt(self, entry_id: bytes) -> Receipt:
        """The receipt of any transaction that is here. Raises ``LocalProtocolError`` if not."""
        entry = self.find(entry_id)
        if entry is None:
            raise LocalProtocolError("no such transaction is here")
        return Receipt(self, entry)

    def final_place(self, entry: Entry) -> FinalPlace | None:
        """The ledger, block and verdict with which a transaction became final, or ``None``.

        The ledger is this node's own, or a former one for which the transaction was written.
        """
        place = self.inner.replica.ledgers.moving.final_place(entry, self.final_height(entry))
        return FinalPlace(*place) if place else None

    def final_height(self, entry: Entry) -> int | None:
        """The block height at which a transaction became final, or ``None``; cheaper than
        ``final_place``.
        """
        home = self.inner.replica.home
        height = home.chain.height_of(entry) if home else None
        if home is None or height is None or height > home.durable_height:
            return None
        succeeds, anchoring = home.founding.genesis.predecessor, self.inner.replica.anchoring
        if succeeds and not anchoring.is_cosigned(entry):
            return None  # what a successor spends stays provisional until a county has seen it
        return height

    def is_anchored(self, entry: Entry) -> bool:
        """Whether a county's certified ledger includes a transaction."""
        return self.inner.replica.is_anchored(entry)

    def discrepancies(self) -> list[dict[str, Any]]:
        """Unresolved conflicts between transactions: in this ledger, or reported by a county."""
        found = {
            (row.first, row.second): {
                "reason": row.reason,
                "first": row.first.hex(),
                "second": row.second.hex(),
                "told_by": "ledger",
            }
            for row in open_discrepancies(self.state())
        }
        state = self.state()
        for first, second, reason in self.inner.replica.anchoring.county_alarms():
            if is_decided(state, discrepancy_id(first, second)):
                continue
            found.setdefault(
                (first, second),
                {
                    "reason": reason,
                    "first": first.hex(),
                    "second": second.hex(),
                    "told_by": "county",
                },
            )
        return [found[key] for key in sorted(found)]

    def status(self) -> dict[str, Any]:
        """The node's status as a JSON-like dictionary; after closing, its last status."""
        if self.last_status is not None:
            return dict(self.last_status)
        home = self.inner.replica.home
        logs = self.inner.replica.logs
        entries = sum(next_seq for _, next_seq in logs.frontier())
        pending = 0
        if home is not None:
            chain = home.chain
            pending = sum(
                max(0, next_seq - chain.ordered_next(lane)) for lane, next_seq in logs.frontier()
            )
        catching_up = self.inner.replica.gossip.catching_up()
        return {
            "running": True,
            "device": self.key.hex(),
            "network": self.network.hex(),
            "practice": self.is_practice,
            "port": self.port,
            "peers": len(self.inner.replica.links),
            "logs": len(logs),
            "entries": entries,
            "catching_up": progress_text(catching_up) if catching_up else "",
            "urgent": [self._urgent_row(entry) for entry in self.urgent()],
            "own_next": logs.next_seq(self.inner.replica.own.key),
            "pending": pending if home else entries,
            "ledger": home.ledger.hex() if home else None,
            "ledger_name": home.founding.genesis.name if home else None,
            "engine": home.founding.genesis.engine if home else None,
            "seat": home.seat if home else None,
            "muted": self.inner.replica.identity.muted,
            "former_logs": former_logs(
                self.state(),
                self.inner.replica.own.key,
                lambda lane: log.durable_next if (log := logs.lane(lane)) else None,
                lambda lane: home.chain.ordered_next(lane) if home else 0,
            ),
            "revoked": self.inner.replica.trust.is_revoked(self.key),
            "height": home.chain.height if home else 0,
            "state_root": home.chain.state_root.hex() if home else None,
            "consensus": dict(home.engine.status()) if home and home.engine else None,
            "halted": home.halted if home else "",
            "ledgers": {name.hex(): height for name, height in self.inner.replica.chains.heads()},
            "discovery": self.inner.shell.discovery_status,
            "discrepancies": len(self.discrepancies()),
            "evidence": len(self.inner.replica.ledgers.accusing),
            "recoverable": self.sessions.recoverable,
            "backed_up": self.sessions.backed_up,
            "session": self.sessions.status(),
            "findings": [each.as_dict() for each in self.findings.now()],
        }

    def _urgent_row(self, entry: Entry) -> dict[str, Any]:
        author = member(self.state(), entry.author)
        return {
            "id": entry.id.hex(),
            "kind": entry.kind,
            "from": author.name if author else short_id(entry.author),
            "wall": entry.envelope.wall,
        }

    def events(
        self, *, kinds: Iterable[type[Wire]] | None = None, cursor: bytes | None = None
    ) -> AsyncGenerator[Happening, None]:
        """Iterate over events from now on, or after ``cursor``; ends when the node closes.

        ``kinds`` keeps transactions of those bodies (alarms always come). *Stored* is reported for
        each transaction once, however slow the reader, and after a restart from its cursor; *final*
        and alarms are reported from now on, and a reader that is ``QUEUE_MAX`` of them behind is
        told only that it missed some. Raises what stopped the node.
        """
        return self.inner.news.events(kinds, cursor)

    @property
    def heard(self) -> asyncio.Event:
        """An event that is set at the node's next change.

        Get it before checking a condition, then await ``news``.
        """
        return self.inner.news.heard

    async def news(self, heard: asyncio.Event) -> bool:
        """Wait for the event from ``heard``; ``False`` if the node was closed.

        Raises the error that stopped it.
        """
        return await self.inner.news.after(heard)


ATTRIBUTES = frozenset({*Node.__annotations__, *MedicalServices.__annotations__})
"""Services of these names are attributes of a node."""


def _sessions(folder: Path, apart: bool, idle_s: float | None, node: Node) -> Sessions:
    if not node.has_medicine:
        return Sessions(node, home=folder)
    from p2pmed.medical.record.vault.face import inside
    from p2pmed.medical.runtime.vault.child import spawn

    vault = spawn if apart else partial(inside, node.inner.world.entropy)
    return Sessions(node, home=folder, vault=vault, idle_s=idle_s)


def _node(
    own: tuple[Function, ...], sessions_of: Callable[[Node], Sessions], medicine: bool, parts: Parts
) -> Node:
    with loading():
        node = Node(
            parts.shell,
            replica=parts.replica,
            world=parts.world,
            shelf=parts.shelf,
            functions=own,
            sessions_of=sessions_of,
            medicine=medicine,
        )
    if medicine:
        parts.views.append(node.views.erase)
    return node


@asynccontextmanager
async def open_node(
    home: str | Path,
    *,
    passphrase: str,
    kinds: Iterable[Kind[Any]] = (),
    functions: Iterable[Function] = (),
    config: Config | None = None,
    app: Any = None,
    network: bool = True,
    unlock: bool = True,
    apart: bool = False,
    idle_s: float | None = None,
    patience_s: float = 0,
    medicine: bool | None = None,
    commands: bool = True,
) -> AsyncIterator[Node]:
    """Open the node whose data folder is ``home``, and run it until the block ends.

    ``kinds`` adds transaction types of your own, ``functions`` services with commands and forms;
    those of installed applications are found anyway. ``config`` overrides ``p2pmed.toml``. ``app``
    is an ``aiohttp.web.Application`` of yours, not yet started, on whose port peers shall connect.
    ``network=False`` works on the disk only.

    ``medicine=False`` at a node's first run leaves out all medical types and services, for good.
    With ``commands`` a node that is on the network answers ``p2pmed status`` and the others.

    With ``unlock`` records are open from the start if ``passphrase`` also opens the staff member
    that was created with the node; without it, or where there is none, ``node.sessions.unlock``
    opens them. ``apart`` keeps the decryption keys in a separate process, and ``idle_s`` locks
    after so many seconds without ``node.sessions.touch``. ``patience_s`` is how long to wait if
    another command is using the folder.

    Raises ``ConfigError`` (no data folder, in use, a port taken, a wrong setting), ``Locked`` (the
    passphrase), ``CredentialError``, ``StorageError``. Cancelling closes everything in order.
    """
    folder = Path(home)
    keys = await asyncio.to_thread(load_keys, folder, passphrase)
    async with open_home(folder, patience_s=patience_s) as opened:
        medicine = choose_medicine(opened, medicine)
        declared = checked((*installed_functions(), *functions), medicine=medicine)
        make = partial(_node, declared, partial(_sessions, folder, apart, idle_s), medicine)
        node = await assembled(make, opened, folder, keys, kinds, declared, config)
        if app is not None:
            node.inner.shell.links.attach(app)
        try:
            if unlock and medicine:
                await node.sessions.unlock_default(passphrase)
            await keep_state(node, opened.disk)
            async with (
                node.inner.shell.run(listen=app is None, network=network),
                _keeping(node, folder, network=network),
                _watching(node),
                node.sessions.endings.running(medicine=medicine),
                _ready(node, folder, commands=commands and network),
            ):
                yield node
            if opened.disk.broken is None:
                await keep_state(node, opened.disk)
        finally:
            _shut(node, folder)


@asynccontextmanager
async def _ready(node: Node, folder: Path, *, commands: bool) -> AsyncIterator[None]:
    """Finish the erasures of an earlier run; then, with ``commands``, serve the control socket."""
    if node.has_medicine:
        from p2pmed.medical.runtime.views.leftovers import delete_leftovers

        await delete_leftovers(node, folder)
        await node.views.finish_erasures()
    async with AsyncExitStack() as stack:
        if commands:
            from p2pmed.web.control import serve_embedded

            await stack.enter_async_context(serve_embedded(node, folder))
        await stack.enter_async_context(node.sessions.owed.running())
        yield


def _shut(node: Node, folder: Path) -> None:
    """Lock a node that has stopped, and fail whatever still waits for it."""
    if node.inner.met_rot:
        (folder / MARK).touch()
    node.sessions.lock("the node is closed")
    node.sessions.closed = True
    if node.has_medicine:
        node.views.close()
    with suppress(P2pmedError):
        node.last_status = {**node.status(), "running": False}
    node.inner.on_stopped(LocalProtocolError("the node is closed"))
    node.inner.shell.stopped.cancel()


@asynccontextmanager
async def _keeping(node: Node, folder: Path, *, network: bool) -> AsyncIterator[None]:
    """Keys turn and late records are sealed again while the node runs; opened for one question (no
    network), it writes what it is asked to only.
    """
    chores: list[Callable[[], Coroutine[Any, Any, None]]] = []
    if network:
        chores += node._hooks("tasks", (*node._built_in.values(), *node.functions))
        chores.append(partial(keep_pruning, node))
        chores.append(partial(keep_backing_up, folder))
        chores.append(partial(keep_retirements, node, folder))
        chores += database_chores(node, folder) + store_chores(node, folder)
    if network and node.has_medicine:
        from p2pmed.medical.exchange.resources.keeping import keep_index

        chores = [node.arrivals.keep, node.views.keep, *chores, partial(keep_index, node)]
    with node.sessions.unattended():  # a task takes the context in which it was made
        keeping = [asyncio.create_task(chore()) for chore in chores]
    for task in keeping:
        task.add_done_callback(log_failure)
    try:
        yield
    finally:
        for task in keeping:
            task.cancel()
        await asyncio.gather(*keeping, return_exceptions=True)


@asynccontextmanager
async def _watching(node: Node) -> AsyncIterator[None]:
    """Sessions end by themselves while the node runs."""
    watching = asyncio.create_task(node.sessions.watch())
    try:
        yield
    finally:
        watching.cancel()
        await asyncio.gather(watching, return_exceptions=True)
