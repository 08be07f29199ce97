"""Sockets for enrolment by short codes: a WebSocket on the issuer's port, found by mDNS.

The issuer is announced as a node of a made-up network, whose tag every laptop knows. That is only a
hint where to connect: the codes decide (``transport/pairing_protocol.py``).
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final, TypeAlias

import aiohttp
from aiohttp import web

from p2pmed.aio.clock import SystemEntropy, system_rng
from p2pmed.aio.interfaces import reachable
from p2pmed.aio.listener import PAIRING_PATH, SUBPROTOCOL
from p2pmed.aio.mdns import Mdns
from p2pmed.discovery.records import hint_addresses, network_tag
from p2pmed.limits import NOISE_FRAME_BYTES_MAX, START_BYTES

TAG: Final = network_tag(b"p2pmed/1 pairing")
LOOK_S: Final = 2.0
"""Between looks at the machine's interfaces."""
CONNECT_S: Final = 3.0
HEARTBEAT_S: Final = 10.0
"""A laptop that was switched off keeps the next one waiting for little more than this."""
FOUND_MAX: Final = 16

Socket: TypeAlias = "web.WebSocketResponse | aiohttp.ClientWebSocketResponse"


async def next_frame(socket: Socket) -> bytes:
    """The next binary message. Raises ``ConnectionError`` if anything else comes."""
    message = await socket.receive()
    if message.type is not aiohttp.WSMsgType.BINARY:
        raise ConnectionError
    return bytes(message.data)


async def accepted(request: web.Request) -> web.WebSocketResponse:
    """The issuer's end of a connection. Raises ``ConnectionError``."""
    socket = web.WebSocketResponse(
        heartbeat=HEARTBEAT_S,
        max_msg_size=NOISE_FRAME_BYTES_MAX + 1,
        compress=False,
        protocols=(SUBPROTOCOL,),
        timeout=1.0,
    )
    await socket.prepare(request)
    return socket


@asynccontextmanager
async def dialled(address: str) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
    """The laptop's end. Raises ``ConnectionError`` if nobody enrols at ``address``."""

    async def no_redirect(*_: object) -> None:
        raise ConnectionError  # a stranger must not send us beyond the LAN

    trace = aiohttp.TraceConfig()
    trace.on_request_redirect.append(no_redirect)
    async with aiohttp.ClientSession(trace_configs=[trace]) as session:
        try:
            async with asyncio.timeout(CONNECT_S):
                socket = await session.ws_connect(
                    f"http://{address}{PAIRING_PATH}",
                    protocols=(SUBPROTOCOL,),
                    heartbeat=HEARTBEAT_S,
                    max_msg_size=NOISE_FRAME_BYTES_MAX + 1,
                )
        except aiohttp.ClientError, OSError, ValueError:
            raise ConnectionError from None
        async with socket:
            yield socket


async def announce(host: str, port: int, *, nearby: bool) -> None:
    """Say on the LAN that laptops are enrolled at ``port``, until cancelled."""
    await _multicast(host, port, nearby, lambda hosts, port, process: None)


@asynccontextmanager
async def issuers(host: str, *, nearby: bool) -> AsyncIterator[dict[bytes, tuple[str, ...]]]:
    """The IPv4 addresses of each process that announces itself; it fills while the block runs."""
    found: dict[bytes, tuple[str, ...]] = {}
    is_local = nearby or host.startswith("127.")

    def heard(hosts: list[str], port: int, process: bytes) -> None:
        ipv4, own = [each for each in hosts if ":" not in each], reachable(host, nearby=nearby)
        addresses = hint_addresses(ipv4, port, loopback=is_local, interfaces=own)
        if addresses and len(found) < FOUND_MAX:
            found[process] = addresses

    task = asyncio.create_task(_multicast(host, 0, nearby, heard))
    try:
        yield found
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def _multicast(
    host: str, port: int, nearby: bool, received: Callable[[list[str], int, bytes], None]
) -> None:
    start = SystemEntropy().token(START_BYTES)
    mdns = Mdns(network_tag=TAG, port=port, start=start, on_hint=received, rng=system_rng())
    running = asyncio.create_task(mdns.run())
    try:
        while True:
            mdns.follow(reachable(host, nearby=nearby))
            await asyncio.sleep(LOOK_S)
    finally:
        running.cancel()
        with suppress(asyncio.CancelledError):
            await running
        await mdns.close()
