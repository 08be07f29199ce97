"""Wraps every operation with application hooks, result notes and a flush to disk.

``around_operation`` runs applications' hooks, gathers the notes and flushes local rows. A command
enters it before its arguments are parsed (``operations.py``); a call from Python or from a page
enters it through the service's ``ServiceHost``. Background work runs no hooks.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Collection, Iterator, Mapping
from contextlib import (
    AbstractAsyncContextManager,
    AsyncExitStack,
    asynccontextmanager,
    contextmanager,
    nullcontext,
    suppress,
)
from functools import cached_property, partial
from types import EllipsisType
from typing import TYPE_CHECKING, Any

from p2pmed.errors import Locked, P2pmedError
from p2pmed.functions.calls import HOSTS
from p2pmed.functions.function import DeclaredOperation, Function, act, mark_of
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.notes import RequestNotes
from p2pmed.functions.partly_saved import naming_what_is_saved
from p2pmed.functions.roles import ALL_STAFF, CARE, StaffRoles
from p2pmed.node.python_hints import python_hints
from p2pmed.node.roles import built_in_operation, has_role, require_role
from p2pmed.node.sessions import SignedIn, must_be_sign_in
from p2pmed.node.writing.repeats import Repeats, note_change
from p2pmed.request import (
    PYTHON,
    OpenRequest,
    OperationCall,
    Shown,
    calling,
    changed_request,
    opening,
    running_call,
    way_in,
)
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.node.node import Node

log = logging.getLogger("p2pmed.node")


def leaves_rows(function: Function, operation: DeclaredOperation) -> bool:
    """Whether an API operation needs a disk flush because it may write local, unreplicated data."""
    is_built_in = function.service.startswith("p2pmed.")
    return bool(function.local) and operation.changes and not (is_built_in and operation.writes)


@asynccontextmanager
async def around_operation(
    node: Node, operation: DeclaredOperation, call: OperationCall
) -> AsyncIterator[None]:
    """Run an operation inside the applications' hooks, then flush its changes to disk."""
    async with AsyncExitStack() as stack:
        if operation.changes:
            stack.enter_context(naming_what_is_saved())
        elif not call.is_built_in and operation.roles == ALL_STAFF and node.has_medicine:
            call.only_reads = operation.operation
        if node.sessions._is_attended:
            stack.enter_context(node.desk.noting(operation, call))
            for application in node.applications:
                await stack.enter_async_context(application.operation(node, operation, call.notes))
        yield
        if call.must_flush:
            await node.desk.flush()


@asynccontextmanager
async def counting_as(node: Node, operation: str) -> AsyncIterator[None]:
    """Make plugins treat a ``with`` block as a call of the named API operation.

    It is for a server's write that is equivalent to that operation.
    """
    found = None if running_call() else built_in_operation(operation)
    if found is None:
        yield
        return
    with calling(is_built_in=True) as call:
        async with around_operation(node, found[1], call):
            yield


@asynccontextmanager
async def only_once(node: Node, name: str, key: str, person: bytes = b"") -> AsyncIterator[None]:
    """Guard a block with an idempotency key: raise ``Repeated`` if it already took effect.

    That is so if a block of this ``name`` has changed something under ``key`` before.
    If that was for another ``person``, it raises ``Conflict`` with the code ``key-reused``.
    """
    repeats = Repeats(node)
    digest = repeats.digest(name.encode(), key.encode(errors="replace"))
    sender = repeats.digest(digest, person) if person else digest
    async with repeats.first(digest, sender) as attempt, repeats.to_the_end(attempt):
        yield


@asynccontextmanager
async def program_request(
    node: Node, once_key: str, *, by: SignedIn | EllipsisType = ...
) -> AsyncIterator[RequestNotes]:
    """Treat the API calls in a ``with`` block as one request, and collect their warnings."""
    node.inner.changes.must_be_own_loop()
    notes, own = RequestNotes(), OperationCall(is_built_in=True)
    is_personal = by is not ... or _is_personal()  # an inner block must not lift her roles
    way = replace(PYTHON, checks_roles=is_personal)
    request = OpenRequest(way=way, notes=notes, note_change=partial(note_change, node))
    if is_personal:
        request.require = partial(require_role, node.sessions)
    with python_hints(), nullcontext() if by is ... else _working_for(node, by):
        person = node.sessions.person if is_personal else b""
        async with only_once(node, "request", once_key, person) if once_key else nullcontext():
            with opening(request), node.desk.noting(None, own):
                yield notes
            notes.add(own)


def _is_personal() -> bool:
    """Whether the running request is a program's, for a person who has signed in."""
    way = way_in()
    return way.name == PYTHON.name and way.checks_roles


