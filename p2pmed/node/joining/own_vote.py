"""Track whether this device is a validator, and undo that when a short script closes.

Without ``seats``, devices that run together become validators. At that time a short script looks
the same as a server, so a server would be left without a quorum once two scripts had ended. A
program is therefore *passing* until it shows that it is meant to stay. Before a passing program
closes, it restores the validators that the network had before it.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Sequence
from contextlib import suppress
from functools import partial
from itertools import batched
from typing import TYPE_CHECKING, Final

from p2pmed.errors import P2pmedError
from p2pmed.ledger.epochs import next_epoch_of
from p2pmed.mesh.seat_changes import MeshChange, MeshLeave
from p2pmed.mesh.seats import refused_validator, validator_keys
from p2pmed.node.joining.obstacles import absent_validators
from p2pmed.quorum.certificate import quorum_size
from p2pmed.replica.membership.reconfiguration import VALIDATOR_OFFER
from p2pmed.world import Disk, Space

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort
    from p2pmed.replica.ordering.local_ledger import LocalLedger

log = logging.getLogger("p2pmed.node")

OFFERED: Final = b"offered"
WITHDRAWN: Final = b"withdrawn"
"""Values of the row ``VALIDATOR_OFFER``; a device that withdrew by itself offers itself again."""
DECLINED: Final = b"vote declined"
"""Row of ``Space.LOCAL``: the last of ``mesh.leave`` and ``mesh.join`` here was ``leave``."""
_EARLIER_VALIDATORS: Final = b"earlier validators"
"""Row of ``Space.LOCAL``: the keys of the validators to restore (32 bytes each)."""
STAYING_S: Final = 3_600.0
"""A program that has run for so long is no passing script."""
GIVE_BACK_S: Final = 20.0
"""The longest that closing waits for the validators to change."""
REFUSED_PAUSE_S: Final = 0.2


class OwnVote:
    """What a node knows about its own vote."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._now = asyncio.get_running_loop().time
        self.opened_at = self._now()
        self.is_allowed = True
        """The option ``vote``."""
        self.is_staying = False
        """Whether the program has waited in ``Node.ended``, as servers and stations do."""

    @property
    def earlier_validators(self) -> set[bytes]:
        """The validators to restore when a passing program closes; empty if there are none."""
        keys = self._disk.get(Space.LOCAL, _EARLIER_VALIDATORS) or b""
        return {bytes(key) for key in batched(keys, 32, strict=True)}

    @property
    def _is_passing(self) -> bool:
        return not self.is_staying and self._now() - self.opened_at < STAYING_S

    def note_offer(self, validators: Sequence[bytes]) -> None:
        """Stage the validators to restore, so that a later run does it if this one cannot."""
        if self._is_passing:
            self._disk.stage(Space.LOCAL, _EARLIER_VALIDATORS, b"".join(validators))

    def forget_offer(self) -> None:
        """Stage the deletion of the validators to restore."""
        self._disk.stage(Space.LOCAL, _EARLIER_VALIDATORS, None)

    def keep_if_staying(self) -> None:
        """Keep this device a validator for good, if its program has shown that it stays."""
        if not self._is_passing and self.earlier_validators:
            self.forget_offer()


async def give_back_vote(node: OperatorPort) -> None:
    """Restore the earlier validators before a short-lived program closes."""
    vote = node.inner.own_vote
    try:
        node.inner.refuse_if_stopped()
    except Exception:  # whatever stopped it has been reported, and closing must go on
        return
    try:
        with suppress(P2pmedError), node.sessions.unattended():
            if not vote.earlier_validators:
                return
            vote.keep_if_staying()
            async with asyncio.timeout(GIVE_BACK_S):
                await _withdraw(node)
            await node.desk.flush()
    except TimeoutError:
        log.warning("this device closes while it may still be a validator: see `p2pmed doctor`")


async def _withdraw(node: OperatorPort) -> None:
    """Submit changes of validators until this device has left them, or no quorum allows it.

    The last request follows the device's offer in its log, so nobody adds it after it has gone.
    """
    inner, vote = node.inner, node.inner.own_vote
    while vote.earlier_validators and (request := _next_request(node)):
        node.desk.disk.stage(Space.LOCAL, VALIDATOR_OFFER, WITHDRAWN)
        is_applied = (await (await node.submit(request)).decided()).verdict.applied
        # A block of the new validators shows that they no longer need this one.
        await inner.until(lambda: not _is_changing(node))
        if not _is_validator(node) and refused_validator(node.final_state(), node.key):
            vote.forget_offer()
        elif not is_applied:  # for example, a vote key has not arrived yet
            await inner.until(partial(_has_other_request, node, request), REFUSED_PAUSE_S)


def _has_other_request(node: OperatorPort, refused: MeshLeave | MeshChange) -> bool:
    return _next_request(node) != refused


def _is_changing(node: OperatorPort) -> bool:
    return node.inner.core.is_placing or next_epoch_of(node.final_state()) is not None


def _is_validator(node: OperatorPort) -> bool:
    home = node.inner.core.home
    return home is not None and node.key in validator_keys(home.epoch)


def _next_request(node: OperatorPort) -> MeshLeave | MeshChange | None:
    """Return the next request that restores the validators; ``None`` without a quorum for it."""
    home = node.inner.core.home
    if home is None or home.halted:
        return None
    away, are_too_few = absent_validators(node)
    if are_too_few:
        return None
    if _is_validator(node):
        return _validators_request(node, home, away)
    return MeshLeave(epoch=home.epoch.number)


def _validators_request(
    node: OperatorPort, home: LocalLedger, away: list[bytes]
) -> MeshLeave | MeshChange | None:
    """Return a request to remove another new validator, or else for this device to leave.

    Returns ``None`` if no quorum would remain.
    """
    others = set(validator_keys(home.epoch)) - {node.key}
    earlier = others & node.inner.own_vote.earlier_validators or others
    if not _is_quorum_here(earlier, away):
        return None  # one of them may be lost for good, and then the mesh needs this vote
    # Two validators stop when either is away, so the other newcomer goes too, unless a further
    # device can take this one's place.
    removed = others - earlier
    if _has_candidate(node, home):
        removed &= set(away)
    if not removed:
        return MeshLeave(epoch=home.epoch.number)
    return MeshChange(epoch=home.epoch.number, add=(), remove=(min(removed),), liars=0)


def _is_quorum_here(validators: Collection[bytes], away: Collection[bytes]) -> bool:
    return sum(each not in away for each in validators) >= quorum_size(len(validators), 0)


def _has_candidate(node: OperatorPort, home: LocalLedger) -> bool:
    followers = node.inner.core.links.keys() - validator_keys(home.epoch)
    return any(refused_validator(home.chain.state, each) is None for each in followers)
