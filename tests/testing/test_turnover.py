"""Changes of who decides: each kind takes effect, and none is asked for that would end the mesh."""

from __future__ import annotations

from typing import Literal

import pytest

from p2pmed.mesh.membership import member
from p2pmed.mesh.seats import validator_keys
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.faults import Mischief
from p2pmed.testing.simulation import SimNode
from p2pmed.testing.turnover import CHANGES, Turnover
from p2pmed.testing.village import Village

Engine = Literal["bft", "raft"]
both = pytest.mark.parametrize("engine", ["bft", "raft"])


class Calm:
    """A village in which nothing happens but what is asked for."""

    def __init__(self, engine: Engine) -> None:
        self.village = Village(1, engine=engine)
        assert self.village.form()
        simulation, nodes = self.village.simulation, self.village.nodes
        self.mischief = Mischief(simulation, nodes, seeded_random(1, "calm"), apart=CHANGES)
        assert simulation.run_until_settled(30_000)

    def change(self, kind: str, number: int = 0) -> None:
        self.mischief.strike(kind, seeded_random(number, kind))
        self.village.simulation.run_for(15_000)
        assert self.village.simulation.run_until_settled(30_000)
        assert not self.village.simulation.oracle.violations

    def seats(self) -> list[bytes]:
        home = self.village.nodes[0].home
        assert home is not None
        return validator_keys(home.epoch)

    def knows_revoked(self, device: SimNode) -> bool:
        home = self.village.nodes[0].home
        assert home is not None
        known = member(home.chain.state, device.key)
        return known is not None and known.revoked


@both
def test_a_newcomer_is_seated_and_revoked(engine: Engine) -> None:
    """It follows, consents and votes within a quarter of a minute; a clinic ends it."""
    calm = Calm(engine)
    newcomer = calm.village.simulation.add_node("newcomer", roles=("device",))
    calm.mischief.join(newcomer)
    calm.village.simulation.run_for(3_000)
    calm.change("seat given")
    assert newcomer.key in calm.seats()
    calm.change("device revoked")
    assert calm.knows_revoked(newcomer)
    assert not calm.knows_revoked(calm.village.nodes[0])


@both
@pytest.mark.parametrize("kind", ["seat taken", "seat given back"])
def test_a_seat_ends(engine: Engine, kind: str) -> None:
    """One is fewer, and the others go on."""
    calm = Calm(engine)
    calm.change(kind)
    assert len(calm.seats()) == 4


@pytest.mark.lengthy
@both
def test_an_election_changes_the_seats(engine: Engine) -> None:
    """Ballots are written and counted."""
    calm = Calm(engine)
    sizes = set()
    for number in range(5):
        calm.change("election", number)
        sizes.add(len(calm.seats()))
    assert min(sizes) < 5


def test_no_seat_is_taken_that_the_mesh_needs() -> None:
    """Of four seats one may lie: the other three are a quorum, and two of them would be none."""
    calm = Calm("bft")
    village = calm.village
    village.simulation.suspects.add(village.nodes[0].key)
    calm.mischief.liar = village.nodes[0]
    for number in range(3):
        calm.change("seat taken", number)
        calm.change("seat given back", number)
    assert len(calm.seats()) >= 4 or village.nodes[0].key not in calm.seats()


def test_most_seeds_change_their_seats() -> None:
    """And some do not: the founders' mesh is worth simulating, too."""
    changing = [seed for seed in range(200) if not Turnover(seed).quiet]
    assert 110 < len(changing) < 150
