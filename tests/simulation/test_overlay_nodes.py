"""Whole nodes choose by themselves which way they spread."""

from __future__ import annotations

import pytest

from p2pmed.gossip.overlay import UPLINKS
from p2pmed.gossip.views import NEIGHBOURS_MAX
from p2pmed.ledger.drafts import Draft
from p2pmed.limits import CELL_MAX
from p2pmed.medical import Recall
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing import Simulation
from p2pmed.testing.simulation import SimNode


def village(simulation: Simulation, site: int, count: int) -> list[SimNode]:
    return [
        simulation.add_node(f"office-{site}-{number}", roles=("regulator",), site=site)
        for number in range(count)
    ]


def recall(simulation: Simulation, node: SimNode, lot: str) -> None:
    body = Recall(gtin="09506000134352", lot=lot, reason="contamination")
    simulation.submit(node, Draft(body=body))


def linked(node: SimNode) -> set[bytes]:
    assert node.replica is not None
    return set(node.replica.links)


@pytest.mark.lengthy
def test_three_of_a_village_carry_its_traffic_outside() -> None:
    """Near each other all are linked, far ones only with uplinks; and everything reaches all."""
    simulation = Simulation(seed=3)
    cells = [village(simulation, site, 6) for site in range(3)]
    simulation.run_for(40_000)
    for cell in cells:
        near = {node.key for node in cell}
        assert all(near <= linked(node) | {node.key} for node in cell)
        outside = sum(bool(linked(node) - near) for node in cell)
        assert 1 <= outside <= UPLINKS + 1  # one more may be looking out for a moment
    recall(simulation, cells[0][5], "L1")
    assert simulation.run_until_settled(5_000)
    assert not simulation.oracle.violations


@pytest.mark.lengthy
def test_a_village_with_a_ledger_needs_no_more_ways_out() -> None:
    """Seats come first among its uplinks, and all of them agree who these are."""
    simulation = Simulation(seed=3)
    policy = MeshPolicy(auto=True, size=6, engine="bft")
    cell = [
        simulation.add_node(f"clinic-{number}", roles=("clinic",), policy=policy)
        for number in range(6)
    ]
    assert simulation.run_until(lambda: all(node.home for node in cell), 60_000)
    village(simulation, 1, 4)
    simulation.run_for(40_000)
    near = {node.key for node in cell}
    outside = []
    for _ in range(30):
        simulation.run_for(1_000)
        outside.append({node.key for node in cell if linked(node) - near})
    assert 1 <= len(set.intersection(*outside)) <= UPLINKS  # the others look out for a moment
    assert not simulation.oracle.violations


def test_villages_find_each_other_again_when_their_uplinks_are_gone() -> None:
    """Others of the cell take over, and what was written meanwhile reaches all."""
    simulation = Simulation(seed=4)
    cells = [village(simulation, site, 5) for site in range(2)]
    simulation.run_for(40_000)
    for cell in cells:
        near = {node.key for node in cell}
        uplinks = [node for node in cell if linked(node) - near]
        for node in uplinks[:4]:  # the fifth may be looking out for a moment
            simulation.crash(node)
    recall(simulation, next(node for node in cells[0] if node.up), "L2")
    assert simulation.run_until_settled(60_000)
    assert not simulation.oracle.violations


@pytest.mark.slow
@pytest.mark.timeout(1_800)
def test_a_hundred_clinics_on_one_lan_keep_a_few_channels_each() -> None:
    """Beyond a full mesh all become an overlay, and everything still reaches all."""
    simulation = Simulation(seed=5)
    clinics = village(simulation, 0, 100)
    simulation.run_for(60_000)
    assert max(len(linked(node)) for node in clinics) <= NEIGHBOURS_MAX < CELL_MAX
    for number in range(0, 100, 10):
        recall(simulation, clinics[number], f"L{number}")
    assert simulation.run_until_settled(20_000)
    assert not simulation.oracle.violations
