"""Connections that say nothing are closed: each takes a file of the process, and needs no token."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from aiohttp import StreamReader, web

from p2pmed.aio.loop_yield import next_tick

LOOK_S: Final = 1.0
LOOKS: Final = 15
"""After so many looks without a request, or without more of its body, a connection is closed."""
SILENT_MAX: Final = 128
"""Beyond so many the oldest are closed without that wait."""
KEEP_ALIVE_S: Final = 30.0
"""Between an answer and the next request; aiohttp sees to that."""


def _opening_event(server: web.Server) -> asyncio.Event:
    """An event that each new connection sets; aiohttp has signals only for requests."""
    opened, made = asyncio.Event(), server.connection_made

    def connection_made(handler: web.RequestHandler, transport: asyncio.Transport) -> None:
        made(handler, transport)
        opened.set()

    server.connection_made = connection_made  # type: ignore[method-assign]
    return opened


class Silent:
    """Watches the connections of one application; make it before that is set up."""

    def __init__(self, app: web.Application) -> None:
        self._request_bodies: dict[object, StreamReader | None] = {}
        """By connection, the body of the request that is being answered; ``None`` after it."""

        @web.middleware
        async def heard(
            request: web.Request, handler: Callable[[web.Request], Awaitable[web.StreamResponse]]
        ) -> web.StreamResponse:
            self._request_bodies[request.protocol] = request.content
            try:
                return await handler(request)
            finally:
                self._request_bodies[request.protocol] = None

        app.middlewares.insert(0, heard)

    async def watch(self, server: web.Server) -> None:
        """Runs until it is cancelled, and sleeps while nobody is connected."""
        opened = _opening_event(server)
        silent: dict[object, tuple[int, int]] = {}  # bytes heard, and looks since
        while True:
            if not server.connections:
                opened.clear()
                await opened.wait()
            await next_tick(LOOK_S)
            connections = server.connections
            self._request_bodies = {
                each: self._request_bodies[each]
                for each in connections
                if each in self._request_bodies
            }
            before, silent = silent, {}
            for each in reversed(connections):
                received = self._body_bytes(each)
                if received is None:
                    continue
                was, looks = before.get(each, (received, 0))
                silent[each] = received, (looks := looks + 1 if was == received else 0)
                if looks > (1 if len(silent) > SILENT_MAX else LOOKS) and each.transport:
                    each.transport.abort()

    def _body_bytes(self, connection: object) -> int | None:
        """Bytes of the body that is waited for, -1 before a request; ``None``: it owes nothing."""
        if connection not in self._request_bodies:
            return -1
        body = self._request_bodies[connection]
        return None if body is None or body.is_eof() else body.total_bytes
