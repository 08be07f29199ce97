"""The port that peers connect to: the accept gate, then one path, then a WebSocket.

The event loops' own servers take whatever waits, however much that is, and make a protocol for
each. Here ``Door`` takes ``ACCEPTS_AT_ONCE`` and then rests, and a refused one costs an ``accept``
and a ``close``: a flood is kept waiting by the kernel and not by the node's other work.

``0.0.0.0`` is every address of the machine; beside it the same port is opened for IPv6. Only a
county takes every caller there. Any other node cuts a peer from outside its networks before that
has said a word: a clinic that gets IPv6 from its provider has no firewall that it knows of.
"""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import logging
import socket
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from p2pmed.aio.gate import AcceptGate
from p2pmed.aio.http import web
from p2pmed.aio.http_log import HTTP_LOG
from p2pmed.aio.interfaces import host_text, is_on_lan
from p2pmed.discovery.records import format_address
from p2pmed.errors import ConfigError
from p2pmed.system.sockets import NO_LINGER, limit_segments, round_trip_ms, watch

log = logging.getLogger(__name__)

PATH: Final = "/p2pmed/v1"
PAIRING_PATH: Final = "/p2pmed/pair/1"
RELAY_PATH: Final = "/p2pmed/relay/1"
SUBPROTOCOL: Final = "p2pmed.v1"
GREETED: Final = "p2pmed.v1.greeted"
"""The same, chosen by whoever took the first message of the handshake from the request."""
FAR: Final = "p2pmed.v1.far"
"""As ``GREETED``, and both ends use a far line's timers (``spec/channel.md``, 5.4)."""
GREETING: Final = "P2pmed-Greeting"
"""The header with that message, in hexadecimal digits."""
CALLER_PORT: Final = "P2pmed-Port"
"""The header with the TCP port of a village that takes the line for near."""
SMALL_PACKETS: Final = "P2pmed-Small"
"""The header of a caller whose last connection stalled, and whose system cannot limit segments."""
FAR_SEGMENT_BYTES: Final = 1_200
"""With its headers it fits 1,280 bytes, which every IPv6 path carries."""
SMALL_SEGMENT_BYTES: Final = 536
"""After a connection has stalled: what every IPv4 host must take."""
SMALL_SEGMENTS_S: Final = 900
"""How long a county heeds that header: longer than the pause before the caller's next dial."""
LAN_ROUND_TRIP_MS: Final = 30
EVERYWHERE: Final = "0.0.0.0"  # noqa: S104 (a clinic's peers are on its LAN)
ACCEPT_BACKLOG: Final = 128
ACCEPTS_AT_ONCE: Final = 4
REST_S: Final = 0.01
"""So at most 400 connections a second are looked at. Refusing one takes some 25 us, but a handshake
two milliseconds, and other work has its turn between."""
NO_SPACE_S: Final = 1.0
"""Rest when this process has no file descriptor left."""
CLOSE_S: Final = 2.0
"""How long closing waits for parting words."""


class Door:
    """One listening socket; ``welcome`` gets the connections that ``admits`` lets in."""

    def __init__(
        self,
        listening: socket.socket,
        admits: Callable[[str], bool],
        welcome: Callable[[socket.socket], None],
    ) -> None:
        self._socket = listening
        self._admits = admits
        self._welcome = welcome
        self._stop: Callable[[], object] = lambda: None
        """Ends the watch, or the rest."""

    def open(self) -> None:
        """Take connections from now on."""
        self._stop = watch(self._socket, self._answer)

    def close(self) -> None:
        """Take no further connections; harmless when repeated."""
        if self._socket.fileno() >= 0:
            self._stop()
            self._socket.close()

    def limit_segments(self, size: int) -> None:
        """Limit the TCP segments of later connections, unless they all come from this machine."""
        if not ipaddress.ip_address(self._socket.getsockname()[0]).is_loopback:
            limit_segments(self._socket, size)

    def _answer(self) -> None:
        for _ in range(ACCEPTS_AT_ONCE):
            try:
                line, name = self._socket.accept()
            except BlockingIOError, ConnectionError:  # nobody more, or gone meanwhile
                return
            except OSError as error:
                log.warning("no connection can be taken: %s", type(error).__name__)
                self._rest(NO_SPACE_S)
                return
            if self._admits(host_text(name)):
                line.setblocking(False)
                self._welcome(line)
            else:
                with line, suppress(OSError):  # macOS refuses options once the peer has reset
                    line.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, NO_LINGER)
        self._rest(REST_S)

    def _rest(self, seconds: float) -> None:
        self._stop()
        self._stop = asyncio.get_running_loop().call_later(seconds, self.open).cancel


