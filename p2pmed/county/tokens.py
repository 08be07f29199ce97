"""Tokens at gateways: seats copy theirs to the database, and a gateway asks the seat as well.

Rule: the database's copy alone allows a request only while the token's seat does not answer, and
only if that seat wrote it within ``LEASE_S`` to the server that runs now. A revocation may not have
reached the database, and a failover or a restored dump may have brought a deleted row back.
Implements ``spec/gateway.md``, section 6.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, suppress
from functools import partial
from hashlib import sha256
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.app.staff.tokens import COUNTY, is_for_gateways
from p2pmed.county import relay as wire
from p2pmed.county import schema
from p2pmed.county.database import Database, DatabaseError, Sql, fetch_rows
from p2pmed.county.feeder import county_line
from p2pmed.county.relay import Ended, Relay
from p2pmed.errors import StorageError
from p2pmed.sentences import error_sentence, say

if TYPE_CHECKING:
    from p2pmed.medical.node_types import Node

REQUEST_S: Final = 3.0
"""How long a gateway waits for a seat's answer."""
ANNOUNCE_S: Final = 10.0
"""How long whoever ends a token waits for the database."""
LEASE_S: Final = 3_600
"""How long a silent seat's copy counts: enough for a restart or an update (a guess)."""
RENEW_S: Final = 60
"""How often a seat writes an unchanged copy again."""
HOLDS, OVER, UNKNOWN = b"\x00", b"\x01", b"\x02"
"""A seat's answer about a token."""
KEY_BYTES: Final = 32
_SERVER: Final = "pg_postmaster_start_time()::text || ' ' || 'p2pmed.token'::regclass::oid"
"""Changes with a restart, a failover and a restored dump."""
_CURRENT: Final = f"""server = {_SERVER}
    AND extract(epoch FROM clock_timestamp() - written) BETWEEN 0 AND %s"""
"""By the database's clock alone; a row from its future is not current."""
_OWN: Final = f"SELECT digest, may, until_ms, {_CURRENT} FROM p2pmed.token WHERE seat = %s"
_ADD: Final = f"INSERT INTO p2pmed.token VALUES (%s, %s, %s, %s, {_SERVER})"
_FIND: Final = f"""SELECT seat, may, {_CURRENT} FROM p2pmed.token
    WHERE digest = %s AND (until_ms = 0 OR county.moment(until_ms) > now())"""

Call: TypeAlias = Callable[[], AbstractAsyncContextManager[Relay]]


# --- at a seat ----------------------------------------------------------------------------------


def _rows(node: Node) -> list[tuple[Any, ...]]:
    try:
        tokens = node.tokens.list().tokens if node.has_medicine else ()
    except StorageError:  # no token of a damaged file holds
        tokens = ()
    return sorted(
        (token.id, [name for name in COUNTY if token.allows(name)], token.until_ms, True)
        for token in tokens
        if not token.ended and is_for_gateways(token)
    )


async def write_tokens(node: Node, sql: Sql) -> None:
    """Make the database's copy equal to this seat's tokens, and delete those of revoked seats."""
    server = node.key
    await schema.check_county_schema(sql, node.network, county_line(node))
    # The tokens are read under the lock, so that an older list never replaces a newer one.
    await sql.execute("SELECT pg_advisory_xact_lock(%s)", (int.from_bytes(server[:7]),))
    there = sorted(await fetch_rows(sql, _OWN, (RENEW_S, server)))
    if there != (rows := _rows(node)):
        await sql.execute("DELETE FROM p2pmed.token WHERE seat = %s", (server,))
        added = [(digest, server, may, until_ms) for digest, may, until_ms, _ in rows]
        await sql.cursor().executemany(_ADD, added)
    for (other,) in await fetch_rows(sql, "SELECT DISTINCT seat FROM p2pmed.token"):
        if other != server and node.inner.core.trust.is_revoked(other):
            await sql.execute("DELETE FROM p2pmed.token WHERE seat = %s", (other,))


