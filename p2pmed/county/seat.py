"""What a seat does beside its ledger once it has a database: it feeds it, and serves gateways.

Rule: nothing is said to a village through a gateway, and no bundle is answered, before every entry
on the seat's disk is committed in the database too. Consensus never waits for the database, and no
message of an engine is taken from a gateway.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import shutil
from collections import deque
from collections.abc import Callable
from functools import partial
from pathlib import Path
from tempfile import TemporaryFile
from typing import TYPE_CHECKING, Any, Final

import msgspec
from aiohttp import web

from p2pmed.aio.links import LinkUp, LinkView
from p2pmed.aio.listener import SUBPROTOCOL
from p2pmed.aio.threads import in_thread
from p2pmed.county import relay as wire
from p2pmed.county.database import Database, DatabaseError, Sql, as_trouble, fetch_rows
from p2pmed.county.facts import Facts
from p2pmed.county.feeder import LOOK_S, Feeder
from p2pmed.county.relay import Party, Relay, Visit
from p2pmed.county.tokens import answer_gateway, write_tokens
from p2pmed.errors import CredentialError, DiskFull, P2pmedError, RemoteProtocolError, from_system
from p2pmed.limits import (
    FRAME_BYTES_MAX,
    NOISE_FRAME_BYTES_MAX,
    PEERS_MAX,
    SEND_QUEUE_BYTES_MAX,
    VALIDATORS_MAX,
)
from p2pmed.mesh.membership import is_withdrawn
from p2pmed.replica.maintenance.findings import failure
from p2pmed.replica.membership.validators import Validators
from p2pmed.sentences import say
from p2pmed.transport.proof import OLDEST_SERVED, TOO_OLD, make_identity

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

log = logging.getLogger("p2pmed.county")

CONSENSUS: Final = b"\x18\x28"
"""The tag 40 in CBOR, after the first byte of a message."""
VISITS_MAX: Final = PEERS_MAX - VALIDATORS_MAX
"""Villages never take the room that the other seats need."""
IMPORTS_MAX: Final = 4
FREE_SPACE_MIN: Final = 256 * 1024 * 1024
"""Left free on the seat's disk by a bundle that waits there."""
ANSWER_PIECE: Final = 64 * 1024
ANSWER_S: Final = 20.0
"""How long the answer to a bundle waits for the database, and for the gateway to read it."""


async def keep_database(node: Node, home: Path, database: Database) -> None:
    """Feed the database and serve gateways until cancelled."""
    async with database:
        server = CountyServer(node, home, database)
        news, links = node.inner.news, node.inner.shell.links
        news.stored = (*news.stored, server.feeder.heard)
        links.relaying = server.serve
        database.on_trouble = partial(_report, node)
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(server.feeder.run())
                tasks.create_task(server.keep_views())
                tasks.create_task(server.keep_tokens())
        finally:
            links.relaying = None
            for relay in server.relays:
                relay.close("closing")


def _report(node: Node, trouble: P2pmedError | None) -> None:
    undone = say("the last write failed")
    found = failure("database", "database_failed", undone, trouble) if trouble else None
    node.findings.report("database", found)


class _Way:
    """The way to a village through a gateway; what is sent waits for the database."""

    def __init__(self, relay: Relay, feeder: Feeder, host: str) -> None:
        self.relay, self._feeder, self._host = relay, feeder, host
        self._held: deque[bytes] = deque()
        self._held_bytes = 0
        self._more = asyncio.Event()

    def send(self, message: bytes, *, control: bool, idle: bool = False) -> bool:
        """Queue a message; ``False`` if it does not fit."""
        space = SEND_QUEUE_BYTES_MAX * (1 if idle else 3 if control else 2)
        if self._held_bytes > space or len(message) >= FRAME_BYTES_MAX:
            return False
        self._held.append((wire.CONTROL if control else wire.IDLE if idle else wire.BULK) + message)
        self._held_bytes += len(message) + 1
        self._more.set()
        return True

    def close(self, reason: str) -> None:
        """End the visit."""
        self.relay.close(reason)

    def view(self) -> LinkView:
        """The link, for people."""
        return self.relay.view(self._host)

    async def run(self) -> None:
        with contextlib.suppress(wire.Ended):
            while await self._more.wait():
                self._more.clear()
                count = len(self._held)
                await self._feeder.committed()
                for _ in range(count):
                    await self.relay.send(self._held[0])
                    self._held_bytes -= len(self._held.popleft())


