"""How the home ledger stands: its epoch, seats and learners, and what it waits for."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from p2pmed.exports import running_version
from p2pmed.kinds.editions import OLDEST_EDITION, release_of
from p2pmed.ledger.checkpoints import mark_of
from p2pmed.ledger.light import Checkpoint
from p2pmed.mesh.county import absorbing_ledger
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.membership import member
from p2pmed.mesh.mesh_waits import next_election, waits_of
from p2pmed.mesh.motions import Motion, motions, voices_missing
from p2pmed.mesh.programs import version_of
from p2pmed.mesh.rule_changes import rules_reported
from p2pmed.mesh.seats import keys_ahead, learners, validator_keys
from p2pmed.node.admin.merges import describe_merges
from p2pmed.node.status import status_types as typed
from p2pmed.replica.membership.validators import Validators
from p2pmed.replica.ordering.deferred_entries import DeferredEntries
from p2pmed.replica.ordering.reach import ValidatorReach
from p2pmed.replica.ordering.rule_upgrades import RuleUpgrades

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort
    from p2pmed.replica.ordering.local_ledger import LocalLedger


_ROW_TYPES: Final = {
    "rules_wait_for": typed.MeshDevice,
    "seats": typed.MeshSeat,
    "learners": typed.MeshLearner,
    "waits": typed.MeshWait,
    "motions": typed.MeshMotion,
    "could_merge": typed.NamedLedger,
    "expects": typed.NamedLedger,
    "expected_by": typed.NamedLedger,
    "programs": typed.MeshProgram,
}


def mesh_status(node: NodePort) -> typed.MeshStatus:
    """Build the status report of this node's ledger; its ``ledger`` is ``None`` without one."""
    status = typed.MeshStatus(_described(node))
    for key, row_type in _ROW_TYPES.items():
        if key in status:
            status[key] = [row_type(row) for row in status[key]]
    if status.moves_to:
        status["moves_to"] = typed.NamedLedger(status.moves_to)
    return status


def _described(node: NodePort) -> dict[str, Any]:
    home = node.inner.core.home
    if home is None:
        return {"ledger": None, "programs": programs(node)}
    chains = node.inner.core.chains
    earlier = chains.restarted_from(home.ledger)
    return {
        "ledger": home.ledger.hex(),
        "name": home.founding.genesis.name,
        "engine": home.founding.genesis.engine,
        "liars": home.epoch.liars,
        "quorum": home.epoch.quorum,
        "height": home.chain.height + sum(earlier.values()),
        "restarted_from": {ledger.hex(): height for ledger, height in earlier.items()},
        "checkpoint": str(
            mark_of(Checkpoint(home.chain.epoch, home.chain.height, home.chain.head_digest))
        ),
        "time_ms": home.chain.time_ms,
        "halted": node.inner.halted or home.halted,
        "muted": node.inner.core.identity.muted,
        "abstains": 0 if home.engine is None else home.engine.status().get("abstains", 0),
        **describe_validators(node, home),
        **describe_merges(node.inner.core, home),
        "waiting_types": dict(sorted(node.inner.core.component(DeferredEntries).count().items())),
        "villages": chains.villages,
        **({"villages_max": chains.villages_max} if chains.is_nearly_full else {}),
        **({"turned_away": [each.hex() for each in chains.refused]} if chains.refused else {}),
        "programs": programs(node),
    }


def programs(node: NodePort) -> list[dict[str, Any]]:
    """Which version of p2pmed this device and its connected neighbours run, as each has told."""
    state, scope, found = node.state(), node.desk.scope, list[dict[str, Any]]()
    for device in (node.key, *sorted(node.inner.core.links)):
        known = member(state, device)
        version = running_version() if device == node.key else version_of(state, device) or None
        name = known.name if known else None
        found.append({"device": device.hex(), "name": name, "version": version})
        # A village hears of no other place's update, and a node without medicine tells none.
        is_elsewhere = known is not None and known.place != scope.own_place
        if not version or (is_elsewhere and node.inner.core.by_need.is_on):
            found[-1] |= {"version": None, "at_least": release_of(OLDEST_EDITION)}
    return found


