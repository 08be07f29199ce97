"""How far each author log reaches: here (``LogTable``) and at a peer (``PeerFrontier``).

The digest is two levels of BLAKE2b, so that a change costs one bucket and not the table, and
so that two tables that differ find out where. Bucket ``b`` holds the lanes whose author key
begins with byte ``b``; its digest covers ``author | incarnation | next_seq (8, big-endian)``
in the order of lanes; the frontier's digest covers the 256 bucket digests.

Rule: a mirror holds only what the peer itself said, so it may know too little, never too much.
A peer may invent lanes; it gets room for ``FOREIGN_LOGS_MAX`` that we do not hold.
"""

from __future__ import annotations

from array import array
from bisect import insort
from collections.abc import Iterable, Sequence
from itertools import islice
from typing import Final

from p2pmed.gossip.messages import BUCKET_PREFIX_BYTES, BUCKETS
from p2pmed.ledger.transaction import LogKey
from p2pmed.wire.hashing import labelled_digest

FOREIGN_LOGS_MAX: Final = 1_024
"""Lanes that a peer names and we do not hold, per peer: one page. The rest waits its turn."""


_EMPTY_BUCKET = labelled_digest("p2pmed lanes", b"")


class _Digests:
    """Bucket digests: of all that changed, only those buckets are worked out again."""

    def __init__(self) -> None:
        self._known = [_EMPTY_BUCKET] * BUCKETS
        self._stale: dict[int, None] = {}
        self._whole: bytes | None = None

    def bucket(self, number: int) -> list[tuple[LogKey, int]]:
        """The marks of one bucket in the order of lanes, zeros left out."""
        raise NotImplementedError

    def digest(self) -> bytes:
        """The frontier's digest (32 bytes)."""
        if self._whole is None:
            self._whole = labelled_digest("p2pmed frontier", b"".join(self.bucket_digests()))
        return self._whole

    def bucket_digests(self) -> Sequence[bytes]:
        """The 256 bucket digests."""
        for number in self._stale:
            self._known[number] = self._bucket_digest(number)
        self._stale.clear()
        return self._known

    def prefixes(self) -> bytes:
        """What ``RequestFrontier.known`` carries."""
        return b"".join(each[:BUCKET_PREFIX_BYTES] for each in self.bucket_digests())

    def _bucket_digest(self, number: int) -> bytes:
        return labelled_digest(
            "p2pmed lanes",
            b"".join(
                b"".join((log_key.author, log_key.incarnation, next_seq.to_bytes(8, "big")))
                for log_key, next_seq in self.bucket(number)
            ),
        )

    def _touch(self, number: int) -> None:
        self._stale[number] = None
        self._whole = None

    def page(
        self, known: bytes, after: bytes, count: int
    ) -> tuple[list[tuple[LogKey, int]], bool, bytes]:
        """At most ``count`` marks above lane ``after`` from buckets unlike ``known``.

        Returns the marks, whether more remain, and the bitmap of the buckets left out.
        """
        same = bytearray(BUCKETS // 8)
        marks: list[tuple[LogKey, int]] = []
        first = after[0] if after else 0
        for number, mine in enumerate(self.bucket_digests()):
            offset = number * BUCKET_PREFIX_BYTES
            expected = known[offset : offset + BUCKET_PREFIX_BYTES]
            if expected and mine.startswith(expected):
                same[number // 8] |= 1 << number % 8
            elif mine != _EMPTY_BUCKET and number >= first and len(marks) <= count:
                marks += [m for m in self.bucket(number) if m[0].to_bytes() > after]
        return marks[:count], len(marks) > count, bytes(same)


class LogTable(_Digests):
    """What is durable here. Lanes are numbered as they come and never leave."""

    def __init__(self, marks: Iterable[tuple[LogKey, int]]) -> None:
        super().__init__()
        self.numbers: dict[LogKey, int] = {}
        """Place of each lane that we hold in ``ends``; to be read."""
        self._next = array("Q")
        self._buckets: list[list[LogKey]] = [[] for _ in range(BUCKETS)]
        for log_key, next_seq in marks:
            self.grow(log_key, next_seq)

    def __len__(self) -> int:
        return len(self._next)

    @property
    def ends(self) -> Sequence[int]:
        """Every lane's next seq, by number."""
        return self._next

    def get(self, log_key: LogKey) -> int:
        """The next durable seq; 0 if the lane is unknown."""
        number = self.numbers.get(log_key)
        return 0 if number is None else self._next[number]

    def grow(self, log_key: LogKey, next_seq: int) -> int:
        """Raise ``log_key`` to ``next_seq``; return where it stood (0: it is new)."""
        number = self.numbers.get(log_key)
        if number is None:
            if next_seq > 0:
                self.numbers[log_key] = len(self._next)
                self._next.append(next_seq)
                insort(self._buckets[log_key.author[0]], log_key)
                self._touch(log_key.author[0])
            return 0
        before = self._next[number]
        if next_seq > before:
            self._next[number] = next_seq
            self._touch(log_key.author[0])
        return before

    def first(self, count: int) -> list[LogKey]:
        """The ``count`` lanes that came first, in order."""
        return sorted(islice(self.numbers, count))

    def log_keys_of(self, number: int) -> Sequence[LogKey]:
        """The lanes of one bucket, in order."""
        return self._buckets[number]

    def bucket(self, number: int) -> list[tuple[LogKey, int]]:
        """The marks of one bucket in the order of lanes."""
        return [(log_key, self._next[self.numbers[log_key]]) for log_key in self._buckets[number]]

    def snapshot(self) -> array[int]:
        """Every lane's next seq, by number, as it is now."""
        return self._next[:]


class Clipped(_Digests):
    """The table as one peer wants to hear of it: some logs only up to a limit (``scopes.py``)."""

    def __init__(self, table: LogTable) -> None:
        super().__init__()
        self.limits: dict[LogKey, int] = {}
        self.shown: dict[LogKey, None] | None = None
        """The only logs that the peer is told of; ``None``: all."""
        self.authors: dict[bytes, None] = {}
        """Of the logs in ``shown``."""
        self._table = table
        self.show_only(None)

    def show_only(self, author_logs: Iterable[LogKey] | None) -> None:
        """From now on tell of no other logs than these; ``None``: of all."""
        self.shown = None if author_logs is None else dict.fromkeys(author_logs)
        self.authors = dict.fromkeys(log_key.author for log_key in self.shown or ())
        for number in range(BUCKETS):
            self._touch(number)

    def is_shown(self, log_key: LogKey) -> bool:
        """Whether the peer is told of ``log_key`` at all."""
        return self.shown is None or log_key in self.shown

    def limit(self, log_key: LogKey, end: int | None) -> None:
        """From now on tell of ``log_key`` up to ``end``; ``None``: all."""
        if end is None:
            self.limits.pop(log_key, None)
        elif log_key in self._table.numbers:
            self.limits[log_key] = end
        self._touch(log_key.author[0])

    def touch(self, log_key: LogKey) -> None:
        """The table grew there."""
        if self.is_shown(log_key):
            self._touch(log_key.author[0])

    def bucket(self, number: int) -> list[tuple[LogKey, int]]:
        """The marks of one bucket in the order of lanes."""
        marks = self._table.bucket(number)
        return [
            (log_key, min(end, self.limits.get(log_key, end)))
            for log_key, end in marks
            if self.is_shown(log_key)
        ]

    def snapshot(self) -> array[int]:
        """Every lane's next seq, by number, as it is told now."""
        ends = self._table.snapshot()
        if self.shown is not None:
            whole, ends = ends, array("Q", bytes(8 * len(ends)))
            for number in map(self._table.numbers.get, self.shown):
                if number is not None:
                    ends[number] = whole[number]
        for log_key, end in self.limits.items():
            number = self._table.numbers[log_key]  # only those are limited, and they never leave
            ends[number] = min(ends[number], end)
        return ends


class PeerFrontier(_Digests):
    """What one peer said it holds, since its channel opened."""

    def __init__(self, table: LogTable) -> None:
        super().__init__()
        self._table, self._numbers = table, table.numbers
        self._next = array("Q", bytes(8 * len(table)))
        self._foreign: dict[int, dict[LogKey, int]] = {}
        self._foreign_count = 0
        self._ours_count = 0
        """Of our lanes, those of which the peer holds something."""
        self.empty = True
        """Whether the peer has said nothing yet."""

    @property
    def full(self) -> bool:
        """Whether no further lane that we do not hold fits."""
        return self._foreign_count >= FOREIGN_LOGS_MAX

    @property
    def alike(self) -> bool:
        """Whether the peer said to hold just the lanes that we hold, wherever they end."""
        return self._ours_count == len(self._next) and not self._foreign_count

    def get(self, log_key: LogKey) -> int:
        """The next seq that the peer said; 0 if it said nothing of ``log_key``."""
        number = self._numbers.get(log_key)
        if number is not None:
            return self._next[number]
        return self._foreign.get(log_key.author[0], {}).get(log_key, 0)

    def lacks(self, ends: Sequence[int]) -> int:
        """Entries below these ends of lanes, by number, that the peer has not said to hold."""
        return sum(max(0, mine - its) for mine, its in zip(ends, self._next, strict=True))

    def put(self, log_key: LogKey, next_seq: int) -> bool:
        """Set ``log_key``; ``False`` if there is no room for another lane that we do not hold."""
        bucket = log_key.author[0]
        number = self._numbers.get(log_key)
        if number is not None:
            self._ours_count += (next_seq > 0) - (self._next[number] > 0)
            self._next[number] = next_seq
        else:
            foreign = self._foreign.setdefault(bucket, {})
            if next_seq == 0:
                self._foreign_count -= foreign.pop(log_key, None) is not None
            elif log_key in foreign or not self.full:
                self._foreign_count += log_key not in foreign
                foreign[log_key] = next_seq
            else:
                return False
        self.empty = False
        self._touch(bucket)
        return True

    def settle(self, log_key: LogKey) -> None:
        """``log_key`` has just become ours: give it its number. Called once, in order of lanes."""
        self._next.append(0)
        foreign = self._foreign.get(log_key.author[0], {})
        if log_key in foreign:
            self._next[-1] = foreign.pop(log_key)
            self._foreign_count -= 1
            self._ours_count += 1

    def adopt(self, snapshot: Sequence[int], same: bytes | None) -> list[tuple[LogKey, int]]:
        """The peer holds what we held at ``snapshot`` (where bitmap ``same`` says so).

        Returns the lanes that this raised.
        """
        raised = []
        for bucket in range(BUCKETS):
            if same is not None and not same[bucket // 8] >> bucket % 8 & 1:
                continue
            for log_key in self._table.log_keys_of(bucket):
                number = self._numbers[log_key]
                if number < len(snapshot) and snapshot[number] > self._next[number]:
                    self.put(log_key, snapshot[number])
                    raised.append((log_key, snapshot[number]))
        self.empty = False
        return raised

    def bucket(self, number: int) -> list[tuple[LogKey, int]]:
        """The marks of one bucket in the order of lanes, zeros left out."""
        marks = [(log_key, self.get(log_key)) for log_key in self._table.log_keys_of(number)]
        marks = [each for each in marks if each[1]]
        foreign = self._foreign.get(number)
        return sorted([*marks, *foreign.items()]) if foreign else marks

    def foreign(self) -> list[LogKey]:
        """The lanes that the peer names and we do not hold, in order."""
        return sorted(log_key for author_logs in self._foreign.values() for log_key in author_logs)
