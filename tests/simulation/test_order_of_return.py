"""Clinics that were cut off together come back one by one: whose log is first costs nobody a thing.

Whole nodes, both engines. The one that returns carries the other's log, too, over a thin line: its
own short log reaches a quorum long before.
"""

from __future__ import annotations

from random import Random
from types import SimpleNamespace
from typing import Any, Literal

import pytest

from p2pmed.medical.record.access.rewritten import first_writings
from p2pmed.replica import events
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.county import carry
from p2pmed.testing.network import LinkFaults
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import Workload
from p2pmed.wire import codec


def verdicts(node: SimNode) -> dict[bytes, str]:
    """What was said final at ``node``, by id."""
    finals = [notice for notice in node.notices if isinstance(notice, events.BlockFinalized)]
    return {
        entry.id: verdict.code
        for final in finals
        for entry, verdict in zip(final.entries, final.verdicts, strict=True)
    }


def village(engine: Literal["bft", "raft"], patients: int) -> tuple[Simulation, list[SimNode]]:
    """Two of five are cut off together; the second registers patients, the first sees them."""
    simulation = Simulation(7)
    policy = MeshPolicy(auto=True, size=5, engine=engine)
    nodes = [simulation.add_node(f"clinic-{n}", policy=policy) for n in range(5)]
    assert simulation.run_until(lambda: all(node.home for node in nodes), 30_000)
    nodes.sort(key=lambda node: node.key)  # of several logs the first is asked for first
    writer, registrar, *others = nodes
    simulation.cut([writer, registrar], others)
    work = Workload(simulation, [writer, registrar], Random(1))
    for _ in range(patients):
        work._register(registrar)
    simulation.run_for(3_000)
    for _ in range(12):
        work._record(writer)
    simulation.run_for(3_000)
    simulation.mend()
    simulation.faults = LinkFaults(delay_ms=(100, 100), bytes_per_s=100_000)
    return simulation, nodes


def settle(simulation: Simulation) -> None:
    simulation.mend()
    assert simulation.run_until_settled(60_000)
    simulation.check_everywhere()
    assert simulation.oracle.violations == []


@pytest.mark.parametrize(
    ("engine", "first"),
    [("bft", 0), ("raft", 0), ("bft", 1)],
    ids=["who refers returns first, bft", "the same, raft", "who is referred to returns first"],
)
@pytest.mark.promise("threats.md", "a log that arrives before")
def test_what_was_written_about_each_others_patients_is_applied(
    engine: Literal["bft", "raft"], first: int
) -> None:
    """One registers, the other records; either comes back while the other stays away."""
    simulation, nodes = village(engine, 100)
    simulation.cut([nodes[1 - first]], [node for node in nodes if node is not nodes[1 - first]])
    simulation.run_for(20_000)
    settle(simulation)
    said = verdicts(nodes[2])
    assert len(said) >= 112
    assert set(said.values()) == {"applied"}


@pytest.mark.promise("threats.md", "a log that arrives before")
def test_what_was_refused_for_coming_too_early_is_written_again() -> None:
    """The one that refers was in reach only until its own log was told: an hour of thin mobile.

    Nobody in reach has the rest, so its records are refused; once that is here, it writes them
    again, each once, also if it was off in between.
    """
    simulation, nodes = village("raft", 100)
    writer, registrar, *others = nodes
    simulation.cut([registrar], [writer, *others])
    simulation.faults = LinkFaults(delay_ms=(100, 100), bytes_per_s=20_000)
    assert simulation.run_until(
        lambda: all(
            node.replica.logs.next_seq(writer.replica.local_log.key) > 12 for node in others
        ),
        20_000,
    )
    simulation.cut([writer, registrar], others)
    simulation.run_for(20_000)
    assert "reference_missing" in verdicts(others[0]).values()
    simulation.crash(writer)
    simulation.start(writer)
    settle(simulation)
    settle(simulation)
    chain = others[0].home.chain
    seen = list(others[0].replica.logs.entries(writer.replica.local_log.key, 0, 99))
    node: Any = SimpleNamespace(
        find=others[0].replica.logs.find,
        final_place=lambda entry: SimpleNamespace(verdict=chain.verdict_of(entry)),
    )
    copies = {name: entry.id for entry in seen for name in first_writings(node, entry)}
    refused = [entry.id for entry in seen if not chain.verdict_of(entry).applied]
    assert sorted(copies) == sorted(refused), "readers show one of the two"
    codes = [chain.verdict_of(entry).code for entry in seen if entry.kind == "record.add"]
    assert codes.count("applied") == 12
    assert len(codes) == 12 + codes.count("reference_missing")


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.promise("threats.md", "a log that arrives before")
def test_a_writer_that_has_heard_the_refusal_writes_again_much_later(restarts: bool) -> None:
    """After a restart no block repeats the verdict: only the disk has it."""
    simulation = Simulation(7)
    policy = MeshPolicy(auto=True, size=3, engine="raft")
    writer, away, other = nodes = [simulation.add_node(e, policy=policy) for e in "abc"]
    assert simulation.run_until(lambda: all(node.home for node in nodes), 30_000)
    settle(simulation)
    simulation.cut([away], [writer, other])
    work = Workload(simulation, nodes, Random(1))
    work._register(away)
    simulation.run_for(500)
    registration = away.core.logs.author_log(away.core.local_log.key).head
    work._known = lambda _: (work._patients[0], (registration,))  # by its id alone
    work._record(writer)
    simulation.run_for(500)
    early = writer.core.logs.author_log(writer.core.local_log.key).head
    assert simulation.run_until(lambda: early in verdicts(writer), 60_000)
    assert verdicts(writer)[early] == "reference_missing"
    if restarts:
        simulation.crash(writer)
        simulation.start(writer)
    settle(simulation)
    settle(simulation)
    log = other.core.logs.entries(writer.core.local_log.key, 0, 99)
    assert [verdicts(other)[e.id] for e in log if early in e.envelope.refs] == ["applied"]


