"""A device that is far behind begins with a snapshot, whatever goes wrong meanwhile."""

from __future__ import annotations

from typing import Literal

import pytest

from p2pmed.engine import Instant
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.block_order import check_ordering, first_seq, ordering_of
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.replica import events
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.ordering.local_ledger import LocalLedger
from p2pmed.replica.transfer.snapshot_server import OutlineAsk
from p2pmed.replica.transfer.state_parts import Forked, Gathering
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.defect_patches import sown
from p2pmed.testing.node_defects import plant
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.village import Village
from p2pmed.testing.workload import Workload
from p2pmed.world import Space

Engine = Literal["bft", "raft"]
both = pytest.mark.parametrize("engine", ["bft", "raft"])


class Absence:
    """A village, and an observer who was away while ``writes`` things happened."""

    def __init__(self, engine: Engine, writes: int = 60) -> None:
        self.village = Village(1, engine=engine, blocks_behind=8)
        self.simulation = self.village.simulation
        self.simulation.suspects.clear()
        assert self.village.form()
        self.away = self.simulation.add_node("away", roles=("insurer",))
        assert self.simulation.run_until(lambda: self.away.home is not None, 30_000)
        self.simulation.run_for(100)
        self.simulation.crash(self.away)
        self.write(writes)

    def write(self, writes: int) -> None:
        for _ in range(writes):
            self.village.workload.write()
            self.simulation.run_for(150)

    def settle(self) -> None:
        assert self.simulation.run_until_settled(60_000)
        self.simulation.check_everywhere()
        assert not self.simulation.oracle.violations


def snapshots(node: SimNode) -> list[int]:
    """The heights at which the state was taken over instead of executed."""
    return [each.height for each in node.notices if isinstance(each, events.SnapshotPlaced)]


@pytest.mark.lengthy
@both
def test_who_was_away_for_long_begins_with_a_snapshot(engine: Engine) -> None:
    """It has the others' state without executing their past, and goes on with them."""
    story = Absence(engine)
    story.simulation.start(story.away)
    story.settle()
    assert snapshots(story.away)
    story.write(10)
    story.settle()
    assert story.away.height == story.village.nodes[0].height


@pytest.mark.lengthy
@both
def test_power_cuts_while_it_joins_change_nothing(engine: Engine) -> None:
    """What was fetched is kept, what was half in place is put in place: the end is the same."""
    story = Absence(engine)
    simulation = story.simulation
    for wait_ms in (1_010, 1_030, 1_045, 1_060, 1_080, 1_100):
        simulation.start(story.away)
        simulation.run_for(wait_ms)
        simulation.crash(story.away)
        story.village.workload.write()
    simulation.start(story.away)
    story.settle()
    assert snapshots(story.away)


def test_a_state_that_was_taken_over_is_judged_by_the_last_block_executed_on_it() -> None:
    """The next blocks may be in the commit that ends a snapshot; a false row is found all the same.

    That is so where other things are flushed with its last part, and the node goes on at once.
    """
    simulation = Simulation(seed=1)
    node = simulation.add_node("hospital", policy=MeshPolicy(follow=False))
    simulation.found(node, [], engine="raft")
    assert simulation.run_until(lambda: node.home is not None, 5_000)
    workload = Workload(simulation, [node], seeded_random(1, "workload"))
    for _ in range(3):
        workload.write_at(node)
        simulation.run_for(1_000)
    assert node.home is not None
    assert node.height > 1
    simulation._check_snapshot(node, node.home.ledger, 1)
    assert not simulation.oracle.violations
    node.disk.stage(Space.STATE, node.home.ledger + b"false", b"row")
    node.disk.commit()
    simulation._check_snapshot(node, node.home.ledger, 1)
    assert [violation.promise for violation in simulation.oracle.violations] == ["final is true"]


