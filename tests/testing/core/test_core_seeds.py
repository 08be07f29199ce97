"""Engines under every fault and liar of the core-level simulator: seeds, and proof of sight."""

from __future__ import annotations

import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator

import pytest
from repeats import first

from p2pmed.consensus.interface import Receive
from p2pmed.testing.core.scenario import BFT_DEFECTS, DEFECTS, RAFT_DEFECTS, play_bft, play_raft
from p2pmed.testing.core.story import Cast, Run, draw_story
from p2pmed.testing.core.strategies import STRATEGIES
from p2pmed.testing.core.world import STORM_STEPS_MAX, Violation
from p2pmed.testing.faults import WEATHER
from p2pmed.testing.scenario import SeedOptions, SeedReport

NOTHING = SeedOptions()
SEEDS_MIN = 150
PARTS = 10
PLAYS = {"raft": play_raft, "bft": play_bft}


@pytest.mark.timeout(600)
@pytest.mark.parametrize("part", first(2, range(PARTS)))
@pytest.mark.parametrize("engine", PLAYS)
@pytest.mark.promise("threats.md", "one-way cuts")
def test_no_seed_breaks_a_promise(
    engine: str,
    part: int,
    seeds_that_fit: Callable[..., Iterator[int]],
    record_property: Callable[[str, object], None],
) -> None:
    """Every promise holds in every seed, and most seeds are long and bad enough to count."""
    counted = played = 0
    for seed in seeds_that_fit(part, PARTS, floor=SEEDS_MIN, share=0.175):
        report = PLAYS[engine](seed, NOTHING)
        assert report.violations == (), f"seed {seed}"
        counted += report.counts
        played += 1
    assert counted >= 0.5 * played
    record_property(f"{engine} seeds", counted)


@pytest.mark.parametrize("seed", [7, 13, 20])
def test_a_healed_mesh_goes_on_soon(seed: int) -> None:
    """After a storm that left validators with other leaders given up and long waits, everything
    is decided within 4 virtual seconds; with older waits these seeds take 15.5, 8.0 and 8.9."""
    assert play_bft(seed, NOTHING).settle_ms <= 4_000


def test_only_honest_members_can_keep_each_other_busy() -> None:
    """A liar may talk without end; 4,001 messages of an honest member within a second are a
    breach. Six liars of twenty that answered each other's replays were found as one once
    (seed 5036336)."""
    cast = Cast(engine="bft", seats=4, liars=1, lying={3: "disrupter"})
    world = Run(cast, 0, []).world
    listener = world.honest[0]
    for sender, times in ((3, STORM_STEPS_MAX + 1), (1, STORM_STEPS_MAX)):
        for _ in range(times):
            world.note_step(listener, Receive(sender=sender, message=b""))
    with pytest.raises(Violation, match="bounded: 4001 steps"):
        world.note_step(listener, Receive(sender=1, message=b""))


def test_what_befalls_single_messages_makes_no_seed_count() -> None:
    """A seed needs ten faults: a lost, late or doubled message is none, however many there are."""
    net = Run(Cast(engine="raft", seats=3, liars=0, lying={}), 0, []).world.net
    assert WEATHER.issuperset(net.counts)


def test_a_report_names_no_amnesia_where_nobody_forgets() -> None:
    """The plot that makes a BFT seat forget only cuts wires in Raft, and is told as a partition."""
    plot = {"round": 0, "at": 10, "do": "lonely amnesia", "dice": 1}
    storm = {"round": 0, "at": 0, "do": "storm", "dice": 1}
    cast = Cast(engine="raft", seats=3, liars=0, lying={})
    faults = Run(cast, 0, [storm, plot]).play().faults
    assert faults["partition"] == 1
    assert "lonely amnesia" not in faults


@pytest.mark.lengthy
@pytest.mark.parametrize("strategy", STRATEGIES)
def test_every_strategy_lies_and_is_withstood(strategy: str) -> None:
    """With f liars of one kind nothing forks, and progress returns; and they did lie."""
    told: Counter[str] = Counter()
    for seed in range(4):
        cast = Cast(engine="bft", seats=4, liars=1, lying={seed: strategy})
        report = Run(cast, seed, draw_story("bft", seed, 4)).play()
        assert report.violations == ()
        told.update(report.faults)
    assert told[strategy] > 0


FOUND_AT_ONCE = (
    "bft: quorum one too small",
    "bft: finalize after nullify",
    "raft: vote sent before fsync",
    "bft: vote sent before fsync",
    "bft: parent not notarized",
    "bft: certificates unverified",
    "bft: repetition is evidence",
    "bft: flags dropped with the view",
    "raft: commit index backwards",
    "raft: attested before fsync",
    "raft: acknowledged before fsync",
    "raft: vote not persisted",
    "raft: election timer not reset",
)


@pytest.mark.parametrize("name", FOUND_AT_ONCE)
def test_a_planted_defect_is_found(name: str) -> None:
    """Its breach is seen within a few seeds by judges that know nothing of it."""
    play = PLAYS[DEFECTS[name].engine]
    reports = (play(seed, SeedOptions(planted=name)) for seed in range(25))
    assert any(report.violations for report in reports)


@pytest.mark.lengthy
def test_every_defect_can_be_planted_and_taken_out() -> None:
    """None is stale: each replaces what is there; afterwards the seed passes again."""
    for name, defect in DEFECTS.items():
        PLAYS[defect.engine](0, SeedOptions(planted=name))
    for play in PLAYS.values():
        assert play(0, NOTHING).violations == ()
    assert len(RAFT_DEFECTS) + len(BFT_DEFECTS) == len(DEFECTS) >= 50


def _digest(engine: str, seed: int, hash_seed: str) -> str:
    code = (
        f"from p2pmed.testing.core.scenario import play_{engine} as play\n"
        "from p2pmed.testing.scenario import SeedOptions\n"
        f"print(play({seed}, SeedOptions()).digest)"
    )
    done = subprocess.run(
        [sys.executable, "-c", code],
        env={"PYTHONHASHSEED": hash_seed, "PATH": ""},
        capture_output=True,
        text=True,
        check=True,
    )
    return done.stdout


@pytest.mark.parametrize(("engine", "seed"), [("raft", 5), ("bft", 12)])
def test_a_seed_is_a_run_under_any_hash_seed(engine: str, seed: int) -> None:
    """Same seed, same events, byte for byte, whatever order sets would have."""
    assert len({_digest(engine, seed, hash_seed) for hash_seed in ("0", "1")}) == 1


def test_real_signatures_change_nothing() -> None:
    """One seed in a hundred runs with Ed25519 instead of tokens."""
    cast = Cast(engine="bft", seats=4, liars=1, lying={0: "disrupter"}, real_keys=True)
    assert Run(cast, 1, draw_story("bft", 1, 4)).play().violations == ()


def test_a_story_can_be_played_in_part() -> None:
    """A step left out leaves the others as they are: what shrinking lives on."""
    whole = play_raft(3, NOTHING)
    part = tuple(step for step in whole.story if step["do"] != "crash")
    report: SeedReport = play_raft(3, SeedOptions(steps=part))
    assert report.story == part
    assert report.violations == ()


def test_a_follower_learns_of_a_floor_below_the_first_block() -> None:
    """A log that dropped only an empty entry has a floor without a block, and says so."""
    cast = Cast(engine="raft", seats=7, liars=0, lying={}, keep=1)
    for seed in (18, 110):
        assert Run(cast, seed, draw_story("raft", seed, 7)).play().violations == ()
