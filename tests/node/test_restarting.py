"""A message that breaks its handler costs the sender its channel, and nobody the node."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from p2pmed.aio.clock import SystemClock
from p2pmed.engine import DeadlineReached, Instant
from p2pmed.ledger.intake import Intake
from p2pmed.medical import Recall
from p2pmed.node.lifecycle.restarts import RestartableCore
from p2pmed.node.node import Node
from p2pmed.replica.events import Frame
from p2pmed.replica.network.dispatch import Dispatcher
from p2pmed.replica.network.messages import ConsensusFrame
from p2pmed.storage.sqlite import open_disk
from p2pmed.testing.homes import LocalNetwork, local_network, until
from p2pmed.wire import cbor, codec
from p2pmed.world import Space

DEADLY = b"a message of death"
PATIENCE_S = 60.0


def plant(monkeypatch: pytest.MonkeyPatch, victim: Node) -> None:
    """Let the victim's handler stage half a step and fail over ``DEADLY``."""
    real: Callable[..., None] = Dispatcher._dispatch

    def dispatch(node: Any, turn: Any, peer: bytes, message: Any) -> None:
        if isinstance(message, ConsensusFrame) and message.message == DEADLY:
            victim.inner.world.disk.stage(Space.LOCAL, b"half", b"a step")
            raise KeyError("the name of a patient")
        real(node, turn, peer, message)

    monkeypatch.setattr(Dispatcher, "_dispatch", dispatch)


def kill(attacker: Node, victim: Node) -> None:
    message = ConsensusFrame(ledger=bytes(32), epoch=0, message=DEADLY)
    raw = cbor.encode(codec.plain(message))
    attacker.inner.shell.links.send(victim.key, raw, control=True)


async def mesh(network: LocalNetwork) -> list[Node]:
    for role in ("clinic", "clinic", "pharmacy"):
        await network.open(network.home(role))
    await network.in_sight()
    return network.nodes


def recall(lot: str) -> Recall:
    return Recall(gtin="09506000134352", lot=lot, reason="contamination")


