"""A running node, as an embedding program sees it.

``open_node`` gives a ``Node``; leaving its block closes everything. Every coroutine may be
cancelled: a cancelled ``submit`` may or may not have been written (its outcome is unknown to the
caller and known to the disk), and the node is never between two states.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Collection,
    Iterable,
    Iterator,
    Sequence,
)
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from dataclasses import is_dataclass
from functools import cached_property, partial
from importlib import import_module
from pathlib import Path
from types import EllipsisType
from typing import TYPE_CHECKING, Any, Final, Literal, TypeVar, Unpack, cast, overload

from p2pmed.aio.loop_yield import import_with_pauses
from p2pmed.aio.threads import in_thread
from p2pmed.errors import ConfigError, InvalidTransaction, LocalProtocolError, NotFound
from p2pmed.exports import loading
from p2pmed.functions.function import Function
from p2pmed.functions.hooks import load
from p2pmed.functions.notes import RequestNotes
from p2pmed.functions.program_arguments import checks_arguments
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.references import references
from p2pmed.functions.upkeep import JobWaker
from p2pmed.identity import key_stretching
from p2pmed.kinds.registry import Kind
from p2pmed.ledger.drafts import Draft
from p2pmed.node.application import Application, first
from p2pmed.node.desk import NodeDesk
from p2pmed.node.functions import bundled_attributes, installed_functions
from p2pmed.node.home.config import Config
from p2pmed.node.home.kinds import has_medicine
from p2pmed.node.home.options import HostingOptions, NetworkOptions, Options
from p2pmed.node.home.setup import load_keys
from p2pmed.node.hosting import bundled, bundled_applications
from p2pmed.node.hosting.applications import check_timeline_types, checked, contained
from p2pmed.node.hosting.bundled import medical_modules
from p2pmed.node.hosting.services import Services, missing_attribute
from p2pmed.node.joining import recent_keys
from p2pmed.node.joining.adoption import Adoptions
from p2pmed.node.lifecycle.assembly import NodeParts, assembled, choose_medicine
from p2pmed.node.lifecycle.internals import Inner
from p2pmed.node.lifecycle.kept_state import keep_state
from p2pmed.node.lifecycle.news import Happening
from p2pmed.node.lifecycle.node_run import running, shut
from p2pmed.node.node_reader import Reading
from p2pmed.node.orders import Orders
from p2pmed.node.requests import program_request
from p2pmed.node.sessions import Sessions, SignedIn
from p2pmed.node.status.findings import Findings
from p2pmed.node.status.neighbours import Neighbours
from p2pmed.node.status.node_status import Status, discrepancies_at, status_of
from p2pmed.node.status.status_types import OpenDiscrepancy
from p2pmed.node.status.sync_status import Sync
from p2pmed.node.writing.receipt_source import NodeReceiptSource
from p2pmed.node.writing.submissions import Submissions
from p2pmed.replica import events as node_events
from p2pmed.replica.attachments.events import AttachmentEvent
from p2pmed.sentences import say
from p2pmed.storage.files import open_passphrase
from p2pmed.storage.home import Home, open_home
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.functions.desk import Clinical, OwnRecord
    from p2pmed.mesh.own_machine import Machine
    from p2pmed.node.admin.meshes import Meshes
    from p2pmed.node.lifecycle.shell import Shell
    from p2pmed.node.machines.calls import CallQueue
    from p2pmed.node.maps.shared_map import SharedMap
    from p2pmed.node.maps.write_queue import WriteQueue
    from p2pmed.node.ports import AttachmentStore
    from p2pmed.node.topics.allowance import Allowance
    from p2pmed.node.topics.files import Files
    from p2pmed.node.topics.live_topic import LiveTopic
    from p2pmed.node.topics.outbox import Outbox
    from p2pmed.node.topics.peer_questions import PeerQuestion, QuestionPost
    from p2pmed.node.topics.topic import Topic
    from p2pmed.replica.replica import Replica
    from p2pmed.storage.shelf import Shelf
    from p2pmed.world import World

__all__ = ["Happening", "Node", "open_node"]

M = TypeVar("M", bound="Machine[Any]")
T = TypeVar("T")
A = TypeVar("A")
INTERNAL: Final = frozenset(
    {
        *("ask_files", "call_queues", "context_of", "inner", "lazy", "services", "root_news"),
        *("on_close", "on_notice", "on_renewed", "on_reply", "on_stopped"),
        *("hooks", "opener", "reader", "people", "owed_audits"),
    }
)
"""Members that only p2pmed itself uses. They work, but ``dir`` and the reference leave them out."""


class Node(Reading, Orders):
    """One running device of a network: its storage, its connections and its services.

    Get one from ``join`` or ``open_node``, and use it only on that event loop.
    """

    last_status: dict[str, Any] | None = None
    """What ``status`` said when the node was closed."""
    functions: tuple[Function, ...] = ()
    """Functions of applications, beside those of p2pmed."""
    on_close: Callable[[], Awaitable[None]] | None = None
    """Internal: the callback that closes this node."""

    # Services about the node itself: each is built from its ``Function``. Those of the clinic's
    # program have their types in ``p2pmed.Node``, above it.
    devices: Any
    """Lists the network's devices, revokes a lost one, and names its successor."""
    drives: Any
    """Makes daily backups, and exchanges records, on USB drives."""
    staff: Any
    """Adds and removes the people who can sign in, and sets their roles."""
    evidence: Any
    """Proofs that a device broke the protocol, and decisions about them."""
    kits: Any
    """Prepares setup kits for villages' laptops."""
    laptops: Any
    """Enrols laptops over the LAN."""
    mesh: Meshes
    """Founds or follows a ledger, shows its status, and changes who votes."""
    clock: Any
    """Lets a person confirm the date after the machine's clock has jumped."""
    pages: Any
    """Shares the web pages with phones and tablets over TLS."""
    tokens: Any
    """Access tokens for programs that use the node over HTTP."""
    updates: Any
    """Offers, fetches and installs signed releases of p2pmed."""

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
        applications: tuple[Application, ...] | None = None,
    ) -> None:
        if applications is None:
            applications = (bundled_applications.medicine(),) if medicine else ()
        self.applications = applications
        """What runs on top of the library here, such as medicine."""
        self.has_medicine = medicine
        """Whether it has the medical types and services."""
        self.functions = functions
        self.lazy: dict[str, Callable[[], object]] = {}
        """Internal: attributes that an application makes when they are first used."""
        self.desk: NodeDesk = first(each.desk(self) for each in applications) or NodeDesk(self)
        self.desk.shelf = shelf
        inner = Inner(self, shell_of, replica, world)
        self.inner: Inner = inner
        self.services = services = Services(self, ATTRIBUTES | bundled_attributes(medicine))
        """Internal: builds the services, and finds them by name."""
        self._submissions = Submissions(self)
        self._machines: dict[tuple[type, str | None], object] = {}
        self.sessions: Sessions = sessions_of(self)
        self.neighbours = Neighbours(self)
        self.findings = Findings(self)
        self.sync = Sync(self)
        self.root_news = JobWaker(self, "roots.retire")
        for application in applications:
            application.attach(self)
        check_timeline_types(functions, {each.name for each in inner.core.registry}.__contains__)
        inner.news.peer_said = self._on_peer
        inner.news.stored += (
            *services.hooks("hears", services.built_in),
            *map(contained, services.hooks("hears", functions)),
            self.root_news.heard,
        )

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
        """Wait until the node is closed; await this to keep a program running.

        If the node stopped because of a fault, this raises that error. With ``at_halt``, it also
        raises ``Unavailable`` as soon as the ledger halts. That is the default under ``join``, but
        not under ``open_node``, because a clinic keeps recording when its ledger has halted.

        A program that waits here counts as long-running, so its device stays a validator when it
        closes.
        """
        await self.inner.ended(at_halt)

    def status(self) -> Status:
        """The node's status as a dictionary with typed attributes; after closing, its last one."""
        if self.last_status is not None:
            return Status(self.last_status)
        self.inner.changes.must_be_own_thread()
        return status_of(self)

    @cached_property
    def recovery_words(self) -> str:
        """The words with which a new device reads this one's records, if this one is lost.

        Show them to a person, and never log them. They are given once: in later runs this is
        empty, as it is without medicine. ``p2pmed recovery words`` shows them again.
        """
        from p2pmed.node.home.recovery_words import unshown_recovery_words

        if not self.has_medicine:
            return ""
        return unshown_recovery_words(self.sessions.folder, self.inner.adoptions.passphrase)

    def discrepancies(self) -> list[OpenDiscrepancy]:
        """Unresolved conflicts between transactions: in this ledger, or reported by a county."""
        return discrepancies_at(self)

    def metrics(self) -> str:
        """The node's figures in Prometheus's text format."""
        return str(load(bundled.METRICS)(self))

    # --- services -------------------------------------------------------------------------------

    def service(self, attribute: str) -> Any:
        """The service of a function by its name; that of an application's own function too.

        Raises ``ConfigError`` if there is none, or this place does not offer it.
        """
        return self.services.named(attribute)

    def offered(self) -> tuple[Function, ...]:
        """The functions available over HTTP and on pages: those for this facility's roles, those
        that its settings name, and those of applications.
        """
        return self.services.offered()

    if TYPE_CHECKING:

        @property
        def attachments(self) -> AttachmentStore: ...  # medicine's, found by ``__getattr__``

    else:

        def __dir__(self) -> Iterable[str]:
            return {*super().__dir__(), *self.services.attribute_names()} - INTERNAL

        def __getattr__(self, name: str) -> Any:
            return missing_attribute(self, name)

    # --- writing --------------------------------------------------------------------------------

    def request(
        self, *, once_key: str = "", by: SignedIn | EllipsisType = ...
    ) -> AbstractAsyncContextManager[RequestNotes]:
        """Run the calls of an ``async with`` block as one request, for one person and at most once.

        The block yields a ``RequestNotes``, which collects the warnings of all its calls.

        - ``by``: the person who is working, from ``sessions.sign_in``. Her roles are checked, and
          she is named as the author and in the audit log. Without ``by``, the device acts, with all
          rights; so ``by=None`` is refused.
        - ``once_key``: an idempotency key. If a block has changed something under this key in the
          last week, this block does not run.

        Raises ``Locked`` if the person has signed out. Raises ``Conflict`` for a key that was used
        before: its code is ``repeated``, or ``unfinished`` if the earlier block failed half-way, or
        ``key-reused`` if that block ran for another person.

        Example::

            who = await node.sessions.sign_in(passphrase, "Li")
            async with node.request(by=who, once_key="form-17"):
                await node.visits.save(patient, ClinicVisit(complaints=("Cough",)))
        """
        return program_request(self, once_key, by=by)

    @checks_arguments
    async def submit(
        self,
        body: Wire | Clinical | OwnRecord,
        *,
        patient: bytes = b"",
        refs: Sequence[bytes] = (),
        actor: bytes = b"",
    ) -> Receipt:
        """Write one transaction, and return its receipt once it is safely on this disk.

        - ``body``: a registered transaction body, such as ``Dispense``, ``Recall`` or one of your
          own. It can also be a clinical record, such as an ``Encounter`` or an ``Observation``,
          which is encrypted for its patient's readers.
        - ``patient``: the 16-byte pseudonym of the patient whom it concerns.
        - ``refs``: further transactions that it must be ordered after. The dependencies that its
          type declares in ``Kind.follows`` are added automatically.
        - ``actor``: the key of the staff member who writes it.

        Raises ``InvalidTransaction``, ``ConfigError`` or ``DiskFull`` if nothing was written; a
        full disk keeps its last reserve for revocations. Raises ``StorageError`` if the disk
        failed, which stops the node. If the call is cancelled, the transaction may or may not have
        been written.
        """
        if not isinstance(body, Wire):
            if not hasattr(body, "to_fhir") and not is_dataclass(body):
                raise InvalidTransaction(
                    say(
                        "expected a transaction or a clinical fact, not a {0}", type(body).__name__
                    ),
                    hint="such as Encounter(patient=..., period_start=...); FHIR as bytes goes to "
                    "node.patients.add",
                )
            return await self.desk.submit_fact(body, patient)
        if patient:
            self.desk.check_subject(patient)
        await self.desk.held_back.make_way(body, patient)
        refs = [entry.id if (entry := self.find(each)) else each for each in refs]  # of messages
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
        return await self._submissions.write(drafts, local)

    @checks_arguments
    def receipt(self, entry_id: bytes) -> Receipt:
        """Return the receipt of an earlier transaction or message, by its id.

        Raises ``NotFound`` if this node does not have it.
        """
        entry = self.find(entry_id)
        if entry is None:
            raise NotFound("no such transaction is here")
        return Receipt(NodeReceiptSource(self), entry, entry_id)

    async def close_invitation(
        self, *, place: str | None = None, role: str | None = None
    ) -> Receipt:
        """Close this node's invitations, or those for ``place`` and ``role``; members stay.

        Raises ``ConfigError`` if it has no open invitation.
        """
        from p2pmed.node.joining.invitations import closed, closing

        home = self.sessions.folder
        for revocation in closing(home, place, role):
            receipt = await self.submit(revocation)
            closed(home, revocation)
        return receipt

    # --- topics, maps and state machines --------------------------------------------------------

    @overload
    def topic(
        self, name: str, *, live: Literal[False] = False, keep_days: int | None = None
    ) -> Topic[bytes]: ...
    @overload
    def topic(
        self, name: str, of: type[T], *, live: Literal[False] = False, keep_days: int | None = None
    ) -> Topic[T]: ...
    @overload
    def topic(self, name: str, *, live: Literal[True]) -> LiveTopic[bytes]: ...
    @overload
    def topic(self, name: str, of: type[T], *, live: Literal[True]) -> LiveTopic[T]: ...
    def topic(
        self, name: str, of: Any = bytes, *, live: bool = False, keep_days: int | None = None
    ) -> Topic[Any] | LiveTopic[Any]:
        """Open a named stream of messages, on which any member can publish and subscribe.

        - ``of``: the type of the messages, such as a dataclass. The default is bytes.
        - ``live``: if true, messages reach only the members that are connected now, and are not
          stored. Otherwise every member stores them.
        - ``keep_days``: how long the messages that are published through this object are kept. The
          default is the node's ``keep_days``.

        Raises ``ConfigError`` if stored topics are not turned on for this node, or if ``of`` cannot
        be written as JSON.

        Example::

            news = node.topic("news", str)
            await news.publish("The vaccines have arrived")
            message = await anext(news.subscribe("screen"))
        """
        from p2pmed.node.topics.live_topic import LiveTopic
        from p2pmed.node.topics.topic import Topic

        if live and keep_days is not None:
            raise ConfigError("a live topic stores nothing", hint="leave out `keep_days`")
        if live:
            return LiveTopic(self, name, of)
        return Topic(self, name, self._allowance, self._outbox, of, keep_days)

    @overload
    def map(self, name: str, *, place: str | None = None) -> SharedMap[Any]: ...
    @overload
    def map(self, name: str, of: type[T], *, place: str | None = None) -> SharedMap[T]: ...
    def map(self, name: str, of: Any = Any, *, place: str | None = None) -> SharedMap[Any]:
        """Open a named key-value map that all members share, and can change while offline.

        - ``of``: the type of the values, such as a dataclass. Without it, values are plain JSON.
        - ``place``: at a county, the village whose map you want to read and watch.

        Raises ``ConfigError`` if ``of`` cannot be written as JSON.

        Example::

            board = node.map("ambulances", str)
            await board.set("A1", "busy")
            status = await board.get("A1")
        """
        from p2pmed.node.maps.shared_map import SharedMap

        return SharedMap(self, self._map_writes, name, of, place)

    @cached_property
    def _map_writes(self) -> WriteQueue:
        from p2pmed.node.maps.write_queue import WriteQueue

        return WriteQueue(self, self._allowance)

    @overload
    def question(self, name: str) -> PeerQuestion[bytes, bytes]: ...
    @overload
    def question(self, name: str, asked: type[T], answered: type[A]) -> PeerQuestion[T, A]: ...
    def question(
        self, name: str, asked: Any = bytes, answered: Any = bytes
    ) -> PeerQuestion[Any, Any]:
        """Declare a remote call to one connected peer, with the types of its request and answer."""
        from p2pmed.node.topics.peer_questions import PeerQuestion

        return PeerQuestion(self._question_post, name, asked, answered)

    def _on_peer(self, peer: bytes, message: object) -> None:
        self._question_post.hear(peer, message)

    @cached_property
    def _question_post(self) -> QuestionPost:
        from p2pmed.node.topics.peer_questions import QuestionPost

        return QuestionPost(self)

    @cached_property
    def files(self) -> Files:
        """Files of any size that the network's nodes store and fetch for each other."""
        from p2pmed.node.topics.files import Files

        return Files(self)

    def machine(self, machine: type[M], *, place: str | None = None) -> M:
        """Return the replicated state machine of a class, on which you await commands and reads.

        A command returns its result once it is final, and waits while there is no quorum. A command
        that you cancel may still run later. At a county, ``place`` selects a village, whose rows
        you can read and watch.

        Raises ``ConfigError`` if the class was not passed to ``join`` or ``open_node``.

        Example::

            beds = node.machine(Beds)
            holder = await beds.take("B3", "Wang")
        """
        from p2pmed.node.machines.binding import bind

        if (machine, place) not in self._machines:
            queue = self.call_queues.get(machine)
            self._machines[machine, place] = bind(self, machine, queue, place)
        return cast("M", self._machines[machine, place])

    @cached_property
    def call_queues(self) -> dict[type, CallQueue]:
        """Internal: the queue of each registered machine."""
        if not (registry := self.inner.core.registry).skippable:
            return {}
        from p2pmed.mesh.own_machine import machines_among, rules_of
        from p2pmed.node.machines.calls import CallQueue

        return {e: CallQueue(self, rules_of(e), self._allowance) for e in machines_among(registry)}

    @cached_property
    def _allowance(self) -> Allowance:
        from p2pmed.node.topics.allowance import Allowance

        return Allowance(self)

    @cached_property
    def _outbox(self) -> Outbox:
        from p2pmed.node.topics.outbox import Outbox

        return Outbox(self, self._allowance)

    # --- internal, but released -----------------------------------------------------------------

    def context_of(self, function: Function) -> Any:
        """Internal: the context that a function's service and hooks get instead of the node."""
        return self.services.context_of(function)

    async def ask_files(self, make: Callable[[int], AttachmentEvent]) -> None:
        """Internal: send a command to the attachment store, and wait until it is done."""
        await self.inner.ask(lambda request: node_events.AboutFiles(make(request)))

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


