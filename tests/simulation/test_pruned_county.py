"""A county that let go of a village's records before it had the blocks that order them."""

from __future__ import annotations

from p2pmed.mesh.county import anchored_height
from p2pmed.replica import events
from p2pmed.replica.membership.mesh_founding import MeshPolicy
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.simulation import Simulation
from p2pmed.testing.workload import Workload


def test_a_county_gets_back_what_a_villages_blocks_order() -> None:
    """A van brought the records, and they were old when the blocks came. While nobody in reach has
    them either, the county says what it waits for; who has them gives them back, and the village
    is executed to its end.
    """
    simulation = Simulation(3)
    policy = MeshPolicy(auto=True, size=2, engine="raft")
    clinics = [simulation.add_node(f"clinic-{n}", policy=policy) for n in range(2)]
    assert simulation.run_until(lambda: all(node.home for node in clinics), 30_000)
    hospital = simulation.add_node("hospital", roles=("hospital",), policy=MeshPolicy(follow=False))
    simulation.separate(clinics, [hospital])
    simulation.run_for(2_000)
    simulation.found(hospital, [], engine="raft", name="county")
    assert simulation.run_until(lambda: hospital.home is not None, 5_000)
    work = Workload(simulation, clinics, seeded_random(3, "workload"))
    work._register(clinics[0])
    simulation.run_for(1_000)
    for _ in range(5):
        work._record(clinics[0])
        simulation.run_for(500)
    writer, county = clinics[0].replica, hospital.replica
    assert clinics[0].home is not None
    assert writer is not None
    assert county is not None
    log = tuple(writer.logs.read(writer.own_log, 0, 99, bytes_max=1 << 20))
    simulation.command(hospital, lambda request: events.ImportEntries(request, log))
    simulation.run_for(10_000)
    for replica in (county, clinics[1].replica):
        assert replica is not None
        for entry in list(replica.logs.entries(writer.own_log, 0, 99)):
            if entry.kind == "record.add":
                replica.snapshots.gaps.prune(entry)
    village, height = clinics[0].home.ledger, clinics[0].height
    simulation.crash(clinics[0])
    simulation.separate()

    def executed() -> int:
        assert hospital.home is not None
        return anchored_height(hospital.home.chain.state, village)

    simulation.run_for(60_000)
    (row,) = county.anchoring.village_progress()
    assert (row["executed"], row["height"], row["lacks"]) == (executed(), height, 1)
    assert executed() < height
    simulation.start(clinics[0])
    assert simulation.run_until(lambda: executed() >= height, 60_000)
    assert not simulation.oracle.violations
