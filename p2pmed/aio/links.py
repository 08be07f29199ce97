"""Links: authenticated channels to peers over aiohttp WebSockets, one per peer.

The listener serves one path, ``/p2pmed/v1``, subprotocol ``p2pmed.v1``, and stands behind the
accept gate. The request brings the first message of the handshake, which saves a way there and back
at each dial; a peer that does not know that gets it as a frame. A request with an ``Origin`` header
comes from a web page and is refused. Every connection, dialled or accepted, drives a ``Channel``;
who is at the other end is known only from it. Two channels to one peer are settled by
``discovery.settling.survives``, alike on both ends.

Rules: a ``send`` enqueues and never waits; what a peer does wrong ends its connection and
nothing else; identifiers are logged, contents never.
Not here: when and where to dial (``discovery/peerbook.py``), what messages mean.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field
from typing import Final, Protocol, TypeAlias

from p2pmed.aio.certificates import client_context
from p2pmed.aio.connection import CUT, STALLED, Connection, tune_socket
from p2pmed.aio.dialler import Dial, failure_of, goes_by_proxy
from p2pmed.aio.gate import AcceptGate
from p2pmed.aio.http import aiohttp, web
from p2pmed.aio.interfaces import host_text, is_on_lan
from p2pmed.aio.listener import (
    CLOSE_S,
    FAR,
    GREETED,
    GREETING,
    PAIRING_PATH,
    PATH,
    RELAY_PATH,
    SMALL_PACKETS,
    SUBPROTOCOL,
    Listener,
    caller_of,
    greeting_of,
    is_tunnelled,
    request_fault,
)
from p2pmed.discovery.channel_choice import QUIET_MS, ChannelFacts, survives
from p2pmed.discovery.diagnosis import Cause
from p2pmed.discovery.doubles import DOUBLE_MS, Doubles
from p2pmed.discovery.records import format_address
from p2pmed.discovery.web_addresses import Endpoint, read_endpoint, read_proxy
from p2pmed.engine import Entropy, Instant
from p2pmed.errors import Closed, LocalProtocolError, traceback_places
from p2pmed.gossip.admission import Budgets
from p2pmed.limits import (
    ADDRESSES_REMEMBERED_MAX,
    NOISE_FRAME_BYTES_MAX,
    PEERS_MAX,
    START_BYTES,
    TALK_MAX,
    TALK_PER_S,
    VAIN,
)
from p2pmed.transport.channel import NOT_ACCEPTED, Channel
from p2pmed.transport.events import Established, Opened, RevocationShown
from p2pmed.transport.idle_cuts import IdleCuts
from p2pmed.transport.proof import OLDEST_SERVED, TOO_OLD, TWIN, VERSIONS, ChannelIdentity, renewed
from p2pmed.values import Redacted, Value, replace
from p2pmed.world import Clock

__all__ = [
    "PATH",
    "SUBPROTOCOL",
    "DialFailed",
    "Frame",
    "LinkDown",
    "LinkEvent",
    "LinkUp",
    "LinkView",
    "Links",
    "RevocationShown",
    "TooOld",
    "TwinSeen",
]

log = logging.getLogger(__name__)

PROVEN_MS: Final = 180_000
"""A link that falls silent sooner has stalled; a later silence is a cut."""

PACE_MS: Final = 50
"""Not read for so long, a flood has enough for one turn."""

TOO_OLD_HELD_S: Final = 600
"""So long a far caller that is too old waits for its goodbye. It dials again a second later, and
its village pays for each handshake."""

TWINS_MAX: Final = 1_024
"""Device keys watched for being in two places at once."""


@dataclass(frozen=True, slots=True)
class LinkUp:
    """``peer`` (a device key) is connected and its credential holds."""

    peer: bytes
    chain: tuple[bytes, ...] = field(repr=False)
    address: str
    """What we dialled, or where an inbound connection came from (not dialable)."""
    inbound: bool
    start: bytes = field(default=b"", compare=False)
    """Names the peer's process, as its announcements do."""
    version: int = field(default=VERSIONS[-1], compare=False)
    """Of the channel, as both ends agreed."""
    is_far: bool = field(default=False, compare=False)
    """Whether both ends have agreed on a far line's timers."""


