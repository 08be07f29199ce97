"""The node's HTTP server on this machine: programs by token, people by signing in.

It listens on loopback. Beyond it a node serves the same pages once they are shared, and encrypted
only (``lan.py``). Without the extra ``pages`` it serves programs, and tells browsers how to get it.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import re
import socket
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager
from ipaddress import ip_address
from typing import TYPE_CHECKING, Final

from aiohttp import web

from p2pmed.aio.http_log import HTTP_LOG
from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import SecurityEvent
from p2pmed.app.web.api import add_api
from p2pmed.app.web.guard import HOST, NAMES, bearer, host_fault, is_ours
from p2pmed.app.web.idle_connections import KEEP_ALIVE_S, Silent
from p2pmed.app.web.lan import Lan, serve_lan
from p2pmed.app.web.problems import problem
from p2pmed.app.web.trust import trust_app
from p2pmed.errors import ConfigError, Conflict, traceback_places
from p2pmed.extras import OptionalExtra
from p2pmed.node.functions import no_medicine
from p2pmed.node.node import Node
from p2pmed.request import change
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.app.web.pages.site import Site

FIELDS_MAX: Final = 10_000
"""Of one form. A count of the stock sends two for each lot."""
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
    async with serve_site(node, port) as (_, bound):
        yield bound


@asynccontextmanager
async def serve_site(node: Node, port: int) -> AsyncIterator[tuple[Site | None, int]]:
    """``serve_http`` that also gives the pages, if they are installed."""
    bound = 0
    lan: Lan | None = None

    def misdirected(request: web.Request) -> web.Response | None:
        if request.secure and lan is not None:
            fault = host_fault(request, lan.port, lan.names)
        else:
            fault = host_fault(request, bound)
        return problem(421, fault, f"ask http://{HOST}:{bound}") if fault else None

    app = web.Application(client_max_size=REQUEST_BYTES_MAX, client_max_fields=FIELDS_MAX)
    site = _add_routes(app, node, misdirected, is_shared=False)
    plain = trust_app(node, site)
    plain.on_response_prepare.append(_harden)
    async with _ready(app) as runner, _ready(plain) as words:
        bound = await _listen(runner, port)
        async with serve_lan(node, runner, words) as lan:
            yield site, bound


def mount(app: web.Application, node: Node, *, hosts: Iterable[str] = ()) -> None:
    """Add the node's pages and its HTTP, FHIR and EPCIS interfaces to your own application.

    Call it before ``app`` starts, and after adding your routes, which take precedence and stay as
    they are. The node's routes answer on loopback; from elsewhere only over TLS, under one of the
    names ``hosts``. Raises ``ConfigError`` for a node without medicine.
    """
    if not node.has_medicine:
        raise no_medicine()
    if not OptionalExtra.PAGES.is_installed:
        missing = OptionalExtra.PAGES.missing()
        log.warning("only the interfaces for programs are served: %s: %s", missing, missing.hint)
    names = (*NAMES, *(host.lower() for host in hosts))

    def misdirected(request: web.Request) -> web.Response | None:
        local = request.get_extra_info("sockname")
        host, port = local[:2] if isinstance(local, tuple) else ("0.0.0.0", 0)  # noqa: S104
        if not request.secure and not ip_address(host).is_loopback:
            return problem(421, "not a name of this host", f"ask http://{HOST}:{port}")
        fault = host_fault(request, port, names if request.secure else NAMES)
        return problem(421, fault, f"ask http://{HOST}:{port}") if fault else None

    _add_routes(app, node, misdirected, is_shared=True)


def _add_routes(
    app: web.Application,
    node: Node,
    misdirected: Callable[[web.Request], web.Response | None],
    *,
    is_shared: bool,
) -> Site | None:
    """Add all routes with their guards; in a shared ``app`` these leave other routes alone."""

    def is_foreign(request: web.Request) -> bool:
        return is_shared and request.match_info.route not in ours

    @web.middleware
    async def guarded(request: web.Request, handler: Handler) -> web.StreamResponse:
        if is_foreign(request):
            return await handler(request)
        if (refusal := misdirected(request)) is not None:
            return refusal
        change(origin=request.remote or "")  # for this request's task
        try:
            return _kept_apart(request, _noted(node, request, await handler(request)))
        except web.HTTPException as error:
            if error.status < 400:
                _kept_apart(request, error)
                raise
            return refused(request, error.status, _cause(request, error))
        except Exception as error:
            # Its words may be a patient's.
            log.error("a request failed: %s at %s", type(error).__name__, traceback_places(error))
            log.debug("where it failed", exc_info=error)
            staff_of(node.sessions).note(SecurityEvent.FAILED, type(error).__name__, who="")
            return refused(request, 500, "the node failed to answer", say("see the node's log"))

    def refused(request: web.Request, status: int, title: str, hint: str = "") -> web.Response:
        """For a person, who has a browser, a page with a way back."""
        if "text/html" not in request.headers.get("Accept", ""):
            return problem(status, title, hint)
        if site is None:
            error = OptionalExtra.PAGES.missing()
            return web.Response(status=status, text=f"{error}: {error.command_hint}\n")
        if status not in (413, 500):  # the others have only HTTP's own words
            unfit = say("this page cannot take such a request ({0})", status)
            title = "There is no such page" if status == 404 else unfit
        return site.show(request, "sorry.html", status, title=title, hint=hint)

    async def harden(request: web.Request, response: web.StreamResponse) -> None:
        if not is_foreign(request):
            await _harden(request, response)

    before = set(app.router.routes())
    app.middlewares.append(guarded)
    app.on_response_prepare.append(harden)
    site = _add_interfaces(app, node)
    ours = set(app.router.routes()) - before
    return site


def _add_interfaces(app: web.Application, node: Node) -> Site | None:
    add_api(app, node)
    for application in node.applications:
        application.routes(app, node)
    site = None
    if OptionalExtra.PAGES.is_installed:
        from p2pmed.app.web.pages.site import Site

        site = Site(node, app)
        for function in node.functions:
            site.add_application(function)
        for application in sorted(node.applications, key=_is_bundled):
            with site.adding("" if _is_bundled(application) else type(application).__name__):
                application.pages(site)
    return site


def _is_bundled(application: object) -> bool:
    """Whether an application is part of p2pmed."""
    return type(application).__module__.startswith("p2pmed.")


def _noted(node: Node, request: web.Request, answer: web.StreamResponse) -> web.StreamResponse:
    """Log a refused token or origin by its route: the address itself may name a patient."""
    route = request.match_info.route.resource
    is_program = "Authorization" in request.headers
    is_foreign = request.method == "POST" and not is_ours(request)
    if answer.status in (401, 403) and (is_program or is_foreign) and route is not None:
        token = node.tokens.of(bearer(request))
        about = f"{answer.status} {route.canonical} {token.name if token else ''}".strip()
        staff_of(node.sessions).note(SecurityEvent.REFUSED, about, who=token.staff if token else "")
    return answer


def _cause(request: web.Request, error: web.HTTPException) -> str:
    """Why aiohttp refused a request; for one that is too large, the bound."""
    if error.status != 413:
        return error.reason.lower()
    if most := re.search(r"fields (\d+)", error.text or ""):
        return say("more than {0} values", most[1])
    return say("more than {0} bytes", request.client_max_size)


async def _harden(request: web.Request, response: web.StreamResponse) -> None:
    for name, value in HEADERS.items():
        response.headers.setdefault(name, value)


@asynccontextmanager
async def _ready(app: web.Application) -> AsyncIterator[web.AppRunner]:
    silent = Silent(app)
    runner = web.AppRunner(
        app, access_log=None, logger=HTTP_LOG, shutdown_timeout=2, keepalive_timeout=KEEP_ALIVE_S
    )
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
            # Not by the loop: uvloop hides that another process took the port after `bind`.
            listening = socket.create_server((HOST, tried))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise ConfigError(
                    say("no page can be served on {0}: {1}", HOST, error.strerror)
                ) from None
            continue
        await web.SockSite(runner, listening).start()
        return int(runner.addresses[0][1])
    raise Conflict(
        say("all ports from {0} to {1} are taken on {2}", port, port + PORTS_TRIED - 1, HOST),
        hint="choose another for `web` in p2pmed.toml",
    )
