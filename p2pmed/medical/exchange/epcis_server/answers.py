"""Requests and answers as GS1's OpenAPI file of EPCIS 2.0 has them.

Rule of this file: what goes wrong is a problem document of one of the standard's types, which names
the member or the parameter.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final
from urllib.parse import quote, unquote

from aiohttp import web

from p2pmed.errors import Denied, Invalid, InvalidTransaction, Locked, P2pmedError
from p2pmed.exports import running_version
from p2pmed.medical.exchange.epcis import (
    EVENTS_MAX,
    FILE_BYTES_MAX,
    GS1_CONTEXT,
    Doubled,
    QueryFault,
    as_json,
    from_json,
)
from p2pmed.medical.exchange.epcis_server import ROOT
from p2pmed.sentences import say
from p2pmed.values import Redacted

__all__ = [
    "JSON",
    "VERSIONS",
    "EpcisError",
    "EpcisRequest",
    "address",
    "collection",
    "discovery",
    "json_answer",
    "json_of",
    "path_of",
    "problem",
    "problem_of",
    "read_body",
]

JSON: Final = "application/json"
TYPES: Final[Mapping[int, str]] = {
    400: "ValidationException",
    401: "SecurityException",
    403: "SecurityException",
    404: "NoSuchNameException",
    406: "NotAcceptableException",
    409: "ResourceAlreadyExistsException",
    413: "CaptureLimitExceededException",
    414: "URITooLongException",
    415: "UnsupportedMediaTypeException",
}
"""Names of the standard; for all other errors it has ``ImplementationException``."""
VERSION: Final = "2.0.0"
VERSIONS: Final = {
    "GS1-EPCIS-Version": VERSION,
    "GS1-CBV-Version": VERSION,
}
LINKS: Final = "Always_GS1_Digital_Link"
FORMATS: Final = ("No_Preference", LINKS, "Always_EPC_URN", "Never_Translates")


class EpcisError(Invalid):
    """Whatever is answered with a status of its own."""

    def __init__(self, status: int, title: str, *, hint: str = "", kind: str = "") -> None:
        super().__init__(title, hint=hint)
        self.status = status
        self.kind = kind or TYPES.get(status, "ImplementationException")


class EpcisRequest(Redacted, kw_only=True):
    """A request, taken apart."""

    method: str
    path: tuple[str, ...]
    values: Mapping[str, Any]
    """Parameters of the address; one that stands there twice has a list."""
    headers: Any
    base: str
    """The server's address as the client calls it, with a slash at its end."""
    body: bytes
    reader: str
    """The name of the token that was shown."""
    request: web.Request

    @property
    def wants_xml(self) -> bool:
        """Whether only XML is read."""
        accepts = self.headers.get("Accept", "")
        return "xml" in accepts and "json" not in accepts and "*/*" not in accepts

    @property
    def links(self) -> bool:
        """Whether codes are given out as GS1 Digital Links."""
        requested = self.headers.get("GS1-EPC-Format", LINKS)
        if requested not in FORMATS:
            raise EpcisError(406, f"GS1-EPC-Format: one of {', '.join(FORMATS)}")
        return bool(requested == LINKS)


def path_of(request: web.Request) -> tuple[str, ...]:
    """The steps of an address below ``/epcis``. A code with slashes of its own should be encoded;
    some clients send it as it is.
    """
    raw = request.rel_url.raw_path.removeprefix(ROOT).strip("/")
    steps = [unquote(step) for step in raw.split("/")] if raw else []
    if len(steps) > 3 and steps[0] not in ("queries", "capture"):
        last = [steps.pop()] if steps[-1] == "events" else []
        steps = [steps[0], "/".join(steps[1:]), *last]
    return tuple(steps)


async def read_body(request: web.Request) -> bytes:
    """The body, which may be longer than those of other requests to this server."""
    found = bytearray()
    async for piece in request.content.iter_chunked(1 << 16):
        found += piece
        if len(found) > FILE_BYTES_MAX:
            raise EpcisError(413, f"more than {FILE_BYTES_MAX} bytes", hint="send it in parts")
    return bytes(found)


def json_of(call: EpcisRequest) -> Any:
    """The body, where it is JSON. Raises ``EpcisError`` or ``EpcisFieldError``."""
    if not call.body or not call.request.content_type.endswith("json"):
        raise EpcisError(415, "this is sent as JSON", hint=say("Content-Type: {0}", JSON))
    return from_json(call.body)


# --- answers -------------------------------------------------------------------------------


def json_answer(
    value: Any, *, status: int = 200, headers: Mapping[str, str] | None = None
) -> web.Response:
    """JSON, with the versions that are spoken."""
    return web.Response(
        body=as_json(value),
        status=status,
        content_type=JSON,
        headers={**VERSIONS, **(headers or {})},
    )


def collection(members: Sequence[str], headers: Mapping[str, str] | None = None) -> web.Response:
    """Names of resources."""
    result = {"@context": GS1_CONTEXT, "type": "Collection", "member": members}
    return json_answer(result, headers=headers)


def discovery(methods: Sequence[str], path: tuple[str, ...]) -> web.Response:
    """What an address can do."""
    headers = {
        **VERSIONS,
        "Allow": ", ".join(methods),
        "GS1-Vendor-Version": f"p2pmed-{running_version()}",
        "GS1-EPC-Format": LINKS,
        "GS1-CBV-XML-Format": "Never_Translates",
        **{f"GS1-{family}-{end}": VERSION for family in ("EPCIS", "CBV") for end in ("Min", "Max")},
    }
    if path and path[0] in ("capture", "events"):
        headers |= {
            "GS1-EPCIS-Capture-Limit": str(EVENTS_MAX),
            "GS1-EPCIS-Capture-File-Size-Limit": str(FILE_BYTES_MAX),
            "GS1-Capture-Error-Behaviour": "rollback",
        }
    return web.Response(status=204, headers=headers)


def problem_of(error: P2pmedError) -> dict[str, Any]:
    """What went wrong, as RFC 9457 and the standard name it."""
    match error:
        case EpcisError():
            status, kind = error.status, error.kind
        case Doubled():
            status, kind = 409, TYPES[409]
        case QueryFault():
            status, kind = 400, "QueryParameterException"
        case Locked() | Denied():
            status, kind = 403, TYPES[403]
        case InvalidTransaction():
            status, kind = 400, TYPES[400]
        case _:
            status, kind = 500, "ImplementationException"
    result = {"type": f"epcisException:{kind}", "title": str(error), "status": status}
    return {**result, **({"detail": str(error.hint)} if error.hint else {})}


def problem(error: P2pmedError) -> web.Response:
    """An error as an answer."""
    result = problem_of(error)
    status = result["status"]
    if status == 409:
        del result["status"]  # GS1's own file has 406 there
    headers = {**VERSIONS}
    if status == 413:
        limits = (str(EVENTS_MAX), str(FILE_BYTES_MAX))
        headers["GS1-EPCIS-Capture-Limit"], headers["GS1-EPCIS-Capture-File-Size-Limit"] = limits
    return web.Response(
        body=as_json(result),
        status=status,
        content_type="application/problem+json",
        headers=headers,
    )


def address(base: str, *steps: str) -> str:
    """Of a resource, with its name encoded."""
    return base + "/".join(quote(step, safe="") for step in steps)
