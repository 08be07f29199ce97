"""A mesh of whole nodes whose seats change: helper of the tests in this folder."""

from __future__ import annotations

from typing import Any, Literal

import pytest

from p2pmed.ledger.drafts import Draft
from p2pmed.mesh.seat_changes import MeshChange, MeshJoin
from p2pmed.mesh.seats import validator_status
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.membership.vote_keys import forget_votes
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import Workload
from p2pmed.values import replace

__all__ = ["LIMIT_MS", "Engine", "Mesh", "both", "restore", "role"]

Engine = Literal["bft", "raft"]
both = pytest.mark.parametrize("engine", ["bft", "raft"])
LIMIT_MS = 60_000


class Mesh:
    """Devices that founded a ledger, and learners that follow it."""

    def __init__(
        self,
        seats: int,
        engine: Engine,
        *,
        learners: int = 0,
        seed: int = 1,
        roles: tuple[str, ...] = ("clinic",),
    ) -> None:
        self.roles = roles
        self.engine = engine
        self.simulation = Simulation(seed)
        policy = MeshPolicy(auto=True, size=seats, engine=engine)
        self.seated = [
            self.simulation.add_node(f"clinic-{n}", roles=roles, policy=policy)
            for n in range(seats)
        ]
        self.until(lambda: all(node.home is not None for node in self.seated))
        self.learners = [self.add(f"learner-{n}") for n in range(learners)]
        self._workload = Workload(
            self.simulation, self.simulation.nodes, seeded_random(seed, "words")
        )

    def add(self, name: str) -> SimNode:
        node = self.simulation.add_node(name, roles=self.roles)
        self.until(lambda: node.home is not None)
        return node

    def until(self, done: Any) -> None:
        assert self.simulation.run_until(done, LIMIT_MS)

    def say(self, node: SimNode, body: Any) -> None:
        self.simulation.submit(node, Draft(body=body))

    def join(self, node: SimNode) -> None:
        """The node consents and its word is final at the founders that are up."""
        self.settle()
        assert node.home is not None
        chain = node.home.chain
        self.say(node, MeshJoin(height=chain.height, digest=chain.head_digest))
        self.settle()
        assert validator_status(chain.state, node.key) == "willing"

    def change(
        self,
        by: SimNode,
        *,
        add: tuple[SimNode, ...] = (),
        remove: tuple[SimNode, ...] = (),
        liars: int = 0,
    ) -> None:
        number = self.epoch_of(by)
        added = tuple(sorted(node.key for node in add))
        removed = tuple(sorted(node.key for node in remove))
        body = MeshChange(epoch=number, add=added, remove=removed, liars=liars)
        for node in (by, *self.seconders(by)):
            self.say(node, body)

    def seconders(self, by: SimNode) -> list[SimNode]:
        """As many other seats in sight of ``by`` as must ask for the same."""
        assert by.home is not None
        assert by.replica is not None
        others = [
            node
            for node in self.simulation.nodes
            if node.key in by.replica.links and node.home and node.home.seat is not None
        ]
        return others[: by.home.epoch.liars]

    @staticmethod
    def epoch_of(node: SimNode) -> int:
        assert node.home is not None
        return node.home.epoch.number

    def reach(self, number: int, *nodes: SimNode) -> None:
        """All these nodes live in epoch ``number``."""
        chosen = nodes or tuple(self.simulation.nodes)
        self.until(lambda: all(n.home and self.epoch_of(n) >= number for n in chosen))

    def write(self, *nodes: SimNode) -> None:
        for node in nodes or self.simulation.nodes:
            self._workload.write_at(node)

    def settle(self) -> None:
        assert self.simulation.run_until_settled(LIMIT_MS)

    def votes(self, node: SimNode) -> bool:
        return node.home is not None and node.home.engine is not None

    def finish(self) -> None:
        """Everything written becomes final everywhere, and no promise was broken."""
        self.write()
        self.settle()
        self.simulation.check_everywhere()
        assert self.simulation.oracle.violations == []

    def verdicts(self, kind: str) -> list[str]:
        """What became of the transactions of one kind, at the first device."""
        return [
            verdict.code
            for notice in self.seated[0].notices
            if isinstance(notice, events.BlockFinalized)
            for entry, verdict in zip(notice.entries, notice.verdicts, strict=True)
            if entry.kind == kind
        ]


def restore(mesh: Mesh, node: SimNode, image: Any) -> None:
    """As ``p2pmed restore`` does it: the old disk, a new incarnation, and no voice."""
    mesh.simulation.suspects.add(node.key)  # it may forget what it acknowledged
    mesh.simulation.crash(node)
    node.disk = image
    forget_votes(node.disk)
    node.disk.commit()
    node.identity = replace(
        node.identity,
        incarnation=node.entropy.token(16),
        boot=node.identity.boot + 1,
        muted=True,
    )
    mesh.simulation.start(node)


def role(node: SimNode) -> object:
    assert node.home is not None
    assert node.home.engine is not None
    return node.home.engine.status()["role"]
