"""Programs that are told of new events: by a call to an address, or over an open connection.

Rule of this file: an event is told until its program has taken it, so a call that fails is made
again, also after the node was started again. Calls and connections end with their token.
"""

from __future__ import annotations

import asyncio
import contextlib
import hmac
import logging
from collections.abc import AsyncGenerator
from typing import TYPE_CHECKING, Any, Final

import aiohttp
from aiohttp import web

from p2pmed.app.web.stored_subscriptions import Kept, Lasting
from p2pmed.errors import InvalidTransaction
from p2pmed.ledger.transaction import LogKey
from p2pmed.medical.exchange.epcis import (
    Condition,
    Query,
    Wanted,
    as_json,
    epcis_time_text,
    events_of,
    from_json,
    read_query,
    read_subscription,
)
from p2pmed.medical.exchange.epcis_server import KIND
from p2pmed.medical.exchange.epcis_server.answers import (
    JSON,
    EpcisError,
    EpcisRequest,
    address,
    json_answer,
    json_of,
)
from p2pmed.medical.exchange.epcis_server.event_queries import EventQueries
from p2pmed.medical.exchange.epcis_server.pages import Pages
from p2pmed.medical.fhir.rest.subscription_request import check_endpoint
from p2pmed.values import MutableStruct, replace

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

SUBSCRIPTIONS_MAX: Final = 64
TOGETHER_S: Final = 0.2
"""What is written within this time is told at once."""
TOGETHER_MAX: Final = 100
TIMEOUT_S: Final = 10
AGAIN_S: Final = 30.0
BEAT_S: Final = 15.0

log = logging.getLogger("p2pmed.web")


class KeptSubscription(Lasting, kw_only=True):
    """What outlasts the node."""

    query: str
    asked: bytes
    spaces: dict[str, str]
    links: bool
    created: str
    last: str
    frontier: tuple[tuple[bytes, int], ...]


class Subscription(MutableStruct, kw_only=True):
    """One of them."""

    query: str
    asked: bytes
    """As its program sent it."""
    spaces: dict[str, str]
    """Namespaces by prefix, as the program called them."""
    links: bool
    wanted: Wanted
    reader: str
    created: str
    frontier: dict[LogKey, int]
    """Up to where each author's log was told."""
    after: int
    """The last event that its program has taken."""
    last: str = ""
    """When it took something."""
    work: asyncio.Task[None] | None = None

    def kept(self) -> KeptSubscription:
        """For the home."""
        return KeptSubscription(
            query=self.query,
            asked=self.asked,
            spaces=self.spaces,
            links=self.links,
            reader=self.reader,
            created=self.created,
            last=self.last,
            frontier=tuple((log_key.to_bytes(), seq) for log_key, seq in self.frontier.items()),
        )


