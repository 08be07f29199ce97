"""Events that programs ask for: by parameters, by a resource, or by a query that has a name."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from p2pmed.errors import InvalidTransaction
from p2pmed.functions.desk import Rows
from p2pmed.medical.exchange.epcis import (
    Query,
    QueryFault,
    as_json,
    as_links,
    epcis_time_text,
    events_of,
    from_json,
    normalised_value,
    query_document,
    read_query,
    xml_document,
)
from p2pmed.medical.exchange.epcis import vocabulary as cbv
from p2pmed.medical.exchange.epcis_server.answers import (
    VERSIONS,
    EpcisError,
    EpcisRequest,
    address,
    collection,
    json_answer,
    json_of,
)
from p2pmed.medical.exchange.epcis_server.pages import Pages
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

QUERIES_MAX: Final = 1_000
NAMES_A_PAGE: Final = 100
"""All of GS1's own words."""
SIMPLE: Final = "SimpleEventQuery"
"""What the standard calls a query without a name."""
RESOURCES: Final[Mapping[str, tuple[str, str, frozenset[str]]]] = {
    "eventTypes": ("eventType", "eventType", frozenset(cbv.EVENT_TYPES)),
    "epcs": ("MATCH_anyEPC", "anyEPC", frozenset()),
    "bizSteps": ("EQ_bizStep", "bizStep", cbv.BIZ_STEPS),
    "bizLocations": ("EQ_bizLocation", "bizLocation", frozenset()),
    "readPoints": ("EQ_readPoint", "readPoint", frozenset()),
    "dispositions": ("EQ_disposition", "disposition", cbv.DISPOSITIONS),
}
"""By their name in addresses: the parameter that finds their events, the field in which they
stand, and those that there always are."""
TABLE: Final = "CREATE TABLE IF NOT EXISTS epcis_query (name TEXT PRIMARY KEY, query BLOB)"


