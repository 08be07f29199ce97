"""A gateway: a process without data that ends villages' channels and takes in their bundles.

It checks credentials and signatures, commits entries to the database, and only then passes the
message on to a seat, whose answers it passes back. So it acknowledges nothing in its own name, and
may be killed at any time. It has a credential of its own, and no log, ledger or vote.

Failure table:

=================================  ============================================================
the database fails                 the village's channel waits, then ends; a bundle is refused
a seat is gone, or has no room     the next seat; without one the channel ends
a signature does not hold          the channel ends; nothing of that message is written
an entry does not connect          left to the seat, whose feeder writes it if it is taken
=================================  ============================================================
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import deque
from collections.abc import AsyncIterable, AsyncIterator, Coroutine, Iterable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

import aiohttp
import msgspec

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.aio.dialler import no_redirect
from p2pmed.aio.links import Frame, LinkDown, LinkEvent, Links, LinkUp, TooOld
from p2pmed.county import entries, schema
from p2pmed.county import relay as wire
from p2pmed.county.database import Database, DatabaseError, Sql
from p2pmed.county.entries import Place
from p2pmed.county.relay import Ended, Party, Relay
from p2pmed.county.tokens import TokenChecks
from p2pmed.discovery.records import format_address, parse_address
from p2pmed.errors import (
    ConfigError,
    CredentialError,
    DecodeError,
    P2pmedError,
    StorageError,
    traceback_places,
)
from p2pmed.gossip.messages import Entries, Part, Push
from p2pmed.gossip.overlay_messages import Relay as Relayed
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.manifest import open_manifest
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.transaction import Entry, LogKey, open_entry
from p2pmed.mesh.membership import KINDS, CredentialOpener, LogOpen
from p2pmed.node.home.config import DEFAULT_PORT, Config, read_config
from p2pmed.node.home.setup import read_chain
from p2pmed.replica.network.messages import decode_message
from p2pmed.replica.transfer.bundle import AuthorLogFrame, BundleReader
from p2pmed.sentences import say
from p2pmed.storage.files import GATEWAY, replace_file
from p2pmed.storage.home import DATABASE, HomeFile, read_home
from p2pmed.transport.proof import TOO_OLD, make_identity
from p2pmed.values import MutableStruct, field
from p2pmed.wire import cose
from p2pmed.wire.hashing import hash_bytes

log = logging.getLogger("p2pmed.county")

CHANNELS_MAX: Final = 1_024
CALLS_MAX: Final = 4
"""Relays that are being opened; a seat takes eight from one address."""
TRIES: Final = 3
AGAIN_S: Final = 0.5
"""For a commit, and for reaching a seat."""
LINGER_S: Final = 5.0
"""How long a second channel of a village is kept, without an answer."""
WAITING_BYTES_MAX: Final = 256 * 1024
"""While more than this of a village waits, it is not read."""
PIECE: Final = 128 * 1024
BUNDLE_BYTES_MAX: Final = 1024**3
ANSWER_BYTES_MAX: Final = 1024 * 1024


class NoCountyServer(StorageError):
    """No seat can take this now; trying again later loses nothing."""


class _Village(MutableStruct):
    """A channel, and what it said that is not passed on yet."""

    up: LinkUp
    waiting: deque[bytes] = field(default_factory=deque)
    size: int = 0
    came: asyncio.Event = field(default_factory=asyncio.Event)
    taken: asyncio.Event = field(default_factory=asyncio.Event)
    task: asyncio.Task[None] | None = None


class Gateway:
    """A running gateway; made by ``open_gateway``."""

    def __init__(
        self,
        home: Path,
        keys: DeviceKeys,
        config: Config,
        database: Database,
        session: aiohttp.ClientSession,
    ) -> None:
        self.manifest, self.network = open_manifest(read_home(home, HomeFile.MANIFEST))
        self.key, self.config, self.database = keys.node_id, config, database
        self._session = session
        self._servers, self._party = _servers_of(config), _party_of(home, keys)
        self._opener, self._registry = self._party.opener, Registry(KINDS)
        self._villages: dict[bytes, _Village] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._calls = {server: asyncio.Semaphore(CALLS_MAX) for server in self._servers}
        self.tokens = TokenChecks(
            partial(wire.call, self._party, session, server, wire.Tokens())
            for server in self._servers
        )
        self.links = Links(
            network_id=self.network,
            identity=self._party.identity,
            authenticate=self._party.authenticate,
            entropy=SystemEntropy(),
            clock=SystemClock(),
            on_event=self._on_link,
            room=self._wait_for_space,
            host=config.host,
            port=config.port,
            peers_max=CHANNELS_MAX,
            is_public=True,
        )

    async def close(self) -> None:
        """End every channel."""
        await self.links.close()
        await self.tokens.close()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    # --- channels -----------------------------------------------------------------------------

    def _on_link(self, event: LinkEvent) -> None:
        if isinstance(event, LinkUp):
            self._villages[event.peer] = new = _Village(event)
            new.task = self._start(self._serve(new))
        elif isinstance(event, TooOld):
            self._start(self._notify_server(event.up))
        elif isinstance(event, Frame) and (village := self._villages.get(event.peer)):
            village.waiting.append(event.message)
            village.size += len(event.message)
            village.came.set()
        elif isinstance(event, LinkDown) and (village := self._villages.pop(event.peer, None)):
            village.taken.set()
            if village.task is not None and village.task is not asyncio.current_task():
                village.task.cancel()

    def _start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _notify_server(self, up: LinkUp) -> None:
        """Have a seat name a village that is too old. It notes the visit, and refuses it."""
        with contextlib.suppress(P2pmedError):
            async with self._relay(_visit_of(up), up.peer):
                pass

    async def _wait_for_space(self, peer: bytes | None) -> None:
        while (village := self._villages.get(peer or b"")) and village.size > WAITING_BYTES_MAX:
            village.taken.clear()
            await village.taken.wait()

    async def _serve(self, village: _Village) -> None:
        await asyncio.sleep(0)  # a task may start eagerly, inside the channel's own step
        up, reason = village.up, "the gateway failed"
        try:
            async with self._relay(_visit_of(up), up.peer) as relay, asyncio.TaskGroup() as tasks:
                tasks.create_task(self._inward(village, relay))
                tasks.create_task(self._outward(up.peer, relay))
        except* P2pmedError as errors:
            reason = str(errors.exceptions[0])
        except* Exception as errors:  # ours: it costs one channel
            error = errors.exceptions[0]
            log.error("a channel failed: %s at %s", type(error).__name__, traceback_places(error))
        if reason == wire.ELSEWHERE:  # it would dial again at once
            await asyncio.sleep(LINGER_S)
        if self._villages.get(up.peer) is village:
            self.links.drop(up.peer, reason)

    async def _inward(self, village: _Village, relay: Relay) -> None:
        while await village.came.wait():
            village.came.clear()
            messages = [*village.waiting]
            village.waiting.clear()
            said = map(decode_message, messages)
            carrying = (each for each in said if isinstance(each, Push | Entries | Part | Relayed))
            await self._commit([raw for each in carrying for raw in each.entries])
            for message in messages:
                await relay.send(message)
                village.size -= len(message)
            village.taken.set()

    async def _outward(self, peer: bytes, relay: Relay) -> None:
        """What finds the queue full is lost, as between any two nodes: gossip repairs it."""
        while True:
            message = await relay.receive()
            log_key = message[:1]
            self.links.send(
                peer, message[1:], control=log_key == wire.CONTROL, idle=log_key == wire.IDLE
            )

    # --- bundles ------------------------------------------------------------------------------

    async def take_bundle(self, chunks: AsyncIterable[bytes]) -> dict[str, Any]:
        """Take in a bundle; the answer of ``bundle import``, once database and seat have it.

        Raises ``DatabaseError`` or ``NoCountyServer`` (send it again), or ``ConfigError`` (too
        large).
        """
        reader, size = BundleReader(self.network), 0
        try:
            async with self._relay(wire.Upload(), b"") as relay:
                async for chunk in _pieces(chunks):
                    size += len(chunk)
                    if size > BUNDLE_BYTES_MAX:
                        raise too_large()
                    author_logs = (
                        each for each in reader.feed(chunk) if isinstance(each, AuthorLogFrame)
                    )
                    with contextlib.suppress(DecodeError):  # the seat names it in the answer
                        await self._commit([raw for each in author_logs for raw in each.entries])
                    await relay.send(wire.MORE + chunk)
                await relay.send(wire.LAST)
                raw = b""
                while len(raw) < ANSWER_BYTES_MAX and (piece := await relay.receive()) != wire.LAST:
                    raw += piece[1:]
        except Ended:
            raise NoCountyServer("the seat went away", hint="send it again") from None
        reported = msgspec.json.decode(raw, type=dict[str, Any])
        if "error" in reported:
            raise NoCountyServer(reported["error"], hint=reported["hint"])
        return reported

    # --- the database -------------------------------------------------------------------------

    async def _commit(self, raws: Sequence[bytes]) -> None:
        """Write the entries that continue their logs. Raises ``DecodeError``, ``DatabaseError``."""
        if not raws:
            return
        opened = [open_entry(raw, network=self.network) for raw in raws]
        if not await asyncio.to_thread(_are_signed, opened):
            raise DecodeError("a signature that does not hold")
        runs: dict[LogKey, list[Place]] = {}
        for entry in opened:
            if entry.seq or self._opens_log(entry):
                runs.setdefault(entry.log_key, []).append(entries.place_of(entry))
        for left in reversed(range(TRIES)):
            try:
                await self.database.run(partial(self._append, runs))
            except DatabaseError as error:
                if self.database.note(error):
                    log.warning("%s: %s", error, error.hint)
                if not left:
                    raise
                await asyncio.sleep(AGAIN_S)
            else:
                self.database.note(None)
                return

    def _opens_log(self, entry: Entry) -> bool:
        body = self._registry.body(entry)
        return isinstance(body, LogOpen) and self._opener(body.chain, entry.author) is not None

    async def _append(self, runs: dict[LogKey, list[Place]], sql: Sql) -> None:
        await schema.check_county_schema(sql, self.network)
        await entries.append(sql, runs)

    # --- seats --------------------------------------------------------------------------------

    @asynccontextmanager
    async def _relay(self, purpose: wire.Purpose, name: bytes) -> AsyncIterator[Relay]:
        """A relay to the first seat that agrees; all gateways try them in one order for a name."""
        servers = sorted(self._servers, key=lambda server: hash_bytes(name + server.encode()))
        reason = ""
        async with AsyncExitStack() as stack:
            for number, server in enumerate(servers * TRIES):
                if number and number % len(servers) == 0:
                    await asyncio.sleep(AGAIN_S)
                try:
                    async with self._calls[server]:
                        calling = wire.call(self._party, self._session, server, purpose)
                        relay = await stack.enter_async_context(calling)
                except Ended as error:
                    reason = str(error)
                    if reason in (wire.ELSEWHERE, TOO_OLD):
                        raise
                    continue
                yield relay
                return
        raise NoCountyServer(
            say("no seat takes it: {0}", reason), hint="run `p2pmed doctor` at the seats"
        )

    async def reach_servers(self) -> dict[str, str]:
        """Why each seat cannot be reached, by its address; empty for those that can."""

        async def reach(server: str) -> str:
            async with self._calls[server]:
                return await wire.probe(self._party, self._session, server)

        return dict(
            zip(self._servers, await asyncio.gather(*map(reach, self._servers)), strict=True)
        )


async def try_servers(home: Path, keys: DeviceKeys | None, config: Config) -> dict[str, str]:
    """As ``Gateway.reach_servers``, for ``doctor``; without keys, whether they serve any
    gateway."""
    party, servers = None if keys is None else _party_of(home, keys), _servers_of(config)
    async with aiohttp.ClientSession(middlewares=(no_redirect,)) as session:
        reasons = await asyncio.gather(*(wire.probe(party, session, server) for server in servers))
    return dict(zip(servers, reasons, strict=True))


def _visit_of(up: LinkUp) -> wire.Visit:
    return wire.Visit(up.peer, up.chain, up.address[:64], up.version)


def _servers_of(config: Config) -> list[str]:
    return [format_address(*parse_address(at, default_port=DEFAULT_PORT)) for at in config.peers]


def _party_of(home: Path, keys: DeviceKeys) -> Party:
    """A gateway's end of its relays. Raises ``ConfigError``."""
    manifest, network = open_manifest(read_home(home, HomeFile.MANIFEST))
    opener, own = CredentialOpener(manifest, network), read_chain(home)

    def authenticate(device: bytes, chain: tuple[bytes, ...]) -> None:
        """Revocations are the seat's to know: nothing is written before it has agreed."""
        if opener(chain, device) is None:
            raise CredentialError("no credential of this network")

    key, entropy = keys.node_id, SystemEntropy()
    identity = make_identity(device=key, sign=keys.sign_raw, chain=own, entropy=entropy)
    party = Party(network, identity, opener, authenticate)
    try:
        party.check(key, own)
    except CredentialError:
        raise ConfigError("a gateway needs a credential with the role county") from None
    return party


