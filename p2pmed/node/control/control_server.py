"""The control socket of a running node: ``POST /v1/<operation>`` on a Unix socket in its home.

The socket file is readable by the home's owner only; whoever may open it may already read the
sealed keystore; the records behind it are open while a staff member has unlocked the node, and
whoever asks for something keeps that session going. The answer is a stream of JSON lines:
``{"progress": ...}`` any number of times, then ``{"result": ...}`` or
``{"error": ..., "hint": ...}``. ``app/admin/control_client.py`` is the other side.

Nothing here is reachable from the network. Beside the socket the node's figures are served on this
machine's loopback, if a setting names a port (``app/web/metrics.py``).
"""

from __future__ import annotations

import asyncio
import logging
import os
import secrets
import shutil
import socket
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, nullcontext
from functools import cache
from itertools import islice
from pathlib import Path
from typing import Any, Final

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from p2pmed.aio.http_log import HTTP_LOG
from p2pmed.errors import (
    INPUT_ERRORS,
    ConfigError,
    LocalProtocolError,
    P2pmedError,
    from_system,
    traceback_places,
)
from p2pmed.functions.arguments import read_values
from p2pmed.functions.hooks import load
from p2pmed.node.control.long_json import json_bytes
from p2pmed.node.control.program_mark import CHANGED, program_mark
from p2pmed.node.control.socket_file import KEY_HEADER, PASSING, SOCKET, socket_path, view_of
from p2pmed.node.hosting.bundled import SERVE_METRICS
from p2pmed.node.node import Node
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.sentences import Sentence, say, to_parts
from p2pmed.storage.files import replace_file
from p2pmed.system.files import FILE_MODE, locked, remove

SAID_MAX: Final = 20_000
"""Values of an answer among which sentences go with their parts, for a command to translate."""
REQUEST_BYTES_MAX: Final = 16 * 1024 * 1024
"""Room for the longest table; a letter beyond ASCII takes six bytes."""

MARK_S: Final = 5
"""A node inside a program notes its files so much later, for a quicker start."""

UNNOTICED: Final = frozenset({"general.status", "general.peers", "general.metrics"})
"""What a screen asks for by itself: nobody need be there, so it keeps no session open."""

PROGRAM: Final = web.AppKey[Callable[[], str]]("program")
"""Gives ``program_mark`` when the node began to serve."""

PAGES: Final = web.AppKey[Callable[[], int]]("pages")
"""Gives the port on which the pages are served, or 0."""

log = logging.getLogger("p2pmed.control")


@asynccontextmanager
async def serve_control(
    node: Node, home: Path, *, pages: Callable[[], int] = int
) -> AsyncIterator[None]:
    """Serve the socket and the metrics until the block ends. Raises ``Conflict``."""
    mark = program_mark()
    async with _commands(node, home, lambda: mark, pages), _figures(node, home):
        yield


@asynccontextmanager
async def serve_embedded(node: Node, home: Path) -> AsyncIterator[None]:
    """Serve the socket of a node inside a program, which also runs where none can be made."""
    async with AsyncExitStack() as stack:
        try:
            await stack.enter_async_context(_commands(node, home, _first_mark))
        except INPUT_ERRORS as error:
            log.warning("%s", error)
        loop = asyncio.get_running_loop()
        stack.callback(loop.call_later(MARK_S, loop.run_in_executor, None, _first_mark).cancel)
        yield


_first_mark = cache(program_mark)
"""A process keeps the code that it has loaded, however many nodes it opens."""


@asynccontextmanager
async def _commands(
    node: Node, home: Path, program: Callable[[], str], pages: Callable[[], int] = int
) -> AsyncIterator[None]:
    app = web.Application(client_max_size=REQUEST_BYTES_MAX)
    app[PROGRAM], app[PAGES] = program, pages
    await asyncio.to_thread(shutil.rmtree, home / PASSING, ignore_errors=True)  # of a crash

    async def handle(request: web.Request) -> web.StreamResponse:
        return await _handle(node, request)

    app.router.add_post("/v1/{operation}", handle)
    async with listen_at(app, home):
        yield


@asynccontextmanager
async def listen_at(
    app: web.Application, home: Path, *, by_port: bool = sys.platform == "win32"
) -> AsyncIterator[None]:
    """Serve ``app`` on the home's socket. Raises ``ConfigError`` if it cannot be made.

    ``by_port``: on loopback, to whoever can read the home, where there are no Unix sockets.
    """
    key = secrets.token_hex(32) if by_port else ""
    if key:
        app.middlewares.append(_only_with(key))
    runner = web.AppRunner(app, access_log=None, logger=HTTP_LOG, shutdown_timeout=1)
    await runner.setup()
    try:
        await _listen(runner, home, key)
        with locked(home / SOCKET) if key else nullcontext():
            yield
    finally:
        await runner.cleanup()
        remove(home / SOCKET)


@asynccontextmanager
async def _figures(node: Node, home: Path) -> AsyncIterator[None]:
    port = node.desk.settings.metrics
    if not port:
        yield
        return
    async with load(SERVE_METRICS)(node, home, port):
        yield


