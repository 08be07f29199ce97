"""Closed months in a store: each is an index of pieces, and can come back into the database.

Rule: a month is dropped only after all of it has been read back, and no object replaces another.
Implements ``spec/store.md``, section 6.
"""

from __future__ import annotations

import asyncio
import shutil
import time
from collections.abc import Container, Iterable, Iterator, Sequence
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from typing import Any, Final

from msgspec import msgpack
from psycopg.sql import SQL, Identifier

from p2pmed.aio.threads import in_thread
from p2pmed.consensus.interface import Block
from p2pmed.county import schema
from p2pmed.county.database import Database, Sql, fetch_rows
from p2pmed.county.export import PAGE
from p2pmed.county.months import (
    LOCK_TABLES,
    drop_month,
    make_partitions,
    must_be_closed,
    must_be_whole,
)
from p2pmed.county.store import Store, StoreError, Unreadable
from p2pmed.county.store_backups import damaged_months, seat_of
from p2pmed.county.store_pieces import Holds, catalogue, read_index, read_piece, write_index
from p2pmed.errors import ConfigError
from p2pmed.ledger.block import decode_block_body
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, Proof, StoredBlock
from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.replica.transfer.bundle import AuthorLogFrame, BlockFrame, BundleReader, BundleStatus
from p2pmed.sentences import say
from p2pmed.wire import codec

_GOING: Final = {
    "entries": """SELECT log, key, seq, wall_ms, entry.id, kind, raw FROM p2pmed.entry
        JOIN p2pmed.log ON number = log WHERE month = %s AND (log, seq) > (%s, %s)
        ORDER BY log, seq LIMIT %s""",
    "blocks": """SELECT ledger, known.id, old.height, old.time_ms, entries, raw
        FROM p2pmed.block AS old JOIN p2pmed.ledger AS known ON number = ledger
        WHERE month = %s AND (ledger, old.height) > (%s, %s)
        ORDER BY ledger, old.height LIMIT %s""",
}
"""A page of each: its owner's number here, then the columns of ``_COMING``."""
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
    database: Database, store: Store, month: int, *, home: Path, network: bytes
) -> dict[str, int]:
    """Move a closed month from the database to the store; how many entries and blocks it has.

    Raises ``ConfigError``, ``DatabaseError`` or ``StorageError``; the database then keeps it, and
    the next try goes on where this one stopped.
    """
    folder = _folder(
        await database.run(lambda sql: schema.check_county_schema(sql, network)), month
    )
    await database.run(must_be_whole, patience_s=None)
    await database.run(lambda sql: must_be_closed(sql, month))
    name, noted = f"{folder}/{time.time_ns()}", home / f".month-{month}"
    counts, loop = dict[str, int](), asyncio.get_running_loop()

    def rows() -> Iterator[tuple[Holds, bytes]]:
        for what, query in _GOING.items():
            counts[what], after = 0, (0, 0)
            while page := asyncio.run_coroutine_threadsafe(
                database.rows(query, (month, *after, PAGE)), loop
            ).result():
                counts[what], after = counts[what] + len(page), (page[-1][0], page[-1][2])
                yield from ((Holds.ENTRIES, msgpack.encode((what, *row[1:]))) for row in page)

    def upload() -> int:
        with catalogue(store, noted) as known:
            pieces = known.upload(folder.replace("months", "month-pieces"), rows)
        write_index(store, name, pieces)
        return sum(piece.rows for piece in pieces)

    async def drop(sql: Sql) -> None:
        if await drop_month(sql, month, [name, store.access.url, seat_of(home)]) != stored:
            raise ConfigError("the month has changed meanwhile", hint="try again")

    try:
        stored = await asyncio.to_thread(upload)
    except asyncio.CancelledError:
        store.closing.set()
        raise
    await database.run(drop, patience_s=None)
    noted.unlink(missing_ok=True)
    return counts


async def lost_months(
    database: Database, store: Store, servers: Container[str], patience_s: float
) -> list[str]:
    """The archived months that ``store`` should have, and lacks; such as ``2026-05``.

    It should have those that went to its address, or from one of ``servers``: another seat may have
    another server. Raises ``DatabaseError`` or ``StoreError``.
    """
    query = "SELECT month, archived FROM p2pmed.month WHERE dropped AND archived IS NOT NULL"
    rows = await database.run(lambda sql: fetch_rows(sql, query), patience_s=patience_s)
    there = await in_thread(store.sizes, "months")
    return [
        f"{month // 100}-{month % 100:02}"
        for month, (name, url, server) in sorted(rows)
        if (url == store.access.url or server in servers)
        and name.removeprefix("months/") not in there
    ]


