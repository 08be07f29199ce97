"""``node.machine``: call, read, watch and lease a replicated state machine through a node."""

from __future__ import annotations

import asyncio
import logging
import secrets
import traceback
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Coroutine, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec

from p2pmed.aio.streams import resumable
from p2pmed.errors import (
    REQUEST_ERRORS,
    ConfigError,
    Conflict,
    InvalidTransaction,
    LocalProtocolError,
    NotFound,
    P2pmedError,
)
from p2pmed.functions.checked_values import require_text
from p2pmed.functions.receipts import Receipt
from p2pmed.ledger.state import Readable
from p2pmed.mesh.machines import groups, leases, origins, villages
from p2pmed.mesh.machines import purge as purging
from p2pmed.mesh.machines.failures import RAISED
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.machines.results import Answer, Overturned, resolvable
from p2pmed.mesh.machines.rows import KEY_BYTES_MAX
from p2pmed.mesh.own_machine import Change, Lease, LeaseLost, Machine, Rows, Span
from p2pmed.mesh.reclaims import RECLAIM_TYPE
from p2pmed.node.joining.mesh_settlement import mesh_place
from p2pmed.node.joining.obstacles import absent_validators, leaving_obstacle
from p2pmed.node.machines.calls import CallQueue
from p2pmed.node.machines.overturned_calls import OverturnedCalls
from p2pmed.node.status.rival_successors import follow_advice, is_superseded
from p2pmed.node.writing.receipt_source import NodeReceiptSource
from p2pmed.replica.county_sync.anchors.followed_mesh import is_following_county
from p2pmed.sentences import say
from p2pmed.values import MutableStruct

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

log = logging.getLogger("p2pmed.node")

T = TypeVar("T")

BARRIER_S: Final = 3.0
"""After so long a reader looks again whether its node still has a seat."""
COMPLAIN_S: Final = 5.0
"""When nothing that waits has finished for so long, the log says why."""
PATIENT_LOOKS: Final = 6
"""If no cause is known it waits so many times as long: a busy machine or a recovery is no fault."""
WATCH_S: Final = 0.5
"""Between two searches for overturned calls, however fast the node changes."""
REQUEST_AGAIN_S: Final = 0.05
"""The least time between two requests for a lease that another node holds."""
LEASE_USED: Final = 0.9
"""The part of a lease that its holder uses: clocks drift, and cancelling takes time."""
RELEASE_S: Final = 2.0
NO_CAUSE: Final = (
    "enough validators are in reach, but they have not decided; "
    "`p2pmed doctor` on each may tell why"
)


def bind[M: Machine[Any]](
    node: OperatorPort, machine: type[M], queue: CallQueue | None, place: str | None
) -> M:
    """An object of ``machine`` whose commands go through ``queue``. Raises ``ConfigError``."""
    if queue is None:
        raise ConfigError(
            say("this node was opened without the class {0}", machine.__name__),
            hint="pass the class to join()",
        )
    if place is None:
        place = _followed_place(node)
    elif not mesh_place(node.inner.core, node.inner.core.identity.chain)[1]:
        raise ConfigError("only a county keeps rows by place", hint="leave out `place`")
    else:
        require_text("place", place)
    bound = object.__new__(machine)
    bound._caller = _Caller(node, queue, place)
    return bound


def _followed_place(node: OperatorPort) -> str | None:
    """At a county that follows a mesh without medicine: that mesh's place, or else its name."""
    scope = node.inner.core.scope
    if not is_following_county(scope.roles):
        return None
    return scope.own_place or node.sessions.folder.name


def _only_reads() -> LocalProtocolError:
    return LocalProtocolError("a county only reads a village's rows")


class _LeaseAttempt(MutableStruct):
    was_sent: bool = False
    """Whether a request has left this node. If none has, there is nothing to give back."""


