"""Blocks of the home ledger that others proved final, until they are applied here.

First those that were carried on the disk before this ledger became the home, then what has come
since (``replica/transfer/chains.py``). A block waits until its bodies are here, and is applied
together with those above it up to one with a certificate: an ancestor alone would be final on a
disk that does not hold its proof.

Rule: one turn applies a bounded number of entries, and the next ones follow when these are flushed.
A node may have carried a ledger for years before it lives in it, or before it got the program that
knows its rules: all at once would be a commit that no disk takes, and silence towards every peer.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from typing import Final

from p2pmed.consensus.interface import BlockCheck
from p2pmed.ledger.chain import Chain
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.limits import PROPOSED_ENTRIES_MAX

WAITING_BLOCKS_MAX: Final = 512
"""Decided blocks kept while their bodies arrive; the rest is asked for again."""
ENTRIES_A_STEP: Final = PROPOSED_ENTRIES_MAX
"""As many as one full block has; a block counts as one more."""


class ProvenBlocks:
    """What waits for ``chain``. ``carried`` is the height up to which blocks were on the disk.

    ``end``: the last height that is applied, if this node then goes on in the ledger's successor.
    """

    def __init__(self, chain: Chain, carried: int, end: int | None = None) -> None:
        self.carried = carried
        self.end = None if end is None or end < chain.height else end
        self._chain = chain
        self._waiting: deque[StoredBlock] = deque()

    @property
    def is_over(self) -> bool:
        """Whether all is applied that the successor begins with."""
        return self.end is not None and self._chain.height >= self.end

    def seat_of(self, node: bytes) -> int | None:
        """This node's seat in the present epoch; none where its word for a successor was the last
        that it gave."""
        return self._chain.epoch.index_of(node) if self.end is None else None

    def add(self, stored: StoredBlock) -> None:
        """It came now; without room it is asked for again."""
        if len(self._waiting) < WAITING_BLOCKS_MAX:
            self._waiting.append(stored)

    def next_run(self) -> tuple[list[StoredBlock], int]:
        """The next blocks, checked, up to one with a certificate; empty if they are not ready.

        Also the height of a block that is certified and invalid, or 0.
        """
        if self.is_over:
            return [], 0
        waiting, height = self._waiting, self._chain.height
        while waiting and waiting[0].block.header.height <= height:
            waiting.popleft()
        run: list[StoredBlock] = []
        for stored in self._next():
            header = stored.block.header
            if header.height <= height:
                continue  # said twice
            if header.height > height + 1:
                waiting.clear()  # a gap: sync asks again from the height reached
                return [], 0
            verdict = self._chain.check(stored.block, is_final=True)
            if verdict is not BlockCheck.VALID:
                return [], header.height if verdict is BlockCheck.INVALID else 0
            height, run = height + 1, [*run, stored]
            if stored.certificate is not None:
                return run, 0
        return [], 0

    def following(self) -> StoredBlock | None:
        """The block above the last applied one, if it is here."""
        height = self._chain.height + 1
        return next((each for each in self._next() if each.block.header.height >= height), None)

    def _next(self) -> Iterator[StoredBlock]:
        for height in range(self._chain.height + 1, self.carried + 1):
            if (stored := self._chain.block_at(height)) is not None:  # they have no holes
                yield stored
        yield from self._waiting
