"""Requests to the FHIR server, read, and answers as clients expect them."""

from __future__ import annotations

from collections.abc import AsyncIterator
from email.utils import formatdate
from typing import Any, Final
from urllib.parse import urlencode

import msgspec
from aiohttp import web

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_large
from p2pmed.app.staff.tokens import FHIR_WRITE, Token
from p2pmed.medical.exchange.fhir_server import ROOT
from p2pmed.medical.exchange.fhir_server.store import Given
from p2pmed.medical.fhir.rest import sets
from p2pmed.medical.fhir.rest.changes import check_size
from p2pmed.medical.fhir.rest.outcomes import RestError, outcome
from p2pmed.medical.fhir.rest.parameters import RESULT
from p2pmed.medical.fhir.rest.search_parser import QUERY_CHARS_MAX, pairs_of
from p2pmed.medical.fhir.rest.served_resources import instant
from p2pmed.medical.record.access.open_details import open_secrets
from p2pmed.sentences import say
from p2pmed.values import Redacted

PIECE_BYTES: Final = 1024 * 1024
BODY_BYTES_MAX: Final = 64 * 1024 * 1024
"""A patient's whole life in one transaction is some megabytes."""
SINGLE_BYTES_MAX: Final = 16 * 1024 * 1024
"""Of every other request: one resource may hold a document or a picture."""
JSON: Final = "application/fhir+json"
TAKEN: Final = ("json", "*/*", "application/*", "text/event-stream")
"""One of these in ``Accept`` takes what is given here."""
READS: Final = ("GET", "HEAD")
LOOKS: Final = ("_format", "_pretty")
"""Parameters that a client may add to every address."""

Answer = web.StreamResponse


class FhirRequest(Redacted, kw_only=True):
    """A request, taken apart."""

    method: str
    path: tuple[str, ...]
    query: str
    pairs: tuple[tuple[str, str], ...]
    headers: Any
    base: str
    """The server's address as the client calls it, with a slash at its end."""
    body: bytes
    reader: str
    """The ``id`` of the token that was shown."""
    person: bytes
    """The key of the person in whose name the token reads and writes."""
    may_write: bool
    request: web.Request | None = None
    """Itself, for an answer that is a stream; not within a Bundle."""

    @property
    def lenient(self) -> bool:
        """Whether parameters that are not known may be left out."""
        return "handling=lenient" in self.headers.get("Prefer", "")

    @property
    def match(self) -> str:
        """The entity tags of the versions that a change may replace, or nothing."""
        return str(self.headers.get("If-Match", ""))

    @property
    def condition(self) -> str:
        """The search in the address, without what only says how the answer looks."""
        return urlencode([(name, value) for name, value in self.pairs if name not in RESULT])


def path_of(request: web.Request) -> tuple[str, ...]:
    """The steps of an address below ``/fhir``; some clients write a slash too many."""
    return tuple(filter(None, request.match_info["tail"].split("/")))


def only_reads(path: tuple[str, ...]) -> bool:
    """Whether a POST to this address changes nothing."""
    return bool(path) and (path[-1] == "_search" or path[-1].startswith("$"))


def within(method: str, path: tuple[str, ...]) -> str:
    """The type, or ``http``, under which an outcome names the place of an error."""
    if method in READS or only_reads(path):
        return "http"
    return path[0] if path else "Bundle"


def base_of(request: web.Request) -> str:
    """The server's address as the client calls it, with a slash at its end."""
    return f"{request.scheme}://{request.host}{ROOT}/"


async def read_fhir_request(request: web.Request, token: Token) -> FhirRequest:
    """A request with all of its body. Raises ``RestError`` if it cannot be answered in JSON."""
    accepts = request.headers.get("Accept", "")
    wants = request.query.get("_format", accepts)
    if wants and not any(each in wants for each in TAKEN):
        raise RestError(406, "only JSON is spoken here", hint=say("Accept: {0}", JSON))
    path, query = path_of(request), request.rel_url.raw_query_string
    is_form = request.content_type == "application/x-www-form-urlencoded" and only_reads(path)
    limit = BODY_BYTES_MAX if not path and token.allows(FHIR_WRITE) else SINGLE_BYTES_MAX
    body = await _body(request, QUERY_CHARS_MAX if is_form else limit)
    if path:
        check_size(body)
    pairs = pairs_of(query) + (pairs_of(body.decode("utf-8", "replace")) if is_form else [])
    return FhirRequest(
        method=request.method,
        path=path,
        query=query,
        pairs=tuple(pairs),
        headers=request.headers,
        base=base_of(request),
        body=body,
        reader=token.id,
        person=token.person,
        may_write=token.allows(FHIR_WRITE),
        request=request,
    )


