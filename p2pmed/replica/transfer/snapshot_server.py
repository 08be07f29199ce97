"""Giving a ledger's state, its orderings and old entries to devices that begin far behind.

The receiver trusts nothing of this: a state's sum is in a certified block, an ordering is under
that block's two roots, and an entry has the id that the ordering names
(``replica/transfer/state_parts.py``).

Theory of operation. The first question about the state makes this node hold it as it is after its
last block (``ledger/parts.py``): blocks go on, and the parts that are told of stay what they were.
Any other node that has the same rows under a part's start gives it as well, whatever its height.
Each reader has a hold of its own, so none can end another's transfer. Only reading on prolongs it:
who begins may have executed more already, and would be told of that state again and again.

Failure table: a question for what is not here gets an empty answer; a state that changed too much
while it was read is dropped, and the next question holds a newer one; a question costs no
more than one part, one page or one block's ids.

Byte-exact: ``spec/snapshot.md``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Annotated, Final

import msgspec

from p2pmed.consensus.transfer import SnapshotHolds
from p2pmed.engine import Instant
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.block_order import Ordering, ordering_of
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.parts import HeldState, PartRef, Read, StateKey, pack, read_part
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock, StoredRows
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_ENTRIES_MAX, BLOCK_CONTENT_BYTES_MAX, FRAME_BYTES_MAX, PEERS_MAX
from p2pmed.values import Value, field
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes16, Bytes32, NonNegativeInt, Wire
from p2pmed.wire.hashing import hash_bytes
from p2pmed.world import Disk, Space

PARTS_A_PAGE: Final = 16
"""Some 8,000 rows read and hashed for one question: ten milliseconds."""
HOLD_MS: Final = 120_000
"""How long a state is held after its reader's last question."""
HELD_STATES_MAX: Final = 4
"""Further readers share the newest."""
ORDER_IDS_MAX: Final = 512
"""Ids are added to an answer while it has fewer: each costs decoding an entry."""
ORDERS_A_PAGE: Final = 256
BODIES_BYTES_MAX: Final = 64 * 1024
assert BATCH_ENTRIES_MAX == 256  # the bits of ``Kept``


class OutlineAsk(Wire, tag=70):
    """Which parts the state has from ``start`` on, please."""

    ledger: Bytes32
    height: NonNegativeInt
    """Of the state that is being read. To begin: 0, or a height that the state must be above."""
    start: StateKey


class Outline(Wire, tag=71):
    """A page of the parts of the state after ``height``."""

    ledger: Bytes32
    height: NonNegativeInt
    """0: no state of that ledger is here."""
    start: StateKey
    parts: Annotated[tuple[PartRef, ...], msgspec.Meta(max_length=PARTS_A_PAGE)]
    following: StateKey
    """Where the next page begins; empty at the end."""


class PartAsk(Wire, tag=72):
    """The rows of one part, please."""

    ledger: Bytes32
    part: PartRef


class PartRows(Wire, tag=73):
    """A part, encoded; empty if these rows are not here."""

    hash: Bytes32
    part: bytes


class OrderRequest(Wire, tag=74):
    """What the blocks above ``height`` order, please."""

    ledger: Bytes32
    height: NonNegativeInt


class Orders(Wire, tag=75):
    """Orderings in the order of height; none if the next one is not known here."""

    ledger: Bytes32
    orders: Annotated[tuple[Ordering, ...], msgspec.Meta(max_length=ORDERS_A_PAGE)]


class BodyRequest(Wire, tag=76):
    """Entries ``start <= seq < end`` of a log, the last ones first, please."""

    author: Bytes32
    incarnation: Bytes16
    start: NonNegativeInt
    end: NonNegativeInt


class Bodies(Wire, tag=77):
    """Entries downward from ``end``: signed bytes, empty where one is not here."""

    author: Bytes32
    incarnation: Bytes16
    end: NonNegativeInt
    entries: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=BATCH_ENTRIES_MAX)]


class KeepRequest(Wire, tag=78):
    """Which of the 256 entries from ``start`` on have you, please?"""

    author: Bytes32
    incarnation: Bytes16
    start: NonNegativeInt


class Kept(Wire, tag=79):
    """A bit for each, the lowest of the first byte for the first; set if it is here, whole."""

    author: Bytes32
    incarnation: Bytes16
    start: NonNegativeInt
    held: Bytes32


class ExecutedLedger(Value):
    """The ledger that is executed here, as far as it is."""

    ledger: bytes
    height: int
    state: StoredRows
    elders: Mapping[bytes, int] = field(default_factory=dict)
    """The ledgers that it follows, each with its last height that counts."""
    is_closed: bool = False
    """Whether this node has left it after a merge."""

    def last_of(self, ledger: bytes) -> int:
        """Up to which height ``ledger`` led to this state; 0 if it did not."""
        return self.height if ledger == self.ledger else self.elders.get(ledger, 0)


