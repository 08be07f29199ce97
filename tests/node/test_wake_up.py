"""What a node does once for all the events that wait together."""

from __future__ import annotations

import traceback
from typing import Any

import pytest

from p2pmed.bench.load import records, registration
from p2pmed.bench.worker import ACCEPTS
from p2pmed.engine import DeadlineReached, Instant, Persist, Persisted
from p2pmed.ledger import transaction
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.logs import AuthorLogs
from p2pmed.node.lifecycle.restarts import requests
from p2pmed.replica import events
from p2pmed.replica.replica import OTHERS_MS, WORK_MS, Replica
from p2pmed.testing.simulation import Simulation

PATIENT = bytes(range(16))


@pytest.fixture
def alone() -> tuple[Simulation, Replica]:
    """A node at rest that has founded a ledger by itself."""
    simulation = Simulation(1)
    node = simulation.add_node("clinic")
    simulation.run_for(100)
    simulation.found(node, [])
    simulation.submit(node, registration(PATIENT))
    simulation.run_for(2_000)
    assert node.replica is not None
    return simulation, node.replica


def submit(request: int, count: int = 1) -> events.Submit:
    return events.Submit(request, tuple(records(PATIENT, count)))


def store(replica: Replica, event: events.NodeEvent, now: Instant) -> list[events.NodeEffect]:
    """The effects of ``event`` and of the one flush that it asks for."""
    effects = replica.step(event, now)
    (token,) = (each.token for each in effects if isinstance(each, Persist))
    return [*effects, *replica.step(Persisted(token), now)]


def test_submissions_are_joined_up_to_a_limit() -> None:
    """Only submissions that follow each other share a step, and each is still waited for."""
    both = events.joined(submit(1), submit(2, events.JOINED_DRAFTS_MAX - 1))
    assert both is not None
    assert requests([both]) == {1, 2}
    assert events.joined(both, submit(3)) is None
    assert events.joined(Persisted(1), submit(3)) is None
    assert events.joined(submit(3), Persisted(1)) is None


def test_joined_submissions_succeed_and_fail_each_by_itself(
    alone: tuple[Simulation, Replica],
) -> None:
    """One that fails leaves no gap in the log; the others are answered after the flush."""
    simulation, replica = alone

    def broken(_: Any) -> Any:
        raise ValueError

    failing = events.Submit(2, (*records(PATIENT, 1), Draft(body=broken)))
    event = events.Submits((submit(1, 2), failing, submit(3)), 5)
    first = replica.logs.next_seq(replica.local_log.key)
    effects = store(replica, event, Instant(simulation.now))
    replies = [each for each in effects if isinstance(each, events.Reply)]
    seqs = {each.request: [entry.seq - first for entry in each.entries] for each in replies}
    assert seqs == {1: [0, 1], 2: [], 3: [2]}
    assert [each.request for each in replies if each.error] == [2]
    assert effects.index(replies[1]) > [type(each) for each in effects].index(Persist)


def test_consensus_looks_for_work_when_nothing_waits_or_in_time(
    alone: tuple[Simulation, Replica], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Events that wait put it off, but a flood of them only by ``WORK_MS``."""
    simulation, replica = alone
    looks: list[Instant] = []
    monkeypatch.setattr(replica.home, "work", lambda turn: looks.append(turn.now))
    now = Instant(simulation.now)
    replica._has_more = lambda: True
    for request in (1, 2, 3):
        store(replica, submit(request), now)
    assert not looks
    assert replica.deadline == now + WORK_MS
    replica.step(DeadlineReached(), Instant(now + WORK_MS))
    assert looks == [now + WORK_MS]
    replica._has_more = lambda: False
    store(replica, submit(4), Instant(now + WORK_MS))
    assert len(looks) > 1


@pytest.mark.parametrize("engine", ["bft", "raft"])
def test_a_transaction_is_decoded_once_and_no_node_walks_its_logs(
    engine: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """From its submission until it is final everywhere, whatever the number of logs."""
    simulation = Simulation(1)
    nodes = [simulation.add_node(name, policy=ACCEPTS) for name in "abcd"]
    simulation.run_for(3_000)
    simulation.found(nodes[0], nodes, engine=engine)
    simulation.submit(nodes[0], registration(PATIENT))
    simulation.run_for(2_000)
    callers: list[str] = []

    def watch(owner: object, name: str) -> None:
        real = getattr(owner, name)

        def watched(*given: Any) -> Any:
            stack = [each.name for each in traceback.extract_stack()]
            callers.extend([name] * ("step" in stack))  # the simulator's own checks do not count
            return real(*given)

        monkeypatch.setattr(owner, name, watched)

    watch(transaction, "_read")
    watch(AuthorLogs, "__iter__")
    request = simulation.submit(nodes[0], *records(PATIENT, 1))
    simulation.run_for(500)
    (entry,) = simulation.replies[request].entries
    assert all(node.home and node.home.chain.height_of(entry) for node in nodes)
    assert callers == ["_read"] * len(nodes)


def test_a_deadline_that_a_frequent_event_set_is_found(
    alone: tuple[Simulation, Replica], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The parts beside a transaction's path are not asked at once, but soon."""
    simulation, replica = alone
    now = Instant(simulation.now)
    replica.step(DeadlineReached(), now)
    assert (replica.deadline or now + 1_000) > now + 2 * OTHERS_MS
    monkeypatch.setattr(type(replica.snapshots), "deadline", now)
    replica.step(submit(1), now)
    assert replica.deadline is not None
    assert now < replica.deadline <= now + 2 * OTHERS_MS
    replica.step(DeadlineReached(), Instant(now + 2 * OTHERS_MS))
    assert replica.deadline == now
