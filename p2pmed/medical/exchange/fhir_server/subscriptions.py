"""Programs that are told when something they wait for is written.

Rule of this file: each subscription searches the feed in the name of its person, while that
person has the node unlocked, and catches up afterwards, also after the node was started again.
It ends with its token or at its ``end``, and is silent while its person has no role that reads
records.
Implements ``spec/fhir-rest.md``, clause 25.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final

import aiohttp
import msgspec
from aiohttp import web

from p2pmed.app.web.stored_subscriptions import Kept, Lasting
from p2pmed.errors import InvalidTransaction, P2pmedError, counted_noun
from p2pmed.functions.roles import CARE
from p2pmed.medical.exchange.fhir_server import KIND
from p2pmed.medical.exchange.fhir_server.requests import Answer, FhirRequest, json_answer
from p2pmed.medical.exchange.fhir_server.search_results import singles_out
from p2pmed.medical.exchange.resources import IndexTable, ResourceIndexRow
from p2pmed.medical.fhir.rest import sets
from p2pmed.medical.fhir.rest.outcomes import RestError, outcome
from p2pmed.medical.fhir.rest.parameters import parameters
from p2pmed.medical.fhir.rest.questions import Question
from p2pmed.medical.fhir.rest.search_parser import Condition, Search
from p2pmed.medical.fhir.rest.subscription_request import Wanted, as_resource, read_subscription
from p2pmed.node.roles import require_role
from p2pmed.values import MutableStruct, field, replace

if TYPE_CHECKING:
    from p2pmed.medical.exchange.fhir_server.store import Store
    from p2pmed.medical.node_types import Node

SUBSCRIPTION: Final = "Subscription"
SUBSCRIPTIONS_MAX: Final = 64
WAITING_MAX: Final = 1_000
"""Names that are kept for one program; the oldest go first, and it is told that they went."""
LAST_EVENT_HEADER: Final = "Last-Event-ID"
"""The header by which a program says up to where it has the names."""
TOGETHER_S: Final = 0.2
"""What is written within this time is told at once."""
TIMEOUT_S: Final = 10
RETRY_S: Final = 0.5
RETRY_S_MAX: Final = 30.0
LOOK_S: Final = 5.0
OVERLAP_MS: Final = 10_000
"""The feed is read again this far back: a record has its moment just before it can be found."""
IDS_AT_ONCE: Final = 400
BEAT_S: Final = 15.0

log = logging.getLogger("p2pmed.web")


class KeptSubscription(Lasting, kw_only=True):
    """What outlasts the node."""

    resource: bytes
    person: bytes
    frontier: tuple[tuple[bytes, int], ...]
    count: int
    heard: int
    names: tuple[tuple[int, str], ...]
    since_ms: int = 0
    """0 if 0.4.0 kept it, with a ``frontier`` of the logs."""
    recent: frozenset[str] = frozenset()
    called: int = 0


class Subscription(MutableStruct):
    """A subscription, and what it has not told yet."""

    id: str
    resource: bytes
    """As its program sent it."""
    wanted: Wanted
    reader: str
    person: bytes
    since_ms: int
    """From where the feed is still to be searched for it."""
    recent: frozenset[str] = frozenset()
    """What was searched already from there on."""
    called: int = 0
    """The ``count`` at the last call that its endpoint took."""
    is_calling: bool = False
    error: str = ""
    count: int = 0
    """Names that were found for it: the number of the last one."""
    heard: int = 0
    """Up to which number its program has them, by its own word."""
    names: deque[tuple[int, str]] = field(default_factory=lambda: deque(maxlen=WAITING_MAX))
    """The last names with their numbers: what is written to a connection may never arrive."""
    news: asyncio.Event = field(default_factory=asyncio.Event)

    def add(self, names: Iterable[str]) -> None:
        """Keep ``names`` for its program."""
        for name in names:
            self.count += 1
            self.names.append((self.count, name))
        self.news.set()

    def after(self, number: int) -> list[tuple[int, str]]:
        """The names after this number that are kept."""
        return [each for each in self.names if each[0] > number]

    def lost(self, number: int) -> int:
        """How many after this number are no longer kept."""
        return max(0, self.count - len(self.names) - number)

    def kept(self) -> KeptSubscription:
        """For the home."""
        return KeptSubscription(
            resource=self.resource,
            reader=self.reader,
            person=self.person,
            frontier=(),
            since_ms=self.since_ms,
            recent=self.recent,
            called=self.called,
            count=self.count,
            heard=self.heard,
            names=tuple(self.names),
        )


class Subscriptions:
    """The subscriptions of all programs, and the task that tells them."""

    def __init__(self, node: Node, store: Store) -> None:
        self._node = node
        self._store = store
        self._known: dict[str, Subscription] = {}
        self._kept = Kept(node, KIND, KeptSubscription)
        self._work: asyncio.Task[None] | None = None

    async def begin(self, app: web.Application) -> None:
        """Go on with those that the home has."""
        over = []
        for name, kept in (await self._kept.all()).items():
            try:
                wanted = read_subscription(kept.resource, self._hosts)
            except InvalidTransaction:  # the settings no longer name its host
                over.append(name)
                continue
            self._known[name] = Subscription(
                id=name,
                resource=kept.resource,
                wanted=wanted,
                reader=kept.reader,
                person=kept.person,
                since_ms=kept.since_ms or self._unsearched_ms(kept),
                recent=kept.recent,
                called=kept.called if kept.since_ms else kept.count,
                count=kept.count,
                heard=kept.heard,
                names=deque(kept.names, maxlen=WAITING_MAX),
            )
        await self._kept.drop(over)
        if self._known:
            self._work = asyncio.create_task(self._follow())

    @property
    def _hosts(self) -> frozenset[str]:
        return frozenset(self._node.desk.settings.hooks.split())

    async def answer(self, call: FhirRequest) -> Answer:
        """Make a subscription, tell of it, stream what it is told, or end it."""
        await self._drop_ended()
        match call.method, call.path[1:]:
            case "POST", ():
                return await self._create(call)
            case "GET", ():
                own = [name for name, each in self._known.items() if each.reader == call.reader]
                entries = [sets.entry(self._public_form(name), mode="match") for name in own]
                return json_answer(sets.written("searchset", entries, total=len(own)))
            case "GET", (name,):
                self._of(call, name)
                return json_answer(self._public_form(name))
            case "GET", (name, "$events"):
                subscription = self._of(call, name)
                if "text/event-stream" in call.headers.get("Accept", ""):
                    return await self._stream(call, subscription)
                return await self._waiting(call, subscription)
            case "DELETE", (name,):
                self._of(call, name)
                del self._known[name]
                await self._kept.drop([name])
                return web.Response(status=204)
        raise RestError(405, f"{SUBSCRIPTION}: nothing is done at this address in this way")

    def _of(self, call: FhirRequest, name: str) -> Subscription:
        found = self._known.get(name)
        if found is None or found.reader != call.reader:
            raise RestError(404, f"{SUBSCRIPTION}: there is none of this id")
        return found

    def _public_form(self, name: str) -> bytes:
        known = self._known[name]
        status = "error" if known.error else "active"
        return as_resource(name, known.wanted, status, known.error)

    async def _create(self, call: FhirRequest) -> Answer:
        wanted = read_subscription(call.body, self._hosts)
        if len(self._known) >= SUBSCRIPTIONS_MAX:
            raise RestError(429, f"{SUBSCRIPTION}: there are {SUBSCRIPTIONS_MAX}", code="throttled")
        name = self._node.inner.world.entropy.token(16).hex()
        where = {"Location": f"{call.base}{SUBSCRIPTION}/{name}"}
        if wanted.is_over(self._node.desk.clock.wall_ms()):
            return json_answer(as_resource(name, wanted, "off"), status=201, headers=where)
        await self._store.index.filled()  # what is readable by now is no news
        now = self._node.desk.clock.wall_ms()
        known = self._store.index.table.changed([wanted.search.type], now)
        made = self._known[name] = Subscription(
            id=name,
            resource=call.body,
            wanted=wanted,
            reader=call.reader,
            person=call.person,
            since_ms=now,
            recent=frozenset(map(_mark, known)),
        )
        await self._kept.keep(name, made.kept())
        if self._work is None or self._work.done():
            self._work = asyncio.create_task(self._follow())
        return json_answer(as_resource(name, wanted, "active"), status=201, headers=where)

    async def close(self, app: web.Application) -> None:
        """End all streams; the home keeps the subscriptions."""
        ended, self._known = self._known, {}
        for subscription in ended.values():
            subscription.news.set()
        if self._work:
            self._work.cancel()
            await asyncio.gather(self._work, return_exceptions=True)

    # --- telling ------------------------------------------------------------------------------

    async def _follow(self) -> None:
        timeout = aiohttp.ClientTimeout(total=TIMEOUT_S)
        async with (
            aiohttp.ClientSession(timeout=timeout, trust_env=False) as client,
            asyncio.TaskGroup() as calls,
        ):
            while True:
                change_event = self._node.heard
                await self._drop_ended()
                for each in list(self._known.values()):
                    if self._node.sessions.unlocked:
                        await self._look(each)
                    if each.called < each.count and each.wanted.endpoint and not each.is_calling:
                        each.is_calling = True
                        calls.create_task(self._call(each, client))
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(LOOK_S):  # unlocking, say, is no news
                        if not await self._node.news(change_event):
                            return
                await asyncio.sleep(TOGETHER_S)

    def _goes_on(self, subscription: Subscription) -> bool:
        if subscription.wanted.is_over(self._node.desk.clock.wall_ms()):
            return False
        return subscription.id in self._known and self._node.tokens.holds(subscription.reader)

    async def _drop_ended(self) -> None:
        """Forget those whose token has ended, or whose ``end`` has come."""
        over = [name for name, each in self._known.items() if not self._goes_on(each)]
        for name in over:
            self._known.pop(name).news.set()
        await self._kept.drop(over)

    async def _keep(self, subscription: Subscription) -> None:
        if subscription.id in self._known:  # it may have been ended meanwhile
            await self._kept.keep(subscription.id, subscription.kept())

    def _unsearched_ms(self, kept: KeptSubscription) -> int:
        """Where a subscription of 0.4.0, which followed the logs, stands in the feed."""
        logs, searched = self._node.desk.logs, dict(kept.frontier)
        moments = [
            entry.envelope.hlc >> 16
            for log_key, end in dict(logs.readable_ends()).items()
            if (start := searched.get(log_key.to_bytes(), 0)) < end
            for entry in logs.entries(log_key, start, start + 1)
        ]
        return min([self._node.desk.clock.wall_ms(), *moments])

    async def _look(self, subscription: Subscription) -> None:
        """Search what the feed has gained."""
        index, search = self._store.index, subscription.wanted.search
        try:
            with self._node.tokens.resuming(subscription.reader):
                require_role(self._node.sessions, CARE)  # it may have been taken away since
                began = self._node.desk.clock.wall_ms()
                await index.filled()
                table = index.table  # no await until it is searched: rows could go meanwhile
                rows = table.changed([search.type], subscription.since_ms)[::-1]
                new = [row for row in rows if _mark(row) not in subscription.recent]
                found = list(self._matching(table, search, new))
                if found and singles_out(search):  # the notice alone tells what this patient has
                    await self._store.open(found)
        except P2pmedError as error:  # it is caught up with, such as when its person unlocks
            log.info("a subscription was not looked at: %s", type(error).__name__)
            return
        subscription.since_ms = since = max(subscription.since_ms, began - OVERLAP_MS)
        subscription.recent = frozenset(_mark(row) for row in rows if row.updated_ms >= since)
        if found:
            subscription.add(f"{row.type}/{row.id}" for row in found)
            await self._keep(subscription)

    def _matching(
        self, table: IndexTable, search: Search, new: Sequence[ResourceIndexRow]
    ) -> Iterator[ResourceIndexRow]:
        """Those among ``new`` that are waited for."""
        for at in range(0, len(new), IDS_AT_ONCE):
            ids = tuple(row.id for row in new[at : at + IDS_AT_ONCE])
            these = Condition(parameter=parameters(search.type)["_id"], values=ids)
            narrowed = replace(search, conditions=(*search.conditions, these))
            yield from table.rows(table.find(Question(narrowed, self._store.index.begins)) or ())

    async def _call(self, subscription: Subscription, client: aiohttp.ClientSession) -> None:
        """Call a program's endpoint until it has taken the call, less often each time."""
        wanted, wait_s = subscription.wanted, RETRY_S
        while subscription.called < (count := subscription.count) and self._goes_on(subscription):
            is_taken = False
            with contextlib.suppress(aiohttp.ClientError, TimeoutError):
                call = client.post(wanted.endpoint, headers=wanted.headers, allow_redirects=False)
                async with call as answer:
                    is_taken = answer.status < 300
            if is_taken:
                subscription.called, subscription.error, wait_s = count, "", RETRY_S
                await self._keep(subscription)
            else:
                subscription.error = "the endpoint did not take the last notification"
                await asyncio.sleep(wait_s)
                wait_s = min(2 * wait_s, RETRY_S_MAX)
        subscription.is_calling = False

    async def _is_readable(self, subscription: Subscription, name: str) -> bool:
        """Whether a name that has waited was neither closed, revoked nor erased meanwhile."""
        with self._node.tokens.resuming(subscription.reader):
            require_role(self._node.sessions, CARE)
            return bool(await self._store.rows([name.partition("/")[::2]]))

    def _client_position(self, call: FhirRequest, subscription: Subscription) -> int:
        """Up to where the program has the names: by its header, or by what it asked for before."""
        said = call.headers.get(LAST_EVENT_HEADER, "")
        if said.isdecimal() and said.isascii() and len(said) < 16:
            subscription.heard = min(int(said), subscription.count)
        return subscription.heard

    async def _waiting(self, call: FhirRequest, subscription: Subscription) -> Answer:
        """What was written since this was last asked."""
        received, last = self._client_position(call, subscription), subscription.count
        names = dict.fromkeys(name for _, name in subscription.after(received))
        lost = subscription.lost(received)
        given = await self._store.open(
            await self._store.rows(name.partition("/")[::2] for name in names)
        )
        subscription.heard = max(subscription.heard, last)
        if names:
            await self._keep(subscription)
        entries = [sets.entry(each.raw, f"{call.base}{each.type}/{each.id}") for each in given]
        if lost:
            entries.append(sets.entry(msgspec.json.encode(_lost(lost))))
        return json_answer(
            sets.written("collection", entries), headers={LAST_EVENT_HEADER: str(last)}
        )

    async def _stream(self, call: FhirRequest, subscription: Subscription) -> Answer:
        """Names of what was written, as server-sent events; a program whose connection broke says
        which it had last, and one that says nothing gets again what it never said it has.
        """
        if call.request is None:
            raise RestError(400, f"{SUBSCRIPTION}: a stream is not within a Bundle")
        received = self._client_position(call, subscription)
        response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
        ended = asyncio.ensure_future(self._node.tokens.ended(subscription.reader))
        ended.add_done_callback(lambda _: subscription.news.set())
        with contextlib.suppress(ConnectionResetError), contextlib.ExitStack() as stack:
            stack.callback(ended.cancel)
            await response.prepare(call.request)
            await response.write(_event(received))
            while self._goes_on(subscription):
                subscription.news.clear()
                if lost := subscription.lost(received):
                    received += lost
                    await response.write(_event(received, "lost", _lost(lost)))
                while (names := subscription.after(received)) and self._goes_on(subscription):
                    try:
                        is_readable = await self._is_readable(subscription, names[0][1])
                    except P2pmedError:  # it waits, such as until its person unlocks
                        break
                    received, name = names[0]
                    result = ("notification", {"reference": name}) if is_readable else ()
                    await response.write(_event(received, *result))
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(subscription.news.wait(), BEAT_S)
                    continue
                await response.write(b": beat\n\n")
        return response


def _mark(row: ResourceIndexRow) -> str:
    return f"{row.id[:16]}{row.id[-2:]} {row.version[:16]} {row.updated_ms}"


def _event(number: int, kind: str = "", result: Any = None) -> bytes:
    """A server-sent event; without a kind it only says what number to go on from."""
    if not kind:
        return b"id: %d\n\n" % number
    return b"id: %d\nevent: %s\ndata: %s\n\n" % (number, kind.encode(), msgspec.json.encode(result))


def _lost(count: int) -> dict[str, Any]:
    return outcome(
        f"{counted_noun(count, 'name was', 'names were')} not asked for in time and are not kept",
        severity="warning",
        code="incomplete",
        hint="search by _lastUpdated for what was written meanwhile",
    )
