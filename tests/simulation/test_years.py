"""Five years of lone devices: restores, renewals and bundles, and the faults of 0.3.0."""

from __future__ import annotations

import pytest

from p2pmed.testing.scenario import SeedOptions
from p2pmed.testing.years import DEFECTS, play

LONG_TO_FIND = {"other branch awaited"}


@pytest.mark.parametrize("seed", range(4))
def test_no_ledger_halts_and_nothing_that_survived_is_lost(seed):
    report = play(seed, SeedOptions())
    assert report.violations == ()
    assert report.acknowledged > 20
    assert report.commits > 40


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=pytest.mark.slow if name in LONG_TO_FIND else ())
        for name in DEFECTS
    ],
)
def test_a_planted_fault_is_found(name):
    defect = DEFECTS[name]
    reports = (play(seed, SeedOptions(planted=name)) for seed in range(defect.found_within))
    assert any(defect.promise in report.promises for report in reports)
