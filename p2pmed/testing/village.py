"""The village: five devices form a mesh by themselves, write, suffer, and end equal.

A seed's story:

1. five devices see each other and found a ledger without being told;
2. they write all the time, some seeds as in a rush and others as on a quiet day, while faults of
   the kinds that this seed drew strike; in half of the seeds an observer joins late and follows,
   and in most of them people change who has a seat (``turnover.py``);
3. it goes on until there were ``FAULTS_MIN`` faults, ``COMMITS_MIN`` blocks and ``VIRTUAL_MS_MIN``
   of time: a seed with less proves little;
4. faults cease. Within ``SETTLE_MS_MAX`` every device must have the same logs, all of it final,
   the same state root and the same verdicts;
5. something new is written at every device, and must become final as fast;
6. with BFT one seat misses a few blocks and catches up; then every honest seat votes again.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import count
from types import MappingProxyType
from typing import Any, Final, Literal, cast

from p2pmed.kinds.registry import Kind
from p2pmed.replica.maintenance.snapshots import BLOCKS_BEHIND
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.defect_patches import InjectedDefect, sown
from p2pmed.testing.faults import Fault, Mischief
from p2pmed.testing.misdeeds import BFT_KINDS, LIES, RAFT_KINDS
from p2pmed.testing.node_defects import plant
from p2pmed.testing.scenario import (
    COMMITS_MIN,
    FAULTS_MIN,
    SETTLE_MS_MAX,
    VIRTUAL_MS_MIN,
    SeedOptions,
    SeedReport,
    Step,
    report_of,
    state_of,
)
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.turnover import CHANGES, Turnover
from p2pmed.testing.workload import Workload

VALIDATORS: Final = (
    ("clinic-a", ("clinic",)),
    ("clinic-b", ("clinic",)),
    ("clinic-c", ("clinic",)),
    ("pharmacy", ("pharmacy",)),
    ("health-post", ("clinic", "manufacturer")),
)
FORM_MS_MAX: Final = 30_000
"""Quiet time, an offer and everybody's consent take four seconds."""
VIRTUAL_MS_MAX: Final = 180_000
"""If by then there were not enough blocks, faults cease and the rest is written in peace."""
PEACE_MS: Final = 2_000
"""Between what is written in peace: enough for a block each."""
HONEST_SHARE: Final = 0.35
"""Of the seeds, those in which no device lies."""
LATE_MS: Final = VIRTUAL_MS_MIN // 2
SOON_MS: Final = VIRTUAL_MS_MIN // 6
"""When a device joins: early where it may get a seat."""
MISSED_WRITES: Final = 3
"""Written while one seat is cut off: it then gets their blocks by catching up, not by voting."""
VOICE_WRITES_MAX: Final = 20
"""Writes in peace until every seat has voted: one is enough, unless others were faster."""
EARLY_SHARE: Final = 0.35
BLOCKS_BEHIND_EARLY: Final = 12
"""In this share of the seeds, who missed so few blocks begins with a snapshot."""
WRITE_MS: Final = (50, 600)
"""From one write to the next in a rush."""
PACES: Final = (1, 2, 4)
"""How much longer that is in other seeds: between writes a mesh is idle and its timers rest."""
STRIKE_SHARE: Final = 0.12
"""Of the moments at which something is written in a rush, those at which a fault strikes; of more
where they are fewer, so that as many strike in a minute."""

assert STRIKE_SHARE * max(PACES) < 1


