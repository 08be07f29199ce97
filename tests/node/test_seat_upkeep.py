"""What a mesh does about its seats by itself, on whole nodes."""

from __future__ import annotations

from typing import Literal

import pytest

from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.simulation import SimNode, Simulation

both = pytest.mark.parametrize("engine", ["bft", "raft"])
LIMIT_MS = 60_000


class Village:
    """Clinics with seats, and a county's device that meets them."""

    def __init__(self, seats: int, engine: Literal["bft", "raft"]) -> None:
        self.simulation = Simulation(3)
        policy = MeshPolicy(auto=True, size=seats, engine=engine)
        self.clinics = [
            self.simulation.add_node(f"clinic-{n}", policy=policy) for n in range(seats)
        ]
        self.until(lambda: all(node.home for node in self.clinics))
        self.county = self.simulation.add_node("county", roles=("county",), place="county")
        self.simulation.run_for(3_000)

    def until(self, done: object) -> None:
        assert self.simulation.run_until(done, LIMIT_MS)  # type: ignore[arg-type]

    def by_seat(self) -> list[SimNode]:
        """The clinics in the order of their seats."""
        return sorted(self.clinics, key=lambda node: node.key)

    def revoke(self, *nodes: SimNode) -> None:
        drafts = [
            Draft(
                body=Revocation(
                    subject=node.key,
                    serial=EVERY_SERIAL,
                    reason=RevocationReason.KEY_COMPROMISED,
                    text="",
                )
            )
            for node in nodes
        ]
        self.simulation.submit(self.county, *drafts)

    def seated(self, node: SimNode) -> list[bytes]:
        assert node.home is not None
        return [validator.node for validator in node.home.epoch.validators]

    def changes(self, node: SimNode) -> list[str]:
        """What became of the changes that ``node`` saw ordered."""
        return [
            verdict.code
            for notice in node.notices
            if isinstance(notice, events.BlockFinalized)
            for entry, verdict in zip(notice.entries, notice.verdicts, strict=True)
            if entry.kind == "mesh.change"
        ]


@both
def test_a_revoked_device_gives_its_seat_up_and_an_absence_stops_nobody(
    engine: Literal["bft", "raft"],
) -> None:
    """Of four one is stolen: the others take its seat by one word, and two go on deciding."""
    village = Village(4, engine)
    stolen, *rest = village.by_seat()
    village.revoke(stolen)
    village.until(lambda: all(stolen.key not in village.seated(node) for node in rest))
    village.simulation.run_for(20_000)
    assert village.changes(rest[0]) == ["applied"], "said once, by one of them"
    quiet = rest[0].height
    village.simulation.run_for(60_000)
    assert rest[0].height == quiet, "and then they rest"
    village.simulation.crash(rest[-1])
    before = rest[0].height
    recall = Recall(gtin="09506000134352", lot="L", reason="glass")
    village.simulation.submit(rest[0], Draft(body=recall))
    village.until(lambda: rest[0].height > before)


def test_the_next_seat_speaks_where_the_first_cannot() -> None:
    """The first in sight has a log that takes nothing more; another says it a while later."""
    village = Village(5, "bft")
    stolen, dumb, *rest = village.by_seat()
    assert dumb.replica is not None
    dumb.replica.ledgers.validators._tending._write = lambda turn, drafts: None
    village.revoke(stolen)
    village.until(lambda: all(stolen.key not in village.seated(node) for node in rest))
    village.simulation.run_for(20_000)
    assert village.changes(rest[0]) == ["applied"]


def test_raft_takes_one_revoked_seat_after_the_other() -> None:
    """Two of five are stolen at once: two epochs follow."""
    village = Village(5, "raft")
    first, second, *rest = village.by_seat()
    village.revoke(first, second)
    village.until(lambda: village.seated(rest[0]) == [node.key for node in rest])
    village.simulation.run_for(20_000)
    assert village.changes(rest[0]) == ["applied", "applied"]
    assert rest[0].home is not None
    assert rest[0].home.epoch.number == 2
