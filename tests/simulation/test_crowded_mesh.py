"""Fifteen members and thirteen seats: who is gone for good is replaced without anybody's word."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import Literal

import pytest

from p2pmed.ledger.drafts import Draft
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.mesh.elections import PERIOD_MS, MeshBallot, period_of
from p2pmed.mesh.seat_changes import MeshJoin
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.simulation import SimNode, Simulation

SEATS = 13
LIMIT_MS = 120_000


class Crowd:
    """A mesh with a seat for each founder, and two members that wait for one."""

    def __init__(self, engine: Literal["bft", "raft"]) -> None:
        self.simulation = Simulation(1)
        policy = MeshPolicy(auto=True, size=SEATS, engine=engine)
        self.founders = [
            self.simulation.add_node(f"clinic-{n}", policy=policy) for n in range(SEATS)
        ]
        self.until(lambda: all(node.home for node in self.founders))
        self.waiting = [self.simulation.add_node(f"late-{n}") for n in range(2)]
        self.until(lambda: all(node.home for node in self.waiting))
        assert self.simulation.run_until_settled(LIMIT_MS)
        for node in self.waiting:
            assert node.home is not None
            chain = node.home.chain
            word = MeshJoin(height=chain.height, digest=chain.head_digest)
            self.simulation.submit(node, Draft(body=word))

    def until(self, done: Callable[[], bool]) -> None:
        assert self.simulation.run_until(done, LIMIT_MS)

    def seats(self, node: SimNode) -> set[bytes]:
        assert node.home is not None
        return {validator.node for validator in node.home.epoch.validators}

    def period(self, node: SimNode) -> int:
        assert node.home is not None
        return period_of(node.home.chain.time_ms)

    def live_on(self, present: list[SimNode]) -> None:
        """Thirty days later somebody writes at each device, until the ledger knows the month."""
        first = present[0]
        month = self.period(first) + 1
        for node in present:
            self.simulation.jump_clock(node, PERIOD_MS)
        self.simulation.run_for(2_000)  # their pings confirm the leap
        for number, node in enumerate(present):
            if self.period(first) == month:
                return
            body = Recall(gtin="09506000134352", lot=f"{month}-{number}", reason="glass")
            self.simulation.submit(node, Draft(body=body))
            self.simulation.run_for(300)

    def vote_alone(self, node: SimNode, others: list[SimNode]) -> None:
        """Somebody votes by hand just after the month began, with the others out of reach."""
        self.until(lambda: self.period(node) == self.period(others[0]))
        self.simulation.separate([node], others)
        wish = tuple(sorted(each.key for each in self.founders))
        self.simulation.submit(node, Draft(body=MeshBallot(epoch=0, approve=wish)))
        self.simulation.run_for(3_000)
        self.simulation.separate()

    def said(self, node: SimNode) -> Counter[tuple[str, str]]:
        """What the mesh decided of its seats, by kind and verdict."""
        return Counter(
            (entry.kind, verdict.code)
            for notice in node.notices
            if isinstance(notice, events.BlockFinalized)
            for entry, verdict in zip(notice.entries, notice.verdicts, strict=True)
            if entry.kind in ("mesh.ballot", "mesh.elect")
        )


@pytest.mark.lengthy
@pytest.mark.parametrize(("engine", "counts"), [("bft", 1), ("raft", 4)])
def test_a_mesh_elects_others_in_the_place_of_who_is_gone_for_good(
    engine: Literal["bft", "raft"], counts: int
) -> None:
    """Two seats fall silent: after a month without them the members that waited have theirs."""
    crowd = Crowd(engine)
    gone, present = crowd.founders[:2], [*crowd.founders[2:], *crowd.waiting]
    first = present[0]
    crowd.simulation.run_for(4_000)
    assert crowd.said(first) == {("mesh.ballot", "applied"): SEATS + 2}
    for node in gone:
        crowd.simulation.crash(node)
    crowd.live_on(present)
    crowd.vote_alone(present[-1], present[:-1])
    crowd.simulation.run_for(4_000)
    assert crowd.said(first) == {("mesh.ballot", "applied"): 2 * SEATS + 2}
    assert crowd.seats(first) == {node.key for node in crowd.founders}, "a month away is no loss"
    crowd.live_on(present)
    crowd.until(lambda: crowd.seats(first) == {node.key for node in present})
    crowd.simulation.run_for(5_000)
    said = crowd.said(first)
    elections = said.pop(("mesh.elect", "applied"))
    assert counts <= elections <= counts + 1, "Raft moves one seat at a time; a ballot may be late"
    assert said == {("mesh.ballot", "applied"): 3 * SEATS + 2}, (
        "a ballot each a month, by hand or not"
    )
    assert not crowd.simulation.oracle.violations
