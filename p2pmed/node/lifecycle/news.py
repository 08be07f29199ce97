"""What happens at a node, told to programs and to its own services."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import AsyncGenerator, Callable, Container, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from typing import TYPE_CHECKING, Annotated, Any, Final, Generic, Literal, TypeVar

import msgspec

from p2pmed.aio.waiters import Waiters
from p2pmed.errors import ConfigError, DecodeError, Invalid
from p2pmed.gossip.progress import CatchingUp
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.copies import COPIES_LOG_KEY
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.county import ANCHOR_TYPE
from p2pmed.node.status.progress import progress_text
from p2pmed.replica import events as node_events
from p2pmed.replica.interface import Core
from p2pmed.sentences import say
from p2pmed.values import Value, replace
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import NonNegativeInt, Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

log = logging.getLogger("p2pmed.node")

Body_co = TypeVar("Body_co", bound=Wire, default=Wire, covariant=True)

QUEUE_MAX: Final = 10_000
"""Happenings kept for one slow reader of ``events``; beyond it, it is told that it missed some."""


class Happening(Value, Generic[Body_co], kw_only=True):
    """An event from ``Node.events``: a transaction arrived or became final, or an alarm."""

    what: Literal["stored", "final", "alarm", "founded", "urgent", "progress"]
    """*Urgent*: a transaction came before its log, and is not connected yet; it is told of as
    *stored* later. *Progress*: how far the node is with what it lacks, in ``text``."""
    entry: Entry | None = None
    """The transaction, for ``stored``, ``final`` and ``urgent``."""
    body: Body_co | None = None
    """That transaction's decoded body."""
    verdict: str = ""
    """For ``final``: the verdict's code, such as ``applied``."""
    text: str = ""
    """An alarm's kind and details, a progress report, or for ``final`` the block's height."""
    ids: tuple[bytes, ...] = ()
    """The ids that an alarm concerns; for ``founded``, the ledger's id."""
    cursor: bytes = b""
    """Pass it to ``events`` to go on after this one."""
    raw: Wire | None = None
    """The body as it is stored. It differs from ``body`` if ``kinds`` asked for an earlier version
    of its type."""


