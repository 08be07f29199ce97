"""Keep a block's verdicts after an application has mended a rule that raised an error.

Such a transaction was refused and wrote nothing, but the mended rule applies it. A block commits to
its verdicts only by a hash, so a node that executes it late searches for the refused ones. The
block's roots prove the answer (``spec/block.md``, 4.9).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import combinations
from typing import Final

from p2pmed.values import Value, field

EXECUTIONS_MAX: Final = 4_096
"""Transactions that one search executes: it finds any among 8, and a single one among 60."""


class Replay(Value):
    """One execution of a block that was built elsewhere, or earlier."""

    failed: frozenset[bytes] = frozenset()
    """The transactions of an application's types to refuse without running their rules."""
    ran: dict[bytes, str] = field(default_factory=dict)
    """Filled in: the type of each one whose rules ran here without an error."""

    def candidates(self, has_failed: Callable[[bytes], bool]) -> Iterator[frozenset[bytes]]:
        """The sets that may have failed at first, the likeliest first."""
        if known := frozenset(filter(has_failed, self.ran)):
            yield known
        for kind in dict.fromkeys(self.ran.values()):  # a rule that always raised
            yield frozenset(each for each, its in self.ran.items() if its == kind)
        for count in range(1, len(self.ran) + 1):
            yield from map(frozenset, combinations(self.ran, count))
