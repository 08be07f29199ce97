"""``node.question``: ask one connected peer, and await its answer. Nothing is stored."""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final, cast
from weakref import WeakValueDictionary

from p2pmed.errors import (
    ConfigError,
    Conflict,
    Failed,
    InvalidTransaction,
    NotFound,
    P2pmedError,
    Unavailable,
    traceback_places,
)
from p2pmed.functions.checked_values import require_text
from p2pmed.functions.program_arguments import id_in_hex
from p2pmed.node.status.neighbours import Neighbour, connected_neighbour
from p2pmed.node.topics.peer_errors import SENT_ERRORS, decode_error, encode_error
from p2pmed.node.topics.typed_data import TypedData
from p2pmed.replica.network import peer_questions as wire
from p2pmed.replica.network.peer_questions import DATA_BYTES_MAX, PeerAnswer, PeerRequest
from p2pmed.sentences import say
from p2pmed.wire import cbor, codec

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

log = logging.getLogger("p2pmed.node")

Answering = Callable[[bytes, Neighbour], Awaitable[tuple[int, bytes]]]

TIMEOUT_S_MAX: Final = 3_600
ASKED_AT_ONCE: Final = 8
"""Of one peer; further questions wait here. So many of the largest fit its send queue."""
ANSWERED_AT_ONCE: Final = 32
"""For one peer, which is told of further ones that this node is busy."""
LOOK_S: Final = 0.1
"""Between two looks whether the peer is still connected."""


class PeerQuestion[Asked, Answered]:
    """A named question that nodes ask each other directly; made by ``Node.question``."""

    def __init__(self, post: QuestionPost, name: str, requested: Any, answered: Any) -> None:
        if not isinstance(name, str) or not 0 < len(name) <= wire.NAME_CHARS_MAX:
            raise ConfigError(say("a name has 1 to {0} characters", wire.NAME_CHARS_MAX))
        require_text("name", name)
        self.name = name
        self._post = post
        self._question_type = TypedData(requested, DATA_BYTES_MAX)
        self._answered = TypedData(answered, DATA_BYTES_MAX)

    async def ask(
        self,
        peer: Neighbour | bytes | str,
        value: Asked,
        *,
        timeout: float = 10,  # noqa: ASYNC109  the peer is told, and stops working then
        max_bytes: int = DATA_BYTES_MAX,
    ) -> Answered:
        """Ask a connected ``peer``, a neighbour or its key, and return its answer.

        Raises ``TimeoutError`` after ``timeout`` seconds; ``Unavailable`` if the peer is not
        connected, goes, is busy or has an older p2pmed; ``NotFound`` if its program does not answer
        this; ``InvalidTransaction`` for a value of another type, a question over 64 KiB, or an
        answer over ``max_bytes``; and what ``answering`` passes on.
        """
        _check_limit("timeout", timeout, TIMEOUT_S_MAX)
        _check_limit("max_bytes", max_bytes, DATA_BYTES_MAX)
        key = peer.device if isinstance(peer, Neighbour) else peer
        key = id_in_hex("peer", key) if isinstance(key, str) else key
        data = self._question_type.encode(value)
        request = PeerRequest(
            next(self._post.numbers), self.name, data, int(timeout * 1000), int(max_bytes)
        )
        async with asyncio.timeout(timeout):
            answer = await self._post.ask(key, request)
        if answer.outcome == wire.REFUSED:
            raise decode_error(answer.data) or _refusal(wire.FAILED, request)
        if answer.outcome != wire.ANSWERED or len(answer.data) > max_bytes:
            raise _refusal(answer.outcome or wire.TOO_LARGE, request)
        return cast("Answered", self._answered.decode(answer.data))

    @contextmanager
    def answering(
        self, answer: Callable[[Asked, Neighbour], Answered | Awaitable[Answered]]
    ) -> Iterator[None]:
        """Within the block, ``answer(value, asker)`` answers every member that asks.

        It may be ``async``, and is cancelled when the asker's time is over. It runs as the device.
        If it raises ``Invalid``, ``NotFound``, ``Conflict``, ``Denied``, ``Locked`` or
        ``Unavailable``, the asker gets that error with its code and text. Any other is logged here,
        and the asker gets ``Failed`` without its text.
        Raises ``Conflict`` if this node answers the name already.
        """
        if self.name in self._post.answerers:
            raise Conflict(say("this node answers {0} already", repr(self.name)))
        self._post.answerers[self.name] = partial(self._answer, answer)
        try:
            yield
        finally:
            del self._post.answerers[self.name]

    async def _answer(
        self, answer: Callable[[Any, Neighbour], Any], data: bytes, requester: Neighbour
    ) -> tuple[int, bytes]:
        try:
            value = self._question_type.decode(data)
        except InvalidTransaction:
            return wire.UNREADABLE, b""
        try:
            try:
                result = answer(value, requester)
                result = await result if inspect.isawaitable(result) else result
            except SENT_ERRORS as refusal:  # not those of encoding, which are mistakes
                return wire.REFUSED, encode_error(refusal)
            return wire.ANSWERED, self._answered.encode(result)
        except Exception as error:  # an application's fault; its text may be a patient's
            where = traceback_places(error)
            log.error("answering %r failed: %s at %s", self.name, type(error).__name__, where)
            is_long = isinstance(error, InvalidTransaction) and error.code == "too-long"
            return wire.TOO_LARGE if is_long else wire.FAILED, b""