async def notify_database(node: Node) -> None:
    """Delete the copies of ended tokens now. Raises ``DatabaseError``."""
    try:
        async with Database(node.desk.settings.database) as database, asyncio.timeout(ANNOUNCE_S):
            await database.run(partial(write_tokens, node))
    except (DatabaseError, TimeoutError) as error:
        cause = error_sentence(error) if isinstance(error, DatabaseError) else "it does not answer"
        raise DatabaseError(
            say("the token has ended here, but the database still has it: {0}", cause),
            hint="keep the seat running: it tries again, and gateways ask it meanwhile; "
            "if it stops first, they may accept the token for up to an hour",
        ) from None


async def answer_gateway(node: Node, relay: Relay) -> None:
    """Answer a gateway's questions about tokens. Raises ``Ended`` when the relay closes."""
    await relay.send(wire.AGREED)
    while True:
        requested = await relay.receive()
        server, digest = requested[:KEY_BYTES], requested[KEY_BYTES:]
        if server == node.key:
            holds = node.has_medicine and node.tokens.holds(digest.hex())
            await relay.send(HOLDS if holds else OVER)
        else:
            await relay.send(OVER if node.inner.core.trust.is_revoked(server) else UNKNOWN)


# --- at a gateway -------------------------------------------------------------------------------


class _Line:
    """One lasting relay to a seat, for one question at a time."""

    def __init__(self, call: Call) -> None:
        self._call = call
        self._stack = AsyncExitStack()
        self._relay: Relay | None = None
        self._lock = asyncio.Lock()
        self._silences = 0
        self.seat = b""
        """Its key, once it has answered."""

    async def ask(self, question: bytes) -> bytes:
        """The seat's answer; ``UNKNOWN`` if it gives none."""
        silences = self._silences
        async with self._lock:
            if silences != self._silences:  # or every queued request would wait as long
                return UNKNOWN
            try:
                async with asyncio.timeout(REQUEST_S):
                    if self._relay is not None:
                        with suppress(Ended):  # the seat may have been restarted
                            return await self._put(question)
                    return await self._put(question)
            except TimeoutError:
                self._silences += 1
            except Ended:
                pass
            return UNKNOWN

    async def _put(self, question: bytes) -> bytes:
        relay, self._relay = self._relay, None  # it is not used again with an answer outstanding
        if relay is None:
            await self.close()
            relay = await self._stack.enter_async_context(self._call())
            self.seat = relay.peer
        await relay.send(question)
        answer = await relay.receive()
        self._relay = relay
        return answer

    async def close(self) -> None:
        await self._stack.aclose()


class Unconfirmed(StorageError):
    """Nobody can say now whether a token holds; the request can be repeated."""


class TokenChecks:
    """Decides for a gateway whether a token holds; ``calls`` open a relay to each seat."""

    def __init__(self, calls: Iterable[Call]) -> None:
        self._lines = [_Line(call) for call in calls]

    async def allowed(self, database: Database, secret: str) -> list[str] | None:
        """What the token with this secret may do; ``None`` if there is none, or it has ended.

        Raises ``DatabaseError`` or ``Unconfirmed``.
        """
        digest = sha256(secret.encode("utf-8", "replace")).digest()
        if not (rows := await database.rows(_FIND, (LEASE_S, digest.hex()))):
            return None
        server, may, is_current = rows[0]
        for line in sorted(self._lines, key=lambda each: each.seat != server):
            if (answer := await line.ask(server + digest)) != UNKNOWN:
                return list(may) if answer == HOLDS else None
        if not is_current:
            raise Unconfirmed(
                "this token's seat does not answer, and the database's copy may be out of date",
                hint="start that seat, or use a token of another",
            )
        return list(may)

    async def close(self) -> None:
        """End the relays."""
        for line in self._lines:
            await line.close()
