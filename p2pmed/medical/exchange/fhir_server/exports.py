"""Bulk exports by HL7's "Bulk Data Access", a resource on each line, with nothing on the disk.

Rule of this file: an export is a list of what was found; its files are written while they are
read, each resource opened and announced then. It ends with the session, or when it is deleted.
Implements ``spec/fhir-rest.md``, clause 24.
"""

from __future__ import annotations

import asyncio
import secrets
from array import array
from collections import OrderedDict
from collections.abc import AsyncIterator, Sequence
from typing import TYPE_CHECKING, Final

import msgspec
from aiohttp import web

from p2pmed.medical.exchange.fhir_server.requests import LOOKS, Answer, FhirRequest, json_answer
from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.parameters import resource_types
from p2pmed.medical.fhir.rest.search_parser import parse_search_pairs
from p2pmed.medical.fhir.rest.served_resources import instant
from p2pmed.medical.fhir.rest.tables import record
from p2pmed.node.roles import require
from p2pmed.values import MutableStruct, field

if TYPE_CHECKING:
    from p2pmed.medical.exchange.fhir_server.store import Store
    from p2pmed.medical.node_types import Node

EXPORT: Final = "$export"
JOBS_MAX: Final = 8
OPENED_AT_ONCE: Final = 200
AGAIN_S: Final = "5"
NDJSON: Final = "application/fhir+ndjson"


class Job(MutableStruct):
    """One export."""

    reader: str
    session: int
    asked: str
    """The address that began it."""
    began_ms: int
    work: asyncio.Task[None] | None = None
    found: dict[str, array[int]] = field(default_factory=dict)
    """Numbers in the index by type; 0 for what has closed since."""
    deletions: object = None
    """The index's mark when they were last checked."""


class Exports:
    """The bulk exports of one session, at most ``JOBS_MAX``."""

    def __init__(self, node: Node, store: Store) -> None:
        self._node = node
        self._store = store
        self._jobs: OrderedDict[str, Job] = OrderedDict()

    async def answer(self, call: FhirRequest) -> Answer:
        """Begin an export, tell how far it is, give a file of it, or end it."""
        _, *rest = call.path[call.path.index(EXPORT) :]
        if not rest:
            return self._begin(call)
        job = self._jobs.get(rest[0])
        if job is None or job.reader != call.reader or job.session != self._node.sessions._number:
            raise RestError(404, f"{EXPORT}: there is no such export")
        if call.method == "DELETE":
            del self._jobs[rest[0]]
            if job.work:
                job.work.cancel()
            return web.Response(status=202)
        if job.work and not job.work.done():
            return web.Response(status=202, headers={"Retry-After": AGAIN_S})
        if job.work:
            job.work.result()
        if len(rest) == 1:
            await self._narrow(job)
            return self._manifest(job, f"{call.base}{EXPORT}/{rest[0]}")
        if rest[1] not in job.found:
            raise RestError(404, f"{EXPORT}: it has no such file")
        lines = self._lines(job.found[rest[1]], call)
        return web.Response(body=lines, headers={"Content-Type": NDJSON})

    def _begin(self, call: FhirRequest) -> Answer:
        if "respond-async" not in call.headers.get("Prefer", ""):
            raise RestError(400, f"{EXPORT}: it takes a while", hint="Prefer: respond-async")
        values = {name: value for name, value in call.pairs if name not in LOOKS}
        kinds = [kind for kind in values.pop("_type", "").split(",") if kind]
        since = values.pop("_since", "")
        values.pop("_outputFormat", "")
        if unknown := values.keys() | set(kinds) - set(resource_types()):
            raise RestError(400, f"{min(unknown)[:64]}: not known here", hint="_type _since")
        job = Job(
            reader=call.reader,
            session=self._node.sessions._number,
            asked=f"{call.base}{'/'.join(call.path)}{'?' * bool(call.query)}{call.query}",
            began_ms=self._node.inner.world.clock.wall_ms(),
        )
        job.work = asyncio.create_task(self._find(job, kinds, since))
        token = secrets.token_urlsafe(16)
        self._jobs[token] = job
        while len(self._jobs) > JOBS_MAX:
            _, old = self._jobs.popitem(last=False)
            if old.work:
                old.work.cancel()
        where = f"{call.base}{EXPORT}/{token}"
        return web.Response(status=202, headers={"Content-Location": where})

    async def _find(self, job: Job, kinds: Sequence[str], since: str) -> None:
        index = self._store.index
        await index.filled()
        job.deletions = self._node.views.deletions()
        pairs = [("_lastUpdated", f"ge{since}")] if since else []
        for kind in kinds or resource_types():
            search = parse_search_pairs(kind, pairs)
            if found := index.table.numbers(record(search, None, [kind], index.begins)):
                job.found[kind] = array("q", found)

    async def _narrow(self, job: Job) -> None:
        """Count nothing to which the right has ended since it was found."""
        index = self._store.index
        if job.deletions is not (deletions := await index.deletions()):
            await index.filled()
            job.found = {kind: await index.remaining(found) for kind, found in job.found.items()}
            job.deletions = deletions

    def _manifest(self, job: Job, where: str) -> Answer:
        result = {
            "transactionTime": instant(job.began_ms),
            "request": job.asked,
            "requiresAccessToken": True,
            "output": [
                {"type": kind, "url": f"{where}/{kind}", "count": count}
                for kind, found in job.found.items()
                if (count := len(found) - found.count(0))
            ],
            "error": [],
        }
        return json_answer(
            msgspec.json.encode(result), headers={"Content-Type": "application/json"}
        )

    async def _lines(self, found: array[int], call: FhirRequest) -> AsyncIterator[bytes]:
        """Resources, each on a line; as they are now."""
        index = self._store.index
        for at in range(0, len(found), OPENED_AT_ONCE):
            with self._node.tokens.resuming(call.reader):
                require(self._node.sessions, "export.fhir")  # the role may have ended meanwhile
                rows = await self._store.rows(index.table.names(found[at : at + OPENED_AT_ONCE]))
                given = await self._store.open(rows, found=False)
            if not self._node.tokens.holds(call.reader):  # broken off: never taken for whole
                raise RestError(401, "this needs a token that holds")
            # A line break within a text is escaped; others are spaces between members.
            yield b"".join(each.raw.replace(b"\n", b" ") + b"\n" for each in given)