class LinkDown(Value):
    """The link to ``peer`` is gone; after ``"replaced"`` a ``LinkUp`` follows at once."""

    peer: bytes
    reason: str


class Frame(Redacted):
    """One message from ``peer``."""

    peer: bytes
    message: bytes


class DialFailed(Value):
    """A dial brought no link; ``peer`` is the key that was proved there all the same."""

    address: str
    reason: str
    peer: bytes | None = None


class TwinSeen(Value):
    """Two machines use the device key ``peer``, which may be our own."""

    peer: bytes
    address: str


class TooOld(Value):
    """A member's program is older than the last release, so it got no link."""

    up: LinkUp
    """The link that it would have had."""


LinkEvent: TypeAlias = LinkUp | LinkDown | Frame | DialFailed | TwinSeen | TooOld | RevocationShown


Door: TypeAlias = "Callable[[web.Request, Callable[[], None]], Awaitable[web.StreamResponse]]"
"""Serves a request at another path, and is given what takes it out of the accept gate."""


class Way(Protocol):
    """Carries a link that a county's gateway ends (``county/seat.py``)."""

    def send(self, message: bytes, *, control: bool, idle: bool = False) -> bool: ...
    def close(self, reason: str) -> None: ...
    def view(self) -> LinkView: ...


class LinkView(Value, kw_only=True):
    """A link, for people."""

    address: str
    inbound: bool
    up_ms: int
    """For how long it has been there."""
    sent: int
    received: int
    """Bytes in all, encrypted."""
    sent_per_s: int
    received_per_s: int


