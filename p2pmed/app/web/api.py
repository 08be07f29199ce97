"""The HTTP interface for programs: ``POST /v1/<act>``, JSON in and out, by token.

::

    POST /v1/claim.submit      {"patient": "3f2a...", ...}   one act; any that the command line has
    GET  /v1/openapi.json      the acts with their arguments and answers, for generators
    GET  /v1/events            what arrives, as server-sent events; Last-Event-ID goes on

A token says which acts its program may ask for, and in whose name it writes (``tokens.py``).
Every other answer is a problem document with a sentence for a person.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
from typing import Any, Final

from aiohttp import web

from p2pmed.app.staff.tokens import EVENTS, Token
from p2pmed.app.web.event_ids import event_id, read_event_id
from p2pmed.app.web.guard import bearer
from p2pmed.app.web.idempotency import Idempotent
from p2pmed.app.web.openapi import openapi
from p2pmed.app.web.problems import problem, refused
from p2pmed.errors import Invalid, P2pmedError, from_system
from p2pmed.functions.arguments import read_values
from p2pmed.functions.function import DeclaredOperation
from p2pmed.ledger.state import APPLIED, Verdict
from p2pmed.node.control.long_json import json_bytes
from p2pmed.node.functions import functions, operation_named
from p2pmed.node.node import Happening, Node
from p2pmed.node.operations import Arguments, carry_out
from p2pmed.sentences import say

CLOSING: Final = web.AppKey("closing", asyncio.Event)
"""Set when the server ends, so that no open stream holds it up."""
BEAT_S: Final = 15.0

WAIT: Final = "wait_s"
"""How long to wait for finality: an argument of every act that writes."""

log = logging.getLogger("p2pmed.web")


def add_api(app: web.Application, node: Node) -> None:
    """Add the routes below ``/v1`` to ``app``."""
    app[CLOSING] = asyncio.Event()
    once = Idempotent(node, problem, refused)
    described: list[Any] = []  # the last description, after the functions and address it is of

    async def close(app: web.Application) -> None:
        app[CLOSING].set()

    async def describe(request: web.Request) -> web.StreamResponse:
        key = (*node.offered(),), f"{request.scheme}://{request.host}"
        if not described or described[0] != key:
            described[:] = key, await json_bytes(openapi(*key))
        return _json_body(described[1])

    async def act(request: web.Request) -> web.StreamResponse:
        return await _call_operation(node, request, once)

    async def events(request: web.Request) -> web.StreamResponse:
        return await _events(node, request)

    app.on_shutdown.append(close)
    app.router.add_get("/v1/openapi.json", describe)
    app.router.add_get("/v1/events", events)
    app.router.add_post("/v1/{operation}", act)


def _token(node: Node, request: web.Request, operation: str) -> Token | web.Response:
    """The token that allows ``operation``, or the answer that refuses it."""
    if "Origin" in request.headers:
        return problem(403, "not for web pages", "a page signs in, and uses no token")
    token: Token | None = node.tokens.of(bearer(request))
    if token is None:
        return problem(401, "this needs a token that holds", "see `p2pmed token create`")
    if not token.allows(operation):
        return problem(403, f"this token does not allow {operation}")
    return token


async def _call_operation(node: Node, request: web.Request, once: Idempotent) -> web.StreamResponse:
    operation = request.match_info["operation"]
    token = _token(node, request, operation)
    if isinstance(token, web.Response):
        return token
    if request.content_type != "application/json":
        return problem(415, "the arguments are a JSON object", "Content-Type: application/json")
    try:
        values = read_values(await request.read())
        with node.tokens.using(token):
            found = operation_named(operation, (*node.functions, *functions()))
            if found is None:
                return problem(404, f"no act is called {operation}", "see /v1/openapi.json")
            _refuse_unknown(found[1], values)
            arguments = Arguments(values, local=False)

            async def serve() -> web.Response:
                answer = await carry_out(*found, node, arguments, lambda progress: None)
                has_waited = found[1].writes and values.get(WAIT)
                if has_waited and Verdict(code=answer.get("verdict", APPLIED)).is_refused:
                    return _refusal(answer)
                return await _json(answer)

            body, changes = await request.read(), found[1].changes
            return await once.answer(request, token.id, body, serve, changes=changes)
    except P2pmedError as error:
        return refused(error)
    except OSError as error:  # a file that the caller named, mostly
        return refused(from_system(error))


def _refusal(answer: dict[str, Any]) -> web.Response:
    """For a caller who has waited for a transaction to be final, as ``Receipt.final`` raises."""
    result = {name: answer[name] for name in ("id", "verdict")}
    return problem(409, answer["meaning"] or answer["verdict"], code="refused", **result)


def _refuse_unknown(operation: DeclaredOperation, values: dict[str, Any]) -> None:
    """Raise ``Invalid`` for an argument that the act does not have: a misspelt one would be
    left out in silence, and the act done without it.
    """
    known = {*operation.request()["properties"], WAIT}
    if strange := values.keys() - known:
        raise Invalid(
            say("no argument of {0} is called {1}", operation.operation, min(strange)[:64]),
            hint=say("there are: {0}", ", ".join(sorted(known))),
            code="unknown-argument",
        )


async def _json(answer: dict[str, Any]) -> web.Response:
    return _json_body(await json_bytes(answer))


def _json_body(body: bytes) -> web.Response:
    headers = {"Cache-Control": "no-store"}
    return web.Response(body=body, content_type="application/json", headers=headers)


# --- what arrives --------------------------------------------------------------------------


async def _events(node: Node, request: web.Request) -> web.StreamResponse:
    """Transactions as they come; names, kinds and ids only, for the record is asked for by act."""
    token = _token(node, request, EVENTS)
    if isinstance(token, web.Response):
        return token
    try:
        stream = node.events(cursor=_cursor(node, request))
        coming = asyncio.ensure_future(anext(stream))
        await asyncio.wait({coming}, timeout=0)
        if coming.done() and isinstance(fault := coming.exception(), P2pmedError):
            raise fault  # such as for a cursor that is none
    except P2pmedError as error:
        return refused(error)
    response = web.StreamResponse(
        headers={"Content-Type": "text/event-stream", "Cache-Control": "no-store"}
    )
    closing = asyncio.ensure_future(request.app[CLOSING].wait())
    ended = asyncio.ensure_future(node.tokens.ended(token.id))
    try:
        await response.prepare(request)
        while True:
            await asyncio.wait(
                {coming, closing, ended}, timeout=BEAT_S, return_when=asyncio.FIRST_COMPLETED
            )
            if closing.done() or not node.tokens.holds(token.id):
                return response
            if not coming.done():
                await response.write(b": beat\n\n")
                continue
            await response.write(_event(coming.result()))
            coming = asyncio.ensure_future(anext(stream))
    except StopAsyncIteration, ConnectionResetError:
        return response  # the node closed, or nobody listens any more
    finally:
        closing.cancel()
        ended.cancel()
        coming.cancel()
        with contextlib.suppress(asyncio.CancelledError, StopAsyncIteration, P2pmedError):
            await coming
        await stream.aclose()


def _cursor(node: Node, request: web.Request) -> bytes | None:
    text = request.headers.get("Last-Event-ID", "")
    logs = (author_log.key.to_bytes() for author_log in node.desk.logs.readable())
    return read_event_id(text, logs) if text else None


def _event(happening: Happening) -> bytes:
    entry = happening.entry
    result: dict[str, Any] = {"what": happening.what, "text": happening.text}
    if entry is not None:
        result |= {
            "id": entry.id.hex(),
            "kind": entry.kind,
            "author": entry.author.hex(),
            "patient": entry.envelope.subject.hex() or None,
            "verdict": happening.verdict or None,
        }
    name = event_id(happening.cursor)
    head = f"id: {name}\n" if name else ""
    return f"{head}event: {happening.what}\ndata: {json.dumps(result)}\n\n".encode()
