"""Which entries this node's engine may propose: those that a quorum holds, or fresh ones early.

The quorum rule costs a commit and a round of ``Have`` before the proposal. In a calm mesh the
leader skips both: it proposes a fresh entry as soon as it is staged here. Its author has pushed
it to the voters too, so that each stores the entry and its vote in one commit.

Rules (``spec/block.md``, 4.6):

* Early only on the decided head, with no view lost since. So the quorum rule is back under load
  and after a lost view, and progress never depends on an early proposal.
* Early only for a short end of a log that the ledger has ordered before, whose author is connected.
* Never an own entry before it is durable: its id would leave a node that may still lose it.
* No own entry while this node's revocation is here without its log: the ledger cannot order that,
  and would apply what the node itself calls refused.
* ``pending`` keeps to the quorum rule: no timer runs for what a leader need not propose.
* A Raft leader asks ``is_spread`` before it sends a block to a follower that may lack its bodies.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from functools import lru_cache
from typing import Final

from p2pmed.consensus.interface import Block, BlockCheck, Content
from p2pmed.errors import DecodeError
from p2pmed.ledger.block import BlockBody, Tip, decode_block_body, detach_effects
from p2pmed.ledger.chain import Chain
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.ledger.transaction import LogKey
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX

EARLY_ENTRIES_MAX: Final = 64
EARLY_BYTES_MAX: Final = 64 * 1024
"""Of one log, above what is ordered. More is a backlog, which voters need time to fetch."""
LARGE_ENTRIES: Final = 128


class Proposals:
    """The engine's ``Application`` and ``Bodies``: the chain, and who holds which entries.

    ``holds(peer, lane)`` is how far a peer said that it holds a log; ``links`` has the version of
    the channel to each connected peer; ``clock_of(node)`` is what its clock shows now, if known.
    """

    chain: Chain
    """Set once it is made; it asks ``available``."""

    def __init__(
        self,
        *,
        me: bytes,
        logs: AuthorLogs,
        links: Collection[bytes],
        holds: Callable[[bytes, LogKey], int],
        clock_of: Callable[[bytes], int | None] = lambda node: None,
        is_revoked_ahead: Callable[[], bool] = bool,
    ) -> None:
        self._clock_of, self._is_revoked_ahead = clock_of, is_revoked_ahead
        self._me, self._logs, self._links, self._holds = me, logs, links, holds
        self._early = False
        """Whether the block that is being built may order fresh entries."""
        self._body = lru_cache(1)(_body_of)

    # --- the engines' Application ---------------------------------------------------------

    def build(self, parent: bytes, view: int) -> Content | None:
        """See ``Application.build``."""
        if self.chain.genesis.engine == "raft" and self.chain.waits_heavy(parent):
            return None  # a follower would execute all blocks of one flush in one step
        self._early = self._is_calm(parent, view)
        try:
            return self.chain.build(parent, view, lambda: self._present(view))
        finally:
            self._early = False

    def check(self, block: Block) -> BlockCheck:
        """See ``Application.check``."""
        return self.chain.check(block)

    def pending(self) -> bool:
        """See ``Application.pending``."""
        return self.chain.pending()

    def available(self, log_key: LogKey) -> int:
        """The seq below which ``log_key`` may be ordered now."""
        if log_key.author == self._me and self._is_revoked_ahead():
            return self.chain.ordered_next(log_key)
        held = self._at_quorum(log_key)
        return max(held, self.fresh_end(log_key)) if self._early else held

    def fresh_end(self, key: LogKey) -> int:
        """The end of a log, if all of it that is not ordered may be proposed early; else 0."""
        author_log, start = self._logs.author_log(key), self.chain.ordered_next(key)
        own = key.author == self._me
        if (
            author_log is None
            or author_log.frozen
            or not start
            or not (own or key.author in self._links)
        ):
            return 0
        end = author_log.durable_next if own else author_log.next_seq
        if end - start > EARLY_ENTRIES_MAX:
            return 0
        size = sum(len(entry.raw) for entry in self._logs.entries(key, start, end))
        return end if size <= EARLY_BYTES_MAX else 0

    def _present(self, view: int) -> int | None:
        """The latest time that the clocks of a quorum have reached (``spec/block.md``, 6.8).

        A BFT seat does not vote for a time ahead of its clock. So after lost views it is the
        slowest clock in reach, and after many there is none: progress never depends on clocks.
        """
        epoch = self.chain.epoch
        clocks = [self._clock_of(each.node) for each in epoch.validators]
        known = sorted(each for each in clocks if each is not None)
        lost = view - self._head_view - 1 if self.chain.genesis.engine == "bft" else 0
        if len(known) < epoch.quorum or lost > 2 * len(clocks):
            return None
        return known[0 if lost else -epoch.quorum]

    @property
    def _head_view(self) -> int:
        head = self.chain.head
        return head.view if head is not None and head.epoch == self.chain.epoch.number else 0

    def _is_calm(self, parent: bytes, view: int) -> bool:
        """Whether a block stands on the decided head, no view was lost, and a quorum is here."""
        chain = self.chain
        epoch, last = chain.epoch, self._head_view
        if parent != chain.head_digest or (chain.genesis.engine == "bft" and view > last + 1):
            return False
        return 1 + sum(each.node in self._links for each in epoch.validators) >= epoch.quorum

    def _at_quorum(self, log_key: LogKey) -> int:
        """The seq below which a quorum of the validators, as far as known, has stored
        ``log_key``."""
        own, me, holds, epoch = (
            self._logs.next_seq(log_key),
            self._me,
            self._holds,
            self.chain.epoch,
        )
        held = sorted([own if v.node == me else holds(v.node, log_key) for v in epoch.validators])
        return held[-epoch.quorum]

    # --- Raft's Bodies --------------------------------------------------------------------

    def is_spread(self, block: Block) -> bool:
        """See ``Bodies.is_spread``."""
        return all(self._is_spread(tip) for tip in self._tips(block.content))

    def _is_spread(self, tip: Tip) -> bool:
        author_log = self._logs.author_log(tip.log_key)
        if author_log is None or author_log.next_seq <= tip.seq:
            return True  # it came into our log without its bodies, so a quorum held them
        return self._at_quorum(tip.log_key) > tip.seq

    def is_held(self, block: Block, validator_index: int) -> bool:
        """See ``Bodies.is_held``."""
        node = self.chain.epoch.validators[validator_index].node
        return all(self._holds(node, tip.log_key) > tip.seq for tip in self._tips(block.content))

    def takes_offers(self, validator_index: int) -> bool:
        """See ``Bodies.takes_offers``; such a seat also proposes early."""
        return self.chain.epoch.validators[validator_index].node in self._links

    def is_large(self, block: Block) -> bool:
        """See ``Bodies.is_large``."""
        body = self._body(block.content)
        if body is not None and body.summary.count >= LARGE_ENTRIES:
            return True
        return self.chain.weight_of(block.header) >= LARGE_ENTRIES

    def _tips(self, content: bytes) -> tuple[Tip, ...]:
        body = self._body(content)
        return () if body is None else body.tips


def _body_of(content: bytes) -> BlockBody | None:
    """The body of a block of the own log; ``None`` if its check will refuse it anyway."""
    try:
        return decode_block_body(detach_effects(content)[0], limit=BLOCK_CONTENT_BYTES_MAX)
    except DecodeError:
        return None