@pytest.mark.lengthy
def test_a_snapshot_of_the_old_ledger_is_not_put_into_its_successor() -> None:
    """Who moved on while it joined forgets what it fetched, also if the old seats come back."""
    story = Absence("bft")
    simulation, away = story.simulation, story.away
    other = simulation.add_node("other", policy=MeshPolicy(follow=False))
    simulation.found(other, [other])
    assert simulation.run_until(lambda: other.home is not None, 30_000)
    simulation.start(away)
    assert away.replica is not None
    snapshots_of = away.replica.snapshots
    assert simulation.run_until(lambda: snapshots_of.joining is not None, 10_000)
    assert other.home is not None
    away.replica.ledgers.live_in(other.home.founding)
    simulation.run_for(10_000)
    assert snapshots_of.joining is None
    assert not snapshots(away)


def test_who_cannot_begin_with_a_snapshot_does_not_try_at_every_ping(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A log forked, and the other branch is here: until blocks bring it on, its line stays free."""
    tries: list[int] = []

    def forked(*_: object) -> bool:
        tries.append(1)
        raise Forked

    monkeypatch.setattr(Gathering, "_lay", forked)
    story = Absence("bft", writes=20)
    monkeypatch.setattr(LocalLedger, "advance", lambda *_: None)  # what they order is slow to come
    story.simulation.start(story.away)
    story.simulation.run_for(10_000)
    assert len(tries) == 1


def test_who_is_told_of_older_states_alone_executes_the_blocks() -> None:
    """Everybody holds one for somebody else, and this device had executed as much itself."""
    story = Absence("raft", writes=2)
    simulation, away = story.simulation, story.away
    simulation.start(away)
    story.settle()
    for node in story.village.nodes:
        assert node.home is not None
        assert node.replica is not None
        ask = OutlineAsk(ledger=node.home.ledger, height=0, start=b"")
        node.replica.snapshots.serve(StepEffects(Instant(simulation.now)), away.key, ask)
    simulation.crash(away)
    story.write(20)
    simulation.start(away)
    story.settle()
    assert not snapshots(away)


KEEP = {"record.add": 1, "drug.commission": 1, "drug.dispense": 1, "drug.ship": 1}
"""Days, by type."""


def prune(story: Absence, node: SimNode, *, dry: bool = False) -> events.Reply:
    """Let ``node`` let go of what is old, and wait for its word."""
    simulation = story.simulation
    request = simulation.command(node, lambda number: events.Prune(number, KEEP, 2, dry))
    assert simulation.run_until(lambda: request in simulation.replies, 30_000)
    return simulation.replies[request]


def holders(story: Absence, entry_id: bytes) -> list[SimNode]:
    nodes = [node for node in story.simulation.nodes if node.replica is not None]
    return [node for node in nodes if node.replica and node.replica.logs.find(entry_id)]


def assert_provable(node: SimNode) -> None:
    """Every block's ids and verdicts are known, and are those under its roots."""
    assert node.home is not None
    assert node.replica is not None
    chain, disk, logs = node.home.chain, node.disk, node.replica.logs
    for height in range(1, chain.height + 1):
        stored = chain.block_at(height)
        assert stored is not None
        body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
        ordering = ordering_of(disk, logs, chain.ledger, height, body)
        assert ordering is not None
        starts = [first_seq(disk, chain.ledger, tip) for tip in body.tips]
        list(check_ordering(ordering, body, starts))


@both
@pytest.mark.promise("threats.md", "a record that is called pruned")
def test_old_entries_are_let_go_of_and_a_late_comer_still_gets_all(engine: Engine) -> None:
    """Two seats keep each; nobody alone has all, and a late node begins with a snapshot."""
    story = Absence(engine, writes=40)
    simulation = story.simulation
    for node in simulation.nodes:
        simulation.jump_clock(node, 3 * 86_400_000)
    simulation.run_for(2_000)  # their pings confirm the leap
    story.write(10)
    assert simulation.run_until_settled(30_000)
    allowed = prune(story, story.village.nodes[0], dry=True)
    replies = [prune(story, node) for node in story.village.nodes]
    assert 0 < replies[0].count == allowed.count
    assert replies[0].size > 200 * replies[0].count
    kept = [
        len(holders(story, entry_id))
        for ids in simulation.oracle.acknowledged.values()
        for entry_id in ids
    ]
    assert min(kept) == 2
    for node in story.village.nodes:
        assert_provable(node)
    simulation.start(story.away)
    assert simulation.run_until_settled(60_000)
    assert snapshots(story.away)
    assert story.away.replica is not None
    gaps = story.away.replica.snapshots.gaps
    assert simulation.run_until(lambda: not gaps.holes, 60_000)
    for ids in simulation.oracle.acknowledged.values():
        assert all(story.away.replica.logs.find(entry_id) for entry_id in ids)
    assert not simulation.oracle.violations


@pytest.mark.parametrize("name", ["torn snapshot given", "snapshot believed"])
@pytest.mark.slow
def test_a_defect_in_snapshots_is_found_by_the_general_checkers(name: str) -> None:
    """Blocks go on while the state is read; what comes of it breaks the promise that is named."""
    with sown(plant(name)):
        story = Absence("bft")
        story.simulation.start(story.away)
        for _ in range(200):
            story.village.workload.write()
            story.simulation.run_for(20)
        told = [violation.promise for violation in story.simulation.oracle.violations]
    assert plant(name).promise in told


@pytest.mark.lengthy
@both
def test_a_seat_that_was_away_keeps_its_votes_and_votes_again(engine: Engine) -> None:
    """Its state comes by snapshot, its memory of what it signed from its own disk."""
    village = Village(1, engine=engine, blocks_behind=8)
    simulation = village.simulation
    simulation.suspects.clear()
    assert village.form()
    for _ in range(10):
        village.workload.write()
        simulation.run_for(150)
    seat = village.nodes[2]
    simulation.crash(seat)
    for _ in range(40):
        village.workload.write()
        simulation.run_for(150)
    simulation.start(seat)
    assert simulation.run_until(lambda: bool(snapshots(seat)), 30_000)
    before = simulation.votes.cast.get(seat.name, 0)
    simulation.crash(village.nodes[0])  # with two away of five, every voice counts
    simulation.crash(village.nodes[1])
    for _ in range(10):
        village.workload.write()
        simulation.run_for(500)
    if engine == "raft":  # of five, three are a quorum; BFT needs four
        assert seat.height > snapshots(seat)[-1]
    simulation.start(village.nodes[0])
    simulation.start(village.nodes[1])
    assert simulation.run_until_settled(60_000)
    assert seat.home is not None
    assert seat.home.engine is not None
    if engine == "bft":
        assert simulation.votes.cast.get(seat.name, 0) > before
    simulation.check_everywhere()
    assert not simulation.oracle.violations


@pytest.mark.promise("threats.md", "a record that is called pruned")
def test_who_lives_in_another_ledger_gets_what_its_only_neighbour_let_go_of() -> None:
    """A van meets one clinic again and again; that one gets the entries back from their keepers."""
    story = Absence("bft", writes=15)
    simulation, (first, *others) = story.simulation, story.village.nodes
    for node in simulation.nodes:
        simulation.jump_clock(node, 3 * 86_400_000)
    simulation.run_for(2_000)  # their pings confirm the leap
    story.write(5)
    assert simulation.run_until_settled(30_000)
    assert prune(story, first).count
    simulation.cut(others)
    van = simulation.add_node("van", policy=MeshPolicy(follow=False))
    assert van.replica is not None
    assert first.replica is not None
    logs, snapshots = first.replica.logs, first.replica.snapshots
    simulation.run_for(10_000)
    assert snapshots.gaps.holes
    simulation.cut([van])
    assert simulation.run_until(lambda: not snapshots.gaps.holes, 60_000)
    simulation.cut(others)
    whole = logs.frontier()
    assert simulation.run_until(
        lambda: van.replica is not None and van.replica.logs.frontier() == whole, 60_000
    )
