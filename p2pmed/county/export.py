"""Writes the database's entries and blocks as an ordinary bundle: all of them, or a closed month.

It proves itself like any bundle, and any node can import it. It has no loose keys, so it opens no
record; a node that imports it asks its peers for them (``spec/erasure.md``, clause 14).
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Final

from p2pmed.aio.clock import SystemClock
from p2pmed.county import schema
from p2pmed.county.database import Sql, fetch_rows
from p2pmed.county.months import must_be_closed
from p2pmed.identity.keys import DeviceKeys
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock, proof_of
from p2pmed.ledger.transaction import LogKey
from p2pmed.replica.transfer.bundle import BundleWriter, bundle_external
from p2pmed.wire import codec, cose

PAGE: Final = 256
Write = Callable[[bytes], Awaitable[object]]


async def export(
    sql: Sql, write: Write, *, keys: DeviceKeys, network: bytes, month: int | None = None
) -> dict[str, int]:
    """Give the bundle to ``write``, piece by piece; how many entries and blocks it has.

    It must begin its transaction. Raises ``ConfigError`` if the month is not closed.
    """
    await sql.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY")
    await sql.execute("SET LOCAL idle_in_transaction_session_timeout = 0")
    await schema.check_county_schema(sql, network)
    if month is not None:
        await must_be_closed(sql, month)
    external = bundle_external(network)
    writer = BundleWriter(
        lambda said: cose.sign(
            said, seed=keys.signing_seed, signer=keys.node_id, external=external
        ),
        network=network,
        author=keys.node_id,
        created_ms=SystemClock().wall_ms(),
    )
    counts = {"entries": 0, "blocks": 0}
    await write(writer.header())
    for number, key in await fetch_rows(sql, "SELECT number, key FROM p2pmed.log ORDER BY key"):
        log_key = LogKey.from_bytes(key)
        async for page in _pages(sql, "entry", "log", "seq", number, month):
            counts["entries"] += len(page)
            await write(
                b"".join(p for run in _runs(page) for p in writer.author_log(log_key, *run))
            )
        query = "SELECT seq, raw FROM p2pmed.fork WHERE log = %s ORDER BY seq, id"
        for seq, raw in await fetch_rows(sql, query, (number,)) if month is None else ():
            await write(b"".join(writer.author_log(log_key, seq, [raw])))
    query = "SELECT number, id, founding FROM p2pmed.ledger ORDER BY is_county, number"
    for number, ledger, founding in await fetch_rows(sql, query):
        await write(writer.ledger(founding))
        async for page in _pages(sql, "block", "ledger", "height", number, month):
            counts["blocks"] += len(page)
            await write(b"".join(_block(writer, ledger, *row) for row in page))
    await write(writer.finish())
    return counts


async def _pages(
    sql: Sql, table: str, owner: str, place: str, number: int, month: int | None
) -> AsyncIterator[list[tuple[Any, ...]]]:
    """The places and bytes of one log or ledger, in order."""
    within, after = "" if month is None else f"AND month = {month:d}", -1
    query = f"""SELECT {place}, raw FROM p2pmed.{table} WHERE {owner} = %s AND {place} > %s {within}
        ORDER BY {place} LIMIT {PAGE}"""
    while page := await fetch_rows(sql, query, (number, after)):
        yield page
        after = page[-1][0]


def _runs(page: list[tuple[Any, ...]]) -> list[tuple[int, list[bytes]]]:
    """Stretches of entries without a gap, each with its first seq."""
    runs: list[tuple[int, list[bytes]]] = []
    for seq, raw in page:
        if not runs or seq != runs[-1][0] + len(runs[-1][1]):
            runs.append((seq, []))
        runs[-1][1].append(raw)
    return runs


def _block(writer: BundleWriter, ledger: bytes, height: int, raw: bytes) -> bytes:
    stored = codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX)
    proof = proof_of(stored)
    certificate = codec.encode(proof) if proof else b""
    return writer.block(ledger, height, codec.encode(stored.block), certificate)
