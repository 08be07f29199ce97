"""A ledger's time follows the clocks of its seats, whoever does the writing."""

from __future__ import annotations

import pytest

from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.hlc import hlc_ms
from p2pmed.limits import HLC_AHEAD_MS_MAX
from p2pmed.medical import Recall
from p2pmed.mesh.posts import Post
from p2pmed.replica import events
from p2pmed.replica.membership import validators
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing import SimNode, Simulation
from p2pmed.testing.homes import ACCEPTS

DAY_MS = 86_400_000
RECALL = Recall(gtin="09506000134352", lot="L1", reason="contamination")


def test_time_goes_on_where_one_device_does_all_the_writing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Two of three seats write nothing for three weeks, and packs expire all the same."""
    monkeypatch.setattr(validators, "CLOCK_MS", 1_000)  # else three weeks of pings
    simulation = Simulation(3)
    policy = MeshPolicy(auto=True, size=3, engine="raft")
    nodes = [simulation.add_node(f"clinic-{n}", policy=policy) for n in range(3)]
    assert simulation.run_until(lambda: all(node.home for node in nodes), 30_000)
    simulation.run_for(2_000)
    for _ in range(7):
        for node in nodes:
            simulation.jump_clock(node, 3 * DAY_MS)
        simulation.run_for(2_000)
        simulation.submit(nodes[0], Draft(body=RECALL))
        simulation.run_for(1_000)
    home = nodes[0].home
    assert home is not None
    assert nodes[0].clock.wall_ms() - home.chain.time_ms < HLC_AHEAD_MS_MAX


@pytest.mark.promise("threats.md", "clocks at 1970 or 2090")
def test_a_clock_that_was_set_right_dates_what_comes_next() -> None:
    """A laptop wrote in 2090; corrected, and among others, it writes in the present again."""
    simulation = Simulation(4)
    wrong, other = (simulation.add_node(f"clinic-{n}") for n in range(2))

    def written() -> int:
        request = simulation.submit(wrong, Draft(body=RECALL))
        assert simulation.run_until(lambda: request in simulation.replies, 5_000)
        (entry,) = simulation.replies[request].entries
        return hlc_ms(entry.envelope.hlc) - other.clock.wall_ms()

    simulation.run_for(2_000)
    simulation.jump_clock(wrong, 20_000 * DAY_MS)
    assert written() < HLC_AHEAD_MS_MAX  # until somebody confirms the wrong date
    simulation.command(wrong, events.ConfirmClock)
    assert written() > 19_999 * DAY_MS
    simulation.jump_clock(wrong, -20_000 * DAY_MS)
    simulation.crash(wrong)
    simulation.start(wrong)
    simulation.run_for(3_000)
    assert written() < HLC_AHEAD_MS_MAX


def _mesh(engine: str) -> tuple[Simulation, list[SimNode]]:
    simulation = Simulation(5, medicine=False)
    nodes = [simulation.add_node(f"n{n}", roles=("device",), policy=ACCEPTS) for n in range(4)]
    simulation.run_for(3_000)
    simulation.found(nodes[0], nodes, engine=engine)
    assert simulation.run_until(lambda: all(node.home for node in nodes), 30_000)
    simulation.run_for(2_000)
    return simulation, nodes


def _time_of_a_call(simulation: Simulation, node: SimNode) -> int:
    """How far the time of a new transaction's block is ahead of its author's clock."""
    request, called = simulation.submit(node, Draft(body=Post("t", b""))), node.clock.wall_ms()
    assert simulation.run_until(lambda: request in simulation.replies, 5_000)
    (entry,) = simulation.replies[request].entries
    chain = node.home.chain
    assert simulation.run_until(lambda: chain.height_of(entry) is not None, 120_000)
    block = chain.block_at(chain.height_of(entry)).block
    return decode_block_body(block.content, limit=1 << 20).summary.time - called


@pytest.mark.parametrize("engine", ["bft", "raft"])
def test_the_first_block_after_a_rest_has_the_present_time(engine: str) -> None:
    """Whichever seat calls, after a minute's rest or thirty hours', also with a seat away."""
    simulation, nodes = _mesh(engine)
    for turn, caller in enumerate([*nodes, *nodes[:3]]):
        if turn == 4:
            simulation.crash(nodes.pop())
        for node in nodes:
            simulation.jump_clock(node, 30 * 3_600_000 if turn % 2 else 60_000)
        simulation.run_for(6_000)
        assert -1_000 < _time_of_a_call(simulation, caller) < 5_000


@pytest.mark.promise("threats.md", "an invalid block with a valid certificate")
def test_a_bft_proposer_cannot_move_time_beyond_the_voters_clocks() -> None:
    """One seat's clock is a day ahead, and it claims that for all. The ledger goes on without."""
    simulation, nodes = _mesh("bft")
    simulation.jump_clock(nodes[3], DAY_MS)
    nodes[3].home.proposing._present = lambda view: nodes[3].clock.wall_ms()
    for _ in range(6):
        assert _time_of_a_call(simulation, nodes[0]) < 120_000
