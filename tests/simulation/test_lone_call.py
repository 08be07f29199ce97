"""The shorter path of a machine's call (``spec/raft.md``, 7.5; ``spec/gossip.md``, 5.6)."""

from __future__ import annotations

import msgspec
import pytest
from lone import FLUSH_MS, Mesh

import p2pmed
from p2pmed.mesh.machines.groups import ANNOUNCE
from p2pmed.mesh.own_machine import rules_of
from p2pmed.replica import events
from p2pmed.replica.effects import COMMIT_WAIT_MS


class Counter(p2pmed.Machine[int]):
    @p2pmed.command
    def add(self) -> None:
        self.rows["count"] = self.rows.get("count", 0) + 1


RULES = rules_of(Counter)


def call(mesh, node):
    """Return the commits in a row until ``node`` may answer."""
    simulation, seen = mesh.simulation, len(node.notices)
    began, calls = simulation.now, [(ANNOUNCE, RULES.schema_json, b""), ("add", b"[]", b"")]
    simulation.submit(node, p2pmed.Draft(body=RULES.group.body(1, msgspec.msgpack.encode(calls))))
    answer = events.CallsDecided | events.BlockFinalized
    assert simulation.run_until(
        lambda: any(isinstance(e, answer) for e in node.notices[seen:]), 9_000
    )
    return (simulation.now - began) // FLUSH_MS


def count(node):
    return dict(RULES.rows(node.home.chain.state)).get("count", 0)


@pytest.mark.parametrize(("engine", "size", "commits"), [("raft", 3, 2), ("bft", 4, 4)])
def test_commits_in_a_row(engine, size, commits):
    mesh = Mesh(engine, size, Counter.kinds())
    assert call(mesh, mesh.followers[0]) == commits


def test_only_the_author_says_have_at_once_and_the_others_later():
    mesh = Mesh("raft", 3, Counter.kinds())
    author = mesh.followers[0]
    mesh.said.clear()
    call(mesh, author)
    mesh.simulation.run_for(2 * FLUSH_MS)
    assert mesh.said["Have"] + mesh.said["HaveAt"] == 2
    mesh.simulation.run_for(200)
    log = author.replica.local_log.key
    assert author.replica.gossip.holders(log, author.replica.logs.next_seq(log) - 1) == 2


@pytest.mark.promise("machines.md", "A call returns its result when")
@pytest.mark.promise("machines.md", "Each call runs at most once")
def test_an_answered_call_outlives_a_power_cut_of_every_node():
    """No node had flushed the block; a quorum's logs decide it again, and it runs once."""
    mesh = Mesh("raft", 3, Counter.kinds())
    simulation, author = mesh.simulation, mesh.followers[0]
    call(mesh, author)
    assert count(author) == 1
    for node in mesh.seats:
        simulation.crash(node)
    for node in mesh.seats:
        simulation.start(node)
    assert [count(node) for node in mesh.seats] == [0, 0, 0]
    simulation.crash(author)
    others = [node for node in mesh.seats if node is not author]
    assert simulation.run_until(lambda: all(count(node) == 1 for node in others), 30_000)
    simulation.start(author)
    assert simulation.run_until_settled(30_000)
    assert [count(node) for node in mesh.seats] == [1, 1, 1]
    assert not simulation.oracle.violations


def test_calls_do_not_wake_the_other_parts_and_their_block_is_still_flushed_in_time(monkeypatch):
    mesh = Mesh("raft", 3, Counter.kinds())
    simulation, author = mesh.simulation, mesh.followers[0]

    def answered():
        before = count(author)
        call(mesh, author)  # which an earlier call's flush may end
        assert simulation.run_until(lambda: count(author) > before, 1_000)

    answered()
    asked, real = [], author.replica._others_deadline
    monkeypatch.setattr(author.replica, "_others_deadline", lambda: asked.append(1) or real())
    for _ in range(20):
        answered()
    assert len(asked) < 20
    for _ in range(5):
        answered()
        simulation.run_for(COMMIT_WAIT_MS + FLUSH_MS)
        assert author.home.durable_height == author.home.height
