"""The village of one tireless liar: every lie that there is, told in every way, one after another.

The village draws few kinds of fault from many, so that a rule which only a certain lie can break is
tested in one seed of a hundred. Here links and disks are good, one device does nothing but lie, and
each seed has one *craft* of lies, in turn: after ``len(CRAFTS)`` seeds in a row each was practised.
All else is as in the village (``village.py``), and the checkers are the same.

Two lies need a schedule, and have it here as *plots*. A plot plays it with dice for what it leaves
open, and knows of no defect:

=================  =========================================================================
misled at a start  a device was off for seconds; the first whom it meets tells it what it missed
torn log           a thief gives one device, cut off, an entry for the place at which the owner
                   goes on; the others order the owner's, and what follows, before they hear of it
=================  =========================================================================
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import cycle
from types import MappingProxyType
from typing import Any, Final

from p2pmed.ledger.drafts import Draft
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.replica import events
from p2pmed.testing.faults import Fault, Mischief
from p2pmed.testing.misdeeds import BFT_KINDS, stolen
from p2pmed.testing.network import LinkFaults
from p2pmed.testing.scenario import SeedOptions, SeedReport, Step
from p2pmed.testing.sim_node import FLUSH_MS, SimNode
from p2pmed.testing.village import Village, run_village
from p2pmed.testing.workload import GTIN

STRIKE_MS: Final = 5_500
"""From one lie to the next: a device that was off comes back in between."""
OFF_MS: Final = (1_500, 2_500)
"""Long enough for some blocks."""
ALONE_MS: Final = 2_500
"""For so long the liar is all whom a device meets."""
TORN_MS: Final = 5_000
WRITES: Final = 4
"""By the owner of a torn log, above the place where it is torn."""
WRITE_MS: Final = (100, 800)

CRAFTS: Final[Mapping[str, tuple[str, ...]]] = MappingProxyType(
    {
        "false blocks": (*("invalid block",) * 9, *("forged entries",) * 2),
        "false history": ("torn log", *("misled at a start",) * 10),
        "false votes": (
            "forged certificates",
            "stale certificates",
            "far views",
            "withholding",
            "false signatures",
            "garbage",
            "split votes",
            "equivocation",
        ),
    }
)
"""Kinds of fault, one after the other. What costs a liar its listeners comes last: a false entry,
for which it is shunned, and two votes in one view, for which it loses its seat. A log is torn
while its owner is still believed."""


def _others(mischief: Mischief, *some: SimNode) -> list[SimNode]:
    return [node for node in mischief.nodes if node not in some]


def _victim(mischief: Mischief, faulty: SimNode) -> SimNode:
    return mischief.dice.choice(_others(mischief, faulty))


def _misled(mischief: Mischief) -> None:
    node = mischief.liar
    assert node is not None
    simulation, victim = mischief.simulation, _victim(mischief, node)
    simulation.struck("misled at a start")
    faulty = simulation.liar_of(node)
    faulty.on("lies in sync", mischief.dice, len(simulation.nodes))

    def keep_apart(*, apart: bool) -> None:
        for other in _others(mischief, node, victim):
            simulation.network.keep_apart(victim.number, other.number, apart=apart)

    def meet() -> None:
        keep_apart(apart=True)
        simulation.start(victim)

    off_ms = mischief.dice.randint(*OFF_MS)
    simulation.crash(victim)
    mischief.later(off_ms, meet)
    mischief.later(off_ms + ALONE_MS, lambda: keep_apart(apart=False))
    mischief.at_the_end(lambda: keep_apart(apart=False))
    mischief.at_the_end(lambda: faulty.off("lies in sync"))


def _torn_log(mischief: Mischief) -> None:
    node = mischief.liar
    assert node is not None
    simulation, victim = mischief.simulation, _victim(mischief, node)
    if node.replica is None or victim.replica is None:
        return
    author_log = victim.replica.logs.author_log(node.replica.local_log.key)
    if author_log is None or author_log.frozen:
        return
    simulation.struck("torn log")
    frame = stolen(node, simulation.network_id, author_log.next_seq, author_log.head, ["torn"])
    simulation.inject(victim, events.Frame(node.key, frame))
    simulation.cut([victim], _others(mischief, victim))

    def write() -> None:
        body = Recall(gtin=GTIN, lot="whole", reason="contaminated")
        if node.up:
            simulation.submit(node, Draft(body=body))

    for number in range(WRITES):
        mischief.later(number * TORN_MS // (2 * WRITES), write)
    mischief.later(TORN_MS, simulation.mend)


PLOTS: Final[Mapping[str, Fault]] = MappingProxyType(
    {"misled at a start": _misled, "torn log": _torn_log}
)


class FaultyVillage(Village):
    """One seed."""

    scenario = "liar"
    kinds = MappingProxyType({"bft": MappingProxyType({**BFT_KINDS, **PLOTS})})
    honest_share = 0.0

    def __init__(self, seed: int, **given: Any) -> None:
        super().__init__(seed, **given)
        assert self.mischief.liar is not None
        self.simulation.liar_of(self.mischief.liar).in_turn = True
        self.mischief.links, self.mischief.flush_ms = LinkFaults(), FLUSH_MS

    def _drawn(self) -> Iterator[Step]:
        craft = list(CRAFTS.values())[self.simulation.seed % len(CRAFTS)]
        return self._in_turn(cycle(craft), WRITE_MS, STRIKE_MS, first_ms=0)


def play(seed: int, options: SeedOptions) -> SeedReport:
    """The scenario ``liar``. It is BFT that withstands liars."""
    return run_village(seed, planted=options.planted, steps=options.steps, story=FaultyVillage)
