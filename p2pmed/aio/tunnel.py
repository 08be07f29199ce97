"""Dial a peer through an HTTP proxy, with ``CONNECT`` (RFC 9110, section 9.3.6).

aiohttp asks for a tunnel only to ``wss://`` addresses. It sends a ``ws://`` request to the proxy
itself, and Squid drops the ``Upgrade`` header of that.
"""

from __future__ import annotations

import asyncio
import netrc
import socket
from base64 import b64encode
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

import aiohttp

from p2pmed.discovery.records import format_address
from p2pmed.discovery.web_addresses import Endpoint

if TYPE_CHECKING:
    from aiohttp.client_proto import ResponseHandler
    from aiohttp.tracing import Trace

REPLY_BYTES_MAX: Final = 16_384
MakeSocket = Callable[[tuple[Any, ...]], socket.socket]


class ProxyFailed(aiohttp.ClientPayloadError):
    """The proxy gave no tunnel; the text says why."""


class Tunnels(aiohttp.BaseConnector):
    """Makes every connection through one proxy, which also resolves the peer's name."""

    def __init__(self, proxy: Endpoint, make_socket: MakeSocket) -> None:
        super().__init__(limit=0, force_close=True)
        self._proxy, self._make_socket = proxy, make_socket

    async def _create_connection(
        self,
        req: aiohttp.ClientRequest,
        traces: list[Trace],
        timeout: aiohttp.ClientTimeout,  # noqa: ASYNC109 (aiohttp's signature)
    ) -> ResponseHandler:
        host = req.url.raw_host or ""
        line = await _reach(self._proxy, self._make_socket)
        try:
            await _request_tunnel(line, format_address(host, req.port or 0), self._proxy)
        except BaseException:
            line.close()
            raise
        _, protocol = await asyncio.get_running_loop().create_connection(
            self._factory,
            sock=line,
            ssl=req.ssl if req.is_ssl() else None,  # type: ignore[arg-type]
            server_hostname=host if req.is_ssl() else None,
        )
        return protocol


async def _reach(proxy: Endpoint, make_socket: MakeSocket) -> socket.socket:
    loop = asyncio.get_running_loop()
    with suppress(OSError):
        found = await loop.getaddrinfo(proxy.host, proxy.port, type=socket.SOCK_STREAM)
        for each in found:
            line, name = make_socket(each), each[4]
            line.setblocking(False)
            try:
                await loop.sock_connect(line, name)
            except BaseException as error:
                line.close()
                if not isinstance(error, OSError):
                    raise
            else:
                return line
    raise ProxyFailed("the proxy does not answer")


async def _request_tunnel(line: socket.socket, target: str, proxy: Endpoint) -> None:
    """The peer says nothing before it is asked, so all that comes is the proxy's reply."""
    loop, reply = asyncio.get_running_loop(), b""
    headers = await asyncio.to_thread(login_headers, proxy.host)
    login = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    request = f"CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{login}\r\n"
    await loop.sock_sendall(line, request.encode())
    while b"\r\n\r\n" not in reply and len(reply) < REPLY_BYTES_MAX:
        if not (more := await loop.sock_recv(line, REPLY_BYTES_MAX)):
            break
        reply += more
    version, status, *_ = *reply.split(maxsplit=2), b"", b""
    if not (version.startswith(b"HTTP/") and len(status) == 3 and status.isdigit()):
        raise ProxyFailed("the proxy does not answer")
    if not status.startswith(b"2"):
        raise ProxyFailed(f"the proxy answers {int(status)}")


def login_headers(host: str) -> dict[str, str]:
    """The header for the proxy's own entry in ``~/.netrc``; a ``default`` entry is not sent."""
    with suppress(OSError, netrc.NetrcParseError):
        if entry := netrc.netrc().hosts.get(host):
            secret = b64encode(f"{entry[0]}:{entry[2]}".encode()).decode()
            return {"Proxy-Authorization": f"Basic {secret}"}
    return {}
