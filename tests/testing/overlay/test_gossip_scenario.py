"""Gossip in virtual time: it heals, it reaches all, and it repeats itself."""

from __future__ import annotations

import subprocess
import sys

import pytest

from p2pmed.testing.overlay.scenario import play
from p2pmed.testing.overlay.world import World
from p2pmed.testing.scenario import SeedOptions

AGAIN = """
from p2pmed.testing.overlay.scenario import play
from p2pmed.testing.scenario import SeedOptions
print(play(22, SeedOptions()).digest)
"""


@pytest.mark.parametrize("seed", [20, 22, 27])
def test_a_network_heals_after_every_cut(seed: int) -> None:
    """Connected and equal in time, whatever the parts and however long."""
    report = play(seed, SeedOptions())
    assert report.violations == ()
    assert report.faults["channel cut"] > 0


def test_the_same_seed_is_the_same_trace_under_any_hash_seed() -> None:
    """Byte for byte, in another process."""
    digests = {
        subprocess.run(
            [sys.executable, "-c", AGAIN],
            env={"PYTHONHASHSEED": hash_seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for hash_seed in ("1", "2")
    }
    assert digests == {play(22, SeedOptions()).digest + "\n"}


@pytest.mark.lengthy
def test_sixty_nodes_reach_all_who_live() -> None:
    """With a half and nine tenths of them killed at once: nothing is missed."""
    report = play(1, SeedOptions(nodes=60))
    assert report.violations == ()
    assert report.notes["killed 90 %: missed"] == 0
    assert report.notes["joining: redundancy, permille"] < 350
    assert report.notes["killed 0 %: redundancy, permille"] < 350


def test_a_member_that_relays_nothing_cuts_nobody_off() -> None:
    """Its neighbours hear of the entries elsewhere, and fetch them."""
    world = World(3, 12, cell=False)
    for node in world.nodes:
        world.start(node, world.nodes)
    world.run_for(10_000)
    lazy = world.nodes[0]
    assert lazy.engine is not None
    lazy.engine.overlay.tree.relays = lambda *_: []  # type: ignore[method-assign]
    for writer in world.nodes[1:]:
        world.write(writer)
    world.run_for(5_000)
    assert world.is_equal()
