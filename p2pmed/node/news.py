"""What happens at a node, told to programs and to its own services."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import TYPE_CHECKING, Any, Final, Literal, TypeVar

from p2pmed.aio.receipts import Waiters
from p2pmed.errors import ConfigError
from p2pmed.gossip.progress import CatchingUp
from p2pmed.ledger.transaction import Entry
from p2pmed.node.core import events as node_events
from p2pmed.node.core.replica import Replica
from p2pmed.node.progress import progress_text
from p2pmed.node.unread import Unread
from p2pmed.sentences import say
from p2pmed.values import Value, replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.node import Node

T = TypeVar("T")

QUEUE_MAX: Final = 10_000
"""Happenings kept for one slow reader of ``events``; beyond it, it is told that it missed some."""


class Happening(Value, kw_only=True):
    """An event from ``Node.events``: a transaction arrived or became final, or an alarm."""

    what: Literal["stored", "final", "alarm", "founded", "urgent", "progress"]
    """*Urgent*: a transaction came before its log, and is not connected yet; it is told of as
    *stored* later. *Progress*: how far the node is with what it lacks, in ``text``."""
    entry: Entry | None = None
    body: Wire | None = None
    verdict: str = ""
    text: str = ""
    ids: tuple[bytes, ...] = ()
    cursor: bytes = b""
    """Pass it to ``events`` to go on after this one."""


class News:
    """Of one node."""

    def __init__(self, node: Node, waiters: Waiters) -> None:
        self._node = node
        self._waiters = waiters
        self._listeners: list[deque[Happening]] = []
        self._readers: list[Unread] = []
        self.alarms: deque[node_events.Alarm] = deque(maxlen=1_000)
        self.stored: tuple[Callable[[Sequence[Entry]], None], ...] = ()
        """Services that hear of all that is stored."""
        self.file_grown: Callable[[], None] = lambda: None
        """Called when more of an attachment has arrived."""
        self.heard = asyncio.Event()
        """Set when something happens next: take it before looking, wait by ``after`` then."""

    async def events(
        self, kinds: Iterable[type[Wire]] | None, cursor: bytes | None
    ) -> AsyncGenerator[Happening, None]:
        """See ``Node.events``."""
        wanted = tuple(kinds) if kinds is not None else None
        for each in wanted or ():
            self._check_kind(each)
        queue = deque[Happening]()
        with self.reading(cursor) as unread, _among(self._listeners, queue):
            while True:
                heard = self.heard  # taken first: what happens while the reader works is not lost
                for entry in unread:
                    body = self._node.body(entry)
                    if wanted is None or isinstance(body, wanted):
                        yield Happening(
                            what="stored", entry=entry, body=body, cursor=unread.cursor()
                        )
                here = unread.cursor() if queue else b""
                while queue:
                    happening = queue.popleft()
                    is_wanted = wanted is None or happening.body is None
                    if is_wanted or isinstance(happening.body, wanted or ()):
                        yield replace(happening, cursor=here)
                if not await self.after(heard):
                    return

    def reading(self, cursor: bytes | None) -> AbstractContextManager[Unread]:
        """A reader of stored transactions, from ``cursor`` or from now on, while the block runs."""
        return _among(self._readers, Unread(self._node.inner.replica, cursor))

    def _check_kind(self, wanted: object) -> None:
        """Raises ``ConfigError`` for a class that no transaction has: it would never come."""
        bodies = (kind.body for kind in self._node.inner.replica.registry)
        if not isinstance(wanted, type) or not any(issubclass(body, wanted) for body in bodies):
            name = getattr(wanted, "__name__", type(wanted).__name__)
            raise ConfigError(
                say("{0} is not a registered transaction type", name),
                hint="clinical facts arrive sealed: use node.patients.follow",
            )

    async def after(self, heard: asyncio.Event) -> bool:
        """Wait for ``heard``; ``False`` if the node was closed. Raises what stopped it."""
        stopped = self._node.inner.shell.stopped
        waiting: asyncio.Future[Any] = asyncio.ensure_future(heard.wait())
        try:
            await asyncio.wait({waiting, stopped}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            waiting.cancel()
        if stopped.done() and not stopped.cancelled():
            stopped.result()
        return not stopped.cancelled()

    def renew(self, replica: Replica) -> None:
        """The node began again from its disk."""
        for reader in self._readers:
            reader.renew(replica)

    def on_notice(self, notice: node_events.Notice) -> None:
        """The node says that something happened."""
        match notice:
            case node_events.PeerHolds():
                self._waiters.moved(notice.lane, notice.next_seq, copies=True)
                return
            case node_events.FileGrown():
                self.file_grown()
                return
            case node_events.EntriesStored(entries):
                for hear in self.stored:
                    hear(entries)
                for reader in self._readers:
                    reader.came(entries)
            case node_events.Final(_, height, entries):
                for entry, verdict in notice.judged if self._listeners else ():
                    self._tell(
                        Happening(
                            what="final",
                            entry=entry,
                            body=self._node.body(entry),
                            verdict=verdict.code,
                            text=str(height),
                        )
                    )
                for lane, seq in {entry.lane: entry.envelope.seq for entry in entries}.items():
                    self._waiters.moved(lane, seq + 1)  # a block has each log in its order
            case node_events.AnchorsMoved() | node_events.SnapshotPlaced():
                self._waiters.moved_all()
            case node_events.Alarm(kind, ids, text):
                self.alarms.append(notice)
                self._node.neighbours.hear(notice)
                self._tell(Happening(what="alarm", text=f"{kind} {text}".strip(), ids=ids))
            case node_events.CameAhead(entry):
                self._tell(Happening(what="urgent", entry=entry, body=self._node.body(entry)))
            case CatchingUp():
                self._tell(Happening(what="progress", text=progress_text(notice)))
            case node_events.LedgerFounded(ledger):
                self._tell(Happening(what="founded", ids=(ledger,)))
                self._waiters.moved_all()
            case node_events.Halted(ledger, reason):
                self._tell(Happening(what="alarm", text=f"halted: {reason}", ids=(ledger,)))
                self._waiters.moved_all()
        self.heard.set()
        self.heard = asyncio.Event()

    def _tell(self, happening: Happening) -> None:
        for queue in self._listeners:
            if len(queue) >= QUEUE_MAX:
                queue.clear()
                queue.append(Happening(what="alarm", text="missed: this reader is too slow"))
            queue.append(happening)


@contextmanager
def _among(items: list[T], item: T) -> Iterator[T]:
    """Keep ``item`` in ``items`` while the block runs; by identity, as empty queues are equal."""
    items.append(item)
    try:
        yield item
    finally:
        items[:] = [each for each in items if each is not item]
