"""A ledger's time follows the clocks of its seats, whoever does the writing."""

from __future__ import annotations

import pytest

from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.hlc import hlc_ms
from p2pmed.limits import HLC_AHEAD_MS_MAX
from p2pmed.medical import Recall
from p2pmed.node.core import events, seating
from p2pmed.sync.founding import MeshPolicy
from p2pmed.testing.simulation import Simulation

DAY_MS = 86_400_000
RECALL = Recall(gtin="09506000134352", lot="L1", reason="contamination")


def test_time_goes_on_where_one_device_does_all_the_writing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Two of three seats write nothing for three weeks, and packs expire all the same."""
    monkeypatch.setattr(seating, "CLOCK_MS", 1_000)  # else three weeks of pings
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
