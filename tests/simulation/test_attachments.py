"""Attachments in whole nodes: written, told by the ledger, copied, under every fault there is."""

from __future__ import annotations

from random import Random

import pytest

from p2pmed.mesh.files import AttachmentAdd, AttachmentDrop
from p2pmed.replica.attachments.events import Added
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.events import AboutFiles, Draft
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing import Simulation
from p2pmed.testing.simulation import SimNode


def attach(simulation: Simulation, node: SimNode, dice: Random, size: int = 0) -> bytes:
    """As ``node.attachments.add`` does it: the file first, then the word about it."""
    assert node.files is not None
    file, size = node.files.put(dice.randbytes(size or dice.randint(1, 150_000)))
    simulation.inject(node, AboutFiles(Added(file, size)))
    simulation.submit(node, Draft(body=AttachmentAdd(file=file, size=size, copies=3)))
    return file


def copies(simulation: Simulation, file: bytes) -> int:
    return sum(1 for node in simulation.nodes if node.files and file in node.files.whole)


def strike(simulation: Simulation, dice: Random) -> None:
    """One fault, or the end of one."""
    node = dice.choice(simulation.nodes)
    match dice.randint(0, 5):
        case 0:
            simulation.crash(node)
        case 1:
            for each in simulation.nodes:
                simulation.start(each)
        case 2:
            half = dice.sample(simulation.nodes, 2)
            simulation.cut(half, [each for each in simulation.nodes if each not in half])
        case 3:
            simulation.heal()
        case 4:
            assert node.files is not None
            others = [each.files.whole for each in simulation.nodes if each is not node]
            if all(any(file in whole for whole in others) for file in node.files.whole):
                node.files.rot(dice)
        case 5:
            simulation.jump_clock(node, dice.choice((-1, 1)) * 86_400_000 * 365)


def story(seed: int) -> str:
    simulation = Simulation(seed, attachments=AttachmentPolicy(store_mb=4))
    policy = MeshPolicy(auto=True, size=5)
    nodes = [simulation.add_node(f"clinic-{number}", policy=policy) for number in range(5)]
    assert simulation.run_until(lambda: all(node.home for node in nodes), 30_000)
    dice = Random(seed)
    simulation.faults.loss = dice.choice((0, 3))
    files = []
    for _ in range(12):
        up = [node for node in nodes if node.up]
        if up:
            files.append(attach(simulation, dice.choice(up), dice))
        simulation.run_for(dice.choice((50, 2_000, 20_000)))
        strike(simulation, dice)
        assert all(copies(simulation, file) for file in files), "the last copy went"
    simulation.faults.loss = 0
    simulation.heal()
    for node in nodes:
        simulation.start(node)
    assert simulation.run_until(
        lambda: all(copies(simulation, file) >= 3 for file in files), 900_000
    ), [copies(simulation, file) for file in files]
    assert not simulation.oracle.violations, simulation.oracle.violations
    return simulation.trace_digest


@pytest.mark.parametrize("seed", range(2))
def test_copies_return_once_faults_cease(seed: int) -> None:
    """No file is ever without a copy, and each has three again in the end."""
    story(seed)


@pytest.mark.lengthy
def test_the_same_seed_tells_the_same_story() -> None:
    """Files, too, are driven by the seed alone."""
    assert story(1) == story(1)


def test_a_deletion_that_a_power_cut_left_undone_is_done_later() -> None:
    """The word was taken in, the file still there: the walk over the ledger's state finds it."""
    simulation = Simulation(7, attachments=AttachmentPolicy(store_mb=4))
    policy = MeshPolicy(auto=True, size=3)
    nodes = [simulation.add_node(f"clinic-{number}", policy=policy) for number in range(3)]
    assert simulation.run_until(lambda: all(node.home for node in nodes), 30_000)
    file = attach(simulation, nodes[0], Random(7))
    assert simulation.run_until(lambda: copies(simulation, file) == 3, 60_000)
    last = nodes[1]
    assert last.files is not None
    kept = last.files.whole[file]
    simulation.submit(nodes[0], Draft(body=AttachmentDrop(file=file, added_by=nodes[0].key)))
    assert simulation.run_until(lambda: copies(simulation, file) == 0, 60_000)
    assert simulation.run_until_settled(20_000)
    simulation.crash(last)
    last.files.whole[file] = kept
    simulation.start(last)
    assert simulation.run_until(lambda: copies(simulation, file) == 0, 400_000)


def test_copies_of_attachments_are_with_who_follows_the_author() -> None:
    """Two villages of four leave the author's log out: the other nodes hold the three copies."""
    simulation = Simulation(6, attachments=AttachmentPolicy(store_mb=4))
    village = MeshPolicy(auto=True, size=20, roles=(), follow=False, hold="shan/mu")
    author = simulation.add_node("author", place="shan/tam")
    for number in range(4):
        simulation.add_node(f"mine-{number}", place="shan/mu", policy=village)
    for number in range(2):
        simulation.add_node(f"other-{number}", place="shan/lo")
    simulation.run_for(40_000)
    dice = Random(6)
    files = [attach(simulation, author, dice) for _ in range(8)]
    assert simulation.run_until(lambda: all(copies(simulation, f) == 3 for f in files), 60_000)
    assert not simulation.oracle.violations