ATTRIBUTES = frozenset(Node.__annotations__)
"""The library's services of these names are attributes of a node."""


def _node(
    parts: NodeParts, *, functions: tuple[Function, ...], apart: bool, idle_s: float | None
) -> Node:
    def sessions_of(node: Node) -> Sessions:
        vault = first(each.vault(node, apart=apart) for each in parts.applications)
        sessions = Sessions(node, home=parts.opened.path, vault=vault, idle_s=idle_s)
        parts.opened.disk.is_awaited = sessions._is_in_click
        return sessions

    with loading():
        return Node(
            parts.shell,
            replica=parts.replica,
            world=parts.world,
            shelf=parts.shelf,
            functions=functions,
            sessions_of=sessions_of,
            medicine=has_medicine(parts.opened.path),
            applications=parts.applications,
        )


async def _import_ahead(*, medicine: bool, network: bool) -> None:
    """Import the large packages that opening needs, without holding the program's event loop."""
    await import_with_pauses(medical_modules() if medicine else ())
    if network and "aiohttp" not in sys.modules:  # one step, which reads the system's certificates
        await in_thread(import_module, "aiohttp")
    await import_with_pauses(["aiohttp.web"] if network else ())


def _declared(
    functions: Iterable[Function], applications: Iterable[Application], *, medicine: bool
) -> tuple[Function, ...]:
    own = (function for each in applications for function in each.functions())
    return checked((*installed_functions(), *functions, *own), medicine=medicine)


