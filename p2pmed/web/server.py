"""The node's HTTP server on this machine: programs by token, people by signing in.

It listens on loopback. Beyond it a node serves the same pages once they are shared, and encrypted
only (``lan.py``). Without the extra ``pages`` it serves programs, and tells browsers how to get it.
"""

from __future__ import annotations

import asyncio
import errno
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Final

from aiohttp import web

from p2pmed.errors import ConfigError
from p2pmed.extras import Extra
from p2pmed.medical.exchange.epcis_server.routes import add_epcis
from p2pmed.medical.exchange.fhir_server.routes import add_fhir
from p2pmed.node.node import Node
from p2pmed.sentences import say
from p2pmed.web.api import add_api
from p2pmed.web.guard import HOST, host_fault
from p2pmed.web.lan import Lan, serve_lan
from p2pmed.web.problems import problem
from p2pmed.web.silent import KEEP_ALIVE_S, Silent
from p2pmed.web.trust import trust_app

PORTS_TRIED: Final = 20
"""From the one in the settings on: several homes of one machine each take the next."""
REQUEST_BYTES_MAX: Final = 1024 * 1024
HEADERS: Final = {
    "Content-Security-Policy": "default-src 'none'; style-src 'self'; script-src 'self'; "
    "img-src 'self' data:; media-src 'self'; connect-src 'self'; form-action 'self'; "
    "base-uri 'none'; frame-ancestors 'none'",
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
}

log = logging.getLogger("p2pmed.web")

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


@asynccontextmanager
async def serve_http(node: Node, port: int) -> AsyncIterator[int]:
    """Serve until the block ends; gives the port. Raises ``ConfigError`` if none is free."""
    bound = 0
    lan: Lan | None = None

    @web.middleware
    async def guarded(request: web.Request, handler: Handler) -> web.StreamResponse:
        if request.secure and lan is not None:
            fault = host_fault(request, lan.port, lan.names)
        else:
            fault = host_fault(request, bound)
        if fault:
            return problem(421, fault, f"ask http://{HOST}:{bound}")
        try:
            return _kept_apart(request, await handler(request))
        except web.HTTPException as error:
            if error.status < 400:
                _kept_apart(request, error)
                raise
            return refused(request, error.status, error.reason.lower())
        except Exception as error:
            log.error("a request failed: %s", type(error).__name__)  # its words may be a patient's
            log.debug("where it failed", exc_info=error)
            return refused(request, 500, "the node failed to answer", "see the node's log")

    def refused(request: web.Request, status: int, title: str, hint: str = "") -> web.Response:
        """For a person, who has a browser, a page with a way back."""
        if "text/html" not in request.headers.get("Accept", ""):
            return problem(status, title, hint)
        if site is None:
            error = Extra.PAGES.missing()
            return web.Response(status=status, text=f"{error}: {error.hint}\n")
        title = "There is no such page" if status == 404 else title.capitalize()
        return site.show(request, "sorry.html", status, title=title, hint=hint)

    async def harden(request: web.Request, response: web.StreamResponse) -> None:
        for name, value in HEADERS.items():
            response.headers.setdefault(name, value)

    app = web.Application(client_max_size=REQUEST_BYTES_MAX, middlewares=[guarded])
    app.on_response_prepare.append(harden)
    add_api(app, node)
    add_fhir(app, node)
    add_epcis(app, node)
    site = None
    if Extra.PAGES.is_installed:
        from p2pmed.web.pages.first import add_pages

        site = add_pages(app, node)
    plain = trust_app(node, site)
    plain.on_response_prepare.append(harden)
    async with _ready(app) as runner, _ready(plain) as words:
        bound = await _listen(runner, port)
        async with serve_lan(node, runner, words) as lan:
            yield bound


@asynccontextmanager
async def _ready(app: web.Application) -> AsyncIterator[web.AppRunner]:
    silent = Silent(app)
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=2, keepalive_timeout=KEEP_ALIVE_S)
    await runner.setup()
    assert runner.server is not None  # it is set up
    watching = asyncio.create_task(silent.watch(runner.server))
    try:
        yield runner
    finally:
        watching.cancel()
        await runner.cleanup()


def _kept_apart(request: web.Request, response: web.StreamResponse) -> web.StreamResponse:
    """Cookies of an encrypted page are never sent in the clear, which any server could ask for."""
    if request.secure:
        for cookie in response.cookies.values():
            cookie["secure"] = True
    return response


async def _listen(runner: web.AppRunner, port: int) -> int:
    for tried in range(port, port + PORTS_TRIED) if port else (0,):
        try:
            await web.TCPSite(runner, HOST, tried).start()
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise ConfigError(
                    say("no page can be served on {0}: {1}", HOST, error.strerror)
                ) from None
            continue
        return int(runner.addresses[0][1])
    raise ConfigError(
        say("all ports from {0} to {1} are taken on {2}", port, port + PORTS_TRIED - 1, HOST),
        hint="choose another for `web` in p2pmed.toml",
    )