def too_large() -> ConfigError:
    """The error for a bundle beyond ``BUNDLE_BYTES_MAX``."""
    return ConfigError("a gateway takes bundles of up to 1 GiB", hint="import this one at a seat")


def _are_signed(opened: Iterable[Entry]) -> bool:
    return all(cose.verify(each.author, each.signature, each.to_be_signed) for each in opened)


async def _pieces(chunks: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
    """The same bytes in pieces of ``PIECE``, each of which is one commit."""
    held = b""
    async for chunk in chunks:
        held += chunk
        while len(held) >= PIECE:
            yield held[:PIECE]
            held = held[PIECE:]
    if held:
        yield held


@asynccontextmanager
async def open_gateway(
    home: Path, keys: DeviceKeys, *, config: Config | None = None
) -> AsyncIterator[Gateway]:
    """Run the gateway of an enrolled home until the block ends. Raises ``ConfigError``."""
    config = config or read_config(read_home(home, HomeFile.CONFIG))
    if (home / DATABASE).exists():
        raise ConfigError(
            "this home has run as a node, and its key must not be in two places",
            hint="make a home for each gateway: `p2pmed init`",
        )
    if not config.database or not config.peers:
        raise ConfigError("a gateway needs the settings `database`, and `peers` with the seats")
    with contextlib.suppress(P2pmedError):  # only `doctor` reads it
        replace_file(home / GATEWAY, b"")
    connector = aiohttp.TCPConnector(limit=0, force_close=True)
    async with (
        Database(config.database, home=home) as database,
        aiohttp.ClientSession(connector=connector, middlewares=(no_redirect,)) as session,
    ):
        gateway = Gateway(home, keys, config, database, session)
        try:
            await gateway.links.start()
            yield gateway
        finally:
            await gateway.close()
