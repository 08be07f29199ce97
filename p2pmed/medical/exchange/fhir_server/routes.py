"""The addresses below ``/fhir/``: what a request asks for, and how it is answered.

Rule of this file: whatever goes wrong is an OperationOutcome that names what was meant, and never
holds what a patient's record does. Addresses are taken as clients in use write them: with slashes
too many, and names with nothing behind them.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode

import msgspec
from aiohttp import web

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_large
from p2pmed.app.staff.tokens import FHIR_READ, FHIR_WRITE
from p2pmed.app.web.guard import bearer
from p2pmed.app.web.idempotency import Idempotent
from p2pmed.errors import P2pmedError
from p2pmed.exports import running_version
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ALL_STAFF, CARE, DISPENSING_ROLES, StaffRoles
from p2pmed.medical.exchange.fhir_server.definitions import Definitions
from p2pmed.medical.exchange.fhir_server.documents import (
    is_document,
    take_document,
    types_in,
    waits,
)
from p2pmed.medical.exchange.fhir_server.exports import EXPORT, Exports
from p2pmed.medical.exchange.fhir_server.history import BEFORE, HISTORY, feed, since_ms
from p2pmed.medical.exchange.fhir_server.operations import Called, Operations, read_parameters
from p2pmed.medical.exchange.fhir_server.requests import (
    LOOKS,
    MOVED,
    READS,
    STILL_PREGNANT,
    Answer,
    FhirRequest,
    base_of,
    headers_of,
    in_pieces,
    json_answer,
    moved_outcome,
    one,
    only_reads,
    path_of,
    read_fhir_request,
    still_pregnant_outcome,
    version_entry,
    version_of,
    wants_resource,
    within,
)
from p2pmed.medical.exchange.fhir_server.resource_writes import Writing
from p2pmed.medical.exchange.fhir_server.search_results import OFFSET, Searching, number_in
from p2pmed.medical.exchange.fhir_server.smart import configuration
from p2pmed.medical.exchange.fhir_server.store import PATIENT, Given, Store, confined, reading_only
from p2pmed.medical.exchange.fhir_server.subscriptions import SUBSCRIPTION, Subscriptions
from p2pmed.medical.exchange.fhir_server.transactions import Transactions
from p2pmed.medical.exchange.resources import directory_of
from p2pmed.medical.fhir.rest import sets
from p2pmed.medical.fhir.rest.capability import DEFINITIONS, capability
from p2pmed.medical.fhir.rest.changes import Change, read_changes
from p2pmed.medical.fhir.rest.operations import OPERATIONS, operation
from p2pmed.medical.fhir.rest.outcomes import RestError, outcome, outcome_of, status_of
from p2pmed.medical.fhir.rest.parameters import resource_types
from p2pmed.medical.fhir.rest.search_parser import HARMLESS, pairs_of
from p2pmed.medical.fhir.rest.served_resources import instant
from p2pmed.medical.fhir.schema import is_resource_type
from p2pmed.medical.patient.importing import UnclearIdentity
from p2pmed.node.requests import counting_as
from p2pmed.node.roles import require, require_role
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node


WELL_KNOWN: Final = (".well-known", "smart-configuration")
AGAIN_S: Final = "10"
"""When to ask again while the index is made."""
CHALLENGE: Final = 'Bearer, Basic realm="p2pmed"'
WRITES_AS: Final = "import.fhir"
"""The operation under whose name applications' hooks see a FHIR write."""
WRITE_OPERATIONS: Final = {
    "Patient": "patient.register",
    "MedicationRequest": "prescription.issue",
    "MedicationDispense": "prescription.give",
    "Appointment": "appointment.book",
    "Claim": "claim.submit",
}
"""For staff roles, the act that writing a type stands for; all others are part of a visit."""
FOR_ANYBODY: Final = frozenset(
    {"Patient", "RelatedPerson", "Coverage", "Practitioner", "Organization", "Location", "Slot"}
)
"""Types that tell no illness."""
ANSWER_MIB_MAX: Final = 16
"""Of resources in the answer to a Bundle; its entries may all ask for the same large one."""
PAGING: Final = ("_count", "_sort")
"""Parameters that cannot change an answer of one resource."""
PARTS: Final = ("_summary", "_elements")
"""A reading gives the whole resource all the same, as R4 allows."""
BEYOND: Final = re.compile(r"^_(?:has|include|revinclude|filter)|\.")
"""Search parameters that look into other resources."""

log = logging.getLogger("p2pmed.web")


