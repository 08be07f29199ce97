"""Merge a laptop's own ledger into that of the clinic which has admitted it, step by step."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.mesh.county import open_ledger
from p2pmed.mesh.ledger_merge import MeshClose, admitted_ledgers
from p2pmed.mesh.seats import validator_keys
from p2pmed.node.admin import merges
from p2pmed.node.joining.mesh_settlement import ANYBODY, mesh_place, own_village

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort


class Uniting:
    """The steps of one running node; each is requested once."""

    def __init__(self, node: OperatorPort) -> None:
        self._node = node
        self._requested: set[bytes] = set()

    async def step(self, newcomer: bytes, its: bytes, clinics: bytes) -> bool:
        """Take a step from the ledger ``its`` into ``clinics``; return whether none is left."""
        node, chains = self._node, self._node.inner.core.chains
        if not all(chains.founding(each) for each in filter(None, (its, clinics))):
            return False  # it is announced with the next ping
        source, target = (each and open_ledger(chains, each) for each in (its, clinics))
        if node.ledger is None and target:
            await node.follow(target)
        if source and chains.epoch(source) is None:
            return False
        if not all((source, target)) or source == target or not self._is_alone_in(source, newcomer):
            return True
        return self._are_one_village(source, target) or await self._merge(source, target)

    def _is_alone_in(self, ledger: bytes, device: bytes) -> bool:
        """A ledger with other validators is a village's, whose merge its people decide."""
        epoch = self._node.inner.core.chains.epoch(ledger)
        return epoch is not None and validator_keys(epoch) == [device]

    def _are_one_village(self, *ledgers: bytes) -> bool:
        """Such ledgers merge by themselves, in a direction of their own choosing."""
        core, village = self._node.inner.core, own_village(self._node.sessions.folder)
        foundings = filter(None, map(core.chains.founding, ledgers))
        places = {mesh_place(core, each.chains[0]) for each in foundings}
        return village is not None and village.founder == ANYBODY and len(places) == 1

    async def _merge(self, source: bytes, target: bytes) -> bool:
        node, core = self._node, self._node.inner.core
        home = core.home
        if home is None or node.key not in validator_keys(home.epoch) or source in self._requested:
            return True
        if home.ledger == source:
            if not merges.is_admitted(core, home, target, closes=True):
                return False
            await node.submit(MeshClose(into=target))
        elif home.ledger == target and source not in admitted_ledgers(home.chain.state):
            await node.submit(merges.admission(core, source, closes=True))
        self._requested.add(source)
        return True