class Giving:
    """Answers questions from what this node has. ``home()`` is the ledger executed here.

    ``closed()`` gives those that it has executed to their end, whose states no longer change.
    """

    def __init__(
        self,
        *,
        disk: Disk,
        logs: AuthorLogs,
        home: Callable[[], ExecutedLedger | None],
        closed: Callable[[], Iterable[ExecutedLedger]] = tuple,
    ) -> None:
        self._disk = disk
        self._logs = logs
        self._home, self._closed = home, closed
        self._holds = SnapshotHolds[bytes, HeldState](HOLD_MS, PEERS_MAX)

    @property
    def deadline(self) -> Instant | None:
        """The next time at which a snapshot no longer needs to be kept for a peer."""
        return self._holds.deadline

    def answer(
        self,
        request: OutlineAsk | PartAsk | OrderRequest | BodyRequest,
        now: Instant,
        reader: bytes = b"",
    ) -> Outline | PartRows | Orders | Bodies:
        """What is here of what is asked for."""
        match request:
            case OutlineAsk():
                return self._outline(request, now, reader)
            case PartAsk():
                return self._part(request, now, reader)
            case OrderRequest():
                return self._orders(request)
        return self._bodies(request)

    def on_deadline(self, now: Instant) -> None:
        """Drop the states that nobody reads any longer."""
        self._holds.expire(now)
        if (home := self._home()) is not None:
            read = self._holds.states
            home.state.held = [each for each in home.state.held if each in read]

    def _executed_state(self, ledger: bytes) -> ExecutedLedger | None:
        """The state here that ``ledger`` has led to."""
        if (home := self._home()) is not None and home.last_of(ledger):
            return home
        return next((each for each in self._closed() if each.last_of(ledger)), None)

    def _held_for(self, home: ExecutedLedger, reader: bytes) -> HeldState | None:
        held = self._holds.get(reader)
        return held if held in home.state.held else None

    def _prolong(self, reader: bytes, held: HeldState, now: Instant) -> None:
        self._holds.prolong(reader, held, now)
        self.on_deadline(now)

    def _hold(self, home: ExecutedLedger, reader: bytes, now: Instant) -> HeldState:
        """Let ``reader`` give up what it reads, for the present state if there is room for it."""
        self._holds.release(reader)
        self.on_deadline(now)
        states = home.state.held
        if not states or (states[-1].height < home.height and len(states) < HELD_STATES_MAX):
            states.append(HeldState(home.state.rows, home.height))
        self._prolong(reader, states[-1], now)
        return states[-1]

    def _outline(self, request: OutlineAsk, now: Instant, reader: bytes) -> Outline:
        home = self._executed_state(request.ledger)
        if home is None or home.ledger != request.ledger:
            return Outline(ledger=request.ledger, height=0, start=b"", parts=(), following=b"")
        held = self._held_for(home, reader)
        if home.is_closed:
            held = HeldState(home.state.rows, home.height)
        elif held is None or (not request.start and held.height <= request.height < home.height):
            held = self._hold(home, reader, now)  # or it has that state, and cannot execute on
        elif request.height == held.height:
            self._prolong(reader, held, now)
        start = request.start if request.height == held.height else b""
        parts: list[PartRef] = []
        at: bytes | None = start
        while at is not None and len(parts) < PARTS_A_PAGE:
            rows, following = read_part(held.read, at)
            parts.append(PartRef(start=at, hash=hash_bytes(pack(rows))))
            at = following
        return Outline(
            ledger=request.ledger,
            height=held.height,
            start=start,
            parts=tuple(parts),
            following=at or b"",
        )

    def _part(self, request: PartAsk, now: Instant, reader: bytes) -> PartRows:
        home = self._executed_state(request.ledger)
        if home is not None and home.ledger == request.ledger:
            reads: list[Read] = [home.state.rows]
            if (held := self._held_for(home, reader)) is not None:
                self._prolong(reader, held, now)
                reads.insert(0, held.read)
            for read in reads:
                raw = pack(read_part(read, request.part.start)[0])
                if hash_bytes(raw) == request.part.hash and len(raw) < FRAME_BYTES_MAX - 1_024:
                    return PartRows(hash=request.part.hash, part=raw)
        return PartRows(hash=request.part.hash, part=b"")

    def _orders(self, request: OrderRequest) -> Orders:
        home = self._executed_state(request.ledger)
        orders: list[Ordering] = []
        count = 0
        height = request.height + 1
        last = home.last_of(request.ledger) if home is not None else 0
        while height <= last and len(orders) < ORDERS_A_PAGE:
            raw = self._disk.get(Space.BLOCK, request.ledger + height.to_bytes(8, "big"))
            if raw is None:
                break
            content = codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX).block.content
            body = decode_block_body(content, limit=BLOCK_CONTENT_BYTES_MAX)
            count += body.summary.count
            if orders and count > ORDER_IDS_MAX:
                break
            ordering = ordering_of(self._disk, self._logs, request.ledger, height, body)
            if ordering is None:
                break
            orders.append(ordering)
            height += 1
        return Orders(ledger=request.ledger, orders=tuple(orders))

    def _bodies(self, request: BodyRequest) -> Bodies:
        log_key = LogKey(request.author, request.incarnation)
        found: list[bytes] = []
        size = 0
        end = min(request.end, self._logs.next_seq(log_key))
        for seq in range(end - 1, max(request.start, end - BATCH_ENTRIES_MAX) - 1, -1):
            raws = self._logs.read(log_key, seq, seq + 1, bytes_max=1)
            size += len(raws[0]) if raws else 1
            if found and size > BODIES_BYTES_MAX:
                break
            found += raws or [b""]
        return Bodies(
            author=request.author, incarnation=request.incarnation, end=end, entries=tuple(found)
        )
