"""A request that cannot be parsed leaves nothing of itself in the log."""

from __future__ import annotations

import asyncio

import pytest
from aiohttp import web

from p2pmed.web.server import _ready


@pytest.mark.parametrize(
    "said",
    [
        b"GET /fhir/Patient?name=Marker" + b"x" * 9_000 + b" HTTP/1.1",
        b"GET /fhir/Patient?name=Wang Marker HTTP/1.1",
        b"GET / HTTP/1.1\r\nAuthorization: Bearer Marker" + b"x" * 9_000,
    ],
    ids=["long address", "space in the address", "long header"],
)
async def test_only_the_kind_of_fault_is_logged(
    said: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    """An address may hold a patient's name, and a header a token."""
    async with _ready(web.Application()) as runner:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        reader, writer = await asyncio.open_connection(*runner.addresses[0])
        writer.write(said + b"\r\n\r\n")
        status = await reader.readline()
        writer.close()
    assert b" 400 " in status
    assert "Marker" not in caplog.text
    assert "an HTTP request was refused" in caplog.text
