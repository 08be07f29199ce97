"""Which transactions a reader of events has not been told of yet.

Logs are read upwards, each from the entry after the last one that was told. After a snapshot some
entries come later than those that follow them (``sync/filling.py``): what was passed over because
it was not here is *owed*, also by the cursor that the reader keeps, and told when it has come.

Rule: each transaction is told once, and those of one log in their order but for what is owed. Where
more than ``OWED_MAX`` stretches of a log are, two are taken for one, and some may be told twice.

A cursor is an array of `[log (48), seq]`: of each log first the next one to tell, then, for each
stretch that is owed, its beginning and its end.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import DecodeError, LocalProtocolError
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.transaction import Entry, LaneKey
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Count

if TYPE_CHECKING:
    from p2pmed.node.core.replica import Replica

CURSOR_BYTES_MAX: Final = 8 * 1024 * 1024
"""Every log that a node may have, about 60 bytes each."""
OWED_MAX: Final = 64
BEGINNING: Final = cbor.encode([])
"""The cursor before every transaction."""

Bytes48 = Annotated[bytes, msgspec.Meta(min_length=48, max_length=48)]


def read_cursor(cursor: bytes) -> dict[LaneKey, list[int]]:
    """By log: the next seq to tell, then where stretches that are owed begin and end."""
    places: dict[LaneKey, list[int]] = {}
    try:
        raw = cbor.decode(cursor, limit=CURSOR_BYTES_MAX)
        for lane, seq in codec.convert(raw, list[tuple[Bytes48, Count]]):
            places.setdefault(LaneKey.from_bytes(lane), []).append(seq)
    except DecodeError:
        raise LocalProtocolError("not a cursor of this node's events") from None
    if not all(len(each) % 2 for each in places.values()):
        raise LocalProtocolError("not a cursor of this node's events")
    return places


class Unread:
    """One reader, from its ``cursor`` on, or from now on.

    Raises ``LocalProtocolError`` if the bytes are no cursor.
    """

    def __init__(self, replica: Replica, cursor: bytes | None) -> None:
        self._replica = replica
        self._next = dict(replica.logs.frontier())
        self._backlog = Backlog(replica.logs, self._reached)
        self._owed: dict[LaneKey, list[tuple[int, int]]] = {}
        """By log, stretches ``start <= seq < end``."""
        self._came: deque[tuple[LaneKey, int]] = deque()
        """What may be here now."""
        self.deleted = 0
        """How many entries were passed over because they had been deleted; may be reset."""
        if cursor is None:
            for lane, (start, end) in replica.snapshots.gaps.holes.items():
                self._owe(lane, start, end)
            return
        places = read_cursor(cursor)
        self._next = {lane: each[0] for lane, each in places.items()}
        for lane, (_, *ends) in places.items():
            if ends:
                known = [min(seq, replica.logs.next_seq(lane)) for seq in ends]
                self._owed[lane] = list(zip(known[::2], known[1::2], strict=True))
        self.renew(replica)

    def renew(self, replica: Replica) -> None:
        """The node may have taken in what is owed while nobody told of it."""
        self._replica = replica
        self._backlog = Backlog(replica.logs, self._reached)
        for lane, stretches in self._owed.items():
            self._came += ((lane, seq) for start, end in stretches for seq in range(start, end))

    def _reached(self, lane: LaneKey) -> int:
        return self._next.get(lane, 0)

    def came(self, entries: Iterable[Entry]) -> None:
        """These were just stored."""
        if self._owed:
            self._came += ((each.lane, each.seq) for each in entries if each.lane in self._owed)

    def cursor(self) -> bytes:
        """From where another reader would go on."""
        rows = []
        for lane in sorted(self._next):
            owed = (seq for stretch in self._owed.get(lane, ()) for seq in stretch)
            rows += [[lane.to_bytes(), seq] for seq in (self._next[lane], *owed)]
        return cbor.encode(rows)

    def __iter__(self) -> Iterator[Entry]:
        """Durable entries that were not told, read as they are asked for; each is then told."""
        logs = self._replica.logs
        for lane, next_seq in [(log.key, log.durable_next) for log in self._backlog.lanes()]:
            for entry in logs.entries(lane, self._reached(lane), next_seq):
                self._pass(lane, entry.seq)
                yield entry
        while self._came:
            lane, seq = self._came.popleft()
            found = logs.entry(lane, seq)
            if found is not None and self._settle(lane, seq):
                yield found

    def _pass(self, lane: LaneKey, seq: int) -> None:
        """The entry at ``seq`` is told next; what is awaited before it is owed from now on."""
        before = self._next.get(lane, 0)
        for each in range(before, seq):
            if self._replica.logs.entry(lane, each) is not None:  # it came between two looks
                self._came.append((lane, each))
                self._owed.setdefault(lane, []).append((each, each + 1))
            elif not self._replica.snapshots.gaps.awaits(lane, each):
                self.deleted += 1
        self._owe(lane, before, seq)
        self._next[lane] = seq + 1

    def _owe(self, lane: LaneKey, start: int, end: int) -> None:
        """Of this stretch, owe what is awaited; the rest is here, or was deleted."""
        gaps, owed = self._replica.snapshots.gaps, self._owed.setdefault(lane, [])
        for seq in range(start, end):
            if gaps.awaits(lane, seq):
                if owed and owed[-1][1] == seq:
                    owed[-1] = owed[-1][0], seq + 1
                else:
                    owed.append((seq, seq + 1))
        owed.sort()
        while len(owed) > OWED_MAX:
            owed[:2] = [(owed[0][0], owed[1][1])]
        if not owed:
            del self._owed[lane]

    def _settle(self, lane: LaneKey, seq: int) -> bool:
        """Whether the entry was owed; it is not any more."""
        owed = self._owed.get(lane, [])
        for number, (start, end) in enumerate(owed):
            if start <= seq < end:
                rest = [(start, seq), (seq + 1, end)]
                owed[number : number + 1] = [each for each in rest if each[0] < each[1]]
                if not owed:
                    del self._owed[lane]
                return True
        return False
