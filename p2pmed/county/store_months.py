"""Closed months in a store: each is an encrypted bundle, and can come back into the database.

Rule: a month is dropped only after its object has been read back, and no object replaces another.
Implements ``spec/store.md``, section 5.
"""

from __future__ import annotations

import time
from collections.abc import Container
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from p2pmed.aio.threads import in_thread
from p2pmed.consensus.interface import Block
from p2pmed.county import schema
from p2pmed.county.database import Database, Sql, fetch
from p2pmed.county.export import export
from p2pmed.county.months import LOCK_TABLES, drop_month, make_partitions, must_be_whole
from p2pmed.county.store import Store, StoreError
from p2pmed.county.store_backups import seat_of
from p2pmed.errors import ConfigError
from p2pmed.identity.keys import DeviceKeys
from p2pmed.ledger.block import decode_body
from p2pmed.ledger.stored import STORED_BYTES_MAX, Proof, StoredBlock
from p2pmed.ledger.transaction import open_entry
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.sentences import say
from p2pmed.storage.new_file import NewFile
from p2pmed.sync.bundle import BlockFrame, BundleReader, BundleStatus, LaneFrame
from p2pmed.wire import codec

_COMING: Final = """
    CREATE TEMP TABLE entries (key bytea, seq bigint, wall_ms bigint, id bytea, kind text,
        raw bytea) ON COMMIT DROP;
    CREATE TEMP TABLE blocks (id bytea, height bigint, time_ms bigint, entries int, raw bytea)
        ON COMMIT DROP"""
_TAKE: Final = {
    "entries": """INSERT INTO p2pmed.entry SELECT DISTINCT ON (number, seq)
        seq, wall_ms, number, %s, id, kind, raw FROM pg_temp.entries AS new
        JOIN p2pmed.log USING (key) WHERE seq < next_seq
        AND NOT EXISTS (SELECT FROM p2pmed.entry WHERE log = number AND seq = new.seq)""",
    "blocks": """INSERT INTO p2pmed.block SELECT DISTINCT ON (number, new.height)
        new.height, new.time_ms, number, %s, entries, raw FROM pg_temp.blocks AS new
        JOIN p2pmed.ledger AS known USING (id) WHERE new.height <= known.height
        AND NOT EXISTS (SELECT FROM p2pmed.block WHERE ledger = number AND height = new.height)""",
}


async def archive(
    database: Database, store: Store, month: int, *, home: Path, keys: DeviceKeys, network: bytes
) -> dict[str, int]:
    """Move a closed month from the database to the store; how many entries and blocks it has.

    Raises ``ConfigError``, ``DatabaseError`` or ``StorageError``; the database then keeps it.
    """
    ledger = await database.run(lambda sql: schema.check(sql, network))
    await database.run(must_be_whole, patience_s=None)
    with TemporaryDirectory(prefix=".month-", dir=home) as scratch:
        with NewFile(Path(scratch) / "bundle") as file:

            async def write(piece: bytes) -> None:
                await in_thread(file.write, piece)

            counts = await database.run(
                lambda sql: export(sql, write, keys=keys, network=network, month=month),
                patience_s=None,
            )
            await in_thread(file.keep)
        name = f"{_folder(ledger, month)}/{time.time_ns()}"
        await in_thread(store.seal_file, name, file.path)
    where = [name, store.access.url, seat_of(home)]
    await database.run(lambda sql: drop_month(sql, month, where), patience_s=None)
    return counts


async def lost_months(
    database: Database, store: Store, seats: Container[str], patience_s: float
) -> list[str]:
    """The archived months that ``store`` should have, and lacks; such as ``2026-05``.

    It should have those that went to its address, or from one of ``seats``: another seat may have
    another server. Raises ``DatabaseError`` or ``StoreError``.
    """
    query = "SELECT month, archived FROM p2pmed.month WHERE dropped AND archived IS NOT NULL"
    rows = await database.run(lambda sql: fetch(sql, query), patience_s=patience_s)
    there = await in_thread(store.sizes, "months")
    return [
        f"{month // 100}-{month % 100:02}"
        for month, (name, url, seat) in sorted(rows)
        if (url == store.access.url or seat in seats) and name.removeprefix("months/") not in there
    ]


async def bring_back(sql: Sql, store: Store, month: int, network: bytes) -> dict[str, int]:
    """Fill a dropped month again, all or nothing; how many entries and blocks came back.

    Raises ``ConfigError`` or ``StoreError``.
    """
    folder = _folder(await schema.check(sql, network), month)
    await sql.execute("SET LOCAL idle_in_transaction_session_timeout = 0")
    dropped = "SELECT 1 FROM p2pmed.month WHERE month = %s AND dropped FOR UPDATE"
    if not await fetch(sql, dropped, (month,)):
        raise ConfigError("this month was not dropped", hint="see `p2pmed county status`")
    if not (names := sorted(await in_thread(store.sizes, folder))):
        raise ConfigError("the store has no such month", hint="`p2pmed county rebuild` brings it")
    await sql.execute(_COMING)
    for name in names:
        await _read(sql, store, f"{folder}/{name}", network)
    await sql.execute("SELECT pg_advisory_xact_lock(%s)", (LOCK_TABLES,))
    await make_partitions(sql, month)
    await sql.execute("UPDATE p2pmed.month SET dropped = false WHERE month = %s", (month,))
    return {what: (await sql.execute(query, (month,))).rowcount for what, query in _TAKE.items()}


async def _read(sql: Sql, store: Store, name: str, network: bytes) -> None:
    """Copy an object's entries and blocks to the temporary tables."""
    reader, pieces = BundleReader(network), store.opened(name)
    while (piece := await in_thread(next, pieces, None)) is not None:
        frames = reader.feed(piece)
        async with sql.cursor().copy("COPY pg_temp.entries FROM STDIN") as copy:
            for raw in (
                raw for each in frames if isinstance(each, LaneFrame) for raw in each.entries
            ):
                e = open_entry(raw, network=network)
                await copy.write_row((e.lane.to_bytes(), e.seq, e.envelope.wall, e.id, e.kind, raw))
        async with sql.cursor().copy("COPY pg_temp.blocks FROM STDIN") as copy:
            for frame in (each for each in frames if isinstance(each, BlockFrame)):
                await copy.write_row(_block_row(frame))
    if reader.finish() is not BundleStatus.COMPLETE:
        raise StoreError(say("{0} in the store is no whole bundle", name))


def _block_row(frame: BlockFrame) -> tuple[bytes, int, int, int, bytes]:
    block = codec.decode(frame.block, Block, limit=STORED_BYTES_MAX)
    stored = StoredBlock(block)
    if frame.certificate:
        proof = codec.decode(frame.certificate, Proof, limit=STORED_BYTES_MAX)
        stored = StoredBlock(block, proof.tail, proof.certificate)
    summary = decode_body(block.content, limit=BLOCK_CONTENT_BYTES_MAX).summary
    return frame.ledger, frame.height, summary.time, summary.count, codec.encode(stored)


def _folder(ledger: bytes, month: int) -> str:
    return f"months/{ledger[:8].hex()}/{month}"
