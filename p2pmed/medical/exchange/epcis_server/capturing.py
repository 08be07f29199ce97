"""Events that programs send: one at a time, or a document as a job."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from p2pmed.errors import P2pmedError
from p2pmed.medical.exchange.epcis.documents import Document, TooLarge, read_document
from p2pmed.medical.exchange.epcis.members import CONTEXT, Fault
from p2pmed.medical.exchange.epcis.times import written
from p2pmed.medical.exchange.epcis_server.answers import (
    VERSIONS,
    Asked,
    EpcisError,
    address,
    json_answer,
    problem_of,
)
from p2pmed.medical.exchange.epcis_server.pages import Pages
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.node import Node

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

    async def _read(self, asked: Asked) -> Document:
        kind = asked.request.content_type
        if kind not in XML and not kind.endswith("json"):
            raise EpcisError(
                415, "events are sent as JSON or XML", hint="Content-Type: application/json"
            )
        try:
            async with self._reading:
                return await asyncio.to_thread(read_document, asked.body, xml=kind in XML)
        except TooLarge as fault:
            raise EpcisError(413, str(fault), hint=fault.hint) from None

    async def capture(self, asked: Asked) -> web.Response:
        """Keep a document; what came of it is told at an address of its own."""
        behaviour = asked.headers.get("GS1-Capture-Error-Behaviour", BEHAVIOURS[0])
        if behaviour not in BEHAVIOURS:
            raise EpcisError(400, f"GS1-Capture-Error-Behaviour: {' or '.join(BEHAVIOURS)}")
        began, document = self._now(), await self._read(asked)
        if document.faults and (behaviour == "rollback" or not document.events):
            raise document.faults[0]
        errors: list[P2pmedError] = list(document.faults)
        errors += await self._node.epcis.keep(document, proceed=behaviour == "proceed")
        name = self._node.desk.entropy.token(16).hex()
        told = {
            "captureID": name,
            "createdAt": began,
            "finishedAt": self._now(),
            "running": False,
            "success": not errors,
            "captureErrorBehaviour": behaviour,
            "errors": [problem_of(error) for error in errors],
            "errorFile": None,  # GS1's file wants one of the two to be no valid value
        }
        self._jobs[name] = _Job(asked.reader, told)
        if len(self._jobs) > JOBS_MAX:
            self._jobs.popitem(last=False)
        headers = {**VERSIONS, "Location": address(asked.base, "capture", name)}
        return web.Response(status=202, headers=headers)

    def job(self, asked: Asked, name: str) -> web.Response:
        """What came of a document."""
        job = self._jobs.get(name)
        if job is None or job.reader != asked.reader:
            raise EpcisError(404, "no such capture job", hint="jobs end when the node does")
        return json_answer(job.told)

    def jobs(self, asked: Asked) -> web.Response:
        """Those of one program, the newest first."""
        own = [job.told for job in reversed(self._jobs.values()) if job.reader == asked.reader]
        page = self._pages.going_on(asked) or self._pages.first(asked, own)
        return json_answer(page.items, headers=page.headers)

    async def create(self, asked: Asked) -> web.Response:
        """Keep one event, and say where it is."""
        document = await self._read(asked)
        if document.faults:
            raise document.faults[0]
        if len(document.events) != 1:
            raise Fault("event: one is kept here", hint="documents go to /capture")
        (event,) = document.events
        name, declared = str(event["eventID"]), "errorDeclaration" in event
        index = self._node.epcis.index
        await index.catch_up()
        if index.known(name, declared=declared) and not declared:
            raise EpcisError(409, "eventID: this event is here already")
        for fault in await self._node.epcis.keep(document, proceed=False):
            raise fault
        headers = {"Location": address(asked.base, "events", name)}
        return json_answer({CONTEXT: event[CONTEXT], **event}, status=201, headers=headers)

    def _now(self) -> str:
        return written(self._node.desk.clock.wall_ms())