class _Caller:
    """Each call waits as long as there is no quorum. A cancelled one may still be run later."""

    def __init__(self, node: OperatorPort, queue: CallQueue, place: str | None) -> None:
        self._node, self.queue, self._place = node, queue, place
        self._followed = _followed_place(node)
        self._rules = queue.rules if place is None or self._followed else queue.rules.at(place)
        self._finished = 0
        self._timer: asyncio.TimerHandle | None = None
        self._complained = ""

    def waiting_for(self) -> str:
        return self.queue.obstacle()

    async def _explained(self, what: str, work: Awaitable[T]) -> T:
        """While ``work`` waits too long, log why; if it is cancelled, say so in the traceback."""
        self._begin_waiting()
        try:
            result = await work
        except asyncio.CancelledError as cancelled:
            self._explain(what, cancelled)
            raise
        finally:
            self.queue.under_way -= 1
        self._finished += 1
        return result

    def _begin_waiting(self) -> None:
        self.queue.under_way += 1
        if self._timer is None:
            self._complain(None)

    def _explain(self, what: str, cancelled: asyncio.CancelledError) -> None:
        with suppress(P2pmedError):  # the node has closed
            cancelled.add_note(f"{what} was waiting: {self.waiting_for() or NO_CAUSE}")

    def _complain(self, finished: int | None, looks: int = 0) -> None:
        self._timer = None
        if not self.queue.under_way or self._node.inner.shell.stopped.done():
            self._complained = ""
            return
        looks = looks + 1 if finished == self._finished else 0
        unknown = NO_CAUSE if looks >= PATIENT_LOOKS else ""
        cause = (self.waiting_for() or unknown) if looks else ""
        if cause and cause != self._complained:
            log.warning("calls of %s wait: %s", self._rules.machine.__name__, cause)
        self._complained = cause
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(COMPLAIN_S, self._complain, self._finished, looks)

    def call(
        self, name: str, args: Sequence[Any], kwargs: Mapping[str, Any], key: bytes
    ) -> Coroutine[Any, Any, Any]:
        return self._run(name, args, kwargs, key, with_receipt=False)

    def answer(
        self, name: str, args: Sequence[Any], kwargs: Mapping[str, Any], key: bytes
    ) -> Coroutine[Any, Any, Answer[Any]]:
        return self._run(name, args, kwargs, key, with_receipt=True)

    async def _run(
        self,
        name: str,
        args: Sequence[Any],
        kwargs: Mapping[str, Any],
        key: bytes,
        *,
        with_receipt: bool,
    ) -> Any:
        rules = self._rules
        arguments = rules.arguments(name, args, kwargs)
        keyed = key and rules.keyed(name, arguments, key)
        if self._place is not None:
            raise _only_reads()
        self._begin_waiting()  # as ``_explained``: a further coroutine would cost a call a tenth
        try:
            outcome, cause, entry = await (answer := self.queue.put(name, arguments, keyed))
        except asyncio.CancelledError as cancelled:
            self.queue.withdraw(answer)
            self._explain(name, cancelled)
            raise
        finally:
            self.queue.under_way -= 1
        self._finished += 1
        if key and self.queue.answers.village:
            outcome = self.queue.overruled.outcome(key, outcome)
        if cause is not None and outcome.startswith(RAISED):
            # Without the exception's text, which may quote a row.
            frames = "".join(traceback.format_tb(cause.__traceback__))
            text = "%s.%s failed\nTraceback (most recent call last):\n%s%s"
            log.error(text, rules.machine.__name__, name, frames, type(cause).__name__)
        value = rules.value_of(name, outcome, cause)
        return (
            Answer(value=value, receipt=Receipt(NodeReceiptSource(self._node), entry))
            if with_receipt
            else value
        )

    # --- reading ------------------------------------------------------------------------------

    async def read(self, span: Span, *, local: bool) -> Rows[Any]:
        if not local and not self._followed:  # by drive, no barrier would ever be answered
            self.queue.fit.require()
            await self._explained("read", self._barrier())
        state, place = await self._state(), self._place
        self.queue.fit.require()
        self._refuse_if_superseded(local=local)
        if place is not None and place not in (known := self.places()):
            raise NotFound(
                say("no calls of the village {0} have arrived", repr(place)),
                hint=say("known villages: {0}", ", ".join(known) or "-"),
            )
        if place and not local and villages.is_out_of_step(state, self.queue.rules.prefix, place):
            raise LocalProtocolError(
                say("the county could not run the same calls as the village {0}", repr(place)),
                hint="wait until the village has sent its rows; `local=True` gives outdated ones",
            )
        return self._rules.read(state, span, may_be_stale=local or place is not None)

    def _refuse_if_superseded(self, *, local: bool) -> None:
        if self._followed and not local and is_superseded(self._node.inner.core):
            raise LocalProtocolError(
                say(
                    "the mesh {0} was recovered, and this county has only its earlier rows",
                    self._followed,
                ),
                hint=follow_advice(self._node),
            )

    def places(self) -> list[str]:
        if self._followed:
            home = self._node.inner.core.home
            return [self._followed] if home and home.chain.height else []
        return villages.places(self._node.final_state(), self.queue.rules.prefix)

    def overturned(self) -> AsyncGenerator[Overturned]:
        return resumable(self._overturned())

    async def _overturned(self) -> AsyncGenerator[Overturned]:
        node, calls = self._node, OverturnedCalls(self._node, self.queue.rules, self.queue.settler)
        async for _ in node.inner.changes.rounds(WATCH_S):
            if node.inner.shell.stopped.cancelled():
                return
            await self._state()
            for call in calls.news():
                yield resolvable(call, calls.resolve)

    async def purge(self) -> None:
        node, purger = self._node, self.queue.purger
        if self._place is not None or not purger.is_possible:
            raise LocalProtocolError(
                "a medical node keeps its calls, for a county or a merge runs them again"
            )
        await self._explained("purge", self._barrier())
        if not (kind := node.desk.kind(RECLAIM_TYPE, 1)) or kind.since < origins.SINCE:
            raise Conflict("the network's rules are too old for this", hint="update this program")
        await self._explained("purge", self.queue.put(groups.PURGE, purging.BEGIN))
        time_ms = purging.purged_ms(await self._state(), self._rules.prefix)
        await node.inner.until(lambda: purger.done_ms >= time_ms or node.inner.halted)
        node.inner.refuse_if_halted()

    async def _state(self) -> Readable:
        """The final state, once no snapshot is half in place."""
        inner = self._node.inner
        await inner.until(lambda: not inner.core.is_placing)
        return self._node.final_state()

    async def _barrier(self) -> None:
        """Wait until all that was final anywhere before this call is final here."""
        node, kind = self._node, self._rules.kind("read")
        await node.inner.until(lambda: not leaving_obstacle(node) or node.inner.halted)
        while (home := node.inner.core.home) and home.engine is not None and not home.halted:
            try:
                with suppress(TimeoutError):
                    await node.read_barrier(timeout=BARRIER_S)
                    return
            except REQUEST_ERRORS:
                break  # it has just lost its seat
            away, are_too_few = absent_validators(node)
            if away and not are_too_few:
                break  # perhaps it is cut from the leader alone: a transaction still gets there
        # Only seats may ask for a barrier: order an empty transaction.
        await node.inner.until(
            lambda: node.inner.halted or (node.ledger and node.desk.knows(kind.name, kind.version))
        )
        node.inner.refuse_if_halted()
        await self.queue.order(kind.body(0, b"[]"), 2)

    def watch(self, prefix: str, after: int | None) -> AsyncGenerator[Change[Any]]:
        self.queue.fit.require()
        if after is None and not self._node.inner.core.is_placing:
            after = History(self._node.final_state(), self._rules.prefix).revision
        return resumable(self._changes(prefix.encode(), after))

    async def _changes(self, prefix: bytes, revision: int | None) -> AsyncGenerator[Change[Any]]:
        node, rules = self._node, self._rules
        while not node.inner.shell.stopped.cancelled():
            state, received = await self._state(), node.heard
            node.inner.refuse_if_halted()
            self.queue.fit.require()
            history = History(state, rules.prefix)
            revision = history.revision if revision is None else revision
            written = history.after(revision, node.ledger or b"")
            revision = written[-1][0] if written else max(revision, history.revision)
            for at, key, raw in written:
                if key.startswith(prefix):
                    value = None if raw is None else rules.store.decode(raw)
                    yield Change(key=key.decode(), value=value, deleted=raw is None, revision=at)
            await (asyncio.sleep(0) if written else node.news(received))

    # --- leases -------------------------------------------------------------------------------

    @asynccontextmanager
    async def lease(self, name: str, seconds: float) -> AsyncIterator[Lease]:
        require_text("name", name)
        if not 0 < len(name.encode()) <= KEY_BYTES_MAX:
            raise InvalidTransaction(say("a key is a text of 1 to {0} bytes", KEY_BYTES_MAX))
        most = leases.LEASE_MS_MAX // 1000
        if not isinstance(seconds, int | float) or not 1 <= seconds <= most:
            raise ConfigError(say("{0} is a number from 1 to {1}", "seconds", most))
        request = leases.Request(name.encode(), secrets.token_bytes(16), round(seconds * 1000))
        is_held = False
        attempt = _LeaseAttempt()
        try:
            token, until = await self._acquire(request, attempt)
            request.token = token
            self.queue.post(groups.LEASE, msgspec.msgpack.encode(request))  # for a later merge
            try:
                async with asyncio.timeout_at(until) as limit:
                    is_held, renewal = True, asyncio.create_task(self._renew(request, token, limit))
                    try:
                        yield Lease(name=name, token=token)
                    finally:
                        renewal.cancel()
            except TimeoutError:
                if not limit.expired():
                    raise
                is_held = False
                raise LeaseLost(
                    "a lease was not renewed in time", hint=self.waiting_for() or NO_CAUSE
                ) from None
        finally:
            # Also after a cancelled attempt, which the ledger may still grant.
            if attempt.was_sent:
                back = msgspec.msgpack.encode(msgspec.structs.replace(request, ms=0))
                released = self.queue.post(groups.LEASE, back)
                if is_held:
                    await asyncio.wait({released}, timeout=RELEASE_S)

    async def _request(self, request: leases.Request, attempt: _LeaseAttempt) -> tuple[int, float]:
        """The token and until when it may be used; or 0, and when the other holder's time ends."""
        now = asyncio.get_running_loop().time
        began = now()
        self.queue.fit.require()
        if self._place is not None:
            raise _only_reads()
        sent = self.queue.put(groups.LEASE, msgspec.msgpack.encode(request))
        try:
            outcome, *_ = await self._explained("lease", sent)
        finally:
            attempt.was_sent |= not self.queue.withdraw(sent)
        token, left_ms = msgspec.json.decode(outcome[1:])
        return token, began + request.ms / 1000 * LEASE_USED if token else now() + left_ms / 1000

    async def _acquire(self, request: leases.Request, attempt: _LeaseAttempt) -> tuple[int, float]:
        node, now, has_warned = self._node, asyncio.get_running_loop().time, False
        while True:
            token, until = await self._request(request, attempt)
            if token and until - now() > request.ms / 2000:
                return token, until
            if token and not has_warned:
                has_warned = True
                log.warning("a lease waits: its grant took much of its time; give it more seconds")
            with suppress(TimeoutError):
                async with asyncio.timeout_at(max(until, now() + REQUEST_AGAIN_S)):
                    while not token:
                        state, received = await self._state(), node.heard
                        if leases.held(state, self._rules.prefix, request.name) is None:
                            break
                        await node.news(received)

    async def _renew(self, request: leases.Request, token: int, limit: asyncio.Timeout) -> None:
        with suppress(P2pmedError):  # then the lease runs out
            while True:
                await asyncio.sleep(request.ms / 4000)
                renewed, until = await self._request(request, _LeaseAttempt())
                if limit.expired():
                    return
                limit.reschedule(until if renewed == token else 0)
