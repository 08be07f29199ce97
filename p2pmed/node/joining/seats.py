"""Fills a ledger's free seats: a follower offers itself, and the seats take it in."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from p2pmed.errors import LocalProtocolError
from p2pmed.ledger.epochs import next_epoch_of
from p2pmed.mesh.membership import member
from p2pmed.mesh.seat_changes import MeshChange, MeshJoin
from p2pmed.mesh.seats import STANDING, nodes_of, refused_seat

if TYPE_CHECKING:
    from p2pmed.node.ports import Machine

LOOK_S: Final = 0.5
AGAIN_S: Final = 30.0
"""Before a request that was refused is made again."""


async def keep_seated(node: Machine, wanted: int) -> None:
    """Background task: ask for seats to be filled while there are fewer than ``wanted``."""
    granted: MeshJoin | MeshChange | None = None
    while True:
        await asyncio.sleep(LOOK_S)
        body = _request(node, wanted)
        if body is None or body == granted:  # other seats must ask for the same
            continue
        with suppress(LocalProtocolError):
            if (await (await node.submit(body)).final()).verdict.applied:
                granted = body
            elif _request(node, wanted) == body or isinstance(body, MeshJoin):
                await asyncio.sleep(AGAIN_S)


def _request(node: Machine, wanted: int) -> MeshJoin | MeshChange | None:
    replica = node.inner.replica
    home = replica.home
    if home is None or home.halted or len(home.epoch.validators) >= wanted:
        return None
    state, seated = home.chain.state, nodes_of(home.epoch)
    if node.key not in seated:
        is_new = member(state, node.key) is not None and STANDING.get(state, node.key) is None
        if is_new and home.chain.height >= replica.chains.height(home.ledger):
            return MeshJoin(height=home.chain.height, digest=home.chain.head_digest)
        return None  # one that was removed stays without a seat until it calls ``mesh.join``
    near = sorted(key for key in replica.links if key not in seated)
    chosen = next((key for key in near if refused_seat(state, key) is None), None)
    if chosen is None or next_epoch_of(state) is not None:
        return None
    faulty = len(seated) // 3 if home.founding.genesis.engine == "bft" else 0
    return MeshChange(epoch=home.epoch.number, add=(chosen,), remove=(), liars=faulty)
