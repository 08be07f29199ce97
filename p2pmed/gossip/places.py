"""Logs told by their places: who holds the same logs as we do need not hear their names.

A *lane set* is all lanes of a table in their order, and its name is a hash of them. Two nodes that
hold the same lanes have the same list, so a place in it says in a byte what a name says in 48.

======================  =========================================================================
``HaveAt``              tells what grew to a peer that said to hold just our lanes
``AskEnds``, ``Ends``   compare two tables: lanes of one *group* of buckets are named together
======================  =========================================================================

Rule: a place counts only in a set that this table is or was. What names another is forgotten, and
the next ping's digest shows that something is missing: too little is known then, never too much.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from itertools import accumulate, pairwise
from typing import Final, TypeAlias

from p2pmed.gossip.frontier import Clipped, LaneTable
from p2pmed.gossip.messages import (
    BUCKETS,
    GROUP_LANES,
    HAVE_LANES_MAX,
    PAGE_LANES_MAX,
    SET_NAME_BYTES,
    AskEnds,
    Ends,
    Have,
    HaveAt,
    mark,
)
from p2pmed.ledger.transaction import LaneKey
from p2pmed.wire.hashing import digest

Grown: TypeAlias = Sequence[tuple[LaneKey, int]]
Wording: TypeAlias = Callable[[Grown], Sequence[Have | HaveAt]]
"""Tells which lanes grew, and where they end now."""

LANE_SETS_MAX: Final = 16
"""Sets kept, the newest: a peer may not yet have heard of so many new lanes (wild guess)."""


def named(grown: Grown) -> list[Have]:
    """The lanes by their names, for everybody."""
    marks = [mark(*each) for each in grown]
    return [
        Have(tuple(marks[at : at + HAVE_LANES_MAX])) for at in range(0, len(marks), HAVE_LANES_MAX)
    ]


class Places:
    """The lanes of ``table`` as they are, and as they were before each of the last few came."""

    def __init__(self, table: LaneTable) -> None:
        self._table = table
        self._sets: dict[int, tuple[bytes, Sequence[LaneKey]]] = {}
        """By the number of lanes, for none ever leaves: name and lanes, once they were needed."""

    def __len__(self) -> int:
        return len(self._sets)

    def told(self, grown: Grown) -> list[HaveAt]:
        """The lanes by their places, for a peer that holds just the same."""
        if not grown:
            return []
        name, lanes = self._set(len(self._table))
        ends = sorted((bisect_left(lanes, lane), end) for lane, end in grown)
        skips = (place - before - 1 for before, place in pairwise([-1, *(at for at, _ in ends)]))
        return [HaveAt(name, tuple(skips), tuple(end for _, end in ends))]

    def heard(self, message: HaveAt) -> list[tuple[LaneKey, int]] | None:
        """Which lanes end where; none if the set is unknown, ``None`` if no set has such places."""
        if len(message.skips) != len(message.ends):
            return None
        lanes = self._find(message.lanes)
        if not lanes:
            return []
        places = list(accumulate(message.skips, lambda place, skip: place + 1 + skip))
        if places and places[-1] >= len(lanes):
            return None
        return [(lanes[place], end) for place, end in zip(places, message.ends, strict=True)]

    def _find(self, name: bytes) -> Sequence[LaneKey]:
        newest = len(self._table)
        for count in range(min(newest, PAGE_LANES_MAX), max(0, newest - LANE_SETS_MAX), -1):
            known, lanes = self._set(count)
            if known == name:
                return lanes
        return ()

    def _set(self, count: int) -> tuple[bytes, Sequence[LaneKey]]:
        """The set of the ``count`` lanes that came first."""
        found = self._sets.get(count)
        if found is None:
            lanes = self._table.first(count)
            found = self._sets[count] = _name(lanes), lanes
            if len(self._sets) > LANE_SETS_MAX:
                del self._sets[min(self._sets)]
        return found


# --- groups of buckets -------------------------------------------------------------------------


def groups_of(count: int) -> int:
    """Into how many groups ``count`` lanes are divided: a power of two, ``GROUP_LANES`` each."""
    return 1 << (max(0, count - 1) // GROUP_LANES).bit_length()


def group_names(table: LaneTable, groups: int) -> list[bytes]:
    """The names of the table's lanes, group by group."""
    size = BUCKETS // groups
    return [
        _name(lane for bucket in range(at, at + size) for lane in table.lanes_of(bucket))
        for at in range(0, BUCKETS, size)
    ]


def answer(table: LaneTable, view: LaneTable | Clipped, asked: AskEnds) -> Ends | None:
    """What ``view`` of ``table`` answers; ``None`` if it is too much for one message."""
    if len(table) > 2 * PAGE_LANES_MAX:
        return None
    groups = len(asked.names) // SET_NAME_BYTES
    same = 0
    for group, name in enumerate(group_names(table, groups)):
        same |= asked.names.startswith(name, group * SET_NAME_BYTES) << group
    known: list[int] = []
    others: list[tuple[LaneKey, int]] = []
    for bucket in range(BUCKETS):
        if _is_in(bucket, same, groups):
            known += [end for _, end in view.bucket(bucket)]
        else:
            others += view.bucket(bucket)
    if max(len(known), len(others)) > PAGE_LANES_MAX:
        return None
    return Ends(asked.request, same, tuple(known), tuple(mark(*each) for each in others))


def lanes_meant(lanes: Sequence[LaneKey], told: Ends) -> list[LaneKey]:
    """Of the ``lanes`` that a question named, those whose ends the answer tells, in order."""
    groups = groups_of(len(lanes))
    return [lane for lane in lanes if _is_in(lane.author[0], told.same, groups)]


def _is_in(bucket: int, same: int, groups: int) -> bool:
    """Whether the bucket's group, of so many, is one that both know alike."""
    return bool(same >> bucket * groups // BUCKETS & 1)


def _name(lanes: Iterable[LaneKey]) -> bytes:
    return digest("p2pmed lane set", b"".join(map(LaneKey.to_bytes, lanes)))[:SET_NAME_BYTES]