class Village:
    """One seed of the story; the parts may be played one by one."""

    scenario = "village"
    kinds: Mapping[str, Mapping[str, Fault]] = MappingProxyType(
        {"bft": BFT_KINDS, "raft": RAFT_KINDS}
    )
    """What may strike, by engine."""
    honest_share = HONEST_SHARE

    def __init__(
        self,
        seed: int,
        *,
        engine: Literal["bft", "raft"] = "bft",
        planted: str = "",
        steps: Sequence[Step] | None = None,
        blocks_behind: int | None = None,
        extra_kinds: Sequence[Kind[Any]] = (),
    ) -> None:
        self.engine = engine
        self._given = steps
        self.story: list[Step] = []
        """The steps that were played."""
        if blocks_behind is None:
            early = seeded_random(seed, "snapshots").random() < EARLY_SHARE
            blocks_behind = BLOCKS_BEHIND_EARLY if early else BLOCKS_BEHIND
        self.simulation = Simulation(
            seed, planted=planted, blocks_behind=blocks_behind, extra_kinds=extra_kinds
        )
        self._dice = seeded_random(seed, "village")
        policy = MeshPolicy(auto=True, size=len(VALIDATORS), engine=engine)
        self.nodes = [
            self.simulation.add_node(name, roles=roles, policy=policy) for name, roles in VALIDATORS
        ]
        self.workload = Workload(self.simulation, self.nodes, seeded_random(seed, "workload"))
        # A lonely Raft member asks for votes every two seconds, for days.
        self.mischief = Mischief(
            self.simulation,
            self.nodes,
            seeded_random(seed, "faults"),
            days_alone_max=30 if engine == "bft" else 0,
            kinds=self.kinds[engine],
            lies=LIES,
            liar=self._choose_faulty(),
            apart=CHANGES,
        )
        self.settle_ms = 0

    def _choose_faulty(self) -> SimNode | None:
        """In most seeds one device may lie, or be copied, restored, or robbed."""
        dice = seeded_random(self.simulation.seed, "liar")
        if dice.random() < self.honest_share:
            return None
        faulty = dice.choice(self.nodes)
        self.simulation.suspects.add(faulty.key)
        return faulty

    def form(self) -> bool:
        """Wait for the mesh that forms by itself; whether it did."""
        formed = self.simulation.run_until(
            lambda: all(node.home is not None for node in self.nodes), FORM_MS_MAX
        )
        if not formed:
            self.simulation.violated("progress", "no mesh formed")
        return formed

    def suffer(self) -> None:
        """Write and strike until the seed counts; or play the steps that were given."""
        self.mischief.begin()
        for step in self._drawn() if self._given is None else self._given:
            self._play(step)
            if self.simulation.broken:
                return

    def _in_turn(
        self, faults: Iterator[str], write_ms: tuple[int, int], strike_ms: int, first_ms: int
    ) -> Iterator[Step]:
        """Writes without a pause, and every ``strike_ms`` the next of ``faults``."""
        at_ms = self._suffered_ms
        strike_at = at_ms + first_ms
        for number in count():
            if self._counts() or self._suffered_ms >= VIRTUAL_MS_MAX:
                return
            at_ms = max(at_ms, self._suffered_ms) + self._dice.randint(*write_ms)
            place = {"n": number, "at_ms": at_ms}
            yield {**place, "do": "write"}
            if at_ms >= strike_at:
                strike_at = at_ms + strike_ms
                yield {**place, "do": next(faults)}

    def _drawn(self) -> Iterator[Step]:
        """The steps of this seed, until there were enough faults, blocks and seconds."""
        dice = self._dice
        pace = seeded_random(self.simulation.seed, "pace").choice(PACES)
        turnover, at_ms = Turnover(self.simulation.seed), self._suffered_ms
        comes_ms = LATE_MS if turnover.quiet else SOON_MS
        observer_at = comes_ms if dice.random() < 0.5 else None
        for number in count():
            if self._counts() or self._suffered_ms >= VIRTUAL_MS_MAX:
                return
            at_ms = max(at_ms, self._suffered_ms) + pace * dice.randint(*WRITE_MS)
            place = {"n": number, "at_ms": at_ms}
            yield {**place, "do": "write"}
            if observer_at is not None and at_ms >= observer_at:
                observer_at = None
                yield {**place, "do": "observer"}
            if dice.random() < pace * STRIKE_SHARE:
                yield {**place, "do": self.mischief.pick(dice)}
            change = turnover.due(at_ms)
            if change:
                yield {**place, "do": change}

    def _play(self, step: Step) -> None:
        """Wait until it is time for a step, and do it, with dice of its own."""
        self.story.append(step)
        number, do = int(step["n"]), str(step["do"])
        wait_ms = int(step["at_ms"]) - self._suffered_ms
        if wait_ms > 0:
            self.simulation.run_for(wait_ms)
        dice = seeded_random(self.simulation.seed, f"{do} {number}")
        if do == "write":
            self.workload.write(dice)
        elif do == "observer":
            self.mischief.join(self.simulation.add_node("observer", roles=("device",)))
        else:
            self.mischief.strike(do, dice)

    @property
    def _suffered_ms(self) -> int:
        return self.simulation.now - self.mischief.away_ms

    def _counts(self) -> bool:
        return (
            self._suffered_ms >= VIRTUAL_MS_MIN
            and self.mischief.count >= FAULTS_MIN
            and self.simulation.oracle.commits >= COMMITS_MIN
        )

    def recover(self) -> None:
        """No more faults: progress must return, for the old and for the new."""
        simulation = self.simulation
        self.mischief.cease()
        ceased = simulation.now
        together = simulation.run_until_settled(SETTLE_MS_MAX)
        if not together or not all(node.up for node in self.nodes):
            self.simulation.violated("progress", state_of(simulation))
            return
        self.settle_ms = simulation.now - ceased
        for node in self.nodes:
            self.workload.write_at(node)
        for number in range(COMMITS_MIN if self._given is None else 0):
            if simulation.oracle.commits >= COMMITS_MIN or self.simulation.broken:
                break
            self.workload.write(seeded_random(simulation.seed, f"peace {number}"))
            simulation.run_for(PEACE_MS)
        if not simulation.run_until_settled(SETTLE_MS_MAX):
            self.simulation.violated(
                "progress", f"nothing new becomes final: {state_of(simulation)}"
            )
        simulation.run_until(self._is_filled, SETTLE_MS_MAX)
        simulation.check_everywhere()
        if self.engine == "bft" and not self.simulation.broken:
            self._check_voices()

    def _is_filled(self) -> bool:
        """Whether everybody has what snapshots left out: an answer that was lost costs 40 s."""
        replicas = [node.replica for node in self.simulation.nodes if node.replica is not None]
        return not any(replica.snapshots.gaps.holes for replica in replicas)

    def _check_voices(self) -> None:
        """Every honest seat votes on what is new: who only follows is one fault less withstood."""
        simulation, suspects = self.simulation, self.simulation.suspects
        silent = [
            node
            for node in self.mischief.nodes
            if node.home and node.home.seat is not None and node.key not in suspects
        ]
        if silent:
            self._let_miss(silent[simulation.seed % len(silent)])
        before = dict(simulation.votes.cast)
        for number in range(VOICE_WRITES_MAX):
            silent = [n for n in silent if simulation.votes.cast.get(n.name) == before.get(n.name)]
            if not silent:
                return
            self.workload.write(seeded_random(simulation.seed, f"voice {number}"))
            simulation.run_for(PEACE_MS)
        self.simulation.violated(
            "progress",
            f"no vote of {', '.join(node.name for node in silent)}: {state_of(simulation)}",
        )

    def _let_miss(self, validator: SimNode) -> None:
        """A seat misses blocks, and no restart or new epoch follows to renew its engine."""
        simulation = self.simulation
        others = [node for node in simulation.nodes if node is not validator]
        simulation.cut([validator], others)
        for _ in range(MISSED_WRITES):
            self.workload.write_at(next(node for node in self.nodes if node is not validator))
            simulation.run_for(PEACE_MS)
        simulation.mend()
        if not simulation.run_until_settled(SETTLE_MS_MAX):
            simulation.violated("progress", f"no catching up: {state_of(simulation)}")

    def report(self) -> SeedReport:
        """What happened so far."""
        return report_of(
            self.simulation,
            self.scenario,
            away_ms=self.mischief.away_ms,
            settle_ms=self.settle_ms,
            story=tuple(self.story),
        )


def run_village(
    seed: int,
    *,
    engine: Literal["bft", "raft"] = "bft",
    planted: str = "",
    steps: Sequence[Step] | None = None,
    story: type[Village] = Village,
) -> SeedReport:
    """The whole story of one seed, or the steps that are given."""
    with sown(plant(planted) if planted else InjectedDefect()):
        village = story(seed, engine=engine, planted=planted, steps=steps)
        if village.form():
            village.suffer()
            if not village.simulation.broken:
                village.recover()
        return village.report()


def play(seed: int, options: SeedOptions) -> SeedReport:
    """The scenario ``village``: the engine is the option's, the defect's, or the seed's."""
    engine = options.engine or (plant(options.planted).engine if options.planted else "")
    chosen = cast('Literal["bft", "raft"]', engine or ("bft", "raft")[seed % 2])
    return run_village(seed, engine=chosen, planted=options.planted, steps=options.steps)