class CountyServer:
    """The work of one node for the database and the gateways."""

    def __init__(self, node: Node, home: Path, database: Database) -> None:
        self._node, self._home, self._database = node, home, database
        self.feeder = Feeder(node, database)
        self.relays: set[Relay] = set()
        self._served: dict[bytes, tuple[bytes, ...]] = {}
        """The credentials of each gateway that has called."""
        self._facts = Facts(node, database)
        self._imports = asyncio.Semaphore(IMPORTS_MAX)
        core = node.inner.core
        self._party = Party(
            node.network,
            make_identity(
                device=node.key,
                sign=node.keys.sign_raw,
                chain=core.identity.chain,
                entropy=node.inner.world.entropy,
            ),
            core.trust.opener,
            node.inner.shell.lives.authenticate,
        )

    # --- views and tokens ---------------------------------------------------------------------

    async def keep_tokens(self) -> None:
        """Keep the database's copy of the tokens current, also while other writes fail or lag."""
        while True:
            try:
                await self._database.run(partial(write_tokens, self._node))
                self._database.note(None, "tokens")
            except Exception as fault:
                error = as_trouble(fault)  # while the feeder is not ready, it names the cause
                if self.feeder.is_ready and self._database.note(error, "tokens"):
                    log.warning("%s: %s", error, error.hint)
            await asyncio.sleep(LOOK_S)

    async def keep_views(self) -> None:
        """Write the public views and the gateways' names, and end relays of revoked gateways."""
        while True:
            for gateway in {(relay.peer, relay.chain) for relay in self.relays}:
                self._review(*gateway)
            try:
                if self.feeder.is_ready:
                    await self._database.run(self._write_gateways)
                    while await self._facts.step():
                        pass
                    self._database.note(None, "views")
            except Exception as fault:
                if self._database.note(error := as_trouble(fault), "views"):
                    log.warning("%s: %s", error, error.hint)
            await asyncio.sleep(LOOK_S)

    def _review(self, gateway: bytes, chain: tuple[bytes, ...]) -> None:
        try:
            self._party.check(gateway, chain)
        except CredentialError as error:
            for relay in [each for each in self.relays if each.peer == gateway]:
                relay.close(str(error))

    async def _write_gateways(self, sql: Sql) -> None:
        """Name the gateways, so that a stolen one can be revoked, and show when that holds."""
        rows = await fetch_rows(sql, "SELECT key, chain, revoked FROM p2pmed.gateway ORDER BY key")
        chains = {key: tuple(chain) for key, chain, _ in rows} | self._served
        noted, state = {key: revoked for key, _, revoked in rows}, self._node.final_state()
        for key, chain in sorted(chains.items()):
            if noted.get(key) or (shown := self._party.opener(chain, key)) is None:
                continue
            if (revoked := is_withdrawn(state, key, shown)) or key not in noted:
                await sql.execute(
                    """INSERT INTO p2pmed.gateway VALUES (%s, %s, %s, %s) ON CONFLICT (key)
                    DO UPDATE SET revoked = gateway.revoked OR excluded.revoked""",
                    (key, list(chain), shown.name, revoked),
                )

    # --- gateways -----------------------------------------------------------------------------

    async def serve(self, request: web.Request, proven: Callable[[], None]) -> web.StreamResponse:
        """Serve one relay to its end; ``proven`` is called when the gateway is."""
        ws = web.WebSocketResponse(
            max_msg_size=NOISE_FRAME_BYTES_MAX + 1,
            compress=False,
            protocols=(SUBPROTOCOL,),
            timeout=1.0,
        )
        with contextlib.suppress(RemoteProtocolError):
            async with wire.answer(self._party, request, ws) as relay:
                proven()
                self.relays.add(relay)
                self._served[relay.peer] = relay.chain
                try:
                    purpose = wire.PURPOSES.decode(await relay.receive())
                    if isinstance(purpose, Visit):
                        await self._visit(relay, purpose)
                    elif isinstance(purpose, wire.Upload):
                        await self._upload(relay)
                    elif isinstance(purpose, wire.Tokens):
                        await answer_gateway(self._node, relay)
                    else:
                        await relay.send(wire.AGREED)
                        await _until_read(relay)
                finally:
                    self.relays.discard(relay)
        return ws if ws.prepared else web.Response(status=503)

    async def _visit(self, relay: Relay, visit: Visit) -> None:
        links, way = self._node.inner.shell.links, _Way(relay, self.feeder, visit.host)
        before = links.relayed.get(visit.peer)
        if isinstance(before, _Way) and before.relay.peer == relay.peer:
            links.drop(visit.peer, "replaced")
        if refusal := self._refusal(visit):
            await relay.send(refusal.encode())
            return await _until_read(relay)
        await relay.send(wire.AGREED)
        links.join(LinkUp(visit.peer, visit.chain, visit.host, True, version=visit.version), way)
        sending = asyncio.ensure_future(way.run())
        try:
            while True:
                message = await relay.receive()
                if links.relayed.get(visit.peer) is not way:
                    return None
                if message[1:3] != CONSENSUS:
                    await links.deliver(visit.peer, message)
        finally:
            sending.cancel()
            if links.relayed.get(visit.peer) is way:
                links.drop(visit.peer, "its gateway is gone")

    def _refusal(self, visit: Visit) -> str:
        """Why a device gets no link through a gateway; empty if it does."""
        node, shell = self._node, self._node.inner.shell
        if visit.peer == node.key or visit.peer in node.inner.core.component(Validators).seats:
            return "seats connect to each other directly"
        if visit.peer in shell.links.peers:
            return wire.ELSEWHERE
        if not shell.online or not shell.links.has_space or len(shell.links.relayed) >= VISITS_MAX:
            return "no room for another peer"
        try:
            shell.lives.authenticate(visit.peer, visit.chain)
        except CredentialError as error:
            return str(error)
        if visit.version < OLDEST_SERVED:
            shell.program_ages.note_too_old(visit.peer, visit.chain)
            return TOO_OLD
        return ""

    async def _upload(self, relay: Relay) -> None:
        await relay.send(wire.AGREED)
        try:
            reported = await self._import(relay)
        except wire.Ended:
            raise
        except (P2pmedError, OSError) as fault:
            error = from_system(fault) if isinstance(fault, OSError) else fault
            reported = {"error": str(error), "hint": error.hint}
        raw = msgspec.json.encode(reported)
        for start in range(0, len(raw), ANSWER_PIECE):
            await relay.send(wire.MORE + raw[start : start + ANSWER_PIECE])
        await relay.send(wire.LAST)
        await _until_read(relay)

    async def _import(self, relay: Relay) -> dict[str, Any]:
        """Take in a bundle, which may have to be read twice, from a file that has no name."""
        with TemporaryFile(dir=self._home) as file:
            has_space = True
            while (piece := await relay.receive())[:1] == wire.MORE:
                has_space = has_space and shutil.disk_usage(self._home).free > FREE_SPACE_MIN
                if has_space:
                    await in_thread(file.write, piece[1:])
            if not has_space:
                raise DiskFull("a seat has no room for this bundle", hint="free some space there")
            file.seek(0)
            async with self._imports:
                reported = await self._node.services.built_in_named("bundles").take_in(
                    Path(f"/dev/fd/{file.fileno()}")
                )
        try:
            async with asyncio.timeout(ANSWER_S):
                await self.feeder.committed()
        except TimeoutError:
            raise self._database.trouble or DatabaseError("the database is too slow") from None
        return {name: value for name, value in reported.items() if name != "file"}


async def _until_read(relay: Relay) -> None:
    """The gateway closes the relay when it has read the last message."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(ANSWER_S):
            await relay.ended.wait()