class Subscriptions:
    """For one node."""

    def __init__(self, node: Node, requesting: EventQueries, pages: Pages) -> None:
        self._node = node
        self._event_queries = requesting
        self._pages = pages
        self._known: dict[str, Subscription] = {}
        self._kept = Kept(node, KIND, KeptSubscription)
        self._closing = asyncio.Event()

    async def begin(self, app: web.Application) -> None:
        """Go on with those that the home has."""
        over = []
        for name, kept in (await self._kept.all()).items():
            if kept.query not in await self._event_queries.queries():
                over.append(name)
                continue
            self._known[name] = Subscription(
                query=kept.query,
                asked=kept.asked,
                spaces=kept.spaces,
                links=kept.links,
                wanted=read_subscription(from_json(kept.asked)),
                reader=kept.reader,
                created=kept.created,
                last=kept.last,
                after=0,
                frontier={LogKey.from_bytes(log_key): seq for log_key, seq in kept.frontier},
            )
            await self._start(name, again=True)
        await self._kept.drop(over)

    async def close(self, app: web.Application) -> None:
        """Stop telling; the home keeps the subscriptions."""
        self._closing.set()
        await self._stop(list(self._known))

    async def _end(self, names: list[str]) -> None:
        await self._stop(names)
        await self._kept.drop(names)

    async def _stop(self, names: list[str]) -> None:
        ended = [self._known.pop(name) for name in names]
        tasks = [each.work for each in ended if each.work]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def end_of(self, query: str) -> None:
        """End those of a query that is deleted."""
        await self._end([name for name, each in self._known.items() if each.query == query])

    # --- calls to an address ------------------------------------------------------------------

    async def create(self, call: EpcisRequest, query: str) -> web.Response:
        """Begin to tell an address."""
        spaces = self._event_queries.spaces(call)
        read_query(await self._event_queries.named(query), spaces)
        hosts = frozenset(self._node.desk.settings.hooks.split())
        wanted = read_subscription(json_of(call))
        try:
            check_endpoint(wanted.dest, hosts, "dest")
        except InvalidTransaction as error:
            raise EpcisError(403, str(error), hint=error.hint) from None
        holds = self._node.tokens.holds
        await self._end([name for name, each in self._known.items() if not holds(each.reader)])
        if len(self._known) >= SUBSCRIPTIONS_MAX:
            raise EpcisError(403, f"there are {SUBSCRIPTIONS_MAX} subscriptions", hint="end one")
        index = self._node.epcis.index
        await index.catch_up()
        name = self._node.desk.entropy.token(16).hex()
        subscription = self._known[name] = Subscription(
            query=query,
            asked=as_json(json_of(call)),
            spaces=spaces,
            links=call.links,
            wanted=wanted,
            reader=call.reader,
            created=epcis_time_text(self._node.desk.clock.wall_ms()),
            after=index.last if wanted.since_ms is None else 0,
            frontier=dict(self._node.desk.logs.readable_ends()) if wanted.since_ms is None else {},
        )
        await self._kept.keep(name, subscription.kept())
        await self._start(name)
        where = {"Location": address(call.base, "queries", query, "subscriptions", name)}
        return json_answer(_public_form(name, subscription), status=201, headers=where)

    async def _start(self, name: str, *, again: bool = False) -> None:
        subscription = self._known[name]
        query = read_query(await self._event_queries.named(subscription.query), subscription.spaces)
        if (since_ms := subscription.wanted.since_ms) is not None:
            since = Condition("SELECT n FROM event WHERE record_ms >= ?", (since_ms,))
            query = replace(query, conditions=(*query.conditions, since))
        work = self._notify(name, subscription, query, again=again)
        subscription.work = asyncio.create_task(work)

    def _of(self, call: EpcisRequest, query: str, name: str) -> Subscription:
        found = self._known.get(name)
        if found is None or (found.reader, found.query) != (call.reader, query):
            raise EpcisError(404, "no such subscription")
        return found

    async def listed(self, call: EpcisRequest, query: str) -> web.Response:
        """Those of one program to a query."""
        await self._event_queries.named(query)
        own = [
            _public_form(name, each)
            for name, each in self._known.items()
            if (each.reader, each.query) == (call.reader, query)
        ]
        page = self._pages.going_on(call) or self._pages.first(call, own)
        return json_answer(page.items, headers=page.headers)

    def one(self, asked: EpcisRequest, query: str, name: str) -> web.Response:
        """What was asked for, and when it was last told."""
        return json_answer(_public_form(name, self._of(asked, query, name)))

    async def delete(self, call: EpcisRequest, query: str, name: str) -> web.Response:
        """End a subscription."""
        self._of(call, query, name)
        await self._end([name])
        return web.Response(status=204)

    async def _notify(
        self, name: str, subscription: Subscription, query: Query, *, again: bool
    ) -> None:
        wanted, index = subscription.wanted, self._node.epcis.index
        timeout = aiohttp.ClientTimeout(total=TIMEOUT_S)
        async with aiohttp.ClientSession(timeout=timeout, trust_env=False) as client:
            while True:
                change_event = self._node.heard
                if wanted.schedule and not await self._sleep_until_due(subscription):
                    return
                ends = dict(self._node.desk.logs.readable_ends())
                found = await self._new(query, subscription.after)
                if again:  # numbers are others now
                    found, again = index.since(found, subscription.frontier), False
                    subscription.after = index.last
                while found or (wanted.schedule and wanted.if_empty):
                    some = await index.fitting(found[:TOGETHER_MAX])
                    document = await self._event_queries.document(
                        some, subscription.query, links=subscription.links, subscription=name
                    )
                    if not self._node.tokens.holds(subscription.reader):
                        self._known.pop(name, None)
                        await self._kept.drop([name])
                        return
                    is_empty = not events_of(document) and not wanted.if_empty  # all were refused
                    if not is_empty and not await _call(client, wanted, as_json(document)):
                        await asyncio.sleep(AGAIN_S)
                        continue
                    subscription.after = max([subscription.after, *some])
                    subscription.last = epcis_time_text(self._node.desk.clock.wall_ms())
                    found = found[len(some) :]
                    if not found:
                        subscription.frontier = ends
                        await self._kept.keep(name, subscription.kept())
                        break
                if not wanted.schedule:
                    if not await self._node.news(change_event):
                        return
                    await asyncio.sleep(TOGETHER_S)

    async def _sleep_until_due(self, subscription: Subscription) -> bool:
        schedule = subscription.wanted.schedule
        now = self._node.desk.clock.wall_ms()
        due = schedule.after(now) if schedule else None
        if due is None:
            return False
        await asyncio.sleep((due - now) / 1_000)
        return True

    async def _new(self, query: Query, after: int) -> list[int]:
        """Events that came after one, in the order in which they came."""
        index = self._node.epcis.index
        await index.catch_up()
        return sorted(index.find(query, after=after))

    # --- open connections ---------------------------------------------------------------------

    async def _documents(self, call: EpcisRequest, name: str) -> AsyncGenerator[bytes]:
        """New events as they come; empty if there were none for a while."""
        query = read_query(await self._event_queries.named(name), self._event_queries.spaces(call))
        await self._node.epcis.index.catch_up()
        after = self._node.epcis.index.last
        closing = asyncio.ensure_future(self._closing.wait())
        ended = asyncio.ensure_future(self._node.tokens.ended(call.reader))
        try:
            while not closing.done() and not ended.done():
                change_event = self._node.heard
                found = await self._new(query, after)
                if not self._node.tokens.holds(call.reader):
                    return
                after = max(found, default=after)
                while found:
                    some = await self._node.epcis.index.fitting(found)
                    document = await self._event_queries.document(some, name, links=call.links)
                    if not self._node.tokens.holds(call.reader):
                        return
                    found = found[len(some) :]
                    yield as_json(document)
                news = asyncio.ensure_future(self._node.news(change_event))
                done, _ = await asyncio.wait(
                    {news, closing, ended}, timeout=BEAT_S, return_when=asyncio.FIRST_COMPLETED
                )
                news.cancel()
                if news in done and not news.result():
                    return
                if not done:
                    yield b""
        finally:
            closing.cancel()
            ended.cancel()

    async def stream(self, call: EpcisRequest, name: str) -> web.StreamResponse:
        """As server-sent events."""
        await self._event_queries.named(name)
        response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
        with contextlib.suppress(ConnectionResetError):
            await response.prepare(call.request)
            await response.write(b": waiting\n\n")
            async with contextlib.aclosing(self._documents(call, name)) as documents:
                async for document in documents:
                    await response.write(
                        b"data: " + document + b"\n\n" if document else b": beat\n\n"
                    )
        return response

    async def socket(self, call: EpcisRequest, name: str) -> web.StreamResponse:
        """Over a WebSocket."""
        await self._event_queries.named(name)
        response = web.WebSocketResponse(heartbeat=BEAT_S)
        await response.prepare(call.request)

        async def hear() -> None:
            async for _ in response:  # nothing is asked here; it ends with the connection
                pass

        async def tell() -> None:
            async with contextlib.aclosing(self._documents(call, name)) as documents:
                async for document in documents:
                    if document:
                        await response.send_str(document.decode())

        tasks = {asyncio.create_task(hear()), asyncio.create_task(tell())}
        try:
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await response.close()
        return response


async def _call(client: aiohttp.ClientSession, wanted: Wanted, document: bytes) -> bool:
    """Whether the address took what is new."""
    headers = {"Content-Type": JSON}
    if wanted.secret:
        headers["GS1-Signature"] = hmac.digest(wanted.secret.encode(), document, "sha256").hex()
    try:
        async with client.post(
            wanted.dest, data=document, headers=headers, allow_redirects=False
        ) as answer:
            return answer.status < 300
    except (aiohttp.ClientError, TimeoutError) as error:
        log.info("a subscriber did not answer: %s", type(error).__name__)
        return False


def _public_form(name: str, subscription: Subscription) -> dict[str, Any]:
    """As it is given out; its secret is not."""
    wanted = subscription.wanted
    result: dict[str, Any] = {
        "subscriptionID": name,
        "dest": wanted.dest,
        "createdAt": subscription.created,
    }
    if subscription.last:
        result["lastNotifiedAt"] = subscription.last
    if wanted.schedule is None:
        return {**result, "stream": True}
    return {**result, "schedule": wanted.told, "reportIfEmpty": wanted.if_empty}
