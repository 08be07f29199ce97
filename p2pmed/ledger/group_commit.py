"""Group commit for a Raft leader: the full groups of calls of several busy nodes share one block.

A block costs the validators about as much as a hundred calls. A node has one group under way, so
left alone three busy nodes take turns, and most blocks hold one group. The leader therefore holds a
full group back for the logs whose last group came promptly, as PostgreSQL's ``commit_delay`` does.
Nothing waits unless a full group is among it, and no verdict depends on this.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from p2pmed.engine import Instant
from p2pmed.ledger.execution import Executed
from p2pmed.ledger.state import Readable, Weight
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX, PROPOSED_ENTRIES_MAX

GROUPS_MAX: Final = 3
"""Full groups in a block, if their effects are small; by their weight alone it holds two."""
GROUP_EFFECT_BYTES_MAX: Final = BLOCK_CONTENT_BYTES_MAX // (GROUPS_MAX + 1)
"""With larger effects nothing is gathered: a block that overflows is executed again."""
FULL_WEIGHT: Final = PROPOSED_ENTRIES_MAX // 2
WAIT_BLOCKS, WAIT_MS_MAX = 2, 250
"""A log's next group is *prompt* within so many times as long as its last block took."""

_Source = tuple[LogKey, str]
"""A log, and the type of its groups."""


class GroupCommit:
    """What a proposer has learnt from its last blocks. Without ``now`` no group waits."""

    def __init__(self, weight: Weight, now: Callable[[], Instant] | None) -> None:
        self._weight, self._now = weight, now
        self.deadline: Instant | None = None
        """While groups are held back: when the others are no longer waited for."""
        self._due: dict[_Source, Instant] = {}
        """Until when the next group is prompt."""
        self._prompt: set[_Source] = set()
        self._chosen_at = self._built_at = Instant(0)
        self.served: dict[LogKey, int] = {}
        """By log: the height of its last full group. Where not all fit, the lowest go first."""
        self._block: Executed | None = None
        self._sources: list[_Source] = []
        """Of the full groups in ``_block``, which is not decided yet."""

    def weight(self, entry: Entry, state: Readable) -> int:
        """The ``Weight`` by which a block is filled."""
        weight = self._weight(entry, state)
        if weight > FULL_WEIGHT and (entry.log_key, entry.kind) in self._due:
            return PROPOSED_ENTRIES_MAX // GROUPS_MAX + 1
        return weight

    def holds_back(self, entries: Sequence[Entry], state: Readable) -> bool:
        """Whether a block of these entries should wait for more, until ``deadline``."""
        self._chosen_at, self.deadline = self._now() if self._now else Instant(0), None
        if not self._prompt:
            return False
        here = {(each.log_key, each.kind) for each in self._full(entries, state)}
        has_space = sum(self.weight(each, state) for each in entries) < PROPOSED_ENTRIES_MAX
        last = max((self._due[each] for each in self._prompt - here), default=self._chosen_at)
        if here and has_space and last > self._chosen_at:
            self.deadline = last
        return self.deadline is not None

    def expire(self, now: Instant) -> bool:
        """Whether the wait has just ended."""
        if self.deadline is None or now < self.deadline:
            return False
        self.deadline = None
        return True

    def built(self, block: Executed, state: Readable) -> None:
        """Note the block that was built of the entries last given to ``holds_back``."""
        effects = block.effects or {}
        full = self._full([each for each in block.entries if each.id in effects], state)
        if not full:
            return
        self.served |= {each.log_key: block.header.height for each in full}
        self._due = {source: at for source, at in self._due.items() if at >= self._chosen_at}
        self._block, self._built_at = block, self._chosen_at
        self._sources = [(each.log_key, each.kind) for each in full]
        if any(len(effects[each.id]) > GROUP_EFFECT_BYTES_MAX for each in full):
            self._due, self._sources = {}, []
        self._prompt = self._due.keys() & {*self._prompt, *self._sources}

    def decided(self, block: Executed) -> None:
        """A block is final, so its authors send their next groups now."""
        if block is self._block and self._now:
            now, self._block = self._now(), None
            wait_ms = min(WAIT_BLOCKS * (now - self._built_at), WAIT_MS_MAX)
            self._due |= dict.fromkeys(self._sources, Instant(now + wait_ms))

    def _full(self, entries: Sequence[Entry], state: Readable) -> list[Entry]:
        return [each for each in entries if self._weight(each, state) > FULL_WEIGHT]
