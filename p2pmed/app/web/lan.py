"""The pages beyond this machine: always encrypted, and only once somebody shared them.

One port takes both kinds of connections, so that there is one address to type. Those that begin as
TLS go to the pages. All others get only the certificate, and how to trust it.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import ssl
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Any, Final

from aiohttp import web

from p2pmed.app.web.guard import HOST
from p2pmed.app.web.own_certificate import OwnCertificate
from p2pmed.app.web.shared_pages import Shared
from p2pmed.app.web.tls import SERVER_DAYS, certify, install, install_chain
from p2pmed.errors import ConfigError, Conflict, P2pmedError
from p2pmed.node.node import Node
from p2pmed.sentences import say

TLS_RECORD: Final = b"\x16"
"""The first byte of every TLS connection (RFC 8446, 5.1: handshake); no HTTP request has it."""
FIRST_BYTE_S: Final = 10.0
IDLE_S: Final = 60.0
"""An open stream of events says something every 15 seconds."""
CONNECTIONS_MAX: Final = 256
OF_ONE_MAX: Final = 24
"""From one address: a browser opens six."""
PIECE: Final = 64 * 1024
LOOK_S: Final = 30.0
"""How often the machine's addresses are looked at."""
DAY_MS: Final = 86_400_000
RENEW_MS: Final = (SERVER_DAYS - 30) * DAY_MS

log = logging.getLogger("p2pmed.web")


class Lan:
    """Listens beyond loopback while the pages are shared."""

    def __init__(self, node: Node, pages: web.BaseRunner, words: web.BaseRunner) -> None:
        self._node = node
        self._pages = pages
        self._site_runner = words
        self._context, self._own_context = _context(), _context()
        self._context.sni_callback = self._choose
        self._own: OwnCertificate | None = None
        self._hosts: Sequence[str] = ()
        self._authority = b""
        self._since = 0
        self._ports = (0, 0)
        """On loopback: of the pages behind TLS, and of the answers to unencrypted requests."""
        self._listening: asyncio.Server | None = None
        self._open: dict[asyncio.StreamWriter, str] = {}
        """Connections, with the address of each."""
        self._changing = asyncio.Lock()
        self.port = 0

    @property
    def names(self) -> tuple[str, ...]:
        """Names of this host that its certificates have."""
        return (*self._hosts, self._own.host) if self._own else tuple(self._hosts)

    def _choose(self, connection: Any, name: str | None, _: object) -> None:
        """Devices that installed the clinic's authority go on using the other addresses."""
        if self._own is not None and (name or "").lower() == self._own.host:
            connection.context = self._own_context

    async def set(self, shared: Shared | None) -> None:
        """Listen as ``shared`` says; ``None``: on loopback only. Raises ``Conflict``."""
        async with self._changing:
            if shared is None or (self._listening is not None and shared.port != self.port):
                self._close()
            if shared is None:
                return
            await self._renew(shared)
            if self._listening is None:
                await self._listen(shared.port)

    async def follow(self) -> None:
        """Renew the certificate before it ends, and when the machine's addresses change."""
        while True:
            try:
                await self.set(self._node.pages.shared())
            except P2pmedError as error:
                log.warning("no pages beyond this machine: %s. %s", error, error.hint)
            await asyncio.sleep(LOOK_S)

    async def _renew(self, shared: Shared) -> None:
        if (own := self._node.pages.own_certificate()) is not None and own != self._own:
            await _in_thread(install_chain, self._own_context, own.chain, own.key)
        self._own = own
        hosts = self._node.pages.hosts(shared)
        now = self._node.desk.now_ms()
        fresh = -DAY_MS < now - self._since < RENEW_MS  # a clock that was wrong is put right
        if (hosts, shared.certificate) == (self._hosts, self._authority) and fresh:
            return
        authority = self._node.pages.authority(shared)
        await _in_thread(install, self._context, *certify(authority, hosts, now))
        self._hosts, self._authority = hosts, shared.certificate
        self._since = now

    async def _listen(self, port: int) -> None:
        if not all(self._ports):
            pages = web.TCPSite(self._pages, HOST, 0, ssl_context=self._context)
            words = web.TCPSite(self._site_runner, HOST, 0)
            await pages.start()
            await words.start()
            self._ports = (self._pages.addresses[-1][1], self._site_runner.addresses[-1][1])
        # A node without network, as tests and tools open it, stays on this machine.
        host = self._node.desk.settings.host if self._node.port else HOST
        try:
            self._listening = await asyncio.start_server(self._take, host, port)
        except OSError as error:
            raise Conflict(
                say("port {0} is not free for the pages: {1}", port, error.strerror),
                hint="choose another: `p2pmed pages share --port 7444`",
            ) from None
        self.port = port

    def _close(self) -> None:
        if self._listening is not None:
            self._listening.close()
            self._listening = None
            for connection in self._open:
                connection.close()

    async def close(self) -> None:
        """Take no further connections."""
        await self.set(None)

    async def _take(self, near: asyncio.StreamReader, back: asyncio.StreamWriter) -> None:
        """Carry one connection to where it belongs, until either side ends it."""
        peer = str((back.get_extra_info("peername") or ("",))[0])
        if len(self._open) >= CONNECTIONS_MAX or [*self._open.values()].count(peer) >= OF_ONE_MAX:
            back.close()
            return
        self._open[back] = peer
        try:
            async with asyncio.timeout(FIRST_BYTE_S):
                first = await near.read(1)
            if first:
                port = self._ports[0 if first == TLS_RECORD else 1]
                far, on = await asyncio.open_connection(HOST, port)
                on.write(first)
                with contextlib.closing(on):
                    await _carry((near, on), (far, back))
        except OSError, TimeoutError:
            pass  # it went away, or never said anything
        finally:
            del self._open[back]
            back.close()


def _context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("ECDHE+AESGCM:ECDHE+CHACHA20")
    return context


async def _in_thread(installing: Callable[..., None], *given: object) -> None:
    try:
        await asyncio.to_thread(installing, *given)
    except OSError as error:
        raise ConfigError(
            say("the pages' certificate cannot be written: {0}", error.strerror),
            hint="free some space",
        ) from None


async def _carry(*ways: tuple[asyncio.StreamReader, asyncio.StreamWriter]) -> None:
    """Both ways at once, until one ends or nothing has moved for a while."""
    moved = [True]

    async def one_way(source: asyncio.StreamReader, to: asyncio.StreamWriter) -> None:
        while piece := await source.read(PIECE):
            moved[0] = True
            to.write(piece)
            await to.drain()

    tasks = [asyncio.create_task(one_way(*way)) for way in ways]
    try:
        ended: set[asyncio.Task[None]] = set()
        while moved[0] and not ended:
            moved[0] = False
            ended, _ = await asyncio.wait(
                tasks, timeout=IDLE_S, return_when=asyncio.FIRST_COMPLETED
            )
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


@asynccontextmanager
async def serve_lan(node: Node, pages: web.BaseRunner, words: web.BaseRunner) -> AsyncIterator[Lan]:
    """Serve the shared pages until the block ends; both runners are set up."""
    lan = Lan(node, pages, words)
    following = asyncio.create_task(lan.follow())
    node.pages.server = lan.set
    try:
        yield lan
    finally:
        node.pages.server = None
        following.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await following
        await lan.close()