async def _body(request: web.Request, limit: int) -> bytes:
    """The body, unpacked. Raises ``RestError`` as soon as it has more than ``limit`` bytes."""
    pieces, size = [], 0
    async for piece in request.content.iter_chunked(1 << 16):
        pieces.append(piece)
        if (size := size + len(piece)) > limit:
            raise RestError(413, f"more than {limit} bytes", hint="send it in parts")
    return await in_thread_if_large(size, b"".join, pieces)  # a long join lets other threads run


def version_of(tag: str) -> str:
    """The version that an entity tag names; some clients send it bare."""
    return tag.strip().removeprefix("W/").strip('"')


def headers_of(found: Given, base: str) -> dict[str, str]:
    """What the headers say of a version."""
    return {
        "ETag": f'W/"{found.version}"',
        "Last-Modified": formatdate(found.updated_ms / 1_000, usegmt=True),
        "Content-Location": f"{base}{found.type}/{found.id}/_history/{found.version}",
    }


MOVED: Final = "Patient: what names a secret is kept in a restricted Observation instead"
STILL_PREGNANT: Final = "this end of a pregnancy is closed, but open entries still say it goes on"


async def moved_outcome(patient: bytes) -> dict[str, Any] | None:
    """A warning for the writer of a Patient that names a secret."""
    if not await open_secrets(patient):
        return None
    return outcome(MOVED, severity="warning", code="security")


def still_pregnant_outcome() -> dict[str, Any]:
    """A warning for the writer of a closed end of a pregnancy whose entries stay open."""
    hint = "`p2pmed patient exposed` lists them; only the place that wrote one can close it"
    return outcome(STILL_PREGNANT, severity="warning", code="security", hint=hint)


def wants_resource(call: FhirRequest) -> bool:
    """Whether the answer to a change is to hold the resource."""
    prefers = call.headers.get("Prefer", "")
    return "return=minimal" not in prefers and "return=OperationOutcome" not in prefers


def one(found: Given, base: str, *, status: int = 200, asked: FhirRequest | None = None) -> Answer:
    """A resource as an answer; after a change, in the form that the client prefers."""
    headers = headers_of(found, base)
    if status == 201:
        headers["Location"] = headers["Content-Location"]
    prefers = asked.headers.get("Prefer", "") if asked else ""
    if "return=minimal" in prefers:
        return web.Response(status=status, headers=headers)
    raw = found.raw
    if "return=OperationOutcome" in prefers:
        raw = msgspec.json.encode(outcome("written", severity="information", code="informational"))
    return json_answer(raw, status=status, headers=headers)


def version_entry(each: Given, base: str, first: bool) -> dict[str, Any]:
    """An entry of a history; the ``first`` version is the one that made the resource."""
    method = "DELETE" if not each.raw else "POST" if first else "PUT"
    name = f"{each.type}/{each.id}"
    status = {"DELETE": "204", "POST": "201"}.get(method, "200")
    return sets.entry(
        each.raw,
        base + name,
        request={"method": method, "url": each.type if method == "POST" else name},
        response={
            "status": status,
            "etag": f'W/"{each.version}"',
            "lastModified": instant(each.updated_ms),
        },
    )


def json_answer(
    raw: bytes, *, status: int = 200, headers: dict[str, str] | None = None
) -> web.Response:
    """JSON that is spelled already, as an answer."""
    return web.Response(
        body=raw,
        status=status,
        headers={"Content-Type": f"{JSON}; charset=utf-8", **(headers or {})},
    )


def in_pieces(answer: web.StreamResponse) -> web.StreamResponse:
    """The answer, with a long body sent piece by piece: one write would copy it on the loop."""
    if not isinstance(answer, web.Response) or not isinstance(raw := answer.body, bytes):
        return answer

    async def pieces() -> AsyncIterator[bytes]:
        for at in range(0, len(raw), PIECE_BYTES):
            yield raw[at : at + PIECE_BYTES]
            await yield_to_loop()

    if len(raw) > PIECE_BYTES:
        answer.body = pieces()
        answer.headers["Content-Length"] = str(len(raw))
    return answer
