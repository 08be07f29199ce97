"""Signatures are checked in place, in threads or in a process, with the same answers in order."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncIterator

import pytest

from p2pmed.aio import verifier as module
from p2pmed.aio.verifier import Verifier
from p2pmed.bench.load import signed_entries

CHECKS = [
    (each.author, each.signature, each.to_be_signed + (b"changed" if each.seq % 7 == 3 else b""))
    for each in signed_entries(100)
]
EXPECTED = tuple(seq % 7 != 3 for seq in range(100))


@pytest.fixture
async def verifier(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Verifier]:
    """One for which a hundred checks are a long run, on any machine."""
    monkeypatch.setattr(module, "LONG_RUN", len(CHECKS))
    monkeypatch.setattr("os.cpu_count", lambda: 2)
    made = Verifier()
    yield made
    await made.close()


async def check_in_order(verifier: Verifier) -> None:
    """A short batch behind a long one is answered after it; then the process has had its time."""
    answers: asyncio.Queue[tuple[bool, ...]] = asyncio.Queue()
    verifier.check(CHECKS, answers.put_nowait)
    verifier.check(CHECKS[2:4], answers.put_nowait)
    assert [await answers.get(), await answers.get()] == [EXPECTED, (True, False)]
    await asyncio.wrap_future(verifier._beside.thread.submit(bool))


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no socket as standard input")
async def test_a_long_run_goes_to_a_process_that_may_die(
    verifier: Verifier, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It refuses what threads refuse; killed, it costs no answer and makes none good."""
    await check_in_order(verifier)
    checker = verifier._beside._checker
    assert checker is not None
    with monkeypatch.context() as patch:
        patch.delattr(module, "_verify")
        await check_in_order(verifier)
    checker.process.kill()
    await check_in_order(verifier)
    assert not verifier._beside.is_ready


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no socket as standard input")
@pytest.mark.parametrize("end", ["pause", "close"])
async def test_the_process_ends(verifier: Verifier, end: str) -> None:
    """With the node, and when nothing was checked for a while."""
    await check_in_order(verifier)
    checker = verifier._beside._checker
    assert checker is not None
    if end == "pause":
        verifier._look_for_pause(verifier._run)
        await asyncio.wrap_future(verifier._beside.thread.submit(bool))
    else:
        await verifier.close()
    assert checker.process.returncode is not None


async def test_without_an_interpreter_threads_go_on(
    verifier: Verifier, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A frozen program would start itself again."""
    monkeypatch.setattr(sys, "frozen", True, raising=False)
    await check_in_order(verifier)
    assert not verifier._beside.is_ready
    await check_in_order(verifier)