class EventQueries:
    """For one node."""

    def __init__(self, node: Node, pages: Pages) -> None:
        self._node = node
        self._pages = pages
        self._queries: dict[str, dict[str, Any]] | None = None

    # --- events -------------------------------------------------------------------------------

    def spaces(self, call: EpcisRequest) -> dict[str, str]:
        """Namespaces by prefix: as this client names them, else as the authors of events did."""
        named = call.headers.get("GS1-Extensions", "").split(",")
        own = (each.strip().partition("=")[::2] for each in named if "=" in each)
        return {**self._node.epcis.index.prefixes, **dict(own)}

    async def events(
        self, call: EpcisRequest, more: Mapping[str, Any] | None = None, name: str = SIMPLE
    ) -> web.Response:
        """A page of what the address, and ``more``, ask for."""
        await self._node.epcis.index.catch_up()
        page = self._pages.going_on(call)
        if page is None:
            left_out = ("perPage", "nextPageToken")
            values = {key: each for key, each in call.values.items() if key not in left_out}
            if strange := values.keys() & (more or {}).keys():
                raise QueryFault(say("{0}: the address says it already", min(strange)))
            query = read_query({**(more or {}), **values}, self.spaces(call))
            page = self._pages.first(call, self.find(query))
        page = self._pages.cut(call, page, len(await self._node.epcis.index.fitting(page.items)))
        document = await self.document(page.items, name, links=call.links)
        return await asyncio.to_thread(_encoded_events, call, document, page.headers)

    def find(self, query: Query) -> Sequence[int]:
        """Numbers of events. Raises ``EpcisError`` if there are more than the query allows."""
        found = self._node.epcis.index.find(query)
        if query.at_most is not None and len(found) > query.at_most:
            title = f"maxEventCount: {len(found)} events are found"
            raise EpcisError(413, title, kind="QueryTooLargeException")
        return found if query.first is None else found[: query.first]

    async def document(
        self, numbers: Sequence[int], name: str, *, links: bool, subscription: str = ""
    ) -> dict[str, Any]:
        """Events as a query's answer."""
        index = self._node.epcis.index
        events = [event for number in numbers if (event := await index.read(number))]
        return query_document(
            await asyncio.to_thread(as_links, events) if links else events,
            created=epcis_time_text(self._node.desk.clock.wall_ms()),
            query=name,
            subscription=subscription,
        )

    async def event(self, call: EpcisRequest, name: str) -> web.Response:
        """One event, with what declares it an error."""
        index = self._node.epcis.index
        await index.catch_up()
        found = [each.n for said in (False, True) for each in index.known(name, declared=said)]
        document = await self.document(found, SIMPLE, links=call.links)
        if not events_of(document):
            raise EpcisError(404, "no such event is here")
        return await asyncio.to_thread(_encoded_events, call, document, {})

    # --- what events are about ----------------------------------------------------------------

    async def resources(self, call: EpcisRequest, kind: str) -> web.Response:
        """Everything of a kind that events name."""
        page = self._pages.going_on(call)
        if page is None:
            page = self._pages.first(call, await self._known(kind), NAMES_A_PAGE)
        return collection(page.items, page.headers)

    async def resource(self, kind: str, name: str) -> web.Response:
        """That something is known, and what can be asked of it."""
        _, field, always = RESOURCES[kind]
        index = self._node.epcis.index
        await index.catch_up()
        if not any(
            each in always or index.has(field, each) for each in (name, normalised_value(name))
        ):
            raise EpcisError(404, f"{kind}: nothing is known of this one")
        return collection(["events"])

    async def _known(self, kind: str) -> list[str]:
        _, field, always = RESOURCES[kind]
        found = await self._node.epcis.index.values(field)
        return sorted({*always, *found}) if always else found

    # --- queries with names -------------------------------------------------------------------

    async def queries(self) -> dict[str, dict[str, Any]]:
        """Those that are kept in the home, by name."""
        if self._queries is None:
            kept: list[tuple[str, bytes]] = []
            library = self._node.desk.library
            if library.is_there:
                kept = await library.write(_all)
            self._queries = {name: from_json(raw) for name, raw in kept}
        return self._queries

    async def named(self, name: str) -> dict[str, Any]:
        """A query. Raises ``EpcisError`` if there is none."""
        found = (await self.queries()).get(name)
        if found is None:
            raise EpcisError(404, "no query of this name is here", hint="POST it to /queries")
        return found

    async def query(self, name: str) -> web.Response:
        """What a query asks for; GS1's file has it in a list."""
        return json_answer([{"name": name, "query": await self.named(name)}])

    async def list_queries(self, call: EpcisRequest) -> web.Response:
        """All of them."""
        known = [{"name": name, "query": query} for name, query in (await self.queries()).items()]
        page = self._pages.going_on(call) or self._pages.first(call, known)
        return json_answer(page.items, headers=page.headers)

    async def create_query(self, call: EpcisRequest) -> web.Response:
        """Keep a query under a name."""
        body = json_of(call)
        name = body.get("name") if isinstance(body, dict) else None
        if not isinstance(name, str) or not name.strip() or len(name) > 200:
            raise QueryFault.of("name", "a text of 1 to 200 characters")
        query = body.get("query")
        if not isinstance(query, dict):
            raise QueryFault.of("query", "not an object")
        read_query(query, self.spaces(call))
        known = await self.queries()
        if name in known:
            raise EpcisError(409, "name: there is a query of this name")
        if len(known) >= QUERIES_MAX:
            raise EpcisError(403, f"there are {QUERIES_MAX} queries", hint="delete one")
        known[name] = query  # at once, so that another program finds the name taken
        row = (name, as_json(query))
        try:
            await self._node.desk.library.write(
                lambda rows: _made(rows).execute(
                    "INSERT OR REPLACE INTO epcis_query VALUES (?, ?)", row
                )
            )
        except BaseException:
            del known[name]
            raise
        headers = {**VERSIONS, "Location": address(call.base, "queries", name)}
        return web.Response(status=201, headers=headers)

    async def delete_query(self, name: str) -> web.Response:
        """Forget a query."""
        await self.named(name)
        await self._node.desk.library.write(
            lambda rows: _made(rows).execute("DELETE FROM epcis_query WHERE name = ?", (name,))
        )
        (await self.queries()).pop(name, None)
        return web.Response(status=204, headers=VERSIONS)


def _encoded_events(
    call: EpcisRequest, document: dict[str, Any], headers: Mapping[str, str]
) -> web.Response:
    """Events in the language that the client reads."""
    if not call.wants_xml:
        return json_answer(document, headers=headers)
    try:
        raw = xml_document(document)
    except InvalidTransaction as error:
        raise EpcisError(406, str(error), hint=error.hint) from None
    return web.Response(body=raw, content_type="application/xml", headers={**VERSIONS, **headers})


def _made(rows: Rows) -> Rows:
    rows.execute(TABLE)
    return rows


def _all(rows: Rows) -> list[tuple[str, bytes]]:
    found: list[tuple[str, bytes]] = _made(rows).execute("SELECT * FROM epcis_query").fetchall()
    return found