async def bring_back(
    sql: Sql, store: Store, month: int, *, home: Path, network: bytes
) -> dict[str, int]:
    """Fill a dropped month again, all or nothing; how many entries and blocks came back.

    Raises ``ConfigError`` or ``StoreError``; the next try keeps what was downloaded.
    """
    folder, cache = (
        _folder(await schema.check_county_schema(sql, network), month),
        home / f".month-{month}-pieces",
    )
    await sql.execute("SET LOCAL idle_in_transaction_session_timeout = 0")
    dropped = "SELECT dropped_rows FROM p2pmed.month WHERE month = %s AND dropped FOR UPDATE"
    if not (expected := await fetch_rows(sql, dropped, (month,))):
        raise ConfigError("this month was not dropped", hint="see `p2pmed county status`")
    if not (names := sorted(filter(str.isdigit, await in_thread(store.sizes, folder)))):
        raise ConfigError("the store has no such month", hint="`p2pmed county rebuild` brings it")
    await sql.execute(_COMING)
    is_damaged = False
    for name in (f"{folder}/{each}" for each in names):
        try:
            if (pieces := await in_thread(read_index, store, name)) is None:
                await _read_bundle(sql, store, name, network)
            for piece in pieces or ():
                await _copy(
                    sql, map(msgpack.decode, await in_thread(read_piece, store, piece, cache))
                )
        except Unreadable:
            is_damaged = True  # it may have been archived again since
    await sql.execute("SELECT pg_advisory_xact_lock(%s)", (LOCK_TABLES,))
    await make_partitions(sql, month)
    await sql.execute("UPDATE p2pmed.month SET dropped = false WHERE month = %s", (month,))
    counts = {what: (await sql.execute(query, (month,))).rowcount for what, query in _TAKE.items()}
    shutil.rmtree(cache, ignore_errors=True)
    if is_damaged and sum(counts.values()) < expected[0][0]:
        raise damaged_months([f"{month // 100}-{month % 100:02}"])
    return counts


async def _copy(sql: Sql, rows: Iterable[Sequence[Any]]) -> None:
    """Add rows to the temporary tables that they name first."""
    for table, group in groupby(rows, itemgetter(0)):
        query = SQL("COPY {} FROM STDIN").format(Identifier("pg_temp", table))
        async with sql.cursor().copy(query) as copy:
            for row in group:
                await copy.write_row(row[1:])


async def _read_bundle(sql: Sql, store: Store, name: str, network: bytes) -> None:
    """Copy a month that version 0.3.0 archived."""
    reader, pieces = BundleReader(network), store.opened(name)
    while (piece := await in_thread(next, pieces, None)) is not None:
        for frame in reader.feed(piece):
            if isinstance(frame, AuthorLogFrame):
                await _copy(
                    sql, (_entry_row(open_entry(e, network=network)) for e in frame.entries)
                )
            elif isinstance(frame, BlockFrame):
                await _copy(sql, [("blocks", *_block_row(frame))])
    if reader.finish() is not BundleStatus.COMPLETE:
        raise StoreError(say("{0} in the store is no whole bundle", name))


def _entry_row(e: Entry) -> tuple[Any, ...]:
    return "entries", e.log_key.to_bytes(), e.seq, e.envelope.wall, e.id, e.kind, e.raw


def _block_row(frame: BlockFrame) -> tuple[bytes, int, int, int, bytes]:
    block = codec.decode(frame.block, Block, limit=STORED_BYTES_MAX)
    stored = StoredBlock(block)
    if frame.certificate:
        proof = codec.decode(frame.certificate, Proof, limit=STORED_BYTES_MAX)
        stored = StoredBlock(block, proof.tail, proof.certificate)
    summary = decode_block_body(block.content, limit=BLOCK_CONTENT_BYTES_MAX).summary
    return frame.ledger, frame.height, summary.time, summary.count, codec.encode(stored)


def _folder(ledger: bytes, month: int) -> str:
    return f"months/{ledger[:8].hex()}/{month}"
