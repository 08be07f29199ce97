"""A seat whose rows rot right after it voted: repaired, it contradicts nothing and catches up."""

from __future__ import annotations

from typing import Literal

import pytest

from p2pmed.errors import CorruptRow
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock
from p2pmed.mesh.files import AttachmentAdd
from p2pmed.node.home.repair import repair
from p2pmed.replica import events
from p2pmed.replica.attachments.placement import AttachmentPolicy
from p2pmed.replica.identity import MUTED
from p2pmed.replica.membership.mesh_founding import MeshPolicy, Propose
from p2pmed.replica.ordering.ledgers import HOME
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.testing.village import Village
from p2pmed.testing.workload import Workload
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.world import Space

ROTS = ((0, Space.CONSENSUS), (1, Space.STATE), (0, Space.TIP), (2, Space.BLOCK))
"""Which device loses a row of what; the first one again when it votes with a key made since."""
SEED = 4
BODY = AttachmentAdd(file=b"f" * 32, size=1, copies=1)


def repaired(simulation: Simulation, node: SimNode, space: Space, ledger: bytes = b"") -> None:
    """Let the last row of ``space`` rot, and open the home as ``open_node`` does."""
    assert node.replica is None
    rows = node.disk.durable_scan(space, ledger)
    assert rows, f"{node.name} has nothing in {space.name}"
    node.disk.rot(space, rows[-1][0])
    for _ in repair(node.disk):
        node.disk.commit()
    node.disk.mend()
    node.identity = replace(node.identity, muted=True)
    for (name, ledger), _ in list(simulation.oracle.heights.items()):
        if name == node.name:  # it says again what it executes again
            simulation.oracle.heights[name, ledger] = 0


@pytest.mark.lengthy
@pytest.mark.parametrize("engine", ["bft", "raft"])
def test_a_repaired_seat_never_votes_twice(engine: Literal["bft", "raft"]) -> None:
    """Seats die just after they sent a vote, and forget it; no two votes exclude each other, the
    seats go on together, and end with equal ledgers.
    """
    village = Village(SEED, engine=engine, blocks_behind=1 << 20)
    simulation = village.simulation
    simulation.suspects.clear()
    assert village.form()
    for number, space in ROTS:
        seat = village.nodes[number]
        seat.dies = "after vote"
        for _ in range(40):
            village.workload.write()
            simulation.run_for(200)
            if not seat.up:
                break
        simulation.crash(seat)
        repaired(simulation, seat, space)
        simulation.start(seat)
        for _ in range(10):
            village.workload.write()
            simulation.run_for(300)
        assert simulation.run_until(lambda seat=seat: _votes(seat), 120_000), f"{seat.name} is mute"
    assert simulation.run_until_settled(120_000)
    simulation.check_everywhere()
    assert simulation.oracle.violations == []


def _votes(node: SimNode) -> bool:
    return node.replica is not None and not node.replica.identity.muted


def _block(raw: bytes) -> bytes:
    stored = codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX)
    return codec.encode(stored.block) + bytes([stored.certificate is not None])


class Van:
    """A village, and a device that carries its ledger and lives in none."""

    def __init__(self) -> None:
        self.simulation = Simulation(5, attachments=AttachmentPolicy())
        policy = MeshPolicy(auto=True, size=3)
        self.seats = [self.simulation.add_node(f"clinic-{n}", policy=policy) for n in range(3)]
        self.van = self.simulation.add_node("van", policy=MeshPolicy(follow=False))
        assert self.simulation.run_until(lambda: all(node.home for node in self.seats), 30_000)
        for _ in range(6):
            self.simulation.submit(self.seats[0], Draft(body=BODY))
            self.simulation.run_for(1_000)
        assert self.simulation.run_until_settled(30_000)
        assert self.seats[0].home is not None
        self.ledger = self.seats[0].home.ledger

    def rows(self) -> list[list[tuple[bytes, bytes]]]:
        """All that the van keeps of the ledger; nothing if a row cannot be read.

        Of certificates only whether there is one: another seat's may have other signers.
        """
        disk, end = self.van.disk, self.ledger + b"\xff" * 99
        spaces = (Space.LEDGER, Space.BLOCK, Space.TIP)
        try:
            ledger, blocks, tips = (
                disk.scan(space, self.ledger, end, limit=999) for space in spaces
            )
            return [ledger, [(key, _block(raw)) for key, raw in blocks], tips]
        except CorruptRow:
            return []
        finally:
            disk.read_failed = False  # it was a look from outside


@pytest.mark.promise("threats.md", "flipped bits, damaged files")
def test_rotten_blocks_of_a_ledger_that_is_carried_are_fetched_again() -> None:
    """An old one and the last one, while the van goes on; a county would lack them for ever."""
    story = Van()
    before = story.rows()
    for key, _ in (before[1][0], before[1][-1]):
        story.van.disk.rot(Space.BLOCK, key)
    assert story.rows() == []
    assert story.simulation.run_until(lambda: story.rows() == before, 600_000)
    assert story.van.up


def test_a_rotten_block_that_was_found_alone_is_fetched_from_the_first_peer() -> None:
    """A node finds it before it has a link; its next round of checks can be hours away."""
    story = Van()
    simulation, van, before = story.simulation, story.van, story.rows()
    simulation.crash(van)
    van.disk.rot(Space.BLOCK, before[1][0][0])
    simulation.cut([van], [each for each in simulation.nodes if each is not van])
    simulation.start(van)
    simulation.run_for(5_000)
    assert story.rows() == []
    simulation.mend()
    assert simulation.run_until(lambda: story.rows() == before, 20_000)