def _only_with(key: str) -> Middleware:
    """A page in this machine's browser reaches the port, too, and does not know the key."""

    @web.middleware
    async def check(request: web.Request, handler: Handler) -> web.StreamResponse:
        if not secrets.compare_digest(request.headers.get(KEY_HEADER, "").encode(), key.encode()):
            raise web.HTTPForbidden
        return await handler(request)

    return check


async def _listen(runner: web.AppRunner, home: Path, key: str) -> None:
    try:
        remove(home / SOCKET)  # of a node that was killed; the home's lock says it is ours
        if sys.platform == "win32" or key:
            await web.TCPSite(runner, "127.0.0.1", 0).start()
            replace_file(home / SOCKET, f"{runner.addresses[0][1]} {key}".encode())
            return
        with ExitStack() as failing:
            bound = failing.enter_context(socket.socket(socket.AF_UNIX))
            with socket_path(home) as path:
                bound.bind(path)
            os.chmod(home / SOCKET, FILE_MODE)  # before it listens; a umask is the whole process's
            await web.SockSite(runner, bound).start()
            failing.pop_all()
    except OSError as error:
        raise ConfigError(
            say("the control socket cannot be made: {0}", error.strerror or error)
        ) from None


async def _handle(node: Node, request: web.Request) -> web.StreamResponse:
    response = web.StreamResponse(headers={"Content-Type": "application/x-ndjson"})
    await response.prepare(request)
    lines: asyncio.Queue[dict[str, Any]] = asyncio.Queue(maxsize=1_000)

    def report(progress: dict[str, Any]) -> None:
        if not lines.full():  # progress may be skipped, results never
            lines.put_nowait({"progress": progress})

    work = asyncio.ensure_future(_run(node, request, report))
    try:
        while not work.done() or not lines.empty():
            getting = asyncio.ensure_future(lines.get())
            await asyncio.wait({work, getting}, return_when=asyncio.FIRST_COMPLETED)
            if getting.done():
                await _write(response, getting.result())
            else:
                getting.cancel()
        await _write(response, work.result())
    finally:
        work.cancel()
    return response


async def _write(response: web.StreamResponse, line: dict[str, Any]) -> None:
    await response.write(await json_bytes(line) + b"\n")


def _full_at_mb(node: Node) -> int | None:
    """The node's ``max_mb``, if the database has no room under it for the largest message."""
    limit = node.inner.shell.config.retention.max_mb
    if limit is None:
        return None
    from p2pmed.node.topics.allowance import Allowance

    return limit if Allowance(node).is_full else None


async def _run(
    node: Node, request: web.Request, report: Callable[[dict[str, Any]], None]
) -> dict[str, Any]:
    try:
        if request.match_info["operation"] == "program":
            return {"result": {"program": request.app[PROGRAM]()}}
        if request.match_info["operation"] == "serving":
            return {"result": {"web": request.app[PAGES](), "full_at_mb": _full_at_mb(node)}}
        if request.match_info["operation"] == "view":
            paths = Arguments(read_values(await request.read())).paths("paths")
            views = await asyncio.to_thread(lambda: [view_of(Path(each)) for each in paths])
            return {"result": {"views": views}}
        operation = operation_of(node, request.match_info["operation"])
        values = read_values(await request.read())
        if request.match_info["operation"] not in UNNOTICED:
            node.sessions.touch()
        with node.sessions._serving():
            result = await operation(node, Arguments(values), report)
        said = [to_parts(e) for e in islice(_leaves(result), SAID_MAX) if isinstance(e, Sentence)]
        return {"result": result, **({"sentences": said} if said else {})}
    except P2pmedError as error:
        return _failed(error)
    except web.HTTPRequestEntityTooLarge:
        too_long = say("more than {0} bytes", REQUEST_BYTES_MAX)
        return _failed(ConfigError(too_long, hint="send it in parts"))
    except OSError as error:  # a file that the caller named, mostly
        return _failed(from_system(error))
    except Exception as error:
        if request.app[PROGRAM]() != program_mark():
            return _failed(LocalProtocolError(CHANGED))
        # Its words may be a patient's: they are for debugging, not for every log.
        log.error("an operation failed: %s at %s", type(error).__name__, traceback_places(error))
        log.debug("where it failed", exc_info=error)
        text = f"the node failed to answer ({type(error).__name__})"
        return {"error": text, "hint": "see the node's log", "type": "InvariantError"}


def _leaves(answer: Any) -> Iterator[Any]:
    if isinstance(answer, dict | list):
        for each in answer.values() if isinstance(answer, dict) else answer:
            yield from _leaves(each)
    else:
        yield answer


def _failed(error: P2pmedError) -> dict[str, Any]:
    kind = type(error)
    result: dict[str, Any] = {
        "error": str(error),
        "hint": error.command_hint,
        "type": kind.__name__,
    }
    result["parts"] = [to_parts(error.sentence), to_parts(error.command_hint)]
    return {**result, **error.values(), "patients": [patient.hex() for patient in error.patients]}
