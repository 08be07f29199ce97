"""Continue a ledger in a successor when no laptop can rebuild the rules that 0.4.0 gave it.

``replica/ordering/rule_outlines.py`` decides whether that is allowed, and who does it.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.mesh.rule_changes import MeshReady
from p2pmed.replica.events import Alarm
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.replica.ordering.rule_upgrades import RuleUpgrades

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

LOOK_S: Final = 1.0
"""Between two looks, however fast the node changes."""


async def found_successor(node: OperatorPort) -> None:
    """Found the home ledger's successor alone. Raises ``Conflict``."""
    core = node.inner.core
    assert core.home is not None  # a node never loses its ledger
    genesis, has_lost_rules = core.home.founding.genesis, core.component(RuleOutlines).may_leave
    await node.found_mesh(engine=genesis.engine, name=genesis.name, successor=True)
    # A laptop that is behind needs a block of the successor for its snapshot. And peers hear of the
    # successor only with a block, which a mesh without medicine does not make by itself.
    if has_lost_rules or not node.has_medicine:
        await announce_rules(node)


async def announce_rules(node: OperatorPort) -> None:
    """Write which rules this program knows: an entry that every ledger orders."""
    await node.submit(MeshReady(rules=node.inner.core.component(RuleUpgrades).announced()))


async def leave_lost_rules(node: OperatorPort) -> None:
    """Found the successor, if that is this node's to do now."""
    if node.inner.core.component(RuleOutlines).leaves_by_itself():
        with suppress(*REQUEST_ERRORS):  # a restored home founds nothing; a person may be ahead
            await found_successor(node)
            text = "the ledger had a class or type that this program lacks, and has a successor now"
            node.inner.news.on_notice(Alarm("machine_missing", (), text))


async def await_other_laptops(node: OperatorPort) -> None:
    """Background task: leave lost rules once the other laptops have said that they lack them."""
    if node.inner.core.component(RuleOutlines).may_leave:
        await asyncio.sleep(LOOK_S)  # peers that are in reach connect meanwhile
    async for _ in node.inner.changes.rounds(LOOK_S):
        if not node.inner.core.component(RuleOutlines).may_leave:
            return
        await leave_lost_rules(node)
