"""A mesh whose members update their programs one by one, and some of them back."""

from __future__ import annotations

from typing import Any, Final, Literal

import pytest
from changing_mesh import restore

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind, Registry
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import View
from p2pmed.medical import kinds
from p2pmed.mesh.rule_changes import MeshRules
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.ordering import followers
from p2pmed.replica.ordering.local_ledger import OTHER_RULES
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.workload import Workload
from p2pmed.wire.codec import Text, Wire

both = pytest.mark.parametrize("engine", ["bft", "raft"])
LIMIT_MS: Final = 120_000


class BedTaken(Wire):
    """A kind that has come with edition 2; edition 3 takes longer names of wards."""

    ward: Text


def _kind(longest: int, **edition: int) -> Kind[BedTaken]:
    def check(act: Act[BedTaken], view: View) -> Rejection | None:
        return Rejection.MALFORMED if len(act.body.ward) > longest else None

    def apply(act: Act[BedTaken], view: View) -> None:
        view.put(b"x/bed/" + act.body.ward.encode(), act.entry.id)

    return Kind(name="ward.bed", body=BedTaken, check=check, apply=apply, **edition)


OLD: Final = Registry(kinds())
NEW: Final = Registry([*kinds(), _kind(4, since=1)])
NEWER: Final = Registry([*kinds(), _kind(4, since=1, until=2), _kind(8, since=2)])


class Mesh:
    """Seats of one ledger that was founded by the older program."""

    def __init__(self, seats: int, engine: Literal["bft", "raft"]) -> None:
        self.simulation = Simulation(1)
        policy = MeshPolicy(auto=True, size=seats, engine=engine)
        self.seats = [self.simulation.add_node(f"clinic-{n}", policy=policy) for n in range(seats)]
        self.until(lambda: all(node.home is not None for node in self.seats))
        self.work = Workload(self.simulation, self.simulation.nodes, seeded_random(1, "words"))

    def until(self, done: Any) -> None:
        assert self.simulation.run_until(done, LIMIT_MS)

    def give(self, node: SimNode, registry: Registry) -> None:
        """Restart it with another program, while the others work on."""
        self.simulation.crash(node)
        node.registry = registry
        self.simulation.run_for(500)
        self.simulation.start(node)
        self.round()

    def round(self) -> None:
        """Everybody writes, and all of it becomes final at all that may judge."""
        for node in self.simulation.nodes:
            self.work.write_at(node)
        assert self.simulation.run_until_settled(LIMIT_MS)
        assert not self.simulation.oracle.violations

    def verdict(self, ward: str) -> str:
        """What becomes of the new kind, written by the first seat."""
        first = self.seats[0]
        self.simulation.submit(first, Draft(body=BedTaken(ward=ward)))
        assert self.simulation.run_until_settled(LIMIT_MS)
        found = [
            verdict.code
            for notice in first.notices
            if isinstance(notice, events.BlockFinalized)
            for entry, verdict in zip(notice.entries, notice.verdicts, strict=True)
            if entry.kind == "ward.bed" and entry.envelope.body == [ward]
        ]
        return found[-1]


def _rules(node: SimNode) -> bytes:
    assert node.home is not None
    return node.home.chain.rules


@both
def test_a_mesh_works_while_it_is_updated_and_then_takes_the_newer_rules(
    engine: Literal["bft", "raft"],
) -> None:
    """The old rules hold until the last seat is ready; from the next epoch on the new ones do."""
    mesh = Mesh(4, engine)
    first = _rules(mesh.seats[0])
    for node in mesh.seats[:-1]:
        mesh.give(node, NEW)
        assert all(_rules(each) == first for each in mesh.seats)
    assert mesh.verdict("east") == "unknown_type"  # one program could not have judged it
    mesh.give(mesh.seats[0], OLD)  # one goes back, and nobody minds
    mesh.give(mesh.seats[0], NEW)
    mesh.give(mesh.seats[-1], NEW)
    mesh.until(lambda: all(_rules(each) != first for each in mesh.seats))
    mesh.round()
    assert mesh.verdict("east") == "applied"
    mesh.simulation.check_everywhere()


def test_a_kind_that_changes_its_meaning_is_judged_by_the_ledgers_edition() -> None:
    """Programs of both editions agree on every verdict before, during and after the change."""
    mesh = Mesh(4, "bft")
    for node in mesh.seats:
        mesh.give(node, NEW)
    mesh.until(lambda: len({_rules(each) for each in mesh.seats}) == 1)
    assert mesh.verdict("children") == "malformed"
    for node in mesh.seats[:2]:
        mesh.give(node, NEWER)
    assert mesh.verdict("children") == "malformed"
    for node in mesh.seats[2:]:
        mesh.give(node, NEWER)
    mesh.round()
    assert mesh.verdict("children") == "applied"
    mesh.simulation.check_everywhere()


