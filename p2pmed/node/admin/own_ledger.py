"""A ledger belongs to its place: a new device there continues it once its validators are revoked.

The device follows the place's present ledger, executes all of it, and then recovers it as
``mesh recover`` would. So stock and all else that was final stay as they were. A laptop
of the village that already follows it does the same.

Blocks of the lost validator may turn up later, by a mislaid drive or on a colleague's laptop. A
device that has executed them cannot go on there, so it rewinds to the successor.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.errors import REQUEST_ERRORS
from p2pmed.functions.typed_lookups import own_place
from p2pmed.mesh.successors import succession_refs
from p2pmed.node.joining.mesh_settlement import mesh_place, own_replacement, own_village
from p2pmed.replica.events import FollowLedger

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

LOOK_S: Final = 1.0
"""Between two looks, however fast the node changes."""
CATCH_UP_S: Final = 15
"""How long one attempt to recover waits for the ledger's blocks."""


async def keep_own_ledger(node: OperatorPort) -> None:
    """Background task of a village's device."""
    named = own_replacement(node.sessions.folder).ledger
    village = own_village(node.sessions.folder)
    await asyncio.sleep(LOOK_S)  # peers that are in reach connect meanwhile
    async for _ in node.inner.changes.rounds(LOOK_S):
        may_recover = bool(named or node.inner.core.policy.follow or (village and node.ledger))
        if not (node.inner.core.scope.is_village and (may_recover or village)):
            return
        try:
            await _continue(node, named, may_recover=may_recover)
        except (*REQUEST_ERRORS, TimeoutError):  # it has not caught up
            node.inner.changes.announce()  # so it is tried again


async def _continue(node: OperatorPort, named: bytes, *, may_recover: bool) -> None:
    core = node.inner.core
    if not core.watches or (
        node.ledger is not None and not core.ledgers.succession.is_orphaned(node.ledger)
    ):
        return
    await node.catch_up()
    is_replacement = bool(named or succession_refs(node.state(), node.key))
    if successor := _overrun_successor(node, is_replacement=is_replacement):
        await node.inner.ask(lambda request: FollowLedger(request, successor, rewind=True))
    elif may_recover:
        await _follow_or_recover(node, named)


def _overrun_successor(node: OperatorPort, *, is_replacement: bool) -> bytes:
    """The place's present ledger, if it left this device's at an earlier block; else empty.

    A thief can found a successor too. So only a replacement, which is to recover it, goes to one
    whose validators are revoked.
    """
    core = node.inner.core
    if core.home is None or not core.ledgers.succession.is_orphaned(core.home.ledger):
        return b""
    ledgers, places = core.ledgers.succession.present_ledgers(), core.ledgers.succession.places_of
    for ledger in filter(
        None, map(ledgers.get, (core.scope.own_place, *places(core.home.founding)))
    ):
        founding = core.chains.founding(ledger)
        if founding and (is_replacement or not core.ledgers.succession.is_orphaned(ledger)):
            end = dict(core.ledgers.succession.elders(founding)).get(core.home.ledger)
            if (
                end is not None
                and end < core.home.chain.height
                and core.ledgers.succession.holds_line(founding)
            ):
                return ledger
    return b""


async def _follow_or_recover(node: OperatorPort, named: bytes) -> None:
    core = node.inner.core
    ledgers = core.ledgers.succession.present_ledgers()
    present = next(filter(None, map(ledgers.get, _places(node, named))), None)
    founding = core.chains.founding(present) if present else None
    if present is None or founding is None:
        return
    line = [present, *(ledger for ledger, _ in core.ledgers.succession.elders(founding))]
    if node.ledger != present:
        if node.ledger in line or (
            node.ledger is None and core.ledgers.succession.is_orphaned(line[-1])
        ):
            await node.inner.ask(
                lambda request: FollowLedger(request, present, with_predecessors=True)
            )
    elif core.home and core.home.chain.height >= core.chains.height(present) and _is_first(node):
        from p2pmed.node.admin.meshes import recover

        await recover(node, core.home, CATCH_UP_S, rewind=False)


def _places(node: OperatorPort, named: bytes) -> list[str]:
    """The places under which the ledger that this device is to continue may be listed."""
    core = node.inner.core
    first = core.chains.founding(named)
    # An invited or admitted laptop has another place than the colleague who founded its ledger.
    if first is None and core.home is not None:
        founding = core.home.founding
        founders = zip(founding.genesis.validators, founding.chains, strict=False)
        if any(_is_colleague(node, validator.node, chain) for validator, chain in founders):
            first = founding
    return [core.scope.own_place, *(core.ledgers.succession.places_of(first) if first else ())]


def _is_colleague(node: OperatorPort, device: bytes, chain: Sequence[bytes]) -> bool:
    """Whether a device is of this one's facility, or was invited to the same village."""
    core = node.inner.core
    if node.desk.describe(device).place in (core.scope.own_place, own_place(node.desk)):
        return True
    return mesh_place(core, chain) == mesh_place(core, core.identity.chain)


def _is_first(node: OperatorPort) -> bool:
    """Of the colleagues in sight one recovers, and the others follow its ledger."""
    links = node.inner.core.links
    return all(node.key < peer for peer in links if _is_colleague(node, peer, links[peer]))
