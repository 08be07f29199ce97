"""A lone transaction is proposed early, and entry and vote share a commit: counted, not timed."""

from __future__ import annotations

import pytest
from lone import FLUSH_MS, Mesh

from p2pmed.replica.effects import COMMIT_WAIT_MS
from p2pmed.replica.ordering.proposals import EARLY_ENTRIES_MAX
from p2pmed.testing.defect_patches import InjectedDefect, sown
from p2pmed.testing.node_defects import plant
from p2pmed.world import Space


def test_bft_needs_four_commits_in_a_row_and_five_for_a_backlog() -> None:
    """Entry, entry with N, F, block; and nobody is sent a certificate that it makes itself."""
    mesh = Mesh("bft", 4)
    author = mesh.followers[0]
    cost = mesh.lone(author)
    assert cost.in_a_row == (4, 4)
    assert cost.commits == [4 if node is author else 3 for node in mesh.seats]
    assert (cost.messages["Vote"], cost.messages["Certificates"]) == (24, 0)
    assert mesh.lone(mesh.leader).in_a_row == (4, 3)
    assert mesh.lone(mesh.followers[0], EARLY_ENTRIES_MAX + 1).in_a_row[0] == 5


def test_raft_needs_three_commits_and_two_messages_in_a_row() -> None:
    """Entry, entry with log entry, block, whoever writes."""
    mesh = Mesh("raft", 3)
    for author in (mesh.leader, mesh.followers[0]):
        cost = mesh.lone(author)
        assert cost.in_a_row == (3, 2)
        assert cost.commits == [3 if node is author else 2 for node in mesh.seats]
        assert cost.messages["Append"] == 0


def test_a_lost_view_brings_the_quorum_rule_back_until_a_decision() -> None:
    """An entry that reaches two leaders alone costs one view: the second does not propose it."""
    mesh = Mesh("bft", 4)
    simulation, author = mesh.simulation, mesh.leader
    following = mesh.seats[(author.home.seat + 1) % 4]
    others = [node for node in mesh.seats if node not in (author, following)]
    log_key, view = author.replica.local_log.key, author.home.engine.status()["view"]
    ordered = author.home.chain.ordered_next(log_key)
    mesh.lost = lambda source, target, name: (
        target in others and source not in others and name in ("Push", "Entries", "Part", "Slice")
    )
    mesh.write(author)
    simulation.run_for(3_000)
    assert [node.home.engine.status()["view"] for node in mesh.seats] == [view + 1] * 4
    assert author.home.chain.ordered_next(log_key) == ordered
    mesh.lost = lambda source, target, name: False
    assert simulation.run_until_settled(30_000)
    mesh.lone(mesh.followers[0])  # a voter that got the entry late may have lost more views
    cost = mesh.lone(mesh.followers[0])
    assert (cost.in_a_row[0], cost.messages["Certificates"]) == (4, 0)


@pytest.mark.parametrize("planted", ["", "early block sent plainly", "offer taken without bodies"])
def test_raft_outlives_a_leader_that_is_lost_with_the_bodies_of_its_block(planted: str) -> None:
    """Its proposal arrives and its push does not; with either defect the mesh stalls for good."""
    with sown(plant(planted) if planted else InjectedDefect()):
        mesh = Mesh("raft", 3)
        simulation, leader, (first, _) = mesh.simulation, mesh.leader, mesh.followers
        mesh.lost = lambda source, target, name: name == "Push"
        mesh.write(leader)
        simulation.run_for(3 * FLUSH_MS)
        simulation.crash(leader)
        mesh.lost = lambda source, target, name: False
        height = first.height
        mesh.write(first)
        goes_on = simulation.run_until(lambda: first.height > height, 8_000)
    broken = {each.promise for each in simulation.oracle.violations}
    assert (goes_on, broken) == ((False, {"a block has its bodies"}) if planted else (True, set()))


@pytest.mark.promise("README.md", "replicated(k)")
def test_an_entry_waits_for_a_proposal_only_so_long_and_is_not_announced_before() -> None:
    """If the leader never got it, voters commit it by themselves, and then say that they have."""
    mesh = Mesh("bft", 4)
    simulation, leader, (author, voter, _) = mesh.simulation, mesh.leader, mesh.followers
    mesh.lost = lambda source, target, name: target is leader
    request = mesh.write(author)
    simulation.run_for(FLUSH_MS + COMMIT_WAIT_MS)
    (entry,) = simulation.replies[request].entries
    assert voter.replica.logs.find(entry.id) is not None
    assert voter.disk.durable(Space.ENTRY_ID, entry.id) is None
    assert author.replica.gossip.holders(entry.log_key, entry.seq) == 0
    simulation.run_for(2 * FLUSH_MS)
    assert voter.disk.durable(Space.ENTRY_ID, entry.id) is not None
    assert author.replica.gossip.holders(entry.log_key, entry.seq) == 2
