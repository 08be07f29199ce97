"""Connections that say nothing do not keep the node's files."""

from __future__ import annotations

import asyncio
import contextlib

import pytest
from aiohttp import web

from p2pmed.app.web import idle_connections


@pytest.mark.parametrize(
    "said", [b"", b"GET / HT", b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf"]
)
async def test_a_connection_that_owes_words_is_closed(
    said: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One that waits for its answer, as a stream does, stays open meanwhile."""
    monkeypatch.setattr(idle_connections, "LOOK_S", 0.005)
    asked, answer = asyncio.Event(), asyncio.Event()

    async def slow(request: web.Request) -> web.Response:
        asked.set()
        with contextlib.suppress(ConnectionError):
            await request.read()
            await answer.wait()
        return web.Response(text="done")

    app = web.Application()
    app.router.add_route("*", "/", slow)
    watcher, runner = (
        idle_connections.Silent(app),
        web.AppRunner(app, access_log=None, shutdown_timeout=1),
    )
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    waiting, first = await asyncio.open_connection(*runner.addresses[0])
    first.write(b"GET / HTTP/1.0\r\n\r\n")
    await asked.wait()
    idle, second = await asyncio.open_connection(*runner.addresses[0])
    second.write(said)
    assert runner.server is not None
    watching = asyncio.create_task(watcher.watch(runner.server))
    try:
        async with asyncio.timeout(60):
            with contextlib.suppress(ConnectionError):
                assert await idle.read() == b""
            answer.set()
            assert (await waiting.read()).endswith(b"done")
    finally:
        watching.cancel()
        first.close()
        second.close()
        await runner.cleanup()


async def test_the_watcher_sleeps_until_somebody_connects(monkeypatch: pytest.MonkeyPatch) -> None:
    looks = []

    async def tick(_: float) -> None:
        looks.append(await asyncio.sleep(0))

    monkeypatch.setattr(idle_connections, "next_tick", tick)
    app = web.Application()
    watcher, runner = idle_connections.Silent(app), web.AppRunner(app, shutdown_timeout=1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    assert runner.server is not None
    watching = asyncio.create_task(watcher.watch(runner.server))
    try:
        for _ in range(20):
            await asyncio.sleep(0)
        assert not looks
        silent, writer = await asyncio.open_connection(*runner.addresses[0])
        with contextlib.closing(writer), contextlib.suppress(ConnectionError):
            assert await asyncio.wait_for(silent.read(), 60) == b""
    finally:
        watching.cancel()
        await runner.cleanup()
