"""``mesh.recover``: continue a ledger whose quorum is lost for good, in a successor."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from p2pmed.errors import LocalProtocolError
from p2pmed.mesh.county import closed_into
from p2pmed.mesh.membership import member
from p2pmed.mesh.seats import nodes_of, supervises
from p2pmed.node.admin.mesh_answers import Recovered
from p2pmed.node.core.events import FollowLedger

if TYPE_CHECKING:
    from p2pmed.node.core.home_ledger import HomeLedger
    from p2pmed.node.ports import Operator

LISTEN_S: Final = 3.0
"""Time for a node that has just started to meet its peers, and to hear their ledgers' heights."""
LOOK_S: Final = 0.1


async def recover(
    node: Operator, home: HomeLedger, patience_s: float, *, rewind: bool
) -> Recovered:
    """Follow the successor of ``home``, or found one. Raises ``LocalProtocolError``."""
    old, genesis = home.ledger, home.founding.genesis
    node.inner.refuse_if_halted()
    if closed_into(home.epoch):
        raise LocalProtocolError(
            "this mesh has merged into another one", hint="recover that one, near this device"
        )
    await asyncio.sleep(LISTEN_S)
    await _until(lambda: _has_all_blocks(node, old), patience_s)
    home, founded = _home(node), False
    if home.ledger == old and (successor := _successor(node, home, rewind=rewind)):
        await node.inner.ask(lambda request: FollowLedger(request, successor, rewind))
        await _until(lambda: old in _elders(node), patience_s)
    elif not _has_quorum(node, home):
        await node.found_mesh(engine=genesis.engine, name=genesis.name, successor=True)
        founded = True
    elif not home.founding.genesis.predecessor:  # else it has followed unasked
        raise LocalProtocolError(
            "this mesh has its quorum, so there is nothing to recover",
            hint="`p2pmed mesh remove` takes the seat of a lost device",
        )
    others = _staying(node, home) if founded else ()
    return Recovered(ledger=_home(node).ledger, founded=founded, others=others)


def _home(node: Operator) -> HomeLedger:
    home = node.inner.replica.home
    assert home is not None  # a node never loses its ledger
    return home


def _elders(node: Operator) -> dict[bytes, int]:
    return dict(node.inner.replica.ledgers.succession.elders(_home(node).founding))


def _has_all_blocks(node: Operator, ledger: bytes) -> bool:
    home, chains = _home(node), node.inner.replica.chains
    is_level = home.ledger != ledger or home.chain.height >= chains.claimed(ledger)
    return is_level and not chains.awaits_foundings


async def _until(holds: Callable[[], bool], patience_s: float) -> None:
    now = asyncio.get_running_loop().time
    end = now() + patience_s
    while not holds():
        if now() > end:
            raise LocalProtocolError(
                "this device has not caught up with the others yet",
                hint="leave it running near them, and try again",
            )
        await asyncio.sleep(LOOK_S)


def _successor(node: Operator, home: HomeLedger, *, rewind: bool) -> bytes:
    """The known successor that has come furthest; empty if there is none."""
    replica = node.inner.replica
    known = {
        ledger: founding.genesis
        for ledger, founding in replica.chains.successors(home.ledger).items()
        if not any(replica.trust.is_revoked(seat.node) for seat in founding.genesis.validators)
    }
    usable = [each for each in known if known[each].predecessor_height >= home.chain.height]
    if known and not (usable or rewind):
        raise LocalProtocolError(
            "another device has recovered this mesh, without blocks that are final here",
            hint="to follow it, and run this device's later work again there: `p2pmed mesh recover "
            "--rewind`, or `recover(rewind=True)`",
        )
    return max(usable or known, key=replica.chains.height, default=b"")


def _has_quorum(node: Operator, home: HomeLedger) -> bool:
    present = {node.key, *node.inner.replica.links}.intersection(nodes_of(home.epoch))
    return len(present) >= home.epoch.quorum


def _staying(node: Operator, old: HomeLedger) -> tuple[str, ...]:
    """The connected devices that do not believe this founder (``Succession._replaces``)."""
    state, seats, links = node.state(), nodes_of(old.epoch), node.inner.replica.links
    own, is_seat = member(state, node.key), node.key in seats
    if (own is not None and supervises(own)) or (is_seat and not old.epoch.liars):
        return ()
    left = [seat for seat in seats if seat in links]
    peers = left if is_seat or not (left or old.epoch.liars) else sorted(links)
    return tuple(known.name for peer in peers if (known := member(state, peer)))
