"""Which entries a block orders: those it may take, and those its tips name.

Rule: a block orders each log from where its ancestors left it, without a gap, within the limits
of a block; every log gets a fair share. What cannot be told yet (a body that is not here) is
``MISSING``, never a reason to refuse. Byte-exact: ``spec/block.md``, section 4.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping

from p2pmed.consensus.interface import BlockCheck
from p2pmed.ledger.backlog import Backlog
from p2pmed.ledger.block import BlockBody, Tip
from p2pmed.ledger.deferrals import Patience
from p2pmed.ledger.execution import TIP_ROWS, ordered_log_tip
from p2pmed.ledger.logs import AuthorLog, AuthorLogs
from p2pmed.ledger.state import Readable, Weight
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import (
    BLOCK_BYTES_MAX,
    BLOCK_ENTRIES_MAX,
    BLOCK_TIPS_MAX,
    ENTRY_BYTES_MAX,
    INCARNATIONS_MAX,
    PROPOSED_ENTRIES_MAX,
)

assert BLOCK_BYTES_MAX >= ENTRY_BYTES_MAX

_Span = tuple[LogKey, int, int]
"""Entries ``start <= seq < end`` of a log."""


class Picker:
    """``orderable(lane)`` is the seq below which a log may be ordered; ``ready(entry)`` whether
    what its execution reads outside the state is here."""

    def __init__(
        self,
        logs: AuthorLogs,
        unordered: Backlog,
        orderable: Callable[[AuthorLog], int],
        ready: Callable[[Entry], bool],
        patience: Patience,
        weight: Weight,
    ) -> None:
        self._weight = weight
        self._logs = logs
        self._unordered = unordered
        self._orderable = orderable
        self._ready = ready
        self._patience = patience

    def choose(
        self, below: Readable, served: Mapping[LogKey, int]
    ) -> tuple[list[Entry], list[Tip]]:
        """Entries to order next: a fair share for each log, within the block's limits.

        A log stops before an entry that refers to what is not ordered yet (``deferrals.py``), and
        goes on where this very block takes that. Entries count by their weight. Of logs that are
        equally long, those that were ``served`` earlier come first.
        """
        spans = deque(
            sorted(self._spans(below), key=lambda span: (span[2] - span[1], served.get(span[0], 0)))
        )
        fresh = len(spans)
        entries: list[Entry] = []
        tips: dict[LogKey, Tip] = {}
        capacity, space = PROPOSED_ENTRIES_MAX, BLOCK_BYTES_MAX
        taken: dict[bytes, None] = {}
        stopped: dict[bytes, list[_Span]] = {}
        """By what they wait for."""
        while spans and capacity > 0:
            key, start, end = spans.popleft()
            for_others = 0
            if fresh:
                share, fresh = max(1, capacity // fresh), fresh - 1
                end, for_others = min(end, start + share), capacity - share
            if key not in tips and len(tips) == BLOCK_TIPS_MAX:
                continue
            for seq in range(start, end):
                if (entry := self._logs.entry(key, seq) or self._logs.tombstone(key, seq)) is None:
                    break  # it was damaged, and is being fetched
                if capacity <= for_others or len(entry.raw) > space or not self._ready(entry):
                    break
                if (missing := self._patience.lacks(entry, below, taken)) is not None:
                    stopped.setdefault(missing, []).append((key, entry.seq, end))
                    break
                capacity, space = capacity - self._weight(entry, below), space - len(entry.raw)
                entries.append(entry)
                taken[entry.id] = None
                tips[key] = Tip(
                    author=key.author, incarnation=key.incarnation, seq=entry.seq, id=entry.id
                )
                spans.extend(stopped.pop(entry.id, ()))
                if entry.is_tombstone:
                    break
        return entries, sorted(tips.values(), key=lambda tip: tip.log_key)

    def _spans(self, below: Readable) -> Iterator[_Span]:
        """Of each log what may be ordered."""
        opened: dict[bytes, int] = {}
        for author_log in self._unordered.author_logs():
            start, before = ordered_log_tip(below, author_log.key)
            end = min(self._orderable(author_log), author_log.next_seq)
            if end > start and self._continues(below, author_log.key, start, before, opened):
                yield author_log.key, start, end

    def _continues(
        self, below: Readable, key: LogKey, start: int, before: bytes, opened: dict[bytes, int]
    ) -> bool:
        """Whether the log that is here goes on from what is ordered, or may be opened."""
        if start == 0:
            return _opens(below, key.author, opened)
        if (first := self._logs.entry(key, start)) is not None:  # at hand, unlike the ordered one
            return first.envelope.prev == before
        return self._logs.id_at(key, start - 1) == before

    def gather(self, below: Readable, body: BlockBody) -> list[Entry] | BlockCheck:
        """The bodies that ``body`` orders, or what is wrong with it."""
        entries: list[Entry] = []
        size = 0
        missing = False
        opened: dict[bytes, int] = {}
        for tip in body.tips:
            start, before = ordered_log_tip(below, tip.log_key)
            if tip.seq < start or len(entries) + tip.seq + 1 - start > BLOCK_ENTRIES_MAX:
                return BlockCheck.INVALID
            if start == 0 and not _opens(below, tip.author, opened):
                return BlockCheck.INVALID
            found = self._logs.staged_branch(tip.log_key, start, tip.seq, tip.id)
            if found is None:
                if self._logs.place(tip.id) not in (None, (tip.log_key, tip.seq)):
                    return BlockCheck.INVALID
                missing = (
                    True  # here stands another branch, perhaps: its author lied, not the leader
                )
                continue
            entries += found
            size += sum(len(entry.raw) for entry in found)
            if found[0].envelope.prev != before or size > BLOCK_BYTES_MAX:
                return BlockCheck.INVALID
            if any(entry.is_tombstone for entry in found[:-1]):
                return BlockCheck.INVALID
        if missing or not all(self._ready(entry) for entry in entries):
            return BlockCheck.MISSING
        return entries if len(entries) == body.summary.count else BlockCheck.INVALID


def _opens(below: Readable, author: bytes, opened: dict[bytes, int]) -> bool:
    """Whether a block on ``below`` may open one more log of ``author``; counts it."""
    if author not in opened:
        opened[author] = sum(1 for _ in below.scan(TIP_ROWS + author))
    opened[author] += 1
    return opened[author] <= INCARNATIONS_MAX
