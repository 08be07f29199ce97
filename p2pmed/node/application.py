"""``Application``: the hooks by which a program on top of the library takes part in a node's life.

A ``Function`` declares one feature. An application is a set of them, with what they share.
Medicine and the county's database are applications; ``bundled.py`` finds them.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import TYPE_CHECKING, Any, TypeAlias

if TYPE_CHECKING:
    from pathlib import Path

    from aiohttp import web

    from p2pmed.functions.function import DeclaredOperation, Function
    from p2pmed.functions.receipts import Receipt
    from p2pmed.identity.staff import StaffFile
    from p2pmed.kinds.registry import Kind
    from p2pmed.ledger.drafts import Draft, LocalRows
    from p2pmed.node.desk import NodeDesk
    from p2pmed.node.home.config import Config
    from p2pmed.node.ports import OperatorPort
    from p2pmed.node.vaults import SessionVault
    from p2pmed.replica.logs.erasure_hooks import RecordRules
    from p2pmed.storage.shelf import Shelf
    from p2pmed.wire.codec import Wire

Task: TypeAlias = Callable[[], Coroutine[Any, Any, None]]


class Application[NodeT: OperatorPort = Any]:
    """Override the hooks that you need, and pass an instance to ``open_node(applications=...)``.

    An instance serves one node. Hooks run on the node's event loop, in the order of the
    applications. Of a part that a node has once, it takes the first that is not ``None``.
    """

    # --- what it declares ---------------------------------------------------------------------

    def functions(self) -> Iterable[Function]:
        """Its functions: each gets a service, commands, routes and forms."""
        return ()

    def kinds(self) -> Iterable[Kind[Any]]:
        """Its transaction types, beside those that its functions declare."""
        return ()

    # --- parts that a node has once -----------------------------------------------------------

    def desk(self, node: NodeT) -> NodeDesk | None:
        """The context that services get, if it can do more than the library's."""
        return None

    def vault(self, node: NodeT, *, apart: bool) -> Callable[[], SessionVault] | None:
        """What opens a staff member's keys. Without one, nobody can sign in."""
        return None

    def record_rules(self, functions: Sequence[Function]) -> RecordRules | None:
        """How the core erases sealed transactions; ``functions`` are those of the program."""
        return None

    def shelf(self, folder: Path, settings: Config) -> Shelf | None:
        """Where the files of attachments lie, instead of the data folder. Runs in a thread."""
        return None

    # --- a node's life, in this order ---------------------------------------------------------

    def attach(self, node: NodeT) -> None:
        """The node exists, but has no services yet and does not run."""

    def tasks(self, node: NodeT) -> Iterable[Task]:
        """Background tasks. A node that is opened with ``network=False`` runs none."""
        return ()

    def running(self, node: NodeT) -> AbstractAsyncContextManager[object]:
        """A block that is entered before the program gets the node, and left before it stops."""
        return nullcontext()

    def closed(self, node: NodeT) -> None:
        """The node has stopped: close what is still open."""

    # --- each write and each operation --------------------------------------------------------

    def before_write(
        self, node: NodeT, bodies: Sequence[Wire], drafts: Sequence[Draft], local: LocalRows | None
    ) -> LocalRows | None:
        """Raise to refuse a submission; else return the local rows to commit with it."""
        return local

    def after_write(self, node: NodeT, receipts: Sequence[Receipt]) -> None:
        """A submission is durable."""

    def operation(
        self, node: NodeT, act: DeclaredOperation, notes: dict[str, Any]
    ) -> AbstractAsyncContextManager[object]:
        """Override this to run a plugin's code before and after each operation of the node.

        ``notes`` are added to the operation's result.
        It is not entered for what an operation calls in turn, for background work, or for a
        synchronous operation that Python or a page calls. A writer such as ``patients.add``, or
        FHIR's, enters it as the operation that does the same. ``node.submit`` of a transaction and
        HL7 feeds pass only ``before_write``.
        """
        return nullcontext()

    # --- what it adds to the library's own features -------------------------------------------

    def routes(self, app: web.Application, node: NodeT) -> None:
        """Add HTTP routes beside ``/v1``."""

    def frame(self, site: Any) -> Any:
        """What every page has, such as menus; a node takes the first that is not ``None``."""
        return None

    def pages(self, site: Any) -> None:
        """Add pages, before those of the program's functions."""

    def names_in(self, body: Wire | None) -> Iterable[str]:
        """The things that a transaction names, for ``p2pmed show``."""
        return ()

    async def holdings(self, device: bytes) -> Mapping[str, int]:
        """Counts of what a device holds, which are shown before it is revoked."""
        return {}

    def safeguards(self, leaving: StaffFile) -> Iterable[Mapping[str, Any]]:
        """What ends with a staff member's keys: ``what``, ``text``, ``lost`` and ``renewal``."""
        return ()


def first[T](parts: Iterable[T | None]) -> T | None:
    return next((each for each in parts if each is not None), None)
