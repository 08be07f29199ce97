"""An application's state machine and a topic, on nodes without medicine, under cuts and kills."""

from __future__ import annotations

import os
from random import Random
from typing import Any

import msgspec
import pytest
from frequent_checkpoints import FREQUENT
from linearizable import Operation, Register, check

import p2pmed
from p2pmed.ledger.packed.log import read_head
from p2pmed.mesh.machines.groups import ANNOUNCE, outcomes_of
from p2pmed.mesh.own_machine import rules_of
from p2pmed.mesh.posts import Post
from p2pmed.node.lifecycle.news import BEGINNING, Unread
from p2pmed.replica import events
from p2pmed.testing import SimNode, Simulation
from p2pmed.testing.defect_patches import patched
from p2pmed.testing.homes import ACCEPTS

SEEDS = int(os.environ.get("P2PMED_MACHINE_SEEDS", "10"))
TICK_MS = 40
PATIENCE_MS = 6_000


@pytest.fixture(autouse=True)
def checkpoints_are_frequent():
    with patched(FREQUENT):
        yield


class Cell(p2pmed.Machine[int]):
    @p2pmed.command
    def write(self, value: int) -> None:
        self.rows["value"] = value

    @p2pmed.command
    def cas(self, old: int | None, new: int) -> bool:
        if self.rows.get("value") != old:
            return False
        self.rows["value"] = new
        return True


RULES = rules_of(Cell)


class Client:
    """A program on one node: it does what ``node.machine`` and ``node.topic`` do, call by call."""

    def __init__(self, sim: Simulation, node: SimNode, rng: Random, *, careless: bool) -> None:
        self.sim, self.node, self.rng, self.careless = sim, node, rng, careless
        self.history: list[Operation] = []
        self.call: tuple[Any, ...] = ()
        self.began = self.request = self.life = self.seen = 0
        self.posts: dict[int, bytes] = {}
        self.cursor, self.received = BEGINNING, []

    def value(self) -> int | None:
        return dict(RULES.rows(self.node.home.chain.state)).get("value")

    def begin(self) -> None:
        sim, node, fresh = self.sim, self.node, self.sim.now * 10 + self.node.number
        data = fresh.to_bytes(8, "big")
        self.posts[sim.submit(node, p2pmed.Draft(body=Post("news", data)))] = data
        calls = [("read",), ("read",), ("write", fresh), ("cas", self.value(), fresh)]
        self.call, self.began, self.life = self.rng.choice(calls), sim.now, node.life
        name, *arguments = self.call
        self.seen = len(node.notices)
        if name == "read" and self.careless:
            self.end(self.value())
        elif name == "read" and node.home.engine is not None:
            self.request = sim.command(node, events.ReadBarrier)
        elif name == "read":
            self.request = sim.submit(node, p2pmed.Draft(body=RULES.kind(name).body(0, b"[]")))
        else:
            call = name, RULES.arguments(name, arguments, {}), b""
            raw = msgspec.msgpack.encode([(ANNOUNCE, RULES.schema_json, b""), call])
            self.request = sim.submit(node, p2pmed.Draft(body=RULES.group.body(1, raw)))

    def look(self) -> None:
        node, reply, name = self.node, self.sim.replies.get(self.request), self.call[0]
        if (
            node.life != self.life
            or self.sim.now - self.began > PATIENCE_MS
            or (reply is not None and reply.error is not None)
        ):
            self.give_up()
        elif reply is not None and not reply.entries:
            self.end(self.value())
        elif reply is not None:
            (entry,) = reply.entries
            answer = events.CallsDecided | events.BlockFinalized
            finals = [each for each in node.notices[self.seen :] if isinstance(each, answer)]
            if any(entry.id == each.id for final in finals for each in final.entries):
                state = node.home.chain.state
                got = outcomes_of(state, RULES.prefix, node.key, entry.id)
                self.end(self.value() if name == "read" else RULES.value_of(name, got[1]))

    def end(self, output: Any) -> None:
        self.note(ended=self.sim.now, output=output)

    def give_up(self) -> None:
        if self.call[:1] not in ((), ("read",)):
            self.note(ended=None)
        self.call = ()

    def note(self, **how: Any) -> None:
        self.history.append(
            Operation(process=self.node.number, began=self.began, call=self.call, **how)
        )
        self.call = ()

    def receive(self) -> None:
        unread = Unread(self.node.replica, self.cursor)
        for entry in unread:
            if isinstance(body := self.node.replica.registry.body(entry), Post):
                self.received.append((entry.author, body.data))
        self.cursor = unread.cursor()


def play(seed: int, engine: str, *, careless: bool = False) -> tuple[Simulation, list[Client]]:
    """Four seats and a follower; every two seconds the cuts change and somebody may lose power."""
    sim, rng = Simulation(seed, extra_kinds=Cell.kinds(), medicine=False), Random(seed)
    nodes = [sim.add_node(f"n{n}", roles=("device",), policy=ACCEPTS) for n in range(4)]
    sim.run_for(3_000)
    sim.found(nodes[0], nodes, engine=engine)
    nodes.append(sim.add_node("follower", roles=("device",)))
    assert sim.run_until(lambda: all(node.home for node in nodes), 30_000)
    clients = [Client(sim, node, rng, careless=careless) for node in nodes]
    for turn in range(8):
        sim.heal()
        for node in nodes:
            sim.start(node)
        if turn % 2:
            sim.cut(rng.sample(nodes, rng.choice((1, 2))))
        victim, moment = rng.choice(nodes), rng.randrange(50)
        for tick in range(50):
            if tick == moment and turn % 3:
                sim.crash(victim)
            for client in clients:
                if client.call:
                    client.look()
                elif client.node.home and rng.random() < 0.1:
                    client.receive()
                    client.begin()
            sim.run_for(TICK_MS)
    sim.heal()
    for client in clients:
        client.give_up()
        sim.start(client.node)
    assert sim.run_until_settled(120_000)
    return sim, clients


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, SEEDS))]
)
@pytest.mark.parametrize("engine", ["raft", "bft"])
@pytest.mark.promise("machines.md", "Commands and reads are linearizable")
def test_histories_are_linearizable_and_a_topic_loses_nothing(engine: str, seed: int) -> None:
    """Every acknowledged message reaches every reader once, in its sender's order."""
    sim, clients = play(seed, engine)
    sim.check_everywhere()
    assert not sim.oracle.violations
    assert sim.injected["power cut"] >= 4 <= sim.injected["partition"]
    assert read_head(clients[0].node.home.chain.state.stored).oldest > 0, "no checkpoint"
    history = [each for client in clients for each in client.history]
    assert sum(each.ended is not None for each in history) >= 20
    assert check(history, Register()).linearizable
    for reader in clients:
        reader.receive()
        for sender in clients:
            got = [data for author, data in reader.received if author == sender.node.key]
            assert got == sorted(set(got))
            assert {data for request, data in sender.posts.items() if request in sim.replies} <= {
                *got
            }
    kinds = clients[0].node.replica.registry
    assert not [kind.name for kind in kinds if kind.body.__module__.startswith("p2pmed.medical")]


@pytest.mark.slow
def test_the_checker_notices_reads_without_a_barrier() -> None:
    """So the histories above do contain the moments in which a node is behind."""
    noticed = []
    for seed in range(10):
        _, clients = play(seed, "raft", careless=True)
        history = [each for client in clients for each in client.history]
        noticed.append(check(history, Register()).linearizable is False)
    assert sum(noticed) >= 5
