"""Says why a node's ledger makes nothing final, for the caller that waits."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from p2pmed.mesh.county import absorbing_ledger, open_ledger
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.membership import device_names
from p2pmed.mesh.rule_changes import rules_reported
from p2pmed.mesh.seats import validator_keys
from p2pmed.node.admin.merges import name_of
from p2pmed.replica.maintenance.findings import EARLIER_CLASS
from p2pmed.replica.maintenance.snapshots import Snapshots
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.ordering.local_ledger import other_result
from p2pmed.replica.ordering.reach import ValidatorReach
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.transport.channel import NOT_ACCEPTED

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort, OperatorPort
    from p2pmed.replica.interface import Core
    from p2pmed.replica.ordering.local_ledger import LocalLedger


def names_of(node: NodePort, devices: Iterable[bytes]) -> str:
    """The devices' names, or the beginnings of their keys."""
    core = node.inner.core
    return device_names(core.home.chain.state if core.home else core.ledgers.empty, devices)


def differing_commands(node: OperatorPort) -> str:
    """That the next block gives another result here, if it has calls of a machine; else empty."""
    core = node.inner.core
    height, kinds = core.home.chain.differing if core.home else (0, ())
    own = sorted(e for e in core.registry.skippable.intersection(kinds) if core.registry.find(e, 1))
    if not (core.home and own and height > core.home.chain.height):
        return ""
    if proposer := core.home.chain.omitted_by:
        return unfit_validator(node, proposer, ", ".join(e.partition(".")[0] for e in own))
    is_missing_class = len(own) < len(core.registry.skippable.intersection(kinds))
    return "" if is_missing_class else other_result(own)


def unfit_validator(node: OperatorPort, device: bytes, machine: str) -> str:
    """That a validator has left a machine's calls unrun, and what helps."""
    return (
        f"the validator {names_of(node, [device])} runs no calls of {machine}: its class is "
        "missing or does not fit; give it the newest class"
    )


def validators_without(core: Core, kind: str, version: int = 1) -> list[bytes]:
    """The other validators that have announced no rules with this transaction type."""
    if (home := core.home) is None:
        return []

    def has_it(validator: bytes) -> bool:
        known = (
            kinds_for_edition(core.registry, e) for e in rules_reported(home.chain.state, validator)
        )
        return any(each and each.find(kind, version) for each in known)

    return [
        validator
        for validator in validator_keys(home.epoch)
        if validator != core.me and not has_it(validator)
    ]


def _answering(node: NodePort) -> list[bytes]:
    clock = node.inner.world.clock
    return node.inner.core.component(ValidatorReach).validators(clock.now(), clock.wall_ms())


def absent_validators(node: NodePort) -> tuple[list[bytes], bool]:
    """Return the unreachable validators, and whether the remaining ones fall short of a quorum."""
    core, near = node.inner.core, _answering(node)
    assert core.home is not None
    validators = validator_keys(core.home.epoch)
    away = [validator for validator in validators if validator != core.me and validator not in near]
    return away, len(validators) - len(away) < core.home.epoch.quorum


def has_quorum(node: NodePort, peers: Iterable[bytes] | None = None) -> bool:
    """Whether a quorum of validators can vote, counting ``peers`` or else all that respond."""
    core = node.inner.core
    if (home := core.home) is None:
        return False
    halted = core.component(RuleOutlines).halted_validators(node.inner.world.clock.now())
    present = {
        *(_answering(node) if peers is None else peers),
        *(() if home.halted else (core.me,)),
    }
    voters = present - {*halted, *core.ledgers.succession.rivals(home)}
    return len(voters.intersection(validator_keys(home.epoch))) >= home.epoch.quorum


def is_reclaiming(node: OperatorPort) -> bool:
    """Whether this node still has to name the calls that a recovery left behind."""
    ledgers = node.inner.core.component(Ledgers)
    return ledgers.home is not None and ledgers.restart.has_to_reclaim(ledgers.home)


