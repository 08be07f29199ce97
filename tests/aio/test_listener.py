"""The listening port: IPv6 beside IPv4, for neighbours."""

from __future__ import annotations

import asyncio
import socket

import pytest
from aiohttp import web

from p2pmed.aio import listener as module
from p2pmed.aio.gate import AcceptGate
from p2pmed.aio.listener import Listener, is_near
from p2pmed.limits import KNOCKS_MAX


def _has_ipv6() -> bool:
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
    except OSError:
        return False
    return True


async def _accept(request: web.Request) -> web.StreamResponse:
    return web.Response(text="here")


async def _answer(port: int, host: str = "::1", own: str | None = None) -> bytes:
    local = None if own is None else (own, 0)
    try:
        reader, writer = await asyncio.open_connection(host, port, local_addr=local)
    except ConnectionResetError:
        return b""
    writer.write(b"GET /p2pmed/v1 HTTP/1.0\r\n\r\n")
    try:
        return await reader.read()
    except ConnectionResetError:
        return b""
    finally:
        writer.close()


@pytest.mark.skipif(not _has_ipv6(), reason="no IPv6 here")
async def test_every_address_is_ipv6_too_but_for_neighbours_only(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The same port answers over IPv6; who is not on the LAN is cut without a word."""
    listener = Listener(AcceptGate(), _accept)
    port = await listener.open("0.0.0.0", 0)
    try:
        assert (await _answer(port)).endswith(b"here")
    finally:
        await listener.close()
    monkeypatch.setattr(module, "is_near", lambda host: False)
    strict = Listener(AcceptGate(), _accept)
    port = await strict.open("0.0.0.0", 0)
    try:
        assert await _answer(port) == b""
    finally:
        await strict.close()


@pytest.mark.promise("threats.md", "floods of connections")
async def test_who_comes_too_often_is_refused_and_another_address_is_not() -> None:
    """Beyond its budget a connection is closed at once; the budgets of others are whole."""
    gate = AcceptGate()
    listener = Listener(gate, _accept)
    port = await listener.open("127.0.0.1", 0)
    try:
        answers = [await _answer(port, "127.0.0.1") for _ in range(3 * KNOCKS_MAX)]
        assert answers[0].endswith(b"here")
        assert gate.cut == answers.count(b"") > 0
        assert (await _answer(port, "127.0.0.1", own="127.0.0.2")).endswith(b"here")
    except OSError as error:
        pytest.skip(f"this system has only one loopback address: {error}")
    finally:
        await listener.close()


@pytest.mark.parametrize(
    ("host", "near"),
    [("fe80::1", True), ("fd00::1", True), ("::1", True), ("2a00:1450::1", False), ("x", False)],
)
def test_who_is_a_neighbour(host: str, near: bool) -> None:
    """Link-local and private addresses are; what the internet routes is not."""
    assert is_near(host) is near


@pytest.mark.promise("threats.md", "floods of connections")
async def test_neighbours_over_ipv6_have_a_budget_too(monkeypatch: pytest.MonkeyPatch) -> None:
    listener, doors = Listener(AcceptGate(), _accept), []
    monkeypatch.setattr(listener, "_listen", lambda family, address, admits: doors.append(admits))
    listener._listen_on_ipv6(0, is_public=False)
    (admits,) = doors
    assert {admits("::1") for _ in range(3 * KNOCKS_MAX)} == {True, False}
