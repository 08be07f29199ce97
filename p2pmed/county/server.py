"""A gateway's pages and HTTP interface: the county's views, and a door for bundles.

::

    GET  /health               200 if the database takes writes and a seat answers, else 503
    GET  /v1/views/<view>      a page of a view, as JSON                       token: county.read
    POST /v1/bundles           a bundle as the body; what became of it      token: county.bundles
    GET  /, /views/<view>      the same for people, who sign in with a token

Nothing is kept between two requests, so any gateway can answer the next. It listens on loopback;
a proxy on the same machine adds TLS (``examples/gateway.nginx.conf``). All links are relative, so
the proxy may put it below any path. Opened records are served by seats only.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import datetime
from functools import partial
from typing import Any, Final
from urllib.parse import urlsplit

from aiohttp import BodyPartReader, web

from p2pmed.aio.http_log import HTTP_LOG
from p2pmed.app.staff.tokens import COUNTY, LOOK_S
from p2pmed.app.web.guard import HOST, bearer
from p2pmed.app.web.problems import problem, refused
from p2pmed.app.web.server import HEADERS
from p2pmed.county import schema
from p2pmed.county.database import UNCONFIRMED, Database, DatabaseError, waits_for_standby
from p2pmed.county.gateway import BUNDLE_BYTES_MAX, PIECE, Gateway, NoCountyServer, too_large
from p2pmed.county.queries import ROWS_MAX, VIEWS, read_view
from p2pmed.county.tokens import Unconfirmed
from p2pmed.errors import ConfigError, Denied, P2pmedError, traceback_places
from p2pmed.extras import OptionalExtra
from p2pmed.sentences import say

log = logging.getLogger("p2pmed.county")

READ, BUNDLES = COUNTY
COOKIE: Final = "county"
Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


class _NoToken(Denied):
    """The request shows no token that holds."""


def _is_foreign(request: web.Request, *, is_page: bool) -> bool:
    """Whether a page of another site sent this. Programs name no origin."""
    origin = urlsplit(request.headers.get("Origin", "")).netloc
    if not (is_page and origin):
        return is_page or bool(origin)
    # A proxy may have changed Host. No page can set this header, which browsers send over TLS.
    return origin != request.host and request.headers.get("Sec-Fetch-Site") != "same-origin"


class _Server:
    def __init__(self, gateway: Gateway, database: Database) -> None:
        self._gateway, self._database = gateway, database

    @web.middleware
    async def guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        is_page = not request.path.startswith(("/v1/", "/health"))
        try:
            if request.method == "POST" and _is_foreign(request, is_page=is_page):
                raise Denied("not for pages of other sites")
            return await handler(request)
        except P2pmedError as error:
            answer = refused(error)
            if isinstance(error, DatabaseError | NoCountyServer | Unconfirmed | _NoToken):
                answer = problem(
                    401 if isinstance(error, _NoToken) else 503, str(error), error.hint
                )
            if is_page and OptionalExtra.PAGES.is_installed:
                return self._page(request, answer.status, error=error)
            if answer.status == 503:
                answer.headers["Retry-After"] = "10"
            return answer
        except web.HTTPException, ConnectionError:
            raise
        except Exception as error:
            log.error("a request failed: %s at %s", type(error).__name__, traceback_places(error))
            return problem(500, "the node failed to answer", "see the node's log")

    async def _must(self, secret: str, *wanted: str) -> list[str]:
        """What the token may do, if that includes one of ``wanted``."""
        may = await self._gateway.tokens.allowed(self._database, secret) if secret else None
        if may is None:
            raise _NoToken("this needs a token that holds", hint="see `p2pmed token create`")
        if set(may).isdisjoint(wanted):
            raise Denied(say("this token does not allow {0}", wanted[0]))
        return may

    async def _take(self, secret: str, chunks: AsyncIterable[bytes]) -> dict[str, Any]:
        """Take in a bundle; the seat imports nothing of it if the token ends before its end."""

        async def checked() -> AsyncIterator[bytes]:
            now = asyncio.get_running_loop().time
            due = now() + LOOK_S
            async for chunk in chunks:
                if now() > due:
                    await self._must(secret, BUNDLES)
                    due = now() + LOOK_S
                yield chunk
            await self._must(secret, BUNDLES)

        return await self._gateway.take_bundle(checked())

    async def _must_commit(self) -> None:
        """Raises ``DatabaseError`` at once where a write would hang until its time limit."""
        if await self._database.run(waits_for_standby):
            raise DatabaseError(UNCONFIRMED[0], hint=UNCONFIRMED[1])

    async def _read(self, view: str, requested: Any) -> dict[str, Any]:
        if view not in VIEWS:
            raise ConfigError("no such view", hint=say("there are: {0}", ", ".join(VIEWS)))
        if len(set(requested)) < len(requested):
            raise ConfigError("a column is named twice")
        return await self._database.run(partial(read_view, view=view, asked=requested))

    # --- programs -----------------------------------------------------------------------------

    async def health(self, request: web.Request) -> web.StreamResponse:
        await self._must_commit()
        await self._database.run(partial(schema.examine, network=self._gateway.network))
        if all((await self._gateway.reach_servers()).values()):
            raise NoCountyServer("no seat answers", hint="run `p2pmed doctor` here")
        answer: dict[str, Any] = {"ok": True, "channels": len(self._gateway.links.peers)}
        if trouble := self._gateway.database.trouble:
            # Not 503: only a write ends it, and a proxy would then send none.
            answer |= {"ok": False, "trouble": str(trouble)}
        return web.json_response(answer)

    async def view(self, request: web.Request) -> web.StreamResponse:
        await self._must(bearer(request), READ)
        return web.json_response(await self._read(request.match_info["view"], request.query))

    async def bundle(self, request: web.Request) -> web.StreamResponse:
        await self._must(bearer(request), BUNDLES)
        if (request.content_length or 0) > BUNDLE_BYTES_MAX:
            raise too_large()
        await self._must_commit()
        reported = await self._take(bearer(request), request.content.iter_any())
        return web.json_response(reported, status=200 if reported["whole"] else 422)

    # --- people -------------------------------------------------------------------------------

    async def front(self, request: web.Request, reported: Any = None) -> web.StreamResponse:
        if COOKIE not in request.cookies:
            return self._page(request, 401)
        may = await self._must(request.cookies[COOKIE], READ, BUNDLES)
        villages = None
        if READ in may:
            villages = (await self._read("villages", {"limit": str(ROWS_MAX)}))["rows"]
            for row in villages:
                at = row["last_block"]
                row["last_ms"] = at and int(datetime.fromisoformat(at).timestamp() * 1_000)
        return self._page(request, 200, villages=villages, uploads=BUNDLES in may, told=reported)

    async def table(self, request: web.Request) -> web.StreamResponse:
        await self._must(request.cookies.get(COOKIE, ""), READ)
        view = request.match_info["view"]
        table = await self._read(view, request.query)
        offset = table["next_offset"]
        more = offset and f"?{request.rel_url.update_query(offset=offset).raw_query_string}"
        return self._page(request, 200, view=view, table=table, more=more)

    async def upload(self, request: web.Request) -> web.StreamResponse:
        await self._must(request.cookies.get(COOKIE, ""), BUNDLES)
        is_form = request.content_type == "multipart/form-data"
        part = await (await request.multipart()).next() if is_form else None
        if not isinstance(part, BodyPartReader):
            raise ConfigError("no file was sent")
        await self._must_commit()

        async def chunks() -> AsyncIterator[bytes]:
            while chunk := await part.read_chunk(PIECE):
                yield chunk

        return await self.front(request, await self._take(request.cookies[COOKIE], chunks()))

    async def sign_in(self, request: web.Request) -> web.StreamResponse:
        form, answer = await request.post(), web.HTTPSeeOther("./")
        # Without a path, a browser keeps the cookie for the folder in which it sees this page.
        if "out" in form:
            answer.del_cookie(COOKIE, path="")
            raise answer
        await self._must(secret := str(form.get("token", "")).strip(), READ, BUNDLES)
        is_secure = request.headers["Origin"].startswith("https:")
        answer.set_cookie(
            COOKIE, secret, path="", httponly=True, samesite="Strict", secure=is_secure
        )
        raise answer

    def _page(self, request: web.Request, status: int, **values: Any) -> web.Response:
        from p2pmed.app.web.pages.languages import chosen
        from p2pmed.app.web.pages.site import template_folders, templates_in

        code = chosen("", request.headers.get("Accept-Language", ""))
        templates = templates_in(code, self._gateway.config.calendar, template_folders(()))
        manifest = self._gateway.manifest
        text = templates.get_template("gateway.html").render(
            dict.fromkeys(("error", "villages", "uploads", "told", "view", "table", "more"))
            | values,
            root="../" * (request.rel_url.raw_path.count("/") - 1) or "./",
            network=manifest.name,
            practice=manifest.is_practice,
            signed_in=status != 401,
            views=VIEWS,
        )
        return web.Response(status=status, text=text, content_type="text/html")


@asynccontextmanager
async def serve_gateway(gateway: Gateway, port: int) -> AsyncIterator[int]:
    """Serve on loopback until the block ends; gives the port. Raises ``ConfigError``."""

    async def harden(request: web.Request, response: web.StreamResponse) -> None:
        for name, value in HEADERS.items():
            response.headers.setdefault(name, value)

    async with Database(gateway.config.database) as database:  # readers never hold up the intake
        server = _Server(gateway, database)
        app = web.Application(middlewares=[server.guard], client_max_size=4_096)
        app.on_response_prepare.append(harden)
        app.router.add_get("/health", server.health)
        app.router.add_get("/v1/views/{view}", server.view)
        app.router.add_post("/v1/bundles", server.bundle)
        if OptionalExtra.PAGES.is_installed:
            from p2pmed.app.web.pages.site import static_file

            app.router.add_get("/static/{name}", static_file)
            app.router.add_get("/", server.front)
            app.router.add_post("/", server.upload)
            app.router.add_get("/views/{view}", server.table)
            app.router.add_post("/signin", server.sign_in)
        runner = web.AppRunner(app, access_log=None, logger=HTTP_LOG, shutdown_timeout=2)
        await runner.setup()
        try:
            try:
                await web.TCPSite(runner, HOST, port).start()
            except OSError as error:
                raise ConfigError(
                    say("no page can be served on {0}: {1}", f"{HOST}:{port}", error.strerror),
                    hint="choose another for `web` in p2pmed.toml",
                ) from None
            yield int(runner.addresses[0][1])
        finally:
            await runner.cleanup()