def _kinds_of(applications: Iterable[Application]) -> Iterator[Kind[Any]]:
    for each in applications:
        yield from each.kinds()
        yield from (kind for function in each.functions() for kind in function.transaction_types())


def _passphrase_for(folder: Path, given: str | None) -> str:
    if (words := open_passphrase(folder) if given is None else given) is None:
        raise ConfigError("a passphrase is needed")
    return words


@asynccontextmanager
async def _living(
    node: Node, opened: Home, *, app: Any, network: bool, commands: bool
) -> AsyncIterator[None]:
    await keep_state(node, opened.disk)
    async with running(node, listen=app is None, network=network, commands=commands):
        yield
    if opened.disk.broken is None:
        await keep_state(node, opened.disk)


@asynccontextmanager
async def open_node(
    home: str | Path,
    *,
    passphrase: str | None = None,
    kinds: Iterable[Kind[Any]] = (),
    functions: Iterable[Function] = (),
    applications: Iterable[Application] = (),
    config: Config | None = None,
    app: Any = None,
    network: bool = True,
    unlock: bool = True,
    apart: bool = False,
    idle_s: float | None = None,
    patience_s: float = 0,
    medicine: bool | None = None,
    commands: bool = True,
    **options: Unpack[NetworkOptions],
) -> AsyncIterator[Node]:
    """Run a node from an enrolled data directory, until the ``async with`` block ends.

    Most programs use ``join`` instead, which also enrols a new directory.

    - ``home``: the node's data directory.
    - ``passphrase``: decrypts the device's keys.
    - ``kinds``, ``functions``: your own transaction types, and your own services with commands and
      forms. Those of installed applications are found without being named here.
    - ``applications``: plug-ins whose hooks run during the node's life.
    - ``config``: settings that override ``p2pmed.toml``.
    - ``app``: your ``aiohttp.web.Application``, not yet started, on whose port peers connect.
    - ``network``: pass ``False`` to work on the disk only, without any peer.
    - ``medicine``: pass ``False`` at a node's first run to leave out all medical types and services
      permanently.
    - ``commands``: whether a node that is on the network answers ``p2pmed status`` and other
      commands.
    - ``unlock``: whether records can be read from the start. That needs ``passphrase`` to be that
      of the staff member who was created with the node; otherwise call ``node.sessions.unlock``.
    - ``apart``: keeps the decryption keys in a separate process.
    - ``idle_s``: locks the node after this many seconds without ``node.sessions.touch``.
    - ``patience_s``: how long to wait if another process is using the directory.
    - ``options``: the options of ``join``, from ``machines`` to ``loopback``.

    Raises ``ConfigError`` if the directory is missing or in use, a port is taken or a setting is
    wrong; ``Locked`` for a wrong passphrase; ``CredentialError``; and ``StorageError``. If the call
    is cancelled, everything is closed in order.
    """
    folder, chosen, passphrase = (
        Path(home),
        Options(**options),
        _passphrase_for(Path(home), passphrase),
    )
    async with AsyncExitStack() as stack:
        forget_stretched = stack.enter_context(key_stretching.once(recent_keys.take(folder)))
        keys = await asyncio.to_thread(load_keys, folder, passphrase)
        opened = await stack.enter_async_context(open_home(folder, patience_s=patience_s))
        medicine = choose_medicine(opened, medicine)
        await _import_ahead(medicine=medicine, network=network)
        config, own = chosen.applied(opened, config, medicine=medicine)
        kinds, functions, given = tuple(kinds), tuple(functions), tuple(applications)
        declared = _declared(functions, given, medicine=medicine)
        make = partial(_node, functions=declared, apart=apart, idle_s=idle_s)
        node = await assembled(make, opened, folder, keys, (*kinds, *own), declared, config, given)
        hosting = HostingOptions(
            kinds=(*kinds, *_kinds_of(given)),  # an application's object serves one node only
            functions=functions,
            unlock=unlock,
            apart=apart,
            idle_s=idle_s,
        )  # not `commands`: a caller that serves this home's socket itself serves no adopted one
        alike = partial(open_node, **hosting, **chosen.of_every_network())
        node.inner.own_vote.is_allowed = chosen.vote
        node.inner.adoptions = Adoptions(node, passphrase, alike)
        if app is not None:
            node.inner.shell.links.attach(app)
        try:
            if unlock and medicine:
                await node.sessions._unlock_default(passphrase)
            forget_stretched()
            async with _living(node, opened, app=app, network=network, commands=commands):
                yield node
        finally:
            shut(node)
