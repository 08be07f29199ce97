"""The county: two villages that never met, a clinic beyond the last road, and a hospital.

A seed's story:

1. two villages of three devices each form a mesh of their own, days of travel apart; a seventh
   device follows the first village's ledger and then goes beyond the last road: the hermit;
2. both villages commission and dispense *the same pack*, each correctly as far as it can know,
   while faults strike within the villages, and the hermit writes its last records;
3. a hospital appears; the operator founds the county's ledger, of one seat;
4. a van: the hospital is linked to one village, then to the other. The hermit's records come on
   a stick: its author logs and its copy of the village's chain, as ``ImportEntries`` and
   ``ImportChain``;
5. the hospital recalls a lot of which both villages still have packs;
6. faults cease and all roads open. Within ``SETTLE_MS_MAX`` everything is final in its ledger
   and *anchored* at every device, both villages know of the pack that was dispensed twice, and
   a dispense of the recalled lot, written now, is refused in both;
7. the hospital decides about that pack, and both villages know the decision;
8. then nothing is written any more: no ledger may grow, and no disk be flushed.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Literal

from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.deferrals import AWAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.supply.drugs.packs import Commission, Dispense, Recall
from p2pmed.mesh.county import ANCHOR_TYPE
from p2pmed.mesh.discrepancies import (
    DiscrepancyResolve,
    Ruling,
    discrepancy_id,
    is_discrepancy_decided,
    open_discrepancies,
)
from p2pmed.replica import events
from p2pmed.replica.county_sync.device_news import LOOK_MS
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.defect_patches import InjectedDefect, sown
from p2pmed.testing.faults import Mischief
from p2pmed.testing.node_defects import plant
from p2pmed.testing.scenario import SETTLE_MS_MAX, SeedOptions, SeedReport, report_of, state_of
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import EXPIRY_DAY, GTIN, Workload
from p2pmed.wire import codec

FORM_MS_MAX: Final = 30_000
ALONE_MS: Final = 40_000
"""How long the villages are by themselves, under faults."""
VISIT_MS: Final = (5_000, 12_000)
"""How long the van stays at a village."""
IDLE_MS: Final = 60_000
STRIKE_SHARE: Final = 0.12
TWICE: Final = "TWICE-1"
"""The serial that both villages dispense."""
LOT: Final = "RECALLED"


def carry(simulation: Simulation, source: SimNode, target: SimNode) -> None:
    """Everything that ``source`` holds goes to ``target`` as a stick would bring it.

    Both must have power. What is not durable at ``source`` does not come along.
    """
    held = source.core
    entries = tuple(
        raw
        for log_key, next_seq in held.logs.frontier()
        for raw in held.logs.read(log_key, 0, next_seq, bytes_max=1 << 40)
    )
    simulation.command(target, lambda request: events.ImportEntries(request, entries))
    for ledger, height in held.chains.heads():
        founding = held.chains.founding(ledger)
        assert founding is not None
        stored = [held.chains.block_at(ledger, at) for at in range(1, height + 1)]
        blocks = tuple(codec.encode(block) for block in stored if block is not None)
        named = codec.encode(founding)
        simulation.command(
            target,
            lambda request, ledger=ledger, named=named, blocks=blocks: events.ImportChain(  # type: ignore[misc]
                request, ledger, named, blocks
            ),
        )


class County:
    """One seed of the story; the parts may be played one by one."""

    def __init__(self, seed: int, *, planted: str = "") -> None:
        self.simulation = Simulation(seed, planted=planted)
        self._dice = seeded_random(seed, "county")
        self.village_a = self._village("a")
        self.village_b = self._village("b")
        self.hermit = self.simulation.add_node(
            "hermit", roles=("clinic",), policy=MeshPolicy(), place="a"
        )
        self.nodes = [*self.village_a, *self.village_b]
        self.hospital: SimNode | None = None
        self.simulation.separate([*self.village_a, self.hermit], self.village_b)
        self.mischief = Mischief(
            self.simulation, self.nodes, seeded_random(seed, "faults"), days_alone_max=0
        )
        self.mischief.away_ms_max = AWAY_MS // 2  # the county waits for a village no longer
        self._workloads = [
            Workload(self.simulation, village, seeded_random(seed, f"workload {name}"))
            for name, village in (("a", self.village_a), ("b", self.village_b))
        ]
        self.settle_ms = 0
        self._twice: list[int] = []

    def _village(self, name: str) -> list[SimNode]:
        engine: Literal["bft", "raft"] = "bft" if self._dice.random() < 0.5 else "raft"
        policy = MeshPolicy(auto=True, size=3, engine=engine)
        roles = (("clinic",), ("pharmacy",), ("clinic", "manufacturer"))
        return [
            self.simulation.add_node(f"{name}-{i}", roles=roles[i], policy=policy, place=name)
            for i in range(3)
        ]

    # --- the story --------------------------------------------------------------------------

    def form(self) -> bool:
        """Both villages found their ledgers, the hermit follows one; whether they did."""
        formed = self.simulation.run_until(
            lambda: all(node.home is not None for node in self.simulation.nodes), FORM_MS_MAX
        )
        if not formed:
            self.simulation.violated("progress", "no mesh formed")
        return formed

    def live_apart(self) -> None:
        """The same pack twice, faults, and the hermit's last records."""
        for village in (self.village_a, self.village_b):
            self._dispense_twice_sold(village[0])
        self.simulation.run_for(2_000)
        self.simulation.separate(self.village_a, self.village_b, [self.hermit])
        last_records = Workload(
            self.simulation, [self.hermit], seeded_random(self.simulation.seed, "hermit")
        )
        for _ in range(5):
            last_records.write_at(self.hermit)
        self.mischief.begin()
        self._suffer(ALONE_MS)

    def _dispense_twice_sold(self, node: SimNode) -> None:
        for lot, serials in (("TWICE", (TWICE,)), (LOT, _packs_of(node))):
            body = Commission(
                gtin=GTIN, lot=lot, expiry=EXPIRY_DAY, serials=serials, maker=bytes(32)
            )
            self.simulation.write(node, body)
        patient = node.entropy.token(16)
        self._twice.append(self.simulation.write(node, Dispense(gtin=GTIN, serial=TWICE), patient))

    def _suffer(self, ms: int) -> None:
        """Write and strike for a while."""
        end = self.simulation.now + ms
        while self.simulation.now < end and not self.simulation.broken:
            self.simulation.run_for(self._dice.randint(50, 600))
            self._dice.choice(self._workloads).write()
            if self._dice.random() < STRIKE_SHARE:
                away = self.mischief.away_ms
                kind = self._dice.choice(self.mischief.kinds)
                self.mischief.strike(kind, self._dice)
                end += self.mischief.away_ms - away

    def appear(self) -> bool:
        """The hospital is switched on and founds the county's ledger; whether it could."""
        policy = MeshPolicy(follow=False)
        self.hospital = hospital = self.simulation.add_node(
            "hospital", roles=("county", "hospital"), policy=policy, place="county"
        )
        self.simulation.separate(self.village_a, self.village_b, [self.hermit], [hospital])
        self.simulation.run_for(2_000)
        request = self.simulation.found(hospital, [], engine="raft", name="county")
        founded = self.simulation.run_until(lambda: hospital.home is not None, 5_000)
        if not founded:
            self.simulation.violated(
                "progress", f"no county: {self.simulation.replies.get(request)}"
            )
        return founded

    def travel(self) -> None:
        """The van at one village, then at the other; a stick from the hermit; a recall."""
        hospital = self.hospital
        assert hospital is not None
        for here, there in (
            (self.village_a, self.village_b),
            (self.village_b, self.village_a),
        ):
            self.simulation.separate([*here, hospital], there, [self.hermit])
            self._suffer(self._dice.randint(*VISIT_MS))
        carry(self.simulation, self.hermit, hospital)
        self._suffer(2_000)
        self.simulation.write(hospital, Recall(gtin=GTIN, lot=LOT, reason="contaminated"))
        for here, there in (
            (self.village_a, self.village_b),
            (self.village_b, self.village_a),
        ):
            self.simulation.separate([*here, hospital], there, [self.hermit])
            self._suffer(self._dice.randint(*VISIT_MS))

    def recover(self) -> None:
        """No more faults, all roads open: everything final, anchored, and known everywhere."""
        simulation = self.simulation
        self.mischief.cease()
        simulation.separate()
        ceased = simulation.now
        while not (simulation.settled() and self._anchored()):
            if simulation.now - ceased > SETTLE_MS_MAX:
                missing = self._unanchored()
                self.simulation.violated(
                    "progress", f"not anchored: {missing[:3]}; {state_of(simulation)}"
                )
                return
            simulation.run_for(500)
        self.settle_ms = simulation.now - ceased
        simulation.check_everywhere()
        self._check_discrepancy()
        self._check_decision()
        self._check_recall()
        self._check_idle()

    # --- what must hold ---------------------------------------------------------------------

    def _entries(self) -> Sequence[Entry]:
        """Everything that was written, anchors left out."""
        hospital = self.hospital
        assert hospital is not None
        logs = hospital.core.logs
        return [
            entry
            for log_key, next_seq in logs.frontier()
            for entry in logs.entries(log_key, 0, next_seq)
            if entry.kind != ANCHOR_TYPE
        ]

    def _anchored(self) -> bool:
        return not self._unanchored(first=True)

    def _unanchored(self, *, first: bool = False) -> list[str]:
        missing: list[str] = []
        entries = self._entries()
        for node in self.simulation.nodes:
            if node.replica is None:
                return [f"{node.name} is off"]
            for entry in entries:
                if not node.replica.is_anchored(entry):
                    missing.append(f"{node.name}: {entry.kind} {entry.id.hex()[:12]}")
                    if first:
                        return missing
        return missing

    def _check_discrepancy(self) -> None:
        """Every device of both villages was told of the pack that was dispensed twice."""
        ids = {self.simulation.replies[request].entries[0].id for request in self._twice}
        for node in [*self.nodes, self.hermit]:
            reported = node.core.anchoring.county_alarms()
            if not any(ids.intersection(pair[:2]) for pair in reported):
                self.simulation.violated(
                    "progress", f"{node.name} does not know of the pack dispensed twice"
                )

    def _check_decision(self) -> None:
        """What a person decides at the hospital is settled in both villages, too."""
        hospital = self.hospital
        assert hospital is not None
        for row in open_discrepancies(hospital.mesh.chain.state):
            body = DiscrepancyResolve(
                discrepancy=row.id, ruling=Ruling.BOTH_STAND, reason="looked-at"
            )
            self.simulation.write(hospital, body)
        if not self.simulation.run_until_settled(SETTLE_MS_MAX):
            self.simulation.violated(
                "progress", f"no decision becomes final: {state_of(self.simulation)}"
            )
            return
        for node in [*self.nodes, self.hermit]:
            for first, second, _ in node.core.anchoring.county_alarms():
                if not is_discrepancy_decided(node.mesh.chain.state, discrepancy_id(first, second)):
                    self.simulation.violated(
                        "progress", f"{node.name} does not know of the decision"
                    )

    def _check_recall(self) -> None:
        """What is dispensed of the recalled lot from now on is refused in both villages."""
        late = [
            (
                village[0],
                self.simulation.write(
                    village[0],
                    Dispense(gtin=GTIN, serial=_packs_of(village[0])[0]),
                    village[0].entropy.token(16),
                ),
            )
            for village in (self.village_a, self.village_b)
        ]
        if not self.simulation.run_until_settled(SETTLE_MS_MAX):
            self.simulation.violated(
                "progress", f"nothing new becomes final: {state_of(self.simulation)}"
            )
            return
        for node, request in late:
            entry = self.simulation.replies[request].entries[0]
            verdict = node.mesh.chain.verdict_of(entry)
            if verdict is None or verdict.code != Rejection.LOT_RECALLED:
                self.simulation.violated(
                    "progress", f"{node.name} dispensed of a recalled lot: {verdict}"
                )

    def _check_idle(self) -> None:
        """Nothing is written: no ledger grows for it, no disk is flushed."""
        # The last anchors, the rows of news that are due, and their blocks.
        self.simulation.run_for(LOOK_MS + 20_000)
        before = [(node.height, node.flushes) for node in self.simulation.nodes]
        self.simulation.run_for(IDLE_MS)
        after = [(node.height, node.flushes) for node in self.simulation.nodes]
        if after != before:
            self.simulation.violated(
                "progress", f"idle, and yet heights and flushes went from {before} to {after}"
            )

    def report(self) -> SeedReport:
        """What happened so far."""
        return report_of(
            self.simulation,
            "county",
            away_ms=self.mischief.away_ms,
            settle_ms=self.settle_ms,
        )


def _packs_of(node: SimNode) -> tuple[str, str]:
    """Serials of the recalled lot that ``node`` has."""
    return (f"{node.name}-1", f"{node.name}-2")


def run_county(seed: int, *, planted: str = "") -> SeedReport:
    """The whole story of one seed."""
    with sown(plant(planted) if planted else InjectedDefect()):
        county = County(seed, planted=planted)
        if county.form():
            county.live_apart()
            if not county.simulation.broken and county.appear():
                county.travel()
            if not county.simulation.broken:
                county.recover()
        return county.report()


def play(seed: int, options: SeedOptions) -> SeedReport:
    """The scenario ``county``."""
    return run_county(seed, planted=options.planted)