@pytest.mark.parametrize("is_founding_known", [True, False])
@pytest.mark.promise("threats.md", "a log that arrives before")
def test_what_a_van_brought_half_of_waits_at_the_county_for_the_other_half(
    is_founding_known: bool,
) -> None:
    """A county gets the log that refers, and later the one that is referred to: both are applied.

    Its author does not live in that ledger, and would not write there again what was refused.
    """
    simulation = Simulation(7)
    village = MeshPolicy(auto=True, size=2, engine="raft")
    writer, registrar = (simulation.add_node(f"clinic-{n}", policy=village) for n in range(2))
    assert simulation.run_until(lambda: bool(writer.home and registrar.home), 30_000)
    hospital = simulation.add_node(
        "hospital", roles=("county", "hospital"), policy=MeshPolicy(follow=False)
    )
    simulation.separate([writer, registrar], [hospital])
    simulation.run_for(2_000)
    simulation.found(hospital, [], engine="raft", name="county")
    assert simulation.run_until(lambda: hospital.home is not None, 5_000)
    work = Workload(simulation, [writer, registrar], Random(1))
    work._register(registrar)
    simulation.run_for(1_000)
    work._record(writer)
    simulation.run_for(1_000)
    logs, ledger = writer.replica.logs, writer.home.ledger
    log = tuple(logs.read(writer.replica.local_log.key, 0, 99, bytes_max=1 << 20))
    about = next(
        e for e in logs.entries(writer.replica.local_log.key, 0, 99) if e.kind == "record.add"
    )
    if is_founding_known:
        founding = codec.encode(writer.home.founding)
        simulation.command(
            hospital, lambda request: events.ImportChain(request, ledger, founding, ())
        )
    else:  # the van told how far it holds the logs, and left before it told of the ledger
        key = registrar.replica.local_log.key
        claim = key, registrar.replica.logs.next_seq(key)
        hospital.replica.anchoring.left(StepEffects(simulation.now), [claim])
    simulation.command(hospital, lambda request: events.ImportEntries(request, log))
    simulation.run_for(60_000)
    assert hospital.replica.logs.find(about.id)
    assert about.id not in verdicts(hospital)
    carry(simulation, writer, hospital)
    simulation.run_for(10_000)
    assert verdicts(hospital)[about.id] == "applied"


def test_a_county_waits_for_what_a_van_took_away_again() -> None:
    """Clinics without a ledger: nothing but the van's word says that there is more to come.

    It is remembered over a restart of the county, and forgotten when all has come.
    """
    simulation = Simulation(7)
    alone = MeshPolicy(follow=False)
    clinics = [simulation.add_node(f"clinic-{n}", policy=alone) for n in range(2)]
    writer, registrar = sorted(clinics, key=lambda node: node.key)
    hospital = simulation.add_node("hospital", roles=("hospital",), policy=alone)
    simulation.separate(clinics, [hospital])
    simulation.run_for(2_000)
    simulation.found(hospital, [], engine="raft", name="county")
    work = Workload(simulation, clinics, Random(1))
    for _ in range(60):
        work._register(registrar)
    simulation.run_for(3_000)
    for _ in range(5):
        work._record(writer)
    simulation.run_for(3_000)

    def held(node: SimNode) -> int:
        return hospital.replica.logs.next_seq(node.replica.local_log.key)

    simulation.faults = LinkFaults(delay_ms=(100, 100), bytes_per_s=30_000)
    simulation.separate()
    whole = [node.replica.logs.next_seq(node.replica.local_log.key) for node in (writer, registrar)]
    assert simulation.run_until(lambda: held(writer) >= whole[0], 60_000)
    assert held(registrar) < whole[1]
    simulation.separate(clinics, [hospital])
    simulation.run_for(30_000)
    simulation.crash(hospital)
    simulation.start(hospital)
    simulation.run_for(60_000)
    assert "reference_missing" not in verdicts(hospital).values()
    simulation.separate()
    assert simulation.run_until(lambda: held(registrar) >= whole[1], 120_000)
    simulation.run_for(90_000)
    told = verdicts(hospital)
    entries = writer.replica.logs.entries(writer.replica.local_log.key, 0, whole[0])
    assert {told[entry.id] for entry in entries} == {"applied"}
