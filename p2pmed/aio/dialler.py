"""One dial up to its open WebSocket: its socket, its time limit, and why it failed.

A far line often drops large packets without a word (a path MTU black hole). A dial therefore
announces small TCP segments, which both ends then keep to. Windows and macOS have no such option,
so a county's listener announces them too, and smaller ones on request.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator
from typing import Any, Final

from p2pmed.aio.certificates import certificate_fault
from p2pmed.aio.http import aiohttp
from p2pmed.aio.interfaces import is_on_lan
from p2pmed.aio.listener import (
    CALLER_PORT,
    FAR,
    FAR_SEGMENT_BYTES,
    GREETED,
    SMALL_PACKETS,
    SMALL_SEGMENT_BYTES,
    SUBPROTOCOL,
)
from p2pmed.discovery.diagnosis import Cause
from p2pmed.discovery.web_addresses import Endpoint
from p2pmed.system.sockets import limit_segments
from p2pmed.values import MutableStruct, field

NEAR_CONNECT_MS: Final = 5_000
FAR_CONNECT_MS: Final = 20_000
"""For the TCP connection. A dial that waits longer only repeats its packets ever more seldom."""
DIAL_MS_MAX: Final = 60_000
"""Up to the open WebSocket: with a proxy and TLS, five round trips of 10 s."""
TINY_WINDOW_BYTES: Final = 1_024
"""The last resort, which is slow: no sender's segment exceeds the receiver's window."""
PORTAL_STATUSES: Final = frozenset({200, 511})
NODE_OFF_STATUSES: Final = frozenset({502, 503, 504})
"""What a reverse proxy says when the server behind it does not answer."""


class Dial(MutableStruct, eq=False):
    """What is known of one dial while it is under way."""

    stalls: int
    """How many connections in a row to its address have opened, and then carried nothing."""
    is_far: bool = False
    is_village: bool = False
    """Whether the caller is no county's device."""
    has_web_server: bool = False
    asks_small: bool = False
    task: asyncio.Task[None] | None = None
    limit: asyncio.Timeout | None = None
    """Until the WebSocket is open."""
    sockets: list[socket.socket] = field(default_factory=list)
    was_connected: bool = False
    transport: asyncio.Transport | None = None

    def look(self) -> bool:
        """Whether a TCP connection was made; call it before the sockets are closed."""
        for each in self.sockets:
            with contextlib.suppress(OSError):
                self.was_connected = bool(each.getpeername())
        return self.was_connected

    def give_up(self) -> None:
        """End the wait now, with a ``TimeoutError``."""
        if self.limit is not None and not self.limit.expired():
            self.limit.reschedule(asyncio.get_running_loop().time())

    @contextlib.asynccontextmanager
    async def limited(self) -> AsyncIterator[None]:
        """A block that connects, and raises ``TimeoutError`` if that takes too long."""
        watch = asyncio.create_task(self._watch_connection())
        try:
            async with asyncio.timeout(DIAL_MS_MAX / 1_000) as self.limit:
                yield
        finally:
            self.limit = None
            watch.cancel()

    async def _watch_connection(self) -> None:
        """Give up if no TCP connection is made in time; only a connected dial waits long."""
        await asyncio.sleep(NEAR_CONNECT_MS / 1_000)
        if self.is_far and not self.look():
            await asyncio.sleep((FAR_CONNECT_MS - NEAR_CONNECT_MS) / 1_000)
        if not self.look():
            self.give_up()

    def make_socket(self, found: tuple[Any, ...]) -> socket.socket:
        """A socket for this dial; ``found`` is a result of ``getaddrinfo``."""
        family, kind, protocol, _, name = found
        self.sockets.append(line := socket.socket(family, kind, protocol))
        self.is_far = self.is_far or not is_on_lan(str(name[0]))
        # On a LAN one stall is more likely a laptop that was closed.
        is_stuck = self.stalls >= (1 if self.is_far else 2)
        size = SMALL_SEGMENT_BYTES if is_stuck else FAR_SEGMENT_BYTES
        if (self.is_far or is_stuck) and not limit_segments(line, size):
            self.asks_small = is_stuck
            # A web server in front of the county does not heed that request.
            if self.is_far and self.stalls >= (2 if self.has_web_server else 3):
                with contextlib.suppress(OSError):
                    line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, TINY_WINDOW_BYTES)
        return line

    @property
    def protocols(self) -> tuple[str, ...]:
        """The subprotocols to offer, the preferred one first."""
        return (FAR, GREETED, SUBPROTOCOL) if self.is_far else (GREETED, SUBPROTOCOL, FAR)

    def _headers(self, port: int) -> dict[str, str]:
        """Headers that depend on the connection: a name tells nothing until it is resolved."""
        headers = {"Sec-WebSocket-Protocol": ",".join(self.protocols)}
        if self.asks_small:
            headers[SMALL_PACKETS] = "1"
        if self.is_village and not self.is_far:
            headers[CALLER_PORT] = str(port)
        return headers

    def session(self, connector: aiohttp.BaseConnector | None) -> aiohttp.ClientSession:
        """A session for this dial alone, without cookies, redirects or the environment's proxy."""
        from p2pmed.aio.connector import DirectConnector

        return aiohttp.ClientSession(
            connector=connector or DirectConnector(self.make_socket, self._headers),
            cookie_jar=aiohttp.DummyCookieJar(),
            middlewares=(self._keep_transport, no_redirect),
            trust_env=False,
            timeout=aiohttp.ClientTimeout(),  # a dial has its own limits
        )

    async def _keep_transport(
        self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        response = await handler(request)
        if response.connection is not None:
            self.transport = response.connection.transport
        return response


async def no_redirect(
    request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """A peer may not send our dial elsewhere."""
    response = await handler(request)
    if 300 <= response.status < 400:
        response.close()
        raise aiohttp.ClientPayloadError("redirected")
    return response


def goes_by_proxy(endpoint: Endpoint) -> bool:
    """Whether a node that has a proxy uses it: not for a neighbour, whatever its number."""
    return endpoint.goes_by_proxy and (bool(endpoint.scheme) or not is_on_lan(endpoint.host))


def failure_of(error: Exception, dial: Dial) -> tuple[str, Cause | None]:
    """Why a dial failed, in a few words; and the cause, if the error shows one."""
    if isinstance(error, TimeoutError):
        return "timeout", Cause.STALLS if dial.was_connected else Cause.NO_LINE
    if isinstance(error, aiohttp.WSServerHandshakeError):
        return f"refused with status {error.status}", _cause_of_status(error.status)
    if fault := certificate_fault(error):
        return fault, Cause.CERTIFICATE
    if isinstance(error, aiohttp.ClientConnectorError):
        return "unreachable", _cause_of_no_connection(error)
    if isinstance(error, aiohttp.ClientPayloadError):
        return str(error), Cause.PORTAL if str(error) == "redirected" else None
    is_reset = isinstance(error, aiohttp.ClientOSError | aiohttp.ServerDisconnectedError)
    return "connection lost", Cause.TURNED_AWAY if is_reset else None


def _cause_of_status(status: int) -> Cause:
    if status in NODE_OFF_STATUSES:
        return Cause.NOT_RUNNING
    return Cause.PORTAL if status in PORTAL_STATUSES else Cause.OTHER_PROGRAM


def _cause_of_no_connection(error: aiohttp.ClientConnectorError) -> Cause:
    if isinstance(error, aiohttp.ClientSSLError):  # something answers, and does not speak TLS
        return Cause.OTHER_PROGRAM
    if isinstance(error.os_error, ConnectionResetError):
        return Cause.TURNED_AWAY
    return (
        Cause.NOT_RUNNING if isinstance(error.os_error, ConnectionRefusedError) else Cause.NO_LINE
    )