def _readers(call: FhirRequest, method: str, path: tuple[str, ...]) -> StaffRoles:
    """The roles that may be shown the answer. What reaches beyond one type is for ``CARE``."""
    if path[0] in DEFINITIONS or path[-1] == "$validate":
        return ALL_STAFF
    pairs = (*call.pairs, *pairs_of(call.headers.get("If-None-Exist", "")))
    is_within = any(step.startswith("$") or is_resource_type(step) for step in path[1:])
    if is_within or any(BEYOND.search(name) for name, _ in pairs):
        return CARE
    is_new = method == "POST" and len(path) == 1 and path[0] != SUBSCRIPTION
    if path[0] in FOR_ANYBODY or (is_new and not pairs):
        return ALL_STAFF
    return DISPENSING_ROLES if path[0].startswith(("Medication", "Allergy")) else CARE


def _must_heed_conditions(call: FhirRequest, *unknown: str) -> None:
    """Refuse a change with a condition that would not be looked at. Raises ``RestError``."""
    creates = call.method == "POST"
    unheeded = ["If-None-Match", "If-Unmodified-Since", "If-Match" if creates else "If-None-Exist"]
    found = [name for name in (*unheeded, *unknown) if call.headers.get(name)]
    if call.condition and (unknown or len(call.path) > 1 or call.headers.get("If-None-Exist")):
        found.append("search")
    if found:
        raise RestError(400, f"{found[0]}: this condition is not known for {call.method}")


def _must_know(call: FhirRequest, *known: str) -> None:
    """Refuse a reading with a parameter that would be ignored. Raises ``RestError``."""
    unknown = {name for name, value in call.pairs if value} - {*known, *LOOKS, *HARMLESS}
    if unknown and not call.lenient:
        raise RestError(400, f"{min(unknown)[:64]}: not known here", hint=" ".join(known))


def _failed(error: P2pmedError) -> web.Response:
    return json_answer(msgspec.json.encode(outcome_of(error, "")), status=status_of(error))


