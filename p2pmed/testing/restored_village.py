"""The village of a device whose disk goes back in time, among devices that begin with snapshots.

In the village few seeds draw both: of the first 2,000 only 21 had an old disk and devices that miss
enough for a snapshot. Here each seed has both, again and again: a disk is put back and its owner
signs the same places a second time, the others hold either branch, and whoever was away begins with
a state that speaks of the branch which it does not read. All else is as in the village.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import cycle
from typing import Any, Final

from p2pmed.testing.scenario import SeedOptions, SeedReport, Step
from p2pmed.testing.village import Village, run_village

BLOCKS_BEHIND: Final = 4
STRIKE_MS: Final = 3_000
WRITE_MS: Final = (50, 400)
FAULTS: Final = ("old disk", "partition", "power cut", "partition")
"""In turn. An old disk is put back within ten seconds, and a cut lasts up to fifteen."""


class RestoredVillage(Village):
    """One seed."""

    scenario = "restored"
    honest_share = 0.0

    def __init__(self, seed: int, **given: Any) -> None:
        super().__init__(seed, blocks_behind=BLOCKS_BEHIND, **given)

    def _drawn(self) -> Iterator[Step]:
        return self._in_turn(cycle(FAULTS), WRITE_MS, STRIKE_MS, first_ms=STRIKE_MS)


def play(seed: int, options: SeedOptions) -> SeedReport:
    """The scenario ``restored``. With Raft no device may forget what it voted."""
    return run_village(seed, planted=options.planted, steps=options.steps, story=RestoredVillage)
