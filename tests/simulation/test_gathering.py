"""Full groups of several busy nodes share a block (``spec/block.md``, 4.2)."""

from __future__ import annotations

from collections import Counter

import msgspec
import pytest
from lone import FLUSH_MS, Mesh

import p2pmed
from p2pmed.ledger import group_commit
from p2pmed.mesh.machines import groups
from p2pmed.mesh.own_machine import rules_of


class Echo(p2pmed.Machine[str]):
    @p2pmed.command
    def say(self, length: int) -> str:
        return "x" * length


RULES = rules_of(Echo)
LONG = group_commit.GROUP_EFFECT_BYTES_MAX // 3 + 1
"""Three results of this length are too many effects to gather."""


class Callers:
    """Each node has one group under way; a deflated one is full whatever it holds."""

    def __init__(self, size, length=0):
        self.mesh = Mesh("raft", size, Echo.kinds())
        self.simulation, self.chain = self.mesh.simulation, self.mesh.leader.home.chain
        self.calls = [("say", b"[%d]" % length, b"")] * 3
        self.sent, self.answered = {}, Counter()
        self.wait(self.mesh.leader, [(groups.ANNOUNCE, RULES.schema_json, b"")])

    def send(self, node, calls=None):
        raw = msgspec.msgpack.encode(calls or self.calls)
        body = RULES.group.body(1, raw)
        body = body if calls else RULES.deflated_group.body(1, groups.deflate(raw))
        self.sent[node.number] = self.last_of(node)
        self.simulation.submit(node, p2pmed.Draft(body=body))

    def last_of(self, node):
        return groups.last_group(node.home.chain.state, RULES.prefix, node.key)[0]

    def is_free(self, node):
        return self.sent.get(node.number) != self.last_of(node)

    def wait(self, node, calls=None):
        """Send a group, and return how long its answer takes."""
        began = self.simulation.now
        self.send(node, calls)
        assert self.simulation.run_until(lambda: self.is_free(node), 1_000)
        return self.simulation.now - began

    def is_held_back(self, node):
        """Run until the leader holds a block back, or ``node`` is answered."""
        held = self.chain.gathering
        assert self.simulation.run_until(lambda: held.deadline or self.is_free(node), 1_000)
        return held.deadline is not None

    def keep_busy(self, nodes, ms=600):
        """They begin one after the other. Returns the groups in a block, on average."""
        self.answered.clear()
        height = self.chain.height
        for now in range(ms):
            for node in nodes[: 1 + now // FLUSH_MS]:
                if self.is_free(node):
                    self.answered[node.number] += 1
                    self.send(node)
            self.simulation.run_for(1)
        assert not self.simulation.oracle.violations
        return self.answered.total() / (self.chain.height - height)

    def end(self):
        assert self.simulation.run_until(lambda: all(map(self.is_free, self.mesh.seats)), 1_000)


def test_three_busy_nodes_share_their_blocks():
    callers = Callers(3)
    assert callers.keep_busy(callers.mesh.seats) > 2.7


def test_groups_with_large_effects_are_not_gathered():
    """Three would not fit a block, which would then be executed twice."""
    callers = Callers(3, LONG)
    assert callers.keep_busy(callers.mesh.seats) < 2


def test_a_light_call_waits_for_no_busy_node():
    callers = Callers(3)
    callers.keep_busy(callers.mesh.seats)
    callers.end()
    node = callers.mesh.followers[0]
    callers.send(node, [("say", b"[0]", b"")])
    assert not callers.is_held_back(node)


def test_a_node_that_has_stopped_is_waited_for_once_and_briefly():
    callers = Callers(3)
    node = callers.mesh.followers[0]
    callers.keep_busy(callers.mesh.seats)
    callers.end()
    callers.send(node)
    assert callers.is_held_back(node)
    until = callers.chain.gathering.deadline
    assert until <= callers.simulation.now + 2 * FLUSH_MS
    callers.simulation.run_for(until - callers.simulation.now)
    assert callers.chain.gathering.deadline is None
    callers.end()
    callers.send(node)
    assert not callers.is_held_back(node)


def test_a_node_that_comes_seldom_is_not_waited_for():
    callers = Callers(3)
    busy, seldom = callers.mesh.followers
    waits = []
    for _ in range(4):
        callers.wait(seldom)
        waits += [callers.wait(busy) for _ in range(5)]
    assert callers.chain.gathering.deadline is None
    assert max(waits) - min(waits) <= FLUSH_MS


@pytest.mark.lengthy
@pytest.mark.parametrize("length", [0, LONG])
def test_every_busy_node_gets_its_turn(length):
    callers = Callers(7, length)
    callers.keep_busy(callers.mesh.seats)
    counts = [callers.answered[node.number] for node in callers.mesh.seats]
    assert min(counts) >= max(counts) // 2, counts