class Links:
    """All links of one node; one listener, many dials.

    ``on_event`` is called in the event loop and must not block; events of one peer come in
    order. Give ``host`` and ``port`` to listen (``start``), or ``attach`` to an application
    of the embedder's and ``start(listen=False)``. ``room(peer)`` is awaited after each frame:
    while it waits nothing more is read from that peer, which feels it. A county ``is_public``: it
    takes callers from any IPv6 network. What is sent while ``is_held()`` waits for ``flush``.
    """

    def __init__(
        self,
        *,
        network_id: bytes,
        identity: ChannelIdentity,
        authenticate: Callable[[bytes, tuple[bytes, ...]], None],
        entropy: Entropy,
        clock: Clock,
        on_event: Callable[[LinkEvent], None],
        host: str = "0.0.0.0",  # noqa: S104  a clinic's peers are on its LAN
        port: int = 0,
        peers_max: int = PEERS_MAX,
        room: Callable[[bytes | None], Awaitable[None]] | None = None,
        proxy: str = "",
        ca_certificate: str = "",
        revocation_for: Callable[[bytes], bytes] = lambda device: b"",
        is_public: bool = False,
        is_held: Callable[[], bool] = bool,
    ) -> None:
        self._is_held = is_held
        self._held: dict[Connection, None] = {}
        """Connections with messages that wait for ``flush``."""
        self._network_id = network_id
        self._identity = identity
        self._authenticate = authenticate
        self._revocation_for = revocation_for
        self._entropy = entropy
        self._clock = clock
        self._on_event = on_event
        self._wait_for_space = room
        self._host = host
        self._port = port
        self._is_public = is_public
        self._peers_max = peers_max
        self._talk = Budgets(int, per_s=TALK_PER_S, burst=TALK_MAX)
        self._gate = AcceptGate()
        self._listener = Listener(self._gate, self._accept)
        self.pairing: Door | None = None
        """While laptops are enrolled: serves one."""
        self.relaying: Door | None = None
        """At a county's seat with a database: serves a gateway."""
        self.relayed: dict[bytes, Way] = {}
        """Peers whose channels end at a gateway."""
        self._idle_cuts = IdleCuts()
        self._twins = Doubles(TWINS_MAX)
        self._own_twins: dict[str, Instant] = {}
        """Hosts from which somebody with this device's key has called, and when."""
        self._links: dict[bytes, tuple[Connection, ChannelFacts]] = {}
        self._connections: dict[Connection, None] = {}
        self._dialling: dict[str, Dial] = {}
        """Dials without a link yet, by address."""
        self._causes: dict[str, tuple[Cause | None, int]] = {}
        """By address: why the last dial or its link ended, and the stalls in a row."""
        self._tasks: set[asyncio.Task[None]] = set()
        """Every dial and the link that came of it; inbound ones belong to the server."""
        self._too_old: dict[bytes, tuple[Connection, asyncio.TimerHandle]] = {}
        """Callers that wait for their goodbye."""
        self._empty = asyncio.Event()
        """Set while there is no connection."""
        self._empty.set()
        self._is_started = False
        self._proxy = read_proxy(proxy) if proxy else None
        self._ca_certificate = ca_certificate
        self._attached = False
        self._closing = False

    # --- life -------------------------------------------------------------------------------

    async def start(self, *, listen: bool = True) -> int:
        """Open the port (unless ``listen`` is false); return the port, 0 if there is none.

        Raises ``ConfigError`` if the address cannot be listened on. Cancelling leaves
        nothing open.
        """
        if self._is_started:
            raise LocalProtocolError("links are started once")
        if listen:
            self._port = await self._listener.open(
                self._host, self._port, is_public=self._is_public
            )
        self._is_started = True
        return self._port

    def attach(self, app: web.Application) -> None:
        """Serve the peers' path from an application of the embedder's, before it starts.

        The gate then counts from the request on; guarding the port against connections that
        never send one is the embedder's business.
        """
        app.router.add_get(PATH, self._accept)
        app.router.add_get(RELAY_PATH, self._accept)
        app.on_shutdown.append(self._on_app_shutdown)
        self._attached = True

    async def _on_app_shutdown(self, _: web.Application) -> None:
        await self.close()

    async def close(self) -> None:
        """Say goodbye to every peer, close the port, end every task. Again is nothing.

        Each link gives its ``LinkDown`` before this returns; nothing comes after. If
        cancelled, connections are cut without a parting word.
        """
        if self._closing:
            return
        self._closing = True
        self._listener.stop()
        for task in filter(None, [each.task for each in self._dialling.values()]):
            task.cancel()
        for peer in list(self.relayed):
            self.drop(peer, "closing")
        for connection in list(self._connections):
            connection.close("closing")
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(CLOSE_S):
                    await self._empty.wait()
        finally:
            self._gate.close()
            for each in self._connections:
                if each.inbound and each.transport is not None:
                    each.transport.abort()
            for task in self._tasks:
                task.cancel()
            await asyncio.gather(*self._tasks, return_exceptions=True)
            await self._listener.close()

    async def __aenter__(self) -> Links:
        await self.start(listen=not self._attached)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    # --- what a node asks -------------------------------------------------------------------

    @property
    def port(self) -> int:
        """The port listened on; before ``start``, the one asked for."""
        return self._port

    @property
    def is_started(self) -> bool:
        """Whether peers can connect; not in a node that was opened for its disk alone."""
        return self._is_started

    @property
    def peers(self) -> tuple[bytes, ...]:
        """Connected device keys, the longest connected first."""
        return (*self._links, *self.relayed)

    @property
    def has_space(self) -> bool:
        """Whether one more peer can have a link."""
        return not self._closing and len(self._links) + len(self.relayed) < self._peers_max

    @property
    def half_open(self) -> int:
        """Accepted connections whose peer is not authenticated yet."""
        return len(self._gate)

    @property
    def process(self) -> bytes:
        """Names this process in its announcements."""
        return self._identity.boot[:START_BYTES]

    @property
    def cut(self) -> int:
        """Half-open connections that were cut so far: too many, or too slow."""
        return self._gate.cut

    def view(self, peer: bytes) -> LinkView | None:
        """The link to ``peer``, if there is one."""
        held = self._links.get(peer)
        if held is None:
            return self.relayed[peer].view() if peer in self.relayed else None
        return view_of(held[0], self._clock.now())

    def moved(self, lost: Collection[str] | None) -> None:
        """The network changed: end what goes over the addresses ``lost``; ``None``: everything.

        Peers do not know yet, and would keep the old channel. New ones are opened with another
        boot id, which wins on both ends (``discovery/channel_choice.py``).
        """
        self._identity = renewed(self._identity, self._entropy)
        for connection in list(self._connections):
            if lost is None or connection.local in lost:
                connection.close("the network changed")
        for dial in self._dialling.values():
            dial.give_up()

    def cause_at(self, address: str) -> Cause | None:
        """Why the last dial to ``address`` failed, or its link was lost, if that can be told.

        A stall counts until a new link there has lasted.
        """
        now, (cause, _) = self._clock.now(), self._causes.get(address, (None, 0))
        ages = [now - each.since for each, _ in self._links.values() if each.address == address]
        is_over = ages and (cause is not Cause.STALLS or ages[0] >= PROVEN_MS)
        return None if is_over else cause

    def dial(self, address: str, *, expected_peer: bytes | None = None) -> None:
        """Try to open a channel to an address; the outcome comes as an event.

        A second dial to an address while one is under way is the same dial. ``expected_peer``
        refuses whoever else answers. Raises ``ConfigError`` for what is no address.
        """
        endpoint = read_endpoint(address)
        if not self._is_started or self._closing:
            raise Closed("links are not running")
        if address in self._dialling:
            return
        dial = self._dialling[address] = Dial(stalls=self._causes.get(address, (None, 0))[1])
        work = self._dial(dial, address, endpoint, expected_peer)
        task = dial.task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._on_task_done)

    def send(
        self,
        peer: bytes,
        message: bytes,
        *,
        control: bool,
        idle: bool = False,
        until_flush: bool = False,
    ) -> bool:
        """Queue one message; ``False`` without a link or with its queue full. Never waits.

        With ``until_flush`` the caller promises to call ``flush`` before it waits.
        """
        link = self._links.get(peer)
        if link is not None and (until_flush or self._is_held()):
            self._held[link[0]] = None
            return link[0].hold(message, control=control, idle=idle)
        way = self.relayed.get(peer) if link is None else link[0]
        return way is not None and way.send(message, control=control, idle=idle)

    def flush(self) -> None:
        """Write the messages that were held, in the caller's turn of the event loop."""
        if self._held:
            held, self._held = self._held, {}
            for connection in held:
                connection.flush()

    def join(self, up: LinkUp, way: Way) -> None:
        """Give a peer that has no link one through a gateway; ``drop`` ends it."""
        assert up.peer not in self._links
        self.relayed[up.peer] = way
        self._emit(up)

    async def deliver(self, peer: bytes, message: bytes) -> None:
        """Take a message that came through a gateway; returns when the next may come."""
        self._emit(Frame(peer, message))
        await self._pace(peer, 1)

    def vain(self, peer: bytes) -> None:
        """A message of ``peer`` was not worth reading: read less of it."""
        self._talk.owes_ms(peer, VAIN, self._clock.now())

    def drop(self, peer: bytes, reason: str) -> None:
        """Close the link to ``peer``, if there is one; ``LinkDown`` comes before it returns."""
        link = self._links.get(peer)
        if link is not None:
            link[0].close(reason)
        elif (way := self.relayed.pop(peer, None)) is not None:
            way.close(reason)
            self._emit(LinkDown(peer, reason))

    def _on_task_done(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        error = None if task.cancelled() else task.exception()
        if error is not None:  # never a peer's fault: those end in DialFailed or LinkDown
            kind, places = type(error).__name__, traceback_places(error)
            log.error("a link ended by an error of this node: %s at %s", kind, places)

    # --- connections ------------------------------------------------------------------------

    async def _accept(self, request: web.Request) -> web.StreamResponse:
        doors = {PAIRING_PATH: self.pairing, RELAY_PATH: self.relaying}
        door = doors.get(request.path)
        fault = 404 if request.path in doors and door is None else request_fault(request)
        if fault is not None or self._closing:
            refusal = web.Response(status=fault or 503)
            refusal.force_close()
            return refusal
        transport = request.transport
        if transport is None:
            return web.Response(status=503)
        host = host_text(transport.get_extra_info("peername"))
        remote = caller_of(request, host)
        # Only a proxy on this machine may name the caller here: others could make up addresses.
        self._gate.enter(transport, remote if host in ("127.0.0.1", "::1") else "")
        if door is not None:
            with contextlib.suppress(ConnectionError):
                return await door(request, lambda: self._gate.leave(transport))
            return web.Response(status=503)
        greeting = greeting_of(request)
        self._heed_stalls(request)
        ws = web.WebSocketResponse(
            autoping=False,
            max_msg_size=NOISE_FRAME_BYTES_MAX + 1,  # aiohttp's bound is exclusive
            compress=False,
            protocols=self._protocols(request, remote) if greeting else (SUBPROTOCOL,),
            timeout=1.0,
        )
        try:
            try:
                await ws.prepare(request)
            except ConnectionError:  # the peer has gone meanwhile: nothing that the log should tell
                return web.Response(status=503)
            tune_socket(transport.get_extra_info("socket"))
            connection = self._connection(remote, inbound=True, expected=None)
            connection.local = host_text(transport.get_extra_info("sockname"))
            connection.transport = transport
            await self._drive(connection, ws, greeting, ws.ws_protocol)
        finally:
            self._gate.leave(transport)
        return ws

    def _protocols(self, request: web.Request, caller: str) -> tuple[str, ...]:
        """What a greeting request may get. The caller's first choice holds, unless it is far."""
        is_offered = FAR in request.headers.get("Sec-WebSocket-Protocol", "")
        is_far = not is_on_lan(caller) or (self._is_public and is_tunnelled(request))
        return (FAR,) if is_offered and is_far else (FAR, GREETED, SUBPROTOCOL)

    def _heed_stalls(self, request: web.Request) -> None:
        if self._is_public and SMALL_PACKETS in request.headers:
            self._listener.use_small_segments()

    async def _dial(
        self, dial: Dial, address: str, endpoint: Endpoint, expected: bytes | None
    ) -> None:
        connection = self._connection(address, inbound=False, expected=expected)
        try:
            async with self._session_for(dial, endpoint) as session:
                ws = await self._connect(dial, session, endpoint, connection.channel.greeting)
                tune_socket(ws.get_extra_info("socket"))
                connection.local = host_text(ws.get_extra_info("sockname"))
                connection.transport = dial.transport
                await self._drive(connection, ws, connection.channel.greeting, ws.protocol)
            reason, cause = connection.reason, _cause_of_end(connection, self._clock.now())
        except (aiohttp.ClientError, OSError) as error:
            reason, cause = failure_of(error, dial)
        except asyncio.CancelledError:
            if not self._closing:
                raise
        finally:
            if self._dialling.get(address) is dial:  # after its link, the next dial may be there
                del self._dialling[address]
        if self._closing or connection.established:
            return
        if reason == NOT_ACCEPTED and self._is_twin(address):
            reason = TWIN
        self._note(address, cause)
        self._emit(DialFailed(address, reason, connection.channel.peer))

    def _note(self, address: str, cause: Cause | None, *, was_open: bool = False) -> None:
        _, stalls = self._causes.pop(address, (None, 0))
        stalls = stalls + 1 if cause is Cause.STALLS else 0
        # One young link that falls silent is more likely a cut.
        self._causes[address] = Cause.NO_LINE if was_open and stalls == 1 else cause, stalls
        if len(self._causes) > ADDRESSES_REMEMBERED_MAX:
            del self._causes[next(iter(self._causes))]

    def _is_twin(self, address: str) -> bool:
        """Whether this device's twin is there: who refuses it does not say why."""
        seen = self._own_twins.get(read_endpoint(address).host)
        return seen is not None and self._clock.now() - seen < DOUBLE_MS

    def _session_for(self, dial: Dial, endpoint: Endpoint) -> aiohttp.ClientSession:
        dial.is_village, dial.has_web_server = not self._is_public, bool(endpoint.scheme)
        if self._proxy is None or not goes_by_proxy(endpoint):
            return dial.session(None)
        from p2pmed.aio.tunnel import Tunnels

        dial.is_far = True
        return dial.session(Tunnels(self._proxy, dial.make_socket))

    async def _connect(
        self, dial: Dial, session: aiohttp.ClientSession, endpoint: Endpoint, greeting: bytes
    ) -> aiohttp.ClientWebSocketResponse:
        is_secure = endpoint.scheme == "https"
        # Read at each dial, so that an authority counts as soon as it is installed.
        trust = await asyncio.to_thread(client_context, self._ca_certificate) if is_secure else True
        server = format_address(endpoint.host, endpoint.port)
        async with dial.limited():
            ws = await session.ws_connect(
                f"{'wss' if is_secure else 'ws'}://{server}{endpoint.path}{PATH}",
                ssl=trust,
                protocols=dial.protocols,
                headers={GREETING: greeting.hex()},
                autoping=False,
                compress=0,
                max_msg_size=NOISE_FRAME_BYTES_MAX + 1,
                timeout=aiohttp.ClientWSTimeout(ws_close=1.0),
            )
        if ws.protocol not in (FAR, GREETED, SUBPROTOCOL):
            await ws.close()
            raise aiohttp.ClientPayloadError("not a p2pmed node")
        return ws

    def _connection(self, address: str, *, inbound: bool, expected: bytes | None) -> Connection:
        channel = Channel(
            network_id=self._network_id,
            keys=self._identity,
            authenticate=self._authenticate,
            expected_peer=expected,
            entropy=self._entropy,
            now=self._clock.now(),
            initiator=not inbound,
            revocation_for=self._revocation_for,
        )
        return Connection(
            channel,
            self._clock,
            address=address,
            inbound=inbound,
            on_established=self._on_established,
            on_deliver=self._on_deliver,
            on_closed=self._on_closed,
            room=self._pace,
            on_revocation=self._emit,
        )

    async def _pace(self, peer: bytes | None, messages: int) -> None:
        """Wait after a frame: until ``peer`` may say more, and there is room for it."""
        if peer is not None:
            owed_ms = self._talk.owes_ms(peer, 1 + messages, self._clock.now())
            if owed_ms:
                await asyncio.sleep(max(owed_ms, PACE_MS) / 1_000)
        if self._wait_for_space is not None:
            await self._wait_for_space(peer)

    async def _drive(
        self,
        connection: Connection,
        ws: web.WebSocketResponse | aiohttp.ClientWebSocketResponse,
        greeting: bytes,
        protocol: str | None,
    ) -> None:
        self._connections[connection], connection.is_far = None, protocol == FAR
        self._empty.clear()
        opened = Opened(is_far=connection.is_far, is_paced=True)
        try:
            await connection.run(ws, greeting if protocol in (FAR, GREETED) else b"", opened)
        finally:
            self._connections.pop(connection, None)
            if not self._connections:
                self._empty.set()

    # --- what channels say ------------------------------------------------------------------

    def _on_established(self, connection: Connection, event: Established) -> None:
        self._gate.welcome(connection.transport)
        status = ChannelFacts(
            dialler=event.peer if connection.inbound else self._identity.device,
            boots=(connection.channel.boot, event.hello.boot),
            binding=connection.channel.binding,
        )
        start = event.hello.boot[:START_BYTES]
        if self._twins.seen(event.peer, start, self._clock.now()):
            self._emit(TwinSeen(event.peer, connection.address))
        address, inbound, version = (
            connection.address,
            connection.inbound,
            connection.channel.version,
        )
        up = LinkUp(event.peer, event.chain, address, inbound, start, version, connection.is_far)
        if version < OLDEST_SERVED:
            self._reject(connection, up)
            return
        if refusal := self._settle(event.peer, status):
            connection.close(refusal)
            return
        self._links[event.peer] = (connection, status)
        connection.established = True
        if not connection.inbound:
            self._dialling.pop(connection.address, None)
        log.info("link up %s %s", event.peer.hex()[:8], "in" if connection.inbound else "out")
        connection.keep_open(
            self._idle_cuts.pause_ms(event.peer, self._clock.now(), inbound=inbound)
        )
        self._emit(up)

    def _reject(self, connection: Connection, up: LinkUp) -> None:
        """End a too old peer's channel. It has had our proof, so it blames no credential."""
        self._emit(TooOld(up))
        if not up.inbound or (not up.is_far and is_on_lan(up.address)):
            connection.close(TOO_OLD)
            return
        if up.peer in self._too_old:
            self._too_old[up.peer][0].close(TOO_OLD)
        timer = asyncio.get_running_loop().call_later(TOO_OLD_HELD_S, connection.close, TOO_OLD)
        self._too_old[up.peer] = connection, timer

    def _settle(self, peer: bytes, new: ChannelFacts) -> str:
        """Make way for a new channel to ``peer``; or why it must go, in words."""
        if self._closing:
            return "closing"
        held = self._links.get(peer)
        if held is None:
            self.drop(peer, "replaced")  # if it came through a gateway
            return "" if self.has_space else "no room for another peer"
        connection, old = held
        now = self._clock.now()
        old = replace(old, quiet_ms=now - connection.channel.heard_at)
        is_other = new.boots[1][:START_BYTES] != old.boots[1][:START_BYTES]
        if is_other and old.quiet_ms <= QUIET_MS and self._twins.is_double(peer, now):
            return "another machine has this identity"  # else the two would push each other out
        if not survives(new, old):
            return "duplicate"
        connection.close("replaced")
        return ""

    def _on_deliver(self, connection: Connection, message: bytes) -> None:
        peer = connection.channel.peer
        assert peer is not None  # nothing is delivered before
        if connection.established:
            self._on_event(Frame(peer, message))

    def _on_closed(self, connection: Connection, reason: str) -> None:
        peer = connection.channel.peer
        if peer is None:
            log.debug("connection with %s ended: %s", connection.address, reason)
            return
        if reason == TWIN:
            if connection.inbound and len(self._own_twins) < TWINS_MAX:
                self._own_twins[connection.address] = self._clock.now()
            self._emit(TwinSeen(peer, connection.address))
        if peer in self._too_old and self._too_old[peer][0] is connection:
            self._too_old.pop(peer)[1].cancel()
        held = self._links.get(peer)
        if held is None or held[0] is not connection:
            return
        del self._links[peer]
        if connection.is_far and reason in CUT:
            self._idle_cuts.lost(peer, connection.idle_ms, self._clock.now())
        if not connection.inbound:
            cause = _cause_of_end(connection, self._clock.now())
            self._note(connection.address, cause, was_open=True)
        log.info("link down %s: %s", peer.hex()[:8], reason)
        self._emit(LinkDown(peer, reason))

    def _emit(self, event: LinkEvent) -> None:
        self._on_event(event)


def view_of(connection: Connection, now: Instant) -> LinkView:
    """A connection, for people."""
    return LinkView(
        address=connection.address,
        inbound=connection.inbound,
        up_ms=now - connection.since,
        sent=connection.sent.total,
        received=connection.received.total,
        sent_per_s=connection.sent.per_s(now),
        received_per_s=connection.received.per_s(now),
    )


def _cause_of_end(connection: Connection, now: Instant) -> Cause | None:
    if connection.reason.removeprefix("peer: ") not in STALLED:
        return None
    return Cause.STALLS if now - connection.since < PROVEN_MS else Cause.NO_LINE
