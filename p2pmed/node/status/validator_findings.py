"""Say when the state machines of a mesh are stopped, or one device's loss would stop them."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

from p2pmed.mesh.county import absorbing_ledger
from p2pmed.mesh.seats import validator_keys
from p2pmed.node.joining.mesh_settlement import (
    NO_SEATS_GIVEN,
    has_three_devices,
    is_founded_with_default,
    mesh_place,
    own_village,
    runs_machine,
)
from p2pmed.node.joining.obstacles import absent_validators, names_of
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

log = logging.getLogger("p2pmed.node")

LOOK_S: Final = 2.0
LASTING_S: Final = 8.0
"""A finding is logged once it has lasted so long: validators first have to meet, or be added."""


def validator_finding(node: NodePort) -> NodeFinding | None:
    """Return a warning if too few validators are reachable, or none is spare.

    Only a node that runs a state machine gives one.
    """
    core = node.inner.core
    home = core.home
    if not runs_machine(node) or home is None or home.halted or core.is_placing:
        return None
    if core.trust.is_revoked(node.key):
        return None  # no validator answers it, and the status says why
    if absorbing_ledger(home.epoch) or core.ledgers.succession.rivals(home):
        return None  # it is moving to other validators
    validators = validator_keys(home.epoch)
    away, are_too_few = absent_validators(node)
    if are_too_few:
        return _stopped(node, away, len(validators))
    return _without_spare(node, validators, away, home.epoch.quorum)


def _stopped(node: NodePort, away: list[bytes], count: int) -> NodeFinding:
    names = names_of(node, away)
    says = say("too few validators are on, so calls wait; unreachable: {0}", names)
    if count == 1:
        says = say("the only validator, {0}, is unreachable, so calls wait", names)
    do = say(
        "switch on what is missing; if it is gone for good, run this on one device: {0}",
        "`await node.mesh.recover()`",
    )
    return NodeFinding("mesh", "mesh_waits", "warn", says, do)


def _without_spare(
    node: NodePort, validators: list[bytes], away: list[bytes], quorum: int
) -> NodeFinding | None:
    present = [each for each in validators if each not in away]
    if len(present) > quorum or not has_three_devices(node):
        return None
    says = say("losing one validator would stop the network: {0}", names_of(node, present))
    if away:
        do = say(
            "switch on {0}; if it is gone for good, free its place for another device: {1}",
            names_of(node, away[:1]),
            f'`await node.mesh.remove("{away[0].hex()}")`',
        )
    elif _grows_by_itself(node):
        do = say("run three devices at the same time, none of them with {0}", "`vote=False`")
    elif own_village(node.sessions.folder):
        do = say("run three devices at the same time, each opened with {0}", "`join(..., seats=3)`")
    else:
        do = say(
            "add validators until there are three: {0} on another device, and then {1} here",
            "`await node.mesh.join()`",
            "`await node.mesh.add(key)`",
        )
    return NodeFinding("mesh", "no_spare_validator", "warn", says, do)


def _grows_by_itself(node: NodePort) -> bool:
    core, village = node.inner.core, own_village(node.sessions.folder)
    is_county = mesh_place(core, core.identity.chain)[1]
    if village is None or village.seats != NO_SEATS_GIVEN or core.home is None or is_county:
        return False
    return is_founded_with_default(core, core.home)


async def log_validator_findings(node: NodePort) -> None:
    """Background task: log each of these findings once, when it has lasted."""
    now, changes = asyncio.get_running_loop().time, node.inner.changes
    last, since, is_logged = None, now(), False
    async for _ in changes.rounds(LOOK_S):
        found = validator_finding(node)
        if found != last:
            last, since, is_logged = found, now(), False
        if found is not None and not is_logged and changes.is_past(since + LASTING_S):
            is_logged = True
            log.warning("%s: %s", found.says, found.do)
