"""Five years of lone devices: restores, renewals and bundles, and the faults of 0.3.0."""

from __future__ import annotations

import pytest

from p2pmed.testing.scenario import SeedOptions
from p2pmed.testing.years import DEFECTS, play

FIRST_SEED = {"other branch awaited": 28}
"""It needs a fork whose branches differ in a certain way, which the seeds before have not."""


@pytest.mark.parametrize("seed", range(4))
def test_no_ledger_halts_and_nothing_that_survived_is_lost(seed):
    report = play(seed, SeedOptions())
    assert report.violations == ()
    assert report.acknowledged > 20
    assert report.commits > 40


@pytest.mark.parametrize("name", DEFECTS)
def test_a_planted_fault_is_found(name):
    defect = DEFECTS[name]
    seeds = range(FIRST_SEED.get(name, 0), defect.found_within)
    assert any(defect.promise in play(seed, SeedOptions(planted=name)).promises for seed in seeds)


def test_a_renewal_cut_short_by_the_countys_own_end_is_completed():
    """The clinic writes nothing between that renewal and the county's own."""
    assert play(532, SeedOptions()).violations == ()