def test_who_does_not_know_the_rules_carries_the_ledger_and_votes_again_when_updated() -> None:
    """People may decide while a seat is missing; it never judges by rules that are over."""
    mesh = Mesh(4, "bft")
    late = mesh.seats[-1]
    for node in mesh.seats[:-1]:
        mesh.give(node, NEW)
    asker = mesh.seats[0]
    assert asker.home is not None
    assert asker.replica is not None
    newest = asker.replica.ledgers.rule_upgrades.newer()[0]
    word = MeshRules(epoch=asker.home.epoch.number, rules=newest)
    mesh.simulation.submit(asker, Draft(body=word))
    mesh.until(lambda: late.home is not None and late.home.halted == OTHER_RULES)
    told = mesh.simulation.oracle.violations
    assert mesh.simulation.run_until(lambda: bool(told), 2_000), "once no peer's outline fits"
    assert [(each.promise, OTHER_RULES in each.detail) for each in told] == [("never halted", True)]
    told.clear()
    before = asker.height
    mesh.work.write_at(asker)
    mesh.work.write_at(late)  # it records all the same
    mesh.until(lambda: asker.height > before)
    assert late.replica is not None
    assert asker.replica.ledgers.rule_upgrades.behind() == [late.key]
    assert late.home is not None
    ledger, carries = late.home.ledger, late.replica.chains
    mesh.until(lambda: carries.height(ledger) == asker.height)
    mesh.give(late, NEW)
    assert late.home is not None
    assert late.home.engine is not None
    assert _rules(late) == newest
    mesh.until(
        lambda: asker.replica is not None and not asker.replica.ledgers.rule_upgrades.behind()
    )
    mesh.simulation.check_everywhere()


@pytest.mark.lengthy
@both
def test_a_seat_that_went_back_by_its_backup_votes_again_when_updated(engine) -> None:
    """The ledger refuses the vote keys that it published before it knew of the newer rules."""
    mesh = Mesh(4, engine)
    first, last = _rules(mesh.seats[0]), mesh.seats[-1]
    mesh.round()
    backup = last.disk.image()
    for node in mesh.seats:
        mesh.give(node, NEW)
    mesh.until(lambda: all(_rules(each) != first for each in mesh.seats))
    mesh.round()
    last.registry = OLD
    restore(mesh, last, backup)
    mesh.until(lambda: last.home.halted == OTHER_RULES)
    mesh.simulation.run_for(5_000)
    mesh.give(last, NEW)
    mesh.until(lambda: not last.replica.identity.muted and last.home.engine is not None)
    mesh.round()


@pytest.mark.lengthy
@both
@pytest.mark.parametrize("ending", ["updated", "updated first", "silent", "overruled"])
def test_new_rules_wait_for_a_follower_that_was_heard_lately(engine, ending, monkeypatch) -> None:
    """Also for one that has never written, and is switched off while the seats are updated."""
    monkeypatch.setattr(followers, "LATELY_MS", 400_000)
    mesh = Mesh(2, engine)
    simulation, first = mesh.simulation, _rules(mesh.seats[0])
    follower = simulation.add_node("follower", policy=MeshPolicy(auto=True, size=2, engine=engine))
    mesh.until(lambda: follower.home is not None)
    simulation.run_for(5_000)

    def update(*nodes: SimNode) -> None:
        for node in nodes:
            simulation.crash(node)
            node.registry = NEW
            simulation.start(node)
            simulation.run_for(5_000)

    if ending == "updated first":
        update(follower)
    simulation.crash(follower)
    update(*mesh.seats)
    upgrades = mesh.seats[0].replica.ledgers.rule_upgrades
    if ending != "updated first":
        simulation.run_for(150_000)
        assert (_rules(mesh.seats[0]), upgrades.awaited()) == (first, [follower.key])
    if ending == "updated":
        follower.registry = NEW
        simulation.start(follower)
    elif ending == "silent":
        simulation.run_for(300_000)
    elif ending == "overruled":
        word = MeshRules(epoch=mesh.seats[0].home.epoch.number, rules=upgrades.newer()[0])
        simulation.submit(mesh.seats[0], Draft(body=word))
    assert simulation.run_until(lambda: _rules(mesh.seats[0]) != first, 20_000)
    assert not simulation.oracle.violations


def test_too_few_updated_seats_change_nothing() -> None:
    """A quorum that could not judge by the new rules would stop the ledger."""
    mesh = Mesh(4, "bft")
    for node in mesh.seats[:2]:
        mesh.give(node, NEW)
    first = _rules(mesh.seats[0])
    assert mesh.seats[0].replica is not None
    newest = mesh.seats[0].replica.ledgers.rule_upgrades.newer()[0]
    mesh.simulation.submit(mesh.seats[0], Draft(body=MeshRules(epoch=0, rules=newest)))
    mesh.round()
    assert all(_rules(each) == first for each in mesh.seats)


def test_a_device_with_an_expired_credential_updates_without_filling_the_ledger() -> None:
    """Its word that it knows newer rules is refused; it does not say it again at every block."""
    mesh = Mesh(4, "bft")
    for node in mesh.seats:
        mesh.simulation.jump_clock(node, 11 * 365 * 86_400_000)
    mesh.round()
    mesh.give(mesh.seats[0], NEW)
    before = mesh.seats[0].height
    mesh.simulation.run_for(3_000)
    assert mesh.seats[0].height <= before + 1


def test_programs_of_two_versions_found_a_mesh_together() -> None:
    """Who offers rules that a neighbour does not know offers older ones next, until all know."""
    simulation = Simulation(2)
    policy = MeshPolicy(auto=True, size=3, quiet_ms=1_000)
    nodes = []
    for number in range(3):
        node = simulation.add_node(f"clinic-{number}", policy=policy)
        nodes.append(node)
    for node in nodes[:2]:
        simulation.crash(node)
        node.registry = NEW
        simulation.start(node)
    assert simulation.run_until(lambda: all(node.home for node in nodes), 600_000)
    assert len({node.home.ledger for node in nodes if node.home}) == 1
    first = _rules(nodes[0])
    simulation.crash(nodes[2])
    nodes[2].registry = NEW
    simulation.start(nodes[2])  # the others were never started anew since the founding
    assert simulation.run_until(lambda: all(_rules(node) != first for node in nodes), LIMIT_MS)
