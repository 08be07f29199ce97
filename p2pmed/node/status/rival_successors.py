"""Notice that a mesh was recovered twice, and let a device give its own successor up.

Two successors cannot merge. A device leaves one for the other as it rewinds: it keeps its records,
and its dispensings and calls run again (``replica/membership/restart.py``).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from p2pmed.mesh.seats import validator_keys
from p2pmed.node.joining.obstacles import names_of
from p2pmed.replica.county_sync.anchors.followed_mesh import is_following_county
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort
    from p2pmed.replica.interface import Core


def rival_successors(core: Core) -> dict[bytes, list[bytes]]:
    """The other ledgers that continue one that the home continues, with their connected seats.

    Restarts of a restored validator sort themselves out, and do not count.
    """
    home, chains, found = core.home, core.chains, {}
    elders = dict(core.ledgers.succession.elders(home.founding)) if home else {}
    if home is None or not elders:
        return {}
    for ledger in sorted({*chains.ledgers} - {*elders, *chains.relatives(home.ledger)}):
        founding, epoch = chains.founding(ledger), chains.epoch(ledger)
        theirs = dict(core.ledgers.succession.elders(founding)) if founding else {}
        if epoch and home.ledger not in theirs and not elders.keys().isdisjoint(theirs):
            validators = [
                e for e in validator_keys(epoch) if e in core.links and not _has_come(core, e)
            ]
            if validators and not chains.successors(ledger):
                found[ledger] = validators
    return found


def _has_come(core: Core, device: bytes) -> bool:
    """Whether a device has written its last entry for this node's ledger."""
    last = (core.logs.entry(log.key, log.next_seq - 1) for log in core.logs.of_author(device))
    return any(each and core.home and each.envelope.ledger == core.home.ledger for each in last)


def is_superseded(core: Core) -> bool:
    """Whether the mesh is known to go on in another ledger than the one this node lives in."""
    home = core.home
    if home is None:
        return False
    if core.ledgers.succession.is_replaced(home):
        return True
    elders = dict(core.ledgers.succession.elders(home.founding))
    others = {*core.chains.ledgers} - {home.ledger, *elders}
    # After two recoveries, the validators of the home may have given way to the other successor.
    return bool(elders) and all(
        not others.isdisjoint(_last_ledgers(core, each)) for each in validator_keys(home.epoch)
    )


def _last_ledgers(core: Core, device: bytes) -> list[bytes]:
    """The ledger for which a device wrote the last entry of its newest log, if that is here."""
    last = (core.logs.entry(log.key, log.next_seq - 1) for log in core.logs.of_author(device))
    newest = sorted(filter(None, last), key=lambda entry: entry.envelope.hlc)[-1:]
    return [entry.envelope.ledger for entry in newest]


def follow_advice(node: NodePort) -> str:
    """What the county does whose home in an adopted mesh is superseded."""
    return say(
        "follow the recovered mesh: `p2pmed mesh recover --rewind --home {0}`; if the recovery "
        "was a mistake, revoke the device that made it",
        node.sessions.folder,
    )


def superseded_findings(node: NodePort) -> Iterator[NodeFinding]:
    """That a mesh which this county follows goes on elsewhere; also at the county's own node."""
    for each in (node, *node.inner.adoptions.offices().values()):
        core = each.inner.core
        if is_following_county(core.scope.roles) and is_superseded(core):
            says = say(
                "the mesh {0} was recovered, and this county has only its earlier rows",
                each.sessions.folder.name,
            )
            yield NodeFinding("mesh", "mesh_split", "fail", says, follow_advice(each))


def rival_findings(node: NodePort) -> Iterator[NodeFinding]:
    """That the mesh also goes on in another successor, whose validators are connected."""
    if validators := [
        each for validators in rival_successors(node.inner.core).values() for each in validators
    ]:
        says = say(
            "the mesh was recovered twice, and also goes on at: {0}", names_of(node, validators)
        )
        do = say("on every device of the side that has done less: `p2pmed mesh recover --rewind`")
        yield NodeFinding("mesh", "mesh_split", "fail", says, do)