@pytest.mark.promise("threats.md", "patient data in an error")
@pytest.mark.promise("threats.md", "a message that triggers a bug")
async def test_a_message_of_death_costs_its_sender_the_channel_and_nobody_the_node(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """The victim goes on with what its disk holds, keeps the sender out, finds the others again,
    writes and founds; what it was asked at that moment is answered, and no content is logged.
    """
    async with local_network() as network:
        victim, attacker, friend = await mesh(network)
        before = await victim.submit(recall("L0"))
        plant(monkeypatch, victim)
        old = victim.inner.replica
        kill(attacker, victim)
        await until(lambda: victim.inner.replica is not old, "a new life", seconds=PATIENCE_S)
        during = await victim.submit(recall("L1"))
        await until(
            lambda: friend.key in victim.inner.replica.links, "the friend back", seconds=PATIENCE_S
        )

        assert not victim.inner.shell.stopped.done()
        assert attacker.key not in victim.inner.replica.links
        assert victim.inner.replica.trust.faults.is_shunned(
            attacker.key, victim.inner.world.clock.now()
        )
        assert victim.find(before.id)
        assert victim.find(during.id)
        assert victim.inner.world.disk.get(Space.LOCAL, b"half") is None
        assert victim.neighbours.alarms["failure"] == 1
        assert "patient" not in caplog.text
        assert "KeyError" in caplog.text
        await victim.found_mesh([friend.key], engine="raft")
        await (await victim.submit(recall("L2"))).decided(timeout=10)


@pytest.mark.promise("threats.md", "a message that triggers a bug")
async def test_the_same_bytes_are_not_handled_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """Whoever hands on what ended a life does not end the next."""
    async with local_network() as network:
        victim, attacker, friend = await mesh(network)
        plant(monkeypatch, victim)
        old = victim.inner.replica
        kill(attacker, victim)
        await until(lambda: victim.inner.replica is not old, "a new life", seconds=PATIENCE_S)
        await until(
            lambda: friend.key in victim.inner.replica.links, "the friend back", seconds=PATIENCE_S
        )
        second, put, heard = victim.inner.replica, victim.inner.shell._driver.put, []

        def hear(event: Any, *of: Any) -> None:
            put(event, *of)
            heard.append(getattr(event, "message", b"").endswith(DEADLY))

        monkeypatch.setattr(victim.inner.shell._driver, "put", hear)

        def is_heard() -> bool:
            kill(friend, victim)  # again: both may have dialled, and one of two channels goes
            return any(heard)

        await until(is_heard, "the message there", seconds=PATIENCE_S)
        await victim.submit(recall("L1"))  # its turn comes after
        assert victim.inner.replica is second


async def test_who_waits_for_the_disk_is_answered_across_lives(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A transaction that was signed before the failure, and not flushed yet, gets its receipt."""
    async with local_network() as network:
        victim, attacker, _ = await mesh(network)
        plant(monkeypatch, victim)
        old = victim.inner.replica
        kill(attacker, victim)
        receipts = []
        number = 0
        while victim.inner.replica is old:
            receipts.append(await victim.submit(recall(f"L{number}")))
            number += 1
        assert receipts
        assert all(victim.find(receipt.id) for receipt in receipts)


async def test_a_failing_deadline_is_forgiven_a_few_times_and_a_command_never(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    """Nobody is to blame for these; a node that fails again and again stops, and says why."""
    async with local_network() as network:
        home = network.home("clinic")
        node = await network.open(home)
        lives = 0
        while not node.inner.shell.stopped.done():
            life, real = node.inner.replica, node.inner.replica.step

            def step(event: Any, now: Any, real: Any = real) -> Any:
                if isinstance(event, DeadlineReached):
                    raise ZeroDivisionError
                return real(event, now)

            monkeypatch.setattr(life, "step", step)
            node.inner.shell._driver.put(DeadlineReached())  # type: ignore[arg-type]
            await until(
                lambda life=life: node.inner.replica is not life or node.inner.shell.stopped.done(),
                "an end",
            )
            lives += 1
        assert lives == 4
        with pytest.raises(ZeroDivisionError):
            await node.submit(recall("L"))


async def test_a_step_is_taken_back_whole_and_what_came_before_stays(tmp_path: Path) -> None:
    """Rows that an earlier step staged keep their value, also where the failed one wrote them."""
    async with open_disk(tmp_path / "node.db", create=True) as disk:
        disk.stage(Space.LOCAL, b"kept", b"1")
        await disk.commit()
        disk.stage(Space.LOCAL, b"both", b"earlier")
        size = disk.staged_bytes
        disk.mark()
        for value in (b"later", None, b"last"):
            for key in (b"both", b"new", b"kept"):
                disk.stage(Space.LOCAL, key, value)
        disk.undo()
        assert disk.staged_bytes == size
        rows = disk.scan(Space.LOCAL, b"", b"\xff", limit=9)
        assert rows == [(b"both", b"earlier"), (b"kept", b"1")]
        await disk.commit()
        assert disk.scan(Space.LOCAL, b"", b"\xff", limit=9) == rows


@pytest.mark.promise("threats.md", "patient data in an error")
def test_last_words_that_fail_are_logged_without_a_word_of_theirs(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """The old replica is half changed; whatever it raises may name a patient."""

    class Broken:
        flushes = SimpleNamespace(last=0)

        def step(self, event: object, now: Instant) -> list[object]:
            raise KeyError("Wang Mei")

    class Still:
        def mark(self) -> None: ...

        def undo(self) -> None: ...

    broken: Any = Broken()
    lives = RestartableCore(broken, disk=Still(), clock=SystemClock(), renew=lambda former: former)  # type: ignore[arg-type]
    assert lives._final_effects(broken, Instant(0)) == []
    assert "KeyError at _final_effects" in caplog.text
    assert "Wang" not in caplog.text


def test_a_message_that_leaves_nothing_to_do_is_told() -> None:
    """So that its sender is read less: one that was answered is not."""

    class Terse:
        def step(self, event: Frame, now: Instant) -> list[object]:
            return [event] if event.message == b"a question" else []

    class Still:
        def mark(self) -> None: ...

    vain: list[bytes] = []
    lives = RestartableCore(
        Terse(),  # type: ignore[arg-type]
        disk=Still(),  # type: ignore[arg-type]
        clock=SystemClock(),
        renew=lambda former: former,
        vain=vain.append,
    )
    for peer, message in ((b"one", b"a question"), (b"two", b"nothing")):
        lives.step(Frame(peer, message), Instant(0))
    assert vain == [b"two"]


@pytest.mark.promise("threats.md", "a message that triggers a bug")
async def test_a_later_failure_blames_the_sender_and_pardons_nobody(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Entries are handled in a step of their own, once their signatures are checked."""
    async with local_network("clinic", "clinic") as network:
        victim, sender = network.nodes
        await network.in_sight()
        old, now, earlier = victim.inner.replica, victim.inner.world.clock.now, bytes(32)
        old.trust.faults.found(earlier, now())
        real = Intake.checked

        def checked(intake: Intake, *answer: Any) -> Any:
            admitted = real(intake, *answer)
            if any(b"DEADLY" in each.raw for each in admitted.entries):
                raise KeyError
            return admitted

        monkeypatch.setattr(Intake, "checked", checked)
        await sender.submit(recall("DEADLY"))
        await until(lambda: victim.inner.replica is not old, "a new life")
        faults = victim.inner.replica.trust.faults
        assert faults.is_shunned(sender.key, now())
        assert faults.is_shunned(earlier, now())
