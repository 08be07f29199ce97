"""A connector that completes a request once it is known where its connection leads."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import aiohttp

if TYPE_CHECKING:
    from aiohttp.connector import Connection

    from p2pmed.aio.tunnel import MakeSocket


class DirectConnector(aiohttp.TCPConnector):
    """An HTTP connector that adds ``headers(port)`` to each request, for its local port."""

    def __init__(self, make_socket: MakeSocket, headers: Callable[[int], dict[str, str]]) -> None:
        super().__init__(force_close=True, socket_factory=make_socket)
        self._late_headers = headers

    async def connect(self, req: aiohttp.ClientRequest, *given: Any, **named: Any) -> Connection:
        """Connect, and then set the headers: aiohttp sends them afterwards."""
        connection = await super().connect(req, *given, **named)
        if connection.transport and (name := connection.transport.get_extra_info("sockname")):
            req.headers.update(self._late_headers(name[1]))
        return connection