class News:
    """Of one node."""

    def __init__(self, node: OperatorPort, waiters: Waiters) -> None:
        self._node = node
        self._waiters = waiters
        self._listeners: list[deque[Happening]] = []
        self._readers: list[Unread] = []
        self.alarms: deque[node_events.Alarm] = deque(maxlen=1_000)
        self.stored: tuple[Callable[[Sequence[Entry]], None], ...] = ()
        """Services that hear of all that is stored."""
        self.warned_readers: dict[bytes, int] = {}
        """When each named reader of a topic was last told of a gap."""
        self.file_grown: Callable[[], None] = lambda: None
        """Called when more of an attachment has arrived."""
        self.peer_said: Callable[[bytes, object], None] = lambda peer, message: None
        """Called with a peer's question to the application, or its answer."""
        self.heard = asyncio.Event()
        """Set when something happens next: take it before looking, wait by ``after`` then."""

    async def events(
        self, kinds: Iterable[type[Wire]] | None, cursor: bytes | None
    ) -> AsyncGenerator[Happening[Any]]:
        """See ``Node.events``."""
        wanted = tuple(kinds) if kinds is not None else None
        for each in wanted or ():
            self._check_kind(each)
        queue, registry = deque[Happening](), self._node.inner.core.registry
        with self.reading(cursor) as unread, _among(self._listeners, queue):
            while True:
                change_event = (
                    self.heard
                )  # taken first: what happens while the reader works is not lost
                for entry in unread:
                    raw = self._node.body(entry)
                    body = raw if wanted is None else registry.as_one_of(raw, wanted)
                    if wanted is None or body is not None:
                        yield Happening(
                            what="stored", entry=entry, body=body, raw=raw, cursor=unread.cursor()
                        )
                here = unread.cursor() if queue else b""
                while queue:
                    happening = queue.popleft()
                    raw = happening.body
                    body = raw if wanted is None else registry.as_one_of(raw, wanted)
                    if raw is None or body is not None:
                        yield replace(happening, body=body, raw=raw, cursor=here)
                if not await self.after(change_event):
                    return

    def reading(self, cursor: bytes | None) -> AbstractContextManager[Unread]:
        """A reader of stored transactions, from ``cursor`` or from now on, while the block runs."""
        return _among(self._readers, Unread(self._node.inner.core, cursor))

    def _check_kind(self, wanted: object) -> None:
        """Raises ``ConfigError`` for a class that no transaction has: it would never come."""
        bodies = (kind.body for kind in self._node.inner.core.registry)
        if not isinstance(wanted, type) or not any(issubclass(body, wanted) for body in bodies):
            name = getattr(wanted, "__name__", type(wanted).__name__)
            raise ConfigError(
                say("{0} is not a registered transaction type", name),
                hint="clinical facts arrive sealed: use node.patients.follow",
            )

    async def after(self, change_event: asyncio.Event) -> bool:
        """Wait for ``change_event``; ``False`` if the node was closed. Raises what stopped it."""
        self._node.inner.changes.must_be_own_loop()
        stopped = self._node.inner.shell.stopped
        waiting: asyncio.Future[Any] = asyncio.ensure_future(change_event.wait())
        try:
            await asyncio.wait({waiting, stopped}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            waiting.cancel()
        if stopped.done() and not stopped.cancelled():
            stopped.result()
        return not stopped.cancelled()

    def renew(self, core: Core) -> None:
        """The node began again from its disk."""
        for reader in tuple(self._readers):
            reader.renew(core)

    def on_notice(self, notice: node_events.Notice) -> None:
        """The node says that something happened."""
        match notice:
            case node_events.PeerHolds():
                self._waiters.moved(notice.log_key, notice.next_seq, copies=True)
                return
            case node_events.FileGrown() | node_events.PeerSaid():
                self._pass_on(notice)
                return
            case node_events.EntriesStored(entries):
                for receive in self.stored:
                    receive(entries)
                for reader in tuple(self._readers):
                    reader.came(entries)
            case node_events.BlockFinalized(_, height, entries):
                for entry, verdict in notice.judged if self._listeners else ():
                    self._announce(
                        Happening(
                            what="final",
                            entry=entry,
                            body=self._node.body(entry),
                            verdict=verdict.code,
                            text=str(height),
                        )
                    )
                self._ordered(entries)
            case node_events.CallsDecided(entries):
                self._ordered(entries)
            case node_events.AnchorsMoved() | node_events.SnapshotPlaced():
                self._waiters.moved_all()
            case node_events.Alarm(kind, ids, text):
                self.alarms.append(notice)
                if kind == "gave_way":
                    log.warning("%s: `p2pmed doctor` says why", text)
                elif kind in ("machine_missing", "type_unfit"):
                    log.warning("%s; all else goes on", text)
                self._node.neighbours.hear(notice)
                self._announce(Happening(what="alarm", text=f"{kind} {text}".strip(), ids=ids))
            case node_events.CameAhead(entry):
                self._announce(Happening(what="urgent", entry=entry, body=self._node.body(entry)))
            case CatchingUp():
                self._announce(Happening(what="progress", text=progress_text(notice)))
            case node_events.LedgerFounded(ledger):
                self._announce(Happening(what="founded", ids=(ledger,)))
                self._waiters.moved_all()
            case node_events.Halted(ledger, reason):
                self._announce(Happening(what="alarm", text=f"halted: {reason}", ids=(ledger,)))
                self._waiters.moved_all()
        self.heard.set()
        self.heard = asyncio.Event()

    def _pass_on(self, notice: node_events.FileGrown | node_events.PeerSaid) -> None:
        """What changes no log or ledger has one listener, and wakes no reader."""
        if isinstance(notice, node_events.PeerSaid):
            self.peer_said(notice.peer, notice.message)
        else:
            self.file_grown()

    def _ordered(self, entries: Sequence[Entry]) -> None:
        if any(
            entry.kind == ANCHOR_TYPE for entry in entries
        ):  # a following county's is final here
            self._waiters.moved_all()
        for log_key, seq in {entry.log_key: entry.envelope.seq for entry in entries}.items():
            self._waiters.moved(log_key, seq + 1)  # a block has each log in its order

    def _announce(self, happening: Happening) -> None:
        for queue in self._listeners:
            if len(queue) >= QUEUE_MAX:
                queue.clear()
                queue.append(Happening(what="alarm", text="missed: this reader is too slow"))
            queue.append(happening)


@contextmanager
def _among[T](items: list[T], item: T) -> Iterator[T]:
    """Keep ``item`` in ``items`` while the block runs; by identity, as empty queues are equal."""
    items.append(item)
    try:
        yield item
    finally:
        items[:] = [each for each in items if each is not item]


# --- which transactions a reader of events has not been told of yet ---------------------------
# Logs are read upwards, each from the entry after the last one that was told. After a snapshot some
# entries come later than those that follow them (`replica/transfer/entry_fetcher.py`): what was
# passed over because
# it was not here is *owed*, also by the cursor that the reader keeps, and told when it has come.
#
# Rule: each transaction is told once, and those of one log in their order but for what is owed.
# Where more than `OWED_MAX` stretches of a log are, two are taken for one, and some may be told
# twice.
#
# A cursor is an array of `[log (48), seq]`: of each log first the next one to tell, then, for each
# stretch that is owed, its beginning and its end.

CURSOR_BYTES_MAX: Final = 8 * 1024 * 1024
"""Every log that a node may have, about 60 bytes each."""
OWED_MAX: Final = 64
BEGINNING: Final = cbor.encode([])
"""The cursor before every transaction."""

Bytes48 = Annotated[bytes, msgspec.Meta(min_length=48, max_length=48)]


def read_cursor(cursor: bytes) -> dict[LogKey, list[int]]:
    """By log: the next seq to tell, then where stretches that are owed begin and end."""
    places: dict[LogKey, list[int]] = {}
    try:
        raw = cbor.decode(cursor, limit=CURSOR_BYTES_MAX)
        for log_key, seq in codec.convert(raw, list[tuple[Bytes48, NonNegativeInt]]):
            places.setdefault(LogKey.from_bytes(log_key), []).append(seq)
    except DecodeError:
        raise Invalid("not a cursor of this node's events") from None
    if not all(len(each) % 2 for each in places.values()):
        raise Invalid("not a cursor of this node's events")
    return places


class Unread:
    """One reader, from its ``cursor`` on, or from now on.

    Raises ``Invalid`` if the bytes are no cursor.
    """

    def __init__(self, core: Core, cursor: bytes | None) -> None:
        self._core = core
        # The backlog has the logs of copies too, which are not among the readable ones.
        self._next = dict((*core.logs.frontier(), *core.logs.readable_ends()))
        self._backlog = Backlog(core.logs, self._reached, with_copies=True)
        self._owed: dict[LogKey, list[tuple[int, int]]] = {}
        """By log, stretches ``start <= seq < end``."""
        self._came: deque[tuple[LogKey, int]] = deque()
        """What may be here now."""
        self.deleted = 0
        """How many entries were passed over because they had been deleted; may be reset."""
        self.first_deleted: dict[LogKey, int] = {}
        """By log, the seq of the first of those; to be reset with ``deleted``."""
        if cursor is None:
            for log_key, (start, end) in core.gaps.holes.items():
                self._owe(log_key, start, end)
            return
        places = read_cursor(cursor)
        self._next = {log_key: each[0] for log_key, each in places.items()}
        for log_key, (_, *ends) in places.items():
            if ends:
                known = [min(seq, core.logs.next_seq(log_key)) for seq in ends]
                self._owed[log_key] = list(zip(known[::2], known[1::2], strict=True))
        self.renew(core)

    def renew(self, core: Core) -> None:
        """The node may have taken in what is owed while nobody told of it."""
        self._core = core
        self._backlog = Backlog(core.logs, self._reached, with_copies=True)
        for log_key, stretches in self._owed.items():
            self._came += ((log_key, seq) for start, end in stretches for seq in range(start, end))

    def _reached(self, log_key: LogKey) -> int:
        return self._next.get(log_key, 0)

    def came(self, entries: Iterable[Entry]) -> None:
        """These were just stored."""
        if self._owed:
            self._came += (
                (each.log_key, each.seq) for each in entries if each.log_key in self._owed
            )

    def cursor(self) -> bytes:
        """From where another reader would go on."""
        rows = []
        for log_key in sorted(self._next):
            owed = (seq for stretch in self._owed.get(log_key, ()) for seq in stretch)
            rows += [[log_key.to_bytes(), seq] for seq in (self._next[log_key], *owed)]
        return cbor.encode(rows)

    def __iter__(self) -> Iterator[Entry]:
        """Durable entries that were not told, read as they are asked for; each is then told."""
        logs = self._core.logs
        for log_key, next_seq in [
            (log.key, log.durable_next) for log in self._backlog.author_logs()
        ]:
            for entry in logs.entries(log_key, self._reached(log_key), next_seq):
                if self._pass_entry(log_key, entry):
                    yield entry
        yield from self._late()

    def until_gap(self) -> Iterator[Entry]:
        """New entries, until deleted ones are passed over; the entry behind those stays unread."""
        for entry in self:
            if self.deleted:
                self._next[entry.log_key] = entry.seq
                return
            yield entry

    def skip_until(self, kinds: Container[str]) -> Iterator[None]:
        """Pass over each log up to its next entry of these types; yields after each entry."""
        for log in (each for each in self._backlog.author_logs() if each.key != COPIES_LOG_KEY):
            stop = log.durable_next
            for entry in self._core.logs.entries(log.key, self._reached(log.key), stop):
                if entry.kind in kinds:
                    stop = entry.seq
                    break
                self._pass(log.key, entry.seq)
                yield
            if stop > self._reached(log.key):
                self._pass(log.key, stop)
                self._next[log.key] = stop

    def in_order(self) -> Iterator[Entry]:
        """Yield new entries with the logs merged: causes first, and otherwise by hybrid clock."""
        yield from self._late()
        logs = self._core.logs
        rest = {
            log.key: logs.entries(log.key, self._reached(log.key), log.durable_next)
            for log in self._backlog.author_logs()
        }
        heads = {
            log_key: head for log_key, entries in rest.items() if (head := next(entries, None))
        }
        while heads:
            log_key = self._first_of(heads)
            entry = heads.pop(log_key)
            if self._pass_entry(log_key, entry):
                yield entry
            if head := next(rest[log_key], None):
                heads[log_key] = head

    def _first_of(self, heads: dict[LogKey, Entry]) -> LogKey:
        """The oldest's log, unless it refers to an unread entry: a clock may have been ahead."""
        logs = self._core.logs
        log_key = min(heads, key=lambda each: heads[each].envelope.hlc)
        for _ in range(len(heads) - 1):
            places = filter(None, map(logs.position, heads[log_key].envelope.refs))
            causes = (e for e, seq in places if e in heads and seq >= logs.seq_in(e, heads[e]))
            if (cause := next(causes, None)) is None:
                break
            log_key = cause
        return log_key

    def _pass_entry(self, log_key: LogKey, entry: Entry) -> bool:
        """Move past an entry; ``False`` if it is not told here, because it came first as a copy."""
        logs = self._core.logs
        self._pass(log_key, logs.seq_in(log_key, entry))
        return log_key == COPIES_LOG_KEY or entry.id not in logs.copies

    @property
    def has_more(self) -> bool:
        """Whether a durable entry has not been told."""
        return any(log.durable_next > self._reached(log.key) for log in self._backlog.author_logs())

    def author_logs(self) -> list[LogKey]:
        """The logs that have unread entries."""
        return [log.key for log in self._backlog.author_logs()]

    def has_announced(self, entry_id: bytes) -> bool:
        """Whether an entry is behind this reader; one that is in no log counts as such."""
        if (place := self._core.logs.position(entry_id)) is None:
            return True
        log_key, seq = place
        is_owed = any(start <= seq < end for start, end in self._owed.get(log_key, ()))
        return seq < self._reached(log_key) and not is_owed

    def _late(self) -> Iterator[Entry]:
        """What was owed, and has come."""
        logs = self._core.logs
        while self._came:
            log_key, seq = self._came.popleft()
            found = logs.entry(log_key, seq)
            if found is not None and self._settle(log_key, seq):
                yield found

    def _pass(self, log_key: LogKey, seq: int) -> None:
        """The entry at ``seq`` is told next; what is awaited before it is owed from now on."""
        before = self._next.get(log_key, 0)
        self._next[log_key] = seq + 1
        if before == seq:
            return
        for each in range(before, seq) if log_key != COPIES_LOG_KEY else ():
            if self._core.logs.entry(log_key, each) is not None:  # it came between two looks
                self._came.append((log_key, each))
                self._owed.setdefault(log_key, []).append((each, each + 1))
            elif not self._core.gaps.awaits(log_key, each):
                self.deleted += 1
                self.first_deleted.setdefault(log_key, each)
        self._owe(log_key, before, seq)

    def _owe(self, log_key: LogKey, start: int, end: int) -> None:
        """Of this stretch, owe what is awaited; the rest is here, or was deleted."""
        gaps, owed = self._core.gaps, self._owed.setdefault(log_key, [])
        for seq in range(start, end):
            if gaps.awaits(log_key, seq):
                if owed and owed[-1][1] == seq:
                    owed[-1] = owed[-1][0], seq + 1
                else:
                    owed.append((seq, seq + 1))
        owed.sort()
        while len(owed) > OWED_MAX:
            owed[:2] = [(owed[0][0], owed[1][1])]
        if not owed:
            del self._owed[log_key]

    def _settle(self, log_key: LogKey, seq: int) -> bool:
        """Whether the entry was owed; it is not any more."""
        owed = self._owed.get(log_key, [])
        for number, (start, end) in enumerate(owed):
            if start <= seq < end:
                rest = [(start, seq), (seq + 1, end)]
                owed[number : number + 1] = [each for each in rest if each[0] < each[1]]
                if not owed:
                    del self._owed[log_key]
                return True
        return False
