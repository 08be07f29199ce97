"""One device that does nothing but lie: a mesh withstands it, and defects that believe it show."""

from __future__ import annotations

import pytest

from p2pmed.testing.faulty_devices import ENGINE_LIES
from p2pmed.testing.faulty_village import CRAFTS, PLOTS, FaultyVillage, play
from p2pmed.testing.scenario import SeedOptions


@pytest.mark.lengthy
@pytest.mark.timeout(300)
@pytest.mark.parametrize("seed", range(len(CRAFTS)), ids=list(CRAFTS))
def test_a_village_withstands_one_liar(seed: int) -> None:
    """Whatever its craft is, every promise holds; and enough was told to prove something."""
    report = play(seed, SeedOptions())
    assert report.violations == ()
    assert report.counts
    assert set(CRAFTS[list(CRAFTS)[seed]]) <= set(report.faults)


def test_every_lie_belongs_to_a_craft() -> None:
    """None is left out, and none misspelt."""
    told = {kind for craft in CRAFTS.values() for kind in craft}
    assert ENGINE_LIES.keys() | PLOTS.keys() | {"forged entries"} == told
    assert told <= FaultyVillage.kinds["bft"].keys()
