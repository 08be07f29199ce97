"""Villages that hear of their own part only, under a county of three seats.

A seed's story:

1. the county founds its ledger; two villages with ``mesh.own_part`` found theirs. In each, one
   device has a road to the county's seats and the other has none;
2. both villages dispense the same pack, but in each fourth seed; they write on, and an insurer
   decides about claims of one, of both, and of a third place, while faults strike everybody;
3. the county recalls a lot, and revokes a device that belongs to no village;
4. faults cease. Every device knows that all its village wrote is anchored, and knows of the recall,
   the revocation, both sides of the pack that was dispensed twice, and the decision about it.
   It has the insurer's decisions that name its place, as the county has them, and no others.

All the while: what a village calls anchored, a seat of the county does too. And at the end no
village holds a ledger of the other, a side log, or a block of the county; nor, without the pack,
a log of the other. That holds while channels keep their order, as real ones and even seeds' do.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from itertools import product
from typing import Final

from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.ledger.author_log import is_copy_log, is_side_log
from p2pmed.ledger.deferrals import AWAY_MS
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.medical.insurance.scheme.rules import SETTLEMENT_TABLE, SchemeSettle
from p2pmed.medical.supply.drugs.packs import Commission, Dispense, Recall
from p2pmed.mesh.copies import copy_verdict
from p2pmed.mesh.discrepancies import (
    DiscrepancyResolve,
    Ruling,
    is_discrepancy_decided,
    open_discrepancies,
)
from p2pmed.replica.county_sync.anchors.proofs import REQUEST_MS
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.replica import Replica
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.faults import Mischief
from p2pmed.testing.scenario import SETTLE_MS_MAX, SeedOptions, SeedReport, report_of, state_of
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import EXPIRY_DAY, GTIN, Workload
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

FORM_MS: Final = 6_000
FAULTS_MS: Final = 40_000
WAIT_MS_MAX: Final = REQUEST_MS + SETTLE_MS_MAX
"""A village whose question was lost just before the faults ceased asks again after
``REQUEST_MS``."""
STRIKE_SHARE: Final = 0.1
SETTLE_SHARE: Final = 0.3
TREATED_AT: Final = (("shan/a",), ("shan/b",), ("shan/a", "shan/b"), ("shan/c",))
"""The places of each insured family."""
WILLING: Final = MeshPolicy(auto=True, size=20, roles=(), follow=False)
"""Signs a founding that names it; proposes none."""


def replica_of(node: SimNode) -> Replica:
    """The core of a device that is on."""
    return node.core


def written_by(node: SimNode) -> list[Entry]:
    """What a device that is on has in its own log."""
    replica = node.core
    return list(
        replica.logs.entries(replica.local_log.key, 0, replica.logs.next_seq(replica.local_log.key))
    )


def _decisions(node: SimNode) -> dict[bytes, tuple[str, ...]]:
    return {key: row.body.to for key, row in SETTLEMENT_TABLE.scan(node.mesh.chain.state)}


class Parts:
    """One seed of the story; its steps may be played one by one on ``simulation``."""

    def __init__(self, simulation: Simulation, *, seats: int = 3, insurers: int = 0) -> None:
        self.simulation = simulation
        self._dice = seeded_random(simulation.seed, "parts")
        self.seats = [
            simulation.add_node(f"county-{n}", roles=("county",), place="shan", policy=WILLING)
            for n in range(seats)
        ]
        self.villages = [self._village(f"shan/{name}") for name in "ab"]
        for one, other in (*product(*self.villages), *product(self.seats, self._roadless())):
            simulation.network.keep_apart(one.number, other.number, apart=True)
        self.devices = [node for village in self.villages for node in village]
        alone = MeshPolicy(auto=False, follow=False)
        self.insurers = [
            simulation.add_node(f"insurer-{n}", roles=("insurer",), place="shan/town", policy=alone)
            for n in range(insurers)
        ]
        for one, other in product(self.insurers, self.devices):
            simulation.network.keep_apart(one.number, other.number, apart=True)
        self.mischief = Mischief(
            simulation,
            [*self.seats, *self.devices, *self.insurers],
            seeded_random(simulation.seed, "faults"),
            days_alone_max=0,
        )
        self.mischief.away_ms_max = AWAY_MS // 2  # the county waits for a village no longer
        self._twice: list[int] = []
        self._sent: list[int] = []
        """What the county wrote for everybody."""
        self._called_anchored: set[tuple[str, bytes]] = set()

    def _village(self, place: str) -> list[SimNode]:
        policy, roles = replace(WILLING, hold=place, own_part=True), ("clinic", "manufacturer")
        add = self.simulation.add_node
        return [add(f"{place}-{n}", roles=roles, place=place, policy=policy) for n in range(2)]

    def _roadless(self) -> list[SimNode]:
        return [village[1] for village in self.villages]

    def write(self, node: SimNode, body: Wire, subject: bytes = b"") -> int:
        """Submit a transaction; returns the request's number."""
        return self.simulation.submit(node, Draft(body=body, subject=subject))

    def _reaches(self, what: str, done: Callable[[], bool]) -> bool:
        """Run until ``done``; it is a violation if that does not come about."""
        simulation, end = self.simulation, self.simulation.now + WAIT_MS_MAX
        while not simulation.broken:
            self._check_anchored()
            if all(node.up for node in simulation.nodes) and done():
                return True
            if simulation.now >= end:
                simulation.violated("progress", f"{what}; {state_of(simulation)}")
            simulation.run_for(500)
        return False

    # --- the story --------------------------------------------------------------------------

    def form(self) -> bool:
        """The county and the villages found their ledgers; whether they did."""
        self.simulation.run_for(FORM_MS)
        for mesh in (self.seats, *self.villages):
            self.simulation.found(mesh[0], mesh[1:], engine=self._dice.choice(("bft", "raft")))
        return self._reaches(
            "no ledgers", lambda: all(n.home for n in (*self.seats, *self.devices))
        )

    def dispense_twice(self) -> None:
        """Each village commissions and dispenses the same pack."""
        pack = Commission(gtin=GTIN, lot="T", expiry=EXPIRY_DAY, serials=("T1",), maker=bytes(32))
        for node in self._roadless():
            self.write(node, pack)
            dispense = Dispense(gtin=GTIN, serial="T1")
            self._twice.append(self.write(node, dispense, node.entropy.token(16)))
        self.simulation.run_for(100)

    def settle(self, family: int) -> None:
        """Each insurer that is on decides about a claim of one of the families."""
        for node in (each for each in self.insurers if each.up):
            claim, to = node.entropy.token(32), TREATED_AT[family]
            self.write(node, SchemeSettle(bytes([family]) * 16, claim, 0, b"", b"", b"", to=to))

    def suffer(self) -> None:
        """The villages write, and faults strike."""
        simulation, dice = self.simulation, self._dice
        loads = [
            Workload(simulation, v, seeded_random(simulation.seed, v[0].name))
            for v in self.villages
        ]
        if not self._twice:
            loads[1].lots = "M"
        self.mischief.begin()
        end = simulation.now + FAULTS_MS
        while simulation.now < end and not simulation.broken:
            if simulation.seed % 2 == 0:
                simulation.faults.reorder = False
            simulation.run_for(dice.randint(50, 600))
            dice.choice(loads).write()
            if dice.random() < SETTLE_SHARE:
                self.settle(dice.randrange(len(TREATED_AT)))
            self._check_anchored()
            if dice.random() < STRIKE_SHARE:
                away = self.mischief.away_ms
                self.mischief.strike(dice.choice(self.mischief.kinds), dice)
                end += self.mischief.away_ms - away
        self.mischief.cease()

    def recover(self) -> None:
        """The county speaks to all; everything is anchored, and known where it should be."""
        if not self._reaches("not anchored", self.is_all_anchored):
            return
        county = self.seats[0]
        found = [row.id for row in open_discrepancies(county.mesh.chain.state)]
        stolen = Revocation(b"s" * 32, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, "")
        decisions = (DiscrepancyResolve(each, Ruling.BOTH_STAND, "looked-at") for each in found)
        bodies = (Recall(gtin=GTIN, lot="R", reason="contaminated"), stolen, *decisions)
        self._sent = [self.write(county, body) for body in bodies]
        self._reaches("the county's words did not come", lambda: self._has_received(found))
        if self._twice:
            self._reaches("a contradiction is not known", self._knows_of_the_pack)
        self._reaches("the insurer's decisions did not come", self.has_decisions)
        for what in () if "reorder" in self.simulation.injected else self._leaks():
            self.simulation.violated("own part only", what)

    # --- what must hold ---------------------------------------------------------------------

    def is_all_anchored(self) -> bool:
        """Whether each device knows of all that its village wrote that it is anchored."""
        return all(
            (node.name, entry.id) in self._called_anchored
            for village in self.villages
            for node, author in product(village, village)
            for entry in written_by(author)
        )

    def has_decisions(self) -> bool:
        """Whether each device has made final all decisions for its place that the county has."""
        every = _decisions(self.seats[0])
        return all(
            {key for key, to in every.items() if node.core.scope.place in to}
            <= _decisions(node).keys()
            for node in self.devices
        )

    def _check_anchored(self) -> None:
        """What a device newly calls anchored is so at a seat; asked while all seats are on."""
        if not all(validator.up for validator in self.seats):
            return
        for village in self.villages:
            up = [node for node in village if node.up]
            for node, author in product(up, up):
                for entry in written_by(author):
                    name = node.name, entry.id
                    if name in self._called_anchored or not node.core.is_anchored(entry):
                        continue
                    self._called_anchored.add(name)
                    if not any(validator.core.is_anchored(entry) for validator in self.seats):
                        what = f"{node.name}: {entry.kind} is anchored at no seat"
                        self.simulation.violated("anchored is true", what)

    def _has_received(self, discrepancies: list[bytes]) -> bool:
        replies = [self.simulation.replies.get(request) for request in self._sent]
        for node in self.devices:
            chain = node.mesh.chain
            verdicts = [_verdict_at(node, each.entries[0]) if each else None for each in replies]
            if not all(verdict and verdict.applied for verdict in verdicts):
                return False
            if not all(is_discrepancy_decided(chain.state, each) for each in discrepancies):
                return False
        return True

    def _knows_of_the_pack(self) -> bool:
        """Whether each device has the alarm, and the two entries that it names.

        The other one is a dispensing, or the pack's registration if that came first at the county.
        """
        ids = {self.simulation.replies[request].entries[0].id for request in self._twice}
        for node in map(replica_of, self.devices):
            alarms = (each[:2] for each in node.anchoring.county_alarms())
            named = [name for pair in alarms if not ids.isdisjoint(pair) for name in pair]
            if not named or not all(map(node.logs.find, named)):
                return False
        return True

    def _leaks(self) -> Iterator[str]:
        for village in self.villages:
            places = self.devices if self._twice else village
            known = {node.key for node in (*places, *self.seats, *self.insurers)}
            for replica in map(replica_of, village):
                assert replica.home is not None
                logs = (log.key for log in replica.logs)
                if any(_is_foreign(each, known) for each in logs):
                    yield "a log that is not the village's part"
                rows = SETTLEMENT_TABLE.scan(replica.overlay.state())
                if not self._twice and any(replica.scope.place not in e.body.to for _, e in rows):
                    yield "a decision about another place"
                others = [h for name, h in replica.chains.heads() if name != replica.home.ledger]
                if others != [0]:
                    yield f"other ledgers than a county's founding: heights {others}"


def _verdict_at(node: SimNode, entry: Entry) -> Verdict | None:
    """The final verdict of an entry, whether it came as a copy or with its log."""
    row = copy_verdict(node.mesh.chain.state, entry.id)
    return row.verdict if row else node.mesh.chain.verdict_of(entry)


def _is_foreign(log: LogKey, known: Container[bytes]) -> bool:
    return (is_side_log(log) and not is_copy_log(log)) or log.author not in known


def play(seed: int, options: SeedOptions) -> SeedReport:
    """The scenario ``part``."""
    story = Parts(Simulation(seed, planted=options.planted), insurers=1)
    if story.form():
        if seed % 4:
            story.dispense_twice()
        story.suffer()
        story.recover()
    return report_of(story.simulation, "part", away_ms=story.mischief.away_ms, settle_ms=0)
