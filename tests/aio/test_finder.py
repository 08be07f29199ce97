"""Looking for others goes on, whatever happens to it."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Sequence
from types import SimpleNamespace
from typing import Any

import pytest

from p2pmed.aio import finder as module
from p2pmed.aio.clock import SystemClock
from p2pmed.aio.finder import Finder
from p2pmed.discovery import surroundings
from p2pmed.discovery.beacon import Sighted
from p2pmed.discovery.events import Source, Via
from p2pmed.discovery.peerbook import DIALS_MAX
from p2pmed.discovery.records import parse_address
from p2pmed.limits import PEER_SILENT_MS

Lost = Sequence[str] | None


def make(
    dial: Callable[[str], None] = lambda address: None,
    moved: Callable[[Lost], None] = lambda lost: None,
) -> Finder:
    """One that announces nothing; ``moved`` hears which addresses' channels are to end."""
    links: Any = SimpleNamespace(dial=dial, peers=(), moved=moved, cause_at=lambda address: None)
    return Finder(
        links=links,
        own_key=bytes(32),
        tag="",
        clock=SystemClock(),
        rng=random.Random(1),
        announce=False,
        host="127.0.0.1",
        nearby=True,
        remember=lambda peer, address: None,
        contested=lambda address: None,
    )


async def test_an_address_that_cannot_be_dialled_gives_its_place_back() -> None:
    """More of them than dials at once, and the good one after them is dialled all the same."""
    dialled = asyncio.Event()

    def dial(address: str, expected_peer: bytes | None) -> None:
        parse_address(address)
        dialled.set()

    finder = make(dial)
    async with finder.run(0):
        for number in range(DIALS_MAX):
            finder.hint(f"no address {number}", Source.TYPED, Via.TYPED)
        finder.hint("127.0.0.1:7420", Source.TYPED, Via.TYPED)
        async with asyncio.timeout(30):
            await dialled.wait()


async def test_a_failure_counts_as_repeated_only_after_two_in_a_row() -> None:
    finder, address, found = make(lambda *_, **__: None), "127.0.0.1:7420", []
    async with finder.run(0):
        finder.hint(address, Source.TYPED, Via.TYPED)
        finder._book.misses = lambda where: True  # the test ends the dials itself
        for reason in ("refused", "timeout", "refused", "refused", "timeout"):
            finder.dial_failed(address, reason, None)
            found.append(finder.fails_again("refused"))
    assert found == [False, False, False, True, False]


async def test_who_slept_long_ends_every_channel(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The others have given it up meanwhile; after a nap they have not, and channels stay."""
    slept_ms = 0
    ended: asyncio.Queue[Lost] = asyncio.Queue()
    monkeypatch.setattr(module, "slept_s", lambda: slept_ms / 1_000)
    monkeypatch.setattr(surroundings, "LOOK_MS", 10)
    async with make(moved=ended.put_nowait).run(0), asyncio.timeout(30):
        assert await ended.get() == ()  # the first look
        slept_ms += PEER_SILENT_MS // 2
        assert await ended.get() == ()
        slept_ms += PEER_SILENT_MS
        assert await ended.get() is None


@pytest.mark.promise("threats.md", "false mDNS")
async def test_beacons_and_adverts_have_the_lowest_rank(monkeypatch: pytest.MonkeyPatch) -> None:
    finder, hints = make(), []
    monkeypatch.setattr(finder._dialling, "put", hints.append)
    finder._on_beacon(Sighted("127.0.0.1", 7420, b"p"))
    finder._on_advertised(["127.0.0.1"], 7421, b"q")
    assert [(each.source, each.peer) for each in hints] == [(Source.DISCOVERED, None)] * 2
