"""Beginning with a snapshot of a ledger that follows another one, and letting go of old entries."""

from __future__ import annotations

from typing import Literal

import pytest

from p2pmed.node.home.repair import repair
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy, Propose
from p2pmed.replica.ordering.ledgers import HOME
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import Workload
from p2pmed.world import Space

KEEP = {"record.add": 1, "drug.commission": 1, "drug.dispense": 1, "drug.ship": 1}
"""Days, by type."""
LIMIT_MS = 120_000


class Survivors:
    """Two of four seats, who live in a ledger of their own since the others are gone for good."""

    def __init__(self, engine: Literal["bft", "raft"], writes: int = 30) -> None:
        self.simulation = Simulation(7, blocks_behind=8)
        policy = MeshPolicy(auto=True, size=4, engine=engine)
        self.seats = [
            self.simulation.add_node(name, roles=("clinic", "manufacturer"), policy=policy)
            for name in ("one", "two", "three", "four")
        ]
        self.workload = Workload(self.simulation, self.seats, seeded_random(7, "workload"))
        self.until(lambda: all(node.home is not None for node in self.seats))
        self.write(writes, *self.seats)
        assert self.simulation.run_until_settled(LIMIT_MS)
        self.left = self.seats[:2]
        for node in self.seats[2:]:
            self.simulation.crash(node)
        self.old = self.ledger(self.left[0])
        self.succeed(engine)

    def until(self, done: object) -> None:
        assert self.simulation.run_until(done, LIMIT_MS)  # type: ignore[arg-type]

    @staticmethod
    def ledger(node: SimNode) -> bytes:
        assert node.home is not None
        return node.home.ledger

    def write(self, writes: int, *nodes: SimNode) -> None:
        for number in range(writes):
            self.workload.write_at(nodes[number % len(nodes)])
            self.simulation.run_for(150)

    def succeed(self, engine: Literal["bft", "raft"]) -> None:
        first, second = self.left
        word = Propose(
            members=(second.key,),
            engine=engine,
            liars=None,
            name="again",
            patience_ms=30_000,
            successor=True,
        )
        self.simulation.command(first, lambda request: events.FoundMesh(request, word))
        self.simulation.run_for(2_000)
        self.simulation.command(second, lambda request: events.AcceptOffer(request, first.key))
        self.until(lambda: all(self.ledger(node) != self.old for node in self.left))

    def prune(self, node: SimNode) -> int:
        """Let ``node`` let go of what is old and kept by the other."""
        request = self.simulation.command(node, lambda n: events.Prune(n, KEEP, 1, dry=False))
        self.until(lambda: request in self.simulation.replies)
        return self.simulation.replies[request].count

    def is_like(self, node: SimNode, other: SimNode) -> bool:
        """Whether both have the same state of the same ledger."""
        here, there = node.home, other.home
        assert there is not None
        return (
            here is not None
            and here.ledger == there.ledger
            and not here.halted
            and here.chain.state_root == there.chain.state_root
        )


def placed(node: SimNode) -> list[bytes]:
    """The ledgers whose state was taken over instead of executed."""
    return [each.ledger for each in node.notices if isinstance(each, events.SnapshotPlaced)]


@pytest.mark.parametrize("engine", ["bft", "raft"])
def test_a_device_that_comes_new_begins_with_a_snapshot_of_the_successor(
    engine: Literal["bft", "raft"],
) -> None:
    """Each survivor let go of what the other keeps, and one is away: nobody could execute the old
    ledger. The newcomer has the state at once, and the entries and their verdicts in the end.
    """
    mesh = Survivors(engine)
    simulation, (first, second) = mesh.simulation, mesh.left
    for node in mesh.left:
        simulation.jump_clock(node, 3 * 86_400_000)
    simulation.run_for(2_000)  # their pings confirm the leap
    mesh.write(20, *mesh.left)
    assert simulation.run_until_settled(LIMIT_MS)
    assert min(mesh.prune(first), mesh.prune(second)) > 0
    simulation.cut([second])
    late = simulation.add_node("late", roles=("insurer",))
    mesh.until(lambda: bool(placed(late)))
    assert placed(late) == [mesh.ledger(first)]
    assert mesh.is_like(late, first)
    simulation.cut()
    assert late.replica is not None
    logs, gaps = late.replica.logs, late.replica.snapshots.gaps
    mesh.until(lambda: not gaps.holes)
    for ids in simulation.oracle.acknowledged.values():
        for entry_id in ids:
            entry = logs.find(entry_id)
            assert entry is not None
            assert late.home is not None
            assert first.home is not None
            height = first.home.chain.height_of(entry)
            assert late.home.chain.height_of(entry) == height
            assert late.home.chain.verdict_of(entry) == first.home.chain.verdict_of(entry)
    mesh.write(6, *mesh.left, late)
    assert simulation.run_until_settled(LIMIT_MS)
    assert not simulation.oracle.violations


def test_an_operator_sends_a_device_to_a_successor_before_it_has_caught_up() -> None:
    """One that follows nobody by itself: the word is kept until the old ledger's end is here."""
    mesh = Survivors("raft", writes=12)
    simulation, first = mesh.simulation, mesh.left[0]
    mesh.write(4, *mesh.left)
    late = simulation.add_node("late", roles=("insurer",), policy=MeshPolicy(follow=False))
    assert late.replica is not None
    chains, new = late.replica.chains, mesh.ledger(first)
    mesh.until(lambda: chains.founding(new) is not None and chains.founding(mesh.old) is not None)
    for ledger in (mesh.old, new):
        request = simulation.command(late, lambda n, ledger=ledger: events.FollowLedger(n, ledger))
        mesh.until(lambda n=request: n in simulation.replies)
        assert simulation.replies[request].error is None
    mesh.until(lambda: mesh.is_like(late, first))
    assert not simulation.oracle.violations


def test_a_device_that_came_by_snapshot_gets_the_successors_state_again() -> None:
    """It never had the old ledger's state, nobody in reach can execute that, and its rows rot."""
    mesh = Survivors("raft")
    simulation, (first, second) = mesh.simulation, mesh.left
    for node in mesh.left:
        simulation.jump_clock(node, 3 * 86_400_000)
    simulation.run_for(2_000)  # their pings confirm the leap
    mesh.write(20, *mesh.left)
    assert simulation.run_until_settled(LIMIT_MS)
    assert min(mesh.prune(node) for node in mesh.left) > 0
    simulation.cut([second])
    late = simulation.add_node("late", roles=("insurer",))
    mesh.until(lambda: bool(placed(late)))
    new = mesh.ledger(first)
    simulation.crash(late)
    late.disk.rot(Space.STATE, late.disk.durable_scan(Space.STATE, new)[0][0])
    for _ in repair(late.disk):
        late.disk.commit()
    late.disk.mend()
    assert late.disk.get(Space.META, HOME) == mesh.old
    simulation.oracle.homes[late.name] = mesh.old  # it says again what it has again
    simulation.oracle.heights[late.name, new] = 0
    late.notices.clear()
    simulation.start(late)
    mesh.until(lambda: bool(placed(late)))
    assert placed(late) == [new]
    assert mesh.is_like(late, first)
    assert not simulation.oracle.violations
