"""``p2pmed.replica.ordering.catch_up``: a node that joins a ledger long after carrying it."""

from __future__ import annotations

import pytest

from p2pmed.engine import Instant
from p2pmed.medical import Recall
from p2pmed.replica import events
from p2pmed.replica.events import Draft, NodeEffect, NodeEvent
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.replica.ordering import local_ledger as home_ledger
from p2pmed.testing.simulation import Simulation


def test_a_long_past_is_executed_a_part_at_a_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """No commit holds more than its share of the blocks that were carried, and all are applied."""
    monkeypatch.setattr(home_ledger, "ENTRIES_A_STEP", 8)
    simulation = Simulation(1)
    clinic = simulation.add_node("clinic", policy=MeshPolicy(follow=False))
    late = simulation.add_node("late", policy=MeshPolicy(follow=False))
    simulation.found(clinic, [clinic])
    assert simulation.run_until(lambda: clinic.home is not None, 30_000)
    for lot in range(24):
        recall = Recall(gtin="09506000134352", lot=str(lot), reason="contamination")
        simulation.submit(clinic, Draft(body=recall))
        simulation.run_for(100)
    simulation.run_for(5_000)
    assert clinic.home is not None
    assert late.replica is not None
    assert late.replica.chains.height(clinic.home.ledger) == clinic.height > 20

    told: list[int] = []
    step = late.replica.step

    def counted(event: NodeEvent, now: Instant) -> list[NodeEffect]:
        effects = step(event, now)
        notices = [each.notice for each in effects if isinstance(each, events.Notify)]
        told.append(sum(isinstance(notice, events.BlockFinalized) for notice in notices))
        return effects

    monkeypatch.setattr(late.replica, "step", counted)
    ledger = clinic.home.ledger
    simulation.command(late, lambda request: events.FollowLedger(request, ledger))
    assert simulation.run_until(lambda: late.height == clinic.height, 5_000)
    assert 0 < max(told) <= 8