def leaving_obstacle(node: OperatorPort) -> str:
    """Why an answer of this node's ledger would not count, because of a recovery; else empty."""
    ledgers = node.inner.core.component(Ledgers)
    if (home := ledgers.home) is None:
        return ""
    if home.proven.end is not None or is_reclaiming(node):
        return "this node is moving to the recovered ledger"
    if validators := ledgers.succession.rivals(home, believed=True):
        return _recovered_at(node, validators)
    return ""


def _recovered_at(node: OperatorPort, validators: Iterable[bytes]) -> str:
    core = node.inner.core
    assert core.home is not None
    successors = core.chains.successors(core.home.ledger).values()
    is_ahead = all(e.genesis.predecessor_height < core.home.chain.height for e in successors)
    rewind, again = ("rewind=True", ", which runs its later calls again") if is_ahead else ("", "")
    return (
        "the network was recovered without this node, and goes on at "
        f"{names_of(node, validators)}: "
        f"call `await node.mesh.recover({rewind})` here to follow{again}; if that recovery was a "
        "mistake, switch those devices off"
    )


def _own_obstacle(node: OperatorPort, home: LocalLedger) -> str:
    """What keeps this device from voting or writing, whatever its peers do; else empty."""
    core = node.inner.core
    if home.needs_earlier_class:
        return f"{EARLIER_CLASS.says}: {EARLIER_CLASS.do}"
    if home.seat is not None and core.identity.muted:
        return (
            "this folder is a copy (it was moved or restored), so its seat does not vote: if the "
            "original will never run again, call `await node.mesh.resume()`"
        )
    if core.trust.is_revoked(node.key):
        return "this device was revoked: join with a new folder"
    if getattr(node.inner.world.disk, "low", False):
        return "this node's disk is full, so it takes no transactions: free some room"
    return ""


def _unreachable(names: str, quorum: int, count: int) -> str:
    if count == 1:
        return f"the only validator, {names}, is unreachable"
    return f"a quorum needs {quorum} of {count} validators, and these are unreachable: {names}"


def ledger_obstacle(node: OperatorPort, unfit: str = "") -> str:
    """The cause and the way out; empty if nothing is known to be wrong.

    ``unfit`` says that validators run no calls, which also causes snapshots and other results.
    """
    core = node.inner.core
    home = core.home
    if home is None:
        return "this node has no ledger yet"
    if halted := node.inner.halted:
        return f"its ledger is halted: {halted}"
    if core.is_placing or core.component(Snapshots).joining is not None:
        return unfit or "this node is fetching a snapshot"
    if own := _own_obstacle(node, home):
        return own
    if absorbing_ledger(home.epoch):
        return (
            "this node's ledger has merged into another: keep it running near the mesh "
            f"{name_of(core, open_ledger(core.chains, home.ledger))}"
        )
    if core.ledgers.succession.rivals(home, believed=True):
        return leaving_obstacle(node)
    validators, quorum = validator_keys(home.epoch), home.epoch.quorum
    away, are_too_few = absent_validators(node)
    if are_too_few:
        if rivals := core.ledgers.succession.rivals(home):
            return _recovered_at(node, rivals)
        if any(each.kind == "twin" for each in node.alarms):
            return "a copy of this folder is running too, and peers talk to that: stop one of them"
        if node.inner.shell.finder.fails_again(NOT_ACCEPTED):  # once may be a peer that stopped
            return (
                "members refuse this device: if it was revoked, or its invitation was closed "
                "before they knew it, join with a new folder and an open invitation"
            )
        return _unreachable(names_of(node, away), quorum, len(validators))
    stopped = core.component(RuleOutlines).halted_validators(node.inner.world.clock.now())
    if len(validators) - len(away) - len(stopped) < quorum:
        return (
            f"the validator {names_of(node, stopped)} is halted: its program lacks some of the "
            "ledger's types, and `p2pmed status` there says what helps"
        )
    if differing := unfit or differing_commands(node):
        return differing
    if home.engine is not None and home.engine.status().get("leader") == -1:
        return "the validators have no leader: one is being elected, or this node cannot reach it"
    known = max(core.chains.claimed(home.ledger), core.chains.height(home.ledger))
    behind = known - home.chain.height
    return (
        f"this node is catching up: {behind} blocks to go" if behind > 0 else leaving_obstacle(node)
    )
