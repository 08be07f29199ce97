"""Whether this device votes, and how a passing script gives back a vote that it got by default.

Without ``seats``, devices that run together become validators. Nothing tells a script from a
station at that time, and a server would be left without a quorum once two scripts had ended.
So a program that closes soon, and has not shown that it is meant to stay, first restores the
validators that the network had before it.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.ledger.epochs import next_epoch_of
from p2pmed.mesh.seat_changes import MeshChange, MeshLeave
from p2pmed.mesh.seats import refused_validator, validator_keys
from p2pmed.node.joining.obstacles import absent_validators
from p2pmed.quorum.certificate import quorum_size
from p2pmed.replica.membership.reconfiguration import VALIDATOR_OFFER
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort
    from p2pmed.replica.ordering.local_ledger import LocalLedger

log = logging.getLogger("p2pmed.node")

OFFERED: Final = b"offered"
WITHDRAWN: Final = b"withdrawn"
"""Values of the row ``VALIDATOR_OFFER``; a device that withdrew by itself offers itself again."""
DECLINED: Final = b"vote declined"
"""Row of ``Space.LOCAL``: the last of ``mesh.leave`` and ``mesh.join`` here was ``leave``."""
STAYING_S: Final = 3_600.0
"""A program that has run for so long is no passing script."""
GIVE_BACK_S: Final = 20.0
"""The longest that closing waits for the validators to change."""
REFUSED_PAUSE_S: Final = 0.2


class OwnVote:
    """What one run of a node knows about its own vote."""

    def __init__(self) -> None:
        self._now = asyncio.get_running_loop().time
        self.opened_at = self._now()
        self.is_allowed = True
        """The option ``vote``."""
        self.is_staying = False
        """Whether the program has waited in ``Node.ended``, as servers and stations do."""
        self.earlier_validators: frozenset[bytes] = frozenset()
        """Those that the mesh had when this device offered itself by default; else empty."""

    @property
    def is_borrowed(self) -> bool:
        """Whether closing the node now must take back its offer, and the vote that came of it."""
        is_passing = not self.is_staying and self._now() - self.opened_at < STAYING_S
        return is_passing and bool(self.earlier_validators)


async def give_back_vote(node: OperatorPort) -> None:
    """Before a passing program closes: leave the validators as they were before it came."""
    if not node.inner.own_vote.is_borrowed:
        return
    try:
        with suppress(P2pmedError), node.sessions.unattended():  # such as a node that has stopped
            async with asyncio.timeout(GIVE_BACK_S):
                await _withdraw(node)
    except TimeoutError:
        log.warning("this device closes while it may still be a validator: see `p2pmed doctor`")


async def _withdraw(node: OperatorPort) -> None:
    """Its last request follows its offer in the log, so nobody adds it after it has gone."""
    while (home := node.inner.core.home) and (request := _next_request(node, home)):
        node.desk.disk.stage(Space.LOCAL, VALIDATOR_OFFER, WITHDRAWN)
        is_applied = (await (await node.submit(request)).decided()).verdict.applied
        # A block of the new validators shows that they no longer need this one.
        await node.inner.until(lambda: not _is_changing(node))
        is_out = not _is_validator(node) and refused_validator(node.final_state(), node.key)
        if is_out:
            return
        if not is_applied:
            await asyncio.sleep(REFUSED_PAUSE_S)


def _is_changing(node: OperatorPort) -> bool:
    return node.inner.core.is_placing or next_epoch_of(node.final_state()) is not None


def _is_validator(node: OperatorPort) -> bool:
    home = node.inner.core.home
    return home is not None and node.key in validator_keys(home.epoch)


def _next_request(node: OperatorPort, home: LocalLedger) -> MeshLeave | MeshChange | None:
    """The next step back; ``None`` if there is no quorum for it, or would be none after it."""
    away, are_too_few = absent_validators(node)
    if are_too_few or home.halted:
        return None
    validators, leave = validator_keys(home.epoch), MeshLeave(epoch=home.epoch.number)
    if node.key not in validators:
        return leave
    others = [each for each in validators if each != node.key]
    earlier = [each for each in others if each in node.inner.own_vote.earlier_validators] or others
    if not _is_quorum_here(earlier, away):
        return None  # one of them may be lost for good, and then the mesh needs this vote
    # Two validators stop when either is away, so the other newcomer goes too, unless a further
    # device can take this one's place.
    later = [each for each in others if each not in earlier]
    removed = [each for each in later if each in away or not _has_candidate(node, home)]
    if not removed:
        return leave
    return MeshChange(epoch=home.epoch.number, add=(), remove=(removed[0],), liars=0)


def _is_quorum_here(validators: Collection[bytes], away: Collection[bytes]) -> bool:
    return sum(each not in away for each in validators) >= quorum_size(len(validators), 0)


def _has_candidate(node: OperatorPort, home: LocalLedger) -> bool:
    followers = node.inner.core.links.keys() - validator_keys(home.epoch)
    return any(refused_validator(home.chain.state, each) is None for each in followers)
