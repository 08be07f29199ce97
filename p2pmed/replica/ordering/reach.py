"""Tell which validators this node reaches, directly or through another one."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.gossip.engine import GossipEngine
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.component import Component
from p2pmed.replica.logs.local_log import LocalLog

if TYPE_CHECKING:
    from p2pmed.engine import Instant
    from p2pmed.replica.effects import StepEffects
    from p2pmed.replica.events import LinkUp
    from p2pmed.replica.ordering.local_ledger import LocalLedger

STALLED_MS: Final = 5_000
"""A follower's transaction that is unordered for this long shows that the validators stall."""


class ValidatorReach(Component):
    """Tracks which validators this node can reach, directly or indirectly.

    New blocks are the evidence for validators without a direct link.
    """

    def __init__(self, basics: NodeBasics, *, gossip: GossipEngine, local_log: LocalLog) -> None:
        self._me, self._logs, self._links = basics.me, basics.logs, basics.links
        self._ledgers = basics.ledgers
        self._gossip, self._local_log = gossip, local_log
        self._lost: list[bytes] = []
        """The validators whose channel has closed."""
        self._first_head: tuple[bytes, int] | None = None
        """The home ledger and its height when the first peer came."""

    def peer_up(self, effects: StepEffects, up: LinkUp) -> None:
        """Note the block height at the first connection, to tell new blocks from old ones.

        Only later blocks are evidence that validators are reachable.
        """
        if self._first_head is None:
            home = self._ledgers.home
            self._first_head = (home.ledger, home.chain.height) if home else (b"", 0)

    def peer_down(self, effects: StepEffects, peer: bytes) -> None:
        """Mark a validator as unreachable when its connection closes."""
        validators = validator_keys(home.epoch) if (home := self._ledgers.home) else []
        self._lost = [
            validator for validator in validators if validator == peer or validator in self._lost
        ]

    def validators(self, now: Instant, wall_ms: int) -> list[bytes]:
        """List the other validators that currently respond.

        An open link is not enough, because it can outlast a network cut.
        """
        if (home := self._ledgers.home) is None:
            return []
        voters = [validator for validator in validator_keys(home.epoch) if validator != self._me]
        if _has_lost_its_leader(home) and self._gossip.are_quiet(voters, now):
            return []
        near = [
            validator
            for validator in voters
            if validator in self._links and self._gossip.answers(validator, now)
        ]
        if near and home.seat is None and self._is_served(home, wall_ms):
            near += [
                validator
                for validator in voters
                if validator not in self._links and validator not in self._lost
            ]
        return near

    def _is_served(self, home: LocalLedger, wall_ms: int) -> bool:
        """Whether a block has come, and none of this node's transactions is overdue."""
        log_key = self._local_log.key
        waiting = self._logs.entry(log_key, home.chain.ordered_next(log_key))
        is_stalled = waiting is not None and wall_ms - waiting.envelope.wall > STALLED_MS
        return not is_stalled and self._first_head != (home.ledger, home.chain.height)


def _has_lost_its_leader(home: LocalLedger) -> bool:
    """Whether Raft's election timeout has run out here.

    Each validator was then asked for a vote or sent heartbeats, so silence needs no ping as proof.
    """
    return home.engine is not None and home.engine.status()["leader"] == -1
