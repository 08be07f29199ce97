"""The relay between a gateway and a seat: a channel for each visit of a village, and each bundle.

It is an ordinary channel (``transport/channel.py``) at a path of its own, and both ends must be a
county's or hospital's devices. The gateway's first message says what it is for, and the seat's
first whether it agrees. Byte-exact: ``spec/gateway.md``.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import deque
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Annotated, Final, TypeAlias

import aiohttp
import msgspec
from aiohttp import web

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.aio.connection import Connection, WebSocket, tune_socket
from p2pmed.aio.links import LinkView, view_of
from p2pmed.aio.listener import RELAY_PATH, SUBPROTOCOL
from p2pmed.errors import CredentialError, RemoteProtocolError
from p2pmed.limits import CREDENTIAL_CHAIN_MAX, HANDSHAKE_MS_MAX, NOISE_FRAME_BYTES_MAX
from p2pmed.mesh.membership import CredentialOpener
from p2pmed.replica.county_sync.anchors.anchor_tracker import COUNTY_ROLES
from p2pmed.transport.channel import Channel
from p2pmed.transport.events import Established
from p2pmed.transport.proof import ChannelIdentity
from p2pmed.values import Value, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, Wire

UNREAD_BYTES_MAX: Final = 512 * 1024
"""While more than this waits for its reader, the other end is not read."""
AGAIN_S: Final = 0.01
"""Between two looks at a full queue."""
AGREED: Final = b"\x00"
"""A seat's first message; any other is the reason why not, as text."""
ELSEWHERE: Final = "it is connected by another way"
UNREACHABLE: Final = "unreachable"
NO_RELAYS: Final = "it serves no gateway: it runs without the setting `database`, or is too old"
BULK, CONTROL, IDLE = b"\x00", b"\x01", b"\x02"
"""Before each message of a seat to a village: the lane that it takes."""
MORE, LAST = b"\x00", b"\x01"
"""Before each piece of a bundle, and of the answer to it."""


class Visit(Wire, tag=1):
    """A device has a channel with the gateway; its messages follow."""

    peer: Bytes32
    chain: Annotated[tuple[bytes, ...], msgspec.Meta(max_length=CREDENTIAL_CHAIN_MAX)]
    host: Annotated[str, msgspec.Meta(max_length=64)]
    version: Annotated[int, msgspec.Meta(ge=1, le=255)]


class Upload(Wire, tag=2):
    """A bundle follows, in pieces."""


class Probe(Wire, tag=3):
    """Nothing follows: the gateway asks whether the seat is there."""


class Tokens(Wire, tag=4):
    """Questions about tokens follow."""


Purpose: TypeAlias = Visit | Upload | Probe | Tokens
PURPOSES: Final = codec.Tagged[Purpose](Purpose)


class Ended(RemoteProtocolError):
    """The relay's channel is over, or never began."""


class Party(Value):
    """One end of relays: who it is, and whom it takes for the other."""

    network: bytes
    identity: ChannelIdentity
    opener: CredentialOpener
    authenticate: Callable[[bytes, tuple[bytes, ...]], None]

    def check(self, device: bytes, chain: tuple[bytes, ...]) -> None:
        """Raises ``CredentialError`` unless it is a county's or hospital's device."""
        self.authenticate(device, chain)
        member = self.opener(chain, device)
        if member is None or COUNTY_ROLES.isdisjoint(member.roles):
            raise CredentialError("no device of a county")