@contextmanager
def _working_for(node: Node, who: SignedIn) -> Iterator[None]:
    """Roles, audit and authorship follow ``who`` within the block."""
    must_be_sign_in("by", who)
    sessions = node.sessions
    if not sessions._is_here(who):
        raise Locked(
            "the person this is being done for has not signed in",
            hint="`await node.sessions.sign_in(passphrase, name)`",
        )
    with changed_request(served=who, acting=None):
        sessions.touch()
        # Methods that are no operations name no roles, so what they decrypt is limited instead.
        with changed_request(shown=None if has_role(sessions, CARE) else Shown.IDENTITY):
            yield


class ServiceHost:
    """Runs a node's hooks and disk flushes around each call of one service's API methods.

    It implements ``OperationHost``.
    """

    def __init__(self, node: Node, function: Function, service: object) -> None:
        self._node, self._function = node, function
        self._hosted: list[object] = []
        self._flushes: set[asyncio.Task[None]] = set()
        self.adopt(service)

    def has_role(self, roles: StaffRoles) -> bool:
        return not self._node.has_medicine or has_role(self._node.sessions, roles)

    def adopt(self, part: object) -> None:
        if id(part) not in HOSTS:
            self._hosted.append(part)
            HOSTS[id(part)] = self

    @cached_property
    def _operations(self) -> Mapping[int, DeclaredOperation]:
        """The function's operations, by the ``id`` of their ``@act`` marks."""
        service = self._function.load()
        return {id(mark_of(getattr(service, e.method))): e for e in self._function.acts()}

    @cached_property
    def _leaving_rows(self) -> frozenset[int]:
        found = self._operations.items()
        return frozenset(mark for mark, each in found if leaves_rows(self._function, each))

    def must_flush(self, marked: act) -> bool:
        return id(marked) in self._leaving_rows

    @cached_property
    def _locking(self) -> Mapping[int, DeclaredOperation]:
        """An application's operations and the node's administration take one only if declared."""
        function = self._function
        is_among = function.turn or function.service.startswith(self._node.desk.turn_takers)
        found = self._operations.items()
        return {mark: e for mark, e in found if e.changes and (is_among or e.turn)}

    def turn(
        self, marked: act, method: str, given: Mapping[str, Any], instead: TurnMode | None = None
    ) -> AbstractAsyncContextManager[None]:
        operation = self._locking.get(id(marked))
        write_lock = instead or marked.turn or self._function.turn
        if operation is None or write_lock is TurnMode.NONE:
            return nullcontext()
        return self._node.desk.turn_of(
            operation, method, given, shared=write_lock is TurnMode.SHARED
        )

    def refuse_anothers(self, argument: str, record: bytes, patient: bytes) -> None:
        self._node.desk.refuse_anothers(argument, record, patient)

    def refuse_unknown(self, patient: bytes) -> None:
        self._node.desk.refuse_unknown(patient)

    async def awaited(self) -> Collection[Incomplete]:
        return await self._node.desk.awaited()

    def awaited_now(self) -> Collection[Incomplete]:
        return self._node.desk.awaited_now()

    def may_lack_patients(self) -> bool:
        return self._node.desk.asking.may_lack_patients

    def _require_roles(
        self, operation: DeclaredOperation | None, roles: StaffRoles | None = None
    ) -> None:
        """Commands and pages have checked them before; a program's request for a person has not."""
        if operation and _is_personal():
            require_role(self._node.sessions, roles or operation.roles)

    @asynccontextmanager
    async def around_awaited(
        self, marked: act, call: OperationCall, roles: StaffRoles | None = None
    ) -> AsyncIterator[None]:
        self._node.inner.changes.must_be_own_loop()
        operation, call.must_flush = self._operations.get(id(marked)), self.must_flush(marked)
        with python_hints():
            self._require_roles(operation, roles)
            async with (
                around_operation(self._node, operation, call) if operation else nullcontext()
            ):
                yield

    @contextmanager
    def around(self, marked: act, call: OperationCall) -> Iterator[None]:
        """Wrap a synchronous operation: collect its result's notes, and schedule a disk flush.

        Applications' hooks do not run. The flush runs in a task right after the operation.
        """
        operation, call.must_flush = self._operations.get(id(marked)), self.must_flush(marked)
        if operation is None or not self._node.sessions._is_attended:
            yield
            return
        with python_hints(), self._node.desk.noting(operation, call):
            self._require_roles(operation)
            yield
        if call.must_flush:
            with suppress(RuntimeError):  # in a thread: the node's next commit has the rows
                task = asyncio.get_running_loop().create_task(self._flush())
                self._flushes.add(task)
                task.add_done_callback(self._flushes.discard)

    async def _flush(self) -> None:
        with suppress(P2pmedError):  # the node's next commit finds a broken disk
            await self._node.desk.flush()
