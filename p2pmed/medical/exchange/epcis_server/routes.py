"""The addresses below ``/epcis/``, as GS1's OpenAPI file of EPCIS 2.0 names them."""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict
from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec
from aiohttp import web

from p2pmed.app.staff.tokens import EPCIS_READ, EPCIS_WRITE
from p2pmed.app.web.guard import bearer
from p2pmed.app.web.idempotency import Idempotent
from p2pmed.errors import P2pmedError
from p2pmed.medical.exchange.epcis import (
    JSON_LD_CONTEXT,
    Document,
    EpcisFieldError,
    Tally,
    TooLarge,
    epcis_time_text,
    read_document,
)
from p2pmed.medical.exchange.epcis_server import ROOT
from p2pmed.medical.exchange.epcis_server.answers import (
    VERSIONS,
    EpcisError,
    EpcisRequest,
    address,
    collection,
    discovery,
    json_answer,
    path_of,
    problem,
    problem_of,
    read_body,
)
from p2pmed.medical.exchange.epcis_server.event_queries import RESOURCES, EventQueries
from p2pmed.medical.exchange.epcis_server.pages import Pages
from p2pmed.medical.exchange.epcis_server.subscriptions import Subscriptions
from p2pmed.node.roles import require
from p2pmed.sentences import say
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node


READS: Final = ("GET", "HEAD", "OPTIONS")
TAKEN: Final = ("json", "*/*", "application/*", "text/event-stream")
"""One of these in ``Accept`` takes what is given here."""
URL_CHARS_MAX: Final = 8_000

log = logging.getLogger("p2pmed.web")