@pytest.mark.parametrize("space", [Space.LEDGER, Space.BLOCK, Space.TIP])
def test_a_carrier_whose_rows_rotted_while_it_was_off_has_them_again(space: Space) -> None:
    """It forgets what rotted when it opens, works it out, or asks for it; and keeps its voice."""
    story = Van()
    simulation, van, before = story.simulation, story.van, story.rows()
    simulation.crash(van)
    van.disk.rot(space, van.disk.durable_scan(space, story.ledger)[-1][0])
    for _ in repair(van.disk):
        van.disk.commit()
    van.disk.read_failed = False
    assert van.disk.get(Space.META, MUTED) is None
    simulation.start(van)
    assert simulation.run_until(lambda: story.rows() == before, 60_000)


def succeeded(engine: Literal["bft", "raft"]) -> tuple[Simulation, list[SimNode], Workload, bytes]:
    """Three of six seats, who live in a successor since the others are gone; and the old ledger."""
    simulation = Simulation(SEED, blocks_behind=1 << 20)
    policy = MeshPolicy(auto=True, size=6, engine=engine)
    seats = [
        simulation.add_node(f"clinic-{n}", roles=("clinic", "manufacturer"), policy=policy)
        for n in range(6)
    ]
    workload = Workload(simulation, seats, seeded_random(SEED, "workload"))
    assert simulation.run_until(lambda: all(node.home for node in seats), 60_000)
    for number in range(8):
        workload.write_at(seats[number % 6])
        simulation.run_for(200)
    assert simulation.run_until_settled(60_000)
    left, old = seats[:3], ledger_of(seats[0])
    for node in seats[3:]:
        simulation.crash(node)
    members = tuple(node.key for node in left[1:])
    word = Propose(
        members=members, engine=engine, liars=None, name="on", patience_ms=30_000, successor=True
    )
    simulation.command(left[0], lambda request: events.FoundMesh(request, word))
    simulation.run_for(2_000)
    for node in left[1:]:
        simulation.command(node, lambda request: events.AcceptOffer(request, left[0].key))
    assert simulation.run_until(lambda: all(ledger_of(node) != old for node in left), 60_000)
    return simulation, left, workload, old


def ledger_of(node: SimNode) -> bytes:
    """Where it lives."""
    assert node.home is not None
    return node.home.ledger


@pytest.mark.lengthy
@pytest.mark.parametrize("engine", ["bft", "raft"])
@pytest.mark.parametrize("lost", ["the successor", "both"])
def test_a_seat_of_a_successor_makes_its_state_again(
    engine: Literal["bft", "raft"], lost: str
) -> None:
    """It goes back to the old ledger's state, or makes that again from its blocks, and comes to the
    successor once more, where it votes and contradicts nothing that it had said.
    """
    simulation, left, workload, old = succeeded(engine)
    seat, new = left[1], ledger_of(left[0])
    seat.dies = "after vote"
    for number in range(40):
        workload.write_at(left[2])
        simulation.run_for(200)
        if not seat.up:
            break
        if number == 10:  # with Raft one votes when the leader is gone
            simulation.crash(left[0])
    assert not seat.up
    simulation.start(left[0])
    if lost == "both":
        seat.disk.rot(Space.STATE, seat.disk.durable_scan(Space.STATE, old)[-1][0])
    repaired(simulation, seat, Space.STATE, new)
    assert seat.disk.get(Space.META, HOME) == old
    simulation.oracle.homes[seat.name] = old
    simulation.start(seat)
    if lost == "both":
        assert (ledger_of(seat), seat.home and seat.home.seat) == (old, None)
    assert simulation.run_until(lambda: ledger_of(seat) == new, 60_000)
    for _ in range(10):
        workload.write_at(left[0])
        simulation.run_for(300)
    assert simulation.run_until(lambda: _votes(seat), 120_000), "it is mute"
    assert simulation.run_until_settled(120_000)
    simulation.check_everywhere()
    assert simulation.oracle.violations == []


@pytest.mark.lengthy
def test_a_seat_that_comes_back_to_a_successor_by_snapshot_votes_again() -> None:
    """Its records were pruned, so it cannot execute the old ledger; a Raft seat needs a new key."""
    simulation, left, workload, old = succeeded("raft")
    seat, new = left[1], ledger_of(left[0])
    for _ in range(4):
        workload.write_at(left[0])
        simulation.run_for(200)
    assert simulation.run_until_settled(60_000)
    assert seat.replica is not None
    for log_key in list(seat.replica.logs):
        for entry in list(seat.replica.logs.entries(log_key.key, 1, 99)):
            if entry.kind == "record.add":
                seat.replica.snapshots.gaps.prune(entry)
    seat.disk.commit()
    simulation.crash(seat)
    seat.disk.rot(Space.STATE, seat.disk.durable_scan(Space.STATE, old)[-1][0])
    repaired(simulation, seat, Space.STATE, new)
    simulation.oracle.homes[seat.name] = old
    simulation.oracle.acknowledged.pop(seat.name)
    simulation.start(seat)
    assert simulation.run_until(lambda: _votes(seat), 600_000), "it is mute"
    assert ledger_of(seat) == new
    assert any(isinstance(each, events.SnapshotPlaced) for each in seat.notices)
    assert simulation.oracle.violations == []