class Listener:
    """Hands each request for the peers' path to ``accept``."""

    def __init__(
        self, gate: AcceptGate, accept: Callable[[web.Request], Awaitable[web.StreamResponse]]
    ) -> None:
        self._gate = gate
        self._accept = accept
        self._runner: web.AppRunner | None = None
        self._doors: list[Door] = []
        self._arrivals: set[asyncio.Task[None]] = set()
        self._small_until: asyncio.TimerHandle | None = None

    async def open(self, host: str, port: int, *, is_public: bool = False) -> int:
        """Listen; the port, which is another one if 0 was asked for.

        With ``is_public``, callers from any IPv6 network are taken.
        Raises ``ConfigError`` if the address cannot be listened on. Cancelling leaves nothing
        open.
        """
        app = web.Application()
        app.router.add_get(PATH, self._accept)
        app.router.add_get(PAIRING_PATH, self._accept)
        app.router.add_get(RELAY_PATH, self._accept)
        self._runner = web.AppRunner(
            app, access_log=None, logger=HTTP_LOG, shutdown_timeout=CLOSE_S
        )
        await self._runner.setup()
        try:
            for family, name in await _names_of(host, port):
                port = self._listen(family, (name, port), self._gate.admits)
            if host == EVERYWHERE and socket.has_ipv6:
                self._listen_on_ipv6(port, is_public)
        except BaseException as error:
            await self.close()
            if isinstance(error, OSError):
                raise _cannot_listen(error, host, port) from None
            raise
        if is_public:
            self._limit_segments(FAR_SEGMENT_BYTES)
        return port

    def _limit_segments(self, size: int) -> None:
        if self._small_until is not None:
            self._small_until.cancel()
        for door in self._doors:
            door.limit_segments(size)

    def use_small_segments(self) -> None:
        """Use small TCP segments on new connections for a while; an open one cannot change."""
        self._limit_segments(SMALL_SEGMENT_BYTES)
        later = asyncio.get_running_loop().call_later
        self._small_until = later(SMALL_SEGMENTS_S, self._limit_segments, FAR_SEGMENT_BYTES)

    def _listen(self, family: int, address: tuple[str, int], admits: Callable[[str], bool]) -> int:
        listening = socket.create_server(address, family=family, backlog=ACCEPT_BACKLOG)
        listening.setblocking(False)
        door = Door(listening, admits, self._arrive)
        door.open()
        self._doors.append(door)
        return int(listening.getsockname()[1])

    def _listen_on_ipv6(self, port: int, is_public: bool) -> None:
        def admits(host: str) -> bool:
            return self._gate.admits(host) and (is_public or is_near(host))

        try:
            self._listen(socket.AF_INET6, ("::", port), admits)
        except OSError as error:  # no IPv6 here, or the port is another's there
            log.info("not listening on IPv6: %s", type(error).__name__)

    def _arrive(self, line: socket.socket) -> None:
        task = asyncio.get_running_loop().create_task(self._serve(line))
        self._arrivals.add(task)
        task.add_done_callback(self._arrivals.discard)

    async def _serve(self, line: socket.socket) -> None:
        assert self._runner is not None
        assert self._runner.server is not None
        try:
            transport, _ = await asyncio.get_running_loop().connect_accepted_socket(
                self._runner.server, line
            )
        except OSError:  # it went as soon as it came
            line.close()
        else:
            self._gate.enter(transport)

    def stop(self) -> None:
        """Take no more connections."""
        for door in self._doors:
            door.close()
        self._doors = []
        if self._small_until is not None:
            self._small_until.cancel()

    async def close(self) -> None:
        """End what is left."""
        self.stop()
        await asyncio.gather(*self._arrivals, return_exceptions=True)
        if self._runner is not None:
            await self._runner.cleanup()


async def _names_of(host: str, port: int) -> list[tuple[int, str]]:
    """Family and number of each address that ``host`` means."""
    found = await asyncio.get_running_loop().getaddrinfo(
        host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
    )
    return list(dict.fromkeys((family, str(name[0])) for family, _, _, _, name in found))


def is_near(host: str) -> bool:
    """Whether ``host`` is private, or on one of this machine's networks."""
    try:
        return not ipaddress.ip_address(host).is_global or is_on_lan(host)
    except ValueError:
        return False


def request_fault(request: web.Request) -> int | None:
    """The status that refuses a request, or ``None`` if it may upgrade."""
    if "Origin" in request.headers:
        return 403  # a web page in somebody's browser
    offered = [
        part.strip() for part in request.headers.get("Sec-WebSocket-Protocol", "").split(",")
    ]
    if request.headers.get("Upgrade", "").lower() != "websocket" or SUBPROTOCOL not in offered:
        return 426
    return None


def caller_of(request: web.Request, host: str) -> str:
    """Where a request comes from: ``host``, or whom a reverse proxy on a private address names."""
    named = request.headers.get("X-Forwarded-For", "").rpartition(",")[2].strip()
    with suppress(ValueError):
        return str(ipaddress.ip_address(named)) if is_near(host) else host
    return host


def is_tunnelled(request: web.Request) -> bool:
    """Whether a village only seems near: a relay has changed its port, or a VPN takes long."""
    port, peer = request.headers.get(CALLER_PORT), request.get_extra_info("peername")
    if port is None or not isinstance(peer, tuple):
        return False
    is_slow = round_trip_ms(request.get_extra_info("socket")) >= LAN_ROUND_TRIP_MS
    return is_slow or port != str(peer[1])


def greeting_of(request: web.Request) -> bytes:
    """What the request brought of the handshake; empty if that is nothing or no such thing."""
    try:
        return bytes.fromhex(request.headers.get(GREETING, ""))
    except ValueError:
        return b""


def _cannot_listen(error: OSError, host: str, port: int) -> ConfigError:
    where = format_address(host, port)
    said = {
        errno.EADDRINUSE: (
            f"another program already listens on {where}",
            "stop the other program (perhaps a second p2pmed), or choose another port",
        ),
        errno.EACCES: (
            f"this user may not listen on {where}",
            "choose a port above 1023",
        ),
        errno.EADDRNOTAVAIL: (
            f"this machine has no address {host}",
            "listen on 0.0.0.0, or on an address that this machine has",
        ),
    }
    message, hint = said.get(
        error.errno or 0, (f"cannot listen on {where}", "check the address and the port")
    )
    return ConfigError(message, hint=hint)
