"""Finds the transaction that carries a message, by the message's id."""

from __future__ import annotations

from array import array
from bisect import bisect_right
from collections.abc import Iterator
from typing import Final
from weakref import WeakKeyDictionary

from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.posts import GROUP_POSTS_MAX, POSTS, message_id

PREFIX_BYTES: Final = 6


class _Index:
    """The first bytes of each message id in one log, and the groups that they belong to."""

    def __init__(self) -> None:
        self.end = 0
        self._prefixes, self._starts, self._seqs = bytearray(), array("Q"), array("Q")

    def add(self, group: Entry, seq: int) -> None:
        self._starts.append(len(self._prefixes))
        self._seqs.append(seq)
        self._prefixes += b"".join(each[:PREFIX_BYTES] for each in _ids(group))

    def candidates(self, message: bytes) -> Iterator[int]:
        at = -1
        while (at := self._prefixes.find(message[:PREFIX_BYTES], at + 1)) >= 0:
            yield self._seqs[bisect_right(self._starts, at) - 1]


_INDEXES: Final = WeakKeyDictionary[AuthorLogs, dict[LogKey, _Index]]()


def carrying(logs: AuthorLogs, message: bytes, *, has_gaps: bool = False) -> Entry | None:
    """The group that has a message after its first place.

    An index on disk would cost every message a row. This one is in memory and grows on demand, so
    each group is read for it once. It is not kept while the logs have gaps that are being filled.
    """
    if has_gaps:
        _INDEXES.pop(logs, None)
    indexes = {} if has_gaps else _INDEXES.setdefault(logs, {})
    for log_key, end in logs.readable_ends() if len(message) > PREFIX_BYTES else ():
        if log_key not in indexes or indexes[log_key].end > end:
            indexes[log_key] = _Index()
        index = indexes[log_key]
        for group in logs.of_kinds(log_key, index.end, end, (POSTS.name,)):
            index.add(group, logs.seq_in(log_key, group))
        index.end = end
        for seq in index.candidates(message):
            for group in logs.of_kinds(log_key, seq, seq + 1, (POSTS.name,)):
                if message in _ids(group):
                    return group
    return None


def _ids(group: Entry) -> list[bytes]:
    data = group.envelope.body[-1] if group.envelope.body else None
    count = min(len(data), GROUP_POSTS_MAX) if isinstance(data, list | tuple) else 0
    return [message_id(group.id, place) for place in range(1, count)]
