"""What a member may ask beside gossip, and what its questions cost."""

from __future__ import annotations

from typing import Any, get_args

import pytest

from p2pmed.gossip.admission import BUDGETS_MAX, UNITS_BURST_MAX, Budgets
from p2pmed.gossip.messages import GossipMessage, Ping
from p2pmed.gossip.overlay_messages import OverlayMessage
from p2pmed.replica import events
from p2pmed.replica.attachments.messages import CHANGES_MAX, ShelfHead
from p2pmed.replica.attachments.neighbours import Neighbours
from p2pmed.replica.attachments.shares import Shares
from p2pmed.replica.attachments.step import Step
from p2pmed.replica.components import COMPONENTS
from p2pmed.replica.county_sync.urgent_entries import UrgentEntry, UrgentNames
from p2pmed.replica.network.dispatch import DELAYED_MAX
from p2pmed.replica.network.messages import table_of
from p2pmed.replica.transfer.snapshot_server import Outline, OutlineAsk
from p2pmed.storage.scratch import Scratch
from p2pmed.testing.disk import SimDisk
from p2pmed.testing.simulation import SimNode, Simulation
from p2pmed.wire import codec

PEER = b"p" * 32


PRICES = {kind: each.price for kind, each in table_of(COMPONENTS).declared.items()}


@pytest.mark.promise("threats.md", "a member that floods")
def test_every_request_has_a_price() -> None:
    """Gossip apart, whose engine has prices of its own."""
    gossip = {*get_args(GossipMessage), *get_args(OverlayMessage)}
    free = {kind.__name__ for kind, price in PRICES.items() if not price and kind not in gossip}
    requests = {name for name in free if "Ask" in name or "Request" in name}
    assert requests == {"RequestBytes"}  # few are read at a time
    assert PRICES[Ping] == 0


@pytest.fixture(scope="module")
def pair() -> tuple[Simulation, SimNode, SimNode]:
    """Two clinics that are connected."""
    simulation = Simulation(1)
    one, other = (simulation.add_node(name) for name in ("one", "other"))
    simulation.run_for(5_000)
    assert one.replica is not None
    assert other.key in one.replica.links
    return simulation, one, other


def tell(pair: tuple[Simulation, SimNode, SimNode], message: Any) -> list[Any]:
    """What one node does about a message of the other."""
    simulation, one, other = pair
    assert one.replica is not None
    return one.replica.step(events.Frame(other.key, codec.encode(message)), simulation.agenda.now)


@pytest.mark.promise("threats.md", "a member that floods")
def test_a_flood_of_costly_questions_is_forgotten_unread(pair) -> None:
    """Eighty bytes that ask for ten milliseconds are answered as often as the budget says."""
    ask = codec.encode(OutlineAsk(ledger=PEER, height=0, start=b""))
    answers = 0
    simulation, one, other = pair
    for _ in range(1_000):
        effects = one.replica.step(events.Frame(other.key, ask), simulation.agenda.now)
        answers += sum(isinstance(each, events.SendFrame) for each in effects)
    assert 0 < answers <= UNITS_BURST_MAX // PRICES[OutlineAsk]
    assert PRICES[Outline] == 0
    assert len(one.replica.dispatcher._delayed[other.key]) == DELAYED_MAX
    simulation.run_for(5_000)
    assert one.replica.dispatcher.deadline is None


def test_urgent_entries_that_nobody_asked_for_cost_no_signature_check(pair) -> None:
    """Unasked, one is forgotten first; asked for and falsely signed, it costs its channel."""
    simulation, one, other = pair
    simulation.run_for(5_000)
    urgent = one.replica.admission.urgent
    checks: list[bytes] = []
    urgent._verify = lambda author, signature, signed: bool(checks.append(author))
    log_key = next(
        log_key for log_key, _ in other.replica.logs.frontier() if log_key.author == other.key
    )
    entry = other.replica.logs.entry(log_key, 0)
    told = UrgentEntry(entry.raw, entry.raw)
    assert not [each for each in tell(pair, told) if isinstance(each, events.DropLink)]
    assert not checks
    tell(pair, UrgentNames((entry.id[:16],)))
    urgent._wishes[entry.id[:16]].due = None  # asked
    (dropped,) = [each for each in tell(pair, told) if isinstance(each, events.DropLink)]
    assert dropped.peer == other.key
    assert checks == [other.key]


@pytest.mark.promise("threats.md", "claims, lists and pages without end")
def test_a_list_of_files_that_never_ends_is_cut(monkeypatch: pytest.MonkeyPatch) -> None:
    """A peer's made-up names take only so many rows more than the files that are known."""
    monkeypatch.setattr("p2pmed.replica.attachments.neighbours.UNKNOWN_MAX", 200)
    neighbours = Neighbours(SimDisk(), lambda: 0, 0, Shares({}), scratch=Scratch(), wanted=[1, 2])
    step = Step(0)
    neighbours.up(step, PEER)
    for at in range(0, 20 * CHANGES_MAX, CHANGES_MAX):
        held = tuple((at + n).to_bytes(32, "big") for n in range(CHANGES_MAX))
        neighbours.on_head(step, PEER, ShelfHead(0, bytes(32), 0, False, held, ()))
    assert len(neighbours[PEER].files) == 202


@pytest.mark.promise("threats.md", "claims, lists and pages")
def test_the_table_of_budgets_has_a_limit() -> None:
    budgets = Budgets(int)
    for peer in range(BUDGETS_MAX + 5):
        budgets.admits(peer, 1, 0)
    assert len(budgets) == BUDGETS_MAX
