"""Whole nodes of a five-node village, by seed: nothing diverges, nothing acknowledged is lost.

As many as fit in the ordinary run, ten at least, the engines in turn; four times as many with
``make test-slow``, and a thousand in ``tox -e simulation``.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Literal

import pytest
from repeats import first

from p2pmed.testing import restored_village
from p2pmed.testing.scenario import SeedOptions
from p2pmed.testing.village import run_village

SEEDS_MIN = 40
PARTS = 20
RESTORED_MIN = 8
RESTORED_PARTS = 4
ENGINES = ("bft", "raft")
FOUND = (90000028, 90000086)
"""A snapshot lengthened a forked log of which the ordered branch was here."""


@pytest.mark.timeout(600)
@pytest.mark.parametrize("part", first(2, range(PARTS)))
@pytest.mark.promise("threats.md", "one-way cuts")
def test_a_village_keeps_its_promises(
    part: int,
    seeds_that_fit: Callable[..., Iterator[int]],
    record_property: Callable[[str, object], None],
) -> None:
    """Under the faults of each seed every promise holds, and progress returns after them."""
    counted = played = 0
    for seed in seeds_that_fit(part, PARTS, floor=SEEDS_MIN, share=0.55):
        outcome = run_village(seed, engine=ENGINES[seed % 2])
        assert outcome.violations == (), f"seed {seed}"
        assert outcome.acknowledged > 0
        counted += outcome.counts
        played += 1
    assert counted >= 0.5 * played, "seeds with too few faults, blocks or seconds prove little"
    record_property("village seeds", counted)


@pytest.mark.lengthy
@pytest.mark.timeout(600)
@pytest.mark.parametrize("part", first(1, range(RESTORED_PARTS)))
def test_a_village_with_a_disk_that_goes_back_in_time_keeps_its_promises(
    part: int,
    seeds_that_fit: Callable[..., Iterator[int]],
    record_property: Callable[[str, object], None],
) -> None:
    """One log forks again and again, while devices that were away begin with snapshots."""
    played = 0
    for seed in seeds_that_fit(part, RESTORED_PARTS, floor=RESTORED_MIN, share=0.1):
        outcome = restored_village.play(seed, SeedOptions())
        assert outcome.violations == (), f"seed {seed}"
        played += 1
    record_property("restored village seeds", played)


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", FOUND)
def test_what_a_seed_once_found_stays_mended(seed: int) -> None:
    """Each of these ended a node by its own fault."""
    assert run_village(seed, engine=ENGINES[seed % 2]).violations == ()


@pytest.mark.lengthy
@pytest.mark.timeout(300)
def test_a_record_that_was_refused_below_a_snapshot_is_written_again() -> None:
    """In this seed its author never hears of the block that ordered it before its patient."""
    assert restored_village.play(2_700_053, SeedOptions()).violations == ()


@pytest.mark.lengthy
@pytest.mark.timeout(300)
@pytest.mark.parametrize("engine", first(1, ENGINES))
def test_the_same_seed_gives_the_same_trace_under_any_hash_seed(
    engine: Literal["bft", "raft"],
) -> None:
    """Twice here, and in a process with another hash seed: the same events, the same bytes."""
    program = (
        "from p2pmed.testing.village import run_village;"
        f"print(run_village(3, engine={engine!r}).digest)"
    )
    hash_seed = "1" if os.environ.get("PYTHONHASHSEED") == "77" else "77"
    there = subprocess.run(
        [sys.executable, "-c", program],
        env={**os.environ, "PYTHONHASHSEED": hash_seed},
        capture_output=True,
        text=True,
        timeout=200,
        check=True,
    ).stdout
    here = {run_village(3, engine=engine).digest for _ in range(2)}
    assert {there.strip()} == here
