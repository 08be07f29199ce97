"""The messages that one node publishes: those that wait together share a transaction.

There is no timer. A lone message goes at once, and what comes during its flush is the next group.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextvars import Context
from typing import TYPE_CHECKING, Final

from p2pmed.aio.task_ends import cause_of_end, error_for_callers
from p2pmed.errors import Conflict
from p2pmed.functions.receipts import Receipt
from p2pmed.mesh.posts import (
    GROUP_POSTS_MAX,
    MESSAGE_BYTES_MAX,
    POST,
    POSTS,
    KeptPosts,
    Post,
    Posts,
)
from p2pmed.node.joining.obstacles import names_of, validators_without
from p2pmed.node.topics.allowance import Allowance
from p2pmed.node.writing.receipt_source import NodeReceiptSource
from p2pmed.sentences import say
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

RULES_S: Final = 30.0
"""How long a message waits for the ledger to take in topics that were added later."""


class _Waiting(Redacted):
    topic: str
    keep_days: int | None
    actor: bytes
    data: bytes
    stored: asyncio.Future[Receipt]

    @property
    def heading(self) -> tuple[str, int | None, bytes]:
        """What the messages of one transaction have in common."""
        return self.topic, self.keep_days, self.actor


def _body_of(first: _Waiting, data: tuple[bytes, ...]) -> Post | Posts | KeptPosts:
    if first.keep_days is not None:
        return KeptPosts(first.topic, first.keep_days, data)
    return Posts(first.topic, data) if len(data) > 1 else Post(first.topic, first.data)


class Outbox:
    """Writes messages in the order in which they were published."""

    def __init__(self, node: OperatorPort, allowance: Allowance) -> None:
        self._node, self._allowance = node, allowance
        self._loop = node.inner.shell.stopped.get_loop()
        self._waiting: list[_Waiting] = []
        self._sending: list[_Waiting] = []
        self._sender: asyncio.Task[None] | None = None

    def put(self, topic: str, data: bytes, keep_days: int | None = None) -> asyncio.Future[Receipt]:
        """Queue a message; it is dropped if the future is cancelled before its group leaves."""
        self._node.inner.refuse_if_stopped()
        self._node.inner.changes.must_be_own_loop()
        stored: asyncio.Future[Receipt] = self._loop.create_future()
        self._waiting.append(_Waiting(topic, keep_days, self._node.sessions._actor, data, stored))
        if self._sender is None:
            self._start_sender()
        return stored

    def _start_sender(self) -> None:
        self._sender = asyncio.create_task(self._send_all(), context=Context())
        self._sender.add_done_callback(self._on_sender_ended)

    def _on_sender_ended(self, sender: asyncio.Task[None]) -> None:
        """Leave no message without a sender, whatever has ended this one."""
        if (cause := cause_of_end(sender)) is not None:
            for each in (*self._sending, *self._waiting):
                if not each.stored.done():
                    each.stored.set_exception(error_for_callers(cause))
        self._sender = None
        self._sending = []
        self._waiting = [each for each in self._waiting if not each.stored.done()]
        if self._waiting:  # published after the sender's last step, and before this callback
            self._start_sender()

    async def _send_all(self) -> None:
        with self._node.sessions.unattended():  # each message names its own actor
            await self._until_known()
            while waiting := [each for each in self._waiting if not each.stored.done()]:
                self._sending = waiting
                self._waiting = []
                await asyncio.gather(*map(self._send, self._groups(waiting)))

    async def _until_known(self) -> None:
        node, inner = self._node, self._node.inner

        def is_decided() -> bool:
            is_running = node.ledger and not (inner.shell.stopped.done() or inner.halted)
            return not is_running or node.desk.knows(POST.name, 1)

        await inner.changes.until(is_decided, RULES_S)

    def _require_topics(self) -> None:
        """Raise ``Conflict`` if the ledger has no topics, with the validators that lack them."""
        node, core = self._node, self._node.inner.core
        if core.home is None or core.home.halted or node.desk.knows(POST.name, 1):
            return
        if missing := validators_without(core, POST.name):
            text = say("not published: pass topics=True to join() on {0}", names_of(node, missing))
            raise Conflict(text, code="older-rules")

    def _groups(self, waiting: list[_Waiting]) -> Iterator[list[_Waiting]]:
        node, group, size = self._node, waiting[:1], len(waiting[0].data)
        is_running = node.ledger and not node.inner.shell.stopped.done()
        most = GROUP_POSTS_MAX if is_running and node.desk.knows(POSTS.name, 1) else 1
        for each in waiting[1:]:
            size += len(each.data)
            is_alike = each.heading == group[0].heading
            if not is_alike or size > MESSAGE_BYTES_MAX or len(group) == most:
                yield group
                group, size = [], len(each.data)
            group.append(each)
        yield group

    async def _send(self, group: list[_Waiting]) -> None:
        first, data = group[0], tuple(each.data for each in group)
        body = _body_of(first, data)
        pending = ((at, e.stored) for at, e in enumerate(group) if not e.stored.done())
        try:
            self._require_topics()
            receipt = await self._allowance.submit(body, sum(map(len, data)), first.actor)
        except Exception as error:  # it belongs to these callers
            for _, stored in pending:
                stored.set_exception(error)
        else:
            entry = receipt.entry
            for place, stored in pending:
                stored.set_result(Receipt(NodeReceiptSource(self._node), entry, place))
