"""Set reconciliation: check that neighbours with equal frontiers have the same transactions.

A frontier says how far logs reach. Two nodes whose frontiers are equal can still hold different
things: a cloned device gave each another branch, or a disk forgot a row. So once a day, and after
a stick was taken in, a node compares the ids of all it holds with a neighbour that seems equal
(``replica/reconciliation``), and asks for what it lacks. A branch that comes so is a fork, and is
treated as one (``replica/logs/admission.py``).

Ids are compared without their times: the disk has them in order, so the set is read and not
worked out, a slice at a time.

Rule: one set, one question and one answer to each peer at a time; nothing of a comparison counts
but the entries that come of it, which prove themselves.

Failure table: a neighbour that is silent for ``IDLE_MS`` is left; one that differs in more than a
tenth is left to gossip; a set beyond ``ITEMS_MAX`` is refused with an empty answer; what is no
message drops the peer.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Annotated, Final, TypeAlias

import msgspec

from p2pmed.engine import Instant, earliest_deadline
from p2pmed.errors import REQUEST_ERRORS, RemoteProtocolError
from p2pmed.gossip.messages import Push
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BATCH_BYTES_MAX, BATCH_ENTRIES_MAX
from p2pmed.replica.component import Component, MessageType
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.reconciliation.items import ItemSet, item_key
from p2pmed.replica.reconciliation.ranges import Reconciler
from p2pmed.values import MutableStruct, field
from p2pmed.wire.codec import Bytes32, NonNegativeInt, Wire
from p2pmed.world import Disk, Space

DAY_MS: Final = 24 * 3_600_000
FIRST_MS: Final = 3_600_000
"""After a start, and up to twice that by the device key: neighbours that start together do not ask
together."""
IMPORTED_MS: Final = 60_000
"""After entries from a stick: first they spread."""
IDLE_MS: Final = 30_000
SLICE_ROWS: Final = 2_048
"""Read in one step: a few milliseconds."""
SLICE_MS: Final = 10
FRAME_BYTES: Final = BATCH_BYTES_MAX
DIFFERENT_SHARE_MAX: Final = 10
"""One in so many: beyond it the two are not equal, whatever their frontiers say."""

Ranges = Annotated[bytes, msgspec.Meta(max_length=FRAME_BYTES + 1_024)]


class Compare(Wire, tag=67):
    """A message of the asking side."""

    session: NonNegativeInt
    ranges: Ranges


class Compared(Wire, tag=68):
    """The answer; empty: not here, not now."""

    session: NonNegativeInt
    ranges: Ranges


class CompareGive(Wire, tag=69):
    """Send me the transactions with these ids."""

    ids: Annotated[tuple[Bytes32, ...], msgspec.Meta(min_length=1, max_length=BATCH_ENTRIES_MAX)]


CompareMessage: TypeAlias = Compare | Compared | CompareGive


class _Session(MutableStruct):
    """Our question to one peer."""

    peer: bytes
    number: int
    until: Instant
    reconciler: Reconciler | None = None
    need: list[bytes] = field(default_factory=list)


class Reconciliation(Component):
    """The comparisons of one node."""

    messages = (
        MessageType(Compare, price=1_024),  # the whole set of ids is summed up
        MessageType(CompareGive, price=64, is_retried=True),
        MessageType(Compared, price=0),
    )

    def __init__(
        self,
        disk: Disk,
        logs: AuthorLogs,
        *,
        me: bytes,
        now: Instant,
        unshared: Callable[[bytes], Collection[LogKey]],
    ) -> None:
        self._unshared = unshared
        """The logs that this node and a peer do not have in common."""
        self._disk = disk
        self._logs = logs
        self._due: dict[bytes, Instant] = {}
        """By peer that was compared with, when the next time is."""
        self._first = Instant(now + FIRST_MS + int.from_bytes(me[:4], "big") % FIRST_MS)
        self._items: ItemSet | None = None
        self._left_out: frozenset[int] = frozenset()
        """Numbers of logs of which the set has the first entry only."""
        self._row: bytes | None = None
        """Where reading goes on; ``None`` when the set is whole or there is none."""
        self._read_at: Instant | None = None
        self._used_until = Instant(0)
        self._session: _Session | None = None
        self._requested: dict[bytes, Compare] = {}
        """Questions of peers that wait for the set."""
        self._last = 0

    @property
    def deadline(self) -> Instant | None:
        """The next slice, or the end of patience."""
        until = self._session.until if self._session else None
        kept = self._used_until if self._items is not None and self._row is None else None
        return earliest_deadline(self._read_at, until, kept)

    def imported(self, now: Instant) -> None:
        """Entries came from a file: compare with the next who seems equal."""
        self._due.clear()
        self._first = Instant(now + IMPORTED_MS)

    def equal(self, effects: StepEffects, peer: bytes, left_out: Collection[LogKey]) -> None:
        """A peer's frontier is ours but for some logs: compare with it, if it is time to."""
        if self._session is not None or effects.now < self._due.get(peer, self._first):
            return
        if not self._need_set(effects.now, left_out):
            return
        self._due = {each: due for each, due in self._due.items() if due > effects.now}
        self._due[peer] = Instant(effects.now + DAY_MS)
        self._last += 1
        self._session = _Session(peer, self._last, Instant(effects.now + IDLE_MS))
        self._begin(effects)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Nothing more comes of it."""
        self._requested.pop(peer, None)
        if self._session is not None and self._session.peer == peer:
            self._session = None

    def on_deadline(self, effects: StepEffects) -> None:
        """Read on, or give up."""
        if effects.due(self._read_at):
            self._read(effects)
        if self._session is not None and effects.now >= self._session.until:
            self._session = None
        if self._row is None and effects.now >= self._used_until:
            self._items = None

    def receive(self, effects: StepEffects, peer: bytes, message: CompareMessage) -> None:
        """Take a peer's message of a comparison."""
        match message:
            case Compare() if not self._need_set(effects.now, self._unshared(peer)):
                effects.send(peer, Compared(message.session, b""), control=False)
            case Compare():
                self._requested[peer] = message
                self._answer(effects)
            case Compared():
                self._take(effects, peer, message)
            case CompareGive(ids):
                self._give(effects, peer, ids)

    # --- the set ----------------------------------------------------------------------------

    def _need_set(self, now: Instant, left_out: Collection[LogKey]) -> bool:
        """Have the ids of all logs, of some only the first; ``False`` while others are in use."""
        author_logs = (self._logs.author_log(log_key) for log_key in left_out)
        numbers = frozenset(log_key.number for log_key in author_logs if log_key is not None)
        if self._items is not None and numbers != self._left_out:
            if self._session is not None or self._requested:
                return False
            self._items = self._row = self._read_at = None
        if self._items is None:
            self._items, self._row, self._left_out = ItemSet(), b"", numbers
        if self._row is not None and self._read_at is None:
            self._read_at = now
        self._used_until = Instant(now + IDLE_MS)
        return True

    def _read(self, effects: StepEffects) -> None:
        """One more slice of the ids on this disk."""
        assert self._items is not None
        assert self._row is not None
        rows = self._disk.scan(Space.ENTRY_ID, self._row, b"\xff" * 33, limit=SLICE_ROWS)
        try:
            self._items.extend(item_key(0, key) for key, row in rows if self._is_common(row))
        except REQUEST_ERRORS:  # too many
            self._items = self._row = self._read_at = self._session = None
            for peer, requested in self._requested.items():
                effects.send(peer, Compared(requested.session, b""), control=False)
            self._requested.clear()
            return
        if len(rows) == SLICE_ROWS:
            self._row, self._read_at = rows[-1][0] + b"\x00", Instant(effects.now + SLICE_MS)
            return
        self._row = self._read_at = None
        self._used_until = Instant(effects.now + IDLE_MS)
        self._begin(effects)
        self._answer(effects)

    def _is_common(self, place: bytes) -> bool:
        """Whether an entry at this lane number and seq is one that both mean to have."""
        if not self._left_out:
            return True
        return not any(place[4:12]) or int.from_bytes(place[:4], "big") not in self._left_out

    # --- both sides -------------------------------------------------------------------------

    def _begin(self, effects: StepEffects) -> None:
        """Ask the first question, if the set is whole."""
        session = self._session
        if session is None or session.reconciler or self._items is None or self._row is not None:
            return
        session.reconciler = Reconciler(self._items, frame_bytes_max=FRAME_BYTES)
        self._send_request(effects, session, session.reconciler.open())

    def _send_request(self, effects: StepEffects, session: _Session, ranges: bytes) -> None:
        session.until = Instant(effects.now + IDLE_MS)
        effects.send(session.peer, Compare(session.number, ranges), control=False)

    def _answer(self, effects: StepEffects) -> None:
        """Answer whoever waits, if the set is whole."""
        if self._items is None or self._row is not None:
            return
        requested, self._requested = self._requested, {}
        for peer, message in requested.items():
            try:
                announced = Reconciler(self._items, frame_bytes_max=FRAME_BYTES).answer(
                    message.ranges
                )
            except RemoteProtocolError as error:
                effects.drop(peer, str(error))
                continue
            effects.send(peer, Compared(message.session, announced), control=False)

    def _take(self, effects: StepEffects, peer: bytes, message: Compared) -> None:
        session = self._session
        if session is None or (session.peer, session.number) != (peer, message.session):
            return
        if session.reconciler is None or not message.ranges:
            self._session = None
            return
        try:
            found = session.reconciler.take(message.ranges)
        except RemoteProtocolError as error:
            effects.drop(peer, str(error))
            return
        session.need += found.need
        assert self._items is not None
        if len(session.need) > 16 + len(self._items) // DIFFERENT_SHARE_MAX:
            self._session = None
        elif found.next is not None:
            self._used_until = Instant(effects.now + 2 * IDLE_MS)
            self._send_request(effects, session, found.next)
        else:
            self._session = None
            needed = dict.fromkeys(session.need)
            missing = [each for each in needed if self._logs.place(each) is None]
            if missing:
                effects.send(peer, CompareGive(tuple(missing[:BATCH_ENTRIES_MAX])), control=False)

    def _give(self, effects: StepEffects, peer: bytes, ids: tuple[bytes, ...]) -> None:
        """What a peer lacks, as far as it fits one message; it finds the rest next time."""
        found: list[bytes] = []
        size = 0
        for entry_id in ids:
            entry = self._logs.find(entry_id)
            if entry is None or entry.seq >= self._logs.next_seq(entry.log_key):
                continue  # not here, or not on the disk yet: a power cut could take it back
            size += len(entry.raw)
            if found and size > BATCH_BYTES_MAX:
                break
            found.append(entry.raw)
        if found:
            effects.send(peer, Push(tuple(found)), control=False)
