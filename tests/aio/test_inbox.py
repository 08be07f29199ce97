"""Whoever floods a node waits for itself, and nobody else does."""

from __future__ import annotations

import asyncio

import pytest

from p2pmed.aio.driver import Driver
from p2pmed.aio.inbox import OF_PEER_BYTES_MAX, OF_PEER_MAX, Inbox
from p2pmed.engine import DeadlineReached, Instant

FLOODER, HONEST = b"f" * 32, b"h" * 32
STEP_MS = 3


class Slow:
    """An engine to which each event is worth ``STEP_MS``; it is its own clock."""

    deadline = None

    def __init__(self) -> None:
        self.ms = 0
        self.done: dict[str, int] = {}

    def now(self) -> Instant:
        return Instant(self.ms)

    def wall_ms(self) -> int:
        return self.ms

    def step(self, event: str | DeadlineReached, now: Instant) -> list[str]:
        assert isinstance(event, str)
        self.ms += STEP_MS
        self.done[event] = self.ms
        return []


async def test_a_flood_of_one_peer_costs_the_others_one_step() -> None:
    """An honest message behind a thousand of a flooder waits for one of them, and an answer of the
    disk for none. (With one queue for all it would wait for a thousand.)
    """
    engine = Slow()
    driver: Driver[str, str] = Driver(engine, clock=engine, perform=lambda effect: None)
    for number in range(1_000):
        driver.put(f"flood {number}", FLOODER, 100)
    driver.put("honest", HONEST, 100)
    driver.put("flushed")
    running = asyncio.create_task(driver.run())
    while "flood 999" not in engine.done:
        await asyncio.sleep(0)
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)
    assert engine.done["flushed"] == STEP_MS
    assert engine.done["honest"] <= 3 * STEP_MS


@pytest.mark.promise("threats.md", "a member that floods")
def test_a_peer_fills_its_own_queue_and_no_other() -> None:
    """By number or by bytes; it has room again when some of it was taken."""
    inbox: Inbox[int] = Inbox()
    assert not inbox
    for number in range(OF_PEER_MAX):
        assert not inbox.is_full(FLOODER)
        inbox.put(number, FLOODER, 10)
    inbox.put(-1, HONEST, OF_PEER_BYTES_MAX)
    assert inbox.is_full(FLOODER)
    assert inbox.is_full(HONEST)
    assert not inbox.is_full(b"somebody else")
    assert not inbox.is_full(None)
    assert [inbox.take(), inbox.take()] == [0, -1]
    assert not inbox.is_full(FLOODER)
    assert not inbox.is_full(HONEST)
    assert len(inbox) == OF_PEER_MAX - 1


def test_what_concerns_one_peer_stays_in_order() -> None:
    """A channel that ends and begins again is never heard of the other way round."""
    inbox: Inbox[str] = Inbox()
    for event in ("up", "one", "down", "up again"):
        inbox.put(event, HONEST)
        inbox.put(f"other {event}", FLOODER)
    taken = [inbox.take() for _ in range(len(inbox))]
    assert [each for each in taken if "other" not in each] == ["up", "one", "down", "up again"]
    assert not inbox


@pytest.mark.promise("threats.md", "a member that floods")
def test_the_bytes_of_a_peers_waiting_messages_add_up() -> None:
    inbox: Inbox[int] = Inbox()
    for number in range(8):
        assert not inbox.is_full(FLOODER)
        inbox.put(number, FLOODER, OF_PEER_BYTES_MAX // 4)
        if len(inbox) == 4:
            assert inbox.is_full(FLOODER)
            inbox.take()