def _check_limit(name: str, value: object, most: int) -> None:
    if not isinstance(value, int | float) or not 0 < value <= most:
        raise ConfigError(say("{0} is a number above 0, up to {1}", name, most))


def _refusal(outcome: int, request: PeerRequest) -> P2pmedError:
    match outcome:
        case wire.UNKNOWN:
            return NotFound(
                say("that peer does not answer {0}", repr(request.name)), code="not-answered"
            )
        case wire.BUSY:
            return Unavailable("that peer is answering too many questions", code="busy")
        case wire.TOO_LARGE:
            text = say("the answer has more than {0} bytes", request.max_bytes)
            return InvalidTransaction(text, code="too-long")
        case wire.UNREADABLE:
            return InvalidTransaction.of("value", "a value is of the wrong type", code="wrong-type")
    return Failed("that peer's program failed to answer; its log says where")


class QuestionPost:
    """One node's open questions, and the answers that it is working on."""

    def __init__(self, node: NodePort) -> None:
        self.answerers: dict[str, Answering] = {}
        self.numbers = count(1)
        self._node = node
        self._awaited: dict[tuple[bytes, int], asyncio.Future[PeerAnswer]] = {}
        self._peer_slots: WeakValueDictionary[bytes, asyncio.Semaphore] = WeakValueDictionary()
        self._working: dict[asyncio.Task[None], bytes] = {}
        node.inner.shell.stopped.add_done_callback(self._cancel_work)

    def _cancel_work(self, _: object) -> None:
        for task in self._working:
            task.cancel()

    async def ask(self, peer: bytes, request: PeerRequest) -> PeerAnswer:
        """Send a question, and wait for as long as the channel that carried it stands."""
        inner = self._node.inner
        inner.changes.must_be_own_loop()
        async with self._peer_slots.setdefault(peer, asyncio.Semaphore(ASKED_AT_ONCE)):
            answer: asyncio.Future[PeerAnswer] = asyncio.get_running_loop().create_future()
            self._awaited[peer, request.number] = answer
            try:
                link = self._send(peer, request)
                while not answer.done():
                    inner.refuse_if_stopped()
                    if link is None or inner.core.links.get(peer) is not link:
                        raise Unavailable("that peer is not connected", code="not-connected")
                    await asyncio.wait({answer}, timeout=LOOK_S)
                return answer.result()
            finally:
                del self._awaited[peer, request.number]

    def _send(self, peer: bytes, message: PeerRequest | PeerAnswer) -> object:
        """Send a message, and return what identifies the channel to ``peer``; ``None`` without one.

        It changes nothing in the core, so it goes straight to the link and takes no step there.
        """
        inner = self._node.inner
        inner.refuse_if_stopped()
        link = inner.core.links.get(peer)
        if link is None:
            return None
        if inner.core.ledgers.versions[peer] < wire.SINCE:
            raise Unavailable("that peer's p2pmed is too old to be asked", code="too-old")
        inner.shell.links.send(peer, cbor.encode_trusted(codec.plain(message)), control=False)
        return link

    def hear(self, peer: bytes, message: object) -> None:
        """Take a peer's question or answer. An answer that nobody awaits any more is dropped."""
        if isinstance(message, PeerAnswer):
            if (awaited := self._awaited.get((peer, message.number))) and not awaited.done():
                awaited.set_result(message)
        elif isinstance(message, PeerRequest):
            working = Counter(self._working.values())[peer]
            if working < 2 * ANSWERED_AT_ONCE:  # beyond that not even a refusal is queued
                work = self._reply(peer, message, is_busy=working >= ANSWERED_AT_ONCE)
                task = asyncio.create_task(work, context=Context())
                self._working[task] = peer
                task.add_done_callback(self._working.pop)

    async def _reply(self, peer: bytes, request: PeerRequest, *, is_busy: bool) -> None:
        await asyncio.sleep(0)  # an eager task would run the application within the node's step
        requester = connected_neighbour(self._node, peer)
        answer, outcome, data = self.answerers.get(request.name), wire.UNKNOWN, b""
        with suppress(TimeoutError, P2pmedError):  # the asker has given up, or the node has closed
            if answer is not None and requester is not None:
                async with asyncio.timeout(min(request.timeout_ms / 1000, TIMEOUT_S_MAX)):
                    outcome, data = (
                        (wire.BUSY, b"") if is_busy else await answer(request.data, requester)
                    )
            if outcome == wire.ANSWERED and len(data) > request.max_bytes:
                outcome, data = wire.TOO_LARGE, b""
            self._send(peer, PeerAnswer(request.number, outcome, data))