class Relay:
    """One channel, as a stream of messages; made by ``call`` or ``answer``."""

    def __init__(self, party: Party, *, inbound: bool) -> None:
        clock = SystemClock()
        channel = Channel(
            network_id=party.network,
            keys=party.identity,
            authenticate=party.check,
            expected_peer=None,
            entropy=SystemEntropy(),
            now=clock.now(),
            initiator=not inbound,
        )
        self._connection = Connection(
            channel,
            clock,
            address="",
            inbound=inbound,
            on_established=self._on_established,
            on_deliver=self._on_deliver,
            on_closed=self._on_closed,
            room=self._wait_for_space,
        )
        self.peer = b""
        self.chain: tuple[bytes, ...] = ()
        self._unread: deque[bytes] = deque()
        self._unread_bytes = 0
        self._came, self._taken = asyncio.Event(), asyncio.Event()
        self.ended = asyncio.Event()

    async def receive(self) -> bytes:
        """The next message. Raises ``Ended``."""
        while not self._unread:
            await self._wait()
        message = self._unread.popleft()
        self._unread_bytes -= len(message)
        self._taken.set()
        return message

    async def send(self, message: bytes) -> None:
        """Queue a message, and wait for room if there is none. Raises ``Ended``."""
        while not self._connection.send(message, control=False):
            if self._connection.over:
                raise Ended(self._connection.reason)
            await asyncio.sleep(AGAIN_S)

    def view(self, address: str) -> LinkView:
        """The channel, for people, as a link to ``address``."""
        return replace(view_of(self._connection, SystemClock().now()), address=address)

    def close(self, reason: str) -> None:
        """End the channel; harmless when repeated."""
        if not self._connection.over:
            self._connection.close(reason)

    @asynccontextmanager
    async def running(self, ws: WebSocket) -> AsyncIterator[None]:
        """Drive the channel; the block begins when both ends are proven. Raises ``Ended``."""
        tune_socket(ws.get_extra_info("socket"))
        task = asyncio.ensure_future(self._connection.run(ws))
        try:
            while not self.peer:
                await self._wait()
            yield
        finally:
            self.close("closing")
            await asyncio.gather(task, return_exceptions=True)

    async def _wait(self) -> None:
        if self._connection.over:
            raise Ended(self._connection.reason)
        self._came.clear()
        await self._came.wait()

    def _on_established(self, _: Connection, event: Established) -> None:
        self.peer, self.chain = event.peer, event.chain
        self._came.set()

    def _on_deliver(self, _: Connection, message: bytes) -> None:
        self._unread.append(message)
        self._unread_bytes += len(message)
        self._came.set()

    def _on_closed(self, _: Connection, reason: str) -> None:
        for event in (self._came, self._taken, self.ended):
            event.set()

    async def _wait_for_space(self, peer: bytes | None, count: int) -> None:
        while self._unread_bytes > UNREAD_BYTES_MAX and not self._connection.over:
            self._taken.clear()
            await self._taken.wait()


async def _dial(session: aiohttp.ClientSession, address: str) -> WebSocket:
    try:
        async with asyncio.timeout(HANDSHAKE_MS_MAX / 1_000):
            return await session.ws_connect(
                f"ws://{address}{RELAY_PATH}",
                protocols=(SUBPROTOCOL,),
                compress=0,
                max_msg_size=NOISE_FRAME_BYTES_MAX + 1,
                timeout=aiohttp.ClientWSTimeout(ws_close=1.0),
            )
    except aiohttp.WSServerHandshakeError as error:
        raise Ended(NO_RELAYS if error.status == 404 else UNREACHABLE) from None
    except aiohttp.ClientError, OSError:
        raise Ended(UNREACHABLE) from None


async def probe(party: Party | None, session: aiohttp.ClientSession, address: str) -> str:
    """Why the seat does not serve this gateway; empty if it does. Without a party: any gateway."""
    try:
        if party is None:
            await (await _dial(session, address)).close()
        else:
            async with call(party, session, address, Probe()):
                pass
    except Ended as error:
        return str(error)
    return ""


@asynccontextmanager
async def call(
    party: Party, session: aiohttp.ClientSession, address: str, purpose: Purpose
) -> AsyncIterator[Relay]:
    """A relay to the seat at ``host:port``, which has agreed. Raises ``Ended``."""
    ws = await _dial(session, address)
    relay = Relay(party, inbound=False)
    async with relay.running(ws):
        await relay.send(codec.encode(purpose))
        if (said := await relay.receive()) != AGREED:
            raise Ended(said[:200].decode("utf-8", "replace"))
        yield relay


@asynccontextmanager
async def answer(
    party: Party, request: web.Request, ws: web.WebSocketResponse
) -> AsyncIterator[Relay]:
    """The relay that a gateway's request opens on ``ws``. Raises ``Ended``."""
    with contextlib.suppress(ConnectionError):
        await ws.prepare(request)
    if not ws.prepared:
        raise Ended("connection lost")
    relay = Relay(party, inbound=True)
    async with relay.running(ws):
        yield relay
