"""``node.topic``: durable publish and subscribe, over the author logs.

A named reader's cursor is a row of ``Space.LOCAL``. It moves past a message when the reader asks
for the next one, so after a crash a message may come again, and none is missed.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final

from p2pmed.aio.streams import resumable
from p2pmed.errors import ConfigError
from p2pmed.functions.checked_values import require_text
from p2pmed.functions.receipts import Receipt
from p2pmed.kinds.fields import DAY_MS
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.retention import DAYS_MAX
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.ledger_merge import admitted_ledgers
from p2pmed.mesh.machines.history import Compacted
from p2pmed.mesh.posts import (
    MESSAGE_BYTES_MAX,
    POST,
    POSTS,
    KeptPosts,
    Post,
    Posts,
    message_id,
    shortest_keep_days,
)
from p2pmed.node.lifecycle.news import BEGINNING, Unread, read_cursor
from p2pmed.node.topics.allowance import Allowance
from p2pmed.node.topics.message import Message, topic_name, with_type
from p2pmed.node.topics.outbox import Outbox
from p2pmed.node.topics.typed_data import TypedData
from p2pmed.replica.maintenance.snapshots import Snapshots
from p2pmed.sentences import say
from p2pmed.wire import cbor
from p2pmed.wire.hashing import labelled_digest
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort
    from p2pmed.replica.ordering.local_ledger import LocalLedger


CURSOR: Final = b"topics."
"""Before a reader's hash: its cursor. Before that and a group's id: how many of it were read."""
CURSOR_1: Final = b"topic."
"""The cursor of version 0.3.0, which passed over groups."""
SLICE: Final = 256
"""Entries looked at before the cursor is flushed and other tasks get their turn."""
FETCHING_S: Final = 0.1
ONE_GAP_MS: Final = 3_600_000
"""A node that was away finds one gap in steps: by its own expiry, and then by a snapshot."""


class Topic[T]:
    """A named stream of messages, which every member stores; made by ``Node.topic``."""

    def __init__(
        self,
        node: OperatorPort,
        name: str,
        allowance: Allowance,
        outbox: Outbox | None = None,
        of: Any = bytes,
        keep_days: int | None = None,
    ) -> None:
        if node.inner.core.registry.find(POST.name, POST.version) is None:
            raise ConfigError(
                "this medical node has no topics", hint="pass topics=True to join() on every node"
            )
        if keep_days is not None and not (type(keep_days) is int and 1 <= keep_days <= DAYS_MAX):
            raise ConfigError(say("{0} is a number from 1 to {1}", "keep_days", DAYS_MAX))
        self._node, self._keep_days = node, keep_days
        self._outbox = outbox or Outbox(node, allowance)
        self._typed = TypedData(of, MESSAGE_BYTES_MAX)
        self.name = topic_name(name)

    async def publish(self, data: T) -> Receipt:
        """Publish a message, and return once it is on this disk, even if no peer is connected.

        Raises ``InvalidTransaction`` if the message has the wrong type or is larger than 64 KiB,
        ``DiskFull`` if the database has reached ``max_mb``, and the errors of ``Node.submit``.
        """
        return await self._outbox.put(self.name, self._typed.encode(data), self._keep_days)

    def subscribe(self, reader: str = "") -> AsyncGenerator[Message[T]]:
        """Iterate over the topic's messages, including this node's own, until the node closes.

        With a ``reader`` name, you get each message at least once, starting with the oldest one on
        this node, and resume after a restart. Without a name, you get the messages that arrive
        after this call.

        Raises ``Compacted`` once if messages may have expired before the reader got them. Subscribe
        again to continue.
        """
        require_text("reader", reader or "")
        if not reader:
            with self._node.inner.news.reading(None) as unread:
                return resumable(self._messages(unread.cursor(), b""))
        name, disk = (
            labelled_digest("topic reader", cbor.encode([self.name, reader])),
            self._node.desk.disk,
        )
        cursor, old = (
            disk.get(Space.LOCAL, each + name) or BEGINNING for each in (CURSOR, CURSOR_1)
        )
        return resumable(self._messages(cursor, CURSOR + name, old))

    async def _messages(
        self, cursor: bytes, row: bytes, old: bytes = BEGINNING
    ) -> AsyncGenerator[Message[T]]:
        singles_from = {log_key: min(places) for log_key, places in read_cursor(old).items()}
        node = self._node
        with node.inner.news.reading(cursor) as unread:
            while await self._fetched():
                received, moved = node.heard, False
                await self._check_gaps(unread, row, is_new=cursor == BEGINNING)
                for count, entry in enumerate(unread.until_gap(), start=1):
                    is_read = entry.kind == POST.name and entry.seq < singles_from.get(
                        entry.log_key, 0
                    )
                    for message in () if is_read else self._unread_in(entry, row, unread):
                        yield message
                        if node.inner.shell.stopped.cancelled():
                            return
                        moved = bool(row)
                    if count % SLICE == 0:
                        await (node.desk.flush() if moved else asyncio.sleep(0))
                        moved = False
                self._save(row, unread)  # what was passed may expire, and is not missed then
                if moved:
                    await node.desk.flush()
                if not (unread.deleted or await node.news(received)):
                    return

    async def _check_gaps(self, unread: Unread, row: bytes, *, is_new: bool) -> None:
        """Move a reader up to its next messages. Raises ``Compacted`` if that passes over deleted
        transactions, unless the reader ``is_new``.
        """
        desk = self._node.desk
        async for _ in desk.paced(unread.skip_until((POST.name, POSTS.name)), SLICE):
            pass
        deleted = unread.deleted and self._may_have_expired(unread.first_deleted)
        unread.deleted, unread.first_deleted = 0, {}
        self._save(row, unread)
        warned, now = self._node.inner.news.warned_readers, desk.now_ms()
        if deleted and not is_new and (not row or abs(now - warned.get(row, 0)) > ONE_GAP_MS):
            warned[row] = now
            await desk.flush()
            raise Compacted(
                "messages may have expired before this reader came to them",
                hint="subscribe again, to go on with those that are left",
            )

    def _may_have_expired(self, deleted: Mapping[LogKey, int]) -> bool:
        """Whether entries from these places on may have been this topic's.

        They were not if only a topic with a lower ``keep_days`` could have lost them by now.
        """
        core, retention = self._node.inner.core, self._node.inner.shell.config.retention
        home, usual_days = core.home, retention.days.get(POST.name)
        if home is None or core.is_placing or usual_days is None:
            return True
        state, expiry = home.chain.state, core.component(Snapshots).expiry
        days = min(self._keep_days or usual_days, shortest_keep_days(state, self.name))
        if days <= min(usual_days, shortest_keep_days(state)):
            return True
        blocks = [home.chain.block_of(log_key, seq) for log_key, seq in deleted.items()]
        return any(block is None or expiry.is_older(block, days) for block in blocks) or (
            self._has_changed_ledger(home, days)
        )

    def _has_changed_ledger(self, home: LocalLedger, days: int) -> bool:
        """Whether a merge, or a recovery within ``days``, may have given entries newer blocks."""
        genesis = home.founding.genesis
        is_recent = genesis.created > self._node.desk.now_ms() - days * DAY_MS
        return bool(genesis.predecessor and is_recent) or bool(admitted_ledgers(home.chain.state))

    def _save(self, row: bytes, unread: Unread) -> None:
        disk = self._node.desk.disk
        if row and not unread.deleted and disk.get(Space.LOCAL, row) != (cursor := unread.cursor()):
            disk.stage(Space.LOCAL, row, cursor)

    async def _fetched(self) -> bool:
        """Wait for what a snapshot left out, which comes newest first; ``False`` once closed."""
        inner = self._node.inner
        stopped, now = inner.shell.stopped, inner.world.clock.now
        while inner.core.component(Snapshots).is_fetching(now()) and not stopped.done():
            await asyncio.wait({stopped}, timeout=FETCHING_S)
        if stopped.cancelled():
            return False
        inner.refuse_if_stopped()
        return True

    def _unread_in(self, entry: Entry, row: bytes, unread: Unread) -> Iterator[Message[T]]:
        """The topic's messages in a transaction; asking for the next one moves the cursor."""
        node, disk = self._node, self._node.desk.disk
        body = node.body(entry) if entry.kind in (POST.name, POSTS.name) else None
        if not isinstance(body, Post | Posts | KeptPosts) or body.topic != self.name:
            return
        if node.receipt(entry.id).verdict.code == Rejection.AUTHOR_REVOKED:
            return
        opening = node.desk.logs.opening(entry.log_key)
        known = node.inner.core.trust.opened_by(opening) if opening else None
        name, data = (
            known.name if known else "",
            (body.data,) if isinstance(body, Post) else body.data,
        )
        within = row + entry.id if row and len(data) > 1 else b""
        read = disk.get(Space.LOCAL, within) if within else None
        for place in range(read[0] if read else 0, len(data)):
            id_ = message_id(entry.id, place)
            message: Message[T] = Message(
                id=id_,
                device=entry.author,
                sender=name,
                data=data[place],
                time_ms=entry.envelope.wall,
            )
            yield with_type(message, self._typed)
            if within:
                disk.stage(
                    Space.LOCAL, within, bytes([place + 1]) if place + 1 < len(data) else None
                )
        self._save(row, unread)
