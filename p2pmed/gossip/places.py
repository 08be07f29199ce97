"""Logs told by their places: who holds the same logs as we do need not hear their names.

A *lane set* is all lanes of a table in their order, and its name is a hash of them. Two nodes that
hold the same lanes have the same list, so a place in it says in a byte what a name says in 48.

======================  =========================================================================
``HaveAt``              tells what grew to a peer that said to hold just our lanes
``RequestEnds``, ``Ends``   compare two tables: lanes of one *group* of buckets are named together
======================  =========================================================================

Rule: a place counts only in a set that this table is or was. What names another is forgotten, and
the next ping's digest shows that something is missing: too little is known then, never too much.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from itertools import accumulate, pairwise
from typing import Final, TypeAlias

from p2pmed.gossip.frontier import Clipped, LogTable
from p2pmed.gossip.messages import (
    BUCKETS,
    GROUP_LOGS,
    HAVE_LOGS_MAX,
    PAGE_LOGS_MAX,
    SET_NAME_BYTES,
    Ends,
    Have,
    HaveAt,
    RequestEnds,
    mark,
)
from p2pmed.ledger.transaction import LogKey
from p2pmed.wire.hashing import labelled_digest

Grown: TypeAlias = Sequence[tuple[LogKey, int]]
GrowthEncoder: TypeAlias = Callable[[Grown], Sequence[Have | HaveAt]]
"""Tells which lanes grew, and where they end now."""

LOG_SETS_MAX: Final = 16
"""Sets kept, the newest: a peer may not yet have heard of so many new lanes (wild guess)."""


def named(grown: Grown) -> list[Have]:
    """The lanes by their names, for everybody."""
    marks = [mark(*each) for each in grown]
    return [
        Have(tuple(marks[at : at + HAVE_LOGS_MAX])) for at in range(0, len(marks), HAVE_LOGS_MAX)
    ]


class Places:
    """The lanes of ``table`` as they are, and as they were before each of the last few came."""

    def __init__(self, table: LogTable) -> None:
        self._table = table
        self._sets: dict[int, tuple[bytes, Sequence[LogKey]]] = {}
        """By the number of lanes, for none ever leaves: name and lanes, once they were needed."""

    def __len__(self) -> int:
        return len(self._sets)

    def told(self, grown: Grown) -> list[HaveAt]:
        """The lanes by their places, for a peer that holds just the same."""
        if not grown:
            return []
        name, author_logs = self._set(len(self._table))
        ends = sorted((bisect_left(author_logs, log_key), end) for log_key, end in grown)
        skips = (place - before - 1 for before, place in pairwise([-1, *(at for at, _ in ends)]))
        return [HaveAt(name, tuple(skips), tuple(end for _, end in ends))]

    def heard(self, message: HaveAt) -> list[tuple[LogKey, int]] | None:
        """Which lanes end where; none if the set is unknown, ``None`` if no set has such places."""
        if len(message.skips) != len(message.ends):
            return None
        author_logs = self._find(message.author_logs)
        if not author_logs:
            return []
        places = list(accumulate(message.skips, lambda place, skip: place + 1 + skip))
        if places and places[-1] >= len(author_logs):
            return None
        return [(author_logs[place], end) for place, end in zip(places, message.ends, strict=True)]

    def _find(self, name: bytes) -> Sequence[LogKey]:
        newest = len(self._table)
        for count in range(min(newest, PAGE_LOGS_MAX), max(0, newest - LOG_SETS_MAX), -1):
            known, author_logs = self._set(count)
            if known == name:
                return author_logs
        return ()

    def _set(self, count: int) -> tuple[bytes, Sequence[LogKey]]:
        """The set of the ``count`` lanes that came first."""
        found = self._sets.get(count)
        if found is None:
            author_logs = self._table.first(count)
            found = self._sets[count] = _name(author_logs), author_logs
            if len(self._sets) > LOG_SETS_MAX:
                del self._sets[min(self._sets)]
        return found


# --- groups of buckets -------------------------------------------------------------------------


def groups_of(count: int) -> int:
    """Into how many groups ``count`` lanes are divided: a power of two, ``GROUP_LOGS`` each."""
    return 1 << (max(0, count - 1) // GROUP_LOGS).bit_length()


def group_names(table: LogTable, groups: int) -> list[bytes]:
    """The names of the table's lanes, group by group."""
    size = BUCKETS // groups
    return [
        _name(log_key for bucket in range(at, at + size) for log_key in table.log_keys_of(bucket))
        for at in range(0, BUCKETS, size)
    ]


def answer(table: LogTable, view: LogTable | Clipped, requested: RequestEnds) -> Ends | None:
    """What ``view`` of ``table`` answers; ``None`` if it is too much for one message."""
    if len(table) > 2 * PAGE_LOGS_MAX:
        return None
    groups = len(requested.names) // SET_NAME_BYTES
    same = 0
    for group, name in enumerate(group_names(table, groups)):
        same |= requested.names.startswith(name, group * SET_NAME_BYTES) << group
    known: list[int] = []
    others: list[tuple[LogKey, int]] = []
    for bucket in range(BUCKETS):
        if _is_in(bucket, same, groups):
            known += [end for _, end in view.bucket(bucket)]
        else:
            others += view.bucket(bucket)
    if max(len(known), len(others)) > PAGE_LOGS_MAX:
        return None
    return Ends(requested.request, same, tuple(known), tuple(mark(*each) for each in others))


def logs_meant(author_logs: Sequence[LogKey], announced: Ends) -> list[LogKey]:
    """Of the ``author_logs`` that a question named, those whose ends the answer tells, in order."""
    groups = groups_of(len(author_logs))
    return [log_key for log_key in author_logs if _is_in(log_key.author[0], announced.same, groups)]


def _is_in(bucket: int, same: int, groups: int) -> bool:
    """Whether the bucket's group, of so many, is one that both know alike."""
    return bool(same >> bucket * groups // BUCKETS & 1)


def _name(author_logs: Iterable[LogKey]) -> bytes:
    return labelled_digest("p2pmed lane set", b"".join(map(LogKey.to_bytes, author_logs)))[
        :SET_NAME_BYTES
    ]
