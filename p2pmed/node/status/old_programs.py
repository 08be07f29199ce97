"""Name the computers whose programs are too old to work with this one.

A node talks to its own release and the one before. An older program cannot be made to say that it
needs an update, so the updated side says it.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS, StorageError
from p2pmed.kinds.editions import OLDEST_EDITION
from p2pmed.mesh import colleagues
from p2pmed.mesh.machine import kinds_for_edition
from p2pmed.mesh.outdated_meshes import LISTS, OUTDATED, CountyOutdated
from p2pmed.node.joining.obstacles import names_of
from p2pmed.replica.maintenance.findings import NodeFinding
from p2pmed.sentences import join_sentences, say

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort
    from p2pmed.replica.interface import Core

LOOK_S: Final = 5.0

_UPDATE: Final = say("update it, and keep its home; the update must come by drive")


def program_findings(node: NodePort) -> Iterator[NodeFinding]:
    """Who is too old for this node, for whom it is too old, and a county's older villages."""
    core, ages = node.inner.core, node.inner.shell.program_ages
    seen = (core.trust.opener(chain, device) for device, chain in ages.older().items())
    if older := [say("{0} ({1})", e.name, e.place) if e.place else e.name for e in seen if e]:
        says = say(
            "the program of {0} is too old to connect to this one", join_sentences(", ", older)
        )
        yield NodeFinding("mesh", "peer_too_old", "warn", says, _UPDATE)
    if newer := ages.newer():
        says = say("this computer's program is too old to connect to {0}", names_of(node, newer))
        yield NodeFinding("mesh", "program_too_old", "warn", says, _UPDATE)
    if core.scope.is_county and (places := _older_villages(core)):
        says = say(
            "by their last news, these villages run an old program: {0}",
            join_sentences(", ", places),
        )
        do = say("send the update by drive, and have each computer there keep its home")
        yield NodeFinding("county", "villages_too_old", "warn", says, do)


def _older_villages(core: Core) -> list[str]:
    """The places of the working meshes whose last known rules are before ``OLDEST_EDITION``."""
    others = (each for each in core.chains.ledgers if not (core.home and each == core.home.ledger))
    last = ((each, core.village_blocks.editions(each)[-1:]) for each in others)
    older = {
        each for each, rules in last if rules and _is_before(core, rules[0][1], OLDEST_EDITION)
    }
    present = sorted(core.ledgers.succession.present_ledgers().items()) if older else []
    return [
        at
        for at, each in present
        if each in older and not core.ledgers.succession.is_orphaned(each)
    ]


def _is_before(core: Core, rules: bytes, edition: int) -> bool:
    known = kinds_for_edition(core.registry, rules)
    return known is not None and known.edition < edition


async def clear_outdated_list(node: NodePort) -> None:
    """Background task of a county's validator: publish an empty ``county.outdated``, if it is due.

    0.9.0 admits no laptop while that list names a mesh, or an old county has published none.
    """
    if not node.inner.core.scope.is_county:
        return
    async for _ in node.inner.changes.rounds(LOOK_S):
        core, home = node.inner.core, node.inner.core.home
        if home is None or home.seat is None or not node.desk.knows(OUTDATED, 1):
            continue
        last = LISTS.get(node.state(), node.key)
        foundings = filter(None, map(core.chains.founding, core.watches))
        is_awaited = any(_is_before(core, e.genesis.rules, colleagues.SINCE) for e in foundings)
        if last.meshes if last else is_awaited:
            with suppress(*REQUEST_ERRORS, StorageError):
                await node.submit(CountyOutdated(()))