class Server:
    """Answers each request below ``/fhir``."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._store = Store(node)
        self._searching = Searching(node, self._store)
        self._writing = Writing(node, self._store, self._searching)
        self._operations = Operations(node, self._store, self._searching, self._writing)
        self._definitions = Definitions(node)
        self.subscriptions = Subscriptions(node, self._store)
        self._exports = Exports(node, self._store)
        self._transactions = Transactions(node, self._store, self._writing)
        self._once = Idempotent(
            node, lambda status, text, hint: _failed(RestError(status, text, hint=hint)), _failed
        )

    async def handle(self, request: web.Request) -> Answer:
        """Answer a request."""
        try:
            if "Origin" in request.headers:
                raise RestError(403, "not for web pages of other sites")
            if request.method in READS and path_of(request) == ("metadata",):
                return self._metadata(base_of(request))
            if request.method in READS and path_of(request) == WELL_KNOWN:
                result = configuration(f"{request.scheme}://{request.host}")
                return json_answer(msgspec.json.encode(result))
            token = self._node.tokens.of(bearer(request))
            if token is None:
                raise RestError(401, "this needs a token that holds", hint="`p2pmed token create`")
            if not token.allows(FHIR_READ):
                raise RestError(403, f"this token does not allow {FHIR_READ}")
            requested = await read_fhir_request(request, token)
            with self._node.tokens.using(token):
                requested = await self._by_own_ids(requested)
            if token.patient:
                requested = confined(requested, token.patient)
            directory = directory_of(self._node) if token.patient else b""
            with (
                self._node.tokens.using(token),
                reading_only(token.patient, directory),
            ):
                serve = partial(self._by_chosen_ids, requested)
                changes = bool(requested.path) and not only_reads(requested.path)
                once = self._once.answer(request, token.id, requested.body, serve, changes=changes)
                return in_pieces(await once)
        except P2pmedError as error:
            result, status = (
                outcome_of(error, within(request.method, path_of(request))),
                status_of(error),
            )
            again = {"Retry-After": AGAIN_S} if status == 503 else {}
            again |= {"WWW-Authenticate": CHALLENGE} if status == 401 else {}
            return json_answer(msgspec.json.encode(result), status=status, headers=again)
        except Exception as error:
            log.error("a request failed: %s", type(error).__name__)  # its words may be a patient's
            log.debug("where it failed", exc_info=error)
            result = outcome("the node failed to answer", severity="fatal", code="exception")
            return json_answer(msgspec.json.encode(result), status=500)

    async def _by_own_ids(self, call: FhirRequest) -> FhirRequest:
        """A request in whose address no id stands that a client chose."""
        ids, path = self._writing.ids, call.path
        if len(path) > 1:
            path = (path[0], await ids.own(*path[:2]), *path[2:])
        kind = path[2] if len(path) == 3 and path[2] in resource_types() else "".join(path[:1])
        return replace(call, path=path, pairs=tuple(await ids.pairs(kind, call.pairs)))

    async def _by_chosen_ids(self, call: FhirRequest) -> Answer:
        """The answer, in which the ids stand that clients chose."""
        answer, answered = await self._answer(call), self._writing.ids.answered
        if isinstance(answer, web.Response) and isinstance(answer.body, bytes):
            answer.body = answered(answer.body)
        for name in {"Location", "Content-Location"} if not answer.prepared else ():
            if name in answer.headers:
                answer.headers[name] = answered(answer.headers[name].encode()).decode()
        return answer

    def _metadata(self, base: str) -> Answer:
        made = instant(self._node.inner.world.clock.wall_ms())
        return json_answer(msgspec.json.encode(capability(base, running_version(), made)))

    async def _answer(self, call: FhirRequest) -> Answer:
        path = call.path
        is_bundle = path in ((), ("Bundle",)) and call.method == "POST"
        if is_bundle and await in_thread_if_large(len(call.body), is_document, call.body):
            for kind in await in_thread_if_large(len(call.body), types_in, call.body):
                self._must_be_allowed(call, "POST", (kind,))
            async with counting_as(self._node, WRITES_AS):
                return await take_document(self._node, call)
        if not path and call.method == "POST":
            return await self._bundle(call)
        if not path:
            raise RestError(404, "nothing is asked for", hint=say("GET {0}metadata", call.base))
        if path[0] == EXPORT or path[1:2] == (EXPORT,):
            require(self._node.sessions, "export.fhir")
            return await self._exports.answer(call)
        self._must_be_allowed(call, call.method, path)
        kind, *rest = path
        if call.method in READS and (
            path == (HISTORY,) or (kind in resource_types() and rest == [HISTORY])
        ):
            _must_know(call, "_since", "_count", BEFORE, *PARTS)
            return json_answer(await feed(self._store, call))
        if kind == SUBSCRIPTION:  # it is neither searched nor has it versions
            if call.method in READS and len(rest) < 2:
                _must_know(call, "_count", *PARTS)
            elif call.method not in READS:
                _must_heed_conditions(call, "If-Match", "If-None-Exist")
            return await self.subscriptions.answer(call)
        if not is_resource_type(kind):
            raise RestError(404, "the address begins with no resource type")
        is_called = bool(rest) and rest[-1].startswith("$") and len(rest) < 3
        if is_called and call.method in ("GET", "POST"):
            return await self._operation(call)
        if kind in DEFINITIONS:
            return await self._definitions.answer(call)
        if kind not in resource_types():
            raise RestError(404, f"{kind}: this type is not kept here", code="not-supported")
        handler = self._route(call.method, kind, rest)
        if handler is None:
            raise RestError(405, f"{kind}: nothing is done at this address in this way")
        if call.method not in READS and not only_reads(path):
            _must_heed_conditions(call)
            async with counting_as(self._node, WRITES_AS):
                return await handler(call)
        is_bare = call.method == "HEAD" and call.request is not None  # a Bundle has the body
        with reads_to("select") if is_bare else nullcontext():
            return await handler(call)

    def _must_be_allowed(self, call: FhirRequest, method: str, path: tuple[str, ...]) -> None:
        require_role(self._node.sessions, _readers(call, method, path))
        if method in READS or only_reads(path):
            return
        if not call.may_write:
            raise RestError(403, f"this token does not allow {FHIR_WRITE}")
        if path[0] != SUBSCRIPTION:
            require(self._node.sessions, WRITE_OPERATIONS.get(path[0], "visits.record"))

    def _route(
        self, method: str, kind: str, rest: list[str]
    ) -> Callable[[FhirRequest], Awaitable[Answer]] | None:
        method = "GET" if method == "HEAD" else method
        match method, rest:
            case ("GET", []) | ("POST", ["_search"]):
                return self._search
            case "POST", []:
                return self._create
            case "PUT" | "PATCH", []:
                return self._update_found
            case "GET", [_]:
                return self._read
            case "PUT" | "PATCH", [_]:
                return self._update
            case "DELETE", [] | [_]:
                return self._delete
            case "GET", [_, "_history"]:
                return self._history
            case "GET", [_, "_history", _]:
                return self._vread
            case "GET", [_, within] if kind == PATIENT and is_resource_type(within):
                return self._search
        return None

    # --- reading ------------------------------------------------------------------------------

    async def _search(self, call: FhirRequest) -> Answer:
        kind, pairs = call.path[0], call.pairs
        if len(call.path) == 3:  # Patient/ID/Observation
            pairs = (("patient", f"{kind}/{call.path[1]}"), *pairs)
            kind = call.path[2]
        found = await self._searching.answer(
            kind, pairs, call.base, reader=call.reader, lenient=call.lenient
        )
        return json_answer(found)

    async def _read(self, call: FhirRequest) -> Answer:
        _must_know(call, *PARTS, *PAGING)
        known = call.headers.get("If-None-Match")
        try:
            row = await self._store.row(*call.path) if known else None
            # A status that can end changes without a new version.
            if known and row and row.status is None and version_of(known) == row.version:
                with reads_to("select"):
                    found = await self._store.read(*call.path)
                if version_of(known) == found.version:
                    return web.Response(status=304, headers=headers_of(found, call.base))
            return one(await self._store.read(*call.path), call.base)
        except RestError as error:
            return one(self._writing.withheld(error, *call.path), call.base)

    async def _vread(self, call: FhirRequest) -> Answer:
        _must_know(call, *PARTS, *PAGING)
        kind, name, _, version = call.path
        try:
            with reads_to("select"):
                versions = await self._store.history(kind, name)
        except RestError as error:
            if (found := self._writing.withheld(error, kind, name)).version != version:
                raise
            return one(found, call.base)
        for each in versions:
            if each.version == version:
                if not each.raw:
                    raise RestError(410, f"{kind}: this version says that it was deleted")
                await self._store.audit_history(kind, name)  # now it is a reading
                return one(each, call.base)
        raise RestError(404, f"{kind}: no such version of it")

    async def _history(self, call: FhirRequest) -> Answer:
        sorts = {value for name, value in call.pairs if name == "_sort"}
        as_given = ("_sort",) if sorts <= {"-_lastUpdated", "none"} else ()
        _must_know(call, "_since", "_count", OFFSET, *PARTS, *as_given)
        (kind, name), values = call.path[:2], {key: value for key, value in call.pairs if value}
        with reads_to("select"):
            versions = await self._store.history(kind, name)
        since = since_ms(self._store, values)
        found = [each for each in versions if each.updated_ms >= since]
        start = number_in(values, OFFSET)
        end = start + number_in(values, "_count") if "_count" in values else len(found)
        if any(each.raw for each in found[start:end]):
            await self._store.audit_history(kind, name)  # now it is a reading
        entries = [version_entry(e, call.base, e is versions[-1]) for e in found[start:end]]
        address = f"{call.base}{kind}/{name}/_history"
        links = [("self", f"{address}?{urlencode(values)}".rstrip("?"))]
        if start < end < len(found):
            links.append(("next", f"{address}?{urlencode(values | {OFFSET: end})}"))
        return json_answer(sets.written("history", entries, total=len(found), links=links))

    async def _operation(self, call: FhirRequest) -> Answer:
        kind, *name, called = call.path
        found = operation(kind, called[1:], of_one=bool(name))
        if found is None:
            there = [f"${each.name}" for each in OPERATIONS if kind in each.types]
            raise RestError(404, f"{kind}: no such operation", hint=" ".join(there))
        values, resource = await in_thread_if_large(len(call.body), read_parameters, call.body)
        pairs = [*(each for each in call.pairs if each[0] not in LOOKS), *values.items()]
        result = Called(
            type=kind,
            id=name[0] if name else "",
            values=dict(pairs),
            pairs=pairs,
            lenient=call.lenient,
            resource=resource,
            base=call.base,
            reader=call.reader,
            now=instant(self._node.inner.world.clock.wall_ms()),
        )
        return json_answer(await self._operations.by_name[found.name](result))

    # --- writing ------------------------------------------------------------------------------

    async def _create(self, call: FhirRequest) -> Answer:
        # One client puts the condition into the address.
        unless = call.headers.get("If-None-Exist", "") or call.condition
        change = self._writing.create(call.path[0], call.body, call.base, unless)
        return await self._written(call, change)

    async def _update(self, call: FhirRequest) -> Answer:
        kind, name = call.path
        change = self._writing.update(
            kind, name, call.body, call.base, call.match, patch=call.method == "PATCH"
        )
        return await self._written(call, change)

    async def _update_found(self, call: FhirRequest) -> Answer:
        change = self._writing.update_found(
            call.path[0],
            call.body,
            call.base,
            call.query,
            call.match,
            patch=call.method == "PATCH",
        )
        return await self._written(call, change)

    async def _written(self, call: FhirRequest, change: Awaitable[tuple[Given, bool]]) -> Answer:
        """The answer to a change. It is a reading only if it shows what was stored before."""
        try:
            with reads_to("select"), self._node.closing.collecting() as stay:
                found, new = await change
        except UnclearIdentity as question:  # the client needs an id, so it must ask again
            return await waits(self._node, question.person, question, status=409)
        if not new and wants_resource(call) and not found.is_echo:
            # For the audit only: another request may have written a newer version by now.
            await self._store.read(found.type, found.id)
        answer = one(found, call.base, status=201 if new else 200, asked=call)
        text, warning = STILL_PREGNANT, still_pregnant_outcome() if stay else None
        if found.type == PATIENT and call.method != "PATCH":
            text, warning = MOVED, await moved_outcome(call.body)
        if warning:
            answer.headers["Warning"] = f'299 - "{text}"'
            if isinstance(answer, web.Response) and answer.body and not wants_resource(call):
                answer.body = msgspec.json.encode(warning)
        return answer

    async def _delete(self, call: FhirRequest) -> Answer:
        kind, name = call.path[0], "".join(call.path[1:])
        with reads_to("select"):
            await self._writing.delete(kind, name, call.match, call.query, call.base)
        return web.Response(status=204)

    # --- several at once ----------------------------------------------------------------------

    async def _bundle(self, call: FhirRequest) -> Answer:
        kind, changes = await in_thread_if_large(len(call.body), read_changes, call.body, call.base)
        responses: dict[int, dict[str, Any]] = {}
        if kind == "transaction":
            for method, name in dict.fromkeys((each.method, each.type) for each in changes):
                self._must_be_allowed(call, method, (name,))
            writes = any(each.method not in READS for each in changes)
            try:
                async with counting_as(self._node, WRITES_AS) if writes else nullcontext():
                    with reads_to("select"):  # its answer shows no resource
                        written = await self._transactions.carry_out(changes, call.base)
            except UnclearIdentity as question:
                return await waits(self._node, call.body, question)
            responses = {number: {"response": result} for number, result in written.items()}
        space = ANSWER_MIB_MAX * 2**20
        for change in changes:
            if change.number not in responses:
                await yield_to_loop()  # a long batch must not hold the loop
                responses[change.number] = await self._entry(call, change, is_full=space <= 0)
                space -= len(responses[change.number].get("resource", b""))
        result = [responses[change.number] for change in changes]
        return json_answer(sets.written(f"{kind}-response", result))

    async def _entry(self, call: FhirRequest, change: Change, *, is_full: bool) -> dict[str, Any]:
        """An entry carried out by itself, as a request of its own would be.

        If the answer ``is_full``, a reading is refused, and a change answers without its resource.
        """
        address, _, query = change.url.partition("?")
        headers = {"If-None-Exist": change.unless, "If-Match": change.match}
        alone = replace(
            call,
            method=change.method,
            path=tuple(filter(None, address.split("/"))),
            query=query,
            pairs=tuple(pairs_of(query)),
            headers={name: value for name, value in headers.items() if value},
            body=change.raw,
            request=None,
        )
        try:
            if is_full and (alone.method in READS or only_reads(alone.path)):
                text = say("the answer to a Bundle holds at most {0} MiB", ANSWER_MIB_MAX)
                raise RestError(413, text, hint="ask for the rest in another one")
            answer = await self._answer(await self._by_own_ids(alone))
        except P2pmedError as error:
            result = outcome_of(error, within(alone.method, alone.path))
            return {"response": {"status": str(status_of(error)), "outcome": result}}
        assert isinstance(answer, web.Response)  # nothing within a Bundle is a stream
        response: dict[str, Any] = {"status": str(answer.status)}
        if "Warning" in answer.headers:
            text = answer.headers["Warning"].removeprefix("299 - ").strip('"')
            response["outcome"] = outcome(text, severity="warning", code="security")
        for name, header in (("location", "Location"), ("etag", "ETag")):
            if header in answer.headers:
                response[name] = answer.headers[header]
        body = answer.body if isinstance(answer.body, bytes) and not is_full else b""
        return sets.entry(body, response=response)
