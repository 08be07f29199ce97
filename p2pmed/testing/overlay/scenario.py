"""The scenario ``gossip`` of ``p2pmed sim``: small networks that are cut, and large ones that die.

Without ``--nodes`` a seed is a small network, a cell or an overlay, that is cut into any number of
parts for any time, several times. Promise *heals*: once the cables are back, all are connected
within ``CONNECTED_MS`` and hold the same entries within ``EQUAL_MS``.

With ``--nodes N`` it is one overlay of that size that loses shares of its devices at
once, or with ``--churn MINUTES`` one whose devices come and go.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import combinations
from random import Random
from typing import Any, Final

from p2pmed.testing.clock import seeded_random
from p2pmed.testing.overlay.world import LightNode, World
from p2pmed.testing.scenario import FAULTS_MIN, VIRTUAL_MS_MIN, SeedOptions, SeedReport, Step
from p2pmed.values import MutableStruct, field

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
    dice = seeded_random(seed, "story")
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


# --- one large overlay: many join at once, many lose their power at once, or all come and go --
# Promise *reaches all*: a node with power from the writing of an entry on holds it `REACHED_MS`
# later. Which entries that are not there, how often each travelled in vain and over how many hops,
# is told in notes.

REACHED_MS: Final[Mapping[int, int]] = {0: 10_000, 10: 10_000, 50: 10_000, 70: 30_000, 90: 30_000}
"""By percent killed."""
SHARES: Final = tuple(REACHED_MS)

FOUNDERS_ONE_IN: Final = 10
"""So many are there when all others join."""
KNOWN: Final = 6
"""Members whose address a new device has."""
SETTLE_MS: Final = 20_000

WRITERS: Final = 12
TOGETHER: Final = 10
"""Each writer of a phase writes so many entries at once."""
WRITE_MS: Final = 250

LIFETIME_MS: Final = (60_000, 3_600_000)
AWAY_MS: Final = (1_000, 600_000)
"""With churn: how long a device is on, and off."""
SLICE_MS: Final = 1_000
"""How often is looked whose time has come."""


class Tally(MutableStruct):
    """What became of the entries of one phase."""

    missed: int = 0
    """Deliveries that did not happen in time."""
    reached: int = 0
    copies: int = 0
    last_hops: list[int] = field(default_factory=list)

    def notes(self, phase: str) -> dict[str, int]:
        """For people."""
        return {
            f"{phase}: missed": self.missed,
            f"{phase}: redundancy, permille": self.copies * 1_000 // max(1, self.reached) - 1_000,
            f"{phase}: last hop, mean": sum(self.last_hops) // len(self.last_hops),
            f"{phase}: last hop, most": max(self.last_hops),
        }


class Large:
    """One overlay of ``count`` devices, everything that is done to it, and what that cost."""

    def __init__(self, seed: int, count: int) -> None:
        """A tenth found it, and all others join at once while some write."""
        self.world = World(seed, count, cell=False)
        self.faults: dict[str, int] = {}
        self.notes: dict[str, int] = {}
        self._dice = seeded_random(seed, "story")
        nodes = self.world.nodes
        founders = nodes[: max(2, count // FOUNDERS_ONE_IN)]
        for node in founders:
            self.world.start(node, founders)
        self.world.run_for(SETTLE_MS)
        for node in nodes[len(founders) :]:
            self.world.start(node, self._dice.sample(founders, min(KNOWN, len(founders))))
        begun = self.world.now
        while not self.world.is_connected():
            self.world.run_for(LOOK_MS)
            if self.world.now - begun > CONNECTED_MS:
                self._violated(f"{count} devices are not connected in {CONNECTED_MS} ms")
                break
        self.notes["joined, ms"] = self.world.now - begun
        self._broadcast("joining", REACHED_MS[0])
        self.world.run_for(SETTLE_MS)

    def kill(self) -> None:
        """Each share in turn loses its power at once, and comes back."""
        for share in SHARES:
            victims = self._dice.sample(self.world.nodes, len(self.world.nodes) * share // 100)
            known = {node.number: self._stop(node) for node in victims}
            self._broadcast(f"killed {share} %", REACHED_MS[share])
            for node in victims:
                self.world.start(node, known[node.number])
            self.world.run_for(SETTLE_MS)

    def churn(self, ms: int) -> None:
        """Every device goes off at times of its own, and comes back; always somebody writes."""
        world, tally = self.world, Tally()
        next_change = {
            node.number: world.now + self._dice.randint(*LIFETIME_MS) for node in world.nodes
        }
        known: dict[int, list[LightNode]] = {}
        end = world.now + ms
        while world.now < end:
            first, runs = len(world.written), self._runs()
            world.write(self._dice.choice(world.living()))
            for _ in range(REACHED_MS[0] // SLICE_MS):
                world.run_for(SLICE_MS)
                self._come_and_go(next_change, known)
            self._count(tally, first, runs)
        for node in world.nodes:
            if node.engine is None:
                world.start(node, known[node.number])
        world.run_for(REACHED_MS[0])
        if not world.is_equal():
            self._violated("not all hold the same after they have come back")
        self._tell("churn", tally)

    def _come_and_go(self, rounds: dict[int, int], known: dict[int, list[LightNode]]) -> None:
        for node in self.world.nodes:
            if rounds[node.number] > self.world.now:
                continue
            if node.engine is None:
                self.world.start(node, known[node.number])
                rounds[node.number] = self.world.now + self._dice.randint(*LIFETIME_MS)
            else:
                known[node.number] = self._stop(node)
                rounds[node.number] = self.world.now + self._dice.randint(*AWAY_MS)

    def _stop(self, node: LightNode) -> list[LightNode]:
        """Cut its power; the members whose address is on its disk."""
        assert node.engine is not None
        members = node.engine.overlay.views.contacts.members
        self.world.stop(node)
        self.faults["power cut"] = self.faults.get("power cut", 0) + 1
        return [self.world.by_key[peer] for peer in members]

    # --- entries -----------------------------------------------------------------------------

    def _broadcast(self, phase: str, limit_ms: int) -> None:
        """Some write, beginning at once; then see who has it, how soon and how often."""
        world, tally = self.world, Tally()
        first, runs, begun = len(world.written), self._runs(), []
        for _ in range(WRITERS):
            begun += [world.now] * TOGETHER
            world.write(self._dice.choice(world.living()), TOGETHER)
            world.run_for(WRITE_MS)
        end = world.now + limit_ms
        while world.now < end and not world.is_equal():
            world.run_for(LOOK_MS)
        self._count(tally, first, runs)
        self._tell(phase, tally)
        late = [at - since for at, since in zip(world.last_at[first:], begun, strict=True)]
        self.notes[f"{phase}: slowest, ms"] = max(late)

    def _runs(self) -> dict[int, int]:
        """Who has power, and since which start."""
        return {node.number: node.life for node in self.world.living()}

    def _count(self, tally: Tally, first: int, runs: Mapping[int, int]) -> None:
        """Judge entries from number ``first`` on by those who had power since ``runs``."""
        world = self.world
        there = [number for number, run in runs.items() if world.nodes[number].life == run]
        for number in range(first, len(world.written)):
            hops = world.hops[number]
            tally.missed += sum(hops[node] == 0 for node in there)
            tally.reached += len(hops) - hops.count(0) - 1
            tally.copies += world.payloads[number]
            tally.last_hops.append(max(hops[node] for node in there) - 1)

    def _tell(self, phase: str, tally: Tally) -> None:
        self.notes |= tally.notes(phase)
        if tally.missed:
            self._violated(f"reaches all: {tally.missed} deliveries missed, {phase}")

    def _violated(self, text: str) -> None:
        self.world.violations.append(f"at {self.world.now} ms: {text}")
