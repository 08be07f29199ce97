"""Find the facilities that are not known to have an entry, such as a recall.

Rule: only evidence counts. That a village has written since says nothing: it may have no line.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.mesh.seats import validator_keys

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort


def places_without(node: NodePort, entry: Entry) -> list[str]:
    """The other facilities below this node's place of which no device is known to hold an entry."""
    own, holders = node.inner.core.scope.own_place, {node.key, *_holders(node, entry)}
    members = [(key, row) for key, row in MEMBER_TABLE.scan(node.state()) if not row.revoked]
    caring = {row.place for _, row in members if not CARE_ROLES.isdisjoint(row.roles)}
    having = {row.place for key, row in members if key in holders}
    return sorted(place for place in caring - having if place_covers(own, place))


def _holders(node: NodePort, entry: Entry) -> Iterator[bytes]:
    """Connected peers that say so, and the validators of each ledger that has ordered it."""
    core = node.inner.core
    yield from (e for e in core.links if core.gossip.peer_next_seq(e, entry.log_key) > entry.seq)
    for ledger, _ in core.chains.heads():
        epoch = core.chains.epoch(ledger)
        if epoch and core.village_blocks.ordered_next(ledger, entry.log_key) > entry.seq:
            yield from validator_keys(epoch)
