"""Plots: each strikes, a correct engine withstands it, and defects that dice miss are found."""

from __future__ import annotations

import pytest

from p2pmed.testing.core.faults import AIMED
from p2pmed.testing.core.scenario import DEFECTS, play_bft, play_raft
from p2pmed.testing.core.story import Cast, Run
from p2pmed.testing.scenario import SeedOptions, Step

PLAYS = {"raft": play_raft, "bft": play_bft}


def plotted(engine: str, kind: str, seed: int) -> list[Step]:
    """A storm in good weather with one kind of plot and little else, and the calm after it."""
    steps: list[Step] = [{"round": 0, "at": 0, "do": "storm", "dice": 4}]
    steps += [
        {"round": 0, "at": at, "do": kind, "dice": 1_000 * seed + at}
        for at in range(2_500, 20_000, 500)
    ]
    steps.append({"round": 0, "at": 500, "do": "work", "dice": seed})
    steps.append({"round": 0, "at": 20_000, "do": "heal", "idle": 1_000})
    return sorted(steps, key=lambda step: step["at"])


@pytest.mark.parametrize("kind", AIMED)
def test_a_plot_strikes_and_is_withstood(kind: str) -> None:
    """Every plot gets somewhere within three seeds, and a correct engine breaks nothing."""
    engine = "bft" if "amnesia" in kind else "raft"
    struck = 0
    for seed in range(3):
        seats = 4 if engine == "bft" else 3
        cast = Cast(engine=engine, seats=seats, liars=seats // 4, lying={}, keep=4, batch=1)
        report = Run(cast, seed, plotted(engine, kind, seed)).play()
        assert report.violations == ()
        struck += report.faults.get(kind, 0)
        if "next leader" in kind or "laggard" in kind:
            struck += report.faults.get("wiped disk", 0)
    assert struck > 0


FOUND_BY_PLOTS = (
    "bft: R12 with one reply",
    "bft: R12 with V instead of V + 1",
    "raft: floor without blocks",
    "raft: terms unchecked",
    "raft: stale leader heard",
    "raft: old terms counted",
    "raft: inherited block attested",
)
"""What dice meet once in thousands of seeds, if ever."""
PLOT_SEEDS = range(7, 640, 8)
"""They have nothing but plots."""


@pytest.mark.parametrize("name", FOUND_BY_PLOTS)
@pytest.mark.slow
def test_a_plot_finds_what_dice_miss(name: str) -> None:
    """A seed breaks a promise with the defect, and none without."""
    play, planted = PLAYS[DEFECTS[name].engine], SeedOptions(planted=name)
    found = next((seed for seed in PLOT_SEEDS if play(seed, planted).violations), None)
    assert found is not None
    assert play(found, SeedOptions()).violations == ()