def _present(node: NodePort, home: LocalLedger) -> list[bytes]:
    """This device, the validators that it reaches, and its other peers."""
    core, clock, validators = node.inner.core, node.inner.world.clock, validator_keys(home.epoch)
    reached = core.component(ValidatorReach).validators(clock.now(), clock.wall_ms())
    return [node.key, *reached, *(peer for peer in core.links if peer not in validators)]


def describe_validators(node: NodePort, home: LocalLedger) -> dict[str, Any]:
    """Seats, learners and the change that is under way, for people."""
    state = home.chain.state
    newer = node.inner.core.component(RuleUpgrades).newer()
    rules = kinds_for_edition(node.inner.core.registry, home.chain.rules)
    behind = node.inner.core.component(RuleUpgrades).behind()
    validators, here = [], _present(node, home)
    for validator_index, validator in enumerate(
        () if absorbing_ledger(home.epoch) else home.epoch.validators
    ):
        known = member(state, validator.node)
        ready = not newer or newer[0] in rules_reported(state, validator.node)
        validators.append(
            {
                "seat": validator_index,
                "device": validator.node.hex(),
                "name": known.name if known else None,
                "here": validator.node in here,
                "keys_ahead": len(keys_ahead(state, validator.node)),
                "updated": ready and validator.node not in behind,
                "lacks_rules": validator.node in behind,
            }
        )
    following = []
    for device, word in learners(state):
        known = member(state, device)
        if known and known.revoked:
            continue
        name = known.name if known else None
        following.append({"device": device.hex(), "name": name, "standing": word})
    return {
        "epoch": home.epoch.number,
        "seat": home.seat,
        "votes": home.engine is not None,
        "vote_key_lost": node.inner.core.component(Validators).is_keyless(),
        "rules": home.chain.rules.hex(),
        "edition": rules.edition if rules else None,
        "newer_rules": bool(newer),
        "rules_wait_for": [
            {"device": device.hex(), "name": row.name if (row := member(state, device)) else None}
            for device in node.inner.core.component(RuleUpgrades).awaited()
        ],
        "seats": validators,
        "learners": following,
        **_describe_waits(node, home),
    }


def _describe_waits(node: NodePort, home: LocalLedger) -> dict[str, Any]:
    """When the mesh elects next, and what it waits for."""
    state, epoch, time_ms = home.chain.state, home.epoch, home.chain.time_ms
    rules = kinds_for_edition(node.inner.core.registry, home.chain.rules)
    waits = []
    here = _present(node, home)
    lost = [*filter(node.inner.core.trust.is_revoked, validator_keys(epoch))]
    found = waits_of(state, epoch, here=here, time_ms=time_ms, lost=lost)
    for wait in () if absorbing_ledger(epoch) else found:
        known = member(state, wait.device)
        name = known.name if known else None
        device = wait.device.hex() or None
        waits.append({"what": wait.what, "device": device, "name": name, "count": wait.count})
    return {
        "next_election_ms": next_election(state, epoch, time_ms) if rules is not None else None,
        "waits": waits,
        "motions": [_describe_motion(home, *row) for row in motions(state, epoch).items()],
    }


def _describe_motion(home: LocalLedger, said: Motion, voices: list[bytes]) -> dict[str, Any]:
    """What some seats ask for, in the words by which others can ask for the same."""
    known = (member(home.chain.state, device) for device in voices)
    return {
        "by": [each.name for each in known if each],
        "voices_missing": voices_missing(home.epoch, voices),
        "elect": said.elect,
        "add": [device.hex() for device in said.add],
        "remove": [device.hex() for device in said.remove],
        "liars": said.liars,
    }
