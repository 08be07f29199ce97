"""Meshes that update and merge under faults; many seeds are ``tox -e merge``."""

from __future__ import annotations

import pytest
from repeats import first

from p2pmed.testing.merges import DEFECTS, play
from p2pmed.testing.scenario import SeedOptions


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", [0, 6, 9, 44, 2712682])
def test_nothing_is_lost_or_doubled(seed):
    """A device moves or misses two merges, a clinic closes, or a faulty validator is removed."""
    report = play(seed, SeedOptions())
    assert report.violations == ()
    assert report.notes["tickets"] > 10


@pytest.mark.lengthy
@pytest.mark.parametrize("name", first(2, DEFECTS))
def test_a_planted_defect_is_found(name):
    """Each breaks one rule of ``spec/merging.md``."""
    seeds = (9,) if name == "closed ledger awaited" else (0, 6, 1)
    reports = (play(seed, SeedOptions(planted=name)) for seed in seeds)
    assert any(DEFECTS[name].promise in report.promises for report in reports)