class Server:
    """For one node."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._pages = Pages(node.desk)
        self._event_queries = EventQueries(node, self._pages)
        self._capturing = Capturing(node, self._pages)
        self.subscriptions = Subscriptions(node, self._event_queries, self._pages)
        self._once = Idempotent(
            node, lambda status, text, hint: problem(EpcisError(status, text, hint=hint)), problem
        )

    async def handle(self, request: web.Request) -> web.StreamResponse:
        """Answer a request."""
        try:
            if "Origin" in request.headers:
                raise EpcisError(403, "not for web pages of other sites")
            token = self._node.tokens.of(bearer(request))
            if token is None:
                raise EpcisError(401, "this needs a token that holds", hint="`p2pmed token create`")
            needed = EPCIS_READ if request.method in READS else EPCIS_WRITE
            if not token.allows(needed):
                raise EpcisError(403, f"this token does not allow {needed}")
            requested = await _read_request(request, token.id)
            with self._node.tokens.using(token):
                require(
                    self._node.sessions,
                    "epcis.capture" if needed == EPCIS_WRITE else "epcis.events",
                )
                serve = partial(self._answer, requested)
                return await self._once.answer(
                    request, token.id, requested.body, serve, changes=True
                )
        except P2pmedError as error:
            return problem(error)
        except Exception as error:
            log.error("a request failed: %s", type(error).__name__)
            log.debug("where it failed", exc_info=error)
            return problem(EpcisError(500, "the node failed to answer", hint="see the node's log"))

    async def _answer(self, call: EpcisRequest) -> web.StreamResponse:
        methods = _methods(call.path)
        if not methods:
            raise EpcisError(404, "there is no such address", hint=say("GET {0}", call.base))
        if call.method == "OPTIONS":
            return discovery([*methods, "OPTIONS"], call.path)
        method = "GET" if call.method == "HEAD" else call.method
        if method not in methods:
            answer = problem(EpcisError(405, "nothing is done at this address in this way"))
            answer.headers["Allow"] = ", ".join([*methods, "OPTIONS"])
            return answer
        return await self._at(method, call)

    async def _at(self, method: str, call: EpcisRequest) -> web.StreamResponse:
        match method, call.path:
            case "GET", ():
                return collection(["events", "capture", "queries", *RESOURCES])
            case "POST", ("capture",):
                return await self._capturing.capture(call)
            case "GET", ("capture",):
                return self._capturing.jobs(call)
            case "GET", ("capture", name):
                return self._capturing.job(call, name)
            case "POST", ("events",):
                return await self._capturing.create(call)
            case "GET", ("events",):
                return await self._event_queries.events(call)
            case "GET", ("events", name):
                return await self._event_queries.event(call, name)
            case _, ("queries", *rest):
                return await self._queries(method, rest, call)
            case "DELETE", ("nextPageToken", token):
                self._pages.forget(call, token)
                return web.Response(status=204, headers=VERSIONS)
            case _, (kind,):
                return await self._event_queries.resources(call, kind)
            case _, (kind, name):
                return await self._event_queries.resource(kind, name)
        kind, name, _ = call.path
        return await self._event_queries.events(call, {RESOURCES[kind][0]: [name]})

    async def _queries(
        self, method: str, rest: Sequence[str], call: EpcisRequest
    ) -> web.StreamResponse:
        requesting, subscriptions = self._event_queries, self.subscriptions
        match method, rest:
            case "GET", []:
                return await requesting.list_queries(call)
            case "POST", []:
                return await requesting.create_query(call)
            case "GET", [name]:
                return await requesting.query(name)
            case "DELETE", [name]:
                await subscriptions.end_of(name)
                return await requesting.delete_query(name)
            case "GET", [name, "events"]:
                if call.headers.get("Upgrade", "").lower() == "websocket":
                    return await subscriptions.socket(call, name)
                if "text/event-stream" in call.headers.get("Accept", ""):
                    return await subscriptions.stream(call, name)
                return await requesting.events(call, await requesting.named(name), name)
            case "GET", [name, "subscriptions"]:
                return await subscriptions.listed(call, name)
            case "POST", [name, "subscriptions"]:
                return await subscriptions.create(call, name)
            case "GET", [name, "subscriptions", subscription]:
                return subscriptions.one(call, name, subscription)
        name, _, subscription = rest
        return await subscriptions.delete(call, name, subscription)


def _methods(path: Sequence[str]) -> list[str]:
    """What can be done at an address; nothing if there is none."""
    match path:
        case () | ("capture" | "events", _) | ("queries", _, "events"):
            return ["GET"]
        case ("capture",) | ("events",) | ("queries",) | ("queries", _, "subscriptions"):
            return ["GET", "POST"]
        case ("queries", _) | ("queries", _, "subscriptions", _):
            return ["GET", "DELETE"]
        case ("nextPageToken", _):
            return ["DELETE"]
        case (kind,) | (kind, _) | (kind, _, "events") if kind in RESOURCES:
            return ["GET"]
    return []


async def _read_request(request: web.Request, reader: str) -> EpcisRequest:
    """A request with all of its body. Raises ``EpcisError`` if it cannot be answered."""
    if len(str(request.rel_url)) > URL_CHARS_MAX:
        hint = "keep the query under a name: POST /queries"
        raise EpcisError(414, f"more than {URL_CHARS_MAX} characters", hint=hint)
    accepts = request.headers.get("Accept", "")
    path = path_of(request)
    in_xml = "xml" in accepts and "events" in path and request.method == "GET"
    if accepts and not in_xml and not any(each in accepts for each in TAKEN):
        raise EpcisError(406, "only JSON is given out here", hint="Accept: application/json")
    values: dict[str, Any] = {}
    for name, value in request.query.items():
        before = values.get(name)
        values[name] = value if before is None else f"{before}|{value}"
    return EpcisRequest(
        method=request.method,
        path=path,
        values=values,
        headers=request.headers,
        base=f"{request.scheme}://{request.host}{ROOT}/",
        body=await read_body(request),
        reader=reader,
        request=request,
    )


# --- events that programs send: one at a time, or a document as a job -------------------------

JOBS_MAX: Final = 1_000
"""That are remembered; what they captured stays."""
BEHAVIOURS: Final = ("rollback", "proceed")
XML: Final = ("application/xml", "text/xml")


class _Job(Value):
    reader: str
    told: dict[str, Any]


class Capturing:
    """For one node."""

    def __init__(self, node: Node, pages: Pages) -> None:
        self._node = node
        self._pages = pages
        self._jobs: OrderedDict[str, _Job] = OrderedDict()
        self._reading = asyncio.Lock()
        """One document at a time is in memory, and takes a thread."""

    async def _read(self, call: EpcisRequest) -> Document:
        kind = call.request.content_type
        if kind not in XML and not kind.endswith("json"):
            raise EpcisError(
                415, "events are sent as JSON or XML", hint="Content-Type: application/json"
            )
        try:
            async with self._reading:
                return await asyncio.to_thread(read_document, call.body, xml=kind in XML)
        except TooLarge as fault:
            raise EpcisError(413, str(fault), hint=fault.hint) from None

    async def capture(self, call: EpcisRequest) -> web.Response:
        """Keep a document; what came of it is told at an address of its own."""
        behaviour = call.headers.get("GS1-Capture-Error-Behaviour", BEHAVIOURS[0])
        if behaviour not in BEHAVIOURS:
            raise EpcisError(400, f"GS1-Capture-Error-Behaviour: {' or '.join(BEHAVIOURS)}")
        began, document = self._now(), await self._read(call)
        if document.faults and (behaviour == "rollback" or not document.events):
            raise document.faults[0]
        errors: list[P2pmedError] = list(document.faults)
        tally = Tally()
        errors += await self._node.epcis.keep(document, proceed=behaviour == "proceed", tally=tally)
        name = self._node.desk.entropy.token(16).hex()
        result = {
            "captureID": name,
            "createdAt": began,
            "finishedAt": self._now(),
            "running": False,
            "success": not errors,
            "captureErrorBehaviour": behaviour,
            "errors": [problem_of(error) for error in errors],
            "errorFile": None,  # GS1's file wants one of the two to be no valid value
            "p2pmed:moved": msgspec.to_builtins(tally.result(), enc_hook=str),
        }
        self._jobs[name] = _Job(call.reader, result)
        if len(self._jobs) > JOBS_MAX:
            self._jobs.popitem(last=False)
        headers = {**VERSIONS, "Location": address(call.base, "capture", name)}
        return web.Response(status=202, headers=headers)

    def job(self, call: EpcisRequest, name: str) -> web.Response:
        """What came of a document."""
        job = self._jobs.get(name)
        if job is None or job.reader != call.reader:
            raise EpcisError(404, "no such capture job", hint="jobs end when the node does")
        return json_answer(job.told)

    def jobs(self, call: EpcisRequest) -> web.Response:
        """Those of one program, the newest first."""
        own = [job.told for job in reversed(self._jobs.values()) if job.reader == call.reader]
        page = self._pages.going_on(call) or self._pages.first(call, own)
        return json_answer(page.items, headers=page.headers)

    async def create(self, call: EpcisRequest) -> web.Response:
        """Keep one event, and say where it is."""
        document = await self._read(call)
        if document.faults:
            raise document.faults[0]
        if len(document.events) != 1:
            raise EpcisFieldError.of("event", "one is kept here", hint="documents go to /capture")
        (event,) = document.events
        name, declared = str(event["eventID"]), "errorDeclaration" in event
        index = self._node.epcis.index
        await index.catch_up()
        if index.known(name, declared=declared) and not declared:
            raise EpcisError(409, "eventID: this event is here already")
        for fault in await self._node.epcis.keep(document, proceed=False):
            raise fault
        headers = {"Location": address(call.base, "events", name)}
        return json_answer(
            {JSON_LD_CONTEXT: event[JSON_LD_CONTEXT], **event}, status=201, headers=headers
        )

    def _now(self) -> str:
        return epcis_time_text(self._node.desk.clock.wall_ms())
