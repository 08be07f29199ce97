"""The scenario ``gossip`` of ``p2pmed sim``: small networks that are cut, and large ones that die.

Without ``--nodes`` a seed is a small network, a cell or an overlay, that is cut into any number of
parts for any time, several times. Promise *heals*: once the cables are back, all are connected
within ``CONNECTED_MS`` and hold the same entries within ``EQUAL_MS``.

With ``--nodes N`` it is one overlay of that size (``large.py``) that loses shares of its devices at
once, or with ``--churn MINUTES`` one whose devices come and go.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import combinations
from random import Random
from typing import Any, Final

from p2pmed.testing.clock import seeded
from p2pmed.testing.overlay.large import Large
from p2pmed.testing.overlay.world import World
from p2pmed.testing.scenario import FAULTS_MIN, VIRTUAL_MS_MIN, SeedOptions, SeedReport, Step

CONNECTED_MS: Final = 5_000
EQUAL_MS: Final = 10_000
"""Networking notes, goal 5."""
LOOK_MS: Final = 100

SIZES: Final = (2, 3, 3, 3, 4, 4, 4, 5, 5, 6, 7, 8)
"""Mostly few: each pair costs pings all the time, and most of what can go wrong needs no more."""
CUTS: Final = (3, 6)
CUT_MS_BITS: Final = (9, 15)
LONG_MS: Final = 1 << 17
LONG_ONE_IN: Final = 64
"""A cut lasts from half a second to half a minute, each doubling as likely; one in so many two
minutes, which mostly costs pings."""
BULK: Final = 10_000
BULK_ONE_IN: Final = 256
WRITES_MAX: Final = 16
BULK_AT_ONCE: Final = 10
"""Entries written during a cut; during one of so many they are many, and not one by one."""


def play(seed: int, options: SeedOptions) -> SeedReport:
    """Play one seed."""
    if options.nodes:
        large = Large(seed, options.nodes)
        if options.churn_min:
            large.churn(options.churn_min * 60_000)
        else:
            large.kill()
        return _report(seed, large.world, large.faults, large.notes, ())
    dice = seeded(seed, "story")
    count, cell = dice.choice(SIZES), dice.randint(0, 1) == 0
    story = tuple(_story(dice, count)) if options.steps is None else options.steps
    world = World(seed, count, cell=cell, way_ms=(1, 40))
    faults: dict[str, int] = {}
    notes = {"connected, ms": 0, "equal, ms": 0}
    for node in world.nodes:
        world.start(node, world.nodes)
    world.run_for(CONNECTED_MS)
    for step in story:
        _cut(world, step, faults, notes)
    return _report(seed, world, faults, notes, story)


def _report(
    seed: int,
    world: World,
    faults: Mapping[str, int],
    notes: Mapping[str, int],
    story: Sequence[Step],
) -> SeedReport:
    delivered = sum(len(hops) - hops.count(0) - 1 for hops in world.hops)
    world.trace.update(repr((world.steps, notes)).encode())
    return SeedReport(
        scenario="gossip",
        seed=seed,
        virtual_ms=world.now,
        steps=world.steps,
        faults=dict(sorted(faults.items())),
        commits=delivered,
        acknowledged=len(world.written),
        violations=tuple(world.violations),
        digest=world.trace.hexdigest(),
        notes=notes,
        story=tuple(story),
    )


# --- small networks ---------------------------------------------------------------------------


def _story(dice: Random, count: int) -> Iterator[dict[str, Any]]:
    cuts, spent_ms, struck = dice.randint(*CUTS), 0, 0
    while cuts > 0 or spent_ms < VIRTUAL_MS_MIN or struck < 2 * FAULTS_MIN:  # some have no channel
        parts = dice.randint(2, count)
        bulk = dice.randint(1, BULK_ONE_IN) == 1
        ms = LONG_MS if dice.randint(1, LONG_ONE_IN) == 1 else 1 << dice.randint(*CUT_MS_BITS)
        groups = [dice.randint(1, parts) for _ in range(count)]
        struck += sum(one != other for one, other in combinations(groups, 2))
        cuts, spent_ms = cuts - 1, spent_ms + ms
        yield {
            "groups": groups,
            "ms": ms,
            "writes": BULK if bulk else dice.randint(0, WRITES_MAX),
            "dice": dice.randint(0, 1 << 30),
        }


def _cut(world: World, step: Step, faults: dict[str, int], notes: dict[str, int]) -> None:
    """Cut, write on all sides, join again, and look how long it takes to heal."""
    dice = Random(step["dice"])
    cut = world.cut(step["groups"])
    faults["channel cut"] = faults.get("channel cut", 0) + cut
    slices = 8
    for number in range(slices):
        writes = step["writes"] * (number + 1) // slices - step["writes"] * number // slices
        at_once = BULK_AT_ONCE if step["writes"] == BULK else 1
        for _ in range(writes // at_once):
            world.write(dice.choice(world.nodes), at_once)
        world.run_for(step["ms"] // slices)
    world.cut([0] * len(world.nodes))
    for name, done, limit_ms in (
        ("connected, ms", world.is_connected, CONNECTED_MS),
        ("equal, ms", world.is_equal, EQUAL_MS),
    ):
        notes[name] = max(notes[name], _wait(world, name, done, limit_ms))


def _wait(world: World, name: str, done: Callable[[], bool], limit_ms: int) -> int:
    """How long it took; a violation if it took too long."""
    begun = world.now
    while not done():
        if world.now - begun >= limit_ms:
            world.violations.append(f"at {world.now} ms: heals: not {name[:-4]} in {limit_ms} ms")
            break
        world.run_for(LOOK_MS)
    return world.now - begun
